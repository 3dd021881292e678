/* ti_produce.c - idempotent and transactional producers, each with one request in flight. See tier.h.
 *
 * Timestamps are out of order. A producer sometimes repeats an acknowledged batch much later, as if the response had
 * been lost, which tests the producer state of replicas that no longer have that batch. */
#include "protocol/gen/end_txn.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/init_producer_id.h"
#include "protocol/gen/produce.h"
#include "tests/sim/cluster/cl_load.h"
#include "tests/sim/tier/tier.h"

enum { TRANSACTION_KEY = 1, TRANSACTION_TIMEOUT_MS = 5000, BACKOFF = 500 * MS };

static void act(void *arg, bool lost);

static void
again(struct ti_producer *p, int64_t within_us)
{
	cl_after(ti.cl, 1 + ti_below(within_us), act, p);
}

/* With the ID -1, InitProducerId follows, which aborts an open transaction. */
static void
begin_epoch(struct ti_producer *p, int64_t id, int16_t epoch)
{
	p->id = id;
	p->epoch = epoch;
	p->log = NULL;
	p->in_transaction = p->ending = false;
	memset(p->sequence, 0, sizeof p->sequence);
}

static bool
is_fatal(enum rk_err err)
{
	return err == RK_OUT_OF_ORDER_SEQUENCE_NUMBER || err == RK_INVALID_PRODUCER_EPOCH || err == RK_PRODUCER_FENCED
	    || err == RK_INVALID_TXN_STATE || err == RK_UNKNOWN_PRODUCER_ID || err == RK_INVALID_PRODUCER_ID_MAPPING
	    || err == RK_TRANSACTION_ABORTABLE;
}

static void
on_coordinator(struct cl_ask *a, const void *res)
{
	struct ti_producer *p = a->arg;
	const struct kp_find_coordinator_res *r = res;

	p->coordinator = r != NULL && r->error_code == 0 ? r->node_id - 1 : -1;
	again(p, p->coordinator < 0 ? BACKOFF : MS);
}

static void
on_initialized(struct cl_ask *a, const void *res)
{
	struct ti_producer *p = a->arg;
	const struct kp_init_producer_id_res *r = res;

	if (r != NULL && r->error_code == 0)
		begin_epoch(p, r->producer_id, r->producer_epoch);
	else
		p->coordinator = -1;
	again(p, p->id < 0 ? BACKOFF : MS);
}

static void
initialize(struct ti_producer *p)
{
	struct kp_init_producer_id_req q;

	kp_defaults(&kp_init_producer_id_req_d, &q);
	q.transactional_id = p->transactional ? rk_str_of(p->name) : RK_STR_NULL;
	q.transaction_timeout_ms = TRANSACTION_TIMEOUT_MS;
	cl_ask(&p->client, p->transactional ? p->coordinator : cl_some_broker(ti.cl), KP_INIT_PRODUCER_ID, 5, &q, TI_TIMEOUT,
	    on_initialized, p);
}

static void
on_ended(struct cl_ask *a, const void *res)
{
	struct ti_producer *p = a->arg;
	const struct kp_end_txn_res *r = res;

	if (r != NULL && r->error_code == 0)
		begin_epoch(p, r->producer_id, r->producer_epoch);
	else if (r != NULL && is_fatal(rk_err_of_wire(r->error_code)))
		begin_epoch(p, -1, -1);
	else
		p->coordinator = -1;
	again(p, p->ending ? BACKOFF : p->pace_us);
}

static void
end_transaction(struct ti_producer *p)
{
	if (!p->ending)
		p->commits = ti_percent(50);
	p->ending = true;
	struct kp_end_txn_req q = { .transactional_id = rk_str_of(p->name), .producer_id = p->id, .producer_epoch = p->epoch,
		.committed = p->commits };
	cl_ask(&p->client, p->coordinator, KP_END_TXN, 5, &q, TI_TIMEOUT, on_ended, p);
}

static void
check_acknowledgement(const struct ti_producer *p, int64_t base)
{
	uint64_t hash = sim_batch_hash((const uint8_t *)p->batch.at);

	for (int32_t epoch = 0; epoch <= p->log->written_epoch; epoch++) {
		const struct ti_batch *b = ti_find(p->log, epoch, base);
		if (b != NULL && b->committed && b->base == base && sim_batch_hash(b->bytes) == hash)
			return;
	}
	ti_fail(p->log, "a batch is acknowledged at offset %" PRId64 ", but is not committed there", base);
}

