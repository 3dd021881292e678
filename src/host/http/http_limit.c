/* http_limit.c - see http_limit.h.
 *
 * libevent 2.1 has no callback for a new connection. It does ask for the connection's bufferevent, and then makes the
 * connection the argument of that bufferevent's callbacks; so each one is adopted right after the accept callback, and
 * the listeners pause until then. */
#include <event2/bufferevent.h>
#include <event2/http.h>
#include <event2/listener.h>
#include "src/host/clock.h"
#include "src/host/http/http_limit.h"

enum { REST_MS = 200 };

struct client {
	struct rk_list link; /* in idle or in busy, oldest first */
	struct rk_node node; /* in by_conn */
	struct host_http_limit *limit;
	struct evhttp_connection *conn;
	int64_t idle_ms; /* since when */
	void (*on_close)(struct evhttp_connection *, void *);
	void *arg;
};

struct host_http_limit {
	struct host_http_rules rules;
	struct rk_list idle, busy;
	struct rk_map by_conn;
	uint32_t open;
	uint64_t evicted;
	struct bufferevent *fresh; /* accepted and not adopted yet; holds a reference */
	struct evconnlistener **listener;
	uint32_t listeners, listener_cap;
	struct event resume, expire;
	struct rk_say_limit said;
};

/* A listener's error callback gets libevent's argument, not ours. A process has one limit. */
static struct host_http_limit *current;

static void
after(struct event *e, int64_t ms)
{
	event_add(e, &(struct timeval){ .tv_sec = ms / 1000, .tv_usec = ms % 1000 * 1000 });
}

static uint64_t
hash_of(const struct evhttp_connection *conn)
{
	return rk_hash(&conn, sizeof conn, 0);
}

static struct client *
find(struct host_http_limit *l, const struct evhttp_connection *conn)
{
	struct rk_node *n = rk_map_first(&l->by_conn, hash_of(conn));

	while (n != NULL && rk_of(n, struct client, node)->conn != conn)
		n = rk_map_next(n);
	rk_assert(n != NULL);
	return rk_of(n, struct client, node);
}

static void
closed(struct evhttp_connection *conn, void *arg)
{
	struct client *c = arg;
	struct host_http_limit *l = c->limit;

	if (c->on_close != NULL)
		c->on_close(conn, c->arg);
	evhttp_connection_set_closecb(conn, NULL, NULL);
	rk_assert(l->open > 0);
	l->open--;
	rk_list_del(&c->link);
	rk_map_del(&l->by_conn, &c->node);
	rk_mem_put(c);
}

/* Takes the path of libevent's own timeout, which spares a request that is still being answered. */
static void
close_client(struct client *c)
{
	struct host_http_limit *l = c->limit;
	uint32_t before = l->open;

	bufferevent_trigger_event(evhttp_connection_get_bufferevent(c->conn), BEV_EVENT_READING | BEV_EVENT_TIMEOUT, 0);
	rk_assert(l->open == before - 1);
}

static void
expire(evutil_socket_t fd, short what, void *arg)
{
	struct host_http_limit *l = arg;

	(void)fd, (void)what;
	while (!rk_list_empty(&l->idle)) {
		struct client *c = rk_of(l->idle.next, struct client, link);
		int64_t left = c->idle_ms + l->rules.idle_ms - host_clock_ms();
		if (left > 0) {
			after(&l->expire, left);
			return;
		}
		close_client(c);
	}
}

static void
make_idle(struct client *c)
{
	struct host_http_limit *l = c->limit;

	c->idle_ms = host_clock_ms();
	rk_list_del(&c->link);
	rk_list_add(&l->idle, &c->link);
	if (l->rules.idle_ms > 0 && !evtimer_pending(&l->expire, NULL))
		after(&l->expire, l->rules.idle_ms);
}

static void
evict(struct host_http_limit *l)
{
	if (l->rules.advice != NULL)
		rk_say_limited(&l->said, host_clock_ms(), RK_WARN,
		    "Reached the limit of %" PRIu32 " HTTP connections; closing the one "
		    "that has been idle longest. %s", l->open, l->rules.advice);
	l->evicted++;
	close_client(rk_of(rk_list_empty(&l->idle) ? l->busy.next : l->idle.next, struct client, link));
}

