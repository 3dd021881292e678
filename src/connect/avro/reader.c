/* reader.c - derives a Connect schema and a reader from an Avro type.
 *
 * Each use of a named type gets its own copy, with its strings. The limit on the result's size therefore also bounds
 * what transformations and sinks do with the schema. A recursive type reaches a limit. */
#include "src/connect/avro/avro.h"

struct compiler {
	const struct connect_avro_options *options;
	struct rk_arena *arena, *scratch;
	struct connect_error *error;
	size_t used_max, fallback_bytes;
	int64_t steps_left;
	struct rk_set parameters; /* by name and schema */
	int depth;
};

/* field is the definition of the field that has the type, or NULL. */
static bool compile(struct compiler *, const struct rk_avro_type *, bool is_optional, const struct rk_json *field,
    struct connect_avro_reader *);

/* Does nothing for the null string. */
static void
set_parameter(struct compiler *c, struct connect_schema *s, const char *prefix, const char *name, struct rk_str value)
{
	if (value.len < 0)
		return;
	struct rk_str key = rk_arena_print(c->arena, "%s%s", prefix, name);
	if (!rk_set_seen(&c->parameters, key, (int64_t)s->id))
		connect_schema_set_parameter(c->arena, s, key.at, connect_copy(c->arena, value));
}

/* The null string without connect.meta.data. */
static struct rk_str
metadata(const struct compiler *c, const struct rk_json *j, const char *name)
{
	return c->options->has_metadata ? rk_json_text(j, name) : RK_STR_NULL;
}

static void
add_children(struct compiler *c, struct connect_avro_reader *r, uint32_t count)
{
	r->count = count;
	r->children = connect_alloc(c->arena, count, sizeof *r->children);
}

static bool
add_field(struct compiler *c, struct connect_schema *s, const char *name, struct connect_avro_reader *r, uint32_t child)
{
	r->children[child].field = s->field_count;
	r->name_bytes += strlen(name);
	return connect_schema_add_checked(c->arena, s, name, r->children[child].schema, c->error);
}

static bool
is_map_entry(const struct rk_avro_type *t)
{
	return t->kind == RK_AVRO_RECORD && t->count == 2 && rk_str_is(t->members[0].name, "key")
	    && (rk_str_is(t->name, CONNECT_AVRO_MAP_ENTRY)
	        || rk_str_is(rk_json_text(t->json, "connect.internal.type"), "MapEntry"));
}

static struct connect_schema *
new_schema(struct compiler *c, const struct rk_avro_type *t, bool is_optional)
{
	static const enum connect_type types[] = { CONNECT_NULL, CONNECT_BOOLEAN, CONNECT_INT32, CONNECT_INT64,
		CONNECT_FLOAT32, CONNECT_FLOAT64, CONNECT_BYTES, CONNECT_STRING, CONNECT_ARRAY, CONNECT_MAP, CONNECT_STRUCT,
		CONNECT_STRING, CONNECT_BYTES, CONNECT_STRUCT };
	struct rk_str name = rk_json_text(t->json, "logicalType"), narrow = rk_json_text(t->json, "connect.type");
	bool is_int = t->kind == RK_AVRO_INT;
	enum connect_logical logical = t->is_decimal                       ? CONNECT_LOGICAL_DECIMAL
	    : is_int && rk_str_is(name, "date")                            ? CONNECT_LOGICAL_DATE
	    : is_int && rk_str_is(name, "time-millis")                     ? CONNECT_LOGICAL_TIME
	    : t->kind == RK_AVRO_LONG && rk_str_is(name, "timestamp-millis") ? CONNECT_LOGICAL_TIMESTAMP
	                                                                   : CONNECT_PLAIN;
	enum connect_type type = is_int && rk_str_is(narrow, "int8") ? CONNECT_INT8
	    : is_int && rk_str_is(narrow, "int16")                   ? CONNECT_INT16
	    : t->kind == RK_AVRO_ARRAY && is_map_entry(t->items)     ? CONNECT_MAP
	                                                             : types[t->kind];
	struct connect_schema *s = logical == CONNECT_PLAIN ? connect_schema_new(c->arena, type, is_optional)
	                                                    : connect_schema_logical(c->arena, logical, is_optional, t->scale);
	int64_t precision;

	if (t->is_decimal)
		rk_set_add(&c->parameters, rk_lit("scale"), (int64_t)s->id);
	if (t->is_decimal && connect_json_int(t->json, "precision", &precision) && precision != 64)
		set_parameter(c, s, "", "connect.decimal.precision", rk_arena_print(c->scratch, "%" PRId64, precision));
	if (t->kind == RK_AVRO_FIXED)
		set_parameter(c, s, "", "connect.fixed.size", rk_arena_print(c->scratch, "%u", t->count));
	return s;
}

