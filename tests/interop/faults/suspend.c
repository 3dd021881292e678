/* suspend.c - a preloaded library that makes a stopped process look as if its machine had been suspended.
 *
 * CLOCK_MONOTONIC falls behind by as many milliseconds as the file SUSPENDED_FILE has bytes. CLOCK_BOOTTIME goes on. */
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int
clock_gettime(clockid_t id, struct timespec *t)
{
	const char *path = getenv("SUSPENDED_FILE");
	int rc = (int)syscall(SYS_clock_gettime, id, t);
	struct stat file;

	if (rc != 0 || (id != CLOCK_MONOTONIC && id != CLOCK_MONOTONIC_COARSE) || path == NULL || stat(path, &file) != 0)
		return rc;
	long long ns = t->tv_sec * 1000000000LL + t->tv_nsec - file.st_size * 1000000LL;
	*t = (struct timespec){ .tv_sec = ns / 1000000000, .tv_nsec = ns % 1000000000 };
	return 0;
}
