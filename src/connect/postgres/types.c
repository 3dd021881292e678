/* types.c - see types.h. */
#include "src/connect/postgres/types.h"
#include <math.h>
#include "base/formats/base64.h"
#include "base/formats/escape.h"
#include "src/connect/data/calendar.h"
#include "src/connect/data/number.h"
#include "src/connect/postgres/pgoutput.h"

#define DEBEZIUM "io.debezium."
#define ZERO_UUID "00000000-0000-0000-0000-000000000000"

enum family {
	PLAIN, BOOLEAN, BYTEA, NUMERIC, MONEY, DATE, TIME, TIMESTAMP, TIMESTAMPTZ, TIMETZ, INTERVAL, BITS, POINT, HSTORE,
	VECTOR, SPARSE_VECTOR, UNKNOWN, UNSUPPORTED
};

struct connect_pg_mapping {
	const char *type;
	enum family family;
	enum connect_type connect_type;
	const char *name;  /* of the schema, after DEBEZIUM */
	const char *empty; /* the text that stands for a missing value, and for a default that is a function */
	bool has_default, has_arrays;
};

#define TEXT(type, has_default) { type, PLAIN, CONNECT_STRING, NULL, "", has_default, true }
#define NOT_SUPPORTED(name) { .type = name, .family = UNSUPPORTED }
static const struct connect_pg_mapping mappings[] = {
	{ "bool", BOOLEAN, CONNECT_BOOLEAN, NULL, "f", true, true },
	{ "int2", PLAIN, CONNECT_INT16, NULL, "0", true, true },
	{ "int4", PLAIN, CONNECT_INT32, NULL, "0", true, true },
	{ "int8", PLAIN, CONNECT_INT64, NULL, "0", true, true },
	{ "oid", PLAIN, CONNECT_INT64, NULL, "0", false, true },
	{ "float4", PLAIN, CONNECT_FLOAT32, NULL, "0", true, true },
	{ "float8", PLAIN, CONNECT_FLOAT64, NULL, "0", true, true },
	TEXT("text", true), TEXT("varchar", true), TEXT("bpchar", true), TEXT("char", false),
	TEXT("citext", false), TEXT("inet", false), TEXT("cidr", false), TEXT("macaddr", false), TEXT("macaddr8", false),
	TEXT("int4range", false), TEXT("int8range", false), TEXT("numrange", false), TEXT("tsrange", false),
	TEXT("tstzrange", false), TEXT("daterange", false),
	{ "name", PLAIN, CONNECT_STRING, NULL, "", false, false },
	{ "uuid", PLAIN, CONNECT_STRING, "data.Uuid", ZERO_UUID, true, true },
	{ "json", PLAIN, CONNECT_STRING, "data.Json", "{}", true, true },
	{ "jsonb", PLAIN, CONNECT_STRING, "data.Json", "{}", true, true },
	{ "xml", PLAIN, CONNECT_STRING, "data.Xml", "", true, false },
	{ "ltree", PLAIN, CONNECT_STRING, "data.Ltree", "", false, true },
	{ "tsvector", PLAIN, CONNECT_STRING, "data.Tsvector", "", false, true },
	{ "bytea", BYTEA, CONNECT_BYTES, NULL, "\\x", false, true },
	{ "numeric", NUMERIC, CONNECT_BYTES, NULL, "0", true, true },
	{ "money", MONEY, CONNECT_BYTES, NULL, "0", false, false },
	{ "date", DATE, CONNECT_INT32, "time.Date", "1970-01-01", true, true },
	{ "time", TIME, CONNECT_INT64, "time.MicroTime", "00:00:00", true, true },
	{ "timestamp", TIMESTAMP, CONNECT_INT64, "time.MicroTimestamp", "1970-01-01 00:00:00", true, true },
	{ "timestamptz", TIMESTAMPTZ, CONNECT_STRING, "time.ZonedTimestamp", "1970-01-01 00:00:00+00", true, true },
	{ "timetz", TIMETZ, CONNECT_STRING, "time.ZonedTime", "00:00:00+00", false, true },
	{ "interval", INTERVAL, CONNECT_INT64, "time.MicroDuration", "PT0S", true, false },
	{ "bit", BITS, CONNECT_BYTES, "data.Bits", "0", true, false },
	{ "varbit", BITS, CONNECT_BYTES, "data.Bits", "0", true, false },
	{ "point", POINT, CONNECT_STRUCT, "data.geometry.Point", "(0,0)", false, false },
	{ "hstore", HSTORE, CONNECT_STRING, "data.Json", "", false, true },
	{ "vector", VECTOR, CONNECT_ARRAY, "data.DoubleVector", "[]", false, false },
	{ "halfvec", VECTOR, CONNECT_ARRAY, "data.FloatVector", "[]", false, false },
	{ "sparsevec", SPARSE_VECTOR, CONNECT_STRUCT, "data.SparseDoubleVector", "{}/0", false, false },
	NOT_SUPPORTED("geometry"), NOT_SUPPORTED("geography"), NOT_SUPPORTED("box"), NOT_SUPPORTED("circle"),
	NOT_SUPPORTED("line"), NOT_SUPPORTED("lseg"), NOT_SUPPORTED("path"), NOT_SUPPORTED("polygon"),
};
static const struct connect_pg_mapping enum_mapping = { "", PLAIN, CONNECT_STRING, "data.Enum", "", true, true };
static const struct connect_pg_mapping text_mapping = TEXT("", false);
static const struct connect_pg_mapping unknown_mapping = { "", UNKNOWN, CONNECT_BYTES, NULL, "", false, false };

