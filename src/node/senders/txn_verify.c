/* txn_verify.c - asks a transaction coordinator to verify or add partitions (KIP-890; Kafka's
 * AddPartitionsToTxnManager).
 *
 * Nothing is retried here: the producer gets the error and retries. A transactional ID appears once in a request,
 * because the response is keyed by it. A local coordinator is called directly. */
#include "base/mem.h"
#include "base/logging/rare.h"
#include "base/set.h"
#include "protocol/gen/add_partitions_to_txn.h"
#include "protocol/gen/keys.h"
#include "src/node/senders/txn.h"

enum { FIRST_BROKER_VERSION = 4, ABORTABLE_VERSION = 5 };

typedef struct kp_add_partitions_to_txn_req_transactions txn_req;
typedef struct kp_add_partitions_to_txn_req_transactions_topics topic_req;
typedef struct kp_add_partitions_to_txn_res_results_by_transaction txn_res;
typedef struct kp_add_partitions_to_txn_res_results_by_transaction_topic_results topic_res;

struct verification {
	struct node_item item;
	struct core_verify *verify;
	/* For a local coordinator. */
	bool waiting;
	struct coord_txn_asker asker;
	struct rk_arena arena;
	txn_req request;
	txn_res response;
};

static struct core_verify *
verify_of(const struct node_item *item)
{
	return rk_of(item, struct verification, item)->verify;
}

void
node_txn_verify(void *node, struct core_verify *v)
{
	struct node *n = node;

	rk_assert(v->count > 0 && v->done != NULL);
	v->node = NULL;
	if (n->txn == NULL)
		return;
	struct verification *x = v->node = rk_new(struct verification);
	x->verify = v;
	rk_arena_init(&x->arena, NODE_BATCH_BYTES_MAX);
	node_item_add(&n->txn->verifications, &x->item);
	node_item_schedule(&x->item);
}

void
node_txn_unverify(void *node, struct core_verify *v)
{
	struct verification *x = v->node;

	(void)node;
	if (x == NULL)
		return;
	v->node = NULL;
	if (x->waiting)
		coord_txn_forget(&x->asker);
	node_item_remove(&x->item);
	rk_arena_free(&x->arena);
	rk_mem_put(x);
}

static enum rk_err
result_of(const txn_res *res, const struct core_verify_part *part)
{
	for (int32_t i = 0; i < res->topic_results.len; i++) {
		const topic_res *t = &res->topic_results.at[i];
		if (!rk_str_eq(t->name, part->topic))
			continue;
		for (int32_t k = 0; k < t->results_by_partition.len; k++)
			if (t->results_by_partition.at[k].partition_index == part->partition)
				return rk_err_of_wire(t->results_by_partition.at[k].partition_error_code);
	}
	return RK_NETWORK_EXCEPTION; /* as if there were no response */
}

/* Gives each partition its result, or err if res is NULL. */
static void
finish(struct node_item *item, const txn_res *res, enum rk_err err)
{
	struct core_verify *v = verify_of(item);

	for (int32_t i = 0; i < v->count; i++)
		v->part[i].err = res == NULL ? err : result_of(res, &v->part[i]);
	node_txn_unverify(NULL, v);
	v->done(v);
}

static void
encode(const struct core_verify *v, struct rk_arena *arena, txn_req *out)
{
	topic_req *topics = rk_arena_get(arena, (size_t)v->count, sizeof *topics), *topic = NULL;
	int32_t *partitions = rk_arena_get(arena, (size_t)v->count, sizeof *partitions);

	*out = (txn_req){ .transactional_id = rk_arena_str(arena, v->transactional_id), .producer_id = v->producer_id,
		.producer_epoch = v->producer_epoch, .verify_only = !v->add, .topics.at = topics };
	for (int32_t i = 0; i < v->count && !arena->over; i++) {
		if (topic == NULL || !rk_str_eq(topic->name, v->part[i].topic)) {
			topic = &topics[out->topics.len++];
			*topic = (topic_req){ .name = rk_arena_str(arena, v->part[i].topic), .partitions.at = &partitions[i],
				.topic_id = v->part[i].topic_id };
		}
		partitions[i] = v->part[i].partition;
		topic->partitions.len++;
	}
}

/* --- A local coordinator */

static void
on_local_response(struct coord_txn_asker *asker)
{
	struct verification *x = rk_of(asker, struct verification, asker);

	x->waiting = false;
	finish(&x->item, x->arena.over ? NULL : &x->response, RK_NETWORK_EXCEPTION);
}

