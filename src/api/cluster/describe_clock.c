/* describe_clock.c - key 1288: this node's wall clock, for another node to compare with its own. */
#include "protocol/gen/describe_clock.h"
#include "src/api/handlers.h"

enum api_fate
api_describe_clock(struct api_call *c, const struct kp_describe_clock_req *q, struct kp_describe_clock_res *res)
{
	if (!rk_str_is(q->cluster_id, c->shared->cluster_id)) {
		res->error_code = rk_err_wire(RK_INCONSISTENT_CLUSTER_ID);
		return API_NOW;
	}
	res->node_id = c->shared->node_id;
	res->time_ms = c->wall_ms;
	return API_NOW;
}
