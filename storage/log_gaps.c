/* log_gaps.c - tells a gap that compaction left between two segments from the lost end of a segment.
 *
 * A segment is rolled without a sync, so after a power cut its end may be missing while its successor is there.
 * Recovery must cut the log at such a gap, and must keep everything behind a gap that the cleaner made. cleanup.policy
 * cannot tell which one it is, because it may have changed since. So the folder has an empty file <offset>.contiguous:
 * every segment that begins above this offset began at the end of the one before. The file is created before the first
 * roll, raised before a gap is made on purpose, and lowered when the log is cut. Kafka ignores it. */
#include "storage/log_in.h"

#define SUFFIX ".contiguous"

void
st_gaps_listed(struct st_log *l, int64_t offset, const char *suffix)
{
	rk_assert(offset >= 0);
	if (strcmp(suffix, SUFFIX) == 0)
		l->hot->contiguous = rk_max(l->hot->contiguous, offset);
}

static enum rk_err
move_marker(struct st_log *l, int64_t offset)
{
	char from[PATH_MAX], to[PATH_MAX];
	struct st_hot *h = l->hot;
	enum rk_err err = RK_NOT_FOUND;
	struct rk_file *f;

	rk_assert(offset >= 0 && offset != h->contiguous);
	if (!st_segment_path(l, offset, SUFFIX, to))
		return RK_KAFKA_STORAGE_ERROR;
	if (h->contiguous >= 0 && st_segment_path(l, h->contiguous, SUFFIX, from))
		err = rk_path_rename(st_log_env(l), from, to);
	if (err == RK_NOT_FOUND && (err = rk_file_open(st_log_env(l), to, RK_OPEN_CREATE, &f)) == RK_OK)
		rk_file_drop(f);
	if (err != RK_OK)
		return err;
	h->contiguous = offset;
	h->folder_dirty = true;
	return RK_OK;
}

enum rk_err
st_gaps_allow(struct st_log *l, int64_t base)
{
	rk_assert(base <= st_log_active(l)->base);
	return base > l->hot->contiguous ? move_marker(l, base) : RK_OK;
}

enum rk_err
st_gaps_before_roll(struct st_log *l, int64_t base)
{
	rk_assert(base >= l->end);
	enum rk_err err = l->hot->contiguous < 0 ? move_marker(l, st_log_active(l)->base) : RK_OK;
	return err == RK_OK && base > l->end ? st_log_sync_wait(l) : err;
}

enum rk_err
st_gaps_lower(struct st_log *l)
{
	char path[PATH_MAX];
	int64_t base = st_log_active(l)->base;

	if (l->hot->contiguous <= base)
		return RK_OK;
	enum rk_err err = move_marker(l, base);
	if (err != RK_NO_SPACE || !st_segment_path(l, l->hot->contiguous, SUFFIX, path))
		return err;
	/* No room for the new name. The next roll creates the file again. */
	if ((err = st_dir_unlink(l->dir, path)) == RK_OK)
		l->hot->contiguous = -1;
	l->hot->folder_dirty = true;
	return err;
}

/* Without the file the log was written by Kafka or an earlier release, and only the config is left to go by. Kafka's
 * cleaner does not move the file, but records its progress in the cleaner's checkpoint. */
bool
st_gaps_allowed(const struct st_log *l, int64_t base)
{
	return base <= l->entry->cleaned || (l->hot->contiguous >= 0 ? base <= l->hot->contiguous : l->rules->compact);
}
