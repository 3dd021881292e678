/* compare.c - chooses a leader by comparing the replicas' logs: see compare.h. */
#include "src/meta/election/compare.h"
#include "src/meta/image.h"

/* --- one log */

/* Records that a mirror or a restore has copied keep their epochs, which do not tell when they were copied. Deleted
 * records have no epochs. A trusted member omits its epochs, but is on the current branch. */
static enum meta_log_age
age_of(const struct kp_partition_record *r, const struct meta_log_report *log, bool electable)
{
	int64_t drop_epoch = rk_max(r->unclean_epoch, rk_max(r->restore_epoch, r->truncation_epoch));
	bool in_sync = electable && log->trust == META_LOG_TRUSTED;

	if (log->epochs == 0)
		return drop_epoch > 0 && log->end > 0 && !in_sync ? META_MAYBE_BEFORE_DROP : META_AFTER_DROP;
	if (log->epoch[0].epoch < r->unclean_epoch && !kp_history_promoted(r->unclean_epoch, r->leader_epoch))
		return META_BEFORE_DROP;
	return log->epoch[0].epoch < drop_epoch ? META_MAYBE_BEFORE_DROP : META_AFTER_DROP;
}

void
meta_date_log(struct meta_log_report *log, const struct kp_partition_record *r, bool electable)
{
	int32_t led_epoch = r->leader_epoch - 1;

	/* A leader ends a mirror's transactions with markers in its closing epoch. */
	log->current = log->epochs > 0
	    && (log->epoch[0].epoch == led_epoch || log->epoch[0].epoch == kp_history_closing_epoch(led_epoch));
	log->age = age_of(r, log, electable);
	log->maybe_dropped = log->epochs > 0 && log->epoch[0].epoch < rk_max(r->restore_epoch, r->truncation_epoch);
}

bool
meta_log_hides_branch(const struct meta_log_report *log)
{
	return log->epochs == 0 && log->age != META_AFTER_DROP;
}

/* --- two logs */

/* The report says nothing about earlier offsets. */
static int64_t
reported_from(const struct meta_log_report *log)
{
	return log->epochs == 0 ? log->end : log->epoch[log->epochs - 1].start;
}

static struct kp_history
history_of(const struct meta_log_report *log, struct kp_epoch entry[META_REPORT_EPOCHS])
{
	for (int32_t i = 0; i < log->epochs; i++)
		entry[i] = log->epoch[log->epochs - 1 - i];
	return (struct kp_history){ KP_HISTORY_REPORT, (uint32_t)log->epochs, entry, reported_from(log), .end = log->end };
}

/* The offset from which the log has records that the other one is not known to have. */
static int64_t
differs_from(const struct meta_log_report *log, const struct meta_log_report *other)
{
	struct kp_epoch entry[2][META_REPORT_EPOCHS];

	return other->epochs == 0 ? rk_max(reported_from(log), other->end)
	    : kp_history_fork(history_of(log, entry[0]), history_of(other, entry[1])).end;
}

bool
meta_log_covers(const struct meta_log_report *log, const struct meta_log_report *other)
{
	return log->end >= other->end && differs_from(other, log) >= other->end;
}

static bool
commits_more(const struct meta_log_report *log, const struct meta_log_report *other)
{
	return log->high > rk_max(reported_from(other), rk_min(differs_from(log, other), other->end));
}

/* True if a committed record lies beyond the other log's end or last epoch. A difference in earlier epochs is weaker
 * evidence: a replica that copied a compacted log does not know all of them. */
static bool
commits_beyond(const struct meta_log_report *log, const struct meta_log_report *other)
{
	for (int32_t i = 0; i < log->epochs; i++)
		if (log->epoch[i].epoch > other->epoch[0].epoch && log->high > log->epoch[i].start)
			return true;
	return log->high > other->end;
}

/* True if the other log's end and high watermark do not count against this log, because of a drop. */
static bool
outdates(const struct meta_log_report *log, const struct meta_log_report *other)
{
	if (meta_log_hides_branch(other))
		return log->epochs > 0 && (log->age == META_AFTER_DROP || log->end == other->end);
	return log->epochs > 0 && log->age == META_AFTER_DROP && other->age == META_BEFORE_DROP;
}

/* The other replica was in sync, so it has followed every drop, and may lack this log's last record for that reason. */
static bool
may_undo_drop(const struct meta_log_report *log, const struct meta_log_report *other)
{
	return log->maybe_dropped && (other->epochs == 0 || !meta_log_covers(other, log));
}

