/* settings.c - see settings.h. */
#include "src/cmd/client/settings.h"
#include "src/cmd/suggest.h"
#include "src/config/config.h"

static const char *const known[] = {
#define RD(name, to, kind, least, words) name,
#include "src/cmd/client/rd.tbl"
#undef RD
    "bootstrap.servers", "group.protocol", "partition.assignment.strategy", "share.acquire.mode", "sasl.jaas.config",
    "sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.credentials.client.secret",
    "sasl.oauthbearer.scope", "sasl.oauthbearer.token.endpoint.url", "ssl.cipher.suites",
    "ssl.endpoint.identification.algorithm", "ssl.key.password", "ssl.keystore.certificate.chain", "ssl.keystore.key",
    "ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.type", "ssl.truststore.certificates",
    "ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.type",
    /* librdkafka's names */
    "sasl.kerberos.keytab", "sasl.kerberos.principal", "sasl.mechanisms", "sasl.oauthbearer.client.id",
    "sasl.oauthbearer.client.secret", "sasl.password", "sasl.username", "ssl.ca.location", "ssl.ca.pem",
    "ssl.certificate.location", "ssl.certificate.pem", "ssl.crl.location", "ssl.key.location", "ssl.key.pem",
};

const char *
cmd_setting_similar(const char *key)
{
	struct cmd_suggestion s = {.word = rk_str_of(key)};

	for (uint32_t i = 0; i < rk_countof(known); i++) {
		if (strcmp(key, known[i]) == 0)
			return NULL;
		cmd_suggest(&s, known[i]);
	}
	return s.best;
}

void
cmd_settings_warn(const struct cmd_props *p)
{
	static bool done;

	if (__atomic_exchange_n(&done, true, __ATOMIC_RELAXED))
		return;
	for (uint32_t i = 0; i < p->count; i++) {
		const char *key = p->at[i].key, *similar = cmd_setting_similar(key);
		/* A server.properties can serve as the client's configs. */
		if (similar != NULL && conf_row_find(CONF_BROKERS, rk_str_of(key)) == NULL)
			fprintf(stderr, "Warning: the unknown client config %s is ignored; did you mean %s?\n", key, similar);
	}
}
