/* parallel.c - see parallel.h.
 *
 * The threads last for one call. The pool's workers would not do, because their completions need the event loop. */
#include <stdatomic.h>
#include <sys/stat.h>
#include "src/host/disk/parallel.h"

enum {
	THREADS = 8,               /* enough to use the operations of a cloud volume, at a millisecond each */
	READ_AT_ONCE = 128 << 10, /* the kernel ignores what exceeds the device's readahead in one call */
};

struct batch {
	rk_job *fn;
	char *args;
	size_t size;
	uint32_t count;
	atomic_uint next;
};

static bool
run_one(struct batch *b)
{
	uint32_t i = atomic_fetch_add(&b->next, 1);

	if (i < b->count)
		b->fn(b->args + i * b->size);
	return i < b->count;
}

static void *
helper(void *arg)
{
	while (run_one(arg))
		;
	return NULL;
}

void
host_work_wait(struct rk_env *e, rk_job *fn, void *args, size_t size, uint32_t count)
{
	struct batch b = { .fn = fn, .args = args, .size = size, .count = count };
	pthread_t thread[THREADS - 1];
	uint32_t started = 0;

	while (started + 1 < rk_min(count, THREADS) && host_thread_start(&thread[started], helper, &b))
		started++;
	while (run_one(&b))
		if (!host_of(e)->serving)
			host_notify_alive(host_of(e));
	while (started > 0)
		pthread_join(thread[--started], NULL);
}

void
host_fd_prefetch(int fd, int64_t pos, int64_t end)
{
	for (int64_t at = pos; at < end; at += READ_AT_ONCE)
		(void)posix_fadvise(fd, at, rk_min(READ_AT_ONCE, end - at), POSIX_FADV_WILLNEED);
}

void
host_job_prefetch(const char *path, uint64_t pos, uint32_t len)
{
	struct stat st;
	int64_t end = stat(path, &st) == 0 ? rk_min(pos + len, st.st_size) : 0;
	int fd = end > (int64_t)pos ? open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;

	if (fd < 0)
		return;
	host_fd_prefetch(fd, (int64_t)pos, end);
	close(fd);
}
