/* promised.c - whether this node still has what others were told it has (storage/dir/pledge.h): what the logs
 * themselves cannot see when they are checked. */
#include "src/core/dirs/promised.h"
#include "base/logging/rare.h"
#include "src/core/partition/offsets.h"
#include "storage/dir/inventory.h"
#include "storage/dir/pledge.h"
#include "storage/dir/seglist.h"

struct check {
	struct core *core;
	uint32_t done; /* the visit stamp of partitions that need no further look */
	uint8_t dir;
	uint32_t lost;
	const struct core_partition *first_lost;
};

enum rk_err
core_inventory_add(const struct core_partition *p, uint8_t dir)
{
	rk_assert(dir < core_of(p)->dirs);
	return st_inventory_add(core_of(p)->dir[dir], p->topic->id, p->index);
}

void
core_inventory_remove(const struct core_partition *p, uint8_t dir)
{
	rk_assert(dir < core_of(p)->dirs);
	st_inventory_remove(core_of(p)->dir[dir], p->topic->id, p->index);
}

static bool
has_folder(const struct core_partition *p)
{
	return p->found || p->log != NULL;
}

static void
note_loss(struct check *k, struct core_partition *p, uint8_t dir)
{
	RK_RARE("inventory: the folder of a partition is missing");
	st_pledge_break(k->core->dir[dir], "the folder of a partition is missing");
	if (k->lost++ == 0)
		k->first_lost = p;
	p->visit = k->done;
}

/* The inventory alone shows whose journal has the folder's records, so it may change only after their recovery. */
static void
recover_moved(struct core_partition *p, struct st_dir *from)
{
	struct st_log *log;

	RK_RARE("inventory: a folder was moved by hand after a crash");
	st_pledge_break(from, "a partition's folder was moved to another directory after a crash");
	if (core_open(p, &log) == RK_OK)
		return;
	/* That leaves the journal and both inventories as they are for the next start. */
	st_dir_fail(from, "its journal has records of a partition whose folder was moved manually and could not be recovered");
	core_fail(p, CORE_OFFLINE);
}

/* A folder that no log directory knew at a clean shutdown, as in the procedure for .cut files in doc/recovery.md. */
static bool
placed_by_operator(const struct core *c, const struct core_partition *p)
{
	struct st_found f;

	for (uint32_t d = 0; d < c->dirs; d++)
		if (st_dir_failed(c->dir[d])
		    || (st_dir_lookup(c->dir[d], p->topic->name, p->index, &f) && (f.recovery_point >= 0 || f.high > 0)))
			return false;
	return c->clean[p->dir];
}

/* For a folder that the inventory does not list for this topic. Without the topic's ID it may be left from an earlier
 * topic of the same name, whose first sync a power failure interrupted. */
static void
check_identity(struct check *k, struct core_partition *p)
{
	struct st_dir *d = k->core->dir[p->dir];
	struct st_found f;
	struct rk_uuid id;
	enum rk_err err = st_dir_topic_id(d, p->topic->name, p->index, &id);

	if (err == RK_OK && (rk_uuid_eq(id, p->topic->id) || (rk_uuid_zero(id) && placed_by_operator(k->core, p))))
		return;
	if (err != RK_OK) {
		if (core_check_writable(p) == RK_OK)
			st_dir_fail(d, "the topic ID of a partition cannot be read");
		core_fail(p, CORE_OFFLINE);
		return;
	}
	if (rk_uuid_zero(id))
		RK_RARE("inventory: a folder without a topic ID is set aside");
	else
		RK_RARE("inventory: the folder of an earlier topic is set aside");
	if (rk_uuid_zero(id) && st_dir_lookup(d, p->topic->name, p->index, &f) && (f.recovery_point > 0 || f.high > 0))
		st_pledge_break(d, "a folder with synced records has no topic ID");
	rk_say(RK_WARN, "The folder of %s-%d in %s %s. Renaming it to end in -stray.", p->topic->name.at, p->index,
	    st_dir_path(d), rk_uuid_zero(id) ? "has no topic ID, so it may belong to an earlier topic with the same name"
					     : "has the topic ID of another topic with the same name");
	if (st_dir_stray(d, p->topic->name, p->index) != RK_OK)
		st_dir_fail(d, "a stray partition folder could not be renamed");
	p->found = false;
	core_offsets_load(p, -1);
}

