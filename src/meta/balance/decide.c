/* decide.c - see decide.h. Repair, disk relief and evening are one run of the planner, with different permissions.
 *
 * Sizes change all the time, so evening has hysteresis. It aims at a narrow band, but its plan is taken only if that
 * changes some broker's load by a good part of the mean, and such plans have come up for a while. */
#include "src/meta/balance/decide.h"
#include "src/meta/balance/moves.h"

static const double tolerance = 0.015, count_tolerance = 0.1, least_worth = 0.01;
static const double least_shift = 0.025; /* so bytes stay within 4% of the mean */

int64_t
meta_room_below(int64_t total_bytes, int64_t free_bytes, int32_t percent)
{
	return free_bytes - total_bytes / 100 * (100 - percent);
}

/* The bytes that it can still take, beyond those that are arriving. */
static int64_t
room_below(const struct meta_survey_broker *b, int32_t percent)
{
	return meta_room_below(b->total_bytes, b->free_bytes - b->arriving_bytes, percent);
}

bool
meta_has_room(const struct meta_survey_broker *b, enum meta_move_reason reason, int64_t bytes)
{
	return b->reports && b->total_bytes > 0 && bytes <= b->replica_bytes_max
	    && bytes <= room_below(b, reason == META_MOVE_REPAIR ? META_DISK_REPAIR : META_DISK_TARGET);
}

static void
add_wait(struct meta_survey *s, enum meta_move_reason reason, enum meta_wait_cause cause, int32_t broker,
    int32_t partitions)
{
	struct meta_wait *w = s->wait;

	while (w < s->wait + s->waits && !(w->reason == reason && w->cause == cause && w->broker == broker))
		w++;
	if (w == s->wait + META_WAITS_MAX)
		return;
	if (w == s->wait + s->waits)
		s->wait[s->waits++] = (struct meta_wait){ .reason = reason, .cause = cause, .broker = broker };
	w->partitions += partitions;
}

/* --- before planning */

static bool
may_balance(const struct meta_survey *s)
{
	return s->balances && !s->paused;
}

/* Where others have racks, a replica on a broker without one could cost its partition a rack. */
static bool
lacks_rack(const struct meta_survey *s, const struct meta_survey_broker *b)
{
	for (uint32_t i = 0; i < s->even.brokers && b->rack < 0; i++)
		if (s->broker[i].active && s->broker[i].rack >= 0)
			return true;
	return false;
}

/* The planner also takes the spare room to spread racks, so a broker has any only while there may be repairs. */
static void
describe_broker(const struct meta_survey *s, const struct meta_survey_broker *b, bool repairs,
    struct meta_even_broker *to)
{
	int32_t percent = repairs ? META_DISK_REPAIR : META_DISK_TARGET;
	bool high = b->reports && meta_room_below(b->total_bytes, b->free_bytes, META_DISK_HIGH) < 0;

	*to = (struct meta_even_broker){ .rack = b->rack,
		.usable = b->active && b->reports && b->total_bytes > 0 && !lacks_rack(s, b),
		.full = room_below(b, percent) < 0,
		.free_bytes = rk_max(room_below(b, percent), 0), .replica_bytes_max = b->replica_bytes_max,
		.spare_bytes = b->total_bytes / 100 * (percent - META_DISK_TARGET) };
	if (to->usable && high && !b->relieved && may_balance(s))
		to->excess_bytes =
		    rk_max(-meta_room_below(b->total_bytes, b->free_bytes + b->leaving_bytes, META_DISK_TARGET), 0);
}

bool
meta_has_outage(const struct meta_survey *s)
{
	uint32_t away = 0, present = 0;

	for (const struct meta_survey_broker *b = s->broker; b < s->broker + s->even.brokers; b++) {
		away += b->registered && b->fenced && b->holds;
		present += b->registered && !b->fenced;
	}
	return 3 * away > away + present;
}

static void
find_holders(struct meta_survey *s)
{
	for (uint32_t i = 0; i < s->even.brokers; i++)
		s->broker[i].holds = false;
	for (const struct meta_even_part *p = s->even.part; p < s->even.part + s->even.parts; p++)
		for (int32_t i = 0; i < p->had; i++)
			s->broker[p->was[i]].holds = true;
}

