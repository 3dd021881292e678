/* token.c - one token for all connections of a program, had anew when it is about to end. */
#include <pthread.h>
#include "src/cmd/client/jaas.h"
#include "src/cmd/client/token.h"

enum { SOON_MS = 30000 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* librdkafka asks from a thread of its own */
static struct host_token last;
static const struct cmd_props *lent;
static const struct cmd_rd *library;

/* A property by Java's name, or by librdkafka's. */
static const char *
value(const void *props, const char *key)
{
	static const char *const other[][2] = {
	    {"sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"},
	    {"sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret"},
	};
	const char *text = cmd_props_get(props, key);

	for (size_t i = 0; text == NULL && i < rk_countof(other); i++)
		if (strcmp(key, other[i][0]) == 0)
			return cmd_props_get(props, other[i][1]);
	return text;
}

bool
cmd_token_wanted(const struct cmd_props *p)
{
	const char *protocol = cmd_props_get(p, "security.protocol"), *by = cmd_props_get(p, "sasl.mechanism");

	by = by != NULL ? by : cmd_props_get(p, "sasl.mechanisms");
	return protocol != NULL && strncasecmp(protocol, "SASL_", 5) == 0 && by != NULL && strcmp(by, "OAUTHBEARER") == 0;
}

static int64_t
wall_ms(void)
{
	struct timespec t;

	clock_gettime(CLOCK_REALTIME, &t);
	return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

const struct host_token *
cmd_token(const struct cmd_props *p, char *why, size_t why_size)
{
	struct host_token_words words = {p, value, cmd_jaas(p), NULL};
	struct host_fetch f;
	struct rk_arena a;

	if (last.text != NULL && last.ends_ms > wall_ms() + SOON_MS)
		return &last;
	rk_arena_init(&a, 1 << 20);
	bool good = host_token_plan(&words, &a, &f, why, why_size) && host_token_get(&f, &last, why, why_size);
	rk_arena_free(&a);
	return good ? &last : NULL;
}

static void
wanted(rd_kafka_t *rk, const char *config, void *opaque)
{
	char why[600];

	(void)config;
	(void)opaque;
	pthread_mutex_lock(&lock);
	const struct host_token *t = cmd_token(lent, why, sizeof why);
	if (t == NULL || library->oauthbearer_set_token(rk, t->text, t->ends_ms, t->user, NULL, 0, why, sizeof why)
		!= RD_KAFKA_RESP_ERR_NO_ERROR)
		library->oauthbearer_set_token_failure(rk, why);
	pthread_mutex_unlock(&lock);
}

void
cmd_token_lend(const struct cmd_rd *rd, rd_kafka_conf_t *conf, const struct cmd_props *p)
{
	if (!cmd_token_wanted(p))
		return;
	lent = p;
	library = rd;
	rd->conf_set_oauthbearer_token_refresh_cb(conf, wanted);
	rd->conf_enable_sasl_queue(conf, 1);
}

void
cmd_token_start(const struct cmd_rd *rd, rd_kafka_t *rk)
{
	if (lent != NULL)
		rd->error_destroy(rd->sasl_background_callbacks_enable(rk));
}
