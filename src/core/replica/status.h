/* status.h - the status of a replica, and the events and decisions of the function that changes it.
 *
 * step.c states the rule, and doc/internals/replication.md has the diagram. apply.h runs the function for a partition,
 * and tests/sim/explorer runs it through every history of a small cluster. */
#ifndef CORE_STATUS_H
#define CORE_STATUS_H
#include "base/err.h"
#include "base/str.h"

struct st_epochs;

/* --- the status */

enum __attribute__((packed)) core_health {
	CORE_UNCONFIRMED, /* usable, but this process has not been in the ISR under a leader */
	CORE_CONFIRMED,
	CORE_REFILLING,   /* it replaces an incomplete replica, and the controller must not elect it */
	CORE_REFILLED,    /* the same, and it has every committed record */
	/* These accept no records. */
	CORE_BROKEN,      /* a write has failed */
	CORE_INCOMPLETE,  /* files of its log are missing, and it is the only replica */
	/* These are offline too. */
	CORE_WITHDRAWN,   /* files of its log are missing */
	CORE_OFFLINE,     /* its directory has failed, or was not there at startup */
	CORE_UNWRITABLE,  /* the node's user may not write its folder */
};

struct __attribute__((packed)) core_status {
	int32_t min_epoch; /* the leader epoch that its records need */
	enum core_health health;
	enum __attribute__((packed)) { /* each leader epoch begins with one of the first two */
		CORE_EPOCH_PLAIN,
		CORE_EPOCH_TRUNCATING, /* the leader serves nobody until it has applied its mirror's truncation */
		CORE_EPOCH_CONCEDED,   /* the controller cannot raise it to min_epoch */
	} epoch_state;
};

/* The rest of the status, which exists while the replica does not lead. */
struct core_following {
	/* The leader epoch in which each was verified, or -1. */
	int32_t start_epoch;    /* the log start hides none of the leader's records */
	int32_t tail_epoch;     /* fetches compare the uncommitted records */
	bool lacks_producers;   /* if the log is empty, it asks for the leader's before it fetches */
	int64_t refill_end;     /* the leader's end as last listed. A new leader's high watermark can be too low */
	int64_t former_high;    /* a log that this one replaces was committed up to here; 0: there is none */
	struct core_copy {      /* a copy from an empty log; zero: there is none */
		int64_t safe_end;       /* no gap below it hides a tombstone that the log needs */
		int64_t source_cleaned; /* every leader had compacted up to here when it sent records */
		int64_t resumed_at;     /* the log's end at the last interruption */
		int64_t began_ms, progress_ms, wait_until_ms;
		int32_t epoch;          /* of its latest leader */
		uint8_t restarts;       /* since the replica was last electable */
		bool reached_high;      /* so the leader no longer keeps tombstones for it */
		bool warned;
		bool released;          /* the former log was looked for, and deleted */
	} copy;
};

/* --- what the function may know */

struct core_log_view {
	int64_t start, end;
	/* As st_log_epoch_end. NULL: the log was never written. */
	enum rk_err (*epoch_end)(void *arg, int32_t asked, int32_t *epoch, int64_t *end);
	void *arg;
};

/* Facts that may take I/O, so they are looked up only when a decision depends on them. */
enum core_probe {
	CORE_LAST_EPOCH,       /* st_log_last_epoch */
	CORE_RECORD_EPOCH,     /* st_log_record_epoch */
	CORE_EPOCH_AT,         /* st_log_epoch_at the offset */
	CORE_END_BELOW,        /* st_log_end_below the offset; -1: unreadable */
	CORE_MAY_HAVE_MARKER,  /* from the offset on */
	CORE_TOPIC_DELETES,    /* the topic's retention, or an earlier DeleteRecords, explains the loss of all its records */
	CORE_LEADER_REPORTS_LOSSES, /* as in struct core_broker */
	CORE_DATE,             /* rk_expiry_date */
	CORE_LAST_TIMESTAMP,   /* of the last segment */
	CORE_WRITTEN_DATE,     /* of its file; -1: unknown */
	CORE_RETENTION_SINCE,  /* meta_delete_retention_since_ms */
};

