/* model.h - one partition on three brokers, small enough to visit every state.
 *
 * Every decision is made by the server's own functions: isr.h, core_replica_step and election.h. The model supplies
 * what surrounds them: logs of single-record batches, the metadata log, the network and the faults.
 *
 * A state is plain bytes without padding or pointers. Fields that are not in use are zero, so equal situations have
 * equal bytes. Time is abstract: a timestamp is either recent, or older than replica.lag.time.max.ms. */
#ifndef EX_MODEL_H
#define EX_MODEL_H
#include "src/core/replica/status.h"
#include "src/core/replication/isr.h"

enum { EX_BROKERS = 3, EX_NOBODY = 3, EX_RECORDS_MAX = 3, EX_HISTORY_MAX = 3, EX_COPIES_MAX = 8 };

/* Faults and operations, of which a scope allows a limited number. */
enum ex_fault {
	EX_FENCING,   /* a broker's session expires; its process keeps running */
	EX_CRASH,     /* a broker restarts with its disk, with or without its unsynced records */
	EX_LOST_DISK, /* a broker restarts empty */
	EX_ROLLBACK,  /* a broker restarts without its last records, and cannot tell */
	EX_CONFIG,    /* min.insync.replicas changes for the cluster or for one broker, or the ELR is switched */
	EX_DELETION,  /* DeleteRecords */
	EX_LAG,       /* replica.lag.time.max.ms passes */
	EX_PREFERRED, /* a preferred leader election */
	EX_UNCLEAN,   /* an unclean leader election */
	EX_DELAY,     /* other events happen while a broker waits for a response */
	EX_FALSE_ALARM, /* a running broker is taken for hung, and is fenced if the partition can do without it */
	EX_MISSING,   /* a broker restarts without the segment of one record */
	EX_FAULTS
};

struct ex_scope {
	const char *name;
	bool small;              /* make check runs it */
	uint8_t brokers;         /* that run; with 2, the third replica's broker is not registered */
	uint8_t records;
	uint8_t leaders;         /* leader epochs that have a leader */
	uint8_t history;         /* a broker that is further behind the controller skips metadata, as with a snapshot */
	uint8_t faults;          /* of all kinds together */
	uint8_t each[EX_FAULTS];
	uint8_t min_isr;         /* initial values, as bits */
	uint8_t isr_size;        /* likewise */
	bool without_elr;        /* also start without the ELR */
	bool mixed;              /* the brokers do not report their logs, as those of Kafka and earlier releases */
	bool detailed;           /* a follower keeps its whole status, and the records that it deletes are checked */
	bool compacts;           /* brokers 0 and 1 begin with all records, of which one may be a tombstone */
};

struct ex_metadata {
	uint8_t leader, leader_epoch, partition_epoch, recovering;
	uint8_t isr[EX_BROKERS];  /* in order, filled up with EX_NOBODY */
	uint8_t elr, active, lost; /* brokers, as bits; lost: the replica is in the LOST directory */
	uint8_t last_leader, unclean_epoch;
	uint8_t broker_epoch[EX_BROKERS];
	uint8_t min_isr, elr_enabled;
};

struct ex_log {
	uint8_t start, end, high;
	uint8_t kept_start, synced; /* the durable start and end */
	/* Serial numbers from 1; 0: none. Those below the start stay, as they do in the producer state. */
	uint8_t record[EX_RECORDS_MAX];
	uint8_t unchecked; /* offsets, as bits, at which a difference could not be noticed (ex_check_prefix) */
	uint8_t gaps, missing; /* offsets, as bits, whose records the cleaner has removed, or that are in a lost segment */
	uint8_t cleaned;
	uint8_t opened_end;
	uint8_t known_high;    /* for the checker: the highest that the high watermark has been, in any process */
};

/* An AlterPartition request. */
struct ex_proposal {
	uint8_t used, leader, leader_epoch, partition_epoch;
	uint8_t isr[EX_BROKERS];
	int8_t epoch[EX_BROKERS];
};

/* A struct core_follower. */
struct ex_follower {
	uint8_t flags;
	int8_t registered, end, start, epoch, fetch_end;
	uint8_t owes; /* for the checker: it was behind this offset when the lag time passed, and still is */
	uint8_t catching_up, lost;
};

