/* mv_rules.c - the rules of doc/repair.md, checked whenever a controller starts a move or changes its partition.
 *
 * The checks use the controller's committed metadata and the simulator's time, and none of the mover's own state. */
#include "src/meta/election/election.h"
#include "src/node/controller/controller.h"
#include "tests/sim/moves/moves.h"

enum {
	DRIFT_US = 10 * MS,
	SURVEY_AGE_US = 5 * SECOND,  /* a broker that was empty so recently may not count for an outage */
	REPORT_AGE_US = 70 * SECOND, /* a report can take 30 s to arrive, and is believed for another 30 s */
};

int32_t
mv_staying(const struct kp_partition_record *r)
{
	return r->replicas.len - (int32_t)rk_max(r->removing_replicas.len, 0);
}

/* Of the replicas that are not listed, and of one more broker or NULL. */
static int32_t
racks_of(const struct kp_partition_record *r, const int32_t *without, int32_t count, const struct cl_node *more)
{
	uint32_t racks = more == NULL || mv.racks == 0 ? 0 : 1u << cl_moves_rack(more);

	for (int32_t i = 0; i < r->replicas.len && mv.racks > 0; i++)
		if (!meta_has(without, count, r->replicas.at[i]))
			racks |= 1u << cl_moves_rack(&mv.cl->node[r->replicas.at[i] - 1]);
	return __builtin_popcount(racks);
}

bool
mv_may_replace(const struct kp_partition_record *r, int32_t replica, const struct cl_node *n)
{
	return n->broker && !META_LISTED(r->replicas, n->id) && racks_of(r, &replica, 1, n) >= racks_of(r, NULL, 0, NULL);
}

/* --- what each controller has seen */

struct cluster {
	struct kp_register_broker_record broker[CL_NODES];
	bool registered[CL_NODES], holds[CL_NODES];
};

static bool
note_holders(void *arg, const struct kp_partition_record *r)
{
	for (int32_t i = 0; i < r->replicas.len; i++)
		((struct cluster *)arg)->holds[r->replicas.at[i] - 1] |= !META_LISTED(r->removing_replicas, r->replicas.at[i]);
	return true;
}

static bool
is_present(const struct cluster *c, uint32_t i)
{
	return c->registered[i] && !c->broker[i].fenced;
}

/* Absence counts only while the controller is active. */
static void
observe(const struct cl_node *n, struct cluster *c, struct rk_arena *a)
{
	bool active = n->state != CL_DOWN && node_active_is(n->node);
	struct meta_view v;

	*c = (struct cluster){ 0 };
	if (active) {
		meta_view_begin(n->node->image, &v);
		(void)meta_partitions_visit(&v, false, &(struct meta_place_of){ .partition = 0 }, a, note_holders, c);
		for (uint32_t i = 0; i < mv.cl->nodes; i++)
			c->registered[i] = meta_broker(&v, mv.cl->node[i].id, a, &c->broker[i]);
		meta_view_end(&v);
	}
	for (uint32_t i = 0; i < mv.cl->nodes; i++) {
		if (!active || is_present(c, i))
			mv.present_us[n->id - 1][i] = mv.cl->sim->now_us;
		if (active && !c->holds[i])
			mv.empty_us[n->id - 1][i] = mv.cl->sim->now_us;
	}
}

static void
observe_clocks(void)
{
	for (struct cl_node *n = mv.cl->node; n < mv.cl->node + mv.cl->nodes; n++)
		if (n != mv.hurried)
			mv.ahead_ms = rk_max(mv.ahead_ms, rk_wall(&n->w.env) - mv.cl->sim->now_us / MS);
}

void
mv_rules_sample(void)
{
	struct cluster c;

	observe_clocks();
	for (uint32_t i = 0; i < mv.cl->plan.controllers; i++)
		observe(&mv.cl->node[i], &c, &mv.cl->arena);
}

/* --- the start of a move */

static void
check_repair(const struct cluster *c, const struct kp_partition_record *r, int32_t index)
{
	struct cl *cl = mv.cl;
	int32_t id = r->replicas.at[index], away = 0, present = 0;
	const struct kp_register_broker_record *b = &c->broker[id - 1];
	int64_t away_us = cl->sim->now_us - mv.present_us[cl_running->id - 1][id - 1];

	if (is_present(c, (uint32_t)id - 1) ? meta_directory_online(b->log_dirs.at, b->log_dirs.len, r->directories.at[index])
	    : away_us < mv.delay_ms * MS - DRIFT_US)
		cl_fail(cl, "partition %d: a repair starts when broker %d has been away for %" PRId64 " ms of %d", r->partition_id,
		    id, away_us / MS, mv.delay_ms);
	for (uint32_t i = 0; i < cl->nodes; i++) {
		present += is_present(c, i);
		away += c->registered[i] && c->broker[i].fenced
		    && mv.empty_us[cl_running->id - 1][i] < cl->sim->now_us - SURVEY_AGE_US;
	}
	if (3 * away > away + present)
		cl_fail(cl, "partition %d: a repair starts while %d of %d brokers are away", r->partition_id, away, away + present);
}

