/* describe_configs.c - key 32: what is set, where it comes from, what else it could come from (KIP-226). */
#include "base/formats/clock.h"
#include "base/logging/names.h"
#include "base/mem.h"
#include "protocol/gen/describe_configs.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/api/slices.h"
#include "src/config/config.h"
#include "src/config/topic.h"
#include "src/core/replication/mirror.h"
#include "src/meta/configs.h"
#include "src/meta/min_isr.h"
#include "src/meta/mirror/behind.h"
#include "src/meta/snapshot/periods.h"
#include "src/meta/policy/enforce.h"
#include "src/meta/policy/family.h"
#include "storage/log/compact.h"

typedef struct kp_describe_configs_req_resources asked;
typedef struct kp_describe_configs_res_results result;
typedef struct kp_describe_configs_res_results_configs config;
typedef struct kp_describe_configs_res_results_configs_synonyms synonym;

enum { TOPIC = 2, BROKER = 4, BROKER_LOGGER = 8, CLIENT_METRICS = 16, GROUP = 32 };

static bool
is_kind(int8_t type)
{
	return type == TOPIC || type == BROKER || type == BROKER_LOGGER || type == CLIENT_METRICS || type == GROUP;
}

/* The configs a resource has of its own, out of the image. */
static uint32_t
own(struct api_call *c, const asked *q, struct conf_pair **pairs)
{
	struct meta_configs it;
	uint32_t n = 0, count = 0;
	bool more = meta_configs_begin(&it, &c->view, q->resource_type, q->resource_name);

	for (; more; more = meta_configs_next(&it))
		count++;
	meta_configs_end(&it);
	*pairs = rk_arena_get(&c->arena, rk_max(count, 1), sizeof **pairs);
	more = meta_configs_begin(&it, &c->view, q->resource_type, q->resource_name);
	for (; more && n < count && *pairs != NULL; more = meta_configs_next(&it), n++) {
		(*pairs)[n].name = rk_arena_str(&c->arena, it.name);
		(*pairs)[n].value = rk_arena_str(&c->arena, it.value);
	}
	meta_configs_end(&it);
	return n;
}

static void
refuse(struct api_call *c, result *r, enum rk_err e, const char *fmt, struct rk_str arg)
{
	r->error_code = rk_err_wire(e);
	r->error_message = rk_arena_print(&c->arena, fmt, (int)rk_max(arg.len, 0), arg.at == NULL ? "" : arg.at);
}

static void
fill(struct api_call *c, const struct kp_describe_configs_req *q, result *r, struct conf_entries found)
{
	r->configs.at = rk_arena_get(&c->arena, rk_max(found.count, 1), sizeof(config));
	r->configs.len = r->configs.at == NULL ? 0 : (int32_t)found.count;
	for (int32_t i = 0; i < r->configs.len; i++) {
		const struct conf_entry *e = &found.at[i];
		config *to = &r->configs.at[i];
		to->name = rk_str_of(e->name);
		to->value = e->value;
		to->read_only = e->read_only;
		to->config_source = e->source;
		to->is_sensitive = e->sensitive;
		to->config_type = e->type;
		if (q->include_documentation)
			to->documentation = rk_str_of(e->doc);
		else
			to->documentation = RK_STR_NULL;
		to->synonyms.len = 0;
		if (!q->include_synonyms || e->synonym_count == 0)
			continue;
		to->synonyms.at = rk_arena_get(&c->arena, e->synonym_count, sizeof(synonym));
		to->synonyms.len = to->synonyms.at == NULL ? 0 : (int32_t)e->synonym_count;
		for (int32_t k = 0; k < to->synonyms.len; k++) {
			to->synonyms.at[k].name = rk_str_of(e->synonyms[k].name);
			to->synonyms.at[k].value = e->synonyms[k].value;
			to->synonyms.at[k].source = e->synonyms[k].source;
		}
	}
}

/* Most topics have no config of their own: asked for everything, those of a slice share one answer for
 * each min.insync.replicas that their replication factors give. */
static void
fill_topic(struct api_call *c, const struct kp_describe_configs_req *q, const asked *one, struct conf_want want,
    int32_t factor, result plains[static 2], result *r)
{
	result *plain = &plains[conf_min_isr(CONF_MIN_ISR_UNSET, factor) - 1];
	struct conf_pair *pairs;
	uint32_t n = own(c, one, &pairs);
	bool common = n == 0 && want.names == NULL;

	if (common && plain->configs.at != NULL) {
		r->configs = plain->configs;
		return;
	}
	struct conf_entries all = conf_describe_topic(c->shared->conf, pairs, n, want, &c->arena);
	conf_min_isr_describe(c->shared->conf, all, factor, &c->arena);
	fill(c, q, r, all);
	if (common)
		plain->configs = r->configs;
}

