/* share_group_describe.c - key 77: share groups, their members, and what those read (KIP-932). */
#include "protocol/gen/share_group_describe.h"
#include "src/api/group/group.h"
#include "src/api/may.h"
#include "src/api/slices.h"

typedef struct kp_share_group_describe_res_groups group_t;

/* A group that reads a topic which the caller may not describe is not told of. */
static bool
hidden(struct api_call *c, const group_t *o)
{
	for (int32_t i = 0; !api_free(c) && i < o->members.len; i++)
		for (int32_t k = 0; k < o->members.at[i].assignment.topic_partitions.len; k++)
			if (!api_may_do(c, ACCESS_DESCRIBE, ACCESS_TOPIC, o->members.at[i].assignment.topic_partitions.at[k].topic_name))
				return true;
	return false;
}

static void
one(struct api_call *c, struct api_group_many *m, struct rk_str name, bool operations, group_t *o)
{
	struct coord_group_asker *a = api_group_next(m);
	struct coord_shard *s;
	enum rk_err err = !api_share_groups(c) ? RK_UNSUPPORTED_VERSION
	    : !api_may(c, name) ? RK_GROUP_AUTHORIZATION_FAILED
	    : name.len <= 0 ? RK_INVALID_GROUP_ID : api_group_shard(c, name, &s);
	bool mute = err == RK_OK || err == RK_UNSUPPORTED_VERSION || err == RK_GROUP_AUTHORIZATION_FAILED
	    || err == RK_INVALID_GROUP_ID;

	coord_sharers_undescribed(o, name, err, mute ? RK_STR_NULL : rk_str_of(rk_err_text(err)));
	if (err != RK_OK)
		return;
	if (coord_sharers_describe(s, a, name, o))
		api_group_kept(a);
	if (hidden(c, o))
		coord_sharers_undescribed(o, name, RK_TOPIC_AUTHORIZATION_FAILED,
		    rk_lit("The group is subscribed to a topic that the client is not authorized to describe."));
	else if (operations && o->error_code == 0)
		o->authorized_operations = api_ops(c, ACCESS_GROUP, name);
}

static void
fill_slice(struct api_slices *s)
{
	const struct kp_share_group_describe_req *q = s->call->req;
	struct kp_share_group_describe_res *res = s->call->res;

	for (; api_slices_more(s); s->next++)
		one(s->call, s->many, q->group_ids.at[s->next], q->include_authorized_operations,
		    &res->groups.at[res->groups.len++]);
}

enum api_fate
api_share_group_describe(struct api_call *c, const struct kp_share_group_describe_req *q,
    struct kp_share_group_describe_res *res)
{
	rk_assert(q == c->req && res == c->res);
	return api_slices_run(&(struct api_slices){ .call = c, .list = "groups", .count = q->group_ids.len,
		.asks_groups = true, .fill = fill_slice });
}
