/* outcomes.c - see outcomes.h. */
#include "src/node/request/outcomes.h"
#include "base/mem.h"
#include "protocol/desc.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/metadata_records.h"
#include "src/api/tenant.h"
#include "src/core/outcomes.h"
#include "src/node/health.h"
#include "src/node/inside.h"
#include "src/node/request/request_log.h"

enum { STEPS_MAX = 16, ERRORS_MAX = 1000, ARENA_BYTES = 1 << 20, ADDRESS_CHECK_MS = 1000 };
enum { TOPIC_CONFIG = 2, GROUP_CONFIG = 32, GROUP_KEY = 0, TRANSACTION_KEY = 1 };

enum class {
	UNLISTED,
	NORMAL,    /* a step of the protocol */
	HARMLESS,  /* an answer that the client may well expect */
	TRANSIENT, /* normal during a rebalance or a leader change */
	FAILED,    /* the node's fault */
	REJECTED,
	DENIED,
	FENCED,
};

static const struct {
	uint8_t class, resource;
} meanings[RK_ERR_COUNT] = {
#define OUTCOME(error, class, resource) [RK_##error] = { class, CORE_ON_##resource },
#include "src/node/request/outcome.tbl"
#undef OUTCOME
};

/* --- the map of an API */

enum role {
	TOPIC, TOPIC_ID, PARTITION, GROUP, INSTANCE, TRANSACTION, KEY, KEY_TYPE, CONFIG, CONFIG_TYPE, MESSAGE, ROLES
};

static const struct {
	const char *name;
	uint8_t type, role;
} roles[] = {
	{ "name", KP_T_STRING, TOPIC }, { "topic", KP_T_STRING, TOPIC }, { "topic_name", KP_T_STRING, TOPIC },
	{ "topic_id", KP_T_UUID, TOPIC_ID },
	{ "index", KP_T_INT32, PARTITION }, { "partition", KP_T_INT32, PARTITION },
	{ "partition_index", KP_T_INT32, PARTITION }, { "partition_id", KP_T_INT32, PARTITION },
	{ "group_id", KP_T_STRING, GROUP },
	{ "group_instance_id", KP_T_STRING, INSTANCE }, { "instance_id", KP_T_STRING, INSTANCE },
	{ "transactional_id", KP_T_STRING, TRANSACTION }, { "v3_and_below_transactional_id", KP_T_STRING, TRANSACTION },
	{ "key", KP_T_STRING, KEY }, { "key_type", KP_T_INT8, KEY_TYPE },
	{ "resource_name", KP_T_STRING, CONFIG }, { "resource_type", KP_T_INT8, CONFIG_TYPE },
	{ "error_message", KP_T_STRING, MESSAGE },
};

struct node_code_map {
	const struct kp_field *request[ROLES];
	uint32_t steps;
	struct step { /* a field of the response that is an error code, or leads to some */
		const struct kp_field *field;
		uint32_t end; /* behind the steps inside of it */
		const struct kp_field *names[ROLES];
	} step[STEPS_MAX];
	bool is_query, is_between_nodes;
	enum core_resource resource;
	struct address { /* the cache of shared_address */
		const char *listener;
		int64_t until_ms;
		char why[200];
	} address;
};

static void
map_names(const struct kp_field *names[ROLES], const struct kp_desc *d)
{
	for (const struct kp_field *f = d->field; f < d->field + d->count; f++)
		for (size_t i = 0; i < rk_countof(roles); i++)
			if (f->shape == KP_ONE && f->type == roles[i].type && strcmp(f->name, roles[i].name) == 0)
				names[roles[i].role] = f;
}

static void
map_codes(struct node_code_map *m, const struct kp_desc *d)
{
	for (const struct kp_field *f = d->field; f < d->field + d->count; f++) {
		bool code = f->type == KP_T_INT16 && f->shape == KP_ONE && strstr(f->name, "error_code") != NULL;
		uint32_t at = m->steps;
		if (!code && f->type != KP_T_STRUCT)
			continue;
		rk_assert(at < STEPS_MAX);
		m->step[m->steps++] = (struct step){ .field = f };
		if (!code) {
			map_codes(m, f->sub);
			map_names(m->step[at].names, f->sub);
		}
		m->step[at].end = m->steps;
		m->steps -= !code && m->steps == at + 1;
	}
}

