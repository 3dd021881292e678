/* read_share_group_state_summary.c - to be written. */
#include "protocol/gen/read_share_group_state_summary.h"
#include "src/api/handlers.h"

enum api_fate
api_read_share_group_state_summary(struct api_call *call, const struct kp_read_share_group_state_summary_req *req,
    struct kp_read_share_group_state_summary_res *res)
{
	(void)call, (void)req, (void)res;
	return API_CLOSE;
}
