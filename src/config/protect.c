/* protect.c - what a configuration asks for that would protect somebody, and that this release does not do.
 *
 * The rule: wherever Kafka would keep somebody out and this node would not, it must not serve; nor where clients are to
 * log in by what is not known here. TLS, logins by PLAIN, SCRAM, GSSAPI and OAUTHBEARER and Kafka's own authorizer are
 * there; of the plugins that Java loads none is. What Kafka overlooks, too, is no demand: keys of TLS and SASL where
 * every listener is PLAINTEXT, super.users without an authorizer. Quotas keep nobody from the data. */
#include "src/config/guard.h"
#include "src/config/inside.h"
#include "src/config/jaas.h"
#include "src/config/identity/oauth.h"
#include "src/config/network/listeners.h"
#include "src/config/remote/tiering.h"
#include "src/config/identity/user_groups.h"

enum { MOST = 15 * CONF_LISTENERS + 8 };

struct demand {
	uint32_t line; /* of the file; 0: none is to blame */
	struct rk_str says;
};
struct demands {
	struct demand at[MOST];
	uint32_t count;
	const struct conf *c;
	struct rk_arena *a;
};

/* Where the key stands: for the listener's mechanism, for the listener, for all. */
static uint32_t
line_of(const struct conf *c, const char *listener, const char *mechanism, const char *key)
{
	const struct conf_extra *e = listener == NULL ? NULL : conf_extra_of(c, listener, mechanism, key);

	if (e == NULL && listener != NULL)
		e = conf_extra_of(c, listener, NULL, key);
	return e != NULL ? e->line : c->slot[conf_index(conf_row_find(CONF_BROKERS, rk_str_of(key)))].line;
}

static const char *
unless_set(const char *text, const char *key)
{
	return text == conf_row_find(CONF_BROKERS, rk_str_of(key))->def ? ", by default" : "";
}

static void rk_format(5, 6)
add(struct demands *d, const char *listener, const char *mechanism, const char *key, const char *fmt, ...)
{
	char text[700];
	va_list ap;

	rk_assert(d->count < MOST);
	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	d->at[d->count++] = (struct demand){line_of(d->c, listener, mechanism, key), rk_arena_str(d->a, rk_str_of(text))};
}

/* --- classes that Java would load
 *
 * A class is a demand where a running Kafka uses it. Handlers that check logins, and those that get a node's own
 * tokens, count as listener.name.LISTENER.MECHANISM.KEY alone; Kafka passes over the key without these prefixes. Each
 * of the others is the listener's or else everybody's, and never a mechanism's. */

static const char server_handler[] = "sasl.server.callback.handler.class",
		  login_handler[] = "sasl.login.callback.handler.class";

/* Kafka's and Strimzi's classes, whose work is done here. */
static bool
does_the_same(const char *class, const char *mechanism, const char *key)
{
	static const struct {
		const char *key, *mechanism, *name;
	} own[] = {
	    {"principal.builder.class", NULL, ".DefaultKafkaPrincipalBuilder"},
	    {"ssl.engine.factory.class", NULL, ".DefaultSslEngineFactory"},
	    {server_handler, "PLAIN", ".PlainServerCallbackHandler"},
	    {server_handler, "OAUTHBEARER", ".OAuthBearerValidatorCallbackHandler"},
	    {login_handler, "OAUTHBEARER", ".OAuthBearerLoginCallbackHandler"},
	    {"sasl.client.callback.handler.class", NULL, ".SaslClientCallbackHandler"},
	    {"sasl.client.callback.handler.class", NULL, ".OAuthBearerSaslClientCallbackHandler"},
	    {"sasl.oauthbearer.jwt.validator.class", NULL, ".DefaultJwtValidator"},
	    {"sasl.oauthbearer.jwt.validator.class", NULL, ".BrokerJwtValidator"},
	    {"sasl.oauthbearer.jwt.retriever.class", NULL, ".DefaultJwtRetriever"},
	    {"sasl.oauthbearer.jwt.retriever.class", NULL, ".FileJwtRetriever"},
	    {"sasl.oauthbearer.jwt.retriever.class", NULL, ".ClientCredentialsJwtRetriever"},
	};
	const char *name = strrchr(class, '.');
	bool found = false;

	if (name == NULL || strncmp(class, "org.apache.kafka.", 17) != 0)
		return conf_oauth_is_strimzi_class(class, mechanism, key);
	for (size_t i = 0; i < rk_countof(own) && !found; i++)
		found = strcmp(key, own[i].key) == 0 && strcmp(name, own[i].name) == 0
		    && (own[i].mechanism == NULL || strcmp(mechanism, own[i].mechanism) == 0);
	return found;
}

