/* serve.c - SyncMirror requests: each waits for a round of its own, and gets that round's findings. */
#include "src/mirror/sync/round.h"

enum { WAITERS_MAX = 32, DEFAULT_TIMEOUT_MS = 30000 };

static void
refuse(const struct mirror_sync_call *c, enum rk_err err, struct rk_str message)
{
	struct kp_sync_mirror_res *res = c->res;

	res->error_code = rk_err_wire(err);
	res->error_message = message;
}

static struct rk_str *
copy_names(struct rk_arena *a, const struct sync_missing *m)
{
	struct rk_str *names = rk_arena_get(a, (size_t)m->names.len, sizeof *names);

	for (int32_t i = 0; i < m->names.len && !a->over; i++)
		names[i] = rk_arena_str(a, m->names.at[i]);
	return names;
}

static void
add_missing(const struct mirror_sync_call *c, const struct sync_report *p)
{
	static const char *const kinds[SYNC_SETTINGS] = { "users", "quotas", "tenants", "topic policies", "user groups",
		"broker configs", "group configs", "topics" };
	const struct sync_missing *users = &p->missing[SYNC_USERS];
	struct kp_sync_mirror_res *res = c->res;

	if (users->count > 0 && (res->missing_users.at = copy_names(c->arena, users)) != NULL)
		res->missing_users.len = users->names.len;
	if (!p->has_missing)
		return;
	res->missing.at = rk_arena_get(c->arena, SYNC_SETTINGS, sizeof *res->missing.at);
	res->missing.len = 0;
	for (int i = 0; i < SYNC_SETTINGS && !c->arena->over; i++) {
		const struct sync_missing *m = &p->missing[i];
		const char *unknown = m->pending > 0 ? "the source did not respond" : m->unknown;
		if (m->count > 0 || unknown != NULL)
			res->missing.at[res->missing.len++] = (struct kp_sync_mirror_res_missing){ rk_str_of(kinds[i]),
				rk_str_of(unknown), m->count, { copy_names(c->arena, m), m->names.len } };
	}
}

static void
add_report(const struct mirror_sync_call *c, const struct sync_report *p)
{
	struct kp_sync_mirror_res *res = c->res;
	struct rk_arena *a = c->arena;

	if (p == NULL || a->over)
		return;
	for (uint32_t i = 0; i < p->listed; i++)
		res->problems.at[res->problems.len++] = (struct kp_sync_mirror_res_problems){ p->problems[i].kind,
			rk_arena_str(a, p->problems[i].subject), rk_arena_str(a, p->problems[i].message) };
	if (p->count > p->listed && p->listed > 0)
		res->problems.at[res->problems.len++] = (struct kp_sync_mirror_res_problems){ p->problems[p->listed - 1].kind,
			rk_lit("others"), rk_arena_print(a, "%" PRIu32 " more problems are not listed.", p->count - p->listed) };
	add_missing(c, p);
}

/* r is NULL for STATUS. A round's reports have moved to the mirror, except those that only concern its request. */
static void
add_status(const struct mirror_sync_call *c, const struct sync_mirror *m, const struct sync_round *r)
{
	struct kp_sync_mirror_res *res = c->res;
	int64_t now = rk_now(m->node->env);

	if (r == NULL ? m->cluster_id[0] != '\0' : r->connected) {
		res->source_cluster_id = rk_arena_str(c->arena, rk_str_of(m->cluster_id));
		res->source_brokers = m->brokers;
	}
	res->checks_losses = res->limits_losses = true;
	res->topics_age_ms = m->topics.good_ms < 0 ? -1 : now - m->topics.good_ms;
	res->configs_age_ms = m->configs_ms < 0 ? -1 : now - m->configs_ms;
	res->unsynced_topics.at = rk_arena_get(c->arena, (size_t)m->unsynced.len, sizeof *m->unsynced.at);
	for (int32_t i = 0; i < m->unsynced.len && !c->arena->over; i++)
		res->unsynced_topics.at[res->unsynced_topics.len++] = m->unsynced.at[i];
	res->offsets_age_ms = m->offsets.good_ms < 0 || !m->conf.sync_group_offsets_enabled ? -1 : now - m->offsets.good_ms;
	res->groups_synced = r != NULL && r->mode == KP_SYNC_CUTOVER ? r->groups_synced : m->groups_synced;
	res->problems.at = rk_arena_get(c->arena, SYNC_PHASES * (SYNC_PROBLEMS_MAX + 1), sizeof *res->problems.at);
	for (int i = 0; i < SYNC_PHASES; i++) {
		bool own = r != NULL && (r->report[i] != NULL || r->mode == KP_SYNC_PLAN
		    || (r->mode == KP_SYNC_CUTOVER && i == SYNC_OFFSETS));
		add_report(c, own ? r->report[i] : m->report[i]);
	}
}

static int
by_name(const void *a, const void *b)
{
	const struct kp_sync_mirror_res_topics *x = a, *y = b;

	return rk_str_cmp(x->name, y->name);
}

static void
add_details(struct rk_arena *a, const struct sync_topic *t, struct kp_sync_mirror_res_topics *to)
{
	SYNC_EACH(p, t->partitions)
		to->source_end += rk_min(p->end, INT64_MAX - to->source_end);
	if (t->changes.len > 0)
		to->changes.at = rk_arena_get(a, (size_t)t->changes.len, sizeof *to->changes.at);
	for (int32_t i = 0; i < t->changes.len && !a->over; i++)
		to->changes.at[to->changes.len++] = rk_arena_str(a, t->changes.at[i]);
}

