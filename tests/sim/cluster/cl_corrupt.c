/* cl_corrupt.c - a log is damaged while its node is down, in the range that recovery reads. See cl_corrupt.h.
 *
 * Bits flip, a block or the whole tail reads as zeros, a segment is shortened or removed. The damage is placed only
 * where doc/internals/durability.md promises its detection:
 *
 *	below the checkpointed high watermark   every kind, except the removal of the oldest of several segments
 *	after kill -9                           flipped bits and zeros, unless the zeros can be preallocated space
 *	after a power failure                   a flipped bit in a page that has an intact batch behind it
 *	after a clean stop                      a missing or shortened last segment, also in a folder that is moved by hand
 *
 * With --segments, any segment that the manifest lists is removed or shortened. On every seed, a copy of the manifest
 * can be damaged. cl_damage.c damages the segments below the recovery point, for the scrub. */
#include "tests/sim/cluster/cl_corrupt.h"
#include "src/core/inside.h"
#include "src/node/inside.h"
#include "storage/dir/pledge.h"
#include "storage/log/log_in.h"
#include "tests/sim/world/stream.h"

enum { SECTOR = 512, LENGTH_AT = 8, MAGIC_AT = 16, TRIES = 20 };
enum kind { FLIP, FLIP_LENGTH, ZERO_BLOCK, ZERO_TAIL, SHORTEN, REMOVE, KINDS };

struct target { /* a batch */
	char path[200];
	const struct sim_inode *inode;
	int64_t segment, offset;
	uint64_t pos, len, size; /* size: of the file */
	uint64_t intact_end;     /* the position behind the file's last valid batch */
	uint64_t last_pos;       /* of that batch */
};

struct replica {
	struct cl_node *node;
	const struct cl_part *part;
	const char *dir;
	char folder[160];
	bool clean, killed, journaled, preallocated;
	int64_t recovery_point, high, first_segment, last_segment;
	int64_t from, below; /* the target's base offset must be in this range */
	uint32_t candidates;
	struct target target;
};

struct account_call {
	struct replica *replica;
	void (*fn)(struct replica *, const struct st_dir *, const struct st_entry *);
	bool found;
};

static void
find_account(void *arg, struct st_dir *d)
{
	struct account_call *c = arg;
	const struct cl_part *p = c->replica->part;
	const struct st_entry *e = st_dir_entry(d, rk_str_of(p->topic->name), p->index, false);

	if ((c->found = e != NULL))
		c->fn(c->replica, d, e);
}

/* Calls fn with the partition's account. False: it has none. */
static bool
with_account(struct replica *r, void (*fn)(struct replica *, const struct st_dir *, const struct st_entry *))
{
	struct account_call c = { r, fn, false };

	cl_look_manifest(r->node, r->dir, false, find_account, &c);
	return c.found;
}

/* --- damage to the newest batches */

static void
take_account(struct replica *r, const struct st_dir *d, const struct st_entry *e)
{
	char boot[24];

	snprintf(boot, sizeof boot, "boot%u", sim_disk_crashes(r->node->disk));
	r->recovery_point = e->recovery;
	r->high = e->high;
	r->preallocated = e->preallocated;
	r->journaled = e->tag.number != 0;
	r->clean = d->was_clean && e->recovery >= 0;
	/* The last process had recovered its logs, and the machine has been running since. */
	r->killed = d->manifest->state.boot == st_pledge_boot(rk_str_of(boot)) && !d->manifest->state.torn;
}

/* The size of the valid batch at pos; 0: there is none. */
static uint64_t
batch_at(const struct sim_inode *inode, uint64_t pos, int64_t *offset)
{
	uint8_t head[KP_BATCH_HEAD];

	if (!sim_inode_peek(inode, false, pos, head, sizeof head) || kp_batch_magic(head) != 2
	    || kp_batch_bytes(head) <= KP_BATCH_HEAD || kp_batch_bytes(head) > 1 << 20)
		return 0;
	uint32_t len = (uint32_t)kp_batch_bytes(head);
	uint8_t *batch = rk_mem_get(len);
	bool valid = sim_inode_peek(inode, false, pos, batch, len) && kp_batch_check(batch, len) == RK_OK;
	rk_mem_put(batch);
	*offset = kp_batch_base(head);
	return valid ? len : 0;
}

