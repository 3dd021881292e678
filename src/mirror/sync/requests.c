/* requests.c - sends a round's requests to source brokers, local brokers and the controller.
 *
 * Each peer has a queue and a window of pipelined requests. Nothing is retried: after a failure the peer is left out
 * for the rest of the round, so that it costs one timeout at most. */
#include "base/limits/limit.h"
#include "base/mem.h"
#include "src/mirror/sync/round.h"

enum { LOCAL_TIMEOUT_MS = 15000, UNUSED_ROUNDS_MAX = 100 };

struct peer {
	struct rk_node node;
	enum sync_side side;
	int32_t broker;
	void *link;
	struct rk_list queue;
	struct sync_request *batch; /* the request that mirror_sync_batch fills */
	int32_t in_flight;
	uint32_t unused_rounds;
	bool addressed, down; /* in this round */
};

struct sync_request {
	struct rk_list link, queued;
	void *sent; /* NULL: it is queued */
	struct sync_round *round;
	struct peer *peer;
	const struct sync_api *api;
	void *body, *arg;
	int32_t items;
};

static struct peer *
peer_of(struct sync_mirror *m, enum sync_side side, int32_t broker)
{
	uint64_t hash = rk_hash(&broker, sizeof broker, side);
	struct peer *p;

	for (struct rk_node *n = rk_map_first(&m->peers, hash); n != NULL; n = rk_map_next(n)) {
		p = rk_of(n, struct peer, node);
		if (p->side == side && p->broker == broker)
			return p;
	}
	p = rk_new(struct peer);
	*p = (struct peer){ .side = side, .broker = broker };
	rk_list_init(&p->queue);
	rk_map_add(&m->peers, &p->node, hash);
	return p;
}

static struct peer *
next_peer(const struct sync_mirror *m, const struct peer *p)
{
	struct rk_node *n = m->peers.count == 0 ? NULL : rk_map_walk(&m->peers, p == NULL ? NULL : &p->node);

	return n == NULL ? NULL : rk_of(n, struct peer, node);
}

static void
report_failure(struct sync_round *r, const struct peer *p, int16_t key, enum rk_err err)
{
	const char *api = kp_api(key)->name;

	r->incomplete[r->phase] = true;
	if (p->side != SYNC_SOURCE) {
		mirror_sync_error(r, r->phase == SYNC_OFFSETS ? KP_PROBLEM_OFFSETS : KP_PROBLEM_TOPIC,
		    p->side == SYNC_LOCAL ? mirror_sync_print(r, "broker %" PRId32, p->broker) : rk_lit("controller"),
		    mirror_sync_print(r, "complete a %s request in this cluster", api).at, err);
		return;
	}
	if (p->link == NULL) {
		mirror_sync_problem(r, KP_PROBLEM_UNREACHABLE, mirror_sync_print(r, "source broker %" PRId32, p->broker),
		    "The source advertises no usable address for this broker. Check its advertised.listeners.");
		return;
	}
	struct mirror_sync_link link = r->node->link_describe(p->link);
	struct rk_str address = rk_str_of(link.address);
	const char *why = link.why[0] != '\0' ? link.why : rk_err_name(err);
	if (err == RK_UNSUPPORTED_VERSION)
		mirror_sync_problem(r, KP_PROBLEM_UNREACHABLE, address, "The source broker has no usable version of %s. A "
		    "source needs Kafka 2.1 or later, and 4.1 for share groups. The address must not be a controller's.", api);
	else if (link.rejected)
		mirror_sync_problem(r, KP_PROBLEM_AUTHENTICATION, address, "Authentication with the source failed (%s). Check "
		    "the mirror's security.protocol, credentials and certificates.", why);
	else if (p->broker == MIRROR_ANY_BROKER)
		mirror_sync_problem(r, KP_PROBLEM_UNREACHABLE, address, "Cannot reach the source (%s). Check the mirror's "
		    "bootstrap.servers and security.protocol, and the network.", why);
	else
		mirror_sync_problem(r, KP_PROBLEM_UNREACHABLE, address, "Cannot reach source broker %" PRId32 " at its "
		    "advertised address (%s). Check its advertised.listeners and the network.", p->broker, why);
}

static void
pump(struct sync_round *r, struct peer *p)
{
	while (!rk_list_empty(&p->queue)) {
		struct sync_request *q = rk_of(p->queue.next, struct sync_request, queued);
		const struct sync_api *api = q->api;
		if (!p->addressed && p->side != SYNC_CONTROLLER) {
			p->addressed = true;
			p->down = !r->node->link_connect(r->node->arg, p->side == SYNC_LOCAL ? NULL : r->mirror->remote, p->broker,
			    &p->link);
			if (p->down)
				report_failure(r, p, api->key, RK_NETWORK_EXCEPTION);
		}
		if (p->down || r->arena.over) {
			r->incomplete[r->phase] = true;
			rk_list_del(&q->queued);
			rk_list_del(&q->link);
			continue;
		}
		if (p->in_flight >= api->window)
			return;
		rk_list_del(&q->queued);
		p->in_flight++;
		int64_t timeout_ms = p->side != SYNC_SOURCE ? LOCAL_TIMEOUT_MS
		    : api->first ? r->connect_ms : r->conf->request_timeout_ms;
		rk_assert((p->link == NULL) == (p->side == SYNC_CONTROLLER));
		q->sent = r->node->send_request(r->node->arg, p->link,
		    &(struct mirror_request){ api->key, api->min, api->max, timeout_ms, q->body }, q);
	}
}

