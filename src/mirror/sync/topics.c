/* topics.c - pairs source topics with local ones, and decides what to do with each pair. */
#include "base/formats/escape.h"
#include "base/logging/rare.h"
#include "src/mirror/sync/round.h"

struct sync_topic *
mirror_sync_topic(struct sync_round *r, struct rk_str source_name)
{
	const struct rk_set_entry *e = rk_set_find(&r->topic_names, source_name, 0);

	return e == NULL ? NULL : r->topic_index.at[e->value];
}

struct sync_topic *
mirror_sync_local_topic(struct sync_round *r, struct rk_str name)
{
	struct rk_str prefix = r->conf->topic_prefix;

	return rk_str_has_prefix(name, prefix) ? mirror_sync_topic(r, rk_str_from(name, prefix.len)) : NULL;
}

static void
set_local(struct sync_round *r, struct sync_topic *t, const struct core_topic *local)
{
	static const struct meta_mirror_topic none;

	t->id = local == NULL ? none.id : local->id;
	t->local_partitions = local == NULL ? 0 : (int32_t)local->partitions;
	t->state = local == NULL || local->mirror == NULL ? none : *local->mirror;
	t->ours = t->state.state != META_MIRROR_NONE && strcmp(t->state.mirror, r->mirror->name) == 0;
}

void
mirror_sync_topic_load(struct sync_round *r, struct sync_topic *t)
{
	set_local(r, t, core_topic_named(r->node->core, t->name));
}

static struct sync_topic *
new_topic(struct sync_round *r, struct rk_str name)
{
	struct sync_topic *t = SYNC_NEW(r, struct sync_topic);

	t->name = name;
	t->source_name = rk_str_from(name, r->conf->topic_prefix.len);
	t->message = RK_STR_NULL;
	rk_set_add(&r->topic_names, t->source_name, 0)->value = (uint32_t)r->topic_index.len;
	*(r->topics == NULL ? &r->topics : &SYNC_LAST(r->topic_index)->next) = t;
	*SYNC_ADD(r, r->topic_index) = t;
	return t;
}

/* The mirror's own topics can also be selected by their local names, and so can those that block a cut-over. */
static bool
matches(const struct sync_round *r, struct sync_patterns *p, const struct sync_topic *t)
{
	bool either = (t->ours || r->mode == KP_SYNC_CUTOVER) && t->name.len != t->source_name.len;

	return mirror_sync_patterns_match(p, t->source_name) || (either && mirror_sync_patterns_match(p, t->name));
}

static void
set_reported(struct sync_round *r, struct sync_topic *t)
{
	t->reported = r->mode < SYNC_PERIODIC_TOPICS && (r->asked.count == 0 || matches(r, &r->asked, t))
	    && !matches(r, &r->asked_exclude, t);
}

struct sync_topic *
mirror_sync_topic_add(struct sync_round *r, struct rk_str source_name)
{
	struct rk_str prefix = r->conf->topic_prefix;
	char *name = mirror_sync_alloc(r, (size_t)prefix.len + (size_t)source_name.len + 1);

	memcpy(mempcpy(name, prefix.at, (size_t)prefix.len), source_name.at, (size_t)source_name.len);
	struct sync_topic *t = new_topic(r, (struct rk_str){ name, prefix.len + source_name.len });
	mirror_sync_topic_load(r, t);
	set_reported(r, t);
	return t;
}

/* A topic of the mirror is synced until it is stopped, whatever happens to the patterns. */
void
mirror_sync_load_topics(struct sync_round *r)
{
	const struct core_topic *local;
	uint64_t place = 0;

	while ((local = core_topic_from(r->node->core, &place)) != NULL) {
		if (local->mirror == NULL || strcmp(local->mirror->mirror, r->mirror->name) != 0
		    || !rk_str_has_prefix(local->name, r->conf->topic_prefix))
			continue;
		struct sync_topic *t = new_topic(r, mirror_sync_copy(r, local->name));
		t->started = true;
		set_local(r, t, local);
		set_reported(r, t);
	}
}

bool
mirror_sync_same_source(const struct sync_topic *t)
{
	bool has_ids = !rk_uuid_zero(t->source_id) && !rk_uuid_zero(t->state.source_id);

	return t->partitions.len > 0 && (!has_ids || rk_uuid_eq(t->source_id, t->state.source_id));
}

