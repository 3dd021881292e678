/* ping.c - pings the voters, and keeps this node's short lease. See liveness.h. */
#include "base/logging/rare.h"
#include "base/mem.h"
#include "base/say.h"
#include "protocol/gen/keys.h"
#include "src/core/broker.h"
#include "src/meta/mirror/store.h"
#include "src/node/liveness/liveness_in.h"

enum {
	DISABLED_PING_MS = 2000, /* between rounds that only ask whether the voters take part */
	TIMEOUT_MS = 2000,
	FAILOVER_MS = 1250,      /* from the end of a lease until the other brokers know the new leaders */
	BACKOFF_MAX = 3,         /* at this level the lease would exceed the broker's session, so it asks for none */
	CALM_MS = 300000,        /* without a false alarm for so long, the lease is halved */
};

/* --- the lease */

int32_t
node_liveness_lease_ms(const struct node *n)
{
	const struct node_pings *l = n->liveness;

	return l->enabled && l->started && l->backoff < BACKOFF_MAX ? NODE_LEASE_MS << l->backoff : 0;
}

int64_t
node_liveness_lease_end(const struct node *n)
{
	return n->liveness->lease_end_ms;
}

/* The latest time up to which a majority is bound. This node never reports itself, and a voter that it has not pinged
 * cannot. */
static int64_t
majority_promise(const struct node_pings *l)
{
	int64_t end_ms = INT64_MAX;

	for (const struct node_pinged *p = l->pinged; p < l->pinged + NODE_VOTERS_MAX; p++) {
		uint32_t free_by_then = 0;
		for (const struct node_pinged *o = l->pinged; p->id >= 0 && o < l->pinged + NODE_VOTERS_MAX; o++)
			free_by_then += o->id >= 0 && o->promised_ms <= p->promised_ms;
		if (p->id >= 0 && 2 * free_by_then >= l->voters)
			end_ms = rk_min(end_ms, p->promised_ms);
	}
	return end_ms;
}

/* A silence that Kafka's timeouts would have tolerated was a false alarm. */
static void
back_off(struct node_pings *l, int64_t now_ms)
{
	int32_t lease_ms = node_liveness_lease_ms(l->node);

	if (lease_ms == 0 || now_ms - l->lease_end_ms + lease_ms >= l->node->conf->broker_session_timeout_ms)
		return;
	RK_RARE("liveness: a false alarm doubles the lease");
	l->backoff++;
	l->backoff_ms = now_ms;
	rk_say(RK_INFO, "This node was out of contact with the controllers for %" PRId64 " ms. To avoid false alarms, it now "
	    "counts as hung only after %d ms of silence.", now_ms - l->lease_end_ms + lease_ms,
	    l->backoff < BACKOFF_MAX ? 2 * lease_ms : l->node->conf->broker_session_timeout_ms);
}

static void
update_lease(struct node_pings *l)
{
	int64_t now_ms = rk_now(l->node->env), end_ms = majority_promise(l);

	if (l->lease_end_ms <= now_ms && end_ms > now_ms)
		back_off(l, now_ms);
	l->lease_end_ms = end_ms;
}

/* --- one voter */

/* Begins a round, unless one is scheduled. */
static void
wake(struct node_pings *l)
{
	if (!l->configured && l->round.at_ms == INT64_MAX)
		rk_timer_set(&l->node->timers, &l->round, rk_now(l->node->env));
}

static void
note_takes_part(struct node_pings *l, struct node_pinged *p)
{
	if (!p->takes_part)
		rk_timer_set(&l->node->timers, &l->round, rk_min(l->round.at_ms, l->round_ms + NODE_PING_MS));
	p->takes_part = true;
}

