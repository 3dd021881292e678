/* log_gaps.c - tells a gap that compaction left between two segments from the lost end of a segment.
 *
 * A segment is rolled without a sync, so after a power cut its end may be missing while its successor is there.
 * Recovery must cut the log at such a gap, and must keep everything behind a gap that the cleaner made. cleanup.policy
 * cannot tell which one it is, because it may have changed since. So the folder has an empty file <offset>.contiguous:
 * every segment that begins above this offset began at the end of the one before. The file is created before the first
 * roll, raised before a gap is made on purpose, and lowered when the log is cut. Kafka ignores it. */
#include "storage/log/log_in.h"
#include "storage/text.h"
#include "storage/dir/seglist_in.h"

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
		err = st_durable_rename(l, NULL, from, to);
	if (err == RK_NOT_FOUND && (err = st_durable_create(l, to, &f)) == RK_OK)
		rk_file_drop(f);
	if (err != RK_OK)
		return err;
	h->contiguous = offset;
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
	enum rk_err err = st_gaps_lower(l); /* an earlier roll may have failed after it had raised the marker */
	if (err == RK_OK && l->hot->contiguous < 0)
		err = move_marker(l, st_log_active(l)->base);
	if (err != RK_OK || base == l->end)
		return err;
	/* The marker precedes the segment, or a crash between the two would be reported as a loss. Without room for its
	 * new name the gap is still safe: it will lie below the recovery point, or is too wide. */
	if ((err = st_log_sync_wait(l)) == RK_OK)
		(void)!move_marker(l, base);
	return err;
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
	if ((err = st_durable_remove(l, path)) == RK_OK)
		l->hot->contiguous = -1;
	return err;
}

/* Without the file the log was written by Kafka or an earlier release, and only the config is left to go by. Kafka's
 * cleaner does not move the file, but records its progress in the cleaner's checkpoint. */
bool
st_gaps_allowed(const struct st_log *l, int64_t base)
{
	return base <= l->entry->cleaned || (l->hot->contiguous >= 0 ? base <= l->hot->contiguous : l->rules->compact);
}

/* --- folders that were moved by hand */

struct moved {
	int64_t last_base, marker;
	uint32_t segments;
};

static void
moved_file(void *arg, const char *name, bool is_dir)
{
	struct moved *m = arg;
	int64_t offset;
	const char *suffix = st_text_offset_name(name, &offset);

	if (is_dir || suffix == NULL)
		return;
	if (strcmp(suffix, SUFFIX) == 0)
		m->marker = rk_max(m->marker, offset);
	if (strcmp(suffix, ".log") == 0) {
		m->last_base = rk_max(m->last_base, offset);
		m->segments++;
	}
}

/* Allows every gap that the folder has now, if the log is known to be whole. After a crash the recovery point in its
 * former directory may be that of an earlier log of this name, so it counts only for a folder without a marker. */
static enum rk_err
keep_gaps(const struct st_dir *d, const struct st_entry *e, bool whole, int64_t recovery)
{
	char folder[PATH_MAX - 40], from[PATH_MAX], to[PATH_MAX];
	struct moved m = {.last_base = -1, .marker = -1};
	struct rk_file *f;

	if ((size_t)snprintf(folder, sizeof folder, "%s/%s-%" PRId32, d->path, e->topic, e->partition) >= sizeof folder
	    || rk_dir_list(d->env, folder, moved_file, &m) != RK_OK)
		return RK_OK; /* the log cannot be opened either */
	if (m.segments < 2 || m.marker >= m.last_base || (!whole && (m.marker >= 0 || recovery < m.last_base)))
		return RK_OK;
	snprintf(from, sizeof from, "%s/%020" PRId64 SUFFIX, folder, m.marker);
	snprintf(to, sizeof to, "%s/%020" PRId64 SUFFIX, folder, m.last_base);
	enum rk_err err = m.marker >= 0 ? rk_path_rename(d->env, from, to) : rk_file_open(d->env, to, RK_OPEN_CREATE, &f);
	if (err == RK_OK && m.marker < 0)
		rk_file_drop(f);
	return err == RK_OK ? rk_dir_sync(d->env, folder) : err;
}

/* The log's recovery point in a directory that has no folder for it now, or -1. *clean: that one was closed cleanly. */
static int64_t
former_recovery(struct st_dir *const *dirs, const struct st_dir_opened *opened, uint32_t count,
    const struct st_entry *e, bool *clean)
{
	for (uint32_t i = 0; i < count; i++) {
		const struct st_entry *was = st_dir_entry(dirs[i], (struct rk_str){e->topic, e->topic_len}, e->partition, false);
		if (was != NULL && !was->found && was->recovery > 0) {
			*clean = opened[i].clean;
			return was->recovery;
		}
	}
	return -1;
}

/* Kafka's recovery never cuts a log at a gap, so of_kafka needs no evidence of where the folder came from. */
enum rk_err
st_dirs_keep_gaps(struct st_dir *const *dirs, const struct st_dir_opened *opened, uint32_t count, bool of_kafka)
{
	enum rk_err err = RK_OK;

	for (uint32_t i = 0; i < count; i++) {
		struct rk_map *parts = &dirs[i]->parts;
		if (err == RK_OK && of_kafka)
			err = st_seglist_discard(dirs[i]);
		for (struct rk_node *n = parts->count > 0 ? rk_map_walk(parts, NULL) : NULL; n != NULL && err == RK_OK;
		     n = rk_map_walk(parts, n)) {
			const struct st_entry *e = rk_of(n, struct st_entry, node);
			rk_assert(e->log == NULL);
			if (!e->found || e->tail != NULL || e->recovery >= 0 || e->high >= 0)
				continue;
			bool clean = false;
			int64_t recovery = former_recovery(dirs, opened, count, e, &clean);
			if (of_kafka || recovery > 0)
				err = keep_gaps(dirs[i], e, of_kafka || (clean && opened[i].clean), recovery);
		}
	}
	return err;
}
