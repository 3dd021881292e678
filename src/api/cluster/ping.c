/* ping.c - key 1286: a node shows a voter that it is running. src/node keeps the state. */
#include "protocol/gen/ping.h"
#include "src/api/handlers.h"

enum api_fate
api_ping(struct api_call *c, const struct kp_ping_req *q, struct kp_ping_res *res)
{
	enum rk_err err = RK_UNSUPPORTED_VERSION;

	if (!rk_str_is(q->cluster_id, c->shared->cluster_id))
		err = RK_INCONSISTENT_CLUSTER_ID;
	else if (q->voter_id != c->shared->node_id)
		err = RK_INVALID_VOTER_KEY;
	else if (q->node_id < 0 || q->node_id == q->voter_id || q->lease_ms < 0)
		err = RK_INVALID_REQUEST;
	else if (c->shared->node->ping != NULL)
		err = c->shared->node->ping(c, q, res);
	res->error_code = rk_err_wire(err);
	return API_NOW;
}
