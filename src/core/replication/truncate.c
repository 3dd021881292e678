/* truncate.c - how a follower drops records that its leader does not have: see truncate.h. */
#include "src/core/replication/truncate.h"
#include "src/core/events.h"
#include "src/core/inside.h"
#include "src/core/replication/mirror.h"
#include "storage/integrity/aside.h"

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

static enum rk_err
truncate_aside(struct core_partition *p, int64_t offset)
{
	struct core *c = core_of(p);
	int64_t end = st_log_end(p->log), bytes;
	char path[PATH_MAX];
	enum rk_err err = st_log_truncate_aside(p->log, offset, &bytes);

	if (err != RK_OK)
		return postponed(p, offset, err);
	c->set_aside_bytes += (uint64_t)bytes;
	if (core_read_only(p)) {
		rk_say(RK_WARN, "%s-%d: truncated this mirror topic's log from offset %" PRId64 " to %" PRId64 " to match the leader "
		    "(broker %d). The records are saved in %s/*.cut; see doc/recovery.md.", p->topic->name.at, p->index, end, offset,
		    p->leader, st_log_path(p->log, path));
		return RK_OK;
	}
	if (offset >= p->high) {
		rk_say(RK_WARN,
		    "%s-%d: truncated the log because the leader (broker %d) does not have offsets "
		    "%" PRId64 " to %" PRId64 ". They were written before this node restarted, so it is unknown whether they were "
		    "committed. The records are saved in %s/*.cut; see doc/recovery.md.",
		    p->topic->name.at, p->index, p->leader, offset, end - 1, st_log_path(p->log, path));
		return RK_OK;
	}
	c->committed_truncations++;
	rk_say(RK_ERROR,
	    "%s-%d: broker %d became leader without records that were committed here (an unclean leader election, or it lost "
	    "its disk). Truncated the log from offset %" PRId64 " to %" PRId64 ", below the high watermark "
	    "%" PRId64 ". The records are saved in %s/*.cut; doc/recovery.md describes how to restore them.",
	    p->topic->name.at, p->index, p->leader, end, offset, p->high, st_log_path(p->log, path));
	return RK_OK;
}

enum rk_err
core_truncate(struct core_partition *p, int64_t offset)
{
	int64_t end = st_log_end(p->log), committed = rk_max(p->high, p->opened_end);
	enum rk_err err;

	rk_assert(offset >= 0 && !p->leads);
	if (rk_max(offset, st_log_start(p->log)) < rk_min(committed, end)) {
		err = truncate_aside(p, offset);
	} else {
		err = st_log_truncate(p->log, offset);
		if (err == RK_OK && offset < end)
			core_log_truncated(p, end);
	}
	p->opened_end = rk_min(p->opened_end, st_log_end(p->log));
	return err;
}

/* Whether the leader has probably deleted this replica's records on purpose. To keep those would fill the disk with
 * every long outage. */
static bool
deleted_on_purpose(struct core_partition *p)
{
	const struct st_rules *rules = &p->topic->rules;

	if ((rules->delete_old && rules->retention_bytes >= 0) || st_log_was_trimmed(p->log))
		return true;
	if (rules->delete_old && st_log_expired(p->log, rk_wall(core_of(p)->env)))
		return true;
	return st_log_start(p->log) == st_log_end(p->log);
}

enum rk_err
core_truncate_all(struct core_partition *p, int64_t start)
{
	int64_t first = st_log_start(p->log), end = st_log_end(p->log), bytes;
	char path[PATH_MAX];

	rk_assert(start > end && !p->leads);
	if (deleted_on_purpose(p))
		return st_log_restart(p->log, start);
	enum rk_err err = st_log_restart_aside(p->log, start, &bytes);
	if (err != RK_OK) {
		p->high = rk_min(p->high, st_log_end(p->log)); /* some segments may have been set aside */
		return postponed(p, first, err);
	}
	core_of(p)->set_aside_bytes += (uint64_t)bytes;
	rk_say(RK_WARN,
	    "%s-%d: broker %d no longer has offsets %" PRId64 " to %" PRId64 ", although retention has not expired them. The "
	    "records are saved in %s/*.cut. If DeleteRecords removed them, delete those files; otherwise see doc/recovery.md.",
	    p->topic->name.at, p->index, p->leader, first, end - 1, st_log_path(p->log, path));
	return RK_OK;
}
