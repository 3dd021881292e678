/* journal.h - one write makes the short appends of all logs of a directory durable. Not for other layers.
 *
 * Syncing a segment that has grown takes two or three disk operations for each partition. Short appends are therefore
 * also copied to a ring (ring.h), and are durable when they are there. The checkpoint syncs the segments before the
 * copies are overwritten. A start after a crash writes the copies into the segments again (storage/recovery/redo.h).
 *
 * A segment that may have copies has a *tag* beside it, an empty file <base>.<16 hex>.journaled, and the copies carry
 * that number. They follow a folder that is renamed, and are void once the tag is removed: before a truncation
 * returns, and before compaction reads the segment. Under one tag, a position never holds two different batches.
 *
 * The entries of a frame, numbers big-endian:
 *
 *	a copy  u64 tag, u32 position in the segment, u32 length, whole batches
 *	a mark  u64 tag, u32 the log's durable offset relative to the segment, u32 0. A log that ends below it is damaged
 *
 * A copy is written only when its tag and all earlier records of its log are durable. */
#ifndef ST_JOURNAL_H
#define ST_JOURNAL_H
#include "base/list.h"
#include "storage/commit/ring.h"

enum { ST_COPY_HEAD = 16, ST_COPY_MAX = ST_WRITE_MAX / 2 };

struct st_log;
struct st_sync;

struct st_tag {
	int64_t segment;
	uint64_t number;
};

/* What a log with a tag has in the journal. */
struct st_copies {
	struct st_log *log;
	uint64_t tag;
	int64_t segment;         /* base of the one that has the tag */
	int64_t from, to;        /* the offsets of the latest copy */
	struct rk_list in_frame; /* while that copy is being written */
	int32_t zone;            /* of the first copy since the last round began */
	int32_t syncing_zone;    /* of the first copy that the round in progress replaces */
};

struct st_journal {
	struct st_ring ring;     /* its dir is NULL if that was closed during a write */
	struct rk_list in_frame; /* of st_copies */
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
bool st_journal_copy(struct st_log *); /* false: they cannot be read back */
void st_journal_write(struct st_dir *); /* the watchers are called when the copies are durable */

bool st_tag_path(const struct st_log *, int64_t segment, uint64_t tag, char to[PATH_MAX]);
/* Tags the active segment if it can. The caller starts a commit round at once, which makes the name durable. */
void st_journal_tag(struct st_log *);
/* A recovered log keeps its tag, and the ring its copies. False: the ring cannot continue. */
bool st_journal_adopt(struct st_log *, struct st_tag, const struct st_ring_position *);
/* Removes the tag, not durably. The segment is synced. */
rk_must_use enum rk_err st_journal_untag(struct st_log *);
/* The log is freed. Unless it is deleted, its copies stay for the next start. */
void st_journal_leave(struct st_log *, bool deleted);

/* Around a successful round of all the log's files. True: no copy of the log is needed any more. */
void st_journal_round_begins(struct st_log *);
bool st_journal_round_over(struct st_log *);
#endif
