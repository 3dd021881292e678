/* connectors.c - the routes that create, change and describe connectors. */
#include "src/connect/rest/rest.h"

static void
put_type(struct connect_buffer *b, const struct cmd_props *props)
{
	const struct connect_plugin *p = connect_connector_plugin(props);

	connect_put_member_text(b, "type", p == NULL ? "unknown" : p->kind == CONNECT_SOURCE ? "source" : "sink");
}

static int32_t
task_count(const struct connect_stored *s)
{
	return s->target == CONNECT_STOPPED ? 0 : (int32_t)rk_max(s->task_count, 0);
}

static void
put_task_id(struct connect_buffer *b, const char *name, int32_t task)
{
	connect_put_object(b, NULL);
	connect_put_member_text(b, "connector", name);
	connect_put_member_int(b, "task", task);
	connect_put_char(b, '}');
}

static void
put_info(struct connect_buffer *b, const char *name, const struct cmd_props *props, int32_t tasks)
{
	connect_put_char(b, '{');
	connect_put_member_text(b, "name", name);
	connect_put_member(b, "config");
	connect_put_props(b, props);
	connect_put_array(b, "tasks");
	for (int32_t i = 0; i < tasks; i++)
		put_task_id(b, name, i);
	connect_put_char(b, ']');
	put_type(b, props);
	connect_put_char(b, '}');
}

/* --- statuses */

enum restart { NO_RESTART, RESTART_FAILED, RESTART_ALL };

static void
put_state(struct connect_buffer *b, struct connect_status s, int32_t task, enum restart restart)
{
	bool restarts = restart == RESTART_ALL || (restart == RESTART_FAILED && strcmp(s.state, "FAILED") == 0);

	connect_put_object(b, task < 0 ? "connector" : NULL);
	if (task >= 0)
		connect_put_member_int(b, "id", task);
	connect_put_member_text(b, "state", restarts ? "RESTARTING" : s.state);
	connect_put_member_text(b, "worker_id", s.worker);
	if (s.trace != NULL)
		connect_put_member_text(b, "trace", s.trace);
	connect_put_member_text(b, "version", s.version);
	connect_put_char(b, '}');
}

static struct connect_status
status_of(struct connect_call *call, const char *name, int32_t task)
{
	return connect_status_read(call->worker, call->arena, connect_status_key(call->arena, name, task));
}

/* The trace may be that of a Java worker, or of an earlier release. */
static struct connect_status
without_secrets(struct connect_call *call, const struct connect_stored *s, struct connect_status status)
{
	struct connect_secrets secrets;

	if (status.trace == NULL)
		return status;
	connect_secrets_enter(&secrets, &s->props, &s->props, call->arena);
	status.trace = connect_secrets_hidden(call->arena, status.trace);
	connect_secrets_leave(&secrets);
	return status;
}

/* A stopped connector lists its tasks until they have stopped. */
static void
put_status(struct connect_call *call, const struct connect_stored *s, enum restart of_connector, enum restart of_tasks)
{
	struct connect_status status = status_of(call, s->name, -1);
	struct connect_buffer *b = &call->out;

	if (status.state == NULL)
		status = (struct connect_status){ "UNASSIGNED", .worker = call->worker->id };
	connect_put_char(b, '{');
	connect_put_member_text(b, "name", s->name);
	put_state(b, without_secrets(call, s, status), -1, of_connector);
	connect_put_array(b, "tasks");
	for (int32_t i = 0; i < CONNECT_TASKS_MAX; i++) {
		if ((status = status_of(call, s->name, i)).state == NULL && i >= task_count(s))
			break;
		if (status.state == NULL || (i >= task_count(s) && s->task_count >= 0 && strcmp(status.state, "UNASSIGNED") == 0))
			continue;
		put_state(b, without_secrets(call, s, status), i, of_tasks);
	}
	connect_put_char(b, ']');
	put_type(b, &s->props);
	connect_put_char(b, '}');
}

int
connect_rest_status(struct connect_call *call)
{
	put_status(call, &call->stored, NO_RESTART, NO_RESTART);
	return 200;
}

/* -1: the path's second variable is not a task number. */
static int32_t
task_number(const struct connect_call *call)
{
	int64_t n;

	return rk_str_int(rk_str_of(call->item), &n) && n >= 0 && n < CONNECT_TASKS_MAX ? (int32_t)n : -1;
}

