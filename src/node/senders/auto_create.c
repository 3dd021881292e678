/* auto_create.c - creates topics while no client waits for the result (Kafka's AutoTopicCreationManager).
 *
 * AS_BROKER: topics of auto.create.topics.enable, the coordinators' topics and dead-letter topics. The controller sees
 * the broker's principal. Errors are not kept, because the caller asks again.
 *
 * AS_CLIENT: the internal topics of a streams group. The request is forwarded as if the client had sent it, so the
 * client's ACLs and quotas apply. An error is cached for a while: it is reported to the members, whose heartbeats would
 * otherwise repeat the request.
 *
 * In each mode, a topic is in at most one request. The modes are independent, so a client's error never blocks the
 * broker. Topics in flight are limited, and the oldest cached errors make room for new ones. A tenant has a share of
 * each mode's topics, in which its cached errors count too. */
#include "base/limits/limit.h"
#include "base/mem.h"
#include "base/set.h"
#include "base/state/ledger.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/envelope.h"
#include "src/api/quota.h"
#include "src/api/security/audit.h"
#include "src/config/scope.h"
#include "src/core/problems.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/senders/senders.h"
#include "storage/remote/segment.h"

enum mode { AS_BROKER, AS_CLIENT, MODES };
enum { ERRORS_MAX = 10000, ERROR_BYTES_MAX = 500, NAME_BYTES_MAX = 249 };
enum { TIMEOUT_MS = 30000, ARENA_MAX = 64 << 20, MIN_VERSION = 2, MAX_VERSION = 7 };
static const int32_t in_flight_max[MODES] = { [AS_BROKER] = 1000, [AS_CLIENT] = 10000 };
static const enum rk_state_kind kinds[MODES] = { RK_STATE_AUTO_TOPICS, RK_STATE_STREAMS_TOPICS };

struct topic {
	struct rk_node node; /* in by_name */
	struct rk_list link; /* in its creation, or in errors */
	struct rk_charge charge;
	enum mode mode;
	char *error;         /* NULL: in flight */
	int64_t expires_ms;  /* of the error */
	struct rk_str name;  /* stored after the struct */
};

struct creation { /* one CreateTopics request */
	struct rk_list link, topics;
	struct node *node;
	enum mode mode;
	struct access_who *principal; /* the client that caused it; NULL: none */
	int64_t deadline_ms, error_ttl_ms;
	struct node_ask ask;
	struct rk_arena arena;
	struct kp_create_topics_req request;
	struct kp_envelope_req envelope;
};

struct node_auto_create {
	struct rk_map by_name;
	struct rk_list creations, errors; /* errors: oldest first */
	int32_t in_flight[MODES], error_count;
};

/* --- Topics in flight, and cached errors */

static struct node_auto_create *
get_state(struct node *n)
{
	if (n->auto_create == NULL) {
		n->auto_create = rk_new(struct node_auto_create);
		rk_list_init(&n->auto_create->creations);
		rk_list_init(&n->auto_create->errors);
	}
	return n->auto_create;
}

static void
remove_topic(struct node_auto_create *all, struct topic *t)
{
	int32_t *count = t->error == NULL ? &all->in_flight[t->mode] : &all->error_count;

	rk_assert(*count > 0);
	--*count;
	rk_map_del(&all->by_name, &t->node);
	rk_list_del(&t->link);
	rk_charge_close(&t->charge);
	rk_mem_put(t->error);
	rk_mem_put(t);
}

/* NULL: the topic is not in flight, and has no error or an expired one. */
static struct topic *
find_topic(struct node *n, enum mode mode, struct rk_str name)
{
	struct node_auto_create *all = get_state(n);

	rk_assert(name.len >= 0);
	for (struct rk_node *m = rk_map_first(&all->by_name, rk_hash(name.at, (size_t)name.len, mode)); m != NULL;
	    m = rk_map_next(m)) {
		struct topic *t = rk_of(m, struct topic, node);
		if (t->mode != mode || !rk_str_eq(t->name, name))
			continue;
		if (t->error == NULL || t->expires_ms > rk_now(n->env))
			return t;
		remove_topic(all, t);
		break;
	}
	return NULL;
}

