/* outdated.c - high watermarks and cleaner offsets in the checkpoints that describe records which are gone.
 *
 * When a log is deleted, truncated or cut by recovery, its lines may name offsets past its end. That is harmless while
 * the log stays short, because a start limits them to the end. Once other records take those offsets, a crash would
 * make them count as committed or as compacted. So the lines are lowered in memory at once, and on disk before the
 * log's next append. One write covers all logs of the directory, however many a power cut has shortened. */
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

static enum rk_err
save_highs(struct st_dir *d)
{
	struct st_points *p = st_points_begin(d, ST_HIGH_WATERMARK);

	rk_assert(d->parts.count > 0);
	for (struct rk_node *n = rk_map_walk(&d->parts, NULL); n != NULL; n = rk_map_walk(&d->parts, n)) {
		const struct st_entry *e = rk_of(n, struct st_entry, node);
		if (e->high >= 0)
			st_points_add(p, (struct rk_str){e->topic, e->topic_len}, e->partition, e->high);
	}
	return st_points_end(p);
}

enum rk_err
st_outdated_save(struct st_log *l)
{
	struct st_dir *d = l->dir;
	enum rk_err err = RK_OK;

	rk_assert(l->magic == ST_LOG_MAGIC && l->outdated);
	if (d->highs_stale)
		err = save_highs(d);
	d->highs_stale &= err != RK_OK;
	if (err == RK_OK && d->cleaned_stale)
		err = st_dir_save_cleaned(d);
	l->outdated = err != RK_OK;
	return err;
}
