/* runner.c - a task's thread, its states and its retries. */
#include "src/connect/task/runner.h"

enum { BACKOFF_MIN_MS = 300, BACKOFF_MAX_MS = 10000, TRACK_AGAIN_MS = 10000, TRACK_BATCH_MS = 200,
    OWNER_CHECK_MS = 200 };

static void
set_state(struct connect_task *t, enum connect_task_state state, const struct connect_error *e)
{
	host_monitor_enter(t->monitor);
	bool changed = t->state != state || (e != NULL && strcmp(e->text, t->error.text) != 0);
	t->state = state;
	if (e != NULL)
		t->error = *e;
	host_monitor_leave(t->monitor);
	if (changed)
		host_event_set(t->runtime->wakeup);
}

enum connect_task_state
connect_task_state(struct connect_task *t, struct connect_error *e)
{
	host_monitor_enter(t->monitor);
	enum connect_task_state state = t->state;
	if (e != NULL)
		*e = t->error;
	host_monitor_leave(t->monitor);
	return state;
}

static void
drop_reference(struct connect_task *t)
{
	if (--t->references > 0)
		return;
	host_fd_close(t->wakeup);
	host_monitor_free(t->monitor);
	cmd_props_free(&t->props);
	rk_arena_free(&t->tracked_arena);
	rk_mem_put(t->name);
	rk_mem_put(t->id);
	rk_mem_put(t);
}

/* Once the lease has lapsed, the task never becomes the owner again. */
static bool
is_owner(struct connect_task *t)
{
	if (host_clock_ms() >= t->runtime->lease_until_ms)
		t->is_cancelled = true;
	return !t->is_cancelled;
}

static bool
keep_waiting(void *session)
{
	struct connect_session *s = session;

	if (connect_session_ops(s)->keep_alive != NULL && s->state != NULL)
		connect_session_ops(s)->keep_alive(s);
	return !connect_session_is_stopping(s);
}

/* Writes the topics that connect_session_track has collected. */
static void
store_tracked(struct connect_task *t)
{
	struct connect_error e;

	if (t->unstored.count == 0)
		return;
	if (!connect_table_put(t->runtime->statuses, t->unstored, CONNECT_ADMIN_TIMEOUT_MS, &e))
		rk_say(RK_WARN, "Task %s cannot record the topics that it uses: %s", t->id, e.text);
	t->unstored = (struct connect_entries){ 0 };
	t->stored_ms = host_clock_ms();
}

static void
run_session(struct connect_task *t, bool *good, struct connect_error *e)
{
	struct connect_session *s = rk_new(struct connect_session);

	*s = (struct connect_session){ .task = t, .id = t->id, .index = t->index };
	connect_context_init(&s->context);
	s->context.keep_waiting = keep_waiting;
	s->context.waiter = s;
	if (connect_connector_open(&s->connector, t->runtime->settings, &t->props)) {
		if (t->index == 0 && t->metrics[CONNECT_METRIC_RETRIES] == 0)
			connect_connector_warn(&s->connector, t->name);
		int64_t delay_max_ms = connect_config_int(&s->connector.common, "errors.retry.delay.max.ms");
		t->delay_max_ms = rk_min(rk_max(delay_max_ms, BACKOFF_MIN_MS), BACKOFF_MAX_MS);
		*good = (s->connector.plugin->kind == CONNECT_SOURCE ? connect_source_run : connect_sink_run)(s);
	} else {
		*good = connect_fail(&s->context.error, "%s", connect_connector_report(&s->connector));
	}
	store_tracked(t);
	*e = s->context.error;
	connect_context_free(&s->context);
	connect_connector_close(&s->connector);
	rk_mem_put(s);
}

static void
run(void *arg)
{
	struct connect_task *t = arg;
	struct connect_error e = { .retriable = true };
	int64_t delay_ms = 0;
	bool good = true;

	rk_say(RK_INFO, "Starting task %s.", t->id);
	while (!t->is_stopping && is_owner(t)) {
		int64_t started_ms = host_clock_ms();
		run_session(t, &good, &e);
		if (good || !e.retriable || t->is_stopping || !is_owner(t))
			break;
		delay_ms = host_clock_ms() - started_ms > BACKOFF_MAX_MS ? 0 : delay_ms;
		delay_ms = rk_min(rk_max(2 * delay_ms, BACKOFF_MIN_MS), t->delay_max_ms);
		rk_say(RK_WARN, "Task %s restarts in %" PRId64 " ms: %s", t->id, delay_ms, e.text);
		t->metrics[CONNECT_METRIC_RETRIES]++;
		set_state(t, CONNECT_TASK_RETRYING, &e);
		host_fd_wait(&(struct host_watch){ t->wakeup, .in = true }, 1, host_clock_ms() + delay_ms);
	}
	bool failed = !good && !e.retriable;
	if (failed)
		rk_say(RK_ERROR, "Task %s failed, and stays stopped until it is restarted: %s", t->id, e.text);
	else
		rk_say(RK_INFO, "Stopped task %s.", t->id);
	set_state(t, failed ? CONNECT_TASK_FAILED : CONNECT_TASK_STOPPED, &e);
	drop_reference(t);
}

