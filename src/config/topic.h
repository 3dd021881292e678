/* topic.h - works on the configs of many topics or groups without working out the broker's defaults for each. */
#ifndef CONF_TOPIC_H
#define CONF_TOPIC_H
#include "src/config/config.h"

/* Zeroed at first, and used with one conf only. It notices when the broker's configs change. */
struct conf_defaults_cache {
	uint64_t topic_stamp, group_stamp; /* conf->changes + 1 */
	struct conf_topic topic;
	struct conf_group group;
};

/* As conf_topic_defaults and conf_group_defaults. */
const struct conf_topic *conf_cached_topic(const struct conf *, struct conf_defaults_cache *);
const struct conf_group *conf_cached_group(const struct conf *, struct conf_defaults_cache *);
/* As conf_topic_check and conf_group_check. */
enum rk_err conf_topic_check_cached(const struct conf *, struct conf_defaults_cache *, const struct conf_pair *,
    uint32_t count, const struct conf_pair *before, uint32_t before_count, struct rk_arena *, struct rk_str *why);
enum rk_err conf_group_check_cached(const struct conf *, struct conf_defaults_cache *, const struct conf_pair *,
    uint32_t count, struct rk_arena *, struct rk_str *why);
#endif
