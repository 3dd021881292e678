/* cl_chaos.c - each seed's own cluster and its own mix of faults ("swarm"). See cluster.h.
 *
 * A seed has some kinds of faults and lacks others: a run with nothing but one-way cuts finds what a run with
 * everything drowns in noise. All that is broken is mended in the end. */
#include "tests/sim/cluster/cl_hang.h"
#include "tests/sim/cluster/cl_load.h"
#include "tests/sim/cluster/cl_progress.h"
#include "tests/sim/cluster/cl_stall.h"
#include "tests/sim/policy/policy.h"

enum { SHORT_LAG_MS = 1500 };

static const struct {
	const char *name;
	uint32_t in_a_hundred; /* seeds that have it */
	bool forgets;          /* what is only in a page cache is gone */
} kinds[CL_FAULTS] = {
	[CL_KILL] = { "kill", 50, false },
	[CL_POWER] = { "power", 40, true },
	[CL_ALL_POWER] = { "all", 20, true },
	[CL_STOP] = { "stop", 35, false },
	[CL_SLEEP] = { "sleep", 40, false },
	[CL_CUT] = { "cut", 35, false },
	[CL_ONE_WAY] = { "one-way", 30, false },
	[CL_ISOLATE] = { "isolate", 30, false },
	[CL_RESET] = { "reset", 30, false },
	[CL_SLOW] = { "slow", 30, false },
	[CL_SYNC_EIO] = { "sync", 15, true },
	[CL_WRITE_EIO] = { "write", 10, true },
	[CL_FULL] = { "full", 10, true },
	[CL_LOSE] = { "lose", 10, true },
	[CL_DAMAGE] = { "damage", 0, true },
	[CL_STALL] = { "stall", 55, false },
	[CL_SLOW_FOLLOWER] = { "slow-follower", 20, false },
};

int64_t
cl_one_of(struct cl *cl, int64_t a, int64_t b, int64_t c)
{
	int64_t which = sim_below(cl->sim, 3);

	return which == 0 ? a : which == 1 ? b : c;
}

static uint32_t
weight(struct cl *cl, uint32_t in_a_hundred)
{
	return sim_below(cl->sim, 100) < in_a_hundred ? 1 + (uint32_t)sim_below(cl->sim, 9) : 0;
}

static void
shape(struct cl *cl)
{
	static const struct layout {
		uint32_t controllers, brokers;
		bool combined;
	} layouts[] = { { 3, 3, true }, { 3, 3, true }, { 3, 3, true }, { 3, 3, true }, { 3, 3, true }, { 3, 3, true },
		{ 3, 4, true }, { 3, 4, true }, { 3, 5, true }, { 3, 2, false }, { 3, 3, false }, { 3, 3, false },
		{ 1, 3, false }, { 1, 4, false }, { 1, 4, false }, { 1, 5, false } };
	const struct layout *layout = &layouts[sim_below(cl->sim, rk_countof(layouts))];
	struct cl_plan *p = &cl->plan;

	p->controllers = layout->controllers;
	p->brokers = layout->brokers;
	p->combined = layout->combined;
	if (cl_single) {
		p->combined = true;
		p->controllers = p->brokers = 1;
	}
	if (cl_quorum) {
		p->combined = true;
		p->controllers = p->brokers = sim_chance(cl->sim, 300000) ? 5 : 3;
	}
	p->dynamic = sim_chance(cl->sim, 400000);
	p->factor = (int16_t)rk_min(cl_factor > 0 ? (uint32_t)cl_factor : sim_chance(cl->sim, 200000) ? 2 : 3, p->brokers);
	p->min_isr = (int16_t)(sim_chance(cl->sim, p->factor == 2 ? 500000 : 800000) ? rk_min(2, p->factor) : 1);
	p->topics = 1 + (uint32_t)sim_below(cl->sim, 2);
	p->parts = 1 + (uint32_t)sim_below(cl->sim, 3);
	p->producers = 1 + (uint32_t)sim_below(cl->sim, 4);
	p->consumers = 1 + (uint32_t)sim_below(cl->sim, 2);
	if (cl_quorum) {
		p->topics = p->producers = p->consumers = 0;
		p->factor = p->min_isr = 1;
	}
}

