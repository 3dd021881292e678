/* defaults.h - the topic configs that a mirror stores as overrides even if they are defaults at its source.
 *
 * They delete records, and this cluster's defaults can change, or differ between nodes. A stop removes such a copied
 * default if it is the default here too. The controller may have other defaults than the brokers, so it compares with
 * digests that the mirror's coordinator has collected from all of them. */
#ifndef META_MIRROR_DEFAULTS_H
#define META_MIRROR_DEFAULTS_H
#include "base/str.h"

struct conf_topic;
struct meta_view;

enum { META_MIRROR_DEFAULTS = 5 };

struct meta_mirror_digests {
	int64_t of[META_MIRROR_DEFAULTS]; /* 0: the brokers differ */
};

uint8_t meta_mirror_default_bit(struct rk_str key); /* 0: it is not one of these configs */
uint8_t meta_mirror_copied_defaults(const struct meta_view *, struct rk_str mirror, struct rk_uuid topic);
/* The basis covers every broker's registration and dynamic defaults, so a change of either invalidates a digest. */
struct meta_mirror_digests meta_mirror_defaults_basis(const struct meta_view *);
struct meta_mirror_digests meta_mirror_digest_defaults(const struct meta_view *, const struct conf_topic *);
bool meta_mirror_has_digests(const struct meta_view *, struct rk_str mirror, const struct meta_mirror_digests *);

static inline bool
meta_mirror_stores_default(struct rk_str key)
{
	return meta_mirror_default_bit(key) != 0;
}
#endif
