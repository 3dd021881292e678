/* bearer.c - whose a token is that a client shows: its signature, its claims, and the listener's keys for them.
 *
 * Only signed tokens count. Keys that are on their way are waited for, by those whose token is short: a stranger's
 * message is read again each time. */
#include "src/access/authn/jwt.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"

enum { MEMORY = 24 << 20, SHORT = 16384, SHOWN = 300 };

static const char *
value(const struct node *n, uint32_t listener, const char *key)
{
	return conf_listener_value(n->conf, &n->conf->listener[listener], "OAUTHBEARER", key);
}

static void
rules_of(const struct node *n, uint32_t listener, struct access_jwt_rules *r)
{
	const char *any = value(n, listener, "sasl.oauthbearer.allow.unverified.audience");
	const char *skew = value(n, listener, "sasl.oauthbearer.clock.skew.seconds");

	*r = (struct access_jwt_rules){
		.issuer = value(n, listener, "sasl.oauthbearer.expected.issuer"),
		.audience = value(n, listener, "sasl.oauthbearer.expected.audience"),
		.any_audience = any != NULL && strcasecmp(any, "true") == 0,
		.scope_name = value(n, listener, "sasl.oauthbearer.scope.claim.name"),
		.sub_name = value(n, listener, "sasl.oauthbearer.sub.claim.name"),
	};
	if (skew == NULL || !rk_str_int(rk_str_of(skew), &r->skew_s))
		r->skew_s = 30;
}

/* A reason with a stranger's text in it, for our log. */
static enum access_turn
refuse(struct access_login *l, const char *why)
{
	struct rk_str text = rk_arena_print(l->arena, "%.*s", SHOWN, why);

	l->why = text.len < 0 ? "the token exceeds the memory limit for authentication" : text.at;
	return ACCESS_REFUSED;
}

static const char *
unsigned_why(enum rk_signed s, const struct access_jwt *j, struct rk_arena *a)
{
	if (s == RK_FORGED)
		return "the token's signature does not match the issuer's key";
	if (s == RK_WEAK_KEY)
		return "the issuer's key is shorter than 2048 bits";
	if (s == RK_UNKNOWN_ALGORITHM)
		return rk_arena_print(a, "the token's signature algorithm is not supported (alg %s)",
		    j->alg.len < 0 ? "missing" : j->alg.at).at;
	return rk_arena_print(a, "the token's signing key is not in the JWKS from sasl.oauthbearer.jwks.endpoint.url "
	    "(alg %s, kid %s)", j->alg.at, j->kid.len < 0 ? "missing" : j->kid.at).at;
}

enum access_turn
node_bearer_hear(struct node *n, uint32_t listener, struct access_login *l, struct rk_str token)
{
	struct node_tokens *t = n->tokens;
	struct access_jwt_rules rules;
	struct access_jwt j;
	struct rk_arena a;
	const char *why = "this node has no JWKS keys to verify tokens";
	bool comes = false, patient = !l->hurried && token.len < SHORT;
	const struct rk_jwks *keys = t == NULL ? NULL : t->keys(t, listener, &comes, &why);

	if (keys == NULL)
		return comes && patient ? ACCESS_WAIT : refuse(l, why);
	rk_arena_init(&a, MEMORY);
	rules_of(n, listener, &rules);
	bool waits = false, good = access_jwt_read(token, &a, &j, &why);
	if (good) {
		enum rk_signed s = rk_jwks_check(keys, j.alg, j.kid, j.text, j.signature);
		waits = s == RK_NO_KEY && patient && t->missed(t, listener);
		if (s != RK_SIGNED)
			why = unsigned_why(s, &j, &a);
		good = s == RK_SIGNED
		    && access_jwt_holds(&j, &rules, rk_wall(n->env), &a, &l->user, &l->ends_ms, &why);
	}
	l->user = good ? rk_arena_str(l->arena, l->user) : RK_STR_NULL;
	if (!good && !waits)
		(void)refuse(l, why == NULL ? "the token is too long" : why);
	rk_arena_free(&a);
	return waits ? ACCESS_WAIT : good && l->user.len > 0 ? ACCESS_PASSED : ACCESS_REFUSED;
}
