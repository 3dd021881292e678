/* dispute.c - a replica that missed an election can have it repeated: see dispute.h. */
#include "src/meta/election/dispute.h"

static bool
is_uncompared(const struct kp_partition_record *r, int32_t id)
{
	return meta_has(r->uncompared.at, r->uncompared.len, id);
}

static const struct meta_contender *
contender(const struct meta_contender *all, int32_t count, int32_t id)
{
	int32_t i = 0;

	while (i < count && all[i].id != id)
		i++;
	rk_assert(i < count);
	return &all[i];
}

/* --- the repeated election */

/* Where the log leaves the claimant's branch. Records that precede the claimant's report count as shared. */
static int64_t
fork_offset(const struct meta_log_report *log, const struct meta_log_report *claimant)
{
	const struct meta_log_epoch *oldest = &claimant->epoch[claimant->epochs - 1];
	int64_t older_end = log->end;

	for (int32_t i = 0; i < log->epochs && log->epoch[i].epoch > oldest->epoch; i++)
		older_end = log->epoch[i].start;
	return rk_max(meta_log_differs_from(log, claimant), rk_min(older_end, oldest->start));
}

static bool
lacks_committed(const struct meta_log_report *log, const struct meta_log_report *claimant)
{
	return log != NULL && log->disputable && claimant != NULL && claimant->epochs > 0
	    && claimant->high > fork_offset(log, claimant);
}

/* No record of this replica from the result on was committed without the claimant. A high watermark can be too low,
 * except that a leader that has not crashed knows it for the records of its own epoch. */
static int64_t
committed_limit(const struct kp_partition_record *r, const struct meta_contender *c,
    const struct meta_contender *claimant)
{
	const struct meta_log_report *log = c->log;
	bool was_leader = c->led && r->isr.len <= 1;

	if (claimant->electable) /* every leader has waited for it */
		return log->high;
	if (was_leader && log->trust == META_LOG_TRUSTED && log->epochs > 0 && log->epoch[0].epoch == r->leader_epoch - 1)
		return rk_max(log->high, log->epoch[0].start);
	return log->end;
}

static bool
gives_way(const struct kp_partition_record *r, const struct meta_contender *c, const struct meta_contender *claimant)
{
	return lacks_committed(c->log, claimant->log) && committed_limit(r, c, claimant) <= fork_offset(c->log, claimant->log)
	    && meta_survives_restore(r->restore_epoch, claimant->log->epoch[0].epoch);
}

bool
meta_settle_dispute(const struct kp_partition_record *r, const struct meta_contender *all, int32_t count,
    struct meta_verdict *v)
{
	if (v->leader < 0 || r->uncompared.len <= 0)
		return false;
	const struct meta_contender *chosen = contender(all, count, v->leader), *best = chosen, *c;

	if (!chosen->log->disputable)
		return false;
	for (c = all; c < all + count; c++) {
		if (!c->live || !is_uncompared(r, c->id))
			continue;
		if (c->log == NULL && !chosen->log->overdue) {
			v->leader = v->lacking = v->missing = -1;
			return false;
		}
		if (gives_way(r, chosen, c) && (best == chosen || meta_log_is_better(c->log, best->log)))
			best = c;
	}
	v->leader = best->id;
	for (c = all; c < all + count && is_uncompared(r, best->id); c++)
		if ((c->electable || c == chosen) && lacks_committed(c->log, best->log)) {
			v->lacking = c->id;
			return true;
		}
	return false;
}

/* --- the lists */

/* A replica that reports and loses leaves the list, so it disputes only once. */
bool
meta_note_uncompared(struct kp_partition_record *r, const struct meta_contender *all, int32_t count,
    const struct meta_verdict *v, struct rk_arena *arena)
{
	int32_t *ids = rk_arena_get(arena, (size_t)count, sizeof *ids), len = 0;
	bool disputable = contender(all, count, v->leader)->log->disputable;

	for (const struct meta_contender *c = all; ids != NULL && disputable && c < all + count; c++) {
		bool missed = c->log == NULL && v->missing >= 0 && !meta_has(r->overruled.at, r->overruled.len, c->id);
		if (missed || (is_uncompared(r, c->id) && (c->log == NULL || c->id == v->leader)))
			ids[len++] = c->id;
	}
	r->uncompared.at = ids;
	r->uncompared.len = len;
	return ids != NULL;
}

struct meta_ids
meta_implied_overruled(const struct kp_partition_record *old, const struct kp_partition_record *now)
{
	if (now->leader >= 0 && now->leader_recovery_state != 0 && !meta_has(old->isr.at, old->isr.len, now->leader))
		return (struct meta_ids){ now->replicas.at, now->replicas.len };
	return (struct meta_ids){ old->overruled.at, old->overruled.len };
}

static bool
prune(const struct kp_partition_record *r, int32_t **at, int32_t *len, bool drops_isr, struct rk_arena *arena)
{
	if (*len <= 0)
		return true;
	int32_t *kept = rk_arena_get(arena, (size_t)*len, sizeof *kept), count = 0;

	for (int32_t i = 0; kept != NULL && i < *len; i++) {
		int32_t id = (*at)[i];
		if (meta_has(r->replicas.at, r->replicas.len, id) && !(drops_isr && meta_has(r->isr.at, r->isr.len, id)))
			kept[count++] = id;
	}
	*at = kept;
	*len = count;
	return kept != NULL;
}

/* While there is an ELR, the replica that was elected without a comparison may be in it, and be elected again. */
bool
meta_prune_disputes(struct kp_partition_record *r, struct rk_arena *arena)
{
	return prune(r, &r->uncompared.at, &r->uncompared.len, r->leader >= 0 && r->eligible_leader_replicas.len <= 0, arena)
	    && prune(r, &r->overruled.at, &r->overruled.len, r->leader >= 0, arena);
}
