/* t_subject.c - what rules make of certificates' subjects: a row is what Kafka 4.4 does with it. */
#include "src/access/authn/subject.h"
#include "tests/claim.h"

#define NONE NULL
static const char WRONG[] = "the rules are wrong";

static const struct {
	const char *rules, *subject, *user; /* NONE: such a client is not served */
} rows[] = {
	{ "DEFAULT", "CN=a,O=b", "CN=a,O=b" },
	{ "", "CN=a,O=b", NONE },
	{ ",DEFAULT", "CN=a", "CN=a" },
	{ "DEFAULT,", "CN=a", "CN=a" },
	{ "DEFAULT,,DEFAULT", "CN=a", "CN=a" },
	{ " DEFAULT ", "CN=a", "CN=a" },
	{ "DEFAULTx", "CN=a", WRONG },
	{ "RULE:^CN=(.*?),O=(.*)$/$1@$2/", "CN=a,O=b", "a@b" },
	{ "RULE:^CN=(.*?),O=(.*)$/$1@$2/L", "CN=aB,O=bÄ", "ab@bä" },
	{ "RULE:^CN=(.*?),O=(.*)$/$1@$2/Lx", "CN=aB,O=b", WRONG },
	{ "RULE:^CN=(.*?),O=(.*)$/$1@$2/ L", "CN=aB,O=b", WRONG },
	{ "RULE:^CN=(.*?),O=(.*)$/$1@$2/L , DEFAULT", "CN=aB", "CN=aB" },
	{ "RULE:^CN=(.*?),O=(.*)$/$1@$2/L DEFAULT", "CN=aB", WRONG },
	{ "RULE:CN=x/y/,RULE:CN=a/z/", "CN=a", "z" },
	{ "RULE:CN=x/y/", "CN=a", NONE },
	{ "RULE:.*/x/", "CN=a", "xx" },
	{ "RULE:(.*)/$1/", "CN=a", "CN=a" },
	{ "RULE:(.*)/<$1>/", "CN=a", "<CN=a><>" },
	{ "RULE:(.+)/<$1>/", "CN=a", "<CN=a>" },
	{ "RULE:(.+)/$12/", "CN=a", "CN=a2" },
	{ "RULE:(.+)/$2/", "CN=a", "$2" },
	{ "RULE:(.+)/$0/", "CN=a", "CN=a" },
	{ "RULE:(.+)/$0x$9/", "CN=a", "CN=ax$9" },
	{ "RULE:(.+)/$02/", "CN=a", "CN=a2" },
	{ "RULE:.+/$1/", "CN=a", NONE },
	{ "RULE:.+/$0/", "CN=a", "CN=a" },
	{ "RULE:.+/$12/", "CN=a", NONE },
	{ "RULE:(.+)/$/", "CN=a", NONE },
	{ "RULE:(.+)/$x/", "CN=a", NONE },
	{ "RULE:(?<n>.+)/${n}/", "CN=a", "CN=a" },
	{ "RULE:(.+)/a\\/b/", "CN=a", "a/b" },
	{ "RULE:CN=a\\/b/x/", "CN=a/b", "x" },
	{ "RULE:(.+)/a\\$1/", "CN=a", "a$1" },
	{ "RULE:(.+)/a\\\\$1/", "CN=a", "a\\CN=a" },
	{ "RULE:(.+)//", "CN=a", "" },
	{ "RULE:CN=(a)|CN=(b)/$1-$2/", "CN=b", "-b" },
	{ "RULE:CN=a/x", "CN=a", WRONG },
	{ "RULE:CN=a", "CN=a", WRONG },
	{ "RULE:CN=(a/x/", "CN=a", WRONG },
	{ "RULE://x/", "", WRONG },
	{ "RULE://x/", "CN=a", WRONG },
	{ "RULE:^CN=(\\w+).*$/$1/", "CN=a,O=b", "a" },
	{ "RULE:^CN=(\\w+)/$1/", "CN=a", "a" },
	{ "rule:CN=a/x/", "CN=a", WRONG },
	{ "FOO", "CN=a", WRONG },
	{ "RULE:a*/x/", "aab", NONE },
	{ "RULE:(?:a*b?)*/x/", "aab", "xx" },
	{ "RULE:(a?)b*/<$1>/", "ab", "<a><>" },
	{ "RULE:(.)*/<$1>/", "abc", "<c><>" },
	{ "RULE:.*=(.*)/$1 /", "CN=a", "a " },
	{ "RULE:CN=a/ x y /", "CN=a", " x y " },
	{ " RULE:CN=a/x/L ", "CN=a", "x" },
	{ "RULE:CN=a/x/L,,,", "CN=a", "x" },
	{ "RULE:CN=a, b/x/", "CN=a, b", "x" },
	{ "RULE:CN=a/x, y/,DEFAULT", "CN=a", "x, y" },
	{ "RULE:(.)(.)(.)(.)(.)(.)(.)(.)(.)(.)(.)/$11-$12-$1/", "abcdefghijk", "k-a2-a" },
	{ "RULE:^CN=(.*)$/$1/U", "CN=stra\xc3\x9f" "e\xc3\xa4", "STRASSE\xc3\x84" },
};

static struct rk_arena arena;
static struct rk_str why;

