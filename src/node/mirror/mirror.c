/* mirror.c - implements struct mirror_transport. */
#include "src/node/mirror/mirror.h"
#include "base/mem.h"
#include "protocol/gen/update_mirror_topics.h"
#include "src/mirror/mirror.h"
#include "src/node/controller/controller.h"
#include "src/node/inside.h"

enum { BROKER_CONFIGS = 4, RAISE_TIMEOUT_MS = 5000 };

struct node_mirrors {
	struct mirror_set *set;
	struct node_ask raise_ask;
};

struct connection {
	struct node *node;
	struct node_remote *remote;
	struct mirror_fetcher *fetcher;
	int32_t broker;
	struct node_link *link;
	struct node_ask ask;
	struct node_kept kept;
};

void *
node_mirror_source_new(void *node, struct rk_str mirror, const struct conf_mirror *conf, struct rk_arena *a,
    struct rk_str *why)
{
	return node_remote_new(node, mirror, conf, a, why);
}

void
node_mirror_source_free(void *source)
{
	node_remote_free(source);
}

void
node_mirror_source_learn(void *source, const struct kp_metadata_res *res)
{
	node_remote_learn(source, res);
}

static void
on_response(struct node_ask *ask, enum rk_err err, const void *body, int16_t version)
{
	struct connection *c = rk_of(ask, struct connection, ask);
	const char *why = node_link_why(c->link);
	struct mirror_response r = { .body = body, .version = version, .connection = node_link_connections(c->link),
		.err = err, .rejected = node_link_rejected(c->link), .address = node_link_address(c->link),
		.why = why[0] != '\0' ? why : rk_err_name(err) };

	if (!c->node->stopping && !c->node->failed && mirror_on_response(c->fetcher, &r))
		node_answer_keep(c->node, &c->kept);
}

static void *
connection_new(void *node, void *source, int32_t broker, struct mirror_fetcher *fetcher)
{
	struct connection *c = rk_new(struct connection);

	*c = (struct connection){ .node = node, .remote = source, .fetcher = fetcher,
		.broker = broker == MIRROR_ANY_BROKER ? NODE_ANY_BROKER : broker };
	node_ask_init(&c->ask, on_response);
	return c;
}

static void
release(void *connection)
{
	node_kept_drop(&((struct connection *)connection)->kept);
}

static void
connection_free(void *connection)
{
	struct connection *c = connection;

	node_ask_forget(&c->ask);
	release(c);
	node_link_free(c->link);
	rk_mem_put(c);
}

static bool
request(void *connection, const struct mirror_request *r)
{
	struct connection *c = connection;

	if (!node_remote_connect(c->remote, c->broker, "fetcher", &c->link) && c->link == NULL)
		return false;
	node_link_ask(c->link, &c->ask, r->key, r->min_version, r->max_version, r->body, r->timeout_ms);
	return true;
}

static void
on_raised(struct node_ask *ask, enum rk_err err, const void *body, int16_t version)
{
	(void)version;
	mirror_on_raised(rk_of(ask, struct node_mirrors, raise_ask)->set, err, body);
}

static void
raise_epochs(void *node, struct kp_update_mirror_topics_req *q)
{
	struct node *n = node;

	q->broker_id = n->conf->node_id;
	q->broker_epoch = n->shared.broker_epoch;
	node_desk_ask(n, &n->mirrors->raise_ask, KP_UPDATE_MIRROR_TOPICS, 0, 0, q, RAISE_TIMEOUT_MS);
}

bool
node_mirror_open(struct node *n)
{
	const struct mirror_transport transport = { .arg = n, .source_new = node_mirror_source_new,
		.source_free = node_mirror_source_free, .source_learn = node_mirror_source_learn,
		.connection_new = connection_new, .connection_free = connection_free,
		.request = request, .release = release, .raise_epochs = raise_epochs };

	n->mirrors = rk_new(struct node_mirrors);
	n->mirrors->set = mirror_set_new(n->core, &transport);
	node_ask_init(&n->mirrors->raise_ask, on_raised);
	return true;
}

/* Mirror definitions are broker configs, and so is mirror.num.replica.fetchers. */
void
node_mirror_on_record(struct node *n, int16_t type, const void *record)
{
	if (type == KP_CONFIG_RECORD && ((const struct kp_config_record *)record)->resource_type == BROKER_CONFIGS)
		mirror_set_reconfigure(n->mirrors->set);
}

void
node_mirror_on_snapshot(struct node *n)
{
	mirror_set_reconfigure(n->mirrors->set);
}

void
node_mirror_close(struct node *n)
{
	node_desk_forget(n, &n->mirrors->raise_ask);
	mirror_set_free(n->mirrors->set);
	rk_mem_put(n->mirrors);
	n->mirrors = NULL;
}