static void
add_topic(struct creation *c, struct rk_str name)
{
	struct node_auto_create *all = c->node->auto_create;
	struct topic *t = rk_mem_get(sizeof *t + (size_t)name.len);

	rk_assert(name.len > 0 && find_topic(c->node, c->mode, name) == NULL);
	rk_assert(all->in_flight[c->mode] < in_flight_max[c->mode]);
	t->mode = c->mode;
	t->name = (struct rk_str){ memcpy(t + 1, name.at, (size_t)name.len), name.len };
	rk_map_add(&all->by_name, &t->node, rk_hash(name.at, (size_t)name.len, c->mode));
	rk_list_add(&c->topics, &t->link);
	all->in_flight[c->mode]++;
	rk_charge_open(&t->charge, c->node->env->ledger, kinds[c->mode], t->name);
	rk_charge_add(&t->charge, 0, 1);
}

/* pending: topics of the same request that are not added yet. They can take a tenant above its share. */
static bool
has_room(struct node *n, enum mode mode, struct rk_str name, int32_t pending)
{
	if (get_state(n)->in_flight[mode] + pending < in_flight_max[mode]
	    && rk_ledger_has_slot(n->env->ledger, kinds[mode], name, in_flight_max[mode]))
		return true;
	rk_ledger_count_overflow(n->env->ledger, kinds[mode]);
	return false;
}

static void
expire_errors(struct node *n)
{
	rk_list_each_safe(&get_state(n)->errors, m, next) {
		if (rk_of(m, struct topic, link)->expires_ms > rk_now(n->env))
			return;
		remove_topic(n->auto_create, rk_of(m, struct topic, link));
	}
}

static void
cache_error(struct creation *c, struct topic *t, enum rk_err err, struct rk_str message)
{
	struct node_auto_create *all = c->node->auto_create;

	rk_assert(t->error == NULL && t->mode == AS_CLIENT && err != RK_OK);
	if (message.len <= 0)
		message = rk_str_of(rk_err_text(err));
	t->error = rk_mem_str(message.at, (size_t)rk_min(message.len, ERROR_BYTES_MAX));
	t->expires_ms = rk_now(c->node->env) + c->error_ttl_ms;
	all->in_flight[AS_CLIENT]--;
	rk_list_del(&t->link);
	rk_list_add(&all->errors, &t->link);
	if (++all->error_count <= ERRORS_MAX)
		return;
	rk_ledger_count_overflow(c->node->env->ledger, RK_STATE_STREAMS_TOPICS);
	remove_topic(all, rk_of(all->errors.next, struct topic, link));
}

static void
cache_errors(struct creation *c, const struct kp_create_topics_res *res)
{
	struct rk_set failed = rk_set_make(&c->arena, res->topics.len); /* value: the first index in res */

	for (int32_t i = res->topics.len; i-- > 0;) {
		enum rk_err err = rk_err_of_wire(res->topics.at[i].error_code);
		if (err != RK_OK && err != RK_TOPIC_ALREADY_EXISTS)
			rk_set_add(&failed, res->topics.at[i].name, 0)->value = (uint32_t)i;
	}
	rk_list_each_safe(&c->topics, m, next) {
		struct topic *t = rk_of(m, struct topic, link);
		const struct rk_set_entry *e = rk_set_find(&failed, t->name, 0);
		if (e != NULL)
			cache_error(c, t, rk_err_of_wire(res->topics.at[e->value].error_code),
			    res->topics.at[e->value].error_message);
	}
}

/* --- Requests */

/* Frees the creation. err applies to the topics that have no cached error yet. */
static void
finish(struct creation *c, enum rk_err err)
{
	rk_assert(!node_ask_busy(&c->ask));
	while (!rk_list_empty(&c->topics)) {
		struct topic *t = rk_of(c->topics.next, struct topic, link);
		if (err != RK_OK && c->mode == AS_CLIENT)
			cache_error(c, t, err, RK_STR_NULL);
		else
			remove_topic(c->node->auto_create, t);
	}
	rk_list_del(&c->link);
	access_who_drop(c->principal);
	rk_arena_free(&c->arena);
	rk_mem_put(c);
}

