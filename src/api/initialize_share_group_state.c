/* initialize_share_group_state.c - to be written. */
#include "protocol/gen/initialize_share_group_state.h"
#include "src/api/handlers.h"

enum api_fate
api_initialize_share_group_state(struct api_call *call, const struct kp_initialize_share_group_state_req *req,
    struct kp_initialize_share_group_state_res *res)
{
	(void)call, (void)req, (void)res;
	return API_CLOSE;
}
