/* cl_disk.c - disk faults of cluster_sim: errors, full disks, and directories that vanish or return. See cluster.h.
 *
 * A node whose disk reported an I/O error is "spoilt": it may stop, and it needs a restart, with or without a reboot.
 * A node whose disk is only full must keep running, must be able to start, and must recover without a restart.
 *
 * A loss destroys one copy of acknowledged records. The node is "empty-handed" until it is back in every ISR, and
 * meanwhile no other copy is put at risk: no cluster survives the loss of all copies. */
#include "src/node/inside.h"
#include "storage/file.tbl"
#include "storage/recovery/redo.h"
#include "tests/sim/cluster/cl_corrupt.h"
#include "tests/sim/cluster/cl_progress.h"

enum { ALWAYS = 1000000, HALF = 500000 };

static const char *
directory(const struct cl_node *n, uint32_t which)
{
	return which == 0 ? n->data : n->second;
}

/* One of those that are in log.dirs. */
static uint32_t
some_directory(struct cl_node *n)
{
	if (n->second[0] == 0)
		return 0;
	return n->unlisted != NULL ? n->unlisted == n->data : (uint32_t)sim_below(n->cl->sim, 2);
}

static bool
any_empty_handed(const struct cl *cl, const struct cl_node *except)
{
	for (uint32_t i = 0; i < cl->nodes; i++)
		if (cl->node[i].empty_handed && &cl->node[i] != except)
			return true;
	return false;
}

/* --- errors and full disks */

void
cl_disk_repair(struct cl_node *n)
{
	struct sim_faults *f = sim_disk_faults(n->disk);

	if (n->failing || n->full)
		cl_tell(n->cl, "node %d: its disk works again", n->id);
	*f = (struct sim_faults){ .torn = HALF, .sync_lies = f->sync_lies, .unreadable = f->unreadable,
		.read_only = f->read_only };
	n->failing = n->full = false;
}

static void
repair_later(void *arg, bool lost)
{
	if (!lost)
		cl_disk_repair(arg);
}

static const char *
fill(struct cl_node *n, struct sim_faults *f)
{
	struct cl *cl = n->cl;
	int64_t how = sim_below(cl->sim, 8);

	if (how == 0 && n->controller) {
		sim_mdisk_fail(n->mdisk, (uint32_t)sim_below(cl->sim, 3), RK_NO_SPACE);
		n->spoilt = true;
		return "the metadata log has no space";
	}
	/* A sync that fails with ENOSPC loses pages like any other, and with write.caching their records were acknowledged. */
	if (how <= 1 && !cl->plan.caching) {
		f->enospc = f->enospc_cow = (uint32_t)cl_one_of(cl, 20000, 200000, ALWAYS);
		n->spoilt = n->failing = true;
		return "ENOSPC from any call";
	}
	n->full = true;
	if (how <= 4) {
		f->enospc = (uint32_t)cl_one_of(cl, 20000, 300000, ALWAYS);
		return "ENOSPC from calls that allocate";
	}
	f->only = NULL;
	f->names_need_space = true;
	f->space_bytes = sim_disk_used(n->disk) + sim_below(cl->sim, 20000);
	return "no space";
}

void
cl_disk_fail(struct cl_node *n, enum cl_fault kind)
{
	struct cl *cl = n->cl;
	struct sim_faults *f = sim_disk_faults(n->disk);
	const char *what = kind == CL_SYNC_EIO ? "syncs" : "writes";

	if (any_empty_handed(cl, NULL) || n->failing || n->full)
		return;
	f->only = n->broker && sim_chance(cl->sim, HALF) ? directory(n, some_directory(n)) : NULL;
	if (kind == CL_SYNC_EIO)
		f->sync_eio = (uint32_t)cl_one_of(cl, 20000, 200000, ALWAYS);
	else if (kind == CL_WRITE_EIO)
		f->write_eio = (uint32_t)cl_one_of(cl, 20000, 20000, 300000);
	else
		what = fill(n, f);
	if (kind != CL_FULL)
		n->spoilt = n->failing = true;
	cl_tell(cl, "node %d: its disk fails (%s) in %s", n->id, what, f->only != NULL ? f->only : "every directory");
	cl_after(cl, 100 * MS + sim_below(cl->sim, cl_one_of(cl, SECOND, 5 * SECOND, 20 * SECOND)), repair_later, n);
}

/* --- losses */

bool
cl_all_copies_sound(const struct cl *cl)
{
	for (uint32_t i = 0; i < cl->nodes; i++) {
		const struct cl_node *n = &cl->node[i];
		if (n->empty_handed || n->spoilt || n->doubted || n->failing || n->full || cl_node_lacks_pledge(n))
			return false;
	}
	return cl->damage.node == NULL;
}

/* The others may crash, before and after a loss: they keep their copies. */
bool
cl_may_lose(const struct cl *cl)
{
	return cl->plan.fault[CL_LOSE] > 0 && cl_all_copies_sound(cl);
}

