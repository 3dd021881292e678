/* witness.c - a voter's promises to the nodes that ping it, and the count of the voters that miss one. See liveness.h.
 *
 * A voter reports only a process that has pinged it, because only that process is known to keep a short lease. */
#include "base/logging/rare.h"
#include "base/mem.h"
#include "src/node/liveness/liveness_in.h"

enum {
	DRIFT_MS = 20,      /* added to a promise: two clocks differ by far less within one lease */
	OWN_VOTE = 1u << NODE_VOTERS_MAX,
};

struct watched {
	struct rk_node by_id;
	struct rk_list link;
	int32_t id;
	struct rk_uuid incarnation;
	uint64_t connection;    /* of its latest ping */
	int64_t pinged_ms;
	int32_t lease_ms;
	int64_t promised_ms;    /* INT64_MAX: it has asked for no lease */
	int64_t peer_heard_ms;  /* when a broker last exchanged a replica fetch with it */
	uint32_t votes;         /* the voters that missed it when the current round began: OWN_VOTE, and one bit per slot */
	int64_t missed_ms;      /* the latest round in which a majority did, or -1 */
};

static uint64_t
hash_of(int32_t id)
{
	return rk_hash(&id, sizeof id, 0);
}

static struct watched *
find(const struct node_pings *l, int32_t id)
{
	for (struct rk_node *m = rk_map_first(&l->watched, hash_of(id)); m != NULL; m = rk_map_next(m))
		if (rk_of(m, struct watched, by_id)->id == id)
			return rk_of(m, struct watched, by_id);
	return NULL;
}

static void
forget(struct node_pings *l, struct watched *w)
{
	rk_map_del(&l->watched, &w->by_id);
	rk_list_del(&w->link);
	rk_mem_put(w);
}

static void
promise(struct watched *w, int64_t now_ms)
{
	w->promised_ms = w->lease_ms > 0 ? now_ms + w->lease_ms + DRIFT_MS : INT64_MAX;
	w->votes = 0;
	w->missed_ms = -1;
}

/* A node that was stalled itself may not have read the pings that were sent meanwhile, so it renews every promise. */
static void
check_stall(struct node_pings *l, int64_t now_ms)
{
	bool stalled = now_ms - l->awake_ms > 2 * NODE_PING_MS;

	/* Pings that have waited so long are from nodes that count on being forgotten. */
	if (l->awake_ms > 0 && now_ms - l->awake_ms > NODE_FORGET_MS)
		l->backlog_ms = now_ms + NODE_LEASE_MS;
	l->awake_ms = now_ms;
	if (!stalled)
		return;
	rk_list_each(&l->watch_list, m) {
		struct watched *w = rk_of(m, struct watched, link);
		if (now_ms < l->backlog_ms)
			w->lease_ms = 0;
		if (l->enabled && w->promised_ms <= now_ms)
			RK_RARE("liveness: a stalled voter reports nobody");
		promise(w, now_ms);
	}
}

/* --- pings */

void
node_witness_note_peers(struct node_pings *l, const struct kp_ping_req *q)
{
	int64_t now_ms = rk_now(l->node->env);

	for (int32_t i = 0; i < q->peers.len; i++) {
		struct watched *w = find(l, q->peers.at[i].broker_id);
		if (w != NULL)
			w->peer_heard_ms = rk_max(w->peer_heard_ms, now_ms - rk_max(q->peers.at[i].age_ms, 0));
	}
}

static void
note_ping(struct node_pings *l, const struct kp_ping_req *q, uint64_t connection, int64_t now_ms)
{
	struct watched *w = find(l, q->node_id);

	if (w == NULL && l->watched.count == NODE_WATCHED_MAX)
		return;
	if (w == NULL) {
		w = rk_new(struct watched);
		w->id = q->node_id;
		rk_map_add(&l->watched, &w->by_id, hash_of(w->id));
		rk_list_add(&l->watch_list, &w->link);
	} else if (connection < w->connection && rk_uuid_eq(w->incarnation, q->incarnation_id)) {
		return; /* The sender has abandoned that connection, and may have asked for a longer lease since. */
	}
	w->incarnation = q->incarnation_id;
	w->connection = connection;
	w->pinged_ms = now_ms;
	w->lease_ms = now_ms < l->backlog_ms ? 0 : q->lease_ms;
	promise(w, now_ms);
	node_witness_note_peers(l, q);
	node_census_note(l, q);
	if (q->leader_epoch == node_quorum_epoch(l->node) && q->node_id == l->node->shared.leader_id) {
		l->leader = q->node_id;
		l->leader_epoch = q->leader_epoch;
		rk_timer_set(&l->node->timers, &l->leader_due, w->promised_ms);
	}
}

static void
list_silent(const struct node_pings *l, struct kp_ping_res *res, struct rk_arena *a, int64_t now_ms)
{
	res->silent.at = rk_arena_get(a, l->watched.count, sizeof *res->silent.at);
	rk_list_each(&l->watch_list, m) {
		const struct watched *w = rk_of(m, struct watched, link);
		if (res->silent.at != NULL && w->promised_ms <= now_ms)
			res->silent.at[res->silent.len++]
			    = (struct kp_ping_res_silent){ w->id, w->incarnation, (int32_t)(now_ms - w->promised_ms) };
	}
}

