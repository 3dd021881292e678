/* runner.h - starts and stops tasks, for the worker; and what the source and sink loops share. */
#ifndef CONNECT_RUNNER_H
#define CONNECT_RUNNER_H
#include "base/set.h"
#include "src/connect/kafka/table.h"
#include "src/connect/task/task.h"

/* What the worker provides for all tasks. It lives as long as the process. */
struct connect_runtime {
	const struct connect_settings *settings;
	struct connect_table *offsets, *statuses;
	/* Until then, the group gives this worker's tasks to no other worker. */
	_Atomic int64_t lease_until_ms;
	int wakeup; /* an event that is set when a task's state changes */
	/* Reads the config topic to its end, and fails unless this version of the connector should still run. */
	bool (*is_current)(struct connect_runtime *, const char *connector, int64_t version, struct connect_error *);
};

enum connect_task_state { CONNECT_TASK_RUNNING, CONNECT_TASK_RETRYING, CONNECT_TASK_FAILED, CONNECT_TASK_STOPPED };

struct connect_task {
	/* These do not change. */
	struct connect_runtime *runtime;
	char *name, *id;
	struct cmd_props props;
	int32_t index;
	int64_t version; /* the offset of the connector's config */
	int wakeup;

	_Atomic int64_t metrics[CONNECT_METRICS]; /* only the task's thread writes them */
	_Atomic bool is_stopping, is_pausing, is_cancelled;
	_Atomic int references;
	struct host_monitor *monitor; /* guards the next two */
	enum connect_task_state state;
	struct connect_error error;

	/* Only the task's thread uses the rest. */
	void *loop; /* the source or sink loop of the current session */
	int64_t delay_max_ms; /* between retries */
	struct rk_arena tracked_arena;
	struct rk_set tracked; /* topics that were recorded since tracked_ms */
	struct connect_entries unstored; /* tracked topics that wait to share a write */
	int64_t tracked_ms, stored_ms;
};

struct connect_task *connect_task_start(struct connect_runtime *, const char *name, int32_t index,
    const struct cmd_props *, int64_t version);
/* A task that only measures the slot's lag, until it is released. The plugin must have measure_slot. */
struct connect_task *connect_task_observe(struct connect_runtime *, const char *name, int32_t index,
    const struct cmd_props *, int64_t version);
void connect_task_stop(struct connect_task *); /* asks it to commit and end; does not wait */
/* The last two states are final. The error is that of RETRYING or FAILED; it may be NULL. */
enum connect_task_state connect_task_state(struct connect_task *, struct connect_error *);
/* Gives the task up. If its thread still runs, it no longer counts as the owner. */
void connect_task_release(struct connect_task *);

/* --- for the loops */

rk_must_use bool connect_source_run(struct connect_session *);
rk_must_use bool connect_sink_run(struct connect_session *);

static inline void
connect_session_count(struct connect_session *s, enum connect_metric metric)
{
	_Atomic int64_t *n = &s->task->metrics[metric];

	__atomic_store_n(n, __atomic_load_n(n, __ATOMIC_RELAXED) + 1, __ATOMIC_RELAXED);
}

static inline const struct connect_connector_ops *
connect_session_ops(const struct connect_session *s)
{
	return s->connector.plugin->ops;
}

void connect_session_started(struct connect_session *); /* it has connected, so the task is no longer retrying */
void connect_session_stalled(struct connect_session *, const char *why); /* for the status, until the call above */
/* Where a record failed. */
struct connect_failure {
	const char *stage, *class_name; /* as in the headers of a dead letter */
	const struct connect_record *record;
};
/* Counts and logs the context's error. True: the record is to be skipped. */
rk_must_use bool connect_session_tolerate(struct connect_session *, struct connect_failure);
/* Records in the status topic that the connector uses a topic. */
void connect_session_track(struct connect_session *, const char *topic, int64_t now_ms);
#endif