/* mechanism NULL: the key is none of a mechanism's. */
static void
of_class(const struct conf_listener *l, const char *mechanism, const char *key, const char *does, struct demands *d)
{
	const char *class = mechanism != NULL ? conf_listener_own(d->c, l->name, mechanism, key)
	    : conf_listener_value(d->c, l, NULL, key);

	if (class != NULL && class[0] != '\0' && !does_the_same(class, mechanism, key))
		add(d, l->name, mechanism, key, "%s=%s is not supported: rookery cannot load a Java class to %s listener %s",
		    key, class, does,
		    l->name);
}

static void
of_tls(const struct conf_listener *l, struct demands *d)
{
	if (conf_listener_has_tls(l))
		of_class(l, NULL, "ssl.engine.factory.class", "provide TLS for", d);
}

/* --- logins */

#ifdef HAVE_GSSAPI
static const char known[] = "use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI";
#else
static const char known[] =
    "use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER (GSSAPI needs a build with libkrb5-dev)";
#endif

static bool
is_known(struct rk_str mechanism)
{
#ifdef HAVE_GSSAPI
	if (rk_str_is(mechanism, "GSSAPI"))
		return true;
#endif
	return rk_str_is(mechanism, "PLAIN") || rk_str_is(mechanism, "SCRAM-SHA-256") || rk_str_is(mechanism, "SCRAM-SHA-512")
	    || rk_str_is(mechanism, "OAUTHBEARER");
}

static void
of_mechanisms(const struct conf_listener *l, struct demands *d)
{
	static const char key[] = "sasl.enabled.mechanisms";
	const char *text = conf_listener_value(d->c, l, NULL, key);
	struct rk_str rest = rk_str_of(text == NULL ? "" : text), one, strange = RK_STR_NULL;

	while (conf_cut(&rest, ',', &one)) {
		if (one.len > 0 && !is_known(one))
			strange = rk_arena_print(d->a, "%.*s%s%.*s", (int)rk_max(strange.len, 0), strange.at,
			    strange.len > 0 ? ", " : "", one.len, one.at);
	}
	if (strange.len > 0)
		add(d, l->name, NULL, key, "listener %s enables the unsupported SASL mechanism %.*s (%s%s): %s",
		    l->name, (int)rk_min(strange.len, 200), strange.at, key, unless_set(text, key), known);
}

/* False: the settings have a fault, which is now a demand. */
static bool
read_oauth(struct conf_oauth *o, const struct conf_listener *l, enum conf_oauth_role role, struct demands *d)
{
	conf_oauth_read(o, d->c, l, role, d->a);
	if (o->fault != NULL)
		add(d, l->name, "OAUTHBEARER", o->strimzi ? "sasl.jaas.config" : CONF_GROUPS_CLAIM, "listener %s: %s", l->name,
		    o->fault);
	return o->fault == NULL;
}

