/* limit.h - internal limits that split work into parts, or bound a buffer or a cache. limit.tbl lists them.
 *
 * A server never changes them. The simulators lower them, because their workloads are too small to reach the real
 * values, and report how often each one was reached. Any thread may use these macros. */
#ifndef RK_LIMIT_H
#define RK_LIMIT_H

enum rk_limit_id {
#define LIMIT(name, value, small_min, small_max) RK_LIMIT_##name,
#include "base/limits/limit.tbl"
#undef LIMIT
	RK_LIMITS
};

enum { /* the real values, for the sizes of arrays */
#define LIMIT(name, value, small_min, small_max) RK_DEFAULT_##name = (value),
#include "base/limits/limit.tbl"
#undef LIMIT
};

extern int32_t rk_limit_values[RK_LIMITS];
extern uint64_t rk_limit_counts[RK_LIMITS];

static inline bool
rk_limit_count_id(enum rk_limit_id id, bool reached)
{
	if (reached)
		__atomic_fetch_add(&rk_limit_counts[id], 1, __ATOMIC_RELAXED);
	return reached;
}

static inline int32_t
rk_limit_clamp_id(enum rk_limit_id id, int64_t amount)
{
	return rk_limit_count_id(id, amount > rk_limit_values[id]) ? rk_limit_values[id] : (int32_t)amount;
}

#define rk_limit(name) rk_limit_values[RK_LIMIT_##name]
/* Returns the condition, and counts the limit as reached if it is true. The macros below count too. */
#define rk_limit_count(name, condition) rk_limit_count_id(RK_LIMIT_##name, condition)
#define rk_limit_reached(name, amount) rk_limit_count(name, (int64_t)(amount) >= rk_limit(name))
#define rk_limit_exceeded(name, amount) rk_limit_count(name, (int64_t)(amount) > rk_limit(name))
#define rk_limit_clamp(name, amount) rk_limit_clamp_id(RK_LIMIT_##name, amount) /* the smaller of the two */
#endif
