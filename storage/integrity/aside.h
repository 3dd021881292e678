/* aside.h - removes records from a log without destroying them.
 *
 * The records stay in the partition's folder as record batches, in files that end in .cut:
 *
 *	<base>.log.cut             a whole segment, renamed
 *	<base>.log.<position>.cut  a copy of a part of a segment
 *	<base>.<hex>.journal.cut   the journal's records that follow damage (journal.h)
 *
 * If one of the first two names is taken, -2, -3, ... is inserted before .cut. The node never overwrites these
 * files, deletes them only with their topic (sweep.h), and Apache Kafka ignores them.
 * stale.h has a fourth, temporary kind. */
#ifndef ST_ASIDE_H
#define ST_ASIDE_H
#include "storage/log/log.h"

/* As st_log_truncate and st_log_restart, but the records are set aside first, durably. *bytes is their size. If they
 * cannot all be set aside (RK_NO_SPACE, for example), the rest stays in the log. Blocks on I/O: at most one segment
 * is copied. */
rk_must_use enum rk_err st_log_truncate_aside(struct st_log *, int64_t offset, int64_t *bytes);
rk_must_use enum rk_err st_log_restart_aside(struct st_log *, int64_t offset, int64_t *bytes);
/* True if the log start lies inside a segment, which only DeleteRecords causes. */
bool st_log_was_trimmed(struct st_log *);
/* True if every record is older than retention.ms. */
bool st_log_expired(struct st_log *, int64_t retention_ms, int64_t wall_ms);

/* --- for storage */
struct st_segment;
/* Renames the segment's .log file to a .cut file, not durably. */
rk_must_use enum rk_err st_aside_segment(struct st_log *, struct st_segment *);
/* Copies the bytes from pos to end into a new file, durably, and returns its path. After an error there is no such
 * file. Blocks on I/O. */
rk_must_use enum rk_err st_aside_copy(struct st_log *, struct st_segment *, uint32_t pos, uint32_t end,
    char path[PATH_MAX]);
/* Copies len bytes between two files. Blocks on I/O. */
rk_must_use enum rk_err st_copy_bytes(struct rk_file *from, uint32_t from_pos, struct rk_file *to, uint32_t to_pos,
    uint32_t len);
bool st_aside_is_name(const char *name);
/* Renames a -delete folder that has only .cut files and its topic ID left to a -stray folder. */
rk_must_use enum rk_err st_aside_keep_folder(struct st_dir *, const char *path);
#endif
