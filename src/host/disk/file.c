/* file.c - files that keep a name for good and a descriptor only while it is wanted.
 *
 * files.warm holds the open descriptors that are not pinned, coldest first. When the budget is reached, or the kernel
 * has no more, the coldest is closed: clean ones first, because the kernel reports a
 * failed write-back to a descriptor that was open at the time (a file that is opened later still hears of
 * it as long as nobody else has and the inode has stayed in memory, so a dirty one may go when it must). */
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include "src/host/disk/freeing.h"
#include "src/host/disk/inodes.h"
#include "src/host/disk/journal_file.h"
#include "src/host/disk/writeback.h"

enum rk_err
host_fail(int error, const char *op, const char *path)
{
	static const char *const hint[] = { "", "; free space, or move partitions to another directory",
		"; check the permissions", "; raise the limit on open files (LimitNOFILE=, ulimit -n)" };
	static struct rk_say_limit limit[64];
	bool full = error == ENOSPC || error == EDQUOT;
	int h = full ? 1 : error == EACCES || error == EPERM ? 2 : error == EMFILE || error == ENFILE ? 3 : 0;

	if (error == ENOENT)
		return RK_NOT_FOUND;
	/* A broken disk fails every request: one line a second for each kind of failure. */
	rk_say_limited(&limit[((uint32_t)error * 31 + (uint8_t)op[0]) % rk_countof(limit)],
	    host_clock_ms(), RK_ERROR, "%s %s: %s%s", op, path, strerror(error), hint[h]);
	return full ? RK_NO_SPACE : h == 3 ? RK_NO_DESCRIPTOR : RK_KAFKA_STORAGE_ERROR;
}

static struct host_world *
world_of(struct host_file *f)
{
	return host_of(f->file.env);
}

enum rk_err
host_file_fail(struct host_file *f, int error, const char *op)
{
	char path[PATH_MAX];

	host_freeing_on_error(world_of(f), f->disk, error);
	(void)!host_name_path(f->name, path);
	return host_fail(error, op, path);
}

int
host_file_fault(struct host_file *f, enum host_fault what)
{
	char path[PATH_MAX];

	if (!host_faulty)
		return 0;
	(void)!host_name_path(f->name, path);
	return host_fault(what, path);
}

/* Linux keeps a writeback error in the inode, and forgets it when it evicts the inode of a closed file. A later sync
 * would then succeed. A mapping prevents the eviction without using a descriptor. Without one, the error
 * must be collected now. */
static void
hold_inode(struct host_file *f)
{
	enum { MAPPINGS_MAX = 30000 }; /* under half of the default vm.max_map_count */
	struct host_files *files = &world_of(f)->files;

	if (f->mapping != NULL)
		return;
	void *mapping = files->mappings == MAPPINGS_MAX ? MAP_FAILED : mmap(NULL, 1, PROT_NONE, MAP_PRIVATE, f->fd, 0);
	if (mapping == MAP_FAILED) {
		f->broken |= f->how != RK_OPEN_READ && fdatasync(f->fd) != 0;
		return;
	}
	f->mapping = mapping;
	files->mappings++;
}

static void
release_inode(struct host_file *f)
{
	if (f->mapping == NULL)
		return;
	munmap(f->mapping, 1);
	f->mapping = NULL;
	world_of(f)->files.mappings--;
}

static void
close_fd(struct host_file *f)
{
	rk_assert(f->fd >= 0 && f->pins == 0);
	host_writeback_forget(f);
	if (f->dirty && f->refs > 0)
		hold_inode(f);
	else
		release_inode(f);
	close(f->fd);
	f->fd = -1;
	rk_list_del(&f->lru);
	world_of(f)->files.open--;
}

static uint32_t
shed(struct host_files *fs, uint32_t n, bool dirty_too)
{
	enum { PASSED_MAX = 64 }; /* under load, nearly every file is dirty */
	uint32_t got = 0, passed = 0;

	rk_list_each_safe(&fs->warm, m, next) {
		struct host_file *f = rk_of(m, struct host_file, lru);
		if (got == n || passed == PASSED_MAX)
			break;
		if (f->dirty && !dirty_too) {
			passed++;
		} else {
			close_fd(f);
			got++;
		}
	}
	return got;
}

uint32_t
host_files_shed(struct host_world *w, uint32_t n)
{
	uint32_t got = shed(&w->files, n, false);
	return got < n ? got + shed(&w->files, n - got, true) : got;
}

