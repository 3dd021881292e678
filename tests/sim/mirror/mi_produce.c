/* mi_produce.c - idempotent and transactional producers at both sites. See mirror.h.
 *
 * A producer has one request in flight and retries it, also while its topic is read-only. Most producers get their IDs
 * before the mirror exists, so the two sites have equal IDs. */
#include "protocol/gen/end_txn.h"
#include "protocol/gen/init_producer_id.h"
#include "protocol/gen/produce.h"
#include "protocol/gen/request_markers.h"
#include "tests/sim/cluster/cl_load.h"
#include "tests/sim/mirror/mirror.h"

enum { TRANSACTION_KEY = 1, TRANSACTION_TIMEOUT_MS = 8000, BACKOFF = 500 * MS };

static void act(void *arg, bool lost);

static void
again(struct mi_producer *p, int64_t within_us)
{
	cl_after(p->site->cl, 1 + sim_below(mi.sim, within_us), act, p);
}

/* InitProducerId follows, which aborts an open transaction. */
static void
reset(struct mi_producer *p)
{
	p->id = -1;
	p->write = NULL;
	p->txn = NULL;
	p->ending = false;
}

static void
begin_epoch(struct mi_producer *p, int64_t id, int16_t epoch)
{
	reset(p);
	p->id = id;
	p->epoch = epoch;
	memset(p->sequence, 0, sizeof p->sequence);
}

static bool
is_fatal(enum rk_err err)
{
	return err == RK_OUT_OF_ORDER_SEQUENCE_NUMBER || err == RK_INVALID_PRODUCER_EPOCH || err == RK_PRODUCER_FENCED
	    || err == RK_INVALID_TXN_STATE || err == RK_UNKNOWN_PRODUCER_ID || err == RK_INVALID_PRODUCER_ID_MAPPING
	    || err == RK_TRANSACTION_ABORTABLE;
}

/* --- the coordinator */

static void
found(struct cl_ask *a, const void *res)
{
	struct mi_producer *p = a->arg;

	p->coordinator = mi_coordinator_in(res);
	again(p, p->coordinator < 0 ? BACKOFF : MS);
}

static void
initialized(struct cl_ask *a, const void *res)
{
	struct mi_producer *p = a->arg;
	const struct kp_init_producer_id_res *r = res;

	if (r != NULL && r->error_code == 0)
		begin_epoch(p, r->producer_id, r->producer_epoch);
	else
		p->coordinator = -1;
	again(p, p->id < 0 ? BACKOFF : MS);
}

/* Each broker has its own block of IDs, so using mostly one broker makes collisions likely. */
static void
initialize(struct mi_producer *p)
{
	struct cl *cl = p->site->cl;
	struct kp_init_producer_id_req q;
	int32_t node = p->transactional ? p->coordinator : mi.faults ? cl_some_broker(cl) : (int32_t)cl->nodes - 1;

	kp_defaults(&kp_init_producer_id_req_d, &q);
	q.transactional_id = p->transactional ? rk_str_of(p->name) : RK_STR_NULL;
	q.transaction_timeout_ms = TRANSACTION_TIMEOUT_MS;
	cl_ask(&p->client, node, KP_INIT_PRODUCER_ID, 5, &q, MI_TIMEOUT, initialized, p);
}

static void
ended(struct cl_ask *a, const void *res)
{
	struct mi_producer *p = a->arg;
	const struct kp_end_txn_res *r = res;

	if (r != NULL && r->error_code == 0) {
		p->txn->commit_acked = p->txn->commit_sent;
		begin_epoch(p, r->producer_id, r->producer_epoch);
	} else if (r != NULL && is_fatal(rk_err_of_wire(r->error_code))) {
		reset(p);
	} else {
		p->coordinator = -1;
	}
	again(p, p->ending ? BACKOFF : p->pace_us);
}

static void
end_transaction(struct mi_producer *p)
{
	if (!p->ending)
		p->txn->commit_sent = mi_percent(65);
	p->ending = true;
	struct kp_end_txn_req q = { .transactional_id = rk_str_of(p->name), .producer_id = p->id, .producer_epoch = p->epoch,
		.committed = p->txn->commit_sent };
	cl_ask(&p->client, p->coordinator, KP_END_TXN, 5, &q, MI_TIMEOUT, ended, p);
}

static void
marker_requested(struct cl_ask *a, const void *res)
{
	(void)res;
	again(a->arg, MS);
}

