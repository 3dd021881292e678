/* decide.h - what the active controller should move, given a survey of the cluster; and why the rest waits.
 *
 * Pure, so that it runs on a worker. Brokers are named by their place in the list. doc/repair.md states the rules. */
#ifndef META_DECIDE_H
#define META_DECIDE_H
#include "src/meta/balance/even.h"
#include "src/meta/meta.h"

/* Percentages of a broker's disks. A move may fill them to the first or, for a repair, to the third. Above the second
 * they are relieved, and above the last a move to them is cancelled. */
enum { META_DISK_TARGET = 75, META_DISK_HIGH = 80, META_DISK_REPAIR = 90, META_DISK_FULL = 95 };
enum { META_WAITS_MAX = 100 };

enum meta_move_reason { META_MOVE_REPAIR, META_MOVE_DISK, META_MOVE_BALANCE, META_MOVE_OTHER };
enum meta_wait_cause {
	META_CAUSE_DELAY, META_CAUSE_DISABLED, META_CAUSE_MAINTENANCE, META_CAUSE_OUTAGE, META_CAUSE_BROKERS,
	META_CAUSE_RACKS, META_CAUSE_ROOM, META_CAUSE_LEADER, META_CAUSE_BUSY, META_CAUSE_SIZES, META_CAUSE_STALLED,
};

struct meta_survey_broker {
	int32_t id, rack; /* equal numbers are one rack; -1: none */
	bool registered, fenced, active;
	bool reports;                    /* the next three are fresh */
	int64_t total_bytes, free_bytes; /* of the directories that may get replicas */
	int64_t replica_bytes_max;       /* the room in the one that would get the next replica */
	int64_t leaving_bytes;           /* of the replicas that own moves are taking from it */
	int64_t arriving_bytes;          /* that its replicas outside the ISR have yet to copy */
	bool relieved;                   /* it may not have deleted the replicas that just left it */
	bool holds;                      /* a result: it has a replica that stays */
};

/* Goes with a struct meta_even_part, which has the replicas that stay, the size and the lost replicas. */
struct meta_survey_part {
	struct meta_place_of place;
	int32_t down;  /* a broker whose replica is unavailable, and lost if any is; -1: none */
	int32_t copies; /* in sync */
	bool leaderless, unsized;
	bool busy;     /* somebody else moves it, or has just cancelled its move */
	bool settled;  /* it does not move, and all replicas are in sync */
	bool stalled;  /* a move has lately failed to catch up: */
	uint8_t stalled_reason;
	int32_t stalled_on;
	uint8_t reason; /* a result: enum meta_move_reason */
};

struct meta_wait {
	uint8_t reason, cause;
	bool logged; /* the caller's */
	int32_t broker; /* -1: none */
	int32_t partitions;
};

struct meta_survey {
	struct meta_survey_broker *broker;
	struct meta_survey_part *part;
	struct meta_even even; /* the caller sets the counts and the parts, and gives room for the brokers */
	bool repairs, balances, paused;
	bool quiet;          /* the brokers have not changed lately, so their shares are known */
	bool moving;         /* own moves are in progress or queued */
	bool others;         /* reassignments of others are in progress */
	bool accepts_uneven; /* an imbalance has not lasted long enough to be corrected */
	/* Results. The caller gives room for one step for each partition. */
	struct meta_survey_part **step; /* the partitions that change, the most urgent first */
	uint32_t steps, repair_steps;
	int64_t step_bytes; /* that they copy */
	struct meta_wait wait[META_WAITS_MAX];
	uint32_t waits;
	bool judged, uneven; /* the balance was judged; and moves would improve it enough */
};

void meta_decide_moves(struct meta_survey *);
/* After the decision, with registered and fenced as they are now: more than a third of the brokers are away.
 * An unregistered broker does not count, because the operator has said that it is gone. */
bool meta_has_outage(const struct meta_survey *);
/* The free bytes that are left if the disks may fill to this percentage; negative if they are fuller. */
int64_t meta_room_below(int64_t total_bytes, int64_t free_bytes, int32_t percent);
/* True if a move for this reason may bring the broker a replica of that size. */
bool meta_has_room(const struct meta_survey_broker *, enum meta_move_reason, int64_t bytes);

/* --- moves in progress */

struct meta_progress {
	bool watched; /* false: the rest is not set yet */
	int64_t copied_bytes, changed_ms;
	int64_t least_left_bytes, gained_ms;
};
enum meta_copy_state {
	META_COPY_GAINS,
	META_COPY_LAGS,    /* it has not come nearer to the leader's size for limit_ms */
	META_COPY_STOPPED, /* nor has its size changed */
};
enum meta_copy_state meta_note_progress(struct meta_progress *, int64_t copied_bytes, int64_t left_bytes,
    int64_t now_ms, int64_t limit_ms);

/* The replicas that a cancelled move leaves: the original ones. But an added replica that is in sync takes the place of
 * one that is not, unless that costs a rack. rack and target have an entry for each replica. Returns the count. */
int32_t meta_cancel_target(const struct kp_partition_record *, const int32_t *rack, int32_t *target);
#endif
