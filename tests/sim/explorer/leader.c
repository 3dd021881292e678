/* leader.c - a leader's actions. isr.h decides; this file does what src/core/replication/replica.c does. */
#include "tests/sim/explorer/model.h"

enum { NOW_MS = 1000000, OLD_MS = 0, LAG_MAX_MS = 30000, FOLLOWERS = EX_BROKERS - 1 };
enum { ISR = 1, ELR = 2, PROPOSED = 4, LAGGING = 8, ACTIVE = 16, FETCHED = 32, SEEN = 64, CAUGHT_UP = 128 };
enum { LEADER_FIRST = 1, RECOVERING = 2, EXPANDS = 4, REFUSED = 8 };

/* The leader in the server's own types. */
struct real {
	struct core_isr isr;
	struct core_follower follower[FOLLOWERS];
};

/* A reminder for most additions to isr.h. */
_Static_assert(sizeof(struct core_isr) == 24, "add the new field to load and store");
_Static_assert(sizeof(struct core_follower) == 120, "add the new field to load and store");

static uint8_t
place_of(uint8_t leader, uint8_t follower)
{
	return follower - (follower > leader);
}

static int64_t
time_of(uint8_t flags, uint8_t bit)
{
	return flags & bit ? NOW_MS : OLD_MS;
}

static void
load(struct real *r, const struct ex_leader *l, uint8_t b)
{
	r->isr = (struct core_isr){ .follower = r->follower, .count = FOLLOWERS, .partition_epoch = l->partition_epoch,
		.phase = l->phase, .leader_first = l->flags & LEADER_FIRST, .recovering = l->flags & RECOVERING,
		.expands = l->flags & EXPANDS, .refused = l->flags & REFUSED };
	for (uint8_t i = 0; i < FOLLOWERS; i++) {
		const struct ex_follower *f = &l->follower[i];
		r->follower[i] = (struct core_follower){ .id = i + (i >= b), .isr = f->flags & ISR, .elr = f->flags & ELR,
			.proposed = f->flags & PROPOSED, .lagging = f->flags & LAGGING, .active = f->flags & ACTIVE, .lost = f->lost,
			.registered = f->registered, .failed = -1, .end = f->end, .start = f->start, .epoch = f->epoch,
			.fetch_end = f->fetch_end, .fetch_ms = time_of(f->flags, FETCHED), .seen_ms = time_of(f->flags, SEEN),
			.caught_ms = time_of(f->flags, CAUGHT_UP) };
	}
}

static void
store(struct ex_leader *l, const struct real *r)
{
	const struct core_isr *s = &r->isr;

	l->partition_epoch = (uint8_t)s->partition_epoch;
	l->phase = (uint8_t)s->phase;
	l->flags = (uint8_t)(s->leader_first * LEADER_FIRST | s->recovering * RECOVERING | s->expands * EXPANDS
	    | s->refused * REFUSED);
	for (uint8_t i = 0; i < FOLLOWERS; i++) {
		const struct core_follower *f = &r->follower[i];
		l->follower[i] = (struct ex_follower){ .flags = (uint8_t)(f->isr * ISR | f->elr * ELR | f->proposed * PROPOSED
			| f->lagging * LAGGING | f->active * ACTIVE | (f->fetch_ms == NOW_MS) * FETCHED
			| (f->seen_ms == NOW_MS) * SEEN | (f->caught_ms == NOW_MS) * CAUGHT_UP),
			.registered = (int8_t)f->registered, .end = (int8_t)f->end, .start = (int8_t)f->start,
			.epoch = (int8_t)f->epoch, .owes = l->follower[i].owes, .catching_up = l->follower[i].catching_up,
			.lost = f->lost,
			/* Its only use is to carry a recent fetch_ms over to caught_ms. */
			.fetch_end = (int8_t)(f->fetch_ms == NOW_MS && f->caught_ms != NOW_MS ? f->fetch_end : 0) };
	}
}

static struct core_isr_facts
facts(const struct ex_broker *k, const struct real *r)
{
	return (struct core_isr_facts){ .now_ms = NOW_MS, .lag_max_ms = LAG_MAX_MS, .high = k->log.high, .end = k->log.end,
		.kept_start = k->log.kept_start, .epoch_start = k->as_leader.epoch_start,
		.sufficient = 1 + r->follower[0].isr + r->follower[1].isr >= k->as_leader.min_isr };
}

