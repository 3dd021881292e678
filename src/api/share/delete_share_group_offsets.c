/* delete_share_group_offsets.c - key 92: a share group without members forgets where it stands in topics (KIP-932). */
#include "protocol/gen/delete_share_group_offsets.h"
#include "src/api/fold.h"
#include "src/api/group/group.h"
#include "src/api/may.h"

enum api_fate
api_delete_share_group_offsets(struct api_call *c, const struct kp_delete_share_group_offsets_req *q,
    struct kp_delete_share_group_offsets_res *res)
{
	struct coord_group_asker *a = NULL;
	struct coord_shard *s = NULL;
	enum rk_err err = api_share_groups(c) ? api_group_ask(c, q->group_id, &s, &a) : RK_UNSUPPORTED_VERSION;

	if (err != RK_OK) {
		res->error_code = rk_err_wire(err);
		res->error_message = rk_str_of(rk_err_text(err));
		return API_NOW;
	}
	struct api_named *named = rk_arena_get(&c->arena, (size_t)q->topics.len + 1, sizeof *named);
	res->responses.at = rk_arena_get(&c->arena, (size_t)q->topics.len + 1, sizeof *res->responses.at);
	if (res->responses.at == NULL)
		return API_CLOSE;
	for (int32_t i = 0; i < q->topics.len; i++)
		named[i] = (struct api_named){ .topic = q->topics.at[i].topic_name };
	for (uint32_t i = 0, n = api_fold(named, (uint32_t)q->topics.len); i < n; i++) {
		struct rk_str name = named[i].topic;
		const struct core_topic *t = core_topic_named(c->shared->core, name);
		err = !api_may_do(c, ACCESS_READ, ACCESS_TOPIC, name) ? RK_TOPIC_AUTHORIZATION_FAILED
		    : t == NULL ? RK_UNKNOWN_TOPIC_OR_PARTITION : RK_OK;
		res->responses.at[res->responses.len++] = (typeof(*res->responses.at)){ name,
			err == RK_OK ? t->id : (struct rk_uuid){ 0 }, rk_err_wire(err),
			err == RK_OK ? RK_STR_NULL : rk_str_of(rk_err_text(err)) };
	}
	return api_group_fate(c, a, coord_sharers_forget(s, a, q->group_id, res));
}
