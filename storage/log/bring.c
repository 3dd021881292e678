/* bring.c - what a read needs and memory does not have: it is read on a worker, and the reader comes again.
 *
 * Where an offset lies is mostly known (log_read.c: the last batches). Else indexes are searched, in haste: a read
 * that would wait for the disk is not done, but named (struct rk_lack). The reader is told RK_NOT_AT_HAND, a
 * worker reads those bytes, and the search is made again, until all that it needs is in memory. What it finds is
 * kept for the next reader of that offset, and the log's watcher hears of it. Each log remembers the last
 * ST_BROUGHT places: so many readers at different ones get on at the same time, others the next time.
 *
 * A log that was not used yet is the exception: its folder is read by the core's thread. */
#include "storage/log/log_in.h"
#include "base/compute/compute.h"
#include "base/mem.h"

/* What was brought of this offset; NULL: nothing. */
static struct st_brought *
brought(struct st_hot *h, int64_t offset)
{
	uint32_t n = rk_min(h->brought_count, ST_BROUGHT);

	for (uint32_t i = 0; i < n; i++)
		if (h->brought[i].offset == offset)
			return &h->brought[i];
	return NULL;
}

bool
st_log_brought_place(const struct st_log *l, int64_t offset, struct st_place *to)
{
	const struct st_brought *b = brought(l->hot, offset);

	rk_assert(l->magic == ST_LOG_MAGIC && offset >= 0);
	if (b == NULL || b->segment < 0)
		return false;
	uint32_t seg = st_log_floor(l, b->segment);
	if (l->hot->seg[seg].base != b->segment)
		return false;
	*to = (struct st_place){seg, b->pos, b->len, b->epoch, b->base};
	return true;
}

/* --- waiting */
static void
work(void *arg)
{
	(void)arg;
}

static void
came(void *arg, enum rk_err err)
{
	struct st_bring *b = arg;

	(void)err; /* who reads will meet it */
	if (b->lack.file != NULL)
		rk_file_drop(b->lack.file);
	b->lack = (struct rk_lack){0};
	b->again(b);
}

static void
enlist(struct st_bring *b)
{
	rk_assert(b->log != NULL && b->log->magic == ST_LOG_MAGIC);
	if (rk_list_empty(&b->in))
		rk_list_add(&b->log->brings, &b->in);
}

void
st_bring_wait(struct st_bring *b)
{
	struct rk_env *e = st_log_env(b->log);

	enlist(b);
	b->rounds += b->lack.file != NULL;
	if (b->lack.file != NULL && e->world->file_bring != NULL)
		e->world->file_bring(b->lack.file, b->lack.pos, b->lack.len, came, b);
	else
		rk_work(e, 0, work, came, b);
}

void
st_bring_work(struct st_bring *b, struct rk_task *task)
{
	enlist(b);
	rk_assert(b->lack.file == NULL);
	task->done = came;
	task->arg = b;
	rk_compute(st_log_env(b->log), task);
}

void
st_bring_job(struct st_bring *b, uint32_t lane, rk_job *job)
{
	enlist(b);
	rk_work(st_log_env(b->log), lane, job, came, b);
}

void
st_bring_lack(struct st_log *l, struct rk_lack lack)
{
	rk_assert(lack.file != NULL);
	rk_list_each(&l->brings, m) {
		const struct st_bring *b = rk_of(m, struct st_bring, in);
		if (b->again == st_bring_tell && b->lack.file == lack.file && b->lack.pos == lack.pos) {
			rk_file_drop(lack.file);
			return;
		}
	}
	struct st_bring *b = rk_new(struct st_bring);
	*b = (struct st_bring){ .log = l, .offset = -1, .lack = lack, .again = st_bring_tell, .drop = st_bring_free };
	rk_list_init(&b->in);
	st_bring_wait(b);
}

void
st_bring_tell(struct st_bring *b)
{
	struct st_log *l = b->log;

	rk_list_del(&b->in);
	rk_mem_put(b);
	if (l == NULL)
		return;
	rk_assert(l->magic == ST_LOG_MAGIC);
	l->news = true;
	if (l->on_stable != NULL)
		l->on_stable(l->on_stable_arg, l);
}

void
st_bring_free(struct st_bring *b)
{
	rk_mem_put(b);
}

