/* repair.c - sends the requests by which the core compares its logs with other brokers'. Each kind has one request at a
 * time, and a connection while it has requests. */
#include "src/node/client/client.h"
#include "src/node/inside.h"
#include "src/node/senders/repair.h"
#include "src/node/senders/sender.h"
#include "src/node/senders/senders.h"
#include "base/mem.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/offset_for_leader_epoch.h"
#include "src/core/dirs/departed.h"
#include "src/core/upkeep/scrub.h"

enum { ARENA_MAX = 1 << 20, TIMEOUT_MS = 10000 };

union request {
	struct kp_fetch_req fetch;
	struct kp_offset_for_leader_epoch_req epochs;
};

static int32_t
repair_request(struct core *c, struct rk_arena *arena, union request *q)
{
	kp_defaults(&kp_fetch_req_d, &q->fetch);
	return core_repair_request(c, arena, &q->fetch);
}

static void
repair_response(struct core *c, const void *res)
{
	core_repair_response(c, res);
}

static int32_t
departed_request(struct core *c, struct rk_arena *arena, union request *q)
{
	kp_defaults(&kp_offset_for_leader_epoch_req_d, &q->epochs);
	return core_departed_request(c, arena, &q->epochs);
}

static void
departed_response(struct core *c, const void *res)
{
	core_departed_response(c, res);
}

static const struct kind {
	const char *purpose;
	int16_t key, version;
	void (*listen)(struct core *, void (*due)(void *arg), void *arg);
	int32_t (*request)(struct core *, struct rk_arena *, union request *);
	void (*response)(struct core *, const void *res);
} kinds[] = {
	{ "repair", KP_FETCH, 13, core_repair_listen, repair_request, repair_response },
	{ "departed", KP_OFFSET_FOR_LEADER_EPOCH, 4, core_departed_listen, departed_request, departed_response },
};

struct channel {
	const struct kind *kind;
	struct node *node;
	struct node_link *link; /* NULL: there are no requests */
	struct node_ask ask;
	struct rk_arena arena;  /* of the request */
	union request request;
};

struct node_repair {
	struct channel channel[rk_countof(kinds)];
};

/* Sends the request. False: the broker's address is not known. */
static bool
send_to(struct channel *r, int32_t id)
{
	if (!node_local_connect(r->node, id, r->kind->purpose, &r->link))
		return false;
	node_link_ask(r->link, &r->ask, r->kind->key, r->kind->version, r->kind->version, &r->request, TIMEOUT_MS);
	return true;
}

static void
send_next(void *arg)
{
	struct channel *r = arg;

	rk_assert(!node_ask_busy(&r->ask));
	while (!r->node->stopping && !r->node->failed) {
		rk_arena_reset(&r->arena);
		int32_t id = r->kind->request(r->node->core, &r->arena, &r->request);
		if (id < 0)
			break;
		if (send_to(r, id))
			return;
		r->kind->response(r->node->core, NULL);
	}
	node_link_free(r->link);
	r->link = NULL;
}

static void
answered(struct node_ask *ask, enum rk_err err, const void *res, int16_t version)
{
	struct channel *r = rk_of(ask, struct channel, ask);

	(void)version;
	if (r->node->stopping || r->node->failed)
		return;
	r->kind->response(r->node->core, err == RK_OK ? res : NULL);
	send_next(r);
}

struct node_repair *
node_repair_new(struct node *n)
{
	struct node_repair *all = rk_new(struct node_repair);

	for (size_t i = 0; i < rk_countof(kinds); i++) {
		struct channel *r = &all->channel[i];
		r->kind = &kinds[i];
		r->node = n;
		node_ask_init(&r->ask, answered);
		rk_arena_init(&r->arena, ARENA_MAX);
		r->kind->listen(n->core, send_next, r);
	}
	return all;
}

void
node_repair_free(struct node_repair *all)
{
	for (struct channel *r = all->channel; r < all->channel + rk_countof(kinds); r++) {
		node_ask_forget(&r->ask);
		node_link_free(r->link);
		rk_arena_free(&r->arena);
	}
	rk_mem_put(all);
}
