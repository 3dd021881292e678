/* t_records.c - fetched batches as JSON. */
#include "base/formats/base64.h"
#include "protocol/batch.h"
#include "src/console/json.h"
#include "tests/claim.h"

static struct rk_arena arena;
static struct rk_out fetched;
static struct page_scan scan; /* shown sets its offset and records_max */

/* Returns its bytes among the fetched ones. */
static uint8_t *
add(int64_t base, enum kp_codec codec, int count, int32_t value_bytes)
{
	struct rk_str value = { rk_arena_get(&arena, 1, (size_t)value_bytes), value_bytes };
	struct kp_build b;

	kp_build_start(&b, &arena, base, (int16_t)codec, 1000);
	for (int i = 0; i < count; i++)
		kp_build_add(&b, 1000, rk_lit("key"), value);
	struct rk_str s = kp_build_end(&b, 0, -1, -1, -1);
	ck_assert_int_gt(s.len, 0);
	rk_out_mem(&fetched, s.at, (uint32_t)s.len);
	return (uint8_t *)(uintptr_t)s.at;
}

static const struct rk_json *
shown(int64_t offset, int32_t most, int32_t cut)
{
	struct rk_str all = rk_out_flat(&fetched, &arena);
	const char *why;
	struct rk_out o;

	rk_out_init(&o, &arena);
	struct rk_json_writer w = { .out = &o };
	rk_json_object(&w, NULL);
	scan.offset = offset;
	scan.records_max = most;
	page_records((const uint8_t *)all.at, (size_t)(all.len - cut), &scan, &w);
	rk_json_end(&w);
	const struct rk_json *j = rk_json_read(rk_out_flat(&o, &arena), &arena, &why);
	ck_assert_ptr_nonnull(j);
	return j;
}

static void
has(const struct rk_json *j, uint32_t records, const char *next, const char *trouble)
{
	ck_assert_uint_eq(rk_json_get(j, "records")->count, records);
	ck_assert(rk_str_is(rk_json_get(j, "next")->text, next));
	ck_assert_pstr_eq(rk_json_text(j, "trouble").at, trouble);
}

static int64_t
number(const struct rk_json *j, const char *name)
{
	int64_t n;

	ck_assert(rk_json_int(rk_json_get(j, name), &n));
	return n;
}

static void
search(const char *json)
{
	static struct page_filter filter;
	const char *why;

	ck_assert_pstr_eq(page_filter_read(&filter, rk_json_read(rk_str_of(json), &arena, &why), NULL), NULL);
	scan.filter = &filter;
}

START_TEST(records_of_every_codec_come_from_an_offset_on)
{
	for (int codec = 0; codec < KP_CODECS; codec++)
		add(10 * codec, codec, 10, 3);
	has(shown(0, 500, 0), 50, "50", NULL);
	const struct rk_json *j = shown(13, 20, 0), *first = rk_json_get(j, "records")->first;
	has(j, 20, "33", NULL);
	ck_assert(rk_str_is(rk_json_get(first, "offset")->text, "13"));
	ck_assert_str_eq(rk_json_text(first, "codec").at, "gzip");
	ck_assert_str_eq(rk_json_text(rk_json_get(first, "key"), "base64").at, "a2V5");
}
END_TEST

START_TEST(half_a_batch_at_the_end_is_no_trouble)
{
	add(0, KP_NONE, 2, 3);
	int64_t last = kp_batch_bytes(add(2, KP_NONE, 2, 3));
	for (int32_t cut = 1; cut <= last; cut++)
		has(shown(0, 50, cut), 2, "2", NULL);
}
END_TEST

START_TEST(a_damaged_batch_is_said_and_passed)
{
	add(0, KP_NONE, 2, 3);
	add(2, KP_NONE, 2, 3)[KP_BATCH_HEAD] ^= 1;
	add(4, KP_NONE, 2, 3);
	has(shown(0, 50, 0), 2, "4", "it is corrupt");
}
END_TEST

START_TEST(a_bomb_is_not_opened)
{
	add(0, KP_ZSTD, 1, PAGE_PLAIN_MAX);
	const struct rk_json *j = shown(0, 50, 0);
	has(j, 0, "1", "it is larger than 64 MiB after decompression");
	ck_assert_int_eq(number(j, "scanned_bytes"), PAGE_PLAIN_MAX);
}
END_TEST

START_TEST(long_values_are_cut_and_an_answer_has_an_end)
{
	add(0, KP_LZ4, 50, 2 * PAGE_SHOWN);
	const struct rk_json *j = shown(0, 50, 0), *value = rk_json_get(rk_json_get(j, "records")->first, "value");
	has(j, 24, "24", NULL);
	ck_assert(rk_str_is(rk_json_get(value, "bytes")->text, "131072"));
	ck_assert_int_eq(rk_unbase64(rk_json_text(value, "base64"), &arena).len, PAGE_SHOWN);
}
END_TEST

