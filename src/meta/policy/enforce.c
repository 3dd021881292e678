/* enforce.c - see enforce.h. */
#include "src/meta/policy/enforce.h"
#include "base/mem.h"
#include "src/meta/policy/cache.h"
#include "storage/remote/segment.h"

#define VIOLATES " would violate policy " /* other nodes look for it in responses */
enum { REQUEST_STEPS = 50000000 }; /* of pattern matching */
enum { TOPIC_STEPS = 2000 };       /* added for each topic of a scan, so that simple patterns work at any size */

/* Keeps the first violation of an enforced policy, and the first of a policy that only warns. */
struct verdict {
	struct policy_report report;
	struct meta_plan *plan;
	struct rk_str topic, refusal, warning;
	bool refused, warned;
};

bool
meta_policy_is_violation(struct rk_str message)
{
	return message.len > 0 && memmem(message.at, (size_t)message.len, VIOLATES, sizeof VIOLATES - 1) != NULL;
}

bool
meta_policy_exempt(struct rk_str topic)
{
	return topic.len > 0 && topic.at[0] == '_' && (meta_topic_internal(topic) || rk_str_is(topic, ST_REMOTE_TOPIC));
}

uint64_t
meta_policy_refusals(const struct meta_image *im)
{
	return im->policy_refusals;
}

uint64_t
meta_policy_warnings(const struct meta_image *im)
{
	return im->policy_warnings;
}

static void
on_violation(struct policy_report *report, const struct policy *policy, const char *text)
{
	struct verdict *v = rk_of(report, struct verdict, report);
	bool *seen = policy->warn_only ? &v->warned : &v->refused;

	if (!*seen)
		*(policy->warn_only ? &v->warning : &v->refusal) = rk_arena_print(v->plan->arena,
		    "Topic '%.*s'" VIOLATES "%s: %s.", v->topic.len, v->topic.at, policy->name.at, text);
	*seen = true;
}

static enum rk_err
conclude(struct meta_policies *c, const struct verdict *v, bool validate_only, struct rk_str *why)
{
	struct meta_plan *p = v->plan;

	if (v->refused && !validate_only) {
		p->image->policy_refusals++;
		rk_say_limited(&c->refusal_limit, rk_now(p->env), RK_INFO, "Refused a change with POLICY_VIOLATION. %s",
		    v->refusal.len > 0 ? v->refusal.at : "");
	} else if (v->warned && !validate_only) {
		p->image->policy_warnings++;
		rk_say_limited(&c->warning_limit, rk_now(p->env), RK_WARN, "Allowing a change because the policy has mode=warn. %s",
		    v->warning.len > 0 ? v->warning.at : "");
	}
	if (!v->refused)
		return RK_OK;
	*why = v->refusal;
	return RK_POLICY_VIOLATION;
}

/* The usage in the view, plus the changes of this request that were accepted but are not written. */
static struct policy_usage *
reservation(struct meta_policies *c, struct policy *policy, const struct verdict *v)
{
	if (policy->reserved_stamp != c->reserved_stamp)
		policy->reserved = *meta_policy_usage(&v->plan->view, c, policy);
	policy->reserved_stamp = c->reserved_stamp;
	return &policy->reserved;
}

static void
check_totals(struct meta_policies *c, struct policy *policy, const struct policy_topic *before,
    const struct policy_topic *after, struct verdict *v)
{
	struct policy_usage result = *reservation(c, policy, v);

	policy_usage_add(&result, before, after);
	policy_check_totals(policy, &policy->reserved, &result, &v->report);
}

static void
check_topic(struct meta_policies *c, const struct policy_topic *before, const struct policy_topic *after,
    struct verdict *v)
{
	struct policy *const *selected = policy_select(c->set, v->topic);
	bool resizes = after != NULL && (before == NULL || before->partitions != after->partitions
	    || before->config.retention_bytes != after->config.retention_bytes);

	for (struct policy *const *p = selected; *p != NULL && !v->refused; p++) {
		if ((*p)->warn_only && v->warned)
			continue;
		policy_check(c->set, *p, before, after, &v->report);
		if (resizes && (*p)->has_totals)
			check_totals(c, *p, before, after, v);
	}
	for (struct policy *const *p = selected; *p != NULL && resizes && !v->refused; p++)
		if ((*p)->has_totals)
			policy_usage_add(reservation(c, *p, v), before, after);
}

/* Adds the partition count and the configs in the view to a topic that has its name and the defaults. */
static void
read_topic(const struct meta_view *view, struct policy_topic *t)
{
	struct meta_configs it;
	struct rk_uuid id;

	(void)meta_topic_id(view->txn, t->name, &id, &t->partitions);
	for (bool more = meta_configs_begin(&it, view, META_OF_TOPIC, t->name); more; more = meta_configs_next(&it))
		policy_topic_set(t, (struct conf_pair){ it.name, it.value });
	meta_configs_end(&it);
}

