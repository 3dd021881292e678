/* describe.c - a Connect schema as the text of an Avro schema, byte for byte as Confluent's converter registers it. */
#include <ctype.h>
#include <math.h>
#include "base/formats/json_write.h"
#include "base/formats/utf8.h"
#include "src/connect/avro/avro.h"
#include "src/connect/data/number.h"

enum { TEXT_MAX = 4 << 20, DEFINITIONS_MAX = 4096 };

#define OPTIONAL(name, type) "{\"name\":\"" name "\",\"type\":[\"null\"," type "],\"default\":null}"
#define SCALAR(name) OPTIONAL(name, "\"" name "\"") ","
static const char anything[] = "{\"type\":\"record\",\"name\":\"Anything\",\"namespace\":\"" CONNECT_AVRO_SPACE "\","
    "\"fields\":[" SCALAR("boolean") SCALAR("bytes") SCALAR("double") SCALAR("float") SCALAR("int") SCALAR("long")
    SCALAR("string") OPTIONAL("array", "{\"type\":\"array\",\"items\":\"Anything\"}") ","
    OPTIONAL("map", "{\"type\":\"array\",\"items\":{\"type\":\"record\",\"name\":\"MapEntry\",\"fields\":["
    "{\"name\":\"key\",\"type\":\"Anything\"},{\"name\":\"value\",\"type\":\"Anything\"}]}}") "]}";

struct definition {
	const char *name;
	const struct connect_schema *schema;
};

struct describer {
	const struct connect_avro_options *options;
	struct rk_arena *arena;
	struct connect_error *error;
	struct connect_buffer *out;
	struct rk_str space; /* the current namespace */
	struct definition *defined;
	uint32_t count, unnamed;
};

/* --- names */

/* Java percent-encodes the name as for a form, and then replaces what is still invalid. */
const char *
connect_avro_name(const struct connect_avro_options *o, struct rk_arena *a, const char *name, bool is_full)
{
	struct connect_buffer b = { 0 };

	if (!o->scrubs_names)
		return name;
	for (const char *p = name; *p != '\0'; p++) {
		if (isdigit((uint8_t)*p) && (p == name || (is_full && p[-1] == '.')))
			connect_put_char(&b, 'x');
		if (isalnum((uint8_t)*p) || (is_full && *p == '.'))
			connect_put_char(&b, *p);
		else if (strchr("_ .-*", *p) != NULL)
			connect_put_char(&b, '_');
		else
			connect_put_format(&b, "_%02X", (uint8_t)*p);
	}
	return connect_buffer_finish(&b, a).at;
}

/* Java accepts the letters of all scripts. */
static bool
check_name(struct describer *d, const char *name)
{
	bool good = *name != '\0' && !isdigit((uint8_t)*name);

	for (const char *p = name; *p != '\0'; p++)
		good &= isalnum((uint8_t)*p) || *p == '_' || (uint8_t)*p >= 0x80;
	return good || connect_fatal(d->error, "\"%.200s\" is not a valid Avro name. Set field.name.adjustment.mode and "
	    "schema.name.adjustment.mode to avro in the PostgreSQL source, or scrub.invalid.names=true in the converter",
	    name);
}

enum rk_avro_kind
connect_avro_kind(const struct connect_avro_options *o, const struct connect_schema *s)
{
	switch (s->type) {
	case CONNECT_INT64: return RK_AVRO_LONG;
	case CONNECT_FLOAT32: return RK_AVRO_FLOAT;
	case CONNECT_FLOAT64: return RK_AVRO_DOUBLE;
	case CONNECT_BOOLEAN: return RK_AVRO_BOOLEAN;
	case CONNECT_STRING:
		return o->is_enhanced && connect_schema_parameter(s, CONNECT_AVRO_ENUM) != NULL ? RK_AVRO_ENUM : RK_AVRO_STRING;
	case CONNECT_BYTES:
		return s->name != NULL && connect_schema_parameter(s, "connect.fixed.size") != NULL ? RK_AVRO_FIXED : RK_AVRO_BYTES;
	case CONNECT_ARRAY: return RK_AVRO_ARRAY;
	case CONNECT_MAP:
		return s->keys->type == CONNECT_STRING && (!s->keys->is_optional || o->has_optional_keys) ? RK_AVRO_MAP
		                                                                                          : RK_AVRO_ARRAY;
	case CONNECT_STRUCT: return connect_schema_is(s, CONNECT_AVRO_UNION) ? RK_AVRO_UNION : RK_AVRO_RECORD;
	default: return RK_AVRO_INT;
	}
}