/* From a stream of its own: a seed is the same cluster with the same mix of faults as without it. */
static void
share(struct cl *cl)
{
	struct cl_plan *p = &cl->plan;
	struct sim own;

	sim_seed(&own, rk_hash(&cl->seed, sizeof cl->seed, 0x5a4e));
	p->share.workers = 2 + (uint32_t)sim_below(&own, 3);
	p->share.deliveries = 2 + (int32_t)sim_below(&own, 4);
	p->share.lock_ms = sim_chance(&own, 500000) ? 1500 : 4000;
	p->share.locks = sim_chance(&own, 500000) ? 100 : 2000;
	p->share.updates = sim_chance(&own, 700000) ? 5 : 500;
	p->share.committed = sim_chance(&own, 500000);
	p->share.delays = sim_chance(&own, 250000);
	p->share.dead = sim_chance(&own, 700000);
	p->share.copies = sim_chance(&own, 500000);
	p->share.limit_set = sim_chance(&own, p->share.dead ? 700000 : 300000);
	if (!p->share.limit_set)
		p->share.deliveries = p->share.dead ? 5 : INT32_MAX;
}

/* Config changes, the keyed topic, the fuzzers and the faults that go with them; from a stream of its own, too. */
static void
storage(struct cl *cl)
{
	struct cl_plan *p = &cl->plan;
	struct sim own = { .rng = rk_hash(&cl->seed, sizeof cl->seed, 0xd15c) };

	p->jbod |= (cl_storage || cl_lose) && sim_chance(&own, 700000);
	p->switches = sim_chance(&own, 120000) && !cl_lose;
	p->keyed = sim_chance(&own, cl_storage ? 1000000 : p->jbod ? 500000 : 100000);
	p->keyed_factor = sim_chance(&own, 500000) ? 1 : p->factor;
	p->babbles = sim_chance(&own, 100000);
	if (p->switches || p->keyed || sim_chance(&own, 400000))
		p->config_gap_us = sim_chance(&own, 500000) ? 400 * MS : 2 * SECOND;
	for (enum cl_fault k = CL_SYNC_EIO; k <= CL_LOSE; k++)
		if (!p->caching && !cl_lose && sim_chance(&own, cl_storage ? 500000 : 100000))
			p->fault[k] += 1 + (uint32_t)sim_below(&own, 9);
	p->caching |= p->switches;
	for (enum cl_fault k = 0; k < CL_FAULTS; k++)
		if (p->switches && kinds[k].forgets)
			p->fault[k] = k == CL_LOSE ? 5 : 0;
	/* The checkers of transactions and share groups read whole logs, and would stop at a damaged batch. */
	if (!p->caching && !cl_lose && !cl_shares && p->tids == 0 && sim_chance(&own, cl_storage ? 700000 : 200000)) {
		p->fault[CL_DAMAGE] = 20;
		p->segment_bytes = 4096;
	}
	if (p->min_isr == 1)
		p->fault[CL_LOSE] = p->fault[CL_DAMAGE] = 0;
}

/* Stalls, slow followers, and timeouts short enough for a request to be abandoned within a run. */
static void
connections(struct cl *cl)
{
	struct cl_plan *p = &cl->plan;
	bool replicates = p->factor > 1 && !cl_lose;

	p->controller_timeout_ms = sim_chance(cl->sim, 200000) ? 30000 : (int32_t)cl_one_of(cl, 1000, 1000, 2500);
	p->replica_timeout_ms = (int32_t)cl_one_of(cl, 2000, 5000, 30000);
	p->fault[CL_STALL] = cl_lose ? 0 : 2 * weight(cl, kinds[CL_STALL].in_a_hundred);
	p->isr_stalls = p->fault[CL_STALL] > 0 ? (uint32_t)cl_one_of(cl, 300000, 700000, 1000000) : 0;
	p->fault[CL_SLOW_FOLLOWER] = replicates ? weight(cl, kinds[CL_SLOW_FOLLOWER].in_a_hundred) : 0;
	p->replica_fetch_bytes = p->fault[CL_SLOW_FOLLOWER] > 0 ? 1000 : 0;
	if (p->fault[CL_SLOW_FOLLOWER] > 0)
		p->producers++; /* see cl_producer_flood */
	p->slow_phase = p->fault[CL_SLOW_FOLLOWER] > 0 && p->lag_ms == SHORT_LAG_MS;
	p->down_phase = replicates && sim_chance(cl->sim, p->fault[CL_STALL] > 0 ? 400000 : 100000);
	p->chaos_us = rk_max(p->chaos_us - (p->slow_phase ? 6 * SECOND : 0) - (p->down_phase ? 3 * SECOND : 0), 5 * SECOND);
	if (p->factor < (int16_t)p->brokers) /* there are spare brokers to reassign replicas to */
		p->admin = rk_max(p->admin, 100000);
}

