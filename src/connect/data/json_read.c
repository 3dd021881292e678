/* json_read.c - schemas and values as JsonConverter reads them.
 *
 * Java turns a value of the wrong type or range into another number, or into null. Here that is an error. */
#include "base/formats/base64.h"
#include "base/formats/escape.h"
#include "src/connect/data/converter.h"
#include "src/connect/data/number.h"

/* A value can be much larger than its document: a null stands for a default, a struct has the fields that its object
 * omits, and a decimal's scale stands for zeros. The reader limits this expansion for all writers. */
enum { DEPTH_MAX = 200 };

struct reader {
	struct connect_json_options options;
	struct rk_arena *arena;
	struct connect_error *error;
	size_t expansion_bytes;
	bool is_in_schema; /* its values are defaults, so all their bytes count as expansion */
	int depth;
};

static bool
expand(struct reader *r, size_t bytes)
{
	return connect_expand(&r->expansion_bytes, bytes, r->error);
}

static bool
mismatch(struct reader *r, const struct connect_schema *s, const struct rk_json *j)
{
	static const char *const kinds[] = { "null", "a boolean", "a boolean", "a number", "a string", "an array",
		"an object" };

	return connect_fail(r->error, "The schema's type is %s, but the value is %s%s", connect_json_type_names[s->type],
	    kinds[j->kind], j->kind == RK_JSON_NUMBER || j->kind == RK_JSON_STRING ? " that does not fit it" : "");
}

static bool read_value(struct reader *, const struct connect_schema *, const struct rk_json *, struct connect_value *);

static bool
read_struct(struct reader *r, const struct connect_schema *s, const struct rk_json *j, struct connect_value *v)
{
	const struct rk_json *next = j->first;

	if (j->count > 4 * CONNECT_FIELDS_MAX)
		return connect_fail(r->error, "The object for a struct has more than %d members", 4 * CONNECT_FIELDS_MAX);
	*v = connect_struct(r->arena, s);
	for (uint32_t i = 0; i < s->field_count; i++) {
		const struct connect_field *f = &s->fields[i];
		const struct rk_json *m = next != NULL && rk_str_eq(next->name, f->name) ? next : rk_json_get(j, f->name.at);
		if (m == NULL && !expand(r, sizeof *v + (size_t)f->name.len))
			return false;
		if (!read_value(r, f->schema, m, &v->items[i]))
			return connect_wrap(r->error, "Field %.200s", f->name.at);
		next = m == NULL ? next : m->next;
	}
	return true;
}

static bool
read_array(struct reader *r, const struct connect_schema *items, const struct rk_json *j, struct connect_value *v)
{
	*v = connect_container(r->arena, CONNECT_ARRAY, j->count);
	struct connect_value *item = v->items;
	for (const struct rk_json *m = j->first; m != NULL; m = m->next)
		if (!read_value(r, items, m, item++))
			return false;
	return true;
}

static bool
read_map(struct reader *r, const struct connect_schema *s, const struct rk_json *j, struct connect_value *v)
{
	*v = connect_container(r->arena, CONNECT_MAP, j->count);
	struct connect_value *pair = v->items;
	for (const struct rk_json *m = j->first; m != NULL; m = m->next, pair += 2) {
		bool is_member = j->kind == RK_JSON_OBJECT;
		if (is_member)
			pair[0] = connect_string(m->name);
		else if (rk_json_item_count(m) != 2)
			return connect_fail(r->error, "An entry of a map must be an array of a key and a value");
		else if (!read_value(r, s->keys, m->first, &pair[0]))
			return false;
		if (!read_value(r, s == NULL ? NULL : s->values, is_member ? m : m->first->next, &pair[1]))
			return false;
	}
	return true;
}

static bool
read_schemaless(struct reader *r, const struct rk_json *j, struct connect_value *v)
{
	switch (j->kind) {
	case RK_JSON_ARRAY: return read_array(r, NULL, j, v);
	case RK_JSON_OBJECT: return read_map(r, NULL, j, v);
	case RK_JSON_STRING: *v = connect_string(j->text); return true;
	case RK_JSON_NUMBER:
		for (int32_t i = 0; i < j->text.len; i++)
			if (j->text.at[i] == '.' || (j->text.at[i] | 0x20) == 'e')
				return connect_real_parse(j->text, CONNECT_FLOAT64, v);
		return connect_integer_parse(j->text, CONNECT_INT64, v)
		    || connect_fail(r->error, "An integer does not fit in 64 bits");
	default: *v = connect_integer(CONNECT_BOOLEAN, j->kind == RK_JSON_TRUE); return true;
	}
}

