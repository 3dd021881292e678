/* share_group_describe.c - to be written. */
#include "protocol/gen/share_group_describe.h"
#include "src/api/handlers.h"

enum api_fate
api_share_group_describe(struct api_call *call, const struct kp_share_group_describe_req *req,
    struct kp_share_group_describe_res *res)
{
	(void)call, (void)req, (void)res;
	return API_CLOSE;
}