struct node_code_map *
node_code_map_new(const struct kp_api *api)
{
	struct node_code_map *m = rk_new(struct node_code_map);
	struct access_right right = api_row(api->key)->right;

	map_codes(m, api->res);
	map_names(m->request, api->req);
	m->request[TOPIC] = NULL; /* such a name may be a mirror's */
	m->is_query = strstr(api->name, "Describe") != NULL
	    || (strncmp(api->name, "List", 4) == 0 && api->key != KP_LIST_OFFSETS);
	m->is_between_nodes = right.op == ACCESS_CLUSTER_ACTION;
	m->resource = right.kind == ACCESS_GROUP ? CORE_ON_GROUP
	    : right.kind == ACCESS_TRANSACTIONAL_ID ? CORE_ON_TRANSACTIONAL_ID : CORE_ON_TOPIC;
	return m;
}

/* --- the resource of a code */

/* A struct that encloses the code. The outermost one is the request. */
struct scope {
	const struct scope *outer;
	const struct kp_field *const *names;
	const char *at;
};

struct walk {
	struct node_call *call;
	struct node_code_map *map;
	uint64_t *count; /* may be NULL */
	uint64_t client; /* 0 until it is needed */
	int16_t version;
	int32_t errors_left;
	bool wants_successes, closes;
	char topic_id[RK_UUID_TEXT];
};

/* The innermost field with this role, or NULL. */
static const void *
field_of(const struct walk *w, const struct scope *s, enum role role)
{
	for (; s != NULL; s = s->outer) {
		const struct kp_field *f = s->names[role];
		if (f != NULL && w->version >= f->from && w->version <= f->to)
			return s->at + f->at;
	}
	return NULL;
}

static struct rk_str
text_of(const struct walk *w, const struct scope *s, enum role role)
{
	const struct rk_str *text = field_of(w, s, role);

	return text == NULL ? RK_STR_NULL : *text;
}

static void
find_names(struct walk *w, const struct scope *s, struct rk_str name[CORE_RESOURCES])
{
	const int8_t *key_type = field_of(w, s, KEY_TYPE), *config_type = field_of(w, s, CONFIG_TYPE);
	const struct rk_uuid *id = field_of(w, s, TOPIC_ID);

	name[CORE_ON_TOPIC] = text_of(w, s, config_type != NULL && *config_type == TOPIC_CONFIG ? CONFIG : TOPIC);
	name[CORE_ON_GROUP] = text_of(w, s, config_type != NULL && *config_type == GROUP_CONFIG ? CONFIG : GROUP);
	name[CORE_ON_TRANSACTIONAL_ID] = text_of(w, s, key_type != NULL && *key_type == TRANSACTION_KEY ? KEY : TRANSACTION);
	if (w->call->api.head.key == KP_FIND_COORDINATOR && (key_type == NULL || *key_type == GROUP_KEY))
		name[CORE_ON_GROUP] = text_of(w, s, KEY);
	if (name[CORE_ON_TOPIC].len <= 0 && id != NULL) {
		const struct core_topic *t = core_topic_of(w->call->node->core, *id);
		name[CORE_ON_TOPIC] = t != NULL ? t->name : rk_str_of(rk_uuid_text(*id, w->topic_id));
	}
}

static uint64_t
hash_client(const struct api_call *a, uint64_t seed)
{
	return core_outcome_hash(a->head.client_id, core_outcome_hash(rk_str_of(a->who->host), seed));
}

static uint64_t
client_of(struct walk *w)
{
	if (w->client == 0)
		w->client = hash_client(&w->call->api, (uint64_t)w->call->api.head.key << 32);
	return w->client;
}

/* What a success and a transient error have in common. */
static struct core_outcome
outcome_at(struct walk *w, const struct scope *s, const struct kp_field *code, enum core_resource blamed)
{
	const enum core_resource order[] = { blamed, w->map->resource, CORE_ON_TOPIC, CORE_ON_GROUP,
		CORE_ON_TRANSACTIONAL_ID };
	const struct api_call *a = &w->call->api;
	const int32_t *partition = field_of(w, s, PARTITION);
	struct rk_str name[CORE_RESOURCES] = { { 0 } };
	struct core_outcome o = { .kind = CORE_REQUESTS_FAILING, .principal = a->who->principal, .transient = true,
		.partition = partition == NULL ? -1 : *partition, .variant = (uint64_t)a->head.key, .client = client_of(w) };

	find_names(w, s, name);
	for (size_t i = 0; i < rk_countof(order) && o.resource == CORE_ON_CLUSTER; i++)
		o.resource = name[order[i]].len > 0 ? order[i] : CORE_ON_CLUSTER;
	o.name = name[o.resource];
	o.place = core_outcome_hash(name[CORE_ON_TOPIC], (uint64_t)(uint32_t)o.partition << 32 | (uint32_t)code->at << 16);
	return o;
}

