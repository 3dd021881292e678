/* credentials.c - caches the keys of one source. The first request that finds them due renews them, while the others
 * keep using the old ones. After a failed renewal those stay in use too: only the store knows when they are invalid. */
#include <pthread.h>
#include "base/digest.h"
#include "base/mem.h"
#include "src/host/objects/credentials.h"

enum { MARGIN_MS = 15 * 60000, REREAD_MS = 10000, RETRY_MS = 1000, WAIT_MS = 5, ARENA_MAX = 16 << 20 };

struct host_credentials {
	const struct host_key_source *source;
	struct host_key_lookup lookup;
	pthread_mutex_t lock; /* guards the rest */
	struct host_aws_keys keys;
	bool usable;          /* there are keys, and the store has not refused them since they were read */
	bool loading;
	int64_t due_ms, refused_ms;
	char why[RK_OBJECT_WHY]; /* of the latest failed load */
};

struct host_credentials *
host_credentials_new(const struct conf *conf, struct host_client *client, const char *region)
{
	const char *class = conf_rsm(conf, "storage.aws.credentials.provider.class");
	const struct host_key_lookup lookup = { .client = client, .region = region,
		.file = conf_rsm(conf, "storage.aws.credentials.file"), .id = conf_rsm(conf, "storage.aws.access.key.id"),
		.secret = conf_rsm(conf, "storage.aws.secret.access.key"), .token = conf_rsm(conf, "storage.aws.session.token") };
	const struct host_key_source *source = host_key_source(&lookup, class);

	if (source == NULL) {
		rk_say(RK_ERROR, "rsm.config.storage.aws.credentials.provider.class=%s is not supported. Remove it, and use one of "
		    "the credential sources in doc/reference/tiered-storage.md.", class);
		return NULL;
	}
	struct host_credentials *c = rk_new(struct host_credentials);
	c->source = source;
	c->lookup = lookup;
	pthread_mutex_init(&c->lock, NULL);
	return c;
}

void
host_credentials_free(struct host_credentials *c)
{
	pthread_mutex_destroy(&c->lock);
	rk_secret_wipe(&c->keys, sizeof c->keys);
	rk_mem_put(c);
}

const char *
host_credentials_source(const struct host_credentials *c)
{
	return c->source->name;
}

/* Releases the lock while it reads the source. */
static void
renew(struct host_credentials *c, struct host_transfer *t, int64_t wall_ms, struct host_aws_keys *fresh)
{
	struct host_key_lookup lookup = c->lookup;
	struct rk_arena a;

	c->loading = true;
	pthread_mutex_unlock(&c->lock);
	rk_arena_init(&a, ARENA_MAX);
	lookup.wall_ms = wall_ms;
	lookup.transfer = t;
	lookup.arena = &a;
	lookup.keys = fresh;
	fresh->expires_ms = 0;
	t->request->cause = RK_OBJECT_OK;
	bool loaded = c->source->load(&lookup);
	rk_arena_free(&a);
	pthread_mutex_lock(&c->lock);
	c->loading = false;
	if (loaded) {
		int64_t left_ms = fresh->expires_ms - wall_ms;
		c->keys = *fresh;
		c->usable = true;
		c->why[0] = '\0';
		c->due_ms = host_clock_ms() + (left_ms <= 0 ? REREAD_MS : rk_max(left_ms - MARGIN_MS, left_ms / 2));
	} else if (!t->cancelled) {
		strcpy(c->why, t->request->cause != RK_OBJECT_OK ? t->request->why : "the keys are missing or invalid");
		c->due_ms = host_clock_ms() + (c->usable ? REREAD_MS : RETRY_MS);
	}
}

bool
host_credentials_get(struct host_credentials *c, struct host_transfer *t, int64_t wall_ms, struct host_aws_keys *to)
{
	pthread_mutex_lock(&c->lock);
	while (c->loading && !c->usable) {
		pthread_mutex_unlock(&c->lock);
		if (!host_transfer_sleep(t, WAIT_MS))
			return false;
		pthread_mutex_lock(&c->lock);
	}
	if (!c->loading && host_clock_ms() >= c->due_ms)
		renew(c, t, wall_ms, to);
	*to = c->keys;
	/* A refusal may have concerned one permission, so it alone does not end unexpired keys. */
	bool found = c->usable || (to->id[0] != '\0' && (to->expires_ms == 0 || wall_ms < to->expires_ms));
	if (!found)
		host_transfer_fail(t, RK_OBJECT_DENIED, "no credentials from %s: %s", c->source->name, c->why);
	pthread_mutex_unlock(&c->lock);
	return found;
}

void
host_credentials_refused(struct host_credentials *c, const struct host_aws_keys *keys)
{
	int64_t now = host_clock_ms();

	pthread_mutex_lock(&c->lock);
	if (c->usable && now >= c->refused_ms + RETRY_MS && strcmp(keys->id, c->keys.id) == 0) {
		c->usable = false;
		c->due_ms = c->refused_ms = now;
	}
	pthread_mutex_unlock(&c->lock);
}
