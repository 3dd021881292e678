/* restore_topic.c - key 1284: creates a topic with its former ID, to continue its segments in remote storage. */
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/meta/tiering.h"

enum api_fate
api_restore_topic(struct api_call *c, const struct kp_restore_topic_req *q, struct kp_restore_topic_res *res)
{
	api_guard(c);
	meta_restore_topic(c->plan, q, res);
	return API_NOW;
}
