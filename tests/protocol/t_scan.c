/* t_scan.c - the scan of a batch's records: chunk boundaries, limits, and the reuse of contexts. */
#include <check.h>
#include "base/budget.h"
#include "protocol/scan.h"

enum { BASE_MS = 1000000, RECORDS = 3, LARGE = 8 << 20 };

static struct rk_arena arena;

static void
start(void)
{
	rk_arena_init(&arena, 256 << 20);
}

static void
stop(void)
{
	rk_arena_free(&arena);
}

static uint8_t *
sample(int codec, int32_t value_bytes)
{
	const struct kp_pair headers[] = { { rk_lit("a"), RK_STR_NULL }, { rk_lit(""), rk_lit("xy") } };
	struct rk_str value = { rk_arena_get(&arena, 1, (size_t)value_bytes), value_bytes };
	struct kp_build b;

	kp_build_start(&b, &arena, 0, (int16_t)codec, BASE_MS);
	kp_build_add(&b, BASE_MS - 1, rk_lit("key"), RK_STR_NULL);
	kp_build_add(&b, -1, RK_STR_NULL, value);
	kp_build_add_with(&b, INT64_MAX / 2, rk_lit(""), rk_lit("v"), headers, 2);
	return (uint8_t *)(uintptr_t)kp_build_end(&b, -1, -1, -1, -1).at;
}

static bool
scan_in_chunks(struct kp_scan *s, int64_t chunk)
{
	int64_t end = kp_batch_bytes(s->batch);

	kp_scan_begin(s);
	for (int64_t pos = KP_BATCH_HEAD; pos < end; pos += chunk)
		if (!kp_scan_chunk(s, s->batch + pos, (size_t)rk_min(chunk, end - pos)))
			return false;
	return kp_scan_end(s);
}

static bool
same_summary(struct kp_summary a, struct kp_summary b)
{
	return a.min_ms == b.min_ms && a.max_ms == b.max_ms && a.bytes == b.bytes && a.has_null_key == b.has_null_key
	    && a.record_bytes_max == b.record_bytes_max && a.misnumbered == b.misnumbered;
}

static bool
iterates(const uint8_t *batch)
{
	struct kp_records_iter it;
	struct kp_record record;
	int count = 0;

	for (kp_records_start(&it, batch, NULL, 0); kp_records_next(&it, &record);)
		count++;
	return !it.bad && count == RECORDS;
}

START_TEST(chunk_boundaries_change_no_result_whatever_a_byte_is)
{
	uint8_t *batch = sample(KP_NONE, 70);
	struct kp_scan whole = { .batch = batch }, parts = whole;
	int rejected = 0;

	for (int64_t pos = KP_BATCH_HEAD; pos < kp_batch_bytes(batch); pos++)
		for (int i = 0; i < 256; i++, batch[pos]++) {
			bool valid = kp_scan_batch(&whole) == RK_OK;
			rejected += !valid;
			if (valid ? !iterates(batch) : i == 0)
				ck_abort_msg("byte %d is %d: the wrong result", (int)pos, batch[pos]);
			for (int chunk = 1; chunk < 20; chunk++)
				if (scan_in_chunks(&parts, chunk) != valid || (valid && !same_summary(whole.summary, parts.summary)))
					ck_abort_msg("byte %d is %d: chunks of %d differ", (int)pos, batch[pos], chunk);
		}
	ck_assert_int_gt(rejected, 0);
}
END_TEST

START_TEST(a_record_may_be_larger_than_the_memory_budget)
{
	struct rk_budget budget = { .limit = LARGE / 4, .ceiling = LARGE / 2 };
	struct kp_scan plain = { .batch = sample(KP_NONE, LARGE) };
	struct kp_scan s = { .batch = sample(_i, LARGE), .max_bytes = INT32_MAX, .budget = &budget };

	ck_assert_int_eq(kp_scan_batch(&plain), RK_OK);
	ck_assert_int_eq(kp_scan_batch(&s), RK_OK);
	ck_assert(same_summary(plain.summary, s.summary));
	ck_assert(s.summary.min_ms == BASE_MS - 1 && s.summary.max_ms == INT64_MAX / 2);
	ck_assert(s.summary.has_null_key && !s.summary.misnumbered && s.summary.record_bytes_max > LARGE);
	ck_assert_int_eq(rk_budget_used(&budget), 0);
}
END_TEST

START_TEST(a_scan_ends_at_its_limit_or_when_it_is_stopped)
{
	bool stopped = false;
	struct kp_scan s = { .batch = sample(_i, LARGE), .max_bytes = INT32_MAX, .stop = &stopped };

	ck_assert_int_eq(kp_scan_batch(&s), RK_OK);
	s.max_bytes = s.summary.bytes;
	ck_assert_int_eq(kp_scan_batch(&s), RK_OK);
	s.max_bytes--;
	ck_assert_int_eq(kp_scan_batch(&s), RK_MESSAGE_TOO_LARGE);
	stopped = true;
	ck_assert_int_eq(kp_scan_batch(&s), RK_REQUEST_TIMED_OUT);
}
END_TEST

START_TEST(a_damaged_batch_leaves_nothing_in_a_reused_context)
{
	uint8_t *batch = sample(_i, 3000);
	struct kp_scan s = { .batch = batch, .max_bytes = 1 << 20 };
	int rejected = 0;

	for (int64_t pos = KP_BATCH_HEAD; pos < kp_batch_bytes(batch); pos++) {
		batch[pos] ^= 0x55;
		rejected += kp_scan_batch(&s) != RK_OK;
		batch[pos] ^= 0x55;
		ck_assert_int_eq(kp_scan_batch(&s), RK_OK);
	}
	ck_assert_int_gt(rejected, 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("scan");
	TCase *t = tcase_create("scan");

	tcase_set_timeout(t, 120);
	tcase_add_checked_fixture(t, start, stop);
	tcase_add_test(t, chunk_boundaries_change_no_result_whatever_a_byte_is);
	tcase_add_loop_test(t, a_record_may_be_larger_than_the_memory_budget, KP_GZIP, KP_CODECS);
	tcase_add_loop_test(t, a_scan_ends_at_its_limit_or_when_it_is_stopped, KP_GZIP, KP_CODECS);
	tcase_add_loop_test(t, a_damaged_batch_leaves_nothing_in_a_reused_context, KP_GZIP, KP_CODECS);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_ENV);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
