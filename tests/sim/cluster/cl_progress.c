/* cl_progress.c - see cl_progress.h.
 *
 * The checks use the metadata, the ends of the logs and the high watermark. They do not use what a leader believes
 * about its followers. */
#include "tests/sim/cluster/cl_progress.h"
#include "src/core/inside.h"
#include "src/core/replication/racks.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "tests/sim/cluster/cl_load.h"
#include "tests/sim/cluster/cl_stall.h"

enum { SAMPLES = 128, STEP = 100 * MS, SLOW_PHASE = 6 * SECOND, DOWN_PHASE_MAX = 200 * SECOND };

struct history { /* of one partition, since its leader epoch or the calm period began */
	int64_t began_us;
	int64_t high; /* a mirror's leader can lower it, and append again, between two samples */
	int32_t leader_epoch;
	uint32_t count;
	struct sample {
		int64_t at_us, end;
	} sample[SAMPLES];             /* a ring: when the leader's log was first seen to have that end */
	int64_t expendable_us[CL_NODES]; /* since then the ISR has been sufficient and healthy without that node */
	int64_t healthy_us;            /* since then it has been sufficient and healthy as a whole */
};

struct cl_progress {
	bool disturbed;    /* there has been a fault, which may have left connections half open */
	int64_t calm_us;   /* since then there has been none */
	uint64_t topology; /* a hash of the nodes' states and the quorum's epoch */
	bool waiting;      /* at the last sample, a leader with a sufficient ISR had old uncommitted records */
	struct history history[CL_TOPICS][CL_PARTS];
};

struct cl_progress *
cl_progress_new(void)
{
	return rk_new(struct cl_progress);
}

void
cl_progress_on_fault(struct cl *cl)
{
	cl->progress->disturbed = true;
	cl->progress->calm_us = cl->sim->now_us;
}

/* --- calm periods */

static bool
is_impaired(const struct cl_node *n)
{
	const struct cl *cl = n->cl;

	for (const struct cl_node *m = cl->node; m < cl->node + cl->nodes; m++)
		if (cl->net->cut[n->w.place][m->w.place])
			return true;
	if (rk_max(n->w.hang.until_us, cl->net->deaf_until_us[n->w.place]) > cl->sim->now_us)
		return true;
	return n->state != CL_DOWN
	    && (n->w.asleep_us > cl->sim->now_us || n->spoilt || n->full || cl->net->slow_us[n->w.place] > 0);
}

/* Nodes may be down, but the quorum has a leader, and there is no other fault than a slow follower. */
static bool
is_calm(struct cl *cl)
{
	struct cl_progress *g = cl->progress;
	uint64_t topology = cl->lives;
	bool led = false, impaired = cl->net->reset > 0 || cl->stalls->until_us > cl->sim->now_us || cl->damage.node != NULL;

	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		bool leads = n->state == CL_UP && !node_failed(n->node) && node_leads(n->node);
		topology = topology * 1000003 + n->state + 4 * (uint64_t)(leads ? node_quorum_epoch(n->node) : 0);
		impaired |= is_impaired(n);
		led |= leads;
	}
	bool changed = topology != g->topology;
	g->topology = topology;
	if (changed || impaired || !led)
		g->calm_us = cl->sim->now_us;
	g->disturbed |= cl->chaos && (changed || impaired);
	return g->calm_us < cl->sim->now_us;
}

/* The leader looks for lagging followers every half replica.lag.time.max.ms. After a fault, its request may first time
 * out on a broken connection, and it may have to wait for its lease and for the metadata. */
static int64_t
bound_us(const struct cl *cl)
{
	const struct cl_plan *p = &cl->plan;
	int64_t recovery_ms = p->controller_timeout_ms + p->session_ms + p->fetch_ms + 2000;

	return (p->lag_ms * 3 / 2 + 1000 + (cl->progress->disturbed ? recovery_ms : 0)) * MS;
}

/* --- one partition */

/* The slow follower, or a node that still waits for a write from the time when its disk was slow. */
static bool
is_slow(const struct cl *cl, const struct cl_node *n)
{
	return n == cl->stalls->slow || cl->sim->now_us < n->w.stuck_until_us;
}

static struct core_partition *
replica_on(struct cl *cl, int32_t id, const struct cl_part *part)
{
	const struct cl_node *n = &cl->node[id - 1];

	if (n->state != CL_UP || node_failed(n->node) || !node_ready(n->node))
		return NULL;
	struct core_partition *p = core_partition(core_topic_named(n->node->core, rk_str_of(part->topic->name)), part->index);
	return p != NULL && !core_offline(p) && !p->found ? p : NULL;
}

static void
restart(struct history *h, int64_t now_us, int32_t leader_epoch)
{
	h->began_us = h->healthy_us = now_us;
	h->leader_epoch = leader_epoch;
	h->count = 0;
	for (uint32_t i = 0; i < CL_NODES; i++)
		h->expendable_us[i] = now_us;
}

/* For at least how long the leader has had a record at that offset. */
static int64_t
age_us(const struct history *h, int64_t offset, int64_t now_us)
{
	int64_t since_us = now_us;

	for (uint32_t i = h->count; i > 0 && h->count - i < SAMPLES && h->sample[(i - 1) % SAMPLES].end > offset; i--)
		since_us = h->sample[(i - 1) % SAMPLES].at_us;
	return now_us - since_us;
}

