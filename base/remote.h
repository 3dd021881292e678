/* remote.h - the environment's part of connections to another cluster: sockets, TLS, OAuth tokens and Kerberos.
 *
 * Nothing here uses the node's own keys or credentials. */
#ifndef RK_REMOTE_H
#define RK_REMOTE_H
#include "base/env.h"
#include "base/list.h"

struct conf_mirror;

/* A request for an OAuth token. rk_list_del(&waiting) cancels it, even after the remote is destroyed. */
struct rk_remote_token {
	struct rk_list waiting;
	void (*woken)(void *arg);
	void *arg;
	const char *text, *why; /* the result, valid until the next event; text is NULL after a failure */
};

struct rk_remote_ops {
	struct rk_remote *(*create)(struct rk_env *);
	/* Applies settings whose placeholders are resolved. They are borrowed until the next successful call. Waits to
	 * load TLS stores that have changed. False: the previous settings stay in use. */
	bool (*configure)(struct rk_remote *, const struct conf_mirror *, char *why, size_t why_size);
	void (*destroy)(struct rk_remote *); /* its connections may outlive it */
	/* As conn_open, but the connection's why is valid only during node_gone. */
	struct rk_conn *(*connect)(struct rk_remote *, const char *host, uint16_t port);
	/* False: a token is being retrieved; call again when woken. */
	bool (*token)(struct rk_remote *, struct rk_remote_token *);
	void (*token_rejected)(struct rk_remote *); /* the next request retrieves a new one */
	/* As rk_world's, but an unreachable KDC does not delay authentication within this cluster. */
	struct rk_gss *(*gss_begin)(struct rk_env *, const struct rk_gss_rules *, const char **why);
};
#endif
