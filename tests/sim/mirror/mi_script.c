/* mi_script.c - the course of one run: start, copy, stop, fail back, stop again, verify. See mirror.h.
 *
 * The script blocks while the simulation runs. Each phase injects faults for a few seconds. A step that is not complete
 * by then continues without faults, and must complete within PATIENCE. */
#include "protocol/gen/sync_mirror.h"
#include "protocol/mirror.h"
#include "tests/sim/cluster/cl_ambush.h"
#include "tests/sim/mirror/mirror.h"

enum { PATIENCE = 90 * SECOND };

bool
mi_step(int64_t until_us)
{
	if (mi_failed() || !sim_run(mi.sim, until_us))
		return false;
	cl_after_event(mi.site[0].cl);
	cl_after_event(mi.site[1].cl);
	return true;
}

void
mi_sleep(int64_t us)
{
	for (int64_t until_us = mi.sim->now_us + us; mi_step(until_us);)
		continue;
}

bool
mi_waiting(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(mi.why, sizeof mi.why, fmt, ap);
	va_end(ap);
	return false;
}

bool
mi_retry(void)
{
	if (mi.sim->now_us > mi.faults_until_us + PATIENCE)
		cl_fail(mi.site[0].cl, "no progress without faults: %s", mi.why);
	mi_sleep(50 * MS + sim_below(mi.sim, 400 * MS));
	for (struct mi_site *s = mi.site; s < mi.site + MI_SITES; s++)
		if (s->mirrors || s->stopping)
			mi_monitor(s);
	mi_acls_step();
	mi_check_deleted();
	return !mi_failed();
}

/* Faults continue a little longer, into the next step. */
static void
run_with_faults(int64_t at_most_us)
{
	int64_t us = sim_below(mi.sim, at_most_us), until_us = mi.sim->now_us + us;

	mi_faults_for(us + sim_below(mi.sim, 2 * SECOND));
	mi_await(mi.sim->now_us >= until_us);
}

/* --- conditions */

static bool
all_confirmed(struct mi_site *s)
{
	for (uint32_t t = 0; t < mi.plan.topics; t++)
		if (mi_is_mirrored(t) && !s->confirmed[t])
			return mi_waiting("%s%s does not become a mirror topic", s->cl->label, s->cl->topic[t].name);
	return true;
}

/* The mirror has the source's log up to that offset, and nothing else. */
static bool
has_copied(const struct mi_log *l, int64_t offset)
{
	if (!mi_is_mirrored(l->topic))
		return true;
	bool diverged = l->count > 0 && !mi_has(l->peer, l->path[l->count - 1]);
	/* The path keeps its old branch until the first copy after a permitted restart. */
	bool restarted = diverged && l->may_skip && mi_end(l) <= l->start && l->start <= l->part->deleted;
	if (diverged && !restarted)
		return mi_waiting("%s has records below %" PRId64 " that the source lacks", l->name, mi_end(l));
	for (uint32_t i = restarted ? 0 : l->count; i < l->peer->count && l->peer->path[i]->end <= offset; i++)
		if (!mi_compactable(l->peer->path[i]) && !(restarted && l->peer->path[i]->end <= l->start))
			return mi_waiting("%s has copied %" PRId64 " of %" PRId64 " offsets", l->name, mi_end(l), mi_end(l->peer));
	return true;
}

static bool
reached_goals(struct mi_site *s)
{
	mi_each_log(l, s)
		if (!has_copied(l, l->goal))
			return false;
	return true;
}

static void
catch_up(struct mi_site *s)
{
	mi_each_log(l, s)
		l->goal = mi_end(l->peer);
	mi_await(mi_match_partitions(s->peer) && reached_goals(s) && mi_acls_synced(s));
}

static bool
all_stopped(struct mi_site *s)
{
	mi_each_log(l, s)
		if (mi_is_mirrored(l->topic) && l->part->index < l->part->topic->parts && !l->reported_stopped)
			return mi_waiting("%s is not reported as STOPPED", l->name);
	return true;
}

static bool
settled(struct mi_site *s)
{
	mi_each_log(l, s) {
		const struct mi_batch *open = mi_first_open(l);
		if (s->mirrors && !has_copied(l, INT64_MAX))
			return false;
		if (open != NULL)
			return mi_waiting("%s: the transaction at offset %" PRId64 " stays open", l->name, open->base);
	}
	if (s->cl->damage.hash == s->dropped_damage) /* the final pass shows that no replica has it */
		s->cl->damage.node = NULL;
	return mi_producers_idle(s) && cl_damage_repaired(s->cl, mi.why) && cl_settled(s->cl, mi.why);
}

/* --- phases */

static void
start_clients(struct mi_site *a, struct mi_site *b)
{
	mi_sleep(SECOND);
	for (uint32_t t = 0; t < mi.plan.topics - mi.plan.late_topic; t++)
		mi_await(mi_create_topic(a, t));
	if (mi.plan.adopts)
		mi_await(mi_create_topic(b, 0));
	for (struct mi_site *s = mi.site; s < mi.site + MI_SITES; s++) {
		mi_producers_start(s);
		mi_consumer_start(s);
		mi_group_start(s);
	}
	a->active = true;
	mi_faults_start();
	mi_await(mi_producers_ready(a) && mi_producers_ready(b));
	if (mi.plan.fuzzes) {
		mi_await(mi_create_mirror(b, MI_FUZZED_MIRROR));
		mi_await(mi_alter(b, MI_FUZZED_MIRROR, KP_MIRROR_START, "[tuv]"));
	}
}

