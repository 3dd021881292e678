/* oauth.c - reads and validates Strimzi's OAuth options, and maps them to Kafka's keys. */
#include "src/config/identity/oauth.h"
#include "base/formats/jaas.h"
#include "base/formats/json_path.h"
#include "src/config/jaas.h"

enum kind { TEXT, FLAG, SECONDS, PATH, NAME_CLAIM, ONLY_TRUE, ONLY_FALSE, ONLY_HTTPS, TUNING, UNSUPPORTED };

static const struct option {
	const char *name, *key;
	enum kind kind;
	uint16_t at;
} options[] = {
#define STRIMZI(field, name, kind, key) { "oauth." name, key, kind, offsetof(struct conf_oauth, field) },
#include "src/config/identity/strimzi.tbl"
#undef STRIMZI
};
static const struct {
	const char *key, *class;
} handlers[] = {
	[CONF_OAUTH_VALIDATOR] = { "sasl.server.callback.handler.class",
	    "io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler" },
	[CONF_OAUTH_LOGIN] = { "sasl.login.callback.handler.class",
	    "io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler" },
};
static const char bearer[] = "OAUTHBEARER";
static const char audience_key[] = "sasl.oauthbearer.expected.audience";
static const char unsupported[] = "is not supported: rookery cannot enforce it; remove it if you can do without it";

bool
conf_oauth_is_strimzi_class(const char *class, const char *mechanism, const char *key)
{
	for (size_t i = 0; i < rk_countof(handlers); i++)
		if (strcmp(key, handlers[i].key) == 0)
			return rk_str_is(rk_str_of(mechanism), bearer) && strcmp(class, handlers[i].class) == 0;
	return strcmp(key, "principal.builder.class") == 0
	    && strcmp(class, "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder") == 0;
}

bool
conf_oauth_flag(const char *option, bool otherwise)
{
	static const char *const words[] = { "false", "true", "no", "yes", "n", "y", "0", "1" };

	for (size_t i = 0; option != NULL && i < rk_countof(words); i++)
		if (strcasecmp(option, words[i]) == 0)
			return i % 2 == 1;
	return otherwise;
}

static const char *
get(const struct conf_oauth *o, const struct option *p)
{
	return *(const char *const *)(const void *)((const char *)o + p->at);
}

static void
set(struct conf_oauth *o, const struct option *p, const char *value)
{
	*(const char **)(void *)((char *)o + p->at) = value;
}

static void
fail(struct conf_oauth *o, const char *name, const char *why, struct rk_arena *a)
{
	if (!o->fatal && name != NULL)
		o->fault = rk_arena_print(a, "%.100s %s", name, why).at;
	o->fatal = true;
}

static void
fail_unsupported(struct conf_oauth *o, const char *name, const char *why, struct rk_arena *a)
{
	if (o->fault != NULL)
		return;
	fail(o, name, why, a);
	o->fatal = !o->conf->rookery_unprotected;
}

/* --- sources */

static void
read_jaas(struct conf_oauth *o, struct rk_arena *a)
{
	struct rk_str module = conf_jaas_module(o->conf, o->listener->name, bearer);
	struct rk_jaas j;

	if (module.len <= 0)
		return;
	rk_jaas_begin(&j, module, RK_JAAS_LENIENT);
	for (enum rk_jaas_event e; (e = rk_jaas_next(&j)) != RK_JAAS_END;) {
		size_t i = 0;
		if (e == RK_JAAS_ERROR) {
			fail(o, "sasl.jaas.config", "has a syntax error", a);
			return;
		}
		if (e != RK_JAAS_OPTION || !rk_jaas_is(&j.name, "oauth.", RK_STR_NULL))
			continue;
		struct rk_str name = rk_jaas_text(&j.name, a);
		while (i < rk_countof(options) && !rk_str_is(name, options[i].name))
			i++;
		if (i < rk_countof(options))
			set(o, &options[i], rk_jaas_text(&j.value, a).at);
		else
			fail_unsupported(o, name.at, "is not supported: check its spelling, or remove it", a);
	}
}

static struct rk_str
from_environment(const struct conf_world *w, const char *name)
{
	char upper[64];

	if (w == NULL || w->variable == NULL)
		return RK_STR_NULL;
	for (char *p = rk_str_copy(upper, sizeof upper, rk_str_of(name)); *p != 0; p++)
		*p = (char)(*p == '.' ? '_' : *p - 'a' + 'A');
	struct rk_str value = conf_java_property(w->variable(w->arg, "KAFKA_OPTS"), name);
	if (value.len < 0)
		value = rk_str_of(w->variable(w->arg, upper));
	return value.len >= 0 ? value : rk_str_of(w->variable(w->arg, name));
}

/* --- validation */

static const char *
path_fault(const char *value)
{
	struct rk_json_path path;

	return rk_json_path_parse(rk_str_of(value), &path) ? NULL : "is not supported in this form: " RK_JSON_PATH_HELP;
}

static const char *
value_fault(const struct conf_oauth *o, enum kind kind, const char *value)
{
	int64_t n;

	switch (kind) {
	case FLAG:
		return conf_oauth_flag(value, true) == conf_oauth_flag(value, false) ? NULL : "must be true or false";
	case SECONDS:
		return rk_str_int(rk_str_of(value), &n) && n > 0 && n <= INT32_MAX ? NULL : "must be a positive integer";
	case PATH:
		return path_fault(value);
	case NAME_CLAIM:
		return value[0] == 0 || value[0] == '[' || conf_oauth_flag(o->force_path, false) ? path_fault(value) : NULL;
	case ONLY_TRUE:
		return conf_oauth_flag(value, false) ? NULL : "is supported only with the value true";
	case ONLY_FALSE:
		return !conf_oauth_flag(value, true) ? NULL : "is supported only with the value false";
	case ONLY_HTTPS:
		return strcasecmp(value, "https") == 0 ? NULL : "is supported only with the value https";
	case UNSUPPORTED:
		return unsupported;
	default:
		return NULL;
	}
}