enum rk_err
node_witness_serve(struct node *n, struct api_call *c, uint64_t connection, const struct kp_ping_req *q,
    struct kp_ping_res *res)
{
	struct node_pings *l = n->liveness;
	int64_t now_ms = rk_now(n->env);

	if (l->configured)
		return RK_UNSUPPORTED_VERSION;
	check_stall(l, now_ms);
	note_ping(l, q, connection, now_ms);
	node_liveness_pinged_by(l, q->node_id);
	res->leader_id = node_quorum_public_leader(n);
	res->leader_epoch = node_quorum_epoch(n);
	if (l->enabled && q->leader_epoch >= 0) /* only the active controller fences */
		list_silent(l, res, &c->arena, now_ms);
	if (node_leads(n))
		node_census_list(l, res, &c->arena);
	return RK_OK;
}

/* --- the quorum's leader */

static void
leader_due(struct rk_timer *t, int64_t now_ms)
{
	struct node_pings *l = rk_of(t, struct node_pings, leader_due);
	const struct watched *w = find(l, l->leader);

	check_stall(l, now_ms);
	if (w == NULL || !l->enabled)
		return;
	if (w->promised_ms > now_ms)
		rk_timer_set(&l->node->timers, t, w->promised_ms);
	else
		node_quorum_leader_silent(l->node, l->leader_epoch);
}

/* --- counting */

static void
vote(struct node_pings *l, struct watched *w, uint32_t bit)
{
	w->votes |= bit;
	uint32_t count = (uint32_t)__builtin_popcount(w->votes & ~OWN_VOTE) + l->votes;
	if (2 * count <= l->voters || w->missed_ms == l->round_ms)
		return;
	w->missed_ms = l->round_ms;
	l->node->on_silent(l->node, w->id);
}

void
node_witness_begin_round(struct node_pings *l, bool voters_changed)
{
	check_stall(l, l->round_ms);
	rk_list_each_safe(&l->watch_list, m, next) {
		struct watched *w = rk_of(m, struct watched, link);
		w->votes = 0;
		if (voters_changed) { /* it may count on other voters now, so only its next ping makes it watched again */
			w->lease_ms = 0;
			promise(w, l->round_ms);
		}
		if (l->round_ms - w->pinged_ms > NODE_FORGET_MS)
			forget(l, w);
		else if (l->enabled && w->promised_ms <= l->round_ms && node_leads(l->node))
			vote(l, w, OWN_VOTE);
	}
}

/* The voter may have responded at any time since the round began, so that time is taken off what it reports. */
void
node_witness_count(struct node_pings *l, uint32_t slot, const struct kp_ping_res *res)
{
	int64_t took_ms = rk_now(l->node->env) - l->round_ms;

	for (int32_t i = 0; i < res->silent.len; i++) {
		const struct kp_ping_res_silent *s = &res->silent.at[i];
		struct watched *w = find(l, s->node_id);
		if (w != NULL && w->votes != 0 && s->overdue_ms >= took_ms && rk_uuid_eq(w->incarnation, s->incarnation_id))
			vote(l, w, 1u << slot);
	}
}

bool
node_liveness_silent(struct node *n, int32_t id, struct node_silence *s)
{
	struct node_pings *l = n->liveness;
	const struct watched *w = find(l, id);
	int64_t now_ms = rk_now(n->env);

	check_stall(l, now_ms);
	if (w == NULL || w->missed_ms < 0 || !l->enabled)
		return false;
	if (now_ms - w->peer_heard_ms < NODE_LEASE_MS) {
		RK_RARE("liveness: a peer hears a broker that the voters miss");
		return false;
	}
	*s = (struct node_silence){ w->missed_ms, w->lease_ms, w->incarnation };
	return true;
}

bool
node_liveness_reports(struct node *n, int32_t id)
{
	const struct watched *w = find(n->liveness, id);

	return id == n->conf->node_id || (w != NULL && rk_now(n->env) - w->pinged_ms <= 2 * NODE_PING_MS);
}

bool
node_liveness_reports_registered(struct node *n, int32_t id)
{
	if (id == n->conf->node_id)
		return n->shared.broker_epoch >= 0;
	return node_liveness_reports(n, id)
	    && rk_uuid_eq(find(n->liveness, id)->incarnation, node_broker_seen(n, id).incarnation);
}

void
node_witness_init(struct node_pings *l)
{
	rk_list_init(&l->watch_list);
	l->leader_due = (struct rk_timer){ .at_ms = INT64_MAX, .fire = leader_due };
}

void
node_witness_free(struct node_pings *l)
{
	rk_timer_stop(&l->node->timers, &l->leader_due);
	while (!rk_list_empty(&l->watch_list))
		forget(l, rk_of(l->watch_list.next, struct watched, link));
	rk_map_free(&l->watched);
}
