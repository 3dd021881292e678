/* entries.c - a directory's table of partitions.
 *
 * An entry lives from the listing at open to the folder's removal. It remembers what the checkpoints on disk say, so
 * that an unchanged one is not written again, and a truncation knows whether to lower the recovery point first. */
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "storage/dir/seglist_in.h"

static uint64_t
hash(struct rk_str topic, int32_t partition)
{
	return rk_hash(topic.at, (size_t)topic.len, (uint64_t)partition);
}

struct st_entry *
st_dir_entry(struct st_dir *d, struct rk_str topic, int32_t partition, bool make)
{
	uint64_t h = hash(topic, partition);

	rk_assert(topic.len > 0 && topic.len <= ST_NAME_MAX && partition >= 0);
	for (struct rk_node *n = rk_map_first(&st_dir_checked(d)->parts, h); n != NULL;
	     n = rk_map_next(n)) {
		struct st_entry *e = rk_of(n, struct st_entry, node);
		if (e->partition == partition && e->topic_len == topic.len
		    && memcmp(e->topic, topic.at, (size_t)topic.len) == 0)
			return e;
	}
	if (!make)
		return NULL;
	struct st_entry *e = rk_mem_get(sizeof *e + (size_t)topic.len + 1);
	e->recovery = e->start = e->high = e->cleaned = -1;
	e->partition = partition;
	e->topic_len = (uint8_t)topic.len;
	memcpy(e->topic, topic.at, (size_t)topic.len);
	rk_map_add(&d->parts, &e->node, h);
	return e;
}

void
st_dir_drop_lines(struct st_dir *d, struct st_entry *e)
{
	rk_assert(e->log == NULL);
	d->stale |= e->recovery >= 0 || e->start > 0;
	d->save_due |= e->recovery > 0;
	d->cleaned_stale |= e->cleaned >= 0;
	d->highs_stale |= e->high > 0;
	st_seglist_forget(d, e);
	st_resume_cut(d, e, 0);
	if (e->recovery > 0)
		st_resume_invalidate(d);
	e->recovery = e->start = e->high = e->cleaned = -1;
}

void
st_dir_drop_missing(struct st_dir *d)
{
	for (struct rk_node *x = st_dir_checked(d)->parts.count > 0 ? rk_map_walk(&d->parts, NULL) : NULL; x != NULL;
	     x = rk_map_walk(&d->parts, x)) {
		struct st_entry *e = rk_of(x, struct st_entry, node);
		if (!e->found && !e->kept && e->recovery >= 0) {
			e->recovery = -1;
			d->stale = d->save_due = true;
		}
	}
}

void
st_dir_keep_missing(struct st_dir *d, struct rk_str topic, int32_t partition)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);

	if (e == NULL || e->found || e->recovery <= 0)
		return;
	e->kept = true;
	e->left = !d->was_clean; /* a clean shutdown marker would make it the log's end */
}

int64_t
st_dir_take_missing(struct st_dir *d, struct rk_str topic, int32_t partition)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);

	if (e == NULL || !e->kept)
		return -1;
	int64_t recovery_point = e->recovery;
	rk_assert(!e->found && recovery_point > 0);
	st_dir_forget(d, e);
	return recovery_point;
}

void
st_dir_forget(struct st_dir *d, struct st_entry *e)
{
	rk_assert(e->deletion == NULL);
	st_dir_drop_lines(d, e);
	rk_map_del(&st_dir_checked(d)->parts, &e->node);
	rk_mem_put(e->tail);
	rk_mem_put(e);
}

static struct st_found
found_of(const struct st_entry *e)
{
	rk_assert(e->topic_len > 0 && e->partition >= 0);
	return (struct st_found){.topic = {e->topic, e->topic_len},
	    .partition = e->partition,
	    .recovery_point = e->recovery,
	    .start = e->start,
	    .high = e->high,
	    .future = e->tail != NULL};
}

bool
st_dir_lookup(const struct st_dir *d, struct rk_str topic, int32_t partition, struct st_found *f)
{
	struct st_entry *e = st_dir_entry(st_dir_checked(d), topic, partition, false);

	if (e == NULL)
		return false;
	*f = found_of(e);
	return true;
}

static int
by_name(const void *a, const void *b)
{
	const struct st_entry *x = *(struct st_entry *const *)a, *y = *(struct st_entry *const *)b;
	int c = strcmp(x->topic, y->topic);

	return c != 0 ? c : (x->partition > y->partition) - (x->partition < y->partition);
}

/* Every entry, in order of names; to be given back with rk_mem_put. */
struct st_entry **
st_dir_sorted(struct st_dir *d, uint32_t *count)
{
	struct st_entry **all = rk_mem_get((d->parts.count + 1) * sizeof(*all));

	*count = 0;
	for (struct rk_node *n = d->parts.count > 0 ? rk_map_walk(&d->parts, NULL) : NULL;
	     n != NULL; n = rk_map_walk(&d->parts, n))
		all[(*count)++] = rk_of(n, struct st_entry, node);
	rk_assert(*count == d->parts.count);
	if (*count > 1)
		qsort(all, *count, sizeof(*all), by_name);
	return all;
}

enum rk_err
st_dir_each(struct st_dir *d, void (*fn)(void *arg, const struct st_found *), void *arg)
{
	uint32_t count;
	struct st_entry **all = st_dir_sorted(st_dir_checked(d), &count);

	for (uint32_t i = 0; i < count; i++) {
		if (!all[i]->found)
			continue;
		struct st_found f = found_of(all[i]);
		fn(arg, &f);
	}
	rk_mem_put(all);
	return RK_OK;
}