/* Chooses one batch of the range, each with the same chance. */
static void
visit_file(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	struct replica *r = arg;
	struct target *t = &r->target;
	char *suffix;
	int64_t segment = strtoll(strrchr(path, '/') + 1, &suffix, 10), offset;
	uint64_t pos = 0, last_pos = 0;

	if (strcmp(suffix, ".log") != 0)
		return;
	r->first_segment = rk_min(r->first_segment, segment);
	r->last_segment = rk_max(r->last_segment, segment);
	for (uint64_t len; (len = batch_at(inode, pos, &offset)) > 0; last_pos = pos, pos += len) {
		if (offset < r->from || offset >= r->below || sim_below(r->node->cl->sim, ++r->candidates) > 0)
			continue;
		*t = (struct target){ .inode = inode, .segment = segment, .offset = offset, .pos = pos, .len = len, .size = size };
		snprintf(t->path, sizeof t->path, "%s", path);
	}
	if (t->inode == inode) {
		t->intact_end = pos;
		t->last_pos = last_pos;
	}
}

static bool
has_folder(struct cl_node *n, const char *dir, const struct cl_part *p, char folder[160])
{
	snprintf(folder, 160, "%s/%s-%d", dir, p->topic->name, p->index);
	return dir[0] != '\0' && sim_disk_writable(n->disk, folder) != RK_NOT_FOUND;
}

/* False: the node has no single folder of the partition, or no batch in the range. */
static bool
find_target(struct replica *r)
{
	struct cl_node *n = r->node;
	struct sim *sim = n->cl->sim;
	bool first = has_folder(n, n->data, r->part, r->folder);

	if (first == has_folder(n, n->second, r->part, r->folder))
		return false;
	r->dir = first ? n->data : n->second;
	(void)has_folder(n, r->dir, r->part, r->folder);
	if (!with_account(r, take_account))
		return false;
	r->from = r->clean ? 0 : r->recovery_point;
	r->below = sim_chance(sim, 400000) ? r->high : INT64_MAX;
	if (r->clean || sim_chance(sim, 300000)) { /* the very last batches */
		r->from = rk_max(r->from, r->part->acked_end - 5);
		r->below = INT64_MAX;
	}
	sim_disk_each(n->disk, false, r->folder, visit_file, r);
	return r->candidates > 0;
}

/* Recovery takes a segment of exactly that size for a preallocated one. */
static bool
may_be_segment_bytes(const struct replica *r, uint64_t size)
{
	const struct cl_plan *plan = &r->node->cl->plan;

	return size == (uint64_t)plan->segment_bytes || (plan->config_gap_us > 0 && (size % 1000 == 0 || size % 1024 == 0));
}

/* zeros_end: the position behind a zeroed block. */
static bool
is_detectable(const struct replica *r, enum kind kind, uint64_t zeros_end)
{
	const struct target *t = &r->target;
	bool followed = t->pos + t->len < t->intact_end, single = kind == FLIP || kind == FLIP_LENGTH;

	if (r->clean)
		return (kind == SHORTEN || kind == REMOVE) && t->segment == r->last_segment;
	if (kind == REMOVE && t->segment == r->first_segment && t->segment != r->last_segment)
		return false; /* retention does the same */
	/* The journal may restore the records up to the high watermark, and nothing shows that others followed. */
	if (t->offset < r->high && (single || !r->journaled))
		return kind != REMOVE || t->segment >= r->recovery_point;
	if (!r->killed)
		return kind == FLIP && followed && t->pos / SIM_PAGE == (t->pos + t->len + LENGTH_AT) / SIM_PAGE;
	if (kind == ZERO_BLOCK || kind == ZERO_TAIL)
		return (kind == ZERO_BLOCK && zeros_end <= t->last_pos)
		    || (!r->preallocated && t->size == t->intact_end && !may_be_segment_bytes(r, t->size));
	return single && (followed || t->size == t->intact_end);
}

