/* missing.c - names the source's quotas, tenants and broker configs that this cluster lacks. None of them is copied.
 *
 * A mirror does not need the right to list them, so an error is no problem. The report then says what is unknown. */
#include "base/formats/escape.h"
#include "protocol/gen/describe_client_quotas.h"
#include "protocol/gen/describe_configs.h"
#include "src/config/replication/min_isr.h"
#include "src/mirror/sync/round.h"

enum { BROKER_RESOURCE = 4, MATCH_ANY = 2, NAME_BYTES = 1024, DENIED_ROUNDS = 120 };

void
mirror_sync_missing(struct sync_round *r, enum sync_setting kind, struct rk_str name)
{
	struct sync_report *p = mirror_sync_report(r);
	struct sync_missing *m = &p->missing[kind];

	if (m->count++ >= SYNC_MISSING_MAX)
		return;
	if (m->names.at == NULL)
		m->names.at = rk_arena_get(&p->arena, SYNC_MISSING_MAX, sizeof name);
	name = rk_arena_str(&p->arena, (struct rk_str){ name.at, (int32_t)rk_min(name.len, NAME_BYTES) });
	if (!p->arena.over)
		m->names.at[m->names.len++] = name;
}

static const char *
denial(enum sync_setting kind)
{
	return kind == SYNC_USERS ? "the mirror lacks Describe on the source cluster"
	    : "the mirror lacks DescribeConfigs on the source cluster";
}

/* Kafka logs each denial as an error, so periodic rounds rarely ask again. */
bool
mirror_sync_may_list(struct sync_round *r, enum sync_setting kind, const struct sync_api *api)
{
	struct sync_missing *m = &mirror_sync_report(r)->missing[kind];

	if (!mirror_sync_supports(r, r->mirror->server, api))
		m->unknown = "the source cannot list them";
	else if (r->mirror->denied[kind] && r->mode == SYNC_PERIODIC_TOPICS && r->mirror->slice % DENIED_ROUNDS != 0)
		m->unknown = denial(kind);
	else
		m->pending++;
	return m->unknown == NULL;
}

bool
mirror_sync_listed(struct sync_round *r, enum sync_setting kind, int16_t error)
{
	struct sync_missing *m = &mirror_sync_report(r)->missing[kind];

	m->pending--;
	r->mirror->denied[kind] = rk_err_of_wire(error) == RK_CLUSTER_AUTHORIZATION_FAILED;
	if (error != 0)
		m->unknown = r->mirror->denied[kind] ? denial(kind) : rk_err_name(rk_err_of_wire(error));
	return error == 0;
}

/* --- quotas */

/* "user=alice client-id=<default> ", in a fixed order. Empty: it is one of rookery's records in a Kafka cluster. */
static struct rk_str
entity_of(struct sync_round *r, const struct kp_describe_client_quotas_res_entries *e, struct rk_str topic_prefix)
{
	static const char *const types[] = { "user", "client-id", "ip", "topic" };
	struct rk_str text = rk_lit("");

	for (size_t i = 0; i < rk_countof(types); i++)
		SYNC_EACH(part, e->entity) {
			if (!rk_str_is(part->entity_type, types[i]) || r->arena.over)
				continue;
			struct rk_str name = part->entity_name.len < 0 ? rk_lit("<default>") : part->entity_name;
			if (rk_str_has_prefix(name, rk_lit("rookery-mirror:")) || rk_str_has_prefix(name, rk_lit("rookery-config:")))
				return rk_lit("");
			bool prefixed = rk_str_is(part->entity_type, "topic") && part->entity_name.len >= 0;
			text = mirror_sync_print(r, "%s%s=%s%.*s ", text.at, types[i], prefixed ? topic_prefix.at : "", SYNC_TEXT(name));
		}
	return text;
}

static void
compare_quotas(struct sync_round *r, const struct kp_describe_client_quotas_res *res, struct rk_set *seen, bool source)
{
	SYNC_EACH(e, res->entries) {
		struct rk_str entity = entity_of(r, e, source ? r->conf->topic_prefix : rk_lit(""));
		SYNC_EACH(v, e->values) {
			if (entity.len == 0 || r->arena.over)
				break;
			struct rk_str quota = mirror_sync_print(r, "%s%.*s=%.15g", entity.at, SYNC_TEXT(v->key), v->value);
			if (!rk_set_seen(seen, quota, 0) && source)
				mirror_sync_missing(r, SYNC_QUOTAS, quota);
		}
	}
}

static void
on_quotas(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_client_quotas_res *res = response;
	struct kp_describe_client_quotas_res local = { 0 };

	(void)arg;
	if (!mirror_sync_listed(r, SYNC_QUOTAS, res->error_code) || res->entries.len <= 0)
		return;
	struct rk_set seen = rk_set_make(&r->arena, res->entries.len);
	meta_describe_quotas(&r->view, &r->arena, request, &local);
	if (!r->arena.over)
		compare_quotas(r, &local, &seen, false);
	compare_quotas(r, res, &seen, true);
}

