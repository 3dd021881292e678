/* sync.c - the way to stable storage. Each directory of log.dirs has workers of its own for it, so that a disk that
 * does not answer holds up only those who wait for that disk; it is named in the log.
 *
 * A file whose sync failed is broken for good: the kernel marks the pages clean after the failure, so a
 * second fdatasync would say all is well when it is not.
 *
 * A joint sync visits a worker twice. The first visit only writes the file's data. The fdatasync calls follow when all
 * files of the disk have got that far, so the first one commits the metadata of all. */
#include <stdatomic.h>
#include <sys/uio.h>
#include "src/config/config.h"
#include "src/host/disk/parallel.h"
#include "src/host/disk/sync.h"
#include "src/host/disk/writeback.h"

enum { SLOW_MS = 5000, LONGEST_PAUSE_MS = 300000 };
enum { ZERO_AHEAD = 256 << 10, BACKGROUND_LANE = 0x62670000 };
enum { BACKGROUND_WRITES = 3 }; /* at a time, because a journal write waits behind them */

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

/* They mostly wait for the disk, but the writes of tails also take CPU time. */
static uint32_t
disk_threads(const struct host_world *w)
{
	const struct conf *c = w->opt.conf;
	int64_t threads = rk_max(w->pool.threads_max, w->crew.most / 2);

	return (uint32_t)(c != NULL && conf_is_set(c, "num.io.threads") ? rk_min(threads, c->num_io_threads) : threads);
}

struct host_pool *
host_workers_of_disk(struct host_world *w, uint8_t disk)
{
	if (disk == 0 || w->ending)
		return &w->pool;
	if (w->disk[disk] == NULL)
		w->disk[disk] = host_pool_beside(&w->pool, "disk", disk_threads(w));
	return w->disk[disk] != NULL ? w->disk[disk] : &w->pool;
}

struct host_pool *
host_disk_workers(struct host_file *f)
{
	return host_workers_of_disk(world_of(f), f->disk);
}

enum stage { QUEUED, RUNNING, FINISHED };

/* One sync or durable write on its way through a worker. */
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
	rk_job *fill;
	uint64_t pos;
	uint32_t len;
	uint32_t zeros; /* written after it */
	bool data_only; /* the first visit of a joint sync */
	bool linked;    /* the file's, when the sync was asked for */
	bool repeated;  /* that visit */
	struct host_sync_queue *queue;
};

/* What is only read may be a folder: fdatasync owes nobody its names, and some file systems cannot sync one. */
static int
sync_fd(int fd, const struct host_file *f, bool linked)
{
	bool only_read = f->how == RK_OPEN_READ;
	int n;

	do
		n = only_read || linked ? fsync(fd) : fdatasync(fd);
	while (n != 0 && errno == EINTR);
	return n == 0 || (only_read && errno == EINVAL) ? 0 : errno;
}

static int
write_blocks(const struct sync *s)
{
	static _Alignas(RK_BLOCK) char zeros[ZERO_AHEAD];
	struct iovec both[] = { { (void *)(uintptr_t)s->from, s->len }, { zeros, s->zeros } };

	if (s->zeros > 0) {
		ssize_t n = pwritev(s->fd, both, 2, (off_t)s->pos);
		if (n >= (ssize_t)s->len)
			return 0;
		if (n < 0 && errno != EINTR)
			return errno;
	}
	return host_fd_write(s->fd, s->pos, s->from, s->len);
}

/* This consumes a writeback error, so its error is the sync's. Where the call is missing, fdatasync writes. */
static int
write_data(struct sync *s)
{
	unsigned flags = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;

	int error = sync_file_range(s->fd, 0, 0, flags) == 0 ? 0 : errno;
	return error == ENOSYS || error == EINVAL || error == EOPNOTSUPP || error == ESPIPE || error == EPERM ? 0 : error;
}

