/* epochs_check.h - leader epochs as the batches have them. */
#ifndef ST_EPOCHS_CHECK_H
#define ST_EPOCHS_CHECK_H
#include "storage/log/log.h"

/* Reads the local batch with this offset, which may lie below the log start. False also if that fails. */
bool st_log_batch_has_epoch(struct st_log *, int64_t offset, int32_t epoch);
/* The base offset of the last batch below end, if its epoch is plausible but not the checkpoint's. Otherwise end. */
int64_t st_log_before_doubtful_epoch(struct st_log *, int64_t end, int32_t max_epoch);

struct st_doubt {
	int64_t end;
	int32_t epoch;
	bool served; /* the next batch has the same epoch, so readers and the scrub accept this one */
};
/* True if the offset before end is in such a batch, of at most max_epoch, which st_log_epoch_end has met. If it is not
 * served, this asks for a repair, which corrects the batch or the checkpoint. Reads nothing in an intact log. */
bool st_log_doubts_end(struct st_log *, int64_t end, int32_t max_epoch, struct st_doubt *);

struct st_doubtful_batch {
	int64_t base, end;
	int32_t epoch; /* in its header */
};
/* True if the checkpoint lists another epoch for one of the two batches around the offset. */
bool st_log_doubtful_batch(struct st_log *, int64_t offset, struct st_doubtful_batch *);
#endif
