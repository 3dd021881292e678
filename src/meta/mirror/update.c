/* update.c - UpdateMirrorTopics: applies what a broker has learned from a mirror's source.
 *
 * A request can arrive late or twice. So each operation checks the topic's current state, and succeeds without records
 * if its result already holds. */
#include "base/formats/clock.h"
#include "base/formats/escape.h"
#include "base/logging/rare.h"
#include "base/set.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/update_mirror_topics.h"
#include "protocol/mirror.h"
#include "src/config/topic.h"
#include "src/meta/mirror/patterns.h"
#include "src/meta/mirror/behind.h"
#include "src/meta/mirror/store.h"
#include "src/meta/mirror/switched.h"
#include "src/meta/own_configs.h"
#include "src/meta/policy/enforce.h"

#define FAIL(...) META_MIRROR_FAIL(u->p->arena, &u->why, __VA_ARGS__)
#define NAME u->topic.name.len, u->topic.name.at
enum { RECORDS_MAX = 50000 }; /* no topic is begun past this, unless it only raises epochs */

struct update {
	struct meta_plan *p;
	const struct kp_update_mirror_topics_req *q;
	struct conf_mirror conf;
	struct meta_patterns started; /* compiled at the first use */
	struct meta_candidates brokers, capable;
	struct conf_defaults_cache cache;
	uint32_t first_record;
	struct rk_set admissions; /* the topics of CLAIM and FAIL_BACK entries, which read all partitions even if refused */

	/* The current topic. */
	const struct kp_update_mirror_topics_req_topics *item;
	struct meta_topic topic;
	struct meta_mirror_topic state;
	struct rk_str why;
};

/* New partitions, which follow those of the current topic. */
struct layout {
	int32_t count, factor;
	int32_t *replicas;
};

/* --- checks */

static bool
is_ours(const struct update *u)
{
	return meta_mirror_read_only(u->state.state) && rk_str_is(u->q->mirror, u->state.mirror);
}

static bool
has_same_source(const struct update *u)
{
	return is_ours(u) && rk_uuid_eq(u->state.source_id, u->item->source_topic_id);
}

static enum rk_err
wrong_state(struct update *u)
{
	if (u->state.state == META_MIRROR_NONE)
		return FAIL(RK_POLICY_VIOLATION, "Topic %.*s is not a mirror topic.", NAME);
	return FAIL(RK_POLICY_VIOLATION, "Topic %.*s is %s in mirror %s.", NAME, meta_mirror_state_name(u->state.state),
	    u->state.mirror);
}

static enum rk_err
check_epoch(struct update *u, int64_t epoch)
{
	if (epoch <= META_MIRROR_EPOCH_MAX)
		return RK_OK;
	return FAIL(RK_INVALID_REQUEST, "Topic %.*s would need leader epoch %" PRId64 "; the limit for mirror topics is %d.",
	    NAME, epoch, META_MIRROR_EPOCH_MAX);
}

static int64_t
epoch_above_source(const struct update *u)
{
	return (int64_t)rk_max(u->item->source_epoch, 0) + META_MIRROR_EPOCH_MARGIN;
}

/* May the topic become a read-only topic of this mirror? */
static enum rk_err
check_admission(struct update *u)
{
	struct rk_str name = u->topic.name, prefix = u->conf.topic_prefix;
	struct kp_partition_record r;

	if (meta_topic_internal(name) || rk_str_is(name, "__cluster_metadata") || rk_str_is(name, "__remote_log_metadata"))
		return FAIL(RK_INVALID_REQUEST, "The internal topic %.*s cannot be mirrored.", NAME);
	if (name.len == prefix.len || !rk_str_has_prefix(name, prefix))
		return FAIL(RK_INVALID_REQUEST, "Topic %.*s does not begin with the mirror's topic.prefix.", NAME);
	if (u->started.count == 0 && !meta_patterns_add_list(&u->started, u->conf.topics_started, u->p->arena, &u->why))
		return RK_INVALID_CONFIG;
	if (!meta_patterns_match(&u->started, rk_str_from(name, prefix.len)))
		return u->started.too_costly ? FAIL(RK_INVALID_CONFIG, META_PATTERNS_TOO_COSTLY)
		    : FAIL(RK_POLICY_VIOLATION, "Topic %.*s does not match the mirror's topics.started. Start it first.", NAME);
	for (int32_t i = 0; i < u->topic.partitions && u->capable.count < u->brokers.count; i++) {
		rk_arena_reset(u->p->work);
		if (meta_partition(&u->p->view, u->topic.id, i, u->p->work, &r)
		    && !meta_mirror_check_replicas(u->p, &u->brokers, r.replicas.at, r.replicas.len, &u->why))
			return RK_POLICY_VIOLATION;
	}
	return meta_mirror_check_voters(u->p, &u->why) ? RK_OK : RK_POLICY_VIOLATION;
}

