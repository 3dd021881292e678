/* cl_moves.c - see cl_moves.h.
 *
 * One broker is lost before the other faults begin. Meanwhile disks fill, an operator pauses moves, and the start of a
 * move often kills its target or the controller. When the faults end, every partition must get its copies back without
 * that broker. It then returns with its stale replicas and must get its share, all under load. Without load, the
 * brokers must become even and full disks must be relieved, and then nothing may move. */
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/unregister_broker.h"
#include "src/meta/image.h"
#include "src/node/controller/moves.h"
#include "tests/sim/cluster/cl_progress.h"
#include "tests/sim/moves/moves.h"

enum { REPAIR_MAX = 120 * SECOND, BALANCE_MAX = 240 * SECOND, UNREGISTER_US = 30 * SECOND };
enum { REST = 35 * SECOND }; /* longer than the controller waits before it balances, with the delays below */
enum { RELIEF_MAX = 400 * SECOND }; /* after a relief, a broker waits up to 6 minutes for the space to be freed */
enum { REPORT_US = 12 * SECOND, PAUSE_MS = 25000, JUMP_MS = 60000 };

bool cl_moves;
struct mv mv;

void
cl_moves_plan(struct cl *cl)
{
	static char delay[48];
	struct cl_plan *p = &cl->plan;

	mv = (struct mv){ .cl = cl };
	if (!cl_moves)
		return;
	mv.balances = sim_chance(cl->sim, 800000);
	mv.heavy = sim_chance(cl->sim, 600000);
	mv.racks = sim_chance(cl->sim, 400000) ? 2 + (int32_t)sim_below(cl->sim, 2) : 0;
	mv.may_return = sim_chance(cl->sim, 400000);
	mv.flaps = sim_chance(cl->sim, 200000);
	mv.delay_ms = (int32_t)cl_one_of(cl, 0, 2000, 8000);
	snprintf(delay, sizeof delay, "rookery.repair.delay.ms=%d", mv.delay_ms);
	mv.settings[0] = delay;
	mv.settings[1] = mv.balances ? "rookery.balance.enable=true" : "rookery.balance.enable=false";
	mv.settings[2] = "log.segment.delete.delay.ms=1000";
	cl->settings = mv.settings;
	p->brokers = 4 + (uint32_t)sim_below(cl->sim, 2);
	p->controllers = p->combined ? 3 : 1;
	p->jbod |= sim_chance(cl->sim, 250000);
	p->factor = (int16_t)(p->min_isr == 1 && sim_chance(cl->sim, 500000) ? 2 : 3);
	p->parts = (uint32_t)rk_max(p->parts, 3 + sim_below(cl->sim, 7));
	p->chaos_us = rk_min(p->chaos_us, 25 * SECOND);
	/* These rely on replicas that stay where they are, or on all nodes running. The lost broker is the one loss. */
	p->fault[CL_DAMAGE] = p->fault[CL_LOSE] = p->voters = 0;
	p->keyed = p->babbles = p->slow_phase = p->down_phase = false;
}

static void
sample(void *arg, bool lost)
{
	if (lost || mv.done)
		return;
	mv_disks_sample();
	mv_rules_sample();
	cl_after(arg, MV_STEP, sample, arg);
}

void
cl_moves_build(struct cl *cl)
{
	if (!cl_moves)
		return;
	mv.packed = sim_chance(cl->sim, 250000) ? &cl->node[cl_some_broker(cl)] : NULL;
	if (mv.packed != NULL)
		cl_tell(cl, "the disks of node %d are full", mv.packed->id);
	mv_disks_build();
	cl_after(cl, MV_STEP, sample, cl);
}

int32_t
cl_moves_rack(const struct cl_node *n)
{
	return mv.racks > 0 ? n->id % mv.racks : -1;
}

bool
cl_moves_is_lost(const struct cl_node *n)
{
	return cl_moves && n == mv.lost;
}

static void
run_for(struct cl *cl, int64_t us)
{
	for (int64_t end_us = cl->sim->now_us + us; cl->failure[0] == 0 && sim_run(cl->sim, end_us);)
		cl_after_event(cl);
}

/* --- faults */

void __real_node_survey_run(struct rk_timer *, int64_t now_ms);
void __wrap_node_survey_run(struct rk_timer *, int64_t now_ms);

/* A broker's registration changes during every survey, as when one flaps in a cluster whose surveys take seconds. */
void
__wrap_node_survey_run(struct rk_timer *t, int64_t now_ms)
{
	struct node_moves *m = rk_of(t, struct node_moves, survey_timer);

	__real_node_survey_run(t, now_ms);
	if (mv.flaps && mv.lost != NULL && m->survey != NULL)
		node_moves_on_record(m->node, KP_BROKER_REGISTRATION_CHANGE_RECORD, NULL);
}

