/* mirrored.c - the history of a mirror whose store also has records that it has dropped.
 *
 * A mirror's records have the source's leader epochs, so epochs alone do not tell which ones are current: those of an
 * undone stop have the highest. Its leader therefore extends a branch before it copies anything beyond it. */
#include "base/logging/rare.h"
#include "src/core/partition/offsets.h"
#include "src/tier/history/history.h"

/* A stopped topic's own branches are chosen in stored.c. A later epoch than the leader's is from before a rollback. */
static bool
is_mirrored(const struct core_partition *p, const struct st_branch *b)
{
	return b != NULL && b->leader_epoch > 0 && b->leader_epoch <= p->leader_epoch
	    && (core_read_only(p) || !tier_branch_applies(b, p->leader_epoch));
}

static bool
is_later(const struct st_branch *b, const struct st_branch *than)
{
	return than == NULL || (b->leader_epoch != than->leader_epoch ? b->leader_epoch > than->leader_epoch
	    : b->generation > than->generation);
}

struct st_kept
tier_mirrored(const struct tier_replica *r, const struct tier_descriptor *d)
{
	const struct core_partition *p = r->at;
	const struct st_history *h = tier_history(r);
	struct st_kept kept = { 0 };

	if (p->topic->mirror != NULL && h != NULL && is_mirrored(p, h->branch))
		kept.branch = h->branch;
	if (d != NULL && d->dropped_below > 0 && is_mirrored(p, &d->branch) && is_later(&d->branch, kept.branch))
		kept = (struct st_kept){ .branch = &d->branch, .written_ms = d->written_ms, .below_epoch = d->dropped_below };
	const struct core_truncation *t = &p->lineage->truncation;
	if (p->topic->mirror != NULL && t->epoch > st_branch_history(kept.branch).own_epoch)
		kept.truncation = (struct kp_history){ .end = t->offset, .own_epoch = t->epoch };
	return kept;
}

/* A log that a truncation has emptied looks lost too. If that undid the stop of an empty log, both need the same. */
static bool
may_be_lost(const struct core_partition *p, const struct st_kept *kept, const struct tier_facts *f)
{
	const struct core_truncation *t = &p->lineage->truncation;
	int64_t branch_end = kept->branch == NULL ? 0 : kept->branch->end;
	int32_t undo_epoch = p->topic->mirror->undo_epoch;

	if (f->log.end < (kept->truncation.own_epoch > 0 ? t->offset : branch_end) || (f->partial && f->alone))
		return true;
	return f->log.end == 0 && (t->epoch <= 0 || f->unclean_epoch > t->epoch || (f->suspects_loss && f->alone)
	    || (undo_epoch > 0 && undo_epoch < kept->truncation.own_epoch && branch_end == 0));
}

/* An earlier release copies segments without extending the branch, and only its descriptor shows that it has led.
 * A lost log then gets all segments, except those of undone stops. */
struct st_kept
tier_mirrored_at_most(const struct tier_replica *r, const struct tier_descriptor *d, const struct tier_facts *f)
{
	const struct core_partition *p = r->at;
	const struct st_kept kept = tier_mirrored(r, d);
	const struct st_branch *b = kept.branch;
	int32_t latest = (int32_t)rk_max(p->lineage->truncation.epoch, b == NULL ? 0 : b->leader_epoch);

	if (p->topic->mirror == NULL || (d != NULL && (d->dropped_below >= 0 || d->leader_epoch < latest))
	    || !may_be_lost(p, &kept, f))
		return kept;
	if (d == NULL && kept.truncation.own_epoch == 0) /* another standby's epochs may lie among the undone ones */
		return (struct st_kept){ 0 };
	struct kp_history all = { .end = INT64_MAX, .own_epoch = p->lineage->truncation.epoch,
		.dropped_epoch = p->topic->mirror->undo_epoch };
	if (all.dropped_epoch == 0 && b != NULL && b->epochs > 0) { /* a fail-back resets undo_epoch */
		all.own_epoch = (int32_t)b->leader_epoch;
		all.dropped_epoch = kp_history_promote(b->epoch[b->epochs - 1].epoch, NULL);
	}
	return (struct st_kept){ .truncation = all };
}