uint64_t
mirror_sync_topic_fingerprint(const struct sync_topic *t)
{
	return rk_hash(t->name.at, (size_t)t->name.len, rk_hash(&t->source_id, sizeof t->source_id, 0));
}

static void
warn(struct sync_round *r, struct sync_topic *t, struct rk_str why)
{
	t->message = why;
	if (t->started)
		mirror_sync_problem(r, KP_PROBLEM_TOPIC, t->name, "%.*s", why.len, why.at);
}

void
mirror_sync_refuse(struct sync_round *r, struct sync_topic *t, struct rk_str why)
{
	t->verdict = KP_VERDICT_REFUSED;
	warn(r, t, why);
}

static const char *
loop_of(const struct sync_round *r, const struct sync_topic *t)
{
	return mirror_sync_loop(&t->origin, t->source_name, r->conf->topic_prefix, rk_str_of(r->node->cluster_id));
}

/* Asks the local leaders whether the topics that could be adopted have records. */
void
mirror_sync_inspect_topics(struct sync_round *r)
{
	SYNC_TOPICS(t, r) {
		bool candidate = t->has_configs && !meta_mirror_read_only(t->state.state) && loop_of(r, t) == NULL;
		t->wanted = t->ours && meta_mirror_read_only(t->state.state) && !t->state.aligned;
		for (int32_t i = 0; i < t->partitions.len; i++)
			t->partitions.at[i].asked = candidate && i < t->local_partitions;
	}
	mirror_sync_query(r, SYNC_LOCAL, SYNC_END);
	mirror_sync_describe(r);
}

static bool
all_aligned(const struct sync_topic *t)
{
	SYNC_EACH(p, t->partitions)
		if (!p->aligned)
			return false;
	return true;
}

static void
decide_mirrored(struct sync_round *r, struct sync_topic *t)
{
	t->verdict = KP_VERDICT_MIRRORED;
	if (t->state.state != META_MIRROR_MIRRORING || !r->listed || (t->listed && t->partitions.len == 0))
		return;
	if (!t->listed)
		warn(r, t, rk_lit("The source topic was deleted, or the mirror's principal lacks Describe on it. The topic "
		    "keeps its records here; stop it to make it writable."));
	else if (!mirror_sync_same_source(t) || t->partitions.len < t->local_partitions)
		warn(r, t, rk_lit("The source topic was deleted and created again, so it is not synced. Delete the topic "
		    "here to mirror the new one."));
	else if (t->partitions.len > t->local_partitions || t->update.configs.len > 0)
		t->update.operation = KP_UPDATE_SYNC;
	else if (!t->state.aligned && all_aligned(t))
		t->update.operation = KP_UPDATE_ALIGNED;
}

static bool
refuse_unfit(struct sync_round *r, struct sync_topic *t)
{
	if (t->has_records) {
		RK_RARE("mirror: a topic with records is not adopted");
		mirror_sync_refuse(r, t, rk_lit("A topic of this name already has records here. Delete it, exclude it, or use "
		    "a mirror with a topic.prefix."));
	} else if (t->partitions.len > 0 && t->local_partitions > t->partitions.len) {
		mirror_sync_refuse(r, t, mirror_sync_print(r, "The topic has %" PRId32 " partitions here, but only %" PRId32
		    " at the source. Delete it here, or add partitions there.", t->local_partitions, t->partitions.len));
	}
	return t->verdict == KP_VERDICT_REFUSED;
}

/* The source's configs were read after the claim. Two clusters therefore never confirm each other as the source. */
static void
decide_pending(struct sync_round *r, struct sync_topic *t)
{
	bool empty = t->has_configs;

	t->verdict = KP_VERDICT_NEW;
	if (refuse_unfit(r, t) || (r->listed && !t->listed) || (t->partitions.len > 0 && !mirror_sync_same_source(t))
	    || loop_of(r, t) != NULL) {
		t->update.operation = KP_UPDATE_RELEASE;
		return;
	}
	for (int32_t i = 0; empty && i < t->local_partitions; i++)
		empty = t->partitions.at[i].empty;
	if (empty) {
		t->update.operation = KP_UPDATE_CONFIRM;
	} else if (t->has_configs) {
		RK_RARE("mirror: an adoption waits for the replicas");
		t->message = rk_lit("The topic is adopted when all its replicas are in sync and known to be empty.");
		mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, "verify that all replicas are in sync and empty",
		    RK_REPLICA_NOT_AVAILABLE);
	}
}