static void
bring_back(struct cl *cl)
{
	if (mv.lost == NULL)
		return;
	cl_tell(cl, "the lost node %d returns", mv.lost->id);
	mv.lost->down_until_us = 0;
	cl_restart_within(mv.lost, 100 * MS);
	mv.lost = NULL;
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

void
mv_ambush(int32_t target)
{
	struct cl *cl = mv.cl;

	if (mv.ambushes == 0 || !sim_chance(cl->sim, 300000))
		return;
	mv.ambushes--;
	struct cl_node *n = &cl->node[(sim_chance(cl->sim, 600000) ? target : cl_running->id) - 1];
	cl_after(cl, sim_below(cl->sim, cl_one_of(cl, 5 * MS, 50 * MS, 300 * MS)), kill_node, n);
	if (cl->chaos && mv.may_return)
		bring_back(cl);
}

static void
ignore_response(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

/* n: NULL for all brokers */
static void
set_config(struct cl *cl, const struct cl_node *n, const char *key, int64_t number)
{
	char value[24], id[16] = "";

	snprintf(value, sizeof value, "%" PRId64, number);
	if (n != NULL)
		snprintf(id, sizeof id, "%d", n->id);
	struct kp_incremental_alter_configs_req_resources_configs c = { .name = rk_str_of(key), .value = rk_str_of(value) };
	struct kp_incremental_alter_configs_req_resources r = { .resource_type = 4, .resource_name = rk_str_of(id),
		.configs = { &c, 1 } };
	struct kp_incremental_alter_configs_req q = { .resources = { &r, 1 } };
	cl_ask(&cl->admin, n != NULL ? n->id - 1 : cl_some_broker(cl), KP_INCREMENTAL_ALTER_CONFIGS, 1, &q, 2 * SECOND,
	    ignore_response, NULL);
}

static void
pause_moves(struct cl *cl, int64_t until_ms)
{
	set_config(cl, NULL, "rookery.maintenance.until.ms", until_ms);
}

/* The operator ends a pause, which a wall clock that steps back prolongs, and lifts the throttles of a few KB per
 * second that cl_config.c has set. An earlier request may still arrive. */
static void
resume_moves(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || cl->ending || !mv.resumes || cl->failure[0] != 0)
		return;
	pause_moves(cl, 0);
	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n->broker && n->state == CL_UP && n->node->conf->replica_alter_log_dirs_io_max_bytes_per_second < INT64_MAX)
			set_config(cl, n, "replica.alter.log.dirs.io.max.bytes.per.second", INT64_MAX);
	cl_after(cl, 5 * SECOND, resume_moves, cl);
}

static void
unregister(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || mv.lost == NULL || cl->failure[0] != 0)
		return;
	struct kp_unregister_broker_req q = { .broker_id = mv.unregistered = mv.lost->id };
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
	struct cl_node *n = &cl->node[cl_some_broker(cl)];
	int32_t percent = (int32_t)cl_one_of(cl, 0, 85, cl_one_of(cl, 0, 73, 97));
	if (sim_chance(cl->sim, 200000))
		pause_moves(cl, rk_wall(&cl->node[0].w.env) + sim_below(cl->sim, 10000));
	else if (n != mv.packed && sim_chance(cl->sim, 500000))
		mv_fill_dir(n, (uint32_t)sim_below(cl->sim, mv_dirs(n)), percent);
	else if (n != mv.packed)
		mv_fill(n, percent);
	cl_after(cl, sim_below(cl->sim, 6 * SECOND), disturb, cl);
}

/* --- all partitions, internal ones too */

struct census {
	int32_t replicas[CL_NODES], total;
	int32_t degraded, moving, led_by_lost;
	char example[32]; /* the replicas of a degraded one; ? marks those outside the ISR */
	int64_t largest_bytes;
	bool movable[CL_NODES]; /* it has a replica with records that a broker with an almost empty disk could take */
};

/* The partition's replicas in the node's rack, without one. */
static int32_t
others_in_rack(const struct kp_partition_record *r, int32_t without, const struct cl_node *n)
{
	int32_t count = 0;

	for (int32_t i = 0; i < r->replicas.len && mv.racks > 0; i++)
		count += r->replicas.at[i] != without && cl_moves_rack(&mv.cl->node[r->replicas.at[i] - 1]) == cl_moves_rack(n);
	return count;
}

/* Only the repair of a lost replica may spread a partition less evenly across its racks. */
static bool
has_replacement(const struct kp_partition_record *r, int32_t id)
{
	const struct cl_node *old = &mv.cl->node[id - 1];

	for (const struct cl_node *n = mv.cl->node; n < mv.cl->node + mv.cl->nodes; n++)
		if (n != mv.lost && mv_may_replace(r, id, n) && mv_percent(mv_disks_of(n)) < 50
		    && (old == mv.lost || others_in_rack(r, id, n) <= others_in_rack(r, id, old)))
			return true;
	return false;
}

