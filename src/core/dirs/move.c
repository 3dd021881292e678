/* move.c - a partition moves from one directory of this node to another, while it is used.
 *
 * Its records are copied, batch by batch as they are, into a log that is called -future. When that has caught up, the
 * controller is told where the partition is going to lie (place.c); when the metadata says so, what was appended
 * meanwhile is copied and brought to stable storage, the new folder gets the partition's name, and only then the old
 * one goes. So at every moment a folder of the right name has all that was promised; a start that finds two of them
 * compares them (duplicate.c).
 *
 * The future log must hold exactly the partition's batches. So the cleaner pauses during a move, and a future log found
 * at start, which may have missed a compaction or a truncation, is compared with the partition before it is continued.
 *
 * Copying goes in small steps between the other events, with the next step's pages asked for ahead. It keeps
 * to the pace of both directories (replication/pace.h), and to the operator's throttle. */
#include "src/core/inside.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "base/logging/rare.h"
#include "src/core/partition/offsets.h"
#include "storage/dir/deletion.h"
#include "src/core/dirs/promised.h"
#include "storage/dir/pledge.h"
#include "storage/log/retired.h"
#include "storage/tiered/partial.h"

enum { AGAIN_MS = 1000 };

struct core_move {
	struct rk_list in;        /* in core->moves */
	struct core_partition *p;
	struct st_log *log;       /* NULL: not made, or not opened, yet */
	uint8_t dir;
	bool found;               /* it was there at start */
	bool unchecked;           /* and is open, but was not compared with the partition yet */
	bool near;                /* has caught up once: the controller is told */
	bool recopied;            /* it differed from the partition when it had caught up, and was begun again */
	int64_t since_sync;
	int64_t source_bytes;     /* at the last step; 0: there was none */
	int64_t not_before_ms;    /* it waits for the pace, the throttle, or for a file descriptor */
};

static struct core_move *
new_move(struct core_partition *p, uint8_t dir, bool found)
{
	struct core *c = core_of(p);
	struct core_move *m = rk_new(struct core_move);

	rk_assert(p->move == NULL && dir < c->dirs);
	*m = (struct core_move){.p = p, .dir = dir, .found = found};
	rk_list_add(&c->moves, &m->in);
	p->move = m;
	return m;
}

static void
free_move(struct core_move *m)
{
	rk_assert(m->p->move == m);
	m->p->move = NULL;
	rk_list_del(&m->in);
	rk_mem_put(m);
}

uint8_t
core_move_near(const struct core_partition *p)
{
	return p->move != NULL && p->move->near ? p->move->dir : CORE_DIRS_MAX;
}

bool
core_moving(const struct core_partition *p, uint32_t *dir, struct st_log **log)
{
	if (p->move == NULL)
		return false;
	*dir = p->move->dir;
	*log = p->move->log;
	return true;
}

/* The folder's name is gone for good: one that a loss of power brings back could be believed when the partition is
 * on its way there again. */
static void
remove_log(struct core *c, uint8_t dir, struct st_log *log)
{
	if (st_log_broken(log) || st_log_delete(log) != RK_OK)
		st_log_free(log);
	else if (rk_dir_sync(c->env, st_dir_path(c->dir[dir])) != RK_OK)
		st_dir_fail(c->dir[dir], "fsync failed after the removal of a partition");
}

/* Gives the move up, and with it what was copied. */
void
core_move_drop(struct core_partition *p)
{
	struct core *c = core_of(p);
	struct core_move *m = p->move;

	if (m == NULL)
		return;
	if (m->log != NULL) {
		st_log_watch(m->log, NULL, NULL);
		remove_log(c, m->dir, m->log);
	} else if (m->found) {
		(void)!st_dir_discard(c->dir[m->dir], p->topic->name, p->index);
	}
	RK_RARE("move: a move is cancelled");
	free_move(m);
	core_place(p);
	core_dirs_tick(c);
	core_cleaner_soon(c);
}

/* For a partition that stays. The metadata may name the destination for a while yet. A start that cannot read the
 * source must then still know that the replica has records. */
