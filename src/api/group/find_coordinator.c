/* find_coordinator.c - key 10: which broker coordinates a group, a transactional id or, from version 6, the state of
 * a share partition (KIP-699: several from version 4).
 *
 * That is the leader of the partition of the internal topic in which the name has its place. When the topic is
 * not there yet it is made, and the client asks again. */
#include "protocol/gen/find_coordinator.h"
#include "src/api/cluster.h"
#include "src/api/group/group.h"
#include "src/api/may.h"
#include "src/api/slices.h"
#include "src/coord/share/share_state.h"

enum { GROUP = 0, TRANSACTION = 1, SHARE = 2, SHARES_FROM = 6 };

struct found {
	enum rk_err err;
	int32_t id, port;
	struct rk_str host;
};

/* Whether the key may be asked for. That of a share partition is written anew, as its coordinator has it. */
static enum rk_err
admit(struct api_call *c, struct rk_str *key, int8_t type)
{
	struct coord_share_key k;

	if (type == GROUP)
		return api_may_do(c, ACCESS_DESCRIBE, ACCESS_GROUP, *key) ? RK_OK : RK_GROUP_AUTHORIZATION_FAILED;
	if (type == TRANSACTION)
		return api_may_do(c, ACCESS_DESCRIBE, ACCESS_TRANSACTIONAL_ID, *key) ? RK_OK
										     : RK_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
	if (type != SHARE || c->head.version < SHARES_FROM)
		return RK_INVALID_REQUEST;
	if (!api_may_cluster(c, ACCESS_CLUSTER_ACTION))
		return RK_CLUSTER_AUTHORIZATION_FAILED;
	if (!coord_share_key_of(*key, &k))
		return RK_INVALID_REQUEST;
	*key = coord_share_name(&k, &c->arena);
	return key->len < 0 ? RK_COORDINATOR_NOT_AVAILABLE : RK_OK;
}

static void
find(struct api_call *c, const struct api_brokers *all, struct rk_str key, int8_t type, struct found *f)
{
	static const char *const topics[] = { "__consumer_offsets", "__transaction_state", COORD_SHARE_TOPIC };
	struct meta_topic t;
	struct api_part p;

	*f = (struct found){ .err = admit(c, &key, type), .id = -1, .port = -1, .host = rk_lit("") };
	if (f->err != RK_OK)
		return;
	struct rk_str topic = rk_str_of(topics[type]);
	f->err = RK_COORDINATOR_NOT_AVAILABLE;
	if (!meta_topic_named(&c->view, topic, &t) || t.partitions <= 0) {
		if (c->shared->node->auto_create != NULL)
			c->shared->node->auto_create(c, topic);
		return;
	}
	if (!api_part_of(c, all, t.id, coord_slot(key, t.partitions), false, &p) || p.leader < 0)
		return;
	const struct api_broker *b = api_broker(all, p.leader);
	if (b == NULL || !b->alive || !b->reached)
		return;
	*f = (struct found){ .err = RK_OK, .id = b->id, .port = b->port, .host = b->host };
}

static void
add_keys(struct api_slices *s)
{
	struct api_call *c = s->call;
	const struct kp_find_coordinator_req *q = c->req;
	struct kp_find_coordinator_res *res = c->res;
	int8_t type = q->key_type;
	struct found f;

	for (; api_slices_more(s); s->next++) {
		struct kp_find_coordinator_res_coordinators *o = &res->coordinators.at[res->coordinators.len++];
		o->key = q->coordinator_keys.at[s->next];
		find(c, s->arg, o->key, type, &f);
		o->error_code = rk_err_wire(f.err);
		bool whole = type < GROUP || type > SHARE || f.err == RK_CLUSTER_AUTHORIZATION_FAILED; /* these have words */
		o->error_message = whole ? rk_str_of(rk_err_text(f.err)) : rk_lit("");
		o->node_id = f.id;
		o->host = f.host;
		o->port = f.port;
	}
}

enum api_fate
api_find_coordinator(struct api_call *c, const struct kp_find_coordinator_req *q, struct kp_find_coordinator_res *res)
{
	struct api_brokers *all = rk_arena_get(&c->arena, 1, sizeof *all);
	struct found f;

	if (all == NULL || !api_brokers_of(c, all))
		return API_CLOSE;
	if (c->head.version >= 4)
		return api_slices_run(&(struct api_slices){ .call = c, .list = "coordinators", .count = q->coordinator_keys.len,
		    .fill = add_keys, .arg = all });
	find(c, all, q->key, c->head.version >= 1 ? q->key_type : GROUP, &f);
	res->error_code = rk_err_wire(f.err);
	res->error_message = f.err == RK_OK ? rk_lit("NONE") : rk_str_of(rk_err_text(f.err));
	res->node_id = f.id;
	res->host = f.host;
	res->port = f.port;
	return API_NOW;
}
