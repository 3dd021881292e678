/* t_resume.c - the bytes that a start reads after a crash, and the resume points that bound them.
 *
 * The limit and the bound are a 64th of a node's. The journal is smaller still, because its zones do not scale.
 * Every read counts, also from the page cache. */
#include "base/limits/limit.h"
#include "protocol/batch.h"
#include "storage/dir/opening.h"
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"
#include "tests/claim.h"
#include "tests/sim/world/world.h"

enum { SCALE = 64, LIMIT = ST_CYCLE_BYTES / SCALE, JOURNAL = (128 << 20) / SCALE, BOUND = (256 << 20) / SCALE };
/* If the checkpoint falls behind, only the journal limits the records. Each is read up to five times. */
enum { OVERLOAD_BOUND = 5 * JOURNAL };
enum { LOGS_MAX = 100, VALUE_MAX = 16 << 10, PRODUCER = 7 };
#define RESUME_PATH "/d/" ST_FILE_RESUME_POINTS

static const struct st_meta meta = {.version = 1, .node_id = 1, .cluster_id = "x", .directory_id = {{9}}};
static struct rig {
	struct sim sim;
	struct sim_disk *disk;
	struct sim_world w;
	struct rk_world counting;
	const struct rk_world *plain;
	struct st_rules rules;
	struct st_dir *dir;
	struct st_opening at[LOGS_MAX];
	int64_t stable[LOGS_MAX]; /* at the last crash */
	uint32_t logs, value_bytes;
	bool follows, same_time, unordered, no_journal;
	uint64_t bytes_read, syncs, appended;
} g;

static enum rk_err
counted_read(struct rk_file *f, uint64_t pos, void *to, uint32_t len)
{
	g.bytes_read += len;
	return g.plain->file_read(f, pos, to, len);
}

static enum rk_err
counted_device_read(struct rk_file *f, uint64_t pos, void *to, uint32_t len)
{
	g.bytes_read += len;
	return g.plain->job_read_device(f, pos, to, len);
}

static void
counted_sync(struct rk_file *f, rk_done *done, void *arg)
{
	g.syncs++;
	g.plain->file_sync(f, done, arg);
}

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
	if (g.dir != NULL)
		st_dir_flush(g.dir);
}

static void
rest(void)
{
	st_dir_flush(g.dir);
	while (sim_run(&g.sim, INT64_MAX))
		;
}

static void
open_all(void)
{
	struct st_dir_opened how;

	g.bytes_read = 0;
	sim_world_begin(&g.w, &g);
	ck_assert_int_eq(st_dir_open(&g.w.env, "/d", &meta, &g.dir, &how), RK_OK);
	st_dir_journal(g.dir, g.no_journal ? 0 : JOURNAL);
	for (uint32_t i = 0; i < g.logs; i++)
		g.at[i] = (struct st_opening){g.dir, rk_lit("t"), (int32_t)i, how.clean, &g.rules, NULL, RK_OK};
	st_logs_open(g.at, g.logs);
}

static void
die(bool power)
{
	sim_world_crash(&g.w, true);
	for (uint32_t i = 0; i < g.logs; i++) {
		if (g.at[i].log != NULL)
			g.stable[i] = st_log_stable(g.at[i].log);
		st_log_free(g.at[i].log);
		g.at[i].log = NULL;
	}
	st_dir_free(g.dir);
	g.dir = NULL;
	sim_world_bury(&g.w);
	if (power)
		sim_disk_crash(g.disk);
}

/* One record. The batch depends only on its offset, which is also its sequence number. */
static struct rk_str
batch_at(struct rk_arena *a, int64_t offset)
{
	static char value[VALUE_MAX];
	int64_t ms = g.same_time || (g.unordered && offset % 3 != 0) ? 1000 : 1000 + offset;
	struct kp_build b;

	memset(value, 'v', g.value_bytes);
	kp_build_start(&b, a, offset, 0, ms);
	kp_build_add(&b, ms, RK_STR_NULL, (struct rk_str){value, (int32_t)g.value_bytes});
	return kp_build_end(&b, 0, PRODUCER, 0, (int32_t)offset);
}

