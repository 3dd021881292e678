/* herder.c - see herder.h and worker.h. */
#include "src/connect/worker/herder.h"
#include "base/formats/escape.h"

enum { RETRY_MS = 300, WATCH_MS = 20000, SETTLE_MS = 1000, LEAVE_MS = 2000, PASS_MS = 30000 };

/* --- the view of the config table */

/* A config that was valid is not validated again, so a provider's file that is briefly missing stops no task. */
static void
validate(struct connect_herder *h, struct connect_known *k, const struct connect_known *previous)
{
	struct connect_connector c;

	if (previous != NULL && previous->stored.version == k->stored.version && previous->problem == NULL) {
		k->tasks_max = previous->tasks_max;
		return;
	}
	if (connect_connector_open(&c, h->worker->settings, &k->stored.props))
		k->tasks_max = c.task_count;
	else
		k->problem = connect_print(&h->view, "%s", connect_connector_report(&c));
	connect_connector_close(&c);
}

static void
add_known(struct connect_herder *h, const char *name, const struct connect_known *previous)
{
	struct connect_worker *w = h->worker;
	struct connect_known k = { .is_fenced = true };
	int64_t fenced_version = -1;

	if (!connect_stored_read(w, &h->view, name, &k.stored) || rk_set_seen(&h->by_name, rk_str_of(name), 0)) {
		cmd_props_free(&k.stored.props);
		return;
	}
	validate(h, &k, previous);
	k.plugin = connect_connector_plugin(&k.stored.props);
	k.task_count = k.stored.target == CONNECT_STOPPED ? 0 : k.tasks_max;
	bool is_source = k.plugin != NULL && k.plugin->kind == CONNECT_SOURCE;
	if (w->settings->exactly_once && is_source && k.stored.target != CONNECT_STOPPED) {
		const char *key = connect_print(&h->arena, "tasks-fencing-%s", name);
		connect_json_int(connect_stored_json(w->configs, &h->arena, key, NULL), "config-offset", &fenced_version);
		k.is_fenced = fenced_version == k.stored.version;
	}
	connect_append(&h->view, h->connectors, h->count) = k;
	for (int32_t i = 0; i < k.task_count; i++) {
		struct rk_str id = rk_arena_print(&h->view, "%s-%d", name, i);
		connect_append(&h->view, h->wanted.at, h->wanted.count) = id.at;
		h->wanted_hash += rk_hash(id.at, (size_t)id.len, 0);
	}
}

static void
refresh_view(struct connect_herder *h)
{
	int64_t position = connect_table_position(h->worker->configs);
	struct connect_error e;

	if (position == h->position)
		return;
	struct connect_entries levels = connect_table_scan(h->worker->configs, &h->arena, "logger-cluster-");
	for (uint32_t i = 0; h->position >= 0 && i < levels.count; i++)
		if (levels.at[i].offset >= h->position)
			connect_logger_set(rk_json_text(connect_json_parse(&h->arena, levels.at[i].value, &e), "level"), true);
	while (h->count > 0)
		cmd_props_free(&h->connectors[--h->count].stored.props);
	struct rk_arena old_view = h->view;
	const struct rk_set old_names = h->by_name;
	const struct connect_known *old = h->connectors;
	h->view = CONNECT_ARENA;
	h->connectors = NULL;
	h->position = position;
	h->wanted = (struct connect_list){ 0 };
	h->wanted_hash = 0;
	struct connect_list names = connect_stored_names(h->worker, &h->view);
	h->by_name = rk_set_make(&h->view, names.count);
	for (uint32_t i = 0; i < names.count; i++) {
		const struct rk_set_entry *entry = old == NULL ? NULL : rk_set_find(&old_names, rk_str_of(names.at[i]), 0);
		add_known(h, names.at[i], entry == NULL ? NULL : &old[entry->index]);
	}
	rk_arena_free(&old_view);
}

static bool
is_current(struct connect_runtime *runtime, const char *name, int64_t version, struct connect_error *e)
{
	struct connect_worker *w = (struct connect_worker *)runtime;
	struct rk_arena a = CONNECT_ARENA;
	struct connect_stored s = { 0 };
	bool good = connect_table_sync(w->configs, CONNECT_ADMIN_TIMEOUT_MS, e)
	    && ((connect_stored_read(w, &a, name, &s) && s.version == version && s.target == CONNECT_STARTED)
	        || connect_retry(e, "The connector has changed"));

	cmd_props_free(&s.props);
	rk_arena_free(&a);
	return good;
}

/* --- passes */

