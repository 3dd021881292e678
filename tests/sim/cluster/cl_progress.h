/* cl_progress.h - checks that replication makes progress while one replica is slow or down.
 *
 * A follower that cannot keep up leaves the ISR and stays out. A leader with a sufficient and healthy ISR advances its
 * high watermark. Both are checked whenever the rest of the cluster is free of faults. */
#ifndef SIM_CL_PROGRESS_H
#define SIM_CL_PROGRESS_H
#include "tests/sim/cluster/cluster.h"

struct cl_progress *cl_progress_new(void); /* freed with rk_mem_put */
void cl_progress_watch(struct cl *);       /* takes a sample and checks it */
void cl_progress_on_fault(struct cl *);    /* any fault but a slow follower */

/* Two phases that create such periods, in the seeds whose plan has them. */
void cl_progress_slow_phase(struct cl *); /* before the other faults: a slow follower */
void cl_progress_heal(struct cl *);       /* cl_heal, but one broker returns only after the others have made progress */
#endif
