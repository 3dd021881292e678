/* place.c - where a partition lies: what the metadata says of it, what is so, and a directory that fails.
 *
 * The controller knows of every replica the directory it lies in (KIP-858), because it moves leaders away from
 * a directory that fails. A partition whose directory it does not know, or knows otherwise, stands in
 * core->misplaced until the node has told it (src/node/broker/dirs.c); while that request is under way, and until the
 * record comes, it stands in core->placing.
 *
 * A replica that is offline or incomplete in a working directory is reported in the "lost" directory. The controller
 * then treats it like a replica in a failed directory, until its real directory is reported. */
#include "src/core/dirs/promised.h"
#include "base/logging/rare.h"
#include "src/core/replication/replica.h"
#include "storage/dir/inventory.h"

static const struct rk_uuid lost_dir = {.id[15] = 2}; /* DirectoryId.LOST */

static int32_t
place_of(const struct core *c, const struct kp_partition_record *r)
{
	for (int32_t i = 0; i < r->replicas.len; i++)
		if (r->replicas.at[i] == c->node_id)
			return i;
	return -1;
}

/* What the record says of our replica's directory. */
static uint8_t
told_by(const struct core *c, const struct kp_partition_record *r)
{
	int32_t at = place_of(c, r);

	if (at < 0 || r->directories.len != r->replicas.len)
		return CORE_DIR_UNTOLD; /* a metadata.version that has no directories */
	for (uint32_t d = 0; d < c->dirs; d++)
		if (rk_uuid_eq(r->directories.at[at], st_dir_id(c->dir[d])))
			return (uint8_t)d;
	if (rk_uuid_eq(r->directories.at[at], lost_dir))
		return CORE_DIR_LOST;
	return rk_uuid_zero(r->directories.at[at]) ? CORE_DIR_NONE : CORE_DIR_OTHER;
}

bool
core_assigned_dir(const struct core *c, const struct kp_partition_record *r, uint8_t *dir)
{
	*dir = told_by(c, r);
	return *dir < c->dirs;
}

void
core_lies_in(struct core_partition *p, uint8_t dir)
{
	struct core *c = core_of(p);

	rk_assert(dir < c->dirs && c->held[p->dir] > 0);
	c->held[p->dir]--;
	c->held[dir]++;
	p->dir = dir;
	rk_assert(c->held[dir] > 0);
}

uint8_t
core_wanted_dir(const struct core_partition *p)
{
	uint8_t moving = core_move_near(p);

	return moving < CORE_DIRS_MAX ? moving : p->dir;
}

/* An unreadable directory stays in the metadata: it takes the replica offline too, and shows where it is. */
static bool
is_lost(const struct core_partition *p)
{
	return p->status.health == CORE_UNWRITABLE || core_incomplete(p) || core_refilling(p)
	    || (core_offline(p) && (p->told < core_of(p)->dirs ? !st_dir_failed(core_of(p)->dir[p->told])
		: p->told == CORE_DIR_NONE && !st_dir_failed(core_of(p)->dir[p->dir])));
}

/* The controller takes a replica offline only if it knows that the replica is in the failed directory. */
static bool
must_tell(const struct core_partition *p, uint8_t want)
{
	const struct st_dir *d = core_of(p)->dir[want];

	if (st_dir_failed(d))
		return p->told == CORE_DIR_NONE && want == p->dir && !rk_uuid_zero(st_dir_id(d));
	if (is_lost(p)) /* no other replica can take over from a single one */
		return core_of(p)->has_directories && p->told != CORE_DIR_LOST && p->replicas > 1;
	if (p->set != NULL && p->set->unassigns && core_of(p)->has_directories)
		return !core_offline(p);
	return p->told != CORE_DIR_UNTOLD && p->told != want && !core_offline(p);
}

void
core_place(struct core_partition *p)
{
	struct core *c = core_of(p);
	uint8_t want = core_wanted_dir(p);

	rk_assert(want < c->dirs);
	if (!must_tell(p, want) || c->stopping)
		rk_list_del(&p->place);
	else if (rk_list_empty(&p->place))
		rk_list_add(&c->misplaced, &p->place);
}

void
core_told(struct core_partition *p, const struct kp_partition_record *r)
{
	uint8_t told = told_by(core_of(p), r);

	if (told != p->told)
		rk_list_del(&p->place);
	p->told = told;
	if (p->set != NULL && r->partition_epoch != p->partition_epoch)
		p->set->unassigns = false;
	core_place(p);
	core_move_soon(p); /* it may have waited for this */
}

struct core_partition *
core_misplaced_take(struct core *c, struct rk_uuid *dir)
{
	rk_assert(c->magic == CORE_MAGIC);
	if (rk_list_empty(&c->misplaced))
		return NULL;
	struct core_partition *p = rk_of(c->misplaced.next, struct core_partition, place);
	rk_list_del(&p->place);
	rk_list_add(&c->placing, &p->place);
	uint8_t want = core_wanted_dir(p);
	*dir = p->set != NULL && p->set->unassigns && p->told == want ? (struct rk_uuid){ 0 } : st_dir_id(c->dir[want]);
	if (is_lost(p))
		*dir = lost_dir;
	return p;
}

