/* rollback.c - see rollback.h. */
#include "src/core/replication/rollback.h"
#include "src/core/inside.h"
#include "src/core/replication/replica.h"

bool
core_require_epoch(struct core_partition *p, int32_t min_epoch)
{
	struct core_event e = { .kind = CORE_ON_EPOCH_NEEDED, .epoch = min_epoch };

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

bool
core_require_log_epoch(struct core_partition *p)
{
	int32_t min_epoch = log_min_epoch(p);

	return min_epoch == 0 ? core_epoch_outdated(p) : core_require_epoch(p, min_epoch);
}

bool
core_epoch_is_reused(struct core_partition *p, struct kp_tip reader)
{
	if (reader.id == 0 || reader.end <= core_start(p))
		return false;
	if (reader.epoch == p->leader_epoch && (p->log == NULL || st_log_record_epoch(p->log) < reader.epoch))
		return true;
	return p->log != NULL && kp_ids_differ(st_log_epoch_id(p->log, reader.epoch), reader.id);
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
