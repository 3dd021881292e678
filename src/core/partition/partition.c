/* partition.c - one partition: opens its log on first use, and reacts to the log's progress.
 *
 * The high watermark of a partition that this node leads alone is the stable end of its log
 * (write.caching=false), or the log's end (write.caching=true); with other replicas see replica.h. offsets.c assigns
 * it. A log that is opened anew begins with what is on the disk, which is stable. */
#include "base/limits/limit.h"
#include "src/core/inside.h"
#include "src/core/partition/offsets.h"
#include "src/core/replication/feed.h"
#include "src/core/replication/follow.h"
#include "src/core/dirs/incomplete.h"
#include "src/core/dirs/promised.h"
#include "src/core/replication/mirror.h"
#include "src/core/replication/replica.h"
#include "src/core/replication/rollback.h"
#include "storage/dir/opening.h"
#include "storage/dir/pledge.h"
#include "storage/log/retention.h"

static void
heard_stable(void *arg, struct st_log *log)
{
	struct core_partition *p = arg;

	rk_assert(p->log == log);
	rk_assert(core_of(p)->magic == CORE_MAGIC);
	if (core_of(p)->loaded && !core_of(p)->stopping) /* the records may be in a segment that was removed */
		core_incomplete_look(core_of(p));
	core_advance(p);
	if (p->log != NULL && st_log_cleans(p->log))
		core_apply_retention(p);
	if (p->log == NULL || !st_log_news(p->log))
		return;
	core_wake_readers(p); /* those that were told to wait for the disk */
	if (p->set != NULL)
		core_feeds_moved(p->set, true);
}

void
core_watch(struct core_partition *p)
{
	rk_assert(p->log != NULL);
	st_log_watch(p->log, heard_stable, p);
	if (core_of(p)->tiering != NULL)
		st_log_set_reader(p->log, &core_of(p)->tiering->reader, p);
	if (p->leads && !core_read_only(p))
		st_log_begin_epoch(p->log, p->leader_epoch);
}

/* A folder of the same name that belonged to an earlier topic. */
static enum rk_err
set_aside(struct core_partition *p, struct st_log *log)
{
	struct st_dir *d = core_of(p)->dir[p->dir];

	rk_say(RK_WARN,
	    "The folder of %s-%d in %s has the topic ID of another topic with the same name. Renaming it to end in -stray.",
	    p->topic->name.at, p->index, st_dir_path(d));
	enum rk_err err = st_log_close(log);
	enum rk_err stray = st_dir_stray(d, p->topic->name, p->index);
	p->found = false;
	core_offsets_load(p, -1);
	core_dirs_tick(core_of(p));
	return err != RK_OK && err != RK_NO_SPACE ? err : stray;
}

/* One log that cannot be read makes its directory fail, as in Kafka, when others have its records: that is how the
 * controller learns to let them lead. A partition that is only here is better served in part. */
static void
give_away(struct core_partition *p)
{
	if (p->replicas > 1)
		st_dir_fail(core_of(p)->dir[p->dir], "a partition's log cannot be read or written");
	else
		core_problem_replica(p, CORE_REPLICA_FAILED, RK_KAFKA_STORAGE_ERROR,
		    "rejects writes, because its only replica cannot be read or written");
}

/* Takes over the result of st_log_open. losses: the directory's count before that call. */
static enum rk_err
take_opened(struct core_partition *p, struct st_log *log, enum rk_err err, uint32_t losses)
{
	struct core *c = core_of(p);
	struct rk_uuid id;

	rk_assert(p->log == NULL && p->found);
	if (err == RK_OK && (err = st_log_topic_id(log, &id)) != RK_OK) {
		st_log_free(log); /* whose is it? */
		log = NULL;
	}
	/* core_inventory_check has left only folders that the inventory lists for this topic. */
	if (err == RK_OK && !rk_uuid_zero(id) && !rk_uuid_eq(id, p->topic->id))
		st_pledge_break(c->dir[p->dir], "a partition's folder was replaced by that of another topic");
	/* The controller may count on this replica by now. Only a failed directory tells it otherwise. */
	if (c->loaded && p->replicas > 1 && st_pledge_losses(c->dir[p->dir]) != losses) {
		st_log_free(log);
		err = RK_CORRUPT_MESSAGE;
	}
	if (err == RK_NO_DESCRIPTOR || err == RK_NO_SPACE)
		return err; /* said already; the next who asks tries again */
	if (err != RK_OK) {
		rk_say(RK_ERROR,
		    "Failed to open the log of %s-%d in %s (%s). The partition is offline on this broker. Check the disk, then "
		    "restart the node.", p->topic->name.at, p->index, st_dir_path(c->dir[p->dir]), rk_err_name(err));
		core_fail(p, CORE_BROKEN);
		give_away(p);
		return RK_KAFKA_STORAGE_ERROR;
	}
	if (!rk_uuid_zero(id) && !rk_uuid_eq(id, p->topic->id))
		return set_aside(p, log);
	if (rk_uuid_zero(id))
		(void)!st_log_set_topic_id(log, p->topic->id); /* a later start tries again */
	core_offsets_open(p, log);
	rk_assert(st_log_stable(log) <= st_log_end(log));
	if (c->expiry_wall_ms > 0) /* it has missed that check */
		st_log_expire_producers(log, c->expiry_wall_ms, c->conf->producer_id_expiration_ms);
	core_watch(p);
	core_advance(p);
	core_clean_soon(c);
	return RK_OK;
}

