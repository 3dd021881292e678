/* keystore_pbe.c - password-based decryption for PKCS12 and PKCS#8, with a bound on the work that a file can demand. */
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <pthread.h>
#include "base/mem.h"
#include "src/host/tls/keystore_in.h"

static OSSL_PROVIDER *legacy;

static void
unload_legacy(void)
{
	(void)OSSL_PROVIDER_unload(legacy);
}

static void
load_legacy(void)
{
	legacy = OSSL_PROVIDER_try_load(NULL, "legacy", 1); /* 1: the default provider stays available */
	if (legacy != NULL)
		(void)OPENSSL_atexit(unload_legacy);
}

/* RC2, RC4 and DES, which older tools encrypted stores with. */
void
host_store_load_legacy_ciphers(void)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;

	(void)pthread_once(&once, load_legacy);
}

static double
number(const ASN1_INTEGER *n)
{
	int64_t value = 1; /* the default of an optional count */

	return n == NULL || (ASN1_INTEGER_get_int64(&value, n) == 1 && value >= 0) ? (double)value : (double)INT64_MAX;
}

static bool
charge(struct store_reader *r, double iterations)
{
	if (iterations > (double)(r->in.iterations_max - r->iterations)) {
		host_store_fail(r, HOST_NO_PASSWORD, "the store needs more than %" PRId64 " iterations of key derivation",
		    r->in.iterations_max);
		return false;
	}
	r->iterations += (int64_t)iterations;
	return true;
}

bool
host_store_spend(struct store_reader *r, const ASN1_INTEGER *iterations)
{
	return charge(r, number(iterations));
}

/* The cost of a scheme's key derivation; negative: its parameters cannot be decoded. */
static double
cost_of(const X509_ALGOR *scheme)
{
	double cost = -1;

	if (OBJ_obj2nid(scheme->algorithm) != NID_pbes2) {
		PBEPARAM *pbe = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBEPARAM), scheme->parameter);
		cost = pbe == NULL ? -1 : number(pbe->iter);
		PBEPARAM_free(pbe);
		return cost;
	}
	PBE2PARAM *pbe2 = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBE2PARAM), scheme->parameter);
	if (pbe2 != NULL && OBJ_obj2nid(pbe2->keyfunc->algorithm) == NID_id_scrypt) {
		SCRYPT_PARAMS *s = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(SCRYPT_PARAMS), pbe2->keyfunc->parameter);
		cost = s == NULL ? -1 : number(s->costParameter) * number(s->blockSize) * number(s->parallelizationParameter);
		SCRYPT_PARAMS_free(s);
	} else if (pbe2 != NULL) {
		PBKDF2PARAM *kdf = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBKDF2PARAM), pbe2->keyfunc->parameter);
		cost = kdf == NULL ? -1 : number(kdf->iter);
		PBKDF2PARAM_free(kdf);
	}
	PBE2PARAM_free(pbe2);
	return cost;
}

/* False: an error was recorded. This step does not depend on the password being right. */
static bool
init_cipher(struct store_reader *r, EVP_CIPHER_CTX *c, const X509_ALGOR *scheme, const char *password)
{
	double cost = cost_of(scheme);
	int len = password == NULL ? 0 : (int)strlen(password);
	char name[80];

	if (cost >= 0 && !charge(r, cost))
		return false;
	for (int attempt = 0; attempt < 2 && cost >= 0; attempt++) {
		if (attempt == 1)
			host_store_load_legacy_ciphers();
		if (EVP_PBE_CipherInit(scheme->algorithm, password, len, scheme->parameter, c, 0) == 1)
			return true;
	}
	OBJ_obj2txt(name, sizeof name, scheme->algorithm, 0);
	host_store_fail(r, HOST_NO_PASSWORD, "the encryption scheme %s is not supported by this OpenSSL, or its parameters "
		"are damaged; export the store again with AES", name);
	return false;
}

static void *
decrypt_with(struct store_reader *r, const X509_ALGOR *scheme, const ASN1_OCTET_STRING *data, const char *password,
    const ASN1_ITEM *type)
{
	EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
	size_t room = (size_t)ASN1_STRING_length(data) + 2 * EVP_MAX_BLOCK_LENGTH;
	uint8_t *plain = rk_mem_get(room);
	const uint8_t *p = plain;
	void *value = NULL;
	int len, last;

	rk_assert(c != NULL);
	if (init_cipher(r, c, scheme, password)
	    && EVP_DecryptUpdate(c, plain, &len, ASN1_STRING_get0_data(data), ASN1_STRING_length(data)) == 1
	    && EVP_DecryptFinal_ex(c, plain + len, &last) == 1)
		value = ASN1_item_d2i(NULL, &p, len + last, type);
	OPENSSL_cleanse(plain, room);
	rk_mem_put(plain);
	EVP_CIPHER_CTX_free(c);
	return value;
}

void *
host_store_decrypt(struct store_reader *r, const X509_ALGOR *scheme, const ASN1_OCTET_STRING *data,
    const char *password, const ASN1_ITEM *type)
{
	bool empty = password == NULL || password[0] == '\0';
	void *value = decrypt_with(r, scheme, data, empty ? "" : password, type);

	/* PKCS12 has two encodings of the empty password: with and without the terminator. */
	return value == NULL && empty && store_ok(r) ? decrypt_with(r, scheme, data, NULL, type) : value;
}

EVP_PKEY *
host_store_decrypt_key(struct store_reader *r, const X509_SIG *encrypted, const char *password)
{
	const X509_ALGOR *scheme;
	const ASN1_OCTET_STRING *data;

	X509_SIG_get0(encrypted, &scheme, &data);
	PKCS8_PRIV_KEY_INFO *info = host_store_decrypt(r, scheme, data, password, ASN1_ITEM_rptr(PKCS8_PRIV_KEY_INFO));
	EVP_PKEY *key = info == NULL ? NULL : EVP_PKCS82PKEY(info);
	if (info != NULL && key == NULL)
		host_store_fail(r, HOST_NO_PASSWORD, "the private key is damaged, or its algorithm is not supported");
	PKCS8_PRIV_KEY_INFO_free(info);
	return key;
}

void
host_store_key_failed(struct store_reader *r)
{
	host_store_fail(r, HOST_KEY_PASSWORD, "%s", r->in.key_password == NULL
	    ? "the private key is encrypted and needs the key's password"
	    : "the key's password is wrong, or the private key is damaged");
}
