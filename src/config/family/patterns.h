/* patterns.h - what people write in a Java regular expression that does not belong there. For mistakes.c. */
#ifndef CONF_PATTERNS_H
#define CONF_PATTERNS_H
#include "base/arena.h"

/* The cause and the correction, or null. for_topics: the names have only the characters of topic names. */
struct rk_str conf_pattern_mistake(struct rk_str pattern, bool for_topics, struct rk_arena *);
/* The list of topic patterns without quotes and a trailing comment, joined by the separator. */
struct rk_str conf_patterns_intended(struct rk_str list, const char *separator, struct rk_arena *);
int32_t conf_comment_start(struct rk_str); /* of "#" or "//" after white space; -1: there is none */
bool conf_has_quote_at_end(struct rk_str); /* at either end, including typographic ones */
#endif
