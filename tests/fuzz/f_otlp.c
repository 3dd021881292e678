/* f_otlp.c - any bytes as a client's metrics: never a crash, and each line of the page is a comment or a series. */
#include "src/access/usage/series.h"
#include "tests/access/otlp_help.h"
#include "tests/fuzz/fuzz.h"

static const char *
past_name(const char *p)
{
	size_t n = strspn(p, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");

	rk_assert(n > 0 && (*p < '0' || *p > '9'));
	return p + n;
}

static void
check_line(const char *p)
{
	char *end;

	p = past_name(p);
	for (char before = '{'; *p == before; before = ',') {
		p = past_name(p + 1);
		rk_assert(p[0] == '=' && p[1] == '"');
		for (p += 2; *p != '"'; p += 1 + (*p == '\\'))
			rk_assert((uint8_t)*p >= ' ');
		p += 1 + (p[1] == '}');
	}
	(void)strtod(p, &end);
	rk_assert(*p == ' ' && end > p && *end == '\n');
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	const struct rk_str all = rk_lit("*"), bytes = { (const char *)p, (int32_t)n };
	struct access_push push = { { { 1 } }, bytes, rk_lit("User:a"), &all, 1, bytes, 10, NULL, RK_STR_NULL };
	struct access_series *b = access_series_new(16, 0);
	struct rk_arena a;
	struct rk_out o;

	rk_arena_init(&a, 1 << 20);
	rk_out_init(&o, &a);
	bool taken = access_series_push(b, &push, 0);
	rk_assert(access_series_push(b, &push, 1) == taken);
	access_series_print(b, 2, &o);
	for (const char *line = rk_out_flat(&o, &a).at; *line != 0; line = strchr(line, '\n') + 1)
		if (*line != '#')
			check_line(line);
	access_series_free(b);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const labels[] = { "topic", "a\"b", "node_id", "1", "client_id", "x", NULL };
	struct rk_str all = rk_lit("");
	struct rk_arena a;

	rk_arena_init(&a, 1 << 20);
	for (uint64_t n = 1 + fuzz_draw(&seed) % 6; n > 0; n--) {
		uint64_t x = fuzz_draw(&seed);
		all = pb_join(&a, all, otlp_metric(&a, x & 1 ? "org.apache.kafka.a.total" : "b", (enum otlp_is)(x / 2 % 3),
		    (double)x, labels + 2 * (x / 8 % 4)));
	}
	rk_assert((size_t)all.len <= size);
	memcpy(to, all.at, (size_t)all.len);
	rk_arena_free(&a);
	return (size_t)all.len;
}
