/* inventory.h - which partitions have a folder in a log directory, recorded outside those folders.
 *
 * A partition that was never written has no folder, so a missing folder alone does not show a loss, and the checkpoints
 * name a log only up to a minute after its first record. Each log therefore has an empty file beside its folder:
 *
 *	.rookery-log.<topic id>.<partition>
 *
 * The file needs no sync of its own: the sync of the directory that makes the folder durable, before the first record
 * is acknowledged, covers it. It also identifies a folder that has lost its topic ID. Apache Kafka and earlier
 * releases ignore it. */
#ifndef ST_INVENTORY_H
#define ST_INVENTORY_H
#include "storage/dir/dir.h"

/* Neither call syncs. Adding an entry that exists, or removing one that does not, is harmless. */
rk_must_use enum rk_err st_inventory_add(struct st_dir *, struct rk_uuid topic_id, int32_t partition);
void st_inventory_remove(struct st_dir *, struct rk_uuid topic_id, int32_t partition);
bool st_inventory_has(struct st_dir *, struct rk_uuid topic_id, int32_t partition);

/* After a crash, from has the entry and to has the folder. If to lacks the entry, the folder was moved by hand: returns
 * true, and its recovery reads the journal of from. The broker's own moves add the entry first. */
bool st_inventory_moved(struct st_dir *from, struct st_dir *to, struct rk_str topic, struct rk_uuid topic_id,
    int32_t partition);

/* Calls fn for every entry; fn may add and remove entries. On an error it calls fn for none. Waits. */
typedef void st_inventory_fn(void *arg, struct rk_uuid topic_id, int32_t partition);
rk_must_use enum rk_err st_inventory_each(struct st_dir *, st_inventory_fn *fn, void *arg);

/* The destination of a cancelled move keeps the entry's name with ".elsewhere" until the replica is removed. It is no
 * entry, and only shows that the replica has a folder in some directory. The caller syncs the directory. */
bool st_inventory_add_elsewhere(struct st_dir *, struct rk_uuid topic_id, int32_t partition);
bool st_inventory_is_elsewhere(struct st_dir *, struct rk_uuid topic_id, int32_t partition); /* true after an error */
void st_inventory_remove_elsewhere(struct st_dir *, struct rk_uuid topic_id, int32_t partition);
#endif
