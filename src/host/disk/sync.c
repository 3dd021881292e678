/* sync.c - the way to stable storage. Each directory of log.dirs has workers of its own for it, so that a disk that
 * does not answer holds up only those who wait for that disk; it is named in the log.
 *
 * A file whose sync failed is broken for good: the kernel marks the pages clean after the failure, so a
 * second fdatasync would say all is well when it is not. */
#include <stdatomic.h>
#include "src/config/config.h"
#include "src/host/disk/sync.h"

enum { SLOW_MS = 5000, LONGEST_PAUSE_MS = 300000 };

static struct host_world *
world_of(struct host_file *f)
{
	return host_of(f->file.env);
}

uint8_t
host_disk_of(const struct host_world *w, const char *path)
{
	const struct conf *c = w->opt.conf;

	for (uint32_t i = 0; c != NULL && i < c->dirs.count; i++) {
		size_t n = strlen(c->dirs.at[i]);
		if (strncmp(path, c->dirs.at[i], n) == 0 && (path[n] == '/' || path[n] == '\0'))
			return (uint8_t)(1 + i % (HOST_DISKS - 1));
	}
	return 0;
}

static struct host_pool *
workers(struct host_file *f)
{
	struct host_world *w = world_of(f);

	if (f->disk > 0 && w->disk[f->disk] == NULL && !w->ending)
		w->disk[f->disk] = host_pool_beside(&w->pool);
	return w->disk[f->disk] != NULL && !w->ending ? w->disk[f->disk] : &w->pool;
}

enum stage { QUEUED, RUNNING, FINISHED };

/* One sync on its way through a worker. */
struct sync {
	struct host_task task;
	struct rk_list in; /* in world.syncing */
	int64_t since_ms;
	_Atomic int64_t running_ms; /* when a worker began it; 0: it is queued or finished */
	bool reported; /* as slow */
	struct host_file *file;
	rk_done *done;
	void *arg;
	int fd, error;
	atomic_int stage; /* enum stage; error is final once it is FINISHED */
	rk_job *job;      /* of host_file_job; else NULL */
	const void *from; /* of file_keep; else NULL */
	uint64_t pos;
	uint32_t len;
};

/* What is only read may be a folder: fdatasync owes nobody its names, and some file systems cannot sync one. */
static int
sync_fd(int fd, bool only_read)
{
	int n;
	do
		n = only_read ? fsync(fd) : fdatasync(fd);
	while (n != 0 && errno == EINTR);
	return n == 0 || (only_read && errno == EINVAL) ? 0 : errno;
}

static void
run_sync(void *arg)
{
	struct sync *s = arg;
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	s->running_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
	if (s->job != NULL) {
		s->job(s->arg);
		s->running_ms = 0;
		return;
	}
	s->error = host_fault_wait(s->error);
	atomic_store(&s->stage, RUNNING);
	if (s->fd >= 0 && s->error == 0)
		s->error = s->from != NULL ? host_fd_write(s->fd, s->pos, s->from, s->len)
		    : sync_fd(s->fd, s->file->how == RK_OPEN_READ);
	s->running_ms = 0;
	atomic_store(&s->stage, FINISHED);
}

/* Linux reports a failed writeback to one sync only. If a worker's sync of the same file got the error, ours has
 * succeeded without a right to. */
static int
error_of_workers(struct host_file *f)
{
	int error = 0;

	rk_list_each(&world_of(f)->syncing, m) {
		struct sync *s = rk_of(m, struct sync, in);
		if (s->file->name != f->name)
			continue;
		while (atomic_load(&s->stage) == RUNNING)
			usleep(100);
		if (error == 0 && atomic_load(&s->stage) == FINISHED)
			error = s->error;
	}
	return error;
}

/* A full disk on delayed allocation shows up here too, and it is as final as an I/O error. */
static enum rk_err
judge(struct host_file *f, int error)
{
	if (error == 0 && f->broken)
		error = EIO;
	if (error == 0)
		return RK_OK;
	f->broken = true;
	rk_event("sync failed", error, 0);
	return host_file_fail(f, error, "sync");
}

static void
report_end(const struct sync *s, enum rk_err err)
{
	struct host_world *w = world_of(s->file);
	char path[PATH_MAX] = "a deleted file";

	(void)!host_name_path(s->file->name, path);
	rk_say(RK_INFO, "Slow disk: the fsync of %s %s after %" PRId64 " s.", path, err == RK_OK ? "completed" : "failed",
	    (w->now_ms - s->since_ms) / 1000);
	w->slow_ms = w->now_ms + SLOW_MS;
}

static void
synced(void *arg, enum rk_err err)
{
	struct sync *s = arg;
	struct host_file *f = s->file;

	rk_list_del(&s->in);
	if (s->fd >= 0) {
		host_file_unpin(f);
		err = judge(f, s->error);
	} else {
		err = s->task.err;
	}
	if (s->reported)
		report_end(s, err);
	world_of(f)->called = true;
	world_of(f)->syncs++;
	world_of(f)->keeps += s->from != NULL;
	if (!world_of(f)->ending)
		s->done(s->arg, err);
	host_file_drop(&f->file);
	rk_mem_put(s);
}

