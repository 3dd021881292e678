/* t_bearer.c - a token on a listener: its keys are waited for, its rules are the listener's, and strangers' texts are
 * short in the log. */
#include <openssl/evp.h>
#include "base/formats/base64.h"
#include "base/formats/jwks.h"
#include "src/node/auth/auth.h"
#include "src/node/inside.h"
#include "tests/claim.h"

enum { NOW_S = 1800000000 };
static struct rk_arena a;
static EVP_PKEY *pkey;
static struct node node;
static struct access_login login;
static uint8_t chance[ACCESS_NONCE];
static struct {
	struct node_tokens node;
	struct rk_jwks *keys;
	bool comes, renews;
	int missed;
} issuer;

static const struct rk_jwks *
keys(struct node_tokens *t, uint32_t listener, bool *comes, const char **why)
{
	ck_assert(t == &issuer.node && listener == 1);
	*comes = issuer.comes;
	*why = "the issuer is away";
	return issuer.keys;
}

static bool
missed(struct node_tokens *t, uint32_t listener)
{
	ck_assert(t == &issuer.node && listener == 1);
	issuer.missed++;
	return issuer.renews;
}

static int64_t
wall_ms(struct rk_env *e)
{
	(void)e;
	return NOW_S * 1000LL;
}

static const char *
url(const void *p, size_t n)
{
	return rk_base64_url((struct rk_str){ p, (int32_t)n }, &a).at;
}

static void
publish(const char *kid)
{
	uint8_t x[32];
	size_t len = sizeof x;
	char why[300];

	EVP_PKEY_get_raw_public_key(pkey, x, &len);
	rk_jwks_free(issuer.keys);
	struct rk_str key = rk_arena_print(&a,
	    "{\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"kid\":\"%s\",\"x\":\"%s\"}", kid, url(x, len));
	issuer.keys = rk_jwks_read(rk_arena_print(&a, "{\"keys\":[%s]}", key.at), why, sizeof why);
	ck_assert_msg(issuer.keys != NULL, "%s", why);
}

/* Of alice, for the audience, as long as it is said. */
static struct rk_str
token(const char *audience, int more)
{
	static const char head[] = "{\"alg\":\"EdDSA\",\"kid\":\"new\"}";
	struct rk_str claims = rk_arena_print(&a,
	    "{\"sub\":\"alice\",\"aud\":\"%s\",\"iss\":\"i\",\"iat\":1,\"exp\":%d,\"x\":\"%0*d\"}", audience,
	    NOW_S + 60, more, 0);
	struct rk_str text = rk_arena_print(&a, "%s.%s", url(head, sizeof head - 1), url(claims.at, (size_t)claims.len));
	uint8_t sig[64];
	size_t len = sizeof sig;
	EVP_MD_CTX *c = EVP_MD_CTX_new();

	ck_assert(EVP_DigestSignInit(c, NULL, NULL, NULL, pkey) == 1
	    && EVP_DigestSign(c, sig, &len, (const uint8_t *)text.at, (size_t)text.len) == 1);
	EVP_MD_CTX_free(c);
	return rk_arena_print(&a, "%s.%s", text.at, url(sig, len));
}

static enum access_turn
hear(struct rk_str t, bool hurried)
{
	access_login_begin(&login, ACCESS_OAUTHBEARER, &a, chance);
	login.hurried = hurried;
	return node_bearer_hear(&node, 1, &login, t);
}

static void
setup(void)
{
	static const char *const lines[] = { "process.roles=broker,controller", "node.id=1",
		"listeners=CONTROLLER://127.0.0.1:2,CLIENTS://127.0.0.1:1", "controller.listener.names=CONTROLLER",
		"controller.quorum.voters=1@127.0.0.1:2", "log.dirs=/tmp", "inter.broker.listener.name=CLIENTS",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
		"sasl.oauthbearer.expected.audience=all", "sasl.oauthbearer.expected.issuer=i",
		"listener.name.clients.oauthbearer.sasl.oauthbearer.expected.audience=ours" };
	static const struct rk_world world = { .wall_ms = wall_ms };
	static struct rk_env env = { .world = &world };

	rk_arena_init(&a, 16 << 20);
	struct conf_notes notes = { .arena = &a };
	pkey = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
	issuer.node = (struct node_tokens){ .keys = keys, .missed = missed };
	node.conf = conf_make(lines, rk_countof(lines), &notes);
	node.env = &env;
	node.tokens = &issuer.node;
}

