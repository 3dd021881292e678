/* group_configs.h - how a mirror copies the configs of groups.
 *
 * A group belongs to no mirror, and either cluster's operator can configure it. So the mirror notes the last value
 * that both clusters had, and replaces only that value. A change that was made here stays, and mirrors in both
 * directions converge. */
#ifndef META_MIRROR_GROUP_CONFIGS_H
#define META_MIRROR_GROUP_CONFIGS_H
#include "src/meta/mirror.h"

enum { META_MIRROR_GROUPS_MAX = 200, META_MIRROR_GROUP_CONFIGS_MAX = 100 }; /* in one request; of one group */

enum meta_group_config {
	META_GROUP_CONFIG_SYNCED,
	META_GROUP_CONFIG_EQUAL,    /* but that is not noted yet */
	META_GROUP_CONFIG_OUTDATED, /* only the source has changed it */
	META_GROUP_CONFIG_LOCAL,    /* it was changed here */
};
/* A null value means that the source's group does not set the key. */
enum meta_group_config meta_mirror_group_config(const struct meta_view *, struct rk_str mirror, struct rk_str group,
    struct conf_pair source);
#endif