/* As in Kafka, the high watermark stands still while the ISR is below min.insync.replicas, and a follower that has
 * reached it may rejoin. So the check applies only if the other members are enough, and keep up. */
static void
check_followers(struct cl *cl, struct cl_part *part, struct history *h, const struct kp_partition_record *r,
    int32_t min_isr)
{
	int64_t now_us = cl->sim->now_us, lag_us[CL_NODES] = { 0 };
	bool member[CL_NODES] = { false }, healthy[CL_NODES] = { false };
	int32_t healthy_count = 0;

	for (int32_t i = 0; i < r->isr.len; i++) {
		int32_t k = r->isr.at[i] - 1;
		struct core_partition *p = replica_on(cl, k + 1, part);
		member[k] = true;
		lag_us[k] = p == NULL ? 0 : age_us(h, core_end(p), now_us);
		healthy[k] = p != NULL && !is_slow(cl, &cl->node[k]) && lag_us[k] < SECOND;
		healthy_count += healthy[k];
	}
	if (healthy_count < r->isr.len || healthy_count < min_isr)
		h->healthy_us = now_us;
	for (uint32_t k = 0; k < cl->nodes; k++) {
		int32_t others = healthy_count - healthy[k];
		if (others < r->isr.len - member[k] || others < min_isr)
			h->expendable_us[k] = now_us;
		if (rk_min(lag_us[k], now_us - h->expendable_us[k]) > bound_us(cl))
			cl_fail(cl, "%s-%d: node %u is in the ISR, although it has lagged behind leader %d for %" PRId64 " ms",
			    part->topic->name, part->index, k + 1, r->leader, lag_us[k] / MS);
	}
}

static void
watch_partition(struct cl *cl, struct cl_part *part, struct history *h)
{
	int64_t now_us = cl->sim->now_us;
	struct kp_partition_record r;
	struct core_partition *p = cl_partition_record(cl, part, &r) && r.leader > 0 ? replica_on(cl, r.leader, part) : NULL;

	if (p == NULL || is_slow(cl, &cl->node[r.leader - 1]) || core_conf(p)->min_insync_racks > 1) {
		restart(h, now_us, -1);
		return;
	}
	int64_t end = core_end(p), last = h->count == 0 ? -1 : h->sample[(h->count - 1) % SAMPLES].end;
	if (r.leader_epoch != h->leader_epoch || h->began_us < cl->progress->calm_us || end < last
	    || (p->high < h->high && core_read_only(p)))
		restart(h, now_us, r.leader_epoch);
	h->high = p->high;
	if (h->count == 0 || end > last)
		h->sample[h->count++ % SAMPLES] = (struct sample){ now_us, end };
	int32_t min_isr = rk_min(core_min_isr(p), r.replicas.len);
	check_followers(cl, part, h, &r, min_isr);
	int64_t waited_us = age_us(h, p->high, now_us);
	cl->progress->waiting |= r.isr.len >= min_isr && waited_us > 0;
	if (rk_min(waited_us, now_us - h->healthy_us) > bound_us(cl))
		cl_fail(cl, "%s-%d: the high watermark of leader %d has not passed %" PRId64 " for %" PRId64 " ms, although its "
		    "ISR is sufficient and healthy", part->topic->name, part->index, r.leader, p->high, waited_us / MS);
}

void
cl_progress_watch(struct cl *cl)
{
	cl->progress->waiting = false;
	if (!is_calm(cl))
		return;
	rk_arena_reset(&cl->arena);
	for (uint32_t t = 0; t < cl->plan.topics; t++)
		for (int32_t i = 0; i < cl->topic[t].parts; i++)
			watch_partition(cl, &cl->topic[t].part[i], &cl->progress->history[t][i]);
}

/* --- phases */

static void
run_for(struct cl *cl, int64_t us)
{
	for (int64_t until_us = cl->sim->now_us + us; cl->failure[0] == 0 && sim_run(cl->sim, until_us);)
		cl_after_event(cl);
}

void
cl_progress_slow_phase(struct cl *cl)
{
	if (!cl->plan.slow_phase)
		return;
	cl_load_on_fault(cl);
	cl_slow_follower(cl, SLOW_PHASE);
	run_for(cl, SLOW_PHASE);
}

void
cl_progress_heal(struct cl *cl)
{
	if (!cl->plan.down_phase) {
		cl_heal(cl);
		return;
	}
	struct cl_node *n = cl->stalls->joiner != NULL ? cl->stalls->joiner : &cl->node[cl_some_broker(cl)];
	cl_tell(cl, "node %d stays down", n->id);
	cl_load_on_fault(cl);
	cl_progress_on_fault(cl);
	n->down_until_us = INT64_MAX;
	if (n->state != CL_DOWN)
		cl_node_die(n, cl_node_may_reboot(n));
	cl_heal(cl);
	run_for(cl, 2 * SECOND + sim_below(cl->sim, SECOND));
	/* If a leader is stuck, the checks fail first. */
	for (int64_t us = 0; us < DOWN_PHASE_MAX && cl->progress->waiting && cl->failure[0] == 0; us += STEP)
		run_for(cl, STEP);
	cl_tell(cl, "node %d may return", n->id);
	n->down_until_us = 0;
}
