/* server.c - the routes about the worker itself: its version, health, log level and metrics. */
#include "src/connect/rest/rest.h"

int
connect_rest_root(struct connect_call *call)
{
	connect_put_object(&call->out, NULL);
	connect_put_member_text(&call->out, "version", CMD_KAFKA_VERSION);
	connect_put_member_text(&call->out, "commit", "rookery-" PACKAGE_VERSION);
	connect_put_member_text(&call->out, "kafka_cluster_id", call->worker->cluster_id);
	connect_put_char(&call->out, '}');
	return 200;
}

/* A worker that has never had a lease is still in its first rebalance, and serves requests already. */
int
connect_rest_health(struct connect_call *call)
{
	int64_t lease_ms = call->worker->runtime.lease_until_ms;
	int status = !call->worker->is_ready ? 503 : lease_ms != 0 && lease_ms <= host_clock_ms() ? 500 : 200;

	connect_put_object(&call->out, NULL);
	connect_put_member_text(&call->out, "status", status == 503 ? "starting" : status == 500 ? "unhealthy" : "healthy");
	connect_put_member_text(&call->out, "message", status == 503 ? "Worker is still starting up."
	    : status == 500 ? "The worker cannot reach its group, and has stopped its tasks."
	    : "Worker has completed startup and is ready to handle requests.");
	connect_put_char(&call->out, '}');
	return status;
}

/* --- loggers */

static void
put_level(struct connect_buffer *b)
{
	int64_t modified_ms;

	connect_put_object(b, NULL);
	connect_put_member_text(b, "level", connect_logger_level(&modified_ms));
	connect_put_member(b, "last_modified");
	if (modified_ms == 0)
		connect_put_text(b, "null");
	else
		connect_put_int(b, modified_ms);
	connect_put_char(b, '}');
}

int
connect_rest_loggers(struct connect_call *call)
{
	struct connect_list names = connect_logger_names();

	connect_put_char(&call->out, '{');
	for (uint32_t i = 0; i < names.count; i++) {
		connect_put_member(&call->out, names.at[i]);
		put_level(&call->out);
	}
	connect_put_char(&call->out, '}');
	return 200;
}

static bool
is_logger(const char *name)
{
	struct connect_list names = connect_logger_names();

	for (uint32_t i = 0; i < names.count; i++) {
		const char *rest = rk_after_prefix(name, names.at[i]);
		if (rest != NULL && (*rest == '\0' || *rest == '.'))
			return true;
	}
	return false;
}

int
connect_rest_logger(struct connect_call *call)
{
	if (!is_logger(call->name))
		return connect_call_fail(call, 404, "Logger %s not found.", call->name);
	put_level(&call->out);
	return 200;
}

int
connect_rest_set_logger(struct connect_call *call)
{
	struct rk_str level = rk_json_text(call->body, "level");

	if (level.len < 0)
		return connect_call_fail(call, 400, "Desired 'level' parameter was not specified in request.");
	if (!connect_logger_set(level, false))
		return connect_call_fail(call, 404, "invalid log level '%s'.", level.at);
	if (!is_logger(call->name))
		return connect_call_fail(call, 404, "Logger %s not found.", call->name);
	if (connect_call_has(call, "scope=cluster")) {
		struct connect_entry entry = { rk_lit("logger-cluster-root"),
			connect_json_of_text(call->arena, "level", level.at), 0 };
		return connect_call_write(call, (struct connect_entries){ &entry, 1 }, 204);
	}
	connect_logger_set(level, true);
	connect_put_char(&call->out, '[');
	connect_put_json_text(&call->out, call->name);
	connect_put_char(&call->out, ']');
	return 200;
}

/* --- metrics */

static void
put_header(struct connect_buffer *b, const char *name, const char *type, const char *help)
{
	connect_put_format(b, "# HELP rookery_connect_%s %s\n# TYPE rookery_connect_%s %s\n", name, help, name, type);
}

