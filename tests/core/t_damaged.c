/* t_damaged.c - a start claims an intact directory, and adopts a folder, only on positive evidence.
 *
 * The log t-0 has BATCHES synced batches beyond its recovery point. A reboot is a new boot ID. */
#include <setjmp.h>
#include <sys/stat.h>
#include "storage/dir/pledge.h"
#include "storage/integrity/aside.h"
#include "tests/core/core_help.h"

enum { BATCHES = 120, RECORDS = 10, PAGE = 4096 };
#define SEGMENT "t-0/00000000000000000000.log"

static const struct rk_uuid process = {{1}}, next_process = {{2}}, none;
static const char *boot_id;
static struct rk_world world;
static int64_t batch_bytes, log_bytes;

static const char *
boot(struct rk_env *env)
{
	(void)env;
	return boot_id;
}

static const char *
path_of(const char *name)
{
	static char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", b.path, name);
	return path;
}

static void
begin(void)
{
	broker_begin();
	world = *b.w.env.world;
	world.boot = boot;
	b.w.env.world = &world;
	boot_id = "first";
	st_pledge_open(b.dir);
	ck_assert_int_eq(st_pledge_give(b.dir, none, process, false), RK_OK);
	topic_is("t", 1, 1);
}

static void
append_batches(int count)
{
	for (int i = 0; i < count; i++)
		ck_assert_int_eq(put(part("t", 0), batch_of(RECORDS, b.w.wall_ms)).err, RK_OK);
}

static void
fill(void)
{
	append_batches(BATCHES);
	settle();
	log_bytes = st_log_bytes(part("t", 0)->log);
	batch_bytes = log_bytes / BATCHES;
	ck_assert_int_gt(log_bytes, 3 * PAGE);
}

/* Writes the high watermarks, but not the recovery points. */
static void
checkpoint_high_watermark(void)
{
	st_dir_set_high(b.dir, rk_lit("t"), 0, st_log_end(part("t", 0)->log));
	ck_assert_int_eq(st_manifest_commit(b.dir), RK_OK);
}

/* So that only the other evidence is left, as in a directory from Kafka. */
static void
unlist_segments(void)
{
	st_account_cut(part("t", 0)->log, 0);
	ck_assert_int_eq(st_manifest_commit(b.dir), RK_OK);
}

/* Clears the bits of keep that are 0, and then flips those of flip. */
static void
change_bytes(int64_t pos, int64_t len, int keep, int flip)
{
	FILE *f = fopen(path_of(SEGMENT), "r+");

	ck_assert_ptr_nonnull(f);
	for (int64_t at = pos; at < pos + len; at++) {
		ck_assert_int_eq(fseek(f, at, SEEK_SET), 0);
		int byte = fgetc(f);
		ck_assert_int_eq(fseek(f, at, SEEK_SET), 0);
		fputc((byte & keep) ^ flip, f);
	}
	ck_assert_int_eq(fclose(f), 0);
}

enum damage { ZERO_BLOCK, ZERO_TAIL, ZERO_LAST_BATCH, ZERO_INSIDE_PAGE, LAST_LENGTH, MIDDLE_LENGTH, SHORTENED,
	DAMAGES };

/* Whether the bytes alone show damage; if not, an unfinished append can look the same. */
static const struct {
	bool after_kill, after_reboot;
} evident[DAMAGES] = {[ZERO_BLOCK] = {true, false}, [ZERO_TAIL] = {true, false}, [ZERO_LAST_BATCH] = {true, false},
    [ZERO_INSIDE_PAGE] = {true, true}, [LAST_LENGTH] = {true, true}, [MIDDLE_LENGTH] = {true, true},
    [SHORTENED] = {false, false}};

