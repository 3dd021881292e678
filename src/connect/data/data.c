/* data.c - see data.h. */
#include "src/connect/data/data.h"

enum { CACHE_BYTES_MAX = 16 << 20, EXPANSION_BYTES_MAX = 64 << 20, FIRST_DYNAMIC_ID = 100 };

static const struct {
	const char *name;
	enum connect_type type;
} logical_types[] = {
	[CONNECT_LOGICAL_DECIMAL] = { "org.apache.kafka.connect.data.Decimal", CONNECT_BYTES },
	[CONNECT_LOGICAL_DATE] = { "org.apache.kafka.connect.data.Date", CONNECT_INT32 },
	[CONNECT_LOGICAL_TIME] = { "org.apache.kafka.connect.data.Time", CONNECT_INT32 },
	[CONNECT_LOGICAL_TIMESTAMP] = { "org.apache.kafka.connect.data.Timestamp", CONNECT_INT64 },
};

const char *
connect_type_name(enum connect_type type)
{
	static const char *const names[] = { "null", "INT8", "INT16", "INT32", "INT64", "FLOAT32", "FLOAT64", "BOOLEAN",
		"STRING", "BYTES", "ARRAY", "MAP", "STRUCT", "Decimal", "Date" };

	return names[type];
}

/* --- schemas */

struct connect_schema *
connect_schema_new(struct rk_arena *a, enum connect_type type, bool optional)
{
	static _Atomic uint64_t next_id = FIRST_DYNAMIC_ID;
	struct connect_schema *s = connect_new(a, struct connect_schema);

	rk_assert(type > CONNECT_NULL && type <= CONNECT_STRUCT);
	*s = (struct connect_schema){ .id = next_id++, .type = type, .is_optional = optional };
	return s;
}

void
connect_schema_set_name(struct connect_schema *s, const char *name)
{
	s->name = name;
	s->logical = CONNECT_PLAIN;
	for (enum connect_logical l = CONNECT_LOGICAL_DECIMAL; l <= CONNECT_LOGICAL_TIMESTAMP; l++)
		if (s->type == logical_types[l].type && connect_schema_is(s, logical_types[l].name))
			s->logical = l;
}

struct connect_schema *
connect_schema_named(struct rk_arena *a, enum connect_type type, bool optional, const char *name, int32_t version)
{
	struct connect_schema *s = connect_schema_new(a, type, optional);

	connect_schema_set_name(s, name);
	s->has_version = version != 0;
	s->version = version;
	return s;
}

const struct connect_schema *
connect_schema_primitive(enum connect_type type, bool optional)
{
#define BOTH(t) [t] = { { .id = 2 * t, .type = t }, { .id = 2 * t + 1, .type = t, .is_optional = true } }
	static const struct connect_schema schemas[][2] = { BOTH(CONNECT_INT8), BOTH(CONNECT_INT16), BOTH(CONNECT_INT32),
		BOTH(CONNECT_INT64), BOTH(CONNECT_FLOAT32), BOTH(CONNECT_FLOAT64), BOTH(CONNECT_BOOLEAN), BOTH(CONNECT_STRING),
		BOTH(CONNECT_BYTES) };
#undef BOTH

	rk_assert(type > CONNECT_NULL && type <= CONNECT_BYTES);
	return &schemas[type][optional];
}

struct connect_schema *
connect_schema_logical(struct rk_arena *a, enum connect_logical logical, bool optional, int32_t scale)
{
	struct connect_schema *s =
	    connect_schema_named(a, logical_types[logical].type, optional, logical_types[logical].name, 1);

	if (logical == CONNECT_LOGICAL_DECIMAL) {
		s->scale = scale;
		connect_schema_set_parameter(a, s, "scale", connect_print(a, "%d", scale));
	}
	return s;
}

struct connect_schema *
connect_schema_like(struct rk_arena *a, const struct connect_schema *from, enum connect_type type)
{
	struct connect_schema *s = connect_schema_named(a, type, false, from->name, from->version);

	s->has_version = from->has_version;
	s->doc = from->doc;
	s->scale = from->scale;
	s->keys = from->keys;
	s->values = from->values;
	for (uint32_t i = 0; i < from->parameter_count; i++)
		connect_append(a, s->parameters, s->parameter_count) = from->parameters[i];
	return s;
}

struct connect_schema *
connect_schema_copy(struct rk_arena *a, const struct connect_schema *from)
{
	struct connect_schema *s = connect_schema_like(a, from, from->type);

	s->is_optional = from->is_optional;
	s->fallback = from->fallback;
	for (uint32_t i = 0; i < from->field_count; i++)
		connect_append(a, s->fields, s->field_count) = from->fields[i];
	return s;
}