static void
step(struct ex_state *s, uint8_t b, struct real *r, const struct core_isr_event *e)
{
	struct ex_broker *k = &s->broker[b];
	struct core_isr_facts x = facts(k, r);
	uint32_t actions = core_isr_step(&r->isr, &x, e);

	if (actions & CORE_ISR_RAISE_EPOCH)
		s->assigning |= (uint8_t)(1 << b);
	k->as_leader.timer = ((actions & CORE_ISR_SET_TIMER) || (k->as_leader.timer && e->kind != CORE_ISR_RETRY))
	    && (r->isr.phase == CORE_ISR_BACKOFF || r->isr.refused);
	x = facts(k, r);
	k->log.high = (uint8_t)core_isr_high(&r->isr, &x, k->log.synced);
}

void
ex_leader_step(struct ex_state *s, uint8_t b, struct core_isr_event e, uint8_t follower)
{
	struct real r;

	load(&r, &s->broker[b].as_leader, b);
	e.follower = follower == EX_NOBODY ? NULL : &r.follower[place_of(b, follower)];
	if (e.kind == CORE_ISR_FETCH)
		e.at_ms = e.follower->seen_ms;
	step(s, b, &r, &e);
	store(&s->broker[b].as_leader, &r);
}

static int32_t
list_of(uint8_t bits, int32_t *to)
{
	int32_t len = 0;

	for (int32_t b = 0; b < EX_BROKERS; b++)
		if (bits >> b & 1)
			to[len++] = b;
	return len;
}

void
ex_leader_take(struct ex_state *s, uint8_t b, const struct ex_metadata *d, bool newly)
{
	struct ex_broker *k = &s->broker[b];
	int32_t isr[EX_BROKERS] = { d->isr[0], d->isr[1], d->isr[2] }, elr[EX_BROKERS];
	struct real r;

	load(&r, &k->as_leader, b);
	k->as_leader.min_isr = k->own_min_isr != 0 ? k->own_min_isr : d->min_isr;
	if (newly) {
		k->as_leader.epoch_start = k->log.end;
		r.isr.partition_epoch = -1;
		for (uint8_t i = 0; i < FOLLOWERS; i++)
			r.follower[i] = core_isr_follower(i + (i >= b));
	}
	for (struct core_follower *f = r.follower; f < r.follower + FOLLOWERS; f++)
		f->lost = d->lost >> f->id & 1;
	step(s, b, &r, &(struct core_isr_event){ .kind = CORE_ISR_RECORD,
	    .record = { .partition_epoch = d->partition_epoch, .leader = b, .isr = isr,
		.isr_len = __builtin_popcount(ex_isr_bits(d->isr)), .elr = elr, .elr_len = list_of(d->elr, elr),
		.recovering = d->recovering } });
	for (struct core_follower *f = r.follower; f < r.follower + FOLLOWERS; f++)
		step(s, b, &r, &(struct core_isr_event){ .kind = CORE_ISR_BROKER, .follower = f,
		    .epoch = d->broker_epoch[f->id], .active = d->active >> f->id & 1 });
	store(&k->as_leader, &r);
}

int64_t
ex_leader_low(const struct ex_state *s, uint8_t b)
{
	struct real r;

	load(&r, &s->broker[b].as_leader, b);
	return core_isr_low(&r.isr, s->broker[b].log.kept_start);
}

bool
ex_leader_sufficient(const struct ex_state *s, uint8_t b)
{
	const struct ex_leader *l = &s->broker[b].as_leader;

	return 1 + (l->follower[0].flags & ISR) + (l->follower[1].flags & ISR) >= l->min_isr;
}

/* --- the log */

/* Also with too small an ISR, as acks=1 does. */
bool
ex_append(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_log *log = &s->broker[b].log;

	(void)variant;
	if (!ex_leads(s, b) || s->records == ex_scope->records)
		return false;
	s->epoch_of[s->records++] = s->broker[b].leader_epoch;
	ex_trace("broker %d appends record %c\n", b, 'a' + s->records - 1);
	log->record[log->end++] = s->records;
	if (!ex_may_happen(s, EX_CRASH) && log->synced == log->end - 1)
		log->synced = log->end;
	ex_leader_step(s, b, (struct core_isr_event){ .kind = CORE_ISR_APPEND, .offset = log->end - 1 }, EX_NOBODY);
	return true;
}

bool
ex_sync(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_log *log = &s->broker[b].log;

	(void)variant;
	if (log->synced == log->end && log->kept_start == log->start)
		return false;
	ex_trace("broker %d syncs its log\n", b);
	log->synced = log->end;
	log->kept_start = log->start;
	if (ex_leads(s, b))
		ex_leader_step(s, b, (struct core_isr_event){ .kind = CORE_ISR_FACTS }, EX_NOBODY);
	return true;
}

