/* step.c - every decision of a replica to truncate, restart, set aside or wait.
 *
 * The rule: a follower's log becomes a prefix of its leader's, and no replica destroys a record that it knows to be
 * committed, or that an earlier process may have known to be.
 *
 *  1. A follower fetches only from a position that the leader can check. Otherwise it asks for the leader's offsets.
 *  2. It drops the records that the leader's log does not confirm, and appends only what continues its own log.
 *  3. Dropped records are deleted if this process has never seen them committed, or on evidence that they were deleted
 *     on purpose or have two other copies. Otherwise they are set aside.
 *  4. An electable replica may become the leader at any moment, so one that lacks files makes itself ineligible first.
 *  5. A replica whose records are newer than the metadata changes nothing until the metadata has caught up.
 *
 * The function is pure. It reads facts and an event, changes the status, and returns what the caller must do. */
#include "src/core/replica/status.h"
#include "base/formats/clock.h"
#include "base/logging/rare.h"
#include "protocol/history.h"
#include "protocol/mirror.h"
#include "storage/log/log.h"

typedef struct core_decision decision;
typedef const struct core_facts facts;
typedef const struct core_event event;

enum { RETRY_MS = 200, PATIENCE_MS = 60000, PAUSE_MAX_MS = CORE_HOLD_MS / 2, DOUBLINGS_MAX = 16 };

static int64_t
probe(facts *x, enum core_probe what, int64_t offset)
{
	return x->probe(x->arg, what, offset);
}

static decision
act(enum core_action action)
{
	return (decision){ .action = action };
}

static decision
back_off(enum rk_err err)
{
	return (decision){ .action = CORE_WAIT, .err = err };
}

static decision
wait_for(int64_t ms)
{
	return (decision){ .action = CORE_WAIT, .wait_ms = ms };
}

/* After a restart the high watermark may be old. That matters only to a tiered log from before a restore. */
static decision
rewind_to(facts *x, enum core_rewind_kind kind, int64_t offset, uint8_t verifies)
{
	bool asks = x->electable && x->log.start < x->log.end && kind != CORE_RECOPY && (kind != CORE_TRUNCATE
	    || offset < x->high || (x->restore_epoch > 0 && probe(x, CORE_RECORD_EPOCH, 0) < x->restore_epoch));

	return (decision){ .action = CORE_REWIND, .rewind = { .kind = kind, .offset = offset, .verifies = verifies,
		.asks_leader = asks, .may_empty = x->role != CORE_LEADER && !x->electable } };
}

/* True if the leader has every record that was committed in that epoch, unless it has deleted it on purpose. */
static bool
leader_continues(facts *x, int64_t epoch)
{
	if (epoch >= x->leader_epoch)
		return epoch == x->leader_epoch;
	return epoch >= x->fork_epoch && probe(x, CORE_LEADER_REPORTS_LOSSES, 0);
}

/* --- health */

static bool
is_in_sync(facts *x, event *e)
{
	return x->registered && x->role != CORE_LEADERLESS && e->in_isr;
}

static void
on_record(struct core_status *s, facts *x, event *e)
{
	if (e->fresh)
		s->epoch_state = x->role == CORE_LEADER && x->truncation.pending ? CORE_EPOCH_TRUNCATING : CORE_EPOCH_PLAIN;
	if (s->health == CORE_UNCONFIRMED && is_in_sync(x, e))
		s->health = CORE_CONFIRMED;
}

/* Health only gets worse, and a loss of files stays known when the replica goes offline. */
static void
on_failure(struct core_status *s, enum core_health health)
{
	enum core_health least = rk_min(s->health, health), most = rk_max(s->health, health);

	rk_assert(health >= CORE_BROKEN);
	s->health = (least == CORE_INCOMPLETE || least == CORE_WITHDRAWN) && most > least ? CORE_WITHDRAWN : most;
}

