/* check.h - logs whose files contradict the manifest (manifest.h), because one was removed or shortened.
 *
 * Such a log is incomplete. It stays so, also over restarts, until its files are back, its folder is set aside, or the
 * loss is accepted. Its start offset does not change, and reads of the missing offsets fail. */
#ifndef ST_CHECK_H
#define ST_CHECK_H
#include "storage/dir/dir.h"

enum st_accept { ST_ACCEPT_NONE, ST_ACCEPT_UNREPLICATED, ST_ACCEPT_ANY };

struct st_missing {
	bool records;  /* false: only .txnindex files are affected, and the records' markers can rebuild them */
	bool readable; /* the log's end is intact, so it can be opened without any change */
	enum st_accept accepted;
	char text[256]; /* names the first file and the offsets */
};

/* At startup, before the log is opened: lists the segments of an imported log. Blocks on I/O. */
void st_import_segments(struct st_dir *, struct rk_str topic, int32_t partition, const struct st_rules *);
/* False: the log is not known to be incomplete. No I/O. */
bool st_dir_missing(struct st_dir *, struct rk_str topic, int32_t partition, struct st_missing *);
bool st_dir_take_alarm(struct st_dir *); /* true if a log has become incomplete since the last call */
/* Looks for the files of a loaded log: its last segment, and a few others in turn. Returns their number. */
uint32_t st_log_probe(struct st_log *);
/* The next st_log_open of this incomplete log continues with the records that are left. */
void st_dir_give_up(struct st_dir *, struct rk_str topic, int32_t partition);
void st_log_abandon(struct st_log *); /* frees a log whose folder is about to be set aside; accepts NULL */

/* For the directory of a stopped node: records the operator's decision for each incomplete log, and calls fn for it.
 * With ST_ACCEPT_NONE, nothing is written. */
typedef void st_accepted_fn(void *arg, const char *topic, int32_t partition, const struct st_missing *);
rk_must_use enum rk_err st_dir_accept_loss(struct rk_env *, const char *path, enum st_accept, st_accepted_fn *fn,
    void *arg);
#endif