START_TEST(names_are_those_of_kafka)
{
	rk_arena_init(&arena, 1 << 20);
	for (size_t i = 0; i < rk_countof(rows); i++) {
		struct access_subjects *s = access_subjects_new(rk_str_of(rows[i].rules), &arena, &why);
		ck_assert_msg((s == NULL) == (rows[i].user == WRONG), "%s", rows[i].rules);
		if (s == NULL) {
			ck_assert_int_gt(why.len, 0);
			continue;
		}
		struct rk_str name = access_subject_user(s, rk_str_of(rows[i].subject), &arena);
		ck_assert_msg(rk_str_eq(name, rk_str_of(rows[i].user)), "%s: %s is %.*s", rows[i].rules, rows[i].subject, name.len,
		    name.at);
		access_subjects_free(s);
	}
	rk_arena_free(&arena);
}
END_TEST

START_TEST(an_expression_that_never_ends_gives_no_name)
{
	char subject[4000];

	rk_arena_init(&arena, 1 << 20);
	struct access_subjects *s = access_subjects_new(rk_lit("RULE:(a+)+b/x/,DEFAULT"), &arena, &why);
	ck_assert_ptr_nonnull(s);
	memset(subject, 'a', sizeof subject);
	memcpy(subject + sizeof subject - 2, "bc", 2);
	ck_assert_int_eq(access_subject_user(s, (struct rk_str){ subject, sizeof subject }, &arena).len, -1);
	access_subjects_free(s);
	rk_arena_free(&arena);
}
END_TEST

/* A connection has 256 KiB for it, however many rules there are. */
START_TEST(rules_that_do_not_match_take_no_memory)
{
	static const char *const last[][2] = { { "DEFAULT", "CN=a" }, { "RULE:CN=(.*)/$1/U", "A" } };
	char rules[4000] = "";

	for (int i = 0; i < 200; i++)
		strcat(rules, "RULE:O=x/y/,");
	size_t len = strlen(rules);
	for (size_t i = 0; i < rk_countof(last); i++) {
		strcpy(rules + len, last[i][0]);
		rk_arena_init(&arena, 256 << 10);
		struct access_subjects *s = access_subjects_new(rk_str_of(rules), &arena, &why);
		ck_assert_ptr_nonnull(s);
		struct rk_str name = access_subject_user(s, rk_lit("CN=a"), &arena);
		ck_assert_msg(rk_str_eq(name, rk_str_of(last[i][1])), "%.*s", name.len, name.at);
		access_subjects_free(s);
		rk_arena_free(&arena);
	}
}
END_TEST

START_TEST(without_memory_there_is_no_name)
{
	static const char *const rules[] = { "DEFAULT", "RULE:CN=(.*)/$1/", "RULE:CN=(.*)/$1/L" };
	static const size_t most[] = { 1, 1, 16384 + 100 }; /* the letters do not fit */

	for (size_t i = 0; i < rk_countof(rules); i++) {
		rk_arena_init(&arena, 1 << 20);
		struct access_subjects *s = access_subjects_new(rk_str_of(rules[i]), &arena, &why);
		ck_assert_ptr_nonnull(s);
		rk_arena_free(&arena);
		rk_arena_init(&arena, most[i]);
		struct rk_str name = access_subject_user(s, rk_lit("CN=a somewhat longer name, of more than a hundred letters,"
			" since it takes three times as many bytes to change their case"), &arena);
		ck_assert_int_eq(name.len, -1);
		access_subjects_free(s);
		rk_arena_free(&arena);
	}
}
END_TEST

START_TEST(what_is_wrong_is_said)
{
	rk_arena_init(&arena, 1 << 20);
	ck_assert_ptr_null(access_subjects_new(rk_lit("DEFAULT, RULE:CN=(a/x/"), &arena, &why));
	ck_assert_msg(memmem(why.at, (size_t)why.len, "CN=(a is not a valid regular expression: missing closing", 56) != NULL,
	    "%.*s", why.len, why.at);
	ck_assert_ptr_null(access_subjects_new(rk_lit("RULE:CN=a/x"), &arena, &why));
	ck_assert_msg(memmem(why.at, (size_t)why.len, "a slash is missing", 18) != NULL, "%.*s", why.len, why.at);
	ck_assert_ptr_null(access_subjects_new(rk_lit("CN=a"), &arena, &why));
	ck_assert_msg(memmem(why.at, (size_t)why.len, "CN=a is not a valid rule", 24) != NULL, "%.*s", why.len, why.at);
	rk_arena_free(&arena);
}
END_TEST

START_TEST(an_expression_is_limited_in_length_and_depth)
{
	static const struct {
		const char *piece, *why;
		int count;
	} bad[] = { { "(", "nested more than 50", 51 }, { "[", "nested more than 50", 20000 }, { "a", "longer than", 32768 },
		{ "$", "too complex", 30000 } };
	static char rules[40000];

	rk_arena_init(&arena, 1 << 20);
	for (size_t i = 0; i < rk_countof(bad); i++) {
		char *to = stpcpy(rules, "RULE:");
		for (int n = 0; n < bad[i].count; n++)
			to = stpcpy(to, bad[i].piece);
		strcpy(to, "/x/");
		ck_assert_ptr_null(access_subjects_new(rk_str_of(rules), &arena, &why));
		ck_assert_msg(strstr(why.at, bad[i].why) != NULL, "%s", bad[i].why);
	}
	rk_arena_free(&arena);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { names_are_those_of_kafka, an_expression_that_never_ends_gives_no_name,
		rules_that_do_not_match_take_no_memory, without_memory_there_is_no_name, what_is_wrong_is_said,
		an_expression_is_limited_in_length_and_depth };

	return claims("subject", all, rk_countof(all), NULL, NULL);
}