static enum core_action
on_missing_files(facts *x, const struct core_missing *m)
{
	bool alone = x->replicas <= 1;
	bool accepted = alone ? m->accepted : m->accepted_if_replicated && x->role != CORE_FOLLOWER;

	if (m->untouched && (accepted || (!m->records && (alone || x->role == CORE_LEADERLESS))))
		return CORE_GIVE_UP;
	return alone ? CORE_KEEP_READ_ONLY : CORE_WITHDRAW;
}

/* An incomplete replica keeps its folder until another broker leads, and the controller can no longer elect it. */
static enum core_action
on_refill_timer(struct core_status *s, facts *x, event *e)
{
	if (s->health == CORE_INCOMPLETE || s->health == CORE_WITHDRAWN) {
		if (!x->registered || x->role != CORE_FOLLOWER || !e->reported_lost)
			return CORE_WAIT;
		return e->in_isr ? CORE_REPORT_DIR : CORE_REPLACE; /* the leader may have added it again, after an old fetch */
	}
	rk_assert(s->health == CORE_REFILLING || s->health == CORE_REFILLED);
	/* Without a leader, it must be a candidate for an unclean election like any follower that lags. */
	bool competes = x->role == CORE_LEADERLESS && !e->in_isr && !e->in_elr;
	if (s->health == CORE_REFILLING && x->role != CORE_LEADER && !competes)
		return CORE_WAIT;
	s->health = is_in_sync(x, e) ? CORE_CONFIRMED : CORE_UNCONFIRMED;
	return CORE_REPORT_DIR;
}

/* --- leader epochs that have gone back */

/* A mirror raises its own epochs. */
static decision
on_epoch_needed(struct core_status *s, facts *x, int32_t epoch)
{
	if (epoch <= rk_max(x->leader_epoch, s->min_epoch) || s->epoch_state == CORE_EPOCH_CONCEDED || x->mirror.read_only
	    || kp_history_after_rollback(x->leader_epoch, epoch) <= 0)
		return x->leader_epoch < s->min_epoch ? back_off(RK_UNKNOWN_LEADER_EPOCH) : act(CORE_PROCEED);
	s->min_epoch = epoch;
	return (decision){ .action = CORE_RAISE_EPOCH, .err = RK_UNKNOWN_LEADER_EPOCH };
}

/* The partition goes on in its present epoch, as in Kafka. Only epochs tell the histories in a store apart. */
static enum core_action
on_no_raise(struct core_status *s, facts *x)
{
	if (s->epoch_state == CORE_EPOCH_TRUNCATING)
		return CORE_WAIT;
	s->epoch_state = CORE_EPOCH_CONCEDED;
	if (x->has_store)
		return CORE_WAIT;
	s->min_epoch = 0;
	return CORE_PROCEED;
}

/* --- a mirror's truncation */

static bool
truncation_is_due(facts *x, event *e)
{
	const struct core_truncation *t = &x->truncation;
	bool empty = x->log.start == x->log.end;

	if (t->pending == KP_TRUNCATION_NONE || e->err != RK_OK)
		return t->pending != KP_TRUNCATION_NONE;
	if (empty ? !x->mirror.read_only || x->mirror.fail_back_epoch > t->epoch : probe(x, CORE_RECORD_EPOCH, 0) >= t->epoch)
		return false; /* it may have been written after a stop */
	return t->pending == KP_TRUNCATION_ALL ? !empty || x->log.end != t->offset : x->log.end > t->offset;
}

/* A truncation that was given up would be applied by another leader, until a later record is committed. */
static enum core_action
on_read(const struct core_status *s, facts *x, event *e)
{
	const struct core_truncation *t = &x->truncation;

	if (x->role == CORE_LEADER ? s->epoch_state == CORE_EPOCH_TRUNCATING : !x->electable || truncation_is_due(x, e))
		return CORE_WAIT;
	bool undecided = t->pending == KP_TRUNCATION_TAIL && !x->mirror.read_only && x->high > rk_max(t->offset, x->log.start)
	    && x->high < x->log.end && probe(x, CORE_EPOCH_AT, x->high - 1) < t->epoch;
	return undecided ? CORE_WAIT : CORE_PROCEED;
}

