/* t_damage.c - crashes while damage is repaired, set aside or declared as a loss. */
#include "tests/storage/crash/crash.h"
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"
#include "storage/integrity/repair.h"
#include "storage/integrity/scrub.h"

#define SEGMENT "/d/t-0/00000000000000000004"

/* Flips a bit in the value of a record of the second segment. */
static void
damage(struct machine *m, int64_t offset)
{
	uint64_t pos = 100;

	for (int64_t i = 4; i < offset; i++)
		pos += (uint64_t)crash_batch(m, i).len;
	REQUIRE(m, sim_disk_flip(m->world.disk, SEGMENT ".log", 8 * pos));
	m->model.record[offset].damaged = true;
}

static void
step_done(void *arg, enum rk_err err)
{
	(void)arg;
	rk_assert(err == RK_OK);
}

/* Leaves a log that no recovery reads again, and that has no copies in the journal. */
static void
prepare_checkpointed(struct machine *m)
{
	crash_prepare(m, 14);
	m->armed = false;
	crash_stop(m);
	crash_recover(m);
	m->armed = true;
}

static struct st_damage
find_damage(struct machine *m)
{
	struct st_scrub *scrub = st_scrub_begin_segment(m->log, 4);

	REQUIRE(m, scrub != NULL);
	do {
		st_scrub_step(scrub, step_done, NULL);
		crash_settle(m);
	} while (!st_scrub_collect(scrub).over);
	st_scrub_free(scrub);
	REQUIRE(m, st_log_damage(m->log, 0) != NULL);
	return *st_log_damage(m->log, 0);
}

static void
check_damage_is_kept(struct machine *m)
{
	REQUIRE(m, crash_exists(m, rk_arena_print(&m->arena, SEGMENT ".log.%d.cut", crash_batch(m, 4).len).at));
}

SCENARIO(repair_in_place)
{
	prepare_checkpointed(m);
	damage(m, 5);
	struct st_damage range = find_damage(m);
	struct rk_str batch = crash_batch(m, 5);
	struct st_patch patch = { .batches = (const uint8_t *)batch.at, .len = (uint32_t)batch.len, .complete = true };
	MUST(m, st_log_repair(m->log, &range, patch));
	m->model.record[5].damaged = false;
	m->model.check = check_damage_is_kept;
}

static void
check_discarded(struct machine *m)
{
	struct rk_str got;

	MUST(m, st_log_load(m->log, 5, 14, 1, &m->arena, &got));
	REQUIRE(m, rk_str_eq(got, crash_batch(m, 6)));
}

static void
discard_damage(struct machine *m)
{
	struct st_damage range = find_damage(m);

	m->model.rules.compact = true; /* the other replica's cleaner has removed the batch */
	MUST(m, st_log_repair(m->log, &range, (struct st_patch){ .complete = true }));
	m->model.check = check_discarded;
}

SCENARIO(repair_by_rewriting)
{
	prepare_checkpointed(m);
	damage(m, 5);
	m->model.reorders = true;
	discard_damage(m);
}

/* Until the repair, a recovery would end the log at the damage. */
SCENARIO(repair_an_unsynced_segment)
{
	crash_prepare(m, 4);
	m->armed = false;
	crash_append(m, 10);
	damage(m, 5);
	m->armed = m->model.may_report_loss = true;
	discard_damage(m);
	crash_ends_at(m, 14);
}

SCENARIO(rebuild_lost_indexes)
{
	crash_prepare(m, 14);
	m->armed = false;
	crash_stop(m);
	MUST(m, rk_path_remove(m->env, SEGMENT ".index"));
	MUST(m, rk_path_remove(m->env, SEGMENT ".timeindex"));
	m->armed = true;
	crash_recover(m);
	crash_produce(m, 1);
}