static void
on_produced(struct cl_ask *a, const void *res)
{
	struct ti_producer *p = a->arg;
	const struct kp_produce_res *r = res;
	enum rk_err err = r == NULL ? RK_REQUEST_TIMED_OUT
	    : rk_err_of_wire(r->responses.at[0].partition_responses.at[0].error_code);

	if (err == RK_OK) {
		check_acknowledgement(p, r->responses.at[0].partition_responses.at[0].base_offset);
		if (p == ti.producer || !ti.cl->chaos || ti_percent(97)) {
			p->log = NULL;
			ti.covered[TI_ACKED] = ++ti.cl->acked;
		}
		again(p, p->log == NULL ? p->pace_us : 5 * SECOND);
		return;
	}
	cl_metadata(&p->client);
	/* A transactional producer can be fenced by its timeout. */
	bool expected = err == RK_OUT_OF_ORDER_SEQUENCE_NUMBER && p->log->unclean_epoch > 0;
	if (is_fatal(err) && !p->transactional && !expected)
		ti_fail(p->log, "node %d refuses the next batch of producer %" PRId64 ": %s", a->node + 1, p->id, rk_err_name(err));
	if (is_fatal(err))
		begin_epoch(p, -1, -1);
	again(p, BACKOFF);
}

static void
send_batch(struct ti_producer *p)
{
	int32_t node = ti_leader(&p->client, p->log);
	struct kp_produce_req_topic_data_partition_data part = { p->log->part->index,
		{ (uint8_t *)(uintptr_t)p->batch.at, p->batch.len, NULL } };
	struct kp_produce_req_topic_data topic = { .name = rk_str_of(p->log->part->topic->name),
		.partition_data = { &part, 1 } };
	struct kp_produce_req q = { .transactional_id = p->transactional ? rk_str_of(p->name) : RK_STR_NULL, .acks = -1,
		.timeout_ms = 2000, .topic_data = { &topic, 1 } };

	if (node >= 0 && !p->transactional)
		cl_load_on_produce(ti.cl);
	if (node < 0)
		again(p, BACKOFF);
	else
		cl_ask(&p->client, node, KP_PRODUCE, 12, &q, 3 * SECOND, on_produced, p);
}

/* The first producer keeps to the first partition, so that no offline partition holds it up. */
static void
send_new_batch(struct ti_producer *p)
{
	struct cl *cl = ti.cl;
	struct ti_log *l = p->log = p == ti.producer ? ti.log[0] : ti_some_log();
	int32_t *sequence = &p->sequence[l->topic][l->part->index];
	struct sim_batch b = { .seed = sim_random(cl->sim), .value_max = 200, .seq = *sequence, .producer = p->id,
		.epoch = p->epoch, .attr = p->transactional ? KP_ATTR_TXN : 0 };

	b.count = 1 + (int32_t)ti_below(3);
	b.ms = ti_wall_ms() + (ti_percent(10) ? ti_below(6000) - 3000 : 0);
	*sequence += b.count;
	p->in_transaction = p->transactional;
	p->batch = sim_batch_make(&b, &ti.arena);
	struct cl_op *op = rk_mem_room((void **)&cl->op, cl->ops, &cl->op_cap, sizeof *op);
	*op = (struct cl_op){ .part = l->part, .count = b.count, .base = -1,
		.hash = sim_batch_hash((const uint8_t *)p->batch.at) };
	sim_known_add(&cl->known, op->hash, cl->ops++);
	send_batch(p);
}

static void
act(void *arg, bool lost)
{
	struct ti_producer *p = arg;
	struct kp_find_coordinator_req find = { .key = rk_str_of(p->name), .key_type = TRANSACTION_KEY };

	if (lost)
		return;
	if (p->transactional && p->coordinator < 0)
		cl_ask(&p->client, cl_some_broker(ti.cl), KP_FIND_COORDINATOR, 3, &find, TI_TIMEOUT, on_coordinator, p);
	else if (p->id < 0)
		initialize(p);
	else if (p->log != NULL)
		send_batch(p);
	else if (p->in_transaction && (p->ending || !ti.cl->producing || ti_percent(25)))
		end_transaction(p);
	else if (ti.cl->producing)
		send_new_batch(p);
}

void
ti_producers_start(void)
{
	for (uint32_t i = 0; i < TI_PRODUCERS; i++) {
		struct ti_producer *p = &ti.producer[i];
		cl_client_init(ti.cl, &p->client, CL_CLIENT_PLACE + i);
		snprintf(p->name, sizeof p->name, "tx%u", i);
		p->id = p->coordinator = -1;
		p->transactional = ti.plan.transactions && i > 0;
		p->pace_us = cl_one_of(ti.cl, 200 * MS, 400 * MS, 600 * MS) * (i == 0 ? 1 : 2);
		again(p, 50 * MS);
	}
}

void
ti_producers_resume(void)
{
	ti.cl->producing = true;
	for (struct ti_producer *p = ti.producer; p < ti.producer + TI_PRODUCERS; p++)
		again(p, p->pace_us);
}

bool
ti_producers_idle(void)
{
	for (const struct ti_producer *p = ti.producer; p < ti.producer + TI_PRODUCERS; p++)
		if (p->log != NULL || p->in_transaction || p->id < 0)
			return ti_waiting("producer %s cannot finish", p->name);
	return true;
}
