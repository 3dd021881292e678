/* describe_moves.c - key 1292: the replicas that move between brokers, and why others wait. */
#include "protocol/gen/describe_moves.h"
#include "src/api/handlers.h"

enum api_fate
api_describe_moves(struct api_call *c, const struct kp_describe_moves_req *q, struct kp_describe_moves_res *res)
{
	const struct api_node *node = c->shared->node;

	res->error_code = rk_err_wire(node->describe_moves == NULL ? RK_NOT_CONTROLLER : node->describe_moves(c, q, res));
	return API_NOW;
}
