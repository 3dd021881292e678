/* mv_disks.c - the sizes that the nodes of --moves see: each log directory has a disk, which its replicas fill.
 *
 * Only the figures are simulated. Writes fail for lack of space when cl_disk.c says so, and its figures then apply. */
#include "src/core/inside.h"
#include "tests/sim/moves/moves.h"

static const int64_t gigabyte = INT64_C(1) << 30, petabyte = INT64_C(1) << 50;
static const struct rk_world *plain_world;

/* In a heavy seed, a kilobyte looks like 128 MB to 1 GB, depending on the partition. That holds only for the main
 * topics, because the others grow without load too. */
static int64_t
scaled(const struct core_partition *p, int64_t bytes)
{
	for (uint32_t i = 0; mv.heavy && bytes > 0 && i < mv.cl->plan.topics; i++)
		if (rk_str_is(p->topic->name, mv.cl->topic[i].name))
			return bytes * (1 + (int64_t)(rk_hash(&i, sizeof i, (uint64_t)p->index) % 8)) << 17;
	return bytes;
}

int64_t __real_core_bytes(struct core_partition *);
int64_t __wrap_core_bytes(struct core_partition *);

int64_t
__wrap_core_bytes(struct core_partition *p)
{
	return scaled(p, __real_core_bytes(p));
}

int64_t
mv_bytes(const struct kp_partition_record *r)
{
	const struct cl_node *n = r->leader < 1 ? NULL : &mv.cl->node[r->leader - 1];
	const struct core_partition *p = n == NULL || n->state == CL_DOWN ? NULL
	    : core_partition(core_topic_of(n->node->core, r->topic_id), r->partition_id);

	return p == NULL ? 0 : rk_max(scaled(p, core_bytes_known(p)), 0);
}

uint32_t
mv_dirs(const struct cl_node *n)
{
	return n->broker + (n->second[0] != 0);
}

double
mv_percent(struct mv_volume v)
{
	return 100 * (double)(v.other_bytes + v.replica_bytes) / (double)v.total_bytes;
}

struct mv_volume
mv_disks_of(const struct cl_node *n)
{
	const struct mv_volume *v = mv.volume[n->id - 1];

	return (struct mv_volume){ v[0].total_bytes + v[1].total_bytes, v[0].other_bytes + v[1].other_bytes,
		v[0].replica_bytes + v[1].replica_bytes };
}

/* The sizes differ, or two disks would look like one file system. */
void
mv_fill_dir(const struct cl_node *n, uint32_t dir, int32_t percent)
{
	struct mv_volume *v = &mv.volume[n->id - 1][dir];

	v->other_bytes = v->replica_bytes + (dir + 1) * gigabyte;
	v->total_bytes = percent == 0 ? petabyte + dir * gigabyte : (v->other_bytes + v->replica_bytes) / percent * 100;
}

void
mv_fill(const struct cl_node *n, int32_t percent)
{
	for (uint32_t dir = 0; dir < mv_dirs(n); dir++)
		mv_fill_dir(n, dir, percent);
}

static enum rk_err
space(struct rk_env *e, const char *path, struct rk_space *out)
{
	const struct cl_node *n = rk_of(e, struct cl_node, w.env);
	bool second = strcmp(path, n->second) == 0, real = sim_disk_faults(n->disk)->space_bytes > 0;
	const struct mv_volume *v = &mv.volume[n->id - 1][second];

	if (!second && strcmp(path, n->data) != 0)
		return plain_world->space(e, path, out);
	if (real || mv_percent(*v) <= 90)
		mv.roomy_us[n->id - 1] = mv.cl->sim->now_us;
	if (real)
		return plain_world->space(e, path, out);
	*out = (struct rk_space){ .total_bytes = v->total_bytes,
		.free_bytes = rk_max(v->total_bytes - v->other_bytes - v->replica_bytes, v->total_bytes / 100) };
	return RK_OK;
}

void
mv_disks_build(void)
{
	static struct rk_world world;

	plain_world = mv.cl->node[0].w.env.world;
	world = *plain_world;
	world.space = space;
	for (struct cl_node *n = mv.cl->node; n < mv.cl->node + mv.cl->nodes; n++) {
		n->w.env.world = &world;
		mv.roomy_us[n->id - 1] = INT64_MIN;
		mv_fill(n, n == mv.packed ? 93 : 0);
	}
}

/* A broker that is down keeps its figures. */
void
mv_disks_sample(void)
{
	mv.dir_moves = 0;
	for (const struct cl_node *n = mv.cl->node; n < mv.cl->node + mv.cl->nodes; n++) {
		if (!n->broker || n->state != CL_UP || !n->node->ready)
			continue;
		struct mv_volume *v = mv.volume[n->id - 1];
		struct core_cursor cursor = { 0 };
		v[0].replica_bytes = v[1].replica_bytes = 0;
		for (const struct core_partition *p; (p = core_cursor_next(n->node->core, &cursor)) != NULL;) {
			struct st_log *future;
			uint32_t to;
			v[p->dir].replica_bytes += rk_max(scaled(p, core_bytes_known(p)), 0);
			if (!core_moving(p, &to, &future))
				continue;
			v[to].replica_bytes += future == NULL ? 0 : rk_max(scaled(p, st_log_bytes_known(future)), 0);
			mv.dir_moves++;
		}
	}
}
