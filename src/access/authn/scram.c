/* scram.c - SCRAM (RFC 5802), both sides: who knows the password proves it without saying it, and so does the server.
 *
 *	client: n,[a=identity],n=user,r=NONCE[,extensions]
 *	server: r=NONCEnonce,s=SALT,i=ITERATIONS
 *	client: c=biws,r=NONCEnonce,p=PROOF
 *	server: v=SIGNATURE
 *
 * What is signed is the first message without its head, the second, and the third without the proof. There is no
 * channel binding: Kafka has none, and does not compare what c= says. */
#include "src/access/authn/sasl.h"

static enum rk_digest
hash_of(enum access_mechanism m)
{
	rk_assert(m == ACCESS_SCRAM_SHA_256 || m == ACCESS_SCRAM_SHA_512);
	return m == ACCESS_SCRAM_SHA_256 ? RK_SHA256 : RK_SHA512;
}

/* Takes "x=value" and the comma behind it off the front; false: the text begins otherwise. */
static bool
take(struct rk_str *text, char name, struct rk_str *value)
{
	if (text->len < 2 || text->at[0] != name || text->at[1] != '=')
		return false;
	const char *end = memchr(text->at, ',', (size_t)text->len);
	int32_t len = end == NULL ? text->len : (int32_t)(end - text->at);
	*value = (struct rk_str){ text->at + 2, len - 2 };
	int32_t used = end == NULL ? len : len + 1;
	*text = (struct rk_str){ text->at + used, text->len - used };
	return true;
}

/* A name as it stands between commas: "=2C" is a comma, "=3D" an equals sign. Null: it is none. */
static struct rk_str
unescape(struct rk_str s, struct rk_arena *a)
{
	char *to = s.len <= 0 ? NULL : rk_arena_raw(a, (size_t)s.len + 1);
	int32_t n = 0;

	if (to == NULL)
		return RK_STR_NULL;
	for (int32_t i = 0; i < s.len; i++) {
		to[n] = s.at[i];
		if (s.at[i] == 0)
			return RK_STR_NULL;
		if (s.at[i] == '=') {
			bool comma = i + 2 < s.len && memcmp(s.at + i, "=2C", 3) == 0;
			if (!comma && (i + 2 >= s.len || memcmp(s.at + i, "=3D", 3) != 0))
				return RK_STR_NULL;
			to[n] = comma ? ',' : '=';
			i += 2;
		}
		n++;
	}
	to[n] = 0;
	return (struct rk_str){ to, n };
}

static struct rk_str
escape(struct rk_str s, struct rk_arena *a)
{
	char *to = rk_arena_raw(a, 3 * (size_t)s.len + 1);
	int32_t n = 0;

	if (to == NULL)
		return RK_STR_NULL;
	for (int32_t i = 0; i < s.len; i++) {
		if (s.at[i] == ',' || s.at[i] == '=') {
			memcpy(to + n, s.at[i] == ',' ? "=2C" : "=3D", 3);
			n += 3;
		} else
			to[n++] = s.at[i];
	}
	to[n] = 0;
	return (struct rk_str){ to, n };
}

static bool
printable(struct rk_str s)
{
	for (int32_t i = 0; i < s.len; i++)
		if (s.at[i] < 0x21 || s.at[i] > 0x7e)
			return false;
	return s.len > 0;
}

/* What both sides sign. */
static struct rk_str
signed_text(struct rk_arena *a, struct rk_str first, struct rk_str challenge, struct rk_str final)
{
	return rk_arena_print(a, "%.*s,%.*s,%.*s", first.len, first.at, challenge.len, challenge.at, final.len, final.at);
}

/* proof = key XOR HMAC(hash of the key, text), and back. */
static void
mix(enum rk_digest d, struct rk_str stored_key, struct rk_str text, const uint8_t *in, uint8_t *out)
{
	rk_hmac(d, stored_key, text, out);
	for (uint32_t i = 0; i < rk_digest_len(d); i++)
		out[i] ^= in[i];
}

