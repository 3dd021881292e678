/* events.h - logs a coordinator's decision once its records are committed.
 *
 * A decision is applied when it is appended, but a failover can still undo it. Its line therefore waits until the high
 * watermark has passed the records, and is discarded if this broker loses the partition first. The wait is passive: it
 * sets no timer and does not join the partition's waiters. */
#ifndef COORD_EVENTS_H
#define COORD_EVENTS_H
#include "base/logging/burst.h"
#include "src/coord/coord.h"

enum { COORD_EVENTS_MAX = 4096 }; /* lines that wait, on this broker; further events are only counted */

struct coord_event_about {
	const struct rk_burst_kind *kind;
	const char *reason;     /* a literal */
	const char *id_field;   /* a literal: the name of the field for id */
	struct rk_str id;       /* the group or the transactional ID */
	struct rk_str member;   /* may be null */
	int32_t epoch;          /* -1: none */
};
struct coord_event;

/* Copies everything, so that the write may free the group or the member. Pass the result to coord_event_written. */
struct coord_event *coord_event_new(const struct coord_event_about *, const char *fmt, ...) rk_format(2, 3);
/* Takes over the event, which may be NULL. err is the result of the write that the event describes. */
void coord_event_written(struct coord_shard *, struct coord_event *, enum rk_err err);

/* --- for coord.c */
struct coord_events {
	struct rk_list queues; /* one for each shard that has waiting events */
	uint32_t count;
};
void coord_events_flush(struct coord_all *);     /* logs the events that are committed now */
void coord_events_discard(struct coord_shard *); /* logs the shard's committed events, and frees the others */
#endif