SCENARIO(recovery_sets_damage_aside)
{
	crash_prepare_compacted(m, 14);
	st_dir_set_high(m->dir, CRASH_TOPIC, 0, 14);
	MUST(m, st_manifest_commit(m->dir));
	crash_kill(m);
	damage(m, 5);
	for (int offset = 6; offset < 14; offset++)
		m->model.record[offset].preserved = true;
	m->model.end_min = 5;
	m->model.loss_below = 14;
	m->model.may_report_loss = true;
	crash_recover(m);
	crash_produce(m, 1);
}

SCENARIO(recovery_finds_a_segment_missing)
{
	prepare_checkpointed(m);
	crash_kill(m);
	REQUIRE(m, sim_disk_move(m->world.disk, "/d/t-0/00000000000000000012.log", "/lost"));
	m->model.may_be_incomplete = true;
	m->model.end_min = 12;
	m->model.loss_below = 14;
	m->model.may_report_loss = true;
	crash_recover(m);
	crash_produce(m, 1);
}

static void
check_gap_is_skipped(struct machine *m)
{
	struct rk_str got;

	MUST(m, st_log_load(m->log, 5, st_log_end(m->log), 1, &m->arena, &got));
	REQUIRE(m, rk_str_eq(got, crash_batch(m, 8)));
}

SCENARIO(accept_a_shortened_segment)
{
	prepare_checkpointed(m);
	crash_kill(m);
	REQUIRE(m, sim_disk_shorten(m->world.disk, SEGMENT ".log", (uint64_t)crash_batch(m, 4).len + 100));
	for (int offset = 5; offset < 8; offset++)
		m->model.record[offset].removable = true;
	m->model.may_be_incomplete = true;
	m->model.check = check_gap_is_skipped;
	crash_recover(m);
	m->model.may_be_incomplete = false;
	crash_point(m);
}

static void
declare_loss(struct machine *m)
{
	m->model.may_report_loss = true;
	st_pledge_break(m->dir, "a test");
	m->model.must_report_loss = true;
}

/* The next process finds the same loss, and declares it again. */
SCENARIO(declare_a_loss)
{
	prepare_checkpointed(m);
	m->model.check = declare_loss;
	declare_loss(m);
}

SCENARIO(declare_on_a_full_disk)
{
	crash_prepare(m, 3);
	m->no_remove = true;
	sim_disk_faults(m->world.disk)->space_bytes = 1;
	declare_loss(m);
	sim_disk_faults(m->world.disk)->space_bytes = 0;
}

SCENARIO(declare_without_a_write)
{
	crash_prepare(m, 3);
	sim_disk_faults(m->world.disk)->write_eio = 1000000;
	declare_loss(m);
	sim_disk_faults(m->world.disk)->write_eio = 0;
}

SCENARIO(declare_without_a_write_or_a_removal)
{
	crash_prepare(m, 3);
	m->no_remove = true;
	sim_disk_faults(m->world.disk)->write_eio = 1000000;
	declare_loss(m);
	sim_disk_faults(m->world.disk)->write_eio = 0;
}

/* A missing copy would count as a loss. */
SCENARIO(replace_a_removed_copy_of_the_manifest)
{
	crash_prepare(m, 3);
	m->armed = false;
	MUST(m, rk_path_remove(m->env, "/d/rookery-manifest.0"));
	MUST(m, rk_dir_sync(m->env, "/d"));
	st_manifest_note(m->dir, NULL);
	MUST(m, st_manifest_commit(m->dir));
	m->armed = true;
	crash_point(m);
}

int
main(void)
{
	const TTest *all[] = { repair_in_place, repair_by_rewriting, repair_an_unsynced_segment,
		rebuild_lost_indexes, recovery_sets_damage_aside, recovery_finds_a_segment_missing, declare_a_loss,
		declare_on_a_full_disk, declare_without_a_write, declare_without_a_write_or_a_removal,
		replace_a_removed_copy_of_the_manifest, accept_a_shortened_segment };

	return claims("damage", all, rk_countof(all), NULL, NULL);
}
