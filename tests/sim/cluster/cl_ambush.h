/* cl_ambush.h - faults that strike at the moment when a node begins something short. */
#ifndef SIM_CL_AMBUSH_H
#define SIM_CL_AMBUSH_H
#include "tests/sim/cluster/cluster.h"

extern bool cl_aim; /* --aim: each mode steers its seeds to branches that chance seldom reaches */

void cl_ambush_plan(struct cl *); /* adapts a plan without --mirror and --tier to --aim */

/* Both act only during the faults, and may be called from inside a node. */
void cl_ambush_kill(struct cl_node *, int64_t within_us);        /* kill -9; the node returns within a second */
void cl_ambush_disk(struct cl_node *, enum cl_fault disk_fault); /* if the seed has that kind of fault */
#endif
