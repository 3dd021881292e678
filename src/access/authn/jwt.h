/* jwt.h - JSON Web Tokens (RFC 7519), signed and compact: HEADER.CLAIMS.SIGNATURE, each in base64.
 *
 * What Kafka 4.4's BrokerJwtValidator takes is taken, and nothing else. A token costs memory of the arena, some forty
 * times its own size at worst. Nothing here waits or logs; *why may have a stranger's text in it, never a secret. */
#ifndef ACCESS_JWT_H
#define ACCESS_JWT_H
#include "base/formats/jwks.h"
#include "src/access/authn/claims.h"

struct access_jwt {
	struct rk_str alg, kid, text, signature; /* text is what was signed; kid null: it names no key */
	const struct rk_json *claims;
};
/* False: it has not the form of one. Nothing of it is true yet. */
rk_must_use bool access_jwt_read(struct rk_str token, struct rk_arena *, struct access_jwt *, const char **why);

struct access_jwt_rules {
	const char *issuer;              /* NULL: any */
	const char *audience;            /* "one,another": the token is for one of them; NULL or "": see any_audience */
	bool any_audience;               /* with no audience: a token that names some is good all the same */
	const char *scope_name, *sub_name; /* the claims; NULL: "scope", "sub" */
	int64_t skew_s;                  /* so far may the issuer's clock be from ours */
	const struct access_strimzi_rules *strimzi; /* unless NULL, these name the user; iat and scope are optional */
};
/* True: its claims hold at that moment (wall clock); whose it is (in the arena) and when it ends. Says nothing of its
 * signature. */
rk_must_use bool access_jwt_holds(const struct access_jwt *, const struct access_jwt_rules *, int64_t wall_ms,
    struct rk_arena *, struct rk_str *user, int64_t *ends_ms, const char **why);
/* What somebody knows who has a token and not the keys: whose it is, when it was made (0: it does not say) and when it
 * ends. */
rk_must_use bool access_jwt_look(struct rk_str token, const struct access_jwt_rules *, struct rk_arena *,
    struct rk_str *user, int64_t *made_ms, int64_t *ends_ms, const char **why);
#endif
