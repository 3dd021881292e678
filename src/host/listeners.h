/* listeners.h - opens and closes listeners when the dynamic configs change (src/config/network/listeners.h).
 *
 * A listener serves only if its TLS, its rules for principals and its sockets could all be set up. A request is tried
 * in the same way before it is stored, but a stored config may still fail, also at a later start. The node then runs
 * without that listener, reports it, and tries again every minute. */
#ifndef HOST_LISTENERS_H
#define HOST_LISTENERS_H
#include "src/config/network/listeners.h"
#include "src/host/world.h"

enum { HOST_LISTENER_WHY = 700 };

/* Makes the listeners and their TLS follow the configuration. It is due at host_secure_next_ms. */
void host_listeners_look(struct host_world *);
struct rk_str host_listeners_fit(struct rk_env *, const struct conf *, struct rk_arena *); /* keys_fit of rk_world */

/* --- the parts. Where one is false or NULL, why tells, and nothing has changed. */
/* net/bind.c: host_bind without a log line. */
rk_must_use bool host_try_bind(const struct host_listen *, int receive_bytes, struct host_sockets *, char *why,
    size_t size);
/* net/listen.c */
rk_must_use bool host_listen_add(struct host_world *, const struct host_listen *, char *why, size_t size);
void host_listen_remove(struct host_world *, uint32_t index); /* closes its connections too */
/* tls/secure.c. With warns, flaws of the stores are logged as at the start. */
const struct host_line *host_secure_add(struct host_secure *, const struct conf *, const struct conf_listener *,
    bool warns, char *why, size_t size);
void host_secure_drop(struct host_secure *, const char *listener); /* once it has no connection */
/* auth/tokens.c: fetches the OAuth keys that the listener at this index needs now, if any. */
void host_tokens_follow(struct host_world *, uint32_t index);
#endif
