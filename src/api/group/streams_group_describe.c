/* streams_group_describe.c - key 89: streams groups, their topologies, what members run and are to run (KIP-1071). */
#include "protocol/gen/streams_group_describe.h"
#include "src/api/group/group.h"
#include "src/api/may.h"
#include "src/api/slices.h"

typedef struct kp_streams_group_describe_res_groups group_t;

/* A group whose topology has a topic that the caller may not describe is not told of. */
static bool
hidden(struct api_call *c, const group_t *o)
{
	bool may = true;

	rk_assert(o->topology == NULL || o->error_code == 0);
	for (int32_t i = 0; o->topology != NULL && !api_free(c) && may && i < o->topology->subtopologies.len; i++)
		API_EACH_TOPIC(&o->topology->subtopologies.at[i], name,
		    may = may && api_may_do(c, ACCESS_DESCRIBE, ACCESS_TOPIC, name));
	return !may;
}

static void
one(struct api_call *c, struct api_group_many *m, const struct kp_streams_group_describe_req *q, struct rk_str name,
    group_t *o)
{
	struct coord_group_asker *a = api_group_next(m);
	struct coord_shard *s;
	enum rk_err err = !api_streams_groups(c) ? RK_UNSUPPORTED_VERSION
	    : !api_may(c, name) ? RK_GROUP_AUTHORIZATION_FAILED
	    : name.len <= 0 ? RK_INVALID_GROUP_ID : api_group_shard(c, name, &s);

	coord_streams_undescribed(o, name, err, RK_STR_NULL);
	if (err != RK_OK)
		return;
	rk_assert(s != NULL && o->error_code == 0);
	if (coord_streams_describe(s, a, name, q->include_topology_description, o))
		api_group_kept(a);
	if (hidden(c, o))
		coord_streams_undescribed(o, name, RK_TOPIC_AUTHORIZATION_FAILED,
		    rk_lit("The group's topology uses a topic that the client is not authorized to describe."));
	else if (q->include_authorized_operations && o->error_code == 0)
		o->authorized_operations = api_ops(c, ACCESS_GROUP, name);
}

static void
fill_slice(struct api_slices *s)
{
	const struct kp_streams_group_describe_req *q = s->call->req;
	struct kp_streams_group_describe_res *res = s->call->res;

	for (; api_slices_more(s); s->next++)
		one(s->call, s->many, q, q->group_ids.at[s->next], &res->groups.at[res->groups.len++]);
}

enum api_fate
api_streams_group_describe(struct api_call *c, const struct kp_streams_group_describe_req *q,
    struct kp_streams_group_describe_res *res)
{
	rk_assert(q == c->req && res == c->res);
	return api_slices_run(&(struct api_slices){ .call = c, .list = "groups", .count = q->group_ids.len,
		.asks_groups = true, .fill = fill_slice });
}
