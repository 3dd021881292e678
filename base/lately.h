/* lately.h - what was so lately: how fast a counter grew, and how long things took. No timer runs for either. */
#ifndef RK_LATELY_H
#define RK_LATELY_H
#include "base/std.h"

enum { RK_MINUTE_MS = 60000 };

/* The growth of a counter, worked out only when somebody looks: between two looks it is taken to be even, and what is
 * span_ms ago weighs 1/e. Zeroed it has not been looked at. */
struct rk_rate {
	double count, sum, weight;
	int64_t at_ms;
};
/* A second. since_ms: when the counter was 0. */
double rk_rate_look(struct rk_rate *, double count, int64_t since_ms, int64_t now_ms, int64_t span_ms);

/* Durations of the last half to whole minute in which there were any, from a microsecond to over an hour, in steps of
 * a quarter of a power of two. Zeroed it is empty. */
enum { RK_TIMES_STEPS = 128 };
struct rk_times {
	int64_t began_ms; /* the first half; the second is the one before */
	struct rk_times_half {
		uint64_t count, sum_us, max_us;
		uint32_t step[RK_TIMES_STEPS];
	} half[2];
};
void rk_times_add(struct rk_times *, int64_t us, uint32_t weight, int64_t now_ms); /* weight: for how many it stands */
/* In milliseconds; not a number when it is empty. share: of those that took no longer, above 0; 1: the longest. */
double rk_times_quantile(const struct rk_times *, double share);
double rk_times_mean(const struct rk_times *);

/* Those that Kafka's boards ask for. */
enum { RK_QUANTILES = 6 };
extern const struct rk_quantile {
	double share;
	const char *label;
} rk_quantiles[RK_QUANTILES];
#endif
