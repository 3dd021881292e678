/* t_bearer.c - OAUTHBEARER message by message: what is one, what is none, and what a refusal looks like. */
#include "src/access/authn/sasl.h"
#include "tests/claim.h"

static struct rk_arena a;
static const uint8_t chance[ACCESS_NONCE + 1] = "twenty-four random bytes";
static int early; /* so often the keys are not there yet */

/* "alice's.token" is alice's, for an hour. */
static enum access_turn
bearer(void *arg, struct access_login *l, struct rk_str token)
{
	(void)arg;
	if (early > 0 && !l->hurried) {
		early--;
		return ACCESS_WAIT;
	}
	l->user = rk_lit("alice");
	l->ends_ms = 3600000;
	l->why = rk_str_is(token, "alices.to-k_en") ? NULL : "it is nobody's";
	return l->why == NULL ? ACCESS_PASSED : ACCESS_REFUSED;
}

static const struct access_keeper keeper = { .bearer = bearer };
static const char answer_to_bad[] = "{\"status\":\"invalid_token\"}";

/* '|' stands for the byte 1, '!' for 0. */
static struct rk_str
text(const char *s)
{
	struct rk_str t = rk_arena_str(&a, rk_str_of(s));

	for (int32_t i = 0; i < t.len; i++)
		((char *)(uintptr_t)t.at)[i] = t.at[i] == '|' ? 1 : t.at[i] == '!' ? 0 : t.at[i];
	return t;
}

static enum access_turn
said(struct access_login *l, const char *message, struct rk_str *answer)
{
	access_login_begin(l, ACCESS_OAUTHBEARER, &a, chance);
	return access_login_hear(l, &keeper, text(message), answer);
}

START_TEST(who_has_the_token_is_in)
{
	static const char *const good[] = { "n,,|auth=Bearer alices.to-k_en||", "n,a=alice,|auth=bEARER   alices.to-k_en||",
		"n,,|trace=1 2\t3|auth=Bearer alices.to-k_en|x=y=z||", "n,,|auth=Bearer other|auth=Bearer alices.to-k_en||" };
	struct access_login l;
	struct rk_str answer;

	for (size_t i = 0; i < rk_countof(good); i++) {
		ck_assert_msg(said(&l, good[i], &answer) == ACCESS_PASSED, "%s: %s", good[i], l.why);
		ck_assert(answer.len == 0 && rk_str_is(l.user, "alice") && l.ends_ms == 3600000);
	}
}
END_TEST

