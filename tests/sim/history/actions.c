/* actions.c - what clients, followers, the controller, the operator and faults do. */
#include "tests/sim/history/model.h"

static struct hi_log *
leader_log(struct hi_state *s)
{
	return &s->replica[s->leader].log;
}

static bool
serves(const struct hi_state *s)
{
	return tier_state_serves((enum tier_state)s->led.state);
}

static bool
in_isr(const struct hi_state *s, int replica)
{
	return (s->isr >> replica & 1) != 0;
}

/* --- Followers and clients */

static bool
follow(struct hi_state *s, int replica)
{
	s->replica[replica] = (struct hi_replica){ .log = *leader_log(s) };
	s->isr |= (int8_t)(1 << replica);
	return serves(s) && replica != s->leader;
}

static bool
lag(struct hi_state *s, int replica)
{
	s->isr &= (int8_t)~(1 << replica);
	return replica != s->leader;
}

/* A follower of an earlier release empties its log on the way to a restored one, and stays in the ISR. */
static bool
empty(struct hi_state *s, int replica)
{
	struct hi_log *l = &s->replica[replica].log;
	bool differs = l->start < l->end && !hi_has(leader_log(s), l);

	*l = (struct hi_log){ .start = l->start, .end = l->start };
	return serves(s) && differs && in_isr(s, replica);
}

static void
commit(struct hi_state *s)
{
	s->committed = *leader_log(s);
	for (int i = 0; i < HI_REPLICAS; i++)
		if (in_isr(s, i))
			(void)follow(s, i);
}

static bool
append(struct hi_state *s, int unused)
{
	struct hi_log *l = leader_log(s);

	(void)unused;
	if (!serves(s) || l->end == hi_scope.records || s->appends++ == hi_scope.appends)
		return false;
	l->epoch[l->end++] = s->epoch;
	commit(s);
	return true;
}

static bool
delete_all(struct hi_state *s, int unused)
{
	struct hi_log *l = leader_log(s);

	(void)unused;
	if (s->led.state != TIER_SERVING || l->start == l->end || s->faults++ == hi_scope.faults)
		return false;
	*l = (struct hi_log){ .start = l->end, .end = l->end };
	commit(s);
	return true;
}

/* --- The store */

static bool
begin_upload(struct hi_state *s, int unused)
{
	const struct hi_log *l = leader_log(s);
	struct hi_log g = { .end = l->start };

	if (s->led.state != TIER_SERVING || s->led.knowledge < TIER_LOADED || s->led.lags || s->uploading
	    || s->segments == HI_SEGMENTS)
		return false;
	(void)hi_step(s, unused);
	for (int i = 0; i < s->segments; i++)
		if (hi_has(l, &s->segment[i]))
			g.end = (int8_t)rk_max(g.end, s->segment[i].end);
	if (s->led.state != TIER_SERVING || g.end++ == l->end)
		return false;
	memcpy(g.epoch, l->epoch, (size_t)g.end);
	g.start = l->start;
	s->segment[s->segments++] = g;
	s->uploading = true;
	s->fence = s->epoch;
	return true;
}

/* Its leader may have been replaced since. */
static bool
finish_upload(struct hi_state *s, int unused)
{
	(void)unused;
	s->uploading = false;
	return true;
}

/* --- Elections and losses. Every new epoch is also a crash: the leader keeps nothing in memory. */

static bool
elect(struct hi_state *s, int replica)
{
	if (s->epoch == hi_scope.epochs || (!in_isr(s, replica) && s->faults++ == hi_scope.faults))
		return false;
	if (!in_isr(s, replica)) {
		s->isr = (int8_t)(1 << replica);
		s->recovering = s->may_lose = true;
	}
	hi_lead(s, replica);
	return true;
}

/* The last replica in the ISR loses its folder, or its files, or keeps only the first record in the copy of a move. */
static bool
lose(struct hi_state *s, int kind)
{
	enum { FOLDER, FILES, MOVE };
	struct hi_replica *r = &s->replica[s->leader];
	const struct hi_log old = r->log;
	int8_t start = kind == FOLDER ? 0 : old.start;

	if (s->epoch == hi_scope.epochs || s->faults++ == hi_scope.faults || (kind == MOVE && old.end - old.start < 2))
		return false;
	*r = (struct hi_replica){ .log = { .start = start, .end = start }, .partial = kind == MOVE };
	if (kind == MOVE)
		r->log.epoch[r->log.end++] = old.epoch[start];
	s->isr = (int8_t)(1 << s->leader);
	s->recovering |= s->elr;
	s->may_lose = true;
	hi_lead(s, s->leader);
	return true;
}

/* --- --restore --partition */

static bool
is_abandoned(struct hi_state *s, int i)
{
	const struct hi_log *g = &s->segment[i];

	return i < s->segments - s->uploading && g->start <= leader_log(s)->start && !hi_has(leader_log(s), g);
}

static bool
announce(struct hi_state *s, int segment)
{
	if (s->epoch == hi_scope.epochs || !is_abandoned(s, segment))
		return false;
	s->restore_epoch = (int8_t)(s->epoch + 1);
	hi_lead(s, s->leader);
	return true;
}

static bool
request(struct hi_state *s, int segment)
{
	const struct hi_log *l = leader_log(s);

	if (s->restore_epoch != s->epoch || s->fence != s->epoch || s->led.request > 0 || s->branch.restore_epoch == s->epoch
	    || !is_abandoned(s, segment) || (l->start < l->end && l->epoch[l->end - 1] == s->epoch))
		return false;
	s->led.request = (int8_t)(segment + 1);
	return hi_step(s, 0);
}

const struct hi_action hi_actions[] = {
	{ "the leader's task runs, after a long wait (1)", hi_step, 2 },
	{ "a branch is recorded (0) or lost (1)", hi_deliver, 2 },
	{ "a record is appended", append, 1 },
	{ "all records are deleted", delete_all, 1 },
	{ "a replica catches up", follow, HI_REPLICAS },
	{ "a replica leaves the ISR", lag, HI_REPLICAS },
	{ "a replica empties its log", empty, HI_REPLICAS },
	{ "an upload begins", begin_upload, 1 },
	{ "the upload finishes", finish_upload, 1 },
	{ "a replica is elected", elect, HI_REPLICAS },
	{ "the log is lost: folder (0), files (1), during a move (2)", lose, 3 },
	{ "a restore is announced", announce, HI_SEGMENTS },
	{ "a segment is requested", request, HI_SEGMENTS },
	{ NULL, NULL, 0 },
};