static void
check_entry(void *arg, struct rk_uuid topic_id, int32_t index)
{
	struct check *k = arg;
	struct core_partition *p = core_partition(core_topic_of(k->core, topic_id), index);

	if (p != NULL && p->found && !core_offline(p) && p->dir != k->dir
	    && !st_inventory_has(k->core->dir[p->dir], topic_id, index))
		check_identity(k, p); /* before recover_moved opens it */
	if (p != NULL && core_offline(p))
		return;
	if (p != NULL && has_folder(p) && p->dir == k->dir) {
		p->visit = k->done;
		return;
	}
	if (p != NULL && !has_folder(p))
		note_loss(k, p, k->dir); /* durably, before the evidence goes */
	else if (p != NULL && !k->core->clean[k->dir]
	    && st_inventory_moved(k->core->dir[k->dir], k->core->dir[p->dir], p->topic->name, topic_id, index))
		recover_moved(p, k->core->dir[k->dir]);
	st_inventory_remove(k->core->dir[k->dir], topic_id, index);
}

/* Whether the metadata places the replica in a real directory that this broker no longer has. */
static bool
directory_gone(const struct core_partition *p, const struct meta_view *view)
{
	static const uint8_t reserved[15]; /* the IDs for "unassigned" and "lost" begin so */
	struct kp_partition_record r;
	struct rk_arena a;
	bool gone = false;

	if (p->told != CORE_DIR_OTHER)
		return false;
	rk_arena_init(&a, 1u << 20);
	if (meta_partition(view, p->topic->id, p->index, &a, &r))
		for (int32_t i = 0; i < r.replicas.len && i < r.directories.len; i++)
			gone |= r.replicas.at[i] == core_of(p)->node_id
				&& memcmp(r.directories.at[i].id, reserved, sizeof reserved) != 0;
	rk_arena_free(&a);
	return gone;
}

/* Evidence besides the inventory, which goes with its directory, and which Kafka and earlier releases do not keep. The
 * line of a deleted log stays for up to 100 ms, or longer on a full disk. It can then make this broker
 * report a loss that did not happen. */
static void
check_absent(struct check *k, struct core_partition *p, const struct meta_view *view)
{
	struct core *c = k->core;
	bool gone = directory_gone(p, view);
	struct st_found f;

	for (uint32_t d = 0; d < c->dirs && p->visit != k->done; d++)
		if (!st_dir_failed(c->dir[d])
		    && (gone || (st_dir_lookup(c->dir[d], p->topic->name, p->index, &f) && f.recovery_point > 0)))
			note_loss(k, p, (uint8_t)d);
}

/* A folder that was moved by hand has no recovery point here, and has left one in its former directory. That stays on
 * disk until core_inventory_compare has seen the log, which may be in a later start. As in check_absent, the line of a
 * log that was just deleted can make this broker report a loss that did not happen. */
static void
keep_former_end(const struct core_partition *p)
{
	const struct core *c = core_of(p);
	struct st_found f;

	if (p->log != NULL || !(p->found || core_offline(p))
	    || (p->found && st_dir_lookup(c->dir[p->dir], p->topic->name, p->index, &f) && f.recovery_point >= 0))
		return;
	for (uint32_t d = 0; d < c->dirs; d++)
		st_dir_keep_missing(c->dir[d], p->topic->name, p->index);
}

void
core_inventory_forget(const struct core_partition *p)
{
	struct core *c = core_of(p);

	for (uint32_t d = 0; d < c->dirs; d++) {
		if (c->dirs > 1 && (has_folder(p) || core_offline(p)))
			st_inventory_remove_elsewhere(c->dir[d], p->topic->id, p->index);
		if (st_dir_take_missing(c->dir[d], p->topic->name, p->index) >= 0)
			core_dirs_tick(c); /* writes the checkpoint */
	}
}

