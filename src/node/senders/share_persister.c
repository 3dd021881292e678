/* share_persister.c - takes operations on share partition state to the share coordinator (Kafka's
 * PersisterStateManager).
 *
 * The operations of one key run one at a time, in order, through all retries. An operation that is cancelled in flight
 * holds back the next one until its request ends. Summaries are exempt, because any client can ask for many.
 *
 * A local coordinator is called directly. Its result arrives in the middle of the core's work, so the operation is
 * scheduled again and reports the result at the end of the event loop iteration.
 *
 * A request has one API and one group, and many are in flight on a connection. A rookery broker executes them as they
 * arrive, so that they share syncs. Apache Kafka executes one after the other. */
#include "base/mem.h"
#include "src/node/senders/share.h"

static const struct coord_share_state no_state = { .start = -1, .complete = -1 };

static struct node_share_op *
op_of(struct node_item *item)
{
	return rk_of(item, struct node_share_op, item);
}

static uint64_t
hash(const struct coord_share_key *k)
{
	return rk_hash(k->group.at, (size_t)k->group.len, rk_hash(k->topic.id, sizeof k->topic.id, (uint32_t)k->partition));
}

static struct node_share_op *
find_last(struct node_share *share, const struct coord_share_key *k)
{
	for (struct rk_node *m = rk_map_first(&share->last_ops, hash(k)); m != NULL; m = rk_map_next(m)) {
		struct node_share_op *op = rk_of(m, struct node_share_op, node);
		if (op->key.partition == k->partition && rk_uuid_eq(op->key.topic, k->topic)
		    && rk_str_eq(op->key.group, k->group))
			return op;
	}
	return NULL;
}

static void
on_committed(struct coord_share_job *job)
{
	node_item_schedule(&rk_of(job, struct node_share_op, job)->item);
}

void
node_share_op_start(struct node_share *share, struct coord_share_ask *ask)
{
	struct rk_arena scratch;

	rk_arena_init(&scratch, NODE_BATCH_BYTES_MAX);
	struct rk_str name = coord_share_name(&ask->key, &scratch);
	rk_assert(name.len > 0);
	/* The name is not in the operation's arena, whose first block is ten times as large as the operation. */
	struct node_share_op *op = ask->carried = rk_mem_get(sizeof *op + (size_t)name.len);
	*op = (struct node_share_op){ .ask = ask, .key = ask->key, .ordered = ask->what != COORD_SHARE_SUM,
		.job.done = on_committed };
	rk_arena_init(&op->arena, NODE_BATCH_BYTES_MAX);
	op->name = (struct rk_str){ memcpy(op + 1, name.at, (size_t)name.len), name.len };
	rk_arena_free(&scratch);
	op->key.group.at = op->name.at;
	op->item.group_tag = (int16_t)ask->what;
	op->item.group_name = op->key.group;
	node_item_add(&share->state, &op->item);
	if (op->ordered) {
		op->previous = find_last(share, &op->key);
		rk_map_add(&share->last_ops, &op->node, hash(&op->key));
	}
	if (op->previous == NULL) {
		node_item_schedule(&op->item);
	} else {
		op->previous->next = op;
		rk_map_del(&share->last_ops, &op->previous->node);
	}
}

/* Separates the operation from its caller, and returns the caller. NULL: it was cancelled before. */
static struct coord_share_ask *
detach(struct node_share_op *op)
{
	struct coord_share_ask *ask = op->ask;

	if (ask != NULL)
		ask->carried = NULL;
	op->ask = NULL;
	return ask;
}

/* Frees the operation, and lets the next one of its key run. */
static void
free_op(struct node_share_op *op)
{
	struct node_share *share = rk_of(op->item.sender, struct node_share, state);

	rk_assert(op->ask == NULL && op->item.state != NODE_ITEM_IN_FLIGHT);
	if (op->job.waits)
		coord_share_job_fail(&op->job, RK_COORDINATOR_NOT_AVAILABLE);
	node_item_remove(&op->item);
	if (op->previous != NULL)
		op->previous->next = op->next;
	if (op->next != NULL) {
		op->next->previous = op->previous;
		if (op->previous == NULL)
			node_item_schedule(&op->next->item);
	} else if (op->ordered) {
		rk_map_del(&share->last_ops, &op->node);
		if (op->previous != NULL)
			rk_map_add(&share->last_ops, &op->previous->node, hash(&op->key));
	}
	rk_arena_free(&op->arena);
	rk_mem_put(op);
}

static void
cancel(struct node_item *item)
{
	(void)detach(op_of(item));
	if (item->state != NODE_ITEM_IN_FLIGHT)
		free_op(op_of(item));
}

void
node_share_op_cancel(void *node, struct coord_share_ask *ask)
{
	struct node_share_op *op = ask->carried;

	(void)node;
	rk_assert(op->ask == ask);
	cancel(&op->item);
}