static bool
count(void *arg, const struct kp_partition_record *r)
{
	struct census *c = arg;
	int64_t bytes = mv_bytes(r);
	bool waits = mv.lost != NULL && META_LISTED(r->replicas, mv.lost->id) && !has_replacement(r, mv.lost->id);

	for (int32_t i = 0; i < r->replicas.len; i++) {
		c->replicas[r->replicas.at[i] - 1]++;
		c->movable[r->replicas.at[i] - 1] |= bytes > 0 && has_replacement(r, r->replicas.at[i]);
	}
	c->total += r->replicas.len;
	c->largest_bytes = rk_max(c->largest_bytes, bytes);
	if ((r->leader < 0 || r->isr.len < mv_staying(r) - waits) && c->degraded++ == 0) {
		c->example[0] = '\0';
		for (int32_t i = 0; i < r->replicas.len; i++)
			snprintf(c->example + strlen(c->example), sizeof c->example - strlen(c->example), " %d%s", r->replicas.at[i],
			    META_LISTED(r->isr, r->replicas.at[i]) ? "" : "?");
	}
	c->moving += meta_mover_of(r) != META_NOT_MOVING && !(waits && meta_cancelling(r));
	c->led_by_lost += mv.lost != NULL && meta_is_electable(r, mv.lost->id);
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
	    run_for(cl, MV_STEP))                                                                                     \
		if (cl->sim->now_us > end_us)                                                                         \
			cl_fail(cl, text " (%d partitions move, %d lack a copy:%s)", c.moving, c.degraded, c.example)

/* --- the script */

/* Returns when every running node knows of the pause. */
static void
pause_all(struct cl *cl)
{
	int64_t until_ms = rk_wall(&cl->node[0].w.env) + PAUSE_MS;

	cl_tell(cl, "the operator pauses moves");
	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		while (cl->failure[0] == 0 && n->state == CL_UP && n->node->conf->rookery_maintenance_until_ms != until_ms) {
			pause_moves(cl, until_ms);
			run_for(cl, MV_STEP);
			if (rk_wall(&cl->node[0].w.env) > until_ms)
				cl_fail(cl, "node %d does not hear of the pause", n->id);
		}
}

/* The checkers of compacted topics need clocks that do not run ahead. */
static void
hurry_controller(struct cl *cl)
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->plan.controllers; n++)
		if (n->state == CL_UP && node_active_is(n->node))
			mv.hurried = n;
	if (mv.hurried == NULL || cl->plan.controllers == 1 || cl->plan.compacts || cl->plan.config_gap_us > 0) {
		mv.hurried = NULL;
		return;
	}
	cl_tell(cl, "the wall clock of node %d is ahead for a while", mv.hurried->id);
	mv.hurried->w.wall_ms += JUMP_MS;
	run_for(cl, 10 * SECOND);
	struct cl_node *n = mv.hurried;
	mv.hurried = NULL;
	mv_rules_sample(); /* its peers remember that clock, and more faults can leave it in the majority */
	n->w.wall_ms -= JUMP_MS;
}

void
cl_moves_begin(struct cl *cl)
{
	struct census c;
	char why[256];

	if (!cl_moves)
		return;
	AWAIT(REPAIR_MAX, c.degraded == 0 && cl_whole(cl, why), "the cluster does not start");
	bool announced = sim_chance(cl->sim, 250000);
	if (announced)
		pause_all(cl);
	mv.lost = &cl->node[cl_some_broker(cl)];
	mv.lost->down_until_us = INT64_MAX;
	cl_tell(cl, "node %d is lost", mv.lost->id);
	cl_progress_on_fault(cl);
	cl_node_die(mv.lost, cl_node_may_reboot(mv.lost));
	/* If more failed now, the lost node might be the only one that may lead, which needs an operator. */
	AWAIT(REPAIR_MAX, c.led_by_lost == 0, "the lost broker stays electable");
	if (announced)
		hurry_controller(cl);
	mv.ambushes = 3;
	cl_after(cl, 1, disturb, cl);
}

static struct census
await_rest(struct cl *cl)
{
	struct census c;
	char why[256];

	mv.moved_us = cl->sim->now_us;
	AWAIT(BALANCE_MAX, (mv.moved_us = c.moving > 0 || mv.dir_moves > 0 || !cl_whole(cl, why) ? cl->sim->now_us
	    : mv.moved_us) < cl->sim->now_us - (mv.balances ? REST : 0), "the moves do not end");
	return c;
}