static void
cancel(struct core_move *m)
{
	if (m->near || m->p->told == m->dir) /* after an error, it is written when the disk has room */
		(void)!st_inventory_add_elsewhere(core_of(m->p)->dir[m->dir], core_replica_id(m->p));
	core_move_drop(m->p);
}

/* A directory has failed: what was copied there is lost. What was copied from there stays for the next start. */
void
core_move_lost(struct core_partition *p, uint8_t dir)
{
	struct core_move *m = p->move;

	if (m == NULL || m->dir != dir)
		return;
	if (m->log != NULL) {
		st_log_watch(m->log, NULL, NULL);
		st_log_free(m->log);
	}
	RK_RARE("move: the destination directory fails");
	rk_say(RK_ERROR, "Cancelled the move of %s-%d, which stays in %s: the destination log directory has failed.",
	    p->topic->name.at, p->index, st_dir_path(core_of(p)->dir[p->dir]));
	free_move(m);
	core_place(p);
	core_cleaner_soon(core_of(p));
}

static void
heard_stable(void *arg, struct st_log *log)
{
	struct core_move *m = arg;

	rk_assert(m->log == log);
	core_move_soon(m->p);
}

/* Opens the future log that was found at start. m->log stays NULL if it belonged to an earlier topic of that name. */
static enum rk_err
open_found(struct core_move *m)
{
	struct core_partition *p = m->p;
	struct core *c = core_of(p);
	struct rk_uuid id;
	enum rk_err err = st_log_open(
	    c->dir[m->dir], p->topic->name, p->index, c->clean[m->dir], &p->topic->rules, &m->log);

	if (err == RK_OK && (err = st_log_topic_id(m->log, &id)) != RK_OK) {
		st_log_free(m->log);
		m->log = NULL;
	}
	if (err != RK_OK)
		return err;
	m->found = false;
	if (rk_uuid_eq(id, p->topic->id))
		return RK_OK;
	RK_RARE("move: a future log belongs to an earlier topic");
	err = st_log_delete(m->log);
	if (err != RK_OK)
		st_log_free(m->log);
	m->log = NULL;
	return err;
}

/* Whether both logs have as many bytes for the offsets that the future log has reached. */
static bool
same_size(struct st_log *future, struct st_log *from)
{
	int64_t start = rk_max(st_log_local_start(from), st_log_local_start(future)), end = st_log_end(future);

	return st_log_bytes_between(future, start, end) == st_log_bytes_between(from, start, end);
}

static enum rk_err
copy_again(struct core_move *m, struct st_log *from)
{
	struct core_partition *p = m->p;

	rk_say(RK_INFO, "The future log of %s-%d in %s no longer matches the partition. Copying it again.",
	    p->topic->name.at, p->index, st_dir_path(core_of(p)->dir[m->dir]));
	return st_log_restart_like(m->log, from);
}

/* Keeps the committed records of a future log from an earlier run if they are still the partition's. Logs that have the
 * same leader epoch at an offset had the same records below it, and differ in size only if one was compacted. */
static enum rk_err
resume(struct core_move *m, struct st_log *from)
{
	enum rk_err err = m->found ? open_found(m) : RK_OK;

	m->unchecked = m->log != NULL;
	if (err == RK_OK && m->log != NULL)
		err = st_log_truncate(m->log, rk_min(m->p->high, st_log_end(m->log)));
	if (err != RK_OK || m->log == NULL)
		return err;
	int64_t last = st_log_end(m->log) - 1;
	bool same = st_log_start(m->log) <= st_log_start(from) && same_size(m->log, from)
		    && st_log_local_start(m->log) <= st_log_local_start(from)
		    && (last < st_log_start(from) || st_log_epoch_at(m->log, last) == st_log_epoch_at(from, last));
	if (same)
		RK_RARE("move: a future log is continued after a restart");
	err = same ? RK_OK : copy_again(m, from);
	m->unchecked = err != RK_OK;
	return err;
}