/* --- equality, because a named type is defined only once */

static bool
same_text(const char *a, const char *b)
{
	return rk_str_eq(rk_str_of(a), rk_str_of(b));
}

static bool
same_parameters(const struct connect_schema *a, const struct connect_schema *b)
{
	bool same = a->parameter_count == b->parameter_count;

	for (uint32_t i = 0; same && i < a->parameter_count; i++)
		same = same_text(a->parameters[i].name, b->parameters[i].name)
		    && same_text(a->parameters[i].value, b->parameters[i].value);
	return same;
}

static bool
same_properties(const struct connect_schema *a, const struct connect_schema *b)
{
	return same_text(a->name, b->name) && same_text(a->doc, b->doc) && a->version == b->version && same_parameters(a, b)
	    && connect_value_equal(a->fallback, b->fallback);
}

static bool same_structure(const struct connect_schema *, const struct connect_schema *);

static bool
same_schema(const struct connect_schema *a, const struct connect_schema *b)
{
	return a == b
	    || (a != NULL && b != NULL && a->is_optional == b->is_optional && same_properties(a, b) && same_structure(a, b));
}

static bool
same_structure(const struct connect_schema *a, const struct connect_schema *b)
{
	bool same = a->type == b->type && a->field_count == b->field_count && a->scale == b->scale
	    && same_schema(a->keys, b->keys) && same_schema(a->values, b->values);

	for (uint32_t i = 0; same && i < a->field_count; i++)
		same = rk_str_eq(a->fields[i].name, b->fields[i].name) && same_schema(a->fields[i].schema, b->fields[i].schema);
	return same;
}

/* --- properties */

/* Unlike in JsonConverter, characters above U+FFFF are not escaped. Of binary data, each byte is a code point. */
static void
put_string(struct connect_buffer *b, struct rk_str s, bool is_binary)
{
	connect_put_char(b, '"');
	while (s.len > 0) {
		uint8_t byte = (uint8_t)*s.at;
		char *to = connect_room(b, RK_JSON_ESCAPE_MAX);
		size_t len = (size_t)rk_json_escape_next(&s, RK_JSON_JACKSON, to);
		b->len += is_binary && byte >= 0x80 ? rk_utf8_encode(to, byte) : len;
	}
	connect_put_char(b, '"');
}

static void
put_key(struct connect_buffer *b, struct rk_str name)
{
	connect_put_comma(b);
	put_string(b, name, false);
	connect_put_char(b, ':');
}

/* Writes nothing for NULL. */
static void
put_property(struct connect_buffer *b, const char *name, const char *value)
{
	if (value == NULL)
		return;
	put_key(b, rk_str_of(name));
	put_string(b, rk_str_of(value), false);
}

static const char *
parameter(struct describer *d, const struct connect_schema *s, const char *kind, const char *name)
{
	return s->parameter_count == 0 ? NULL
	    : connect_schema_parameter(s, connect_print(d->arena, CONNECT_AVRO_SPACE ".%s%s", kind, name));
}

static bool
put_number(struct describer *d, const char *name, const char *text)
{
	struct connect_value n;

	if (!connect_integer_parse(rk_str_of(text), CONNECT_INT32, &n))
		return connect_fatal(d->error, "The parameter for its %s is not a number", name);
	connect_put_member_int(d->out, name, n.integer);
	return true;
}

static void put_default(struct describer *, const struct connect_schema *, struct connect_value);