static decision
on_truncation_due(const struct core_status *s, facts *x, event *e)
{
	const struct core_truncation *t = &x->truncation;

	if (!x->registered || x->restoring) /* the log may be newer than the metadata */
		return wait_for(RETRY_MS);
	if (!truncation_is_due(x, e))
		return act(CORE_PROCEED);
	if (e->err != RK_OK || s->health >= CORE_BROKEN || probe(x, CORE_RECORD_EPOCH, 0) == ST_EPOCH_UNREAD)
		return back_off(e->err != RK_OK ? e->err : RK_KAFKA_STORAGE_ERROR);
	if (t->pending == KP_TRUNCATION_ALL)
		return rewind_to(x, CORE_RESTART, t->offset, 0);
	int64_t end = probe(x, CORE_END_BELOW, t->offset); /* no follower could reach an end in a gap of compaction */
	if (end < 0)
		return back_off(RK_KAFKA_STORAGE_ERROR);
	end = rk_max(end, rk_min(t->offset, x->log.start));
	return rewind_to(x, end <= x->log.start ? CORE_RESTART : CORE_TRUNCATE, end, 0);
}

/* RK_NOT_FOUND: the store has lost the records before the offset. A stop must still yield a usable partition. */
static enum core_action
on_truncated(struct core_status *s, facts *x, enum rk_err err)
{
	if (s->health >= CORE_BROKEN)
		return CORE_WAIT;
	if (err == RK_NOT_FOUND && x->has_store && !x->mirror.read_only && x->now_ms - x->mirror.changed_ms >= PATIENCE_MS)
		return CORE_GIVE_UP;
	if (err != RK_OK)
		return CORE_WAIT;
	s->epoch_state = CORE_EPOCH_PLAIN;
	return CORE_PROCEED;
}

/* --- gaps from compaction
 *
 * A gap may have held a tombstone or a transaction marker for a record that the follower has. So it appends across one
 * only if its last record is so recent that none can have expired, or if it is copying from an empty log: the leader's
 * cleaner keeps the tombstones and markers ahead of such a copy. Another leader has not done so. But no copied record
 * needs a tombstone below the offset to which its source had compacted, so the copy continues up to there.
 *
 * The decision precedes the append, so every log on disk is valid, and nothing has to survive a crash. */

static void
interrupt_copy(struct core_copy *c, facts *x)
{
	c->safe_end = c->safe_end > 0 && leader_continues(x, c->epoch) ? rk_min(c->safe_end, c->source_cleaned) : 0;
	c->resumed_at = x->log.end;
	c->epoch = x->leader_epoch;
}

static void
note_fetch(struct core_copy *c, facts *x)
{
	if (x->local_start == x->log.end)
		*c = (struct core_copy){ .safe_end = INT64_MAX, .source_cleaned = INT64_MAX, .began_ms = x->now_ms,
			.epoch = x->leader_epoch, .restarts = c->restarts, .released = c->released };
	else if (c->epoch != x->leader_epoch)
		interrupt_copy(c, x);
	else
		return;
	c->progress_ms = x->now_ms;
}

/* A Kafka leader does not wait for a copy, so only short pauses are allowed at first. The limit doubles, so that a
 * throttled copy ends. */
static bool
has_paused(const struct core_copy *c, facts *x)
{
	int64_t lag_ms = rk_max(rk_min(x->lag_max_ms, PAUSE_MAX_MS), 1);

	return x->now_ms - c->progress_ms >= rk_min(rk_max(x->delete_retention_ms / 2, lag_ms << c->restarts), PAUSE_MAX_MS);
}

