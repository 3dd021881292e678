/* serve.c - frames in, answers out.
 *
 * A connection's requests are answered in the order they came, and one is worked on at a time, with one
 * exception: while Produce requests wait for stable storage, further Produce requests of that connection
 * are appended too, so that one sync serves them all. One that must ask others before it is appended (api.h: first)
 * holds back what is behind it until then. A request that is not Produce waits until the ones
 * before it are answered. Requests to the share coordinator, which are decided at once, go ahead as Produce does.
 * Memory per connection: the frames it sent, their arenas, nothing else. */
#include "base/limits/limit.h"
#include "base/mem.h"
#include "protocol/gen/api_versions.h"
#include "protocol/gen/keys.h"
#include "protocol/large.h"
#include "src/api/admin/loggers.h"
#include "src/api/cluster/metadata_cache.h"
#include "src/api/cluster/telemetry.h"
#include "src/api/security/audit.h"
#include "src/api/limits.h"
#include "src/api/may.h"
#include "src/api/steps.h"
#include "src/api/tenant.h"
#include "src/coord/share/queue.h"
#include "src/api/records/early.h"
#include "src/core/partition/prescan.h"
#include "src/node/auth/auth.h"
#include "src/node/broker/broker.h"
#include "src/node/client/client.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/quorum/quorum.h"
#include "src/node/request/outcomes.h"
#include "src/node/senders/senders.h"

enum { SPARES_MIN = 64, SPARES_MAX = 1024, SPARES_EACH = 5 };
enum { DOUBT_LOOK_MS = 5, PRODUCE = 0, METADATA = 3, FIND_COORDINATOR = 10, API_VERSIONS = 18,
	SASL_AUTHENTICATE = 36, DELETE_TOPICS = 20, ALTER_CONFIGS = 33, INCREMENTAL_ALTER_CONFIGS = 44 };
enum { UNPACED_BYTES = 512 }; /* timing a Produce request of this size would be a noticeable part of its cost */

struct node_call *
node_call_take(struct node *n)
{
	struct node_call *k = n->spare;

	if (k != NULL) {
		n->spare = k->api.node;
		n->spares--;
		struct rk_arena arena = k->api.arena;
		*k = (struct node_call){ .api.arena = arena };
	} else {
		k = rk_mem_try(sizeof *k);
		if (k == NULL)
			return NULL;
		*k = (struct node_call){ 0 };
		rk_arena_init(&k->api.arena, 0);
		k->api.arena.budget = &n->env->budget;
	}
	rk_budget_add(&n->env->budget, NODE_CALL_BYTES);
	rk_list_init(&k->api.link);
	rk_list_init(&k->link);
	rk_list_init(&k->errand.link);
	rk_list_init(&k->ask.at);
	k->node = n;
	return k;
}

static void
keep_spares(struct node *n, uint32_t count)
{
	for (; n->spares > count; n->spares--) {
		struct node_call *k = n->spare;
		n->spare = k->api.node;
		rk_arena_free(&k->api.arena);
		rk_mem_put(k);
	}
}

/* One commit can end all requests that the connections have in flight, and they send as many again. */
void
node_call_drop(struct node_call *k)
{
	struct node *n = k->node;

	node_meter_call(k);
	node_calls_end(k);
	if (k->sent >= NODE_PACED_BYTES)
		node_pace_sent(k);
	node_time_end(k);
	rk_out_drop(&k->out);
	if (k->api.encoded != NULL)
		rk_out_drop(&k->api.encoded->out);
	node_waste(n, k->api.frame.shared == NULL ? k->frame : rk_frame_release(&k->api.frame), k->len);
	k->frame = NULL;
	rk_budget_add(&n->env->budget, -NODE_CALL_BYTES);
	if (n->large == k)
		n->large = NULL;
	access_who_drop(k->api.who);
	k->api.who = NULL;
	rk_list_del(&k->link);
	rk_arena_reset(&k->api.arena);
	k->conn = NULL;
	k->api.node = n->spare;
	n->spare = k;
	n->spares++;
	keep_spares(n, (uint32_t)rk_min(SPARES_MIN + SPARES_EACH * (int64_t)n->connections, SPARES_MAX));
}

