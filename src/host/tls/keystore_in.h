/* keystore_in.h - shared by the keystore*.c files: a format's reader collects entries, and keystore_entries.c selects
 * those that Java would use. */
#ifndef HOST_KEYSTORE_IN_H
#define HOST_KEYSTORE_IN_H
#include <openssl/x509.h>
#include "base/str.h"
#include "src/host/tls/keystore.h"

enum { STORE_CERTS_MAX = 10000, STORE_KEYS_MAX = 1000, STORE_ALIAS = 256, STORE_PLACE = 100 };

/* What ties a PKCS12 key to its certificate, and names an entry in messages. */
struct store_label {
	char alias[STORE_ALIAS];
	uint64_t id; /* a hash of localKeyID; 0: none */
};

struct store_cert {
	X509 *x509;
	struct store_label label;
	bool trusted; /* a trusted certificate entry, or any certificate in PEM or DER */
	bool used;    /* it is in the chain of the key that is being selected */
};

struct store_key {
	EVP_PKEY *key; /* NULL in a trust store */
	struct store_label label;
	uint32_t first, count; /* its certificates, as far as the file lists them; count 0: it does not say */
};

struct store_reader {
	struct host_keystore *out;
	struct host_keystore_source in;
	struct store_cert *cert;
	struct store_key *key;
	uint32_t certs, certs_cap, keys, keys_cap;
	int64_t iterations;      /* spent so far */
	char place[STORE_PLACE]; /* "line 3", "entry "ca""; "": the file as a whole */
	char error[400];         /* the first one; "": none */
};

static inline bool
store_ok(const struct store_reader *r)
{
	return r->error[0] == '\0';
}

/* keystore.c. Errors and warnings begin with the current place. */
void host_store_at(struct store_reader *, const char *fmt, ...) rk_format(2, 3);
void host_store_fail(struct store_reader *, enum host_keystore_password, const char *fmt, ...) rk_format(3, 4);
void host_store_warn(struct store_reader *, const char *fmt, ...) rk_format(2, 3);

/* keystore_entries.c. The adders take over the object, and return NULL after recording an error. */
struct store_cert *host_store_add_cert(struct store_reader *, X509 *, bool trusted);
struct store_key *host_store_add_key(struct store_reader *, EVP_PKEY *);
void host_store_set_alias(struct store_label *, const void *utf8, size_t len);
void host_store_select(struct store_reader *); /* fills out */

/* The formats. */
void host_store_jks(struct store_reader *);
void host_store_pkcs12(struct store_reader *);
void host_store_pem(struct store_reader *, const char *text, size_t len, bool with_certs, bool with_key);

/* keystore_pbe.c: password-based encryption. */
/* Charges a key derivation to the file's budget. False: an error was recorded. */
bool host_store_spend(struct store_reader *, const ASN1_INTEGER *iterations);
/* Decrypts and decodes. NULL with no error recorded: the password is wrong, or the data is damaged. */
void *host_store_decrypt(struct store_reader *, const X509_ALGOR *, const ASN1_OCTET_STRING *, const char *password,
    const ASN1_ITEM *);
EVP_PKEY *host_store_decrypt_key(struct store_reader *, const X509_SIG *, const char *password);
/* Records why an encrypted key did not open. */
void host_store_key_failed(struct store_reader *);
void host_store_load_legacy_ciphers(void);
#endif