static void
observe(void *arg)
{
	struct connect_task *t = arg;

	for (int64_t next_ms = 0; !t->is_stopping;) {
		struct connect_connector c;
		int64_t bytes = -1;
		if (host_clock_ms() < next_ms) {
			host_fd_wait(&(struct host_watch){ t->wakeup, .in = true }, 1, next_ms);
			continue;
		}
		next_ms = connect_connector_open(&c, t->runtime->settings, &t->props)
		    ? ((const struct connect_connector_ops *)c.plugin->ops)->measure_slot(&c, &bytes)
		    : INT64_MAX;
		connect_connector_close(&c);
		t->metrics[CONNECT_METRIC_SLOT_LAG] = bytes;
	}
	drop_reference(t);
}

static struct connect_task *
spawn(void (*body)(void *), struct connect_runtime *runtime, const char *name, int32_t index,
    const struct cmd_props *props, int64_t version)
{
	static const char *const types[] = {
#define METRIC(id, name, type, help) type,
#include "src/connect/task/metric.tbl"
#undef METRIC
	};
	struct connect_task *t = rk_new(struct connect_task);

	t->runtime = runtime;
	t->name = rk_mem_str(name, strlen(name));
	t->id = rk_mem_get(strlen(name) + 16);
	sprintf(t->id, "%s-%d", name, index);
	connect_props_take(&t->props, props, "");
	t->index = index;
	t->version = version;
	t->monitor = host_monitor_new();
	t->tracked_arena = CONNECT_ARENA;
	t->references = 2;
	for (int i = 0; i < CONNECT_METRICS; i++)
		t->metrics[i] = strcmp(types[i], "gauge") == 0 ? -1 : 0;
	if ((t->wakeup = host_event_new()) < 0 || !host_thread_spawn("task", body, t)) {
		connect_fail(&t->error, "Cannot start the task's thread: %s", strerror(errno));
		t->state = CONNECT_TASK_FAILED;
		t->references = 1;
	}
	return t;
}

struct connect_task *
connect_task_start(struct connect_runtime *runtime, const char *name, int32_t index, const struct cmd_props *props,
    int64_t version)
{
	return spawn(run, runtime, name, index, props, version);
}

struct connect_task *
connect_task_observe(struct connect_runtime *runtime, const char *name, int32_t index, const struct cmd_props *props,
    int64_t version)
{
	return spawn(observe, runtime, name, index, props, version);
}

void
connect_task_stop(struct connect_task *t)
{
	t->is_stopping = true;
	host_event_set(t->wakeup);
}

void
connect_task_release(struct connect_task *t)
{
	t->is_cancelled = true;
	connect_task_stop(t);
	drop_reference(t);
}

/* --- sessions */

bool
connect_session_is_owner(struct connect_session *s)
{
	return is_owner(s->task);
}

bool
connect_session_is_stopping(struct connect_session *s)
{
	return s->task->is_stopping || !is_owner(s->task);
}

bool
connect_session_is_ending(struct connect_session *s)
{
	return s->task->is_stopping && !s->task->is_pausing;
}

bool
connect_session_wait(struct connect_session *s, struct host_watch *watch, uint32_t count, int64_t until_ms)
{
	struct host_watch all[HOST_WATCHES_MAX] = { { s->task->wakeup, .in = true } };

	rk_assert(count < HOST_WATCHES_MAX);
	for (uint32_t i = 0; i < count; i++)
		all[i + 1] = watch[i];
	if (s->task->unstored.count > 0) {
		until_ms = rk_min(until_ms, s->task->stored_ms + TRACK_BATCH_MS);
		if (host_clock_ms() >= s->task->stored_ms + TRACK_BATCH_MS)
			store_tracked(s->task);
	}
	host_fd_wait(all, count + 1, until_ms);
	for (uint32_t i = 0; i < count; i++)
		watch[i] = all[i + 1];
	return !connect_session_is_stopping(s) || connect_retry(&s->context.error, "The task is stopping");
}

bool
connect_session_wait_to_finish(struct connect_session *s, struct host_watch *watch, uint32_t count, int64_t until_ms)
{
	host_fd_wait(watch, count, rk_min(until_ms, host_clock_ms() + OWNER_CHECK_MS));
	return is_owner(s->task) || connect_retry(&s->context.error, "The task was cancelled");
}

void
connect_session_gauge(struct connect_session *s, enum connect_metric metric, int64_t value)
{
	__atomic_store_n(&s->task->metrics[metric], value, __ATOMIC_RELAXED);
}

