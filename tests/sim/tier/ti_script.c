/* ti_script.c - the course of one run: enable tiering, inject faults, converge, read everything, delete the topics. */
#include "src/core/inside.h"
#include "src/node/inside.h"
#include "src/tier/inside.h"
#include "tests/sim/cluster/cl_ambush.h"
#include "tests/sim/tier/ti_owner.h"

enum { PATIENCE = 90 * SECOND, POLL = 173 * MS };

/* False: the seed has failed. */
static bool
run_for(int64_t us)
{
	for (int64_t until_us = ti.cl->sim->now_us + us; ti.cl->failure[0] == 0 && sim_run(ti.cl->sim, until_us);) {
		cl_after_event(ti.cl);
		ti_clones_after_event();
	}
	return ti.cl->failure[0] == 0;
}

static bool
await(bool (*condition)(void))
{
	for (int64_t waited_us = 0; run_for(POLL) && !condition(); waited_us += POLL)
		if (waited_us > PATIENCE)
			cl_fail(ti.cl, "no progress without faults: %s", ti.why);
	return ti.cl->failure[0] == 0;
}

bool
ti_run_for(int64_t us)
{
	return run_for(us);
}

bool
ti_await(bool (*condition)(void))
{
	return await(condition);
}

/* --- conditions. Some repeat the request that brings them about. */

static bool
topics_tiered(void)
{
	for (uint32_t t = 0; t < ti.cl->plan.topics; t++)
		if (!ti.topic[t].tiered) {
			if (ti.cl->topic[t].made)
				ti_enable(t, ti.cl->plan.share.workers > 0);
			return ti_waiting("t%u does not become tiered", t);
		}
	return cl_share_prepared(ti.cl) || ti_waiting("the share group cannot be configured");
}

static bool
has_final_config(const struct conf_topic *c)
{
	return c->remote_storage_enable && c->local_retention_bytes == 1
	    && (c->retention_ms < 0 || c->retention_ms > ti.plan.retention_ms);
}

static bool
is_offloaded(struct ti_log *l)
{
	struct core_partition *p = ti_replica(l, l->leader);
	struct tier_status s;

	if (p != NULL && !has_final_config(p->topic->conf))
		ti_enable(l->topic, true);
	if (p == NULL || !p->leads || !has_final_config(p->topic->conf) || !tier_status(p, &s))
		return ti_waiting("%s has no leader with the final config", l->name);
	if (!s.loaded)
		return ti_waiting("%s: leader %d has not loaded the remote metadata", l->name, l->leader);
	/* A broker that overrides the cleaner's buffer accepts an invalid default, and the others then refuse every change. */
	if (core_settings(core_of(p))->remote_log_manager_copy_max_bytes_per_second < INT64_MAX)
		ti_alter("", "remote.log.manager.copy.max.bytes.per.second= log.cleaner.dedupe.buffer.size=");
	if (p->move != NULL) /* local segments stay until it ends */
		ti_unthrottle_moves(l->leader);
	if (p->restoring || p->branching
	    || (p->log != NULL && tier_branch(p->tier) != NULL && !(ti_is_settled(p) && p->tier->ever_audited)))
		return ti_waiting("%s: leader %d is unsettled, in state %d", l->name, l->leader, p->tier->resume.state);
	if (core_stable(p) < p->high)
		return ti_waiting("%s: the transaction at %" PRId64 " stays open", l->name, core_stable(p));
	if (s.copy_lag_segments > 0 || s.delete_lag_segments > 0)
		return ti_waiting("%s: leader %d has %u segments to copy and %u to delete", l->name, l->leader, s.copy_lag_segments,
		    s.delete_lag_segments);
	return p->log == NULL || st_log_bytes_from(p->log, st_log_segment_at(p->log, s.local_start).end, NULL) == 0
	    || ti_waiting("%s: leader %d keeps the copied segment at %" PRId64, l->name, l->leader, s.local_start);
}

static bool
converged(void)
{
	struct cl *cl = ti.cl;

	ti_each_log(l)
		ti_choose_history(l);
	if (!ti_producers_idle() || !cl_settled(cl, ti.why))
		return false;
	ti_each_log(l)
		if (!is_offloaded(l))
			return false;
	return cl_damage_repaired(cl, ti.why);
}

static int64_t share_finished;

static bool
share_advances(void)
{
	return cl_share_done(ti.cl, ti.cl->healed_us, ti.why) || cl_share_finished(ti.cl) > share_finished;
}

/* With a cache of two blocks, readers take turns of seconds. So only each step of the share group has a deadline. */
static bool
converge(void)
{
	while (await(converged) && !cl_share_done(ti.cl, ti.cl->healed_us, ti.why)) {
		share_finished = rk_max(share_finished, cl_share_finished(ti.cl));
		(void)await(share_advances);
	}
	return ti.cl->failure[0] == 0;
}

