/* suspend.c - a preloaded library that makes a stopped process look as if its machine had been suspended.
 *
 * CLOCK_MONOTONIC falls behind by as many milliseconds as the file SUSPENDED_FILE has bytes. CLOCK_BOOTTIME goes on. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static struct timespec
shifted(clockid_t id, struct timespec t, int sign)
{
	const char *path = getenv("SUSPENDED_FILE");
	struct stat file;

	if ((id != CLOCK_MONOTONIC && id != CLOCK_MONOTONIC_COARSE) || path == NULL || stat(path, &file) != 0)
		return t;
	long long ns = t.tv_sec * 1000000000LL + t.tv_nsec + sign * file.st_size * 1000000LL;
	return (struct timespec){ .tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000 };
}

int
clock_gettime(clockid_t id, struct timespec *t)
{
	int rc = (int)syscall(SYS_clock_gettime, id, t);

	if (rc == 0)
		*t = shifted(id, *t, -1);
	return rc;
}

/* The kernel's clock has not fallen behind, so it would take every deadline as passed. */
int
pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t id, const struct timespec *until)
{
	__typeof__(pthread_cond_clockwait) *wait = dlsym(RTLD_NEXT, "pthread_cond_clockwait");
	struct timespec real = shifted(id, *until, 1);

	return wait(cond, mutex, id, &real);
}
