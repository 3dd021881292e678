/* notes.h - records in __remote_log_metadata about that topic itself. A note is a barrier whose custom metadata is a
 * tag and numbers, of 8 bytes each. Kafka and earlier releases ignore it. A later release may append numbers. */
#ifndef ST_REMOTE_NOTES_H
#define ST_REMOTE_NOTES_H
#include "storage/remote/segment.h"

enum st_note_kind {
	ST_NOTE_NONE,
	ST_NOTE_SUMMARY,    /* what a partition's earlier records say, besides its segments */
	ST_NOTE_CHECKPOINT, /* the shard's records from an offset on describe its whole state */
	ST_NOTE_LOSS,       /* the shard has lost records */
	ST_NOTE_COMPLETE,   /* the partition's leader has since found no unrecorded segment in the store */
	ST_NOTE_KINDS
};
enum { ST_SUMMARY_END, ST_SUMMARY_DELETED_END, ST_SUMMARY_SEEN_OFFSET, ST_SUMMARY_COMPLETE, ST_NOTE_NUMBERS };
enum { ST_CHECKPOINT_START, ST_CHECKPOINT_LOST };
enum { ST_NOTE_BYTES = 8 + 8 * ST_NOTE_NUMBERS };

struct st_note {
	enum st_note_kind kind;
	int64_t number[ST_NOTE_NUMBERS]; /* not negative */
};

struct rk_str st_note_write(struct st_note, char to[ST_NOTE_BYTES]);
struct st_note st_note_read(const struct st_remote_segment *);
#endif
