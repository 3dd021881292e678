/* durable.c - see durable.h. */
#include "storage/log/log_in.h"

static bool
has_failed(const struct st_log *l)
{
	return l->broken || l->dir->failed;
}

void
st_durable_open(struct st_log *l, int64_t synced, int64_t stable)
{
	rk_assert(synced <= stable && stable <= l->end);
	l->synced = synced;
	l->stable = stable;
}

void
st_durable_synced(struct st_log *l, int64_t offset)
{
	rk_assert(offset <= l->end);
	if (has_failed(l))
		return;
	l->synced = rk_max(l->synced, offset);
	l->stable = rk_max(l->stable, offset);
}

void
st_durable_journaled(struct st_log *l, int64_t from, int64_t to)
{
	if (has_failed(l))
		return;
	rk_assert(from <= l->stable && to <= l->end);
	l->stable = rk_max(l->stable, to);
	l->dir->commit.completed++;
}

void
st_durable_truncate(struct st_log *l, int64_t offset)
{
	l->stable = rk_min(l->stable, offset);
	l->synced = rk_min(l->synced, offset);
	if (l->sync != NULL)
		l->sync->target = rk_min(l->sync->target, offset);
}

/* --- what the next round must sync */

enum rk_err
st_durable_create(struct st_log *l, const char *path, struct rk_file **file)
{
	st_durable_names_changed(l);
	return rk_file_open(st_log_env(l), path, RK_OPEN_CREATE, file);
}

enum rk_err
st_durable_rename(struct st_log *l, struct rk_file *file, const char *from, const char *to)
{
	st_durable_names_changed(l);
	return file != NULL ? rk_file_rename(file, to) : rk_path_rename(st_log_env(l), from, to);
}

enum rk_err
st_durable_remove(struct st_log *l, const char *path)
{
	st_durable_names_changed(l);
	return st_dir_unlink(l->dir, path);
}

void
st_durable_names_changed(struct st_log *l)
{
	l->hot->folder_dirty = true;
}

void
st_durable_written(struct st_segment *s, unsigned files)
{
	s->dirty |= (files & ST_FILE_RECORDS) != 0;
	s->closing |= (files & ST_FILE_INDEXES) != 0;
	s->txn_dirty |= (files & ST_FILE_ABORTS) != 0;
}

void
st_durable_folder_added(struct st_log *l)
{
	l->hot->folder_dirty = l->hot->root_dirty = l->hot->commit.must_sync = true;
}

void
st_durable_segment_added(struct st_log *l)
{
	l->hot->folder_dirty = l->hot->commit.must_sync = true;
}

void
st_durable_tail_removed(struct st_log *l)
{
	st_log_active(l)->dirty = l->hot->commit.must_sync = true;
}

void
st_durable_take_segment(struct st_segment *s)
{
	s->dirty = s->closing = s->txn_dirty = false;
}

void
st_durable_take_names(struct st_log *l)
{
	l->hot->folder_dirty = l->hot->root_dirty = false;
}