/* A topic that was cut over is this cluster's, and so is its deletion. */
static enum rk_err
check_not_deleted(struct update *u, bool exists)
{
	enum meta_mirror_deleted deleted = meta_mirror_deleted(&u->p->view, u->q->mirror, u->topic.name,
	    u->item->source_topic_id);

	if (deleted == META_MIRROR_NOT_DELETED || (deleted == META_MIRROR_DELETED_AT_BOTH && !exists))
		return RK_OK;
	return FAIL(RK_POLICY_VIOLATION, "Topic %.*s was stopped and deleted here. Start it by its name to copy it again.",
	    NAME);
}

static struct meta_mirror_topic
new_state(const struct update *u, enum meta_mirror_state state)
{
	struct meta_mirror_topic t = { .id = u->topic.id, .source_id = u->item->source_topic_id, .state = state };

	rk_str_copy(t.mirror, sizeof t.mirror, u->q->mirror);
	return t;
}

/* Empty logs have missed no tombstone so far. */
static void
note_no_lag(struct update *u)
{
	int64_t wall_ms = rk_wall(u->p->env);

	meta_mirror_plan_behind_since(u->p, &u->state, META_MIRROR_WHOLE_TOPIC,
	    rk_max(wall_ms - rk_clock_skew_ms(u->p->env, wall_ms), 1));
}

/* --- new topics, partitions and configs */

static enum rk_err
place(struct update *u, struct layout *l)
{
	struct meta_plan *p = u->p;
	struct kp_partition_record first;
	struct rk_str cause;

	*l = (struct layout){ .factor = u->item->replication_factor };
	if (u->item->partition_count <= u->topic.partitions)
		return RK_OK;
	l->count = u->item->partition_count - u->topic.partitions;
	if (l->count > META_RECORDS_MAX)
		return FAIL(RK_POLICY_VIOLATION, "Topic %.*s needs %d new partitions; at most %d can be created at once.", NAME,
		    l->count, META_RECORDS_MAX);
	if (u->topic.partitions > 0 && meta_partition(&p->view, u->topic.id, 0, p->arena, &first))
		l->factor = first.replicas.len - (int32_t)rk_max(first.removing_replicas.len, 0);
	else if (l->factor == -1)
		l->factor = meta_default_factor(p, &u->capable);
	if (l->factor <= 0 || (uint32_t)l->factor > u->capable.count)
		return FAIL(RK_INVALID_REPLICATION_FACTOR, "Topic %.*s cannot have replication factor %d: %u broker(s) support "
		    "mirroring. Add brokers, or set the mirror's replication.factor.", NAME, l->factor, u->capable.count);
	if ((l->replicas = rk_arena_get(p->arena, (size_t)l->count * (size_t)l->factor, sizeof *l->replicas)) == NULL)
		return RK_UNKNOWN_SERVER_ERROR;
	if (!meta_place(p, &u->capable, l->count, l->factor, l->replicas, &cause))
		return FAIL(RK_INVALID_REPLICATION_FACTOR, "Cannot place the replicas of topic %.*s: %.*s", NAME,
		    (int)rk_max(cause.len, 0), cause.at);
	return check_epoch(u, epoch_above_source(u));
}

static void
add_partitions(struct update *u, const struct layout *l)
{
	for (int32_t i = 0; i < l->count && !u->p->arena->over; i++)
		meta_plan_partition(u->p, &u->capable, u->topic.id, u->topic.partitions + i,
		    l->replicas + (size_t)i * (size_t)l->factor, l->factor, (int32_t)epoch_above_source(u));
}

static enum rk_err
grow(struct update *u)
{
	struct layout l;
	enum rk_err err = place(u, &l);

	if (err == RK_OK && l.count > 0)
		err = meta_policy_check(u->p, &(struct meta_topic_change){ META_ADD_PARTITIONS, u->topic.name,
		    .partitions = u->item->partition_count, .factor = l.factor, .old_factor = l.factor }, &u->why);
	if (err == RK_OK)
		add_partitions(u, &l);
	return err;
}