void
host_files_close_idle(struct host_world *w)
{
	rk_list_each_safe(&w->files.warm, m, next) {
		struct host_file *f = rk_of(m, struct host_file, lru);
		if (w->now_ms - f->used_ms < HOST_COLD_MS)
			break;
		if (!f->dirty) {
			close_fd(f);
			continue;
		}
		f->used_ms = w->now_ms; /* look again a while later */
		rk_list_del(m);
		rk_list_add(&w->files.warm, m);
	}
}

int64_t
host_files_next_ms(const struct host_world *w)
{
	if (rk_list_empty(&w->files.warm))
		return INT64_MAX;
	return rk_of(w->files.warm.next, struct host_file, lru)->used_ms + HOST_COLD_MS;
}

static void
warmest(struct host_file *f)
{
	struct host_world *w = world_of(f);

	f->used_ms = w->now_ms;
	rk_list_del(&f->lru);
	if (f->pins == 0)
		rk_list_add(&w->files.warm, &f->lru);
}

/* Opens, closing colder files when the kernel has no descriptor left. */
static enum rk_err
open_fd(struct host_file *f, int flags)
{
	struct host_world *w = world_of(f);
	char path[PATH_MAX];
	int error = host_file_fault(f, HOST_FAULT_OPEN);

	if (!host_name_path(f->name, path))
		return RK_NOT_FOUND;
	if (error == 0 && (flags & O_CREAT) != 0)
		f->linked = host_inodes_link(w, f->disk, path);
	if (w->files.open >= w->files.max)
		host_files_shed(w, w->files.open - w->files.max + 1);
	while (error == 0) {
		f->fd = open(path, flags | O_CLOEXEC | (f->how == RK_OPEN_BLOCKS ? O_DSYNC : 0), 0644);
		if (f->fd >= 0)
			break;
		error = errno;
		if (error == EINTR || ((error == EMFILE || error == ENFILE) && host_files_shed(w, 8) > 0))
			error = 0;
	}
	if (error != 0 && f->linked && (flags & O_CREAT) != 0)
		(void)unlink(path);
	if (error != 0)
		return host_file_fail(f, error, "open");
	if (f->how == RK_OPEN_WRITE || f->how == RK_OPEN_CREATE) /* or each read after an append would change the inode */
		(void)fcntl(f->fd, F_SETFL, O_NOATIME);
	if (f->how == RK_OPEN_BLOCKS) /* where the file system cannot, they go through the page cache */
		f->blocks->in_place = fcntl(f->fd, F_SETFL, O_DIRECT) == 0 && host_overwrites_in_place(f->fd);
	w->files.open++;
	warmest(f);
	return RK_OK;
}

enum rk_err
host_file_warm_fd(struct host_file *f)
{
	if (f->fd < 0)
		return open_fd(f, f->how == RK_OPEN_READ ? O_RDONLY : O_RDWR);
	if (f->used_ms != world_of(f)->now_ms)
		warmest(f);
	return RK_OK;
}

void
host_file_pin(struct host_file *f)
{
	rk_assert(f->fd >= 0 && f->pins < UINT32_MAX);
	f->pins++;
	rk_list_del(&f->lru);
}

void
host_file_unpin(struct host_file *f)
{
	rk_assert(f->pins > 0);
	if (--f->pins == 0)
		warmest(f);
}

enum rk_err
host_file_open(struct rk_env *e, const char *path, enum rk_open how, struct rk_file **out)
{
	struct host_world *w = host_of(e);
	struct host_file *f = rk_new(struct host_file);

	rk_assert(path[0] == '/');
	f->file.env = e;
	f->fd = -1;
	f->how = (uint8_t)how;
	f->disk = host_disk_of(w, path);
	f->name = host_name_of(&w->files.names, path);
	f->blocks = how == RK_OPEN_BLOCKS ? rk_new(struct host_blocks) : NULL;
	rk_list_init(&f->lru);
	rk_list_init(&f->unsynced.link);
	enum rk_err err = open_fd(f, how == RK_OPEN_READ ? O_RDONLY : how == RK_OPEN_WRITE ? O_RDWR : O_RDWR | O_CREAT);
	if (err != RK_OK) {
		host_name_drop(&w->files.names, f->name);
		rk_mem_put(f->blocks);
		rk_mem_put(f);
		*out = NULL;
		return err;
	}
	f->refs = 1;
	w->files.all++;
	*out = &f->file;
	return RK_OK;
}

void
host_file_hold(struct rk_file *file)
{
	struct host_file *f = host_file_of(file);
	rk_assert(f->refs > 0);
	f->refs++;
}

void
host_file_drop(struct rk_file *file)
{
	struct host_file *f = host_file_of(file);
	struct host_world *w = world_of(f);

	rk_assert(f->refs > 0);
	if (--f->refs > 0)
		return;
	if (f->fd >= 0)
		close_fd(f);
	release_inode(f);
	host_name_drop(&w->files.names, f->name);
	w->files.all--;
	rk_mem_put(f->blocks);
	rk_mem_put(f);
}

