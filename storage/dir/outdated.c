/* outdated.c - high watermarks and cleaner offsets in the checkpoints that describe records which are gone.
 *
 * When a log is deleted, truncated or cut by recovery, its lines may name offsets past its end. That is harmless while
 * the log stays short, because a start limits them to the end. Once other records take those offsets, a crash would
 * make them count as committed or as compacted. So the lines are lowered in memory at once, and on disk before the
 * log's next append. One write covers all logs of the directory, however many a power cut has shortened.
 *
 * Recovery takes a high watermark past the end for a loss of records. A truncation below it, and a new log of the same
 * name, therefore lower it on disk before they begin. */
#include "storage/log/log_in.h"

void
st_outdated_lower(struct st_log *l)
{
	struct st_entry *e = l->entry;
	struct st_dir *d = l->dir;

	rk_assert(l->magic == ST_LOG_MAGIC && l->end >= 0);
	if (e->high > l->end) {
		e->high = l->end;
		d->highs_stale = true;
	}
	if (e->cleaned > l->end) {
		e->cleaned = -1;
		d->cleaned_stale = true;
	}
	l->outdated |= d->highs_stale || d->cleaned_stale;
}

enum rk_err
st_outdated_save_highs(struct st_dir *d)
{
	if (!d->highs_stale)
		return RK_OK;
	struct st_points *p = st_points_begin(d, ST_HIGH_WATERMARK);
	for (struct rk_node *n = d->parts.count > 0 ? rk_map_walk(&d->parts, NULL) : NULL; n != NULL;
	     n = rk_map_walk(&d->parts, n)) {
		const struct st_entry *e = rk_of(n, struct st_entry, node);
		if (e->high >= 0)
			st_points_add(p, (struct rk_str){e->topic, e->topic_len}, e->partition, e->high);
	}
	enum rk_err err = st_points_end(p);
	d->highs_stale = err != RK_OK;
	return err;
}

/* A full disk does not prevent the cut: a crash before the next checkpoint then reports a loss that did not happen. */
enum rk_err
st_outdated_before_cut(struct st_log *l, int64_t offset)
{
	rk_assert(l->magic == ST_LOG_MAGIC && offset >= 0);
	if (l->entry->high <= offset)
		return RK_OK;
	l->entry->high = offset;
	l->outdated = l->dir->highs_stale = true;
	enum rk_err err = st_with_reserve(l->dir, st_outdated_save_highs(l->dir));
	return err == RK_NO_SPACE ? RK_OK : err;
}

enum rk_err
st_outdated_save(struct st_log *l)
{
	struct st_dir *d = l->dir;

	rk_assert(l->magic == ST_LOG_MAGIC && l->outdated);
	enum rk_err err = st_outdated_save_highs(d);
	if (err == RK_OK && d->cleaned_stale)
		err = st_dir_save_cleaned(d);
	l->outdated = err != RK_OK;
	return err;
}
