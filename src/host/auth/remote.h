/* remote.h - the host's implementation of base/remote.h. */
#ifndef HOST_REMOTE_H
#define HOST_REMOTE_H
#include "base/remote.h"
#include "src/host/world.h"

extern const struct rk_remote_ops host_remote_calls;
void host_remotes_stop(struct host_world *); /* aborts token requests, so that the workers can stop */

/* gss_turn.c */
struct rk_gss *host_gss_begin_remote(struct rk_env *, const struct rk_gss_rules *, const char **why);
#endif
