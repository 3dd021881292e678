/* mirrored.h - guards a group against the offsets that a mirror's coordinator commits for it.
 *
 * Such a commit can be late, or come from a former coordinator. A tagged field marks it, and adds checks.
 * With it, an offset of -1 deletes the offset. */
#ifndef COORD_MIRRORED_H
#define COORD_MIRRORED_H
#include "base/err.h"
#include "base/str.h"

struct coord_group;
struct coord_shard;
struct core;
struct kp_offset_commit_req;
struct kp_offset_commit_res;

bool coord_mirroring(struct core *, struct rk_uuid topic);
bool coord_was_writable(struct core *, struct rk_uuid topic); /* it has failed back, or its stop was undone */
bool coord_only_mirrored(const struct coord_group *); /* nothing shows that the group is used in this cluster */
bool coord_sharers_only_mirrored(struct coord_shard *, struct rk_str group); /* the same for a share group */
bool coord_sharers_were_mirrored(struct coord_shard *, struct rk_str group); /* that was once true */
/* A copied offset ages only from the end of the mirroring, because its group may have been active at the source until
 * then. Returns that time or a later one. */
int64_t coord_mirrored_until_ms(const struct coord_group *, struct rk_uuid topic, int64_t now_ms);
/* Sets the error of each partition that must not be written. The group may be NULL.
 *   POLICY_VIOLATION        the topic is not MIRRORING
 *   UNSTABLE_OFFSET_COMMIT  the offset is no longer the one that the mirror read, or a transaction is changing it
 *   OFFSET_OUT_OF_RANGE     the group itself has committed a higher offset here */
void coord_mirrored_check(struct core *, const struct coord_group *, const struct kp_offset_commit_req *,
    struct kp_offset_commit_res *);
#endif