/* As a mirror does for another cluster's producer with this ID. That must not end this producer's transactions. */
static bool
request_marker(struct mi_producer *p)
{
	struct mi_log *l = mi_some_log(p->site);
	int32_t node = l == NULL ? -1 : mi_leader(&p->client, l);

	if (node < 0)
		return false;
	struct kp_request_markers_req_transactions t = { .topic = rk_str_of(l->part->topic->name),
		.topic_id = l->part->topic->id, .partition = l->part->index, .producer_id = p->id };
	cl_ask(&p->client, node, KP_REQUEST_MARKERS, 0, &(struct kp_request_markers_req){ .transactions = { &t, 1 } },
	    MI_TIMEOUT, marker_requested, p);
	return true;
}

/* --- records */

static void
check_acknowledgement(const struct mi_producer *p, int64_t base)
{
	const struct mi_write *w = p->write;

	if (w->batch == NULL || (w->batch->base != base && base >= w->log->part->deleted))
		mi_fail(w->log, "a batch of producer %" PRId64 " is acknowledged at offset %" PRId64 ", but is not there", p->id,
		    base);
	else
		mi_check_final(w);
	mi.site[0].cl->acked++;
}

/* As if every response were lost until the topic is read-only, so that the retry follows the fail-back. */
static bool
repeats_later(const struct mi_producer *p)
{
	const struct mi_site *s = p->site;

	return p == &mi.site[0].producer[1] && s->era == 0 && s->freezing;
}

static void
produced(struct cl_ask *a, const void *res)
{
	struct mi_producer *p = a->arg;
	const struct kp_produce_res *r = res;
	const struct mi_log *l = p->write->log;
	enum rk_err err = r == NULL ? RK_REQUEST_TIMED_OUT
	    : rk_err_of_wire(r->responses.at[0].partition_responses.at[0].error_code);

	if (err == RK_OK) {
		check_acknowledgement(p, r->responses.at[0].partition_responses.at[0].base_offset);
		p->write->acked = true;
		if (!repeats_later(p))
			p->write = NULL;
		p->acked++;
		again(p, p->pace_us);
		return;
	}
	if (err == RK_POLICY_VIOLATION) {
		mi.covered[MI_REFUSED]++;
	} else {
		cl_tell(p->site->cl, "%s: producer %" PRId64 " at node %d: %s", l->name, p->id, a->node + 1, rk_err_name(err));
		cl_metadata(&p->client);
	}
	/* A transactional producer can be fenced by its timeout. */
	bool expected = err == RK_OUT_OF_ORDER_SEQUENCE_NUMBER && l->unclean;
	if (is_fatal(err) && !p->transactional && !expected)
		mi_fail(l, "the next batch of idempotent producer %" PRId64 " is refused: %s", p->id, rk_err_name(err));
	if (is_fatal(err))
		reset(p);
	again(p, p->site->stopping && err == RK_POLICY_VIOLATION ? 100 * MS : BACKOFF);
}

static void
send_write(struct mi_producer *p)
{
	struct mi_write *w = p->write;
	int32_t node = mi_leader(&p->client, w->log);
	struct kp_produce_req_topic_data_partition_data part = { w->log->part->index,
		{ (uint8_t *)(uintptr_t)w->bytes.at, w->bytes.len, NULL } };
	struct kp_produce_req_topic_data topic = { .name = rk_str_of(w->log->part->topic->name),
		.partition_data = { &part, 1 } };
	struct kp_produce_req q = { .transactional_id = p->transactional ? rk_str_of(p->name) : RK_STR_NULL, .acks = -1,
		.timeout_ms = 5000, .topic_data = { &topic, 1 } };

	if (node < 0) {
		again(p, BACKOFF);
		return;
	}
	w->too_early = w->too_early && mi_read_only_at(w->log, &p->site->cl->node[node]);
	if (!p->transactional)
		cl_load_on_produce(p->site->cl);
	cl_ask(&p->client, node, KP_PRODUCE, 12, &q, MI_TIMEOUT, produced, p);
}

static void
new_write(struct mi_producer *p, struct mi_log *l)
{
	int32_t *sequence = &p->sequence[l->topic][l->part->index];
	struct sim_batch b = { .seed = sim_random(mi.sim), .value_max = 120, .seq = *sequence, .producer = p->id,
		.ms = 1790000000000 + mi.sim->now_us / MS, .epoch = p->epoch, .keys = MI_KEYS };

	b.count = *sequence == 0 ? 2 : 1 + (int32_t)sim_below(mi.sim, 3); /* first batches look like duplicates */
	b.attr = (p->transactional ? KP_ATTR_TXN : 0) | (!l->part->topic->compacted && mi_percent(10) ? KP_SNAPPY : 0);
	*sequence += b.count;
	if (p->transactional && p->txn == NULL)
		p->txn = rk_arena_get(&mi.arena, 1, sizeof *p->txn);
	p->write = rk_arena_get(&mi.arena, 1, sizeof *p->write);
	*p->write = (struct mi_write){ .log = l, .txn = p->txn, .bytes = sim_batch_make(&b, &mi.arena),
		.too_early = p->site->mirrors };
	mi_register(p->write);
	mi.site[0].cl->ops++;
	send_write(p);
}