void
cl_disk_lose(struct cl_node *n, enum cl_loss loss)
{
	rk_assert(n->broker && n->state != CL_UP && !n->empty_handed);
	n->loss = loss;
	n->empty_handed = true;
	n->rejoined = false;
	n->cl->losses += loss != CL_LOSS_UNREADABLE && loss != CL_LOSS_UNMOUNTED && loss != CL_LOSS_READ_ONLY;
}

enum cl_loss
cl_some_loss(struct cl_node *n)
{
	enum cl_loss loss = CL_LOSS_WIPED + (enum cl_loss)sim_below(n->cl->sim, CL_LOSSES - CL_LOSS_WIPED);

	if (n->state != CL_DOWN && n->second[0] != 0 && sim_chance(n->cl->sim, HALF))
		return CL_LOSS_CORRUPT; /* after a clean shutdown, cl_corrupt may also move the folder */
	if ((cl_lose || cl_storage) && n->second[0] != 0 && n->unlisted == NULL && sim_chance(n->cl->sim, 400000))
		return sim_chance(n->cl->sim, HALF) ? CL_LOSS_MOVED : CL_LOSS_FOLDER;
	if (sim_chance(n->cl->sim, 150000))
		return CL_LOSS_READ_ONLY;
	if (sim_chance(n->cl->sim, 300000) || (loss == CL_LOSS_MOVED && (n->second[0] == 0 || n->unlisted != NULL)))
		return CL_LOSS_CORRUPT;
	if (loss == CL_LOSS_UNLISTED && (n->second[0] == 0 || n->unlisted != NULL))
		return CL_LOSS_WIPED;
	return loss;
}

static const char *
attic(const struct cl_node *n, const char *name, char path[static 128])
{
	snprintf(path, 128, "%s/%s", n->root, name);
	return path;
}

static void
erase(struct cl_node *n, const char *path)
{
	sim_disk_wipe(n->disk, path);
	(void)!sim_disk_remove(n->disk, path);
}

/* An earlier occupant of that place is destroyed. */
static bool
put_away(struct cl_node *n, const char *path, const char *name)
{
	char to[128];

	erase(n, attic(n, name, to));
	return sim_disk_move(n->disk, path, to);
}

static void
bring_back(struct cl_node *n, const char *name, const char *path)
{
	char from[128];

	erase(n, path);
	if (!sim_disk_move(n->disk, attic(n, name, from), path))
		cl_fail(n->cl, "%s cannot be brought back", path);
	cl_tell(n->cl, "node %d: %s is back", n->id, path);
}

/* The folder of a random partition. False: the node has none. */
static bool
some_folder(struct cl_node *n, char path[static 160])
{
	struct cl *cl = n->cl;
	struct cl_topic *t = cl->plan.topics == 0 || sim_chance(cl->sim, 200000) ? &cl->inner[sim_below(cl->sim, CL_INNER)]
	    : &cl->topic[sim_below(cl->sim, cl->plan.topics)];
	int index = (int)sim_below(cl->sim, t->parts);

	for (uint32_t i = 0; i < (n->second[0] == 0 ? 1 : 2); i++) {
		snprintf(path, 160, "%s/%s-%d", directory(n, i), t->name, index);
		if (sim_disk_writable(n->disk, path) != RK_NOT_FOUND)
			return true;
	}
	return false;
}

static void
lose_folder(struct cl_node *n)
{
	char path[160];

	n->lost_folder[0] = 0;
	if (!some_folder(n, path) || !put_away(n, path, "folder"))
		return;
	cl_tell(n->cl, "node %d loses %s", n->id, path);
	snprintf(n->lost_folder, sizeof n->lost_folder, "%s", strrchr(path, '/') + 1);
}

/* An operator moves it to the other directory, without its journal entries and checkpoint lines. */
static void
move_folder(struct cl_node *n)
{
	char from[160], to[300];

	if (!some_folder(n, from))
		return;
	const char *other = strncmp(from, n->data, strlen(n->data)) == 0 ? n->second : n->data;
	snprintf(to, sizeof to, "%s%s", other, strrchr(from, '/'));
	if (sim_disk_move(n->disk, from, to))
		cl_tell(n->cl, "node %d: %s is moved to %s", n->id, from, to);
}

static void
lose_journal(struct cl_node *n, const char *dir)
{
	char path[160];

	snprintf(path, sizeof path, "%s/" ST_FILE_JOURNAL, dir);
	if (put_away(n, path, "journal"))
		cl_tell(n->cl, "node %d loses %s", n->id, path);
}

/* The operator repairs the permissions and restarts the node. */
static void
end_read_only(void *arg, bool lost)
{
	struct cl_node *n = arg;

	if (lost || n->read_only[0] == 0 || n->state != CL_UP)
		return;
	cl_progress_on_fault(n->cl);
	cl_node_stop(n);
	cl_restart_within(n, SECOND);
}

