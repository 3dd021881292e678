/* configs.c - reads the source's topic configs, and works out the changes for the local topics. */
#include "base/mem.h"
#include "protocol/gen/describe_configs.h"
#include "src/config/replication/min_isr.h"
#include "src/meta/mirror/defaults.h"
#include "src/mirror/redpanda.h"
#include "src/mirror/sync/round.h"

enum {
	TOPIC_RESOURCE = 2, TOPIC_OVERRIDE = 1,
	PER_REQUEST = 200, SUBJECT_MAX = 400,
	PER_ROUND = 2000, /* a periodic round reads about this many known topics; the others wait for their turn */
};

typedef struct kp_describe_configs_res_results result;
typedef struct kp_describe_configs_res_results_configs entry;

static void
take_origin(struct sync_round *r, struct sync_topic *t, const entry *e)
{
	struct sync_origin *o = &t->origin;
	int64_t number;

	if (rk_str_is(e->name, "mirror.state")) {
		o->stopped = rk_str_is(e->value, "STOPPED");
		o->active = !o->stopped;
	} else if (rk_str_is(e->name, "mirror.configs.unconfirmed")) {
		o->unconfirmed = true;
	} else if (rk_str_is(e->name, "mirror.source.cluster.id")) {
		o->cluster_id = mirror_sync_copy(r, e->value);
	} else if (rk_str_is(e->name, "mirror.source.topic")) {
		o->renamed = !rk_str_eq(e->value, t->source_name);
	} else if (rk_str_is(e->name, "mirror.source.topic.id")) {
		if (!rk_uuid_parse(e->value, &o->topic_id))
			o->topic_id = (struct rk_uuid){ 0 };
	} else if (rk_str_is(e->name, "mirror.boundary.epoch") && rk_str_int(e->value, &number)) {
		o->boundary_epoch = number < 0 || number > INT32_MAX ? 0 : (int32_t)number;
	} else if (rk_str_is(e->name, "mirror.copied.timestamp") && rk_str_int(e->value, &number)) {
		o->copied_ms = number;
	}
}

static void
assume_stopped(const struct sync_round *r, struct sync_topic *t)
{
	struct sync_origin *o = &t->origin;

	t->previewed = o->active && rk_str_is(o->cluster_id, r->node->cluster_id) && rk_uuid_eq(o->topic_id, t->id);
	if (t->previewed) {
		o->active = false;
		o->stopped = true;
		o->boundary_epoch = INT32_MAX;
	}
}

/* A source that is itself a mirror reports its copied defaults as overrides. */
static bool
is_copied_default(struct sync_round *r, const struct sync_topic *t, const entry *e)
{
	if (!meta_mirror_stores_default(e->name) || e->value.len < 0
	    || mirror_sync_patterns_match(&r->config_exclude, e->name))
		return false;
	struct conf_topic applied = r->defaults;
	return e->config_source != TOPIC_OVERRIDE || (t->origin.active
	    && conf_topic_apply(&applied, e->name, e->value) == RK_OK && conf_topic_eq(&applied, &r->defaults));
}

/* Only keys that the source lists are changed, so rookery's own keys can be set on a mirror of a Kafka topic. */
static void
take_configs(struct sync_round *r, struct sync_topic *t, const result *from)
{
	SYNC_LIST(struct conf_pair) overrides = { 0 };
	struct rk_str rejected = rk_lit("");
	struct meta_configs it;

	for (bool more = meta_configs_begin(&it, &r->view, TOPIC_RESOURCE, t->name); more; more = meta_configs_next(&it))
		*SYNC_ADD(r, overrides) = (struct conf_pair){ mirror_sync_copy(r, it.name), mirror_sync_copy(r, it.value) };
	meta_configs_end(&it);
	SYNC_EACH(e, from->configs) {
		struct rk_str local = RK_STR_NULL, value = mirror_redpanda_value(e->name, e->value);
		SYNC_EACH(o, overrides)
			if (rk_str_eq(o->name, e->name))
				local = o->value;
		if (is_copied_default(r, t, e))
			t->update.copied_defaults |= (int8_t)meta_mirror_default_bit(e->name);
		enum sync_config_action action = mirror_sync_config_action(&r->defaults, (struct conf_pair){ e->name, value },
		    e->config_source == TOPIC_OVERRIDE, local);
		if (action == SYNC_CONFIG_KEEP || mirror_sync_patterns_match(&r->config_exclude, e->name) || r->arena.over)
			continue;
		if (action != SYNC_CONFIG_INVALID)
			*SYNC_ADD(r, t->update.configs) = (struct kp_update_mirror_topics_req_topics_configs){
				mirror_sync_copy(r, e->name), action == SYNC_CONFIG_SET ? mirror_sync_copy(r, value) : RK_STR_NULL };
		else if (rejected.len < 200)
			rejected = mirror_sync_print(r, "%s%s%.*s", rejected.at, rejected.len > 0 ? ", " : "", SYNC_TEXT(e->name));
	}
	if (rejected.len > 0)
		mirror_sync_problem(r, KP_PROBLEM_CONFIG, t->name, "These configs are not copied, because the key or its value "
		    "is not valid here: %s. Add them to topic.properties.exclude to accept this.", rejected.at);
}