static bool
wanted_tasks(void *arg, struct rk_arena *a, struct connect_list *tasks, struct connect_error *e)
{
	struct connect_herder *h = arg;

	if (!connect_table_sync(h->worker->configs, CONNECT_ADMIN_TIMEOUT_MS, e))
		return false;
	refresh_view(h);
	h->joined_hash = h->wanted_hash;
	*tasks = (struct connect_list){ 0 };
	for (uint32_t i = 0; i < h->wanted.count; i++)
		connect_append(a, tasks->at, tasks->count) = connect_print(a, "%s", h->wanted.at[i]);
	return true;
}

/* After a failure the worker keeps the tasks that it holds, and starts no others. */
static bool
rebalance(struct connect_herder *h)
{
	struct connect_list held = connect_slots_ids(h);
	struct connect_round round = { &h->assignment, .wanted = wanted_tasks, .arg = h };

	rk_arena_reset(&h->assignment);
	for (uint32_t i = 0; i < held.count; i++)
		connect_append(&h->assignment, round.held.at, round.held.count) = connect_print(&h->assignment, "%s", held.at[i]);
	h->assigned = round.held;
	h->joined_hash = h->wanted_hash;
	h->worker->is_leader = false;
	if (!connect_group_join(&h->group, &round, &h->error))
		return false;
	h->assigned = round.assigned;
	h->live = round.live;
	h->worker->is_leader = round.is_leader;
	for (uint32_t i = 0; i < round.held.count; i++)
		if (connect_list_find(round.assigned, rk_str_of(round.held.at[i])) < 0)
			h->group.must_rejoin = true; /* once it has stopped */
	rk_say(RK_INFO, "Joined generation %d of the group %s%s, with %u tasks.", h->group.generation,
	    h->worker->settings->group_id, round.is_leader ? " as its leader" : "", round.assigned.count);
	h->next_pass_ms = 0;
	return connect_table_sync(h->worker->configs, CONNECT_ADMIN_TIMEOUT_MS, &h->error);
}

static bool
write_statuses(struct connect_herder *h)
{
	struct connect_entries rest = h->statuses;

	for (uint32_t n; rest.count > 0; rest.at += n, rest.count -= n) {
		n = (uint32_t)rk_min(rest.count, 100);
		if (!connect_table_put(h->worker->runtime.statuses, (struct connect_entries){ rest.at, n },
		        CONNECT_ADMIN_TIMEOUT_MS, &h->error))
			return false;
	}
	return true;
}

static bool
pass(struct connect_herder *h)
{
	struct connect_worker *w = h->worker;
	bool is_distributed = w->settings->is_distributed, has_lease = host_clock_ms() < w->runtime.lease_until_ms,
	     good = true;

	rk_arena_reset(&h->arena);
	h->statuses = (struct connect_entries){ 0 };
	h->next_pass_ms = host_clock_ms() + PASS_MS;
	if (has_lease && !w->is_stopping)
		good = connect_table_sync(w->runtime.statuses, CONNECT_ADMIN_TIMEOUT_MS, &h->error);
	refresh_view(h);
	has_lease &= host_clock_ms() < w->runtime.lease_until_ms; /* the sync may have taken long */
	if (!is_distributed)
		h->assigned = h->wanted;
	if (!has_lease && !rk_list_empty(&w->slots) && !connect_slots_are_stopping(h))
		rk_say(RK_WARN,
		    "Stopping all tasks, because the group has not confirmed this worker within session.timeout.ms or "
		    "rebalance.timeout.ms.");
	if (has_lease && w->is_leader && !w->is_stopping)
		good &= connect_herder_lead(h);
	connect_slots_update(h, has_lease);
	good &= write_statuses(h);
	if (connect_table_position(w->configs) != h->position)
		h->next_pass_ms = 0;
	else if (is_distributed && !w->is_stopping && !connect_slots_are_stopping(h)
	    && (h->group.must_rejoin || !has_lease || h->joined_hash != h->wanted_hash))
		return rebalance(h);
	host_monitor_enter(w->monitor);
	w->handled_position = h->next_pass_ms == 0 || connect_slots_are_stopping(h) ? w->handled_position : h->position;
	host_monitor_notify(w->monitor);
	host_monitor_leave(w->monitor);
	return good;
}

/* --- life cycle */