/* The log that is filled, at a place from where the partition's can be copied. */
static enum rk_err
ready(struct core_move *m, struct st_log *from)
{
	struct core_partition *p = m->p;
	enum rk_err err = m->found || m->unchecked ? resume(m, from) : RK_OK;

	if (err == RK_OK && m->log == NULL)
		err = st_log_create_future(core_of(p)->dir[m->dir], p->topic->name, p->index, p->topic->id,
		    &p->topic->rules, st_log_start(from), &m->log);
	if (err != RK_OK)
		return err;
	st_log_watch(m->log, heard_stable, m);
	if (st_log_end(m->log) < st_log_local_start(from)) {
		RK_RARE("move: the source's local log starts above the future log");
		return st_log_restart_like(m->log, from);
	}
	return st_log_truncate(m->log, rk_min(st_log_end(m->log), st_log_end(from)));
}

static enum rk_err
inherit_producers(struct core_move *m, struct st_log *from)
{
	bool begins = st_log_end(m->log) > 0 && st_log_start(m->log) == st_log_end(m->log);

	return begins ? st_log_inherit_producers(m->log, st_log_producers(from)) : RK_OK;
}

/* The first batch may begin below the start: records were deleted from its middle. */
static enum rk_err
take_in(struct core_move *m, struct st_log *from, struct rk_str batches)
{
	const uint8_t *at = (const uint8_t *)batches.at;
	enum rk_err err = RK_OK;

	for (int32_t i = 0; i < batches.len; i += (int32_t)kp_batch_bytes(at + i))
		if (kp_batch_check(at + i, (size_t)(batches.len - i)) != RK_OK)
			return RK_CORRUPT_MESSAGE;
	if (kp_batch_base(at) < st_log_end(m->log)) {
		RK_RARE("move: the first batch begins below the log start");
		err = st_log_truncate(m->log, kp_batch_base(at));
	}
	if (err == RK_OK)
		err = inherit_producers(m, from);
	if (err == RK_OK)
		err = st_log_append_as_is(m->log, at, (uint32_t)batches.len, rk_now(core_of(m->p)->env));
	if (err == RK_OK)
		err = st_log_set_start(m->log, rk_min(st_log_start(from), st_log_end(m->log)));
	st_log_replicated(m->log, m->p->high);
	rk_assert(err != RK_OK || st_log_end(m->log) <= st_log_end(from));
	return err;
}

/* Retention has deleted these segments in the source. Without this, a slow move would outgrow its partition. */
static void
delete_below_start(struct core_move *m)
{
	if (st_log_clean(m->log, st_log_start(m->log), 0) > 0)
		core_dirs_tick(core_of(m->p));
}

static int64_t
step_bytes(struct core_move *m)
{
	struct core *c = core_of(m->p);
	int64_t now = rk_now(c->env), out = core_pace_step(core_pace_of(m->p), &c->moves_steps, now);
	int64_t in = core_pace_step(&c->pace[m->dir], &c->moves_steps, now), most = rk_limit(MOVE_STEP_BYTES);

	return rk_min(rk_min(in, out), most);
}

static void
charge_step(struct core_move *m, struct st_log *from, int64_t bytes)
{
	struct core *c = core_of(m->p);
	struct core_steps in = c->moves_steps;
	int64_t size = st_log_bytes_known(from), gained = m->source_bytes > 0 ? size - m->source_bytes : 0;

	m->source_bytes = size;
	core_pace_charge(&c->pace[m->dir], &in, rk_now(c->env), bytes, gained);
	core_pace_charge(core_pace_of(m->p), &c->moves_steps, rk_now(c->env), bytes, gained);
	c->moves_steps.resume_ms = rk_max(c->moves_steps.resume_ms, in.resume_ms);
}

