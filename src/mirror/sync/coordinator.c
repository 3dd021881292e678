/* coordinator.c - follows which mirrors this broker coordinates, and schedules their rounds. */
#include "base/mem.h"
#include "src/mirror/sync/round.h"

enum {
	CONF_BYTES_MAX = 16 << 20,
	RETRY_MIN_MS = 100, RETRY_MAX_MS = 10000,
	AFTER_CHANGE_MS = 1000, /* from a change of a topic's state to the next round */
	PATIENCE = 4,           /* rounds in which transient errors are retried without a report */
};

static void
free_mirror(struct sync_mirror *m)
{
	mirror_sync_round_free(m);
	while (!rk_list_empty(&m->waiters))
		mirror_sync_dismiss(rk_of(m->waiters.next, struct sync_waiter, link), RK_NOT_COORDINATOR,
		    "This broker no longer coordinates the mirror. Try again.");
	mirror_sync_disconnect(m);
	for (int i = 0; i < SYNC_PHASES; i++)
		mirror_sync_report_free(m->report[i]);
	rk_mem_put(m->synced_groups.at);
	rk_mem_put(m->stale_offsets.at);
	rk_mem_put(m->unsynced.at);
	rk_mem_put(m->skipped_topics.at);
	rk_mem_put(m->shared_acls.at);
	rk_mem_put(m->groups.at);
	rk_mem_put(m->advanced_shares.at);
	rk_timer_stop(m->node->timers, &m->timer);
	rk_list_del(&m->link);
	rk_arena_free(&m->arena);
	rk_mem_put(m);
}

static int64_t
backoff_ms(uint32_t failures)
{
	return rk_min((int64_t)RETRY_MIN_MS << rk_min(failures, 10), RETRY_MAX_MS);
}

static void
finish_phase(struct sync_round *r, enum sync_phase phase, struct sync_schedule *s, int64_t interval_ms)
{
	int64_t now = rk_now(r->node->env);
	bool good = r->connected && !r->incomplete[phase];

	if (good)
		s->good_ms = now;
	else
		interval_ms = rk_min(interval_ms, backoff_ms(s->failures));
	s->failures = good ? 0 : s->failures + 1;
	s->due_ms = rk_min(s->due_ms, rk_after(now, interval_ms));
	if (r->connected)
		mirror_sync_publish(r, phase);
}

static void
finish_round(struct sync_mirror *m)
{
	struct sync_round *r = m->round;

	if (r->mode != KP_SYNC_CHECK && r->mode != KP_SYNC_PLAN) {
		mirror_sync_publish(r, SYNC_CONNECTION);
		mirror_sync_note_configs(r);
		if (r->mode != SYNC_PERIODIC_OFFSETS)
			finish_phase(r, SYNC_METADATA, &m->topics, m->node->conf->mirror_metadata_refresh_interval_ms);
		/* A cut-over syncs only the offsets of its own topics. */
		if (r->mode != SYNC_PERIODIC_TOPICS && r->mode != KP_SYNC_CUTOVER)
			finish_phase(r, SYNC_OFFSETS, &m->offsets, m->conf.sync_group_offsets_interval_ms);
	}
	if (r->waiter != NULL && r->unsettled && r->patient)
		r->waiter->due_ms = rk_now(m->node->env) + backoff_ms(r->waiter->repeats++);
	else if (r->waiter != NULL)
		mirror_sync_respond(r->waiter, r);
	mirror_sync_round_free(m);
}

/* While memory is short, rounds run one at a time, in order of arrival. The budget cannot refuse such a round. */
static bool
waits_for_memory(struct sync_mirror *m)
{
	struct mirror_sync *s = m->sync;

	if (!m->memory_refused && !rk_budget_full(&m->node->env->budget))
		m->ticket = 0;
	else if (m->ticket == 0)
		m->ticket = ++s->tickets;
	rk_list_each(&s->mirrors, l) {
		const struct sync_mirror *other = rk_of(l, struct sync_mirror, link);
		if (other->ticket != 0 && other->ticket < m->ticket)
			return true;
	}
	return false;
}

/* Starts what has been due longest, so that neither requests nor periodic rounds starve. */
static void
start_next(struct sync_mirror *m, int64_t now)
{
	bool offsets = m->conf.sync_group_offsets_enabled && m->offsets.due_ms < m->topics.due_ms;
	struct sync_schedule *s = offsets ? &m->offsets : &m->topics;
	int64_t due_ms = m->trial ? INT64_MAX : s->due_ms;
	struct sync_waiter *first = NULL;

	rk_list_each(&m->waiters, l) {
		struct sync_waiter *w = rk_of(l, struct sync_waiter, link);
		if (w->due_ms < due_ms) {
			first = w;
			due_ms = w->due_ms;
		}
	}
	if (due_ms > now) {
		m->ticket = 0;
		mirror_sync_wake(m, due_ms - now);
	} else if (waits_for_memory(m)) {
		mirror_sync_wake(m, RETRY_MIN_MS);
	} else if (first != NULL) {
		mirror_sync_round_start(m, first->call.req->mode, first);
		m->round->patient = first->repeats < PATIENCE;
	} else {
		s->due_ms = INT64_MAX;
		mirror_sync_round_start(m, offsets ? SYNC_PERIODIC_OFFSETS : SYNC_PERIODIC_TOPICS, NULL);
		m->round->patient = s->failures < PATIENCE;
	}
}

