/* sync.c - implements struct mirror_sync_node, and passes events and SyncMirror requests to the mirror coordinator. */
#include "src/mirror/sync/sync.h"
#include "base/mem.h"
#include "src/access/acl.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"
#include "src/node/mirror/mirror.h"
#include "src/node/senders/senders.h"

struct sent {
	struct node *node;
	struct node_ask ask;
	struct sync_request *request;
	bool to_controller;
};

static struct mirror_sync_state
state(void *node)
{
	const struct node *n = node;

	return (struct mirror_sync_state){ .ready = n->ready, .stopping = n->stopping,
		.has_authorizer = n->shared.book != NULL, .broker_epoch = n->shared.broker_epoch,
		.has_user_groups = n->shared.book != NULL && access_book_directory(n->shared.book) != NULL };
}

static bool
link_connect(void *node, void *source, int32_t broker, void **link)
{
	struct node_link *l = *link;
	bool known = source == NULL ? node_local_connect(node, broker, "mirror-sync", &l)
	    : node_remote_connect(source, broker == MIRROR_ANY_BROKER ? NODE_ANY_BROKER : broker, "sync", &l);

	*link = l;
	return known;
}

static void
link_free(void *link)
{
	node_link_free(link);
}

static struct mirror_sync_link
link_describe(void *link)
{
	return (struct mirror_sync_link){ node_link_address(link), node_link_why(link), node_link_rejected(link) };
}

static bool
link_supports(void *link, int16_t key, int16_t min_version, int16_t max_version)
{
	return node_link_version(link, key, min_version, max_version) >= 0;
}

static void
on_response(struct node_ask *ask, enum rk_err err, const void *response, int16_t version)
{
	struct sent *s = rk_of(ask, struct sent, ask);

	(void)version;
	if (s->node->ended) /* the coordinator cancels the request when it is freed */
		return;
	mirror_sync_on_response(s->request, err, response);
	rk_mem_put(s);
}

static void *
send_request(void *node, void *link, const struct mirror_request *r, struct sync_request *request)
{
	struct sent *s = rk_new(struct sent);

	*s = (struct sent){ .node = node, .request = request, .to_controller = link == NULL };
	node_ask_init(&s->ask, on_response);
	if (link == NULL)
		node_desk_ask(node, &s->ask, r->key, r->min_version, r->max_version, r->body, r->timeout_ms);
	else
		node_link_ask(link, &s->ask, r->key, r->min_version, r->max_version, r->body, r->timeout_ms);
	return s;
}

static void
cancel(void *sent)
{
	struct sent *s = sent;

	if (s->to_controller)
		node_desk_forget(s->node, &s->ask);
	else
		node_ask_forget(&s->ask);
	rk_mem_put(s);
}

static void
create_internal_topic(void *node, struct rk_str name)
{
	node_auto_create_internal(node, name);
}

static void
respond(void *call)
{
	struct api_call *c = call;

	if (c->arena.over)
		c->fate = API_CLOSE;
	c->abandon = NULL;
	api_finish(c);
}

bool
node_mirror_sync_open(struct node *n)
{
	n->sync = mirror_sync_new(&(struct mirror_sync_node){ .arg = n, .env = n->env, .conf = n->conf, .timers = &n->timers,
	    .image = n->image, .core = n->core, .cluster_id = n->cluster_id, .state = state,
	    .source_new = node_mirror_source_new, .source_free = node_mirror_source_free,
	    .source_learn = node_mirror_source_learn, .link_connect = link_connect, .link_free = link_free,
	    .link_describe = link_describe, .link_supports = link_supports, .send_request = send_request, .cancel = cancel,
	    .create_internal_topic = create_internal_topic, .respond = respond });
	return true;
}

void
node_mirror_sync_on_record(struct node *n, int16_t type, const void *record)
{
	mirror_sync_on_record(n->sync, type, record);
}

void
node_mirror_sync_on_snapshot(struct node *n)
{
	mirror_sync_on_snapshot(n->sync);
}

void
node_mirror_sync_close(struct node *n)
{
	mirror_sync_free(n->sync);
	n->sync = NULL;
}

static void
on_abandon(struct api_call *c)
{
	mirror_sync_abandon(c->wait);
}

enum api_fate
node_mirror_sync_serve(struct api_call *c, const struct conf_mirror *check)
{
	struct node *n = rk_of(c->shared, struct node, shared);
	struct sync_waiter *w = mirror_sync_serve(n->sync, &c->view, (struct mirror_sync_call){ c, c->req, c->res, &c->arena },
	    check);

	if (w == NULL)
		return c->arena.over ? API_CLOSE : API_NOW;
	c->wait = w;
	c->abandon = on_abandon;
	return API_LATER;
}
