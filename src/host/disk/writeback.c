/* writeback.c - paced writeback: see writeback.h.
 *
 * Each disk has a queue of files that are due, and at most one step on a worker, so a hung disk takes one thread and no
 * memory. Appends earn credit for twice their size, and steps spend it. Many slow partitions that become due together
 * are therefore written one after another, not in a burst. There is no timer: what remains when the appends stop is
 * left to the kernel.
 *
 * Pacing pauses during a flood of appends. The page cache absorbs a short flood faster than the disk could, and in a
 * long one the kernel soon writes continuously by itself. */
#include "src/host/disk/sync.h"
#include "src/host/disk/writeback.h"

enum { UNIT = HOST_WRITEBACK_UNIT, STEP = HOST_WRITEBACK_STEP, STEP_MAX = 2 * STEP };
enum { WINDOW_MS = 100, PAUSE_MS = 1000 };

struct host_writeback {
	struct rk_list due; /* struct host_file by unsynced.link, oldest first */
	int64_t credit_bytes;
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

static void
step_done(void *arg, enum rk_err err)
{
	struct host_writeback *b = arg;

	(void)err;
	host_file_unpin(b->file);
	host_file_drop(&b->file->file);
	b->file = NULL;
}

static uint64_t
whole_units(const struct host_unsynced *u)
{
	return u->to / UNIT * UNIT - u->from / UNIT * UNIT;
}

static void
start_step(struct host_world *w, struct host_writeback *b)
{
	struct host_file *f = rk_of(b->due.next, struct host_file, unsynced.link);
	struct host_unsynced *u = &f->unsynced;

	rk_assert(b->file == NULL && whole_units(u) > 0);
	b->file = f;
	b->fd = f->fd;
	b->pos = u->from / UNIT * UNIT;
	b->len = (uint64_t)rk_min(whole_units(u), STEP_MAX);
	b->credit_bytes = rk_max(b->credit_bytes - (int64_t)b->len, -STEP_MAX);
	u->from = b->pos + b->len;
	u->since_ms = w->now_ms;
	rk_list_del(&u->link);
	host_file_hold(&f->file);
	host_file_pin(f);
	b->task = (struct host_task){ .fn = run_step, .done = step_done, .arg = b };
	rk_list_init(&b->task.link);
	host_pool_give(host_disk_workers(f), &b->task);
}

static bool
is_due(const struct host_world *w, const struct host_unsynced *u)
{
	return whole_units(u) >= STEP
	    || (u->to - u->from >= UNIT && w->now_ms - u->since_ms >= HOST_WRITEBACK_AGE_MS);
}

static bool
is_flooded(struct host_writeback *b, int64_t now_ms, uint32_t len)
{
	if (now_ms - b->window_ms >= WINDOW_MS) {
		b->window_ms = now_ms;
		b->window_bytes = 0;
	}
	b->window_bytes += len;
	if (b->window_bytes > HOST_WRITEBACK_FLOOD)
		b->paused_until_ms = now_ms + PAUSE_MS;
	return now_ms < b->paused_until_ms;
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

	if (pos != u->to || u->from == u->to) {
		rk_list_del(&u->link);
		u->from = pos;
		u->since_ms = w->now_ms;
	}
	u->to = pos + len;
	if (w->ending)
		return;
	if (rk_list_empty(&u->link) && is_due(w, u))
		make_due(w, f);
	struct host_writeback *b = w->writeback[f->disk];
	if (b == NULL || is_flooded(b, w->now_ms, len))
		return;
	b->credit_bytes = rk_min(b->credit_bytes + 2 * (int64_t)len, STEP);
	if (b->file == NULL && b->credit_bytes > 0 && !rk_list_empty(&b->due))
		start_step(w, b);
}

/* The first unit is left alone, because a batch's header is written last. If the disk had that page with the header
 * missing, a torn sync would look like damage. */
void
host_writeback_request(struct rk_file *file)
{
	struct host_file *f = rk_of(file, struct host_file, file);
	struct host_world *w = host_of(file->env);
	struct host_unsynced *u = &f->unsynced;

	if (w->ending || !rk_list_empty(&u->link) || whole_units(u) <= UNIT)
		return;
	u->from = u->from / UNIT * UNIT + UNIT;
	make_due(w, f);
	struct host_writeback *b = w->writeback[f->disk];
	if (b->file == NULL && w->now_ms >= b->paused_until_ms)
		start_step(w, b);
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