static enum rk_err
add_topic(struct update *u, const struct layout *l)
{
	struct meta_plan *p = u->p;
	struct conf_pair *pair = rk_arena_get(p->arena, (size_t)rk_max(u->item->configs.len, 0), sizeof *pair);
	struct rk_set keys = rk_set_make(p->arena, u->item->configs.len);

	for (int32_t i = 0; i < u->item->configs.len && !p->arena->over; i++) {
		struct conf_pair one = { u->item->configs.at[i].name, u->item->configs.at[i].value };
		if (one.value.len >= 0)
			pair[rk_set_add(&keys, one.name, 0)->index] = one;
		if (one.value.len > INT16_MAX)
			return FAIL(RK_INVALID_CONFIG, "A config of topic %.*s is longer than %d bytes.", NAME, INT16_MAX);
	}
	if (p->arena->over
	    || conf_topic_check_cached(p->conf, &u->cache, pair, keys.count, NULL, 0, p->arena, &u->why) != RK_OK)
		return RK_INVALID_CONFIG;
	struct meta_topic_change change = { META_CREATE, u->topic.name, .partitions = l->count, .factor = l->factor,
		.configs = pair, .config_count = keys.count, .exempt = meta_mirror_policy_bits((uint8_t)u->item->copied_defaults) };
	if (meta_policy_check(p, &change, &u->why) != RK_OK)
		return RK_POLICY_VIOLATION;
	u->topic.id = rk_env_uuid(p->env);
	u->state = new_state(u, META_MIRROR_MIRRORING);
	meta_plan_group_begin(p);
	meta_plan_add(p, KP_TOPIC_RECORD, &(struct kp_topic_record){ .name = u->topic.name, .topic_id = u->topic.id });
	meta_mirror_plan_state(p, &u->state);
	for (uint32_t i = 0; i < keys.count; i++)
		meta_plan_config(p, &(struct kp_config_record){ .resource_type = META_OF_TOPIC, .resource_name = u->topic.name,
		    .name = pair[i].name, .value = pair[i].value });
	add_partitions(u, l);
	note_no_lag(u);
	meta_mirror_plan_copied_defaults(p, &u->state, (uint8_t)u->item->copied_defaults);
	meta_mirror_plan_undelete(p, u->q->mirror, u->topic.name);
	meta_plan_group_end(p);
	return RK_OK;
}

static enum rk_err
create(struct update *u)
{
	struct meta_plan *p = u->p;
	struct rk_str other;
	struct layout l;

	u->topic = (struct meta_topic){ .name = u->item->name };
	if (!meta_topic_name_check(u->topic.name, p->arena, &u->why))
		return RK_INVALID_TOPIC_EXCEPTION;
	if (meta_topic_id(p->view.txn, u->topic.name, &u->topic.id, &u->topic.partitions)) {
		RK_RARE("mirror: the creation of a topic is repeated");
		return meta_mirror_topic(&p->view, u->topic.id, &u->state) && has_same_source(u)
		    && u->state.state != META_MIRROR_PENDING ? grow(u)
		    : FAIL(RK_TOPIC_ALREADY_EXISTS, "Topic '%.*s' already exists.", NAME);
	}
	if (meta_topic_collides(p, u->topic.name, &other))
		return FAIL(RK_INVALID_TOPIC_EXCEPTION, "Topic '%.*s' collides with existing topic: %.*s", NAME,
		    (int)rk_max(other.len, 0), other.at);
	if (u->item->partition_count <= 0)
		return FAIL(RK_INVALID_PARTITIONS, "Topic %.*s needs at least one partition.", NAME);
	enum rk_err err = check_admission(u);
	if (err == RK_OK)
		err = check_not_deleted(u, false);
	if (err == RK_OK)
		err = place(u, &l);
	return err == RK_OK ? add_topic(u, &l) : err;
}

