/* log_preload.c - loads what appends will touch into the CPU's cache.
 *
 * With many partitions, an append misses the cache about 25 times, and each miss would wait for the one before it. Here
 * all lines that are known at one depth of pointers are requested together, for several logs. Nothing is changed. */
#include "storage/log/log_in.h"
#include "base/direct/tail.h"
#include "base/mem.h"

static void
preload_log(const struct st_log *l)
{
	const struct st_hot *h = l->hot;

	rk_preload(h, offsetof(struct st_hot, recent));
	rk_preload(&h->check, sizeof *h - offsetof(struct st_hot, check));
	rk_preload(l->entry, sizeof *l->entry);
	rk_preload(l->copies, sizeof *l->copies);
	rk_preload(l->counted, sizeof *l->counted);
}

static void
preload_hot(const struct st_hot *h)
{
	rk_preload(&h->seg[h->count - 1], sizeof *h->seg);
	rk_preload(&h->recent[h->recent_count % ST_RECENT], sizeof *h->recent);
	rk_preload(h->epochs.count > 0 ? &h->epochs.at[h->epochs.count - 1] : NULL, 1);
}

static void
preload_segment(const struct st_segment *s)
{
	rk_preload(s->log, 2 * RK_CACHE_LINE); /* with the world's part */
	rk_preload(s->offsets.pending == NULL ? NULL : s->offsets.pending + s->offsets.waiting * ST_OFFSETS, 1);
	rk_preload(s->times.pending == NULL ? NULL : s->times.pending + s->times.waiting * ST_TIMES, 1);
}

/* Each depth reads only what the previous one has requested. */
static void
preload(const struct st_log *l, int64_t producer_id, int depth)
{
	const struct st_hot *h = l->hot;

	if (h == NULL || (depth > 0 && h->count == 0))
		return;
	if (depth == 0)
		preload_log(l);
	else if (depth == 1)
		preload_hot(h);
	else if (depth == 2)
		preload_segment(&h->seg[h->count - 1]);
	else if (h->seg[h->count - 1].log != NULL && h->seg[h->count - 1].log->tail != NULL)
		rk_tail_preload(h->seg[h->count - 1].log->tail, depth - 3);
	if (depth > 0 && h->producers != NULL)
		st_producers_preload(h->producers, producer_id, depth - 1);
}

void
st_logs_preload(const struct st_preload *all, uint32_t count)
{
	enum { DEPTHS = 5 };

	for (uint32_t i = 0; i < count; i++)
		rk_preload(all[i].log, sizeof *all[i].log);
	for (int depth = 0; depth < DEPTHS; depth++)
		for (uint32_t i = 0; i < count; i++)
			if (all[i].log != NULL)
				preload(all[i].log, all[i].producer_id, depth);
}
