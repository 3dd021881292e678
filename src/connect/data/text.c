/* text.c - see text.h. */
#include "src/connect/data/text.h"
#include <math.h>
#include "base/formats/escape.h"
#include "src/connect/data/calendar.h"
#include "src/connect/data/number.h"

#define DATE_PATTERN "yyyy-MM-dd"
#define TIME_PATTERN "HH:mm:ss.SSS'Z'"
#define TIMESTAMP_PATTERN DATE_PATTERN "'T'" TIME_PATTERN

enum { GUESS_BYTES_MAX = 64 << 10, GUESS_DIGITS_MAX = 400, GUESS_DEPTH_MAX = 32 };

static void
put_scalar(struct connect_buffer *b, struct connect_value v)
{
	if (connect_is_integer(v.type))
		connect_put_int(b, v.integer);
	else if (connect_is_real(v.type))
		connect_put_real(b, v);
	else if (v.type == CONNECT_DECIMAL)
		connect_put_decimal(b, v, false);
	else if (v.type == CONNECT_STRING)
		connect_put_str(b, v.text);
	else if (v.type == CONNECT_BYTES)
		connect_put_base64(b, v.text);
	else
		connect_put_text(b, v.type == CONNECT_NULL ? "null" : v.integer ? "true" : "false");
}

void
connect_put_java_text(struct connect_buffer *b, struct connect_value v)
{
	bool is_map = v.type == CONNECT_MAP;

	if (v.type == CONNECT_STRUCT) {
		connect_put_text(b, "Struct{");
		for (uint32_t i = 0, written = 0; i < v.schema->field_count; i++) {
			if (v.items[i].type == CONNECT_NULL)
				continue;
			connect_put_format(b, "%s%s=", written++ > 0 ? "," : "", v.schema->fields[i].name.at);
			connect_put_java_text(b, v.items[i]);
		}
		connect_put_char(b, '}');
	} else if (is_map || v.type == CONNECT_ARRAY) {
		connect_put_char(b, is_map ? '{' : '[');
		for (uint32_t i = 0; i < (is_map ? 2 * v.count : v.count); i++) {
			connect_put_text(b, i == 0 ? "" : is_map && i % 2 == 1 ? "=" : ", ");
			connect_put_java_text(b, v.items[i]);
		}
		connect_put_char(b, is_map ? '}' : ']');
	} else if (v.type == CONNECT_DATE) {
		connect_put_date(b, "EEE MMM dd HH:mm:ss zzz yyyy", v.integer);
	} else {
		put_scalar(b, v);
	}
}

static void
put_embedded(struct connect_buffer *b, struct connect_value v)
{
	bool is_quoted = v.type == CONNECT_STRING || v.type == CONNECT_BYTES;

	connect_put_text(b, is_quoted ? "\"" : "");
	for (int32_t i = 0; v.type == CONNECT_STRING && i < v.text.len; i++) {
		if (v.text.at[i] == '"' || v.text.at[i] == '\\')
			connect_put_char(b, '\\');
		connect_put_char(b, v.text.at[i]);
	}
	if (v.type != CONNECT_STRING)
		connect_put_header_text(b, v);
	connect_put_text(b, is_quoted ? "\"" : "");
}

void
connect_put_header_text(struct connect_buffer *b, struct connect_value v)
{
	bool is_map = v.type == CONNECT_MAP;

	if (v.type == CONNECT_STRUCT) {
		connect_put_char(b, '{');
		for (uint32_t i = 0; i < v.schema->field_count; i++) {
			connect_put_text(b, i > 0 ? "," : "");
			put_embedded(b, connect_string(v.schema->fields[i].name));
			connect_put_char(b, ':');
			put_embedded(b, connect_field(v, i, false));
		}
		connect_put_char(b, '}');
	} else if (is_map || v.type == CONNECT_ARRAY) {
		connect_put_char(b, is_map ? '{' : '[');
		for (uint32_t i = 0; i < (is_map ? 2 * v.count : v.count); i++) {
			connect_put_text(b, i == 0 ? "" : is_map && i % 2 == 1 ? ":" : ",");
			put_embedded(b, v.items[i]);
		}
		connect_put_char(b, is_map ? '}' : ']');
	} else if (v.type == CONNECT_DATE) {
		connect_put_date(b,
		    v.integer < CONNECT_DAY_MS            ? TIME_PATTERN
		        : v.integer % CONNECT_DAY_MS == 0 ? DATE_PATTERN
		                                          : TIMESTAMP_PATTERN,
		    v.integer);
	} else {
		put_scalar(b, v);
	}
}

