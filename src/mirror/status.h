/* status.h - the state of a mirror partition on its leader, for DescribeMirrors and the metrics. */
#ifndef MIRROR_STATUS_H
#define MIRROR_STATUS_H
#include "src/core/core.h"

enum mirror_state {
	MIRROR_PENDING,
	MIRROR_LOG_ALIGNMENT, /* comparing the log with the source's, and the electable replicas' logs with it */
	MIRROR_EPOCH_FENCING, /* waiting for the controller to raise the leader epoch */
	MIRROR_MIRRORING,
	MIRROR_RETRYING,      /* it has a problem that is not final */
	MIRROR_FAILED,
	MIRROR_PAUSED,
	MIRROR_STOPPING,      /* the abort markers are not written yet */
	MIRROR_STOPPED,
	MIRROR_STATES
};
enum mirror_problem {
	MIRROR_NO_PROBLEM,
#define PROBLEM(constant, name, final) MIRROR_##constant,
#include "src/mirror/problem.tbl"
#undef PROBLEM
	MIRROR_PROBLEMS
};

struct mirror_status {
	enum mirror_state state;
	enum mirror_problem problem;
	const char *message; /* the cause and the next step; NULL without a problem. Valid until the next event */
	int64_t log_start, high_watermark, log_end;
	bool replicated;     /* in this leader epoch, every in-sync replica is known to end at log_end */
	bool may_start_later; /* than the source, because of start.position or a retention limit of its own */
	bool open_transaction; /* in this log; false before this leader's first response from the source */
	/* The next six are -1 if unknown, as before this leader's first response from the source. */
	int64_t source_start;   /* the source's log start offset, as last seen */
	int64_t source_offset;  /* the source's high watermark, as last seen */
	int64_t lag;            /* offsets from the high watermark to source_offset; never 0 if FAILED */
	int64_t lag_ms;         /* time since the log last had everything that the source had; 0: it does now */
	int64_t behind_ms;      /* the same under all leaders; 0 while missing tombstones are accepted */
	int64_t contact_age_ms; /* the age of source_offset */
	uint64_t bytes;         /* copied by this leader */
	uint64_t skipped;       /* offsets that this leader skipped, because the source had deleted them */
};

/* For a partition that this broker leads, of a topic that belongs to a mirror. */
void mirror_status(struct core_partition *, struct mirror_status *);
const char *mirror_state_name(enum mirror_state);     /* "MIRRORING" */
const char *mirror_problem_name(enum mirror_problem); /* "diverged"; NULL for MIRROR_NO_PROBLEM */
#endif
