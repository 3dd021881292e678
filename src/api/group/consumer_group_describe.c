/* consumer_group_describe.c - key 69: groups of consumers, their members, what those have and are to have (KIP-848). */
#include "protocol/gen/consumer_group_describe.h"
#include "src/api/group/group.h"
#include "src/api/may.h"
#include "src/api/slices.h"

/* A group that has a topic, or is to have one, which the caller may not describe is not told of. */
static void
hide(struct api_call *c, struct kp_consumer_group_describe_res_groups *o)
{
	bool may = true;

	if (api_free(c))
		return;
	for (int32_t i = 0; i < o->members.len && may; i++) {
		const struct kp_consumer_group_describe_res_groups_members *m = &o->members.at[i];
		for (int32_t k = 0; k < m->assignment.topic_partitions.len && may; k++)
			may = api_may_do(c, ACCESS_DESCRIBE, ACCESS_TOPIC, m->assignment.topic_partitions.at[k].topic_name);
		for (int32_t k = 0; k < m->target_assignment.topic_partitions.len && may; k++)
			may = api_may_do(c, ACCESS_DESCRIBE, ACCESS_TOPIC, m->target_assignment.topic_partitions.at[k].topic_name);
	}
	if (may)
		return;
	o->error_code = rk_err_wire(RK_TOPIC_AUTHORIZATION_FAILED);
	o->error_message = rk_lit("The group has described topic(s) that the client is not authorized to describe.");
	o->members.len = 0;
}

static bool
one(struct api_call *c, struct api_group_many *m, struct rk_str name, bool operations,
    struct kp_consumer_group_describe_res_groups *o)
{
	struct coord_group_asker *a = api_group_next(m);
	struct coord_shard *s;
	enum rk_err err = !api_consumer_groups(c) ? RK_UNSUPPORTED_VERSION
	    : !api_may(c, name) ? RK_GROUP_AUTHORIZATION_FAILED
	    : name.len <= 0 ? RK_INVALID_GROUP_ID : api_group_shard(c, name, &s);

	o->group_id = name.len < 0 ? rk_lit("") : name;
	o->error_message = RK_STR_NULL;
	o->group_state = o->assignor_name = rk_lit("");
	o->authorized_operations = INT32_MIN;
	o->error_code = rk_err_wire(err);
	if (err != RK_OK)
		return false;
	if (operations)
		o->authorized_operations = api_ops(c, ACCESS_GROUP, name);
	if (coord_consumer_describe(s, a, name, o))
		api_group_kept(a);
	hide(c, o);
	return true;
}

static void
fill_slice(struct api_slices *s)
{
	const struct kp_consumer_group_describe_req *q = s->call->req;
	struct kp_consumer_group_describe_res *res = s->call->res;

	for (; api_slices_more(s); s->next++)
		one(s->call, s->many, q->group_ids.at[s->next], q->include_authorized_operations,
		    &res->groups.at[res->groups.len++]);
}

enum api_fate
api_consumer_group_describe(struct api_call *c, const struct kp_consumer_group_describe_req *q,
    struct kp_consumer_group_describe_res *res)
{
	rk_assert(q == c->req && res == c->res);
	return api_slices_run(&(struct api_slices){ .call = c, .list = "groups", .count = q->group_ids.len,
		.asks_groups = true, .fill = fill_slice });
}