/* Writes the size, the head and the body; false: the arena had no room for it. */
static bool
encode(struct node_call *k)
{
	struct rk_out *o = &k->out;
	uint8_t *size = rk_out_room(o, 4);

	if (k->api.arena.over) /* the response is incomplete, and may have nulls where the schema allows none */
		return false;
	kp_answer_head(k->api.head.key, k->api.head.version, k->api.head.correlation_id, o);
	if (k->api.encoded != NULL)
		kp_write_answer_with(k->api.api->res, k->api.head.version, k->api.res, k->api.encoded, o);
	else
		kp_write_answer(k->api.api->res, k->api.head.version, k->api.res, o);
	if (o->over || o->bytes - 4 > INT32_MAX)
		return false;
	rk_put32(size, (uint32_t)(o->bytes - 4));
	return true;
}

/* A call is over, for the connection too. */
static void
leave(struct node_conn *c, struct node_call *k)
{
	rk_assert(c->count > 0 && c->bytes >= k->len);
	c->count--;
	c->bytes -= k->len;
	if (!c->classified)
		node_budget_classify(c, k->api.head.client_id);
	node_call_drop(k);
}

/* Sends the answers that are at the head of the line. */
static void
pump(struct node_conn *c)
{
	while (!rk_list_empty(&c->calls)) {
		struct node_call *k = rk_of(c->calls.next, struct node_call, link);
		if (!k->done)
			break;
		rk_list_del(&k->link);
		rk_list_add(&c->sending, &k->link);
		node_calls_stage(k, NODE_LEAVES);
		k->sent = k->out.bytes; /* the world takes them */
		if (k->out.bytes == 0) { /* acks=0: nothing to say */
			leave(c, k);
			continue;
		}
		if (k->sent >= NODE_PACED_BYTES)
			node_pace_sending(k);
		rk_conn_send(c->conn, &k->out);
	}
}

/* Takes a finished call out of the handler's hands. */
void
node_serve_answer(struct node_call *k, enum api_fate fate)
{
	struct node_conn *c = k->conn;
	struct node *n = k->node;

	rk_assert(!k->done);
	rk_assert(fate != API_LATER);
	if (n->conf->rookery_audit && !k->passed && api_audited(k->row))
		api_audit(&k->api, fate);
	k->done = true;
	node_calls_answer(k, fate);
	node_throttle(k, fate);
	if (k->outer != NULL) {
		node_forward_answer(k, fate);
		return;
	}
	if (c == NULL) { /* the peer is gone; nobody waits */
		node_call_drop(k);
		return;
	}
	bool redirects = fate == API_NOW && !k->passed && node_lease_redirects(k);
	if (fate == API_NOW && !k->passed && !encode(k)) {
		if (!k->api.arena.refused)
			rk_say(RK_ERROR, "The %s response to %s exceeds the memory limit for one request. Closing the "
			    "connection.", k->api.api->name, rk_conn_peer(c->conn));
		fate = API_CLOSE;
	}
	if (fate == API_CLOSE) {
		if (k->api.arena.refused)
			node_budget_refused(k);
		rk_out_drop(&k->out);
		rk_out_init(&k->out, &k->api.arena);
		c->closing = true;
		rk_conn_close(c->conn, false, k->abandoned ? "an admin request is late" : "the request cannot be answered");
		return;
	}
	node_budget_answered(k);
	if (c->closing)
		return;
	pump(c);
	if (redirects) {
		c->closing = true;
		rk_conn_close(c->conn, false, "the client's partitions may have a leader that this broker does not know");
	}
}

void
node_serve_finish(struct api_call *a)
{
	struct node_call *k = rk_of(a, struct node_call, api);
	struct node_conn *c = k->conn;
	struct node *n = k->node;

	int64_t *before = node_time_on(k);
	a->first = false;
	a->waited = true;
	node_serve_answer(k, a->fate);
	node_time_back(n, before);
	if (c != NULL)
		node_serve_read_on(c);
}

