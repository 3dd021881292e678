/* share_state.c - a request to the share coordinator, partition by partition. The five are of one shape, so their
 * topics and partitions are walked by the schemas' tables. */
#include "src/api/share/share_state.h"
#include "protocol/desc.h"
#include "src/config/config.h"

/* Every partition's record has the group's name in it: a short request could have gigabytes written. */
enum { KEY_BYTES = 64, KEYS_BYTES_MAX = 16 << 20 };

struct part {
	struct coord_share_job job;
	struct waiter *waiter;
	struct coord_share_key key;
	const void *in;
	void *row;
};
struct waiter {
	struct api_call *call;
	const struct api_share_way *way;
	const struct kp_desc *row;
	struct part *part;
	int64_t count, waiting;
	struct rk_timer late;
};

static const struct kp_field *
field(const struct kp_desc *d, const char *name)
{
	uint32_t i = 0;

	while (i < d->count && strcmp(d->field[i].name, name) != 0)
		i++;
	rk_assert(i < d->count);
	return &d->field[i];
}

static void *
member(const struct kp_desc *d, const void *of, const char *name)
{
	return (char *)(uintptr_t)of + field(d, name)->at;
}

static void *
element(const struct kp_any *array, const struct kp_desc *d, int64_t i)
{
	return (char *)array->at + (size_t)i * d->size;
}

/* How many partitions are named. *gap: some topic has none. */
static int64_t
count_parts(const struct api_call *c, bool *gap)
{
	const struct kp_desc *topic = field(c->api->req, "topics")->sub;
	const struct kp_any *topics = member(c->api->req, c->req, "topics");
	int64_t count = 0;

	*gap = false;
	for (int32_t i = 0; i < topics->len; i++) {
		const struct kp_any *parts = member(topic, element(topics, topic, i), "partitions");
		*gap |= parts->len <= 0;
		count += rk_max(parts->len, 0);
	}
	return count;
}

/* Gives the answer its rows, and w a part for each. False: the arena is over. */
static bool
shape(struct api_call *c, struct waiter *w)
{
	const struct kp_desc *topic = field(c->api->req, "topics")->sub, *result = field(c->api->res, "results")->sub;
	const struct kp_desc *asked = field(topic, "partitions")->sub;
	const struct kp_any *topics = member(c->api->req, c->req, "topics");
	struct kp_any *results = member(c->api->res, c->res, "results");
	struct coord_share_key key = { .group = *(struct rk_str *)member(c->api->req, c->req, "group_id") };
	struct part *p = w->part = rk_arena_get(&c->arena, (size_t)w->count + 1, sizeof *w->part);

	w->row = field(result, "partitions")->sub;
	struct kp_any rows = { rk_arena_get(&c->arena, (size_t)w->count + 1, w->row->size), 0 };
	results->at = rk_arena_get(&c->arena, (size_t)rk_max(topics->len, 0) + 1, result->size);
	if (c->arena.over)
		return false;
	results->len = rk_max(topics->len, 0);
	for (int32_t i = 0; i < results->len; i++) {
		const struct kp_any *in = member(topic, element(topics, topic, i), "partitions");
		struct kp_any *out = member(result, element(results, result, i), "partitions");
		key.topic = *(struct rk_uuid *)member(topic, element(topics, topic, i), "topic_id");
		*(struct rk_uuid *)member(result, element(results, result, i), "topic_id") = key.topic;
		*out = (struct kp_any){ element(&rows, w->row, p - w->part), rk_max(in->len, 0) };
		for (int32_t k = 0; k < out->len; k++, p++) {
			key.partition = *(int32_t *)member(asked, element(in, asked, k), "partition");
			*p = (struct part){ .waiter = w, .key = key, .in = element(in, asked, k), .row = element(out, w->row, k) };
			kp_defaults(w->row, p->row);
			*(int32_t *)member(w->row, p->row, "partition") = key.partition;
		}
	}
	rk_assert(p - w->part == w->count);
	return true;
}

