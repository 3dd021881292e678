/* ti_bugs.c - planted bugs of tiered storage. The table is in cluster/cl_bugs.c. */
#include "src/tier/inside.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/tier/tier.h"

__typeof__(tier_chain) __real_tier_chain, __wrap_tier_chain;
__typeof__(st_remote_shared_end) __real_st_remote_shared_end, __wrap_st_remote_shared_end;
__typeof__(st_log_export) __real_st_log_export, __wrap_st_log_export;
__typeof__(tier_needs_recovery) __real_tier_needs_recovery, __wrap_tier_needs_recovery;

static int64_t highest_copied[TI_TOPICS][TI_PARTS][CL_NODES];

void
ti_bugs_reset(void)
{
	memset(highest_copied, 0, sizeof highest_copied);
}

/* Kafka 4.4.0's bug: the highest copied offset survives the deletion of the remote segments when tiering is switched
 * off. Once it is on again, local retention deletes records that are nowhere else. */
const struct tier_chain *
__wrap_tier_chain(struct tier_replica *r)
{
	const struct tier_chain *chain = __real_tier_chain(r);
	const struct ti_log *l = cl_bug_is(CL_BUG_TIER_STALE) && chain != NULL ? ti_log_of(r->at) : NULL;

	if (l != NULL && l->unclean_epoch == 0) {
		int64_t *highest = &highest_copied[l->topic][l->part->index][r->tier->conf->node_id - 1];
		r->checked_end = r->chain.copied_end = *highest = rk_max(*highest, chain->copied_end);
	}
	return chain;
}

/* Leader epochs are not compared, so the segments of a deposed leader count. */
int64_t
__wrap_st_remote_shared_end(const struct st_remote_segment *s, const struct st_epochs *epochs, int64_t log_end)
{
	return cl_bug_is(CL_BUG_TIER_LINEAGE) && s->end <= log_end ? s->end : __real_st_remote_shared_end(s, epochs, log_end);
}

/* Every hole counts as explained by a deletion, without a search of the store. */
bool
__wrap_tier_needs_recovery(const struct tier_replica *r)
{
	if (!cl_bug_is(CL_BUG_TIER_HOLE))
		return __real_tier_needs_recovery(r);
	((struct tier_replica *)(uintptr_t)r)->found_start = r->chain.key.local_start;
	return false;
}

enum rk_err
__wrap_st_log_export(struct st_log *log, int64_t offset, struct rk_arena *a, struct st_export *to)
{
	enum rk_err err = __real_st_log_export(log, offset, a, to);

	if (cl_bug_is(CL_BUG_TIER_ABORTED))
		to->aborted.len = 0;
	return err;
}