int
connect_rest_task_status(struct connect_call *call)
{
	int32_t task = task_number(call);
	struct connect_status s = status_of(call, call->name, task);

	if (call->item[strspn(call->item, "-0123456789")] != '\0')
		return connect_call_fail(call, 404, "HTTP 404 Not Found");
	if (task < 0 || s.state == NULL || call->stored.version < 0)
		return connect_call_fail(call, 404, "No status found for task %s-%s", call->name, call->item);
	put_state(&call->out, without_secrets(call, &call->stored, s), task, NO_RESTART);
	return 200;
}

/* --- reading configs */

int
connect_rest_list(struct connect_call *call)
{
	struct connect_list names = connect_stored_names(call->worker, call->arena);
	bool status = connect_call_has(call, "expand=status"), info = connect_call_has(call, "expand=info");
	bool expands = strstr(call->exchange->query, "expand=") != NULL;
	struct connect_buffer *b = &call->out;
	struct connect_stored s;

	connect_put_char(b, expands ? '{' : '[');
	for (uint32_t i = 0; i < names.count; i++) {
		connect_put_member_text(b, NULL, names.at[i]);
		if (!expands)
			continue;
		connect_stored_read(call->worker, call->arena, names.at[i], &s);
		connect_put_text(b, ":{");
		if (status) {
			connect_put_member(b, "status");
			put_status(call, &s, NO_RESTART, NO_RESTART);
		}
		if (info) {
			connect_put_member(b, "info");
			put_info(b, s.name, &s.props, task_count(&s));
		}
		connect_put_char(b, '}');
		cmd_props_free(&s.props);
	}
	connect_put_char(b, expands ? '}' : ']');
	return 200;
}

int
connect_rest_info(struct connect_call *call)
{
	put_info(&call->out, call->name, &call->stored.props, task_count(&call->stored));
	return 200;
}

int
connect_rest_config(struct connect_call *call)
{
	connect_put_props(&call->out, &call->stored.props);
	return 200;
}

int
connect_rest_tasks(struct connect_call *call)
{
	struct connect_buffer *b = &call->out;

	connect_put_char(b, '[');
	for (int32_t i = 0; i < task_count(&call->stored); i++) {
		struct cmd_props props = { 0 };
		if (b->len > 64 << 20)
			return connect_call_fail(call, 500, "The task configurations are larger than 64 MiB");
		connect_task_config(&props, &call->stored.props, i);
		connect_put_object(b, NULL);
		connect_put_member(b, "id");
		put_task_id(b, call->name, i);
		connect_put_member(b, "config");
		connect_put_props(b, &props);
		connect_put_char(b, '}');
		cmd_props_free(&props);
	}
	connect_put_char(b, ']');
	return 200;
}

/* --- writing configs */

static bool
is_same(const struct cmd_props *a, const struct cmd_props *b)
{
	bool same = a->count == b->count;

	for (uint32_t i = 0; same && i < a->count; i++)
		same = rk_str_is(rk_str_of(cmd_props_get(b, a->at[i].key)), a->at[i].value);
	return same;
}

/* Returns 0 if the config is valid. */
static int
validate(struct connect_call *call, struct cmd_props *props)
{
	const char *given = cmd_props_get(props, "name");
	struct connect_connector c;

	if (given != NULL && strcmp(given, call->name) != 0)
		return connect_call_fail(call, 400,
		    "Connector name configuration (%s) doesn't match connector name in the URL (%s)", given, call->name);
	cmd_props_set(props, "name", call->name);
	if (props->count > CONNECT_KEYS_MAX)
		return connect_call_fail(call, 400, "The connector configuration has more than %d keys", CONNECT_KEYS_MAX);
	connect_connector_open(&c, call->worker->settings, props);
	connect_probe_run(&(struct connect_probe){ .connector = &c });
	int status = c.problems.count == 0 ? 0
	                                   : connect_call_fail(call, 400,
	                                       "%s\nYou can also find the above list of errors at the endpoint "
	                                       "`/connector-plugins/{connectorType}/config/validate`",
	                                       connect_connector_report(&c));
	connect_connector_close(&c);
	return status;
}

static const char *
location_of(struct connect_call *call)
{
	struct connect_buffer b = { 0 };

	connect_put_format(&b, "%s://%s/connectors/", call->exchange->is_tls ? "https" : "http",
	    call->exchange->host != NULL ? call->exchange->host : call->worker->id);
	for (const char *p = call->name; *p != '\0'; p++)
		connect_put_format(&b,
		    strchr(RK_ALNUM "-._~", *p) ? "%c" : "%%%02X",
		    (uint8_t)*p);
	return connect_buffer_finish(&b, call->arena).at;
}