static void
send_request(struct creation *c)
{
	int64_t timeout_ms = rk_max(c->deadline_ms - rk_now(c->node->env), 1);

	c->ask.who = c->mode == AS_CLIENT && node_leads(c->node) ? c->principal : NULL;
	if (c->mode == AS_CLIENT && !node_leads(c->node))
		node_desk_ask(c->node, &c->ask, KP_ENVELOPE, 0, 0, &c->envelope, timeout_ms);
	else
		node_desk_ask(c->node, &c->ask, KP_CREATE_TOPICS, MIN_VERSION, MAX_VERSION, &c->request, timeout_ms);
}

static enum rk_err
open_envelope(const struct kp_envelope_res *envelope, struct rk_arena *arena, struct kp_create_topics_res *res)
{
	enum { HEADER_BYTES = 5 }; /* the correlation ID, and no tagged fields */
	struct rk_str data = envelope->response_data;
	enum rk_err err = node_forward_error(envelope);

	if (err == RK_OK && (data.len < HEADER_BYTES || kp_read(&kp_create_topics_res_d, MAX_VERSION, data.at + HEADER_BYTES,
	    (size_t)data.len - HEADER_BYTES, arena, res, NULL) != RK_OK))
		return RK_UNKNOWN_SERVER_ERROR;
	return err;
}

/* Clients retry without an error message while a coordinator's topic is missing. Of other topics, only a replication
 * factor that cannot be met is reported, because a policy refuses them on purpose. */
static void
report_refusal(struct creation *c, const struct kp_create_topics_res *res)
{
	const struct kp_create_topics_req_topics *t = c->request.topics.at;
	enum rk_err err = res->topics.len == 1 ? rk_err_of_wire(res->topics.at[0].error_code) : RK_OK;
	bool internal = meta_topic_internal(t->name);

	if (err != RK_INVALID_REPLICATION_FACTOR
	    && (!internal || err == RK_OK || err == RK_TOPIC_ALREADY_EXISTS || rk_err_retriable(err)))
		return;
	struct core_problem *x = core_problem_note(c->node->core, CORE_TOPIC_NOT_CREATED, t->name, -1, RK_STR_NULL,
	    CORE_PROBLEM_LASTS_MS);
	struct rk_str why = res->topics.at[0].error_message;
	if (x == NULL)
		return;
	x->cause = err;
	x->value = t->replication_factor < 0 ? c->node->conf->default_replication_factor : t->replication_factor;
	why.len -= why.len > 0 && why.at[why.len - 1] == '.';
	core_problem_open(c->node->core, x, "The topic %s cannot be created, so the clients that need it hang (%s): %.*s",
	    x->name, rk_err_name(err), (int)rk_min(rk_max(why.len, 0), ERROR_BYTES_MAX), why.len > 0 ? why.at : "");
}

static void
on_response(struct node_ask *ask, enum rk_err err, const void *response, int16_t version)
{
	struct creation *c = rk_of(ask, struct creation, ask);
	struct kp_create_topics_res unpacked;

	(void)version;
	if (c->mode == AS_CLIENT && err == RK_NOT_CONTROLLER) { /* this node gained or lost the leadership */
		send_request(c);
		return;
	}
	/* The controller audits a request that it runs as the client. */
	if (c->mode == AS_BROKER || err == RK_REQUEST_TIMED_OUT)
		api_audit_auto_create(&c->node->shared, c->principal, &c->request, response, err);
	if (err == RK_OK && ask->key == KP_ENVELOPE) {
		err = open_envelope(response, &c->arena, &unpacked);
		response = &unpacked;
	}
	if (err == RK_OK && c->mode == AS_CLIENT)
		cache_errors(c, response);
	else if (err == RK_OK)
		report_refusal(c, response);
	finish(c, err);
}

/* Copies the request by encoding and decoding it. The encoded frame is also the content of the Envelope. */
static bool
copy_request(struct creation *c, struct rk_str client_id, const struct kp_create_topics_req *q)
{
	struct kp_head head = { .key = KP_CREATE_TOPICS, .version = MAX_VERSION, .client_id = client_id, .flex = true };
	struct rk_out out;

	rk_out_init(&out, &c->arena);
	kp_head_write(&head, &out);
	uint64_t body = out.bytes;
	kp_write(&kp_create_topics_req_d, MAX_VERSION, q, &out);
	struct rk_str frame = rk_out_flat(&out, &c->arena);
	if (c->mode == AS_CLIENT)
		node_forward_pack(&c->envelope, frame, c->principal, &c->arena);
	if (c->arena.over || frame.len < 0)
		return false;
	rk_assert(body < (uint64_t)frame.len);
	return kp_read(&kp_create_topics_req_d, MAX_VERSION, frame.at + body, (size_t)frame.len - body, &c->arena, &c->request,
	    NULL) == RK_OK;
}