void
cl_plan_no_clients(struct cl_plan *p)
{
	p->topics = p->producers = p->consumers = p->groups = p->tills = p->members = p->readers = p->threads = p->tids = 0;
	p->share.workers = 0;
	p->both = p->twins = p->again = p->deletes = p->rights = p->keyed = p->slow_phase = p->down_phase = false;
}

static void
only_babble(struct cl_plan *p)
{
	cl_plan_no_clients(p);
	p->config_gap_us = 0;
	p->fault[CL_DAMAGE] = 0;
	p->babbles = true;
}

/* The administrators of --policy shorten the default retention, which the checks of records do not allow for. */
static void
only_policies(struct cl_plan *p)
{
	only_babble(p);
	p->babbles = false;
	p->rights = cl_rights_always;
	p->fault[CL_KILL] += 3;
	p->fault[CL_ISOLATE] += 3;
}

void
cl_plan(struct cl *cl)
{
	struct cl_plan *p = &cl->plan;

	shape(cl);
	p->session_ms = sim_chance(cl->sim, 250000) ? 2000 : (int32_t)cl_one_of(cl, 2000, 4000, 9000);
	p->beat_ms = p->session_ms / 4;
	p->lag_ms = sim_chance(cl->sim, 400000) ? SHORT_LAG_MS : (int32_t)cl_one_of(cl, SHORT_LAG_MS, 5000, 30000);
	p->election_ms = (int32_t)cl_one_of(cl, 500, 1000, 1000);
	p->fetch_ms = 2 * p->election_ms;
	p->segment_bytes = (int32_t)cl_one_of(cl, 4096, 20000, 1 << 20);
	p->journal_bytes = (int32_t)cl_one_of(cl, 0, 40000, 200000);
	p->snapshot_bytes = (int32_t)cl_one_of(cl, 2000, 10000, 20 << 20);
	p->chaos_us = (5 + sim_below(cl->sim, 35)) * SECOND;
	p->gap_us = cl_one_of(cl, SECOND, 3 * SECOND, 8 * SECOND);
	p->ops = 100 + (uint32_t)sim_below(cl->sim, 600);
	for (enum cl_fault k = 0; k <= CL_LOSE; k++)
		p->fault[k] = k != CL_LOSE || p->min_isr > 1 ? weight(cl, kinds[k].in_a_hundred) : 0;
	p->jbod = cl->seed % 4 == 3 && !cl_quorum;
	p->deletes = cl->seed % 5 == 2 && !cl_quorum;
	p->compacts = cl->seed / 3 % 2 == 1 && !cl_quorum;
	p->groups = cl->seed % 3 == 1 && !cl_quorum ? CL_GROUPS : 0;
	p->tills = cl->seed % 3 == 2 && !cl_quorum ? CL_TILLS : 0;
	p->members = cl->seed % 3 == 2 && !cl_quorum ? 2 + (uint32_t)sim_below(cl->sim, CL_MEMBERS - 1) : 0;
	p->readers = cl->seed % 3 == 1 && !cl_quorum ? 2 + (uint32_t)sim_below(cl->sim, CL_READERS - 1) : 0;
	p->txn_level = 2;
	if (cl->seed % CL_EACH_TXN == 0 && !cl_quorum) {
		p->tids = 1 + (uint32_t)sim_below(cl->sim, CL_TIDS);
		p->topics = 2;
		p->consumers = rk_max(p->consumers, 2);
		p->txn_level = sim_chance(cl->sim, 250000) ? (int16_t)sim_below(cl->sim, 2) : 2;
	}
	if (p->dynamic && p->controllers > 1 && sim_chance(cl->sim, 300000))
		p->voters = (uint32_t)cl_one_of(cl, 100000, 300000, 600000);
	p->caching = sim_chance(cl->sim, 100000);
	for (enum cl_fault k = 0; k < CL_FAULTS; k++)
		if (p->caching && kinds[k].forgets)
			p->fault[k] = 0;
	if (cl_lose && p->min_isr > 1) {
		memset(p->fault, 0, sizeof p->fault);
		p->fault[CL_ALL_POWER] = p->fault[CL_LOSE] = 1;
		p->caching = false;
	}
	p->both = (p->members > 0 || p->readers > 0) && (cl_both || rk_hash(&cl->seed, sizeof cl->seed, 0xb07) % 3 == 0);
	if (p->both) {
		p->members = p->readers = rk_max(p->members, p->readers);
		p->parts += 3; /* some for everybody */
	}
	p->logins = rk_hash(&cl->seed, sizeof cl->seed, 0x5a51) % 4 == 0;
	p->rights = (cl_rights_always || rk_hash(&cl->seed, sizeof cl->seed, 0xac1) % 5 == 0) && !cl_quorum;
	p->open = p->rights && rk_hash(&cl->seed, sizeof cl->seed, 0x09e4) % 3 == 0;
	uint64_t app = rk_hash(&cl->seed, sizeof cl->seed, 0x57e4);
	p->threads = (cl_streams || app % 4 == 0) && !cl_quorum ? 2 + (uint32_t)(app >> 8) % (CL_READERS - 1) : 0;
	if (cl_shares && !cl_quorum)
		share(cl);
	p->again = cl->seed % 12 == 10 && !cl_quorum;
	p->twins = p->members > 0 && !p->both && !cl_lose;
	p->admin = (uint32_t)cl_one_of(cl, cl_quorum ? 900000 : 0, 100000, 400000);
	connections(cl);
	if (!cl_quorum)
		storage(cl);
	if (cl_babble_only)
		only_babble(p);
	if (cl_policy)
		only_policies(p);
	cl_hang_plan(cl);
}

