/* remote.h - the host's implementation of base/remote.h. */
#ifndef HOST_REMOTE_H
#define HOST_REMOTE_H
#include "base/remote.h"
#include "src/host/world.h"

extern const struct rk_remote_ops host_remote_calls;
void host_remotes_stop(struct host_world *); /* aborts token requests, so that the workers can stop */

/* dial.c. receive_bytes -1 leaves the socket's buffer to the kernel. */
struct rk_conn *host_conn_open_remote(struct rk_env *, struct rk_remote *, const struct host_line *, int receive_bytes,
    const char *host, uint16_t port);
/* gss_turn.c */
struct rk_gss *host_gss_begin_remote(struct rk_env *, const struct rk_gss_rules *, const char **why);
#endif
