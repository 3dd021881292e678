/* tier.c - implements struct tier_transport over the inter-broker listener. */
#include "src/node/tier/tier.h"
#include "base/mem.h"
#include "src/core/broker.h"
#include "src/meta/image.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/tier/tier.h"
#include "storage/remote/remote.h"

enum { TIMEOUT_MS = 8000 };

struct peer {
	int32_t broker;
	struct node_link *link[TIER_LANES];
};

struct node_tier {
	struct tier_transport transport;
	struct node *node;
	struct peer *peer;
	uint32_t peers, peer_cap;
};

struct pending {
	struct node_ask ask;
	struct node *node;
	struct tier_call *call;
};

static struct node_link *
link_to(struct node_tier *t, int32_t broker, enum tier_lane lane)
{
	static const char *const purpose[TIER_LANES] = { "consumer", "producer", "offsets" };
	const struct core_broker *b = core_broker(t->node->core, broker);
	char client_id[64];
	uint32_t i = 0;

	if (b == NULL || !b->reachable)
		return NULL;
	while (i < t->peers && t->peer[i].broker != broker)
		i++;
	if (i == t->peers)
		*(struct peer *)rk_mem_room((void **)&t->peer, t->peers++, &t->peer_cap, sizeof *t->peer) =
		    (struct peer){ .broker = broker };
	struct node_link **link = &t->peer[i].link[lane];
	if (*link != NULL) {
		node_link_to(*link, b->host, b->port);
		return *link;
	}
	snprintf(client_id, sizeof client_id, ST_REMOTE_CLIENT_ID "_%d_%s", t->node->conf->node_id, purpose[lane]);
	return *link = node_link_new(t->node, RK_TO_BROKER, client_id, b->host, b->port);
}

static void
on_response(struct node_ask *ask, enum rk_err err, const void *response, int16_t version)
{
	struct pending *p = rk_of(ask, struct pending, ask);

	(void)version;
	p->call->pending = NULL;
	if (!p->node->stopping && !p->node->failed)
		p->call->done(p->call, err, response);
	rk_mem_put(p);
}

static bool
start(struct tier_transport *transport, struct tier_call *c)
{
	struct node_tier *t = rk_of(transport, struct node_tier, transport);
	struct node_link *link = NULL;

	rk_assert(c->pending == NULL);
	if (c->broker != TIER_CONTROLLER && (link = link_to(t, c->broker, c->lane)) == NULL)
		return false;
	struct pending *p = c->pending = rk_new(struct pending);
	*p = (struct pending){ .node = t->node, .call = c };
	node_ask_init(&p->ask, on_response);
	if (link == NULL)
		node_desk_ask(t->node, &p->ask, c->key, c->min_version, c->max_version, c->request, TIMEOUT_MS);
	else
		node_link_ask(link, &p->ask, c->key, c->min_version, c->max_version, c->request, TIMEOUT_MS);
	return true;
}

static void
cancel(struct tier_transport *transport, struct tier_call *c)
{
	struct pending *p = c->pending;

	(void)transport;
	if (p != NULL && c->broker == TIER_CONTROLLER)
		node_desk_forget(p->node, &p->ask);
	else if (p != NULL)
		node_ask_forget(&p->ask);
	rk_mem_put(p);
	c->pending = NULL;
}

static struct rk_str
read_metadata(struct tier_transport *transport, int64_t offset, uint32_t max_bytes, struct rk_arena *a)
{
	return node_quorum_read(rk_of(transport, struct node_tier, transport)->node, offset, max_bytes, a);
}

static uint32_t
metadata_crc(struct tier_transport *transport, int64_t offset)
{
	return node_quorum_crc_before(rk_of(transport, struct node_tier, transport)->node, offset);
}

bool
node_tier_open(struct node *n)
{
	if (!n->conf->remote_log_storage_system_enable || n->env->objects == NULL)
		return true;
	struct st_remote *remote = node_tier_remote(n->env, n->conf);
	if (remote == NULL)
		return false;
	n->tier = rk_new(struct node_tier);
	*n->tier = (struct node_tier){ .transport = { start, cancel, read_metadata, metadata_crc }, .node = n };
	n->shared.tier = tier_new(n->core, remote, &n->tier->transport, n->cluster_id);
	return true;
}

void
node_tier_on_record(struct node *n, int16_t type, const void *record)
{
	if (n->tier == NULL)
		return;
	if (type == KP_REMOVE_TOPIC_RECORD)
		tier_topic_removed(n->shared.tier, ((const struct kp_remove_topic_record *)record)->topic_id);
	if (type == KP_TOPIC_RECORD || type == KP_REMOVE_TOPIC_RECORD || type == KP_CONFIG_RECORD)
		tier_metadata_changed(n->shared.tier);
	if (type == KP_REGISTER_BROKER_RECORD)
		tier_renew_claim(n->shared.tier);
	if (type == KP_CONFIG_RECORD) {
		const struct kp_config_record *r = record;
		tier_config_changed(n->shared.tier, r->resource_type == META_OF_TOPIC ? r->resource_name : RK_STR_NULL, r->name);
	}
	if (type == KP_PARTITION_RECORD)
		tier_leaders_changed(n->shared.tier, &((const struct kp_partition_record *)record)->topic_id);
	else if (type == KP_PARTITION_CHANGE_RECORD)
		tier_leaders_changed(n->shared.tier, &((const struct kp_partition_change_record *)record)->topic_id);
	else if (type == KP_REMOVE_TOPIC_RECORD || type == KP_END_TRANSACTION_RECORD)
		tier_leaders_changed(n->shared.tier, NULL);
}

void
node_tier_on_snapshot(struct node *n)
{
	if (n->tier == NULL)
		return;
	tier_metadata_changed(n->shared.tier);
	tier_renew_claim(n->shared.tier);
	tier_leaders_changed(n->shared.tier, NULL);
}

void
node_tier_end_of_turn(struct node *n)
{
	if (n->tier != NULL && n->ready)
		tier_start(n->shared.tier);
}

void
node_tier_close(struct node *n)
{
	struct node_tier *t = n->tier;

	if (t == NULL)
		return;
	tier_free(n->shared.tier);
	for (uint32_t i = 0; i < t->peers; i++)
		for (int lane = 0; lane < TIER_LANES; lane++)
			node_link_free(t->peer[i].link[lane]);
	rk_mem_put(t->peer);
	rk_mem_put(t);
	n->shared.tier = NULL;
	n->tier = NULL;
}
