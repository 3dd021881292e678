/* origin.c - tells a file from its copies.
 *
 * A copy of a file has another birth time, because no system call sets that. A copy of a whole file system keeps the
 * birth times, but is on another volume. Device numbers can change at any boot, so they do not count. */
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include "src/host/world.h"

#define BTRFS UINT32_C(0x9123683e)
#define ZFS UINT32_C(0x2fc12fc1)

/* A checksum of the serial number of the file's volume. 0: the kernel shows none. */
static uint32_t
volume_of(const char *path, const struct statx *x)
{
	static const char *const names[] = { "dm/uuid", "md/uuid", "loop/backing_file", "serial", "wwid", "device/wwid" };
	char name[96], text[PATH_MAX];
	struct statfs fs;

	if (statfs(path, &fs) == 0 && ((uint32_t)fs.f_type == BTRFS || (uint32_t)fs.f_type == ZFS))
		return rk_crc32c(0, &fs.f_fsid, sizeof fs.f_fsid); /* differs in each snapshot and clone */
	for (size_t i = 0; i < 2 * rk_countof(names); i++) { /* a partition's parent is its disk */
		snprintf(name, sizeof name, "/sys/dev/block/%u:%u/%s%s", x->stx_dev_major, x->stx_dev_minor, i % 2 ? "../" : "",
		    names[i / 2]);
		FILE *f = fopen(name, "re");
		if (f == NULL)
			continue;
		size_t len = fread(text, 1, sizeof text, f);
		fclose(f);
		if (len > 1)
			return rk_crc32c(0, text, len);
	}
	return 0;
}

/* Without birth times, the inode number stands in, and the last change of status bounds the age. */
struct rk_origin
host_path_origin(struct rk_env *e, const char *path)
{
	struct rk_origin o = { 0 };
	struct statx x;

	(void)e;
	if (statx(AT_FDCWD, path, 0, STATX_BTIME | STATX_CTIME | STATX_INO, &x) != 0)
		return o;
	bool born = (x.stx_mask & STATX_BTIME) != 0 && x.stx_btime.tv_sec > 0;
	struct statx_timestamp t = born ? x.stx_btime : x.stx_ctime;
	rk_put64(o.id.id, born ? (uint64_t)t.tv_sec * 1000000000 + t.tv_nsec : x.stx_ino);
	rk_put64(o.id.id + 8, volume_of(path, &x));
	o.created_ms = t.tv_sec * 1000 + t.tv_nsec / 1000000;
	return o;
}
