/* tokens.c - what a node needs for logins by OAUTHBEARER, kept fresh: the keys that sign the tokens of each listener's
 * clients, and its own tokens for brokers and for controllers.
 *
 * Each of them is a thing: it has a time at which it is to be had anew, and a worker gets it: one of a few of their
 * own, for an issuer may be slow, and the others have disks to sync. What failed is tried again with growing pauses,
 * and meanwhile the old one counts as long as it is good. Files are looked at once a minute. A login that names an
 * unknown key brings the next look forward, at most once in EARLY_MS. */
#include <stdatomic.h>
#include "base/formats/escape.h"
#include "base/formats/jwks.h"
#include "src/config/guard.h"
#include "src/host/auth/remote.h"
#include "src/host/auth/token.h"
#include "src/host/listeners.h"
#include "src/node/auth/auth.h"

enum {
	JWKS_MAX = 1 << 20,
	FILE_MS = 60000,
	EARLY_MS = 5000,
	MEMORY = 1 << 20,
	THINGS = CONF_LISTENERS + 2,
	WORKERS = 4,
	REMOVED = CONF_LISTENERS,
};
static const char bearer[] = "OAUTHBEARER";

struct thing {
	struct host_task task;
	struct host_tokens *all;
	struct conf_listener at; /* the name of whose keys of server.properties hold */
	uint32_t listener;       /* its place; REMOVED: it has none any more */
	bool own, controllers;   /* a token of ours; for whom */
	bool busy, early;
	int64_t next_ms, begun_ms, pause_ms;
	/* what a worker has: nobody else touches it while busy */
	struct rk_arena arena;
	struct conf_oauth *oauth; /* in the arena; set by plan */
	struct host_fetch fetch;
	struct rk_jwks *fresh;
	struct host_token token;
	bool good;
	char cause[700];
	/* what counts */
	struct rk_jwks *keys;
	int64_t keys_expire_ms; /* INT64_MAX, except with Strimzi's handler */
	struct host_token mine;
	char why[800];
	bool failed;
};
struct host_tokens {
	struct node_tokens node;
	struct host_world *world;
	struct host_pool pool;
	struct event io; /* a worker has finished */
	atomic_bool stop;
	struct thing thing[THINGS];
	uint32_t count;
};

static const char *
value(const void *arg, const char *key)
{
	const struct thing *t = arg;

	return conf_oauth_value(t->oauth, key);
}

static int64_t
number(const struct thing *t, const char *key, int64_t otherwise)
{
	const char *text = value(t, key);
	int64_t n;

	return text != NULL && rk_str_int(rk_str_of(text), &n) ? n : otherwise;
}

static double
part(const struct thing *t, const char *key, double otherwise)
{
	const char *text = value(t, key);

	return text == NULL ? otherwise : strtod(text, NULL);
}

/* --- on a worker */

static void
get(void *arg)
{
	struct thing *t = arg;
	char why[300];

	if (t->own) {
		t->good = host_token_get(&t->fetch, &t->token, t->cause, sizeof t->cause);
		return;
	}
	char url[RK_URL_SHOWN];
	rk_url_shown(rk_str_of(t->fetch.url), url);
	t->good = host_fetch(&t->fetch);
	if (!t->good) {
		snprintf(t->cause, sizeof t->cause, "%.100s: %s", url, t->fetch.why);
		return;
	}
	t->fresh = rk_jwks_read((struct rk_str){ t->fetch.text, (int32_t)t->fetch.len }, why, sizeof why);
	t->good = t->fresh != NULL;
	if (!t->good)
		snprintf(t->cause, sizeof t->cause, "%.100s is not a JWKS: %s", url, why);
	rk_mem_put(t->fetch.text);
	t->fetch.text = NULL;
}

/* --- in the loop */