bool
access_scram_keys(enum rk_digest d, struct rk_str salted, struct rk_arena *a, struct rk_str *stored_key,
    struct rk_str *server_key)
{
	uint32_t len = rk_digest_len(d);
	uint8_t client[RK_DIGEST_MAX], *stored = rk_arena_raw(a, len), *server = rk_arena_raw(a, len);

	if (stored == NULL || server == NULL)
		return false;
	rk_hmac(d, salted, rk_lit("Client Key"), client);
	rk_digest(d, (struct rk_str){ (char *)client, (int32_t)len }, stored);
	rk_hmac(d, salted, rk_lit("Server Key"), server);
	rk_secret_wipe(client, sizeof client);
	*stored_key = (struct rk_str){ (char *)stored, (int32_t)len };
	*server_key = (struct rk_str){ (char *)server, (int32_t)len };
	return true;
}

/* --- the server's side */

/* Extensions are name=value, with commas before them. One says that the user's name is a delegation token's id; the
 * last one counts. */
static bool
with_token(struct rk_str extensions)
{
	static const char name[] = "tokenauth=";
	const int32_t len = (int32_t)sizeof name - 1;
	bool is = false;

	while (extensions.len > 0) {
		const char *end = memchr(extensions.at, ',', (size_t)extensions.len);
		int32_t one = end == NULL ? extensions.len : (int32_t)(end - extensions.at);
		if (one >= len && memcmp(extensions.at, name, (size_t)len) == 0)
			is = one == len + 4 && strncasecmp(extensions.at + len, "true", 4) == 0;
		int32_t used = end == NULL ? one : one + 1;
		extensions = (struct rk_str){ extensions.at + used, extensions.len - used };
	}
	return is;
}

static enum access_turn
hear_first(struct access_login *l, const struct access_keeper *k, struct rk_str m, struct rk_str *answer)
{
	struct rk_str identity = rk_lit(""), name, nonce;
	static const char odd[] = "invalid SCRAM client-first message";

	if (m.len < 3 || m.at[0] != 'n' || m.at[1] != ',')
		return access_refuse(l, odd, RK_STR_NULL);
	m = (struct rk_str){ m.at + 2, m.len - 2 };
	if (m.at[0] == ',')
		m = (struct rk_str){ m.at + 1, m.len - 1 };
	else if (!take(&m, 'a', &identity) || (identity = unescape(identity, l->arena)).len <= 0)
		return access_refuse(l, odd, RK_STR_NULL);
	l->first = rk_arena_str(l->arena, m);
	if (!take(&m, 'n', &name) || !take(&m, 'r', &nonce) || !printable(nonce)
	    || (name = unescape(name, l->arena)).len <= 0)
		return access_refuse(l, odd, RK_STR_NULL);
	l->user = name;
	if (with_token(m)) {
		if (k->token == NULL || !k->token(k->arg, l, name, &l->key))
			return access_refuse(l, l->why != NULL ? l->why : "unknown delegation token", RK_STR_NULL);
		l->owner = rk_arena_str(l->arena, l->owner);
	} else if (!k->scram(k->arg, l->mechanism, name, &l->key))
		return access_refuse(l, "no such user, or the user has no credential for this SCRAM mechanism", RK_STR_NULL);
	if (identity.len > 0 && !rk_str_eq(identity, name))
		return access_refuse(l, "the requested authorization ID differs from the user name",
		    rk_lit("Authentication failed: Client requested an authorization id that is different from username"));
	if (l->key.iterations < ACCESS_ITERATIONS_MIN)
		return access_refuse(l, "the user's SCRAM credential has fewer than 4096 iterations", RK_STR_NULL);
	l->key.salt = rk_arena_str(l->arena, l->key.salt);
	l->key.stored_key = rk_arena_str(l->arena, l->key.stored_key);
	l->key.server_key = rk_arena_str(l->arena, l->key.server_key);
	struct rk_str ours = rk_base64((struct rk_str){ (char *)l->chance, ACCESS_NONCE }, l->arena);
	struct rk_str salt = rk_base64((struct rk_str){ l->key.salt.at, (int32_t)rk_max(l->key.salt.len, 0) }, l->arena);
	l->nonce = rk_arena_print(l->arena, "%.*s%.*s", nonce.len, nonce.at, (int)rk_max(ours.len, 0), ours.at);
	l->challenge = rk_arena_print(l->arena, "r=%.*s,s=%.*s,i=%" PRId32, (int)rk_max(l->nonce.len, 0), l->nonce.at,
	    (int)rk_max(salt.len, 0), salt.at, l->key.iterations);
	l->theirs = nonce.len;
	l->challenged = true;
	*answer = l->challenge;
	return ACCESS_MORE;
}

