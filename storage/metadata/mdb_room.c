/* mdb_room.c - keeps LMDB's files writable on a full disk. See mdb.h.
 *
 * This file does its own I/O, as LMDB does; it is built without the poison. */
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>
#include "storage/metadata/mdb.h"
#include "base/mem.h"

/* Offsets in a meta page; mdb.c describes the format. */
enum { PAGE_FLAGS = 10, MAGIC = 16, FORMAT = 20, FREE_TREE = 40, MAIN_TREE = 88, TREE_FLAGS = 4, TREE_ROOT = 40,
	LAST_PAGE = 136 };
enum { META_PAGE = 8, INTEGER_KEYS = 8, PAGE_MAX = 32768 };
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

static bool
write_empty_meta(int fd)
{
	const uint32_t page_bytes = (uint32_t)rk_min(sysconf(_SC_PAGESIZE), PAGE_MAX), magic = 0xbeefc0de;
	uint8_t *pages = rk_mem_get(2 * (size_t)page_bytes);

	for (uint8_t number = 0; number < 2; number++) {
		uint8_t *p = pages + (size_t)number * page_bytes;
		p[0] = number;
		p[PAGE_FLAGS] = META_PAGE;
		memcpy(p + MAGIC, &magic, sizeof magic);
		p[FORMAT] = 1;
		memcpy(p + FREE_TREE, &page_bytes, sizeof page_bytes);
		p[FREE_TREE + TREE_FLAGS] = INTEGER_KEYS;
		memset(p + FREE_TREE + TREE_ROOT, 0xff, 8);
		memset(p + MAIN_TREE + TREE_ROOT, 0xff, 8);
		p[LAST_PAGE] = 1;
	}
	bool written = pwrite(fd, pages, 2 * (size_t)page_bytes, 0) == 2 * (ssize_t)page_bytes;
	rk_mem_put(pages);
	return written;
}

bool
st_mdb_empty_in_place(const char *path)
{
	struct statvfs disk;
	struct stat st;
	int fd = open(path, O_RDWR | O_CLOEXEC);

	if (fd < 0)
		return false;
	bool scarce = fstat(fd, &st) == 0 && fstatvfs(fd, &disk) == 0 && disk.f_blocks > 0
	    && (int64_t)(disk.f_bavail * disk.f_frsize) < st.st_size + 4 * ST_MDB_SPARE;
	bool emptied = scarce && write_empty_meta(fd);
	close(fd);
	return emptied;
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
	    || snprintf(copy, sizeof copy, "%s/%s.new", folder, name) >= PATH_MAX)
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
