/* seglist.h - what each log of a directory should hold, so that a removed or shortened file is noticed.
 *
 * The file rookery-segments lists the durable bytes of every segment, and the length and CRC of its .txnindex. It is
 * written in the background, after a roll and with the recovery points. It may list too little, but never too much:
 *
 *	retention, compaction     <base>.log.deleted explains the change, and stays until the segment list is rewritten
 *	truncation, repair, a     the segment list is rewritten first; on a full disk it is removed instead
 *	new log of the same name
 *	other software, an older  the segment list is ignored (seglist_file.c), and rebuilt from other evidence
 *	copy, damage to the file  (seglist_adopt.c)
 *
 * A log that lacks something is incomplete. It stays so, also over restarts, until its files are back, its folder is
 * set aside, or the loss is accepted. Its start offset does not change, and reads of the missing offsets fail. */
#ifndef ST_SEGLIST_H
#define ST_SEGLIST_H
#include "storage/dir/dir.h"

enum st_accept { ST_ACCEPT_NONE, ST_ACCEPT_UNREPLICATED, ST_ACCEPT_ANY };

struct st_missing {
	bool records;  /* false: only .txnindex files are affected, which can be rebuilt */
	bool readable; /* the log's end is intact, so it can be opened without any change */
	enum st_accept accepted;
	char text[256]; /* names the first file and the offsets */
};

/* At startup, before the log is opened and st_seglist_enable is called: lists it if it is not listed. Blocks on I/O. */
struct st_rules;
void st_seglist_adopt(struct st_dir *, struct rk_str topic, int32_t partition, const struct st_rules *);
/* From now on the directory's logs are recorded. An existing segment list is honored without this call too. */
void st_seglist_enable(struct st_dir *);
/* False: the log is not known to be incomplete. No I/O. */
bool st_seglist_missing(struct st_dir *, struct rk_str topic, int32_t partition, struct st_missing *);
bool st_seglist_take_alarm(struct st_dir *); /* true if a log has become incomplete since the last call */
/* Looks for the files of a loaded log: its last segment, and a few others in turn. Returns their number. */
uint32_t st_seglist_probe(struct st_log *);
/* The next st_log_open of this incomplete log continues with the records that are left. */
void st_seglist_give_up(struct st_dir *, struct rk_str topic, int32_t partition);
void st_log_abandon(struct st_log *); /* frees a log whose folder is about to be set aside; accepts NULL */
/* Apache Kafka has used the directory: forgets the segment list, durably. Before a log is opened. Blocks on I/O. */
rk_must_use enum rk_err st_seglist_discard(struct st_dir *);

/* For the directory of a stopped node: records the operator's decision for each incomplete log, and calls fn for it.
 * With ST_ACCEPT_NONE, nothing is written. */
typedef void st_accepted_fn(void *arg, const char *topic, int32_t partition, const struct st_missing *);
rk_must_use enum rk_err st_dir_accept_loss(struct rk_env *, const char *path, enum st_accept, st_accepted_fn *fn,
    void *arg);
#endif
