/* state.c - see state.h. */
#include "src/tier/history/state.h"

/* --- Branches */

/* A promotion continues from the records that a mirror or the restore of the topic has chosen. */
static bool
applies(int64_t epoch, int32_t leader_epoch)
{
	return epoch > 0 && epoch <= leader_epoch && !kp_history_promoted((int32_t)epoch, leader_epoch);
}

bool
tier_branch_applies(const struct st_branch *b, int32_t leader_epoch)
{
	return b != NULL && applies(b->leader_epoch, leader_epoch);
}

/* No leader appends a record from the restore's epoch on before its log has followed the restore. */
static bool
follows(struct kp_tip log, const struct st_restore_point *p)
{
	if (log.epoch < 0)
		return log.end >= p->end;
	return log.epoch >= p->leader_epoch || (log.epoch == p->last_epoch && log.end == p->end);
}

/* The cluster metadata must agree. After its rollback, new records can have epochs from before the restore. */
bool
tier_lacks_restore(const struct tier_facts *f)
{
	return f->branch != NULL && f->branch->restore.leader_epoch <= f->restore_epoch
	    && !follows(f->log, &f->branch->restore);
}

struct st_branch
tier_next_branch(const struct tier_facts *f, enum tier_state state)
{
	struct st_branch b = f->branch != NULL ? *f->branch : (struct st_branch){ 0 };
	bool continues = state == TIER_CONTINUING;
	struct kp_tip tip = continues ? f->stored : f->log;

	b.leader_epoch = f->leader_epoch;
	b.log_start = continues ? f->stored_start : f->start;
	b.end = tip.end;
	b.epochs = 0;
	if (continues) {
		b.continued_epoch = tip.epoch;
		b.continued_end = tip.end;
	}
	if (!follows(tip, &b.restore))
		b.restore = (struct st_restore_point){ 0 };
	return b;
}

struct st_branch
tier_restored_branch(int32_t leader_epoch, struct kp_tip tip, int64_t log_start)
{
	rk_assert(tip.epoch < leader_epoch && log_start <= tip.end);
	return (struct st_branch){ .leader_epoch = leader_epoch, .log_start = log_start, .end = tip.end,
		.continued_epoch = tip.epoch, .continued_end = tip.end, .restore = { leader_epoch, tip.epoch, tip.end, 0 } };
}

/* --- Reasons to doubt the log */

static bool
is_empty(const struct tier_facts *f)
{
	return f->start == f->log.end;
}

static bool
is_vouched_for(const struct tier_facts *f)
{
	return f->leader_epoch == 0 || !f->alone || f->complete;
}

static bool
is_restored_topic(const struct tier_facts *f)
{
	return kp_history_promoted(0, f->leader_epoch) && !f->stopped;
}

/* Empty followers join a mirror's leader that has lost its log, so they prove nothing after the stop. */
static bool
lacks_mirrored_records(const struct tier_facts *f)
{
	if (!f->stopped || f->branch != NULL)
		return false;
	if (f->knowledge >= TIER_LOADED)
		return f->stored.end > f->log.end;
	return f->knowledge == TIER_ELECTED || (f->log.end == 0 && !f->overdue);
}

/* Every unclean election has led to a recorded history, and nothing that is known lies beyond this log. */
static bool
has_no_sign_of_loss(const struct tier_facts *f)
{
	const struct st_branch *b = f->branch;

	return !f->suspects_loss && !f->partial && f->stored.end <= f->log.end && f->stored_start <= f->log.end
	    && (b == NULL ? f->unclean_epoch == 0 : f->unclean_epoch <= b->leader_epoch && b->end <= f->log.end);
}

/* A lost log looks like one that never had a record, and one that has lost its files like one that has expired. */
static bool
may_be_lost(const struct tier_facts *f)
{
	if (!is_empty(f))
		return f->partial && !is_vouched_for(f);
	if (is_restored_topic(f) || lacks_mirrored_records(f))
		return true;
	if (is_vouched_for(f) || (f->overdue && has_no_sign_of_loss(f)))
		return false;
	if (f->knowledge < TIER_LOADED)
		return true;
	if (f->stopped && f->branch == NULL) /* a mirror also empties logs on purpose */
		return f->log.end == 0;
	return f->log.end == 0 || f->suspects_loss || f->catalog_end < f->log.end || f->stored.end > f->log.end
	    || f->departs;
}

