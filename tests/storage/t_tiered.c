/* t_tiered.c - a log with a remote range, through truncations, rebuilds and power failures. On the simulated disk. */
#include "protocol/batch.h"
#include "storage/integrity/aside.h"
#include "storage/log/log_in.h"
#include "tests/claim.h"
#include "tests/sim/world/world.h"

enum { PRODUCER = 7, SEEDS = 200 };

static struct sim sim;
static struct sim_disk *disk;
static struct sim_world w;
static struct st_rules rules;
static struct st_dir *dir;
static struct st_log *lg;
static struct rk_arena arena;
static uint64_t seed = 1;

#define ok(call) ck_assert_int_eq(call, RK_OK)

static void
silent(void *arg, enum rk_level level, const char *line)
{
	(void)arg;
	(void)level;
	(void)line;
}

static void
flush(void *node)
{
	(void)node;
}

static void
start(void)
{
	static const struct st_meta meta = { .version = 1, .node_id = 1, .cluster_id = "x" };
	struct st_dir_opened how;

	sim_world_begin(&w, &sim);
	ok(st_dir_open(&w.env, "/d", &meta, &dir, &how));
	enum rk_err err = st_log_open(dir, rk_lit("t"), 0, how.clean, &rules, &lg);
	ok(err == RK_NOT_FOUND ? st_log_create(dir, rk_lit("t"), 0, (struct rk_uuid){ { 1 } }, &rules, &lg) : err);
}

static void
die(void)
{
	sim_world_crash(&w, true);
	st_log_free(lg);
	st_dir_free(dir);
	sim_disk_crash(disk);
}

static void
stop(void)
{
	ok(st_log_close(lg));
	lg = NULL;
	ok(st_dir_mark_clean(dir, 1));
	die();
}

/* Offsets 0 to 24 in segments of ten. The epoch rises every five, and the producer wrote only offset 3. */
static void
before(void)
{
	static const struct sim_hooks hooks = { .flush = flush };
	struct st_appended done;
	struct kp_build b;

	rk_say_to(silent, NULL, RK_FATAL);
	rk_arena_init(&arena, 1 << 26);
	rules = (struct st_rules){ .segment_bytes = 700, .segment_ms = INT64_MAX / 2, .segment_index_bytes = 1 << 20,
		.index_interval_bytes = 200, .retention_bytes = -1, .retention_ms = -1, .flush_messages = INT64_MAX,
		.flush_ms = INT64_MAX, .delete_old = true, .tiered = true, .maybe_tiered = true, .uploads = true };
	sim_start(&sim, seed);
	disk = sim_disk_new(&sim);
	sim_world_init(&w, &sim, disk, NULL, &hooks);
	ok(rk_dir_make(&w.env, "/d"));
	ok(rk_dir_sync(&w.env, "/"));
	start();
	for (int i = 0; i < 25; i++) {
		kp_build_start(&b, &arena, 0, 0, 1000);
		kp_build_add(&b, 1000, RK_STR_NULL, rk_lit("v"));
		struct rk_str batch = i == 3 ? kp_build_end(&b, 0, PRODUCER, 0, 0) : kp_build_end(&b, 0, -1, -1, -1);
		ok(st_log_append(lg, (uint8_t *)(uintptr_t)batch.at, (uint32_t)batch.len, i / 5, 1000, &done));
	}
}

static void
after(void)
{
	die();
	sim_end(&sim);
	sim_disk_free(disk);
	rk_arena_free(&arena);
}

static void
tier_first_segment(void)
{
	ok(st_log_sync_now(lg));
	ck_assert(st_log_delete_first(lg));
	ok(st_log_sync_now(lg));
}

static void
expect(int64_t log_start, int64_t local_start, int64_t end)
{
	ck_assert_int_eq(st_log_start(lg), log_start);
	ck_assert_int_eq(st_log_local_start(lg), local_start);
	ck_assert_int_eq(st_log_end(lg), end);
	for (int64_t i = log_start; i < end; i++)
		ck_assert_int_eq(st_log_epoch_at(lg, i), i / 5);
	ck_assert((st_producers_get(st_log_producers(lg), PRODUCER) != NULL) == (end > log_start));
}