static void
on_timer(struct rk_timer *t, int64_t now)
{
	struct sync_mirror *m = rk_of(t, struct sync_mirror, timer);

	if (mirror_sync_state(m->node).stopping || (m->trial && rk_list_empty(&m->waiters))) {
		free_mirror(m);
		return;
	}
	if (m->round == NULL)
		start_next(m, rk_max(now, rk_now(m->node->env)));
	if (m->round != NULL && mirror_sync_round_advance(m->round)) {
		finish_round(m);
		mirror_sync_wake(m, 0);
	}
}

static void
forget_groups(struct sync_mirror *m)
{
	m->generation++;
	rk_mem_put(m->groups.at);
	m->groups = (struct sync_names){ 0 };
}

/* A waiting request gets a new round with the new definition. False: there is no memory for it. */
static bool
configure(struct sync_mirror *m, const struct conf_mirror *conf)
{
	struct rk_str why;

	mirror_sync_round_free(m);
	if (conf->connection_hash != m->conf.connection_hash)
		mirror_sync_disconnect(m);
	rk_arena_free(&m->arena);
	if (!conf_mirror_parse(conf->pairs, conf->pair_count, false, &m->arena, &m->conf, &why)) {
		free_mirror(m);
		return false;
	}
	m->topics.due_ms = m->offsets.due_ms = rk_now(m->node->env);
	forget_groups(m);
	memset(m->denied, 0, sizeof m->denied);
	if (!conf->sync_group_offsets_enabled) {
		mirror_sync_report_free(m->report[SYNC_OFFSETS]);
		m->report[SYNC_OFFSETS] = NULL;
		m->groups_synced = 0;
	}
	mirror_sync_wake(m, 0);
	return true;
}

struct sync_mirror *
mirror_sync_mirror_new(struct mirror_sync *s, struct rk_str name, const struct conf_mirror *conf)
{
	struct sync_mirror *m = rk_new(struct sync_mirror);

	*m = (struct sync_mirror){ .sync = s, .node = &s->node, .timer = { .at_ms = INT64_MAX, .fire = on_timer },
		.topics.good_ms = -1, .offsets.good_ms = -1, .configs_ms = -1, .since_ms = rk_now(s->node.env) };
	rk_str_copy(m->name, sizeof m->name, name);
	rk_arena_init(&m->arena, CONF_BYTES_MAX);
	rk_list_init(&m->waiters);
	rk_list_add(&s->mirrors, &m->link);
	return configure(m, conf) ? m : NULL;
}

struct sync_mirror *
mirror_sync_find(const struct mirror_sync *s, struct rk_str name)
{
	rk_list_each(&s->mirrors, l) {
		struct sync_mirror *m = rk_of(l, struct sync_mirror, link);
		if (!m->trial && rk_str_is(name, m->name))
			return m;
	}
	return NULL;
}

static bool
same_definition(const struct conf_mirror *a, const struct conf_mirror *b)
{
	bool same = a->pair_count == b->pair_count;

	for (uint32_t i = 0; same && i < a->pair_count; i++)
		same = rk_str_eq(a->pairs[i].name, b->pairs[i].name) && rk_str_eq(a->pairs[i].value, b->pairs[i].value);
	return same;
}

/* Brings the next round forward after a change of topics, or of mirror.metadata.refresh.interval.ms. */
static void
reschedule(struct sync_mirror *m)
{
	int64_t now = rk_now(m->node->env), latest_ms = now + m->node->conf->mirror_metadata_refresh_interval_ms;

	if (m->sync->topics_changed) {
		forget_groups(m);
		m->topics.due_ms = rk_min(m->topics.due_ms, now + AFTER_CHANGE_MS);
		mirror_sync_wake(m, 0);
	}
	if (m->topics.due_ms != INT64_MAX && m->topics.due_ms > latest_ms) { /* INT64_MAX: its round is running */
		m->topics.due_ms = latest_ms;
		mirror_sync_wake(m, 0);
	}
}

