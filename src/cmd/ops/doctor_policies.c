/* doctor_policies.c - the doctor's check of topic policies: topics that violate them, and policies without effect. */
#include "protocol/gen/describe_configs.h"
#include "src/cmd/ops/doctor.h"
#include "src/meta/policy/enforce.h"
#include "src/policy/policy.h"
#include "src/tenant/tenant.h"

typedef struct kp_describe_configs_res_results_configs config;

struct audit {
	struct policy_report report;
	struct cmd_doctor *doctor;
	struct policy_set *set;
	struct rk_str topic; /* null while totals are checked */
};

static bool
is_rookery(const struct cmd_site *b)
{
	return cmd_site_config(b, "rookery.unprotected").value.len > 0;
}

static bool
is_controller(const struct cmd_site *b)
{
	struct rk_str roles = cmd_site_config(b, "process.roles").value;

	return roles.len > 0 && memmem(roles.at, (size_t)roles.len, "controller", strlen("controller")) != NULL;
}

uint64_t
cmd_doctor_hash_configs(const struct cmd_site *b, bool (*wanted)(struct rk_str key), enum cmd_origin origin)
{
	uint64_t sum = 0;

	for (int32_t i = 0; b->configs != NULL && i < b->configs->configs.len; i++) {
		const config *c = &b->configs->configs.at[i];
		if (wanted(c->name) && c->config_source == (int8_t)origin)
			sum += rk_hash(c->value.at, (size_t)rk_max(c->value.len, 0), rk_hash(c->name.at, (size_t)c->name.len, 0));
	}
	return sum;
}

static uint64_t
hash_of_keys(const struct cmd_site *b, enum cmd_origin origin)
{
	return cmd_doctor_hash_configs(b, conf_is_policy_key, origin);
}

/* Kafka and earlier releases do not know the keys, and so hide their values. */
static bool
knows_policies(const struct cmd_site *b)
{
	for (int32_t i = 0; b->configs != NULL && i < b->configs->configs.len; i++)
		if (conf_is_policy_key(b->configs->configs.at[i].name) && b->configs->configs.at[i].value.len < 0)
			return false;
	return is_rookery(b);
}

static struct policy_set *
read_policies(struct cmd_doctor *d, const struct cmd_site *b)
{
	struct conf_pair *pairs = rk_arena_get(d->arena, (size_t)b->configs->configs.len, sizeof *pairs);
	uint32_t count = 0;
	bool controller = is_controller(b);

	for (int32_t i = 0; pairs != NULL && i < b->configs->configs.len; i++) {
		const config *c = &b->configs->configs.at[i];
		if (c->config_source == CMD_OF_CLUSTER || (c->config_source == CMD_OF_FILE && controller))
			pairs[count++] = (struct conf_pair){ c->name, c->value };
	}
	return policy_set_new(NULL, pairs, count, NULL);
}

static void
check_nodes(struct cmd_doctor *d, const struct cmd_site *source)
{
	for (const struct cmd_site *b = d->now->site; b < d->now->site + d->now->sites; b++) {
		if (!is_controller(b)) {
			if (hash_of_keys(b, CMD_OF_FILE) != 0)
				cmd_doctor_unseen(d, "the topic policies in the file of broker %d: only a controller's file counts", b->id);
		} else if (!knows_policies(b)) {
			cmd_doctor_found(d, "node %d runs Apache Kafka or an earlier release: no topic policy is enforced while it "
			    "is the active controller", b->id);
		} else if (source != NULL && hash_of_keys(b, CMD_OF_FILE) != hash_of_keys(source, CMD_OF_FILE)) {
			cmd_doctor_found(d, "controllers %d and %d have different topic policies in their files, so the rules change "
			    "with a failover", source->id, b->id);
			cmd_doctor_on(d, b->host, "give all controllers the same " CONF_POLICY_PREFIX "* keys in " CMD_PROPERTIES);
		}
	}
}

static void
check_definitions(struct cmd_doctor *d, struct policy_set *set)
{
	bool valid = true;

	for (uint32_t i = 0; i < set->count; i++) {
		const struct policy *p = set->at[i];
		valid &= p->fault == NULL;
		if (p->fault != NULL)
			cmd_doctor_found(d, "policy %.100s is invalid and ignored: %s", p->name.at, p->fault);
		else if (policy_min_replication_factor(p) > d->now->sites)
			cmd_doctor_found(d, "policy %s requires %" PRId64 " replicas, but the cluster has %u broker(s)", p->name.at,
			    policy_min_replication_factor(p), d->now->sites);
	}
	struct rk_str why = valid ? policy_validate(set, NULL, d->arena) : RK_STR_NULL;
	if (why.len > 0)
		cmd_doctor_found(d, "%s", why.at);
}