static void
decide_adoption(struct sync_round *r, struct sync_topic *t)
{
	enum rk_err err = RK_OK;

	SYNC_EACH(p, t->partitions) {
		if (p->asked && p->err != RK_OK)
			err = p->err;
		t->has_records |= p->asked && p->err == RK_OK && p->offset > 0;
	}
	if (refuse_unfit(r, t))
		return;
	if (err == RK_OK)
		t->update.operation = KP_UPDATE_CLAIM;
	else
		mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, "check whether the existing topic is empty", err);
}

static bool
is_former_source(const struct sync_round *r, const struct sync_topic *t)
{
	return t->local_partitions > 0 && t->origin.stopped && rk_str_is(t->origin.cluster_id, r->node->cluster_id)
	    && rk_uuid_eq(t->origin.topic_id, t->id);
}

static bool
is_below_boundary(struct sync_round *r, const struct sync_topic *t)
{
	for (int32_t i = 0; i < t->local_partitions; i++) {
		struct sync_leadership p = mirror_sync_leadership(r, t->id, i);
		if (!p.exists || p.epoch >= t->origin.boundary_epoch)
			return false;
	}
	return true;
}

static void
decide_existing(struct sync_round *r, struct sync_topic *t)
{
	if (meta_mirror_read_only(t->state.state)) {
		mirror_sync_refuse(r, t, mirror_sync_print(r, "The topic belongs to mirror %s. Exclude it, or use a mirror with "
		    "a topic.prefix.", t->state.mirror));
	} else if (is_former_source(r, t) && is_below_boundary(r, t)) {
		if (t->local_partitions > t->partitions.len && !t->previewed) { /* a planned stop waits for new partitions */
			mirror_sync_refuse(r, t, mirror_sync_print(r, "The topic has %" PRId32 " partitions here, but only %" PRId32
			    " at the source, so the records of the others exist only here. Save the records that you need. Then delete "
			    "the topic here, and use --start with its name.", t->local_partitions, t->partitions.len));
			return;
		}
		t->verdict = KP_VERDICT_FAIL_BACK;
		if (!t->ours && !t->previewed && (r->mode != KP_SYNC_FAIL_BACK || !t->reported))
			warn(r, t, rk_lit("The source topic is a stopped mirror of this topic. Use --start with --fail-back "
			    "to follow it, which drops the records that it lacks."));
	} else if (t->ours) {
		t->verdict = KP_VERDICT_STOPPED;
	} else if (t->state.state == META_MIRROR_STOPPED) {
		mirror_sync_refuse(r, t, mirror_sync_print(r, "The topic is a stopped topic of mirror %s. Delete it or exclude "
		    "it.", t->state.mirror));
	} else if (is_former_source(r, t)) {
		mirror_sync_refuse(r, t, rk_lit("The topic's leader epochs have passed the boundary of its stopped mirror, so "
		    "it cannot fail back. Delete it here to copy it again."));
	} else {
		decide_adoption(r, t);
	}
}

static bool
is_asked_by_name(const struct sync_round *r, const struct sync_topic *t)
{
	for (const struct sync_name *n = r->asked.names; n != NULL && r->mode != KP_SYNC_CUTOVER; n = n->next)
		if (rk_str_eq(n->text, t->source_name))
			return true;
	return false;
}

/* True if the mirror must leave the name alone, because its stopped topic was deleted. A fail-back needs consent. */
static bool
was_deleted(struct sync_round *r, const struct sync_topic *t)
{
	enum meta_mirror_deleted deleted = meta_mirror_deleted(&r->view, rk_str_of(r->mirror->name), t->name, t->source_id);

	return (deleted == META_MIRROR_DELETED || (deleted == META_MIRROR_DELETED_AT_BOTH && t->local_partitions > 0))
	    && !is_former_source(r, t) && !is_asked_by_name(r, t);
}

