/* metrics.c - the answer to /metrics, made in many short turns.
 *
 * A scrape has the node fill a sheet (base/sheet.h), a part in each turn, and then prints it, a piece whenever the
 * last one has left: the whole text is never in memory. However many ask, one of them has a step in a turn. AT_ONCE
 * have a sheet; the others wait in their order, and for them one whose reader dawdles is broken off. */
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include "base/formats/metric_text.h"
#include "base/sheet.h"
#include "src/host/http/http_limit.h"

enum { AT_ONCE = 4, PATIENCE_MS = 5000, LOOK_MS = 500, PIECE = 256 * 1024 };

struct scrape {
	struct rk_list link;
	struct host_world *world;
	struct evhttp_request *request;
	uint32_t names;
	struct rk_sheet *sheet; /* NULL: it waits */
	enum { FILLS, PRINTS, SENDS } does;
	int64_t printed_ms; /* since when it prints */
};

struct host_scrapes { /* there while somebody asks */
	struct rk_list all; /* in their order */
	struct event turn;
};

static void
turns(const struct host_turns *t, struct evbuffer *to)
{
	static const char name[] = "rookery_host_turn_seconds";
	uint64_t n = 0;

	evbuffer_add_printf(to, "%s", rk_metric_header(name));
	for (uint32_t i = 0; i < HOST_TURN_BOUNDS; i++) {
		n += t->count[i];
		evbuffer_add_printf(to, "%s_bucket{le=\"%g\"} %" PRIu64 "\n", name, host_turn_bound_ms[i] / 1e3, n);
	}
	n += t->count[HOST_TURN_BOUNDS];
	evbuffer_add_printf(to, "%s_bucket{le=\"+Inf\"} %" PRIu64 "\n%s_sum %.6f\n%s_count %" PRIu64 "\n", name, n, name,
	    (double)t->sum_us / 1e6, name, n);
}

static void
refuse(struct evhttp_request *q, int status, const char *what, const char *more)
{
	struct evkeyvalq *headers = evhttp_request_get_output_headers(q);

	evhttp_remove_header(headers, "Content-Type");
	evhttp_add_header(headers, "Content-Type", "text/plain; charset=utf-8");
	evbuffer_add_printf(evhttp_request_get_output_buffer(q), "%s%s\n", what, more);
	host_http_reply(q, status);
}

static void
again(struct host_world *w, int ms)
{
	event_add(&w->scrapes->turn, &(struct timeval){ .tv_usec = ms * 1000 });
}

/* Its request, and that one's connection, are the caller's to end. */
static struct evhttp_request *
forget(struct scrape *x)
{
	struct host_world *w = x->world;
	struct evhttp_request *q = x->request;

	if (evhttp_request_get_connection(q) != NULL)
		host_http_on_close(w, evhttp_request_get_connection(q), NULL, NULL);
	rk_list_del(&x->link);
	rk_sheet_free(x->sheet);
	rk_mem_put(x);
	again(w, 0);
	if (rk_list_empty(&w->scrapes->all)) {
		event_del(&w->scrapes->turn);
		rk_mem_put(w->scrapes);
		w->scrapes = NULL;
	}
	return q;
}

/* A request that libevent has taken from its broken connection is ours to free; any other goes with the connection. */
static void
closed(struct evhttp_connection *c, void *arg)
{
	struct evhttp_request *q = forget(arg);

	(void)c;
	if (evhttp_request_get_connection(q) == NULL)
		evhttp_request_free(q);
}

static void
sent(struct evhttp_connection *c, void *arg)
{
	struct scrape *x = arg;

	(void)c;
	x->does = PRINTS;
	again(x->world, 0);
}

/* What the host tells in text of its own comes first. */
static void
begin(struct host_world *w, struct scrape *x)
{
	struct evhttp_request *q = x->request;
	struct evbuffer *b = evbuffer_new();

	host_figures(w, x->sheet);
	if (b == NULL || rk_sheet_over(x->sheet)) {
		refuse(forget(x), 503, "not enough memory to collect the metrics", "");
	} else {
		/* Only its end can tell HTTP/1.0 how long the answer is. */
		const char *keep = evhttp_find_header(evhttp_request_get_input_headers(q), "Connection");
		if (keep != NULL && evutil_ascii_strncasecmp(keep, "keep-alive", 10) == 0)
			evhttp_remove_header(evhttp_request_get_input_headers(q), "Connection");
		bufferevent_set_max_single_write(evhttp_connection_get_bufferevent(evhttp_request_get_connection(q)), PIECE);
		turns(&w->turns, b);
		host_secure_metrics(w, b);
		x->does = SENDS;
		x->printed_ms = w->now_ms;
		evhttp_send_reply_start(q, 200, "OK");
		evhttp_send_reply_chunk_with_cb(q, b, sent, x);
	}
	if (b != NULL)
		evbuffer_free(b);
}

