/* cl_stall.c - see cl_stall.h. */
#include "tests/sim/cluster/cl_stall.h"
#include "tests/sim/cluster/cl_ambush.h"
#include "tests/sim/cluster/cl_load.h"
#include "tests/sim/cluster/cl_progress.h"

enum { HALF = 500000, FOREVER = 1000 * SECOND };

static const char *const channel_name[CL_CHANNELS] = { "AlterPartition requests", "metadata fetches", "heartbeats",
	"replica fetches", "other requests" };

static void
stall_pair(struct cl *cl, uint64_t pair, struct sim_stall how)
{
	how.pair = pair;
	if (pair != 0)
		sim_net_stall(cl->net, &how);
}

static void
announce(struct cl *cl, int32_t node, const char *what, const char *scope, const struct sim_stall *how)
{
	cl->stalls->until_us = rk_max(cl->stalls->until_us, how->until_us);
	cl_tell(cl, "node %d: %s %s on %s for %" PRId64 " ms (%s)", node, what,
	    how->delay_us == FOREVER ? "stall" : "are late", scope, (how->until_us - cl->sim->now_us) / MS,
	    !how->responses ? "outbound" : how->requests ? "both ways" : "inbound");
}

/* The rule replaces the one that ends first. */
static void
add_rule(struct cl *cl, int32_t node, enum cl_channel channel, struct sim_stall how)
{
	struct cl_stalls *s = cl->stalls;
	struct cl_stall_rule *oldest = s->rule;

	for (struct cl_stall_rule *r = s->rule; r < s->rule + CL_STALL_RULES; r++)
		if (r->how.until_us < oldest->how.until_us)
			oldest = r;
	*oldest = (struct cl_stall_rule){ node, channel, how };
	for (uint32_t to = 0; to <= cl->nodes; to++)
		stall_pair(cl, s->pair[node - 1][channel][to], how);
}

/* A new connection does not help. */
static void
stall_channel(struct cl *cl, int32_t node, enum cl_channel channel, struct sim_stall how)
{
	announce(cl, node, channel_name[channel], "every connection", &how);
	add_rule(cl, node, channel, how);
	if (channel == CL_METADATA_FETCH)
		cl->stalls->stale_until_us[node - 1] = how.until_us;
}

void
cl_stall_on_request(struct cl *cl, uint64_t pair, int32_t from, int32_t to, enum cl_channel channel)
{
	struct cl_stalls *s = cl->stalls;

	if (s->pair[from - 1][channel][to] == pair)
		return;
	s->pair[from - 1][channel][to] = pair;
	for (const struct cl_stall_rule *r = s->rule; r < s->rule + CL_STALL_RULES; r++)
		if (r->node == from && r->channel == channel && r->how.until_us > cl->sim->now_us)
			stall_pair(cl, pair, r->how);
}

/* --- at any moment */

static struct sim_stall
outbound(struct cl *cl, int64_t us)
{
	return (struct sim_stall){ .requests = true, .until_us = cl->sim->now_us + us, .delay_us = FOREVER };
}

static struct sim_stall
inbound(struct cl *cl, int64_t us)
{
	return (struct sim_stall){ .responses = true, .until_us = cl->sim->now_us + us, .delay_us = FOREVER };
}

static struct sim_stall
some_stall(struct cl *cl)
{
	struct sim_stall how = outbound(cl, 100 * MS + sim_below(cl->sim, cl_one_of(cl, SECOND, 4 * SECOND, 10 * SECOND)));
	int64_t direction = sim_below(cl->sim, 3);

	how.requests = direction != 0;
	how.responses = direction != 1;
	if (sim_chance(cl->sim, 300000))
		how.delay_us = cl_one_of(cl, 50 * MS, 300 * MS, 900 * MS);
	return how;
}