START_TEST(a_segment_stays_until_its_epochs_and_producers_are_durable)
{
	ck_assert(!st_log_delete_first(lg));
	tier_first_segment();
	die();
	start();
	expect(0, 10, 25);
	stop();
	start();
	expect(0, 10, 25);
}
END_TEST

START_TEST(ordinary_retention_deletes_only_below_the_log_start)
{
	rules.retention_bytes = rules.retention_ms = 0;
	ok(st_log_set_start(lg, 12));
	ck_assert_int_eq(st_log_clean(lg, 25, 9999), 690);
	expect(12, 12, 25);
	ck_assert_int_eq(st_log_start_kept(lg), 12);
}
END_TEST

START_TEST(a_remote_offset_is_never_answered_with_later_records)
{
	struct rk_str batches;
	struct rk_out out;

	tier_first_segment();
	rk_out_init(&out, &arena);
	ck_assert_int_eq(st_log_read(lg, 9, 25, 1000, true, &out), RK_KAFKA_STORAGE_ERROR);
	ck_assert_int_eq(st_log_load(lg, 9, 25, 1000, &arena, &batches), RK_KAFKA_STORAGE_ERROR);
}
END_TEST

START_TEST(a_truncation_never_raises_the_log_start)
{
	int64_t bytes;

	tier_first_segment();
	ok(st_log_set_start(lg, 2));
	ok(st_log_truncate_aside(lg, 10, &bytes));
	expect(2, 10, 10);
	ok(st_log_truncate(lg, 7));
	die();
	start();
	expect(2, 2, 2);
}
END_TEST

START_TEST(disabling_while_the_node_is_down_raises_the_log_start)
{
	tier_first_segment();
	stop();
	rules.tiered = rules.uploads = false;
	start();
	expect(10, 10, 25);
}
END_TEST

START_TEST(an_export_rebuilds_a_missing_producer_snapshot)
{
	struct st_export first, second;

	ok(st_log_export(lg, 10, &arena, &first));
	ok(st_log_drop_snapshots(lg));
	ok(st_log_export(lg, 10, &arena, &second));
	ck_assert(rk_str_eq(first.producers, second.producers));
	ck_assert(rk_str_is(second.epochs, "0\n4\n0 0\n1 5\n2 10\n3 15\n"));
	rk_file_drop(first.file);
	rk_file_drop(second.file);
}
END_TEST

START_TEST(an_interrupted_rebuild_leaves_the_old_log_or_the_new)
{
	uint32_t outcomes = 0;

	for (; seed < SEEDS; after(), seed++, before()) {
		struct st_epochs epochs = { 0 };
		struct st_export from;
		ok(st_log_export(lg, 10, &arena, &from));
		rk_file_drop(from.file);
		ok(st_epochs_read(&epochs, from.epochs));
		ok(st_log_truncate(lg, 5));
		sim_disk_faults(disk)->sync_eio = sim_disk_faults(disk)->write_eio = 40000;
		enum rk_err err = st_log_rebuild(lg, 0, 20, &epochs, from.producers);
		sim_disk_faults(disk)->sync_eio = sim_disk_faults(disk)->write_eio = 0;
		st_epochs_free(&epochs);
		die();
		start();
		int64_t end = st_log_end(lg);
		expect(0, err == RK_OK || end > 5 ? 20 : 0, end);
		outcomes |= 1u << end;
	}
	ck_assert_uint_eq(outcomes, 1u << 5 | 1u << 20);
}
END_TEST

START_TEST(retention_without_copying_leaves_no_hole_after_a_crash)
{
	tier_first_segment();
	ok(st_log_set_start(lg, 10));
	rules.uploads = false;
	rules.retention_bytes = 1;
	ck_assert_int_gt(st_log_clean(lg, 25, 1000), 0);
	die();
	start();
	ck_assert_int_eq(st_log_start(lg), 20);
}
END_TEST

static void
ignore(void *arg, struct st_log *l)
{
	(void)arg;
	(void)l;
}

