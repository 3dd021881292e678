/* moves.c - starts the moves that a survey has queued, a few for each broker, and watches those in progress.
 *
 * A move replaces replicas one for one, and src/meta/election ends it when the new ones are in sync. This file only
 * cancels it: when its target fails, fills or stops copying, when the replica that it repairs is back in sync, or when
 * balancing is turned off. A partition without a leader is never changed, because its election needs every replica that
 * it has. */
#include "base/logging/rare.h"
#include "base/mem.h"
#include "base/say.h"
#include "src/node/controller/moves.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"

enum {
	/* A broker copies a few partitions at a time, or more while they are small. */
	BROKER_MOVES = 4, BROKER_SMALL_MOVES = 100, BROKER_SMALL_BYTES = 256 << 20,
	RUNNING_MAX = 1000, CHECKS_MAX = 200, /* in the cluster; steps that one controller event looks up */
	SOON_MS = 50, WATCH_MS = 1000,
	TARGET_AWAY_MS = 60000, /* a restart of the target does not cancel a move */
};

struct pass {
	struct node_moves *m;
	struct meta_plan *plan;
	struct meta_candidates *brokers;
};

/* Plans the move, and notes what has become of it. */
static bool
redirect(struct pass *g, struct kp_partition_record *r, const int32_t *target, int32_t count,
    enum meta_move_reason reason)
{
	if (!meta_plan_own_move(g->plan, &g->brokers, r, target, count)
	    || !meta_partition(&g->plan->view, r->topic_id, r->partition_id, g->plan->work, r))
		return false;
	if (meta_mover_of(r) == META_OWN_MOVE || node_moves_find(g->m, r) != NULL)
		node_moves_track(g->m, r, reason);
	return true;
}

static void
count_bytes(struct pass *g, const struct kp_partition_record *r, struct node_move *x)
{
	const struct node_move_size *size = node_moves_size(g->m, &g->plan->view, r);

	x->bytes = size == NULL ? x->bytes : size->bytes;
	for (int32_t i = 0; i < r->removing_replicas.len; i++)
		if (!META_LISTED(r->adding_replicas, r->removing_replicas.at[i]))
			node_moves_broker(g->m, r->removing_replicas.at[i])->leaving_bytes += x->bytes;
	for (int32_t i = 0; i < r->adding_replicas.len; i++) {
		if (!node_moves_is_copying(r, r->adding_replicas.at[i]))
			continue;
		struct node_move_broker *b = node_moves_broker(g->m, r->adding_replicas.at[i]);
		b->arriving++;
		b->arriving_bytes += node_moves_left_bytes(size, b->id);
	}
}

/* --- moves in progress */

static bool
has_failed_target(struct pass *g, const struct kp_partition_record *r)
{
	struct node_moves *m = g->m;
	const struct node_move_size *size = node_moves_size(m, &g->plan->view, r);

	if (size != NULL && size->copier_full && node_moves_is_copying(r, size->copier))
		return true;
	for (int32_t i = 0; i < r->replicas.len; i++) {
		if (!node_moves_is_copying(r, r->replicas.at[i]))
			continue;
		int64_t down_ms = node_moves_down_ms(m, r, i);
		const struct node_move_broker *b = node_moves_broker(m, r->replicas.at[i]);
		if (down_ms != INT64_MAX ? rk_now(m->node->env) - down_ms >= TARGET_AWAY_MS || node_moves_is_lost(m, down_ms)
		    : node_moves_reports(m, &g->plan->view, b)
		    && (b->total_bytes == 0 || meta_room_below(b->total_bytes, b->free_bytes, META_DISK_FULL) < 0))
			return true;
	}
	return false;
}

static bool
originals_are_in_sync(const struct kp_partition_record *r)
{
	for (int32_t i = 0; i < r->replicas.len; i++)
		if (!META_LISTED(r->adding_replicas, r->replicas.at[i]) && !META_LISTED(r->isr, r->replicas.at[i]))
			return false;
	return true;
}

static void
cancel(struct pass *g, struct kp_partition_record *r, struct node_move *x)
{
	int32_t *target = rk_arena_get(g->plan->work, 2 * (size_t)r->replicas.len, sizeof *target);

	if (target == NULL)
		return;
	int32_t *rack = target + r->replicas.len;
	for (int32_t i = 0; i < r->replicas.len; i++)
		rack[i] = node_moves_broker(g->m, r->replicas.at[i])->rack;
	int32_t count = meta_cancel_target(r, rack, target);
	g->m->cancelled += count > 0 && redirect(g, r, target, count, x->reason);
}

