/* rest.c - see rest.h. */
#include <event2/buffer.h>
#include <event2/bufferevent_ssl.h>
#include <event2/http.h>
#include <netinet/tcp.h>
#include <openssl/sha.h>
#include <openssl/ssl.h>
#include <signal.h>
#include "src/host/connect/rest.h"
#include "src/host/connect/system.h"
#include "src/host/http/http_limit.h"
#include "src/host/tls/tls.h"

static const char too_many[] = "{\"error_code\":503,\"message\":\"Too many concurrent requests. Try again later.\"}";

enum { IDLE_S = 90 };

struct host_rest {
	struct event_base *base;
	void (*handle)(void *arg, struct host_rest_exchange *);
	void *arg;
	struct host_http_limit *limit;
	uint32_t handlers;
	int wakeup;
	struct host_monitor *monitor; /* guards the rest */
	struct rk_list finished;
	bool quitting;
	int status;
};

struct listener {
	struct host_rest *rest;
	SSL_CTX *tls;
	bool is_loopback;
};

struct job {
	struct rk_list link;
	struct host_rest *rest;
	struct evhttp_request *request;
	struct host_rest_exchange exchange;
};

/* --- connections */

static struct bufferevent *
on_connection(struct event_base *base, void *arg)
{
	static char text[HOST_TLS_CAUSE], *certificate_error = text; /* for host_tls_cause; never shown */
	struct listener *l = arg;
	struct bufferevent *stream;

	if (l->tls == NULL) {
		stream = bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);
	} else {
		SSL *ssl = SSL_new(l->tls);
		rk_assert(ssl != NULL);
		SSL_set_read_ahead(ssl, 0); /* libevent would miss a request that was read with the handshake */
		SSL_set_app_data(ssl, &certificate_error);
		stream = bufferevent_openssl_socket_new(base, -1, ssl, BUFFEREVENT_SSL_ACCEPTING, BEV_OPT_CLOSE_ON_FREE);
	}
	rk_assert(stream != NULL); /* libevent would fall back to plaintext */
	/* libevent keeps reading pipelined requests while one is handled. */
	bufferevent_setwatermark(stream, EV_READ, 0, HOST_REST_BODY_MAX + HOST_REST_HEADERS_MAX);
	return host_http_accepted(l->rest->limit, stream);
}

/* --- requests */

static const char *
method_name(enum evhttp_cmd_type method)
{
	static const char *const names[] = { "GET", "POST", "HEAD", "PUT", "DELETE", "OPTIONS", "TRACE", "CONNECT", "PATCH" };

	for (uint32_t i = 0; i < rk_countof(names); i++)
		if (method == 1u << i)
			return names[i];
	return "";
}

static void
copy_request(struct host_rest_exchange *x, struct evhttp_request *request)
{
	const struct evhttp_uri *uri = evhttp_request_get_evhttp_uri(request);
	struct evkeyvalq *headers = evhttp_request_get_input_headers(request);
	struct evbuffer *body = evhttp_request_get_input_buffer(request);
	struct rk_arena *a = &x->arena;
	size_t len = evbuffer_get_length(body);

	rk_arena_init(a, SIZE_MAX);
	x->method = method_name(evhttp_request_get_command(request));
	x->path = rk_arena_print(a, "%s", evhttp_uri_get_path(uri) == NULL ? "" : evhttp_uri_get_path(uri)).at;
	x->query = rk_arena_print(a, "%s", evhttp_uri_get_query(uri) == NULL ? "" : evhttp_uri_get_query(uri)).at;
	x->host = rk_arena_str(a, rk_str_of(evhttp_find_header(headers, "Host"))).at;
	x->origin = rk_arena_str(a, rk_str_of(evhttp_find_header(headers, "Origin"))).at;
	x->authorization = rk_arena_str(a, rk_str_of(evhttp_find_header(headers, "Authorization"))).at;
	x->content_type = rk_arena_str(a, rk_str_of(evhttp_find_header(headers, "Content-Type"))).at;
	x->body = rk_arena_str(a, (struct rk_str){ (const char *)evbuffer_pullup(body, -1), (int32_t)len });
	evbuffer_drain(body, len);
}

static void
run_job(void *arg)
{
	struct job *j = arg;
	struct host_rest *r = j->rest;

	r->handle(r->arg, &j->exchange);
	host_monitor_enter(r->monitor);
	rk_list_add(&r->finished, &j->link);
	host_monitor_leave(r->monitor);
	host_event_set(r->wakeup);
}

/* If the client is gone, libevent only frees the request. */
static void
respond(struct job *j)
{
	struct host_rest_exchange *x = &j->exchange;

	for (uint32_t i = 0; i < x->header_count; i++)
		evhttp_add_header(evhttp_request_get_output_headers(j->request), x->header[i][0], x->header[i][1]);
	if (x->response.len > 0 && strcmp(x->method, "HEAD") != 0)
		evbuffer_add(evhttp_request_get_output_buffer(j->request), x->response.at, (size_t)x->response.len);
	evhttp_send_reply(j->request, x->status, NULL, NULL);
	j->rest->handlers--;
	rk_arena_free(&x->arena);
	rk_mem_put(j);
}

static void
on_request(struct evhttp_request *request, void *arg)
{
	struct listener *l = arg;
	struct job *j = rk_new(struct job);
	struct host_rest_exchange *x = &j->exchange;

	j->rest = l->rest;
	j->request = request;
	host_http_busy(l->rest->limit, request);
	copy_request(x, request);
	x->is_tls = l->tls != NULL;
	x->is_loopback = l->is_loopback;
	if (l->rest->handlers++ < HOST_REST_HANDLERS_MAX && host_thread_spawn("rest", run_job, j))
		return;
	x->status = 503;
	x->response = rk_str_of(too_many);
	x->header[0][0] = "Content-Type";
	x->header[0][1] = "application/json";
	x->header_count = 1;
	respond(j);
}

