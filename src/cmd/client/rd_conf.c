/* rd_conf.c - puts the properties of Kafka's Java clients into a librdkafka configuration (rd.tbl).
 *
 * A value is checked as Kafka checks it, and refused in its words and with the name it was given under. What Kafka
 * takes and librdkafka does not (a wait of a month) becomes the nearest that it takes. */
#include <openssl/ssl.h>
#include "src/access/authn/jaas.h"
#include "src/cmd/client/jaas.h"
#include "src/cmd/client/rd.h"
#include "src/cmd/client/settings.h"
#include "src/host/tls/keystore.h"
#include "src/host/tls/tls.h"

enum kind { NUMBER, YES, WORDS, TEXT, CLASS, SILENT };

struct row {
	const char *name, *to;
	enum kind kind;
	int64_t least;
	const char *words;
};
static const struct row table[] = {
#define RD(name, to, kind, least, words) {name, to, kind, least, words},
#include "src/cmd/client/rd.tbl"
#undef RD
};

struct job {
	const struct cmd_args *a;
	const struct cmd_rd *rd;
	rd_kafka_conf_t *conf;
	const struct cmd_props *props;
	struct cmd_rd_state *state;
};

static bool
refuse(const char *key, const char *value, const char *fmt, ...)
{
	char reason[600];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(reason, sizeof reason, fmt, ap);
	va_end(ap);
	cmd_say("org.apache.kafka.common.config.ConfigException: Invalid value %s for configuration %s: %s",
	    value, key, reason);
	return false;
}

static bool
is_word(const char *words, const char *value)
{
	size_t len = strlen(value);

	for (const char *p = words; p != NULL; p = strchr(p, ' '), p = p == NULL ? NULL : p + 1)
		if (strncasecmp(p, value, len) == 0 && (p[len] == ',' || p[len] == 0))
			return len > 0;
	return false;
}

static bool
check(const struct row *r, const char *value)
{
	int64_t n;

	if (r->kind == NUMBER && !rk_str_int(rk_str_of(value), &n))
		return refuse(r->name, value, "Not a number of type LONG");
	if (r->kind == NUMBER && n < r->least)
		return refuse(r->name, value, "Value must be at least %" PRId64, r->least);
	if (r->kind == YES && strcasecmp(value, "true") != 0 && strcasecmp(value, "false") != 0)
		return refuse(r->name, value, "Expected value to be either true or false");
	if (r->kind == WORDS && !is_word(r->words, value))
		return refuse(r->name, value, "String must be one of: %s", r->words);
	return true;
}

/* Sets what is called to there and key here. */
static bool
put(const struct job *j, const char *key, const char *to, const char *value)
{
	char why[300], text[40];
	const char *range, *near;
	int64_t n, low, high;
	rd_kafka_conf_res_t r = j->rd->conf_set(j->conf, to, value, why, sizeof why);

	if (r == RD_KAFKA_CONF_UNKNOWN) {
		near = cmd_setting_similar(key);
		cmd_fail(j->a, "the setting %s has no effect in this command%s%s%s", key,
		    near == NULL ? "" : "; did you mean ", near == NULL ? "" : near, near == NULL ? "" : "?");
		return true;
	}
	if (r == RD_KAFKA_CONF_OK)
		return true;
	range = strstr(why, "allowed range ");
	if (range != NULL && rk_str_int(rk_str_of(value), &n)
	    && sscanf(range, "allowed range %" SCNd64 "..%" SCNd64, &low, &high) == 2) {
		snprintf(text, sizeof text, "%" PRId64, n < low ? low : high);
		if (j->rd->conf_set(j->conf, to, text, why, sizeof why) == RD_KAFKA_CONF_OK)
			return true;
	}
	why[strcspn(why, "\n")] = 0;
	return refuse(key, value, "%s", why);
}

