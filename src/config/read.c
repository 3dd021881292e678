/* read.c - from the bytes of a server.properties to a conf and a list of what is odd. */
#include "base/formats/text.h"
#include "src/config/family/mistakes.h"
#include "src/config/inside.h"
#include "src/config/mirror.h"
#include "base/mem.h"

void
conf_say(struct conf_notes *n, enum rk_level level, const char *where, const char *fmt, ...)
{
	char text[2048];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof text, fmt, ap);
	va_end(ap);
	n->errors += level >= RK_ERROR;
	if (n->count == n->cap) {
		uint32_t cap = n->cap > 0 ? n->cap * 2 : 16;
		struct conf_note *at = rk_arena_get(n->arena, cap, sizeof *at);
		if (at == NULL)
			return;
		if (n->count > 0)
			memcpy(at, n->at, n->count * sizeof *at);
		n->at = at;
		n->cap = cap;
	}
	n->at[n->count++] =
	    (struct conf_note){level, rk_arena_str(n->arena, rk_str_of(where != NULL ? where : "")),
		rk_arena_str(n->arena, rk_str_of(text))};
}

enum { KEYS_MAX = 4096 };

/* One line of the file, or one override. */
struct given {
	struct rk_str key, value;
	uint32_t line; /* 0: an override */
	bool last;     /* of this key: the one that counts */
};
struct reading {
	struct conf *c;
	struct conf_notes *notes;
	struct given *given; /* KEYS_MAX of them */
	uint32_t count;
	bool too_many;
	char where[512];
	uint32_t line; /* 0: an override */
	struct rk_str idle; /* names of keys without an effect */
};

static void
gone_or_misspelt(struct reading *in, struct rk_str key)
{
	static const struct {
		const char *name, *instead;
	} gone[] = {
#define GONE(name, instead) {name, instead},
#include "src/config/gone.tbl"
#undef GONE
	};
	const char *near = conf_nearest(CONF_BROKERS, key);

	for (size_t i = 0; i < rk_countof(gone); i++) {
		size_t len = strlen(gone[i].name);
		bool prefix = gone[i].name[len - 1] == '.' && (size_t)key.len > len;
		if (!prefix && (size_t)key.len != len)
			continue;
		if (memcmp(key.at, gone[i].name, len) == 0) {
			conf_say(in->notes, RK_WARN, in->where,
			    "%.*s was removed in Kafka 4 and is ignored: %s", key.len, key.at,
			    gone[i].instead);
			return;
		}
	}
	if (near != NULL)
		conf_say(in->notes, RK_WARN, in->where,
		    "unknown configuration %.*s is ignored; did you mean %s?", key.len, key.at,
		    near);
	else
		conf_say(in->notes, RK_WARN, in->where, "unknown configuration %.*s is ignored",
		    key.len, key.at);
}

/* Prefixes under which plugins keep keys of their own. */
static bool
of_a_plugin(const struct conf *c, struct rk_str key)
{
	const char *prefixes[] = {c->remote_log_metadata_manager_impl_prefix,
	    c->remote_log_storage_manager_impl_prefix, "config.providers.", "confluent."};

	for (size_t i = 0; i < rk_countof(prefixes); i++)
		if (prefixes[i] != NULL && prefixes[i][0] != '\0' && conf_begins(key, prefixes[i]))
			return true;
	return false;
}

/* A number with a unit behind it, as bytes; -1: it is none. K is base bytes, and KiB always 1024. */
static int64_t
with_unit(struct rk_str s, int64_t base)
{
	static const char unit[] = "kmgt";
	int64_t n;
	int32_t digits = 0;

	while (digits < s.len && s.at[digits] >= '0' && s.at[digits] <= '9')
		digits++;
	struct rk_str rest = rk_str_trim((struct rk_str){s.at + digits, s.len - digits});
	const char *is = rest.len > 0 && rest.at[0] != '\0' ? strchr(unit, rest.at[0] | 32) : NULL;
	bool bytes = rest.len == 1 || (rest.len == 2 && (rest.at[1] | 32) == 'b')
		     || (rest.len == 3 && (rest.at[1] | 32) == 'i' && (rest.at[2] | 32) == 'b');
	if (digits == 0 || digits > 6 || is == NULL || *is == '\0' || !bytes || !rk_str_int((struct rk_str){s.at, digits}, &n))
		return -1;
	for (const char *u = unit; u <= is; u++)
		n *= rest.len == 3 ? 1024 : base;
	return n;
}