/* Whatever the gap held was appended after this log's last record. The record's timestamp is the producer's, and the
 * file's date is also recent after an unfinished copy, so both must agree. Half of the time is left for clock skew. */
static bool
is_recent(facts *x, const struct core_batches *b)
{
	int64_t date_ms = probe(x, CORE_DATE, 0);
	int64_t stamp_ms = probe(x, CORE_LAST_TIMESTAMP, 0), file_ms = probe(x, CORE_WRITTEN_DATE, 0);
	int64_t last_ms = file_ms < 0 ? stamp_ms : rk_min(stamp_ms, file_ms);

	if (date_ms <= 0 || last_ms <= 0 || rk_max(stamp_ms, file_ms) - date_ms > RK_CLOCK_SKEW_MAX_MS)
		return false;
	date_ms = rk_max(rk_max(date_ms, last_ms), b->newest_ms);
	return date_ms - last_ms < (x->delete_retention_ms - x->ahead_ms) / 2 && date_ms < b->horizon_ms
	    && probe(x, CORE_RETENTION_SINCE, 0) + 2 * RK_CLOCK_SKEW_MAX_MS < last_ms;
}

static decision
on_gap(struct core_copy *c, facts *x, event *e)
{
	const struct core_batches *b = &e->batches;

	/* Only committed records are compacted, but a new leader's high watermark can be too low. A mirror's leader appends
	 * the gaps of its source, and checks them itself. */
	if (b->gap >= e->high && (x->electable || x->mirror.read_only || probe(x, CORE_LAST_EPOCH, 0) >= x->leader_epoch))
		return act(CORE_PROCEED);
	if (b->unended < 0)
		return back_off(RK_KAFKA_STORAGE_ERROR);
	if (has_paused(c, x) || (c->reached_high && b->gap < e->high))
		interrupt_copy(c, x);
	/* A commit marker goes when its records have, which a later record at any offset can cause. */
	if (b->gap_end <= c->safe_end && b->unended >= c->resumed_at) {
		if (c->safe_end < INT64_MAX)
			RK_RARE("follower: an interrupted copy continues across a gap");
		bool warns = !c->warned && x->compact && x->now_ms - c->began_ms > x->delete_retention_ms;
		c->warned |= warns;
		return act(warns ? CORE_APPEND_SLOWLY : CORE_PROCEED);
	}
	if (is_recent(x, b))
		return act(CORE_PROCEED);
	RK_RARE("follower: compaction may have passed it");
	/* A replica that lacks committed records is no longer electable, and the metadata will soon say so. Only one that has
	 * lost records can stay in the ELR, so the wait is limited. */
	if (c->wait_until_ms == 0)
		c->wait_until_ms = x->now_ms + PATIENCE_MS;
	if ((x->electable || x->awaits_clocks) && x->now_ms < c->wait_until_ms)
		return wait_for(RETRY_MS);
	return rewind_to(x, CORE_RECOPY, rk_max(e->leader_start, 0), 0);
}

/* Without compaction the gap may have been a loss on the leader, so the former log is left to the operator. */
static enum core_action
on_rejoined(const struct core_status *s, struct core_following *f, facts *x)
{
	f->copy.safe_end = f->copy.restarts = f->former_high = 0;
	if (f->copy.released || x->log.epoch_end == NULL || s->health >= CORE_BROKEN)
		return CORE_PROCEED;
	f->copy.released = true;
	return x->compact ? CORE_RELEASE_FORMER : CORE_PROCEED;
}

static enum core_action
on_progress(struct core_status *s, struct core_following *f, facts *x, event *e)
{
	struct core_copy *c = &f->copy;
	bool reached = x->log.end >= e->high;

	if (reached && s->health == CORE_REFILLING && x->log.end >= f->refill_end)
		s->health = CORE_REFILLED;
	if (x->log.end == e->offset)
		return CORE_PROCEED;
	c->source_cleaned = rk_min(c->source_cleaned, e->cleaned);
	if (has_paused(c, x))
		interrupt_copy(c, x);
	c->progress_ms = x->now_ms;
	c->wait_until_ms = 0;
	/* A mirror's leader keeps appending gaps, so it waits for followers at its high watermark too. */
	c->reached_high |= reached && !x->mirror.any;
	return reached && x->electable ? on_rejoined(s, f, x) : CORE_PROCEED;
}

