/* queue.h - share groups on a partition's leader (KIP-932): queues, and the sessions of those who read them.
 *
 * A queue is one partition as one group reads it: which records are whose, until when, and how often they were
 * delivered. It is read from the share coordinator (share.h) when a session first wants it, and leaves memory with the
 * last one, or with the leadership. An acknowledgement counts, and is answered, when the share coordinator has
 * committed it; that a record is acquired is not written down.
 *
 * A session is one member's, with a seat for each partition that it reads here. A fetch that finds nothing waits in
 * line at each of its seats; what becomes available goes to the first in line, and the next is woken only while some
 * is left.
 *
 * Requests only look and note. What follows from them (writes, waking) is done in coord_queues_turn. */
#ifndef COORD_QUEUE_H
#define COORD_QUEUE_H
#include "src/coord/share/share.h"

struct coord_queue;
struct coord_queues;
struct coord_session;

/* --- for the node */
struct coord_queues *coord_queues_new(struct core *); /* the core has a coordinator already */
/* Before core_free, and while asks can still be forgotten; every connection is gone. Nobody is answered. NULL is
 * harmless. */
void coord_queues_free(struct coord_queues *);
/* At the end of a round of events, before core_flush. Where nobody calls it a timer does, a round later. */
void coord_queues_turn(struct coord_queues *);
/* The connection (a call's node) is gone: the sessions that were opened on it end. It only notes. */
void coord_queues_gone(struct coord_queues *, const void *conn);
void coord_queues_metrics(const struct coord_queues *, struct rk_out *);
void coord_queues_check(const struct coord_queues *); /* asserts all that holds between two events; dear */
void coord_queues_recount(const struct coord_queues *, struct rk_usage *); /* adds the size of queues and sessions */

/* --- sessions */
enum { COORD_SESSION_OPEN = 0, COORD_SESSION_CLOSE = -1 }; /* epochs */

struct coord_seat {
	struct rk_list order; /* in its session's seats */
	struct rk_uuid topic;
	int32_t partition;
	enum rk_err told; /* what the last answer said of it */
	bool fresh;       /* no answer has named it yet */
	enum rk_err err;  /* as the last look found it */
	int64_t bytes;    /* the same: about so many could be taken */
	/* queue_session.c's */
	bool forgotten;     /* it is kept for records that are still its member's */
	bool strange;       /* no such partition was known when it was taken */
	enum rk_err failed; /* its queue could not be read; until that is told */
	struct rk_node node;
	struct rk_list at, line; /* in its queue's seats; and among those that wait */
	struct coord_session *session;
	struct coord_queue *queue; /* NULL: none yet, or any more */
};

/* A fetch that works in a session; in its own memory. */
struct coord_taker {
	struct coord_session *session; /* NULL: that has ended, or another fetch has come; it is woken then */
	/* Something may have changed at this seat (NULL: see above). It takes, and leaves; or it stays in line. */
	void (*wake)(struct coord_taker *, struct coord_seat *);
};

/* A new session in place of the member's old one, whose records stay the member's. Its next epoch is 1.
 * RK_SHARE_SESSION_LIMIT_REACHED. */
rk_must_use enum rk_err coord_session_open(struct coord_queues *, struct rk_str group, struct rk_str member,
    const void *conn, struct coord_session **);
bool coord_session_exists(const struct coord_queues *, struct rk_str group, struct rk_str member);
void coord_sessions_observe(struct coord_queues *, coord_observer *, void *arg); /* as coord_observe, by their group */
/* The member's session, which takes its next epoch. RK_SHARE_SESSION_NOT_FOUND, RK_INVALID_SHARE_SESSION_EPOCH. */
rk_must_use enum rk_err coord_session_next(struct coord_queues *, struct rk_str group, struct rk_str member,
    int32_t epoch, struct coord_session **);
