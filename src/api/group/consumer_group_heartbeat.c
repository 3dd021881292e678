/* consumer_group_heartbeat.c - key 68: a consumer joins, lives, hears what it is to read, leaves (KIP-848). */
#include "protocol/gen/consumer_group_heartbeat.h"
#include "src/api/group/group.h"
#include "src/api/may.h"

/* Every topic that it names must be one that it may describe: else it joins nothing. */
static enum rk_err
may(struct api_call *c, const struct kp_consumer_group_heartbeat_req *q)
{
	if (!api_may(c, q->group_id))
		return RK_GROUP_AUTHORIZATION_FAILED;
	for (int32_t i = 0; i < q->subscribed_topic_names.len; i++)
		if (!api_may_do(c, ACCESS_DESCRIBE, ACCESS_TOPIC, q->subscribed_topic_names.at[i]))
			return RK_TOPIC_AUTHORIZATION_FAILED;
	return RK_OK;
}

enum api_fate
api_consumer_group_heartbeat(struct api_call *c, const struct kp_consumer_group_heartbeat_req *q,
    struct kp_consumer_group_heartbeat_res *res)
{
	struct coord_group_asker *a = api_group_asker(c);
	struct coord_shard *s = NULL;
	enum rk_err err;

	if (a == NULL)
		return API_CLOSE;
	a->line = api_group_line(c);
	err = api_consumer_groups(c) ? may(c, q) : RK_UNSUPPORTED_VERSION;
	if (err == RK_OK)
		err = coord_consumer_check(c->shared->core, q, a, &res->error_message);
	if (err == RK_OK)
		err = api_group_shard(c, q->group_id, &s);
	if (err == RK_OK)
		return api_group_fate(c, a, coord_consumer_heartbeat(s, a, q, res));
	res->error_code = rk_err_wire(err);
	return API_NOW;
}
