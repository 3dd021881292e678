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
delete_records(struct core_partition *p, const struct core_rewind *r)
{
	if (r->kind == CORE_TRUNCATE)
		return st_log_truncate(p->log, r->offset);
	if (r->kind == CORE_REBUILD && r->remote_start < r->offset)
		return st_log_rebuild(p->log, r->remote_start, r->offset, r->epochs, r->producers);
	enum rk_err err = st_log_restart(p->log, r->offset);
	if (err == RK_NO_SPACE && r->kind == CORE_SKIP_AHEAD) /* makes room, since a follower does not apply retention.ms */
		(void)core_raise_start(p, st_log_end(p->log), CORE_DELETE_SEGMENTS);
	return err;
}

static enum rk_err
set_records_aside(struct core_partition *p, const struct core_rewind *r, int64_t *bytes)
{
	struct st_log *log = p->log;

	if (r->kind == CORE_RECOPY)
		return st_stale_restart(log, r->offset, bytes);
	if (r->kind == CORE_REBUILD && r->remote_start < r->offset)
		return st_log_rebuild_aside(log, &(struct st_rebuild){ r->remote_start, r->offset, r->epochs, r->producers }, bytes);
	if (r->kind != CORE_TRUNCATE)
		return st_log_restart_aside(log, r->offset, bytes);
	if (r->producers.at == NULL || r->offset <= st_log_start(log))
		return st_log_truncate_aside(log, r->offset, bytes);
	const struct st_rebuild b = { st_log_start(log), r->offset, st_log_epochs(log), r->producers };
	return b.epochs == NULL ? RK_KAFKA_STORAGE_ERROR : st_log_rebuild_aside(log, &b, bytes);
}

static void
log_set_aside(struct core_partition *p, const struct core_rewind *r, int64_t first, int64_t end)
{
	const char *why = "has another history than this replica";
	enum rk_level level = RK_WARN;
	char path[PATH_MAX];

	if (r->kind == CORE_SKIP_AHEAD) {
		why = "starts after them, and may have lost them. If DeleteRecords removed them, delete the files";
	} else if (r->kind == CORE_RESTART) {
		RK_RARE("rewind: a follower shares no record with its leader");
	} else if (r->kind == CORE_TRUNCATE && core_read_only(p)) {
		why = "has truncated this mirror topic";
	} else if (r->kind == CORE_TRUNCATE && r->offset >= p->high) {
		RK_RARE("rewind: records of an earlier process are set aside");
		why = "does not have them. They were written before this node restarted, so they may have been committed";
	} else if (r->kind == CORE_TRUNCATE) {
		RK_RARE("rewind: a follower truncates below its high watermark");
		core_of(p)->committed_truncations++;
		level = RK_ERROR;
		why = "lacks records below the high watermark (an unclean leader election, or it lost its disk)";
	}
	rk_say(level, "%s-%d: removed the offsets %" PRId64 " to %" PRId64 " from the log, because the leader (broker %d) %s. "
	    "The records are saved in %s/*.cut; see doc/recovery.md.", p->topic->name.at, p->index, first, end - 1, p->leader,
	    why, st_log_path(p->log, path));
}

enum rk_err
core_truncate_departed(struct core *c, struct st_log *log, int64_t offset)
{
	int64_t bytes = 0;
	enum rk_err err = st_log_truncate_aside(log, offset, &bytes);

	c->set_aside_bytes += err == RK_OK ? (uint64_t)bytes : 0;
	return err;
}

/* Changes only the log. A leader's caller writes its own log line. */
static enum rk_err
change_log(struct core_partition *p, const struct core_rewind *r, bool aside)
{
	struct core *c = core_of(p);
	int64_t first = r->kind == CORE_TRUNCATE ? r->offset : st_log_local_start(p->log);
	int64_t end = st_log_end(p->log), bytes = 0;
	enum rk_err err = aside ? set_records_aside(p, r, &bytes) : delete_records(p, r);
	char path[PATH_MAX];

	c->set_aside_bytes += err == RK_OK ? (uint64_t)bytes : 0;
	if (err != RK_OK && aside && !p->leads)
		rk_say_limited(&c->aside_lines, rk_now(c->env), RK_ERROR, "%s: the leader (broker %d) does not have the records "
		    "from offset %" PRId64 " on, and saving them to .cut files before truncation failed (%s). Nothing is "
		    "deleted, and replication is paused. Free disk space, or check the disk.", st_log_path(p->log, path), p->leader,
		    first, rk_err_name(err));
	if (err != RK_OK || p->leads)
		return err;
	if (r->kind == CORE_RECOPY)
		rk_say(RK_WARN, "%s-%d: the leader (broker %d) has compacted its log beyond offset %" PRId64 ", where this replica "
		    "ended, and may have removed tombstones or transaction markers (delete.retention.ms). Copying the log again "
		    "from offset %" PRId64 ".%s", p->topic->name.at, p->index, p->leader, end, r->offset,
		    aside ? " The former log is saved in *.stale-*.cut files; see doc/recovery.md." : "");
	else if (aside)
		log_set_aside(p, r, first, end);
	else if (r->kind == CORE_TRUNCATE && r->offset < end && !r->quiet)
		core_log_truncated(p, end);
	if (r->kind == CORE_SKIP_AHEAD) {
		RK_RARE("rewind: a follower skips to its leader's log start");
		core_log_restarted(p, end);
	}
	return RK_OK;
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
	struct st_log *log;

	rk_assert(r.offset >= 0 && r.remote_start <= r.offset);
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
	e.err = err = change_log(p, &r, core_apply(p, &e).action == CORE_SET_ASIDE);
	e.kind = CORE_ON_REWOUND;
	(void)core_apply(p, &e);
	if (err == RK_OK && !removes && st_log_end(log) == end)
		return RK_OK;
	rk_assert(err != RK_OK || st_log_end(log) <= r.offset);
	rk_assert(err != RK_OK || r.kind == CORE_TRUNCATE || st_log_local_start(log) == r.offset);
	clamp_to_log(p);
	core_notify_rewind(p);
	if (p->leads)
		reset_leader(p);
	core_dirty(p);
	core_dirs_tick(core_of(p));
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
