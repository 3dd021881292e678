/* rebuild.h - replaces a log with one that has only a remote range, atomically.
 *
 * The new leader epochs and producer snapshot are first stored under temporary names. An empty marker file then commits
 * the rebuild, and stays until the new log and its start offset are durable:
 *
 *	<end>.<start>.rebuild.cleaned
 *
 * Recovery completes a rebuild whose marker it finds. Kafka and earlier releases delete .cleaned files when they open a
 * log, so the marker never applies to records that they have appended. All functions block on I/O. */
#ifndef ST_REBUILD_H
#define ST_REBUILD_H
#include "storage/log/epochs.h"
#include "storage/log/log.h"

struct st_rebuild {
	int64_t start, end;
	const struct st_epochs *epochs;
	struct rk_str producers;
};

/* As st_log_rebuild, but the local records are saved in .cut files. *bytes is their size. */
rk_must_use enum rk_err st_log_rebuild_aside(struct st_log *, const struct st_rebuild *, int64_t *bytes);

/* --- for storage */
rk_must_use enum rk_err st_log_replace(struct st_log *, const struct st_rebuild *); /* log_cut.c runs the next three */
/* After an error, the log is unchanged or broken. */
rk_must_use enum rk_err st_rebuild_commit(struct st_log *, const struct st_rebuild *);
rk_must_use enum rk_err st_rebuild_install(struct st_log *, int64_t end); /* once the old segments are gone */
rk_must_use enum rk_err st_rebuild_finish(struct st_log *);               /* once the new log is synced */

bool st_rebuild_marker(const char *name, struct st_rebuild *); /* if so, sets start and end */
rk_must_use enum rk_err st_rebuild_remove_marker(struct st_log *, int64_t start, int64_t end);
/* Leaves a folder with the new state and without segments. Records are always set aside. */
rk_must_use enum rk_err st_rebuild_recover(struct st_log *, int64_t end);
#endif
