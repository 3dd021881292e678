/* freeing.c - see freeing.h.
 *
 * Each disk has a queue. A deleted file waits in `shared` until nobody else uses it, and then in `ours` for its turn.
 * At most one step is on a worker, so a hung disk takes one thread.
 *
 * No sync is needed before the first step. The link count and the size are in the same inode, so a power failure cannot
 * bring back a shortened file. A file that a rename replaces is not paced: on ext4 without a journal, a step could make
 * its removal durable before the rename, and the name would be lost. */
#include <linux/magic.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include "src/host/disk/freeing.h"
#include "src/host/disk/sync.h"

struct deleted {
	struct rk_list link;
	int fd;
	int64_t size, bytes; /* its length, and the disk space that it has */
	int64_t check_ms;    /* while it is in `shared` */
	bool at_once;        /* its step only closes it, and needs no pause */
};

struct host_freeing {
	struct host_world *world;
	uint8_t disk;
	struct rk_list shared, ours; /* struct deleted, by check_ms and oldest first */
	int64_t shared_bytes, ours_bytes;
	int64_t horizon_ms, full_until_ms;
	struct event check_timer, step_timer;
	int64_t step_bytes;
	struct host_task task;
	struct deleted *current; /* of the step in progress, in no list; NULL: there is none */
	struct {                 /* set by the worker */
		int64_t bytes, took_us;
		struct rk_space space;
	} result;
};

/* --- Freeing at once. That takes 60 ms for a gigabyte of cached pages, so a worker closes the last descriptor. */
struct last {
	struct host_task task;
	int fd;
};

static void
close_last(void *arg)
{
	struct last *l = arg;

	close(l->fd);
	l->fd = -1;
}

static void
closed_last(void *arg, enum rk_err err)
{
	struct last *l = arg;

	(void)err;
	if (l->fd >= 0) /* the workers ended before its turn */
		close(l->fd);
	rk_mem_put(l);
}

static void
close_later(struct host_world *w, int fd)
{
	struct last *l = rk_new(struct last);

	l->fd = fd;
	l->task = (struct host_task){ .lane = host_pool_cold(&w->pool), .fn = close_last, .done = closed_last, .arg = l };
	rk_list_init(&l->task.link);
	host_pool_give(&w->pool, &l->task);
}

/* --- Freeing in steps */

static void
forget(struct host_world *w, struct deleted *d)
{
	rk_assert(w->files.deleted > 0);
	if (d->fd >= 0)
		close(d->fd);
	w->files.deleted--;
	w->files.open--;
	rk_list_del(&d->link);
	rk_mem_put(d);
}

static struct deleted *
first_of(const struct rk_list *files)
{
	return rk_of(files->next, struct deleted, link);
}

/* After sendfile, a socket refers to the cached pages until its peer has them, although the file may be closed. A
 * truncation leaves such a page intact, unless it ends within the page's folio: then it zeroes the folio's rest. So
 * steps end at multiples of the largest folio, which is a huge page: 2 MiB with pages of 4 KiB. */
static int64_t
unit_bytes(void)
{
	int64_t page = getpagesize();

	return page * (page / (int64_t)sizeof(uint64_t));
}

static struct rk_space
space_of(const struct statfs *fs)
{
	return (struct rk_space){ .total_bytes = (int64_t)fs->f_blocks * fs->f_bsize,
		.free_bytes = (int64_t)fs->f_bavail * fs->f_bsize };
}

/* A file system with a journal discards freed blocks at its next commit. The fsync forces one, or the steps of several
 * seconds would reach the disk together. After any error, the rest of the file is freed at once. */
static void
run_step(void *arg)
{
	struct host_freeing *q = arg;
	struct deleted *d = q->current;
	int64_t unit = unit_bytes(), began_ns = rk_now_ns(&q->world->env);
	struct statfs fs;
	struct stat st;

	q->result.space = fstatfs(d->fd, &fs) == 0 ? space_of(&fs) : (struct rk_space){ 0 };
	d->size = (rk_max(d->size - q->step_bytes, 0) + unit - 1) / unit * unit;
	if (!d->at_once && ftruncate(d->fd, d->size) == 0 && fsync(d->fd) == 0 && d->size > 0 && fstat(d->fd, &st) == 0) {
		q->result.bytes = rk_max(d->bytes - st.st_blocks * 512, 0);
	} else {
		close(d->fd);
		d->fd = -1;
		q->result.bytes = d->bytes;
	}
	q->result.took_us = (rk_now_ns(&q->world->env) - began_ns) / 1000;
}

static void
set_timer(struct event *timer, int64_t us)
{
	event_add(timer, &(struct timeval){ .tv_sec = us / 1000000, .tv_usec = us % 1000000 });
}

/* It goes first, so that it does not hold its descriptor for long. */
static void
add_unpaced(struct host_freeing *q, struct deleted *d)
{
	d->at_once = true;
	rk_list_add(q->ours.next, &d->link);
	q->ours_bytes += d->bytes;
	if (q->current == NULL)
		set_timer(&q->step_timer, 0);
}