static void
tell(struct part *p)
{
	const struct waiter *w = p->waiter;

	*(int16_t *)member(w->row, p->row, "error_code") = rk_err_wire(p->job.err);
	*(struct rk_str *)member(w->row, p->row, "error_message") = p->job.message;
	if (p->job.err == RK_OK && w->way->tell != NULL)
		w->way->tell(p->row, &p->job.got, &w->call->arena);
}

void
api_share_state_fail(struct api_call *c, enum rk_err err)
{
	bool gap;
	struct waiter w = { .call = c, .count = count_parts(c, &gap) };

	rk_assert(err != RK_OK);
	for (int64_t i = shape(c, &w) ? 0 : w.count; i < w.count; i++) {
		coord_share_job_fail(&w.part[i].job, err);
		tell(&w.part[i]);
	}
}

/* What still waits is given up: it may be committed all the same. */
static void
finish(struct api_call *c)
{
	struct waiter *w = c->wait;

	rk_timer_stop(c->shared->timers, &w->late);
	for (int64_t i = 0; i < w->count && w->waiting > 0; i++) {
		if (!w->part[i].job.waits)
			continue;
		coord_share_job_fail(&w->part[i].job, RK_COORDINATOR_NOT_AVAILABLE);
		tell(&w->part[i]);
		w->waiting--;
	}
	rk_assert(w->waiting == 0);
	c->abandon = NULL;
	c->fate = c->arena.over ? API_CLOSE : API_NOW;
	api_finish(c);
}

static void
late(struct rk_timer *t, int64_t now_ms)
{
	(void)now_ms;
	finish(rk_of(t, struct waiter, late)->call);
}

static void
done(struct coord_share_job *j)
{
	struct part *p = rk_of(j, struct part, job);

	rk_assert(p->waiter->waiting > 0);
	tell(p);
	if (--p->waiter->waiting == 0)
		finish(p->waiter->call);
}

/* True: it waits. */
static bool
ask(struct api_call *c, const struct api_share_way *way, struct part *p)
{
	struct coord_share_state state = { 0 };
	struct rk_str name = coord_share_name(&p->key, &c->arena);
	struct coord_shard *s;

	if (way->asked != NULL)
		way->asked(p->in, &state, &c->arena);
	enum rk_err err = c->arena.over ? RK_UNKNOWN_SERVER_ERROR : coord_find(c->shared->shares, name, &s);
	p->job.done = done;
	if (err != RK_OK)
		coord_share_job_fail(&p->job, err);
	else if (coord_share_do(s, &p->job, way->what, &p->key, &state, &c->arena))
		return true;
	tell(p);
	return false;
}

enum api_fate
api_share_state(struct api_call *c, const struct api_share_way *way)
{
	const struct rk_str *group = member(c->api->req, c->req, "group_id");
	struct waiter *w = rk_arena_get(&c->arena, 1, sizeof *w);
	bool gap;
	int64_t count = count_parts(c, &gap);

	if (w == NULL)
		return API_CLOSE;
	if (group->len <= 0 || count == 0 || gap) /* Kafka's answer to these is empty */
		return API_NOW;
	if (count * (group->len + KEY_BYTES) > KEYS_BYTES_MAX) {
		api_share_state_fail(c, RK_INVALID_REQUEST);
		return c->arena.over ? API_CLOSE : API_NOW;
	}
	*w = (struct waiter){ .call = c, .way = way, .count = count, .late = { .at_ms = INT64_MAX, .fire = late } };
	if (!shape(c, w))
		return API_CLOSE;
	for (int64_t i = 0; i < count; i++)
		w->waiting += ask(c, way, &w->part[i]);
	if (w->waiting == 0)
		return c->arena.over ? API_CLOSE : API_NOW;
	c->wait = w;
	c->abandon = finish;
	rk_timer_set(c->shared->timers, &w->late,
	    rk_now(c->shared->env) + c->shared->conf->share_coordinator_write_timeout_ms);
	return API_LATER;
}