/* When our token is to be replaced: as Kafka's clients reckon it. */
static int64_t
renewal_ms(const struct thing *t, int64_t wall_ms)
{
	struct host_world *w = t->all->world;
	int64_t life = rk_max(t->mine.ends_ms - wall_ms, 0);
	int64_t least = number(t, "sasl.login.refresh.min.period.seconds", 60) * 1000;
	int64_t buffer = number(t, "sasl.login.refresh.buffer.seconds", 300) * 1000;
	double jitter = part(t, "sasl.login.refresh.window.jitter", 0.05) * (double)(rk_chance(&w->env) % 1000) / 1000;
	int64_t at = (int64_t)((double)rk_min(life, INT32_MAX * 1000LL)
	    * (part(t, "sasl.login.refresh.window.factor", 0.8) + jitter));

	if (least + buffer < life)
		at = rk_max(rk_min(at, life - buffer), least);
	at = strncasecmp(t->fetch.url, "file:", 5) == 0 ? rk_min(at, FILE_MS) : at;
	return rk_max(at, 1000);
}

static int64_t
refresh_ms(const struct thing *t)
{
	int64_t n = rk_max(number(t, "sasl.oauthbearer.jwks.endpoint.refresh.ms", 3600000), 1000);

	return strncasecmp(t->fetch.url, "file:", 5) == 0 ? rk_min(n, FILE_MS) : n;
}

static const char *
title(const struct thing *t)
{
	return t->own ? "this node's OAuth token for" : "the JWKS for";
}

static void
take(struct thing *t)
{
	if (t->failed)
		rk_say(RK_INFO, "Retrieved %s listener %s after earlier failures.", title(t), t->at.name);
	t->failed = false;
	t->pause_ms = 0;
	if (!t->own) {
		if (rk_jwks_count(t->fresh) == 0 && (t->keys == NULL || rk_jwks_count(t->keys) > 0))
			rk_say(RK_WARN, "The JWKS of listener %s has no RSA, EC or Ed25519 signing key. Every token is rejected "
			    "until the issuer publishes one.", t->at.name);
		rk_jwks_free(t->keys);
		t->keys = t->fresh;
		t->keys_expire_ms = t->oauth->jwks_expiry == NULL ? INT64_MAX
		    : t->all->world->now_ms + strtoll(t->oauth->jwks_expiry, NULL, 10);
		t->fresh = NULL;
		return;
	}
	host_token_free(&t->mine);
	t->mine = t->token;
	t->token = (struct host_token){ 0 };
}

static void
miss(struct thing *t)
{
	int64_t least = number(t, t->own ? "sasl.login.retry.backoff.ms"
					 : "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", 100);
	int64_t most = number(t, t->own ? "sasl.login.retry.backoff.max.ms"
					: "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", 10000);

	conf_conceal(t->all->world->opt.conf, t->cause, sizeof t->cause);
	t->pause_ms = rk_min(rk_max(t->pause_ms * 2, rk_max(least, 10)), rk_max(most, 10));
	if (!t->failed || strcmp(t->why, t->cause) != 0)
		rk_say(RK_ERROR, "Failed to retrieve %s listener %s: %s. Retrying%s.", title(t), t->at.name, t->cause,
		    t->keys != NULL || t->mine.text != NULL ? "; the previous one stays in use" : "");
	t->failed = true;
	rk_str_copy(t->why, sizeof t->why, rk_str_of(t->cause));
}

static void
done(void *arg, enum rk_err err)
{
	struct thing *t = arg;
	struct host_world *w = t->all->world;

	(void)err;
	t->busy = t->early = false;
	if (atomic_load(&t->all->stop))
		return;
	host_look_at_clocks(w);
	if (t->good)
		take(t);
	else
		miss(t);
	t->next_ms = w->now_ms + (!t->good ? t->pause_ms : t->own ? renewal_ms(t, w->wall_ms) : refresh_ms(t));
}

/* Mechanisms may be added while the node runs. */
static bool
wanted(const struct thing *t)
{
	return t->listener != REMOVED
	    && (t->own || conf_listener_lists(t->all->world->opt.conf, &t->at, "sasl.enabled.mechanisms", bearer));
}

