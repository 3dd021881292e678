/* alter_mirror.c - key 1279: an operator changes a mirror, or the state of its topics. */
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/meta/mirror.h"

enum api_fate
api_alter_mirror(struct api_call *c, const struct kp_alter_mirror_req *q, struct kp_alter_mirror_res *res)
{
	api_guard(c);
	c->plan->super_user = api_is_super_user(c);
	meta_alter_mirror(c->plan, q, res);
	return API_NOW;
}
