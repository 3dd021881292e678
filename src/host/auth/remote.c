/* remote.c - the TLS context and the OAuth token for connections to another cluster.
 *
 * Both are refreshed on demand, so an idle remote needs no timer. The node, each connection and a token request hold
 * one reference each. */
#include "src/host/auth/remote.h"
#include "src/config/mirror.h"
#include "src/host/auth/token.h"
#include "src/host/net/dial.h"

enum { TOKEN_LANE = 0x4f415500, TOKEN_MEMORY = 1 << 20, TOKEN_RETRY_MS = 1000 };

/* A worker owns everything here except link and stop until it has finished. */
struct token_request {
	struct host_task task;
	struct rk_list link;
	atomic_bool stop;
	struct rk_remote *remote;
	struct rk_arena arena;
	struct host_fetch fetch;
	struct host_token token;
	char why[700];
};

struct rk_remote {
	struct host_world *world;
	const struct conf_mirror *conf; /* NULL after destroy */
	uint32_t refs;
	struct host_tls *tls; /* NULL: plaintext */
	uint64_t tls_stamp;
	struct host_line plain;
	void (*leave)(struct host_conn *); /* the transport's own */

	struct host_token token;
	struct token_request *request; /* NULL: none is in progress */
	struct rk_list waiters;
	int64_t refresh_ms;
	char token_error[700]; /* of the last request; "": it succeeded */
};

static struct rk_list requests = { &requests, &requests };

static const char *
value(const void *conf, const char *key)
{
	return conf_mirror_value(conf, key);
}

static void
release(struct rk_remote *r)
{
	if (--r->refs > 0)
		return;
	host_tls_free(r->tls);
	host_token_free(&r->token);
	rk_mem_put(r);
}

static void
leave(struct host_conn *c)
{
	struct rk_remote *r = c->conn.remote;

	if (r->leave != NULL)
		r->leave(c);
	release(r);
}

static void
release_on_close(struct rk_remote *r, struct host_line *line)
{
	r->leave = line->leave;
	line->leave = leave;
}

static struct rk_remote *
create(struct rk_env *e)
{
	struct rk_remote *r = rk_new(struct rk_remote);

	*r = (struct rk_remote){ .world = host_of(e), .refs = 1, .plain = host_plain };
	rk_list_init(&r->waiters);
	release_on_close(r, &r->plain);
	return r;
}

static bool
load_tls(struct rk_remote *r, const struct conf_mirror *m, char *why, size_t why_size)
{
	const struct conf *node = r->world->opt.conf;
	struct host_tls_rules rules = { .name = "to a mirror's source", .dials = true,
		.allow_weak = node != NULL && node->rookery_ssl_allow_weak_certificates };
	uint64_t stamp = host_tls_read_rules(&rules, value, m);

	if (r->tls == NULL) {
		if ((r->tls = host_tls_new(&rules, why, why_size)) == NULL)
			return false;
		release_on_close(r, &r->tls->line);
	} else if (stamp != r->tls_stamp && !host_tls_renew(r->tls, &rules, why, why_size)) {
		return false;
	}
	r->tls_stamp = stamp;
	return true;
}

static bool
configure(struct rk_remote *r, const struct conf_mirror *m, char *why, size_t why_size)
{
	enum conf_security protocol = conf_mirror_protocol(m);

	if ((protocol == CONF_SSL || protocol == CONF_SASL_SSL) && !load_tls(r, m, why, why_size))
		return false;
	r->conf = m;
	return true;
}

static void
destroy(struct rk_remote *r)
{
	while (!rk_list_empty(&r->waiters))
		rk_list_del(r->waiters.next);
	if (r->request != NULL)
		atomic_store(&r->request->stop, true);
	r->conf = NULL;
	release(r);
}

static struct rk_conn *
open_connection(struct rk_remote *r, const char *host, uint16_t port)
{
	r->refs++;
	return host_conn_open_remote(&r->world->env, r, r->tls != NULL ? &r->tls->line : &r->plain,
	    atoi(value(r->conf, "socket.receive.buffer.bytes")), host, port);
}