/* What people take a properties file for. */
static void
hint(struct reading *in, const struct conf_row *r, struct rk_str value)
{
	struct rk_str s = rk_str_trim(value);
	bool number = r->type == CONF_INT || r->type == CONF_LONG || r->type == CONF_SHORT;
	int64_t n = number ? with_unit(s, 1024) : -1;
	const char *says = s.len <= 0				       ? NULL
			   : s.at[0] == '"' || s.at[0] == '\''	       ? "remove the quotes around the value"
			   : memchr(s.at, '#', (size_t)s.len) != NULL  ? "put the comment on a separate line"
			   : s.at[s.len - 1] == ';'		       ? "remove the semicolon at the end of the line"
			   : number && s.at[0] >= '0' && s.at[0] <= '9' ? "write only digits, without a unit or separators"
								       : NULL;

	if (n >= 0 && strstr(r->name, "bytes") != NULL && n != with_unit(s, 1000))
		conf_say(in->notes, RK_WARN, in->where, "size suffixes are not supported; write %s=%" PRId64 " for powers of "
		    "1000, or %" PRId64 " for powers of 1024", r->name, with_unit(s, 1000), n);
	else if (n >= 0 && strstr(r->name, "bytes") != NULL)
		conf_say(in->notes, RK_WARN, in->where, "size suffixes are not supported; write %s=%" PRId64, r->name, n);
	else if (says != NULL)
		conf_say(in->notes, RK_WARN, in->where, "%s: %s", r->name, says);
}

/* Is the value one for this row? Otherwise says why not; of what came from elsewhere, without telling it. */
static bool
fits(struct reading *in, const struct conf_row *r, struct rk_str value, struct rk_str written)
{
	struct rk_arena a;
	struct conf_value v;
	struct rk_str why;

	rk_arena_init(&a, 8 << 20);
	bool good = conf_value_parse(r, value, &a, &v, &why);
	if (!good && value.at == written.at) {
		conf_say(in->notes, RK_ERROR, in->where, "%.*s", (int)rk_max(why.len, 0), why.at);
		hint(in, r, value);
	} else if (!good)
		conf_say(in->notes, RK_ERROR, in->where,
		    "Invalid value %.*s for configuration %s: the value from the config provider is not valid for this key",
		    written.len, written.at,
		    r->name);
	rk_arena_free(&a);
	return good;
}

static void
set_extra(struct reading *in, struct rk_str key, struct rk_str value, struct rk_str written)
{
	const struct conf_row *r = conf_listener_row(key);

	if (r != NULL && !fits(in, r, value, written))
		return;
	struct conf_extra *e = conf_extra_get(in->c, key, true);
	conf_slot_set(&e->slot.file, rk_str_trim(value));
	e->line = in->line;
	/* A client's key, which also applies when a node requests its own tokens. */
	bool of_client = memmem(key.at, (size_t)key.len, "sasl.oauthbearer.header.urlencode", 33) != NULL;
	struct rk_str mistake = conf_key_mistake(key, in->notes->arena);
	if (mistake.len > 0)
		conf_say(in->notes, RK_WARN, in->where, "%s", mistake.at);
	else if (r == NULL && !of_client && !conf_is_family_key(key) && !of_a_plugin(in->c, key))
		gone_or_misspelt(in, key);
}

