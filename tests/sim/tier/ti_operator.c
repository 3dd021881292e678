/* ti_operator.c - changes the tiering configs, deletes records and topics, and requests unclean elections. */
#include "protocol/gen/delete_records.h"
#include "protocol/gen/delete_topics.h"
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "src/tier/inside.h"
#include "tests/sim/cluster/cl_ambush.h"
#include "tests/sim/tier/tier.h"

enum { TOPIC_RESOURCE = 2, BROKER_RESOURCE = 4, UNCLEAN_ELECTION = 1, CONFIGS_MAX = 10, REQUEST_TIMEOUT_MS = 1000 };

#define ENABLE "remote.storage.enable=true remote.log.copy.disable=%s local.retention.bytes=%s local.retention.ms=%s " \
	"remote.copy.lag.bytes=%s remote.copy.lag.ms=%s"
#define DISABLE "remote.storage.enable=false remote.log.delete.on.disable=true"

const char *const ti_pool_keys[TI_POOLS] = { "remote.log.manager.copier.thread.pool.size",
	"remote.log.manager.expiration.thread.pool.size", "remote.log.reader.threads" };
static const char *const broker_changes[] = { "remote.fetch.max.wait.ms=20", "remote.fetch.max.wait.ms=1000",
	"follower.fetch.last.tiered.offset.enable=true", "follower.fetch.last.tiered.offset.enable=false",
	"remote.log.manager.copy.max.bytes.per.second=200", "remote.log.manager.fetch.max.bytes.per.second=20000",
	"rookery.remote.topic.delete.delay.ms=12000", "rookery.remote.topic.delete.delay.ms=",
	"remote.list.offsets.request.timeout.ms=500", "remote.log.index.file.cache.total.size.bytes=1000",
	"log.local.retention.bytes=1 log.remote.copy.lag.bytes=-1", "log.local.retention.bytes= log.remote.copy.lag.bytes=",
	"log.local.retention.bytes=2500 log.remote.copy.lag.bytes=1000", "log.local.retention.ms= log.remote.copy.lag.ms=",
	"log.local.retention.ms=2000 log.remote.copy.lag.ms=1000", "log.local.retention.ms=1000 log.remote.copy.lag.ms=-1" };

static bool
has_key(const char *pairs, const char *key)
{
	for (const char *at = pairs; (at = strstr(at, key)) != NULL; at++)
		if ((at == pairs || at[-1] == ' ') && strcspn(at, "=") == strlen(key))
			return true;
	return false;
}

bool
ti_operator_changes(const char *key)
{
	bool found = has_key(ENABLE " " DISABLE, key);

	for (size_t i = 0; i < rk_countof(broker_changes); i++)
		found |= has_key(broker_changes[i], key);
	for (int i = 0; i < TI_POOLS; i++)
		found |= has_key(ti_pool_keys[i], key);
	return found;
}

