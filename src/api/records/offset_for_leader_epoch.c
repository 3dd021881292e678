/* offset_for_leader_epoch.c - key 23: where a leader epoch ends, so that a client finds where it
 * diverged. */
#include "protocol/gen/offset_for_leader_epoch.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/api/records/inherit.h"
#include "src/api/steps.h"
#include "src/core/replication/mirror.h"
#include "src/core/upkeep/scrub.h"

typedef struct kp_offset_for_leader_epoch_req_topics topic_in;
typedef struct kp_offset_for_leader_epoch_req_topics_partitions part_in;
typedef struct kp_offset_for_leader_epoch_res_topics_partitions part_out;

struct lookup {
	struct api_steps steps;
	int32_t topic; /* the first that is not complete */
	bool member;   /* of the cluster: it asks for what it copies */
	bool may;      /* for that topic */
	int64_t producer_bytes;
};

static void
add_history(const struct core_partition *p, int32_t asked, part_out *o)
{
	int32_t epoch;
	int64_t end;

	o->history = core_mirror_history(p);
	o->has_epoch = p->log != NULL && asked >= 0 && st_log_epoch_end(p->log, asked, &epoch, &end) == RK_OK
	    && epoch == asked;
	o->epoch_id = o->has_epoch ? st_log_epoch_id(p->log, asked) : 0;
	o->intact = core_scrub_is_intact(p);
}

static void
one(struct lookup *l, bool broker, struct rk_str topic, const part_in *in, part_out *o)
{
	struct api_call *c = l->steps.call;
	struct core_partition *p;
	enum rk_err err =
	    core_find(c->shared->core, false, (struct rk_uuid){{0}}, topic, in->partition, &p);

	o->partition = in->partition;
	o->leader_epoch = -1;
	o->end_offset = -1;
	o->history = -1;
	if (!l->may)
		err = RK_TOPIC_AUTHORIZATION_FAILED;
	if (err == RK_OK)
		err = broker ? core_check_epoch(p, in->current_leader_epoch)
			     : core_check_leader(p, in->current_leader_epoch);
	if (err == RK_OK)
		err = core_epoch_end(p, in->leader_epoch, &o->leader_epoch, &o->end_offset);
	if (err == RK_OK && ((const struct kp_offset_for_leader_epoch_req *)c->req)->wants_history)
		add_history(p, in->leader_epoch, o);
	if (err == RK_OK && in->producers_below > 0)
		err = api_may_do(c, ACCESS_READ, ACCESS_TOPIC, topic) /* as for DescribeProducers */
		    ? api_export_producers(c, p->log, in->producers_below, &l->producer_bytes, &o->producers)
		    : RK_TOPIC_AUTHORIZATION_FAILED;
	o->error_code = rk_err_wire(err);
}

static enum api_fate
look_up_more(struct api_steps *s)
{
	struct lookup *l = rk_of(s, struct lookup, steps);
	struct api_call *c = s->call;
	const struct kp_offset_for_leader_epoch_req *q = c->req;
	struct kp_offset_for_leader_epoch_res *res = c->res;

	for (; l->topic < q->topics.len; l->topic++) {
		const topic_in *t = &q->topics.at[l->topic];
		struct kp_offset_for_leader_epoch_res_topics *o = &res->topics.at[l->topic];
		if (res->topics.len == l->topic) {
			res->topics.len++;
			l->may = l->member || api_may(c, t->topic);
			o->topic = t->topic;
			o->partitions.at = rk_arena_get(&c->arena, (size_t)rk_max(t->partitions.len, 1), sizeof *o->partitions.at);
		}
		for (; o->partitions.at != NULL && o->partitions.len < t->partitions.len; o->partitions.len++) {
			if (!api_steps_more(s))
				return api_steps_pause(s);
			one(l, c->head.version >= 3 && q->replica_id >= 0, t->topic, &t->partitions.at[o->partitions.len],
			    &o->partitions.at[o->partitions.len]);
		}
	}
	return API_NOW;
}

enum api_fate
api_offset_for_leader_epoch(struct api_call *c, const struct kp_offset_for_leader_epoch_req *q,
    struct kp_offset_for_leader_epoch_res *res)
{
	struct lookup *l = rk_arena_get(&c->arena, 1, sizeof *l);

	rk_assert(q == c->req && res == c->res);
	res->topics.at = rk_arena_get(&c->arena, (size_t)rk_max(q->topics.len, 1), sizeof *res->topics.at);
	if (c->arena.over)
		return API_CLOSE;
	*l = (struct lookup){ .steps = { .call = c, .resume = look_up_more, .cancel = api_finish },
		.member = api_sees_cluster(c, ACCESS_CLUSTER_ACTION) };
	return look_up_more(&l->steps);
}
