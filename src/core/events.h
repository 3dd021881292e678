/* events.h - logs changes of this broker's replicas, with bursts summarized (base/logging/burst.h). */
#ifndef CORE_EVENTS_H
#define CORE_EVENTS_H
#include "base/logging/burst.h"
#include "src/core/core.h"
#include "storage/log/retention.h"

/* The node's one table of bursts, which the layers above use too. The node flushes it. */
struct rk_bursts *core_bursts(struct core *);

void core_log_deleted_segments(struct core_partition *, const struct st_deleted deleted[ST_RETENTION_RULES]);
/* These two are called after the change. old_end is the log end offset before it. */
void core_log_truncated(struct core_partition *, int64_t old_end);
void core_log_restarted(struct core_partition *, int64_t old_end);
void core_log_fetch_error(struct core_partition *, int32_t leader, enum rk_err);
#endif
