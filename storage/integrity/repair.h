/* repair.h - replaces a damaged range of a segment with another replica's batches.
 *
 * The log keeps its end and all sound batches, so the replica never has fewer records than before. The damaged bytes
 * are set aside first (aside.h). A crash at any step leaves the range damaged or repaired. */
#ifndef ST_REPAIR_H
#define ST_REPAIR_H
#include "storage/integrity/damage.h"

struct st_patch {
	const uint8_t *batches; /* valid, in order, and within the offsets of the range */
	uint32_t len;
	bool complete;          /* the other replica has no more batches in the range */
	int64_t expired_ms;     /* the cleaner of the other replica may have removed tombstones older than this */
};
/* Durable; blocks on I/O. An incomplete patch repairs the first part of the range. RK_NOT_FOUND: the log no longer has
 * that range. RK_INVALID_RECORD: the batches cannot replace it, because the other replica has other leader epochs there
 * or is compacted differently. */
rk_must_use enum rk_err st_log_repair(struct st_log *, const struct st_damage *, struct st_patch);
/* The same without another replica, for one batch whose only fault is its leader epoch, which the manifest has.
 * Otherwise RK_NOT_FOUND. The range must be a copy, not the log's own entry. */
rk_must_use enum rk_err st_log_repair_epoch(struct st_log *, const struct st_damage *);
#endif
