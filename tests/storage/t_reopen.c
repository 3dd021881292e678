/* t_reopen.c - a crash that meets a second event: a config change, a failed sync, or damage. On the simulated disk. */
#include <check.h>
#include "storage/integrity/aside.h"
#include "storage/log/compact.h"
#include "storage/log/log_in.h"
#include "protocol/batch.h"
#include "tests/sim/world/world.h"

#define FOLDER "/d/t-0/"
#define LOG0 FOLDER "00000000000000000000.log"
enum { VALUE = 900, PRODUCER = 7, ALWAYS = 1000000 };

static struct sim sim;
static struct sim_disk *disk;
static struct sim_world w;
static struct st_rules rules;
static struct st_dir *dir;
static struct st_log *lg;
static struct rk_arena arena;
static const struct rk_uuid topic_id = {{1, 2, 3}};

static void
say(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	if (getenv("TALK") != NULL)
		fprintf(stderr, "%d %s\n", (int)level, line);
}

static void
flush(void *node)
{
	(void)node;
}

static void
ok(enum rk_err err)
{
	ck_assert_int_eq(err, RK_OK);
}

static void
start(void)
{
	static const struct st_meta meta = {.version = 1, .node_id = 1, .cluster_id = "x"};
	struct st_dir_opened how;

	sim_disk_faults(disk)->sync_eio = 0;
	sim_world_begin(&w, &sim);
	ok(st_dir_open(&w.env, "/d", &meta, &dir, &how));
	enum rk_err err = st_log_open(dir, rk_lit("t"), 0, how.clean, &rules, &lg);
	ok(err == RK_NOT_FOUND ? st_log_create(dir, rk_lit("t"), 0, topic_id, &rules, &lg) : err);
}

static void
die(void)
{
	sim_world_crash(&w, true);
	st_log_free(lg);
	st_dir_free(dir);
	lg = NULL;
}

static void
kill_and_start(void)
{
	die();
	start();
}

static void
cut_power_and_start(void)
{
	die();
	sim_disk_crash(disk);
	start();
}

static void
stop(void)
{
	ok(st_log_close(lg));
	lg = NULL;
	ok(st_dir_mark_clean(dir, 1));
	die();
}

static void
begin(void)
{
	static const struct sim_hooks hooks = {.flush = flush};

	rk_say_to(say, NULL, RK_INFO);
	rk_arena_init(&arena, 1 << 26);
	rules = (struct st_rules){.segment_bytes = 1 << 20, .segment_ms = INT64_MAX / 2, .segment_index_bytes = 1 << 20,
	    .index_interval_bytes = 2000, .retention_bytes = -1, .retention_ms = -1, .flush_messages = INT64_MAX,
	    .flush_ms = INT64_MAX};
	sim_start(&sim, 1);
	disk = sim_disk_new(&sim);
	sim_disk_faults(disk)->torn = 0;
	sim_world_init(&w, &sim, disk, NULL, &hooks);
	ok(rk_dir_make(&w.env, "/d"));
	ok(rk_dir_sync(&w.env, "/"));
	start();
}

static void
end(void)
{
	die();
	sim_end(&sim);
	sim_disk_free(disk);
	rk_arena_free(&arena);
}

static void
put(struct rk_str batch)
{
	struct st_appended a;

	ok(st_log_append(lg, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.len, 1, 1000, &a));
}

/* Batches of one record and of equal size. All have the same key. */
static void
fill_at(int count, int64_t ms)
{
	char value[VALUE];
	struct kp_build b;

	memset(value, 'v', sizeof value);
	for (int i = 0; i < count; i++) {
		kp_build_start(&b, &arena, 0, 0, ms);
		kp_build_add(&b, ms, rk_lit("key"), (struct rk_str){value, VALUE});
		put(kp_build_end(&b, 0, -1, -1, -1));
	}
}

static void
fill(int count)
{
	for (int i = 0; i < count; i++)
		fill_at(1, 1000 + st_log_end(lg));
}

