/* durable.c - see durable.h. */
#include "storage/log/log_in.h"

static bool
has_failed(const struct st_log *l)
{
	return l->broken || l->dir->failed;
}

void
st_durable_open(struct st_log *l, int64_t synced, int64_t stable)
{
	rk_assert(synced <= stable && stable <= l->end);
	l->synced = synced;
	l->stable = stable;
}

void
st_durable_synced(struct st_log *l, int64_t offset)
{
	rk_assert(offset <= l->end);
	if (has_failed(l))
		return;
	l->synced = rk_max(l->synced, offset);
	l->stable = rk_max(l->stable, offset);
}

void
st_durable_journaled(struct st_log *l, int64_t from, int64_t to)
{
	if (has_failed(l))
		return;
	rk_assert(from <= l->stable && to <= l->end);
	l->stable = rk_max(l->stable, to);
}

void
st_durable_truncate(struct st_log *l, int64_t offset)
{
	l->stable = rk_min(l->stable, offset);
	l->synced = rk_min(l->synced, offset);
	if (l->sync != NULL)
		l->sync->target = rk_min(l->sync->target, offset);
}
