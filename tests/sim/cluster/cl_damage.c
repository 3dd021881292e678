/* cl_damage.c - a synced batch is damaged, and the scrub must repair it. See cluster.h.
 *
 * A bit flips, or some of the batch's records read as zeros. In half of the cases the node is down meanwhile. The
 * batch lies below the recovery point. Recovery reads it only if it is close to that point, and then truncates the log.
 * Damage to the last segment is followed by a clean shutdown, after which no start reads it.
 * One batch is damaged at a time, and meanwhile no other copy is put at risk. A fetch trusts a recent append or
 * check, so consumers may be sent that batch. cl_corrupt.c damages the rest of a log. */
#include "src/core/inside.h"
#include "src/node/inside.h"
#include "tests/sim/cluster/cluster.h"

enum { CHECKPOINT_MAX = 1 << 16 };

struct search {
	const struct cl_part *part;
	struct sim *sim;
	int64_t recovery_point;
	int64_t base, newest; /* of the segment that was chosen; of the last one below the recovery point */
	bool in_newest;
	uint32_t candidates;
	const struct sim_inode *inode;
	char path[PATH_MAX];
};

static void
read_checkpoint(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	static char text[CHECKPOINT_MAX];
	struct search *s = arg;
	char line[64];

	if (strcmp(strrchr(path, '/'), "/recovery-point-offset-checkpoint") != 0 || size >= sizeof text
	    || !sim_inode_peek(inode, true, 0, text, (uint32_t)size))
		return;
	text[size] = '\0';
	snprintf(line, sizeof line, "\n%s %d ", s->part->topic->name, s->part->index);
	const char *at = strstr(text, line);
	if (at != NULL)
		s->recovery_point = strtoll(at + strlen(line), NULL, 10);
}

/* -1: the file is no segment. */
static int64_t
base_of(const char *path)
{
	char *end;
	int64_t base = strtoll(strrchr(path, '/') + 1, &end, 10);

	return strcmp(end, ".log") == 0 ? base : -1;
}

static void
find_newest(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	struct search *s = arg;

	(void)inode;
	(void)size;
	if (base_of(path) <= rk_min(s->recovery_point, s->part->acked_end))
		s->newest = rk_max(s->newest, base_of(path));
}

static void
choose_segment(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	struct search *s = arg;

	bool fits = s->in_newest ? base_of(path) == s->newest : base_of(path) < s->newest;
	if (base_of(path) < 0 || !fits || size == 0 || sim_below(s->sim, ++s->candidates) > 0)
		return;
	s->base = base_of(path);
	s->inode = inode;
	snprintf(s->path, sizeof s->path, "%s", path);
}

struct choice {
	struct cl_damage damage;
	const struct search *search;
	uint64_t pos, next_pos; /* of the chosen batch, and of the one that is visited next */
	uint32_t candidates;
};

static bool
choose_batch(void *arg, const struct cl_batch *b)
{
	struct choice *c = arg;
	uint8_t head[KP_BATCH_HEAD];

	if (!sim_inode_peek(c->search->inode, true, c->next_pos, head, sizeof head) || memcmp(head, b->at, sizeof head) != 0)
		return false; /* it is in the next segment */
	if (b->base + b->count > rk_min(c->search->recovery_point, c->search->part->acked_end))
		return false;
	if (sim_below(c->search->sim, ++c->candidates) == 0) {
		c->damage.base = b->base;
		c->damage.end = b->base + b->count;
		c->damage.hash = b->hash;
		c->damage.epoch = b->epoch;
		c->damage.bytes = (uint32_t)kp_batch_bytes(b->at);
		c->pos = c->next_pos;
	}
	c->next_pos += (uint64_t)kp_batch_bytes(b->at);
	return true;
}

/* No node reads its records as it ends, so the damage might as well have come afterwards. */
static void
take_down(struct cl_node *n, bool cleanly)
{
	int64_t how = cleanly ? 0 : sim_below(n->cl->sim, 6);

	if (how >= 3)
		return;
	if (how == 0)
		cl_node_stop(n);
	else
		cl_node_die(n, how == 1);
	cl_restart_within(n, 3 * SECOND);
}

struct probe {
	const struct cl_damage *damage;
	uint64_t hash;
};

static void
hash_batch(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	struct probe *p = arg;
	const struct cl_damage *d = p->damage;

	if (base_of(path) != d->segment || size < d->pos + d->bytes)
		return;
	uint8_t *bytes = rk_mem_get(d->bytes);
	if (sim_inode_peek(inode, false, d->pos, bytes, d->bytes))
		p->hash = rk_hash(bytes, d->bytes, 0);
	rk_mem_put(bytes);
}

