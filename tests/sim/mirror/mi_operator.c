/* mi_operator.c - the operator's requests, as rookery-cluster-mirrors sends them. See mirror.h. */
#include "protocol/gen/alter_mirror.h"
#include "protocol/gen/create_partitions.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/describe_mirrors.h"
#include "protocol/gen/elect_leaders.h"
#include "protocol/gen/sync_mirror.h"
#include "protocol/mirror.h"
#include "tests/sim/mirror/mirror.h"

enum { REQUEST_TIMEOUT_MS = 5000, UNCLEAN_ELECTION = 1 };
#define TEXT(s) (int)rk_max((s).len, 0), (s).len > 0 ? (s).at : ""

static struct {
	bool pending;
	void *response;
} current;

/* The response borrows from its frame, so it is encoded and decoded again. */
static void
keep_response(struct cl_ask *a, const void *res)
{
	const struct kp_desc *d = kp_api(a->key)->res;
	struct rk_out out;

	current.pending = false;
	if (res == NULL) {
		cl_tell(a->conn->who->cl, "operator: no response to %s from node %d", kp_api(a->key)->name, a->node + 1);
		return;
	}
	rk_arena_reset(&mi.response);
	rk_out_init(&out, &mi.response);
	kp_write(d, a->version, res, &out);
	struct rk_str bytes = rk_out_flat(&out, &mi.response);
	current.response = rk_arena_get(&mi.response, 1, kp_desc_size(d));
	rk_assert(kp_read(d, a->version, bytes.at, (uint32_t)bytes.len, &mi.response, current.response, NULL) == RK_OK);
}

/* Like a client, the operator moves on from a broker that does not respond. */
static int32_t
some_broker(const struct mi_site *s)
{
	int32_t node;

	do
		node = cl_some_broker(s->cl);
	while (&s->cl->node[node] == s->unresponsive && s->cl->plan.brokers > 1);
	return node;
}

/* Node -1 is any broker. NULL: there was no response. */
const void *
mi_call(struct mi_site *s, int32_t node, int16_t key, const void *request)
{
	if (mi_failed())
		return NULL;
	current.pending = true;
	current.response = NULL;
	node = node < 0 ? some_broker(s) : node;
	cl_ask(&s->operator, node, key, kp_api(key)->max, request, key == KP_DESCRIBE_MIRRORS ? SECOND : MI_TIMEOUT,
	    keep_response, NULL);
	while (current.pending && mi_step(INT64_MAX))
		continue;
	s->unresponsive = current.response == NULL ? &s->cl->node[node] : NULL;
	if (current.response == NULL && key != KP_DESCRIBE_MIRRORS)
		mi_waiting("%s%s gets no response", s->cl->label, kp_api(key)->name);
	return current.response;
}

static bool
succeeded(struct mi_site *s, const char *what, int16_t code, struct rk_str message)
{
	mi_waiting("%s: %s %.*s", what, rk_err_name(rk_err_of_wire(code)), TEXT(message));
	cl_tell(s->cl, "operator: %s", mi.why);
	return code == 0;
}

static struct rk_str
number(int64_t n)
{
	return rk_arena_print(&mi.arena, "%" PRId64, n);
}

static struct rk_str
boolean(bool b)
{
	return rk_str_of(b ? "true" : "false");
}

/* -1: not one of the checked topics. */
static int32_t
topic_named(const struct mi_site *s, struct rk_str name)
{
	for (uint32_t t = 0; t < mi.plan.topics; t++)
		if (rk_str_is(name, s->cl->topic[t].name))
			return (int32_t)t;
	return -1;
}

/* --- topics */

bool
mi_create_topic(struct mi_site *s, uint32_t topic)
{
	const struct cl_plan *p = &s->cl->plan;
	struct kp_create_topics_req_topics_configs configs[] = {
		{ rk_lit("internal.segment.bytes"), number(p->segment_bytes) },
		{ rk_lit("segment.ms"), number(mi.plan.compacts || mi_percent(40) ? 2000 : 3600000) },
		{ rk_lit("write.caching"), boolean(p->caching) },
		{ rk_lit("cleanup.policy"), rk_str_of(s->cl->topic[topic].compacted ? "compact,delete" : "delete") },
		{ rk_lit("min.compaction.lag.ms"), rk_lit("0") },
		{ rk_lit("min.cleanable.dirty.ratio"), rk_lit("0.01") },
	};
	struct kp_create_topics_req_topics t = { .name = rk_str_of(s->cl->topic[topic].name),
		.num_partitions = s->index == 0 || mi_percent(70) ? (int32_t)p->parts : 1, .replication_factor = p->factor,
		.configs = { configs, rk_countof(configs) } };
	struct kp_create_topics_req q = { .topics = { &t, 1 }, .timeout_ms = REQUEST_TIMEOUT_MS };
	const struct kp_create_topics_res *r = mi_call(s, -1, KP_CREATE_TOPICS, &q);

	return r != NULL && (succeeded(s, "CreateTopics", r->topics.at[0].error_code, r->topics.at[0].error_message)
	    || rk_err_of_wire(r->topics.at[0].error_code) == RK_TOPIC_ALREADY_EXISTS);
}

