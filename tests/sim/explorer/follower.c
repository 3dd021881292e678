/* follower.c - a follower's actions. reconcile.h decides; this file does what src/core/replication/follow.c does.
 *
 * A follower's log does not change while it waits for a response, so a request and its response are usually one step.
 * EX_DELAY covers the other cases: a response that arrives after other events, and a request that arrives after its
 * sender has given it up. */
#include "storage/log/epochs.h"
#include "tests/sim/explorer/model.h"

/* As st_log_epoch_end. */
static enum rk_err
epoch_end(void *arg, int32_t asked, int32_t *epoch, int64_t *end)
{
	const struct ex_log_view *v = arg;
	struct kp_epoch row[EX_RECORDS_MAX + 1];
	struct st_epochs all = { .at = row, .cap = rk_countof(row) };

	for (uint8_t offset = 0; offset < v->log->end; offset++)
		if (v->log->record[offset] != 0)
			st_epochs_begin(&all, v->state->epoch_of[v->log->record[offset] - 1], offset);
	st_epochs_cut_start(&all, v->log->start);
	if (v->begun >= 0 && asked >= v->begun) {
		*epoch = v->begun;
		*end = v->log->end;
	} else {
		st_epochs_end(&all, asked, v->log->end, epoch, end);
	}
	return RK_OK;
}

void
ex_log_view(struct ex_log_view *v, const struct ex_state *s, uint8_t b)
{
	const struct ex_broker *k = &s->broker[b];

	*v = (struct ex_log_view){ { k->log.start, k->log.end, epoch_end, v }, s, &k->log,
		ex_leads(s, b) ? k->leader_epoch : -1 };
}

static void
restart_log(struct ex_log *log, uint8_t offset)
{
	*log = (struct ex_log){ .start = offset, .end = offset, .high = offset };
}

static void
truncate_log(struct ex_log *log, uint8_t offset)
{
	for (; log->end > offset; log->end--)
		log->record[log->end - 1] = 0;
	log->unchecked &= (uint8_t)((1 << log->end) - 1);
	log->start = (uint8_t)rk_min(log->start, offset);
	log->high = (uint8_t)rk_min(log->high, offset);
}

static enum core_reconcile_action
decide(struct ex_state *s, uint8_t b, struct core_reconcile_event e)
{
	struct ex_broker *k = &s->broker[b];
	struct ex_log_view log;

	ex_log_view(&log, s, b);
	struct core_replica_view view = { .log = log.view, .high = k->log.high, .electable = k->electable,
		.start_verified = k->start_verified, .tail_verified = k->tail_verified };
	struct core_reconcile_decision d = core_reconcile(&view, &e);
	k->start_verified |= d.verifies_start;
	k->tail_verified |= d.verifies_tail;
	k->next = d.action == CORE_LOG_ASK_END ? EX_LIST_END : d.action == CORE_LOG_ASK_START ? EX_LIST_START : 0;
	if (d.action == CORE_LOG_TRUNCATE) {
		ex_check_truncation(s, b, (uint8_t)d.offset);
		ex_trace("    broker %d truncates to offset %d\n", b, (int)d.offset);
		truncate_log(&k->log, (uint8_t)d.offset);
	} else if (d.action == CORE_LOG_SKIP || d.action == CORE_LOG_START_OVER) {
		ex_trace("    broker %d restarts its log at offset %d\n", b, (int)d.offset);
		restart_log(&k->log, (uint8_t)d.offset);
	}
	return d.action;
}

/* The next fetch waits until all of this is durable. A crash before that equals a lost response. */
static void
take_response(struct ex_state *s, uint8_t b, const struct ex_response *r)
{
	struct ex_log *log = &s->broker[b].log;
	bool served = r->kind == CORE_FETCH_SERVED;
	enum core_reconcile_action action = decide(s, b, (struct core_reconcile_event){ .kind = r->kind, .epoch = r->epoch,
	    .offset = served && r->count == 0 ? -1 : r->offset, .leader_start = r->start });

	s->broker[b].diverged |= r->kind == CORE_FETCH_DIVERGED && r->start > 0 && r->offset <= r->start;
	if (served && action == CORE_LOG_KEEP) {
		rk_assert(r->offset == log->end);
		memcpy(log->record + log->end, r->record, r->count);
		log->end += r->count;
		log->high = (uint8_t)rk_max(log->high, rk_min(r->high, log->end));
		log->start = (uint8_t)rk_max(log->start, rk_min(r->start, log->high));
	}
	log->synced = log->end;
	log->kept_start = log->start;
}

static bool
next_request(struct ex_state *s, uint8_t b, struct ex_fetch *q)
{
	struct ex_broker *k = &s->broker[b];
	const struct ex_log *log = &k->log;

	if (ex_leads(s, b) || k->leader == EX_NOBODY || log->synced != log->end || log->kept_start != log->start)
		return false;
	k->delayed = (struct ex_response){ 0 }; /* it is lost */
	if (k->next == 0)
		(void)decide(s, b, (struct core_reconcile_event){ .kind = CORE_FETCH_DUE });
	*q = (struct ex_fetch){ .kind = k->next == 0 ? EX_FETCH : k->next, .from = b, .to = k->leader,
		.leader_epoch = k->leader_epoch, .broker_epoch = k->broker_epoch, .offset = log->end, .start = log->kept_start,
		.last_epoch = (int8_t)(log->end > log->start ? s->epoch_of[log->record[log->end - 1] - 1] : -1) };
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
	if (r->kind == CORE_FETCH_SERVED)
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