/* A later epoch alone proves nothing: unlike in Raft, a leader commits the records of earlier epochs without one of its
 * own, while a deposed leader may keep uncommitted records of an epoch in between. */
static bool
is_better(const struct meta_log_report *log, const struct meta_log_report *other)
{
	if (outdates(log, other) || outdates(other, log))
		return outdates(log, other);
	if (meta_log_covers(other, log))
		return false;
	if (meta_log_covers(log, other))
		return true;
	if (commits_more(log, other) != commits_more(other, log))
		return commits_more(log, other);
	return log->epoch[0].epoch > other->epoch[0].epoch;
}

/* A replica that is not electable may be on a branch that was dropped. It replaces a candidate only if it continues the
 * candidate's log, outdates its records, or has committed records of a later epoch that were not dropped. */
static bool
supersedes(const struct meta_log_report *log, const struct meta_log_report *candidate)
{
	if (!is_better(log, candidate) || (candidate->trust != META_LOG_LOST && may_undo_drop(log, candidate)))
		return false;
	if (candidate->epochs == 0)
		return candidate->end == 0 || log->high > candidate->end
		    || (log->high == candidate->end && outdates(log, candidate));
	return log->epochs > 0 && (meta_log_covers(log, candidate) || outdates(log, candidate)
	    || (log->age == META_AFTER_DROP && log->epoch[0].epoch > candidate->epoch[0].epoch
		&& commits_beyond(log, candidate)));
}

static bool
missed_deletion(const struct meta_log_report *log, const struct meta_log_report *other)
{
	return log->start >= 0 && log->start < other->deleted;
}

/* --- the election */

struct election {
	const struct meta_contender *begin, *end, *first;
};

static bool
is_trusted(const struct meta_contender *c)
{
	return c->electable && c->log->trust == META_LOG_TRUSTED;
}

static bool
commits_past_end(const struct meta_log_report *log, const struct meta_log_report *other)
{
	return log->age == META_AFTER_DROP && log->high > other->end;
}

/* A trusted replica reports no epochs. Only a high watermark beyond its end can count against it. */
static bool
precedes(const struct meta_contender *c, const struct meta_contender *other)
{
	if (!is_trusted(c) && !is_trusted(other))
		return is_better(c->log, other->log);
	if (commits_past_end(c->log, other->log) || commits_past_end(other->log, c->log))
		return commits_past_end(c->log, other->log);
	if (is_trusted(c) != is_trusted(other))
		return is_trusted(c);
	/* Without the ELR, the last leader is not recorded. The longest log has its acks=1 records. */
	return c->led && (!other->led || c->log->end > other->log->end);
}

/* The best report among the replicas with the same claim as the first: electable, the last leader, or none. */
static const struct meta_contender *
best_candidate(const struct election *e)
{
	const struct meta_contender *best = e->first->log != NULL ? e->first : NULL;

	for (const struct meta_contender *c = e->begin; c < e->end; c++) {
		if (c->log == NULL || (e->first->electable ? !c->electable : e->first->led))
			continue;
		if (best == NULL || precedes(c, best))
			best = c;
	}
	return best;
}

/* A member that knows of no loss. */
static bool
is_witness(const struct meta_contender *c)
{
	return c->electable && c->log != NULL && c->log->trust != META_LOG_LOST;
}

/* True if the reports include one of a member that has every committed record. */
static bool
is_confirmed(const struct election *e)
{
	int32_t witnesses = 0;

	for (const struct meta_contender *c = e->begin; c < e->end; c++)
		if (is_witness(c))
			witnesses += is_trusted(c) ? 2 : 1;
	return witnesses >= 2;
}

static const struct meta_contender *
best_successor(const struct election *e, const struct meta_contender *candidate)
{
	const struct meta_contender *best = candidate;

	for (const struct meta_contender *c = e->begin; c < e->end; c++)
		if (c->live && c->log != NULL && supersedes(c->log, candidate->log) && is_better(c->log, best->log))
			best = c;
	return best;
}

/* Among equal logs, the one with the latest start, below which the others then delete their records. The manifest
 * protects that offset, but a loss of files can raise it too. An empty log may have it from a dropped branch,
 * unless it is a member's and there was no drop. */