/* librdkafka's own properties, if they are given too, take precedence. */
static bool
put_jaas(const struct job *j)
{
	static const char *const options[][2] = {{"username", "sasl.username"}, {"password", "sasl.password"},
	    {"principal", "sasl.kerberos.principal"}, {"keyTab", "sasl.kerberos.keytab"},
	    {"serviceName", "sasl.kerberos.service.name"}};
	struct rk_arena a;
	char why[600];
	bool ok = true;

	if (!cmd_jaas_check(j->props, why, sizeof why)) {
		cmd_fail(j->a, "%s", why);
		return false;
	}
	struct rk_str module = cmd_jaas(j->props), value;
	bool by_password = module.at != NULL && (memmem(module.at, (size_t)module.len, "PlainLoginModule", 16) != NULL
		|| memmem(module.at, (size_t)module.len, "ScramLoginModule", 16) != NULL);
	rk_arena_init(&a, 8 << 20);
	for (uint32_t i = 0; i < rk_countof(options) && ok; i++) {
		if (cmd_props_get(j->props, options[i][1]) != NULL)
			continue;
		if (access_jaas_get(module, "", rk_str_of(options[i][0]), &a, &value))
			ok = put(j, "sasl.jaas.config", options[i][1], value.at);
		else if (i < 2 && by_password) /* the module itself has a secret in it */
			ok = refuse("sasl.jaas.config", "[hidden]", "%s=\"...\" is missing", options[i][0]);
	}
	rk_arena_free(&a);
	return ok;
}

/* Java's names as OpenSSL's, which may be given, too. Those of TLS 1.3 are not for the library to choose. */
static const char *
suites(const char *value, char *to, size_t size)
{
	char name[100];
	size_t n = 0;

	*to = 0;
	for (const char *p = value; *p != 0;) {
		size_t len = strcspn(p, ", :");
		rk_str_copy(name, sizeof name, (struct rk_str){p, (int32_t)len});
		p += len + strspn(p + len, ", :");
		const char *theirs = strncmp(name, "TLS_", 4) != 0 ? name
				     : strstr(name, "_WITH_") == NULL ? "" : OPENSSL_cipher_name(name);
		theirs = *theirs == '(' ? name : theirs; /* "(NONE)": the library will refuse it */
		if (*theirs != 0 && n + strlen(theirs) + 2 < size)
			n += (size_t)sprintf(to + n, "%s%s", n > 0 ? ":" : "", theirs);
	}
	return to;
}

/* What is not only called otherwise. NULL: that is all there is to it; "": it has been dealt with. */
static const char *
reword(const struct job *j, const char *key, const char *value, char *text, size_t size)
{
	int64_t n;

	if (strcmp(key, "buffer.memory") == 0 && rk_str_int(rk_str_of(value), &n)) {
		snprintf(text, size, "%" PRId64, rk_max(n / 1024, 1));
		return text;
	}
	if ((strcmp(key, "send.buffer.bytes") == 0 || strcmp(key, "receive.buffer.bytes") == 0)
	    && strcmp(value, "-1") == 0)
		return "0"; /* the system's */
	if (strcmp(key, "fetch.max.bytes") == 0 && rk_str_int(rk_str_of(value), &n) && n < 1000000)
		return "1000000"; /* not below message.max.bytes, which a consumer does not set */
	if (strcmp(key, "partitioner.ignore.keys") == 0)
		return strcasecmp(value, "true") != 0 || cmd_props_get(j->props, "partitioner") != NULL ? "" : "random";
	if (strncmp(key, "compression.", 12) == 0 && strstr(key + 12, ".level") != NULL) {
		const char *type = cmd_props_get(j->props, "compression.type");
		return type != NULL && strncasecmp(key + 12, type, strlen(type)) == 0 ? NULL : "";
	}
	if (strcmp(key, "group.protocol") == 0 && strcasecmp(value, "classic") == 0)
		return ""; /* an old librdkafka knows no other, and not this name */
	if (strcmp(key, "ssl.endpoint.identification.algorithm") == 0 && *value == 0)
		return "none";
	if (strcmp(key, "ssl.cipher.suites") == 0)
		return suites(value, text, size);
	if (strcmp(key, "auto.offset.reset") == 0 && strcmp(value, "none") == 0)
		return "error";
	if (strcmp(key, "partition.assignment.strategy") == 0)
		return strstr(value, "Cooperative") != NULL  ? "cooperative-sticky"
		       : strstr(value, "RoundRobin") != NULL ? "roundrobin"
		       : strstr(value, "Range") != NULL      ? "range"
							     : value;
	return NULL;
}

