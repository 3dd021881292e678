/* tail.c - the tails of files: see tail.h. */
#include "base/direct/tail.h"
#include "base/direct/buffer.h"
#include "base/list.h"
#include "base/mem.h"

enum {
	SLOTS = 256,     /* buffers of one tail */
	MIN_BUFFERS = 4, /* of the pool for each tail */
};

const struct rk_tail_limits rk_tail_defaults = { .buffer = 256 << 10, .slab = RK_HUGE_PAGE, .batch = 512 << 10,
	.keep = 8 << 20, .reserve = 32 << 20, .busy = 512 << 10, .period_ms = 1000 };

struct rk_tail_pool {
	struct rk_env *env;
	struct rk_tail_limits limits;
	struct rk_list tails;
	uint32_t tail_count;
	struct rk_buffers *buffers;
	int64_t due_ms;
};

/* start <= written <= end <= reserved. */
struct rk_tail {
	struct rk_list in_pool;
	struct rk_tail_pool *pool;
	struct rk_file *file;
	uint32_t block;
	uint64_t start, end; /* the bytes in the buffers */
	uint64_t written;    /* the bytes before it are in the file */
	uint64_t writing;    /* the end of the direct write in progress; 0: none */
	uint64_t reserved, max_size;
	uint64_t period_start; /* end at the last tick */
	bool young;            /* it began after the last tick */
	bool retiring;
	enum rk_err err; /* of the first write that failed */
	int64_t wanted_ms; /* it has readers until then */
	struct {
		rk_done *done; /* NULL: no sync waits for its bytes to be written */
		void *arg;
		uint64_t end;
	} sync;
	rk_tail_ended *ended; /* NULL: abandoned */
	void *arg;
	struct rk_buffer *slot[SLOTS]; /* by position / buffer size, modulo SLOTS */
};

/* --- buffers */

static bool
is_nearly_full(const struct rk_tail_pool *p)
{
	return (uint64_t)p->buffers->used * 8 > (uint64_t)p->buffers->capacity * 7;
}

static uint32_t
slot_of(const struct rk_tail *t, uint64_t pos)
{
	return (uint32_t)(pos / t->pool->limits.buffer % SLOTS);
}

/* The bytes from pos up to end, or to the end of their buffer. */
static uint8_t *
span_at(const struct rk_tail *t, uint64_t pos, uint64_t end, uint32_t *len)
{
	uint32_t size = t->pool->limits.buffer, at = (uint32_t)(pos % size);

	rk_assert(t->start <= pos && pos < end && t->slot[slot_of(t, pos)] != NULL);
	*len = (uint32_t)rk_min(size - at, (int64_t)(end - pos));
	return t->slot[slot_of(t, pos)]->bytes + at;
}

/* Provides buffers for the bytes from t->end up to end. Those that it got stay with the tail in any case. */
static bool
make_room(struct rk_tail *t, uint64_t end)
{
	uint32_t size = t->pool->limits.buffer;

	if (end / size - t->start / size >= SLOTS)
		return false;
	for (uint64_t pos = t->end - t->end % size; pos < end; pos += size) {
		struct rk_buffer **slot = &t->slot[slot_of(t, pos)];
		if (*slot == NULL && (*slot = rk_buffer_take(t->pool->buffers)) == NULL)
			return false;
	}
	return true;
}

static uint64_t
block_start(const struct rk_tail *t, uint64_t pos)
{
	return pos - pos % t->block;
}

/* Returns written buffers to the pool, except those that readers or the journal may still ask for. */
static void
recycle(struct rk_tail *t)
{
	uint32_t size = t->pool->limits.buffer;
	uint32_t keep = rk_now(t->pool->env) < t->wanted_ms ? rk_tail_pool_window(t->pool) : size;

	for (uint64_t next; (next = t->start - t->start % size + size) <= t->written && next + keep <= t->end;) {
		rk_buffer_drop(t->slot[slot_of(t, t->start)]);
		t->slot[slot_of(t, t->start)] = NULL;
		t->start = next;
	}
}

/* --- writing */

static void
note_error(struct rk_tail *t, enum rk_err err)
{
	t->err = t->err != RK_OK ? t->err : err;
	t->retiring = true;
}

static bool
write_cached(struct rk_tail *t, uint64_t end)
{
	rk_assert(t->writing == 0 && end <= t->end);
	for (uint32_t len; t->written < end; t->written += len) {
		const uint8_t *from = span_at(t, t->written, end, &len);
		enum rk_err err = t->file->env->world->file_write(t->file, t->written, from, len);
		if (err != RK_OK) {
			note_error(t, err);
			return false;
		}
	}
	return true;
}

static void
free_tail(struct rk_tail *t)
{
	for (uint32_t i = 0; i < SLOTS; i++)
		if (t->slot[i] != NULL)
			rk_buffer_drop(t->slot[i]);
	rk_list_del(&t->in_pool);
	t->pool->tail_count--;
	t->file->tail = NULL;
	t->file->env->world->direct->end(t->file);
	rk_file_drop(t->file);
	rk_mem_put(t);
}