bool
mi_match_partitions(struct mi_site *s)
{
	for (uint32_t i = 0; i < mi.plan.topics; i++) {
		struct kp_create_partitions_req_topics t = { .name = rk_str_of(s->cl->topic[i].name),
			.count = s->peer->cl->topic[i].parts, .assignments.len = -1 };
		struct kp_create_partitions_req q = { .topics = { &t, 1 }, .timeout_ms = REQUEST_TIMEOUT_MS };
		if (t.count > s->cl->topic[i].parts && mi_is_mirrored(i)) {
			(void)mi_call(s, -1, KP_CREATE_PARTITIONS, &q);
			return mi_waiting("%s%s does not grow", s->cl->label, s->cl->topic[i].name);
		}
	}
	return true;
}

bool
mi_elect_unclean(struct mi_log *l)
{
	struct kp_elect_leaders_req_topic_partitions t = { .topic = rk_str_of(l->part->topic->name),
		.partitions = { &l->part->index, 1 } };
	struct kp_elect_leaders_req q = { .election_type = UNCLEAN_ELECTION, .topic_partitions = { &t, 1 },
		.timeout_ms = REQUEST_TIMEOUT_MS };
	const struct kp_elect_leaders_res *r = mi_call(l->site, -1, KP_ELECT_LEADERS, &q);

	return r != NULL && r->replica_election_results.len == 1 && succeeded(l->site, "ElectLeaders",
	    r->replica_election_results.at[0].partition_result.at[0].error_code, RK_STR_NULL);
}

/* --- AlterMirror */

static bool
alter(struct mi_site *s, struct kp_alter_mirror_req *q)
{
	static const char *const actions[] = { NULL, "create", "alter", "delete", "start", "stop", "pause", "resume",
		"recover", "confirm" };

	q->topic_ids.len = -1;
	cl_tell(s->cl, "operator: sends %s", actions[q->action]);
	const struct kp_alter_mirror_res *r = mi_call(s, -1, KP_ALTER_MIRROR, q);
	for (int32_t i = 0; r != NULL && q->action == KP_MIRROR_STOP && i < r->topics.len; i++) {
		int32_t topic = topic_named(s, r->topics.at[i].name);
		if (topic >= 0)
			s->boundary[topic] = r->topics.at[i].boundary_epoch;
	}
	return r != NULL && succeeded(s, actions[q->action], r->error_code, r->error_message);
}

static const struct kp_describe_mirrors_res_mirrors *
describe(struct mi_site *s, const char *name)
{
	struct kp_describe_mirrors_req q = { .mirror = rk_str_of(name), .topics.len = -1, .include_partitions = true };
	const struct kp_describe_mirrors_res *r = mi_call(s, -1, KP_DESCRIBE_MIRRORS, &q);

	return r != NULL && r->error_code == 0 && r->mirrors.len == 1 ? &r->mirrors.at[0] : NULL;
}

static struct rk_str
bootstrap_servers(const struct cl *cl)
{
	struct rk_str list = rk_lit("");

	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n->broker)
			list = rk_arena_print(&mi.arena, "%.*s%s%s:9092", TEXT(list), list.len > 0 ? "," : "", n->host);
	return list;
}

static struct kp_alter_mirror_req_configs
tuning(struct cl *cl, int64_t which)
{
	static const struct {
		const char *name;
		int64_t a, b, c;
	} keys[] = {
		{ "fetch.max.bytes", 1, 1024, 1 << 20 },
		{ "fetch.response.max.bytes", 1024, 4096, 1 << 20 },
		{ "throttled.rate", 10000, INT64_MAX, INT64_MAX },
		{ "fetch.wait.max.ms", 300, 500, 1000 },
		{ "fetch.backoff.ms", 100, 300, 1000 },
		{ "request.timeout.ms", 3000, 5000, 15000 },
		{ "sync.group.offsets.interval.ms", 500, 1500, 3000 },
	};

	which = which < 0 ? sim_below(mi.sim, rk_countof(keys)) : which;
	return (struct kp_alter_mirror_req_configs){ rk_str_of(keys[which].name),
		number(cl_one_of(cl, keys[which].a, keys[which].b, keys[which].c)) };
}