START_TEST(a_log_that_may_become_tiered_saves_its_start_before_it_deletes)
{
	rules.tiered = rules.uploads = false;
	rules.retention_bytes = 1;
	ok(st_log_sync_now(lg));
	st_log_watch(lg, ignore, NULL);
	ck_assert_int_eq(st_log_clean(lg, 25, 1000), 0);
	ck_assert(st_log_start(lg) == 20 && !st_log_cleans(lg));
	while ((void)st_dir_flush(dir), st_log_start_waits(lg))
		ck_assert(sim_run(&sim, INT64_MAX));
	ck_assert(st_log_cleans(lg));
	ck_assert_int_eq(st_log_clean(lg, 25, 1000), 2 * 690);
	die();
	rules.tiered = true;
	start();
	ck_assert_int_eq(st_log_start(lg), 20);
}
END_TEST

START_TEST(one_checkpoint_passes_all_expired_segments_of_a_tight_disk)
{
	rules.tiered = rules.uploads = false;
	rules.retention_bytes = 1;
	ok(st_log_sync_now(lg));
	dir->tight = true;
	sim_disk_faults(disk)->sync_eio = 1000000; /* stops retention at its first checkpoint */
	ck_assert_int_eq(st_log_clean(lg, 25, 1000), 0);
	ck_assert_int_eq(st_log_start(lg), 20);
}
END_TEST

START_TEST(a_batch_below_the_log_start_shows_its_epoch)
{
	ok(st_log_set_start(lg, 22));
	ck_assert(st_log_batch_has_epoch(lg, 9, 1) && !st_log_batch_has_epoch(lg, 10, 1));
}
END_TEST

START_TEST(a_full_disk_leaves_no_hole_after_remote_records)
{
	tier_first_segment();
	ok(st_log_set_start(lg, 22));
	sim_disk_faults(disk)->enospc_cow = 1000000;
	sim_disk_faults(disk)->only = "/d/rookery-manifest.0";
	ck_assert_int_eq(st_log_clean(lg, 25, 1000), 0);
	sim_disk_faults(disk)->enospc_cow = 0;
	ck_assert_int_gt(st_log_clean(lg, 25, 1000), 0);
	ck_assert_int_eq(st_log_start_kept(lg), 22);
}
END_TEST

START_TEST(an_old_local_segment_does_not_expire_the_remote_range)
{
	tier_first_segment();
	rules.uploads = false;
	rules.retention_ms = 1;
	ck_assert_int_eq(st_log_clean(lg, 25, 9999), 0);
	expect(0, 10, 25);
	ok(st_log_set_start(lg, 10));
	ck_assert_int_gt(st_log_clean(lg, 25, 9999), 0);
}
END_TEST

START_TEST(a_raised_log_start_is_durable_before_its_segments_go)
{
	tier_first_segment();
	ok(st_log_set_start(lg, 22));
	ck_assert_int_gt(st_log_clean(lg, 25, 1000), 0);
	die();
	start();
	ck_assert_int_eq(st_log_start(lg), 22);
}
END_TEST

START_TEST(a_segment_stays_if_the_new_start_cannot_be_saved)
{
	tier_first_segment();
	ok(st_log_set_start(lg, 20));
	sim_disk_faults(disk)->sync_eio = 1000000;
	ck_assert_int_eq(st_log_clean(lg, 25, 1000), 0);
	ck_assert_int_eq(lg->hot->seg[0].base, 10);
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {
		a_segment_stays_until_its_epochs_and_producers_are_durable,
		ordinary_retention_deletes_only_below_the_log_start,
		a_remote_offset_is_never_answered_with_later_records,
		a_truncation_never_raises_the_log_start,
		disabling_while_the_node_is_down_raises_the_log_start,
		an_export_rebuilds_a_missing_producer_snapshot,
		an_interrupted_rebuild_leaves_the_old_log_or_the_new,
		retention_without_copying_leaves_no_hole_after_a_crash,
		a_segment_stays_if_the_new_start_cannot_be_saved,
		a_log_that_may_become_tiered_saves_its_start_before_it_deletes,
		one_checkpoint_passes_all_expired_segments_of_a_tight_disk,
		a_batch_below_the_log_start_shows_its_epoch,
		a_full_disk_leaves_no_hole_after_remote_records,
		an_old_local_segment_does_not_expire_the_remote_range,
		a_raised_log_start_is_durable_before_its_segments_go,
	};

	return claims("tiered", all, rk_countof(all), before, after);
}
