/* recopy.h - a follower that compaction may have passed copies the log again.
 *
 * A gap is an offset that the leader's batches skip. It may have held a tombstone or a transaction marker for a record
 * that the follower has. So the follower appends across a gap only in two cases:
 *
 *  - It is copying from an empty log, in one leader epoch and without a long pause. The leader's cleaner keeps the
 *    tombstones and markers ahead of such a follower.
 *    After a leader change or a long pause, that covers only the gaps below the offset to which its sources had
 *    compacted: the copy has no record that a tombstone there deletes.
 *  - Its last record is so recent that no later tombstone or marker can have expired.
 *
 * The decision precedes the append, so every log on disk is valid, and nothing has to survive a crash. */
#ifndef CORE_RECOPY_H
#define CORE_RECOPY_H
#include "src/core/core.h"

/* --- the follower. Starts zeroed. */
struct core_recopy {
	int64_t began_ms, progress_ms; /* of the copy: its first fetch, and its latest append */
	int64_t wait_until_ms;         /* the end of CORE_RECOPY_WAIT; 0: it has not begun */
	int64_t former_high;           /* the log that the copy replaces was committed up to here; 0: there is none */
	int64_t safe_end;              /* gaps below it hide no tombstone that the log needs */
	int64_t source_cleaned;        /* every leader had compacted the copied records up to here */
	int64_t resumed_at;            /* the log's end at the last interruption */
	int32_t epoch;                 /* the leader epoch of the copy */
	uint8_t restarts;              /* since the replica was last in sync */
	bool reached_high : 1;         /* the copy has reached a high watermark of the leader */
	bool warned : 1;
	bool former_known : 1;         /* no saved log of an earlier process can raise former_high */
	bool released : 1;             /* the folder was searched for a former log (storage/integrity/stale.h) */
};

enum core_recopy_verdict {
	CORE_RECOPY_APPEND,
	CORE_RECOPY_WAIT,    /* for metadata or the peers' clocks: fetch the same records again later */
	CORE_RECOPY_RESTART, /* core_rewind with CORE_RECOPY */
};

void core_recopy_fetching(struct core_partition *); /* the partition is about to be named in a fetch */
/* Judges whole, verified batches of a response with that high watermark. May block on I/O if they have a gap. */
enum core_recopy_verdict core_recopy_judge(struct core_partition *, const uint8_t *batches, int32_t len, int64_t high);
void core_recopy_appended(struct core_partition *, int64_t high, int64_t cleaned);
/* The bytes to judge first: batches below safe_end do not wait for the verdict on later ones. */
int32_t core_recopy_part(const struct core_partition *, const uint8_t *batches, int32_t len);
void core_recopy_restarted(struct core_partition *);
void core_recopy_rejoined(struct core_partition *); /* the replica has become electable */
void core_recopy_replaces(struct core_partition *, int64_t high); /* the former log was committed up to that offset */
/* For an election, with the log open: that offset if the copy has not reached it, else 0. May block on I/O. */
int64_t core_recopy_former_high(struct core_partition *);

/* --- the leader: the lowest offset of a follower that is catching up, or INT64_MAX. */
int64_t core_recopy_needed_from(const struct core_partition *);
#endif