/* The node is not spoilt: it must keep running, and serve its other partitions. */
static void
make_read_only(struct cl_node *n)
{
	if (!some_folder(n, n->read_only)) {
		n->read_only[0] = 0;
		return;
	}
	sim_disk_faults(n->disk)->read_only = n->read_only;
	cl_tell(n->cl, "node %d: %s is read-only until the next start", n->id, n->read_only);
	cl_after(n->cl, SECOND + sim_below(n->cl->sim, 12 * SECOND), end_read_only, n);
}

/* It never replaces the folder that the node has made meanwhile: that would be a second loss. */
static void
return_folder(struct cl_node *n)
{
	char from[128], path[160];

	snprintf(path, sizeof path, "%s/%s", directory(n, some_directory(n)), n->lost_folder);
	if (sim_disk_move(n->disk, attic(n, "folder", from), path))
		cl_tell(n->cl, "node %d: an old %s is back", n->id, path);
	n->lost_folder[0] = 0;
}

static void
lose(struct cl_node *n)
{
	static const char *const told[CL_LOSSES] = { [CL_LOSS_WIPED] = "is replaced by an empty one",
		[CL_LOSS_UNLISTED] = "is removed from log.dirs", [CL_LOSS_UNREADABLE] = "is unreadable for one start",
		[CL_LOSS_UNMOUNTED] = "is missing for one start" };
	const char *dir = directory(n, some_directory(n));

	if (told[n->loss] != NULL)
		cl_tell(n->cl, "node %d: %s %s", n->id, dir, told[n->loss]);
	switch (n->loss) {
	case CL_LOSS_WIPED:
		sim_disk_wipe(n->disk, dir);
		if (!sim_format(&n->w.env, dir, n->id, cl_dir_id(n->id, (uint8_t)(n->cl->losses + 1))))
			cl_fail(n->cl, "node %d cannot be formatted again", n->id);
		break;
	case CL_LOSS_FOLDER:
		lose_folder(n);
		break;
	case CL_LOSS_UNLISTED:
		n->unlisted = put_away(n, dir, "unlisted") ? dir : NULL;
		break;
	case CL_LOSS_UNREADABLE:
		sim_disk_faults(n->disk)->unreadable = dir;
		break;
	case CL_LOSS_UNMOUNTED:
		n->unmounted = put_away(n, dir, "unmounted") ? dir : NULL;
		break;
	case CL_LOSS_READ_ONLY:
		make_read_only(n);
		break;
	case CL_LOSS_MOVED:
		move_folder(n);
		break;
	case CL_LOSS_JOURNAL:
		lose_journal(n, dir);
		break;
	case CL_LOSS_CORRUPT:
		cl_corrupt(n);
		break;
	default:
		break;
	}
	n->loss = CL_LOSS_NONE;
}

void
cl_disk_before_start(struct cl_node *n)
{
	struct sim_faults *f = sim_disk_faults(n->disk);
	struct cl *cl = n->cl;

	f->unreadable = f->read_only = NULL;
	n->read_only[0] = 0;
	cl_corrupt_before_start(n);
	if (n->unmounted != NULL)
		bring_back(n, "unmounted", n->unmounted);
	n->unmounted = NULL;
	/* As in Kafka, a broker with an added directory registers as unclean, so its copies stop counting for a while. */
	if (n->unlisted != NULL && !any_empty_handed(cl, n) && sim_chance(cl->sim, HALF)) {
		bring_back(n, "unlisted", n->unlisted);
		n->doubted = true;
		n->unlisted = NULL;
	}
	if (n->lost_folder[0] != 0 && sim_chance(cl->sim, HALF))
		return_folder(n);
	if (!cl->chaos && n->loss >= CL_LOSS_UNREADABLE && n->loss <= CL_LOSS_READ_ONLY)
		n->loss = CL_LOSS_NONE; /* the time of faults is over, and nobody would restart the node */
	if (n->loss != CL_LOSS_NONE)
		lose(n);
	if (sim_chance(cl->sim, 300000))
		sim_disk_evict(n->disk, HALF);
	n->spoilt = n->failing || f->unreadable != NULL || n->unmounted != NULL;
}

void
cl_disk_check(struct cl_node *n)
{
	char path[PATH_MAX];

	cl_corrupt_check(n);
	if (n->read_only[0] == 0 || n->state == CL_DOWN || sim_disk_faults(n->disk)->read_only == NULL)
		return;
	const char *name = strrchr(n->read_only, '/') + 1, *dash = strrchr(name, '-');
	const struct core_partition *p =
	    core_partition(core_topic_named(n->node->core, (struct rk_str){ name, (int32_t)(dash - name) }), atoi(dash + 1));
	if (p != NULL && p->log != NULL && strcmp(st_log_path(p->log, path), n->read_only) == 0)
		cl_fail(n->cl, "node %d uses the read-only folder %s as a replica", n->id, name);
}

bool
cl_disk_excused(const struct cl_node *n)
{
	return n->empty_handed && (!n->rejoined || n->unmounted != NULL);
}
