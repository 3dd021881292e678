/* records.c - the records of the config and status topics, in Java's formats; see worker.h. */
#include "src/connect/worker/worker.h"

static const char *const target_names[] = { "STARTED", "PAUSED", "STOPPED" };

/* --- reading */

const struct rk_json *
connect_stored_json(struct connect_table *table, struct rk_arena *a, const char *key, int64_t *offset)
{
	struct connect_entry entry = connect_table_get(table, a, rk_str_of(key));
	struct connect_error e;

	if (offset != NULL)
		*offset = entry.offset;
	return entry.value.len < 0 ? NULL : connect_json_parse(a, entry.value, &e);
}

bool
connect_stored_read(struct connect_worker *w, struct rk_arena *a, const char *name, struct connect_stored *s)
{
	struct connect_error e;
	int64_t commit_offset, count;

	*s = (struct connect_stored){ .name = name, .task_count = -1 };
	const struct rk_json *config = connect_stored_json(w->configs, a, connect_print(a, "connector-%s", name), &s->version);
	const struct rk_json *target = connect_stored_json(w->configs, a, connect_print(a, "target-state-%s", name), NULL);
	const struct rk_json *commit = connect_stored_json(w->configs, a, connect_print(a, "commit-%s", name), &commit_offset);
	struct rk_str state = rk_json_text(target, rk_json_get(target, "state.v2") != NULL ? "state.v2" : "state");
	/* A config that cannot be read counts as empty, so the connector fails instead of running with a part of it. */
	if (config != NULL && !connect_props_from_json(&s->props, rk_json_get(config, "properties"), &e))
		cmd_props_free(&s->props);
	s->target = rk_str_is(state, "STOPPED") ? CONNECT_STOPPED
	    : rk_str_is(state, "PAUSED")        ? CONNECT_PAUSED
	                                        : CONNECT_STARTED;
	if (commit_offset > s->version && connect_json_int(commit, "tasks", &count) && count >= 0)
		s->task_count = (int32_t)rk_min(count, CONNECT_TASKS_MAX);
	return s->version >= 0;
}

struct connect_list
connect_stored_names(struct connect_worker *w, struct rk_arena *a)
{
	struct connect_entries all = connect_table_scan(w->configs, a, "connector-");
	struct connect_list names = { connect_alloc(a, all.count, sizeof *names.at), all.count };

	for (uint32_t i = 0; i < all.count; i++)
		names.at[i] = all.at[i].key.at + strlen("connector-");
	return names;
}

/* --- configs */

void
connect_entries_add(struct connect_entries *all, struct rk_arena *a, const char *key, struct connect_buffer *value)
{
	struct connect_entry e = { rk_str_of(key), value == NULL ? RK_STR_NULL : connect_buffer_finish(value, a), 0 };

	connect_append(a, all->at, all->count) = e;
}

static void
add_properties(struct connect_entries *all, struct rk_arena *a, const char *key, const struct cmd_props *props)
{
	struct connect_buffer b = { 0 };

	connect_put_object(&b, NULL);
	connect_put_member(&b, "properties");
	connect_put_props(&b, props);
	connect_put_char(&b, '}');
	connect_entries_add(all, a, key, &b);
}

void
connect_entries_add_config(struct connect_entries *all, struct rk_arena *a, const char *name,
    const struct cmd_props *props)
{
	add_properties(all, a, connect_print(a, "connector-%s", name), props);
}

void
connect_entries_add_target(struct connect_entries *all, struct rk_arena *a, const char *name,
    enum connect_target target)
{
	struct connect_buffer b = { 0 };

	connect_put_object(&b, NULL);
	connect_put_member_text(&b, "state", target_names[target == CONNECT_STOPPED ? CONNECT_PAUSED : target]);
	connect_put_member_text(&b, "state.v2", target_names[target]);
	connect_put_char(&b, '}');
	connect_entries_add(all, a, connect_print(a, "target-state-%s", name), &b);
}

