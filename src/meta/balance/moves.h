/* moves.h - the reassignments that the active controller starts by itself, to repair and to balance.
 *
 * They are ordinary reassignments, and only the order of their replicas sets them apart. AlterPartitionReassignments
 * lists the replicas that leave last, in Kafka too. An own move leaves them where they were, and always ends the list
 * with a replica that stays. So any later controller recognizes it, and nothing else is stored. */
#ifndef META_MOVES_H
#define META_MOVES_H
#include "base/formats/clock.h"
#include "src/meta/meta.h"

enum meta_mover { META_NOT_MOVING, META_OWN_MOVE, META_OTHER_MOVE };
enum meta_mover meta_mover_of(const struct kp_partition_record *);

/* True if somebody else wants the partition elsewhere. A cancellation that waits for a lost replica is no such wish,
 * and only a repair ends it. */
bool meta_is_claimed(const struct kp_partition_record *);

/* True if the broker is in one of the lists of a partition's record. */
#define META_LISTED(list, id) meta_has((list).at, (list).len, id)
bool meta_has(const int32_t *at, int32_t len, int32_t id);

/* The date that rookery.maintenance.until.ms is compared with: the median of the clocks of this node and its peers. */
static inline int64_t
meta_maintenance_date(struct rk_env *e)
{
	int64_t date_ms = rk_wall(e);

	return date_ms - rk_clock_skew_ms(e, date_ms);
}

uint64_t meta_moving_count(const struct meta_view *);
/* Calls visit for each partition, or each one that moves, from *next on, until it returns false. *next is zero at
 * first, and is left behind the last partition visited. The arena is reset for each. False: none is left. */
typedef bool meta_partition_visitor(void *arg, const struct kp_partition_record *);
bool meta_partitions_visit(const struct meta_view *, bool only_moving, struct meta_place_of *next, struct rk_arena *,
    meta_partition_visitor *visit, void *arg);

/* Starts or redirects an own move to these distinct replicas. Naming the original replicas cancels it.
 * *brokers is NULL for the first call of a controller event. False: nothing is planned, because a new replica's broker
 * is not active or is cordoned, or the topic's rules for racks or mirroring forbid the move. */
struct meta_candidates;
bool meta_plan_own_move(struct meta_plan *, struct meta_candidates **brokers, const struct kp_partition_record *,
    const int32_t *target, int32_t count);
#endif
