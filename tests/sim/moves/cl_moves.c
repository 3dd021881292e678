/* cl_moves.c - see cl_moves.h.
 *
 * One broker is lost before the other faults begin. When they end, every partition must get its copies back without
 * it. It then returns with its stale replicas, must get its share, and the moves must end. Meanwhile disks look full,
 * an operator pauses moves, and the start of a move often kills its target or the controller. */
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/unregister_broker.h"
#include "src/meta/balance/even.h"
#include "src/meta/balance/moves.h"
#include "src/meta/election/election.h"
#include "src/node/inside.h"
#include "tests/sim/moves/cl_moves.h"
#include "tests/sim/cluster/cl_progress.h"

enum { STEP = 200 * MS, REPAIR_MAX = 120 * SECOND, BALANCE_MAX = 240 * SECOND, FULL_US = 20 * SECOND };
enum { UNREGISTER_US = 30 * SECOND };
enum { REST = 35 * SECOND }; /* longer than the controller waits before it balances, with the delays below */

bool cl_moves;
static struct state {
	struct cl *cl;
	const char *settings[4];
	bool balances, racks, may_return, done;
	struct cl_node *lost;
	int32_t full_percent[CL_NODES]; /* what its disks look like; 0: as they are */
	uint32_t ambushes;              /* that are left */
	bool planning;                  /* inside meta_plan_own_move */
	int64_t moved_us;               /* when a controller last planned an own move */
} state;

void
cl_moves_plan(struct cl *cl)
{
	static const char *const delays[] = { "rookery.repair.delay.ms=0", "rookery.repair.delay.ms=2000",
		"rookery.repair.delay.ms=8000" };
	struct cl_plan *p = &cl->plan;

	state = (struct state){ .cl = cl };
	if (!cl_moves)
		return;
	state.balances = sim_chance(cl->sim, 800000);
	state.racks = sim_chance(cl->sim, 400000);
	state.may_return = sim_chance(cl->sim, 400000);
	state.settings[0] = delays[sim_below(cl->sim, rk_countof(delays))];
	state.settings[1] = state.balances ? "rookery.balance.enable=true" : "rookery.balance.enable=false";
	state.settings[2] = "log.segment.delete.delay.ms=1000";
	cl->settings = state.settings;
	p->brokers = 4 + (uint32_t)sim_below(cl->sim, 2);
	p->controllers = p->combined ? 3 : 1;
	p->factor = (int16_t)(p->min_isr == 1 && sim_chance(cl->sim, 500000) ? 2 : 3);
	p->parts = (uint32_t)rk_max(p->parts, 3 + sim_below(cl->sim, 4));
	p->chaos_us = rk_min(p->chaos_us, 25 * SECOND);
	/* These rely on replicas that stay where they are, or on all nodes running. The lost broker is the one loss. */
	p->fault[CL_DAMAGE] = p->fault[CL_LOSE] = p->voters = 0;
	p->keyed = p->babbles = p->slow_phase = p->down_phase = false;
}

int32_t
cl_moves_rack(const struct cl_node *n)
{
	return state.racks ? n->id % 2 : -1;
}

bool
cl_moves_is_lost(const struct cl_node *n)
{
	return cl_moves && n == state.lost;
}

static void
run_for(struct cl *cl, int64_t us)
{
	for (int64_t end_us = cl->sim->now_us + us; cl->failure[0] == 0 && sim_run(cl->sim, end_us);)
		cl_after_event(cl);
}

/* --- faults */

struct rk_space __real_meta_even_space(const struct rk_space *, uint32_t count);
struct rk_space __wrap_meta_even_space(const struct rk_space *, uint32_t count);

struct rk_space
__wrap_meta_even_space(const struct rk_space *dir, uint32_t count)
{
	struct rk_space sum = __real_meta_even_space(dir, count);

	if (cl_moves && state.full_percent[cl_running->id - 1] > 0)
		sum.free_bytes = sum.total_bytes / 100 * (100 - state.full_percent[cl_running->id - 1]);
	return sum;
}

static void
bring_back(struct cl *cl)
{
	if (state.lost == NULL)
		return;
	cl_tell(cl, "the lost node %d returns", state.lost->id);
	state.lost->down_until_us = 0;
	cl_restart_within(state.lost, 100 * MS);
	state.lost = NULL;
}

static void
kill_node(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (lost || n->state != CL_UP || n->cl->ending)
		return;
	cl_progress_on_fault(n->cl);
	cl_node_die(n, cl_node_may_reboot(n));
	cl_restart_within(n, 10 * SECOND);
}

static void
ambush(struct cl *cl, int32_t target)
{
	if (state.ambushes == 0 || !sim_chance(cl->sim, 300000))
		return;
	state.ambushes--;
	struct cl_node *n = &cl->node[(sim_chance(cl->sim, 600000) ? target : cl_running->id) - 1];
	cl_after(cl, sim_below(cl->sim, cl_one_of(cl, 5 * MS, 50 * MS, 300 * MS)), kill_node, n);
	if (cl->chaos && state.may_return)
		bring_back(cl);
}

