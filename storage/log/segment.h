/* segment.h - one segment: a file of record batches back to back, with its indexes.
 *
 * Named by the offset it begins at (20 digits). Batches may leave holes between their offsets (compaction), and
 * their positions are below 2^31. Only the last segment of a log grows; the others are looked at on demand, and
 * an index that is missing or cannot be right is rebuilt when it is asked for. */
#ifndef ST_SEGMENT_H
#define ST_SEGMENT_H
#include "storage/log/index.h"
#include "storage/log/order.h"

struct st_log;

struct st_segment {
	int64_t base;
	struct rk_file *log;      /* NULL: not opened */
	uint32_t bytes;
	uint32_t since_entry;     /* bytes since the last index entry */
	uint32_t aborts_bytes;    /* that this process has left in the .txnindex, which the manifest lists later */
	bool dirty;               /* written since the last round of sync began */
	bool closing;             /* rolled: its indexes are to be synced with it */
	bool txn_dirty;           /* .txnindex was written since the last round */
	bool txn_none;            /* there is no .txnindex: it was looked for */
	bool padded;              /* found with zeros at its end, which may be from preallocation */
	bool rebuilt;             /* its indexes were made anew since it was opened */
	bool ms_confirmed;        /* by st_segment_confirm_times */
	bool ms_known;            /* the next two are right (an active segment's always are) */
	int64_t max_ms, max_last; /* largest timestamp, last offset of the first batch that has it; -1, -1 */
	int64_t first_ms;         /* largest timestamp of the first batch, -1: empty, or none */
	int64_t made_ms;          /* when it was created or opened (monotonic) */
	struct st_index offsets, times;
};

void st_segment_init(struct st_segment *, int64_t base);
/* Drops its files and buffers. Only records in write buffers are written, to the page cache. */
void st_segment_close(struct st_segment *);
/* <folder>/<base><suffix>; false: too long. */
bool st_segment_path(const struct st_log *, int64_t base, const char *suffix, char to[PATH_MAX]);
/* Opens the .log file if it is not; make: creates it. */
rk_must_use enum rk_err st_segment_open(struct st_log *, struct st_segment *, bool make);
/* Opens both indexes, rebuilding them from the log when they are missing or wrong. */
rk_must_use enum rk_err st_segment_indexed(struct st_log *, struct st_segment *);
/* Takes over a batch written at pos, as Kafka does: an entry when more than the interval was written since the
 * last one. */
void st_segment_note(struct st_log *, struct st_segment *, const uint8_t *batch, uint32_t pos, uint32_t len);
/* Adds the closing time entry and writes what waits. */
rk_must_use enum rk_err st_segment_finish(struct st_log *, struct st_segment *);
/* The first batch whose last offset is >= offset. RK_NOT_FOUND: there is none in this segment. */
rk_must_use enum rk_err st_segment_find(struct st_log *, struct st_segment *, int64_t offset,
    uint32_t *pos, uint32_t *len);
/* Where the batches that lie below offset end: in offsets (the segment's base when there is none), and in the file. */
rk_must_use enum rk_err st_segment_below(struct st_log *, struct st_segment *, int64_t offset,
    uint32_t *pos, int64_t *end);
/* Makes max_ms and max_last right. */
rk_must_use enum rk_err st_segment_times(struct st_log *, struct st_segment *);
/* The same, and rebuilds a time index that the batches show to end too early. Call it before records are deleted or
 * skipped because of max_ms. */
rk_must_use enum rk_err st_segment_confirm_times(struct st_log *, struct st_segment *);
/* Rebuilds the indexes if the batch of that offset is later than ms. Returns RK_OK in either case. */
rk_must_use enum rk_err st_segment_check_time(struct st_log *, struct st_segment *, int64_t offset, int64_t ms);
/* As path_changed_ms for its file, which records in write buffers have not changed yet. -1: unknown. */
int64_t st_segment_modified_ms(struct st_log *, const struct st_segment *);
/* The time that retention counts from: the largest timestamp, or else the file's modification time. INT64_MAX:
 * unknown. */
int64_t st_segment_written_ms(struct st_log *, struct st_segment *);
/* Reads the first batch's timestamp (what the age of a segment is counted from). */
rk_must_use enum rk_err st_segment_first(struct st_log *, struct st_segment *);
/* Makes an opened segment ready to grow: from its last index entry on, reads to the end, which becomes *end. Answers
 * as st_scan_next does when the bytes do not end with a batch. */
rk_must_use enum rk_err st_segment_tail(struct st_log *, struct st_segment *, int64_t *end);
/* Cuts log and indexes to pos, the first offset of what goes being offset. */
rk_must_use enum rk_err st_segment_cut(struct st_log *, struct st_segment *, uint32_t pos, int64_t offset);

