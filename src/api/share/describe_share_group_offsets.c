/* describe_share_group_offsets.c - key 90: where share groups stand, and from version 1 their lag (KIP-932, KIP-1226).
 *
 * Of partitions that are named any broker tells; which ones a group has, only its coordinator knows. */
#include "protocol/gen/describe_share_group_offsets.h"
#include "src/api/group/group.h"
#include "src/api/may.h"
#include "src/api/share/share.h"
#include "src/api/steps.h"
#include "src/coord/group/mirrored.h"
#include "src/coord/share/share_look.h"

typedef struct kp_describe_share_group_offsets_req_groups asked_t;
typedef struct kp_describe_share_group_offsets_res_groups group_t;
typedef struct kp_describe_share_group_offsets_res_groups_topics topic_t;
typedef struct kp_describe_share_group_offsets_res_groups_topics_partitions row_t;

enum { ASKS_MAX = 100000 }; /* of one request: acknowledgements go the same way, and wait behind them */
enum { TURN_ASKS = 4000 };

struct wait {
	struct api_steps steps; /* one for each group */
	struct one {
		struct coord_share_look look;
		struct wait *wait;
		group_t *told;
		bool looks;
	} *one;
	int32_t count, left, asks; /* count: of groups that were started */
	bool enabled;              /* share groups; the call has no view of the metadata after a pause */
};

static row_t
unknown(int32_t index, enum rk_err err)
{
	return (row_t){ .partition_index = index, .start_offset = -1, .lag = -1, .error_code = rk_err_wire(err),
		.error_message = err == RK_OK ? RK_STR_NULL : rk_str_of(rk_err_text(err)) };
}

/* A topic that is not there has no offsets, and no error. Kafka fails the group for what it cannot ask about. */
static enum rk_err
shape_named(struct api_call *c, const asked_t *q, group_t *o)
{
	o->topics.at = rk_arena_get(&c->arena, (size_t)q->topics.len + 1, sizeof *o->topics.at);
	for (int32_t i = 0; !c->arena.over && i < q->topics.len; i++) {
		const typeof(*q->topics.at) *in = &q->topics.at[i];
		bool may = api_may_do(c, ACCESS_DESCRIBE, ACCESS_TOPIC, in->topic_name);
		struct core_topic *t = may ? core_topic_named(c->shared->core, in->topic_name) : NULL;
		topic_t *out = &o->topics.at[o->topics.len++];
		out->topic_name = in->topic_name;
		out->topic_id = t == NULL ? (struct rk_uuid){ 0 } : t->id;
		out->partitions.at = rk_arena_get(&c->arena, (size_t)in->partitions.len + 1, sizeof *out->partitions.at);
		if (t != NULL && (q->group_id.len == 0 || in->partitions.len == 0))
			return RK_UNKNOWN_SERVER_ERROR;
		for (int32_t k = 0; !c->arena.over && k < in->partitions.len; k++) {
			int32_t index = in->partitions.at[k];
			if (t != NULL && index < 0)
				return RK_UNKNOWN_SERVER_ERROR;
			out->partitions.at[out->partitions.len++] = unknown(index, !may ? RK_TOPIC_AUTHORIZATION_FAILED
			    : t != NULL && (uint32_t)index >= t->partitions ? RK_UNKNOWN_TOPIC_OR_PARTITION : RK_OK);
		}
	}
	return RK_OK;
}

static enum rk_err
shape_all(struct api_call *c, const asked_t *q, group_t *o)
{
	struct coord_shard *s;
	enum rk_err err = api_group_shard(c, o->group_id, &s);

	if (err != RK_OK)
		return err;
	o->was_mirrored = q->for_mirror && coord_sharers_were_mirrored(s, o->group_id);
	o->only_mirrored = q->for_mirror && coord_sharers_only_mirrored(s, o->group_id);
	struct coord_parts all = coord_sharers_partitions(s, o->group_id, &c->arena);
	row_t *row = rk_arena_get(&c->arena, (size_t)all.count + 1, sizeof *row);
	o->topics.at = rk_arena_get(&c->arena, (size_t)coord_parts_topics(all) + 1, sizeof *o->topics.at);
	for (int32_t i = 0, to; !c->arena.over && i < all.count; i = to) {
		const struct core_topic *t = core_topic_of(c->shared->core, all.at[i].topic);
		to = coord_parts_run(all, i);
		if (!api_sees(c, ACCESS_DESCRIBE, ACCESS_TOPIC, t->name))
			continue;
		o->topics.at[o->topics.len++] = (topic_t){ rk_arena_str(&c->arena, t->name), t->id, { &row[i], to - i } };
		for (; i < to; i++)
			row[i] = unknown(all.at[i].index, RK_OK);
	}
	return RK_OK;
}

