/* scrub.h - verifies one segment on a worker: length, CRC, offsets and leader epoch of every batch.
 *
 * A scrub has a file handle of its own and reads past the page cache where the host can. The log may be truncated,
 * compacted, cooled or freed at any time. If that changes the segment, the scrub is cancelled and its findings are
 * discarded. A log has at most one scrub. */
#ifndef ST_SCRUB_H
#define ST_SCRUB_H
#include "storage/integrity/damage.h"

struct st_scrub;

/* Begins at the last index entry before the offset, in the first segment that has records from there on. The active
 * segment is verified only if it is synced, or if the offset is under suspicion. For a suspicion the scrub ends soon
 * after the offset. NULL: there is nothing to verify, or the segment cannot be opened now. Warms the log. */
struct st_scrub *st_scrub_begin(struct st_log *, int64_t offset, bool suspicion);
/* The same for all of the closed segment with this base offset, including what lies below the log start. */
struct st_scrub *st_scrub_begin_segment(struct st_log *, int64_t base);
/* Verifies the next 128 KiB or so on a worker. done is called from the loop, and must call st_scrub_collect. */
void st_scrub_step(struct st_scrub *, rk_done *done, void *arg);

struct st_scrub_result {
	uint64_t bytes;  /* read by this step */
	int64_t offset;  /* the next scrub continues here; -1: this one was cancelled */
	bool over;       /* the end is reached, or the scrub was cancelled */
	bool damaged;    /* a damaged range was logged and recorded in the log (damage.h) */
	bool new_damage; /* and it was not known */
};
struct st_scrub_result st_scrub_collect(struct st_scrub *);
void st_scrub_free(struct st_scrub *); /* not during a step, unless the world has ended */

bool st_log_is_cold(const struct st_log *);
bool st_log_has_producers(const struct st_log *); /* it is warm, and st_log_producers reads no file */
#endif