/* --- the meaning of a code */

static const struct kp_register_broker_record_end_points *
endpoint_of(const struct kp_register_broker_record *b, const char *listener)
{
	for (int32_t i = 0; i < b->end_points.len; i++) {
		struct rk_str name = b->end_points.at[i].name;
		if (rk_str_is_nocase(name, listener))
			return &b->end_points.at[i];
	}
	return NULL;
}

/* Names another active broker with this one's address on the request's listener; empty if there is none. That alone is
 * no problem, because a listener may be meant only for local tools. */
static struct rk_str
shared_address(struct walk *w)
{
	struct node *n = w->call->node;
	struct address *known = &w->map->address;
	const struct kp_register_broker_record_end_points *own = NULL, *other;
	struct kp_register_broker_record b;
	struct meta_view v;
	struct rk_arena a;

	if (known->listener == w->call->api.listener && rk_now(n->env) < known->until_ms)
		return rk_str_of(known->why);
	*known = (struct address){ .listener = w->call->api.listener, .until_ms = rk_now(n->env) + ADDRESS_CHECK_MS };
	rk_arena_init(&a, ARENA_BYTES);
	meta_view_begin(n->image, &v);
	if (meta_broker_next(&v, n->conf->node_id, &a, &b) && b.broker_id == n->conf->node_id)
		own = endpoint_of(&b, known->listener);
	for (int64_t id = 0; own != NULL && known->why[0] == '\0' && meta_broker_next(&v, id, &a, &b); id = b.broker_id + 1LL)
		if (b.broker_id != n->conf->node_id && !b.fenced && (other = endpoint_of(&b, known->listener)) != NULL
		    && other->port == own->port && rk_str_eq(other->host, own->host))
			snprintf(known->why, sizeof known->why, "brokers %d and %d both advertise %.*s:%d for listener %.30s",
			    n->conf->node_id, b.broker_id, (int)rk_min(own->host.len, 90), own->host.at, own->port, known->listener);
	meta_view_end(&v);
	rk_arena_free(&a);
	return rk_str_of(known->why);
}

/* The commands and the web console try what their user may not see, and say so themselves. A doctor that runs in a
 * loop must not find its own requests. */
static bool
is_own_survey(const struct walk *w)
{
	const struct api_call *a = &w->call->api;

	return (w->map->is_query || api_row(a->head.key)->right.op == ACCESS_DESCRIBE)
	    && (rk_str_is(a->head.client_id, "rookery") || rk_str_is(a->head.client_id, "rookery-page"));
}

static enum class
class_of(const struct walk *w, const struct kp_field *code, enum rk_err err)
{
	enum class class = meanings[err].class != UNLISTED ? meanings[err].class
	    : rk_err_retriable(err) ? TRANSIENT : REJECTED;
	int16_t key = w->call->api.head.key;
	bool absent = err == RK_UNKNOWN_TOPIC_OR_PARTITION || err == RK_UNKNOWN_TOPIC_ID || err == RK_GROUP_ID_NOT_FOUND;

	if (class == NORMAL || is_own_survey(w) || (key == KP_API_VERSIONS && err == RK_UNSUPPORTED_VERSION)
	    || (key == KP_LEAVE_GROUP && class == FENCED) || (key == KP_METADATA && err == RK_REPLICA_NOT_AVAILABLE)
	    || (key == KP_WRITE_TXN_MARKERS && err == RK_REQUEST_TIMED_OUT) /* the coordinator waits on another connection */
	    || (key == KP_CREATE_TOPICS && strcmp(code->name, "error_code") != 0)) /* only its configs are hidden */
		return NORMAL;
	if (key == KP_SASL_HANDSHAKE || key == KP_SASL_AUTHENTICATE) /* login.c reports a failure with its user */
		return w->call->conn != NULL && w->call->conn->login != NULL ? NORMAL : class;
	if (absent && (key == KP_METADATA || key == KP_OFFSET_FETCH || api_row(key)->right.op == ACCESS_DELETE))
		return HARMLESS;
	if (w->map->is_query && class != DENIED && class != FAILED)
		return HARMLESS;
	return w->map->is_between_nodes && class != DENIED ? TRANSIENT : class;
}

