/* clocks.c - reads the wall clocks of the voters and of some brokers, for rk_expiry_date (base/formats/clock.h).
 *
 * A peer's clock is kept as an offset from this node's monotonic clock. A jump of this node's wall clock is therefore
 * noticed at its next use, without a request. A node without peers sends nothing and has no timer. */
#include "base/formats/clock.h"
#include "base/mem.h"
#include "protocol/gen/describe_clock.h"
#include "protocol/gen/keys.h"
#include "src/node/client/client.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/senders/senders.h"

enum {
	INTERVAL_MS = 10000,
	PAUSED_INTERVAL_MS = 1000,
	TIMEOUT_MS = 5000,
	STALE_MS = 30000, /* a response no longer counts when another peer has responded so much later */
	REFUSAL_MS = 30000, /* peers that stay silent while the quorum works do not accept this node's requests */
	ALONE_MS = 3600000, /* the same if all of them are fenced; they may never return */
	SILENCE_WARNING_MS = 60000,
	WARNING_INTERVAL_MS = 600000,
	BROKERS_MAX = 4, /* besides the voters */
	PEERS_MAX = NODE_VOTERS_MAX + BROKERS_MAX,
};

enum peer_state { PEER_UNUSED, PEER_NEW, PEER_SILENT, PEER_UNSUPPORTED, PEER_READ };

struct peer {
	struct node_clocks *clocks;
	enum peer_state state;
	int32_t id;
	bool voter;
	struct node_link *link; /* NULL: its address is not known yet */
	struct node_ask ask;
	int64_t sent_ms, responded_ms;
	int64_t offset_ms; /* PEER_READ: its wall clock minus rk_now; too low by up to one round trip */
};

struct node_clocks {
	struct node *node;
	struct rk_timer timer;
	struct kp_describe_clock_req request;
	struct peer peer[PEERS_MAX];
	int64_t unpaused_ms; /* when expiry was last seen to run, or the node started */
	int64_t warned_ms;   /* RK_LONG_AGO: no pause is reported */
	int64_t refused_ms;  /* since when the quorum works and no peer has responded */
	bool refused;        /* that has lasted too long, and no clock was read since */
	bool alone;          /* the last round found no other voter, and no unfenced broker */
};

struct selection {
	struct node_voter_address at[PEERS_MAX]; /* the voters come first; brokers have only an ID */
	uint32_t voters, count;
};

/* --- the result */

static void
publish(struct node_clocks *c)
{
	int64_t offset_ms[PEERS_MAX], latest_ms = RK_LONG_AGO;
	uint32_t in_state[PEER_READ + 1] = { 0 }, count = 0;
	struct rk_peer_clocks *to = &c->node->env->peer_clocks;

	for (const struct peer *p = c->peer; p < c->peer + PEERS_MAX; p++) {
		in_state[p->state]++;
		if (p->state == PEER_READ || p->state == PEER_UNSUPPORTED)
			latest_ms = rk_max(latest_ms, p->responded_ms);
	}
	for (const struct peer *p = c->peer; p < c->peer + PEERS_MAX; p++)
		if (p->state == PEER_READ && latest_ms - p->responded_ms <= STALE_MS)
			offset_ms[count++] = p->offset_ms;
	if (count > 0) {
		qsort(offset_ms, count, sizeof offset_ms[0], rk_by_i64);
		*to = (struct rk_peer_clocks){ RK_PEER_CLOCKS_KNOWN, count, offset_ms[(count - 1) / 2], offset_ms[count / 2] };
		c->refused = false;
	} else if (c->refused || in_state[PEER_UNUSED] == PEERS_MAX
	    || (in_state[PEER_UNSUPPORTED] > 0 && in_state[PEER_NEW] == 0)) {
		to->state = RK_PEER_CLOCKS_NONE;
	} else {
		to->state = RK_PEER_CLOCKS_AWAITED;
	}
}

/* A cluster can work although ACLs, listeners or connection limits block these requests. Its disks must not fill. */
static void
detect_refusal(struct node_clocks *c, int64_t now_ms, int64_t limit_ms)
{
	const struct node *n = c->node;

	if (n->env->peer_clocks.state != RK_PEER_CLOCKS_AWAITED || !n->ready || node_quorum_status(n).stale)
		c->refused_ms = now_ms;
	if (now_ms - c->refused_ms < limit_ms)
		return;
	c->refused = true;
	rk_say(RK_WARN, "No other node responds to the DescribeClock requests of this node, so retention and compaction "
	    "rely on its own clock. Check that it can connect to the controllers and brokers, and that they allow it "
	    "ClusterAction.");
}

