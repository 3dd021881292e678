/* slots.c - the tasks that are assigned to this worker. */
#include "src/connect/worker/herder.h"

struct connect_known *
connect_herder_find(struct connect_herder *h, struct rk_str name)
{
	const struct rk_set_entry *entry = rk_set_find(&h->by_name, name, 0);

	return entry == NULL ? NULL : &h->connectors[entry->index];
}

void
connect_herder_add_status(struct connect_herder *h, const struct connect_known *c, int32_t task, const char *state,
    const char *trace)
{
	connect_entries_add_status(&h->statuses, h->worker, &h->arena, connect_status_key(&h->arena, c->stored.name, task),
	    (struct connect_status){ state, trace, h->worker->id, connect_plugin_version(c->plugin),
	        rk_max(h->group.generation, 0) });
}

struct connect_list
connect_slots_ids(struct connect_herder *h)
{
	struct connect_list ids = { 0 };

	rk_list_each(&h->worker->slots, link)
		connect_append(&h->arena, ids.at, ids.count) = rk_of(link, struct connect_slot, link)->id;
	return ids;
}

bool
connect_slots_are_stopping(struct connect_herder *h)
{
	rk_list_each(&h->worker->slots, link)
		if (rk_of(link, struct connect_slot, link)->abandon_ms != 0)
			return true;
	return false;
}

/* A config may be invalid only on this worker. Then the leader's task count applies, and an assigned task is started,
 * so that it fails with the reason and can be restarted. */
static bool
has_task(const struct connect_known *c, int32_t index)
{
	return c != NULL && c->stored.target != CONNECT_STOPPED
	    && index < (c->problem == NULL ? c->task_count : c->stored.task_count);
}

/* restart-task-N-0 is rookery's own record, which Java skips. Java forwards that request to the task's worker. */
static bool
is_restart_requested(struct connect_herder *h, struct connect_slot *s, bool has_failed)
{
	struct connect_table *configs = h->worker->configs;
	int64_t of_connector, of_task, since = s->seen_position;
	const struct rk_json *request = connect_stored_json(configs, &h->arena,
	    connect_print(&h->arena, "restart-connector-%s", s->connector), &of_connector);

	connect_stored_json(configs, &h->arena, connect_print(&h->arena, "restart-task-%s", s->id), &of_task);
	s->seen_position = rk_max(since, rk_max(of_connector, of_task) + 1);
	return of_task >= since
	    || (of_connector >= since && connect_json_true(request, "include-tasks")
	        && (has_failed || !connect_json_true(request, "only-failed")));
}

/* Stops the slot's task if it should not go on as it is. c is NULL if the slot is to be removed. */
static void
retire_task(struct connect_herder *h, struct connect_slot *s, const struct connect_known *c)
{
	enum connect_task_state state = connect_task_state(s->task, NULL);
	bool has_failed = state == CONNECT_TASK_FAILED, has_ended = has_failed || state == CONNECT_TASK_STOPPED;

	if (s->abandon_ms == 0
	    && (c == NULL || c->stored.version != s->task->version || state == CONNECT_TASK_STOPPED
	        || is_restart_requested(h, s, has_failed) || (c->stored.target != CONNECT_STARTED && !has_failed))) {
		s->abandon_ms = host_clock_ms() + h->worker->settings->shutdown_timeout_ms;
		s->task->is_pausing = c != NULL && c->stored.target == CONNECT_PAUSED;
		connect_task_stop(s->task);
	}
	if (s->abandon_ms == 0)
		return;
	if (!has_ended && host_clock_ms() < s->abandon_ms) {
		h->next_pass_ms = rk_min(h->next_pass_ms, s->abandon_ms);
		return;
	}
	if (!has_ended)
		rk_say(RK_WARN, "Task %s did not stop within task.shutdown.graceful.timeout.ms, and is cancelled.", s->id);
	connect_task_release(s->task);
	s->task = NULL;
	s->abandon_ms = 0;
}

