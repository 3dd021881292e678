/* delete_share_group_offsets.c - to be written. */
#include "protocol/gen/delete_share_group_offsets.h"
#include "src/api/handlers.h"

enum api_fate
api_delete_share_group_offsets(struct api_call *call, const struct kp_delete_share_group_offsets_req *req,
    struct kp_delete_share_group_offsets_res *res)
{
	(void)call, (void)req, (void)res;
	return API_CLOSE;
}
