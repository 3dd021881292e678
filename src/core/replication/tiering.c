/* tiering.c - see tiering.h. */
#include "src/core/replication/tiering.h"
#include "src/core/inside.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/follow.h"
#include "src/core/replication/replica.h"
#include "storage/remote/segment.h"

void
core_tiering_attach(struct core *c, struct core_tiering *tiering)
{
	c->tiering = tiering;
}

static bool
is_held(const struct core_topic *t)
{
	struct core_tiering *tiering = t->core->tiering;

	return tiering != NULL && tiering->holds(tiering, t);
}

void
core_tiering_before_rules(struct core_topic *t)
{
	if (is_held(t))
		return;
	/* The start of an untiered log may not be saved yet. After a crash, deleted records would count as remote. */
	for (uint32_t i = 0; !t->rules.tiered && t->conf->remote_storage_enable && i < t->partitions; i++)
		if (t->partition[i] != NULL && t->partition[i]->log != NULL)
			st_log_keep_start(t->partition[i]->log);
	for (uint32_t i = 0; t->rules.tiered && !t->conf->remote_storage_enable && i < t->partitions; i++) {
		struct core_partition *p = t->partition[i];
		if (p == NULL)
			continue;
		if (p->log != NULL && core_raise_start(p, st_log_local_start(p->log), CORE_KEEP_SEGMENTS))
			core_log_tiered_start(p, t->conf->remote_log_delete_on_disable ? "tiered storage was disabled for the topic"
			    : "the cluster metadata no longer has remote.storage.enable=true for the topic");
		core_move_cut(p, 0); /* the future log may have a remote range too */
	}
}

void
core_tiering_configured(struct core_topic *t, const struct meta_view *view)
{
	struct core_tiering *tiering = t->core->tiering;
	struct meta_topic metadata;
	bool held = is_held(t);

	/* In a cluster that never had a store the config has no effect. A broker that lacks its store keeps the log start. */
	t->rules.tiered = (t->conf->remote_storage_enable || held) && !t->internal && !rk_str_is(t->name, ST_REMOTE_TOPIC)
	    && (tiering != NULL || meta_topic_named(view, rk_lit(ST_REMOTE_TOPIC), &metadata));
	t->rules.compact &= !t->rules.tiered; /* only a broker default or a held topic can ask for both */
	t->rules.maybe_tiered = t->rules.tiered || tiering != NULL || t->conf->remote_log_delete_on_disable;
	t->rules.uploads = t->rules.tiered && tiering != NULL && !t->conf->remote_log_copy_disable && !held;
	if (held)
		t->rules.retention_ms = t->rules.retention_bytes = -1;
}

bool
core_is_recovering(const struct core_partition *p)
{
	return p->leads && p->set != NULL && p->set->isr.recovering;
}

void
core_set_restoring(struct core_partition *p, bool restoring, bool branching)
{
	p->restoring = restoring;
	p->branching = branching;
	if (!core_is_recovering(p))
		return;
	core_set_poll(p->set, CORE_ISR_FACTS);
	if (restoring) /* requests may be left from an earlier epoch in which it led */
		core_wake_all(p, RK_NOT_LEADER_OR_FOLLOWER);
}

int64_t
core_committed_start(const struct core_partition *p)
{
	int64_t start = p->log == NULL || core_of(p)->lease.expired ? 0 : st_log_start_kept(p->log);

	for (uint16_t i = 0; p->set != NULL && i < p->set->isr.count; i++)
		if (p->set->isr.follower[i].isr || p->set->isr.follower[i].proposed)
			start = rk_min(start, p->set->isr.follower[i].start);
	return start;
}

int64_t
core_others_end(const struct core_partition *p, int64_t since_ms)
{
	int64_t end = 0;

	rk_assert(p->leads);
	for (uint16_t i = 0; p->set != NULL && i < p->set->isr.count; i++) {
		const struct core_follower *f = &p->set->isr.follower[i];
		end = f->end < 0 || f->fetch_ms <= since_ms ? INT64_MAX : rk_max(end, f->end);
	}
	return end;
}

bool
core_delete_local_segment(struct core_partition *p)
{
	rk_assert(st_log_segment_at(p->log, 0).end <= p->high);
	if (p->move != NULL || !st_log_delete_first(p->log))
		return false;
	core_dirs_tick(core_of(p));
	return true;
}

enum rk_err
core_rebuild(struct core_partition *p, int64_t start, int64_t end, const struct st_epochs *epochs,
    struct rk_str producers)
{
	enum rk_err err = core_rewind(p, (struct core_rewind){ .kind = CORE_REBUILD, .offset = end, .remote_start = start,
	    .epochs = epochs, .producers = producers });

	if (p->log == NULL || core_broken(p))
		return err;
	if (p->leads)
		core_begin_epoch(p);
	else
		core_follow_reset(p);
	return err;
}
