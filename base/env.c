/* env.c - small things every world can do with what it has. */
#include "base/direct/tail.h"

static enum rk_err
read_file(struct rk_file *f, uint64_t pos, void *to, uint32_t len)
{
	const struct rk_world *w = f->env->world;
	struct rk_lack *lack = f->env->haste;

	if (lack == NULL || w->cold == NULL || len == 0 || !w->cold(f->env, f, pos, len))
		return w->file_read(f, pos, to, len);
	if (lack->file == NULL) {
		*lack = (struct rk_lack){ .file = f, .pos = pos, .len = len };
		rk_file_hold(f);
	}
	return RK_NOT_AT_HAND;
}

enum rk_err
rk_file_read(struct rk_file *f, uint64_t pos, void *to, uint32_t len)
{
	if (f->tail == NULL || pos + len <= rk_tail_start(f->tail))
		return read_file(f, pos, to, len);
	if (pos + len > rk_tail_size(f->tail))
		return RK_NOT_FOUND;
	uint32_t older = pos < rk_tail_start(f->tail) ? (uint32_t)(rk_tail_start(f->tail) - pos) : 0;
	rk_tail_read(f->tail, pos + older, (uint8_t *)to + older, len - older);
	return older == 0 ? RK_OK : read_file(f, pos, to, older);
}

enum rk_err
rk_file_size(struct rk_file *f, uint64_t *size)
{
	enum rk_err err = f->env->world->file_size(f, size);

	if (err == RK_OK && f->tail != NULL)
		*size = (uint64_t)rk_max(*size, rk_tail_size(f->tail));
	return err;
}

enum rk_err
rk_file_write(struct rk_file *f, uint64_t pos, const void *from, uint32_t len)
{
	enum rk_err err = rk_tail_end(f, true);

	return err != RK_OK ? err : f->env->world->file_write(f, pos, from, len);
}

enum rk_err
rk_file_truncate(struct rk_file *f, uint64_t len)
{
	enum rk_err err = rk_tail_end(f, true);

	return err != RK_OK ? err : f->env->world->file_truncate(f, len);
}

enum rk_err
rk_file_reserve(struct rk_file *f, uint64_t len)
{
	enum rk_err err = rk_tail_end(f, true);

	return err != RK_OK ? err : f->env->world->file_reserve(f, len);
}

void
rk_file_sync_written(struct rk_file *f, enum rk_sync_group group, rk_done *done, void *arg)
{
	if (group == RK_SYNC_ALONE || f->env->world->file_sync_jointly == NULL)
		f->env->world->file_sync(f, done, arg);
	else
		f->env->world->file_sync_jointly(f, group == RK_SYNC_BACKGROUND, done, arg);
}

static void
sync_in(struct rk_file *f, enum rk_sync_group group, rk_done *done, void *arg)
{
	if (f->tail != NULL)
		rk_tail_sync(f->tail, group, done, arg);
	else
		rk_file_sync_written(f, group, done, arg);
}

void
rk_file_sync(struct rk_file *f, rk_done *done, void *arg)
{
	sync_in(f, RK_SYNC_ALONE, done, arg);
}

void
rk_file_sync_jointly(struct rk_file *f, bool background, rk_done *done, void *arg)
{
	sync_in(f, background ? RK_SYNC_BACKGROUND : RK_SYNC_JOINT, done, arg);
}

enum rk_err
rk_file_sync_wait(struct rk_file *f)
{
	enum rk_err err = rk_tail_end(f, true);

	return err != RK_OK ? err : f->env->world->file_sync_wait(f);
}

enum rk_err
rk_file_pin(struct rk_file *f)
{
	enum rk_err err = rk_tail_end(f, false);

	return err != RK_OK ? err : f->env->world->file_pin(f);
}

void
rk_work_wait(struct rk_env *e, rk_job *fn, void *args, size_t size, uint32_t count)
{
	if (e->world->work_wait != NULL) {
		e->world->work_wait(e, fn, args, size, count);
		return;
	}
	for (uint32_t i = 0; i < count; i++)
		fn((char *)args + i * size);
}

void
rk_files_sync_wait(struct rk_file *const *files, enum rk_err *results, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		rk_assert(files[i]->tail == NULL);
	if (count > 0 && files[0]->env->world->files_sync_wait != NULL) {
		files[0]->env->world->files_sync_wait(files, results, count);
		return;
	}
	for (uint32_t i = 0; i < count; i++)
		results[i] = rk_file_sync_wait(files[i]);
}

int64_t *
rk_work_for(struct rk_env *e, int64_t *took_ns)
{
	int64_t *before = e->for_ns;

	if (!e->timed && before == NULL)
		return NULL;
	int64_t now = rk_now_ns(e);
	if (before != NULL)
		*before += rk_max(0, now - e->since_ns);
	e->for_ns = e->timed ? took_ns : NULL;
	e->since_ns = now;
	return before;
}

struct rk_uuid
rk_env_uuid(struct rk_env *e)
{
	struct rk_uuid u;

	do {
		rk_put64(u.id, rk_chance(e));
		rk_put64(u.id + 8, rk_chance(e));
		u.id[6] = (uint8_t)((u.id[6] & 0x0f) | 0x40);
		u.id[8] = (uint8_t)((u.id[8] & 0x3f) | 0x80);
	} while (u.id[0] >> 2 == 62); /* its text would begin with '-', which tools take for a flag */
	return u;
}

enum rk_err
rk_env_slurp(struct rk_env *e, const char *path, struct rk_arena *a, struct rk_str *out)
{
	struct rk_file *f;
	uint64_t size = 0;
	enum rk_err err = rk_file_open(e, path, RK_OPEN_READ, &f);

	*out = RK_STR_NULL;
	if (err != RK_OK)
		return err;
	err = rk_file_size(f, &size);
	char *to = err == RK_OK && size < INT32_MAX ? rk_arena_raw(a, size + 1) : NULL;
	if (err == RK_OK && to == NULL)
		err = RK_NO_MEMORY;
	if (err == RK_OK && size > 0)
		err = rk_file_read(f, 0, to, (uint32_t)size);
	if (err == RK_OK) {
		to[size] = '\0';
		*out = (struct rk_str){ to, (int32_t)size };
	}
	rk_file_drop(f);
	return err;
}

static enum rk_err
sync_folder_of(struct rk_env *e, const char *path)
{
	char dir[PATH_MAX];
	const char *slash = strrchr(path, '/');

	rk_assert(slash != NULL && (size_t)(slash - path) < sizeof dir);
	rk_str_copy(dir, sizeof dir, (struct rk_str){ path, slash == path ? 1 : (int32_t)(slash - path) });
	return rk_dir_sync(e, dir);
}

enum rk_err
rk_env_spill(struct rk_env *e, const char *path, const void *p, uint32_t len)
{
	char tmp[PATH_MAX];
	struct rk_file *f;

	if ((size_t)snprintf(tmp, sizeof tmp, "%s.tmp", path) >= sizeof tmp)
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(e, tmp, RK_OPEN_CREATE, &f);
	if (err != RK_OK)
		return err;
	err = rk_file_truncate(f, 0);
	if (err == RK_OK && len > 0)
		err = rk_file_write(f, 0, p, len);
	if (err == RK_OK)
		err = rk_file_sync_wait(f);
	if (err == RK_OK)
		err = rk_file_rename(f, path);
	rk_file_drop(f);
	return err == RK_OK ? sync_folder_of(e, path) : err;
}
