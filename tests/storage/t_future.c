/* t_future.c - a log on its way between directories: filled, found again, given its name, given up. */
#include <dirent.h>
#include "tests/storage/log_help.h"

static const struct rk_uuid id = {{1, 2, 3}};

/* The only folder of the scratch directory whose name begins with "t-". */
static const char *
folder(void)
{
	static char name[300];
	uint32_t n = 0;
	DIR *d = opendir(x.path);

	name[0] = '\0';
	for (struct dirent *e; (e = readdir(d)) != NULL;)
		if (strncmp(e->d_name, "t-", 2) == 0) {
			snprintf(name, sizeof name, "%s", e->d_name);
			n++;
		}
	closedir(d);
	ck_assert_uint_le(n, 1);
	return name;
}

static void
ends_in(const char *tail)
{
	const char *name = folder();
	size_t n = strlen(name), t = strlen(tail);

	ck_assert_msg(n >= t && strcmp(name + n - t, tail) == 0, "%s", name);
}

static void
future_from(int64_t start)
{
	ck_assert_int_eq(st_log_create_future(x.dir, rk_lit("t"), 0, id, &x.rules, start, &x.log), RK_OK);
	ck_assert(st_log_is_future(x.log));
	ck_assert_int_eq(st_log_start(x.log), start);
	ck_assert_int_eq(st_log_end(x.log), start);
}

/* Whole batches as another log holds them, from base on. */
static void
copy_in(int64_t base, int32_t count)
{
	struct rk_str b = log_batch_of(count, 100, 1000);

	kp_batch_set_base((uint8_t *)b.at, base);
	kp_batch_set_epoch((uint8_t *)b.at, 3);
	ck_assert_int_eq(st_log_append_as_is(x.log, (const uint8_t *)b.at, (uint32_t)b.len, 5), RK_OK);
}

START_TEST(it_is_filled_found_again_and_given_its_name)
{
	future_from(0);
	ends_in("-future");
	ck_assert_int_eq((int)strlen(folder()), 3 + 1 + 32 + 7);
	copy_in(0, 10);
	ck_assert_int_eq(st_log_sync_now(x.log), RK_OK);
	ck_assert_int_eq(st_log_stable(x.log), 10);
	scratch_crash();
	ck_assert(st_log_is_future(x.log));
	ck_assert_int_eq(st_log_end(x.log), 10);
	copy_in(10, 5);
	ck_assert_int_eq(st_log_sync_now(x.log), RK_OK);
	ck_assert_int_eq(st_log_promote(x.log), RK_OK);
	ends_in("t-0");
	ck_assert(!st_log_is_future(x.log));
	ck_assert_int_eq(append(log_batch_of(1, 10, 2000), 4), 15);
	sync_all();
	scratch_crash();
	ck_assert(!st_log_is_future(x.log));
	ck_assert_int_eq(st_log_end(x.log), 16);
	ck_assert_int_eq(read_from(0, 16, 1 << 20, true).count, 3);
}
END_TEST

/* It left, the node died, and the checkpoint still has the line of its first stay: the new one says the same. */
START_TEST(one_that_comes_back_begins_where_it_did)
{
	for (int stay = 0; stay < 2; stay++) {
		future_from(0);
		copy_in(0, 10);
		ck_assert_int_eq(st_log_sync_now(x.log), RK_OK);
		ck_assert_int_eq(st_log_set_start(x.log, 5), RK_OK);
		ck_assert_int_eq(st_log_promote(x.log), RK_OK);
		ck_assert_int_eq(st_log_start_kept(x.log), 5);
		if (stay > 0)
			break;
		ck_assert_int_eq(st_log_delete(x.log), RK_OK);
		posix_forget(&x.w);
		st_dir_free(x.dir);
		scratch_open();
		ck_assert_int_eq(st_dir_save(x.dir), RK_OK);
	}
}
END_TEST

START_TEST(a_clean_stop_in_the_middle_loses_nothing)
{
	future_from(40);
	copy_in(40, 10);
	scratch_stop();
	scratch_start();
	ck_assert(x.how.clean);
	ck_assert(st_log_is_future(x.log));
	ck_assert_int_eq(st_log_start(x.log), 40);
	ck_assert_int_eq(st_log_end(x.log), 50);
	struct st_found f;
	ck_assert(st_dir_lookup(x.dir, rk_lit("t"), 0, &f));
	ck_assert(f.future);
}
END_TEST

