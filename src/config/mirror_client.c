/* mirror_client.c - a mirror's connection settings: addresses, security keys and their placeholders. */
#include "base/formats/jaas.h"
#include "src/config/inside.h"
#include "src/config/jaas.h"
#include "src/config/mirror.h"

enum conf_security
conf_mirror_protocol(const struct conf_mirror *m)
{
	const char *name = conf_mirror_value(m, "security.protocol");
	enum conf_security p = CONF_PLAINTEXT;

	while (p < CONF_SASL_SSL && strcasecmp(name, conf_security_name(p)) != 0)
		p++;
	return p;
}

bool
conf_mirror_host_valid(struct rk_str host)
{
	return host.len > 0 && host.len <= CONF_MIRROR_HOST_MAX && rk_str_has_only(host, RK_ALNUM ".-_:%");
}

bool
conf_mirror_next_server(struct rk_str *list, struct rk_str *host, uint16_t *port)
{
	struct rk_str one;
	int64_t n;

	if (!conf_cut(list, ',', &one) || one.len <= 0)
		return false;
	const char *scheme = memmem(one.at, (size_t)one.len, "://", 3), *end = one.at + one.len;
	const char *from = scheme != NULL ? scheme + 3 : one.at, *colon = memrchr(from, ':', (size_t)(end - from));
	if (colon == NULL || !rk_str_int((struct rk_str){ colon + 1, (int32_t)(end - colon - 1) }, &n) || n < 1 || n > 65535)
		return false;
	int bracketed = colon - from >= 2 && from[0] == '[' && colon[-1] == ']';
	*host = (struct rk_str){ from + bracketed, (int32_t)(colon - from) - 2 * bracketed };
	*port = (uint16_t)n;
	return conf_mirror_host_valid(*host);
}

static enum conf_jaas_class
module_of(struct rk_str jaas)
{
	enum conf_jaas_class class = CONF_JAAS_OTHER;
	struct rk_arena a;
	struct rk_jaas j;

	rk_arena_init(&a, 1 << 20);
	rk_jaas_begin(&j, jaas, RK_JAAS_PROPERTY);
	if (rk_jaas_next(&j) == RK_JAAS_MODULE)
		class = conf_jaas_class_of(rk_jaas_text(&j.name, &a));
	rk_arena_free(&a);
	return class;
}

bool
conf_mirror_privileged(struct rk_str key, struct rk_str value)
{
	if (value.len <= 0)
		return false;
	if (conf_has_placeholder(value))
		return true;
	if (rk_str_is(key, "sasl.jaas.config")) { /* options of these modules name keytabs and trust stores */
		enum conf_jaas_class class = module_of(rk_str_trim(value));
		return class == CONF_JAAS_KERBEROS || class == CONF_JAAS_OAUTHBEARER;
	}
	return rk_str_is(key, "ssl.keystore.location") || rk_str_is(key, "ssl.truststore.location")
	    || rk_str_is(key, "sasl.oauthbearer.token.endpoint.url");
}

static bool
is_set(const struct conf_mirror *m, const char *key)
{
	return rk_str_of(conf_mirror_value(m, key)).len > 0;
}

static struct rk_str
jaas_fault(const struct conf_mirror *m, bool resolved, struct rk_arena *a)
{
	const char *mechanism = conf_mirror_value(m, "sasl.mechanism");
	struct rk_str jaas = rk_str_of(conf_mirror_value(m, "sasl.jaas.config"));
	enum conf_jaas_class wanted = conf_jaas_class_for(mechanism);
	char why[300];

	if (wanted == CONF_JAAS_OAUTHBEARER && !is_set(m, "sasl.oauthbearer.token.endpoint.url"))
		return rk_lit("sasl.mechanism=OAUTHBEARER needs sasl.oauthbearer.token.endpoint.url.");
	if (jaas.len <= 0)
		return wanted == CONF_JAAS_OAUTHBEARER ? RK_STR_NULL
		    : rk_lit("security.protocol uses SASL, so sasl.mechanism and sasl.jaas.config must be set.");
	if (!resolved && conf_has_placeholder(jaas))
		return RK_STR_NULL;
	if (!rk_jaas_valid(jaas, why, sizeof why))
		return rk_arena_print(a, "Invalid value for configuration sasl.jaas.config: %s", why);
	enum conf_jaas_class class = module_of(jaas);
	/* Java clients take a username and password from either of the first two modules. */
	if (class != wanted && (class > CONF_JAAS_SCRAM || wanted > CONF_JAAS_SCRAM))
		return rk_arena_print(a, "sasl.mechanism is %s, so sasl.jaas.config must name the login module %s.", mechanism,
		    conf_jaas_class_name(wanted));
	return RK_STR_NULL;
}

