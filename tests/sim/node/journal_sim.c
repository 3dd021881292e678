/* journal_sim.c - logs that share a small journal, while the power goes, the process is killed and the disk fails.
 *
 *	journal_sim [--seeds A-B]
 *
 * What must hold: every record that a watcher heard to be stable is there after a start, and nothing that was cut off
 * or deleted; no start takes the journal for damaged, or reports a loss after a kill on a sound disk; a start that
 * lacks such a record after damage reports a loss, and saves the stable records that follow the damage; when the disk
 * rests, every watcher has heard of everything. */
#include "storage/dir/inventory.h"
#include "storage/dir/pledge.h"
#include "tests/sim/world/limits.h"
#include "tests/sim/world/resume.h"
#include "tests/storage/journal_help.h"

enum { STEPS = 600 };
static bool faulty, older_damage;
static uint64_t direct_writes, unsynced_starts, set_aside;
static uint64_t cuts, saved; /* of the power; records that the journal alone had then */

static int64_t
below(int64_t n)
{
	return sim_below(&shelf.sim, n);
}

static void
faults(bool on)
{
	struct sim_faults *f = sim_disk_faults(shelf.disk);

	f->sync_eio = on && faulty ? 4000 : 0;
	f->write_eio = on && faulty ? 1000 : 0;
	f->space_bytes = 0;
}

/* A full disk only delays the edit. */
static void
give_pledge(void)
{
	static const struct rk_uuid none, process = {{1}};
	struct sim_faults *f = sim_disk_faults(shelf.disk);

	f->enospc = faulty && below(10) == 0 ? 500000 : 0;
	(void)!st_pledge_give(shelf.dir, none, process, false);
	f->enospc = 0;
	rk_assert(st_manifest_commit(shelf.dir) == RK_OK && !shelf.dir->manifest->vital);
}

static void
start(void)
{
	faults(false);
	shelf.starts_full = faulty && below(10) == 0;
	rk_assert(shelf_start() == 0);
	shelf.starts_full = false;
	for (int i = 0; i < SHELF_LOGS; i++)
		unsynced_starts += shelf.at[i].log->copies != NULL;
	rk_assert(shelf.said[0] == '\0');
	rk_assert(faulty || shelf.dir->torn || !st_pledge_broken(shelf.dir));
	give_pledge();
	faults(true);
}

static void
die(bool power)
{
	cuts += power;
	for (int i = 0; power && i < SHELF_LOGS; i++)
		saved += (uint64_t)rk_max(0, shelf.at[i].told - shelf.at[i].log->synced);
	shelf_die(power);
	sim_disk_evict(shelf.disk, (uint32_t)below(3) * 400000);
	if (st_cycle_bytes != ST_CYCLE_BYTES && below(10) == 0) /* that may only cost time */
		(void)sim_disk_flip(shelf.disk, "/d/" ST_FILE_RESUME_POINTS, (uint64_t)below(1000));
	if (below(4) == 0)
		shelf.journal_bytes = (uint32_t)below(18) * 8192;
	start();
}

/* The process is killed, and then the last records of a log are damaged, or the journal is lost. */
static void
die_with_damage(struct shelved *s)
{
	const struct st_segment *last = st_log_active(s->log);
	int64_t kind = below(5), first = s->end - 2;
	bool tagged = s->log->copies != NULL && s->log->copies->segment == last->base;
	char path[PATH_MAX];

	if (first < rk_max(last->base, s->log->entry->recovery) || st_tail_in_use(s->log) || (kind == 2 && !tagged))
		return;
	uint64_t pos = last->bytes - (uint32_t)(s->batch[first].len + s->batch[first + 1].len);
	rk_assert(st_segment_path(s->log, last->base, ".log", path));
	bool to_end = kind == 4 && !shelf.rules.preallocate && last->bytes != shelf.rules.segment_bytes;
	shelf_die(false);
	if (to_end)
		rk_assert(sim_disk_zero(shelf.disk, path, pos, UINT32_MAX));
	else if (kind == 0)
		rk_assert(sim_disk_zero(shelf.disk, path, pos, (uint64_t)s->batch[first].len));
	else if (kind == 1)
		rk_assert(sim_disk_flip(shelf.disk, path, (pos + 8) * 8 + (uint64_t)below(32)));
	else
		(void)!sim_disk_remove(shelf.disk, kind == 2 ? path : SHELF_JOURNAL);
	rk_assert(shelf_start() == 0 || st_pledge_broken(shelf.dir));
	give_pledge();
}

/* A synced batch is damaged while the records after it may be in the journal alone. Only a kill leaves evidence of
 * every such loss. */
static void
die_with_older_damage(struct shelved *s, bool power)
{
	const struct st_segment *last = st_log_active(s->log);
	int64_t from = rk_max(last->base, s->log->entry->recovery), told = s->told;
	uint64_t pos = last->bytes;
	char path[PATH_MAX];

	if (from >= s->log->synced)
		return;
	int64_t damaged = from + below(s->log->synced - from);
	for (int64_t i = damaged + 1; i < s->end; i++)
		pos -= (uint64_t)s->batch[i].len;
	rk_assert(st_segment_path(s->log, last->base, ".log", path));
	shelf_die(power);
	rk_assert(sim_disk_flip(shelf.disk, path, (pos - 2) * 8));
	bool lost = shelf_start() > 0;
	rk_assert(power || !lost || st_pledge_broken(shelf.dir));
	for (int64_t i = rk_max(s->end, damaged + 1); st_pledge_broken(shelf.dir) && i < told; i++, set_aside++)
		rk_assert(shelf_has_saved(s, i));
	give_pledge();
}

