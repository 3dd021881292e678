/* t_log_ops.c - crashes during the operations that change a log's segments. */
#include "tests/storage/crash/crash.h"
#include "storage/integrity/aside.h"
#include "storage/log/log_in.h"
#include "storage/integrity/rebuild.h"
#include "storage/log/log_in.h"
#include "storage/log/compact.h"
#include "storage/tiered/partial.h"
#include "storage/tiered/tiered.h"

SCENARIO(create_and_append)
{
	crash_prepare(m, 0);
	crash_create(m);
	crash_produce(m, 2);
}

SCENARIO(roll_in_a_new_epoch)
{
	crash_prepare(m, 11);
	crash_append(m, 1);
	m->model.epoch++;
	crash_produce(m, 2);
}

SCENARIO(roll_preallocated)
{
	crash_prepare(m, 12);
	m->model.rules.preallocate = true;
	crash_append(m, 4);
	crash_produce(m, 1);
}

/* Kafka would take the lost end of a segment for the work of the cleaner. */
SCENARIO(roll_a_compacted_log)
{
	crash_prepare(m, 3);
	m->model.rules.compact = true;
	crash_append(m, 2);
	m->model.end_min = 4;
}

SCENARIO(roll_for_an_upload)
{
	crash_prepare(m, 2);
	crash_append(m, 1);
	st_log_roll_active(m->log);
	crash_settle(m);
	crash_ends_at(m, 3);
}

SCENARIO(flush_by_count_and_age)
{
	crash_prepare(m, 13);
	m->model.rules.flush_messages = 2;
	crash_append(m, 2);
	crash_settle(m);
	crash_ends_at(m, 15);
	m->model.rules.flush_ms = 1;
	crash_append(m, 1);
	st_log_flush(m->log, rk_now(m->env) + 2);
	crash_settle(m);
	crash_ends_at(m, 16);
}

static void
truncate_to(struct machine *m, int64_t offset)
{
	m->model.end_min = offset;
	MUST(m, st_log_truncate(m->log, offset));
	crash_ends_at(m, offset);
}

SCENARIO(truncate_in_the_active_segment)
{
	crash_prepare(m, 16);
	truncate_to(m, 14);
	crash_produce(m, 1);
}

SCENARIO(truncate_below_the_checkpoint)
{
	crash_prepare(m, 15);
	MUST(m, st_dir_save(m->dir));
	truncate_to(m, 6);
	crash_produce(m, 3);
}

/* The power fails while the file system clears the page in which the segment will end. */
SCENARIO(truncate_with_a_torn_page)
{
	crash_prepare(m, 4);
	MUST(m, st_log_sync_now(m->log));
	m->armed = false;
	st_log_cut_begins(m->log);
	st_account_cut(m->log, 1);
	MUST(m, st_manifest_settle(m->dir));
	crash_kill(m);
	REQUIRE(m, sim_disk_zero(m->world.disk, "/d/t-0/00000000000000000000.log", (uint64_t)crash_batch(m, 0).len, 100));
	sim_disk_crash(m->world.disk);
	m->model.end_min = 1;
	m->armed = true;
	crash_recover(m);
}

SCENARIO(truncate_a_compacted_log)
{
	crash_prepare_compacted(m, 10);
	truncate_to(m, 2);
}

static void
restart_at(struct machine *m, int64_t offset, bool aside)
{
	int64_t bytes;

	m->model.end_min = 0;
	m->model.start_max = m->model.end_max = offset;
	MUST(m, aside ? st_log_restart_aside(m->log, offset, &bytes) : st_log_restart(m->log, offset));
	m->model.start_min = offset;
	crash_ends_at(m, offset);
	crash_produce(m, 1);
}

SCENARIO(restart_at_an_offset)
{
	crash_prepare(m, 11);
	restart_at(m, 30, false);
}

static void
has_no_remote_range(struct machine *m)
{
	REQUIRE(m, st_log_local_start(m->log) == st_log_start(m->log));
	REQUIRE(m, st_log_end(m->log) != 30 || st_log_record_epoch(m->log) == -1);
}

SCENARIO(restart_a_tiered_log)
{
	crash_prepare(m, 11);
	m->model.rules.tiered = m->model.rules.maybe_tiered = true;
	m->model.check = has_no_remote_range;
	restart_at(m, 30, false);
}

static void
preserve(struct machine *m, int64_t first, int64_t end)
{
	for (int64_t offset = first; offset < end; offset++)
		m->model.record[offset].preserved = true;
}

SCENARIO(set_aside_everything)
{
	crash_prepare(m, 11);
	preserve(m, 0, 11);
	restart_at(m, 30, true);
}

