/* compare.h - chooses a leader by comparing the replicas' logs (doc/internals/controller.md, "Comparing logs").
 *
 * The rule: a replica is elected on proof that it has every committed record, or on the operator's word. Time proves
 * nothing, so no wait ends by itself.
 *
 * The ISR and the ELR name the replicas that should have every committed record. But a broker whose disk was rolled
 * back cannot tell that it has not. Such a disk always looks like one after a crash, and one accident affects only one
 * replica. So each of these is a proof:
 *
 *  1. The replica is a member of the ISR or the ELR, and has not crashed since it was in sync.
 *  2. Its log has the committed records of two members, because at least one of them is intact.
 *  3. Its log has the committed records of all replicas.
 *
 * A mirror's truncation and a restore drop records on purpose, and no election brings them back. So a log that may be
 * from before one is proven only by members that have its last record.
 *
 * These functions are pure. */
#ifndef META_COMPARE_H
#define META_COMPARE_H
#include "protocol/history.h"

#define META_ELECTION_FEATURE "rookery.election.version" /* registered by brokers that report logs; never finalized */

/* What a broker knows about its replica. ReportLogEnds carries these numbers. */
enum meta_log_trust {
	META_LOG_LOST,    /* the broker has registered as one that may have lost records */
	META_LOG_CRASHED, /* it found no loss after a crash, which is also how a disk snapshot looks */
	META_LOG_TRUSTED, /* it started after a clean shutdown, or has since been in the ISR under a leader */
};

/* An unclean election, a restore and a mirror's truncation each drop a branch, whose high watermark proves nothing. */
enum meta_log_age {
	META_AFTER_DROP, /* the log has a record from after the latest of them, or there was none */
	META_MAYBE_BEFORE_DROP,
	META_BEFORE_DROP,
};

enum { META_REPORT_EPOCHS = 4 };

struct meta_log_report {
	enum meta_log_trust trust;
	int32_t epochs; /* 0: the log has no records, or is trusted and electable */
	int64_t high, end;
	int64_t start;       /* the log start offset; -1: not reported */
	int64_t deleted;     /* the same, or 0 if this replica's own retention may have raised it */
	int64_t former_high; /* if above end: the log is a partial copy, and replaces one that was committed up to here */
	bool incomplete;     /* the replica lacks segments, and is offline. The report describes the last record that it had */
	/* The last leader epochs that have records, the newest first. None begins below the log start. */
	struct kp_epoch epoch[META_REPORT_EPOCHS];
	/* meta_date_log derives these. */
	bool current;       /* the log has records of the partition's last leader */
	bool maybe_dropped; /* its last record may be one that a mirror's truncation or a restore has dropped */
	enum meta_log_age age;
};

/* Sets the derived fields from the record of the partition, which has no leader. */
struct kp_partition_record;
void meta_date_log(struct meta_log_report *, const struct kp_partition_record *, bool electable);

struct meta_contender {
	int32_t id;
	bool live;      /* it could be elected now */
	bool offline;   /* its broker is active, but its disk or its files have failed */
	bool spare;     /* an own move has added it, and no promised copy of a record depends on it */
	bool electable; /* in the ISR or the ELR */
	bool led;       /* it may have been the last leader */
	const struct meta_log_report *log; /* NULL: it has not reported, or is neither live nor being replaced */
};

/* Whose reports an election waits for. Fewer than all are the operator's consent to one without proof. */
enum meta_await { META_AWAIT_NONE, META_AWAIT_LIVE, META_AWAIT_ALL };

enum meta_wait {
	META_WAIT_REPORT,   /* the broker has not reported its log */
	META_WAIT_FORK,     /* the logs differ, and none is known to have all committed records */
	META_WAIT_COPY,     /* no log has all that the broker had before it began to copy the log again */
	META_WAIT_DELETION, /* the broker has the best log, but has missed a deletion */
	META_WAIT_SEGMENTS, /* the broker lacks segments, and no other log has all its records and deletions */
	META_WAITS
};

struct meta_verdict {
	int32_t leader;      /* -1: the election waits */
	int32_t lacking;     /* a replica that would have been electable, but lacks committed records; or -1 */
	bool unproven;       /* the leader is elected on the operator's word */
	enum meta_wait wait; /* why there is no leader */
	int32_t broker;      /* the subject of that wait */
};

static inline struct meta_verdict
meta_verdict_wait(enum meta_wait wait, int32_t broker)
{
	return (struct meta_verdict){ .leader = -1, .lacking = -1, .wait = wait, .broker = broker };
}

/* The contenders are the registered replicas. first is the one that the metadata alone would elect. */
struct meta_verdict meta_compare_logs(const struct meta_contender *, int32_t count, const struct meta_contender *first,
    enum meta_await);

/* For a partition whose only candidate is incomplete: elects a replica that has every record that the candidate had. */
struct meta_verdict meta_replace_incomplete(const struct meta_contender *, int32_t count,
    const struct meta_contender *incomplete);

/* True if the log is empty, and its offsets may be those of a dropped branch. */
bool meta_log_hides_branch(const struct meta_log_report *);

/* True if the log has every record that the other one has not deleted. */
bool meta_log_covers(const struct meta_log_report *, const struct meta_log_report *other);
#endif
