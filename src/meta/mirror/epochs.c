/* epochs.c - raises the leader epochs of mirror topics. A PartitionChangeRecord can only add one to the epoch, so the
 * whole PartitionRecord is written again. */
#include "protocol/gen/update_mirror_topics.h"
#include "protocol/history.h"
#include "protocol/mirror.h"
#include "src/meta/mirror/store.h"

int32_t
meta_mirror_highest_epoch(struct meta_plan *p, const struct meta_topic *topic)
{
	struct kp_partition_record r;
	int32_t highest = 0;

	for (int32_t i = 0; i < topic->partitions; i++) {
		rk_arena_reset(p->work);
		if (meta_partition(&p->view, topic->id, i, p->work, &r) && r.leader_epoch > highest)
			highest = r.leader_epoch;
	}
	return highest;
}

/* In a stopped topic, the epochs below the boundary are the source's, also in a partition that it never mirrored. */
int32_t
meta_mirror_first_epoch(const struct meta_plan *p, struct rk_uuid topic)
{
	struct meta_mirror_topic t;

	return meta_mirror_topic(&p->view, topic, &t) ? kp_history_promote(t.boundary_epoch, p->cluster_id) : 0;
}

void
meta_mirror_plan_epoch(struct meta_plan *p, struct kp_partition_record *r, int32_t epoch)
{
	rk_assert(epoch > r->leader_epoch);
	r->leader_epoch = epoch;
	r->partition_epoch += r->partition_epoch < INT32_MAX;
	meta_plan_add(p, KP_PARTITION_RECORD, r);
}

void
meta_mirror_plan_raise(struct meta_plan *p, struct kp_partition_record *r, int8_t operation,
    const struct kp_update_mirror_topics_req_topics_partitions *x)
{
	if (operation == KP_UPDATE_TRUNCATE) {
		r->truncation = x->truncation;
		r->truncation_offset = x->truncation_offset;
		r->truncation_epoch = x->new_leader_epoch;
	} else if (x->followed) {
		r->truncation = KP_TRUNCATION_NONE;
	}
	r->source_history = (int32_t)rk_max(r->source_history, x->source_history);
	meta_mirror_plan_epoch(p, r, x->new_leader_epoch);
}

void
meta_mirror_plan_epochs(struct meta_plan *p, const struct meta_topic *topic, int32_t at_least)
{
	struct kp_partition_record r;

	for (int32_t i = 0; i < topic->partitions && !p->arena->over; i++) {
		rk_arena_reset(p->work);
		if (meta_partition(&p->view, topic->id, i, p->work, &r) && r.leader_epoch < INT32_MAX)
			meta_mirror_plan_epoch(p, &r, (int32_t)rk_max(r.leader_epoch + 1, at_least));
	}
}

/* A very large topic exceeds a group. It is then read-only while only some of its epochs are raised. */
void
meta_mirror_plan_transition(struct meta_plan *p, const struct meta_topic *topic, const struct meta_mirror_topic *to,
    int32_t at_least)
{
	meta_plan_group_begin(p);
	if (meta_mirror_read_only(to->state))
		meta_mirror_plan_state(p, to);
	meta_mirror_plan_epochs(p, topic, at_least);
	if (!meta_mirror_read_only(to->state))
		meta_mirror_plan_state(p, to);
	meta_plan_group_end(p);
}
