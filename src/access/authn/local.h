/* local.h - from a Kerberos principal to the name of a user: sasl.kerberos.principal.to.local.rules.
 *
 * The rules are Kafka's, a list with commas of which the first that applies counts:
 *
 *	DEFAULT                                  the first part, for principals of the default realm
 *	RULE:[N:FORMAT](EXPRESSION)s/FROM/TO/gL  principals of N parts. FORMAT makes a text: $0 is the realm, $1 and $2
 *	                                         the parts; it has to match EXPRESSION as a whole; FROM becomes TO, with
 *	                                         g everywhere; L and U are for lower and upper case
 *
 * What stands behind the ] may be left out. Nothing here knows a ticket. */
#ifndef ACCESS_LOCAL_H
#define ACCESS_LOCAL_H
#include "base/arena.h"
#include "base/str.h"

struct access_locals;

/* NULL: *why tells which rule is wrong, and how, in the arena. */
struct access_locals *access_locals_new(struct rk_str rules, struct rk_arena *, struct rk_str *why);
void access_locals_free(struct access_locals *); /* NULL is allowed */
/* The user's name, in the arena, of a principal such as alice@REALM or kafka/host@REALM; null: no rule applies, or the
 * one that does makes no name, and the client must not be served. */
struct rk_str access_local_user(const struct access_locals *, struct rk_str principal, struct rk_str default_realm,
    struct rk_arena *);
#endif
