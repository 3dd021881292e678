/* cl_outage.h - cluster_sim --outage: brokers without a controller quorum. */
#ifndef SIM_CL_OUTAGE_H
#define SIM_CL_OUTAGE_H
#include "tests/sim/cluster/cluster.h"

extern bool cl_outage;
/* With --outage: runs the outage and the network splits, after the clients have started and before the other faults. */
void cl_outage_play(struct cl *);
void cl_outage_free(void); /* with the other clients */
#endif