/* The operator may want a history back that an election has abandoned, but none from before an epoch jump. */
const struct st_branch *
tier_described_branch(const struct tier_replica *r, int64_t *dropped_below)
{
	const struct st_branch *kept = core_read_only(r->at) ? tier_mirrored(r, NULL).branch : NULL, *b = tier_branch(r);

	*dropped_below = kept != NULL ? kept->leader_epoch
	    : b != NULL && !core_read_only(r->at) ? rk_max(kp_history_closing_epoch((int32_t)b->leader_epoch) + 1, 0) : 0;
	return kept ?: b;
}

enum rk_err
tier_find_mirrored(struct core_partition *p)
{
	const struct tier_replica *r = p->tier;
	const struct st_remote_partition id = tier_partition(r);
	const struct st_history *h = tier_history(r);

	if (!tier_loaded(r->tier, &id))
		return core_topic_named(r->tier->core, rk_lit(ST_REMOTE_TOPIC)) != NULL ? RK_NOT_AT_HAND : RK_NOT_FOUND;
	if (h == NULL)
		return RK_NOT_FOUND;
	const struct st_kept kept = tier_mirrored(r, NULL);
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED && st_kept_tip(&kept, s).epoch >= 0)
			return RK_OK;
	}
	return RK_NOT_FOUND;
}

/* Whether the branch has the copied segments, and the next one. */
static bool
covers_copies(const struct tier_replica *r, const struct st_branch *b)
{
	struct st_local_segment next = st_log_segment_at(r->at->log, r->chain.copied_end);
	int64_t end = next.active ? r->chain.copied_end : next.end;

	if (b == NULL || end <= core_start(r->at) || (b->leader_epoch == r->at->leader_epoch && end <= b->end))
		return true;
	return kp_history_contains(st_branch_history(b), (struct kp_tip){ st_log_epoch_at(r->at->log, end - 1), end, 0 });
}

/* Segments beyond the branch may be an earlier release's, unless a truncation explains them and no loss followed. */
static int64_t
stored_end(const struct tier_replica *r, const struct st_branch *b)
{
	const struct core_lineage *l = r->at->lineage;
	bool lost = l->unclean_epoch > b->leader_epoch || tier_suspects_loss(r);

	return l->truncation.epoch > 0 && !lost ? b->end : tier_history(r)->end;
}

/* The abort markers of an epoch jump follow their leader's branch, but have a lower epoch. Unless the branch inherits
 * them, a segment that ends with one seems to leave the history. False: the copy must wait. */
static bool
record_markers(struct tier_replica *r)
{
	struct core_partition *p = r->at;
	const struct st_branch *b = tier_branch(r);
	int32_t closing_epoch = kp_history_closing_epoch(p->leader_epoch);

	if (b == NULL || b->leader_epoch != p->leader_epoch || closing_epoch < 0 || b->restore.leader_epoch > 0)
		return true;
	struct st_local_segment next = st_log_segment_at(p->log, r->chain.copied_end);
	if (next.active || next.end <= rk_max(b->end, core_start(p)) || next.end > p->high
	    || st_log_epoch_at(p->log, next.end - 1) != closing_epoch)
		return true;
	tier_record_log(r, &(const struct tier_facts){ .leader_epoch = p->leader_epoch, .branch = b, .start = core_start(p),
	    .log = { -1, next.end } });
	return false;
}

bool
tier_record_mirrored(struct tier_replica *r)
{
	struct core_partition *p = r->at;
	const struct st_kept kept = tier_mirrored(r, NULL);

	if (!core_read_only(p))
		return record_markers(r);
	if (p->topic->mirror->state == META_MIRROR_PENDING)
		return true;
	const struct tier_facts f = { .leader_epoch = p->leader_epoch, .start = core_start(p), .log = { -1, core_end(p) } };
	/* An empty log may be lost, and must then change neither the branch nor the descriptor. */
	bool empty = f.start == f.log.end;
	if (kept.truncation.own_epoch == 0 && empty)
		return kept.branch == NULL || stored_end(r, kept.branch) <= f.log.end;
	if (kept.truncation.own_epoch == 0 && covers_copies(r, kept.branch))
		return true;
	if (!empty || (r->resume.truncated_epoch == kept.truncation.own_epoch && f.log.end >= kept.truncation.end)) {
		RK_RARE("tier: a mirror records its history");
		tier_record_log(r, &f);
	}
	return false;
}
