/* otlp_help.h - pushes as clients make them: one resource for each metric. */
#ifndef TESTS_OTLP_HELP_H
#define TESTS_OTLP_HELP_H
#include "base/arena.h"

enum otlp_is { GAUGE, DELTA, TOTAL }; /* the last two grow */

static inline struct rk_str
pb_join(struct rk_arena *a, struct rk_str x, struct rk_str y)
{
	char *p = rk_arena_raw(a, (size_t)(x.len + y.len));

	memcpy(p, x.at, (size_t)x.len);
	memcpy(p + x.len, y.at, (size_t)y.len);
	return (struct rk_str){ p, x.len + y.len };
}

static inline struct rk_str
pb_bytes(struct rk_arena *a, int field, struct rk_str s)
{
	char head[6] = { (char)(field << 3 | 2) };
	int32_t n = 1, len = s.len;

	for (; len > 127; len >>= 7)
		head[n++] = (char)(len | 128);
	head[n++] = (char)len;
	return pb_join(a, (struct rk_str){ head, n }, s);
}

/* labels: key, value, key, ..., NULL; or NULL */
static inline struct rk_str
otlp_metric(struct rk_arena *a, const char *name, enum otlp_is is, double value, const char *const *labels)
{
	char number[9] = { 4 << 3 | 1 };
	uint64_t bits;

	memcpy(&bits, &value, sizeof bits);
	rk_put64(number + 1, __builtin_bswap64(bits));
	struct rk_str point = { number, sizeof number };
	for (; labels != NULL && labels[0] != NULL; labels += 2)
		point = pb_join(a, point, pb_bytes(a, 7, pb_join(a, pb_bytes(a, 1, rk_str_of(labels[0])),
		    pb_bytes(a, 2, pb_bytes(a, 1, rk_str_of(labels[1]))))));
	struct rk_str data = pb_join(a, pb_bytes(a, 1, point),
	    is == GAUGE ? rk_lit("") : is == DELTA ? rk_lit("\x10\x01\x18\x01") : rk_lit("\x10\x02\x18\x01"));
	return pb_bytes(a, 1, pb_bytes(a, 2, pb_bytes(a, 2, pb_join(a, pb_bytes(a, 1, rk_str_of(name)),
	    pb_bytes(a, is == GAUGE ? 5 : 7, data)))));
}
#endif