static void
ignore_response(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

static void
pause_moves(struct cl *cl, int64_t until_ms)
{
	char value[24];
	struct kp_incremental_alter_configs_req_resources_configs c = { .name = rk_lit("rookery.maintenance.until.ms") };
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = 4, .resource_name = rk_lit(""),
		.configs = { &c, 1 } };
	struct kp_incremental_alter_configs_req q = { .resources = { &r, 1 } };

	snprintf(value, sizeof value, "%" PRId64, until_ms);
	c.value = rk_str_of(value);
	cl_ask(&cl->admin, cl_some_broker(cl), KP_INCREMENTAL_ALTER_CONFIGS, 1, &q, 2 * SECOND, ignore_response, NULL);
}

/* A wall clock that steps back prolongs a pause, so the operator ends it. An earlier request may still arrive. */
static void
resume_moves(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || cl->ending || state.done || cl->failure[0] != 0)
		return;
	pause_moves(cl, 0);
	cl_after(cl, 5 * SECOND, resume_moves, cl);
}

static void
unregister(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || state.lost == NULL || cl->failure[0] != 0)
		return;
	struct kp_unregister_broker_req q = { .broker_id = state.lost->id };
	cl_tell(cl, "the operator unregisters broker %d", q.broker_id);
	cl_ask(&cl->admin, cl_some_broker(cl), KP_UNREGISTER_BROKER, 0, &q, SECOND, ignore_response, NULL);
	cl_after(cl, 3 * SECOND, unregister, cl);
}

static void
disturb(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || !cl->chaos || cl->failure[0] != 0)
		return;
	if (sim_chance(cl->sim, 200000))
		pause_moves(cl, rk_wall(&cl->node[0].w.env) + sim_below(cl->sim, 5000));
	else
		state.full_percent[sim_below(cl->sim, cl->nodes)] = (int32_t)cl_one_of(cl, 0, 0, cl_one_of(cl, 0, 85, 97));
	cl_after(cl, sim_below(cl->sim, 6 * SECOND), disturb, cl);
}

/* --- every change of a partition that an own move concerns, in any mode */

bool __real_meta_plan_own_move(struct meta_plan *, struct meta_candidates **, const struct kp_partition_record *,
    const int32_t *target, int32_t count);
bool __wrap_meta_plan_own_move(struct meta_plan *, struct meta_candidates **, const struct kp_partition_record *,
    const int32_t *target, int32_t count);

bool
__wrap_meta_plan_own_move(struct meta_plan *p, struct meta_candidates **brokers, const struct kp_partition_record *r,
    const int32_t *target, int32_t count)
{
	state.planning = true;
	bool planned = __real_meta_plan_own_move(p, brokers, r, target, count);
	state.planning = false;
	state.moved_us = cl_running->cl->sim->now_us;
	for (int32_t i = 0; cl_moves && planned && i < count; i++)
		if (!META_LISTED(r->replicas, target[i]))
			ambush(state.cl, target[i]);
	return planned;
}

static int32_t
staying(const struct kp_partition_record *r)
{
	return r->replicas.len - (int32_t)rk_max(r->removing_replicas.len, 0);
}

enum meta_outcome __real_meta_decide_change(const struct meta_election_rules *, const struct kp_partition_record *,
    const struct meta_change *, struct rk_arena *, struct kp_partition_record *);
enum meta_outcome __wrap_meta_decide_change(const struct meta_election_rules *, const struct kp_partition_record *,
    const struct meta_change *, struct rk_arena *, struct kp_partition_record *);

enum meta_outcome
__wrap_meta_decide_change(const struct meta_election_rules *rules, const struct kp_partition_record *old,
    const struct meta_change *how, struct rk_arena *a, struct kp_partition_record *now)
{
	enum meta_outcome outcome = __real_meta_decide_change(rules, old, how, a, now);
	struct meta_ids isr = how->isr != NULL ? *how->isr : (struct meta_ids){ old->isr.at, old->isr.len };
	int32_t unmoved = 0; /* the in-sync copies that it would have without the move */

	if (outcome == META_NO_ROOM)
		return outcome;
	if (how->replicas != NULL && meta_mover_of(now) == (state.planning ? META_OTHER_MOVE : META_OWN_MOVE))
		cl_fail(cl_running->cl, "partition %d: a reassignment looks like somebody else's", old->partition_id);
	if (!state.planning && (how->replicas != NULL || meta_mover_of(old) != META_OWN_MOVE))
		return outcome;
	for (int32_t i = 0; i < isr.len; i++)
		unmoved += isr.at[i] != how->gone && !META_LISTED(old->adding_replicas, isr.at[i]);
	if (state.planning && !state.racks) /* a cancellation gives up a new copy rather than a rack */
		unmoved = (int32_t)rk_max(unmoved, rk_min(isr.len, staying(old)));
	if (staying(now) != staying(old))
		cl_fail(cl_running->cl, "partition %d: a move changes the replication factor", old->partition_id);
	if (old->leader >= 0 && (how->gone < 0 || now->leader >= 0) && !how->deposes && now->isr.len < unmoved)
		cl_fail(cl_running->cl, "partition %d: a move leaves %d in-sync copies of %d", old->partition_id, now->isr.len,
		    unmoved);
	return outcome;
}

