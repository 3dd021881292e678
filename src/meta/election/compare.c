/* compare.c - chooses a leader by comparing the replicas' logs: see compare.h. */
#include "src/meta/election/compare.h"

/* --- two logs */

static int64_t
epoch_end(const struct meta_log_report *log, int32_t index)
{
	return index == 0 ? log->end : log->epoch[index - 1].start;
}

/* The report says nothing about earlier offsets. */
static int64_t
reported_from(const struct meta_log_report *log)
{
	return epoch_end(log, log->epochs);
}

/* The offset from which the log has records that the other one is not known to have. */
static int64_t
differs_from(const struct meta_log_report *log, const struct meta_log_report *other)
{
	int64_t start = reported_from(log);

	for (int32_t i = 0; i < log->epochs; i++)
		for (int32_t k = 0; k < other->epochs; k++)
			if (log->epoch[i].epoch == other->epoch[k].epoch)
				return rk_max(start, rk_min(epoch_end(log, i), epoch_end(other, k)));
	return other->epochs == 0 ? rk_max(start, other->end) : start;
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

static bool
proves_loss(const struct meta_log_report *log, const struct meta_log_report *other)
{
	return commits_more(log, other) || (log->continues && !other->continues && other->end <= log->end);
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

/* A later epoch alone proves nothing: unlike in Raft, a leader commits the records of earlier epochs without one of its
 * own, while a deposed leader may keep uncommitted records of an epoch in between. */
static bool
is_better(const struct meta_log_report *log, const struct meta_log_report *other)
{
	if (meta_log_covers(other, log))
		return log->continues && !other->continues && meta_log_covers(log, other);
	if (meta_log_covers(log, other))
		return true;
	if (commits_more(log, other) != commits_more(other, log))
		return commits_more(log, other);
	return log->epoch[0].epoch > other->epoch[0].epoch;
}

/* A replica that is not electable may be on a branch that was dropped. It replaces a candidate only if it continues the
 * candidate's log, or has committed records of a later epoch. */
static bool
supersedes(const struct meta_log_report *log, const struct meta_log_report *candidate)
{
	if (!is_better(log, candidate))
		return false;
	if (candidate->epochs == 0)
		return candidate->end == 0 || log->high > candidate->end;
	return log->epochs > 0 && (meta_log_covers(log, candidate)
	    || (log->epoch[0].epoch > candidate->epoch[0].epoch && commits_beyond(log, candidate)));
}

/* This may only make an election wait: the further records may be committed, and the other start may be damaged. */
static bool
missed_deletion(const struct meta_log_report *log, const struct meta_log_report *other)
{
	return log->start >= 0 && log->start < other->deleted && !commits_beyond(log, other);
}

int64_t
meta_log_differs_from(const struct meta_log_report *log, const struct meta_log_report *other)
{
	return differs_from(log, other);
}

bool
meta_log_is_better(const struct meta_log_report *log, const struct meta_log_report *other)
{
	return is_better(log, other);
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

/* A trusted replica reports no epochs. Only a high watermark beyond its end can count against it. */
static bool
precedes(const struct meta_contender *c, const struct meta_contender *other)
{
	if (!is_trusted(c) && !is_trusted(other))
		return is_better(c->log, other->log);
	if (c->log->high > other->log->end || other->log->high > c->log->end)
		return c->log->high > other->log->end;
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

/* One accident cannot affect two replicas, and a disk snapshot never looks trusted. */
static bool
is_confirmed(const struct election *e)
{
	int32_t witnesses = 0;

	for (const struct meta_contender *c = e->begin; c < e->end; c++)
		if (c->electable && c->log != NULL && c->log->trust != META_LOG_LOST)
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

/* Among equal logs, the one with the latest start that so many replicas have reached. The others delete their records
 * below a leader's start, so one witness is not enough to elect. */
static const struct meta_contender *
latest_start(const struct election *e, const struct meta_contender *best, int32_t witnesses_min)
{
	if (is_trusted(best) || best->log->start < 0)
		return best;
	for (const struct meta_contender *c = e->begin; c < e->end; c++) {
		int32_t witnesses = 0;
		if (c->log == NULL || c->log->deleted <= best->log->start || c->log->end != best->log->end
		    || !meta_log_covers(c->log, best->log) || is_better(best->log, c->log))
			continue;
		for (const struct meta_contender *w = e->begin; w < e->end; w++)
			witnesses += w->log != NULL && w->log->start >= c->log->start;
		if (witnesses >= witnesses_min)
			best = c;
	}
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
 * leader was on that branch. */
static bool
has_commits_of(const struct meta_log_report *log, const struct meta_log_report *other)
{
	if (log->high >= other->end || meta_log_covers(log, other))
		return true;
	return !meta_log_covers(other, log) && (log->current || (commits_more(log, other) && !commits_more(other, log)));
}

/* A third log can supply the proof. Of two members that confirm each other, one has all committed records. */
static bool
has_all_commits(const struct election *e, const struct meta_log_report *log)
{
	bool confirmed = is_confirmed(e);

	for (const struct meta_contender *c = e->begin; c < e->end; c++) {
		bool proven = c->log == NULL || (confirmed && !c->electable);
		for (const struct meta_contender *w = e->begin; w < e->end && !proven; w++)
			proven = w->log != NULL && has_commits_of(log, w->log) && has_commits_of(w->log, c->log);
		if (!proven)
			return false;
	}
	return true;
}

/* NULL: any choice would be a guess. An empty log replaces no other, because its start may be damaged. */
static const struct meta_contender *
proven_best(const struct election *e, const struct meta_contender *best)
{
	if (is_trusted(best) || has_all_commits(e, best->log))
		return best;
	for (const struct meta_contender *c = e->begin; c < e->end; c++) {
		if (c->log == NULL || c->log->epochs == 0 || commits_more(best->log, c->log))
			continue;
		bool hidden_fork = best->log->epochs == 0 && c->log->high < best->log->end && !c->log->current;
		if (!hidden_fork && has_all_commits(e, c->log))
			return c;
	}
	return NULL;
}

/* A last leader that is not fenced is always awaited, because its lease may still hold. */
static int32_t
awaited(const struct election *e, bool live, bool absent, bool offline)
{
	for (const struct meta_contender *c = e->begin; c < e->end; c++)
		if (c->log == NULL && (c->live ? live || c->led : absent && (offline || !c->offline)))
			return c->id;
	return -1;
}

/* True if a candidate that may have lost records evidently has: another log is better, or it is empty and alone. */
static bool
has_lost(const struct election *e, const struct meta_contender *candidate, const struct meta_contender *best)
{
	int32_t reports = 0;

	for (const struct meta_contender *c = e->begin; c < e->end; c++)
		reports += c->log != NULL;
	return best != candidate || (candidate->log->end == 0 && reports == 1);
}

static int32_t
lacking(const struct election *e, const struct meta_log_report *best)
{
	for (const struct meta_contender *c = e->begin; c < e->end; c++)
		if ((c->electable || c == e->first) && c->log != NULL && !is_trusted(c) && proves_loss(best, c->log))
			return c->id;
	return -1;
}

struct meta_verdict
meta_compare_logs(const struct meta_contender *all, int32_t count, const struct meta_contender *first,
    enum meta_await await)
{
	const struct election e = { all, all + count, first };
	const struct meta_contender *candidate = best_candidate(&e);
	struct meta_verdict v = { -1, -1, -1, -1, false };

	rk_assert(first->live);
	if (candidate == NULL) {
		v.leader = await == META_AWAIT_NONE ? first->id : -1;
		return v;
	}
	bool confirmed = is_confirmed(&e), intact = candidate->electable && candidate->log->trust != META_LOG_LOST;
	bool doubtful = await == META_AWAIT_ALL && !confirmed;
	const struct meta_contender *best = confirmed ? candidate : best_successor(&e, candidate);
	bool disputed = latest_start(&e, best, 1) != latest_start(&e, best, 2);
	bool strict = await == META_AWAIT_ALL && candidate->log->strict;
	/* An offline replica has had the accident, so the candidate has not. Its repair needs a leader. */
	int32_t missing = await == META_AWAIT_NONE ? -1 : awaited(&e, !confirmed || disputed, doubtful, !(strict && intact));

	if (missing >= 0 && !candidate->log->overdue)
		return v;
	v.missing = missing;
	if (missing >= 0 && doubtful && (intact ? proves_loss(best->log, candidate->log) : has_lost(&e, candidate, best)))
		return v;
	if (strict && (best = proven_best(&e, best)) == NULL) {
		v.undecided = true;
		return v;
	}
	if (doubtful && (v.copying = had_more(&e, best->log)) >= 0)
		return v;
	v.leader = latest_start(&e, best, 2)->id;
	v.lacking = lacking(&e, best->log);
	return v;
}

/* The incomplete replica may have lost more than it knows, so the others are awaited and compared as after a crash. */
struct meta_verdict
meta_replace_incomplete(const struct meta_contender *all, int32_t count, const struct meta_contender *incomplete)
{
	const struct election e = { all, all + count, incomplete };
	const struct meta_log_report *had = incomplete->log;
	const struct meta_contender *best = NULL;
	struct meta_verdict v = { -1, -1, -1, -1, false };
	int32_t missing = awaited(&e, true, true, true);

	rk_assert(!incomplete->live && had->incomplete);
	for (const struct meta_contender *c = e.begin; c < e.end; c++)
		if (c->live && c->log != NULL && c->log->epochs > 0 && meta_log_covers(c->log, had)
		    && !missed_deletion(c->log, had) && (best == NULL || is_better(c->log, best->log)))
			best = c;
	if (best == NULL || (missing >= 0 && !had->overdue))
		return v;
	best = best_successor(&e, best);
	v.missing = missing;
	if ((missing >= 0 && commits_beyond(best->log, had)) || (v.copying = had_more(&e, best->log)) >= 0)
		return v;
	v.leader = best->id;
	v.lacking = incomplete->id;
	return v;
}