/* A struct core_isr, and the leader's request in flight. */
struct ex_leader {
	struct ex_follower follower[EX_BROKERS - 1];
	uint8_t partition_epoch, phase, flags, epoch_start, min_isr;
	uint8_t timer; /* CORE_ISR_SET_TIMER is pending; the timer may also fire for other partitions */
	struct ex_proposal request;
	uint8_t responded, error, response_epoch, response_isr; /* the response is on its way; the ISR as bits */
};

/* A follower's request. */
struct ex_fetch {
	enum __attribute__((packed)) { EX_NO_REQUEST, EX_FETCH, EX_LIST_END, EX_LIST_START } kind;
	uint8_t from, to, leader_epoch, broker_epoch, offset, start;
	int8_t last_epoch;
};

struct ex_response {
	uint8_t used;
	uint8_t kind; /* enum core_event_kind */
	uint8_t epoch, offset, start, high, count, record[EX_RECORDS_MAX];
	uint8_t gaps, cleaned;
};

struct ex_broker {
	struct ex_log log;
	uint8_t broker_epoch;
	enum __attribute__((packed)) { EX_IN_SYNC, EX_CRASHED, EX_LOST } trust; /* as enum meta_log_trust */
	uint8_t damaged;     /* for the checker: it has lost records, and has not been in an ISR with a leader since */
	uint8_t unseen;      /* entries of the metadata history that it has not applied */
	uint8_t own_min_isr; /* overrides the cluster's; 0: none */
	uint8_t leader, leader_epoch;
	struct ex_leader as_leader;
	/* As a follower. */
	uint8_t electable, start_verified, tail_verified;
	struct ex_details { /* zero unless the scope is detailed */
		uint8_t health; /* from CORE_REFILLING on; trust tells the others apart */
		uint8_t in_isr, reported_lost, isr, fork_epoch;
		uint8_t refill_end, former_high;
		uint8_t safe_end, source_cleaned, copy_epoch, reached_high; /* UINT8_MAX stands for INT64_MAX */
	} details;
	uint8_t diverged; /* for the checker: since its last accepted fetch, it was told of a divergence at a log start */
	uint8_t next; /* the kind of its next request; 0: a fetch */
	struct ex_response delayed;
};

/* What clients were told. An unclean election starts this anew. */
struct ex_promises {
	uint8_t since_epoch;              /* leaders of earlier epochs promise nothing */
	uint8_t committed, record[EX_RECORDS_MAX]; /* 0: it was deleted before it was committed */
	uint8_t low, low_epoch;           /* the log start that DeleteRecords acknowledged, in that leader epoch or later */
	uint8_t read_end, read_epoch;     /* the high watermark that a consumer was told, and in which leader epoch */
};

struct ex_state {
	struct ex_metadata history[EX_HISTORY_MAX]; /* the newest first */
	struct ex_broker broker[EX_BROKERS];
	struct ex_proposal copy[EX_COPIES_MAX];     /* requests that may arrive at any time, any number of times */
	struct ex_fetch late;                       /* likewise */
	uint8_t assigning;                          /* brokers whose AssignReplicasToDirs is on its way, as bits */
	uint8_t records, epoch_of[EX_RECORDS_MAX];
	struct ex_promises promised;
	uint8_t deleted;                            /* records that a leader has deleted, as bits */
	uint8_t tombstone;                          /* the offset of a record that deletes the previous one; 0: none */
	uint8_t forced_out;   /* for the checker: brokers, as bits, that have not been in sync since an unclean election */
	uint8_t leaders, used[EX_FAULTS];
};

struct ex_action {
	uint8_t kind, broker, variant;
};

extern const struct ex_scope *ex_scope;
extern const char *ex_violation; /* set by ex_fail */
extern bool ex_tracing;

void ex_fail(const char *literal);
#define ex_trace(...) (ex_tracing ? (void)printf(__VA_ARGS__) : (void)0)

static inline bool
ex_leads(const struct ex_state *s, uint8_t b)
{
	return s->broker[b].leader == b;
}

static inline uint8_t
ex_isr_bits(const uint8_t isr[EX_BROKERS])
{
	return (uint8_t)((1 << isr[0] | 1 << isr[1] | 1 << isr[2]) & ~(1 << EX_NOBODY));
}

/* An action takes a broker and a variant. It returns false if it is not possible, and may have spoiled the state
 * then. */