static void
cut(struct shelved *s)
{
	int64_t to = rk_max(st_log_start(s->log), s->end - below(8));

	if (to == s->end)
		return;
	s->told = rk_min(s->told, to);
	if (st_log_truncate(s->log, to) == RK_OK)
		s->end = s->told = to;
}

static void
make_again(int log)
{
	faults(false);
	rk_assert(st_log_delete(shelf.at[log].log) == RK_OK && rk_dir_sync(&shelf.w.env, "/d") == RK_OK);
	shelf_make(log);
	faults(true);
}

static void
rest(void)
{
	shelf_rest();
	for (int i = 0; i < SHELF_LOGS; i++)
		rk_assert(st_dir_failed(shelf.dir) || faulty || shelf.at[i].told == shelf.at[i].end);
}

static void
append(int log, uint32_t bytes)
{
	enum rk_err err = shelf_append(log, bytes);

	rk_assert(err == RK_OK || err == RK_REQUEST_TIMED_OUT || faulty);
}

static void
seldom(int log)
{
	struct shelved *s = &shelf.at[log];
	int64_t what = below(16);

	if (what < 2) {
		cut(s);
	} else if (what < 4) {
		(void)st_log_cool(s->log);
	} else if (what < 6) {
		rk_assert(st_dir_save_later(shelf.dir) == RK_OK || faulty);
	} else if (what < 8) {
		(void)st_log_clean(s->log, s->told, 1000);
	} else if (what < 9) {
		make_again(log);
	} else if (what < 10) {
		append(log, below(8) == 0 ? 170000 : 20000);
	} else if (what < 12 && faulty) {
		sim_disk_faults(shelf.disk)->space_bytes = below(2) * (sim_disk_used(shelf.disk) + below(9000));
	} else if (what < 11) {
		shelf_stop();
		start();
	} else if (what < 12 && s->log->hot != NULL && !shelf.dir->manifest->state.torn) {
		!older_damage || below(2) == 0 ? die_with_damage(s) : die_with_older_damage(s, below(2) == 0);
	} else {
		die(what > 12);
	}
}

static void
history(uint64_t seed, bool direct)
{
	shelf_begin(seed, (uint32_t)(1 + seed % 17) * 8192);
	if (direct) {
		shelf_use_buffers(sim_buffers_of(seed));
	}
	sim_limits_draw(seed);
	sim_resume_limits_of(direct ? seed : 0);
	faulty = seed % 3 == 0;
	older_damage = direct;
	sim_disk_faults(shelf.disk)->torn = (uint32_t)below(3) * 300000;
	shelf.rules.segment_bytes = 8000 + below(100000);
	shelf.rules.preallocate = below(6) == 0;
	shelf.rules.compact = below(5) == 0;
	shelf.rules.delete_old = true;
	shelf.rules.retention_bytes = below(30000);
	faults(true);
	for (int i = 0; i < STEPS; i++) {
		int64_t what = below(100);
		int log = (int)below(SHELF_LOGS);
		for (int k = 0; k < SHELF_LOGS; k++) /* as a broker does, so that the manifest lists the segments */
			st_log_claim(shelf.at[k].log);
		if (what < 40)
			append(log, (uint32_t)below(2000));
		else if (what < 50)
			shelf_flush();
		else if (what < 92)
			(void)sim_run(&shelf.sim, INT64_MAX);
		else if (what < 97)
			rest();
		else
			seldom(log);
		if (st_dir_failed(shelf.dir))
			die(below(3) == 0);
	}
	die(true);
	direct_writes += shelf.w.direct_writes;
	shelf_end();
}

int
main(int argc, char **argv)
{
	uint64_t from = 1, to = 300;

	if (argc == 3 && strcmp(argv[1], "--seeds") == 0) {
		sim_seeds(argv[2], &from, &to);
	} else if (argc != 1) {
		fprintf(stderr, "usage: journal_sim [--seeds A-B]\n");
		return 2;
	}
	for (uint64_t seed = from; seed <= to; seed++) {
		rk_event("seed", (int64_t)seed, 0);
		history(seed, true);
	}
	if (argc == 1) {
		history(21691, false); /* a write torn behind its secret made an old one look new, and the journal damaged */
		history(59412, false); /* a segment that a truncation had removed came back, behind a hole in a compacted log */
	}
	printf("%" PRIu64 " power cuts, %" PRIu64 " direct writes, %" PRIu64 " logs served without a sync, %" PRIu64
	    " records came back from the journal, %" PRIu64 " were set aside after damage, none was lost\n",
	    cuts, direct_writes, unsynced_starts, saved, set_aside);
	return ((saved == 0 || direct_writes == 0 || unsynced_starts == 0) && to - from > 10)
	    || (set_aside == 0 && to - from > 250);
}
