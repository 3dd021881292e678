/* delete_records.c - key 21: the log of a partition begins later from now on, whatever happens to a node. */
#include "protocol/gen/delete_records.h"
#include "src/api/fold.h"
#include "src/api/handlers.h"
#include "src/api/may.h"
#include "src/api/steps.h"
#include "src/core/core.h"
#include "storage/remote/segment.h"

/* Kafka answers for a single replica without a wait, so a client may give no time at all; a disk needs some. */
enum { DISK_MS = 1000 };

typedef struct kp_delete_records_req_topics_partitions part_in;
typedef struct kp_delete_records_res_topics topic_out;
typedef struct kp_delete_records_res_topics_partitions part_out;

struct deletion;
struct part { /* one partition whose start is not on every replica's disk yet */
	struct core_wait wait;
	struct deletion *deletion;
	struct core_partition *at;
	part_out *out;
};
struct deletion {
	struct api_call *call;
	struct rk_timer timer;
	struct part *part;
	uint32_t parts, registered, left; /* left: still waiting, plus one until the last step */
	struct api_steps steps;
	struct kp_delete_records_res *res;
	int32_t timeout_ms;
	const struct api_named *named;
	part_out *out; /* for each of named */
	uint32_t count, next; /* of named */
	bool may;             /* for the topic that is under way */
};

static void
one(struct deletion *d, bool may, struct rk_str topic, int32_t index, int64_t offset, part_out *o)
{
	struct core_partition *p;
	enum rk_err err =
	    core_find(d->call->shared->core, false, (struct rk_uuid){{0}}, topic, index, &p);

	o->partition_index = index;
	o->low_watermark = -1;
	if (!may)
		err = RK_TOPIC_AUTHORIZATION_FAILED;
	if (err == RK_OK && (meta_topic_internal(topic) || rk_str_is(topic, ST_REMOTE_TOPIC)))
		err = RK_INVALID_TOPIC_EXCEPTION;
	int64_t need = err == RK_OK && offset == -1 ? p->high : offset;
	if (err == RK_OK)
		err = core_delete_records(p, offset, &o->low_watermark);
	o->error_code = rk_err_wire(err);
	if (err == RK_OK && o->low_watermark < need)
		d->part[d->parts++] = (struct part){.wait.need = need, .deletion = d, .at = p, .out = o};
}

static void
finish(struct deletion *d)
{
	struct api_call *c = d->call;

	for (uint32_t i = 0; i < d->parts; i++)
		core_unwait(&d->part[i].wait);
	rk_timer_stop(c->shared->timers, &d->timer);
	c->abandon = NULL;
	api_finish(c);
}

static void
gone_so_far(struct core_wait *w, enum rk_err err)
{
	struct part *p = rk_of(w, struct part, wait);
	struct deletion *d = p->deletion;

	p->out->error_code = rk_err_wire(err);
	p->out->low_watermark = err == RK_OK ? core_low(p->at) : -1;
	rk_assert(d->left > 0);
	if (--d->left == 0)
		finish(d);
}

static void
timed_out(struct rk_timer *timer, int64_t now_ms)
{
	struct deletion *d = rk_of(timer, struct deletion, timer);

	(void)now_ms;
	for (uint32_t i = 0; i < d->parts; i++)
		if (!rk_list_empty(&d->part[i].wait.link))
			d->part[i].out->error_code = rk_err_wire(RK_REQUEST_TIMED_OUT);
	finish(d);
}

static void
abandoned(struct api_call *c)
{
	finish(c->wait);
}

static void
register_waits(struct deletion *d)
{
	for (; d->registered < d->parts; d->registered++) {
		struct part *p = &d->part[d->registered];
		rk_list_init(&p->wait.link);
		p->wait.wake = gone_so_far;
		if (core_wait_low(p->at, &p->wait))
			d->left++;
		else /* a later, tiered partition has written the checkpoint of the whole log directory */
			p->out->low_watermark = core_low(p->at);
	}
}

static enum api_fate
delete_more(struct api_steps *s)
{
	struct deletion *d = rk_of(s, struct deletion, steps);
	struct api_call *c = d->call;
	struct kp_delete_records_res *res = d->res;

	for (; d->next < d->count && api_steps_more(s); d->next++) {
		const struct api_named *at = &d->named[d->next];
		const part_in *in = at->in;
		if (d->next == 0 || !rk_str_eq(at->topic, at[-1].topic)) {
			res->topics.at[res->topics.len++] = (topic_out){ .name = at->topic, .partitions.at = &d->out[d->next] };
			d->may = api_may(c, at->topic);
		}
		res->topics.at[res->topics.len - 1].partitions.len++;
		one(d, d->may, at->topic, in->partition_index, in->offset, &d->out[d->next]);
	}
	register_waits(d);
	if (d->next < d->count)
		return api_steps_pause(s);
	if (--d->left == 0)
		return API_NOW;
	rk_timer_set(c->shared->timers, &d->timer, c->now_ms + rk_max(d->timeout_ms, DISK_MS));
	c->abandon = abandoned;
	return API_LATER;
}

/* Every partition that is named, with its offset. */
static struct api_named *
named(struct api_call *c, const struct kp_delete_records_req *q, uint32_t *count)
{
	uint32_t n = 0;

	for (int32_t i = 0; i < q->topics.len; i++)
		n += (uint32_t)rk_max(q->topics.at[i].partitions.len, 0);
	struct api_named *at = rk_arena_get(&c->arena, n + 1, sizeof *at);
	for (int32_t i = 0; i < q->topics.len && at != NULL; i++)
		for (int32_t k = 0; k < q->topics.at[i].partitions.len; k++) {
			const part_in *p = &q->topics.at[i].partitions.at[k];
			at[(*count)++] = (struct api_named){
			    .topic = q->topics.at[i].name, .index = p->partition_index, .in = p};
		}
	*count = api_fold(at, *count);
	return at;
}

enum api_fate
api_delete_records(
    struct api_call *c, const struct kp_delete_records_req *q, struct kp_delete_records_res *res)
{
	uint32_t count = 0;
	struct api_named *at = named(c, q, &count);
	struct deletion *d = rk_arena_get(&c->arena, 1, sizeof *d);

	res->topics.at = rk_arena_get(&c->arena, count + 1, sizeof *res->topics.at);
	struct part *part = rk_arena_get(&c->arena, count + 1, sizeof *part);
	part_out *out = rk_arena_get(&c->arena, count + 1, sizeof *out);
	if (c->arena.over)
		return API_CLOSE;
	*d = (struct deletion){ .call = c, .timer = { .at_ms = INT64_MAX, .fire = timed_out }, .part = part, .named = at,
		.out = out, .count = count, .left = 1, .res = res, .timeout_ms = q->timeout_ms,
		.steps = { .call = c, .resume = delete_more, .cancel = abandoned } };
	c->wait = d;
	return delete_more(&d->steps);
}