/* One record and its marker. */
static void
transaction(int32_t sequence, bool commit)
{
	char key[4] = {0, 0, 0, commit}, value[6] = {0};
	struct kp_build b;

	kp_build_start(&b, &arena, 0, KP_ATTR_TXN, 1000);
	kp_build_add(&b, 1000, RK_STR_NULL, rk_lit("in a transaction"));
	put(kp_build_end(&b, 0, PRODUCER, 0, sequence));
	kp_build_start(&b, &arena, 0, KP_ATTR_TXN | KP_ATTR_CONTROL, 1000);
	kp_build_add(&b, 1000, (struct rk_str){key, sizeof key}, (struct rk_str){value, sizeof value});
	put(kp_build_end(&b, 0, PRODUCER, 0, -1));
}

static void
rest(void)
{
	while (sim_run(&sim, INT64_MAX))
		;
}

static void
sync_all(void)
{
	st_log_sync(lg);
	rest();
	ck_assert_int_eq(st_log_stable(lg), st_log_end(lg));
}

static void
checkpoint(void)
{
	sync_all();
	ok(st_dir_save(dir));
}

static void
fail_sync(void)
{
	sim_disk_faults(disk)->sync_eio = ALWAYS;
	st_log_sync(lg);
	rest();
	ck_assert(st_log_broken(lg));
}

static void
resize(const char *path, uint64_t len)
{
	struct rk_file *f;

	ok(rk_file_open(&w.env, path, RK_OPEN_WRITE, &f));
	ok(rk_file_truncate(f, len));
	ok(rk_file_sync_wait(f));
	rk_file_drop(f);
}

/* The log ends at offset, and every byte that a fetch would send belongs to a whole batch. Returns their number. */
static int
check_log(int64_t offset)
{
	int batches = 0;

	ck_assert_int_eq(st_log_end(lg), offset);
	for (int64_t at = st_log_start(lg); at < offset;) {
		struct rk_str got;
		ok(st_log_load(lg, at, offset, 1 << 20, &arena, &got));
		ck_assert_int_gt(got.len, 0);
		for (const char *p = got.at; p < got.at + got.len; p += kp_batch_bytes(p), batches++) {
			ok(kp_batch_check(p, (size_t)kp_batch_bytes(p)));
			at = kp_batch_last(p) + 1;
		}
	}
	return batches;
}

static void
step_done(void *arg, enum rk_err err)
{
	(void)arg;
	ok(err);
}

static const struct st_compact_rules cleaning = {.table_bytes = 1 << 20, .table_full = 0.9, .slice_bytes = 1 << 20,
    .max_lag_ms = INT64_MAX};

static struct st_dirty
dirty(void)
{
	struct st_dirty d;

	ok(st_compact_look(lg, &cleaning, st_log_end(lg), 1000, &d));
	return d;
}

static void
compact(void)
{
	checkpoint();
	struct st_dirty d = dirty();
	struct st_compact *c = st_compact_begin(lg, &cleaning, &d, 1000);
	ck_assert_ptr_nonnull(c);
	while (!st_compact_over(c)) {
		st_compact_step(c, step_done, NULL);
		rest();
	}
	ok(st_compact_end(c).err);
}

/* --- config changes */

/* The active segment is preallocated and holds ten records; then preallocation is switched off. */
static void
preallocate_once(void)
{
	rules.preallocate = true;
	rules.segment_bytes = 60000;
	ok(st_log_restart(lg, 0));
	fill(10);
	rules.preallocate = false;
}

START_TEST(preallocate_is_switched_off_before_a_roll)
{
	preallocate_once();
	fill(90);
	sync_all();
	_i == 0 ? kill_and_start() : cut_power_and_start();
	ck_assert_int_eq(check_log(100), 100);
}
END_TEST

START_TEST(preallocate_is_switched_off_before_a_clean_stop)
{
	preallocate_once();
	stop();
	start();
	fill(1);
	check_log(11);
}
END_TEST

/* Earlier releases left such segments: below the recovery point, above it, and after a clean stop. */
START_TEST(segments_that_end_in_zeros_open_whole)
{
	rules.segment_bytes = 20000;
	fill(_i == 3 ? 10 : 100);
	int64_t records = st_log_end(lg), bytes = st_log_bytes(lg);
	_i == 0 ? sync_all() : checkpoint();
	_i < 2 ? die() : stop();
	resize(LOG0, 30000);
	start();
	ck_assert_int_eq(st_log_bytes(lg), bytes);
	fill(1);
	ck_assert_int_eq(check_log(records + 1), records + 1);
}
END_TEST

