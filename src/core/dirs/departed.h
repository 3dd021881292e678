/* departed.h - the files of replicas that have left this broker.
 *
 * A replica that has left is deleted when the partition's leader is known to have its records. What the leader may
 * lack stays in a -stray folder. The metadata cannot show that, because it may have been rolled back, so the evidence
 * is always a comparison of the two logs. A replica that was replicating until it left has just had one. For any
 * other, and whenever only one replica stays in sync, the folder keeps its name and its account while this
 * broker asks the leader, with OffsetForLeaderEpoch.
 *
 * All state is in memory. After a restart, the folder is found again and the question is repeated. */
#ifndef CORE_DEPARTED_H
#define CORE_DEPARTED_H
#include "src/core/core.h"

struct kp_offset_for_leader_epoch_req;
struct kp_offset_for_leader_epoch_res;
struct kp_partition_record;

/* --- for src/node, which sends the requests, one at a time */
/* due is called from the loop when core_departed_request may have a request. */
void core_departed_listen(struct core *, void (*due)(void *arg), void *arg);
/* Fills in the next request, in the arena, and returns the broker to send it to; -1: there is none now. */
int32_t core_departed_request(struct core *, struct rk_arena *, struct kp_offset_for_leader_epoch_req *);
/* Ends the request. res is NULL if it failed. Call core_departed_request next. */
void core_departed_response(struct core *, const struct kp_offset_for_leader_epoch_res *res);

/* --- for the core */
void core_departed_init(struct core *);
/* Takes over the files of a partition that is about to be freed. r assigns it to other brokers; NULL: its topic is
 * deleted. in_step: the result of core_departed_in_step. */
void core_departed_take(struct core_partition *, const struct kp_partition_record *r, bool in_step,
    bool was_copy /* a follower that was not electable */);
/* Whether replication has shown that r's leader has the replica's committed records. Ask before it loses its role. */
bool core_departed_in_step(const struct core_partition *, const struct kp_partition_record *r);
/* At start: a folder of a partition that this broker has no replica of. */
void core_departed_found(struct core *, uint8_t dir, const struct st_found *);
void core_departed_recover(struct core *);          /* at start: the logs that were not closed cleanly. Waits */
void core_departed_return(struct core_partition *); /* a new replica continues the log that waits here, if any */
void core_departed_topic_deleted(struct core_topic *);
struct st_log *core_departed_log(const struct core_topic *, int32_t index); /* NULL: none waits, or it is not open */
rk_must_use enum rk_err core_departed_close(struct core *); /* at a clean stop. Waits */
void core_departed_free(struct core *);                     /* without a write */
#endif
