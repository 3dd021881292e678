/* plain.h - for the benches that have no server around them (syncs.c, loops.c). */
#ifndef BENCH_PLAIN_H
#define BENCH_PLAIN_H

static double
us(clockid_t id)
{
	struct timespec t;

	clock_gettime(id, &t);
	return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static void
must(bool good, const char *what)
{
	if (!good) {
		perror(what);
		exit(1);
	}
}

/* A file without a name. */
static int
nameless(const char *folder, int flags)
{
	int fd = open(folder, O_TMPFILE | O_RDWR | flags, 0600);

	must(fd >= 0, folder);
	return fd;
}
#endif