static void
watch_configs(void *arg)
{
	struct connect_worker *w = arg;
	struct connect_admin admin;
	struct connect_error e;

	connect_admin_init(&admin, &w->settings->props);
	for (int64_t seen = -1;;) {
		bool awaited = connect_table_await(w->configs, &admin, WATCH_MS, &e);
		if (!connect_table_sync(w->configs, CONNECT_ADMIN_TIMEOUT_MS, &e) || !awaited)
			host_sleep_ms(RETRY_MS);
		if (seen != connect_table_position(w->configs)) {
			seen = connect_table_position(w->configs);
			host_event_set(w->runtime.wakeup);
		}
	}
}

/* Compaction removes a tombstone after delete.retention.ms. A worker that missed it would keep the deleted offset. */
static void
follow_offsets(void *arg)
{
	enum { INTERVAL_MIN_MS = 1000, INTERVAL_MAX_MS = 300000 };
	struct connect_worker *w = arg;
	struct connect_config config = connect_settings_config(w->settings, NULL);
	int64_t interval_ms = connect_config_int(&config, "metadata.max.age.ms");
	struct connect_error e;

	for (;;) {
		host_sleep_ms(rk_min(rk_max(interval_ms, INTERVAL_MIN_MS), INTERVAL_MAX_MS));
		if (!connect_table_sync(w->runtime.offsets, CONNECT_ADMIN_TIMEOUT_MS, &e))
			rk_say(RK_WARN, "%s", e.text);
	}
}

static bool
prepare_topic(struct connect_herder *h, struct connect_admin *admin, const char *store)
{
	struct rk_arena *a = &h->arena;
	struct connect_config config = connect_settings_config(h->worker->settings, a);
	struct cmd_props given = { 0 }, configs = { 0 };
	struct connect_topic topic = { connect_config_text(&config, connect_print(a, "%s.storage.topic", store)),
		store[0] == 'c' ? 1 : (int32_t)connect_config_int(&config, connect_print(a, "%s.storage.partitions", store)),
		(int32_t)connect_config_int(&config, connect_print(a, "%s.storage.replication.factor", store)), .configs = &configs };

	connect_props_take(&given, config.props, connect_print(a, "%s.storage.", store));
	for (uint32_t i = 0; i < given.count; i++)
		if (connect_list_find(connect_split(a, "topic,partitions,replication.factor,file.filename", ','),
		        rk_str_of(given.at[i].key))
		    < 0)
			cmd_props_set(&configs, given.at[i].key, given.at[i].value);
	cmd_props_set(&configs, "cleanup.policy", "compact");
	bool good = connect_admin_create(admin, &topic, &h->error)
	    && connect_admin_check_compacted(admin, topic.name, &h->error);
	if (!good && !h->error.retriable)
		connect_wrap(&h->error, "Check %s.storage.topic and %s.storage.replication.factor", store, store);
	cmd_props_free(&given);
	cmd_props_free(&configs);
	return good;
}

/* The group comes first, so that nothing is written next to Java workers. */
static bool
connect_to_kafka(struct connect_herder *h)
{
	struct connect_worker *w = h->worker;
	struct connect_admin admin;

	connect_admin_init(&admin, &w->settings->props);
	bool good = connect_admin_cluster_id(&admin, w->cluster_id, &h->error)
	    && (!w->settings->is_distributed
	        || (connect_group_introduce(&h->group, &h->error) && prepare_topic(h, &admin, "config")
	            && prepare_topic(h, &admin, "offset") && prepare_topic(h, &admin, "status")
	            && connect_table_sync(w->configs, CONNECT_ADMIN_TIMEOUT_MS, &h->error)));
	connect_admin_free(&admin);
	rk_arena_reset(&h->arena);
	connect_table_keep_order(w->configs);
	return good
	    && (connect_table_partitions(w->configs) == 1
	        || connect_fail(&h->error,
	            "The config topic must have one partition. If it was given more, copy the records of partition 0 to a new "
	            "compacted topic, and name that in config.storage.topic"));
}

static bool
start_up(struct connect_herder *h)
{
	struct connect_worker *w = h->worker;

	if (w->settings->is_distributed && !connect_group_init(&h->group, w))
		return connect_fail(&h->error, "Cannot start a thread: %s", strerror(errno));
	while (!connect_to_kafka(h)) {
		if (!h->error.retriable || w->is_stopping)
			return false;
		rk_say(RK_WARN, "The worker cannot start yet; retrying: %s", h->error.text);
	}
	if (w->settings->is_distributed
	    && (!host_thread_spawn("configs", watch_configs, w) || !host_thread_spawn("offsets", follow_offsets, w)))
		return connect_fail(&h->error, "Cannot start a thread: %s", strerror(errno));
	w->is_ready = true;
	rk_say(RK_INFO, "The %s worker %s is ready.", w->settings->is_distributed ? "distributed" : "standalone", w->id);
	host_process_ready();
	return true;
}

