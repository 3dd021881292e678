/* audit.c - decides the outcome of each item of a request from the response. See audit.h. */
#include "src/api/security/audit.h"
#include "base/always.h"
#include "base/digest.h"
#include "base/formats/escape.h"
#include "base/mem.h"
#include "protocol/gen/alter_client_quotas.h"
#include "protocol/gen/create_delegation_token.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_acls.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/keys.h"
#include "protocol/mirror.h"
#include "src/api/security/audit_entry.h"
#include "src/api/may.h"
#include "src/config/config.h"
#include "src/meta/revoke.h"

enum { REFUSALS_INDEXED = 4096 }; /* of one response; far more than the rate limit lets through at once */

struct rule {
	bool audited;
	bool by_position; /* the results do not name their items */
	const char *items[2], *results;
};

enum {
#define AUDIT(name, ...) RULE_##name,
#define EXEMPT(name) RULE_##name,
#include "src/api/security/audit.tbl"
#undef AUDIT
#undef EXEMPT
};
static const struct rule rules[] = {
#define AUDIT(name, ...) { .audited = true, __VA_ARGS__ },
#define EXEMPT(name) { .audited = false },
#include "src/api/security/audit.tbl"
};
static const uint8_t rule_of_key[] = {
#define API(name, key, ...) [key] = RULE_##name,
#include "src/api/api.tbl"
};

struct result {
	struct api_item_key key;
	const char *element;
	int16_t error;
	bool limited;
};

struct audit {
	const struct api_call *call;
	const struct rule *rule;
	enum api_fate fate;
	int16_t error;        /* of the whole response */
	int16_t doubt;        /* nonzero: why a success in the response may not hold */
	bool validate_only;
	struct result *index; /* the results sorted by key, if they are not in the order of the items */
	uint32_t indexed;
	bool complete;        /* the index has every refusal */
	struct api_entry entry;
};

bool
api_audited(const struct api_row *r)
{
	return r != NULL && rules[rule_of_key[r->key]].audited;
}

static int64_t
number_named(const struct kp_desc *d, const void *message, const char *name)
{
	const struct kp_field *f = api_field_named(d, name);

	return f == NULL ? 0 : kp_field_number(f, (const char *)message + f->at);
}

/* --- outcomes */

/* True if the change may have been made despite the error. */
static bool
is_inconclusive(const struct api_call *c, enum rk_err err)
{
	if (c->head.key == KP_ALTER_CLIENT_QUOTAS) { /* as in Kafka, a repeated entity fails but is applied */
		const struct kp_alter_client_quotas_req *q = c->req;
		const struct kp_alter_client_quotas_res *r = c->res;
		if (err == RK_INVALID_REQUEST && r->entries.len < q->entries.len && !q->validate_only)
			return true;
	}
	if (err == RK_KAFKA_STORAGE_ERROR && c->head.key == KP_ALTER_REPLICA_LOG_DIRS)
		return true;
	return c->waited && c->plan == NULL
	    && (err == RK_REQUEST_TIMED_OUT || err == RK_NOT_COORDINATOR || err == RK_COORDINATOR_NOT_AVAILABLE
		|| err == RK_NOT_LEADER_OR_FOLLOWER || err == RK_NOT_ENOUGH_REPLICAS_AFTER_APPEND
		|| err == RK_KAFKA_STORAGE_ERROR || err == RK_UNKNOWN_SERVER_ERROR);
}

/* True if forwarding failed. The request was not authorized here, and the controller logs what it carried out. */
static bool
was_forwarded(const struct api_call *c)
{
	return !c->controller && c->plan == NULL && c->shared->leader_id != c->shared->node_id
	    && api_forwarded(api_row(c->head.key));
}

static struct api_outcome
outcome_of(const struct audit *a, int16_t error)
{
	const struct api_call *c = a->call;

	if (error != 0 && is_inconclusive(c, rk_err_of_wire(error)))
		return (struct api_outcome){ "unknown", error, was_forwarded(c) };
	if (error != 0)
		return (struct api_outcome){ "refused", error, true };
	if (a->fate != API_NOW) /* a handler that closes the connection at once has changed nothing */
		return (struct api_outcome){ "not answered", 0, !c->waited && c->plan == NULL };
	if (a->validate_only)
		return (struct api_outcome){ "validated", 0, false };
	if (a->doubt != 0)
		return (struct api_outcome){ "unknown", a->doubt, false };
	/* A handler stops waiting for replication when its client disconnects. */
	return (struct api_outcome){ c->gone && c->plan == NULL ? "not answered" : "done", 0, false };
}