static void
on_ended(struct node_moves *m, struct node_move *x, const struct kp_partition_record *r)
{
	int64_t now_ms = rk_now(m->node->env);

	if (r != NULL && x->to >= 0 && (!META_LISTED(r->replicas, x->to) || META_LISTED(r->removing_replicas, x->to))) {
		RK_RARE("moves: somebody cancels or replaces an own move");
		x->held_until_ms = now_ms + node_survey_patience_ms(m) + 1;
		return;
	}
	if (r != NULL && x->to >= 0 && x->from >= 0) {
		node_moves_broker(m, x->to)->landed_bytes += x->bytes;
		node_moves_broker(m, x->from)->relieved_ms = now_ms;
		m->wave_bytes += x->bytes;
		m->wave_moves++;
	}
	node_moves_untrack(m, x);
}

static void
watch(struct pass *g, struct node_move *x)
{
	struct node_moves *m = g->m;
	struct kp_partition_record r;

	if (x->held_until_ms != 0) {
		if (rk_now(m->node->env) >= x->held_until_ms)
			node_moves_untrack(m, x);
		return;
	}
	bool exists = meta_partition(&g->plan->view, x->place.topic, x->place.partition, g->plan->work, &r);
	if (!exists || meta_mover_of(&r) != META_OWN_MOVE) {
		on_ended(m, x, exists ? &r : NULL);
		return;
	}
	m->running++;
	bool stopped = node_moves_judge(m, &g->plan->view, &r, x) == META_COPY_STOPPED;
	if (r.leader < 0 || x->to < 0)
		return;
	if (stopped || has_failed_target(g, &r)) {
		RK_RARE("moves: the target of a move fails");
		cancel(g, &r, x);
	} else if ((x->reason == META_MOVE_REPAIR || !m->node->conf->rookery_balance_enable) && originals_are_in_sync(&r)) {
		RK_RARE("moves: a move is no longer needed");
		cancel(g, &r, x);
	}
	count_bytes(g, &r, x);
}

/* --- the queue */

/* A broker may put all the replicas that it is copying into one directory. */
static bool
has_slots(const struct node_moves *m, const struct meta_even_part *p)
{
	for (int32_t i = 0; i < p->len; i++) {
		const struct node_move_broker *b = &m->broker[p->at[i]];
		int64_t bytes = b->arriving_bytes + p->bytes;
		if (b->arriving == 0 || meta_even_has(p->was, p->had, p->at[i]))
			continue;
		if (bytes + b->landed_bytes > b->replica_bytes_max || b->arriving >= BROKER_SMALL_MOVES
		    || (b->arriving >= BROKER_MOVES && bytes > BROKER_SMALL_BYTES))
			return false;
	}
	return true;
}

/* True if the partition is as the survey saw it, and the step still has its reason. */
static bool
is_still_needed(struct node_moves *m, const struct kp_partition_record *r, const struct meta_even_part *p)
{
	const struct node_move *own = node_moves_find(m, r);
	int32_t slot = 0;

	if (r->leader < 0 || meta_is_claimed(r) || (own != NULL && own->held_until_ms != 0))
		return false;
	if (p->lost == 0 && (meta_mover_of(r) != META_NOT_MOVING || r->isr.len < r->replicas.len))
		return false;
	for (int32_t i = 0; i < r->replicas.len; i++) {
		int32_t id = r->replicas.at[i];
		if (META_LISTED(r->removing_replicas, id))
			continue;
		if (slot == p->had || m->broker[p->was[slot]].id != id)
			return false;
		if (p->lost != 0 && !meta_even_has(p->at, p->len, p->was[slot])
		    && (META_LISTED(r->isr, id) || !node_moves_is_lost(m, node_moves_down_ms(m, r, i))))
			return false;
		slot++;
	}
	return slot == p->had;
}

static bool
has_room(struct pass *g, const struct node_move_broker *b, enum meta_move_reason reason, int64_t bytes)
{
	return meta_has_room(&(struct meta_survey_broker){ .reports = node_moves_reports(g->m, &g->plan->view, b),
	    .total_bytes = b->total_bytes, .free_bytes = b->free_bytes, .replica_bytes_max = b->replica_bytes_max,
	    .arriving_bytes = b->arriving_bytes + b->landed_bytes }, reason, bytes);
}

