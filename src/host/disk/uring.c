/* uring.c - asynchronous direct writes through io_uring: see uring.h.
 *
 * Every write has RWF_NOWAIT. If it needs a lock, a block allocation or a thawed file system, the kernel returns EAGAIN
 * and does not start threads of its own. With O_DSYNC, ext4 and XFS report a write only after FUA or a cache flush, as
 * they do for pwrite (iomap_dio_complete in the kernel).
 *
 * Native AIO (io_submit) is equally fast, and more containers allow it. It is not used because it blocks on a frozen
 * file system, and because a process that has used it takes some 30 ms to exit. Its sockets stay open meanwhile, which
 * delays failover.
 *
 * A completion interrupts the core thread's system calls like a signal with SA_RESTART. */
#include <linux/magic.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/vfs.h>
#include "src/host/disk/uring.h"

#ifdef HAVE_LIBURING
#include <liburing.h>

struct host_uring {
	struct io_uring ring;
	struct event io;
	uint32_t in_progress;
	bool open;   /* ring and io are set up */
	bool usable; /* for further writes */
};

/* Only an error of the disk is final. Whatever else went wrong, pwrite may do better, or will report it. */
static int
error_of(const struct host_uring_write *op, int32_t result)
{
	if (result == (int32_t)op->len)
		return 0;
	switch (-result) {
	case EAGAIN:
	case EINTR:
	case ECANCELED:
	case ENOMEM:
	case EOPNOTSUPP:
	case EINVAL:
		return EAGAIN;
	default:
		return result >= 0 ? EAGAIN : -result;
	}
}

static void
reap(struct host_uring *u)
{
	struct io_uring_cqe *entry;

	while (io_uring_cq_ready(&u->ring) > 0 && io_uring_peek_cqe(&u->ring, &entry) == 0) {
		struct host_uring_write *op = io_uring_cqe_get_data(entry);
		int error = error_of(op, entry->res);
		io_uring_cqe_seen(&u->ring, entry);
		rk_assert(u->in_progress > 0);
		u->in_progress--;
		op->done(op, error);
	}
}

static void
on_completion(evutil_socket_t fd, short what, void *arg)
{
	struct host_world *w = arg;

	(void)fd;
	(void)what;
	host_turn_begin(w);
	host_look_at_clocks(w);
	reap(w->uring);
}

static void
log_unavailable(int error)
{
	rk_say(RK_DEBUG, "io_uring is not available (%s), so worker threads write the journal.", strerror(error));
}

/* COOP_TASKRUN needs Linux 5.19. */
static struct host_uring *
ring_of(struct host_world *w)
{
	if (w->uring != NULL)
		return w->uring;
	struct host_uring *u = w->uring = rk_new(struct host_uring);
	if (getenv("ROOKERY_NO_IO_URING") != NULL)
		return u;
	int result = io_uring_queue_init(HOST_URING_DEPTH, &u->ring, IORING_SETUP_COOP_TASKRUN);
	if (result < 0) {
		log_unavailable(-result);
		return u;
	}
	u->open = true;
	event_assign(&u->io, w->base, u->ring.ring_fd, EV_READ | EV_PERSIST, on_completion, w);
	u->usable = event_add(&u->io, NULL) == 0;
	return u;
}

bool
host_uring_submit(struct host_world *w, struct host_uring_write *op)
{
	struct host_uring *u = w->ending ? NULL : ring_of(w);

	rk_assert(op->len > 0 && op->len <= INT32_MAX);
	if (u == NULL || !u->usable || u->in_progress == HOST_URING_DEPTH)
		return false;
	struct io_uring_sqe *entry = io_uring_get_sqe(&u->ring);
	rk_assert(entry != NULL);
	io_uring_prep_write(entry, op->fd, op->from, op->len, op->pos);
	entry->rw_flags = RWF_NOWAIT;
	io_uring_sqe_set_data(entry, op);
	int result = io_uring_submit(&u->ring);
	if (result != 1) { /* The entry stays in the queue, so another submission would start this write too. */
		u->usable = false;
		log_unavailable(result < 0 ? -result : EAGAIN);
		return false;
	}
	u->in_progress++;
	return true;
}

void
host_uring_close(struct host_world *w)
{
	struct host_uring *u = w->uring;

	rk_assert(w->ending);
	if (u != NULL && u->open) {
		while (u->in_progress > 0) {
			(void)poll(&(struct pollfd){ .fd = u->ring.ring_fd, .events = POLLIN }, 1, -1);
			reap(u);
		}
		event_del(&u->io);
		io_uring_queue_exit(&u->ring);
	}
	rk_mem_put(u);
	w->uring = NULL;
}
#else
bool
host_uring_submit(struct host_world *w, struct host_uring_write *op)
{
	(void)w;
	(void)op;
	return false;
}

void
host_uring_close(struct host_world *w)
{
	rk_assert(w->uring == NULL);
}
#endif

/* The lock lasts as long as the open file, which a write in progress holds: see host_uring_await_previous. */
bool
host_uring_accepts(int fd)
{
	struct statfs fs;

	return fstatfs(fd, &fs) == 0 && (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC)
	    && flock(fd, LOCK_SH | LOCK_NB) == 0;
}

/* Such a write could otherwise arrive after recovery has read the journal, or overwrite a newer one. */
void
host_uring_await_previous(struct host_world *w, const char *lock_path)
{
	enum { WARN_MS = 5000 };
	const char *name = strrchr(lock_path, '/');
	char path[PATH_MAX];

	if (name == NULL
	    || snprintf(path, sizeof path, "%.*s/" HOST_JOURNAL_FILE, (int)(name - lock_path), lock_path) >= PATH_MAX
	    || host_name_find(&w->files.names, path) != NULL) /* the lock would be this process's own */
		return;
	int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return;
	for (uint32_t ms = 0; flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK; ms++) {
		if (ms == WARN_MS)
			rk_say(RK_WARN, "Slow disk: waiting for the previous process's last write to %s. Check the disk, and "
			    "that no other program has locked the file.", path);
		usleep(1000);
	}
	close(fd);
}
