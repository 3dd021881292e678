/* f_jwks.c - any bytes as a JSON Web Key Set: it is refused with a cause, or its keys can be used for every algorithm.
 * The first line of the input is the signature to check. */
#include "base/formats/jwks.h"
#include "tests/fuzz/fuzz.h"

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	static const char *const algorithms[] = { "RS256", "PS512", "ES256", "ES384", "ES512", "EdDSA" };
	const uint8_t *cut = n == 0 ? NULL : memchr(p, '\n', n);
	char why[300] = "";

	if (cut == NULL || n > 1 << 16)
		return 0;
	struct rk_str signature = { (const char *)p, (int32_t)(cut - p) };
	struct rk_jwks *set = rk_jwks_read((struct rk_str){ (const char *)cut, (int32_t)(p + n - cut) }, why, sizeof why);
	rk_assert((set == NULL) == (why[0] != '\0'));
	for (size_t i = 0; set != NULL && i < rk_countof(algorithms); i++) {
		enum rk_signed result = rk_jwks_check(set, rk_str_of(algorithms[i]), n % 2 == 0 ? rk_lit("k") : RK_STR_NULL,
		    rk_lit("header.claims"), signature);
		rk_assert(rk_jwks_count(set) <= RK_JWKS_MAX && result != RK_UNKNOWN_ALGORITHM);
		rk_assert(rk_jwks_count(set) > 0 || result == RK_NO_KEY);
	}
	rk_jwks_free(set);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const keys[] = {
		"",
		"{\"kty\":\"EC\",\"crv\":\"P-256\",\"kid\":\"k\",\"x\":\"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY\","
		"\"y\":\"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU\",\"alg\":\"ES256\"}",
		"{\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"x\":\"WGZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmZmY\","
		"\"key_ops\":[\"verify\"]},{\"kty\":\"oct\",\"k\":\"AQ\"}",
		"{\"kty\":\"RSA\",\"n\":\"AQAB\",\"e\":\"AQAB\",\"use\":\"enc\"},{\"kty\":\"EC\",\"crv\":\"P-521\",\"x\":\"AQ\"}",
	};
	uint64_t s = seed;
	char modulus[343] = "", text[1000];

	memset(modulus, 'z', sizeof modulus - 1); /* 2048 bits */
	const char *more = keys[fuzz_draw(&s) % rk_countof(keys)];
	int len = fuzz_draw(&s) % 2 == 0 ? snprintf(text, sizeof text, "%.64s\n{\"keys\":[%s]}", modulus, more)
	    : snprintf(text, sizeof text,
		"%.256s\n{\"keys\":[{\"kty\":\"RSA\",\"kid\":\"k\",\"n\":\"%s\",\"e\":\"AQAB\"}%s%s]}",
		modulus, modulus, *more == '\0' ? "" : ",", more);
	rk_assert(len < (int)sizeof text);
	memcpy(to, text, rk_min((size_t)len, size));
	return rk_min((size_t)len, size);
}
