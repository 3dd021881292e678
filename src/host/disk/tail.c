/* tail.c - the system calls behind base/direct/tail.h: O_DIRECT writes on a worker, fallocate and huge pages.
 *
 * Only ext4 and XFS are used this way. On copy-on-write file systems reserved blocks do not prevent ENOSPC, and on
 * others the coherence of direct writes with the page cache is not known. */
#include <linux/magic.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include "base/direct/buffer.h"
#include "base/direct/tail.h"
#include "src/host/disk/sync.h"

enum { PATIENCE_MS = 1000 }; /* the core thread waits for a write only until it is this old */

enum stage { QUEUED, RUNNING, FINISHED, CANCELLED };

struct write {
	struct host_file *file;
	rk_done *done; /* NULL: nobody wants the result any more */
	void *arg;
	int64_t since_ms;
	atomic_int stage; /* enum stage; error is final once it is FINISHED */
	int fd, error, count;
	bool after_cached; /* the bytes before it were written to the page cache */
	uint64_t pos, bytes;
	struct iovec span[RK_DIRECT_SPANS];
};

struct host_tail {
	int fd;
	uint32_t block;
	uint64_t end;        /* of the last direct write */
	struct write *write; /* in progress; NULL: none */
};

static struct host_world *
world_of(struct host_file *f)
{
	return host_of(f->file.env);
}

static uint32_t
begin(struct rk_file *file)
{
	struct host_file *f = host_file_of(file);
	struct host_files *files = &world_of(f)->files;
	struct statfs fs;

	rk_assert(f->direct == NULL && f->how != RK_OPEN_READ);
	if (f->broken || f->name->direct || files->direct >= files->max / 4 || host_file_warm_fd(f) != RK_OK
	    || fstatfs(f->fd, &fs) != 0 || (fs.f_type != EXT4_SUPER_MAGIC && fs.f_type != XFS_SUPER_MAGIC))
		return 0;
	int fd = host_fd_open_direct(f->fd, O_WRONLY);
	if (fd < 0)
		return 0;
	f->direct = rk_new(struct host_tail);
	*f->direct = (struct host_tail){ .fd = fd, .block = (uint32_t)rk_max(rk_max(fs.f_bsize, getpagesize()), RK_BLOCK) };
	host_file_pin(f); /* the buffers must be able to go to the page cache at any time */
	f->name->direct = true;
	files->direct++;
	files->open++;
	return f->direct->block;
}

static bool
reserve(struct rk_file *file, uint64_t pos, uint64_t len)
{
	struct host_tail *t = host_file_of(file)->direct;
	struct statvfs fs;

	rk_assert(t->write == NULL);
	if (fstatvfs(t->fd, &fs) != 0 || (uint64_t)fs.f_bavail * fs.f_frsize / RK_SPARE_DISK < len)
		return false;
	host_file_of(file)->overallocated = true; /* a call that fails may have allocated a part */
	return fallocate(t->fd, FALLOC_FL_KEEP_SIZE, (off_t)pos, (off_t)len) == 0;
}

/* On a worker. A short write is reported like a refusal: the page cache then finds the cause, if there is one. */
static void
run_write(void *arg)
{
	struct write *w = arg;
	int queued = QUEUED;
	ssize_t n;

	if (!atomic_compare_exchange_strong(&w->stage, &queued, RUNNING))
		return;
	w->error = host_fault_wait(w->error);
	if (w->error == 0) {
		/* Cached bytes go first. Otherwise a power failure would leave a hole that looks like damage. */
		if (w->after_cached && w->pos > 0)
			(void)sync_file_range(w->fd, 0, (off64_t)w->pos, SYNC_FILE_RANGE_WRITE);
		do
			n = pwritev(w->fd, w->span, w->count, (off_t)w->pos);
		while (n < 0 && errno == EINTR);
		w->error = n < 0 ? errno : (uint64_t)n < w->bytes ? EAGAIN : 0;
	}
	atomic_store(&w->stage, FINISHED);
}

static enum rk_err
take_result(struct write *w)
{
	struct host_file *f = w->file;

	w->done = NULL;
	f->direct->write = NULL;
	f->dirty = true;
	if (atomic_load(&w->stage) != FINISHED || w->error == EINVAL || w->error == EAGAIN || w->error == ENOMEM)
		return RK_NOT_FOUND;
	if (w->error != 0)
		return host_file_fail(f, w->error, "write");
	world_of(f)->direct_bytes += w->bytes;
	return RK_OK;
}

static void
on_written(void *arg, enum rk_err err)
{
	struct write *w = arg;
	rk_done *done = w->done;

	if (done != NULL) {
		err = take_result(w);
		if (!world_of(w->file)->ending)
			done(w->arg, err);
	}
	rk_mem_put(w);
}