/* For a partition with an unavailable replica. False: it waits. */
static bool
may_repair(struct meta_survey *s, const struct meta_survey_part *x, const struct meta_even_part *p, bool outage)
{
	enum meta_wait_cause cause;

	if (p->lost == 0)
		cause = s->repairs ? META_CAUSE_DELAY : META_CAUSE_DISABLED;
	else if (x->leaderless)
		cause = META_CAUSE_LEADER;
	else if (s->paused)
		cause = META_CAUSE_MAINTENANCE;
	else if (outage)
		cause = META_CAUSE_OUTAGE;
	else if (x->busy)
		cause = META_CAUSE_BUSY;
	else if (x->unsized)
		cause = META_CAUSE_SIZES;
	else
		return true;
	add_wait(s, META_MOVE_REPAIR, cause, cause == META_CAUSE_SIZES ? -1 : x->down, 1);
	return false;
}

/* Shares mean little while replicas are unavailable or moving, or while a broker's room is unknown. */
static bool
may_even(struct meta_survey *s, uint32_t down, uint32_t unsized)
{
	uint32_t waits = s->waits;

	if (!s->balances)
		return false;
	if (s->paused)
		add_wait(s, META_MOVE_BALANCE, META_CAUSE_MAINTENANCE, -1, 0);
	else if (down > 0)
		add_wait(s, META_MOVE_BALANCE, META_CAUSE_OUTAGE, -1, 0);
	else if (s->others)
		add_wait(s, META_MOVE_BALANCE, META_CAUSE_BUSY, -1, 0);
	for (uint32_t i = 0; i < s->even.brokers && s->quiet; i++)
		if (s->broker[i].active && !s->broker[i].reports)
			add_wait(s, META_MOVE_BALANCE, META_CAUSE_SIZES, (int32_t)i, 0);
	return may_balance(s) && s->quiet && !s->moving && down == 0 && s->waits == waits && unsized <= s->even.parts / 20;
}

/* --- after planning */

/* Why the planner has left the lost replica in this slot of the result. */
static void
explain_unplaced(struct meta_survey *s, const struct meta_even_part *p, int32_t slot)
{
	enum meta_wait_cause cause = META_CAUSE_BROKERS;
	int32_t broker = p->at[slot];

	for (int32_t b = 0; b < (int32_t)s->even.brokers; b++) {
		if (!s->broker[b].active || !meta_even_is_new(p, b))
			continue;
		bool usable = s->even.broker[b].usable, fits = meta_even_keeps_racks(&s->even, p, slot, b);
		if (usable && fits) {
			add_wait(s, META_MOVE_REPAIR, META_CAUSE_ROOM, p->at[slot], 1);
			return;
		}
		if (fits && !s->broker[b].reports) {
			cause = META_CAUSE_SIZES;
			broker = b;
		} else if ((usable || lacks_rack(s, &s->broker[b])) && cause == META_CAUSE_BROKERS) {
			cause = META_CAUSE_RACKS;
		}
	}
	if (cause != META_CAUSE_BROKERS || !s->part[p - s->even.part].stalled) /* that has its own wait */
		add_wait(s, META_MOVE_REPAIR, cause, broker, 1);
}

static void
explain(struct meta_survey *s)
{
	for (const struct meta_even_part *p = s->even.part; p < s->even.part + s->even.parts; p++) {
		int32_t slot = 0;
		while (!p->fixed && slot < p->len && !meta_even_is_lost(p, p->at[slot]))
			slot++;
		if (!p->fixed && slot < p->len)
			explain_unplaced(s, p, slot);
	}
	for (uint32_t i = 0; i < s->even.brokers; i++) {
		const struct meta_even_broker *b = &s->even.broker[i];
		if (b->excess_bytes > 0 && s->broker[i].leaving_bytes == 0
		    && b->load[META_LOAD_BYTES] >= b->before[META_LOAD_BYTES])
			add_wait(s, META_MOVE_DISK, META_CAUSE_ROOM, (int32_t)i, 0);
	}
}

/* A new broker need not wait for its share. */
static bool
has_newcomer(const struct meta_even *e)
{
	for (const struct meta_even_broker *b = e->broker; b < e->broker + e->brokers; b++)
		if (2 * b->before[META_LOAD_REPLICAS] < rk_min((int64_t)b->load[META_LOAD_REPLICAS],
		    (int64_t)e->mean[META_LOAD_REPLICAS]))
			return true;
	return false;
}

static enum meta_move_reason
reason_of(const struct meta_even *e, const struct meta_even_part *p)
{
	if (p->lost != 0)
		return META_MOVE_REPAIR;
	for (int32_t i = 0; i < p->had; i++)
		if (e->broker[p->was[i]].excess_bytes > 0 && !meta_even_has(p->at, p->len, p->was[i]))
			return META_MOVE_DISK;
	return META_MOVE_BALANCE;
}

static int
more_urgent(const void *a, const void *b)
{
	const struct meta_survey_part *x = *(struct meta_survey_part *const *)a, *y = *(struct meta_survey_part *const *)b;

	if (x->reason != y->reason)
		return x->reason - y->reason;
	return x->copies != y->copies ? x->copies - y->copies : (x > y) - (x < y);
}

