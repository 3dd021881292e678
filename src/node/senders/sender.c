/* sender.c - the inter-broker sender.
 *
 * A destination is one lane to one broker. It has a connection, the batches in flight on it, and one queue for each
 * group of items. Queues take turns, and exist only while they have items. A batch is formed at the moment when it can
 * be sent, so it includes everything that arrived while the previous request was in flight. */
#include "src/node/senders/sender.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "base/set.h"
#include "src/node/inside.h"
#include "src/node/senders/senders.h"

/* Forming a batch skips at most this many items with duplicate keys, so that it does not scan a long queue. */
enum { SKIPS_MAX = 2000 };

struct node_destination {
	struct rk_list link; /* in sender->destinations */
	struct node_sender *sender;
	int32_t broker;
	uint8_t lane;
	bool local;
	struct node_link *connection; /* NULL: none yet */
	struct rk_list queues, batches;
	int32_t in_flight;
};

struct node_queue {
	struct rk_node node; /* in sender->queues */
	struct rk_list link; /* in destination->queues */
	struct node_destination *destination;
	struct rk_list items; /* never empty; all have the same group */
};

static bool
running(const struct node_sender *s)
{
	return !s->node->stopping && !s->node->failed;
}

static struct node_item *
first_item(const struct rk_list *items)
{
	return rk_list_empty(items) ? NULL : rk_of(items->next, struct node_item, link);
}

static void
flush_at(struct node_sender *s, int64_t at_ms)
{
	if (at_ms < s->flush_timer.at_ms)
		rk_timer_set(&s->node->timers, &s->flush_timer, at_ms);
}

static void
flush_soon(struct node_sender *s)
{
	s->flush_due = true;
	flush_at(s, rk_now(s->node->env));
}

/* --- Destinations and queues */

static struct node_destination *
find_destination(const struct node_sender *s, int32_t broker, uint8_t lane)
{
	rk_list_each(&s->destinations, m) {
		struct node_destination *d = rk_of(m, struct node_destination, link);
		if (d->broker == broker && d->lane == lane)
			return d;
	}
	return NULL;
}

static struct node_destination *
get_destination(struct node_sender *s, int32_t broker, uint8_t lane)
{
	struct node_destination *d = find_destination(s, broker, lane);

	if (d != NULL)
		return d;
	d = rk_new(struct node_destination);
	*d = (struct node_destination){ .sender = s, .broker = broker, .lane = lane,
		.local = broker == s->node->conf->node_id && s->kind->send_local != NULL };
	rk_list_init(&d->queues);
	rk_list_init(&d->batches);
	rk_list_add(&s->destinations, &d->link);
	return d;
}

static struct node_queue *
get_queue(struct node_destination *d, const struct node_item *item)
{
	uint64_t seed = (uint64_t)d->broker << 32 | (uint64_t)d->lane << 16 | (uint16_t)item->group_tag;
	uint64_t hash = item->group_name.len > 0 ? rk_hash(item->group_name.at, (size_t)item->group_name.len, seed)
	    : rk_hash(&seed, sizeof seed, 0);
	struct node_queue *q;

	for (struct rk_node *m = rk_map_first(&d->sender->queues, hash); m != NULL; m = rk_map_next(m)) {
		q = rk_of(m, struct node_queue, node);
		const struct node_item *head = first_item(&q->items);
		if (q->destination == d && head->group_tag == item->group_tag && rk_str_eq(head->group_name, item->group_name))
			return q;
	}
	q = rk_new(struct node_queue);
	q->destination = d;
	rk_list_init(&q->items);
	rk_list_add(&d->queues, &q->link);
	rk_map_add(&d->sender->queues, &q->node, hash);
	return q;
}

/* --- Items */

/* Takes the item out of its list, and frees a queue that becomes empty. */
static struct node_item *
hold(struct node_item *item)
{
	struct node_queue *q = item->queue;

	rk_assert((q != NULL) == (item->state == NODE_ITEM_QUEUED));
	rk_assert((item->batch != NULL) == (item->state == NODE_ITEM_IN_FLIGHT));
	rk_list_del(&item->link);
	item->state = NODE_ITEM_HELD;
	item->queue = NULL;
	item->batch = NULL;
	if (q != NULL && rk_list_empty(&q->items)) {
		rk_map_del(&item->sender->queues, &q->node);
		rk_list_del(&q->link);
		rk_mem_put(q);
	}
	return item;
}

