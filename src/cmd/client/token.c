/* token.c - one token for all connections with the same settings, had anew when it is about to end. */
#include <pthread.h>
#include "src/cmd/client/jaas.h"
#include "src/cmd/client/token.h"
#include "src/cmd/perf.h"

enum { SOON_MS = 30000 };

/* The token of one identity. librdkafka and the Connect worker ask from several threads. */
struct cached {
	struct cached *next;
	char *settings;
	uint32_t users;
	pthread_mutex_t lock; /* guards the token, so a slow issuer delays no other identity */
	struct host_token token;
};

static pthread_mutex_t cache_lock = PTHREAD_MUTEX_INITIALIZER; /* guards the list and the counts of users */
static struct cached *cache;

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

/* The properties that decide whose token it is, as one text. */
static const char *
identity(const struct cmd_props *p, struct rk_arena *a)
{
	const char *text = "";

	for (uint32_t i = 0; i < p->count && text != NULL; i++)
		if (strncmp(p->at[i].key, "sasl.", 5) == 0 || strncmp(p->at[i].key, "ssl.key", 7) == 0)
			text = rk_arena_print(a, "%s%s=%zu:%s", text, p->at[i].key, strlen(p->at[i].value), p->at[i].value).at;
	return text;
}

/* The caller holds cache_lock. */
static void
remove_expired(void)
{
	for (struct cached **link = &cache, *c; (c = *link) != NULL;) {
		if (c->users > 0 || c->token.ends_ms > cmd_perf_wall_ms()) {
			link = &c->next;
			continue;
		}
		*link = c->next;
		pthread_mutex_destroy(&c->lock);
		host_token_free(&c->token);
		rk_mem_put(c->settings);
		rk_mem_put(c);
	}
}

/* Finds or adds the entry, and locks it. */
static struct cached *
acquire(const char *settings)
{
	pthread_mutex_lock(&cache_lock);
	remove_expired();
	struct cached *c = cache;
	while (c != NULL && strcmp(c->settings, settings) != 0)
		c = c->next;
	if (c == NULL) {
		c = rk_new(struct cached);
		*c = (struct cached){ .next = cache, .settings = rk_mem_str(settings, strlen(settings)) };
		pthread_mutex_init(&c->lock, NULL);
		cache = c;
	}
	c->users++;
	pthread_mutex_unlock(&cache_lock);
	pthread_mutex_lock(&c->lock);
	return c;
}

static void
release(struct cached *c)
{
	pthread_mutex_unlock(&c->lock);
	pthread_mutex_lock(&cache_lock);
	c->users--;
	pthread_mutex_unlock(&cache_lock);
}

static bool
refresh(struct host_token *t, const struct cmd_props *p, struct rk_arena *a, bool *is_outage, char *why,
    size_t why_size)
{
	struct host_token_words words = {p, value, cmd_jaas(p), NULL};
	struct host_fetch f;

	if (t->text != NULL && t->ends_ms > cmd_perf_wall_ms() + SOON_MS)
		return true;
	if (!host_token_plan(&words, a, &f, why, why_size))
		return false;
	if (host_token_get(&f, t, why, why_size))
		return true;
	*is_outage = f.status == 0 || f.status == 408 || f.status == 429 || f.status >= 500;
	return false;
}

const struct host_token *
cmd_token(const struct cmd_props *p, struct rk_arena *to, bool *is_outage, char *why, size_t why_size)
{
	struct host_token *copy = NULL;
	struct rk_arena a;

	*is_outage = false;
	rk_arena_init(&a, 8 << 20);
	const char *settings = identity(p, &a);
	snprintf(why, why_size, "%s", settings == NULL ? "the SASL settings are too long" : "out of memory");
	if (settings != NULL) {
		struct cached *c = acquire(settings);
		struct host_token *t = &c->token;
		if (refresh(t, p, &a, is_outage, why, why_size) && (copy = rk_arena_get(to, 1, sizeof *copy)) != NULL)
			*copy = (struct host_token){ (char *)rk_arena_str(to, rk_str_of(t->text)).at,
				(char *)rk_arena_str(to, rk_str_of(t->user)).at, t->made_ms, t->ends_ms };
		release(c);
	}
	rk_arena_free(&a);
	return to->over ? NULL : copy;
}

static void
wanted(rd_kafka_t *rk, const char *config, void *opaque)
{
	const struct cmd_rd_state *s = opaque;
	const struct cmd_rd *library = cmd_rd(s->a);
	struct rk_arena a;
	char why[600];
	bool is_outage;

	(void)config;
	rk_arena_init(&a, 8 << 20);
	const struct host_token *t = cmd_token(s->props, &a, &is_outage, why, sizeof why);
	if (t == NULL || library->oauthbearer_set_token(rk, t->text, t->ends_ms, t->user, NULL, 0, why, sizeof why)
		!= RD_KAFKA_RESP_ERR_NO_ERROR)
		library->oauthbearer_set_token_failure(rk, why);
	rk_arena_free(&a);
}

void
cmd_token_lend(const struct cmd_rd *rd, rd_kafka_conf_t *conf, const struct cmd_props *p)
{
	if (!cmd_token_wanted(p))
		return;
	rd->conf_set_oauthbearer_token_refresh_cb(conf, wanted);
	rd->conf_enable_sasl_queue(conf, 1);
}

void
cmd_token_start(const struct cmd_rd *rd, rd_kafka_t *rk, const struct cmd_props *p)
{
	if (cmd_token_wanted(p))
		rd->error_destroy(rd->sasl_background_callbacks_enable(rk));
}
