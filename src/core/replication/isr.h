/* isr.h - a leader's decisions about its ISR and its high watermark.
 *
 * These functions are pure: they read a state, an event and facts about the leader, and change only the state.
 * replica.c feeds them and carries out the actions. tests/sim/explorer runs them through every history of a small
 * cluster.
 *
 * Safety rests on one rule. The high watermark waits for every follower that the controller could elect:
 *
 *  - the ISR and the ELR of the latest partition record;
 *  - every follower that was proposed at that record's partition epoch.
 *
 * The controller adds a replica to the ISR only by granting a proposal of the current partition epoch, and fills the
 * ELR only from the ISR. So the rule holds however late the metadata is, and whatever min.insync.replicas either side
 * sees.
 *
 * An AlterPartition response changes none of these sets. Even after a refusal, another copy of the request may be on
 * its way. Only a record with a higher partition epoch ends a proposal, so the leader causes such a record when it
 * needs one. */
#ifndef CORE_ISR_H
#define CORE_ISR_H
#include "base/err.h"
#include "base/str.h"

struct core_follower {
	int32_t id;
	bool isr, elr;      /* in the latest partition record */
	bool proposed;      /* outside the ISR, and named by a request that the controller may still grant */
	bool lagging;       /* in the ISR, and found to be silent, or behind for replica.lag.time.max.ms */
	bool excluded;      /* it cannot make progress, and the ISR can do without it (exclusion.h) */
	bool lost;          /* the metadata has its replica in the LOST directory, so it could not be elected */
	bool abandoned;     /* it has stopped fetching (core_is_abandoned) */
	bool active;        /* its broker is registered, unfenced and not shutting down */
	int64_t registered; /* its broker's epoch in the metadata; -1: none */
	int64_t failed;     /* the broker epoch in which its log directory failed; -1: none */
	struct rk_uuid dir; /* that directory */
	/* From its latest fetch in this leader epoch; -1: there was none. */
	int64_t end, start; /* of its log, as far as they are durable */
	int64_t epoch;      /* its broker epoch; also -1 before Fetch version 15 */
	int64_t fetch_ms;   /* when it last named the partition, or was last sent records */
	int64_t fetch_end;  /* the leader's log end at that time */
	int64_t seen_ms;    /* when its session last fetched, with or without naming the partition */
	int64_t caught_ms;  /* the latest time at which it had all of the leader's records */
	/* For the cleaner (CORE_HOLD_MS). */
	int64_t progress_ms; /* when end last changed */
	bool catching_up;    /* end was then below the high watermark or the start of the leader epoch; always in a mirror */
};

enum core_isr_phase {
	CORE_ISR_IDLE,
	CORE_ISR_QUEUED,  /* a proposal is due; its members are chosen when it is sent */
	CORE_ISR_SENT,    /* a request is in flight */
	CORE_ISR_OUTDATED, /* the controller has a higher partition epoch, whose record must arrive first */
	CORE_ISR_BACKOFF, /* the last request changed nothing; the next one waits for CORE_ISR_RETRY */
};

struct core_isr {
	struct core_follower *follower;
	uint16_t count;
	int32_t partition_epoch;
	enum core_isr_phase phase;
	bool leader_first; /* the record's ISR begins with the leader */
	bool recovering;   /* the controller has not been told that an unclean election is over */
	bool expands;      /* the last request added a follower */
	bool refused;      /* a proposal was refused, so nobody joins before CORE_ISR_RETRY */
};

/* The leader at the time of an event. */
struct core_isr_facts {
	int64_t now_ms;
	int64_t lag_max_ms;  /* replica.lag.time.max.ms */
	int64_t high;        /* the high watermark */
	int64_t end;         /* of the log; -1: it is not open */
	int64_t kept_start;  /* the durable log start */
	int64_t epoch_start; /* the first offset of this leader epoch */
	bool sufficient;     /* the ISR meets min.insync.replicas and min.insync.racks */
	bool unready;        /* it may still replace its log, so an unclean election is not over */
};

struct core_isr_event {
	enum core_isr_kind {
		CORE_ISR_RECORD,   /* a partition record: record */
		CORE_ISR_BROKER,   /* the follower's registration: epoch, active */
		CORE_ISR_DIR_FAILED, /* the follower's log directory has failed: epoch */
		CORE_ISR_FETCH,    /* the follower has fetched: epoch, offset, start; at_ms is its session's previous fetch */
		CORE_ISR_SEEN,     /* the follower's session has fetched: at_ms */
		CORE_ISR_SERVED,   /* the follower was sent records */
		CORE_ISR_APPEND,   /* the leader's log has grown: offset is its previous end */
		CORE_ISR_REWIND,   /* the leader's log was truncated or replaced */
		CORE_ISR_LAG_CHECK, /* periodic */
		CORE_ISR_SILENT,   /* the follower does not fetch, and a request has waited for it in vain (lease.h) */
		CORE_ISR_RETRY,    /* the timer of CORE_ISR_SET_TIMER */
		CORE_ISR_FACTS,    /* only the facts have changed */
		CORE_ISR_RESPONSE, /* to the request in flight: err, and with RK_OK record.partition_epoch */
		CORE_ISR_TIMEOUT,  /* the request in flight has ended without a response for this partition */
	} kind;
	struct core_follower *follower;
	int64_t epoch, offset, start, at_ms;
	bool active;
	enum rk_err err;
	struct core_isr_record {
		int32_t partition_epoch;
		int32_t leader;
		const int32_t *isr, *elr;
		int32_t isr_len, elr_len;
		bool recovering;
	} record;
};

/* Actions, as bits. Besides, the caller sends a proposal while the phase is CORE_ISR_QUEUED. */
enum {
	CORE_ISR_SET_TIMER = 1,   /* deliver CORE_ISR_RETRY after a pause */
	CORE_ISR_RAISE_EPOCH = 2, /* AlterPartition cannot raise the partition epoch: do so by other means */
};

struct core_isr_member {
	int32_t id;
	int64_t epoch; /* the broker epoch that the controller must verify; -1: none, or the leader's own */
};

/* A follower of which nothing is known yet. The first record of a leader epoch goes to a state of such followers, whose
 * partition epoch is -1. */
struct core_follower core_isr_follower(int32_t id);
/* Returns the actions. A CORE_ISR_FETCH must not be from an older broker epoch than the follower's last one. */
uint32_t core_isr_step(struct core_isr *, const struct core_isr_facts *, const struct core_isr_event *);
/* In CORE_ISR_QUEUED: writes the proposed ISR to member, which has room for all replicas, and returns its length. The
 * phase becomes CORE_ISR_SENT. */
int32_t core_isr_propose(struct core_isr *, const struct core_isr_facts *, int32_t leader,
    struct core_isr_member *member);
/* True if commits wait for this follower, or for any follower to join. */
bool core_isr_awaits(const struct core_isr_facts *, const struct core_follower *);
/* The high watermark, if the leader's own records count up to own. Never below the one in the facts. */
int64_t core_isr_high(const struct core_isr *, const struct core_isr_facts *, int64_t own);
/* The offset below which a DeleteRecords request may be acknowledged. */
int64_t core_isr_low(const struct core_isr *, int64_t kept_start);

/* True if the controller could elect this follower cleanly, now or after a request that is still on its way. */
static inline bool
core_isr_electable(const struct core_follower *f)
{
	return f->isr || f->elr || f->proposed;
}
#endif
