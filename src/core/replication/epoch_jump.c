/* epoch_jump.c - see epoch_jump.h. */
#include "src/core/replication/epoch_jump.h"
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "base/sched/sched.h"
#include "src/core/inside.h"
#include "src/core/partition/mark.h"
#include "src/core/replication/mirror.h"
#include "src/core/replication/replica.h"

enum { RETRY_MS = 200, MARKER_BYTES = 128 };

/* Builds abort markers for up to EPOCH_JUMP_MARKERS open transactions, end to end. */
static uint32_t
build_markers(const struct st_producers *all, int64_t wall_ms, uint8_t *to, struct rk_arena *a)
{
	const struct st_producer *s = NULL;
	uint32_t len = 0;

	for (uint32_t count = 0; !rk_limit_reached(EPOCH_JUMP_MARKERS, count) && (s = st_producers_walk(all, s)) != NULL;) {
		if (s->txn_first < 0)
			continue;
		struct rk_str marker = core_marker_batch(s->id, s->epoch, rk_max(s->coordinator_epoch, 0), false, wall_ms, a);
		if (marker.len < 0)
			return 0;
		rk_assert(marker.len <= MARKER_BYTES);
		memcpy(to + len, marker.at, (size_t)marker.len);
		len += (uint32_t)marker.len;
		count++;
	}
	return len;
}

static enum rk_err
abort_some(struct core_partition *p, int32_t epoch)
{
	struct core *c = core_of(p);
	struct st_appended done;
	struct rk_arena a;

	rk_arena_init(&a, SIZE_MAX);
	uint8_t *markers = rk_arena_raw(&a, RK_DEFAULT_EPOCH_JUMP_MARKERS * MARKER_BYTES);
	uint32_t len = markers == NULL ? 0 : build_markers(st_log_producers(p->log), rk_wall(c->env), markers, &a);
	enum rk_err err = len == 0 ? RK_NO_MEMORY : st_log_append(p->log, markers, len, epoch, rk_now(c->env), &done);
	rk_arena_free(&a);
	st_log_begin_epoch(p->log, p->leader_epoch);
	if (err != RK_OK) {
		core_advance(p);
		return RK_KAFKA_STORAGE_ERROR;
	}
	rk_say(RK_INFO, "%s-%d: aborted %" PRIu32 " transaction%s that the source cluster had left open, at offset %" PRId64
	    ".", p->topic->name.at, p->index, done.batches, done.batches == 1 ? "" : "s", done.first);
	core_appended(p, done.first, done.batches, len);
	return RK_OK;
}

enum rk_err
core_jump_prepare(struct core_partition *p)
{
	struct st_log *log;

	if (!kp_history_promoted(0, p->leader_epoch))
		return RK_OK;
	rk_assert(p->leads && !core_read_only(p));
	if (core_open(p, &log) != RK_OK || core_broken(p))
		return RK_KAFKA_STORAGE_ERROR;
	int32_t last = log == NULL ? p->leader_epoch : st_log_record_epoch(log);
	if (!kp_history_promoted(last, p->leader_epoch))
		return RK_OK;
	if (core_of(p)->stopping)
		return RK_NOT_LEADER_OR_FOLLOWER;
	if (last == ST_EPOCH_UNREAD || st_log_producers(log) == NULL)
		return RK_KAFKA_STORAGE_ERROR;
	if (p->set != NULL)
		(void)core_set_epoch_start(p->set);
	/* An empty log has forgotten its last epoch, which may have been above the one that markers usually get. */
	bool unknown = last < 0 && st_log_start(log) == st_log_end(log);
	while (st_log_first_open(log) >= 0) {
		enum rk_err err = abort_some(p, unknown ? p->leader_epoch : kp_history_closing_epoch(p->leader_epoch));
		if (err != RK_OK)
			return err;
		RK_RARE("mirror: a stop aborts open transactions");
	}
	st_producers_forget_idle(st_log_producers(log));
	return RK_OK;
}

static void
prepare_some(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, jump_timer);
	const struct rk_list *last = c->jumps.prev;
	struct rk_slice slice = { 0 };
	bool progress = false;

	if (c->stopping)
		return;
	for (uint32_t n = 0; !rk_list_empty(&c->jumps) && !rk_limit_reached(EPOCH_JUMP_PARTITIONS, n); n++) {
		struct core_partition *p = rk_of(c->jumps.next, struct core_partition, jump);
		bool done = core_broken(p) || (core_check_leader(p, -1) == RK_OK && core_jump_prepare(p) == RK_OK);
		rk_list_del(&p->jump);
		if (!done) {
			RK_RARE("mirror: the first epoch after a stop is prepared again");
			rk_list_add(&c->jumps, &p->jump);
		}
		progress |= done;
		if (&p->jump == last || !rk_slice_more(c->timers, &slice, RK_WORK_REPLICATION))
			break;
	}
	if (!rk_list_empty(&c->jumps))
		rk_timer_set(c->timers, timer, now_ms + (progress ? 0 : RETRY_MS));
}

void
core_jump_schedule(struct core_partition *p)
{
	struct core *c = core_of(p);

	if (!kp_history_promoted(0, p->leader_epoch) || core_jump_scheduled(p))
		return;
	rk_list_add(&c->jumps, &p->jump);
	rk_timer_set(c->timers, &c->jump_timer, rk_now(c->env));
}

void
core_jump_cancel(struct core_partition *p)
{
	rk_list_del(&p->jump);
}

bool
core_jump_scheduled(const struct core_partition *p)
{
	return !rk_list_empty(&p->jump);
}

void
core_jump_init(struct core *c)
{
	rk_list_init(&c->jumps);
	c->jump_timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = prepare_some, .work = RK_WORK_REPLICATION };
}

void
core_jump_free(struct core *c)
{
	rk_timer_stop(c->timers, &c->jump_timer);
}
