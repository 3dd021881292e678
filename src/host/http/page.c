/* page.c - the page to look at, over HTTP: its files by GET, its script's questions by POST to /ask/WHAT.
 *
 * Only this page's own script can ask: a browser sends JSON to another site only when that agrees, and we never do. */
#include <event2/buffer.h>
#include <event2/bufferevent_ssl.h>
#include <event2/http.h>
#include <openssl/ssl.h>
#include "base/formats/json_write.h"
#include "src/config/config.h"
#include "src/host/http/http_limit.h"
#include "src/host/http/subprocess.h"
#include "src/host/registry/page.h"
#include "src/host/tls/tls.h"
#include "src/console/page.h"

enum { UNSENT_MAX = 64 << 20, WRITE_BYTES = 256 << 10 };

static void
reply(struct evhttp_request *q, int status, const char *type)
{
	struct evkeyvalq *h = evhttp_request_get_output_headers(q);

	evhttp_add_header(h, "Content-Type", type);
	evhttp_add_header(h, "Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; "
	    "img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
	    "require-trusted-types-for 'script'");
	evhttp_add_header(h, "X-Content-Type-Options", "nosniff");
	evhttp_add_header(h, "Cache-Control", "no-store");
	host_http_reply(q, status);
}

static void
append(void *buffer, const char *bytes, size_t len)
{
	evbuffer_add(buffer, bytes, len);
}

static void
refuse(struct evhttp_request *q, int status, const char *why)
{
	struct rk_json_writer w = { .append = append, .arg = evhttp_request_get_output_buffer(q) };

	rk_json_object(&w, NULL);
	rk_json_add_text(&w, "error", why);
	rk_json_end(&w);
	reply(q, status, "application/json");
}

struct asked {
	struct host_world *world;
	struct evhttp_request *request; /* ours until it is answered, even when its connection has gone */
};

static void
has_left(const void *json, size_t len, void *arg)
{
	struct host_world *w = arg;

	w->page_bytes -= len;
	rk_mem_put((void *)(uintptr_t)json);
}

static void
answered(void *arg, int status, char *json, size_t len)
{
	struct asked a = *(struct asked *)arg;

	rk_mem_put(arg);
	a.world->page_bytes += len;
	if (evbuffer_add_reference(evhttp_request_get_output_buffer(a.request), json, len, has_left, a.world) != 0)
		has_left(json, len, a.world);
	reply(a.request, status, "application/json");
}

static void
ask(struct host_world *w, struct evhttp_request *q, const char *what)
{
	struct evhttp_connection *c = evhttp_request_get_connection(q);
	struct evkeyvalq *h = evhttp_request_get_input_headers(q);
	struct evbuffer *b = evhttp_request_get_input_buffer(q);
	const char *bearer = evhttp_find_header(h, "Authorization");
	SSL *ssl = bufferevent_openssl_get_ssl(evhttp_connection_get_bufferevent(c));
	X509 *x = ssl == NULL ? NULL : SSL_get0_peer_certificate(ssl);
	char *subject = x == NULL ? NULL : host_tls_subject(x), *address, peer[128];
	char *body = (char *)evbuffer_pullup(b, -1);
	size_t len = body == NULL ? 0 : evbuffer_get_length(b);
	struct asked *a = rk_new(struct asked);
	uint16_t port;

	evhttp_connection_get_peer(c, &address, &port);
	snprintf(peer, sizeof peer, strchr(address, ':') != NULL ? "[%.*s]:%u" : "%.*s:%u", (int)strcspn(address, "%"),
	    address, port);
	*a = (struct asked){ w, q };
	(void)bufferevent_set_max_single_write(evhttp_connection_get_bufferevent(c), WRITE_BYTES);
	page_ask(w->page, &(struct page_question){ .what = what, .body = { len == 0 ? "" : body, (int32_t)len },
	    .session = bearer != NULL && strncmp(bearer, "Bearer ", 7) == 0 ? bearer + 7 : NULL,
	    .host = evhttp_find_header(h, "Host"), .peer = peer, .subject = subject, .tls = ssl != NULL, .done = answered,
	    .arg = a, .origin = evhttp_find_header(h, "Origin"), .fetch_site = evhttp_find_header(h, "Sec-Fetch-Site"),
	    .subprocess = &host_subprocess_ops, .new_decoder = host_page_decoder_new });
	rk_mem_put(subject);
}

bool
host_page_takes(struct host_world *w, struct evhttp_request *q, const char *path)
{
	const struct page_file *f = page_file(path);
	const char *type = evhttp_find_header(evhttp_request_get_input_headers(q), "Content-Type");
	enum evhttp_cmd_type method = evhttp_request_get_command(q);

	if (f != NULL && method != EVHTTP_REQ_POST) {
		if (method == EVHTTP_REQ_GET)
			evbuffer_add_reference(evhttp_request_get_output_buffer(q), f->at, f->len, NULL, NULL);
		reply(q, 200, f->type);
	} else if (method != EVHTTP_REQ_POST) {
		return false;
	} else if (strncmp(path, "/ask/", 5) != 0) {
		refuse(q, 405, "POST is allowed only for /ask/NAME.");
	} else if (type == NULL || strncasecmp(type, "application/json", 16) != 0 || (type[16] != '\0' && type[16] != ';')) {
		refuse(q, 415, "The request must have Content-Type: application/json.");
	} else if (w->page_bytes > UNSENT_MAX) {
		refuse(q, 503, "This node has too many unsent responses. Try again.");
	} else {
		ask(w, q, path + 5);
	}
	return true;
}

/* With the keys and rules that the page's listener has at this moment. */
struct bufferevent *
host_page_tls(struct event_base *base, void *arg)
{
	static char words[HOST_TLS_CAUSE], *cause = words; /* of a refused certificate: the browser says why */
	struct host_world *w = arg;
	const struct host_secure *s = w->opt.secure;
	const char *name = conf_page_listener(w->opt.conf)->name;
	uint32_t i = 0;

	while (i < s->count && (s->at[i].dials || strcmp(s->at[i].listener, name) != 0))
		i++;
	rk_assert(i < s->count);
	SSL *ssl = SSL_new(s->at[i].tls->ctx);
	rk_assert(ssl != NULL); /* libevent would go on without TLS */
	SSL_set_app_data(ssl, &cause);
	SSL_set_read_ahead(ssl, 0); /* libevent would not hear of what was read ahead */
	struct bufferevent *b = bufferevent_openssl_socket_new(base, -1, ssl, BUFFEREVENT_SSL_ACCEPTING,
	    BEV_OPT_CLOSE_ON_FREE);
	rk_assert(b != NULL);
	bufferevent_openssl_set_allow_dirty_shutdown(b, 1);
	return b;
}
