/* cl_outage.c - cluster_sim --outage: brokers without a controller quorum. See cl_outage.h.
 *
 * 1. The quorum fails for at least three broker sessions. Separate controllers are killed, lose power, are paused or
 *    are cut off. Combined nodes keep running, but their controller listeners are unreachable. Every kind of client in
 *    the seed must make progress in each session.
 * 2. In half of the seeds the quorum returns while the disks have no faults, and no partition may be suspended. Then
 *    some brokers are cut off from the controllers only, so that leaders are deposed while their followers can still
 *    reach them. In the other seeds the quorum returns during the usual faults.
 *
 * All the time, and also with --hang, a probe asks any broker for the end of a partition, without a leader epoch.
 * A broker whose lease has expired must never respond with less than was acknowledged before the request was sent. */
#include "tests/sim/cluster/cl_outage.h"
#include "tests/sim/cluster/cl_hang.h"
#include "tests/sim/cluster/cl_progress.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_offsets.h"
#include "src/core/lease.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "tests/sim/clients/cl_share.h"

enum { QUORUM_PORT = 9093, CLOSED_PORT = 1, STEP = 250 * MS, PATIENCE = 40 * SECOND };
enum { TRANSACTION_PACE = 3 * SECOND };
enum failure { CUT, PAUSE, POWER, KILL, FAILURES }; /* of separate controllers */
enum kind { PRODUCERS, CONSUMERS, COMMITTERS, TILLS, TRANSACTIONS, CLASSIC, KIP_848, STREAMS, SHARE, KINDS };

static const char *const kind_name[KINDS] = { "producers", "consumers", "offset commits",
	"transactional applications", "transactional producers", "the classic group", "the KIP-848 group",
	"the streams group", "the share group" };

bool cl_outage;
static struct cl_client probe;

static bool
lease_expired(const struct cl_node *n)
{
	return n->node != NULL && core_lease_expired(n->node->core);
}

/* --- lease renewals, checked in every seed (sim.am: --wrap) */

static struct cl *watched;
static int64_t fenced_end[CL_NODES]; /* the offset after the latest record that fenced each broker */

void
cl_outage_applied(int16_t type, const void *record, int64_t offset)
{
	const struct kp_broker_registration_change_record *r = record;

	if (type == KP_BROKER_REGISTRATION_CHANGE_RECORD && r->fenced == 1 && r->broker_id >= 1 && r->broker_id <= CL_NODES)
		fenced_end[r->broker_id - 1] = rk_max(fenced_end[r->broker_id - 1], offset + 1);
}

bool
cl_missed_fencing(const struct cl_node *n)
{
	return node_quorum_applied(n->node) < fenced_end[n->id - 1];
}

void __real_core_lease_set_expired(struct core *, bool);
void __wrap_core_lease_set_expired(struct core *, bool);

/* A broker that has not applied its own fencing would resume partitions that have another leader. */
void
__wrap_core_lease_set_expired(struct core *c, bool expired)
{
	for (uint32_t i = 0; !expired && watched != NULL && i < watched->nodes; i++) {
		const struct node *n = watched->node[i].node;
		if (n != NULL && n->core == c && node_quorum_applied(n) < fenced_end[i])
			cl_fail(watched, "node %d renews its lease with the metadata below offset %" PRId64 ", but was fenced at %"
			    PRId64, watched->node[i].id, node_quorum_applied(n), fenced_end[i] - 1);
	}
	__real_core_lease_set_expired(c, expired);
}

/* --- the probe */

static void
end_leaves(struct cl_ask *a, const void *res)
{
	const struct kp_list_offsets_res *r = res;
	const struct kp_list_offsets_res_topics_partitions *p = &r->topics.at[0].partitions.at[0];

	if (p->error_code == 0 && p->offset < a->number && lease_expired(&probe.cl->node[a->node]))
		cl_fail(probe.cl, "node %d, whose lease has expired, says that %s-%d ends at %" PRId64 ", but %" PRId64
		    " was acknowledged before", a->node + 1, a->part->topic->name, a->part->index, p->offset, a->number);
}

static void
end_arrives(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

/* It does not wait for responses, so that a paused broker finds requests in its sockets. */
static void
ask_end(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || cl->ending || cl->failure[0] != 0 || !cl->producing)
		return;
	cl_after(cl, 1 + sim_below(cl->sim, 100 * MS), ask_end, cl);
	int32_t node = cl_some_broker(cl);
	if (!lease_expired(&cl->node[node]))
		return;
	struct cl_topic *t = &cl->topic[sim_below(cl->sim, cl->plan.topics)];
	struct cl_part *part = &t->part[sim_below(cl->sim, t->parts)];
	struct kp_list_offsets_req_topics_partitions p = { part->index, -1, .timestamp = -1 };
	struct kp_list_offsets_req_topics topic = { .name = rk_str_of(t->name), .partitions = { &p, 1 } };
	struct kp_list_offsets_req q;

	kp_defaults(&kp_list_offsets_req_d, &q);
	q.replica_id = -1;
	q.topics.at = &topic;
	q.topics.len = 1;
	struct cl_ask *a = cl_ask(&probe, node, KP_LIST_OFFSETS, 6, &q, 20 * SECOND, end_arrives, NULL);
	a->part = part;
	a->number = part->acked_end;
	a->leaves = end_leaves;
}

