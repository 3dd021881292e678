/* local_cluster.c - the node's own cluster as a sender's destination: addresses and leaders from the metadata. */
#include "protocol/gen/metadata_records.h"
#include "src/core/broker.h"
#include "src/node/inside.h"
#include "src/node/senders/sender.h"
#include "src/node/senders/senders.h"

enum { PARTITION_BYTES_MAX = 1 << 20 };

bool
node_local_connect(struct node *n, int32_t broker, const char *purpose, struct node_link **link)
{
	const struct core_broker *b = core_broker(n->core, broker);
	char client_id[64];

	if (b == NULL || !b->reachable)
		return false;
	if (*link != NULL) {
		node_link_to(*link, b->host, b->port);
		return true;
	}
	snprintf(client_id, sizeof client_id, "broker-%" PRId32 "-%s", n->conf->node_id, purpose);
	*link = node_link_new(n, RK_TO_BROKER, client_id, b->host, b->port);
	return true;
}

enum node_liveness
node_broker_liveness(const struct node *n, int32_t broker)
{
	const struct core_broker *b = core_broker(n->core, broker);

	if (b == NULL || b->fenced)
		return NODE_BROKER_FENCED;
	return b->active && b->reachable ? NODE_BROKER_ACTIVE : NODE_BROKER_INACTIVE;
}

bool
node_partition_leader(struct node *n, struct rk_str topic, int32_t partition, int32_t *leader)
{
	struct kp_partition_record record;
	struct meta_view view;
	struct meta_topic t;
	struct rk_arena arena;

	rk_arena_init(&arena, PARTITION_BYTES_MAX);
	meta_view_begin(n->image, &view);
	bool exists = meta_topic_named(&view, topic, &t) && meta_partition(&view, t.id, partition, &arena, &record);
	*leader = exists ? record.leader : -1;
	meta_view_end(&view);
	rk_arena_free(&arena);
	return exists;
}