static void
on_response(struct node_ask *ask, enum rk_err err, const void *response, int16_t version)
{
	struct node_pinged *p = rk_of(ask, struct node_pinged, ask);
	struct node_pings *l = p->node->liveness;
	const struct kp_ping_res *res = response;

	(void)version;
	if (p->node->ended)
		return;
	/* The voter may be running behind a firewall. If that rejects both directions, it takes this node for dead at once. */
	if (err == RK_NETWORK_EXCEPTION && node_link_refused(p->link) && p->req.lease_ms > 0) {
		p->promised_ms = rk_min(p->promised_ms, rk_now(p->node->env));
		update_lease(l);
	}
	if (err == RK_OK)
		err = rk_err_of_wire(res->error_code);
	if (err != RK_OK && err != RK_UNSUPPORTED_VERSION)
		return;
	if (err == RK_OK)
		note_takes_part(l, p);
	else
		p->takes_part = false;
	p->responded_ms = rk_now(p->node->env);
	p->promised_ms = err == RK_OK && p->req.lease_ms > 0 ? p->sent_ms + p->req.lease_ms : INT64_MAX;
	update_lease(l);
	if (err != RK_OK)
		return;
	/* Within an epoch, only the leader's own response counts, because it shows that its known address works. */
	if (res->leader_id == p->id || res->leader_epoch > node_quorum_epoch(p->node))
		node_quorum_hint(p->node, res->leader_epoch, res->leader_id);
	if (res->leader_id == p->id && res->leader_epoch == node_quorum_epoch(p->node)) {
		l->disks.led_ms = p->responded_ms;
		node_census_apply(l, res);
	}
	if (p->sent_ms == l->round_ms)
		node_witness_count(l, (uint32_t)(p - l->pinged), res);
}

static void *
copy_list(struct node_pinged *p, const void *at, int32_t count, size_t size)
{
	if (count == 0)
		return NULL;
	void *copy = rk_arena_get(&p->arena, (size_t)count, size);
	rk_assert(copy != NULL);
	return memcpy(copy, at, (size_t)count * size);
}

static void
send_ping(struct node_pinged *p, const struct kp_ping_req *req)
{
	rk_arena_reset(&p->arena);
	p->req = *req;
	p->req.voter_id = p->id;
	p->req.peers.at = copy_list(p, req->peers.at, req->peers.len, sizeof *req->peers.at);
	p->req.reached.at = copy_list(p, req->reached.at, req->reached.len, sizeof *req->reached.at);
	p->req.unreached.at = copy_list(p, req->unreached.at, req->unreached.len, sizeof *req->unreached.at);
	p->req.impaired_dirs.at = copy_list(p, req->impaired_dirs.at, req->impaired_dirs.len, sizeof *req->impaired_dirs.at);
	p->sent_ms = rk_now(p->node->env);
	/* A voter that stays unreachable is asked for no lease any more, and then forgets this node. */
	if (p->sent_ms - p->responded_ms > NODE_FORGET_MS)
		p->req.lease_ms = 0;
	if (p->sent_ms - p->responded_ms > 2 * NODE_FORGET_MS + 2 * TIMEOUT_MS)
		p->promised_ms = INT64_MAX;
	/* The ping replaces the voter's promise even if its response is lost. */
	if (p->req.lease_ms > 0)
		p->promised_ms = rk_min(p->promised_ms, p->sent_ms + p->req.lease_ms);
	node_link_ask(p->link, &p->ask, KP_PING, 0, 0, &p->req, TIMEOUT_MS);
}

static void
drop_voter(struct node_pinged *p)
{
	if (p->id < 0)
		return;
	node_ask_forget(&p->ask);
	node_link_free(p->link);
	rk_arena_free(&p->arena);
	p->id = -1;
}

static struct node_pinged *
slot_of(struct node_pings *l, int32_t id)
{
	for (struct node_pinged *p = l->pinged; p < l->pinged + NODE_VOTERS_MAX; p++)
		if (p->id == id)
			return p;
	return NULL;
}

/* An unreachable voter never responds, but its own pings show that it takes part. */
void
node_liveness_pinged_by(struct node_pings *l, int32_t id)
{
	struct node_pinged *p = id >= 0 ? slot_of(l, id) : NULL;

	if (p != NULL)
		note_takes_part(l, p);
	wake(l);
}