static bool
put_one(const struct job *j, const char *key, const char *value)
{
	const struct row *r = table;
	char text[2000];

	while (r < table + rk_countof(table) && strcmp(r->name, key) != 0)
		r++;
	bool known = r < table + rk_countof(table);
	if (strcmp(key, "sasl.jaas.config") == 0 || strncmp(key, "sasl.oauthbearer.", 17) == 0)
		return true; /* put_jaas and token.c read them */
	if (known && !check(r, value))
		return false;
	if (known && r->kind == CLASS && *value != 0)
		cmd_fail(j->a, "the setting %s has no effect: Java classes cannot run here", key);
	if (known && r->to == NULL)
		return true;
	const char *other = reword(j, key, value, text, sizeof text);
	return (other != NULL && *other == 0)
	       || put(j, key, known ? r->to : key, other == NULL ? value : other);
}

/* --- keys and certificates: ssl.* of Java's stores */

static bool
store_wrong(const struct job *j, const char *key, const char *path, const struct host_keystore *s, const char *why)
{
	const char *name = host_keystore_blamed(s, strstr(key, "truststore") != NULL);
	const char *value = name == NULL ? NULL : cmd_props_get(j->props, name);

	cmd_fail(j->a, "%s=%s%s%s%s: %s%s%s%s%s", key, path, s->form == NULL ? "" : " (", s->form == NULL ? "" : s->form,
	    s->form == NULL ? "" : ")", why, name == NULL ? "" : "; see ", name == NULL ? "" : name,
	    value == NULL && name != NULL ? ", which is not set" : "",
	    value != NULL && (*value == '"' || *value == '\'')
	    ? "; note that quotes in a properties file are part of the value" : "");
	return false;
}

/* The library wants files. */
static bool
put_part(const struct job *j, const char *key, const char *to, const struct host_keystore *s, bool private)
{
	char path[40];

	if (!host_keystore_file(s, private, path))
		return store_wrong(j, key, "...", s, "out of memory");
	rk_assert(j->state->store_count < rk_countof(j->state->store_fds));
	j->state->store_fds[j->state->store_count++] = atoi(strrchr(path, '/') + 1);
	return put(j, key, to, path);
}

static bool
trust(const struct job *j, struct cmd_rd_state *state)
{
	const char *weak = cmd_props_get(j->props, HOST_TLS_ALLOW_WEAK);
	const char *path = cmd_props_get(j->props, "ssl.truststore.location");
	const char *text = cmd_props_get(j->props, "ssl.truststore.certificates");
	const char *key = text != NULL ? "ssl.truststore.certificates" : "ssl.truststore.location";
	struct host_keystore s;
	char why[300];

	if (text == NULL && path == NULL) {
		cmd_rd_trust(j->rd, j->conf, state, NULL, false);
		return true;
	}
	if (text != NULL ? !host_truststore_text(&s, text, why, sizeof why)
			 : !host_truststore_read(&s, path, cmd_props_get(j->props, "ssl.truststore.password"), why, sizeof why))
		return store_wrong(j, key, text != NULL ? "..." : path, &s, why);
	if (s.certs > 0)
		cmd_rd_trust(j->rd, j->conf, state, &s, weak != NULL && strcasecmp(weak, "true") == 0);
	bool good = s.certs > 0 ? put_part(j, key, "ssl.ca.location", &s, false)
				: store_wrong(j, key, text != NULL ? "..." : path, &s, s.warning[0]);
	host_keystore_free(&s);
	return good;
}

/* The key and its certificates stand in properties of their own. */
static bool
identity_text(const struct job *j, const char *key, const char *chain)
{
	static const char key_name[] = "ssl.keystore.key", chain_name[] = "ssl.keystore.certificate.chain";
	struct host_keystore s, c = {0};
	char why[300] = "it contains no private key";

	if (!host_keystore_text(&s, key, cmd_props_get(j->props, "ssl.key.password"), why, sizeof why))
		return store_wrong(j, key_name, "...", &s, why);
	bool good = s.key != NULL ? put_part(j, key_name, "ssl.key.location", &s, true)
				  : store_wrong(j, key_name, "...", &s, why);
	if (good)
		good = host_truststore_text(&c, chain, why, sizeof why)
		    ? put_part(j, chain_name, "ssl.certificate.location", &c, false)
		    : store_wrong(j, chain_name, "...", &c, why);
	host_keystore_free(&s);
	host_keystore_free(&c);
	return good;
}