static enum rk_err
alter_configs(struct update *u)
{
	enum { SET, DELETE };
	struct kp_incremental_alter_configs_req_resources resource = { .resource_type = META_OF_TOPIC,
		.resource_name = u->topic.name };
	struct kp_incremental_alter_configs_req q = { .resources = { &resource, 1 } };
	struct kp_incremental_alter_configs_res res = { 0 };

	if (u->item->configs.len <= 0)
		return RK_OK;
	resource.configs.at = rk_arena_get(u->p->arena, (size_t)u->item->configs.len, sizeof *resource.configs.at);
	for (int32_t i = 0; resource.configs.at != NULL && i < u->item->configs.len; i++) {
		struct conf_pair c = { u->item->configs.at[i].name, u->item->configs.at[i].value };
		if (rk_str_is(c.name, "min.insync.replicas") && !meta_mirror_raises_min_isr(u->p, u->topic.name, c))
			continue; /* the request is late */
		resource.configs.at[resource.configs.len++] = (struct kp_incremental_alter_configs_req_resources_configs){
			.name = c.name, .value = c.value, .config_operation = c.value.len < 0 ? DELETE : SET };
	}
	meta_alter_mirrored_configs(u->p, &q, &res, (uint8_t)u->item->copied_defaults);
	if (res.responses.len != 1)
		return RK_UNKNOWN_SERVER_ERROR;
	u->why = res.responses.at[0].error_message;
	return rk_err_of_wire(res.responses.at[0].error_code);
}

/* An invalid config does not hold back new partitions, and refused partitions do not hold back a longer retention. */
static enum rk_err
sync_topic(struct update *u)
{
	if (!is_ours(u))
		return wrong_state(u);
	enum rk_err err = grow(u);
	if (err == RK_POLICY_VIOLATION) {
		struct rk_str why = u->why;
		(void)alter_configs(u);
		u->why = why;
	}
	if (err == RK_OK && (err = alter_configs(u)) == RK_OK && u->state.state != META_MIRROR_PENDING)
		meta_mirror_plan_copied_defaults(u->p, &u->state, (uint8_t)u->item->copied_defaults);
	return err;
}

/* --- epochs and states */

/* A partition whose epoch is invalid does not hold back the others. */
static enum rk_err
raise_epochs(struct update *u)
{
	struct kp_partition_record r;
	int32_t highest = 0;

	if (!is_ours(u) || u->state.state == META_MIRROR_PENDING)
		return wrong_state(u);
	for (int32_t i = 0; i < u->item->partitions.len; i++) {
		const struct kp_update_mirror_topics_req_topics_partitions *x = &u->item->partitions.at[i];
		rk_arena_reset(u->p->work);
		highest = (int32_t)rk_max(highest, x->new_leader_epoch);
		if (meta_partition(&u->p->view, u->topic.id, x->partition_index, u->p->work, &r) && r.leader == u->q->broker_id
		    && r.leader_epoch == x->leader_epoch && x->new_leader_epoch > r.leader_epoch
		    && x->new_leader_epoch <= META_MIRROR_EPOCH_MAX)
			meta_mirror_plan_raise(u->p, &r, u->item->operation, x);
	}
	return check_epoch(u, highest);
}

static enum rk_err
record_truncations(struct update *u)
{
	for (int32_t i = 0; i < u->item->partitions.len; i++) {
		const struct kp_update_mirror_topics_req_topics_partitions *x = &u->item->partitions.at[i];
		if ((x->truncation != KP_TRUNCATION_TAIL && x->truncation != KP_TRUNCATION_ALL)
		    || (uint64_t)x->truncation_offset > UINT64_C(1) << 62)
			return FAIL(RK_INVALID_REQUEST, "The truncation of %.*s-%d is invalid.", NAME, x->partition_index);
	}
	return raise_epochs(u);
}

/* The epochs rise only by one, so that a topic that is released again sees no epoch jump. */
static enum rk_err
claim(struct update *u)
{
	struct meta_mirror_topic to = new_state(u, META_MIRROR_PENDING);

	if (u->state.state != META_MIRROR_NONE) {
		RK_RARE("mirror: the claim of a topic is repeated");
		return has_same_source(u) ? RK_OK : wrong_state(u);
	}
	enum rk_err err = check_admission(u);
	if (err == RK_OK)
		err = check_not_deleted(u, true);
	if (err == RK_OK)
		err = check_epoch(u, (int64_t)meta_mirror_highest_epoch(u->p, &u->topic) + 1);
	if (err == RK_OK) {
		RK_RARE("mirror: an existing topic is claimed");
		meta_mirror_plan_transition(u->p, &u->topic, &to, 0);
	}
	return err;
}

