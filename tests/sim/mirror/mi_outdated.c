/* mi_outdated.c - what the source changes during a pause costs no records, whatever crashes meanwhile. See mirror.h. */
#include "protocol/gen/fetch.h"
#include "protocol/gen/offset_commit.h"
#include "protocol/gen/offset_fetch.h"
#include "protocol/gen/sync_mirror.h"
#include "protocol/mirror.h"
#include "src/meta/mirror/behind.h"
#include "src/node/inside.h"
#include "tests/sim/mirror/mirror.h"

#define GROUP "drill"
#define each_node(n, s) for (const struct cl_node *n = (s)->cl->node; n < (s)->cl->node + (s)->cl->nodes; n++)
enum { TOPIC_RESOURCE = 2 };

static void
act(struct mi_site *s, int8_t action)
{
	mi_await(mi_alter(s, MI_MIRROR, action, mi.extra));
}

static void
configure(struct mi_site *s, const char *key, const char *value)
{
	mi_await(mi_extra_configure(s, TOPIC_RESOURCE, mi.extra, key, value));
}

static void
endure_faults(void)
{
	mi_faults_for(sim_below(mi.sim, 4 * SECOND));
	mi_await(!mi.faults || mi_waiting("the faults do not end"));
}

static struct core_partition *
leader(const struct mi_site *s)
{
	struct core_partition *latest = NULL;

	each_node(n, s) {
		struct core_partition *p = core_partition(mi_extra_topic(s, n), 0);
		if (p != NULL && p->leads && (latest == NULL || p->leader_epoch > latest->leader_epoch))
			latest = p;
	}
	return latest;
}

static bool
is_paused(const struct mi_site *s)
{
	each_node(n, s) {
		const struct core_topic *t = mi_extra_topic(s, n);
		if (n->broker && (t == NULL || t->mirror == NULL || t->mirror->state != META_MIRROR_PAUSED))
			return mi_waiting("%s is not paused on node %d", mi.extra, n->id);
	}
	return leader(s) != NULL || mi_waiting("%s has no leader", mi.extra);
}

/* --- tombstones. Simulated files have no dates, so a new leader knows its lag only from the controller's note. */

static bool
has_note(const struct mi_site *s, bool wanted)
{
	each_node(n, s) {
		const struct core_topic *t = mi_extra_topic(s, n);
		struct meta_view v;
		if (!n->broker)
			continue;
		if (t == NULL || t->mirror == NULL)
			return mi_waiting("node %d lacks %s", n->id, mi.extra);
		meta_view_begin(n->node->image, &v);
		int64_t noted_ms = meta_mirror_behind_since_ms(&v, t->mirror, 0);
		/* The shared note stays when the lag ends. */
		bool has = wanted ? noted_ms > 0 && noted_ms < n->w.wall_ms + mi.sim->now_us / MS
		    : meta_mirror_behind_note(&v, t->mirror, 0) > 0;
		meta_view_end(&v);
		if (has != wanted)
			return mi_waiting("the lag of %s is %s noted", mi.extra, has ? "still" : "not");
	}
	return true;
}

/* A leader that is elected during the pause may have no lag to report, so each attempt resumes first. */
static bool
falls_behind(struct mi_site *s)
{
	act(s, KP_MIRROR_RESUME);
	mi_sleep(3 * SECOND);
	act(s, KP_MIRROR_PAUSE);
	mi_sleep(8 * SECOND); /* two syncs of the topics, at the longest interval of cl_config.c */
	return has_note(s, true) && is_paused(s);
}