/* --- agreeing with the leader */

static void
verify(struct core_following *f, facts *x, uint8_t what)
{
	if (what & CORE_VERIFIES_START)
		f->start_epoch = x->leader_epoch;
	if (what & CORE_VERIFIES_TAIL)
		f->tail_epoch = x->leader_epoch;
}

/* A tiered log that crashed before its new start was checkpointed seems to have a remote range, but no epoch for it. */
static bool
is_epochless(facts *x)
{
	return x->log.start < x->log.end && x->local_start == x->log.end && probe(x, CORE_RECORD_EPOCH, 0) == -1;
}

static bool
is_empty(facts *x)
{
	return x->log.start == x->log.end || is_epochless(x);
}

/* An empty log has no epoch to compare, and its start may belong to a branch that an unclean election dropped. It would
 * then hide records of the leader. A fetch is too late to find out, because it can put this replica into the ISR.
 * An electable replica has followed every fork, but a restart may have replaced its log with a disk snapshot. */
static bool
start_is_doubtful(const struct core_status *s, const struct core_following *f, facts *x)
{
	bool maybe_restored = x->in_elr && s->health == CORE_UNCONFIRMED && x->fork_epoch > 0 && x->log.start == x->log.end;

	return f->start_epoch != x->leader_epoch && x->log.end > 0 && is_empty(x) && (!x->electable || maybe_restored);
}

/* A leader cannot compare a log that ends exactly at its log start. Uncommitted records there may belong to another
 * branch, whose transactions would never end. This too must be found out before the first fetch. */
static bool
tail_is_doubtful(const struct core_following *f, facts *x)
{
	return f->tail_epoch != x->leader_epoch && x->high < x->log.end && !x->electable;
}

static bool
lacks_end(const struct core_status *s, const struct core_following *f, facts *x)
{
	return s->health == CORE_REFILLING && f->tail_epoch != x->leader_epoch;
}

/* A mirror's leader copies a compacted log again instead of truncating a marker, and waits for the electable replicas
 * only. Another replica may have missed that, and compacted earlier records because of those that it must drop. */
static bool
may_have_missed_restart(facts *x, int64_t cut)
{
	if (!x->mirror.any || !x->compact || x->electable || cut <= x->log.start
	    || (!x->mirror.read_only && probe(x, CORE_LAST_EPOCH, 0) >= x->mirror.boundary_epoch))
		return false;
	return cut < x->high || (cut < x->opened_end && probe(x, CORE_MAY_HAVE_MARKER, cut));
}

/* Once the leader may have seen the position of an empty log, that log must not go back, even if the response is
 * lost. */
static decision
on_fetch_due(const struct core_status *s, struct core_following *f, facts *x)
{
	bool has_records = x->log.start < x->log.end;

	if (has_records && probe(x, CORE_LAST_EPOCH, 0) == ST_EPOCH_UNREAD) /* the leader would not compare the logs */
		return back_off(RK_KAFKA_STORAGE_ERROR);
	note_fetch(&f->copy, x);
	f->lacks_producers &= x->log.end > 0 && !has_records;
	if (lacks_end(s, f, x) || f->lacks_producers || start_is_doubtful(s, f, x) || tail_is_doubtful(f, x))
		return act(CORE_ASK_END);
	verify(f, x, CORE_VERIFIES_TAIL | (is_empty(x) ? CORE_VERIFIES_START : 0));
	return act(CORE_PROCEED);
}

