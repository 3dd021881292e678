/* mi_extra.c - requests for mi.extra, a topic of one partition that the model does not know. See mirror.h. */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/produce.h"
#include "src/node/inside.h"
#include "tests/sim/mirror/mirror.h"

static struct rk_str
name_at(const struct mi_site *s)
{
	static char prefixed[8];

	snprintf(prefixed, sizeof prefixed, "a.%s", mi.extra);
	return rk_str_of(s->index == 1 && mi.plan.prefix ? prefixed : mi.extra);
}

struct core_topic *
mi_extra_topic(const struct mi_site *s, const struct cl_node *n)
{
	return n->broker && n->state == CL_UP && node_ready(n->node) ? core_topic_named(n->node->core, name_at(s)) : NULL;
}

bool
mi_extra_configure(struct mi_site *s, int8_t type, const char *name, const char *key, const char *value)
{
	struct kp_incremental_alter_configs_req_resources_configs config = { rk_str_of(key), 0, rk_str_of(value) };
	struct kp_incremental_alter_configs_req_resources resource = { type, rk_str_of(name), { &config, 1 } };
	const struct kp_incremental_alter_configs_res *r = mi_call(s, -1, KP_INCREMENTAL_ALTER_CONFIGS,
	    &(struct kp_incremental_alter_configs_req){ .resources = { &resource, 1 } });

	return (r != NULL && r->responses.len == 1 && r->responses.at->error_code == 0) || mi_waiting("%s is not set", key);
}

/* cl_config.c changes the brokers' defaults, so the topic overrides those that the scripts rely on. */
bool
mi_extra_create(struct mi_site *s, const char *key, const char *value)
{
	struct kp_create_topics_req_topics_configs configs[] = { { rk_str_of(key), rk_str_of(value) },
		{ rk_lit("write.caching"), rk_lit("false") }, { rk_lit("retention.bytes"), rk_lit("-1") } };
	struct kp_create_topics_req_topics t = { .name = name_at(s), .num_partitions = 1,
		.replication_factor = s->cl->plan.factor, .configs = { configs, rk_countof(configs) } };
	const struct kp_create_topics_res *r = mi_call(s, -1, KP_CREATE_TOPICS,
	    &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 5000 });
	enum rk_err err = r == NULL ? RK_REQUEST_TIMED_OUT : rk_err_of_wire(r->topics.at->error_code);

	return err == RK_OK || err == RK_TOPIC_ALREADY_EXISTS || mi_waiting("%s is not created", mi.extra);
}

bool
mi_extra_has_retention(const struct mi_site *s, int64_t retention_ms)
{
	for (const struct cl_node *n = s->cl->node; n < s->cl->node + s->cl->nodes; n++)
		if (n->broker && (mi_extra_topic(s, n) == NULL || mi_extra_topic(s, n)->conf->retention_ms != retention_ms))
			return mi_waiting("%snode %d lacks the retention of %s", s->cl->label, n->id, mi.extra);
	return true;
}

bool
mi_extra_produce(struct mi_site *s)
{
	struct sim_batch b = { .count = 1, .value_max = 10, .seq = -1, .producer = -1, .epoch = -1, .keys = 1,
		.ms = 1790000000000 + mi.sim->now_us / MS };
	struct rk_str bytes = sim_batch_make(&b, &mi.arena);
	struct kp_produce_req_topic_data_partition_data p = { 0, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data t = { .partition_data = { &p, 1 } };
	struct kp_produce_req q = { .transactional_id = RK_STR_NULL, .acks = -1, .timeout_ms = 3000, .topic_data = { &t, 1 } };

	for (uint32_t i = 0; i < s->cl->nodes; i++) {
		const struct core_partition *replica = core_partition(mi_extra_topic(s, &s->cl->node[i]), 0);
		if (replica == NULL || !replica->leads)
			continue;
		t.topic_id = replica->topic->id;
		const struct kp_produce_res *r = mi_call(s, (int32_t)i, KP_PRODUCE, &q);
		if (r != NULL && r->responses.at->partition_responses.at->error_code == 0)
			return true;
	}
	return mi_waiting("%s accepts no record", mi.extra);
}

bool
mi_extra_has_record(const struct mi_site *s)
{
	bool has = false;

	for (const struct cl_node *n = s->cl->node; n < s->cl->node + s->cl->nodes; n++) {
		const struct core_partition *p = core_partition(mi_extra_topic(s, n), 0);
		has |= p != NULL && p->high > 0;
		if (p != NULL && p->log != NULL && st_log_start(p->log) > 0)
			cl_fail(s->cl, "node %d has expired records of %s that its source keeps", n->id, mi.extra);
	}
	return has || mi_waiting("%s is not copied", mi.extra);
}

const void *
mi_extra_call(struct mi_site *s, struct rk_str group, int16_t key, const void *request)
{
	const struct kp_find_coordinator_res *r = mi_call(s, -1, KP_FIND_COORDINATOR,
	    &(struct kp_find_coordinator_req){ .coordinator_keys = { &group, 1 } });

	return r == NULL || r->coordinators.at->error_code != 0 ? NULL
	    : mi_call(s, r->coordinators.at->node_id - 1, key, request);
}