static bool
damage(struct replica *r, enum kind kind)
{
	static const char *const told[KINDS] = { "a bit flips", "a bit of the length flips", "a block reads as zeros",
		"the rest reads as zeros", "the file ends", "the file is removed" };
	struct cl_node *n = r->node;
	struct sim *sim = n->cl->sim;
	struct target *t = &r->target;
	uint64_t block = sim_chance(sim, 500000) ? SECTOR : SIM_PAGE;
	/* Zeros begin in the header, which is never all zeros, or at the block boundary that follows it. */
	uint64_t pos = t->pos + (uint64_t)sim_below(sim, 2) * (block - t->pos % block), end = (pos / block + 1) * block;
	char attic[200];

	if (pos + KP_BATCH_HEAD > t->pos + t->len || end - pos <= MAGIC_AT)
		pos = t->pos, end = ((pos + MAGIC_AT) / block + 1) * block;
	if (!is_detectable(r, kind, end))
		return false;
	if (kind == FLIP || kind == FLIP_LENGTH) {
		pos = t->pos + (uint64_t)(kind == FLIP ? MAGIC_AT + sim_below(sim, (int64_t)t->len - MAGIC_AT)
						       : LENGTH_AT + sim_below(sim, 4));
		(void)sim_disk_flip(n->disk, t->path, pos * 8 + (uint64_t)sim_below(sim, 8));
	} else if (kind == SHORTEN) {
		(void)sim_disk_shorten(n->disk, t->path, pos);
	} else if (kind == REMOVE) {
		snprintf(attic, sizeof attic, "%s/segment-%u", n->root, n->lives);
		(void)sim_disk_move(n->disk, t->path, attic);
	} else {
		(void)sim_disk_zero(n->disk, t->path, pos, (kind == ZERO_TAIL ? t->size : (uint64_t)rk_min(end, t->size)) - pos);
	}
	cl_tell(n->cl, "node %d: %s at position %" PRIu64 " (offset %" PRId64 ") of %s; recovery point %" PRId64 ", high "
	    "watermark %" PRId64, n->id, told[kind], pos, t->offset, t->path, r->recovery_point, r->high);
	return true;
}

/* An operator moves the damaged folder to the other log directory. */
static void
move_by_hand(const struct replica *r)
{
	struct cl_node *n = r->node;
	char to[160];

	if (!r->clean || n->second[0] == '\0' || n->unlisted != NULL)
		return;
	(void)has_folder(n, r->dir == n->data ? n->second : n->data, r->part, to);
	if (sim_disk_move(n->disk, r->folder, to))
		cl_tell(n->cl, "node %d: %s is moved to %s", n->id, r->folder, to);
}

void
cl_corrupt(struct cl_node *n)
{
	struct cl *cl = n->cl;

	rk_assert(n->state == CL_DOWN);
	for (uint32_t i = 0; i < TRIES && cl->plan.topics > 0; i++) {
		struct cl_topic *t = &cl->topic[sim_below(cl->sim, cl->plan.topics)];
		struct replica r = { .node = n, .part = &t->part[sim_below(cl->sim, t->parts)], .last_segment = -1,
			.first_segment = INT64_MAX };
		if (!find_target(&r) || !damage(&r, (enum kind)sim_below(cl->sim, KINDS)))
			continue;
		move_by_hand(&r);
		n->corrupt = (struct cl_corruption){ .part = r.part, .offset = r.target.offset,
			.boot = sim_disk_crashes(n->disk),
			.tear_from = rk_max(r.high, r.recovery_point), .tear_below = r.killed ? 0 : r.target.segment };
		return;
	}
}

/* --- removed segments */

bool cl_segments;