static void
stall_producer(struct cl *cl)
{
	struct cl_producer *p = &cl->producer[sim_below(cl->sim, cl->plan.producers)];
	int32_t node = cl_some_broker(cl);
	struct sim_stall how = some_stall(cl);

	if (sim_chance(cl->sim, 300000)) /* beyond the producer's timeout */
		how.until_us += 20 * SECOND;
	cl_tell(cl, "producer %u: its connection to node %d stalls for %" PRId64 " ms", p->number, node + 1,
	    (how.until_us - cl->sim->now_us) / MS);
	stall_pair(cl, sim_client_pair(&p->client.conn[node].c), how);
}

void
cl_stall(struct cl *cl)
{
	static const enum cl_channel mix[] = { CL_ALTER_PARTITION, CL_METADATA_FETCH, CL_METADATA_FETCH, CL_HEARTBEAT,
		CL_REPLICA_FETCH, CL_REPLICA_FETCH, CL_REPLICA_FETCH, CL_OTHER_REQUESTS };
	enum cl_channel channel = mix[sim_below(cl->sim, rk_countof(mix))];
	bool any_node = channel == CL_METADATA_FETCH || channel == CL_OTHER_REQUESTS;
	int32_t node = 1 + (any_node ? (int32_t)sim_below(cl->sim, cl->nodes) : cl_some_broker(cl));
	struct sim_stall how = some_stall(cl);
	uint64_t chosen = 0;
	int64_t seen = 0;

	if (channel == CL_REPLICA_FETCH && cl->plan.lag_ms <= 5000 && sim_chance(cl->sim, 600000)) /* it leaves the ISR */
		how = outbound(cl, cl->plan.lag_ms * MS * 3 / 2 + sim_below(cl->sim, 2 * SECOND));
	if (cl->plan.producers > 0 && sim_chance(cl->sim, 100000)) {
		stall_producer(cl);
		return;
	}
	for (uint32_t to = 0; to <= cl->nodes; to++)
		if (cl->stalls->pair[node - 1][channel][to] != 0 && sim_below(cl->sim, ++seen) == 0)
			chosen = cl->stalls->pair[node - 1][channel][to];
	if (chosen == 0 || sim_chance(cl->sim, HALF)) {
		stall_channel(cl, node, channel, how);
		return;
	}
	announce(cl, node, channel_name[channel], "one connection", &how);
	stall_pair(cl, chosen, how);
}

/* --- during an ISR change, which lasts only milliseconds and which a fault at a random moment would rarely hit */

static int64_t
percent_of_session(struct cl *cl, int64_t from, int64_t to)
{
	return (int64_t)cl->plan.session_ms * MS / 100 * (from + sim_below(cl->sim, to - from));
}

/* Usually the race gets the time to play out. Otherwise other faults go on, or end in the middle of it. */
static void
await_race(struct cl *cl, int32_t joiner, int64_t until_us)
{
	struct cl_stalls *s = cl->stalls;
	int64_t now_us = cl->sim->now_us;

	s->joiner = &cl->node[joiner - 1];
	s->next_aimed_us = until_us + SECOND;
	if (sim_chance(cl->sim, 250000))
		return;
	s->quiet_until_us = until_us;
	if (cl->plan.down_phase && s->faults_end_us - now_us < cl->plan.chaos_us * 3 / 4 && sim_chance(cl->sim, 700000))
		s->faults_end_us = now_us + (until_us - now_us) * (45 + sim_below(cl->sim, 25)) / 100; /* see cl_progress_heal */
	else
		s->faults_end_us = rk_max(s->faults_end_us, until_us + 200 * MS);
}

/* The controller fences and unfences the joiner. The leader's retries arrive in between, and its first request last. */
static void
race_with_fencing(struct cl *cl, uint64_t pair, int32_t leader, int32_t joiner)
{
	struct sim_stall first = outbound(cl, percent_of_session(cl, 190, 260));

	stall_channel(cl, leader, CL_ALTER_PARTITION, outbound(cl, percent_of_session(cl, 95, 125)));
	announce(cl, leader, channel_name[CL_ALTER_PARTITION], "one connection", &first);
	stall_pair(cl, pair, first);
	stall_channel(cl, joiner, CL_HEARTBEAT, outbound(cl, percent_of_session(cl, 130, 180)));
	if (sim_chance(cl->sim, 850000))
		stall_channel(cl, joiner, CL_REPLICA_FETCH, outbound(cl, percent_of_session(cl, 230, 320)));
	await_race(cl, joiner, first.until_us);
}

