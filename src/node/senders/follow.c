/* follow.c - replication, carried: one link to each leader broker and share (num.replica.fetchers), one request at a
 * time on it. What the requests say and what the answers mean is core's (src/core/replication/follow.h). */
#include "base/logging/logger.h"
#include "base/mem.h"
#include "base/say.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_offsets.h"
#include "src/core/broker.h"
#include "src/core/replication/follow.h"
#include "src/node/client/client.h"
#include "src/node/inside.h"
#include "src/node/liveness/liveness.h"
#include "src/node/quorum/quorum.h"
#include "src/node/senders/repair.h"
#include "src/node/senders/senders.h"

enum { ARENA_MAX = 64 << 20, AGAIN_MS = 50, DOUBT_MS = 250, LIST_VERSION = 9, FETCH_IDS = 13 };
enum { STALL_MS = 3000, STALL_INTERVAL_MAX_MS = 300000 };

struct source {
	struct rk_list link; /* in node_follow */
	struct node *node;
	struct core_source *core;
	struct node_link *wire; /* NULL: nothing to carry */
	struct node_ask ask;
	struct rk_timer again;
	int64_t lost_ms;        /* its connection broke under a fetch, and it has not answered since; -1: no */
	struct rk_arena arena;  /* of the request */
	struct kp_fetch_req fetch;
	struct kp_list_offsets_req list;
	int16_t fetch_version;  /* the highest that the cluster's metadata.version allows */
	struct node_kept kept;  /* an answer of which the rest is still to be taken in */
	const struct kp_fetch_res *rest;
	bool turning;           /* the loop will call for that */
	int64_t waits_ms;       /* since when it needs a response and has none; -1: it does not */
	int64_t reported_ms;    /* when that was last logged; 0: not yet */
};

struct node_follow {
	struct node *node;
	struct rk_list sources;
	struct node_repair *repair;
};

static void go(struct source *);

/* Each metadata.version from which brokers fetch from each other in a higher version. */
static int16_t
fetch_version(struct node *n)
{
	static const struct { int16_t level, version; } from[] = {
		{ 27, 18 }, { 21, 17 }, { 19, 16 }, { 10, 15 }, { 9, 14 } };
	int16_t level = node_metadata_version(n);

	for (size_t i = 0; i < rk_countof(from); i++)
		if (level >= from[i].level)
			return from[i].version;
	return FETCH_IDS;
}

static void
again(struct rk_timer *t, int64_t now_ms)
{
	(void)now_ms;
	go(rk_of(t, struct source, again));
}

static void
nothing(void *arg)
{
	(void)arg;
}

static void take_on(void *arg, enum rk_err err);

/* The others' turn comes between two parts of an answer. */
static void
turn_later(struct source *s)
{
	if (!s->turning)
		rk_work(s->node->env, 0, nothing, take_on, s);
	s->turning = true;
}

static void
take_on(void *arg, enum rk_err err)
{
	struct source *s = arg;

	(void)err;
	rk_assert(s->turning);
	s->turning = false;
	if (s->kept.frame.bytes == NULL || s->node->stopping || s->node->failed)
		return;
	s->node->env->frame = &s->kept.frame;
	bool more = core_source_more(s->core, s->rest);
	s->node->env->frame = NULL;
	if (more) {
		turn_later(s);
		return;
	}
	node_kept_drop(&s->kept);
	go(s);
}

static void
end_wait(struct source *s, const char *outcome)
{
	int64_t waited_ms = rk_now(s->node->env) - s->waits_ms;

	if (s->reported_ms != 0)
		rk_log(RK_LOGGER_BROKER, RK_INFO, RK_FIELDS(rk_field_text("event", "wait_over"),
		    rk_field_text("waiting_for", "partition_leader"), rk_field_int("broker", s->core->broker)),
		    "Replication from broker %d %s after %" PRId64 " s.", s->core->broker, outcome, waited_ms / 1000);
	s->waits_ms = -1;
	s->reported_ms = 0;
}

