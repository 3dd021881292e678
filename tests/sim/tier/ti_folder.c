/* ti_folder.c - every replica of a partition loses its folder, and the remote history must still be served. See tier.h.
 *
 * The model takes the next election for an unclean one. It computes by itself where the log must continue: after the
 * last committed batch that the store has. The copy of an unfinished move stays, and becomes the replica. */
#include "src/tier/inside.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/tier/tier.h"

__typeof__(tier_resume_on_role) __real_tier_resume_on_role, __wrap_tier_resume_on_role;

static const struct ti_batch *
newest_in_store(const struct ti_log *l)
{
	for (uint32_t i = l->count; i-- > 0;)
		if (ti_in_store(l->path[i]))
			return l->path[i];
	return NULL;
}

static void
erase(struct cl_node *n, const char *dir, const struct ti_log *l)
{
	char path[PATH_MAX];

	if (dir[0] == '\0')
		return;
	snprintf(path, sizeof path, "%s/%s", dir, l->name);
	sim_disk_wipe(n->disk, path);
	if (sim_disk_remove(n->disk, path) == RK_OK)
		cl_tell(ti.cl, "node %d loses %s", n->id, path);
	(void)!sim_disk_syncdir(n->disk, dir);
}

void
ti_lose_folders(struct ti_log *l)
{
	l->survivor = newest_in_store(l);
	l->unclean_epoch = l->epoch + 1;
	l->unclean_requested = true;
	cl_tell(ti.cl, "%s: all replicas are lost; the store has the offsets below %" PRId64, l->name,
	    l->survivor == NULL ? 0 : l->survivor->end);
	for (struct cl_node *n = ti.cl->node; n < ti.cl->node + ti.cl->nodes; n++) {
		if (!n->broker)
			continue;
		rk_assert(n->state == CL_DOWN);
		erase(n, n->data, l);
		erase(n, n->second, l);
		n->lost_folder[0] = '\0'; /* an older copy must not take the place of the folder */
		n->doubted = true;
		l->unclean_leaders |= 1u << n->id;
	}
	ti.covered[TI_FOLDER_LOST]++;
	ti.covered[TI_LOST_RESTORED] += l->restored_us > 0;
}

/* The final pass then reads the committed log from every replica. */
void
ti_check_survivor(const struct ti_log *l)
{
	const struct ti_batch *b = l->survivor;

	if (b == NULL || ti_expendable(b))
		return;
	if (!ti_on_path(b))
		ti_fail(l, "the log has abandoned its remote history, which ends at offset %" PRId64, b->end);
	ti.covered[TI_RESUMED]++;
}

/* A planted bug: a leader without a log serves at once. */
void
__wrap_tier_resume_on_role(struct tier_replica *r)
{
	__real_tier_resume_on_role(r);
	r->at->restoring &= !cl_bug_is(CL_BUG_TIER_RESTART);
}
