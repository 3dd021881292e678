/* log_tail.c - when appends go through write buffers (base/direct/tail.h), and when those bypass the page cache.
 *
 * The active segment has a tail while its directory is busy and has room, and every acknowledgement waits for a sync.
 * Otherwise an append is written at once, which is quicker than waking a worker. The tail is written directly while
 * the log itself is busy, and no reader lags behind the buffers or has gone silent. */
#include "storage/log/log_in.h"
#include "base/direct/tail.h"
#include "base/logging/rare.h"

enum { AFTER_EARLY_ACK = 10, AFTER_LAG = 300, AFTER_LAST_CONSUMER = 3600 }; /* in the pool's periods */
/* A directory is busy with as many bytes as BUSY_LOGS busy logs, or with BUSY_APPENDS appends in a period. */
enum { BUSY_LOGS = 8, BUSY_APPENDS = 1000 };
enum { SPARE_POOLS = 4 }; /* the free space that buffering needs */

static int64_t
after_periods(const struct st_log *l, int64_t periods)
{
	struct rk_env *e = st_log_env(l);

	return rk_now(e) + periods * rk_tail_pool_limits(e->tails)->period_ms;
}

/* --- the directory */

/* A buffered record is acknowledged before it takes its space, so buffering stops before the disk is full. */
static bool
has_room(struct st_dir *d)
{
	struct rk_space space;

	return rk_space_of(d->env, d->path, &space) == RK_OK
	    && space.free_bytes / SPARE_POOLS >= rk_tail_pool_bytes(d->env->tails);
}

/* Another program has taken the space, or a quota has. The journal's reserve is for exactly these records, so no others
 * are accepted until all buffers have had their turn. A stop cannot wait for room. It also uses the reserve for
 * deletions, and then leaves the records to the journal. */
static enum rk_tail_full
on_full(void *arg)
{
	struct st_log *l = arg;
	struct st_buffers_dir *b = &l->dir->buffers;

	RK_RARE("journal: buffered records find the disk full");
	b->busy_until_ms = 0;
	b->full_until_ms = after_periods(l, 2);
	st_dir_refused(l->dir);
	if (st_replay_reserve_release(l->dir)) {
		b->took_reserve = true;
		return RK_TAIL_RETRY;
	}
	return !b->stopping ? RK_TAIL_WAIT : st_dir_spare(l->dir) ? RK_TAIL_RETRY : RK_TAIL_GIVE_UP;
}

static void
count_append(struct st_log *l, uint32_t len)
{
	const struct rk_tail_limits *limits = rk_tail_pool_limits(l->dir->env->tails);
	struct st_buffers_dir *b = &l->dir->buffers;
	bool busy = (b->bytes += len) >= BUSY_LOGS * (uint64_t)limits->busy || ++b->appends >= BUSY_APPENDS;

	if (!busy && rk_now(l->dir->env) < b->period_end_ms)
		return;
	b->period_end_ms = after_periods(l, 1);
	b->bytes = b->appends = 0;
	if (b->took_reserve && l->dir->journal != NULL)
		b->took_reserve = !st_ring_hold_reserve(&l->dir->journal->ring);
	b->busy_until_ms = busy && !b->took_reserve && has_room(l->dir) ? b->period_end_ms : 0;
}

/* --- direct writes */

static void
on_loaded(void *arg, enum rk_err err)
{
	(void)arg;
	(void)err;
}

/* Records that left the buffers before a consumer fetched them are read back before it returns. */
static void
load_unread(struct st_log *l)
{
	struct rk_env *e = st_log_env(l);
	const struct st_segment *s = st_log_active(l);
	uint64_t unread = rk_min(l->hot->tail.unread_bytes, 2 * (uint64_t)rk_tail_pool_window(e->tails));
	uint32_t len = (uint32_t)rk_min((uint64_t)s->bytes, rk_max(unread, l->hot->tail.missed_bytes));

	l->hot->tail.missed_bytes = 0;
	if (len > 0 && s->log != NULL && rk_now(e) < l->hot->tail.consumed_until_ms && e->world->file_bring != NULL)
		e->world->file_bring(s->log, s->bytes - len, len, on_loaded, NULL);
}

static bool
is_busy(struct st_log *l, uint32_t len)
{
	struct st_hot *h = l->hot;
	int64_t now_ms = rk_now(st_log_env(l));

	if (now_ms >= h->tail.period_end_ms) {
		h->tail.period_end_ms = after_periods(l, 1);
		h->tail.period_bytes = 0;
	}
	if (h->tail.period_bytes >= rk_tail_pool_limits(st_log_env(l)->tails)->busy)
		h->tail.busy_until_ms = after_periods(l, 2);
	h->tail.period_bytes += len;
	return now_ms < h->tail.busy_until_ms;
}

/* Consumers that have stopped will probably come back for the records that they have missed. */
static bool
is_awaited(const struct st_log *l)
{
	struct rk_env *e = st_log_env(l);

	return rk_now(e) < l->hot->tail.consumed_until_ms && l->hot->tail.unread_bytes > rk_tail_pool_window(e->tails);
}

/* If one of several consumers stops, each appended byte is consumed one time fewer. A sample is twice as long as a
 * consumer may lag, so that a change in its lag does not look the same. */