static const struct meta_contender *
latest_start(const struct election *e, const struct meta_contender *best)
{
	if (is_trusted(best) || best->log->start < 0)
		return best;
	for (const struct meta_contender *c = e->begin; c < e->end; c++)
		if (c->log != NULL && c->log->trust != META_LOG_LOST && missed_deletion(best->log, c->log)
		    && (c->electable || c->log->epochs > 0) && !meta_log_hides_branch(c->log)
		    && c->log->end == best->log->end && meta_log_covers(c->log, best->log))
			best = c;
	return best;
}

/* A replica whose former log had committed records beyond that log's end; or -1. */
static int32_t
had_more(const struct election *e, const struct meta_log_report *log)
{
	for (const struct meta_contender *c = e->begin; c < e->end; c++)
		if (c->log != NULL && c->log->former_high > log->end)
			return c->id;
	return -1;
}

/* True if the log has every committed record of the other one. After a fork, at most one branch has any, and the last
 * leader was on that branch. The exception is a branch that was dropped, to which even a member's disk may have been
 * rolled back. */
static bool
has_commits_of(const struct meta_log_report *log, const struct meta_log_report *other)
{
	if (meta_log_covers(log, other)) /* an empty log may have deleted other records at the same offsets */
		return !meta_log_hides_branch(log) || other->epochs == 0;
	if (log->age != META_AFTER_DROP)
		return false;
	if (log->epochs > 0 && other->age == META_BEFORE_DROP)
		return true;
	if (log->high >= other->end)
		return true;
	return !meta_log_covers(other, log) && (log->current || (commits_more(log, other) && !commits_more(other, log)));
}

/* Proofs 2 and 3 of compare.h. A third log can show which of two branches is committed, unless it is an empty one that
 * may be on either. */
static bool
has_all_commits(const struct election *e, const struct meta_contender *best)
{
	int32_t witnesses = 0, doubts = 0;

	for (const struct meta_contender *c = e->begin; c < e->end; c++) {
		bool proven = c->log == NULL || has_commits_of(best->log, c->log);
		for (const struct meta_contender *w = e->begin; w < e->end && !proven; w++)
			proven = w->log != NULL && (w->log->epochs > 0 || w->electable) && has_commits_of(best->log, w->log)
			    && has_commits_of(w->log, c->log);
		if (c->log != NULL && (is_witness(c) || c == e->first) && may_undo_drop(best->log, c->log))
			proven = false;
		if (!proven && c->electable && commits_more(c->log, best->log))
			return false;
		witnesses += proven && is_witness(c);
		doubts += !proven;
	}
	return witnesses >= 2 || doubts == 0;
}

/* The start of one empty log may be damaged or from a dropped branch, but not that of two members which agree. */
static bool
has_empty_twin(const struct election *e, const struct meta_contender *c)
{
	for (const struct meta_contender *w = e->begin; w < e->end && is_witness(c); w++)
		if (w != c && is_witness(w) && w->log->epochs == 0 && w->log->end == c->log->end)
			return true;
	return false;
}

/* NULL: any choice would be a guess. */
static const struct meta_contender *
proven_best(const struct election *e, const struct meta_contender *best)
{
	if (is_trusted(best) || has_all_commits(e, best))
		return best;
	for (const struct meta_contender *c = e->begin; c < e->end; c++) {
		if (c->log == NULL || (c->log->epochs == 0 && !has_empty_twin(e, c)) || commits_more(best->log, c->log))
			continue;
		bool hidden_fork = best->log->epochs == 0 && c->log->high < best->log->end && !c->log->current;
		if (!hidden_fork && has_all_commits(e, c))
			return c;
	}
	return NULL;
}

/* A member has every deletion that was confirmed. Another replica may have been away. */
static bool
restores_deleted(const struct election *e, const struct meta_contender *best)
{
	for (const struct meta_contender *c = e->begin; c < e->end && !best->electable; c++)
		if (is_witness(c) && missed_deletion(best->log, c->log))
			return true;
	return false;
}

/* A replica of these kinds that has not reported; or -1. A last leader that is not fenced is always awaited, because
 * its lease may still hold. */
static int32_t
awaited(const struct election *e, bool live, bool absent, bool dispensable)
{
	int32_t id = -1;

	for (const struct meta_contender *c = e->begin; c < e->end; c++)
		if (c->log == NULL && (c->live ? live || c->led : absent && (dispensable || !(c->offline || c->spare)))
		    && (id < 0 || c->electable))
			id = c->id;
	return id;
}

