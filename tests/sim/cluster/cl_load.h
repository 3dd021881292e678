/* cl_load.h - aims the clients' work at the faults, and measures how many faults strike while producers are active.
 *
 * A fault in an idle cluster cannot lose a record. Producers count as active if one without a transactional ID has a
 * batch that is not acknowledged yet, or has sent one within the last two seconds. */
#ifndef SIM_CL_LOAD_H
#define SIM_CL_LOAD_H
#include "tests/sim/cluster/cluster.h"

/* A client's pause: us around a fault, and longer between faults, where more requests would only cost time. */
int64_t cl_load_pause(struct cl *, int64_t us);

void cl_load_on_produce(struct cl *); /* such a producer sends a batch */
void cl_load_on_fault(struct cl *);
/* Prints the share of all runs so far, unless none had producers. False: it is too low, in enough faults to tell. */
bool cl_load_report(void);
#endif
