/* t_digest.c - digests as their standards have them. */
#include "base/digest.h"
#include "tests/claim.h"

static const char *
hex(const uint8_t *p, uint32_t len)
{
	static char to[2 * RK_DIGEST_MAX + 1];

	for (uint32_t i = 0; i < len; i++)
		snprintf(to + 2 * i, 3, "%02x", p[i]);
	return to;
}

/* FIPS 180-4's "abc", RFC 4231's second case, RFC 7914's PBKDF2. */
START_TEST(digests_are_the_standards)
{
	uint8_t out[RK_DIGEST_MAX];

	rk_digest(RK_SHA256, rk_lit("abc"), out);
	ck_assert_str_eq(hex(out, 32), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
	rk_hmac(RK_SHA256, rk_lit("Jefe"), rk_lit("what do ya want for nothing?"), out);
	ck_assert_str_eq(hex(out, 32), "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
	rk_hmac(RK_SHA512, rk_lit("Jefe"), rk_lit("what do ya want for nothing?"), out);
	ck_assert_str_eq(hex(out, 64), "164b7a7bfcf819e2e395fbe73b56e0a387bd64222e831fd610270cd7ea250554"
				       "9758bf75c05a994a6d034f65f8f0e6fdcaeab1a34d4a6b4b636e070a38bce737");
	rk_pbkdf2(RK_SHA256, rk_lit("passwd"), rk_lit("salt"), 1, out);
	ck_assert_str_eq(hex(out, 32), "55ac046e56e3089fec1691c22544b605f94185216dde0465e68b9d57c20dacbc");
}
END_TEST

START_TEST(secrets_are_equal_or_not)
{
	ck_assert(rk_secret_eq(rk_lit("secret"), rk_lit("secret")) && rk_secret_eq(rk_lit(""), rk_lit("")));
	ck_assert(!rk_secret_eq(rk_lit("secret"), rk_lit("secreT")) && !rk_secret_eq(rk_lit("secret"), rk_lit("secre")));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { digests_are_the_standards, secrets_are_equal_or_not };

	return claims("digest", all, rk_countof(all), NULL, NULL);
}
