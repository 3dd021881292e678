/* pledge.h - what a directory of log.dirs vouches for over a crash.
 *
 * With write.caching=false nobody is told of a record that is not on stable storage. So a broker that crashed has all
 * that anybody was promised, and may say so when it registers again (src/node/broker/pledge.c), as long as the
 * directory is the one that it had, and no log in it was found damaged since.
 *
 * The file .rookery-pledge, beside Kafka's own, which neither minds:
 *
 *	1                                                                                  its version
 *	<incarnation> <boot> <written, ms> asks|has cached|synced <directories> [torn]     for each process, oldest first
 *
 * The incarnations (as registered with the controllers) of the processes that have had this directory since it was
 * last known to be whole, and the boot of the machine in which each ran. A directory that was put back from a copy
 * shows it: the file was made long after it says that it was written, or a file is older than its own creation.
 *
 * "cached": acknowledged records may be in the page cache only (write.caching), and are lost with the next boot. It is
 * on disk before the first such acknowledgement, passes to the next process, and is withdrawn only when those records
 * are synced: no config is consulted after a crash. Earlier releases end the line before it, which counts as "cached".
 *
 * <directories>: how many directories the broker had online. A start with fewer has lost one.
 *
 * "torn": the process inherited logs that have not been recovered since the machine was restarted.
 *
 * "asks": the last one may have asked to be registered, and has done nothing else under that name. */
#ifndef ST_PLEDGE_H
#define ST_PLEDGE_H
#include "storage/dir/dir.h"

/* False only if the file shows that the machine has kept running since every log was last known to be whole. For
 * st_dir_open, before the file is replaced. Waits. */
bool st_pledge_may_be_torn(struct st_dir *);
bool st_pledge_shows_reboot(struct st_dir *); /* likewise: true only if the file shows a restart of the machine */
/* It vouches for all that process had promised. *rebooted is set if the machine was restarted since. Waits. */
bool st_pledge_holds(struct st_dir *, struct rk_uuid process, bool *rebooted);
/* The last one, if it only asks; else zero. Waits. */
struct rk_uuid st_pledge_asker(struct st_dir *);
/* From now on process has it, which may be the last one again. since: the oldest one that is still vouched for; zero:
 * none. Durable. Waits. */
rk_must_use enum rk_err st_pledge_give(struct st_dir *, struct rk_uuid since, struct rk_uuid process, bool asks);
/* Removes a file whose update failed with that error, without declaring a loss. True: it is durably gone. Waits. */
rk_must_use bool st_pledge_remove(struct st_dir *, enum rk_err);
/* The file could not be written, or was removed because it could not be updated. A crash then counts as a loss. */
bool st_pledge_missing(const struct st_dir *);
/* Writes a missing file for a registered process, unless the pledge is broken. Tries once a second, and then waits. */
void st_pledge_restore(struct st_dir *, struct rk_uuid process);
/* Something that was promised is not there, or may not be: the file is removed, durably, before anything is changed
 * because of it. Waits. */
void st_pledge_break(struct st_dir *, const char *why);
bool st_pledge_broken(const struct st_dir *); /* since it was opened, or given last */
uint32_t st_pledge_losses(const struct st_dir *); /* grows with every call of st_pledge_break */

/* The number of directories that the last process had online; 0: unknown. Waits. */
uint32_t st_pledge_dirs(struct st_dir *);
void st_pledge_set_dirs(struct st_dir *, uint32_t count); /* for the following calls of st_pledge_give */

/* Call before the log's current end is acknowledged without a sync. The first call for a directory records "cached",
 * durably, and waits. False: that failed, and the records must be synced before they are acknowledged. */
rk_must_use bool st_pledge_cache(struct st_log *);
bool st_pledge_cached(const struct st_dir *);
/* Withdraws "cached" if everything that was acknowledged without a sync has been synced since, and then waits.
 * False: a sync is outstanding, so call again later. */
bool st_pledge_uncache(struct st_dir *);
#endif
