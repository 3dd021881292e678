/* durable.h - the only code that changes a log's two durable offsets, and the set of files and names that its next
 * round must sync. Not for other layers.
 *
 *	synced <= stable <= end
 *
 * Below `synced`, the log's own files are durable. Below `stable`, they or the journal have every record. Both rise
 * only on the completion of a write or a sync, and never in a log that has failed. */
#ifndef ST_DURABLE_H
#define ST_DURABLE_H
#include "base/env.h"

struct st_log;
struct st_segment;

/* Sets both offsets of a log that is being opened, or that restarts without records. */
void st_durable_open(struct st_log *, int64_t synced, int64_t stable);
void st_durable_synced(struct st_log *, int64_t offset);
/* The journal has the records from `from` to `to`. All earlier records are durable already. */
void st_durable_journaled(struct st_log *, int64_t from, int64_t to);
/* Call before records are removed from the end. A sync in progress then reaches no further either. */
void st_durable_truncate(struct st_log *, int64_t offset);

/* These change a name in the log's folder, and make the next round sync the folder, even if they fail. Code that syncs
 * the folder itself, or whose file need not survive a power failure, calls the environment directly. */
rk_must_use enum rk_err st_durable_create(struct st_log *, const char *path, struct rk_file **);
/* file: the open handle of `from`, or NULL. */
rk_must_use enum rk_err st_durable_rename(struct st_log *, struct rk_file *file, const char *from, const char *to);
rk_must_use enum rk_err st_durable_remove(struct st_log *, const char *path); /* uses the reserve on a full disk */
void st_durable_names_changed(struct st_log *); /* in another way, or by an earlier process */

enum { ST_FILE_RECORDS = 1, ST_FILE_INDEXES = 2, ST_FILE_ABORTS = 4 };
void st_durable_written(struct st_segment *, unsigned files); /* the next round syncs these files */

/* Changes that the journal cannot restore: the next commit must be a round. Not for indexes and snapshots. */
void st_durable_folder_added(struct st_log *);  /* or recovered: its own name may not be durable */
void st_durable_segment_added(struct st_log *); /* or an attempt was rolled back */
void st_durable_tail_removed(struct st_log *);  /* bytes after the last batch */

/* A round has taken these into its list of files. If the round fails, so does the log. */
void st_durable_take_segment(struct st_segment *);
void st_durable_take_names(struct st_log *);
#endif