/* The nonce is the challenge's. librdkafka before 2.6.1 says its own part twice, and signs it so: nothing is lost by
 * it, for ours is there in full. */
static bool
same_nonce(const struct access_login *l, struct rk_str nonce)
{
	size_t theirs = (size_t)l->theirs, all = (size_t)l->nonce.len;

	return rk_str_eq(nonce, l->nonce)
	    || ((size_t)nonce.len == theirs + all && memcmp(nonce.at, l->nonce.at, theirs) == 0
		&& memcmp(nonce.at + theirs, l->nonce.at, all) == 0);
}

static enum access_turn
hear_proof(struct access_login *l, struct rk_str m, struct rk_str *answer)
{
	enum rk_digest d = hash_of(l->mechanism);
	int32_t len = (int32_t)rk_digest_len(d);
	struct rk_str rest = m, binding, nonce, proof = RK_STR_NULL, final = RK_STR_NULL;
	uint8_t key[RK_DIGEST_MAX], hash[RK_DIGEST_MAX];

	if (!take(&rest, 'c', &binding) || !take(&rest, 'r', &nonce))
		return access_refuse(l, "invalid SCRAM client-final message", RK_STR_NULL);
	if (!same_nonce(l, nonce))
		return access_refuse(l, "wrong nonce in the SCRAM client-final message", RK_STR_NULL);
	while (rest.len > 0 && proof.len < 0) { /* extensions may stand before the proof, which ends it */
		const char *comma = memchr(rest.at, ',', (size_t)rest.len);
		if (rest.at[0] == 'p' && comma == NULL && take(&rest, 'p', &proof))
			final = (struct rk_str){ m.at, m.len - proof.len - 3 };
		else if (comma == NULL)
			break;
		else
			rest = (struct rk_str){ comma + 1, rest.len - (int32_t)(comma + 1 - rest.at) };
	}
	proof = rk_unbase64(proof, l->arena);
	if (proof.len != len || l->key.stored_key.len != len || l->key.server_key.len != len)
		return access_refuse(l, "invalid SCRAM client-final message", RK_STR_NULL);
	struct rk_str text = signed_text(l->arena, l->first, l->challenge, final);
	if (text.len < 0)
		return access_refuse(l, "out of memory", RK_STR_NULL);
	mix(d, l->key.stored_key, text, (const uint8_t *)proof.at, key);
	rk_digest(d, (struct rk_str){ (char *)key, len }, hash);
	rk_secret_wipe(key, sizeof key);
	if (!rk_secret_eq((struct rk_str){ (char *)hash, len }, l->key.stored_key))
		return access_refuse(l, "wrong password", RK_STR_NULL);
	rk_hmac(d, l->key.server_key, text, hash);
	struct rk_str shown = rk_base64((struct rk_str){ (char *)hash, len }, l->arena);
	*answer = rk_arena_print(l->arena, "v=%.*s", (int)rk_max(shown.len, 0), shown.at);
	return ACCESS_PASSED;
}

enum access_turn
access_scram_hear(struct access_login *l, const struct access_keeper *k, struct rk_str message, struct rk_str *answer)
{
	return l->challenged ? hear_proof(l, message, answer) : hear_first(l, k, message, answer);
}

