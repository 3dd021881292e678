/* cl_hang.c - checks every early fencing, and with --hang also when one must and must not happen. See cl_hang.h. */
#include "tests/sim/cluster/cl_hang.h"
#include "src/core/inside.h"
#include "src/core/lease.h"
#include "src/core/replication/racks.h"
#include "src/node/inside.h"
#include "src/node/liveness/liveness.h"
#include "src/node/quorum/quorum.h"
#include "storage/dir/reserve.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/cluster/cl_outage.h"
#include "tests/sim/cluster/cl_progress.h"

enum { PINNED_SEEDS = 1000, STEP = 250 * MS };
enum { FENCED_WITHIN = 2 * SECOND, ELECTED_WITHIN = SECOND, FLAPS_FENCED_MAX = 3 };

bool cl_hang, cl_impaired;
static uint32_t early_fencings;
static bool early_step; /* the step that is being planned belongs to an early fencing */
static uint32_t hung; /* one bit for each node ID that a scenario keeps frozen */

void
cl_hang_plan(struct cl *cl)
{
	struct cl_plan *p = &cl->plan;

	p->default_timeouts = cl_hang
	    || (cl->seed > PINNED_SEEDS && !cl_outage && rk_hash(&cl->seed, sizeof cl->seed, 0x4a6) % 3 == 0);
	if (!p->default_timeouts)
		return;
	p->session_ms = 9000;
	p->beat_ms = p->fetch_ms = 2000;
	if (cl_impaired) /* the first scenario needs a cluster in which no disk was slow recently */
		p->slow_phase = false;
	if (cl_hang)
		p->fault[CL_SLEEP] += 3, p->fault[CL_ISOLATE] += 3;
}

/* --- every early fencing (sim.am: --wrap) */

static bool
is_last_in_sync(const struct meta_view *v, int32_t broker)
{
	struct kp_partition_record r;
	struct meta_topics walk;
	struct rk_arena a;
	bool last = false;

	rk_arena_init(&a, SIZE_MAX);
	for (bool more = meta_topics_begin(&walk, v, rk_lit("")); more; more = meta_topics_next(&walk))
		for (int32_t i = 0; meta_partition(v, walk.topic.id, i, &a, &r); i++) {
			bool member = false, others = false;
			for (int32_t k = 0; k < r.isr.len; k++) {
				member |= r.isr.at[k] == broker;
				others |= r.isr.at[k] != broker && (r.isr.at[k] > CL_NODES || (hung >> r.isr.at[k] & 1) == 0);
			}
			last |= member && !others;
		}
	meta_topics_end(&walk);
	rk_arena_free(&a);
	return last;
}

/* The plan of a controller that has been replaced is never committed. */
static bool
is_replaced(const struct cl *cl, const struct cl_node *controller)
{
	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n->node != NULL && node_quorum_epoch(n->node) > node_quorum_epoch(controller->node))
			return true;
	return false;
}

static void
check_fencing(struct cl_node *controller, const struct meta_view *v, int32_t id)
{
	struct cl *cl = controller->cl;
	struct node *victim = id >= 1 && id <= (int32_t)cl->nodes ? cl->node[id - 1].node : NULL;

	cl_tell(cl, "node %d fences node %d early", controller->id, id);
	early_step = true;
	if (is_last_in_sync(v, id))
		cl_fail(cl, "node %d is fenced early, although it has a last in-sync replica", id);
	if (victim != NULL && victim->ready && !is_replaced(cl, controller) && !core_lease_expired(victim->core)
	    && rk_now(victim->env) < victim->lease_ms)
		cl_fail(cl, "node %d is fenced early while it holds its lease", id);
}

bool __real_meta_broker_replaceable(struct meta_plan *, int32_t id, meta_broker_runs *);
bool __wrap_meta_broker_replaceable(struct meta_plan *, int32_t id, meta_broker_runs *);
bool __real_meta_shed_partitions(struct meta_plan *, int32_t id, struct meta_place_of *);
bool __wrap_meta_shed_partitions(struct meta_plan *, int32_t id, struct meta_place_of *);
int64_t __real_node_liveness_lease_end(const struct node *);
int64_t __wrap_node_liveness_lease_end(const struct node *);