void
connect_session_started(struct connect_session *s)
{
	set_state(s->task, CONNECT_TASK_RUNNING, NULL);
}

void
connect_session_stalled(struct connect_session *s, const char *why)
{
	struct connect_error e;

	connect_retry(&e, "%s", why);
	set_state(s->task, CONNECT_TASK_RETRYING, &e);
}

bool
connect_session_again(struct connect_session *s, bool good, struct connect_attempts *a)
{
	struct connect_error *e = &s->context.error;

	if (good && a->delay_ms > 0)
		connect_session_started(s);
	if (good || !e->retriable || connect_session_is_stopping(s))
		return false;
	int64_t now_ms = host_clock_ms();
	a->first_ms = a->delay_ms == 0 ? now_ms : a->first_ms;
	a->delay_ms = rk_min(rk_max(2 * a->delay_ms, BACKOFF_MIN_MS), s->task->delay_max_ms);
	if (a->limit_ms > 0 && now_ms + a->delay_ms > a->first_ms + a->limit_ms)
		return false;
	rk_say(RK_WARN, "Task %s tries again in %" PRId64 " ms: %s", s->id, a->delay_ms, e->text);
	connect_session_count(s, CONNECT_METRIC_RETRIES);
	set_state(s->task, CONNECT_TASK_RETRYING, e);
	for (int64_t until_ms = now_ms + a->delay_ms; now_ms < until_ms; now_ms = host_clock_ms()) {
		if (connect_session_ops(s)->keep_alive != NULL && s->state != NULL)
			connect_session_ops(s)->keep_alive(s);
		if (!connect_session_wait(s, NULL, 0, rk_min(until_ms, now_ms + OWNER_CHECK_MS)))
			return false;
	}
	return true;
}

bool
connect_session_tolerate(struct connect_session *s, struct connect_failure f)
{
	struct rk_arena a = CONNECT_ARENA;
	struct connect_config common = s->connector.common;
	struct connect_error *e = &s->context.error;
	const struct connect_record *r = f.record;

	if (e->retriable || e->is_fatal)
		return false;
	common.arena = &a;
	connect_session_count(s, CONNECT_METRIC_FAILED);
	const char *where = r->offset < 0
	    ? connect_print(&a, " for topic %.*s", CONNECT_SHOWN(r->topic))
	    : connect_print(&a, " at offset %" PRId64 " of %.*s-%d", r->offset, CONNECT_SHOWN(r->topic), r->partition);
	bool tolerated = connect_config_is(&common, "errors.tolerance", "all");
	if (tolerated) {
		connect_session_count(s, CONNECT_METRIC_SKIPPED);
		rk_say(connect_config_true(&common, "errors.log.enable") ? RK_ERROR : RK_WARN,
		    "Task %s: a record%s failed in stage %s (%s), and is skipped: %s", s->id, where, f.stage, f.class_name, e->text);
	} else {
		connect_wrap(e, "The record%s failed in stage %s (%s)", where, f.stage, f.class_name);
	}
	rk_arena_free(&a);
	return tolerated;
}

void
connect_session_track(struct connect_session *s, const char *topic, int64_t now_ms)
{
	struct connect_task *t = s->task;
	struct rk_arena *a = &t->tracked_arena;
	struct connect_buffer b = { 0 };
	struct connect_error e;

	if (!t->runtime->settings->tracks_topics)
		return;
	if (now_ms >= t->stored_ms + TRACK_BATCH_MS || t->unstored.count >= 256)
		store_tracked(t);
	if (t->tracked_ms == 0 || now_ms - t->tracked_ms > TRACK_AGAIN_MS) { /* a user may have reset the topics */
		store_tracked(t);
		rk_arena_reset(a);
		t->tracked = rk_set_make(a, 64);
		t->tracked_ms = now_ms;
		(void)!connect_table_sync(t->runtime->statuses, 0, &e);
	}
	if (rk_set_find(&t->tracked, rk_str_of(topic), 0) != NULL)
		return;
	rk_set_add(&t->tracked, rk_arena_str(a, rk_str_of(topic)), 0);
	struct rk_str key = rk_arena_print(a, "status-topic-%s:connector-%s", topic, t->name);
	if (connect_table_get(t->runtime->statuses, a, key).value.len >= 0)
		return;
	connect_put_object(&b, NULL);
	connect_put_object(&b, "topic");
	connect_put_member_text(&b, "name", topic);
	connect_put_member_text(&b, "connector", t->name);
	connect_put_member_int(&b, "task", t->index);
	connect_put_member_int(&b, "discoverTimestamp", host_wall_ns() / 1000000);
	connect_put_text(&b, "}}");
	struct connect_entry entry = { key, .value = connect_buffer_finish(&b, a) };
	connect_append(a, t->unstored.at, t->unstored.count) = entry;
	if (now_ms >= t->stored_ms + TRACK_BATCH_MS)
		store_tracked(t);
}
