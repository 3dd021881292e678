/* txn_in.h - what the files of transactions share: a transactional id, what is known of it, what it changes into.
 *
 * A transactional id has values (the record's fields) and at most one move: the values that it changes into, written
 * but not committed yet. Until they are, whoever asks is answered by the old ones, or CONCURRENT_TRANSACTIONS. A
 * decided transaction stays in its move until every marker is written and the record that says so is committed. */
#ifndef COORD_TXN_IN_H
#define COORD_TXN_IN_H
#include "src/coord/inside.h"
#include "src/coord/txn/txn.h"

enum coord_txn_state { /* as records have them */
	COORD_TXN_EMPTY, COORD_TXN_ONGOING, COORD_TXN_PREPARE_COMMIT, COORD_TXN_PREPARE_ABORT, COORD_TXN_COMPLETE_COMMIT,
	COORD_TXN_COMPLETE_ABORT, COORD_TXN_STATES,
};
enum { COORD_TXN_EPOCH_MAX = INT16_MAX - 1 }; /* a producer id with this epoch is used up */
enum { COORD_TXN_V2 = 2 };                   /* transaction.version with which every transaction raises the epoch */

/* A set of partitions; one allocation, never changed but for the done of markers. They stand as Java's HashSet has
 * them, so that records are byte-equal: by hash in so many buckets, then as they came. */
struct coord_txn_parts {
	int32_t count;
	int64_t bytes; /* of the allocation */
	struct core_marker_part at[];
};

/* For leaders that lack a marker. A range of epochs ends where the next one, or the current epoch, begins. */
enum { COORD_TXN_RANGES = 32 };
enum { COORD_TXN_SAW_COMMIT = 1, COORD_TXN_SAW_ABORT = 2, COORD_TXN_SAW_ALL = 4 /* no end was missed */ };
struct coord_txn_outcomes {
	int64_t former_id;                /* the producer ID before the current one; INT16_MIN is added to its epochs */
	int16_t first[COORD_TXN_RANGES];  /* ascending */
	int8_t verdict[COORD_TXN_RANGES]; /* enum coord_txn_verdict */
	uint8_t count;
	uint8_t current;                  /* COORD_TXN_SAW_*, in the current epoch */
};

struct coord_txn_values {
	int64_t producer_id;
	int64_t previous_id, next_id; /* before, and after, the epochs of one were used up; -1 */
	int64_t update_ms, start_ms;  /* dates, for records and responses; start of the last transaction, or -1 */
	int64_t updated_at_ms, started_at_ms; /* the same on the monotonic clock, for timeouts */
	struct coord_txn_parts *parts; /* NULL: none */
	struct coord_txn_outcomes outcomes;
	int32_t timeout_ms;
	int16_t epoch, last_epoch;    /* -1: none; records of version 0 lack the last one */
	int16_t version;              /* transaction.version that the client keeps to */
	uint8_t state;               /* enum coord_txn_state */
	bool asked;                  /* its client asked for the last end, this coordinator knows; not in records */
};

struct coord_txns {               /* a shard's state */
	struct coord_shard *shard;
	struct core *core;
	struct coord_all *all;
	struct rk_map by_id;
	struct coord_txn *last;       /* whose values have changed last; NULL: it is gone */
	struct rk_list ongoing;       /* transactions that may time out */
	struct rk_list refused;       /* askers whose refusal waits until this node is known to lead */
	struct rk_timer late, expiry;
	bool own;                     /* a record is applied that the memory has given: it knows */
	struct coord_txn_expiry *expiring;
	int64_t loaded_ms;            /* when the shard began to load */
};

struct coord_txn {
	struct rk_node node;          /* in by_id */
	struct coord_txns *home;
	struct rk_str id;             /* behind the struct */
	struct coord_txn_values now;
	struct coord_txn_move *move;  /* NULL: nothing is under way */
	struct rk_list link;          /* in ongoing */
	struct rk_charge charge;
	uint64_t offsets_partitions;  /* a bit for each partition of __consumer_offsets that it has added, modulo 64 */
	bool dying;                   /* its tombstone is written */
	bool early;                   /* a commit has come before anything of its transaction */
};

/* --- txn.c */
struct coord_txn *coord_txn_get(const struct coord_txns *, struct rk_str id); /* NULL: not known */
struct coord_txn *coord_txn_make(struct coord_txns *, struct rk_str id);   /* empty, without a producer id */
void coord_txn_drop(struct coord_txn *);                                   /* from memory; nothing is under way */
/* The values are now those, whose parts become the id's own. */
void coord_txn_become(struct coord_txn *, const struct coord_txn_values *);
void coord_txn_resized(struct coord_txn *); /* updates its charge */
void coord_txn_release_if_idle(struct coord_txn *); /* lowers its reserve */
/* Whether it may have these partitions, of which those in added are new. Notes the new ones of __consumer_offsets. */
rk_must_use bool coord_txn_admit(struct coord_txn *, const struct coord_txn_parts *,
    const struct core_marker_part *added, int32_t count);