static void
on_error(struct walk *w, const struct scope *s, const struct kp_field *code, enum rk_err err)
{
	const struct api_call *a = &w->call->api;
	enum class class = class_of(w, code, err);
	bool moved = err == RK_NOT_LEADER_OR_FOLLOWER || err == RK_FENCED_LEADER_EPOCH;

	if (class == NORMAL)
		return;
	struct core_outcome o = outcome_at(w, s, code, class == TRANSIENT ? CORE_ON_CLUSTER : meanings[err].resource);
	if (class == TRANSIENT && !a->controller && (err == RK_NOT_LEADER_OR_FOLLOWER || err == RK_NOT_COORDINATOR))
		o.why = shared_address(w);
	if (o.why.len > 0)
		class = FAILED;
	else if (a->head.key == KP_PRODUCE && o.resource == CORE_ON_TOPIC) /* other messages can have configs or more names */
		o.why = text_of(w, s, MESSAGE);
	o.err = err;
	o.code = rk_err_name(err);
	o.api = a->api->name;
	o.client_id = a->head.client_id;
	o.host = rk_str_of(a->who->host);
	o.tenant = api_caller_prefix(a);
	o.arrived_ms = a->now_ms;
	o.transient = class == TRANSIENT;
	o.harmless = class == HARMLESS;
	o.common = o.transient || o.harmless || err == RK_UNKNOWN_MEMBER_ID || err == RK_FENCED_MEMBER_EPOCH;
	if (class == TRANSIENT) { /* idle producers learn of a new leader one by one, for minutes */
		o.connection = moved && !w->closes && w->call->conn != NULL ? w->call->conn->serial : 0;
	} else if (class == FENCED) { /* a deployment may fence each member once */
		struct rk_str instance = text_of(w, s, INSTANCE);
		o.kind = CORE_CLIENT_FENCED;
		o.variant = o.resource == CORE_ON_TRANSACTIONAL_ID ? 0 : instance.len > 0 ? core_outcome_hash(instance, 0)
		    : hash_client(a, 0);
	} else {
		o.kind = class == FAILED ? CORE_REQUESTS_FAILING : CORE_REQUESTS_REJECTED;
		o.variant = (uint64_t)err << 1 | o.harmless;
	}
	core_outcome_failed(w->call->node->core, &o);
}

/* --- responses */

static void __attribute__((noinline))
on_code(struct walk *w, const struct scope *s, const struct kp_field *field, int16_t code)
{
	if (code == 0) {
		struct core_outcome o = outcome_at(w, s, field, CORE_ON_CLUSTER);
		core_outcome_succeeded(w->call->node->core, &o);
	} else {
		w->errors_left--;
		on_error(w, s, field, rk_err_of_wire(code));
	}
}

static void
visit(struct walk *w, uint32_t from, uint32_t end, const struct scope *s, const char *of)
{
	for (uint32_t i = from; i < end; i = w->map->step[i].end) {
		const struct step *step = &w->map->step[i];
		const struct kp_field *f = step->field;
		const void *at = of + f->at;
		if (w->version < f->from || w->version > f->to)
			continue;
		if (f->type == KP_T_INT16) {
			int16_t code = *(const int16_t *)at;
			if (w->count != NULL)
				w->count[code >= 0 && code + 1 < NODE_CODES ? code + 1 : 0]++;
			if (code == 0 ? w->wants_successes : w->errors_left > 0)
				on_code(w, s, f, code);
			continue;
		}
		struct scope inner = { s, step->names, f->shape == KP_ONE ? at : *(const char *const *)at };
		int32_t count = inner.at == NULL ? 0 : f->shape == KP_ARRAY ? ((const struct kp_any *)at)->len : 1;
		for (int32_t n = 0; n < count; n++, inner.at += f->sub->size)
			visit(w, i + 1, step->end, &inner, inner.at);
	}
}

/* A response that nobody receives is no outcome. */
static bool
is_awaited(const struct node_call *k)
{
	return (k->conn != NULL || k->outer != NULL) && k->api.req != NULL && !k->node->stopping && !k->node->ended;
}