/* --- schemas */

static struct connect_schema *
named(struct rk_arena *a, enum connect_type type, const char *name)
{
	return name == NULL ? connect_schema_new(a, type, false)
	                    : connect_schema_named(a, type, false, connect_print(a, DEBEZIUM "%s", name), 1);
}

static void
add_field(struct rk_arena *a, struct connect_schema *s, const char *name, enum connect_type type, bool optional)
{
	connect_schema_add(a, s, name, connect_schema_primitive(type, optional));
}

/* Those of the database's lc_monetary. PostgreSQL allows at most 10. */
static int32_t
money_digits(const struct connect_pg_codec *c)
{
	return (int32_t)rk_min(rk_max(c->modifier, 0), 10);
}

/* A numeric's modifier is 4 + (precision << 16 | scale), where the scale has 11 bits and a sign. */
static int32_t
numeric_scale(const struct connect_pg_codec *c)
{
	if (c->mapping->family == MONEY)
		return c->modes->has_money_scale ? c->modes->money_scale : (int32_t)rk_max(money_digits(c), 2);
	return (((c->modifier - 4) & 0x7ff) ^ 0x400) - 0x400;
}

static struct connect_schema *
numeric_schema(const struct connect_pg_codec *c, struct rk_arena *a)
{
	struct connect_schema *s;

	if (c->modes->decimals != CONNECT_PG_PRECISE)
		return named(a, c->modes->decimals == CONNECT_PG_AS_DOUBLE ? CONNECT_FLOAT64 : CONNECT_STRING, NULL);
	if (c->mapping->family == MONEY || c->modifier >= 4) {
		s = connect_schema_logical(a, CONNECT_LOGICAL_DECIMAL, false, numeric_scale(c));
		if (c->mapping->family == NUMERIC)
			connect_schema_set_parameter(a, s, "connect.decimal.precision", connect_print(a, "%d", (c->modifier - 4) >> 16));
		return s;
	}
	s = named(a, CONNECT_STRUCT, "data.VariableScaleDecimal");
	s->doc = "Variable scaled decimal";
	add_field(a, s, "scale", CONNECT_INT32, false);
	add_field(a, s, "value", CONNECT_BYTES, false);
	return s;
}

static struct connect_schema *
temporal_schema(const struct connect_pg_codec *c, struct rk_arena *a)
{
	enum family family = c->mapping->family;
	bool in_ms = c->modifier >= 0 && c->modifier <= 3 && c->modes->times != CONNECT_PG_MICROS;

	if (c->modes->times == CONNECT_PG_ISO_TIME)
		return named(a, CONNECT_STRING,
		    family == DATE ? "time.IsoDate" : family == TIME ? "time.IsoTime" : "time.IsoTimestamp");
	if (c->modes->times == CONNECT_PG_CONNECT_TIME)
		return connect_schema_logical(a,
		    family == DATE       ? CONNECT_LOGICAL_DATE
		        : family == TIME ? CONNECT_LOGICAL_TIME
		                         : CONNECT_LOGICAL_TIMESTAMP,
		    false, 0);
	if (family == TIME && in_ms && c->modes->times == CONNECT_PG_ADAPTIVE)
		return named(a, CONNECT_INT32, "time.Time");
	return named(a, c->mapping->connect_type, family == TIMESTAMP && in_ms ? "time.Timestamp" : c->mapping->name);
}

