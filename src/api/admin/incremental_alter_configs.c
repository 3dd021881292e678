/* incremental_alter_configs.c - key 44: set, delete, append, subtract single configs (KIP-339). */
#include "protocol/gen/incremental_alter_configs.h"
#include "src/api/handlers.h"
#include "src/api/may.h"

enum api_fate
api_incremental_alter_configs(struct api_call *c, const struct kp_incremental_alter_configs_req *q,
    struct kp_incremental_alter_configs_res *a)
{
	api_guard(c);
	c->plan->super_user = api_is_super_user(c);
	c->plan->others = c->controller;
	c->plan->direct = c->controller && !c->sent_on;
	meta_incremental_alter_configs(c->plan, c->head.version, q, a);
	return API_NOW;
}
