/* rollback.c - see rollback.h. */
#include "src/core/replication/rollback.h"
#include "src/core/inside.h"
#include "src/core/replication/feed.h"
#include "src/core/replication/replica.h"
#include "storage/recovery/epochs_check.h"

/* A mirror raises its own epochs. */
static bool
needs_raise(const struct core_partition *p, int32_t min_epoch)
{
	return min_epoch > rk_max(p->leader_epoch, p->min_epoch) && !p->epoch_conceded && !core_read_only(p)
	    && kp_history_after_rollback(p->leader_epoch, min_epoch) > 0;
}

bool
core_require_epoch(struct core_partition *p, int32_t min_epoch)
{
	struct core *c = core_of(p);

	if (!needs_raise(p, min_epoch))
		return core_epoch_outdated(p);
	p->min_epoch = min_epoch;
	c->newly_outdated = true;
	rk_say_limited(&c->epoch_lines, rk_now(c->env), RK_INFO, "%s-%d: its leader epoch is %d on this broker, but its "
	    "records need epoch %d. Writes wait for the controller.", p->topic->name.at, p->index, p->leader_epoch, min_epoch);
	return true;
}

/* Another replica may have further records of the log's last epoch, so that one must not be used again either. */
static int32_t
log_min_epoch(struct core_partition *p)
{
	const struct st_epochs *epochs = p->log == NULL ? NULL : st_log_epochs(p->log);
	int32_t last = epochs == NULL ? -1 : st_epochs_last(epochs);
	bool reused = last >= 0 && last == p->leader_epoch && p->set != NULL && p->set->elected
	    && epochs->at[epochs->count - 1].start < core_set_epoch_start(p->set);

	return (last > p->leader_epoch || reused) && last < INT32_MAX ? last + 1 : 0;
}

/* If the last batch agrees with the metadata, the checkpoint is damaged. After a read error, callers retry. */
bool
core_require_log_epoch(struct core_partition *p)
{
	if (p->log == NULL || !needs_raise(p, log_min_epoch(p)))
		return core_epoch_outdated(p);
	return st_log_confirm_epoch(p->log, st_log_end(p->log), 0, p->leader_epoch) != RK_OK
	    || core_require_epoch(p, log_min_epoch(p));
}

/* The batch may be the damaged part, so no electable follower may be made to drop its own copy. */
bool
core_doubts_follower(struct core_partition *p, const struct core_feed *f, int32_t epoch, int64_t epoch_end)
{
	struct core *c = core_of(p);
	int64_t end = epoch < 0 ? f->offset : epoch_end;
	struct st_doubt d;

	if (p->log == NULL || (epoch >= 0 && epoch == f->last_epoch) || !st_log_doubts_end(p->log, end, p->leader_epoch, &d))
		return false;
	if (epoch < 0 && end == d.end && f->last_epoch == d.epoch) /* it has copied the batch as it is */
		return false;
	if (epoch < 0 && end <= p->high && core_isr_electable(core_set_find(p->set, f->session->replica)))
		return false;
	if (d.served && rk_max(p->high, core_electable_end(p)) > d.end
	    && st_log_confirm_epoch(p->log, d.end, d.epoch, d.epoch) == RK_OK)
		return true;
	rk_say_limited(&c->epoch_lines, rk_now(c->env), RK_WARN, "%s-%d: broker %d waits, because this leader's "
	    "leader-epoch-checkpoint disagrees with its record at offset %" PRId64 ". If that lasts, change the topic's "
	    "min.insync.replicas, and then stop this node and delete the file; see doc/recovery.md.", p->topic->name.at,
	    p->index, f->session->replica, end - 1);
	return true;
}

bool
core_take_outdated(struct core *c)
{
	bool any = c->newly_outdated;

	c->newly_outdated = false;
	return any;
}

void
core_concede_epoch(struct core_partition *p)
{
	struct core *c = core_of(p);

	p->epoch_conceded = true;
	if (p->tier != NULL)
		return;
	rk_say_limited(&c->isr_lines, rk_now(c->env), RK_WARN, "%s-%d: continuing in leader epoch %d instead of %d, because "
	    "the controller is Apache Kafka or an earlier release, and cannot raise it. If the cluster metadata was rolled "
	    "back, stop the producers and upgrade the controllers.", p->topic->name.at, p->index, p->leader_epoch,
	    p->min_epoch);
	p->min_epoch = 0;
}
