/* resume.c - gathers the facts for state.h, and does the work of the state that it decides on. */
#include "base/logging/rare.h"
#include "protocol/mirror.h"
#include "src/core/partition/mark.h"
#include "src/core/partition/offsets.h"
#include "src/tier/history/history.h"
#include "storage/tiered/partial.h"

enum { PATIENCE_MS = 5000 };

/* --- The facts */

/* Opens no log. One that is not open yet looks empty at its checkpointed high watermark. */
static struct tier_facts
election_facts(const struct tier_replica *r)
{
	const struct core_partition *p = r->at;
	struct tier_facts f = { .leader_epoch = p->leader_epoch, .unclean_epoch = p->lineage->unclean_epoch,
		.served_unclean_epoch = p->lineage->served_unclean_epoch, .recovering = core_is_recovering(p),
		.restore_epoch = (int32_t)rk_max(p->lineage->restore_epoch, r->resume.accepted_epoch), .leads = p->leads,
		.serving = !p->restoring, .alone = p->isr <= 1, .mirror = core_read_only(p), .stopped = p->topic->mirror != NULL,
		.start = p->high, .log = { -1, p->high }, .complete = r->resume.complete,
		.partial = r->resume.partial || !r->resume.examined, .suspects_loss = tier_suspects_loss(r),
		.branch = tier_branch(r), .requested = r->resume.chosen != NULL };

	if (p->log != NULL) {
		f.start = st_log_start(p->log);
		f.log.end = st_log_end(p->log);
	}
	f.complete |= core_broken(p) && f.log.end > 0; /* it takes no records, and no task will run */
	return f;
}

/* False: the log cannot be read. */
static bool
add_log_facts(struct tier_replica *r, struct tier_facts *f)
{
	struct st_log *log = r->at->log;
	const struct st_epochs *epochs = log == NULL ? NULL : st_log_epochs(log);

	if (log != NULL && epochs == NULL)
		return false;
	f->start = core_start(r->at);
	f->log.end = core_end(r->at);
	if (f->start < f->log.end)
		f->log.epoch = st_epochs_at(epochs, f->log.end - 1);
	return true;
}

/* Without the ELR, the last replica stays in the ISR even if it has lost its log. */
static bool
is_overdue(const struct tier_replica *r)
{
	struct meta_view view;

	if (!r->at->restoring || rk_now(r->tier->env) < r->resume.overdue_ms)
		return false;
	meta_view_begin(core_image(r->tier->core), &view);
	bool elr = meta_feature(&view, rk_lit("eligible.leader.replicas.version")) > 0;
	meta_view_end(&view);
	return elr;
}

/* Returns the segment to continue from, or NULL. */
static const struct st_remote_segment *
gather(struct tier_replica *r, struct tier_facts *f)
{
	const struct st_remote_partition id = tier_partition(r);
	const struct st_history *h = tier_history(r);

	*f = election_facts(r);
	if (!f->leads || f->mirror || !r->resume.examined || !add_log_facts(r, f))
		return NULL;
	f->overdue = is_overdue(r);
	f->knowledge = tier_loaded(r->tier, &id) ? TIER_LOADED : TIER_OPENED;
	if (f->knowledge < TIER_LOADED)
		return NULL;
	f->departs = tier_departs(r, f->branch);
	f->fenced = r->tier->stats.owner == TIER_OWNER_OTHER && h != NULL && h->fence > tier_metadata_offset(r->tier);
	f->unsaved = !f->serving && tier_restore_unsaved(r);
	return f->serving ? NULL : tier_stored_facts(r, f);
}

/* --- Changes of the state */

static void
enter(struct tier_replica *r, enum tier_state state)
{
	struct core_partition *p = r->at;

	if (p->restoring && tier_state_serves(state)) {
		rk_assert(r->rebuild == NULL);
		tier_stored_cancel(r);
		tier_recover_cancel(r);
	}
	if (state != r->resume.state)
		r->described_start = -1; /* the descriptor names the history */
	r->resume.state = state;
	core_set_restoring(p, p->leads && !tier_state_serves(state), tier_state_branches(state));
}

