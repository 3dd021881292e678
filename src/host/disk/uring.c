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
#include <linux/io_uring.h>
#include <linux/magic.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include "src/host/disk/uring.h"

struct host_uring {
	int fd; /* -1: io_uring is not available */
	uint32_t in_progress;
	struct event io;
	struct io_uring_params params;
	char *rings; /* both queues, shared with the kernel */
	size_t rings_bytes;
	struct io_uring_sqe *entry; /* one is enough, because each is submitted at once */
};

static uint32_t *
field(const struct host_uring *u, uint32_t offset)
{
	return (uint32_t *)(void *)(u->rings + offset);
}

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
	const struct io_cqring_offsets *at = &u->params.cq_off;
	const struct io_uring_cqe *all = (const void *)(u->rings + at->cqes);
	uint32_t end = __atomic_load_n(field(u, at->tail), __ATOMIC_ACQUIRE);

	for (uint32_t head = *field(u, at->head); head != end; head++) {
		struct io_uring_cqe result = all[head & *field(u, at->ring_mask)];
		struct host_uring_write *op = (void *)(uintptr_t)result.user_data;
		__atomic_store_n(field(u, at->head), head + 1, __ATOMIC_RELEASE);
		rk_assert(u->in_progress > 0);
		u->in_progress--;
		op->done(op, error_of(op, result.res));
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
release(struct host_uring *u)
{
	if (u->rings != MAP_FAILED)
		munmap(u->rings, u->rings_bytes);
	if (u->entry != MAP_FAILED)
		munmap(u->entry, sizeof *u->entry);
	close(u->fd);
	u->fd = -1;
}

/* Returns 0 or an errno. COOP_TASKRUN needs Linux 5.19, which has both queues in one mapping. */
static int
set_up(struct host_world *w, struct host_uring *u)
{
	struct io_uring_params *p = &u->params;

	*p = (struct io_uring_params){ .flags = IORING_SETUP_COOP_TASKRUN | IORING_SETUP_CQSIZE,
		.cq_entries = HOST_URING_DEPTH };
	u->fd = (int)syscall(SYS_io_uring_setup, 1, p);
	if (u->fd < 0)
		return errno;
	rk_assert(p->sq_entries == 1 && p->cq_entries >= HOST_URING_DEPTH);
	u->rings_bytes = (size_t)rk_max(p->sq_off.array + sizeof(uint32_t),
	    p->cq_off.cqes + p->cq_entries * sizeof(struct io_uring_cqe));
	u->rings = mmap(NULL, u->rings_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, u->fd, IORING_OFF_SQ_RING);
	u->entry = mmap(NULL, sizeof *u->entry, PROT_READ | PROT_WRITE, MAP_SHARED, u->fd, IORING_OFF_SQES);
	event_assign(&u->io, w->base, u->fd, EV_READ | EV_PERSIST, on_completion, w);
	if (u->rings != MAP_FAILED && u->entry != MAP_FAILED && event_add(&u->io, NULL) == 0)
		return 0;
	int error = errno;
	release(u);
	return error;
}

static struct host_uring *
ring_of(struct host_world *w)
{
	if (w->uring != NULL)
		return w->uring;
	w->uring = rk_new(struct host_uring);
	w->uring->fd = -1;
	int error = getenv("ROOKERY_NO_IO_URING") != NULL ? 0 : set_up(w, w->uring);
	if (error != 0)
		rk_say(RK_DEBUG, "io_uring is not available (%s), so worker threads write the journal.", strerror(error));
	return w->uring;
}

/* The lock lasts as long as the open file, which a write in progress holds: see host_uring_await_previous. */
bool
host_uring_accepts(int fd)
{
	struct statfs fs;

	return fstatfs(fd, &fs) == 0 && (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC)
	    && flock(fd, LOCK_SH | LOCK_NB) == 0;
}

bool
host_uring_submit(struct host_world *w, struct host_uring_write *op)
{
	struct host_uring *u = w->ending ? NULL : ring_of(w);

	rk_assert(op->len > 0 && op->len <= INT32_MAX);
	if (u == NULL || u->fd < 0 || u->in_progress == HOST_URING_DEPTH)
		return false;
	uint32_t *tail = field(u, u->params.sq_off.tail), before = *tail;
	*u->entry = (struct io_uring_sqe){ .opcode = IORING_OP_WRITE, .fd = op->fd, .off = op->pos,
		.addr = (uintptr_t)op->from, .len = op->len, .rw_flags = RWF_NOWAIT, .user_data = (uintptr_t)op };
	__atomic_store_n(tail, before + 1, __ATOMIC_RELEASE);
	(void)syscall(SYS_io_uring_enter, u->fd, 1, 0, 0, NULL, 0);
	if (__atomic_load_n(field(u, u->params.sq_off.head), __ATOMIC_ACQUIRE) == before) {
		*tail = before; /* The kernel has not taken the entry, and looks at the queue only in that call. */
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
	if (u != NULL && u->fd >= 0) {
		while (u->in_progress > 0) {
			(void)poll(&(struct pollfd){ .fd = u->fd, .events = POLLIN }, 1, -1);
			reap(u);
		}
		event_del(&u->io);
		release(u);
	}
	rk_mem_put(u);
	w->uring = NULL;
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
