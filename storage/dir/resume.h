/* resume.h - resume points, which bound the bytes that a start reads after a crash. Not for other layers.
 *
 * A recovery point alone does not bound them. The indexes of an active segment are not synced, so recovery reads them
 * from their beginning and continues at their last good entry, and it replays the producers from a snapshot that can be
 * 64 MiB old. Completing these files costs too much to do for a thousand logs every second. A *resume point* holds what
 * they lack, as of an offset at or below the recovery point, and one file has the points of a whole directory.
 *
 * The checkpoint's round (storage/commit/checkpoint.h) takes the point when it begins, and carries the indexes if they
 * have grown. When the round is over, the point replaces the one in the log's entry. From time to time the recovery
 * points are written, and then the resume points.
 *
 * A point is never evidence. It is used only at or below the recovery point, and only if the segment's batch and the
 * index entries that it names are there, and the batches up to the recovery point are intact. Otherwise recovery reads
 * more. The file is removed durably whenever a recovery point is lowered or dropped, because the same batch can return
 * to the same position and not be durable yet.
 *
 * The file rookery-resume-points, numbers big-endian:
 *
 *	u32 CRC-32C of all else, u32 version (1), the directory's ID
 *	for each log: u8 length of the topic, the topic, u32 partition, u32 length of the point, the point:
 *	    i64 offset after the last batch, i64 base offset of its segment
 *	    of that batch: u32 position, u32 CRC, i32 leader epoch
 *	    u32 bytes since the last index entry, i64 largest timestamp, i64 last offset of the batch that has it
 *	    for .index, then .timeindex: u32 entries that are durable in the file, u32 further entries
 *	    u32 length of the producers' snapshot (0: the log's own snapshots are needed), u32 length of its companion
 *	    for .index, then .timeindex: the last durable entry if there is one, and the further entries (or a sample)
 *	    the snapshot and its companion, as in their files */
#ifndef ST_RESUME_H
#define ST_RESUME_H
#include "base/env.h"
#include "base/list.h"

/* A directory's points hold producers up to this size in all. Further logs rely on their snapshots. */
enum { ST_RESUME_PRODUCER_BYTES = 32 << 20 };
/* Other values are for simulators, whose histories are short. */
extern uint64_t st_resume_producer_bytes;

struct st_dir;
struct st_entry;
struct st_log;
struct st_segment;

struct st_resume_point { /* in the format of the file */
	uint32_t len;
	uint8_t bytes[];
};

/* The part of a hot log. */
struct st_resume_log {
	struct st_resume_point *next; /* the point of the round in progress; NULL: there is none */
	struct st_last_batch {
		int64_t segment, end;
		uint32_t pos, len, crc;
		int32_t epoch;
	} last;
};

/* How far the new file has come. COVERED: the recovery points were taken after its last slice. */
struct st_resume_cursor {
	enum { ST_RESUME_WRITING, ST_RESUME_WRITTEN, ST_RESUME_COVERED } state;
	uint64_t place, pos; /* in the directory's entries, and in the file */
	uint32_t crc;
	int64_t due_ms;
};

/* The part of a directory. */
struct st_resume_dir {
	uint64_t point_bytes;          /* of all points in memory */
	int64_t retry_ms;              /* no write begins before */
	struct st_replace *saving;     /* the write under way */
	struct st_resume_cursor cursor;
	bool changed, due;             /* the file lacks a point; it is to be written without waiting for the limit */
	bool present, stale;           /* the file may exist; it may have a point that must not be used */
};

/* --- resume.c */
void st_resume_round_begins(struct st_log *); /* before the checkpoint's round collects its files */
void st_resume_round_over(struct st_log *);   /* it went well */
void st_resume_settled(struct st_log *);      /* the log's files are complete and synced */
/* Drops the entry's points that lie beyond offset. */
void st_resume_cut(struct st_dir *, struct st_entry *, int64_t offset);
/* The segment's indexes are about to be rewritten. Points from there on are dropped, also on disk. May wait. */
void st_resume_distrust(struct st_log *, const struct st_segment *);

/* --- resume_file.c */
void st_resume_load(struct st_dir *);       /* once the entries have their recovery points. Waits */
void st_resume_invalidate(struct st_dir *); /* the next st_dir_save removes the file, and a new one follows */
rk_must_use enum rk_err st_resume_remove_stale(struct st_dir *); /* durable; waits */
/* Around the background write of the recovery points, which the file must not overtake. */
void st_resume_write_begin(struct st_dir *);
void st_resume_write_continue(struct st_dir *, enum rk_err recovery_points);
int64_t st_resume_write_more(struct st_dir *); /* writes the next slice if it is due. Returns when to be called again */
/* At a clean stop, after st_dir_save. No write follows. A failure only costs time after a crash. Waits. */
void st_resume_write_last(struct st_dir *);

/* --- resume_point.c */
/* The batch with this header is the last one of the segment so far. */
void st_resume_note(struct st_log *, const struct st_segment *, const uint8_t *head, uint32_t pos);
/* The segment with the log's last batch; NULL: no point can be made now. */
struct st_segment *st_resume_last_segment(const struct st_log *);
/* A point at the end of that segment, valid once it and its indexes are synced. Reads no file. */
struct st_resume_point *st_resume_make(struct st_log *, struct st_segment *, bool with_producers);
struct st_resume_point *st_resume_copy(struct st_dir *, const uint8_t *bytes, uint32_t len); /* NULL: it is malformed */
void st_resume_free(struct st_dir *, struct st_resume_point **);                             /* and sets it to NULL */
struct st_resume_place {
	int64_t end, segment;
	uint32_t pos;          /* of the last batch */
	uint64_t index_pos[2]; /* of the first entry that recovery reads, in .index and .timeindex */
};
struct st_resume_place st_resume_place(const struct st_resume_point *);
/* For recovery: gives the opened segment the state of the entry's point, and returns where the check continues.
 * RK_NOT_FOUND: there is no point for it, or its files contradict the point. Its indexes are closed then. */
rk_must_use enum rk_err st_resume_segment(struct st_log *, struct st_segment *, uint32_t *pos, int64_t *next);
bool st_resume_producers(struct st_log *); /* after that: loads them from the point. False: it has none */
#endif
