/* update_mirror_topics.c - key 1280: a broker has the controller apply what it learned from a mirror's source. */
#include "src/api/handlers.h"
#include "src/meta/mirror.h"

enum api_fate
api_update_mirror_topics(struct api_call *c, const struct kp_update_mirror_topics_req *q,
    struct kp_update_mirror_topics_res *res)
{
	rk_assert(c->plan != NULL);
	c->plan->may = NULL;
	meta_update_mirror_topics(c->plan, q, res);
	return API_NOW;
}
