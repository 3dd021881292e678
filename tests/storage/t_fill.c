/* t_fill.c - long batches that come in part by part (st_log_fill). */
#include "tests/storage/log_help.h"

static struct rk_str longer, small;
static uint64_t ticket;

static void
begin(void)
{
	scratch_begin();
	scratch_log();
	longer = log_batch_of(5000, 1000, 1000);
	small = log_batch_of(3, 10, 1000);
	ticket = 0;
	append(small, 1);
}

static bool
more(void)
{
	return st_log_fill(x.log, (const uint8_t *)longer.at, (uint32_t)longer.len, x.w.now_ms, &ticket);
}

static uint32_t
fill_all(void)
{
	uint32_t parts = 1;

	while (more())
		ck_assert_uint_lt(++parts, 100);
	return parts;
}

static int64_t
append_filled(void)
{
	st_log_filled(x.log, ticket);
	return append(longer, 1);
}

/* The file ends where the log does. */
static void
check_size(void)
{
	char name[32];

	snprintf(name, sizeof name, "%020" PRId64 ".log", st_log_active(x.log)->base);
	ck_assert_int_eq(size_of(name), st_log_active(x.log)->bytes);
}

START_TEST(its_parts_are_no_records_before_it_is_appended)
{
	ck_assert_uint_ge(fill_all(), 9);
	ck_assert_int_eq(st_log_end(x.log), 3);
	ck_assert_uint_eq(read_from(0, 3, 1 << 20, true).bytes, (uint32_t)small.len);
	uint32_t writes = x.w.writes;
	ck_assert_int_eq(append_filled(), 3);
	ck_assert_uint_eq(x.w.writes, writes + 1);
	ck_assert_int_eq(append(small, 1), 5003);
	ck_assert_uint_eq(read_from(0, 5006, 10 << 20, true).count, 3); /* with their CRCs */
	check_size();
	scratch_crash();
	ck_assert_int_eq(st_log_end(x.log), 5006);
	check_indexes();
}
END_TEST

START_TEST(another_append_takes_its_place)
{
	ck_assert(more() && more());
	ck_assert(st_log_filling(x.log, 0) && !st_log_filling(x.log, ticket));
	append(small, 1);
	check_size();
	fill_all();
	ck_assert_int_eq(append_filled(), 6);
	ck_assert_uint_eq(read_from(0, 5006, 10 << 20, true).count, 3);
	check_size();
}
END_TEST

START_TEST(it_does_not_begin_anew_for_ever)
{
	for (int i = 0; more(); i++) {
		ck_assert_int_lt(i, 10);
		append(small, 1);
	}
	int64_t end = st_log_end(x.log);
	ck_assert_int_eq(append_filled(), end); /* which writes it all */
	ck_assert_uint_eq(read_from(end, end + 5000, 10 << 20, true).count, 1);
	check_size();
}
END_TEST

START_TEST(a_crash_in_between_leaves_nothing_of_it)
{
	ck_assert(more() && more());
	scratch_crash();
	ck_assert(!x.dir->pledge_broken); /* it is no damage */
	ck_assert_int_eq(st_log_end(x.log), 3);
	ck_assert_int_eq(append(small, 1), 3);
	check_size();
}
END_TEST

START_TEST(whoever_gives_up_is_not_waited_for)
{
	uint32_t waits = 0;

	fill_all();
	while (st_log_filling(x.log, 0))
		ck_assert_uint_lt(++waits, 1000);
	ck_assert_uint_gt(waits, 100);
	scratch_stop();
	scratch_start();
	ck_assert_int_eq(st_log_end(x.log), 3);
	ck_assert_int_eq(append(small, 1), 3);
	check_size();
}
END_TEST

/* The part does not move the log's end, but the sync that was to close the log no longer describes its file. */
START_TEST(a_part_arrives_while_the_log_is_being_closed)
{
	ck_assert(!st_log_cool(x.log));
	ck_assert(more());
	while (!st_log_cool(x.log))
		ck_assert_uint_gt(posix_pump(&x.w), 0);
	ck_assert_int_eq(st_log_warm(x.log), RK_OK);
	ck_assert_int_eq(append(small, 1), 3);
	check_size();
}
END_TEST

START_TEST(retention_rolls_while_the_log_is_being_closed)
{
	sync_all();
	x.rules.delete_old = true;
	x.rules.retention_ms = 1;
	ck_assert(!st_log_cool(x.log));
	(void)st_log_clean(x.log, 3, x.w.wall_ms);
	while (!st_log_cool(x.log))
		ck_assert_uint_gt(posix_pump(&x.w), 0);
	ck_assert_int_eq(size_of("00000000000000000003.index"), 0);
}
END_TEST

START_TEST(it_gets_a_new_segment_where_it_needs_one)
{
	x.rules.segment_bytes = 5200000;
	append(log_batch_of(300, 1000, 1000), 1);
	fill_all();
	ck_assert_uint_eq(x.log->hot->count, 2);
	ck_assert_int_eq(append_filled(), 303);
	ck_assert_uint_eq(x.log->hot->count, 2);
	ck_assert_uint_eq(read_from(303, 5303, 10 << 20, true).count, 1);
	ck_assert_int_eq(st_log_truncate(x.log, 303), RK_OK);
	ticket = 0;
	ck_assert(more());
	ck_assert_int_eq(st_log_truncate(x.log, 3), RK_OK);
	ck_assert_int_eq(append(small, 1), 3);
	check_size();
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("storage_fill");
	TCase *t = tcase_create("storage_fill");

	tcase_add_checked_fixture(t, begin, scratch_end);
	tcase_set_timeout(t, 60);
	tcase_add_test(t, its_parts_are_no_records_before_it_is_appended);
	tcase_add_test(t, another_append_takes_its_place);
	tcase_add_test(t, it_does_not_begin_anew_for_ever);
	tcase_add_test(t, a_crash_in_between_leaves_nothing_of_it);
	tcase_add_test(t, whoever_gives_up_is_not_waited_for);
	tcase_add_test(t, a_part_arrives_while_the_log_is_being_closed);
	tcase_add_test(t, retention_rolls_while_the_log_is_being_closed);
	tcase_add_test(t, it_gets_a_new_segment_where_it_needs_one);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
