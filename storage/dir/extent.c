/* extent.c - see extent.h. */
#include "storage/dir/extent.h"
#include "storage/log/log_in.h"

bool
st_extent_read(struct st_dir *d, struct rk_str topic, int32_t partition, struct st_extent *x)
{
	const struct st_entry *e = st_dir_entry(d, topic, partition, false);

	if (e == NULL || !st_entry_is_incomplete(e) || e->listed.count == 0 || (e->log == NULL && e->left))
		return false;
	x->start = e->log != NULL ? e->log->start : rk_max(e->start, 0);
	x->end = e->log != NULL ? e->log->end : e->recovery; /* a clean shutdown leaves the recovery point at the end */
	if (x->end <= x->start || x->end < e->listed.at[e->listed.count - 1].end)
		return false;
	x->epoch = st_entry_epoch_at(d, e, x->end - 1);
	return x->epoch >= 0;
}
