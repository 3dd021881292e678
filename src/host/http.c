/* http.c - /metrics, /health/live and /health/ready for machines that watch us. */
#include <event2/buffer.h>
#include <event2/http.h>
#include <sys/socket.h>
#include "src/config/config.h"
#include "src/host/world.h"

enum { BACKLOG = 128 };

static void
answer(struct evhttp_request *q, int status, const char *type, const void *text, size_t len)
{
	struct evbuffer *b = evbuffer_new();

	if (b == NULL) {
		evhttp_send_error(q, 500, NULL);
		return;
	}
	evhttp_add_header(evhttp_request_get_output_headers(q), "Content-Type", type);
	evbuffer_add(b, text, len);
	evhttp_send_reply(q, status, status == 200 ? "OK" : status == 404 ? "Not Found" : "Service Unavailable", b);
	evbuffer_free(b);
}

static void
plain(struct evhttp_request *q, int status, const char *line)
{
	answer(q, status, "text/plain; charset=utf-8", line, strlen(line));
}

static void
ready(struct host_world *w, struct evhttp_request *q)
{
	const char *why = w->node == NULL ? "starting" : node_why(w->node);
	char line[300];

	snprintf(line, sizeof line, "not ready: %s\n", why == NULL ? "" : why);
	plain(q, why == NULL ? 200 : 503, why == NULL ? "ready\n" : line);
}

static void
on_request(struct evhttp_request *q, void *arg)
{
	struct host_world *w = arg;
	const char *path = evhttp_uri_get_path(evhttp_request_get_evhttp_uri(q));

	if (path == NULL)
		path = "";
	w->called = true;
	host_turn_begin(w);
	host_look_at_clocks(w);
	if (strcmp(path, "/metrics") == 0 && w->node != NULL)
		host_metrics_answer(w, q);
	else if (strcmp(path, "/health/live") == 0)
		plain(q, 200, "alive\n");
	else if (strcmp(path, "/health/ready") != 0)
		plain(q, 404, "try /metrics, /health/live or /health/ready\n");
	else if (w->stopping)
		plain(q, 503, "not ready: the server is stopping\n");
	else
		ready(w, q);
}

static bool
bind_http(struct host_world *w, const struct host_listen *l)
{
	struct host_sockets s;
	uint32_t good = 0;

	if (!host_bind(l, 0, &s))
		return false;
	while (good < s.count && listen(s.fd[good], BACKLOG) == 0 && evhttp_accept_socket(w->http, s.fd[good]) == 0)
		good++; /* the socket is libevent's from here */
	if (good == s.count)
		return true;
	host_say_refused(l, errno);
	for (; good < s.count; good++)
		close(s.fd[good]);
	return false;
}

bool
host_http_open(struct host_world *w)
{
	if (w->opt.http_count == 0)
		return true;
	w->http = evhttp_new(w->base);
	if (w->http == NULL) {
		rk_say(RK_ERROR, "cannot serve metrics: no memory");
		return false;
	}
	evhttp_set_allowed_methods(w->http, EVHTTP_REQ_GET | EVHTTP_REQ_HEAD);
	evhttp_set_max_headers_size(w->http, 8192);
	evhttp_set_max_body_size(w->http, 0);
	evhttp_set_timeout(w->http, 30);
	evhttp_set_gencb(w->http, on_request, w);
	for (uint32_t i = 0; i < w->opt.http_count; i++)
		if (!bind_http(w, &w->opt.http[i]))
			return false;
	return true;
}

void
host_http_close(struct host_world *w)
{
	if (w->http != NULL)
		evhttp_free(w->http);
	w->http = NULL;
}
