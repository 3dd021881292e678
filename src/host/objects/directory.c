/* directory.c - an object store in a directory. A key is a relative path, and a PUT is a synced rename. */
#include <dirent.h>
#include <sys/stat.h>
#include "src/host/objects/backend.h"
#include "src/host/world.h"

#define PARTIAL ".rookery-partial" /* ends the name of the folder that has an object's unfinished uploads */
enum { SLICE_BYTES = 256 << 10, PUT_ATTEMPTS = 8 };

struct job {
	struct host_transfer *transfer;
	struct rk_object_request *request;
	struct rk_object_entry *entry;
	size_t root_len; /* with its slash */
	char path[PATH_MAX];
};

/* These return 0 or errno. */

static int
sync_folder(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC), error = fd < 0 || fsync(fd) != 0 ? errno : 0;

	if (fd >= 0)
		close(fd);
	return error;
}

static int
make_folder(const char *path)
{
	return mkdir(path, 0777) == 0 || errno == EEXIST ? 0 : errno;
}

/* Calls fn for the object's folders whose paths have at least that length, outermost first. */
static int
each_folder(struct job *j, size_t from, int (*fn)(const char *))
{
	int error = 0;

	for (char *slash = strchr(j->path + from, '/'); slash != NULL && error == 0; slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		error = fn(j->path);
		*slash = '/';
	}
	return error;
}

static int
write_body(struct host_transfer *t, int fd)
{
	const struct rk_object_request *q = t->request;
	void *slice = rk_arena_raw(&t->arena, (size_t)rk_min(q->len, SLICE_BYTES) + 1);
	int error = slice == NULL ? ENOMEM : 0;
	uint32_t crc = 0;

	for (uint32_t pos = 0, len; error == 0 && pos < q->len; pos += len) {
		len = (uint32_t)rk_min(q->len - pos, SLICE_BYTES);
		if (!host_transfer_pace(t, len) || !host_transfer_read(t, pos, slice, len))
			return ECANCELED;
		crc = rk_crc32c(crc, slice, len);
		error = host_fd_write(fd, pos, slice, len);
	}
	if (error != 0 || crc == q->crc32c)
		return error;
	host_transfer_fail(t, RK_OBJECT_CORRUPT, "the bytes do not match their checksum");
	return ECANCELED;
}

static int
put(struct job *j)
{
	char folder[PATH_MAX + 32], partial[PATH_MAX + 64];
	int error = ENOENT, fd = -1;

	snprintf(folder, sizeof folder, "%s" PARTIAL, j->path);
	snprintf(partial, sizeof partial, "%s/%016" PRIx64, folder, j->transfer->random);
	for (int i = 0; i < PUT_ATTEMPTS && error == ENOENT; i++) /* a deletion may remove the new, empty folder */
		if ((error = each_folder(j, j->root_len, make_folder)) == 0
		    && ((mkdir(folder, 0777) != 0 && errno != EEXIST)
			|| (fd = open(partial, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666)) < 0))
			error = errno;
	if (error != 0)
		return error;
	error = write_body(j->transfer, fd);
	if (error == 0 && (fsync(fd) != 0 || rename(partial, j->path) != 0))
		error = errno;
	close(fd);
	if (error != 0)
		unlink(partial);
	rmdir(folder);
	return error != 0 ? error : each_folder(j, j->root_len - 1, sync_folder);
}

static int
get(struct job *j)
{
	struct rk_object_request *q = j->request;
	int fd = open(j->path, O_RDONLY | O_CLOEXEC), error = fd < 0 ? errno : 0;
	struct stat st;

	for (ssize_t n = 1; error == 0 && n != 0 && q->count < q->len; q->count += (uint32_t)rk_max(n, 0))
		if ((n = pread(fd, (char *)q->data + q->count, q->len - q->count, (off_t)(q->pos + q->count))) < 0 && errno != EINTR)
			error = errno;
	if (error == 0 && fstat(fd, &st) == 0) /* the change time, which no tool can preserve */
		q->version = rk_crc32c(0, (int64_t[]){ st.st_ctim.tv_sec, st.st_ctim.tv_nsec }, 2 * sizeof(int64_t));
	if (fd >= 0)
		close(fd);
	return error;
}

/* A crash during an upload leaves its file behind. */
static void
erase_partials(const struct job *j)
{
	char folder[PATH_MAX + 32];

	snprintf(folder, sizeof folder, "%s" PARTIAL, j->path);
	int fd = open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return;
	struct dirent **entry = NULL;
	for (int n = scandirat(fd, ".", &entry, NULL, NULL); n-- > 0; free(entry[n]))
		unlinkat(fd, entry[n]->d_name, 0);
	free(entry);
	close(fd);
	rmdir(folder);
}

