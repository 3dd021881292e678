/* ti_folder.c - every replica of a partition loses its folder, and the remote history must still be served. See tier.h.
 *
 * The model takes the next election for an unclean one. It computes by itself where the log must continue: after the
 * complete upload with the highest epoch, and then the highest end, except for those that a restore has removed. */
#include "src/tier/inside.h"
#include "tests/sim/cluster/cl_bugs.h"
#include "tests/sim/tier/tier.h"

__typeof__(tier_resume_on_role) __real_tier_resume_on_role, __wrap_tier_resume_on_role;

static bool
is_newer(const struct ti_batch *a, const struct ti_batch *b)
{
	int32_t x = kp_batch_epoch(a->bytes), y = kp_batch_epoch(b->bytes);

	return x != y ? x > y : a->end > b->end;
}

static bool
is_removed(const struct ti_log *l, const struct ti_batch *b)
{
	return kp_batch_epoch(b->bytes) < l->restored_epoch && is_newer(b, l->restored_last);
}

static const struct ti_batch *
newest_in_store(const struct ti_log *l)
{
	const struct ti_batch *newest = NULL;

	for (const struct ti_segment *s = l->segments; s != NULL; s = s->next) {
		bool whole = true;
		for (int i = 0; i < ST_OBJECTS; i++)
			whole &= s->object[i]->exists && !s->object[i]->damaged;
		if (whole && !is_removed(l, s->last) && (newest == NULL || is_newer(s->last, newest)))
			newest = s->last;
	}
	return newest;
}

struct search {
	const struct ti_log *log;
	char found[128];
};

static void
find_folder(void *arg, const char *name, bool is_dir)
{
	struct search *s = arg;
	size_t len = strlen(s->log->name);

	if (is_dir && strncmp(name, s->log->name, len) == 0 && (name[len] == '\0' || strstr(name + len, "-future") != NULL))
		snprintf(s->found, sizeof s->found, "%s", name);
}

/* The copy of an unfinished move goes too. It would become the replica, as a stale one does in an unclean election. */
static void
erase(struct cl_node *n, const char *dir, const struct ti_log *l)
{
	struct search s = { .log = l };
	char path[PATH_MAX];

	if (dir[0] == '\0' || sim_disk_list(n->disk, dir, find_folder, &s) != RK_OK || s.found[0] == '\0')
		return;
	snprintf(path, sizeof path, "%s/%s", dir, s.found);
	cl_tell(ti.cl, "node %d loses %s", n->id, path);
	sim_disk_wipe(n->disk, path);
	bool removed = sim_disk_remove(n->disk, path) == RK_OK;
	(void)!sim_disk_syncdir(n->disk, dir);
	if (removed)
		erase(n, dir, l);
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
	ti.covered[TI_LOST_RESTORED] += l->restored_epoch > 0;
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