/* As whom this node comes to others. */
static void
of_own_login(bool controllers, struct demands *d)
{
	const char *key = controllers ? "sasl.mechanism.controller.protocol" : "sasl.mechanism.inter.broker.protocol";
	const char *by = conf_text(d->c, key);
	struct conf_listener to;

	if (!conf_reaches(d->c, controllers, &to))
		return;
	if (to.host == NULL) /* it is no listener of this node */
		of_tls(&to, d);
	if (!conf_logs_in(&to))
		return;
	of_class(&to, NULL, "sasl.client.callback.handler.class", "authenticate this node to", d);
	if (!is_known(rk_str_of(by == NULL ? "" : by)))
		add(d, NULL, NULL, key, "this node would authenticate to %s with the unsupported SASL mechanism %s (%s%s): "
		    "%s",
		    controllers ? "controllers" : "brokers", by == NULL ? "(empty)" : by, key,
		    unless_set(by, key), known);
	else if (strcmp(by, "OAUTHBEARER") == 0 && conf_listener_own(d->c, to.name, by, login_handler) != NULL) {
		(void)read_oauth(&(struct conf_oauth){ 0 }, &to, CONF_OAUTH_LOGIN, d);
		of_class(&to, by, login_handler, "get this node's OAuth tokens for", d);
		of_class(&to, NULL, "sasl.oauthbearer.jwt.retriever.class", "get this node's OAuth tokens for", d);
	}
}

/* What a listener has to say for tokens to count. Kafka would take unsigned ones where the first is missing. */
static void
of_tokens(const struct conf_listener *l, struct demands *d)
{
	static const char by[] = "OAUTHBEARER", url_key[] = "sasl.oauthbearer.jwks.endpoint.url";
	static const struct {
		const char *key, *unless, *what;
	} claim[] = {
	    {"sasl.oauthbearer.expected.audience", "sasl.oauthbearer.allow.unverified.audience", "audience"},
	    {"sasl.oauthbearer.expected.issuer", "sasl.oauthbearer.allow.unverified.issuer", "issuer"},
	};
	struct conf_oauth o;

	if (!conf_listener_lists(d->c, l, "sasl.enabled.mechanisms", by) || !read_oauth(&o, l, CONF_OAUTH_VALIDATOR, d))
		return;
	const char *url = conf_oauth_value(&o, url_key);
	if (url == NULL || (strncasecmp(url, "file:/", 6) != 0 && strncasecmp(url, "http://", 7) != 0
		&& strncasecmp(url, "https://", 8) != 0))
		add(d, l->name, by, url_key, "listener %s enables OAUTHBEARER, but %s is %s: set it to the file:///, http:// "
		    "or https:// URL of the issuer's signing keys, which are needed to verify tokens", l->name, url_key,
		    url == NULL ? "not set" : "not a supported URL");
	for (size_t i = 0; i < rk_countof(claim); i++) {
		const char *text = conf_oauth_value(&o, claim[i].key);
		const char *any = conf_oauth_value(&o, claim[i].unless);
		if ((text == NULL || text[0] == '\0') && (any == NULL || strcasecmp(any, "true") != 0))
			add(d, l->name, by, claim[i].key, "listener %s enables OAUTHBEARER, but %s is not set: set it, or "
			    "accept tokens with any %s by setting %s=true",
			    l->name, claim[i].key, claim[i].what, claim[i].unless);
	}
	if (conf_listener_own(d->c, l->name, by, server_handler) != NULL)
		of_class(l, NULL, "sasl.oauthbearer.jwt.validator.class", "validate OAuth tokens on", d);
}

static void
of_listener(const struct conf_listener *l, struct demands *d)
{
	static const char *const by[] = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "GSSAPI", "OAUTHBEARER"};

	if (conf_listener_undercuts_file(d->c, l))
		add(d, NULL, NULL, "listeners", "listener %s has no authentication, but every broker listener in server.properties "
		    "requires it: remove it from the dynamic config \"listeners\", require authentication on it, or define it "
		    "in server.properties", l->name);
	of_tls(l, d);
	of_class(l, NULL, "principal.builder.class", "build the principals of", d); /* on PLAINTEXT, too */
	if (!conf_logs_in(l))
		return;
	of_mechanisms(l, d);
	of_tokens(l, d);
	for (size_t i = 0; i < rk_countof(by); i++) {
		uint32_t before = d->count;
		if (conf_listener_lists(d->c, l, "sasl.enabled.mechanisms", by[i]))
			of_class(l, by[i], server_handler, "authenticate clients on", d);
		if (d->count > before)
			break; /* one line a listener */
	}
}