bool
ex_delete_records(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_broker *k = &s->broker[b];
	uint8_t to = variant + 1;

	if (!ex_leads(s, b) || to <= k->log.start || to > k->log.high)
		return false;
	ex_trace("broker %d deletes the records below offset %d\n", b, to);
	for (; k->log.start < to; k->log.start++)
		s->deleted |= (uint8_t)(1 << k->log.record[k->log.start]);
	return true;
}

/* --- timers */

bool
ex_lag(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_broker *k = &s->broker[b];

	(void)variant;
	if (!ex_leads(s, b))
		return false;
	ex_trace("replica.lag.time.max.ms passes on broker %d\n", b);
	for (struct ex_follower *f = k->as_leader.follower; f < k->as_leader.follower + FOLLOWERS; f++) {
		f->flags &= (uint8_t)~(FETCHED | SEEN | CAUGHT_UP);
		f->owes = f->end < k->log.end ? k->log.end : 0;
	}
	ex_leader_step(s, b, (struct core_isr_event){ .kind = CORE_ISR_LAG_CHECK }, EX_NOBODY);
	return true;
}

bool
ex_retry(struct ex_state *s, uint8_t b, uint8_t variant)
{
	(void)variant;
	if (!ex_leads(s, b))
		return false;
	ex_trace("the retry timer of broker %d fires\n", b);
	ex_leader_step(s, b, (struct core_isr_event){ .kind = CORE_ISR_RETRY }, EX_NOBODY);
	return true;
}

/* --- AlterPartition */

/* The node resends a request without telling the leader, so a copy of every request may still arrive. */
static void
keep_copy(struct ex_state *s, const struct ex_proposal *q)
{
	uint32_t at = 0;

	while (at < EX_COPIES_MAX && memcmp(&s->copy[at], q, sizeof *q) > 0)
		at++;
	if (at < EX_COPIES_MAX && memcmp(&s->copy[at], q, sizeof *q) == 0)
		return;
	rk_assert(!s->copy[EX_COPIES_MAX - 1].used);
	memmove(&s->copy[at + 1], &s->copy[at], (EX_COPIES_MAX - 1 - at) * sizeof *q);
	s->copy[at] = *q;
}

void
ex_abandon_request(struct ex_state *s, uint8_t b)
{
	struct ex_leader *l = &s->broker[b].as_leader;

	l->request = (struct ex_proposal){ 0 };
	l->responded = l->error = l->response_epoch = l->response_isr = 0;
}

/* The controller rejects all that it proposes, and a proposal would only hold its high watermark back. */
void
ex_leader_deposed(struct ex_state *s, uint8_t b)
{
	struct ex_leader *l = &s->broker[b].as_leader;

	if (l->request.used)
		return;
	l->phase = CORE_ISR_OUTDATED;
	l->flags = l->timer = 0;
	for (struct ex_follower *f = l->follower; f < l->follower + FOLLOWERS; f++) {
		f->flags &= (uint8_t)~LAGGING;
		f->owes = 0;
	}
}

bool
ex_send_proposal(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_broker *k = &s->broker[b];
	struct ex_leader *l = &k->as_leader;
	struct core_isr_member member[EX_BROKERS];
	struct real r;

	(void)variant;
	if (!ex_leads(s, b) || l->phase != CORE_ISR_QUEUED || l->request.used)
		return false;
	load(&r, l, b);
	step(s, b, &r, &(struct core_isr_event){ .kind = CORE_ISR_FACTS });
	struct core_isr_facts x = facts(k, &r);
	int32_t count = r.isr.phase == CORE_ISR_QUEUED ? core_isr_propose(&r.isr, &x, b, member) : 0;
	store(l, &r);
	ex_trace(count > 0 ? "broker %d proposes the ISR" : "broker %d drops its queued proposal", b);
	for (int32_t i = 0; i < EX_BROKERS && count > 0; i++) {
		l->request.isr[i] = i < count ? (uint8_t)member[i].id : EX_NOBODY;
		if (i >= count)
			continue;
		ex_trace(" %d", member[i].id);
		l->request.epoch[i] = (int8_t)(member[i].id == b ? k->broker_epoch : member[i].epoch);
		const struct ex_follower *f = member[i].id == b ? NULL : &l->follower[place_of(b, (uint8_t)member[i].id)];
		if (f != NULL && !(f->flags & ISR) && f->owes > 0 && x.sufficient)
			ex_fail("a follower that does not keep up is proposed for a sufficient ISR");
	}
	ex_trace("\n");
	if (count == 0)
		return true;
	l->request.used = true;
	l->request.leader = b;
	l->request.leader_epoch = k->leader_epoch;
	l->request.partition_epoch = l->partition_epoch;
	keep_copy(s, &l->request);
	return true;
}

