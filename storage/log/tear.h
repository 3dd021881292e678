/* tear.h - whether the invalid bytes that recovery found in a log can be an append that never finished.
 *
 * If they cannot, they are damage, and the records there may have been acknowledged. What an unfinished append looks
 * like depends on how the last process ended:
 *
 *	kill -9        The files hold a prefix of what was written. The last segment may end inside a batch, in its
 *	               preallocated zeros, or with a long batch that has no header yet (st_log_fill).
 *	power failure  In addition, any unsynced page may end in zeros, and any segment may be too short.
 *
 * These functions only read. Not for other layers. */
#ifndef ST_TEAR_H
#define ST_TEAR_H
#include "storage/log/log_in.h"

struct st_tear {
	struct st_log *log;            /* its end is the offset behind the last valid batch */
	struct st_segment *segment;
	uint32_t pos;                  /* of the first invalid byte, or the size of a segment that is too short */
	enum rk_err why;               /* RK_TRUNCATED or RK_CORRUPT_MESSAGE */
	uint32_t intact_pos;           /* of the next intact batch in the segment; 0: there is none */
	bool headless;                 /* the log ends with a batch whose header is all zeros */
};

struct st_tear st_tear_examine(struct st_log *, uint32_t segment, uint32_t pos, enum rk_err why);
/* Why it must be damage, as a clause for a log line; NULL: it can be an unfinished append. */
const char *st_tear_damage(const struct st_tear *);
#endif
