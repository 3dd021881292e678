/* state.h - whether a tiered replica serves its log, replaces it from the store, waits, or needs the operator.
 *
 * These functions are pure. resume.c gathers the facts and does the work of each state, and tests/sim/history visits
 * every state of a small partition. See doc/internals/tiering.md#histories. */
#ifndef TIER_STATE_H
#define TIER_STATE_H
#include "storage/remote/branch.h"

enum tier_state {
	TIER_FOLLOWING,
	TIER_SERVING,
	TIER_BRANCHING, /* it serves, but records its history before it changes the store or empties its log */
	/* In the other states, the leader serves nobody. */
	TIER_LEARNING,   /* it needs the next level of enum tier_knowledge */
	TIER_RESTORING,  /* it records the operator's choice of a history */
	TIER_CONTINUING, /* it records that the history continues from the store */
	TIER_RESTARTING, /* it records that the history continues from its log, because the store has no more */
	TIER_SAVING,     /* the restore point */
	TIER_REBUILDING, /* its log, from the store; it retries if the segment is missing or damaged */
	TIER_ANNOUNCING, /* to the controller, that the winner of an unclean election is about to serve */
	TIER_UNDECIDED,  /* such a winner has not recorded which stored records it has dropped; the operator restores */
	TIER_FENCED,     /* it cannot record a history until the operator takes ownership */
};

/* A new leader opens its log, loads the catalog, syncs that to void the decisions that earlier leaders have not
 * recorded yet, and searches the store for what the catalog may have lost. */
enum tier_knowledge { TIER_ELECTED, TIER_OPENED, TIER_LOADED, TIER_SYNCED, TIER_SEARCHED };

struct tier_facts {
	enum tier_knowledge knowledge;

	int32_t leader_epoch, restore_epoch, unclean_epoch;
	int32_t served_unclean_epoch; /* the latest unclean_epoch that was announced */
	bool leads;
	bool recovering;      /* unclean_epoch is not announced yet */
	bool serving;         /* already, in this leader epoch */
	bool alone;           /* in the ISR */
	bool overdue;         /* it has waited long, and the controller would have called its election unclean after a loss */
	bool mirror, stopped; /* a mirror writes the topic; one did */

	int64_t start;
	struct kp_tip log;  /* with TIER_ELECTED, only its end */
	bool complete;      /* it has caught up with a leader in this process, and was then elected cleanly */
	bool partial;       /* it may be the copy of an unfinished move */
	bool suspects_loss; /* the broker has lost some log, or the catalog some record */

	const struct st_branch *branch; /* that tier_branch_applies to; or NULL */
	struct kp_tip stored;           /* the last record of that history in the store; its end is 0 if there is none */
	int64_t stored_start;           /* the log start to continue with */
	int64_t catalog_end;            /* of any segment that the catalog has seen */
	bool departs;                   /* the log lacks a stored record of that history, or has one outside it */
	bool requested;                 /* the leader has accepted a restore in this epoch */
	bool unsaved, fenced;           /* see TIER_SAVING and TIER_FENCED */
};

enum tier_state tier_decide(const struct tier_facts *);

static inline bool
tier_state_serves(enum tier_state state)
{
	return state == TIER_SERVING || state == TIER_BRANCHING;
}

static inline bool
tier_state_branches(enum tier_state state)
{
	return state == TIER_ANNOUNCING || state == TIER_BRANCHING;
}

bool tier_branch_applies(const struct st_branch *, int32_t leader_epoch); /* accepts NULL */
bool tier_lacks_restore(const struct tier_facts *); /* the operator has replaced this log, which has not followed yet */
/* The history that begins with the log, or in TIER_CONTINUING with the store; without its generation and epochs. */
struct st_branch tier_next_branch(const struct tier_facts *, enum tier_state);
struct st_branch tier_restored_branch(int32_t leader_epoch, struct kp_tip, int64_t log_start); /* for TIER_RESTORING */
#endif
