/* t_json.c - what is JSON and what is not, and what it says. */
#include "base/formats/json.h"
#include "tests/claim.h"

static struct rk_arena a;
static const char *why;

static const struct rk_json *
read_it(const char *text)
{
	rk_arena_reset(&a);
	return rk_json_read(rk_str_of(text), &a, &why);
}

START_TEST(what_the_standard_takes_is_taken)
{
	static const char *const good[] = { "null", " true ", "false", "0", "-0", "-1.5e+10", "1E5", "\"\"", "[]", "{}",
		"[1,[2,[3]],{\"a\":{}}]", "{\"a\":1,\"b\":[],\"\":null}", "\t\r\n[ 1 , 2 ]\n",
		    "\"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u00e4\"",
		"\"\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80\"", "\"\\ud83d\\ude00\"" };

	for (size_t i = 0; i < rk_countof(good); i++)
		ck_assert_msg(read_it(good[i]) != NULL, "%s: %s", good[i], why);
}
END_TEST

START_TEST(nothing_else_is)
{
	static const char *const bad[] = { "", " ", "nul", "True", "01", "-", "1.", ".5", "1e", "+1", "'a'",
	    "\"", "\"a", "\"\\\"",
		"\"\\x\"", "\"\\u12g4\"", "\"\\ud83d\"", "\"\\ud83dx\"", "\"\\ude00\"", "\"\\ud83d\\u0041\"", "\"\n\"", "\"\x80\"",
		"\"\xc0\x80\"", "\"\xe0\x80\x80\"", "\"\xed\xa0\x80\"", "\"\xf4\x90\x80\x80\"", "\"\xc3\"", "[", "[1", "[1,", "[1,]",
		"[,1]", "[1 2]", "[1}", "{", "{a:1}", "{\"a\"}", "{\"a\":}", "{\"a\":1,}", "{1:1}", "1 2", "[] x", "/**/1", "NaN",
		"{\"a\":1,\"a\":2}", "{\"a\":1,\"b\":2,\"\\u0061\":3}" };

	for (size_t i = 0; i < rk_countof(bad); i++)
		ck_assert_msg(read_it(bad[i]) == NULL && why != NULL, "%s", bad[i]);
}
END_TEST

START_TEST(it_says_what_it_says)
{
	const struct rk_json *j = read_it("{\"text\":\"a\\u0000\\ud83d\\ude00\",\"n\":-12,\"d\":1e3,"
	    "\"big\":1e300,\"list\":[1,\"x\"]}");
	int64_t n;

	ck_assert(j != NULL && j->kind == RK_JSON_OBJECT && j->count == 5);
	ck_assert(rk_str_eq(rk_json_text(j, "text"), (struct rk_str){ "a\0\xf0\x9f\x98\x80", 6 }));
	ck_assert(rk_json_int(rk_json_get(j, "n"), &n) && n == -12);
	ck_assert(rk_json_int(rk_json_get(j, "d"), &n) && n == 1000);
	ck_assert(rk_json_int(rk_json_get(j, "big"), &n) && n == INT64_MAX);
	ck_assert(!rk_json_int(rk_json_get(j, "text"), &n) && !rk_json_int(rk_json_get(j, "none"), &n));
	const struct rk_json *list = rk_json_get(j, "list");
	ck_assert(list->count == 2 && rk_str_is(list->first->next->text, "x") && list->first->next->next == NULL);
	ck_assert(rk_json_text(j, "n").len < 0 && rk_json_get(list, "x") == NULL && rk_json_get(NULL, "x") == NULL);
}
END_TEST

START_TEST(depth_and_memory_are_bounded)
{
	char deep[2 * RK_JSON_DEPTH + 3] = "";

	memset(deep, '[', RK_JSON_DEPTH);
	memset(deep + RK_JSON_DEPTH, ']', RK_JSON_DEPTH);
	ck_assert_msg(read_it(deep) != NULL, "%s", why);
	memset(deep, '[', RK_JSON_DEPTH + 1);
	memset(deep + RK_JSON_DEPTH + 1, ']', RK_JSON_DEPTH + 1);
	ck_assert(read_it(deep) == NULL && strstr(why, "nested") != NULL);

	size_t n = 1 << 20;
	char *long_one = malloc(2 * n + 2);
	for (size_t i = 0; i < n; i++)
		memcpy(long_one + 2 * i, i == 0 ? "[0" : ",0", 2);
	memcpy(long_one + 2 * n, "]", 2);
	ck_assert(read_it(long_one) == NULL && strstr(why, "too long") != NULL);
	free(long_one);
}
END_TEST

START_TEST(a_text_that_is_cut_off_is_none)
{
	static const char all[] = "{\"a\":[1,true,\"\\u00e4\xc3\xa4\"],\"b\":{\"c\":null}}";

	for (int32_t n = 0; n < (int32_t)sizeof all - 1; n++) {
		char *exact = malloc((size_t)n + 1); /* so that the sanitizers see a byte too many */
		memcpy(exact, all, (size_t)n);
		rk_arena_reset(&a);
		ck_assert_int_eq(rk_json_read((struct rk_str){ exact, n }, &a, &why) == NULL, 1);
		free(exact);
	}
	ck_assert(read_it(all) != NULL);
}
END_TEST

static const struct rk_json *
read_leniently(const char *text, int32_t *pos)
{
	rk_arena_reset(&a);
	return rk_json_read_lenient(rk_str_of(text), &a, &why, pos);
}

START_TEST(the_lenient_reader_ignores_trailing_text_and_keeps_the_last_duplicate)
{
	int32_t pos;
	const struct rk_json *j = read_leniently("{\"a\":1,\"b\":2,\"a\":\"x\",\"b\":\"y\",\"c\":[3,4]} trailing", &pos);

	ck_assert(j != NULL && j->count == 3 && rk_str_is(j->first->name, "a"));
	ck_assert(rk_str_is(rk_json_text(j, "a"), "x") && rk_str_is(rk_json_text(j, "b"), "y"));
	ck_assert(rk_json_item_count(rk_json_get(j, "c")) == 2 && rk_str_is(rk_json_items(rk_json_get(j, "c"))->text, "3"));
	ck_assert(rk_json_items(j) == NULL && rk_json_item_count(j) == 0 && rk_json_items(NULL) == NULL);
}
END_TEST

START_TEST(the_lenient_reader_checks_syntax_and_depth_and_gives_the_position)
{
	char deep[2 * RK_JSON_LENIENT_DEPTH + 3] = "";
	int32_t pos;

	ck_assert(read_leniently("[1,  x]", &pos) == NULL && pos == 5);
	ck_assert(read_leniently("[\"a\xff\"]", &pos) == NULL && pos == 3);
	memset(deep, '[', RK_JSON_LENIENT_DEPTH + 1);
	memset(deep + RK_JSON_LENIENT_DEPTH + 1, ']', RK_JSON_LENIENT_DEPTH + 1);
	ck_assert(read_leniently(deep, &pos) == NULL && strstr(why, "nested") != NULL);
	ck_assert_msg(read_leniently(deep + 1, &pos) != NULL, "%s", why);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { what_the_standard_takes_is_taken, nothing_else_is, it_says_what_it_says,
		depth_and_memory_are_bounded, a_text_that_is_cut_off_is_none,
		the_lenient_reader_ignores_trailing_text_and_keeps_the_last_duplicate,
		the_lenient_reader_checks_syntax_and_depth_and_gives_the_position };

	rk_arena_init(&a, 1 << 20);
	return claims("json", all, rk_countof(all), NULL, NULL);
}