bool
mi_create_mirror(struct mi_site *s, const char *name)
{
	enum { FIXED = 5, TUNED = 7 };
	bool checked = strcmp(name, MI_MIRROR) == 0;
	struct kp_alter_mirror_req_configs configs[FIXED + TUNED + MI_SCOPE_CONFIGS] = {
		{ rk_lit("bootstrap.servers"), bootstrap_servers(s->peer->cl) },
		{ rk_lit("topic.prefix"), rk_str_of(mi.plan.prefix && checked ? "a." : "") },
		{ rk_lit("replication.factor"), number(s->cl->plan.factor) },
		{ rk_lit("sync.log.start.enabled"), boolean(mi.plan.follows_start) },
		{ rk_lit("mirror.unclean.leader.election.enable"), boolean(mi.plan.follows_unclean) },
	};
	struct kp_alter_mirror_req q = { .mirror = rk_str_of(name), .action = KP_MIRROR_CREATE,
		.configs = { configs, FIXED + TUNED + (checked ? mi_scope_configs(s, configs + FIXED + TUNED) : 0) } };

	for (int64_t i = 0; i < TUNED; i++)
		configs[FIXED + i] = tuning(s->cl, i);
	return alter(s, &q) || describe(s, name) != NULL;
}

bool
mi_retune(struct mi_site *s)
{
	struct kp_alter_mirror_req_configs config = tuning(s->cl, -1);

	return alter(s, &(struct kp_alter_mirror_req){ .mirror = rk_lit(MI_MIRROR), .action = KP_MIRROR_ALTER,
	    .configs = { &config, 1 } });
}

bool
mi_alter(struct mi_site *s, const char *name, int8_t action, const char *text)
{
	struct rk_str pattern = rk_str_of(text);

	return alter(s, &(struct kp_alter_mirror_req){ .mirror = rk_str_of(name), .action = action,
	    .patterns = { &pattern, 1 }, .accept_loss = action == KP_MIRROR_RECOVER });
}

/* --- SyncMirror */

bool
mi_sync(struct mi_site *s, int8_t mode, int8_t verdict)
{
	struct rk_str pattern = rk_lit(MI_PATTERN);
	struct kp_sync_mirror_req q = { .mirror = rk_lit(MI_MIRROR), .mode = mode, .patterns = { &pattern, 1 },
		.timeout_ms = REQUEST_TIMEOUT_MS };
	uint32_t count = 0;

	mi_switch_options(s, &q);
	const struct kp_sync_mirror_res *r = mi_call(s, s->mirror_coordinator, KP_SYNC_MIRROR, &q);
	if (r == NULL || !succeeded(s, "sync", r->error_code, r->error_message))
		return false;
	for (int32_t i = 0; i < r->problems.len; i++)
		cl_tell(s->cl, "operator: problem %d: %.*s", r->problems.at[i].kind, TEXT(r->problems.at[i].message));
	for (int32_t i = 0; i < r->topics.len; i++) {
		const struct kp_sync_mirror_res_topics *t = &r->topics.at[i];
		int32_t topic = topic_named(s, t->name);
		cl_tell(s->cl, "operator: %.*s: verdict %d, %" PRId64 " records %.*s", TEXT(t->name), t->verdict, t->records,
		    TEXT(t->message));
		if (topic < 0 || !mi_is_mirrored((uint32_t)topic))
			continue;
		bool ready = mi_switch_verdict(s, mode, (uint32_t)topic, t);
		if ((t->verdict == verdict || (mode == KP_SYNC_PLAN && t->verdict == KP_VERDICT_MIRRORED)) && ready)
			count++;
		else
			mi_waiting("SyncMirror %d: %.*s has verdict %d: %.*s", mode, TEXT(t->name), t->verdict, TEXT(t->message));
	}
	if (r->source_cluster_id.len < 0) /* the command fails too */
		return mi_waiting("SyncMirror %d: the source is not available", mode);
	return count == mi.plan.topics - mi.not_adopted;
}

/* --- DescribeMirrors */

/* It has deleted records that were not copied, or all that two diverged logs have in common. */
static bool
source_deleted_too_much(const struct mi_log *l, int64_t end)
{
	uint32_t i = l->peer->count;

	if (l->site->index == 1 && mi.plan.follows_start && !mi.plan.unclean) /* it must skip the gap by itself */
		return false;
	if (l->peer->part->deleted > end)
		return true;
	while (i > 0 && !(mi_has(l, l->peer->path[i - 1]) && l->peer->path[i - 1]->held[l->site->index]))
		i--;
	bool diverged = l->count > 0 && !mi_has(l->peer, l->path[l->count - 1]);
	return (l->may_truncate || diverged)
	    && (l->may_skip || l->peer->part->deleted >= (i > 0 ? l->peer->path[i - 1]->end : 1));
}

static bool
may_hide_history(const struct mi_log *l, int64_t end)
{
	return (!mi.plan.follows_start || l->site->index == 0) && end <= l->peer->part->deleted
	    && (l->peer->unclean || l->peer->site->era > 0);
}

