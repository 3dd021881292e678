/* pledge.h - what a directory of log.dirs vouches for over a crash.
 *
 * With write.caching=false nobody is told of a record that is not on stable storage. So a broker that crashed has all
 * that anybody was promised, and may say so when it registers again (src/node/pledge.c), as long as the directory is
 * the one that it had, and no log in it was found damaged since.
 *
 * The file .rookery-pledge, beside Kafka's own, which neither minds:
 *
 *	1                                           its version
 *	<incarnation> <boot> <written, ms> [asks]   a line for each process, oldest first
 *
 * The incarnations (as registered with the controllers) of the processes that have had this directory since it was
 * last known to be whole, and the boot of the machine in which each ran: after another boot the page cache is gone, and
 * with it the end of the logs of topics with write.caching=true. A directory that was put back from a copy shows it:
 * the file was changed long after it says that it was written.
 *
 * "asks": the last one may have asked to be registered, and has done nothing else under that name. */
#ifndef ST_PLEDGE_H
#define ST_PLEDGE_H
#include "storage/dir.h"

/* It vouches for all that process had promised. *rebooted: but for what was in the page cache only. Waits. */
bool st_pledge_holds(struct st_dir *, struct rk_uuid process, bool *rebooted);
/* The last one, if it only asks; else zero. Waits. */
struct rk_uuid st_pledge_asker(struct st_dir *);
/* From now on process has it, which may be the last one again. since: the oldest one that is still vouched for; zero:
 * none. Durable. Waits. */
rk_must_use enum rk_err st_pledge_give(struct st_dir *, struct rk_uuid since, struct rk_uuid process, bool asks);
/* Something that was promised is not there, or may not be: the file is removed, durably, before anything is changed
 * because of it. Waits. */
void st_pledge_break(struct st_dir *, const char *why);
bool st_pledge_broken(const struct st_dir *); /* since it was opened, or given last */
#endif