/* The log has its records and its indexes, and recognizes a retry of each of the last five batches. */
static void
check_log(struct st_log *l)
{
	int64_t end = st_log_end(l), base, ms;
	struct st_stamp stamp;
	struct rk_arena a;
	struct rk_str got;

	rk_arena_init(&a, SIZE_MAX);
	for (int64_t i = rk_max(0, end - ST_BATCHES_KEPT); i < end; i++) {
		ck_assert_int_eq(st_producers_check(st_log_producers(l), batch_at(&a, i).at, &base, &ms),
		    RK_DUPLICATE_SEQUENCE_NUMBER);
		ck_assert_int_eq(base, i);
	}
	for (int64_t i = 0; i < end; i += 1 + end / 7) {
		ck_assert_int_eq(st_log_load(l, i, end, 1, &a, &got), RK_OK);
		ck_assert(rk_str_eq(got, batch_at(&a, i)));
		ck_assert_int_eq(st_log_find_time(l, 1000 + i, end, &stamp), RK_OK);
		ck_assert_int_eq(stamp.offset, g.same_time && i > 0 ? -1 : i);
	}
	ck_assert(!st_log_active(l)->rebuilt);
	rk_arena_free(&a);
}

/* Returns the bytes that were read until every log could take a record. */
static uint64_t
start(void)
{
	open_all();
	for (uint32_t i = 0; i < g.logs; i++) {
		ck_assert_int_eq(g.at[i].err, RK_OK);
		ck_assert_int_ge(st_log_end(g.at[i].log), g.stable[i]);
		ck_assert_ptr_nonnull(st_log_producers(g.at[i].log));
	}
	rest();
	uint64_t bytes = g.bytes_read;
	ck_assert(!st_pledge_broken(g.dir));
	for (uint32_t i = 0; i < g.logs; i++)
		check_log(g.at[i].log);
	return bytes;
}

static void
append(uint32_t log)
{
	struct st_log *l = g.at[log].log;
	struct st_appended out;
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	struct rk_str b = batch_at(&a, st_log_end(l));
	uint8_t *bytes = (uint8_t *)(uintptr_t)b.at;
	rk_assert((g.follows ? st_log_append_as_is(l, bytes, (uint32_t)b.len, 1000)
			     : st_log_append(l, bytes, (uint32_t)b.len, 0, 1000, &out)) == RK_OK);
	g.appended += (uint64_t)b.len;
	rk_arena_free(&a);
	if (!g.rules.cached)
		st_log_sync(l);
}

/* As producers with acks=all do, each log waits for its last batch. Checkpoints are left under way. */
static void
produce(uint32_t logs, uint64_t bytes)
{
	for (uint64_t until = g.appended + bytes; g.appended < until;) {
		for (uint32_t i = 0; i < logs; i++)
			append(i);
		st_dir_flush(g.dir);
		for (uint32_t i = 0; i < logs; i++)
			while (!g.rules.cached && st_log_stable(g.at[i].log) < st_log_end(g.at[i].log))
				rk_assert(sim_run(&g.sim, INT64_MAX));
		if (g.rules.cached)
			rest();
	}
}

static void
make_logs(uint32_t count)
{
	for (g.logs = 0; g.logs < count; g.logs++) {
		ck_assert_int_eq(st_log_create(g.dir, rk_lit("t"), (int32_t)g.logs, (struct rk_uuid){{1}}, &g.rules,
		    &g.at[g.logs].log), RK_OK);
		st_log_sync_files(g.at[g.logs].log);
	}
	rest();
}