/* The operator knows that the source had all records of the topic. */
static bool
confirms_history(const struct mi_site *s, int32_t topic)
{
	bool asked = false;

	for (const struct mi_log *l = s->log[topic]; l < s->log[topic] + MI_PARTS; l++) {
		if (l->warned_end > mi_end(l) || (l->count > 0 && !mi_has(l->peer, l->path[l->count - 1])))
			return false;
		asked |= l->warned_end > 0;
	}
	return asked && mi_percent(80);
}

/* True if the partition needs a recovery. */
static bool
check_partition(struct mi_log *l, const struct kp_describe_mirrors_res_mirrors_topics_partitions *p)
{
	if (p->problem.len > 0 || cl_say_all)
		cl_tell(l->site->cl, "%s: %.*s at %" PRId64 " in epoch %d: %.*s %.*s", l->name, TEXT(p->state), p->log_end_offset,
		    p->leader_epoch, TEXT(p->problem), TEXT(p->message));
	l->reported_stopped |= rk_str_is(p->state, "STOPPED") && p->leader_epoch >= l->site->boundary[l->topic];
	if (p->source_offset > rk_max(l->peer->highest, p->log_end_offset) && p->source_offset > l->highest)
		mi_fail(l, "the source's end is reported as %" PRId64 ", but is %" PRId64, p->source_offset, l->peer->highest);
	if (rk_str_is(p->problem, "corrupt_batch") && l->peer->part->damaged_on == 0 && !mi.garbled)
		mi_fail(l, "corrupt_batch without its cause: %.*s", TEXT(p->message));
	mi.covered[MI_CORRUPT] += rk_str_is(p->problem, "corrupt_batch");
	if (!rk_str_is(p->state, "FAILED"))
		return false;
	if (rk_str_is(p->problem, "diverged") && l->part->topic->compacted && (l->peer->cut_epoch >= 0 || l->mirror_epoch > 0)
	    && strstr(rk_arena_str(&mi.response, p->message).at, "cannot be truncated") != NULL)
		mi.covered[MI_NOT_TRUNCATED]++;
	else if (rk_str_is(p->problem, "diverged") && l->peer->unclean && l->peer->cut_epoch >= 0)
		mi.covered[MI_DIVERGED]++;
	else if (rk_str_is(p->problem, "retention_passed") && source_deleted_too_much(l, p->log_end_offset))
		mi.covered[MI_RETENTION]++, l->passed_end = p->log_end_offset;
	else if (rk_str_is(p->problem, "history_unknown") && may_hide_history(l, p->log_end_offset))
		mi.covered[MI_INCOMPARABLE]++, l->warned_end = p->log_end_offset;
	else
		mi_fail(l, "%.*s without its cause: %.*s", TEXT(p->problem), TEXT(p->message));
	return true;
}

void
mi_monitor(struct mi_site *s)
{
	const struct kp_describe_mirrors_res_mirrors *m = describe(s, MI_MIRROR);
	int32_t failed = -1;
	bool paused = false;

	if (m == NULL)
		return;
	s->mirror_coordinator = rk_max(m->coordinator_id - 1, -1);
	for (int32_t i = 0; i < m->topics.len; i++) {
		const struct kp_describe_mirrors_res_mirrors_topics *t = &m->topics.at[i];
		int32_t topic = topic_named(s, t->name);
		if (topic < 0 || rk_str_is(t->state, "PENDING"))
			continue;
		if (!mi_is_mirrored((uint32_t)topic))
			mi_fail(&s->log[topic][0], "a topic with records of its own was adopted");
		s->confirmed[topic] = true;
		paused |= rk_str_is(t->state, "PAUSED");
		for (int32_t k = 0; k < t->partitions.len; k++)
			if (check_partition(&s->log[topic][t->partitions.at[k].partition_index], &t->partitions.at[k]))
				failed = topic;
	}
	if (paused && mi.resume && s->mirrors) /* also after a pause request that arrived late */
		(void)mi_alter(s, MI_MIRROR, KP_MIRROR_RESUME, MI_PATTERN);
	if (failed >= 0 && s->mirrors && confirms_history(s, failed)) {
		struct rk_str name = rk_str_of(s->peer->cl->topic[failed].name);
		(void)alter(s, &(struct kp_alter_mirror_req){ .mirror = rk_lit(MI_MIRROR), .action = KP_MIRROR_RECOVER,
		    .patterns = { &name, 1 } });
	} else if (failed >= 0 && s->mirrors && mi_percent(50)) {
		for (int32_t i = 0; i < MI_PARTS; i++)
			mi_accept_loss(&s->log[failed][i]);
		mi.covered[MI_RECOVER] += mi_alter(s, MI_MIRROR, KP_MIRROR_RECOVER, s->peer->cl->topic[failed].name);
	}
}
