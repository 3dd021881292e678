/* queue_in.h - what the files of queues know of each other. Not for handlers. */
#ifndef COORD_QUEUE_IN_H
#define COORD_QUEUE_IN_H
#include "base/say.h"
#include "src/coord/inside.h"
#include "src/coord/share/queue_runs.h"

enum { COORD_QUEUES_MAGIC = 0x71756573, COORD_QUEUE_MAGIC = 0x71756575, COORD_SESSION_MAGIC = 0x71736573 };
enum { COORD_MEMBER_MAX = 36 };

struct coord_queues {
	uint32_t magic;
	struct coord_all *all;
	struct rk_map queues, names;         /* of coord_queue, those that live; of coord_name */
	struct rk_map sessions, conns, seats; /* of coord_session, by member and by connection; of coord_seat */
	struct coord_session **numbered;     /* by number - 1; NULL: free */
	uint32_t numbers, numbers_cap, number_from; /* none below number_from is free */
	struct rk_list stirred;              /* of coord_queue: for the next turn */
	struct rk_list letters;              /* that a worker has, and whose queue is gone (queue_dead.c) */
	struct rk_timer soon;
	int64_t opened_until_ms;             /* `opened` counts until then */
	uint32_t opened;                     /* cold logs */
	bool turning;
	bool has_limit;                      /* group.share.delivery.count.limit is set */
	coord_observer *observer;            /* of sessions; may be NULL */
	void *observer_arg;
	struct rk_say_limit odd_state, odd_log, odd_letters;
	struct {
		uint64_t acks[COORD_ACK_TYPES], delivered, timeouts; /* records */
		uint64_t writes, failed_writes, refused_sessions, letters, lost_letters;
	} counts;
};

struct coord_name { /* of a group: once for all its sessions and queues */
	struct rk_node node;
	uint32_t holds;
	struct rk_charge charge; /* with its sessions, which take a slot each, their seats, and its queues */
	struct rk_str text;
};

enum coord_phase {
	COORD_UNREAD,   /* its state is to be read, or on its way */
	COORD_UNPLACED, /* it has no start: share.auto.offset.reset is to say */
	COORD_UNSAID,   /* that start is being written */
	COORD_OPEN,
	COORD_DOUBTED, /* nobody read it for a while, so its offsets may have been altered: asked before it is open again */
	COORD_OVER,    /* it is not found any more; the next turn tells who waits, and frees it */
};

struct coord_queue {
	uint32_t magic;
	enum coord_phase phase;
	struct coord_queues *home;
	struct rk_node node;
	struct coord_name *name;
	struct core_partition *at; /* NULL: it is over */
	struct core_wait wait;     /* always in that partition's ring */
	struct rk_list stirred;
	struct rk_list seats, line; /* of coord_seat */
	struct coord_runs runs;
	int64_t bytes;         /* its part of the name's charge */
	int32_t limit;         /* of deliveries, that the runs were last held against */
	struct rk_timer timer; /* no later than the next lock or delay ends */

	struct coord_share_ask ask; /* its key and epochs are the queue's */
	bool asking;
	struct coord_share_run *sending;  /* the runs of a write under way */
	struct coord_rules sent_with;
	struct rk_list ackers, sent_for;  /* of coord_acker: for the next write; for the one under way */
	int64_t kept_start;               /* as the share coordinator has it */
	int64_t rest_ms;                  /* after a write that failed: none before then that nobody waits for */
	int64_t linger_ms;                /* until then nobody misses the next write; 0: somebody does */
	enum rk_err ack_err, seat_err;    /* what its end means to who waits */
	struct st_seek *seek;

	bool blocked;     /* a pick found nothing though there is something: not before the next turn */
	uint32_t misses;  /* walks in a row that met the disk */
	struct { int64_t from, limit, bytes; } weighed;
	struct coord_span { int64_t first, count; } suspects; /* the records that are being halved to find poison */
	int64_t last_retried; /* the offset that was last picked for a retry; see queue_take.c */

	bool lettered;               /* it may have records that are archiving */
	struct coord_letter *letter; /* under way */
};

struct coord_session {
	uint32_t magic;
	uint16_t number; /* from 1 on: the owner in runs */
	int32_t epoch;   /* that the next request is to have */
	struct coord_queues *home;
	struct rk_node node, by_conn;
	const void *conn;
	struct coord_name *name;
	struct rk_list seats, kept; /* of coord_seat; those that are forgotten */
	uint32_t count, strangers;  /* of seats */
	struct coord_taker *taker;
	int32_t member_len;
	char member[COORD_MEMBER_MAX * 3]; /* Kafka counts UTF-16 */
};

/* --- queue.c */
struct coord_name *coord_name_find(const struct coord_queues *, struct rk_str); /* NULL: nobody has it */
struct coord_name *coord_name_hold(struct coord_queues *, struct rk_str);
void coord_name_drop(struct coord_queues *, struct coord_name *);
struct coord_queue *coord_queue_find(const struct coord_queues *, const struct coord_name *, struct rk_uuid topic,
    int32_t partition);
struct coord_queue *coord_queue_get(struct coord_queues *, struct coord_name *, struct core_partition *); /* or makes */
void coord_queue_resized(struct coord_queue *); /* updates its charge */
int64_t coord_name_bytes(struct rk_str);
void coord_queue_stir(struct coord_queue *); /* the next turn is to look at it */
void coord_queue_due(struct coord_queue *, int64_t at_ms); /* and one no later than that */
/* Loads its partition's log if that is cold. False: too many were loaded just now, and the queue is due again soon. */
bool coord_queue_warm(struct coord_queue *);
/* The rules of the moment; what a lower limit of deliveries gives up is given up. */
struct coord_rules coord_queue_rules(struct coord_queue *, const struct coord_share_conf *);
struct coord_share_conf coord_queue_conf(const struct coord_queue *);

/* --- queue_take.c */
/* About how many bytes could be taken; -1: the log cannot be read. */
int64_t coord_queue_ready(struct coord_queue *, bool weigh);
/* A walk through its log has ended with this. */
void coord_queue_walked(struct coord_queue *, enum rk_err);
bool coord_queue_patient(const struct coord_queue *); /* the next one is to wait for the disk */

/* --- queue_tell.c */
void coord_queue_report_retries(struct coord_queue *); /* opens or closes the problem share_record_stuck */

/* --- queue_session.c */
void coord_seat_leave(struct coord_seat *); /* its queue */
void coord_sessions_close(struct coord_queues *); /* all */
void coord_sessions_recount(const struct coord_queues *, struct rk_usage *);
void coord_sessions_check(const struct coord_queues *);

/* --- queue_dead.c */
void coord_letters_send(struct coord_queue *); /* the next, when there are some and none is under way */
void coord_letter_forget(struct coord_queue *);
void coord_letters_free(struct coord_queues *); /* no job will come back */
#endif
