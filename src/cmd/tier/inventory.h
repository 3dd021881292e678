/* inventory.h - the contents of the object store under the key prefix, by topic, partition and segment. */
#ifndef CMD_TIER_INVENTORY_H
#define CMD_TIER_INVENTORY_H
#include "src/cmd/tier/parse.h"
#include "src/cmd/tier/session.h"

/* A segment of which at least one object is listed. */
struct cmd_stored_segment {
	struct cmd_stored_segment *next; /* ascending by start offset */
	struct st_remote_segment segment; /* partition, id and start; the rest once the manifest has been read */
	int64_t bytes[ST_OBJECTS];        /* -1: not listed */
	int64_t modified_ms;              /* of the newest object */
	bool confirmed;                   /* by cmd_inventory_confirm */
	bool described;                   /* the manifest has been read */
	bool own_format;                  /* it shows that rookery has copied the segment */
	const char *damage;               /* why that failed, or NULL */
	bool discarded;                   /* by the takeover that cmd_takeover_report describes */
};

struct cmd_stored_partition {
	struct rk_node node;
	struct cmd_stored_partition *next; /* in key order */
	struct cmd_stored_topic *topic;
	int32_t index;
	struct cmd_stored_segment *segments, **tail;
	int64_t descriptor_bytes, descriptor_ms; /* -1: not listed */
	int64_t log_start;                       /* from the descriptor; -1: unknown */
	struct st_kept kept;                 /* from the descriptor */
	int64_t point_bytes, point_ms;           /* of the restore point; -1: not listed */
	struct st_restore_point point;
	bool point_discarded;                    /* by the takeover that cmd_takeover_report describes */
	const char *damage;                      /* of one of these two, or NULL */
};

struct cmd_stored_topic {
	struct rk_node node;
	struct cmd_stored_topic *next;
	struct rk_uuid id;
	struct rk_str name; /* zero-terminated; empty if it has neither a segment nor a valid descriptor */
	struct cmd_stored_partition *partitions, **tail;
	int32_t partition_count, leader_epoch; /* the highest in keys, descriptors and manifests */
	int64_t modified_ms;
	struct st_descriptor newest; /* configs is NULL if there is none */
};

struct cmd_inventory {
	struct cmd_tier *session;
	struct rk_arena arena;
	struct cmd_stored_topic *topics, **tail; /* only the selected ones */
	struct rk_map topic_map, partition_map;
	uint64_t objects, foreign; /* foreign: keys that no broker with this prefix writes */
	const char *overlapping;   /* the owner object of a longer prefix, whose segments look like ours; or NULL */
};

/* Lists the store, reads the descriptors, and then reads the metadata. Freeing is needed either way. */
rk_must_use bool cmd_inventory_load(struct cmd_inventory *, struct cmd_tier *);
void cmd_inventory_free(struct cmd_inventory *);
/* Lists a partition again, and sets confirmed in the segments from this one on that still have an object. */
rk_must_use bool cmd_inventory_confirm(struct cmd_inventory *, struct cmd_stored_segment *);
struct st_remote_partition cmd_inventory_id(const struct cmd_stored_partition *);
bool cmd_inventory_complete(const int64_t bytes[ST_OBJECTS]); /* all objects of a segment are listed */
/* Zeroed memory that lives as long as the inventory. NULL: its limit is reached, and the command has failed. */
void *cmd_inventory_alloc(struct cmd_inventory *, size_t bytes);
const char *cmd_inventory_text(struct cmd_inventory *, const char *fmt, ...) rk_format(2, 3); /* printable */
/* NULL if the store has no object of that partition. */
struct cmd_stored_partition *cmd_inventory_find(const struct cmd_inventory *, struct rk_uuid topic_id, int32_t index);
/* All zero if the store has none. */
struct st_restore_point cmd_inventory_point(const struct cmd_inventory *, const struct st_remote_partition *);
/* Whether a broker has recorded the topic's deletion. */
bool cmd_inventory_deleted(const struct cmd_inventory *, const struct cmd_stored_topic *);

/* --- inspect.c. These start operations; cmd_tier_drain waits for the results. */

/* Sets described or damage. */
void cmd_inspect_manifest(struct cmd_inventory *, struct cmd_stored_segment *);

enum cmd_inspect_depth { CMD_INSPECT_SIZES, CMD_INSPECT_INDEXES, CMD_INSPECT_RECORDS, CMD_INSPECT_ALL };
struct cmd_inspection {
	enum rk_object_cause cause;
	const char *why;
	struct st_epochs epochs; /* CMD_INSPECT_INDEXES and _ALL: the partition's leader epochs up to this segment */
};
/* listed_bytes may be NULL. The arguments must stay until the result is there. */
void cmd_inspect_segment(struct cmd_inventory *, const struct st_remote_segment *, const int64_t *listed_bytes,
    enum cmd_inspect_depth, struct cmd_inspection *);
/* The offset up to which a restored log with these epochs and this end uses the segment. */
int64_t cmd_restored_end(const struct st_remote_segment *, const struct st_epochs *, int64_t end);

/* --- takeover.c, discard.c */

/* Prints what taking the key prefix would lose or change, and sets discarded. */
rk_must_use bool cmd_takeover_report(struct cmd_inventory *, bool *loses);
rk_must_use bool cmd_takeover_discard(struct cmd_inventory *);

/* --- orphans.c: prints the objects that the metadata lacks. */
rk_must_use bool cmd_orphans_report(struct cmd_inventory *);
#endif