/* --- all partitions, internal ones too */

struct census {
	int32_t replicas[CL_NODES], total;
	int32_t degraded, moving, led_by_lost;
};

static bool
count(void *arg, const struct kp_partition_record *r)
{
	struct census *c = arg;

	for (int32_t i = 0; i < r->replicas.len; i++)
		c->replicas[r->replicas.at[i] - 1]++;
	c->total += r->replicas.len;
	bool everywhere = state.lost != NULL && staying(r) == (int32_t)state.cl->plan.brokers; /* it cannot be repaired */
	c->degraded += r->leader < 0 || r->isr.len < r->replicas.len - everywhere;
	c->moving += meta_mover_of(r) != META_NOT_MOVING;
	c->led_by_lost += state.lost != NULL && meta_is_electable(r, state.lost->id);
	return true;
}

/* Without a node that has all metadata, nothing counts as done. */
static struct census
take_census(struct cl *cl)
{
	struct cl_node *n = cl_best_informed(cl);
	struct census c = { .degraded = n == NULL, .led_by_lost = n == NULL };
	struct meta_view v;

	if (n == NULL)
		return c;
	meta_view_begin(n->node->image, &v);
	(void)meta_partitions_visit(&v, false, &(struct meta_place_of){ .partition = 0 }, &cl->arena, count, &c);
	meta_view_end(&v);
	return c;
}

/* Fails the seed unless the condition, which may use the census c, holds in time. */
#define AWAIT(us, condition, text)                                                                                    \
	for (int64_t end_us = cl->sim->now_us + (us); cl->failure[0] == 0 && (c = take_census(cl), !(condition));     \
	    run_for(cl, STEP))                                                                                        \
		if (cl->sim->now_us > end_us)                                                                         \
			cl_fail(cl, text " (%d partitions lack a copy, %d move)", c.degraded, c.moving)

void
cl_moves_begin(struct cl *cl)
{
	struct census c;
	char why[256];

	if (!cl_moves)
		return;
	AWAIT(REPAIR_MAX, c.degraded == 0 && cl_whole(cl, why), "the cluster does not start");
	state.lost = &cl->node[cl_some_broker(cl)];
	state.lost->down_until_us = INT64_MAX;
	cl_tell(cl, "node %d is lost", state.lost->id);
	cl_progress_on_fault(cl);
	cl_node_die(state.lost, cl_node_may_reboot(state.lost));
	/* If more failed now, the lost node might be the only one that may lead, which needs an operator. */
	AWAIT(REPAIR_MAX, c.led_by_lost == 0, "the lost broker stays electable");
	state.ambushes = 3;
	cl_after(cl, 1, disturb, cl);
}

/* The band for counts is 10% of the mean, and so is the least change that is worth a plan. */
static void
check_shares(struct cl *cl, const struct census *c)
{
	double mean = (double)c->total / cl->plan.brokers, slack = 1 + 0.2 * (mean > 10 ? mean : 10);

	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes && state.balances && !state.racks; n++)
		if (n->broker && (c->replicas[n->id - 1] < mean - slack || c->replicas[n->id - 1] > mean + slack))
			cl_fail(cl, "broker %d ends with %d replicas, and the mean is %.1f", n->id, c->replicas[n->id - 1], mean);
}

void
cl_moves_finish(struct cl *cl)
{
	struct census c;
	char why[256];

	if (!cl_moves)
		return;
	memset(state.full_percent, 0, sizeof state.full_percent);
	resume_moves(cl, false);
	/* After further crashes, an election can wait for the lost broker's log until that broker is unregistered. */
	cl_after(cl, sim_chance(cl->sim, 200000) ? 1 : UNREGISTER_US, unregister, cl);
	AWAIT(REPAIR_MAX, c.degraded == 0 && c.moving == 0, "the repair does not end");
	bring_back(cl);
	state.ambushes = 2;
	if (state.balances && sim_chance(cl->sim, 300000)) {
		int32_t full = cl_some_broker(cl);
		cl_tell(cl, "the disks of node %d look full", full + 1);
		state.full_percent[full] = 85;
		run_for(cl, FULL_US);
		state.full_percent[full] = 0;
	}
	cl->producing = false;
	state.moved_us = cl->sim->now_us;
	AWAIT(BALANCE_MAX, (state.moved_us = c.moving > 0 || !cl_whole(cl, why) ? cl->sim->now_us : state.moved_us)
	    < cl->sim->now_us - (state.balances ? REST : 0), "the moves do not end");
	state.ambushes = 0;
	state.done = true;
	if (cl->failure[0] == 0)
		check_shares(cl, &c);
}