void coord_session_close(struct coord_session *); /* what it holds is released */
/* False: there are too many seats, or too many of its own are at partitions that nobody knows. */
rk_must_use bool coord_session_add(struct coord_session *, struct rk_uuid topic, int32_t partition);
void coord_session_forget(struct coord_session *, struct rk_uuid topic, int32_t partition);
/* Of coord_seat, by order. Each fetch begins one further on. */
struct rk_list *coord_session_seats(struct coord_session *, uint32_t *count);
int32_t coord_session_lock_ms(const struct coord_session *);

void coord_taker_begin(struct coord_taker *, struct coord_session *); /* wake is set */
void coord_taker_wait(struct coord_taker *);                          /* last in each line that it is not in yet */
void coord_taker_end(struct coord_taker *);                           /* harmless twice */

/* --- taking records */
/* Finds or makes the seat's queue, and sets err and bytes (without weigh only 0 or 1). Errors are the partition's in an
 * answer: those of core_find, RK_KAFKA_STORAGE_ERROR, RK_COORDINATOR_NOT_AVAILABLE, RK_UNKNOWN_SERVER_ERROR (the group
 * has no state of it). */
void coord_seat_look(struct coord_seat *, bool weigh);
bool coord_seat_loading(const struct coord_seat *); /* the state of its queue is on its way */
void coord_seat_told(struct coord_seat *);          /* an answer has its err */

struct coord_pick {
	/* in */
	int64_t max_records, max_bytes;
	int32_t batch_size; /* ranges are cut between batches when they have so many offsets */
	bool exact;         /* no more than max_records, even of one batch */
	bool at_least_one;  /* batch, however long */
	struct rk_out *records; /* gets the batches, as ranges of files; its arena gets range */
	/* out */
	struct coord_share_run *range; /* with the deliveries that they will have had */
	int32_t ranges;
	int64_t count; /* of offsets in them */
	int64_t end;   /* of the last batch */
};
/* After a look that saw bytes: chooses records, which may be none after all. RK_KAFKA_STORAGE_ERROR, RK_NO_MEMORY: the
 * same. They are nobody's yet: a caller that does not go on drops the pieces. */
rk_must_use enum rk_err coord_seat_pick(struct coord_seat *, struct coord_pick *);
void coord_seat_take(struct coord_seat *, const struct coord_pick *); /* within the same event: they are locked */

/* --- acknowledging */
enum coord_ack_type { COORD_GAP, COORD_ACCEPT, COORD_RELEASE, COORD_REJECT, COORD_RENEW, COORD_ACK_TYPES };
struct coord_ack {
	int64_t first, last;
	const int8_t *type; /* one for all, or one for each */
	int32_t types;
};
enum { COORD_LINGER_MS = 50 };
/* Who waits for its acknowledgements to be committed; in its own memory. rk_list_del(link) ends that. */
struct coord_acker {
	struct rk_list link;
	bool idle; /* afterwards it will only wait for records of this partition, COORD_LINGER_MS and longer */
	/* Once, from the loop. An error: they do not count (RK_NOT_LEADER_OR_FOLLOWER: or nobody knows). */
	void (*done)(struct coord_acker *, enum rk_err);
};
/* All of them or none. They ascend, and their types are sound. RK_OK: unless link is empty now, done comes. Else
 * RK_INVALID_RECORD_STATE, RK_INVALID_REQUEST, RK_UNKNOWN_TOPIC_OR_PARTITION (nobody reads it here), with *why a
 * literal or null. */
rk_must_use enum rk_err coord_session_ack(struct coord_session *, struct core_partition *, const struct coord_ack *,
    int32_t count, struct coord_acker *, struct rk_str *why);

/* --- the look at records in flight */
struct coord_flight {
	int64_t first, last;
	int8_t state; /* enum coord_delivery */
	int16_t deliveries;
	struct rk_str owner; /* a member's id; null: nobody */
	int32_t left_ms;     /* of its lock, or of its delay; -1: it has neither */
};
/* In the arena, ascending from *start on. False: the queue is not in memory. */
bool coord_queue_flights(struct coord_queues *, const struct coord_share_key *, struct rk_arena *, int64_t *start,
    struct coord_flight **, int32_t *count);
#endif
