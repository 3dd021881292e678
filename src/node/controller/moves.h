/* moves.h - repair and balancing on the active controller; for this folder alone.
 *
 *	ReportLogDirs --> move_facts.c --> move_survey.c ------------> moves.c --> reassignments
 *	metadata image -----^              reads all partitions in     starts a few moves at a time,
 *	                                   slices; a worker decides    and cancels those that should not end
 *
 * All of this state lasts for one controller epoch. The moves themselves are in the metadata
 * (src/meta/balance/moves.h).
 * A survey is neither atomic nor recent, so it only proposes: each move is checked again when it starts. */
#ifndef NODE_MOVES_H
#define NODE_MOVES_H
#include "base/formats/clock.h"
#include "base/sched/sched.h"
#include "src/meta/balance/decide.h"
#include "src/meta/balance/moves.h"
#include "src/node/controller/controller.h"

struct node_move_broker { /* each ID that was registered or a replica in this epoch */
	int32_t id;
	int32_t rack; /* the index in node_moves.rack; -1: none. It outlasts the registration */
	int64_t epoch;
	bool registered, fenced, active;
	struct rk_uuid *dir; /* those that are online */
	int32_t dirs;
	int64_t away_ms;   /* since when it is fenced or unregistered; INT64_MAX: it is not */
	int64_t failed_ms; /* since when it has a replica in an offline directory; the same */
	bool failed_seen;  /* by the survey in progress */
	int64_t reported_ms, total_bytes, free_bytes, replica_bytes_max;
	int64_t landed_bytes; /* of the moves to it that ended after that report */
	int64_t relieved_ms;  /* when a move from it last ended */
	int32_t arriving;     /* own moves that copy to it, */
	int64_t arriving_bytes; /* and what they have left */
	int64_t leaving_bytes;  /* of the replicas that own moves take from it */
	int64_t lagging_bytes;  /* the same for all its replicas outside the ISR, by the survey in progress */
};

struct node_move_size {
	int64_t bytes, sized_ms;
	int32_t copier; /* a replica outside the ISR, which has so much */
	int64_t copied_bytes, copied_ms, bytes_per_s;
	bool copier_full;       /* the disk of that replica's directory */
	uint8_t stalled_reason; /* of a move that has failed to catch up, */
	int32_t stalled_on;     /* whose target does not get the partition again */
	int64_t stalled_until_ms;
};

struct node_move { /* an own move; or one that somebody cancelled, so that it does not start again at once */
	struct rk_node node;
	struct rk_list link;
	struct meta_place_of place;
	enum meta_move_reason reason;
	int32_t from, to;      /* a broker that leaves, and one that is added; -1: the move is being cancelled */
	int64_t bytes;
	struct meta_progress progress;
	int64_t held_until_ms; /* 0: it is in progress */
};

struct node_survey {
	struct meta_survey s; /* the worker's, while it decides */
	struct node_moves *moves;
	struct rk_arena arena, scratch;
	struct meta_place_of next;
	struct rk_slice slice;
	uint32_t capacity;
	uint64_t changes;     /* node_moves.changes at its start */
	int32_t epoch;
	bool deciding, near_repair;
	int64_t moving_bytes; /* left of the moves in progress */
};

struct node_moves {
	struct node *node;
	int32_t epoch; /* in which this node is the active controller; -1: it is not */
	/* move_facts.c */
	struct node_move_broker *broker;
	uint32_t brokers, broker_cap, registered;
	char **rack;
	uint32_t racks, rack_cap;
	uint64_t changes; /* of brokers */
	int64_t changed_ms;
	struct rk_map topics; /* the sizes of their partitions */
	/* move_survey.c */
	struct rk_timer survey_timer;
	struct node_survey *survey; /* in progress, or NULL */
	struct node_survey *plan;   /* its steps are the queue; or NULL */
	bool stale;                 /* the metadata has changed since the survey began */
	int64_t surveyed_ms, moving_bytes;
	int64_t uneven_ms; /* since when every survey has found an imbalance; INT64_MAX: the last did not */
	bool near_repair;  /* a repair is due, or soon will be */
	struct meta_wait wait[META_WAITS_MAX];
	uint32_t waits;
	/* moves.c */
	struct rk_map own; /* of node_move */
	struct rk_list all;
	uint32_t running;
	struct rk_timer timer;
	struct node_errand errand;
	bool busy;
	uint32_t started[META_MOVE_OTHER], cancelled; /* by the controller event in progress */
	int64_t wave_ms, wave_bytes; /* since when moves run without a break, and what those that ended have copied */
	uint32_t wave_moves;
};

/* --- move_facts.c */
/* Adds an unknown ID as an unregistered broker, which invalidates pointers to the others. */
struct node_move_broker *node_moves_broker(struct node_moves *, int32_t id);
void node_moves_read_brokers(struct node_moves *);
bool node_moves_reports(const struct node_moves *, const struct meta_view *, const struct node_move_broker *);
/* Since when the replica at that index is unavailable; INT64_MAX: it is available. */
int64_t node_moves_down_ms(struct node_moves *, const struct kp_partition_record *, int32_t index);
bool node_moves_is_lost(const struct node_moves *, int64_t down_ms);
/* NULL: no recent size is known. */
const struct node_move_size *node_moves_size(const struct node_moves *, const struct meta_view *,
    const struct kp_partition_record *);
int64_t node_moves_left_bytes(const struct node_move_size *, int32_t broker); /* for that replica to copy */
/* Judges the copy of an own move, and notes in the partition's size if it has stalled. */
enum meta_copy_state node_moves_judge(struct node_moves *, const struct meta_view *, const struct kp_partition_record *,
    struct node_move *);
void node_moves_forget_topic(struct node_moves *, struct rk_uuid);
void node_moves_forget_facts(struct node_moves *);
bool node_moves_paused(const struct node_moves *);
struct node_move *node_moves_find(const struct node_moves *, const struct kp_partition_record *);
/* Notes an own move as the record has it now. */
struct node_move *node_moves_track(struct node_moves *, const struct kp_partition_record *, enum meta_move_reason);
void node_moves_untrack(struct node_moves *, struct node_move *);
static inline bool
node_moves_is_copying(const struct kp_partition_record *r, int32_t id)
{
	return META_LISTED(r->adding_replicas, id) && !META_LISTED(r->removing_replicas, id) && !META_LISTED(r->isr, id);
}

/* --- move_survey.c */
void node_survey_run(struct rk_timer *, int64_t now_ms); /* of survey_timer */
void node_survey_soon(struct node_moves *);
void node_survey_free(struct node_survey *); /* NULL is allowed */
int64_t node_survey_patience_ms(const struct node_moves *); /* an imbalance must last; a cancelled move waits */

/* --- move_describe.c */
bool node_moves_needs_operator(const struct node_moves *, const struct meta_wait *);
struct rk_str node_moves_wait_text(const struct node_moves *, const struct meta_wait *, struct rk_arena *);
#endif
