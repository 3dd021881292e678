/* entries.c - a directory's table of partitions.
 *
 * An entry lives from the listing at open to the folder's removal, and holds the log's account in the manifest. */
#include "storage/log/log_in.h"
#include "base/mem.h"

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
	e->recovery = e->start = e->high = e->cleaned = e->gaps_end = -1;
	e->listed.changed_base = INT64_MAX;
	rk_list_init(&e->changed);
	e->partition = partition;
	e->topic_len = (uint8_t)topic.len;
	memcpy(e->topic, topic.at, (size_t)topic.len);
	rk_map_add(&d->parts, &e->node, h);
	return e;
}

void
st_dir_lower(struct st_dir *d, struct st_entry *e, int64_t offset)
{
	st_resume_cut(d, e, rk_max(offset, 0));
	if (e->recovery > rk_max(offset, 0))
		st_resume_invalidate(d);
	st_account_set(d, e, ST_RECOVERY_POINT, rk_min(e->recovery, offset));
	st_account_set(d, e, ST_HIGH_WATERMARK, rk_min(e->high, offset));
}

void
st_dir_drop_account(struct st_dir *d, struct st_entry *e)
{
	st_dir_lower(d, e, -1);
	st_account_clear(d, e);
}

void
st_dir_forget(struct st_dir *d, struct st_entry *e)
{
	rk_assert(e->deletion == NULL && e->log == NULL);
	st_dir_drop_account(d, e);
	d->manifest->names_durable &= !e->found; /* or the folder could return without its account */
	rk_map_del(&st_dir_checked(d)->parts, &e->node);
	rk_mem_put(e->tail);
	e->forgotten = true;
	if (rk_list_empty(&e->changed))
		rk_mem_put(e);
}

bool
st_dir_has_unrecovered(const struct st_dir *d)
{
	for (struct st_entry *e = NULL; (e = st_entry_after(d, e)) != NULL;)
		if ((e->left && e->found) || e->leftover == ST_LEFTOVER_UNRECOVERED)
			return true;
	return false;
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
	for (struct st_entry *e = NULL; (e = st_entry_after(d, e)) != NULL;)
		all[(*count)++] = e;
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
