/* redpanda.c - where a Redpanda source differs from Kafka; see redpanda.h. */
#include "src/mirror/redpanda.h"

/* 292 years, which is Redpanda's longest duration. Unlike INT64_MAX, it can be added to a date. */
#define FOREVER_MS "9223372036854"

bool
mirror_is_redpanda(struct rk_str cluster_id)
{
	return rk_str_has_prefix(cluster_id, rk_lit("redpanda."));
}

struct rk_str
mirror_redpanda_value(struct rk_str key, struct rk_str value)
{
	static const struct {
		const char *key, *there, *here;
	} values[] = {
		{ "delete.retention.ms", "-1", FOREVER_MS },
		{ "segment.ms", "-1", FOREVER_MS },
		{ "write.caching", "disabled", "false" },
	};

	for (size_t i = 0; i < rk_countof(values); i++)
		if (rk_str_is(key, values[i].key) && rk_str_is(value, values[i].there))
			return rk_str_of(values[i].here);
	return value;
}