static void
start(struct pass *g, const struct meta_survey_part *step, const struct meta_even_part *p)
{
	struct node_moves *m = g->m;
	struct kp_partition_record r;
	int32_t *target = rk_arena_get(g->plan->work, (size_t)p->len, sizeof *target);

	if (target == NULL || !meta_partition(&g->plan->view, step->place.topic, step->place.partition, g->plan->work, &r)
	    || !is_still_needed(m, &r, p))
		return;
	const struct node_move_size *size = node_moves_size(m, &g->plan->view, &r);
	for (int32_t i = 0; i < p->len; i++) {
		target[i] = m->broker[p->at[i]].id;
		if (!meta_even_has(p->was, p->had, p->at[i])
		    && (size == NULL || !has_room(g, &m->broker[p->at[i]], step->reason, size->bytes)))
			return;
	}
	if (!redirect(g, &r, target, p->len, step->reason) || meta_mover_of(&r) != META_OWN_MOVE)
		return;
	count_bytes(g, &r, node_moves_find(m, &r));
	m->started[step->reason]++;
	m->running++;
}

/* A bit for each reason whose steps may still start. Shares depend on all brokers, but a repair or a relief only on
 * those that start() checks. So a broker that keeps changing holds up neither. */
static uint32_t
valid_reasons(struct node_moves *m)
{
	struct meta_survey *s = &m->plan->s;
	bool balances = m->node->conf->rookery_balance_enable;

	if (node_moves_paused(m))
		return 0;
	for (uint32_t i = 0; i < s->even.brokers; i++) {
		if (s->broker[i].rack != m->broker[i].rack)
			return 0;
		s->broker[i].registered = m->broker[i].registered;
		s->broker[i].fenced = m->broker[i].fenced;
	}
	return !meta_has_outage(s) << META_MOVE_REPAIR | balances << META_MOVE_DISK
	    | (balances && m->plan->changes == m->changes) << META_MOVE_BALANCE;
}

static void
start_some(struct pass *g)
{
	struct node_moves *m = g->m;
	struct meta_survey *s = &m->plan->s;
	uint32_t kept = 0, checks = 0, reasons = valid_reasons(m);

	for (uint32_t i = 0; i < s->steps; i++) {
		const struct meta_even_part *p = &s->even.part[s->step[i] - s->part];
		bool valid = (reasons >> s->step[i]->reason & 1) != 0;
		if (valid && (checks == CHECKS_MAX || m->running >= RUNNING_MAX || !has_slots(m, p))) {
			s->step[kept++] = s->step[i];
			continue;
		}
		s->step_bytes -= p->bytes * meta_even_arrivals(p);
		if (!valid)
			continue;
		checks++;
		start(g, s->step[i], p);
		rk_arena_reset(g->plan->work);
	}
	g->plan->examined += checks;
	s->steps = kept;
	if (checks == CHECKS_MAX)
		rk_timer_set(&m->node->timers, &m->timer, rk_now(m->node->env) + SOON_MS);
	if (kept > 0)
		return;
	node_survey_free(m->plan);
	m->plan = NULL;
}

/* --- the controller event */

static void
plan_moves(struct node_errand *e, struct meta_plan *p)
{
	struct node_moves *m = rk_of(e, struct node_moves, errand);
	struct pass g = { m, p, NULL };

	if (m->epoch < 0)
		return;
	for (struct node_move_broker *b = m->broker; b < m->broker + m->brokers; b++)
		b->leaving_bytes = b->arriving_bytes = b->arriving = 0;
	m->running = 0;
	rk_list_each_safe(&m->all, link, next) {
		watch(&g, rk_of(link, struct node_move, link));
		rk_arena_reset(p->work);
	}
	p->examined += m->running;
	if (m->plan != NULL)
		start_some(&g);
}

static void
log_progress(struct node_moves *m)
{
	uint32_t repairs = m->started[META_MOVE_REPAIR], disks = m->started[META_MOVE_DISK];
	int64_t now_ms = rk_now(m->node->env);

	if (m->cancelled > 0)
		rk_say(RK_INFO, "Cancelled the moves of %" PRIu32 " partitions: they are no longer needed, or their target has "
		    "failed, is full or has stopped copying.", m->cancelled);
	if (m->wave_ms == INT64_MAX && m->running > 0) {
		m->wave_ms = now_ms;
		if (repairs + disks + m->started[META_MOVE_BALANCE] > 0)
			rk_say(repairs > 0 ? RK_WARN : RK_INFO, "Started to move %" PRIu32 " partitions to %s. To follow or pause "
			    "that, run: rookery cluster moves", m->running + (m->plan == NULL ? 0 : m->plan->s.steps),
			    repairs > 0 ? "replace lost replicas" : disks > 0 ? "relieve a full disk" : "balance the brokers");
	} else if (m->wave_ms != INT64_MAX && m->running == 0 && m->plan == NULL) {
		rk_say(RK_INFO, "Moved %" PRIu32 " partitions (%" PRId64 " MB) in %" PRId64 " s.", m->wave_moves,
		    m->wave_bytes / 1000000, (now_ms - m->wave_ms) / 1000);
		m->wave_ms = INT64_MAX;
		m->wave_bytes = m->wave_moves = 0;
	}
}