void
tier_resume_on_followed(struct core_partition *p, bool electable, int64_t high)
{
	struct tier_resume *resume = &p->tier->resume;

	resume->clean_epoch = electable ? (int64_t)p->partition_epoch + 1 : 0;
	if (high >= 0)
		resume->caught_up = core_end(p) >= high;
}

void
tier_resume_cancel(struct tier_replica *r)
{
	tier_stored_cancel(r);
	tier_write_cancel(&r->resume.recording);
	st_remote_cancel(&r->resume.saving);
}

void
tier_resume_forget_request(struct tier_replica *r)
{
	rk_mem_put(r->resume.chosen);
	r->resume.chosen = NULL;
}

/* Being in the ISR is not enough to be complete: a replica can return without its folder before the controller has
 * removed it. */
void
tier_resume_on_role(struct tier_replica *r)
{
	tier_resume_forget_request(r);
	r->resume.complete = r->resume.caught_up && r->resume.clean_epoch == r->at->partition_epoch
	    && !tier_suspects_loss(r);
	r->resume.unusable = false;
	r->resume.mirror = r->at->leads && core_read_only(r->at);
	r->resume.restored_end = r->resume.overdue_ms = 0;
	if (r->at->lineage->truncation.pending != KP_TRUNCATION_NONE)
		r->resume.truncated_epoch = r->at->lineage->truncation.epoch;
	r->at->restoring = r->at->leads;
	const struct tier_facts f = election_facts(r);
	enter(r, tier_decide(&f));
}

/* --- The work of the states */

static void
log_replacement(struct tier_replica *r, int64_t former_start, int64_t former_end)
{
	struct core_partition *p = r->at;
	char path[PATH_MAX];

	if (former_start < former_end)
		rk_say(RK_WARN, "%s-%d: removed the offsets %" PRId64 " to %" PRId64 " from the log, because %s. The local records "
		    "are saved in %s/*.cut; see doc/recovery.md.", p->topic->name.at, p->index, former_start, former_end - 1,
		    r->resume.restored_end > 0 ? "the operator restores an abandoned history"
		    : "it was the copy of an unfinished move, and remote storage has later records", st_log_path(p->log, path));
}

enum rk_err
tier_resume_install(struct tier_replica *r, int64_t start, int64_t end, const struct st_epochs *epochs,
    struct rk_str producers)
{
	struct core_partition *p = r->at;
	int64_t former_start = core_start(p), former_end = core_end(p);

	rk_assert(p->leads && p->restoring && r->resume.state == TIER_REBUILDING);
	rk_assert(former_start == former_end || r->resume.restored_end > 0 || r->resume.partial);
	enum rk_err err = core_rebuild(p, start, end, epochs, producers);
	if (err != RK_OK)
		return err;
	r->resume.unusable = false;
	log_replacement(r, former_start, former_end);
	if (r->resume.restored_end == 0 && !kp_history_promoted(st_epochs_at(epochs, end - 1), p->leader_epoch)) {
		RK_RARE("tier: a leader without a log continues from the store");
		rk_say(RK_WARN, "%s-%d: this leader had no log, so it continues from remote storage at offset %" PRId64 ". Later "
		    "records that were not copied are lost, and new records reuse their offsets.", p->topic->name.at, p->index, end);
	}
	return RK_OK;
}

/* The history has no record above its log start. */
static bool
install_empty(struct tier_replica *r, const struct tier_facts *f)
{
	struct core_partition *p = r->at;
	int64_t end = f->stored_start;
	enum rk_err err = core_rebuild(p, end, end, &(const struct st_epochs){ 0 }, RK_STR_NULL);

	if (err != RK_OK) {
		tier_report(r->tier, r, RK_OBJECT_LOCAL, "failed to start an empty log (%s). Check the disk.", rk_err_name(err));
		return false;
	}
	log_replacement(r, f->start, f->log.end);
	if (f->branch != NULL && f->branch->restore.leader_epoch == f->leader_epoch)
		rk_say(RK_WARN, "%s-%d: continuing with an empty log at offset %" PRId64 ", because the operator has given up the "
		    "unusable remote segments below it. They will be deleted.", p->topic->name.at, p->index, end);
	return true;
}

