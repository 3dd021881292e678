/* bearer.c - OAUTHBEARER (RFC 7628), both sides: whoever has the token is its user.
 *
 *	client: n,[a=identity],^A auth=Bearer TOKEN ^A [key=value ^A ...] ^A       ^A is the byte 1; there are no blanks
 *	server: nothing, or {"status":"invalid_token"}; then
 *	client: ^A                                                                 or another first message, as Kafka has it
 *	server: a refusal, which says the same
 *
 * What a token is worth is the keeper's to say. Keys and values beside auth are Kafka's extensions: checked for their
 * form, and of no further use. */
#include "src/access/authn/sasl.h"

enum { TRIES_MAX = 3 }; /* of tokens in one login: Kafka's clients make one */
static const char refusal[] = "{\"status\":\"invalid_token\"}";

struct words {
	struct rk_str identity, token;
	const char *why; /* the message is none */
};

/* "Bearer", blanks, and the token. */
static bool
cut_token(struct rk_str value, struct words *w)
{
	int32_t i = 6;

	if (value.len < 8 || strncasecmp(value.at, "bearer", 6) != 0 || value.at[i] != ' ')
		return false;
	while (i < value.len && value.at[i] == ' ')
		i++;
	w->token = (struct rk_str){ value.at + i, value.len - i };
	for (; i < value.len; i++)
		if (!rk_char_in(value.at[i], RK_ALNUM "-_."))
			return false;
	return w->token.len > 0;
}

/* One "key=value^A" off the front; false: it is none. */
static bool
cut_pair(struct rk_str *rest, struct words *w)
{
	int32_t n = 0;

	while (n < rest->len && rk_char_in(rest->at[n], RK_LETTERS))
		n++;
	if (n == 0 || n == rest->len || rest->at[n] != '=')
		return false;
	const char *value = rest->at + n + 1, *end = memchr(value, 1, (size_t)(rest->len - n - 1));
	if (end == NULL || end == value)
		return false;
	for (const char *p = value; p < end; p++)
		if (((uint8_t)*p < ' ' || (uint8_t)*p >= 0x7f) && *p != '\t' && *p != '\r' && *p != '\n')
			return false;
	if (n == 4 && memcmp(rest->at, "auth", 4) == 0 && !cut_token((struct rk_str){ value, (int32_t)(end - value) }, w))
		return false;
	*rest = (struct rk_str){ end + 1, rest->len - (int32_t)(end + 1 - rest->at) };
	return true;
}

/* The identity between the commas, as it is written: "=2C" and "=3D" stay what they are. */
static bool
cut_identity(struct rk_str *rest, struct words *w)
{
	const char *end = rest->len < 4 || memcmp(rest->at, "n,", 2) != 0 ? NULL
	    : memchr(rest->at + 2, ',', (size_t)rest->len - 2);

	if (end == NULL)
		return false;
	w->identity = (struct rk_str){ rest->at + 2, (int32_t)(end - rest->at) - 2 };
	*rest = (struct rk_str){ end + 1, rest->len - (int32_t)(end + 1 - rest->at) };
	if (w->identity.len == 0)
		return true;
	if (w->identity.len < 3 || memcmp(w->identity.at, "a=", 2) != 0)
		return false;
	w->identity = (struct rk_str){ w->identity.at + 2, w->identity.len - 2 };
	for (int32_t i = 0; i < w->identity.len; i++) {
		const char *p = w->identity.at + i;
		if (*p == 0 || (uint8_t)*p > 0x7f || (*p == '=' && (i + 2 >= w->identity.len
			|| (memcmp(p, "=2C", 3) != 0 && memcmp(p, "=3D", 3) != 0))))
			return false;
	}
	return true;
}

static bool
read_words(struct rk_str message, struct words *w)
{
	*w = (struct words){ .token = RK_STR_NULL };
	if (!cut_identity(&message, w) || message.len < 2 || message.at[0] != 1)
		return false;
	message = (struct rk_str){ message.at + 1, message.len - 1 };
	while (message.len > 1)
		if (!cut_pair(&message, w))
			return false;
	return message.len == 1 && message.at[0] == 1 && w->token.len > 0;
}

enum access_turn
access_bearer_hear(struct access_login *l, const struct access_keeper *k, struct rk_str message, struct rk_str *answer)
{
	struct words w;

	if (l->doubt != NULL && message.len == 1 && message.at[0] == 1)
		return access_refuse(l, l->doubt, rk_str_of(refusal));
	l->doubt = NULL;
	if (!read_words(message, &w))
		return access_refuse(l, "invalid SASL/OAUTHBEARER message", RK_STR_NULL);
	enum access_turn t = k->bearer == NULL ? ACCESS_REFUSED : k->bearer(k->arg, l, w.token);
	if (t == ACCESS_WAIT)
		return t;
	if (t == ACCESS_REFUSED) {
		l->doubt = l->why != NULL ? l->why : "the token is not valid for this listener";
		if (++l->doubts == TRIES_MAX)
			return access_refuse(l, l->doubt, rk_str_of(refusal));
		l->why = NULL;
		*answer = rk_str_of(refusal);
		return ACCESS_MORE;
	}
	rk_assert(t == ACCESS_PASSED && l->user.len > 0);
	if (w.identity.len > 0 && !rk_str_eq(w.identity, l->user))
		return access_refuse(l, "the requested authorization ID differs from the token's principal", rk_arena_print(l->arena,
		    "Authentication failed: Client requested an authorization id (%.*s) that is different from the token's "
		    "principal name (%.*s)", w.identity.len, w.identity.at, l->user.len, l->user.at));
	return ACCESS_PASSED;
}

enum access_turn
access_bearer_say(struct access_client *c, struct rk_str heard, struct rk_str *say)
{
	if (c->said++ > 0 && heard.len <= 0)
		return ACCESS_PASSED;
	if (c->said == 2) { /* it is refused, and says why once more when it is asked */
		*say = rk_lit("\1");
		return ACCESS_MORE;
	}
	*say = c->said > 2 ? RK_STR_NULL : rk_arena_print(c->arena, "n,,\1auth=Bearer %.*s\1%.*s\1", c->password.len,
	    c->password.at, (int)rk_max(c->extensions.len, 0), c->extensions.at == NULL ? "" : c->extensions.at);
	if (say->len >= 0)
		return ACCESS_MORE;
	c->why = c->said > 2 ? "the server continued the SASL exchange after rejecting the token" : "out of memory";
	return ACCESS_REFUSED;
}