/* --- guessing */

static struct connect_datum
primitive(struct connect_value v)
{
	return (struct connect_datum){ connect_schema_primitive(v.type, false), v };
}

static bool
guess_date(struct rk_arena *a, struct rk_str s, struct connect_datum *d)
{
	const char *pattern = s.len == 10 ? DATE_PATTERN : s.len == 13 ? TIME_PATTERN : s.len == 24 ? TIMESTAMP_PATTERN : NULL;
	int64_t ms;

	if (pattern == NULL || !connect_date_parse(pattern, s, &ms))
		return false;
	d->schema = connect_schema_logical(a,
	    s.len == 10       ? CONNECT_LOGICAL_DATE
	        : s.len == 13 ? CONNECT_LOGICAL_TIME
	                      : CONNECT_LOGICAL_TIMESTAMP,
	    false, 0);
	d->value = connect_integer(CONNECT_DATE, ms);
	return true;
}

/* The narrowest type: an integer, a float, a double or a decimal. */
static bool
guess_number(struct rk_arena *a, struct rk_str s, struct connect_datum *d)
{
	struct connect_buffer b = { 0 };
	struct connect_value decimal, v;

	if (s.len > GUESS_DIGITS_MAX || !connect_decimal_parse(a, s, &decimal) || abs(decimal.scale) > GUESS_DIGITS_MAX)
		return false;
	connect_put_decimal(&b, decimal, true);
	struct rk_str plain = connect_buffer_finish(&b, a), whole = { plain.at, (int32_t)strcspn(plain.at, ".") };
	bool is_whole = plain.at[whole.len + (int32_t)strspn(plain.at + whole.len, ".0")] == '\0';
	for (enum connect_type type = CONNECT_INT8; type <= CONNECT_FLOAT64; type++)
		if (connect_is_integer(type) ? is_whole && connect_integer_parse(whole, type, &v)
		                             : decimal.scale != 0 && connect_real_parse(plain, type, &v) && isfinite(v.real)) {
			*d = primitive(v);
			return true;
		}
	*d = (struct connect_datum){ connect_schema_logical(a, CONNECT_LOGICAL_DECIMAL, false, decimal.scale), decimal };
	return true;
}

/* Containers are schemaless. Their items have the types that JSON gives them. */
static bool
guess_tree(struct rk_arena *a, const struct rk_json *j, int depth, struct connect_value *v)
{
	struct connect_datum number;

	if (j->kind == RK_JSON_ARRAY || j->kind == RK_JSON_OBJECT) {
		*v = connect_container(a, j->kind == RK_JSON_ARRAY ? CONNECT_ARRAY : CONNECT_MAP, j->count);
		struct connect_value *item = v->items;
		for (const struct rk_json *m = j->first; m != NULL; m = m->next) {
			if (j->kind == RK_JSON_OBJECT)
				*item++ = connect_string(m->name);
			if (depth == GUESS_DEPTH_MAX || !guess_tree(a, m, depth + 1, item++))
				return false;
		}
	} else if (j->kind == RK_JSON_NUMBER) {
		if (!guess_number(a, j->text, &number) || number.value.type == CONNECT_DECIMAL)
			return false;
		*v = number.value;
	} else {
		*v = j->kind == RK_JSON_STRING ? connect_string(j->text)
		    : j->kind == RK_JSON_NULL  ? CONNECT_NULL_VALUE
		                               : connect_integer(CONNECT_BOOLEAN, j->kind == RK_JSON_TRUE);
	}
	return true;
}

struct connect_datum
connect_header_text_parse(struct rk_arena *a, struct rk_str s)
{
	struct rk_str trimmed = s.len <= GUESS_BYTES_MAX ? rk_str_trim(s) : rk_lit("");
	struct connect_datum d = { 0 };
	const struct rk_json *j;
	const char *why;

	if (s.len < 0 || rk_str_is(trimmed, "null"))
		return d;
	if (rk_str_is(trimmed, "true") || rk_str_is(trimmed, "false"))
		return primitive(connect_integer(CONNECT_BOOLEAN, trimmed.at[0] == 't'));
	char first = trimmed.len > 0 ? trimmed.at[0] : ' ';
	if ((first == '[' || first == '{') && (j = rk_json_read(trimmed, a, &why)) != NULL && guess_tree(a, j, 0, &d.value))
		return d;
	if (((first >= '0' && first <= '9') || first == '+' || first == '-')
	    && (guess_date(a, trimmed, &d) || guess_number(a, trimmed, &d)))
		return d;
	return primitive(connect_string(s));
}