/* Copies at most one step; *copied 0: there is nothing more. */
static enum rk_err
copy(struct core_move *m, struct st_log *from, int64_t *copied)
{
	struct rk_arena a;
	struct rk_str batches;
	int64_t at = st_log_end(m->log), end = st_log_end(from);

	rk_assert(at <= end);
	*copied = 0;
	if (at == end)
		return RK_OK;
	rk_arena_init(&a, 0);
	a.limit = (size_t)INT32_MAX;
	enum rk_err err = st_log_load(from, at, end, (uint32_t)step_bytes(m), &a, &batches);
	if (err == RK_OK && batches.len > 0)
		err = take_in(m, from, batches);
	else if (err == RK_OK && (err = inherit_producers(m, from)) == RK_OK) /* compaction left nothing */
		err = st_log_leap(m->log, end);
	rk_limit_count(MOVE_STEP_BYTES, err == RK_OK && st_log_end(m->log) < end);
	*copied = rk_max(batches.len, 1);
	rk_arena_free(&a);
	charge_step(m, from, *copied);
	if (err == RK_OK)
		st_log_soon(from, st_log_end(m->log), 2 * RK_DEFAULT_MOVE_STEP_BYTES);
	return err;
}

static void
give_up(struct core_move *m, enum rk_err err)
{
	struct core_partition *p = m->p;
	struct core *c = core_of(p);

	if (st_dir_failed(c->dir[m->dir]) || st_dir_failed(c->dir[p->dir]))
		return; /* core_dirs_look is on its way */
	RK_RARE("move: a move fails");
	rk_say(RK_ERROR, "Failed to move %s-%d from %s to %s (%s). The replica stays in its log directory. Check both disks, "
	    "then request the move again.", p->topic->name.at, p->index, st_dir_path(c->dir[p->dir]),
	    st_dir_path(c->dir[m->dir]), rk_err_name(err));
	cancel(m);
}

/* The partition lies in the other directory from here on. */
static enum rk_err
swap(struct core_move *m, struct st_log *old)
{
	struct core_partition *p = m->p;
	struct core *c = core_of(p);
	struct st_log *fresh = m->log;
	uint8_t from = p->dir;

	rk_assert(st_log_end(fresh) == st_log_end(old) && st_log_stable(fresh) == st_log_end(fresh));
	enum rk_err err = st_log_set_start(m->log, st_log_start(old));
	st_log_claim(fresh);
	if (err == RK_OK)
		err = st_log_promote(fresh);
	if (err != RK_OK)
		return err;
	rk_assert(st_log_start(fresh) >= st_log_start(old) && m->dir != from);
	/* The last stable offset must not go back. Producer state from a snapshot lacks the transactions whose markers are
	 * not committed yet; the copy has replayed them. */
	if (st_log_producers(fresh) != NULL)
		st_producers_stable_up_to(st_log_producers(fresh), core_stable(p));
	st_log_watch(old, NULL, NULL);
	core_cleaner_forget(p);
	core_lies_in(p, m->dir);
	p->log = fresh;
	p->end_seen = -1;
	m->log = NULL;
	free_move(m);
	core_watch(p);
	remove_log(c, from, old);
	core_cached_soon(c);
	rk_say(RK_INFO, "Moved %s-%d to log directory %s from %s.", p->topic->name.at, p->index, st_dir_path(c->dir[p->dir]),
	    st_dir_path(c->dir[from]));
	core_place(p);
	core_offsets_moved(p);
	core_dirty(p);
	core_dirs_tick(c);
	core_advance(p);
	return RK_OK;
}

/* Has caught up. The last bytes are waited for: few, and once. */
static enum rk_err
finish(struct core_move *m, struct st_log *old)
{
	struct core_partition *p = m->p;

	rk_assert(st_log_end(m->log) == st_log_end(old));
	if (!m->near) {
		m->near = true;
		core_place(p);
	}
	if (p->told != m->dir && p->told != CORE_DIR_UNTOLD)
		return RK_OK; /* core_told looks again */
	if (rk_limit_exceeded(MOVE_FINAL_SYNC_BYTES,
	    st_log_bytes_between(m->log, st_log_stable(m->log), st_log_end(m->log)))) {
		st_log_sync(m->log);
		return RK_OK;
	}
	if (!same_size(m->log, old)) {
		if (m->recopied)
			return RK_CORRUPT_MESSAGE;
		m->recopied = true;
		core_move_soon(p);
		return copy_again(m, old);
	}
	enum rk_err err = inherit_producers(m, old);
	if (err == RK_OK)
		err = st_log_sync_now(m->log);
	return err == RK_OK ? swap(m, old) : err;
}

