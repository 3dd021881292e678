/* sink_values.c - Connect's schemas and values as PostgreSQL's types and text. */
#include "base/formats/escape.h"
#include "src/connect/data/calendar.h"
#include "src/connect/data/number.h"
#include "src/connect/data/text.h"
#include "src/connect/postgres/sink.h"
#include "src/connect/postgres/types.h"
#include "src/connect/transforms/debezium.h"

enum form { AS_IS, DATE, TIME, TIMESTAMP, ZONED, DURATION, BITS, VARIABLE_DECIMAL, POINT, VECTOR, SPARSE_VECTOR };

struct logical {
	const char *name; /* after io.debezium. */
	enum connect_type type;
	const char *column_type;
	enum form form;
	int64_t per_second;
};

static const struct logical debezium_types[] = {
	{ "time.Date", CONNECT_INT32, "date", DATE, 0 },
	{ "time.Time", CONNECT_INT32, "time(6)", TIME, 1000 },
	{ "time.MicroTime", CONNECT_INT64, "time(6)", TIME, 1000000 },
	{ "time.NanoTime", CONNECT_INT64, "time(6)", TIME, 1000000000 },
	{ "time.Timestamp", CONNECT_INT64, "timestamp(6)", TIMESTAMP, 1000 },
	{ "time.MicroTimestamp", CONNECT_INT64, "timestamp(6)", TIMESTAMP, 1000000 },
	{ "time.NanoTimestamp", CONNECT_INT64, "timestamp(6)", TIMESTAMP, 1000000000 },
	{ "time.ZonedTimestamp", CONNECT_STRING, "timestamptz(6)", ZONED, 0 },
	{ "time.ZonedTime", CONNECT_STRING, "timetz(6)", AS_IS, 0 },
	{ "time.MicroDuration", CONNECT_INT64, "interval", DURATION, 0 },
	{ "time.Interval", CONNECT_STRING, "interval", AS_IS, 0 },
	{ "time.Year", CONNECT_INT32, "integer", AS_IS, 0 },
	{ "data.Json", CONNECT_STRING, "json", AS_IS, 0 },
	{ "data.Uuid", CONNECT_STRING, "uuid", AS_IS, 0 },
	{ "data.Xml", CONNECT_STRING, "xml", AS_IS, 0 },
	{ "data.Ltree", CONNECT_STRING, "ltree", AS_IS, 0 },
	{ "data.Tsvector", CONNECT_STRING, "tsvector", AS_IS, 0 },
	{ "data.Bits", CONNECT_BYTES, "bit varying", BITS, 0 },
	{ "data.VariableScaleDecimal", CONNECT_STRUCT, "numeric", VARIABLE_DECIMAL, 0 },
	{ "data.geometry.Point", CONNECT_STRUCT, "point", POINT, 0 },
	{ "data.DoubleVector", CONNECT_ARRAY, "vector", VECTOR, 0 },
	{ "data.FloatVector", CONNECT_ARRAY, "halfvec", VECTOR, 0 },
	{ "data.SparseDoubleVector", CONNECT_STRUCT, "sparsevec", SPARSE_VECTOR, 0 },
};

static const struct logical *
logical_of(const struct connect_schema *s, bool is_debezium)
{
	const char *name = is_debezium && s != NULL ? rk_after_prefix(s->name, "io.debezium.") : NULL;

	for (uint32_t i = 0; name != NULL && i < rk_countof(debezium_types); i++)
		if (s->type == debezium_types[i].type && strcmp(name, debezium_types[i].name) == 0)
			return &debezium_types[i];
	return NULL;
}

/* A parameter that is a number from 1 to most; otherwise 0. */
static int32_t
parameter_of(const struct connect_schema *s, const char *name, int32_t most)
{
	int64_t n;

	return rk_str_int(rk_str_of(connect_schema_parameter(s, name)), &n) && n > 0 && n <= most ? (int32_t)n : 0;
}