/* The leader's log has the epoch, or the largest one below the follower's last, up to the offset. */
static decision
on_diverged(facts *x, event *e)
{
	const struct core_log_view *log = &x->log;
	int32_t own_epoch;
	int64_t own_end, to;

	/* The logs differ at or below the leader's log start. The records below it may differ too, and their open
	 * transactions would never end. */
	bool unverifiable = x->mirror.any || log->start < e->leader_start;
	if (unverifiable && e->leader_start > 0 && e->offset <= e->leader_start && e->offset < log->end) {
		RK_RARE("follower: diverged at or below the leader's log start");
		return rewind_to(x, CORE_RESTART, e->leader_start, 0);
	}
	enum rk_err err = log->epoch_end(log->arg, e->epoch, &own_epoch, &own_end);
	if (err != RK_OK)
		return back_off(err);
	if (own_epoch < 0) /* all records are of later epochs, which the leader does not have */
		to = rk_min(log->start, e->offset);
	else
		to = own_epoch == e->epoch ? rk_min(own_end, e->offset) : own_end;
	/* Nothing stays. The log start may belong to the dropped branch, and would then hide records of the leader.
	 * A replica that can be elected must not go back below offsets that the leader still has as committed. */
	if (e->leader_start >= 0 && (to < log->start || (to == log->start && !x->electable))) {
		RK_RARE("follower: a divergence left no record");
		to = rk_min(to, e->leader_start);
	}
	RK_RARE("follower: truncated after a divergence");
	to = rk_max(0, rk_min(to, log->end));
	return may_have_missed_restart(x, to) ? rewind_to(x, CORE_RESTART, rk_max(e->leader_start, 0), 0)
	    : rewind_to(x, CORE_TRUNCATE, to, 0);
}

/* The log may have been loaded since the fetch, and have corrected the epochs that it has imported. */
static decision
on_objection(struct core_status *s, facts *x, event *e)
{
	if (x->log.start < x->log.end) {
		int32_t last = (int32_t)probe(x, CORE_LAST_EPOCH, 0);
		decision d = on_epoch_needed(s, x, last > x->leader_epoch && last < INT32_MAX ? last + 1 : 0);
		if (d.action != CORE_PROCEED)
			return d;
		if (last != e->sent_epoch)
			return act(CORE_FETCH_AGAIN);
	}
	return e->kind == CORE_ON_DIVERGED ? on_diverged(x, e) : act(CORE_ASK_END);
}

static decision
on_served(struct core_following *f, facts *x, event *e)
{
	bool inside_batch = e->offset >= 0 && e->offset < x->log.end;

	if (inside_batch && x->log.start < x->log.end && x->log.end == e->leader_start)
		return rewind_to(x, CORE_RESTART, x->log.end, CORE_VERIFIES_START);
	verify(f, x, CORE_VERIFIES_START); /* the leader may propose it from now on */
	if (inside_batch && e->batches.any)
		return (decision){ .action = CORE_APPEND_AT_BATCH, .offset = e->offset };
	return e->batches.gap_end > 0 && x->local_start < x->log.end ? on_gap(&f->copy, x, e) : act(CORE_PROCEED);
}

/* A doubtful tail is cut only after a comparison of epochs, which may show a difference. A doubtful remote range is
 * dropped as a whole. A Kafka leader requires Describe for ListOffsets, but not for Fetch. */
static decision
on_listed_end(const struct core_status *s, struct core_following *f, facts *x, event *e)
{
	f->refill_end = e->err == RK_OK ? e->offset : 0;
	if (e->err != RK_OK) {
		verify(f, x, CORE_VERIFIES_TAIL);
		f->lacks_producers = false;
		return back_off(e->err);
	}
	if (e->offset >= x->log.end || lacks_end(s, f, x) || tail_is_doubtful(f, x)
	    || (is_epochless(x) && start_is_doubtful(s, f, x)))
		return (decision){ .action = CORE_ASK_START, .offset = e->offset };
	return rewind_to(x, CORE_TRUNCATE, e->offset, 0);
}

