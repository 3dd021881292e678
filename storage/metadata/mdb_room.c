/* mdb_room.c - keeps the metadata log's LMDB file writable on a full disk. See mdb.h.
 *
 * This file does its own I/O, as LMDB does; it is built without the poison. */
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include "storage/metadata/mdb.h"
#include "storage/file.tbl"

enum { EXTENT_BYTES = 64 << 10 }; /* of a file's blocks, so many may be the file system's own map of it */

void
st_mdb_create(const char *path)
{
	int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0644), flags = 0;

	if (fd < 0)
		return;
	if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0) {
		flags |= FS_NOCOW_FL;
		(void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
	}
	close(fd);
}

void
st_mdb_spare(int fd, int64_t used, int64_t *have)
{
	struct stat st;

	if (*have >= used + ST_MDB_SPARE / 2)
		return;
	if (fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, used + ST_MDB_SPARE) == 0)
		*have = used + ST_MDB_SPARE;
	else if (fstat(fd, &st) == 0) /* a full XFS refuses even blocks that the file has already */
		*have = rk_max(*have, (int64_t)st.st_blocks * 512 - EXTENT_BYTES);
}

bool
st_mdb_spare_below(const char *folder, const char *name, int64_t bytes)
{
	char path[PATH_MAX];
	struct stat st;

	return snprintf(path, sizeof path, "%s/%s", folder, name) < PATH_MAX && stat(path, &st) == 0
	    && (int64_t)st.st_blocks * 512 - EXTENT_BYTES - st.st_size < bytes;
}

static bool
copies_on_write(int fd)
{
	struct statfs fs;
	int flags = 0;

	return fstatfs(fd, &fs) == 0 && (uint32_t)fs.f_type == BTRFS_SUPER_MAGIC && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0
	    && (flags & FS_NOCOW_FL) == 0;
}

static bool
copy_durably(int from, const char *path)
{
	struct stat st;
	int to = open(path, O_WRONLY | O_CLOEXEC);
	bool good = to >= 0 && !copies_on_write(to) && fstat(from, &st) == 0;

	for (off_t at = 0; good && at < st.st_size;)
		good = sendfile(to, from, &at, (size_t)(st.st_size - at)) > 0;
	/* Sync kept: the copy replaces the metadata log. This runs only on btrfs, outside the simulated disk. */
	good = good && fchmod(to, st.st_mode & 0777) == 0 && fsync(to) == 0;
	if (to >= 0)
		close(to);
	return good;
}

void
st_mdb_convert(const char *folder, const char *name)
{
	char path[PATH_MAX], copy[PATH_MAX];

	if (snprintf(path, sizeof path, "%s/%s", folder, name) >= PATH_MAX
	    || snprintf(copy, sizeof copy, "%s/%s" ST_FILE_DRAFT, folder, name) >= PATH_MAX)
		return;
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	if (copies_on_write(fd)) {
		unlink(copy);
		st_mdb_create(copy);
		if (!copy_durably(fd, copy) || rename(copy, path) != 0)
			unlink(copy);
	}
	close(fd);
}
