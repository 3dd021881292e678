/* remote.c - another cluster: its connection settings, its brokers' addresses, and the causes of failed connections. */
#include "src/node/client/remote.h"
#include "base/mem.h"
#include "protocol/gen/metadata.h"
#include "src/node/inside.h"

enum { MEMORY = 16 << 20, RELOAD_MS = 1000 };

struct node_remote_address {
	int32_t id;
	uint16_t port;
	const char *host;
};

/* Messages quote the source and its certificates. */
static void
make_printable(char *text)
{
	for (; *text != '\0'; text++)
		if ((uint8_t)*text < ' ' || (uint8_t)*text > '~')
			*text = '?';
}

/* --- settings */

/* False: the previous settings stay in use. */
static bool
load(struct node_remote *r, char why[NODE_REMOTE_WHY])
{
	struct rk_arena a;
	struct rk_str cause = rk_lit("out of memory");

	r->reload_ms = rk_now(r->node->env) + RELOAD_MS;
	rk_arena_init(&a, MEMORY);
	struct conf_mirror *m = rk_arena_get(&a, 1, sizeof *m);
	if (m == NULL || !conf_mirror_resolve(r->node->conf, &r->written, &a, m, &cause)) {
		rk_str_copy(why, NODE_REMOTE_WHY, cause);
	} else if (r->host != NULL && !r->node->env->world->remote->configure(r->host, m, why, NODE_REMOTE_WHY)) {
		conf_mirror_conceal(&r->written, m, why, NODE_REMOTE_WHY);
	} else {
		rk_arena_free(&r->resolved_arena);
		r->resolved_arena = a;
		r->conf = m;
		return true;
	}
	make_printable(why);
	rk_arena_free(&a);
	return false;
}

void
node_remote_reload(struct node_remote *r)
{
	char why[NODE_REMOTE_WHY];

	if ((!r->tls && !r->sasl) || rk_now(r->node->env) < r->reload_ms)
		return;
	uint64_t error = load(r, why) ? 0 : rk_hash(why, strlen(why), 0);
	if (error != 0 && error != r->reload_error)
		rk_say(RK_ERROR, "Failed to reload the security settings of mirror %s, so the previous ones stay in use: %s",
		    r->name, why);
	r->reload_error = error;
}

static void
read_bootstrap(struct node_remote *r)
{
	struct rk_str rest = r->written.bootstrap_servers, host;
	uint16_t port;

	r->bootstrap = rk_arena_get(&r->arena, (size_t)rest.len / sizeof "h:1" + 1, sizeof *r->bootstrap);
	while (r->bootstrap != NULL && conf_mirror_next_server(&rest, &host, &port))
		r->bootstrap[r->bootstrap_count++] = (struct node_remote_address){ -1, port, rk_arena_str(&r->arena, host).at };
}

static struct rk_str
set_up(struct node_remote *r, const struct conf_mirror *m, char text[NODE_REMOTE_WHY])
{
	const struct rk_remote_ops *ops = r->node->env->world->remote;
	struct rk_str why;

	if (!conf_mirror_parse(m->pairs, m->pair_count, false, &r->arena, &r->written, &why))
		return why;
	read_bootstrap(r);
	if (r->arena.over)
		return rk_lit("out of memory");
	enum conf_security protocol = conf_mirror_protocol(&r->written);
	r->tls = protocol == CONF_SSL || protocol == CONF_SASL_SSL;
	r->sasl = protocol == CONF_SASL_PLAINTEXT || protocol == CONF_SASL_SSL;
	if (ops == NULL && r->tls)
		return rk_lit("TLS is not available in this environment");
	r->host = ops == NULL ? NULL : ops->create(r->node->env);
	return load(r, text) ? RK_STR_NULL : rk_str_of(text);
}

struct node_remote *
node_remote_new(struct node *n, struct rk_str name, const struct conf_mirror *m, struct rk_arena *a, struct rk_str *why)
{
	struct node_remote *r = rk_new(struct node_remote);
	char text[NODE_REMOTE_WHY];

	r->node = n;
	rk_arena_init(&r->arena, MEMORY);
	rk_arena_init(&r->broker_arena, MEMORY);
	r->name = rk_arena_str(&r->arena, name.len < 0 ? rk_lit("") : name).at;
	*why = set_up(r, m, text);
	if (why->len < 0)
		return r;
	*why = rk_arena_str(a, *why);
	if (why->len < 0)
		*why = rk_lit("out of memory");
	node_remote_free(r);
	return NULL;
}

void
node_remote_free(struct node_remote *r)
{
	if (r == NULL)
		return;
	if (r->host != NULL)
		r->node->env->world->remote->destroy(r->host);
	rk_arena_free(&r->broker_arena);
	rk_arena_free(&r->resolved_arena);
	rk_arena_free(&r->arena);
	rk_mem_put(r);
}