static void
submit(struct rk_file *file, uint64_t pos, const struct rk_str *span, uint32_t count, rk_done *done, void *arg)
{
	struct host_file *f = host_file_of(file);
	struct write *w = rk_new(struct write);

	rk_assert(f->direct->write == NULL && count > 0 && count <= RK_DIRECT_SPANS);
	*w = (struct write){ .file = f, .done = done, .arg = arg, .since_ms = world_of(f)->now_ms, .fd = f->direct->fd,
		.error = host_file_fault(f, HOST_FAULT_DIRECT), .count = (int)count, .pos = pos,
		.after_cached = pos != f->direct->end };
	for (uint32_t i = 0; i < count; i++) {
		w->span[i] = (struct iovec){ (void *)(uintptr_t)span[i].at, (size_t)span[i].len };
		w->bytes += (uint64_t)span[i].len;
	}
	rk_assert((pos | w->bytes) % f->direct->block == 0);
	f->direct->write = w;
	f->direct->end = pos + w->bytes;
	host_file_job(f, run_write, on_written, w);
}

static enum rk_err
wait_for_write(struct rk_file *file, bool patient)
{
	struct write *w = host_file_of(file)->direct->write;
	int queued = QUEUED;

	(void)atomic_compare_exchange_strong(&w->stage, &queued, CANCELLED);
	while (atomic_load(&w->stage) == RUNNING) {
		if (!patient && rk_now_ns(file->env) / 1000000 - w->since_ms >= PATIENCE_MS)
			return RK_REQUEST_TIMED_OUT;
		usleep(100);
	}
	return take_result(w);
}

/* ext4 frees blocks beyond the end only in a truncation. On XFS a truncation would wait for writeback. Either call may
 * wait for a sync of the file, so this is put off while there is one. */
void
host_file_release(struct host_file *f)
{
	struct statfs fs;
	struct stat st;

	if (!f->overallocated || f->name->direct || f->syncs > 0 || f->fd < 0 || f->broken)
		return;
	f->overallocated = false;
	if (fstatfs(f->fd, &fs) != 0 || fstat(f->fd, &st) != 0)
		return;
	if (fs.f_type == EXT4_SUPER_MAGIC)
		(void)!ftruncate(f->fd, st.st_size);
	else if (fs.f_type == XFS_SUPER_MAGIC)
		(void)!fallocate(f->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
		    (st.st_size + fs.f_bsize - 1) / fs.f_bsize * fs.f_bsize, UINT32_MAX);
}

/* A killed process leaves its reservation behind. XFS also keeps its own speculative one in a file that had ours. */
static void
trim(struct rk_file *file)
{
	struct host_file *f = host_file_of(file);
	struct stat st;

	f->overallocated |= f->fd >= 0 && fstat(f->fd, &st) == 0 && st.st_blocks * 512 > st.st_size + (1 << 20);
	host_file_release(f);
}

static void
end(struct rk_file *file)
{
	struct host_file *f = host_file_of(file);

	if (f->direct->write != NULL)
		(void)wait_for_write(file, true);
	close(f->direct->fd);
	rk_mem_put(f->direct);
	f->direct = NULL;
	f->name->direct = false;
	host_file_release(f);
	host_file_unpin(f);
	world_of(f)->files.direct--;
	world_of(f)->files.open--;
}

/* The process has transparent huge pages turned off (world.c), except for this one fault. */
static void *
page_new(void)
{
	uint8_t *map = mmap(NULL, 2 * RK_HUGE_PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (map == MAP_FAILED)
		return NULL;
	size_t before = -(uintptr_t)map % RK_HUGE_PAGE;
	uint8_t *page = map + before;
	if (before > 0)
		munmap(map, before);
	munmap(page + RK_HUGE_PAGE, RK_HUGE_PAGE - before);
	(void)madvise(page, RK_HUGE_PAGE, MADV_DONTFORK);
	(void)prctl(PR_SET_THP_DISABLE, 0, 0, 0, 0);
	(void)madvise(page, RK_HUGE_PAGE, MADV_HUGEPAGE);
	*(volatile uint8_t *)page = 0;
	(void)prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
	return page;
}

static void
page_free(void *page)
{
	munmap(page, RK_HUGE_PAGE);
}

const struct rk_direct host_direct_calls = {
	.begin = begin,
	.reserve = reserve,
	.submit = submit,
	.wait = wait_for_write,
	.end = end,
	.trim = trim,
	.page_new = page_new,
	.page_free = page_free,
};
