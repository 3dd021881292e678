/* mirror.c - parses and validates the configuration of a mirror. */
#include "src/config/mirror.h"
#include "base/formats/escape.h"
#include "src/config/inside.h"

enum { NO_FIELD = UINT16_MAX, PAIRS_MAX = 256, PREFIX_MAX = 128, ID_MAX = 255, QUOTE_MAX = 100 };

static const struct conf_row rows[] = {
#define ROW(at_, name_, type_, def_, valid_, doc_)                                                  \
	{ .name = name_, .def = def_, .valid = valid_, .doc = doc_, .at = at_, .type = CONF_##type_, \
	    .mode = CONF_RESOURCE, .importance = CONF_MEDIUM, .effect = CONF_ACTS },
#define MIRROR(field, ...) ROW(offsetof(struct conf_mirror, field), __VA_ARGS__)
#define CLIENT(...) ROW(NO_FIELD, __VA_ARGS__)
#include "src/config/mirror.tbl"
#undef CLIENT
#undef MIRROR
#undef ROW
};

const struct conf_row *
conf_mirror_rows(uint32_t *count)
{
	*count = rk_countof(rows);
	return rows;
}

static const struct conf_row *
find(struct rk_str key)
{
	for (size_t i = 0; i < rk_countof(rows); i++)
		if (rk_str_is(key, rows[i].name))
			return &rows[i];
	return NULL;
}

bool
conf_mirror_key_known(struct rk_str key)
{
	return find(key) != NULL;
}

bool
conf_mirror_key_secret(struct rk_str key)
{
	const struct conf_row *r = find(key);

	return r == NULL || r->type == CONF_PASSWORD;
}

bool
conf_mirror_key_connects(struct rk_str key)
{
	return rk_str_is(key, "bootstrap.servers") || rk_str_is(key, "security.protocol") || conf_begins(key, "ssl.")
	    || conf_begins(key, "sasl.");
}

bool
conf_mirror_never_copies(struct rk_str key)
{
	return conf_begins(key, "mirror.") || conf_begins(key, "remote.") || conf_begins(key, "local.retention.");
}

bool
conf_mirror_reserved(struct rk_str broker_key)
{
	return conf_begins(broker_key, CONF_MIRROR_PREFIX);
}

bool
conf_mirror_stores_secret(struct rk_str broker_key)
{
	if (!conf_mirror_reserved(broker_key))
		return false;
	struct rk_str rest = rk_str_from(broker_key, sizeof CONF_MIRROR_PREFIX - 1);
	const char *dot = memchr(rest.at, '.', (size_t)rest.len);
	return dot == NULL || conf_mirror_key_secret(rk_str_from(rest, (int32_t)(dot + 1 - rest.at)));
}

const char *
conf_mirror_value(const struct conf_mirror *m, const char *key)
{
	const struct conf_row *r = find(rk_str_of(key));

	if (r == NULL)
		return NULL;
	for (uint32_t i = 0; i < m->pair_count; i++)
		if (rk_str_is(m->pairs[i].name, key))
			return m->pairs[i].value.at;
	return r->def;
}

bool
conf_mirror_next_pattern(struct rk_str *list, struct rk_str *pattern)
{
	while (list->len > 0) {
		int32_t n = 0, brackets = 0;
		bool braces = false;

		for (; n < list->len && (list->at[n] != ',' || brackets > 0 || braces); n++) {
			char c = list->at[n];
			if (c == '\\' && n + 1 < list->len)
				n++;
			else if (c == '[' || (c == ']' && brackets > 0))
				brackets += c == '[' ? 1 : -1;
			else if (brackets == 0 && (c == '{' || c == '}'))
				braces = c == '{';
		}
		*pattern = rk_str_trim((struct rk_str){ list->at, n });
		n += n < list->len;
		*list = (struct rk_str){ list->at + n, list->len - n };
		if (pattern->len > 0)
			return true;
	}
	return false;
}

/* The number of leading characters that a topic name may contain. */
static int32_t
name_span(struct rk_str s)
{
	static const char legal[] = RK_ALNUM "._-";
	int32_t n = 0;

	while (n < s.len && memchr(legal, s.at[n], sizeof legal - 1) != NULL)
		n++;
	return n;
}