/* Says it where not: what is the cluster's, a topic's or a group's. */
static bool
may_describe(struct api_call *c, const asked *q, result *r)
{
	enum access_kind kind = q->resource_type == TOPIC ? ACCESS_TOPIC : q->resource_type == GROUP ? ACCESS_GROUP
												    : ACCESS_CLUSTER;
	if (kind == ACCESS_CLUSTER ? api_may_cluster(c, ACCESS_DESCRIBE_CONFIGS)
				   : api_may_do(c, ACCESS_DESCRIBE_CONFIGS, kind, q->resource_name))
		return true;
	enum rk_err err = kind == ACCESS_TOPIC ? RK_TOPIC_AUTHORIZATION_FAILED
	    : kind == ACCESS_GROUP ? RK_GROUP_AUTHORIZATION_FAILED : RK_CLUSTER_AUTHORIZATION_FAILED;
	r->error_code = rk_err_wire(err);
	r->error_message = rk_str_of(rk_err_text(err));
	return false;
}

static bool
legal_topic(struct api_call *c, const asked *q, result *r)
{
	struct rk_str why;

	if (meta_topic_name_check(q->resource_name, &c->arena, &why))
		return true;
	r->error_code = rk_err_wire(RK_INVALID_TOPIC_EXCEPTION);
	r->error_message = why;
	return false;
}

/* The broker a name means; false: an error is in r. */
static bool
this_broker(struct api_call *c, const asked *q, result *r, const char *or_empty)
{
	struct rk_str name = q->resource_name, shown = { name.at, (int32_t)rk_min(name.len, 255) };
	int64_t id;

	if (!(q->resource_type == BROKER_LOGGER ? meta_logger_node(name, &id) : rk_str_int(name, &id))) {
		refuse(c, r, RK_INVALID_REQUEST, "Broker id must be an integer, but it is: %.*s", shown);
		return false;
	}
	if (id == c->shared->node_id)
		return true;
	r->error_code = rk_err_wire(RK_INVALID_REQUEST);
	r->error_message = rk_arena_print(&c->arena, "Unexpected broker id, expected %d%s but received %.*s",
	    c->shared->node_id, or_empty, (int)shown.len, shown.at);
	return false;
}

static bool
wants_key(const asked *q, const char *name)
{
	for (int32_t i = 0; i < q->configuration_keys.len; i++)
		if (rk_str_is(q->configuration_keys.at[i], name))
			return true;
	return q->configuration_keys.len <= 0;
}

/* Appends the read-only entries of a mirror's topic. Their source is "default", so that tools do not copy them. */
static void
describe_mirror(struct api_call *c, const struct kp_describe_configs_req *q, const asked *one, struct rk_uuid id,
    result *r)
{
	enum { DEFAULT_CONFIG = 5 };
	struct meta_mirror_topic t;
	char source_id[RK_UUID_TEXT];

	if (!meta_mirror_topic(&c->view, id, &t))
		return;
	struct rk_str mirror = rk_str_of(t.mirror);
	int64_t copied_ms = t.state != META_MIRROR_STOPPED ? 0
	    : meta_mirror_behind_note(&c->view, &t, META_MIRROR_WHOLE_TOPIC);
	const struct {
		const char *name, *doc;
		int8_t type;
		struct rk_str value; /* null: no entry */
	} rows[] = {
		{ "mirror.boundary.epoch", "Records in lower leader epochs were mirrored.", CONF_INT,
		    t.state == META_MIRROR_STOPPED ? rk_arena_print(&c->arena, "%d", t.boundary_epoch) : RK_STR_NULL },
		{ "mirror.configs.unconfirmed", "Retention and compaction are suspended after a failover.", CONF_STRING,
		    t.unconfirmed ? rk_lit("true") : RK_STR_NULL },
		{ "mirror.copied.timestamp", "The topic was still a mirror at this time.", CONF_LONG,
		    copied_ms > 0 ? rk_arena_print(&c->arena, "%" PRId64, copied_ms) : RK_STR_NULL },
		{ "mirror.name", "The mirror that this topic belongs to.", CONF_STRING, mirror },
		{ "mirror.source.cluster.id", "The ID of the source cluster.", CONF_STRING,
		    meta_mirror_setting(&c->view, mirror, "source.cluster.id") },
		{ "mirror.source.topic", "The topic's name at the source.", CONF_STRING,
		    meta_mirror_source_name(&c->view, mirror, one->resource_name) },
		{ "mirror.source.topic.id", "The topic's ID at the source; the zero ID if it has none.", CONF_STRING,
		    rk_str_of(rk_uuid_text(t.source_id, source_id)) },
		{ "mirror.state", "PENDING, MIRRORING, PAUSED or STOPPED. Only a stopped topic is writable.", CONF_STRING,
		    rk_str_of(meta_mirror_state_name(t.state)) },
	};
	config *all = rk_arena_get(&c->arena, (size_t)r->configs.len + rk_countof(rows), sizeof *all);
	if (all == NULL || r->configs.at == NULL)
		return;
	r->configs.at = memcpy(all, r->configs.at, (size_t)r->configs.len * sizeof *all);
	for (size_t i = 0; i < rk_countof(rows); i++)
		if (rows[i].value.len >= 0 && wants_key(one, rows[i].name))
			all[r->configs.len++] = (config){ .name = rk_str_of(rows[i].name),
				.value = rk_arena_str(&c->arena, rows[i].value), .read_only = true, .config_source = DEFAULT_CONFIG,
				.config_type = rows[i].type, .documentation = rk_str_of(q->include_documentation ? rows[i].doc : NULL) };
}

