/* offsets.c - the routes that read, alter and reset a connector's offsets. */
#include "src/cmd/client/group.h"
#include "src/connect/rest/rest.h"
#include "src/connect/task/offsets.h"
#include "src/connect/task/sink_starts.h"

enum action { READ, ALTER, RESET };

struct job {
	struct connect_call *call;
	struct connect_connector connector;
	enum action action;
	const struct rk_json *changes;
	struct cmd_spots commits, deletions;
};

/* --- sinks */

static bool
read_sink_changes(struct job *j)
{
	struct rk_arena *a = j->call->arena;
	int64_t number, offset;

	for (const struct rk_json *c = j->changes; c != NULL; c = c->next) {
		const struct rk_json *partition = rk_json_get(c, "partition"), *value = rk_json_get(c, "offset");
		const struct rk_json *index = rk_json_get(partition, "kafka_partition"), *at = rk_json_get(value, "kafka_offset");
		struct rk_str topic = rk_json_text(partition, "kafka_topic");
		bool resets = value == NULL || value->kind == RK_JSON_NULL;
		if (topic.len <= 0 || index == NULL || !rk_str_int(index->text, &number) || number < 0 || number > INT32_MAX
		    || (!resets && (at == NULL || !rk_str_int(at->text, &offset) || offset < 0)))
			return false;
		cmd_spots_add(a, resets ? &j->deletions : &j->commits, topic, (int32_t)number)->offset = resets ? -1 : offset;
	}
	cmd_spots_sort(&j->commits);
	cmd_spots_sort(&j->deletions);
	return true;
}

static bool
use_group(struct cmd_client *c, void *arg)
{
	struct job *j = arg;
	struct rk_str group = rk_str_of(connect_connector_group(&j->connector));
	struct connect_buffer *b = &j->call->out;
	struct cmd_spots spots = { 0 };
	enum rk_err e = RK_OK;

	if (j->action == RESET && !cmd_group_delete(c, group, &e))
		return false;
	if ((j->commits.count > 0 && !cmd_group_commit(c, group, &j->commits))
	    || (j->deletions.count > 0 && !cmd_group_forget(c, group, &j->deletions, &e)))
		return false;
	for (uint32_t i = 0; e == RK_OK && i < j->deletions.count; i++)
		e = j->deletions.at[i].err;
	if (j->action != READ)
		return e == RK_GROUP_ID_NOT_FOUND || cmd_client_good(c, rk_err_wire(e), RK_STR_NULL);
	if (!cmd_group_committed(c, group, &spots))
		return false;
	connect_put_char(b, '[');
	for (uint32_t i = 0; i < spots.count; i++) {
		connect_put_object(b, NULL);
		connect_put_object(b, "partition");
		connect_put_member_int(b, "kafka_partition", spots.at[i].partition);
		connect_put_member_str(b, "kafka_topic", spots.at[i].topic);
		connect_put_char(b, '}');
		connect_put_object(b, "offset");
		connect_put_member_int(b, "kafka_offset", spots.at[i].offset);
		connect_put_text(b, "}}");
	}
	connect_put_char(b, ']');
	return true;
}

static int
for_sink(struct job *j)
{
	struct connect_admin admin;

	if (!read_sink_changes(j))
		return connect_call_fail(j->call, 400,
		    "A sink's partition needs kafka_topic and kafka_partition, and its offset must be null or have a "
		    "kafka_offset that is not negative.");
	connect_connector_admin(&j->connector, "admin", &admin);
	bool good = connect_admin_run(&admin, use_group, j, CONNECT_ADMIN_TIMEOUT_MS, &j->call->error);
	connect_admin_free(&admin);
	if (good && (j->action == RESET || j->deletions.count > 0)
	    && !connect_sink_forget_starts(&j->connector, j->call->worker->runtime.offsets,
	        j->action == RESET ? NULL : &j->deletions, &j->call->error))
		return connect_call_fail(j->call, 500, "%s", j->call->error.text);
	if (good)
		return 200;
	connect_wrap(&j->call->error, "Cannot use the consumer group %s; its tasks may still be stopping",
	    connect_connector_group(&j->connector));
	return connect_call_fail(j->call, 500, "%s", j->call->error.text);
}

/* --- sources */

