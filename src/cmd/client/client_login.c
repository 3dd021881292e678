/* client_login.c - logins of a command: sasl.mechanism, and who we are in sasl.jaas.config, or in sasl.username and
 * sasl.password. What is said in a login is src/access/authn/sasl.h's. */
#include "protocol/gen/sasl_authenticate.h"
#include "protocol/gen/sasl_handshake.h"
#include "src/access/authn/jaas.h"
#include "src/access/authn/sasl.h"
#include "src/cmd/client/client_in.h"
#include "src/cmd/client/jaas.h"
#include "src/cmd/posix.h"
#include "src/cmd/client/token.h"

bool
cmd_login_word(struct cmd_client *c, const char *name, const char *plain, struct rk_str *value)
{
	const char *own = cmd_props_get(&c->props, plain);

	*value = rk_str_of(own);
	return own != NULL || access_jaas_get(cmd_jaas(&c->props), "", rk_str_of(name), &c->arena, value);
}

static bool
token_of(struct cmd_client *c, struct access_client *a)
{
	char why[600];
	const struct host_token *t = cmd_token(&c->props, &c->arena, &c->issuer_is_down, why, sizeof why);

	if (t == NULL)
		return cmd_client_fail(c, RK_SASL_AUTHENTICATION_FAILED, "cannot get an OAUTHBEARER token: %s", why);
	a->user = rk_str_of(t->user);
	a->password = rk_str_of(t->text);
	a->extensions = access_jaas_all(cmd_jaas(&c->props), "extension_", &c->arena);
	return true;
}

/* As whom, out of the properties; no error shows the line, which has a password in it. */
static bool
login_as(struct cmd_client *c, const struct cmd_link *l, struct access_client *a)
{
	const char *name = cmd_client_prop(c, "sasl.mechanism", "sasl.mechanisms");

	*a = (struct access_client){.arena = &c->arena};
	if (!access_mechanism_of(rk_str_of(name == NULL ? "GSSAPI" : name), &a->mechanism))
		return cmd_client_fail(c, RK_UNSUPPORTED_SASL_MECHANISM,
		    "unsupported sasl.mechanism=%s: use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, GSSAPI or OAUTHBEARER",
		    name);
	if (a->mechanism == ACCESS_GSSAPI)
		return cmd_ticket_as(c, l, a);
	if (a->mechanism == ACCESS_OAUTHBEARER)
		return token_of(c, a);
	if (!cmd_login_word(c, "username", "sasl.username", &a->user)
	    || !cmd_login_word(c, "password", "sasl.password", &a->password))
		return cmd_client_fail(c, RK_INVALID_REQUEST,
		    "SASL credentials are missing: put username=\"...\" and password=\"...\" in sasl.jaas.config, set "
		    "sasl.username and sasl.password, or name a JAAS file with a KafkaClient section in KAFKA_OPTS");
	struct rk_str token;
	a->token = access_jaas_get(cmd_jaas(&c->props), "", rk_lit("tokenauth"), &c->arena, &token)
	    && strcasecmp(token.at, "true") == 0;
	for (uint32_t i = 0; i < ACCESS_NONCE; i += 8) {
		uint64_t chance = rk_chance(cmd_env());
		memcpy(a->chance + i, &chance, 8);
	}
	return true;
}

static bool
unreadable(struct cmd_client *c, const struct cmd_link *l)
{
	return cmd_client_fail(c, RK_NETWORK_EXCEPTION, "%s sent a malformed SASL response", l->name);
}

/* A node never says which of the two it was, and a user who misspelt one wants to know that. */
static bool
say_refused(struct cmd_client *c, const struct cmd_link *l, const struct access_client *a, int16_t code,
    struct rk_str says)
{
	enum rk_err e = rk_err_of_wire(code);

	if (a->mechanism == ACCESS_OAUTHBEARER)
		return cmd_client_fail(c, e, "authentication failed at %s: the token of %.*s was rejected (the "
		    "broker's log has the reason): %s", l->name, a->user.len, a->user.at,
		    cmd_client_says(c, code, says));
	return cmd_client_fail(c, e,
	    "authentication failed at %s for %s %.*s: %s%s", l->name, a->token ? "delegation token" : "user",
	    a->user.len, a->user.at, e != RK_SASL_AUTHENTICATION_FAILED || a->mechanism == ACCESS_GSSAPI ? ""
	    : a->token ? "the token has expired or does not exist, or its HMAC is wrong; broker message: "
	    : "wrong password, or no such user with this mechanism; broker message: ",
	    cmd_client_says(c, code, says));
}

