/* coord.h - coordinators: state machines over the partitions of an internal topic.
 *
 * A kind (groups over __consumer_offsets, transactions over __transaction_state) is a table of functions. For every
 * partition of its topic that this node leads there is a shard with a state of the kind's own. Winning a partition
 * replays it: each record of the log is applied in order, some of it at a time, until the log's end; then the shard is
 * active. Losing it ends the shard: whoever waits in it is told, and the state is freed.
 *
 * A decision reads the state, writes records, and nothing else. coord_shard_write appends them as one batch and
 * applies them to the state at once, so that the next decision sees them; the answer leaves when the high watermark is
 * past them. There is nothing to undo: what could not be appended was not applied, and what was appended but not
 * committed is lost only together with the partition's leadership, and then the whole shard goes. An answer
 * that only reads waits for what it has read in the same way (coord_shard_settle): so no answer tells of what a
 * failover may take back.
 *
 * One thread, the core's. Everything is deterministic; time comes through the core's timers. */
#ifndef COORD_H
#define COORD_H
#include "base/state/ledger.h"
#include "protocol/batch.h"
#include "src/core/lease.h"

struct coord;
struct coord_all;
struct coord_shard;

/* One record as it is applied: from the log at loading, or just written. Strings are borrowed. */
struct coord_entry {
	int64_t offset, ms;
	int64_t producer_id;          /* of a transactional batch; else -1: decided by its marker */
	int16_t producer_epoch;
	struct rk_str key, value;     /* value null: a tombstone */
};

struct coord_kind {
	const char *topic;
	/* A fresh state; never NULL. */
	void *(*make)(struct coord_shard *);
	/* Applies a record. One of an unknown type is kept in the log and passed over; of one that it knows and cannot read
	 * it says so (coord_shard_unread), for what is not known must not count as nothing: the shard fails. */
	void (*apply)(void *state, const struct coord_entry *);
	/* A marker: what this producer wrote into the partition in its transaction is decided. May be NULL. */
	void (*marker)(void *state, int64_t producer_id, int16_t epoch, bool commit, int64_t offset);
	/* All of the log is applied, requests may come: timers are set here. */
	void (*loaded)(void *state);
	/* The partition is lost: answers everybody who waits inside with err, stops timers, frees the state. RK_OK: the
	 * node is freed, nobody is to be answered. */
	void (*end)(void *state, enum rk_err err);
	/* At the end of a round of events in which something was decided: what must hold then. dear: all of it, however long
	 * that takes. May be NULL. */
	void (*check)(const void *state, bool dear);
	/* A topic was deleted, while the shard is active: look and note. May be NULL. */
	void (*topic_gone)(void *state);
	/* Adds the size of the state, computed again from all of it. May be NULL. */
	void (*recount)(const void *state, struct rk_usage *);
	/* Only for a kind that is observed. count_names calls coord_shard_count for each name in the state. */
	bool (*has_name)(void *state, struct rk_str name);
	void (*count_names)(void *state);
};

/* The core owns it until core_free. */
struct coord *coord_new(struct core *, const struct coord_kind *);

/* Which of so many partitions coordinates a name: Java's String.hashCode over UTF-16, as Kafka has it. */
int32_t coord_slot(struct rk_str name, int32_t partitions);
/* The same of the kind's topic as it is here; -1: it is not there. */
int32_t coord_place(const struct coord *, struct rk_str name);
/* The active shard for a name. RK_NOT_COORDINATOR: another node's, or cut off, or the topic is not there;
 * RK_COORDINATOR_LOAD_IN_PROGRESS; RK_COORDINATOR_NOT_AVAILABLE: the partition's log is broken. */
rk_must_use enum rk_err coord_find(const struct coord *, struct rk_str name, struct coord_shard **);
/* Walks the active shards: NULL first, NULL at the end. *loading, when not NULL: there are some that are not yet. */
struct coord_shard *coord_walk(const struct coord *, struct coord_shard *, bool *loading);
struct coord_shard *coord_from(const struct coord *, int32_t partition); /* the first active one from there on */
const struct rk_times *coord_loads(const struct coord *); /* from a partition's leadership until its shard was active */

void coord_recount(const struct coord *, struct rk_usage *); /* of all shards, also those that load or were lost */

void *coord_shard_state(const struct coord_shard *);
struct core *coord_shard_core(const struct coord_shard *);
struct coord_all *coord_shard_all(const struct coord_shard *); /* inside.h */
struct core_partition *coord_shard_partition(const struct coord_shard *); /* NULL: lost a moment ago */
/* The partition has no other replica: nobody else can have become its leader unheard. */
bool coord_shard_alone(const struct coord_shard *);

void coord_shard_unread(struct coord_shard *);

/* Reports each name in memory (a group or a transactional ID) with +1, and later each that comes or goes (-1). */
typedef void coord_observer(void *arg, struct rk_str name, int change);
void coord_observe(struct coord *, coord_observer *, void *arg);
void coord_shard_count(const struct coord_shard *, struct rk_str name, int change);
bool coord_shard_has(const struct coord_shard *, struct rk_str name);

/* Somebody who waits for what was written to be committed; in the waiter's own memory. Like core_wait, woken once:
 * RK_OK, or RK_NOT_COORDINATOR (leadership went, it may or may not be there), RK_COORDINATOR_NOT_AVAILABLE (disk). */
struct coord_write {
	void (*done)(struct coord_write *, enum rk_err);
	/* coord.c's */
	struct core_confirmation on; /* its wait serves the commit too */
	int64_t applied;             /* what must be committed after the confirmation */
	struct rk_timer soon;
	struct coord_all *all;
	enum rk_err err;
};

/* A record's key or value in the arena: its type or version in front. */
struct rk_str coord_bytes(int16_t first, const struct kp_desc *, int16_t version, const void *, struct rk_arena *);
/* Appends and applies records (key, value) as one batch; then w is woken as told (later, never from inside), when it
 * is not NULL. transactional: producer_id and epoch of the transaction it belongs to, else -1. An error: nothing was
 * appended, w is not woken: RK_COORDINATOR_NOT_AVAILABLE (too few replicas, a disk), RK_NOT_COORDINATOR,
 * RK_RECORD_LIST_TOO_LARGE, RK_INVALID_PRODUCER_EPOCH (of a transactional one). count 0: only waits, like
 * coord_shard_settle. */
rk_must_use enum rk_err coord_shard_write(struct coord_shard *, const struct kp_pair *records, int32_t count,
    int64_t producer_id, int16_t producer_epoch, struct coord_write *w);
/* Wakes w when all that is applied now is committed. False: it is already; w is not woken. */
rk_must_use bool coord_shard_settle(struct coord_shard *, struct coord_write *w);
/* The same, but first waits for evidence that there was no newer coordinator at the time of this call (lease.h). It is
 * for a response that writes nothing, and on which its client acts. */
rk_must_use bool coord_shard_confirm(struct coord_shard *, struct coord_write *w);
/* Wakes w with err, from the loop: for a write that could not be made, when nobody is to hear of it at once. */
void coord_write_later(struct coord_shard *, struct coord_write *w, enum rk_err err);
void coord_write_forget(struct coord_write *); /* harmless when it does not wait */

#endif
