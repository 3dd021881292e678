/* cached.c - records that are acknowledged from the page cache (write.caching=true).
 *
 * The directory's pledge says "cached" from before the first such acknowledgement until all of them are synced. The
 * config only decides how the next record is acknowledged: it may change at any moment, also while the broker is
 * down. */
#include "src/core/dirs/promised.h"
#include "storage/dir/pledge.h"

enum { DRAIN_MS = 100 };

bool
core_may_cache(struct core_partition *p)
{
	rk_assert(p->log != NULL);
	if (!core_conf(p)->write_caching)
		return false;
	return st_log_stable(p->log) == st_log_end(p->log) || st_pledge_cache(p->log);
}

/* With write.caching the log is synced when flush.ms asks for it (flush.messages: the log itself).
 */
void
core_want_sync(struct core_partition *p)
{
	const struct conf_topic *f = core_conf(p);

	rk_assert(p->log != NULL);
	if (!core_may_cache(p)) {
		p->unsynced = true;
		core_touch(p);
	} else if (f->flush_ms != INT64_MAX) {
		core_flush_in(core_of(p), f->flush_ms);
	}
}

void
core_cached_load(struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC && !c->loaded);
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			struct st_log *log = t->partition[i] == NULL ? NULL : t->partition[i]->log;
			if (log != NULL && st_log_stable(log) < st_log_end(log) && !st_pledge_cache(log))
				(void)!st_log_sync_now(log); /* a failure takes the directory offline */
		}
	/* Not core_cached_soon: the mark of the previous process may be taken over only after the load. */
	core_flush_in(c, DRAIN_MS);
}

static uint64_t
cached_dirs(const struct core *c)
{
	uint64_t dirs = 0;

	rk_assert(c->dirs <= CORE_DIRS_MAX);
	for (uint32_t d = 0; d < c->dirs; d++)
		dirs |= (uint64_t)st_pledge_cached(c->dir[d]) << d;
	return dirs;
}

void
core_cached_soon(struct core *c)
{
	if (c->loaded && cached_dirs(c) != 0)
		core_flush_in(c, 0);
}

void
core_cached_drain(struct core *c)
{
	uint64_t drained = cached_dirs(c);

	rk_assert(c->loaded && !c->stopping);
	if (drained == 0)
		return;
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			struct core_partition *p = t->partition[i];
			if (p == NULL || p->log == NULL || core_broken(p))
				continue;
			if (t->conf->write_caching)
				drained &= ~(UINT64_C(1) << p->dir);
			else if (st_log_stable(p->log) < st_log_end(p->log))
				core_want_sync(p); /* a producer may be waiting for records appended before the switch */
		}
	for (uint32_t d = 0; d < c->dirs; d++)
		if ((drained >> d & 1) != 0 && !st_pledge_uncache(c->dir[d]))
			core_flush_in(c, DRAIN_MS);
}
