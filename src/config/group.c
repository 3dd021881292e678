/* group.c - groups and client-metrics subscriptions. */
#include "src/config/inside.h"
#include "src/config/topic.h"

static bool
set(const struct conf_row *r, struct conf_group *g, struct rk_str text, struct rk_arena *a,
    struct rk_str *why)
{
	void *field = (char *)g + r->at;
	struct conf_value v;
	/* A text, and not one of the rule's words. */
	bool free_text = r->type == CONF_LIST || r->valid[0] == '\0' || strstr(r->valid, "by_duration") != NULL;

	if (!conf_value_parse(r, text, a, &v, why))
		return false;
	if (r->type == CONF_BOOLEAN)
		*(bool *)field = v.n != 0;
	else if (r->type == CONF_INT)
		*(int32_t *)field = (int32_t)v.n;
	else if (r->type == CONF_LONG)
		*(int64_t *)field = v.n;
	else if (free_text)
		*(struct rk_str *)field = v.s;
	else
		*(uint8_t *)field = (uint8_t)v.n;
	return true;
}

void
conf_group_defaults(const struct conf *c, struct conf_group *g)
{
	struct rk_arena a;
	struct rk_str why;
	uint32_t n;
	int8_t source;
	const struct conf_row *r = conf_rows(CONF_GROUPS, &n);

	memset(g, 0, sizeof *g);
	rk_arena_init(&a, 1 << 20);
	for (uint32_t i = 0; i < n; i++) {
		const char *text =
		    r[i].synonym == NULL
			? r[i].def
			: conf_effective(c,
			    conf_index(conf_row_find(CONF_BROKERS, rk_str_of(r[i].synonym))),
			    &source);
		if (!set(&r[i], g, rk_str_of(text), &a, &why))
			rk_assert(set(&r[i], g, rk_str_of(r[i].def), &a, &why));
	}
	rk_arena_free(&a);
}

const struct conf_group *
conf_cached_group(const struct conf *c, struct conf_defaults_cache *cache)
{
	if (cache->group_stamp != (uint64_t)c->changes + 1)
		conf_group_defaults(c, &cache->group);
	cache->group_stamp = (uint64_t)c->changes + 1;
	return &cache->group;
}

enum rk_err
conf_group_apply(
    const struct conf *c, struct conf_group *g, struct rk_str name, struct rk_str value)
{
	const struct conf_row *r = conf_row_find(CONF_GROUPS, name);
	struct rk_arena a;
	struct rk_str why;

	if (r == NULL || value.len < 0)
		return RK_INVALID_CONFIG;
	rk_arena_init(&a, 1 << 20);
	bool fine = set(r, g, value, &a, &why);
	rk_arena_free(&a);
	conf_group_clamp(c, g);
	return fine ? RK_OK : RK_INVALID_CONFIG;
}

/* What names something else: Kafka's own words. */
static bool
names_fit(const struct conf *c, const struct conf_pair *p, struct rk_arena *a, struct rk_str *why)
{
	struct rk_str v = rk_str_trim(p->value);

	if (rk_str_is(p->name, "errors.deadletterqueue.topic.name") && v.len >= 2 && memcmp(v.at, "__", 2) == 0)
		*why = rk_lit("errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'");
	if (rk_str_is(p->name, "streams.assignor.name")) {
		struct rk_str all = rk_lit("");
		for (uint32_t i = 0; i < c->group_streams_assignors.count; i++) {
			const char *one = c->group_streams_assignors.at[i];
			if (rk_str_is(v, one))
				return true;
			all = rk_arena_print(a, "%.*s%s%s", all.len, all.at, i > 0 ? ", " : "", one);
		}
		*why = rk_arena_print(a, "streams.assignor.name '%.*s' is not a registered task assignor. Registered "
		    "assignors are: [%.*s].", v.len, v.at, all.len, all.at);
	}
	return why->len < 0;
}

enum rk_err
conf_group_check(const struct conf *c, const struct conf_pair *p, uint32_t n, struct rk_arena *a,
    struct rk_str *why)
{
	return conf_group_check_cached(c, &(struct conf_defaults_cache){ 0 }, p, n, a, why);
}