static void
adopt(struct host_http_limit *l)
{
	struct bufferevent *b = l->fresh;
	void *conn = NULL;

	if (b == NULL)
		return;
	l->fresh = NULL;
	bufferevent_getcb(b, NULL, NULL, NULL, &conn);
	bufferevent_decref(b);
	if (conn == NULL) /* libevent has closed it already */
		return;
	struct client *c = rk_new(struct client);
	*c = (struct client){ .limit = l, .conn = conn };
	rk_list_init(&c->link);
	rk_map_add(&l->by_conn, &c->node, hash_of(conn));
	l->open++;
	evhttp_connection_set_closecb(conn, closed, c);
	make_idle(c);
}

static void
pause_listeners(struct host_http_limit *l)
{
	for (uint32_t i = 0; i < l->listeners; i++)
		evconnlistener_disable(l->listener[i]);
}

static void
resume(evutil_socket_t fd, short what, void *arg)
{
	struct host_http_limit *l = arg;

	(void)fd, (void)what;
	while (l->open + (l->fresh != NULL) > l->rules.connections_max) /* here no connection is in its callback */
		evict(l);
	adopt(l);
	for (uint32_t i = 0; i < l->listeners; i++)
		evconnlistener_enable(l->listener[i]);
}

struct bufferevent *
host_http_accepted(struct host_http_limit *l, struct bufferevent *b)
{
	rk_assert(b != NULL);
	adopt(l);
	bufferevent_incref(b);
	l->fresh = b;
	pause_listeners(l);
	event_active(&l->resume, EV_TIMEOUT, 0);
	return b;
}

/* Without a pause the loop would spin on a connection that it has no descriptor for. */
static void
accept_failed(struct evconnlistener *listener, void *arg)
{
	struct host_http_limit *l = current;
	int error = errno;

	(void)listener, (void)arg;
	if ((error == EMFILE || error == ENFILE) && l->rules.free_descriptors != NULL
	    && l->rules.free_descriptors(l->rules.arg))
		return;
	rk_say_limited(&l->said, host_clock_ms(), RK_WARN, "Cannot accept an HTTP connection: %s. If this repeats, raise the "
	    "limit on open files (LimitNOFILE=, ulimit -n).", strerror(error));
	pause_listeners(l);
	after(&l->resume, REST_MS);
}

struct host_http_limit *
host_http_limit_new(struct host_http_rules rules)
{
	rk_assert(current == NULL && rules.connections_max > 0);
	struct host_http_limit *l = current = rk_new(struct host_http_limit);
	l->rules = rules;
	rk_list_init(&l->idle);
	rk_list_init(&l->busy);
	evtimer_assign(&l->resume, rules.base, resume, l);
	evtimer_assign(&l->expire, rules.base, expire, l);
	return l;
}

void
host_http_listen(struct host_http_limit *l, struct evhttp_bound_socket *bound)
{
	struct evconnlistener **at = rk_mem_room((void **)&l->listener, l->listeners, &l->listener_cap, sizeof *at);
	*at = evhttp_bound_socket_get_listener(bound);
	l->listeners++;
	evconnlistener_set_error_cb(*at, accept_failed);
}

static void
responded(struct evhttp_request *q, void *arg)
{
	(void)q;
	make_idle(arg);
}

void
host_http_busy(struct host_http_limit *l, struct evhttp_request *q)
{
	adopt(l);
	struct client *c = find(l, evhttp_request_get_connection(q));
	rk_list_del(&c->link);
	rk_list_add(&l->busy, &c->link);
	evhttp_request_set_on_complete_cb(q, responded, c);
}

void
host_http_on_close(struct host_world *w, struct evhttp_connection *conn, void (*fn)(struct evhttp_connection *, void *),
    void *arg)
{
	struct client *c = find(w->http_limit, conn);

	c->on_close = fn;
	c->arg = arg;
}

void
host_http_figures(const struct host_world *w, double *open, double *evicted)
{
	*open = w->http_limit == NULL ? 0 : w->http_limit->open;
	*evicted = w->http_limit == NULL ? 0 : (double)w->http_limit->evicted;
}

void
host_http_limit_free(struct host_world *w)
{
	struct host_http_limit *l = w->http_limit;

	if (l == NULL)
		return;
	rk_assert(l->open == 0);
	if (l->fresh != NULL)
		bufferevent_decref(l->fresh);
	event_del(&l->resume);
	event_del(&l->expire);
	rk_map_free(&l->by_conn);
	rk_mem_put(l->listener);
	rk_mem_put(l);
	current = w->http_limit = NULL;
}
