/* tail.c - the tails of files: see tail.h. */
#include "base/direct/tail.h"
#include "base/direct/buffer.h"
#include "base/list.h"
#include "base/mem.h"

enum {
	WRITE_BATCHES = 16, /* the longest write */
	CHUNK_COPIES = 64,  /* the longest buffer for short appends, in multiples of limits.copied */
	SHARES = 8,         /* of a period or of the waiting bytes; writes start together for one share */
};

const struct rk_tail_limits rk_tail_defaults = { .copied = 1024, .block = 64 << 10, .batch = 512 << 10, .keep = 8 << 20,
	.busy = 512 << 10, .period_ms = 1000 };

enum state { WAITING, WRITING, WRITTEN, DISK_FULL, STATES };

struct rk_tail_pool {
	struct rk_env *env;
	struct rk_tail_limits limits;
	int64_t bytes;
	struct rk_list list[STATES]; /* of the tails in that state, ordered by since_ms */
	int64_t waiting_bytes;       /* that no write has taken */
	uint32_t direct_tails;
};

/* The bytes of a file from pos up to the next extent. */
struct extent {
	uint64_t pos;
	const uint8_t *at;
	struct rk_buffer *buffer; /* held */
};

/* start <= written <= taken <= end. */
struct rk_tail {
	struct rk_list in_pool;
	struct rk_tail_pool *pool;
	struct rk_file *file;
	uint64_t start, end; /* the bytes in memory */
	uint64_t written;    /* the bytes before it are in the file */
	uint64_t taken;      /* the end of the write in progress; without one, the same */
	struct extent *extent;
	uint32_t count, cap;
	uint32_t room; /* behind the last extent, in a buffer of the tail's own */
	bool direct, retiring;
	enum rk_err err;   /* of the first write that failed */
	int64_t since_ms;  /* in its list of the pool */
	int64_t wanted_ms; /* it has readers until then */
	struct {
		rk_done *done; /* NULL: no sync waits for its bytes to be written */
		void *arg;
		uint64_t end;
		enum rk_sync_group group;
	} sync;
	const struct rk_tail_owner *owner; /* NULL: abandoned */
	void *arg;
};

/* --- extents */

static bool
is_nearly_full(const struct rk_tail_pool *p)
{
	return p->env->buffered_bytes > p->bytes - p->bytes / 4;
}

static uint64_t
end_of(const struct rk_tail *t, const struct extent *x)
{
	return x + 1 < t->extent + t->count ? x[1].pos : t->end;
}

static const struct extent *
extent_at(const struct rk_tail *t, uint64_t pos)
{
	uint32_t low = 0, high = t->count - 1;

	rk_assert(t->start <= pos && pos < t->end);
	if (t->extent[high].pos <= pos)
		return &t->extent[high];
	while (high - low > 1) {
		uint32_t middle = low + (high - low) / 2;
		*(t->extent[middle].pos <= pos ? &low : &high) = middle;
	}
	return &t->extent[low];
}

/* The bytes from pos up to end, or to the end of their extent. */
static struct rk_str
span_at(const struct rk_tail *t, const struct extent *x, uint64_t pos, uint64_t end)
{
	return (struct rk_str){ (const char *)x->at + (pos - x->pos), (int32_t)(rk_min(end, end_of(t, x)) - pos) };
}

static bool
fits(const struct rk_tail_pool *p, uint32_t bytes)
{
	return p->env->buffered_bytes + bytes <= p->bytes;
}

/* Takes over a count of the buffer. */
static void
add_extent(struct rk_tail *t, struct rk_buffer *b, const uint8_t *at)
{
	b->env->buffered_bytes += b->buffered ? 0 : b->size;
	b->buffered = true;
	*(struct extent *)rk_mem_room((void **)&t->extent, t->count, &t->cap, sizeof *t->extent) =
	    (struct extent){ t->end, at, b };
	t->count++;
}

static bool
add_reference(struct rk_tail *t, struct rk_frame *frame, const uint8_t *from)
{
	if ((frame->shared == NULL || !frame->shared->buffered) && !fits(t->pool, frame->len))
		return false;
	add_extent(t, rk_frame_share(t->pool->env, frame), from);
	t->room = 0;
	return true;
}