/* Completes the period with the defaults of this broker's file, which dynamic ones may hide now. */
static int64_t
period_retention_ms(struct api_call *c, const struct meta_period *p)
{
	struct conf_topic file;
	struct rk_str value;
	char broker[16];

	conf_topic_defaults_with(c->shared->conf, NULL, 0, &file);
	snprintf(broker, sizeof broker, "%d", c->shared->node_id);
	if (p->default_policy && (file.cleanup_policy & CONF_COMPACT) == 0
	    && !meta_config(&c->view, BROKER, rk_str_of(broker), rk_lit("log.cleanup.policy"), &value))
		return INT64_MAX;
	return p->retention_ms < 0 ? file.delete_retention_ms : p->retention_ms;
}

static void
describe_periods(struct api_call *c, struct rk_uuid topic, result *r)
{
	struct meta_periods all = meta_periods_of(&c->view, topic);

	r->periods.at = rk_arena_get(&c->arena, (size_t)all.count, sizeof *r->periods.at);
	for (const struct meta_period *p = all.at; r->periods.at != NULL && p < all.at + all.count; p++)
		r->periods.at[r->periods.len++] = (struct kp_describe_configs_res_results_periods){
			rk_least_age_ms(c->shared->env, p->end_ms), period_retention_ms(c, p) };
}

/* A topic whose configs are its own has no permits. */
static void
describe_permits(struct api_call *c, struct rk_uuid topic, result *r)
{
	struct core_topic *t = c->shared->core == NULL ? NULL : core_topic_of(c->shared->core, topic);

	if (t == NULL || t->mirror == NULL || !(meta_mirror_read_only(t->mirror->state) || t->mirror->unconfirmed))
		return;
	r->permits.at = rk_arena_get(&c->arena, t->partitions, sizeof *r->permits.at);
	for (uint32_t i = 0; r->permits.at != NULL && i < t->partitions; i++) {
		struct st_compact_rules rules = { 0 };
		int64_t end = t->partition[i] == NULL ? 0 : core_mirror_renew_permit(t->partition[i], &rules);
		r->permits.at[r->permits.len++] = (struct kp_describe_configs_res_results_permits){ end, rules.min_lag_ms,
			rules.delete_retention_ms };
	}
}

/* The aliases are listed too, because kafka-configs changes only loggers that are in this list. */
static void
describe_loggers(struct api_call *c, const asked *q, result *r)
{
	if (q->resource_name.len <= 0) {
		refuse(c, r, RK_INVALID_REQUEST, "Broker id must not be empty%.*s", RK_STR_NULL);
		return;
	}
	if (!this_broker(c, q, r, ""))
		return;
	r->configs.at = rk_arena_get(&c->arena, rk_logger_alias_count, sizeof(config));
	for (uint32_t i = 0; i < rk_logger_alias_count && r->configs.at != NULL; i++) {
		const struct rk_logger_alias *alias = &rk_logger_aliases[i];
		if (wants_key(q, alias->name))
			r->configs.at[r->configs.len++] = (config){ .name = rk_str_of(alias->name),
				.value = rk_str_of(rk_level_name(rk_logger_level(alias->logger))), .config_source = 6,
				.documentation = rk_lit("") }; /* the type is UNKNOWN, as in Kafka */
	}
}

