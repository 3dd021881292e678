/* mode.h - the rule that chooses how a log's waiting records become durable. Pure. Not for other layers. */
#ifndef ST_MODE_H
#define ST_MODE_H

/* Skipping the journal saves bandwidth, and costs operations, CPU time and latency. A log skips it with
 * JOURNAL_SKIP_BYTES (limit.tbl) while the disk is behind, and otherwise only with several times as much. */
enum {
	ST_BEHIND_MS = 10,     /* after a commit that takes this long, */
	ST_BEHIND_FOR_MS = 40, /* the disk counts as behind for this long, */
	ST_GATHER_MS = 2,      /* and the next commit waits this long */
	ST_SKIP_FACTOR = 4,
};

enum st_write_mode {
	ST_WRITE_JOURNAL, /* copy them to the journal */
	ST_WRITE_TAG,     /* the same, after a round that makes a new tag durable */
	ST_WRITE_SYNC,    /* sync the segment */
	ST_WRITE_WAIT,    /* decide when the log's round in progress is over */
};

struct st_write_state {
	bool copyable;   /* the journal works, they fit in one frame, and no file has another change that they need */
	bool large;      /* they are enough to skip the journal */
	bool tagged;     /* the active segment has a tag */
	bool in_round;   /* the log is being synced */
	bool committing; /* earlier records or the tag depend on that round */
};

/* Whether the journal has room plays no part: a full journal must not cause syncs that keep it full. */
static inline enum st_write_mode
st_write_mode(struct st_write_state s)
{
	if (s.in_round) /* a checkpoint takes too long to wait for */
		return s.copyable && s.tagged && !s.committing ? ST_WRITE_JOURNAL : ST_WRITE_WAIT;
	if (!s.copyable || s.large)
		return ST_WRITE_SYNC;
	return s.tagged ? ST_WRITE_JOURNAL : ST_WRITE_TAG;
}
#endif
