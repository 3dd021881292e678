/* tail.c - the writes of base/direct/tail.h, on the workers of the file's disk.
 *
 * The short writes of one pass of the event loop share jobs. For a direct write, the worker copies the whole blocks to
 * a huge page, and writes them with O_DIRECT. The partial blocks at either end go through the page cache, before and
 * after that, because the kernel does not keep such a pair coherent while both are in progress. Only ext4 and XFS are
 * written directly: on other file systems, the coherence with the page cache is not known. */
#include <linux/magic.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include "base/direct/buffer.h"
#include "base/direct/tail.h"
#include "src/host/disk/sync.h"
#include "src/host/disk/writeback.h"

enum { PATIENCE_MS = 1000 }; /* the core thread waits for a write only until it is this old */
enum { JOB_BYTES = 512 << 10, WRITE_COST = 8 << 10 }; /* each write counts as that many bytes more */

enum stage { QUEUED, RUNNING, FINISHED, CANCELLED };

struct host_write {
	struct host_write *next; /* in its job */
	struct host_file *file;
	rk_done *done; /* NULL: nobody wants the result any more, and the file may be gone */
	void *arg;
	int64_t since_ms;
	atomic_int stage; /* enum stage; the results are final once it is FINISHED */
	int fd, error;
	bool direct;
	uint64_t begin, end, direct_bytes;
	uint64_t pos;            /* of the next byte to write */
	struct iovec *next_span; /* the first with unwritten bytes */
	struct iovec span[];
};

struct host_write_job {
	struct host_write *first, **last;
	struct host_file *file; /* of the first write; held until the job is started */
	uint64_t bytes;
};

static struct host_world *
world_of(struct host_file *f)
{
	return host_of(f->file.env);
}

/* --- huge pages */

/* Those that no worker uses now, each with a pointer to the next. */
static struct {
	pthread_mutex_t lock;
	void **first;
} spare = { .lock = PTHREAD_MUTEX_INITIALIZER };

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

static void *
take_spare(void)
{
	pthread_mutex_lock(&spare.lock);
	void **page = spare.first;
	if (page != NULL)
		spare.first = *page;
	pthread_mutex_unlock(&spare.lock);
	return page;
}

static void
put_spare(void **page)
{
	pthread_mutex_lock(&spare.lock);
	*page = spare.first;
	spare.first = page;
	pthread_mutex_unlock(&spare.lock);
}

/* --- on a worker */

/* Passes over the next len bytes, and copies them unless to is NULL. */
static void
consume(struct host_write *w, uint8_t *to, uint64_t len)
{
	for (uint64_t done = 0, n; done < len; done += n) {
		struct iovec *s = w->next_span;
		n = (uint64_t)rk_min(s->iov_len, len - done);
		if (to != NULL)
			memcpy(to + done, s->iov_base, n);
		*s = (struct iovec){ (char *)s->iov_base + n, s->iov_len - n };
		w->next_span += s->iov_len == 0;
	}
	w->pos += len;
}

/* Writes through the page cache up to end. Returns an errno, or 0. */
static int
write_cached(struct host_write *w, uint64_t end)
{
	while (w->pos < end) {
		struct iovec *last = w->next_span;
		uint64_t len = last->iov_len;
		while (len < end - w->pos)
			len += (++last)->iov_len;
		size_t beyond = len - (end - w->pos);
		last->iov_len -= beyond;
		ssize_t n = pwritev(w->fd, w->next_span, (int)(last - w->next_span) + 1, (off_t)w->pos);
		last->iov_len += beyond;
		if (n < 0 && errno != EINTR)
			return errno;
		consume(w, NULL, (uint64_t)rk_max(n, 0));
	}
	return 0;
}

/* The size of the blocks that can be written directly; 0: none can. A preallocated file has cached pages of zeros. */
static uint64_t
direct_block(const struct host_write *w)
{
	struct statfs fs;
	struct stat st;

	if (fstatfs(w->fd, &fs) != 0 || (fs.f_type != EXT4_SUPER_MAGIC && fs.f_type != XFS_SUPER_MAGIC)
	    || fstat(w->fd, &st) != 0 || (uint64_t)st.st_size != w->pos)
		return 0;
	return (uint64_t)rk_max(rk_max(fs.f_bsize, getpagesize()), RK_BLOCK);
}

/* Writes up to the last whole block, or less if the kernel refuses that. Returns an errno, or 0. */
static int
write_direct(struct host_write *w)
{
	uint64_t block = direct_block(w), end = block == 0 ? 0 : w->end / block * block;
	int fd = end < w->pos + block || block == 0 ? -1 : host_fd_open_direct(w->fd, O_WRONLY);

	if (fd < 0)
		return 0;
	uint8_t *page = take_spare();
	int error = write_cached(w, (w->pos + block - 1) / block * block);
	/* Cached bytes go first. Otherwise a power failure would leave a hole that looks like damage. */
	if (w->pos > 0)
		(void)sync_file_range(w->fd, 0, (off64_t)w->pos, SYNC_FILE_RANGE_WRITE);
	while (error == 0 && w->pos < end && (page != NULL || (page = page_new()) != NULL)) {
		uint64_t pos = w->pos;
		uint32_t len = (uint32_t)rk_min(end - pos, RK_HUGE_PAGE);
		consume(w, page, len);
		error = host_fd_write(fd, pos, page, len);
		w->direct_bytes += error == 0 ? len : 0;
		if (error == EINVAL || error == ENOMEM || error == EAGAIN)
			error = host_fd_write(w->fd, pos, page, len);
	}
	if (page != NULL)
		put_spare((void **)page);
	close(fd);
	return error;
}

