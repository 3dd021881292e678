/* move_survey.c - reads every partition in scheduler slices, has a worker decide what should move, and makes that the
 * queue of moves.c.
 *
 * A survey follows a change of brokers, replicas or configs. It repeats only while something moves or waits, or while
 * balancing is on. The pause between two grows with the cluster, so surveys take about 1% of the core thread. */
#include "base/mem.h"
#include "base/say.h"
#include "src/node/controller/moves.h"
#include "src/node/inside.h"

enum {
	SOON_MS = 200, BUSY_MS = 2000, IDLE_MS = 10000, PARTITIONS_PER_MS = 5,
	NEAR_MS = 60000,        /* sizes are collected from so long before a repair */
	QUIET_MS = 10000,       /* after a broker has changed; others may be about to join too */
	PATIENCE_MS = 900000,
	DELETION_MS = 15000,    /* for a broker to delete a replica and report, after its configured delay */
	NEW_PARTITIONS = 1024,  /* room for those that are created during a survey; further ones wait for the next */
	SLICE_PARTITIONS = 2000,
};

struct reading {
	struct node_survey *survey;
	struct meta_view view;
	uint32_t left; /* of this slice */
};

void
node_survey_free(struct node_survey *x)
{
	if (x == NULL)
		return;
	rk_arena_free(&x->arena);
	rk_arena_free(&x->scratch);
	rk_mem_put(x->s.part);
	rk_mem_put(x->s.even.part);
	rk_mem_put(x->s.step);
	rk_mem_put(x);
}

int64_t
node_survey_patience_ms(const struct node_moves *m)
{
	int64_t delay_ms = m->node->conf->rookery_repair_delay_ms;

	return delay_ms < 0 ? PATIENCE_MS : rk_min(delay_ms, PATIENCE_MS);
}

static void
schedule(struct node_moves *m, int64_t at_ms)
{
	struct meta_view v;

	meta_view_begin(m->node->image, &v);
	at_ms = rk_max(at_ms, m->surveyed_ms + (int64_t)meta_partitions_count(&v) / PARTITIONS_PER_MS);
	meta_view_end(&v);
	if (at_ms < m->survey_timer.at_ms)
		rk_timer_set(&m->node->timers, &m->survey_timer, at_ms);
}

void
node_survey_soon(struct node_moves *m)
{
	bool scheduled = m->stale;

	m->stale = true;
	if (m->survey == NULL && !scheduled)
		schedule(m, rk_now(m->node->env) + SOON_MS);
}

/* --- reading */

/* A previous controller started it. It counts as a repair if a replica that leaves is unavailable. */
static void
adopt(struct node_moves *m, const struct kp_partition_record *r)
{
	enum meta_move_reason reason = META_MOVE_BALANCE;

	for (int32_t i = 0; i < r->replicas.len; i++)
		if (META_LISTED(r->removing_replicas, r->replicas.at[i]) && !META_LISTED(r->isr, r->replicas.at[i]))
			reason = META_MOVE_REPAIR;
	node_moves_track(m, r, reason);
}

static int32_t
index_of(struct node_moves *m, int32_t id)
{
	struct node_move_broker *b = node_moves_broker(m, id);

	return (int32_t)(b - m->broker);
}

/* Fills was with the replicas that stay, and behind them with the brokers that must not get the partition. */
static void
read_replicas(struct node_survey *x, const struct kp_partition_record *r, const struct node_move_size *size,
    int32_t *was)
{
	struct node_moves *m = x->moves;
	struct meta_survey_part *part = &x->s.part[x->s.even.parts];
	struct meta_even_part *p = &x->s.even.part[x->s.even.parts];

	for (int32_t i = 0; i < r->replicas.len; i++) {
		int32_t id = r->replicas.at[i], b = index_of(m, id);
		int64_t down_ms = node_moves_down_ms(m, r, i);
		if (down_ms == INT64_MAX && !META_LISTED(r->isr, id))
			m->broker[b].lagging_bytes += node_moves_left_bytes(size, id);
		if (META_LISTED(r->removing_replicas, id))
			continue;
		if (node_moves_is_copying(r, id))
			x->moving_bytes += node_moves_left_bytes(size, id);
		if (down_ms != INT64_MAX && p->lost == 0)
			part->down = b;
		if (p->had < META_EVEN_LOST_MAX && node_moves_is_lost(m, down_ms))
			p->lost |= UINT64_C(1) << p->had;
		x->near_repair |= down_ms != INT64_MAX && node_moves_is_lost(m, down_ms - NEAR_MS);
		was[p->had++] = b;
	}
	for (int32_t i = 0; i < r->replicas.len; i++)
		if (META_LISTED(r->removing_replicas, r->replicas.at[i]) && node_moves_down_ms(m, r, i) != INT64_MAX)
			was[p->had + p->barred++] = index_of(m, r->replicas.at[i]);
	part->stalled = size != NULL && rk_now(m->node->env) < size->stalled_until_ms
	    && !META_LISTED(r->isr, size->stalled_on);
	if (part->stalled) {
		part->stalled_reason = size->stalled_reason;
		part->stalled_on = was[p->had + p->barred++] = index_of(m, size->stalled_on);
	}
}

