/* bearer.c - whose a token is that a client shows: its signature, its claims, and the listener's keys for them.
 *
 * Only signed tokens count. Keys that are on their way are waited for, by those whose token is short: a stranger's
 * message is read again each time. */
#include "src/access/authn/jwt.h"
#include "src/config/identity/oauth.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"

enum { MEMORY = 24 << 20, SHORT = 16384, SHOWN = 300 };

static void
rules_of(const struct conf_oauth *o, struct access_jwt_rules *r)
{
	const char *any = conf_oauth_value(o, "sasl.oauthbearer.allow.unverified.audience");
	const char *skew = conf_oauth_value(o, "sasl.oauthbearer.clock.skew.seconds");

	*r = (struct access_jwt_rules){
		.issuer = conf_oauth_value(o, "sasl.oauthbearer.expected.issuer"),
		.audience = conf_oauth_value(o, "sasl.oauthbearer.expected.audience"),
		.any_audience = any != NULL && strcasecmp(any, "true") == 0,
		.scope_name = conf_oauth_value(o, "sasl.oauthbearer.scope.claim.name"),
		.sub_name = conf_oauth_value(o, "sasl.oauthbearer.sub.claim.name"),
	};
	if (skew == NULL || !rk_str_int(rk_str_of(skew), &r->skew_s))
		r->skew_s = 30;
}

/* Checks the claims of a token whose signature is valid. The login's user and groups are then in the arena. */
static bool
accept_claims(struct node *n, uint32_t listener, const struct access_jwt *j, struct access_login *l, struct rk_arena *a,
    const char **why)
{
	struct access_jwt_rules rules;
	struct conf_oauth o;

	conf_oauth_read(&o, n->conf, &n->conf->listener[listener], CONF_OAUTH_VALIDATOR, a);
	if (o.fatal) { /* stored dynamic configs bypass the check at startup */
		*why = o.fault;
		return false;
	}
	rules_of(&o, &rules);
	const struct access_strimzi_rules strimzi = {
		.name = { { o.username_claim != NULL ? o.username_claim : "sub", o.username_prefix },
		    { o.fallback_claim, o.fallback_prefix } },
		.force_path = conf_oauth_flag(o.force_path, false),
		.check_type = conf_oauth_flag(o.check_type, !conf_oauth_flag(o.skip_type_check, false)),
	};
	rules.strimzi = o.strimzi ? &strimzi : NULL;
	if (!access_jwt_holds(j, &rules, rk_wall(n->env), a, &l->user, &l->ends_ms, why))
		return false;
	const char *delimiter = conf_oauth_value(&o, CONF_GROUPS_CLAIM ".delimiter");
	if (rk_str_is(rk_str_of(delimiter), "space")) /* config values are trimmed */
		delimiter = " ";
	l->groups = access_claims_groups(j->claims, conf_oauth_value(&o, CONF_GROUPS_CLAIM), delimiter, a, why);
	return l->groups.len >= 0;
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
	struct access_jwt j;
	struct rk_arena a;
	const char *why = "this node has no JWKS keys to verify tokens";
	bool comes = false, patient = !l->hurried && token.len < SHORT;
	const struct rk_jwks *keys = t == NULL ? NULL : t->keys(t, listener, &comes, &why);

	if (keys == NULL)
		return comes && patient ? ACCESS_WAIT : refuse(l, why);
	rk_arena_init(&a, MEMORY);
	bool waits = false, good = access_jwt_read(token, &a, &j, &why);
	if (good) {
		enum rk_signed s = rk_jwks_check(keys, j.alg, j.kid, j.text, j.signature);
		waits = s == RK_NO_KEY && patient && t->missed(t, listener);
		if (s != RK_SIGNED)
			why = unsigned_why(s, &j, &a);
		good = s == RK_SIGNED && accept_claims(n, listener, &j, l, &a, &why);
	}
	l->user = good ? rk_arena_str(l->arena, l->user) : RK_STR_NULL;
	l->groups = good ? rk_arena_str(l->arena, l->groups) : RK_STR_NULL;
	if (good && (l->user.len < 0 || l->groups.len < 0)) {
		good = false;
		why = NULL;
	}
	if (!good && !waits)
		(void)refuse(l, why == NULL ? "the token is too long" : why);
	rk_arena_free(&a);
	return waits ? ACCESS_WAIT : good ? ACCESS_PASSED : ACCESS_REFUSED;
}
