/* reconcile.h - how a follower's log comes to agree with its leader's.
 *
 * These functions are pure. The leader judges the position that a fetch names. The follower then chooses to keep its
 * log, truncate it, restart it, or ask for the leader's offsets; follow.c carries that out. tests/sim/explorer runs
 * both sides through every history of a small cluster. */
#ifndef CORE_RECONCILE_H
#define CORE_RECONCILE_H
#include "base/err.h"

struct core_log_view {
	int64_t start, end;
	/* As st_log_epoch_end. NULL: the log was never written. */
	enum rk_err (*epoch_end)(void *arg, int32_t asked, int32_t *epoch, int64_t *end);
	void *arg;
};

/* --- the leader. Errors of epoch_end are passed on. */
/* As core_epoch_end. */
rk_must_use enum rk_err core_reconcile_epoch_end(const struct core_log_view *, int32_t leader_epoch, int32_t asked,
    int32_t *epoch, int64_t *end);
/* Judges a fetch from offset by a reader whose last record has last_epoch (-1: unknown). With RK_OK and *epoch >= 0,
 * the logs diverge, and agree at most until that epoch's *end. Otherwise RK_OFFSET_OUT_OF_RANGE, or RK_OK to serve
 * it. */
rk_must_use enum rk_err core_reconcile_fetch(const struct core_log_view *, int32_t leader_epoch, int64_t offset,
    int32_t last_epoch, int32_t *epoch, int64_t *end);

/* --- the follower */
struct core_replica_view {
	struct core_log_view log;
	int64_t high;        /* its own high watermark */
	bool electable;      /* in the ISR or the ELR, which an unclean election would have removed it from */
	bool mirror;         /* its leader may truncate committed records, as a mirror's does */
	bool epochless;      /* the log has only a remote range, and no epoch for it */
	bool start_verified; /* a decision of this leader epoch has had verifies_start */
	bool tail_verified;  /* the same for verifies_tail */
};

struct core_reconcile_event {
	enum core_reconcile_kind {
		CORE_FETCH_DUE,      /* the partition is about to be named in a fetch */
		CORE_FETCH_OUT_OF_RANGE,
		CORE_FETCH_DIVERGED, /* epoch and offset: the diverging epoch and its end; leader_start */
		CORE_FETCH_SERVED,   /* offset: the base offset of the first batch, or -1; leader_start */
		CORE_LISTED_END,     /* offset */
		CORE_LISTED_START,   /* offset */
	} kind;
	int32_t epoch;
	int64_t offset, leader_start;
};

struct core_reconcile_decision {
	enum core_reconcile_action {
		CORE_LOG_KEEP,      /* fetch, or append what was fetched */
		CORE_LOG_TRUNCATE,  /* to offset; below the log start, the empty log starts there */
		CORE_LOG_SKIP,      /* the leader has deleted all that this log has: restart at offset */
		CORE_LOG_START_OVER, /* the records cannot be compared with the leader's: set them aside, and restart at offset */
		CORE_LOG_ASK_END,   /* ListOffsets, for CORE_LISTED_END */
		CORE_LOG_ASK_START, /* ListOffsets, for CORE_LISTED_START */
		CORE_LOG_UNREADABLE, /* epoch_end has failed with err */
	} action;
	int64_t offset;
	enum rk_err err;
	bool verifies_start; /* once the action has succeeded, the log start hides none of the leader's records */
	bool verifies_tail;  /* from then on, fetches compare the uncommitted records */
};

struct core_reconcile_decision core_reconcile(const struct core_replica_view *, const struct core_reconcile_event *);
#endif
