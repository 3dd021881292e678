/* rebuild.c - the files of an atomic rebuild: see rebuild.h. */
#include "storage/integrity/rebuild.h"
#include "base/mem.h"
#include "storage/integrity/aside.h"
#include "storage/log/log_in.h"
#include "storage/text.h"

#define MARKER_SUFFIX ".rebuild" ST_FILE_CLEANED
#define STAGED_EPOCHS "rebuild-epochs" ST_FILE_DRAFT
#define STAGED_PRODUCERS "rebuild-producers" ST_FILE_DRAFT

enum { EPOCHS_MAX = 256 << 20 };

static bool
marker_path(const struct st_log *l, int64_t start, int64_t end, char to[PATH_MAX])
{
	char suffix[64];

	snprintf(suffix, sizeof suffix, ".%020" PRId64 MARKER_SUFFIX, start);
	return st_segment_path(l, end, suffix, to);
}

bool
st_rebuild_marker(const char *name, struct st_rebuild *b)
{
	int64_t start, end;
	const char *rest = st_text_offset_name(name, &end);

	if (rest == NULL || (rest = st_text_offset_name(rest + 1, &start)) == NULL || strcmp(rest, MARKER_SUFFIX) != 0
	    || start >= end)
		return false;
	*b = (struct st_rebuild){ .start = start, .end = end };
	return true;
}

static enum rk_err
sync_folder(struct st_log *l)
{
	char path[PATH_MAX];

	return rk_dir_sync(st_log_env(l), st_log_path(l, path));
}

static enum rk_err
stage(struct st_log *l, const char *name, struct rk_str bytes)
{
	char path[PATH_MAX];

	return st_log_file(l, name, path) ? rk_env_spill(st_log_env(l), path, bytes.at, (uint32_t)bytes.len)
					  : RK_KAFKA_STORAGE_ERROR;
}

/* The reserve is left for the steps after the commit, which cannot be postponed. */
enum rk_err
st_rebuild_commit(struct st_log *l, const struct st_rebuild *b)
{
	char path[PATH_MAX];
	struct rk_file *marker;
	struct rk_arena a;

	if (!marker_path(l, b->start, b->end, path))
		return RK_KAFKA_STORAGE_ERROR;
	rk_arena_init(&a, EPOCHS_MAX);
	struct rk_str text = st_epochs_write(b->epochs, &a);
	enum rk_err err = a.over ? RK_NO_MEMORY : stage(l, STAGED_EPOCHS, text);
	rk_arena_free(&a);
	if (err == RK_OK)
		err = stage(l, STAGED_PRODUCERS, b->producers);
	if (err != RK_OK)
		return err;
	err = rk_file_open(st_log_env(l), path, RK_OPEN_CREATE, &marker);
	if (err == RK_NO_SPACE || err == RK_NO_DESCRIPTOR)
		return err;
	if (err == RK_OK) {
		rk_file_drop(marker);
		l->hot->rebuilt = true;
		l->hot->rebuilt_start = b->start;
		/* A file system may persist the removal of the old segments before the marker. */
		err = sync_folder(l);
	}
	if (err != RK_OK)
		st_log_break(l, "the log could not be rebuilt", err);
	return err;
}

/* A missing file was installed before a crash. */
static enum rk_err
install(struct st_log *l, const char *name, const char *to)
{
	char from[PATH_MAX];

	if (!st_log_file(l, name, from))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_with_reserve(l->dir, st_durable_rename(l, NULL, from, to));
	return err == RK_NOT_FOUND ? RK_OK : err;
}

enum rk_err
st_rebuild_install(struct st_log *l, int64_t end)
{
	char snapshot[PATH_MAX], checkpoint[PATH_MAX];

	rk_assert(l->hot->count == 0);
	if (!st_segment_path(l, end, ST_FILE_PRODUCERS, snapshot) || !st_log_file(l, ST_FILE_LEADER_EPOCHS, checkpoint))
		return RK_KAFKA_STORAGE_ERROR;
	/* Other software must never find old segments beside the new state. */
	enum rk_err err = sync_folder(l);
	if (err == RK_OK)
		err = install(l, STAGED_EPOCHS, checkpoint);
	return err == RK_OK ? install(l, STAGED_PRODUCERS, snapshot) : err;
}

enum rk_err
st_rebuild_remove_marker(struct st_log *l, int64_t start, int64_t end)
{
	char path[PATH_MAX];
	enum rk_err err = marker_path(l, start, end, path) ? st_dir_unlink(l->dir, path) : RK_KAFKA_STORAGE_ERROR;

	/* A marker that returned after a crash would set the new records aside. */
	return err == RK_OK ? sync_folder(l) : err;
}

enum rk_err
st_rebuild_finish(struct st_log *l)
{
	rk_assert(l->hot->rebuilt && l->hot->count == 1 && st_log_active(l)->base == l->end);
	enum rk_err err = st_log_save(l);

	l->hot->rebuilt = false;
	return err == RK_OK ? st_rebuild_remove_marker(l, l->hot->rebuilt_start, l->end) : err;
}

/* --- Recovery */

struct names {
	char **at;
	uint32_t count, cap;
};

static void
note_name(void *arg, const char *name, bool is_dir)
{
	struct names *all = arg;

	if (is_dir || !st_text_is_written(name))
		return;
	*(char **)rk_mem_room((void **)&all->at, all->count, &all->cap, sizeof *all->at) = rk_mem_str(name, strlen(name));
	all->count++;
}

static enum rk_err
clear_file(struct st_log *l, const char *name, int64_t end)
{
	char path[PATH_MAX];
	struct st_segment s;
	uint64_t size = 0;
	int64_t base;
	const char *kind = st_text_offset_name(name, &base);

	if (kind == NULL || (base == end && strcmp(kind, ST_FILE_PRODUCERS) == 0)) /* it may be the new one */
		return RK_OK;
	if (!st_log_file(l, name, path))
		return RK_KAFKA_STORAGE_ERROR;
	if (strcmp(kind, ST_FILE_SEGMENT) != 0)
		return st_durable_remove(l, path);
	st_segment_init(&s, base);
	enum rk_err err = st_segment_open(l, &s, false);
	if (err == RK_OK)
		err = rk_file_size(s.log, &size);
	st_segment_close(&s);
	return err != RK_OK ? err : size > 0 ? st_aside_segment(l, &s) : st_durable_remove(l, path);
}

enum rk_err
st_rebuild_recover(struct st_log *l, int64_t end)
{
	struct names all = { 0 };
	char path[PATH_MAX];
	/* A killed process may have left the marker in the page cache only. */
	enum rk_err err = sync_folder(l);

	rk_say(RK_INFO, "%s: completing an interrupted start from remote storage at offset %" PRId64 ". Any remaining local "
	    "records are saved in .cut files.", st_log_path(l, path), end);
	if (err == RK_OK)
		err = rk_dir_list(st_log_env(l), path, note_name, &all);
	for (uint32_t i = 0; i < all.count; i++) {
		if (err == RK_OK)
			err = clear_file(l, all.at[i], end);
		rk_mem_put(all.at[i]);
	}
	rk_mem_put(all.at);
	return err == RK_OK ? st_rebuild_install(l, end) : err;
}
