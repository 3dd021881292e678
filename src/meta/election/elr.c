/* elr.c - what a change of min.insync.replicas does to the eligible leader replicas (ELR).
 *
 * With another minimum, a leader may commit records that the ELR lacks, so a ClearElrRecord empties the ELR. It also
 * erases the last known leader. A partition that has no leader at that moment would have no candidate left, and would
 * stay offline until an unclean election. Nothing can be committed there, so its lists are still true: a change record
 * puts them back. */
#include "src/meta/image.h"

static void
restore(struct meta_plan *p, const struct kp_partition_record *was)
{
	struct kp_partition_change_record r;
	struct kp_partition_record now;

	if (!meta_partition(&p->view, was->topic_id, was->partition_id, p->work, &now)
	    || now.partition_epoch == was->partition_epoch)
		return;
	kp_defaults(&kp_partition_change_record_d, &r);
	r.topic_id = was->topic_id;
	r.partition_id = was->partition_id;
	r.eligible_leader_replicas.at = was->eligible_leader_replicas.at;
	r.eligible_leader_replicas.len = was->eligible_leader_replicas.len;
	r.last_known_elr.at = was->last_known_elr.at;
	r.last_known_elr.len = was->last_known_elr.len;
	meta_plan_add(p, KP_PARTITION_CHANGE_RECORD, &r);
}

void
meta_plan_clear_elrs(struct meta_plan *p, const struct rk_str *topic, uint32_t count)
{
	struct meta_place_of *at;
	uint32_t kept = 0;

	if (count == 0 || meta_plan_feature(p, "eligible.leader.replicas.version") <= 0)
		return;
	uint32_t leaderless = meta_places(p, META_NO_LEADER, META_LEADER, UINT32_MAX, &at);
	struct kp_partition_record *was = rk_arena_get(p->arena, leaderless, sizeof *was);
	for (uint32_t i = 0; was != NULL && i < leaderless; i++)
		kept += meta_partition(&p->view, at[i].topic, at[i].partition, p->arena, &was[kept]);
	for (uint32_t i = 0; i < count; i++) {
		struct kp_clear_elr_record r = { .topic_name = topic[i] };
		meta_plan_add(p, KP_CLEAR_ELR_RECORD, &r);
	}
	for (uint32_t i = 0; i < kept && !p->arena->over; i++, rk_arena_reset(p->work))
		restore(p, &was[i]);
}