static int
erase(struct job *j)
{
	erase_partials(j);
	if (unlink(j->path) != 0 && errno != ENOENT)
		return errno;
	do
		*strrchr(j->path, '/') = '\0';
	while (strlen(j->path) > j->root_len && rmdir(j->path) == 0);
	return 0;
}

/* Keeps the smallest RK_OBJECT_PAGE keys, in order. */
static void
add_entry(struct job *j, const char *key, const struct stat *st)
{
	struct rk_object_request *q = j->request;
	uint32_t at = q->count;

	for (; at > 0 && strcmp(j->entry[at - 1].key, key) > 0; at--)
		j->entry[at] = j->entry[at - 1];
	j->entry[at] = (struct rk_object_entry){ rk_mem_str(key, strlen(key)), st->st_size, (int64_t)st->st_mtime * 1000 };
	if (++q->count > RK_OBJECT_PAGE) {
		q->more = true;
		rk_mem_put((void *)(uintptr_t)j->entry[--q->count].key);
	}
}

/* Lists the folder whose path has len bytes, with its slash. */
static int
list(struct job *j, size_t len)
{
	const struct rk_object_request *q = j->request;
	const char *key = j->path + j->root_len, *after = q->after == NULL ? "" : q->after;
	size_t prefix = strlen(q->key);
	struct stat st;
	int error = 0;

	strcpy(j->path + len - 1, "/");
	DIR *dir = opendir(j->path);
	if (dir == NULL)
		return errno == ENOENT ? 0 : errno;
	while (error == 0) {
		errno = 0;
		/* cppcheck-suppress readdirCalled ; the stream belongs to this thread */
		const struct dirent *e = readdir(dir);
		if (e == NULL) {
			error = errno;
			break;
		}
		size_t key_len = len + strlen(e->d_name) - j->root_len;
		if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0 || key_len > RK_OBJECT_KEY_MAX)
			continue;
		strcpy(j->path + len, e->d_name);
		if (strncmp(key, q->key, key_len < prefix ? key_len : prefix) != 0 || strncmp(key, after, key_len) < 0
		    || (q->more && strcmp(key, j->entry[q->count - 1].key) > 0))
			continue;
		if (lstat(j->path, &st) != 0)
			error = errno == ENOENT ? 0 : errno;
		else if (S_ISDIR(st.st_mode))
			error = list(j, j->root_len + key_len + 1);
		else if (S_ISREG(st.st_mode) && key_len >= prefix && strcmp(key, after) > 0)
			add_entry(j, key, &st);
	}
	closedir(dir);
	return error;
}

static int
list_page(struct job *j)
{
	struct rk_arena *a = &j->transfer->arena;

	j->request->entry = j->entry = rk_arena_get(a, RK_OBJECT_PAGE + 1, sizeof *j->entry);
	int error = a->over ? ENOMEM : list(j, j->root_len);
	for (uint32_t i = 0; i < j->request->count; i++) {
		char *key = (char *)(uintptr_t)j->entry[i].key;
		j->entry[i].key = rk_arena_str(a, rk_str_of(key)).at;
		rk_mem_put(key);
	}
	return a->over ? ENOMEM : error;
}

static void
run(struct host_backend *b, struct host_transfer *t)
{
	static int (*const verb[])(struct job *) = { [RK_OBJECT_PUT] = put, [RK_OBJECT_GET] = get, [RK_OBJECT_DELETE] = erase,
		[RK_OBJECT_LIST] = list_page };
	struct rk_object_request *q = t->request;
	struct job j = { .transfer = t, .request = q };
	char text[128];

	j.root_len = (size_t)snprintf(j.path, sizeof j.path, "%s/", b->name);
	int error = j.root_len + RK_OBJECT_KEY_MAX + 2 > PATH_MAX ? ENAMETOOLONG : access(j.path, X_OK) != 0 ? errno : 0;
	if (error != 0) {
		host_transfer_fail(t, RK_OBJECT_UNREACHABLE, "the root directory: %s", strerror_r(error, text, sizeof text));
		return;
	}
	strcpy(j.path + j.root_len, q->key);
	error = strstr(j.path + j.root_len - 1, "/../") != NULL ? EINVAL : verb[q->verb](&j);
	if (error != 0 && q->cause == RK_OBJECT_OK)
		host_transfer_fail(t, error == ENOENT && q->verb == RK_OBJECT_GET ? RK_OBJECT_MISSING
		    : error == EACCES || error == EPERM ? RK_OBJECT_DENIED : RK_OBJECT_REJECTED, "%s",
		    strerror_r(error, text, sizeof text));
}

static void
close_directory(struct host_backend *b)
{
	rk_mem_put(b);
}

struct host_backend *
host_directory_backend(const char *root)
{
	struct host_backend *b = rk_new(struct host_backend);

	*b = (struct host_backend){ .run = run, .close = close_directory, .name = root };
	return b;
}
