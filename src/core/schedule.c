/* schedule.c - requests for later work. These functions only set timers, so any file may call them at any moment. The
 * timers' handlers are in upkeep/, dirs/move.c and core.c. */
#include "src/core/inside.h"
#include "src/core/dirs/incomplete.h"

enum { REFILL_MS = 200 };

void
core_dirty(struct core_partition *p)
{
	struct core *c = core_of(p);
	int64_t at = c->stopping ? INT64_MAX : rk_now(c->env) + CORE_POINTS_MS;

	if (p->topic->rules.compact)
		core_cleaner_soon(c);
	if (at < c->points.at_ms && !c->points_soon) {
		c->points_soon = true;
		rk_timer_set(c->timers, &c->points, at);
	}
}

void
core_clean_soon(struct core *c)
{
	int64_t now = rk_now(c->env);

	rk_assert(c->magic == CORE_MAGIC);
	int64_t first = rk_after(c->started_ms, c->conf->log_initial_task_delay_ms);
	if (!c->loaded || c->stopping)
		return;
	if (c->clean_timer.at_ms == INT64_MAX)
		rk_timer_set(c->timers, &c->clean_timer,
		    now < first ? first : rk_after(now, c->conf->log_retention_check_interval_ms));
	if (c->expiry_timer.at_ms == INT64_MAX)
		rk_timer_set(c->timers, &c->expiry_timer, now + c->conf->producer_id_expiration_check_interval_ms);
}

void
core_dirs_tick(struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	if (!c->stopping)
		rk_timer_set(c->timers, &c->dir_timer, rk_now(c->env));
}

void
core_flush_in(struct core *c, int64_t ms)
{
	rk_assert(ms >= 0);
	int64_t at = rk_after(rk_now(c->env), ms);

	if (at < c->flush_timer.at_ms && !c->stopping)
		rk_timer_set(c->timers, &c->flush_timer, at);
}

void
core_cleaner_soon(struct core *c)
{
	int64_t at = rk_after(rk_now(c->env), c->conf->log_cleaner_backoff_ms);

	if (at < c->cleaner.timer.at_ms && c->cleaner.round == NULL && c->loaded && !c->stopping
	    && c->conf->log_cleaner_enable && c->conf->log_cleaner_threads > 0)
		rk_timer_set(c->timers, &c->cleaner.timer, at);
}

void
core_move_soon(struct core_partition *p)
{
	struct core *c = core_of(p);

	if (p->move != NULL && c->loaded && !c->stopping && c->move_timer.at_ms == INT64_MAX)
		rk_timer_set(c->timers, &c->move_timer, rk_now(c->env));
}

void
core_refill_soon(struct core_partition *p)
{
	struct core *c = core_of(p);

	if ((core_refilling(p) || (core_incomplete(p) && p->replicas > 1)) && !c->stopping
	    && c->refill_timer.at_ms == INT64_MAX)
		rk_timer_set(c->timers, &c->refill_timer, rk_now(c->env) + REFILL_MS);
}

void
core_stop_step(struct core_partition *p)
{
	struct core *c = core_of(p);

	rk_assert(c->stopping);
	if (!p->last_sync)
		return;
	p->last_sync = false;
	core_stop_counted(c);
}

/* Closing the logs blocks the event loop, so the last responses and the clients' disconnections get a moment first. */
void
core_stop_counted(struct core *c)
{
	enum { DRAIN_MS = 20 };

	rk_assert(c->stopping && c->stop_left > 0);
	if (--c->stop_left == 0)
		rk_timer_set(c->timers, &c->stop_timer, rk_now(c->env) + DRAIN_MS);
}