static struct connect_schema *
scalar_schema(const struct connect_pg_codec *c, const char *labels, struct rk_arena *a)
{
	const struct connect_pg_mapping *m = c->mapping;
	struct connect_schema *s = named(a, m->connect_type, m->name);

	if (m->family == NUMERIC || m->family == MONEY)
		return numeric_schema(c, a);
	if (m->family == DATE || m->family == TIME || m->family == TIMESTAMP)
		return temporal_schema(c, a);
	if ((m->family == BYTEA || m->family == UNKNOWN) && c->modes->binary != CONNECT_PG_RAW_BYTES)
		return named(a, CONNECT_STRING, NULL);
	if (m->family == INTERVAL && c->modes->interval_strings)
		return named(a, CONNECT_STRING, "time.Interval");
	if (m->family == BITS && c->modifier == 1)
		return named(a, CONNECT_BOOLEAN, NULL);
	if (m->family == BITS)
		connect_schema_set_parameter(a, s, "length", connect_print(a, "%d", c->modifier < 0 ? INT32_MAX : c->modifier));
	if (m == &enum_mapping)
		connect_schema_set_parameter(a, s, "allowed", connect_print(a, "%s", labels));
	if (m->family == HSTORE && c->modes->hstore_maps) {
		s = named(a, CONNECT_MAP, NULL);
		s->keys = connect_schema_primitive(CONNECT_STRING, false);
		s->values = connect_schema_primitive(CONNECT_STRING, true);
	}
	if (m->family == VECTOR)
		s->values = connect_schema_primitive(strcmp(m->type, "vector") == 0 ? CONNECT_FLOAT64 : CONNECT_FLOAT32, false);
	if (m->family == SPARSE_VECTOR) {
		struct connect_schema *map = named(a, CONNECT_MAP, NULL);
		map->keys = connect_schema_primitive(CONNECT_INT16, false);
		map->values = connect_schema_primitive(CONNECT_FLOAT64, false);
		s->doc = "Sparse double vector";
		add_field(a, s, "dimensions", CONNECT_INT16, false);
		connect_schema_add(a, s, "vector", map);
	}
	if (m->family == POINT) {
		s->doc = "Geometry (POINT)";
		add_field(a, s, "x", CONNECT_FLOAT64, false);
		add_field(a, s, "y", CONNECT_FLOAT64, false);
		add_field(a, s, "wkb", CONNECT_BYTES, true);
		add_field(a, s, "srid", CONNECT_INT32, true);
	}
	return s;
}

/* --- scalar values */