/* Stores the config after the records that entries has already, and frees the properties. */
static int
store(struct connect_call *call, struct cmd_props *props, struct connect_entries entries)
{
	bool is_new = call->stored.version < 0;
	int status = validate(call, props);

	if (status == 0) {
		if (is_new || !is_same(props, &call->stored.props))
			connect_entries_add_config(&entries, call->arena, call->name, props);
		put_info(&call->out, call->name, props, is_new ? 0 : task_count(&call->stored));
		status = connect_call_write(call, entries, is_new ? 201 : 200);
	}
	if (status == 201)
		connect_call_header(call, "Location", location_of(call));
	cmd_props_free(props);
	return status;
}

static int
store_json(struct connect_call *call, const struct rk_json *config, struct connect_entries entries)
{
	struct cmd_props props = { 0 };

	if (connect_props_from_json(&props, config, &call->error))
		return store(call, &props, entries);
	cmd_props_free(&props);
	return connect_call_fail(call, 400, "%s", call->error.text);
}

int
connect_rest_create(struct connect_call *call)
{
	static const char *members[] = { "name", "config", "initial_state" }, *states[] = { "RUNNING", "PAUSED", "STOPPED" };
	struct rk_str name = rk_json_text(call->body, "name"), state = rk_json_text(call->body, "initial_state");
	struct connect_entries entries = { 0 };
	int32_t target = state.len < 0 ? CONNECT_STARTED : -1;

	for (const struct rk_json *m = call->body->kind == RK_JSON_OBJECT ? call->body->first : NULL; m != NULL; m = m->next)
		if (connect_list_find((struct connect_list){ members, rk_countof(members) }, m->name) < 0)
			return connect_call_fail(call, 400,
			    "Unrecognized field \"%.200s\": the fields are name, config and initial_state", m->name.at);
	for (int32_t i = 0; i < 3 && state.len >= 0; i++)
		target = strcasecmp(state.at, states[i]) == 0 ? i : target;
	if (target < 0)
		return connect_call_fail(call, 400, "The initial_state must be RUNNING, PAUSED or STOPPED");
	call->name = connect_copy(call->arena, name.len < 0 ? rk_lit("") : rk_str_trim(name));
	if (connect_stored_read(call->worker, call->arena, call->name, &call->stored))
		return connect_call_fail(call, 409, "Connector %s already exists", call->name);
	if (target != CONNECT_STARTED || call->stored.target != CONNECT_STARTED)
		connect_entries_add_target(&entries, call->arena, call->name, (enum connect_target)target);
	return store_json(call, rk_json_get(call->body, "config"), entries);
}

int
connect_rest_put_config(struct connect_call *call)
{
	return store_json(call, call->body, (struct connect_entries){ 0 });
}

int
connect_rest_patch_config(struct connect_call *call)
{
	struct rk_json changes = *call->body, **last = &changes.first;
	struct cmd_props props = { 0 };

	if (changes.kind != RK_JSON_OBJECT || changes.count > CONNECT_KEYS_MAX)
		return connect_call_fail(call, 400, "The patch must be a JSON object with at most %d keys", CONNECT_KEYS_MAX);
	for (const struct rk_json *m = call->body->first; m != NULL; m = m->next)
		if (m->kind != RK_JSON_NULL) {
			*last = memcpy(connect_new(call->arena, struct rk_json), m, sizeof *m);
			last = &(*last)->next;
		}
	*last = NULL;
	for (const struct cmd_prop *p = call->stored.props.at; p < call->stored.props.at + call->stored.props.count; p++)
		if (!connect_json_is(rk_json_get(call->body, p->key), RK_JSON_NULL))
			cmd_props_set(&props, p->key, p->value);
	if (connect_props_from_json(&props, &changes, &call->error))
		return store(call, &props, (struct connect_entries){ 0 });
	cmd_props_free(&props);
	return connect_call_fail(call, 400, "%s", call->error.text);
}

/* --- topics */

