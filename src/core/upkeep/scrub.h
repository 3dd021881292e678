/* scrub.h - the background scrub of a broker's logs, and the repair of what it finds.
 *
 * A pass verifies all partitions in the order of their topic IDs, one segment at a time, at
 * rookery.scrub.bytes.per.second. It begins rookery.scrub.interval.ms after the previous one began. Offsets at which a
 * reader met damage are verified first. The position of the pass and the known damage survive a restart.
 *
 * A damaged range is fetched from another replica with a Fetch request, which leaders and followers both
 * answer. src/node sends the requests, one at a time. */
#ifndef CORE_SCRUB_H
#define CORE_SCRUB_H
#include "src/core/core.h"

struct kp_fetch_req;
struct kp_fetch_res;

/* With this replica ID, the request reads to the end of the log, as in Kafka. We require ClusterAction for that. */
enum { CORE_REPAIR_REPLICA = -3 };

/* due is called from the loop when core_repair_request may have a request. */
void core_repair_listen(struct core *, void (*due)(void *arg), void *arg);
/* Fills in the next request, in the arena, and returns the broker to send it to; -1: there is none now. */
int32_t core_repair_request(struct core *, struct rk_arena *, struct kp_fetch_req *);
/* Ends the request. res is NULL if it failed. Call core_repair_request next. */
void core_repair_response(struct core *, const struct kp_fetch_res *res);

/* Has one closed segment verified next, completely and even if the scrub is disabled. For a segment that cannot be
 * copied to remote storage. */
void core_scrub_segment(struct core_partition *, int64_t base);
bool core_scrub_verifying(const struct core_partition *, int64_t base); /* that has not ended yet */
/* Its log has no known or suspected damage, and no missing files. */
bool core_scrub_is_intact(const struct core_partition *);

struct core_scrub_counts {
	uint64_t bytes, passes, damaged, repaired;
	uint32_t unrepaired; /* damaged ranges now */
};
struct core_scrub_counts core_scrub_counts(struct core *);

/* --- for the core */
void core_scrub_init(struct core *);
void core_scrub_start(struct core *);   /* the partitions are loaded */
void core_scrub_schedule(struct core *); /* the configs may have changed */
void core_scrub_flush(struct core *);   /* takes the readers' suspicions */
bool core_scrub_stop(struct core *);    /* true: a job is running, and core_stop_counted follows it */
void core_scrub_free(struct core *);
#endif
