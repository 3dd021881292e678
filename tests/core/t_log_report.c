/* t_log_report.c - what a replica tells an election about a batch that disagrees with its leader epoch checkpoint. */
#include "src/core/replication/log_report.h"
#include "tests/core/core_help.h"

static const int32_t all[] = { 1, 2, 3 }, others[] = { 2, 3 };

static void
append(int32_t epoch)
{
	struct rk_str batch = batch_of(1, b.w.wall_ms);
	struct st_appended appended;

	ck_assert_int_eq(st_log_append(part("t", 0)->log, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.len, epoch, 0,
	    &appended), RK_OK);
}

/* Offset 0 is committed. Each later one has an epoch of its own, and the checkpoint misstates that of offset 0 or 1. */
static struct meta_log_report
report_of(int32_t later_offsets, int32_t misstated)
{
	struct meta_log_report r;
	char path[PATH_MAX];

	topic_is("t", 1, 1);
	ck_assert_int_eq(put(part("t", 0), batch_of(1, b.w.wall_ms)).err, RK_OK);
	settle();
	replicas_are(1, 0, all, 3);
	for (int32_t i = 0; i <= 2 * later_offsets; i++)
		partition_is(1, 0, -1, others, 0, true);
	for (int32_t offset = 1; offset <= later_offsets; offset++)
		append(2 * offset);
	broker_stop();
	snprintf(path, sizeof path, "%s/t-0/leader-epoch-checkpoint", b.path);
	FILE *f = fopen(path, "w");
	ck_assert_ptr_nonnull(f);
	fprintf(f, "0\n%d\n", later_offsets + 1);
	for (int32_t offset = 0; offset <= later_offsets; offset++)
		fprintf(f, "%d %d\n", 2 * offset + (offset == misstated), offset);
	ck_assert_int_eq(fclose(f), 0);
	broker_start();
	ck_assert(core_log_report(part("t", 0), META_LOG_CRASHED, &r));
	ck_assert_int_eq(r.high, rk_min(r.end, 1));
	return r;
}

START_TEST(a_report_ends_before_a_doubtful_batch)
{
	struct meta_log_report r = report_of(META_REPORT_EPOCHS - 1, 1);

	ck_assert(r.end == 1 && r.epochs == 1 && r.epoch[0].epoch == 0);
	ck_assert(!r.continues); /* it is not committed */
}
END_TEST

START_TEST(it_mentions_one_that_is_committed)
{
	struct meta_log_report r = report_of(0, 0);

	ck_assert(r.end == 0 && r.high == 0 && r.epochs == 0 && r.continues);
}
END_TEST

START_TEST(it_begins_after_one_that_is_its_oldest_epoch)
{
	struct meta_log_report r = report_of(META_REPORT_EPOCHS, 1);

	ck_assert(r.end == META_REPORT_EPOCHS + 1 && r.epochs == META_REPORT_EPOCHS - 1);
	ck_assert_int_eq(r.epoch[r.epochs - 1].start, 2);
}
END_TEST

START_TEST(it_begins_after_one_that_begins_the_log)
{
	struct meta_log_report r = report_of(2, 0);

	ck_assert(r.end == 3 && r.epochs == 2 && !r.continues);
}
END_TEST

START_TEST(it_is_whole_if_the_batch_precedes_its_epochs)
{
	struct meta_log_report r = report_of(META_REPORT_EPOCHS + 1, 1);

	ck_assert(r.end == META_REPORT_EPOCHS + 2 && r.epochs == META_REPORT_EPOCHS);
}
END_TEST

int
main(void)
{
	const TTest *const tests[] = { a_report_ends_before_a_doubtful_batch, it_mentions_one_that_is_committed,
		it_begins_after_one_that_is_its_oldest_epoch, it_begins_after_one_that_begins_the_log,
		it_is_whole_if_the_batch_precedes_its_epochs };

	return broker_claims("log_report", tests, rk_countof(tests), broker_begin, broker_end);
}
