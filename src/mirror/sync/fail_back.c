/* fail_back.c - counts the offsets that a fail-back would drop.
 *
 * The source and the local leader are asked in turn where an epoch ends, starting below the boundary. Each returns its
 * highest epoch that is not above the requested one. When both name the same epoch, the lower end is the divergence. */
#include "base/logging/rare.h"
#include "src/mirror/sync/round.h"

enum { PASSES_MAX = 200 };

/* Takes the result of the previous query. In the first pass, that is the local log end offset. */
static enum rk_err
narrow(const struct sync_topic *t, struct sync_partition *p, uint32_t pass)
{
	if (p->err != RK_OK)
		return p->err;
	if (pass == 0) {
		p->end = p->shared_end = p->offset;
		p->epoch = t->origin.boundary_epoch - 1;
	} else if (p->epoch < 0 || p->epoch > p->shared_epoch || pass > PASSES_MAX) {
		return RK_UNKNOWN_LEADER_EPOCH;
	}
	p->shared_end = rk_min(p->shared_end, p->offset);
	p->asked = p->shared_end > 0 && (pass < 2 || p->epoch != p->shared_epoch);
	p->shared_epoch = p->epoch;
	return RK_OK;
}

/* True if the topic needs another query. */
static bool
narrow_topic(struct sync_round *r, struct sync_topic *t)
{
	bool more = false;

	for (int32_t i = 0; i < t->partitions.len; i++) {
		struct sync_partition *p = &t->partitions.at[i];
		p->asked &= t->verdict == KP_VERDICT_FAIL_BACK && t->reported;
		if (!p->asked)
			continue;
		struct sync_leadership local = mirror_sync_leadership(r, t->id, i);
		enum rk_err err = !local.exists ? RK_UNKNOWN_TOPIC_OR_PARTITION : narrow(t, p, r->pass);
		if (err != RK_OK) {
			mirror_sync_error(r, KP_PROBLEM_TOPIC, t->name, "find where the two logs diverge", err);
			p->asked = false;
			t->records = -1;
		} else if (!p->asked && t->records >= 0) {
			t->records += p->end - p->shared_end;
		} else if (r->pass > 0) {
			p->epoch = (int32_t)rk_min(p->epoch, local.epoch); /* a leader rejects a later epoch */
		}
		more |= p->asked;
	}
	return more;
}

static void
refuse_if_compacted(struct sync_round *r, struct sync_topic *t)
{
	const struct core_topic *local = core_topic_of(r->node->core, t->id);

	if (local != NULL && local->rules.compact) {
		RK_RARE("mirror: a compacted topic is refused a fail-back");
		mirror_sync_refuse(r, t, mirror_sync_print(r, "A fail-back would drop %" PRId64 " records of this compacted topic, "
		    "and compaction may have removed the earlier values of their keys. Read the records if you need them, delete "
		    "the topic here, and repeat the command to copy it in full.", t->records));
	}
}

void
mirror_sync_find_divergence(struct sync_round *r)
{
	SYNC_TOPICS(t, r)
		r->again |= narrow_topic(r, t);
	if (r->again) {
		mirror_sync_query(r, r->pass % 2 == 0 ? SYNC_SOURCE : SYNC_LOCAL, SYNC_EPOCH_END);
		return;
	}
	SYNC_TOPICS(t, r)
		if (t->verdict == KP_VERDICT_FAIL_BACK && t->reported && t->records > 0)
			refuse_if_compacted(r, t);
	if (r->mode != KP_SYNC_FAIL_BACK || r->waiter == NULL)
		return;
	SYNC_TOPICS(t, r)
		if (t->verdict == KP_VERDICT_FAIL_BACK && t->reported && t->records >= 0)
			t->update.operation = KP_UPDATE_FAIL_BACK;
}
