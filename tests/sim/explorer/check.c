/* check.c - the invariants, and the check for progress. */
#include "tests/sim/explorer/model.h"

void
ex_promises_reset(struct ex_state *s)
{
	s->promised = (struct ex_promises){ .since_epoch = s->history[0].leader_epoch };
}

static bool
has_committed(const struct ex_state *s, const struct ex_log *log, uint8_t below)
{
	for (uint8_t offset = 0; offset < below; offset++) {
		uint8_t record = s->promised.record[offset];
		if (record == 0 || s->deleted >> record & 1)
			continue;
		if (offset < log->start || offset >= log->end || log->record[offset] != record || log->missing >> offset & 1)
			return false;
	}
	return true;
}

/* A follower gives up a record below its high watermark only on an operator's word. */
void
ex_check_truncation(const struct ex_state *s, uint8_t follower, uint8_t offset)
{
	const struct ex_log *log = &s->broker[follower].log;

	if (rk_max(offset, log->start) < log->high && !ex_scope->mixed && !(s->forced_out >> follower & 1))
		ex_fail("a follower drops a committed record");
}

/* A record that a replica has known to be committed is set aside, unless it was deleted on purpose or has two other
 * copies. */
void
ex_check_deletion(const struct ex_state *s, uint8_t follower, uint8_t offset)
{
	const struct ex_log *log = &s->broker[follower].log;

	for (offset = (uint8_t)rk_max(offset, log->start); offset < log->known_high; offset++) {
		int copies = 0;
		for (uint8_t b = 0; b < EX_BROKERS; b++)
			copies += b != follower && s->broker[b].log.record[offset] == log->record[offset];
		if (copies < 2 && !(s->deleted >> log->record[offset] & 1))
			ex_fail("a follower deletes a committed record instead of setting it aside");
	}
}

/* Elections that compare no logs trust a member of the ELR as soon as it has reported its directory. */
void
ex_check_refilled(const struct ex_state *s, uint8_t b)
{
	const struct ex_broker *k = &s->broker[b];

	if (k->electable && has_committed(s, &s->broker[k->leader].log, EX_RECORDS_MAX)
	    && !has_committed(s, &k->log, EX_RECORDS_MAX))
		ex_fail("an eligible replica ends its refill without a committed record");
}

bool
ex_had_accident(const struct ex_state *s)
{
	for (uint8_t b = 0; b < EX_BROKERS; b++)
		if (s->broker[b].damaged)
			return true;
	return false;
}

/* The leader needs every committed record that any replica still has. */
void
ex_check_election(struct ex_state *s)
{
	const struct ex_log *log = &s->broker[s->history[0].leader].log;

	for (uint8_t b = 0; b < EX_BROKERS; b++) {
		if (s->forced_out >> b & 1)
			continue;
		for (uint8_t end = 1; s->promised.since_epoch == 0 && end <= s->promised.committed; end++)
			if (has_committed(s, &s->broker[b].log, end) && !has_committed(s, log, end))
				ex_fail("an election drops a committed record that a replica has");
	}
	if (ex_had_accident(s)
	    && (s->forced_out != 0 || log->end < s->promised.committed || !has_committed(s, log, s->promised.committed)))
		ex_promises_reset(s);
}

/* Notes what this leader may tell producers, consumers and DeleteRecords. */
static void
note_promises(struct ex_state *s, uint8_t b)
{
	struct ex_promises *p = &s->promised;
	const struct ex_broker *k = &s->broker[b];

	if (!has_committed(s, &k->log, (uint8_t)rk_min(k->log.high, p->committed)))
		ex_fail("a leader commits another record at a committed offset");
	for (; p->committed < k->log.high; p->committed++)
		p->record[p->committed] = p->committed < k->log.start ? 0 : k->log.record[p->committed];
	if (k->leader_epoch >= p->low_epoch)
		p->low = (uint8_t)rk_max(p->low, ex_leader_low(s, b));
	/* As core_end_unknown. A consumer that knows a later leader epoch rejects this leader. */
	if (k->log.high < k->as_leader.epoch_start || k->leader_epoch < p->read_epoch)
		return;
	if (k->log.high < p->read_end)
		ex_fail("the high watermark goes back for a consumer");
	if (k->log.high > p->read_end) {
		p->read_end = k->log.high;
		p->read_epoch = k->leader_epoch;
	}
}