void
mirror_sync_wake(struct sync_mirror *m, int64_t delay_ms)
{
	rk_timer_set(m->node->timers, &m->timer, rk_after(rk_now(m->node->env), delay_ms));
}

void
mirror_sync_on_response(struct sync_request *q, enum rk_err err, const void *response)
{
	struct sync_round *r = q->round;
	struct peer *p = q->peer;

	rk_list_del(&q->link);
	p->in_flight--;
	if (err != RK_OK) {
		report_failure(r, p, q->api->key, err);
		p->down |= err != RK_UNSUPPORTED_VERSION;
	} else if (!r->arena.over) {
		r->responder = p->broker;
		meta_view_begin(r->node->image, &r->view);
		q->api->on_response(r, q->arg, q->body, response);
		meta_view_end(&r->view);
	}
	pump(r, p);
	if (rk_list_empty(&r->requests))
		mirror_sync_wake(r->mirror, 0);
}

static struct sync_request *
enqueue(struct sync_round *r, struct peer *p, const struct sync_api *api, void *body, void *arg)
{
	struct sync_request *q = SYNC_NEW(r, struct sync_request);

	*q = (struct sync_request){ .round = r, .peer = p, .api = api, .body = body, .arg = arg };
	rk_list_add(&r->requests, &q->link);
	rk_list_add(&p->queue, &q->queued);
	return q;
}

void
mirror_sync_send(struct sync_round *r, enum sync_side side, int32_t broker, const struct sync_api *api, void *request,
    void *arg)
{
	enqueue(r, peer_of(r->mirror, side, broker), api, request, arg);
}

void *
mirror_sync_batch(struct sync_round *r, enum sync_side side, int32_t broker, const struct sync_api *api, int32_t items,
    int32_t limit)
{
	struct peer *p = peer_of(r->mirror, side, broker);

	if (p->batch == NULL || p->batch->api != api || p->batch->items + items > limit
	    || rk_limit_exceeded(MIRROR_REQUEST_ITEMS, p->batch->items + items)) {
		const struct kp_desc *desc = kp_api(api->key)->req;
		p->batch = enqueue(r, p, api, mirror_sync_alloc(r, kp_desc_size(desc)), NULL);
		kp_defaults(desc, p->batch->body);
	}
	p->batch->items += items;
	return p->batch->body;
}

void
mirror_sync_flush(struct sync_round *r)
{
	for (struct peer *p = next_peer(r->mirror, NULL); p != NULL; p = next_peer(r->mirror, p)) {
		p->batch = NULL;
		pump(r, p);
	}
}

bool
mirror_sync_supports(struct sync_round *r, int32_t broker, const struct sync_api *api)
{
	const struct peer *p = peer_of(r->mirror, SYNC_SOURCE, broker);

	return p->link != NULL && r->node->link_supports(p->link, api->key, api->min, api->max);
}

void
mirror_sync_reject(struct sync_round *r, int32_t broker)
{
	peer_of(r->mirror, SYNC_SOURCE, broker)->down = true;
	r->incomplete[r->phase] = true;
}

static void
free_peer(struct sync_mirror *m, struct peer *p)
{
	rk_map_del(&m->peers, &p->node);
	m->node->link_free(p->link);
	rk_mem_put(p);
}

void
mirror_sync_drop_server(struct sync_round *r)
{
	rk_assert(rk_list_empty(&r->requests));
	free_peer(r->mirror, peer_of(r->mirror, SYNC_SOURCE, r->mirror->server));
}

void
mirror_sync_cancel(struct sync_round *r)
{
	rk_list_each(&r->requests, l) {
		struct sync_request *q = rk_of(l, struct sync_request, link);
		if (q->sent != NULL)
			r->node->cancel(q->sent);
	}
	for (struct peer *p = next_peer(r->mirror, NULL), *next; p != NULL; p = next) {
		next = next_peer(r->mirror, p);
		p->unused_rounds = p->addressed ? 0 : p->unused_rounds + 1;
		p->addressed = false;
		p->batch = NULL;
		rk_list_init(&p->queue);
		if (p->down || p->in_flight > 0 || p->unused_rounds > UNUSED_ROUNDS_MAX)
			free_peer(r->mirror, p);
	}
}

void
mirror_sync_disconnect(struct sync_mirror *m)
{
	rk_assert(m->round == NULL);
	for (struct peer *p = next_peer(m, NULL), *next; p != NULL; p = next) {
		next = next_peer(m, p);
		free_peer(m, p);
	}
	rk_map_free(&m->peers);
	m->node->source_free(m->remote);
	m->remote = NULL;
	m->brokers = 0;
	m->candidate = 0;
}
