/* free.c - frees frames on a worker, many at a time, while network threads allocate them.
 *
 * Freeing another thread's block takes the lock of its arena, and reads its neighbours from that thread's cache. */
#include "src/host/net/porter.h"

enum { BATCH_FRAMES = 1024, BATCH_BYTES = 1 << 20 };
enum { BATCHES_MAX = 4 }; /* that workers have. Their memory is outside the budget, and workers may be busy for long */

struct host_frees {
	struct host_task task;
	struct host_crew *crew;
	uint32_t count;
	uint64_t bytes;
	void *frame[BATCH_FRAMES];
};

static void
free_all(void *arg)
{
	struct host_frees *f = arg;

	while (f->count > 0)
		rk_mem_put(f->frame[--f->count]);
}

/* A pool that stops has not run the job. */
static void
on_freed(void *arg, enum rk_err err)
{
	(void)err;
	((struct host_frees *)arg)->crew->freeing--;
	free_all(arg);
	rk_mem_put(arg);
}

void
host_frees_start(struct host_world *w)
{
	struct host_frees *f = w->crew.frees;

	w->crew.frees = NULL;
	if (f == NULL)
		return;
	f->crew = &w->crew;
	w->crew.freeing++;
	f->task = (struct host_task){ .fn = free_all, .done = on_freed, .arg = f };
	rk_list_init(&f->task.link);
	host_pool_give(&w->pool, &f->task);
}

void
host_frame_free(struct rk_env *e, void *frame, uint32_t len)
{
	struct host_world *w = host_of(e);

	if (w->crew.lent == 0 || w->crew.freeing >= BATCHES_MAX || w->ending) {
		rk_mem_put(frame);
		return;
	}
	if (w->crew.frees == NULL)
		w->crew.frees = rk_new(struct host_frees);
	struct host_frees *f = w->crew.frees;
	f->frame[f->count++] = frame;
	if ((f->bytes += len) >= BATCH_BYTES || f->count == BATCH_FRAMES)
		host_frees_start(w);
}
