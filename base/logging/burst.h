/* burst.h - summarizes bursts of similar events, in constant memory.
 *
 * Events are similar if they have the same kind and reason. In each interval, the first few are logged at their kind's
 * level. The others are logged at DEBUG and counted, and one line reports the count when the interval ends. The
 * interval is 2 s, and doubles up to 32 s while the burst continues.
 *
 * No timer runs here: the owner calls rk_bursts_flush when due_ms is reached. One thread uses a table. */
#ifndef RK_BURST_H
#define RK_BURST_H
#include "base/logging/logger.h"

struct rk_burst_kind {
	const char *event; /* the value of the field "event", in snake_case */
	const char *noun;  /* for the summary; its plural ends in "s" */
	enum rk_logger logger;
	enum rk_level level;
	uint32_t lines; /* per interval and reason */
};

enum { RK_BURSTS = 64, RK_BURST_REASON_MAX = 96, RK_BURST_SUBJECT_MAX = 128 };

/* A zeroed table is empty. Only pending and due_ms are public. */
struct rk_bursts {
	bool pending;   /* some events are counted but not reported yet */
	int64_t due_ms; /* if pending: when the next summary is due */
	struct rk_burst {
		const struct rk_burst_kind *kind; /* NULL: the slot is free */
		int64_t began_ms, interval_ms;
		uint32_t logged;
		uint64_t counted;
		char reason[RK_BURST_REASON_MAX], last[RK_BURST_SUBJECT_MAX];
	} slot[RK_BURSTS];
};

/* Registers one event and returns the level at which the caller logs it. reason may be empty. subject names the topic,
 * partition or group. With too many different reasons at a time, the further ones are counted together. */
enum rk_level rk_bursts_add(struct rk_bursts *, int64_t now_ms, const struct rk_burst_kind *, const char *reason,
    const char *subject);
/* Registers events whose details are not known. They appear only in the summary. */
void rk_bursts_count(struct rk_bursts *, int64_t now_ms, const struct rk_burst_kind *, const char *reason,
    uint64_t count);
/* Logs the summaries that are due, or all of them. */
void rk_bursts_flush(struct rk_bursts *, int64_t now_ms, bool everything);
#endif