static enum rk_err
confirm(struct update *u)
{
	struct kp_partition_record r;

	if (!is_ours(u))
		return wrong_state(u);
	if (u->state.state != META_MIRROR_PENDING)
		return RK_OK;
	for (int32_t i = 0; i < u->item->partitions.len; i++) {
		const struct kp_update_mirror_topics_req_topics_partitions *x = &u->item->partitions.at[i];
		rk_arena_reset(u->p->work);
		if (!meta_partition(&u->p->view, u->topic.id, x->partition_index, u->p->work, &r)
		    || r.leader_epoch != x->leader_epoch)
			return FAIL(RK_FENCED_LEADER_EPOCH, "The leader epoch of %.*s-%d has changed since it was found empty.", NAME,
			    x->partition_index);
	}
	u->state.state = META_MIRROR_MIRRORING;
	note_no_lag(u);
	meta_mirror_plan_state(u->p, &u->state);
	return RK_OK;
}

static enum rk_err
release(struct update *u)
{
	if (u->state.state == META_MIRROR_NONE)
		return RK_OK;
	if (!is_ours(u) || u->state.state != META_MIRROR_PENDING)
		return wrong_state(u);
	u->state.state = META_MIRROR_NONE;
	meta_mirror_plan_transition(u->p, &u->topic, &u->state, 0);
	return RK_OK;
}

static void
set_true(struct update *u, const char *key)
{
	meta_plan_config(u->p, &(struct kp_config_record){ .resource_type = META_OF_TOPIC, .resource_name = u->topic.name,
	    .name = rk_str_of(key), .value = rk_lit("true") });
}

static bool
refuses_producers(const struct update *u)
{
	struct conf_topic parsed = { 0 };
	struct rk_str key = rk_lit(META_MIRROR_READ_ONLY), value;

	return meta_config(&u->p->view, META_OF_TOPIC, u->topic.name, key, &value)
	    && conf_topic_apply(&parsed, key, value) == RK_OK && parsed.mirror_read_only;
}

/* A late request must not drop what was written after an operator made the topic writable again. */
static enum rk_err
check_counted(struct update *u)
{
	if (!u->item->needs_read_only || refuses_producers(u))
		return RK_OK;
	return FAIL(RK_POLICY_VIOLATION, "Topic %.*s has become writable since its records were counted.", NAME);
}

/* The boundary shows that the topic has not been stopped again, so a late request does not affect a live topic. */
static enum rk_err
make_read_only(struct update *u)
{
	int32_t boundary = u->item->boundary_epoch;
	bool undoes = u->state.state == META_MIRROR_STOPPED && u->state.boundary_epoch == boundary
	    && rk_str_is(u->q->mirror, u->state.mirror);

	if (meta_mirror_read_only(u->state.state))
		return has_same_source(u) ? RK_OK : wrong_state(u);
	if (!undoes && meta_mirror_highest_epoch(u->p, &u->topic) >= boundary)
		return FAIL(RK_POLICY_VIOLATION, "Topic %.*s has passed the boundary epoch %d.", NAME, boundary);
	enum rk_err err = check_admission(u);
	if (err == RK_OK && !refuses_producers(u))
		set_true(u, META_MIRROR_READ_ONLY);
	return err;
}

static enum rk_err
fail_back(struct update *u)
{
	struct meta_mirror_topic to = new_state(u, META_MIRROR_MIRRORING);
	int32_t boundary = u->item->boundary_epoch;
	int64_t epoch = rk_max(epoch_above_source(u), (int64_t)boundary);

	if (meta_mirror_read_only(u->state.state)) {
		RK_RARE("mirror: a fail-back is repeated");
		return has_same_source(u) && boundary > 0 && u->state.fail_back_epoch == boundary ? RK_OK : wrong_state(u);
	}
	enum rk_err err = check_admission(u);
	if (err != RK_OK || (err = check_counted(u)) != RK_OK || (err = check_epoch(u, epoch)) != RK_OK)
		return err;
	int32_t highest = meta_mirror_highest_epoch(u->p, &u->topic);
	if (highest >= boundary)
		return FAIL(RK_POLICY_VIOLATION, "Topic %.*s has leader epoch %d, which is not below the source's boundary epoch "
		    "%d, so the logs cannot be compared. Delete the topic here and mirror it again.", NAME, highest, boundary);
	if (u->item->operation == KP_UPDATE_FAIL_BACK_KEEPING)
		set_true(u, META_MIRROR_KEEP_HISTORY);
	RK_RARE("mirror: a topic fails back");
	to.fail_back_epoch = boundary;
	meta_mirror_plan_drop_behind(u->p, &u->state);
	meta_mirror_plan_behind_since(u->p, &to, META_MIRROR_WHOLE_TOPIC, rk_max(u->item->behind_since_ms, 0));
	meta_mirror_plan_stale_groups(u->p, &u->state, NULL, 0);
	meta_mirror_plan_stale_fail_back(u->p, &to, boundary);
	meta_mirror_plan_switch_epoch(u->p, &to, highest + 1);
	meta_mirror_plan_transition(u->p, &u->topic, &to, (int32_t)epoch);
	meta_mirror_plan_undelete(u->p, u->q->mirror, u->topic.name);
	return RK_OK;
}

