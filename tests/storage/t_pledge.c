/* t_pledge.c - claims about what a directory vouches for over a crash. */
#include "storage/dir/pledge.h"
#include "tests/storage/log_help.h"

static const struct rk_uuid one = { { 1 } }, two = { { 2 } }, three = { { 3 } }, none;
static const char *boot_name;
static int64_t changed_ms, checkpoint_changed_ms;
static struct rk_world world;

static const char *
boot(struct rk_env *e)
{
	(void)e;
	return boot_name;
}

static int64_t
changed(struct rk_env *e, const char *path)
{
	(void)e;
	return strstr(path, "checkpoint") != NULL ? checkpoint_changed_ms : changed_ms;
}

static void
open_it(void)
{
	struct st_meta m = { .version = 1, .node_id = 1 };

	if (x.dir != NULL)
		st_dir_close(x.dir);
	ck_assert_int_eq(st_dir_open(&x.w.env, x.path, &m, &x.dir, &x.how), RK_OK);
}

static void
begin(void)
{
	scratch_begin();
	world = *x.w.env.world;
	world.boot = boot;
	world.path_changed_ms = changed;
	x.w.env.world = &world;
	boot_name = "first";
	changed_ms = -1;
	open_it();
}

static bool
holds(struct rk_uuid of)
{
	return st_pledge_holds(x.dir, of);
}

START_TEST(it_vouches_for_those_who_had_it_since_it_was_whole)
{
	ck_assert(!holds(one));
	ck_assert_int_eq(st_pledge_give(x.dir, none, one, false), RK_OK);
	open_it();
	ck_assert(holds(one));
	ck_assert(!holds(two));
	/* The next one crashes before it has registered: the controllers know the first. */
	ck_assert_int_eq(st_pledge_give(x.dir, one, two, false), RK_OK);
	ck_assert(holds(one));
	ck_assert(holds(two));
	ck_assert_int_eq(st_pledge_give(x.dir, two, three, false), RK_OK);
	ck_assert(!holds(one));
	ck_assert_int_eq(st_pledge_give(x.dir, none, one, false), RK_OK);
	ck_assert(!holds(three));
}
END_TEST

START_TEST(a_name_can_be_had_again_while_it_only_asks)
{
	ck_assert_int_eq(st_pledge_give(x.dir, none, one, false), RK_OK);
	ck_assert(rk_uuid_zero(st_pledge_asker(x.dir)));
	for (int i = 0; i < 40; i++) { /* more often than the file has lines */
		ck_assert_int_eq(st_pledge_give(x.dir, one, two, true), RK_OK);
		open_it();
		ck_assert(rk_uuid_eq(st_pledge_asker(x.dir), two));
		ck_assert(holds(one));
	}
	ck_assert_int_eq(st_pledge_give(x.dir, two, two, false), RK_OK);
	ck_assert(rk_uuid_zero(st_pledge_asker(x.dir)));
	ck_assert(holds(two));
}
END_TEST

START_TEST(another_boot_is_told)
{
	ck_assert_int_eq(st_pledge_give(x.dir, none, one, false), RK_OK);
	open_it();
	ck_assert(holds(one) && !x.dir->rebooted && !x.dir->torn);
	boot_name = "second";
	open_it();
	ck_assert(holds(one) && x.dir->rebooted && x.dir->torn);
	boot_name = NULL; /* nobody knows */
	for (int i = 0; i < 2; i++) {
		open_it();
		ck_assert(holds(one) && !x.dir->rebooted && x.dir->torn);
	}
}
END_TEST

START_TEST(what_was_put_back_from_a_copy_vouches_for_nothing)
{
	ck_assert_int_eq(st_pledge_give(x.dir, none, one, false), RK_OK);
	changed_ms = rk_wall(&x.w.env) + 20;
	open_it();
	ck_assert(holds(one));
	changed_ms = rk_wall(&x.w.env) + 3600000;
	open_it();
	ck_assert(!holds(one));
}
END_TEST

START_TEST(a_restore_that_leaves_the_pledge_in_place_shows_in_the_checkpoints)
{
	ck_assert_int_eq(st_pledge_give(x.dir, none, one, false), RK_OK);
	checkpoint_changed_ms = rk_wall(&x.w.env) + 3600000;
	open_it();
	ck_assert(holds(one));
	checkpoint_changed_ms = INT64_MAX;
	open_it();
	ck_assert(!holds(one));
}
END_TEST

START_TEST(a_pledge_of_an_earlier_release_holds_until_a_reboot)
{
	static const char text[] = "1\nAQAAAAAAAAAAAAAAAAAAAA first 1\n";
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/.rookery-pledge", x.path);
	ck_assert_int_eq(rk_env_spill(&x.w.env, path, text, sizeof text - 1), RK_OK);
	open_it();
	ck_assert(holds(one) && access(path, F_OK) != 0);
	ck_assert_uint_eq(st_pledge_dirs(x.dir), 0);
	boot_name = "second"; /* it does not say whether records were in the page cache */
	open_it();
	ck_assert(!holds(one));
}
END_TEST