struct core_facts {
	struct core_log_view log;
	int64_t (*probe)(void *arg, enum core_probe, int64_t offset);
	void *arg;
	int64_t local_start, high;
	int64_t opened_end; /* records below it are from an earlier process */
	int64_t now_ms;
	/* The metadata. */
	int32_t leader_epoch;
	int32_t fork_epoch; /* of the latest unclean election, restore, raise or mirror truncation; or 0 */
	int32_t restore_epoch;
	int16_t replicas, isr;
	enum { CORE_LEADERLESS, CORE_FOLLOWER, CORE_LEADER } role;
	bool electable;     /* it does not lead, and is in the ISR or the ELR */
	bool in_elr;
	bool registered;    /* the broker has loaded its logs and registered, so the metadata is about this process */
	bool restoring;     /* as in struct core_partition */
	bool compact, tiered;
	bool has_store;     /* src/tier serves it */
	bool awaits_clocks; /* the peers' clocks are not known yet */
	int64_t delete_retention_ms, ahead_ms, lag_max_ms; /* ahead_ms: how far a timestamp may lie in the future */
	struct core_mirror_facts {
		bool any, read_only;
		int32_t boundary_epoch, fail_back_epoch;
		int64_t changed_ms;
	} mirror;
	struct core_truncation { /* a mirror's latest one (replication/truncation.h) */
		int64_t offset;
		int32_t epoch;  /* the leader epoch that it began; 0: there was none */
		int8_t pending; /* enum kp_truncation */
	} truncation;
};

/* --- changes of the log, which partition/offsets.h carries out */

enum core_rewind_kind {
	/* Removes the records from offset on, and a leader epoch that has no record. The log can end below offset: see
	 * st_log_truncate. Below the log start, the empty log starts there. */
	CORE_TRUNCATE,
	/* These empty the log, which continues at offset. */
	CORE_RESTART,    /* the records cannot be compared with the source's */
	CORE_SKIP_AHEAD, /* the leader's log starts there, at or after this log's end */
	CORE_REBUILD,    /* the offsets from remote_start to offset, if any, are in remote storage */
	CORE_RECOPY,     /* compaction may have passed this follower */
};
enum { CORE_VERIFIES_START = 1, CORE_VERIFIES_TAIL = 2 };

struct core_rewind {
	enum core_rewind_kind kind;
	int64_t offset;
	bool quiet;       /* CORE_TRUNCATE: no log line, unless records are set aside */
	uint8_t verifies; /* CORE_VERIFIES_*, once it has succeeded */
	/* For a tiered log. */
	bool asks_leader; /* it may drop committed records, so the leader's remote history must replace them in one step */
	bool may_empty;   /* the log may become empty if the store lacks the records before the offset */
	int64_t remote_start; /* CORE_REBUILD: as for st_log_rebuild */
	const struct st_epochs *epochs;
	struct rk_str producers; /* also for CORE_TRUNCATE in the remote range, which otherwise empties the log */
};

/* --- events. Each names the fields that it uses. */

struct core_event {
	enum core_event_kind {
		/* Health */
		CORE_ON_RECORD,         /* a partition record: fresh, in_isr */
		CORE_ON_FAILURE,        /* health */
		CORE_ON_MISSING_FILES,  /* missing */
		CORE_ON_REFILL_TIMER,   /* in_isr, in_elr, reported_lost */
		CORE_ON_REPLACED,       /* it takes the place of an incomplete replica, whose high watermark was high */
		/* Leader epochs */
		CORE_ON_EPOCH_NEEDED,   /* epoch */
		CORE_ON_NO_RAISE,       /* the controller cannot raise leader epochs */
		/* A mirror's truncation */
		CORE_ON_READ,           /* by a consumer; err: of opening the log */
		CORE_ON_TRUNCATION_DUE, /* err: likewise */
		CORE_ON_TRUNCATED,      /* err */
		/* Following */
		CORE_ON_FOLLOW,         /* a partition record: fresh, rejoins */
		CORE_ON_FETCH_DUE,      /* the partition is about to be named in a fetch */
		CORE_ON_OUT_OF_RANGE,   /* sent_epoch */
		CORE_ON_DIVERGED,       /* the same; epoch and offset: the diverging epoch and its end; leader_start */
		CORE_ON_SERVED,         /* offset: the base of the first batch, or -1; leader_start, high, batches */
		CORE_ON_PROGRESS,       /* the response is taken in. offset: the log's previous end; high, cleaned */
		CORE_ON_LISTED_END,     /* offset, or err if ListOffsets is not authorized */
		CORE_ON_LISTED_START,   /* offset */
		CORE_ON_PRODUCERS,      /* they were imported: err */
		/* Any change of the log */
		CORE_ON_REWIND,         /* it is about to begin: rewind; epoch: what a rebuilt log has for the last record */
		CORE_ON_REWOUND,        /* rewind, err; offset: the log's previous end */
	} kind;
	int64_t offset, leader_start, high, cleaned;
	int32_t epoch;
	int32_t sent_epoch; /* the last fetched epoch of the request */
	enum rk_err err;
	enum core_health health;
	bool fresh;         /* the leader epoch is new */
	bool in_isr, in_elr, rejoins;
	bool reported_lost; /* the metadata has the replica in the LOST directory, or has no directories */
	const struct core_rewind *rewind;
	union {
		struct core_batches { /* the whole, sound ones of a response */
			bool any;
			int64_t gap, gap_end; /* from the first to the last offset that they skip; gap_end 0: none */
			int64_t newest_ms;    /* their largest timestamp */
			int64_t horizon_ms;   /* their earliest delete horizon */
			int64_t unended;      /* the start of the log's oldest transaction that they leave open; -1: unreadable */
		} batches;
		struct core_missing {
			bool records;         /* false: only indexes, which can be rebuilt */
			bool untouched;       /* the broker is starting, and has not opened the log */
			bool accepted, accepted_if_replicated; /* by rookery storage accept-log-loss */
		} missing;
	};
};