static void
set_static(struct reading *in, struct rk_str key, struct rk_str value, struct rk_str written)
{
	const struct conf_row *r = conf_row_find(CONF_BROKERS, key);
	bool shown = value.at == written.at && !conf_mirror_reserved(key); /* a provider's value may be a secret */
	struct rk_str mistake = shown ? conf_rule_mistake((struct conf_pair){ key, value }, RK_STR_NULL, in->notes->arena)
	    : RK_STR_NULL;

	if (mistake.len > 0)
		conf_say(in->notes, RK_WARN, in->where, "%s", mistake.at);
	if (r == NULL) {
		set_extra(in, key, value, written);
		return;
	}
	if (!fits(in, r, value, written))
		return;
	uint32_t row = conf_index(r);
	if (r->effect == CONF_LATER)
		in->idle = rk_arena_print(in->notes->arena, "%.*s%s%s", in->idle.len > 0 ? in->idle.len : 0, in->idle.at,
		    in->idle.len > 0 ? ", " : "", r->name);
	conf_slot_set(&in->c->slot[row].file, rk_str_trim(value));
	in->c->slot[row].line = in->line;
	conf_refresh(in->c, row);
}

/* --- which pairs count */

static void
pair(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	struct reading *in = arg;
	struct rk_arena *a = in->notes->arena;

	if (in->count == KEYS_MAX) {
		in->too_many = true;
		return;
	}
	for (uint32_t i = 0; i < in->count; i++) {
		struct given *g = &in->given[i];
		if (!g->last || !rk_str_eq(g->key, key))
			continue;
		g->last = false;
		if (g->line > 0 && line > 0 && !rk_str_eq(rk_str_trim(g->value), rk_str_trim(value))) {
			snprintf(in->where, sizeof in->where, "%s:%" PRIu32, in->notes->file, line);
			conf_say(in->notes, RK_WARN, in->where, "%.*s is set more than once; the value on line "
			    "%" PRIu32 " is ignored", key.len, key.at,
			    g->line);
		}
	}
	in->given[in->count++] = (struct given){rk_arena_str(a, key), rk_arena_str(a, value), line, true};
}

static void
override(struct reading *in, const char *text)
{
	const char *is = strchr(text, '=');

	if (is == NULL || is == text)
		conf_say(in->notes, RK_ERROR, "--override", "%s is not of the form KEY=VALUE", text);
	else
		pair(in, (struct rk_str){text, (int32_t)(is - text)}, rk_str_of(is + 1), 0);
}

static const char *
text_for(const void *c, const char *key)
{
	return conf_text(c, key);
}

struct conf_providers
conf_providers(const struct conf *c)
{
	return (struct conf_providers){c->world, text_for, c};
}

/* Providers first: the other values may come from them. */
static void
set_all(struct reading *in)
{
	struct conf_providers from = conf_providers(in->c);

	for (int others = 0; others < 2; others++)
		for (uint32_t i = 0; i < in->count; i++) {
			const struct given *g = &in->given[i];
			bool other = !conf_begins(g->key, "config.providers");
			if (!g->last || g->key.len < 0 || g->value.len < 0 || other != (others == 1))
				continue;
			in->line = g->line;
			if (g->line > 0)
				snprintf(in->where, sizeof in->where, "%s:%" PRIu32, in->notes->file, g->line);
			else
				snprintf(in->where, sizeof in->where, "--override");
			struct rk_str value = other ? conf_provide(&from, g->value, in->where, in->notes) : g->value;
			if (value.len >= 0)
				set_static(in, g->key, value, g->value);
		}
}

/* Kafka reads node.id and broker.id as one. */
static void
same_ids(struct conf *c, struct conf_notes *notes)
{
	uint32_t node = conf_index(conf_row_find(CONF_BROKERS, rk_lit("node.id")));
	uint32_t broker = conf_index(conf_row_find(CONF_BROKERS, rk_lit("broker.id")));
	char **a = &c->slot[node].file, **b = &c->slot[broker].file;

	if (*a != NULL && *b != NULL && c->node_id != c->broker_id)
		conf_say(notes, RK_ERROR, NULL,
		    "`node.id` and `broker.id` must be set to the same value. `broker.id` is deprecated, "
		    "please use `node.id` instead.");
	else if (*b != NULL)
		conf_say(notes, RK_WARN, NULL,
		    "broker.id is deprecated and will be removed in Kafka 5.0; use node.id=%d", c->broker_id);
	if (*a == NULL && *b != NULL)
		conf_slot_set(a, rk_str_of(*b));
	if (*b == NULL && *a != NULL)
		conf_slot_set(b, rk_str_of(*a));
	conf_refresh(c, node);
	conf_refresh(c, broker);
}

