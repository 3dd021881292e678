/* posix_world.c - adds counters, faults and deferred callbacks to the plain POSIX environment. */
#include <ftw.h>
#include <sys/stat.h>
#include "tests/posix_world.h"
#include "base/mem.h"
#include "src/host/disk/posix.h"

struct posix_wait {
	struct posix_wait *next;
	struct rk_file *file; /* NULL: a job is done */
	rk_done *done;
	void *arg;
};

static struct posix_world *
world(struct rk_env *e)
{
	return rk_of(e, struct posix_world, env);
}

static struct host_posix_file *
file(struct rk_file *f)
{
	return rk_of(f, struct host_posix_file, head);
}

static int64_t
now_ms(struct rk_env *e)
{
	return world(e)->now_ms;
}

static int64_t
wall_ms(struct rk_env *e)
{
	return world(e)->wall_ms;
}

static uint64_t
chance(struct rk_env *e)
{
	struct posix_world *w = world(e);
	w->seed += 0x9e3779b97f4a7c15u;
	return rk_hash(&w->seed, sizeof w->seed, 1);
}

static enum rk_err
f_open(struct rk_env *e, const char *path, enum rk_open how, struct rk_file **out)
{
	if (world(e)->no_descriptor)
		return RK_NO_DESCRIPTOR;
	enum rk_err err = host_posix_calls.file_open(e, path, how, out);
	world(e)->opens++;
	world(e)->files += err == RK_OK;
	return err;
}

static void
f_drop(struct rk_file *f)
{
	rk_assert(file(f)->held > 0);
	world(f->env)->files -= file(f)->held == 1;
	host_posix_calls.file_drop(f);
}

static enum rk_err
f_read(struct rk_file *f, uint64_t pos, void *to, uint32_t len)
{
	world(f->env)->reads++;
	return host_posix_calls.file_read(f, pos, to, len);
}

static enum rk_err
f_write(struct rk_file *f, uint64_t pos, const void *from, uint32_t len)
{
	struct posix_world *w = world(f->env);

	w->writes++;
	if (w->fail_write_after >= 0
	    && (w->fail_on == NULL || strstr(file(f)->path, w->fail_on) != NULL)) {
		uint32_t some = (uint32_t)rk_min(w->fail_write_after, len);
		w->fail_write_after = -1;
		(void)host_posix_calls.file_write(f, pos, from, some);
		return w->fail_with;
	}
	return host_posix_calls.file_write(f, pos, from, len);
}

static enum rk_err
f_truncate(struct rk_file *f, uint64_t len)
{
	if (world(f->env)->fail_truncate)
		return RK_KAFKA_STORAGE_ERROR;
	return host_posix_calls.file_truncate(f, len);
}

static void
later(struct posix_world *w, struct rk_file *f, rk_done *done, void *arg)
{
	struct posix_wait *x = rk_new(struct posix_wait);

	*x = (struct posix_wait){NULL, f, done, arg};
	if (f != NULL)
		rk_file_hold(f);
	if (w->last == NULL)
		w->first = x;
	else
		w->last->next = x;
	w->last = x;
}

static void
f_sync(struct rk_file *f, rk_done *done, void *arg)
{
	later(world(f->env), f, done, arg);
}

static enum rk_err
f_sync_wait(struct rk_file *f)
{
	world(f->env)->syncs++;
	if (world(f->env)->fail_sync)
		return RK_KAFKA_STORAGE_ERROR;
	return RK_OK;
}

static enum rk_err
p_rename(struct rk_env *e, const char *from, const char *to)
{
	struct posix_world *w = world(e);

	if (w->fail_rename_after == 0)
		return RK_KAFKA_STORAGE_ERROR;
	w->fail_rename_after -= w->fail_rename_after > 0;
	return host_posix_calls.path_rename(e, from, to);
}

static enum rk_err
f_rename(struct rk_file *f, const char *to)
{
	char link[32], from[PATH_MAX] = "";

	snprintf(link, sizeof link, "/proc/self/fd/%d", file(f)->fd); /* its folder may have been renamed */
	ssize_t len = readlink(link, from, sizeof from - 1);
	rk_assert(len > 0);
	enum rk_err err = p_rename(f->env, from, to);
	if (err == RK_OK) {
		rk_mem_put(file(f)->path);
		file(f)->path = rk_mem_str(to, strlen(to));
	}
	return err;
}

static enum rk_err
d_list(struct rk_env *e, const char *path, rk_entry *fn, void *arg)
{
	if (world(e)->no_descriptor)
		return RK_NO_DESCRIPTOR;
	if (world(e)->fail_list != NULL && strstr(path, world(e)->fail_list) != NULL && access(path, F_OK) == 0)
		return RK_KAFKA_STORAGE_ERROR;
	return host_posix_calls.dir_list(e, path, fn, arg);
}