/* What is to be asked: read anew each time, into memory that the worker has to itself. */
static bool
plan(struct thing *t)
{
	struct host_token_words words = { .arg = t, .key = value };
	struct host_tokens *all = t->all;

	rk_arena_free(&t->arena);
	words.oauth = t->oauth = rk_arena_get(&t->arena, 1, sizeof *t->oauth);
	rk_assert(t->oauth != NULL); /* the arena is empty */
	conf_oauth_read(t->oauth, all->world->opt.conf, &t->at, t->own ? CONF_OAUTH_LOGIN : CONF_OAUTH_VALIDATOR, &t->arena);
	words.jaas = node_jaas(all->world->opt.conf, t->at.name, ACCESS_OAUTHBEARER);
	if (t->own) {
		if (!host_token_plan(&words, &t->arena, &t->fetch, t->cause, sizeof t->cause))
			return false;
	} else {
		const char *url = value(t, "sasl.oauthbearer.jwks.endpoint.url");
		t->fetch = (struct host_fetch){ .url = rk_arena_str(&t->arena, rk_str_of(url == NULL ? "" : url)).at,
			.most = JWKS_MAX, .limit_ms = 10000 };
		host_token_trust(&words, &t->arena, &t->fetch.trust);
	}
	t->fetch.stop = &all->stop;
	return true;
}

static void
look(struct thing *t)
{
	struct host_world *w = t->all->world;

	t->next_ms = w->now_ms + FILE_MS;
	if (!wanted(t))
		return;
	t->begun_ms = w->now_ms;
	t->good = false;
	if (!plan(t)) {
		miss(t);
		t->next_ms = w->now_ms + t->pause_ms;
		return;
	}
	t->busy = true;
	t->task = (struct host_task){ .fn = get, .done = done, .arg = t };
	rk_list_init(&t->task.link);
	host_pool_give(&t->all->pool, &t->task);
}

void
host_tokens_look(struct host_world *w)
{
	for (uint32_t i = 0; w->tokens != NULL && i < w->tokens->count; i++)
		if (!w->tokens->thing[i].busy && w->now_ms >= w->tokens->thing[i].next_ms)
			look(&w->tokens->thing[i]);
}

int64_t
host_tokens_next_ms(const struct host_world *w)
{
	int64_t at = INT64_MAX;

	for (uint32_t i = 0; w->tokens != NULL && i < w->tokens->count; i++)
		if (!w->tokens->thing[i].busy)
			at = rk_min(at, w->tokens->thing[i].next_ms);
	return at;
}

/* --- for the node */

static struct thing *
keys_of(struct node_tokens *n, uint32_t listener)
{
	struct host_tokens *all = rk_of(n, struct host_tokens, node);

	for (uint32_t i = 0; i < all->count; i++)
		if (!all->thing[i].own && all->thing[i].listener == listener)
			return &all->thing[i];
	return NULL;
}

static const struct rk_jwks *
keys(struct node_tokens *n, uint32_t listener, bool *comes, const char **why)
{
	struct thing *t = keys_of(n, listener);

	if (t != NULL && t->keys != NULL && t->all->world->now_ms >= t->keys_expire_ms) {
		*comes = t->busy && !t->failed;
		*why = "the JWKS could not be refreshed within oauth.jwks.expiry.seconds";
		return NULL;
	}
	if (t != NULL && t->keys == NULL && !t->failed && !t->busy)
		t->next_ms = 0;
	*comes = t != NULL && t->keys == NULL;
	*why = t == NULL ? "this listener has no JWKS to verify tokens (sasl.oauthbearer.jwks.endpoint.url)"
	    : t->failed ? t->why : "the JWKS has not been retrieved yet";
	return t == NULL ? NULL : t->keys;
}

static bool
missed(struct node_tokens *n, uint32_t listener)
{
	struct thing *t = keys_of(n, listener);

	if (t == NULL)
		return false;
	if (!t->busy && !t->early && t->all->world->now_ms - t->begun_ms >= EARLY_MS) {
		t->early = true;
		t->next_ms = 0;
	}
	return t->busy || t->early;
}

static struct rk_str
own(struct node_tokens *n, bool controllers, struct rk_str *user, const char **why)
{
	struct host_tokens *all = rk_of(n, struct host_tokens, node);

	*why = "the token has not been retrieved yet";
	for (uint32_t i = 0; i < all->count; i++) {
		struct thing *t = &all->thing[i];
		if (!t->own || t->controllers != controllers)
			continue;
		*user = rk_str_of(t->mine.user);
		*why = t->failed ? t->why : *why;
		return t->mine.ends_ms > all->world->wall_ms ? rk_str_of(t->mine.text) : RK_STR_NULL;
	}
	return RK_STR_NULL;
}