static enum rk_err
open_found(struct core_partition *p)
{
	struct core *c = core_of(p);
	struct st_log *log;
	uint32_t losses = st_pledge_losses(c->dir[p->dir]);
	enum rk_err err = core_check_writable(p);

	if (err != RK_OK)
		return err;
	err = st_log_open(c->dir[p->dir], p->topic->name, p->index, c->clean[p->dir], &p->topic->rules, &log);
	return take_opened(p, log, err, losses);
}

void
core_open_together(struct core_partition **all, uint32_t count)
{
	struct st_opening opening[RK_DEFAULT_RECOVERED_LOGS] = {0};
	uint32_t writable = 0;

	rk_assert(count <= RK_DEFAULT_RECOVERED_LOGS);
	for (uint32_t i = 0; i < count; i++) {
		const struct core_partition *p = all[i];
		const struct core *c = core_of(p);
		rk_assert(!c->loaded && p->log == NULL && p->found && !core_broken(p));
		opening[i] = (struct st_opening){.dir = c->dir[p->dir], .topic = p->topic->name, .partition = p->index,
		    .clean = c->clean[p->dir], .rules = &p->topic->rules};
	}
	st_logs_prefetch(opening, count);
	for (uint32_t i = 0; i < count; i++)
		if (core_check_writable(all[i]) == RK_OK) {
			opening[writable] = opening[i];
			all[writable++] = all[i];
		}
	st_logs_open(opening, writable);
	for (uint32_t i = 0; i < writable; i++) /* losses matter only once the core is loaded */
		(void)!take_opened(all[i], opening[i].log, opening[i].err, 0);
}

enum rk_err
core_open(struct core_partition *p, struct st_log **log)
{
	enum rk_err err = RK_OK;

	if (p->log == NULL && core_broken(p))
		err = RK_KAFKA_STORAGE_ERROR;
	else if (p->log == NULL && p->found)
		err = open_found(p);
	*log = p->log;
	return err;
}

int64_t
core_bytes_known(const struct core_partition *p)
{
	return p->log != NULL ? st_log_bytes_known(p->log) : p->found || core_broken(p) ? -1 : 0;
}

int64_t
core_bytes(struct core_partition *p)
{
	int64_t bytes = core_bytes_known(p);
	struct st_log *log;

	if (bytes >= 0 || core_broken(p) || core_offline(p) || core_open(p, &log) != RK_OK)
		return bytes;
	if (log != NULL && st_log_bytes_known(log) < 0) {
		(void)st_log_bytes(log);
		(void)st_log_cool(log);
	}
	return log == NULL ? 0 : st_log_bytes_known(log);
}

enum rk_err
core_log_for_write(struct core_partition *p, struct st_log **log)
{
	struct core *c = core_of(p);
	enum rk_err err = core_open(p, log);

	if (err != RK_OK || *log != NULL)
		return err;
	rk_assert(!p->found && p->high == 0);
	err = st_log_create(
	    c->dir[p->dir], p->topic->name, p->index, p->topic->id, &p->topic->rules, log);
	if (err != RK_OK) {
		rk_say(RK_ERROR,
		    "Failed to create the folder of %s-%d in %s (%s). Produce requests to the partition are rejected. Check the disk "
		    "and its free space.", p->topic->name.at, p->index, st_dir_path(c->dir[p->dir]), rk_err_name(err));
		return err == RK_NO_SPACE || err == RK_NO_DESCRIPTOR ? err : RK_KAFKA_STORAGE_ERROR;
	}
	rk_assert(st_log_end(*log) == 0 && st_log_start(*log) == 0);
	rk_assert(st_log_dir(*log) == c->dir[p->dir]);
	st_log_claim(*log);
	p->log = *log;
	core_watch(p);
	core_clean_soon(c);
	return RK_OK;
}

int64_t
core_start(struct core_partition *p)
{
	struct st_log *log;

	return core_open(p, &log) == RK_OK && log != NULL ? st_log_start(log) : 0;
}

int64_t
core_end(struct core_partition *p)
{
	struct st_log *log;

	return core_open(p, &log) == RK_OK && log != NULL ? st_log_end(log) : 0;
}

