/* metadata.c - key 3: who is there, which topics, who leads what. */
#include "base/limits/limit.h"
#include "base/set.h"
#include "protocol/gen/metadata.h"
#include "src/api/cluster.h"
#include "src/api/cluster/metadata_cache.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/api/slices.h"
#include "src/config/config.h"
#include "src/core/broker.h"
#include "src/core/lease.h"
#include "src/core/problems.h"

typedef struct kp_metadata_res_topics topic_out;
typedef struct kp_metadata_res_topics_partitions part_out;

enum { IDS_FROM = 12, TOPIC_NAME_MAX = 249, MISSING_MAX = 8 };

struct asked {
	struct api_call *c;
	const struct kp_metadata_req *q;
	struct kp_metadata_res *res;
	struct api_brokers brokers;
	bool all, shared;        /* all topics are requested; topics come from the cache */
	uint64_t variant;        /* of the cache's entries, in this slice */
	bool *skipped;           /* of each topic of the request: it is a repetition, or left out */
	uint32_t missing;        /* topics noted for the problem topic_missing, up to MISSING_MAX */
	char from[TOPIC_NAME_MAX + 1]; /* of all topics: the first one of the next slice */
};

static topic_out *
next(struct asked *a)
{
	struct kp_metadata_res *res = a->res;
	topic_out *t = &res->topics.at[res->topics.len++];

	*t = (topic_out){.name = RK_STR_NULL, .topic_authorized_operations = INT32_MIN};
	return t;
}

/* Removes the brokers that the client cannot reach. Returns whether there were any. */
static bool
drop_unavailable(const struct asked *a, int32_t *id, int32_t *count)
{
	int32_t all = *count;

	*count = 0;
	for (int32_t i = 0; i < all; i++) {
		const struct api_broker *b = api_broker(&a->brokers, id[i]);
		if (b != NULL && b->alive && b->reached)
			id[(*count)++] = id[i];
	}
	return *count < all;
}

static void
add_parts(struct asked *a, topic_out *t, int32_t count)
{
	struct core_topic *local = a->c->may_redirect ? core_topic_of(a->c->shared->core, t->topic_id) : NULL;
	struct api_part p;

	t->partitions.at =
	    rk_arena_get(&a->c->arena, (size_t)rk_max(count, 1), sizeof *t->partitions.at);
	for (int32_t i = 0; i < count && t->partitions.at != NULL; i++) {
		if (!api_part_of(a->c, &a->brokers, t->topic_id, i, a->c->head.version < 6, &p))
			continue;
		if (a->c->head.version == 0) { /* its clients expect every replica in the list of brokers */
			(void)drop_unavailable(a, p.isr, &p.isr_count);
			if (drop_unavailable(a, p.replicas, &p.replica_count) && p.err == RK_OK)
				p.err = RK_REPLICA_NOT_AVAILABLE;
		}
		const struct core_partition *replica = core_partition(local, i);
		if (replica != NULL && core_lease_suspended(replica)) {
			p.leader = -1;
			p.err = RK_LEADER_NOT_AVAILABLE;
			a->c->redirected = true;
		}
		part_out *o = &t->partitions.at[t->partitions.len++];
		o->error_code = rk_err_wire(p.err);
		o->partition_index = i;
		o->leader_id = p.leader;
		o->leader_epoch = p.leader_epoch;
		o->replica_nodes.at = p.replicas;
		o->replica_nodes.len = p.replica_count;
		o->isr_nodes.at = p.isr;
		o->isr_nodes.len = p.isr_count;
		o->offline_replicas.at = p.offline;
		o->offline_replicas.len = p.offline_count;
	}
}

static void
add_topic(struct api_slices *s, const struct meta_topic *m)
{
	struct asked *a = s->arg;
	topic_out *t = next(a);

	t->name = rk_arena_str(&a->c->arena, m->name);
	t->topic_id = m->id;
	t->is_internal = meta_topic_internal(m->name);
	if (a->q->include_topic_authorized_operations)
		t->topic_authorized_operations = api_ops(a->c, ACCESS_TOPIC, t->name);
	if (a->shared && api_metadata_cache_get(s, a->variant))
		return;
	add_parts(a, t, m->partitions);
}