/* The joiner falls behind again. Then the leader gets the metadata that it has missed, and then its request arrives. */
static void
race_with_metadata(struct cl *cl, int32_t leader, int32_t joiner)
{
	int64_t metadata_us = rk_min(cl->plan.lag_ms, 5000) * MS + sim_below(cl->sim, SECOND);
	int64_t request_us = metadata_us + sim_below(cl->sim, 2 * SECOND);

	stall_channel(cl, leader, CL_METADATA_FETCH, inbound(cl, metadata_us));
	stall_channel(cl, leader, CL_ALTER_PARTITION, outbound(cl, request_us));
	stall_channel(cl, joiner, CL_REPLICA_FETCH, outbound(cl, request_us + sim_below(cl->sim, SECOND)));
	await_race(cl, joiner, cl->sim->now_us + request_us);
}

static void
kill_joiner(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (lost || n->state != CL_UP || !n->cl->chaos)
		return;
	cl_node_die(n, cl_node_may_reboot(n));
	cl_restart_within(n, 500 * MS);
}

/* The joiner returns with a new broker epoch before the request arrives. */
static void
race_with_restart(struct cl *cl, int32_t leader, int32_t joiner)
{
	struct sim_stall how = outbound(cl, 2 * SECOND + sim_below(cl->sim, 3 * SECOND));

	stall_channel(cl, leader, CL_ALTER_PARTITION, how);
	cl_after(cl, sim_below(cl->sim, 300 * MS), kill_joiner, &cl->node[joiner - 1]);
	await_race(cl, joiner, how.until_us);
}

static void
disturb(struct cl *cl, uint64_t pair, int32_t leader, int32_t joiner)
{
	if (sim_chance(cl->sim, 300000)) {
		struct sim_stall how = some_stall(cl);
		announce(cl, leader, channel_name[CL_ALTER_PARTITION], "one connection", &how);
		stall_pair(cl, pair, how);
	}
	if (sim_chance(cl->sim, 750000))
		stall_channel(cl, leader, CL_METADATA_FETCH, inbound(cl, sim_below(cl->sim, 5 * SECOND)));
	if (joiner > 0 && sim_chance(cl->sim, HALF))
		stall_channel(cl, joiner, CL_REPLICA_FETCH, some_stall(cl));
}

/* A former leader suspends its partitions as soon as it sees that a follower has left (lease.h). */
static void
hide_followers(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (lost || !n->cl->chaos)
		return;
	struct sim_stall how = outbound(n->cl, 2 * SECOND);
	announce(n->cl, n->id, "its followers' fetches", "one connection each", &how);
	for (uint32_t i = 0; i < n->cl->nodes; i++)
		stall_pair(n->cl, n->cl->stalls->pair[i][CL_REPLICA_FETCH][n->id], how);
}

/* The coordinator is fenced without learning of it, and its markers arrive soon after those of its successor. */
void
cl_stall_on_markers(struct cl *cl, uint64_t pair, int32_t coordinator)
{
	struct cl_stalls *s = cl->stalls;

	if (!cl_aim || cl_mirror || cl_tier || !cl->chaos || cl->sim->now_us < s->next_aimed_us)
		return;
	int64_t session_us = cl->plan.session_ms * MS, markers_us = session_us + 300 * MS + sim_below(cl->sim, 500 * MS);
	struct sim_stall markers = outbound(cl, markers_us);

	cl_progress_on_fault(cl);
	announce(cl, coordinator, "transaction markers", "one connection", &markers);
	stall_pair(cl, pair, markers);
	stall_channel(cl, coordinator, CL_HEARTBEAT, outbound(cl, session_us + SECOND));
	stall_channel(cl, coordinator, CL_METADATA_FETCH, inbound(cl, session_us + SECOND));
	cl_after(cl, session_us - SECOND, hide_followers, &cl->node[coordinator - 1]);
	s->quiet_until_us = rk_max(s->quiet_until_us, markers.until_us);
	s->next_aimed_us = markers.until_us + 5 * SECOND;
}