/* --- addresses */

static int
by_id(const void *a, const void *b)
{
	const struct node_remote_address *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

void
node_remote_learn(struct node_remote *r, const struct kp_metadata_res *res)
{
	uint32_t count = 0;

	if (res->brokers.len <= 0) /* a broker that has just started knows none */
		return;
	rk_arena_reset(&r->broker_arena);
	r->broker = rk_arena_get(&r->broker_arena, (size_t)rk_min(res->brokers.len, NODE_REMOTE_BROKERS), sizeof *r->broker);
	for (int32_t i = 0; i < res->brokers.len && count < NODE_REMOTE_BROKERS && r->broker != NULL; i++) {
		const struct kp_metadata_res_brokers *b = &res->brokers.at[i];
		if (b->node_id >= 0 && b->port > 0 && b->port <= UINT16_MAX && conf_mirror_host_valid(b->host))
			r->broker[count++] = (struct node_remote_address){ b->node_id, (uint16_t)b->port,
				rk_arena_str(&r->broker_arena, b->host).at };
	}
	r->broker_count = r->broker_arena.over ? 0 : count;
	if (r->broker_count > 0)
		qsort(r->broker, count, sizeof *r->broker, by_id);
}

static void
point_at(struct node_remote *r, const struct node_remote_address *to, const char *purpose, struct node_link **link)
{
	char name[200];

	if (*link != NULL) {
		node_link_to(*link, to->host, to->port);
		return;
	}
	const char *id = conf_mirror_value(&r->written, "client.id");
	snprintf(name, sizeof name, "rookery-mirror-%s-%d-%s", r->name, r->node->conf->node_id, purpose);
	*link = node_link_new_remote(r, id != NULL && id[0] != '\0' ? id : name, to->host, to->port);
}

bool
node_remote_connect(struct node_remote *r, int32_t broker, const char *purpose, struct node_link **link)
{
	if (broker != NODE_ANY_BROKER) {
		const struct node_remote_address key = { .id = broker };
		const void *found = r->broker_count == 0 ? NULL : bsearch(&key, r->broker, r->broker_count, sizeof key, by_id);
		if (found != NULL)
			point_at(r, found, purpose, link);
		return found != NULL;
	}
	if (*link != NULL && !node_link_down(*link))
		return true;
	uint32_t i = *link == NULL ? r->next_bootstrap++ % r->bootstrap_count
	    : (node_link_remote(*link)->candidate + 1) % (r->bootstrap_count + r->broker_count);
	point_at(r, i < r->bootstrap_count ? &r->bootstrap[i] : &r->broker[i - r->bootstrap_count], purpose, link);
	node_link_remote(*link)->candidate = i;
	return true;
}

/* --- connections */

struct rk_conn *
node_remote_open(struct node_remote *r, const char *host, uint16_t port)
{
	struct rk_env *e = r->node->env;

	node_remote_reload(r);
	struct rk_conn *c = r->host != NULL ? e->world->remote->connect(r->host, host, port)
	    : rk_conn_open(e, RK_TO_BROKER, host, port);
	c->frame_max = NODE_REMOTE_HANDSHAKE_BYTES;
	return c;
}

/* A listener with another security protocol just closes the connection, so only the stage points to the cause. */
static const char *
hint(const struct node_remote *r, enum node_stage stage)
{
	if (stage == NODE_NEGOTIATING)
		return r->tls ? "; if this persists, check whether the source requires and trusts a client certificate"
		    : "; if the source's listener uses TLS, set security.protocol to SSL or SASL_SSL";
	if (stage == NODE_AUTHENTICATING)
		return " during SASL authentication";
	if (stage == NODE_READY && !r->sasl)
		return "; if the source's listener requires SASL, set security.protocol to SASL_PLAINTEXT or SASL_SSL";
	return "";
}

const char *
node_remote_explain(struct node_remote_link *l, const struct rk_conn *c, enum node_stage stage, const char *own_cause,
    const char *sasl_error)
{
	const char *cause = own_cause != NULL ? own_cause : c->why != NULL ? c->why : "connection lost";

	l->rejected = sasl_error != NULL || (c->tls_failed && stage < NODE_READY);
	if (sasl_error != NULL)
		snprintf(l->why, sizeof l->why, "SASL authentication failed: %s", sasl_error);
	else if (l->rejected)
		snprintf(l->why, sizeof l->why, "TLS handshake failed: %s", cause);
	else
		snprintf(l->why, sizeof l->why, "%s%s", cause, own_cause != NULL ? "" : hint(l->cluster, stage));
	make_printable(l->why);
	return l->why;
}
