/* soak.c - see soak.h.
 *
 * A node's memory is what it frees when it dies. In a steady state, those objects date from the warm-up or from the
 * last moments. An allocation site that still holds many from every period in between is leaking. */
#include "tests/sim/soak/soak.h"

enum { PERIOD = 10 * SECOND };
enum { GROWTH_MIN = 10 }; /* fewer objects in a period can be the connections and members of restarted clients */

bool cl_soak;

/* Topics, segments and index entries rightly take memory, so no more of them are created. A producer ID
 * that has used up its epochs expires within a period. */
void
soak_plan(struct cl *cl)
{
	static const char *const settings[] = { "log.index.size.max.bytes=10485760",
		"log.index.interval.bytes=1000000000", "producer.id.expiration.ms=8000",
		"producer.id.expiration.check.interval.ms=1000", NULL };
	struct cl_plan *p = &cl->plan;

	soak_heap_period(cl_soak ? 0 : -1);
	if (!cl_soak)
		return;
	memset(p->fault, 0, sizeof p->fault);
	p->admin = p->isr_stalls = 0;
	p->config_gap_us = 0;
	p->slow_phase = p->down_phase = p->babbles = p->keyed = p->compacts = p->again = p->deletes = false;
	p->rights = p->open = false; /* the ACL index keeps up to 1,000 deleted entries, which is more than a run deletes */
	p->segment_bytes = 1 << 30;
	p->chaos_us = SOAK_PERIODS * PERIOD; /* the producers spread their batches over it */
	cl->settings = settings;
}

void
soak_play(struct cl *cl)
{
	if (!cl_soak)
		return;
	for (uint32_t i = 0; i < cl->plan.tids; i++) /* the budget of transactions must last to the end */
		cl->tid[i].pace_us = cl->plan.tids * 300 * MS;
	for (int period = 0; period < SOAK_PERIODS; period++) {
		int64_t end_us = cl->sim->now_us + PERIOD;
		soak_heap_period(period);
		while (cl->failure[0] == 0 && sim_run(cl->sim, end_us))
			cl_after_event(cl);
	}
	cl->plan.chaos_us = SECOND;
}

static int64_t
least_growth(const struct soak_site *s)
{
	int64_t least = INT64_MAX;

	for (int i = 1; i < SOAK_PERIODS; i++)
		least = rk_min(least, s->objects[i]);
	return least;
}

void
soak_verify(struct cl *cl)
{
	for (struct cl_node *n = cl->node; cl_soak && cl->failure[0] == 0 && n < cl->node + cl->nodes; n++) {
		uint32_t count;
		soak_heap_collect();
		cl_node_die(n, false);
		const struct soak_site *sites = soak_heap_collected(&count);
		for (const struct soak_site *s = sites; s < sites + count; s++)
			if (least_growth(s) >= GROWTH_MIN)
				cl_fail(cl, "the memory of node %d keeps growing, by at least %" PRId64 " objects every %d s: "
				    "addr2line -fipe tests/sim/cluster_sim %#" PRIxPTR, n->id, least_growth(s), PERIOD / SECOND, s->address);
	}
}
