/* f_connect_pgoutput.c - any replication message, COPY row or column text is safe, and a decoded value fits its schema.
 *
 * The first byte selects the parser. For a column, the next four select the type, the modifier and the modes. */
#include "base/formats/escape.h"
#include "src/connect/data/converter.h"
#include "src/connect/postgres/pgoutput.h"
#include "src/connect/postgres/types.h"
#include "tests/fuzz/fuzz.h"

enum { MESSAGE, ROW, COLUMN, PARSERS, COLUMN_HEAD = 5 };
enum { IS_ARRAY = 1, IS_OPTIONAL = 2, AS_DEFAULT = 4, INTERVAL_STRINGS = 8, HSTORE_MAPS = 16, IS_ENUM = 128 };

static const struct {
	const char *name, *text;
} columns[] = {
	{ "bool", "t" }, { "int2", "-32768" }, { "int4", "2147483647" }, { "int8", "-9223372036854775808" },
	{ "oid", "4294967295" }, { "float4", "1.5e-30" }, { "float8", "-Infinity" }, { "text", "a b" },
	{ "uuid", "0" }, { "jsonb", "[1]" }, { "xml", "<a/>" }, { "bytea", "\\x00ff7a" }, { "numeric", "-1234.5600" },
	{ "numeric", "NaN" }, { "numeric", "12000" }, { "money", "-$1,234.50" }, { "date", "0044-03-15 BC" },
	{ "money", "NaN" },
	{ "date", "5874897-12-31" }, { "date", "infinity" }, { "time", "24:00:00" }, { "time", "01:02:03.456" },
	{ "timestamp", "294276-12-31 23:59:59.999999" }, { "timestamp", "-infinity" },
	{ "timestamptz", "2020-02-29 01:02:03.4+05:30:15" }, { "timetz", "00:00:01-15:59" },
	{ "interval", "P-178000000Y2M3DT2562047788H5M-6.789S" }, { "bit", "1" }, { "varbit", "1010000011" },
	{ "point", "(1.5,-2)" }, { "hstore", "\"a\"=>\"b\\\"\", \"c\"=>NULL" }, { "geometry", "00" }, { "other", "x" },
	{ "vector", "[1,-2.5e-05]" }, { "halfvec", "[0.5]" }, { "sparsevec", "{1:0.5,3:2}/5" },
};
static const int32_t modifiers[] = { -1, -1, 0, 1, 3, 6, 4 + (10 << 16 | 2), 4 + (5 << 16 | 0x7fe),
	4 + (1000 << 16 | 1000) };

static void
check_inside(struct rk_str part, struct rk_str whole)
{
	rk_assert(part.len <= 0 || (part.at >= whole.at && part.at + part.len <= whole.at + whole.len));
}

static void
check_tuple(struct connect_pg_tuple t, struct rk_str whole)
{
	for (uint32_t i = 0; i < t.count; i++)
		check_inside(t.values[i], whole);
}

static void
read_message(struct rk_str bytes, struct rk_arena *a)
{
	struct connect_pg_message m;

	if (!connect_pg_message_read(bytes, a, &m))
		return;
	check_tuple(m.old, bytes);
	check_tuple(m.new, bytes);
	check_inside(m.content, bytes);
	check_inside(rk_str_of(m.name), bytes);
	for (uint32_t i = 0; m.kind == 'R' && i < m.count; i++)
		check_inside(rk_str_of(m.attributes[i].name), bytes);
	rk_assert(!connect_pg_message_read((struct rk_str){ bytes.at, bytes.len - 1 }, a, &m) || m.kind == 'Y');
}

static void
read_row(struct rk_str bytes)
{
	struct rk_str values[4] = { 0 };
	char *row = rk_mem_get((size_t)bytes.len + 1);

	for (uint32_t count = 0; count <= rk_countof(values); count++) {
		struct connect_pg_tuple t = { values, count };
		memcpy(row, bytes.at, (size_t)bytes.len);
		if (connect_pg_row_read(row, bytes.len, t))
			check_tuple(t, (struct rk_str){ row, bytes.len });
	}
	rk_mem_put(row);
}

static void
check_value(const struct connect_pg_codec *codec, struct connect_value v)
{
	struct connect_buffer b = { 0 };
	struct connect_error e;

	if (!connect_json_put_value((struct connect_json_options){ 0 }, (struct connect_datum){ codec->schema, v }, &b, &e))
		fprintf(stderr, "%s\n", e.text), abort();
	connect_buffer_free(&b);
}