/* Bytes per second of all moves together; INT64_MAX: no limit. */
static int64_t
throttle(const struct core *c)
{
	return rk_max(c->conf->replica_alter_log_dirs_io_max_bytes_per_second, 1);
}

/* One step of one move; true: it wants another at once. */
static bool
step(struct core *c, struct core_move *m)
{
	struct core_partition *p = m->p;
	struct st_log *from;
	int64_t copied = 0, now = rk_now(c->env), rate = throttle(c);

	if (core_broken(p) || m->not_before_ms > now)
		return !core_broken(p);
	if (!core_cleaner_pause(p))
		return false; /* the end of its round wakes us */
	enum rk_err err = core_open(p, &from);
	if (err == RK_OK && from != NULL)
		err = ready(m, from);
	if (err == RK_OK && from != NULL)
		delete_below_start(m);
	if (err == RK_OK && from != NULL && rk_limit_reached(MOVE_SYNC_BYTES, m->since_sync / 2)) {
		if (st_log_stable(m->log) < st_log_end(m->log))
			return false; /* the disk is behind: its answer wakes us */
		m->since_sync = 0;
	}
	int64_t rest_ms = rk_max(c->moves_rest_ms, c->moves_steps.resume_ms); /* all moves share both */
	if (err == RK_OK && from != NULL && rest_ms > now && st_log_end(m->log) < st_log_end(from)) {
		m->not_before_ms = rest_ms;
		return true;
	}
	if (err == RK_OK && from != NULL)
		err = copy(m, from, &copied);
	if (err == RK_NO_DESCRIPTOR) {
		m->not_before_ms = now + AGAIN_MS;
		return true;
	}
	m->since_sync += copied;
	if (err == RK_OK && copied > 0 && m->since_sync % rk_limit(MOVE_SYNC_BYTES) < copied)
		st_log_sync(m->log);
	if (err == RK_OK && rate < INT64_MAX) {
		c->moves_rest_ms = rk_max(c->moves_rest_ms, now) + copied * 1000 / rate;
		c->moves_rate = rate;
	}
	if (err == RK_OK && from != NULL && st_log_end(m->log) == st_log_end(from)) {
		err = finish(m, from);
		copied = 0;
	}
	if (err != RK_OK)
		give_up(m, err);
	return err == RK_OK && copied > 0;
}

static void
fire(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, move_timer);
	int64_t at = INT64_MAX;

	rk_assert(c->magic == CORE_MAGIC && c->loaded);
	/* One step, of the first that has something to do; it then stands last. */
	for (uint32_t todo = rk_list_count(&c->moves); todo > 0 && at > now_ms; todo--) {
		struct core_move *m = rk_of(c->moves.next, struct core_move, in);
		const struct core_partition *p = m->p;
		rk_list_del(&m->in);
		rk_list_add(&c->moves, &m->in);
		if (step(c, m))
			at = rk_min(at, rk_max(m->not_before_ms, now_ms));
		else if (p->move == NULL) /* it has ended, which waits for the disks */
			at = now_ms;
	}
	if (at != INT64_MAX && c->move_timer.at_ms == INT64_MAX)
		rk_timer_set(c->timers, &c->move_timer, at);
}

/* The bytes that the throttle has not covered yet are charged at the new rate. */
void
core_moves_configured(struct core *c)
{
	int64_t now = rk_now(c->env), rate = throttle(c);

	if (c->moves_rest_ms <= now || rate == c->moves_rate)
		return;
	c->moves_rest_ms = now + (c->moves_rest_ms - now) * c->moves_rate / rate;
	c->moves_rate = rate;
	rk_list_each(&c->moves, n)
		rk_of(n, struct core_move, in)->not_before_ms = 0;
	if (!c->stopping) /* also without moves: a cancelled one has left the timer set */
		rk_timer_set(c->timers, &c->move_timer, now);
}

