/* follower.c - a follower's actions. This file does what src/core/replication/follow.c and dirs/incomplete.c do.
 *
 * A follower's log does not change while it waits for a response, so a request and its response are usually one step.
 * EX_DELAY covers the other cases: a response that arrives after other events, and a request that arrives after its
 * sender has given it up. */
#include "tests/sim/explorer/model.h"

static enum core_action
decide(struct ex_state *s, uint8_t b, struct core_event e)
{
	enum core_action action = ex_replica_step(s, b, e).action;

	s->broker[b].next = action == CORE_ASK_END ? EX_LIST_END : action == CORE_ASK_START ? EX_LIST_START : 0;
	return action;
}

static void
append(struct ex_state *s, uint8_t b, const struct ex_response *r)
{
	struct ex_log *log = &s->broker[b].log;

	rk_assert(r->offset == log->end);
	memcpy(log->record + log->end, r->record, r->count);
	log->end += r->count;
	log->gaps |= r->gaps;
	if (ex_scope->detailed)
		(void)ex_replica_step(s, b, (struct core_event){ .kind = CORE_ON_PROGRESS, .offset = r->offset, .high = r->high,
		    .cleaned = r->cleaned });
	log->high = (uint8_t)rk_max(log->high, rk_min(r->high, log->end));
	log->start = (uint8_t)rk_max(log->start, rk_min(r->start, log->high));
}

/* The next fetch waits until all of this is durable. A crash before that equals a lost response. */
static void
take_response(struct ex_state *s, uint8_t b, const struct ex_response *r)
{
	struct ex_log *log = &s->broker[b].log;
	bool served = r->kind == CORE_ON_SERVED;
	struct core_event e = { .kind = r->kind, .epoch = r->epoch, .offset = served && r->count == 0 ? -1 : r->offset,
		.leader_start = r->start, .high = r->high, .sent_epoch = ex_last_epoch(s, log),
		.batches = { .any = r->count > 0, .unended = INT64_MAX } };

	if (r->gaps != 0) {
		e.batches.gap = __builtin_ctz(r->gaps);
		e.batches.gap_end = 32 - __builtin_clz(r->gaps);
	}
	enum core_action action = decide(s, b, e);
	s->broker[b].diverged |= r->kind == CORE_ON_DIVERGED && r->start > 0 && r->offset <= r->start;
	if (served && action == CORE_PROCEED)
		append(s, b, r);
	log->synced = log->end;
	log->kept_start = log->start;
}

static bool
next_request(struct ex_state *s, uint8_t b, struct ex_fetch *q)
{
	struct ex_broker *k = &s->broker[b];
	const struct ex_log *log = &k->log;

	if (ex_leads(s, b) || k->leader == EX_NOBODY || log->synced != log->end || log->kept_start != log->start
	    || k->details.health >= CORE_BROKEN)
		return false;
	k->delayed = (struct ex_response){ 0 }; /* it is lost */
	if (k->next == 0)
		(void)decide(s, b, (struct core_event){ .kind = CORE_ON_FETCH_DUE });
	*q = (struct ex_fetch){ .kind = k->next == 0 ? EX_FETCH : k->next, .from = b, .to = k->leader,
		.leader_epoch = k->leader_epoch, .broker_epoch = k->broker_epoch, .offset = log->end, .start = log->kept_start,
		.last_epoch = (int8_t)ex_last_epoch(s, log) };
	ex_trace("broker %d %s broker %d", b, q->kind == EX_FETCH ? "fetches from"
	    : q->kind == EX_LIST_END ? "asks for the log end of" : "asks for the log start of", q->to);
	return true;
}

static bool
exchange(struct ex_state *s, uint8_t b, uint8_t max, struct ex_response *r)
{
	struct ex_fetch q;

	if (!next_request(s, b, &q) || !ex_serve(s, &q, max, r))
		return false;
	if (r->kind == CORE_ON_SERVED)
		ex_check_prefix(s, q.to, b);
	return true;
}

bool
ex_follow(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_response r;

	if (!exchange(s, b, variant == EX_ALL_RECORDS ? EX_RECORDS_MAX : 1, &r))
		return false;
	ex_trace(variant == EX_LOSE_RESPONSE ? "; the response is lost\n" : r.count > 0 ? ", and gets records\n" : "\n");
	if (variant == EX_LOSE_RESPONSE)
		s->broker[b].next = 0;
	else
		take_response(s, b, &r);
	return true;
}

bool
ex_delay_response(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_response r;

	(void)variant;
	if (!exchange(s, b, EX_RECORDS_MAX, &r))
		return false;
	ex_trace("; the response is delayed\n");
	s->broker[b].delayed = r;
	return true;
}

bool
ex_deliver_response(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_response r = s->broker[b].delayed;

	(void)variant;
	if (!r.used)
		return false;
	ex_trace("the delayed response reaches broker %d\n", b);
	s->broker[b].delayed = (struct ex_response){ 0 };
	take_response(s, b, &r);
	return true;
}

bool
ex_abandon_fetch(struct ex_state *s, uint8_t b, uint8_t variant)
{
	(void)variant;
	if (s->late.kind != EX_NO_REQUEST || !next_request(s, b, &s->late))
		return false;
	ex_trace(", and gives the request up\n");
	return s->late.kind == EX_FETCH; /* ListOffsets changes nothing on the leader */
}

bool
ex_deliver_late_fetch(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_response r;

	(void)variant;
	if (s->late.kind == EX_NO_REQUEST || s->late.from != b)
		return false;
	ex_trace("the abandoned fetch of broker %d reaches broker %d\n", b, s->late.to);
	return ex_serve(s, &s->late, 0, &r);
}

bool
ex_refill(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_broker *k = &s->broker[b];
	uint8_t high = k->log.high;

	(void)variant;
	if (k->details.health == 0)
		return false;
	ex_trace("the refill timer of broker %d fires\n", b);
	struct core_event e = { .kind = CORE_ON_REFILL_TIMER, .in_isr = k->details.in_isr,
		.in_elr = k->electable && !k->details.in_isr, .reported_lost = k->details.reported_lost };
	if (ex_replica_step(s, b, e).action != CORE_REPLACE)
		return true;
	ex_trace("    it sets its folder aside\n");
	k->log = (struct ex_log){ 0 };
	(void)ex_replica_step(s, b, (struct core_event){ .kind = CORE_ON_REPLACED, .high = high });
	return true;
}
