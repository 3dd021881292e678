/* dial.h - outgoing connections with a transport of their own. */
#ifndef HOST_DIAL_H
#define HOST_DIAL_H
#include "src/host/world.h"

/* As host_conn_open. receive_bytes -1 leaves the socket's buffer to the kernel. */
struct rk_conn *host_conn_open_remote(struct rk_env *, struct rk_remote *, const struct host_line *, int receive_bytes,
    const char *host, uint16_t port);
#endif