struct connect_value
connect_pg_binary(const struct connect_pg_modes *modes, struct rk_str bytes, struct rk_arena *a)
{
	if (modes->binary == CONNECT_PG_RAW_BYTES)
		return connect_bytes(bytes);
	if (modes->binary == CONNECT_PG_HEX) {
		char *hex = connect_alloc(a, (size_t)bytes.len, 2);
		for (int32_t i = 0; i < 2 * bytes.len; i++)
			hex[i] = "0123456789abcdef"[(uint8_t)bytes.at[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
		return connect_string((struct rk_str){ hex, 2 * bytes.len });
	}
	struct rk_str text = rk_base64(bytes, a);
	for (char *p = (char *)text.at; modes->binary == CONNECT_PG_BASE64_URL && *p != '\0'; p++)
		*p = *p == '+' ? '-' : *p == '/' ? '_' : *p;
	return connect_string(text);
}

static bool
decode_bytea(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	if (!rk_str_has_prefix(text, rk_lit("\\x")) || text.len % 2 != 0)
		return false;
	char *bytes = connect_alloc(a, (size_t)text.len / 2, 1);
	for (int32_t i = 2; i < text.len; i++)
		bytes[i / 2 - 1] = (char)((uint8_t)bytes[i / 2 - 1] << 4 | ((text.at[i] & 15) + (text.at[i] > '9' ? 9 : 0)));
	*v = connect_pg_binary(c->modes, (struct rk_str){ bytes, text.len / 2 - 1 }, a);
	return true;
}

/* The same number with exactly so many digits after the point. A negative scale removes zeros. */
static struct rk_str
with_scale(struct rk_str text, int32_t scale, struct rk_arena *a)
{
	const char *point = memchr(text.at, '.', (size_t)text.len);
	int32_t whole = point == NULL ? text.len : (int32_t)(point - text.at),
	        digits = (int32_t)rk_max(text.len - whole - 1, 0);

	if (digits == scale)
		return text;
	if (scale < 0)
		return whole > -scale ? rk_arena_print(a, "%.*sE%d", whole + scale, text.at, -scale)
		                      : rk_arena_print(a, "0E%d", -scale);
	return rk_arena_print(a, "%.*s.%.*s%.*d", whole, text.at, (int)rk_min(digits, scale),
	    point == NULL ? "" : point + 1, (int)rk_max(scale - digits, 0), 0);
}

/* PostgreSQL stores a count of the currency's smallest unit, and prints all its digits. The symbols and separators
 * around them depend on the locale, in which a negative amount has a minus sign or parentheses. The result has the
 * column's scale, rounded half up. It is null if there are no digits, or too many. */
static struct rk_str
money_text(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a)
{
	int32_t digits = money_digits(c), scale = numeric_scale(c);
	bool is_negative = false, has_digit = false;
	uint64_t units = 0, per_whole = 1;

	for (int32_t i = 0; i < text.len; i++) {
		is_negative |= text.at[i] == '-' || text.at[i] == '(';
		if (text.at[i] < '0' || text.at[i] > '9')
			continue;
		if (units > INT64_MAX / 10)
			return RK_STR_NULL;
		units = 10 * units + (uint64_t)(text.at[i] - '0');
		has_digit = true;
	}
	for (; digits > scale; digits--)
		units = (units + (digits == scale + 1 ? 5 : 0)) / 10;
	for (int32_t i = 0; i < digits; i++)
		per_whole *= 10;
	text = rk_arena_print(a, "%s%" PRIu64 "%s%.*" PRIu64, is_negative && units > 0 ? "-" : "", units / per_whole,
	    digits > 0 ? "." : "", digits, units % per_whole);
	return has_digit ? with_scale(text, scale, a) : RK_STR_NULL;
}

static bool
decode_numeric(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	int special = rk_str_is(text, "NaN") ? 1 : rk_str_is(text, "Infinity") ? 2 : rk_str_is(text, "-Infinity") ? 3 : 0;
	const struct connect_schema *s = c->scalar;

	if (c->mapping->family == MONEY && (text = money_text(c, text, a)).len < 0)
		return false;
	if (s->type == CONNECT_FLOAT64)
		return connect_real_parse(text, CONNECT_FLOAT64, v);
	if (special != 0) {
		*v = s->type != CONNECT_STRING ? CONNECT_NULL_VALUE
		                               : connect_string(rk_str_of(special == 1 ? "NAN"
		                                       : special == 2                  ? "POSITIVE_INFINITY"
		                                                                       : "NEGATIVE_INFINITY"));
		return true;
	}
	if (c->mapping->family == NUMERIC && c->modifier >= 4 && (s->type != CONNECT_STRING || numeric_scale(c) >= 0))
		text = with_scale(text, numeric_scale(c), a);
	if (s->type == CONNECT_STRUCT && memchr(text.at, '.', (size_t)text.len) != NULL)
		while (text.at[text.len - 1] == '0')
			text.len--;
	struct connect_value decimal;
	if (!connect_decimal_parse(a, text, &decimal))
		return false;
	*v = s->type == CONNECT_STRING ? connect_string(text) : s->type == CONNECT_STRUCT ? connect_struct(a, s) : decimal;
	if (s->type == CONNECT_STRUCT) {
		v->items[0] = connect_integer(CONNECT_INT32, decimal.scale);
		v->items[1] = connect_bytes(decimal.text);
	}
	return true;
}

static struct connect_value
zoned_value(const struct connect_pg_codec *c, struct connect_pg_moment m, struct rk_arena *a)
{
	struct connect_date d = connect_date_of(m.days + connect_floor_div(m.day_us, CONNECT_PG_DAY_US));
	int64_t day_us = connect_floor_mod(m.day_us, CONNECT_PG_DAY_US);
	enum family family = c->mapping->family;
	struct connect_buffer b = { 0 };

	if (m.infinity != 0)
		return connect_string(rk_str_of(m.infinity > 0 ? "infinity" : "-infinity"));
	if (family != TIME && family != TIMETZ)
		connect_put_format(&b, "%s%04d-%02d-%02d%s",
		    d.year > 9999    ? "+"
		        : d.year < 0 ? "-"
		                     : "",
		    abs((int)d.year), d.month, d.day, family == DATE ? "" : "T");
	if (family != DATE)
		connect_pg_put_time(&b, day_us, family != TIMESTAMPTZ ? 0 : c->modifier < 0 ? 6 : c->modifier);
	connect_put_char(&b, 'Z');
	return connect_string(connect_buffer_finish(&b, a));
}

/* PostgreSQL leaves out the minutes of an offset if they are zero, but Java's ISO format needs them. */
static struct connect_value
offset_time_value(struct rk_str text, struct rk_arena *a)
{
	bool is_short = text.len > 3 && (text.at[text.len - 3] == '+' || text.at[text.len - 3] == '-');
	bool is_utc = is_short && rk_str_is(rk_str_from(text, text.len - 3), "+00");

	return connect_string(
	    rk_arena_print(a, "%.*s%s", text.len - 3 * is_utc, text.at, is_utc ? "Z" : is_short ? ":00" : ""));
}

static bool
decode_moment(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	const struct connect_schema *s = c->scalar;
	enum family family = c->mapping->family;
	struct connect_pg_moment m;

	if (!connect_pg_moment_parse(text, &m))
		return false;
	bool in_us = s->type == CONNECT_INT64 && strstr(s->name, "Micro") != NULL;
	int64_t ms = m.days * CONNECT_DAY_MS + connect_floor_div(m.day_us, 1000);
	if (in_us && m.infinity == 0 && ms >= INT64_MAX / 1000) /* PostgreSQL's last 30 years */
		return false;
	if (family == TIMETZ && c->modes->unknown_strings)
		*v = offset_time_value(text, a);
	else if (s->type == CONNECT_STRING)
		*v = zoned_value(c, m, a);
	else if (family == DATE && m.infinity != 0)
		*v = connect_integer(connect_value_type(s),
		    (int64_t)(m.infinity > 0 ? CONNECT_PG_LAST_DAY : CONNECT_PG_FIRST_DAY)
		        * (s->logical == CONNECT_PLAIN ? 1 : CONNECT_DAY_MS));
	else if (m.infinity != 0 && in_us)
		*v = connect_integer(s->type, m.infinity > 0 ? INT64_MAX : INT64_MIN);
	else if (m.infinity != 0)
		*v = connect_integer(connect_value_type(s), m.infinity > 0 ? CONNECT_PG_LAST_MS : CONNECT_PG_FIRST_MS);
	else if (s->logical != CONNECT_PLAIN)
		*v = connect_integer(CONNECT_DATE, ms);
	else
		*v = connect_integer(s->type,
		    family == DATE ? m.days
		        : in_us    ? (int64_t)((uint64_t)m.days * CONNECT_PG_DAY_US + (uint64_t)m.day_us)
		                   : ms);
	return true;
}

/* A month counts as 30.4375 days. Debezium computes in doubles, so long intervals lose their last digits. */
static bool
decode_interval(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	struct connect_pg_interval i;

	if (rk_str_is(text, "infinity") || rk_str_is(text, "-infinity")) { /* from PostgreSQL 17 */
		*v = c->modes->interval_strings ? connect_string(text)
		                                : connect_integer(CONNECT_INT64, *text.at == '-' ? INT64_MIN : INT64_MAX);
		return true;
	}
	if (!connect_pg_interval_parse(text, &i))
		return false;
	if (c->modes->interval_strings) {
		struct rk_str seconds = rk_arena_print(a, "%s%" PRId64 ".%06d", i.micros < 0 ? "-" : "",
		    imaxabs(i.micros) / 1000000, (int)(imaxabs(i.micros) % 1000000));
		while (seconds.at[seconds.len - 1] == '0')
			seconds.len--;
		*v = connect_string(
		    rk_arena_print(a, "P%" PRId64 "Y%" PRId64 "M%" PRId64 "DT%" PRId64 "H%" PRId64 "M%.*sS", i.years, i.months,
		        i.days, i.hours, i.minutes, seconds.len - (seconds.at[seconds.len - 1] == '.'), seconds.at));
		return true;
	}
	double days = (double)(i.years * 12 + i.months) * (365.25 / 12) + (double)i.days;
	double us = ((days * 24 + (double)i.hours) * 60 + (double)i.minutes) * 60 * 1e6 + (double)i.micros;
	*v = connect_integer(CONNECT_INT64, us >= 0x1p63 ? INT64_MAX : us <= -0x1p63 ? INT64_MIN : (int64_t)us);
	return true;
}

/* The last digit is bit 0 of the first byte. As in Java's BitSet, zero bytes at the end are left out. */
static struct connect_value
bits_value(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a)
{
	char *bytes = connect_alloc(a, (size_t)text.len / 8 + 1, 1);
	int32_t len = 0;

	for (int32_t i = 0; i < text.len; i++)
		if (text.at[text.len - 1 - i] == '1') {
			bytes[i / 8] |= (char)(1 << i % 8);
			len = i / 8 + 1;
		}
	return c->scalar->type == CONNECT_BOOLEAN ? connect_integer(CONNECT_BOOLEAN, len > 0)
	                                          : connect_bytes((struct rk_str){ bytes, len });
}

static bool
decode_point(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	const char *comma = memchr(text.at, ',', (size_t)text.len);
	uint8_t *wkb = connect_alloc(a, 21, 1); /* little-endian, type 1, x, y */
	int32_t at = comma == NULL ? 0 : (int32_t)(comma - text.at);

	*v = connect_struct(a, c->scalar);
	if (at < 1 || !connect_real_parse((struct rk_str){ text.at + 1, at - 1 }, CONNECT_FLOAT64, &v->items[0])
	    || !connect_real_parse((struct rk_str){ comma + 1, (int32_t)rk_max(text.len - at - 2, 0) }, CONNECT_FLOAT64,
	        &v->items[1]))
		return false;
	wkb[0] = wkb[1] = 1;
	for (int i = 0; i < 2; i++)
		rk_put64(wkb + 5 + 8 * i, __builtin_bswap64((uint64_t)v->items[i].integer));
	v->items[2] = connect_bytes((struct rk_str){ (const char *)wkb, 21 });
	return true;
}

/* --- pgvector */

/* Numbers between two brackets. Those of a map are its keys and values in turn. */
static bool
decode_numbers(const struct connect_schema *s, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	bool is_map = s->type == CONNECT_MAP;
	uint32_t count = 0;

	*v = (struct connect_value){ .type = s->type };
	for (int32_t start = 1, end; start < text.len - 1; start = end + 1) {
		struct connect_value item;
		for (end = start; end < text.len - 1 && text.at[end] != ',' && text.at[end] != ':';)
			end++;
		struct rk_str number = { text.at + start, end - start };
		if (!(is_map && count % 2 == 0 ? connect_integer_parse(number, s->keys->type, &item)
		                               : connect_real_parse(number, s->values->type, &item)))
			return false;
		connect_append(a, v->items, count) = item;
	}
	v->count = is_map ? count / 2 : count;
	return text.len >= 2 && (!is_map || count % 2 == 0);
}

/* {1:0.5,3:2}/5 */
static bool
decode_sparse_vector(const struct connect_schema *s, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	const char *slash = memchr(text.at, '/', (size_t)text.len);
	int32_t len = slash == NULL ? 0 : (int32_t)(slash - text.at);

	*v = connect_struct(a, s);
	return decode_numbers(s->fields[1].schema, (struct rk_str){ text.at, len }, a, &v->items[1])
	    && connect_integer_parse(rk_str_from(text, len + 1), CONNECT_INT16, &v->items[0]);
}

/* --- arrays and hstore */

/* Reads an item, in quotes or up to a delimiter, into the buffer at *to. An unquoted NULL gives the null string. */
static struct rk_str
take_item(struct rk_str *text, char **to)
{
	bool is_quoted = text->len > 0 && *text->at == '"';
	struct rk_str item = { *to, 0 };
	int32_t i = is_quoted;

	for (; i < text->len && (is_quoted ? text->at[i] != '"' : text->at[i] != ',' && text->at[i] != '}'); i++) {
		i += text->at[i] == '\\' && i + 1 < text->len;
		(*to)[item.len++] = text->at[i];
	}
	*to += item.len;
	*text = rk_str_from(*text, i + (is_quoted && i < text->len));
	return !is_quoted && rk_str_is(item, "NULL") ? RK_STR_NULL : item;
}

/* The items are keys and values in turn. */
static struct connect_value
hstore_value(const struct connect_pg_codec *c, struct connect_value *items, uint32_t count, struct rk_arena *a)
{
	struct connect_buffer b = { 0 };

	if (c->modes->hstore_maps)
		return (struct connect_value){ .type = CONNECT_MAP, .items = items, .count = count / 2 };
	connect_put_char(&b, '{');
	for (uint32_t i = 0; i < count; i++) {
		connect_put_text(&b, i == 0 ? "" : i % 2 == 0 ? "," : ":");
		connect_put_json_str(&b, items[i].type == CONNECT_NULL ? RK_STR_NULL : items[i].text);
	}
	connect_put_char(&b, '}');
	return connect_string(connect_buffer_finish(&b, a));
}

struct connect_value *
connect_pg_in_hash_order(const struct connect_value *items, uint32_t pairs, struct rk_arena *a)
{
	struct connect_value *sorted = connect_alloc(a, pairs, 2 * sizeof *sorted);
	int64_t *order = connect_alloc(a, pairs, sizeof *order);
	uint32_t buckets = 16;
	uint16_t units[2];

	while (pairs > buckets / 4 * 3)
		buckets *= 2;
	for (uint32_t i = 0; i < pairs; i++) {
		uint32_t hash = 0;
		for (int32_t at = 0; at < items[2 * i].text.len;)
			for (int k = 0, count = rk_utf16_next(items[2 * i].text, &at, units); k < count; k++)
				hash = 31 * hash + units[k];
		order[i] = (int64_t)((hash ^ hash >> 16) % buckets) << 32 | i;
	}
	qsort(order, pairs, sizeof *order, rk_by_i64);
	for (uint32_t i = 0; i < pairs; i++)
		memcpy(&sorted[2 * i], &items[2 * (uint32_t)order[i]], 2 * sizeof *sorted);
	return sorted;
}

static bool
decode_hstore(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	char *to = connect_alloc(a, (size_t)text.len, 1);
	struct connect_value *items = NULL;
	uint32_t count = 0;

	for (; text.len > 0; rk_str_skip(&text, rk_lit(", "))) {
		connect_append(a, items, count) = connect_string(take_item(&text, &to));
		if (items[count - 1].type == CONNECT_NULL || !rk_str_skip(&text, rk_lit("=>")))
			return false;
		connect_append(a, items, count) = connect_string(take_item(&text, &to));
	}
	*v = hstore_value(c, connect_pg_in_hash_order(items, count / 2, a), count, a);
	return true;
}

static bool
decode_scalar(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	enum connect_type type = c->scalar->type;

	switch (c->mapping->family) {
	case BOOLEAN: *v = connect_integer(type, text.len > 0 && text.at[0] == 't'); return true;
	case BYTEA: return decode_bytea(c, text, a, v);
	case NUMERIC: case MONEY: return decode_numeric(c, text, a, v);
	case DATE: case TIME: case TIMESTAMP: case TIMESTAMPTZ: case TIMETZ: return decode_moment(c, text, a, v);
	case INTERVAL: return decode_interval(c, text, a, v);
	case BITS: *v = bits_value(c, text, a); return true;
	case POINT: return decode_point(c, text, a, v);
	case HSTORE: return decode_hstore(c, text, a, v);
	case VECTOR: return decode_numbers(c->scalar, text, a, v);
	case SPARSE_VECTOR: return decode_sparse_vector(c->scalar, text, a, v);
	case UNKNOWN: *v = connect_pg_binary(c->modes, text, a); return true;
	default:
		*v = connect_string(text);
		return type == CONNECT_STRING || (connect_is_real(type) ? connect_real_parse : connect_integer_parse)(text, type, v);
	}
}

/* Each row of an array with more dimensions becomes a null; see connect_pg_is_lossy. */
static bool
decode_array(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	const char *brace = memchr(text.at, '{', (size_t)text.len); /* bounds such as [0:1]= may precede it */
	char *to = connect_alloc(a, (size_t)text.len, 1);

	*v = (struct connect_value){ .type = CONNECT_ARRAY };
	if (brace == NULL)
		return false;
	text = rk_str_from(text, (int32_t)(brace + 1 - text.at));
	for (int depth = 1; depth > 0;) {
		struct connect_value item = CONNECT_NULL_VALUE;
		if (text.len == 0)
			return false;
		if (*text.at == '{' || *text.at == '}' || *text.at == ',') {
			if (*text.at == '{' && depth == 1)
				connect_append(a, v->items, v->count) = item;
			depth += (*text.at == '{') - (*text.at == '}');
			text = rk_str_from(text, 1);
			continue;
		}
		struct rk_str one = take_item(&text, &to);
		if (depth == 1 && one.len >= 0 && !decode_scalar(c, one, a, &item))
			return false;
		if (depth == 1)
			connect_append(a, v->items, v->count) = item;
	}
	return text.len == 0;
}

/* --- missing values */

static bool
is_one_of(const struct connect_pg_codec *c, const char *types, struct rk_arena *a)
{
	return connect_list_find(connect_split(a, types, ','), rk_str_of(c->mapping->type)) >= 0;
}

static struct connect_value
array_placeholder(const struct connect_pg_codec *c, struct rk_arena *a)
{
	struct rk_str text = c->modes->placeholder;
	enum connect_type type = connect_value_type(c->scalar);
	bool is_spelled = connect_is_integer(type) && is_one_of(c, "int4,int8,date", a);
	struct connect_value all = connect_container(a, CONNECT_ARRAY, is_spelled ? (uint32_t)text.len : 1);

	if (is_spelled)
		for (int32_t i = 0; i < text.len; i++)
			all.items[i] = connect_integer(type, (int8_t)text.at[i]);
	else if (type == CONNECT_BYTES)
		all.items[0] = connect_bytes(text);
	else if (is_one_of(c, "uuid", a))
		all.items[0] = connect_string(rk_str_of(c->modes->placeholder_uuid));
	else if (is_one_of(c, "text,varchar,bpchar,json,jsonb", a))
		all.items[0] = connect_string(text);
	else
		return CONNECT_NULL_VALUE;
	return all;
}

struct connect_value
connect_pg_placeholder(const struct connect_pg_codec *c, struct rk_arena *a)
{
	struct rk_str text = c->modes->placeholder;
	enum connect_type type = connect_value_type(c->schema);

	if (c->schema != c->scalar)
		return array_placeholder(c, a);
	if (c->mapping->family == HSTORE) {
		struct connect_value *pair = connect_alloc(a, 2, sizeof *pair);
		pair[0] = pair[1] = connect_string(text);
		return hstore_value(c, pair, 2, a);
	}
	if (c->mapping->family == BYTEA && type == CONNECT_STRING && c->modes->binary != CONNECT_PG_HEX)
		return CONNECT_NULL_VALUE;
	return type == CONNECT_BYTES ? connect_bytes(text) : connect_string(type == CONNECT_STRING ? text : RK_STR_NULL);
}

bool
connect_pg_is_lossy(const struct connect_pg_codec *c, struct rk_str text)
{
	const char *brace = c->schema != c->scalar && text.len > 1 ? memchr(text.at, '{', (size_t)text.len - 1) : NULL;

	/* The bounds precede an array's items unless the lower one is 1. */
	if (brace != NULL && (brace[1] == '{' || brace != text.at))
		return true;
	/* Only NaN and Infinity have these letters. */
	return c->mapping->family == NUMERIC && c->modes->decimals == CONNECT_PG_PRECISE && text.len > 0
	    && (memchr(text.at, 'a', (size_t)text.len) != NULL || memchr(text.at, 'I', (size_t)text.len) != NULL);
}

bool
connect_pg_decode(const struct connect_pg_codec *c, struct rk_str text, struct rk_arena *a, struct connect_value *v)
{
	bool is_array = c->schema != c->scalar;

	*v = text.len == CONNECT_PG_UNCHANGED ? connect_pg_placeholder(c, a) : CONNECT_NULL_VALUE;
	if (text.len >= 0 && !(is_array ? decode_array : decode_scalar)(c, text, a, v))
		return false;
	if (v->type != CONNECT_NULL || c->schema->is_optional)
		return true;
	*v = is_array ? connect_container(a, CONNECT_ARRAY, 0) : c->schema->fallback;
	if (v->type == CONNECT_NULL && c->mapping->family == PLAIN && c->schema->type == CONNECT_STRING)
		*v = connect_string(rk_lit(""));
	if (v->type == CONNECT_NULL && c->mapping->family == TIMESTAMPTZ)
		*v = connect_string(rk_lit("1970-01-01T00:00:00Z"));
	return v->type != CONNECT_NULL || decode_scalar(c, rk_str_of(c->mapping->empty), a, v);
}

/* The text of a default expression's value; null: it gives the schema no default. */
static struct rk_str
default_text(const struct connect_pg_codec *c, const char *expression, struct rk_arena *a)
{
	const char *word = expression + (*expression == '('), *p = expression + strspn(expression, "(B");
	size_t len = strspn(word, RK_ALNUM "_.");

	if ((len > 0 && word[len] == '(') || rk_after_prefix(expression, "CURRENT_") != NULL
	    || rk_after_prefix(expression, "LOCALTIME") != NULL)
		return rk_str_of(c->mapping->empty);
	if (strchr(expression, '\'') == NULL) {
		bool is_constant = (*expression >= '0' && *expression <= '9') || strcmp(expression, "true") == 0
		    || strcmp(expression, "false") == 0;
		return is_constant ? rk_arena_str(a, rk_str_of(expression)) : RK_STR_NULL;
	}
	if (*p != '\'')
		return RK_STR_NULL;
	struct connect_buffer literal = { 0 };
	for (p++; *p != '\0' && (*p != '\'' || *++p == '\''); p++)
		connect_put_char(&literal, *p);
	struct rk_str text = connect_buffer_finish(&literal, a);
	return strpbrk(p, "'+-*/<>=~!@#%^&|?") == NULL ? text : RK_STR_NULL; /* only casts may follow */
}

static const struct connect_pg_mapping *
mapping_of(const char *type)
{
	for (uint32_t i = 0; i < rk_countof(mappings); i++)
		if (strcmp(mappings[i].type, type) == 0)
			return &mappings[i];
	return &unknown_mapping;
}

bool
connect_pg_is_supported(const char *type)
{
	return mapping_of(type)->family != UNSUPPORTED;
}

bool
connect_pg_codec_init(struct connect_pg_codec *c, const struct connect_pg_modes *modes, struct connect_pg_type type,
    bool optional, const char *default_expression, struct rk_arena *a)
{
	*c = (struct connect_pg_codec){ modes, type.labels != NULL ? &enum_mapping : mapping_of(type.name),
		.modifier = type.modifier };
	if (c->mapping->family == UNSUPPORTED)
		return false;
	/* Debezium's bits lack the length of each value. */
	if (modes->unknown_strings
	    && (c->mapping == &unknown_mapping || strcmp(c->mapping->type, "varbit") == 0
	        || (type.is_array && !c->mapping->has_arrays))) {
		c->mapping = &text_mapping;
		type.is_array = false;
	}
	if (c->mapping == &unknown_mapping ? !modes->includes_unknown : type.is_array && !c->mapping->has_arrays)
		return true;
	struct connect_schema *s = scalar_schema(c, type.labels, a);
	struct connect_value fallback;
	c->scalar = s;
	if (type.is_array) {
		s->is_optional = true;
		s = connect_schema_new(a, CONNECT_ARRAY, false);
		s->values = c->scalar;
	} else if (default_expression != NULL && c->mapping->has_default && !type.is_domain && s->type != CONNECT_STRUCT) {
		struct rk_str text = default_text(c, default_expression, a);
		if (text.len >= 0 && decode_scalar(c, text, a, &fallback))
			s->fallback = fallback;
	}
	s->is_optional = optional;
	c->schema = s;
	return true;
}
