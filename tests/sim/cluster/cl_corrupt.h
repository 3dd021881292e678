/* cl_corrupt.h - damage that recovery must report, folders that cannot be written, and interrupted first syncs. */
#ifndef SIM_CL_CORRUPT_H
#define SIM_CL_CORRUPT_H
#include "tests/sim/cluster/cluster.h"

/* --- cl_corrupt.c */
extern bool cl_segments; /* most losses are removed or shortened segments */
/* Damages one log of a node that is down, if one has a place where the damage can be detected. */
void cl_corrupt(struct cl_node *);
void cl_corrupt_before_start(struct cl_node *);
/* After each event: the first recovery since the damage has reported a loss, or has restored the records. */
void cl_corrupt_check(struct cl_node *);

/* --- cl_disk.c */
void cl_disk_check(struct cl_node *); /* after each event: that check, and no read-only folder is in use as a replica */

/* --- cl_first_sync.c, for the topic of cl_again.c */
/* Sends the topic's first record. A replica may then lose power, and the topic is deleted while that node is down. */
void cl_first_sync_write(struct cl_again *, struct rk_str topic);
/* No broker uses a log of an earlier topic with that name. */
void cl_first_sync_check(struct cl *, struct rk_str topic);
#endif