static void
on_wakeup(evutil_socket_t fd, short what, void *arg)
{
	struct host_rest *r = arg;

	(void)what;
	host_event_clear(fd);
	host_monitor_enter(r->monitor);
	rk_list_each_safe(&r->finished, link, next) {
		rk_list_del(link);
		respond(rk_of(link, struct job, link));
	}
	if (r->quitting)
		event_base_loopbreak(r->base);
	host_monitor_leave(r->monitor);
}

static void
on_signal(evutil_socket_t number, short what, void *arg)
{
	(void)what;
	rk_say(RK_INFO, "Received %s; stopping.", number == SIGINT ? "SIGINT" : "SIGTERM");
	host_rest_quit(arg, 0);
}

/* --- the server */

static void
watch(struct host_rest *r, evutil_socket_t fd, short what, event_callback_fn fn)
{
	struct event *e = event_new(r->base, fd, what | EV_PERSIST, fn, r);

	rk_assert(e != NULL && event_add(e, NULL) == 0);
}

struct host_rest *
host_rest_new(void (*handle)(void *arg, struct host_rest_exchange *), void *arg)
{
	struct host_rest *r = rk_new(struct host_rest);

	*r = (struct host_rest){ .base = event_base_new(), .handle = handle, .arg = arg, .wakeup = host_event_new(),
		.monitor = host_monitor_new() };
	rk_assert(r->base != NULL && r->wakeup >= 0);
	r->limit = host_http_limit_new((struct host_http_rules){ r->base, .connections_max = HOST_REST_CONNECTIONS_MAX });
	rk_list_init(&r->finished);
	watch(r, r->wakeup, EV_READ, on_wakeup);
	watch(r, SIGTERM, EV_SIGNAL, on_signal);
	watch(r, SIGINT, EV_SIGNAL, on_signal);
	return r;
}

static void
log_warning(void *arg, const char *line)
{
	(void)arg;
	rk_say(RK_WARN, "%s", line);
}

static void
describe_socket(int fd, struct host_rest_listener *to)
{
	union {
		struct sockaddr any;
		struct sockaddr_in v4;
		struct sockaddr_in6 v6;
	} address = { 0 };
	socklen_t len = sizeof address;

	rk_assert(getsockname(fd, &address.any, &len) == 0);
	bool v6 = address.any.sa_family == AF_INET6;
	to->port = ntohs(v6 ? address.v6.sin6_port : address.v4.sin_port);
	to->is_loopback = v6 ? IN6_IS_ADDR_LOOPBACK(&address.v6.sin6_addr) : ntohl(address.v4.sin_addr.s_addr) >> 24 == 127;
}

bool
host_rest_listen(struct host_rest *r, struct host_rest_listener *want, char *why, size_t why_size)
{
	struct host_tls_rules rules = { .name = "https", .warn = log_warning, .reviews = true };
	struct evhttp *http = evhttp_new(r->base);
	SSL_CTX *tls = NULL;
	int64_t ends_s;

	rk_assert(http != NULL);
	if (want->tls_value != NULL) {
		(void)host_tls_read_rules(&rules, want->tls_value, want->tls_arg);
		if ((tls = host_tls_context(&rules, &ends_s, why, why_size)) == NULL)
			return false;
	}
	errno = EADDRNOTAVAIL;
	struct evhttp_bound_socket *bound =
	    evhttp_bind_socket_with_handle(http, *want->host == '\0' ? "0.0.0.0" : want->host, want->port);
	if (bound == NULL) {
		snprintf(why, why_size, "%s", strerror(errno));
		return false;
	}
	describe_socket(evhttp_bound_socket_get_fd(bound), want);
	setsockopt(evhttp_bound_socket_get_fd(bound), IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
	struct listener *l = rk_new(struct listener);
	*l = (struct listener){ r, tls, want->is_loopback };
	evhttp_set_allowed_methods(http, UINT16_MAX & ~(EVHTTP_REQ_CONNECT | EVHTTP_REQ_TRACE));
	evhttp_set_max_body_size(http, HOST_REST_BODY_MAX);
	evhttp_set_max_headers_size(http, HOST_REST_HEADERS_MAX);
	evhttp_set_default_content_type(http, NULL);
	evhttp_set_timeout(http, IDLE_S);
	host_http_listen(r->limit, bound);
	evhttp_set_bevcb(http, on_connection, l);
	evhttp_set_gencb(http, on_request, l);
	return true;
}

int
host_rest_run(struct host_rest *r)
{
	event_base_dispatch(r->base);
	signal(SIGTERM, SIG_DFL);
	signal(SIGINT, SIG_DFL);
	return r->status;
}

void
host_rest_quit(struct host_rest *r, int status)
{
	host_monitor_enter(r->monitor);
	if (!r->quitting)
		r->status = status;
	r->quitting = true;
	host_monitor_leave(r->monitor);
	host_event_set(r->wakeup);
}

bool
host_rest_same_secret(struct rk_str a, struct rk_str b)
{
	uint8_t one[SHA256_DIGEST_LENGTH], other[SHA256_DIGEST_LENGTH];

	SHA256((const uint8_t *)a.at, (size_t)a.len, one);
	SHA256((const uint8_t *)b.at, (size_t)b.len, other);
	return CRYPTO_memcmp(one, other, sizeof one) == 0;
}
