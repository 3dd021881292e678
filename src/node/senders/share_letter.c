/* share_letter.c - asks for the share coordinator of another broker, as requests.
 *
 * A request is of one API and one group: a letter gathers such asks until it is its turn. Many letters are on one
 * connection at a time. A rookery broker decides them as they come, so that they share its syncs (serve.c); Apache
 * Kafka takes one after the other. */
#include "base/mem.h"
#include "protocol/gen/delete_share_group_state.h"
#include "protocol/gen/initialize_share_group_state.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/read_share_group_state.h"
#include "protocol/gen/read_share_group_state_summary.h"
#include "protocol/gen/write_share_group_state.h"
#include "src/node/client/client.h"
#include "src/node/senders/senders.h"
#include "src/node/senders/share.h"

enum { FLYING_MAX = 32, TRIPS_MAX = 256, SLACK_MS = 5000 };

struct node_letter {
	struct rk_node node; /* in unsent, while it takes more */
	struct rk_list link, trips;
	struct node_share *share;
	struct node_share_dest *to;
	enum coord_share_what what;
	struct rk_str group;
	int32_t count; /* of trips that were put in; some may have been taken back */
	bool takes;
	struct node_ask ask;
	struct rk_arena arena;
};

/* --- requests. Each partition has an entry of topics to itself, which Kafka takes as well. */
#define REQUEST(api, fill)                                                                                     \
	struct kp_##api##_req *q = rk_arena_get(&l->arena, 1, sizeof *q);                                      \
	struct kp_##api##_req_topics *topic = rk_arena_get(&l->arena, (size_t)l->count, sizeof *topic);        \
	struct kp_##api##_req_topics_partitions *p = rk_arena_get(&l->arena, (size_t)l->count, sizeof *p);     \
	if (p == NULL)                                                                                         \
		return NULL;                                                                                   \
	*q = (struct kp_##api##_req){ .group_id = l->group, .topics.at = topic };                              \
	rk_list_each(&l->trips, m) {                                                                           \
		const struct coord_share_ask *a = rk_of(m, struct node_trip, at)->ask;                         \
		topic[q->topics.len++] = (struct kp_##api##_req_topics){ a->key.topic, { p, 1 } };             \
		p->partition = a->key.partition;                                                               \
		fill;                                                                                          \
		p++;                                                                                           \
	}                                                                                                      \
	return l->arena.over ? NULL : q

static void
changes(struct kp_write_share_group_state_req_topics_partitions *p, const struct coord_share_state *s,
    struct rk_arena *a)
{
	p->state_epoch = s->state_epoch;
	p->leader_epoch = s->leader_epoch;
	p->start_offset = s->start;
	p->delivery_complete_count = s->complete;
	p->state_batches.at = rk_arena_get(a, (size_t)s->count + 1, sizeof *p->state_batches.at);
	p->state_batches.len = p->state_batches.at == NULL ? 0 : s->count;
	for (int32_t i = 0; i < p->state_batches.len; i++)
		COORD_SHARE_BATCH(p->state_batches.at[i], s->runs[i]);
}

static const void *
ask_init(struct node_letter *l)
{
	REQUEST(initialize_share_group_state, (p->state_epoch = a->state.state_epoch, p->start_offset = a->state.start));
}

static const void *
ask_read(struct node_letter *l)
{
	REQUEST(read_share_group_state, p->leader_epoch = a->state.leader_epoch);
}

static const void *
ask_write(struct node_letter *l)
{
	REQUEST(write_share_group_state, changes(p, &a->state, &l->arena));
}

static const void *
ask_delete(struct node_letter *l)
{
	REQUEST(delete_share_group_state, (void)0);
}

static const void *
ask_sum(struct node_letter *l)
{
	REQUEST(read_share_group_state_summary, p->leader_epoch = 0);
}

/* --- answers, in whatever order they come */
static void
tell(struct node_letter *l, struct rk_uuid topic, int32_t partition, int16_t code, struct rk_str message,
    const struct coord_share_state *got)
{
	struct coord_share_key key = { l->group, topic, partition };
	struct node_trip *t;

	while ((t = node_trip_in(l->share, l, &key)) != NULL) /* Kafka answers once what it was asked twice */
		node_trip_heard(t, l->arena.over ? RK_NETWORK_EXCEPTION : rk_err_of_wire(code), message, got);
}

#define ANSWER(api, take)                                                                                      \
	const struct kp_##api##_res *res = answer;                                                             \
	for (int32_t i = 0; i < res->results.len; i++)                                                         \
		for (int32_t k = 0; k < res->results.at[i].partitions.len; k++) {                              \
			const struct kp_##api##_res_results_partitions *p = &res->results.at[i].partitions.at[k]; \
			struct coord_share_state got = { .start = -1, .complete = -1 };                        \
			take;                                                                                  \
			tell(l, res->results.at[i].topic_id, p->partition, p->error_code, p->error_message, &got); \
		}

/* The answer has no count of finished records, and its batches are not trusted to be in order. */
static void
state(struct coord_share_state *s, const struct kp_read_share_group_state_res_results_partitions *p, struct rk_arena *a)
{
	struct coord_share_run *in = rk_arena_get(a, (size_t)p->state_batches.len + 1, sizeof *in);

	if (in == NULL)
		return;
	for (int32_t i = 0; i < p->state_batches.len; i++)
		in[i] = COORD_SHARE_RUN(p->state_batches.at[i]);
	struct coord_share_runs runs = coord_share_tidy(in, p->state_batches.len, p->start_offset, a);
	*s = (struct coord_share_state){ .state_epoch = p->state_epoch, .leader_epoch = -1, .start = p->start_offset,
		.complete = -1, .count = runs.count, .runs = runs.at };
}

static void
hear_init(struct node_letter *l, const void *answer)
{
	ANSWER(initialize_share_group_state, (void)0)
}

static void
hear_read(struct node_letter *l, const void *answer)
{
	ANSWER(read_share_group_state, state(&got, p, &l->arena))
}

static void
hear_write(struct node_letter *l, const void *answer)
{
	ANSWER(write_share_group_state, (void)0)
}

static void
hear_delete(struct node_letter *l, const void *answer)
{
	ANSWER(delete_share_group_state, (void)0)
}

static void
hear_sum(struct node_letter *l, const void *answer)
{
	ANSWER(read_share_group_state_summary, got = ((struct coord_share_state){ p->state_epoch, p->leader_epoch,
	    p->start_offset, p->delivery_complete_count, 0, NULL }))
}

static const struct {
	int16_t key;
	const void *(*request)(struct node_letter *);
	void (*hear)(struct node_letter *, const void *answer);
} ways[] = {
	[COORD_SHARE_INIT] = { KP_INITIALIZE_SHARE_GROUP_STATE, ask_init, hear_init },
	[COORD_SHARE_READ] = { KP_READ_SHARE_GROUP_STATE, ask_read, hear_read },
	[COORD_SHARE_WRITE] = { KP_WRITE_SHARE_GROUP_STATE, ask_write, hear_write },
	[COORD_SHARE_DELETE] = { KP_DELETE_SHARE_GROUP_STATE, ask_delete, hear_delete },
	[COORD_SHARE_SUM] = { KP_READ_SHARE_GROUP_STATE_SUMMARY, ask_sum, hear_sum },
};

/* --- letters */
static void
seal(struct node_letter *l)
{
	if (l->takes)
		rk_map_del(&l->share->unsent, &l->node);
	l->takes = false;
}

/* What has not been told by now is tried again. */
static void
end(struct node_letter *l)
{
	seal(l);
	while (!rk_list_empty(&l->trips))
		node_trip_heard(rk_of(l->trips.next, struct node_trip, at), RK_NETWORK_EXCEPTION, RK_STR_NULL, NULL);
	node_ask_forget(&l->ask);
	rk_list_del(&l->link);
	rk_arena_free(&l->arena);
	rk_mem_put(l);
}

static void
answered(struct node_ask *a, enum rk_err err, const void *answer, int16_t version)
{
	struct node_letter *l = rk_of(a, struct node_letter, ask);
	const struct node *n = l->share->node;

	(void)version;
	rk_assert(l->to->flying > 0);
	l->to->flying--;
	if (err == RK_OK && !n->stopping && !n->failed)
		ways[l->what].hear(l, answer);
	if (!rk_list_empty(&l->to->unsent))
		node_share_wake(l->share);
	end(l);
}

void
node_letter_put(struct node_share_dest *d, struct node_trip *t)
{
	uint64_t hash = rk_hash(t->key.group.at, (size_t)t->key.group.len, (uint64_t)d->id << 8 | t->ask->what);
	struct node_letter *l = NULL;

	for (struct rk_node *n = rk_map_first(&t->share->unsent, hash); n != NULL && l == NULL; n = rk_map_next(n)) {
		l = rk_of(n, struct node_letter, node);
		if (l->to != d || l->what != t->ask->what || !rk_str_eq(l->group, t->key.group))
			l = NULL;
	}
	if (l == NULL) {
		l = rk_mem_get(sizeof *l + (size_t)t->key.group.len);
		*l = (struct node_letter){ .share = t->share, .to = d, .what = t->ask->what, .takes = true,
			.group = { (char *)(l + 1), t->key.group.len } };
		memcpy(l + 1, t->key.group.at, (size_t)t->key.group.len);
		rk_list_init(&l->trips);
		node_ask_init(&l->ask, answered);
		rk_arena_init(&l->arena, NODE_SHARE_ARENA);
		rk_list_add(&d->unsent, &l->link);
		rk_map_add(&t->share->unsent, &l->node, hash);
	}
	t->letter = l;
	rk_list_add(&l->trips, &t->at);
	if (++l->count == TRIPS_MAX)
		seal(l);
}

void
node_letters_send(struct node_share *x, struct node_share_dest *d)
{
	while (!rk_list_empty(&d->unsent) && d->flying < FLYING_MAX) {
		struct node_letter *l = rk_of(d->unsent.next, struct node_letter, link);
		const void *q = rk_list_empty(&l->trips) ? NULL : ways[l->what].request(l);
		if (q == NULL || !node_txn_link(x->node, d->id, "share-state", &d->state)) {
			end(l);
			continue;
		}
		seal(l);
		rk_list_each(&l->trips, m)
			rk_of(m, struct node_trip, at)->sent = true;
		rk_list_del(&l->link);
		rk_list_add(&d->sent, &l->link);
		d->flying++;
		node_link_ask(d->state, &l->ask, ways[l->what].key, 0, -1, q,
		    (int64_t)x->node->conf->share_coordinator_write_timeout_ms + SLACK_MS);
	}
}

void
node_letters_free(struct node_share_dest *d)
{
	while (!rk_list_empty(&d->unsent))
		end(rk_of(d->unsent.next, struct node_letter, link));
	while (!rk_list_empty(&d->sent))
		end(rk_of(d->sent.next, struct node_letter, link));
	d->flying = 0;
}