/* --- OAuth */

/* On a worker. */
static void
retrieve(void *arg)
{
	struct token_request *q = arg;

	if (q->why[0] == '\0' && !atomic_load(&q->stop) && host_token_get(&q->fetch, &q->token, q->why, sizeof q->why))
		q->why[0] = '\0';
}

static void
take_result(struct rk_remote *r, struct token_request *q)
{
	struct host_world *w = r->world;
	double factor = strtod(value(r->conf, "sasl.login.refresh.window.factor"), NULL);

	host_look_at_clocks(w);
	r->refresh_ms = w->now_ms + TOKEN_RETRY_MS;
	rk_str_copy(r->token_error, sizeof r->token_error, rk_str_of(q->why));
	if (q->token.text == NULL)
		return;
	host_token_free(&r->token);
	r->token = q->token;
	q->token = (struct host_token){ 0 };
	if (q->fetch.form == NULL || r->token.ends_ms <= w->wall_ms) /* a token file is cheap to read again */
		return;
	double life_ms = (double)rk_min(r->token.ends_ms - w->wall_ms, INT32_MAX);
	r->refresh_ms = rk_max(r->refresh_ms, w->now_ms + (int64_t)(life_ms * (factor < 1 ? factor : 1)));
}

static void
retrieved(void *arg, enum rk_err err)
{
	struct token_request *q = arg;
	struct rk_remote *r = q->remote;
	bool wanted = !atomic_load(&q->stop) && !r->world->ending;

	(void)err;
	r->request = NULL;
	if (wanted)
		take_result(r, q);
	while (wanted && r->request == NULL && !rk_list_empty(&r->waiters)) {
		struct rk_remote_token *t = rk_of(r->waiters.next, struct rk_remote_token, waiting);
		rk_list_del(&t->waiting);
		r->world->called = true;
		t->woken(t->arg);
	}
	rk_list_del(&q->link);
	host_token_free(&q->token);
	rk_arena_free(&q->arena);
	rk_mem_put(q);
	release(r);
}

static void
request_token(struct rk_remote *r)
{
	struct host_token_words words = { r->conf, value, rk_str_of(value(r->conf, "sasl.jaas.config")), NULL };
	struct token_request *q = r->request = rk_new(struct token_request);

	r->refs++;
	q->remote = r;
	rk_arena_init(&q->arena, TOKEN_MEMORY);
	if (!host_token_plan(&words, &q->arena, &q->fetch, q->why, sizeof q->why) && q->why[0] == '\0')
		strcpy(q->why, "the OAuth settings are too long");
	q->fetch.stop = &q->stop;
	q->task = (struct host_task){ .lane = TOKEN_LANE, .fn = retrieve, .done = retrieved, .arg = q };
	rk_list_init(&q->task.link);
	rk_list_add(&requests, &q->link);
	host_pool_give(&r->world->pool, &q->task);
}

static bool
token(struct rk_remote *r, struct rk_remote_token *t)
{
	bool valid = r->token.text != NULL && r->token.ends_ms > r->world->wall_ms, failing = r->token_error[0] != '\0';

	if (r->request == NULL && r->world->now_ms >= r->refresh_ms)
		request_token(r);
	if (r->request != NULL && !(valid && failing)) {
		rk_list_add(&r->waiters, &t->waiting);
		return false;
	}
	t->text = valid ? r->token.text : NULL;
	t->why = failing ? r->token_error : "the token has expired";
	return true;
}

static void
token_rejected(struct rk_remote *r)
{
	r->refresh_ms = 0;
}

void
host_remotes_stop(struct host_world *w)
{
	rk_list_each(&requests, m) {
		struct token_request *q = rk_of(m, struct token_request, link);
		if (q->remote->world == w)
			atomic_store(&q->stop, true);
	}
}

const struct rk_remote_ops host_remote_calls = { .create = create, .configure = configure, .destroy = destroy,
	.connect = open_connection, .token = token, .token_rejected = token_rejected, .gss_begin = host_gss_begin_remote };