static void
begin(void)
{
	static const struct sim_hooks hooks = {.flush = flush};

	g = (struct rig){.value_bytes = 500, .rules = {.segment_bytes = 1 << 30, .segment_ms = INT64_MAX / 2,
	    .segment_index_bytes = 10 << 20, .index_interval_bytes = 4096, .retention_bytes = -1, .retention_ms = -1,
	    .flush_messages = INT64_MAX, .flush_ms = INT64_MAX}};
	st_cycle_bytes = LIMIT;
	rk_say_to(say, NULL, RK_INFO);
	sim_start(&g.sim, 1);
	g.disk = sim_disk_new(&g.sim);
	sim_disk_faults(g.disk)->torn = 0;
	sim_world_init(&g.w, &g.sim, g.disk, NULL, &hooks);
	g.plain = g.w.env.world;
	g.counting = *g.plain;
	g.counting.file_read = g.counting.job_read = counted_read;
	g.counting.job_read_device = counted_device_read;
	g.counting.file_sync = counted_sync;
	g.w.env.world = &g.counting;
	ck_assert(rk_dir_make(&g.w.env, "/d") == RK_OK && rk_dir_sync(&g.w.env, "/") == RK_OK);
	open_all();
}

static void
end(void)
{
	die(false);
	sim_end(&g.sim);
	sim_disk_free(g.disk);
}

static bool
file_exists(void)
{
	return sim_disk_writable(g.disk, RESUME_PATH) == RK_OK;
}

static const struct shape {
	uint32_t logs, value_bytes, segment_bytes;
	bool follows, same_time, no_journal, overloads;
} shapes[] = {
    {.logs = 1, .value_bytes = VALUE_MAX, .no_journal = true},
    {.logs = 3, .value_bytes = 500},
    {.logs = 3, .value_bytes = 500, .follows = true},
    {.logs = 3, .value_bytes = 4000, .same_time = true},
    {.logs = 3, .value_bytes = 4000, .segment_bytes = 1 << 20},
    {.logs = LOGS_MAX, .value_bytes = 500, .overloads = true},
    {.logs = LOGS_MAX, .value_bytes = 500, .follows = true, .no_journal = true},
};

START_TEST(a_start_reads_no_more_than_the_bound)
{
	for (const struct shape *s = shapes; s < shapes + rk_countof(shapes); s++, end(), begin()) {
		g.value_bytes = s->value_bytes;
		g.follows = s->follows;
		g.same_time = s->same_time;
		g.rules.segment_bytes = s->segment_bytes > 0 ? s->segment_bytes : g.rules.segment_bytes;
		g.no_journal = s->no_journal;
		die(false);
		open_all();
		make_logs(s->logs);
		produce(s->logs, BOUND);
		for (uint32_t crash = 0; crash < 12; crash++) {
			produce(s->logs, LIMIT + crash % 6 * LIMIT / 6);
			die(crash % 2 == 1);
			ck_assert_uint_le(start(), s->overloads ? OVERLOAD_BOUND : BOUND);
		}
	}
}
END_TEST

START_TEST(recovery_points_alone_would_not_keep_the_bound)
{
	g.same_time = true;
	st_cycle_bytes = INT32_MAX;
	g.no_journal = true;
	g.w.disk_us = 100; /* so that no step is due by time */
	die(false);
	open_all();
	make_logs(3);
	produce(3, BOUND);
	ck_assert_int_eq(st_dir_save(g.dir), RK_OK);
	die(false);
	ck_assert_uint_gt(start(), BOUND);
}
END_TEST

START_TEST(with_write_caching_the_bound_is_larger)
{
	g.rules.cached = true;
	g.value_bytes = VALUE_MAX;
	make_logs(2);
	produce(2, 2 * VALUE_MAX); /* the manifest lists their first leader epoch */
	g.syncs = 0;
	produce(2, ST_CYCLE_CACHED * LIMIT / 2 * 9 / 10); /* the first of two logs is due after half a cycle */
	ck_assert_uint_eq(g.syncs, 0);
	produce(2, 3 * ST_CYCLE_CACHED * LIMIT);
	die(false);
	ck_assert_uint_le(start(), 2 * ST_CYCLE_CACHED * LIMIT + LIMIT);
}
END_TEST