static void
begin_mirroring(struct mi_site *s)
{
	mi_await(mi_create_mirror(s, MI_MIRROR));
	s->mirrors = true;
	s->era++;
	mi_each_log(l, s) {
		l->may_truncate = mi.plan.follows_unclean;
		l->may_skip |= mi.plan.follows_start && !l->keeps_history;
	}
}

static void
start(struct mi_site *s)
{
	if (mi_percent(50))
		run_with_faults(3 * SECOND);
	begin_mirroring(s);
	if (mi.plan.races)
		mi.race_us = mi.sim->now_us + sim_below(mi.sim, cl_one_of(s->cl, 5 * MS, 20 * MS, 100 * MS));
	mi_await(mi_alter(s, MI_MIRROR, KP_MIRROR_START, MI_PATTERN));
	if (mi.plan.churn)
		mi_await(mi_alter(s, MI_MIRROR, KP_MIRROR_START, "x[0-4]"));
	if (mi_percent(70))
		(void)mi_sync(s, KP_SYNC_RUN, KP_VERDICT_MIRRORED);
	run_with_faults(3 * SECOND);
	if (mi.plan.late_topic)
		mi_await(mi_create_topic(s->peer, mi.plan.topics - 1));
	mi_await(mi_match_partitions(s->peer) && all_confirmed(s));
	mi.covered[MI_NEW_TOPIC] += mi.plan.late_topic;
	mi.covered[mi.not_adopted ? MI_NOT_ADOPTED : MI_ADOPTED] += mi.plan.adopts;
}

/* The operator asks for a cut-over while the applications still write. Only a mirror that has everything that was
 * committed before the request may agree. */
static void
try_early_cut_over(struct mi_site *s)
{
	mi_faults_for(2 * SECOND);
	mi_each_log(l, s)
		l->goal = mi_end(l->peer);
	if (mi_percent(30))
		cl_ambush_kill(&s->peer->cl->node[cl_some_broker(s->peer->cl)], 10 * MS);
	if (!mi_sync(s, KP_SYNC_CUTOVER, KP_VERDICT_CAUGHT_UP))
		return;
	mi_each_log(l, s)
		if (l->part->index < (int32_t)s->cl->plan.parts && !has_copied(l, l->goal))
			mi_fail(l, "reported as caught up, but %s", mi.why);
}

/* A pause may last through an unclean election, and into an emergency stop. */
static void
copy(struct mi_site *s)
{
	if (mi_percent(30))
		(void)mi_retune(s);
	for (int64_t n = s->index == 1 && mi_percent(50) ? 4 : 0; n > 0 && mi_retry(); n--)
		try_early_cut_over(s);
	if (mi.plan.pauses) {
		mi.resume = false;
		mi.covered[MI_PAUSE] += mi_alter(s, MI_MIRROR, KP_MIRROR_PAUSE, MI_PATTERN);
		run_with_faults(4 * SECOND);
		mi.resume = mi_percent(80);
	}
	if (mi.plan.unclean && s->index == 1)
		mi_unclean_election(s->peer);
	run_with_faults(5 * SECOND);
	if (mi_percent(30)) {
		mi.resume = true;
		catch_up(s);
	}
}

static void
cut_over(struct mi_site *s)
{
	s->peer->active = false;
	mi.resume = true;
	s->peer->freezing = mi.plan.freezes;
	mi_await((mi.plan.freezes || mi_producers_idle(s->peer)) && !s->peer->committing);
	mi_each_log(l, s) { /* a marker without records may still follow */
		uint32_t i = l->peer->count;
		while (i > 0 && l->peer->path[i - 1]->write == NULL)
			i--;
		l->goal = i > 0 ? l->peer->path[i - 1]->end : 0;
	}
	mi_await(mi_match_partitions(s->peer) && mi_sync(s, KP_SYNC_CUTOVER, KP_VERDICT_CAUGHT_UP));
	s->peer->frozen = s->peer->freezing;
	s->peer->freezing = false;
	mi.covered[MI_READ_ONLY] += s->peer->frozen;
	mi_each_log(l, s)
		if (!has_copied(l, l->goal))
			mi_fail(l, "reported as caught up, but %s", mi.why);
		else if (mi_is_mirrored(l->topic) && mi_first_open(l) != NULL && mi_first_open(l)->base < l->goal)
			mi_fail(l, "reported as caught up with an open transaction");
}

static bool
request_stop(struct mi_site *s)
{
	if (mi_percent(50)) {
		struct cl_node *victim = &s->cl->node[sim_below(mi.sim, s->cl->nodes)];
		mi_crash_soon(victim, 15 * MS);
	}
	return mi_alter(s, MI_MIRROR, KP_MIRROR_STOP, MI_PATTERN);
}