/* Or the list's head. */
static struct rk_list *
first_paced(struct host_freeing *q)
{
	struct rk_list *m = q->ours.next;

	while (m != &q->ours && rk_of(m, struct deleted, link)->at_once)
		m = m->next;
	return m;
}

static struct deleted *
take_shared(struct host_freeing *q)
{
	struct deleted *d = first_of(&q->shared);

	rk_list_del(&d->link);
	q->shared_bytes -= d->bytes;
	return d;
}

/* The files are still closed one at a time, so that no other work waits behind thousands of them. */
static void
stop_pacing(struct host_freeing *q)
{
	rk_list_each(&q->ours, m)
		rk_of(m, struct deleted, link)->at_once = true;
	while (!rk_list_empty(&q->shared))
		add_unpaced(q, take_shared(q));
	if (q->current == NULL && !rk_list_empty(&q->ours))
		set_timer(&q->step_timer, 0);
}

static void
step_done(void *arg, enum rk_err err)
{
	struct host_freeing *q = arg;
	struct host_world *w = q->world;
	struct deleted *d = q->current;

	(void)err;
	q->current = NULL;
	d->bytes -= q->result.bytes;
	q->ours_bytes -= q->result.bytes;
	if (d->fd < 0)
		forget(w, d);
	else
		rk_list_add(first_paced(q), &d->link);
	if (w->ending)
		return;
	if (w->now_ms < q->full_until_ms || !host_freeing_has_room(q->result.space)) {
		stop_pacing(q);
		return;
	}
	struct host_freeing_step next = host_freeing_next_step(&(struct host_freeing_state){
	    .backlog_bytes = q->ours_bytes, .left_ms = q->horizon_ms - w->now_ms, .unit_bytes = unit_bytes(),
	    .freed_bytes = q->result.bytes, .took_us = q->result.took_us, .space = q->result.space });
	q->step_bytes = next.bytes;
	if (!rk_list_empty(&q->ours))
		set_timer(&q->step_timer, first_of(&q->ours)->at_once ? 0 : next.pause_us);
}

static void
start_step(evutil_socket_t fd, short what, void *arg)
{
	struct host_freeing *q = arg;

	(void)fd;
	(void)what;
	rk_assert(q->current == NULL && !rk_list_empty(&q->ours));
	q->current = first_of(&q->ours);
	rk_list_del(&q->current->link);
	q->result.bytes = 0; /* the workers may end before its turn */
	q->task = (struct host_task){ .fn = run_step, .done = step_done, .arg = q };
	rk_list_init(&q->task.link);
	host_pool_give(host_workers_of_disk(q->world, q->disk), &q->task);
}

/* The kernel grants a write lease only if the file has no other descriptor or mapping, and a file without a name gets
 * no new ones. Returns 0, EAGAIN if the file is in use, or the reason why that cannot be known. */
static int
check_unused(int fd)
{
	/* An open through /proc would break the lease, and the default signal for that ends the process. */
	if (fcntl(fd, F_SETSIG, SIGURG) != 0 || fcntl(fd, F_SETLEASE, F_WRLCK) != 0)
		return errno;
	return fcntl(fd, F_SETLEASE, F_UNLCK) == 0 ? 0 : errno;
}

static void
check_later(struct host_freeing *q, struct deleted *d)
{
	d->check_ms = q->world->now_ms + HOST_FREEING_CHECK_MS;
	rk_list_add(&q->shared, &d->link);
	q->shared_bytes += d->bytes;
	if (!evtimer_pending(&q->check_timer, NULL))
		set_timer(&q->check_timer, HOST_FREEING_CHECK_MS * 1000);
}

static void
add_unused(struct host_freeing *q, struct deleted *d)
{
	if (q->current == NULL && rk_list_empty(&q->ours)) {
		q->step_bytes = unit_bytes();
		set_timer(&q->step_timer, 0);
	}
	rk_list_add(&q->ours, &d->link);
	q->ours_bytes += d->bytes;
	q->horizon_ms = q->world->now_ms + HOST_FREEING_HORIZON_MS;
}

static void
check_shared(evutil_socket_t fd, short what, void *arg)
{
	enum { AT_ONCE = 64 };
	struct host_freeing *q = arg;
	struct host_world *w = q->world;

	(void)fd;
	(void)what;
	host_look_at_clocks(w);
	for (uint32_t i = 0; !rk_list_empty(&q->shared); i++) {
		int64_t left_ms = first_of(&q->shared)->check_ms - w->now_ms;
		if (left_ms > 0 || i == AT_ONCE) {
			set_timer(&q->check_timer, rk_max(left_ms, 1) * 1000);
			return;
		}
		struct deleted *d = take_shared(q);
		int error = check_unused(d->fd);
		if (error == 0)
			add_unused(q, d);
		else if (error == EAGAIN)
			check_later(q, d);
		else
			add_unpaced(q, d);
	}
}