enum rk_err
host_file_size(struct rk_file *file, uint64_t *out)
{
	struct host_file *f = host_file_of(file);
	struct stat st;
	enum rk_err err = host_file_warm_fd(f);

	*out = 0;
	if (err != RK_OK)
		return err;
	if (fstat(f->fd, &st) != 0)
		return host_file_fail(f, errno, "stat");
	*out = (uint64_t)st.st_size;
	return RK_OK;
}

bool
host_file_has_name(struct rk_file *file)
{
	const struct host_file *f = host_file_of(file);
	struct stat st;

	return f->fd >= 0 && fstat(f->fd, &st) == 0 && st.st_nlink > 0;
}

/* All of it: 0, errno, or -1 where the file ends before. Any thread. */
static int
read_all(int fd, uint64_t pos, void *to, uint32_t len)
{
	for (uint32_t got = 0; got < len;) {
		ssize_t n = pread(fd, (char *)to + got, len - got, (off_t)(pos + got));
		if (n == 0)
			return -1;
		if (n > 0)
			got += (uint32_t)n;
		else if (errno != EINTR)
			return errno;
	}
	return 0;
}

int
host_fd_write(int fd, uint64_t pos, const void *from, uint32_t len)
{
	for (uint32_t done = 0; done < len;) {
		ssize_t n = pwrite(fd, (const char *)from + done, len - done, (off_t)(pos + done));
		if (n >= 0)
			done += (uint32_t)n;
		else if (errno != EINTR)
			return errno;
	}
	return 0;
}

enum rk_err
host_file_read(struct rk_file *file, uint64_t pos, void *to, uint32_t len)
{
	struct host_file *f = host_file_of(file);
	enum rk_err err = host_file_warm_fd(f);
	int error = host_file_fault(f, HOST_FAULT_READ);

	if (err != RK_OK)
		return err;
	if (error == 0)
		error = read_all(f->fd, pos, to, len);
	if (!world_of(f)->serving)
		host_notify_alive(world_of(f));
	return error == 0 ? RK_OK : error < 0 ? RK_NOT_FOUND : host_file_fail(f, error, "read");
}

/* What must be so before a byte of the file may change. */
static enum rk_err
writable(struct host_file *f, const char *op)
{
	rk_assert(f->how != RK_OPEN_READ);
	if (f->broken)
		return host_file_fail(f, EIO, op);
	enum rk_err err = host_file_warm_fd(f);
	if (err == RK_OK)
		f->dirty = true;
	return err;
}

enum rk_err
host_file_write(struct rk_file *file, uint64_t pos, const void *from, uint32_t len)
{
	struct host_file *f = host_file_of(file);
	enum rk_err err = writable(f, "write");
	int error = host_file_fault(f, HOST_FAULT_WRITE);

	if (err != RK_OK)
		return err;
	if (error == 0)
		error = host_fd_write(f->fd, pos, from, len);
	if (error != 0)
		return host_file_fail(f, error, "write");
	host_writeback_note(f, pos, len);
	return RK_OK;
}

/* --- for jobs: nothing but the descriptor, which the pin keeps, is touched off the loop. A file that a job writes was
 * truncated first, which has marked it as dirty. */
enum rk_err
host_file_pin_for_jobs(struct rk_file *file)
{
	struct host_file *f = host_file_of(file);
	enum rk_err err = host_file_warm_fd(f);

	if (err == RK_OK)
		host_file_pin(f);
	return err;
}

void
host_file_unpin_for_jobs(struct rk_file *file)
{
	host_file_unpin(host_file_of(file));
}

enum rk_err
host_job_read(struct rk_file *file, uint64_t pos, void *to, uint32_t len)
{
	int error = read_all(host_file_of(file)->fd, pos, to, len);

	host_background_yield();
	return error == 0 ? RK_OK : error < 0 ? RK_NOT_FOUND : RK_KAFKA_STORAGE_ERROR;
}

void
host_job_prefetch_file(struct rk_file *file, uint64_t pos, uint32_t len)
{
	host_fd_prefetch(host_file_of(file)->fd, (int64_t)pos, (int64_t)(pos + len));
}

enum rk_err
host_job_write(struct rk_file *file, uint64_t pos, const void *from, uint32_t len)
{
	int error = host_fd_write(host_file_of(file)->fd, pos, from, len);

	host_background_yield();
	return error == 0 ? RK_OK : error == ENOSPC || error == EDQUOT ? RK_NO_SPACE : RK_KAFKA_STORAGE_ERROR;
}

