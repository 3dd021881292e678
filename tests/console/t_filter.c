/* t_filter.c - which records a search finds. */
#include "base/mem.h"
#include "src/console/search/filter.h"
#include "tests/claim.h"

static struct rk_arena arena;
static struct page_filter filter;
static struct page_cases *cases;

/* Single quotes stand for double quotes. */
static const char *
read_filter(const char *text)
{
	struct rk_str json = rk_arena_str(&arena, rk_str_of(text));
	const char *why;

	for (char *p = (char *)(uintptr_t)json.at; *p != '\0'; p++)
		*p = *p == '\'' ? '"' : *p;
	return page_filter_read(&filter, rk_json_read(json, &arena, &why), cases);
}

static bool
matches(const struct kp_record *r, bool control)
{
	return page_filter_admits(&filter, r, control) && page_pattern_find(&filter.key, r->key, NULL)
	    && page_pattern_find(&filter.text, r->value, NULL);
}

/* The part of the text that the pattern finds, or NULL. */
static const char *
found(const char *pattern, struct rk_str text)
{
	struct page_span at;

	page_pattern_init(&filter.text, rk_str_of(pattern), false, cases);
	if (!page_pattern_find(&filter.text, text, &at))
		return NULL;
	return rk_arena_str(&arena, (struct rk_str){ text.at + at.start, at.end - at.start }).at;
}

/* The record has the timestamp 1000 and the headers Trace=abc-123, empty= and null. */
static bool
finds(const char *json, const char *key, const char *value)
{
	const struct kp_pair headers[] = { { rk_lit("Trace"), rk_lit("abc-123") }, { rk_lit("empty"), rk_lit("") },
		{ rk_lit("null"), RK_STR_NULL } };
	struct kp_records_iter it;
	struct kp_record r;
	struct kp_build b;

	ck_assert_pstr_eq(read_filter(json), NULL);
	kp_build_start(&b, &arena, 0, 0, 1000);
	kp_build_add_with(&b, 1000, rk_str_of(key), rk_str_of(value), headers, rk_countof(headers));
	kp_records_start(&it, kp_build_end(&b, 0, -1, -1, -1).at, NULL, 0);
	ck_assert(kp_records_next(&it, &r));
	bool found = matches(&r, false);
	ck_assert_int_eq(r.headers, rk_countof(headers)); /* they are still to be read */
	return found;
}

START_TEST(key_and_text_are_searched_separately_and_must_both_match)
{
	ck_assert(finds("{}", NULL, NULL));
	ck_assert(finds("{'key':'der-1'}", "order-12", NULL) && !finds("{'key':'paid'}", "order-12", "paid"));
	ck_assert(finds("{'text':'aid'}", NULL, "paid") && !finds("{'text':'order'}", "order-12", "paid"));
	ck_assert(finds("{'key':'1','text':'p'}", "order-1", "paid") && !finds("{'key':'1','text':'x'}", "1", "paid"));
	ck_assert(finds("{'key':'k-1','whole_key':true}", "K-1", "") && !finds("{'key':'k','whole_key':true}", "k1", ""));
	ck_assert(finds("{'text':''}", NULL, "") && !finds("{'text':''}", "", NULL));
}
END_TEST

START_TEST(case_is_ignored_and_no_character_is_special)
{
	ck_assert(finds("{'text':'PAID'}", NULL, "Paid") && !finds("{'text':'PAID','match_case':true}", NULL, "Paid"));
	ck_assert(finds("{'text':'ÅSA'}", NULL, "Åsa") && !finds("{'text':'å','match_case':true}", NULL, "Å"));
	ck_assert(!finds("{'text':'['}", NULL, "{{{{{{{{{{{{{{{{{{{{{{{{"));
	ck_assert(!finds("{'text':'(a+)+$'}", NULL, "aaaa") && finds("{'text':'(a+)+$'}", NULL, "x(a+)+$"));
}
END_TEST

