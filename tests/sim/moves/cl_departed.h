/* cl_departed.h - replicas that have left their brokers (src/core/dirs/departed.h).
 *
 * None is deleted with the last copy of a committed batch, and none is left over when the faults have ended. */
#ifndef CL_DEPARTED_H
#define CL_DEPARTED_H
#include "tests/sim/cluster/cluster.h"

/* False: a broker has the folder of a partition that is not assigned to it, or a stray that no fault explains. */
bool cl_departed_gone(struct cl *, char why[256]);
/* Before the node stops. The manifest may never list a replica that has no durable record yet, so it may be a stray. */
void cl_departed_on_crash(struct cl_node *);
#endif