void
ex_check(struct ex_state *s)
{
	const struct ex_promises *p = &s->promised;
	const struct ex_metadata *d = &s->history[0];
	uint8_t isr = ex_isr_bits(d->isr), elr = d->elr;

	if (d->leader != EX_NOBODY)
		s->forced_out &= (uint8_t)~isr;
	for (uint8_t b = 0; b < EX_BROKERS; b++)
		if (ex_leads(s, b) && s->broker[b].leader_epoch >= p->since_epoch)
			note_promises(s, b);
	for (uint8_t b = 0; b < EX_BROKERS; b++) {
		struct ex_log *log = &s->broker[b].log;
		rk_assert(log->start <= log->high && log->high <= log->end);
		if (ex_scope->detailed)
			log->known_high = (uint8_t)rk_max(log->known_high, log->high);
		if (s->tombstone > 0 && (log->gaps >> (s->tombstone - 1) & 3) == 2)
			ex_fail("a replica has a record, but not its tombstone");
		if (d->leader == b && log->missing != 0)
			ex_fail("a replica that lacks a segment is elected");
		if (d->leader != EX_NOBODY && isr >> b & 1)
			s->broker[b].damaged = false;
		if (s->broker[b].damaged && !ex_scope->mixed) {
			isr &= (uint8_t)~(1 << b); /* ex_check_election covers it */
			elr &= (uint8_t)~(1 << b);
		}
		if ((isr | elr) >> b & 1 && (log->synced < p->committed || !has_committed(s, log, p->committed)))
			ex_fail("an electable replica lacks a committed record");
		if ((isr | elr) >> b & 1 && log->kept_start < p->low)
			ex_fail("an electable replica could bring deleted records back");
		if (p->since_epoch == 0 && (log->high > p->committed || !has_committed(s, log, log->high)))
			ex_fail("a replica serves a record that is not committed");
	}
}

/* The leader has accepted the follower's position. Records below the log start count too, because the producer state
 * still has their transactions. As in Kafka, a difference can go unnoticed if the follower's log ends exactly at the
 * leader's log start, unless the leader has just reported one. */
void
ex_check_prefix(struct ex_state *s, uint8_t leader, uint8_t follower)
{
	const struct ex_log *theirs = &s->broker[leader].log;
	struct ex_log *own = &s->broker[follower].log;

	for (uint8_t offset = 0; offset < own->end; offset++) {
		if (own->record[offset] == 0 || theirs->record[offset] == 0 || own->record[offset] == theirs->record[offset]
		    || (own->unchecked | theirs->unchecked) >> offset & 1)
			continue;
		if (own->end > theirs->start || s->broker[follower].diverged)
			ex_fail("a follower is not a prefix of its leader");
		own->unchecked |= (uint8_t)(1 << offset);
	}
	s->broker[follower].diverged = false;
}

/* --- progress */

static bool
is_active(const struct ex_state *s, uint8_t b)
{
	return s->history[0].active >> b & 1;
}

/* True if two logs differ, or a deletion may keep them from being compared. */
static bool
may_have_forked(const struct ex_state *s)
{
	for (uint8_t b = 0; b < ex_scope->brokers; b++) {
		const struct ex_log *log = &s->broker[b].log, *next = &s->broker[(b + 1) % ex_scope->brokers].log;
		if (log->start != next->start || memcmp(log->record, next->record, (size_t)rk_min(log->end, next->end)) != 0)
			return true;
	}
	return false;
}