/* The buffers for short appends grow with the tail. */
static bool
add_copy(struct rk_tail *t, const uint8_t *from, uint32_t len)
{
	uint32_t copied = t->pool->limits.copied;

	if (len > t->room) {
		uint32_t size = len >= copied ? len : (uint32_t)rk_min(copied + t->end - t->start, CHUNK_COPIES * copied);
		struct rk_buffer *b = fits(t->pool, size) ? rk_buffer_new(t->pool->env, size) : NULL;
		if (b == NULL)
			return false;
		add_extent(t, b, b->bytes);
		t->room = size;
	}
	struct rk_buffer *last = t->extent[t->count - 1].buffer;
	memcpy(last->bytes + last->size - t->room, from, len);
	t->room -= len;
	return true;
}

static void
drop_extents(struct rk_tail *t, uint32_t count)
{
	for (uint32_t i = 0; i < count; i++)
		rk_buffer_drop(t->extent[i].buffer);
	t->count -= count;
	if (t->count > 0)
		memmove(t->extent, t->extent + count, t->count * sizeof *t->extent);
	t->start = t->count > 0 ? t->extent[0].pos : t->end;
	t->room = t->count > 0 ? t->room : 0;
}

/* Written bytes are dropped, unless readers or the journal would have to get them from the disk. */
static void
recycle(struct rk_tail *t)
{
	const struct rk_tail_pool *p = t->pool;
	uint32_t keep = t->direct && !is_nearly_full(p) ? p->limits.batch / 2 : 0, count = 0;

	if (keep > 0 && rk_now(p->env) < t->wanted_ms)
		keep = rk_tail_pool_window(p);
	while (count < t->count && end_of(t, &t->extent[count]) <= t->written && end_of(t, &t->extent[count]) + keep <= t->end)
		count++;
	drop_extents(t, count);
}

/* --- writing */

static bool
is_writing(const struct rk_tail *t)
{
	return t->taken > t->written;
}

static void
enlist(struct rk_tail *t, enum state state)
{
	rk_list_del(&t->in_pool);
	rk_list_add(&t->pool->list[state], &t->in_pool);
	t->since_ms = rk_now(t->pool->env);
}

static void
take_up_to(struct rk_tail *t, uint64_t pos)
{
	t->pool->waiting_bytes -= (int64_t)(pos - t->taken);
	t->taken = pos;
}

static enum rk_err
write_rest(struct rk_tail *t)
{
	while (t->written < t->end) {
		struct rk_str s = span_at(t, extent_at(t, t->written), t->written, t->end);
		enum rk_err err = t->file->env->world->file_write(t->file, t->written, s.at, (uint32_t)s.len);
		if (err != RK_OK)
			return err;
		t->written += (uint32_t)s.len;
		take_up_to(t, t->written);
	}
	return RK_OK;
}

static void
free_tail(struct rk_tail *t)
{
	t->file->tail = NULL;
	t->file->env->world->direct->end(t->file);
	take_up_to(t, t->end);
	drop_extents(t, t->count);
	rk_list_del(&t->in_pool);
	t->pool->direct_tails -= t->direct;
	rk_file_drop(t->file);
	rk_mem_put(t->extent);
	rk_mem_put(t);
}

static void
start_sync(struct rk_tail *t)
{
	rk_done *done = t->sync.done;

	t->sync.done = NULL;
	rk_file_sync_written(t->file, t->sync.group, done, t->sync.arg);
}

static void
end_with(struct rk_tail *t, enum rk_err err)
{
	const struct rk_tail_owner *owner = t->owner;
	void *arg = t->arg;

	if (t->sync.done != NULL)
		start_sync(t);
	free_tail(t);
	if (owner != NULL)
		owner->ended(arg, err);
}

/* Even after an error the page cache gets the bytes if it can, because durable ones among them are still served. */
static enum rk_err
finish(struct rk_tail *t)
{
	enum rk_tail_full next = RK_TAIL_GIVE_UP;
	enum rk_err err;

	rk_assert(!is_writing(t));
	do
		err = write_rest(t);
	while (err == RK_NO_SPACE && t->owner != NULL && (next = t->owner->full(t->arg)) == RK_TAIL_RETRY);
	err = t->err != RK_OK ? t->err : err;
	if (err == RK_NO_SPACE && next == RK_TAIL_WAIT) {
		enlist(t, DISK_FULL);
		return err;
	}
	end_with(t, err);
	return err == RK_OK ? RK_OK : RK_KAFKA_STORAGE_ERROR;
}

/* Takes the result of the write. After an error the tail ends, which writes the bytes again. */
static void
write_over(struct rk_tail *t, enum rk_err err)
{
	rk_assert(is_writing(t));
	if (err == RK_OK)
		t->written = t->taken;
	take_up_to(t, t->written);
	t->retiring |= err != RK_OK;
	if (err == RK_KAFKA_STORAGE_ERROR)
		t->err = err;
}