/* The boundary identifies the stop, so a late request cannot undo a later one. */
static enum rk_err
undo_stop(struct update *u)
{
	struct meta_mirror_topic to = u->state;

	if (has_same_source(u) && u->state.undo_epoch > 0)
		return RK_OK;
	if (to.state != META_MIRROR_STOPPED || !rk_str_is(u->q->mirror, to.mirror)
	    || !rk_uuid_eq(to.source_id, u->item->source_topic_id) || to.boundary_epoch != u->item->boundary_epoch)
		return wrong_state(u);
	if (u->item->source_epoch >= to.boundary_epoch)
		return FAIL(RK_POLICY_VIOLATION, "The source of topic %.*s has reached the stop's boundary epoch %d, so the logs "
		    "cannot be compared. Delete the topic here and mirror it again.", NAME, to.boundary_epoch);
	enum rk_err err = check_admission(u);
	if (err != RK_OK || (err = check_counted(u)) != RK_OK
	    || (err = check_epoch(u, (int64_t)meta_mirror_highest_epoch(u->p, &u->topic) + 1)) != RK_OK)
		return err;
	to.undo_epoch = meta_mirror_own_epoch(&to, u->item->source_epoch);
	to.state = META_MIRROR_MIRRORING;
	to.boundary_epoch = 0;
	meta_mirror_plan_switch_epoch(u->p, &to, meta_mirror_highest_epoch(u->p, &u->topic) + 1);
	meta_mirror_plan_transition(u->p, &u->topic, &to, 0);
	return RK_OK;
}

/* Both lists are sorted. */
static bool
has_stale_groups(struct update *u, const int64_t *digests, int32_t count)
{
	for (int32_t i = 0, found = 0; found < count; i++) {
		int64_t noted = meta_mirror_stale_group(&u->p->view, u->q->mirror, u->topic.id, i);
		if (noted == 0 || noted == META_MIRROR_ANY_GROUP)
			return noted != 0;
		found += noted == digests[found];
	}
	return true;
}

static enum rk_err
end_switch(struct update *u)
{
	const int64_t *stale = u->item->stale_groups.at;
	int32_t count = u->item->stale_groups.len, epoch = u->item->boundary_epoch;

	for (int32_t i = 0; i < count; i++)
		if (i == META_MIRROR_STALE_GROUPS_MAX || stale[i] <= 0 || stale[i] > META_MIRROR_STALE_DIGEST_MAX)
			return u->why = rk_lit("The list of groups is too long, or has an invalid digest."), RK_INVALID_REQUEST;
	if (!is_ours(u) || meta_mirror_switch_epoch(&u->p->view, u->q->mirror, u->topic.id) != rk_max(epoch, 0))
		return RK_OK;
	meta_plan_group_begin(u->p);
	if (epoch > 0 || (epoch < 0 && count > 0 && has_stale_groups(u, stale, count)))
		meta_mirror_plan_stale_groups(u->p, &u->state, stale, count);
	else if (epoch == 0 && count > 0 && stale[0] == meta_mirror_stale_group(&u->p->view, u->q->mirror, u->topic.id, 0))
		meta_mirror_plan_stale_groups(u->p, &u->state, NULL, 0);
	meta_mirror_plan_switch_epoch(u->p, &u->state, 0);
	meta_plan_group_end(u->p);
	return RK_OK;
}

static enum rk_err
confirm_configs(struct update *u)
{
	if (u->state.unconfirmed && u->state.boundary_epoch == u->item->boundary_epoch) {
		u->state.unconfirmed = false;
		meta_mirror_plan_state(u->p, &u->state);
	}
	return RK_OK;
}