/* Walks the ids: NULL first, NULL at the end. The one after an id may be asked for before that is dropped. */
struct coord_txn *coord_txn_next(const struct coord_txns *, const struct coord_txn *);
const char *coord_txn_state_name(const struct coord_txn *);

/* --- txn_log.c: records, and sets of partitions */
struct kp_add_partitions_to_txn_req_transactions_topics;
struct kp_pair coord_txn_record(struct rk_str id, const struct coord_txn_values *, int16_t version, struct rk_arena *);
struct kp_pair coord_txn_tombstone(struct rk_str id, struct rk_arena *);
/* False: it is no record of a transactional id, or cannot be read. *gone: a tombstone. *parts of v are the caller's. */
bool coord_txn_read(struct rk_str key, struct rk_str value, struct rk_arena *, struct rk_str *id, bool *gone,
    struct coord_txn_values *v);
/* Is it among them? */
bool coord_txn_has(const struct coord_txn_parts *, struct rk_str topic, int32_t partition);
/* Both together; NULL: no memory. The strings are its own. */
struct coord_txn_parts *coord_txn_join(const struct coord_txn_parts *, const struct core_marker_part *, int32_t count);
/* By topic, each a row of partitions, in the order of their first partitions in the set. NULL: the arena is over. */
struct coord_txn_topic {
	struct rk_str name;
	int32_t *partition;
	int32_t count;
};
struct coord_txn_topic *coord_txn_topics(const struct coord_txn_parts *, struct rk_arena *, int32_t *count);

/* --- txn_decide.c: Kafka's rules; nothing is changed but *to, which is filled with RK_OK */
/* InitProducerId. producer_id -1: nothing is expected. to->state PREPARE_ABORT: the ongoing transaction is to be
 * aborted first. */
enum rk_err coord_txn_decide_init(const struct coord_txn *, int64_t producer_id, int16_t epoch, int32_t timeout_ms,
    struct coord_txn_values *to);
/* May these partitions be added? RK_OK with *there: they are all in already, nothing is to be written. */
enum rk_err coord_txn_decide_add(const struct coord_txn *, int64_t producer_id, int16_t epoch,
    const struct core_marker_part *, int32_t count, int16_t version, bool *there, struct coord_txn_values *to);
/* EndTxn. RK_OK with *again: it is answered as it was before. */
enum rk_err coord_txn_decide_end(const struct coord_txn *, int64_t producer_id, int16_t epoch, bool commit,
    int16_t version, bool *again, struct coord_txn_values *to);
/* An ongoing transaction is aborted and its producer shut out, by the cluster's transaction.version. */
enum rk_err coord_txn_decide_fence(const struct coord_txn *, struct coord_txn_values *to);
/* A prepared one is complete when all its markers are written. */
void coord_txn_decide_complete(const struct coord_txn *, struct coord_txn_values *to);

/* --- txn_outcomes.c */
/* own_epoch: the client uses each epoch for one transaction. */
void coord_txn_note_end(struct coord_txn_outcomes *, bool commit, bool own_epoch);
void coord_txn_close_epoch(struct coord_txn_outcomes *, int16_t epoch);
void coord_txn_close_id(struct coord_txn_outcomes *, int64_t producer_id, int16_t epoch);
int64_t coord_txn_former_id(const struct coord_txn_outcomes *); /* -1: no range has one */
/* Of the epoch's ended transactions. An epoch without any counts as aborted. */
enum coord_txn_verdict coord_txn_outcome(const struct coord_txn_values *, int64_t producer_id, int16_t epoch);

/* --- txn_refuse.c */
/* May a->err not be told yet? True: it waits, and is told later, or NOT_COORDINATOR. False: a->err is the answer. */
bool coord_txn_refuse(struct coord_txns *, struct coord_txn_asker *a);
bool coord_txn_confirm(struct coord_txns *, struct coord_txn_asker *); /* the same for any response */
/* For a verification whose response is filled in. True: it waits until this node is known to lead. */
bool coord_txn_confirm_verdict(struct coord_txns *, struct coord_txn_asker *);
void coord_txn_refused_end(struct coord_txns *, enum rk_err); /* who waits so hears it unless RK_OK */

/* --- txn_move.c: what is under way */
/* Writes it; asker (may be NULL) is told then, or why it failed, when it is committed. An error: nothing was
 * written, to->parts are the caller's still. */
enum rk_err coord_txn_start(struct coord_txn *, const struct coord_txn_values *to, struct coord_txn_asker *,
    enum rk_err then);
/* What the asker wants to add (its part, producer_id, ...) is added, once what is under way is over. True: it waits;
 * else *err is the answer. */
bool coord_txn_add_soon(struct coord_txn *, struct coord_txn_asker *, enum rk_err *err);
int64_t coord_txn_move_bytes(const struct coord_txn *);
void coord_txn_resume(struct coord_txn *);                /* it was found prepared: its markers are written again */
void coord_txn_stop(struct coord_txn *, enum rk_err);     /* the move is given up; who waits hears it unless RK_OK */
void coord_txn_watch(struct coord_txns *);                /* timers of what may time out or expire */
void coord_txn_timers_init(struct coord_txns *);
void coord_txn_timers_stop(struct coord_txns *);
#endif
