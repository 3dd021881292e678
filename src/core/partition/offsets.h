/* offsets.h - the only code that changes a partition's high watermark or log start, or shortens or replaces its log.
 *
 * replica/step.c decides; these functions do it, and update everything that depends on the offsets. Unless the log
 * is broken, each of them leaves log start <= high watermark <= log end. Only core_rewind lowers any of the three.
 * tools/tidy forbids these changes in other files. */
#ifndef CORE_OFFSETS_H
#define CORE_OFFSETS_H
#include "src/core/core.h"

/* For a follower, or for a leader that is read-only or being restored. Such a leader's waiters fail, and its followers
 * must fetch anew. Creates the log if it was never written. After an error the log is a prefix of what it was, or
 * empty, or the partition is broken; a follower may then have lost its fetcher. Blocks on I/O. */
rk_must_use enum rk_err core_rewind(struct core_partition *, struct core_rewind);
/* core_rewind for an empty log that starts inside the next batch to copy. It keeps its producers. */
rk_must_use enum rk_err core_rewind_to_batch(struct core_partition *, int64_t base);
/* core_rewind for a log that has diverged, and may be tiered. These errors leave it unchanged. RK_NOT_AT_HAND: src/tier
 * prepares the change, so ask again. RK_NOT_FOUND: the store lacks the records before the offset. */
rk_must_use enum rk_err core_rewind_tiered(struct core_partition *, struct core_rewind);
bool core_cuts_remote(const struct core_partition *, int64_t offset); /* it has remote records on both sides */

enum core_segments {
	CORE_DELETE_SEGMENTS, /* those below the new log start, now */
	CORE_KEEP_SEGMENTS,   /* for src/tier, which deletes them when the new log start is durable; that begins now */
};
/* Raises the log start, at most to the high watermark. False: it is unchanged. */
bool core_raise_start(struct core_partition *, int64_t offset, enum core_segments);
/* Deletes the segments below the log start and those that retention does not keep, which can raise the log start.
 * retention.ms does not apply on a follower, or while expiry is paused (rk_expiry_date). */
void core_apply_retention(struct core_partition *);
/* While the node waits for a metadata snapshot, the cluster may have newer topic configs. Retention and compaction
 * pause, because the other replicas would follow this one's deletions. */
void core_set_configs_outdated(struct core *, bool);
bool core_configs_outdated(const struct core *);

/* Raises the high watermark to offset, which is at most the log end; a lower offset is ignored. Acknowledges the
 * produce requests that waited for it. */
void core_raise_high(struct core_partition *, int64_t offset);
/* The log was replaced by its copy in another log directory. A follower fetches anew from its end. */
void core_offsets_moved(struct core_partition *);

/* --- before a partition has an open log */
void core_offsets_load(struct core_partition *, int64_t checkpointed_high); /* negative: there is none */
/* The log was found on disk, and is the partition's from now on. */
void core_offsets_open(struct core_partition *, struct st_log *);

/* Sets the records from the offset on aside, in a log that no partition has (dirs/departed.h). Blocks on I/O. */
rk_must_use enum rk_err core_truncate_departed(struct core *, struct st_log *, int64_t offset);
#endif
