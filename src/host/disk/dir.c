/* dir.c - folders, names and space: the file system around the files. */
#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include "src/config/config.h"
#include "src/host/disk/freeing.h"
#include "src/host/disk/journal_file.h"

enum rk_err
host_dir_make(struct rk_env *e, const char *path)
{
	struct stat st;

	if (mkdir(path, 0750) == 0)
		return RK_OK;
	int error = errno;
	host_freeing_on_error(host_of(e), host_disk_of(host_of(e), path), error);
	if (error == EEXIST && stat(path, &st) == 0)
		error = S_ISDIR(st.st_mode) ? 0 : ENOTDIR;
	return error == 0 ? RK_OK : host_fail(error, "mkdir", path);
}

static bool
is_folder(const char *in, const struct dirent *d)
{
	char path[PATH_MAX];
	struct stat st;

	if (d->d_type != DT_UNKNOWN && d->d_type != DT_LNK)
		return d->d_type == DT_DIR;
	return (size_t)snprintf(path, sizeof path, "%s/%s", in, d->d_name) < sizeof path && stat(path, &st) == 0
	    && S_ISDIR(st.st_mode);
}

static int
real_names(const struct dirent *d)
{
	return strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0;
}

/* The whole list first, sorted: the callback may remove what it is told of. */
enum rk_err
host_dir_list(struct rk_env *e, const char *path, rk_entry *fn, void *arg)
{
	struct dirent **list;
	int n = scandir(path, &list, real_names, alphasort);

	(void)e;
	if (n < 0)
		return host_fail(errno, "list", path);
	for (int i = 0; i < n; i++) {
		fn(arg, list[i]->d_name, is_folder(path, list[i]));
		free(list[i]);
	}
	free(list);
	return RK_OK;
}

enum rk_err
host_dir_sync(struct rk_env *e, const char *path)
{
	int error = host_faulty ? host_fault(HOST_FAULT_DIRSYNC, path) : 0;
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0 && errno == EMFILE && host_files_shed(host_of(e), 8) > 0)
		fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return host_fail(errno, "open", path);
	if (error == 0 && fsync(fd) != 0 && errno != EINVAL) /* some file systems cannot sync a folder */
		error = errno;
	close(fd);
	return error == 0 ? RK_OK : host_fail(error, "sync", path);
}

enum rk_err
host_path_rename(struct rk_env *e, const char *from, const char *to)
{
	int error = host_faulty ? host_fault(HOST_FAULT_RENAME, from) : 0;

	if (error == 0)
		error = host_freeing_unlink(host_of(e), to, from);
	if (error != 0)
		return host_fail(error, "rename", from);
	host_name_move(&host_of(e)->files.names, from, to);
	return RK_OK;
}

enum rk_err
host_path_remove(struct rk_env *e, const char *path)
{
	int error = host_freeing_unlink(host_of(e), path, NULL);

	if (error != 0)
		return host_fail(error, "remove", path);
	host_name_lose(&host_of(e)->files.names, path);
	return RK_OK;
}

/* The kernel also answers for ACLs, immutable files and read-only mounts. */
enum rk_err
host_path_writable(struct rk_env *e, const char *path)
{
	(void)e;
	return faccessat(AT_FDCWD, path, R_OK | W_OK, AT_EACCESS) == 0 ? RK_OK : host_fail(errno, "write access to", path);
}

/* The lock is the kind Java's FileChannel takes, so that Apache Kafka and rookery keep each other out. Closing
 * any descriptor of the file would give it up: this one stays open, outside the budget, to the end. */
enum rk_err
host_path_lock(struct rk_env *e, const char *path)
{
	struct flock l = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
	struct host_world *w = host_of(e);
	int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);

	if (fd < 0)
		return host_fail(errno, "open", path);
	if (fcntl(fd, F_SETLK, &l) != 0) {
		int error = errno;
		close(fd);
		return error == EACCES || error == EAGAIN ? RK_EXISTS : host_fail(error, "lock", path);
	}
	*(int *)rk_mem_room((void **)&w->lock, w->locks, &w->lock_cap, sizeof *w->lock) = fd;
	w->locks++;
	host_journal_await_previous(path);
	return RK_OK;
}

