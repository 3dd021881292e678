/* limits.h - small values for the product's buffers and limits, so that a short run fills them. */
#ifndef SIM_LIMITS_H
#define SIM_LIMITS_H

enum { SIM_LIMIT_CONFIGS_MAX = 16 };
extern bool sim_small; /* every seed has small limits, instead of one in three */

/* Sets the limits of base/limits/limit.tbl for this seed. Each one draws from its own random stream.
 * ROOKERY_LIMITS=REGEX lowers only those whose names match. */
void sim_limits_draw(uint64_t seed);
/* Writes the drawn broker configs as "key=value", and returns their number. They last until the next draw. */
uint32_t sim_limits_configs(const char **pairs);
/* "name=value" of the nth lowered limit or config; NULL after the last. */
const char *sim_limits_describe(uint32_t n);
#endif
