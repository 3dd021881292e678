/* extent.c - see extent.h. */
#include "storage/dir/extent.h"
#include "storage/log/log_in.h"

enum { CHECKPOINT_MAX = 16 << 20 };

/* -1: unknown. */
static int32_t
epoch_at(const struct st_dir *d, const struct st_entry *e, int64_t offset)
{
	struct st_epochs epochs = { 0 };
	char path[PATH_MAX];
	struct rk_arena arena;
	struct rk_str text;
	int32_t epoch = -1;

	if (e->log != NULL && e->log->hot != NULL)
		return st_epochs_at(&e->log->hot->epochs, offset);
	if (!st_entry_file(d, e, ST_FILE_LEADER_EPOCHS, path))
		return -1;
	rk_arena_init(&arena, CHECKPOINT_MAX);
	if (rk_env_slurp(d->env, path, &arena, &text) == RK_OK && st_epochs_read(&epochs, text) == RK_OK)
		epoch = st_epochs_at(&epochs, offset);
	st_epochs_free(&epochs);
	rk_arena_free(&arena);
	return epoch;
}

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
	x->epoch = epoch_at(d, e, x->end - 1);
	return x->epoch >= 0;
}
