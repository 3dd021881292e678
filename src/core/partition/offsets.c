/* offsets.c - see offsets.h. */
#include "src/core/partition/offsets.h"
#include "base/formats/clock.h"
#include "base/logging/rare.h"
#include "src/core/events.h"
#include "src/core/inside.h"
#include "src/core/replication/feed.h"
#include "src/core/replication/follow.h"
#include "src/core/replication/replica.h"
#include "src/core/upkeep/shared_retention.h"
#include "storage/integrity/aside.h"
#include "storage/integrity/stale.h"
#include "storage/integrity/rebuild.h"
#include "storage/log/retired.h"

static void
check_offsets(const struct core_partition *p)
{
	if (st_log_broken(p->log))
		return; /* it may have stopped in the middle of a change */
	rk_assert(st_log_start(p->log) <= p->high);
	rk_assert(p->high <= st_log_end(p->log));
	rk_assert(p->opened_end <= st_log_end(p->log));
}

/* Records below the local log start were committed, or they would not have been deleted. */
static void
clamp_to_log(struct core_partition *p)
{
	p->high = rk_min(p->high, st_log_end(p->log));
	if (!st_log_broken(p->log))
		p->high = rk_max(p->high, st_log_local_start(p->log));
	p->opened_end = rk_min(p->opened_end, st_log_end(p->log));
	check_offsets(p);
}

/* --- opening */
void
core_offsets_load(struct core_partition *p, int64_t checkpointed_high)
{
	rk_assert(p->log == NULL);
	p->high = rk_max(checkpointed_high, 0);
}

void
core_offsets_open(struct core_partition *p, struct st_log *log)
{
	rk_assert(p->log == NULL && log != NULL);
	p->log = log;
	p->found = false;
	p->opened_end = st_log_end(log);
	p->high = rk_max(p->high, st_log_local_start(log));
	clamp_to_log(p);
}

/* --- rewinding */
static enum rk_err
postponed(struct core_partition *p, int64_t offset, enum rk_err err)
{
	struct core *c = core_of(p);
	char path[PATH_MAX];

	rk_say_limited(&c->aside_lines, rk_now(c->env), RK_ERROR,
	    "%s: the leader (broker %d) does not have the records from offset %" PRId64 " on, and saving them to .cut files "
	    "before truncation failed (%s). Nothing is deleted, and replication is paused. Free disk space, or check the "
	    "disk.", st_log_path(p->log, path), p->leader, offset, rk_err_name(err));
	return err;
}

static void
report_truncated_aside(struct core_partition *p, int64_t offset, int64_t end)
{
	char path[PATH_MAX];

	if (core_read_only(p)) {
		rk_say(RK_WARN, "%s-%d: truncated this mirror topic's log from offset %" PRId64 " to %" PRId64 " to match the leader "
		    "(broker %d). The records are saved in %s/*.cut; see doc/recovery.md.", p->topic->name.at, p->index, end, offset,
		    p->leader, st_log_path(p->log, path));
		return;
	}
	if (offset >= p->high) {
		RK_RARE("rewind: records of an earlier process are set aside");
		rk_say(RK_WARN,
		    "%s-%d: truncated the log because the leader (broker %d) does not have offsets "
		    "%" PRId64 " to %" PRId64 ". They were written before this node restarted, so it is unknown whether they were "
		    "committed. The records are saved in %s/*.cut; see doc/recovery.md.",
		    p->topic->name.at, p->index, p->leader, offset, end - 1, st_log_path(p->log, path));
		return;
	}
	RK_RARE("rewind: a follower truncates below its high watermark");
	core_of(p)->committed_truncations++;
	rk_say(RK_ERROR,
	    "%s-%d: broker %d became leader without records that were committed here (an unclean leader election, or it lost "
	    "its disk). Truncated the log from offset %" PRId64 " to %" PRId64 ", below the high watermark "
	    "%" PRId64 ". The records are saved in %s/*.cut; doc/recovery.md describes how to restore them.",
	    p->topic->name.at, p->index, p->leader, end, offset, p->high, st_log_path(p->log, path));
}