START_TEST(a_busy_log_causes_few_syncs_and_none_of_idle_logs)
{
	make_logs(LOGS_MAX);
	produce(LOGS_MAX, 6000 * LOGS_MAX);
	produce(1, 2 * LIMIT);
	g.syncs = 0;
	g.value_bytes = RK_BLOCK - 200; /* the padding of a frame counts too */
	produce(1, 10 * LIMIT);
	ck_assert_uint_le(g.syncs, 14 * 8);
}
END_TEST

START_TEST(logs_that_are_idle_since_a_clean_stop_cost_little)
{
	g.same_time = true;
	st_cycle_bytes = INT32_MAX;
	make_logs(10);
	produce(10, BOUND);
	for (uint32_t i = 0; i < g.logs; i++) {
		while (i % 2 == 0 && !st_log_cool(g.at[i].log))
			rest();
		ck_assert_int_eq(st_log_close(g.at[i].log), RK_OK);
		g.at[i].log = NULL;
	}
	ck_assert_int_eq(st_dir_mark_clean(g.dir, 1), RK_OK);
	die(true);
	open_all();
	die(true);
	ck_assert_uint_le(start(), 10 * 8192 + ST_COPIES * (64 << 10));
}
END_TEST

static void
save_points(void)
{
	g.w.clock_ms += ST_CYCLE_MS;
	rest();
	ck_assert_int_eq(st_dir_save_later(g.dir), RK_OK);
	rest();
}

START_TEST(the_timer_brings_the_points_up_to_date)
{
	make_logs(3);
	produce(3, LIMIT / 8);
	ck_assert(!file_exists());
	save_points();
	die(true);
	(void)start();
	for (uint32_t i = 0; i < g.logs; i++)
		ck_assert_int_eq(st_resume_place(g.at[i].log->entry->resume).end, g.stable[i]);
}
END_TEST

static void
produce_until_saved(uint32_t logs)
{
	make_logs(logs);
	produce(logs, LIMIT * 3 / 2);
	rest();
	ck_assert(file_exists());
}

START_TEST(a_truncation_removes_the_file_before_it_returns)
{
	produce_until_saved(2);
	ck_assert_int_eq(st_log_truncate(g.at[0].log, 10), RK_OK);
	die(true);
	ck_assert(!file_exists());
	(void)start();
	ck_assert_int_eq(st_log_end(g.at[0].log), 10);
}
END_TEST

START_TEST(after_a_truncation_the_other_logs_keep_their_points)
{
	produce_until_saved(2);
	int64_t point = st_resume_place(g.at[1].log->entry->resume).end;
	ck_assert_int_eq(st_log_truncate(g.at[0].log, 10), RK_OK);
	rest();
	die(true);
	open_all();
	ck_assert_ptr_null(g.at[0].log->entry->resume);
	ck_assert_int_eq(st_resume_place(g.at[1].log->entry->resume).end, point);
}
END_TEST

START_TEST(a_new_log_does_not_inherit_the_point_of_a_deleted_one)
{
	produce_until_saved(1);
	ck_assert_int_eq(st_log_delete(g.at[0].log), RK_OK);
	ck_assert_int_eq(st_log_create(g.dir, rk_lit("t"), 0, (struct rk_uuid){{1}}, &g.rules, &g.at[0].log), RK_OK);
	ck_assert(!file_exists());
}
END_TEST

START_TEST(a_damaged_file_or_index_costs_only_time)
{
	static const char *const damaged[] = {RESUME_PATH, "/d/t-0/00000000000000000000.index",
	    "/d/t-0/00000000000000000000.timeindex"};

	for (uint32_t i = 0; i < 2 * rk_countof(damaged); i++, end(), begin()) {
		g.rules.index_interval_bytes = 1; /* so that the indexes have files */
		produce_until_saved(1);
		die(false);
		ck_assert(i % 2 == 0 ? sim_disk_zero(g.disk, damaged[i / 2], 48, UINT32_MAX)
				     : sim_disk_remove(g.disk, damaged[i / 2]) == RK_OK);
		(void)start();
	}
}
END_TEST

