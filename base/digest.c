/* digest.c - OpenSSL's digests under the names of this project. It fails only where there is no memory. */
#include "base/digest.h"
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

static const EVP_MD *
kind(enum rk_digest d)
{
	rk_assert(d == RK_SHA256 || d == RK_SHA512);
	return d == RK_SHA256 ? EVP_sha256() : EVP_sha512();
}

uint32_t
rk_digest_len(enum rk_digest d)
{
	return d == RK_SHA256 ? 32 : 64;
}

void
rk_digest(enum rk_digest d, struct rk_str text, uint8_t *out)
{
	rk_assert(text.len >= 0);
	int ok = EVP_Digest(text.at, (size_t)text.len, out, NULL, kind(d), NULL);
	rk_assert(ok == 1);
}

void
rk_hmac(enum rk_digest d, struct rk_str key, struct rk_str text, uint8_t *out)
{
	rk_assert(key.len >= 0 && text.len >= 0);
	uint8_t *got = HMAC(kind(d), key.len == 0 ? "" : key.at, key.len, (const uint8_t *)text.at, (size_t)text.len,
	    out, NULL);
	rk_assert(got == out);
}

void
rk_pbkdf2(enum rk_digest d, struct rk_str password, struct rk_str salt, int32_t iterations, uint8_t *out)
{
	rk_assert(password.len >= 0 && salt.len >= 0 && iterations > 0);
	int ok = PKCS5_PBKDF2_HMAC(password.len == 0 ? "" : password.at, password.len, (const uint8_t *)salt.at, salt.len,
	    iterations, kind(d), (int)rk_digest_len(d), out);
	rk_assert(ok == 1);
}

bool
rk_secret_eq(struct rk_str a, struct rk_str b)
{
	return a.len == b.len && (a.len <= 0 || CRYPTO_memcmp(a.at, b.at, (size_t)a.len) == 0);
}

void
rk_secret_wipe(void *p, size_t len)
{
	OPENSSL_cleanse(p, len);
}
