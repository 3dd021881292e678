/* actions.c - AlterMirror: stops, pauses, resumes and recovers topics. All are checked before any is changed. */
#include "base/join.h"
#include "base/mem.h"
#include "base/logging/rare.h"
#include "base/set.h"
#include "protocol/gen/alter_mirror.h"
#include "protocol/history.h"
#include "protocol/mirror.h"
#include "src/config/family/mistakes.h"
#include "src/meta/mirror/patterns.h"
#include "src/meta/mirror/defaults.h"
#include "src/meta/mirror/store.h"
#include "src/meta/mirror/switched.h"
#include "src/meta/own_configs.h"

#define FAIL(...) META_MIRROR_FAIL(a->p->arena, why, __VA_ARGS__)

struct change {
	struct meta_topic topic;
	enum meta_mirror_state previous;
	struct meta_mirror_topic to;
	int32_t epoch; /* the least new leader epoch; 0: the epochs stay */
};

struct action {
	struct meta_plan *p;
	const struct kp_alter_mirror_req *q;
	struct meta_patterns patterns, exclude;
	struct rk_set ids;
	struct change *change;
	uint32_t count, cap;
	bool copies_configs;
	bool others_read_only; /* the mirror has a read-only topic that is not selected */
};

static enum rk_err
read_selection(struct action *a, struct rk_str *why)
{
	const struct kp_alter_mirror_req *q = a->q;
	struct rk_str cause = RK_STR_NULL;
	bool valid = true;

	for (int32_t i = 0; i < q->patterns.len && valid; i++)
		valid = meta_patterns_add_list(&a->patterns, q->patterns.at[i], a->p->arena, &cause);
	for (int32_t i = 0; i < q->exclude.len && valid; i++)
		valid = meta_patterns_add_list(&a->exclude, q->exclude.at[i], a->p->arena, &cause);
	/* An exclusion that matches nothing would stop a topic. A pattern may name a stored mistake, in order to end it. */
	for (int32_t i = 0; i < q->exclude.len && valid; i++)
		for (struct rk_str list = q->exclude.at[i], one; valid && conf_mirror_next_pattern(&list, &one);)
			valid = (cause = conf_topic_pattern_mistake(one, a->p->arena)).len < 0;
	if (!valid)
		return FAIL(RK_INVALID_REQUEST, "Invalid topic pattern: %.*s.", (int)rk_max(cause.len, 0), cause.at);
	if (q->topic_ids.len < 0 && a->patterns.count == 0)
		return FAIL(RK_INVALID_REQUEST, "The request needs topic patterns or topic IDs.");
	a->ids = rk_set_make(a->p->arena, q->topic_ids.len);
	for (int32_t i = 0; i < q->topic_ids.len; i++)
		rk_set_add(&a->ids, rk_set_id(&q->topic_ids.at[i]), 0);
	return RK_OK;
}

static bool
matches_either(struct meta_patterns *list, struct rk_str name, struct rk_str source_name)
{
	return meta_patterns_match(list, name) || (source_name.len != name.len && meta_patterns_match(list, source_name));
}

static bool
is_selected(struct action *a, const struct meta_topic *topic)
{
	if (a->q->topic_ids.len >= 0)
		return rk_set_find(&a->ids, rk_set_id(&topic->id), 0) != NULL;
	struct rk_str source_name = meta_mirror_source_name(&a->p->view, a->q->mirror, topic->name);
	return matches_either(&a->patterns, topic->name, source_name)
	    && !matches_either(&a->exclude, topic->name, source_name);
}

