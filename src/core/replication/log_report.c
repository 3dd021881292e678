/* log_report.c - describes a replica for an election: see log_report.h. */
#include "src/core/replication/log_report.h"
#include "src/core/dirs/promised.h"
#include "src/core/inside.h"
#include "src/core/replication/follow.h"
#include "storage/dir/extent.h"
#include "storage/dir/pledge.h"
#include "storage/integrity/aside.h"
#include "storage/integrity/stale.h"
#include "storage/tiered/tiered.h"

static bool
read_epochs(struct st_log *log, struct meta_log_report *r)
{
	const struct st_epochs *all = st_log_epochs(log);

	for (uint32_t i = all == NULL ? 0 : all->count; i-- > 0 && r->epochs < META_REPORT_EPOCHS;)
		if (all->at[i].start < r->end)
			r->epoch[r->epochs++] = all->at[i];
	return all != NULL;
}

/* A log that has not been opened since a clean shutdown ends at its recovery point. */
static bool
read_checkpoints(const struct core_partition *p, struct meta_log_report *r)
{
	const struct core *c = core_of(p);
	struct st_found found;

	if (!p->found || core_broken(p) || core_offline(p) || !c->clean[p->dir]
	    || !st_dir_lookup(c->dir[p->dir], p->topic->name, p->index, &found) || found.recovery_point < 0)
		return false;
	r->end = found.recovery_point;
	r->high = rk_min(p->high, r->end);
	return true;
}

/* Every replica applies retention.bytes by itself, to whole segments. */
static void
set_start(const struct core_partition *p, int64_t start, struct meta_log_report *r)
{
	const struct st_rules *rules = &p->topic->rules;

	r->start = start;
	if (!rules->delete_old || rules->retention_bytes < 0 || (!core_incomplete(p) && st_log_was_trimmed(p->log)))
		r->deleted = start;
}

/* The metadata must show the replica as offline first, because an earlier controller ignores the flag. */
static bool
report_incomplete(const struct core_partition *p, struct meta_log_report *r)
{
	struct st_extent had;

	if (p->told != CORE_DIR_LOST || !st_extent_read(core_of(p)->dir[p->dir], p->topic->name, p->index, &had))
		return false;
	*r = (struct meta_log_report){ .trust = META_LOG_LOST, .incomplete = true, .high = rk_min(p->high, had.end),
		.end = had.end, .epochs = 1, .epoch = { { had.epoch, had.end - 1, 0 } } };
	set_start(p, had.start, r);
	return true;
}

/* How far the log that a copy replaces was committed, if the copy has not got there. An earlier process may have saved
 * that log. A mirror truncates committed records. */
static int64_t
former_high(struct core_partition *p)
{
	const struct core_following *f = &p->follow->status;
	bool may_have_files = p->log != NULL && !p->follow->electable && !f->copy.released;
	int64_t high = rk_max(f->former_high, may_have_files ? st_stale_end(p->log) : 0);

	return high > core_end(p) && !core_read_only(p) ? high : 0;
}

bool
core_log_report(struct core_partition *p, enum meta_log_trust at_start, struct meta_log_report *r)
{
	struct st_log *log;
	bool confirmed = p->status.health == CORE_CONFIRMED;
	/* A loss since the start counts too: a refilled replica can still be in the ELR. */
	enum meta_log_trust trust = st_pledge_broken(core_of(p)->dir[p->dir]) ? META_LOG_LOST : at_start;
	/* A mirror's leader truncates committed records, so a longer log is no better. It copies again what it lacks. */
	bool mirrored = p->topic->mirror != NULL && core_read_only(p) && trust != META_LOG_LOST;

	rk_assert(p->follow != NULL && p->leader < 0);
	if (core_incomplete(p))
		return report_incomplete(p, r);
	*r = (struct meta_log_report){ .trust = confirmed || mirrored ? META_LOG_TRUSTED : trust, .start = -1 };
	if (p->lineage->raised_epoch > 0 && p->lineage->raised_epoch == p->leader_epoch) /* the ISR is outdated */
		r->trust = META_LOG_LOST;
	bool offsets_only = p->follow->electable && r->trust == META_LOG_TRUSTED;
	if (offsets_only && read_checkpoints(p, r))
		return true;
	if (core_offline(p) || core_open(p, &log) != RK_OK)
		return false;
	r->former_high = former_high(p);
	if (r->former_high > 0) { /* a partial copy confirms nothing */
		r->trust = META_LOG_LOST;
		offsets_only = false;
	}
	if (log == NULL)
		return true;
	/* Only the ISR and the ELR are known to have the committed records on disk. */
	if (!p->follow->electable && st_log_stable(log) < st_log_end(log) && !core_may_cache(p)) {
		p->unsynced = true;
		core_touch(p);
		return false;
	}
	r->end = st_log_end(log);
	r->high = p->high;
	if (offsets_only)
		return true;
	if (!p->follow->electable) /* likewise the deletions */
		st_log_keep_start(log);
	set_start(p, p->follow->electable ? st_log_start(log) : st_log_start_kept(log), r);
	return st_log_start(log) == r->end || read_epochs(log, r);
}

bool
core_has_unconfirmed_replica(struct core *c)
{
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			const struct core_partition *p = t->partition[i];
			if (p != NULL && p->replicas > 1 && p->follow != NULL && p->follow->electable && p->status.health != CORE_CONFIRMED)
				return true;
		}
	return false;
}