static decision
on_listed_start(const struct core_status *s, struct core_following *f, facts *x, event *e)
{
	bool skips = e->offset > x->log.end || (e->offset == x->log.end && tail_is_doubtful(f, x));
	bool goes_back = e->offset < x->log.end && start_is_doubtful(s, f, x);

	if (skips) {
		RK_RARE("follower: the leader had deleted the next record");
		return rewind_to(x, CORE_SKIP_AHEAD, e->offset, CORE_VERIFIES_START | CORE_VERIFIES_TAIL);
	}
	if (goes_back) {
		RK_RARE("follower: an empty log went back to the leader's start");
		decision d = rewind_to(x, CORE_TRUNCATE, rk_min(e->offset, x->log.start), CORE_VERIFIES_START | CORE_VERIFIES_TAIL);
		d.reports_loss = x->electable;
		return d;
	}
	verify(f, x, CORE_VERIFIES_TAIL | (is_empty(x) ? CORE_VERIFIES_START : 0));
	return act(CORE_PROCEED);
}

/* --- what becomes of dropped records */

/* For a follower that ends at or below its leader's log start. A store can lose segments without any trace. */
static bool
deleted_on_purpose(facts *x)
{
	return x->log.start == x->log.end || (!x->tiered && leader_continues(x, probe(x, CORE_RECORD_EPOCH, 0)))
	    || probe(x, CORE_TOPIC_DELETES, 0);
}

/* A replica cannot tell whether the records of an earlier process were committed. A leader drops committed ones. */
static enum core_action
on_rewind(facts *x, event *e)
{
	const struct core_rewind *r = e->rewind;
	int64_t end = x->log.end, committed = rk_min(rk_max(x->high, x->opened_end), end);
	bool leads = x->role == CORE_LEADER, deletes = false;

	if (r->kind == CORE_RECOPY)
		deletes = x->isr >= 2 && !x->electable && x->compact;
	else if (r->kind == CORE_TRUNCATE)
		deletes = !leads && (rk_max(r->offset, x->log.start) >= committed || (r->offset <= x->log.start && is_epochless(x)));
	else if (r->kind == CORE_SKIP_AHEAD)
		deletes = deleted_on_purpose(x);
	else if (r->kind == CORE_REBUILD && x->local_start == end)
		deletes = true;
	else if (r->kind == CORE_REBUILD && !leads && r->remote_start < r->offset) /* the store may have the same records */
		deletes = end <= r->remote_start ? deleted_on_purpose(x)
		    : end <= r->offset && e->epoch == probe(x, CORE_RECORD_EPOCH, 0);
	return deletes ? CORE_DELETE : CORE_SET_ASIDE;
}

/* A log that compaction has passed ends before a gap, so all of it was committed. */
static void
on_rewound(struct core_following *f, facts *x, event *e)
{
	const struct core_rewind *r = e->rewind;

	f->lacks_producers |= r->kind != CORE_TRUNCATE || r->offset < e->offset || x->log.end != e->offset || e->err != RK_OK;
	if (r->kind == CORE_RECOPY)
		f->former_high = rk_max(f->former_high, e->offset);
	if (e->err != RK_OK)
		return;
	verify(f, x, r->verifies);
	if (r->kind == CORE_RECOPY)
		f->copy = (struct core_copy){ .restarts = (uint8_t)rk_min(f->copy.restarts + 1, DOUBLINGS_MAX) };
}

