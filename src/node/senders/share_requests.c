/* share_requests.c - encodes the five share state requests and decodes their responses.
 *
 * The five APIs have the same shape but distinct generated types, so two macros hold what they have in common. */
#include "base/set.h"
#include "protocol/gen/delete_share_group_state.h"
#include "protocol/gen/initialize_share_group_state.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/read_share_group_state.h"
#include "protocol/gen/read_share_group_state_summary.h"
#include "protocol/gen/write_share_group_state.h"
#include "src/node/senders/share.h"

enum { TIMEOUT_SLACK_MS = 5000 };

struct result {
	bool present;
	enum rk_err err;
	struct rk_str message;
	struct coord_share_state state;
};

struct results {
	struct rk_arena *arena;
	struct rk_set keys; /* the partitions of the request; an entry's index is its place in `at` */
	struct result *at;
};

/* Where to store a partition's result. NULL: it was not requested, or the response has it twice. */
static struct result *
result_slot(struct results *all, const struct rk_uuid *topic, int32_t partition)
{
	const struct rk_set_entry *e = rk_set_find(&all->keys, rk_set_id(topic), partition);

	return e == NULL || all->at[e->index].present ? NULL : &all->at[e->index];
}

/* Defines encode_API. `fill` completes the partition entry p from the state s. Each partition has its own topic entry,
 * which Kafka accepts too. */