/* This is the controller's last condition. */
bool
__wrap_meta_broker_replaceable(struct meta_plan *p, int32_t id, meta_broker_runs *runs)
{
	bool fences = __real_meta_broker_replaceable(p, id, runs) || cl_bug_is(CL_BUG_HANG_LAST);

	if (fences)
		check_fencing(rk_of(p->env, struct cl_node, w.env), &p->view, id);
	return fences;
}

/* Every step of a fencing is checked, but only the first one counts. An abandoned fencing has moved leaders too. */
bool
__wrap_meta_shed_partitions(struct meta_plan *p, int32_t id, struct meta_place_of *next)
{
	early_fencings += early_step && rk_uuid_eq(next->topic, (struct rk_uuid){ 0 });
	early_step = false;
	return __real_meta_shed_partitions(p, id, next);
}

int64_t
__wrap_node_liveness_lease_end(const struct node *n)
{
	return cl_bug_is(CL_BUG_HANG_LEASE) ? INT64_MAX : __real_node_liveness_lease_end(n);
}

/* --- scenarios */

static void
cut(struct cl *cl, const struct cl_node *n, uint32_t from_first)
{
	for (const struct cl_node *o = cl->node; o < cl->node + from_first; o++)
		cl->net->cut[n->w.place][o->w.place] = cl->net->cut[o->w.place][n->w.place] = o != n;
}

static void
mend(struct cl *cl)
{
	cl_tell(cl, "the network is mended");
	memset(cl->net->cut, 0, sizeof cl->net->cut);
}

static bool
is_needed(struct cl *cl, const struct cl_node *victim)
{
	const struct cl_node *informed = cl_best_informed(cl);
	struct meta_view v;

	if (informed == NULL) /* only the victim had applied the newest records; the caller asks again */
		return false;
	meta_view_begin(informed->node->image, &v);
	bool needed = is_last_in_sync(&v, victim->id);
	meta_view_end(&v);
	return needed;
}

/* A broker is frozen, isolated or loses power. */
static void
hang(struct cl *cl, struct cl_node *victim)
{
	int64_t how = sim_below(cl->sim, cl->plan.caching ? 2 : 3), down_us = 3 * SECOND + sim_below(cl->sim, 3 * SECOND);
	int64_t within_us = FENCED_WITHIN + (node_leads(victim->node) ? ELECTED_WITHIN : 0);
	bool needed = is_needed(cl, victim);

	cl_tell(cl, "node %d hangs", victim->id);
	if (how == 0)
		victim->w.asleep_us = cl->sim->now_us + down_us;
	else if (how == 1)
		cut(cl, victim, cl->nodes);
	else
		cl_node_die(victim, true);
	for (int64_t us = 0; us < within_us; us += STEP) {
		cl_outage_run(cl, STEP);
		needed |= is_needed(cl, victim);
	}
	const struct cl_node *informed = cl_best_informed(cl);
	if (!needed && (informed == NULL || !node_broker_seen(informed->node, victim->id).fenced))
		cl_fail(cl, "node %d hangs, but is not fenced after %" PRId64 " ms", victim->id, within_us / MS);
	cl_outage_run(cl, down_us - within_us);
	mend(cl);
	cl_restart_within(victim, SECOND);
}

/* Each outage is shorter than a session. */
static void
flap(struct cl *cl, struct cl_node *victim)
{
	for (int i = 0; i < 2 * FLAPS_FENCED_MAX; i++) {
		cl_tell(cl, "the link of node %d fails", victim->id);
		cut(cl, victim, cl->nodes);
		cl_outage_run(cl, 2 * SECOND + sim_below(cl->sim, 4 * SECOND));
		mend(cl);
		cl_outage_run(cl, 3 * SECOND);
	}
	if (early_fencings > FLAPS_FENCED_MAX)
		cl_fail(cl, "a flapping link causes %u early fencings", early_fencings);
}

static void
expect_no_fencing(struct cl *cl, int64_t us, const char *what)
{
	cl_tell(cl, "%s", what);
	cl_outage_run(cl, us);
	if (early_fencings > 0)
		cl_fail(cl, "a broker is fenced early when %s", what);
	mend(cl);
}