static void
add_voter(struct node_pings *l, const struct node_voter_address *v)
{
	struct node_pinged *p = slot_of(l, -1);
	char name[24];

	rk_assert(p != NULL);
	snprintf(name, sizeof name, "ping-%" PRId32, l->node->conf->node_id);
	*p = (struct node_pinged){ .node = l->node, .id = v->id, .promised_ms = INT64_MAX,
		.responded_ms = rk_now(l->node->env),
		.link = node_link_new(l->node, RK_TO_CONTROLLER, name, v->host, v->port) };
	node_ask_init(&p->ask, on_response);
	rk_arena_init(&p->arena, 1u << 20);
}

/* --- a round */

/* True if the voters have changed since the previous round. */
static bool
update_voters(struct node_pings *l)
{
	struct node_voter_address voter[NODE_VOTERS_MAX];
	uint32_t former = l->voters;
	bool voted = l->votes, dropped = false;

	l->voters = node_quorum_voters(l->node, voter);
	l->votes = false;
	for (struct node_pinged *p = l->pinged; p < l->pinged + NODE_VOTERS_MAX; p++) {
		bool stays = false;
		for (uint32_t i = 0; i < l->voters; i++)
			stays |= voter[i].id == p->id;
		dropped |= !stays && p->id >= 0;
		if (!stays)
			drop_voter(p);
	}
	for (const struct node_voter_address *v = voter; v < voter + l->voters; v++) {
		struct node_pinged *p = slot_of(l, v->id);
		if (v->id == l->node->conf->node_id)
			l->votes = true;
		else if (v->host != NULL && p == NULL)
			add_voter(l, v);
		else if (v->host != NULL)
			node_link_to(p->link, v->host, v->port);
	}
	return former > 0 && (dropped || former != l->voters || voted != l->votes);
}

static bool
has_kafka_broker(struct node *n)
{
	struct kp_register_broker_record b;
	struct rk_arena a;
	struct meta_view v;
	bool found = false;

	rk_arena_init(&a, 1u << 20);
	meta_view_begin(n->image, &v);
	for (int64_t id = 0; !found && meta_broker_next(&v, id, &a, &b); id = (int64_t)b.broker_id + 1) {
		found = !meta_mirror_broker_capable(&b);
		rk_arena_reset(&a);
	}
	meta_view_end(&v);
	rk_arena_free(&a);
	return found;
}

static void
update_mode(struct node_pings *l, int64_t now_ms)
{
	if (l->brokers_changed)
		l->kafka_broker = has_kafka_broker(l->node);
	l->brokers_changed = false;
	l->started |= l->node->ready;
	l->enabled = !l->kafka_broker;
	for (const struct node_pinged *p = l->pinged; p < l->pinged + NODE_VOTERS_MAX; p++)
		l->enabled &= p->id < 0 || p->takes_part;
	if (l->backoff > 0 && now_ms - l->backoff_ms >= CALM_MS) {
		l->backoff--;
		l->backoff_ms = now_ms;
	}
}

static void
add_peer(void *request, int32_t broker, int64_t age_ms)
{
	struct kp_ping_req *req = request;

	if (age_ms < NODE_LEASE_MS && req->peers.len < NODE_PEERS_MAX)
		req->peers.at[req->peers.len++] = (struct kp_ping_req_peers){ broker, (int32_t)age_ms };
}

/* A broker that replicates with others is replaced soon after its lease. If its loop blocks, clients should leave. */
static void
set_watchdog(struct node_pings *l, const struct kp_ping_req *req)
{
	struct rk_env *env = l->node->env;

	if (req->peers.len > 0) /* the first round after a shorter stall has none */
		l->replicates_until_ms = l->round_ms + l->node->conf->broker_session_timeout_ms;
	bool replaceable = req->lease_ms > 0 && l->round_ms < l->replicates_until_ms && l->lease_end_ms != INT64_MAX
	    && (!l->votes || l->voters > 2);
	if (env->world->watchdog != NULL)
		env->world->watchdog(env, replaceable ? req->lease_ms + FAILOVER_MS : 0);
}

