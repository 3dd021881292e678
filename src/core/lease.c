/* lease.c - evidence that a partition has no newer leader: see lease.h. */
#include "src/core/lease.h"
#include "base/logging/rare.h"
#include "src/core/replication/feed.h"
#include "src/core/replication/follow.h"
#include "src/core/inside.h"
#include "src/core/replication/replica.h"

enum { NOT_FETCHING = -1, LOG_EVERY_MS = 5000, SETS_PER_MS = 1000, AFTER_STALL_MS = 1000, POLL_MS = 50 };

struct survey {          /* of all replicated partitions that are led here */
	int64_t confirmed;   /* the latest round that all have confirmed, suspended ones aside */
	uint32_t sets, suspended;
	const struct core_partition *example; /* a suspended one */
	int32_t absent;      /* a candidate of the example that does not fetch */
};

/* A replica outside the ISR is elected only after this broker was fenced, which the lease excludes. */
static bool
is_candidate(const struct core_set *s, const struct core_follower *f)
{
	if (!core_of(s->partition)->lease.expired)
		return f->isr || f->proposed;
	return core_isr_electable(f) || core_conf(s->partition)->unclean_leader_election_enable;
}

/* The latest round in which the follower still followed this leader epoch, or NOT_FETCHING. */
static int64_t
follower_round(const struct core_set *s, int32_t replica, int64_t now_ms)
{
	const struct core_partition *p = s->partition;
	int64_t silent_ms = (int64_t)CORE_LEASE_SILENT_MS + core_of(p)->conf->replica_fetch_wait_max_ms;
	int64_t round = NOT_FETCHING;

	rk_list_each(&s->feeds, m) {
		const struct core_feed *f = rk_of(m, struct core_feed, in_set);
		const struct core_feed_session *x = f->session;
		if (x->replica == replica && x->established && f->leader_epoch == p->leader_epoch
		    && (now_ms - x->fetch_ms <= silent_ms || now_ms < core_of(p)->lease.patient_ms))
			round = rk_max(round, x->confirmed_round);
	}
	return round;
}

/* The latest round that every candidate has confirmed. NOT_FETCHING: *absent names a candidate. */
static int64_t
set_round(const struct core_set *s, int64_t now_ms, int32_t *absent)
{
	int64_t round = INT64_MAX;

	for (uint16_t i = 0; i < s->isr.count; i++) {
		if (!is_candidate(s, &s->isr.follower[i]))
			continue;
		round = rk_min(round, follower_round(s, s->isr.follower[i].id, now_ms));
		if (round == NOT_FETCHING) {
			*absent = s->isr.follower[i].id;
			break;
		}
	}
	return round;
}

static void
suspend(struct core_set *s)
{
	s->suspended_round = core_of(s->partition)->lease.round;
	core_lead_suspend(s->partition);
}

/* Suspends and resumes partitions. Waiters that are woken may append, but they add and remove no set. */
static struct survey
survey(struct core *c, int64_t now_ms)
{
	struct survey v = { .confirmed = c->lease.round };

	rk_assert(c->lease.expired && !c->stopping);
	rk_list_each(&c->sets, m) {
		struct core_set *s = rk_of(m, struct core_set, link);
		int32_t absent = -1;
		int64_t round = set_round(s, now_ms, &absent);
		if (!s->suspended && round == NOT_FETCHING) {
			RK_RARE("lease: a partition is suspended because a candidate does not fetch");
			suspend(s);
		} else if (s->suspended && round > s->suspended_round) {
			RK_RARE("lease: a partition resumes because its candidates fetch again");
			core_lead_resume(s->partition);
		}
		v.sets++;
		v.suspended += s->suspended;
		if (!s->suspended) {
			v.confirmed = rk_min(v.confirmed, round);
		} else if (absent >= 0) {
			v.example = s->partition;
			v.absent = absent;
		}
	}
	rk_assert(v.confirmed >= 0);
	c->lease.suspended = v.suspended;
	return v;
}

static void
log_changes(struct core *c, const struct survey *v, int64_t now_ms)
{
	struct core_lease *l = &c->lease;

	if (v->suspended == l->logged || now_ms - l->logged_ms < LOG_EVERY_MS || (v->suspended > 0 && v->example == NULL))
		return;
	l->logged = v->suspended;
	l->logged_ms = now_ms;
	if (v->suspended == 0) {
		rk_say(RK_INFO, "No partition is suspended any more. The controllers are still unreachable.");
		return;
	}
	rk_say(RK_WARN, "Suspended %" PRIu32 " of the %" PRIu32 " partitions that this broker leads, because they may have a "
	    "new leader. For example, broker %" PRId32 " does not fetch %s-%" PRId32 ". They reject writes and serve only "
	    "committed records until their followers fetch again or a controller is reachable.", v->suspended, c->leaders,
	    v->absent, v->example->topic->name.at, v->example->index);
}

static void
release_reads(struct core_lease *l, int64_t confirmed)
{
	while (!rk_list_empty(&l->reads)) {
		struct core_wait *w = rk_of(l->reads.next, struct core_wait, link);
		if (w->need > confirmed)
			break;
		rk_list_del(&w->link);
		w->wake(w, RK_OK);
	}
}

