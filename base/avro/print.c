/* print.c - see print.h. */
#include "base/avro/print.h"
#include <math.h>
#include "base/avro/cursor.h"
#include "base/formats/escape.h"
#include "base/formats/json_write.h"
#include "base/formats/real.h"
#include "base/formats/utf8.h"

enum { DECIMAL_BYTES_MAX = 16, DECIMAL_SCALE_MAX = 40 };

struct printer {
	struct rk_avro_cursor in;
	struct rk_json_writer json;
	enum rk_avro_style style;
};

/* Invalid UTF-8 becomes U+FFFD. Of binary data, each byte is a code point. */
static void
print_text(struct printer *p, struct rk_str s, bool is_binary)
{
	char text[RK_JSON_ESCAPE_MAX];

	rk_json_put(&p->json, "\"");
	while (s.len > 0 && !p->json.out->over) {
		uint32_t code = (uint8_t)*s.at;
		if (code < 0x80) {
			rk_out_put(p->json.out, text, (uint32_t)rk_json_escape_next(&s, RK_JSON_JACKSON, text));
			continue;
		}
		int32_t len = is_binary ? 1 : rk_utf8_decode(s, &code);
		rk_out_put(p->json.out, text, (uint32_t)rk_utf8_encode(text, len == 0 ? 0xfffd : code));
		s = rk_str_from(s, len == 0 ? 1 : len);
	}
	rk_json_put(&p->json, "\"");
}

static void
print_decimal(struct printer *p, struct rk_str bytes, int32_t scale)
{
	bool is_negative = (bytes.at[0] & 0x80) != 0;
	__uint128_t n = is_negative ? ~(__uint128_t)0 : 0;
	char text[DECIMAL_SCALE_MAX + 8] = "", *at = text + sizeof text - 1;

	for (int32_t i = 0; i < bytes.len; i++)
		n = n << 8 | (uint8_t)bytes.at[i];
	n = is_negative ? -n : n;
	for (int32_t digits = 0; n > 0 || digits <= scale; n /= 10) {
		*--at = (char)('0' + n % 10);
		if (++digits == scale)
			*--at = '.';
	}
	rk_out_print(p->json.out, "%s%s", is_negative ? "-" : "", at);
}

static void
print_bytes(struct printer *p, const struct rk_avro_type *t, struct rk_str bytes)
{
	if (p->style == RK_AVRO_READABLE && t->is_decimal && bytes.len > 0 && bytes.len <= DECIMAL_BYTES_MAX && t->scale >= 0
	    && t->scale <= DECIMAL_SCALE_MAX)
		print_decimal(p, bytes, t->scale);
	else
		print_text(p, bytes, true);
}

static void
print_real(struct printer *p, bool is_float)
{
	double d = rk_avro_real(&p->in, is_float);
	char text[RK_REAL_TEXT];

	rk_out_print(p->json.out, isfinite(d) ? "%s" : "\"%s\"", rk_real_text(d, is_float, text));
}

static void print_value(struct printer *, const struct rk_avro_type *);

/* An item of an array has the null name. */
static void
print_member(struct printer *p, bool is_first, struct rk_str name, const struct rk_avro_type *t)
{
	rk_json_put(&p->json, is_first ? "" : ",");
	if (name.len >= 0) {
		print_text(p, name, false);
		rk_json_put(&p->json, ":");
	}
	print_value(p, t);
	if (p->json.out->over)
		rk_avro_fail(&p->in, "its text is too long");
}

static void
print_container(struct printer *p, const struct rk_avro_type *t)
{
	if (!rk_avro_enter(&p->in, t->count))
		return;
	rk_json_put(&p->json, t->kind == RK_AVRO_ARRAY ? "[" : "{");
	for (uint32_t i = 0; i < t->count && p->in.why == NULL; i++)
		print_member(p, i == 0, t->members[i].name, t->members[i].type);
	for (uint32_t left, printed = 0; t->kind != RK_AVRO_RECORD && (left = rk_avro_block(&p->in)) > 0;)
		for (; left > 0 && p->in.why == NULL; left--)
			print_member(p, printed++ == 0, t->kind == RK_AVRO_MAP ? rk_avro_bytes(&p->in) : RK_STR_NULL, t->items);
	rk_json_put(&p->json, t->kind == RK_AVRO_ARRAY ? "]" : "}");
	p->in.depth--;
}

static void
print_choice(struct printer *p, const struct rk_avro_type *t)
{
	uint32_t index;

	if (!rk_avro_index(&p->in, t->count, &index))
		return;
	const struct rk_avro_member *m = &t->members[index];
	if (t->kind == RK_AVRO_ENUM) {
		print_text(p, m->name, false);
	} else if (p->style == RK_AVRO_READABLE || m->type->kind == RK_AVRO_NULL) {
		print_value(p, m->type);
	} else {
		rk_json_put(&p->json, "{");
		print_member(p, true, m->name, m->type);
		rk_json_put(&p->json, "}");
	}
}

static void
print_value(struct printer *p, const struct rk_avro_type *t)
{
	switch (t->kind) {
	case RK_AVRO_NULL: rk_json_put(&p->json, "null"); break;
	case RK_AVRO_BOOLEAN: rk_json_put(&p->json, rk_avro_boolean(&p->in) ? "true" : "false"); break;
	case RK_AVRO_INT: rk_json_put_int(&p->json, rk_avro_int(&p->in)); break;
	case RK_AVRO_LONG: rk_json_put_int(&p->json, rk_avro_long(&p->in)); break;
	case RK_AVRO_FLOAT:
	case RK_AVRO_DOUBLE: print_real(p, t->kind == RK_AVRO_FLOAT); break;
	case RK_AVRO_BYTES: print_bytes(p, t, rk_avro_bytes(&p->in)); break;
	case RK_AVRO_FIXED: print_bytes(p, t, rk_avro_fixed(&p->in, t->count)); break;
	case RK_AVRO_STRING: print_text(p, rk_avro_bytes(&p->in), false); break;
	case RK_AVRO_ARRAY:
	case RK_AVRO_MAP:
	case RK_AVRO_RECORD: print_container(p, t); break;
	case RK_AVRO_ENUM:
	case RK_AVRO_UNION: print_choice(p, t); break;
	}
}

const char *
rk_avro_print(const struct rk_avro_type *t, struct rk_str datum, enum rk_avro_style style, struct rk_out *out)
{
	struct printer p = { rk_avro_begin(datum), { .out = out }, style };

	if (t->kind == RK_AVRO_BYTES)
		print_bytes(&p, t, rk_avro_fixed(&p.in, datum.len));
	else
		print_value(&p, t);
	return !rk_avro_end(&p.in) ? p.in.why : out->over ? "its text is too long" : NULL;
}
