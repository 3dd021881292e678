/* mi_switch.c - changes of direction that must lose only what the coordinator has announced. See mirror.h.
 *
 *	unequal      before the fail-back, the standby shortens its retention and deletes records that the primary still has
 *	freezes      a cut-over makes the source read-only while its producers run
 *	false_alarm  an emergency stop is undone while the primary carries on
 *
 * Producers may keep writing during a fail-back or an undo. The operator repeats its plan if a topic is refused.
 * The model gets no permission for a loss from these steps, so its usual checks find whatever is missing. */
#include "protocol/gen/delete_records.h"
#include "protocol/gen/incremental_alter_configs.h"
#include "protocol/gen/sync_mirror.h"
#include "protocol/mirror.h"
#include "src/node/inside.h"
#include "tests/sim/mirror/mirror.h"

#define SHORT_RETENTION "3600000" /* below every value of cl_config.c */
enum { SHORT_RETENTION_MS = 3600000, TOPIC_RESOURCE = 2 };

void
mi_switch_plan(struct mi_plan *p)
{
	bool exact = !p->unclean && !p->compacts; /* nothing but the operator removes records */

	p->unequal = exact && p->fails_back && mi_percent(60);
	p->false_alarm = exact && !p->races && mi_percent(30);
	p->freezes = exact && mi_percent(60);
	p->deletes &= !p->unequal && !p->false_alarm;
	p->follows_start |= p->unequal;
}

/* --- SyncMirror */

static bool
is_final_cut_over(const struct mi_site *s, int8_t mode)
{
	return mode == KP_SYNC_CUTOVER && s->peer->freezing;
}

void
mi_switch_options(struct mi_site *s, struct kp_sync_mirror_req *q)
{
	q->accept_loss = s->accepts_loss |= s->needs_consent;
	s->needs_consent = false;
	q->undo_stop = s->undoes_stop;
	if (q->mode == KP_SYNC_FAIL_BACK) {
		q->announced.at = rk_arena_get(&mi.arena, MI_TOPICS, sizeof *q->announced.at);
		for (uint32_t t = 0; t < mi.plan.topics; t++) {
			s->consented_before[t] = s->consented[t];
			s->consented[t] = rk_max(s->consented[t], s->announced[t]);
			q->announced.at[q->announced.len++]
			    = (struct kp_sync_mirror_req_announced){ s->cl->topic[t].id, s->announced[t], s->announced_older[t] };
		}
	}
	if (!is_final_cut_over(s, q->mode))
		return;
	q->make_read_only.at = rk_arena_get(&mi.arena, MI_TOPICS, sizeof *q->make_read_only.at);
	for (uint32_t t = 0; t < mi.plan.topics; t++)
		q->make_read_only.at[q->make_read_only.len++] = s->cl->topic[t].id;
}

static bool
has_deleted(const struct mi_site *s, uint32_t topic)
{
	for (int32_t i = 0; i < MI_PARTS; i++)
		if (s->log[topic][i].part->deleted > 0)
			return true;
	return false;
}

static void
note_plan(struct mi_site *s, int8_t mode, uint32_t topic, const struct kp_sync_mirror_res_topics *t)
{
	const char *message = t->message.len > 0 ? rk_arena_str(&mi.response, t->message).at : "";

	if (mode == KP_SYNC_PLAN && t->verdict == KP_VERDICT_FAIL_BACK) {
		s->announced[topic] = t->records;
		s->announced_older[topic] = t->older_records;
	}
	if (t->verdict != KP_VERDICT_REFUSED)
		return;
	s->has_plan = false;
	s->needs_consent |= strstr(message, "may never have reached") != NULL && has_deleted(s->peer, topic);
	if (mode == KP_SYNC_FAIL_BACK)
		s->consented[topic] = s->consented_before[topic];
	mi.covered[MI_UNANNOUNCED] += strstr(message, "the plan announced") != NULL;
}

