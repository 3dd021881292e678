/* dead_letters.c - writes a share group's undeliverable records to its dead-letter topic: by a local append, or by a
 * Produce request to the leader.
 *
 * The records have no producer ID, so a retry after a lost response may write them twice. */
#include "base/mem.h"
#include "protocol/gen/keys.h"
#include "protocol/gen/produce.h"
#include "src/node/senders/share.h"

enum { ACKS_ALL = -1, PRODUCE_TIMEOUT_MS = 10000, TIMEOUT_SLACK_MS = 2000 };
enum { PRODUCE_MIN_VERSION = 3, PRODUCE_MAX_VERSION = 12 }; /* the versions that have topic names */

struct dead_letter {
	struct node_item item;
	struct coord_share_post *post;
	int64_t deadline_ms; /* no retry starts after this; an attempt in flight may end later */
	bool finished;       /* err is the result to report */
	enum rk_err err;
	struct core_wait wait; /* for the replicas, after a local append */
	struct rk_timer wait_timer;
	struct kp_produce_req request;
	struct kp_produce_req_topic_data topic;
	struct kp_produce_req_topic_data_partition_data partition;
};

static struct dead_letter *
letter_of(struct node_item *item)
{
	return rk_of(item, struct dead_letter, item);
}

static void
stop_waiting(struct dead_letter *d)
{
	core_unwait(&d->wait);
	rk_timer_stop(&d->item.sender->node->timers, &d->wait_timer);
}

static void
free_letter(struct node_item *item)
{
	struct dead_letter *d = letter_of(item);

	d->post->carried = NULL;
	stop_waiting(d);
	if (item->batch != NULL) /* the request borrows the records */
		node_batch_cancel(item->batch);
	node_item_remove(item);
	rk_mem_put(d);
}

/* An attempt can end in the middle of the core's work, so route reports the final result later. */
static void
end_attempt(struct dead_letter *d, enum rk_err err)
{
	stop_waiting(d);
	d->err = err;
	d->finished = err == RK_OK || !rk_err_retriable(err) || rk_now(d->item.sender->node->env) >= d->deadline_ms;
	if (d->finished)
		node_item_schedule(&d->item);
	else
		node_item_retry(&d->item);
}

static void
on_replicated(struct core_wait *wait, enum rk_err err)
{
	end_attempt(rk_of(wait, struct dead_letter, wait), err);
}

static void
on_wait_timeout(struct rk_timer *t, int64_t now_ms)
{
	(void)now_ms;
	end_attempt(rk_of(t, struct dead_letter, wait_timer), RK_REQUEST_TIMED_OUT);
}

static void
append_locally(struct node *n, struct dead_letter *d, struct core_partition *to)
{
	struct rk_arena arena;

	rk_arena_init(&arena, NODE_BATCH_BYTES_MAX + (size_t)d->post->batch.len);
	struct rk_str copy = rk_arena_str(&arena, d->post->batch); /* an append modifies the batch */
	struct core_append a = { .at = (uint8_t *)(uintptr_t)copy.at, .len = copy.len, .acks = ACKS_ALL, .arena = &arena,
		.wall_ms = rk_wall(n->env), .err = RK_NO_MEMORY };
	if (copy.len > 0)
		core_append(to, &a);
	if (a.err != RK_OK || core_acked(to, &a)) {
		end_attempt(d, a.err);
	} else {
		d->wait.need = a.need;
		rk_timer_set(&n->timers, &d->wait_timer, d->deadline_ms);
		core_wait_acks(to, &d->wait);
	}
	rk_arena_free(&arena);
}

static void
route(struct node_item *item)
{
	struct dead_letter *d = letter_of(item);
	struct coord_share_post *post = d->post;
	struct node *n = item->sender->node;

	if (d->finished) {
		enum rk_err err = d->err;
		free_letter(item);
		post->done(post, err);
		return;
	}
	struct core_topic *t = core_topic_named(n->core, post->topic);
	if (t == NULL || t->partitions == 0) {
		if (post->make)
			node_auto_create_dead_letter(n, post->topic);
		else
			d->deadline_ms = INT64_MIN;
		end_attempt(d, RK_UNKNOWN_TOPIC_OR_PARTITION);
		return;
	}
	d->partition.index = post->spread % (int32_t)t->partitions;
	int32_t leader = node_share_leader(n, t, d->partition.index);
	if (leader >= 0 && leader != n->conf->node_id)
		node_item_enqueue(item, leader);
	else if (leader >= 0 && core_partition(t, d->partition.index) != NULL)
		append_locally(n, d, core_partition(t, d->partition.index));
	else
		end_attempt(d, RK_LEADER_NOT_AVAILABLE);
}

static void
build(struct node_batch *b)
{
	struct dead_letter *d = rk_of(b->items.next, struct dead_letter, item.link);

	d->partition = (struct kp_produce_req_topic_data_partition_data){ .index = d->partition.index,
		.records = { (uint8_t *)(uintptr_t)d->post->batch.at, d->post->batch.len, NULL } };
	d->topic = (struct kp_produce_req_topic_data){ .name = d->post->topic, .partition_data = { &d->partition, 1 } };
	d->request = (struct kp_produce_req){ .transactional_id = RK_STR_NULL, .acks = ACKS_ALL,
		.timeout_ms = PRODUCE_TIMEOUT_MS, .topic_data = { &d->topic, 1 } };
	b->request = (struct node_request){ KP_PRODUCE, PRODUCE_MIN_VERSION, PRODUCE_MAX_VERSION,
		PRODUCE_TIMEOUT_MS + TIMEOUT_SLACK_MS, &d->request };
}

static void
on_response(struct node_batch *b, const void *response)
{
	const struct kp_produce_res *res = response;

	if (res->responses.len == 1 && res->responses.at[0].partition_responses.len == 1)
		end_attempt(letter_of(node_batch_take(b)),
		    rk_err_of_wire(res->responses.at[0].partition_responses.at[0].error_code));
}

static void
on_failure(struct node_item *item, enum rk_err err)
{
	(void)err;
	end_attempt(letter_of(item), RK_NETWORK_EXCEPTION);
}

void
node_dead_letter_start(struct node_share *share, struct coord_share_post *post)
{
	struct dead_letter *d = post->carried = rk_new(struct dead_letter);

	*d = (struct dead_letter){ .post = post, .wait.wake = on_replicated,
		.deadline_ms = rk_now(share->dead_letters.node->env) + NODE_SHARE_DEADLINE_MS,
		.wait_timer = { .at_ms = INT64_MAX, .fire = on_wait_timeout } };
	rk_list_init(&d->wait.link);
	node_item_add(&share->dead_letters, &d->item);
	node_item_schedule(&d->item);
}

void
node_dead_letter_cancel(void *node, struct coord_share_post *post)
{
	struct dead_letter *d = post->carried;

	(void)node;
	rk_assert(d->post == post);
	free_letter(&d->item);
}

/* The share partitions limit how many dead letters are pending, so the connection needs no limit of its own. */
const struct node_sender_kind node_dead_letter_kind = {
	.purpose = "dead-letters", .batch_max = 1, .in_flight_max = INT32_MAX,
	.backoff_min_ms = NODE_SHARE_BACKOFF_MIN_MS, .backoff_max_ms = NODE_SHARE_BACKOFF_MAX_MS,
	.check_ms = NODE_SHARE_CHECK_MS, .abandon_at = NODE_BROKER_FENCED, .abandon_disconnects = true,
	.route = route, .build = build, .on_response = on_response, .on_failure = on_failure, .on_close = free_letter,
};