static void
add_error(struct asked *a, struct rk_str name, struct rk_uuid id, enum rk_err err)
{
	topic_out *t = next(a);

	t->error_code = rk_err_wire(err);
	t->name = name;
	t->topic_id = id;
	t->is_internal = name.len > 0 && meta_topic_internal(name);
	if (a->q->include_topic_authorized_operations && err != RK_UNKNOWN_TOPIC_ID && err != RK_TOPIC_AUTHORIZATION_FAILED)
		t->topic_authorized_operations = api_ops(a->c, ACCESS_TOPIC, name);
}

/* Who may not describe it hears nothing else: not whether it exists, not what belongs to its name or id. */
static void
add_barred(struct asked *a, struct rk_str name, struct rk_uuid id)
{
	topic_out *t = next(a);

	t->error_code = rk_err_wire(RK_TOPIC_AUTHORIZATION_FAILED);
	t->name = name;
	t->topic_id = id;
}

static void
unknown(struct asked *a, struct rk_str name)
{
	struct rk_str why;
	bool make = a->q->allow_auto_topic_creation && a->c->shared->conf->auto_create_topics_enable;

	if (make && !api_sees_cluster(a->c, ACCESS_CREATE) && !api_may_do(a->c, ACCESS_CREATE, ACCESS_TOPIC, name)) {
		add_error(a, name, (struct rk_uuid){{0}}, RK_TOPIC_AUTHORIZATION_FAILED);
		return;
	}
	if (!meta_topic_name_check(name, &a->c->arena, &why)) {
		add_error(a, name, (struct rk_uuid){{0}}, RK_INVALID_TOPIC_EXCEPTION);
		return;
	}
	if (make && a->c->shared->node->auto_create != NULL)
		a->c->shared->node->auto_create(a->c, name);
	if (!make && a->q->allow_auto_topic_creation && !meta_topic_internal(name) && a->missing++ < MISSING_MAX)
		core_problem_topic_missing(a->c->shared->core, name, a->c->who->peer, a->c->head.client_id);
	add_error(a, name, (struct rk_uuid){{0}}, RK_UNKNOWN_TOPIC_OR_PARTITION);
}

static bool
any_id(const struct asked *a)
{
	for (int32_t i = 0; a->c->head.version >= IDS_FROM && i < a->q->topics.len; i++)
		if (!rk_uuid_zero(a->q->topics.at[i].topic_id))
			return true;
	return false;
}

static void
find_skipped(struct asked *a)
{
	struct rk_set seen = rk_set_make(&a->c->arena, a->q->topics.len);
	bool ids = any_id(a); /* then what is only named is left out, as Kafka does */

	a->skipped = rk_arena_get(&a->c->arena, (size_t)a->q->topics.len, sizeof *a->skipped);
	for (int32_t i = 0; a->skipped != NULL && i < a->q->topics.len; i++) {
		const struct kp_metadata_req_topics *t = &a->q->topics.at[i];
		a->skipped[i] = ids ? rk_uuid_zero(t->topic_id) || rk_set_seen(&seen, rk_set_id(&t->topic_id), 0)
		    : t->name.len > 0 && rk_set_seen(&seen, t->name, 0);
	}
}

static void
add_named(struct api_slices *s)
{
	struct asked *a = s->arg;
	struct meta_topic m;

	for (; api_slices_more(s); s->next++) {
		struct rk_uuid id = a->q->topics.at[s->next].topic_id;
		struct rk_str name = a->q->topics.at[s->next].name;
		bool by_id = a->c->head.version >= IDS_FROM && !rk_uuid_zero(id);
		if (a->skipped[s->next])
			continue;
		bool known = by_id && meta_topic_of(&a->c->view, id, &m);
		if (known ? !api_may(a->c, m.name) : !by_id && name.len >= 0 && !api_may(a->c, name))
			add_barred(a, known ? RK_STR_NULL : name, id);
		else if (known)
			add_topic(s, &m);
		else if (by_id)
			add_error(a, RK_STR_NULL, id, RK_UNKNOWN_TOPIC_ID);
		else if (name.len >= 0 && meta_topic_named(&a->c->view, name, &m))
			add_topic(s, &m);
		else if (name.len >= 0)
			unknown(a, name);
		if (a->shared)
			api_metadata_cache_put(s, a->variant);
	}
}

