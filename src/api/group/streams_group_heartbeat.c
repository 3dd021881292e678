/* streams_group_heartbeat.c - key 88: a thread of a Streams application joins, lives, hears which tasks it is to run,
 * leaves (KIP-1071). Internal topics that its topology lacks are asked for in its name. */
#include "base/join.h"
#include "protocol/gen/create_topics.h"
#include "protocol/gen/streams_group_heartbeat.h"
#include "src/api/group/group.h"
#include "src/api/may.h"

typedef struct kp_streams_group_heartbeat_req_topology topology_t;

enum { NAMES_MAX = 200000 /* subtopologies and topics: a record has no room for more */, TOLD = 3 };
enum fault { INTERNAL, UNNAMED, HIDDEN };

static bool
has_fault(struct api_call *c, struct rk_str name, enum fault f, struct rk_str *why)
{
	if (f == INTERNAL && meta_topic_internal(name)) {
		*why = rk_arena_print(&c->arena, "A topology cannot use the internal topic %.*s.", name.len, name.at);
		return true;
	}
	return f == UNNAMED ? !meta_topic_name_check(name, &c->arena, why)
			    : f == HIDDEN && !api_may_do(c, ACCESS_DESCRIBE, ACCESS_TOPIC, name);
}

static bool
any_has(struct api_call *c, const topology_t *t, enum fault f, struct rk_str *why)
{
	bool any = false;

	rk_assert(t->subtopologies.len >= 0);
	for (int32_t i = 0; i < t->subtopologies.len && !any; i++)
		API_EACH_TOPIC(&t->subtopologies.at[i], name, any = any || has_fault(c, name, f, why));
	return any;
}

/* Every topic of the topology must be one that it may describe, also those that are not there yet. */
static enum rk_err
may(struct api_call *c, const struct kp_streams_group_heartbeat_req *q, struct rk_str *why)
{
	const topology_t *t = q->topology;
	int64_t names = 0;

	if (!api_may(c, q->group_id))
		return RK_GROUP_AUTHORIZATION_FAILED;
	if (t == NULL)
		return RK_OK;
	rk_assert(t->subtopologies.len >= 0);
	for (int32_t i = 0; i < t->subtopologies.len; i++, names++)
		API_EACH_TOPIC(&t->subtopologies.at[i], name, names += name.len >= 0);
	if (names > NAMES_MAX) {
		*why = rk_arena_print(&c->arena, "The topology has %" PRId64 " subtopologies and topics; the limit is %d.", names,
		    NAMES_MAX);
		return RK_STREAMS_INVALID_TOPOLOGY;
	}
	if (any_has(c, t, INTERNAL, why) || any_has(c, t, UNNAMED, why))
		return RK_STREAMS_INVALID_TOPOLOGY;
	return any_has(c, t, HIDDEN, why) ? RK_TOPIC_AUTHORIZATION_FAILED : RK_OK;
}

/* Appends a reason to the status that names the missing topics. */
static void
tell(struct api_call *c, struct kp_streams_group_heartbeat_res *res, struct rk_str why)
{
	int32_t i = 0;

	while (i < res->status.len && res->status.at[i].status_code != COORD_STREAMS_NO_INTERNAL)
		i++;
	rk_assert(i < res->status.len);
	struct rk_str *text = &res->status.at[i].status_detail;
	struct rk_str more = why.len < 0 ? why : rk_arena_print(&c->arena, "%.*s; %.*s", text->len, text->at, why.len, why.at);
	if (more.len >= 0)
		*text = more;
}

/* A client that may not create all of the topics creates none. */
static void
make(struct api_call *c, struct kp_create_topics_req *missing, struct kp_streams_group_heartbeat_res *res)
{
	bool all = api_sees_cluster(c, ACCESS_CREATE);
	struct rk_join denied = rk_join_make(&c->arena, ", ");

	rk_assert(missing->topics.len > 0 && res->error_code == 0);
	for (int32_t i = 0; !all && i < missing->topics.len && denied.count < TOLD; i++)
		if (!api_may_do(c, ACCESS_CREATE, ACCESS_TOPIC, missing->topics.at[i].name))
			rk_join_add(&denied, missing->topics.at[i].name);
	if (denied.count > 0) {
		struct rk_str names = rk_join_text(&denied);
		tell(c, res, rk_arena_print(&c->arena, "Unauthorized to CREATE on topics %.*s.", names.len, names.at));
		return;
	}
	if (c->shared->node->make_topics == NULL)
		return;
	for (int32_t i = 0, told = 0; i < missing->topics.len && told < TOLD; i++) {
		struct rk_str name = missing->topics.at[i].name, why = c->shared->node->topic_refused(c, name);
		if (why.len >= 0)
			tell(c, res, rk_arena_print(&c->arena, "Cannot create topic %.*s: %.*s", name.len, name.at, why.len, why.at));
		told += why.len >= 0;
	}
	c->shared->node->make_topics(c, missing, 2 * (int64_t)res->heartbeat_interval_ms);
}

enum api_fate
api_streams_group_heartbeat(struct api_call *c, const struct kp_streams_group_heartbeat_req *q,
    struct kp_streams_group_heartbeat_res *res)
{
	struct coord_group_asker *a = api_group_asker(c);
	struct kp_create_topics_req missing;
	struct coord_shard *s = NULL;
	enum rk_err err;

	if (a == NULL)
		return API_CLOSE;
	a->line = api_group_line(c);
	err = api_streams_groups(c) ? may(c, q, &res->error_message) : RK_UNSUPPORTED_VERSION;
	if (err == RK_OK)
		err = coord_streams_check_request(q, &c->arena, &res->error_message);
	if (err == RK_OK)
		err = api_group_shard(c, q->group_id, &s);
	res->error_code = rk_err_wire(err);
	if (err != RK_OK)
		return API_NOW;
	rk_assert(s != NULL && q->member_id.len > 0);
	kp_defaults(&kp_create_topics_req_d, &missing);
	bool waits = coord_streams_heartbeat(s, a, q, res, &missing);
	if (missing.topics.len > 0)
		make(c, &missing, res);
	return api_group_fate(c, a, waits);
}