/* True: a part of the response is left for later. */
static bool
take_fetched(struct source *s, enum rk_err err, const struct kp_fetch_res *res)
{
	s->node->env->frame = err == RK_OK ? &s->node->told->frame : NULL;
	bool more = core_source_fetched(s->core, err, res);
	s->node->env->frame = NULL;
	return more;
}

static void
answered(struct node_ask *a, enum rk_err err, const void *res, int16_t version)
{
	struct source *s = rk_of(a, struct source, ask);

	(void)version;
	if (s->node->stopping || s->node->failed)
		return;
	if (err == RK_OK)
		s->lost_ms = -1;
	else if (err == RK_NETWORK_EXCEPTION && s->lost_ms < 0)
		s->lost_ms = rk_now(s->node->env);
	if (err == RK_OK)
		end_wait(s, "has resumed");
	if (a->key != KP_FETCH) {
		core_source_listed(s->core, err, res);
	} else if (take_fetched(s, err, res)) {
		node_answer_keep(s->node, &s->kept);
		s->rest = res;
		turn_later(s);
	}
	if (s->core->count > 0) /* else due comes, and frees the link that calls us now */
		go(s);
}

static bool
connect_to(struct source *s)
{
	struct node *n = s->node;
	const struct core_broker *b = core_broker(n->core, s->core->broker);
	char id[64];

	if (b == NULL || !b->reachable)
		return false; /* it is heard of when that changes */
	if (s->wire != NULL) {
		node_link_to(s->wire, b->host, b->port);
		return true;
	}
	snprintf(id, sizeof id, "broker-%d-%s-%u", n->conf->node_id, s->core->home == s->core ? "fetcher" : "copier",
	    s->core->share);
	s->wire = node_link_new(n, RK_TO_BROKER, id, b->host, b->port);
	return true;
}

/* Nothing is followed there any more. A fetch that still waits, perhaps at a node that is cut off and will not answer,
 * must not be in the way when it leads again: the leader forgets the session in its own time. */
static void
let_go(struct source *s)
{
	end_wait(s, "is no longer needed");
	node_ask_forget(&s->ask);
	node_kept_drop(&s->kept);
	core_source_drop(s->core);
	node_link_free(s->wire);
	s->wire = NULL;
}

static void
go(struct source *s)
{
	struct node *n = s->node;

	if (n->stopping)
		return;
	if (s->core->count == 0) {
		let_go(s);
		return;
	}
	enum core_step step = core_source_next(s->core);
	if (s->core->busy || step == CORE_REST)
		return;
	if (s->waits_ms < 0 && n->shared.broker_epoch >= 0)
		s->waits_ms = rk_now(n->env);
	if (!connect_to(s))
		return;
	if (n->shared.broker_epoch < 0) { /* registered, it has an epoch to show */
		rk_timer_set(&n->timers, &s->again, rk_now(n->env) + AGAIN_MS);
		return;
	}
	rk_arena_reset(&s->arena);
	if (step == CORE_FETCH) {
		if (s->core->whole)
			s->fetch_version = fetch_version(n);
		s->core->round_trip_ms = node_link_round_trip_ms(s->wire);
		kp_defaults(&kp_fetch_req_d, &s->fetch);
		core_source_fetch(s->core, n->shared.broker_epoch, &s->arena, &s->fetch);
		node_link_ask(s->wire, &s->ask, KP_FETCH, FETCH_IDS, s->fetch_version, &s->fetch,
		    n->conf->replica_socket_timeout_ms + n->conf->replica_fetch_wait_max_ms);
	} else {
		kp_defaults(&kp_list_offsets_req_d, &s->list);
		core_source_list(s->core, &s->arena, &s->list);
		node_link_ask(s->wire, &s->ask, KP_LIST_OFFSETS, 4, LIST_VERSION, &s->list,
		    n->conf->replica_socket_timeout_ms);
	}
}

