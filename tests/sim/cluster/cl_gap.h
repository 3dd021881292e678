/* cl_gap.h - notices that a replica of a partition has started its log anew, after deleted records. */
#ifndef CL_GAP_H
#define CL_GAP_H
#include "src/core/core.h"
#include "storage/tiered/tiered.h"
#include "tests/sim/cluster/cluster.h"

struct cl_gap {
	int64_t start; /* the highest such log start */
	int64_t end[CL_NODES];
};

static inline void
cl_gap_observe(struct cl_gap *g, const struct cl_node *n, const struct core_partition *p)
{
	int64_t *end = &g->end[n->id - 1];

	if (p->log == NULL) {
		*end = p->found || p->offline ? *end : 0;
		return;
	}
	int64_t local = st_log_local_start(p->log);
	if (local > *end || (local < *end && local == st_log_end(p->log)))
		g->start = rk_max(g->start, st_log_start(p->log));
	*end = st_log_end(p->log);
}
#endif
