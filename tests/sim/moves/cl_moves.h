/* cl_moves.h - cluster_sim --moves: repair and balancing under faults. Without the flag, nothing here changes a seed's
 * history. */
#ifndef SIM_CL_MOVES_H
#define SIM_CL_MOVES_H
#include "tests/sim/cluster/cluster.h"

extern bool cl_moves;
void cl_moves_plan(struct cl *);                /* after cl_plan */
void cl_moves_build(struct cl *);               /* after cl_build */
int32_t cl_moves_rack(const struct cl_node *);  /* -1: none */
bool cl_moves_is_lost(const struct cl_node *);  /* no administrator would assign a replica to it */
void cl_moves_begin(struct cl *);               /* after the clients have started, before the other faults */
void cl_moves_finish(struct cl *);              /* after the faults have ended */
#endif