static enum rk_err
truncate_aside(struct core_partition *p, const struct core_rewind *r, int64_t *aside_bytes)
{
	if (r->producers.at == NULL || r->offset <= st_log_start(p->log))
		return st_log_truncate_aside(p->log, r->offset, aside_bytes);
	const struct st_rebuild b = { st_log_start(p->log), r->offset, st_log_epochs(p->log), r->producers };
	return b.epochs == NULL ? RK_KAFKA_STORAGE_ERROR : st_log_rebuild_aside(p->log, &b, aside_bytes);
}

/* The functions of the kinds change only the log. With aside_bytes NULL, they delete the records. A leader's caller
 * writes its own log line. */
static enum rk_err
truncate_log(struct core_partition *p, const struct core_rewind *r, int64_t *aside_bytes)
{
	int64_t end = st_log_end(p->log);
	enum rk_err err;

	if (aside_bytes == NULL) {
		err = st_log_truncate(p->log, r->offset);
		if (err == RK_OK && r->offset < end && !r->quiet)
			core_log_truncated(p, end);
		return err;
	}
	err = truncate_aside(p, r, aside_bytes);
	if (p->leads)
		return err;
	if (err != RK_OK)
		return postponed(p, r->offset, err);
	report_truncated_aside(p, r->offset, end);
	return RK_OK;
}

static enum rk_err
restart_log(struct core_partition *p, const struct core_rewind *r, int64_t *aside_bytes)
{
	int64_t first = st_log_start(p->log);
	char path[PATH_MAX];
	enum rk_err err = st_log_restart_aside(p->log, r->offset, aside_bytes);

	if (p->leads)
		return err;
	if (err != RK_OK)
		return postponed(p, first, err);
	RK_RARE("rewind: a follower shares no record with its leader");
	rk_say(RK_WARN, "%s-%d: this replica cannot continue its log from the leader's (broker %d), and restarts at offset %"
	    PRId64 ". Its records are saved in %s/*.cut; see doc/recovery.md.", p->topic->name.at, p->index, p->leader,
	    r->offset, st_log_path(p->log, path));
	return RK_OK;
}

static enum rk_err
skip_ahead(struct core_partition *p, const struct core_rewind *r, int64_t *aside_bytes)
{
	int64_t first = st_log_start(p->log), end = st_log_end(p->log);
	char path[PATH_MAX];
	enum rk_err err;

	rk_assert(r->offset >= end && !p->leads);
	if (aside_bytes == NULL) {
		err = st_log_restart(p->log, r->offset);
		if (err == RK_NO_SPACE) /* makes room for the next attempt, since a follower does not apply retention.ms */
			(void)core_raise_start(p, end, CORE_DELETE_SEGMENTS);
	} else {
		err = st_log_restart_aside(p->log, r->offset, aside_bytes);
		if (err != RK_OK)
			return postponed(p, first, err);
		rk_say(RK_WARN, "%s-%d: broker %d no longer has offsets %" PRId64 " to %" PRId64 ", although retention has not "
		    "expired them. The records are saved in %s/*.cut. If DeleteRecords removed them, delete those files; otherwise "
		    "see doc/recovery.md.", p->topic->name.at, p->index, p->leader, first, end - 1, st_log_path(p->log, path));
	}
	if (err != RK_OK)
		return err;
	RK_RARE("rewind: a follower skips to its leader's log start");
	core_log_restarted(p, end);
	return RK_OK;
}

static enum rk_err
rebuild_log(struct core_partition *p, const struct core_rewind *r, int64_t *aside_bytes)
{
	const struct st_rebuild b = { r->remote_start, r->offset, r->epochs, r->producers };
	int64_t first = st_log_local_start(p->log), end = st_log_end(p->log);
	char path[PATH_MAX];

	rk_assert(r->remote_start <= r->offset);
	if (r->remote_start == r->offset)
		return aside_bytes == NULL ? st_log_restart(p->log, r->offset) : st_log_restart_aside(p->log, r->offset, aside_bytes);
	if (aside_bytes == NULL)
		return st_log_rebuild(p->log, b.start, b.end, b.epochs, b.producers);
	enum rk_err err = st_log_rebuild_aside(p->log, &b, aside_bytes);
	if (err == RK_OK && !p->leads)
		rk_say(RK_WARN, "%s-%d: the leader (broker %d) has another history than this replica. The local offsets %" PRId64
		    " to %" PRId64 " are saved in %s/*.cut; see doc/recovery.md.", p->topic->name.at, p->index, p->leader, first,
		    end - 1, st_log_path(p->log, path));
	return err;
}