static void
on_violation(struct policy_report *report, const struct policy *p, const char *text)
{
	const struct audit *a = rk_of(report, struct audit, report);
	const char *mode = p->warn_only ? " (mode=warn)" : "";

	if (a->topic.len < 0)
		cmd_doctor_found(a->doctor, "policy %s%s is exceeded: %s", p->name.at, mode, text);
	else
		cmd_doctor_found(a->doctor, "%.*s violates policy %s%s: %s", a->topic.len, a->topic.at, p->name.at, mode, text);
}

static void
check_topic(struct audit *a, const struct cmd_topic *t, const struct kp_describe_configs_res_results *configs)
{
	struct policy_topic fewest = { .name = t->name, .partitions = (int32_t)t->parts, .replication_factor = INT32_MAX,
		.config.internal_segment_bytes = CONF_NULL_INT, .config.min_insync_racks = 1 };

	for (int32_t i = 0; i < configs->configs.len; i++) {
		const config *c = &configs->configs.at[i];
		uint64_t overrides = fewest.overrides;
		policy_topic_set(&fewest, (struct conf_pair){ c->name, c->value });
		if (c->config_source != CMD_OF_TOPIC)
			fewest.overrides = overrides;
	}
	struct policy_topic most = fewest; /* the partitions may differ in their number of replicas */
	most.replication_factor = 0;
	for (const struct cmd_part *p = t->part; p < t->part + t->parts; p++) {
		int64_t factor = p->replicas.len - rk_max(p->removing.len, 0);
		fewest.replication_factor = (int32_t)rk_min(fewest.replication_factor, factor);
		most.replication_factor = (int32_t)rk_max(most.replication_factor, factor);
	}
	a->topic = t->name;
	for (struct policy *const *p = policy_select(a->set, t->name); *p != NULL; p++) {
		policy_check(a->set, *p, NULL, &fewest, &a->report);
		policy_check(a->set, *p, &fewest, &most, &a->report);
		policy_usage_add(&(*p)->used, NULL, &fewest);
	}
}

static void
check_topics(struct cmd_doctor *d, struct policy_set *set)
{
	struct audit a = { .report = { on_violation }, .doctor = d, .set = set };
	const struct kp_describe_configs_res_results **configs = cmd_survey_topic_configs(d->now, NULL, -1);
	const struct cmd_view *view = &d->now->view;

	for (uint32_t i = 0; i < view->topics; i++) {
		const struct cmd_topic *t = &view->topic[i];
		if (configs[i] != NULL && t->parts > 0 && t->name.len > 0 && t->name.len <= POLICY_TOPIC_NAME_MAX
		    && !meta_policy_exempt(t->name))
			check_topic(&a, t, configs[i]);
	}
	a.topic = RK_STR_NULL;
	for (uint32_t i = 0; i < set->count; i++) {
		const struct policy *p = set->at[i];
		policy_check_totals(p, &(struct policy_usage){ { 0 } }, &p->used, &a.report);
		if (p->fault == NULL && p->used.of[POLICY_TOPICS] == 0 && !rk_str_has_prefix(p->name, rk_lit(TENANT_POLICY)))
			cmd_doctor_note(d, "policy %s selects no existing topic", p->name.at);
	}
}

void
cmd_doctor_policies(struct cmd_doctor *d)
{
	const struct cmd_site *source = NULL;
	bool in_use = false;

	for (const struct cmd_site *b = d->now->site; b < d->now->site + d->now->sites; b++) {
		in_use |= hash_of_keys(b, CMD_OF_CLUSTER) != 0 || hash_of_keys(b, CMD_OF_FILE) != 0;
		if (knows_policies(b) && (source == NULL || (is_controller(b) && !is_controller(source))))
			source = b;
	}
	if (in_use) {
		cmd_doctor_note(d, "the cluster has topic policies. Apache Kafka nodes ignore them, so every controller must "
		    "run rookery");
		check_nodes(d, source);
	}
	if (in_use && source == NULL)
		cmd_doctor_unseen(d, "the topics: no broker shows the values of the policies");
	struct policy_set *set = source == NULL ? NULL : read_policies(d, source);
	if (set != NULL) {
		check_definitions(d, set);
		check_topics(d, set);
	}
	policy_set_free(set);
	if (d->now->no_configs != NULL)
		cmd_doctor_unseen(d, "some or all: %s", d->now->no_configs);
}