bool
ex_read_response(struct ex_state *s, uint8_t b, uint8_t variant)
{
	struct ex_leader *l = &s->broker[b].as_leader;
	int32_t isr[EX_BROKERS];
	struct core_isr_event e = { .kind = CORE_ISR_RESPONSE, .err = l->error,
		.record = { .partition_epoch = l->response_epoch, .isr = isr, .isr_len = list_of(l->response_isr, isr) } };

	(void)variant;
	if (!l->responded)
		return false;
	ex_trace("    broker %d reads the response\n", b);
	ex_abandon_request(s, b);
	ex_leader_step(s, b, e, EX_NOBODY);
	return true;
}

bool
ex_time_out(struct ex_state *s, uint8_t b, uint8_t variant)
{
	(void)variant;
	if (!s->broker[b].as_leader.request.used)
		return false;
	ex_trace("    the request of broker %d times out\n", b);
	ex_abandon_request(s, b);
	ex_leader_step(s, b, (struct core_isr_event){ .kind = CORE_ISR_TIMEOUT }, EX_NOBODY);
	return true;
}

/* A copy of the request stays on its way, so the controller can still decide on it at any later time. Only the leader's
 * wait for the response is left out, which EX_DELAY covers. */
bool
ex_propose(struct ex_state *s, uint8_t b, uint8_t times_out)
{
	if (!ex_send_proposal(s, b, 0))
		return false;
	if (!s->broker[b].as_leader.request.used)
		return true;
	return times_out ? ex_time_out(s, b, 0) : ex_deliver_request(s, b, 0) && ex_read_response(s, b, 0);
}

/* --- followers' requests, as src/api/records/fetch_replica.c */

bool
ex_serve(struct ex_state *s, const struct ex_fetch *q, uint8_t max, struct ex_response *r)
{
	struct ex_broker *k = &s->broker[q->to];
	struct ex_log_view log;
	int32_t epoch;
	int64_t end;

	if (!ex_leads(s, q->to) || k->leader_epoch != q->leader_epoch)
		return false;
	*r = (struct ex_response){ .used = true };
	if (q->kind != EX_FETCH) {
		r->kind = q->kind == EX_LIST_END ? CORE_ON_LISTED_END : CORE_ON_LISTED_START;
		r->offset = q->kind == EX_LIST_END ? k->log.end : k->log.start;
		return true;
	}
	ex_log_view(&log, s, q->to);
	if (core_reconcile_fetch(&log.view, k->leader_epoch, q->offset, q->last_epoch, false, &epoch, &end) != RK_OK) {
		r->kind = CORE_ON_OUT_OF_RANGE;
		return true;
	}
	r->start = k->log.start;
	if (epoch >= 0) {
		r->kind = CORE_ON_DIVERGED;
		r->epoch = (uint8_t)epoch;
		r->offset = (uint8_t)end;
		r->high = k->log.high > end ? (uint8_t)(end + 1) : 0; /* only this comparison matters */
		return true;
	}
	struct ex_follower *f = &k->as_leader.follower[place_of(q->to, q->from)];
	if (q->broker_epoch < f->epoch)
		return false;
	if (q->offset >= f->owes)
		f->owes = 0;
	if (ex_scope->compacts && q->offset != f->end)
		f->catching_up = q->offset < rk_max(k->log.high, k->as_leader.epoch_start);
	ex_leader_step(s, q->to, (struct core_isr_event){ .kind = CORE_ISR_FETCH, .epoch = q->broker_epoch,
	    .offset = q->offset, .start = q->start }, q->from);
	r->kind = CORE_ON_SERVED;
	r->offset = q->offset;
	r->high = k->log.high;
	r->count = (uint8_t)rk_min(max, k->log.end - q->offset);
	while (r->count > 0 && k->log.gaps >> (q->offset + r->count - 1) & 1)
		r->count++;
	r->gaps = (uint8_t)(k->log.gaps & ((1 << r->count) - 1) << q->offset);
	r->cleaned = r->count > 0 ? k->log.cleaned : 0;
	memcpy(r->record, k->log.record + q->offset, r->count);
	return true;
}
