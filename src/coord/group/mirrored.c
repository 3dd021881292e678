/* mirrored.c - see mirrored.h. */
#include "src/coord/group/mirrored.h"
#include "protocol/gen/offset_commit.h"
#include "src/coord/group/group_in.h"
#include "src/meta/mirror.h"

bool
coord_mirroring(struct core *core, struct rk_uuid topic)
{
	const struct core_topic *t = core_topic_of(core, topic);

	return t != NULL && t->mirror != NULL && t->mirror->state == META_MIRROR_MIRRORING;
}

bool
coord_was_writable(struct core *core, struct rk_uuid topic)
{
	const struct core_topic *t = core_topic_of(core, topic);

	return t != NULL && t->mirror != NULL && (t->mirror->fail_back_epoch > 0 || t->mirror->undo_epoch > 0);
}

bool
coord_only_mirrored(const struct coord_group *g)
{
	if (g->offsets.count == 0 || g->undecided.count > 0 || coord_group_size(g) > 0)
		return false;
	for (struct rk_node *n = rk_map_walk(&g->offsets, NULL); n != NULL; n = rk_map_walk(&g->offsets, n))
		if (!rk_of(n, struct coord_offset, node)->mirrored)
			return false;
	return true;
}

/* The time of a stop is not stored, so a new coordinator begins to count again. */
int64_t
coord_mirrored_until_ms(const struct coord_group *g, struct rk_uuid topic, int64_t now_ms)
{
	const struct core_topic *t = core_topic_of(g->home->core, topic);

	if (t != NULL && t->mirror != NULL && meta_mirror_read_only(t->mirror->state))
		return now_ms;
	return t == NULL ? g->home->loaded_ms : rk_max(g->home->loaded_ms, t->mirror_changed_ms);
}

/* An offset from before a fail-back, or from a stop that was undone, can point into records that were dropped, so it is
 * not protected. */
static bool
is_own_progress(const struct coord_offset *o, const struct meta_mirror_topic *topic)
{
	return !o->mirrored && topic->undo_epoch == 0
	    && (topic->fail_back_epoch == 0 || o->leader_epoch >= topic->fail_back_epoch);
}

static enum rk_err
check(struct core *core, const struct coord_group *g, const struct kp_offset_commit_req_topics *t,
    const struct kp_offset_commit_req_topics_partitions *p, int64_t replaces)
{
	const struct coord_offset *o = g == NULL ? NULL : coord_offset_get(&g->offsets, t->name, p->partition_index);

	if (!coord_mirroring(core, t->topic_id))
		return RK_POLICY_VIOLATION;
	if (o != NULL && (coord_offset_gone(o) || o->offset < 0))
		o = NULL;
	if ((o == NULL ? -1 : o->offset) != replaces
	    || (g != NULL && coord_offset_get(&g->undecided, t->name, p->partition_index) != NULL))
		return RK_UNSTABLE_OFFSET_COMMIT;
	if (o != NULL && o->offset > p->committed_offset && is_own_progress(o, core_topic_of(core, t->topic_id)->mirror))
		return RK_OFFSET_OUT_OF_RANGE;
	return RK_OK;
}

void
coord_mirrored_check(struct core *core, const struct coord_group *g, const struct kp_offset_commit_req *q,
    struct kp_offset_commit_res *res)
{
	int32_t position = 0;

	for (int32_t i = 0; i < q->topics.len; i++) {
		const struct kp_offset_commit_req_topics *t = &q->topics.at[i];
		for (int32_t k = 0; k < t->partitions.len; k++, position++) {
			int16_t *error = &res->topics.at[i].partitions.at[k].error_code;
			if (*error == 0)
				*error = rk_err_wire(position >= q->mirror_replaces.len ? RK_INVALID_REQUEST
				    : check(core, g, t, &t->partitions.at[k], q->mirror_replaces.at[position]));
		}
	}
}
