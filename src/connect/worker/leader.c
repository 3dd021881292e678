/* leader.c - what only the group's leader does: it writes task configs, fences old tasks and keeps the statuses. */
#include "src/connect/worker/herder.h"
#include "base/formats/escape.h"

enum { RETRY_MS = 300, FENCE_AGAIN_MS = 5000 };

/* --- fencing. Each attempt has a thread, because it uses the connector's brokers, which may be unreachable. */

struct fencing {
	struct rk_list link;
	struct connect_worker *worker;
	struct connect_stored stored; /* it owns the name and the properties */
	struct connect_error shown;   /* the last failure, for the status; its text may be empty */
	_Atomic bool is_running;      /* while it is set, the thread owns the rest */
	bool has_succeeded;
	struct connect_error error;
	int64_t retry_ms;
};

static void
run_fencing(void *arg)
{
	struct fencing *f = arg;
	struct connect_worker *w = f->worker;

	f->has_succeeded = connect_fence_tasks(w, &f->stored, &f->error);
	if (!f->has_succeeded)
		rk_say(RK_WARN, "The tasks of the connector %s cannot start yet: %s", f->stored.name, f->error.text);
	f->retry_ms = host_clock_ms() + (f->error.retriable ? RETRY_MS : FENCE_AGAIN_MS);
	f->is_running = false;
	host_event_set(w->runtime.wakeup);
}

/* It may be that of an earlier config, which must end first, or it could fence the new tasks. */
static struct fencing *
fencing_of(struct connect_herder *h, const struct connect_stored *s)
{
	rk_list_each(&h->fencings, link)
		if (strcmp(rk_of(link, struct fencing, link)->stored.name, s->name) == 0)
			return rk_of(link, struct fencing, link);
	struct fencing *f = rk_new(struct fencing);
	f->worker = h->worker;
	f->stored = (struct connect_stored){ .name = rk_mem_str(s->name, strlen(s->name)), .version = s->version };
	connect_props_take(&f->stored.props, &s->props, "");
	rk_list_add(&h->fencings, &f->link);
	return f;
}

static void
remove_old_fencings(struct connect_herder *h)
{
	rk_list_each_safe(&h->fencings, link, next) {
		struct fencing *f = rk_of(link, struct fencing, link);
		const struct connect_known *c = connect_herder_find(h, rk_str_of(f->stored.name));
		if (f->is_running || (c != NULL && !c->is_fenced && c->stored.version == f->stored.version))
			continue;
		rk_list_del(&f->link);
		cmd_props_free(&f->stored.props);
		rk_mem_put((char *)f->stored.name);
		rk_mem_put(f);
	}
}

/* Takes the next step, and sets *failure if an attempt has failed. False: the config topic cannot be written.
 * The record names the config that it is for, so a late one from a replaced leader lets no other tasks start. */
static bool
fence(struct connect_herder *h, const struct connect_known *c, const struct connect_error **failure)
{
	struct fencing *f = fencing_of(h, &c->stored);

	if (f->stored.version != c->stored.version)
		return true;
	if (!f->is_running) {
		if (f->has_succeeded) {
			struct connect_buffer b = { 0 };
			connect_put_object(&b, NULL);
			connect_put_member_int(&b, "task-count", c->task_count);
			connect_put_member_int(&b, "config-offset", c->stored.version);
			connect_put_char(&b, '}');
			return connect_table_put_one(h->worker->configs, connect_print(&h->arena, "tasks-fencing-%s", c->stored.name),
			    connect_buffer_finish(&b, &h->arena), &h->error);
		}
		f->shown = f->error;
		f->is_running = host_clock_ms() >= f->retry_ms;
		if (!f->is_running) {
			h->next_pass_ms = rk_min(h->next_pass_ms, f->retry_ms);
		} else if (!host_thread_spawn("fencing", run_fencing, f)) {
			f->is_running = false;
			connect_retry(&f->shown, "Cannot start a thread: %s", strerror(errno));
		}
	}
	if (f->shown.text[0] != '\0')
		*failure = &f->shown;
	return true;
}

/* --- task configs and statuses */

/* The records of a connector that cannot run stay as they are. False: the config topic cannot be written. */
static bool
lead_connector(struct connect_herder *h, const struct connect_known *c)
{
	static const char *const states[] = { "RUNNING", "PAUSED", "STOPPED" };
	const struct connect_error *failure = NULL;

	if (c->problem != NULL) {
		connect_herder_add_status(h, c, -1, "FAILED", c->problem);
		return true;
	}
	bool good =
	    (c->stored.task_count == c->task_count || connect_store_tasks(h->worker, &c->stored, c->task_count, &h->error))
	    && (c->is_fenced || fence(h, c, &failure));
	if (!good)
		failure = &h->error;
	if (failure != NULL && !failure->retriable)
		connect_herder_add_status(h, c, -1, "FAILED", failure->text);
	else if (good)
		connect_herder_add_status(h, c, -1, states[c->stored.target],
		    failure == NULL ? NULL : connect_print(&h->arena, "Retrying: %s", failure->text));
	return good;
}

static void
remove_statuses(struct connect_herder *h, const char *prefix, const struct rk_set *kept)
{
	struct connect_entries stored = connect_table_scan(h->worker->runtime.statuses, &h->arena, prefix);

	for (uint32_t i = 0; i < stored.count; i++)
		if (rk_set_find(kept, rk_str_from(stored.at[i].key, (int32_t)strlen(prefix)), 0) == NULL)
			connect_entries_add(&h->statuses, &h->arena, stored.at[i].key.at, NULL);
}

bool
connect_herder_lead(struct connect_herder *h)
{
	bool good = true;

	remove_old_fencings(h);
	for (uint32_t i = 0; i < h->count; i++) {
		if (lead_connector(h, &h->connectors[i]))
			continue;
		if (h->error.retriable)
			return false;
		good = false;
	}
	remove_statuses(h, "status-connector-", &h->by_name);
	if (h->worker->settings->is_distributed) /* a task's owner does this itself, unless it has died */
		remove_statuses(h, "status-task-", &h->live);
	return good;
}
