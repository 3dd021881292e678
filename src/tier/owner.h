/* owner.h - the evidence that a deletion needs: this cluster owns the key prefix, and a missing topic was deleted. */
#ifndef TIER_OWNER_H
#define TIER_OWNER_H
#include "src/tier/inside.h"
#include "storage/remote/claims.h"

/* --- owner.c. tier_probe sets the tier's readable, writable and stats.owner. */
struct tier_claimant *tier_claimant_new(struct tier *);
void tier_claimant_free(struct tier_claimant *);
void tier_claimant_on_record(struct tier *, const struct st_remote_record *); /* the catalog has applied it */
bool tier_owns(const struct tier *, const struct st_ownership *);             /* as it was just read */
int64_t tier_expected_generation(const struct tier *); /* a later listing of the right store has reached it */

/* --- held.c */
void tier_held_load(struct tier *);
void tier_held_free(struct tier *);
bool tier_holds(struct core_tiering *, const struct core_topic *);
void tier_held_review(struct tier *); /* every task interval; may remove replicas */

/* --- removals.c */
enum tier_removal { TIER_REMOVED, TIER_SEARCHING, TIER_NOT_FOUND };
struct tier_removals *tier_removals_new(struct tier *);
void tier_removals_free(struct tier_removals *);
/* Whether the cluster metadata has a RemoveTopicRecord for the topic at or after the offset. */
enum tier_removal tier_find_removal(struct tier *, struct rk_uuid topic, int64_t offset);
void tier_removals_expire(struct tier *); /* every task interval */
#endif
