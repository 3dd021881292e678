/* sasl.c - the mechanisms by name, and the way to each. */
#include "src/access/authn/sasl.h"

static enum access_turn
hear_ticket(struct access_login *l, const struct access_keeper *k, struct rk_str message, struct rk_str *answer)
{
	return k->ticket == NULL ? access_refuse(l, "Kerberos (GSSAPI) is not available on this listener", RK_STR_NULL)
	    : k->ticket(k->arg, l, message, answer);
}

static enum access_turn
say_ticket(struct access_client *c, struct rk_str heard, struct rk_str *say)
{
	rk_assert(c->ticket != NULL);
	return c->ticket(c->arg, c, heard, say);
}

static const struct way {
	const char *name;
	enum access_turn (*hear)(struct access_login *, const struct access_keeper *, struct rk_str, struct rk_str *);
	enum access_turn (*say)(struct access_client *, struct rk_str, struct rk_str *);
} ways[ACCESS_MECHANISMS] = {
	[ACCESS_PLAIN] = { "PLAIN", access_plain_hear, access_plain_say },
	[ACCESS_SCRAM_SHA_256] = { "SCRAM-SHA-256", access_scram_hear, access_scram_say },
	[ACCESS_SCRAM_SHA_512] = { "SCRAM-SHA-512", access_scram_hear, access_scram_say },
	[ACCESS_OAUTHBEARER] = { "OAUTHBEARER", access_bearer_hear, access_bearer_say },
	[ACCESS_GSSAPI] = { "GSSAPI", hear_ticket, say_ticket },
};

const char *
access_mechanism_name(enum access_mechanism m)
{
	rk_assert(m < ACCESS_MECHANISMS);
	return ways[m].name;
}

bool
access_mechanism_of(struct rk_str name, enum access_mechanism *m)
{
	for (uint32_t i = 0; i < ACCESS_MECHANISMS; i++)
		if (rk_str_is(name, ways[i].name)) {
			*m = (enum access_mechanism)i;
			return true;
		}
	return false;
}

void
access_login_begin(struct access_login *l, enum access_mechanism m, struct rk_arena *a,
    const uint8_t chance[ACCESS_NONCE])
{
	rk_assert(m < ACCESS_MECHANISMS);
	*l = (struct access_login){ .arena = a, .mechanism = m, .user = RK_STR_NULL, .owner = RK_STR_NULL,
		.says = RK_STR_NULL };
	memcpy(l->chance, chance, ACCESS_NONCE);
}

enum access_turn
access_refuse(struct access_login *l, const char *why, struct rk_str says)
{
	l->why = why;
	l->says = says;
	return ACCESS_REFUSED;
}

enum access_turn
access_login_hear(struct access_login *l, const struct access_keeper *k, struct rk_str message, struct rk_str *answer)
{
	rk_assert(l->why == NULL);
	*answer = rk_lit("");
	if (message.len < 0)
		message = rk_lit("");
	enum access_turn t = ways[l->mechanism].hear(l, k, message, answer);
	if (l->arena->over)
		return access_refuse(l, "the SASL messages exceed the memory limit for authentication", RK_STR_NULL);
	rk_assert(t != ACCESS_PASSED || l->user.len > 0);
	rk_assert(t != ACCESS_WAIT || !l->hurried);
	return t;
}

enum access_turn
access_client_say(struct access_client *c, struct rk_str heard, struct rk_str *say)
{
	rk_assert(c->user.len >= 0 && c->password.len >= 0);
	return ways[c->mechanism].say(c, heard, say);
}
