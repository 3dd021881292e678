/* defaults.h - the topic configs that a mirror stores as overrides even if they are defaults at its source.
 *
 * They delete records, and this cluster's defaults can change, or differ between nodes. */
#ifndef META_MIRROR_DEFAULTS_H
#define META_MIRROR_DEFAULTS_H
#include "base/str.h"

static inline bool
meta_mirror_stores_default(struct rk_str key)
{
	static const char *const keys[] = { "cleanup.policy", "retention.ms", "retention.bytes", "delete.retention.ms",
		"min.compaction.lag.ms" };

	for (size_t i = 0; i < rk_countof(keys); i++)
		if (key.len > 0 && key.at[0] == keys[i][0] && rk_str_is(key, keys[i]))
			return true;
	return false;
}
#endif