void
connect_schema_set_parameter(struct rk_arena *a, struct connect_schema *s, const char *name, const char *value)
{
	connect_append(a, s->parameters, s->parameter_count) = (struct connect_parameter){ name, value };
}

const char *
connect_schema_parameter(const struct connect_schema *s, const char *name)
{
	for (uint32_t i = 0; i < s->parameter_count; i++)
		if (strcmp(s->parameters[i].name, name) == 0)
			return s->parameters[i].value;
	return NULL;
}

bool
connect_schema_is(const struct connect_schema *s, const char *name)
{
	return s != NULL && s->name != NULL && strcmp(s->name, name) == 0;
}

int32_t
connect_schema_find(const struct connect_schema *s, struct rk_str name)
{
	for (uint32_t i = 0; i < s->field_count; i++)
		if (rk_str_eq(s->fields[i].name, name))
			return (int32_t)i;
	return -1;
}

void
connect_schema_add(struct rk_arena *a, struct connect_schema *s, const char *name, const struct connect_schema *field)
{
	rk_assert(s->type == CONNECT_STRUCT && field != NULL);
	connect_append(a, s->fields, s->field_count) = (struct connect_field){ rk_str_of(name), field };
}

bool
connect_schema_add_checked(struct rk_arena *a, struct connect_schema *s, const char *name,
    const struct connect_schema *field, struct connect_error *e)
{
	if (s->field_count >= CONNECT_FIELDS_MAX)
		return connect_fail(e, "A struct may have at most %d fields", CONNECT_FIELDS_MAX);
	if (connect_schema_find(s, rk_str_of(name)) >= 0)
		return connect_fail(e, "Cannot create field because of field name duplication %.200s", name);
	connect_schema_add(a, s, connect_copy(a, rk_str_of(name)), field);
	return true;
}

/* --- values */

int64_t
connect_narrow(enum connect_type type, int64_t n)
{
	return type == CONNECT_INT8 ? (int8_t)n : type == CONNECT_INT16 ? (int16_t)n : type == CONNECT_INT32 ? (int32_t)n : n;
}

enum connect_type
connect_value_type(const struct connect_schema *s)
{
	return s->logical == CONNECT_PLAIN ? s->type : s->logical == CONNECT_LOGICAL_DECIMAL ? CONNECT_DECIMAL : CONNECT_DATE;
}

bool
connect_value_check_logical(const struct connect_schema *s, const struct connect_value *v, struct connect_error *e)
{
	if (s->logical == CONNECT_LOGICAL_DECIMAL && v->scale != s->scale)
		return connect_fail(e, "The Decimal value has scale %d, but its schema has scale %d", v->scale, s->scale);
	if (s->logical == CONNECT_LOGICAL_DATE && v->integer % CONNECT_DAY_MS != 0)
		return connect_fail(e, "A Date value must not have a time of day");
	if (s->logical == CONNECT_LOGICAL_TIME && (v->integer < 0 || v->integer > CONNECT_DAY_MS))
		return connect_fail(e, "A Time value must lie within one day");
	return true;
}

struct connect_value
connect_struct(struct rk_arena *a, const struct connect_schema *s)
{
	rk_assert(s->type == CONNECT_STRUCT);
	return (struct connect_value){ .type = CONNECT_STRUCT, .schema = s,
		.items = connect_alloc(a, s->field_count, sizeof(struct connect_value)) };
}

struct connect_value
connect_container(struct rk_arena *a, enum connect_type type, uint32_t count)
{
	return (struct connect_value){ .type = type, .count = count,
		.items = connect_alloc(a, count, (type == CONNECT_MAP ? 2 : 1) * sizeof(struct connect_value)) };
}

struct connect_value
connect_field(struct connect_value v, uint32_t index, bool use_default)
{
	rk_assert(v.type == CONNECT_STRUCT && index < v.schema->field_count);
	const struct connect_schema *s = v.schema->fields[index].schema;
	return v.items[index].type == CONNECT_NULL && (use_default || !s->is_optional) ? s->fallback : v.items[index];
}

/* The index of the pair, or the number of pairs. */
static uint32_t
find_pair(struct connect_value map, const char *key)
{
	uint32_t i = 0;

	while (i < map.count && (map.items[2 * i].type != CONNECT_STRING || !rk_str_is(map.items[2 * i].text, key)))
		i++;
	return i;
}