static bool
topics_gone(void)
{
	const struct cl_node *n = &ti.cl->node[cl_some_broker(ti.cl)];

	for (uint32_t t = 0; t < ti.cl->plan.topics && n->state == CL_UP; t++)
		if (core_topic_of(n->node->core, ti.cl->topic[t].id) != NULL)
			ti_delete_topic(t);
	return ti_store_is_empty();
}

/* --- an unclean election */

static void
hold_down(struct cl_node *n, int64_t us)
{
	n->down_until_us = ti.cl->sim->now_us + us;
	if (n->state != CL_UP)
		return;
	if (ti_percent(50))
		cl_node_stop(n);
	else
		cl_node_die(n, cl_node_may_reboot(n));
	cl_restart_within(n, SECOND);
}

/* The leader commits and uploads without its followers, and then fails; the operator elects one of them. A leader
 * that is only paused or cut off from the controller goes on to act on its old state. */
static void
diverge(struct ti_log *l)
{
	struct cl *cl = ti.cl;
	struct kp_partition_record r;
	int64_t alone_us = cl->plan.session_ms * MS + ti_below(3 * SECOND), away_us = 4 * SECOND + ti_below(2 * SECOND);

	if (!cl_partition_record(cl, l->part, &r) || r.leader <= 0)
		return;
	struct cl_node *leader = &cl->node[r.leader - 1];
	for (int32_t id = 1; id <= (int32_t)cl->nodes; id++)
		if (id != leader->id && ti_replica(l, id) != NULL)
			hold_down(&cl->node[id - 1], alone_us);
	int64_t pace_us = ti.producer[0].pace_us;
	ti.producer[0].pace_us /= ti_percent(50) ? 6 : 1; /* so that both branches have several segments */
	if (!run_for(alone_us))
		return;
	int64_t how = leader->state == CL_UP ? ti_below(4) : 3;
	cl_tell(cl, "%s: leader %d %s", l->name, leader->id, how == 0 ? "pauses" : how == 1 ? "loses the controller" : "goes");
	if (how == 0)
		leader->w.asleep_us = rk_max(leader->w.asleep_us, cl->sim->now_us + away_us);
	else if (how == 1)
		cl_cut_places(cl, 1u << leader->id, 1u << cl->node[0].id, true);
	else
		hold_down(leader, away_us);
	run_for(away_us);
	ti.producer[0].pace_us = pace_us;
}

/* --- a segment that covers an earlier one, and ends in an abandoned history (--aim) */

static int64_t awaited_offset;

static bool
is_copied(void)
{
	struct ti_log *l = ti.log[0];
	struct core_partition *p = ti_replica(l, l->leader);
	struct tier_status s;

	if (p != NULL && !has_final_config(p->topic->conf))
		ti_enable(l->topic, true);
	return (p != NULL && p->leads && tier_status(p, &s) && s.highest_tiered >= awaited_offset)
	    || ti_waiting("%s: offset %" PRId64 " is not copied", l->name, awaited_offset);
}

/* The leader rolls its segment early, as segment.ms would, and copies it. It fails a few records later. Its successor
 * copies a longer segment with the same start, and fails too. The first leader is then elected uncleanly. */
static void
cover_segment(struct ti_log *l)
{
	struct cl *cl = ti.cl;
	struct core_partition *p = run_for(SECOND) ? ti_replica(l, l->leader) : NULL;
	struct kp_partition_record r;

	if (p == NULL || p->log == NULL || st_log_epochs(p->log) == NULL || core_end(p) == 0)
		return;
	struct cl_node *first = &cl->node[l->leader - 1];
	cl_tell(cl, "%s: leader %d rolls its segment at %" PRId64, l->name, first->id, core_end(p));
	awaited_offset = core_end(p) - 1;
	cl_running = first;
	st_log_roll_active(p->log);
	sim_world_round(&first->w);
	if (!await(is_copied))
		return;
	hold_down(first, 2 * PATIENCE);
	run_for(SECOND);
	awaited_offset = ti_end(l);
	if (!await(is_copied))
		return;
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n != first && ti_replica(l, n->id) != NULL)
			hold_down(n, 6 * SECOND);
	first->down_until_us = 0;
	for (int64_t until_us = cl->sim->now_us + 6 * SECOND; cl->sim->now_us < until_us && run_for(POLL);)
		if (cl_partition_record(cl, l->part, &r) && r.leader < 0)
			ti_elect_unclean(l);
}

/* --- phases */

