/* guest.c - the client's side of a login between nodes. A refusal is said here, once a second at most: to whom, as
 * whom, and which keys to look at; never a password. */
#include "src/node/auth/auth.h"
#include "src/node/client/guest.h"
#include "src/node/client/remote.h"
#include "src/node/inside.h"
#include "base/mem.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/sasl_authenticate.h"
#include "protocol/gen/sasl_handshake.h"
#include "src/access/authn/jaas.h"

enum { MEMORY = 1 << 22 };

struct node_guest {
	struct node *node;
	struct conf_listener at; /* its name and protocol */
	enum rk_to to;
	struct access_client client;
	struct rk_arena arena; /* until it is in */
	struct node_ticket *ticket; /* GSSAPI's part of it */
	void (*woken)(void *arg);
	void *arg;
	struct kp_sasl_handshake_req hello;
	struct kp_sasl_authenticate_req token;
	int64_t life_ms;
	bool greeted;
	/* For another cluster. The remote may be freed before the guest, but no turn follows then. */
	struct node_remote *remote;
	struct rk_remote_token oauth;
	bool awaits_oauth;
	char *error;
};

static struct node_guest *
create(struct node *n, void (*woken)(void *arg), void *arg)
{
	struct node_guest *g = rk_new(struct node_guest);

	*g = (struct node_guest){ .node = n, .woken = woken, .arg = arg, .oauth = { .woken = woken, .arg = arg } };
	rk_list_init(&g->oauth.waiting);
	rk_arena_init(&g->arena, MEMORY);
	return g;
}

struct node_guest *
node_guest_new(struct node *n, enum rk_to to, void (*woken)(void *arg), void *arg)
{
	struct conf_listener at;

	if (to == RK_TO_KNOCK || !conf_reaches(n->conf, to == RK_TO_CONTROLLER, &at) || !conf_logs_in(&at))
		return NULL;
	struct node_guest *g = create(n, woken, arg);
	g->at = at;
	g->to = to;
	return g;
}

struct node_guest *
node_guest_new_remote(struct node_remote *r, void (*woken)(void *arg), void *arg)
{
	if (!r->sasl)
		return NULL;
	struct node_guest *g = create(r->node, woken, arg);
	g->remote = r;
	return g;
}

const char *
node_guest_error(const struct node_guest *g)
{
	return g == NULL ? NULL : g->error;
}

void
node_guest_free(struct node_guest *g)
{
	if (g != NULL) {
		rk_list_del(&g->oauth.waiting);
		rk_mem_put(g->error);
		node_ticket_free(g->ticket);
		rk_arena_free(&g->arena);
	}
	rk_mem_put(g);
}

int64_t
node_guest_life_ms(const struct node_guest *g)
{
	return g->life_ms;
}

static enum access_turn
give_up(struct node_guest *g, const char *address, struct node_guest_says *s, const char *fmt, ...) rk_format(4, 5);

static enum access_turn
give_up(struct node_guest *g, const char *address, struct node_guest_says *s, const char *fmt, ...)
{
	char why[700];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(why, sizeof why, fmt, ap);
	va_end(ap);
	if (g->remote == NULL) {
		rk_say_limited(&g->node->own_logins, rk_now(g->node->env), RK_ERROR,
		    "This node failed to authenticate to %s (listener %s): %s.", address, g->at.name, why);
	} else if (g->error == NULL) {
		conf_mirror_conceal(&g->remote->written, g->remote->conf, why, sizeof why);
		g->error = rk_mem_str(why, strlen(why));
	}
	s->why = "SASL authentication failed";
	return ACCESS_REFUSED;
}

static struct rk_str
jaas_of(const struct node_guest *g)
{
	return g->remote != NULL ? rk_str_of(conf_mirror_value(g->remote->conf, "sasl.jaas.config"))
	    : node_jaas(g->node->conf, g->at.name, g->client.mechanism);
}

