/* mi_expiry.c - the mirror deletes records and offsets when its source does, and not before. See mirror.h.
 *
 * The topic is an extra one, because the model knows no retention. It starts with a retention of 1 ms, which the source
 * lifts before the first record. Its group gets a config, and is then deleted at the source. */
#include "protocol/gen/create_topics.h"
#include "protocol/gen/delete_groups.h"
#include "protocol/gen/find_coordinator.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_fetch.h"
#include "protocol/gen/produce.h"
#include "protocol/mirror.h"
#include "src/node/inside.h"
#include "tests/sim/mirror/mirror.h"

#define NAME "e0"
#define GROUP "replay"
#define GROUP_KEY "share.auto.offset.reset"
enum { TOPIC_RESOURCE = 2, GROUP_RESOURCE = 32 };

static struct rk_str
name_at(const struct mi_site *s)
{
	return rk_str_of(s->index == 1 && mi.plan.prefix ? "a." NAME : NAME);
}

static struct core_topic *
topic_at(const struct mi_site *s, const struct cl_node *n)
{
	return n->broker && n->state == CL_UP && node_ready(n->node) ? core_topic_named(n->node->core, name_at(s)) : NULL;
}

static bool
configure(struct mi_site *s, int8_t type, const char *name, const char *key, const char *value)
{
	struct kp_incremental_alter_configs_req_resources_configs config = { rk_str_of(key), 0, rk_str_of(value) };
	struct kp_incremental_alter_configs_req_resources resource = { type, rk_str_of(name), { &config, 1 } };
	const struct kp_incremental_alter_configs_res *r = mi_call(s, -1, KP_INCREMENTAL_ALTER_CONFIGS,
	    &(struct kp_incremental_alter_configs_req){ .resources = { &resource, 1 } });

	return (r != NULL && r->responses.len == 1 && r->responses.at->error_code == 0) || mi_waiting("%s is not set", key);
}

/* --- records */

static bool
create(struct mi_site *s)
{
	struct kp_create_topics_req_topics_configs configs[] = { { rk_lit("retention.ms"), rk_lit("1") },
		{ rk_lit("write.caching"), rk_lit("false") } };
	struct kp_create_topics_req_topics t = { .name = name_at(s), .num_partitions = 1,
		.replication_factor = s->cl->plan.factor, .configs = { configs, rk_countof(configs) } };
	const struct kp_create_topics_res *r = mi_call(s, -1, KP_CREATE_TOPICS,
	    &(struct kp_create_topics_req){ .topics = { &t, 1 }, .timeout_ms = 5000 });
	enum rk_err err = r == NULL ? RK_REQUEST_TIMED_OUT : rk_err_of_wire(r->topics.at->error_code);

	return err == RK_OK || err == RK_TOPIC_ALREADY_EXISTS || mi_waiting(NAME " is not created");
}

static bool
all_brokers_have(const struct mi_site *s, int64_t retention_ms)
{
	for (const struct cl_node *n = s->cl->node; n < s->cl->node + s->cl->nodes; n++)
		if (n->broker && (topic_at(s, n) == NULL || topic_at(s, n)->conf->retention_ms != retention_ms))
			return mi_waiting("%snode %d lacks the retention of " NAME, s->cl->label, n->id);
	return true;
}

static bool
produce(struct mi_site *s)
{
	struct sim_batch b = { .count = 1, .value_max = 10, .seq = -1, .producer = -1, .epoch = -1,
		.ms = 1790000000000 + mi.sim->now_us / MS };
	struct rk_str bytes = sim_batch_make(&b, &mi.arena);
	struct kp_produce_req_topic_data_partition_data p = { 0, { (uint8_t *)(uintptr_t)bytes.at, bytes.len, NULL } };
	struct kp_produce_req_topic_data t = { .partition_data = { &p, 1 } };
	struct kp_produce_req q = { .transactional_id = RK_STR_NULL, .acks = -1, .timeout_ms = 3000, .topic_data = { &t, 1 } };

	for (uint32_t i = 0; i < s->cl->nodes; i++) {
		const struct core_partition *replica = core_partition(topic_at(s, &s->cl->node[i]), 0);
		if (replica == NULL || !replica->leads)
			continue;
		t.topic_id = replica->topic->id;
		const struct kp_produce_res *r = mi_call(s, (int32_t)i, KP_PRODUCE, &q);
		if (r != NULL && r->responses.at->partition_responses.at->error_code == 0)
			return true;
	}
	return mi_waiting(NAME " accepts no record");
}