/* The leaders ignore start.position for a compacted topic, but they know only this cluster's cleanup.policy. */
static void
check_start_position(struct sync_round *r, struct sync_topic *t)
{
	const struct core_topic *local = core_topic_of(r->node->core, t->id);

	if (mirror_sync_next_retention(r, t, local == NULL ? &r->defaults : local->conf).policy & CONF_COMPACT)
		return;
	if (t->source_retention.policy & CONF_COMPACT) {
		t->update.operation = 0;
		mirror_sync_refuse(r, t, rk_lit("The topic is compacted at the source but would not be here, so start.position "
		    "would leave out keys. Let the mirror copy cleanup.policy, or set start.position=earliest."));
	} else {
		t->message = mirror_sync_print(r, "Its records before start.position (%s) are not copied.",
		    r->conf->start_position.at);
	}
}

static void
decide_other(struct sync_round *r, struct sync_topic *t)
{
	const char *loop = loop_of(r, t);
	struct rk_str why;

	t->verdict = KP_VERDICT_NEW;
	if (loop != NULL) {
		t->verdict = KP_VERDICT_SKIPPED;
		t->message = rk_str_of(loop);
	} else if (!meta_topic_name_check(t->name, &r->arena, &why)) {
		mirror_sync_refuse(r, t, mirror_sync_print(r, "The name is not valid here, so exclude the topic. %.*s",
		    SYNC_TEXT(why)));
	} else if (!t->has_configs && t->configs_denied) {
		t->verdict = KP_VERDICT_REFUSED;
		t->message = rk_lit("The source denies DescribeConfigs on the topic. Add an ACL for the mirror's principal.");
	} else if (!t->has_configs) {
		r->incomplete[r->phase] = true;
		t->message = rk_lit("The source has not described the topic yet.");
	} else if (was_deleted(r, t)) {
		t->verdict = KP_VERDICT_SKIPPED;
		t->message = rk_lit("The topic was stopped and then deleted here, so it is not copied again. If you want the "
		    "source's topic, use --start with its exact name. Otherwise delete it at the source.");
	} else if (t->local_partitions == 0) {
		t->update.operation = KP_UPDATE_CREATE;
	} else {
		decide_existing(r, t);
	}
	if ((t->update.operation == KP_UPDATE_CREATE || t->update.operation == KP_UPDATE_CLAIM)
	    && r->conf->start_timestamp != CONF_MIRROR_EARLIEST)
		check_start_position(r, t);
}

void
mirror_sync_decide_topics(struct sync_round *r)
{
	struct sync_memo skipped = { 0 };

	SYNC_TOPICS(t, r) {
		if (t->verdict == 0 && !t->ours)
			decide_other(r, t);
		else if (t->ours && t->state.state == META_MIRROR_PENDING)
			decide_pending(r, t);
		else if (t->ours && t->state.state == META_MIRROR_STOPPED)
			decide_existing(r, t);
		else if (t->ours)
			decide_mirrored(r, t);
		if (t->verdict == KP_VERDICT_SKIPPED && !t->excluded)
			*SYNC_ADD(r, skipped) = mirror_sync_topic_fingerprint(t);
	}
	if (r->listed)
		mirror_sync_memo_keep(&r->mirror->skipped_topics, skipped);
}

/* A fail-back names the topics that only this cluster has. The source's metadata cannot prove a deletion. */
void
mirror_sync_find_local_topics(struct sync_round *r)
{
	const struct core_topic *local;
	bool fails_back = r->mode == KP_SYNC_FAIL_BACK;
	uint64_t place = 0;

	SYNC_TOPICS(t, r)
		fails_back |= t->reported && t->verdict == KP_VERDICT_FAIL_BACK;
	while (fails_back && r->listed && r->conf->topic_prefix.len == 0
	    && (local = core_topic_from(r->node->core, &place)) != NULL) {
		if (mirror_sync_topic(r, local->name) != NULL || meta_topic_internal(local->name)
		    || (local->mirror != NULL && meta_mirror_read_only(local->mirror->state))
		    || !mirror_sync_patterns_match(&r->asked, local->name) || !mirror_sync_patterns_match(&r->include, local->name)
		    || mirror_sync_patterns_match(&r->exclude, local->name))
			continue;
		struct sync_topic *t = mirror_sync_topic_add(r, local->name);
		t->verdict = KP_VERDICT_SKIPPED;
		t->message = rk_lit("The source does not have this topic, so it stays as it is here. It was never copied, or "
		    "was deleted there, so this may be its only copy.");
	}
}
