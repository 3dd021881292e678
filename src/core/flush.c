/* flush.c - the end of an event loop iteration: starts the syncs and requests that its events asked for, and wakes
 * readers. Work that several events ask for is done once. */
#include "src/core/buffers.h"
#include "src/core/inside.h"
#include "src/core/replication/feed.h"
#include "src/core/replication/follow.h"
#include "src/core/upkeep/scrub.h"
#include "src/core/dirs/incomplete.h"

/* What must hold of a partition when a round of events is over. A log that broke may stand in the middle of a
 * change. */
static void
check_partition(const struct core_partition *p)
{
	rk_assert(core_of(p)->magic == CORE_MAGIC);
	rk_assert(!p->leads || p->follow == NULL);
	rk_assert(p->leads || (p->set == NULL && p->guards == NULL && p->marked == NULL));
	if (p->log == NULL || core_broken(p) || st_log_broken(p->log))
		return;
	rk_assert(st_log_start(p->log) <= p->high && p->high <= st_log_end(p->log));
}

void
core_flush(struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC);
	if (c->loaded && !c->stopping)
		core_incomplete_look(c);
	core_dirs_look(c);
	int64_t now_ms = rk_now(c->env);
	while (
	    !rk_list_empty(&c->touched)) { /* every partition leaves the list with its wishes met */
		struct core_partition *p = rk_of(c->touched.next, struct core_partition, touched);
		rk_list_del(&p->touched);
		check_partition(p);
		if (p->unsynced) {
			p->unsynced = false;
			if (p->log != NULL && !core_broken(p)) {
				core_pace_on_sync(p, now_ms);
				st_log_sync(p->log);
			}
			if (p->log != NULL && st_log_broken(p->log))
				core_advance(p); /* its directory failed: nobody will call back */
		}
		if (p->moved) {
			p->moved = false;
			core_wake_fetches(p, RK_OK);
		}
	}
	core_feed_sessions_flush(c);
	core_follow_flush(c);
	core_isr_flush(c);
	core_scrub_flush(c);
	if (c->above != NULL && c->above->rested != NULL)
		c->above->rested(c->above->arg);
	int64_t due_ms = INT64_MAX;
	/* Only core_load finds out which folders need a directory's journal, because they may be in another one. */
	for (uint32_t d = 0; c->loaded && d < c->dirs; d++) {
		int64_t dir_ms = st_dir_flush(c->dir[d]);
		due_ms = rk_min(due_ms, dir_ms);
	}
	if (due_ms < c->sync_timer.at_ms)
		rk_timer_set(c->timers, &c->sync_timer, due_ms);
	core_buffers_flush(c);
}