void
cl_stall_on_proposal(struct cl *cl, uint64_t pair, int32_t leader, int32_t joiner)
{
	struct cl_stalls *s = cl->stalls;
	const struct cl_plan *p = &cl->plan;
	int64_t now_us = cl->sim->now_us;
	bool stale = now_us < s->stale_until_us[leader - 1];

	if (!cl->chaos || now_us < s->next_aimed_us || (stale && joiner < 0) || !sim_chance(cl->sim, p->isr_stalls))
		return;
	cl_load_on_fault(cl);
	cl_progress_on_fault(cl);
	bool can_fence = joiner > 0 && p->controller_timeout_ms <= p->session_ms && p->session_ms <= 4000;
	if (stale)
		race_with_metadata(cl, leader, joiner);
	else if (can_fence && sim_chance(cl->sim, 600000))
		race_with_fencing(cl, pair, leader, joiner);
	else if (joiner > 0 && sim_chance(cl->sim, 200000))
		race_with_restart(cl, leader, joiner);
	else
		disturb(cl, pair, leader, joiner);
}

/* --- slow followers */

static void
recover(void *arg, bool lost)
{
	struct cl *cl = arg;
	struct cl_stalls *s = cl->stalls;

	if (lost || s->slow == NULL || cl->sim->now_us < s->slow_until_us)
		return;
	cl_tell(cl, "node %d is no longer a slow follower", s->slow->id);
	s->slow->w.disk_us = SIM_DISK_US;
	s->slow = NULL;
}

void
cl_slow_follower(struct cl *cl, int64_t for_us)
{
	struct cl_stalls *s = cl->stalls;
	struct cl_topic *t = &cl->topic[sim_below(cl->sim, cl->plan.topics)];
	struct cl_part *part = &t->part[sim_below(cl->sim, t->parts)];
	struct kp_partition_record r;

	if (s->slow != NULL || !t->made || !cl_partition_record(cl, part, &r) || r.replicas.len < 2)
		return;
	int64_t at = sim_below(cl->sim, r.replicas.len);
	s->slow = &cl->node[r.replicas.at[r.replicas.at[at] != r.leader ? at : (at + 1) % r.replicas.len] - 1];
	s->slow_until_us = cl->sim->now_us + for_us;
	bool disk = !s->slow->controller && sim_chance(cl->sim, 400000);
	if (disk)
		s->slow->w.disk_us = 1200 * MS;
	else
		add_rule(cl, s->slow->id, CL_REPLICA_FETCH, (struct sim_stall){ .responses = true, .until_us = s->slow_until_us,
		    .bytes_per_s = 1200 + (uint32_t)sim_below(cl->sim, 1200) });
	cl_tell(cl, "node %d is a slow follower for %" PRId64 " ms (%s), and %s-%d is busy", s->slow->id, for_us / MS,
	    disk ? "disk" : "bandwidth", t->name, part->index);
	cl_producer_flood(cl, part, s->slow_until_us);
	cl_after(cl, for_us, recover, cl);
}

void
cl_stalls_heal(struct cl *cl)
{
	struct cl_stalls *s = cl->stalls;

	memset(s->rule, 0, sizeof s->rule);
	s->until_us = s->slow_until_us = s->next_aimed_us = s->quiet_until_us = 0;
	memset(s->stale_until_us, 0, sizeof s->stale_until_us);
	recover(cl, false);
}