/* The share group starts late, so that it reads from the store. */
static void
inject_faults(struct cl *cl)
{
	const struct core_partition *p = ti_replica(ti.log[0], ti.log[0]->leader);

	ti.covered[TI_SHARE] = cl->share != NULL && p != NULL && p->log != NULL && st_log_is_remote(p->log, 0);
	if (cl_aim && ti.plan.unclean)
		cover_segment(ti.log[0]);
	ti_back_up();
	cl_share_start(cl);
	cl_chaos_start(cl);
	cl_admin_start(cl);
	cl_config_start(cl);
	cl_babble_start(cl);
	ti_operator_start();
	for (int64_t n = ti.plan.unclean ? 1 + ti_percent(30) : 0; n > 0 && run_for(ti_below(3 * SECOND)); n--)
		diverge(ti.log[0]);
	if (!run_for(cl->plan.chaos_us))
		return;
	cl_heal(cl);
	cl->healed_us = cl->sim->now_us;
	run_for(SECOND);
}

static void
verify_share_group(struct cl *cl)
{
	ti_each_log(l)
		for (uint32_t i = 0; cl->share != NULL && i < l->count; i++)
			if (ti_outcome(l->path[i]) == TI_ABORTED)
				cl_op_of(cl, cl_batch_hash(l->path[i]->bytes))->fate = CL_ABORTED;
	cl_share_verify(cl);
}

static bool
brokers_down(void)
{
	for (const struct cl_node *n = ti.cl->node; n < ti.cl->node + ti.cl->nodes; n++)
		if (n->broker && n->state != CL_DOWN)
			return ti_waiting("node %d does not stop", n->id);
	return true;
}

/* The winner of an unclean election serves, but cannot record its history. */
static void
elect_unrecorded(struct cl *cl, struct ti_log *l)
{
	int64_t alone_us = cl->plan.session_ms * MS + 2 * SECOND;
	struct kp_partition_record r;

	run_for(2 * SECOND); /* until no producer has a turn pending */
	struct cl_node *leader = &cl->node[l->leader - 1];
	ti_producers_resume();
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n != leader && ti_replica(l, n->id) != NULL)
			hold_down(n, alone_us);
	run_for(alone_us);
	hold_down(leader, 2 * PATIENCE);
	ti.unrecorded_from = l->epoch + 1;
	ti.unrecorded_until = INT32_MAX;
	for (int64_t until_us = cl->sim->now_us + 6 * SECOND; cl->sim->now_us < until_us && run_for(POLL);)
		if (cl_partition_record(cl, l->part, &r) && r.leader < 0)
			ti_elect_unclean(l);
}

/* One broker misses that tiering is switched off and on, and the loss of metadata is then likely to include that. */
static void
switch_unseen(struct cl *cl)
{
	int64_t began_ms = ti_wall_ms();

	hold_down(&cl->node[cl_some_broker(cl)], 2 * PATIENCE);
	run_for(cl->plan.session_ms * MS + SECOND);
	ti_disable(0);
	run_for(ti_below(5 * SECOND));
	ti_enable(0, ti_percent(50));
	run_for(ti_below(3 * SECOND));
	ti.discarded_ms = began_ms;
}

/* The pauses separate the lost records from later ones on every clock. The recovery runs under faults. */
static bool
lose_state(struct cl *cl)
{
	struct ti_log *l = ti.plan.loses_folders ? ti_some_log() : NULL;

	if (l == ti.log[0] && ti.plan.unclean && !ti.plan.loses_metadata && ti_percent(50))
		elect_unrecorded(cl, l);
	if (l == NULL && ti.plan.switches && ti_percent(50))
		switch_unseen(cl);
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		if (n->broker)
			hold_down(n, 2 * PATIENCE);
	if (!await(brokers_down) || !run_for(TI_CLOCK_SKEW_MS * MS))
		return false;
	if (ti.unrecorded_until > 0) {
		ti.unrecorded_until = 0;
		for (uint32_t i = 0; i < cl->nodes; i++)
			ti.unrecorded_until = (int32_t)rk_max(ti.unrecorded_until, ti.log[0]->led_epoch[i] + 1);
	}
	if (ti.plan.loses_metadata)
		ti_lose_metadata();
	if (ti.plan.loses_metadata && l == NULL && !ti.plan.switches && ti_percent(80))
		ti_store_copy_slowly();
	if (l != NULL)
		ti_lose_folders(l);
	run_for(TI_CLOCK_SKEW_MS * MS);
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++)
		n->down_until_us = 0;
	if (!cl->producing)
		ti_producers_resume();
	cl_chaos_start(cl);
	ti_store_fail(ti_percent(50) ? TI_THROTTLING : TI_GARBLING, UINT32_MAX, 20, 8 * SECOND);
	run_for(ti_below(12 * SECOND));
	cl_heal(cl);
	cl->producing = false;
	if (await(ti_store_is_copied) && converge() && l != NULL)
		ti_check_survivor(l);
	return cl->failure[0] == 0;
}