static void on_written(void *, enum rk_err);

/* If the disk does not keep up with direct writes, the page cache takes the backlog. */
static void
start_write(struct rk_tail *t, bool all)
{
	const struct rk_tail_limits *limits = &t->pool->limits;
	bool direct = t->direct && !is_nearly_full(t->pool) && (int64_t)(t->end - t->written) <= t->pool->bytes / 4;
	uint64_t end = (uint64_t)rk_min(t->end, t->written + WRITE_BATCHES * limits->batch), pos = t->written;
	struct rk_str span[RK_WRITE_SPANS];
	uint32_t count = 0;

	rk_assert(!is_writing(t) && t->written < t->end);
	if (direct && (!all || end < t->end) && end - end % limits->block > pos)
		end -= end % limits->block;
	for (const struct extent *x = extent_at(t, pos); pos < end && count < RK_WRITE_SPANS; x++) {
		span[count] = span_at(t, x, pos, direct ? end : t->end);
		pos += (uint32_t)span[count++].len;
	}
	take_up_to(t, pos);
	enlist(t, WRITING);
	t->file->env->world->direct->submit(t->file, t->written, span, count, direct, on_written, t);
}

static void
on_written(void *arg, enum rk_err err)
{
	struct rk_tail *t = arg;

	write_over(t, err);
	if (t->sync.done != NULL && t->sync.end <= t->written)
		start_sync(t);
	recycle(t);
	if (t->retiring || t->count == 0)
		(void)finish(t);
	else if (t->sync.done != NULL || t->end - t->written >= t->pool->limits.batch)
		start_write(t, t->sync.done != NULL);
	else
		enlist(t, t->written < t->end ? WAITING : WRITTEN);
}

/* --- a file's tail */

bool
rk_tail_begin(struct rk_tail_pool *p, struct rk_file *f, uint64_t pos, bool direct, const struct rk_tail_owner *owner,
    void *arg)
{
	rk_assert(f->tail == NULL && f->env == p->env);
	if (is_nearly_full(p) || !f->env->world->direct->begin(f))
		return false;
	struct rk_tail *t = f->tail = rk_new(struct rk_tail);
	*t = (struct rk_tail){ .pool = p, .file = f, .start = pos, .written = pos, .taken = pos, .end = pos, .direct = direct,
		.owner = owner, .arg = arg };
	rk_file_hold(f);
	rk_list_init(&t->in_pool);
	enlist(t, WRITTEN);
	p->direct_tails += direct;
	return true;
}

bool
rk_tail_append(struct rk_tail *t, uint64_t pos, const void *from, uint32_t len)
{
	struct rk_tail_pool *p = t->pool;
	struct rk_frame *frame = p->env->frame;
	bool in_frame = frame != NULL && (uintptr_t)from - (uintptr_t)frame->bytes < frame->len;

	rk_assert(pos == t->end && len > 0);
	if ((t->retiring && !is_writing(t)) || (int64_t)(t->end - t->written) > p->bytes / 2
	    || !(in_frame && len >= p->limits.copied ? add_reference(t, frame, from) : add_copy(t, from, len)))
		return false;
	if (t->written == t->end)
		enlist(t, WAITING);
	t->end += len;
	p->waiting_bytes += len;
	if (!is_writing(t) && t->end - t->written >= p->limits.batch)
		start_write(t, len >= p->limits.batch / 2); /* a sync will follow a long append */
	return true;
}

void
rk_tail_sync(struct rk_tail *t, enum rk_sync_group group, rk_done *done, void *arg)
{
	rk_assert(t->sync.done == NULL && done != NULL);
	t->sync.done = done;
	t->sync.arg = arg;
	t->sync.end = t->end;
	t->sync.group = group;
	if (t->written == t->end)
		start_sync(t);
	else if (!is_writing(t))
		start_write(t, true);
}

void
rk_tail_retire(struct rk_tail *t)
{
	t->retiring = true;
}

void
rk_tail_abandon(struct rk_tail *t)
{
	t->owner = NULL;
	t->retiring = true;
	if (!is_writing(t))
		(void)finish(t);
}

enum rk_err
rk_tail_end(struct rk_file *f, bool patient)
{
	struct rk_tail *t = f->tail;

	if (t == NULL)
		return RK_OK;
	t->retiring = true;
	if (is_writing(t)) {
		enum rk_err err = f->env->world->direct->wait(f, patient);
		rk_assert(!patient || err != RK_REQUEST_TIMED_OUT);
		if (err == RK_REQUEST_TIMED_OUT)
			return err;
		write_over(t, err);
	}
	return finish(t);
}