static bool
identity(const struct job *j)
{
	static const char key[] = "ssl.keystore.location";
	const char *path = cmd_props_get(j->props, key);
	const char *key_text = cmd_props_get(j->props, "ssl.keystore.key");
	const char *chain = cmd_props_get(j->props, "ssl.keystore.certificate.chain");
	struct host_keystore s;
	char why[300];

	if (key_text != NULL && chain != NULL)
		return identity_text(j, key_text, chain);
	if (path == NULL)
		return true;
	if (!host_keystore_read(&s, path, cmd_props_get(j->props, "ssl.keystore.password"),
		cmd_props_get(j->props, "ssl.key.password"), why, sizeof why))
		return store_wrong(j, key, path, &s, why);
	bool good = s.key != NULL && s.certs > 0
	    ? put_part(j, key, "ssl.key.location", &s, true) && put_part(j, key, "ssl.certificate.location", &s, false)
	    : store_wrong(j, key, path, &s, s.key != NULL ? "it contains no certificate"
							  : "it contains no private key; it may be a trust store");
	host_keystore_free(&s);
	return good;
}

/* What trust() and identity() read. ssl.key.password without a Java store is librdkafka's own. */
static bool
of_store(const struct cmd_props *p, const char *key)
{
	return strncmp(key, "ssl.truststore.", 15) == 0 || strncmp(key, "ssl.keystore.", 13) == 0
	       || strcmp(key, HOST_TLS_ALLOW_WEAK) == 0
	       || (strcmp(key, "ssl.key.password") == 0 && cmd_props_get(p, "ssl.key.location") == NULL
		   && cmd_props_get(p, "ssl.key.pem") == NULL);
}

/* What librdkafka wants in an order that Kafka does not: the second gives way. */
static bool
in_order(const struct job *j)
{
	static const struct {
		const char *low, *high;
		int64_t low_default, high_default;
	} pair[] = {{"session.timeout.ms", "max.poll.interval.ms", 45000, 300000},
	    {"reconnect.backoff.ms", "reconnect.backoff.max.ms", 100, 10000}};
	bool ok = true;

	for (uint32_t i = 0; i < rk_countof(pair); i++) {
		const char *low = cmd_props_get(j->props, pair[i].low), *high = cmd_props_get(j->props, pair[i].high);
		int64_t n = pair[i].low_default, m = pair[i].high_default;
		char text[24];
		if ((low != NULL && !rk_str_int(rk_str_of(low), &n)) || (high != NULL && !rk_str_int(rk_str_of(high), &m)))
			continue;
		snprintf(text, sizeof text, "%" PRId64, n);
		if (m < n)
			ok = put(j, pair[i].high, pair[i].high, text) && ok;
	}
	return ok;
}

bool
cmd_rd_put(struct cmd_rd_state *state, const struct cmd_rd *rd, rd_kafka_conf_t *conf, const struct cmd_props *props)
{
	const struct cmd_args *a = state->a;
	struct job j = {a, rd, conf, props, state};
	const char *security = cmd_props_get(props, "security.protocol");
	const char *versions = cmd_props_get(props, "ssl.enabled.protocols");
	bool ok = put_jaas(&j);

	for (uint32_t i = 0; ok && i < props->count; i++)
		ok = of_store(props, props->at[i].key) || put_one(&j, props->at[i].key, props->at[i].value);
	ok = ok && in_order(&j);
	if (ok && security != NULL && strcasestr(security, "SSL") != NULL) {
		if (versions != NULL && (strstr(versions, "TLSv1.2") == NULL || strstr(versions, "TLSv1.3") == NULL))
			cmd_fail(a, "ssl.enabled.protocols=%s has no effect in this command: it uses TLSv1.2 and "
			    "TLSv1.3", versions);
		ok = trust(&j, state) && identity(&j);
	}
	return ok;
}

const char *
cmd_rd_java_name(const char *text)
{
	static const char *const stores[][2] = {{"ssl.ca.location", "ssl.truststore.location"},
	    {"ssl.certificate.location", "ssl.keystore.location"}, {"ssl.key.location", "ssl.keystore.location"},
	    {"sasl.username", "sasl.jaas.config"}, {"sasl.password", "sasl.jaas.config"}};

	for (uint32_t i = 0; i < rk_countof(stores); i++)
		if (strstr(text, stores[i][0]) != NULL)
			return stores[i][1];
	for (uint32_t i = 0; i < rk_countof(table); i++)
		if (table[i].to != NULL && strstr(text, table[i].to) != NULL)
			return table[i].name;
	return NULL;
}
