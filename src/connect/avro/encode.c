/* encode.c - runs a writer: a value in Avro's binary encoding. */
#include "base/formats/escape.h"
#include "base/formats/utf8.h"
#include "src/connect/avro/avro.h"

struct encoder {
	struct connect_buffer *out;
	struct connect_error *error;
	bool keeps_nulls;
};

/* The length of the valid UTF-8 at the start. */
static int32_t
valid_len(struct rk_str s)
{
	int32_t n = 0, len = 1;
	uint32_t code;

	for (; n < s.len && len > 0; n += len)
		len = s.len - n >= 8 && (rk_get64(s.at + n) & 0x8080808080808080) == 0 ? 8
		    : (uint8_t)s.at[n] < 0x80                                          ? 1
		                                                                       : rk_utf8_decode(rk_str_from(s, n), &code);
	return n;
}

/* Readers reject invalid UTF-8, so it becomes U+FFFD, as in JSON. */
static void
put_string(struct connect_buffer *b, struct rk_str s)
{
	if (valid_len(s) == s.len) {
		connect_avro_put_bytes(b, s);
		return;
	}
	struct connect_buffer valid = { 0 };
	for (int32_t len; (len = valid_len(s)) < s.len; s = rk_str_from(s, len + 1)) {
		connect_put(&valid, s.at, (size_t)len);
		connect_put_text(&valid, "\xef\xbf\xbd");
	}
	connect_put_str(&valid, s);
	connect_avro_put_long(b, (int64_t)valid.len);
	connect_put(b, valid.at, valid.len);
	connect_buffer_free(&valid);
}

static bool
put_anything(const struct encoder *e, const struct connect_value *v)
{
	static const enum connect_type types[] = CONNECT_AVRO_ANYTHING_TYPES;
	enum connect_type type = v->type == CONNECT_INT8 || v->type == CONNECT_INT16 ? CONNECT_INT32 : v->type;

	if (type >= CONNECT_STRUCT)
		return connect_fail(e->error, "A %s value needs a schema", connect_type_name(type));
	for (uint32_t field = 0; field < rk_countof(types); field++) {
		connect_avro_put_long(e->out, types[field] == type);
		if (types[field] != type)
			continue;
		if (type == CONNECT_BOOLEAN)
			connect_put_char(e->out, v->integer != 0);
		else if (type == CONNECT_STRING)
			put_string(e->out, v->text);
		else if (type == CONNECT_BYTES)
			connect_avro_put_bytes(e->out, v->text);
		else if (connect_is_real(type))
			connect_avro_put_real(e->out, v->real, type == CONNECT_FLOAT32);
		else
			connect_avro_put_long(e->out, connect_is_integer(type) ? v->integer : v->count);
		uint32_t items = type == CONNECT_MAP ? 2 * v->count : type == CONNECT_ARRAY ? v->count : 0;
		for (uint32_t i = 0; i < items; i++)
			if (!put_anything(e, &v->items[i]))
				return false;
		if (items > 0)
			connect_avro_put_long(e->out, 0);
	}
	return true;
}

static bool
put_null(const struct encoder *e, const struct connect_avro_writer *w)
{
	connect_avro_put_long(e->out, w->null_branch);
	return w->null_branch >= 0 || connect_fail(e->error, "Null value for a required field");
}

static bool put_value(const struct encoder *, const struct connect_avro_writer *, const struct connect_schema *,
    const struct connect_value *);

static bool
put_record(const struct encoder *e, const struct connect_avro_writer *w, const struct connect_schema *s,
    const struct connect_value *v)
{
	for (const struct connect_avro_writer *child = w->children; child < w->children + w->count; child++) {
		if (child->kind == RK_AVRO_NULL) {
			connect_put(e->out, child->constant, child->count);
			continue;
		}
		const struct connect_field *f = &s->fields[child->field];
		const struct connect_value *item = &v->items[child->field];
		if (item->type == CONNECT_NULL && (!e->keeps_nulls || !f->schema->is_optional))
			item = &f->schema->fallback;
		if (!put_value(e, child, f->schema, item))
			return connect_wrap(e->error, "Field %.200s", f->name.at);
	}
	return true;
}

static bool
put_union(const struct encoder *e, const struct connect_avro_writer *w, const struct connect_schema *s,
    const struct connect_value *v)
{
	for (uint32_t i = 0; i < w->count; i++)
		if (v->items[i].type != CONNECT_NULL)
			return put_value(e, &w->children[i], s->fields[i].schema, &v->items[i]);
	return put_null(e, w);
}

