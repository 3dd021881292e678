/* plain.c - PLAIN (RFC 4616): one message, "[another identity] NUL user NUL password". */
#include "src/access/authn/sasl.h"

enum { TOKENS = 3 };

/* How many parts there are between zeros, counted no further than Kafka does. */
static int32_t
split(struct rk_str text, struct rk_str part[TOKENS])
{
	int32_t n = 0, from = 0;

	for (int32_t i = 0; i <= text.len && n <= TOKENS; i++) {
		if (i < text.len && text.at[i] != 0)
			continue;
		if (n < TOKENS)
			part[n] = (struct rk_str){ text.at + from, i - from };
		n++;
		from = i + 1;
	}
	return n;
}

enum access_turn
access_plain_hear(struct access_login *l, const struct access_keeper *k, struct rk_str message, struct rk_str *answer)
{
	struct rk_str part[TOKENS], password = rk_lit("");
	int32_t n = split(message, part);

	(void)answer; /* empty */
	if (n != TOKENS)
		return access_refuse(l, "invalid SASL/PLAIN message",
		    rk_arena_print(l->arena, "Invalid SASL/PLAIN response: expected 3 tokens, got %" PRId32, n));
	if (part[1].len == 0)
		return access_refuse(l, "the user name is empty", rk_lit("Authentication failed: username not specified"));
	l->user = rk_arena_str(l->arena, part[1]);
	if (part[2].len == 0)
		return access_refuse(l, "the password is empty", rk_lit("Authentication failed: password not specified"));
	bool known = k->password(k->arg, part[1], &password);
	bool same = rk_secret_eq(part[2], password);
	if (!known || !same)
		return access_refuse(l, known ? "wrong password" : "no such user",
		    rk_lit("Authentication failed: Invalid username or password"));
	if (part[0].len > 0 && !rk_str_eq(part[0], part[1]))
		return access_refuse(l, "the requested authorization ID differs from the user name",
		    rk_lit("Authentication failed: Client requested an authorization id that is different from username"));
	return ACCESS_PASSED;
}

enum access_turn
access_plain_say(struct access_client *c, struct rk_str heard, struct rk_str *say)
{
	(void)heard;
	if (c->said++ > 0)
		return ACCESS_PASSED;
	/* no other identity, a zero, the user, a zero, the password */
	char *p = rk_arena_raw(c->arena, (size_t)c->user.len + (size_t)c->password.len + 2);
	if (p == NULL) {
		c->why = "out of memory";
		return ACCESS_REFUSED;
	}
	p[0] = p[c->user.len + 1] = 0;
	memcpy(p + 1, c->user.at, (size_t)c->user.len);
	memcpy(p + c->user.len + 2, c->password.at, (size_t)c->password.len);
	*say = (struct rk_str){ p, c->user.len + c->password.len + 2 };
	return ACCESS_MORE;
}