static void
tick_by(struct core *c, int64_t at_ms)
{
	if (at_ms < c->lease.timer.at_ms && !c->stopping)
		rk_timer_set(c->timers, &c->lease.timer, at_ms);
}

static void
begin_round(struct core *c, int64_t now_ms)
{
	c->lease.round++;
	c->lease.round_ms = now_ms;
	core_feed_sessions_wake_all(c);
}

static void
tick(struct rk_timer *t, int64_t now_ms)
{
	struct core *c = rk_of(t, struct core, lease.timer);
	struct core_lease *l = &c->lease;

	rk_assert(c->magic == CORE_MAGIC);
	if (c->stopping) /* reads that still wait end with their connections */
		return;
	if (!l->expired) {
		if (!rk_list_empty(&l->reads))
			RK_RARE("lease: a renewal releases held requests");
		release_reads(l, INT64_MAX);
		return;
	}
	struct survey v = survey(c, now_ms);
	log_changes(c, &v, now_ms);
	release_reads(l, v.confirmed);

	/* Reads that arrive during a round share the next one. A survey visits every set, so with many sets the rounds
	 * are further apart. */
	bool wanted = !rk_list_empty(&l->reads) && v.confirmed == l->round;
	int64_t next_ms = l->round_ms + (wanted ? 1 + v.sets / SETS_PER_MS : CORE_LEASE_ROUND_MS);
	if (now_ms < next_ms) {
		tick_by(c, next_ms);
		return;
	}
	begin_round(c, now_ms);
	tick_by(c, rk_list_empty(&l->reads) ? now_ms + CORE_LEASE_ROUND_MS : now_ms + 1); /* there may be no candidate */
}

void
core_lease_set_expired(struct core *c, bool expired)
{
	struct core_lease *l = &c->lease;
	int64_t now_ms = rk_now(c->env);

	rk_assert(c->magic == CORE_MAGIC);
	if (l->expired == expired || c->stopping)
		return;
	l->expired = expired;
	l->suspended = l->logged = 0;
	l->logged_ms = now_ms - LOG_EVERY_MS;
	tick_by(c, now_ms);
	if (expired) {
		(void)survey(c, now_ms);
		return;
	}
	rk_list_each(&c->sets, m)
		if (rk_of(m, struct core_set, link)->suspended) {
			RK_RARE("lease: a renewal resumes a suspended partition");
			core_lead_resume(rk_of(m, struct core_set, link)->partition);
		}
}

void
core_lease_after_stall(struct core *c)
{
	c->lease.patient_ms = rk_now(c->env) + AFTER_STALL_MS;
}

bool
core_lease_expired(const struct core *c)
{
	return c->lease.expired;
}

bool
core_lease_serves(struct core *c)
{
	if (c->leaders > 0)
		return c->lease.suspended < c->leaders;
	for (struct core_source *s = core_sources_walk(c, NULL); s != NULL; s = core_sources_walk(c, s))
		if (s->count > 0 && !s->whole)
			return true;
	return false;
}

void
core_lease_wait(struct core *c, struct core_wait *w)
{
	struct core_lease *l = &c->lease;

	rk_assert(l->expired && w->wake != NULL);
	if (rk_list_empty(&l->reads))
		tick_by(c, rk_now(c->env));
	w->need = l->round + 1;
	rk_list_add(&l->reads, &w->link);
}

bool
core_lease_suspended(const struct core_partition *p)
{
	return p->set != NULL && p->set->suspended;
}

bool
core_lease_needs_commit(const struct core_partition *p)
{
	if (!core_of(p)->lease.expired || p->set == NULL)
		return false;
	for (uint16_t i = 0; i < p->set->isr.count; i++)
		if (is_candidate(p->set, &p->set->isr.follower[i]))
			return true;
	return false;
}

bool
core_lease_may_fetch(struct core_partition *p, int32_t client_epoch, bool from_follower, int64_t offset,
    bool read_committed)
{
	const struct core *c = core_of(p);
	struct st_log *log;

	if (!c->lease.expired || c->cut_off || !(p->leads || from_follower))
		return false;
	if ((client_epoch != -1 && client_epoch != p->leader_epoch) || core_open(p, &log) != RK_OK)
		return false;
	RK_RARE("lease: a fetch is checked against the committed range");
	return offset >= core_start(p) && offset < (read_committed ? core_stable(p) : p->high);
}

/* --- confirmations of one partition */

static void
confirm_by(struct core *c, int64_t at_ms)
{
	if (at_ms < c->lease.confirm_timer.at_ms && !c->stopping)
		rk_timer_set(c->timers, &c->lease.confirm_timer, at_ms);
}

bool
core_lease_confirmed(const struct core_partition *p, int64_t round)
{
	int32_t absent;

	return p->leads && (p->set == NULL || set_round(p->set, rk_now(core_of(p)->env), &absent) >= round);
}