static void
examine(struct walk *w, const void *response, const struct kp_field *list)
{
	const struct api_call *a = &w->call->api;
	const struct core *core = w->call->node->core;
	const struct node_code_map *m = w->map;
	struct scope request = { NULL, m->request, a->req };

	w->version = a->head.version;
	if (is_awaited(w->call)) {
		w->errors_left = ERRORS_MAX;
		w->wants_successes = core_outcomes_follow_any(core, a->now_ms) && core_outcomes_follow(core, client_of(w), a->now_ms);
	}
	for (uint32_t i = 0; i < m->steps; i = m->step[i].end)
		if (list == NULL || m->step[i].field == list)
			visit(w, i, m->step[i].end, &request, response);
}

void
node_outcomes_on_response(struct node_call *k, struct node_code_map *m, const struct kp_field *list, uint64_t *count)
{
	examine(&(struct walk){ .call = k, .map = m, .count = count }, k->api.res, list);
}

/* The controller has seen it too, but may run Kafka, or be closed to the doctor. */
void
node_outcomes_on_forwarded(struct node_call *k, struct node_code_map *m)
{
	struct rk_arena a;

	if (!is_awaited(k) || k->row == NULL || !api_forwarded(k->row))
		return;
	rk_arena_init(&a, ARENA_BYTES);
	const void *response = node_forwarded_response(k, &a);
	if (response != NULL)
		examine(&(struct walk){ .call = k, .map = m }, response, NULL);
	rk_arena_free(&a);
}

/* With acks=0, closing the connection is how a broker reports the errors of the response. */
void
node_outcomes_on_close(struct node_call *k, struct node_code_map *m)
{
	int16_t key = k->api.head.key;
	char why[100];

	if (!is_awaited(k) || k->conn == NULL || k->abandoned || k->api.arena.refused || m->is_between_nodes
	    || key == KP_SASL_HANDSHAKE || key == KP_SASL_AUTHENTICATE)
		return;
	if (key == KP_PRODUCE && !k->api.arena.over) {
		struct walk w = { .call = k, .map = m, .closes = true };
		examine(&w, k->api.res, NULL);
		if (w.errors_left < ERRORS_MAX)
			return;
	}
	snprintf(why, sizeof why, "a %.50s request cannot be answered", k->api.api->name);
	node_outcome_refused(k->conn, "NO_RESPONSE", why);
}

/* --- connections */

static void
refuse(struct node *n, uint32_t listener, const char *peer, struct core_outcome o)
{
	const char *port = strrchr(peer, ':');

	if (n->stopping || n->ended || listener >= n->conf->listener_count)
		return;
	o.kind = CORE_CONNECTIONS_REFUSED;
	o.resource = CORE_ON_LISTENER;
	o.name = rk_str_of(n->conf->listener[listener].name);
	o.host = (struct rk_str){ peer, port == NULL ? 0 : (int32_t)(port - peer) };
	o.partition = -1;
	o.variant = core_outcome_hash(rk_str_of(o.code), o.harmless);
	core_outcome_failed(n->core, &o);
}

void
node_connection_refused(struct node *n, uint32_t listener, const char *peer, const char *code, const char *why,
    bool foreign)
{
	if (n != NULL)
		refuse(n, listener, peer, (struct core_outcome){ .code = code, .why = rk_str_of(why), .harmless = foreign,
		    .common = foreign });
}

void
node_outcome_refused(struct node_conn *c, const char *code, const char *why)
{
	const struct api_shared *s = &c->node->shared;
	const struct tenant *t = c->who == NULL ? NULL : tenant_of_caller(s->tenants, s->book, c->who);

	refuse(c->node, c->listener, rk_conn_peer(c->conn), (struct core_outcome){ .code = code, .why = rk_str_of(why),
	    .principal = c->who == NULL ? RK_STR_NULL : c->who->principal, .tenant = t == NULL ? RK_STR_NULL : t->prefix });
}

void
node_outcome_login_failed(struct node_conn *c, struct rk_str user, const char *why)
{
	char principal[100] = "";

	if (user.len > 0 && strstr(why, "no such user") == NULL) /* such a name may be a misplaced password */
		snprintf(principal, sizeof principal, "User:%.*s", (int)rk_min(user.len, 80), user.at);
	refuse(c->node, c->listener, rk_conn_peer(c->conn), (struct core_outcome){
	    .code = rk_err_name(RK_SASL_AUTHENTICATION_FAILED), .why = rk_str_of(why), .principal = rk_str_of(principal) });
}