/* --- readers of an offset */
/* Finds out where offset lies and keeps it. RK_NOT_AT_HAND: not without waiting; lack says for what. */
static enum rk_err
look(struct st_log *l, int64_t offset, struct rk_lack *lack, bool patient)
{
	struct st_place p;
	struct st_brought found = {.offset = offset, .segment = -1}; /* an error is the reader's to meet */

	rk_assert(lack->file == NULL);
	if (st_log_broken(l) || offset < l->start || offset >= l->end || st_log_warm(l) != RK_OK)
		return RK_OK;
	st_log_env(l)->haste = patient ? NULL : lack;
	enum rk_err err = st_log_place(l, offset, &p);
	st_log_env(l)->haste = NULL;
	if (err == RK_NOT_AT_HAND)
		return err;
	if (err == RK_OK && p.len > 0)
		found = (struct st_brought){offset, l->hot->seg[p.seg].base, p.pos, p.len, p.base, p.epoch};
	l->hot->brought[l->hot->brought_count++ % ST_BROUGHT] = found;
	return RK_OK;
}

static void
look_again(struct st_bring *b)
{
	struct st_log *l = b->log;

	if (l != NULL && look(l, b->offset, &b->lack, st_bring_patient(b)) == RK_NOT_AT_HAND) {
		st_bring_wait(b);
		return;
	}
	st_bring_tell(b);
}

bool
st_log_at_hand(struct st_log *l, int64_t offset)
{
	const struct rk_world *world = st_log_env(l)->world;
	struct rk_lack lack = {0};
	struct st_place p;

	rk_assert(l->magic == ST_LOG_MAGIC);
	if (st_log_is_remote(l, offset))
		return st_log_remote_ready(l, offset, NULL) != RK_NOT_AT_HAND;
	if (world->cold == NULL || offset < l->start || offset >= l->end || st_log_broken(l))
		return true;
	if (l->hot != NULL && (st_log_recent(l, offset, &p) || brought(l->hot, offset) != NULL))
		return true;
	rk_list_each(&l->brings, m)
		if (rk_of(m, struct st_bring, in)->offset == offset)
			return false;
	bool unlisted = l->hot == NULL && world->cold(st_log_env(l), NULL, 0, 0);
	if (!unlisted && look(l, offset, &lack, false) != RK_NOT_AT_HAND)
		return true;
	struct st_bring *b = rk_new(struct st_bring);
	*b = (struct st_bring){.log = l, .offset = offset, .lack = lack, .again = look_again, .drop = st_bring_free};
	rk_list_init(&b->in);
	st_bring_wait(b);
	return false;
}

bool
st_log_news(struct st_log *l)
{
	bool news = l->news;

	rk_assert(l->magic == ST_LOG_MAGIC);
	l->news = false;
	return news;
}

/* --- appends */
bool
st_log_end_is_cold(const struct st_log *l)
{
	struct rk_env *e = st_log_env(l);
	const struct st_segment *s = l->hot == NULL || st_log_broken(l) ? NULL : st_log_active(l);

	return s != NULL && !s->dirty && s->log != NULL && s->bytes % RK_BLOCK != 0 && !st_tail_in_use(l)
	    && !st_tail_may_begin(l) && e->world->cold != NULL && e->world->cold(e, s->log, s->bytes - 1, 1);
}

void
st_log_prefetch_end(const struct st_log *l)
{
	rk_file_warm(st_log_active(l)->log, st_log_active(l)->bytes - 1, 1);
}

/* --- the end of a log */
void
st_log_bring_over(struct st_log *l)
{
	while (!rk_list_empty(&l->brings)) {
		struct st_bring *b = rk_of(l->brings.next, struct st_bring, in);
		rk_assert(b->log == l);
		b->log = NULL;
		rk_list_del(&b->in);
		rk_list_add(&l->dir->brings, &b->in);
	}
}

void
st_brings_free(struct st_dir *d)
{
	rk_assert(d->magic == ST_DIR_MAGIC);
	while (!rk_list_empty(&d->brings)) {
		struct st_bring *b = rk_of(d->brings.next, struct st_bring, in);
		rk_assert(b->log == NULL);
		rk_list_del(&b->in);
		if (b->lack.file != NULL)
			rk_file_drop(b->lack.file);
		b->drop(b);
	}
}