static bool
compile_record(struct compiler *c, const struct rk_avro_type *t, struct connect_schema *s,
    struct connect_avro_reader *r)
{
	add_children(c, r, t->count);
	set_parameter(c, s, CONNECT_AVRO_SPACE, ".record.doc", metadata(c, t->json, "doc"));
	for (uint32_t i = 0; i < t->count; i++) {
		const struct rk_avro_member *m = &t->members[i];
		set_parameter(c, s, CONNECT_AVRO_SPACE ".field.doc.", m->name.at, metadata(c, m->json, "doc"));
		if (!compile(c, m->type, false, m->json, &r->children[i]) || !add_field(c, s, m->name.at, r, i))
			return c->depth < 5 && connect_wrap(c->error, "Field %.200s", m->name.at);
	}
	return true;
}

static void
compile_enum(struct compiler *c, const struct rk_avro_type *t, struct connect_schema *s, struct connect_avro_reader *r)
{
	const char *name = rk_avro_simple_name(t->name.at);

	set_parameter(c, s, CONNECT_AVRO_SPACE ".enum.doc.", name, metadata(c, t->json, "doc"));
	set_parameter(c, s, CONNECT_AVRO_SPACE ".enum.default.", name, metadata(c, t->json, "default"));
	set_parameter(c, s, "", CONNECT_AVRO_ENUM, t->name);
	r->symbols = connect_alloc(c->arena, t->count, sizeof *r->symbols);
	for (uint32_t i = 0; i < t->count; i++) {
		r->symbols[i] = rk_arena_str(c->arena, t->members[i].name);
		set_parameter(c, s, CONNECT_AVRO_ENUM ".", r->symbols[i].at, r->symbols[i]);
	}
}

static bool
compile_container(struct compiler *c, const struct rk_avro_type *t, struct connect_schema *s,
    struct connect_avro_reader *r)
{
	static const struct rk_avro_type string = { .kind = RK_AVRO_STRING };
	bool is_map = s->type == CONNECT_MAP, has_entries = is_map && t->kind == RK_AVRO_ARRAY;

	r->kind = is_map ? RK_AVRO_MAP : RK_AVRO_ARRAY;
	add_children(c, r, is_map ? 2 : 1);
	struct connect_avro_reader *values = &r->children[r->count - 1];
	if ((is_map && !compile(c, has_entries ? t->items->members[0].type : &string, false, NULL, r->children))
	    || !compile(c, has_entries ? t->items->members[1].type : t->items, false, NULL, values))
		return false;
	s->keys = is_map ? r->children[0].schema : NULL;
	s->values = values->schema;
	return true;
}

/* s is the union struct, or NULL for a union that stands for its one branch besides null. */
static bool
compile_union(struct compiler *c, const struct rk_avro_type *t, struct connect_schema *s, struct connect_avro_reader *r)
{
	r->is_union_struct = s != NULL;
	add_children(c, r, t->count);
	for (uint32_t i = 0; i < t->count; i++) {
		const char *name = t->members[i].name.at;
		if (t->members[i].type->kind == RK_AVRO_NULL)
			continue;
		if (!compile(c, t->members[i].type, t->count > 1, NULL, &r->children[i])
		    || (s != NULL && !add_field(c, s, c->options->is_enhanced ? name : rk_avro_simple_name(name), r, i)))
			return false;
		r->schema = s != NULL ? s : r->children[i].schema;
	}
	return true;
}