static void
read_column(const uint8_t *head, struct rk_str text, struct rk_arena *a)
{
	uint8_t flags = head[3];
	struct connect_pg_modes modes = { .decimals = head[4] % 3, .times = head[4] / 3 % 5, .binary = head[4] / 15 % 4,
		.interval_strings = flags & INTERVAL_STRINGS, .hstore_maps = flags & HSTORE_MAPS, .includes_unknown = true,
		.placeholder = rk_lit("unavailable"), .unknown_strings = head[4] / 60 % 2 };
	struct connect_pg_type type = { columns[head[1] % rk_countof(columns)].name,
		modifiers[head[2] % rk_countof(modifiers)], flags & IS_ENUM ? "a,b" : NULL, flags & IS_ARRAY, false, NULL };
	struct connect_pg_codec codec;
	struct connect_value v;

	if (strncmp(type.name, "time", 4) == 0 && type.modifier > 6) /* PostgreSQL's limit */
		type.modifier = 6;
	if (!connect_pg_codec_init(&codec, &modes, type, flags & IS_OPTIONAL,
	    flags & AS_DEFAULT ? connect_copy(a, text) : NULL, a) || codec.schema == NULL)
		return;
	if (connect_pg_decode(&codec, text, a, &v)) {
		struct connect_buffer b = { 0 };
		struct connect_error e;
		/* A converter may refuse a value that PostgreSQL cannot send, such as a time of 99 hours. */
		(void)!connect_json_put_value((struct connect_json_options){ 0 }, (struct connect_datum){ codec.schema, v }, &b, &e);
		connect_buffer_free(&b);
		rk_assert(v.type != CONNECT_NULL || connect_pg_is_lossy(&codec, text));
		rk_assert(v.type == CONNECT_NULL ? codec.schema->is_optional : v.type == connect_value_type(codec.schema));
	}
	for (int32_t len = CONNECT_PG_UNCHANGED; len < 0 && !(flags & AS_DEFAULT); len++) {
		rk_assert(connect_pg_decode(&codec, (struct rk_str){ NULL, len }, a, &v));
		check_value(&codec, v);
	}
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_str rest = { (const char *)p + (n > 0), (int32_t)n - 1 };
	struct rk_arena a = CONNECT_ARENA;

	if (n > 0 && p[0] % PARSERS == MESSAGE)
		read_message(rest, &a);
	else if (n > 0 && p[0] % PARSERS == ROW)
		read_row(rest);
	else if (n >= COLUMN_HEAD)
		read_column(p, rk_str_from(rest, COLUMN_HEAD - 1), &a);
	rk_arena_free(&a);
	return 0;
}

#define N4 "\0\0\0\1"
#define N8 N4 N4
#define TUPLE "\0\3t\0\0\0\2xynu"
#define DATA(body) rk_lit("w" N8 N8 N8 body)

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	const struct rk_str messages[] = { rk_lit("k" N8 N8 "\1"), DATA("B" N8 N8 N4), DATA("C\0" N8 N8 N8),
		DATA("O" N8 "origin\0"), DATA("M\1" N8 "prefix\0" N4 "x"), DATA("T\0\0\0\2\0" N4 N4), DATA("Y" N4 "s\0t\0"),
		DATA("R" N4 "public\0t\0d\0\2\1id\0" N4 N4 "\0v\0" N4 N4), DATA("I" N4 "N" TUPLE),
		DATA("U" N4 "K" TUPLE "N" TUPLE), DATA("U" N4 "N" TUPLE), DATA("D" N4 "O" TUPLE) };
	struct rk_str message = messages[fuzz_draw(&seed) % rk_countof(messages)];
	uint64_t parser = fuzz_draw(&seed) % 8;

	rk_assert(size > 200);
	to[0] = (uint8_t)rk_min((int64_t)parser, COLUMN);
	if (parser == MESSAGE) {
		memcpy(to + 1, message.at, (size_t)message.len);
		return 1 + (size_t)message.len;
	}
	if (parser == ROW)
		return 1 + (size_t)sprintf((char *)to + 1, "1\t\\N\ta\\tb\\\\\\n\n");
	for (int i = 1; i < COLUMN_HEAD; i++)
		to[i] = (uint8_t)fuzz_draw(&seed);
	to[3] &= fuzz_draw(&seed) % 16 == 0 ? 0xff : (uint8_t)~IS_ENUM;
	const char *text = columns[to[1] % rk_countof(columns)].text;
	return COLUMN_HEAD + (size_t)sprintf((char *)to + COLUMN_HEAD, to[3] & IS_ARRAY ? "{\"%s\",NULL,{1}}" : "%s", text);
}
