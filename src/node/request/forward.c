/* forward.c - requests for the active controller that a client brought to another node (KIP-590).
 *
 * On the way out: the client's frame, header and all, goes in an Envelope with its principal and address; the bytes
 * that come back are the answer under the client's own correlation id. The desk looks for the controller until the time
 * is over. On the way in: a call of its own is made of what the Envelope holds, and its answer becomes the
 * Envelope's. NOT_CONTROLLER inside is NOT_CONTROLLER outside, so that the sender looks again. */
#include "base/mem.h"
#include "protocol/gen/envelope.h"
#include "protocol/gen/keys.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/request/request.h"

enum { FORWARD_MS = 60000 }; /* Kafka's brokers try so long */

/* The desk also asks this before it repeats the request. */
static bool
abandoned(struct node_ask *ask)
{
	struct node_call *k = rk_of(ask, struct node_call, ask);

	node_call_unanswered(k, ask->sent_ms);
	return node_call_is_late(k);
}

static void
over(struct node_call *k, enum rk_err err)
{
	bool no_mirroring = err == RK_UNSUPPORTED_VERSION && k->api.head.key == KP_ALTER_MIRROR;

	api_fail(&k->api, err, !no_mirroring ? RK_STR_NULL : rk_lit("The active controller does not support mirroring: it "
	    "runs Apache Kafka or an earlier rookery. Run this release of rookery on all controllers first."));
	api_finish(&k->api);
}

/* The answer's bytes, as they came. */
static void
pass(struct node_call *k, struct rk_str bytes)
{
	uint8_t *to = rk_arena_raw(&k->api.arena, (size_t)bytes.len + 4);

	if (to == NULL) {
		over(k, RK_UNKNOWN_SERVER_ERROR);
		return;
	}
	rk_put32(to, (uint32_t)bytes.len);
	memcpy(to + 4, bytes.at, (size_t)bytes.len);
	rk_out_mem(&k->out, to, (uint32_t)bytes.len + 4);
	k->passed = true;
	api_finish(&k->api);
}

static void
forwarded(struct node_ask *ask, enum rk_err err, const void *answer, int16_t version)
{
	struct node_call *k = rk_of(ask, struct node_call, ask);
	const struct kp_envelope_res *res = answer;

	(void)version;
	if (err == RK_NOT_CONTROLLER || (err == RK_REQUEST_TIMED_OUT && node_call_is_late(k))) {
		struct node_conn *c = k->conn;
		if (err == RK_NOT_CONTROLLER) /* this node leads now */
			node_serve_run(k);
		else
			node_serve_answer(k, node_call_refuse_late(k));
		if (c != NULL)
			node_serve_read_on(c);
	} else if (err != RK_OK)
		over(k, err == RK_REQUEST_TIMED_OUT ? err : RK_UNKNOWN_SERVER_ERROR);
	else if (node_forward_error(res) != RK_OK)
		over(k, node_forward_error(res));
	else
		pass(k, res->response_data);
}

void
node_forward(struct node_call *k)
{
	struct kp_envelope_req *q = rk_arena_get(&k->api.arena, 1, sizeof *q);

	if (q == NULL) {
		node_serve_answer(k, API_CLOSE);
		return;
	}
	/* Kafka would log an error for each, and the web console sends many. */
	if (k->api.head.key == KP_DESCRIBE_MOVES && node_desk_lacks(k->node, KP_DESCRIBE_MOVES)) {
		api_fail(&k->api, RK_UNSUPPORTED_VERSION, RK_STR_NULL);
		node_serve_answer(k, API_NOW);
		return;
	}
	node_forward_pack(q, (struct rk_str){ k->frame, (int32_t)k->len }, k->api.who, &k->api.arena);
	node_ask_init(&k->ask, forwarded);
	k->ask.abandoned = abandoned;
	node_desk_ask(k->node, &k->ask, KP_ENVELOPE, 0, 0, q, FORWARD_MS);
}

bool
node_forward_forget(struct node_call *k)
{
	if (rk_list_empty(&k->ask.at))
		return false;
	node_desk_forget(k->node, &k->ask);
	return true;
}

/* --- in */

void
node_forward_answer(struct node_call *k, enum api_fate fate)
{
	struct node_call *outer = k->outer;
	struct kp_envelope_res *res = outer->api.res;
	struct rk_arena *a = &outer->api.arena;
	struct rk_out o;

	rk_out_init(&o, a);
	if (fate != API_NOW || k->api.arena.over) { /* clients retry a timeout, and memory may be free by then */
		res->error_code = rk_err_wire(k->api.arena.refused ? RK_REQUEST_TIMED_OUT : RK_UNKNOWN_SERVER_ERROR);
	} else if (api_failed(k->api.head.key, k->api.res, RK_NOT_CONTROLLER)) {
		res->error_code = rk_err_wire(RK_NOT_CONTROLLER);
	} else {
		kp_answer_head(k->api.head.key, k->api.head.version, k->api.head.correlation_id, &o);
		kp_write_answer(k->api.api->res, k->api.head.version, k->api.res, &o);
		struct rk_str bytes = rk_out_flat(&o, a);
		if (bytes.len >= 0)
			res->response_data = bytes;
		else
			res->error_code = rk_err_wire(RK_UNKNOWN_SERVER_ERROR);
	}
	k->outer = NULL;
	node_call_drop(k);
	api_finish(&outer->api);
}

static void
run_unpacked(struct rk_timer *t, int64_t now_ms)
{
	struct node_call *k = rk_of(t, struct node_call, soon);

	(void)now_ms;
	node_serve_run(k);
}

enum rk_err
node_forward_unpacked(struct api_call *outer, const struct api_packed *p)
{
	struct node_call *o = rk_of(outer, struct node_call, api), *k;
	struct node *n = o->node;
	size_t used;

	if (!node_leads(n))
		return RK_NOT_CONTROLLER;
	if ((k = node_call_take(n)) == NULL)
		return RK_NO_MEMORY;
	k->outer = o;
	k->row = api_row(p->head.key);
	k->api.arena.limit = 2u * p->len + (256u << 20);
	rk_out_init(&k->out, &k->api.arena);
	k->api.api = kp_api(p->head.key);
	k->api.head = p->head;
	k->api.shared = &n->shared;
	k->api.controller = k->api.sent_on = true;
	k->api.listener = outer->listener;
	k->api.now_ms = outer->now_ms;
	k->api.wall_ms = outer->wall_ms;
	k->api.who = access_who_with_groups(p->principal, p->peer, p->groups);
	k->api.req = rk_arena_raw(&k->api.arena, kp_desc_size(k->api.api->req));
	k->api.res = rk_arena_raw(&k->api.arena, kp_desc_size(k->api.api->res));
	if (k->api.who == NULL || k->api.res == NULL || kp_read(k->api.api->req, p->head.version, p->at + p->head.body,
	    p->len - p->head.body, &k->api.arena, k->api.req, &used) != RK_OK) {
		enum rk_err err = k->api.arena.refused ? RK_REQUEST_TIMED_OUT : RK_INVALID_REQUEST;
		k->outer = NULL;
		node_call_drop(k);
		return err;
	}
	k->api.who->token = p->token;
	if ((k->row->where & API_RUNS) == API_CONTROL) {
		node_serve_run(k);
		return RK_OK;
	}
	k->soon.fire = run_unpacked; /* it may be over at once, and the outer handler is to return first */
	rk_timer_set(&n->timers, &k->soon, rk_now(n->env));
	return RK_OK;
}