/* Works out the topic's new state and epoch. False: its leader epochs are used up. */
static bool
decide(struct action *a, struct change *c)
{
	int8_t action = a->q->action;

	if (action == KP_MIRROR_CONFIRM) {
		c->to.unconfirmed = false;
		return true;
	}
	if (c->previous == META_MIRROR_PENDING && action == KP_MIRROR_STOP) {
		c->to.state = META_MIRROR_NONE;
		c->epoch = 1;
	}
	if (c->previous == META_MIRROR_PENDING || c->previous == META_MIRROR_STOPPED)
		return true;
	if (action == KP_MIRROR_PAUSE || action == KP_MIRROR_RESUME) {
		c->to.state = action == KP_MIRROR_PAUSE ? META_MIRROR_PAUSED : META_MIRROR_MIRRORING;
		return true;
	}
	if (action == KP_MIRROR_RECOVER && c->previous == META_MIRROR_PAUSED) /* a resume must not find a stored consent */
		return true;
	int32_t highest = meta_mirror_highest_epoch(a->p, &c->topic);
	if (action == KP_MIRROR_STOP ? kp_history_boundary(highest) < 0 : highest >= META_MIRROR_EPOCH_MAX)
		return false;
	if (action == KP_MIRROR_RECOVER) {
		RK_RARE("mirror: a topic is recovered");
		c->epoch = highest + 1;
		c->to.accept_loss_epoch = a->q->accept_loss ? c->epoch : 0;
		c->to.recover_epoch = a->q->accept_loss ? 0 : c->epoch;
		c->to.lagged = c->to.lagged && !a->q->accept_loss;
		return true;
	}
	c->to.state = META_MIRROR_STOPPED;
	c->to.unconfirmed = a->copies_configs && c->previous == META_MIRROR_PAUSED;
	c->to.boundary_epoch = kp_history_boundary(highest);
	c->to.fail_back_epoch = c->to.accept_loss_epoch = c->to.recover_epoch = 0;
	c->epoch = kp_history_promote(c->to.boundary_epoch, a->p->cluster_id);
	return true;
}

static enum rk_err
select_topics(struct action *a, struct rk_str *why)
{
	struct meta_mirror_topic t = { .state = META_MIRROR_NONE };

	while (meta_mirror_topic_next(&a->p->view, &t)) {
		struct change c = { .previous = t.state, .to = t };
		if (!rk_str_is(a->q->mirror, t.mirror) || !meta_topic_of(&a->p->view, t.id, &c.topic))
			continue;
		if (!is_selected(a, &c.topic)) {
			a->others_read_only |= meta_mirror_read_only(t.state);
			continue;
		}
		if (!decide(a, &c))
			return FAIL(RK_POLICY_VIOLATION, "The leader epochs of topic %.*s cannot be raised any further. Leave that "
			    "topic out.", c.topic.name.len, c.topic.name.at);
		c.topic.name = rk_arena_str(a->p->arena, c.topic.name);
		*(struct change *)rk_mem_room((void **)&a->change, a->count++, &a->cap, sizeof c) = c;
	}
	return a->patterns.too_costly || a->exclude.too_costly ? FAIL(RK_INVALID_REQUEST, META_PATTERNS_TOO_COSTLY) : RK_OK;
}

/* After a stop, the mirror creates no more topics for the request's patterns, and none at all if it was a failover.
 * A pattern that selects nothing may be a typo, so it ends the others only if it is ".*". */
static void
end_patterns(struct action *a)
{
	struct meta_plan *p = a->p;
	struct rk_str started = meta_mirror_setting(&p->view, a->q->mirror, "topics.started"), pattern;
	struct rk_set ended = rk_set_make(p->arena, a->patterns.count);
	struct rk_join kept = rk_join_make(p->arena, ",");

	for (int32_t i = 0; i < a->q->patterns.len; i++)
		for (struct rk_str list = a->q->patterns.at[i]; conf_mirror_next_pattern(&list, &pattern);)
			rk_set_add(&ended, pattern, 0);
	bool failover = !a->others_read_only && (a->count > 0 || rk_set_find(&ended, rk_lit(".*"), 0) != NULL);
	while (!failover && conf_mirror_next_pattern(&started, &pattern))
		if (rk_set_find(&ended, pattern, 0) == NULL)
			rk_join_add(&kept, pattern);
	meta_mirror_plan_setting(p, a->q->mirror, rk_lit("topics.started"),
	    kept.count > 0 ? rk_join_text(&kept) : RK_STR_NULL);
}

