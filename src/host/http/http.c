/* http.c - /metrics and /health/... for machines that watch us; the page (page.c) for people. */
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/http.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include "src/config/config.h"
#include "src/host/http/health.h"
#include "src/host/http/http_limit.h"
#include "src/console/page.h"

enum { BACKLOG = 128 };

void
host_http_reply(struct evhttp_request *q, int status)
{
	struct evbuffer *body = evhttp_request_get_output_buffer(q);

	if (evhttp_request_get_command(q) == EVHTTP_REQ_HEAD)
		evbuffer_drain(body, evbuffer_get_length(body));
	evhttp_send_reply(q, status, NULL, NULL);
}

static void
plain(struct evhttp_request *q, int status, const char *line)
{
	evhttp_add_header(evhttp_request_get_output_headers(q), "Content-Type", "text/plain; charset=utf-8");
	evbuffer_add(evhttp_request_get_output_buffer(q), line, strlen(line));
	host_http_reply(q, status);
}

static const char *
path_of(struct evhttp_request *q)
{
	const char *path = evhttp_uri_get_path(evhttp_request_get_evhttp_uri(q));

	return path == NULL ? "" : path;
}

/* True: it is the page's. */
static bool
begin(struct host_world *w, struct evhttp_request *q)
{
	/* What is sent behind a request while its answer is made stays in the socket. */
	bufferevent_setwatermark(evhttp_connection_get_bufferevent(evhttp_request_get_connection(q)), EV_READ, 0,
	    2 * PAGE_BODY_MAX);
	host_http_busy(w->http_limit, q);
	w->called = true;
	host_turn_begin(w);
	host_look_at_clocks(w);
	return w->page != NULL && host_page_takes(w, q, path_of(q));
}

struct arrival {
	struct sockaddr_storage at;
	bool is_bound; /* a listener has that very address, and not a wildcard */
};

static bool
local_address(int fd, struct sockaddr_storage *address)
{
	return getsockname(fd, (struct sockaddr *)address, &(socklen_t){ sizeof *address }) == 0;
}

static void
compare_listener(struct evhttp_bound_socket *listener, void *arg)
{
	struct arrival *a = arg;
	struct sockaddr_storage bound;

	a->is_bound |= local_address(evhttp_bound_socket_get_fd(listener), &bound)
	    && evutil_sockaddr_cmp((struct sockaddr *)&bound, (struct sockaddr *)&a->at, true) == 0;
}

static bool
is_on_loopback_listener(struct host_world *w, struct evhttp_request *q)
{
	struct arrival a = { .is_bound = false };

	if (!local_address(bufferevent_getfd(evhttp_connection_get_bufferevent(evhttp_request_get_connection(q))), &a.at))
		return true;
	evhttp_foreach_bound_socket(w->http, compare_listener, &a);
	return a.is_bound && (a.at.ss_family == AF_INET6 ? IN6_IS_ADDR_LOOPBACK(&((struct sockaddr_in6 *)&a.at)->sin6_addr)
	    : ntohl(((struct sockaddr_in *)&a.at)->sin_addr.s_addr) >> 24 == 127);
}

/* A request without a login must name this node, or a web page could read the response through DNS rebinding. Only
 * scrapers and load balancers may use any name, on a listener for the network. They lack Accept-Language, which
 * browsers send and a script cannot remove. */
static bool
has_foreign_name(struct host_world *w, struct evhttp_request *q)
{
	const struct evkeyvalq *headers = evhttp_request_get_input_headers(q);
	const char *host = evhttp_find_header(headers, "Host");

	return host != NULL && w->opt.conf != NULL && !page_is_own_name(w->opt.conf, host)
	    && (evhttp_find_header(headers, "Accept-Language") != NULL || is_on_loopback_listener(w, q));
}

static void
on_request(struct evhttp_request *q, void *arg)
{
	struct host_world *w = arg;
	const char *path = path_of(q);

	if (begin(w, q))
		return;
	if (has_foreign_name(w, q))
		plain(q, 403, PAGE_FOREIGN_NAME "\n");
	else if (strcmp(path, "/metrics") == 0 && w->node != NULL)
		host_metrics_answer(w, q);
	else if (strcmp(path, "/health/live") == 0)
		plain(q, 200, "alive\n");
	else if (strcmp(path, "/health/ready") == 0)
		host_health_ready(w, q);
	else if (strcmp(path, "/health/cluster") == 0)
		host_health_cluster(w, q);
	else if (w->page != NULL)
		plain(q, 404, "try /metrics, /health/live, /health/ready or /health/cluster; the web console is at /\n");
	else
		plain(q, 404, "try /metrics, /health/live, /health/ready or /health/cluster; set rookery.page.listener to serve "
		    "the web console at /\n");
}