static bool
awaits_race(const struct mi_producer *p)
{
	return mi.plan.races && p == &mi.site[1].producer[0] && mi.race_us > 0;
}

/* NULL: the producer has nothing to write now. */
static struct mi_log *
choose_log(struct mi_producer *p)
{
	struct mi_site *s = p->site;
	struct mi_log *l = mi_some_log(s);

	if (awaits_race(p) && mi.sim->now_us >= mi.race_us) {
		mi.race_us = 0;
		return &s->log[0][0];
	}
	if (l != NULL && p->eager && (s->mirrors || s->stopping) && s->confirmed[l->topic])
		return l;
	return s->active || s->freezing ? l : NULL;
}

static void
act(void *arg, bool lost)
{
	struct mi_producer *p = arg;
	struct mi_log *l;

	if (lost || (p->txn != NULL && p->site->active && !p->site->mirrors && mi_percent(3) && request_marker(p)))
		return;
	if (p->late && p->id < 0 && !p->site->active)
		again(p, BACKOFF);
	else if (p->transactional && p->coordinator < 0)
		mi_find_coordinator(&p->client, p->name, TRANSACTION_KEY, found, p);
	else if (p->id < 0)
		initialize(p);
	else if (p->write != NULL)
		send_write(p);
	else if (p->txn != NULL && (p->ending || mi_percent(30)))
		end_transaction(p);
	else if ((l = choose_log(p)) != NULL)
		new_write(p, l);
	else
		again(p, awaits_race(p) ? 10 * MS : p->pace_us);
}

void
mi_producers_start(struct mi_site *s)
{
	for (uint32_t i = 0; i < MI_PRODUCERS; i++) {
		struct mi_producer *p = &s->producer[i];
		cl_client_init(s->cl, &p->client, CL_CLIENT_PLACE + i);
		snprintf(p->name, sizeof p->name, "tx%u", i);
		p->site = s;
		p->id = p->coordinator = -1;
		p->transactional = mi.plan.transactions && i >= 2;
		p->eager = mi_percent(30);
		p->late = i > 0 && mi_percent(20);
		p->pace_us = cl_one_of(s->cl, 400 * MS, 1200 * MS, 2 * SECOND);
		cl_metadata(&p->client);
		again(p, 50 * MS);
	}
}

bool
mi_producers_ready(struct mi_site *s)
{
	for (const struct mi_producer *p = s->producer; p < s->producer + MI_PRODUCERS; p++)
		if (p->id < 0 && !p->late)
			return mi_waiting("%sproducer %s gets no ID", s->cl->label, p->name);
	return true;
}

bool
mi_producers_wrote(struct mi_site *s)
{
	for (const struct mi_producer *p = s->producer; p < s->producer + MI_PRODUCERS; p++)
		if (p->acked == 0)
			return mi_waiting("%sproducer %s cannot write", s->cl->label, p->name);
	return true;
}

bool
mi_producers_idle(struct mi_site *s)
{
	bool read_only = s->mirrors || s->frozen;

	for (const struct mi_producer *p = s->producer; p < s->producer + MI_PRODUCERS; p++)
		if (p->write != NULL ? !read_only || !mi_is_mirrored(p->write->log->topic) : !read_only && p->txn != NULL)
			return mi_waiting("%sproducer %s cannot finish", s->cl->label, p->name);
	return true;
}

/* A switch of sites came before the marker was copied, or has dropped it. */
static bool
marker_left_behind(const struct mi_log *l, const struct mi_batch *b)
{
	const struct mi_batch *marker = mi_marker_of(l, b);

	return marker == NULL ? l->site->mirrors : marker->origin != b->origin || marker->era != b->era;
}

void
mi_verify_transactions(const struct mi_log *l)
{
	for (uint32_t i = 0; i < l->count; i++) {
		const struct mi_batch *b = l->path[i];
		const struct mi_txn *txn = b->write != NULL ? b->write->txn : NULL;
		if (txn == NULL || !b->held[l->site->index] || b->emptied[l->site->index] || b->end <= l->part->deleted)
			continue;
		bool committed = mi_outcome(l, b) == MI_COMMITTED;
		if (committed && !txn->commit_sent)
			mi_fail(l, "the transaction at offset %" PRId64 " is committed, but not by its producer", b->base);
		if (!committed && txn->commit_acked && !marker_left_behind(l, b))
			mi_fail(l, "the transaction at offset %" PRId64 " was acknowledged, but is not committed", b->base);
	}
}
