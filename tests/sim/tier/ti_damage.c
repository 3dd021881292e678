/* ti_damage.c - a batch of a partition's only replica is damaged before it is copied. See tier.h.
 *
 * The leader must give up that batch and no other, and copy the rest. With any other replica it gives up nothing. */
#include "protocol/gen/alter_partition_reassignments.h"
#include "src/core/inside.h"
#include "src/core/replication/tiering.h"
#include "src/tier/status.h"
#include "storage/integrity/damage.h"
#include "tests/sim/tier/tier.h"

enum { CLOSED_SEGMENTS = 2 };

__typeof__(core_discard_damage) __real_core_discard_damage, __wrap_core_discard_damage;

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

	if (b == NULL || d->node != n || d->part != b->log->part || d->base != b->base || b->discarded)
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

/* A call that breaks the log may have replaced the file. */
enum rk_err
__wrap_core_discard_damage(struct core_partition *p, const struct st_damage *d)
{
	struct ti_log *l = ti_log_of(p);
	struct ti_batch *b = l == NULL ? NULL : ti_find(l, st_log_epoch_at(p->log, d->end_offset - 1), d->end_offset - 1);

	if (l == NULL || d->end_offset <= st_log_start(p->log))
		return __real_core_discard_damage(p, d);
	if (b == NULL || !b->damaged || b->base != d->first_offset || b->end != d->end_offset || p->replicas > 1) {
		ti_fail(l, "node %d gives up the offsets %" PRId64 " to %" PRId64 ", of which an intact copy exists",
		    core_of(p)->node_id, d->first_offset, d->end_offset - 1);
		return __real_core_discard_damage(p, d);
	}
	bool before = b->discarded;
	b->discarded = true;
	enum rk_err err = __real_core_discard_damage(p, d);
	b->discarded = before || err == RK_OK || p->log == NULL || st_log_broken(p->log);
	ti.covered[TI_DAMAGE_REMOVED] += b->discarded && !before;
	return err;
}