void
node_serve_charged(struct api_call *a, rk_job *work, void *arg)
{
	struct node_call *k = rk_of(a, struct node_call, api);
	struct node *n = k->node;
	int64_t *before = node_time_on(k);
	struct api_pace pace = api_pace_begin(a);

	work(arg);
	api_pace_end(pace);
	node_time_back(n, before);
}

void
node_serve_pass(struct api_call *a)
{
	struct node_conn *c = rk_of(a, struct node_call, api)->conn;

	if (c != NULL)
		node_serve_read_on(c);
}

/* What somebody with a full disk does: topics go, or their retention is shortened. */
static bool
frees(int16_t key)
{
	return key == DELETE_TOPICS || key == ALTER_CONFIGS || key == INCREMENTAL_ALTER_CONFIGS;
}

static void
plan_call(struct node_errand *e, struct meta_plan *p)
{
	struct node_call *k = rk_of(e, struct node_call, errand);
	struct node *n = k->node;
	uint64_t bytes = p->bytes;

	/* A request in pieces is finished once it has begun. */
	k->abandoned = k->pieces == NULL && node_call_is_late(k);
	if (k->abandoned)
		return;
	p->resumable = true;
	k->api.plan = p;
	k->api.view = p->view;
	if (k->pieces != NULL)
		kp_defaults(k->api.api->res, k->api.res);
	int64_t *before = node_time_on(k);
	struct api_pace pace = api_pace_begin(&k->api);
	enum api_fate fate = k->row->run(&k->api, node_pieces_request(k), k->api.res);
	api_pace_end(pace);
	node_time_back(n, before);
	p->may = NULL; /* the plan goes on with others' requests */
	p->changes = NULL;
	rk_assert(fate == API_NOW);
	if (p->bytes == bytes || !node_control_scarce(n, frees(k->api.head.key), p->bytes))
		return;
	rk_say_limited(&n->full_disk, rk_now(n->env), RK_ERROR, "Rejected the %s request from %s: the disk of %s is "
	    "full. Free space there; deleting topics and records, and shortening retention, still work.",
	    k->api.api->name,
	    k->api.who->peer, n->conf->metadata_dir);
	api_refuse(&k->api, RK_KAFKA_STORAGE_ERROR, rk_lit("The disk of the controller's metadata is full."));
	e->dropped = true;
}

static int64_t
resume_call_ms(struct node_errand *e)
{
	return api_pace_take_turn(&rk_of(e, struct node_call, errand)->api);
}

static void
call_planned(struct node_errand *e, enum rk_err err)
{
	struct node_call *k = rk_of(e, struct node_call, errand);
	struct node_conn *c = k->conn;

	if (k->abandoned) {
		k->abandoned = false;
		node_serve_answer(k, node_call_refuse_late(k));
		if (c != NULL)
			node_serve_read_on(c);
		return;
	}
	if (err == RK_OK)
		api_pace_charge(&k->api, e->applied_ns);
	if (err == RK_OK && node_pieces_continue(k)) {
		node_errand_later(k->node, e);
		return;
	}
	if (err != RK_OK && e->planned && k->pieces != NULL) { /* the audit log needs the results of all pieces */
		if (err == RK_NO_MEMORY) /* this piece changed nothing, and its response is incomplete */
			kp_defaults(k->api.api->res, k->api.res);
		node_pieces_continue(k);
	}
	bool in_doubt = err == RK_NOT_CONTROLLER && (e->planned || k->pieces != NULL);
	if (in_doubt)
		api_audit_in_doubt(&k->api);
	if (in_doubt || (err == RK_NOT_CONTROLLER && rk_now(k->node->env) - k->queued_ms >= NODE_STALL_MS))
		node_call_unanswered(k, k->queued_ms);
	k->pieces = NULL; /* a retry starts with the whole request */
	if (err == RK_NOT_CONTROLLER) /* leadership went away under the request: it looks for the controller again */
		node_serve_run(k);
	else
		node_serve_answer(k, err == RK_OK ? API_NOW : API_CLOSE);
	if (c != NULL)
		node_serve_read_on(c);
}

