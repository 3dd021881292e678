/* truncation.c - see truncation.h. */
#include "src/core/replication/truncation.h"
#include "base/sched/sched.h"
#include "src/core/inside.h"
#include "src/core/partition/mark.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/epoch_jump.h"
#include "src/core/replication/follow.h"
#include "src/core/replication/replica.h"
#include "storage/integrity/aside.h"

enum { RETRY_MS = 200, STOP_PATIENCE_MS = 60000 };

/* True if the log has records that the pending truncation drops, or cannot be opened. */
static bool
is_due(struct core_partition *p)
{
	const struct core_truncation *t = &p->lineage->truncation;
	const struct meta_mirror_topic *m = p->topic->mirror;
	struct st_log *log;

	if (t->pending == KP_TRUNCATION_NONE)
		return false;
	if (core_open(p, &log) != RK_OK)
		return true;
	bool empty = core_start(p) == core_end(p);
	if (empty ? !core_read_only(p) || m->fail_back_epoch > t->epoch : st_log_record_epoch(log) >= t->epoch)
		return false; /* it may have been written after a stop */
	return t->pending == KP_TRUNCATION_ALL ? !empty || core_end(p) != t->offset : core_end(p) > t->offset;
}

/* The truncation was given up, but another leader would apply it until a later record is committed. */
static bool
awaits_commit(struct core_partition *p)
{
	const struct core_truncation *t = &p->lineage->truncation;
	struct st_log *log;

	if (t->pending != KP_TRUNCATION_TAIL || core_read_only(p) || core_open(p, &log) != RK_OK)
		return false;
	return p->high > rk_max(t->offset, core_start(p)) && p->high < core_end(p)
	    && st_log_epoch_at(log, p->high - 1) < t->epoch;
}

bool
core_truncation_hides(struct core_partition *p)
{
	if (p->lineage->truncation.epoch <= 0)
		return false;
	return (p->leads ? p->truncating : p->follow == NULL || !p->follow->electable || is_due(p)) || awaits_commit(p);
}

enum rk_err
core_truncation_check(struct core_partition *p, int64_t offset)
{
	struct core_rewind r = { .kind = CORE_TRUNCATE, .offset = offset };

	if (!core_cuts_remote(p, offset))
		return RK_OK;
	return p->tier == NULL ? RK_NOT_FOUND : core_of(p)->tiering->prepare_rewind(p, &r, false);
}

static enum rk_err
truncate_tail(struct core_partition *p, int64_t offset)
{
	int64_t lowest = rk_min(offset, core_start(p));
	/* If the log ended in a gap of compaction, no follower could reach its end. */
	enum rk_err err = st_log_end_below(p->log, &offset);

	offset = rk_max(offset, lowest);
	enum core_rewind_kind kind = offset <= core_start(p) ? CORE_RESTART : CORE_TRUNCATE;
	return err != RK_OK ? err : core_rewind_tiered(p, (struct core_rewind){ .kind = kind, .offset = offset });
}

/* Sets the leader's records aside, even committed ones, and logs that. The errors are those of core_rewind_tiered. */
static enum rk_err
apply(struct core_partition *p, enum kp_truncation kind, int64_t offset)
{
	struct st_log *log;
	char path[PATH_MAX];
	enum rk_err err = p->broken ? RK_KAFKA_STORAGE_ERROR : core_log_for_write(p, &log);

	rk_assert(p->leads && kind != KP_TRUNCATION_NONE);
	if (err != RK_OK || st_log_record_epoch(log) == ST_EPOCH_UNREAD)
		return err != RK_OK ? err : RK_KAFKA_STORAGE_ERROR;
	int64_t start = core_start(p), end = core_end(p);
	if (p->set != NULL)
		(void)core_set_epoch_start(p->set); /* fixes it before the log changes */
	st_log_abandon_epoch(log);
	err = kind == KP_TRUNCATION_ALL ? core_rewind(p, (struct core_rewind){ .kind = CORE_RESTART, .offset = offset })
	    : truncate_tail(p, offset);
	if (err == RK_OK && start < end)
		rk_say(RK_WARN, "Mirror %s: dropped offsets %" PRId64 " to %" PRId64 " of %s-%d. The records are saved in %s/*.cut; "
		    "see doc/recovery.md.", p->topic->mirror != NULL ? p->topic->mirror->mirror : "(deleted)",
		    kind == KP_TRUNCATION_ALL ? start : rk_max(start, core_end(p)), end - 1, p->topic->name.at, p->index,
		    st_log_path(log, path));
	return err;
}

