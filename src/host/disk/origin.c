/* origin.c - tells a file from its copies.
 *
 * A copy of a file has another birth time, because no system call sets that. A copy of a whole file system keeps the
 * birth times, but is on another volume. Device numbers can change at any boot, so they do not count. */
#include <fcntl.h>
#include <glob.h>
#include <linux/btrfs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include "src/host/world.h"

#define BTRFS UINT32_C(0x9123683e)
#define ZFS UINT32_C(0x2fc12fc1)

static uint32_t disks_in(const char *folder);

/* A checksum of the serial numbers of a block device's disks, given its folder in sysfs. 0: the kernel shows none. */
static uint32_t
disks_of(const char *device)
{
	static const char *const names[] = { "loop/backing_file", "serial", "wwid", "device/wwid", "dm/uuid", "md/uuid" };
	char path[PATH_MAX], text[PATH_MAX];
	uint32_t sum = 0;

	for (size_t i = 0; i < 2 * rk_countof(names) && sum == 0; i++) { /* a partition's parent is its disk */
		FILE *f = snprintf(path, sizeof path, "%s/%s%s", device, i % 2 ? "../" : "", names[i / 2]) < PATH_MAX
		    ? fopen(path, "re") : NULL;
		if (f == NULL)
			continue;
		size_t len = fread(text, 1, sizeof text, f);
		fclose(f);
		sum = len > 1 ? rk_crc32c(0, text, len) : 0;
	}
	/* The IDs of LVM, LUKS and md are stored on their disks, so a snapshot of those has them too. */
	return snprintf(path, sizeof path, "%s/slaves", device) < PATH_MAX ? sum + disks_in(path) : sum;
}

/* The same for a folder of devices. Their order does not count, and nor do several paths to one disk. */
static uint32_t
disks_in(const char *folder)
{
	char pattern[PATH_MAX];
	uint32_t highest = 0;
	glob_t devices;

	if (snprintf(pattern, sizeof pattern, "%s/*", folder) >= PATH_MAX || glob(pattern, 0, NULL, &devices) != 0)
		return 0;
	for (size_t i = 0; i < devices.gl_pathc; i++)
		highest = (uint32_t)rk_max(highest, disks_of(devices.gl_pathv[i]));
	globfree(&devices);
	return highest;
}

static uint32_t
btrfs_disks(const char *path)
{
	struct btrfs_ioctl_fs_info_args info = { 0 };
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	bool known = fd >= 0 && ioctl(fd, BTRFS_IOC_FS_INFO, &info) == 0;
	const uint8_t *id = info.fsid;
	char folder[96];

	if (fd >= 0)
		close(fd);
	snprintf(folder, sizeof folder, "/sys/fs/btrfs/%08x-%04x-%04x-%04x-%04x%08x/devices", rk_get32(id), rk_get16(id + 4),
	    rk_get16(id + 6), rk_get16(id + 8), rk_get16(id + 10), rk_get32(id + 12));
	return known ? disks_in(folder) : 0;
}

static uint32_t
volume_of(const char *path, const struct statx *x)
{
	char device[64];
	struct statfs fs;

	/* Their f_fsid differs in each of their own snapshots and clones. */
	if (statfs(path, &fs) == 0 && ((uint32_t)fs.f_type == BTRFS || (uint32_t)fs.f_type == ZFS))
		return rk_crc32c((uint32_t)fs.f_type == BTRFS ? btrfs_disks(path) : 0, &fs.f_fsid, sizeof fs.f_fsid);
	snprintf(device, sizeof device, "/sys/dev/block/%u:%u", x->stx_dev_major, x->stx_dev_minor);
	return disks_of(device);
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
