/* mistakes.h - rules that are valid, but cannot do what their author means: patterns that no name matches, members that
 * are no user, and misspelled keys.
 *
 * A stored rule keeps its literal meaning, because another one could grant rights or copy and delete records. So these
 * functions only serve to correct or refuse a new value, and to warn about a stored one. Keys are whole broker configs,
 * such as rookery.mirror.NAME.topics.exclude. Results are in the arena. */
#ifndef CONF_MISTAKES_H
#define CONF_MISTAKES_H
#include "src/config/config.h"

/* The value to store. Topic patterns lose quotes and a trailing comment, and a policy's list becomes one pattern. */
struct rk_str conf_rule_intended(struct conf_pair, struct rk_arena *);
/* The same for a key without rookery.mirror.NAME. */
struct rk_str conf_mirror_rule_intended(struct conf_pair, struct rk_arena *);
/* The cause and the correction, without a period; null if there is no mistake. The entries of a list that the
 * stored value (which may be null) already has are exempt, so that an old mistake blocks no other change. */
struct rk_str conf_rule_mistake(struct conf_pair, struct rk_str stored, struct rk_arena *);
/* The same for a key that is meant for rookery, but unknown. */
struct rk_str conf_key_mistake(struct rk_str key, struct rk_arena *);
/* The same for the principal of an ACL. */
struct rk_str conf_principal_mistake(struct rk_str principal, struct rk_arena *);
/* True for a principal that is meant as a user group but names none: group:a, Groups:a or Group:*. */
bool conf_principal_misses_group(struct rk_str principal);
/* The cause alone, for one topic pattern of a mirror's request. */
struct rk_str conf_topic_pattern_mistake(struct rk_str pattern, struct rk_arena *);
#endif
