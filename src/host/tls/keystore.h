/* keystore.h - Java's key stores and trust stores: PKCS12, JKS and PEM, recognized by their content.
 *
 * A file is read either as a key store or as a trust store, and means what it means to Java in that role. Whatever is
 * left out is named in a warning. Touches only the given file and its own memory; any thread may call it. */
#ifndef HOST_KEYSTORE_H
#define HOST_KEYSTORE_H

struct evp_pkey_st;
struct stack_st_X509;

enum host_keystore_password { HOST_NO_PASSWORD, HOST_STORE_PASSWORD, HOST_KEY_PASSWORD };
enum { HOST_KEYSTORE_WARNINGS = 8 };

struct host_keystore {
	const char *form; /* "PKCS12", "JKS", "PEM" or "DER"; NULL: not known */
	uint32_t certs;   /* how many certificates */
	struct stack_st_X509 *cert; /* with a key: its certificate, then the issuers in order. A trust store: the anchors */
	struct stack_st_X509 *untrusted; /* of a trust store: its other certificates; NULL: none */
	struct evp_pkey_st *key;    /* NULL: there is no private key, or it is a trust store */
	struct host_keystore *next; /* the entry for another key algorithm; only certs, cert, key and next are set */
	enum host_keystore_password blamed; /* after a failure: the password that caused it */
	uint32_t warnings;
	char *warning[HOST_KEYSTORE_WARNINGS]; /* in a trust store with no anchors, the first one gives the cause */
};

struct host_keystore_source {
	const void *bytes;
	size_t len;
	bool trust;                          /* read it as a trust store: no key is decrypted */
	const char *password, *key_password; /* NULL: not set. The key's password defaults to the store's */
	int64_t iterations_max;              /* of all key derivations together; 0: 20,000,000 */
};

/* All readers return false with the place and the cause in why; then there is nothing to free. A key store without a
 * key yields all its certificates. */
bool host_keystore_parse(struct host_keystore *, const struct host_keystore_source *, char *why, size_t why_size);
bool host_keystore_read(struct host_keystore *, const char *path, const char *password, const char *key_password,
    char *why, size_t why_size);
bool host_truststore_read(struct host_keystore *, const char *path, const char *password, char *why, size_t why_size);
/* The same for PEM in a property, where its lines may have been joined. */
bool host_keystore_text(struct host_keystore *, const char *pem, const char *key_password, char *why, size_t why_size);
bool host_truststore_text(struct host_keystore *, const char *pem, char *why, size_t why_size);
/* ssl.keystore.key and ssl.keystore.certificate.chain. why begins with the name of the property that is wrong. */
bool host_keystore_pair(struct host_keystore *, const char *key, const char *chain, const char *key_password, char *why,
    size_t why_size);
void host_keystore_free(struct host_keystore *);

/* The name of the property with the password that a failure is blamed on; NULL: none is. */
const char *host_keystore_blamed(const struct host_keystore *, bool trust);
/* For a library that reads PEM files: the certificates, or the key, in a file in memory that nobody else sees and that
 * goes with the process. False: there is no memory. */
bool host_keystore_file(const struct host_keystore *, bool key, char path[40]);
#endif