static bool
refused_before_forwarding(struct node_call *k)
{
	meta_view_begin(k->node->image, &k->api.view);
	bool refused = api_strays(&k->api) || api_token_barred(&k->api);
	meta_view_end(&k->api.view);
	return refused;
}

/* For the active controller, which is not this node. What came to a controller's listener is sent back: who asks
 * there looks for the leader itself. */
static void
run_elsewhere(struct node_call *k)
{
	if (!k->api.controller && refused_before_forwarding(k)) {
		node_serve_answer(k, API_NOW);
		return;
	}
	if (!k->api.controller) {
		node_forward(k);
		return;
	}
	api_elsewhere(&k->api, k->node->shared.leader_id);
	node_serve_answer(k, API_NOW);
}

/* --- who asks for a leader while one has just died
 *
 * A killed leader's connections break at once, and its clients ask the next broker where to go. Told of the dead one
 * again, they look only much later once more (librdkafka after a second). So for the moment that it takes to fence it
 * the answer waits: until the metadata says so, or the broker is heard again, or the moment is over. */
static void
doubt_again(struct rk_timer *t, int64_t now_ms)
{
	struct node_call *k = rk_of(t, struct node_call, soon);
	struct node_conn *c = k->conn;

	(void)now_ms;
	k->api.abandon = NULL;
	node_serve_run(k);
	if (c != NULL)
		node_serve_read_on(c);
}

void
node_serve_forget(struct api_call *a)
{
	struct node_call *k = rk_of(a, struct node_call, api);

	rk_timer_stop(&k->node->timers, &k->soon);
	a->abandon = NULL;
	api_finish(a);
}

static bool
doubted(struct node_call *k)
{
	struct node *n = k->node;
	int64_t now = rk_now(n->env);

	if ((k->api.head.key != METADATA && k->api.head.key != FIND_COORDINATOR) || k->conn == NULL || n->stopping
	    || !node_follow_doubts(n, now))
		return false;
	k->soon = (struct rk_timer){ .at_ms = INT64_MAX, .fire = doubt_again };
	k->api.abandon = node_serve_forget;
	rk_timer_set(&n->timers, &k->soon, now + DOUBT_LOOK_MS);
	return true;
}

static void
run_here(struct node_call *k)
{
	bool needs_view = (k->row->where & API_RUNS) == API_BROKER;

	if (k->api.head.key == KP_WRITE_TXN_MARKERS && node_markers_are_late(k)) {
		node_serve_answer(k, API_CLOSE);
		return;
	}
	if (node_call_is_late(k)) {
		node_serve_answer(k, node_call_refuse_late(k));
		return;
	}
	k->api.may_redirect = node_lease_may_redirect(k);
	if (needs_view)
		meta_view_begin(k->node->image, &k->api.view);
	enum api_fate fate = k->row->run(&k->api, k->api.req, k->api.res);
	if (needs_view)
		meta_view_end(&k->api.view);
	if (fate != API_LATER)
		node_serve_answer(k, fate);
	else
		node_calls_stage(k, NODE_RESTS);
}

void
node_serve_run(struct node_call *k)
{
	struct node *n = k->node;
	uint8_t runs = k->row->where & API_RUNS;

	kp_defaults(k->api.api->res, k->api.res);
	if (runs == API_CONTROL && node_leads(n)) {
		node_calls_stage(k, NODE_RESTS);
		if (node_hosts_wait(k))
			return;
		k->errand = (struct node_errand){ .plan = plan_call, .done = call_planned, .resume_ms = resume_call_ms };
		k->queued_ms = rk_now(n->env);
		node_errand_add(n, &k->errand);
		return;
	}
	if (runs == API_CONTROL || ((k->row->where & API_LEADER) && !k->api.controller && !node_leads(n))) {
		node_calls_stage(k, NODE_RESTS);
		run_elsewhere(k);
		return;
	}
	if (!doubted(k) && !node_lease_holds(k, run_here))
		run_here(k);
}