/* --- time and progress */

static void
run_events(struct cl *cl, int64_t us)
{
	int64_t until_us = cl->sim->now_us + us;

	while (cl->failure[0] == 0 && sim_run(cl->sim, until_us))
		cl_nodes_look(cl);
}

static void
step(struct cl *cl)
{
	cl_progress_on_fault(cl); /* closed listeners are not visible there */
	run_events(cl, STEP);
}

void
cl_outage_run(struct cl *cl, int64_t us)
{
	for (int64_t end_us = cl->sim->now_us + us; cl->failure[0] == 0 && cl->sim->now_us < end_us;)
		step(cl);
}

/* How much the clients of one kind have achieved; -1: the seed has none. */
static int64_t
progress(const struct cl *cl, enum kind k)
{
	const struct cl_plan *p = &cl->plan;
	const uint32_t clients[KINDS] = { p->producers, p->consumers, p->groups, p->tills, p->tids, p->members, p->readers,
		p->threads, p->share.workers };
	int64_t sum = 0;

	if (clients[k] == 0)
		return -1;
	if (k == PRODUCERS || k == CONSUMERS || k == SHARE)
		return k == PRODUCERS ? cl->ack_us : k == CONSUMERS ? (int64_t)cl->reads : cl->share->acks;
	for (uint32_t i = 0; i < clients[k]; i++) {
		if (k == COMMITTERS)
			sum += cl->group[i].commits;
		else if (k == TILLS)
			sum += cl->till[i].ended;
		else if (k == TRANSACTIONS)
			sum += cl->tid[i].answered;
		else if (k == STREAMS)
			sum += cl->thread[i].commits;
		else if (p->both) /* all applications may speak one protocol for a while */
			sum += cl->member[i].commits + cl->reader[i].commits;
		else
			sum += k == CLASSIC ? cl->member[i].commits : cl->reader[i].commits;
	}
	return sum;
}

static void
expect_progress(struct cl *cl, const char *when)
{
	int64_t before[KINDS], end_us = cl->sim->now_us + PATIENCE;

	for (enum kind k = 0; k < KINDS; k++)
		before[k] = progress(cl, k);
	for (enum kind k = 0; k < KINDS; k++)
		while (cl->failure[0] == 0 && before[k] >= 0 && progress(cl, k) == before[k]) {
			if (cl->sim->now_us > end_us)
				cl_fail(cl, "no progress of %s %s", kind_name[k], when);
			step(cl);
		}
}

/* --- the quorum fails and returns */

static void
cut_from_controllers(struct cl *cl, const struct cl_node *n)
{
	for (uint32_t i = 0; i < cl->plan.controllers; i++)
		if (&cl->node[i] != n)
			cl->net->cut[n->w.place][cl->node[i].w.place] = cl->net->cut[cl->node[i].w.place][n->w.place] = true;
}

static void
move_listeners(struct cl *cl, uint16_t from, uint16_t to)
{
	for (uint32_t i = 0; i < cl->net->homes; i++)
		if (cl->net->home[i].port == from)
			cl->net->home[i].port = to;
}

static void
quorum_fails(struct cl *cl, enum failure how)
{
	cl_tell(cl, "the controller quorum fails");
	if (cl->plan.combined) {
		move_listeners(cl, QUORUM_PORT, CLOSED_PORT);
		/* Every connection that is used breaks, until the voters have tried an election over their idle ones. */
		cl->net->reset = 1000000;
		cl_outage_run(cl, (int64_t)(2 * cl->plan.fetch_ms + 2 * cl->plan.election_ms) * MS);
		cl->net->reset = 0;
		return;
	}
	for (uint32_t i = 0; i < cl->nodes; i++) {
		struct cl_node *n = &cl->node[i];
		if (how == CUT)
			cut_from_controllers(cl, n);
		else if (n->controller && how == PAUSE)
			n->w.asleep_us = cl->sim->now_us + (int64_t)cl->plan.session_ms * MS * 6;
		else if (n->controller)
			cl_node_die(n, how == POWER);
	}
}

static void
quorum_returns(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || cl->ending || cl->failure[0] != 0)
		return;
	cl_tell(cl, "the controller quorum returns");
	move_listeners(cl, CLOSED_PORT, QUORUM_PORT);
	memset(cl->net->cut, 0, sizeof cl->net->cut);
	for (uint32_t i = 0; i < cl->plan.controllers && !cl->plan.combined; i++)
		if (cl->node[i].state == CL_DOWN)
			(void)cl_node_start(&cl->node[i]);
}

static uint32_t
leases_expired(const struct cl *cl)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < cl->nodes; i++)
		count += lease_expired(&cl->node[i]);
	return count;
}

/* A follower whose write is too slow to wait for drops the partition, and its leader must then suspend it. */
static void
set_direct_trouble(struct cl *cl, uint32_t trouble)
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		n->w.direct_trouble = trouble;
}