static void
inflict(enum damage damage)
{
	unlist_segments();
	if (damage == ZERO_BLOCK)
		change_bytes(PAGE, PAGE, 0, 0);
	else if (damage == ZERO_TAIL)
		change_bytes(PAGE, log_bytes - PAGE, 0, 0);
	else if (damage == ZERO_LAST_BATCH)
		change_bytes(log_bytes - batch_bytes, batch_bytes, 0, 0);
	else if (damage == ZERO_INSIDE_PAGE) /* the page also ends in zeros, but intact batches lie between */
		change_bytes(batch_bytes, batch_bytes, 0, 0), change_bytes(PAGE - 100, 100, 0, 0);
	else if (damage == SHORTENED)
		ck_assert_int_eq(truncate(path_of(SEGMENT), PAGE), 0);
	else
		change_bytes((damage == LAST_LENGTH ? log_bytes - batch_bytes : batch_bytes) + 9, 1, 0xff, 0x10);
}

START_TEST(damage_is_a_loss_unless_an_unfinished_append_explains_it)
{
	bool reboot = _i % 2 == 1;

	fill();
	inflict(_i / 2);
	boot_id = reboot ? "second" : "first";
	broker_crash();
	ck_assert_int_lt(core_end(part("t", 0)), BATCHES * RECORDS);
	ck_assert_int_eq(st_pledge_broken(b.dir), reboot ? evident[_i / 2].after_reboot : evident[_i / 2].after_kill);
}
END_TEST

START_TEST(any_cut_below_the_high_watermark_is_a_loss_and_is_reported_once)
{
	fill();
	checkpoint_high_watermark();
	inflict(_i);
	boot_id = "second";
	broker_crash();
	ck_assert(st_pledge_broken(b.dir));
	pass(1);
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

START_TEST(a_missing_last_segment_is_a_loss)
{
	config_is("t", "index.interval.bytes", "1"); /* its index is what remains of it */
	config_is("t", "internal.segment.bytes", "300");
	append_batches(_i == 0 ? 0 : 2);
	config_is("t", "internal.segment.bytes", "1000000");
	append_batches(_i == 0 ? 1 : 5 * BATCHES);
	settle();
	unlist_segments();
	ck_assert_int_eq(unlink(path_of(_i == 0 ? SEGMENT : "t-0/00000000000000000010.log")), 0);
	broker_crash();
	ck_assert(st_pledge_broken(b.dir));
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

START_TEST(retention_does_not_hide_a_missing_last_segment)
{
	char name[64];
	int64_t low;

	config_is("t", "index.interval.bytes", "1");
	config_is("t", "internal.segment.bytes", "300");
	append_batches(3);
	settle();
	ck_assert_int_eq(core_delete_records(part("t", 0), RECORDS, &low), RK_OK);
	config_is("t", "internal.segment.bytes", "1000000");
	append_batches(5 * BATCHES);
	settle();
	unlist_segments();
	snprintf(name, sizeof name, "t-0/%020d.log", 2 * RECORDS);
	ck_assert_int_eq(unlink(path_of(name)), 0);
	ck_assert(!part("t", 0)->log->entry->truncating);
	broker_crash();
	ck_assert(st_pledge_broken(b.dir));
}
END_TEST

START_TEST(several_missing_segments_are_reported_once)
{
	static const char *const left[] = {"t-0/00000000000000005000.index", "t-0/00000000000000006000.txnindex"};

	fill();
	for (size_t i = 0; i < rk_countof(left); i++)
		ck_assert_int_eq(fclose(fopen(path_of(left[i]), "w")), 0);
	broker_crash();
	ck_assert(st_pledge_broken(b.dir));
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

static jmp_buf killed;
static enum rk_err (*real_rename)(struct rk_file *, const char *to);

static enum rk_err
rename_and_die(struct rk_file *f, const char *to)
{
	enum rk_err err = real_rename(f, to);

	if (strstr(to, ".cut") != NULL)
		longjmp(killed, 1);
	return err;
}

START_TEST(a_kill_while_segments_are_set_aside_is_no_loss)
{
	int64_t bytes;

	config_is("t", "index.interval.bytes", "1");
	config_is("t", "internal.segment.bytes", "3000");
	fill();
	real_rename = world.file_rename;
	world.file_rename = rename_and_die;
	if (setjmp(killed) == 0)
		ck_abort_msg("it returned %d", st_log_truncate_aside(part("t", 0)->log, 0, &bytes));
	world.file_rename = real_rename;
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir));
	ck_assert_int_lt(core_end(part("t", 0)), BATCHES * RECORDS);
}
END_TEST

START_TEST(a_corrupt_checkpoint_is_no_loss)
{
	fill();
	ck_assert_int_eq(rk_env_spill(&b.w.env, path_of("replication-offset-checkpoint"), "0\n1\nt", 5), RK_OK);
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir) && core_end(part("t", 0)) == BATCHES * RECORDS);
}
END_TEST