static void
start_sync(struct rk_tail *t)
{
	rk_done *done = t->sync.done;

	t->sync.done = NULL;
	t->file->env->world->file_sync(t->file, done, t->sync.arg);
}

/* Even after an error the page cache gets the bytes if it can, because durable ones among them are still served. */
static enum rk_err
finish(struct rk_tail *t)
{
	rk_tail_ended *ended = t->ended;
	void *arg = t->arg;

	(void)write_cached(t, t->end);
	enum rk_err err = t->err;
	if (t->sync.done != NULL)
		start_sync(t);
	free_tail(t);
	if (ended != NULL)
		ended(arg, err);
	return err == RK_OK ? RK_OK : RK_KAFKA_STORAGE_ERROR;
}

/* Takes the result of the direct write. Unless the disk has failed, the page cache is tried instead. */
static void
write_over(struct rk_tail *t, enum rk_err err)
{
	rk_assert(t->writing > t->written);
	if (err == RK_OK)
		t->written = t->writing;
	else
		note_error(t, err == RK_KAFKA_STORAGE_ERROR ? err : RK_OK);
	t->writing = 0;
}

static bool
reserve(struct rk_tail *t)
{
	uint32_t ahead = t->pool->limits.reserve;
	uint64_t to = (uint64_t)rk_min((int64_t)(t->end + ahead), (int64_t)t->max_size);

	rk_assert(t->writing == 0);
	if (t->reserved - t->end >= ahead / 2 || to <= t->reserved)
		return true;
	if (!t->file->env->world->direct->reserve(t->file, t->reserved, to - t->reserved))
		return false;
	t->reserved = to;
	return true;
}

static void on_written(void *, enum rk_err);

/* A block that was begun in the page cache is completed there, so that a direct write never has to wait for it. */
static void
write_if_due(struct rk_tail *t, bool urgent)
{
	uint64_t pos = block_start(t, t->written + t->block - 1), end = block_start(t, t->end);
	struct rk_str span[RK_DIRECT_SPANS];
	uint32_t count = 0, len;

	if (t->writing != 0 || t->retiring || pos >= end || (!urgent && end - pos < t->pool->limits.batch)
	    || !write_cached(t, pos))
		return;
	for (t->writing = pos; t->writing < end && count < RK_DIRECT_SPANS; t->writing += len) {
		span[count].at = (const char *)span_at(t, t->writing, end, &len);
		span[count++].len = (int32_t)len;
	}
	rk_assert(t->writing <= t->reserved);
	t->file->env->world->direct->submit(t->file, pos, span, count, on_written, t);
}

/* The next step while no write is in progress. It may end the tail. */
static void
advance(struct rk_tail *t)
{
	rk_assert(t->writing == 0);
	if (t->sync.done != NULL && t->sync.end < t->written + 2 * t->block && write_cached(t, t->sync.end))
		start_sync(t);
	recycle(t);
	t->retiring = t->retiring || !reserve(t);
	write_if_due(t, t->sync.done != NULL);
	rk_assert(t->sync.done == NULL || t->writing != 0 || t->retiring);
	if (t->retiring)
		(void)finish(t);
}

/* If the disk does not keep up, the page cache takes over now. Later an append would have to wait for that. */
static void
on_written(void *arg, enum rk_err err)
{
	struct rk_tail *t = arg;

	write_over(t, err);
	recycle(t);
	t->retiring |= t->end - t->written > t->pool->limits.reserve / 2 || is_nearly_full(t->pool);
	advance(t);
}

/* --- a file's tail */

bool
rk_tail_begin(struct rk_tail_pool *p, struct rk_file *f, uint64_t size, uint64_t max_size, rk_tail_ended *ended,
    void *arg)
{
	const struct rk_world *world = f->env->world;
	uint64_t actual;
	uint32_t block;

	rk_assert(f->tail == NULL && f->env == p->env);
	if ((p->tail_count + 1) * MIN_BUFFERS > p->buffers->capacity || is_nearly_full(p)
	    || size + p->limits.batch > max_size || world->file_size(f, &actual) != RK_OK || actual != size
	    || (block = world->direct->begin(f)) == 0)
		return false;
	struct rk_tail *t = f->tail = rk_new(struct rk_tail);
	*t = (struct rk_tail){ .pool = p, .file = f, .block = block, .start = size, .written = size, .end = size,
		.reserved = size, .max_size = max_size, .young = true, .ended = ended, .arg = arg };
	rk_file_hold(f);
	rk_list_add(&p->tails, &t->in_pool);
	p->tail_count++;
	p->due_ms = rk_min(p->due_ms, rk_now(p->env) + p->limits.period_ms);
	if (block <= p->limits.buffer && reserve(t))
		return true;
	free_tail(t);
	return false;
}

bool
rk_tail_append(struct rk_tail *t, uint64_t pos, const void *from, uint32_t len)
{
	uint64_t end = pos + len;

	rk_assert(pos == t->end && len > 0);
	if (t->writing == 0 && (t->retiring || !reserve(t)))
		return false;
	if (end > t->reserved || !make_room(t, end))
		return false;
	for (uint32_t n; t->end < end; t->end += n) {
		uint8_t *to = span_at(t, t->end, end, &n);
		memcpy(to, (const uint8_t *)from + (t->end - pos), n);
	}
	write_if_due(t, len >= t->pool->limits.buffer); /* a sync will follow a long append */
	return true;
}