static void
set_aside_from(struct machine *m, int64_t offset)
{
	int64_t bytes;

	crash_prepare(m, 15);
	preserve(m, offset, 15);
	crash_append(m, 1);
	m->model.end_min = offset;
	MUST(m, st_log_truncate_aside(m->log, offset, &bytes));
	preserve(m, offset, 16);
	crash_ends_at(m, offset);
}

SCENARIO(set_aside_segments)
{
	set_aside_from(m, 6);
}

SCENARIO(set_aside_a_tail)
{
	set_aside_from(m, 13);
}

SCENARIO(set_aside_in_a_compacted_log)
{
	int64_t bytes;

	crash_prepare_compacted(m, 10);
	preserve(m, 2, 10);
	m->model.end_min = 2;
	m->model.reorders = m->model.may_report_loss = true; /* a rename may overtake the marker of the truncation */
	MUST(m, st_log_truncate_aside(m->log, 2, &bytes));
}

SCENARIO(leap_over_a_gap)
{
	crash_prepare(m, 10);
	crash_append(m, 1);
	m->model.end_max = 20;
	MUST(m, st_log_leap(m->log, 20));
	crash_ends_at(m, 20);
	crash_produce(m, 1);
}

SCENARIO(retention_deletes_every_segment)
{
	crash_prepare(m, 11);
	m->model.rules.delete_old = true;
	m->model.rules.retention_ms = 1;
	m->model.start_max = 11;
	for (int pass = 0; pass < 2; pass++) {
		(void)st_log_clean(m->log, 11, rk_wall(m->env));
		crash_settle(m);
	}
	REQUIRE(m, st_log_start(m->log) == 11);
	(void)st_dir_tick(m->dir, rk_now(m->env));
	crash_produce(m, 1);
}

static void
step_done(void *arg, enum rk_err err)
{
	*(enum rk_err *)arg = err;
}

/* Merges the first three segments, in which only the last record of each key stays. */
static struct st_compact *
begin_compaction(struct machine *m)
{
	static const struct st_compact_rules rules = { .max_lag_ms = INT64_MAX, .table_bytes = 4096, .table_full = 0.9,
		.slice_bytes = 1 << 20, .high = 15 };
	struct st_dirty dirty;

	crash_prepare(m, 15);
	MUST(m, st_log_sync_now(m->log));
	m->model.rules.compact = true;
	m->model.rules.segment_bytes = 4000;
	MUST(m, st_compact_look(m->log, &rules, 15, rk_wall(m->env), &dirty));
	for (int64_t offset = 0; offset < dirty.end - CRASH_KEYS; offset++)
		m->model.record[offset].removable = true;
	return st_compact_begin(m->log, &rules, &dirty, rk_wall(m->env));
}

SCENARIO(compact_segments)
{
	struct st_compact *c = begin_compaction(m);

	m->model.reorders = true;
	while (!st_compact_over(c)) {
		enum rk_err err = RK_REQUEST_TIMED_OUT;
		st_compact_step(c, step_done, &err);
		crash_settle(m);
		MUST(m, err);
	}
	REQUIRE(m, st_compact_end(c).records_kept == CRASH_KEYS);
	m->model.reorders = false;
	crash_produce(m, 1);
}

SCENARIO(abandon_a_compaction)
{
	struct st_compact *c = begin_compaction(m);

	m->world.no_folders = true; /* it fails when its .swap files are ready */
	for (enum rk_err err = RK_OK; err == RK_OK; crash_settle(m))
		st_compact_step(c, step_done, &err);
	REQUIRE(m, st_compact_end(c).err != RK_OK);
	for (int offset = 0; offset < CRASH_OFFSETS; offset++)
		m->model.record[offset].removable = false;
}

SCENARIO(tiered_log_drops_a_local_segment)
{
	crash_prepare(m, 3);
	m->model.rules.tiered = m->model.rules.maybe_tiered = true;
	MUST(m, st_dir_save(m->dir));
	crash_append(m, 2);
	REQUIRE(m, !st_log_delete_first(m->log));
	crash_settle(m);
	MUST(m, rk_path_remove(m->env, "/d/t-0/00000000000000000004.snapshot"));
	REQUIRE(m, st_log_delete_first(m->log));
	truncate_to(m, 4);
}

#define REBUILD_MARKER "/d/t-0/00000000000000000030.00000000000000000020.rebuild.cleaned"

static void
is_old_or_rebuilt(struct machine *m)
{
	int64_t start = st_log_start(m->log), end = st_log_end(m->log);

	REQUIRE(m, (start == 0 && end >= 3 && end < 20) || (start == 20 && end >= 30));
}