START_TEST(what_is_no_message_is_refused_in_general_words)
{
	static const char *const bad[] = { "", "|", "n", "n,", "n,,", "n,,|", "n,,||", "y,,|auth=Bearer alices.to-k_en||",
		"n,,auth=Bearer alices.to-k_en||", "n,,|auth=Bearer alices.to-k_en|", "n,,|auth=Bearer alices.to-k_en",
		"n,,|auth=Bearer alices.to-k_en|||", "n,,|auth=Bearer||", "n,,|auth=Bearer ||", "n,,|auth=Basic alices.to-k_en||",
		"n,,|auth=Beareralices.to-k_en||", "n,,|auth=Bearer alices.to+ken||", "n,,|auth=Bearer alices.to-k_en x||",
		"n,,|auth=||", "n,,|k1=v|auth=Bearer alices.to-k_en||", "n,,|=v|auth=Bearer alices.to-k_en||",
		"n,,|k=|auth=Bearer alices.to-k_en||", "n,,|k|auth=Bearer alices.to-k_en||", "n,,|k=!|auth=Bearer alices.to-k_en||",
		"n,,|x=y||", "n,b=alice,|auth=Bearer alices.to-k_en||", "n,a=,|auth=Bearer alices.to-k_en||",
		"n,a=a=b,|auth=Bearer alices.to-k_en||", "n,,|k=\xc3\xa4|auth=Bearer alices.to-k_en||",
		"n,a=\xc3\xa4,|auth=Bearer alices.to-k_en||" };
	struct access_login l;
	struct rk_str answer;

	for (size_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(said(&l, bad[i], &answer) == ACCESS_REFUSED && l.says.len < 0, "%s", bad[i]);
}
END_TEST

START_TEST(a_refused_token_is_told_twice_and_another_may_follow)
{
	struct access_login l;
	struct rk_str answer;

	ck_assert_int_eq(said(&l, "n,,|auth=Bearer other||", &answer), ACCESS_MORE);
	ck_assert(rk_str_is(answer, answer_to_bad));
	ck_assert_int_eq(access_login_hear(&l, &keeper, text("|"), &answer), ACCESS_REFUSED);
	ck_assert(rk_str_is(l.says, answer_to_bad) && strcmp(l.why, "it is nobody's") == 0);

	ck_assert_int_eq(said(&l, "n,,|auth=Bearer other||", &answer), ACCESS_MORE);
	ck_assert_int_eq(access_login_hear(&l, &keeper, text("n,,|auth=Bearer alices.to-k_en||"), &answer), ACCESS_PASSED);
	ck_assert_int_eq(said(&l, "n,a=bob,|auth=Bearer alices.to-k_en||", &answer), ACCESS_REFUSED);
	ck_assert(rk_str_is(l.says, "Authentication failed: Client requested an authorization id (bob) that is different from "
				    "the token's principal name (alice)"));
}
END_TEST

START_TEST(the_third_bad_token_ends_the_login)
{
	struct access_login l;
	struct rk_str answer;

	ck_assert_int_eq(said(&l, "n,,|auth=Bearer one||", &answer), ACCESS_MORE);
	ck_assert_int_eq(access_login_hear(&l, &keeper, text("n,,|auth=Bearer two||"), &answer), ACCESS_MORE);
	ck_assert_int_eq(access_login_hear(&l, &keeper, text("n,,|auth=Bearer three||"), &answer), ACCESS_REFUSED);
	ck_assert(rk_str_is(l.says, answer_to_bad));
}
END_TEST

START_TEST(what_is_not_there_yet_is_waited_for_and_not_for_ever)
{
	struct access_login l;
	struct rk_str answer;

	early = 2;
	ck_assert_int_eq(said(&l, "n,,|auth=Bearer alices.to-k_en||", &answer), ACCESS_WAIT);
	ck_assert_int_eq(access_login_hear(&l, &keeper, text("n,,|auth=Bearer alices.to-k_en||"), &answer), ACCESS_WAIT);
	ck_assert_int_eq(access_login_hear(&l, &keeper, text("n,,|auth=Bearer alices.to-k_en||"), &answer), ACCESS_PASSED);
	early = 1;
	access_login_begin(&l, ACCESS_OAUTHBEARER, &a, chance);
	l.hurried = true;
	ck_assert_int_eq(access_login_hear(&l, &keeper, text("n,,|auth=Bearer other||"), &answer), ACCESS_MORE);
	early = 0;
}
END_TEST

/* Our own client: it shows its token, and hears why it was not good. */
START_TEST(our_client_speaks_it)
{
	struct access_client c = { .arena = &a, .mechanism = ACCESS_OAUTHBEARER, .user = rk_lit("alice"),
		.password = rk_lit("alices.to-k_en"), .extensions = text("trace=1|") };
	struct access_login l;
	struct rk_str say, answer;

	ck_assert_int_eq(access_client_say(&c, RK_STR_NULL, &say), ACCESS_MORE);
	ck_assert(rk_str_eq(say, text("n,,|auth=Bearer alices.to-k_en|trace=1||")));
	access_login_begin(&l, ACCESS_OAUTHBEARER, &a, chance);
	ck_assert_int_eq(access_login_hear(&l, &keeper, say, &answer), ACCESS_PASSED);
	ck_assert_int_eq(access_client_say(&c, answer, &say), ACCESS_PASSED);

	c = (struct access_client){ .arena = &a, .mechanism = ACCESS_OAUTHBEARER, .password = rk_lit("other") };
	ck_assert_int_eq(access_client_say(&c, RK_STR_NULL, &say), ACCESS_MORE);
	access_login_begin(&l, ACCESS_OAUTHBEARER, &a, chance);
	ck_assert_int_eq(access_login_hear(&l, &keeper, say, &answer), ACCESS_MORE);
	ck_assert_int_eq(access_client_say(&c, answer, &say), ACCESS_MORE);
	ck_assert_int_eq(access_login_hear(&l, &keeper, say, &answer), ACCESS_REFUSED);
	ck_assert_int_eq(access_client_say(&c, rk_lit("more"), &say), ACCESS_REFUSED);
	ck_assert(c.why != NULL);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { who_has_the_token_is_in, what_is_no_message_is_refused_in_general_words,
		a_refused_token_is_told_twice_and_another_may_follow, the_third_bad_token_ends_the_login,
		what_is_not_there_yet_is_waited_for_and_not_for_ever, our_client_speaks_it };

	rk_arena_init(&a, 1 << 20);
	return claims("bearer", all, rk_countof(all), NULL, NULL);
}