void
rk_tail_sync(struct rk_tail *t, rk_done *done, void *arg)
{
	rk_assert(t->sync.done == NULL && done != NULL);
	t->sync.done = done;
	t->sync.arg = arg;
	t->sync.end = t->end;
	if (t->writing == 0)
		advance(t);
}

void
rk_tail_retire(struct rk_tail *t)
{
	t->retiring = true;
}

void
rk_tail_abandon(struct rk_tail *t)
{
	t->ended = NULL;
	t->retiring = true;
	if (t->writing == 0)
		(void)finish(t);
}

enum rk_err
rk_tail_end(struct rk_file *f, bool patient)
{
	struct rk_tail *t = f->tail;

	if (t == NULL)
		return RK_OK;
	t->retiring = true;
	if (t->writing != 0) {
		enum rk_err err = f->env->world->direct->wait(f, patient);
		rk_assert(!patient || err != RK_REQUEST_TIMED_OUT);
		if (err == RK_REQUEST_TIMED_OUT)
			return err;
		write_over(t, err);
	}
	return finish(t);
}

void
rk_tail_trim(struct rk_file *f)
{
	const struct rk_direct *direct = f->env->world->direct;

	if (direct != NULL && direct->trim != NULL)
		direct->trim(f);
}

uint64_t
rk_tail_start(const struct rk_tail *t)
{
	return t->start;
}

uint64_t
rk_tail_size(const struct rk_tail *t)
{
	return t->end;
}

void
rk_tail_read(const struct rk_tail *t, uint64_t pos, void *to, uint32_t len)
{
	rk_assert(pos + len <= t->end);
	for (uint32_t done = 0, n; done < len; done += n) {
		const uint8_t *from = span_at(t, pos + done, pos + len, &n);
		memcpy((uint8_t *)to + done, from, n);
	}
}

void
rk_tail_wanted(struct rk_tail *t)
{
	t->wanted_ms = rk_now(t->pool->env) + 10 * t->pool->limits.period_ms;
}

void
rk_tail_piece(struct rk_tail *t, uint64_t pos, uint32_t len, struct rk_piece *piece)
{
	rk_assert(pos + len <= t->end);
	piece->kind = RK_BUFFER;
	piece->u.held.at = span_at(t, pos, pos + len, &piece->len);
	piece->u.held.buffer = t->slot[slot_of(t, pos)];
	piece->u.held.buffer->refs++;
}

/* --- the pool */

struct rk_tail_pool *
rk_tail_pool_new(struct rk_env *e, int64_t bytes, const struct rk_tail_limits *limits)
{
	int64_t slabs = (e->budget.limit > 0 ? rk_min(bytes, e->budget.limit / 8) : bytes) / limits->slab;
	uint32_t buffers = (uint32_t)rk_min(slabs * (limits->slab / limits->buffer), INT32_MAX);

	rk_assert((limits->buffer & (limits->buffer - 1)) == 0 && limits->period_ms > 0);
	if (e->world->direct == NULL || buffers < MIN_BUFFERS)
		return NULL;
	struct rk_tail_pool *p = rk_new(struct rk_tail_pool);
	*p = (struct rk_tail_pool){ .env = e, .limits = *limits, .due_ms = INT64_MAX,
		.buffers = rk_buffers_new(e, buffers, limits->buffer, limits->slab) };
	rk_list_init(&p->tails);
	return p;
}

void
rk_tail_pool_free(struct rk_tail_pool *p)
{
	if (p == NULL)
		return;
	while (!rk_list_empty(&p->tails))
		free_tail(rk_of(p->tails.next, struct rk_tail, in_pool));
	rk_buffers_free(p->buffers);
	rk_mem_put(p);
}

const struct rk_tail_limits *
rk_tail_pool_limits(const struct rk_tail_pool *p)
{
	return &p->limits;
}

uint32_t
rk_tail_pool_window(const struct rk_tail_pool *p)
{
	int64_t half = (int64_t)p->buffers->capacity * p->limits.buffer / 2;

	return (uint32_t)rk_min(p->limits.keep, half / rk_max(p->tail_count, 1));
}

int64_t
rk_tail_pool_due_ms(const struct rk_tail_pool *p)
{
	return p->due_ms;
}

void
rk_tail_pool_tick(struct rk_tail_pool *p)
{
	if (rk_now(p->env) < p->due_ms)
		return;
	rk_list_each_safe(&p->tails, m, next) {
		struct rk_tail *t = rk_of(m, struct rk_tail, in_pool);
		t->retiring |= !t->young && t->end - t->period_start < p->limits.busy / 2;
		t->young = false;
		t->period_start = t->end;
		if (t->retiring && t->writing == 0)
			(void)finish(t);
	}
	rk_buffers_shrink(p->buffers);
	p->due_ms = p->buffers->allocated == 0 && p->tail_count == 0 ? INT64_MAX : rk_now(p->env) + p->limits.period_ms;
}
