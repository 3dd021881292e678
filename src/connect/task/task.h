/* task.h - the interface between a connector plugin and the task that runs it.
 *
 * A task has a thread, which runs one session after another. A session starts from the stored offsets, and ends
 * when the task is stopped or anything fails. An operation that is safe to repeat uses connect_session_again. After
 * any other retriable error a new session starts. Functions that return false leave the cause in the error of the
 * session's context. */
#ifndef CONNECT_TASK_H
#define CONNECT_TASK_H
#include "base/set.h"
#include "src/connect/task/probe.h"
#include "src/host/connect/system.h"

enum connect_metric {
#define METRIC(id, name, type, help) CONNECT_METRIC_##id,
#include "src/connect/task/metric.tbl"
#undef METRIC
	CONNECT_METRICS
};

struct connect_task;
struct connect_session {
	struct connect_task *task;
	struct connect_connector connector;
	struct connect_context context;
	const char *id; /* NAME-INDEX */
	int32_t index;
	void *state; /* the plugin's */
	struct rk_set warnings; /* that its probes have logged */
};

/* True once the session should end. Every wait and every long loop must look at it. */
bool connect_session_is_stopping(struct connect_session *);
bool connect_session_is_ending(struct connect_session *); /* the task was asked to stop, and not for a pause */
/* False once another worker may run this task. Check it before an effect that must not follow a successor's. */
bool connect_session_is_owner(struct connect_session *);
/* Returns when a descriptor is ready, the time has come, or the task is asked to stop. It returns false in the
 * last case, with a retriable error. There may be up to four watches. */
rk_must_use bool connect_session_wait(struct connect_session *, struct host_watch *, uint32_t count, int64_t until_ms);
/* The same for work that a stopping task should finish: it returns false only when the task is no longer the owner. It
 * may return early. */
rk_must_use bool connect_session_wait_to_finish(struct connect_session *, struct host_watch *, uint32_t count,
    int64_t until_ms);
void connect_session_gauge(struct connect_session *, enum connect_metric, int64_t value);

struct connect_attempts {
	int64_t limit_ms; /* how long to go on after the first failure; 0: without a limit */
	int64_t first_ms, delay_ms;
};
/* Repeats an operation: do good = operation(); while (connect_session_again(s, good, &attempts)). After a retriable
 * error it logs the error, shows it in the status, waits, and returns true unless the task is stopping. */
rk_must_use bool connect_session_again(struct connect_session *, bool good, struct connect_attempts *);

/* --- sources */

enum connect_poll { CONNECT_POLL_FAILED, CONNECT_POLL_MORE, CONNECT_POLL_IDLE };
/* What an idle plugin waits for. */
struct connect_idle {
	struct host_watch watch[3];
	uint32_t count;
	int64_t until_ms;
};

/* The stored offset of a source partition, which is a flat JSON object; NULL: there is none. */
const struct rk_json *connect_source_offset(struct connect_session *, const char *partition);
/* All stored offsets, as a JSON array of objects with the members partition and offset. */
void connect_source_put_offsets(struct connect_session *, struct connect_buffer *);
/* Transforms, converts and sends a record. It blocks while too many are unacknowledged. */
rk_must_use bool connect_source_emit(struct connect_session *, struct connect_record *);
/* A plugin that waits within poll calls this, to send the emitted records. Returns when to call it again. */
int64_t connect_source_send_pending(struct connect_session *);
/* Declares that a restart from this offset would lose nothing once the records emitted so far are acknowledged. */
rk_must_use bool connect_source_checkpoint(struct connect_session *, struct rk_str partition, struct rk_str offset);
/* Waits for the emitted records, stores the checkpoints, and calls committed. The task also does this by itself. */
rk_must_use bool connect_source_commit(struct connect_session *);

/* --- sinks */

/* During put: the record's number in its batch. */
uint32_t connect_sink_index(struct connect_session *);
/* During flush: reports that a record of the batch failed with the context's error. True: it is to be skipped. */
rk_must_use bool connect_sink_reject(struct connect_session *, uint32_t index);
/* During put: the topic and the partition before the transformations. */
const char *connect_sink_topic(struct connect_session *);
int32_t connect_sink_partition(struct connect_session *);
/* During put: asks the brokers about that topic. */
rk_must_use bool connect_sink_count_partitions(struct connect_session *, int32_t *count);
/* Whether the task has got every record that its partitions had at their last fetch. */
bool connect_sink_has_read_all(struct connect_session *);
/* During put: makes this record the last of its batch. */
void connect_sink_end_batch(struct connect_session *);
/* connect_session_again for put and flush. It gives up after a minute, because the consumer cannot take part in a
 * rebalance meanwhile. */
rk_must_use bool connect_sink_again(struct connect_session *, bool good, struct connect_attempts *);
/* The topics that a sink would consume now. For topics.regex, it asks the brokers. */
rk_must_use bool connect_sink_list_topics(struct connect_connector *, struct rk_arena *, struct connect_list *,
    struct connect_error *);
/* Fails with a retriable error if another task may have the batch's partitions by now. */
rk_must_use bool connect_sink_owns_partitions(struct connect_session *);

/* The ops of a connector plugin. Those marked "optional" may be NULL. */
struct connect_connector_ops {
	const char *task_class; /* for task configs that Java can run; NULL: Java has no such connector */
	bool has_one_task;
	/* Optional. Adds problems to a connector whose values have passed the table's check, without I/O. */
	void (*check)(struct connect_connector *);
	/* Optional. Connects to the external system outside a task, and runs the checks that start runs. */
	void (*probe)(struct connect_probe *);
	/* Sets the session's state. stop is called even if start fails. */
	bool (*start)(struct connect_session *);
	void (*stop)(struct connect_session *);

	/* Sources. poll emits a few records without waiting, and calls connect_context_next before it builds each. */
	enum connect_poll (*poll)(struct connect_session *, struct connect_idle *);
	/* Optional. Called before each commit, to set checkpoints that are too costly to set for each record. */
	bool (*checkpoint)(struct connect_session *);
	/* Optional. False: the checkpoints do not cover all emitted records, so an exactly-once transaction must go on. */
	bool (*can_commit)(struct connect_session *);
	/* Optional. Kafka has the records and the checkpoints. */
	bool (*committed)(struct connect_session *);
	/* Optional. Called several times a second while the task waits for Kafka. */
	void (*keep_alive)(struct connect_session *);
	/* Optional. Measures the slot of a paused or failed task; *bytes stays -1 if it cannot. Returns when to call it
	 * again, or INT64_MAX. */
	int64_t (*measure_slot)(struct connect_connector *, int64_t *bytes);
	/* Optional. Validates an offset that a user sets; the offset is NULL for a reset. */
	bool (*check_offset)(struct connect_connector *, const struct rk_json *partition, const struct rk_json *offset,
	    struct connect_error *);

	/* Sinks. put must copy what it keeps. After an error that is not retriable, it must have kept nothing, because
	 * errors.tolerance may skip the record. */
	bool (*put)(struct connect_session *, const struct connect_record *);
	/* Ends a batch. *is_durable is true if an offset commit is due: then all records should become durable. The plugin
	 * sets it to whether they are. */
	bool (*flush)(struct connect_session *, bool *is_durable);
	/* Optional. Called while there are no records, to attend to the external system without waiting. */
	enum connect_poll (*watch)(struct connect_session *, struct connect_idle *);
};
#endif