/* A failover also takes back a stopped topic that has moved away. A repeated cut-over, which has IDs, does not. */
static void
make_writable(struct action *a, const struct change *c)
{
	struct kp_config_record r = { .resource_type = META_OF_TOPIC, .resource_name = c->topic.name,
		.name = rk_lit(META_MIRROR_READ_ONLY), .value = RK_STR_NULL };
	struct rk_str value;

	if ((c->previous != META_MIRROR_STOPPED || a->q->topic_ids.len < 0)
	    && meta_config(&a->p->view, r.resource_type, r.resource_name, r.name, &value))
		meta_plan_config(a->p, &r);
}

/* A controller of an earlier release ends a review without removing this note. */
static void
drop_reviewed_fail_back(struct action *a, const struct change *c)
{
	if (meta_mirror_read_only(c->previous) && meta_mirror_switch_epoch(&a->p->view, a->q->mirror, c->to.id) == 0
	    && meta_mirror_stale_group(&a->p->view, a->q->mirror, c->to.id, 0) == 0)
		meta_mirror_plan_stale_fail_back(a->p, &c->to, 0);
}

/* These records come last, so that they delay no topic's stop. A repeated stop completes them. */
static void
drop_copied_defaults(struct action *a)
{
	struct meta_mirror_digests basis = meta_mirror_defaults_basis(&a->p->view);

	for (uint32_t i = 0; i < a->count && !a->p->arena->over; i++) {
		meta_mirror_plan_drop_defaults(a->p, a->change[i].topic.name, &a->change[i].to, &basis);
		drop_reviewed_fail_back(a, &a->change[i]);
		meta_mirror_plan_drop_topic_notes(a->p, &a->change[i].to);
	}
}

static void
write_changes(struct action *a)
{
	if (a->q->action == KP_MIRROR_STOP)
		end_patterns(a);
	for (uint32_t i = 0; i < a->count && !a->p->arena->over; i++) {
		const struct change *c = &a->change[i];
		if (a->q->action == KP_MIRROR_STOP)
			make_writable(a, c);
		if (c->epoch > 0)
			meta_mirror_plan_transition(a->p, &c->topic, &c->to, c->epoch);
		else
			meta_mirror_plan_state(a->p, &c->to);
	}
	if (a->q->action == KP_MIRROR_STOP)
		drop_copied_defaults(a);
}

static int
by_name(const void *left, const void *right)
{
	const struct kp_alter_mirror_res_topics *l = left, *r = right;

	return rk_str_cmp(l->name, r->name);
}

static void
report(const struct action *a, struct kp_alter_mirror_res *res)
{
	if ((res->topics.at = rk_arena_get(a->p->arena, a->count, sizeof *res->topics.at)) == NULL)
		return;
	res->topics.len = (int32_t)a->count;
	for (uint32_t i = 0; i < a->count; i++) {
		const struct change *c = &a->change[i];
		res->topics.at[i] = (struct kp_alter_mirror_res_topics){ .name = c->topic.name, .topic_id = c->topic.id,
			.partitions = c->topic.partitions, .previous_state = (int8_t)c->previous, .state = (int8_t)c->to.state,
			.boundary_epoch = c->to.boundary_epoch };
	}
	qsort(res->topics.at, a->count, sizeof *res->topics.at, by_name);
}

enum rk_err
meta_mirror_act_on_topics(struct meta_plan *p, const struct kp_alter_mirror_req *q, struct kp_alter_mirror_res *res,
    struct rk_str *why)
{
	struct conf_mirror conf;
	struct action a = { .p = p, .q = q, .copies_configs = q->action == KP_MIRROR_STOP
	    && meta_mirror_conf(&p->view, q->mirror, p->arena, &conf, &(struct rk_str){ 0 })
	    && conf.sync_topic_configs_enabled };
	enum rk_err err = read_selection(&a, why);

	if (err == RK_OK)
		err = select_topics(&a, why);
	if (err == RK_OK && !q->validate_only)
		write_changes(&a);
	if (err == RK_OK)
		report(&a, res);
	meta_patterns_free(&a.patterns);
	meta_patterns_free(&a.exclude);
	rk_mem_put(a.change);
	return err;
}