/* The name and the labels, without the closing brace. */
static void
put_series(struct connect_buffer *b, const char *name, const char *connector, int32_t task)
{
	connect_put_format(b, "rookery_connect_%s{connector=\"", name);
	for (const char *p = connector; *p != '\0'; p++) {
		connect_put_text(b, *p == '"' || *p == '\\' || *p == '\n' ? "\\" : "");
		connect_put_char(b, *p == '\n' ? 'n' : *p);
	}
	connect_put_format(b, task < 0 ? "\"" : "\",task=\"%d\"", task);
}

static void
put_task_metrics(struct connect_worker *w, struct connect_buffer *b)
{
	static const char *const metrics[][3] = {
#define METRIC(id, name, type, help) { "task_" name, type, help },
#include "src/connect/task/metric.tbl"
#undef METRIC
	};
	static const char *const states[] = { "running", "retrying", "failed", "stopped" };

	put_header(b, "task_state", "gauge", "1 for the state of each task of this worker.");
	rk_list_each(&w->slots, link) {
		struct connect_slot *s = rk_of(link, struct connect_slot, link);
		put_series(b, "task_state", s->connector, s->index);
		connect_put_format(b, ",state=\"%s\"} 1\n", s->task == NULL ? "paused" : states[connect_task_state(s->task, NULL)]);
	}
	for (int i = 0; i < CONNECT_METRICS; i++) {
		put_header(b, metrics[i][0], metrics[i][1], metrics[i][2]);
		rk_list_each(&w->slots, link) {
			struct connect_slot *s = rk_of(link, struct connect_slot, link);
			int64_t value = s->task == NULL ? -1 : s->task->metrics[i];
			int64_t observed = i == CONNECT_METRIC_SLOT_LAG && s->observer != NULL ? s->observer->metrics[i] : -1;
			value = observed < 0 ? value : observed;
			if (value < 0)
				continue;
			put_series(b, metrics[i][0], s->connector, s->index);
			connect_put_format(b, "} %" PRId64 "\n", value);
		}
	}
}

static void
put_classes(struct connect_call *call, struct connect_list names)
{
	put_header(&call->out, "connector_info", "gauge", "On the leader: 1 for the class of each connector.");
	for (uint32_t i = 0; i < names.count; i++) {
		struct connect_stored stored;
		const struct connect_plugin *p = connect_stored_read(call->worker, call->arena, names.at[i], &stored)
		    ? connect_connector_plugin(&stored.props)
		    : NULL;
		put_series(&call->out, "connector_info", names.at[i], -1);
		connect_put_text(&call->out, ",class=");
		connect_put_json_text(&call->out, p == NULL ? "unknown" : p->name);
		connect_put_text(&call->out, "} 1\n");
		cmd_props_free(&stored.props);
	}
}

int
connect_rest_metrics(struct connect_call *call)
{
	static const char *states[] = { "RUNNING", "PAUSED", "STOPPED", "FAILED" };
	static const char *const labels[] = { "unassigned", "running", "paused", "stopped", "failed" };
	struct connect_worker *w = call->worker;
	struct connect_list names = w->is_leader ? connect_stored_names(w, call->arena) : (struct connect_list){ 0 };
	struct connect_buffer *b = &call->out;

	call->content_type = "text/plain; version=0.0.4; charset=utf-8";
	put_header(b, "leader", "gauge", "1 if this worker leads its group.");
	connect_put_format(b, "rookery_connect_leader %d\n", w->is_leader);
	put_header(b, "connector_state", "gauge", "On the leader: 1 for the state of each connector.");
	for (uint32_t i = 0; i < names.count; i++) {
		const char *state = connect_status_read(w, call->arena, connect_status_key(call->arena, names.at[i], -1)).state;
		put_series(b, "connector_state", names.at[i], -1);
		connect_put_format(b, ",state=\"%s\"} 1\n",
		    labels[1 + connect_list_find((struct connect_list){ states, rk_countof(states) }, rk_str_of(state))]);
	}
	put_classes(call, names);
	host_monitor_enter(w->monitor);
	put_task_metrics(w, b);
	host_monitor_leave(w->monitor);
	return 200;
}
