/* defaults.c - the binary encoding of a default, which a schema has as JSON. */
#include "base/formats/escape.h"
#include "base/formats/utf8.h"
#include "src/connect/avro/avro.h"
#include "src/connect/data/number.h"

struct encoder {
	struct connect_buffer out;
	int64_t steps_left;
	int depth;
};

static bool put_value(struct encoder *, const struct rk_avro_type *, const struct rk_json *);

/* Each character is a byte. */
static bool
put_binary(struct connect_buffer *b, const struct rk_avro_type *t, struct rk_str text)
{
	uint32_t count = 0, code;

	for (int32_t i = 0; i < text.len; i++)
		count += (text.at[i] & 0xc0) != 0x80;
	if (t->kind == RK_AVRO_BYTES)
		connect_avro_put_long(b, count);
	for (int32_t len; text.len > 0; text = rk_str_from(text, len)) {
		if ((len = rk_utf8_decode(text, &code)) == 0 || code > 0xff)
			return false;
		connect_put_char(b, (char)code);
	}
	return t->kind == RK_AVRO_BYTES || count == t->count;
}

static bool
put_items(struct encoder *e, const struct rk_avro_type *t, const struct rk_json *j)
{
	if (j->count > 0)
		connect_avro_put_long(&e->out, j->count);
	for (const struct rk_json *item = j->first; item != NULL; item = item->next) {
		if (t->kind == RK_AVRO_MAP)
			connect_avro_put_bytes(&e->out, item->name);
		if (!put_value(e, t->items, item))
			return false;
	}
	connect_avro_put_long(&e->out, 0);
	return true;
}

static bool
put_fields(struct encoder *e, const struct rk_avro_type *t, const struct rk_json *j)
{
	for (const struct rk_avro_member *m = t->members; m < t->members + t->count; m++) {
		const struct rk_json *value = rk_json_get(j, m->name.at);
		e->steps_left -= j->count;
		if (!put_value(e, m->type, value != NULL ? value : rk_json_get(m->json, "default")))
			return false;
	}
	return true;
}

/* The first branch or symbol that fits. */
static bool
put_choice(struct encoder *e, const struct rk_avro_type *t, const struct rk_json *j)
{
	size_t start = e->out.len;

	for (uint32_t i = 0; i < t->count && e->steps_left-- > 0; i++) {
		e->out.len = start;
		connect_avro_put_long(&e->out, i);
		if (t->kind == RK_AVRO_ENUM ? rk_str_eq(t->members[i].name, j->text) : put_value(e, t->members[i].type, j))
			return true;
	}
	return false;
}

static bool
put_typed(struct encoder *e, const struct rk_avro_type *t, const struct rk_json *j)
{
	bool is_text = j->kind == RK_JSON_STRING, is_number = j->kind == RK_JSON_NUMBER;
	struct connect_value v;

	switch (t->kind) {
	case RK_AVRO_NULL: return j->kind == RK_JSON_NULL;
	case RK_AVRO_BOOLEAN:
		connect_put_char(&e->out, j->kind == RK_JSON_TRUE);
		return j->kind == RK_JSON_TRUE || j->kind == RK_JSON_FALSE;
	case RK_AVRO_INT:
	case RK_AVRO_LONG:
		if (!is_number || !connect_integer_parse(j->text, t->kind == RK_AVRO_INT ? CONNECT_INT32 : CONNECT_INT64, &v))
			return false;
		connect_avro_put_long(&e->out, v.integer);
		return true;
	case RK_AVRO_FLOAT:
	case RK_AVRO_DOUBLE:
		if ((!is_number && !is_text) || !connect_real_parse(j->text, CONNECT_FLOAT64, &v))
			return false;
		connect_avro_put_real(&e->out, v.real, t->kind == RK_AVRO_FLOAT);
		return true;
	case RK_AVRO_STRING: connect_avro_put_bytes(&e->out, j->text); return is_text;
	case RK_AVRO_BYTES:
	case RK_AVRO_FIXED: return is_text && put_binary(&e->out, t, j->text);
	case RK_AVRO_ARRAY: return j->kind == RK_JSON_ARRAY && put_items(e, t, j);
	case RK_AVRO_MAP: return j->kind == RK_JSON_OBJECT && put_items(e, t, j);
	case RK_AVRO_RECORD: return j->kind == RK_JSON_OBJECT && put_fields(e, t, j);
	default: return (is_text || t->kind == RK_AVRO_UNION) && put_choice(e, t, j);
	}
}

static bool
put_value(struct encoder *e, const struct rk_avro_type *t, const struct rk_json *j)
{
	if (j == NULL || e->depth == RK_AVRO_DEPTH_MAX)
		return false;
	e->steps_left -= 8 + rk_max(j->text.len, 0) + rk_max(j->name.len, 0);
	e->depth++;
	bool good = e->steps_left >= 0 && put_typed(e, t, j);
	e->depth--;
	return good;
}

struct rk_str
connect_avro_default(const struct rk_avro_type *t, const struct rk_json *j, int64_t *steps_left, struct rk_arena *a)
{
	struct encoder e = { .steps_left = *steps_left };
	struct rk_str bytes = put_value(&e, t, j) ? rk_arena_str(a, connect_buffer_str(&e.out)) : RK_STR_NULL;

	*steps_left = e.steps_left;
	connect_buffer_free(&e.out);
	return bytes;
}
