/* log_info.c - accessors for a log's state in memory. None of them opens a file. */
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "base/wary.h"

int64_t
st_log_start(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->start;
}

int64_t
st_log_end(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->end;
}

int64_t
st_log_stable(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC && l->stable <= l->end);
	return l->stable;
}

int64_t
st_log_recovery_point(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->synced;
}

int64_t
st_log_bytes_known(struct st_log *l)
{
	int64_t sum = 0;

	if (l->hot == NULL)
		return l->cooled ? l->bytes : -1;
	for (uint32_t i = 0; i < l->hot->count; i++)
		sum += l->hot->seg[i].bytes;
	return sum;
}

bool
st_log_is_future(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->entry->tail != NULL;
}

struct st_dir *
st_log_dir(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->dir;
}

uint32_t
st_log_floor(const struct st_log *l, int64_t offset)
{
	uint32_t lo = 0, hi = l->hot->count;

	rk_assert(offset >= 0);
	rk_assert(hi > 0);
	if (l->hot->seg[hi - 1].base <= offset)
		return hi - 1;
	while (hi - lo > 1) {
		uint32_t mid = lo + (hi - lo) / 2;
		if (l->hot->seg[mid].base <= offset)
			lo = mid;
		else
			hi = mid;
	}
	return lo;
}

void
st_log_forget_checks(struct st_log *l)
{
	rk_list_each(&l->brings, m)
		rk_of(m, struct st_bring, in)->outdated = true;
	rk_mem_put(l->hot->check.checked);
	l->hot->check = (struct st_check_log){ 0 };
}

void
st_log_forget_recent(struct st_log *l)
{
	rk_assert(l->hot != NULL);
	l->hot->recent_count = l->hot->brought_count = 0;
	st_log_forget_checks(l);
}

void
st_log_watch(struct st_log *l, void (*on_stable)(void *arg, struct st_log *), void *arg)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	l->on_stable = on_stable;
	l->on_stable_arg = arg;
}

/* A log that broke may stand in the middle of a change. */
void
st_log_check(const struct st_log *l)
{
	const struct st_hot *h = l->hot;

	rk_assert(l->magic == ST_LOG_MAGIC && l->entry->log == l);
	rk_assert(l->start >= 0 && l->start <= l->end && l->synced <= l->stable && l->stable <= l->end);
	if (h == NULL || st_log_broken(l))
		return;
	rk_assert(h->count > 0 && h->count <= h->cap);
	rk_assert(h->epochs.count == 0 || h->epochs.at[h->epochs.count - 1].start <= l->end);
	for (uint32_t i = rk_wary ? h->count : 0; i-- > 1;) {
		rk_assert(h->seg[i - 1].base < h->seg[i].base);
		rk_assert(h->seg[i].base <= l->end);
	}
}