static struct rk_str
unknown_key(struct rk_str key, struct rk_arena *a)
{
	const char *near = conf_nearest_row(rows, rk_countof(rows), key);
	int len = (int)rk_min(name_span(key), QUOTE_MAX);

	if (conf_begins(key, "config.providers"))
		return rk_lit("config.providers is not a mirror config. Set it in each broker's server.properties.");
	if (near != NULL)
		return rk_arena_print(a, "Unknown mirror config: %.*s. Did you mean %s?", len, key.at, near);
	/* A line of a PEM key that lacks its continuation backslash arrives as a key. */
	if (len == 0 || (len > 16 && memchr(key.at, '.', (size_t)len) == NULL) || (len < key.len && len < QUOTE_MAX))
		return rk_lit("A mirror config has an invalid name. If a value spans several lines, end each but the last "
		    "with a backslash.");
	return rk_arena_print(a, "Unknown mirror config: %.*s. See server.properties(5) for the keys.", len, key.at);
}

static struct rk_str
pair_fault(struct conf_pair p, bool strict, struct rk_arena *a)
{
	const struct conf_row *r = find(p.name);

	if (r == NULL)
		return strict ? unknown_key(p.name, a) : RK_STR_NULL;
	if (p.value.len > CONF_MIRROR_VALUE_MAX)
		return rk_arena_print(a, "The value of %s has %d bytes; the limit is %d.", r->name, p.value.len,
		    CONF_MIRROR_VALUE_MAX);
	for (int32_t i = 0; i < p.value.len; i++)
		if (p.value.at[i] == '\0' || (r->type != CONF_PASSWORD && (uint8_t)p.value.at[i] < ' ' && p.value.at[i] != '\t'))
			return rk_arena_print(a, "The value of %s contains a control character.", r->name);
	if (conf_has_placeholder(p.value) && !conf_begins(p.name, "ssl.") && !conf_begins(p.name, "sasl."))
		return rk_arena_print(a, "%s cannot use a config provider. Only ssl.* and sasl.* keys can.", r->name);
	return RK_STR_NULL;
}

/* A null value leaves its key unset, and the last value of a repeated key wins. */
static struct rk_str
copy_pairs(const struct conf_pair *from, uint32_t count, bool strict, struct rk_arena *a, struct conf_mirror *m)
{
	if (count > PAIRS_MAX)
		return rk_arena_print(a, "The mirror has %u configs; the limit is %d.", count, PAIRS_MAX);
	struct conf_pair *to = rk_arena_get(a, count + 1, sizeof *to);

	m->pairs = to;
	for (uint32_t i = 0; i < count && !a->over; i++) {
		if (from[i].value.len < 0)
			continue;
		struct conf_pair p = { from[i].name, rk_str_trim(from[i].value) };
		struct rk_str why = pair_fault(p, strict, a);
		uint32_t k = 0;
		if (why.len >= 0)
			return why;
		while (k < m->pair_count && !rk_str_eq(to[k].name, p.name))
			k++;
		to[k] = (struct conf_pair){ rk_arena_str(a, p.name), rk_arena_str(a, p.value) };
		m->pair_count += k == m->pair_count;
	}
	return RK_STR_NULL;
}

static struct rk_str
apply(const struct conf_row *r, struct conf_mirror *m, struct rk_arena *a)
{
	struct rk_str text = rk_str_of(conf_mirror_value(m, r->name)), why = RK_STR_NULL;
	struct conf_value v;

	if (text.len < 0 || !conf_value_parse(r, text, a, &v, &why))
		return why;
	if (r->at == NO_FIELD || r->at == offsetof(struct conf_mirror, bootstrap_servers)
	    || r->at == offsetof(struct conf_mirror, fetch_response_max_bytes))
		m->connection_hash = rk_hash(text.at, (size_t)text.len, m->connection_hash + (uint64_t)(r - rows));
	if (r->at == NO_FIELD)
		return RK_STR_NULL;
	void *field = (char *)m + r->at;
	if (r->type == CONF_BOOLEAN)
		*(bool *)field = v.n != 0;
	else if (r->type == CONF_INT)
		*(int32_t *)field = (int32_t)v.n;
	else if (r->type == CONF_LONG)
		*(int64_t *)field = v.n;
	else
		*(struct rk_str *)field = text;
	return RK_STR_NULL;
}