bool
core_misplaced(const struct core *c)
{
	return !rk_list_empty(&c->misplaced);
}

bool
core_placing(const struct core *c)
{
	return !rk_list_empty(&c->placing);
}

void
core_misplaced_again(struct core *c)
{
	while (!rk_list_empty(&c->placing)) {
		struct rk_list *m = c->placing.next;
		rk_list_del(m);
		rk_list_add(&c->misplaced, m);
	}
	rk_assert(rk_list_empty(&c->placing));
}

/* --- directories that fail */
static void
take_offline(struct core_partition *p)
{
	core_fail(p, CORE_OFFLINE);
	core_place(p);
	core_wake_all(p, RK_KAFKA_STORAGE_ERROR);
}

enum rk_err
core_check_writable(struct core_partition *p)
{
	struct st_dir *d = core_of(p)->dir[p->dir];
	enum rk_err err = st_dir_check_writable(d, p->topic->name, p->index);

	rk_assert(p->found && p->log == NULL);
	if (err != RK_KAFKA_STORAGE_ERROR)
		return RK_OK; /* opening the log meets the other errors again */
	RK_RARE("recovery: a replica's folder cannot be written");
	rk_say(RK_ERROR, "The replica %s-%d is offline on this broker, because its files in %s cannot be read and "
	    "written. Give the folder to the user that runs this node (chown -R, chmod -R u+rwX), check that its disk is "
	    "mounted read-write, and restart the node.", p->topic->name.at, p->index, st_dir_path(d));
	core_fail(p, CORE_UNWRITABLE);
	core_problem_replica(p, CORE_REPLICA_UNWRITABLE, err,
	    "is offline on this broker, because the user that runs it cannot read and write the replica's files");
	rk_list_del(&p->place);
	core_place(p);
	if (!core_of(p)->has_directories && p->replicas > 1) /* this metadata.version cannot mark a single replica */
		st_dir_fail(d, "a partition's folder cannot be written");
	return RK_KAFKA_STORAGE_ERROR;
}

static void
lose(struct core *c, uint32_t d)
{
	uint32_t count = 0;

	rk_assert(d < c->dirs && !c->lost[d]);
	c->lost[d] = true;
	c->dirs_lost++;
	for (struct core_topic *t = core_topics_walk(c, NULL); t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			struct core_partition *p = t->partition[i];
			if (p == NULL)
				continue;
			core_move_lost(p, (uint8_t)d);
			if (p->dir != d || core_offline(p))
				continue;
			take_offline(p);
			count++;
		}
	if (count > 0 || c->dirs_lost == c->dirs)
		rk_say(RK_ERROR, "%" PRIu32 " partitions in %s are offline on this node; the controller moves their leaders to "
		    "other replicas. %s", count, st_dir_path(c->dir[d]), c->dirs_lost < c->dirs
		    ? "The other log directories remain online." : "All log directories have failed.");
	rk_assert(c->dirs_lost <= c->dirs);
}

void
core_dirs_look(struct core *c)
{
	for (uint32_t d = 0; d < c->dirs; d++)
		if (st_dir_failed(c->dir[d]) && !c->lost[d] && c->loaded)
			lose(c, d);
}

/* The metadata names none of the readable directories, or the destination of a cancelled move. */
static bool
is_elsewhere(const struct core *c, const struct core_partition *p)
{
	if (p->told < c->dirs)
		return st_inventory_is_elsewhere(c->dir[p->told], core_replica_id(p));
	return p->told == CORE_DIR_OTHER || p->told == CORE_DIR_LOST;
}

/* If one of our directories could not be opened, such a replica must be in it.
 * Making the partition anew, empty, would lose what it has there. */
void
core_missing_look(struct core *c)
{
	bool missing = false;
	uint32_t count = 0;

	for (uint32_t d = 0; d < c->dirs; d++)
		missing |= st_dir_failed(c->dir[d]);
	for (struct core_topic *t = missing ? core_topics_walk(c, NULL) : NULL; t != NULL; t = core_topics_walk(c, t))
		for (uint32_t i = 0; i < t->partitions; i++) {
			struct core_partition *p = t->partition[i];
			if (p == NULL || p->found || p->log != NULL || core_offline(p) || !is_elsewhere(c, p))
				continue;
			take_offline(p);
			count++;
		}
	if (count > 0)
		rk_say(RK_ERROR, "%" PRIu32 " partitions are offline on this node because their log directory cannot be read.",
		    count);
}

const char *
core_dir_full(const struct core *c)
{
	rk_assert(c->magic == CORE_MAGIC && c->dirs <= CORE_DIRS_MAX);
	for (uint32_t d = 0; d < c->dirs; d++)
		if (st_dir_full(c->dir[d]))
			return st_dir_path(c->dir[d]);
	return NULL;
}

uint32_t
core_dirs_lost(const struct core *c)
{
	return c->dirs_lost;
}
