/* unregister_controller.c - key 94: a controller that will not come back is forgotten. It stays a voter
 * if it is one. */
#include "protocol/gen/unregister_controller.h"
#include "src/api/handlers.h"

enum api_fate
api_unregister_controller(struct api_call *c, const struct kp_unregister_controller_req *q,
    struct kp_unregister_controller_res *a)
{
	rk_assert(c->plan != NULL);
	meta_unregister_controller(c->plan, q, a);
	return API_NOW;
}