/* The band for counts is 10% of the mean, and so is the least change that is worth a plan. Bytes count for more, and
 * can be only as even as the largest partition allows. */
static void
check_shares(struct cl *cl, const struct census *c)
{
	double share[CL_NODES], mean = 0;

	for (uint32_t i = 0; i < cl->nodes; i++) {
		share[i] = mv.heavy ? (double)mv_disks_of(&cl->node[i]).replica_bytes : c->replicas[i];
		mean += share[i] / cl->plan.brokers;
	}
	double slack = mv.heavy ? 0.1 * mean + 0.6 * (double)c->largest_bytes : 1 + 0.2 * (mean > 10 ? mean : 10);
	for (uint32_t i = 0; i < cl->nodes; i++)
		if (cl->node[i].broker && (share[i] < mean - slack || share[i] > mean + slack))
			cl_fail(cl, "broker %u ends with %.0f %s, and the mean is %.1f (the largest partition has %" PRId64 " bytes)", i + 1,
			    share[i], mv.heavy ? "bytes" : "replicas", mean, c->largest_bytes);
}

/* Another broker is nearly too full to help. */
static void
relieve_broker(struct cl *cl, const struct cl_node *full)
{
	const struct cl_node *tight = &cl->node[cl_some_broker(cl)];
	struct census c;

	cl_tell(cl, "the disks of node %d are 73%% full, and soon those of node %d 85%%", tight->id, full->id);
	mv_fill(tight, 73);
	run_for(cl, REPORT_US);
	mv_fill(full, 85);
	AWAIT(BALANCE_MAX, mv_percent(mv_disks_of(full)) <= 80 || !c.movable[full->id - 1], "a full broker is not relieved");
	c = await_rest(cl);
	if (mv_percent(mv_disks_of(full)) > 80 && c.movable[full->id - 1])
		cl_fail(cl, "the disks of broker %d are %.1f%% full again", full->id, mv_percent(mv_disks_of(full)));
	if (tight != full && mv_percent(mv_disks_of(tight)) > 75.5)
		cl_fail(cl, "moves fill the disks of broker %d to %.1f%%", tight->id, mv_percent(mv_disks_of(tight)));
}

static void
relieve_directory(struct cl *cl, const struct cl_node *n)
{
	struct mv_volume *v = mv.volume[n->id - 1];
	uint32_t dir = v[1].replica_bytes > v[0].replica_bytes;
	bool paused = sim_chance(cl->sim, 300000);
	int64_t had = v[!dir].replica_bytes;

	if (paused)
		pause_all(cl);
	cl_tell(cl, "directory %u of node %d is 85%% full", dir, n->id);
	mv_fill_dir(n, dir, 85);
	run_for(cl, REPORT_US);
	if (paused && v[!dir].replica_bytes > had + had / 10 + v[dir].replica_bytes / 20)
		cl_fail(cl, "broker %d relieves a directory during a pause", n->id);
	struct census c = await_rest(cl);
	AWAIT(RELIEF_MAX, mv_percent(v[dir]) <= 80 || v[dir].replica_bytes == 0, "a full directory is not relieved");
}

void
cl_moves_finish(struct cl *cl)
{
	struct cl_node *lost = mv.lost;
	struct census c;

	if (!cl_moves)
		return;
	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n != mv.packed)
			mv_fill(n, 0);
	mv.resumes = true;
	resume_moves(cl, false);
	/* After further crashes, an election can wait for the lost broker's log until that broker is unregistered. */
	cl_after(cl, sim_chance(cl->sim, 200000) ? 1 : UNREGISTER_US, unregister, cl);
	AWAIT(REPAIR_MAX, c.degraded == 0 && c.moving == 0, "the repair does not end");
	if (mv.packed != NULL)
		mv_fill(mv.packed, 0);
	bring_back(cl);
	mv.ambushes = 2;
	AWAIT(BALANCE_MAX, c.degraded == 0 && c.moving == 0
	    && (lost == NULL || !mv.balances || c.total < 3 * (int32_t)cl->plan.brokers || c.replicas[lost->id - 1] > 0),
	    "under load, the returned broker gets no replica, or the moves do not end");
	cl->producing = false;
	c = await_rest(cl);
	mv.ambushes = 0;
	mv.resumes = false;
	if (cl->failure[0] == 0 && mv.balances && mv.racks == 0)
		check_shares(cl, &c);
	if (mv.balances && cl->plan.jbod && sim_chance(cl->sim, 600000))
		relieve_directory(cl, &cl->node[cl_some_broker(cl)]);
	else if (mv.balances && sim_chance(cl->sim, 400000))
		relieve_broker(cl, &cl->node[cl_some_broker(cl)]);
	mv.done = true;
}