#define USE_POLICIES "; write its rules as rookery.policy.NAME.KEY (doc/multi-tenancy.md)"

static void
gather(const struct conf *c, struct demands *d)
{
	static const struct {
		const char *key, *says;
	} plugin[] = {
	    {"authorizer.class.name", "the only supported authorizer is " CONF_AUTHORIZER},
	    {"create.topic.policy.class.name", "rookery cannot load a Java policy that validates new topics" USE_POLICIES},
	    {"alter.config.policy.class.name",
		"rookery cannot load a Java policy that validates config changes" USE_POLICIES},
	};

	d->c = c;
	for (uint32_t i = 0; i < c->listener_count; i++)
		if (!conf_listener_is_closed(&c->listener[i]))
			of_listener(&c->listener[i], d);
	of_own_login(false, d);
	of_own_login(true, d);
	for (size_t i = 0; i < rk_countof(plugin); i++) {
		const char *class = conf_text(c, plugin[i].key);
		if (class != NULL && class[0] != '\0' && (i > 0 || strcmp(class, CONF_AUTHORIZER) != 0))
			add(d, NULL, NULL, plugin[i].key, "%s=%s is not supported: %s", plugin[i].key, class, plugin[i].says);
	}
}

void
conf_protection(const struct conf *c, struct conf_notes *n)
{
	struct demands d = {.a = n->arena};
	char where[512];

	gather(c, &d);
	for (uint32_t i = 0; i < d.count; i++) {
		if (d.at[i].line > 0)
			snprintf(where, sizeof where, "%s:%" PRIu32, n->file, d.at[i].line);
		conf_say(n, c->rookery_unprotected ? RK_WARN : RK_ERROR, d.at[i].line > 0 ? where : n->file, "%.*s",
		    d.at[i].says.len, d.at[i].says.at);
	}
	uint32_t misnamed = conf_misnamed_protection(c, c->rookery_unprotected ? RK_WARN : RK_ERROR, n);
	if (d.count + misnamed > 0 && !c->rookery_unprotected)
		conf_say(n, RK_WARN, n->file, "correct or remove these security settings; to start without the protection "
		    "that they request, set rookery.unprotected=true");
	conf_jaas_check(c, n);
	conf_user_groups_check(c, n);
	for (const struct conf_extra *e = c->extra; e != NULL; e = e->next)
		if (conf_is_tenant_key(rk_str_of(e->name)))
			conf_say(n, RK_WARN, n->file, "%.250s has no effect in a file; define tenants with rookery tenants", e->name);
	if (c->remote_log_storage_system_enable && c->is_broker)
		conf_remote_check(c, n);
}

/* One note for each demand. */
static struct conf_notes
notes_of(const struct conf *c, bool misnamed, struct rk_arena *a)
{
	struct demands d = {.a = a};
	struct conf_notes n = {.arena = a, .file = ""};

	gather(c, &d);
	for (uint32_t i = 0; i < d.count; i++)
		conf_say(&n, RK_ERROR, NULL, "%.*s", (int)rk_max(d.at[i].says.len, 0), d.at[i].says.at);
	if (misnamed)
		(void)conf_misnamed_protection(c, RK_ERROR, &n);
	return n;
}

struct rk_str
conf_new_demand(const struct conf *before, const struct conf *now, bool opens, struct rk_arena *a)
{
	if (now->rookery_unprotected)
		return RK_STR_NULL;
	struct conf_notes old = notes_of(before, !opens, a), all = notes_of(now, true, a);
	for (uint32_t i = 0; i < all.count; i++) {
		uint32_t k = 0;
		while (k < old.count && !rk_str_eq(old.at[k].text, all.at[i].text))
			k++;
		if (k == old.count)
			return all.at[i].text;
	}
	return RK_STR_NULL;
}
