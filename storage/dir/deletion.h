/* deletion.h - renames the folders of deleted topics a few at a time, so that a large deletion does not block the loop.
 *
 * A queued folder is no log any more, and has no lines in the checkpoints. st_dir_tick renames it as st_log_delete
 * would, and removes it from the inventory. A new log of its name has that done at once. After a crash, a folder that
 * was still queued is set aside as a stray, as on a broker that was down during the deletion. That relies on the topic
 * ID being gone, so a replica that merely leaves this broker must not be queued. */
#ifndef ST_DELETION_H
#define ST_DELETION_H
#include "storage/dir/dir.h"

struct st_log;

enum { ST_FOLDER_NAME_MAX = 255 };
/* A new path for a folder that is no log any more: HEAD INDEX.UNIQUE-KIND. If the name would be too long, the head
 * gives way, as in Kafka. False: the path is too long. */
bool st_folder_retired_path(struct st_dir *, struct rk_str head, const char *index, const char *kind,
    char path[PATH_MAX]);

/* A folder was renamed, and its path has not grown. Its files that wait for their removal are looked for there. */
void st_removals_follow(struct st_dir *, const char *from, const char *to);

enum { ST_DELETIONS_AT_ONCE = 32 };
extern uint32_t st_deletions_at_once; /* ST_DELETIONS_AT_ONCE, except in simulators, whose topics are small */

/* Counts a deletion. False: the caller deletes the log itself, because only few were deleted since the last tick. */
bool st_deletion_must_queue(struct st_dir *);
/* Frees the log, which is NULL if it is not open. The files are removed delay_ms after the rename. */
void st_deletion_queue(struct st_dir *, struct rk_str topic, int32_t partition, struct rk_uuid topic_id,
    struct st_log *, int64_t delay_ms);
/* As st_dir_stray, for a deleted replica whose folder cannot be written: its records in the journal are not saved. */
rk_must_use enum rk_err st_deletion_set_aside(struct st_dir *, struct rk_str topic, int32_t partition);
/* Renames the oldest queued folders, or drops them if the directory has failed. True: more are left. */
bool st_deletions_run(struct st_dir *, uint32_t count_max);
#endif
