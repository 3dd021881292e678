/* pace.h - a copy takes the disk time that clients leave.
 *
 * A copy is a replica that is behind, and that no client waits for: a follower outside the ISR, as it writes and as its
 * leader reads for it, or a log on its way to another directory. It goes in steps. Each step has what the partition has
 * gained since the last one, and a surplus. After a step, the copy rests until the log directory's rate has paid for
 * the surplus. That rate has a floor, so every copy ends, however fast its partition grows. The copies of a directory
 * share the rate, and take turns.
 *
 * The rate follows the commits of the directory's leaders and in-sync followers, of which one at a time is timed: until
 * it is durable on a follower, and until the high watermark passes it on a leader. Every 100 ms, the slowest of them is
 * compared with what is usual without copies:
 *
 *	not much slower, or there was none    the rate rises: quickly, unless it had to fall in the last seconds
 *	much slower                           the rate falls, and the copies spend the next 100 ms at the floor
 *
 * What is usual is measured in those 100 ms, and while nothing is copied. So a disk that clients keep busy is judged by
 * its own latency, and a fast disk or an idle one sets no limit. Nothing here sets a timer or survives a restart. */
#ifndef CORE_PACE_H
#define CORE_PACE_H
#include "src/core/core.h"

enum {
	CORE_PACE_WINDOW_MS = 100,
	CORE_PACE_FLOOR = 8 << 10,     /* rates are in bytes per millisecond */
	CORE_PACE_START = 128 << 10,
	CORE_PACE_CEILING = 2 << 20,
	CORE_PACE_STEP_MS = 4,         /* a step's surplus is this much of the rate, */
	CORE_PACE_STEP_MIN = 256 << 10, /* and at least this many bytes */
};

/* Of one log directory. */
struct core_pace {
	int64_t rate;
	int64_t paid_us;     /* the steps so far are paid for at this time */
	int64_t step_ms;     /* of the latest step */
	int64_t fell_ms;     /* when the rate last fell */
	int64_t usual_us;    /* the slowest commit of a window without copies, on average */
	int64_t window_ms;   /* when this window began */
	int64_t slowest_ms;  /* of its commits; -1: there was none */
	bool at_floor;       /* for this window */
	bool limits;         /* a copy has rested in it; otherwise something else is slower, and the rate stays */
	struct core_timed_commit {
		struct rk_uuid topic;
		int32_t index;
		int64_t end, began_ms; /* end 0: none is timed */
	} timed;
};

/* Of a copier, a follower's session on the leader, or all moves between directories. It starts as zeros. */
struct core_steps {
	int64_t resume_ms; /* it rests until then */
	int64_t gained;    /* bytes of its partitions' growth that no step has covered yet */
};

void core_pace_init(struct core_pace *, int64_t now_ms);
/* The size of the next step, in bytes. */
int64_t core_pace_step(struct core_pace *, const struct core_steps *, int64_t now_ms);
/* So many bytes of a partition were copied. It has grown by about gained bytes since its previous step. */
void core_pace_charge(struct core_pace *, struct core_steps *, int64_t now_ms, int64_t bytes, int64_t gained);
/* That growth, from a step of so many bytes that advanced the copy by some offsets while the partition grew by others.
 * A cut-off batch counts among the bytes, so the steps grow until they gain a whole batch. */
int64_t core_pace_gained(int64_t bytes, int64_t advanced, int64_t grown);
/* A commit that clients wait for has taken from began_ms until now. */
void core_pace_commit(struct core_pace *, int64_t began_ms, int64_t now_ms);

struct core_pace *core_pace_of(const struct core_partition *);   /* its log directory's */
void core_pace_on_sync(struct core_partition *, int64_t now_ms); /* its appends are to become durable */
void core_pace_on_advance(struct core_partition *);              /* a commit of it may have ended */
#endif