void
cl_plan_tell(struct cl *cl)
{
	const struct cl_plan *p = &cl->plan;
	char text[200] = "";

	cl_tell(cl, "seed %" PRIu64
	    ": %u controllers, %u brokers%s, %s voters, %u topics of %u partitions, factor %d, min.insync %d%s, "
	    "%u producers, %u consumers%s", cl->seed, p->controllers, p->brokers, p->combined ? " (combined)" : "",
	    p->dynamic ? "dynamic" : "static", p->topics, p->parts, p->factor, p->min_isr, p->caching ? ", page cache" : "",
	    p->producers, p->consumers, p->jbod ? ", two directories each" : "");
	cl_tell(cl, "session %d ms, lag limit %d ms, timeouts of %d ms to the controller and %d ms to leaders", p->session_ms,
	    p->lag_ms, p->controller_timeout_ms, p->replica_timeout_ms);
	if (p->default_timeouts)
		cl_tell(cl, "hung nodes are detected early");
	if (p->compacts)
		cl_tell(cl, "internal topics are compacted");
	if (p->tids > 0)
		cl_tell(cl, "%u transactional ids, transaction.version %d", p->tids, p->txn_level);
	if (p->deletes)
		cl_tell(cl, "records are deleted");
	if (p->config_gap_us > 0)
		cl_tell(cl, "configs change%s", p->switches ? ", write.caching too" : "");
	if (p->keyed)
		cl_tell(cl, "a compacted topic with %d replicas", p->keyed_factor);
	if (p->babbles)
		cl_tell(cl, "request fuzzers take part");
	if (p->logins)
		cl_tell(cl, "nodes log in at controllers");
	if (p->rights)
		cl_tell(cl, "there is an authorizer%s", p->open ? ", and what no ACL is about is everybody's" : "");
	if (p->share.workers > 0)
		cl_tell(cl, "a share group of %u: %d deliveries, locks of %d ms%s%s%s", p->share.workers, p->share.deliveries,
		    p->share.lock_ms, p->share.committed ? ", read_committed" : "", p->share.delays ? ", delays" : "",
		    p->share.dead ? ", dead letters" : "");
	if (p->both)
		cl_tell(cl, "%u applications of one group change their protocol", p->members);
	for (enum cl_fault k = 0; k < CL_FAULTS; k++)
		snprintf(text + strlen(text), sizeof text - strlen(text), "%s %u ", kinds[k].name, p->fault[k]);
	cl_tell(cl, "%sadmin %u", text, p->admin);
}

