/* t_no_space.c - single steps of a log that find the disk full. tests/node/t_full_disk.c has whole histories. */
#include "tests/claim.h"
#include "tests/storage/log_help.h"

static void
start(void)
{
	scratch_begin();
	scratch_log();
}

static void
next_write_finds_no_space(const char *file)
{
	x.w.fail_on = file;
	x.w.fail_with = RK_NO_SPACE;
	x.w.fail_write_after = 0;
}

START_TEST(a_truncation_uses_the_reserve_or_changes_nothing)
{
	for (int i = 0; i < 10; i++)
		append(log_batch_of(1, 100, 1000), 1);
	sync_all();
	ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
	next_write_finds_no_space("rookery-manifest");
	ck_assert_int_eq(st_log_truncate(x.log, 8), RK_OK);
	next_write_finds_no_space("rookery-manifest"); /* now without the reserve */
	ck_assert_int_eq(st_log_truncate(x.log, 4), RK_NO_SPACE);
	ck_assert(!st_log_broken(x.log));
	ck_assert_uint_eq(read_from(0, 8, 1 << 20, true).count, 8);
	ck_assert_int_eq(st_log_truncate(x.log, 4), RK_OK);
	scratch_crash();
	ck_assert_int_eq(st_log_end(x.log), 4);
}
END_TEST

START_TEST(an_incomplete_time_index_does_not_make_records_old)
{
	const int64_t old_ms = 1000, new_ms = 9000000;

	append(log_batch_of(1, 100, old_ms), 1);
	scratch_stop();
	scratch_start();
	append(log_batch_of(1, 100, new_ms), 1);
	next_write_finds_no_space(".timeindex");
	ck_assert_int_eq(st_log_roll(x.log, 2), RK_OK);
	append(log_batch_of(1, 100, new_ms), 1);
	scratch_stop();
	scratch_start();
	x.rules.delete_old = true;
	x.rules.retention_ms = 60000;
	ck_assert_int_eq(st_log_clean(x.log, 3, new_ms + 1), 0);
	ck_assert_int_eq(st_log_start(x.log), 0);
}
END_TEST

int
main(void)
{
	const TTest *const tests[] = { a_truncation_uses_the_reserve_or_changes_nothing,
		an_incomplete_time_index_does_not_make_records_old };

	return claims("no_space", tests, rk_countof(tests), start, scratch_end);
}
