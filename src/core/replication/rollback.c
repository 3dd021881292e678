/* rollback.c - see rollback.h. */
#include "src/core/replication/rollback.h"
#include "src/core/inside.h"
#include "src/core/replication/feed.h"
#include "src/core/replication/replica.h"
#include "storage/recovery/epochs_check.h"

bool
core_require_epoch(struct core_partition *p, int32_t min_epoch)
{
	struct core_event e = { .kind = CORE_ON_EPOCH_NEEDED, .epoch = min_epoch, .confirmed = true };

	return core_apply(p, &e).action != CORE_PROCEED;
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

/* After a read error, callers retry. */
bool
core_require_log_epoch(struct core_partition *p)
{
	int32_t min_epoch = log_min_epoch(p);

	if (min_epoch == 0)
		return core_epoch_outdated(p);
	struct core_decision d = core_apply(p, &(struct core_event){ .kind = CORE_ON_EPOCH_NEEDED, .epoch = min_epoch });
	if (d.action != CORE_CONFIRM_EPOCH)
		return d.action != CORE_PROCEED;
	return st_log_confirm_epoch(p->log, d.offset, 0, d.epoch) != RK_OK || core_require_epoch(p, log_min_epoch(p));
}

bool
core_doubts_follower(struct core_partition *p, const struct core_feed *f, int32_t epoch, int64_t epoch_end)
{
	struct core *c = core_of(p);
	int64_t end = epoch < 0 ? f->offset : epoch_end;
	struct st_doubt d;

	if (p->log == NULL || (epoch >= 0 && epoch == f->last_epoch) || !st_log_doubts_end(p->log, end, p->leader_epoch, &d))
		return false;
	enum core_action action = core_apply(p, &(struct core_event){ .kind = CORE_ON_DOUBTFUL_FETCH, .doubt = {
	    .follower_end = end, .batch_end = d.end, .electable_end = core_electable_end(p), .diverges = epoch >= 0,
	    .same_batch = end == d.end && f->last_epoch == d.epoch, .served = d.served,
	    .follower_electable = core_isr_electable(core_set_find(p->set, f->session->replica)) } }).action;
	if (action == CORE_PROCEED)
		return false;
	if (action == CORE_CONFIRM_EPOCH && st_log_confirm_epoch(p->log, d.end, d.epoch, d.epoch) == RK_OK)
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
	int32_t min_epoch = p->status.min_epoch;

	if (core_apply(p, &(struct core_event){ .kind = CORE_ON_NO_RAISE }).action != CORE_PROCEED)
		return;
	rk_say_limited(&c->isr_lines, rk_now(c->env), RK_WARN, "%s-%d: continuing in leader epoch %d instead of %d, because "
	    "the controller is Apache Kafka or an earlier release, and cannot raise it. If the cluster metadata was rolled "
	    "back, stop the producers and upgrade the controllers.", p->topic->name.at, p->index, p->leader_epoch,
	    min_epoch);
}