/* --- what is no loss */
START_TEST(a_kill_may_end_a_write_in_preallocated_space)
{
	config_is("t", "preallocate", "true");
	config_is("t", "internal.segment.bytes", "100000");
	fill();
	inflict(ZERO_TAIL);
	config_is("t", "preallocate", "false");
	config_is("t", "internal.segment.bytes", "200000");
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

START_TEST(a_power_failure_counts_until_the_logs_are_recovered)
{
	struct st_meta meta = {.version = 1, .node_id = 1};
	struct st_dir_opened how;
	struct st_dir *dir;

	fill();
	inflict(ZERO_BLOCK);
	boot_id = "second";
	/* A process registers, and is killed before it loads its logs. */
	ck_assert_int_eq(st_dir_open(&b.w.env, b.path, &meta, &dir, &how), RK_OK);
	ck_assert_int_eq(st_pledge_give(dir, next_process, next_process, false), RK_OK);
	st_dir_close(dir);
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

START_TEST(the_checkpoint_has_no_high_watermark_above_the_durable_offset)
{
	fill();
	append_batches(5);
	checkpoint_high_watermark(); /* as on a follower that is catching up */
	ck_assert_int_eq(truncate(path_of(SEGMENT), log_bytes), 0);
	boot_id = "second";
	broker_crash();
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

START_TEST(a_truncation_below_the_high_watermark_is_no_loss)
{
	fill();
	checkpoint_high_watermark();
	ck_assert_int_eq(st_log_truncate(part("t", 0)->log, RECORDS), RK_OK);
	broker_crash();
	ck_assert_int_eq(core_end(part("t", 0)), RECORDS);
	ck_assert(!st_pledge_broken(b.dir));
}
END_TEST

/* --- whose folder it is */
START_TEST(a_recreated_topic_does_not_adopt_a_folder_without_a_topic_id)
{
	char kept[PATH_MAX];

	fill();
	snprintf(kept, sizeof kept, "%s/kept", b.path);
	ck_assert_int_eq(rename(path_of("t-0"), kept), 0);
	broker_crash(); /* so that the deletion finds nothing to remove, as on a broker that is down */
	topic_gone(1);
	topic_is("t", 3, 1);
	ck_assert_int_eq(rename(kept, path_of("t-0")), 0);
	const char *id_file = path_of("t-0/partition.metadata");
	ck_assert_int_eq(_i == 0 ? unlink(id_file) : truncate(id_file, 0), 0);
	broker_crash();
	ck_assert_int_eq(core_end(part("t", 0)), 0);
	ck_assert(!is_there("t-0") && !st_pledge_broken(b.dir));
}
END_TEST

static void
stop_and_place_folder(void)
{
	char from[PATH_MAX];

	fill();
	topic_is("rescue", 4, 1);
	broker_stop();
	snprintf(from, sizeof from, "%s", path_of(SEGMENT));
	ck_assert_int_eq(mkdir(path_of("rescue-0"), 0700), 0);
	ck_assert_int_eq(link(from, path_of("rescue-0/00000000000000000000.log")), 0);
}

START_TEST(a_folder_that_is_placed_after_a_clean_stop_is_adopted)
{
	stop_and_place_folder();
	broker_start();
	ck_assert_int_eq(core_end(part("rescue", 0)), BATCHES * RECORDS);
}
END_TEST

static enum rk_err (*real_open)(struct rk_env *, const char *path, enum rk_open, struct rk_file **);

static enum rk_err
open_without_room_for_ids(struct rk_env *env, const char *path, enum rk_open how, struct rk_file **f)
{
	bool names_topic = strstr(path, "partition.metadata") != NULL;

	return how == RK_OPEN_CREATE && names_topic && access(path, F_OK) != 0 ? RK_NO_SPACE : real_open(env, path, how, f);
}

START_TEST(the_manifest_identifies_a_placed_folder_on_a_full_disk)
{
	stop_and_place_folder();
	real_open = world.file_open;
	world.file_open = open_without_room_for_ids;
	broker_start();
	ck_assert_int_eq(core_end(part("rescue", 0)), BATCHES * RECORDS);
	broker_crash();
	ck_assert_int_eq(core_end(part("rescue", 0)), BATCHES * RECORDS);
}
END_TEST

START_TEST(a_clean_stop_does_not_vouch_for_the_folder_of_an_earlier_topic)
{
	fill();
	broker_stop();
	ck_assert_int_eq(unlink(path_of("t-0/partition.metadata")), 0);
	topic_gone(1);
	topic_is("t", 3, 1);
	broker_start();
	ck_assert_int_eq(core_end(part("t", 0)), 0);
}
END_TEST

START_TEST(the_inventory_identifies_a_folder_without_a_topic_id)
{
	fill();
	ck_assert_int_eq(unlink(path_of("t-0/partition.metadata")), 0);
	broker_crash();
	ck_assert_int_eq(core_end(part("t", 0)), BATCHES * RECORDS);
	ck_assert(is_there("t-0/partition.metadata") && !st_pledge_broken(b.dir));
}
END_TEST

START_TEST(another_topic_id_in_a_listed_folder_is_a_loss)
{
	static const char text[] = "version: 0\ntopic_id: BwcHBwcHBwcHBwcHBwcHBw";

	fill();
	ck_assert_int_eq(rk_env_spill(&b.w.env, path_of("t-0/partition.metadata"), text, sizeof text - 1), RK_OK);
	broker_crash();
	ck_assert_int_eq(core_end(part("t", 0)), 0);
	ck_assert(st_pledge_broken(b.dir));
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("core_damaged");
	TCase *c = tcase_create("core_damaged");

	tcase_set_timeout(c, 60);
	tcase_add_checked_fixture(c, begin, broker_end);
	tcase_add_loop_test(c, damage_is_a_loss_unless_an_unfinished_append_explains_it, 0, 2 * DAMAGES);
	tcase_add_loop_test(c, any_cut_below_the_high_watermark_is_a_loss_and_is_reported_once, 0, DAMAGES);
	tcase_add_loop_test(c, a_missing_last_segment_is_a_loss, 0, 2);
	tcase_add_test(c, retention_does_not_hide_a_missing_last_segment);
	tcase_add_test(c, several_missing_segments_are_reported_once);
	tcase_add_test(c, a_kill_while_segments_are_set_aside_is_no_loss);
	tcase_add_test(c, a_corrupt_checkpoint_is_no_loss);
	tcase_add_test(c, a_kill_may_end_a_write_in_preallocated_space);
	tcase_add_test(c, a_power_failure_counts_until_the_logs_are_recovered);
	tcase_add_test(c, the_checkpoint_has_no_high_watermark_above_the_durable_offset);
	tcase_add_test(c, a_truncation_below_the_high_watermark_is_no_loss);
	tcase_add_loop_test(c, a_recreated_topic_does_not_adopt_a_folder_without_a_topic_id, 0, 2);
	tcase_add_test(c, a_folder_that_is_placed_after_a_clean_stop_is_adopted);
	tcase_add_test(c, the_manifest_identifies_a_placed_folder_on_a_full_disk);
	tcase_add_test(c, a_clean_stop_does_not_vouch_for_the_folder_of_an_earlier_topic);
	tcase_add_test(c, the_inventory_identifies_a_folder_without_a_topic_id);
	tcase_add_test(c, another_topic_id_in_a_listed_folder_is_a_loss);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
