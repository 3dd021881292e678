/* leader.c - carries out the decisions of src/tier/history/state.h, and checks their results. */
#include "tests/sim/history/model.h"

enum { STEPS_MAX = 16 };

static void
require(bool holds, const char *violation)
{
	hi_violation = hi_violation ?: holds ? NULL : violation;
}

static struct kp_tip
tip_of(const struct hi_log *l)
{
	return (struct kp_tip){ l->start < l->end ? l->epoch[l->end - 1] : -1, l->end, 0 };
}

bool
hi_has(const struct hi_log *l, const struct hi_log *g)
{
	return g->end <= l->start || (g->end <= l->end && l->epoch[g->end - 1] == g->epoch[g->end - 1]);
}

/* --- The catalog */

static struct st_branch
expand(const struct hi_branch *h)
{
	struct st_branch b = { .leader_epoch = h->leader_epoch, .log_start = h->log.start, .end = h->log.end,
		.continued_epoch = h->continued_epoch, .continued_end = h->continued_end,
		.restore = { h->restore_epoch, h->restore_last_epoch, h->restore_end, 0 } };

	for (int i = h->log.start; i < h->log.end; i++)
		st_branch_inherit(&b, (struct kp_epoch){ h->log.epoch[i], i, 0 });
	return b;
}

static void
record(struct hi_state *s, struct st_branch b, struct hi_log log)
{
	log.start = (int8_t)b.log_start;
	if (s->in_flight.leader_epoch == 0)
		s->in_flight = (struct hi_branch){ s->epoch, (int8_t)((s->led.lags ? s->former : s->branch).generation + 1),
			(int8_t)b.continued_epoch, (int8_t)b.continued_end, (int8_t)b.restore.leader_epoch,
			(int8_t)b.restore.last_epoch, (int8_t)b.restore.end, log };
}

static void
catch_up(struct hi_state *s)
{
	s->led.lags = false;
	s->former = (struct hi_branch){ 0 };
}

bool
hi_deliver(struct hi_state *s, int lost)
{
	struct hi_branch b = s->in_flight;

	s->in_flight = (struct hi_branch){ 0 };
	if (b.leader_epoch == 0 || lost || b.leader_epoch < s->fence)
		return b.leader_epoch > 0;
	s->fence = b.leader_epoch;
	if (b.leader_epoch == s->epoch)
		catch_up(s);
	if (b.generation <= s->branch.generation)
		return true;
	s->former = s->led.lags ? s->former : s->branch;
	s->branch = b;
	if (b.leader_epoch >= s->served_unclean_epoch)
		s->current = b.log;
	if (b.restore_epoch == b.leader_epoch) {
		require(!tier_state_serves((enum tier_state)s->led.state), "a restore is decided while a leader serves");
		s->restored = b.log;
		s->may_lose = true;
	}
	return true;
}

/* --- The facts */

static bool
belongs(const struct st_branch *b, const struct hi_log *g)
{
	return kp_history_contains(st_branch_history(b), (struct kp_tip){ g->epoch[g->end - 1], g->end, 0 });
}

/* Returns the segment to continue from. */
static struct hi_log
add_store(const struct hi_state *s, struct tier_facts *f)
{
	const struct hi_log *log = &s->replica[s->leader].log;
	struct hi_log best = { 0 };

	for (struct hi_log prefix = *log; prefix.end > prefix.start; prefix.end--)
		f->departs |= !belongs(f->branch, &prefix);
	for (const struct hi_log *g = s->segment; g < s->segment + s->segments; g++) {
		f->catalog_end = rk_max(f->catalog_end, g->end);
		if (tip_of(g).epoch >= s->epoch || !belongs(hi_bug == HI_NO_BRANCH ? NULL : f->branch, g))
			continue;
		f->departs |= !hi_has(log, g);
		if (g < s->segment + s->segments - s->uploading && kp_tip_precedes(tip_of(&best), tip_of(g)))
			best = *g;
	}
	f->stored = tip_of(&best);
	f->stored_start = f->branch != NULL ? f->branch->log_start : 0;
	if (log->start == log->end || !tier_lacks_restore(f))
		f->stored_start = rk_max(f->stored_start, log->start);
	return best;
}

static struct tier_facts
facts_of(const struct hi_state *s, const struct st_branch *b)
{
	const struct hi_replica *r = &s->replica[s->leader];
	struct tier_facts f = { .knowledge = (enum tier_knowledge)s->led.knowledge, .leader_epoch = s->epoch,
		.restore_epoch = hi_bug == HI_NO_RESTORE_EPOCH && s->restore_epoch < s->epoch ? 0 : s->restore_epoch,
		.unclean_epoch = s->unclean_epoch, .leads = true, .serving = tier_state_serves((enum tier_state)s->led.state),
		.served_unclean_epoch = hi_bug == HI_NO_SERVED_EPOCH ? 0 : s->served_unclean_epoch, .recovering = s->recovering,
		.alone = s->isr == 1 << s->leader, .start = r->log.start, .log = { -1, r->log.end },
		.partial = r->partial && hi_bug != HI_NO_PARTIAL,
		.branch = tier_branch_applies(b, s->epoch) ? b : NULL, .requested = s->led.request > 0 };

	if (f.knowledge >= TIER_OPENED)
		f.log = tip_of(&r->log);
	return f;
}

