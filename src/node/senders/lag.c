/* lag.c - asks partition leaders for their end offsets, to compute the lag of the groups that this node coordinates.
 *
 * A metrics scrape records the offsets that it lacks (src/coord/group/ends.h). They are requested with one ListOffsets
 * for each leader, in time for the next scrape. Nothing is retried or queued: a later scrape asks again. */
#include "base/mem.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_offsets.h"
#include "src/coord/group/ends.h"
#include "src/node/inside.h"
#include "src/node/senders/sender.h"
#include "src/node/senders/senders.h"

enum { PARTITIONS_MAX = 2000, INTERVAL_MS = 1000, TIMEOUT_MS = 5000, LATEST_TIMESTAMP = -1, CONSUMER_REPLICA_ID = -1 };

struct node_lag {
	struct node_sender sender;
	int64_t asked_ms;
};

struct lookup {
	struct node_item item;
	int32_t partition;
	struct rk_str topic; /* stored after the struct */
};

static void
build(struct node_batch *b)
{
	struct kp_list_offsets_req *q = rk_arena_get(&b->arena, 1, sizeof *q);
	struct kp_list_offsets_req_topics *t = rk_arena_get(&b->arena, (size_t)b->count, sizeof *t);
	struct kp_list_offsets_req_topics_partitions *p = rk_arena_get(&b->arena, (size_t)b->count, sizeof *p);

	if (b->arena.over)
		return;
	kp_defaults(&kp_list_offsets_req_d, q);
	q->replica_id = CONSUMER_REPLICA_ID;
	q->topics.at = t;
	rk_list_each(&b->items, m) {
		const struct lookup *l = rk_of(m, struct lookup, item.link);
		*p = (struct kp_list_offsets_req_topics_partitions){ .partition_index = l->partition,
			.current_leader_epoch = -1, .timestamp = LATEST_TIMESTAMP };
		t[q->topics.len++] = (struct kp_list_offsets_req_topics){ .name = l->topic, .partitions = { p++, 1 } };
	}
	b->request = (struct node_request){ KP_LIST_OFFSETS, 1, -1, TIMEOUT_MS, q };
}

static void
free_lookup(struct node_item *item)
{
	node_item_remove(item);
	rk_mem_put(rk_of(item, struct lookup, item));
}

static void
on_response(struct node_batch *b, const void *response)
{
	const struct kp_list_offsets_res *res = response;
	struct node *n = b->sender->node;

	for (int32_t i = 0; i < res->topics.len; i++)
		for (int32_t k = 0; k < res->topics.at[i].partitions.len; k++) {
			const struct kp_list_offsets_res_topics_partitions *p = &res->topics.at[i].partitions.at[k];
			if (p->error_code == 0)
				coord_end_told(n->core, res->topics.at[i].name, p->partition_index, p->offset, rk_now(n->env));
		}
	for (struct node_item *item; (item = node_batch_take(b)) != NULL;)
		free_lookup(item);
}

static void
on_failure(struct node_item *item, enum rk_err err)
{
	(void)err;
	free_lookup(item);
}

static const struct node_sender_kind kind = {
	.purpose = "lag", .batch_max = PARTITIONS_MAX, .in_flight_max = 1,
	.build = build, .on_response = on_response, .on_failure = on_failure, .on_close = free_lookup,
};

static void
add_lookup(struct node *n, const struct coord_end *end)
{
	int32_t leader;

	if (!node_partition_leader(n, end->topic, end->partition, &leader) || leader < 0
	    || node_sender_busy(&n->lag->sender, leader))
		return;
	struct lookup *l = rk_mem_get(sizeof *l + (size_t)end->topic.len);
	l->partition = end->partition;
	l->topic = (struct rk_str){ memcpy(l + 1, end->topic.at, (size_t)end->topic.len), end->topic.len };
	node_item_add(&n->lag->sender, &l->item);
	node_item_enqueue(&l->item, leader);
}

void
node_lag_ask(struct node *n)
{
	int64_t now_ms = rk_now(n->env);
	const struct coord_end *end;

	if (n->lag == NULL || n->stopping || n->failed || !n->logs_loaded || now_ms - n->lag->asked_ms < INTERVAL_MS
	    || coord_ends_count(n->core) == 0)
		return;
	n->lag->asked_ms = now_ms;
	uint64_t count = rk_min(coord_ends_count(n->core), PARTITIONS_MAX);
	for (uint64_t i = 0; i < count && (end = coord_end_due(n->core, now_ms)) != NULL; i++)
		add_lookup(n, end);
	node_sender_flush(&n->lag->sender);
}

/* A client is waiting for a share group's lag. */
static void
ask_now(void *node)
{
	struct node *n = node;

	n->lag->asked_ms = INT64_MIN / 2;
	node_lag_ask(n);
}

bool
node_lag_open(struct node *n)
{
	coord_ends_asker(n->core, ask_now, n);
	n->lag = rk_new(struct node_lag);
	n->lag->asked_ms = INT64_MIN / 2;
	node_sender_open(&n->lag->sender, n, &kind);
	return true;
}

void
node_lag_close(struct node *n)
{
	if (n->lag == NULL)
		return;
	coord_ends_asker(n->core, NULL, NULL);
	node_sender_close(&n->lag->sender);
	rk_mem_put(n->lag);
	n->lag = NULL;
}
