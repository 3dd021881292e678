/* repair.c - sends the Fetch requests that repair damaged segments, over a connection that lasts for one sweep. */
#include "src/node/client/client.h"
#include "src/node/inside.h"
#include "src/node/senders/repair.h"
#include "src/node/senders/sender.h"
#include "src/node/senders/senders.h"
#include "base/mem.h"
#include "protocol/gen/fetch.h"
#include "protocol/gen/keys.h"
#include "src/core/upkeep/scrub.h"

enum { ARENA_MAX = 1 << 20, FETCH_VERSION = 13, TIMEOUT_MS = 10000 };

struct node_repair {
	struct node *node;
	struct node_link *link; /* NULL: no sweep is running */
	struct node_ask ask;
	struct rk_arena arena;  /* of the request */
	struct kp_fetch_req request;
};

/* Sends the request. False: the broker's address is not known. */
static bool
send_to(struct node_repair *r, int32_t id)
{
	if (!node_local_connect(r->node, id, "repair", &r->link))
		return false;
	node_link_ask(r->link, &r->ask, KP_FETCH, FETCH_VERSION, FETCH_VERSION, &r->request, TIMEOUT_MS);
	return true;
}

static void
send_next(void *arg)
{
	struct node_repair *r = arg;

	rk_assert(!node_ask_busy(&r->ask));
	while (!r->node->stopping && !r->node->failed) {
		rk_arena_reset(&r->arena);
		kp_defaults(&kp_fetch_req_d, &r->request);
		int32_t id = core_repair_request(r->node->core, &r->arena, &r->request);
		if (id < 0)
			break;
		if (send_to(r, id))
			return;
		core_repair_response(r->node->core, NULL);
	}
	node_link_free(r->link);
	r->link = NULL;
}

static void
answered(struct node_ask *ask, enum rk_err err, const void *res, int16_t version)
{
	struct node_repair *r = rk_of(ask, struct node_repair, ask);

	(void)version;
	if (r->node->stopping || r->node->failed)
		return;
	core_repair_response(r->node->core, err == RK_OK ? res : NULL);
	send_next(r);
}

struct node_repair *
node_repair_new(struct node *n)
{
	struct node_repair *r = rk_new(struct node_repair);

	r->node = n;
	node_ask_init(&r->ask, answered);
	rk_arena_init(&r->arena, ARENA_MAX);
	core_repair_listen(n->core, send_next, r);
	return r;
}

void
node_repair_free(struct node_repair *r)
{
	node_ask_forget(&r->ask);
	node_link_free(r->link);
	rk_arena_free(&r->arena);
	rk_mem_put(r);
}
