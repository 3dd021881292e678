/* replica.h - a partition with several replicas, on its leader.
 *
 * isr.h makes the decisions. These functions turn fetches, metadata and timers into its events, and carry out its
 * actions. Only a partition that this node leads and that has other replicas has a core_set. */
#ifndef CORE_REPLICA_H
#define CORE_REPLICA_H
#include "src/core/core.h"
#include "src/core/replication/isr.h"

struct kp_partition_record;

struct core_set {
	struct core_partition *partition;
	struct core_isr isr;
	struct rk_list link;  /* in the core's sets */
	struct rk_list wish;  /* in the core's wishes, while a proposal is queued */
	struct rk_list sent;  /* in the core's isr_sent, while the request in flight has a proposal of it */
	struct rk_list feeds; /* of core_feed: followers' sessions that fetch it */
	int64_t epoch_start;  /* where this leader epoch begins; -1: the log was not opened yet */
	int64_t patient_ms;   /* until then a gap in a producer's sequence comes from the takeover (append.c) */
	int64_t suspended_round; /* the lease's round in which it was last suspended (lease.h) */
	bool suspended;       /* the lease has expired, and another broker may lead it */
	bool elected;         /* epoch_start is from the election, and not from the addition of a second replica */
	bool unassigns;       /* the controller is to forget this replica's directory for a moment, which takes a record */
	bool config_ahead;    /* the topic's configs are newer than the partition's record, so nothing is committed */
};

/* --- replica.c */
/* This node leads the partition as the record has it. newly: since now, or in another epoch. */
void core_set_take(struct core_partition *, const struct kp_partition_record *, bool newly);
void core_set_drop(struct core_partition *); /* it does not, or not for others; harmless without a set */
/* The topic's configs were read from the view, which may have a partition record that is not applied yet. */
void core_set_configured(struct core_partition *, const struct meta_view *);
/* How far the high watermark may move when this node's own records count up to own. */
int64_t core_set_high(struct core_partition *, int64_t own);
void core_set_grew(struct core_partition *, int64_t from); /* the log has grown from that offset on */
void core_set_rewound(struct core_partition *);            /* the log was truncated or replaced */
/* Only these directories of a broker are left: its replicas in others cannot follow until it starts again. */
void core_set_dirs_left(struct core *, int32_t broker, int64_t epoch, const struct rk_uuid *online, int32_t count);
struct core_follower *core_set_find(const struct core_set *, int32_t replica); /* NULL: no replica */
/* The lowest log end of the followers that the controller could elect cleanly. */
int64_t core_electable_end(const struct core_partition *);
/* The follower is behind, and no client waits for it (pace.h). */
bool core_set_is_copying(struct core_partition *, int32_t replica);
void core_set_answered(struct core_partition *, int32_t replica); /* it was given what there was */
struct core_isr_facts core_set_facts(struct core_set *);
/* Applies an event, and queues a proposal or sets the timer. The caller advances the high watermark. */
void core_set_step(struct core_set *, const struct core_isr_event *);
/* Tells isr.h of fetches that did not name the partition, and then applies the event. */
void core_set_poll(struct core_set *, enum core_isr_kind);

/* --- progress.c: events after which the high watermark may advance */
/* A follower has fetched from this offset on; before_ms: its session's fetch before. RK_NOT_LEADER_OR_FOLLOWER: its
 * broker epoch is an old one. */
rk_must_use enum rk_err core_set_fetched(struct core_partition *, int32_t replica, int64_t broker_epoch,
    int64_t offset, int64_t log_start, int64_t before_ms);
int64_t core_needed_from(const struct core_partition *); /* the lowest offset of a follower that is catching up */
void core_set_look_again(struct core *, int32_t broker); /* its registration has changed */

/* --- proposals.c: what src/node sends to the controller in AlterPartition. One request at a time. */
struct core_isr_wish {
	struct rk_uuid topic;
	int32_t partition, leader_epoch, partition_epoch;
	struct core_isr_member *member; /* this node's own broker epoch is the caller's to fill in */
	int32_t members;
};
/* Called from core_flush when there are proposals and no request is in flight. */
void core_isr_listen(struct core *, void (*wished)(void *arg), void *arg);
/* Takes at most max proposals for one request, in the arena. The request may be sent any number of times. */
uint32_t core_isr_take(struct core *, struct rk_arena *, uint32_t max, struct core_isr_wish **);
/* The controller's response to one of them. */
void core_isr_answer(struct core *, struct rk_uuid topic, int32_t partition, enum rk_err, int32_t partition_epoch);
/* The request is over. Proposals without a response are queued again. */
void core_isr_done(struct core *);
#endif
