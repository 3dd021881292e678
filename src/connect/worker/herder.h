/* herder.h - the herder thread's own state. Each pass compares what runs with the config table, and corrects the
 * difference. */
#ifndef CONNECT_HERDER_H
#define CONNECT_HERDER_H
#include "src/connect/worker/group.h"

/* A connector, as of the last change of the config table. */
struct connect_known {
	struct connect_stored stored;
	const struct connect_plugin *plugin;
	const char *problem; /* why it cannot run on this worker; NULL: it can */
	int32_t tasks_max;   /* that its config asks for */
	int32_t task_count;  /* that should run, if this worker is the leader */
	bool is_fenced;      /* with exactly-once: the tasks of earlier configs cannot write any more */
};

struct connect_herder {
	struct connect_worker *worker;
	struct connect_group group;
	struct connect_error error;
	/* The view of the config table at position. */
	struct rk_arena view;
	int64_t position;
	struct connect_known *connectors;
	uint32_t count;
	struct rk_set by_name;
	struct connect_list wanted; /* the IDs of all tasks */
	uint64_t wanted_hash;

	struct rk_arena assignment;
	struct connect_list assigned;
	struct rk_set live;   /* of the last round, if this worker leads a group */
	uint64_t joined_hash; /* wanted_hash at the last rebalance */
	struct rk_list fencings; /* the leader's, at most one for each connector */
	/* The current pass. */
	struct rk_arena arena;
	struct connect_entries statuses; /* to be written */
	int64_t next_pass_ms;
};

/* --- leader.c */

/* False: the config topic cannot be written; see the error. */
rk_must_use bool connect_herder_lead(struct connect_herder *);

/* --- slots.c */

/* Starts, stops and restarts tasks, and adds their statuses. Without a lease, all tasks stop. */
void connect_slots_update(struct connect_herder *, bool has_lease);
struct connect_list connect_slots_ids(struct connect_herder *);
bool connect_slots_are_stopping(struct connect_herder *);
struct connect_known *connect_herder_find(struct connect_herder *, struct rk_str name);
void connect_herder_add_status(struct connect_herder *, const struct connect_known *, int32_t task, const char *state,
    const char *trace);
#endif