static void
wake(struct node_moves *m, int64_t after_ms)
{
	int64_t at_ms = rk_now(m->node->env) + after_ms;

	if (at_ms < m->timer.at_ms && (m->plan != NULL || !rk_list_empty(&m->all)))
		rk_timer_set(&m->node->timers, &m->timer, at_ms);
}

static void
on_planned(struct node_errand *e, enum rk_err err)
{
	struct node_moves *m = rk_of(e, struct node_moves, errand);

	m->busy = false;
	if (err == RK_OK && m->epoch >= 0)
		log_progress(m);
	memset(m->started, 0, sizeof m->started);
	m->cancelled = 0;
	wake(m, WATCH_MS);
}

static void
on_timer(struct rk_timer *t, int64_t now_ms)
{
	struct node_moves *m = rk_of(t, struct node_moves, timer);

	(void)now_ms;
	if (m->node->stopping || m->node->failed)
		return;
	if (m->busy) {
		wake(m, SOON_MS);
		return;
	}
	m->busy = true;
	m->errand = (struct node_errand){ .plan = plan_moves, .done = on_planned };
	node_errand_add(m->node, &m->errand);
}

/* --- the component */

static void
reset(struct node_moves *m)
{
	rk_timer_stop(&m->node->timers, &m->timer);
	rk_timer_stop(&m->node->timers, &m->survey_timer);
	if (m->survey != NULL && !m->survey->deciding) { /* otherwise it is dropped when the worker is done */
		node_survey_free(m->survey);
		m->survey = NULL;
	}
	node_survey_free(m->plan);
	m->plan = NULL;
	node_moves_forget_facts(m);
	m->stale = m->near_repair = false;
	m->waits = m->running = m->wave_moves = 0;
	m->moving_bytes = m->wave_bytes = 0;
	m->uneven_ms = m->wave_ms = INT64_MAX;
	m->surveyed_ms = RK_LONG_AGO;
}

void
node_moves_end_of_turn(struct node *n)
{
	struct node_moves *m = n->moves;
	int32_t epoch = node_active_is(n) ? node_quorum_epoch(n) : -1;

	if (epoch == m->epoch)
		return;
	reset(m);
	m->epoch = epoch;
	if (epoch < 0)
		return;
	node_moves_read_brokers(m);
	node_survey_soon(m);
}

void
node_moves_on_record(struct node *n, int16_t type, const void *record)
{
	struct node_moves *m = n->moves;
	const struct kp_partition_change_record *change = record;
	const struct kp_config_record *config = record;

	if (m->epoch < 0)
		return;
	switch (type) {
	case KP_PARTITION_CHANGE_RECORD:
		if (change->replicas.len <= 0 && change->directories.len <= 0)
			return;
		wake(m, SOON_MS);
		if (m->plan != NULL) /* surveys repeat anyway */
			return;
		break;
	case KP_REMOVE_TOPIC_RECORD:
		node_moves_forget_topic(m, ((const struct kp_remove_topic_record *)record)->topic_id);
		break;
	case KP_CONFIG_RECORD:
		if (!rk_str_is(config->name, "rookery.repair.delay.ms") && !rk_str_is(config->name, "rookery.balance.enable")
		    && !rk_str_is(config->name, "rookery.maintenance.until.ms"))
			return;
		break;
	case KP_REGISTER_BROKER_RECORD:
	case KP_UNREGISTER_BROKER_RECORD:
	case KP_FENCE_BROKER_RECORD:
	case KP_UNFENCE_BROKER_RECORD:
	case KP_BROKER_REGISTRATION_CHANGE_RECORD:
		node_moves_read_brokers(m);
		break;
	case KP_PARTITION_RECORD:
		break;
	default:
		return;
	}
	node_survey_soon(m);
}

bool
node_moves_open(struct node *n)
{
	struct node_moves *m = n->moves = rk_new(struct node_moves);

	m->node = n;
	m->epoch = -1;
	m->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = on_timer };
	m->survey_timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = node_survey_run, .work = RK_WORK_NODE };
	rk_list_init(&m->all);
	return true;
}

void
node_moves_close(struct node *n)
{
	struct node_moves *m = n->moves;

	reset(m);
	node_survey_free(m->survey); /* no worker runs any more */
	rk_map_free(&m->own);
	rk_map_free(&m->topics);
	rk_mem_put(m->broker);
	rk_mem_put(m->rack);
	rk_mem_put(m);
	n->moves = NULL;
}
