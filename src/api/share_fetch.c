/* share_fetch.c - to be written. */
#include "protocol/gen/share_fetch.h"
#include "src/api/handlers.h"

enum api_fate
api_share_fetch(struct api_call *call, const struct kp_share_fetch_req *req,
    struct kp_share_fetch_res *res)
{
	(void)call, (void)req, (void)res;
	return API_CLOSE;
}