/* One message there, and what comes back. */
static bool
one_token(struct cmd_client *c, struct cmd_link *l, const struct access_client *a, struct rk_str say,
    struct rk_str *heard)
{
	const struct kp_api *api = kp_api(KP_SASL_AUTHENTICATE);
	struct kp_sasl_authenticate_req req = {say};
	struct kp_sasl_authenticate_res res;
	int16_t version = rk_min(api->stable_max, l->max[KP_SASL_AUTHENTICATE]);
	struct rk_str body;

	if (version < 0)
		return cmd_client_fail(c, RK_UNSUPPORTED_VERSION, "%s does not support SaslAuthenticate", l->name);
	if (!cmd_link_exchange(c, l, api, version, &req, &body))
		return false;
	if (kp_read(api->res, version, body.at, (size_t)body.len, &c->arena, &res, NULL) != RK_OK)
		return unreadable(c, l);
	*heard = res.auth_bytes;
	l->renew_ms = res.session_lifetime_ms <= 0 ? 0 : cmd_now_ms() + res.session_lifetime_ms / 10 * 8;
	return res.error_code == 0 || say_refused(c, l, a, res.error_code, res.error_message);
}

/* The node does not log in by this mechanism, or nobody at all. */
static bool
say_no_mechanism(struct cmd_client *c, const struct cmd_link *l, const struct access_client *a,
    const struct kp_sasl_handshake_res *res)
{
	const char *name = access_mechanism_name(a->mechanism);
	char list[200] = "";
	size_t n = 0;

	for (int32_t i = 0; i < res->mechanisms.len; i++) {
		struct rk_str m = res->mechanisms.at[i];
		if (n + (size_t)m.len + 3 < sizeof list)
			n += (size_t)sprintf(list + n, "%s%.*s", n > 0 ? ", " : "", m.len, m.at);
	}
	if (res->error_code == rk_err_wire(RK_UNSUPPORTED_SASL_MECHANISM))
		return cmd_client_fail(c, RK_UNSUPPORTED_SASL_MECHANISM,
		    "authentication failed at %s: sasl.mechanism=%s is not enabled on this listener%s%s",
		    l->name, name, n == 0 ? "" : "; enabled mechanisms: ", list);
	if (res->error_code == rk_err_wire(RK_ILLEGAL_SASL_STATE))
		return cmd_client_fail(c, RK_ILLEGAL_SASL_STATE,
		    "authentication failed at %s: the listener does not use SASL; set security.protocol=%s", l->name,
		    c->tls == NULL ? "PLAINTEXT" : "SSL");
	return say_refused(c, l, a, res->error_code, RK_STR_NULL);
}

static bool
log_in_as(struct cmd_client *c, struct cmd_link *l, struct access_client *a)
{
	const struct kp_api *api = kp_api(KP_SASL_HANDSHAKE);
	struct kp_sasl_handshake_req req;
	struct kp_sasl_handshake_res res;
	struct rk_str heard = RK_STR_NULL, say, body;
	enum access_turn turn;

	req.mechanism = rk_str_of(access_mechanism_name(a->mechanism));
	if (!cmd_link_exchange(c, l, api, 1, &req, &body))
		return false;
	if (kp_read(api->res, 1, body.at, (size_t)body.len, &c->arena, &res, NULL) != RK_OK)
		return unreadable(c, l);
	if (res.error_code != 0)
		return say_no_mechanism(c, l, a, &res);
	while ((turn = access_client_say(a, heard, &say)) == ACCESS_MORE)
		if (!one_token(c, l, a, say, &heard))
			return false;
	return turn == ACCESS_PASSED
	    || cmd_client_fail(c, RK_SASL_AUTHENTICATION_FAILED, "authentication failed at %s: %s", l->name, a->why);
}

bool
cmd_link_log_in(struct cmd_client *c, struct cmd_link *l)
{
	struct access_client a;
	bool good = login_as(c, l, &a) && log_in_as(c, l, &a);

	cmd_ticket_end(&a);
	return good;
}
