/* telemetry.c - see telemetry.h. */
#include "src/api/cluster/telemetry.h"
#include "base/mem.h"
#include "src/access/authn/regex.h"
#include "src/config/config.h"

enum { CLIENT_METRICS = 16 };

bool
api_telemetry_offered(const struct conf *c)
{
	return c != NULL && c->rookery_http_listeners.count > 0 && c->rookery_telemetry_series > 0;
}

static struct access_app *
client_of(struct api_call *c)
{
	if (c->who->client == NULL) {
		c->who->client = rk_new(struct access_app);
		*c->who->client = (struct access_app){ .software = "unknown", .version = "unknown" };
	}
	return c->who->client;
}

void
api_telemetry_software(struct api_call *c, struct rk_str name, struct rk_str version)
{
	if (c->controller)
		return;
	struct access_app *k = client_of(c);
	rk_str_copy(k->software, sizeof k->software, name);
	rk_str_copy(k->version, sizeof k->version, version);
}

static struct rk_str
attribute(struct api_call *c, enum conf_selector which, struct rk_uuid instance)
{
	const char *port = strrchr(c->who->peer, ':');
	char id[RK_UUID_TEXT];
	const struct rk_str is[CONF_SELECTORS] = {
		[CONF_BY_INSTANCE] = rk_arena_str(&c->arena, rk_str_of(rk_uuid_text(instance, id))),
		[CONF_BY_CLIENT_ID] = c->head.client_id,
		[CONF_BY_SOFTWARE] = rk_str_of(client_of(c)->software),
		[CONF_BY_VERSION] = rk_str_of(client_of(c)->version),
		[CONF_BY_ADDRESS] = rk_str_of(c->who->host),
		[CONF_BY_PORT] = rk_str_of(port == NULL ? NULL : port + 1),
	};

	rk_assert(which < CONF_SELECTORS);
	return is[which];
}

static bool
matches(struct api_call *c, const struct conf_subscription *s, struct rk_uuid instance)
{
	bool all = true;

	for (int i = 0; i < CONF_SELECTORS && all; i++) {
		if (s->match[i].len < 0)
			continue;
		struct rk_str why, is = attribute(c, i, instance);
		struct access_regex *r = access_regex_new(s->match[i], &c->arena, &why);
		all = r != NULL && is.len >= 0 && access_regex_whole(r, is) == ACCESS_MATCHES;
		access_regex_free(r);
	}
	return all;
}

static struct rk_str
config(struct api_call *c, struct rk_str of, const char *key)
{
	struct rk_str value;

	if (!meta_config(&c->view, CLIENT_METRICS, of, rk_str_of(key), &value))
		return RK_STR_NULL;
	return rk_arena_str(&c->arena, value);
}

static int
by_text(const void *a, const void *b)
{
	return rk_str_cmp(*(const struct rk_str *)a, *(const struct rk_str *)b);
}

/* Takes the prefixes over, and makes the id. */
static void
settle(struct api_call *c, struct api_wanted *w, struct rk_str *all, uint32_t count, struct rk_uuid instance)
{
	uint64_t hash = rk_hash(instance.id, sizeof instance.id, (uint64_t)w->interval_ms);

	for (uint32_t i = 0; i < count; i++)
		if (rk_str_is(all[i], "*")) {
			all += i;
			count = 1;
		}
	if (count > 0)
		qsort(all, count, sizeof *all, by_text);
	w->prefix = rk_arena_get(&c->arena, count, sizeof *w->prefix);
	for (uint32_t i = 0; i < count && w->prefix != NULL; i++)
		if (i == 0 || !rk_str_eq(all[i], all[i - 1])) {
			w->prefix[w->prefixes++] = all[i];
			hash = rk_hash(all[i].at, (size_t)all[i].len, hash);
		}
	w->id = (int32_t)hash;
}

struct access_app *
api_telemetry_client(struct api_call *c, struct rk_uuid instance, struct api_wanted *w)
{
	struct access_app *k = client_of(c);
	struct rk_str *all = NULL;
	uint32_t count = 0, cap = 0;

	rk_assert(!rk_uuid_zero(instance) && c->view.txn != NULL);
	*w = (struct api_wanted){ .interval_ms = CONF_PUSH_MS };
	for (struct rk_str of = RK_STR_NULL; meta_config_resource_next(&c->view, CLIENT_METRICS, of, &c->arena, &of);) {
		struct conf_subscription s;
		if (!conf_subscription(config(c, of, "metrics"), config(c, of, "interval.ms"), config(c, of, "match"), &c->arena, &s)
		    || !matches(c, &s, instance))
			continue;
		w->interval_ms = (int32_t)rk_min(w->interval_ms, s.interval_ms);
		for (uint32_t i = 0; i < s.prefixes; i++)
			*(struct rk_str *)rk_mem_room((void **)&all, count++, &cap, sizeof *all) = s.prefix[i];
	}
	settle(c, w, all, count, instance);
	rk_mem_put(all);
	if (!rk_uuid_eq(k->instance, instance) || k->subscription != w->id) {
		k->instance = instance;
		k->subscription = w->id;
		k->asked_ms = k->pushed_ms = INT64_MIN;
		k->asked_last = k->misled = k->ended = false;
	}
	return k;
}