/* Ten remote records. The caller frees the epochs. */
static struct st_rebuild
plan_rebuild(struct machine *m, int64_t start, struct st_epochs *epochs)
{
	struct st_producers *producers = st_producers_new();
	struct st_rebuild b = { .start = start, .end = start + 10, .epochs = epochs };
	struct rk_str more;

	m->model.rules.tiered = m->model.rules.maybe_tiered = true;
	m->model.record[b.end - 1].epoch = ++m->model.epoch;
	struct rk_str last = crash_batch(m, b.end - 1);
	(void)st_producers_note(producers, last.at, (size_t)last.len, NULL);
	st_producers_write(producers, &m->arena, &b.producers, &more);
	st_producers_free(producers);
	st_epochs_begin(epochs, m->model.epoch, start);
	m->model.start_max = start;
	m->model.end_max = b.end;
	m->model.reorders = true;
	return b;
}

static void
rebuild_at(struct machine *m, int64_t start, bool sets_aside)
{
	struct st_epochs epochs = { 0 };
	struct st_rebuild b = plan_rebuild(m, start, &epochs);
	int64_t bytes;

	if (sets_aside)
		MUST(m, st_log_rebuild_aside(m->log, &b, &bytes));
	else
		MUST(m, st_log_rebuild(m->log, b.start, b.end, &epochs, b.producers));
	st_epochs_free(&epochs);
}

static void
rebuild(struct machine *m, bool sets_aside)
{
	crash_prepare(m, 3);
	for (int offset = 0; offset < 3; offset++)
		m->model.record[offset].preserved = sets_aside;
	m->model.check = is_old_or_rebuilt;
	rebuild_at(m, 20, sets_aside);
	m->model.start_min = 20;
	crash_ends_at(m, 30);
	m->model.epoch--; /* a new epoch would sync the folder */
	crash_produce(m, 1);
}

SCENARIO(tiered_log_is_rebuilt)
{
	rebuild(m, false);
}

SCENARIO(tiered_log_is_set_aside)
{
	rebuild(m, true);
}

/* No record is truncated, which would sync the folder. */
SCENARIO(remote_log_is_rebuilt)
{
	crash_prepare(m, 3);
	m->armed = false;
	rebuild_at(m, 20, false);
	m->model.start_min = 20;
	crash_ends_at(m, 30);
	m->armed = true;
	rebuild_at(m, 40, false);
}

static void
is_unmixed(struct machine *m)
{
	REQUIRE(m, !crash_exists(m, "/d/t-0/00000000000000000000.log") || !crash_exists(m, REBUILD_MARKER)
	    || crash_exists(m, "/d/t-0/rebuild-epochs.tmp"));
}

/* Kafka does not complete a rebuild. */
SCENARIO(old_segments_never_get_new_epochs)
{
	crash_prepare(m, 3);
	m->model.no_logs = true;
	m->model.check = is_unmixed;
	rebuild_at(m, 20, false);
}

SCENARIO(rebuild_is_killed_with_an_unsynced_marker)
{
	struct st_epochs epochs = { 0 };
	struct rk_file *marker;

	crash_prepare(m, 3);
	m->armed = false;
	struct st_rebuild b = plan_rebuild(m, 20, &epochs);
	MUST(m, st_log_sync_wait(m->log));
	st_account_cut(m->log, 0);
	st_log_cut_begins(m->log);
	MUST(m, st_manifest_settle(m->dir));
	MUST(m, st_rebuild_commit(m->log, &b));
	st_epochs_free(&epochs);
	MUST(m, st_rebuild_remove_marker(m->log, b.start, b.end));
	MUST(m, rk_file_open(m->env, REBUILD_MARKER, RK_OPEN_CREATE, &marker));
	rk_file_drop(marker);
	crash_kill(m);
	m->model.check = is_old_or_rebuilt;
	m->armed = true;
	crash_recover(m);
}

static void
is_partial(struct machine *m)
{
	bool partial;

	MUST(m, st_log_is_partial(m->log, &partial));
	REQUIRE(m, partial);
}

SCENARIO(tiered_log_is_marked_partial)
{
	crash_prepare(m, 3);
	MUST(m, st_log_set_partial(m->log, true));
	m->model.check = is_partial;
}

int
main(void)
{
	const TTest *all[] = { create_and_append, roll_in_a_new_epoch, roll_preallocated, roll_a_compacted_log,
		roll_for_an_upload, flush_by_count_and_age, truncate_in_the_active_segment,
		truncate_below_the_checkpoint, truncate_with_a_torn_page, truncate_a_compacted_log,
		restart_at_an_offset, restart_a_tiered_log, set_aside_everything, set_aside_segments, set_aside_a_tail,
		set_aside_in_a_compacted_log, leap_over_a_gap, retention_deletes_every_segment, compact_segments,
		abandon_a_compaction, tiered_log_drops_a_local_segment, tiered_log_is_rebuilt, tiered_log_is_set_aside,
		remote_log_is_rebuilt, old_segments_never_get_new_epochs, rebuild_is_killed_with_an_unsynced_marker,
		tiered_log_is_marked_partial };

	return claims("log_ops", all, rk_countof(all), NULL, NULL);
}
