/* addresses.h - the addresses that a node gives its peers, and whether they can work.
 *
 * The functions that take a conf may block on name resolution, so they are for startup only. Without a conf_network
 * in the conf's world, they resolve nothing. */
#ifndef CONF_ADDRESSES_H
#define CONF_ADDRESSES_H
#include "src/config/config.h"

/* What the addresses of a host are to this machine. If they differ, the later value counts. */
enum conf_location { CONF_UNRESOLVED, CONF_LOOPBACK, CONF_LOCAL, CONF_REMOTE };

enum conf_reachability { CONF_REACHABLE, CONF_NEEDS_PROXY, CONF_UNREACHABLE };

struct conf_network {
	enum conf_location (*locate)(const char *host);
	const char *(*host_name)(void);
	const char *(*canonical_name)(void); /* fully qualified, if the resolver knows such a name */
};

/* These two look only at the text. */
bool conf_host_is_wildcard(const char *host); /* "", 0.0.0.0 or :: */
bool conf_host_is_loopback(const char *host);

/* The listener for controller.listener.names[index]; NULL: this node has none. The quorum uses the first. */
const struct conf_listener *conf_controller_listener(const struct conf *, uint32_t index);
/* True if controller.quorum.voters or controller.quorum.bootstrap.servers names another machine. */
bool conf_has_remote_controller(const struct conf *);
/* Chooses an advertised host for each listener that has a wildcard instead. stored_host is this node's host among the
 * voters of a dynamic quorum, or NULL. A later call replaces the choices of an earlier one. */
void conf_choose_advertised(struct conf *, const char *stored_host);
/* Whether the other voters can reach this one. Unless CONF_REACHABLE, why has the key and the fix. */
enum conf_reachability conf_voter_reachable(const struct conf *, const struct conf_voter *, uint32_t count,
    bool dynamic, char *why, size_t size);
#endif