static int64_t
ms_of(struct statx_timestamp t)
{
	return t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* The status change time also moves with chmod and chown, so it serves only where there is no birth time. */
int64_t
host_path_changed_ms(struct rk_env *e, const char *path)
{
	enum { COARSEST_MS = 1000 }; /* of a modification time */
	struct statx x;
	struct stat s;

	(void)e;
	if (statx(AT_FDCWD, path, 0, STATX_BTIME | STATX_MTIME, &x) == 0 && (x.stx_mask & STATX_BTIME) != 0
	    && (x.stx_mask & STATX_MTIME) != 0 && x.stx_btime.tv_sec > 0)
		return ms_of(x.stx_mtime) + COARSEST_MS < ms_of(x.stx_btime) ? INT64_MAX : ms_of(x.stx_mtime);
	return stat(path, &s) != 0 ? -1 : (int64_t)s.st_ctim.tv_sec * 1000 + s.st_ctim.tv_nsec / 1000000;
}

/* A number that changes whenever the file system of path is mounted anew, but not with bind mounts or mount
 * namespaces: ext4 and XFS make a folder in sysfs for each mounted device. 0: unknown. */
static uint64_t
mount_instance(const char *path)
{
	static const char *const kind[] = {"ext4", "xfs"};
	char name[PATH_MAX], device[NAME_MAX + 1];
	struct stat s;

	if (stat(path, &s) != 0)
		return 0;
	snprintf(name, sizeof name, "/sys/dev/block/%u:%u", major(s.st_dev), minor(s.st_dev));
	char *real = realpath(name, NULL);
	if (real == NULL)
		return 0;
	snprintf(device, sizeof device, "%s", strrchr(real, '/') + 1);
	free(real);
	for (uint32_t i = 0; i < rk_countof(kind); i++) {
		snprintf(name, sizeof name, "/sys/fs/%s/%s", kind[i], device);
		if (stat(name, &s) == 0)
			return s.st_ino;
	}
	return 0;
}

/* The page cache also goes when a volume is detached and mounted again, so the mounts of log.dirs are in the name. */
const char *
host_boot(struct rk_env *e)
{
	static char id[64]; /* the same for every world of this process */
	const struct conf *c = host_of(e)->opt.conf;
	uint64_t mounts = 0;
	char boot[40];

	if (id[0] != '\0')
		return id;
	FILE *f = fopen("/proc/sys/kernel/random/boot_id", "re");
	if (f == NULL)
		return NULL;
	bool known = fscanf(f, "%39s", boot) == 1;
	fclose(f);
	if (!known)
		return NULL;
	for (uint32_t i = 0; c != NULL && i < c->dirs.count; i++) {
		uint64_t instance = mount_instance(c->dirs.at[i]);
		mounts += rk_hash(&instance, sizeof instance, 0);
	}
	snprintf(id, sizeof id, "%s+%016" PRIx64, boot, mounts);
	return id;
}

enum rk_err
host_space(struct rk_env *e, const char *path, struct rk_space *out)
{
	struct statvfs v;

	(void)e;
	*out = (struct rk_space){ 0 };
	if (statvfs(path, &v) != 0)
		return errno == ENOENT ? RK_NOT_FOUND : RK_KAFKA_STORAGE_ERROR; /* no log line: workers call this too */
	if (v.f_blocks == 0) /* ramfs and some FUSE and network file systems report no size */
		return RK_NOT_FOUND;
	out->total_bytes = (int64_t)v.f_blocks * (int64_t)v.f_frsize;
	out->free_bytes = (int64_t)v.f_bavail * (int64_t)v.f_frsize;
	return RK_OK;
}

const char *
host_remote_fs(const char *path)
{
	static const struct {
		uint32_t magic;
		const char *name;
	} remote[] = { { 0x6969, "NFS" }, { 0xff534d42, "CIFS" }, { 0xfe534d42, "SMB" }, { 0x517b, "SMB" },
		{ 0x5346414f, "AFS" }, { 0x73757245, "Coda" }, { 0x01021997, "9p" }, { 0x0bd00bd0, "Lustre" },
		{ 0x00c36400, "Ceph" } };
	struct statfs fs;

	if (statfs(path, &fs) != 0)
		return NULL;
	for (uint32_t i = 0; i < rk_countof(remote); i++)
		if ((uint32_t)fs.f_type == remote[i].magic)
			return remote[i].name;
	return NULL;
}