START_TEST(a_pattern_is_found_as_stored_and_as_displayed)
{
	static const char *const rows[][3] = { /* pattern, text, the part that is found */
		{ "müller", "Herr MÜLLER.", "MÜLLER" }, { "ЗОЯ", "-зоя-", "зоя" }, { "ΟΔΟΣ", "οδος", "οδος" },
		{ "οδος", "ΟΔΟΣ", "ΟΔΟΣ" }, { "𐐀", "a𐐨", "𐐨" }, { "straße", "STRAẞE", "STRAẞE" },
		{ "muller", "müller", NULL }, { "ü", "\xc3\xc3\x9c\xff", "Ü" }, { "ü", "\xfc", NULL },
		{ "müller", "\"M\\u00dcLLER\"", "M\\u00dcLLER" }, { "m\\u00fc", "M\\u00FCller", "M\\u00FC" },
		{ "😀", "a\\ud83d\\ude00b", "\\ud83d\\ude00" }, { "😀", "\\ud83d\\ude0", NULL },
		{ "x", "\\ud83d\\u0078", "\\u0078" },
		{ "a/b", "a\\/b", "a\\/b" }, { "say \"hi\"", "say \\\"hi\\\"", "say \\\"hi\\\"" }, { "ü", "\\\\u00fc", NULL },
		{ "C:\\new", "\"C:\\\\new\"", "C:\\\\new" }, { "new", "C:\\new", "new" }, { "a\\", "\\u0061\\", "\\u0061\\" },
		{ "\"id\": 7,  \"a\": [ 1", "{\"id\":7,\"a\":[1]}", "\"id\":7,\"a\":[1" }, { "a\":1", "\"a\" :\n1", "a\" :\n1" },
		{ "two words", "two\r\n\twords", "two\r\n\twords" }, { "two words", "two\\nwords", "two\\nwords" },
		{ "two words", "twowords", NULL }, { "twowords", "two words", NULL }, { "ada ", "Adam", NULL },
		{ "a, b c", "a,b\n c", "a,b\n c" }, { "a, b c", "a,bc b c", NULL }, { "a,bc", "a,b c bc", NULL },
		{ "FF 10", "a\xff\x10", "\xff\x10" }, { "ff 10", "ff 10", "ff 10" }, { "41", "A", NULL }, { "41 42", "ab", NULL },
		{ "41 42 x", "AB", NULL }, { "41 424", "AB", NULL },
	};

	for (uint32_t i = 0; i < rk_countof(rows); i++)
		ck_assert_msg(rk_str_eq(rk_str_of(found(rows[i][0], rk_str_of(rows[i][1]))), rk_str_of(rows[i][2])),
		    "%s in %s", rows[i][0], rows[i][1]);
	ck_assert_ptr_nonnull(found("00 00 2a", rk_lit("\0\0\0\x2a")));
	ck_assert(finds("{'key':'ⱥ','whole_key':true}", "Ⱥ", "") && finds("{'key':'01 2a','whole_key':true}", "\1*", ""));
	ck_assert(!finds("{'key':'01 2a','whole_key':true}", "\1**", ""));
}
END_TEST

START_TEST(a_header_matches_by_its_whole_name_and_its_own_value)
{
	ck_assert(finds("{'header_name':'trace'}", NULL, NULL) && !finds("{'header_name':'trac'}", NULL, NULL));
	ck_assert(finds("{'header_name':'null'}", NULL, NULL) && finds("{'header_text':'C-1'}", NULL, NULL));
	ck_assert(finds("{'header_name':'Trace','header_text':'123'}", NULL, NULL));
	ck_assert(!finds("{'header_name':'empty','header_text':'123'}", NULL, NULL));
	ck_assert(!finds("{'header_name':'null','header_text':''}", NULL, NULL));
}
END_TEST

START_TEST(a_time_range_includes_its_ends_and_control_records)
{
	const struct kp_record marker = { .ms = 1000, .key = rk_lit("k"), .value = rk_lit("v") };

	ck_assert(!finds("{'since':1001}", NULL, NULL) && !finds("{'until':999}", NULL, NULL));
	ck_assert(finds("{'since':1000,'until':1000}", NULL, NULL) && matches(&marker, true));
	ck_assert(finds("{'key':'k'}", "k", "v") && !matches(&marker, true));
}
END_TEST