/* --- faults */

static struct cl_node *
some_node(struct cl *cl)
{
	uint32_t at = (uint32_t)sim_below(cl->sim, cl->nodes);

	for (uint32_t i = 0; i < cl->nodes; i++) {
		struct cl_node *n = &cl->node[(at + i) % cl->nodes];
		if (n->state == CL_UP)
			return n;
	}
	return NULL;
}

static void
restart(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (lost || n->state == CL_UP || n->cl->failure[0] != 0)
		return;
	if (n->state == CL_STOPPING || !cl_node_start(n))
		cl_after(n->cl, SECOND, restart, n);
}

void
cl_restart_within(struct cl_node *n, int64_t at_most_us)
{
	cl_after(n->cl, 50 * MS + sim_below(n->cl->sim, at_most_us), restart, n);
}

static void
die(struct cl *cl, bool power)
{
	struct cl_node *n = some_node(cl);

	if (n == NULL)
		return;
	cl_node_die(n, power);
	cl_restart_within(n, cl_one_of(cl, SECOND, 5 * SECOND, 15 * SECOND));
}

/* All at once; some come back late, and perhaps one without its disk. */
static void
all_die(struct cl *cl)
{
	uint32_t late = (uint32_t)sim_below(cl->sim, 2 * (int64_t)cl->nodes), lost = (uint32_t)sim_below(cl->sim, cl->nodes);
	bool loses = cl_may_lose(cl) && sim_chance(cl->sim, 500000) && cl->node[lost].broker;

	for (uint32_t i = 0; i < cl->nodes; i++)
		if (cl->node[i].state != CL_DOWN) {
			cl_node_die(&cl->node[i], true);
			if (loses && i == lost)
				cl_disk_lose(&cl->node[i], cl_some_loss(&cl->node[i]));
			cl_restart_within(&cl->node[i], i == late ? 30 * SECOND : 5 * SECOND);
		}
}

static void
stop(struct cl *cl)
{
	struct cl_node *n = some_node(cl);

	if (n == NULL)
		return;
	cl_node_stop(n);
	cl_restart_within(n, 8 * SECOND);
}

static void
fall_asleep(struct cl *cl)
{
	struct cl_node *n = some_node(cl);
	int64_t us = 100 * MS + sim_below(cl->sim, cl_one_of(cl, SECOND, 8 * SECOND, 20 * SECOND));

	if (n == NULL || n->w.asleep_us > cl->sim->now_us)
		return;
	if (cl->plan.producers > 0 && sim_chance(cl->sim, 300000)) { /* a client: it wakes up with all it had under way */
		struct cl_producer *p = &cl->producer[sim_below(cl->sim, cl->plan.producers)];
		if (cl->plan.tids > 0 && sim_chance(cl->sim, 500000)) {
			struct cl_client *w = cl_txn_client(cl, (uint32_t)sim_below(cl->sim, cl->plan.tids));
			if (w != NULL)
				cl_sleep(w, us);
			cl_tell(cl, "a transactional producer sleeps for %" PRId64 " ms", us / 1000);
			return;
		}
		cl_sleep(&p->client, us);
		cl_tell(cl, "producer %u sleeps for %" PRId64 " ms", p->number, us / 1000);
		return;
	}
	n->w.asleep_us = cl->sim->now_us + us;
	cl_tell(cl, "node %d sleeps for %" PRId64 " ms", n->id, us / 1000);
}