static bool
read_partition(void *arg, const struct kp_partition_record *r)
{
	struct reading *reading = arg;
	struct node_survey *x = reading->survey;
	struct node_moves *m = x->moves;
	const struct node_move_size *size = node_moves_size(m, &reading->view, r);
	const struct node_move *own = node_moves_find(m, r);
	enum meta_mover mover = meta_mover_of(r);
	int32_t *was = rk_arena_get(&x->arena, 2 * (size_t)r->replicas.len + 1, sizeof *was);

	if (was == NULL || x->s.even.parts == x->capacity)
		return false;
	if (mover == META_OWN_MOVE && own == NULL)
		adopt(m, r);
	x->s.moving |= mover == META_OWN_MOVE;
	x->s.others |= mover == META_OTHER_MOVE;
	x->s.part[x->s.even.parts] = (struct meta_survey_part){ .place = { r->topic_id, r->partition_id }, .down = -1,
		.copies = r->isr.len, .leaderless = r->leader < 0, .unsized = size == NULL,
		.busy = meta_is_claimed(r) || (own != NULL && own->held_until_ms != 0),
		.settled = mover == META_NOT_MOVING && r->leader >= 0 && r->isr.len == r->replicas.len };
	struct meta_even_part *p = &x->s.even.part[x->s.even.parts];
	*p = (struct meta_even_part){ .was = was, .at = was + r->replicas.len + 1,
		.bytes = size == NULL ? 0 : size->bytes };
	read_replicas(x, r, size, was);
	p->want = p->had;
	x->s.even.parts += p->had > 0;
	return --reading->left > 0 && (reading->left % 64 != 0 || rk_slice_more(&m->node->timers, &x->slice, RK_WORK_NODE));
}

static void
read_brokers(struct node_survey *x, const struct meta_view *v)
{
	struct node_moves *m = x->moves;
	const struct conf *c = m->node->conf;
	int64_t now_ms = rk_now(m->node->env);

	x->s.broker = rk_arena_get(&x->arena, m->brokers, sizeof *x->s.broker);
	x->s.even.broker = rk_arena_get(&x->arena, m->brokers, sizeof *x->s.even.broker);
	x->s.even.brokers = m->brokers;
	for (uint32_t i = 0; i < m->brokers && !x->arena.over; i++) {
		struct node_move_broker *b = &m->broker[i];
		b->failed_ms = b->failed_seen ? b->failed_ms : INT64_MAX;
		x->s.broker[i] = (struct meta_survey_broker){ .id = b->id, .rack = b->rack, .registered = b->registered,
			.fenced = b->fenced, .active = b->active, .reports = node_moves_reports(m, v, b),
			.total_bytes = b->total_bytes, .free_bytes = b->free_bytes, .replica_bytes_max = b->replica_bytes_max,
			.arriving_bytes = b->lagging_bytes + b->landed_bytes, .leaving_bytes = b->leaving_bytes,
			.relieved = b->reported_ms - b->relieved_ms - DELETION_MS < c->log_segment_delete_delay_ms };
	}
	x->s.repairs = c->rookery_repair_delay_ms >= 0;
	x->s.balances = c->rookery_balance_enable;
	x->s.paused = node_moves_paused(m);
	x->s.quiet = now_ms - m->changed_ms >= QUIET_MS;
	x->s.moving |= m->running > 0;
	x->s.accepts_uneven = m->uneven_ms == INT64_MAX || now_ms - m->uneven_ms < node_survey_patience_ms(m);
}

static struct node_survey *
begin(struct node_moves *m, const struct meta_view *v)
{
	struct node_survey *x = rk_new(struct node_survey);

	x->moves = m;
	x->epoch = m->epoch;
	x->changes = m->changes;
	x->capacity = (uint32_t)meta_partitions_count(v) + NEW_PARTITIONS;
	x->s.part = rk_mem_grow(NULL, x->capacity * sizeof *x->s.part);
	x->s.even.part = rk_mem_grow(NULL, x->capacity * sizeof *x->s.even.part);
	x->s.step = rk_mem_grow(NULL, x->capacity * sizeof *x->s.step);
	x->s.moving = m->running > 0 || m->plan != NULL;
	rk_arena_init(&x->arena, SIZE_MAX);
	rk_arena_init(&x->scratch, SIZE_MAX);
	for (struct node_move_broker *b = m->broker; b < m->broker + m->brokers; b++) {
		b->failed_seen = false;
		b->lagging_bytes = 0;
	}
	m->stale = false;
	return x;
}

