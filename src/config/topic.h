/* topic.h - checks the configs of many topics without working out the broker's defaults for each. */
#ifndef CONF_TOPIC_H
#define CONF_TOPIC_H
#include "src/config/config.h"

/* Zeroed at first. It serves one request: the broker's configs must not change meanwhile. */
struct conf_topic_cache {
	bool filled;
	struct conf_topic defaults;
};

/* As conf_topic_check. */
enum rk_err conf_topic_check_cached(const struct conf *, struct conf_topic_cache *, const struct conf_pair *,
    uint32_t count, const struct conf_pair *before, uint32_t before_count, struct rk_arena *, struct rk_str *why);
#endif
