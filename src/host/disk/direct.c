/* direct.c - reads and writes that bypass the page cache (see base/device.h).
 *
 * Each call opens a descriptor of its own, because O_DIRECT on the shared one would affect its other users. Where that
 * fails (no O_DIRECT in this file system, no /proc), the cached pages are dropped first instead.
 *
 * Writing the data through the page cache again is no repair on ext4: the failed pages stay mapped to extents that are
 * marked unwritten, the second writeback does not convert these, and they read as zeros after the next mount. */
#include <sys/stat.h>
#include "src/host/world.h"

int
host_fd_open_direct(int fd, int flags)
{
	char path[40];

	snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
	return open(path, flags | O_DIRECT | O_CLOEXEC);
}

static size_t
whole_blocks(size_t len)
{
	return (len + RK_BLOCK - 1) / RK_BLOCK * RK_BLOCK;
}

/* The kernel keeps a folio that the range covers only in part, so the range is widened. Dirty pages stay. */
static void
drop_cached(int fd, uint64_t pos, uint32_t len)
{
	enum { FOLIO_MAX = 2 << 20 };
	uint64_t from = pos / FOLIO_MAX * FOLIO_MAX, to = (pos + len + FOLIO_MAX - 1) / FOLIO_MAX * FOLIO_MAX;

	(void)posix_fadvise(fd, (off_t)from, (off_t)(to - from), POSIX_FADV_DONTNEED);
}

/* Returns 0, an errno, or -1 if the file ends before the range does. */
static int
read_direct(int fd, uint64_t pos, void *to, uint32_t len)
{
	size_t skip = pos % RK_BLOCK, want = whole_blocks(skip + len), got = 0;
	char *blocks = aligned_alloc(RK_BLOCK, want);
	int error = blocks == NULL ? ENOMEM : 0;

	while (error == 0 && got < skip + len) {
		ssize_t n = got % RK_BLOCK != 0 ? 0 : pread(fd, blocks + got, want - got, (off_t)(pos - skip + got));
		if (n > 0)
			got += (size_t)n;
		else if (n == 0 || errno != EINTR)
			error = n == 0 ? -1 : errno;
	}
	if (error == 0 && blocks != NULL)
		memcpy(to, blocks + skip, len);
	free(blocks);
	return error;
}

enum rk_err
host_job_read_device(struct rk_file *file, uint64_t pos, void *to, uint32_t len)
{
	if (len == 0)
		return RK_OK;
	int shared = host_file_of(file)->fd, fd = host_fd_open_direct(shared, O_RDONLY);
	int error = fd < 0 ? EINVAL : read_direct(fd, pos, to, len);
	if (fd >= 0)
		close(fd);
	if (error != EINVAL)
		return error == 0 ? RK_OK : error < 0 ? RK_NOT_FOUND : RK_KAFKA_STORAGE_ERROR;
	drop_cached(shared, pos, len);
	return host_job_read(file, pos, to, len);
}

/* The last block is padded, and the padding cut off again. */
static int
write_direct(int fd, uint64_t pos, const void *from, uint32_t len)
{
	size_t padded = whole_blocks(len);
	char *blocks = aligned_alloc(RK_BLOCK, padded);

	if (blocks == NULL)
		return ENOMEM;
	memcpy(blocks, from, len);
	memset(blocks + len, 0, padded - len);
	int error = host_fd_write(fd, pos, blocks, (uint32_t)padded);
	if (padded > len && ftruncate(fd, (off_t)(pos + len)) != 0 && error == 0)
		error = errno;
	free(blocks);
	return error;
}

enum rk_err
host_file_write_device(struct rk_file *file, uint64_t pos, const void *from, uint32_t len)
{
	struct host_file *f = host_file_of(file);
	struct stat st;

	rk_assert(f->pins > 0 && f->how != RK_OPEN_READ && pos % RK_BLOCK == 0 && len > 0);
	if (fstat(f->fd, &st) != 0)
		return host_file_fail(f, errno, "stat");
	rk_assert(len % RK_BLOCK == 0 || pos + len >= (uint64_t)st.st_size);
	int fd = host_fd_open_direct(f->fd, O_WRONLY), error = fd < 0 ? EINVAL : write_direct(fd, pos, from, len);
	if (fd >= 0)
		close(fd);
	if (error == 0)
		return RK_OK;
	/* A direct write that failed has evicted the pages too, and they may have been the only copy. */
	drop_cached(f->fd, pos, len);
	enum rk_err err = host_file_write(file, pos, from, len);
	return error == EINVAL ? err : host_file_fail(f, error, "write");
}

/* Waiting for a range behind the end of every file takes no time, and reports the errors of the whole file. */
bool
host_file_take_error(struct rk_file *file)
{
	struct host_file *f = host_file_of(file);

	return host_file_warm_fd(f) == RK_OK
	    && sync_file_range(f->fd, (off64_t)1 << 40, RK_BLOCK, SYNC_FILE_RANGE_WAIT_BEFORE) != 0
	    && (errno == EIO || errno == ENOSPC || errno == EDQUOT);
}