static enum rk_err
recopy_log(struct core_partition *p, const struct core_rewind *r, int64_t *aside_bytes)
{
	int64_t end = st_log_end(p->log);
	bool keeps = aside_bytes != NULL;
	enum rk_err err = keeps ? st_stale_restart(p->log, r->offset, aside_bytes) : st_log_restart(p->log, r->offset);

	if (err == RK_OK)
		rk_say(RK_WARN, "%s-%d: the leader (broker %d) has compacted its log beyond offset %" PRId64 ", where this replica "
		    "ended, and may have removed tombstones or transaction markers (delete.retention.ms). Copying the log again "
		    "from offset %" PRId64 ".%s", p->topic->name.at, p->index, p->leader, end, r->offset,
		    keeps ? " The former log is saved in *.stale-*.cut files; see doc/recovery.md." : "");
	return err;
}

/* The log no longer continues what its readers have seen. The followers fetch anew, and find the difference. */
static void
reset_leader(struct core_partition *p)
{
	if (p->set != NULL)
		core_set_rewound(p);
	core_wake_all(p, RK_NOT_LEADER_OR_FOLLOWER);
}

enum rk_err
core_rewind(struct core_partition *p, struct core_rewind r)
{
	static enum rk_err (*const change[])(struct core_partition *, const struct core_rewind *, int64_t *) = {
		[CORE_TRUNCATE] = truncate_log, [CORE_RESTART] = restart_log, [CORE_SKIP_AHEAD] = skip_ahead,
		[CORE_REBUILD] = rebuild_log, [CORE_RECOPY] = recopy_log };
	struct core *c = core_of(p);
	struct st_log *log;
	int64_t aside_bytes = 0;

	rk_assert(r.offset >= 0 && r.kind < rk_countof(change));
	rk_assert(!p->leads || p->restoring || core_truncating(p) || core_read_only(p));
	enum rk_err err = core_broken(p) ? RK_KAFKA_STORAGE_ERROR : core_log_for_write(p, &log);
	if (err != RK_OK)
		return err;
	int64_t end = st_log_end(log);
	bool removes = r.kind != CORE_TRUNCATE || r.offset < end;
	if (removes)
		core_notify_before_rewind(p, r.kind == CORE_TRUNCATE ? r.offset : 0);
	struct core_event e = { .kind = CORE_ON_REWIND, .rewind = &r, .offset = end,
		.epoch = r.epochs == NULL || end == 0 ? -1 : st_epochs_at(r.epochs, end - 1) };
	err = change[r.kind](p, &r, core_apply(p, &e).action == CORE_DELETE ? NULL : &aside_bytes);
	e.kind = CORE_ON_REWOUND;
	e.err = err;
	(void)core_apply(p, &e);
	if (err == RK_OK && !removes && st_log_end(log) == end)
		return RK_OK;
	rk_assert(err != RK_OK || st_log_end(log) <= r.offset);
	rk_assert(err != RK_OK || r.kind == CORE_TRUNCATE || st_log_local_start(log) == r.offset);
	clamp_to_log(p);
	core_notify_rewind(p);
	if (err == RK_OK)
		c->set_aside_bytes += (uint64_t)aside_bytes;
	if (p->leads)
		reset_leader(p);
	core_dirty(p);
	core_dirs_tick(c);
	core_advance(p);
	return err == RK_OK && core_broken(p) ? RK_KAFKA_STORAGE_ERROR : err; /* a checkpoint may have failed the directory */
}

enum rk_err
core_rewind_to_batch(struct core_partition *p, int64_t base)
{
	const struct st_producers *own = st_log_producers(p->log);
	struct st_producers *kept = st_producers_new();

	rk_assert(core_start(p) == core_end(p) && base < core_end(p));
	if (own != NULL)
		st_producers_inherit(kept, own, base);
	enum rk_err err = core_rewind(p, (struct core_rewind){ .kind = p->leads ? CORE_RESTART : CORE_TRUNCATE,
	    .offset = base, .quiet = true });
	if (err == RK_OK)
		err = st_log_inherit_producers(p->log, kept);
	st_producers_free(kept);
	return err;
}