static bool
parse_utc(struct rk_str text, int64_t *ms)
{
	static const char form[] = "0000-00-00T00:00:00Z";
	static const int64_t days_before[] = { 0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365 };
	enum { YEAR, MONTH, DAY, HOUR, MINUTE, SECOND, FIELDS };
	int64_t n[FIELDS] = { 0 };

	if (text.len != sizeof form - 1)
		return false;
	for (int32_t i = 0, field = YEAR; i < text.len; i++) {
		if (form[i] == '0' ? text.at[i] < '0' || text.at[i] > '9' : text.at[i] != form[i])
			return false;
		if (form[i] == '0')
			n[field] = n[field] * 10 + text.at[i] - '0';
		else
			field++;
	}
	bool leap = n[YEAR] % 4 == 0 && (n[YEAR] % 100 != 0 || n[YEAR] % 400 == 0);
	if (n[YEAR] < 1970 || n[MONTH] < 1 || n[MONTH] > 12 || n[DAY] < 1 || n[HOUR] > 23 || n[MINUTE] > 59 || n[SECOND] > 59
	    || n[DAY] > days_before[n[MONTH]] - days_before[n[MONTH] - 1] + (leap && n[MONTH] == 2))
		return false;
	int64_t leap_days = (n[YEAR] - 1969) / 4 - (n[YEAR] - 1901) / 100 + (n[YEAR] - 1601) / 400 + (leap && n[MONTH] > 2);
	int64_t days = (n[YEAR] - 1970) * 365 + leap_days + days_before[n[MONTH] - 1] + n[DAY] - 1;
	*ms = (((days * 24 + n[HOUR]) * 60 + n[MINUTE]) * 60 + n[SECOND]) * 1000;
	return true;
}

static bool
parse_position(struct rk_str text, int64_t *timestamp)
{
	*timestamp = rk_str_is(text, "latest") ? CONF_MIRROR_LATEST : CONF_MIRROR_EARLIEST;
	return rk_str_is(text, "latest") || rk_str_is(text, "earliest") || parse_utc(text, timestamp)
	    || (rk_str_int(text, timestamp) && *timestamp >= 0);
}

static struct rk_str
combination_fault(struct conf_mirror *m, struct rk_arena *a)
{
	struct rk_str prefix = m->topic_prefix;

	if (name_span(prefix) < prefix.len || prefix.len > PREFIX_MAX || conf_begins(prefix, "__"))
		return rk_arena_print(a, "topic.prefix must have at most %d ASCII letters, digits, '.', '_' and '-', and must "
		    "not begin with '__'.", PREFIX_MAX);
	if (m->source_cluster_id.len > ID_MAX || rk_str_of(conf_mirror_value(m, "client.id")).len > ID_MAX)
		return rk_arena_print(a, "%s must have at most %d bytes.",
		    m->source_cluster_id.len > ID_MAX ? "source.cluster.id" : "client.id", ID_MAX);
	if (!parse_position(m->start_position, &m->start_timestamp))
		return rk_lit("start.position must be earliest, latest, a time in UTC such as 2026-01-31T08:00:00Z, or "
		    "milliseconds since 1970.");
	if (m->fetch_wait_max_ms >= m->request_timeout_ms)
		return rk_arena_print(a, "fetch.wait.max.ms (%d) must be less than request.timeout.ms (%d).",
		    m->fetch_wait_max_ms, m->request_timeout_ms);
	return conf_mirror_client_fault(m, a);
}

bool
conf_mirror_parse(const struct conf_pair *pairs, uint32_t count, bool strict, struct rk_arena *a,
    struct conf_mirror *m, struct rk_str *why)
{
	*m = (struct conf_mirror){ 0 };
	*why = copy_pairs(pairs, count, strict, a, m);
	for (size_t i = 0; i < rk_countof(rows) && why->len < 0 && !a->over; i++)
		*why = apply(&rows[i], m, a);
	if (why->len < 0 && !a->over)
		*why = combination_fault(m, a);
	if (a->over)
		*why = rk_lit("The mirror's configuration is too large.");
	return why->len < 0;
}
