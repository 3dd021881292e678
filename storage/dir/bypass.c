/* bypass.c - see bypass.h. */
#include "storage/dir/bypass.h"

enum {
	SLOW_US = 2000,         /* a disk that writes faster is not the limit */
	LONG_WRITE = 32 << 10,  /* shorter writes are limited by latency or by operations */
	LONG_SHARE = 8 << 10,   /* a sync rewrites two blocks for each log, so less is cheaper to write twice */
	BUSY_PERCENT = 80,
	MEASURE_MS = 500,       /* of each way */
	MEASURE_WRITES = 16,    /* and as many writes, unless they take four times as long */
	WIN_PERCENT = 105,      /* of the journal's rate, which a trial must reach */
	KEEP_PERCENT = 90,      /* and below which the journal is enough */
	WORSE_PERCENT = 85,
	DOUBT_MS = 1000,
	LOST_HOLD_MS = 8000,
	WON_HOLD_MS = 60000,    /* longer, because measuring the journal again overloads the disk */
	DOUBLINGS = 4,          /* of a hold */
};

void
st_sample_add(struct st_sample *sum, const struct st_sample *s)
{
	if (s->writes > 0)
		sum->quickest_ms = sum->writes == 0 ? s->quickest_ms : rk_min(sum->quickest_ms, s->quickest_ms);
	sum->ms += s->ms;
	sum->busy_ms += s->busy_ms;
	sum->bytes += s->bytes;
	sum->deferred += s->deferred;
	sum->writes += s->writes;
	sum->write_ms += s->write_ms;
	sum->write_bytes += s->write_bytes;
	sum->shares += s->shares;
}

/* The rate that could be sustained: a byte that is still to be written again is half done. */
static int64_t
rate(const struct st_sample *s)
{
	return rk_max(0, s->bytes - s->deferred / 2) * 1000 / s->ms;
}

/* A journal that carries the whole load must not lose a trial only because its second writes are still due. */
static int64_t
rate_to_beat(const struct st_sample *s)
{
	return rk_max(rate(s), s->bytes * 1000 / s->ms);
}

static int64_t
write_us(const struct st_sample *s)
{
	return s->write_ms * 1000 / rk_max(s->writes, 1);
}

static bool
is_enough(const struct st_sample *s)
{
	return s->ms >= (s->writes < MEASURE_WRITES ? 4 * MEASURE_MS : MEASURE_MS);
}

/* While second writes pile up or are caught up with, the rate says little about the disk. */
static bool
is_steady(const struct st_sample *s)
{
	return 4 * rk_max(s->deferred, -s->deferred) <= s->bytes;
}

/* Whether bandwidth may be what limits the journal on a busy disk. */
static bool
has_long_slow_writes(const struct st_bypass *b, const struct st_sample *s)
{
	return write_us(s) >= rk_max(SLOW_US, 2 * 1000 * b->latency_ms) && s->write_bytes >= s->writes * LONG_WRITE
	    && s->write_bytes >= s->shares * LONG_SHARE;
}

/* Whether the journal does so much worse than before the lost trial that the trial may win now. That is usual when a
 * volume has spent its burst. Each further early trial needs another such step, so they end. */
static bool
has_worsened(const struct st_bypass *b, const struct st_sample *s)
{
	return write_us(s) >= 2 * b->journal_write_us
	    || (rate_to_beat(s) * 100 < b->journal_rate * WORSE_PERCENT
		&& rate_to_beat(s) * WIN_PERCENT < b->trial_rate * 100);
}

static void
enter(struct st_bypass *b, enum st_bypass_state state)
{
	b->state = state;
	b->sum = (struct st_sample){ 0 };
	b->doubt_ms = 0;
}

static void
forget_result(struct st_bypass *b)
{
	b->hold_ms = 0;
	b->was_busy = false;
	enter(b, ST_BYPASS_OFF);
}

/* The first busy sample is left out: it lacks the bytes that are in flight at its end. */
static void
step_off(struct st_bypass *b, const struct st_sample *s)
{
	bool busy = s->busy_ms * 100 >= s->ms * BUSY_PERCENT;

	if (b->was_busy)
		st_sample_add(&b->sum, s);
	b->was_busy = busy;
	if (busy && (!is_enough(&b->sum) || !is_steady(&b->sum)))
		return;
	if (!busy || !has_long_slow_writes(b, &b->sum) || (b->hold_ms > 0 && !has_worsened(b, &b->sum))) {
		enter(b, ST_BYPASS_OFF);
		return;
	}
	b->journal_rate = rate_to_beat(&b->sum);
	b->journal_write_us = write_us(&b->sum);
	enter(b, ST_BYPASS_TRIAL);
}

/* Joint rounds keep a disk busy even under a light load. If it was idle, the load has paused, and nothing is known. */
static void
step_trial(struct st_bypass *b, const struct st_sample *s)
{
	if (2 * s->busy_ms < s->ms) {
		forget_result(b);
		return;
	}
	if (b->sum.ms == 0 && !is_steady(s))
		return;
	st_sample_add(&b->sum, s);
	if (!is_enough(&b->sum))
		return;
	b->trial_rate = rate(&b->sum);
	bool won = b->trial_rate * 100 > b->journal_rate * WIN_PERCENT && write_us(&b->sum) >= SLOW_US;
	if (won != b->won)
		b->repeats = 0;
	b->won = won;
	b->hold_ms = (int64_t)(won ? WON_HOLD_MS : LOST_HOLD_MS) << b->repeats;
	b->repeats += b->repeats < DOUBLINGS;
	enter(b, won ? ST_BYPASS_ON : ST_BYPASS_OFF);
}

/* A low rate means less load, a slower disk or a limit on operations. A high one or quick rounds mean a faster disk.
 * If the backlog is gone after a first win, the journal may only have met a stall, so that win expires sooner. */
static void
step_on(struct st_bypass *b, const struct st_sample *s)
{
	bool doubt = rate(s) * 100 < b->journal_rate * KEEP_PERCENT || rate(s) > 2 * b->trial_rate || write_us(s) < SLOW_US;

	if (b->repeats == 1 && 4 * write_us(s) < b->journal_write_us)
		b->hold_ms = rk_min(b->hold_ms, LOST_HOLD_MS);
	b->doubt_ms = doubt ? b->doubt_ms + s->ms : 0;
	if (b->doubt_ms >= DOUBT_MS || b->hold_ms == 0)
		forget_result(b);
}

bool
st_bypass_step(struct st_bypass *b, const struct st_sample *s)
{
	rk_assert(s->ms >= ST_SAMPLE_MS && s->busy_ms <= s->ms);
	rk_assert(s->bytes >= 0 && s->writes >= 0);
	if (s->writes > 0) {
		b->latency_ms = b->has_latency ? rk_min(b->latency_ms, s->quickest_ms) : s->quickest_ms;
		b->has_latency = true;
	}
	b->hold_ms = rk_max(0, b->hold_ms - s->ms);
	if (b->state == ST_BYPASS_OFF)
		step_off(b, s);
	else if (b->state == ST_BYPASS_TRIAL)
		step_trial(b, s);
	else
		step_on(b, s);
	rk_assert(b->repeats <= DOUBLINGS);
	return b->state != ST_BYPASS_OFF;
}