START_TEST(a_point_reads_no_file_and_samples_the_buffered_index_entries)
{
	g.rules.index_interval_bytes = 1;
	make_logs(1);
	struct st_log *l = g.at[0].log;
	struct st_segment *s = st_log_active(l);
	for (int i = 0; i < 2 * RK_DEFAULT_INDEX_BUFFER_ENTRIES; i++) {
		append(0);
		g.bytes_read = 0;
		struct st_resume_point *p = st_resume_make(l, s, false), *copy = st_resume_copy(g.dir, p->bytes, p->len);
		ck_assert(g.bytes_read == 0 && copy != NULL);
		ck_assert(i == 0 || memcmp(p->bytes + p->len - ST_TIMES, s->times.last, ST_TIMES) == 0);
		st_resume_free(g.dir, &p);
		st_resume_free(g.dir, &copy);
	}
	for (int crash = 0; crash < 6; crash++) {
		produce(1, 2 * LIMIT);
		die(crash % 2 == 1);
		(void)start();
	}
}
END_TEST

START_TEST(a_truncation_among_sampled_entries_keeps_the_largest_timestamp)
{
	struct st_stamp stamp;

	g.unordered = true;
	g.value_bytes = 5000;
	make_logs(1);
	while (st_log_active(g.at[0].log)->times.waiting < 4 * RK_DEFAULT_RESUME_INDEX_ENTRIES)
		produce(1, 1);
	save_points();
	die(false);
	open_all();
	rest();
	for (int64_t end = g.stable[0] - 1; end > g.stable[0] - 500; end--) {
		int64_t newest = (end - 1) / 3 * 3;
		ck_assert_int_eq(st_log_truncate(g.at[0].log, end), RK_OK);
		ck_assert_int_eq(st_log_find_time(g.at[0].log, 1000 + newest, end, &stamp), RK_OK);
		ck_assert_int_eq(stamp.offset, newest);
	}
}
END_TEST

static enum rk_err
no_space_for_times(struct rk_file *f, uint64_t pos, const void *from, uint32_t len)
{
	return f == st_log_active(g.at[0].log)->times.file ? RK_NO_SPACE : g.plain->file_write(f, pos, from, len);
}

START_TEST(a_time_index_that_lacks_its_closing_entry_is_removed)
{
	g.rules.index_interval_bytes = 1;
	make_logs(1);
	struct st_segment *s = st_log_active(g.at[0].log);
	while (s->times.waiting < RK_DEFAULT_INDEX_BUFFER_ENTRIES)
		append(0);
	g.rules.index_interval_bytes = 1 << 20;
	append(0);
	g.counting.file_write = no_space_for_times;
	ck_assert_int_eq(st_segment_finish(g.at[0].log, s), RK_NO_SPACE);
	ck_assert_int_eq(sim_disk_writable(g.disk, "/d/t-0/00000000000000000000.timeindex"), RK_NOT_FOUND);
}
END_TEST

START_TEST(a_malformed_point_is_rejected_or_harmless)
{
	uint8_t bytes[4096];

	produce_until_saved(1);
	uint32_t len = g.at[0].log->entry->resume->len;
	ck_assert_uint_le(len, sizeof bytes);
	memcpy(bytes, g.at[0].log->entry->resume->bytes, len);
	for (uint32_t i = 0; i < len; i++) {
		ck_assert_ptr_null(st_resume_copy(g.dir, bytes, i));
		bytes[i] ^= 0x80;
		struct st_resume_point *p = st_resume_copy(g.dir, bytes, len);
		ck_assert(p == NULL || i < 48 || i >= 72 || (i - 48) % 8 < 4); /* not for another length */
		st_resume_free(g.dir, &p);
		bytes[i] ^= 0x80;
	}
}
END_TEST

START_TEST(a_log_that_has_lost_the_batch_of_its_point_is_reported)
{
	produce_until_saved(1);
	uint32_t pos = st_resume_place(g.at[0].log->entry->resume).pos;
	die(false);
	ck_assert(sim_disk_shorten(g.disk, "/d/t-0/00000000000000000000.log", pos / 2));
	open_all();
	ck_assert_int_eq(g.at[0].err, RK_OK);
	ck_assert(st_pledge_broken(g.dir));
	check_log(g.at[0].log);
}
END_TEST