static bool
read_integer(const struct connect_schema *s, const struct rk_json *j, struct connect_value *v)
{
	struct rk_str text = j->text;

	/* Some writers print 7 as 7.0. */
	if (j->kind == RK_JSON_NUMBER && text.len > 2 && memcmp(text.at + text.len - 2, ".0", 2) == 0)
		text.len -= 2;
	if (j->kind != RK_JSON_NUMBER || !connect_integer_parse(text, s->type, v))
		return false;
	if (s->logical != CONNECT_PLAIN)
		*v = connect_integer(CONNECT_DATE, v->integer * (s->logical == CONNECT_LOGICAL_DATE ? CONNECT_DAY_MS : 1));
	return s->logical != CONNECT_LOGICAL_TIME || (v->integer >= 0 && v->integer <= CONNECT_DAY_MS);
}

static bool
read_bytes(struct reader *r, const struct connect_schema *s, const struct rk_json *j, struct connect_value *v)
{
	if (j->kind == RK_JSON_NUMBER)
		return s->logical == CONNECT_LOGICAL_DECIMAL && connect_decimal_parse(r->arena, j->text, v);
	*v = connect_bytes(j->kind == RK_JSON_STRING ? rk_unbase64(j->text, r->arena) : RK_STR_NULL);
	return v->type != CONNECT_NULL && (s->logical == CONNECT_PLAIN || connect_decimal_from_bytes(v->text, s->scale, v));
}

static bool
read_typed(struct reader *r, const struct connect_schema *s, const struct rk_json *j, struct connect_value *v)
{
	switch (s->type) {
	case CONNECT_STRUCT: return j->kind == RK_JSON_OBJECT ? read_struct(r, s, j, v) : mismatch(r, s, j);
	case CONNECT_ARRAY: return j->kind == RK_JSON_ARRAY ? read_array(r, s->values, j, v) : mismatch(r, s, j);
	case CONNECT_MAP:
		return j->kind == (s->keys->type == CONNECT_STRING ? RK_JSON_OBJECT : RK_JSON_ARRAY) ? read_map(r, s, j, v)
		                                                                                     : mismatch(r, s, j);
	case CONNECT_STRING: return j->kind == RK_JSON_STRING ? read_schemaless(r, j, v) : mismatch(r, s, j);
	case CONNECT_BOOLEAN:
		return j->kind == RK_JSON_TRUE || j->kind == RK_JSON_FALSE ? read_schemaless(r, j, v) : mismatch(r, s, j);
	case CONNECT_BYTES: return read_bytes(r, s, j, v) || mismatch(r, s, j);
	case CONNECT_FLOAT32:
	case CONNECT_FLOAT64:
		return ((j->kind == RK_JSON_NUMBER || (j->kind == RK_JSON_STRING && strpbrk(j->text.at, "NI") != NULL))
		           && connect_real_parse(j->text, s->type, v))
		    || mismatch(r, s, j);
	default: return read_integer(s, j, v) || mismatch(r, s, j);
	}
}

static bool
read_value(struct reader *r, const struct connect_schema *s, const struct rk_json *j, struct connect_value *v)
{
	if (r->is_in_schema && j != NULL && !expand(r, sizeof *v + (size_t)(rk_max(j->name.len, 0) + rk_max(j->text.len, 0))))
		return false;
	if (j == NULL || j->kind == RK_JSON_NULL) {
		/* Even without use_defaults, a transformation or a sink may put the default in. */
		if (s != NULL && !expand(r, s->fallback_bytes))
			return false;
		bool is_gap = s != NULL && r->options.fills_gaps && (j == NULL || !s->is_optional);
		*v = is_gap || (s != NULL && r->options.use_defaults) ? s->fallback : CONNECT_NULL_VALUE;
		return s == NULL || s->is_optional || v->type != CONNECT_NULL
		    || connect_fail(r->error, "Invalid null value for required %s field", connect_type_name(s->type));
	}
	if (r->depth == DEPTH_MAX)
		return connect_fail(r->error, "The value has more than %d levels", DEPTH_MAX);
	r->depth++;
	bool good = s == NULL ? read_schemaless(r, j, v) : read_typed(r, s, j, v);
	r->depth--;
	return good && (v->type != CONNECT_DECIMAL || expand(r, (size_t)llabs(v->scale)));
}

bool
connect_json_to_value(struct connect_json_options options, struct rk_arena *a, const struct connect_schema *s,
    const struct rk_json *j, struct connect_value *v, struct connect_error *e)
{
	return read_value(&(struct reader){ options, a, .error = e }, s, j, v);
}

bool
connect_json_to_datum(struct connect_json_options options, struct connect_context *c, const struct rk_json *j,
    struct connect_datum *d)
{
	struct reader r = { options, &c->arena, &c->error, .expansion_bytes = c->expansion_bytes };

	/* A writer may repeat the schema for each record. */
	if ((d->schema != NULL && !expand(&r, d->schema->all_fallbacks_bytes)) || !read_value(&r, d->schema, j, &d->value))
		return false;
	c->expansion_bytes = r.expansion_bytes;
	return true;
}

/* --- schemas */

static bool read_schema(struct reader *, const struct rk_json *, const struct connect_schema **);

