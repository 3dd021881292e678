/* journal.h - one write makes the short appends of all logs of a directory durable. Not for other layers.
 *
 * Syncing a segment that has grown takes two or three disk operations for each partition. Short appends are therefore
 * also copied to a ring (ring.h), and are durable when they are there. The checkpoint syncs the segments before the
 * copies are overwritten. A start after a crash writes the copies into the segments again (storage/recovery/redo.h).
 *
 * A log that may have copies has a *tag* in the manifest: a segment, and a random number that the copies carry. They
 * are void once the tag is retracted, which precedes any change to the segment's records. So under one tag, a position
 * never holds two different batches.
 *
 * The entries of a frame, numbers big-endian:
 *
 *	a copy  u64 tag, u32 position in the segment, u32 length, whole batches
 *	a mark  u64 tag, u32 the log's durable offset relative to the segment, u32 0. A log that ends below it is damaged
 *	a name  u64 0, u32 0, u32 length, u64 tag, u64 segment, u64 an edit of the manifest that has the tag, u32 partition,
 *	        the topic's ID and its name. One precedes the copies that a log needs, in case the manifest is lost
 *
 * Tags are odd. A copy whose records could not be read gets the tag 2, which makes it void.
 *
 * A copy is written only when its tag and all earlier records of its log are durable. */
#ifndef ST_JOURNAL_H
#define ST_JOURNAL_H
#include "base/list.h"
#include "storage/commit/fill.h"
#include "storage/commit/ring.h"

enum { ST_COPY_HEAD = 16, ST_COPY_MAX = ST_WRITE_MAX / 2, ST_NAME_HEAD = 44 };

struct st_log;
struct st_sync;

struct st_tag {
	int64_t segment;
	uint64_t number; /* 0: there is no tag */
	uint64_t edit;   /* of the manifest, that has it; not stored */
};

/* What a log with a tag has in the journal. */
struct st_copies {
	struct st_log *log;
	uint64_t tag;
	int64_t segment;         /* base of the one that has the tag */
	int64_t from, to;        /* the offsets of the latest copy */
	struct rk_list in_frame; /* while that copy is being written */
	uint32_t fill;           /* its place in the journal's fill */
	int32_t zone;            /* of the first copy since the last round began */
	int32_t syncing_zone;    /* of the first copy that the round in progress replaces */
};

struct st_journal {
	struct st_ring ring;     /* its dir is NULL if that was closed during a write */
	struct rk_list in_frame; /* of st_copies */
	struct st_fill fill;
	int64_t retry_ms;        /* the file is not opened before */
	uint32_t tags;           /* of open logs */
};

void st_journal_open(struct st_dir *); /* unless it is open or cannot be opened now. May wait */
void st_journal_close(struct st_dir *, bool crash); /* crash: no callback will come */
/* Erases old copies from an open ring. Has the logs of any other synced, and then removes it. Every folder that was
 * moved out of the directory must have been recovered. Returns when to be called again. */
int64_t st_journal_tidy(struct st_dir *);
bool st_journal_is_inherited(const struct st_dir *); /* the file, if there is one, is as the last process left it */
bool st_journal_accepts(const struct st_dir *, uint64_t bytes); /* now, or when the checkpoint has made room */

/* For a log's waiting bytes (commit.h), while no write is in progress. */
bool st_journal_has_room(struct st_log *);
bool st_journal_copy(struct st_log *); /* false: they cannot be read now */
void st_journal_write(struct st_dir *); /* the watchers are called when the copies are durable */

/* Chooses a tag for the active segment, if the manifest can be written. The caller starts a round at once. */
void st_journal_tag(struct st_log *);
bool st_journal_claim(struct st_log *); /* that round's files are synced. True: the manifest has got a new tag */
/* A recovered log keeps its tag, and the ring its copies. False: the ring cannot continue. */
bool st_journal_adopt(struct st_log *, const struct st_ring_position *);
void st_journal_untag(struct st_log *); /* retracts the tag. Its segment is synced */
/* The log is freed. Unless it is deleted, its copies stay for the next start. */
void st_journal_leave(struct st_log *, bool deleted);

/* Around a successful round of all the log's files. True: no copy of the log is needed any more. */
void st_journal_round_begins(struct st_log *);
bool st_journal_round_over(struct st_log *);
#endif
