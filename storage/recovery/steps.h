/* steps.h - the state and the steps of one log's recovery. Private to this folder. All functions may block on I/O. */
#ifndef ST_STEPS_H
#define ST_STEPS_H
#include "storage/log/log_in.h"
#include "storage/recovery/verdict.h"

/* What one check of a log keeps in mind. */
struct st_check {
	struct st_log *log;
	int64_t recovery_point, total, done, said_ms;
	int64_t from;   /* offset from which on batches were read */
	int32_t epoch;  /* of the last sound batch before the segment being checked */
	bool producers; /* a batch of a producer was among them */
	bool replays;   /* the producers are those of the resume point, and get each batch */
	int32_t replayed_epoch;
	bool recovers;  /* the log was not closed cleanly */
	bool cut, needs_sync;
	bool redone;      /* the journal's copies reach the end of the last segment that was checked */
	bool saved;       /* the journal's records beyond the log's end */
	bool interrupted; /* the last process ended during a truncation */
	int64_t orphan;   /* base of a last segment that is known to be missing; -1: none */
	struct kp_tip contradiction; /* a batch below the recovery point whose epoch is not the listed one; end 0: none */
};

static inline const char *
st_recovery_err_text(enum rk_err err)
{
	return err == RK_TRUNCATED         ? "the file ends inside a batch"
	       : err == RK_CORRUPT_MESSAGE ? "the batch is corrupt"
					   : rk_err_text(err);
}

/* --- listing.c */
/* Resolves an interrupted compaction, and lists the log's segments. An empty folder gets a segment. */
rk_must_use enum rk_err st_recovery_list(struct st_check *);
rk_must_use enum rk_err st_recovery_remove_orphans(struct st_log *);

/* --- indexes.c */
/* Truncates the segment's indexes to the entries below the recovery point, and finds the batch after them.
 * RK_NOT_FOUND, RK_CORRUPT_MESSAGE or RK_TRUNCATED: the whole segment must be read. */
rk_must_use enum rk_err st_recovery_seek(struct st_log *, struct st_segment *, int64_t recovery_point, uint32_t *pos,
    int64_t *next);

/* --- batches.c */
/* Replays the journal into a segment, validates its batches and rebuilds its indexes. May truncate the log. */
rk_must_use enum rk_err st_recovery_check_segment(struct st_check *, uint32_t at);

/* --- epochs.c */
rk_must_use enum rk_err st_recovery_load_epochs(struct st_log *);
void st_recovery_adjacent_epochs(struct st_log *, uint32_t at, int32_t previous, struct st_scan *);
void st_recovery_take_epoch(struct st_check *, const uint8_t *batch); /* before the log's end passes it */
void st_recovery_take_last_epoch(struct st_check *); /* compares the last batch that the log has noted */
rk_must_use enum rk_err st_recovery_finish_epochs(struct st_check *); /* once the log's start and end are known */

/* --- evidence.c */
struct st_evidence st_evidence_of_end(const struct st_check *);
/* Segment `at` has no valid batch at pos; why is RK_TRUNCATED or RK_CORRUPT_MESSAGE. *intact_pos: the position of the
 * next intact batch, or 0. */
struct st_invalid_bytes st_evidence_of_bytes(struct st_log *, uint32_t at, uint32_t pos, enum rk_err why,
    uint32_t *intact_pos);
struct st_gap_evidence st_evidence_of_gap(const struct st_check *, uint32_t at); /* before that segment */
struct st_sync_evidence st_evidence_for_sync(const struct st_check *);

/* --- action.c */
rk_must_use enum rk_err st_recovery_truncate(struct st_check *, uint32_t at, uint32_t pos, enum rk_err why);
/* After the last segment: declares a loss if other files show that the log had been longer. */
rk_must_use enum rk_err st_recovery_check_end(struct st_check *);
/* Sets needs_sync if the caller must sync the log. */
rk_must_use enum rk_err st_recovery_make_durable(struct st_check *);
#endif