static void
put_default_items(struct describer *d, const struct connect_schema *s, struct connect_value v)
{
	bool is_object = connect_avro_kind(d->options, s) != RK_AVRO_ARRAY;
	struct connect_buffer *b = d->out;

	connect_put_char(b, is_object ? '{' : '[');
	for (uint32_t i = 0; v.type == CONNECT_STRUCT && i < v.schema->field_count; i++) {
		put_key(b, rk_str_of(connect_avro_name(d->options, d->arena, v.schema->fields[i].name.at, false)));
		put_default(d, v.schema->fields[i].schema, connect_field(v, i, true));
	}
	for (uint32_t i = 0; v.type == CONNECT_ARRAY && i < v.count; i++) {
		connect_put_comma(b);
		put_default(d, s->values, v.items[i]);
	}
	for (uint32_t i = 0; v.type == CONNECT_MAP && i < v.count; i++) {
		connect_put_comma(b);
		connect_put_text(b, is_object ? "" : "[");
		put_default(d, s->keys, v.items[2 * i]);
		connect_put_char(b, is_object ? ':' : ',');
		put_default(d, s->values, v.items[2 * i + 1]);
		connect_put_text(b, is_object ? "" : "]");
	}
	connect_put_char(b, is_object ? '}' : ']');
}

static void
put_default(struct describer *d, const struct connect_schema *s, struct connect_value v)
{
	struct connect_buffer *b = d->out;

	switch (v.type) {
	case CONNECT_NULL: connect_put_text(b, "null"); break;
	case CONNECT_BOOLEAN: connect_put_text(b, v.integer ? "true" : "false"); break;
	case CONNECT_FLOAT32:
	case CONNECT_FLOAT64:
		connect_put_text(b, isfinite(v.real) ? "" : "\"");
		connect_put_real(b, v);
		connect_put_text(b, isfinite(v.real) ? "" : "\"");
		break;
	case CONNECT_STRING:
	case CONNECT_BYTES:
	case CONNECT_DECIMAL: put_string(b, v.text, v.type != CONNECT_STRING); break;
	case CONNECT_ARRAY:
	case CONNECT_MAP:
	case CONNECT_STRUCT:
		if (v.type != s->type || b->len > TEXT_MAX)
			connect_put_text(b, "null");
		else if (connect_avro_kind(d->options, s) == RK_AVRO_UNION && v.schema->field_count > 0)
			put_default(d, v.schema->fields[0].schema, connect_field(v, 0, true));
		else
			put_default_items(d, s, v);
		break;
	case CONNECT_DATE: connect_put_int(b, v.integer / (s->logical == CONNECT_LOGICAL_DATE ? CONNECT_DAY_MS : 1)); break;
	default: connect_put_int(b, v.integer);
	}
}

static void
put_metadata(struct describer *d, const struct connect_schema *s)
{
	bool is_field_default = connect_schema_parameter(s, CONNECT_AVRO_FIELD_DEFAULT) != NULL;
	struct connect_buffer *b = d->out;

	put_property(b, "connect.doc", s->doc);
	if (s->has_version)
		connect_put_member_int(b, "connect.version", s->version);
	if (s->parameter_count > (is_field_default ? 1 : 0)) {
		connect_put_object(b, "connect.parameters");
		for (uint32_t i = 0; i < s->parameter_count; i++)
			if (strcmp(s->parameters[i].name, CONNECT_AVRO_FIELD_DEFAULT) != 0)
				put_property(b, s->parameters[i].name, s->parameters[i].value);
		connect_put_char(b, '}');
	}
	if (s->fallback.type != CONNECT_NULL && !is_field_default) {
		connect_put_member(b, "connect.default");
		put_default(d, s, s->fallback);
	}
	put_property(b, "connect.name", s->name);
	put_property(b, "connect.type", s->type == CONNECT_INT8 ? "int8" : s->type == CONNECT_INT16 ? "int16" : NULL);
}