static void
move(struct node_item *item, enum node_item_state state, struct rk_list *list)
{
	rk_assert(item->state == NODE_ITEM_HELD);
	item->state = state;
	rk_list_add(list, &item->link);
}

void
node_item_add(struct node_sender *s, struct node_item *item)
{
	int64_t now_ms = rk_now(s->node->env);

	rk_assert(item->state == NODE_ITEM_UNUSED && s->kind != NULL);
	item->state = NODE_ITEM_HELD;
	item->sender = s;
	item->retries = 0;
	item->deadline_ms = s->kind->deadline_ms > 0 ? now_ms + s->kind->deadline_ms : INT64_MAX;
	rk_list_init(&item->link);
	rk_list_add(&s->by_age, &item->by_age);
	if (s->kind->check_ms > 0 && s->check_timer.at_ms == INT64_MAX)
		rk_timer_set(&s->node->timers, &s->check_timer, now_ms + s->kind->check_ms);
}

void
node_item_schedule(struct node_item *item)
{
	move(item, NODE_ITEM_READY, &item->sender->ready);
	flush_soon(item->sender);
}

void
node_item_retry(struct node_item *item)
{
	struct node_sender *s = item->sender;

	item->retry_ms = rk_now(s->node->env) + rk_min(s->kind->backoff_min_ms << item->retries, s->kind->backoff_max_ms);
	move(item, NODE_ITEM_BACKOFF, &s->backoff[item->retries]);
	item->retries = (uint8_t)rk_min(item->retries + 1, NODE_BACKOFF_STEPS - 1);
	flush_at(s, item->retry_ms);
}

void
node_item_enqueue(struct node_item *item, int32_t broker)
{
	struct node_sender *s = item->sender;

	rk_assert(broker >= 0);
	item->queue = get_queue(get_destination(s, broker, item->lane), item);
	move(item, NODE_ITEM_QUEUED, &item->queue->items);
	if (!s->flushing)
		flush_soon(s);
}

void
node_item_remove(struct node_item *item)
{
	if (item->state == NODE_ITEM_UNUSED)
		return;
	rk_list_del(&hold(item)->by_age);
	item->state = NODE_ITEM_UNUSED;
}

/* --- Batches */

struct node_item *
node_batch_take(struct node_batch *b)
{
	return rk_list_empty(&b->items) ? NULL : hold(first_item(&b->items));
}

static void
free_batch(struct node_batch *b)
{
	rk_assert(rk_list_empty(&b->items) && b->destination->in_flight > 0);
	b->destination->in_flight--;
	b->sender->batches--;
	rk_list_del(&b->link);
	rk_arena_free(&b->arena);
	rk_mem_put(b);
}

void
node_batch_complete(struct node_batch *b, enum rk_err err, const void *response)
{
	node_ask_forget(&b->ask);
	if (err == RK_OK)
		b->sender->kind->on_response(b, response);
	for (struct node_item *item; (item = node_batch_take(b)) != NULL;)
		b->sender->kind->on_failure(item, err == RK_OK ? RK_NETWORK_EXCEPTION : err);
	free_batch(b);
}

void
node_batch_cancel(struct node_batch *b)
{
	if (b->destination->local)
		b->sender->kind->cancel_local(b);
	if (!rk_list_empty(&b->destination->queues))
		flush_soon(b->sender);
	node_ask_forget(&b->ask);
	while (node_batch_take(b) != NULL)
		continue;
	free_batch(b);
}

static node_answered on_answer;

