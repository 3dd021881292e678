/* ends.h - where partitions end that have no replica here, as their leaders told when this node asked.
 *
 * Whoever wants to know an end says so (coord_end_want) and sees what was told last, if anything; the node asks the
 * leaders for what is wanted (src/node/senders/lag.c). What nobody has wanted for long is forgotten. */
#ifndef COORD_ENDS_H
#define COORD_ENDS_H
#include "src/core/core.h"
#include "src/coord/group/trail.h"

struct coord_end {
	struct rk_node node;      /* in all->ends */
	struct rk_list turn;      /* in all->ends_due: the one asked for longest ago first */
	struct rk_str topic;      /* behind the struct */
	int32_t partition;
	int64_t high;             /* -1: never told */
	int64_t told_ms, wanted_ms;
	struct coord_trail trail;
};

/* NULL: none was told in the last minutes. The pointer is valid until the next event. */
struct coord_end *coord_end_want(struct core *, struct rk_str topic, int32_t partition, int64_t now_ms);
/* The next to ask for, moved to the end of the row; NULL: there is none. Forgets those that nobody wants any more. */
struct coord_end *coord_end_due(struct core *, int64_t now_ms);
/* Somebody waits for what is wanted: the node is to ask now. It says how (ask NULL: no more). */
void coord_ends_hurry(struct core *);
void coord_ends_asker(struct core *, void (*ask)(void *arg), void *arg);
uint64_t coord_ends_count(const struct core *);
void coord_end_told(struct core *, struct rk_str topic, int32_t partition, int64_t high, int64_t now_ms);
#endif