bool
core_cuts_remote(const struct core_partition *p, int64_t offset)
{
	return p->log != NULL && offset > st_log_start(p->log) && st_log_is_remote(p->log, offset);
}

enum rk_err
core_rewind_tiered(struct core_partition *p, struct core_rewind r)
{
	bool remote = r.kind == CORE_TRUNCATE && core_cuts_remote(p, r.offset);
	enum rk_err err = remote ? RK_NOT_FOUND : RK_OK;

	if (p->tier != NULL && !core_broken(p) && (remote || r.asks_leader))
		err = core_of(p)->tiering->prepare_rewind(p, &r, r.asks_leader);
	if (err == RK_NOT_FOUND && r.may_empty)
		err = RK_OK;
	return err == RK_OK ? core_rewind(p, r) : err;
}

/* --- the log start */
static void
start_raised(struct core_partition *p)
{
	check_offsets(p);
	core_dirty(p);
	if (p->set != NULL)
		core_feeds_moved(p->set, false);
}

/* With wall_ms 0, retention.ms is ignored. */
static void
delete_segments(struct core_partition *p, int64_t wall_ms)
{
	struct core *c = core_of(p);
	struct st_deleted deleted[ST_RETENTION_RULES] = { { 0 } };

	if (p->log == NULL || core_broken(p) || c->stopping)
		return;
	check_offsets(p);
	int64_t start = st_log_start(p->log);
	const struct st_rules rules = p->topic->rules.uploads ? p->topic->rules : core_shared_retention(p);
	int64_t expirable = c->configs_outdated || p->restoring ? 0 : p->branching ? p->high - 1 : p->high;
	int64_t limit = rk_max(rk_min(start, p->high), expirable);
	int64_t freed = st_log_apply_retention(p->log, &rules, limit, wall_ms, deleted);
	core_log_deleted_segments(p, deleted);
	int64_t oldest_end, oldest_ms = st_log_oldest_ms(p->log, &oldest_end);
	core_problem_timestamp(p, oldest_ms, oldest_end);
	if (freed == 0 && st_log_start(p->log) == start)
		return;
	rk_assert(st_log_start(p->log) >= start);
	start_raised(p);
	core_dirs_tick(c);
}

bool
core_raise_start(struct core_partition *p, int64_t offset, enum core_segments segments)
{
	offset = rk_min(offset, p->high);
	if (p->log == NULL || offset <= st_log_start(p->log) || st_log_set_start(p->log, offset) != RK_OK)
		return false;
	rk_assert(st_log_start(p->log) == offset);
	start_raised(p);
	if (segments == CORE_DELETE_SEGMENTS) {
		delete_segments(p, 0);
	} else {
		st_log_keep_start(p->log);
		core_wake_readers(p); /* they may wait for remote records that are gone now */
	}
	return true;
}

/* A follower learns of expired records from its leader's log start. A replica without a leader must still be able to
 * free its disk, but it may lead next, so its own clock is not enough. */
void
core_apply_retention(struct core_partition *p)
{
	struct rk_env *env = core_of(p)->env;
	bool expires = p->leads || p->replicas <= 1 || (p->leader < 0 && env->peer_clocks.state == RK_PEER_CLOCKS_KNOWN);

	delete_segments(p, expires ? rk_expiry_date(env) : 0);
}

void
core_set_configs_outdated(struct core *c, bool outdated)
{
	c->configs_outdated = outdated;
}

bool
core_configs_outdated(const struct core *c)
{
	return c->configs_outdated;
}

/* --- the high watermark */
void
core_raise_high(struct core_partition *p, int64_t offset)
{
	if (offset <= p->high)
		return;
	rk_assert(p->log != NULL && offset <= st_log_end(p->log));
	p->high = offset;
	st_log_replicated(p->log, offset);
	core_wake_readers(p);
	core_dirty(p);
	if (p->set != NULL)
		core_feeds_moved(p->set, false);
	core_wake_acks(p);
}

void
core_offsets_moved(struct core_partition *p)
{
	core_follow_reset(p);
}