const char *
connect_pg_column_type(const struct connect_schema *s, bool is_debezium, struct rk_arena *a)
{
	static const char *const plain[] = { NULL, "smallint", "smallint", "integer", "bigint", "real", "double precision",
		"boolean", "text", "bytea", NULL, NULL, NULL };
	const struct logical *l = logical_of(s, is_debezium);
	int32_t precision = parameter_of(s, "connect.decimal.precision", 1000), bits = parameter_of(s, "length", 83886080);

	if (l != NULL)
		return l->form == BITS && bits > 0 ? connect_print(a, "bit(%d)", bits) : l->column_type;
	if (s->logical == CONNECT_LOGICAL_DECIMAL)
		return is_debezium && precision > 0 ? connect_print(a, "decimal(%d,%d)", precision, s->scale) : "decimal";
	if (s->logical != CONNECT_PLAIN)
		return s->logical == CONNECT_LOGICAL_DATE ? "date" : s->logical == CONNECT_LOGICAL_TIME ? "time" : "timestamp";
	if (s->type == CONNECT_MAP && is_debezium)
		return "hstore";
	const char *item = s->type == CONNECT_ARRAY && s->values->type != CONNECT_ARRAY
	    ? connect_pg_column_type(s->values, is_debezium, a)
	    : NULL;
	return item != NULL ? connect_print(a, "%s[]", item) : plain[s->type];
}

/* --- values */

static void
put_moment(struct connect_buffer *b, enum form form, int64_t n, int64_t per_second)
{
	int64_t per_day = per_second * 86400, days = form == DATE ? n : connect_floor_div(n, per_day);
	int64_t in_day = form == DATE ? 0 : form == TIME && n == per_day ? n : connect_floor_mod(n, per_day);
	struct connect_date d = connect_date_of(days);
	bool is_infinite = form == DATE ? n >= CONNECT_PG_LAST_DAY || n <= CONNECT_PG_FIRST_DAY
	                                : n >= CONNECT_PG_LAST_MS || n <= CONNECT_PG_FIRST_MS;

	if (is_infinite) {
		connect_put_text(b, n > 0 ? "infinity" : "-infinity");
		return;
	}
	if (form != TIME)
		connect_put_format(b, "%04" PRId64 "-%02d-%02d%s", d.year > 0 ? d.year : 1 - d.year, d.month, d.day,
		    form == DATE ? "" : " ");
	if (form != DATE)
		connect_pg_put_time(b, per_second > 1000000 ? in_day / 1000 : in_day * (1000000 / per_second), 0);
	if (form != TIME && d.year <= 0)
		connect_put_text(b, " BC");
}

/* ISO 8601 gives a sign to years above 9999 and below 0, and its year 0 is 1 BC. PostgreSQL reads neither form. */
static void
put_zoned(struct connect_buffer *b, struct rk_str text)
{
	const char *dash = text.len > 1 ? memchr(text.at + 1, '-', (size_t)text.len - 1) : NULL;
	int32_t start = dash != NULL && text.at[0] == '+', end = dash == NULL ? 0 : (int32_t)(dash - text.at);
	int64_t year;

	if (end > 7 || !rk_str_int((struct rk_str){ text.at + start, end - start }, &year)) {
		connect_put_str(b, text);
		return;
	}
	connect_put_format(b, "%04" PRId64, year > 0 ? year : 1 - year);
	connect_put_str(b, rk_str_from(text, end));
	connect_put_text(b, year > 0 ? "" : " BC");
}

/* Before version 15, PostgreSQL reads each of these numbers as 32 bits. */
static void
put_duration(struct connect_buffer *b, int64_t us)
{
	connect_put_format(b, "PT%" PRId64 "H%" PRId64 "M%s%lld.%06lldS", us / 3600000000, us / 60000000 % 60,
	    us < 0 ? "-" : "", llabs(us / 1000000 % 60), llabs(us % 1000000));
}

static bool
put_bits(struct connect_buffer *b, struct connect_datum d, struct connect_context *c)
{
	struct rk_str bytes = d.value.text;
	int64_t count = parameter_of(d.schema, "length", 1 << 20);

	if (!connect_expand(&c->expansion_bytes, (size_t)count, &c->error))
		return false;
	if (count == 0) /* a varying string starts at its highest bit that is set */
		for (count = 8 * (int64_t)bytes.len; count > 1 && !((uint8_t)bytes.at[(count - 1) / 8] >> (count - 1) % 8 & 1);)
			count--;
	for (int64_t i = rk_max(count, 1) - 1; i >= 0; i--)
		connect_put_char(b, i / 8 < bytes.len && (uint8_t)bytes.at[i / 8] >> i % 8 & 1 ? '1' : '0');
	return true;
}

