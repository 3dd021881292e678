/* duplicate.c - a partition that has a folder in two directories at start.
 *
 * Either a crash interrupted the end of a move, or a directory has returned after the partition was created again
 * elsewhere. The log with the later last record stays; between equals the metadata decides. The other log may hold the
 * only copy of acknowledged records, so it is set aside and never deleted. */
#include "src/core/dirs/promised.h"
#include "base/logging/rare.h"
#include "storage/dir/pledge.h"

struct tip {
	bool readable;
	bool foreign; /* it belongs to an earlier topic of that name, or nothing shows that it does not */
	int32_t epoch;
	int64_t end;
};

static struct tip
tip_of(struct core_partition *p, uint8_t dir)
{
	struct core *c = core_of(p);
	struct tip tip = {.epoch = -1, .end = -1};
	struct st_log *log = NULL;
	struct rk_uuid id = {{0}};

	if (st_log_open(c->dir[dir], p->topic->name, p->index, c->clean[dir], &p->topic->rules, &log) != RK_OK)
		return tip;
	tip.epoch = st_log_last_epoch(log);
	tip.end = st_log_end(log);
	tip.readable = st_log_topic_id(log, &id) == RK_OK && tip.epoch != ST_EPOCH_UNREAD;
	tip.foreign = tip.readable && !rk_uuid_eq(id, p->topic->id)
	    && !(rk_uuid_zero(id) && st_inventory_has(c->dir[dir], core_replica_id(p)));
	(void)!st_log_close(log);
	return tip;
}

static bool
ahead(struct tip a, struct tip b)
{
	if (!a.readable || !b.readable || a.foreign)
		return false;
	if (b.foreign)
		return true;
	return a.epoch == b.epoch || a.epoch < 0 || b.epoch < 0 ? a.end > b.end : a.epoch > b.epoch;
}

bool
core_duplicate_resolve(struct core_partition *p, uint8_t dir)
{
	struct core *c = core_of(p);

	rk_assert(p->found && p->log == NULL && !c->loaded);
	rk_assert(dir < c->dirs && dir != p->dir);
	struct tip first = tip_of(p, p->dir), second = tip_of(p, dir);
	bool second_stays = ahead(second, first) || (p->told == dir && !ahead(first, second));
	uint8_t stays = second_stays ? dir : p->dir, goes = second_stays ? p->dir : dir;
	struct tip kept = second_stays ? second : first, other = second_stays ? first : second;

	RK_RARE("inventory: a partition has two folders");
	rk_say(RK_WARN, "%s-%d exists in two log directories. Using the copy in %s (end offset %" PRId64 "). The copy in %s "
	    "(end offset %" PRId64 ") is renamed to end in -stray; check it with rookery-dump-log before you remove it.",
	    p->topic->name.at, p->index, st_dir_path(c->dir[stays]), kept.end, st_dir_path(c->dir[goes]), other.end);
	/* Only the log that the metadata names is known to have everything that this broker acknowledged. */
	if (p->told != stays && !other.foreign && (kept.epoch != other.epoch || kept.end != other.end))
		st_pledge_break(c->dir[stays], "the two copies of a partition differ");
	if (st_dir_stray(c->dir[goes], p->topic->name, p->index) != RK_OK)
		st_dir_fail(c->dir[goes], "a duplicate partition folder could not be renamed");
	return second_stays;
}