/* --- decisions */

struct core_decision {
	enum core_action {
		CORE_PROCEED,        /* with what the event announced, if anything: fetch, append, serve */
		CORE_WAIT,           /* do not, and try again after wait_ms, or else after the backoff for err */
		CORE_RAISE_EPOCH,    /* wait, and ask the controller for min_epoch */
		CORE_REWIND,         /* rewind */
		/* Following */
		CORE_FETCH_AGAIN,
		CORE_ASK_END,        /* ListOffsets, for CORE_ON_LISTED_END */
		CORE_ASK_START,
		CORE_APPEND_AT_BATCH, /* the empty log starts inside the first batch, so it goes back to offset first */
		CORE_APPEND_SLOWLY,  /* warn that the copy outlasts delete.retention.ms */
		CORE_RELEASE_FORMER, /* delete the former log */
		/* What becomes of the records that a rewind removes */
		CORE_DELETE,
		CORE_SET_ASIDE,      /* in .cut files; those of CORE_RECOPY stay only until CORE_RELEASE_FORMER */
		/* Missing files, and a truncation that cannot be applied */
		CORE_GIVE_UP,        /* continue without the files, or without the truncation */
		CORE_KEEP_READ_ONLY,
		CORE_WITHDRAW,
		CORE_REPORT_DIR,     /* tell the controller where the replica is, or that it is lost */
		CORE_REPLACE,        /* set the folder aside, and follow with an empty log */
	} action;
	struct core_rewind rewind;
	bool reports_loss; /* before the rewind, which leaves an electable replica without committed offsets */
	int64_t offset, wait_ms;
	enum rk_err err;
};

/* Changes only the two parts of the status. The second is NULL for a leader. */
struct core_decision core_replica_step(struct core_status *, struct core_following *, const struct core_facts *,
    const struct core_event *);

/* --- the leader's half of the comparison of logs, for any reader. Errors of epoch_end are passed on. */
/* As core_epoch_end. */
rk_must_use enum rk_err core_reconcile_epoch_end(const struct core_log_view *, int32_t leader_epoch, int32_t asked,
    int32_t *epoch, int64_t *end);
/* Judges a fetch from offset by a reader whose last record has last_epoch (-1: unknown). reused: this log has that
 * epoch from another leader. With RK_OK and *epoch >= 0, the logs diverge, and agree at most until that epoch's *end.
 * Otherwise RK_OFFSET_OUT_OF_RANGE, or RK_OK to serve it. */
rk_must_use enum rk_err core_reconcile_fetch(const struct core_log_view *, int32_t leader_epoch, int64_t offset,
    int32_t last_epoch, bool reused, int32_t *epoch, int64_t *end);

/* A leader keeps tombstones for this long after a follower's last progress. Followers of any release rely on that. */
enum { CORE_HOLD_MS = 3600000 };
#endif
