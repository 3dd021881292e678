/* share_group_heartbeat.c - key 76: a share consumer joins, lives, hears which partitions to read, leaves (KIP-932). */
#include "protocol/gen/share_group_heartbeat.h"
#include "src/api/group/group.h"
#include "src/api/may.h"

enum { MEMBER_ID_MAX = 36 };

/* Every topic must be one that it may describe, also those that are not there yet. */
static enum rk_err
may(struct api_call *c, const struct kp_share_group_heartbeat_req *q)
{
	if (!api_share_groups(c))
		return RK_UNSUPPORTED_VERSION;
	if (!api_may(c, q->group_id))
		return RK_GROUP_AUTHORIZATION_FAILED;
	if (q->member_id.len <= 0 || q->member_id.len > MEMBER_ID_MAX)
		return RK_INVALID_REQUEST;
	for (int32_t i = 0; i < q->subscribed_topic_names.len; i++)
		if (!api_may_do(c, ACCESS_DESCRIBE, ACCESS_TOPIC, q->subscribed_topic_names.at[i]))
			return RK_TOPIC_AUTHORIZATION_FAILED;
	return RK_OK;
}

enum api_fate
api_share_group_heartbeat(struct api_call *c, const struct kp_share_group_heartbeat_req *q,
    struct kp_share_group_heartbeat_res *res)
{
	struct coord_group_asker *a = api_group_asker(c);
	struct coord_shard *s = NULL;
	enum rk_err err = may(c, q);

	if (a == NULL || c->arena.over)
		return API_CLOSE;
	a->line = api_group_line(c);
	if (err == RK_OK)
		err = coord_sharers_check_request(q, &res->error_message);
	if (err == RK_OK)
		err = api_group_shard(c, q->group_id, &s);
	res->error_code = rk_err_wire(err);
	return api_group_fate(c, a, err == RK_OK && coord_sharers_heartbeat(s, a, q, res));
}