/* A record of this leader's epoch ends the truncation for every later leader (is_due). An abort marker for a producer
 * that the log does not know has no other effect. */
static bool
append_decision(struct core_partition *p)
{
	const struct core *c = core_of(p);
	struct st_appended done;
	struct rk_arena a;
	int64_t producer_id = 0;

	if (core_jump_prepare(p) != RK_OK || st_log_producers(p->log) == NULL)
		return false;
	while (st_producers_get(st_log_producers(p->log), producer_id) != NULL)
		producer_id++;
	rk_arena_init(&a, SIZE_MAX);
	struct rk_str marker = core_marker_batch(producer_id, 0, 0, false, rk_wall(c->env), &a);
	enum rk_err err = marker.len < 0 ? RK_NO_MEMORY : st_log_append(p->log, (uint8_t *)(uintptr_t)marker.at,
	    (uint32_t)marker.len, p->leader_epoch, rk_now(c->env), &done);
	rk_arena_free(&a);
	if (err == RK_OK)
		core_appended(p, done.first, done.batches, (uint32_t)marker.len);
	else
		core_advance(p);
	return err == RK_OK;
}

/* The store has lost the records before the offset since the check, which src/tier reports after a minute of failed
 * reads. A stop must still yield a usable partition. */
static bool
gives_up(struct core_partition *p, enum rk_err err)
{
	if (err != RK_NOT_FOUND || p->tier == NULL || core_read_only(p)
	    || rk_now(core_of(p)->env) - p->topic->mirror_changed_ms < STOP_PATIENCE_MS || !append_decision(p))
		return false;
	rk_say(RK_WARN, "%s-%d: keeps the records from offset %" PRId64 " on, which its mirror could not drop.",
	    p->topic->name.at, p->index, p->lineage->truncation.offset);
	return true;
}

/* False: try again. */
static bool
prepare(struct core_partition *p)
{
	struct core *c = core_of(p);
	enum rk_err err = RK_OK;

	rk_assert(p->leads && p->truncating);
	if (!c->loaded || c->cut_off || p->restoring) /* until it has registered, the log may be newer than the metadata */
		return false;
	if (is_due(p))
		err = apply(p, (enum kp_truncation)p->lineage->truncation.pending, p->lineage->truncation.offset);
	if (err != RK_OK && err != RK_NOT_AT_HAND)
		rk_say_limited(&c->aside_lines, rk_now(c->env), RK_ERROR, "%s-%d: cannot truncate the log at offset %" PRId64 " for "
		    "its mirror (%s). Check the disk, its free space, and a tiered topic's store.", p->topic->name.at, p->index,
		    p->lineage->truncation.offset, rk_err_name(err));
	if (!p->leads || p->broken || (err != RK_OK && !gives_up(p, err)))
		return false;
	p->truncating = false;
	core_begin_epoch(p);
	core_advance(p);
	return true;
}

static void
prepare_some(struct rk_timer *timer, int64_t now_ms)
{
	struct core *c = rk_of(timer, struct core, truncation_timer);
	struct rk_slice slice = { 0 };
	bool progress = false;

	if (c->stopping)
		return;
	for (uint32_t n = rk_list_count(&c->truncations); n > 0 && !rk_list_empty(&c->truncations); n--) {
		struct core_partition *p = rk_of(c->truncations.next, struct core_partition, jump);
		rk_list_del(&p->jump);
		if (prepare(p))
			progress = true;
		else if (p->leads && !p->broken)
			rk_list_add(&c->truncations, &p->jump);
		if (!rk_slice_more(c->timers, &slice, RK_WORK_REPLICATION))
			break;
	}
	if (!rk_list_empty(&c->truncations))
		rk_timer_set(c->timers, timer, now_ms + (progress ? 0 : RETRY_MS));
}

void
core_truncation_init(struct core *c)
{
	rk_list_init(&c->truncations);
	c->truncation_timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = prepare_some, .work = RK_WORK_REPLICATION };
}

void
core_truncation_free(struct core *c)
{
	rk_timer_stop(c->timers, &c->truncation_timer);
}