static void
report(struct node_clocks *c, int64_t now_ms)
{
	struct rk_env *env = c->node->env;

	if (rk_expiry_date(env) > 0) {
		if (c->warned_ms != RK_LONG_AGO)
			rk_say(RK_INFO, "Time-based retention and compaction have resumed on this node.");
		c->warned_ms = RK_LONG_AGO;
		c->unpaused_ms = now_ms;
	} else if (now_ms - c->warned_ms < WARNING_INTERVAL_MS) {
		return;
	} else if (env->peer_clocks.state == RK_PEER_CLOCKS_KNOWN) {
		int64_t skew_ms = rk_clock_skew_ms(env, rk_wall(env));
		rk_say(RK_WARN, "The clock of this node is %" PRId64 " s %s the clocks of most other nodes that respond. Time-based "
		    "retention and compaction are paused on this node, so disks can fill. Check time synchronization (NTP) on "
		    "every node.", rk_max(skew_ms, -skew_ms) / 1000, skew_ms > 0 ? "ahead of" : "behind");
		c->warned_ms = now_ms;
	} else if (c->node->ready && now_ms - c->unpaused_ms >= SILENCE_WARNING_MS) {
		rk_say(RK_WARN, "No other node has confirmed the clock of this node. Time-based retention and compaction are paused "
		    "on this node. Check its connections to the controllers and brokers.");
		c->warned_ms = now_ms;
	}
}

/* --- one peer */

static void
on_response(struct node_ask *ask, enum rk_err err, const void *response, int16_t version)
{
	struct peer *p = rk_of(ask, struct peer, ask);
	const struct kp_describe_clock_res *res = response;
	int64_t now_ms = rk_now(p->clocks->node->env);

	(void)version;
	if (err == RK_UNSUPPORTED_VERSION) { /* Kafka, or an earlier release */
		p->state = PEER_UNSUPPORTED;
		p->responded_ms = now_ms;
	} else if (err == RK_OK && res->error_code == 0 && res->node_id == p->id && res->time_ms >= 0
	    && res->time_ms < INT64_MAX / 4 && now_ms - p->sent_ms <= TIMEOUT_MS) {
		p->state = PEER_READ;
		p->responded_ms = now_ms;
		p->offset_ms = res->time_ms - now_ms;
	} else if (p->state == PEER_NEW) {
		p->state = PEER_SILENT;
	}
	publish(p->clocks);
}

static void
send_request(struct peer *p, const struct node_voter_address *address)
{
	struct node *n = p->clocks->node;
	char client_id[24];

	if (p->voter ? address->host == NULL : !node_local_connect(n, p->id, "clock", &p->link)) {
		if (p->state == PEER_NEW && n->ready)
			p->state = PEER_SILENT;
		return;
	}
	snprintf(client_id, sizeof client_id, "clock-%" PRId32, n->conf->node_id);
	if (p->link == NULL)
		p->link = node_link_new(n, RK_TO_CONTROLLER, client_id, address->host, address->port);
	else if (p->voter)
		node_link_to(p->link, address->host, address->port);
	p->sent_ms = rk_now(n->env);
	node_link_ask(p->link, &p->ask, KP_DESCRIBE_CLOCK, 0, 0, &p->clocks->request, TIMEOUT_MS);
}

static void
drop_peer(struct peer *p)
{
	if (p->state == PEER_UNUSED)
		return;
	node_ask_forget(&p->ask);
	node_link_free(p->link);
	p->state = PEER_UNUSED;
}

static struct peer *
find_or_add_peer(struct node_clocks *c, int32_t id, bool voter)
{
	struct peer *unused = NULL;

	for (struct peer *p = c->peer; p < c->peer + PEERS_MAX; p++) {
		if (p->state == PEER_UNUSED)
			unused = p;
		else if (p->id == id)
			return p;
	}
	rk_assert(unused != NULL);
	*unused = (struct peer){ .clocks = c, .state = PEER_NEW, .id = id, .voter = voter };
	node_ask_init(&unused->ask, on_response);
	return unused;
}

/* --- a round */

static uint32_t
index_of(const struct selection *s, int32_t id)
{
	uint32_t i = 0;

	while (i < s->count && s->at[i].id != id)
		i++;
	return i;
}

