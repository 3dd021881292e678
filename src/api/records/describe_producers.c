/* describe_producers.c - key 61: the idempotent and transactional producers a partition knows
 * (KIP-664). Each replica answers for itself: kafka-transactions find-hanging --broker-id asks followers. */
#include "protocol/gen/describe_producers.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/api/slices.h"
#include "src/core/core.h"

typedef struct kp_describe_producers_res_topics_partitions part_out;
typedef struct kp_describe_producers_res_topics_partitions_active_producers active;

static enum rk_err
add_producers(struct api_call *c, struct st_log *log, part_out *o)
{
	const struct st_producers *all = st_log_producers(log);
	const struct st_producer *p = NULL;

	if (all == NULL)
		return RK_KAFKA_STORAGE_ERROR;
	uint32_t count = st_producers_count(all);
	o->active_producers.at = rk_arena_get(&c->arena, count + 1, sizeof *o->active_producers.at);
	while (o->active_producers.at != NULL && (p = st_producers_walk(all, p)) != NULL) {
		rk_assert(o->active_producers.len < (int32_t)count);
		active *a = &o->active_producers.at[o->active_producers.len++];
		a->producer_id = p->id;
		a->producer_epoch = p->epoch;
		a->last_sequence = p->count == 0 ? -1 : p->batch[p->count - 1].last_seq;
		a->last_timestamp = p->last_ms;
		a->coordinator_epoch = p->coordinator_epoch;
		a->current_txn_start_offset = p->txn_first;
	}
	return RK_OK;
}

static void
one(struct api_call *c, bool may, struct rk_str topic, int32_t index, part_out *o)
{
	struct core_partition *p;
	struct st_log *log = NULL;
	enum rk_err err =
	    core_find(c->shared->core, false, (struct rk_uuid){{0}}, topic, index, &p);

	o->partition_index = index;
	o->error_message = RK_STR_NULL;
	if (err != RK_OK && !meta_topic_name_check(topic, &c->arena, &o->error_message))
		err = RK_INVALID_TOPIC_EXCEPTION;
	else if (!may)
		o->error_message = rk_str_of(rk_err_text(err = RK_TOPIC_AUTHORIZATION_FAILED));
	else if (err != RK_OK && core_topic_named(c->shared->core, topic) == NULL)
		o->error_message = rk_str_of(rk_err_text(err));
	if (err == RK_OK) /* between two slices, a stopping broker may have closed its logs */
		err = core_stopping(c->shared->core) ? RK_NOT_LEADER_OR_FOLLOWER : core_open(p, &log);
	if (err == RK_OK && log != NULL)
		err = add_producers(c, log, o);
	o->error_code = rk_err_wire(err);
}

static void
describe(struct api_call *c, const struct kp_describe_producers_req_topics *in,
    struct kp_describe_producers_res_topics *o)
{
	int32_t n = (int32_t)rk_max(in->partition_indexes.len, 0);
	bool may = api_may(c, in->name);

	o->name = in->name;
	o->partitions.at = rk_arena_get(&c->arena, (size_t)n, sizeof *o->partitions.at);
	for (; o->partitions.len < n && !c->arena.over; o->partitions.len++)
		one(c, may, in->name, in->partition_indexes.at[o->partitions.len], &o->partitions.at[o->partitions.len]);
}

static void
fill_slice(struct api_slices *s)
{
	const struct kp_describe_producers_req *q = s->call->req;
	struct kp_describe_producers_res *res = s->call->res;

	for (; api_slices_more(s); s->next++)
		describe(s->call, &q->topics.at[s->next], &res->topics.at[res->topics.len++]);
}

enum api_fate
api_describe_producers(struct api_call *c, const struct kp_describe_producers_req *q,
    struct kp_describe_producers_res *res)
{
	rk_assert(q == c->req && res == c->res);
	return api_slices_run(&(struct api_slices){ .call = c, .list = "topics", .count = q->topics.len,
		.fill = fill_slice });
}
