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
#include "storage/log/retired.h"

enum { RETRY_MS = 200 };

static struct core_decision
apply_with_log(struct core_partition *p, enum core_event_kind kind)
{
	struct st_log *log;

	return core_apply(p, &(struct core_event){ .kind = kind, .err = core_open(p, &log) });
}

bool
core_truncation_hides(struct core_partition *p)
{
	return p->lineage->truncation.epoch > 0 && apply_with_log(p, CORE_ON_READ).action != CORE_PROCEED;
}

enum rk_err
core_truncation_check(struct core_partition *p, int64_t offset)
{
	struct core_rewind r = { .kind = CORE_TRUNCATE, .offset = offset };

	if (!core_cuts_remote(p, offset))
		return RK_OK;
	return p->tier == NULL ? RK_NOT_FOUND : core_of(p)->tiering->prepare_rewind(p, &r, false);
}

enum rk_err
core_truncation_inherit(struct core_partition *p, struct rk_str producers)
{
	struct st_producers *parsed = producers.len > 0 ? st_producers_new() : NULL;
	enum rk_err err = parsed != NULL ? st_producers_import(parsed, producers) : RK_OK;

	if (err == RK_OK)
		core_set_inheritance(p, parsed);
	else
		st_producers_free(parsed);
	return err;
}

/* Sets the leader's records aside, even committed ones, and logs that. The errors are those of core_rewind_tiered. */
static enum rk_err
drop_records(struct core_partition *p, struct core_rewind r)
{
	struct st_log *log;
	char path[PATH_MAX];
	enum rk_err err = core_broken(p) ? RK_KAFKA_STORAGE_ERROR : core_log_for_write(p, &log);

	if (err != RK_OK)
		return err;
	int64_t start = core_start(p), end = core_end(p);
	if (p->set != NULL)
		(void)core_set_epoch_start(p->set); /* fixes it before the log changes */
	st_log_abandon_epoch(log);
	err = core_rewind_tiered(p, r);
	if (err == RK_OK && start < end)
		rk_say(RK_WARN, "Mirror %s: dropped offsets %" PRId64 " to %" PRId64 " of %s-%d. The records are saved in %s/*.cut; "
		    "see doc/recovery.md.", p->topic->mirror != NULL ? p->topic->mirror->mirror : "(deleted)",
		    r.kind == CORE_RESTART ? start : rk_max(start, core_end(p)), end - 1, p->topic->name.at, p->index,
		    st_log_path(log, path));
	return err;
}

/* A record of this leader's epoch ends the truncation for every later leader. An abort marker for a producer that
 * the log does not know has no other effect. */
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

/* False: try again. */
static bool
prepare(struct core_partition *p)
{
	struct core *c = core_of(p);
	int64_t offset = p->lineage->truncation.offset;
	struct core_decision d = apply_with_log(p, CORE_ON_TRUNCATION_DUE);
	struct core_event done = { .kind = CORE_ON_TRUNCATED, .err = d.err };

	rk_assert(p->leads && core_truncating(p));
	if (d.wait_ms > 0)
		return false;
	if (d.action == CORE_REWIND)
		done.err = drop_records(p, d.rewind);
	if (done.err == RK_OK && p->log != NULL)
		done.err = st_log_inherit_producers(p->log, p->lineage->inheritance);
	if (done.err != RK_OK && done.err != RK_NOT_AT_HAND)
		rk_say_limited(&c->aside_lines, rk_now(c->env), RK_ERROR, "%s-%d: cannot truncate the log at offset %" PRId64 " for "
		    "its mirror (%s). Check the disk, its free space, and a tiered topic's store.", p->topic->name.at, p->index,
		    offset, rk_err_name(done.err));
	d = core_apply(p, &done);
	if (d.action == CORE_GIVE_UP && append_decision(p)) {
		rk_say(RK_WARN, "%s-%d: keeps the records from offset %" PRId64 " on, which its mirror could not drop.",
		    p->topic->name.at, p->index, offset);
		d = core_apply(p, &(struct core_event){ .kind = CORE_ON_TRUNCATED });
	}
	if (d.action != CORE_PROCEED)
		return false;
	core_set_inheritance(p, NULL);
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
		else if (p->leads && !core_broken(p))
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