/* False: the verdict is not enough yet. plans_undo sets the goals to the offsets that must be announced. */
bool
mi_switch_verdict(struct mi_site *s, int8_t mode, uint32_t topic, const struct kp_sync_mirror_res_topics *t)
{
	const struct mi_log *l = s->log[topic];
	int64_t own = 0;

	if (t->older_records > 0 && !has_deleted(mode == KP_SYNC_CUTOVER ? s : s->peer, topic))
		mi_fail(l, "%" PRId64 " older records are announced as lost, but none were deleted", t->older_records);
	if (t->older_records > 0 && !s->accepts_loss && t->verdict != KP_VERDICT_REFUSED && t->verdict != KP_VERDICT_BEHIND)
		mi_fail(l, "%" PRId64 " older records are given up without accept_loss", t->older_records);
	mi.covered[MI_ACCEPTED] += t->older_records > 0 && s->accepts_loss;
	for (int32_t i = 0; i < MI_PARTS; i++)
		own += l[i].goal;
	if (mode == KP_SYNC_PLAN && s->undoes_stop && t->verdict == KP_VERDICT_FAIL_BACK && t->records >= 0
	    && t->records < own)
		mi_fail(l, "undoing the stop drops at least %" PRId64 " offsets, but %" PRId64 " are announced", own, t->records);
	s->needs_consent |= t->older_records > 0;
	note_plan(s, mode, topic, t);
	if (mode == KP_SYNC_PLAN)
		return t->records >= 0;
	return !is_final_cut_over(s, mode) || t->source_access == KP_ACCESS_READ_ONLY;
}

/* --- the announced loss */

static bool
follows_peer(struct mi_site *s)
{
	if (!mi_match_partitions(s->peer))
		return false;
	if (!s->has_plan) {
		s->has_plan = mi_sync(s, KP_SYNC_PLAN, KP_VERDICT_FAIL_BACK);
		mi_sleep(sim_below(mi.sim, cl_one_of(s->cl, MS, 100 * MS, SECOND)));
	}
	return s->has_plan && mi_sync(s, KP_SYNC_FAIL_BACK, KP_VERDICT_MIRRORED);
}

void
mi_follow_peer(struct mi_site *s)
{
	mi_await(mi_alter(s, MI_MIRROR, KP_MIRROR_START, MI_PATTERN));
	mi_faults_for(sim_below(mi.sim, 3 * SECOND));
	mi_await(follows_peer(s));
}

/* Counts the records that this site had when its topic became a mirror, and that the peer lacks. */
void
mi_check_announced(const struct mi_log *l, struct mi_batch *b)
{
	struct mi_site *s = l->site;

	if (s->index == 1 && !s->undid_stop) /* it has announced nothing */
		return;
	if (l->accepted_loss && b->end <= rk_max(l->warned_end, l->passed_end))
		return;
	if (!l->may_truncate || b->origin != l || b->write == NULL || !b->write->acked || b->charged || mi_has(l->peer, b)
	    || b->end <= l->own_start || ((l->unclean_leaders >> l->leader & 1) && l->epoch < l->mirror_epoch))
		return;
	b->charged = true;
	s->dropped[l->topic] += b->end - rk_max(b->base, l->own_start);
	if (s->dropped[l->topic] > s->consented[l->topic])
		mi_fail(l, "%" PRId64 " acknowledged records of the topic are dropped, but %" PRId64 " were announced",
		    s->dropped[l->topic], s->consented[l->topic]);
	if (l->part->topic->compacted && l->filled && b->base >= l->part->deleted)
		mi_fail(l, "a fail-back truncates a compacted log");
}

/* --- unequal retention */