static bool
all_replicas_lack(struct mi_site *s, int64_t offset)
{
	struct kp_fetch_req_topics_partitions p = { .current_leader_epoch = -1, .fetch_offset = offset,
		.last_fetched_epoch = -1, .log_start_offset = -1, .partition_max_bytes = 1000, .high_watermark = INT64_MAX };
	struct kp_fetch_req_topics t = { .partitions = { &p, 1 } };
	struct kp_fetch_req q;

	kp_defaults(&kp_fetch_req_d, &q);
	q.topics = (typeof(q.topics)){ &t, 1 };
	q.min_bytes = 1;
	q.max_wait_ms = 200;
	each_node(n, s) {
		struct core_topic *topic = mi_extra_topic(s, n);
		if (n->broker && topic == NULL)
			return mi_waiting("node %d lacks %s", n->id, mi.extra);
		if (core_partition(topic, 0) == NULL)
			continue;
		t.topic_id = topic->id;
		const struct kp_fetch_res *r = mi_call(s, n->id - 1, KP_FETCH, &q);
		const struct kp_fetch_res_responses_partitions *got = r == NULL || r->responses.len != 1 ? NULL
		    : r->responses.at->partitions.at;
		if (got == NULL || got->records.len < KP_BATCH_HEAD
		    || (kp_batch_base(got->records.at) <= offset && kp_batch_count(got->records.at) > 0))
			return mi_waiting("node %d does not compact %s", n->id, mi.extra);
	}
	return true;
}

static bool
meets_gap(struct mi_site *s, int64_t gap, bool purged)
{
	act(s, KP_MIRROR_RESUME);
	struct core_partition *p = leader(s);
	bool failed = p != NULL && p->topic->mirror->lagged, crossed = p != NULL && p->high > gap;

	if (purged ? crossed : failed)
		cl_fail(s->cl, "%s %s", mi.extra, purged ? "is copied past purged tombstones" : "fails, but nothing was purged");
	return failed || crossed || mi_waiting("%s neither fails nor continues", mi.extra);
}

/* Without a purge, the low delete.retention.ms is from before the topic was compacted. */
static void
compact_during_pause(struct mi_site *s, bool purged)
{
	int64_t gap = 0;

	mi_await(mi_extra_create(s->peer, purged ? "cleanup.policy" : "delete.retention.ms", purged ? "compact" : "1"));
	configure(s->peer, "segment.ms", "1");
	configure(s->peer, "min.compaction.lag.ms", "0");
	configure(s->peer, "min.cleanable.dirty.ratio", "0");
	act(s, KP_MIRROR_START);
	mi_await(mi_extra_produce(s->peer));
	mi_await(mi_extra_has_record(s) && !mi.faults);
	if (!purged)
		act(s, KP_MIRROR_PAUSE);
	mi_await(purged ? falls_behind(s) : is_paused(s));
	if (!mi_failed())
		gap = core_end(leader(s));
	if (purged)
		configure(s->peer, "delete.retention.ms", "1");
	configure(s->peer, "delete.retention.ms", "3600000");
	configure(s->peer, "cleanup.policy", "compact");
	endure_faults();
	mi_await(mi_extra_produce(s->peer) && all_replicas_lack(s->peer, gap));
	mi_await(meets_gap(s, gap, purged));
	if (purged) {
		endure_faults();
		mi_await(meets_gap(s, gap, true));
		mi_await(has_note(s, false) || (act(s, KP_MIRROR_RECOVER), mi_sleep(8 * SECOND), has_note(s, false)));
	}
	mi.covered[purged ? MI_PURGED : MI_CONVERTED]++;
}

/* --- a failover with an outdated retention */

static bool
is_confirmed(const struct mi_site *s)
{
	struct core_partition *p = leader(s);

	return (p != NULL && !p->topic->mirror->unconfirmed && core_start(p) > 0)
	    || mi_waiting("the confirmed retention of %s does not apply", mi.extra);
}

static void
stop_during_pause(struct mi_site *s)
{
	mi_await(mi_extra_create(s->peer, "retention.ms", "1"));
	act(s, KP_MIRROR_START);
	mi_await(mi_extra_has_retention(s, 1));
	act(s, KP_MIRROR_PAUSE);
	mi_await(!mi.faults && is_paused(s));
	configure(s->peer, "retention.ms", "-1");
	mi_await(mi_extra_has_retention(s->peer, -1));
	mi_faults_for(sim_below(mi.sim, 2 * SECOND));
	act(s, KP_MIRROR_STOP);
	mi_await(mi_extra_produce(s));
	endure_faults();
	mi_sleep(3 * SECOND);
	mi_await(mi_extra_has_record(s));
	mi_faults_for(sim_below(mi.sim, 2 * SECOND));
	if (mi_percent(50))
		act(s, KP_MIRROR_CONFIRM);
	else
		configure(s->peer, "retention.ms", "1");
	mi_await(is_confirmed(s));
	mi.covered[MI_UNCONFIRMED]++;
}