static bool
put_container(const struct encoder *e, const struct connect_avro_writer *w, const struct connect_schema *s,
    const struct connect_value *v)
{
	const struct connect_value *item = v->items;

	if (v->count > 0)
		connect_avro_put_long(e->out, v->count);
	for (uint32_t i = 0; i < v->count; i++)
		if ((v->type == CONNECT_MAP && !put_value(e, w->children, s->keys, item++))
		    || !put_value(e, &w->children[w->count - 1], s->values, item++))
			return false;
	connect_avro_put_long(e->out, 0);
	return true;
}

static bool
put_symbol(const struct encoder *e, const struct connect_avro_writer *w, struct rk_str symbol)
{
	for (uint32_t i = 0; i < w->count; i++)
		if (rk_str_eq(w->symbols[i], symbol)) {
			connect_avro_put_long(e->out, i);
			return true;
		}
	return connect_fail(e->error, "The value is not a symbol of its enum");
}

/* A decimal is extended with its sign. */
static bool
put_fixed(const struct encoder *e, const struct connect_avro_writer *w, const struct connect_value *v)
{
	int64_t padding = (int64_t)w->count - v->text.len;

	if (padding < 0 || padding > (v->type == CONNECT_DECIMAL ? UINT16_MAX : 0))
		return connect_fail(e->error, "The value has %d bytes, but its fixed type has %u", v->text.len, w->count);
	while (padding-- > 0)
		connect_put_char(e->out, (v->text.at[0] & 0x80) != 0 ? '\xff' : 0);
	connect_put_str(e->out, v->text);
	return true;
}

static bool
put_integer(const struct encoder *e, const struct connect_schema *s, const struct connect_value *v)
{
	bool is_day = v->type == CONNECT_DATE && s->logical == CONNECT_LOGICAL_DATE;
	int64_t n = is_day ? v->integer / CONNECT_DAY_MS : v->integer;

	connect_avro_put_long(e->out, n);
	return s->type == CONNECT_INT64 || n == (int32_t)n || connect_fail(e->error, "The value does not fit in 32 bits");
}

/* For a value whose type is not its schema's. */
static bool
check_logical(const struct encoder *e, const struct connect_schema *s, const struct connect_value *v)
{
	if (v->type != connect_value_type(s))
		return connect_fail(e->error, "Invalid type for %s: %s", connect_type_name(s->type), connect_type_name(v->type));
	return connect_value_check_logical(s, v, e->error);
}

static bool
put_value(const struct encoder *e, const struct connect_avro_writer *w, const struct connect_schema *s,
    const struct connect_value *v)
{
	if (v->type == CONNECT_NULL)
		return put_null(e, w);
	if (v->type != s->type && !check_logical(e, s, v))
		return false;
	if (v->type == CONNECT_STRUCT && v->schema->field_count != s->field_count)
		return connect_fail(e->error, "The struct does not match its schema");
	if (w->branch >= 0)
		connect_avro_put_long(e->out, w->branch);
	switch (w->kind) {
	case RK_AVRO_BOOLEAN: connect_put_char(e->out, v->integer != 0); return true;
	case RK_AVRO_FLOAT:
	case RK_AVRO_DOUBLE: connect_avro_put_real(e->out, v->real, w->kind == RK_AVRO_FLOAT); return true;
	case RK_AVRO_BYTES: connect_avro_put_bytes(e->out, v->text); return true;
	case RK_AVRO_STRING: put_string(e->out, v->text); return true;
	case RK_AVRO_ARRAY:
	case RK_AVRO_MAP: return put_container(e, w, s, v);
	case RK_AVRO_RECORD: return put_record(e, w, s, v);
	case RK_AVRO_ENUM: return put_symbol(e, w, v->text);
	case RK_AVRO_FIXED: return put_fixed(e, w, v);
	case RK_AVRO_UNION: return put_union(e, w, s, v);
	default: return put_integer(e, s, v);
	}
}

bool
connect_avro_encode(const struct connect_avro_options *o, const struct connect_avro_writer *w, struct connect_datum d,
    struct connect_buffer *b, struct connect_error *error)
{
	const struct encoder e = { b, error, o->keeps_nulls };

	if (d.schema == NULL)
		return put_anything(&e, &d.value);
	if (w->kind != RK_AVRO_BYTES || w->branch >= 0)
		return put_value(&e, w, d.schema, &d.value);
	if (d.value.type != CONNECT_BYTES && !check_logical(&e, d.schema, &d.value))
		return false;
	connect_put_str(b, d.value.text);
	return true;
}