/* The brokers, as bits, of which any one must suffice for an election. */
static uint8_t
due_candidates(const struct ex_state *s)
{
	const struct ex_metadata *d = &s->history[0];
	uint8_t isr = ex_isr_bits(d->isr), due = isr != 0 ? isr : d->elr, trusted = 0, crashed = 0;

	for (uint8_t b = 0; b < EX_BROKERS; b++)
		if (is_active(s, b) && (isr | d->elr) >> b & 1) {
			trusted += s->broker[b].trust == EX_IN_SYNC;
			crashed += s->broker[b].trust == EX_CRASHED;
		}
	if (!ex_scope->mixed && trusted == 0 && may_have_forked(s))
		return 0;
	for (uint8_t b = 0; b < EX_BROKERS; b++)
		if (s->broker[b].log.missing != 0 && trusted == 0) /* another log must have all that this one had */
			return d->active == 3 && s->broker[1 - b].log.end == s->broker[b].log.end ? (uint8_t)(1 << (1 - b)) : 0;
	if (d->active == (1 << ex_scope->brokers) - 1)
		return due == 0 && d->elr_enabled ? (uint8_t)(1 << d->last_leader) : due;
	return ex_scope->mixed || trusted > 0 || crashed >= 2 ? due : 0;
}

/* Fenced brokers stay down. */
static bool
has_recovered(const struct ex_state *s)
{
	const struct ex_metadata *d = &s->history[0];
	uint8_t isr = ex_isr_bits(d->isr);

	if (d->leader == EX_NOBODY)
		return (due_candidates(s) & d->active) == 0;
	const struct ex_broker *k = &s->broker[d->leader];
	int live = __builtin_popcount(d->active);
	if (k->unseen > 0)
		return false;
	for (uint8_t b = 0; b < EX_BROKERS; b++) {
		const struct ex_log *log = &s->broker[b].log;
		if (is_active(s, b) && (s->broker[b].details.health != 0 || d->lost >> b & 1))
			return false;
		if (is_active(s, b) && (log->end != k->log.end || (!(isr >> b & 1) && (isr & ~d->active) == 0)))
			return false;
	}
	bool waits_for_elr = d->elr_enabled && d->elr != 0 && live < d->min_isr;
	bool waits_for_isr = live < k->as_leader.min_isr;
	return k->log.high == k->log.end || waits_for_isr || waits_for_elr;
}

/* Tries an action, which may spoil the state if it is not possible. */
static void
attempt(struct ex_state *s, ex_step *action, uint8_t b, uint8_t variant)
{
	struct ex_state next = *s;

	if (action(&next, b, variant))
		*s = next;
}

static void
catch_up(struct ex_state *s)
{
	for (uint8_t b = 0; b < EX_BROKERS; b++)
		if (is_active(s, b)) {
			(void)ex_report_directory(s, b, 0);
			(void)ex_apply_metadata(s, b, 0);
			(void)ex_refill(s, b, 0);
			(void)ex_sync(s, b, 0);
		}
}

bool
ex_settle(struct ex_state *s)
{
	if (has_recovered(s))
		return false;
	if (s->history[0].leader == EX_NOBODY)
		catch_up(s);
	(void)ex_elect_waiting(s, 0, s->history[0].active); /* also beyond the scope's leader epochs */
	uint8_t leader = s->history[0].leader;
	if (leader == EX_NOBODY)
		return true;
	catch_up(s);
	(void)ex_lag(s, leader, 0);
	for (int i = 0; i < 2 * EX_BROKERS; i++)
		if (is_active(s, (uint8_t)(i / 2)))
			attempt(s, ex_follow, (uint8_t)(i / 2), EX_ALL_RECORDS);
	(void)ex_send_proposal(s, leader, 0);
	(void)ex_deliver_request(s, leader, 0);
	(void)ex_read_response(s, leader, 0);
	(void)ex_deliver_assignment(s, leader, 0);
	if (s->broker[leader].as_leader.timer && s->broker[leader].as_leader.phase != CORE_ISR_QUEUED)
		(void)ex_retry(s, leader, 0);
	memset(s->copy, 0, sizeof s->copy);
	ex_normalize(s);
	return true;
}