static int32_t
lacking(const struct election *e, const struct meta_log_report *best)
{
	for (const struct meta_contender *c = e->begin; c < e->end; c++)
		if ((c->electable || c == e->first) && c->log != NULL && !is_trusted(c) && commits_more(best, c->log))
			return c->id;
	return -1;
}

static struct meta_verdict
elect(const struct election *e, const struct meta_contender *best)
{
	return (struct meta_verdict){ .leader = latest_start(e, best)->id, .lacking = lacking(e, best->log) };
}

/* An offline replica has had the accident, so a candidate that is a witness has not. The repair needs a leader.
 * A spare one has left the ELR by an accident too, or has only records that enough other replicas have. */
static struct meta_verdict
prove(const struct election *e, const struct meta_contender *candidate, const struct meta_contender *best)
{
	bool confirmed = is_confirmed(e);
	int32_t broker = confirmed ? -1 : awaited(e, true, true, !is_witness(candidate));

	if (broker >= 0)
		return meta_verdict_wait(META_WAIT_REPORT, broker);
	if ((best = proven_best(e, best)) == NULL)
		return meta_verdict_wait(META_WAIT_FORK, candidate->id);
	if (!confirmed && (broker = had_more(e, best->log)) >= 0)
		return meta_verdict_wait(META_WAIT_COPY, broker);
	if (restores_deleted(e, latest_start(e, best)))
		return meta_verdict_wait(META_WAIT_DELETION, best->id);
	return elect(e, best);
}

struct meta_verdict
meta_compare_logs(const struct meta_contender *all, int32_t count, const struct meta_contender *first,
    enum meta_await await)
{
	const struct election e = { all, all + count, first };
	const struct meta_contender *candidate = best_candidate(&e);

	rk_assert(first->live);
	if (candidate == NULL && await == META_AWAIT_NONE)
		return (struct meta_verdict){ .leader = first->id, .lacking = -1, .unproven = true };
	if (candidate == NULL)
		return meta_verdict_wait(META_WAIT_REPORT, first->id);
	bool confirmed = is_confirmed(&e);
	const struct meta_contender *best = confirmed ? candidate : best_successor(&e, candidate);
	struct meta_verdict v = prove(&e, candidate, best);

	if (v.leader < 0 && v.wait == META_WAIT_REPORT && await == META_AWAIT_ALL)
		return v;
	/* Running replicas respond soon, and may improve the choice. */
	int32_t silent = await == META_AWAIT_NONE ? -1 : awaited(&e, !confirmed, false, false);
	if (silent >= 0)
		return meta_verdict_wait(META_WAIT_REPORT, silent);
	if (v.leader < 0 && await != META_AWAIT_ALL) {
		v = elect(&e, best);
		v.unproven = true;
	}
	return v;
}

/* The incomplete replica may have lost more than it knows, so the others are awaited and compared as after a crash. */
struct meta_verdict
meta_replace_incomplete(const struct meta_contender *all, int32_t count, const struct meta_contender *incomplete)
{
	const struct election e = { all, all + count, incomplete };
	const struct meta_log_report *had = incomplete->log;
	const struct meta_contender *best = NULL;
	int32_t broker = awaited(&e, true, true, true);

	rk_assert(!incomplete->live && had->incomplete);
	if (broker >= 0)
		return meta_verdict_wait(META_WAIT_REPORT, broker);
	for (const struct meta_contender *c = e.begin; c < e.end; c++)
		if (c->live && c->log != NULL && c->log->epochs > 0 && meta_log_covers(c->log, had)
		    && (!missed_deletion(c->log, had) || commits_beyond(c->log, had))
		    && (best == NULL || is_better(c->log, best->log)))
			best = c;
	if (best == NULL)
		return meta_verdict_wait(META_WAIT_SEGMENTS, incomplete->id);
	best = best_successor(&e, best);
	if (may_undo_drop(best->log, had))
		return meta_verdict_wait(META_WAIT_FORK, best->id);
	for (const struct meta_contender *c = e.begin; c < e.end; c++)
		if (c->live && c->log != NULL && (best->log->age != META_AFTER_DROP || commits_beyond(c->log, best->log))
		    && !has_commits_of(best->log, c->log))
			return meta_verdict_wait(META_WAIT_FORK, best->id);
	if ((broker = had_more(&e, best->log)) >= 0)
		return meta_verdict_wait(META_WAIT_COPY, broker);
	return (struct meta_verdict){ .leader = best->id, .lacking = incomplete->id };
}
