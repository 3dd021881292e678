/* status.h - the state of tiered storage, for responses, metrics and health checks. */
#ifndef TIER_STATUS_H
#define TIER_STATUS_H
#include "base/objects.h"
#include "src/core/core.h"

struct tier;

enum tier_activity { TIER_COPY, TIER_FETCH, TIER_DELETE, TIER_REBUILD, TIER_ACTIVITIES };
/* Requests count segments, except for TIER_FETCH: there, reads that were served, and failed downloads as errors. */
struct tier_counts {
	uint64_t requests, errors, bytes;
};

/* Remote records that the leader's log has replaced or lacks; all -1: there are none. */
struct tier_abandoned {
	int64_t start, end;
	int32_t epoch; /* the highest */
};

struct tier_status {
	bool loaded;            /* the remote metadata has been read; otherwise the remote values may be too low */
	bool restoring;         /* the leader, or after a requested restore its ISR or ELR, is not ready */
	bool undecided;         /* the leader waits until the operator chooses a history */
	int64_t restored_end;   /* where a requested restore has continued the log, in this leader epoch; -1: none did */
	struct tier_abandoned abandoned;
	int64_t log_start, local_start;
	int64_t highest_tiered; /* inclusive; -1: none */
	int64_t retained_start; /* where retention would put the log start if this cluster owned the key prefix; or -1 */
	int64_t local_bytes, active_bytes;
	int64_t remote_bytes, copy_lag_bytes, delete_lag_bytes;
	uint32_t remote_segments, copy_lag_segments, delete_lag_segments;
	const char *problem;              /* its latest failure, if that is recent; otherwise NULL */
	const struct tier_counts *counts; /* by activity, since this broker got the replica */
};
/* False: the partition is not tiered on this broker, or its log cannot be read. May open an idle log. */
bool tier_status(struct core_partition *, struct tier_status *);

enum tier_owner { TIER_OWNER_UNKNOWN, TIER_OWNER_SELF, TIER_OWNER_OTHER }; /* of the key prefix */

struct tier_stats {
	struct tier_counts counts[TIER_ACTIVITIES];
	uint64_t failures[RK_OBJECT_CAUSES];
	uint64_t downloaded_bytes;
	int64_t cache_bytes;
	uint32_t copies, downloads, waiting_partitions; /* now */
	uint32_t segments;                              /* of the whole cluster */
	bool loaded;
	enum tier_owner owner;
	bool unmarked_store; /* with TIER_OWNER_OTHER: nobody owns the prefix, and this cluster's segments may be elsewhere */
	const char *problem; /* as above */
};
struct tier_stats tier_stats(const struct tier *);
#endif