/* The status records of the connector's topics. */
static struct connect_entries
topic_entries(struct connect_call *call)
{
	struct connect_entries all = connect_table_scan(call->worker->runtime.statuses, call->arena, "status-topic-");
	uint32_t count = all.count;

	all.count = 0;
	for (uint32_t i = 0; i < count; i++) {
		const char *name = rk_after_prefix(strchr(all.at[i].key.at, ':'), ":connector-");
		if (name != NULL && strcmp(name, call->name) == 0)
			all.at[all.count++] = (struct connect_entry){ all.at[i].key, RK_STR_NULL, 0 };
	}
	return all;
}

int
connect_rest_topics(struct connect_call *call)
{
	struct connect_entries all = topic_entries(call);

	if (!call->worker->settings->tracks_topics)
		return connect_call_fail(call, 403, "Topic tracking is disabled.");
	connect_put_char(&call->out, '{');
	connect_put_object(&call->out, call->name);
	connect_put_array(&call->out, "topics");
	for (uint32_t i = 0; i < all.count; i++) {
		const char *topic = all.at[i].key.at + strlen("status-topic-");
		connect_put_member_str(&call->out, NULL, (struct rk_str){ topic, (int32_t)strcspn(topic, ":") });
	}
	connect_put_text(&call->out, "]}}");
	return 200;
}

static bool
forget_topics(struct connect_call *call)
{
	return connect_table_put(call->worker->runtime.statuses, topic_entries(call), CONNECT_ADMIN_TIMEOUT_MS, &call->error);
}

int
connect_rest_reset_topics(struct connect_call *call)
{
	struct connect_config config = connect_settings_config(call->worker->settings, call->arena);

	if (!call->worker->settings->tracks_topics || !connect_config_true(&config, "topic.tracking.allow.reset"))
		return connect_call_fail(call, 403,
		    call->worker->settings->tracks_topics ? "Topic tracking reset is disabled."
		                                          : "Topic tracking is disabled.");
	return forget_topics(call) ? 202 : connect_call_fail(call, 500, "%s", call->error.text);
}

/* --- life cycle */

int
connect_rest_delete(struct connect_call *call)
{
	struct connect_entries entries = { 0 };

	connect_entries_add(&entries, call->arena, connect_print(call->arena, "connector-%s", call->name), NULL);
	connect_entries_add(&entries, call->arena, connect_print(call->arena, "target-state-%s", call->name), NULL);
	int status = connect_call_write(call, entries, 204);
	if (status == 204 && !forget_topics(call))
		rk_say(RK_WARN, "Cannot forget the topics of the deleted connector %s: %s", call->name, call->error.text);
	return status;
}

static int
set_target(struct connect_call *call, enum connect_target target, int status)
{
	struct connect_entries entries = { 0 };

	connect_entries_add_target(&entries, call->arena, call->name, target);
	return connect_call_write(call, entries, status);
}

int
connect_rest_pause(struct connect_call *call)
{
	return set_target(call, CONNECT_PAUSED, 202);
}

int
connect_rest_resume(struct connect_call *call)
{
	return set_target(call, CONNECT_STARTED, 202);
}

int
connect_rest_stop(struct connect_call *call)
{
	return set_target(call, CONNECT_STOPPED, 204);
}

int
connect_rest_restart(struct connect_call *call)
{
	bool tasks = connect_call_has(call, "includeTasks=true"), only_failed = connect_call_has(call, "onlyFailed=true");
	enum restart restart = only_failed ? RESTART_FAILED : RESTART_ALL;
	struct connect_entries entries = { 0 };
	struct connect_buffer b = { 0 };

	connect_put_object(&b, NULL);
	connect_put_member_bool(&b, "include-tasks", tasks);
	connect_put_member_bool(&b, "only-failed", only_failed);
	connect_put_char(&b, '}');
	connect_entries_add(&entries, call->arena, connect_print(call->arena, "restart-connector-%s", call->name), &b);
	if (tasks || only_failed)
		put_status(call, &call->stored, restart, tasks ? restart : NO_RESTART);
	return connect_call_write(call, entries, tasks || only_failed ? 202 : 204);
}

int
connect_rest_restart_task(struct connect_call *call)
{
	struct connect_entry entry = { rk_arena_print(call->arena, "restart-task-%s-%d", call->name, task_number(call)),
		rk_lit("{}"), 0 };

	if (task_number(call) < 0 || task_number(call) >= task_count(&call->stored))
		return connect_call_fail(call, 404, "Unknown task: %s-%s", call->name, call->item);
	return connect_call_write(call, (struct connect_entries){ &entry, 1 }, 204);
}
