/* ti_damage.c - a batch of a partition's only replica is damaged before it is copied. See tier.h.
 *
 * The leader must copy it as it is, refuse it, and serve all others. With another replica, it must repair it. */
#include "protocol/gen/alter_partition_reassignments.h"
#include "src/core/inside.h"
#include "src/tier/status.h"
#include "storage/remote/manifest.h"
#include "tests/sim/tier/tier.h"

enum { CLOSED_SEGMENTS = 2 };

static void
ignore(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

static void
reassign_to_leader(struct ti_log *l)
{
	struct kp_alter_partition_reassignments_req_topics_partitions p = { l->part->index, { &l->leader, 1 } };
	struct kp_alter_partition_reassignments_req_topics t = { rk_str_of(l->part->topic->name), { &p, 1 } };
	struct kp_alter_partition_reassignments_req q = { .timeout_ms = 1000, .topics = { &t, 1 } };

	cl_ask(&ti.operator, cl_some_broker(ti.cl), KP_ALTER_PARTITION_REASSIGNMENTS, 0, &q, TI_TIMEOUT, ignore, NULL);
}

void
ti_note_damage(void)
{
	const struct cl_damage *d = &ti.cl->damage;

	if (d->node == NULL)
		return;
	const struct ti_log *l = &ti.log[d->part->topic - ti.cl->topic][d->part->index];
	l->path[ti_committed_at(l, d->base)->depth]->damaged = true;
}

bool
ti_holds_damage(const struct cl_node *n, const struct ti_batch *b)
{
	const struct cl_damage *d = &ti.cl->damage;

	if (b == NULL || d->node != n || d->part != b->log->part || d->base != b->base)
		return false;
	const struct core_partition *p = ti_replica(b->log, n->id);
	return p == NULL || p->log == NULL || st_log_local_start(p->log) < b->end;
}

bool
ti_damage_only_replica(void)
{
	struct ti_log *l = ti.log[0];
	struct core_partition *p = ti_replica(l, l->leader);
	struct tier_status s;

	if (p == NULL || !p->leads || !tier_status(p, &s))
		return ti_waiting("%s has no leader", l->name);
	if (p->replicas > 1)
		reassign_to_leader(l);
	else if (p->topic->rules.uploads)
		ti_alter(l->part->topic->name, "remote.log.copy.disable=true local.retention.bytes=-2 local.retention.ms=-2 "
		    "retention.bytes=-1 internal.segment.bytes=4096");
	else if (s.copy_lag_segments >= CLOSED_SEGMENTS)
		cl_damage_partition(&ti.cl->node[l->leader - 1], l->part);
	ti_note_damage();
	return ti.cl->damage.node != NULL || ti_waiting("%s has no closed segment on a single replica", l->name);
}

void
ti_check_copied_damage(struct ti_log *l, const struct st_remote_segment *s, const struct st_damaged_ranges *all)
{
	struct core_partition *p = ti_replica(l, s->broker);

	for (const struct st_damaged_range *d = all->at; d < all->at + all->count; d++) {
		int64_t first = s->start + d->first, end = s->start + d->end;
		if (p == NULL || end <= core_start(p))
			continue;
		struct ti_batch *b = ti_find(l, st_epochs_at(&s->epochs, end - 1), end - 1);
		if (b == NULL || !b->damaged || b->base != first || b->end != end || p->replicas > 1)
			ti_fail(l, "node %d copies the offsets %" PRId64 " to %" PRId64 " as damaged, but an intact copy exists",
			    s->broker, first, end - 1);
		else
			b->copied_damaged = true;
		ti.covered[TI_DAMAGE_COPIED]++;
	}
}
