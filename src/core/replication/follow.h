/* follow.h - the follower's side of a partition: its leader's log is copied, byte for byte.
 *
 * A source is one leader broker (and one of num.replica.fetchers shares of its partitions in one log directory): one
 * connection and one incremental fetch session. It goes in steps, one request at a time, which src/node carries:
 * ask core_source_next what comes, let it fill in the request, bring the answer. A fetch names only what has
 * changed since the last one; an idle source asks for news of nothing, and waits at the leader.
 *
 * A fetch's offset tells the leader what this node keeps: so with write.caching=false the next fetch is not sent before
 * everything that the last one brought is on stable storage. One round of syncs, over all logs, serves it.
 *
 * All partitions of a source therefore wait for the largest. So a replica that is outside the ISR and has a backlog is
 * lent to a copier: another source with its own connection, which takes the steps of pace.h. A source has two, so that
 * one fetches while the other waits for the disk. The replica returns when it has reached the high watermark, or as
 * soon as clients wait for it.
 *
 * replica/step.c decides what a response means for the log. A truncation or a restart of a log waits for the disk, so
 * the partition leaves the session and is deferred to a job of the scheduler, while the others keep fetching.
 * An error sets only its partition aside, for a time that doubles up to replica.fetch.backoff.ms.
 */
#ifndef CORE_FOLLOW_H
#define CORE_FOLLOW_H
#include "src/core/replication/pace.h"

struct kp_fetch_req;
struct kp_fetch_res;
struct kp_list_offsets_req;
struct kp_list_offsets_res;
struct core_source;

struct core_follow {
	struct core_partition *partition;
	struct core_source *source; /* NULL: there is no leader to follow, or its log is broken */
	struct rk_list all;         /* in the source's order */
	struct rk_list due;         /* in the source's changed, paused, asking or deferred, or a ring of its own */
	struct core_deferred *deferred; /* in that state: the leader's response */
	struct core_following status;
	int64_t resume_ms;
	int64_t sync_to;            /* the source waits until so much is on stable storage; -1: it does not */
	int64_t told_start;         /* the log start the leader was told */
	bool keeps;                 /* the source waits until the log's start is on stable storage */
	int64_t leader_end;         /* as ListOffsets said */
	int64_t leader_stable;      /* the leader's last stable offset, when this log last reached its high watermark */
	int64_t lag;                /* behind the leader's high watermark, as last seen */
	int64_t copied_high;        /* the leader's high watermark at the last step of a copy; 0: there was none */
	int64_t awaited_ms;         /* it was in sync so recently that a leader which runs Kafka waits for it until then */
	int32_t told_epoch;         /* the leader epoch the leader was told */
	int32_t told_last_epoch; /* the last fetched epoch of the latest request */
	enum { CORE_FOLLOWS, CORE_PAUSED, CORE_ASKS, CORE_DEFERRED } state;
	uint8_t tries;
	bool in_session;
	bool electable;             /* in the ISR or the ELR of the latest partition record */
	bool in_elr;
	bool caught_up;             /* has reached the high watermark since it left the ISR or its log was rewound */
};

struct core_source {
	struct rk_list link; /* in the core's sources */
	struct rk_list due;  /* in the core's: something is to be sent now */
	struct core *core;
	int32_t broker;      /* the leader */
	uint32_t share;
	struct core_source *home;   /* the source whose copier this is, or itself */
	struct core_source *copier[2]; /* NULL: none was needed yet */
	struct core_steps steps;      /* a copier's */
	int64_t awaited_ms;         /* the latest of its partitions': until then, only the leader paces a copier */
	struct rk_list all, changed, paused, asking, deferred, forgotten;
	uint32_t count, following, syncing; /* follows; those in state CORE_FOLLOWS; those that wait for the disk */
	int32_t session_id, session_epoch;
	bool busy;           /* a request is under way, or its answer is not all taken in */
	int32_t topic, part; /* of that answer, what comes next */
	bool whole;          /* the next fetch begins a new session */
	bool fixed_size;     /* the operator has set replica.fetch.max.bytes */
	bool listed;         /* the leader's ends are known, its starts are asked for next */
	struct rk_timer timer; /* resumes the paused, and a copier that rests */
	struct rk_timer job;   /* takes in the deferred */
	uint64_t fetches;    /* that were answered, since made_ms */
	int64_t made_ms, fetched_ms; /* fetched_ms: the latest of them */
	struct rk_rate rate; /* of them */
	int64_t round_trip_ms; /* to the leader, set by src/node; 0: unknown, or less than a millisecond */
	void *node;          /* src/node's */
};

/* due is called from core_flush, for a source that may have something to send. */
void core_follow_listen(struct core *, void (*due)(void *arg, struct core_source *), void *arg);
/* Sources with partitions to follow; NULL first, NULL at the end. */
struct core_source *core_sources_walk(struct core *, struct core_source *);

enum core_step {
	CORE_REST,       /* nothing, or nothing yet: due will be called */
	CORE_FETCH,
	CORE_LIST_END,   /* ListOffsets: where the leader's logs end */
	CORE_LIST_START, /* and where they start */
};
enum core_step core_source_next(const struct core_source *);
/* Fills in the request; it and what it borrows live in the arena. The source is busy until the answer. */
void core_source_fetch(struct core_source *, int64_t broker_epoch, struct rk_arena *, struct kp_fetch_req *);
void core_source_list(struct core_source *, struct rk_arena *, struct kp_list_offsets_req *);
/* res is NULL when there was none (err): then the next fetch begins a new session. True: a part of res was taken in,
 * and writing more would hold up others: once they had their turn, the next part comes by core_source_more. */
rk_must_use bool core_source_fetched(struct core_source *, enum rk_err err, const struct kp_fetch_res *res);
rk_must_use bool core_source_more(struct core_source *, const struct kp_fetch_res *res);
void core_source_listed(struct core_source *, enum rk_err err, const struct kp_list_offsets_res *res);

/* The connection is given up, with what is under way on it: nothing is followed there now. */
void core_source_drop(struct core_source *);

/* --- the core's own */
/* This node is a replica and does not lead: it follows the record's leader, if any, from now on. */
void core_follow_take(struct core_partition *, const struct kp_partition_record *);
void core_follow_drop(struct core_partition *); /* harmless when it does not follow */
void core_follow_reset(struct core_partition *); /* its log was replaced: a fetch in flight no longer counts */
void core_follow_stable(struct core_partition *); /* its log's stable end has moved, or it broke */
void core_follow_kept(struct core_partition *); /* checkpoints were written: does the leader know its start? */
void core_follow_flush(struct core *);
void core_follow_stop(struct core *);
void core_follow_free(struct core *);
#endif