/* pgvector's [1,2], or {1:1,3:2}/5 for a sparse one. */
static bool
put_vector(struct connect_buffer *b, struct connect_datum d, bool is_sparse, struct connect_error *e)
{
	struct connect_datum dimensions = { 0 };

	if (is_sparse) {
		connect_member(d.value, "dimensions", false, &dimensions);
		connect_member(d.value, "vector", false, &d);
	}
	if (d.value.type != (is_sparse ? CONNECT_MAP : CONNECT_ARRAY)
	    || is_sparse != connect_is_integer(dimensions.value.type))
		return connect_fail(e, "The value is not a valid vector");
	connect_put_char(b, is_sparse ? '{' : '[');
	for (uint32_t i = 0; i < (is_sparse ? 2 * d.value.count : d.value.count); i++) {
		connect_put_text(b, i == 0 ? "" : is_sparse && i % 2 == 1 ? ":" : ",");
		connect_put_java_text(b, d.value.items[i]);
	}
	connect_put_text(b, is_sparse ? "}/" : "]");
	if (is_sparse)
		connect_put_int(b, dimensions.value.integer);
	return true;
}

static bool
put_logical(struct connect_buffer *b, const struct logical *l, struct connect_datum d, struct connect_context *c)
{
	struct connect_datum first, second;
	struct connect_value decimal;

	if (l->form == VECTOR || l->form == SPARSE_VECTOR)
		return put_vector(b, d, l->form == SPARSE_VECTOR, &c->error);
	connect_member(d.value, l->form == POINT ? "x" : "value", false, &first);
	connect_member(d.value, l->form == POINT ? "y" : "scale", false, &second);
	if (l->form == POINT && connect_is_real(first.value.type) && connect_is_real(second.value.type)) {
		connect_put_format(b, "(%.17g,%.17g)", first.value.real, second.value.real);
	} else if (l->form == VARIABLE_DECIMAL && first.value.type == CONNECT_BYTES && second.value.type == CONNECT_INT32
	    && connect_decimal_from_bytes(first.value.text, (int32_t)second.value.integer, &decimal)) {
		if (!connect_expand(&c->expansion_bytes, (size_t)llabs(decimal.scale), &c->error))
			return false;
		connect_put_decimal(b, decimal, true);
	} else if (l->type == CONNECT_STRUCT || d.value.type != l->type) {
		return connect_fail(&c->error, "The value is not a valid %s", d.schema->name);
	} else if (l->form == BITS) {
		return put_bits(b, d, c);
	} else if (l->form == ZONED) {
		put_zoned(b, d.value.text);
	} else if (l->form == DURATION) {
		put_duration(b, d.value.integer);
	} else {
		put_moment(b, l->form, d.value.integer, l->per_second);
	}
	return true;
}

/* An item of an array or an hstore, in quotes. */
static bool
put_item(struct connect_buffer *b, struct connect_datum d, struct connect_pg_style style, struct connect_context *c)
{
	struct connect_buffer text = { 0 };

	if (d.value.type == CONNECT_NULL) {
		connect_put_text(b, "NULL");
		return true;
	}
	bool good = d.value.type == CONNECT_ARRAY || d.value.type == CONNECT_MAP
	    ? connect_fatal(&c->error, "Nested arrays and maps cannot be written to a column")
	    : connect_pg_put_value(&text, d, style, c);
	connect_put_char(b, '"');
	for (size_t i = 0; i < text.len; i++) {
		if (text.at[i] == '"' || text.at[i] == '\\')
			connect_put_char(b, '\\');
		connect_put_char(b, text.at[i]);
	}
	connect_put_char(b, '"');
	connect_buffer_free(&text);
	return good;
}

static bool
put_container(struct connect_buffer *b, struct connect_datum d, struct connect_pg_style style,
    struct connect_context *c)
{
	bool is_map = d.value.type == CONNECT_MAP;