static void
begin_round(struct rk_timer *t, int64_t now_ms)
{
	struct node_pings *l = rk_of(t, struct node_pings, round);
	struct node *n = l->node;
	struct kp_ping_req_peers peers[NODE_PEERS_MAX];
	int32_t reached[NODE_PEERS_MAX], unreached[NODE_PEERS_MAX];
	bool others = false;

	l->round_ms = now_ms;
	bool voters_changed = update_voters(l);
	update_mode(l, now_ms);
	struct kp_ping_req req = { .cluster_id = rk_str_of(n->cluster_id), .node_id = n->conf->node_id,
		.incarnation_id = n->broker_incarnation, .lease_ms = node_liveness_lease_ms(n),
		.leader_epoch = node_leads(n) ? node_quorum_epoch(n) : -1, .peers.at = peers,
		.metadata_wait_ms = -1, .data_wait_ms = -1, .reached.at = reached, .unreached.at = unreached };
	if (l->enabled && n->conf->is_broker)
		core_brokers_fetched(n->core, add_peer, &req);
	node_own_disks_report(l, &req);
	node_reach_report(l, &req);
	for (struct node_pinged *p = l->pinged; p < l->pinged + NODE_VOTERS_MAX; p++) {
		others |= p->id >= 0;
		if (p->id >= 0 && !node_ask_busy(&p->ask))
			send_ping(p, &req);
	}
	update_lease(l);
	set_watchdog(l, &req);
	node_witness_note_peers(l, &req);
	node_witness_begin_round(l, voters_changed);
	node_census_note(l, &req);
	node_census_round(l);
	node_own_disks_judge(l);
	if (others || l->watched.count > 0)
		rk_timer_set(&n->timers, t, now_ms + (l->enabled ? NODE_PING_MS : DISABLED_PING_MS));
}

/* --- the component */

/* The voters are not among the records that arrive here, but a quorum of several nodes writes some every second. */
void
node_liveness_on_record(struct node *n, int16_t type, const void *record)
{
	(void)record;
	n->liveness->brokers_changed |= type == KP_REGISTER_BROKER_RECORD || type == KP_UNREGISTER_BROKER_RECORD;
	wake(n->liveness);
}

void
node_liveness_on_snapshot(struct node *n)
{
	n->liveness->brokers_changed = true;
	wake(n->liveness);
}

bool
node_liveness_open(struct node *n)
{
	struct node_pings *l = n->liveness = rk_new(struct node_pings);

	l->node = n;
	l->configured = conf_is_set(n->conf, "broker.session.timeout.ms")
	    || conf_is_set(n->conf, "broker.heartbeat.interval.ms")
	    || conf_is_set(n->conf, "controller.quorum.fetch.timeout.ms");
	l->round = (struct rk_timer){ .at_ms = INT64_MAX, .fire = begin_round };
	l->lease_end_ms = INT64_MAX;
	for (struct node_pinged *p = l->pinged; p < l->pinged + NODE_VOTERS_MAX; p++)
		p->id = -1;
	node_witness_init(l);
	l->disks.dir = rk_mem_get((n->dirs + 1) * sizeof *l->disks.dir);
	rk_list_init(&l->probes);
	rk_list_init(&l->census_list);
	return true;
}

void
node_liveness_close(struct node *n)
{
	struct node_pings *l = n->liveness;

	for (struct node_pinged *p = l->pinged; p < l->pinged + NODE_VOTERS_MAX; p++)
		drop_voter(p);
	rk_timer_stop(&n->timers, &l->round);
	node_witness_free(l);
	node_reach_free(l);
	node_census_free(l);
	rk_mem_put(l->disks.dir);
	rk_mem_put(l);
	n->liveness = NULL;
}
