/* t_missing.c - files that are removed or shortened before the manifest has all about them, and what the manifest
 * spares a cold log. */
#include "storage/dir/inventory.h"
#include "storage/dir/pledge.h"
#include "tests/storage/log_help.h"

enum { PRODUCER = 7, SEGMENTS = 50 };
#define LOG0 "00000000000000000000.log"
#define ABORTS0 "00000000000000000000.txnindex"

static void
commit(void)
{
	sync_all();
	flush_all();
	ck_assert_int_eq(st_log_stable(x.log), st_log_end(x.log));
}

static void
before(void)
{
	scratch_begin();
	scratch_log();
	st_log_claim(x.log);
}

/* One record and its marker. */
static void
transaction(int32_t sequence, bool abort)
{
	append(log_batch_from(PRODUCER, 0, sequence, 1, x.w.wall_ms, KP_ATTR_TXN), 0);
	append(marker_of(PRODUCER, 0, abort), 0);
	commit();
}

static void
add_segments(int count)
{
	x.rules.segment_bytes = 1000;
	for (int i = 0; i < count; i++)
		append(log_batch_of(1, 600, x.w.wall_ms), 0);
	commit();
}

static bool
is_missing(struct st_missing *m)
{
	return st_dir_missing(x.dir, rk_lit("t"), 0, m);
}

/* -1: the log does not tell. */
static int
aborted(void)
{
	struct st_aborted *all;
	uint32_t count;

	return st_log_aborted(x.log, 0, st_log_end(x.log), &x.arena, &all, &count) == RK_OK ? (int)count : -1;
}

static void
rebuild(void)
{
	st_dir_give_up(x.dir, rk_lit("t"), 0);
	ck_assert_int_eq(st_log_open(x.dir, rk_lit("t"), 0, x.how.clean, &x.rules, &x.log), RK_OK);
}

/* The next use of the file is a read, another abort, or the manifest's. */
START_TEST(an_abort_that_is_not_listed_yet_cannot_vanish)
{
	struct st_missing m;

	transaction(0, true);
	ck_assert_uint_eq(st_entry_listed(x.log->entry, 0)->aborts_len, 0);
	ck_assert_int_eq(rk_path_remove(&x.w.env, file_of(ABORTS0)), RK_OK);
	if (_i == 1)
		transaction(1, true);
	if (_i == 2)
		ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
	else
		ck_assert_int_eq(aborted(), -1);
	ck_assert(is_missing(&m) && !m.records);
	scratch_stop();
	scratch_open();
	ck_assert(is_missing(&m) && !m.records);
	rebuild();
	ck_assert_int_eq(aborted(), _i == 1 ? 2 : 1);
}
END_TEST

/* The damage is in the commit marker's type, in its control flag, or in a record, which decides nothing. */
START_TEST(only_the_operator_decides_for_a_damaged_marker)
{
	struct st_missing m;

	transaction(0, true);
	transaction(1, false);
	int64_t marker = size_of(LOG0) - marker_of(PRODUCER, 0, false).len;
	add_segments(2);
	scratch_stop();
	spoil(LOG0, _i == 0 ? marker + KP_BATCH_HEAD + 8 : _i == 1 ? marker + 22 : marker - 2, _i == 1 ? KP_ATTR_CONTROL : 1);
	ck_assert_int_eq(rk_path_remove(&x.w.env, file_of(ABORTS0)), RK_OK);
	scratch_open();
	ck_assert(is_missing(&m));
	ck_assert_int_eq(m.records, _i < 2);
	rebuild();
	ck_assert_int_eq(aborted(), _i == 0 ? 2 : 1);
}
END_TEST

START_TEST(write_caching_lists_a_new_segment_at_once)
{
	add_segments(1);
	x.rules.cached = true;
	append(log_batch_of(1, 600, x.w.wall_ms), 0);
	ck_assert(st_pledge_cache(x.log));
	posix_pump(&x.w);
	flush_all();
	ck_assert_ptr_nonnull(st_entry_listed(x.log->entry, 1));
}
END_TEST

static void
import(void)
{
	char path[PATH_MAX];

	for (int i = 0; i < ST_COPIES; i++) {
		snprintf(path, sizeof path, "%s/" ST_FILE_MANIFEST "%d", x.path, i);
		ck_assert_int_eq(rk_path_remove(&x.w.env, path), RK_OK);
	}
	scratch_start();
	struct rk_uuid id;
	ck_assert_int_eq(st_log_topic_id(x.log, &id), RK_OK);
	st_log_free(x.log);
	st_import_segments(x.dir, rk_lit("t"), 0, &x.rules);
	st_inventory_add(x.dir, (struct st_replica){ rk_lit("t"), id, 0 });
	ck_assert_int_eq(st_log_open(x.dir, rk_lit("t"), 0, x.how.clean, &x.rules, &x.log), RK_OK);
}

START_TEST(the_import_lists_the_sizes_of_closed_segments)
{
	struct st_missing m;

	add_segments(3);
	scratch_stop();
	import();
	cut_file(LOG0, 0);
	ck_assert_int_ne(st_log_warm(x.log), RK_OK);
	ck_assert(is_missing(&m) && m.records);
}
END_TEST

START_TEST(but_not_the_zeros_that_a_load_removes)
{
	struct st_missing m;

	add_segments(3);
	scratch_stop();
	cut_file(LOG0, 1000);
	import();
	ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
	ck_assert_int_eq(st_log_warm(x.log), RK_OK);
	ck_assert_int_lt(size_of(LOG0), 1000);
	scratch_crash();
	ck_assert(!is_missing(&m));
}
END_TEST

START_TEST(a_load_opens_a_closed_segment_once)
{
	add_segments(SEGMENTS);
	scratch_stop();
	scratch_start();
	uint32_t opens = x.w.opens;
	ck_assert_int_eq(st_log_bytes(x.log), SEGMENTS * size_of(LOG0));
	ck_assert_uint_lt(x.w.opens - opens, SEGMENTS * 3 / 2);
}
END_TEST

/* Nothing is due; or a segment is, by its age, by the log's size or by the log start. */
START_TEST(retention_loads_a_cold_log_only_to_delete)
{
	add_segments(SEGMENTS);
	ck_assert_int_eq(st_log_set_start(x.log, _i == 3), RK_OK);
	scratch_stop();
	x.rules.delete_old = true;
	x.rules.retention_ms = 1000;
	x.rules.retention_bytes = (SEGMENTS - 1) * size_of(LOG0) + (_i != 2);
	scratch_start();
	uint32_t opens = x.w.opens;
	int64_t freed = st_log_clean(x.log, 1, x.w.wall_ms + 1000 + (_i == 1));
	ck_assert_int_eq(freed > 0, _i > 0);
	ck_assert_int_eq(x.w.opens > opens, _i > 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("missing");
	TCase *t = tcase_create("missing");

	tcase_set_timeout(t, 60);
	tcase_add_checked_fixture(t, before, scratch_end);
	tcase_add_loop_test(t, an_abort_that_is_not_listed_yet_cannot_vanish, 0, 3);
	tcase_add_loop_test(t, only_the_operator_decides_for_a_damaged_marker, 0, 3);
	tcase_add_test(t, write_caching_lists_a_new_segment_at_once);
	tcase_add_test(t, the_import_lists_the_sizes_of_closed_segments);
	tcase_add_test(t, but_not_the_zeros_that_a_load_removes);
	tcase_add_test(t, a_load_opens_a_closed_segment_once);
	tcase_add_loop_test(t, retention_loads_a_cold_log_only_to_delete, 0, 4);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
