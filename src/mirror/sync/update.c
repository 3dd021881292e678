/* update.c - has the controller apply a round's decisions about topics, and waits until this broker sees them. */
#include "src/meta/mirror/defaults.h"
#include "src/meta/policy/enforce.h"
#include "src/mirror/sync/round.h"

enum { TOPIC_RESOURCE = 2, RECORDS_PER_REQUEST = 5000, RECORDS_PER_TOPIC = 5, POLL_MS = 10, POLLS_MAX = 300 };

typedef struct kp_update_mirror_topics_req request;
typedef struct kp_update_mirror_topics_req_topics item;

/* An excluded retention or compaction config takes effect with its local value, in all topics of the mirror. */
static const char *
other_remedy(const item *sent)
{
	SYNC_EACH(c, sent->configs)
		if (!meta_mirror_stores_default(c->name))
			return " Or append the config to the current or default list of topic.properties.exclude, unless it concerns "
			    "retention or compaction: that can delete records here.";
	return "";
}

/* Only an operator can resolve it, so it is reported at once, and tried again at the usual interval. */
static void
take_violation(struct sync_round *r, struct sync_topic *t, const item *sent, struct rk_str why)
{
	t->violation = mirror_sync_print(r, "%.*s Change the policy, or exempt the topic from it.%s", why.len, why.at,
	    other_remedy(sent));
	if (sent->operation == KP_UPDATE_SYNC)
		mirror_sync_problem(r, KP_PROBLEM_TOPIC, t->name, "%s", t->violation.at);
	else
		mirror_sync_refuse(r, t, t->violation);
}

static void
take_result(struct sync_round *r, const item *sent, enum rk_err err, struct rk_str why)
{
	struct sync_topic *t = mirror_sync_local_topic(r, sent->name);
	bool decisive = sent->operation == t->update.operation;

	if (err == RK_OK) {
		t->updated |= decisive;
		t->unsynced &= !decisive;
		if (kp_update_fails_back(sent->operation))
			rk_say(RK_WARN, "Mirror %s: topic %s %s, which drops %" PRId64 " offsets that the source lacks, and %" PRId64
			    " that it has deleted.", r->mirror->name, t->name.at, t->undoes ? "undoes its stop" : "fails back", t->records,
			    t->older_records);
		return;
	}
	if (decisive && sent->operation == KP_UPDATE_SYNC && !t->unsynced && !rk_err_retriable(err)) {
		mirror_sync_problem(r, KP_PROBLEM_CONFIG, t->name, "The source's configs hold here only as defaults, because the "
		    "controller refused them with %s. %.*s", rk_err_name(err), SYNC_TEXT(why));
		return;
	}
	if (err == RK_POLICY_VIOLATION && meta_policy_is_violation(why)) {
		take_violation(r, t, sent, why);
		return;
	}
	/* This broker's metadata may have been stale, or a broker may be about to return. */
	bool transient = rk_err_retriable(err) || err == RK_TOPIC_ALREADY_EXISTS || err == RK_POLICY_VIOLATION;
	r->incomplete[r->phase] |= transient || err == RK_INVALID_REPLICATION_FACTOR;
	r->unsettled |= transient;
	why = mirror_sync_print(r, "The controller refused the change with %s. %.*s", rk_err_name(err), SYNC_TEXT(why));
	if (sent->operation == KP_UPDATE_SYNC && err == RK_INVALID_CONFIG && !mirror_sync_keeps_less(r, t))
		t->unsynced = false;
	else if (sent->operation == KP_UPDATE_SYNC && !rk_err_retriable(err))
		t->violation = mirror_sync_print(r, "%s Correct that.%s", why.at, other_remedy(sent));
	if (transient && r->patient)
		return;
	if (sent->operation != KP_UPDATE_SYNC && sent->operation != KP_UPDATE_ALIGNED)
		mirror_sync_refuse(r, t, why);
	else
		mirror_sync_problem(r, err == RK_INVALID_CONFIG ? KP_PROBLEM_CONFIG : KP_PROBLEM_TOPIC, t->name, "%s", why.at);
}

static void
on_updated(struct sync_round *r, void *arg, const void *sent, const void *response)
{
	const struct kp_update_mirror_topics_res *res = response;
	const request *q = sent;

	(void)arg;
	if (res->error_code != 0) {
		mirror_sync_error(r, KP_PROBLEM_TOPIC, rk_lit("controller"), mirror_sync_print(r, "update the mirror (%.*s)",
		    SYNC_TEXT(res->error_message)).at, rk_err_of_wire(res->error_code));
		return;
	}
	for (int32_t i = 0; i < q->topics.len && i < res->topics.len; i++)
		take_result(r, &q->topics.at[i], rk_err_of_wire(res->topics.at[i].error_code), res->topics.at[i].error_message);
}

request *
mirror_sync_update_request(struct sync_round *r, const struct sync_api *api, int32_t items, int32_t limit)
{
	request *q = mirror_sync_batch(r, SYNC_CONTROLLER, 0, api, items, limit);

	q->broker_id = r->node->conf->node_id;
	q->broker_epoch = mirror_sync_state(r->node).broker_epoch;
	q->mirror = rk_str_of(r->mirror->name);
	q->source_cluster_id = r->cluster_id;
	q->source_is_rookery = mirror_sync_source_is_rookery(r);
	return q;
}

