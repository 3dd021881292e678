/* claims.h - reads the groups and the user name from the claims of a verified token.
 *
 * Results are in the arena. A null result means that the token must be refused, and *why is then a literal. */
#ifndef ACCESS_CLAIMS_H
#define ACCESS_CLAIMS_H
#include "base/formats/json.h"

/* The packed groups (src/access/groups.h). An empty or NULL path and a missing claim give none. A claim is never used
 * in part, because a dropped group could be the one that an ACL denies. An empty or NULL delimiter is a comma. */
struct rk_str access_claims_groups(const struct rk_json *claims, const char *path, const char *delimiter,
    struct rk_arena *, const char **why);

/* The rules of Strimzi's validator. */
struct access_strimzi_rules {
	struct {
		const char *claim, *prefix; /* NULL: not set */
	} name[2];                          /* the second is the fallback */
	bool force_path;                    /* otherwise a claim is a path only if it begins with a bracket */
	bool check_type;
};
struct rk_str access_claims_strimzi_user(const struct rk_json *claims, const struct access_strimzi_rules *,
    struct rk_arena *, const char **why);
#endif
