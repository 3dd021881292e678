/* directory.c - see directory.h. Each request is one job. A key is a relative path, and a PUT is a synced rename. */
#include <dirent.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include "src/host/objects/directory.h"
#include "src/host/world.h"

#define PARTIAL ".rookery-partial"
enum { FIRST_LANE = 0x6f626a00 };

struct store {
	struct rk_objects head;
	struct rk_env *env;
	struct rk_list jobs;
	char root[];
};

struct job {
	struct rk_list link;
	struct rk_object_request *request;
	uint64_t unique;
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
write_body(const struct rk_object_request *q, int fd)
{
	if (q->file == NULL)
		return host_fd_write(fd, 0, q->data, q->len);
	for (off_t pos = (off_t)q->pos, end = pos + q->len; pos < end;) {
		ssize_t n = sendfile(fd, host_file_of(q->file)->fd, &pos, (size_t)(end - pos));
		if (n == 0 || (n < 0 && errno != EINTR))
			return n == 0 ? ENODATA : errno;
	}
	return 0;
}

static int
put(struct job *j)
{
	char partial[PATH_MAX + 64];
	int error = each_folder(j, j->root_len, make_folder);

	snprintf(partial, sizeof partial, "%s.%016" PRIx64 PARTIAL, j->path, j->unique);
	int fd = error != 0 ? -1 : open(partial, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
	if (fd < 0)
		return error != 0 ? error : errno;
	error = write_body(j->request, fd);
	if (error == 0 && (fsync(fd) != 0 || rename(partial, j->path) != 0))
		error = errno;
	close(fd);
	if (error != 0)
		unlink(partial);
	return error != 0 ? error : each_folder(j, j->root_len - 1, sync_folder);
}

static int
get(struct job *j)
{
	struct rk_object_request *q = j->request;
	int fd = open(j->path, O_RDONLY | O_CLOEXEC), error = fd < 0 ? errno : 0;

	for (ssize_t n = 1; error == 0 && n != 0 && q->count < q->len; q->count += (uint32_t)rk_max(n, 0))
		if ((n = pread(fd, (char *)q->data + q->count, q->len - q->count, (off_t)(q->pos + q->count))) < 0 && errno != EINTR)
			error = errno;
	if (fd >= 0)
		close(fd);
	return error;
}

static int
erase(struct job *j)
{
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
	for (const struct dirent *e; error == 0 && (errno = 0, e = readdir(dir), error = errno, e != NULL);) {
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

static void
run(void *arg)
{
	struct job *j = arg;
	struct rk_object_request *q = j->request;
	char text[128];
	int error = j->root_len + RK_OBJECT_KEY_MAX + 2 > PATH_MAX ? ENAMETOOLONG : access(j->path, X_OK) != 0 ? errno : 0;

	q->cause = RK_OBJECT_UNREACHABLE;
	if (error == 0) {
		snprintf(j->path + j->root_len, RK_OBJECT_KEY_MAX + 1, "%s", q->key);
		error = strstr(j->path + j->root_len - 1, "/../") != NULL ? EINVAL
		    : q->verb == RK_OBJECT_PUT ? put(j)
		    : q->verb == RK_OBJECT_GET ? get(j)
		    : q->verb == RK_OBJECT_DELETE ? erase(j) : list(j, j->root_len);
		q->cause = error == 0 ? RK_OBJECT_OK
		    : error == ENOENT && q->verb == RK_OBJECT_GET ? RK_OBJECT_MISSING
		    : error == EACCES || error == EPERM ? RK_OBJECT_DENIED : RK_OBJECT_REJECTED;
	}
	snprintf(q->why, sizeof q->why, "%s%s", q->cause == RK_OBJECT_UNREACHABLE ? "the root directory: " : "",
	    strerror_r(error, text, sizeof text));
}

static void
free_job(struct job *j, uint32_t entries)
{
	for (uint32_t i = 0; j->entry != NULL && i < entries; i++)
		rk_mem_put((void *)(uintptr_t)j->entry[i].key);
	rk_list_del(&j->link);
	rk_mem_put(j->entry);
	rk_mem_put(j);
}

static void
finish(void *arg, enum rk_err err)
{
	struct job *j = arg;
	uint32_t entries = j->request->count;

	(void)err;
	j->request->done(j->request);
	free_job(j, entries);
}

static void
start(struct rk_objects *objects, struct rk_object_request *q)
{
	struct store *s = rk_of(objects, struct store, head);
	struct job *j = rk_new(struct job);

	j->request = q;
	j->unique = rk_chance(s->env);
	j->root_len = (size_t)snprintf(j->path, sizeof j->path, "%s/", s->root);
	q->entry = j->entry = q->verb == RK_OBJECT_LIST ? rk_mem_get((RK_OBJECT_PAGE + 1) * sizeof *j->entry) : NULL;
	q->count = 0;
	q->more = false;
	rk_list_add(&s->jobs, &j->link);
	rk_work(s->env, FIRST_LANE + (q->verb == RK_OBJECT_GET), run, finish, j);
}

/* A system call cannot be interrupted. */
static void
cancel(struct rk_objects *objects, struct rk_object_request *q)
{
	(void)objects;
	(void)q;
}

struct rk_objects *
host_directory_store(struct rk_env *env, const char *root)
{
	struct store *s = rk_mem_get(sizeof *s + strlen(root) + 1);

	s->head = (struct rk_objects){ start, cancel, strcpy(s->root, root) };
	s->env = env;
	rk_list_init(&s->jobs);
	return &s->head;
}

void
host_directory_store_free(struct rk_objects *objects)
{
	if (objects == NULL)
		return;
	struct store *s = rk_of(objects, struct store, head);
	rk_list_each_safe(&s->jobs, m, next)
		free_job(rk_of(m, struct job, link), rk_of(m, struct job, link)->request->count);
	rk_mem_put(s);
}