static void
check_start(const struct kp_partition_record *r, const int32_t *target, int32_t count, int32_t to)
{
	struct cl *cl = mv.cl;
	struct rk_arena arena;
	struct cluster c;

	rk_arena_init(&arena, SIZE_MAX);
	observe_clocks();
	observe(cl_running, &c, &arena);
	if (cl->sim->now_us / MS + mv.ahead_ms + 100 < cl_running->node->conf->rookery_maintenance_until_ms)
		cl_fail(cl, "partition %d: a move starts during a pause", r->partition_id);
	if (mv.roomy_us[to - 1] < cl->sim->now_us - REPORT_AGE_US)
		cl_fail(cl, "partition %d: a move goes to broker %d, whose disks are full", r->partition_id, to);
	for (int32_t i = 0; i < r->replicas.len; i++) {
		if (META_LISTED(r->removing_replicas, r->replicas.at[i]) || meta_has(target, count, r->replicas.at[i]))
			continue;
		cl_tell(cl, "partition %d (%" PRId64 " bytes) moves from %d to %d, which has %" PRId64 " bytes and is %.1f%% full",
		    r->partition_id, mv_bytes(r), r->replicas.at[i], to, mv_disks_of(&cl->node[to - 1]).replica_bytes,
		    mv_percent(mv_disks_of(&cl->node[to - 1])));
		if (!META_LISTED(r->isr, r->replicas.at[i]))
			check_repair(&c, r, i);
		else if (!mv.balances || r->isr.len < r->replicas.len)
			cl_fail(cl, "partition %d: the in-sync replica %d moves without a reason", r->partition_id, r->replicas.at[i]);
	}
	rk_arena_free(&arena);
}

bool __real_meta_plan_own_move(struct meta_plan *, struct meta_candidates **, const struct kp_partition_record *,
    const int32_t *target, int32_t count);
bool __wrap_meta_plan_own_move(struct meta_plan *, struct meta_candidates **, const struct kp_partition_record *,
    const int32_t *target, int32_t count);

bool
__wrap_meta_plan_own_move(struct meta_plan *p, struct meta_candidates **brokers, const struct kp_partition_record *r,
    const int32_t *target, int32_t count)
{
	mv.planning = true;
	bool planned = __real_meta_plan_own_move(p, brokers, r, target, count);
	mv.planning = false;
	mv.moved_us = cl_running->cl->sim->now_us;
	for (int32_t i = 0; cl_moves && planned && i < count; i++)
		if (!META_LISTED(r->replicas, target[i])) {
			check_start(r, target, count, target[i]);
			mv_ambush(target[i]);
		}
	return planned;
}

/* --- every change of a partition that an own move concerns, in any mode */

/* Before the move. The metadata has a broker's rack only in its registration. */
static int32_t
known_racks(const struct kp_partition_record *r)
{
	int32_t without[CL_NODES + 1] = { mv.unregistered };

	for (int32_t i = 0; i < r->adding_replicas.len; i++)
		without[1 + i] = r->adding_replicas.at[i];
	return racks_of(r, without, 1 + r->adding_replicas.len, NULL);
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
	if (how->replicas != NULL && meta_mover_of(now) == (mv.planning ? META_OTHER_MOVE : META_OWN_MOVE))
		cl_fail(cl_running->cl, "partition %d: a reassignment looks like somebody else's", old->partition_id);
	if (!mv.planning && (how->replicas != NULL || meta_mover_of(old) != META_OWN_MOVE))
		return outcome;
	for (int32_t i = 0; i < isr.len; i++)
		unmoved += isr.at[i] != how->gone && !META_LISTED(old->adding_replicas, isr.at[i]);
	if (mv.planning && mv.racks == 0) /* a cancellation gives up a new copy rather than a rack */
		unmoved = (int32_t)rk_max(unmoved, rk_min(isr.len, mv_staying(old)));
	if (mv_staying(now) != mv_staying(old))
		cl_fail(cl_running->cl, "partition %d: a move changes the replication factor", old->partition_id);
	if (racks_of(now, now->removing_replicas.at, now->removing_replicas.len, NULL) < known_racks(old))
		cl_fail(cl_running->cl, "partition %d: a move leaves it in fewer racks", old->partition_id);
	if (old->leader >= 0 && (how->gone < 0 || now->leader >= 0) && !how->deposes && now->isr.len < unmoved)
		cl_fail(cl_running->cl, "partition %d: a move leaves %d in-sync copies of %d", old->partition_id, now->isr.len,
		    unmoved);
	return outcome;
}
