/* t_jwks.c - signatures of keys that are made here, by every algorithm; and sets that are odd, damaged or empty. */
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>
#include "base/formats/base64.h"
#include "base/formats/jwks.h"
#include "tests/claim.h"

static struct rk_arena a;
static char why[300];
static const char text[] = "header.claims";

/* --- keys */

static struct rk_str
url(const uint8_t *p, size_t n)
{
	return rk_base64_url((struct rk_str){ (const char *)p, (int32_t)n }, &a);
}

static const char *
number(EVP_PKEY *k, const char *name, size_t width)
{
	uint8_t bytes[600];
	BIGNUM *n = NULL;

	ck_assert_int_eq(EVP_PKEY_get_bn_param(k, name, &n), 1);
	int len = width == 0 ? BN_bn2bin(n, bytes) : BN_bn2binpad(n, bytes, (int)width);
	BN_free(n);
	return url(bytes, (size_t)len).at;
}

/* The public half as a JSON Web Key; more: further members. */
static const char *
jwk(EVP_PKEY *k, const char *kid, const char *more)
{
	uint8_t raw[32];
	size_t len = sizeof raw;

	if (EVP_PKEY_is_a(k, "RSA"))
		return rk_arena_print(&a, "{\"kty\":\"RSA\",\"kid\":\"%s\",\"n\":\"%s\",\"e\":\"%s\"%s}", kid,
		    number(k, OSSL_PKEY_PARAM_RSA_N, 0), number(k, OSSL_PKEY_PARAM_RSA_E, 0), more).at;
	if (EVP_PKEY_is_a(k, "ED25519")) {
		ck_assert_int_eq(EVP_PKEY_get_raw_public_key(k, raw, &len), 1);
		return rk_arena_print(&a,
		    "{\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"kid\":\"%s\",\"x\":\"%s\"%s}", kid, url(raw, len).at,
		    more).at;
	}
	size_t half = ((size_t)EVP_PKEY_get_bits(k) + 7) / 8;
	return rk_arena_print(&a, "{\"kty\":\"EC\",\"crv\":\"%s\",\"kid\":\"%s\",\"x\":\"%s\",\"y\":\"%s\"%s}",
	    half == 32 ? "P-256" : half == 48 ? "P-384" : "P-521", kid, number(k, OSSL_PKEY_PARAM_EC_PUB_X, half),
	    number(k, OSSL_PKEY_PARAM_EC_PUB_Y, half), more).at;
}

static struct rk_jwks *
set_of(const char *keys)
{
	struct rk_str all = rk_arena_print(&a, "{\"keys\":[%s]}", keys);

	return rk_jwks_read(all, why, sizeof why);
}

static struct rk_str
sign(EVP_PKEY *k, const char *alg)
{
	static uint8_t der[1000], pair[200];
	size_t len = sizeof der;
	EVP_MD_CTX *c = EVP_MD_CTX_new();
	EVP_PKEY_CTX *p;
	const char *digest = alg[0] == 'E' && alg[1] == 'd' ? NULL : alg[2] == '2' ? "SHA256"
	    : alg[2] == '3' ? "SHA384" : "SHA512";

	ck_assert_int_eq(EVP_DigestSignInit_ex(c, &p, digest, NULL, NULL, k, NULL), 1);
	if (alg[0] == 'P')
		ck_assert(EVP_PKEY_CTX_set_rsa_padding(p, RSA_PKCS1_PSS_PADDING) == 1
		    && EVP_PKEY_CTX_set_rsa_pss_saltlen(p, RSA_PSS_SALTLEN_DIGEST) == 1);
	ck_assert_int_eq(EVP_DigestSign(c, der, &len, (const uint8_t *)text, sizeof text - 1), 1);
	EVP_MD_CTX_free(c);
	if (alg[0] != 'E' || alg[1] != 'S')
		return (struct rk_str){ (const char *)der, (int32_t)len };
	const uint8_t *at = der;
	ECDSA_SIG *s = d2i_ECDSA_SIG(NULL, &at, (long)len);
	int half = (EVP_PKEY_get_bits(k) + 7) / 8;
	BN_bn2binpad(ECDSA_SIG_get0_r(s), pair, half);
	BN_bn2binpad(ECDSA_SIG_get0_s(s), pair + half, half);
	ECDSA_SIG_free(s);
	return (struct rk_str){ (const char *)pair, 2 * half };
}

static EVP_PKEY *
key_for(const char *alg)
{
	if (alg[0] == 'R' || alg[0] == 'P')
		return EVP_RSA_gen(2048);
	return alg[1] == 'd' ? EVP_PKEY_Q_keygen(NULL, NULL, "ED25519")
	    : EVP_EC_gen(alg[2] == '2' ? "P-256" : alg[2] == '3' ? "P-384" : "P-521");
}

#define CHECK(s, alg, kid, sig) rk_jwks_check(s, rk_str_of(alg), rk_str_of(kid), rk_lit("header.claims"), sig)

/* --- claims */

START_TEST(each_algorithm_knows_its_own_signatures)
{
	static const char *const alg[] = { "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256",
	    "ES384", "ES512", "EdDSA" };

	for (size_t i = 0; i < rk_countof(alg); i++) {
		EVP_PKEY *k = key_for(alg[i]), *other = key_for(alg[i]);
		struct rk_jwks *s = set_of(jwk(k, "a", ""));
		ck_assert_msg(s != NULL, "%s: %s", alg[i], why);
		struct rk_str sig = rk_arena_str(&a, sign(k, alg[i]));
		ck_assert_msg(CHECK(s, alg[i], "a", sig) == RK_SIGNED, "%s", alg[i]);
		ck_assert_int_eq(CHECK(s, alg[i], NULL, sig), RK_SIGNED);
		ck_assert_int_eq(CHECK(s, alg[i], "b", sig), RK_NO_KEY);
		ck_assert_int_eq(CHECK(s, alg[i], "a", sign(other, alg[i])), RK_FORGED);
		for (int32_t n = 0; n < sig.len; n += 7)
			ck_assert_int_eq(CHECK(s, alg[i], "a", ((struct rk_str){ sig.at, n })), RK_FORGED);
		ck_assert_int_eq(rk_jwks_check(s, rk_str_of(alg[i]), rk_lit("a"), rk_lit("header.claimz"), sig), RK_FORGED);
		rk_jwks_free(s);
		EVP_PKEY_free(k);
		EVP_PKEY_free(other);
	}
}
END_TEST

