/* aside.c - removes records from a log without destroying them: see aside.h.
 *
 * Whole segments are synced and then renamed, so a crash leaves each under its old or its new name. The part of the
 * segment that remains active is copied and synced, with its name, before the segment is truncated. */
#include "storage/integrity/aside.h"
#include "base/mem.h"
#include "storage/log/log_in.h"

enum { BLOCK = 1 << 20 };

bool
st_aside_is_name(const char *name)
{
	size_t len = strlen(name);

	return len > 4 && strcmp(name + len - 4, ST_FILE_SET_ASIDE) == 0;
}

/* An unused name for the whole segment (pos -1), or for a copy that begins at pos. */
static enum rk_err
unused_path(const struct st_log *l, int64_t base, int64_t pos, char to[PATH_MAX])
{
	char place[16] = "", number[16] = "", suffix[80];

	rk_assert(pos >= -1 && pos <= INT32_MAX);
	if (pos >= 0)
		snprintf(place, sizeof place, ".%" PRId32, (int32_t)pos);
	for (uint32_t n = 2; n < UINT32_MAX; n++) {
		struct rk_file *taken;
		snprintf(suffix, sizeof suffix, ST_FILE_SEGMENT "%s%s" ST_FILE_SET_ASIDE,
		    l->aside_tag != NULL ? l->aside_tag : place, number);
		if (!st_segment_path(l, base, suffix, to))
			break;
		enum rk_err err = rk_file_open(st_log_env(l), to, RK_OPEN_READ, &taken);
		if (err != RK_OK)
			return err == RK_NOT_FOUND ? RK_OK : err;
		rk_file_drop(taken);
		snprintf(number, sizeof number, "-%" PRIu32, n);
	}
	return RK_KAFKA_STORAGE_ERROR;
}

enum rk_err
st_aside_segment(struct st_log *l, struct st_segment *s)
{
	char from[PATH_MAX], to[PATH_MAX];
	enum rk_err err = unused_path(l, s->base, -1, to);

	if (err != RK_OK || !st_segment_path(l, s->base, ST_FILE_SEGMENT, from))
		return err != RK_OK ? err : RK_KAFKA_STORAGE_ERROR;
	st_sweep_note_log(l);
	if (s->log != NULL)
		return st_with_reserve(l->dir, rk_file_rename(s->log, to));
	return st_with_reserve(l->dir, rk_path_rename(st_log_env(l), from, to));
}

enum rk_err
st_copy_bytes(struct rk_file *from, uint32_t from_pos, struct rk_file *to, uint32_t to_pos, uint32_t len)
{
	uint8_t *block = rk_mem_get(BLOCK);
	enum rk_err err = RK_OK;

	rk_assert(len <= INT32_MAX);
	for (uint32_t done = 0; err == RK_OK && done < len; done += BLOCK) {
		uint32_t part = (uint32_t)rk_min(BLOCK, len - done);
		err = rk_file_read(from, from_pos + done, block, part);
		if (err == RK_OK)
			err = rk_file_write(to, to_pos + done, block, part);
	}
	rk_mem_put(block);
	return err;
}

enum rk_err
st_aside_copy(struct st_log *l, struct st_segment *s, uint32_t pos, uint32_t end, char path[PATH_MAX])
{
	struct rk_env *env = st_log_env(l);
	char folder[PATH_MAX];
	struct rk_space space;
	struct rk_file *to;

	rk_assert(pos < end && end <= s->bytes);
	/* The caller retries, and must not fill the disk again with every attempt. */
	if (rk_space_of(env, l->dir->path, &space) == RK_OK && space.free_bytes < end - pos)
		return RK_NO_SPACE;
	enum rk_err err = st_segment_open(l, s, false);
	if (err == RK_OK)
		err = unused_path(l, s->base, pos, path);
	if (err == RK_OK)
		err = rk_file_open(env, path, RK_OPEN_CREATE, &to);
	if (err != RK_OK)
		return err;
	err = st_copy_bytes(s->log, pos, to, 0, end - pos);
	if (err == RK_OK)
		err = rk_file_sync_wait(to);
	rk_file_drop(to);
	if (err == RK_OK)
		err = rk_dir_sync(env, st_log_path(l, folder));
	if (err != RK_OK)
		(void)!rk_path_remove(env, path);
	else
		st_sweep_note_log(l);
	return err;
}

enum rk_err
st_aside_keep_folder(struct st_dir *d, const char *path)
{
	const char *dash = strrchr(path, '-');
	char to[PATH_MAX];

	rk_assert(dash != NULL);
	if (snprintf(to, sizeof to, "%.*s-stray", (int)(dash - path), path) >= PATH_MAX)
		return RK_KAFKA_STORAGE_ERROR;
	/* Nothing is removed from it under its new name, so the removal of its other files must be durable first. */
	enum rk_err err = rk_dir_sync(d->env, path);
	if (err != RK_OK || (err = rk_path_rename(d->env, path, to)) != RK_OK)
		return err;
	rk_say(RK_WARN, "A deleted replica had records that were saved before a truncation. Its .cut files are kept in %s. "
	    "Delete that folder when you no longer need them.", to);
	st_sweep_note(d, to);
	return RK_OK;
}
