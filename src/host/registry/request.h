/* request.h - what the files of the registry client share. */
#ifndef HOST_REGISTRY_REQUEST_H
#define HOST_REGISTRY_REQUEST_H
#include "src/host/http/fetch.h"
#include "src/host/registry/registry.h"

enum { HOST_REGISTRY_SERVERS_MAX = 16, HOST_REGISTRY_TOKEN_MAX = 16 << 10 };

struct host_registry_server {
	const char *url;           /* without a login and a final slash */
	const char *authorization; /* NULL: none */
};

struct host_registry_settings {
	struct host_registry_server servers[HOST_REGISTRY_SERVERS_MAX];
	uint32_t count, current;
	struct host_tls_rules trust;
	const char *headers[7]; /* as for host_fetch */
	/* For OAuth's client credentials grant. The token is used until the registry rejects it. */
	struct host_registry_server issuer;
	const char *token_form;
	char *bearer; /* the header's text; empty: there is no token yet; NULL: OAuth is not used */
};

bool host_registry_fail(struct host_registry *, enum host_registry_fault, const char *fmt, ...) rk_format(3, 4);
const char *host_registry_escape(struct rk_arena *, const char *); /* for a URL; empty if the arena is full */
/* A GET, or with a body a POST. NULL: it failed. */
const struct rk_json *host_registry_request(struct host_registry *, const char *path, const char *body,
    struct rk_arena *);
#endif
