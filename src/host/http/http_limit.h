/* http_limit.h - bounds the HTTP connections, so that they cannot take the descriptors of Kafka clients.
 *
 * At the limit a new connection replaces the one that has been idle longest, so idle connections cannot lock out health
 * checks either. A connection that has not sent a whole request within the idle timeout is closed. The plain and the
 * TLS port share one limit. */
#ifndef HOST_HTTP_LIMIT_H
#define HOST_HTTP_LIMIT_H
#include "src/host/world.h"

struct bufferevent;
struct evhttp_bound_socket;
struct evhttp_connection;
struct evhttp_request;

struct host_http_rules {
	struct event_base *base;
	uint32_t connections_max;
	int64_t idle_ms;    /* 0: only libevent's timeout applies */
	const char *advice; /* ends the warning at the limit; NULL: no warning */
	bool (*free_descriptors)(void *arg); /* optional; false if it closed none */
	void *arg;
};
struct host_http_limit *host_http_limit_new(struct host_http_rules); /* one at a time in a process */
/* Limits the connections of a listening socket. The server's bevcb must pass each new stream to host_http_accepted. */
void host_http_listen(struct host_http_limit *, struct evhttp_bound_socket *);
struct bufferevent *host_http_accepted(struct host_http_limit *, struct bufferevent *);
void host_http_busy(struct host_http_limit *, struct evhttp_request *); /* not idle until the response ends */
/* Replaces evhttp_connection_set_closecb, which this file uses itself. fn may be NULL. */
void host_http_on_close(struct host_world *, struct evhttp_connection *, void (*fn)(struct evhttp_connection *, void *),
    void *arg);
/* Sends the request's output buffer as the response. Replaces evhttp_send_reply, which sends a body for HEAD too. */
void host_http_reply(struct evhttp_request *, int status);
void host_http_figures(const struct host_world *, double *open, double *evicted);
void host_http_limit_free(struct host_world *); /* after evhttp_free */
#endif
