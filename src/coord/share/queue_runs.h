/* queue_runs.h - the records of a queue that are in flight, as runs of offsets that are alike. Arithmetic only.
 *
 * The runs lie side by side from start to end; all below start is finished, nothing from end on was looked at. A run
 * keeps the low 32 bits of its last offset and of its time, so the window is narrower than 2^31 offsets, and no time
 * is further away than 2^30 ms.
 *
 * There are two kinds of change. An acknowledgement leaves its records acquired and notes what comes next; that
 * happens when its write is committed, or never. All else (a lock that runs out, records that are passed over) happens
 * at once and is written afterwards. Either marks the run dirty; a write takes all that are, and one is under way at a
 * time.
 *
 * Each function takes time by the number of runs and of things that it is given, however they lie. */
#ifndef COORD_QUEUE_RUNS_H
#define COORD_QUEUE_RUNS_H
#include "src/coord/share/queue.h"

enum { COORD_DELAYED = COORD_ARCHIVED + 1 }; /* a state: released, and available when it is due */
enum coord_next { COORD_STAYS, COORD_TO_DONE, COORD_TO_FREE, COORD_TO_REJECTED, COORD_TO_ARCHIVED };
enum { COORD_REJECTED = 1, COORD_EXHAUSTED }; /* why a record is a dead letter */
enum { COORD_WINDOW_MAX = INT32_MAX, COORD_DUE_MAX_MS = 1 << 30, COORD_DELIVERIES_MAX = UINT8_MAX };
/* A limit that no count reaches: counts stop at COORD_DELIVERIES_MAX, so Kafka can still add to its 16-bit field. */
enum { COORD_UNLIMITED = COORD_DELIVERIES_MAX + 1 };

struct coord_run {
	uint32_t last;
	uint32_t due;   /* acquired, delayed; else 0 */
	uint16_t owner; /* acquired: a session's number, 0: it has ended; archiving: why; else 0 */
	uint8_t deliveries;
	uint8_t state : 3, next : 3;
	uint8_t dirty : 1, sent : 1; /* for the next write; in the one under way */
};
struct coord_runs {
	struct coord_run *at;
	int32_t count, cap;
	int64_t start, end;
	int64_t free_from; /* nothing below it is available */
	bool dirty;        /* there may be something to write */
	bool moved;        /* and if only the start */
};
struct coord_rules {
	int64_t now_ms;
	int32_t deliveries, lock_ms, delay_ms; /* deliveries: after so many a record is given up; or COORD_UNLIMITED */
	bool letters, renew; /* what is given up is a dead letter; locks may be renewed */
};

/* From what the share coordinator has, in place of what was there. Its start is known. */
void coord_runs_load(struct coord_runs *, const struct coord_share_state *, const struct coord_rules *);
void coord_runs_free(struct coord_runs *);
void coord_runs_check(const struct coord_runs *);

static inline int64_t
coord_runs_last(const struct coord_runs *r, int32_t i)
{
	return r->start + (uint32_t)(r->at[i].last - (uint32_t)r->start);
}
static inline int64_t
coord_runs_first(const struct coord_runs *r, int32_t i)
{
	return i == 0 ? r->start : coord_runs_last(r, i - 1) + 1;
}
static inline int32_t
coord_run_left_ms(const struct coord_run *x, int64_t now_ms)
{
	return (int32_t)(x->due - (uint32_t)now_ms);
}
int32_t coord_runs_find(const struct coord_runs *, int64_t offset); /* the run that has it; count: it is past them */
int64_t coord_runs_available(struct coord_runs *);                  /* the first offset that is; end: none */
bool coord_runs_owned(const struct coord_runs *, uint16_t owner);

/* --- Ranges ascend and do not overlap. */
/* Available records, and those from end on, become the owner's with one delivery more. The window then reaches to end
 * at least; what else comes into it is available. */
void coord_runs_lock(struct coord_runs *, const struct coord_share_run *, int32_t count, int64_t end, uint16_t owner,
    const struct coord_rules *);
/* What of the ranges is in that state (available: also from end on) is archived. */
void coord_runs_archive(struct coord_runs *, const struct coord_share_run *, int32_t count, enum coord_delivery from);
/* Nothing below offset is left, but from the first dead letter on that is still to be sent. */
void coord_runs_cut(struct coord_runs *, int64_t offset);
/* As coord_session_ack. *writes: something waits for a write now. */
rk_must_use enum rk_err coord_runs_ack(struct coord_runs *, const struct coord_ack *, int32_t count, uint16_t owner,
    const struct coord_rules *, bool *writes, struct rk_str *why);
void coord_runs_disown(struct coord_runs *, uint16_t owner, const struct coord_rules *); /* its records are released */
/* Ends locks and delays that are due, and gives up what has had all its deliveries. Returns how many locks of records
 * ran out; *next_ms: when the next thing is due, INT64_MAX: nothing is. */
int64_t coord_runs_expire(struct coord_runs *, const struct coord_rules *, int64_t *next_ms);

/* --- writing */
/* Fills in start, complete, count and runs; to has room for as many as there are runs. False: there is no news. */
bool coord_runs_send(struct coord_runs *, const struct coord_rules *, struct coord_share_run *to,
    struct coord_share_state *);
/* That write is over; the rules are those that it was made with, but for the time. When it failed its acknowledgements
 * are forgotten, and locks may be overdue; the rest is to be written again. */
void coord_runs_sent(struct coord_runs *, bool committed, const struct coord_rules *);
#endif
