/* t_verdict.c - properties of recovery's decisions, for every combination of evidence. */
#include <check.h>
#include "storage/recovery/verdict.h"

enum { END = 10, CASES = 27 << 15 };

/* A passing ck_assert costs a system call. */
#define implies(a, b) ((a) && !(b) ? ck_abort_msg("case %u: %s, but not %s", n, #a, #b) : (void)0)

static uint32_t
digit(uint32_t *n, uint32_t base)
{
	uint32_t d = *n % base;

	*n /= base;
	return d;
}

/* Each offset is below, at or above the end, and each flag is set or clear. */
static struct st_evidence
evidence(uint32_t n)
{
	struct st_evidence e = {.end = END};
	struct st_invalid_bytes *b = &e.invalid;
	bool *flag[] = {&e.segment_missing, &e.truncating, &e.power_failed, &e.has_invalid, &b->short_file, &b->last_segment,
	    &b->block_aligned, &b->only_zeros, &b->intact_follows, &b->segment_follows, &b->headless, &b->body_written,
	    &b->crc_matches, &b->page_unwritten, &b->in_preallocation};

	_Static_assert(CASES == 27 << sizeof flag / sizeof *flag && sizeof *b == 11, "every flag is enumerated");
	e.recovery_point = END - 1 + digit(&n, 3);
	e.high_watermark = END - 1 + digit(&n, 3);
	e.journal_mark = END - 1 + digit(&n, 3);
	for (size_t i = 0; i < rk_countof(flag); i++)
		*flag[i] = digit(&n, 2);
	return e;
}

static bool
lost(struct st_evidence e)
{
	return st_verdict(&e).outcome == ST_LOST;
}

START_TEST(a_log_shorter_than_its_durable_offset_is_lost)
{
	for (uint32_t n = 0; n < CASES; n++) {
		struct st_evidence e = evidence(n);
		implies(e.recovery_point > END, lost(e));
		implies(!e.truncating && (e.journal_mark > END || e.segment_missing), lost(e));
		implies(!e.has_invalid && e.high_watermark > END, lost(e));
	}
}
END_TEST

START_TEST(a_loss_needs_evidence)
{
	for (uint32_t n = 0; n < CASES; n++) {
		struct st_evidence e = evidence(n);
		struct st_invalid_bytes b = e.invalid;
		if (e.recovery_point > END || e.high_watermark > END
		    || (!e.truncating && (e.journal_mark > END || e.segment_missing)))
			continue;
		bool at_end = !b.intact_follows && !b.segment_follows && !b.crc_matches;
		implies(!e.has_invalid, !lost(e));
		implies(at_end && (b.short_file || (b.headless && b.body_written)), !lost(e));
		implies(at_end && !e.power_failed && b.in_preallocation, !lost(e));
		implies(e.power_failed && !b.short_file && (b.page_unwritten || b.headless), !lost(e));
		implies(e.power_failed && b.short_file && !b.intact_follows && !b.crc_matches, !lost(e));
	}
}
END_TEST

START_TEST(bytes_that_no_crash_explains_are_a_loss)
{
	for (uint32_t n = 0; n < CASES; n++) {
		struct st_evidence e = evidence(n);
		struct st_invalid_bytes b = e.invalid;
		if (!e.has_invalid)
			continue;
		implies(b.short_file && (b.crc_matches || b.intact_follows), lost(e));
		implies(!e.power_failed && (b.intact_follows || b.segment_follows), lost(e));
		implies(!e.power_failed && !b.short_file && !b.body_written && !b.in_preallocation, lost(e));
		implies(!b.short_file && !b.headless && !b.page_unwritten && !b.in_preallocation, lost(e));
	}
}
END_TEST

START_TEST(more_evidence_never_hides_a_loss)
{
	for (uint32_t n = 0; n < CASES; n++) {
		struct st_evidence e = evidence(n), more[] = {e, e, e, e, e};
		more[0].recovery_point++;
		more[1].high_watermark++;
		more[2].journal_mark++;
		more[3].segment_missing = true;
		more[4].invalid.intact_follows = true;
		for (size_t i = 0; i < rk_countof(more); i++)
			implies(lost(e), lost(more[i]));
	}
}
END_TEST

