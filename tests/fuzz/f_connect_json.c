/* f_connect_json.c - JsonConverter decodes any bytes safely. It encodes valid JSON, and round trips are stable.
 *
 * The first byte selects the converter's settings. */
#include "src/connect/data/converter.h"
#include "tests/fuzz/fuzz.h"

enum { ENVELOPE = 1, NUMERIC = 2, DEFAULTS = 4 };

/* main.c defines it for the commands. No file is read here. */
int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a;
	(void)fmt;
	abort();
}

static void *
create(uint8_t flags, struct cmd_props *props, struct rk_arena *a)
{
	struct connect_config config = { props, "", connect_json_keys, a };
	struct connect_problems problems = { .arena = a };

	cmd_props_set(props, "schemas.enable", flags & ENVELOPE ? "true" : "false");
	cmd_props_set(props, "decimal.format", flags & NUMERIC ? "NUMERIC" : "BASE64");
	cmd_props_set(props, "replace.null.with.default", flags & DEFAULTS ? "true" : "false");
	rk_assert(connect_config_check(&config, &problems));
	/* cppcheck-suppress returnDanglingLifetime ; the state is in the arena */
	return connect_json_converter.create(NULL, &config, &problems);
}

/* The null string: the bytes are invalid, or stand for null. */
static struct rk_str
convert(void *converter, struct connect_context *c, struct rk_str bytes)
{
	struct connect_buffer b = { 0 };
	struct connect_datum d;
	bool is_null = false;
	bool good = connect_json_converter.decode(converter, c, bytes, &d)
	    && connect_json_converter.encode(converter, c, d, &b, &is_null);
	struct rk_str result = connect_buffer_finish(&b, &c->arena);

	return good && !is_null ? result : RK_STR_NULL;
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct rk_arena a = CONNECT_ARENA;
	struct cmd_props props = { 0 };
	struct connect_context c;

	if (n == 0)
		return 0;
	void *converter = create(p[0], &props, &a);
	connect_context_init(&c);
	struct rk_str first = convert(converter, &c, (struct rk_str){ (const char *)p + 1, (int32_t)n - 1 });
	struct rk_str second = convert(converter, &c, first);
	rk_assert(first.len < 0 || connect_json_parse(&a, first, &c.error) != NULL);
	rk_assert(second.len < 0 || rk_str_eq(second, convert(converter, &c, second)));
	connect_context_free(&c);
	cmd_props_free(&props);
	rk_arena_free(&a);
	return 0;
}

#define LOGICAL(type, name) "{\"type\":\"" type "\",\"name\":\"org.apache.kafka.connect.data." name "\",\"version\":1"

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	/* Each schema lacks its closing brace. */
	static const char *const data[][2] = {
		{ "{\"type\":\"int8\"", "-128" },
		{ "{\"type\":\"int64\",\"optional\":true,\"default\":7", "null" },
		{ "{\"type\":\"float\"", "1.5e10" },
		{ "{\"type\":\"double\"", "-4.9E-324" },
		{ "{\"type\":\"boolean\",\"doc\":\"d\"", "true" },
		{ "{\"type\":\"string\",\"parameters\":{\"a\":\"b\"}", "\"\\u00e9\\n\\ud83d\\ude00\"" },
		{ "{\"type\":\"bytes\"", "\"AP8=\"" },
		{ LOGICAL("bytes", "Decimal") ",\"parameters\":{\"scale\":\"2\"}", "\"/wA=\"" },
		{ LOGICAL("bytes", "Decimal") ",\"parameters\":{\"scale\":\"3\"}", "123456789012345678901.125" },
		{ LOGICAL("int32", "Date"), "19000" },
		{ LOGICAL("int32", "Time"), "86399999" },
		{ LOGICAL("int64", "Timestamp"), "-1700000000000" },
		{ "{\"type\":\"array\",\"items\":{\"type\":\"int16\",\"optional\":true}", "[1,null]" },
		{ "{\"type\":\"map\",\"keys\":{\"type\":\"string\"},\"values\":{\"type\":\"int32\"}",
		    "{\"a\":1,\"b\":2,\"a\":3}" },
		{ "{\"type\":\"map\",\"keys\":{\"type\":\"int32\"},\"values\":{\"type\":\"string\"}", "[[1,\"a\"],[2,\"b\"]]" },
	};
	const char *const *x = data[fuzz_draw(&seed) % rk_countof(data)];
	const char *const *y = data[fuzz_draw(&seed) % rk_countof(data)];
	char *text = (char *)to + 1;

	rk_assert(size > 1000);
	to[0] = (uint8_t)fuzz_draw(&seed);
	if (!(to[0] & ENVELOPE))
		return 1 + (size_t)sprintf(text, "{\"x\":%s,\"y\":[%s]}", x[1], y[1]);
	if (fuzz_draw(&seed) % 2 == 0)
		return 1 + (size_t)sprintf(text, "{\"schema\":%s},\"payload\":%s}", x[0], x[1]);
	return 1 + (size_t)sprintf(text, "{\"schema\":{\"type\":\"struct\",\"fields\":[%s,\"field\":\"x\"},"
	    "%s,\"field\":\"y\"}]},"
	    "\"payload\":{\"x\":%s,\"y\":%s}}", x[0], y[0], x[1], y[1]);
}
