/* worker.h - the state that the herder and the REST API share, and the records of the config and status topics.
 *
 * The config table is the only source of truth. REST requests write it, and every worker's herder thread makes its
 * tasks follow it. A standalone worker does the same with tables in memory. */
#ifndef CONNECT_WORKER_H
#define CONNECT_WORKER_H
#include "src/connect/task/runner.h"

/* A task that is assigned to this worker. */
struct connect_slot {
	struct rk_list link;
	char *connector, *id;
	int32_t index;
	struct connect_task *task; /* NULL: it is paused, or waits for its start */
	struct connect_task *observer; /* while a PostgreSQL source is paused or failed; otherwise NULL */
	int64_t seen_position;     /* restart requests before this offset of the config topic were handled */
	int64_t abandon_ms;        /* 0: it was not asked to stop */
};

struct connect_worker {
	struct connect_runtime runtime; /* must be first */
	const struct connect_settings *settings;
	struct connect_table *configs;
	const char *id; /* HOST:PORT */
	void (*quit)(void *arg, int status);
	void *quit_arg;
	char cluster_id[64]; /* set before is_ready */
	_Atomic bool is_ready, is_leader, is_stopping;

	struct host_monitor *monitor; /* guards the rest. Only the herder changes it */
	struct rk_list slots;
	int64_t handled_position; /* the herder has acted on the config topic up to here */
	bool has_stopped;
};

/* --- herder.c */

/* The settings, the ID and quit must be set. This opens the tables, but does not connect. */
rk_must_use bool connect_worker_init(struct connect_worker *, struct connect_error *);
/* Starts the herder, which connects to Kafka, sets is_ready, and runs the tasks. */
rk_must_use bool connect_worker_start(struct connect_worker *);
/* Stops the tasks and leaves the group, within the graceful timeout. */
void connect_worker_stop(struct connect_worker *);
/* Wakes the herder after a write to the config table, and gives it a moment to act. */
void connect_worker_settle(struct connect_worker *);

/* --- records.c */

enum connect_target { CONNECT_STARTED, CONNECT_PAUSED, CONNECT_STOPPED };

struct connect_stored {
	const char *name;
	int64_t version; /* the offset of its record; -1: there is no such connector */
	struct cmd_props props;
	enum connect_target target;
	int32_t task_count; /* of the stored task configs, if they are newer than the connector's; otherwise -1 */
};
/* Reads the table as it is. The caller frees the properties. False: there is no such connector. */
bool connect_stored_read(struct connect_worker *, struct rk_arena *, const char *name, struct connect_stored *);
struct connect_list connect_stored_names(struct connect_worker *, struct rk_arena *);
/* A record's value as JSON, or NULL; *offset may be NULL. */
const struct rk_json *connect_stored_json(struct connect_table *, struct rk_arena *, const char *key, int64_t *offset);
/* Adds a record to a write. The buffer is freed; without one, the key is deleted. */
void connect_entries_add(struct connect_entries *, struct rk_arena *, const char *key, struct connect_buffer *);
void connect_entries_add_config(struct connect_entries *, struct rk_arena *, const char *name,
    const struct cmd_props *);
void connect_entries_add_target(struct connect_entries *, struct rk_arena *, const char *name, enum connect_target);
void connect_task_config(struct cmd_props *to, const struct cmd_props *connector, int32_t index);
/* Writes the task configs as Java needs them to take the connector back. */
rk_must_use bool connect_store_tasks(struct connect_worker *, const struct connect_stored *, int32_t count,
    struct connect_error *);
/* Fences the producers of all tasks that may have run, as far as the last fencing record tells. */
rk_must_use bool connect_fence_tasks(struct connect_worker *, const struct connect_stored *, struct connect_error *);

struct connect_status {
	const char *state, *trace, *worker, *version; /* state is NULL if there is no status */
	int64_t generation;
};
/* Task -1 is the connector itself. */
const char *connect_status_key(struct rk_arena *, const char *name, int32_t task);
struct connect_status connect_status_read(struct connect_worker *, struct rk_arena *, const char *key);
/* Adds the record unless the table has the same status. */
void connect_entries_add_status(struct connect_entries *, struct connect_worker *, struct rk_arena *, const char *key,
    struct connect_status);

/* --- loggers.c. All loggers of the worker share one level. */

struct connect_list connect_logger_names(void);
/* False: the level is unknown. */
bool connect_logger_set(struct rk_str level, bool apply);
const char *connect_logger_level(int64_t *modified_ms);
#endif