START_TEST(it_remembers_how_many_directories_the_broker_had)
{
	st_pledge_set_dirs(x.dir, 3);
	ck_assert_int_eq(st_pledge_give(x.dir, none, one, true), RK_OK);
	open_it();
	ck_assert_uint_eq(st_pledge_dirs(x.dir), 3);
	ck_assert(rk_uuid_eq(st_pledge_asker(x.dir), one));
}
END_TEST

START_TEST(a_broken_pledge_is_gone_for_the_next_start_too)
{
	ck_assert_int_eq(st_pledge_give(x.dir, none, one, false), RK_OK);
	st_pledge_break(x.dir, "a test");
	ck_assert(st_pledge_broken(x.dir));
	ck_assert(!holds(one));
	open_it();
	ck_assert(!st_pledge_broken(x.dir));
	ck_assert(!holds(one));
}
END_TEST

static enum rk_err
no_space_to_remove(struct rk_env *e, const char *path)
{
	(void)e;
	(void)path;
	return RK_NO_SPACE;
}

START_TEST(a_pledge_is_broken_on_a_disk_too_full_to_remove_it)
{
	ck_assert_int_eq(st_pledge_give(x.dir, none, one, false), RK_OK);
	world.path_remove = no_space_to_remove;
	st_pledge_break(x.dir, "a test");
	open_it();
	ck_assert(!holds(one));
}
END_TEST

static enum { ROOMY, FULL_BUT_FOR_THE_RESERVE, FULL } space;
static enum rk_err (*real_write)(struct rk_file *, uint64_t, const void *, uint32_t);

static bool
has_reserve(void)
{
	char reserve[PATH_MAX];

	snprintf(reserve, sizeof reserve, "%s/rookery-reserve", x.path);
	return access(reserve, F_OK) == 0;
}

static enum rk_err
write_if_space(struct rk_file *f, uint64_t pos, const void *from, uint32_t len)
{
	if (space == FULL || (space == FULL_BUT_FOR_THE_RESERVE && has_reserve()))
		return RK_NO_SPACE;
	return real_write(f, pos, from, len);
}

static enum rk_err
restart_with(int free_space)
{
	ck_assert_int_eq(st_pledge_give(x.dir, none, one, false), RK_OK);
	open_it();
	real_write = world.file_write;
	ck_assert(has_reserve());
	world.file_write = write_if_space;
	space = free_space;
	return st_pledge_give(x.dir, one, two, false);
}

START_TEST(a_start_on_a_full_disk_borrows_the_reserve)
{
	ck_assert_int_eq(restart_with(FULL_BUT_FOR_THE_RESERVE), RK_OK);
	open_it();
	ck_assert(holds(two));
}
END_TEST

START_TEST(a_missing_pledge_is_written_later_unless_records_were_lost)
{
	ck_assert_int_eq(restart_with(FULL), RK_NO_SPACE);
	if (_i == 1)
		st_pledge_break(x.dir, "a test");
	space = ROOMY;
	x.w.now_ms += ST_FULL_RETRY_MS;
	if (_i < 2) /* otherwise it crashes first */
		flush_all();
	open_it();
	ck_assert(holds(two) == (_i == 0) && holds(one) == (_i == 0));
}
END_TEST

START_TEST(anything_else_in_the_file_is_no_pledge)
{
	static const char *const text[] = { "", "1", "1\n", "2\nAQAAAAAAAAAAAAAAAAAAAA first 1\n",
		"1\nAQAAAAAAAAAAAAAAAAAAAA first\n",
		"1\nAQAAAAAAAAAAAAAAAAAAAA first -1\n", "1\nx first 1\n", "\xff\xfe\0\0" };
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/.rookery-pledge", x.path);
	for (uint32_t i = 0; i < rk_countof(text); i++) {
		FILE *f = fopen(path, "w");
		ck_assert_ptr_nonnull(f);
		fputs(text[i], f);
		fclose(f);
		open_it();
		ck_assert_msg(!holds(one), "%s", text[i]);
	}
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("pledge");
	TCase *c = tcase_create("pledge");

	tcase_add_checked_fixture(c, begin, scratch_end);
	tcase_add_test(c, it_vouches_for_those_who_had_it_since_it_was_whole);
	tcase_add_test(c, a_name_can_be_had_again_while_it_only_asks);
	tcase_add_test(c, another_boot_is_told);
	tcase_add_test(c, what_was_put_back_from_a_copy_vouches_for_nothing);
	tcase_add_test(c, a_restore_that_leaves_the_pledge_in_place_shows_in_the_checkpoints);
	tcase_add_test(c, a_pledge_of_an_earlier_release_holds_until_a_reboot);
	tcase_add_test(c, it_remembers_how_many_directories_the_broker_had);
	tcase_add_test(c, a_broken_pledge_is_gone_for_the_next_start_too);
	tcase_add_test(c, a_pledge_is_broken_on_a_disk_too_full_to_remove_it);
	tcase_add_test(c, a_start_on_a_full_disk_borrows_the_reserve);
	tcase_add_loop_test(c, a_missing_pledge_is_written_later_unless_records_were_lost, 0, 3);
	tcase_add_test(c, anything_else_in_the_file_is_no_pledge);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