/* --- entries */

/* Tokens are renewed and expired by their secret. A prefix of its hash links those entries to the token's creation. */
static void
add_token(struct audit *a, bool created)
{
	const struct api_call *c = a->call;
	const struct kp_field *f = api_field_named(created ? c->api->res : c->api->req, "hmac");
	const struct rk_str *hmac = (const void *)((const char *)(created ? c->res : c->req) + f->at);
	const struct rk_str revoke = rk_lit(META_REVOKE_PREFIX);
	uint8_t hash[RK_DIGEST_MAX];
	char text[17];

	if (hmac->len <= 0)
		return;
	if (c->head.key == KP_EXPIRE_DELEGATION_TOKEN && hmac->len > revoke.len
	    && memcmp(hmac->at, revoke.at, (size_t)revoke.len) == 0) {
		api_entry_string(&a->entry, "all_tokens_of", rk_str_from(*hmac, revoke.len));
		return;
	}
	if (created)
		api_entry_string(&a->entry, "token_id", ((const struct kp_create_delegation_token_res *)c->res)->token_id);
	rk_digest(RK_SHA256, *hmac, hash);
	snprintf(text, sizeof text, "%016" PRIx64, rk_get64(hash));
	api_entry_string(&a->entry, "token_hash", rk_str_of(text));
}

/* Adds what only the response knows about the item. */
static void
add_details(struct audit *a, const struct api_items *item, const void *result)
{
	int16_t key = a->call->head.key;
	const struct kp_delete_topics_res_responses *deleted = result;

	if (key >= KP_CREATE_DELEGATION_TOKEN && key <= KP_EXPIRE_DELEGATION_TOKEN)
		add_token(a, key == KP_CREATE_DELEGATION_TOKEN);
	if (key == KP_DELETE_TOPICS && deleted != NULL && deleted->name.len > 0
	    && !rk_str_eq(deleted->name, api_items_key(item).name))
		api_entry_string(&a->entry, "name", deleted->name);
}

/* A filter gets one entry for each ACL that it deleted. */
static void
log_deleted_acls(struct audit *a, const struct api_items *item, const struct kp_delete_acls_res_filter_results *r)
{
	const struct kp_field *f = api_field_named(api_field_named(a->call->api->res, "filter_results")->sub, "matching_acls");

	for (int32_t i = 0; i < r->matching_acls.len; i++) {
		int16_t error = r->error_code != 0 ? r->error_code : r->matching_acls.at[i].error_code;
		if (!api_entry_begin(&a->entry, item, outcome_of(a, error)))
			continue;
		api_entry_struct(&a->entry, f->name, f->sub, &r->matching_acls.at[i]);
		api_entry_end(&a->entry);
	}
}

static void
log_item(struct audit *a, const struct api_items *item, const void *result, struct api_outcome outcome)
{
	const struct kp_delete_acls_res_filter_results *filter = result;

	if (a->doubt != 0 && outcome.limited)
		return; /* the retry logs it */
	if (a->call->head.key == KP_DELETE_ACLS && filter != NULL && filter->matching_acls.len > 0) {
		log_deleted_acls(a, item, filter);
	} else if (api_entry_begin(&a->entry, item, outcome)) {
		add_details(a, item, result);
		api_entry_end(&a->entry);
	}
}

/* --- pairing items with results */

static void
begin_results(const struct audit *a, struct api_items *it)
{
	bool found = api_items_begin(it, a->call->api->res, a->call->head.version, a->call->res, a->rule->results);

	rk_assert(found);
}

static bool
begin_items(const struct audit *a, size_t list, struct api_items *it)
{
	const char *path = a->rule->items[list];

	return path != NULL && api_items_begin(it, a->call->api->req, a->call->head.version, a->call->req, path);
}

static struct result
current_result(const struct audit *a, const struct api_items *it)
{
	struct result r = { .key = api_items_key(it), .element = it->level[it->depth - 1].element,
		.error = api_items_error(it) };

	r.limited = outcome_of(a, r.error).limited;
	return r;
}