enum rk_err
host_file_truncate(struct rk_file *file, uint64_t len)
{
	struct host_file *f = host_file_of(file);
	enum rk_err err = writable(f, "truncate");

	if (err != RK_OK)
		return err;
	if (f->blocks != NULL)
		f->blocks->blank_to = (uint64_t)rk_min(f->blocks->blank_to, len);
	while (ftruncate(f->fd, (off_t)len) != 0)
		if (errno != EINTR)
			return host_file_fail(f, errno, "truncate");
	return RK_OK;
}

enum rk_err
host_file_reserve(struct rk_file *file, uint64_t len)
{
	struct host_file *f = host_file_of(file);
	enum rk_err err = writable(f, "reserve");
	int error = host_file_fault(f, HOST_FAULT_WRITE);

	if (err == RK_OK && f->blocks != NULL) {
		err = host_file_size(file, &f->blocks->blank_from);
		f->blocks->blank_to = err == RK_OK ? len : 0;
	}
	if (err != RK_OK)
		return err;
	while (error == 0 && len > 0 && fallocate(f->fd, 0, 0, (off_t)len) != 0)
		if (errno == EOPNOTSUPP || errno == ENOSYS)
			break;
		else if (errno != EINTR)
			error = errno;
	return error == 0 ? host_file_truncate(file, len) : host_file_fail(f, error, "reserve");
}

enum rk_err
host_file_rename(struct rk_file *file, const char *to)
{
	struct host_file *f = host_file_of(file);
	char from[PATH_MAX];

	if (!host_name_path(f->name, from))
		return RK_NOT_FOUND;
	return host_path_rename(file->env, from, to);
}

/* One hint on its way, or (with done) bytes that somebody waits for. */
struct warm {
	struct host_task task;
	struct host_file *file;
	uint64_t pos;
	uint32_t len;
	int fd;
	rk_done *done;
	void *arg;
};

/* /dev/null takes the pages as they are: to read them would be a copy. */
void
host_fd_bring(int fd, uint64_t pos, uint64_t end)
{
	int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
	off_t at = (off_t)pos;

	while (nowhere >= 0 && (uint64_t)at < end)
		if (sendfile(nowhere, fd, &at, end - (uint64_t)at) <= 0 && errno != EINTR)
			break; /* whoever needs them will meet the same error and say so */
	if (nowhere >= 0)
		close(nowhere);
}

static void
run_bring(void *arg)
{
	enum { AROUND = 64 * 1024 }; /* a search in an index reads on nearby */
	struct warm *g = arg;
	uint64_t at = g->pos & ~(uint64_t)(AROUND - 1), end = rk_max(at + AROUND, g->pos + g->len);

	host_fd_prefetch(g->fd, (int64_t)at, (int64_t)end); /* a miss would start the kernel's readahead: see read_check.h */
	host_fd_bring(g->fd, at, end);
}

static void
run_warm(void *arg)
{
	struct warm *g = arg;
	(void)readahead(g->fd, (off64_t)g->pos, g->len);
}

static void
warmed(void *arg, enum rk_err err)
{
	struct warm *g = arg;
	struct host_world *w = world_of(g->file);
	rk_done *done = g->done;
	void *theirs = g->arg;

	(void)err;
	if (g->fd >= 0)
		host_file_unpin(g->file);
	host_file_drop(&g->file->file);
	rk_mem_put(g);
	if (done == NULL || w->ending)
		return;
	w->called = true;
	done(theirs, RK_OK);
}

static void
give_warm(struct host_file *f, uint64_t pos, uint32_t len, rk_done *done, void *arg)
{
	bool open = host_file_warm_fd(f) == RK_OK;

	if (!open && done == NULL)
		return;
	struct warm *g = rk_new(struct warm);
	*g = (struct warm){ .file = f, .pos = pos, .len = len, .fd = open ? f->fd : -1, .done = done, .arg = arg };
	g->task = (struct host_task){ .lane = host_pool_cold(&world_of(f)->pool), .fn = done == NULL ? run_warm : run_bring,
		.done = warmed, .arg = g };
	rk_list_init(&g->task.link);
	f->refs++;
	if (open)
		host_file_pin(f);
	host_pool_give(&world_of(f)->pool, &g->task);
}

void
host_file_warm(struct rk_file *file, uint64_t pos, uint32_t len)
{
	give_warm(host_file_of(file), pos, len, NULL, NULL);
}

void
host_file_bring(struct rk_file *file, uint64_t pos, uint32_t len, rk_done *done, void *arg)
{
	rk_assert(done != NULL);
	world_of(host_file_of(file))->warmups++;
	give_warm(host_file_of(file), pos, len, done, arg);
}