START_TEST(no_signature_and_shared_secrets_are_no_algorithms)
{
	static const char *const alg[] = { "none", "None", "", "HS256", "HS512", "RS1", "rs256", "ES256K", "dir" };
	EVP_PKEY *k = EVP_RSA_gen(2048);
	struct rk_jwks *s = set_of(jwk(k, "a", ""));

	for (size_t i = 0; i < rk_countof(alg); i++)
		ck_assert_int_eq(CHECK(s, alg[i], "a", sign(k, "RS256")), RK_UNKNOWN_ALGORITHM);
	ck_assert_int_eq(CHECK(s, NULL, "a", rk_lit("")), RK_UNKNOWN_ALGORITHM);
	ck_assert_int_eq(CHECK(s, "RS256", "a", RK_STR_NULL), RK_FORGED);
	ck_assert_int_eq(CHECK(s, "ES256", "a", sign(k, "RS256")), RK_NO_KEY);
	ck_assert_int_eq(CHECK(s, "PS256", "a", sign(k, "RS256")), RK_FORGED);
	rk_jwks_free(s);
	EVP_PKEY_free(k);
}
END_TEST

/* As Kafka's library has it. */
START_TEST(the_name_the_use_and_the_algorithm_choose_a_key)
{
	EVP_PKEY *k = EVP_RSA_gen(2048), *other = EVP_RSA_gen(2048), *weak = EVP_RSA_gen(1024);
	const char *keys = rk_arena_print(&a, "%s,%s,%s,%s", jwk(other, "a", ",\"use\":\"enc\""), jwk(k,
	    "a", ",\"alg\":\"RS512\""),
	    jwk(other, "a", ",\"key_ops\":[\"encrypt\"]"), jwk(weak, "w", ",\"use\":\"sig\",\"key_ops\":[\"verify\"]")).at;
	struct rk_jwks *s = set_of(keys);

	ck_assert_int_eq(CHECK(s, "RS256", "a", sign(other, "RS256")), RK_FORGED); /* those are for something else */
	ck_assert_int_eq(CHECK(s, "RS256", "a", sign(k, "RS256")), RK_SIGNED); /* the only one of that name */
	ck_assert_int_eq(CHECK(s, "RS512", NULL, sign(k, "RS512")), RK_SIGNED);
	ck_assert_int_eq(CHECK(s, "RS256", "w", sign(weak, "RS256")), RK_WEAK_KEY);
	rk_jwks_free(s);
	EVP_PKEY_free(k);
	EVP_PKEY_free(other);
	EVP_PKEY_free(weak);
}
END_TEST

START_TEST(a_set_without_usable_keys_is_valid_and_accepts_no_token)
{
	static const char *const bad[] = { "", "{", "[]", "{}", "{\"keys\":{}}", "{\"keys\":null}", "{\"keys\":[" };
	static const char *const empty[] = { "{\"keys\":[]}", "{\"keys\":[1,null,{}]}",
		"{\"keys\":[{\"kty\":\"oct\",\"k\":\"c2VjcmV0\"}]}", "{\"keys\":[{\"kty\":\"RSA\",\"n\":\"!\",\"e\":\"AQAB\"}]}",
		"{\"keys\":[{\"kty\":\"RSA\",\"n\":\"\",\"e\":\"\"}]}", "{\"keys\":[{\"kty\":\"RSA\",\"n\":5}]}",
		"{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"AQ\",\"y\":\"AQ\"}]}",
		"{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-999\",\"x\":\"AQ\",\"y\":\"AQ\"}]}",
		"{\"keys\":[{\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"x\":\"AQ\"}]}" };

	for (size_t i = 0; i < rk_countof(bad); i++) {
		why[0] = 0;
		ck_assert_msg(rk_jwks_read(rk_str_of(bad[i]), why, sizeof why) == NULL && why[0] != 0, "%s", bad[i]);
	}
	for (size_t i = 0; i < rk_countof(empty); i++) {
		struct rk_jwks *s = rk_jwks_read(rk_str_of(empty[i]), why, sizeof why);
		ck_assert_msg(s != NULL && rk_jwks_count(s) == 0, "%s", empty[i]);
		ck_assert_int_eq(rk_jwks_check(s, rk_lit("RS256"), RK_STR_NULL, rk_lit("a"), rk_lit("b")), RK_NO_KEY);
		rk_jwks_free(s);
	}
	size_t n = 2 << 20;
	char *big = malloc(n);
	memset(big, ' ', n);
	ck_assert(rk_jwks_read((struct rk_str){ big, (int32_t)n }, why, sizeof why) == NULL && strstr(why, "longer") != NULL);
	free(big);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { each_algorithm_knows_its_own_signatures,
		no_signature_and_shared_secrets_are_no_algorithms,
		the_name_the_use_and_the_algorithm_choose_a_key, a_set_without_usable_keys_is_valid_and_accepts_no_token };

	rk_arena_init(&a, 1 << 20);
	return claims("jwks", all, rk_countof(all), NULL, NULL);
}