/* --- the client's side */

static enum access_turn
give_up(struct access_client *c, const char *why)
{
	c->why = why;
	return ACCESS_REFUSED;
}

static enum access_turn
say_first(struct access_client *c, struct rk_str *say)
{
	struct rk_str name = escape(c->user, c->arena);

	c->nonce = rk_base64((struct rk_str){ (char *)c->chance, ACCESS_NONCE }, c->arena);
	if (name.len < 0 || c->nonce.len < 0)
		return give_up(c, "out of memory");
	c->first = rk_arena_print(c->arena, "n=%.*s,r=%.*s%s", name.len, name.at, c->nonce.len, c->nonce.at,
	    c->token ? ",tokenauth=true" : "");
	*say = rk_arena_print(c->arena, "n,,%.*s", (int)rk_max(c->first.len, 0), c->first.at);
	return say->len < 0 ? give_up(c, "out of memory") : ACCESS_MORE;
}

static enum access_turn
say_proof(struct access_client *c, struct rk_str heard, struct rk_str *say)
{
	enum rk_digest d = hash_of(c->mechanism);
	int32_t len = (int32_t)rk_digest_len(d);
	struct rk_str rest = heard, nonce, salt, times, stored, server;
	uint8_t salted[RK_DIGEST_MAX], key[RK_DIGEST_MAX], proof[RK_DIGEST_MAX];
	int64_t iterations;

	if (!take(&rest, 'r', &nonce) || !take(&rest, 's', &salt) || !take(&rest, 'i', &times)
	    || !rk_str_int(times, &iterations) || (salt = rk_unbase64(salt, c->arena)).len < 0)
		return give_up(c, "invalid SCRAM server-first message");
	if (nonce.len <= c->nonce.len || memcmp(nonce.at, c->nonce.at, (size_t)c->nonce.len) != 0)
		return give_up(c, "wrong nonce in the SCRAM server-first message");
	if (iterations < ACCESS_ITERATIONS_MIN || iterations > ACCESS_ITERATIONS_MAX)
		return give_up(c, "the server requested fewer than 4096 or more than 16384 SCRAM iterations");
	struct rk_str final = rk_arena_print(c->arena, "c=biws,r=%.*s", nonce.len, nonce.at);
	if (final.len < 0)
		return give_up(c, "out of memory");
	struct rk_str text = signed_text(c->arena, c->first, heard, final);
	rk_pbkdf2(d, c->password, salt, (int32_t)iterations, salted);
	struct rk_str secret = { (char *)salted, len };
	if (text.len < 0 || !access_scram_keys(d, secret, c->arena, &stored, &server))
		return give_up(c, "out of memory");
	rk_hmac(d, secret, rk_lit("Client Key"), key);
	mix(d, stored, text, key, proof);
	rk_hmac(d, server, text, c->proof);
	rk_secret_wipe(salted, sizeof salted);
	rk_secret_wipe(key, sizeof key);
	struct rk_str shown = rk_base64((struct rk_str){ (char *)proof, len }, c->arena);
	*say = rk_arena_print(c->arena, "%.*s,p=%.*s", final.len, final.at, (int)rk_max(shown.len, 0), shown.at);
	return say->len < 0 ? give_up(c, "out of memory") : ACCESS_MORE;
}

enum access_turn
access_scram_say(struct access_client *c, struct rk_str heard, struct rk_str *say)
{
	struct rk_str shown;

	c->said++;
	if (c->said == 1)
		return say_first(c, say);
	if (c->said == 2)
		return say_proof(c, heard, say);
	if (!take(&heard, 'v', &shown) || (shown = rk_unbase64(shown, c->arena)).len < 0
	    || !rk_secret_eq(shown, (struct rk_str){ (char *)c->proof, (int32_t)rk_digest_len(hash_of(c->mechanism)) }))
		return give_up(c, "invalid SCRAM server signature: the server does not have this user's credential");
	return ACCESS_PASSED;
}