static bool
has_record(const struct mi_site *s)
{
	bool has = false;

	for (const struct cl_node *n = s->cl->node; n < s->cl->node + s->cl->nodes; n++) {
		const struct core_partition *p = core_partition(topic_at(s, n), 0);
		has |= p != NULL && p->high > 0;
		if (p != NULL && p->log != NULL && st_log_start(p->log) > 0)
			cl_fail(s->cl, "node %d has expired records of " NAME " that its source keeps", n->id);
	}
	return has || mi_waiting(NAME " is not copied");
}

/* --- the group */

static const void *
call_coordinator(struct mi_site *s, int16_t key, const void *request)
{
	struct rk_str group = rk_lit(GROUP);
	const struct kp_find_coordinator_res *r = mi_call(s, -1, KP_FIND_COORDINATOR,
	    &(struct kp_find_coordinator_req){ .coordinator_keys = { &group, 1 } });

	return r == NULL || r->coordinators.at->error_code != 0 ? NULL
	    : mi_call(s, r->coordinators.at->node_id - 1, key, request);
}

/* The source's part is repeated, because the opposite request may arrive late. */
static bool
follows_group(struct mi_site *s, bool exists)
{
	const struct core_topic *source = topic_at(s->peer, &s->peer->cl->node[cl_some_broker(s->peer->cl)]);
	struct kp_offset_commit_req_topics_partitions p = { 0, 1, -1, rk_lit("") };
	struct kp_offset_commit_req_topics t = { .partitions = { &p, 1 } };
	struct kp_offset_fetch_req_groups g = { .group_id = rk_lit(GROUP), .member_id = RK_STR_NULL, .member_epoch = -1,
		.topics.len = -1 };
	struct kp_offset_commit_req q;

	kp_defaults(&kp_offset_commit_req_d, &q);
	q.group_id = g.group_id;
	q.topics = (typeof(q.topics)){ &t, 1 };
	if (exists && source != NULL) {
		t.topic_id = source->id;
		(void)call_coordinator(s->peer, KP_OFFSET_COMMIT, &q);
	} else if (!exists) {
		(void)call_coordinator(s->peer, KP_DELETE_GROUPS, &(struct kp_delete_groups_req){ { &g.group_id, 1 } });
	}
	(void)mi_alter(s, MI_MIRROR, KP_MIRROR_RESUME, NAME);
	const struct kp_offset_fetch_res *r = call_coordinator(s, KP_OFFSET_FETCH,
	    &(struct kp_offset_fetch_req){ .groups = { &g, 1 } });
	return (r != NULL && r->groups.at->error_code == 0 && r->groups.at->topics.len == exists)
	    || mi_waiting("the offset of group " GROUP " is not %s", exists ? "copied" : "deleted");
}

static bool
has_group_config(const struct mi_site *s)
{
	const struct cl_node *n = &s->cl->node[cl_some_broker(s->cl)];
	struct meta_view v;
	struct rk_str value;
	bool has = false;

	if (topic_at(s, n) != NULL) {
		meta_view_begin(n->node->image, &v);
		has = meta_config(&v, GROUP_RESOURCE, rk_lit(GROUP), rk_lit(GROUP_KEY), &value);
		meta_view_end(&v);
	}
	return has || mi_waiting("the config of group " GROUP " is not copied");
}

void
mi_expiry(struct mi_site *s)
{
	mi_await(create(s->peer));
	mi_await(mi_alter(s, MI_MIRROR, KP_MIRROR_START, NAME));
	mi_await(all_brokers_have(s, 1));
	mi_await(configure(s->peer, TOPIC_RESOURCE, NAME, "retention.ms", "-1"));
	mi_await(all_brokers_have(s->peer, -1));
	mi_await(produce(s->peer));
	mi_await(has_record(s));
	if (mi_percent(50))
		(void)mi_alter(s, MI_MIRROR, KP_MIRROR_PAUSE, NAME);
	mi_faults_for(sim_below(mi.sim, 5 * SECOND));
	mi_await(configure(s->peer, GROUP_RESOURCE, GROUP, GROUP_KEY, "earliest"));
	mi_sleep(2 * SECOND);
	mi_await(follows_group(s, true) && has_group_config(s));
	mi_faults_for(sim_below(mi.sim, 3 * SECOND));
	mi_await(follows_group(s, false));
	mi_await(has_record(s));
	mi.covered[MI_EXPIRY]++;
}