/* The controller has announced a restore, and the catalog may not have the leader's decision yet. */
static bool
may_lack_restore(const struct tier_facts *f)
{
	return applies(f->restore_epoch, f->leader_epoch) && f->log.epoch < f->restore_epoch
	    && (f->branch == NULL || f->branch->restore.leader_epoch != f->restore_epoch);
}

static enum tier_knowledge
required_knowledge(const struct tier_facts *f)
{
	if (f->knowledge == TIER_ELECTED)
		return f->restore_epoch > 0 || is_restored_topic(f) || may_be_lost(f) ? TIER_OPENED : TIER_ELECTED;
	if (may_be_lost(f) || tier_lacks_restore(f))
		return TIER_SEARCHED;
	return may_lack_restore(f) ? TIER_SYNCED : TIER_OPENED;
}

/* --- The decision */

static bool
must_replace(const struct tier_facts *f)
{
	int64_t end = rk_max(f->stored.end, f->stored_start);

	if (is_empty(f))
		return end > f->log.end;
	if (tier_lacks_restore(f)) /* unless the history is gone, as after tiering was disabled */
		return end >= f->branch->restore.end;
	return f->stored.end > f->stored_start ? kp_tip_precedes(f->log, f->stored) : end > f->log.end;
}

/* A segment from the election's epoch on shows its history as well as a branch does. */
static bool
is_history_unknown(const struct tier_facts *f)
{
	int64_t known = rk_max(f->stored.epoch, f->branch != NULL ? f->branch->leader_epoch : 0);

	return applies(f->served_unclean_epoch, f->leader_epoch) && f->served_unclean_epoch > known
	    && f->served_unclean_epoch < f->leader_epoch && !kp_history_promoted(f->stored.epoch, f->leader_epoch);
}

/* A log changes only after its new history is durable, so that any later leader completes the change. */
static enum tier_state
replace(const struct tier_facts *f)
{
	const struct st_branch *b = f->branch;
	bool recorded = b != NULL && b->continued_epoch == f->stored.epoch && b->continued_end == f->stored.end;

	if (f->stored.end > f->stored_start && is_history_unknown(f))
		return TIER_UNDECIDED;
	if (!recorded && f->stored.end > f->stored_start && !kp_history_promoted(f->stored.epoch, f->leader_epoch))
		return f->fenced ? TIER_FENCED : TIER_CONTINUING;
	return f->unsaved ? TIER_SAVING : TIER_REBUILDING;
}

/* The operator elects a leader uncleanly to get the partition back, often while the catalog is unavailable too. So
 * that leader does not wait for its record, but only until the cluster metadata shows that one is due. */
static enum tier_state
serve(const struct tier_facts *f)
{
	int64_t recorded = f->branch != NULL ? f->branch->leader_epoch : 0;
	bool branches = f->unclean_epoch > recorded || f->departs || (f->stopped && f->branch == NULL);

	if (!branches || recorded >= f->leader_epoch)
		return TIER_SERVING;
	return f->recovering && !f->serving ? TIER_ANNOUNCING : TIER_BRANCHING;
}

enum tier_state
tier_decide(const struct tier_facts *f)
{
	rk_assert(f->branch == NULL || tier_branch_applies(f->branch, f->leader_epoch));
	if (!f->leads || f->mirror)
		return f->leads ? TIER_SERVING : TIER_FOLLOWING;
	if (f->requested && (f->branch == NULL || f->branch->restore.leader_epoch != f->leader_epoch))
		return f->fenced ? TIER_FENCED : TIER_RESTORING;
	enum tier_knowledge required = f->serving ? TIER_ELECTED : required_knowledge(f);
	if (f->knowledge < required)
		return TIER_LEARNING;
	if (required < TIER_SEARCHED)
		return serve(f);
	if (must_replace(f))
		return replace(f);
	/* The cluster metadata may not show this loss, so a later leader might mistake a late upload for its history. */
	enum tier_state state = serve(f);
	return tier_state_branches(state) && !f->fenced ? TIER_RESTARTING : state;
}
