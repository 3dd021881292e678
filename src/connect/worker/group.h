/* group.h - the workers' group: a classic group with a protocol of its own, so that it cannot be mixed with Java's.
 *
 * A member joins with the tasks that it holds. The leader leaves a task where it is, unless the load is uneven; then it
 * takes the task away, and gives it to another member only in the next round, after the first has stopped it. Each
 * answered heartbeat extends the worker's lease to the time when the coordinator could first expel it. */
#ifndef CONNECT_GROUP_H
#define CONNECT_GROUP_H
#include "src/connect/worker/worker.h"

struct connect_group {
	struct connect_worker *worker;
	struct connect_admin admin; /* the herder's */
	int32_t session_ms, heartbeat_ms, rebalance_ms;
	_Atomic bool must_rejoin;
	struct host_monitor *monitor; /* guards the rest. Only the herder changes the member and the generation */
	char member[300];
	int32_t generation; /* -1: it is no member */
	bool has_synced;    /* it has its assignment of this generation */
	int64_t stable_ms;  /* the next rebalance did not start before this time */
};

struct connect_round {
	struct rk_arena *arena;
	struct connect_list held; /* task IDs */
	/* Called if this member is the leader: all task IDs that should run. False: it has set the error. */
	bool (*wanted)(void *arg, struct rk_arena *, struct connect_list *, struct connect_error *);
	void *arg;
	struct connect_list assigned; /* the result */
	bool is_leader;
	struct rk_set live; /* for the leader: the task IDs that should run, or that a member still holds */
};

/* Starts the heartbeat thread. */
rk_must_use bool connect_group_init(struct connect_group *, struct connect_worker *);
/* Gets a member ID. It fails for good if the group has Java workers. */
rk_must_use bool connect_group_introduce(struct connect_group *, struct connect_error *);
/* Takes part in one rebalance. */
rk_must_use bool connect_group_join(struct connect_group *, struct connect_round *, struct connect_error *);
void connect_group_leave(struct connect_group *);

/* Pure. Replaces the tasks that each member holds with those that it gets. */
void connect_assign(struct rk_arena *, struct connect_list wanted, struct connect_list *members, uint32_t count);
#endif
