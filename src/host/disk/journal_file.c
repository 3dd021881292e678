/* journal_file.c - see journal_file.h. */
#include <linux/magic.h>
#include <sys/file.h>
#include <sys/vfs.h>
#include "src/host/disk/journal_file.h"
#include "storage/file.tbl"

bool
host_overwrites_in_place(int fd)
{
	struct statfs fs;

	return fstatfs(fd, &fs) == 0 && (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC);
}

/* Such a write could otherwise arrive after recovery has read the journal, or overwrite a newer one. */
void
host_journal_await_previous(const char *lock_path)
{
	enum { WARN_MS = 5000 };
	const char *name = strrchr(lock_path, '/');
	char path[PATH_MAX];

	if (name == NULL
	    || snprintf(path, sizeof path, "%.*s/" ST_FILE_JOURNAL, (int)(name - lock_path), lock_path) >= PATH_MAX)
		return;
	int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0)
		return;
	for (uint32_t ms = 0; flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK; ms++) {
		if (ms == WARN_MS)
			rk_say(RK_WARN, "Slow disk: waiting for the previous process's last write to %s. Check the disk, and "
			    "that no other program has locked the file.", path);
		usleep(1000);
	}
	close(fd);
}