bool
connect_member(struct connect_value v, const char *name, bool use_default, struct connect_datum *out)
{
	int32_t field = v.type == CONNECT_STRUCT ? connect_schema_find(v.schema, rk_str_of(name)) : -1;
	uint32_t pair = v.type == CONNECT_MAP ? find_pair(v, name) : 0;

	*out = (struct connect_datum){ 0 };
	if (field >= 0)
		*out = (struct connect_datum){ v.schema->fields[field].schema, connect_field(v, (uint32_t)field, use_default) };
	else if (v.type == CONNECT_MAP && pair < v.count)
		out->value = v.items[2 * pair + 1];
	else
		return false;
	return true;
}

struct connect_value
connect_map_copy(struct rk_arena *a, struct connect_value map, uint32_t more)
{
	struct connect_value copy = connect_container(a, CONNECT_MAP, map.count + more);

	copy.count = map.count;
	if (map.count > 0)
		memcpy(copy.items, map.items, 2 * (size_t)map.count * sizeof *map.items);
	return copy;
}

void
connect_map_put(struct connect_value *map, const char *key, struct connect_value v)
{
	uint32_t i = find_pair(*map, key);

	if (i == map->count)
		map->items[2 * map->count++] = connect_string(rk_str_of(key));
	map->items[2 * i + 1] = v;
}

bool
connect_value_equal(struct connect_value a, struct connect_value b)
{
	if (a.type != b.type || a.type == CONNECT_NULL)
		return a.type == b.type;
	if (a.type == CONNECT_STRING || a.type == CONNECT_BYTES || a.type == CONNECT_DECIMAL)
		return a.scale == b.scale && rk_str_eq(a.text, b.text);
	if (a.type != CONNECT_ARRAY && a.type != CONNECT_MAP && a.type != CONNECT_STRUCT)
		return a.integer == b.integer;
	uint32_t count = a.type == CONNECT_STRUCT ? a.schema->field_count : a.count;
	if (count != (b.type == CONNECT_STRUCT ? b.schema->field_count : b.count))
		return false;
	for (uint32_t i = 0; i < (a.type == CONNECT_MAP ? 2 * count : count); i++)
		if (!connect_value_equal(a.items[i], b.items[i]))
			return false;
	return true;
}

void
connect_record_add_header(struct rk_arena *a, struct connect_record *r, const char *name, struct connect_datum d)
{
	struct connect_header *all = connect_alloc(a, r->header_count + 1, sizeof *all);

	if (r->header_count > 0)
		memcpy(all, r->headers, r->header_count * sizeof *all);
	all[r->header_count++] = (struct connect_header){ rk_str_of(name), d };
	r->headers = all;
}

/* --- the context */

struct slot {
	struct rk_node node;
	const void *owner, *value;
	uint64_t key;
};

void
connect_context_init(struct connect_context *c)
{
	*c = (struct connect_context){ .arena = CONNECT_ARENA, .cache = CONNECT_ARENA };
}

bool
connect_expand(size_t *expansion_bytes, size_t more, struct connect_error *e)
{
	*expansion_bytes += more;
	return *expansion_bytes <= EXPANSION_BYTES_MAX
	    || connect_fail(e, "Defaults, omitted fields, decimal scales and bit lengths add more than 64 MiB to the record");
}

static void
clear_cache(struct connect_context *c)
{
	rk_map_free(&c->cached);
	c->cached = (struct rk_map){ 0 };
	rk_arena_free(&c->cache);
}

void
connect_context_free(struct connect_context *c)
{
	rk_arena_free(&c->arena);
	clear_cache(c);
}

void
connect_context_next(struct connect_context *c)
{
	rk_arena_reset(&c->arena);
	c->expansion_bytes = 0;
	if (c->cache.used > CACHE_BYTES_MAX)
		clear_cache(c);
}

const void **
connect_context_slot(struct connect_context *c, const void *owner, uint64_t key)
{
	uint64_t hash = (key ^ (uintptr_t)owner << 20) * 0x9e3779b97f4a7c15u;

	hash ^= hash >> 32;
	for (struct rk_node *n = rk_map_first(&c->cached, hash); n != NULL; n = rk_map_next(n)) {
		struct slot *s = rk_of(n, struct slot, node);
		if (s->owner == owner && s->key == key)
			return &s->value;
	}
	struct slot *s = connect_new(&c->cache, struct slot);
	*s = (struct slot){ .owner = owner, .key = key };
	rk_map_add(&c->cached, &s->node, hash);
	return &s->value;
}