/* --- an offset in records that an undone stop drops */

static bool
commit(struct mi_site *s)
{
	const struct core_partition *at = leader(s);
	struct kp_offset_commit_req q;

	if (at == NULL)
		return mi_waiting("%s has no leader", mi.extra);
	struct kp_offset_commit_req_topics_partitions p = { 0, 1, -1, rk_lit("") };
	struct kp_offset_commit_req_topics t = { .topic_id = at->topic->id, .partitions = { &p, 1 } };
	kp_defaults(&kp_offset_commit_req_d, &q);
	q.group_id = rk_lit(GROUP);
	q.topics = (typeof(q.topics)){ &t, 1 };
	const struct kp_offset_commit_res *r = mi_extra_call(s, q.group_id, KP_OFFSET_COMMIT, &q);
	return (r != NULL && r->topics.at->partitions.at->error_code == 0) || mi_waiting("group " GROUP " cannot commit");
}

static void
undo(struct mi_site *s)
{
	struct rk_str name = rk_str_of(mi.extra);
	struct kp_sync_mirror_req_announced all = { .records = INT64_MAX, .older_records = INT64_MAX };

	for (const struct cl_node *n = s->cl->node; n < s->cl->node + s->cl->nodes; n++)
		if (mi_extra_topic(s, n) != NULL)
			all.topic_id = mi_extra_topic(s, n)->id;
	act(s, KP_MIRROR_START);
	for (int round = 0; round < 2; round++) /* the first makes the topic read-only */
		(void)mi_call(s, s->mirror_coordinator, KP_SYNC_MIRROR, &(struct kp_sync_mirror_req){ .mirror = rk_lit(MI_MIRROR),
		    .mode = KP_SYNC_FAIL_BACK, .patterns = { &name, 1 }, .undo_stop = true, .accept_loss = true,
		    .announced = { &all, 1 }, .timeout_ms = 5000 });
}

/* The mirror's requests then wait for a restarting broker, which has lost its groups when it responds. */
static void
restart_others(struct mi_site *s)
{
	for (int32_t i = 0; i < (int32_t)s->cl->nodes; i++)
		if (i != s->mirror_coordinator)
			mi_take_down(&s->cl->node[i], mi.sim->now_us + (s->cl->node[i].broker ? 0 : 3 * SECOND));
}

static bool
undo_lowers_offset(struct mi_site *s)
{
	struct kp_offset_fetch_req_groups g = { .group_id = rk_lit(GROUP), .member_id = RK_STR_NULL, .member_epoch = -1,
		.topics.len = -1 };

	undo(s);
	const struct kp_offset_fetch_res *r = mi_extra_call(s, g.group_id, KP_OFFSET_FETCH,
	    &(struct kp_offset_fetch_req){ .groups = { &g, 1 } });
	return (r != NULL && r->groups.at->topics.len == 1 && r->groups.at->topics.at->partitions.at->committed_offset == 0)
	    || mi_waiting("the offset of group " GROUP " does not return to the divergence");
}

static void
drill(struct mi_site *s)
{
	mi_await(mi_extra_create(s->peer, "retention.ms", "-1"));
	act(s, KP_MIRROR_START);
	mi_await(mi_extra_has_retention(s, -1) && !mi.faults);
	act(s, KP_MIRROR_STOP);
	mi_await(mi_extra_produce(s));
	mi_await(commit(s));
	mi_await(mi_extra_produce(s->peer));
	mi_faults_for(sim_below(mi.sim, 4 * SECOND));
	if (mi_percent(85)) {
		undo(s);
		restart_others(s);
	}
	mi_await(undo_lowers_offset(s));
	mi.covered[MI_LOWERED]++;
}

void
mi_outdated(struct mi_site *s)
{
	int64_t which = sim_below(mi.sim, 4);

	mi.extra = "e1";
	if (which < 2)
		compact_during_pause(s, which == 0);
	else if (which == 2)
		stop_during_pause(s);
	else
		drill(s);
}
