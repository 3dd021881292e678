/* inventory.h - which replicas a log directory should have, by the topic IDs in its manifest.
 *
 * A partition that was never written has no folder, so a missing folder alone does not show a loss. The manifest lists
 * a folder before its first record is durable, and from then on also its segments. That identifies a folder that has
 * lost its own topic ID, too. The account ends when the folder is deleted or becomes a stray. */
#ifndef ST_INVENTORY_H
#define ST_INVENTORY_H
#include "storage/dir/dir.h"

struct st_replica {
	struct rk_str topic;
	struct rk_uuid topic_id;
	int32_t partition;
};

void st_log_claim(struct st_log *); /* lists a log that this process has created, when its folder is durable */
bool st_inventory_has(struct st_dir *, struct st_replica);
/* The same, or else the directory has synced or committed records of that name, as in Kafka's checkpoints. */
bool st_inventory_expects(struct st_dir *, struct st_replica);

/* --- at startup */
void st_inventory_add(struct st_dir *, struct st_replica); /* for a folder whose name is durable */
/* The folder was moved by hand, and takes its account with it. Its recovery reads the journal of from. Waits. */
void st_inventory_move(struct st_dir *from, struct st_dir *to, struct st_replica);
/* Ends the accounts that have no folder, except for those that were kept. */
void st_inventory_keep(struct st_dir *, struct st_replica);
void st_inventory_prune(struct st_dir *);

/* The destination of a cancelled move notes, until the replica is removed, that it has a folder in some directory. */
rk_must_use enum rk_err st_inventory_add_elsewhere(struct st_dir *, struct st_replica); /* blocks on I/O */
bool st_inventory_is_elsewhere(struct st_dir *, struct st_replica);
void st_inventory_remove(struct st_dir *, struct st_replica); /* the replica is removed: all but its folder's account */

/* The topics that this broker has known as tiered (src/tier/held.c). A change is written in the background. */
void st_inventory_set_tiered(struct st_dir *, struct rk_uuid topic_id, bool tiered);
void st_inventory_each_tiered(const struct st_dir *, void (*fn)(void *arg, struct rk_uuid topic_id), void *arg);

/* --- for storage: an entry whose name no topic can have, for a replica that is known only by its ID */
struct st_entry *st_inventory_by_id(struct st_dir *, struct rk_uuid topic_id, int32_t partition, bool make);
#endif