/* Chooses a segment above the log start. Its size is the listed one. */
static void
choose_listed(struct replica *r, const struct st_dir *d, const struct st_entry *e)
{
	(void)d;
	for (uint32_t i = 0; i < e->listed.count; i++)
		if (e->listed.at[i].end > e->start && sim_below(r->node->cl->sim, ++r->candidates) == 0)
			r->target = (struct target){ .segment = e->listed.at[i].base, .size = e->listed.at[i].bytes };
}

static bool
has_file(const struct replica *r, const char *suffix, char path[200])
{
	snprintf(path, 200, "%s/%020" PRId64 "%s", r->folder, r->target.segment, suffix);
	return sim_disk_writable(r->node->disk, path) != RK_NOT_FOUND;
}

static void
remove_segment(struct cl_node *n)
{
	struct cl *cl = n->cl;
	struct cl_topic *t = &cl->topic[sim_below(cl->sim, cl->plan.topics)];
	struct replica r = { .node = n, .part = &t->part[sim_below(cl->sim, t->parts)] };
	char path[200], attic[200];

	r.dir = has_folder(n, n->data, r.part, r.folder) ? n->data : n->second;
	if (!has_folder(n, r.dir, r.part, r.folder) || !with_account(&r, choose_listed) || r.candidates == 0
	    || has_file(&r, ".log.deleted", path) || has_file(&r, ".log.swap", path) || !has_file(&r, ".log", path))
		return;
	bool removes = sim_chance(cl->sim, 600000) || r.target.size == 0;
	snprintf(attic, sizeof attic, "%s/segment-%u", n->root, n->lives);
	if (removes)
		(void)sim_disk_move(n->disk, path, attic);
	else
		(void)sim_disk_shorten(n->disk, path, (uint64_t)sim_below(cl->sim, (int64_t)r.target.size));
	cl_tell(cl, "node %d: %s is %s", n->id, path, removes ? "removed" : "shortened");
	if (!n->empty_handed)
		cl_disk_lose(n, CL_LOSS_NONE);
	n->loss = CL_LOSS_NONE;
}

/* --- leader epoch checkpoints */

struct epochs_damage {
	struct sim stream;
	uint32_t candidates;
	uint64_t size;
	char path[PATH_MAX];
};

static void
choose_epochs(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	struct epochs_damage *d = arg;

	(void)inode;
	if (size == 0 || strcmp(strrchr(path, '/'), "/leader-epoch-checkpoint") != 0
	    || sim_below(&d->stream, ++d->candidates) > 0)
		return;
	d->size = size;
	snprintf(d->path, sizeof d->path, "%s", path);
}

/* On one node of a seed, a leader epoch checkpoint is emptied or shortened, or a digit changes. A lower entry count
 * reads as an older file. This excuses no loss. */
static void
damage_epochs(struct cl_node *n)
{
	struct cl *cl = n->cl;
	struct sim victim = sim_stream(cl->seed, "epoch checkpoints");
	struct epochs_damage d = { .stream = sim_stream(cl->seed ^ (uint64_t)n->lives << 40, "epoch damage") };

	if (!cl->chaos || n != &cl->node[sim_below(&victim, cl->nodes)])
		return;
	sim_disk_each(n->disk, false, n->data, choose_epochs, &d);
	if (d.candidates == 0)
		return;
	uint64_t pos = (uint64_t)sim_below(&d.stream, (int64_t)d.size), kind = (uint64_t)sim_below(&d.stream, 5);
	if (kind < 3 ? sim_disk_flip(n->disk, d.path, pos * 8 + kind) : sim_disk_shorten(n->disk, d.path, kind == 3 ? pos : 0))
		cl_tell(cl, "node %d: %s is %s", n->id, d.path, kind < 3 ? "changed" : "shortened");
}

/* --- the manifest */

/* One of two copies that agree is changed, partly zeroed or shortened. This excuses no loss.
 * A start that cannot open the directory would not repair that copy, so the next damage could strike the other one. */
