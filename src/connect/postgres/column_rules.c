/* column_rules.c - the keys that truncate, mask or hash a column's values, or add its type to its schema. A mask that
 * cannot hide a column fails the task. Truncation does not apply to a record's key. */
#include "base/formats/escape.h"
#include "src/connect/postgres/source.h"

enum { MASK_CHARS_MAX = 1 << 16 };
enum kind { MASK, HASH, HASH_V2, TRUNCATE, DESCRIBE, DESCRIBE_TYPE, KINDS }; /* a column takes the first that matches */

struct connect_pg_rule {
	enum kind kind;
	struct connect_patterns names;
	int32_t length;
	struct rk_str text; /* the mask or the salt */
	const char *algorithm;
};

/* --- the keys */

/* N.chars */
static bool
read_length(const char *text, int64_t most, struct connect_pg_rule *r)
{
	struct rk_str digits = { text, (int32_t)strspn(text, "0123456789") };
	int64_t n;

	if (strcmp(text + digits.len, ".chars") != 0 || !rk_str_int(digits, &n) || n > most)
		return false;
	r->length = (int32_t)n;
	return true;
}

/* [v2.]ALGORITHM.with.salt.SALT */
static bool
read_hash(const char *text, struct rk_arena *a, struct connect_pg_rule *r)
{
	const char *v2 = rk_after_prefix(text, "v2.");
	uint8_t digest[HOST_DIGEST_MAX];

	text = v2 != NULL ? v2 : text;
	r->kind = v2 != NULL ? HASH_V2 : HASH;
	r->algorithm = connect_print(a, "%.*s", (int)strcspn(text, "."), text);
	r->text = rk_str_of(rk_after_prefix(text + strlen(r->algorithm), ".with.salt."));
	return r->text.len > 0 && host_digest(r->algorithm, r->text, digest) > 0;
}

/* The kind stays KINDS for a key of another subject. */
static bool
read_key(const char *key, struct rk_arena *a, struct connect_pg_rule *r)
{
	const char *rest;

	if ((rest = rk_after_prefix(key, "column.truncate.to.")) != NULL) {
		r->kind = TRUNCATE;
		return read_length(rest, INT32_MAX, r);
	}
	if ((rest = rk_after_prefix(key, "column.mask.with.")) != NULL && read_length(rest, MASK_CHARS_MAX, r)) {
		r->kind = MASK;
		r->text = (struct rk_str){ memset(connect_alloc(a, (size_t)r->length + 1, 1), '*', (size_t)r->length), r->length };
		return true;
	}
	if ((rest = rk_after_prefix(key, "column.mask.hash.")) != NULL)
		return read_hash(rest, a, r);
	if (strcmp(key, "column.propagate.source.type") == 0 || strcmp(key, "datatype.propagate.source.type") == 0)
		r->kind = *key == 'c' ? DESCRIBE : DESCRIBE_TYPE;
	return rk_after_prefix(key, "column.mask.") == NULL && rk_after_prefix(key, "column.truncate.") == NULL;
}

/* The messages leave out the rest of a key, which may have the salt. */
void
connect_pg_rules_read(struct connect_pg_options *o, struct connect_connector *c)
{
	for (const struct cmd_prop *p = c->props.at; p < c->props.at + c->props.count; p++) {
		struct connect_pg_rule r = { .kind = KINDS };
		struct connect_error e;
		if (rk_str_trim(rk_str_of(p->value)).len == 0)
			continue;
		if (!read_key(p->key, &c->arena, &r))
			connect_problem(&c->problems, "column.include.list",
			    "The key %.16s... is invalid. The forms are column.truncate.to.N.chars, column.mask.with.N.chars and "
			    "column.mask.hash[.v2].ALGORITHM.with.salt.SALT, with an algorithm such as SHA-256.", p->key);
		else if (r.kind != KINDS && !connect_patterns_new(&r.names, &c->arena, p->value, true, &e))
			connect_problem(&c->problems, "column.include.list", "Invalid value for the key %.16s...: %s", p->key, e.text);
		else if (r.kind != KINDS)
			connect_append(&c->arena, o->rules, o->rule_count) = r;
	}
}