/* That it lacks the keys of KRaft is true, and no help. */
static void
of_zookeeper(const struct reading *in, const char *file)
{
	bool keeper = false, roles = false;

	for (uint32_t i = 0; i < in->count; i++) {
		keeper |= rk_str_is(in->given[i].key, "zookeeper.connect") || rk_str_is(in->given[i].key, "zk.connect");
		roles |= rk_str_is(in->given[i].key, "process.roles");
	}
	if (keeper && !roles)
		conf_say(in->notes, RK_ERROR, file, "this configuration is for a broker in ZooKeeper mode, which is not "
		    "supported; migrate its cluster to KRaft with Kafka 3.9 first. For a new cluster, start from the output "
		    "of rookery-server --print-config");
}

static void
all_there(const struct conf *c, struct conf_notes *notes, bool errors_in_file)
{
	uint32_t n;
	const struct conf_row *r = conf_rows(CONF_BROKERS, &n);

	for (uint32_t i = 0; i < n && !errors_in_file; i++)
		if (r[i].required && c->slot[i].file == NULL)
			conf_say(notes, RK_ERROR, NULL,
			    "Missing required configuration \"%s\" which has no default value.",
			    r[i].name);
}

/* However the file was saved: UTF-8 with a line feed a line. Null: it is no text, which was said. */
static struct rk_str
text_of(const char *file, struct rk_str bytes, struct conf_notes *notes)
{
	size_t len = (size_t)rk_max(bytes.len, 0);
	char *text = rk_arena_raw(notes->arena, rk_text_room(len)), where[512];
	const char *wrong = "out of memory";
	uint32_t line = 1;

	if (text != NULL)
		wrong = rk_text_read(len > 0 ? bytes.at : "", len, text, &len, &line);
	if (wrong == NULL)
		return (struct rk_str){text, (int32_t)len};
	snprintf(where, sizeof where, "%s:%" PRIu32, file, line);
	conf_say(notes, RK_ERROR, where, "%s", wrong);
	return RK_STR_NULL;
}

struct conf *
conf_read(const struct conf_world *world, const char *file, struct rk_str bytes, const char *const *overrides,
    uint32_t count, struct conf_notes *notes)
{
	struct reading in = {.c = rk_new(struct conf), .notes = notes};
	uint32_t n, bad;

	in.c->world = world;
	notes->file = file;
	bytes = text_of(file, bytes, notes);
	(void)conf_rows(CONF_BROKERS, &n);
	for (uint32_t i = 0; i < n; i++)
		conf_refresh(in.c, i);
	in.given = rk_mem_get(KEYS_MAX * sizeof *in.given);
	if (!conf_properties(bytes, notes->arena, pair, &in, &bad)) {
		snprintf(in.where, sizeof in.where, "%s:%" PRIu32, file, bad);
		conf_say(notes, RK_ERROR, in.where, "Malformed \\uxxxx encoding.");
	}
	for (uint32_t i = 0; i < count; i++)
		override(&in, overrides[i]);
	if (in.too_many)
		conf_say(notes, RK_ERROR, file, "the file has more than %d keys; check that it is a server.properties file",
		    KEYS_MAX);
	set_all(&in);
	of_zookeeper(&in, file);
	rk_mem_put(in.given);
	same_ids(in.c, notes);
	all_there(in.c, notes, notes->errors > 0);
	/* What follows speaks of the keys together, and only makes sense when each is right. */
	if (notes->errors == 0)
		conf_derive(in.c, notes);
	if (notes->errors == 0)
		conf_find_jaas(in.c);
	if (notes->errors == 0)
		conf_rules(in.c, notes);
	if (in.idle.len > 0)
		conf_say(notes, RK_WARN, file,
		    "these configurations have no effect in this release: %.*s", in.idle.len,
		    in.idle.at);
	return in.c;
}

struct conf *
conf_make(const char *const *overrides, uint32_t count, struct conf_notes *notes)
{
	return conf_read(NULL, "", rk_lit(""), overrides, count, notes);
}