/* Without its last chunk: the reader knows that this was not all. */
static void
break_off(struct scrape *x)
{
	evhttp_connection_free(evhttp_request_get_connection(forget(x)));
}

static void
print(struct scrape *x)
{
	struct evbuffer *b = evbuffer_new();
	struct evbuffer_iovec room;

	if (b == NULL || evbuffer_reserve_space(b, PIECE - 1024, &room, 1) != 1) { /* with libevent's head: a power of two */
		break_off(x);
	} else if ((room.iov_len = rk_sheet_print(x->sheet, room.iov_base, room.iov_len)) == 0) {
		evhttp_send_reply_end(forget(x));
	} else {
		evbuffer_commit_space(b, &room, 1);
		x->does = SENDS;
		evhttp_send_reply_chunk_with_cb(x->request, b, sent, x);
	}
	if (b != NULL)
		evbuffer_free(b);
}

static void
step(struct host_world *w, struct scrape *x)
{
	if (x->sheet == NULL)
		x->sheet = rk_sheet_new(x->names);
	if (x->does == PRINTS)
		print(x);
	else if (!node_metrics(w->node, x->sheet))
		begin(w, x);
}

static void
turn(evutil_socket_t fd, short what, void *arg)
{
	struct host_world *w = arg;
	struct scrape *first = rk_of(w->scrapes->all.next, struct scrape, link);
	uint32_t n = 0;

	(void)fd, (void)what;
	w->called = true;
	host_turn_begin(w);
	host_look_at_clocks(w);
	rk_list_each(&w->scrapes->all, m) {
		struct scrape *x = rk_of(m, struct scrape, link);
		if (n++ == AT_ONCE && w->now_ms - first->printed_ms >= PATIENCE_MS) {
			break_off(first);
			return;
		}
		if (n > AT_ONCE || x->does != SENDS) {
			again(w, n > AT_ONCE ? LOOK_MS : 0);
			if (n <= AT_ONCE)
				step(w, x);
			return;
		}
	}
}

/* False: it was refused. */
static bool
names_of(struct evhttp_request *q, uint32_t *names)
{
	const char *query = evhttp_uri_get_query(evhttp_request_get_evhttp_uri(q));
	struct evkeyvalq pairs;
	bool good = true;

	*names = 0;
	if (query != NULL && evhttp_parse_query_str(query, &pairs) == 0) {
		for (const struct evkeyval *p = pairs.tqh_first; p != NULL && good; p = p->next.tqe_next) {
			uint32_t more = 0;
			good = strcmp(p->key, "names") != 0 || rk_names_read(rk_str_of(p->value), &more);
			*names |= more;
		}
		evhttp_clear_headers(&pairs);
	}
	if (*names == 0)
		*names = RK_NAMES_USUAL;
	if (!good)
		refuse(q, 400, "names= must be a comma-separated list of:", rk_names_known);
	return good;
}

void
host_metrics_answer(struct host_world *w, struct evhttp_request *q)
{
	uint32_t names;

	if (!names_of(q, &names))
		return;
	evhttp_add_header(evhttp_request_get_output_headers(q), "Content-Type", "text/plain; version=0.0.4; charset=utf-8");
	if (evhttp_request_get_command(q) == EVHTTP_REQ_HEAD) {
		evhttp_send_reply(q, 200, "OK", NULL);
		return;
	}
	if (w->scrapes == NULL) {
		w->scrapes = rk_new(struct host_scrapes);
		rk_list_init(&w->scrapes->all);
		evtimer_assign(&w->scrapes->turn, w->base, turn, w);
	}
	struct scrape *x = rk_new(struct scrape);
	*x = (struct scrape){ .world = w, .request = q, .names = names };
	rk_list_add(&w->scrapes->all, &x->link);
	host_http_on_close(w, evhttp_request_get_connection(q), closed, x);
	again(w, 0);
}
