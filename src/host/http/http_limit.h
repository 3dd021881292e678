/* http_limit.h - bounds the HTTP connections, so that they cannot take the descriptors of Kafka clients.
 *
 * At the limit a new connection replaces the one that has been idle longest, so idle connections cannot lock out health
 * checks either. A connection that has not sent a whole request within the idle timeout is closed. The plain and the
 * TLS port share one limit. */
#ifndef HOST_HTTP_LIMIT_H
#define HOST_HTTP_LIMIT_H
#include "src/host/world.h"

struct evhttp;
struct evhttp_connection;
struct evhttp_request;

/* Accepts connections for http on a listening socket, which is libevent's from then on. False: it was not taken. */
rk_must_use bool host_http_accept(struct host_world *, struct evhttp *, int fd, bool tls);
void host_http_busy(struct host_world *, struct evhttp_request *); /* not idle until the response ends */
/* Replaces evhttp_connection_set_closecb, which this file uses itself. fn may be NULL. */
void host_http_on_close(struct host_world *, struct evhttp_connection *, void (*fn)(struct evhttp_connection *, void *),
    void *arg);
/* Sends the request's output buffer as the response. Replaces evhttp_send_reply, which sends a body for HEAD too. */
void host_http_reply(struct evhttp_request *, int status);
void host_http_figures(const struct host_world *, double *open, double *evicted);
void host_http_limit_free(struct host_world *); /* after evhttp_free */
#endif