/* Neither may count on the other as the successor in a partition that only they have in sync. */
static void
hang_two(struct cl *cl, struct cl_node *victim)
{
	struct cl_node *other = &cl->node[cl_some_broker(cl)];

	cl_tell(cl, "nodes %d and %d hang", victim->id, other->id);
	victim->w.asleep_us = other->w.asleep_us = cl->sim->now_us + 4 * SECOND;
	hung = 1u << victim->id | 1u << other->id;
	cl_outage_run(cl, 4 * SECOND);
	hung = 0;
}

static void
stall_all(struct cl *cl)
{
	int64_t us = SECOND + sim_below(cl->sim, 4 * SECOND);

	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		n->w.asleep_us = cl->sim->now_us + us + sim_below(cl->sim, 300 * MS);
	expect_no_fencing(cl, us + 3 * SECOND, "every process stalls");
}

/* With separate controllers: of one broker that replicates with others, or of all brokers. */
static void
lose_controllers(struct cl *cl, struct cl_node *victim)
{
	bool all = sim_chance(cl->sim, 500000) || rk_list_empty(&victim->node->core->feed_sessions_used);

	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n == victim || (all && n->broker))
			cut(cl, n, cl->plan.controllers);
	expect_no_fencing(cl, 5 * SECOND, all ? "all brokers lose the controllers" : "a broker loses only the controllers");
}

/* --- nodes that run but cannot make progress */

enum impairment { DIR_HANGS, METADATA_HANGS, ALL_HANGS, UNREACHABLE, DISK_FULL, IMPAIRMENTS };
enum { RESUMES_WITHIN = 5 * SECOND };

static void
impair(struct cl_node *n, enum impairment how, int64_t us)
{
	static const char *const what[] = { "a log directory hangs", "the metadata log hangs", "the disk hangs",
		"nobody can connect", "the disk is full" };
	int64_t until_us = n->cl->sim->now_us + us;

	cl_tell(n->cl, "node %d: %s for %" PRId64 " ms", n->id, what[how], us / MS);
	cl_progress_on_fault(n->cl);
	if (how == UNREACHABLE) {
		n->cl->net->deaf_until_us[n->w.place] = until_us;
	} else if (how == DISK_FULL) { /* until cl_disk_repair */
		n->full = true;
		sim_disk_faults(n->disk)->space_bytes = sim_disk_used(n->disk);
	} else {
		n->w.hang = (struct sim_hang){ until_us, how == DIR_HANGS ? n->data : how == ALL_HANGS ? "" : NULL,
			how != DIR_HANGS };
	}
}

/* Beside the other faults, so that nodes also crash and stop in these states. */
static void
impair_again(void *arg, bool lost)
{
	struct cl *cl = arg;

	if (lost || !cl->chaos)
		return;
	struct cl_node *n = &cl->node[sim_below(cl->sim, cl->nodes)];
	enum impairment how = (enum impairment)sim_below(cl->sim, DISK_FULL);
	if (n->w.hang.until_us <= cl->sim->now_us)
		impair(n, how, SECOND + sim_below(cl->sim, 7 * SECOND));
	cl_after(cl, SECOND + sim_below(cl->sim, 10 * SECOND), impair_again, cl);
}

/* A replica with two others in sync, that the fault is known to hold up by now. */
static bool
is_stuck(struct cl_node *n, enum impairment how, struct cl_part *part)
{
	const struct core_partition *p = core_partition(core_topic_of(n->node->core, part->topic->id), part->index);

	if (p == NULL || p->isr < 3 || core_min_isr(p) >= p->isr || how == METADATA_HANGS)
		return false;
	if (how == DISK_FULL || how == UNREACHABLE)
		return how == DISK_FULL || p->leads;
	return p->log != NULL && !core_conf(p)->write_caching && st_log_stable(p->log) < st_log_end(p->log)
	    && (how == ALL_HANGS || strcmp(st_dir_path(n->node->dir[p->dir]), n->data) == 0);
}

/* A full disk has room again if the node has released a preallocation. */
static bool
has_room(struct cl_node *n, int64_t bytes)
{
	return sim_disk_faults(n->disk)->space_bytes - sim_disk_used(n->disk) >= bytes;
}