/* True if the response has one result for each item, in the same order. */
static bool
in_order(const struct audit *a)
{
	struct api_items item, result;

	begin_results(a, &result);
	for (size_t list = 0; list < rk_countof(a->rule->items); list++)
		for (bool has = begin_items(a, list, &item); has && api_items_next(&item);) {
			if (!api_items_next(&result))
				return false;
			struct api_item_key asked = api_items_key(&item), answered = api_items_key(&result);
			if (!a->rule->by_position && api_item_key_cmp(&asked, &answered) != 0)
				return false;
		}
	return true;
}

/* Among the results for one key a change comes first, so that a refusal of a duplicate cannot hide it. */
static int
compare_results(const void *left, const void *right)
{
	const struct result *l = left, *r = right;
	int order = api_item_key_cmp(&l->key, &r->key);

	return order != 0 ? order : l->limited != r->limited ? l->limited - r->limited : l->error - r->error;
}

static void
build_index(struct audit *a)
{
	uint32_t capacity = 0, refusals = 0;
	struct api_items it;

	for (begin_results(a, &it); api_items_next(&it);) {
		struct result r = current_result(a, &it);
		if (r.limited && ++refusals > REFUSALS_INDEXED)
			continue;
		*(struct result *)rk_mem_room((void **)&a->index, a->indexed++, &capacity, sizeof r) = r;
		if (a->call->head.key != KP_DELETE_TOPICS)
			continue;
		r.key = api_item_key_of_id(&((const struct kp_delete_topics_res_responses *)(const void *)r.element)->topic_id);
		*(struct result *)rk_mem_room((void **)&a->index, a->indexed++, &capacity, sizeof r) = r;
	}
	a->complete = refusals <= REFUSALS_INDEXED;
	if (a->indexed > 0)
		qsort(a->index, a->indexed, sizeof *a->index, compare_results);
}

