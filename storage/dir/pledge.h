/* pledge.h - whether a log directory is intact: it has every record that the broker has acknowledged.
 *
 * With write.caching=false nobody is told of a record that is not on stable storage. So a broker that crashed has all
 * that anybody was promised, and may say so when it registers again (src/node/broker/pledge.c), as long as the
 * directory is the one that it had, and no log in it was found damaged since. The manifest's state has the evidence:
 *
 *	incarnations  of the processes that have had the directory since it was last known to be whole, as registered
 *	              with the controllers, oldest first. A loss empties the list
 *	asks          the last one may have asked to be registered, and has done nothing else under that name
 *	dirs          how many directories it had online. A start with fewer has lost one
 *	boot          of the machine in which it ran; 0: unknown
 *	torn          it has inherited logs that were not recovered since the machine was restarted
 *	cached        acknowledged records may be in the page cache only (write.caching), and are lost with the next boot
 *
 * A directory that was put back from a copy shows it: its files were written long after the manifest says, or are older
 * than their own creation. */
#ifndef ST_PLEDGE_H
#define ST_PLEDGE_H
#include "storage/dir/dir.h"

bool st_pledge_holds(const struct st_dir *, struct rk_uuid process); /* it vouches for all that process had promised */
struct rk_uuid st_pledge_asker(const struct st_dir *);               /* the last one, if it only asks; else zero */
/* From now on process has it, which may be the last one again. since: the oldest one that is still vouched for; zero:
 * none. Waits. After an error, a crash counts as a loss until the manifest has been written. */
rk_must_use enum rk_err st_pledge_give(struct st_dir *, struct rk_uuid since, struct rk_uuid process, bool asks);
/* Something that was promised is not there, or may not be. Call it before anything changes for that reason. Waits. */
void st_pledge_break(struct st_dir *, const char *why);
bool st_pledge_broken(const struct st_dir *); /* since it was opened, or given last */
uint32_t st_pledge_losses(const struct st_dir *); /* grows with every call of st_pledge_break */

uint32_t st_pledge_dirs(const struct st_dir *);           /* of the last process that has given it; 0: unknown */
void st_pledge_set_dirs(struct st_dir *, uint32_t count); /* for the following calls of st_pledge_give */

/* Call before the log's current end is acknowledged without a sync. The first call for a directory records "cached",
 * durably, and waits. False: that failed, and the records must be synced before they are acknowledged. */
rk_must_use bool st_pledge_cache(struct st_log *);
bool st_pledge_cached(const struct st_dir *);
/* Withdraws "cached" if everything that was acknowledged without a sync has been synced since, and then waits.
 * False: a sync is outstanding, so call again later. */
bool st_pledge_uncache(struct st_dir *);

/* --- for storage, when the directory is opened */
int64_t st_pledge_boot(struct rk_str name);
bool st_pledge_is_copy(const struct st_dir *, const char *path, int64_t written_ms);
bool st_pledge_restored(const struct st_dir *, bool has_copy); /* also looks at the checkpoints, and logs it */
void st_pledge_loaded(struct st_dir *, bool both_copies, int64_t written_ms); /* from the manifest */
void st_pledge_open(struct st_dir *);                                         /* the state becomes this process's */
#endif
