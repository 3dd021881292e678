/* stale.h - keeps a follower's former log while the follower copies the leader's log again.
 *
 * The segments are set aside (aside.h) as <base>.log.stale-<end>-<epoch>.cut, with the end offset and the last leader
 * epoch of the former log. These are the only .cut files that the node deletes, and only when the log has that epoch at
 * that offset again. After an unclean election it may never have, and the files stay. All functions block on I/O. */
#ifndef ST_STALE_H
#define ST_STALE_H
#include "storage/log/log.h"

/* As st_log_restart_aside, but repeated calls keep only the longest log of a history. */
rk_must_use enum rk_err st_stale_restart(struct st_log *, int64_t offset, int64_t *bytes);
/* Deletes the files that the log's durable records have replaced, and returns their number. */
uint32_t st_stale_release(struct st_log *);
/* The largest end offset of the saved logs, except those from before the log's last leader epoch; 0: there is none. */
int64_t st_stale_end(struct st_log *);
/* The largest timestamp of the last segment that has records; -1: unknown. */
int64_t st_stale_last_timestamp(struct st_log *);
/* No record in the log has been superseded or aborted by one below this offset. Reads nothing. */
int64_t st_log_compacted_end(const struct st_log *);
#endif