/* call is NULL if no client caused the request. */
static void
start(struct node *n, enum mode mode, const struct api_call *call, const struct kp_create_topics_req *q,
    int64_t error_ttl_ms)
{
	struct creation *c = rk_new(struct creation);

	*c = (struct creation){ .node = n, .mode = mode, .principal = call == NULL ? NULL : access_who_hold(call->who),
		.deadline_ms = rk_now(n->env) + TIMEOUT_MS, .error_ttl_ms = error_ttl_ms };
	rk_list_init(&c->topics);
	rk_list_add(&get_state(n)->creations, &c->link);
	rk_arena_init(&c->arena, ARENA_MAX);
	node_ask_init(&c->ask, on_response);
	for (int32_t i = 0; i < q->topics.len; i++)
		add_topic(c, q->topics.at[i].name);
	if (copy_request(c, mode == AS_CLIENT ? call->head.client_id : RK_STR_NULL, q))
		send_request(c);
	else
		finish(c, RK_UNKNOWN_SERVER_ERROR);
}

/* --- As a client */

void
node_auto_create_as_client(struct api_call *call, struct kp_create_topics_req *q, int64_t error_ttl_ms)
{
	struct node *n = rk_of(call->shared, struct node, shared);
	int32_t kept = 0;

	rk_assert(q->topics.len > 0 && error_ttl_ms >= 0);
	expire_errors(n);
	for (int32_t i = 0; i < q->topics.len && !rk_limit_reached(AUTO_CREATED_TOPICS, kept); i++)
		if (find_topic(n, AS_CLIENT, q->topics.at[i].name) == NULL && has_room(n, AS_CLIENT, q->topics.at[i].name, kept))
			q->topics.at[kept++] = q->topics.at[i];
	q->topics.len = kept;
	q->timeout_ms = TIMEOUT_MS;
	if (kept > 0)
		start(n, AS_CLIENT, call, q, error_ttl_ms);
}

struct rk_str
node_auto_create_error(struct api_call *call, struct rk_str name)
{
	const struct topic *t = find_topic(rk_of(call->shared, struct node, shared), AS_CLIENT, name);

	return rk_str_of(t == NULL ? NULL : t->error);
}

/* --- As the broker */

struct topic_spec {
	struct kp_create_topics_req_topics topic;
	struct kp_create_topics_req_topics_configs configs[5];
	char segment_bytes[12], min_isr[12];
};

static void
set_config(struct topic_spec *s, const char *name, const char *value)
{
	rk_assert((size_t)s->topic.configs.len < rk_countof(s->configs));
	s->configs[s->topic.configs.len++] = (struct kp_create_topics_req_topics_configs){ rk_str_of(name), rk_str_of(value) };
}

static void
set_layout(struct topic_spec *s, int32_t partitions, int16_t replicas, const char *cleanup, const char *compression,
    int32_t segment_bytes)
{
	s->topic.num_partitions = partitions;
	s->topic.replication_factor = replicas;
	snprintf(s->segment_bytes, sizeof s->segment_bytes, "%" PRId32, segment_bytes);
	set_config(s, "cleanup.policy", cleanup);
	set_config(s, "compression.type", compression);
	set_config(s, "segment.bytes", s->segment_bytes);
}

static void
set_min_isr(struct topic_spec *s, int32_t min_isr)
{
	snprintf(s->min_isr, sizeof s->min_isr, "%" PRId32, min_isr);
	set_config(s, "min.insync.replicas", s->min_isr);
}

/* As in Kafka, the broker's defaults count only if its configuration sets them. -1 selects the controller's. */
static void
set_defaults(struct topic_spec *s, const struct conf *f)
{
	s->topic.num_partitions = conf_file_text(f, "num.partitions") != NULL ? f->num_partitions : -1;
	s->topic.replication_factor = conf_file_text(f, "default.replication.factor") == NULL ? -1
	    : (int16_t)rk_max(rk_min(f->default_replication_factor, INT16_MAX), INT16_MIN);
}