/* --- the beginning and the end */

static void
clear(struct thing *t)
{
	rk_jwks_free(t->keys);
	rk_jwks_free(t->fresh);
	host_token_free(&t->mine);
	host_token_free(&t->token);
	rk_arena_free(&t->arena);
}

static void
finished(evutil_socket_t fd, short what, void *arg)
{
	struct host_tokens *all = arg;

	(void)fd;
	(void)what;
	host_pool_reap(&all->pool);
}

static bool
has_jwks(const struct conf *c, const struct conf_listener *l)
{
	struct conf_oauth o;
	struct rk_arena a;

	rk_arena_init(&a, MEMORY);
	conf_oauth_read(&o, c, l, CONF_OAUTH_VALIDATOR, &a);
	bool has = conf_oauth_value(&o, "sasl.oauthbearer.jwks.endpoint.url") != NULL;
	rk_arena_free(&a);
	return has;
}

static bool
start(struct host_world *w)
{
	struct host_tokens *all = rk_new(struct host_tokens);

	*all = (struct host_tokens){ .node = { keys, missed, own }, .world = w };
	if (host_pool_start(&all->pool, WORKERS) != RK_OK) {
		rk_mem_put(all);
		return false;
	}
	event_assign(&all->io, w->base, all->pool.wake_fd, EV_READ | EV_ET | EV_PERSIST, finished, all);
	event_add(&all->io, NULL);
	w->tokens = all;
	node_tokens(w->node, &all->node);
	return true;
}

/* NULL: there is no thread or no room, so no token will be good there. */
static struct thing *
add(struct host_world *w, const struct conf_listener *l)
{
	if (w->tokens == NULL && !start(w))
		return NULL;
	struct host_tokens *all = w->tokens;
	struct thing *t = all->thing;
	while (t < all->thing + all->count && (t->listener != REMOVED || t->busy))
		t++;
	if (t == all->thing + THINGS)
		return NULL;
	if (t < all->thing + all->count)
		clear(t);
	else
		all->count++;
	*t = (struct thing){ .all = all, .at = *l };
	rk_arena_init(&t->arena, MEMORY);
	return t;
}

void
host_tokens_follow(struct host_world *w, uint32_t index)
{
	const struct conf_listener *l = &w->opt.conf->listener[index];
	struct thing *t = w->tokens == NULL ? NULL : keys_of(&w->tokens->node, index);

	if (t != NULL)
		t->listener = REMOVED;
	if (!conf_listener_is_closed(l) && conf_logs_in(l) && has_jwks(w->opt.conf, l) && (t = add(w, l)) != NULL)
		t->listener = index;
}

void
host_tokens_open(struct host_world *w)
{
	const struct conf *c = w->opt.conf;
	struct conf_listener to;
	struct thing *t;

	for (uint32_t i = 0; c != NULL && i < c->listener_count; i++)
		host_tokens_follow(w, i);
	for (int controllers = 0; c != NULL && controllers < 2; controllers++) {
		const char *by = conf_text(c, controllers ? "sasl.mechanism.controller.protocol"
							     : "sasl.mechanism.inter.broker.protocol");
		if (!conf_reaches(c, controllers, &to) || !conf_logs_in(&to) || by == NULL || strcmp(by, bearer) != 0
		    || (t = add(w, &to)) == NULL)
			continue;
		t->own = true;
		t->controllers = controllers;
	}
	host_tokens_look(w);
}

void
host_tokens_stop(struct host_world *w)
{
	host_remotes_stop(w);
	if (w->tokens == NULL)
		return;
	atomic_store(&w->tokens->stop, true);
	event_del(&w->tokens->io);
	host_pool_stop(&w->tokens->pool);
}

void
host_tokens_close(struct host_world *w)
{
	for (uint32_t i = 0; w->tokens != NULL && i < w->tokens->count; i++)
		clear(&w->tokens->thing[i]);
	rk_mem_put(w->tokens);
	w->tokens = NULL;
}