static enum rk_err
d_sync(struct rk_env *e, const char *path)
{
	(void)path;
	world(e)->syncs++;
	return world(e)->fail_sync ? RK_KAFKA_STORAGE_ERROR : RK_OK;
}

static bool
cold(struct rk_env *e, struct rk_file *f, uint64_t pos, uint32_t len)
{
	struct posix_world *w = world(e);
	uint64_t end = (pos + len - 1) / POSIX_BLOCK;

	if (!w->cold || f == NULL)
		return w->cold;
	for (uint64_t block = pos / POSIX_BLOCK; block <= end; block++) {
		bool here = false;
		for (uint32_t i = 0; i < w->brought; i++)
			here |= w->warm[i] == rk_hash(file(f)->path, strlen(file(f)->path), block);
		if (!here)
			return true;
	}
	return false;
}

static void
f_bring(struct rk_file *f, uint64_t pos, uint32_t len, rk_done *done, void *arg)
{
	struct posix_world *w = world(f->env);

	for (uint64_t block = pos / POSIX_BLOCK; block <= (pos + len - 1) / POSIX_BLOCK; block++) {
		rk_assert(w->brought < rk_countof(w->warm));
		w->warm[w->brought++] = rk_hash(file(f)->path, strlen(file(f)->path), block);
	}
	later(w, NULL, done, arg);
}

static void
work(struct rk_env *e, uint32_t lane, rk_job *fn, rk_done *done, void *arg)
{
	(void)lane;
	fn(arg);
	later(world(e), NULL, done, arg);
}

static enum rk_err
f_pin(struct rk_file *f)
{
	rk_file_hold(f);
	return RK_OK;
}

static void
f_warm(struct rk_file *f, uint64_t pos, uint32_t len)
{
	(void)f;
	(void)pos;
	(void)len;
}

static void
wake(struct rk_env *e, int64_t at_ms)
{
	(void)e;
	(void)at_ms;
}

struct rk_world
posix_plain_calls(void)
{
	return host_posix_calls;
}

static const struct rk_world *
test_calls(void)
{
	static struct rk_world calls;

	calls = host_posix_calls;
	calls.now_ms = now_ms;
	calls.wall_ms = wall_ms;
	calls.chance = chance;
	calls.wake = wake;
	calls.file_open = f_open;
	calls.file_drop = f_drop;
	calls.file_read = f_read;
	calls.file_write = f_write;
	calls.file_truncate = f_truncate;
	calls.file_reserve = f_truncate;
	calls.file_sync = f_sync;
	calls.file_sync_wait = f_sync_wait;
	calls.file_rename = f_rename;
	calls.file_warm = f_warm;
	calls.file_pin = f_pin;
	calls.file_unpin = f_drop;
	calls.job_read = f_read;
	calls.job_write = f_write;
	calls.dir_list = d_list;
	calls.dir_sync = d_sync;
	calls.path_rename = p_rename;
	calls.cold = cold;
	calls.file_bring = f_bring;
	calls.work = work;
	return &calls;
}

void
posix_world_init(struct posix_world *w)
{
	*w = (struct posix_world){.env.world = test_calls(),
	    .now_ms = 1000,
	    .wall_ms = 1760000000000,
	    .fail_write_after = -1,
	    .fail_rename_after = -1,
	    .fail_with = RK_NO_SPACE};
}

static struct posix_wait *
pop(struct posix_world *w)
{
	struct posix_wait *x = w->first;

	if (x != NULL) {
		w->first = x->next;
		if (w->first == NULL)
			w->last = NULL;
	}
	return x;
}

uint32_t
posix_pump(struct posix_world *w)
{
	return posix_pump_some(w, UINT32_MAX);
}

uint32_t
posix_pump_some(struct posix_world *w, uint32_t most)
{
	uint32_t n = 0;

	for (struct posix_wait *x = pop(w); x != NULL; x = n < most ? pop(w) : NULL) {
		n++;
		enum rk_err err = x->file == NULL ? RK_OK : f_sync_wait(x->file);
		if (x->file != NULL)
			f_drop(x->file);
		x->done(x->arg, err);
		rk_mem_put(x);
	}
	return n;
}

void
posix_forget(struct posix_world *w)
{
	for (struct posix_wait *x = pop(w); x != NULL; x = pop(w)) {
		if (x->file != NULL)
			f_drop(x->file);
		rk_mem_put(x);
	}
}

char *
posix_scratch(char to[64])
{
	const char *base = access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp";
	snprintf(to, 64, "%s/rookery-t-XXXXXX", base);
	rk_assert(mkdtemp(to) != NULL);
	return to;
}

static int
remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
	(void)st;
	(void)flag;
	(void)ftw;
	return remove(path);
}

void
posix_remove(const char *path)
{
	rk_assert(strstr(path, "rookery-t-") != NULL);
	nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}