/* Forms a batch from the destination's first queue, which then goes to the back. */
static struct node_batch *
form_batch(struct node_destination *d)
{
	const struct node_sender_kind *kind = d->sender->kind;
	struct node_queue *q = rk_of(d->queues.next, struct node_queue, link);
	struct node_batch *b = rk_new(struct node_batch);
	int32_t skips = 0;

	*b = (struct node_batch){ .sender = d->sender, .destination = d };
	rk_list_init(&b->items);
	rk_arena_init(&b->arena, NODE_BATCH_BYTES_MAX);
	node_ask_init(&b->ask, on_answer);
	rk_list_add(&d->batches, &b->link);
	d->in_flight++;
	d->sender->batches++;
	rk_list_del(&q->link);
	rk_list_add(&d->queues, &q->link);

	struct rk_set keys = rk_set_make(&b->arena, 0);
	struct node_item *next = first_item(&q->items);
	while (next != NULL && b->count < kind->batch_max && !rk_limit_reached(SENDER_BATCH_ITEMS, b->count)
	    && skips < SKIPS_MAX) {
		struct node_item *item = next;
		next = item->link.next == &q->items ? NULL : rk_of(item->link.next, struct node_item, link);
		if (kind->unique_key != NULL && rk_set_seen(&keys, kind->unique_key(item), 0)) {
			skips++;
			continue;
		}
		move(hold(item), NODE_ITEM_IN_FLIGHT, &b->items); /* frees q with its last item */
		item->batch = b;
		b->count++;
	}
	rk_assert(b->count > 0);
	return b;
}

static void
fail_queued(struct node_destination *d)
{
	while (!rk_list_empty(&d->queues)) {
		struct node_queue *q = rk_of(d->queues.next, struct node_queue, link);
		d->sender->kind->on_failure(hold(first_item(&q->items)), RK_NETWORK_EXCEPTION);
	}
}

static void
send_queued(struct node_destination *d)
{
	const struct node_sender *s = d->sender;
	const char *purpose = d->lane > 0 && s->kind->second_purpose != NULL ? s->kind->second_purpose : s->kind->purpose;

	while (!rk_list_empty(&d->queues) && (d->local || d->in_flight < s->kind->in_flight_max)) {
		if (!d->local && !node_local_connect(s->node, d->broker, purpose, &d->connection)) {
			fail_queued(d);
			return;
		}
		struct node_batch *b = form_batch(d);
		const struct node_request *r = &b->request;
		s->kind->build(b);
		if (b->arena.over)
			node_batch_complete(b, RK_NO_MEMORY, NULL);
		else if (d->local)
			s->kind->send_local(b);
		else
			node_link_ask(d->connection, &b->ask, r->key, r->min_version, r->max_version, r->body, r->timeout_ms);
	}
}

/* The destination has room for another request. */
static void
resume(struct node_destination *d)
{
	if (!d->sender->kind->flushed_by_user)
		send_queued(d);
	else if (!rk_list_empty(&d->queues))
		flush_soon(d->sender);
}

static void
on_answer(struct node_ask *ask, enum rk_err err, const void *response, int16_t version)
{
	struct node_batch *b = rk_of(ask, struct node_batch, ask);
	struct node_destination *d = b->destination;

	(void)version;
	if (!running(b->sender))
		return; /* node_sender_close frees the batch */
	node_batch_complete(b, err, response);
	resume(d);
}

/* --- Flushing */

static void
end_backoffs(struct node_sender *s, int64_t now_ms)
{
	for (int i = 0; i < NODE_BACKOFF_STEPS; i++) {
		struct node_item *item;
		while ((item = first_item(&s->backoff[i])) != NULL && item->retry_ms <= now_ms)
			move(hold(item), NODE_ITEM_READY, &s->ready);
		if (item != NULL)
			flush_at(s, item->retry_ms);
	}
}

/* Puts the items back, ahead of those that have been scheduled since. */
static void
postpone(struct node_sender *s, struct rk_list *items)
{
	struct rk_list *first = items->next, *last = items->prev;

	last->next = s->ready.next;
	last->next->prev = last;
	first->prev = &s->ready;
	s->ready.next = first;
	flush_at(s, rk_now(s->node->env) + 1);
}

void
node_sender_flush(struct node_sender *s)
{
	struct rk_list due;

	rk_assert(!s->flushing);
	if (!s->flush_due || !running(s))
		return;
	s->flush_due = false;
	s->flushing = true;
	rk_timer_stop(&s->node->timers, &s->flush_timer);
	end_backoffs(s, rk_now(s->node->env));
	/* `due` takes over the list, so items that the callbacks schedule wait for the next flush. */
	rk_list_add(&s->ready, &due);
	rk_list_del(&s->ready);
	for (int i = 0; !rk_list_empty(&due) && !rk_limit_reached(SENDER_ROUTES, i); i++)
		s->kind->route(hold(first_item(&due)));
	if (!rk_list_empty(&due))
		postpone(s, &due);
	s->flushing = false;
	rk_list_each(&s->destinations, m)
		send_queued(rk_of(m, struct node_destination, link));
}