static void
run_job(void *arg)
{
	for (struct host_write *w = ((struct host_write_job *)arg)->first; w != NULL; w = w->next) {
		int queued = QUEUED;
		if (!atomic_compare_exchange_strong(&w->stage, &queued, RUNNING))
			continue;
		if ((w->error = host_fault_wait(w->error)) == 0 && w->direct)
			w->error = write_direct(w);
		if (w->error == 0)
			w->error = write_cached(w, w->end);
		atomic_store(&w->stage, FINISHED);
	}
}

/* --- on the core thread */

static bool
begin(struct rk_file *file)
{
	struct host_file *f = host_file_of(file);
	struct host_files *files = &world_of(f)->files;

	rk_assert(f->how != RK_OPEN_READ);
	if (f->broken || f->name->has_tail || files->tails >= files->max / 2 || host_file_warm_fd(f) != RK_OK)
		return false;
	host_file_pin(f); /* the buffers must be able to go to the page cache at any time */
	f->name->has_tail = true;
	files->tails++;
	return true;
}

static enum rk_err
take_result(struct host_write *w)
{
	struct host_file *f = w->file;

	w->done = NULL;
	f->write = NULL;
	f->dirty = true;
	if (atomic_load(&w->stage) != FINISHED)
		return RK_NOT_FOUND;
	if (w->error != 0)
		return host_file_fail(f, w->error, "write");
	world_of(f)->direct_bytes += w->direct_bytes;
	world_of(f)->buffered_bytes += w->end - w->begin;
	if (w->direct_bytes == 0)
		host_writeback_note(f, w->begin, (uint32_t)(w->end - w->begin));
	return RK_OK;
}

static void
on_job_done(void *arg, enum rk_err err)
{
	struct host_write_job *job = arg;

	for (struct host_write *w = job->first, *next; w != NULL; w = next) {
		rk_done *done = w->done;
		next = w->next;
		if (done != NULL) {
			err = take_result(w);
			if (!world_of(w->file)->ending)
				done(w->arg, err);
		}
		rk_mem_put(w);
	}
	rk_mem_put(job);
}

static void
start_job(struct host_write_job **slot)
{
	struct host_write_job *job = *slot;

	*slot = NULL;
	world_of(job->file)->files.write_jobs--;
	host_file_job(job->file, run_job, on_job_done, job);
	host_file_drop(&job->file->file);
}

void
host_writes_start(struct host_world *w)
{
	for (uint32_t i = 0; w->files.write_jobs > 0; i++)
		if (w->write_job[i] != NULL)
			start_job(&w->write_job[i]);
}

static void
submit(struct rk_file *file, uint64_t pos, const struct rk_str *span, uint32_t count, bool direct, rk_done *done,
    void *arg)
{
	struct host_file *f = host_file_of(file);
	struct host_write *w = rk_mem_grow(NULL, sizeof *w + count * sizeof w->span[0]);
	struct host_write_job **job = &world_of(f)->write_job[f->disk];

	rk_assert(f->write == NULL && count > 0 && count <= RK_WRITE_SPANS);
	*w = (struct host_write){ .file = f, .done = done, .arg = arg, .since_ms = world_of(f)->now_ms, .fd = f->fd,
		.error = host_file_fault(f, HOST_FAULT_DIRECT), .direct = direct, .begin = pos, .pos = pos, .end = pos,
		.next_span = w->span };
	for (uint32_t i = 0; i < count; i++) {
		w->span[i] = (struct iovec){ (void *)(uintptr_t)span[i].at, (size_t)span[i].len };
		w->end += (uint64_t)span[i].len;
	}
	f->write = w;
	if (direct && *job != NULL) /* it waits for the disk, so it shares no job */
		start_job(job);
	if (*job == NULL) {
		*job = rk_new(struct host_write_job);
		**job = (struct host_write_job){ .last = &(*job)->first, .file = f };
		host_file_hold(file);
		world_of(f)->files.write_jobs++;
	}
	*(*job)->last = w;
	(*job)->last = &w->next;
	if (((*job)->bytes += w->end - pos + WRITE_COST) >= JOB_BYTES || direct)
		start_job(job);
}

static enum rk_err
wait_for_write(struct rk_file *file, bool patient)
{
	struct host_write *w = host_file_of(file)->write;
	int queued = QUEUED;

	(void)atomic_compare_exchange_strong(&w->stage, &queued, CANCELLED);
	while (atomic_load(&w->stage) == RUNNING) {
		if (!patient && rk_now_ns(file->env) / 1000000 - w->since_ms >= PATIENCE_MS)
			return RK_REQUEST_TIMED_OUT;
		usleep(100);
	}
	return take_result(w);
}

static void
end(struct rk_file *file)
{
	struct host_file *f = host_file_of(file);

	if (f->write != NULL)
		(void)wait_for_write(file, true);
	f->name->has_tail = false;
	host_file_unpin(f);
	if (--world_of(f)->files.tails == 0)
		for (void *page; (page = take_spare()) != NULL;)
			page_free(page);
}

const struct rk_direct host_direct_calls = {
	.begin = begin,
	.submit = submit,
	.wait = wait_for_write,
	.end = end,
	.page_new = page_new,
	.page_free = page_free,
};