static struct sync *
new_sync(struct rk_file *file, rk_done *done, void *arg)
{
	struct host_file *f = host_file_of(file);
	struct sync *s = rk_new(struct sync);
	enum rk_err err = host_file_warm_fd(f);

	*s = (struct sync){ .file = f, .done = done, .arg = arg, .fd = err == RK_OK ? f->fd : -1 };
	s->task = (struct host_task){ .fn = run_sync, .done = synced, .arg = s, .err = err };
	s->error = host_file_fault(f, HOST_FAULT_FSYNC);
	rk_list_init(&s->task.link);
	s->since_ms = world_of(f)->now_ms;
	rk_list_add(&world_of(f)->syncing, &s->in);
	f->refs++;
	if (err == RK_OK) {
		host_file_pin(f);
		f->dirty = false; /* what is written from now on is the next sync's */
	}
	return s;
}

void
host_file_sync(struct rk_file *file, rk_done *done, void *arg)
{
	host_pool_give(workers(host_file_of(file)), &new_sync(file, done, arg)->task);
}

void
host_file_keep(struct rk_file *file, uint64_t pos, const void *from, uint32_t len, rk_done *done, void *arg)
{
	struct sync *s = new_sync(file, done, arg);

	rk_assert(s->file->how == RK_OPEN_BLOCKS && (pos | len | (uintptr_t)from) % RK_BLOCK == 0);
	s->from = from;
	s->pos = pos;
	s->len = len;
	host_pool_give(workers(s->file), &s->task);
}

static void
job_over(void *arg, enum rk_err err)
{
	struct sync *s = arg;

	rk_list_del(&s->in);
	if (s->reported)
		report_end(s, err);
	world_of(s->file)->called = true;
	s->done(s->arg, err);
	host_file_drop(&s->file->file);
	rk_mem_put(s);
}

void
host_file_job(struct host_file *f, rk_job *job, rk_done *done, void *arg)
{
	struct sync *s = rk_new(struct sync);

	*s = (struct sync){ .file = f, .job = job, .done = done, .arg = arg, .fd = -1, .since_ms = world_of(f)->now_ms };
	s->task = (struct host_task){ .fn = run_sync, .done = job_over, .arg = s };
	rk_list_init(&s->task.link);
	rk_list_add(&world_of(f)->syncing, &s->in);
	f->refs++;
	host_pool_give(workers(f), &s->task);
}

enum rk_err
host_file_sync_wait(struct rk_file *file)
{
	struct host_file *f = host_file_of(file);
	enum rk_err err = host_file_warm_fd(f);
	int error = host_fault_wait(host_file_fault(f, HOST_FAULT_FSYNC));

	if (err != RK_OK)
		return err;
	f->dirty = false;
	if (error == 0)
		error = sync_fd(f->fd, f->how == RK_OPEN_READ);
	err = judge(f, error != 0 ? error : error_of_workers(f));
	if (!world_of(f)->serving)
		host_notify_alive(world_of(f));
	return err;
}

int64_t
host_syncs_next_ms(const struct host_world *w)
{
	return rk_list_empty(&w->syncing) ? INT64_MAX
	    : rk_max(rk_of(w->syncing.next, struct sync, in)->since_ms + SLOW_MS, w->slow_ms);
}

void
host_syncs_look(struct host_world *w)
{
	char path[PATH_MAX] = "a deleted file";

	if (w->now_ms < host_syncs_next_ms(w))
		return;
	struct sync *s = rk_of(w->syncing.next, struct sync, in);
	s->reported = true;
	(void)!host_name_path(s->file->name, path);
	rk_say(RK_WARN, "Slow disk: an fsync of %s has not completed after %" PRId64 " s, and writes to that disk are "
	    "waiting. Check the disk, or move its partitions elsewhere.", path, (w->now_ms - s->since_ms) / 1000);
	w->slow_ms = w->now_ms + rk_min(2 * (w->now_ms - s->since_ms), LONGEST_PAUSE_MS);
}

int64_t
host_syncs_oldest_ms(const struct host_world *w, char *path, size_t size)
{
	const struct sync *oldest = NULL;
	int64_t began_ms = w->now_ms;
	char whole[PATH_MAX] = "a deleted file";

	rk_list_each(&w->syncing, m) {
		const struct sync *s = rk_of(m, struct sync, in);
		int64_t running_ms = s->running_ms;
		if (running_ms != 0 && running_ms < began_ms) {
			oldest = s;
			began_ms = running_ms;
		}
	}
	if (path != NULL) {
		if (oldest != NULL)
			(void)!host_name_path(oldest->file->name, whole);
		rk_str_copy(path, size, rk_str_of(whole));
	}
	return w->now_ms - began_ms;
}