/* Two letters give many partial matches, and the lengths put them on every side of a block's border. */
START_TEST(matching_agrees_with_strcasestr)
{
	uint32_t hits = 0;

	for (uint64_t round = 0; round < 20000; round++) {
		char pattern[24] = "", text[100] = "", json[64];
		uint64_t h = rk_hash(&round, sizeof round, 0);
		for (uint64_t i = 0; i < 1 + h % 20; i++)
			pattern[i] = "aaAb"[rk_hash(&i, sizeof i, h) % 4];
		for (uint64_t i = 0; i < (h >> 8) % 99; i++)
			text[i] = "aAab..............................."[rk_hash(&i, sizeof i, ~h) % (round % 2 ? 4 : 32)];
		if ((h >> 16) % 3 == 0 && strlen(text) >= strlen(pattern))
			memcpy(text + (h >> 24) % (strlen(text) - strlen(pattern) + 1), pattern, strlen(pattern));
		snprintf(json, sizeof json, "{'text':'%s'}", pattern);
		bool expected = strcasestr(text, pattern) != NULL;
		if (read_filter(json) != NULL
		    || matches(&(struct kp_record){ .value = rk_str_of(text) }, false) != expected)
			ck_abort_msg("\"%s\" in \"%s\" should give %d", pattern, text, expected);
		hits += expected;
		rk_arena_reset(&arena);
	}
	ck_assert(hits > 5000 && hits < 15000);
}
END_TEST

/* A search that backs up would make 4 billion comparisons here. */
START_TEST(the_longest_pattern_is_found_after_millions_of_near_misses)
{
	enum { SIZE = 8 << 20 };
	char *text = memset(rk_arena_raw(&arena, SIZE), 'a', SIZE);
	const struct kp_record r = { .value = { text, SIZE } };
	const char *json = rk_arena_print(&arena, "{'text':'%.512sb%.511s'}", text, text).at;

	ck_assert_pstr_eq(read_filter(json), NULL);
	ck_assert(!matches(&r, false));
	text[SIZE - 512] = 'B';
	ck_assert(matches(&r, false));
}
END_TEST

START_TEST(an_invalid_filter_is_rejected_with_the_reason)
{
	static const char *const invalid[][2] = { { "[]", "must be an object" }, { "{'regex':'a*'}", "with only key" },
		{ "{'text':7}", "must be a string" }, { "{'key':null}", "must be a string" },
		{ "{'match_case':1}", "true or false" }, { "{'since':'now'}", "milliseconds" },
		{ "{'until':1e99}", "milliseconds" }, { "{'since':2,'until':1}", "ends before it starts" } };

	for (uint32_t i = 0; i < rk_countof(invalid); i++) {
		const char *why = read_filter(invalid[i][0]);
		ck_assert_msg(why != NULL && strstr(why, invalid[i][1]) != NULL, "%s", invalid[i][0]);
	}
	ck_assert_pstr_eq(read_filter(rk_arena_print(&arena, "{'header_text':'%1025s'}", "").at),
	    "a search pattern must be a string of at most 1,024 bytes");
}
END_TEST

static void
before(void)
{
	rk_arena_init(&arena, 64 << 20);
	cases = page_cases_new();
}

static void
after(void)
{
	rk_mem_put(cases);
	rk_arena_free(&arena);
}

int
main(void)
{
	const TTest *all[] = { key_and_text_are_searched_separately_and_must_both_match,
		case_is_ignored_and_no_character_is_special, a_pattern_is_found_as_stored_and_as_displayed,
		a_header_matches_by_its_whole_name_and_its_own_value,
		a_time_range_includes_its_ends_and_control_records, matching_agrees_with_strcasestr,
		the_longest_pattern_is_found_after_millions_of_near_misses,
		an_invalid_filter_is_rejected_with_the_reason };

	return claims("page_filter", all, rk_countof(all), before, after);
}
