/* txn_world.h - what transactions ask of the world: markers to the leaders of their partitions, questions of leaders to
 * the coordinators of transactional ids. src/node/senders carries both; the coordinator (src/coord/txn/txn.h)
 * stands at one end, a partition's leader (mark.h) at the other. */
#ifndef COORD_TXN_WORLD_H
#define COORD_TXN_WORLD_H
#include "base/err.h"
#include "base/list.h"
#include "base/str.h"

struct core;
struct core_partition;

/* What a decided transaction owes to the leaders of its partitions. The coordinator's memory, until left is 0 or it
 * took it back by unmark. */
struct core_marker_part {
	struct rk_str topic;
	int32_t partition;
	bool done;
};
struct core_marker {
	int64_t producer_id;
	int16_t producer_epoch;    /* of the marker */
	int16_t transaction_version;
	int32_t coordinator_epoch; /* leader epoch of the partition of __transaction_state */
	bool commit;
	struct core_marker_part *part;
	int32_t count, left;       /* left: not done yet */
	void *node;                /* the world's */
};
/* A question of a partition's leader, or of a group's coordinator, to a transactional id's coordinator (KIP-890): do
 * these partitions belong to the ongoing transaction? add: they are to (transaction.version 2). The asker's memory. */
struct core_verify_part {
	struct rk_str topic;
	int32_t partition;
	enum rk_err err;           /* out: as the coordinator said it, or why it could not be asked */
	struct rk_uuid topic_id;   /* zero: any topic of that name */
};
struct core_verify {
	void (*done)(struct core_verify *); /* once, from the loop, never from inside verify */
	struct rk_str transactional_id;
	int64_t producer_id;
	int16_t producer_epoch;
	bool add;
	struct core_verify_part *part;
	int32_t count;
	void *node;                /* the world's */
};
struct core_txn_world {
	void *arg;
	/* The next producer id, or RK_COORDINATOR_LOAD_IN_PROGRESS while a block is fetched. */
	enum rk_err (*producer_id)(void *arg, int64_t *id);
	/* Sees to it that every part's leader writes the marker, however often leaders change; a part whose topic is gone
	 * counts as done. Calls coord_txn_marked for each, from the loop. */
	void (*mark)(void *arg, struct core_marker *);
	void (*unmark)(void *arg, struct core_marker *);
	void (*verify)(void *arg, struct core_verify *);
	void (*unverify)(void *arg, struct core_verify *);
	/* A mirror of the partition, which this broker leads, lacks a marker of the producer. May be NULL. */
	void (*request_marker)(void *arg, struct core_partition *, int64_t producer_id);
	/* Has the partition's lost markers replaced soon. False: it has none, or nobody can tell. May be NULL. */
	bool (*replace_markers)(void *arg, struct core_partition *);
};
void core_txn_world(struct core *, const struct core_txn_world *); /* before core_load; it is copied */
const struct core_txn_world *core_txn_world_of(const struct core *); /* NULL: there is none (not a broker) */
#endif