void
core_move_cut(struct core_partition *p, int64_t offset)
{
	struct core_move *m = p->move;

	if (m == NULL || m->log == NULL || st_log_end(m->log) <= offset)
		return;
	RK_RARE("move: a truncation cuts the future log");
	enum rk_err err = st_log_truncate(m->log, offset);
	if (err != RK_OK)
		give_up(m, err);
}

/* A log that is replaced forgets its producers. A future log that kept a prefix would bring them back. */
static void
before_rewind(void *arg, struct core_partition *p, int64_t offset)
{
	(void)arg;
	core_move_cut(p, offset);
}

/* A truncation can end below its offset. */
static void
on_rewind(void *arg, struct core_partition *p)
{
	(void)arg;
	core_move_cut(p, st_log_end(p->log));
}

/* --- start and stop */
void
core_move_found(struct core_partition *p, uint8_t dir)
{
	rk_assert(dir < core_of(p)->dirs);
	if (p->move == NULL)
		new_move(p, dir, true);
	else
		(void)!st_dir_discard(core_of(p)->dir[dir], p->topic->name, p->index);
}

/* Every directory is readable and none has the partition's folder: the future log is all that is left on this broker.
 * It may be incomplete, so the broker counts as one that lost records. */
static void
inherit(struct core_move *m)
{
	struct core_partition *p = m->p;
	struct core *c = core_of(p);
	enum rk_err err = open_found(m);

	if (err == RK_OK && m->log == NULL) {
		free_move(m);
		return;
	}
	RK_RARE("move: a future log replaces its missing source");
	st_pledge_break(c->dir[m->dir], "the source of a partition move into this directory is missing");
	if (err == RK_OK && p->topic->rules.tiered)
		err = st_log_set_partial(m->log, true);
	if (err == RK_OK)
		err = st_log_promote(m->log);
	if (err != RK_OK) {
		rk_say(RK_ERROR, "%s-%d was being moved to %s, but the source replica is missing and the copy cannot be used (%s). "
		    "The partition is offline on this broker. Check the disk, then restart the node.", p->topic->name.at, p->index,
		    st_dir_path(c->dir[m->dir]), rk_err_name(err));
		st_log_free(m->log);
		core_fail(p, CORE_OFFLINE);
		free_move(m);
		return;
	}
	rk_say(RK_WARN, "%s-%d was being moved to %s, but the source replica is missing. The copy, which ends at offset "
	    "%" PRId64 " and may be incomplete, is now the replica. If the source directory still exists, add it back to "
	    "log.dirs and restart the node.", p->topic->name.at, p->index, st_dir_path(c->dir[m->dir]), st_log_end(m->log));
	core_lies_in(p, m->dir);
	core_offsets_open(p, m->log);
	m->log = NULL;
	free_move(m);
	core_watch(p);
	core_place(p);
	core_advance(p);
}

/* The source may be in the directory that cannot be read. The future log is kept for the next start; it is recovered
 * now only so that its directory can be stopped cleanly. */
static void
suspend(struct core_move *m)
{
	struct core_partition *p = m->p;

	if (open_found(m) == RK_OK && m->log == NULL) {
		free_move(m);
		return;
	}
	RK_RARE("move: a future log's source is unreadable");
	rk_say(RK_ERROR, "%s-%d was being moved to %s from a log directory that cannot be read. The partition is offline on "
	    "this broker, and the partial copy is kept. Repair that directory and restart the node.", p->topic->name.at,
	    p->index, st_dir_path(core_of(p)->dir[m->dir]));
	core_fail(p, CORE_OFFLINE);
	core_place(p);
}

void
core_moves_load(struct core *c)
{
	bool unreadable = false;

	for (uint32_t d = 0; d < c->dirs; d++)
		unreadable |= st_dir_failed(c->dir[d]);
	rk_list_each_safe(&c->moves, n, next)
	{
		struct core_move *m = rk_of(n, struct core_move, in);
		if (m->p->found)
			continue; /* it goes on */
		if (unreadable)
			suspend(m);
		else
			inherit(m);
	}
}

