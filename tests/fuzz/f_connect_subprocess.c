/* f_connect_subprocess.c - any line from a connector is safe, and a record is written as one line of JSON. */
#include "src/connect/subprocess/subprocess.h"
#include "tests/fuzz/fuzz.h"

static void
check_object(struct connect_context *c, struct rk_str text)
{
	rk_assert(connect_json_is(connect_json_parse(&c->arena, text, &c->error), RK_JSON_OBJECT));
}

static void
check_record(struct connect_context *c, const struct connect_record *r)
{
	struct connect_buffer b = { 0 };

	rk_assert(r->topic.len >= 0 && r->partition >= -1 && r->timestamp_ms >= -1);
	if (connect_message_put_record(c, r, &b)) {
		rk_assert(memchr(b.at, '\n', b.len) == b.at + b.len - 1);
		check_object(c, connect_buffer_str(&b));
	} else {
		rk_assert(b.len == 0);
	}
	connect_buffer_free(&b);
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct connect_context c;
	struct connect_message m;

	connect_context_init(&c);
	if (!connect_message_read(&c, (struct rk_str){ (const char *)p, (int32_t)n }, &m)) {
		rk_assert(c.error.text[0] != '\0');
	} else if (m.type == CONNECT_MESSAGE_RECORD) {
		check_record(&c, &m.record);
	} else if (m.type == CONNECT_MESSAGE_CHECKPOINT) {
		check_object(&c, m.partition);
		check_object(&c, m.offset);
	}
	connect_context_free(&c);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const lines[] = {
		"{\"type\":\"record\",\"topic\":\"t\",\"value\":{\"a\":[1,2.5,null,\"\\n\"]}}",
		"{\"type\":\"record\",\"topic\":\"t\",\"partition\":3,\"timestamp\":1700000000000,\"key\":7,"
		    "\"key_schema\":{\"type\":\"int32\"},\"headers\":[{\"name\":\"h\",\"value\":true},{\"name\":\"i\"}]}",
		"{\"type\":\"record\",\"topic\":\"t\",\"value_schema\":{\"type\":\"struct\",\"fields\":[{\"field\":\"b\","
		    "\"type\":\"bytes\",\"optional\":true}]},\"value\":{\"b\":\"AP8=\"},\"key_schema\":null}",
		"{\"type\":\"checkpoint\",\"partition\":{\"file\":\"a\"},\"offset\":{\"line\":12}}",
		"{\"offset\":1,\"partition\":{},\"offset\":{\"a\":1},\"type\":\"checkpoint\",\"partition\":{\"b\":2}}",
		"{\"type\":\"flushed\"}",
		"{\"type\":\"error\",\"message\":\"no %s\",\"retriable\":true}",
	};

	return (size_t)snprintf((char *)to, size, "%s", lines[fuzz_draw(&seed) % rk_countof(lines)]);
}