static bool
set_retention(struct mi_site *s, uint32_t topic)
{
	struct kp_incremental_alter_configs_req_resources_configs config = { rk_lit("retention.ms"), 0,
		rk_lit(SHORT_RETENTION) };
	struct kp_incremental_alter_configs_req_resources resource = { TOPIC_RESOURCE, rk_str_of(s->cl->topic[topic].name),
		{ &config, 1 } };
	struct kp_incremental_alter_configs_req q = { .resources = { &resource, 1 } };
	const struct kp_incremental_alter_configs_res *r = mi_call(s, -1, KP_INCREMENTAL_ALTER_CONFIGS, &q);
	bool done = r != NULL && r->responses.len == 1 && r->responses.at[0].error_code == 0;

	return done || mi_waiting("%sthe retention cannot be changed", s->cl->label);
}

static bool
delete_below(struct mi_log *l, int64_t offset)
{
	struct kp_delete_records_req_topics_partitions p = { l->part->index, offset };
	struct kp_delete_records_req_topics t = { .name = rk_str_of(l->part->topic->name), .partitions = { &p, 1 } };
	struct kp_delete_records_req q = { .topics = { &t, 1 }, .timeout_ms = 3000 };
	struct kp_partition_record record;

	if (!cl_partition_record(l->site->cl, l->part, &record) || record.leader < 1)
		return mi_waiting("%s has no leader", l->name);
	const struct kp_delete_records_res *r = mi_call(l->site, record.leader - 1, KP_DELETE_RECORDS, &q);
	return (r != NULL && r->topics.len == 1 && r->topics.at[0].partitions.at[0].error_code == 0)
	    || mi_waiting("%s: DeleteRecords fails", l->name);
}

/* No run lasts for a retention time, so DeleteRecords stands in for the expiry. */
void
mi_shorten_retention(struct mi_site *s)
{
	for (uint32_t t = 0; t < mi.plan.topics; t++)
		if (mi_is_mirrored(t) && mi_percent(70))
			mi_await(set_retention(s, t));
	s->peer->checks_retention = true;
	mi_each_log(l, s) {
		int64_t offset = sim_below(mi.sim, (mi_percent(80) ? rk_min(l->high, l->peer->high) : l->high) + 1);
		l->peer->keeps_history = true;
		if (!mi_is_mirrored(l->topic) || offset == 0 || mi_percent(30))
			continue;
		mi_allow_deletion(l, offset);
		mi_await(delete_below(l, offset));
		mi.covered[MI_HISTORY]++;
	}
}

void
mi_check_retention(struct mi_log *l, const struct core_topic *t)
{
	const struct core_partition *p = t->partition[l->part->index];

	if (p->leads && p->log != NULL && !core_read_only(p))
		l->own_start = rk_max(l->own_start, st_log_start(p->log));
	if (l->site->checks_retention && t->conf->retention_ms == SHORT_RETENTION_MS)
		mi_fail(l, "the fail-back has shortened the retention");
}

/* --- a read-only source */

void
mi_check_final(const struct mi_write *w)
{
	const struct mi_log *l = w->log;

	if (l->site->frozen && mi_is_mirrored(l->topic) && !mi_has(l->peer, w->batch) && w->batch->base >= l->part->deleted)
		mi_fail(l, "offset %" PRId64 " is acknowledged, but the cut-over has left it behind", w->batch->base);
}

/* --- a false alarm */

static bool
plans_undo(struct mi_site *s)
{
	mi_monitor(s); /* finds the coordinator, which the script does only for a running mirror */
	mi_each_log(l, s) {
		l->goal = 0;
		for (uint32_t i = 0; i < l->count; i++)
			l->goal += l->path[i]->origin == l ? l->path[i]->end - l->path[i]->base : 0;
	}
	return mi_match_partitions(s->peer) && mi_sync(s, KP_SYNC_PLAN, KP_VERDICT_FAIL_BACK);
}

void
mi_undo_stop(struct mi_site *s)
{
	s->undoes_stop = s->accepts_loss = true;
	mi_await((s->has_plan = plans_undo(s)));
	s->mirrors = s->undid_stop = true;
	s->era++;
	mi_each_log(l, s)
		l->may_truncate = true;
	mi_follow_peer(s);
	s->active = s->undoes_stop = s->accepts_loss = false;
	mi.covered[MI_UNDO]++;
}
