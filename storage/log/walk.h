/* walk.h - from batch to batch through a log, by their headers alone and without waiting for the disk: for a reader
 * that chooses among them. A walk begins and ends within one event; nothing is appended meanwhile. */
#ifndef ST_WALK_H
#define ST_WALK_H
#include "storage/log/log.h"

enum { ST_WALK_WINDOW = 16384 };
struct st_walk {
	const uint8_t *head; /* of the batch that st_walk_to found: KP_BATCH_HEAD bytes */
	uint32_t len;        /* of all of it */
	/* log_walk.c's */
	struct st_log *log;
	int64_t limit;
	bool patient;
	struct rk_buffer *cached; /* has the batch, which is remote; NULL: it is local */
	uint32_t seg, pos, steps;
	uint32_t intact_seg, intact_end; /* the batches up to there have passed read_check.h */
	int64_t next;  /* the offset after the previous batch; -1: the walk begins here */
	int32_t epoch; /* of the previous batch */
	uint32_t from, have; /* what of the segment is in the window */
	uint8_t window[ST_WALK_WINDOW];
};

/* patient: it waits for the disk after all; for one that was told RK_NOT_AT_HAND too often in a row. */
void st_walk_begin(struct st_walk *, struct st_log *, int64_t limit, bool patient);
/* The intact batch that has offset, or the first one behind it. Offsets do not fall, and are not below the log's start.
 * RK_NOT_FOUND: there is none below limit. RK_NOT_AT_HAND: a worker reads or checks it; walk again when st_log_news.
 * RK_KAFKA_STORAGE_ERROR. After any of these only st_walk_end follows. */
rk_must_use enum rk_err st_walk_to(struct st_walk *, int64_t offset);
void st_walk_take(const struct st_walk *, struct rk_out *); /* adds the batch, as a piece of its file */
/* Reads the batch into len bytes. RK_NOT_AT_HAND, RK_KAFKA_STORAGE_ERROR: as above. */
rk_must_use enum rk_err st_walk_load(struct st_walk *, void *to);
/* The next walk will begin at offset: where that lies is remembered, when it is cheap to tell. */
void st_walk_end(struct st_walk *, int64_t offset);
#endif
