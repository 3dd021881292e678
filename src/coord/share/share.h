/* share.h - what the three parts of share groups ask of each other.
 *
 * The group (group_share*.c) knows the members and tells them which partitions to read. A queue (queue*.c) is one
 * partition as one group reads it, on the partition's leader: which records are whose. The share coordinator
 * (share_state*.c, over __share_group_state) keeps what of a queue must outlive its leader. Group and queue reach it
 * by asks, which src/node carries to whichever broker that is, this one too. */
#ifndef COORD_SHARE_H
#define COORD_SHARE_H
#include "src/coord/coord.h"

enum coord_delivery { COORD_AVAILABLE, COORD_ACQUIRED, COORD_ACKNOWLEDGED, COORD_ARCHIVING, COORD_ARCHIVED };

struct coord_share_key {
	struct rk_str group;
	struct rk_uuid topic;
	int32_t partition;
};
struct coord_share_run { /* offsets that are in one state */
	int64_t first, last;
	int16_t deliveries;
	int8_t state; /* enum coord_delivery */
};
struct coord_share_state {
	int32_t state_epoch, leader_epoch; /* where an ask has them: not negative */
	int64_t start;                     /* -1: not known; in a write: as it is */
	int32_t complete;                  /* finished records above start; -1: not known */
	int32_t count;
	const struct coord_share_run *runs; /* ascending */
};

enum coord_share_what { COORD_SHARE_INIT, COORD_SHARE_READ, COORD_SHARE_WRITE, COORD_SHARE_DELETE, COORD_SHARE_SUM };

/* One request for one key; in the asker's memory, as is what it points to, until done is called or it is forgotten.
 * Asks of one key are carried out in their order; only SUM waits for no other and holds none up, for anybody may ask
 * for many. A coordinator that is not there yet, loads or moves is waited for, and __share_group_state is made. */
struct coord_share_ask {
	enum coord_share_what what;
	struct coord_share_key key;
	struct coord_share_state state; /* INIT: state_epoch, start; READ: leader_epoch; WRITE: all */
	/* Once, from the loop, never from inside coord_share_ask. RK_OK: it is committed, and got (READ: state_epoch, start,
	 * runs; SUM: all but runs) lives until this returns. Else the coordinator's error with its message (may be null), or
	 * RK_COORDINATOR_NOT_AVAILABLE when none was reached in about half a minute: then it may have been carried out. */
	void (*done)(struct coord_share_ask *, enum rk_err, struct rk_str message, const struct coord_share_state *got);
	void *carried; /* src/node's; NULL: not under way */
};

/* Records for a topic of any broker: dead letters. In the asker's memory likewise. */
struct coord_share_post {
	struct rk_str topic;
	int32_t spread; /* it goes to the partition spread % partitions */
	bool make;      /* a topic that is missing is made, with errors.deadletterqueue.group.enable=true */
	struct rk_str batch; /* one sound record batch without a producer id */
	/* Once, from the loop. RK_OK: acknowledged as by acks=all. Leaders that move are followed for half a minute. */
	void (*done)(struct coord_share_post *, enum rk_err);
	void *carried;
};

/* What src/node does for them. */
struct coord_share_world {
	void *arg;
	void (*ask)(void *arg, struct coord_share_ask *), (*unask)(void *arg, struct coord_share_ask *);
	void (*post)(void *arg, struct coord_share_post *), (*unpost)(void *arg, struct coord_share_post *);
};
/* NULL: the node stops; what is asked from then on is not answered. The table stays the caller's. */
void coord_share_world(struct core *, const struct coord_share_world *);

void coord_share_ask(struct coord_all *, struct coord_share_ask *);
void coord_share_forget(struct coord_all *, struct coord_share_ask *); /* done is not called; harmless when idle */
void coord_share_post(struct coord_all *, struct coord_share_post *);
void coord_share_unpost(struct coord_all *, struct coord_share_post *);
#endif
