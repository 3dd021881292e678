/* delete_groups.c - key 42: groups without members are forgotten, with their offsets. */
#include "protocol/gen/delete_groups.h"
#include "src/api/fold.h"
#include "src/api/group/group.h"
#include "src/api/may.h"
#include "src/api/steps.h"

struct deletion {
	struct api_steps steps;
	struct api_group_many *many;
	struct kp_delete_groups_res *res;
	const struct api_named *named;
	int32_t count;
};

static enum api_fate
delete_more(struct api_steps *steps)
{
	struct deletion *d = rk_of(steps, struct deletion, steps);
	struct api_call *c = steps->call;
	struct kp_delete_groups_res *res = d->res;
	struct coord_shard *s;

	while (res->results.len < d->count) {
		if (!api_steps_more(steps))
			return api_steps_pause(steps);
		struct rk_str name = d->named[res->results.len].topic;
		enum rk_err err = !api_may(c, name) ? RK_GROUP_AUTHORIZATION_FAILED
		    : name.len < 0 ? RK_INVALID_GROUP_ID : api_group_shard(c, name, &s);
		struct coord_group_asker *a = api_group_next(d->many);
		struct kp_delete_groups_res_results *o = &res->results.at[res->results.len++];
		o->group_id = name;
		o->error_message = RK_STR_NULL;
		o->error_code = rk_err_wire(err);
		if (err == RK_OK && coord_group_delete(s, a, name, o))
			api_group_kept(a);
	}
	return api_group_all(d->many);
}

static void
cancel(struct api_call *c)
{
	api_group_forget(c->wait);
	api_finish(c);
}

enum api_fate
api_delete_groups(struct api_call *c, const struct kp_delete_groups_req *q, struct kp_delete_groups_res *res)
{
	uint32_t count = (uint32_t)rk_max(q->groups_names.len, 0);
	struct api_group_many *m = api_group_many(c, q->groups_names.len);
	struct api_named *named = rk_arena_get(&c->arena, count + 1, sizeof *named);
	struct deletion *d = rk_arena_get(&c->arena, 1, sizeof *d);

	res->results.len = 0;
	res->results.at = rk_arena_get(&c->arena, count + 1, sizeof *res->results.at);
	if (c->arena.over)
		return API_CLOSE;
	for (uint32_t i = 0; i < count; i++)
		named[i] = (struct api_named){ .topic = q->groups_names.at[i] };
	*d = (struct deletion){ .steps = { .call = c, .resume = delete_more, .cancel = cancel }, .many = m, .res = res,
		.named = named, .count = (int32_t)api_fold(named, count) };
	return delete_more(&d->steps);
}