const char *
connect_pg_rule_key(const struct connect_pg_options *o, uint32_t index, struct connect_patterns *columns)
{
	static const char *const keys[KINDS] = { "column.mask.with.*", "column.mask.hash.*", "column.mask.hash.v2.*",
		"column.truncate.to.*" };

	*columns = o->rules[index].names;
	return keys[o->rules[index].kind];
}

bool
connect_pg_rule_hides(const struct connect_pg_options *o, uint32_t index, struct connect_patterns *columns)
{
	*columns = o->rules[index].names;
	return o->rules[index].kind < TRUNCATE;
}

/* --- schemas */

static bool
is_type(struct connect_pg_type type, const char *names, struct rk_arena *a)
{
	return connect_list_find(connect_split(a, names, ' '), rk_str_of(type.name)) >= 0;
}

struct size {
	int32_t length, scale;
};

/* As PostgreSQL's JDBC driver reports it. */
static struct size
size_of(struct connect_pg_type type, struct rk_arena *a)
{
	static const struct {
		const char *names;
		struct size size;
	} fixed[] = { { "bool char", { 1, 0 } }, { "int2", { 5, 0 } }, { "int4 oid", { 10, 0 } }, { "int8", { 19, 0 } },
		{ "float4", { 8, 8 } }, { "float8", { 17, 17 } }, { "date", { 13, 0 } } },
	  temporal[] = { { "time", { 8, 6 } }, { "timetz", { 14, 6 } }, { "timestamp", { 22, 6 } },
		{ "timestamptz", { 28, 6 } } };
	int32_t modifier = type.modifier, digits = modifier < 0 ? 6 : modifier & 0xffff;

	for (uint32_t i = 0; i < rk_countof(fixed); i++)
		if (is_type(type, fixed[i].names, a))
			return fixed[i].size;
	for (uint32_t i = 0; i < rk_countof(temporal); i++)
		if (is_type(type, temporal[i].names, a))
			return (struct size){ temporal[i].size.length + (digits == 0 ? 0 : digits == 1 ? 3 : digits + 1), digits };
	if (is_type(type, "interval", a))
		return (struct size){ 49, digits };
	if (is_type(type, "numeric", a))
		return modifier < 4 ? (struct size){ 131089, 0 } : (struct size){ (modifier - 4) >> 16, (modifier - 4) & 0xffff };
	if (modifier > 4 && is_type(type, "varchar bpchar", a))
		return (struct size){ modifier - 4, 0 };
	return (struct size){ modifier > 0 && is_type(type, "bit varbit", a) ? modifier : INT32_MAX, 0 };
}

static void
describe(struct connect_schema *s, const char *column, struct connect_pg_type type, struct rk_arena *a)
{
	char *name = (char *)connect_print(a, "%s", type.declared);
	struct size size = size_of(type, a);

	for (char *p = name; *p != '\0'; p++)
		*p = *p >= 'a' && *p <= 'z' ? (char)(*p + 'A' - 'a') : *p;
	connect_schema_set_parameter(a, s, "__debezium.source.column.type", name);
	connect_schema_set_parameter(a, s, "__debezium.source.column.length", connect_print(a, "%d", size.length));
	connect_schema_set_parameter(a, s, "__debezium.source.column.scale", connect_print(a, "%d", size.scale));
	connect_schema_set_parameter(a, s, "__debezium.source.column.name", column);
}

const struct connect_schema *
connect_pg_rules_attach(struct connect_pg_source *src, struct connect_pg_table *t, struct connect_pg_column *c,
    struct connect_pg_type type, bool is_in_key)
{
	const struct connect_pg_rule *best = NULL;
	struct rk_arena *a = &t->arena;
	bool matches;