void
connect_task_config(struct cmd_props *to, const struct cmd_props *connector, int32_t index)
{
	const struct connect_plugin *plugin = connect_connector_plugin(connector);
	const char *task_class = plugin == NULL ? NULL : ((const struct connect_connector_ops *)plugin->ops)->task_class;
	char number[16];

	connect_props_take(to, connector, "");
	if (task_class != NULL)
		cmd_props_set(to, "task.class", task_class);
	snprintf(number, sizeof number, "%d", index);
	if (connect_has_suffix(task_class, ".JdbcSinkConnectorTask"))
		cmd_props_set(to, "task.id", number);
}

bool
connect_store_tasks(struct connect_worker *w, const struct connect_stored *s, int32_t count, struct connect_error *e)
{
	bool good = true;

	for (int32_t i = 0; good && i <= count; i++) {
		struct rk_arena a = CONNECT_ARENA;
		struct connect_entries entries = { 0 };
		struct connect_buffer commit = { 0 };
		struct cmd_props props = { 0 };
		if (i < count) {
			connect_task_config(&props, &s->props, i);
			add_properties(&entries, &a, connect_print(&a, "task-%s-%d", s->name, i), &props);
		} else {
			connect_put_str(&commit, connect_json_of_int(&a, "tasks", count));
			connect_entries_add(&entries, &a, connect_print(&a, "commit-%s", s->name), &commit);
		}
		good = connect_table_put(w->configs, entries, CONNECT_ADMIN_TIMEOUT_MS, e);
		cmd_props_free(&props);
		rk_arena_free(&a);
	}
	return good;
}

bool
connect_fence_tasks(struct connect_worker *w, const struct connect_stored *s, struct connect_error *e)
{
	struct connect_connector c;
	struct connect_admin admin;
	int64_t count = 0;
	bool good = true;

	connect_connector_open(&c, w->settings, &s->props);
	c.name = s->name;
	connect_json_int(connect_stored_json(w->configs, &c.arena, connect_print(&c.arena, "tasks-fencing-%s", s->name),
	                     NULL),
	    "task-count", &count);
	connect_connector_admin(&c, "producer", &admin);
	for (int32_t i = 0; good && i < rk_min(count, CONNECT_TASKS_MAX); i++)
		good = connect_admin_fence(&admin, connect_connector_transactional_id(&c, i), e);
	connect_admin_free(&admin);
	connect_connector_close(&c);
	return good;
}

/* --- statuses */

const char *
connect_status_key(struct rk_arena *a, const char *name, int32_t task)
{
	return task < 0 ? connect_print(a, "status-connector-%s", name) : connect_print(a, "status-task-%s-%d", name, task);
}

struct connect_status
connect_status_read(struct connect_worker *w, struct rk_arena *a, const char *key)
{
	const struct rk_json *j = connect_stored_json(w->runtime.statuses, a, key, NULL);
	struct connect_status s = { rk_json_text(j, "state").at, rk_json_text(j, "trace").at, rk_json_text(j, "worker_id").at,
		rk_json_text(j, "version").at, 0 };

	connect_json_int(j, "generation", &s.generation);
	return s;
}

static bool
same_text(const char *a, const char *b)
{
	return rk_str_eq(rk_str_of(a), rk_str_of(b));
}

void
connect_entries_add_status(struct connect_entries *all, struct connect_worker *w, struct rk_arena *a, const char *key,
    struct connect_status s)
{
	struct connect_status old = connect_status_read(w, a, key);
	struct connect_buffer b = { 0 };

	if (same_text(old.state, s.state) && same_text(old.worker, s.worker) && same_text(old.version, s.version)
	    && same_text(old.trace, s.trace))
		return;
	connect_put_char(&b, '{');
	connect_put_member_text(&b, "state", s.state);
	connect_put_member_text(&b, "trace", s.trace);
	connect_put_member_text(&b, "worker_id", s.worker);
	connect_put_member_int(&b, "generation", s.generation);
	connect_put_member_text(&b, "version", s.version);
	connect_put_char(&b, '}');
	connect_entries_add(all, a, key, &b);
}