/* rookery lists the quotas of topics only when it is asked for them. */
static void
read_quotas(struct sync_round *r, bool of_topics)
{
	static const struct sync_api api = { KP_DESCRIBE_CLIENT_QUOTAS, 0, -1, 2, false, on_quotas };

	if (!mirror_sync_may_list(r, SYNC_QUOTAS, &api))
		return;
	struct kp_describe_client_quotas_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &api, 1, 1);
	if (of_topics)
		*SYNC_ADD(r, q->components)
		    = (struct kp_describe_client_quotas_req_components){ rk_lit("topic"), MATCH_ANY, RK_STR_NULL };
}

/* --- broker configs, which also define tenants, topic policies and user groups */

/* Other keys describe the source's hosts or tune its brokers. */
static bool
affects_clients(struct rk_str key)
{
	static const char *const prefixes[] = { "auto.create.topics.", "compression.", "connections.max.", "default.repl",
		"delete.topic.", "errors.deadletterqueue.", "group.consumer.", "group.max.", "group.min.", "group.share.",
		"group.streams.", "log.cleanup.", "log.message.timestamp.", "log.retention.bytes", "log.retention.hours",
		"log.retention.m", "max.connection", "message.max.", "min.insync.", "num.partitions", "offset.metadata.",
		"offsets.retention.m", "producer.id.expiration.ms", "transaction.max.", "transactional.id." };

	for (size_t i = 0; i < rk_countof(prefixes); i++)
		if (rk_str_has_prefix(key, rk_str_of(prefixes[i])))
			return true;
	return false;
}

static void
compare_config(struct sync_round *r, const struct kp_describe_configs_res_results_configs *e)
{
	enum sync_setting kind = conf_is_tenant_key(e->name) ? SYNC_TENANTS : conf_is_policy_key(e->name) ? SYNC_POLICIES
	    : conf_is_family_key(e->name) ? SYNC_USER_GROUPS : SYNC_BROKER_CONFIGS;
	struct rk_str local;

	if (e->config_source == CONF_FROM_DEFAULT || e->value.len < 0 || e->is_sensitive
	    || (kind == SYNC_BROKER_CONFIGS && !affects_clients(e->name)))
		return;
	if (kind == SYNC_BROKER_CONFIGS || !meta_config(&r->view, BROKER_RESOURCE, rk_lit(""), e->name, &local))
		local = rk_str_of(conf_text(r->node->conf, mirror_sync_copy(r, e->name).at));
	if (rk_str_is(e->name, CONF_MIN_ISR) && rk_str_is(local, CONF_MIN_ISR_CHOSEN_ONE))
		local = rk_lit("1");
	if (!rk_str_eq(local, e->value))
		mirror_sync_missing(r, kind, e->name);
}

static int
first_kind_in_configs(struct sync_round *r)
{
	return mirror_sync_source_is_rookery(r) ? SYNC_TENANTS : SYNC_BROKER_CONFIGS;
}

static void
on_configs(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_configs_res *res = response;

	(void)arg, (void)request;
	if (res->results.len != 1)
		return;
	for (int kind = first_kind_in_configs(r); kind <= SYNC_BROKER_CONFIGS; kind++)
		(void)mirror_sync_listed(r, (enum sync_setting)kind, res->results.at->error_code);
	SYNC_EACH(e, res->results.at->configs)
		if (!r->arena.over)
			compare_config(r, e);
}

void
mirror_sync_read_settings(struct sync_round *r)
{
	static const struct sync_api api = { KP_DESCRIBE_CONFIGS, 1, -1, 1, true, on_configs };
	bool asks = false;

	mirror_sync_report(r)->has_missing = true;
	SYNC_TOPICS(t, r)
		if (r->mode == KP_SYNC_CUTOVER && t->reported && !t->started && !t->excluded && t->local_partitions == 0)
			mirror_sync_missing(r, SYNC_UNSTARTED_TOPICS, t->source_name);
	read_quotas(r, false);
	if (mirror_sync_source_is_rookery(r))
		read_quotas(r, true);
	for (int kind = first_kind_in_configs(r); kind <= SYNC_BROKER_CONFIGS; kind++)
		asks = mirror_sync_may_list(r, (enum sync_setting)kind, &api);
	if (!asks || r->brokers.len == 0)
		return;
	struct kp_describe_configs_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->brokers.at[0], &api, 1, 1);
	*SYNC_ADD(r, q->resources) = (struct kp_describe_configs_req_resources){ .resource_type = BROKER_RESOURCE,
		.resource_name = mirror_sync_print(r, "%" PRId32, r->brokers.at[0]), .configuration_keys.len = -1 };
}