static void
reconcile_one(struct mirror_sync *s, const struct meta_view *view, struct rk_str name, struct sync_mirror *m)
{
	struct conf_mirror conf;
	struct rk_arena arena;
	struct rk_str why;

	rk_arena_init(&arena, CONF_BYTES_MAX);
	bool mine = meta_mirror_coordinator(view, name) == s->node.conf->node_id
	    && meta_mirror_conf(view, name, &arena, &conf, &why);
	if (mine != (m != NULL))
		rk_say(RK_INFO, "This broker %s coordinates mirror %.*s.", mine ? "now" : "no longer", SYNC_TEXT(name));
	if (m == NULL) {
		if (mine)
			mirror_sync_mirror_new(s, name, &conf);
	} else if (!mine) {
		free_mirror(m);
	} else if (!same_definition(&m->conf, &conf)) {
		configure(m, &conf);
	} else {
		reschedule(m);
	}
	rk_arena_free(&arena);
}

void
mirror_sync_reconcile(struct mirror_sync *s, const struct meta_view *view)
{
	const struct mirror_sync_node *n = &s->node;
	char name[CONF_MIRROR_NAME_MAX + 1] = "";

	rk_timer_stop(n->timers, &s->reconcile);
	if (mirror_sync_state(n).stopping)
		return;
	if (!mirror_sync_state(n).ready) {
		rk_timer_set(n->timers, &s->reconcile, rk_now(n->env) + RETRY_MIN_MS);
		return;
	}
	rk_list_each_safe(&s->mirrors, l, next) {
		struct sync_mirror *m = rk_of(l, struct sync_mirror, link);
		if (!m->trial)
			reconcile_one(s, view, rk_str_of(m->name), m);
	}
	s->any_mirror = s->topics_changed = false;
	while (meta_mirror_next(view, name)) {
		s->any_mirror = true;
		if (mirror_sync_find(s, rk_str_of(name)) == NULL)
			reconcile_one(s, view, rk_str_of(name), NULL);
	}
}

static void
on_reconcile(struct rk_timer *t, int64_t now)
{
	struct mirror_sync *s = rk_of(t, struct mirror_sync, reconcile);
	struct meta_view view;

	(void)now;
	meta_view_begin(s->node.image, &view);
	mirror_sync_reconcile(s, &view);
	meta_view_end(&view);
}

struct mirror_sync *
mirror_sync_new(const struct mirror_sync_node *node)
{
	struct mirror_sync *s = rk_new(struct mirror_sync);

	rk_assert(node->image != NULL && node->core != NULL);
	*s = (struct mirror_sync){ .node = *node, .reconcile = { .at_ms = INT64_MAX, .fire = on_reconcile } };
	rk_list_init(&s->mirrors);
	return s;
}

static void
reconcile_soon(struct mirror_sync *s, bool topics_changed)
{
	s->topics_changed |= topics_changed;
	rk_timer_set(s->node.timers, &s->reconcile, rk_now(s->node.env));
}

void
mirror_sync_on_record(struct mirror_sync *s, int16_t type, const void *record)
{
	struct rk_uuid id;

	if (meta_mirror_changes_conf(type, record))
		reconcile_soon(s, false);
	if (!s->any_mirror)
		return;
	if (meta_mirror_changes_topic(type, record, &id))
		reconcile_soon(s, true);
	else if (type == KP_REGISTER_BROKER_RECORD || type == KP_UNREGISTER_BROKER_RECORD || type == KP_FENCE_BROKER_RECORD
	    || type == KP_UNFENCE_BROKER_RECORD || type == KP_BROKER_REGISTRATION_CHANGE_RECORD
	    || (type == KP_CONFIG_RECORD
		&& rk_str_is(((const struct kp_config_record *)record)->name, "mirror.metadata.refresh.interval.ms")))
		reconcile_soon(s, false);
}

void
mirror_sync_on_snapshot(struct mirror_sync *s)
{
	char name[CONF_MIRROR_NAME_MAX + 1] = "";
	struct meta_view view;

	meta_view_begin(s->node.image, &view);
	if (s->any_mirror || meta_mirror_next(&view, name))
		reconcile_soon(s, true);
	meta_view_end(&view);
}

void
mirror_sync_free(struct mirror_sync *s)
{
	rk_list_each_safe(&s->mirrors, l, next)
		free_mirror(rk_of(l, struct sync_mirror, link));
	rk_timer_stop(s->node.timers, &s->reconcile);
	rk_mem_put(s);
}

bool
mirror_sync_status(const struct mirror_sync *s, uint32_t index, struct mirror_sync_status *status)
{
	rk_list_each(&s->mirrors, l) {
		const struct sync_mirror *m = rk_of(l, struct sync_mirror, link);
		if (m->trial || index-- > 0)
			continue;
		int64_t now = rk_now(s->node.env);
		*status = (struct mirror_sync_status){ .mirror = m->name, .groups_synced = (uint32_t)m->groups_synced,
			.topics_age_ms = now - rk_max(m->topics.good_ms, m->since_ms),
			.offsets_age_ms = m->conf.sync_group_offsets_enabled ? now - rk_max(m->offsets.good_ms, m->since_ms) : -1 };
		for (int i = 0; i < SYNC_PHASES; i++)
			status->problems += m->report[i] == NULL ? 0 : m->report[i]->errors;
		return true;
	}
	return false;
}