static request *
request_for(struct sync_round *r, int32_t records)
{
	static const struct sync_api api = { KP_UPDATE_MIRROR_TOPICS, 0, -1, 1, false, on_updated };

	return mirror_sync_update_request(r, &api, records, RECORDS_PER_REQUEST);
}

static int32_t
count_capable_brokers(struct sync_round *r)
{
	struct kp_register_broker_record b;
	int32_t count = 0;

	for (int64_t id = 0; meta_broker_next(&r->view, id, &r->arena, &b); id = (int64_t)b.broker_id + 1)
		SYNC_EACH(f, b.features)
			count += rk_str_is(f->name, META_MIRROR_FEATURE);
	return count;
}

/* A SYNC that only stores the values in force as overrides does not hold back a planned stop. */
static bool
has_effect(const struct sync_round *r, const struct sync_topic *t)
{
	struct conf_topic applied = r->defaults;
	struct rk_str old;

	if (t->partitions.len > t->local_partitions)
		return true;
	SYNC_EACH(c, t->update.configs)
		if (!meta_mirror_stores_default(c->name) || meta_config(&r->view, TOPIC_RESOURCE, t->name, c->name, &old)
		    || c->value.len < 0 || conf_topic_apply(&applied, c->name, c->value) != RK_OK)
			return true;
	return !conf_topic_eq(&applied, &r->defaults);
}

static void
add_topic(struct sync_round *r, struct sync_topic *t, int32_t brokers)
{
	request *q = request_for(r, RECORDS_PER_TOPIC + t->partitions.len + t->update.configs.len);
	item *u = &t->update;

	t->unsynced = u->operation == KP_UPDATE_SYNC && has_effect(r, t);
	u->name = t->name;
	u->topic_id = t->id;
	u->source_topic_id = t->source_id;
	u->partition_count = t->partitions.len;
	u->source_epoch = t->source_epoch;
	u->boundary_epoch = t->undoes ? t->state.boundary_epoch : t->origin.boundary_epoch;
	u->behind_since_ms = t->origin.copied_ms;
	u->replication_factor = (int16_t)(r->conf->replication_factor > 0 ? r->conf->replication_factor
	    : rk_min(rk_max(t->source_replicas, r->node->conf->default_replication_factor), brokers));
	for (int32_t i = 0; u->operation == KP_UPDATE_CONFIRM && i < t->local_partitions; i++)
		*SYNC_ADD(r, u->partitions) = (struct kp_update_mirror_topics_req_topics_partitions){ .partition_index = i,
			.leader_epoch = t->partitions.at[i].local_epoch };
	*SYNC_ADD(r, q->topics) = *u;
	/* An existing topic gets the source's retention together with its new state. */
	if (u->operation == KP_UPDATE_CONFIRM || kp_update_fails_back(u->operation)) {
		*SYNC_ADD(r, q->topics) = *u;
		SYNC_LAST(q->topics).operation = KP_UPDATE_SYNC;
	}
}

/* Every SYNC replaces the note of which configs are copied defaults, and that can change while no value does. */
static void
compare_copied_defaults(struct sync_round *r, struct sync_topic *t)
{
	if (!t->ours || t->state.state != META_MIRROR_MIRRORING || !mirror_sync_same_source(t))
		return;
	int8_t stored = (int8_t)meta_mirror_copied_defaults(&r->view, rk_str_of(r->mirror->name), t->id);
	if (!t->has_configs)
		t->update.copied_defaults = stored;
	if (t->update.operation == 0 && t->update.configs.len == 0 && t->update.copied_defaults != stored)
		t->update.operation = KP_UPDATE_SYNC;
}

void
mirror_sync_update_topics(struct sync_round *r)
{
	int32_t brokers = count_capable_brokers(r);

	SYNC_TOPICS(t, r) {
		compare_copied_defaults(r, t);
		if (t->update.operation != 0 && t->started)
			add_topic(r, t, brokers);
	}
	if ((r->connected && r->conf->source_cluster_id.len == 0)
	    || (mirror_sync_source_is_rookery(r) && !meta_mirror_source_is_rookery(&r->view, rk_str_of(r->mirror->name))))
		request_for(r, 0); /* records these two facts */
}

static bool
is_applied(const struct sync_round *r, const struct sync_topic *t)
{
	const struct core_topic *local = core_topic_of(r->node->core, t->id);

	switch (t->update.operation) {
	case KP_UPDATE_READ_ONLY:
		return local == NULL || local->conf->mirror_read_only || t->state.state == META_MIRROR_MIRRORING;
	case KP_UPDATE_CLAIM:
		return t->ours;
	case KP_UPDATE_RELEASE:
		return t->state.state != META_MIRROR_PENDING;
	default:
		return t->ours && t->state.state == META_MIRROR_MIRRORING && t->local_partitions >= t->partitions.len;
	}
}

void
mirror_sync_await_topics(struct sync_round *r)
{
	SYNC_TOPICS(t, r) {
		if (!t->updated)
			continue;
		mirror_sync_topic_load(r, t);
		t->updated = !is_applied(r, t);
		r->again |= t->updated && r->pass < POLLS_MAX;
		if (t->ours && t->state.state == META_MIRROR_MIRRORING)
			t->verdict = KP_VERDICT_MIRRORED;
		if (t->update.operation == KP_UPDATE_CLAIM) /* the next round confirms or releases it */
			r->unsettled = r->incomplete[r->phase] = true;
	}
	r->delay_ms = r->again ? POLL_MS : 0;
}