enum rk_err
meta_policy_check(struct meta_plan *p, const struct meta_topic_change *change, struct rk_str *why)
{
	struct meta_policies *c = meta_policy_exempt(change->name) ? NULL : meta_policies(p);
	struct verdict v = { .report = { on_violation }, .plan = p, .topic = change->name };
	enum meta_topic_action action = change->action;

	if (c == NULL)
		return RK_OK;
	if (c->set->steps > REQUEST_STEPS) {
		v.refused = true;
		v.refusal = rk_lit("Matching the request's topics against the topic policies takes too long. Split the request.");
		return conclude(c, &v, change->validate_only, why);
	}
	if (policy_select(c->set, change->name)[0] == NULL)
		return RK_OK;
	struct policy_topic before = { .name = change->name, .replication_factor = change->old_factor, .config = c->defaults };
	struct policy_topic after = before;
	if (action == META_CONFIGURE || action == META_ADD_PARTITIONS)
		read_topic(&p->view, &before);
	if (action == META_ADD_PARTITIONS)
		after = before;
	after.partitions = action == META_CONFIGURE ? before.partitions : change->partitions;
	after.replication_factor = change->factor;
	for (uint32_t i = 0; i < change->config_count; i++)
		policy_topic_set(&after, change->configs[i]);
	after.exempt = change->exempt;
	check_topic(c, action == META_CREATE ? NULL : &before, action == META_DELETE ? NULL : &after, &v);
	return conclude(c, &v, change->validate_only, why);
}

/* --- Broker configs */

static void
check_defaults(struct meta_policies *c, const struct conf_topic *defaults, struct verdict *v)
{
	const struct meta_view *view = &v->plan->view;
	uint64_t steps_max = REQUEST_STEPS;
	struct meta_topics it;

	for (bool more = meta_topics_begin(&it, view, rk_lit("")); more && !v->refused; more = meta_topics_next(&it)) {
		steps_max += TOPIC_STEPS;
		if (c->set->steps > steps_max) {
			v->warned = true;
			v->refused = policy_configs_differ(c->set->enforced_configs, &c->defaults, defaults);
			v->refusal = v->warning = rk_lit("Matching all topics against the topic policies takes too long, so the "
			    "new default cannot be checked. Simplify the policies' patterns, or add topics.prefix.");
			break;
		}
		v->topic = it.topic.name;
		if (meta_policy_exempt(v->topic) || policy_select(c->set, v->topic)[0] == NULL)
			continue;
		struct policy_topic before = { .name = v->topic, .config = c->defaults };
		struct policy_topic after = { .name = v->topic, .config = *defaults };
		read_topic(view, &before);
		read_topic(view, &after);
		check_topic(c, &before, &after, v);
	}
	meta_topics_end(&it);
}

enum rk_err
meta_policy_check_cluster(struct meta_plan *p, const struct conf_pair *changes, uint32_t count,
    const struct conf_pair *result, uint32_t result_count, bool validate_only, struct rk_str *why)
{
	struct meta_policies *current = meta_policies(p), trial = { .used_stamp = 1, .reserved_stamp = 1 };
	struct policy_set *previous = current == NULL ? NULL : current->set;
	struct verdict v = { .report = { on_violation }, .plan = p };
	struct meta_pairs pairs = { 0 };
	struct conf_topic defaults;

	meta_family_read(&p->view, CONF_POLICY_PREFIX, changes, count, true, &pairs);
	if (current != NULL) {
		trial = *current;
		current->reserved_stamp++; /* the trial reserves in policies that both sets share */
	} else if (pairs.count > 0) {
		meta_policy_read_defaults(p, &trial.defaults);
	} else {
		return RK_OK;
	}
	conf_topic_defaults_with(p->conf, result, result_count, &defaults);
	bool complete = previous != NULL && policy_configs_differ(previous->configs, &trial.defaults, &defaults);
	trial.set = policy_set_trial(previous, p->conf, pairs.at, pairs.count, complete);
	rk_mem_put(pairs.at);
	struct rk_str fault = policy_validate(trial.set, previous, p->arena);
	if (fault.len < 0 && policy_configs_differ(trial.set->configs, &trial.defaults, &defaults))
		check_defaults(&trial, &defaults, &v);
	policy_set_free(trial.set);
	if (fault.len < 0)
		return conclude(current != NULL ? current : &trial, &v, validate_only, why);
	*why = rk_arena_print(p->arena, "Invalid topic policy: %s.", fault.at);
	return RK_INVALID_CONFIG;
}

/* Topics are checked with the cluster's defaults, so a broker's own default would bypass the rules. */
enum rk_err
meta_policy_check_broker(struct meta_plan *p, struct rk_str key, bool validate_only, struct rk_str *why)
{
	struct meta_policies *c = meta_policies(p);
	uint32_t count;
	const struct conf_row *rows = conf_rows(CONF_TOPICS, &count);

	if (conf_is_policy_key(key)) {
		*why = rk_lit("A topic policy cannot be set for one broker. Set it for the cluster, with --entity-default.");
		return RK_INVALID_CONFIG;
	}
	for (const struct conf_row *r = rows; c != NULL && r < rows + count; r++) {
		if ((c->set->configs & policy_config_bit(r)) == 0 || r->synonym == NULL || !rk_str_is(key, r->synonym))
			continue;
		struct verdict v = { .plan = p, .warned = true, .refused = (c->set->enforced_configs & policy_config_bit(r)) != 0 };
		v.refusal = v.warning = rk_arena_print(p->arena, "Setting %s for one broker would bypass the topic policies "
		    "that limit %s. Set it for the cluster, with --entity-default.", r->synonym, r->name);
		return conclude(c, &v, validate_only, why);
	}
	return RK_OK;
}