	for (uint32_t i = 0; i < src->options.rule_count; i++) {
		const struct connect_pg_rule *r = &src->options.rules[i];
		struct connect_list tables = { t->names.at, r->kind < DESCRIBE ? t->names.count : 1 };
		if (!connect_pg_match_column(src, tables, r->names, r->kind == DESCRIBE_TYPE ? type.declared : c->name, &matches))
			return NULL;
		if (matches && (best == NULL || r->kind < best->kind))
			best = r;
	}
	if (best == NULL)
		return c->codec.schema;
	struct connect_schema *s = connect_schema_copy(a, c->codec.schema);
	c->length = size_of(type, a).length;
	if (best->kind >= DESCRIBE) {
		describe(s, c->name, type, a);
	} else if (best->kind != TRUNCATE) {
		connect_schema_set_parameter(a, s, "masked", "true");
		bool is_text = !type.is_array && (type.labels != NULL || is_type(type, "text varchar bpchar char name citext", a));
		if (is_in_key || !is_text) {
			connect_fatal(src->error, "Cannot mask the column %s.%s, because %s, or narrow the mask's expression",
			    t->full_name.at, c->name,
			    is_in_key ? "it is in the record's key. Name other columns in message.key.columns"
			              : "it has no character type. Add it to column.exclude.list");
			return NULL;
		}
		c->rule = best;
	} else if (c->length > best->length) {
		connect_schema_set_parameter(a, s, "truncateLength", connect_print(a, "%d", best->length));
		c->rule = is_type(type, "bit varbit", a) ? NULL : best;
	}
	return s;
}

/* --- values */

/* The bytes of the whole characters within so many UTF-16 units. */
static int32_t
prefix_len(struct rk_str text, int32_t units_max)
{
	uint16_t units[2];
	int32_t len = 0;

	for (int32_t at = 0; at < text.len && (units_max -= rk_utf16_next(text, &at, units)) >= 0;)
		len = at;
	return len;
}

/* As Java's ObjectOutputStream writes a string: each UTF-16 unit is encoded on its own. */
static void
put_serialized(struct connect_buffer *b, struct rk_str text)
{
	struct connect_buffer encoded = { 0 };
	uint16_t units[2];
	uint8_t len[8];

	for (int32_t at = 0; at < text.len;)
		for (int i = 0, count = rk_utf16_next(text, &at, units); i < count; i++) {
			int c = units[i], more = c < 0x80 ? 0 : c < 0x800 ? 1 : 2;
			connect_put_char(&encoded, (char)("\x00\xc0\xe0"[more] | c >> 6 * more));
			while (more-- > 0)
				connect_put_char(&encoded, (char)(0x80 | (c >> 6 * more & 0x3f)));
		}
	bool is_long = encoded.len > UINT16_MAX;
	rk_put64(len, encoded.len);
	connect_put(b, is_long ? "\xac\xed\x00\x05\x7c" : "\xac\xed\x00\x05\x74", 5);
	connect_put(b, is_long ? len : len + 6, is_long ? 8 : 2);
	connect_put(b, encoded.at, encoded.len);
	connect_buffer_free(&encoded);
}

static struct connect_value
hashed(const struct connect_pg_column *c, struct rk_str text, struct rk_arena *a)
{
	struct connect_buffer b = { 0 };
	uint8_t digest[HOST_DIGEST_MAX];

	connect_put_str(&b, c->rule->text);
	(c->rule->kind == HASH ? put_serialized : connect_put_str)(&b, text);
	struct rk_str bytes = { (const char *)digest, host_digest(c->rule->algorithm, connect_buffer_str(&b), digest) };
	struct connect_value v = connect_pg_binary(&(struct connect_pg_modes){ .binary = CONNECT_PG_HEX }, bytes, a);
	connect_buffer_free(&b);
	v.text.len = (int32_t)rk_min(v.text.len, c->length);
	return v;
}

void
connect_pg_rule_apply(const struct connect_pg_column *c, bool is_placeholder, struct rk_arena *a,
    struct connect_value *v)
{
	if (c->rule->kind == MASK)
		*v = connect_string(c->rule->text);
	else if (is_placeholder || (v->type != CONNECT_STRING && v->type != CONNECT_BYTES))
		return;
	else if (c->rule->kind != TRUNCATE)
		*v = hashed(c, v->text, a);
	else if (v->text.len > c->rule->length)
		v->text.len = v->type == CONNECT_BYTES ? c->rule->length : prefix_len(v->text, c->rule->length);
}

bool
connect_pg_match_column(struct connect_pg_source *src, struct connect_list tables, struct connect_patterns patterns,
    const char *column, bool *matches)
{
	char name[800];

	*matches = false;
	for (uint32_t i = 0; i < tables.count && patterns.count > 0 && !*matches; i++) {
		snprintf(name, sizeof name, "%s.%s", tables.at[i], column);
		if (!connect_patterns_match(patterns, rk_str_of(name), matches, src->error))
			return false;
	}
	return true;
}