/* Also ends the type's object. */
static bool
put_properties(struct describer *d, const struct connect_schema *s)
{
	static const char *const logical_types[] = { NULL, "decimal", "date", "time-millis", "timestamp-millis" };

	if (s->logical == CONNECT_LOGICAL_DECIMAL) {
		const char *precision = connect_schema_parameter(s, "connect.decimal.precision");
		connect_put_member_int(d->out, "scale", s->scale);
		if (!put_number(d, "precision", precision == NULL ? "64" : precision))
			return false;
	}
	if (d->options->has_metadata)
		put_metadata(d, s);
	put_property(d->out, "logicalType", logical_types[s->logical]);
	for (uint32_t i = 0; i < s->parameter_count; i++)
		if (rk_after_prefix(s->parameters[i].name, "avro") != NULL)
			put_property(d->out, s->parameters[i].name, s->parameters[i].value);
	connect_put_char(d->out, '}');
	return true;
}

/* --- types */

static bool put_schema(struct describer *, const struct connect_schema *);

static bool
put_field(struct describer *d, const char *name, const struct connect_schema *s, const char *doc)
{
	struct connect_value fallback = s->fallback;

	connect_put_object(d->out, NULL);
	put_property(d->out, "name", name);
	connect_put_member(d->out, "type");
	if (!check_name(d, name) || !put_schema(d, s))
		return connect_wrap(d->error, "Field %.200s", name);
	put_property(d->out, "doc", doc);
	/* Pairs are not a valid default for an array of entries. */
	bool has_pairs = fallback.type == CONNECT_MAP && fallback.count > 0 && connect_avro_kind(d->options, s) != RK_AVRO_MAP;
	if ((s->is_optional || fallback.type != CONNECT_NULL) && !has_pairs) {
		connect_put_member(d->out, "default");
		put_default(d, s, fallback);
	}
	connect_put_char(d->out, '}');
	return true;
}

static bool
put_record(struct describer *d, const struct connect_schema *s)
{
	put_property(d->out, "doc", parameter(d, s, "record.doc", ""));
	connect_put_array(d->out, "fields");
	for (const struct connect_field *f = s->fields; s->field_count > 0 && f < s->fields + s->field_count; f++)
		if (!put_field(d, connect_avro_name(d->options, d->arena, f->name.at, false), f->schema,
		        parameter(d, s, "field.doc.", f->name.at)))
			return false;
	connect_put_char(d->out, ']');
	return put_properties(d, s);
}

static bool
put_map_entry(struct describer *d, const struct connect_schema *s)
{
	connect_put_array(d->out, "fields");
	if (!put_field(d, "key", s->keys, NULL) || !put_field(d, "value", s->values, NULL))
		return false;
	connect_put_char(d->out, ']');
	put_property(d->out, "connect.internal.type", s->name == NULL ? NULL : "MapEntry");
	connect_put_char(d->out, '}');
	return true;
}

static bool
put_enum(struct describer *d, const struct connect_schema *s, const char *name)
{
	put_property(d->out, "doc", parameter(d, s, "enum.doc.", name));
	connect_put_array(d->out, "symbols");
	for (uint32_t i = 0; i < s->parameter_count; i++) {
		const char *symbol = rk_after_prefix(s->parameters[i].name, CONNECT_AVRO_ENUM ".");
		if (symbol != NULL) {
			connect_put_comma(d->out);
			put_string(d->out, rk_str_of(symbol), false);
		}
	}
	connect_put_char(d->out, ']');
	put_property(d->out, "default", parameter(d, s, "enum.default.", name));
	return put_properties(d, s);
}

/* Equal structs without a name share one. */
static const char *
full_name(struct describer *d, const struct connect_schema *s)
{
	if (s->type == CONNECT_STRING)
		return connect_schema_parameter(s, CONNECT_AVRO_ENUM);
	if (s->name != NULL)
		return connect_avro_name(d->options, d->arena, s->name, true);
	if (s->type == CONNECT_MAP)
		return CONNECT_AVRO_MAP_ENTRY;
	for (uint32_t i = 0; i < d->count; i++)
		if (same_properties(d->defined[i].schema, s) && same_structure(d->defined[i].schema, s))
			return d->defined[i].name;
	return ++d->unnamed == 1 ? CONNECT_AVRO_UNNAMED : connect_print(d->arena, CONNECT_AVRO_UNNAMED "%u", d->unnamed);
}