static bool
is_guarantee(struct rk_str key)
{
	return rk_str_has_prefix(key, rk_lit("min.insync.")) || rk_str_is(key, "message.timestamp.type")
	    || rk_str_is(key, "unclean.leader.election.enable") || rk_str_is(key, "write.caching");
}

/* The topic's settings after this round's changes. */
static struct conf_topic
resulting_conf(struct sync_round *r, const struct sync_topic *t)
{
	const struct core_topic *local = core_topic_of(r->node->core, t->id);
	struct conf_topic conf = local == NULL ? r->defaults : *local->conf;
	int32_t replicas = local != NULL ? mirror_sync_leadership(r, t->id, 0).replicas : r->conf->replication_factor;

	SYNC_EACH(c, t->update.configs) {
		if (!is_guarantee(c->name) || (c->value.len >= 0 && conf_topic_apply(&conf, c->name, c->value) == RK_OK))
			continue;
		if (rk_str_is(c->name, "message.timestamp.type"))
			conf.message_timestamp_type = r->defaults.message_timestamp_type;
		else if (rk_str_is(c->name, "write.caching"))
			conf.write_caching = r->defaults.write_caching;
	}
	conf.min_insync_replicas = conf_min_isr(conf.min_insync_replicas, replicas);
	if (replicas > 0)
		conf.min_insync_replicas = (int32_t)rk_min(conf.min_insync_replicas, replicas);
	return conf;
}

static struct rk_str
guarantees_of(const struct sync_topic *t, char subject[static SUBJECT_MAX])
{
	snprintf(subject, SUBJECT_MAX, "%.*s (guarantees)", t->name.len, t->name.at);
	return rk_str_of(subject);
}

static void
report_guarantees(struct sync_round *r, const struct sync_topic *t, const result *from)
{
	struct conf_topic here = resulting_conf(r, t);
	struct rk_str lost = rk_lit("");
	char subject[SUBJECT_MAX];

	/* The source's partitions do not keep more replicas in sync than they have either. */
	if (here.min_insync_replicas >= t->source_replicas)
		here.min_insync_replicas = INT32_MAX;
	SYNC_EACH(e, from->configs)
		if (lost.len < 200 && is_guarantee(e->name)
		    && mirror_sync_config_weaker(&here,
		    (struct conf_pair){ e->name, mirror_redpanda_value(e->name, e->value) }))
			lost = mirror_sync_print(r, "%s%s%.*s=%.*s", lost.at, lost.len > 0 ? ", " : "", SYNC_TEXT(e->name),
			    SYNC_TEXT(e->value));
	const struct core_topic *local = core_topic_of(r->node->core, t->id);
	struct sync_retention next = mirror_sync_next_retention(r, t, local == NULL ? &r->defaults : local->conf);
	if (t->source_retention.policy == CONF_COMPACT && (next.policy & CONF_DELETE) != 0)
		lost = mirror_sync_print(r, "%s%scleanup.policy=compact", lost.at, lost.len > 0 ? ", " : "");
	if (lost.len > 0)
		mirror_sync_problem(r, KP_PROBLEM_CONFIG, guarantees_of(t, subject), "The source has %s, which will not hold "
		    "here after a stop. Set it on the topic here, and check its replication factor.", lost.at);
}

static void
take_result(struct sync_round *r, struct sync_topic *t, const result *from)
{
	enum rk_err err = rk_err_of_wire(from->error_code);
	bool copies = r->conf->sync_topic_configs_enabled;

	t->source_tombstones_ms = -1;
	if (err == RK_TOPIC_AUTHORIZATION_FAILED) {
		/* With a prefix, only the configs can show that the topic would loop. */
		t->configs_denied = copies || r->conf->topic_prefix.len > 0;
		t->has_configs = !t->configs_denied;
		if (t->configs_denied && r->mode != KP_SYNC_CHECK && r->mode != KP_SYNC_PLAN)
			mirror_sync_denied(r, "DescribeConfigs", "topic", t->source_name);
		return;
	}
	if (err != RK_OK) {
		mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, "read the topic's configs at the source", err);
		return;
	}
	t->has_configs = true;
	t->source_retention = (struct sync_retention){ .ms = -1, .bytes = -1 };
	SYNC_EACH(e, from->configs)
		if (rk_str_is(e->name, META_MIRROR_READ_ONLY))
			t->source_read_only = rk_str_is(e->value, "true");
		else if (e->value.len > 0 && rk_str_has_prefix(e->name, rk_lit("mirror.")))
			take_origin(r, t, e);
		else if (rk_str_is(e->name, "delete.retention.ms"))
			(void)!rk_str_int(e->value, &t->source_tombstones_ms);
		else
			mirror_sync_note_retention(&t->source_retention, e->name, e->value);
	if (r->mode == KP_SYNC_PLAN && mirror_sync_request_of(r)->assume_stopped)
		assume_stopped(r, t);
	if (copies && r->mode != KP_SYNC_CHECK)
		take_configs(r, t, from);
	if (r->mode != KP_SYNC_CHECK && (t->ours || r->mode == KP_SYNC_PLAN))
		report_guarantees(r, t, from);
}