/* --- the network */

struct mend {
	struct cl *cl;
	bool cut[SIM_PLACES][SIM_PLACES];
	uint32_t slow;
	bool reset;
};

static void
mended(void *arg, bool lost)
{
	struct mend *m = arg;
	struct sim_net *net = m->cl->net;

	for (uint32_t a = 0; a < SIM_PLACES && !lost; a++)
		for (uint32_t b = 0; b < SIM_PLACES; b++)
			net->cut[a][b] &= !m->cut[a][b];
	if (!lost && m->reset)
		net->reset = 0;
	if (!lost && m->slow > 0) {
		net->slow_us[m->cl->place + m->slow] = 0;
		m->cl->node[m->slow - 1].w.disk_us = SIM_DISK_US;
	}
	if (!lost)
		cl_tell(m->cl, "the network is mended");
	rk_mem_put(m);
}

static void
for_a_while(struct cl *cl, struct mend *m)
{
	for (uint32_t a = 0; a < SIM_PLACES; a++)
		for (uint32_t b = 0; b < SIM_PLACES; b++)
			cl->net->cut[a][b] |= m->cut[a][b];
	m->cl = cl;
	cl_after(cl, 200 * MS + sim_below(cl->sim, cl_one_of(cl, 2 * SECOND, 8 * SECOND, 20 * SECOND)), mended, m);
}

void
cl_cut_places(struct cl *cl, uint32_t from, uint32_t to, bool both)
{
	struct mend *m = rk_new(struct mend);

	for (uint32_t a = 0; a < SIM_PLACES; a++)
		for (uint32_t b = 0; b < SIM_PLACES; b++)
			if (a != b && (from >> a & 1) != 0 && (to >> b & 1) != 0) {
				m->cut[a][b] = true;
				m->cut[b][a] |= both;
			}
	for_a_while(cl, m);
}

static void
cut(struct cl *cl, bool both)
{
	uint32_t a = 1 + (uint32_t)sim_below(cl->sim, cl->nodes), b = 1 + (uint32_t)sim_below(cl->sim, cl->nodes);

	cl_tell(cl, "node %u %s node %u", a, both ? "is cut off from" : "cannot be heard by", b);
	cl_cut_places(cl, 1u << (cl->place + a), 1u << (cl->place + b), both);
}

/* From the other nodes, and sometimes from the clients too. */
static void
isolate(struct cl *cl)
{
	uint32_t a = 1 + (uint32_t)sim_below(cl->sim, cl->nodes);
	bool from_all = sim_chance(cl->sim, 400000);

	cl_tell(cl, "node %u is isolated%s", a, from_all ? ", from clients too" : "");
	cl_cut_places(cl, 1u << (cl->place + a), from_all ? ~1u : ((1u << cl->nodes) - 1) << (cl->place + 1), true);
}

static void
reset(struct cl *cl)
{
	struct mend *m = rk_new(struct mend);

	m->reset = true;
	cl->net->reset = (uint32_t)cl_one_of(cl, 500, 5000, 50000);
	cl_tell(cl, "connections break: %u in a million", cl->net->reset);
	for_a_while(cl, m);
}

static void
slow(struct cl *cl)
{
	struct mend *m = rk_new(struct mend);

	m->slow = 1 + (uint32_t)sim_below(cl->sim, cl->nodes);
	cl->net->slow_us[cl->place + m->slow] = cl_one_of(cl, 5 * MS, 50 * MS, 500 * MS);
	cl->node[m->slow - 1].w.disk_us = cl_one_of(cl, 10 * MS, 100 * MS, SECOND);
	cl_tell(cl, "node %u is slow", m->slow);
	for_a_while(cl, m);
}

/* --- disks */

static void
spoil(struct cl *cl, enum cl_fault kind)
{
	struct cl_node *n = some_node(cl);

	if (n != NULL && kind == CL_DAMAGE)
		cl_damage(n);
	else if (n != NULL)
		cl_disk_fail(n, kind);
}

