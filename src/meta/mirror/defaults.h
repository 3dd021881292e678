/* defaults.h - the topic configs that a mirror stores as overrides even if they are defaults at its source.
 *
 * They delete records, and this cluster's defaults can change, or differ between nodes. A stop removes such a copied
 * default if it is the default here too. The controller may have other defaults than the brokers, so it compares with
 * those that the mirror's coordinator last reported. */
#ifndef META_MIRROR_DEFAULTS_H
#define META_MIRROR_DEFAULTS_H
#include "base/str.h"

struct conf_topic;
struct meta_view;

enum { META_MIRROR_DEFAULTS = 5 };

uint8_t meta_mirror_default_bit(struct rk_str key); /* 0: it is not one of these configs */
uint8_t meta_mirror_copied_defaults(const struct meta_view *, struct rk_str mirror, struct rk_uuid topic);
/* Fills in the report of a broker's defaults. False: the metadata already has it. */
bool meta_mirror_report_defaults(const struct meta_view *, struct rk_str mirror, const struct conf_topic *,
    int64_t digests[static META_MIRROR_DEFAULTS]);

static inline bool
meta_mirror_stores_default(struct rk_str key)
{
	return meta_mirror_default_bit(key) != 0;
}
#endif