START_TEST(there_is_room_for_one_folder_of_a_partition)
{
	struct st_log *other;

	future_from(0);
	ck_assert_int_eq(st_log_create(x.dir, rk_lit("t"), 0, id, &x.rules, &other), RK_EXISTS);
	ck_assert_int_eq(st_log_create_future(x.dir, rk_lit("t"), 0, id, &x.rules, 0, &other), RK_EXISTS);
}
END_TEST

START_TEST(a_name_too_long_is_refused)
{
	char name[240];
	struct st_log *other;

	memset(name, 'a', sizeof name);
	ck_assert_int_eq(st_log_create_future(x.dir, (struct rk_str){name, 214}, 0, id, &x.rules, 0, &other),
	    RK_INVALID_TOPIC_EXCEPTION);
	ck_assert_int_eq(st_log_create_future(x.dir, (struct rk_str){name, 213}, 0, id, &x.rules, 0, &other), RK_OK);
	st_log_free(other);
}
END_TEST

START_TEST(one_given_up_goes_away)
{
	future_from(0);
	copy_in(0, 10);
	st_log_free(x.log);
	x.log = NULL;
	ck_assert_int_eq(st_dir_discard(x.dir, rk_lit("t"), 0), RK_OK);
	ends_in("-delete");
	ck_assert_int_eq(st_dir_tick(x.dir, rk_now(&x.w.env)), INT64_MAX);
	ck_assert_str_eq(folder(), "");
	ck_assert_int_eq(st_dir_discard(x.dir, rk_lit("t"), 0), RK_NOT_FOUND);
	scratch_log(); /* its place is free */
}
END_TEST

/* The partition's own folder is put beside a future log by hand. The recovery point there is the future log's. */
START_TEST(a_folder_beside_it_is_recovered_and_both_are_kept)
{
	char cmd[3 * PATH_MAX];

	scratch_log();
	append(log_batch_of(3, 10, 1), 1);
	scratch_stop();
	snprintf(cmd, sizeof cmd, "cd %s && mv t-0 away && mkdir odd.name-future", x.path);
	ck_assert_int_eq(system(cmd), 0);
	scratch_open();
	future_from(0);
	copy_in(0, 10);
	scratch_stop();
	snprintf(cmd, sizeof cmd, "cd %s && mv away t-0", x.path);
	ck_assert_int_eq(system(cmd), 0);
	if (_i == 1) { /* a start that ends before it opens the log must not lose the evidence */
		scratch_open();
		ck_assert_int_eq(st_dir_mark_clean(x.dir, 1), RK_OK);
		st_dir_free(x.dir);
	}
	scratch_start();
	ck_assert(x.how.clean && !st_log_is_future(x.log));
	ck_assert_int_eq(st_log_end(x.log), 3);
	ck_assert_int_eq(append(log_batch_of(1, 10, 2), 1), 3);
	st_dir_tick(x.dir, rk_now(&x.w.env));
	snprintf(cmd, sizeof cmd, "cd %s && test -s t-0.*-stray/00000000000000000000.log && test -d odd.name-future", x.path);
	ck_assert_int_eq(system(cmd), 0);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("future");
	TCase *t = tcase_create("future");

	tcase_add_checked_fixture(t, scratch_begin, scratch_end);
	tcase_add_test(t, it_is_filled_found_again_and_given_its_name);
	tcase_add_test(t, one_that_comes_back_begins_where_it_did);
	tcase_add_test(t, a_clean_stop_in_the_middle_loses_nothing);
	tcase_add_test(t, there_is_room_for_one_folder_of_a_partition);
	tcase_add_test(t, a_name_too_long_is_refused);
	tcase_add_test(t, one_given_up_goes_away);
	tcase_add_loop_test(t, a_folder_beside_it_is_recovered_and_both_are_kept, 0, 2);
	suite_add_tcase(s, t);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed > 0;
}