/* KIP-511: a version of ApiVersions we do not know is answered in version 0, with our range. */
static void
answer_odd_api_versions(struct node_call *k)
{
	struct kp_api_versions_res *res = rk_arena_get(&k->api.arena, 1, sizeof *res);
	struct kp_api_versions_res_api_keys *row = rk_arena_get(&k->api.arena, 1, sizeof *row);

	if (row == NULL) {
		node_serve_answer(k, API_CLOSE);
		return;
	}
	kp_defaults(&kp_api_versions_res_d, res);
	const struct api_row *self = api_row(API_VERSIONS);
	row->api_key = API_VERSIONS;
	row->min_version = self->min;
	row->max_version = self->max;
	res->error_code = rk_err_wire(RK_UNSUPPORTED_VERSION);
	res->api_keys.at = row;
	res->api_keys.len = 1;
	k->api.head.version = 0;
	k->api.res = res;
	node_serve_answer(k, API_NOW);
}

static void
odd_frame(struct node_conn *c, const struct kp_head *h, const char *what)
{
	struct node *n = c->node;
	char why[256];

	rk_say_limited(&n->odd_frames, rk_now(n->env), RK_WARN,
	    "Closing the connection from %s on listener %s: %s (api key %d, version %d, correlation id %d). Check the "
	    "client at that address.",
	    rk_conn_peer(c->conn), n->conf->listener[c->listener].name, what, h->key, h->version,
	    h->correlation_id);
	snprintf(why, sizeof why, "%.200s (API key %d, version %d)", what, h->key, h->version);
	node_outcome_refused(c, "INVALID_REQUEST", why);
	c->closing = true;
	rk_conn_close(c->conn, true, what);
}

static void
too_long(struct node_conn *c, const struct node_call *k)
{
	struct node *n = c->node;
	char limits[API_LIMITS_TEXT];

	rk_say_limited(&n->odd_frames, rk_now(n->env), RK_WARN, "Closing the connection from %s on listener %s: its %s "
	    "request has more than %s. The client must split it into smaller requests.", rk_conn_peer(c->conn),
	    n->conf->listener[c->listener].name, k->api.api->name,
	    api_limits_text(&k->api, limits));
	node_outcome_refused(c, "REQUEST_TOO_LARGE", "a request has too many list entries");
	c->closing = true;
	rk_conn_close(c->conn, true, "the request has too many list entries");
}

/* Reads the request; false: the connection is being closed, the call is dropped. */
static bool
decode(struct node_conn *c, struct node_call *k, uint32_t len)
{
	struct api_call *a = &k->api;
	enum rk_err err = kp_head_read(k->frame, len, &a->head);

	if (err != RK_OK && err != RK_UNSUPPORTED_VERSION) {
		odd_frame(c, &a->head, "the request header cannot be parsed");
		return false;
	}
	const char *barred = node_login_bars(c->login, &a->head, k->timing.arrived_ms);
	if (barred != NULL) {
		odd_frame(c, &a->head, barred);
		return false;
	}
	a->api = kp_api(a->head.key);
	k->row = api_row(a->head.key);
	if (k->row == NULL || a->api == NULL || !api_served(k->row, a->controller)) {
		odd_frame(c, &a->head, "this API is not supported on this listener");
		return false;
	}
	if (err != RK_OK || a->head.version < k->row->min || a->head.version > k->row->max) {
		if (a->head.key == API_VERSIONS) {
			k->row = NULL;
			return true;
		}
		if (a->head.version < k->row->min)
			node_calls_old(k);
		odd_frame(c, &a->head, "this API version is not supported");
		return false;
	}
	a->req = rk_arena_raw(&a->arena, kp_desc_size(a->api->req));
	a->res = rk_arena_raw(&a->arena, kp_desc_size(a->api->res));
	err = a->res == NULL ? RK_NO_MEMORY : api_read_request(a, (char *)k->frame + a->head.body, len - a->head.body);
	if (err != RK_OK) {
		if (a->arena.refused)
			node_budget_refused(k);
		else if (err == RK_MESSAGE_TOO_LARGE)
			too_long(c, k);
		else
			odd_frame(c, &a->head, "the request body cannot be parsed");
		return false;
	}
	if (api_senseless(a)) {
		odd_frame(c, &a->head, "an ACL or ACL filter contains an UNKNOWN element");
		return false;
	}
	return true;
}