void
rk_tail_close(struct rk_file *f)
{
	if (rk_tail_end(f, true) == RK_NO_SPACE)
		end_with(f->tail, RK_NO_SPACE);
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
	for (uint32_t done = 0; done < len;) {
		struct rk_str s = span_at(t, extent_at(t, pos + done), pos + done, pos + len);
		memcpy((uint8_t *)to + done, s.at, (size_t)s.len);
		done += (uint32_t)s.len;
	}
}

void
rk_tail_wanted(struct rk_tail *t)
{
	t->wanted_ms = rk_now(t->pool->env) + 10 * t->pool->limits.period_ms;
}

void
rk_tail_preload(const struct rk_tail *t, int depth)
{
	if (depth == 0)
		rk_preload(t, sizeof *t);
	else if (t->count > 0)
		rk_preload(&t->extent[t->count - 1], 2 * sizeof *t->extent);
}

void
rk_tail_piece(struct rk_tail *t, uint64_t pos, uint32_t len, struct rk_piece *piece)
{
	const struct extent *x = extent_at(t, pos);
	struct rk_str s = span_at(t, x, pos, pos + len);

	rk_assert(pos + len <= t->end);
	*piece = (struct rk_piece){ .kind = RK_BUFFER, .len = (uint32_t)s.len,
		.u.held = { (const uint8_t *)s.at, x->buffer } };
	rk_buffer_hold(x->buffer);
}

/* --- the pool */

struct rk_tail_pool *
rk_tail_pool_new(struct rk_env *e, int64_t bytes, const struct rk_tail_limits *limits)
{
	bytes = e->budget.limit > 0 ? rk_min(bytes, e->budget.limit / 8) : bytes;
	if (e->world->direct == NULL || bytes == 0 || bytes < 2 * limits->batch)
		return NULL;
	rk_assert(limits->copied > 0 && limits->block > 0 && limits->period_ms > 0);
	struct rk_tail_pool *p = rk_new(struct rk_tail_pool);
	*p = (struct rk_tail_pool){ .env = e, .limits = *limits, .bytes = bytes };
	for (int state = 0; state < STATES; state++)
		rk_list_init(&p->list[state]);
	return p;
}

/* NULL: no tail is in that state. */
static struct rk_tail *
oldest(const struct rk_tail_pool *p, enum state state)
{
	return rk_list_empty(&p->list[state]) ? NULL : rk_of(p->list[state].next, struct rk_tail, in_pool);
}

void
rk_tail_pool_free(struct rk_tail_pool *p)
{
	if (p == NULL)
		return;
	for (int state = 0; state < STATES; state++)
		while (oldest(p, state) != NULL)
			free_tail(oldest(p, state));
	rk_assert(p->waiting_bytes == 0);
	rk_mem_put(p);
}

const struct rk_tail_limits *
rk_tail_pool_limits(const struct rk_tail_pool *p)
{
	return &p->limits;
}

int64_t
rk_tail_pool_bytes(const struct rk_tail_pool *p)
{
	return p->bytes;
}

uint32_t
rk_tail_pool_window(const struct rk_tail_pool *p)
{
	return (uint32_t)rk_min(p->limits.keep, p->bytes / 3 / rk_max(p->direct_tails, 1));
}

static int64_t
due_ms(const struct rk_tail_pool *p, enum state state)
{
	return oldest(p, state) == NULL ? INT64_MAX : oldest(p, state)->since_ms + p->limits.period_ms;
}

/* Frames can take much more memory than the bytes that wait in them, so a pool that is nearly full writes all. */
int64_t
rk_tail_pool_flush(struct rk_tail_pool *p)
{
	if (p == NULL)
		return INT64_MAX;
	int64_t now_ms = rk_now(p->env), most = is_nearly_full(p) ? 0 : p->bytes / 4;
	if (p->waiting_bytes > most || now_ms >= due_ms(p, WAITING))
		while (oldest(p, WAITING) != NULL && (p->waiting_bytes > most - most / SHARES
		    || now_ms + p->limits.period_ms / SHARES >= due_ms(p, WAITING)))
			start_write(oldest(p, WAITING), true);
	while (oldest(p, WRITTEN) != NULL && (most == 0 || now_ms >= due_ms(p, WRITTEN)))
		(void)finish(oldest(p, WRITTEN));
	while (now_ms >= due_ms(p, DISK_FULL))
		(void)finish(oldest(p, DISK_FULL));
	return rk_min(rk_min(due_ms(p, WAITING), due_ms(p, WRITTEN)), due_ms(p, DISK_FULL));
}