	connect_put_text(b, is_map ? "" : "{");
	for (uint32_t i = 0; i < (is_map ? 2 * d.value.count : d.value.count); i++) {
		bool is_key = is_map && i % 2 == 0;
		connect_put_text(b, i == 0 ? "" : is_map && !is_key ? "=>" : ",");
		if (!put_item(b, (struct connect_datum){ is_key ? d.schema->keys : d.schema->values, d.value.items[i] },
		        style, c))
			return false;
	}
	connect_put_text(b, is_map ? "" : "}");
	return true;
}

static bool
put_text(struct connect_buffer *b, struct connect_datum d, struct connect_pg_style style, struct connect_context *c)
{
	const struct logical *l = logical_of(d.schema, style.is_debezium);
	struct connect_value v = d.value;

	if (v.type == CONNECT_STRING && v.text.len > 0 && memchr(v.text.at, 0, (size_t)v.text.len) != NULL)
		return connect_fail(&c->error, "PostgreSQL cannot store the character U+0000 in text");
	if (l != NULL && l->form != AS_IS)
		return put_logical(b, l, d, c);
	if (v.type == CONNECT_STRUCT || (v.type == CONNECT_MAP && !style.is_debezium))
		return connect_fatal(&c->error, "A %s cannot be written to a column. Flatten the record first",
		    connect_type_name(v.type));
	if (v.type == CONNECT_ARRAY || v.type == CONNECT_MAP)
		return put_container(b, d, style, c);
	if (v.type == CONNECT_DATE && d.schema->logical == CONNECT_LOGICAL_DATE) {
		put_moment(b, DATE, connect_floor_div(v.integer, CONNECT_DAY_MS), 0);
	} else if (v.type == CONNECT_DATE) {
		put_moment(b, d.schema->logical == CONNECT_LOGICAL_TIME ? TIME : TIMESTAMP, v.integer, 1000);
	} else if (style.is_integer && v.type == CONNECT_DECIMAL) {
		connect_put_decimal(b, v, true);
	} else if (style.is_integer && connect_is_real(v.type) && v.real >= (double)INT64_MIN && v.real < (double)INT64_MAX
	    && (double)(int64_t)v.real == v.real) {
		connect_put_int(b, (int64_t)v.real);
	} else if (v.type == CONNECT_BYTES) {
		connect_put_text(b, "\\x");
		for (int32_t i = 0; i < v.text.len; i++)
			connect_put(b, (char[]){ "0123456789abcdef"[(uint8_t)v.text.at[i] >> 4], "0123456789abcdef"[v.text.at[i] & 15] }, 2);
	} else {
		connect_put_java_text(b, v);
	}
	return true;
}

bool
connect_pg_put_value(struct connect_buffer *b, struct connect_datum d, struct connect_pg_style style,
    struct connect_context *c)
{
	size_t start = b->len;

	if (!put_text(b, d, style, c))
		return false;
	if (!style.is_integer || d.value.type == CONNECT_STRING)
		return true;
	size_t end = b->len; /* a decimal may have only zeros after its point */
	while (end > start && b->at[end - 1] == '0')
		end--;
	if (end > start && b->at[end - 1] == '.')
		b->len = end - 1;
	return true;
}

bool
connect_pg_is_unavailable(struct connect_value v)
{
	static const char text[] = CONNECT_UNAVAILABLE_VALUE;
	bool is_spelled = v.type == CONNECT_ARRAY && v.count == sizeof text - 1;

	if (v.type == CONNECT_STRING || v.type == CONNECT_BYTES)
		return rk_str_eq(v.text, rk_lit(CONNECT_UNAVAILABLE_VALUE))
		    || rk_str_eq(v.text, rk_lit("{\"" CONNECT_UNAVAILABLE_VALUE "\":\"" CONNECT_UNAVAILABLE_VALUE "\"}"))
		    || rk_str_eq(v.text, rk_lit(CONNECT_UNAVAILABLE_UUID));
	for (uint32_t i = 0; is_spelled && i < v.count; i++)
		is_spelled = connect_is_integer(v.items[i].type) && v.items[i].integer == text[i];
	return is_spelled
	    || ((v.type == CONNECT_ARRAY || v.type == CONNECT_MAP) && v.count == 1
	        && connect_pg_is_unavailable(v.items[0]));
}
