/* dispute.h - a replica that missed an election can have it repeated (doc/internals/controller.md, "Disputes").
 *
 * The partition record has two lists for this. An election that stops waiting adds the replicas that did not report to
 * `uncompared`. An unclean election empties that list, and puts all replicas into `overruled`, which bars them from it.
 * These functions are pure. */
#ifndef META_DISPUTE_H
#define META_DISPUTE_H
#include "src/meta/election/compare.h"
#include "src/meta/image.h"

/* A restore has replaced the logs from before it on purpose. Only a log that ends in a later epoch may dispute. */
static inline bool
meta_survives_restore(int32_t restore_epoch, int32_t last_epoch)
{
	return restore_epoch <= 0 || last_epoch >= restore_epoch;
}

/* Revises the verdict of meta_compare_logs on a leaderless partition. It may make the election wait.
 * True: an uncompared replica is elected for committed records that v->lacking does not have, and the ELR is void. */
bool meta_settle_dispute(const struct kp_partition_record *, const struct meta_contender *, int32_t count,
    struct meta_verdict *v);
/* Updates `uncompared` for a verdict that names a leader. False: the arena is exhausted. */
rk_must_use bool meta_note_uncompared(struct kp_partition_record *, const struct meta_contender *, int32_t count,
    const struct meta_verdict *, struct rk_arena *);
/* `overruled` after a change record that does not state it, as those of Kafka and earlier releases never do. */
struct meta_ids meta_implied_overruled(const struct kp_partition_record *old, const struct kp_partition_record *now);
/* Takes the replicas that are in sync or gone out of both lists. False: the arena is exhausted. */
rk_must_use bool meta_prune_disputes(struct kp_partition_record *, struct rk_arena *);
#endif
