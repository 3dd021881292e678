/* epochs_check.h - leader epochs as the batches have them. */
#ifndef ST_EPOCHS_CHECK_H
#define ST_EPOCHS_CHECK_H
#include "storage/log/log.h"

/* Reads the local batch with this offset, which may lie below the log start. False also if that fails. */
bool st_log_batch_has_epoch(struct st_log *, int64_t offset, int32_t epoch);
/* The base offset of the last batch below end, if its epoch is plausible but not the checkpoint's. Otherwise end. */
int64_t st_log_before_doubtful_epoch(struct st_log *, int64_t end);
#endif
