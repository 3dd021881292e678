/* hang.c - for LD_PRELOAD. Syncs and synchronous writes below a folder wait while the symlink $HANG_LINK names it.
 * Unlike ROOKERY_FAULT, this also reaches LMDB. While $HANG_ALL exists, buffered writes wait too. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static void
await_disk(int fd)
{
	char name[32], folder[PATH_MAX], path[PATH_MAX];
	ssize_t len;

	snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
	while ((len = readlink(getenv("HANG_LINK"), folder, sizeof folder)) > 0 && readlink(name, path, sizeof path) >= len
	    && memcmp(path, folder, (size_t)len) == 0)
		usleep(20000);
}

int
fsync(int fd)
{
	await_disk(fd);
	return (int)syscall(SYS_fsync, fd);
}

int
fdatasync(int fd)
{
	await_disk(fd);
	return (int)syscall(SYS_fdatasync, fd);
}

ssize_t
pwritev(int fd, const struct iovec *pieces, int count, off_t pos)
{
	if ((fcntl(fd, F_GETFL) & (O_DSYNC | O_DIRECT)) != 0 || access(getenv("HANG_ALL"), F_OK) == 0)
		await_disk(fd);
	return pwritev2(fd, pieces, count, pos, 0);
}

ssize_t
pwrite(int fd, const void *bytes, size_t len, off_t pos)
{
	return pwritev(fd, &(struct iovec){ (void *)bytes, len }, 1, pos);
}