static void
expect_no_suspension(struct cl *cl)
{
	for (uint32_t t = 0; t < cl->plan.topics; t++)
		for (int32_t i = 0; i < cl->topic[t].parts; i++)
			for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
				const struct core_partition *p = !n->broker || n->node == NULL ? NULL
				    : core_partition(core_topic_of(n->node->core, cl->topic[t].id), i);
				if (p != NULL && core_lease_suspended(p))
					cl_fail(cl, "node %d has suspended %s-%d, although its followers fetch", n->id,
					    cl->topic[t].name, i);
			}
}

/* A sole controller that was cut off cannot tell that from a failure of all brokers, and fences them. */
static void
expect_renewal(struct cl *cl, enum failure how)
{
	int64_t end_us = cl->sim->now_us + 2 * PATIENCE;
	bool fences = how == CUT && cl->plan.controllers == 1;

	while (cl->failure[0] == 0 && leases_expired(cl) > 0) {
		if (cl->sim->now_us > end_us)
			cl_fail(cl, "a broker's lease is not renewed, although the quorum is back");
		if (!fences || cl->plan.combined)
			expect_no_suspension(cl);
		step(cl);
	}
}

/* The controllers fence these brokers and depose them, while clients still reach them. The followers of one of them may
 * lose it only at the end of its session, so that it has suspended nothing when the new leaders take over. */
static void
split(struct cl *cl)
{
	int64_t session_us = (int64_t)cl->plan.session_ms * MS;
	struct cl_node *victim = &cl->node[cl_some_broker(cl)];

	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n == victim || (n->broker && sim_chance(cl->sim, 250000))) {
			cl_tell(cl, "node %d is cut off from the controllers", n->id);
			cut_from_controllers(cl, n);
		}
	for (int64_t us = 0; us < session_us && !lease_expired(victim); us += MS)
		run_events(cl, MS);
	int64_t then = sim_below(cl->sim, 4);
	if (then == 0) {
		cl_tell(cl, "node %d is paused", victim->id);
		victim->w.asleep_us = cl->sim->now_us + sim_below(cl->sim, session_us);
	} else if (then < 3) {
		cl_tell(cl, "node %d is cut off from all nodes", victim->id);
		for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
			cl->net->cut[victim->w.place][n->w.place] = cl->net->cut[n->w.place][victim->w.place] = n != victim;
	}
	for (int64_t us = 0; us < session_us + 2 * SECOND; us += STEP) {
		for (uint32_t i = 0; i < cl->plan.producers; i++)
			cl_metadata(&cl->producer[i].client); /* they find the new leaders without an error from the old ones */
		step(cl);
	}
	cl_tell(cl, "the network is mended");
	memset(cl->net->cut, 0, sizeof cl->net->cut);
	cl_outage_run(cl, sim_below(cl->sim, session_us));
}

static void
outage(struct cl *cl)
{
	int64_t session_us = (int64_t)cl->plan.session_ms * MS;
	enum failure how = (enum failure)sim_below(cl->sim, FAILURES);

	expect_progress(cl, "before the controller outage");
	quorum_fails(cl, how);
	for (int i = 0; i < 3; i++) {
		cl_outage_run(cl, session_us);
		if (i == 0)
			step(cl);
		if (i == 0 && leases_expired(cl) != cl->plan.brokers)
			cl_fail(cl, "a broker still has its lease during the controller outage");
		expect_progress(cl, "during the controller outage");
	}
	if (sim_chance(cl->sim, 500000)) {
		cl_after(cl, sim_below(cl->sim, cl->plan.chaos_us), quorum_returns, cl);
		return;
	}
	set_direct_trouble(cl, 0);
	cl_outage_run(cl, 2 * SECOND); /* earlier suspensions end */
	quorum_returns(cl, false);
	expect_renewal(cl, how);
	set_direct_trouble(cl, SIM_DIRECT_TROUBLE);
	expect_progress(cl, "after the controller outage");
	for (int64_t n = 1 + sim_below(cl->sim, 3); n > 0; n--)
		split(cl);
}

void
cl_outage_play(struct cl *cl)
{
	watched = cl_babble_only ? NULL : cl; /* forged heartbeats fence brokers whose sessions are alive */
	if (!(cl_outage || cl_hang) || cl->plan.topics == 0 || cl->nodes == 1)
		return;
	cl_client_init(cl, &probe, CL_CLIENT_PLACE + 4);
	cl_after(cl, 1, ask_end, cl);
	if (!cl_outage)
		return;
	for (uint32_t i = 0; i < cl->plan.tids; i++)
		cl->tid[i].pace_us += TRANSACTION_PACE; /* transactions have a budget too */
	outage(cl);
	for (uint32_t i = 0; i < cl->plan.tids; i++)
		cl->tid[i].pace_us -= TRANSACTION_PACE;
}

void
cl_outage_free(void)
{
	cl_client_free(&probe);
	memset(&probe, 0, sizeof probe);
	memset(fenced_end, 0, sizeof fenced_end);
	watched = NULL;
}