/* As whom, by mechanism: MORE when that is known. */
static enum access_turn
by_password(struct node_guest *g, const char *address, struct node_guest_says *s)
{
	const char *name = access_mechanism_name(g->client.mechanism);
	struct rk_str line = jaas_of(g), flag;

	g->client.token = g->remote != NULL && access_jaas_get(line, "", rk_lit("tokenauth"), &g->arena, &flag)
	    && strcasecmp(flag.at, "true") == 0;
	if (access_jaas_get(line, "", rk_lit("username"), &g->arena, &g->client.user)
	    && access_jaas_get(line, "", rk_lit("password"), &g->arena, &g->client.password))
		return ACCESS_MORE;
	if (g->remote != NULL)
		return give_up(g, address, s, "%s needs username and password in the mirror's sasl.jaas.config", name);
	return give_up(g, address, s, "no credentials are configured. Set username=\"...\" password=\"...\" in "
	    "listener.name.%s.%s.sasl.jaas.config (write the key in lowercase)", g->at.name, name);
}

static enum access_turn
say_ticket(void *arg, struct access_client *c, struct rk_str heard, struct rk_str *say)
{
	struct node_guest *g = arg;
	const struct rk_gss_said *s;

	enum access_turn t = node_ticket_turn(g->ticket, heard, &s);
	if (t == ACCESS_WAIT)
		return t;
	*say = rk_arena_str(&g->arena, s->say);
	c->why = s->why;
	return t;
}

/* address: host:port, [host]:port for an IPv6 one. */
static enum access_turn
by_ticket(struct node_guest *g, const char *address, struct node_guest_says *s)
{
	size_t v6 = address[0] == '[', len = (size_t)(strrchr(address, ':') - address);
	struct rk_str host = rk_arena_str(&g->arena, (struct rk_str){ address + v6, (int32_t)(len - 2 * v6) });
	const char *why;

	node_ticket_free(g->ticket);
	g->ticket = g->remote != NULL ? node_ticket_new_remote(g->node, g->remote->conf, host.at, g->woken, g->arg, &why)
	    : node_ticket_new(g->node, g->at.name, host.at, g->woken, g->arg, &why);
	g->client.user = rk_lit("its Kerberos principal");
	g->client.password = rk_lit("");
	g->client.ticket = say_ticket;
	g->client.arg = g;
	return g->ticket != NULL ? ACCESS_MORE : give_up(g, address, s, "%s", why);
}

static enum access_turn
by_token(struct node_guest *g, const char *address, struct node_guest_says *s)
{
	struct node_tokens *t = g->node->tokens;
	struct access_client *a = &g->client;
	const char *why = "the token has not been retrieved yet";
	struct rk_str user = rk_lit(""), token = RK_STR_NULL;

	if (g->remote == NULL && t != NULL) {
		token = t->own(t, g->to == RK_TO_CONTROLLER, &user, &why);
	} else if (g->remote != NULL && g->remote->host != NULL) {
		g->awaits_oauth = !g->node->env->world->remote->token(g->remote->host, &g->oauth);
		if (g->awaits_oauth)
			return ACCESS_WAIT;
		token = rk_str_of(g->oauth.text);
		why = g->oauth.why;
	}
	if (token.len < 0)
		return give_up(g, address, s, "no OAUTHBEARER token: %s", why);
	a->user = rk_arena_str(&g->arena, user);
	a->password = rk_arena_str(&g->arena, token);
	a->extensions = access_jaas_all(jaas_of(g), "extension_", &g->arena);
	return g->arena.over ? give_up(g, address, s, "the OAUTHBEARER token is too long") : ACCESS_MORE;
}

/* Everything is read anew each time, for it may have been changed. */
static enum access_turn
begin(struct node_guest *g, const char *address, struct node_guest_says *s)
{
	const struct conf *c = g->node->conf;
	const char *key = g->to == RK_TO_CONTROLLER ? "sasl.mechanism.controller.protocol"
	    : "sasl.mechanism.inter.broker.protocol";
	const char *name = g->remote != NULL ? conf_mirror_value(&g->remote->written, "sasl.mechanism") : conf_text(c, key);
	enum access_mechanism m;
	uint64_t chance[ACCESS_NONCE / 8];

	if (name == NULL || !access_mechanism_of(rk_str_of(name), &m))
		return give_up(g, address, s, "%s=%s is not a supported SASL mechanism", key, name == NULL ? "" : name);
	rk_arena_free(&g->arena);
	g->client = (struct access_client){ .arena = &g->arena, .mechanism = m };
	if (g->remote != NULL)
		node_remote_reload(g->remote);
	enum access_turn turn =
	    (m == ACCESS_GSSAPI ? by_ticket : m == ACCESS_OAUTHBEARER ? by_token : by_password)(g, address, s);
	if (turn != ACCESS_MORE)
		return turn;
	for (uint32_t i = 0; i < rk_countof(chance); i++)
		chance[i] = rk_chance(g->node->env);
	memcpy(g->client.chance, chance, sizeof g->client.chance);
	kp_defaults(&kp_sasl_handshake_req_d, &g->hello);
	g->hello.mechanism = rk_str_of(access_mechanism_name(m));
	g->greeted = false;
	s->key = KP_SASL_HANDSHAKE;
	s->req = &g->hello;
	return ACCESS_MORE;
}

