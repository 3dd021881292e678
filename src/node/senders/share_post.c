/* share_post.c - dead letters go to their topic: appended here, or produced to the broker that leads it.
 *
 * They have no producer id, so a try whose answer was lost may leave them there twice. */
#include "base/mem.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/node/client/client.h"
#include "src/node/senders/senders.h"
#include "src/node/senders/share.h"

enum { ALL = -1, BY_NAME_MIN = 3, BY_NAME_MAX = 12, TRY_MS = 10000, SLACK_MS = 2000 };

struct parcel {
	struct rk_list link;
	struct node_share *share;
	struct coord_share_post *post;
	int64_t until_ms;
	int32_t pause_ms;
	struct rk_timer timer; /* the next step */
	enum { SEND, WAIT, TELL } step;
	enum rk_err err;       /* TELL */
	struct core_wait wait; /* this node leads */
	struct node_ask ask;   /* another does */
	struct kp_produce_req req;
	struct kp_produce_req_topic_data topic;
	struct kp_produce_req_topic_data_partition_data part;
};

void
node_parcel_forget(struct coord_share_post *post)
{
	struct parcel *p = post->carried;

	rk_assert(p->post == post);
	post->carried = NULL;
	core_unwait(&p->wait);
	node_ask_forget(&p->ask);
	rk_timer_stop(&p->share->node->timers, &p->timer);
	rk_list_del(&p->link);
	rk_mem_put(p);
}

/* A try is over. It may be in the middle of things, so the timer goes on from here. */
static void
tried(struct parcel *p, enum rk_err err)
{
	struct node *n = p->share->node;
	bool again = err != RK_OK && rk_err_retriable(err) && rk_now(n->env) < p->until_ms;

	p->err = err;
	p->step = again ? SEND : TELL;
	rk_timer_set(&n->timers, &p->timer, again ? node_share_again(n, &p->pause_ms) : rk_now(n->env));
}

static void
acked(struct core_wait *w, enum rk_err err)
{
	tried(rk_of(w, struct parcel, wait), err);
}

static void
append(struct parcel *p, struct core_partition *to)
{
	struct node *n = p->share->node;
	struct rk_arena arena;

	rk_arena_init(&arena, NODE_SHARE_ARENA + (size_t)p->post->batch.len);
	struct rk_str copy = rk_arena_str(&arena, p->post->batch); /* an append writes into it */
	struct core_append a = { .at = (uint8_t *)(uintptr_t)copy.at, .len = copy.len, .acks = ALL, .arena = &arena,
		.wall_ms = rk_wall(n->env), .err = RK_NO_MEMORY };
	if (copy.len > 0)
		core_append(to, &a);
	if (a.err != RK_OK || core_acked(to, &a)) {
		tried(p, a.err);
	} else {
		p->wait.need = a.need;
		p->step = WAIT;
		rk_timer_set(&n->timers, &p->timer, p->until_ms);
		core_wait_acks(to, &p->wait);
	}
	rk_arena_free(&arena);
}

static void
answered(struct node_ask *a, enum rk_err err, const void *answer, int16_t version)
{
	const struct kp_produce_res *res = answer;

	(void)version;
	if (err == RK_OK && res->responses.len == 1 && res->responses.at[0].partition_responses.len == 1)
		err = rk_err_of_wire(res->responses.at[0].partition_responses.at[0].error_code);
	else
		err = RK_NETWORK_EXCEPTION;
	tried(rk_of(a, struct parcel, ask), err);
}

static void
produce(struct parcel *p, struct node_share_dest *d, int32_t partition)
{
	if (!node_txn_link(p->share->node, d->id, "dead-letters", &d->dead)) {
		tried(p, RK_NETWORK_EXCEPTION);
		return;
	}
	p->part = (struct kp_produce_req_topic_data_partition_data){ .index = partition,
	    .records = { (uint8_t *)(uintptr_t)p->post->batch.at, p->post->batch.len, NULL } };
	p->topic = (struct kp_produce_req_topic_data){ .name = p->post->topic, .partition_data = { &p->part, 1 } };
	p->req = (struct kp_produce_req){ .transactional_id = RK_STR_NULL, .acks = ALL, .timeout_ms = TRY_MS,
		.topic_data = { &p->topic, 1 } };
	node_link_ask(d->dead, &p->ask, KP_PRODUCE, BY_NAME_MIN, BY_NAME_MAX, &p->req, TRY_MS + SLACK_MS);
}

static void
send_off(struct parcel *p)
{
	struct node *n = p->share->node;
	struct core_topic *t = core_topic_named(n->core, p->post->topic);

	if (t == NULL || t->partitions == 0) {
		if (p->post->make)
			node_wishes_make(n, p->post->topic, true);
		else
			p->until_ms = INT64_MIN;
		tried(p, RK_UNKNOWN_TOPIC_OR_PARTITION);
		return;
	}
	int32_t partition = p->post->spread % (int32_t)t->partitions, id = node_share_leader(n, t, partition);
	if (id >= 0 && id != n->conf->node_id)
		produce(p, node_share_dest(p->share, id), partition);
	else if (id >= 0 && core_partition(t, partition) != NULL)
		append(p, core_partition(t, partition));
	else
		tried(p, RK_LEADER_NOT_AVAILABLE);
}

static void
step(struct rk_timer *t, int64_t now_ms)
{
	struct parcel *p = rk_of(t, struct parcel, timer);
	struct coord_share_post *post = p->post;
	enum rk_err err = p->step == WAIT ? RK_REQUEST_TIMED_OUT : p->err;

	(void)now_ms;
	if (p->share->node->stopping || p->share->node->failed)
		return;
	if (p->step == SEND) {
		send_off(p);
		return;
	}
	node_parcel_forget(post);
	post->done(post, err);
}

void
node_parcel_begin(struct node_share *x, struct coord_share_post *post)
{
	struct parcel *p = rk_new(struct parcel);
	int64_t now_ms = rk_now(x->node->env);

	*p = (struct parcel){ .share = x, .post = post, .until_ms = now_ms + NODE_SHARE_PATIENCE_MS, .step = SEND,
		.timer = { .at_ms = INT64_MAX, .fire = step }, .wait.wake = acked };
	rk_list_init(&p->wait.link);
	node_ask_init(&p->ask, answered);
	rk_list_add(&x->parcels, &p->link);
	post->carried = p;
	rk_timer_set(&x->node->timers, &p->timer, now_ms);
	node_share_wake(x);
}

void
node_parcels_free(struct node_share *x)
{
	while (!rk_list_empty(&x->parcels))
		node_parcel_forget(rk_of(x->parcels.next, struct parcel, link)->post);
}
