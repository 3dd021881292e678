/* tiered.h - a log whose oldest records are only in remote storage.
 *
 * With rules->tiered, the log start may lie below the first segment. The offsets in between are the remote range. The
 * log keeps their leader epochs, and its read functions pass them on to a struct st_remote_reader. st_log_truncate
 * into the remote range empties the log at its start offset; only st_log_rebuild can end it there. */
#ifndef ST_TIERED_H
#define ST_TIERED_H
#include "storage/log/epochs.h"
#include "storage/log/log.h"

int64_t st_log_local_start(const struct st_log *);
bool st_log_is_closed(const struct st_log *);           /* because it is idle */
const struct st_epochs *st_log_epochs(struct st_log *); /* opens an idle log; NULL: its files cannot be read */
/* These need st_log_epochs to have succeeded during the same event. */
struct st_local_segment {
	int64_t start, end;
	uint32_t bytes;
	bool active;
};
struct st_local_segment st_log_segment_at(const struct st_log *, int64_t offset); /* or the first one */
int64_t st_log_segment_ms(struct st_log *, int64_t offset); /* what retention counts from; INT64_MAX: unknown */
/* The last offset before the successor of this closed segment is missing or unreadable, and the log has not left a gap
 * there itself. A damaged batch does not count. */
bool st_log_lost_end(struct st_log *, int64_t offset);
/* The bytes of the segments that begin at or above the offset; *count, unless it is NULL, is their number. */
int64_t st_log_bytes_from(const struct st_log *, int64_t offset, uint32_t *count);
/* Deletes the first segment, which is not active, and keeps the log start. False: it failed, or a sync must come
 * first, and has begun. */
bool st_log_delete_first(struct st_log *);
void st_log_roll_active(struct st_log *); /* if the disk allows it now */

/* What is uploaded with a closed segment, in Kafka's formats. */
struct st_export {
	struct rk_file *file; /* the caller drops it */
	struct rk_str producers, epochs, aborted;
	int64_t index_interval_bytes;
};
rk_must_use enum rk_err st_log_export(struct st_log *, int64_t offset, struct rk_arena *, struct st_export *);

/* Replaces the log with one whose remote range is start to end, and that has no local records. A crash leaves the old
 * log or the new one. RK_CORRUPT_MESSAGE: producers is no snapshot. Blocks on I/O. */
rk_must_use enum rk_err st_log_rebuild(struct st_log *, int64_t start, int64_t end, const struct st_epochs *,
    struct rk_str producers);
/* Empties the log, so that the local records of another one can be appended to it. Blocks on I/O. */
rk_must_use enum rk_err st_log_restart_like(struct st_log *, struct st_log *other);

/* --- Reading the remote range */

struct st_batch_end { /* the offset after a batch, and the position after it */
	uint32_t offset, pos;
};
/* Consecutive verified batches in memory. Valid until the next call of the reader. */
struct st_remote_run {
	struct rk_buffer *buffer;
	uint32_t pos;  /* of the first batch */
	int64_t base;  /* what the batches' offsets are relative to */
	const struct st_batch_end *batch;
	uint32_t count;
};
uint32_t st_batches_up_to(const struct st_batch_end *, uint32_t count, int64_t offset); /* that end at or below it */

/* RK_NOT_AT_HAND: a download is running, after which the partition's readers are woken. RK_REPLICA_NOT_AVAILABLE: the
 * remote metadata is being read. RK_KAFKA_STORAGE_ERROR. RK_OFFSET_OUT_OF_RANGE: no segment has the offset. */
struct st_remote_reader {
	/* The run begins with the batch that has the offset, or with the next one. It is empty if that is local. */
	enum rk_err (*locate)(void *arg, int64_t offset, struct st_remote_run *);
	void (*served)(void *arg, uint32_t pos, uint32_t len); /* of the latest run */
	enum rk_err (*aborted)(void *arg, int64_t offset, int64_t limit, struct rk_arena *, struct st_aborted **,
	    uint32_t *count);
	/* As st_log_seek, over the whole log; the result always comes through found. */
	void *(*seek)(void *arg, int64_t ms, int64_t limit, struct rk_account *, st_found *found, void *found_arg);
	void (*cancel_seek)(void *seek);
	/* The local log lacks these offsets before a segment. explained: compaction or a repair may have removed them. */
	bool (*may_skip)(void *arg, int64_t from, int64_t to, bool explained);
};
void st_log_set_reader(struct st_log *, const struct st_remote_reader *, void *arg);

bool st_log_is_remote(const struct st_log *, int64_t offset);
/* RK_OK if a read of a remote offset would succeed now. With an arena, that includes its aborted transactions. */
rk_must_use enum rk_err st_log_remote_ready(struct st_log *, int64_t offset, struct rk_arena *);
rk_must_use enum rk_err st_log_seek_local(struct st_log *, int64_t ms, int64_t limit, struct rk_account *,
    struct st_stamp *, st_found *, void *arg, struct st_seek **);
/* For a job: the first record of the run with at least that timestamp and offset. Its buffer is held. RK_NOT_FOUND. */
rk_must_use enum rk_err st_run_find_time(const struct st_remote_run *, int64_t ms, int64_t from, int32_t record_max,
    struct rk_budget *, struct st_stamp *);
enum { ST_ABORTED_BYTES = 34 }; /* an entry of .txnindex */
struct st_aborted st_aborted_read(const char *entry);
#endif
