/* t_jwt.c - whose a token is and how long, and every claim that makes it nobody's. */
#include "base/formats/base64.h"
#include "src/access/authn/jwt.h"
#include "tests/claim.h"

enum { NOW_S = 1800000000 };
static struct rk_arena a;
static const char *why;
static struct rk_str user;
static int64_t ends_ms;
static struct access_jwt_rules rules;

static struct rk_str
part(const char *text)
{
	return rk_base64_url(rk_str_of(text), &a);
}

static struct rk_str
token(const char *head, const char *claims)
{
	return rk_arena_print(&a, "%s.%s.c2ln", part(head).at, part(claims).at);
}

static void
setup(void)
{
	rk_arena_init(&a, 4 << 20);
	rules = (struct access_jwt_rules){ .issuer = "https://issuer", .audience = "kafka, other", .skew_s = 30 };
}

static bool
holds(const char *claims)
{
	struct access_jwt j;

	why = NULL;
	ck_assert_msg(access_jwt_read(token("{\"alg\":\"RS256\",\"kid\":\"k\"}", claims), &a, &j, &why),
	    "%s: %s", claims, why);
	ck_assert(rk_str_is(j.alg, "RS256") && rk_str_is(j.kid, "k") && rk_str_is(j.signature, "sig"));
	return access_jwt_holds(&j, &rules, NOW_S * 1000LL, &a, &user, &ends_ms, &why);
}

/* A good token's claims with one more, or one in the place of another. */
#define GOOD "\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":\"alice\",\"iat\":1799999000,\"exp\":1800003600"
#define LASTS "\"iat\":1799999000,\"exp\":1800003600"

START_TEST(a_good_token_is_its_users)
{
	ck_assert_msg(holds("{" GOOD "}"), "%s", why);
	ck_assert(rk_str_is(user, "alice") && ends_ms == 1800003600000);
	ck_assert(holds("{\"iss\":\"https://issuer\",\"aud\":[\"x\",\"other\"],\"sub\":\" bob \","
	    "\"scope\":[\"a\",\"b\"]," LASTS "}"));
	ck_assert(rk_str_is(user, "bob"));
	rules.sub_name = "email";
	rules.scope_name = "scp";
	ck_assert(holds("{" GOOD ",\"email\":\"a@b\",\"scope\":\"\"}") && rk_str_is(user, "a@b"));
	ck_assert(!holds("{" GOOD "}") && strstr(why, "email") != NULL);
}
END_TEST

START_TEST(clocks_may_differ_a_little)
{
#define WHO "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":\"alice\","
	ck_assert(holds(WHO "\"iat\":1,\"exp\":1799999971}"));
	ck_assert(!holds(WHO "\"iat\":1,\"exp\":1799999970}") && strstr(why, "expired 30 s ago") != NULL);
	ck_assert(holds(WHO "\"iat\":1,\"exp\":1900000000,\"nbf\":1800000030}"));
	ck_assert(!holds(WHO "\"iat\":1,\"exp\":1900000000,\"nbf\":1800000031}"));
	ck_assert(holds(WHO "\"iat\":1800003000,\"exp\":1900000000}"));
	ck_assert(holds(WHO "\"iat\":1,\"exp\":1e300}") && ends_ms == INT64_MAX);
}
END_TEST