START_TEST(an_empty_preallocated_segment_is_left_behind)
{
	rules.preallocate = true;
	rules.segment_bytes = 60000;
	ok(st_log_restart(lg, 0));
	ok(st_log_leap(lg, 50));
	fill(5);
	sync_all();
	kill_and_start();
	ck_assert_int_eq(check_log(55), 5);
}
END_TEST

START_TEST(a_lost_segment_end_is_no_gap_once_the_topic_is_compacted)
{
	rules.segment_bytes = 20000;
	fill(30);
	uint32_t one = (uint32_t)st_log_bytes(lg) / 30;
	die();
	resize(LOG0, 5 * one);
	rules.compact = true;
	start();
	check_log(5);
}
END_TEST

START_TEST(gaps_outlive_the_cleanup_policy_and_the_checkpoints)
{
	rules.segment_bytes = 20000;
	rules.compact = true;
	fill(70);
	compact();
	int left = check_log(70);
	ck_assert_int_lt(left, 20);
	st_dir_lower(dir, lg->entry, -1);
	st_account_set(dir, lg->entry, ST_CLEANER, -1);
	ok(st_manifest_settle(dir));
	die();
	rules.compact = false;
	start();
	ck_assert_int_eq(check_log(70), left);
}
END_TEST

START_TEST(a_lost_segment_end_is_found_where_gaps_were_truncated_away)
{
	rules.segment_bytes = 20000;
	rules.compact = true;
	fill(70);
	compact();
	ok(st_log_truncate(lg, 0));
	rules.compact = false;
	fill(30);
	uint32_t one = (uint32_t)st_log_bytes(lg) / 30;
	die();
	resize(LOG0, 5 * one);
	rules.compact = true;
	start();
	check_log(5);
}
END_TEST

/* --- failed syncs. _i is write.caching. */

START_TEST(records_survive_a_failed_sync_and_a_restart_without_reboot)
{
	rules.cached = _i;
	fill(10);
	checkpoint();
	fill(50);
	fail_sync();
	kill_and_start();
	fill(10);
	sync_all();
	cut_power_and_start();
	check_log(70);
}
END_TEST

START_TEST(a_second_kill_comes_before_the_repair)
{
	rules.cached = true;
	fill(50);
	fail_sync();
	kill_and_start();
	ok(st_dir_save(dir));
	rules.cached = _i;
	kill_and_start();
	fill(10);
	checkpoint();
	cut_power_and_start();
	check_log(60);
}
END_TEST

START_TEST(pages_are_evicted_between_the_check_and_the_repair)
{
	rules.cached = true;
	fill(10);
	checkpoint();
	fill(50);
	fail_sync();
	kill_and_start();
	sim_disk_evict(disk, ALWAYS);
	rest();
	ck_assert(st_log_broken(lg));
	ck_assert_int_eq(st_log_stable(lg), 10);
	kill_and_start();
	fill(10);
	sync_all();
	int64_t stable = st_log_end(lg);
	cut_power_and_start();
	check_log(stable);
}
END_TEST

START_TEST(a_truncation_that_was_not_synced_is_durable_before_the_next_append)
{
	rules.cached = _i;
	fill(2);
	checkpoint();
	fill(5);
	sync_all();
	sim_disk_faults(disk)->only = FOLDER "00000000000000000000.log";
	sim_disk_faults(disk)->sync_eio = ALWAYS;
	ck_assert_int_ne(st_log_truncate(lg, 2), RK_OK);
	kill_and_start();
	check_log(2);
	cut_power_and_start();
	check_log(2);
}
END_TEST

static void
same_on_device(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	char *cached = rk_arena_raw(&arena, size + 1), *device = rk_arena_raw(&arena, size + 1);

	(void)arg;
	ck_assert(sim_inode_peek(inode, false, 0, cached, (uint32_t)size));
	ck_assert_msg(sim_inode_peek(inode, true, 0, device, (uint32_t)size) && memcmp(cached, device, size) == 0,
	    "%s is not on the device", path);
}

START_TEST(every_file_of_the_log_is_repaired)
{
	rules.cached = _i;
	rules.segment_bytes = 20000;
	for (int32_t i = 0; i < 8; i++) {
		transaction(i, false);
		fill(20);
	}
	fail_sync();
	kill_and_start();
	rest();
	stop();
	sim_disk_each(disk, false, "/d/t-0", same_on_device, NULL);
	start();
}
END_TEST

/* --- derived state */

