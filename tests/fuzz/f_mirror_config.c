/* f_mirror_config.c - any bytes as a mirror's properties. A refusal has a cause, and an accepted configuration has a
 * bootstrap server and means the same when its pairs are parsed again. */
#include "src/config/mirror.h"
#include "tests/fuzz/fuzz.h"

struct input {
	struct rk_arena arena;
	struct conf_pair pairs[300];
	uint32_t count;
};

static void
add(void *arg, struct rk_str key, struct rk_str value, uint32_t line)
{
	struct input *in = arg;

	(void)line;
	(void)conf_mirror_privileged(key, value);
	for (struct rk_str rest = value, one; conf_mirror_next_pattern(&rest, &one);)
		rk_assert(one.len > 0 && one.at + one.len <= value.at + value.len);
	if (in->count < rk_countof(in->pairs))
		in->pairs[in->count++] = (struct conf_pair){ rk_arena_str(&in->arena, key), rk_arena_str(&in->arena, value) };
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	struct input in = { .count = 0 };
	struct conf_mirror m, again;
	struct rk_str why, host;
	uint32_t bad;
	uint16_t port;

	if (n == 0 || n > 1 << 16)
		return 0;
	rk_arena_init(&in.arena, 64 << 20);
	(void)conf_properties((struct rk_str){ (const char *)p, (int32_t)n }, &in.arena, add, &in, &bad);
	if (conf_mirror_parse(in.pairs, in.count, n % 2, &in.arena, &m, &why)) {
		rk_assert(conf_mirror_parse(m.pairs, m.pair_count, false, &in.arena, &again, &why));
		rk_assert(again.connection_hash == m.connection_hash);
		rk_assert(conf_mirror_next_server(&m.bootstrap_servers, &host, &port));
	} else {
		rk_assert(why.len > 0);
	}
	rk_arena_free(&in.arena);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const lines[] = { "topics.started=a{1,2},[b,c].*\n", "topic.prefix=east.\n",
		"fetch.max.bytes=1000\n", "ssl.key.password=${file:/a:b}\n", "ssl.cipher.suites=a,b\n",
		("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain."
		    "PlainLoginModule required username=a password=\"b\";\n") };
	char text[2000], *end = stpcpy(text, "bootstrap.servers=SSL://a:1,[::1]:9092\n");

	for (uint64_t n = fuzz_draw(&seed) % 6; n > 0; n--)
		end = stpcpy(end, lines[fuzz_draw(&seed) % rk_countof(lines)]);
	size_t len = rk_min((size_t)(end - text), size);
	memcpy(to, text, len);
	return len;
}
