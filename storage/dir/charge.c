/* charge.c - see charge.h. */
#include "storage/dir/charge.h"
#include "base/mem.h"
#include "storage/log/log_in.h"

/* Above the bound, a log may close one small segment per interval, and a few more at once: a single record with an old
 * timestamp can cause such a roll. A quarter of the least segment.bytes is small. */
enum { SMALL_BYTES = 256 << 10, ROLL_INTERVAL_MS = 60000, ROLL_BURST = 5 };

void
st_log_open_charges(struct st_log *l)
{
	struct rk_str topic = { l->entry->topic, l->entry->topic_len };

	if (l->counted != NULL)
		return;
	l->counted = rk_new(struct st_counted);
	l->counted->expired_end = -1;
	rk_charge_open(&l->counted->charge, l->dir->env->ledger, RK_STATE_PRODUCERS, topic);
	rk_charge_open(&l->counted->segments, l->dir->env->ledger, RK_STATE_SEGMENTS, topic);
}

void
st_log_close_charges(struct st_log *l)
{
	if (l->counted == NULL)
		return;
	rk_charge_close(&l->counted->charge);
	rk_charge_close(&l->counted->segments);
	rk_mem_put(l->counted);
	l->counted = NULL;
}

int64_t
st_log_segment_bytes(const struct st_log *l)
{
	if (l->hot != NULL)
		return l->hot->count <= 1 ? 0 : (int64_t)(l->hot->count - 1) * ST_SEGMENT_BYTES;
	return l->counted == NULL ? 0 : l->counted->segments.bytes;
}

void
st_log_count_segments(struct st_log *l)
{
	rk_assert(l->hot != NULL);
	if (l->hot->count > 1)
		st_log_open_charges(l);
	if (l->counted != NULL)
		rk_charge_set(&l->counted->segments, st_log_segment_bytes(l));
}

static bool
has_room(const struct st_log *l)
{
	const struct rk_charge *c = &l->counted->segments;

	return rk_ledger_fits(c->ledger, RK_STATE_SEGMENTS, c->name, ST_SEGMENT_BYTES, RK_GROWTH_NEW);
}

/* A segment's made_ms cannot tell its age, because opening a cold log resets it. */
void
st_log_count_roll(struct st_log *l)
{
	if (l->hot->count > 1) {
		st_log_open_charges(l);
		if (l->hot->seg[l->hot->count - 2].bytes < SMALL_BYTES && !has_room(l)) {
			int64_t now_ms = rk_now(st_log_env(l));
			int64_t owed_ms = rk_max(l->counted->rolls_paid_ms - now_ms, 0) + ROLL_INTERVAL_MS;
			l->counted->rolls_paid_ms = now_ms + rk_min(owed_ms, (ROLL_BURST + 1) * ROLL_INTERVAL_MS);
		}
	}
	st_log_count_segments(l);
}

bool
st_log_rolled_above_bound(struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->counted != NULL && l->counted->rolls_paid_ms != 0
	    && l->counted->rolls_paid_ms - rk_now(st_log_env(l)) > ROLL_BURST * ROLL_INTERVAL_MS && !has_room(l);
}

void
st_log_forget_rolls(struct st_log *l)
{
	if (l->counted != NULL)
		l->counted->rolls_paid_ms = 0;
}

void
st_log_new_producers(struct st_log *l)
{
	st_log_open_charges(l);
	l->hot->producers = st_producers_new();
	st_producers_charge(l->hot->producers, &l->counted->charge);
}