/* --- The work, and the invariants */

static void
recover(struct hi_state *s)
{
	s->served_unclean_epoch = s->unclean_epoch;
	s->recovering = false;
}

static void
begin_serving(struct hi_state *s)
{
	struct hi_replica *r = &s->replica[s->leader];

	require(s->may_lose || (r->log.end == s->committed.end && hi_has(&r->log, &s->committed)),
	    "the log changes without a loss, an unclean election or a restore");
	require(hi_has(&r->log, &s->restored), "an election undoes a restore");
	for (int i = 0; (r->partial || r->log.end == 0) && i < s->segments - s->uploading; i++)
		require(s->segment[i].end <= s->current.start || !hi_has(&s->current, &s->segment[i])
		    || !kp_tip_precedes(tip_of(&r->log), tip_of(&s->segment[i])) || !s->may_lose,
		    "a lost log does not continue from the store");
	r->partial = s->may_lose = false;
	s->committed = s->current = r->log;
	recover(s);
}

static void
rebuild(struct hi_state *s, const struct tier_facts *f, struct hi_log from)
{
	struct hi_replica *r = &s->replica[s->leader];

	if (from.end <= f->stored_start)
		from = (struct hi_log){ .end = (int8_t)f->stored_start };
	from.start = (int8_t)f->stored_start;
	r->log = from;
}

static void
work(struct hi_state *s, const struct tier_facts *f, struct hi_log from)
{
	struct hi_replica *r = &s->replica[s->leader];

	switch ((enum tier_state)s->led.state) {
	case TIER_SERVING:
	case TIER_BRANCHING:
		if (f->knowledge < TIER_LOADED)
			s->led.knowledge = TIER_LOADED;
		else if (s->led.state == TIER_BRANCHING)
			record(s, tier_next_branch(f, TIER_BRANCHING), r->log);
		else if (s->led.lags)
			catch_up(s);
		else
			s->current = r->log;
		break;
	case TIER_LEARNING:
		if (s->led.knowledge++ == TIER_LOADED) {
			s->fence = s->epoch;
			catch_up(s);
		}
		break;
	case TIER_RESTORING:
		from = s->segment[s->led.request - 1];
		record(s, tier_restored_branch(s->epoch, tip_of(&from), r->log.start), from);
		break;
	case TIER_CONTINUING:
		require(hi_has(&s->current, &from), "a log returns to a dropped history");
		record(s, tier_next_branch(f, TIER_CONTINUING), from);
		break;
	case TIER_RESTARTING:
		record(s, tier_next_branch(f, TIER_RESTARTING), r->log);
		break;
	case TIER_REBUILDING:
		require(from.end <= f->stored_start || hi_has(&s->current, &from), "a log is rebuilt from a dropped history");
		rebuild(s, f, from);
		break;
	case TIER_ANNOUNCING:
		recover(s);
		break;
	case TIER_UNDECIDED:
		require(s->may_lose && s->served_unclean_epoch > s->branch.leader_epoch, "the operator is asked without a reason");
		break;
	default:
		require(false, "the leader stops without a reason");
	}
}

static void
decide(struct hi_state *s, bool works, bool overdue)
{
	const struct st_branch b = expand(s->led.lags ? &s->former : &s->branch);
	struct tier_facts f = facts_of(s, &b);
	struct hi_log from = f.knowledge >= TIER_LOADED ? add_store(s, &f) : (struct hi_log){ 0 };

	f.overdue = overdue && s->elr && f.knowledge >= TIER_OPENED;
	enum tier_state state = tier_decide(&f);
	s->led.state = (int8_t)state;
	if (tier_state_serves(state) && !f.serving)
		begin_serving(s);
	if (works)
		work(s, &f, from);
	if (tier_state_serves(state)) { /* neither has a further effect */
		s->led.knowledge = (int8_t)rk_min(s->led.knowledge, TIER_LOADED);
		s->led.request = 0;
	}
}

bool
hi_step(struct hi_state *s, int overdue)
{
	decide(s, true, overdue);
	return true;
}

void
hi_lead(struct hi_state *s, int replica)
{
	s->leader = (int8_t)replica;
	s->epoch++;
	if (s->recovering && s->restore_epoch < s->epoch)
		s->unclean_epoch = s->epoch;
	s->led = (struct hi_leader){ .lags = s->former.generation != s->branch.generation };
	decide(s, false, false);
}

void
hi_check_progress(struct hi_state s)
{
	for (int i = 0; i < STEPS_MAX && s.led.state != TIER_SERVING; i++) {
		(void)hi_deliver(&s, false);
		decide(&s, true, false);
	}
	require(s.led.state == TIER_SERVING || (s.led.state == TIER_UNDECIDED && s.led.request == 0),
	    "the leader never serves");
}
