/* promised.c - whether this node still has what others were told it has (storage/dir/pledge.h): what the logs
 * themselves cannot see when they are checked. */
#include "src/core/dirs/promised.h"
#include "base/logging/rare.h"
#include "src/core/partition/offsets.h"
#include "storage/dir/pledge.h"
#include "storage/manifest/check.h"

static bool
has_folder(const struct core_partition *p)
{
	return p->found || p->log != NULL;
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
check_identity(struct core_partition *p)
{
	struct st_dir *d = core_of(p)->dir[p->dir];
	struct st_found f;
	struct rk_uuid id;
	enum rk_err err = st_dir_topic_id(d, p->topic->name, p->index, &id);

	if (err == RK_OK && (rk_uuid_eq(id, p->topic->id) || (rk_uuid_zero(id) && placed_by_operator(core_of(p), p))))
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

/* For a partition without a folder. The account of a log that was deleted just before a crash can make this broker
 * report a loss that did not happen. */
static bool
is_lost(const struct core_partition *p, const struct meta_view *view)
{
	struct core *c = core_of(p);
	bool gone = directory_gone(p, view), lost = false;

	for (uint32_t d = 0; d < c->dirs; d++)
		if (!st_dir_failed(c->dir[d]) && ((gone && !lost) || st_inventory_expects(c->dir[d], core_replica_id(p)))) {
			RK_RARE("inventory: the folder of a partition is missing");
			st_pledge_break(c->dir[d], "the folder of a partition is missing");
			lost = true;
		}
	return lost;
}

/* The folder is not listed in its directory. Only the manifest of its former one shows whose journal has its records,
 * so that may change only after their recovery. */
static void
look_for_origin(struct core_partition *p)
{
	struct core *c = core_of(p);
	struct st_replica id = core_replica_id(p);
	struct st_missing missing;
	struct st_log *log;
	bool known = st_inventory_expects(c->dir[p->dir], id);
	uint32_t d = 0;

	while (d < c->dirs && (d == p->dir || !(known ? st_inventory_has : st_inventory_expects)(c->dir[d], id)))
		d++;
	if (d == c->dirs || p->log != NULL)
		return;
	st_inventory_move(c->dir[d], c->dir[p->dir], id);
	if (!c->clean[d]) {
		RK_RARE("inventory: a folder was moved by hand after a crash");
		st_pledge_break(c->dir[d], "a partition's folder was moved to another directory after a crash");
	}
	if (st_dir_missing(c->dir[p->dir], id.topic, id.partition, &missing) || core_open(p, &log) == RK_OK || c->clean[d])
		return;
	/* That leaves the journal and both inventories as they are for the next start. */
	st_dir_fail(c->dir[d], "its journal has records of a partition whose folder was moved manually and could not be "
	    "recovered");
	core_fail(p, CORE_OFFLINE);
}

/* True if the partition has lost its folder. */
static bool
check_partition(struct core_partition *p, const struct meta_view *view)
{
	struct core *c = core_of(p);
	struct st_replica id = core_replica_id(p);

	if (has_folder(p) && !core_offline(p) && !st_inventory_has(c->dir[p->dir], id)) {
		if (p->found)
			check_identity(p);
		if (has_folder(p) && !core_offline(p))
			look_for_origin(p);
	}
	if (core_offline(p)) {
		for (uint32_t d = 0; d < c->dirs; d++)
			st_inventory_keep(c->dir[d], id);
		core_place(p);
	} else if (has_folder(p)) {
		st_import_segments(c->dir[p->dir], id.topic, id.partition, &p->topic->rules);
		st_inventory_add(c->dir[p->dir], id);
	}
	return !core_offline(p) && !has_folder(p) && is_lost(p, view);
}

void
core_inventory_check(struct core *c, const struct meta_view *view)
{
	const struct core_partition *first_lost = NULL;
	uint32_t lost = 0;
	bool saved = true;

	rk_assert(c->magic == CORE_MAGIC && !c->loaded);
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++)
			if (t->partition[i] != NULL && check_partition(t->partition[i], view) && lost++ == 0)
				first_lost = t->partition[i];
	for (uint32_t d = 0; d < c->dirs; d++)
		saved &= st_dir_failed(c->dir[d]) || st_dir_save(c->dir[d]) == RK_OK;
	for (uint32_t d = 0; saved && d < c->dirs; d++) /* every loss and every move has been recorded durably */
		st_inventory_prune(c->dir[d]);
	if (lost > 0)
		rk_say(RK_WARN, "The folders of %" PRIu32 " partitions (the first is %s-%d) are missing from all directories of "
		    "log.dirs. These replicas start empty, and are replicated again if another broker has the data. If the folders "
		    "still exist, stop this broker and put them back.", lost, first_lost->topic->name.at, first_lost->index);
}
