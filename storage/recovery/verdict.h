/* verdict.h - the decisions of recovery, as pure functions of the evidence. Not for other layers.
 *
 * Invalid bytes are torn if they can be an append that never finished. Otherwise they are damage, and the records there
 * may have been acknowledged. What an unfinished append looks like depends on how the last process ended:
 *
 *	kill -9        The files hold a prefix of what was written. The last segment may end inside a batch, in its
 *	               preallocated zeros, or with a long batch whose header an earlier release had not written yet.
 *	power failure  In addition, any unsynced page may end in zeros, and any segment may be too short.
 *
 * Whatever the bytes look like, records are lost if another file shows that the log had been longer. */
#ifndef ST_VERDICT_H
#define ST_VERDICT_H

/* The bytes after the last valid batch. A gap between two segments counts as a short file. */
struct st_invalid_bytes {
	bool short_file;       /* the file ends inside the batch; otherwise the batch is corrupt */
	bool last_segment;
	bool block_aligned;    /* the file's size is a multiple of the block size */
	bool only_zeros;       /* up to the end of the last segment */
	bool intact_follows;   /* the segment has an intact batch further on */
	bool segment_follows;  /* a segment begins at a higher offset */
	bool headless;         /* the log ends with a batch whose header is all zeros */
	bool body_written;     /* and the first byte after that header is not zero */
	bool crc_matches;      /* of a short file: the batch's CRC matches the rest of the file */
	bool page_unwritten;   /* of a corrupt batch after a power failure: a torn write explains the zeros in a page */
	bool in_preallocation; /* of a corrupt batch otherwise: it ends in the segment's preallocated zeros */
};

struct st_evidence {
	int64_t end;            /* the offset after the last valid batch */
	int64_t recovery_point;
	int64_t high_watermark; /* in the checkpoint; -1: none */
	int64_t journal_mark;   /* the highest offset that the journal declares durable; 0: none */
	bool segment_missing;   /* other files show that there was a segment after the last one */
	bool truncating;        /* the last process ended during a truncation */
	bool power_failed;      /* or that cannot be ruled out */
	bool has_invalid;       /* false: the files end at `end`, and `invalid` is ignored */
	struct st_invalid_bytes invalid;
};

enum st_outcome { ST_INTACT, ST_TORN, ST_LOST };

enum st_loss {
	ST_LOSS_NONE,
	/* With invalid bytes: */
	ST_LOSS_SYNCED_RANGE,
	ST_LOSS_BATCH_LENGTH,
	ST_LOSS_BEFORE_INTACT,
	ST_LOSS_LAST_BATCH,
	ST_LOSS_UNEXPLAINED,
	ST_LOSS_WAS_LONGER,
	/* Without: */
	ST_LOSS_RECOVERY_POINT,
	ST_LOSS_JOURNAL_MARK,
	ST_LOSS_HIGH_WATERMARK,
	ST_LOSS_LAST_SEGMENT,
	ST_LOSS_COUNT
};

/* What the invalid bytes are, for the log line. */
enum st_remnant { ST_REMNANT_RECORDS, ST_REMNANT_ZEROS, ST_REMNANT_UNFINISHED };

struct st_verdict {
	enum st_outcome outcome;
	enum st_loss cause;
	int64_t offset; /* how far the log is known to have reached; at least its end */
	enum st_remnant remnant;
	bool set_aside; /* the bytes to truncate may contain intact batches */
};

/* Recovery asks before it truncates invalid bytes, and again for the log that remains. Only the second verdict uses the
 * high watermark, because that evidence survives the truncation. */
struct st_verdict st_verdict(const struct st_evidence *);
const char *st_loss_text(enum st_loss); /* a clause for a log line */

struct st_gap_evidence {
	int64_t previous_base, end; /* of the segment before */
	int64_t base, recovery_point;
	bool gap_allowed;           /* st_gaps_allowed */
};

/* Whether a segment continues the log. If not, the end of the segment before it never reached the disk. */
bool st_verdict_follows(const struct st_gap_evidence *);

struct st_sync_evidence {
	int64_t end, recovery_point;
	bool tagged;
	bool truncated;       /* by this recovery, or by the last process without a sync */
	bool ends_with_copy;  /* the tag is the active segment's, and the journal's copies reach the log's end */
	bool journal_usable;  /* it is this directory's and can be continued, and the directory has had no loss */
	bool write_caching;
	bool verify_can_wait; /* st_verify_can_wait */
};

enum st_sync_verdict { ST_SERVE_FROM_JOURNAL, ST_SYNC_IN_BACKGROUND, ST_SYNC_NOW };

/* How the recovered records become durable: a killed process may have left them in the page cache only. */
enum st_sync_verdict st_verdict_sync(const struct st_sync_evidence *);
#endif