static bool
retriable(const struct node_share_op *op, enum rk_err err)
{
	const struct core_topic *topic;

	switch (err) {
	case RK_NOT_COORDINATOR:
	case RK_COORDINATOR_NOT_AVAILABLE:
	case RK_COORDINATOR_LOAD_IN_PROGRESS:
	case RK_NETWORK_EXCEPTION:
	case RK_REQUEST_TIMED_OUT:
		return true;
	case RK_UNKNOWN_TOPIC_OR_PARTITION: /* if this node has the partition, one of the two images is behind */
		topic = core_topic_of(op->item.sender->node->core, op->key.topic);
		return topic != NULL && (uint32_t)op->key.partition < topic->partitions;
	default:
		return false;
	}
}

void
node_share_op_result(struct node_share_op *op, enum rk_err err, struct rk_str message,
    const struct coord_share_state *state)
{
	rk_assert(op->previous == NULL);
	op->executed = false;
	if (op->ask != NULL && retriable(op, err)) {
		node_item_retry(&op->item);
		return;
	}
	struct coord_share_ask *ask = detach(op);
	if (ask != NULL)
		ask->done(ask, err, message, state != NULL ? state : &no_state);
	free_op(op);
}

/* -1: there is no coordinator now. Starts the creation of the state topic if that is missing. */
static int32_t
find_coordinator(struct node *n, struct rk_str name)
{
	struct core_topic *topic = core_topic_named(n->core, rk_lit(COORD_SHARE_TOPIC));

	if (topic == NULL)
		node_auto_create_internal(n, rk_lit(COORD_SHARE_TOPIC));
	if (topic == NULL || topic->partitions == 0)
		return -1;
	return node_share_leader(n, topic, coord_slot(name, (int32_t)topic->partitions));
}

static void
route(struct node_item *item)
{
	struct node_share_op *op = op_of(item);
	struct node *n = item->sender->node;
	enum rk_err err = RK_COORDINATOR_NOT_AVAILABLE;
	struct coord_shard *shard;

	rk_assert(op->ask != NULL && op->previous == NULL);
	if (op->executed) {
		node_share_op_result(op, op->job.err, op->job.message, &op->job.got);
		return;
	}
	int32_t coordinator = find_coordinator(n, op->name);
	if (coordinator >= 0 && coordinator != n->conf->node_id) {
		node_item_enqueue(item, coordinator);
	} else if (coordinator < 0 || (err = coord_find(n->shared.shares, op->name, &shard)) != RK_OK) {
		node_share_op_result(op, err, RK_STR_NULL, NULL);
	} else {
		op->executed = true;
		if (!coord_share_do(shard, &op->job, op->ask->what, &op->key, &op->ask->state, &op->arena))
			node_item_schedule(item);
	}
}

static void
on_failure(struct node_item *item, enum rk_err err)
{
	(void)err;
	node_share_op_result(op_of(item), RK_NETWORK_EXCEPTION, RK_STR_NULL, NULL);
}

static void
on_deadline(struct node_item *item)
{
	struct node_share_op *op = op_of(item);
	struct coord_share_ask *ask = op->ask;
	struct node *n = item->sender->node;

	if (ask == NULL)
		return;
	rk_say_limited(&n->share->timeouts, rk_now(n->env), RK_WARN,
	    "The share coordinator for %.*s (group:topic ID:partition) did not respond within %d s. %s.",
	    (int)rk_min(op->name.len, 300), op->name.at, NODE_SHARE_DEADLINE_MS / 1000,
	    core_topic_named(n->core, rk_lit(COORD_SHARE_TOPIC)) != NULL
	    ? "Check the leaders and in-sync replicas of " COORD_SHARE_TOPIC
	    : "Topic " COORD_SHARE_TOPIC " could not be created. Check that the cluster has at least "
	      "share.coordinator.state.topic.replication.factor brokers");
	cancel(item);
	ask->done(ask, RK_COORDINATOR_NOT_AVAILABLE, RK_STR_NULL, &no_state);
}

const struct node_sender_kind node_share_state_kind = {
	.purpose = "share-state", .batch_max = 256, .in_flight_max = 32, .flushed_by_user = true,
	.backoff_min_ms = NODE_SHARE_BACKOFF_MIN_MS, .backoff_max_ms = NODE_SHARE_BACKOFF_MAX_MS,
	.check_ms = NODE_SHARE_CHECK_MS, .deadline_ms = NODE_SHARE_DEADLINE_MS,
	.abandon_at = NODE_BROKER_FENCED, .abandon_disconnects = true,
	.route = route, .build = node_share_build, .on_response = node_share_on_response, .on_failure = on_failure,
	.on_deadline = on_deadline, .on_close = cancel,
};