/* Applies the broker's configs for a coordinator's topic. Leaves other topics unchanged. */
static void
set_internal(struct topic_spec *s, const struct conf *f)
{
	if (rk_str_is(s->topic.name, "__consumer_offsets")) {
		set_layout(s, f->offsets_topic_num_partitions, f->offsets_topic_replication_factor, "compact", "producer",
		    f->offsets_topic_segment_bytes);
	} else if (rk_str_is(s->topic.name, "__transaction_state")) {
		set_layout(s, f->transaction_state_log_num_partitions, f->transaction_state_log_replication_factor, "compact",
		    "uncompressed", f->transaction_state_log_segment_bytes);
		set_min_isr(s, f->transaction_state_log_min_isr);
		set_config(s, "unclean.leader.election.enable", "false");
	} else if (rk_str_is(s->topic.name, "__share_group_state")) {
		set_layout(s, f->share_coordinator_state_topic_num_partitions,
		    f->share_coordinator_state_topic_replication_factor, "delete", "producer",
		    f->share_coordinator_state_topic_segment_bytes);
		set_min_isr(s, f->share_coordinator_state_topic_min_isr);
		set_config(s, "retention.ms", "-1");
	}
}

/* Charges the client's partition mutation quota. The controller does not learn the client, so each broker counts for
 * itself. As in Kafka, the client gets no throttle time: the topic stays unknown, and the client asks again. */
static bool
within_quota(const struct api_call *c)
{
	int64_t throttle_ms;

	return access_quota_change(c->shared->changes, api_quota_who(c), c->shared->conf->num_partitions, true,
	    rk_now(c->shared->env), &throttle_ms);
}

static void
create_as_broker(struct node *n, const struct api_call *call, struct rk_str name, bool dead_letter)
{
	struct topic_spec s = { .topic = { .name = name } };
	struct kp_create_topics_req q;

	if (name.len <= 0 || name.len > NAME_BYTES_MAX || find_topic(n, AS_BROKER, name) != NULL
	    || !has_room(n, AS_BROKER, name, 0))
		return;
	s.topic.configs.at = s.configs;
	set_defaults(&s, n->conf);
	if (dead_letter)
		set_config(&s, "errors.deadletterqueue.group.enable", "true");
	else
		set_internal(&s, n->conf);
	bool ordinary = s.topic.configs.len == 0;
	if (call != NULL && ordinary && !within_quota(call))
		return;
	kp_defaults(&kp_create_topics_req_d, &q);
	q.topics.at = &s.topic;
	q.topics.len = 1;
	start(n, AS_BROKER, call, &q, 0);
}

void
node_auto_create_requested(struct api_call *call, struct rk_str name)
{
	if (call->shared->tier != NULL && rk_str_is(name, ST_REMOTE_TOPIC))
		return; /* src/tier creates it, with its own settings */
	create_as_broker(rk_of(call->shared, struct node, shared), call, name, false);
}

void
node_auto_create_internal(struct node *n, struct rk_str name)
{
	create_as_broker(n, NULL, name, false);
}

void
node_auto_create_dead_letter(struct node *n, struct rk_str name)
{
	if (!meta_topic_internal(name))
		create_as_broker(n, NULL, name, true);
}

void
node_auto_create_recount(const struct node *n, struct rk_usage *u)
{
	if (n->auto_create == NULL)
		return;
	u->slots[RK_STATE_AUTO_TOPICS] += n->auto_create->in_flight[AS_BROKER];
	u->slots[RK_STATE_STREAMS_TOPICS] += n->auto_create->in_flight[AS_CLIENT] + n->auto_create->error_count;
}

void
node_auto_create_close(struct node *n)
{
	struct node_auto_create *all = n->auto_create;

	if (all == NULL)
		return;
	while (!rk_list_empty(&all->creations)) {
		struct creation *c = rk_of(all->creations.next, struct creation, link);
		node_desk_forget(n, &c->ask);
		finish(c, RK_OK);
	}
	while (!rk_list_empty(&all->errors))
		remove_topic(all, rk_of(all->errors.next, struct topic, link));
	rk_assert(all->by_name.count == 0);
	rk_map_free(&all->by_name);
	rk_mem_put(all);
	n->auto_create = NULL;
}