/* A replication slot grows while no task reads it. c is NULL if this worker gives the task up. */
static void
update_observer(struct connect_herder *h, struct connect_slot *s, const struct connect_known *c)
{
	const struct connect_connector_ops *ops = c == NULL || c->plugin == NULL ? NULL : c->plugin->ops;
	bool is_wanted = ops != NULL && ops->measure_slot != NULL
	    && (s->task == NULL ? c->stored.target == CONNECT_PAUSED
	                        : connect_task_state(s->task, NULL) == CONNECT_TASK_FAILED);

	if (s->observer != NULL && (!is_wanted || s->observer->version != c->stored.version)) {
		connect_task_release(s->observer);
		s->observer = NULL;
	}
	if (s->observer == NULL && is_wanted)
		s->observer = connect_task_observe(&h->worker->runtime, s->connector, s->index, &c->stored.props, c->stored.version);
}

static void
run_slot(struct connect_herder *h, struct connect_slot *s, const struct connect_known *c)
{
	struct connect_error e;

	if (s->task == NULL && c->stored.target == CONNECT_STARTED && c->is_fenced) {
		s->seen_position = h->position;
		s->task = connect_task_start(&h->worker->runtime, s->connector, s->index, &c->stored.props, c->stored.version);
	}
	update_observer(h, s, c);
	if (s->task == NULL) {
		connect_herder_add_status(h, c, s->index, c->stored.target == CONNECT_PAUSED ? "PAUSED" : "UNASSIGNED", NULL);
	} else if (s->abandon_ms == 0) {
		enum connect_task_state state = connect_task_state(s->task, &e);
		connect_herder_add_status(h, c, s->index, state == CONNECT_TASK_FAILED ? "FAILED" : "RUNNING",
		    state == CONNECT_TASK_FAILED         ? e.text
		        : state == CONNECT_TASK_RETRYING ? connect_print(&h->arena, "Retrying: %s", e.text)
		                                         : NULL);
	}
}

static void
remove_slot(struct connect_herder *h, struct connect_slot *s, bool has_lease)
{
	const struct connect_known *c = connect_herder_find(h, rk_str_of(s->connector));

	if (has_lease && has_task(c, s->index))
		connect_herder_add_status(h, c, s->index, "UNASSIGNED", NULL);
	else if (has_lease)
		connect_entries_add(&h->statuses, &h->arena, connect_status_key(&h->arena, s->connector, s->index), NULL);
	update_observer(h, s, NULL);
	rk_list_del(&s->link);
	rk_mem_put(s->connector);
	rk_mem_put(s->id);
	rk_mem_put(s);
}

/* Names may contain hyphens, so the task's number is at the end. */
static void
add_slot(struct connect_herder *h, const char *id)
{
	const char *hyphen = strrchr(id, '-');
	const struct connect_known *c =
	    hyphen == NULL ? NULL : connect_herder_find(h, (struct rk_str){ id, (int32_t)(hyphen - id) });

	if (c == NULL || !has_task(c, atoi(hyphen + 1)))
		return;
	struct connect_slot *s = rk_new(struct connect_slot);
	*s = (struct connect_slot){ .connector = rk_mem_str(id, (size_t)(hyphen - id)), .id = rk_mem_str(id, strlen(id)),
		.index = atoi(hyphen + 1) };
	rk_list_add(&h->worker->slots, &s->link);
	run_slot(h, s, c);
}

void
connect_slots_update(struct connect_herder *h, bool has_lease)
{
	struct connect_worker *w = h->worker;
	struct connect_list ids = has_lease && !w->is_stopping ? h->assigned : (struct connect_list){ 0 };
	struct rk_set assigned = rk_set_make(&h->arena, ids.count);

	for (uint32_t i = 0; i < ids.count; i++)
		rk_set_add(&assigned, rk_str_of(ids.at[i]), 0);
	host_monitor_enter(w->monitor);
	rk_list_each_safe(&w->slots, link, next) {
		struct connect_slot *s = rk_of(link, struct connect_slot, link);
		struct rk_set_entry *entry = rk_set_find(&assigned, rk_str_of(s->id), 0);
		const struct connect_known *c = connect_herder_find(h, rk_str_of(s->connector));
		c = entry != NULL && has_task(c, s->index) ? c : NULL;
		if (entry != NULL)
			entry->value = true; /* it has a slot */
		if (s->task != NULL)
			retire_task(h, s, c);
		if (c != NULL)
			run_slot(h, s, c);
		else if (s->task == NULL)
			remove_slot(h, s, has_lease);
	}
	for (uint32_t i = 0; i < ids.count; i++)
		if (!rk_set_find(&assigned, rk_str_of(ids.at[i]), 0)->value)
			add_slot(h, ids.at[i]);
	host_monitor_leave(w->monitor);
}
