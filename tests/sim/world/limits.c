/* limits.c - see limits.h. */
#include <regex.h>
#include "base/limits/limit.h"
#include "tests/sim/world/limits.h"
#include "tests/sim/world/stream.h"

static const struct row {
	const char *name;
	int32_t min, max;
	const char *suffix; /* of a config's value */
	int32_t value;      /* the default of an internal limit */
} rows[] = {
#define LIMIT(name, value, small_min, small_max) { #name, small_min, small_max, "", value },
#include "base/limits/limit.tbl"
#undef LIMIT
	/* The cleaner's buffer must exceed 1 MiB. These shares of the default buffer hold 2 to 33 keys. */
	{ "log.cleaner.io.buffer.load.factor", 4, 60, "e-7", 0 },
	{ "log.index.size.max.bytes", 60, 400, "", 0 },
	{ "fetch.max.bytes", 1024, 8000, "", 0 },
	{ "replica.fetch.response.max.bytes", 1000, 8000, "", 0 },
	{ "max.incremental.fetch.session.cache.slots", 0, 2, "", 0 },
	{ "max.request.partition.size.limit", 1, 3, "", 0 },
	{ "controller.quorum.fetch.max.bytes", 200, 4000, "", 0 },
	{ "controller.quorum.fetch.snapshot.max.bytes", 200, 4000, "", 0 },
	{ "metadata.max.retention.bytes", 1000, 20000, "", 0 },
};
_Static_assert(rk_countof(rows) - RK_LIMITS <= SIM_LIMIT_CONFIGS_MAX, "callers reserve room for the configs");

bool sim_small;
static char lowered[rk_countof(rows)][80];
static uint32_t lowered_count, first_config;

static bool
is_selected(const char *name)
{
	const char *pattern = getenv("ROOKERY_LIMITS");
	regex_t regex;

	if (pattern == NULL)
		return true;
	if (regcomp(&regex, pattern, REG_EXTENDED | REG_NOSUB) != 0) {
		fprintf(stderr, "ROOKERY_LIMITS is not a regular expression: %s\n", pattern);
		exit(2);
	}
	bool matches = regexec(&regex, name, 0, NULL, 0) == 0;
	regfree(&regex);
	return matches;
}

/* Half of the limits keep their values, because a small limit can keep the work from reaching the next one. */
void
sim_limits_draw(uint64_t seed)
{
	struct sim choice = sim_stream(seed, "limits");
	bool small = sim_small || sim_below(&choice, 3) == 0;

	lowered_count = 0;
	for (uint32_t i = 0; i < rk_countof(rows); i++) {
		const struct row *r = &rows[i];
		struct sim own = sim_stream(seed, r->name);
		int32_t value = r->value;
		if (small && sim_chance(&own, 500000) && is_selected(r->name)) {
			value = r->min + (int32_t)sim_below(&own, 1 + sim_below(&own, r->max - r->min + 1));
			snprintf(lowered[lowered_count++], sizeof lowered[0], "%s=%d%s", r->name, value, r->suffix);
		}
		if (i < RK_LIMITS) {
			rk_limit_values[i] = value;
			first_config = lowered_count;
		}
	}
}

uint32_t
sim_limits_configs(const char **pairs)
{
	for (uint32_t i = first_config; i < lowered_count; i++)
		*pairs++ = lowered[i];
	return lowered_count - first_config;
}

const char *
sim_limits_describe(uint32_t n)
{
	return n < lowered_count ? lowered[n] : NULL;
}
