/* share_group_heartbeat.c - to be written. */
#include "protocol/gen/share_group_heartbeat.h"
#include "src/api/handlers.h"

enum api_fate
api_share_group_heartbeat(struct api_call *call, const struct kp_share_group_heartbeat_req *req,
    struct kp_share_group_heartbeat_res *res)
{
	(void)call, (void)req, (void)res;
	return API_CLOSE;
}
