/* mirror.h - what the leader of a mirror partition does to its log (doc/internals/mirroring.md).
 *
 * Such a leader follows another cluster. It refuses clients' records, appends batches unchanged, and begins no epoch
 * of its own in the log. Its followers and its high watermark work as for any partition. src/mirror decides what to
 * append or truncate. */
#ifndef CORE_MIRROR_H
#define CORE_MIRROR_H
#include "src/core/core.h"

/* The first member of struct mirror_partition. */
struct core_mirror_leader {
	bool compared; /* with the source's log, in this leader epoch */
};

/* These need core_check_leader to pass. After an error the log is usable, unless the partition is broken. */
/* Appends whole, verified batches whose epochs are below the partition's. */
rk_must_use enum rk_err core_mirror_append(struct core_partition *, const uint8_t *batches, uint32_t len);
/* Sets aside all records, and continues at offset. Blocks on I/O. */
rk_must_use enum rk_err core_mirror_restart(struct core_partition *, int64_t offset);
/* The same, but deletes them. */
rk_must_use enum rk_err core_mirror_discard(struct core_partition *, int64_t offset);
rk_must_use enum rk_err core_mirror_restart_at_batch(struct core_partition *, int64_t base); /* core_rewind_to_batch */
/* Raises the log start, at most to the high watermark. */
void core_mirror_raise_start(struct core_partition *, int64_t offset);
bool core_mirror_expired(struct core_partition *); /* all its records are local, and older than retention.ms */
/* RK_OK: the store has records that the mirror has not dropped. RK_NOT_FOUND; RK_NOT_AT_HAND: that is not known yet. */
rk_must_use enum rk_err core_mirror_find_remote(struct core_partition *);

/* A copied retention limit may be outdated, so it is not in the topic's rules, and applies only below this offset: the
 * source's log start. 0: it is unknown, or this broker is not copying the partition. */
int64_t core_mirror_source_start(const struct core_partition *);

/* True if every in-sync replica has fetched at the log's end in this leader epoch, and that end is committed. */
bool core_fully_replicated(struct core_partition *);
/* True if every replica that could be elected has shown, in this leader epoch, that it has no record which this log
 * lacks. */
bool core_mirror_followed(struct core_partition *);
void core_mirror_compared(struct core_partition *); /* the source has all of this log's epochs */
/* True if a follower's log ends in a gap before this log's first epoch, so that its records cannot be compared. */
bool core_mirror_incomparable(struct core_partition *, int64_t fetch_offset, int32_t last_epoch);

/* For any leader, as a mirror's source: the latest leader epoch in which it may have lost committed records; or 0. */
int32_t core_mirror_history(const struct core_partition *);

/* Likewise, for a source whose configs are copies: the offset below which this replica may compact, with the rules
 * tightened as its permit demands. Requests a new permit for the later records (src/core/upkeep/cleaner.c). */
struct st_compact_rules;
int64_t core_mirror_renew_permit(struct core_partition *, struct st_compact_rules *);

/* --- for src/core */
/* The log may end with records that an undone stop drops. They must be neither committed nor acknowledged. */
static inline bool
core_mirror_holds_high(const struct core_partition *p)
{
	const struct core_mirror_leader *leader = (const void *)p->mirror;

	return core_read_only(p) && p->topic->mirror->undo_epoch > 0 && (leader == NULL || !leader->compared)
	    && st_log_record_epoch(p->log) >= p->topic->mirror->undo_epoch;
}

/* Where the copied retention limits let a log begin that is not tiered; 0: they delete nothing. */
int64_t core_mirror_retained_start(struct core_partition *);
void core_mirror_set(struct core_topic *, const struct meta_mirror_topic *);
struct rk_str core_mirror_refusal(const struct core_partition *, struct rk_arena *);
#endif