void
core_inventory_compare(const struct core_partition *p, struct st_log *log)
{
	const struct core *c = core_of(p);

	for (uint32_t d = 0; d < c->dirs; d++) {
		st_log_inherit_start(log, c->dir[d]);
		int64_t former_end = st_dir_take_missing(c->dir[d], p->topic->name, p->index);
		if (st_log_end(log) < former_end) {
			RK_RARE("inventory: a folder was moved by hand without its end");
			st_pledge_break(c->dir[p->dir], "a partition's folder was moved here without all its records");
			rk_say(RK_ERROR, "%s-%d was moved from %s to %s. It ends at offset %" PRId64 ", but had been fsynced up to offset "
			    "%" PRId64 ". If another replica has the records in between, they are replicated again. If not, keep the "
			    "original folder and recover them through a new topic; do not copy it over this log, which accepts new "
			    "records.", p->topic->name.at, p->index, st_dir_path(c->dir[d]), st_dir_path(c->dir[p->dir]),
			    st_log_end(log), former_end);
		}
	}
}

/* False: the folder could not be added to the inventory, and the checkpoints have to show its loss. */
static bool
adopt(struct core_partition *p)
{
	struct st_dir *d = core_of(p)->dir[p->dir];
	enum rk_err err = core_inventory_add(p, p->dir);
	struct rk_uuid id;

	if (err == RK_OK || (st_dir_topic_id(d, p->topic->name, p->index, &id) == RK_OK && !rk_uuid_zero(id)))
		return err == RK_OK;
	/* Nothing would identify the folder at the next start, which would set it aside with any records added by then. */
	rk_say(RK_ERROR, "The folder of %s-%d in %s has no topic ID, and cannot be registered (%s). The partition is "
	    "offline on this broker. Free some space or repair the disk, then restart the node.", p->topic->name.at,
	    p->index, st_dir_path(d), rk_err_text(err));
	core_fail(p, CORE_OFFLINE);
	core_place(p);
	return false;
}

void
core_inventory_check(struct core *c, const struct meta_view *view)
{
	struct check k = {.core = c, .done = core_visit(c)};
	uint64_t added = 0;

	rk_assert(c->magic == CORE_MAGIC && !c->loaded);
	for (k.dir = 0; k.dir < c->dirs; k.dir++)
		if (!st_dir_failed(c->dir[k.dir]) && st_inventory_each(c->dir[k.dir], check_entry, &k) != RK_OK)
			st_pledge_break(c->dir[k.dir], "the directory cannot be listed");
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			struct core_partition *p = t->partition[i];
			if (p == NULL)
				continue;
			if (p->found && !core_offline(p) && p->visit != k.done)
				check_identity(&k, p);
			keep_former_end(p);
			if (core_offline(p))
				core_place(p);
			else if (p->found)
				st_seglist_adopt(c->dir[p->dir], t->name, p->index, &t->rules);
			if (core_offline(p) || p->visit == k.done)
				continue;
			if (!has_folder(p))
				check_absent(&k, p, view);
			else if (adopt(p))
				added |= UINT64_C(1) << p->dir;
		}
	for (uint32_t d = 0; d < c->dirs; d++)
		if ((added >> d & 1) != 0 && rk_dir_sync(c->env, st_dir_path(c->dir[d])) == RK_KAFKA_STORAGE_ERROR)
			st_dir_fail(c->dir[d], "fsync of the directory failed");
	for (uint32_t d = 0; d < c->dirs; d++) /* any loss has been recorded durably */
		st_dir_drop_missing(c->dir[d]);
	if (k.lost > 0)
		rk_say(RK_WARN, "The folders of %" PRIu32 " partitions (the first is %s-%d) are missing from all directories of "
		    "log.dirs. These replicas start empty, and are replicated again if another broker has the data. If the folders "
		    "still exist, stop this broker and put them back.", k.lost, k.first_lost->topic->name.at, k.first_lost->index);
}
