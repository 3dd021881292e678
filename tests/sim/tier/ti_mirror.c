/* ti_mirror.c - with --mirror --tier, the topics of cluster B are tiered. The mirror's model and clients check them. */
#include "src/node/inside.h"
#include "tests/sim/cluster/cl_ambush.h"
#include "tests/sim/tier/tier.h"

void
ti_mirror_evict(const struct core_partition *p, int32_t node_id, int64_t end)
{
	for (uint32_t t = 0; t < ti.cl->plan.topics; t++)
		if (rk_str_is(p->topic->name, ti.cl->topic[t].name)) {
			int64_t *highest = &ti.evicted_end[node_id - 1][t][p->index];
			*highest = rk_max(*highest, end);
		}
}

static bool
off_disk(const struct cl_node *n, const struct cl_part *p, int64_t offset)
{
	return p->number < CL_TOPICS * CL_PARTS && offset < ti.evicted_end[n->id - 1][p->topic - ti.cl->topic][p->index];
}

/* Tiering is never switched off, because the mirror's model does not know that loss. */
static void
change_configs(void *arg, bool lost)
{
	if (lost)
		return;
	const struct cl_node *n = &ti.cl->node[cl_some_broker(ti.cl)];
	bool varies = ti.cl->chaos && !cl_aim; /* mi_offload.c needs a short local retention */

	for (uint32_t t = 0; t < ti.cl->plan.topics && n->state == CL_UP; t++) {
		const struct core_topic *topic = core_topic_named(n->node->core, rk_str_of(ti.cl->topic[t].name));
		if (topic != NULL && !ti.cl->topic[t].compacted && (!topic->rules.tiered || (varies && ti_percent(12))))
			ti_enable(t, !topic->rules.tiered);
	}
	if (varies && ti_percent(15))
		ti_tune_brokers();
	cl_after(ti.cl, 500 * MS, change_configs, arg);
}

void
ti_mirror_start(struct cl *cl)
{
	ti.cl = cl;
	ti.covered[TI_RUN] = 1;
	rk_arena_init(&ti.arena, SIZE_MAX);
	ti_configure_brokers(cl);
	cl_client_init(cl, &ti.operator, CL_CLIENT_PLACE + 7);
	ti_store_start();
	cl->off_disk = off_disk;
	cl->plan.fault[CL_DAMAGE] = 0;
	cl_after(cl, SECOND, change_configs, NULL);
}