static void
on_secure_request(struct evhttp_request *q, void *arg)
{
	if (!begin(arg, q))
		plain(q, 404, "this port serves only the web console, at /\n");
}

static struct bufferevent *
accepted_plain(struct event_base *base, void *world)
{
	return host_http_accepted(((struct host_world *)world)->http_limit, bufferevent_socket_new(base, -1, 0));
}

static struct bufferevent *
accepted_tls(struct event_base *base, void *world)
{
	return host_http_accepted(((struct host_world *)world)->http_limit, host_page_tls(base, world));
}

static bool
free_descriptors(void *world)
{
	return host_files_shed(world, 16) > 0;
}

static bool
bind_http(struct host_world *w, struct evhttp *http, const struct host_listen *l)
{
	struct evhttp_bound_socket *bound;
	struct host_sockets s;
	uint32_t good = 0;

	if (!host_bind(l, 0, &s))
		return false;
	for (uint32_t i = 0; i < s.count; i++) /* connections inherit it: the end of an answer does not wait */
		(void)setsockopt(s.fd[i], IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
	for (; good < s.count && listen(s.fd[good], BACKLOG) == 0
	    && (bound = evhttp_accept_socket_with_handle(http, s.fd[good])) != NULL; good++)
		host_http_listen(w->http_limit, bound); /* the socket is libevent's from here */
	if (good == s.count)
		return true;
	host_say_refused(l, errno);
	for (; good < s.count; good++)
		close(s.fd[good]);
	return false;
}

static bool
serve(struct host_world *w, struct evhttp **http, const struct host_listen *l, uint32_t count, bool tls)
{
	if (count == 0)
		return true;
	*http = evhttp_new(w->base);
	if (*http == NULL) {
		rk_say(RK_ERROR, "Cannot start the HTTP server for %s: out of memory", l->key);
		return false;
	}
	if (w->http_limit == NULL)
		w->http_limit = host_http_limit_new((struct host_http_rules){ w->base, w->opt.http_conns_max, w->opt.http_idle_ms,
		    "If they are all expected, raise rookery.http.max.connections and the limit on open files.",
		    free_descriptors, w });
	evhttp_set_bevcb(*http, tls ? accepted_tls : accepted_plain, w);
	evhttp_set_allowed_methods(*http, EVHTTP_REQ_GET | EVHTTP_REQ_HEAD | (w->page != NULL ? EVHTTP_REQ_POST : 0));
	evhttp_set_max_headers_size(*http, 8192);
	evhttp_set_max_body_size(*http, w->page != NULL ? PAGE_BODY_MAX : 0);
	evhttp_set_timeout_tv(*http, &(struct timeval){ w->opt.http_idle_ms / 1000, w->opt.http_idle_ms % 1000 * 1000 });
	evhttp_set_gencb(*http, tls ? on_secure_request : on_request, w);
	for (uint32_t i = 0; i < count; i++) {
		if (!bind_http(w, *http, &l[i]))
			return false;
		bool v6 = l[i].host != NULL && strchr(l[i].host, ':') != NULL;
		if (w->page != NULL)
			rk_say(RK_INFO, "The web console is at http%s://%s%s%s:%u/", tls ? "s" : "", v6 ? "[" : "",
			    l[i].host[0] == '\0' ? "localhost" : l[i].host, v6 ? "]" : "", l[i].port);
	}
	return true;
}

bool
host_http_open(struct host_world *w)
{
	host_health_open(w);
	if (w->opt.conf != NULL && conf_page_listener(w->opt.conf) != NULL)
		w->page = page_open(w->node, &w->env, w->opt.conf);
	return serve(w, &w->http, w->opt.http, w->opt.http_count, false)
	    && serve(w, &w->https, w->opt.https, w->opt.https_count, true);
}

void
host_http_close(struct host_world *w)
{
	if (w->page != NULL)
		page_close(w->page);
	if (w->http != NULL)
		evhttp_free(w->http);
	if (w->https != NULL)
		evhttp_free(w->https);
	host_http_limit_free(w);
	w->page = NULL;
	w->http = w->https = NULL;
}