/* Only a directory that has just rejected a write then still counts as full. */
static bool
is_writable_again(struct cl_node *n, struct cl_part *part)
{
	const struct core_partition *p = core_partition(core_topic_of(n->node->core, part->topic->id), part->index);

	return p != NULL && has_room(n, 1 << 20) && !st_dir_rejects_writes(n->node->dir[p->dir]);
}

static void
expect_handover(struct cl *cl, struct cl_node *victim, enum impairment how)
{
	struct cl_part *stuck[CL_TOPICS * CL_PARTS];
	struct kp_partition_record r;
	uint32_t count = 0;

	impair(victim, how, RESUMES_WITHIN + SECOND);
	cl_outage_run(cl, SECOND);
	for (uint32_t t = 0; t < cl->plan.topics && victim->node != NULL; t++)
		for (int32_t i = 0; i < cl->topic[t].parts; i++)
			if (is_stuck(victim, how, &cl->topic[t].part[i]))
				stuck[count++] = &cl->topic[t].part[i];
	for (int64_t us = SECOND; us < RESUMES_WITHIN; us += STEP) {
		for (uint32_t i = count; how == DISK_FULL && victim->node != NULL && i-- > 0;)
			if (is_writable_again(victim, stuck[i]))
				stuck[i] = stuck[--count];
		cl_outage_run(cl, STEP);
	}
	bool can_lead = how == DIR_HANGS || (how == DISK_FULL && has_room(victim, NODE_METADATA_FREE_BYTES));
	if (!can_lead && cl->plan.controllers >= 3 && victim->node != NULL && node_leads(victim->node))
		cl_fail(cl, "node %d is impaired, but remains the active controller", victim->id);
	/* With a short lag limit, an unreachable leader can drop its followers first. The last replica must then stay. */
	bool may_be_last = how == UNREACHABLE && cl->plan.lag_ms * MS < RESUMES_WITHIN;
	for (uint32_t i = 0; i < count; i++)
		if (cl_partition_record(cl, stuck[i], &r) && core_among(r.isr.at, r.isr.len, victim->id)
		    && !(may_be_last && r.isr.len == 1))
			cl_fail(cl, "node %d is impaired, but remains in the ISR of %s-%d", victim->id, stuck[i]->topic->name,
			    stuck[i]->index);
	cl_disk_repair(victim);
}

static void
hang_all_disks(struct cl *cl)
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		impair(n, ALL_HANGS, RESUMES_WITHIN);
	for (int64_t us = 0; us < RESUMES_WITHIN + SECOND; us += STEP) {
		cl_outage_run(cl, STEP);
		for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
			if (n->node != NULL && node_liveness_any_impaired(n->node))
				cl_fail(cl, "node %d excludes a broker, although all disks hang", n->id);
	}
}

static void
play_impaired(struct cl *cl, struct cl_node *victim)
{
	int64_t how = sim_below(cl->sim, IMPAIRMENTS + 1);
	bool controller = sim_chance(cl->sim, 400000);

	for (struct cl_node *n = cl->node; controller && n < cl->node + cl->nodes; n++)
		if (n->node != NULL && node_leads(n->node))
			victim = n;
	if (how == IMPAIRMENTS)
		hang_all_disks(cl);
	else
		expect_handover(cl, victim, (enum impairment)how);
	cl_after(cl, SECOND, impair_again, cl);
}

void
cl_hang_play(struct cl *cl)
{
	char why[256];

	if (!cl_hang || cl->nodes == 1)
		return;
	cl_outage_run(cl, SECOND);
	for (int i = 0; i < 100 && cl->failure[0] == 0 && !cl_whole(cl, why); i++)
		cl_outage_run(cl, STEP);
	if (cl->failure[0] != 0)
		return;
	struct cl_node *victim = &cl->node[cl_some_broker(cl)];
	int64_t which = sim_below(cl->sim, 8);
	early_fencings = 0;
	if (cl_impaired)
		play_impaired(cl, victim);
	else if (which == 0)
		flap(cl, victim);
	else if (which == 1)
		stall_all(cl);
	else if (which <= 3 && !cl->plan.combined)
		lose_controllers(cl, victim);
	else if (which >= 6)
		hang_two(cl, victim);
	else
		hang(cl, victim);
}