#define EACH_ROW(o, t, p)                                                                                            \
	for (topic_t *t = (o)->topics.at; t < (o)->topics.at + (o)->topics.len; t++)                                     \
		for (row_t *p = t->partitions.at; p < t->partitions.at + t->partitions.len; p++)                             \
			if (p->error_code == 0 && !rk_uuid_zero(t->topic_id))

static void
looked(struct coord_share_look *l)
{
	struct one *x = rk_of(l, struct one, look);

	rk_assert(x->looks && x->wait->left > 0);
	EACH_ROW(x->told, t, p) {
		const struct coord_share_stand *s
		    = &l->stand[coord_parts_find(&l->parts, t->topic_id, p->partition_index) - l->parts.at];
		*p = unknown(p->partition_index, s->err);
		p->start_offset = s->start;
		p->leader_epoch = s->leader_epoch;
		p->lag = s->lag;
	}
	if (--x->wait->left > 0 || x->wait->steps.paused)
		return;
	x->wait->steps.call->abandon = NULL;
	api_finish(x->wait->steps.call);
}

static void
abandoned(struct api_call *c)
{
	struct wait *w = c->wait;

	for (int32_t i = 0; i < w->count; i++)
		if (w->one[i].looks)
			coord_share_look_stop(&w->one[i].look);
	c->abandon = NULL;
	api_finish(c);
}

static void
ask(struct api_call *c, const asked_t *q, struct one *x)
{
	group_t *o = x->told;
	int32_t n = 0;

	*o = (group_t){ .group_id = q->group_id, .error_message = RK_STR_NULL };
	enum rk_err err = !x->wait->enabled ? RK_UNSUPPORTED_VERSION
	    : !api_may(c, q->group_id) ? RK_GROUP_AUTHORIZATION_FAILED
	    : c->shared->groups == NULL ? RK_COORDINATOR_NOT_AVAILABLE
	    : x->wait->asks > ASKS_MAX ? RK_INVALID_REQUEST
	    : q->topics.len < 0 ? shape_all(c, q, o) : shape_named(c, q, o);
	if (err == RK_OK && !c->arena.over) {
		EACH_ROW(o, t, p)
			n++;
		x->look = (struct coord_share_look){ .group = o->group_id, .parts = coord_parts_make(n, &c->arena),
			.arena = &c->arena, .done = looked };
		EACH_ROW(o, t, p)
			coord_parts_add(&x->look.parts, t->topic_id, p->partition_index, 0);
		coord_parts_sort(&x->look.parts);
		x->wait->asks += x->look.parts.count;
		err = x->wait->asks > ASKS_MAX ? RK_INVALID_REQUEST : RK_OK;
		x->looks = n > 0 && err == RK_OK && coord_share_look(c->shared->core, &x->look);
		x->wait->left += x->looks;
	}
	if (err == RK_OK && c->arena.over)
		err = RK_UNKNOWN_SERVER_ERROR;
	if (err != RK_OK)
		*o = (group_t){ .group_id = q->group_id, .error_code = rk_err_wire(err),
			.error_message = err == RK_GROUP_AUTHORIZATION_FAILED ? RK_STR_NULL : rk_str_of(rk_err_text(err)) };
}

static enum api_fate
ask_some(struct api_steps *s)
{
	struct wait *w = rk_of(s, struct wait, steps);
	struct api_call *c = s->call;
	const struct kp_describe_share_group_offsets_req *q = c->req;
	struct kp_describe_share_group_offsets_res *res = c->res;

	for (int32_t before = w->asks; w->count < q->groups.len; w->count++) {
		if (w->asks - before >= TURN_ASKS || !api_steps_more(s))
			return api_steps_pause(s);
		w->one[w->count] = (struct one){ .wait = w, .told = &res->groups.at[res->groups.len++] };
		ask(c, &q->groups.at[w->count], &w->one[w->count]);
	}
	if (w->left == 0)
		return API_NOW;
	c->abandon = abandoned;
	return API_LATER;
}

enum api_fate
api_describe_share_group_offsets(struct api_call *c, const struct kp_describe_share_group_offsets_req *q,
    struct kp_describe_share_group_offsets_res *res)
{
	if (q->in_flight)
		return api_share_records(c, q, res);
	struct wait *w = rk_arena_get(&c->arena, 1, sizeof *w);
	struct one *one = rk_arena_get(&c->arena, (size_t)q->groups.len + 1, sizeof *one);
	res->groups.at = rk_arena_get(&c->arena, (size_t)q->groups.len + 1, sizeof *res->groups.at);
	if (c->arena.over)
		return API_CLOSE;
	*w = (struct wait){ .steps = { .call = c, .resume = ask_some, .cancel = abandoned }, .one = one,
		.enabled = api_share_groups(c) };
	c->wait = w;
	return ask_some(&w->steps);
}