static bool
apply_source_changes(struct job *j, struct connect_offsets *offsets)
{
	const struct connect_connector_ops *ops = j->connector.plugin->ops;
	struct connect_error *e = &j->call->error;

	for (uint32_t i = 0; j->action == RESET && i < offsets->count; i++)
		connect_offsets_reset(&offsets->at[i]);
	for (const struct rk_json *c = j->changes; c != NULL; c = c->next) {
		const struct rk_json *partition = rk_json_get(c, "partition"), *offset = rk_json_get(c, "offset");
		offset = connect_json_is(offset, RK_JSON_NULL) ? NULL : offset;
		if ((ops->check_offset != NULL && !ops->check_offset(&j->connector, partition, offset, e))
		    || !connect_offsets_set(offsets, partition, offset, e))
			return false;
	}
	return true;
}

/* A task that is still stopping would overwrite the change with its last commit. */
static bool
await_stopped_tasks(struct connect_call *call)
{
	struct connect_worker *w = call->worker;
	int64_t until_ms = host_clock_ms() + w->settings->shutdown_timeout_ms + 1000;

	for (int32_t i = 0; i < CONNECT_TASKS_MAX;) {
		const char *state = connect_status_read(w, call->arena, connect_status_key(call->arena, call->name, i)).state;
		if (state == NULL || strcmp(state, "RUNNING") != 0) {
			i++;
			continue;
		}
		if (host_clock_ms() >= until_ms && w->settings->exactly_once)
			break;
		if (host_clock_ms() >= until_ms)
			return connect_retry(&call->error, "Task %d has not stopped yet. Try again when its status is gone", i);
		host_sleep_ms(100);
		if (!connect_table_sync(w->runtime.statuses, CONNECT_ADMIN_TIMEOUT_MS, &call->error))
			return false;
	}
	return !w->settings->exactly_once || connect_fence_tasks(w, &call->stored, &call->error);
}

static int
for_source(struct job *j)
{
	struct connect_call *call = j->call;
	struct connect_offsets offsets = { 0 };
	int status = 200;

	if ((j->action != READ && !await_stopped_tasks(call))
	    || !connect_offsets_open(&offsets, &j->connector, call->name, call->worker->runtime.offsets, &call->error))
		status = 500;
	else if (j->action == READ)
		connect_offsets_put_json(&offsets, &call->out);
	else if (!apply_source_changes(j, &offsets))
		status = 400;
	else if (!connect_offsets_store(&offsets, CONNECT_ADMIN_TIMEOUT_MS, &call->error))
		status = 500;
	connect_offsets_close(&offsets);
	return status == 200 ? 200 : connect_call_fail(call, status, "%s", call->error.text);
}

/* --- the routes */

static int
run(struct connect_call *call, enum action action)
{
	struct job j = { call, .action = action, .changes = rk_json_items(rk_json_get(call->body, "offsets")) };
	int status;

	if (action == ALTER && j.changes == NULL)
		return connect_call_fail(call, 400, "Partitions / offsets need to be provided for an alter offsets request");
	if (action != READ && call->stored.target != CONNECT_STOPPED)
		return connect_call_fail(call, 400,
		    "Connectors must be in the STOPPED state before their offsets can be modified. Stop it with PUT "
		    "/connectors/%s/stop.",
		    call->name);
	connect_put_object(&call->out, NULL);
	connect_put_member(&call->out, action == READ ? "offsets" : "message");
	if (!connect_connector_open(&j.connector, call->worker->settings, &call->stored.props))
		status = connect_call_fail(call, 400, "%s", connect_connector_report(&j.connector));
	else
		status = j.connector.plugin->kind == CONNECT_SINK ? for_sink(&j) : for_source(&j);
	connect_connector_close(&j.connector);
	if (status == 200 && action != READ)
		connect_put_json_str(&call->out, rk_arena_print(call->arena,
		    "The offsets for this connector have been %s successfully", action == RESET ? "reset" : "altered"));
	if (status == 200)
		connect_put_char(&call->out, '}');
	return status;
}

int
connect_rest_offsets(struct connect_call *call)
{
	return run(call, READ);
}

int
connect_rest_alter_offsets(struct connect_call *call)
{
	return run(call, ALTER);
}

int
connect_rest_reset_offsets(struct connect_call *call)
{
	return run(call, RESET);
}
