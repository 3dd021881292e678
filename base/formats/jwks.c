/* jwks.c - JSON Web Keys as OpenSSL has them. */
#include "base/formats/jwks.h"
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include "base/formats/base64.h"
#include "base/mem.h"

enum { TEXT_MAX = 1 << 20, RSA_BITS = 2048 };

struct key {
	EVP_PKEY *pkey;
	char *kid, *alg; /* NULL: it does not say */
	char kty[4], crv[12];
};
struct rk_jwks {
	uint32_t count;
	struct key key[];
};

static const struct way { /* RFC 7518, 3.1; RFC 8037 */
	const char *alg, *kty, *crv, *digest;
	uint32_t half; /* ES: bytes of each of the signature's numbers */
	bool pss;
} ways[] = {
	{ "RS256", "RSA", "", "SHA256", 0, false }, { "RS384", "RSA", "", "SHA384", 0, false },
	{ "RS512", "RSA", "", "SHA512", 0, false }, { "PS256", "RSA", "", "SHA256", 0, true },
	{ "PS384", "RSA", "", "SHA384", 0, true }, { "PS512", "RSA", "", "SHA512", 0, true },
	{ "ES256", "EC", "P-256", "SHA256", 32, false }, { "ES384", "EC", "P-384", "SHA384", 48, false },
	{ "ES512", "EC", "P-521", "SHA512", 66, false }, { "EdDSA", "OKP", "Ed25519", NULL, 0, false },
};

/* --- from a JSON object to a key */

static EVP_PKEY *
made(const char *type, OSSL_PARAM_BLD *b)
{
	EVP_PKEY_CTX *c = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
	OSSL_PARAM *p = OSSL_PARAM_BLD_to_param(b);
	EVP_PKEY *k = NULL;

	if (c != NULL && p != NULL && EVP_PKEY_fromdata_init(c) == 1)
		(void)EVP_PKEY_fromdata(c, &k, EVP_PKEY_PUBLIC_KEY, p);
	OSSL_PARAM_free(p);
	EVP_PKEY_CTX_free(c);
	return k;
}

static EVP_PKEY *
rsa(const struct rk_json *j, struct rk_arena *a)
{
	struct rk_str n = rk_unbase64_url(rk_json_text(j, "n"), a), e = rk_unbase64_url(rk_json_text(j, "e"), a);

	if (n.len <= 0 || e.len <= 0 || n.len > 2048 || e.len > 8)
		return NULL;
	BIGNUM *bn = BN_bin2bn((const uint8_t *)n.at, n.len, NULL), *be = BN_bin2bn((const uint8_t *)e.at, e.len, NULL);
	OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
	rk_assert(bn != NULL && be != NULL && b != NULL);
	EVP_PKEY *k = OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_N, bn) == 1
		&& OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_E, be) == 1 ? made("RSA", b) : NULL;
	OSSL_PARAM_BLD_free(b);
	BN_free(bn);
	BN_free(be);
	return k;
}

static EVP_PKEY *
ec(const struct rk_json *j, uint32_t half, struct rk_arena *a)
{
	struct rk_str x = rk_unbase64_url(rk_json_text(j, "x"), a), y = rk_unbase64_url(rk_json_text(j, "y"), a);
	uint8_t point[1 + 2 * 66] = { 4 };

	if (x.len <= 0 || y.len <= 0 || (uint32_t)x.len > half || (uint32_t)y.len > half)
		return NULL;
	memcpy(point + 1 + half - x.len, x.at, (size_t)x.len);
	memcpy(point + 1 + 2 * half - y.len, y.at, (size_t)y.len);
	OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
	rk_assert(b != NULL);
	const char *group = half == 32 ? "prime256v1" : half == 48 ? "secp384r1" : "secp521r1";
	EVP_PKEY *k = OSSL_PARAM_BLD_push_utf8_string(b, OSSL_PKEY_PARAM_GROUP_NAME, group, 0) == 1
		&& OSSL_PARAM_BLD_push_octet_string(b, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * half) == 1 ? made("EC", b) : NULL;
	OSSL_PARAM_BLD_free(b);
	return k;
}

static char *
kept(struct rk_str s)
{
	return s.len < 0 ? NULL : rk_mem_str(s.at, (size_t)s.len);
}

/* Whether it may check signatures. */
static bool
verifies(const struct rk_json *j)
{
	const struct rk_json *ops = rk_json_get(j, "key_ops");
	struct rk_str use = rk_json_text(j, "use");
	bool may = ops == NULL || ops->kind != RK_JSON_ARRAY;

	for (const struct rk_json *o = may ? NULL : ops->first; o != NULL; o = o->next)
		may = may || (o->kind == RK_JSON_STRING && rk_str_is(o->text, "verify"));
	return may && (use.len < 0 || rk_str_is(use, "sig"));
}

static bool
take(struct key *k, const struct rk_json *j, struct rk_arena *a)
{
	struct rk_str kty = rk_json_text(j, "kty"), crv = rk_json_text(j, "crv");
	const struct way *w = ways;
	bool curved = !rk_str_is(kty, "RSA");

	while (w < ways + rk_countof(ways) && (!rk_str_is(kty, w->kty) || (curved && !rk_str_is(crv, w->crv))))
		w++;
	if (w == ways + rk_countof(ways) || !verifies(j))
		return false;
	struct rk_str raw = w->digest == NULL ? rk_unbase64_url(rk_json_text(j, "x"), a) : RK_STR_NULL;
	k->pkey = w->half > 0 ? ec(j, w->half, a) : !curved ? rsa(j, a) : raw.len != 32 ? NULL
	    : EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, (const uint8_t *)raw.at, 32);
	if (k->pkey == NULL)
		return false;
	k->kid = kept(rk_json_text(j, "kid"));
	k->alg = kept(rk_json_text(j, "alg"));
	rk_str_copy(k->kty, sizeof k->kty, kty);
	rk_str_copy(k->crv, sizeof k->crv, curved ? crv : rk_lit(""));
	return true;
}

