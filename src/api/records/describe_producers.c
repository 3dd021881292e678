/* describe_producers.c - key 61: the idempotent and transactional producers a partition knows
 * (KIP-664). Each replica answers for itself: kafka-transactions find-hanging --broker-id asks followers. */
#include "base/limits/limit.h"
#include "protocol/gen/describe_producers.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/api/slices.h"
#include "src/api/steps.h"
#include "src/core/partition/cold.h"

typedef struct kp_describe_producers_res_topics_partitions part_out;
typedef struct kp_describe_producers_res_topics_partitions_active_producers active;

struct walk {
	struct api_steps steps; /* first the cold logs are opened, and then the response is built in slices */
	int32_t topic, index;   /* the next partition of the request */
};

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

/* Adds the rest of the current topic, or as much as the slice has room for. */
static void
describe(struct api_call *c, struct walk *w, struct kp_describe_producers_res_topics *o, int64_t *producers)
{
	const struct kp_describe_producers_req *q = c->req;
	const struct kp_describe_producers_req_topics *in = &q->topics.at[w->topic];
	int32_t n = (int32_t)rk_max(in->partition_indexes.len, 0);
	bool may = api_may(c, in->name);

	o->name = in->name;
	o->partitions.at = rk_arena_get(&c->arena, (size_t)(n - w->index), sizeof *o->partitions.at);
	for (; w->index < n && !rk_limit_reached(DESCRIBED_PRODUCERS, *producers) && !c->arena.over; w->index++) {
		part_out *part = &o->partitions.at[o->partitions.len++];
		one(c, may, in->name, in->partition_indexes.at[w->index], part);
		*producers += part->active_producers.len;
	}
	if (w->index == n) {
		w->topic++;
		w->index = 0;
	}
}

static void
fill_slice(struct api_slices *s)
{
	const struct kp_describe_producers_req *q = s->call->req;
	struct kp_describe_producers_res *res = s->call->res;
	struct walk *w = s->arg;
	int64_t producers = 0;

	for (; api_slices_more(s) && !rk_limit_reached(DESCRIBED_PRODUCERS, producers); s->next++) {
		describe(s->call, w, &res->topics.at[res->topics.len++], &producers);
		s->count = s->next + 1 + q->topics.len - w->topic;
	}
}

static enum api_fate
open_logs(struct api_steps *s)
{
	struct walk *w = rk_of(s, struct walk, steps);
	struct api_call *c = s->call;
	const struct kp_describe_producers_req *q = c->req;

	if (c->gone)
		return API_CLOSE;
	for (; w->topic < q->topics.len; w->topic++, w->index = 0) {
		const struct kp_describe_producers_req_topics *in = &q->topics.at[w->topic];
		struct core_topic *t = core_topic_named(c->shared->core, in->name);
		for (; w->index < in->partition_indexes.len && !core_stopping(c->shared->core); w->index++) {
			struct core_partition *p = core_partition(t, in->partition_indexes.at[w->index]);
			if (p == NULL || !core_is_cold(p) || !api_sees(c, ACCESS_READ, ACCESS_TOPIC, in->name))
				continue;
			if (!api_steps_more(s))
				return api_steps_pause(s);
			(void)core_stable(p);
			core_keep_open(p);
		}
	}
	w->topic = 0;
	return api_slices_run(&(struct api_slices){ .call = c, .list = "topics", .count = q->topics.len,
		.fill = fill_slice, .arg = w });
}

enum api_fate
api_describe_producers(struct api_call *c, const struct kp_describe_producers_req *q,
    struct kp_describe_producers_res *res)
{
	struct walk *w = rk_arena_get(&c->arena, 1, sizeof *w);

	rk_assert(q == c->req && res == c->res);
	if (w == NULL)
		return API_CLOSE;
	w->steps = (struct api_steps){ .call = c, .resume = open_logs, .cancel = api_finish };
	return open_logs(&w->steps);
}