static void
add_topics(const struct mirror_sync_call *c, const struct sync_round *r)
{
	struct kp_sync_mirror_res *res = c->res;
	struct rk_arena *a = c->arena;

	res->topics.at = rk_arena_get(a, (size_t)r->topic_index.len, sizeof *res->topics.at);
	if (a->over)
		return;
	SYNC_TOPICS(t, r)
		if (t->reported && t->verdict != 0) {
			bool compared = r->mode == KP_SYNC_PLAN && t->ours && mirror_sync_can_confirm(r, t);
			res->topics.at[res->topics.len++] = (struct kp_sync_mirror_res_topics){ .name = rk_arena_str(a, t->name),
				.source_name = rk_arena_str(a, t->source_name), .topic_id = t->id, .verdict = (int8_t)t->verdict,
				.partitions = t->partitions.len > 0 ? t->partitions.len : t->local_partitions,
				.message = rk_arena_str(a, t->message), .records = t->records, .older_records = t->older_records,
				.source_access = (int8_t)t->access, .only_lag = t->verdict == KP_VERDICT_BEHIND && !t->blocked,
				.configs_compared = compared, .keeps_less = compared && mirror_sync_keeps_less(r, t) };
			add_details(a, t, &SYNC_LAST(res->topics));
		}
	qsort(res->topics.at, (size_t)res->topics.len, sizeof *res->topics.at, by_name);
}

static void
finish(struct sync_waiter *w)
{
	struct sync_mirror *m = w->mirror;

	if (m->round != NULL && m->round->waiter == w)
		m->round->waiter = NULL;
	rk_list_del(&w->link);
	rk_timer_stop(m->node->timers, &w->deadline);
	m->sync->waiters--;
	if (m->trial)
		mirror_sync_wake(m, 0);
	m->node->respond(w->call.arg);
}

void
mirror_sync_respond(struct sync_waiter *w, const struct sync_round *r)
{
	add_status(&w->call, w->mirror, r);
	if (r->aborted.len > 0)
		refuse(&w->call, r->arena.refused ? RK_REQUEST_TIMED_OUT : RK_INVALID_CONFIG,
		    rk_arena_str(w->call.arena, r->aborted));
	else if (r->mode != KP_SYNC_CHECK)
		add_topics(&w->call, r);
	finish(w);
}

void
mirror_sync_dismiss(struct sync_waiter *w, enum rk_err err, const char *message)
{
	refuse(&w->call, err, rk_str_of(message));
	finish(w);
}

void
mirror_sync_abandon(struct sync_waiter *w)
{
	mirror_sync_dismiss(w, RK_REQUEST_TIMED_OUT, NULL);
}

static void
on_deadline(struct rk_timer *t, int64_t now)
{
	struct sync_waiter *w = rk_of(t, struct sync_waiter, deadline);
	const struct sync_round *r = w->mirror->round;
	const struct kp_sync_mirror_res *res = w->call.res;

	(void)now;
	add_status(&w->call, w->mirror, r != NULL && r->waiter == w ? r : NULL);
	if (w->mirror->trial && res->problems.len > 0 && res->source_cluster_id.len < 0)
		finish(w); /* the servers that did not respond say more than a timeout */
	else
		mirror_sync_dismiss(w, RK_REQUEST_TIMED_OUT, "The sync with the source did not finish in time. Check the "
		    "mirror's problems with --describe, or try again with a longer timeout.");
}

static void
refuse_mirror(const struct mirror_sync_call *c, const struct meta_view *view, struct rk_str name)
{
	struct conf_mirror conf;
	struct rk_str why;

	if (meta_mirror_conf(view, name, c->arena, &conf, &why))
		refuse(c, RK_NOT_COORDINATOR, rk_lit("This broker does not coordinate the mirror. Try again."));
	else
		refuse(c, meta_mirror_exists(view, name) ? RK_INVALID_CONFIG : RK_RESOURCE_NOT_FOUND, why);
}

struct sync_waiter *
mirror_sync_serve(struct mirror_sync *s, const struct meta_view *view, struct mirror_sync_call c,
    const struct conf_mirror *check)
{
	const struct kp_sync_mirror_req *q = c.req;

	if (s->reconcile.place != 0)
		mirror_sync_reconcile(s, view);
	struct sync_mirror *m = mirror_sync_find(s, q->mirror);
	if (check == NULL && m == NULL) {
		refuse_mirror(&c, view, q->mirror);
		return NULL;
	}
	if (q->mode == KP_SYNC_STATUS) {
		add_status(&c, m, NULL);
		return NULL;
	}
	if (s->waiters >= WAITERS_MAX) {
		refuse(&c, RK_THROTTLING_QUOTA_EXCEEDED, rk_arena_print(c.arena, "%d mirror requests are already waiting on "
		    "this broker. Try again later.", WAITERS_MAX));
		return NULL;
	}
	struct sync_waiter *w = rk_arena_get(c.arena, 1, sizeof *w);
	if (w == NULL || (check != NULL && (m = mirror_sync_mirror_new(s, q->mirror, check)) == NULL)) {
		refuse(&c, RK_UNKNOWN_SERVER_ERROR, rk_lit("The broker has no memory for the request. Try again later."));
		return NULL;
	}
	m->trial = check != NULL;
	*w = (struct sync_waiter){ .mirror = m, .call = c, .due_ms = rk_now(s->node.env),
		.deadline = { .at_ms = INT64_MAX, .fire = on_deadline } };
	rk_timer_set(s->node.timers, &w->deadline, w->due_ms + (q->timeout_ms > 0 ? q->timeout_ms : DEFAULT_TIMEOUT_MS));
	rk_list_add(&m->waiters, &w->link);
	s->waiters++;
	mirror_sync_wake(m, 0);
	return w;
}
