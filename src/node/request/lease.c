/* lease.c - client requests while the broker's lease is expired (src/core/lease.h). */
#include "base/logging/rare.h"
#include "src/node/inside.h"
#include "src/node/request/request.h"
#include "src/node/request/request_log.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/list_offsets.h"
#include "protocol/gen/metadata.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "src/core/lease.h"

struct held { /* in the request's arena */
	struct core_wait wait;
	struct node_call *call;
	void (*run)(struct node_call *);
};

/* A request waits unless it is known to be safe, so a new API is safe by default. A follower's requests must not wait:
 * the round needs its next fetch, on the same connection. */
static bool
must_wait(const struct api_call *a)
{
	const struct kp_fetch_req *fetch = a->req;
	const struct kp_list_offsets_req *list = a->req;
	const struct kp_offset_for_leader_epoch_req *epochs = a->req;

	switch (a->head.key) {
	case KP_PRODUCE: /* writes are acknowledged when they are committed */
	case KP_WRITE_TXN_MARKERS:
	case KP_API_VERSIONS: /* these read only the metadata */
	case KP_METADATA:
	case KP_FIND_COORDINATOR:
	case KP_DESCRIBE_CLUSTER:
	case KP_DESCRIBE_CLOCK:
		return false;
	case KP_FETCH:
		return (a->head.version >= 15 ? fetch->replica_state.replica_id : fetch->replica_id) < 0;
	case KP_LIST_OFFSETS:
		return list->replica_id < 0;
	case KP_OFFSET_FOR_LEADER_EPOCH:
		return a->head.version < 3 || epochs->replica_id < 0;
	default:
		return true;
	}
}

static void
confirmed(struct core_wait *w, enum rk_err err)
{
	struct held *h = rk_of(w, struct held, wait);
	struct node_call *k = h->call;
	struct node_conn *c = k->conn;
	struct node *n = k->node;

	rk_assert(err == RK_OK && c != NULL);
	k->api.abandon = NULL;
	k->api.first = false;
	k->api.now_ms = rk_now(n->env);
	k->api.wall_ms = rk_wall(n->env);
	int64_t *before = node_time_on(k);
	h->run(k);
	node_time_back(n, before);
	node_serve_read_on(c);
}

static void
abandoned(struct api_call *a)
{
	struct held *h = a->wait;

	RK_RARE("lease: a held request's connection closes");
	core_unwait(&h->wait);
	a->abandon = NULL;
	a->fate = API_CLOSE;
	api_finish(a);
}

bool
node_lease_holds(struct node_call *k, void (*run)(struct node_call *))
{
	struct core *core = k->node->core;

	if (k->api.controller || k->conn == NULL || !core_lease_expired(core) || !must_wait(&k->api))
		return false;
	struct held *h = rk_arena_get(&k->api.arena, 1, sizeof *h);
	if (h == NULL) {
		node_serve_answer(k, API_CLOSE);
		return true;
	}
	RK_RARE("lease: a request waits for the followers' confirmation");
	*h = (struct held){ .wait.wake = confirmed, .call = k, .run = run };
	k->api.wait = h;
	k->api.abandon = abandoned;
	k->api.first = true; /* pipelined requests keep their order */
	node_calls_stage(k, NODE_RESTS);
	core_lease_wait(core, &h->wait);
	return true;
}

/* --- sending clients to another broker
 *
 * Clients get metadata from a broker to which they are already connected. If their only one is isolated, it would
 * refuse their requests and name itself as the leader for as long as the isolation lasts. So a client that was refused
 * is told that there is no leader, and is disconnected. If it still knew a leader, a Java client would reconnect to it
 * first. A new connection gets the last known state, because this broker may be the only one that is left.
 * For the same reason, it stays for a while, and can use what this broker still serves. */

enum { STAY_MS = 5000 };

void
node_lease_on_connect(struct node_conn *c)
{
	if (c->node->core != NULL && core_lease_expired(c->node->core))
		c->stays_ms = rk_now(c->node->env) + STAY_MS;
}

bool
node_lease_may_redirect(const struct node_call *k)
{
	const struct node_conn *c = k->conn;

	return c != NULL && c->misdirected && core_lease_expired(k->node->core) && rk_now(k->node->env) >= c->stays_ms;
}

bool
node_lease_redirects(struct node_call *k)
{
	struct api_call *a = &k->api;
	struct node_conn *c = k->conn;

	if (a->redirected) {
		RK_RARE("lease: a refused client is sent to another broker");
		rk_assert(c->calls.next == &k->link); /* so the response leaves before the connection is closed */
		return true;
	}
	if (a->controller || !core_lease_expired(k->node->core)) {
		c->misdirected = false;
		return false;
	}
	if (a->encoded != NULL || a->arena.over) /* a response in slices is encoded already */
		return false;
	switch (a->head.key) {
	case KP_PRODUCE:
	case KP_FETCH:
	case KP_SHARE_FETCH:
	case KP_OFFSET_FOR_LEADER_EPOCH: /* not ListOffsets: monitoring tools want this broker's own view */
		c->misdirected |= node_response_has_error(a, RK_NOT_LEADER_OR_FOLLOWER);
		return false;
	default:
		return false;
	}
}