static enum rk_err
note_behind(struct update *u)
{
	if (!is_ours(u) || u->state.state == META_MIRROR_PENDING)
		return wrong_state(u);
	int32_t index = u->item->partitions.len > 0 ? u->item->partitions.at->partition_index : META_MIRROR_WHOLE_TOPIC;
	if (u->item->partitions.len > 1 || index < META_MIRROR_WHOLE_TOPIC || index >= u->topic.partitions)
		return FAIL(RK_INVALID_REQUEST, "A lag is noted for the topic, or for one of its %d partitions.",
		    u->topic.partitions);
	meta_mirror_plan_behind_since(u->p, &u->state, index, rk_max(u->item->behind_since_ms, 0));
	return RK_OK;
}

static enum rk_err
set_flag(struct update *u)
{
	struct kp_partition_record r;

	if (!is_ours(u) || u->state.state == META_MIRROR_PENDING)
		return wrong_state(u);
	u->state.aligned |= u->item->operation == KP_UPDATE_ALIGNED;
	for (int32_t i = 0; u->item->operation == KP_UPDATE_LAGGED && i < u->item->partitions.len; i++) {
		const struct kp_update_mirror_topics_req_topics_partitions *x = &u->item->partitions.at[i];
		rk_arena_reset(u->p->work);
		u->state.lagged |= meta_partition(&u->p->view, u->topic.id, x->partition_index, u->p->work, &r)
		    && r.leader_epoch == x->leader_epoch;
	}
	meta_mirror_plan_state(u->p, &u->state);
	return RK_OK;
}

/* --- the request */

static enum rk_err
update_topic(struct update *u)
{
	static enum rk_err (*const operations[])(struct update *) = { [KP_UPDATE_CREATE] = create,
		[KP_UPDATE_SYNC] = sync_topic, [KP_UPDATE_RAISE_EPOCHS] = raise_epochs, [KP_UPDATE_CLAIM] = claim,
		[KP_UPDATE_CONFIRM] = confirm, [KP_UPDATE_RELEASE] = release, [KP_UPDATE_FAIL_BACK] = fail_back,
		[KP_UPDATE_ALIGNED] = set_flag, [KP_UPDATE_LAGGED] = set_flag, [KP_UPDATE_FAIL_BACK_KEEPING] = fail_back,
		[KP_UPDATE_UNDO_STOP] = undo_stop, [KP_UPDATE_READ_ONLY] = make_read_only,
		[KP_UPDATE_TRUNCATE] = record_truncations, [KP_UPDATE_REVIEWED] = end_switch,
		[KP_UPDATE_CONFIRM_CONFIGS] = confirm_configs, [KP_UPDATE_BEHIND] = note_behind };
	int8_t operation = u->item->operation;

	if (operation < KP_UPDATE_CREATE || (size_t)operation >= rk_countof(operations))
		return FAIL(RK_INVALID_REQUEST, "Unknown operation %d.", operation);
	if (operation != KP_UPDATE_RAISE_EPOCHS && u->p->count - u->first_record >= RECORDS_MAX)
		return u->why = rk_lit("The request changes too much at once. Send this topic again."), RK_THROTTLING_QUOTA_EXCEEDED;
	if ((operation == KP_UPDATE_CLAIM || operation == KP_UPDATE_READ_ONLY || kp_update_fails_back(operation))
	    && rk_set_seen(&u->admissions, rk_set_id(&u->item->topic_id), 0))
		return u->why = rk_lit("The request claims or fails back this topic twice. Name it once."), RK_INVALID_REQUEST;
	if (operation != KP_UPDATE_CREATE) {
		if (!meta_topic_of(&u->p->view, u->item->topic_id, &u->topic))
			return u->why = rk_lit("The topic does not exist in this cluster."), RK_UNKNOWN_TOPIC_ID;
		u->topic.name = rk_arena_str(u->p->arena, u->topic.name);
		meta_mirror_topic(&u->p->view, u->topic.id, &u->state);
	}
	return u->p->arena->over ? RK_UNKNOWN_SERVER_ERROR : operations[operation](u);
}

static enum rk_err
record_source_id(struct update *u)
{
	struct conf_pair id = { rk_lit("source.cluster.id"), u->q->source_cluster_id };
	struct rk_str stored = u->conf.source_cluster_id;

	if (id.value.len <= 0)
		return RK_OK;
	id.value = rk_str_trim(id.value);
	enum rk_err err = meta_mirror_check_source_id(u->p, id.value, &u->why);
	if (err != RK_OK || rk_str_eq(id.value, stored))
		return err;
	if (stored.len > 0)
		return FAIL(RK_INCONSISTENT_CLUSTER_ID, "The source's cluster ID is not %.*s, the mirror's source.cluster.id. "
		    "Check bootstrap.servers.", stored.len, stored.at);
	if ((err = meta_mirror_conf_with(&u->p->view, u->q->mirror, &id, 1, false, u->p->arena, &u->conf, &u->why)) == RK_OK)
		meta_mirror_plan_setting(u->p, u->q->mirror, id.name, id.value);
	return err;
}

