/* turns_probe.c - preloaded into a server: measures the main thread's CPU time between two calls of epoll_wait.
 *
 * TURNS_FILE names a file of two 64-bit numbers: the longest turn in nanoseconds, which the reader resets, and the
 * count of turns. */
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static int (*real_wait)(int, struct epoll_event *, int, int);
static volatile int64_t *shared;
static __thread int64_t began_ns = -1; /* stays negative in the other threads */

static int64_t
cpu_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
	return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

__attribute__((constructor)) static void
start(void)
{
	const char *path = getenv("TURNS_FILE");
	int fd = path == NULL ? -1 : open(path, O_RDWR);

	real_wait = (int (*)(int, struct epoll_event *, int, int))dlsym(RTLD_NEXT, "epoll_wait");
	shared = mmap(NULL, 2 * sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (shared == MAP_FAILED)
		abort();
	close(fd);
	began_ns = cpu_ns();
}

int
epoll_wait(int fd, struct epoll_event *events, int count, int timeout_ms)
{
	if (began_ns < 0)
		return real_wait(fd, events, count, timeout_ms);
	int64_t took = cpu_ns() - began_ns;
	if (took > shared[0])
		shared[0] = took;
	shared[1]++;
	int ready = real_wait(fd, events, count, timeout_ms);
	began_ns = cpu_ns();
	return ready;
}
