/* share_records.c - key 90 with a tag of ours: the records in flight of partitions that this node leads. */
#include "src/api/may.h"
#include "src/api/share/share.h"

typedef struct kp_describe_share_group_offsets_req_groups_topics topic_in;
typedef struct kp_describe_share_group_offsets_res_groups group_out;
typedef struct kp_describe_share_group_offsets_res_groups_topics topic_out;
typedef struct kp_describe_share_group_offsets_res_groups_topics_partitions part_out;
typedef struct kp_describe_share_group_offsets_res_groups_topics_partitions_records run_out;

static enum rk_err
tell_part(struct api_call *c, struct rk_str group, struct rk_str topic, part_out *o)
{
	struct core_partition *p;
	struct coord_flight *f;
	int32_t count;
	enum rk_err err = core_find(c->shared->core, false, (struct rk_uuid){ { 0 } }, topic, o->partition_index, &p);

	if (err != RK_OK || (err = core_check_leader(p, -1)) != RK_OK)
		return err;
	struct coord_share_key key = { group, p->topic->id, p->index };
	o->leader_epoch = p->leader_epoch;
	if (!coord_queue_flights(c->shared->queues, &key, &c->arena, &o->start_offset, &f, &count))
		return RK_OK;
	o->records.at = rk_arena_get(&c->arena, (size_t)count + 1, sizeof *o->records.at);
	for (; o->records.at != NULL && o->records.len < count; f++)
		o->records.at[o->records.len++] = (run_out){ f->first, f->last, f->state, f->deliveries, f->owner, f->left_ms };
	return RK_OK;
}

static void
tell_topic(struct api_call *c, struct rk_str group, const topic_in *in, topic_out *t)
{
	bool may = api_may_do(c, ACCESS_DESCRIBE, ACCESS_TOPIC, in->topic_name);
	const struct core_topic *known = may ? core_topic_named(c->shared->core, in->topic_name) : NULL;

	t->topic_name = in->topic_name;
	if (known != NULL)
		t->topic_id = known->id;
	t->partitions.at = rk_arena_get(&c->arena, (size_t)in->partitions.len + 1, sizeof *t->partitions.at);
	for (; !c->arena.over && t->partitions.len < in->partitions.len; t->partitions.len++) {
		part_out *o = &t->partitions.at[t->partitions.len];
		*o = (part_out){ .partition_index = in->partitions.at[t->partitions.len], .start_offset = -1, .leader_epoch = -1,
			.lag = -1, .error_message = RK_STR_NULL };
		o->error_code = rk_err_wire(may ? tell_part(c, group, in->topic_name, o) : RK_TOPIC_AUTHORIZATION_FAILED);
	}
}

enum api_fate
api_share_records(struct api_call *c, const struct kp_describe_share_group_offsets_req *q,
    struct kp_describe_share_group_offsets_res *res)
{
	res->in_flight = true;
	res->groups.at = rk_arena_get(&c->arena, (size_t)q->groups.len + 1, sizeof *res->groups.at);
	for (; !c->arena.over && res->groups.len < q->groups.len; res->groups.len++) {
		const struct kp_describe_share_group_offsets_req_groups *in = &q->groups.at[res->groups.len];
		group_out *g = &res->groups.at[res->groups.len];
		*g = (group_out){ .group_id = in->group_id, .error_message = RK_STR_NULL };
		g->error_code = rk_err_wire(c->shared->queues == NULL ? RK_UNSUPPORTED_VERSION
			: api_may(c, in->group_id) ? RK_OK : RK_GROUP_AUTHORIZATION_FAILED);
		if (g->error_code != 0 || in->topics.len <= 0)
			continue;
		g->topics.at = rk_arena_get(&c->arena, (size_t)in->topics.len, sizeof *g->topics.at);
		for (; !c->arena.over && g->topics.len < in->topics.len; g->topics.len++)
			tell_topic(c, in->group_id, &in->topics.at[g->topics.len], &g->topics.at[g->topics.len]);
	}
	return c->arena.over ? API_CLOSE : API_NOW;
}