static enum rk_err
begin(struct update *u)
{
	struct meta_plan *p = u->p;
	const struct meta_candidate *sender = meta_candidate(&u->brokers, u->q->broker_id);

	if (sender == NULL || sender->epoch != u->q->broker_epoch)
		return FAIL(RK_STALE_BROKER_EPOCH, "Broker %d is not registered with this broker epoch.", u->q->broker_id);
	if (!meta_mirror_conf(&p->view, u->q->mirror, p->arena, &u->conf, &u->why))
		return meta_mirror_exists(&p->view, u->q->mirror) ? RK_INVALID_CONFIG : RK_RESOURCE_NOT_FOUND;
	u->capable.at = rk_arena_get(p->arena, u->brokers.count, sizeof *u->capable.at);
	for (uint32_t i = 0; u->capable.at != NULL && i < u->brokers.count; i++)
		if (u->brokers.at[i].can_mirror)
			u->capable.at[u->capable.count++] = u->brokers.at[i];
	return record_source_id(u);
}

/* A request that was built before a stop must not change the rights or the groups that are live here now. */
static enum rk_err
check_current(struct update *u)
{
	struct meta_mirror_topic t = { .state = META_MIRROR_NONE };
	int32_t stopped = 0, mirrored = 0;

	if (meta_mirror_coordinator(&u->p->view, u->q->mirror) != u->q->broker_id)
		return FAIL(RK_NOT_COORDINATOR, "Broker %d does not coordinate the mirror.", u->q->broker_id);
	while (meta_mirror_topic_next(&u->p->view, &t)) {
		stopped += rk_str_is(u->q->mirror, t.mirror) && t.state == META_MIRROR_STOPPED;
		mirrored += rk_str_is(u->q->mirror, t.mirror) && meta_mirror_read_only(t.state);
	}
	if (mirrored == 0 || stopped != u->q->stopped_topics)
		return FAIL(RK_OPERATION_NOT_ATTEMPTED, "The mirror has changed since the clusters were compared.");
	return RK_OK;
}

void
meta_update_mirror_topics(struct meta_plan *p, const struct kp_update_mirror_topics_req *q,
    struct kp_update_mirror_topics_res *res)
{
	struct update u = { .p = p, .q = q, .brokers = meta_candidates(p), .first_record = p->count, .why = RK_STR_NULL,
		.admissions = rk_set_make(p->arena, 0) };
	enum rk_err err = begin(&u);

	rk_assert(p->may == NULL); /* ClusterAction covers the topics and their configs */
	if (err == RK_OK && q->source_is_rookery)
		meta_mirror_plan_source_is_rookery(p, q->mirror);
	if (err == RK_OK)
		meta_mirror_plan_local_defaults(p, q->mirror, q->local_defaults.at, q->local_defaults.len);
	if (err == RK_OK && (q->acls.len > 0 || q->groups.len > 0))
		err = check_current(&u);
	if (err == RK_OK && q->groups.len > 0)
		err = meta_mirror_update_groups(p, q, res, &u.why);
	if (err == RK_OK && q->acls.len > 0)
		err = meta_mirror_update_acls(p, q, &u.conf, res, &u.why);
	res->error_code = rk_err_wire(err);
	res->error_message = err == RK_OK ? RK_STR_NULL : u.why;
	if (err != RK_OK)
		return;
	res->topics.at = rk_arena_get(p->arena, (size_t)rk_max(q->topics.len, 0), sizeof *res->topics.at);
	for (res->topics.len = 0; res->topics.at != NULL && res->topics.len < q->topics.len; res->topics.len++) {
		u.item = &q->topics.at[res->topics.len];
		u.why = RK_STR_NULL;
		err = update_topic(&u);
		res->topics.at[res->topics.len].error_code = rk_err_wire(err);
		res->topics.at[res->topics.len].error_message = err == RK_OK ? RK_STR_NULL : u.why;
	}
	meta_patterns_free(&u.started);
}
