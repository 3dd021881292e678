/* json_write.c - schemas and values as JsonConverter writes them. The bytes of a key choose its partition, so they must
 * equal Java's. */
#include <math.h>
#include "src/connect/data/converter.h"
#include "src/connect/data/number.h"

const char *const connect_json_type_names[CONNECT_STRUCT + 1] = { "", "int8", "int16", "int32", "int64", "float",
	"double", "boolean", "string", "bytes", "array", "map", "struct" };

struct writer {
	struct connect_json_options options;
	struct connect_buffer *out;
	struct connect_error *error;
};

static bool put_value(const struct writer *, const struct connect_schema *, const struct connect_value *);

static bool
put_struct(const struct writer *w, const struct connect_value *v)
{
	connect_put_char(w->out, '{');
	for (uint32_t i = 0; i < v->schema->field_count; i++) {
		const struct connect_field *f = &v->schema->fields[i];
		if (i > 0)
			connect_put_char(w->out, ',');
		connect_put_json_str(w->out, f->name);
		connect_put_char(w->out, ':');
		if (!put_value(w, f->schema, &v->items[i]))
			return connect_wrap(w->error, "Field %.200s", f->name.at);
	}
	connect_put_char(w->out, '}');
	return true;
}

static bool
put_array(const struct writer *w, const struct connect_schema *s, const struct connect_value *v)
{
	connect_put_char(w->out, '[');
	for (uint32_t i = 0; i < v->count; i++) {
		connect_put_comma(w->out);
		if (!put_value(w, s == NULL ? NULL : s->values, &v->items[i]))
			return false;
	}
	connect_put_char(w->out, ']');
	return true;
}

/* An object if the keys are strings, otherwise an array of pairs. */
static bool
put_map(const struct writer *w, const struct connect_schema *s, const struct connect_value *v)
{
	bool is_object = s == NULL || s->keys->type == CONNECT_STRING;

	for (uint32_t i = 0; s == NULL && i < v->count; i++)
		is_object &= v->items[2 * i].type == CONNECT_STRING;
	connect_put_char(w->out, is_object ? '{' : '[');
	for (uint32_t i = 0; i < v->count; i++) {
		connect_put_comma(w->out);
		connect_put_text(w->out, is_object ? "" : "[");
		if (is_object && v->items[2 * i].type == CONNECT_NULL)
			connect_put_text(w->out, "\"null\"");
		else if (!put_value(w, s == NULL ? NULL : s->keys, &v->items[2 * i]))
			return false;
		connect_put_char(w->out, is_object ? ':' : ',');
		if (!put_value(w, s == NULL ? NULL : s->values, &v->items[2 * i + 1]))
			return false;
		connect_put_text(w->out, is_object ? "" : "]");
	}
	connect_put_char(w->out, is_object ? '}' : ']');
	return true;
}

static void
put_quoted_base64(struct connect_buffer *b, struct rk_str bytes)
{
	connect_put_char(b, '"');
	connect_put_base64(b, bytes);
	connect_put_char(b, '"');
}

static bool
put_logical(const struct writer *w, const struct connect_schema *s, const struct connect_value *v)
{
	if (s == NULL)
		return connect_fail(w->error, "A %s value needs a schema", connect_type_name(v->type));
	if (s->logical == CONNECT_LOGICAL_DECIMAL && w->options.numeric_decimals)
		connect_put_decimal(w->out, *v, false);
	else if (!connect_value_check_logical(s, v, w->error))
		return false;
	else if (s->logical == CONNECT_LOGICAL_DECIMAL)
		put_quoted_base64(w->out, v->text);
	else
		connect_put_int(w->out, s->logical == CONNECT_LOGICAL_DATE ? v->integer / CONNECT_DAY_MS : v->integer);
	return true;
}