/* A pause outlasts the other faults. */
static bool
nodes_awake(void)
{
	for (const struct cl_node *n = ti.cl->node; n < ti.cl->node + ti.cl->nodes; n++)
		if (n->w.asleep_us + SECOND > ti.cl->sim->now_us)
			return ti_waiting("node %d is paused", n->id);
	return true;
}

/* The leader meets the damage under faults, but its disk is not lost. */
static bool
damage_only_replica(struct cl *cl)
{
	run_for(2 * SECOND); /* until no producer has a turn pending */
	ti_producers_resume();
	if (!await(ti_damage_only_replica))
		return false;
	cl->plan.fault[CL_LOSE] = 0;
	cl_chaos_start(cl);
	for (int64_t n = ti_below(12); n > 0 && run_for(ti_below(SECOND)); n--)
		ti_enable(0, true);
	cl_heal(cl);
	cl->producing = false;
	return converge();
}

static bool
restore_settled(void)
{
	return ti_restore_ended() && nodes_awake() && converged();
}

static void
disturb_restore(struct cl *cl)
{
	ti.covered[TI_RESTORE_FAULTS]++;
	cl_chaos_start(cl);
	for (int64_t n = 2 + ti_below(25); n > 0 && run_for(POLL); n--)
		(void)ti_restore_ended();
	cl_heal(cl);
}

/* The operator repeats the command after the faults. An attempt without faults must be confirmed, unless an earlier
 * fault still moves the leader. */
static bool
restore_abandoned(struct ti_log *l)
{
	if (!nodes_awake() && !(await(nodes_awake) && converge()))
		return false;
	if (!ti_restore_abandoned(l))
		return ti.cl->failure[0] == 0;
	do {
		int32_t leader = l->leader;
		bool faults = ti_percent(70);
		if (faults)
			disturb_restore(ti.cl);
		if (!await(restore_settled))
			return false;
		if (!faults && l->unconfirmed && l->leader == leader)
			ti_fail(l, "a restore without faults is not confirmed");
	} while (ti_restore_repeat(l));
	ti_check_survivor(l);
	return ti.cl->failure[0] == 0;
}

static void
drop_topics(struct cl *cl)
{
	cl_tell(cl, "the topics are deleted");
	ti.dropping = true;
	ti.dropped_us = cl->sim->now_us;
	cl_chaos_start(cl);
	for (int64_t n = ti_below(8); n > 0 && run_for(400 * MS); n--)
		(void)topics_gone();
	cl_heal(cl);
	ti.covered[TI_EMPTIED] = await(topics_gone);
}

void
ti_play(struct cl *cl)
{
	share_finished = 0;
	ti_set_up(cl);
	run_for(SECOND);
	if (!ti_back_up_metadata())
		return;
	cl_admin_topics(cl);
	cl_share_prepare(cl);
	if (!ti_back_up_untiered() || !await(topics_tiered))
		return;
	cl->producing = true;
	ti_producers_start();
	ti_readers_start();
	if (!run_for(cl->share != NULL ? 5 * SECOND : ti_below(3 * SECOND)))
		return;
	if (ti.plan.rolls_back && ti_percent(15)) { /* the last claim may be older than the topics or their tiering */
		cl->producing = false;
		if (await(ti_producers_idle)) /* the model would not see a clone commit their batches */
			ti_roll_back();
		return;
	}
	inject_faults(cl);
	bool loses_early = ti.plan.loses_metadata && !ti.plan.loses_folders && ti_percent(50); /* while leaders copy */
	if (loses_early && !lose_state(cl))
		return;
	cl->producing = false;
	if (!converge() || (ti_start_clone() && !converge()))
		return;
	if (ti.plan.loses_folders && ti_percent(50) && !restore_abandoned(ti.log[0]))
		return;
	if ((ti.plan.loses_metadata || ti.plan.loses_folders) && !loses_early && !lose_state(cl))
		return;
	if (!restore_abandoned(ti.log[0]) || (ti.plan.damages_only_replica && !damage_only_replica(cl)))
		return;
	cl_verify_topics(cl);
	verify_share_group(cl);
	cl_tell(cl, "the final pass begins");
	ti.verifying = true;
	if (!await(ti_replicas_verified) || !await(ti_metadata_is_bounded))
		return;
	if (ti.plan.drops_topics)
		drop_topics(cl);
	ti_roll_back();
}
