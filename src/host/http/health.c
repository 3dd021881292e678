/* health.c - the health routes: see health.h. */
#include <event2/buffer.h>
#include <event2/http.h>
#include "src/host/disk/sync.h"
#include "src/host/http/health.h"
#include "src/host/http/http_limit.h"
#include "src/host/tls/tls.h"
#include "src/node/health.h"

enum { RESPONSE_MAX = 1 << 20 };

struct pending {
	struct node_health_wait wait;
	struct host_world *world;
	struct evhttp_request *request;
};

static int64_t
oldest_sync_ms(void *world, char *path, size_t size)
{
	return host_syncs_oldest_ms(world, path, size);
}

static bool
certificate_expired(void *world, const char *listener)
{
	const struct host_world *w = world;
	const struct host_secure *s = w->opt.secure;

	for (uint32_t i = 0; s != NULL && i < s->count; i++)
		if (!s->at[i].dials && strcmp(s->at[i].listener, listener) == 0)
			return s->at[i].tls->ends_s != 0 && s->at[i].tls->ends_s <= w->wall_ms / 1000;
	return false;
}

void
host_health_open(struct host_world *w)
{
	node_health_set_host(w->node, (struct node_health_host){ oldest_sync_ms, certificate_expired, w });
}

static void
reply(struct evhttp_request *q, bool healthy, const char *type)
{
	evhttp_add_header(evhttp_request_get_output_headers(q), "Content-Type", type);
	evhttp_add_header(evhttp_request_get_output_headers(q), "Cache-Control", "no-store");
	host_http_reply(q, healthy ? 200 : 503);
}

void
host_health_ready(struct host_world *w, struct evhttp_request *q)
{
	const char *why = w->stopping ? "the server is stopping" : node_health_why(w->node);

	evbuffer_add_printf(evhttp_request_get_output_buffer(q), "%s%s\n", why == NULL ? "ready" : "not ready: ",
	    why == NULL ? "" : why);
	reply(q, why == NULL, "text/plain; charset=utf-8");
}

/* libevent detaches a request from a broken connection, and the request must then be freed here. */
static void
closed(struct evhttp_connection *c, void *arg)
{
	struct pending *p = arg;

	(void)c;
	rk_list_del(&p->wait.link);
	if (evhttp_request_get_connection(p->request) == NULL)
		evhttp_request_free(p->request);
	rk_mem_put(p);
}

static void
refreshed(struct node_health_wait *wait)
{
	struct pending *p = rk_of(wait, struct pending, wait);
	struct rk_arena arena;
	struct rk_out out;

	host_http_on_close(p->world, evhttp_request_get_connection(p->request), NULL, NULL);
	rk_arena_init(&arena, RESPONSE_MAX);
	rk_out_init(&out, &arena);
	bool healthy = node_health_print(p->world->node, &out);
	struct rk_str json = rk_out_flat(&out, &arena);
	evbuffer_add_printf(evhttp_request_get_output_buffer(p->request), "%s\n", json.len < 0 ? "{}" : json.at);
	reply(p->request, healthy && json.len > 0, "application/json");
	rk_arena_free(&arena);
	rk_mem_put(p);
}

void
host_health_cluster(struct host_world *w, struct evhttp_request *q)
{
	struct pending *p = rk_new(struct pending);

	*p = (struct pending){ .wait.done = refreshed, .world = w, .request = q };
	host_http_on_close(w, evhttp_request_get_connection(q), closed, p);
	node_health_refresh(w->node, &p->wait);
}
