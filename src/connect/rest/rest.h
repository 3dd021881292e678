/* rest.h - Kafka Connect's REST API. Each request runs in a thread of its own, and works on the worker's tables. */
#ifndef CONNECT_REST_H
#define CONNECT_REST_H
#include "src/connect/worker/worker.h"
#include "src/host/connect/rest.h"

struct connect_rest {
	struct connect_worker *worker;
	struct host_rest *server;
	bool needs_password;
	struct cmd_props passwords; /* by user */
	struct host_monitor *writes; /* held by a request that changes a connector */
};

/* Opens the listeners, and sets the worker's ID. */
rk_must_use bool connect_rest_open(struct connect_rest *, struct connect_worker *, struct rk_arena *,
    struct connect_error *);

/* --- for the handlers. Each returns the HTTP status. */

struct connect_call {
	struct connect_worker *worker;
	struct host_rest_exchange *exchange;
	struct rk_arena *arena;
	const char *name, *item; /* the path's first and second variable */
	const struct rk_json *body;
	struct connect_stored stored; /* of the connector name, for the routes of one connector */
	struct connect_buffer out;    /* JSON, unless content_type is set */
	const char *content_type;
	struct connect_error error;
};

int connect_call_fail(struct connect_call *, int status, const char *fmt, ...) rk_format(3, 4);
bool connect_call_has(struct connect_call *, const char *parameter); /* such as "expand=info" */
void connect_call_header(struct connect_call *, const char *name, const char *value);
/* Writes to the config table, and returns the status, or 500 after a failure. */
int connect_call_write(struct connect_call *, struct connect_entries, int status);

#define CONNECT_ROUTE(method, path, handler, flags, missing) int connect_rest_##handler(struct connect_call *);
#include "src/connect/rest/route.tbl"
#undef CONNECT_ROUTE
#endif