struct rk_jwks *
rk_jwks_read(struct rk_str text, char *why, size_t why_size)
{
	struct rk_arena a;
	const char *odd = "it is longer than 1 MiB";

	rk_arena_init(&a, TEXT_MAX * 50u);
	const struct rk_json *j = text.len > TEXT_MAX ? NULL : rk_json_read(text, &a, &odd), *keys = rk_json_get(j, "keys");
	if (j != NULL)
		odd = "it has no \"keys\" array";
	uint32_t most = keys == NULL || keys->kind != RK_JSON_ARRAY ? 0 : (uint32_t)rk_min(keys->count, RK_JWKS_MAX);
	struct rk_jwks *s = rk_mem_get(sizeof *s + most * sizeof s->key[0]);
	memset(s, 0, sizeof *s + most * sizeof s->key[0]);
	for (const struct rk_json *k = most == 0 ? NULL : keys->first; k != NULL && s->count < most; k = k->next)
		s->count += take(&s->key[s->count], k, &a);
	ERR_clear_error();
	if (keys == NULL || keys->kind != RK_JSON_ARRAY) {
		snprintf(why, why_size, "%s", odd);
		rk_jwks_free(s);
		s = NULL;
	}
	rk_arena_free(&a);
	return s;
}

uint32_t
rk_jwks_count(const struct rk_jwks *s)
{
	return s->count;
}

void
rk_jwks_free(struct rk_jwks *s)
{
	for (uint32_t i = 0; s != NULL && i < s->count; i++) {
		EVP_PKEY_free(s->key[i].pkey);
		rk_mem_put(s->key[i].kid);
		rk_mem_put(s->key[i].alg);
	}
	rk_mem_put(s);
}

/* --- signatures */

/* The key that Kafka's library takes: of this name and kind; where that leaves several, the first that is made for the
 * algorithm. */
static const struct key *
choose(const struct rk_jwks *s, const struct way *w, struct rk_str kid)
{
	const struct key *any = NULL, *fits = NULL;
	uint32_t count = 0;

	for (uint32_t i = 0; i < s->count; i++) {
		const struct key *k = &s->key[i];
		if (strcmp(k->kty, w->kty) != 0 || (kid.len >= 0 && (k->kid == NULL || !rk_str_is(kid, k->kid))))
			continue;
		any = k;
		count++;
		if (fits == NULL && (k->alg == NULL || strcmp(k->alg, w->alg) == 0) && strcmp(k->crv, w->crv) == 0)
			fits = k;
	}
	return count == 1 ? any : fits;
}

/* Two numbers side by side, as OpenSSL wants them; 0: they are none. The caller frees *to. */
static int
sequence(struct rk_str s, uint32_t half, uint8_t **to)
{
	ECDSA_SIG *sig = (uint32_t)s.len == 2 * half ? ECDSA_SIG_new() : NULL;

	*to = NULL;
	if (sig == NULL)
		return 0;
	BIGNUM *r = BN_bin2bn((const uint8_t *)s.at, (int)half, NULL);
	BIGNUM *t = BN_bin2bn((const uint8_t *)s.at + half, (int)half, NULL);
	rk_assert(r != NULL && t != NULL && ECDSA_SIG_set0(sig, r, t) == 1);
	int len = i2d_ECDSA_SIG(sig, to);
	ECDSA_SIG_free(sig);
	return len;
}

static bool
good(const struct key *k, const struct way *w, struct rk_str text, const uint8_t *sig, size_t len)
{
	EVP_MD_CTX *c = EVP_MD_CTX_new();
	EVP_PKEY_CTX *p = NULL;

	rk_assert(c != NULL);
	bool yes = EVP_DigestVerifyInit_ex(c, &p, w->digest, NULL, NULL, k->pkey, NULL) == 1
	    && (!w->pss || (EVP_PKEY_CTX_set_rsa_padding(p, RSA_PKCS1_PSS_PADDING) == 1
		&& EVP_PKEY_CTX_set_rsa_pss_saltlen(p, RSA_PSS_SALTLEN_DIGEST) == 1))
	    && EVP_DigestVerify(c, sig, len, (const uint8_t *)text.at, (size_t)text.len) == 1;
	EVP_MD_CTX_free(c);
	ERR_clear_error();
	return yes;
}

enum rk_signed
rk_jwks_check(const struct rk_jwks *s, struct rk_str alg, struct rk_str kid, struct rk_str text,
    struct rk_str signature)
{
	const struct way *w = ways;
	uint8_t *pair = NULL;

	while (w < ways + rk_countof(ways) && !rk_str_is(alg, w->alg))
		w++;
	if (w == ways + rk_countof(ways))
		return RK_UNKNOWN_ALGORITHM;
	const struct key *k = choose(s, w, kid);
	if (k == NULL)
		return RK_NO_KEY;
	if (w->half == 0 && w->digest != NULL && EVP_PKEY_get_bits(k->pkey) < RSA_BITS)
		return RK_WEAK_KEY;
	if (strcmp(k->crv, w->crv) != 0 || signature.len <= 0)
		return RK_FORGED;
	int len = w->half == 0 ? signature.len : sequence(signature, w->half, &pair);
	bool yes = len > 0 && good(k, w, text, pair == NULL ? (const uint8_t *)signature.at : pair, (size_t)len);
	OPENSSL_free(pair);
	return yes ? RK_SIGNED : RK_FORGED;
}
