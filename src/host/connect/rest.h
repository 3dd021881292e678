/* rest.h - the HTTP server of the Connect worker, on libevent.
 *
 * The calling thread runs the event loop. Each request is handled by a thread of its own, so a handler may block. */
#ifndef HOST_CONNECT_REST_H
#define HOST_CONNECT_REST_H
#include "base/arena.h"

enum {
	HOST_REST_BODY_MAX = 1 << 20,
	HOST_REST_HEADERS_MAX = 16 << 10,
	HOST_REST_CONNECTIONS_MAX = 128, /* a further connection replaces the one that has been idle longest */
	HOST_REST_HANDLERS_MAX = 32,     /* further requests get status 503 */
	HOST_REST_RESPONSE_HEADERS_MAX = 8
};

struct host_rest_exchange {
	struct rk_arena arena; /* holds the request; the handler puts the response there too */
	/* The request. The path and the query are still percent-encoded. A missing header is NULL. */
	const char *method, *path, *query;
	const char *host, *origin, *authorization, *content_type;
	struct rk_str body;
	bool is_tls;
	bool is_loopback; /* of the listener's address */
	/* The response. */
	int status;
	struct rk_str response;
	const char *header[HOST_REST_RESPONSE_HEADERS_MAX][2];
	uint32_t header_count;
};

struct host_rest;
struct host_rest *host_rest_new(void (*handle)(void *arg, struct host_rest_exchange *), void *arg);

struct host_rest_listener {
	const char *host; /* "": all addresses */
	uint16_t port;    /* 0: the kernel chooses, and host_rest_listen stores the result */
	/* Looks up the ssl.* keys. NULL: plain HTTP. */
	const char *(*tls_value)(const void *arg, const char *key);
	const void *tls_arg;
	bool is_loopback; /* set by host_rest_listen */
};
rk_must_use bool host_rest_listen(struct host_rest *, struct host_rest_listener *, char *why, size_t why_size);

/* Serves until SIGTERM or SIGINT, and then returns 0, or until any thread calls host_rest_quit. */
int host_rest_run(struct host_rest *);
void host_rest_quit(struct host_rest *, int status);

/* Compares secrets in a time that does not depend on their content. */
bool host_rest_same_secret(struct rk_str, struct rk_str);
#endif
