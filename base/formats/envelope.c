/* envelope.c - see envelope.h. */
#include "base/formats/envelope.h"
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include "base/digest.h"
#include "base/mem.h"

enum { WRAPPED_MIN = 32 + 2 * 64 + 2 }; /* the key and OAEP's padding */

struct rk_keyring {
	struct rk_keyring *next;
	EVP_PKEY *pair;
	char id[RK_KEY_ID_MAX + 1];
};

static EVP_PKEY *
read_pem(struct rk_str pem, EVP_PKEY *(*reader)(BIO *, EVP_PKEY **, pem_password_cb *, void *))
{
	BIO *in = pem.len <= 0 ? NULL : BIO_new_mem_buf(pem.at, pem.len);
	EVP_PKEY *key = in == NULL ? NULL : reader(in, NULL, NULL, (char[]){ "" }); /* NULL would prompt for a password */

	BIO_free(in);
	return key;
}

const char *
rk_keyring_add(struct rk_keyring **ring, struct rk_str id, struct rk_str public_pem, struct rk_str private_pem)
{
	EVP_PKEY *public = read_pem(public_pem, PEM_read_bio_PUBKEY), *pair = read_pem(private_pem, PEM_read_bio_PrivateKey);
	const char *why = id.len <= 0 || id.len > RK_KEY_ID_MAX ? "its ID must have 1 to 255 bytes"
	    : public == NULL ? "the public key is not in PEM format"
	    : pair == NULL ? "the private key is not in PEM format, or has a password"
	    : !EVP_PKEY_is_a(pair, "RSA") || EVP_PKEY_get_size(pair) < WRAPPED_MIN || EVP_PKEY_get_size(pair) > RK_WRAPPED_MAX
		? "use an RSA key of 2048 to 8192 bits"
	    : EVP_PKEY_eq(public, pair) != 1 ? "the public key does not belong to the private key" : NULL;

	EVP_PKEY_free(public);
	ERR_clear_error();
	if (why != NULL) {
		EVP_PKEY_free(pair);
		return why;
	}
	struct rk_keyring *r = rk_new(struct rk_keyring);
	*r = (struct rk_keyring){ .next = *ring, .pair = pair };
	rk_str_copy(r->id, sizeof r->id, id);
	*ring = r;
	return NULL;
}

static EVP_PKEY *
find(const struct rk_keyring *r, const char *id)
{
	while (r != NULL && strcmp(r->id, id) != 0)
		r = r->next;
	return r == NULL ? NULL : r->pair;
}

bool
rk_keyring_has(const struct rk_keyring *r, const char *id)
{
	return find(r, id) != NULL;
}

void
rk_keyring_free(struct rk_keyring *r)
{
	for (struct rk_keyring *next; r != NULL; r = next) {
		next = r->next;
		EVP_PKEY_free(r->pair);
		rk_mem_put(r);
	}
}

/* Returns the length of the output; 0: it failed. */
static size_t
oaep(EVP_PKEY *pair, bool wrap, const uint8_t *from, size_t len, uint8_t to[RK_WRAPPED_MAX])
{
	EVP_PKEY_CTX *c = pair == NULL ? NULL : EVP_PKEY_CTX_new(pair, NULL);
	size_t out = RK_WRAPPED_MAX;
	bool ok = c != NULL && (wrap ? EVP_PKEY_encrypt_init : EVP_PKEY_decrypt_init)(c) > 0
	    && EVP_PKEY_CTX_set_rsa_padding(c, RSA_PKCS1_OAEP_PADDING) > 0
	    && EVP_PKEY_CTX_set_rsa_oaep_md(c, EVP_sha3_512()) > 0 && EVP_PKEY_CTX_set_rsa_mgf1_md(c, EVP_sha3_512()) > 0
	    && (wrap ? EVP_PKEY_encrypt : EVP_PKEY_decrypt)(c, to, &out, from, len) > 0;

	EVP_PKEY_CTX_free(c);
	ERR_clear_error();
	return ok ? out : 0;
}

bool
rk_envelope_wrap(struct rk_envelope *e, const struct rk_keyring *r)
{
	e->wrapped_len = (uint32_t)oaep(find(r, e->key_id), true, e->key, sizeof e->key, e->wrapped);
	return e->wrapped_len > 0;
}

bool
rk_envelope_unwrap(struct rk_envelope *e, const struct rk_keyring *r)
{
	uint8_t key[RK_WRAPPED_MAX];

	e->has_key = oaep(find(r, e->key_id), false, e->wrapped, e->wrapped_len, key) == sizeof e->key;
	if (e->has_key)
		memcpy(e->key, key, sizeof e->key);
	rk_secret_wipe(key, sizeof key);
	return e->has_key;
}

static bool
gcm(const struct rk_envelope *e, bool encrypt, const void *from, uint32_t len, uint8_t *message)
{
	EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
	uint8_t *text = message + RK_SEAL_IV, *tag = text + len;
	int n;

	rk_assert(e->has_key);
	bool ok = c != NULL && EVP_CipherInit(c, EVP_aes_256_gcm(), e->key, message, encrypt) == 1
	    && EVP_CipherUpdate(c, NULL, &n, e->aad, sizeof e->aad) == 1 && EVP_CipherUpdate(c, text, &n, from, (int)len) == 1
	    && (encrypt || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_SET_TAG, RK_SEAL_TAG, tag) == 1)
	    && EVP_CipherFinal(c, tag, &n) == 1
	    && (!encrypt || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_GET_TAG, RK_SEAL_TAG, tag) == 1);
	EVP_CIPHER_CTX_free(c);
	ERR_clear_error();
	return ok;
}

bool
rk_seal(const struct rk_envelope *e, uint64_t serial, const void *from, uint32_t len, uint8_t *to)
{
	rk_put32(to, 0);
	rk_put64(to + 4, serial);
	return gcm(e, true, from, len, to);
}

struct rk_str
rk_unseal(const struct rk_envelope *e, uint8_t *sealed, uint32_t len)
{
	if (len < RK_SEAL_EXTRA || !gcm(e, false, sealed + RK_SEAL_IV, len - RK_SEAL_EXTRA, sealed))
		return RK_STR_NULL;
	return (struct rk_str){ (const char *)sealed + RK_SEAL_IV, (int32_t)(len - RK_SEAL_EXTRA) };
}
