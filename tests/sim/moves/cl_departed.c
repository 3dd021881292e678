/* cl_departed.c - see cl_departed.h. */
#include "tests/sim/moves/cl_departed.h"
#include "src/node/inside.h"
#include "storage/log/log_in.h"

static struct cl_part *
part_named(struct cl *cl, const char *topic, int32_t index)
{
	for (struct cl_topic *t = cl->topic; t < cl->topic + cl->plan.topics; t++)
		if (strcmp(t->name, topic) == 0 && index < t->parts)
			return &t->part[index];
	return NULL;
}

static struct core_partition *
replica_on(const struct cl_node *n, const struct cl_part *p)
{
	return core_partition(core_topic_named(n->node->core, rk_str_of(p->topic->name)), p->index);
}

/* --- deletions */

static void
check_last_copy(struct cl_node *n, const struct cl_part *p)
{
	struct cl *cl = n->cl;
	const struct cl_seen *s = p->seen + p->count;

	while (s > p->seen && !cl_look_has(n, p, s[-1].base, s[-1].hash, false))
		s--;
	if (s-- == p->seen || s->base < p->deleted)
		return;
	for (struct cl_node *m = cl->node; m < cl->node + cl->nodes; m++)
		if (m != n && m->broker && cl_look_has(m, p, s->base, s->hash, false))
			return;
	cl_fail(cl, "node %d deletes its former replica of %s-%d, the last copy of the batch at %" PRId64, n->id,
	    p->topic->name, p->index, s->base);
}

enum rk_err __real_st_log_delete(struct st_log *);
enum rk_err __wrap_st_log_delete(struct st_log *);

/* The source of a move between directories has a successor on the same node. */
enum rk_err
__wrap_st_log_delete(struct st_log *l)
{
	struct cl_node *n = rk_of(l->dir->env, struct cl_node, w.env);
	const struct cl_part *p = part_named(n->cl, l->entry->topic, l->entry->partition);

	if (p != NULL && !p->topic->compacted && !st_log_is_future(l)
	    && (replica_on(n, p) == NULL || replica_on(n, p)->log == NULL))
		check_last_copy(n, p);
	return __real_st_log_delete(l);
}

/* --- what is left */

struct search {
	struct cl_node *node;
	const char *left; /* the path of a segment; NULL: none */
};

static bool
begins_committed(const struct cl_part *p, const struct sim_inode *segment)
{
	uint8_t head[KP_BATCH_HEAD];

	for (uint32_t i = 0; i < p->count && sim_inode_peek(segment, false, 0, head, sizeof head); i++)
		if (p->seen[i].base == kp_batch_base(head))
			return p->seen[i].epoch == kp_batch_epoch(head);
	return false;
}

/* Without these faults, every log stays intact and its history does not fork. */
static bool
explains_strays(const struct cl_plan *p)
{
	return p->fault[CL_SYNC_EIO] + p->fault[CL_WRITE_EIO] + p->fault[CL_FULL] + p->fault[CL_LOSE] + p->fault[CL_DAMAGE] > 0
	    || p->caching || p->jbod;
}

void
cl_departed_on_crash(struct cl_node *n)
{
	if (!n->broker || !n->node->logs_loaded)
		return;
	for (struct cl_topic *t = n->cl->topic; t < n->cl->topic + n->cl->plan.topics; t++)
		for (struct cl_part *p = t->part; p < t->part + t->parts; p++) {
			const struct core_partition *r = replica_on(n, p);
			if (r != NULL && r->log != NULL && st_log_stable(r->log) <= st_log_local_start(r->log))
				p->unlisted_on |= 1u << (n->id - 1);
		}
}

static void
look_at(void *arg, const char *path, struct sim_inode *inode, uint64_t size)
{
	struct search *s = arg;
	struct cl *cl = s->node->cl;
	char folder[PATH_MAX];
	size_t len = strlen(path);

	(void)size;
	if (len < 4 || strcmp(path + len - 4, ".log") != 0)
		return;
	for (struct cl_topic *t = cl->topic; t < cl->topic + cl->plan.topics; t++)
		for (const struct cl_part *p = t->part; p < t->part + t->parts; p++) {
			int n = snprintf(folder, sizeof folder, "/%s-%d", t->name, p->index);
			const char *at = strstr(path, folder);
			if (at != NULL && (at[n] == '/' ? replica_on(s->node, p) == NULL
			    : at[n] == '.' && strstr(at, "-stray/") != NULL && !explains_strays(&cl->plan) && begins_committed(p, inode)
				&& (p->unlisted_on >> (s->node->id - 1) & 1) == 0))
				s->left = path;
		}
}

bool
cl_departed_gone(struct cl *cl, char why[256])
{
	for (struct cl_node *n = cl->node; n < cl->node + cl->nodes; n++) {
		struct search s = { n, NULL };
		if (!n->broker || n->state != CL_UP)
			continue;
		sim_disk_each(n->disk, false, n->data, look_at, &s);
		if (n->second[0] != 0)
			sim_disk_each(n->disk, false, n->second, look_at, &s);
		if (s.left != NULL) {
			snprintf(why, 256, "node %d still has %.200s", n->id, s.left);
			return false;
		}
	}
	return true;
}