/* A batch's bytes are damaged, or the file has lost its end from there on. */
static void
damage_and_start(uint32_t pos, bool shorten)
{
	die();
	if (shorten)
		resize(LOG0, pos);
	else
		ck_assert(sim_disk_flip(disk, LOG0, 8 * ((uint64_t)pos + KP_BATCH_HEAD)));
	start();
}

START_TEST(aborted_transactions_go_with_their_records)
{
	struct st_aborted *aborted;
	uint32_t count;

	fill(1);
	uint32_t pos = (uint32_t)st_log_bytes(lg);
	fill(1);
	for (int32_t i = 0; i < 4; i++)
		transaction(i, false);
	checkpoint();
	damage_and_start(pos, _i);
	check_log(1);
	transaction(0, true);
	transaction(1, false);
	ok(st_log_aborted(lg, 0, st_log_end(lg), &arena, &aborted, &count));
	ck_assert_uint_eq(count, 1);
	ck_assert_int_eq(aborted[0].first, 3);
}
END_TEST

START_TEST(the_recovery_point_goes_down_with_the_log)
{
	struct st_found found;

	fill(1);
	uint32_t pos = (uint32_t)st_log_bytes(lg);
	fill(20);
	checkpoint();
	damage_and_start(pos, _i);
	fill(30);
	cut_power_and_start();
	ck_assert(st_dir_lookup(dir, rk_lit("t"), 0, &found));
	ck_assert_int_eq(found.recovery_point, 1);
}
END_TEST

START_TEST(records_at_reused_offsets_are_dirty)
{
	rules.segment_bytes = 20000;
	fill(70);
	compact();
	if (_i == 0) {
		ok(st_log_truncate(lg, 0));
	} else {
		int64_t bases[8];
		uint32_t count = lg->hot->count;
		ck_assert_uint_le(count, rk_countof(bases));
		for (uint32_t i = 0; i < count; i++)
			bases[i] = lg->hot->seg[i].base;
		die();
		for (uint32_t i = 1; i < count; i++) {
			char path[64];
			snprintf(path, sizeof path, FOLDER "%020" PRId64 ".log", bases[i]);
			ok(rk_path_remove(&w.env, path));
		}
		start();
	}
	/* The first segment still has the empty batch that begins the leader epoch. */
	ck_assert_int_eq(st_log_end(lg), _i == 0 ? 0 : 1);
	fill(100);
	sync_all();
	cut_power_and_start();
	ck_assert_int_eq(dirty().first, 0);
}
END_TEST

static void
check_largest_timestamp(int64_t ms, int64_t offset)
{
	struct st_stamp got;

	ok(st_log_find_max_time(lg, &got));
	ck_assert_int_eq(got.ms, ms);
	ck_assert_int_eq(got.offset, offset);
}

START_TEST(index_entries_go_with_their_records)
{
	fill_at(20, 9000);
	ok(st_log_settle(lg));
	sync_all();
	damage_and_start(0, _i);
	fill_at(20, 2000);
	checkpoint();
	kill_and_start();
	check_largest_timestamp(2000, 0);
}
END_TEST

START_TEST(the_time_index_was_written_less_far_than_the_offset_index)
{
	fill_at(10, 2000);
	fill_at(1, 9000);
	fill_at(300, 3000);
	checkpoint();
	struct rk_file *f; /* a file without its entries, as after a power cut */
	ok(rk_file_open(&w.env, FOLDER "00000000000000000000.timeindex", RK_OPEN_CREATE, &f));
	rk_file_drop(f);
	kill_and_start();
	check_largest_timestamp(9000, 10);
}
END_TEST

/* The old segments are gone by then. */
START_TEST(a_restart_finds_no_space_for_its_segment)
{
	struct rk_out out;

	fill(10);
	sync_all();
	st_log_cut_begins(lg);
	ok(st_manifest_settle(dir));
	sim_disk_faults(disk)->enospc = ALWAYS;
	ck_assert_int_eq(st_log_restart(lg, 500), RK_NO_SPACE);
	ck_assert(st_log_broken(lg) && !st_log_was_trimmed(lg));
	ck_assert_int_eq(st_log_bytes(lg), 0);
	rk_out_init(&out, &arena);
	(void)!st_log_read(lg, 500, 500, 1 << 20, true, &out);
	ck_assert_uint_eq(out.bytes, 0);
	ck_assert_int_eq(st_log_restart(lg, 600), RK_KAFKA_STORAGE_ERROR);
	sim_disk_faults(disk)->enospc = 0;
	kill_and_start();
	ck_assert_uint_eq(dir->losses, 0);
	ok(st_log_restart(lg, 600));
}
END_TEST