enum rk_err
conf_group_check_cached(const struct conf *c, struct conf_defaults_cache *cache, const struct conf_pair *p, uint32_t n,
    struct rk_arena *a, struct rk_str *why)
{
	*why = conf_null_or_unknown(CONF_GROUPS, "group", p, n, a);
	if (why->len >= 0)
		return RK_INVALID_CONFIG;
	struct conf_group g = *conf_cached_group(c, cache);
	for (uint32_t i = 0; i < n; i++)
		if (!set(conf_row_find(CONF_GROUPS, p[i].name), &g, p[i].value, a, why) || !names_fit(c, &p[i], a, why))
			return RK_INVALID_CONFIG;
	return conf_group_in_bounds(c, &g, a, why) ? RK_OK : RK_INVALID_CONFIG;
}

/* ---- client metrics
 * ---------------------------------------------------------------------------------- */

/* Which selector SELECTOR=REGEX names, and its expression; CONF_SELECTORS: it is no such pair. */
static enum conf_selector
selector(struct rk_str s, struct rk_str *regex)
{
	static const char *const names[CONF_SELECTORS] = {"client_instance_id", "client_id",
	    "client_software_name", "client_software_version", "client_source_address",
	    "client_source_port"};
	enum conf_selector i = 0;
	struct rk_str name;

	if (!conf_cut(&s, '=', &name) || s.len <= 0 || s.len >= 512)
		return CONF_SELECTORS;
	while (i < CONF_SELECTORS && !rk_str_is(name, names[i]))
		i++;
	*regex = rk_str_trim(s);
	return i;
}

static bool
subscribed(const char *key, struct rk_str text, struct rk_arena *a, struct conf_value *v)
{
	const struct conf_row *r = conf_row_find(CONF_CLIENT_METRICS, rk_str_of(key));
	struct rk_str why;

	return conf_value_parse(r, text.len < 0 ? rk_str_of(r->def) : text, a, v, &why);
}

bool
conf_subscription(struct rk_str metrics, struct rk_str interval, struct rk_str match, struct rk_arena *a,
    struct conf_subscription *s)
{
	struct conf_value prefixes, ms, pairs;
	struct rk_str regex;

	if (!subscribed("metrics", metrics, a, &prefixes) || !subscribed("interval.ms", interval, a, &ms)
	    || !subscribed("match", match, a, &pairs))
		return false;
	*s = (struct conf_subscription){.prefix = prefixes.word, .prefixes = prefixes.count, .interval_ms = ms.n};
	for (int i = 0; i < CONF_SELECTORS; i++)
		s->match[i] = RK_STR_NULL;
	for (uint32_t i = 0; i < pairs.count; i++) {
		enum conf_selector which = selector(pairs.word[i], &regex);
		if (which == CONF_SELECTORS)
			return false;
		s->match[which] = regex;
	}
	return true;
}

static enum rk_err
one_metric(const struct conf_row *r, struct rk_str value, conf_is_regex *is_regex, struct rk_arena *a,
    struct rk_str *why)
{
	struct conf_value v;
	struct rk_str regex;

	if (!conf_value_parse(r, value, a, &v, why))
		return RK_INVALID_CONFIG;
	if (r->type == CONF_INT && (v.n < 100 || v.n > 3600000)) {
		*why = rk_arena_print(a,
		    "Invalid value %" PRId64 " for %s, interval must be between 100 and 3600000 "
		    "(1 hour)",
		    v.n, r->name);
		return RK_INVALID_REQUEST;
	}
	for (uint32_t i = 0; strcmp(r->name, "match") == 0 && i < v.count; i++)
		if (selector(v.word[i], &regex) == CONF_SELECTORS || !is_regex(regex, a)) {
			*why = rk_arena_print(a, "Illegal client matching pattern: %.*s",
			    v.word[i].len, v.word[i].at);
			return RK_INVALID_CONFIG;
		}
	return RK_OK;
}

enum rk_err
conf_client_metrics_check(
    const struct conf_pair *p, uint32_t n, conf_is_regex *is_regex, struct rk_arena *a, struct rk_str *why)
{
	enum rk_err e = RK_OK;

	*why = conf_nulls("client metrics", p, n, a);
	if (why->len >= 0)
		return RK_INVALID_CONFIG;
	for (uint32_t i = 0; i < n; i++)
		if (conf_row_find(CONF_CLIENT_METRICS, p[i].name) == NULL) {
			*why = rk_arena_print(a, "Unknown client metrics configuration: %.*s",
			    p[i].name.len, p[i].name.at);
			return RK_INVALID_REQUEST;
		}
	for (uint32_t i = 0; i < n && e == RK_OK; i++)
		e = one_metric(conf_row_find(CONF_CLIENT_METRICS, p[i].name), p[i].value, is_regex, a, why);
	return e;
}