static bool
read_children(struct reader *r, const struct rk_json *j, struct connect_schema *s)
{
	const struct rk_json *fields = rk_json_get(j, "fields");
	const struct connect_schema *field;

	if (s->type == CONNECT_ARRAY)
		return read_schema(r, rk_json_get(j, "items"), &s->values);
	if (s->type == CONNECT_MAP)
		return read_schema(r, rk_json_get(j, "keys"), &s->keys) && read_schema(r, rk_json_get(j, "values"), &s->values);
	if (s->type == CONNECT_STRUCT && !connect_json_is(fields, RK_JSON_ARRAY))
		return connect_fail(r->error, "Struct schema's \"fields\" argument is not an array");
	for (const struct rk_json *f = s->type == CONNECT_STRUCT ? fields->first : NULL; f != NULL; f = f->next) {
		struct rk_str name = rk_json_text(f, "field");
		if (name.len < 0)
			return connect_fail(r->error, "Struct schema's field name not specified properly");
		if (!read_schema(r, f, &field) || !connect_schema_add_checked(r->arena, s, name.at, field, r->error))
			return false;
	}
	return true;
}

static bool
read_details(struct reader *r, const struct rk_json *j, struct connect_schema *s)
{
	const struct rk_json *parameters = rk_json_get(j, "parameters"), *fallback = rk_json_get(j, "default");
	struct connect_value n;
	int64_t version = 0;

	connect_schema_set_name(s, rk_json_text(j, "name").at);
	s->doc = rk_json_text(j, "doc").at;
	s->has_version = connect_json_int(j, "version", &version);
	s->version = (int32_t)version;
	for (const struct rk_json *p = connect_json_is(parameters, RK_JSON_OBJECT) ? parameters->first : NULL; p;
	     p = p->next) {
		if (p->kind != RK_JSON_STRING)
			return connect_fail(r->error, "Schema parameters must have string values");
		connect_schema_set_parameter(r->arena, s, p->name.at, p->text.at);
	}
	if (s->logical == CONNECT_LOGICAL_DECIMAL) {
		if (!connect_integer_parse(rk_str_of(connect_schema_parameter(s, "scale")), CONNECT_INT32, &n))
			return connect_fail(r->error, "Invalid Decimal schema: the scale parameter is missing or not an integer");
		s->scale = (int32_t)n.integer;
	}
	if (fallback == NULL)
		return true;
	size_t before = r->expansion_bytes;
	if (!read_value(r, s, fallback, &n))
		return connect_wrap(r->error, "Invalid default value");
	s->fallback = n;
	s->fallback_bytes = r->expansion_bytes - before;
	return true;
}

static bool
read_schema(struct reader *r, const struct rk_json *j, const struct connect_schema **out)
{
	struct rk_str name = rk_json_text(j, "type");
	enum connect_type type = CONNECT_INT8;

	if (name.len < 0)
		return connect_fail(r->error, "Schema must contain 'type' field");
	while (type <= CONNECT_STRUCT && !rk_str_is(name, connect_json_type_names[type]))
		type++;
	if (type > CONNECT_STRUCT)
		return connect_fail(r->error, "Unknown schema type: %.*s", CONNECT_SHOWN(name));
	if (r->depth == DEPTH_MAX)
		return connect_fail(r->error, "The schema has more than %d levels", DEPTH_MAX);
	struct connect_schema *s = connect_schema_new(r->arena, type, connect_json_true(j, "optional"));
	size_t before = r->expansion_bytes;
	*out = s;
	r->depth++;
	bool good = read_children(r, j, s) && read_details(r, j, s);
	r->depth--;
	s->all_fallbacks_bytes = r->expansion_bytes - before;
	return good;
}

bool
connect_json_to_schema(struct rk_arena *a, const struct rk_json *j, const struct connect_schema **s,
    struct connect_error *e)
{
	*s = NULL;
	return j == NULL || j->kind == RK_JSON_NULL
	    || read_schema(&(struct reader){ { .use_defaults = true }, a, e, .is_in_schema = true }, j, s);
}

struct rk_str
connect_json_source(struct rk_str document, const struct rk_json *m)
{
	if (m->next != NULL && m->next->pos > m->pos)
		document.len = m->next->pos;
	return rk_str_from(document, m->pos);
}

bool
connect_json_cached_schema(struct connect_context *c, struct rk_str text, const struct connect_schema **s)
{
	struct entry {
		struct rk_str text;
		const struct connect_schema *schema;
	};
	const void **slot = connect_context_slot(c, NULL, rk_hash(text.at, (size_t)text.len, 0));
	const struct entry *known = *slot;

	if (known != NULL && rk_str_eq(known->text, text)) {
		*s = known->schema;
		return true;
	}
	struct entry *e = connect_new(&c->cache, struct entry);
	e->text = rk_arena_str(&c->cache, text);
	const struct rk_json *j = connect_json_parse(&c->cache, e->text, &c->error);
	if (j == NULL || !connect_json_to_schema(&c->cache, j, &e->schema, &c->error))
		return false;
	*slot = e;
	*s = e->schema;
	return true;
}
