/* streams_group_topology_description_update.c - key 93: a member that a heartbeat has asked for it brings the
 * description of its topology, for people to read (KIP-1331). */
#include "protocol/gen/streams_group_topology_description_update.h"
#include "src/api/group/group.h"
#include "src/api/may.h"

static enum rk_err
check(struct api_call *c, const struct kp_streams_group_topology_description_update_req *q, struct rk_str *why)
{
	if (!api_streams_groups(c))
		return RK_UNSUPPORTED_VERSION;
	if (!api_may(c, q->group_id))
		return RK_GROUP_AUTHORIZATION_FAILED;
	if (!coord_streams_keeps_drawings(c->shared->conf)) {
		*why = rk_lit("The broker has no streams group topology description plugin configured.");
		return RK_UNSUPPORTED_VERSION;
	}
	if (rk_str_trim(q->group_id).len > 0 && rk_str_trim(q->member_id).len > 0)
		return RK_OK;
	*why = rk_str_trim(q->member_id).len > 0 ? rk_lit("GroupId can't be empty.") : rk_lit("MemberId can't be empty.");
	return RK_INVALID_REQUEST;
}

enum api_fate
api_streams_group_topology_description_update(struct api_call *c,
    const struct kp_streams_group_topology_description_update_req *q,
    struct kp_streams_group_topology_description_update_res *res)
{
	struct coord_group_asker *a = api_group_asker(c);
	struct coord_shard *s = NULL;
	enum rk_err err = check(c, q, &res->error_message);

	if (a == NULL)
		return API_CLOSE;
	if (err == RK_OK)
		err = api_group_shard(c, q->group_id, &s);
	if (err == RK_OK)
		return api_group_fate(c, a, coord_streams_draw(s, a, q, res));
	res->error_code = rk_err_wire(err);
	return API_NOW;
}
