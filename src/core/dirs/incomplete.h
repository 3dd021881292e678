/* incomplete.h - replicas whose log lacks files (storage/manifest/check.h). For the files of src/core only.
 *
 * A partition's only replica becomes read-only until an operator accepts the loss. Any other is replaced:
 *
 *	1. It goes offline, and is reported in the LOST directory. The controller takes it out of the ISR, and does not
 *	   elect it. If nobody leads, it reports where its log ended, so that a replica with all its records is elected.
 *	2. When another broker leads, its folder is renamed as a stray, and an empty replica follows that leader.
 *	3. The real directory is reported when the new replica has caught up and is not in the ELR.
 *
 * After a restart before step 2, the manifest shows the loss again. After a later one, the replica is an ordinary
 * follower: it is outside the ISR, and the broken pledge takes it out of the ELR. */
#ifndef CORE_INCOMPLETE_H
#define CORE_INCOMPLETE_H
#include "src/core/inside.h"

/* Handles the logs that have become incomplete. At startup, before recovery, and after each round of events. */
void core_incomplete_look(struct core *);
void core_incomplete_probe(struct core *); /* looks for the files of some open logs */
/* For the refill timer. True: step 2 is due. */
bool core_incomplete_step(struct core_partition *, const struct kp_partition_record *);
void core_incomplete_set_aside(struct core_partition *); /* in step 2, just before the partition is freed */
void core_refill_soon(struct core_partition *);          /* schedule.c: sets the timer if this replica needs it */
#endif