static struct rk_str
security_fault(const struct conf_mirror *m, bool resolved, struct rk_arena *a)
{
	static const char *const stores[] = { "ssl.truststore.location", "ssl.truststore.certificates",
		"ssl.keystore.location", "ssl.keystore.key" };
	struct rk_str handler = rk_str_of(conf_mirror_value(m, "sasl.login.callback.handler.class"));
	const char *identification = conf_mirror_value(m, "ssl.endpoint.identification.algorithm");
	enum conf_security protocol = conf_mirror_protocol(m);

	if (handler.len > 0
	    && !rk_str_is(handler, "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler")
	    && !rk_str_is(handler, "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler"))
		return rk_lit("sasl.login.callback.handler.class must be Kafka's OAuthBearerLoginCallbackHandler, because other "
		    "Java classes cannot run here.");
	if (identification[0] != '\0' && strcasecmp(identification, "https") != 0)
		return rk_lit("ssl.endpoint.identification.algorithm must be https or empty.");
	for (size_t i = 0; i < rk_countof(stores) && protocol == CONF_PLAINTEXT; i++)
		if (is_set(m, stores[i]))
			return rk_arena_print(a, "%s is set, but security.protocol is PLAINTEXT. Set it to SSL or SASL_SSL.",
			    stores[i]);
	if (protocol == CONF_SASL_PLAINTEXT || protocol == CONF_SASL_SSL)
		return jaas_fault(m, resolved, a);
	return RK_STR_NULL;
}

struct rk_str
conf_mirror_client_fault(const struct conf_mirror *m, struct rk_arena *a)
{
	struct rk_str rest = m->bootstrap_servers, host;
	uint16_t port;

	if (rest.len == 0)
		return rk_lit("bootstrap.servers is required. Set it to host:port of one or more brokers of the source cluster.");
	for (int i = 1; rest.len > 0; i++)
		if (!conf_mirror_next_server(&rest, &host, &port))
			return rk_arena_print(a, "Invalid value for configuration bootstrap.servers: address %d is not host:port "
			    "with a port from 1 to 65535.", i);
	return security_fault(m, false, a);
}

bool
conf_mirror_resolve(const struct conf *c, const struct conf_mirror *m, struct rk_arena *a, struct conf_mirror *to,
    struct rk_str *why)
{
	struct conf_pair *pairs = rk_arena_get(a, m->pair_count + 1, sizeof *pairs);
	struct conf_providers providers = conf_providers(c);

	*to = *m;
	to->pairs = pairs;
	*why = RK_STR_NULL;
	for (uint32_t i = 0; i < m->pair_count && why->len < 0 && !a->over; i++) {
		struct conf_notes notes = { .arena = a };
		pairs[i] = m->pairs[i];
		if (!conf_has_placeholder(pairs[i].value) || !conf_mirror_key_known(pairs[i].name))
			continue;
		struct rk_str value = conf_provide_all(&providers, pairs[i].value, &notes);
		struct rk_str cause = notes.count > 0 ? notes.at[notes.count - 1].text : rk_lit("out of memory");
		if (value.len >= 0)
			pairs[i].value = rk_arena_str(a, rk_str_trim(value));
		else
			*why = rk_arena_print(a, "%s: %.*s", pairs[i].name.at, (int)rk_max(cause.len, 0), cause.at);
	}
	if (why->len < 0 && !a->over)
		*why = security_fault(to, true, a);
	if (a->over)
		*why = rk_lit("The mirror's configuration is too large after its placeholders are resolved.");
	return why->len < 0;
}
