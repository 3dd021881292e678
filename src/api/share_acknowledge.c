/* share_acknowledge.c - to be written. */
#include "protocol/gen/share_acknowledge.h"
#include "src/api/handlers.h"

enum api_fate
api_share_acknowledge(struct api_call *call, const struct kp_share_acknowledge_req *req,
    struct kp_share_acknowledge_res *res)
{
	(void)call, (void)req, (void)res;
	return API_CLOSE;
}
