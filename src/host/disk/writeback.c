/* writeback.c - see writeback.h.
 *
 * A file is due when its appends pass a boundary. Each disk has a queue of such files, and at most one step on a
 * worker, so a hung disk takes one thread and no memory.
 *
 * Writeback pauses during a flood of appends. The page cache absorbs a short flood faster than the disk could, and in a
 * long one the kernel soon writes continuously by itself. */
#include "src/host/disk/sync.h"
#include "src/host/disk/writeback.h"

enum { STEP = HOST_WRITEBACK_STEP };
enum { WINDOW_MS = 100 };

struct host_writeback {
	struct rk_list due; /* struct host_file by unsynced.link, oldest first */
	int64_t window_ms, window_bytes; /* when the current window began, and what was appended in it */
	int64_t paused_until_ms;
	struct host_task task;
	struct host_file *file; /* of the step in progress, held and pinned; NULL: there is none */
	int fd;
	uint64_t pos, len;
};

/* A flag that waits would consume a writeback error, which the next fdatasync must report. */
static void
run_step(void *arg)
{
	const struct host_writeback *b = arg;

	(void)sync_file_range(b->fd, (off64_t)b->pos, (off64_t)b->len, SYNC_FILE_RANGE_WRITE);
}

/* The last boundary at or below the file's end, or 0. Boundaries differ between files, so that logs with equal rates do
 * not become due together. */
static uint64_t
boundary(const struct host_file *f)
{
	uint64_t phase = (uint64_t)f->fd * 37 * RK_BLOCK % STEP;

	return (uint64_t)rk_max(0, (int64_t)((f->unsynced.to + phase) / STEP * STEP) - (int64_t)phase);
}

static void start_step(struct host_world *, struct host_writeback *);

static void
step_done(void *arg, enum rk_err err)
{
	struct host_writeback *b = arg;
	struct host_world *w = host_of(b->file->file.env);

	(void)err;
	host_file_unpin(b->file);
	host_file_drop(&b->file->file);
	b->file = NULL;
	start_step(w, b);
}

static void
start_step(struct host_world *w, struct host_writeback *b)
{
	if (b->file != NULL || rk_list_empty(&b->due) || w->ending || w->now_ms < b->paused_until_ms)
		return;
	struct host_file *f = b->file = rk_of(b->due.next, struct host_file, unsynced.link);
	struct host_unsynced *u = &f->unsynced;
	rk_assert(boundary(f) > u->from);
	b->fd = f->fd;
	b->pos = u->from;
	b->len = boundary(f) - u->from;
	u->from += b->len;
	rk_list_del(&u->link);
	host_file_hold(&f->file);
	host_file_pin(f);
	b->task = (struct host_task){ .fn = run_step, .done = step_done, .arg = b };
	rk_list_init(&b->task.link);
	host_pool_give(host_disk_workers(f), &b->task);
}

static void
count_append(struct host_writeback *b, int64_t now_ms, uint32_t len)
{
	if (now_ms - b->window_ms >= WINDOW_MS) {
		b->window_ms = now_ms;
		b->window_bytes = 0;
	}
	b->window_bytes += len;
	if (b->window_bytes > HOST_WRITEBACK_FLOOD)
		b->paused_until_ms = b->window_ms + 2 * WINDOW_MS;
}

static void
make_due(struct host_world *w, struct host_file *f)
{
	if (w->writeback[f->disk] == NULL) {
		w->writeback[f->disk] = rk_new(struct host_writeback);
		rk_list_init(&w->writeback[f->disk]->due);
	}
	rk_list_add(&w->writeback[f->disk]->due, &f->unsynced.link);
}

void
host_writeback_note(struct host_file *f, uint64_t pos, uint32_t len)
{
	struct host_world *w = host_of(f->file.env);
	struct host_unsynced *u = &f->unsynced;

	if (pos != u->to) {
		rk_list_del(&u->link);
		u->from = pos;
	}
	u->to = pos + len;
	if (rk_list_empty(&u->link) && boundary(f) >= u->from + STEP / 2 && !w->ending)
		make_due(w, f);
	if (w->writeback[f->disk] != NULL) {
		count_append(w->writeback[f->disk], w->now_ms, len);
		start_step(w, w->writeback[f->disk]);
	}
}

void
host_writeback_forget(struct host_file *f)
{
	f->unsynced.from = f->unsynced.to;
	rk_list_del(&f->unsynced.link);
}

void
host_writeback_close(struct host_world *w)
{
	for (uint32_t i = 0; i < HOST_DISKS; i++) {
		struct host_writeback *b = w->writeback[i];
		if (b == NULL)
			continue;
		rk_assert(b->file == NULL);
		while (!rk_list_empty(&b->due))
			rk_list_del(b->due.next);
		rk_mem_put(b);
		w->writeback[i] = NULL;
	}
}