static void
run_sync(void *arg)
{
	struct sync *s = arg;

	s->running_ms = host_clock_ms();
	if (s->job != NULL) {
		s->job(s->arg);
		s->running_ms = 0;
		return;
	}
	if (s->fill != NULL)
		s->fill(s->arg);
	s->error = host_fault_wait(s->error);
	atomic_store(&s->stage, RUNNING);
	if (s->fd >= 0 && s->error == 0 && s->data_only)
		s->error = write_data(s);
	else if (s->fd >= 0 && s->error == 0)
		s->error = s->from != NULL ? write_blocks(s) : sync_fd(s->fd, s->file, s->linked);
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
	f->linked = false;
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

	*s = (struct sync){ .file = f, .done = done, .arg = arg, .fd = -1, .linked = f->linked };
	s->task = (struct host_task){ .fn = run_sync, .done = synced, .arg = s };
	s->error = host_file_fault(f, HOST_FAULT_FSYNC);
	rk_list_init(&s->task.link);
	s->since_ms = world_of(f)->now_ms;
	rk_list_add(&world_of(f)->syncing, &s->in);
	f->refs++;
	return s;
}

static void
pin_descriptor(struct sync *s)
{
	struct host_file *f = s->file;

	if ((s->task.err = host_file_warm_fd(f)) != RK_OK)
		return;
	s->fd = f->fd;
	host_file_pin(f);
	f->dirty = false; /* what is written from now on is the next sync's */
	host_writeback_forget(f);
}

/* Syncs may pin a quarter of the descriptors for files, and background syncs another. Each disk has its own shares,
 * which a hung disk cannot take. */
static bool
may_start(const struct host_world *w, const struct host_sync_queue *q)
{
	uint32_t disks = 1 + (w->opt.conf == NULL ? 0 : w->opt.conf->dirs.count);

	if (q->background && q->writing > 0)
		return q->started < BACKGROUND_WRITES;
	return q->started < rk_max(w->files.max / 4 / disks, 1);
}

/* The file may lose its descriptor until the second visit, and still counts as unsynced. */
static void
await_others(struct sync *s, struct host_sync_queue *q)
{
	struct host_file *f = s->file;

	f->dirty = true;
	host_file_unpin(f);
	s->fd = -1;
	atomic_store(&s->stage, QUEUED);
	rk_list_add(&q->written, &s->task.link);
}

static void file_synced(void *, enum rk_err);

static void
start(struct sync *s, bool waited)
{
	struct host_file *f = s->file;
	char path[PATH_MAX];

	pin_descriptor(s);
	if (waited && s->task.err == RK_NOT_FOUND && !host_name_path(f->name, path))
		s->task.err = judge(f, 0); /* it was removed meanwhile, so nothing is left to sync */
	s->task.done = file_synced;
	if (s->queue->background && !s->data_only) /* all start at once, and must leave workers for the other syncs */
		s->task.lane = BACKGROUND_LANE + s->queue->started % (uint32_t)rk_max(1, host_disk_workers(f)->threads_max * 3 / 4);
	s->queue->started++;
	host_pool_give(host_disk_workers(f), &s->task);
}

/* A background group takes so long that some files have grown again. Each would need a commit of its own, and on ext4
 * each commit writes the inodes of all files that were appended to. */
static void
write_again(struct host_sync_queue *q)
{
	rk_list_each_safe(&q->written, m, next) {
		struct sync *s = rk_of(m, struct sync, task.link);
		if (!s->repeated && s->file->unsynced.from != s->file->unsynced.to) {
			s->data_only = true;
			q->writing++;
			rk_list_del(m);
			rk_list_add(&q->waiting, m);
		}
		s->repeated = true;
	}
}

static void
file_synced(void *arg, enum rk_err err)
{
	struct sync *s = arg;
	struct host_world *w = world_of(s->file);
	struct host_sync_queue *q = s->queue;
	bool half_done = s->data_only && s->fd >= 0 && s->error == 0;

	q->started--;
	q->writing -= s->data_only;
	s->data_only = false;
	if (half_done)
		await_others(s, q);
	if (q->background && q->writing == 0 && !w->ending)
		write_again(q);
	while ((q->writing == 0 || w->ending) && !rk_list_empty(&q->written)) {
		struct rk_list *m = q->written.next;
		rk_list_del(m);
		rk_list_add(&q->waiting, m);
	}
	while (!rk_list_empty(&q->waiting) && (w->ending || may_start(w, q))) {
		struct sync *next = rk_of(q->waiting.next, struct sync, task.link);
		rk_list_del(&next->task.link);
		if (w->ending)
			synced(next, RK_OK); /* only frees it */
		else
			start(next, true);
	}
	if (!half_done)
		synced(s, err);
}