static bool
put_value(const struct writer *w, const struct connect_schema *s, const struct connect_value *v)
{
	if (v->type == CONNECT_NULL && s != NULL && (w->options.use_defaults || (w->options.fills_gaps && !s->is_optional)))
		v = &s->fallback;
	if (v->type == CONNECT_NULL) {
		connect_put_text(w->out, "null");
		return s == NULL || s->is_optional || connect_fail(w->error, "Null value for a required field without a default");
	}
	if (s != NULL && v->type != s->type && v->type != connect_value_type(s))
		return connect_fail(w->error, "Invalid type for %s: %s", connect_type_name(s->type), connect_type_name(v->type));
	switch (v->type) {
	case CONNECT_STRING: connect_put_json_str(w->out, v->text); return true;
	case CONNECT_BYTES: put_quoted_base64(w->out, v->text); return true;
	case CONNECT_BOOLEAN: connect_put_text(w->out, v->integer ? "true" : "false"); return true;
	case CONNECT_FLOAT32:
	case CONNECT_FLOAT64:
		connect_put_text(w->out, isfinite(v->real) ? "" : "\"");
		connect_put_real(w->out, *v);
		connect_put_text(w->out, isfinite(v->real) ? "" : "\"");
		return true;
	case CONNECT_STRUCT: return put_struct(w, v);
	case CONNECT_ARRAY: return put_array(w, s, v);
	case CONNECT_MAP: return put_map(w, s, v);
	case CONNECT_DECIMAL:
	case CONNECT_DATE: return put_logical(w, s, v);
	default: connect_put_int(w->out, v->integer); return true;
	}
}

bool
connect_json_put_value(struct connect_json_options options, struct connect_datum d, struct connect_buffer *b,
    struct connect_error *e)
{
	return put_value(&(struct writer){ options, b, e }, d.schema, &d.value);
}

/* --- schemas */

static bool put_schema(const struct writer *, const struct connect_schema *, const char *field);

static bool
put_children(const struct writer *w, const struct connect_schema *s)
{
	if (s->type == CONNECT_MAP) {
		connect_put_member(w->out, "keys");
		if (!put_schema(w, s->keys, NULL))
			return false;
	}
	if (s->type == CONNECT_MAP || s->type == CONNECT_ARRAY) {
		connect_put_member(w->out, s->type == CONNECT_MAP ? "values" : "items");
		return put_schema(w, s->values, NULL);
	}
	if (s->type != CONNECT_STRUCT)
		return true;
	connect_put_array(w->out, "fields");
	for (uint32_t i = 0; i < s->field_count; i++) {
		connect_put_comma(w->out);
		if (!put_schema(w, s->fields[i].schema, s->fields[i].name.at))
			return false;
	}
	connect_put_char(w->out, ']');
	return true;
}

static bool
put_schema(const struct writer *w, const struct connect_schema *s, const char *field)
{
	struct connect_buffer *b = w->out;

	connect_put_char(b, '{');
	connect_put_member_text(b, "type", connect_json_type_names[s->type]);
	if (!put_children(w, s))
		return false;
	connect_put_member_bool(b, "optional", s->is_optional);
	if (s->name != NULL)
		connect_put_member_text(b, "name", s->name);
	if (s->has_version)
		connect_put_member_int(b, "version", s->version);
	if (s->doc != NULL)
		connect_put_member_text(b, "doc", s->doc);
	if (s->parameter_count > 0) {
		connect_put_object(b, "parameters");
		for (uint32_t i = 0; i < s->parameter_count; i++)
			connect_put_member_text(b, s->parameters[i].name, s->parameters[i].value);
		connect_put_char(b, '}');
	}
	if (s->fallback.type != CONNECT_NULL) {
		connect_put_member(b, "default");
		if (!put_value(w, s, &s->fallback))
			return false;
	}
	if (field != NULL)
		connect_put_member_text(b, "field", field);
	connect_put_char(b, '}');
	return true;
}

bool
connect_json_put_schema(const struct connect_json_options *options, struct connect_context *c,
    const struct connect_schema *s, struct connect_buffer *b)
{
	if (s == NULL) {
		connect_put_text(b, "null");
		return true;
	}
	const void **slot = connect_context_slot(c, options, s->id);
	if (*slot != NULL) {
		connect_put_str(b, *(const struct rk_str *)*slot);
		return true;
	}
	size_t start = b->len;
	if (!put_schema(&(struct writer){ *options, b, &c->error }, s, NULL))
		return false;
	if (b->len - start > INT32_MAX)
		return connect_fail(&c->error, "The schema is larger than 2 GiB");
	struct rk_str *text = connect_new(&c->cache, struct rk_str);
	*text = rk_arena_str(&c->cache, (struct rk_str){ b->at + start, (int32_t)(b->len - start) });
	*slot = text;
	return true;
}