static void
due(void *arg, struct core_source *c)
{
	struct node_follow *f = arg;
	struct source *s = c->node;

	if (s == NULL) {
		s = c->node = rk_new(struct source);
		s->node = f->node;
		s->core = c;
		s->again = (struct rk_timer){ .at_ms = INT64_MAX, .fire = again };
		s->lost_ms = s->waits_ms = -1;
		node_ask_init(&s->ask, answered);
		rk_arena_init(&s->arena, ARENA_MAX);
		rk_list_add(&f->sources, &s->link);
	}
	go(s);
}

bool
node_follow_doubts(struct node *n, int64_t now_ms)
{
	if (n->follow == NULL)
		return false;
	rk_list_each(&n->follow->sources, m) {
		const struct source *s = rk_of(m, struct source, link);
		if (s->lost_ms < 0 || now_ms - s->lost_ms >= DOUBT_MS)
			continue;
		struct node_seen seen = node_broker_seen(n, s->core->broker);
		if (seen.epoch >= 0 && !seen.fenced)
			return true;
	}
	return false;
}

static void
log_stall(const struct source *s, int64_t waited_ms)
{
	const struct core_broker *b = core_broker(s->node->core, s->core->broker);
	bool listens = b != NULL && b->reachable && s->wire != NULL;
	const char *why = !listens ? "it has not registered a listener with the inter-broker listener's name"
	    : node_link_why(s->wire)[0] != '\0' ? node_link_why(s->wire) : "no response";

	rk_log(RK_LOGGER_BROKER, RK_WARN, RK_FIELDS(rk_field_text("event", "waiting"),
	    rk_field_text("waiting_for", "partition_leader"), rk_field_int("broker", s->core->broker),
	    rk_field_int("waited_ms", waited_ms), rk_field_text("reason", why)),
	    "Cannot replicate from broker %d%s%s (%s). Waited %" PRId64 " s so far, with %u partition%s. Check that the "
	    "broker is running, and that this node can reach the address in its advertised.listeners.", s->core->broker,
	    listens ? " at " : "", listens ? node_link_address(s->wire) : "", why, waited_ms / 1000, (unsigned)s->core->count,
	    s->core->count == 1 ? "" : "s");
}

void
node_follow_log_stalls(struct node *n, int64_t now_ms)
{
	if (n->follow == NULL || n->stopping)
		return;
	rk_list_each(&n->follow->sources, m) {
		struct source *s = rk_of(m, struct source, link);
		int64_t due_ms = s->reported_ms == 0 ? s->waits_ms + n->conf->replica_fetch_wait_max_ms + STALL_MS
		    : s->reported_ms + rk_min(2 * (s->reported_ms - s->waits_ms), STALL_INTERVAL_MAX_MS);
		if (s->wire != NULL && s->core->count > 0)
			node_liveness_check_address(n, s->core->broker, s->wire, s->waits_ms >= 0);
		if (s->waits_ms < 0 || now_ms < due_ms)
			continue;
		s->reported_ms = now_ms;
		log_stall(s, now_ms - s->waits_ms);
	}
}

bool
node_follow_open(struct node *n)
{
	struct node_follow *f = rk_new(struct node_follow);

	f->node = n;
	rk_list_init(&f->sources);
	f->repair = node_repair_new(n);
	n->follow = f;
	core_follow_listen(n->core, due, f);
	return true;
}

void
node_follow_free(struct node *n)
{
	struct node_follow *f = n->follow;

	if (f == NULL)
		return;
	while (!rk_list_empty(&f->sources)) {
		struct source *s = rk_of(f->sources.next, struct source, link);
		rk_list_del(&s->link);
		node_ask_forget(&s->ask);
		node_kept_drop(&s->kept);
		rk_timer_stop(&n->timers, &s->again);
		node_link_free(s->wire);
		rk_arena_free(&s->arena);
		s->core->node = NULL;
		rk_mem_put(s);
	}
	node_repair_free(f->repair);
	rk_mem_put(f);
	n->follow = NULL;
}