START_TEST(intact_batches_are_never_discarded)
{
	for (uint32_t n = 0; n < CASES; n++) {
		struct st_evidence e = evidence(n);
		implies(e.has_invalid && (e.invalid.intact_follows || !e.invalid.last_segment), st_verdict(&e).set_aside);
	}
}
END_TEST

START_TEST(a_verdict_is_consistent)
{
	uint32_t causes = 0;

	for (uint32_t n = 0; n < CASES; n++) {
		struct st_evidence e = evidence(n);
		struct st_verdict v = st_verdict(&e);
		implies(v.outcome == ST_LOST, st_loss_text(v.cause) != NULL && v.offset >= rk_max(END, e.recovery_point));
		implies(v.outcome != ST_LOST, v.cause == ST_LOSS_NONE && v.offset == END);
		implies(v.outcome != ST_LOST, e.has_invalid == (v.outcome == ST_TORN));
		implies(v.remnant != ST_REMNANT_RECORDS, v.outcome == ST_TORN || v.cause == ST_LOSS_WAS_LONGER);
		causes |= 1u << v.cause;
	}
	ck_assert_uint_eq(causes, (1u << ST_LOSS_COUNT) - 1);
}
END_TEST

START_TEST(a_gap_needs_an_explanation)
{
	static const int64_t base[] = {END - 1, END, END + 1, (int64_t)INT32_MAX + 1, (int64_t)INT32_MAX + 2};

	for (uint32_t n = 0; n < 5 * 3 * 2; n++) {
		uint32_t rest = n, which = digit(&rest, 5);
		struct st_gap_evidence e = {.previous_base = 1, .end = END, .base = base[which]};
		e.recovery_point = e.base - 1 + digit(&rest, 3);
		e.gap_allowed = digit(&rest, 2);
		bool unexplained = (which == 2 || which == 3) && e.recovery_point < e.base && !e.gap_allowed;
		ck_assert_msg(st_verdict_follows(&e) != unexplained, "case %u", n);
	}
}
END_TEST

START_TEST(a_sync_is_put_off_only_where_that_is_safe)
{
	uint32_t seen = 0;

	for (uint32_t n = 0; n < 6 << 5; n++) {
		struct st_sync_evidence e = {.end = END, .recovery_point = END - 1 + (n >> 5) % 3, .tagged = (n >> 5) / 3,
		    .truncated = n & 1, .ends_with_copy = n & 2, .journal_usable = n & 4, .write_caching = n & 8,
		    .verify_can_wait = n & 16};
		enum st_sync_verdict v = st_verdict_sync(&e);
		implies(e.truncated || (e.recovery_point != END && !e.verify_can_wait), v == ST_SYNC_NOW);
		implies(v == ST_SERVE_FROM_JOURNAL, e.tagged && e.ends_with_copy && e.journal_usable && e.recovery_point < END);
		implies(v == ST_SYNC_IN_BACKGROUND, e.write_caching && !e.tagged);
		e.verify_can_wait = false; /* st_evidence_for_sync relies on this */
		implies(v == ST_SYNC_NOW, st_verdict_sync(&e) == ST_SYNC_NOW);
		seen |= 1u << v;
	}
	ck_assert_uint_eq(seen, 7);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("verdict");
	TCase *t = tcase_create("verdict");

	tcase_set_timeout(t, 60);
	tcase_add_test(t, a_log_shorter_than_its_durable_offset_is_lost);
	tcase_add_test(t, a_loss_needs_evidence);
	tcase_add_test(t, bytes_that_no_crash_explains_are_a_loss);
	tcase_add_test(t, more_evidence_never_hides_a_loss);
	tcase_add_test(t, intact_batches_are_never_discarded);
	tcase_add_test(t, a_verdict_is_consistent);
	tcase_add_test(t, a_gap_needs_an_explanation);
	tcase_add_test(t, a_sync_is_put_off_only_where_that_is_safe);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