static void
sample_fan_out(struct st_log *l, uint32_t len)
{
	struct st_hot *h = l->hot;

	if (h->tail.sample_in > 2 * (uint64_t)rk_tail_pool_window(st_log_env(l)->tails)) {
		uint64_t fan_out = (h->tail.sample_out + h->tail.sample_in / 2) / h->tail.sample_in;
		if (fan_out < h->tail.fan_out) {
			h->tail.missed_bytes = h->tail.direct ? 2 * h->tail.sample_in : 0;
			h->tail.lags_until_ms = after_periods(l, AFTER_LAG);
		}
		h->tail.fan_out = fan_out;
		h->tail.sample_in = h->tail.sample_out = 0;
	}
	h->tail.sample_in += len;
}

static bool
wants_direct(struct st_log *l, uint32_t len)
{
	sample_fan_out(l, len);
	bool wants = is_busy(l, len) && rk_now(st_log_env(l)) >= l->hot->tail.lags_until_ms && !is_awaited(l)
	    && !l->entry->preallocated; /* a batch that ends at a block and goes on in zeros would look damaged */

	l->hot->tail.unread_bytes += len;
	return wants;
}

/* --- a log's tail */

/* Acknowledged records that the segment lacks now are in the journal, which a broken log does not release. */
static void
ended(void *arg, enum rk_err err)
{
	struct st_log *l = arg;

	if (err == RK_OK && l->hot->tail.direct)
		load_unread(l);
	l->hot->tail.direct = false;
	if (err != RK_OK && !st_log_broken(l))
		st_log_break(l, "buffered records could not be written", err);
}

static const struct rk_tail_owner owner = { on_full, ended };

bool
st_tail_may_begin(const struct st_log *l)
{
	int64_t now_ms = rk_now(st_log_env(l));

	return now_ms < l->dir->buffers.busy_until_ms && now_ms >= l->tail_after_ms && !l->rules->cached
	    && l->hot->unverified == NULL && (l->sync == NULL || l->sync->verify == NULL) && !st_log_is_future(l);
}

enum rk_err
st_tail_append(struct st_log *l, const uint8_t *batches, uint32_t len)
{
	struct rk_tail_pool *pool = st_log_env(l)->tails;
	struct st_segment *s = st_log_active(l);

	rk_assert(s->log != NULL);
	if (pool == NULL)
		return RK_NOT_FOUND;
	if (rk_now(st_log_env(l)) < l->dir->buffers.full_until_ms)
		return RK_NO_SPACE;
	count_append(l, len);
	bool direct = wants_direct(l, len), wanted = st_tail_may_begin(l);
	if (s->log->tail != NULL && (!wanted || direct != l->hot->tail.direct))
		rk_tail_retire(s->log->tail);
	if (s->log->tail == NULL && wanted && rk_tail_begin(pool, s->log, s->bytes, direct, &owner, l))
		l->hot->tail.direct = direct;
	if (s->log->tail != NULL && !l->rules->cached && rk_tail_append(s->log->tail, s->bytes, batches, len))
		return RK_OK;
	enum rk_err err = rk_tail_end(s->log, false);
	return err == RK_OK ? RK_NOT_FOUND : err;
}

enum rk_err
st_tail_end(struct st_log *l, bool patient)
{
	struct rk_file *f = st_log_active(l)->log;

	return f == NULL ? RK_OK : rk_tail_end(f, patient);
}

enum rk_err
st_log_unbuffer(struct st_log *l)
{
	if (st_log_env(l)->tails == NULL)
		return RK_OK;
	l->tail_after_ms = after_periods(l, AFTER_EARLY_ACK);
	return l->hot == NULL ? RK_OK : st_tail_end(l, false);
}

void
st_tail_abandon(struct st_log *l)
{
	if (l->hot == NULL || l->hot->count == 0 || !st_tail_in_use(l))
		return;
	struct st_segment *s = st_log_active(l);
	rk_tail_abandon(s->log->tail);
	rk_file_drop(s->log);
	s->log = NULL;
}

void
st_log_consumed(struct st_log *l, uint64_t bytes)
{
	if (st_log_env(l)->tails == NULL || l->hot == NULL)
		return;
	l->hot->tail.consumed_until_ms = after_periods(l, AFTER_LAST_CONSUMER);
	l->hot->tail.unread_bytes = 0;
	l->hot->tail.sample_out += bytes;
}

bool
st_tail_in_use(const struct st_log *l)
{
	return st_log_active(l)->log != NULL && st_log_active(l)->log->tail != NULL;
}

void
st_tail_note_read(struct st_log *l, uint32_t seg, uint32_t pos)
{
	const struct rk_tail_pool *pool = st_log_env(l)->tails;
	struct st_hot *h = l->hot;
	int64_t behind = -(int64_t)pos;

	if (pool == NULL)
		return;
	if (h->tail.direct && st_tail_in_use(l))
		rk_tail_wanted(st_log_active(l)->log->tail);
	for (uint32_t i = seg, window = rk_tail_pool_window(pool); i < h->count && behind <= window; i++)
		if ((behind += h->seg[i].bytes) > window)
			h->tail.lags_until_ms = after_periods(l, AFTER_LAG);
}