START_TEST(a_range_ends_inside_a_batch_or_a_gap)
{
	add(0, KP_NONE, 10, 3);
	add(20, KP_GZIP, 10, 3);
	scan.end = 7;
	has(shown(2, 50, 0), 5, "7", NULL);
	has(shown(9, 50, 0), 0, "9", NULL);
	scan.end = 15;
	has(shown(2, 50, 0), 8, "15", NULL);
}
END_TEST

START_TEST(a_search_returns_matches_and_continues_after_the_last)
{
	for (int i = 0; i < 10; i++) /* every other value has two zeros */
		add(10 * i, i % KP_CODECS, 10, 1 + i % 2);
	search("{\"text\":\"\\u0000\\u0000\"}");
	const struct rk_json *j = shown(5, 12, 0);
	has(j, 12, "32", NULL);
	ck_assert_int_eq(number(rk_json_get(j, "records")->first, "offset"), 10);
	ck_assert_int_eq(number(j, "scanned_records"), 27);
	has(shown(32, 500, 0), 38, "100", NULL);
	search("{\"key\":\"other\"}");
	j = shown(0, 12, 0);
	has(j, 0, "100", NULL);
	ck_assert_int_eq(number(j, "last_timestamp"), 1000);
}
END_TEST

START_TEST(a_search_step_decompresses_a_bounded_amount)
{
	for (int i = 0; i < 6; i++)
		add(i, KP_ZSTD, 1, PAGE_STEP_BYTES / 4);
	search("{\"text\":\"absent\"}");
	const struct rk_json *j = shown(0, 50, 0);
	has(j, 0, "4", NULL);
	ck_assert_int_ge(number(j, "scanned_bytes"), PAGE_STEP_BYTES);
}
END_TEST

static void
add_transactional(int64_t offset, int64_t producer, int16_t attr)
{
	struct kp_build b;

	kp_build_start(&b, &arena, offset, KP_ATTR_TXN | attr, 1000);
	kp_build_add(&b, 1000, rk_lit("\0\0\0\0"), rk_lit("v"));
	struct rk_str s = kp_build_end(&b, 0, producer, 0, 0);
	rk_out_mem(&fetched, s.at, (uint32_t)s.len);
}

/* The first letter of each record's outcome, or a dash. */
static const char *
outcomes(void)
{
	static char text[20];
	char *to = text;

	for (const struct rk_json *r = rk_json_get(shown(0, 19, 0), "records")->first; r != NULL; r = r->next)
		*to++ = rk_json_text(r, "transaction").len > 0 ? rk_json_text(r, "transaction").at[0] : '-';
	*to = '\0';
	return text;
}

/* Producer 7 commits, aborts, commits and aborts. Meanwhile 8 commits, and 9 aborts what it began earlier. */
START_TEST(a_record_has_the_outcome_of_its_transaction)
{
	static const int producers[] = { 7, 9, -7, 7, 8, 7, -7, 7, -9, -7, 9, 7, -8 }; /* negative: a marker */
	struct page_aborted aborted[] = { { 7, 111, false }, { 9, 50, false }, { 7, 103, false } };

	for (uint32_t i = 0; i < rk_countof(producers); i++)
		add_transactional(100 + i, abs(producers[i]), producers[i] < 0 ? KP_ATTR_CONTROL : 0);
	add(113, KP_NONE, 1, 3);
	ck_assert_str_eq(outcomes(), "pp-ppp-p--pp--");
	scan = (struct page_scan){ .end = INT64_MAX, .read_committed = true, .aborted = aborted, .aborted_count = 3 };
	ck_assert_str_eq(outcomes(), "ca-aca-c--ca--");
}
END_TEST

static void
before(void)
{
	scan = (struct page_scan){ .end = INT64_MAX };
	rk_arena_init(&arena, 1 << 30);
	rk_out_init(&fetched, &arena);
}

static void
after(void)
{
	rk_arena_free(&arena);
}

int
main(void)
{
	const TTest *all[] = { records_of_every_codec_come_from_an_offset_on, half_a_batch_at_the_end_is_no_trouble,
		a_damaged_batch_is_said_and_passed, a_bomb_is_not_opened, long_values_are_cut_and_an_answer_has_an_end,
		a_range_ends_inside_a_batch_or_a_gap, a_search_returns_matches_and_continues_after_the_last,
		a_search_step_decompresses_a_bounded_amount, a_record_has_the_outcome_of_its_transaction };

	return claims("page_records", all, rk_countof(all), before, after);
}