/* Adds the fenced or the unfenced brokers with IDs in that range. */
static void
select_brokers(struct node *n, struct selection *s, int64_t from, int64_t end, bool fenced)
{
	struct kp_register_broker_record b;
	struct meta_view v;
	struct rk_arena a;

	rk_arena_init(&a, 1u << 20);
	meta_view_begin(n->image, &v);
	while (s->count < s->voters + BROKERS_MAX && meta_broker_next(&v, from, &a, &b) && b.broker_id < end) {
		if (b.fenced == fenced && index_of(s, b.broker_id) == s->count)
			s->at[s->count++].id = b.broker_id;
		from = (int64_t)b.broker_id + 1;
		rk_arena_reset(&a);
	}
	meta_view_end(&v);
	rk_arena_free(&a);
}

static void
begin_round(struct rk_timer *t, int64_t now_ms)
{
	struct node_clocks *c = rk_of(t, struct node_clocks, timer);
	struct node *n = c->node;
	struct selection s = { 0 };
	int32_t self = n->conf->node_id;

	if (n->stopping || n->failed)
		return;
	s.count = s.voters = node_quorum_voters(n, s.at);
	/* With controller.quorum.bootstrap.servers, a broker never learns the voters of a static quorum. */
	if (s.voters == 0 && node_quorum_leader(n, &s.at[0].id, &s.at[0].host, &s.at[0].port))
		s.count = s.voters = 1;
	if (s.voters == 0) {
		c->refused_ms = now_ms;
		rk_timer_set(&n->timers, t, now_ms + PAUSED_INTERVAL_MS);
		return;
	}
	if (n->conf->is_broker) {
		select_brokers(n, &s, (int64_t)self + 1, INT64_MAX, false);
		select_brokers(n, &s, 0, self, false);
	}
	bool alone = s.count == 1 && s.at[0].id == self;
	if (alone && n->conf->is_broker) /* they have replicas, which would follow this node's deletions */
		select_brokers(n, &s, 0, INT64_MAX, true);
	if (alone != c->alone)
		c->refused_ms = now_ms;
	c->alone = alone;
	for (struct peer *p = c->peer; p < c->peer + PEERS_MAX; p++)
		if (index_of(&s, p->id) == s.count || p->voter != (index_of(&s, p->id) < s.voters))
			drop_peer(p);
	for (uint32_t i = 0; i < s.count; i++) {
		struct peer *p = s.at[i].id == self ? NULL : find_or_add_peer(c, s.at[i].id, i < s.voters);
		if (p != NULL && !node_ask_busy(&p->ask))
			send_request(p, &s.at[i]);
	}
	detect_refusal(c, now_ms, alone ? ALONE_MS : REFUSAL_MS);
	publish(c);
	report(c, now_ms);
	if (s.count > 1 || s.at[0].id != self)
		rk_timer_set(&n->timers, t, now_ms + (rk_expiry_date(n->env) > 0 ? INTERVAL_MS : PAUSED_INTERVAL_MS));
}

/* --- the component */

void
node_clocks_on_snapshot(struct node *n)
{
	if (n->clocks->timer.at_ms != INT64_MAX)
		return;
	n->clocks->unpaused_ms = n->clocks->refused_ms = rk_now(n->env);
	rk_timer_set(&n->timers, &n->clocks->timer, rk_now(n->env));
}

/* The voters are not among the records that arrive here, but a quorum of several nodes writes some every second. */
void
node_clocks_on_record(struct node *n, int16_t type, const void *record)
{
	(void)type;
	(void)record;
	node_clocks_on_snapshot(n);
}

bool
node_clocks_open(struct node *n)
{
	struct node_clocks *c = n->clocks = rk_new(struct node_clocks);

	c->node = n;
	c->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = begin_round };
	c->request.cluster_id = rk_str_of(n->cluster_id);
	c->warned_ms = RK_LONG_AGO;
	n->env->peer_clocks.state = RK_PEER_CLOCKS_AWAITED;
	return true;
}

void
node_clocks_close(struct node *n)
{
	for (uint32_t i = 0; i < PEERS_MAX; i++)
		drop_peer(&n->clocks->peer[i]);
	rk_timer_stop(&n->timers, &n->clocks->timer);
	rk_mem_put(n->clocks);
	n->clocks = NULL;
	n->env->peer_clocks.state = RK_PEER_CLOCKS_NONE;
}