static void
run(void *arg)
{
	struct connect_worker *w = arg;
	struct connect_herder *h = rk_new(struct connect_herder);
	struct rk_say_limit limit = { 0 };

	h->worker = w;
	h->position = -1;
	rk_list_init(&h->fencings);
	h->view = h->assignment = h->arena = CONNECT_ARENA;
	bool can_run = start_up(h);
	while (can_run && !(w->is_stopping && rk_list_empty(&w->slots))) {
		host_event_clear(w->runtime.wakeup);
		if (!pass(h)) {
			/* Java workers may have taken the group while this one was out of it. */
			can_run = h->error.retriable || w->is_leader || !h->group.must_rejoin || !rk_list_empty(&w->slots);
			rk_say_limited(&limit, host_clock_ms(), RK_WARN, "%s", h->error.text);
			h->next_pass_ms = host_clock_ms() + (h->error.retriable ? RETRY_MS : WATCH_MS);
		}
		int64_t lease_ms = w->runtime.lease_until_ms;
		if (!w->is_stopping || !rk_list_empty(&w->slots))
			host_fd_wait(&(struct host_watch){ w->runtime.wakeup, .in = true }, 1,
			    lease_ms > host_clock_ms() ? rk_min(h->next_pass_ms, lease_ms)
			                               : rk_min(h->next_pass_ms, host_clock_ms() + RETRY_MS));
	}
	if (!can_run && !w->is_stopping) {
		rk_say(RK_ERROR, "%s", h->error.text);
		w->quit(w->quit_arg, 1);
	}
	if (h->group.worker != NULL)
		connect_group_leave(&h->group);
	host_monitor_enter(w->monitor);
	w->has_stopped = true;
	host_monitor_notify(w->monitor);
	host_monitor_leave(w->monitor);
}

bool
connect_worker_init(struct connect_worker *w, struct connect_error *e)
{
	const struct connect_settings *s = w->settings;
	struct connect_table **tables[] = { &w->configs, &w->runtime.statuses, &w->runtime.offsets };
	static const char *const keys[] = { "config.storage.topic", "status.storage.topic", "offset.storage.topic" };
	struct rk_arena a = CONNECT_ARENA;
	struct connect_config config = connect_settings_config(s, &a);

	w->runtime = (struct connect_runtime){ .settings = s, .lease_until_ms = s->is_distributed ? 0 : INT64_MAX,
		.wakeup = host_event_new(), .is_current = is_current };
	w->monitor = host_monitor_new();
	w->is_leader = !s->is_distributed;
	rk_list_init(&w->slots);
	for (uint32_t i = 0; i < rk_countof(tables); i++)
		*tables[i] = s->is_distributed ? connect_table_in_topic(&s->props, connect_config_text(&config, keys[i]))
		    : tables[i] != &w->runtime.offsets
		    ? connect_table_in_memory()
		    : connect_table_in_file(connect_config_text(&config, "offset.storage.file.filename"), e);
	connect_table_ignore(w->configs, "task-"); /* only Java reads the task configs, and nothing deletes them */
	rk_arena_free(&a);
	return w->runtime.offsets != NULL;
}

bool
connect_worker_start(struct connect_worker *w)
{
	return host_thread_spawn("herder", run, w);
}

void
connect_worker_stop(struct connect_worker *w)
{
	int64_t until_ms = host_clock_ms() + (w->is_ready ? w->settings->shutdown_timeout_ms + LEAVE_MS : RETRY_MS);

	w->is_stopping = true;
	host_event_set(w->runtime.wakeup);
	host_monitor_enter(w->monitor);
	rk_list_each(&w->slots, link) /* the herder may be waiting for a rebalance */
		if (rk_of(link, struct connect_slot, link)->task != NULL)
			connect_task_stop(rk_of(link, struct connect_slot, link)->task);
	while (!w->has_stopped && host_monitor_wait(w->monitor, until_ms))
		;
	host_monitor_leave(w->monitor);
}

void
connect_worker_settle(struct connect_worker *w)
{
	int64_t position = connect_table_position(w->configs), until_ms = host_clock_ms() + SETTLE_MS;

	host_event_set(w->runtime.wakeup);
	host_monitor_enter(w->monitor);
	while (w->handled_position < position && host_monitor_wait(w->monitor, until_ms))
		;
	host_monitor_leave(w->monitor);
}
