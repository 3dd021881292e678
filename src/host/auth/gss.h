/* gss.h - logins by Kerberos (base/gss.h), done at once: every step may wait, for a file or a KDC. For workers and
 * commands; gss_turn.c has them for the loop.
 *
 * MIT's library is looked up when the first login wants it, so who does not use Kerberos does not pay for it. */
#ifndef HOST_GSS_H
#define HOST_GSS_H
#include "base/gss.h"

struct host_gss;
/* Whether logins by Kerberos are possible here. *why: what is missing; a literal. */
bool host_gss_there(const char **why);
struct host_gss *host_gss_new(const struct rk_gss_rules *);
/* heard: what the other side said; begins: at first nothing. */
void host_gss_step(struct host_gss *, struct rk_str heard, struct rk_gss_said *);
/* Before the first step: whether there is a key; false: s->why tells. */
bool host_gss_key(struct host_gss *, struct rk_gss_said *s);
void host_gss_free(struct host_gss *); /* NULL is allowed */

/* The library keeps a replay cache in /var/tmp, and refuses every login if it cannot write there. In that case this
 * moves the cache to dir, unless the operator has chosen a place. Call it before any thread is started. */
void host_gss_place_replay_cache(const char *dir);

struct rk_env;
bool host_gss_look(struct rk_env *, const struct rk_gss_rules *, char *why, size_t size); /* env.h */
#endif