START_TEST(recovery_begins_at_an_index_entry_after_damage_between_the_points)
{
	produce_until_saved(1);
	save_points();
	st_cycle_bytes = INT32_MAX;
	struct st_resume_place point = st_resume_place(g.at[0].log->entry->resume);
	const struct st_segment *s = st_log_active(g.at[0].log);
	g.rules.index_interval_bytes = 1;
	for (int64_t had = s->offsets.written; s->offsets.written == had || s->times.written < s->offsets.written;)
		produce(1, 1); /* until the index files have later entries */
	st_log_sync_files(g.at[0].log);
	rest();
	ck_assert_int_eq(st_dir_save(g.dir), RK_OK);
	produce(1, 10000);
	ck_assert_int_eq(st_resume_place(g.at[0].log->entry->resume).end, point.end);
	ck_assert_int_lt(g.at[0].log->synced, st_log_stable(g.at[0].log));
	die(false);
	ck_assert(sim_disk_flip(g.disk, "/d/t-0/00000000000000000000.log", 8 * (point.pos + 3 * g.value_bytes / 2)));
	open_all();
	ck_assert_int_eq(g.at[0].err, RK_OK);
	ck_assert_int_eq(st_log_end(g.at[0].log), g.stable[0]);
	ck_assert(!st_pledge_broken(g.dir));
}
END_TEST

START_TEST(a_full_disk_only_postpones_the_file)
{
	struct sim_faults *f = sim_disk_faults(g.disk);

	make_logs(2);
	f->only = RESUME_PATH ST_FILE_DRAFT;
	f->enospc = 1000000;
	produce(2, 2 * LIMIT);
	rest();
	ck_assert(!file_exists() && !st_dir_failed(g.dir));
	f->enospc = 0;
	g.w.clock_ms += ST_FULL_RETRY_MS;
	rest();
	ck_assert(file_exists());
}
END_TEST

START_TEST(a_failed_sync_in_recovery_is_reported_for_its_own_log)
{
	struct sim_faults *f = sim_disk_faults(g.disk);

	produce_until_saved(3);
	produce(3, 10000);
	die(false);
	g.no_journal = true; /* or the start would sync no log */
	f->only = "/d/t-1";
	f->sync_eio = 1000000;
	open_all();
	ck_assert(g.at[0].err == RK_OK && g.at[1].err == RK_KAFKA_STORAGE_ERROR);
	ck_assert_int_eq(g.at[2].err, RK_KAFKA_STORAGE_ERROR); /* nothing becomes durable in a failed directory */
	ck_assert(g.at[1].log == NULL && st_dir_failed(g.dir));
	f->sync_eio = 0;
	die(false);
	(void)start();
	die(true);
	(void)start();
}
END_TEST

int
main(void)
{
	const TTest *const all[] = {a_start_reads_no_more_than_the_bound, recovery_points_alone_would_not_keep_the_bound,
	    with_write_caching_the_bound_is_larger, a_busy_log_causes_few_syncs_and_none_of_idle_logs,
	    logs_that_are_idle_since_a_clean_stop_cost_little, the_timer_brings_the_points_up_to_date,
	    a_truncation_removes_the_file_before_it_returns, after_a_truncation_the_other_logs_keep_their_points,
	    a_new_log_does_not_inherit_the_point_of_a_deleted_one, a_damaged_file_or_index_costs_only_time,
	    a_malformed_point_is_rejected_or_harmless, a_log_that_has_lost_the_batch_of_its_point_is_reported,
	    a_point_reads_no_file_and_samples_the_buffered_index_entries,
	    a_truncation_among_sampled_entries_keeps_the_largest_timestamp,
	    a_time_index_that_lacks_its_closing_entry_is_removed,
	    recovery_begins_at_an_index_entry_after_damage_between_the_points,
	    a_full_disk_only_postpones_the_file, a_failed_sync_in_recovery_is_reported_for_its_own_log};

	return claims("storage_resume", all, rk_countof(all), begin, end);
}
