/* files.c - the Connect worker's regular files; see system.h. */
#include <dirent.h>
#include <libgen.h>
#include <openssl/x509.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/stat.h>
#include "src/host/connect/system.h"

/* Closes the descriptor and keeps errno. */
static void
close_quietly(int fd)
{
	int error = errno;

	host_fd_close(fd);
	errno = error;
}

static bool
with_suffix(char to[PATH_MAX], const char *path, const char *suffix)
{
	if (snprintf(to, PATH_MAX, "%s%s", path, suffix) < PATH_MAX)
		return true;
	errno = ENAMETOOLONG;
	return false;
}

const char *
host_path_resolve(struct rk_arena *a, const char *path)
{
	char resolved[PATH_MAX], directory[PATH_MAX];
	const char *slash = strrchr(path, '/'), *name = slash == NULL ? path : slash + 1;

	if (realpath(path, resolved) != NULL)
		return rk_arena_print(a, "%s", resolved).at;
	if (errno != ENOENT || *name == '\0' || !with_suffix(directory, path, "")
	    || realpath(dirname(directory), resolved) == NULL)
		return NULL;
	return rk_arena_print(a, "%s/%s", strcmp(resolved, "/") == 0 ? "" : resolved, name).at;
}

uint32_t
host_path_list(struct rk_arena *a, const char *directory, const char *suffix, const char ***paths)
{
	struct dirent **entries = NULL;
	int total = scandir(directory, &entries, NULL, alphasort);
	uint32_t count = 0;

	*paths = rk_arena_get(a, (size_t)rk_max(total, 0), sizeof **paths);
	for (int i = 0; i < total; i++) {
		const char *name = entries[i]->d_name;
		if (strlen(name) > strlen(suffix) && strcmp(name + strlen(name) - strlen(suffix), suffix) == 0)
			(*paths)[count++] = rk_arena_print(a, "%s/%s", directory, name).at;
		free(entries[i]);
	}
	free(entries);
	return count;
}

const char *
host_system_roots(void)
{
	static const char debian[] = "/etc/ssl/certs/ca-certificates.crt"; /* its OpenSSL may know only the directory */
	const char *chosen = getenv(X509_get_default_cert_file_env());

	if (chosen != NULL && *chosen != '\0')
		return chosen;
	return access(X509_get_default_cert_file(), R_OK) == 0 ? X509_get_default_cert_file() : debian;
}

bool
host_home_lacks(struct rk_arena *a, const char *name)
{
	const char *home = getenv("HOME");
	struct passwd entry, *found = NULL;
	struct stat st;
	char room[4096];

	if (home == NULL || *home == '\0') {
		int error = getpwuid_r(geteuid(), &entry, room, sizeof room, &found);
		if (found == NULL)
			return error == 0;
		home = found->pw_dir;
	}
	return lstat(rk_arena_print(a, "%s/%s", home, name).at, &st) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

static int
open_regular(const char *path, int flags, mode_t mode)
{
	int fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, mode);
	struct stat st;

	if (fd < 0 || (fstat(fd, &st) == 0 && S_ISREG(st.st_mode)))
		return fd;
	close(fd);
	errno = EINVAL;
	return -1;
}

static bool
sync_directory_of(const char *path)
{
	char copy[PATH_MAX];
	int fd = with_suffix(copy, path, "") ? open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	bool synced = fd >= 0 && fsync(fd) == 0;

	close_quietly(fd);
	return synced;
}

int
host_path_open_reading(const char *path)
{
	return open_regular(path, O_RDONLY, 0);
}

int
host_path_open_appending(const char *path)
{
	int fd = open_regular(path, O_RDWR | O_CREAT | O_APPEND, 0666);

	if (fd < 0 || sync_directory_of(path))
		return fd;
	close_quietly(fd);
	return -1;
}

bool
host_path_replace(const char *path, struct rk_str content)
{
	char temporary[PATH_MAX];
	int fd = with_suffix(temporary, path, ".new") ? open_regular(temporary, O_WRONLY | O_CREAT | O_TRUNC, 0666) : -1;
	bool written = fd >= 0 && host_fd_write_all(fd, content.at, (size_t)content.len) && host_fd_sync(fd);

	close_quietly(fd);
	return written && rename(temporary, path) == 0 && sync_directory_of(path);
}

bool
host_path_reserve(const char *path)
{
	char name[PATH_MAX];
	int fd = with_suffix(name, path, ".lock") ? open_regular(name, O_RDWR | O_CREAT, 0666) : -1;

	if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0)
		return true;
	close_quietly(fd);
	return false;
}

int64_t
host_path_successor_size(const char *path, int fd)
{
	struct stat named, opened;

	if (stat(path, &named) != 0 || fstat(fd, &opened) != 0)
		return -1;
	return named.st_dev == opened.st_dev && named.st_ino == opened.st_ino ? -1 : named.st_size;
}

bool
host_fd_is_deleted(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 && st.st_nlink == 0;
}

int64_t
host_fd_size(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 ? st.st_size : -1;
}

int64_t
host_fd_read_at(int fd, void *to, size_t len, int64_t pos)
{
	return TEMP_FAILURE_RETRY(pread(fd, to, len, pos));
}

bool
host_fd_write_all(int fd, const void *from, size_t len)
{
	for (size_t done = 0; done < len;) {
		int64_t n = host_fd_write_some(fd, (const char *)from + done, len - done);
		if (n < 0)
			return false;
		done += (size_t)n;
	}
	return true;
}

bool
host_fd_sync(int fd)
{
	return fdatasync(fd) == 0;
}
