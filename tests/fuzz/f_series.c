/* f_series.c - any bytes as a node's metrics: never a crash; what is found lies within the text, and a label's text can
 * be given to a shell. The same bytes as an address in a node's config: its port is valid or -1. */
#include "src/cmd/ops/doctor.h"
#include "src/cmd/series.h"
#include "tests/fuzz/fuzz.h"

/* The program's own say it on standard error. */
int
cmd_fail(const struct cmd_args *a, const char *fmt, ...)
{
	(void)a;
	(void)fmt;
	return 1;
}

int
cmd_say(const char *fmt, ...)
{
	(void)fmt;
	return 1;
}

int
LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
	const char *first = (const char *)p;
	struct rk_str text = {first, (int32_t)n};
	struct cmd_series s;
	struct rk_arena a;

	rk_arena_init(&a, 64 << 20);
	while (cmd_series_next(&text, "m", &s)) {
		struct rk_str v = cmd_series_label(&s, "v");
		rk_assert(s.labels.at > first && s.labels.len >= 0 && s.labels.at + s.labels.len < text.at);
		rk_assert(s.value == s.value);
		rk_assert(v.len < 0 || (v.at > s.labels.at && v.at + v.len < s.labels.at + s.labels.len));
		for (const char *w = rk_shell_word(&a, v); *w != 0; w++)
			rk_assert((uint8_t)*w >= ' ');
		(void)cmd_version_before(v, "1.8.2");
	}
	rk_assert(text.len == 0);
	const char *address = rk_arena_str(&a, (struct rk_str){first, (int32_t)n}).at;
	struct cmd_voter at = cmd_triage_parse(&a, address == NULL ? "" : address);
	rk_assert(at.id >= -1 && at.port >= -1 && at.port <= UINT16_MAX && strlen(at.host) <= n);
	rk_arena_free(&a);
	return 0;
}

size_t
fuzz_sample(uint64_t seed, uint8_t *to, size_t size)
{
	static const char *const text[] = {
	    "# TYPE m gauge\nm 1.5e3\nm{v=\"1.8.1\"} -2 1700000000\nmm 3\n",
	    "m{a=\"x\\\"},v=\\\\\",v=\"it's\\n\",} 7\nm{v=\"\"} NaN",
	    "7@[::1]:9093",
	};
	const char *one = text[seed % rk_countof(text)];

	rk_assert(strlen(one) < size);
	memcpy(to, one, strlen(one));
	return strlen(one);
}