/* --- the result */

static void
take_waits(struct node_moves *m, struct node_survey *x)
{
	for (struct meta_wait *w = x->s.wait; w < x->s.wait + x->s.waits; w++) {
		for (const struct meta_wait *old = m->wait; old < m->wait + m->waits; old++)
			w->logged |= old->logged && old->reason == w->reason && old->cause == w->cause && old->broker == w->broker;
		if (w->logged || !node_moves_needs_operator(m, w))
			continue;
		w->logged = true;
		struct rk_str text = node_moves_wait_text(m, w, &x->scratch);
		rk_say(RK_WARN, "%.*s", (int)rk_max(text.len, 0), text.at);
	}
	m->waits = x->s.waits;
	memcpy(m->wait, x->s.wait, m->waits * sizeof *m->wait);
}

/* A plan that evens is carried out whole, because only the whole is known to be an improvement. It gives way to
 * repair and relief, and to the reassignments of others, whose bytes it has not counted. */
static void
take(struct node_moves *m, struct node_survey *x)
{
	int64_t now_ms = rk_now(m->node->env);

	take_waits(m, x);
	m->near_repair = x->near_repair;
	m->moving_bytes = x->moving_bytes;
	if (x->s.judged)
		m->uneven_ms = !x->s.uneven ? INT64_MAX : x->s.even.only_leaving ? rk_min(m->uneven_ms, now_ms) : RK_LONG_AGO;
	if (x->s.steps == 0 && !x->s.others && m->plan != NULL && m->plan->s.repair_steps == 0) {
		node_survey_free(x);
		return;
	}
	node_survey_free(m->plan);
	m->plan = x;
	if (x->s.steps > 0)
		return;
	node_survey_free(x);
	m->plan = NULL;
}

static void
decide(void *arg)
{
	meta_decide_moves(&((struct node_survey *)arg)->s);
}

static void
on_decided(void *arg, enum rk_err err)
{
	struct node_survey *x = arg;
	struct node_moves *m = x->moves;
	struct node *n = m->node;

	m->survey = NULL;
	m->surveyed_ms = rk_now(n->env);
	bool good = err == RK_OK && x->epoch == m->epoch, others = x->s.others;
	if (good)
		take(m, x);
	else
		node_survey_free(x);
	if (m->epoch < 0)
		return;
	bool moves = m->plan != NULL || !rk_list_empty(&m->all);
	if (moves)
		rk_timer_set(&n->timers, &m->timer, m->surveyed_ms);
	if (m->stale || !good || moves || others || m->waits > 0 || m->surveyed_ms - m->changed_ms < QUIET_MS)
		schedule(m, m->surveyed_ms + (m->stale ? SOON_MS : BUSY_MS));
	else if (n->conf->rookery_balance_enable)
		schedule(m, m->surveyed_ms + IDLE_MS);
}

void
node_survey_run(struct rk_timer *t, int64_t now_ms)
{
	struct node_moves *m = rk_of(t, struct node_moves, survey_timer);
	struct node *n = m->node;
	struct reading reading = { .left = SLICE_PARTITIONS };

	if (n->stopping || n->failed)
		return;
	if (m->survey == NULL && m->registered < 2) { /* nothing can move, and a cluster of one sleeps */
		m->stale = m->near_repair = false;
		m->waits = 0;
		return;
	}
	meta_view_begin(n->image, &reading.view);
	struct node_survey *x = reading.survey = m->survey = m->survey != NULL ? m->survey : begin(m, &reading.view);
	x->slice = (struct rk_slice){ 0 };
	(void)rk_slice_more(&n->timers, &x->slice, RK_WORK_NODE);
	bool more = meta_partitions_visit(&reading.view, false, &x->next, &x->scratch, read_partition, &reading)
	    && x->s.even.parts < x->capacity;
	if (!more)
		read_brokers(x, &reading.view);
	meta_view_end(&reading.view);
	if (x->arena.over) {
		on_decided(x, RK_NO_MEMORY);
	} else if (more) {
		rk_timer_set(&n->timers, t, now_ms);
	} else {
		x->deciding = true;
		rk_work(n->env, 0, decide, on_decided, x);
	}
}