/* A broker's listener waits for the broker, and closes before it: who is asked then has no logs any more. The quorum's
 * own requests come before anything else can be, and are served to the end. */
static bool
open_for(const struct node_conn *c)
{
	return (c->node->ready && !c->node->stopping) || c->node->conf->listener[c->listener].is_controller;
}

static bool
goes_ahead(int16_t key)
{
	return key == PRODUCE || (key >= KP_INITIALIZE_SHARE_GROUP_STATE && key <= KP_READ_SHARE_GROUP_STATE_SUMMARY);
}

/* Nothing but such writes is under way, and none of them has yet to find its place in the order. */
static bool
only_writes(const struct node_conn *c)
{
	rk_list_each(&c->calls, m) {
		const struct api_call *a = &rk_of(m, struct node_call, link)->api;
		if (!goes_ahead(a->head.key) || a->first)
			return false;
	}
	return true;
}

static void
start(struct node_conn *c, struct node_call *k)
{
	rk_list_add(&c->calls, &k->link);
	c->count++;
	c->bytes += k->len;
	node_calls_begin(k);
	rk_event("request", k->api.head.key, k->api.head.correlation_id);
	if (node_login_takes(k) || node_visit_takes(k))
		return;
	if (k->row == NULL) {
		answer_odd_api_versions(k);
	} else if (k->api.too_long) {
		api_refuse_too_long(&k->api);
		node_serve_answer(k, API_NOW);
	} else if (!node_keys_refuse(k)) {
		if (k->api.head.key == INCREMENTAL_ALTER_CONFIGS && api_alter_loggers(&k->api))
			node_serve_answer(k, API_NOW);
		else
			node_serve_run(k);
	}
}

static void
check_lease(struct node_conn *c, int64_t now_ms)
{
	struct node *n = c->node;

	if (n->lease_ms <= now_ms && !n->conf->listener[c->listener].is_controller)
		node_broker_lease(n, now_ms);
}

static void
start_held(struct node_conn *c)
{
	struct node_call *k = c->held;
	struct node *n = c->node;
	int64_t *before = node_time_on(k);
	struct api_pace pace = api_pace_begin(&k->api);

	c->held = NULL;
	k->timing.resumed_ms = rk_now(n->env);
	start(c, k);
	api_pace_end(pace);
	node_time_back(n, before);
}

/* Its tenant's pause is over. */
static void
resume_held(struct node_conn *c)
{
	check_lease(c, rk_now(c->node->env));
	if (c->closing || !open_for(c))
		return;
	start_held(c);
	node_serve_read_on(c);
}

/* A stopping broker takes no requests, and its last syncs can take long. A client retries elsewhere only after the
 * connection has closed, so that follows the last response. The quorum is served to the end. */
static bool
drain(struct node_conn *c)
{
	if (!c->node->stopping || c->node->conf->listener[c->listener].is_controller)
		return false;
	if (!c->closing && !c->node->ended && rk_list_empty(&c->calls)) {
		c->closing = true;
		rk_conn_close(c->conn, false, "the broker is stopping");
	}
	return true;
}

/* Lets the next request in when the ones under way allow it. */
void
node_serve_read_on(struct node_conn *c)
{
	if (drain(c) || c->closing || c->reading || node_throttled(c))
		return;
	if (c->held != NULL) {
		if (c->count > 0 || !open_for(c) || !rk_list_empty(&c->deferred) || c->pace.resume != NULL
		    || node_pace_holds(c->held, rk_now(c->node->env), resume_held))
			return;
		start_held(c);
		if (c->closing || c->held != NULL)
			return;
	}
	if (c->count == 0 || (!rk_limit_reached(PIPELINE_REQUESTS, c->count)
	    && !rk_limit_reached(PIPELINE_BYTES, c->bytes) && !rk_list_empty(&c->calls)
	    && only_writes(c) && (c->conn->exempt || !rk_budget_full(&c->node->env->budget)))) {
		c->reading = true;
		rk_conn_resume(c->conn);
	}
}

