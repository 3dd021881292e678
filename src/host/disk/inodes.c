/* inodes.c - see inodes.h. After any failure, the caller creates the file in the usual way. */
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include "src/config/config.h"
#include "src/host/disk/inodes.h"
#include "storage/file.tbl"

enum kind { SEGMENT, INDEX, OTHER };

struct host_inodes {
	struct batch {
		int fd[HOST_INODE_BATCH];
		uint32_t count;
	} of[OTHER];
};

static enum kind
kind_of(const char *path)
{
	const char *suffix = strrchr(path, '.');

	if (suffix == NULL)
		return OTHER;
	if (strcmp(suffix, ST_FILE_SEGMENT) == 0)
		return SEGMENT;
	return strcmp(suffix, ST_FILE_OFFSET_INDEX) == 0 || strcmp(suffix, ST_FILE_TIME_INDEX) == 0 ? INDEX : OTHER;
}

static void
allocate(struct host_world *w, struct batch *spare, const char *path)
{
	char folder[PATH_MAX];
	struct statfs fs;
	uint32_t disks = (uint32_t)rk_max(1, w->opt.conf == NULL ? 0 : w->opt.conf->dirs.count);

	snprintf(folder, sizeof folder, "%.*s", (int)(strrchr(path, '/') - path), path);
	if (statfs(folder, &fs) != 0 || (fs.f_type != EXT4_SUPER_MAGIC && fs.f_type != XFS_SUPER_MAGIC))
		return;
	while (spare->count < rk_min(HOST_INODE_BATCH, w->files.max / 8 / OTHER / disks)) {
		int fd = open(folder, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0644);
		if (fd < 0)
			return;
		spare->fd[spare->count++] = fd;
		w->files.open++;
	}
}

bool
host_inodes_link(struct host_world *w, uint8_t disk, const char *path)
{
	enum kind kind = kind_of(path);
	char from[40];

	if (w->files.all < HOST_INODE_BATCH || kind == OTHER)
		return false;
	if (w->inodes[disk] == NULL)
		w->inodes[disk] = rk_new(struct host_inodes);
	struct batch *spare = &w->inodes[disk]->of[kind];
	if (spare->count == 0)
		allocate(w, spare, path);
	if (spare->count == 0)
		return false;
	int fd = spare->fd[--spare->count];
	snprintf(from, sizeof from, "/proc/self/fd/%d", fd);
	bool linked = futimens(fd, NULL) == 0 && linkat(AT_FDCWD, from, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0;
	close(fd);
	w->files.open--;
	return linked;
}

void
host_inodes_close(struct host_world *w)
{
	for (uint32_t i = 0; i < HOST_DISKS; i++) {
		struct host_inodes *spare = w->inodes[i];
		if (spare == NULL)
			continue;
		for (struct batch *b = spare->of; b < spare->of + OTHER; b++)
			for (; b->count > 0; w->files.open--)
				close(b->fd[--b->count]);
		rk_mem_put(spare);
		w->inodes[i] = NULL;
	}
}