static struct host_freeing *
queue_of(struct host_world *w, uint8_t disk)
{
	if (w->freeing[disk] != NULL)
		return w->freeing[disk];
	struct host_freeing *q = rk_new(struct host_freeing);
	q->world = w;
	q->disk = disk;
	rk_list_init(&q->shared);
	rk_list_init(&q->ours);
	evtimer_assign(&q->check_timer, w->base, check_shared, q);
	evtimer_assign(&q->step_timer, w->base, start_step, q);
	return w->freeing[disk] = q;
}

/* The first check waits too, so that an open that found the name just before its removal has finished. */
static void
free_in_steps(struct host_world *w, uint8_t disk, int fd)
{
	struct stat st;

	if (fstat(fd, &st) != 0 || st.st_nlink > 0) {
		close_later(w, fd);
		return;
	}
	struct deleted *d = rk_new(struct deleted);
	*d = (struct deleted){ .fd = fd, .size = st.st_size, .bytes = st.st_blocks * 512 };
	w->files.deleted++;
	w->files.open++;
	check_later(queue_of(w, disk), d);
}

/* --- Removing */

/* Elsewhere a truncation may need space (btrfs), or a lease may not see every reader (network file systems). */
static bool
is_paced(const struct host_world *w, uint8_t disk, const struct stat *st, const struct statfs *fs)
{
	return st->st_nlink == 1 && st->st_blocks * 512 >= HOST_FREEING_MIN_BYTES && w->files.deleted < w->files.max / 8
	    && (fs->f_type == EXT4_SUPER_MAGIC || fs->f_type == XFS_SUPER_MAGIC) && host_freeing_has_room(space_of(fs))
	    && (w->freeing[disk] == NULL || w->now_ms >= w->freeing[disk]->full_until_ms);
}

/* ext4 can discard even a small file's blocks synchronously, which waits behind other discards. On a nearly full disk
 * the caller may need that space at once. Each waiting job has a descriptor. */
static bool
is_closed_by_worker(const struct host_world *w, const struct stat *st, const struct statfs *fs)
{
	enum { LARGE = 4 << 20, WAITING = 256, AMPLE_BYTES = 1 << 30 };

	if (st->st_size >= LARGE)
		return w->pool.queued < WAITING;
	return w->pool.queued < rk_min(w->files.max / 8, WAITING / 2) && fs->f_type == EXT4_SUPER_MAGIC
	    && space_of(fs).free_bytes >= AMPLE_BYTES;
}

int
host_freeing_unlink(struct host_world *w, const char *path, const char *replacement)
{
	enum { FLAGS = O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK };
	uint8_t disk = host_disk_of(w, path);
	struct statfs fs;
	struct stat st;
	bool has_blocks = !w->ending && lstat(path, &st) == 0 && S_ISREG(st.st_mode) && (st.st_size > 0 || st.st_blocks > 0)
	    && statfs(path, &fs) == 0;
	int fd = has_blocks && replacement == NULL && is_paced(w, disk, &st, &fs) ? open(path, O_WRONLY | FLAGS) : -1;
	bool paced = fd >= 0;

	if (!paced && has_blocks && is_closed_by_worker(w, &st, &fs))
		fd = open(path, O_RDONLY | FLAGS);
	int error = (replacement != NULL ? rename(replacement, path) : remove(path)) == 0 ? 0 : errno;
	if (fd >= 0 && error != 0)
		close(fd);
	else if (paced)
		free_in_steps(w, disk, fd);
	else if (fd >= 0)
		close_later(w, fd);
	host_freeing_on_error(w, disk, error);
	return error;
}

void
host_freeing_on_error(struct host_world *w, uint8_t disk, int error)
{
	if ((error != ENOSPC && error != EDQUOT) || w->ending)
		return;
	struct host_freeing *q = queue_of(w, disk);
	q->full_until_ms = error == EDQUOT ? INT64_MAX : rk_max(q->full_until_ms, w->now_ms + HOST_FREEING_FULL_MS);
	stop_pacing(q);
}

int64_t
host_freeing_backlog(const struct host_world *w, uint8_t disk)
{
	const struct host_freeing *q = w->freeing[disk];

	return q == NULL ? 0 : q->shared_bytes + q->ours_bytes;
}

void
host_freeing_close(struct host_world *w)
{
	for (uint32_t i = 0; i < HOST_DISKS; i++) {
		struct host_freeing *q = w->freeing[i];
		if (q == NULL)
			continue;
		rk_assert(q->current == NULL);
		stop_pacing(q);
		while (!rk_list_empty(&q->ours))
			forget(w, first_of(&q->ours));
		event_del(&q->check_timer);
		event_del(&q->step_timer);
		rk_mem_put(q);
		w->freeing[i] = NULL;
	}
	rk_assert(w->files.deleted == 0);
}
