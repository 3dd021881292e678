/* pledge_cached.c - records that are acknowledged from the page cache. See pledge.h. */
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"
#include "base/logging/rare.h"

enum { RETRY_MS = 1000 };

static enum rk_err
store_cached(struct st_dir *d, bool cached)
{
	d->manifest->state.cached = cached;
	st_manifest_note(d, NULL);
	return st_manifest_commit(d);
}

bool
st_pledge_cache(struct st_log *l)
{
	struct st_dir *d = l->dir;

	rk_assert(l->magic == ST_LOG_MAGIC);
	if (st_log_unbuffer(l) != RK_OK)
		return false;
	if (!d->cached && rk_now(d->env) >= d->cached_retry_ms) {
		d->cached = store_cached(d, true) == RK_OK;
		d->cached_retry_ms = d->cached ? 0 : rk_now(d->env) + RETRY_MS;
	}
	if (d->cached)
		l->cached_end = l->end;
	const struct st_segment *s = l->hot != NULL ? st_log_active(l) : NULL;
	bool unlisted = rk_uuid_zero(l->entry->topic_id) ? l->claimed
	    : s != NULL && s->bytes > 0 && st_entry_listed(l->entry, s->base) == NULL;
	if (unlisted && l->sync == NULL) /* so that the manifest lists the folder or the segment */
		st_log_sync_files(l);
	return d->cached;
}

bool
st_pledge_cached(const struct st_dir *d)
{
	return d->manifest->state.cached;
}

bool
st_pledge_uncache(struct st_dir *d)
{
	if (!st_pledge_cached(d) || d->failed)
		return true;
	for (struct st_entry *e = NULL; (e = st_entry_after(d, e)) != NULL;) {
		if (e->left && e->log == NULL)
			return true; /* not recovered since a crash, and no sync is to come */
		if (e->log != NULL && e->log->stable < rk_min(e->log->cached_end, e->log->end))
			return st_log_broken(e->log);
	}
	RK_RARE("pledge: the cached mark is withdrawn");
	d->cached = false; /* also if the write fails: the manifest may then say either */
	(void)!store_cached(d, false);
	return true;
}