static void
verify_locally(struct node *n, struct verification *x)
{
	struct coord_shard *shard;
	enum rk_err err = coord_find(n->shared.txns, x->verify->transactional_id, &shard);

	if (err != RK_OK) {
		RK_RARE("txn: the local coordinator is not ready to verify");
		finish(&x->item, NULL, err);
		return;
	}
	x->asker = (struct coord_txn_asker){ .done = on_local_response, .arena = &x->arena, .version = ABORTABLE_VERSION };
	encode(x->verify, &x->arena, &x->request);
	x->waiting = !x->arena.over && coord_txn_add(shard, &x->asker, &x->request, &x->response);
	if (!x->waiting)
		on_local_response(&x->asker);
}

/* --- The sender's callbacks */

/* -1: the transactional ID has no coordinator now. */
static int32_t
find_coordinator(struct node *n, struct rk_str transactional_id)
{
	struct rk_str name = rk_lit("__transaction_state");
	struct meta_view view;
	struct meta_topic t;
	int32_t leader;

	meta_view_begin(n->image, &view);
	bool exists = meta_topic_named(&view, name, &t) && t.partitions > 0;
	meta_view_end(&view);
	return exists && node_partition_leader(n, name, coord_slot(transactional_id, t.partitions), &leader) ? leader : -1;
}

static struct rk_str
transactional_id(const struct node_item *item)
{
	return verify_of(item)->transactional_id;
}

static void
route(struct node_item *item)
{
	struct node *n = item->sender->node;
	int32_t coordinator = find_coordinator(n, transactional_id(item));

	if (coordinator < 0) {
		RK_RARE("txn: verification finds no coordinator");
		finish(item, NULL, RK_COORDINATOR_NOT_AVAILABLE);
	} else if (coordinator == n->conf->node_id) {
		verify_locally(n, rk_of(item, struct verification, item));
	} else {
		node_item_enqueue(item, coordinator);
	}
}

static void
build(struct node_batch *b)
{
	struct kp_add_partitions_to_txn_req *q = rk_arena_get(&b->arena, 1, sizeof *q);
	txn_req *txns = rk_arena_get(&b->arena, (size_t)b->count, sizeof *txns);

	if (b->arena.over)
		return;
	kp_defaults(&kp_add_partitions_to_txn_req_d, q);
	q->transactions.at = txns;
	rk_list_each(&b->items, m)
		encode(verify_of(rk_of(m, struct node_item, link)), &b->arena, &txns[q->transactions.len++]);
	b->request = (struct node_request){ KP_ADD_PARTITIONS_TO_TXN, FIRST_BROKER_VERSION, -1,
		b->sender->node->conf->request_timeout_ms, q };
}

static void
on_response(struct node_batch *b, const void *response)
{
	const struct kp_add_partitions_to_txn_res *res = response;
	struct rk_set rows = rk_set_make(&b->arena, b->count);
	enum rk_err err = rk_err_of_wire(res->error_code);

	if (err == RK_CLUSTER_AUTHORIZATION_FAILED) /* concerns this broker, and would mislead the producer */
		err = RK_INVALID_TXN_STATE;
	for (int32_t i = 0; err == RK_OK && i < res->results_by_transaction.len; i++)
		rk_set_add(&rows, res->results_by_transaction.at[i].transactional_id, 0)->value = (uint32_t)i;
	for (struct node_item *item; (item = node_batch_take(b)) != NULL;) {
		const struct rk_set_entry *row = rk_set_find(&rows, transactional_id(item), 0);
		finish(item, row == NULL ? NULL : &res->results_by_transaction.at[row->value],
		    err == RK_OK ? RK_NETWORK_EXCEPTION : err);
	}
}

static void
on_failure(struct node_item *item, enum rk_err err)
{
	(void)err;
	RK_RARE("txn: a verification request fails");
	finish(item, NULL, RK_NETWORK_EXCEPTION);
}

static void
on_close(struct node_item *item)
{
	node_txn_unverify(NULL, verify_of(item));
}

const struct node_sender_kind node_txn_verify_kind = {
	.purpose = "txn-verify", .batch_max = 500, .in_flight_max = 1,
	.check_ms = NODE_TXN_CHECK_MS, .abandon_at = NODE_BROKER_INACTIVE,
	.route = route, .unique_key = transactional_id, .build = build, .on_response = on_response,
	.on_failure = on_failure, .on_close = on_close,
};