static void
list_steps(struct meta_survey *s)
{
	for (uint32_t i = 0; i < s->even.parts; i++) {
		const struct meta_even_part *p = &s->even.part[i];
		if (p->fixed || (p->lost != 0 ? meta_even_arrivals(p) == 0 : !meta_even_changes(p)))
			continue;
		s->part[i].reason = (uint8_t)reason_of(&s->even, p);
		s->step_bytes += p->bytes * meta_even_arrivals(p);
		s->repair_steps += p->lost != 0;
		s->step[s->steps++] = &s->part[i];
	}
	qsort(s->step, s->steps, sizeof *s->step, more_urgent);
}

void
meta_decide_moves(struct meta_survey *s)
{
	struct meta_even *e = &s->even;
	uint32_t down = 0, unsized = 0;

	find_holders(s);
	bool outage = meta_has_outage(s);
	for (uint32_t i = 0; i < e->parts; i++) {
		const struct meta_survey_part *x = &s->part[i];
		struct meta_even_part *p = &e->part[i];
		p->fixed = x->down >= 0 ? !may_repair(s, x, p, outage) : !may_balance(s) || !x->settled || x->busy || x->unsized;
		p->urgency = p->lost == 0 ? 0 : INT32_MAX - x->copies;
		down += x->down >= 0;
		unsized += x->unsized;
		if (x->stalled)
			add_wait(s, x->stalled_reason, META_CAUSE_STALLED, x->stalled_on, 1);
	}
	for (uint32_t i = 0; i < e->brokers; i++)
		describe_broker(s, &s->broker[i], down > 0, &e->broker[i]);
	e->tolerance = tolerance;
	e->count_tolerance = count_tolerance;
	e->least_worth = least_worth;
	s->judged = may_even(s, down, unsized);
	e->only_leaving = !s->judged;
	meta_even_plan(e);
	s->uneven = s->judged && meta_even_shift(e) >= least_shift;
	if (s->judged && (!s->uneven || (s->accepts_uneven && !has_newcomer(e)))) {
		e->only_leaving = true;
		meta_even_plan(e);
		if (s->uneven)
			add_wait(s, META_MOVE_BALANCE, META_CAUSE_DELAY, -1, 0);
	}
	explain(s);
	list_steps(s);
}

/* --- moves in progress */

enum meta_copy_state
meta_note_progress(struct meta_progress *p, int64_t copied_bytes, int64_t left_bytes, int64_t now_ms, int64_t limit_ms)
{
	if (!p->watched || copied_bytes != p->copied_bytes) {
		p->copied_bytes = copied_bytes;
		p->changed_ms = now_ms;
	}
	if (!p->watched || left_bytes < p->least_left_bytes) {
		p->least_left_bytes = left_bytes;
		p->gained_ms = now_ms;
	}
	p->watched = true;
	if (now_ms - p->changed_ms >= limit_ms)
		return META_COPY_STOPPED;
	return now_ms - p->gained_ms >= limit_ms ? META_COPY_LAGS : META_COPY_GAINS;
}

/* True if, in that slot, the replica would be the only one in its rack. Replicas are named by their index. */
static bool
adds_rack(const int32_t *rack, const int32_t *chosen, int32_t count, int32_t slot, int32_t replica)
{
	for (int32_t i = 0; i < count; i++)
		if (i != slot && rack[chosen[i]] == rack[replica])
			return false;
	return rack[replica] >= 0;
}

int32_t
meta_cancel_target(const struct kp_partition_record *r, const int32_t *rack, int32_t *target)
{
	const int32_t *id = r->replicas.at;
	int32_t count = 0;

	for (int32_t i = 0; i < r->replicas.len; i++)
		if (!META_LISTED(r->adding_replicas, id[i]))
			target[count++] = i;
	for (int32_t i = 0; i < r->replicas.len; i++) {
		if (!META_LISTED(r->adding_replicas, id[i]) || !META_LISTED(r->isr, id[i]))
			continue;
		int32_t slot = -1;
		for (int32_t k = 0; k < count; k++)
			if (!META_LISTED(r->isr, id[target[k]]) && (slot < 0 || META_LISTED(r->removing_replicas, id[target[k]]))
			    && adds_rack(rack, target, count, k, i) >= adds_rack(rack, target, count, k, target[k]))
				slot = k;
		if (slot >= 0)
			target[slot] = i;
	}
	for (int32_t k = 0; k < count; k++)
		target[k] = id[target[k]];
	return count;
}
