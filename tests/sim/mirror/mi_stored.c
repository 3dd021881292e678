/* mi_stored.c - --mirror --tier: if a mirror lost its log, it would continue with exactly the records that it has
 * copied to the store and has not dropped since. */
#include "src/core/partition/offsets.h"
#include "src/tier/history/history.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/mirror/mirror.h"

static void
check_segment(struct tier_replica *r, const struct st_kept *kept, const struct st_remote_segment *s)
{
	struct core_partition *p = r->at;
	int64_t shared = st_remote_shared_end(s, st_log_epochs(p->log), core_end(p)), end = st_kept_tip(kept, s).end;
	/* A lost log starts where its branch does. This one can start earlier, with a batch that spans that offset. */
	const struct st_branch *b = kept->truncation.own_epoch == 0 ? kept->branch : NULL;
	int64_t start = rk_max(core_start(p), b == NULL ? 0 : b->log_start);

	if (end > rk_max(shared, start) && shared < core_end(p))
		cl_fail(mi.site[1].cl, "%s-%d: a lost log would get back the dropped offset %" PRId64, p->topic->name.at, p->index,
		    shared);
	if (shared == s->end && end < shared && shared > core_start(p) && shared <= r->chain.copied_end)
		cl_fail(mi.site[1].cl, "%s-%d: a lost log would lack the stored offset %" PRId64, p->topic->name.at, p->index, end);
}

__typeof__(tier_record_mirrored) __real_tier_record_mirrored, __wrap_tier_record_mirrored;

bool
__wrap_tier_record_mirrored(struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);
	bool recorded = cl_bug_is(CL_BUG_MIRROR_HISTORY) || __real_tier_record_mirrored(r);

	if (!recorded || h == NULL || !core_read_only(r->at)
	    || (h->branch != NULL && h->branch->leader_epoch > r->at->leader_epoch)) /* it is deposed */
		return recorded;
	const struct st_kept kept = tier_mirrored(r, NULL);
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED)
			check_segment(r, &kept, s);
	}
	return true;
}
