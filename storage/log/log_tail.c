/* log_tail.c - when a log's appends go through write buffers (base/direct/tail.h) instead of the page cache.
 *
 * Only the active segment has a tail, and only while the log is busy, every acknowledgement waits for a sync, and no
 * reader lags behind the buffers or has gone silent. Anything else ends the tail and delays the next one. */
#include "storage/log/log_in.h"
#include "base/direct/tail.h"

/* For how many of the pool's periods the page cache is used. */
enum { AFTER_END = 1, AFTER_EARLY_ACK = 10, AFTER_LAG = 300, AFTER_LAST_CONSUMER = 3600 };

static void
put_off(struct st_log *l, int64_t periods)
{
	struct rk_env *e = st_log_env(l);
	int64_t until_ms = rk_now(e) + periods * rk_tail_pool_limits(e->tails)->period_ms;

	l->tail_after_ms = rk_max(l->tail_after_ms, until_ms);
}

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

/* Acknowledged records that the segment lacks now are in the journal, which a broken log does not release. */
static void
ended(void *arg, enum rk_err err)
{
	struct st_log *l = arg;

	put_off(l, AFTER_END);
	if (err == RK_OK)
		load_unread(l);
	else if (!st_log_broken(l))
		st_log_break(l, "buffered records could not be written", err);
}

static bool
is_busy(struct st_log *l, uint32_t len)
{
	struct rk_env *e = st_log_env(l);
	const struct rk_tail_limits *limits = rk_tail_pool_limits(e->tails);
	struct st_hot *h = l->hot;

	if (rk_now(e) - h->tail.period_ms >= limits->period_ms) {
		h->tail.period_ms = rk_now(e);
		h->tail.period_bytes = 0;
	}
	bool busy = h->tail.period_bytes >= limits->busy;
	h->tail.period_bytes += len;
	return busy;
}

/* Consumers that have stopped will probably come back for the records that they have missed. */
static bool
is_awaited(const struct st_log *l)
{
	struct rk_env *e = st_log_env(l);

	return rk_now(e) < l->hot->tail.consumed_until_ms && l->hot->tail.unread_bytes > rk_tail_pool_window(e->tails);
}

static void
expect_lag(struct st_log *l)
{
	put_off(l, AFTER_LAG);
	if (st_tail_in_use(l))
		rk_tail_retire(st_log_active(l)->log->tail);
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
			h->tail.missed_bytes = st_tail_in_use(l) ? 2 * h->tail.sample_in : 0;
			expect_lag(l);
		}
		h->tail.fan_out = fan_out;
		h->tail.sample_in = h->tail.sample_out = 0;
	}
	h->tail.sample_in += len;
}

static void
begin_if_useful(struct st_log *l, struct st_segment *s, uint32_t len)
{
	struct rk_env *e = st_log_env(l);
	struct st_hot *h = l->hot;
	bool verifying = h->unverified != NULL || (l->sync != NULL && l->sync->verify != NULL);

	if (l->rules->cached || !is_busy(l, len) || rk_now(e) < l->tail_after_ms || verifying || st_log_is_future(l))
		return;
	if (!rk_tail_begin(e->tails, s->log, s->bytes, (uint64_t)l->rules->segment_bytes, ended, l))
		put_off(l, AFTER_END);
}

enum rk_err
st_tail_append(struct st_log *l, const uint8_t *batches, uint32_t len)
{
	struct st_segment *s = st_log_active(l);

	rk_assert(s->log != NULL);
	if (st_log_env(l)->tails == NULL)
		return RK_NOT_FOUND;
	sample_fan_out(l, len);
	bool unwanted = is_awaited(l);
	if (s->log->tail == NULL && !unwanted)
		begin_if_useful(l, s, len);
	else if (s->log->tail != NULL && unwanted)
		rk_tail_retire(s->log->tail);
	l->hot->tail.unread_bytes += len;
	if (s->log->tail != NULL && !l->rules->cached && rk_tail_append(s->log->tail, s->bytes, batches, len))
		return RK_OK;
	enum rk_err err = rk_tail_end(s->log, false);
	return err == RK_OK ? RK_NOT_FOUND : err;
}

enum rk_err
st_tail_before_roll(struct st_log *l, bool patient)
{
	struct rk_file *f = st_log_active(l)->log;
	int64_t after_ms = l->tail_after_ms;
	enum rk_err err = f == NULL ? RK_OK : rk_tail_end(f, patient);

	l->tail_after_ms = after_ms;
	return err;
}

enum rk_err
st_log_unbuffer(struct st_log *l)
{
	if (st_log_env(l)->tails == NULL)
		return RK_OK;
	struct rk_file *f = l->hot == NULL ? NULL : st_log_active(l)->log;
	put_off(l, AFTER_EARLY_ACK);
	return f == NULL ? RK_OK : rk_tail_end(f, false);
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
	struct rk_env *e = st_log_env(l);

	if (e->tails == NULL || l->hot == NULL)
		return;
	l->hot->tail.consumed_until_ms = rk_now(e) + AFTER_LAST_CONSUMER * rk_tail_pool_limits(e->tails)->period_ms;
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
	const struct st_hot *h = l->hot;
	int64_t behind = -(int64_t)pos;

	if (pool == NULL)
		return;
	for (uint32_t i = seg, window = rk_tail_pool_window(pool); i < h->count; i++) {
		behind += h->seg[i].bytes;
		if (behind <= window)
			continue;
		expect_lag(l);
		return;
	}
}