START_TEST(a_restart_needs_no_room_for_preallocation)
{
	fill(10);
	sync_all();
	rules.preallocate = true;
	sim_disk_faults(disk)->space_bytes = sim_disk_used(disk) + 50000;
	ok(st_log_restart(lg, 500));
	fill(3);
	sync_all();
	kill_and_start();
	ck_assert_int_eq(st_log_end(lg), 503);
}
END_TEST

/* The process may end between the old segments and the new one. Nothing could then tell the next start why. */
START_TEST(a_restart_waits_for_room_in_the_manifest)
{
	fill(10);
	sync_all();
	sim_disk_faults(disk)->enospc_cow = ALWAYS;
	ck_assert_int_eq(st_log_restart(lg, 500), RK_NO_SPACE);
	ck_assert(!st_log_broken(lg));
	sim_disk_faults(disk)->enospc_cow = 0;
	kill_and_start();
	ck_assert_int_eq(check_log(10), 10);
	ck_assert_uint_eq(dir->losses, 0);
	ok(st_log_restart(lg, 500));
}
END_TEST

START_TEST(a_restart_needs_no_room_for_its_start)
{
	rules.tiered = rules.maybe_tiered = true;
	fill(10);
	sync_all();
	sim_disk_faults(disk)->only = "/d/rookery-manifest.0";
	sim_disk_faults(disk)->enospc = ALWAYS;
	ok(st_log_restart(lg, 500));
	ck_assert_int_eq(st_log_start_kept(lg), 500);
	sim_disk_faults(disk)->enospc = 0;
	kill_and_start();
	ck_assert_int_eq(st_log_record_epoch(lg), -1);
}
END_TEST

int
main(void)
{
	Suite *s = suite_create("reopen");
	TCase *c = tcase_create("all");

	tcase_set_timeout(c, 60);
	tcase_add_checked_fixture(c, begin, end);
	tcase_add_loop_test(c, preallocate_is_switched_off_before_a_roll, 0, 2);
	tcase_add_test(c, preallocate_is_switched_off_before_a_clean_stop);
	tcase_add_loop_test(c, segments_that_end_in_zeros_open_whole, 0, 4);
	tcase_add_test(c, an_empty_preallocated_segment_is_left_behind);
	tcase_add_test(c, a_lost_segment_end_is_no_gap_once_the_topic_is_compacted);
	tcase_add_test(c, gaps_outlive_the_cleanup_policy_and_the_checkpoints);
	tcase_add_test(c, a_lost_segment_end_is_found_where_gaps_were_truncated_away);
	tcase_add_loop_test(c, records_survive_a_failed_sync_and_a_restart_without_reboot, 0, 2);
	tcase_add_loop_test(c, a_second_kill_comes_before_the_repair, 0, 2);
	tcase_add_test(c, pages_are_evicted_between_the_check_and_the_repair);
	tcase_add_loop_test(c, a_truncation_that_was_not_synced_is_durable_before_the_next_append, 0, 2);
	tcase_add_loop_test(c, every_file_of_the_log_is_repaired, 0, 2);
	tcase_add_loop_test(c, aborted_transactions_go_with_their_records, 0, 2);
	tcase_add_loop_test(c, the_recovery_point_goes_down_with_the_log, 0, 2);
	tcase_add_loop_test(c, records_at_reused_offsets_are_dirty, 0, 2);
	tcase_add_loop_test(c, index_entries_go_with_their_records, 0, 2);
	tcase_add_test(c, the_time_index_was_written_less_far_than_the_offset_index);
	tcase_add_test(c, a_restart_finds_no_space_for_its_segment);
	tcase_add_test(c, a_restart_needs_no_room_for_preallocation);
	tcase_add_test(c, a_restart_waits_for_room_in_the_manifest);
	tcase_add_test(c, a_restart_needs_no_room_for_its_start);
	suite_add_tcase(s, c);
	SRunner *r = srunner_create(s);
	srunner_run_all(r, CK_NORMAL);
	int failed = srunner_ntests_failed(r);
	srunner_free(r);
	return failed != 0;
}