static void
ignore(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

static void
on_altered(struct cl_ask *a, const void *res)
{
	const struct kp_incremental_alter_configs_res *r = res;

	(void)a;
	if (r != NULL && r->responses.len == 1 && rk_err_of_wire(r->responses.at[0].error_code) == RK_INVALID_CONFIG)
		cl_fail(ti.cl, "a valid config is refused: %.*s", r->responses.at[0].error_message.len,
		    r->responses.at[0].error_message.at);
}

static void
alter(int32_t node, int8_t type, const char *resource, const char *pairs)
{
	struct kp_incremental_alter_configs_req_resources_configs configs[CONFIGS_MAX] = { 0 };
	struct kp_incremental_alter_configs_req_resources r = { .resource_name = rk_str_of(resource), .configs.at = configs,
		.resource_type = type };
	struct kp_incremental_alter_configs_req q = { .resources = { &r, 1 } };

	cl_tell(ti.cl, "operator: %s %s", resource, pairs);
	for (const char *at = pairs; *at != '\0'; at += *at == ' ') {
		int32_t name = (int32_t)strcspn(at, "="), len = (int32_t)strcspn(at, " ");
		rk_assert(r.configs.len < CONFIGS_MAX);
		configs[r.configs.len].config_operation = len == name + 1;
		configs[r.configs.len].name = (struct rk_str){ at, name };
		configs[r.configs.len++].value = (struct rk_str){ at + name + 1, len - name - 1 };
		at += len;
	}
	cl_ask(&ti.operator, node, KP_INCREMENTAL_ALTER_CONFIGS, 1, &q, TI_TIMEOUT, on_altered, NULL);
}

/* pairs: "key=value key=value", where an empty value deletes the key. An empty topic name stands for all brokers. */
void
ti_alter(const char *topic, const char *pairs)
{
	alter(cl_some_broker(ti.cl), topic[0] != '\0' ? TOPIC_RESOURCE : BROKER_RESOURCE, topic, pairs);
}

void
ti_unthrottle_moves(int32_t broker)
{
	char id[16];

	snprintf(id, sizeof id, "%d", broker);
	alter(broker - 1, BROKER_RESOURCE, id, "replica.alter.log.dirs.io.max.bytes.per.second=9223372036854775807");
}

/* The final config has every closed segment copied and deleted locally. A mirror's source sets the total retention. */
void
ti_enable(uint32_t topic, bool final)
{
	enum { KEEPS_LOCAL = 7 };
	static const struct {
		const char *local_bytes, *local_ms, *lag;
		bool read_only;
	} choices[] = { { "1", "-2", "0", false }, { "1", "-2", "0", false }, { "0", "-2", "0", false },
		{ "3000", "-2", "0", false }, { "-2", "1500", "0", false }, { "2000", "2500", "-1", false }, { "", "", "", false },
		[KEEPS_LOCAL] = { "-2", "-2", "0", false }, { "-2", "-2", "0", true } };
	int64_t i = final ? 0 : ti_below(rk_countof(choices) - !ti.cl->chaos);
	char text[320];

	if (!final && ti.plan.switches && !ti.topic[topic].was_disabled && ti.cl->seed % 2 == 0)
		i = KEEPS_LOCAL; /* so that the first switch-off may lose nothing */
	int len = snprintf(text, sizeof text, ENABLE, choices[i].read_only ? "true" : "false", choices[i].local_bytes,
	    choices[i].local_ms, choices[i].lag, choices[i].lag);
	if (!cl_mirror)
		snprintf(text + len, sizeof text - (size_t)len, " retention.bytes=%" PRId64 " retention.ms=%" PRId64,
		    ti.plan.retention_bytes, final ? -1 : ti.plan.retention_ms);
	ti_alter(ti.cl->topic[topic].name, text);
}

static void
enable_later(void *topic, bool lost)
{
	if (!lost && ti.cl->chaos)
		ti_enable((uint32_t)((struct ti_topic *)topic - ti.topic), false);
}

void
ti_disable(uint32_t topic)
{
	ti_alter(ti.cl->topic[topic].name, DISABLE);
}

static void
switch_off_and_on(uint32_t topic)
{
	ti_disable(topic);
	cl_after(ti.cl, ti_below(cl_one_of(ti.cl, 50 * MS, 1500 * MS, 3 * SECOND)), enable_later, &ti.topic[topic]);
}

/* A thread count may at most be doubled or halved. */
void
ti_tune_brokers(void)
{
	int64_t i = ti_below(TI_POOLS + rk_countof(broker_changes));
	char text[80];

	if (i < TI_POOLS)
		snprintf(text, sizeof text, "%s=%" PRId64, ti_pool_keys[i], ti.threads[i] << ti_below(2));
	ti_alter("", i < TI_POOLS ? text : broker_changes[i - TI_POOLS]);
	ti.covered[TI_TUNED]++;
}

/* The offset may lie inside a batch. */
static void
delete_records(struct ti_log *l, int64_t offset)
{
	struct kp_delete_records_req_topics_partitions p = { l->part->index, offset };
	struct kp_delete_records_req_topics t = { .name = rk_str_of(l->part->topic->name), .partitions = { &p, 1 } };
	struct kp_delete_records_req q = { .topics = { &t, 1 }, .timeout_ms = REQUEST_TIMEOUT_MS };

	if (p.offset <= l->deleted)
		return;
	cl_tell(ti.cl, "%s: DeleteRecords below %" PRId64, l->name, p.offset);
	l->deleted = p.offset;
	cl_ask(&ti.operator, l->leader - 1, KP_DELETE_RECORDS, 2, &q, TI_TIMEOUT, ignore, NULL);
}

void
ti_ambush(struct ti_log *l, struct cl_node *n, const struct core_partition *p)
{
	if (!ti.cl->chaos || p->tier == NULL || l->leader < 1)
		return;
	if (l->unconfirmed) {
		ti_restore_ambush(l, n, p);
		return;
	}
	if (p->tier->copy != NULL && ti.plan.deletes && ti_percent(2))
		delete_records(l, ti_end(l));
	if (p->tier->rebuild != NULL && ti_percent(12))
		cl_ambush_kill(&ti.cl->node[l->leader - 1], MS);
	if (p->tier->rebuild != NULL && ti_percent(10))
		ti_store_fail(ti_percent(50) ? TI_DOWN : TI_GARBLING, 1u << (n->id - 1), 70, 300 * MS);
	if (p->tier->rebuild != NULL && ti_percent(10))
		cl_ambush_disk(n, ti_percent(50) ? CL_FULL : CL_SYNC_EIO);
}

void
ti_elect_unclean(struct ti_log *l)
{
	struct kp_elect_leaders_req_topic_partitions t = { .topic = rk_str_of(l->part->topic->name),
		.partitions = { &l->part->index, 1 } };
	struct kp_elect_leaders_req q = { .election_type = UNCLEAN_ELECTION, .topic_partitions = { &t, 1 },
		.timeout_ms = REQUEST_TIMEOUT_MS };

	if (!l->unclean_requested)
		cl_tell(ti.cl, "%s: an unclean election is requested", l->name);
	l->unclean_requested = true;
	cl_ask(&ti.operator, cl_some_broker(ti.cl), KP_ELECT_LEADERS, 2, &q, TI_TIMEOUT, ignore, NULL);
}

void
ti_delete_topic(uint32_t topic)
{
	struct kp_delete_topics_req_topics t = { .name = rk_str_of(ti.cl->topic[topic].name) };
	struct kp_delete_topics_req q = { .topics = { &t, 1 }, .timeout_ms = REQUEST_TIMEOUT_MS };

	cl_ask(&ti.operator, cl_some_broker(ti.cl), KP_DELETE_TOPICS, 6, &q, TI_TIMEOUT, ignore, NULL);
}

static void
act(void *arg, bool lost)
{
	struct kp_partition_record r;

	if (lost || !ti.cl->chaos)
		return;
	ti_each_log(l)
		if (ti.plan.unclean && cl_partition_record(ti.cl, l->part, &r) && r.leader < 0)
			ti_elect_unclean(l);
	struct ti_log *l = ti_some_log();
	if (ti.plan.switches && ti_percent(5))
		switch_off_and_on(l->topic);
	else if (ti.plan.deletes && ti_percent(8))
		delete_records(l, ti_percent(10) ? ti_end(l) : ti_below(ti_end(l)));
	else if (ti_percent(6))
		ti_enable(l->topic, false);
	else if (ti_percent(10))
		ti_tune_brokers();
	cl_after(ti.cl, 1 + ti_below(500 * MS), act, arg);
}

void
ti_operator_start(void)
{
	cl_after(ti.cl, 1, act, NULL);
}
