/* cl_outage.h - cluster_sim --outage: brokers without a controller quorum. */
#ifndef SIM_CL_OUTAGE_H
#define SIM_CL_OUTAGE_H
#include "tests/sim/cluster/cluster.h"

extern bool cl_outage;
/* With --outage: runs the outage and the network splits, after the clients have started and before the other faults.
 * With or without it, lease renewals are checked from then on, except with --babble. */
void cl_outage_play(struct cl *);
void cl_outage_run(struct cl *, int64_t us); /* passes time, without the checks of progress */
void cl_outage_applied(int16_t type, const void *record, int64_t offset); /* some node has applied a metadata record */
void cl_outage_free(void); /* with the other clients */
bool cl_missed_fencing(const struct cl_node *); /* a running broker has not applied the last record that fenced it */
#endif
