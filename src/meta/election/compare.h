/* compare.h - chooses a leader by comparing the replicas' logs (doc/internals/controller.md, "Comparing logs").
 *
 * The ISR and the ELR say which replicas should have every committed record. A broker whose disk was rolled back cannot
 * tell that it has not. These functions are pure. */
#ifndef META_COMPARE_H
#define META_COMPARE_H

#define META_ELECTION_FEATURE "rookery.election.version" /* registered by brokers that report logs; never finalized */

/* What a broker knows about its replica. ReportLogEnds carries these numbers. */
enum meta_log_trust {
	META_LOG_LOST,    /* the broker has registered as one that may have lost records */
	META_LOG_CRASHED, /* it found no loss after a crash, which is also how a disk snapshot looks */
	META_LOG_TRUSTED, /* it started after a clean shutdown, or has since been in the ISR under a leader */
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
	bool continues;      /* the log has a committed batch at end, whose leader epoch is in doubt */
	struct meta_log_epoch {
		int32_t epoch;
		int64_t start; /* not below the log start */
	} epoch[META_REPORT_EPOCHS]; /* the last leader epochs that have records, the newest first */
	bool disputable; /* the epochs are not left out, and the topic is neither tiered nor a mirror (dispute.h) */
	bool overdue; /* set by the controller: this replica has waited long enough for the others */
	bool strict;  /* likewise: rookery.election.wait.ms is -1 */
	bool current; /* likewise: the log has records of the partition's last leader */
};

struct meta_contender {
	int32_t id;
	bool live;      /* it could be elected now */
	bool offline;   /* its broker is active, but its disk or its files have failed */
	bool electable; /* in the ISR or the ELR */
	bool led;       /* it may have been the last leader */
	const struct meta_log_report *log; /* NULL: it has not reported, or is neither live nor being replaced */
};

/* Whose reports an election may wait for. */
enum meta_await { META_AWAIT_NONE, META_AWAIT_LIVE, META_AWAIT_ALL };

struct meta_verdict {
	int32_t leader;  /* -1: the election waits */
	int32_t lacking; /* a replica that would have been electable, but lacks committed records; or -1 */
	int32_t missing; /* the replica that was or is awaited beyond the time limit; or -1 */
	int32_t copying; /* the election waits because no log has all that this replica had before its copy; or -1 */
	bool undecided;  /* the election waits because the logs differ, and none is known to have all committed records */
};

/* The contenders are the registered replicas. first is the one that the metadata alone would elect. */
struct meta_verdict meta_compare_logs(const struct meta_contender *, int32_t count, const struct meta_contender *first,
    enum meta_await);

/* For a partition whose only candidate is incomplete: elects a replica that has every record that the candidate had. */
struct meta_verdict meta_replace_incomplete(const struct meta_contender *, int32_t count,
    const struct meta_contender *incomplete);

/* True if the log has every record that the other one has not deleted. */
bool meta_log_covers(const struct meta_log_report *, const struct meta_log_report *other);
/* The offset from which the log has records that the other one is not known to have. */
int64_t meta_log_differs_from(const struct meta_log_report *, const struct meta_log_report *other);
bool meta_log_is_better(const struct meta_log_report *, const struct meta_log_report *other);
#endif