/* Of the bytes in the batch's place, without any copy in the journal; 0: there are none. */
static uint64_t
hash_in_segment(const struct cl_damage *d)
{
	struct probe p = { .damage = d };

	sim_disk_each(d->node->disk, false, d->folder, hash_batch, &p);
	return p.hash;
}

void
cl_damage(struct cl_node *n)
{
	struct cl *cl = n->cl;
	struct cl_topic *t = &cl->topic[sim_below(cl->sim, cl->plan.topics)];

	cl_damage_partition(n, &t->part[sim_below(cl->sim, t->parts)]);
}

void
cl_damage_partition(struct cl_node *n, struct cl_part *part)
{
	struct cl *cl = n->cl;
	struct search s = { .part = part, .sim = cl->sim };
	const char *dir = n->second[0] != 0 && sim_chance(cl->sim, 500000) ? n->second : n->data;
	struct kp_partition_record r;
	char folder[160];

	if (!cl_all_copies_sound(cl))
		return;
	/* A node writes its recovery points only once a minute, which is longer than a run. */
	if (n->state == CL_UP && node_ready(n->node) && core_points_write(n->node->core) != RK_OK)
		return;
	snprintf(folder, sizeof folder, "%s/%s-%d", dir, part->topic->name, s.part->index);
	sim_disk_each(n->disk, true, dir, read_checkpoint, &s);
	/* Recovery reads the end of the segment before the point, and truncates at damage. No replica could repair that. */
	bool single = cl_tier && cl_partition_record(cl, s.part, &r) && r.replicas.len == 1;
	s.recovery_point -= single;
	s.in_newest = !single && sim_chance(cl->sim, 300000);
	sim_disk_each(n->disk, false, folder, find_newest, &s);
	sim_disk_each(n->disk, false, folder, choose_segment, &s);
	struct choice c = { .damage = { .node = n, .part = s.part }, .search = &s };
	if (s.inode == NULL || !cl_look(n, s.part, s.base, true, choose_batch, &c) || c.damage.bytes <= KP_BATCH_HEAD)
		return;
	/* The first record's length is never zero. */
	uint64_t pos = c.pos + KP_BATCH_HEAD, len = 1 + (uint64_t)sim_below(cl->sim, c.damage.bytes - KP_BATCH_HEAD);
	bool zeros = sim_chance(cl->sim, 300000);
	if (zeros ? !sim_disk_zero(n->disk, s.path, pos, len) : !sim_disk_flip(n->disk, s.path, (pos + len - 1) * 8))
		return;
	cl->damage = c.damage;
	strcpy(cl->damage.folder, folder);
	cl->damage.segment = s.base;
	cl->damage.pos = c.pos;
	cl->damage.damaged_hash = hash_in_segment(&cl->damage);
	cl_tell(cl, "node %d: %s in the batch at position %" PRIu64 " (offset %" PRId64 ") of %s", n->id,
	    zeros ? "records read as zeros" : "a bit flips", c.pos, c.damage.base, s.path);
	take_down(n, s.in_newest);
}

/* After such a truncation the later batches are gone too. The broker must leave the ISR and ELR before it serves. */
bool
cl_is_damaged(const struct cl_node *n, const struct cl_part *p, int64_t base)
{
	const struct cl_damage *d = &n->cl->damage;

	if (d->node != n || d->part != p)
		return false;
	return base == d->base || (base > d->base && (n->node == NULL || !node_ready(n->node)));
}

/* The batch was in a divergent tail, which the node truncates instead of repairing it. */
static bool
was_never_committed(const struct cl_damage *d)
{
	for (const struct cl_seen *s = d->part->seen; s < d->part->seen + d->part->count && s->base < d->end; s++)
		if (s->base + s->count > d->base && s->epoch >= 0 && s->epoch != d->epoch)
			return true;
	return false;
}

bool
cl_damage_repaired(struct cl *cl, char why[256])
{
	struct cl_damage *d = &cl->damage;

	/* Recovery ignores the journal's copy of a batch below the recovery point. */
	if (d->node != NULL && (cl_look_has(d->node, d->part, d->base, d->hash, true) || was_never_committed(d))
	    && hash_in_segment(d) != d->damaged_hash) {
		cl_tell(cl, "node %d: the damaged batch is whole again", d->node->id);
		d->node = NULL;
	}
	if (d->node != NULL)
		snprintf(why, 256, "node %d has not repaired offset %" PRId64 " of %s-%d", d->node->id, d->base,
		    d->part->topic->name, d->part->index);
	return d->node == NULL;
}