void
core_move_close(struct core_partition *p)
{
	struct core_move *m = p->move;

	if (m == NULL)
		return;
	if (m->log != NULL) {
		st_log_watch(m->log, NULL, NULL);
		bool broken = st_log_broken(m->log);
		if (broken)
			st_log_free(m->log);
		if (broken || st_log_close(m->log) != RK_OK)
			rk_say(RK_WARN, "The future log of %s-%d was not closed cleanly. It is recovered at the next start.",
			    p->topic->name.at, p->index);
	}
	m->log = NULL;
	free_move(m);
}

void
core_move_free(struct core_partition *p)
{
	if (p->move == NULL)
		return;
	if (p->move->log != NULL)
		st_log_free(p->move->log);
	free_move(p->move);
}

void
core_moves_init(struct core *c)
{
	static const struct core_observer observer = { .before_rewind = before_rewind, .on_rewind = on_rewind };

	core_observe(c, CORE_OBSERVER_MOVES, &observer, NULL);
	rk_list_init(&c->moves);
	rk_list_init(&c->misplaced);
	rk_list_init(&c->placing);
	c->move_timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = fire, .work = RK_WORK_NODE};
}

/* --- what an administrator asks for */
enum rk_err
core_move(struct core *c, struct rk_str topic, int32_t index, struct rk_str path)
{
	enum { TAIL = 42 };
	struct core_partition *p;
	char digits[16];
	uint32_t d = 0;
	struct st_log *log;

	if (topic.len + snprintf(digits, sizeof digits, "%" PRId32, index) + TAIL > ST_FOLDER_NAME_MAX)
		return RK_INVALID_TOPIC_EXCEPTION;
	while (d < c->dirs && !rk_str_is(path, st_dir_path(c->dir[d])))
		d++;
	if (d == c->dirs)
		return RK_LOG_DIR_NOT_FOUND;
	if (st_dir_failed(c->dir[d]))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = core_find(c, false, (struct rk_uuid){{0}}, topic, index, &p);
	if (err != RK_OK) {
		if (c->dirs > 1 && topic.len > 0)
			core_preferred_set(&c->preferred, topic, index, (uint8_t)d);
		return err;
	}
	if (core_broken(p) || core_open(p, &log) != RK_OK)
		return RK_KAFKA_STORAGE_ERROR;
	if (p->dir != d && conf_cordoned(c->conf, st_dir_path(c->dir[d])))
		return RK_INVALID_REPLICA_ASSIGNMENT;
	if (p->move != NULL && p->move->dir != d)
		cancel(p->move);
	if (p->dir == d || p->move != NULL)
		return RK_OK;
	if (c->dirs_lost > 0)
		return RK_KAFKA_STORAGE_ERROR;
	c->moved_in |= UINT64_C(1) << d;
	if (log == NULL) { /* never written: nothing to copy, but its folder tells the next start where it is to lie */
		core_lies_in(p, (uint8_t)d);
		core_place(p);
		return core_log_for_write(p, &log) == RK_OK ? RK_OK : RK_KAFKA_STORAGE_ERROR;
	}
	err = ready(new_move(p, (uint8_t)d, false), log);
	if (err != RK_OK) {
		give_up(p->move, err);
		return RK_KAFKA_STORAGE_ERROR;
	}
	rk_say(RK_INFO, "Moving %s-%d from log directory %s to %s.", p->topic->name.at, p->index, st_dir_path(c->dir[p->dir]),
	    st_dir_path(c->dir[d]));
	core_move_soon(p);
	return RK_OK;
}

enum rk_err
core_moves_keep(struct core *c)
{
	enum rk_err err = RK_OK;

	rk_assert(c->magic == CORE_MAGIC && c->dirs <= CORE_DIRS_MAX);
	for (uint32_t d = 0; d < c->dirs; d++) {
		if ((c->moved_in >> d & 1) == 0 || rk_dir_sync(c->env, st_dir_path(c->dir[d])) == RK_OK)
			continue;
		st_dir_fail(c->dir[d], "fsync failed after a partition was moved into it");
		err = RK_KAFKA_STORAGE_ERROR;
	}
	c->moved_in = 0;
	return err;
}