/* Every spoilt node is restarted some day, and pages that a failed sync left behind are evicted. */
static void
end_spoilt(struct cl *cl)
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		sim_disk_evict(n->disk, 100000);
		if (n->spoilt && n->state == CL_UP && sim_chance(cl->sim, 300000)) {
			cl_node_die(n, cl_node_may_reboot(n));
			cl_restart_within(n, 5 * SECOND);
		}
	}
}

static void
lose(struct cl *cl)
{
	struct cl_node *n = cl_may_lose(cl) ? some_node(cl) : NULL;
	int64_t how = sim_below(cl->sim, 3);

	if (n == NULL || !n->broker)
		return;
	if (n->second[0] != 0 && sim_chance(cl->sim, 500000))
		how = 0; /* folders are moved by hand after a clean shutdown */
	bool cache = cl->plan.switches && sim_chance(cl->sim, 700000);
	if (cache || how > 0)
		cl_node_die(n, cache || how == 1);
	else
		cl_node_stop(n);
	cl_disk_lose(n, cache ? CL_LOSS_CACHE : cl_some_loss(n));
	cl->losses += cl->plan.switches; /* the page cache counts, whatever happens to the directory */
	cl_restart_within(n, 5 * SECOND);
}

static void
fault(struct cl *cl)
{
	const uint32_t *w = cl->plan.fault;
	int64_t all = 0, at;
	enum cl_fault k = 0;

	for (enum cl_fault i = 0; i < CL_FAULTS; i++)
		all += w[i];
	if (all == 0)
		return;
	for (at = sim_below(cl->sim, all); at >= w[k]; k++)
		at -= w[k];
	cl_load_on_fault(cl);
	if (k != CL_SLOW_FOLLOWER)
		cl_progress_on_fault(cl);
	switch (k) {
	case CL_KILL: die(cl, false); break;
	case CL_POWER: die(cl, true); break;
	case CL_ALL_POWER: all_die(cl); break;
	case CL_STOP: stop(cl); break;
	case CL_SLEEP: fall_asleep(cl); break;
	case CL_CUT: cut(cl, true); break;
	case CL_ONE_WAY: cut(cl, false); break;
	case CL_ISOLATE: isolate(cl); break;
	case CL_RESET: reset(cl); break;
	case CL_SLOW: slow(cl); break;
	case CL_LOSE: lose(cl); break;
	case CL_STALL: cl_stall(cl); break;
	case CL_SLOW_FOLLOWER: cl_slow_follower(cl, 2 * SECOND + sim_below(cl->sim, 8 * SECOND)); break;
	default: spoil(cl, k); break;
	}
}

static void
strike(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || !cl->chaos || cl->failure[0] != 0)
		return;
	if (cl->sim->now_us >= cl->stalls->quiet_until_us)
		fault(cl);
	end_spoilt(cl);
	int64_t next_us = 1 + sim_below(cl->sim, cl->plan.gap_us);
	cl->next_fault_us = cl->sim->now_us + next_us;
	cl_producer_burst(cl, next_us);
	cl_after(cl, next_us, strike, cl);
}

void
cl_chaos_start(struct cl *cl)
{
	cl->chaos = true;
	cl_after(cl, sim_below(cl->sim, cl->plan.gap_us), strike, cl);
}

void
cl_heal(struct cl *cl)
{
	cl_tell(cl, "everything is mended");
	cl->chaos = false;
	sim_net_heal(cl->net);
	cl_stalls_heal(cl);
	for (uint32_t i = 0; i < cl->plan.producers; i++)
		cl->producer[i].flood.until_us = 0;
	for (uint32_t i = 0; i < cl->nodes; i++) {
		struct cl_node *n = &cl->node[i];
		n->w.disk_us = SIM_DISK_US;
		cl_disk_repair(n);
		if (n->spoilt && n->state != CL_DOWN)
			cl_node_die(n, cl_node_may_reboot(n));
		cl_restart_within(n, SECOND);
	}
}