typedef bool ex_step(struct ex_state *, uint8_t broker, uint8_t variant);

/* --- actions.c */
uint32_t ex_initial_states(struct ex_state *to, uint32_t max);
uint32_t ex_actions(const struct ex_state *, struct ex_action *to); /* candidates; at most 255 */
bool ex_apply(struct ex_state *, struct ex_action);                 /* checks and normalizes the result */
bool ex_may_happen(const struct ex_state *, enum ex_fault);          /* the scope allows another one */
void ex_normalize(struct ex_state *);
void ex_print(const struct ex_state *);

/* --- controller.c */
/* The variant of ex_elect_waiting has a bit for each broker whose report has arrived. */
enum { EX_REPORT_VARIANTS = 1 << EX_BROKERS };
ex_step ex_roll_back, ex_lose_segment, ex_report_directory;
ex_step ex_fence, ex_fence_early, ex_unfence, ex_crash, ex_lose_disk, ex_elect_preferred, ex_elect_unclean,
    ex_set_min_isr, ex_elect_waiting, ex_switch_elr, ex_deliver_request, ex_deliver_copy, ex_deliver_assignment;

/* --- broker.c */
ex_step ex_apply_metadata, ex_override_min_isr, ex_compact;
void ex_take_metadata(struct ex_state *, uint8_t broker, const struct ex_metadata *);
bool ex_ignores(const struct ex_state *, uint8_t broker, const struct ex_metadata *); /* applying it changes nothing */

/* --- leader.c */
ex_step ex_append, ex_sync, ex_delete_records, ex_lag, ex_retry, ex_propose, ex_send_proposal, ex_read_response,
    ex_time_out;
void ex_leader_take(struct ex_state *, uint8_t broker, const struct ex_metadata *, bool newly);
void ex_leader_step(struct ex_state *, uint8_t broker, struct core_isr_event, uint8_t follower);
void ex_leader_deposed(struct ex_state *, uint8_t broker);
void ex_abandon_request(struct ex_state *, uint8_t broker);
/* False: the leader returns an error. It sends at most max records. */
bool ex_serve(struct ex_state *, const struct ex_fetch *, uint8_t max, struct ex_response *);
int64_t ex_leader_low(const struct ex_state *, uint8_t broker);
bool ex_leader_sufficient(const struct ex_state *, uint8_t broker);

/* --- follower.c */
enum { EX_LOSE_RESPONSE, EX_ONE_RECORD, EX_ALL_RECORDS, EX_FOLLOW_VARIANTS };
ex_step ex_follow, ex_delay_response, ex_deliver_response, ex_abandon_fetch, ex_deliver_late_fetch;
ex_step ex_refill;

/* --- replica.c */
struct ex_log_view {
	struct core_log_view view;
	const struct ex_state *state;
	const struct ex_log *log;
	int32_t begun; /* the leader epoch, if the broker leads; otherwise -1 */
};
void ex_log_view(struct ex_log_view *, const struct ex_state *, uint8_t broker);
int32_t ex_last_epoch(const struct ex_state *, const struct ex_log *); /* as the checkpoint has it; -1: it is empty */
/* Applies the event with core_replica_step, and carries out a confirmation of the epoch or a rewind. */
struct core_decision ex_replica_step(struct ex_state *, uint8_t broker, struct core_event);

/* --- check.c */
void ex_check(struct ex_state *); /* also notes new promises */
void ex_check_prefix(struct ex_state *, uint8_t leader, uint8_t follower);
void ex_check_truncation(const struct ex_state *, uint8_t follower, uint8_t offset);
void ex_check_refilled(const struct ex_state *, uint8_t broker);
void ex_check_deletion(const struct ex_state *, uint8_t follower, uint8_t offset); /* of the records from there on */
void ex_promises_reset(struct ex_state *);
bool ex_had_accident(const struct ex_state *); /* a replica has lost records, and has not caught up since */
void ex_check_election(struct ex_state *); /* after one that compared logs */
/* One round without faults. False: the partition has recovered as far as its live brokers allow. */
bool ex_settle(struct ex_state *);

/* --- search.c */
struct ex_result {
	uint64_t states, transitions;
	uint32_t depth;
	const char *violation; /* NULL: none; otherwise its shortest history was printed */
};
struct ex_result ex_search(const struct ex_scope *);
#endif