static void
damage_manifest(struct cl_node *n)
{
	struct sim stream = sim_stream(n->cl->seed ^ (uint64_t)n->lives << 40 ^ (uint64_t)n->id << 32, "manifest damage");
	struct sim_inode *copy[ST_COPIES] = {NULL};
	uint8_t head[ST_COPIES][16];
	char path[ST_COPIES][200];
	bool opens = n->loss != CL_LOSS_UNLISTED && n->loss != CL_LOSS_UNREADABLE && n->loss != CL_LOSS_UNMOUNTED;
	bool agree = n->cl->chaos && opens && sim_chance(&stream, 300000);

	for (uint32_t i = 0; i < ST_COPIES; i++) {
		snprintf(path[i], sizeof path[i], "%s/rookery-manifest.%" PRIu32, n->data, i);
		agree = agree && sim_disk_open(n->disk, path[i], RK_OPEN_READ, &copy[i]) == RK_OK
		    && sim_inode_size(copy[i]) > 8 * SIM_PAGE && sim_inode_peek(copy[i], true, 0, head[i], sizeof head[i])
		    && memcmp(head[0], head[i], sizeof head[i]) == 0;
	}
	for (uint32_t i = 0; i < ST_COPIES; i++)
		if (copy[i] != NULL)
			sim_inode_drop(n->disk, copy[i]);
	const char *victim = path[sim_below(&stream, ST_COPIES)];
	uint64_t pos = (uint64_t)(sim_below(&stream, 6) * SIM_PAGE + 1 + sim_below(&stream, 100));
	int64_t kind = sim_below(&stream, 3);
	if (agree && (kind == 0 ? sim_disk_flip(n->disk, victim, pos * 8)
		: kind == 1 ? sim_disk_zero(n->disk, victim, pos, SIM_PAGE) : sim_disk_shorten(n->disk, victim, pos)))
		cl_tell(n->cl, "node %d: %s is damaged at position %" PRIu64, n->id, victim, pos);
}

/* A power failure before the recovery takes the evidence away: the boot, and an edit that was not durable.
 * That is a documented limit, so the damage is turned into a loss that is always detected. */
void
cl_corrupt_before_start(struct cl_node *n)
{
	struct cl_corruption *c = &n->corrupt;
	char folder[160], attic[200];

	damage_epochs(n);
	damage_manifest(n);
	if (cl_segments && n->broker && n->cl->chaos && n->cl->plan.topics > 0
	    && (n->loss > CL_LOSS_CACHE || cl_may_lose(n->cl)))
		remove_segment(n);
	if (c->part == NULL || c->boot == sim_disk_crashes(n->disk))
		return;
	if (has_folder(n, n->data, c->part, folder) || has_folder(n, n->second, c->part, folder)) {
		cl_tell(n->cl, "node %d loses the damaged %s", n->id, folder);
		snprintf(attic, sizeof attic, "%s/damaged-%u", n->root, n->lives);
		(void)sim_disk_move(n->disk, folder, attic);
	}
	c->part = NULL;
}

void
cl_corrupt_check(struct cl_node *n)
{
	const struct cl_corruption *c = &n->corrupt;
	uint32_t losses = 0;

	if (c->part == NULL || n->state == CL_DOWN || !n->node->logs_loaded)
		return;
	struct core *core = n->node->core;
	struct core_partition *p = core_partition(core_topic_named(core, rk_str_of(c->part->topic->name)), c->part->index);
	for (uint32_t d = 0; d < n->node->dirs; d++)
		losses += st_pledge_losses(n->node->dir[d]);
	if (losses == 0 && p != NULL && p->log != NULL
	    && st_log_end(p->log) <= c->offset && (st_log_end(p->log) < c->tear_from || st_log_end(p->log) >= c->tear_below))
		cl_fail(n->cl, "node %d has lost %s-%d from offset %" PRId64 " on to damage, and claims an intact directory", n->id,
		    c->part->topic->name, c->part->index, st_log_end(p->log));
	n->corrupt.part = NULL;
}
