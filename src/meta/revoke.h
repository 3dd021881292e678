/* revoke.h - an administrator removes all delegation tokens of a principal.
 *
 * Kafka has no request for this: only a token's owner and renewers may expire it. The request here is an
 * ExpireDelegationToken whose HMAC field holds META_REVOKE_PREFIX and the principal. It needs Alter on the cluster,
 * which also allows changing that user's password. The response has the number of removed tokens in its timestamp
 * field; the client repeats the request until that is 0. Apache Kafka responds that it knows no such token. */
#ifndef META_REVOKE_H
#define META_REVOKE_H
#include "base/str.h"

#define META_REVOKE_PREFIX "rookery-revoke-tokens-of:"
enum { META_REVOKE_MAX = 1000 }; /* tokens for one request */

struct meta_plan;

/* Plans the removal of the tokens that the principal owns or has requested for others. Returns their number. */
uint32_t meta_revoke_tokens(struct meta_plan *, struct rk_str principal);
#endif
