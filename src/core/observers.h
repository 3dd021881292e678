/* observers.h - the one table through which a partition's changes reach the code that builds on it.
 *
 * Every observer has a fixed row, and observers are called in the order of the rows. They are called in the middle of
 * the core's work: an observer updates its own state and sets timers, and does not change the partition's log. */
#ifndef CORE_OBSERVERS_H
#define CORE_OBSERVERS_H
#include "src/core/core.h"

struct st_compact_rules;

enum core_observer_row {
	CORE_OBSERVER_CLEANER,      /* upkeep/cleaner.c */
	CORE_OBSERVER_MOVES,        /* dirs/move.c */
	CORE_OBSERVER_MARKERS,      /* partition/mark.c */
	CORE_OBSERVER_TIER,         /* src/tier */
	CORE_OBSERVER_MIRROR,       /* src/mirror */
	CORE_OBSERVER_PERMITS,      /* src/mirror/compaction.c */
	CORE_OBSERVER_COORDINATORS, /* src/coord */
	CORE_OBSERVER_LOST_MARKERS, /* src/node/senders/txn_lost.c */
	CORE_OBSERVERS
};

enum core_config_change {
	CORE_TOPIC_CONFIG, /* the topic's configs were read again; they may be the same */
	CORE_MIRROR_STATE, /* topic->mirror */
};

enum core_lead {
	CORE_WON,    /* this broker leads it, in a new epoch or after a suspension */
	CORE_LOADED, /* all that was in the log at that time is committed: st_log_load up to the high watermark has it */
	CORE_LOST,   /* another leads it, or nobody, or it is suspended or gone; never without CORE_WON before */
};

/* Any function may be NULL. arg is what core_observe was given. */
struct core_observer {
	/* The partition is new here, or has a new leader epoch, and this broker leads it. Nothing was appended or committed
	 * in that epoch yet. During core_load, this comes before the partition's log is found. */
	void (*on_leader)(void *arg, struct core_partition *);
	/* The same when another broker leads it, or none. The waiters of a former leader fail after this. */
	void (*on_follower)(void *arg, struct core_partition *);
	/* Only for internal topics: when a coordinator may load and serve the partition. Unlike on_leader, this waits for
	 * the end of core_load and follows the lease (lease.h). */
	void (*on_serving)(void *arg, struct core_partition *, enum core_lead, int32_t leader_epoch);
	/* core_rewind is about to remove the records from offset on; 0 if it replaces the log. It can still fail. */
	void (*before_rewind)(void *arg, struct core_partition *, int64_t offset);
	/* core_rewind has run, successfully or not, and the high watermark is within the log again. */
	void (*on_rewind)(void *arg, struct core_partition *);
	void (*on_config)(void *arg, struct core_partition *, enum core_config_change);
	/* Only in the row of the permits, for a read-only partition. apply_permit tightens the rules, and returns the offset
	 * below which the cleaner may compact. The cleaner calls request_permit while that holds it back. */
	int64_t (*apply_permit)(void *arg, const struct core_partition *, struct st_compact_rules *);
	void (*request_permit)(void *arg, struct core_partition *);
	/* The partition is about to be freed, and has no waiters. The observer drops its pointers to it. */
	void (*on_remove)(void *arg, struct core_partition *);
	/* Only in the row of the mirror: see core_mirror_source_start. */
	int64_t (*source_start)(const struct core_partition *);
};
/* Fills an empty row, or clears it with NULL. The functions and arg stay the caller's. */
void core_observe(struct core *, enum core_observer_row, const struct core_observer *, void *arg);

/* --- for src/core */
void core_notify_role(struct core_partition *); /* on_leader or on_follower */
void core_notify_serving(struct core_partition *, enum core_lead, int32_t leader_epoch);
void core_notify_before_rewind(struct core_partition *, int64_t offset);
void core_notify_rewind(struct core_partition *);
void core_notify_config(struct core_partition *, enum core_config_change);
void core_notify_remove(struct core_partition *);
#endif
