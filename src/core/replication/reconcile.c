/* reconcile.c - how a follower's log comes to agree with its leader's: see reconcile.h. */
#include "src/core/replication/reconcile.h"
#include "base/logging/rare.h"

typedef struct core_reconcile_decision decision;

/* --- the leader */

enum rk_err
core_reconcile_epoch_end(const struct core_log_view *log, int32_t leader_epoch, int32_t asked, int32_t *epoch,
    int64_t *end)
{
	*epoch = -1;
	*end = -1;
	if (asked == -1 || asked > leader_epoch)
		return RK_OK;
	if (log->epoch_end == NULL || asked == leader_epoch) {
		*epoch = asked;
		*end = log->end;
		return RK_OK;
	}
	enum rk_err err = asked >= 0 ? log->epoch_end(log->arg, asked, epoch, end) : RK_OK;
	if (err != RK_OK)
		return err;
	rk_assert(*end <= log->end && (*epoch < 0 || *epoch <= asked));
	if (*epoch < 0) {
		*epoch = asked;
		*end = rk_max(*end, log->start); /* compaction may have removed all of epoch 0 */
	}
	return RK_OK;
}

enum rk_err
core_reconcile_fetch(const struct core_log_view *log, int32_t leader_epoch, int64_t offset, int32_t last_epoch,
    int32_t *epoch, int64_t *end)
{
	int32_t common;
	int64_t common_end;

	*epoch = -1;
	*end = -1;
	if (last_epoch >= 0) {
		enum rk_err err = core_reconcile_epoch_end(log, leader_epoch, last_epoch, &common, &common_end);
		if (err != RK_OK)
			return err;
		if (common_end < 0 || offset < log->start)
			return RK_OFFSET_OUT_OF_RANGE;
		if (common < last_epoch || common_end < offset) {
			rk_assert(common >= 0);
			*epoch = common;
			*end = common_end;
			return RK_OK;
		}
	}
	return offset < log->start || offset > log->end ? RK_OFFSET_OUT_OF_RANGE : RK_OK;
}

/* --- the follower */

/* A tiered log that crashed before its new start was checkpointed seems to have a remote range. It counts as empty. */
static bool
is_empty(const struct core_replica_view *r)
{
	return r->log.start == r->log.end || r->epochless;
}

/* An empty log has no epoch to compare, and its start may belong to a branch that an unclean election dropped. It would
 * then hide records of the leader. A fetch is too late to find out, because it can put this replica into the ISR. */
static bool
start_is_doubtful(const struct core_replica_view *r)
{
	return !r->start_verified && r->log.end > 0 && is_empty(r) && !r->electable;
}

/* A leader cannot compare a log that ends exactly at its log start. Uncommitted records there may belong to another
 * branch, whose transactions would never end. This too must be found out before the first fetch. */
static bool
tail_is_doubtful(const struct core_replica_view *r)
{
	return !r->tail_verified && r->high < r->log.end && !r->electable;
}

/* Once the leader may have seen the position of an empty log, that log must not go back, even if the response is
 * lost. */
static decision
on_fetch_due(const struct core_replica_view *r)
{
	if (start_is_doubtful(r) || tail_is_doubtful(r))
		return (decision){ .action = CORE_LOG_ASK_END };
	return (decision){ .action = CORE_LOG_KEEP, .verifies_start = is_empty(r), .verifies_tail = true };
}

/* The leader's log has the epoch, or the largest one below the follower's last, up to the offset. */
static decision
on_diverged(const struct core_replica_view *r, const struct core_reconcile_event *e)
{
	const struct core_log_view *log = &r->log;
	int32_t own_epoch;
	int64_t own_end, to;

	rk_assert(log->epoch_end != NULL);
	/* The logs differ at or below the leader's log start. The records below it may differ too, and their open
	 * transactions would never end. */
	bool unverifiable = r->mirror || log->start < e->leader_start;
	if (unverifiable && e->leader_start > 0 && e->offset <= e->leader_start && e->offset < log->end) {
		RK_RARE("follower: diverged at or below the leader's log start");
		return (decision){ .action = CORE_LOG_START_OVER, .offset = e->leader_start };
	}
	enum rk_err err = log->epoch_end(log->arg, e->epoch, &own_epoch, &own_end);
	if (err != RK_OK)
		return (decision){ .action = CORE_LOG_UNREADABLE, .err = err };
	if (own_epoch < 0) /* all records are of later epochs, which the leader does not have */
		to = rk_min(log->start, e->offset);
	else
		to = own_epoch == e->epoch ? rk_min(own_end, e->offset) : own_end;
	/* Nothing stays. The log start may belong to the dropped branch, and would then hide records of the leader.
	 * A replica that can be elected must not go back below offsets that the leader still has as committed. */
	if (e->leader_start >= 0 && (to < log->start || (to == log->start && !r->electable))) {
		RK_RARE("follower: a divergence left no record");
		to = rk_min(to, e->leader_start);
	}
	RK_RARE("follower: truncated after a divergence");
	return (decision){ .action = CORE_LOG_TRUNCATE, .offset = rk_max(0, rk_min(to, log->end)) };
}

static decision
on_served(const struct core_replica_view *r, const struct core_reconcile_event *e)
{
	const struct core_log_view *log = &r->log;

	/* This log ends inside the leader's first batch. */
	if (log->start < log->end && log->end == e->leader_start && e->offset >= 0 && e->offset < log->end)
		return (decision){ .action = CORE_LOG_START_OVER, .offset = log->end, .verifies_start = true };
	return (decision){ .action = CORE_LOG_KEEP, .verifies_start = true }; /* the leader may propose it from now on */
}

/* A doubtful tail is cut only after a comparison of epochs, which may show a difference. A doubtful remote range is
 * dropped as a whole. */
static decision
on_listed_end(const struct core_replica_view *r, int64_t end)
{
	bool asks = end >= r->log.end || tail_is_doubtful(r) || (r->epochless && start_is_doubtful(r));

	return (decision){ .action = asks ? CORE_LOG_ASK_START : CORE_LOG_TRUNCATE, .offset = end };
}

static decision
on_listed_start(const struct core_replica_view *r, int64_t start)
{
	decision d = { .action = CORE_LOG_KEEP, .offset = start, .verifies_tail = true };

	if (start > r->log.end || (start == r->log.end && tail_is_doubtful(r))) {
		RK_RARE("follower: the leader had deleted the next record");
		d.action = CORE_LOG_SKIP;
	} else if (start < r->log.end && start_is_doubtful(r)) {
		RK_RARE("follower: an empty log went back to the leader's start");
		d.action = CORE_LOG_TRUNCATE;
		d.offset = rk_min(start, r->log.start);
	}
	d.verifies_start = d.action != CORE_LOG_KEEP || is_empty(r);
	return d;
}

struct core_reconcile_decision
core_reconcile(const struct core_replica_view *r, const struct core_reconcile_event *e)
{
	rk_assert(r->log.start >= 0 && r->log.start <= r->log.end);
	switch (e->kind) {
	case CORE_FETCH_DUE:
		return on_fetch_due(r);
	case CORE_FETCH_OUT_OF_RANGE:
		return (decision){ .action = CORE_LOG_ASK_END };
	case CORE_FETCH_DIVERGED:
		return on_diverged(r, e);
	case CORE_FETCH_SERVED:
		return on_served(r, e);
	case CORE_LISTED_END:
		return on_listed_end(r, e->offset);
	case CORE_LISTED_START:
		break;
	}
	return on_listed_start(r, e->offset);
}