static void
log_by_key(struct audit *a, const struct api_items *item)
{
	struct api_item_key key = api_items_key(item);
	uint32_t low = 0, high = a->indexed;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (api_item_key_cmp(&a->index[middle].key, &key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	if (low < a->indexed && api_item_key_cmp(&a->index[low].key, &key) == 0)
		log_item(a, item, a->index[low].element, outcome_of(a, a->index[low].error));
	else if (a->complete) /* the handler did not get to it */
		log_item(a, item, NULL, (struct api_outcome){ "not answered", 0, true });
	else
		a->call->shared->audit.suppressed++;
}

/* Returns false if the request has no items. */
static bool
log_items(struct audit *a)
{
	bool paired = a->rule->results != NULL && a->error == 0, any = false;
	bool ordered = paired && (a->rule->by_position || in_order(a));
	struct api_outcome common = outcome_of(a, a->error);
	struct api_items item, result;

	if (ordered)
		begin_results(a, &result);
	else if (paired)
		build_index(a);
	a->complete |= ordered;
	for (size_t list = 0; list < rk_countof(a->rule->items); list++)
		for (bool has = begin_items(a, list, &item); has && api_items_next(&item); any = true)
			if (!paired)
				log_item(a, &item, NULL, common);
			else if (ordered && api_items_next(&result))
				log_item(a, &item, result.level[result.depth - 1].element, outcome_of(a, api_items_error(&result)));
			else
				log_by_key(a, &item);
	rk_mem_put(a->index);
	return any;
}

/* An election in all partitions is logged as if the request had named those in the response. */
static void
log_all_elections(struct audit *a)
{
	const struct api_call *c = a->call;
	const struct kp_desc *topics = api_field_named(c->api->req, "topic_partitions")->sub;
	struct api_items it;

	for (begin_results(a, &it); api_items_next(&it);) {
		struct result r = current_result(a, &it);
		int32_t partition = (int32_t)r.key.number;
		struct kp_elect_leaders_req_topic_partitions named = { .topic = r.key.name, .partitions = { &partition, 1 } };
		if (!api_entry_begin(&a->entry, NULL, outcome_of(a, r.error)))
			continue;
		api_entry_struct(&a->entry, "topic_partitions", topics, &named);
		api_entry_end(&a->entry);
	}
}

/* --- requests */

static void
prepare(struct audit *a, const struct api_call *c, enum api_fate fate)
{
	*a = (struct audit){ .call = c, .rule = &rules[rule_of_key[c->head.key]], .fate = fate,
		.error = (int16_t)number_named(c->api->res, c->res, "error_code"),
		.validate_only = number_named(c->api->req, c->req, "validate_only") != 0 };
	api_entry_init(&a->entry, c);
	memcpy(a->entry.sibling_lists, a->rule->items, sizeof a->rule->items);
}

static void
log_request(struct audit *a)
{
	const struct api_call *c = a->call;

	if (c->head.key == KP_ELECT_LEADERS && a->error == 0
	    && ((const struct kp_elect_leaders_req *)c->req)->topic_partitions.len < 0)
		log_all_elections(a);
	else if (a->rule->items[0] == NULL || (!log_items(a) && a->error != 0))
		log_item(a, NULL, NULL, outcome_of(a, a->error));
}

/* Transaction coordinators, ours and Kafka's, write markers for every transaction. Any client can choose its client
 * ID, so the ID counts only for a principal that may act as a node. */
static bool
from_coordinator(struct api_call *c)
{
	struct rk_str id = c->head.client_id;

	return id.len > 7 && memcmp(id.at, "broker-", 7) == 0 && memmem(id.at, (size_t)id.len, "-txn-marker", 11) != NULL
	    && api_sees_cluster(c, ACCESS_CLUSTER_ACTION);
}

static bool
is_logged(struct api_call *c)
{
	if (!c->shared->conf->rookery_audit || c->req == NULL || !api_audited(api_row(c->head.key)))
		return false;
	rk_assert(c->who != NULL && c->api != NULL && c->res != NULL);
	if (c->head.key == KP_SYNC_MIRROR) /* its status is a read */
		return number_named(c->api->req, c->req, "mode") != KP_SYNC_STATUS;
	return c->head.key != KP_WRITE_TXN_MARKERS || !from_coordinator(c);
}

void
api_audit(struct api_call *c, enum api_fate fate)
{
	struct audit a;

	if (!is_logged(c) || (fate == API_NOW && api_failed(c->head.key, c->res, RK_NOT_CONTROLLER)))
		return; /* the active controller logs the retry */
	prepare(&a, c, fate);
	log_request(&a);
}

void
api_audit_in_doubt(struct api_call *c)
{
	struct audit a;

	if (!is_logged(c))
		return;
	prepare(&a, c, API_NOW);
	a.doubt = rk_err_wire(RK_NOT_CONTROLLER);
	if (!a.validate_only)
		log_request(&a);
}

void
api_audit_auto_create(struct api_shared *shared, struct access_who *client, struct kp_create_topics_req *q,
    const struct kp_create_topics_res *res, enum rk_err err)
{
	char node[24];
	struct access_who self = { .principal = { node, snprintf(node, sizeof node, "Node:%" PRId32, shared->node_id) },
		.peer = "internal" };
	struct api_call c = { .shared = shared, .api = kp_api(KP_CREATE_TOPICS), .who = client != NULL ? client : &self,
		.head = { .key = KP_CREATE_TOPICS, .version = api_row(KP_CREATE_TOPICS)->max }, .req = q, .controller = true };
	struct audit a = { .call = &c, .rule = &rules[RULE_create_topics], .fate = API_NOW };
	struct api_outcome outcome = { "unknown", err == RK_OK ? 0 : rk_err_wire(err), false };
	struct api_items item, result;

	if (!shared->conf->rookery_audit)
		return;
	c.res = (void *)(uintptr_t)res;
	if (err == RK_OK) {
		rk_assert(q->topics.len == 1);
		begin_results(&a, &result);
		if (api_items_next(&result))
			outcome = outcome_of(&a, api_items_error(&result));
	}
	api_entry_init(&a.entry, &c);
	for (bool has = begin_items(&a, 0, &item); has && api_items_next(&item);)
		if (api_entry_begin(&a.entry, &item, outcome)) {
			api_entry_flag(&a.entry, "automatic");
			api_entry_end(&a.entry);
		}
}

void
api_audit_report(struct api_shared *shared)
{
	if (shared->audit.suppressed > 0)
		rk_say_always("The audit log's rate limit suppressed %" PRIu64 " refusals.", shared->audit.suppressed);
	shared->audit.suppressed = 0;
}
