/* upkeep.c - what is done now and then: checkpoints, retention, the expiration of producers, deleted folders,
 * flush.ms. Each has a timer that runs only while there is something for it to do. */
#include "base/formats/clock.h"
#include "base/limits/limit.h"
#include "base/sched/sched.h"
#include "src/core/inside.h"
#include "src/core/partition/mark.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/follow.h"
#include "src/core/replication/mirror.h"
#include "src/core/dirs/promised.h"
#include "src/core/dirs/relief.h"
#include "src/core/dirs/incomplete.h"
#include "storage/commit/progress.h"
#include "storage/manifest/check.h"

enum { CLEAN_STEP_MS = 25, ALL_MS = 60000 };

static void
complain(struct core *c, uint32_t dir, enum rk_err err)
{
	rk_say(RK_ERROR,
	    "Failed to write the manifest in %s (%s). Check the disk and its free space.",
	    st_dir_path(c->dir[dir]), rk_err_name(err));
}

/* Of a log that was not opened, the high watermark is as the manifest had it. */
static void
note_highs(struct core *c)
{
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			struct core_partition *p = t->partition[i];
			if (p != NULL && (p->log != NULL || p->found))
				st_dir_set_high(c->dir[p->dir], t->name, p->index, p->high);
		}
}

enum rk_err
core_points_write(struct core *c)
{
	enum rk_err worst = RK_OK;

	rk_assert(c->magic == CORE_MAGIC);
	note_highs(c);
	for (uint32_t d = 0; c->loaded && d < c->dirs; d++) {
		if (st_dir_failed(c->dir[d]))
			continue;
		enum rk_err err = st_dir_save(c->dir[d]);
		if (err == RK_OK)
			continue;
		complain(c, d, err);
		worst = err;
	}
	return worst;
}

/* Log starts may be on stable storage now, which leaders may wait to hear. */
static void
tell_starts(struct core *c)
{
	rk_assert(c->loaded && !c->stopping);
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++)
			if (t->partition[i] != NULL && t->partition[i]->follow != NULL)
				core_follow_kept(t->partition[i]);
}

static void
fire_points(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, points);

	rk_assert(c->magic == CORE_MAGIC && c->loaded);
	c->points_soon = false;
	core_incomplete_probe(c);
	note_highs(c);
	if (now_ms - c->all_points_ms < ALL_MS) { /* the recovery points follow, changed or not */
		rk_timer_set(c->timers, timer, c->all_points_ms + ALL_MS);
		return;
	}
	c->all_points_ms = now_ms;
	for (uint32_t d = 0; d < c->dirs; d++) {
		enum rk_err err = st_dir_failed(c->dir[d]) ? RK_OK : st_dir_is_stalled(c->dir[d]) ? RK_REQUEST_TIMED_OUT
												: st_dir_save_later(c->dir[d]);
		if (err != RK_OK)
			rk_timer_set(c->timers, timer, now_ms + ALL_MS);
		if (err != RK_OK && err != RK_REQUEST_TIMED_OUT)
			complain(c, d, err);
	}
	tell_starts(c);
}

/* --- retention and the expiration of producers */

/* Continues a round over the partitions that have a log or verification guards.
 * Returns the time of the next call: soon, after interval_ms if the round is complete, or INT64_MAX if there
 * are no such partitions. */
static int64_t
visit_some(struct core *c, struct core_cursor *at, uint32_t most,
    void (*visit)(struct core *, struct core_partition *), int64_t now_ms, int64_t interval_ms)
{
	struct rk_slice slice = { 0 };
	struct core_partition *p;

	rk_assert(c->magic == CORE_MAGIC && !c->stopping);
	for (uint32_t done = 0; (p = core_cursor_next(c, at)) != NULL;) {
		if (p->log == NULL && !p->found && p->guards == NULL)
			continue;
		visit(c, p);
		at->visited++;
		if (rk_limit_count(RETENTION_PARTITIONS, ++done == most) || !rk_slice_more(c->timers, &slice, RK_WORK_NODE))
			return now_ms + CLEAN_STEP_MS;
	}
	bool any = at->visited > 0;
	*at = (struct core_cursor){ 0 };
	return any ? rk_after(now_ms, interval_ms) : INT64_MAX;
}

