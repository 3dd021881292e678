/* describe_problems.c - key 1287: this node's open problems, its failed reads and writes, and a group's progress. */
#include "protocol/gen/describe_problems.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/coord/group/group.h"
#include "src/core/problems.h"

static struct rk_str
copy(struct api_call *c, const char *text)
{
	return rk_arena_str(&c->arena, rk_str_of(text));
}

static bool
is_visible(struct api_call *c, const struct core_problem *x)
{
	struct rk_str name = rk_str_of(x->name);

	if (x->kind == CORE_CONTROLLER_CLONED || x->kind == CORE_VOTER_MOVED || x->kind == CORE_CONTROLLER_ADDRESS
	    || x->kind == CORE_BROKER_ADDRESS)
		return true;
	if (name.len == (int32_t)sizeof x->name - 1) /* it may have been cut, so ACLs cannot be matched */
		return api_is_super_user(c);
	return api_sees(c, ACCESS_DESCRIBE, x->kind == CORE_POLL_TIMEOUT || x->kind == CORE_JOIN_REJECTED ? ACCESS_GROUP
	    : x->kind == CORE_TRANSACTION_TIMEOUT ? ACCESS_TRANSACTIONAL_ID : ACCESS_TOPIC, name);
}

static void
add_problems(struct api_call *c, struct kp_describe_problems_res *res)
{
	struct core *core = c->shared->core;
	int32_t count = 0;

	for (const struct core_problem *x = core_problems_next(core, NULL); x != NULL; x = core_problems_next(core, x))
		count++;
	if (count == 0 || (res->problems.at = rk_arena_get(&c->arena, (size_t)count, sizeof *res->problems.at)) == NULL)
		return;
	for (const struct core_problem *x = core_problems_next(core, NULL); x != NULL && res->problems.len < count;
	    x = core_problems_next(core, x))
		if (is_visible(c, x))
			res->problems.at[res->problems.len++] = (struct kp_describe_problems_res_problems){
				.kind = rk_str_of(core_problem_name(x->kind)), .name = copy(c, x->name), .partition = x->partition,
				.text = copy(c, x->text), .place = copy(c, x->place),
				.cause = rk_str_of(x->cause == RK_OK ? "" : rk_err_name(x->cause)), .value = x->value };
}

static void
add_offsets(struct api_call *c, struct rk_str group, struct kp_describe_problems_res *res)
{
	struct coord_shard *shard;
	int32_t kept = 0;

	if (!api_sees(c, ACCESS_DESCRIBE, ACCESS_GROUP, group) || coord_find(c->shared->groups, group, &shard) != RK_OK)
		return;
	coord_group_progress(shard, group, &c->arena, res);
	for (int32_t i = 0; i < res->offsets.len; i++)
		if (api_sees(c, ACCESS_DESCRIBE, ACCESS_TOPIC, res->offsets.at[i].topic))
			res->offsets.at[kept++] = res->offsets.at[i];
	res->offsets.len = kept;
}

enum api_fate
api_describe_problems(struct api_call *c, const struct kp_describe_problems_req *q,
    struct kp_describe_problems_res *res)
{
	struct core *core = c->shared->core;

	res->node_id = c->shared->node_id;
	res->time_ms = c->wall_ms;
	for (struct core_topic *t = core_topics_walk(core, NULL); t != NULL; t = core_topics_walk(core, t)) {
		res->produces += (int64_t)t->counts.produce_requests;
		res->failed_produces += (int64_t)t->counts.failed_produce;
		res->fetches += (int64_t)t->counts.fetch_requests;
		res->failed_fetches += (int64_t)t->counts.failed_fetch;
	}
	add_problems(c, res);
	if (q->group_id.len >= 0 && !c->controller && c->shared->groups != NULL)
		add_offsets(c, q->group_id, res);
	return API_NOW;
}
