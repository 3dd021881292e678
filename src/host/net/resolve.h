/* resolve.h - this machine's names and addresses. These calls block, so they are for startup only. */
#ifndef HOST_RESOLVE_H
#define HOST_RESOLVE_H
#include "src/config/network/addresses.h"

extern const struct conf_network host_network;

/* True if peers can reach this machine at the host only over IPv6. */
bool host_needs_ipv6(const char *host);
/* The host that a listener binds, given what it advertises now (settings.c). */
const char *host_bind_address(const struct conf *, const struct conf_listener *);
#endif