START_TEST(its_rules_are_the_listeners)
{
	publish("new");
	ck_assert_msg(hear(token("ours", 1), false) == ACCESS_PASSED, "%s", login.why);
	ck_assert(rk_str_is(login.user, "alice") && login.ends_ms == (NOW_S + 60) * 1000LL);
	ck_assert(hear(token("all", 1), false) == ACCESS_REFUSED && strstr(login.why, "audience all") != NULL);
	ck_assert(login.user.len < 0);
}
END_TEST

START_TEST(keys_on_their_way_are_waited_for)
{
	issuer.comes = true;
	ck_assert(hear(token("ours", 1), false) == ACCESS_WAIT && login.why == NULL);
	ck_assert(hear(token("ours", 1), true) == ACCESS_REFUSED && strcmp(login.why, "the issuer is away") == 0);
	ck_assert_int_eq(hear(token("ours", 20000), false), ACCESS_REFUSED); /* a long one is read once */
	issuer.comes = false;
	ck_assert_int_eq(hear(token("ours", 1), false), ACCESS_REFUSED);
	node.tokens = NULL;
	ck_assert_int_eq(hear(token("ours", 1), false), ACCESS_REFUSED);
}
END_TEST

START_TEST(an_unknown_key_is_looked_for_once_more)
{
	publish("old");
	issuer.renews = true;
	ck_assert(hear(token("ours", 1), false) == ACCESS_WAIT && issuer.missed == 1 && login.why == NULL);
	publish("new");
	ck_assert_int_eq(hear(token("ours", 1), false), ACCESS_PASSED);
	publish("old");
	issuer.renews = false;
	ck_assert(hear(token("ours", 1), false) == ACCESS_REFUSED && strstr(login.why, "kid new") != NULL);
}
END_TEST

START_TEST(a_strangers_text_does_not_fill_the_log)
{
	char longer[2000];

	publish("new");
	memset(longer, 'x', sizeof longer - 1);
	longer[sizeof longer - 1] = 0;
	ck_assert(hear(token(longer, 1), false) == ACCESS_REFUSED && strlen(login.why) <= 300);
}
END_TEST

/* Why a token for the audience "ours" is refused with Strimzi's handler and rookery.unprotected=true, or "accepted". */
static const char *
unprotected(const char *options, const char *expected_audience)
{
	const char *lines[] = { "process.roles=broker,controller", "node.id=1", "rookery.unprotected=true",
		"listeners=CONTROLLER://127.0.0.1:2,CLIENTS://127.0.0.1:1", "controller.listener.names=CONTROLLER",
		"controller.quorum.voters=1@127.0.0.1:2", "inter.broker.listener.name=CLIENTS",
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
		"listener.name.clients.oauthbearer.sasl.server.callback.handler.class="
		"io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler",
		rk_arena_print(&a, "listener.name.clients.oauthbearer.sasl.jaas.config=m required oauth.jwks.endpoint.uri=unused "
		    "oauth.valid.issuer.uri=i oauth.check.access.token.type=false %s;", options).at,
		rk_arena_print(&a, "sasl.oauthbearer.expected.audience=%s", expected_audience).at };

	conf_free(node.conf);
	node.conf = conf_make(lines, rk_countof(lines), &(struct conf_notes){ .arena = &a });
	return hear(token("ours", 1), false) == ACCESS_PASSED ? "accepted" : login.why;
}

START_TEST(unprotected_excuses_only_unsupported_options)
{
	static const char *const cases[][3] = {
		{ "oauth.custom.claim.check=x oauth.unknown=x oauth.jwks.ignore.key.use=true", "", "accepted" },
		{ "oauth.check.audience=true", "", "needs an oauth.client.id" },
		{ "oauth.unknown=x oauth.check.audience=true", "", "needs an oauth.client.id" },
		{ "oauth.check.audience=true", "ours", "accepted" },
		{ "oauth.check.audience=true", "other", "audience ours" },
		{ "oauth.check.audience=true oauth.client.id=other", "ours", "audience ours" },
		{ "oauth.check.audience=maybe oauth.custom.claim.check=x", "", "true or false" },
		{ "oauth.unknown=x = = oauth.check.audience=true", "", "syntax error" },
	};

	publish("new");
	for (size_t i = 0; i < rk_countof(cases); i++) {
		const char *got = unprotected(cases[i][0], cases[i][1]);
		ck_assert_msg(strstr(got, cases[i][2]) != NULL, "%s: %s", cases[i][0], got);
	}
}
END_TEST

int
main(void)
{
	const TTest *const all[] = { its_rules_are_the_listeners, keys_on_their_way_are_waited_for,
		an_unknown_key_is_looked_for_once_more, a_strangers_text_does_not_fill_the_log,
		unprotected_excuses_only_unsupported_options };

	return claims("bearer", all, rk_countof(all), setup, NULL);
}