static void
add_all(struct api_slices *s)
{
	struct asked *a = s->arg;
	struct meta_topics it;
	bool more = meta_topics_begin(&it, &a->c->view, rk_str_of(a->from));

	for (; more && api_slices_more(s); more = meta_topics_next(&it), s->next++) {
		if (api_sees(a->c, ACCESS_DESCRIBE, ACCESS_TOPIC, it.topic.name))
			add_topic(s, &it.topic);
		if (a->shared)
			api_metadata_cache_put(s, a->variant);
	}
	if (more)
		rk_str_copy(a->from, sizeof a->from, it.topic.name);
	else
		s->count = s->next;
	meta_topics_end(&it);
}

static void
add_brokers(struct asked *a)
{
	struct kp_metadata_res *res = a->res;

	res->brokers.at = rk_arena_get(&a->c->arena, a->brokers.count + 1, sizeof *res->brokers.at);
	for (uint32_t i = 0; i < a->brokers.count && res->brokers.at != NULL; i++) {
		const struct api_broker *b = &a->brokers.at[i];
		if ((!b->alive && !core_broker_lingers(a->c->shared->core, b->id)) || !b->reached)
			continue;
		res->brokers.at[res->brokers.len].node_id = b->id;
		res->brokers.at[res->brokers.len].host = b->host;
		res->brokers.at[res->brokers.len].port = b->port;
		res->brokers.at[res->brokers.len++].rack = b->rack;
	}
}

/* The first slice reads the brokers, which may have changed while the request was queued. */
static void
fill(struct api_slices *s)
{
	struct asked *a = s->arg;

	if (s->next == 0) {
		size_t used = a->c->arena.used;
		if (!api_brokers_of(a->c, &a->brokers))
			return;
		add_brokers(a);
		a->res->controller_id = api_any_broker(a->c, &a->brokers);
		s->arena_max += a->c->arena.used - used;
	}
	if (a->shared)
		a->variant = api_metadata_cache_begin(a->c, &a->brokers);
	if (a->all)
		add_all(s);
	else
		add_named(s);
}

/* Versions 10 and 11 have a field for ids that they may not use; later ones need a name or an id.
 */
static enum rk_err
malformed(const struct asked *a)
{
	for (int32_t i = 0; i < a->q->topics.len; i++) {
		bool named = a->q->topics.at[i].name.len >= 0;
		bool has_id = !rk_uuid_zero(a->q->topics.at[i].topic_id);
		if (a->c->head.version < IDS_FROM && (!named || has_id))
			return RK_INVALID_REQUEST;
		if (!named && !has_id)
			return RK_UNKNOWN_SERVER_ERROR;
	}
	return RK_OK;
}

static enum api_fate
refuse(struct asked *a, enum rk_err err)
{
	a->res->topics.at = rk_arena_get(&a->c->arena, (size_t)a->q->topics.len, sizeof *a->res->topics.at);
	if (a->res->topics.at == NULL)
		return API_CLOSE;
	for (int32_t i = 0; i < a->q->topics.len; i++) {
		struct rk_str name = a->q->topics.at[i].name;
		add_error(a, name.len < 0 ? rk_lit("") : name, a->q->topics.at[i].topic_id, err);
	}
	for (int32_t i = 0; i < a->res->topics.len; i++)
		a->res->topics.at[i].topic_authorized_operations = INT32_MIN;
	a->res->error_code = rk_err_wire(err);
	return API_NOW;
}

enum api_fate
api_metadata(struct api_call *c, const struct kp_metadata_req *q, struct kp_metadata_res *res)
{
	struct asked *a = rk_arena_get(&c->arena, 1, sizeof *a);
	bool all = q->topics.len < 0 || (c->head.version == 0 && q->topics.len == 0);

	rk_assert(c->view.txn != NULL && res == c->res);
	if (a == NULL)
		return API_CLOSE;
	*a = (struct asked){.c = c, .q = q, .res = res, .all = all};
	enum rk_err err = malformed(a);
	if (err != RK_OK)
		return refuse(a, err);
	a->shared = !q->include_topic_authorized_operations && !c->may_redirect
	    && rk_limit_exceeded(UNSHARED_METADATA_PARTITIONS, meta_partitions_count(&c->view));
	res->cluster_id = rk_str_of(c->shared->cluster_id);
	if (q->include_cluster_authorized_operations)
		res->cluster_authorized_operations = api_cluster_ops(c);
	if (!all)
		find_skipped(a);
	return api_slices_run(&(struct api_slices){.call = c, .list = "topics", .count = all ? INT32_MAX : q->topics.len,
	    .fill = fill, .arg = a});
}
