/* alter_share_group_offsets.c - key 91: where a share group without members goes on; one that is not there is made
 * (KIP-932). What was in flight, and how often it was delivered, is forgotten. */
#include "protocol/gen/alter_share_group_offsets.h"
#include "src/api/group/group.h"
#include "src/api/may.h"

/* The answer's rows for one topic. Kafka refuses the whole request for a partition below 0. */
static enum rk_err
shape(struct api_call *c, const struct kp_alter_share_group_offsets_req_topics *in,
    struct kp_alter_share_group_offsets_res_responses *out)
{
	bool may = api_may_do(c, ACCESS_READ, ACCESS_TOPIC, in->topic_name);
	struct core_topic *t = core_topic_named(c->shared->core, in->topic_name);

	out->topic_name = in->topic_name;
	out->topic_id = t == NULL || !may ? (struct rk_uuid){ 0 } : t->id;
	out->partitions.at = rk_arena_get(&c->arena, (size_t)in->partitions.len + 1, sizeof *out->partitions.at);
	if (out->partitions.at == NULL)
		return RK_UNKNOWN_SERVER_ERROR;
	for (int32_t i = 0; i < in->partitions.len; i++) {
		int32_t index = in->partitions.at[i].partition_index;
		enum rk_err err = !may ? RK_TOPIC_AUTHORIZATION_FAILED
		    : t == NULL || (uint32_t)index >= t->partitions ? RK_UNKNOWN_TOPIC_OR_PARTITION : RK_OK;
		if (may && t != NULL && index < 0)
			return RK_UNKNOWN_SERVER_ERROR;
		out->partitions.at[out->partitions.len++] = (typeof(*out->partitions.at)){ index, rk_err_wire(err),
			err == RK_OK ? RK_STR_NULL : rk_str_of(rk_err_text(err)) };
	}
	return RK_OK;
}

enum api_fate
api_alter_share_group_offsets(struct api_call *c, const struct kp_alter_share_group_offsets_req *q,
    struct kp_alter_share_group_offsets_res *res)
{
	struct coord_group_asker *a = NULL;
	struct coord_shard *s = NULL;
	enum rk_err err = api_share_groups(c) ? api_group_ask(c, q->group_id, &s, &a) : RK_UNSUPPORTED_VERSION;

	res->responses.at = rk_arena_get(&c->arena, (size_t)q->topics.len + 1, sizeof *res->responses.at);
	if (res->responses.at == NULL)
		return API_CLOSE;
	for (int32_t i = 0; err == RK_OK && i < q->topics.len; i++)
		err = shape(c, &q->topics.at[i], &res->responses.at[i]);
	if (err != RK_OK) {
		res->error_code = rk_err_wire(err);
		res->error_message = rk_str_of(rk_err_text(err));
		return API_NOW;
	}
	res->responses.len = q->topics.len;
	return api_group_fate(c, a, coord_sharers_alter(s, a, q, res));
}