static void
queue_sync(struct rk_file *file, bool joint, bool background, rk_done *done, void *arg)
{
	struct sync *s = new_sync(file, done, arg);
	struct host_world *w = world_of(s->file);
	struct host_sync_queue *q = s->queue = &w->sync_queue[s->file->disk][background];

	s->data_only = joint;
	q->writing += joint;
	if (may_start(w, q))
		start(s, false);
	else
		rk_list_add(&q->waiting, &s->task.link);
}

void
host_file_sync(struct rk_file *file, rk_done *done, void *arg)
{
	queue_sync(file, false, false, done, arg);
}

void
host_file_sync_jointly(struct rk_file *file, bool background, rk_done *done, void *arg)
{
	queue_sync(file, true, background, done, arg);
}

/* The first write to a reserved block also changes the file's metadata, which takes a second trip to the disk. A write
 * that enters the blank part therefore fills the following blocks with zeros, and the next writes are overwrites.
 * Long writes do without: their disk may have no bandwidth to spare. */
static uint32_t
zeros_after(struct host_blocks *b, uint64_t end, uint32_t len)
{
	if (end <= b->blank_from)
		return 0;
	uint64_t to = (uint64_t)rk_min((end + ZERO_AHEAD - 1) / ZERO_AHEAD * ZERO_AHEAD, b->blank_to / RK_BLOCK * RK_BLOCK);
	b->blank_from = b->in_place && len < ZERO_AHEAD / 4 ? (uint64_t)rk_max(to, end) : end;
	return (uint32_t)(b->blank_from - end);
}

/* Many partitions wait for a journal write, so it must not wait for a thread. */
static struct host_pool *
journal_worker(struct host_file *f)
{
	struct host_world *w = world_of(f);

	if (w->journal_worker[f->disk] == NULL && !w->ending)
		w->journal_worker[f->disk] = host_pool_beside(&w->pool, "journal", 1);
	return w->journal_worker[f->disk] == NULL || w->ending ? host_disk_workers(f) : w->journal_worker[f->disk];
}

void
host_file_keep(struct rk_file *file, uint64_t pos, const void *from, uint32_t len, rk_job *fill, rk_done *done,
    void *arg)
{
	struct sync *s = new_sync(file, done, arg);

	rk_assert(s->file->how == RK_OPEN_BLOCKS && (pos | len | (uintptr_t)from) % RK_BLOCK == 0);
	pin_descriptor(s);
	s->from = from;
	s->fill = fill;
	s->pos = pos;
	s->len = len;
	s->zeros = zeros_after(s->file->blocks, pos + len, len);
	host_pool_give(journal_worker(s->file), &s->task);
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
	host_pool_give(host_disk_workers(f), &s->task);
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
		error = sync_fd(f->fd, f, f->linked);
	err = judge(f, error != 0 ? error : error_of_workers(f));
	if (!world_of(f)->serving)
		host_notify_alive(world_of(f));
	return err;
}

struct waited {
	struct host_file *file; /* NULL: it has no descriptor */
	int error;
};

static void
run_waited(void *arg)
{
	struct waited *s = arg;

	if (s->file != NULL && (s->error = host_fault_wait(s->error)) == 0)
		s->error = sync_fd(s->file->fd, s->file, s->file->linked);
}

void
host_files_sync_wait(struct rk_file *const *files, enum rk_err *results, uint32_t count)
{
	struct host_world *w = host_of(files[0]->env);
	struct waited all[128];
	uint32_t most = (uint32_t)rk_min(rk_max(w->files.max / 4, 1), rk_countof(all));

	for (uint32_t n; count > 0; count -= n, files += n, results += n) {
		n = (uint32_t)rk_min(count, most);
		for (uint32_t i = 0; i < n; i++) {
			struct host_file *f = host_file_of(files[i]);
			all[i].file = NULL;
			if ((results[i] = host_file_warm_fd(f)) != RK_OK)
				continue;
			all[i] = (struct waited){ f, host_file_fault(f, HOST_FAULT_FSYNC) };
			host_file_pin(f);
			f->dirty = false;
		}
		host_work_wait(&w->env, run_waited, all, sizeof all[0], n);
		for (uint32_t i = 0; i < n; i++) {
			struct host_file *f = all[i].file;
			if (f == NULL)
				continue;
			host_file_unpin(f);
			results[i] = judge(f, all[i].error != 0 ? all[i].error : error_of_workers(f));
		}
	}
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