/* The coordinator loses the controllers before the stop, and is then asked to plan its undoing. */
static void
stop_unnoticed(struct mi_site *s, int32_t coordinator)
{
	struct kp_sync_mirror_req q = { .mirror = rk_lit(MI_MIRROR), .mode = KP_SYNC_PLAN, .undo_stop = true,
		.timeout_ms = 5000 };
	uint32_t first = 2u << s->cl->place;

	cl_cut_places(s->cl, first << coordinator, (first << s->cl->plan.controllers) - first, true);
	mi_await(request_stop(s));
	const struct kp_sync_mirror_res *r = mi_call(s, coordinator, KP_SYNC_MIRROR, &q);
	for (int32_t i = 0; r != NULL && r->source_cluster_id.len >= 0 && i < r->topics.len; i++)
		if (r->topics.at[i].verdict == KP_VERDICT_MIRRORED && rk_uuid_eq(r->topics.at[i].topic_id, s->cl->topic[0].id))
			cl_fail(s->cl, "node %d reports that a stop is undone, but nobody has asked for that", coordinator + 1);
}

/* After an emergency stop the applications at the source may keep writing, which a fail-back must drop. */
static void
stop(struct mi_site *s, bool false_alarm)
{
	struct cl *source = s->peer->cl;
	bool planned = !false_alarm && mi_percent(45);
	bool source_lost = !planned && mi_percent(50);

	planned = planned && !mi.plan.starts_late;
	if (planned)
		cut_over(s);
	for (uint32_t i = 0; i < source->nodes && source_lost; i++)
		mi_take_down(&source->node[i], INT64_MAX);
	mi_faults_for(sim_below(mi.sim, 3 * SECOND));
	mi.stop_crashes = mi.plan.stop_crashes ? 1 + (uint32_t)sim_below(mi.sim, 3) : 0;
	s->mirrors = s->frozen = s->accepts_loss = s->needs_consent = false;
	s->stopping = true;
	s->era++;
	for (uint32_t i = 0; i < MI_PRODUCERS; i++)
		s->producer[i].acked = 0;
	if (false_alarm && s->mirror_coordinator >= 0 && mi_percent(30))
		stop_unnoticed(s, s->mirror_coordinator);
	else
		mi_await(request_stop(s));
	mi_each_log(l, s)
		l->reported_stopped = false;
	mi_await(all_stopped(s));
	s->stopping = false;
	s->active = true;
	mi_group_move(s, planned);
	for (uint32_t i = 0; i < source->nodes; i++)
		source->node[i].down_until_us = 0;
	mi.covered[planned ? MI_PLANNED_STOP : MI_EMERGENCY_STOP]++;
	mi.covered[MI_SOURCE_LOST] += source_lost;
	run_with_faults(4 * SECOND);
	s->peer->active &= false_alarm || mi_percent(40);
}

static void
fail_back(struct mi_site *s)
{
	if (mi.plan.unequal)
		mi_shorten_retention(s->peer);
	begin_mirroring(s);
	mi_each_log(l, s) {
		l->may_truncate = mi_is_mirrored(l->topic);
		l->mirror_epoch = kp_history_boundary(0);
	}
	mi_follow_peer(s);
	mi_await(all_confirmed(s));
	s->active = false;
	mi.covered[MI_FAIL_BACK]++;
}

static void
verify(struct mi_site *a, struct mi_site *b)
{
	mi.faults_until_us = mi.sim->now_us;
	mi.resume = true;
	mi_await(!mi.faults && (!a->active || mi_producers_wrote(a)) && (!b->active || mi_producers_wrote(b)));
	a->active = b->active = false;
	mi_await((!a->mirrors || mi_match_partitions(b)) && settled(a) && settled(b));
	if (a->cl->failure[0] == 0 && b->cl->failure[0] == 0) {
		cl_verify_topics(a->cl);
		cl_verify_topics(b->cl);
	}
	mi.verifying = true;
	mi_await(mi_replicas_verified(a) && mi_replicas_verified(b) && mi_offsets_settled(a) && mi_offsets_settled(b));
	for (struct mi_site *s = mi.site; s < mi.site + MI_SITES; s++)
		mi_each_log(l, s)
			mi_verify_transactions(l);
}

void
mi_play(struct cl *first)
{
	struct mi_site *a = &mi.site[0], *b = &mi.site[1];

	mi_set_up(first);
	start_clients(a, b);
	start(b);
	copy(b);
	if (mi.plan.false_alarm) {
		stop(b, true);
		mi_undo_stop(b);
		catch_up(b);
		mi_await(cl_settled(b->cl, mi.why));
		copy(b);
	}
	if (mi.plan.expires) {
		mi_expiry(b);
		mi_outdated(b);
	}
	if (mi_percent(15))
		mi_delete_stopped_topic(b);
	if (mi.plan.stops > 0)
		stop(b, false);
	if (mi.plan.fails_back) {
		fail_back(a);
		copy(a);
	}
	if (mi.plan.stops > 1)
		stop(a, false);
	verify(a, b);
	first->lives += b->cl->lives;
}