static void
clean_one(struct core *c, struct core_partition *p)
{
	struct st_log *log;

	if (core_open(p, &log) != RK_OK || log == NULL || core_broken(p))
		return;
	if (p->mirror != NULL && !c->stopping && !c->configs_outdated)
		(void)core_raise_start(p, core_mirror_retained_start(p), CORE_DELETE_SEGMENTS);
	core_apply_retention(p);
	(void)st_log_probe(log);
	/* A closed log forgets the transactions whose markers are above the high watermark. A waiting fetch would
	 * open all its logs again in one turn, to build its response. */
	if (st_log_end(log) == p->end_seen && p->high == p->end_seen && rk_list_empty(&p->fetches))
		(void)st_log_cool(log);
	p->end_seen = st_log_end(log);
}

static void
fire_clean(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, clean_timer);
	int64_t at = visit_some(c, &c->clean_cursor, (uint32_t)rk_limit(RETENTION_PARTITIONS), clean_one, now_ms,
	    c->conf->log_retention_check_interval_ms);

	if (at != INT64_MAX)
		rk_timer_set(c->timers, timer, at);
}

/* Reads no file. A log that is not open yet catches up in core_open. */
static void
expire_one(struct core *c, struct core_partition *p)
{
	core_guards_expire(p, rk_now(c->env), c->conf->producer_id_expiration_ms);
	if (p->log != NULL && !core_broken(p) && c->expiry_wall_ms > 0)
		st_log_expire_producers(p->log, c->expiry_wall_ms, c->conf->producer_id_expiration_ms);
}

static void
fire_expiry(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, expiry_timer);

	if (c->expiry_cursor.visited == 0)
		c->expiry_wall_ms = rk_expiry_date(c->env);
	int64_t at = visit_some(c, &c->expiry_cursor, UINT32_MAX, expire_one, now_ms,
	    c->conf->producer_id_expiration_check_interval_ms);
	if (at != INT64_MAX)
		rk_timer_set(c->timers, timer, at);
}

void
core_upkeep_changed(struct core *c)
{
	core_clean_soon(c);
	core_cleaner_configured(c);
	core_moves_configured(c);
	core_relief_soon(c);
	core_cached_soon(c);
}

/* --- folders that wait to be deleted */
static void
fire_dirs(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, dir_timer);
	int64_t next = INT64_MAX;

	rk_assert(c->magic == CORE_MAGIC);
	for (uint32_t d = 0; d < c->dirs; d++)
		next = rk_min(next, st_dir_tick(c->dir[d], now_ms));
	if (next != INT64_MAX)
		rk_timer_set(c->timers, timer, rk_max(next, now_ms + 1));
}

/* --- flush.ms */
static void
fire_flush(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, flush_timer);

	rk_assert(c->magic == CORE_MAGIC);
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL;
	     t = core_topics_walk(c, t))
		for (uint32_t i = 0; t->conf->flush_ms != INT64_MAX && i < t->partitions; i++) {
			struct core_partition *p = t->partition[i];
			if (p != NULL && p->log != NULL
			    && st_log_stable(p->log) < st_log_end(p->log)) {
				st_log_flush(p->log, now_ms);
				core_flush_in(c, rk_max(t->conf->flush_ms, 1)); /* what came since is younger */
			}
		}
	core_cached_drain(c);
}

void
core_upkeep_init(struct core *c)
{
	c->points = (struct rk_timer){.at_ms = INT64_MAX, .fire = fire_points, .work = RK_WORK_NODE};
	c->clean_timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = fire_clean, .work = RK_WORK_NODE};
	c->expiry_timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = fire_expiry, .work = RK_WORK_NODE};
	c->dir_timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = fire_dirs, .work = RK_WORK_NODE};
	c->flush_timer = (struct rk_timer){.at_ms = INT64_MAX, .fire = fire_flush};
	c->all_points_ms = c->started_ms = rk_now(c->env);
}

void
core_upkeep_stop(struct core *c)
{
	rk_timer_stop(c->timers, &c->points);
	rk_timer_stop(c->timers, &c->clean_timer);
	rk_timer_stop(c->timers, &c->expiry_timer);
	rk_timer_stop(c->timers, &c->dir_timer);
	rk_timer_stop(c->timers, &c->refill_timer);
	rk_timer_stop(c->timers, &c->flush_timer);
}
