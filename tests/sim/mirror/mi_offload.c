/* mi_offload.c - --mirror --tier --aim: replicas crash while they truncate in their remote range. See mirror.h.
 *
 * The source's unclean election waits until the mirror's followers have the divergence only in remote storage. When one
 * of them truncates its log there, its leader often crashes, and so does that follower. */
#include "src/core/inside.h"
#include "src/core/partition/offsets.h"
#include "src/node/inside.h"
#include "src/tier/inside.h"
#include "tests/sim/cluster/cl_ambush.h"
#include "tests/sim/mirror/mirror.h"

enum { OFFLOAD_PATIENCE = 30 * SECOND, AMBUSHES = 5 };

void
mi_offload_plan(struct mi_plan *p)
{
	if (!cl_aim || !cl_tier)
		return;
	p->offloads = p->unclean = true;
	p->topics = 1;
	p->late_topic = p->races = p->deletes = p->compacts = p->pauses = p->starts_late = false;
}

static bool
is_only_remote(const struct mi_log *l, int64_t offset)
{
	const struct cl *cl = l->site->cl;

	for (const struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		if (!n->broker)
			continue;
		if (n->state != CL_UP || !node_ready(n->node))
			return false;
		const struct core_partition *p = core_partition(core_topic_of(n->node->core, l->part->topic->id), l->part->index);
		if (p != NULL && p->log != NULL && !p->leads && !st_log_is_remote(p->log, offset))
			return false;
	}
	return mi_end(l) > offset;
}

void
mi_await_remote(const struct mi_log *l, int64_t offset)
{
	int64_t until_us = mi.sim->now_us + OFFLOAD_PATIENCE;

	mi_await(is_only_remote(l, offset) || mi.sim->now_us >= until_us);
}

__typeof__(tier_copy_is_proved) __real_tier_copy_is_proved, __wrap_tier_copy_is_proved;

/* In half of the partitions, the leader still has the divergence on its disk. */
bool
__wrap_tier_copy_is_proved(struct tier_replica *r, int64_t end)
{
	return __real_tier_copy_is_proved(r, end)
	    && !(mi.plan.offloads && r->at->topic->id.id[15] % 2 == 0 && r->at->leads && core_read_only(r->at));
}

static void
depose(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (!lost && n->state == CL_UP)
		mi_take_down(n, mi.sim->now_us + n->cl->plan.session_ms * MS + sim_below(mi.sim, 3 * SECOND));
}

static void
restart(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (!lost && n->state == CL_UP)
		mi_take_down(n, mi.sim->now_us + sim_below(mi.sim, 200 * MS));
}

__typeof__(tier_rewind_prepare) __real_tier_rewind_prepare, __wrap_tier_rewind_prepare;

enum rk_err
__wrap_tier_rewind_prepare(struct core_partition *p, struct core_rewind *request, bool asks_leader)
{
	enum rk_err err = __real_tier_rewind_prepare(p, request, asks_leader);

	if (!mi.plan.offloads || request->producers.at == NULL || p->leader < 1 || !core_read_only(p)
	    || ++mi.truncations > AMBUSHES) /* faults must end for the final checks */
		return err;
	struct cl *cl = mi.site[1].cl;
	if (sim_below(mi.sim, 3) > 0)
		cl_after(cl, 0, depose, &cl->node[p->leader - 1]);
	if (sim_below(mi.sim, 2) > 0)
		cl_after(cl, 0, restart, &cl->node[core_of(p)->node_id - 1]);
	return err;
}