static void
on_configs(struct sync_round *r, void *arg, const void *request, const void *response)
{
	const struct kp_describe_configs_res *res = response;

	(void)arg, (void)request;
	SYNC_EACH(from, res->results) {
		struct sync_topic *t = mirror_sync_topic(r, from->resource_name);
		if (t != NULL && t->wanted && !t->has_configs)
			take_result(r, t, from);
	}
}

/* A topic with a problem is read in every round, so that the problem stays in the report. */
static bool
is_due(const struct sync_round *r, const struct sync_topic *t)
{
	const struct sync_report *last = r->mirror->report[SYNC_METADATA];
	uint32_t slices = (uint32_t)(r->topic_index.len + PER_ROUND - 1) / PER_ROUND;
	char subject[SUBJECT_MAX];

	if (t->reported || mirror_sync_topic_fingerprint(t) % slices == r->mirror->slice % slices)
		return true;
	return last != NULL && (rk_set_find(&last->subjects, t->name, KP_PROBLEM_CONFIG) != NULL
	    || rk_set_find(&last->subjects, guarantees_of(t, subject), KP_PROBLEM_CONFIG) != NULL
	    || rk_set_find(&last->subjects, t->name, KP_PROBLEM_TOPIC) != NULL
	    || rk_set_find(&last->subjects, t->source_name, KP_PROBLEM_AUTHORIZATION) != NULL);
}

static bool
needs_configs(struct sync_round *r, struct sync_topic *t)
{
	if (t->partitions.len == 0 || t->excluded)
		return false;
	if (!t->ours && !is_due(r, t) && mirror_sync_memo_has(&r->mirror->skipped_topics, mirror_sync_topic_fingerprint(t))) {
		t->verdict = KP_VERDICT_SKIPPED;
		return false;
	}
	if (!t->ours || t->state.state == META_MIRROR_PENDING)
		return true;
	if (t->state.unconfirmed && r->mode == SYNC_PERIODIC_TOPICS)
		return is_due(r, t);
	if (t->state.state == META_MIRROR_STOPPED)
		return t->reported && r->mode != KP_SYNC_CUTOVER; /* it may be able to fail back */
	return t->state.state == META_MIRROR_MIRRORING && is_due(r, t);
}

void
mirror_sync_read_configs(struct sync_round *r)
{
	static const struct sync_api api = { KP_DESCRIBE_CONFIGS, 1, -1, 4, false, on_configs };

	conf_topic_defaults(r->node->conf, &r->defaults);
	SYNC_TOPICS(t, r) {
		t->wanted = t->configs_asked = needs_configs(r, t);
		if (!t->wanted)
			continue;
		struct kp_describe_configs_req *q = mirror_sync_batch(r, SYNC_SOURCE, r->mirror->server, &api, 1, PER_REQUEST);
		*SYNC_ADD(r, q->resources) = (struct kp_describe_configs_req_resources){ .resource_type = TOPIC_RESOURCE,
			.resource_name = t->source_name, .configuration_keys.len = -1 };
	}
	if (r->mode == SYNC_PERIODIC_TOPICS) {
		r->mirror->slice++;
		r->mirror->generation++;
	}
}

void
mirror_sync_note_configs(struct sync_round *r)
{
	struct sync_mirror *m = r->mirror;
	bool any = false;

	SYNC_TOPICS(t, r)
		any |= t->ours && t->has_configs && !t->unsynced;
	if (!any || r->aborted.len > 0)
		return;
	m->configs_ms = rk_now(r->node->env);
	rk_mem_put(m->unsynced.at);
	m->unsynced.at = rk_mem_get((size_t)r->topic_index.len * sizeof *m->unsynced.at);
	m->unsynced.len = 0;
	SYNC_TOPICS(t, r)
		if (t->ours && (t->unsynced || (t->configs_asked && !t->has_configs) || !mirror_sync_same_source(t)))
			m->unsynced.at[m->unsynced.len++] = t->id;
}