static bool
put_named(struct describer *d, const struct connect_schema *s, enum rk_avro_kind kind)
{
	const char *full = full_name(d, s), *name = rk_avro_simple_name(full);
	struct rk_str outer = d->space, space = { full, (int32_t)rk_max(name - full - 1, 0) };

	for (uint32_t i = 0; i < d->count; i++)
		if (strcmp(d->defined[i].name, full) == 0) {
			put_string(d->out, rk_str_of(rk_str_eq(space, outer) ? name : full), false);
			return same_structure(d->defined[i].schema, s)
			    || connect_fatal(d->error, "Two different types have the name %.200s", full);
		}
	connect_append(d->arena, d->defined, d->count) = (struct definition){ full, s };
	connect_put_char(d->out, '{');
	put_property(d->out, "type", rk_avro_kind_names[kind]);
	put_property(d->out, "name", name);
	put_property(d->out, "namespace", rk_str_eq(space, outer) ? NULL : connect_copy(d->arena, space));
	if (!check_name(d, name))
		return false;
	if (kind == RK_AVRO_ENUM)
		return put_enum(d, s, name);
	if (kind == RK_AVRO_FIXED)
		return put_number(d, "size", connect_schema_parameter(s, "connect.fixed.size")) && put_properties(d, s);
	d->space = space;
	bool good = s->type == CONNECT_MAP ? put_map_entry(d, s) : put_record(d, s);
	d->space = outer;
	return good;
}

/* As if the schema were required. */
static bool
put_type(struct describer *d, const struct connect_schema *s)
{
	enum rk_avro_kind kind = connect_avro_kind(d->options, s);
	struct connect_buffer *b = d->out;
	size_t start = b->len;

	if (b->len > TEXT_MAX || d->count > DEFINITIONS_MAX)
		return connect_fatal(d->error, "The schema is too large");
	if (kind == RK_AVRO_UNION)
		return connect_fatal(d->error, "A union must not contain a union");
	if (kind >= RK_AVRO_RECORD)
		return put_named(d, s, kind);
	connect_put_char(b, '{');
	put_property(b, "type", rk_avro_kind_names[kind]);
	size_t bare_len = b->len + 1;
	if (kind == RK_AVRO_ARRAY || kind == RK_AVRO_MAP) {
		connect_put_member(b, kind == RK_AVRO_MAP ? "values" : "items");
		if (!(kind == RK_AVRO_ARRAY && s->type == CONNECT_MAP ? put_named(d, s, RK_AVRO_RECORD) : put_schema(d, s->values)))
			return false;
	}
	if (!put_properties(d, s))
		return false;
	if (b->len == bare_len) {
		b->len = start;
		connect_put_json_text(b, rk_avro_kind_names[kind]);
	}
	return true;
}

static bool
put_schema(struct describer *d, const struct connect_schema *s)
{
	bool is_union = connect_avro_kind(d->options, s) == RK_AVRO_UNION;
	bool is_null_last = s->fallback.type != CONNECT_NULL && s->type != CONNECT_STRUCT;

	if (!is_union && !s->is_optional)
		return put_type(d, s);
	connect_put_text(d->out, s->is_optional && !is_null_last ? "[\"null\"" : "[");
	for (uint32_t i = 0; i < (is_union ? s->field_count : 1); i++) {
		connect_put_comma(d->out);
		if (!put_type(d, is_union ? s->fields[i].schema : s))
			return false;
	}
	connect_put_text(d->out, is_null_last ? ",\"null\"]" : "]");
	return true;
}

struct rk_str
connect_avro_describe(const struct connect_avro_options *o, struct connect_context *c, const struct connect_schema *s)
{
	struct connect_buffer b = { 0 };

	if (s == NULL)
		return rk_str_of(anything);
	bool good = put_schema(&(struct describer){ o, &c->arena, &c->error, &b, .space = rk_lit("") }, s)
	    && (b.len <= TEXT_MAX || connect_fatal(&c->error, "The schema is too large"));
	if (good)
		return connect_buffer_finish(&b, &c->arena);
	connect_buffer_free(&b);
	return RK_STR_NULL;
}