/* --- lookup.c */
struct st_spot {
	uint32_t pos, len;   /* of the first batch whose last offset is not below the wanted one; len 0: there is none */
	int64_t below;       /* the offset after the batches before it, if the lookup read any */
	enum st_fault fault; /* with RK_CORRUPT_MESSAGE: the damage at pos */
	int32_t epoch;       /* of the batch */
	int64_t base;
};
rk_must_use enum rk_err st_segment_find_spot(struct st_log *, struct st_segment *, int64_t offset, struct st_spot *);
/* Reads headers from pos on. indexed: the last offset of the batch there, from the index; -1: pos is 0. */
rk_must_use enum rk_err st_segment_lookup(struct st_log *, struct st_segment *, uint32_t pos, int64_t indexed,
    int64_t offset, struct st_spot *);
/* The state of a reader of this segment that expects the offset next. */
struct st_order st_segment_order(const struct st_log *, const struct st_segment *, int64_t next);
/* If the manifest disagrees with a reader's first batch, notes whether the previous batch shares its epoch. The scrub
 * accepts such a batch, so nothing would repair it for a reader that refused it. The only error is RK_NOT_AT_HAND. */
rk_must_use enum rk_err st_segment_look_back(struct st_log *, struct st_segment *, struct st_order *, uint32_t pos,
    const uint8_t *head);
/* Checks the header at pos; have bytes from there on are in memory. May read the next header, and fail at that. */
rk_must_use enum rk_err st_segment_check(struct st_segment *, const struct st_order *, uint32_t pos,
    const uint8_t *head, uint32_t have, enum st_fault *);
/* RK_CORRUPT_MESSAGE: the hole before pos is none, because the batch at previous does not end at pos. */
rk_must_use enum rk_err st_segment_check_hole(struct st_segment *, uint32_t previous, uint32_t pos);
bool st_segment_headers_sound(struct st_log *, struct st_segment *); /* reads all of them; blocks on I/O */

/* Removes the index files that are not open: their entries may describe records that are gone. */
rk_must_use enum rk_err st_segment_remove_indexes(struct st_log *, struct st_segment *);

/* --- segment_trim.c */
/* Cuts the file to its batches if it is longer. */
rk_must_use enum rk_err st_segment_trim(struct st_log *, struct st_segment *);
/* For an opened file whose whole size is in bytes. A read error counts as "no". */
bool st_segment_only_zeros(struct st_segment *, uint32_t pos);
bool st_segment_ends_in_zeros(struct st_segment *);
/* If the batches end at this offset and only zeros follow, cuts the zeros off. Anything else is left alone. */
rk_must_use enum rk_err st_segment_unpad(struct st_log *, struct st_segment *, int64_t end);

/* --- the aborted transactions of a segment: .txnindex, 34 bytes each: i16 version 0, i64 producer id, i64 first
 * offset, i64 last offset (the marker), i64 last stable offset then */
struct st_aborted;
rk_must_use enum rk_err st_segment_abort(struct st_log *, struct st_segment *, const struct st_aborted *);
/* All of them, in the arena; none: count 0. */
rk_must_use enum rk_err st_segment_aborted(struct st_log *, struct st_segment *, struct rk_arena *,
    struct st_aborted **, uint32_t *count);
/* Forgets those whose marker is at or past offset. */
rk_must_use enum rk_err st_segment_cut_aborted(struct st_log *, struct st_segment *, int64_t offset);

/* --- reading a segment from one end to the other, in big pieces */
struct st_scan {
	struct rk_file *file;
	uint32_t size, pos;       /* of the file; of the next batch */
	bool check;               /* CRCs too, and every byte is read */
	int64_t next;             /* offsets below it have been seen */
	int64_t base;             /* of the segment */
	/* the batch that st_scan_next found: its header and the got first bytes of it */
	const uint8_t *batch;
	uint32_t at, len, got;
	uint8_t *window;
	uint32_t from, have;      /* what of the file is in the window */
	uint32_t width;           /* of the window */
	bool in_job;
	uint64_t bytes_read;
	struct st_order order;    /* the caller may set what it knows; order.next equals next after each batch */
	/* Why st_scan_next failed. Without order.epochs, ST_BAD_EPOCH is only noted here, and the batch is returned. */
	enum st_fault fault;
};
/* Reads from pos on; offsets must be >= next. */
void st_scan_begin(struct st_scan *, struct st_segment *, uint32_t pos, int64_t next, bool check);
/* For a job: reads the pinned file past the page cache, width bytes at a time, and checks CRCs. */
void st_scan_begin_job(struct st_scan *, struct rk_file *, const struct st_segment *, uint32_t pos, uint32_t width);
/* RK_NOT_FOUND: the end, exactly. RK_TRUNCATED: the file ends inside a batch. RK_CORRUPT_MESSAGE: what is there is
 * no batch, or not this log's; at is its place. RK_UNSUPPORTED_FOR_MESSAGE_FORMAT: a message set of before Kafka 0.11.
 * RK_KAFKA_STORAGE_ERROR: it cannot be read. A control batch of up to 64 KiB is whole in the window. */
rk_must_use enum rk_err st_scan_next(struct st_scan *);
/* After a failure: steps over the batch if only its offset or epoch is wrong. */
bool st_scan_skip(struct st_scan *);
void st_scan_end(struct st_scan *);
#endif