int64_t
core_stable(struct core_partition *p)
{
	struct st_log *log;

	if (core_open(p, &log) != RK_OK)
		return -1;
	if (log == NULL)
		return p->high;
	struct st_producers *producers = st_log_producers(log);
	if (producers == NULL)
		return -1;
	/* A leader whose log began after a transaction's records does not know it, and so cannot replace a lost marker. */
	if (p->follow != NULL)
		st_producers_close_deleted(producers, st_log_start_kept(log), p->follow->leader_stable);
	int64_t first = st_log_first_unstable(log, p->high);
	rk_assert(first >= -1);
	return first < 0 ? p->high : rk_min(first, p->high);
}

bool
core_stopping(const struct core *c)
{
	return c->stopping;
}

enum rk_err
core_epoch_end(struct core_partition *p, int32_t asked, int32_t *epoch, int64_t *end)
{
	struct st_log *log;

	*epoch = -1;
	*end = -1;
	if (asked > p->leader_epoch && core_require_log_epoch(p))
		return RK_NOT_LEADER_OR_FOLLOWER;
	if (asked == -1 || asked > p->leader_epoch)
		return RK_OK;
	if (core_open(p, &log) != RK_OK)
		return RK_KAFKA_STORAGE_ERROR;
	struct core_log_view view = core_log_view(p);
	return core_reconcile_epoch_end(&view, p->leader_epoch, asked, epoch, end);
}

bool
core_end_unknown(struct core_partition *p)
{
	rk_assert(p->set == NULL || p->leads);
	if (p->set == NULL) /* after a crash, the checkpoint can be behind what was committed */
		return p->leads && p->under_min_racks && core_end(p) > p->high && p->opened_end > p->high;
	return core_set_epoch_start(p->set) > p->high;
}

enum rk_err
core_check_leader(const struct core_partition *p, int32_t client_epoch)
{
	bool refuses = core_of(p)->cut_off || (p->set != NULL && p->set->suspended);

	return refuses ? RK_NOT_LEADER_OR_FOLLOWER : core_check_epoch(p, client_epoch);
}

enum rk_err
core_check_replica(const struct core_partition *p, int32_t client_epoch)
{
	enum rk_err err = core_check_leader(p, client_epoch);

	rk_assert(err != RK_OK || p->leads);
	if (core_of(p)->cut_off || core_of(p)->lease.expired)
		return err; /* a consumer must not wait for records at a follower that may be isolated */
	return err == RK_NOT_LEADER_OR_FOLLOWER && !p->leads ? RK_OK : err;
}

/* The log may have been lost or restored, and without its store this broker cannot look for a history to continue. */
static bool
needs_store(const struct core_partition *p)
{
	if (!p->topic->rules.tiered || core_of(p)->tiering != NULL || p->leader_epoch == 0)
		return false;
	struct st_log *log;
	if (p->lineage->restore_epoch > 0 && core_open(p->topic->partition[p->index], &log) == RK_OK
	    && (log == NULL || st_log_record_epoch(log) < p->lineage->restore_epoch))
		return true;
	return p->isr == 1 && (p->log != NULL ? st_log_end(p->log) : p->high) == 0;
}

enum rk_err
core_check_epoch(const struct core_partition *p, int32_t client_epoch)
{
	if (client_epoch != -1 && client_epoch < p->leader_epoch)
		return RK_FENCED_LEADER_EPOCH;
	if (client_epoch != -1 && client_epoch > p->leader_epoch)
		return RK_UNKNOWN_LEADER_EPOCH;
	rk_assert(client_epoch == -1 || client_epoch == p->leader_epoch);
	return p->leads && !p->restoring && !core_truncating(p) && !needs_store(p) ? RK_OK : RK_NOT_LEADER_OR_FOLLOWER;
}

static void
advance_high(struct core_partition *p)
{
	struct st_log *log = p->log;
	int64_t own = !core_broken(p) && core_may_cache(p) ? st_log_end(log) : st_log_stable(log);
	int64_t to = p->set != NULL ? core_set_high(p, own) : p->isr <= 1 && !p->under_min_racks ? own : p->high;

	rk_assert(p->leads && log != NULL);
	if (to > p->high && !core_truncating(p) && !core_mirror_holds_high(p))
		core_raise_high(p, to);
}

void
core_advance(struct core_partition *p)
{
	struct core *c = core_of(p);
	struct st_log *log = p->log;

	if (log == NULL)
		return;
	if (st_log_broken(log) && !core_broken(p)) {
		core_fail(p, CORE_BROKEN);
		give_away(p);
		rk_say(RK_ERROR,
		    "Writing to %s-%d in %s failed. The replica accepts no more records until this node is restarted, and serves "
		    "only those that are safe to read. Check the disk.", p->topic->name.at, p->index, st_dir_path(c->dir[p->dir]));
	}
	if (p->leads)
		advance_high(p);
	else if (p->follow != NULL)
		core_follow_stable(p);
	core_pace_on_advance(p);
	if (p->move != NULL)
		core_move_soon(p);
	core_lows_look(p);
	if (core_broken(p))
		core_fail_acks(p, RK_KAFKA_STORAGE_ERROR);
	if (c->stopping && c->stop_left > 0 && (core_broken(p) || st_log_is_quiet(log)))
		core_stop_step(p);
}
