/* mirrored.h - guards a group against the offsets that a mirror's coordinator commits for it.
 *
 * Such a commit can be late, or come from a former coordinator. A tagged field marks it, and only adds checks. */
#ifndef COORD_MIRRORED_H
#define COORD_MIRRORED_H
#include "base/err.h"
#include "base/str.h"

struct coord_group;
struct core;
struct kp_offset_commit_req;
struct kp_offset_commit_res;

bool coord_mirroring(struct core *, struct rk_uuid topic);
/* Sets the error of each partition that must not be written. The group may be NULL.
 *   POLICY_VIOLATION        the topic is not MIRRORING
 *   UNSTABLE_OFFSET_COMMIT  the offset is no longer the one that the mirror read, or a transaction is changing it
 *   OFFSET_OUT_OF_RANGE     the group itself has committed a higher offset here */
void coord_mirrored_check(struct core *, const struct coord_group *, const struct kp_offset_commit_req *,
    struct kp_offset_commit_res *);
#endif
