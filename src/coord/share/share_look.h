/* share_look.h - where a share group stands in some partitions, and how far behind that is.
 *
 * Any broker can look: it asks the share coordinators, and then the leaders of the partitions for their ends, so that
 * no end is older than the start it is compared with. */
#ifndef COORD_SHARE_LOOK_H
#define COORD_SHARE_LOOK_H
#include "src/coord/group/assign.h"
#include "src/coord/share/share.h"

struct coord_share_stand { /* in one partition */
	struct coord_share_ask ask;
	struct coord_share_look *look;
	enum rk_err err;
	struct rk_str why;     /* of err; may be null */
	int64_t start;         /* -1: not known */
	int64_t lag;           /* records from there on that are not finished; -1: not known */
	int32_t leader_epoch, complete;
	bool ended;            /* its end is not waited for */
};

struct coord_share_look {
	/* the caller's, until done or coord_share_look_stop */
	struct rk_str group;
	struct coord_parts parts;
	struct rk_arena *arena;
	void (*done)(struct coord_share_look *); /* once, from the loop */
	/* what was found, for each of parts */
	struct coord_share_stand *stand;
	/* share_look.c's */
	struct coord_all *all;
	int32_t left;          /* asks */
	int64_t ends_ms;       /* since when ends are waited for */
	struct rk_timer timer;
};

/* False: the arena is over, and done will not be called. */
rk_must_use bool coord_share_look(struct core *, struct coord_share_look *);
void coord_share_look_stop(struct coord_share_look *); /* of one that was begun; harmless when it is done */
#endif