struct core_decision
core_replica_step(struct core_status *s, struct core_following *f, facts *x, event *e)
{
	switch (e->kind) {
	case CORE_ON_RECORD:
		on_record(s, x, e);
		break;
	case CORE_ON_FAILURE:
		on_failure(s, e->health);
		break;
	case CORE_ON_MISSING_FILES:
		return act(on_missing_files(x, &e->missing));
	case CORE_ON_REFILL_TIMER:
		return act(on_refill_timer(s, x, e));
	case CORE_ON_REPLACED:
		s->health = CORE_REFILLING;
		f->former_high = e->high;
		f->tail_epoch = -1;
		break;
	case CORE_ON_EPOCH_NEEDED:
		return on_epoch_needed(s, x, e->epoch);
	case CORE_ON_NO_RAISE:
		return act(on_no_raise(s, x));
	case CORE_ON_READ:
		return act(on_read(s, x, e));
	case CORE_ON_TRUNCATION_DUE:
		return on_truncation_due(s, x, e);
	case CORE_ON_TRUNCATED:
		return act(on_truncated(s, x, e->err));
	case CORE_ON_FOLLOW: /* a mirror's leader begins an epoch if it inherits producers after it has restarted its log */
		f->lacks_producers |= x->mirror.read_only && e->fresh;
		return act(e->rejoins ? on_rejoined(s, f, x) : CORE_PROCEED);
	case CORE_ON_FETCH_DUE:
		return on_fetch_due(s, f, x);
	case CORE_ON_OUT_OF_RANGE:
	case CORE_ON_DIVERGED:
		return on_objection(s, x, e);
	case CORE_ON_SERVED:
		return on_served(f, x, e);
	case CORE_ON_PROGRESS:
		return act(on_progress(s, f, x, e));
	case CORE_ON_LISTED_END:
		return on_listed_end(s, f, x, e);
	case CORE_ON_LISTED_START:
		return on_listed_start(s, f, x, e);
	case CORE_ON_PRODUCERS:
		f->lacks_producers = e->err != RK_OK;
		return e->err != RK_OK ? back_off(e->err) : act(CORE_PROCEED);
	case CORE_ON_REWIND:
		return act(on_rewind(x, e));
	case CORE_ON_REWOUND:
		if (f != NULL)
			on_rewound(f, x, e);
		break;
	}
	return act(CORE_PROCEED);
}

/* --- the leader's half of the comparison */

enum rk_err
core_reconcile_epoch_end(const struct core_log_view *log, int32_t leader_epoch, int32_t asked, int32_t *epoch,
    int64_t *end)
{
	*epoch = -1;
	*end = -1;
	if (asked == -1 || asked > leader_epoch)
		return RK_OK;
	if (log->epoch_end == NULL || asked == leader_epoch) {
		*epoch = asked;
		*end = log->end;
		return RK_OK;
	}
	enum rk_err err = asked >= 0 ? log->epoch_end(log->arg, asked, epoch, end) : RK_OK;
	if (err != RK_OK)
		return err;
	rk_assert(*end <= log->end && (*epoch < 0 || *epoch <= asked));
	if (*epoch < 0) {
		*epoch = asked;
		*end = rk_max(*end, log->start); /* compaction may have removed all of epoch 0 */
	}
	return RK_OK;
}

enum rk_err
core_reconcile_fetch(const struct core_log_view *log, int32_t leader_epoch, int64_t offset, int32_t last_epoch,
    bool reused, int32_t *epoch, int64_t *end)
{
	int32_t common;
	int64_t common_end;

	*epoch = -1;
	*end = -1;
	if (last_epoch >= 0) {
		enum rk_err err = core_reconcile_epoch_end(log, leader_epoch, last_epoch - reused, &common, &common_end);
		if (err != RK_OK)
			return err;
		if (reused && last_epoch == 0) {
			common = 0;
			common_end = log->start;
		}
		if (common_end < 0 || offset < log->start)
			return RK_OFFSET_OUT_OF_RANGE;
		if (common < last_epoch || common_end < offset) {
			rk_assert(common >= 0);
			*epoch = common;
			*end = common_end;
			return RK_OK;
		}
	}
	return offset < log->start || offset > log->end ? RK_OFFSET_OUT_OF_RANGE : RK_OK;
}