static bool
is_empty(const char *value)
{
	return value == NULL || value[0] == 0;
}

static void
check_validator(struct conf_oauth *o, struct rk_arena *a)
{
	if (is_empty(conf_oauth_value(o, "sasl.oauthbearer.jwks.endpoint.url")))
		fail(o, "oauth.jwks.endpoint.uri", "is not set: set it to the URL of the issuer's signing keys", a);
	if (is_empty(conf_oauth_value(o, "sasl.oauthbearer.expected.issuer")) && conf_oauth_flag(o->check_issuer, true))
		fail(o, "oauth.valid.issuer.uri", "is not set: set it, or set oauth.check.issuer=false", a);
	if (conf_oauth_flag(o->check_audience, false) && (is_empty(conf_oauth_value(o, audience_key))
	    || (o->client_id != NULL && strchr(o->client_id, ',') != NULL)))
		fail(o, "oauth.check.audience", "needs an oauth.client.id without commas, or sasl.oauthbearer.expected.audience", a);
	if (o->username_claim == NULL && (o->username_prefix != NULL || o->fallback_claim != NULL))
		fail(o, "oauth.username.claim", "must be set if a prefix or a fallback claim is set", a);
	if (o->fallback_claim == NULL && o->fallback_prefix != NULL)
		fail(o, "oauth.fallback.username.prefix", "needs oauth.fallback.username.claim", a);
	if (o->check_type != NULL && o->skip_type_check != NULL)
		fail(o, "oauth.validation.skip.type.check", "conflicts with oauth.check.access.token.type: remove it", a);
	if (strtoll(o->jwks_expiry, NULL, 10) <= strtoll(o->jwks_refresh, NULL, 10))
		fail(o, "oauth.jwks.expiry.seconds", "must be greater than oauth.jwks.refresh.seconds", a);
}

static void
read_strimzi(struct conf_oauth *o, struct rk_arena *a)
{
	o->jwks_refresh = "300";
	o->jwks_expiry = "360";
	read_jaas(o, a);
	for (const struct option *p = options; p < options + rk_countof(options); p++) {
		struct rk_str value = from_environment(o->conf->world, p->name);
		if (value.len >= 0)
			set(o, p, rk_arena_str(a, value).at);
	}
	for (const struct option *p = options; p < options + rk_countof(options); p++) {
		const char *value = get(o, p), *why = value == NULL ? NULL : value_fault(o, p->kind, value);
		if (why != NULL && (p->kind == UNSUPPORTED || p->kind == ONLY_TRUE || p->kind == ONLY_FALSE || p->kind == ONLY_HTTPS))
			fail_unsupported(o, p->name, why, a);
		else if (why != NULL)
			fail(o, p->name, why, a);
		if (value != NULL && p->kind == SECONDS)
			set(o, p, why != NULL ? NULL : rk_arena_print(a, "%s000", value).at);
	}
}

void
conf_oauth_read(struct conf_oauth *o, const struct conf *c, const struct conf_listener *l, enum conf_oauth_role role,
    struct rk_arena *a)
{
	const char *class = conf_listener_own(c, l->name, bearer, handlers[role].key);

	*o = (struct conf_oauth){ .conf = c, .listener = l, .strimzi = rk_str_is(rk_str_of(class), handlers[role].class) };
	if (o->strimzi)
		read_strimzi(o, a);
	if (role == CONF_OAUTH_VALIDATOR && !o->fatal && !a->over) {
		const char *claim = conf_oauth_value(o, CONF_GROUPS_CLAIM), *why = is_empty(claim) ? NULL : path_fault(claim);
		if (why != NULL)
			fail(o, CONF_GROUPS_CLAIM, why, a);
		if (o->strimzi)
			check_validator(o, a);
	}
	if (a->over)
		o->fault = "the OAuth options are too long";
	o->fatal |= a->over;
}

const char *
conf_oauth_new_fault(const struct conf *c, const struct conf *changed, struct rk_arena *a)
{
	struct conf_oauth before, after;

	for (uint32_t i = 0; i < c->listener_count; i++) {
		conf_oauth_read(&before, c, &c->listener[i], CONF_OAUTH_VALIDATOR, a);
		conf_oauth_read(&after, changed, &c->listener[i], CONF_OAUTH_VALIDATOR, a);
		if (!before.fatal && after.fatal)
			return after.fault;
	}
	return NULL;
}

const char *
conf_oauth_value(const struct conf_oauth *o, const char *key)
{
	if (o->strimzi) {
		for (const struct option *p = options; p < options + rk_countof(options); p++)
			if (p->key != NULL && get(o, p) != NULL && strcmp(p->key, key) == 0)
				return get(o, p);
		if (strcmp(key, audience_key) == 0 && conf_oauth_flag(o->check_audience, false) && !is_empty(o->client_id))
			return o->client_id;
		/* check_validator has Strimzi's own rules for a missing audience or issuer. */
		if (strcmp(key, "sasl.oauthbearer.allow.unverified.audience") == 0
		    || strcmp(key, "sasl.oauthbearer.allow.unverified.issuer") == 0)
			return "true";
		if (strcmp(key, "sasl.oauthbearer.clock.skew.seconds") == 0)
			return "0";
	}
	return conf_listener_value(o->conf, o->listener, bearer, key);
}
