/* read_check.h - a read that serves only batches whose CRC, offsets and leader epoch are intact. */
#ifndef ST_READ_CHECK_H
#define ST_READ_CHECK_H
#include "storage/log/log.h"

/* As st_log_at_hand, but the batch must be in memory too. */
bool st_log_ready_to_check(struct st_log *, int64_t offset);
/* As st_log_read, into an empty out. The result ends before the first local batch that is damaged or not in memory.
 * If that is its first batch, it returns RK_KAFKA_STORAGE_ERROR or RK_NOT_AT_HAND. Damage is reported to the scrub. */
rk_must_use enum rk_err st_log_read_checked(struct st_log *, int64_t offset, int64_t limit, uint32_t max_bytes,
    bool at_least_one, struct rk_out *out);
#endif