void
node_opened(struct node *n, struct rk_conn *conn, uint32_t listener)
{
	struct node_conn *c = rk_new(struct node_conn);

	rk_assert(conn->node == NULL);
	*c = (struct node_conn){ .node = n, .conn = conn, .listener = listener, .reading = true,
		.serial = ++n->conn_serial, .who = node_who(n, conn, listener) };
	if (c->who == NULL) {
		node_outcome_refused(c, "NO_PRINCIPAL", "no rule in ssl.principal.mapping.rules matches the client certificate");
		c->closing = true;
		rk_conn_close(conn, true, "the client certificate maps to no principal");
	}
	rk_list_init(&c->calls);
	rk_list_init(&c->sending);
	rk_list_init(&c->deferred);
	node_throttle_open(c);
	node_pace_open(c);
	node_lease_on_connect(c);
	conn->node = c;
	node_login_open(c);
	rk_list_add(&n->conns, &c->link);
	n->connections++;
	node_tenant_connect(c);
}

/* Decodes the request, and starts it unless it has to wait its turn. */
static void
admit(struct node_conn *c, struct node_call *k)
{
	struct node *n = c->node;
	int64_t *before = node_time_on(k);

	k->api.now_ms = rk_now(n->env);
	k->api.wall_ms = rk_wall(n->env);
	if (node_login_bare(c->login)) {
		k->api.head.key = SASL_AUTHENTICATE;
	} else if (!decode(c, k, k->len)) {
		node_call_drop(k);
		node_time_back(n, before);
		return;
	}
	if (!open_for(c) || node_throttled(c) || (c->count > 0 && !(goes_ahead(k->api.head.key) && only_writes(c)))) {
		c->held = k;
		k->timing.muted |= node_throttled(c);
		node_time_back(n, before);
		return;
	}
	start(c, k);
	node_time_back(n, before);
	node_serve_read_on(c);
}

static void
admit_timed(struct node_conn *c, struct node_call *k)
{
	struct api_pace pace = api_pace_begin(&k->api);

	api_pace_bytes(&k->api, k->len);
	admit(c, k);
	api_pace_end(pace);
}

static bool
is_small_produce(const struct node_call *k)
{
	return k->len <= UNPACED_BYTES && k->len >= 2 && rk_get16(k->frame) == PRODUCE;
}

/* Its tenant's pause is over. */
static void
resume_frame(struct node_conn *c)
{
	struct node_call *k = c->held;
	int64_t now_ms = rk_now(c->node->env);

	c->held = NULL;
	c->reading = true; /* as in node_frame */
	check_lease(c, now_ms);
	c->reading = false;
	k->timing.resumed_ms = now_ms;
	if (c->closing)
		node_call_drop(k);
	else if (!node_budget_defers(k))
		admit_timed(c, k);
}

void
node_serve_deferred(struct node_conn *c)
{
	struct node_call *k = c->held;

	c->held = NULL;
	k->timing.resumed_ms = rk_now(c->node->env);
	if (c->closing)
		node_call_drop(k);
	else
		admit_timed(c, k);
}

void
node_frame(struct node *n, struct rk_conn *conn, void *frame, uint32_t len)
{
	struct node_conn *c = conn->node;
	struct node_call *k;

	if (n->ended) {
		rk_mem_put(frame);
		return;
	}
	if (conn->ours) {
		node_link_frame(conn, frame, len);
		return;
	}
	rk_assert(c != NULL && c->node == n);
	rk_assert(c->reading && c->held == NULL);
	int64_t now_ms = rk_now(n->env);
	/* This may finish earlier requests of the connection, which must not ask for another frame yet. */
	check_lease(c, now_ms);
	c->reading = false;
	if (drain(c) || c->closing) {
		rk_mem_put(frame);
		return;
	}
	if ((k = node_call_take(n)) == NULL) {
		rk_mem_put(frame);
		c->closing = true;
		rk_conn_close(conn, false, "there is no memory for the request");
		return;
	}
	n->requests++;
	k->conn = c;
	k->frame = frame;
	k->len = len;
	k->api.frame = (struct rk_frame){ .bytes = frame, .len = len };
	k->api.prescan = conn->frame_verified ? (void *)((char *)frame + core_prescan_pos(len)) : NULL;
	k->timing.arrived_ms = now_ms;
	rk_budget_add(&n->env->budget, len);
	k->api.arena.exempt = conn->exempt;
	node_calls_come(k);
	/* What a decoded request may grow to, and its answer. Whoever has yet to log in has little to ask. */
	k->api.arena.limit = 2u * len + (conn->frame_max > 0 ? 8u << 20 : 256u << 20);
	rk_out_init(&k->out, &k->api.arena);
	k->api.shared = &n->shared;
	k->api.who = access_who_hold(c->who);
	k->api.listener = n->conf->listener[c->listener].name;
	k->api.controller = n->conf->listener[c->listener].is_controller;
	k->api.node = c;
	if (node_pace_holds(k, now_ms, resume_frame) || node_budget_defers(k))
		return;
	if (c->tenant == NULL || is_small_produce(k))
		admit(c, k);
	else
		admit_timed(c, k);
}