static void
on_flush_timer(struct rk_timer *t, int64_t now_ms)
{
	struct node_sender *s = rk_of(t, struct node_sender, flush_timer);

	(void)now_ms;
	s->flush_due = true;
	if (!s->kind->flushed_by_user)
		node_sender_flush(s);
}

/* --- The periodic check */

/* A fenced broker may never respond, and other brokers have its partitions by now. */
static void
abandon(struct node_destination *d)
{
	const struct node_sender_kind *kind = d->sender->kind;
	bool waited = d->in_flight > 0;

	while (!rk_list_empty(&d->batches))
		node_batch_complete(rk_of(d->batches.next, struct node_batch, link), RK_NETWORK_EXCEPTION, NULL);
	if (kind->abandon_disconnects) {
		node_link_free(d->connection);
		d->connection = NULL;
	}
	if (waited && kind->abandon_fails_queue)
		fail_queued(d);
	resume(d);
}

static void
on_check_timer(struct rk_timer *t, int64_t now_ms)
{
	struct node_sender *s = rk_of(t, struct node_sender, check_timer);

	if (!running(s))
		return;
	rk_list_each(&s->destinations, m) {
		struct node_destination *d = rk_of(m, struct node_destination, link);
		if (!d->local && s->kind->abandon_at != NODE_BROKER_ACTIVE
		    && node_broker_liveness(s->node, d->broker) >= s->kind->abandon_at)
			abandon(d);
	}
	while (!rk_list_empty(&s->by_age)) {
		struct node_item *item = rk_of(s->by_age.next, struct node_item, by_age);
		if (item->deadline_ms > now_ms)
			break;
		rk_list_del(&item->by_age);
		rk_list_add(&s->overdue, &item->by_age);
		s->kind->on_deadline(item);
	}
	if (s->batches > 0 || !rk_list_empty(&s->by_age) || !rk_list_empty(&s->overdue))
		rk_timer_set(&s->node->timers, t, now_ms + s->kind->check_ms);
}

/* --- Lifecycle */

bool
node_sender_busy(const struct node_sender *s, int32_t broker)
{
	const struct node_destination *d = find_destination(s, broker, 0);

	return d != NULL && d->in_flight > 0;
}

void
node_sender_open(struct node_sender *s, struct node *n, const struct node_sender_kind *kind)
{
	rk_assert(kind->batch_max > 0 && kind->in_flight_max > 0);
	rk_assert(kind->check_ms > 0 || (kind->deadline_ms == 0 && kind->abandon_at == NODE_BROKER_ACTIVE));
	*s = (struct node_sender){ .node = n, .kind = kind,
		.flush_timer = { .at_ms = INT64_MAX, .fire = on_flush_timer },
		.check_timer = { .at_ms = INT64_MAX, .fire = on_check_timer } };
	rk_list_init(&s->by_age);
	rk_list_init(&s->overdue);
	rk_list_init(&s->ready);
	rk_list_init(&s->destinations);
	for (int i = 0; i < NODE_BACKOFF_STEPS; i++)
		rk_list_init(&s->backoff[i]);
}

void
node_sender_close(struct node_sender *s)
{
	rk_list_each(&s->destinations, m) {
		struct node_destination *d = rk_of(m, struct node_destination, link);
		while (!rk_list_empty(&d->batches))
			node_batch_cancel(rk_of(d->batches.next, struct node_batch, link));
	}
	while (!rk_list_empty(&s->overdue))
		s->kind->on_close(rk_of(s->overdue.next, struct node_item, by_age));
	while (!rk_list_empty(&s->by_age))
		s->kind->on_close(rk_of(s->by_age.next, struct node_item, by_age));
	rk_assert(s->batches == 0 && s->queues.count == 0 && rk_list_empty(&s->ready));
	rk_list_each_safe(&s->destinations, m, next) {
		struct node_destination *d = rk_of(m, struct node_destination, link);
		node_link_free(d->connection);
		rk_mem_put(d);
	}
	rk_map_free(&s->queues);
	rk_timer_stop(&s->node->timers, &s->flush_timer);
	rk_timer_stop(&s->node->timers, &s->check_timer);
	s->kind = NULL;
}