#define ENCODER(api, fill)                                                                                    \
	static const void *encode_##api(struct node_batch *b, struct rk_str group)                            \
	{                                                                                                     \
		struct kp_##api##_req *q = rk_arena_get(&b->arena, 1, sizeof *q);                             \
		struct kp_##api##_req_topics *t = rk_arena_get(&b->arena, (size_t)b->count, sizeof *t);       \
		struct kp_##api##_req_topics_partitions *p = rk_arena_get(&b->arena, (size_t)b->count, sizeof *p); \
		if (b->arena.over)                                                                            \
			return NULL;                                                                          \
		*q = (struct kp_##api##_req){ .group_id = group, .topics = { t, b->count } };                 \
		rk_list_each(&b->items, m) {                                                                  \
			const struct node_share_op *op = rk_of(m, struct node_share_op, item.link);           \
			const struct coord_share_state *s = &op->ask->state;                                  \
			*t++ = (struct kp_##api##_req_topics){ op->key.topic, { p, 1 } };                     \
			p->partition = op->key.partition;                                                     \
			fill;                                                                                 \
			p++;                                                                                  \
		}                                                                                             \
		return q;                                                                                     \
	}

/* Defines decode_API. `fill` completes the result r from the partition entry p. */
#define DECODER(api, fill)                                                                                    \
	static void decode_##api(const void *response, struct results *all)                                   \
	{                                                                                                     \
		const struct kp_##api##_res *res = response;                                                  \
		for (int32_t i = 0; i < res->results.len; i++)                                                \
			for (int32_t k = 0; k < res->results.at[i].partitions.len; k++) {                     \
				const struct kp_##api##_res_results_partitions *p = &res->results.at[i].partitions.at[k]; \
				struct result *r = result_slot(all, &res->results.at[i].topic_id, p->partition); \
				if (r == NULL)                                                                \
					continue;                                                             \
				*r = (struct result){ true, rk_err_of_wire(p->error_code), p->error_message,  \
					{ .start = -1, .complete = -1 } };                                    \
				fill;                                                                         \
			}                                                                                     \
	}

static void
encode_state(struct kp_write_share_group_state_req_topics_partitions *p, const struct coord_share_state *s,
    struct rk_arena *arena)
{
	p->state_epoch = s->state_epoch;
	p->leader_epoch = s->leader_epoch;
	p->start_offset = s->start;
	p->delivery_complete_count = s->complete;
	p->state_batches.at = rk_arena_get(arena, (size_t)s->count + 1, sizeof *p->state_batches.at);
	p->state_batches.len = p->state_batches.at == NULL ? 0 : s->count;
	for (int32_t i = 0; i < p->state_batches.len; i++)
		COORD_SHARE_BATCH(p->state_batches.at[i], s->runs[i]);
}

/* The response has no count of completed records, and its batches may be in any order. */
static void
decode_state(struct coord_share_state *s, const struct kp_read_share_group_state_res_results_partitions *p,
    struct rk_arena *arena)
{
	struct coord_share_run *in = rk_arena_get(arena, (size_t)p->state_batches.len + 1, sizeof *in);

	if (in == NULL)
		return;
	for (int32_t i = 0; i < p->state_batches.len; i++)
		in[i] = COORD_SHARE_RUN(p->state_batches.at[i]);
	struct coord_share_runs runs = coord_share_tidy(in, p->state_batches.len, p->start_offset, arena);
	*s = (struct coord_share_state){ .state_epoch = p->state_epoch, .leader_epoch = -1, .start = p->start_offset,
		.complete = -1, .count = runs.count, .runs = runs.at };
}

ENCODER(initialize_share_group_state, (p->state_epoch = s->state_epoch, p->start_offset = s->start))
ENCODER(read_share_group_state, p->leader_epoch = s->leader_epoch)
ENCODER(write_share_group_state, encode_state(p, s, &b->arena))
ENCODER(delete_share_group_state, (void)s)
ENCODER(read_share_group_state_summary, (void)s)

DECODER(initialize_share_group_state, (void)0)
DECODER(read_share_group_state, decode_state(&r->state, p, all->arena))
DECODER(write_share_group_state, (void)0)
DECODER(delete_share_group_state, (void)0)
DECODER(read_share_group_state_summary, r->state = ((struct coord_share_state){ .state_epoch = p->state_epoch,
    .leader_epoch = p->leader_epoch, .start = p->start_offset, .complete = p->delivery_complete_count }))

#define CODEC(key, api) { key, encode_##api, decode_##api }
static const struct {
	int16_t key;
	const void *(*encode)(struct node_batch *, struct rk_str group);
	void (*decode)(const void *response, struct results *);
} codecs[] = {
	[COORD_SHARE_INIT] = CODEC(KP_INITIALIZE_SHARE_GROUP_STATE, initialize_share_group_state),
	[COORD_SHARE_READ] = CODEC(KP_READ_SHARE_GROUP_STATE, read_share_group_state),
	[COORD_SHARE_WRITE] = CODEC(KP_WRITE_SHARE_GROUP_STATE, write_share_group_state),
	[COORD_SHARE_DELETE] = CODEC(KP_DELETE_SHARE_GROUP_STATE, delete_share_group_state),
	[COORD_SHARE_SUM] = CODEC(KP_READ_SHARE_GROUP_STATE_SUMMARY, read_share_group_state_summary),
};

/* An operation is never removed while it is in flight, so a batch keeps all its items until the response. */
static const struct node_item *
first_item(const struct node_batch *b)
{
	rk_assert(!rk_list_empty(&b->items));
	return rk_of(b->items.next, struct node_item, link);
}

void
node_share_build(struct node_batch *b)
{
	const struct node_item *first = first_item(b);
	int64_t timeout_ms = (int64_t)b->sender->node->conf->share_coordinator_write_timeout_ms + TIMEOUT_SLACK_MS;

	b->request = (struct node_request){ codecs[first->group_tag].key, 0, -1, timeout_ms,
		codecs[first->group_tag].encode(b, first->group_name) };
}

/* Several summaries of one partition share a result, because Kafka responds only once for them. */
void
node_share_on_response(struct node_batch *b, const void *response)
{
	struct results all = { .arena = &b->arena, .keys = rk_set_make(&b->arena, b->count) };
	uint32_t *place = rk_arena_get(&b->arena, (size_t)b->count, sizeof *place);
	int32_t count = 0;

	all.at = rk_arena_get(&b->arena, (size_t)b->count, sizeof *all.at);
	if (b->arena.over)
		return;
	rk_list_each(&b->items, m) {
		const struct node_share_op *op = rk_of(m, struct node_share_op, item.link);
		place[count++] = rk_set_add(&all.keys, rk_set_id(&op->key.topic), op->key.partition)->index;
	}
	rk_assert(count == b->count);
	codecs[first_item(b)->group_tag].decode(response, &all);
	for (int32_t i = 0; i < count && !b->arena.over; i++) {
		struct node_share_op *op = rk_of(node_batch_take(b), struct node_share_op, item);
		const struct result *r = &all.at[place[i]];
		if (r->present)
			node_share_op_result(op, r->err, r->message, &r->state);
		else
			node_share_op_result(op, RK_NETWORK_EXCEPTION, RK_STR_NULL, NULL);
	}
}
