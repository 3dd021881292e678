/* watchdog.h - disconnects a broker's clients while its event loop is blocked, for example by a hung disk.
 *
 * The controllers replace such a broker, but its kernel keeps the connections open. Clients would not look for the new
 * leaders before their own timeouts. See doc/internals/controller.md, "Impaired nodes". */
#ifndef HOST_WATCHDOG_H
#define HOST_WATCHDOG_H

struct host_world;
struct rk_env;

void host_watchdog_set(struct rk_env *, int32_t timeout_ms); /* see rk_world.watchdog */
void host_watchdog_stop(struct host_world *);                /* before the listeners close */
#endif