static bool
read_properties(struct compiler *c, const struct rk_avro_type *t, struct connect_schema *s)
{
	const struct rk_json *parameters = c->options->has_metadata ? rk_json_get(t->json, "connect.parameters") : NULL;
	struct rk_str name = t->kind == RK_AVRO_UNION ? rk_lit(CONNECT_AVRO_UNION) : rk_json_text(t->json, "connect.name");
	int64_t n;

	s->doc = connect_copy(c->arena, metadata(c, t->json, "connect.doc"));
	if (connect_json_int(t->json, "connect.version", &n) && n >= 0 && n <= INT32_MAX) {
		s->has_version = true;
		s->version = (int32_t)n;
	}
	for (const struct rk_json *p = connect_json_is(parameters, RK_JSON_OBJECT) ? parameters->first : NULL; p;
	     p = p->next) {
		if (p->kind != RK_JSON_STRING)
			return connect_fatal(c->error, "connect.parameters must have string values");
		set_parameter(c, s, "", p->name.at, p->text);
	}
	for (const struct rk_json *p = connect_json_is(t->json, RK_JSON_OBJECT) ? t->json->first : NULL; p; p = p->next)
		if (p->kind == RK_JSON_STRING && rk_str_has_prefix(p->name, rk_lit("avro")))
			set_parameter(c, s, "", p->name.at, p->text);
	name = name.len < 0 && t->kind >= RK_AVRO_RECORD ? t->name : name;
	if (s->name != NULL || name.len < 0 || rk_str_has_prefix(name, rk_lit(CONNECT_AVRO_UNNAMED)))
		return true;
	connect_schema_set_name(s, connect_copy(c->arena, name));
	if (s->logical != CONNECT_LOGICAL_DECIMAL)
		return true;
	/* Early converters wrote no logicalType. */
	struct rk_str scale = rk_str_of(connect_schema_parameter(s, "scale"));
	if (scale.len <= 0 || !rk_str_int(scale, &n) || n != (int32_t)n)
		return connect_fatal(c->error, "A Decimal has no valid scale");
	s->scale = (int32_t)n;
	return true;
}

/* As in Java, an invalid default is ignored. */
static void
read_default(struct compiler *c, const struct rk_avro_type *t, const struct rk_json *field, struct connect_schema *s,
    const struct connect_avro_reader *r)
{
	const struct rk_json *of_type = rk_json_get(t->json, "connect.default"), *of_field = rk_json_get(field, "default");
	struct rk_str bytes = connect_avro_default(t, of_field != NULL ? of_field : of_type, &c->steps_left, c->arena);

	if (of_field != NULL && of_type == NULL && c->options->has_metadata)
		set_parameter(c, s, "", CONNECT_AVRO_FIELD_DEFAULT, rk_lit("true"));
	if (bytes.len >= 0)
		connect_avro_decode_default(r, c->arena, bytes, s);
	c->fallback_bytes += s->fallback_bytes;
}

static bool
check_size(struct compiler *c)
{
	return (c->depth <= RK_AVRO_DEPTH_MAX && c->arena->used + c->fallback_bytes <= c->used_max && c->steps_left >= 0)
	    || connect_fatal(c->error, "The type is recursive or too large, which rookery does not support");
}

static bool
compile(struct compiler *c, const struct rk_avro_type *t, bool is_optional, const struct rk_json *field,
    struct connect_avro_reader *r)
{
	uint32_t nulls = 0;

	*r = (struct connect_avro_reader){ .kind = t->kind, .count = t->count };
	for (uint32_t i = 0; t->kind == RK_AVRO_UNION && i < t->count; i++)
		nulls += t->members[i].type->kind == RK_AVRO_NULL;
	if (t->kind == RK_AVRO_NULL || (t->kind == RK_AVRO_UNION && t->count == nulls))
		return connect_fatal(c->error, "Connect has no type whose only value is null");
	if (t->kind == RK_AVRO_UNION && t->count == nulls + 1)
		return compile_union(c, t, NULL, r);
	if (!check_size(c))
		return false;
	struct connect_schema *s = new_schema(c, t, is_optional || nulls > 0);
	size_t before = c->fallback_bytes;
	r->schema = s;
	if (t->kind == RK_AVRO_ENUM)
		compile_enum(c, t, s, r);
	c->depth++;
	bool good = t->kind == RK_AVRO_RECORD ? compile_record(c, t, s, r)
	    : t->kind == RK_AVRO_UNION        ? compile_union(c, t, s, r)
	                                      : t->items == NULL || compile_container(c, t, s, r);
	c->depth--;
	if (!good || !read_properties(c, t, s))
		return false;
	read_default(c, t, field, s, r);
	s->all_fallbacks_bytes = c->fallback_bytes - before;
	return check_size(c);
}

const struct connect_avro_reader *
connect_avro_reader_new(const struct connect_avro_options *o, struct connect_context *context,
    const struct rk_avro_type *t, struct rk_arena *a)
{
	struct compiler c = { o, a, &context->arena, &context->error, a->used + CONNECT_AVRO_COMPILED_MAX,
		.steps_left = CONNECT_AVRO_DEFAULT_STEPS, .parameters = rk_set_make(&context->arena, 64) };
	struct connect_avro_reader *r = connect_new(a, struct connect_avro_reader);

	return rk_str_is(t->name, CONNECT_AVRO_ANYTHING) || compile(&c, t, false, NULL, r) ? r : NULL;
}
