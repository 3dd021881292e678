/* delete_share_group_state.c - key 86: a group's coordinator has share partitions forgotten. */
#include "protocol/gen/delete_share_group_state.h"
#include "src/api/share/share_state.h"

enum api_fate
api_delete_share_group_state(struct api_call *c, const struct kp_delete_share_group_state_req *q,
    struct kp_delete_share_group_state_res *res)
{
	static const struct api_share_way way = { COORD_SHARE_DELETE, NULL, NULL };

	rk_assert(q == c->req && res == c->res);
	return api_share_state(c, &way);
}