void
node_sent(struct node *n, struct rk_conn *conn)
{
	struct node_conn *c = conn->node;

	(void)n;
	if (conn->ours) {
		node_link_sent(conn);
		return;
	}
	rk_assert(c != NULL && !rk_list_empty(&c->sending));
	struct node_call *k = rk_of(c->sending.next, struct node_call, link);
	leave(c, k);
	node_serve_read_on(c);
}

void
node_reached(struct node *n, struct rk_conn *conn)
{
	(void)n;
	rk_assert(conn->ours);
	node_link_reached(conn);
}

void
node_gone(struct node *n, struct rk_conn *conn)
{
	struct node_conn *c = conn->node;

	if (conn->ours) {
		node_link_gone(conn);
		return;
	}
	rk_assert(c != NULL);
	conn->node = NULL;
	if (!n->failed) /* a node that ends makes no new connections */
		node_sessions_gone(n, c);
	while (!rk_list_empty(&c->sending))
		node_call_drop(rk_of(c->sending.next, struct node_call, link));
	while (!rk_list_empty(&c->calls)) {
		struct node_call *k = rk_of(c->calls.next, struct node_call, link);
		rk_list_del(&k->link);
		k->conn = NULL;
		k->took_ns = conn->took_ns; /* the first has it all */
		conn->took_ns = 0;
		k->api.gone = true;
		if (k->done || node_forward_forget(k))
			node_call_drop(k);
		else if (k->api.abandon != NULL)
			k->api.abandon(&k->api); /* a waiting fetch ends now; an append goes its way */
	}
	node_budget_forget(c);
	if (c->held != NULL)
		node_call_drop(c->held);
	if (n->shared.queues != NULL)
		coord_queues_gone(n->shared.queues, c);
	rk_timer_stop(&n->timers, &c->silent);
	node_relent_forget(c);
	node_calls_gone(c);
	node_tenant_disconnect(c);
	rk_timer_stop(&n->timers, &c->pace.timer);
	rk_charge_close(&c->claims);
	rk_assert(n->connections > 0);
	n->connections--;
	rk_list_del(&c->link);
	access_who_drop(c->who);
	access_who_drop(c->visitor);
	node_login_free(c->login);
	rk_mem_put(c);
}

void
node_serve_ready(struct node *n)
{
	rk_assert(n->ready);
	rk_list_each_safe(&n->conns, m, next)
		node_serve_read_on(rk_of(m, struct node_conn, link));
}

void
node_serve_drain(struct node *n)
{
	rk_list_each(&n->conns, m)
		drain(rk_of(m, struct node_conn, link));
}

void
node_serve_close(struct node *n)
{
	while (!rk_list_empty(&n->conns))
		node_gone(n, rk_of(n->conns.next, struct node_conn, link)->conn);
	api_early_free(&n->shared);
	api_telemetry_close(&n->shared);
	api_steps_close(&n->shared);
	api_metadata_cache_free(&n->shared);
}

void
node_serve_free(struct node *n)
{
	rk_mem_put(n->marker_senders.at);
	keep_spares(n, 0);
}
