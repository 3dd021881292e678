/* user_groups.h - the keys that list the members of user groups: rookery.user.group.NAME.members.
 *
 * A conf holds only the lists of the file. Dynamic ones stay in the metadata image, and count only if cluster-wide. */
#ifndef CONF_USER_GROUPS_H
#define CONF_USER_GROUPS_H
#include "src/config/config.h"

#define CONF_USER_GROUPS_ENABLE "rookery.user.groups.enable"

/* True for the key of a list, and for a malformed key that was meant as one. */
bool conf_is_user_group_key(struct rk_str key);
/* The NAME in the key of a list; null for any other key. */
struct rk_str conf_user_group_name(struct rk_str key);
/* The result of the cluster-wide value of CONF_USER_GROUPS_ENABLE (null: not set) over the file's. */
bool conf_user_groups_enabled(const struct conf *, struct rk_str cluster_wide);
/* Why a dynamic config is refused, in the arena; null if it is valid or unrelated to user groups. */
struct rk_str conf_user_groups_refusal(enum conf_target, struct conf_pair, struct rk_arena *);
/* Notes an error for each invalid list in the file. */
void conf_user_groups_check(const struct conf *, struct conf_notes *);
#endif