START_TEST(each_claim_can_spoil_it)
{
	static const struct {
		const char *claims, *says;
	} bad[] = {
		{ "{}", "exp" }, { WHO "\"iat\":1}", "exp" }, { WHO "\"exp\":1900000000}", "iat" },
		{ WHO "\"iat\":1,\"exp\":\"1900000000\"}", "not a number" },
		    { WHO "\"iat\":1900000001,\"exp\":1900000000}", "earlier than its iat" },
		{ "{\"iss\":\"https://issuer\",\"sub\":\"a\"," LASTS "}", "no audience" },
		{ "{\"iss\":\"https://issuer\",\"sub\":\"a\",\"aud\":\"x\"," LASTS "}", "audience x" },
		{ "{\"iss\":\"https://issuer\",\"sub\":\"a\",\"aud\":[]," LASTS "}", "audience" },
		{ "{\"iss\":\"https://issuer\",\"sub\":\"a\",\"aud\":[\"x\",\"kafka,\"]," LASTS "}", "x and others" },
		{ "{\"iss\":\"https://issuer\",\"sub\":\"a\",\"aud\":5," LASTS "}", "audience" },
		{ "{\"iss\":\"x\",\"sub\":\"a\",\"aud\":\"kafka\"," LASTS "}", "issuer is x" },
		{ "{\"sub\":\"a\",\"aud\":\"kafka\"," LASTS "}", "issuer is absent" },
		{ "{\"iss\":\"https://issuer\",\"aud\":\"kafka\"," LASTS "}", "no user" },
		{ "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":\" \"," LASTS "}", "no user" },
		{ "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":\"a\\u0000b\"," LASTS "}", "no user" },
		{ "{\"iss\":\"https://issuer\",\"aud\":\"kafka\",\"sub\":7," LASTS "}", "no user" },
		{ "{" GOOD ",\"scope\":\"\"}", "scope" }, { "{" GOOD ",\"scope\":[\"a\",\"a\"]}", "scope" },
		{ "{" GOOD ",\"scope\":[5]}", "scope" },
	};

	for (size_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(!holds(bad[i].claims) && strstr(why, bad[i].says) != NULL, "%s: %s", bad[i].claims, why);
}
END_TEST

START_TEST(without_an_expected_audience_a_token_may_name_none)
{
	static const char none[] = "{\"iss\":\"x\",\"sub\":\"a\"," LASTS "}",
	    other[] = "{\"sub\":\"a\",\"aud\":\"x\"," LASTS "}";

	rules.audience = "";
	rules.issuer = NULL;
	ck_assert(holds(none));
	ck_assert(!holds(other));
	rules.any_audience = true;
	ck_assert(holds(none) && holds(other));
}
END_TEST

START_TEST(what_has_not_its_form_is_no_token)
{
	static const char *const bad[] = { "", ".", "..", "a", "a.b", "a.b.", ".b.c", "a..c", "a.b.c",
	    "a.b.c.d", "e30.e30", "e30.W10.e30",
		"W10.e30.e30", "e30.e3.e30", "e30.e30.e30.", "e30.e30.e30.e30", "!!!.e30.e30" };
	struct access_jwt j;

	for (size_t i = 0; i < rk_countof(bad); i++) {
		why = NULL;
		ck_assert_msg(!access_jwt_read(rk_str_of(bad[i]), &a, &j, &why) && why != NULL, "%s", bad[i]);
	}
	ck_assert(access_jwt_read(rk_lit("e30.e30.e30"), &a, &j, &why) && j.alg.len < 0 && j.kid.len < 0);
	ck_assert(!access_jwt_read(token("{\"alg\":\"RS256\",\"crit\":[\"b64\"]}", "{}"), &a, &j, &why));
}
END_TEST

START_TEST(its_owner_may_read_it)
{
	int64_t made_ms;

	ck_assert(access_jwt_look(token("{}", "{" GOOD "}"), &rules, &a, &user, &made_ms, &ends_ms, &why));
	ck_assert(rk_str_is(user, "alice") && made_ms == 1799999000000 && ends_ms == 1800003600000);
	ck_assert(!access_jwt_look(token("{}", "{\"sub\":\"a\"}"), &rules, &a, &user, &made_ms, &ends_ms, &why));
	ck_assert(!access_jwt_look(rk_lit("opaque"), &rules, &a, &user, &made_ms, &ends_ms, &why));
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { a_good_token_is_its_users, clocks_may_differ_a_little,
		each_claim_can_spoil_it, without_an_expected_audience_a_token_may_name_none,
		what_has_not_its_form_is_no_token, its_owner_may_read_it };

	return claims("jwt", all, rk_countof(all), setup, NULL);
}