static struct conf_entries
with_families(struct api_call *c, struct conf_entries entries, struct rk_str broker, struct conf_want want)
{
	struct meta_pairs pairs = { 0 };
	struct rk_set seen = rk_set_make(&c->arena, 0);
	struct rk_str value;

	if (want.names == NULL)
		pairs.count = meta_policy_configs(&c->view, broker, conf_is_family_key, &pairs.at);
	for (uint32_t i = 0; want.names != NULL && i < want.count; i++)
		if (conf_is_family_key(want.names[i]) && meta_config(&c->view, BROKER, broker, want.names[i], &value)
		    && !rk_set_seen(&seen, want.names[i], 0))
			meta_pairs_add(&pairs, (struct conf_pair){ want.names[i], value });
	entries = conf_describe_families(entries, pairs.at, pairs.count,
	    broker.len > 0 ? CONF_FROM_BROKER : CONF_FROM_BROKER_DEFAULT, want, &c->arena);
	rk_mem_put(pairs.at);
	return entries;
}

/* Family keys that another controller has stored for one broker have no effect, but tools delete only listed keys. */
static struct conf_entries
describe_broker(struct api_call *c, struct rk_str broker, struct conf_want want)
{
	if (broker.len <= 0)
		return with_families(c, conf_describe_all_brokers(c->shared->conf, want, &c->arena), rk_lit(""), want);
	struct conf_entries entries = conf_describe_broker(c->shared->conf, want, &c->arena);
	return with_families(c, with_families(c, entries, rk_lit(""), want), broker, want);
}

static void
describe(struct api_call *c, const struct kp_describe_configs_req *q, const asked *one, result plains[static 2],
    result *r)
{
	struct conf_want want = { one->configuration_keys.len < 0 ? NULL : one->configuration_keys.at,
		one->configuration_keys.len < 0 ? 0 : (uint32_t)one->configuration_keys.len };
	struct conf_pair *pairs;
	struct meta_topic t;
	struct rk_str none = rk_lit("");
	uint32_t n;

	switch (one->resource_type) {
	case TOPIC:
		if (!legal_topic(c, one, r))
			return;
		if (!meta_topic_named(&c->view, one->resource_name, &t)) {
			r->error_code = rk_err_wire(RK_UNKNOWN_TOPIC_OR_PARTITION);
			return;
		}
		fill_topic(c, q, one, want, meta_topic_replication_factor(&c->view, t.id), plains, r);
		describe_mirror(c, q, one, t.id, r);
		if (q->include_permits)
			describe_permits(c, t.id, r);
		if (q->include_periods)
			describe_periods(c, t.id, r);
		return;
	case BROKER:
		if (one->resource_name.len <= 0 || this_broker(c, one, r, " or empty string,"))
			fill(c, q, r, describe_broker(c, one->resource_name, want));
		return;
	case BROKER_LOGGER:
		describe_loggers(c, one, r);
		return;
	case CLIENT_METRICS:
		if (one->resource_name.len <= 0) {
			refuse(c, r, RK_INVALID_REQUEST, "Client metrics subscription name must not be empty%.*s", none);
			return;
		}
		n = own(c, one, &pairs);
		fill(c, q, r, conf_describe_client_metrics(pairs, n, want, &c->arena));
		return;
	case GROUP:
		if (one->resource_name.len <= 0) {
			refuse(c, r, RK_INVALID_REQUEST, "Group name must not be empty%.*s", none);
			return;
		}
		n = own(c, one, &pairs);
		fill(c, q, r, conf_describe_group(c->shared->conf, pairs, n, want, &c->arena));
		return;
	default:
		rk_assert(is_kind(one->resource_type));
	}
}

static void
fill_slice(struct api_slices *s)
{
	struct api_call *c = s->call;
	const struct kp_describe_configs_req *q = c->req;
	struct kp_describe_configs_res *a = c->res;
	result plains[2] = { 0 };

	for (; api_slices_more(s); s->next++) {
		const asked *one = &q->resources.at[s->next];
		result *r = &a->results.at[a->results.len++];
		r->resource_type = one->resource_type;
		r->resource_name = one->resource_name;
		/* Success has a message in Kafka: an empty one. */
		r->error_message = rk_lit("");
		if (s->arg != NULL)
			refuse(c, r, RK_INVALID_REQUEST, "%.*s", rk_str_of(rk_err_text(RK_INVALID_REQUEST)));
		else if (may_describe(c, one, r))
			describe(c, q, one, plains, r);
	}
}

enum api_fate
api_describe_configs(struct api_call *c, const struct kp_describe_configs_req *q, struct kp_describe_configs_res *a)
{
	asked *unknown = NULL;

	rk_assert(q == c->req && a == c->res);
	/* One resource of a kind that is not, and none is described. */
	for (int32_t i = 0; i < q->resources.len && unknown == NULL; i++)
		if (!is_kind(q->resources.at[i].resource_type))
			unknown = &q->resources.at[i];
	return api_slices_run(&(struct api_slices){ .call = c, .list = "results", .count = q->resources.len,
		.fill = fill_slice, .arg = unknown });
}