/* A history that has continued from the store lacks the markers that were not copied. */
static void
end_transactions(struct tier_replica *r)
{
	const struct st_branch *b = tier_branch(r);

	if (b != NULL && b->continued_end > 0 && r->at->log != NULL && st_log_producers(r->at->log) != NULL)
		core_end_remote_transactions(r->at);
}

/* True: the log has changed, and the next state follows at once. */
static bool
work(struct tier_replica *r, const struct tier_facts *f, const struct st_remote_segment *s)
{
	switch (r->resume.state) {
	case TIER_SERVING:
		if (f->knowledge >= TIER_LOADED)
			tier_restore_save(r);
		break;
	case TIER_BRANCHING:
		RK_RARE("tier: a serving leader records a new history");
		if (f->knowledge >= TIER_LOADED)
			tier_record_log(r, f);
		break;
	case TIER_LEARNING:
		if (f->knowledge == TIER_LOADED)
			(void)tier_sync(r);
		else if (f->knowledge == TIER_SYNCED)
			tier_stored_search(r);
		break;
	case TIER_RESTORING:
		tier_record_segment(r, *r->resume.chosen, NULL);
		break;
	case TIER_CONTINUING:
		tier_record_segment(r, tier_next_branch(f, TIER_CONTINUING), s);
		break;
	case TIER_RESTARTING:
		tier_record_log(r, f);
		break;
	case TIER_SAVING:
		tier_restore_save(r);
		break;
	case TIER_REBUILDING:
		if (f->stored.end <= f->stored_start)
			return install_empty(r, f);
		tier_rebuild_leader(r, s, f->stored_start, f->stored.end);
		break;
	case TIER_ANNOUNCING:
		tier_schedule_later(r);
		break;
	case TIER_UNDECIDED:
		tier_report(r->tier, r, RK_OBJECT_OK, "the partition is offline, because the unclean election in epoch %d may have "
		    "dropped remote records, and this leader lacks the winner's log. Elect a replica that has it, or continue from "
		    "remote storage with rookery tiered-storage --restore --partition.", f->served_unclean_epoch);
		break;
	case TIER_FENCED:
		tier_report(r->tier, r, RK_OBJECT_OK, "the partition is offline, because it must continue from remote storage, and "
		    "the cluster metadata is older than " ST_REMOTE_TOPIC ". Run rookery tiered-storage --take-ownership.");
		break;
	default:
		break;
	}
	return false;
}

/* For the status. An empty log that lacks an earlier epoch's restore is a lost one. */
static void
note_restore(struct tier_replica *r, const struct tier_facts *f)
{
	bool own = r->resume.chosen != NULL && f->branch != NULL && f->branch->restore.leader_epoch == f->leader_epoch;

	if (own)
		tier_resume_forget_request(r);
	if (own || (f->knowledge >= TIER_LOADED && !f->serving && f->start < f->log.end && tier_lacks_restore(f)))
		r->resume.restored_end = f->branch->restore.end;
}

void
tier_resume(struct tier_replica *r)
{
	const struct st_remote_segment *s;
	struct tier_facts f;

	if (r->at->leads && r->rebuild != NULL)
		return;
	if (!r->resume.examined)
		r->resume.examined = r->at->log == NULL || st_log_is_partial(r->at->log, &r->resume.partial) == RK_OK;
	r->resume.overdue_ms = r->resume.overdue_ms ?: rk_now(r->tier->env) + PATIENCE_MS;
	tier_restore_requested(r);
	do {
		s = gather(r, &f);
		note_restore(r, &f);
		enum tier_state state = tier_decide(&f);
		if (tier_state_serves(state)) /* the descriptor's branch is about to be freed */
			f.branch = tier_branch(r);
		enter(r, state);
	} while (work(r, &f, s));
	if (tier_state_serves(r->resume.state))
		end_transactions(r);
	if (r->resume.state == TIER_LEARNING && rk_now(r->tier->env) < r->resume.overdue_ms)
		tier_schedule_later(r);
	if (r->resume.partial && !r->at->restoring && (f.knowledge == TIER_SEARCHED || r->resume.caught_up))
		r->resume.partial = st_log_set_partial(r->at->log, false) != RK_OK;
}
