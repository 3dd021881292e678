/* describe_groups.c - key 15: classic groups and their members. */
#include "protocol/gen/describe_groups.h"
#include "src/api/group/group.h"
#include "src/api/may.h"
#include "src/api/slices.h"

static void
describe(struct api_call *c, struct coord_group_asker *a, struct rk_str name, bool operations,
    struct kp_describe_groups_res_groups *o)
{
	struct coord_shard *s;
	enum rk_err err = !api_may(c, name) ? RK_GROUP_AUTHORIZATION_FAILED
	    : name.len < 0 ? RK_INVALID_GROUP_ID : api_group_shard(c, name, &s);

	o->group_id = name;
	o->error_message = RK_STR_NULL;
	o->group_state = o->protocol_type = o->protocol_data = rk_lit("");
	o->authorized_operations = INT32_MIN;
	o->error_code = rk_err_wire(err);
	if (err != RK_OK)
		return;
	coord_group_describe(s, a, name, o);
	if (operations && o->error_code == 0)
		o->authorized_operations = api_ops(c, ACCESS_GROUP, o->group_id);
}

static void
fill_slice(struct api_slices *s)
{
	const struct kp_describe_groups_req *q = s->call->req;
	struct kp_describe_groups_res *res = s->call->res;

	for (; api_slices_more(s); s->next++)
		describe(s->call, s->arg, q->groups.at[s->next], q->include_authorized_operations,
		    &res->groups.at[res->groups.len++]);
}

enum api_fate
api_describe_groups(struct api_call *c, const struct kp_describe_groups_req *q, struct kp_describe_groups_res *res)
{
	rk_assert(q == c->req && res == c->res);
	return api_slices_run(&(struct api_slices){ .call = c, .list = "groups", .count = q->groups.len,
		.arg = api_group_asker(c), .fill = fill_slice });
}
