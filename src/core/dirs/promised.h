/* promised.h - what the broker records, and checks at start, so that it never claims to have records that it has lost
 * (storage/dir/pledge.h). For the files of src/core only. */
#ifndef CORE_PROMISED_H
#define CORE_PROMISED_H
#include "src/core/inside.h"
#include "storage/dir/inventory.h"

/* --- promised.c: folders and directories that are gone */
static inline struct st_replica
core_replica_id(const struct core_partition *p)
{
	return (struct st_replica){p->topic->name, p->topic->id, p->index};
}

/* At start, when all directories are listed: breaks the pledge if a replica's folder or directory is gone, and brings
 * the inventory up to date. Waits. */
void core_inventory_check(struct core *, const struct meta_view *);

/* --- place.c */
/* Before the folder's log is opened. If it cannot be written, takes the replica offline and has the controller told. */
rk_must_use enum rk_err core_check_writable(struct core_partition *);

/* --- duplicate.c */
/* At start: the partition was found in p->dir, and now in dir too. One of the two folders is set aside as a stray.
 * True: dir has the one that stays. Waits. */
bool core_duplicate_resolve(struct core_partition *, uint8_t dir);

/* --- cached.c: write.caching */
/* Whether the log's current end may be acknowledged without a sync. Waits the first time for a directory. */
bool core_may_cache(struct core_partition *);
void core_cached_load(struct core *); /* after recovery, which may have left records in the page cache */
void core_cached_soon(struct core *); /* a config changed or a log left its directory: drain soon */
/* Syncs the cached records of topics that no longer cache, and clears the mark of directories that have none left. */
void core_cached_drain(struct core *);

/* --- cleaner.c */
/* Ends the round that is compacting a moving partition. False: a job is running; core_move_soon follows it. */
bool core_cleaner_pause(struct core_partition *);
#endif
