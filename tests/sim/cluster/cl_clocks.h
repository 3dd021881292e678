/* cl_clocks.h - steps of the nodes' wall clocks. */
#ifndef SIM_CL_CLOCKS_H
#define SIM_CL_CLOCKS_H
#include "tests/sim/cluster/cluster.h"

extern bool cl_clocks;             /* every seed has them */
void cl_clocks_start(struct cl *); /* with the other faults */
bool cl_clocks_jump(const struct cl *); /* in this seed, one clock jumps a year ahead */
/* How far the clocks' errors have been apart since then. Neither a jump nor a step of all clocks counts. */
int64_t cl_clocks_spread_ms(const struct cl *, int64_t since_us);
#endif
