/* cl_load.c - see cl_load.h. */
#include "tests/sim/cluster/cl_load.h"
#include "tests/sim/mirror/mirror.h"
#include "tests/sim/tier/tier.h"

enum { RECENT = 2 * SECOND, PERCENT_MIN = 90, ENOUGH_FAULTS = 300 };

enum { BEFORE_FAULT = 100 * MS, AFTER_FAULT = 100 * MS, SLOWDOWN = 16 };

static uint64_t faults, faults_under_load;

int64_t
cl_load_pause(struct cl *cl, int64_t us)
{
	int64_t now_us = cl->sim->now_us, calm_us = cl->next_fault_us - BEFORE_FAULT - now_us;

	if (!cl->producing || now_us < cl->last_fault_us + AFTER_FAULT)
		return us;
	return cl->next_fault_us < now_us ? us * SLOWDOWN : rk_min(us * SLOWDOWN, rk_max(calm_us, 0) + us);
}

void
cl_load_on_produce(struct cl *cl)
{
	cl->loaded_until_us = cl->sim->now_us + RECENT;
	if (cl->peer != NULL) /* the mirror carries the load to the other cluster */
		cl->peer->loaded_until_us = cl->loaded_until_us;
}

static bool
has_pending_batch(const struct cl *cl)
{
	bool pending = false;

	for (uint32_t i = 0; i < cl->plan.producers; i++)
		pending |= !cl_producer_done(&cl->producer[i]);
	for (const struct mi_site *s = mi.site; cl_mirror && s < mi.site + MI_SITES; s++)
		for (const struct mi_producer *p = s->producer; p < s->producer + MI_PRODUCERS; p++)
			pending |= !p->transactional && p->write != NULL;
	for (const struct ti_producer *p = ti.producer; cl_tier && p < ti.producer + TI_PRODUCERS; p++)
		pending |= !p->transactional && p->log != NULL;
	return pending;
}

void
cl_load_on_fault(struct cl *cl)
{
	cl->last_fault_us = cl->sim->now_us;
	if (cl->plan.topics == 0 || (cl_tier && !cl->producing)) /* no topic, or a phase that is meant to have no writes */
		return;
	faults++;
	faults_under_load += cl->sim->now_us < cl->loaded_until_us || has_pending_batch(cl);
}

bool
cl_load_report(void)
{
	if (faults == 0)
		return true;
	printf("%.1f%% of %" PRIu64 " faults struck while producers were active\n",
	    100.0 * (double)faults_under_load / (double)faults, faults);
	if (faults < ENOUGH_FAULTS || faults_under_load * 100 >= faults * PERCENT_MIN)
		return true;
	printf("the range of seeds fails: that share must be at least %d%%\n", PERCENT_MIN);
	return false;
}