/* What the other side heard of it, in its own words. */
static enum access_turn
refused(struct node_guest *g, const char *address, struct node_guest_says *s, int16_t code, struct rk_str says)
{
	const char *text = says.len > 0 ? says.at : rk_err_text(rk_err_of_wire(code));
	int len = says.len > 0 ? (int)rk_min(says.len, 200) : (int)strlen(text);

	if (g->remote != NULL && g->client.mechanism == ACCESS_OAUTHBEARER)
		g->node->env->world->remote->token_rejected(g->remote->host);
	if (g->remote != NULL) /* the username is part of a secret config */
		return give_up(g, address, s, "the source rejected the mirror's %s credentials: \"%.*s\"",
		    access_mechanism_name(g->client.mechanism), len, text);
	return give_up(g, address, s, "authentication as %.*s with %s was rejected: \"%.*s\"",
	    (int)rk_min(g->client.user.len, 80), g->client.user.at,
	    access_mechanism_name(g->client.mechanism), len, text);
}

static enum access_turn
handshake_refused(struct node_guest *g, const char *address, struct node_guest_says *s,
    const struct kp_sasl_handshake_res *res)
{
	char enabled[200] = "none";
	size_t n = 0;

	if (g->remote != NULL && res->error_code == rk_err_wire(RK_ILLEGAL_SASL_STATE) && g->life_ms == 0)
		return give_up(g, address, s, "the source's listener does not use SASL; set security.protocol to %s",
		    g->remote->tls ? "SSL" : "PLAINTEXT");
	if (g->remote == NULL || res->error_code != rk_err_wire(RK_UNSUPPORTED_SASL_MECHANISM))
		return refused(g, address, s, res->error_code, RK_STR_NULL);
	for (int32_t i = 0; i < res->mechanisms.len && n < sizeof enabled; i++)
		n += (size_t)snprintf(enabled + n, sizeof enabled - n, "%s%.*s", i > 0 ? ", " : "",
		    (int)rk_max(res->mechanisms.at[i].len, 0), res->mechanisms.at[i].at);
	return give_up(g, address, s, "the source does not enable sasl.mechanism=%s; it enables %s",
	    access_mechanism_name(g->client.mechanism), enabled);
}

static enum access_turn
say_next(struct node_guest *g, struct rk_str heard, const char *address, struct node_guest_says *s)
{
	struct rk_str say = rk_lit("");

	*s = (struct node_guest_says){ .key = KP_SASL_AUTHENTICATE, .req = &g->token };
	enum access_turn turn = access_client_say(&g->client, heard, &say);
	if (turn == ACCESS_REFUSED)
		return give_up(g, address, s, "%s", g->client.why);
	kp_defaults(&kp_sasl_authenticate_req_d, &g->token);
	g->token.auth_bytes = say;
	if (turn != ACCESS_PASSED)
		return turn;
	node_ticket_free(g->ticket);
	g->ticket = NULL;
	rk_arena_free(&g->arena);
	return turn;
}

enum access_turn
node_guest_turn(struct node_guest *g, const void *res, const char *address, struct node_guest_says *s)
{
	struct rk_str heard = RK_STR_NULL;

	if (res == NULL)
		return begin(g, address, s);
	if (!g->greeted) {
		const struct kp_sasl_handshake_res *a = res;
		if (a->error_code != 0)
			return handshake_refused(g, address, s, a);
		g->greeted = true;
	} else {
		const struct kp_sasl_authenticate_res *a = res;
		if (a->error_code != 0)
			return refused(g, address, s, a->error_code, a->error_message);
		heard = a->auth_bytes;
		g->life_ms = a->session_lifetime_ms;
	}
	return say_next(g, heard, address, s);
}

enum access_turn
node_guest_again(struct node_guest *g, const char *address, struct node_guest_says *s)
{
	return g->awaits_oauth ? begin(g, address, s) : say_next(g, RK_STR_NULL, address, s);
}
