/* limit.c - see limit.h. */
#include "base/limits/limit.h"

int32_t rk_limit_values[RK_LIMITS] = {
#define LIMIT(name, value, small_min, small_max) value,
#include "base/limits/limit.tbl"
#undef LIMIT
};
uint64_t rk_limit_counts[RK_LIMITS];