void
core_lease_drop_silent(struct core_partition *p)
{
	struct core *c = core_of(p);
	struct core_set *s = p->set;
	int64_t now_ms = rk_now(c->env);

	for (uint16_t i = 0; s != NULL && i < s->isr.count; i++) {
		struct core_follower *f = &s->isr.follower[i];
		if (!f->isr || follower_round(s, f->id, now_ms) != NOT_FETCHING)
			continue;
		rk_say_limited(&c->lease.unconfirmed_lines, now_ms, RK_WARN, "%s-%" PRId32 ": requesting to remove broker %" PRId32
		    " from the ISR, because it does not fetch and has not confirmed this leader within %d s. Clients retry the "
		    "requests that waited for it. Check that broker's connection to this one.", p->topic->name.at, p->index, f->id,
		    CORE_LEASE_CONFIRM_MS / 1000);
		core_set_step(s, &(struct core_isr_event){ .kind = CORE_ISR_SILENT, .follower = f });
	}
}

static bool
is_decided(struct core *c, struct core_confirmation *w, int64_t now_ms)
{
	struct core_partition *p = core_partition(core_topic_of(c, w->topic), w->index);

	w->confirmed = NULL;
	if (p == NULL || core_check_leader(p, w->leader_epoch) != RK_OK)
		return true;
	if (core_lease_confirmed(p, w->wait.need)) {
		w->confirmed = p;
		return true;
	}
	if (now_ms >= w->until_ms)
		core_lease_drop_silent(p);
	return now_ms >= w->until_ms;
}

/* A follower's fetch sets the timer. Changes of the leader or the ISR are rare, and are found by polling. */
static void
confirm_tick(struct rk_timer *t, int64_t now_ms)
{
	struct core *c = rk_of(t, struct core, lease.confirm_timer);
	struct core_lease *l = &c->lease;
	struct rk_list decided;

	if (c->stopping)
		return;
	if (l->wanted_round > l->round)
		begin_round(c, now_ms);
	rk_list_init(&decided);
	rk_list_each_safe(&l->confirmations, m, next)
		if (is_decided(c, rk_of(m, struct core_confirmation, wait.link), now_ms)) {
			rk_list_del(m);
			rk_list_add(&decided, m);
		}
	if (!rk_list_empty(&l->confirmations))
		confirm_by(c, now_ms + POLL_MS);
	while (!rk_list_empty(&decided)) { /* a waiter may cancel others */
		struct core_confirmation *w = rk_of(decided.next, struct core_confirmation, wait.link);
		rk_list_del(&w->wait.link);
		w->wait.wake(&w->wait, w->confirmed != NULL ? RK_OK : RK_NOT_LEADER_OR_FOLLOWER);
	}
}

/* Requests of the same millisecond share a round. */
int64_t
core_lease_request_round(struct core *c)
{
	c->lease.wanted_round = c->lease.round + 1;
	confirm_by(c, rk_max(rk_now(c->env), c->lease.round_ms + 1));
	return c->lease.wanted_round;
}

bool
core_lease_confirm(struct core_partition *p, struct core_confirmation *w)
{
	struct core *c = core_of(p);

	rk_assert(p->leads && w->wait.wake != NULL);
	if (core_lease_confirmed(p, INT64_MAX))
		return false;
	w->wait.need = core_lease_request_round(c);
	w->topic = p->topic->id;
	w->index = p->index;
	w->leader_epoch = p->leader_epoch;
	w->until_ms = rk_now(c->env) + CORE_LEASE_CONFIRM_MS;
	rk_list_add(&c->lease.confirmations, &w->wait.link);
	return true;
}

/* --- followers' fetch sessions */

void
core_lease_fetched(struct core_feed_session *s)
{
	struct core *c = s->core;

	rk_assert(s->confirmed_round <= s->responded_round && s->responded_round <= c->lease.round);
	if (s->confirmed_round < s->responded_round && !rk_list_empty(&c->lease.reads))
		tick_by(c, rk_now(c->env));
	if (s->confirmed_round < s->responded_round && !rk_list_empty(&c->lease.confirmations))
		confirm_by(c, rk_now(c->env));
	s->confirmed_round = s->responded_round;
	s->established = true;
}

void
core_lease_responded(struct core_feed_session *s)
{
	s->responded_round = s->core->lease.round;
}

bool
core_lease_urgent(const struct core_feed_session *s)
{
	return s->id > 0 && s->responded_round < s->core->lease.round;
}

void
core_lease_on_record(struct core_partition *p, bool new_epoch)
{
	if (p->set != NULL && new_epoch && !p->set->suspended && core_lease_needs_commit(p)) {
		RK_RARE("lease: a new leader starts suspended");
		suspend(p->set);
	}
}

void
core_lease_init(struct core *c)
{
	rk_list_init(&c->lease.reads);
	rk_list_init(&c->lease.confirmations);
	c->lease.confirm_timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = confirm_tick };
	c->lease.timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = tick };
}

void
core_lease_free(struct core *c)
{
	rk_timer_stop(c->timers, &c->lease.timer);
	rk_timer_stop(c->timers, &c->lease.confirm_timer);
}
