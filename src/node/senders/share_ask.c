/* share_ask.c - an ask finds its share coordinator, and again when that moves.
 *
 *	behind others of its key -> due -> decided here -> committed, due again -> told
 *	                             ^  -> in a letter  -> sent -> answered     -> told
 *	                             +---- a pause <- nobody leads, it loads, it has moved, the wire broke
 *
 * This node's own coordinator is asked without a socket. Its answer comes in the middle of the core's things, so it is
 * only noted, and told at the end of the round. */
#include "base/mem.h"
#include "src/node/senders/senders.h"
#include "src/node/senders/share.h"

static uint64_t
hash(const struct coord_share_key *k)
{
	return rk_hash(k->group.at, (size_t)k->group.len, rk_hash(k->topic.id, sizeof k->topic.id, (uint32_t)k->partition));
}

/* The trip of that key which is in that letter; without one, the last in its order. */
struct node_trip *
node_trip_in(struct node_share *x, const struct node_letter *l, const struct coord_share_key *k)
{
	for (struct rk_node *n = rk_map_first(&x->trips, hash(k)); n != NULL; n = rk_map_next(n)) {
		struct node_trip *t = rk_of(n, struct node_trip, node);
		if ((l != NULL ? t->letter == l : t->ordered && t->behind == NULL) && t->key.partition == k->partition
		    && rk_uuid_eq(t->key.topic, k->topic) && rk_str_eq(t->key.group, k->group))
			return t;
	}
	return NULL;
}

static void
make_due(struct node_trip *t)
{
	rk_assert(t->before == NULL && rk_list_empty(&t->at));
	rk_list_add(&t->share->due, &t->at);
	node_share_wake(t->share);
}

static void
paused(struct rk_timer *timer, int64_t now_ms)
{
	(void)now_ms;
	make_due(rk_of(timer, struct node_trip, pause));
}

static void
committed(struct coord_share_job *j)
{
	make_due(rk_of(j, struct node_trip, job));
}

void
node_trip_begin(struct node_share *x, struct coord_share_ask *a)
{
	struct node_trip *t = rk_new(struct node_trip);

	*t = (struct node_trip){ .share = x, .ask = a, .key = a->key, .ordered = a->what != COORD_SHARE_SUM,
		.until_ms = rk_now(x->node->env) + NODE_SHARE_PATIENCE_MS, .pause = { .at_ms = INT64_MAX, .fire = paused },
		.job.done = committed };
	t->before = t->ordered ? node_trip_in(x, NULL, &a->key) : NULL;
	rk_arena_init(&t->arena, NODE_SHARE_ARENA);
	t->name = coord_share_name(&a->key, &t->arena);
	rk_assert(t->name.len > 0);
	t->key.group.at = t->name.at;
	a->carried = t;
	/* A summary is looked up by its key only in a letter. Until then, many for one key must not share a chain. */
	rk_map_add(&x->trips, &t->node, t->ordered ? hash(&t->key) : rk_hash(&t, sizeof t, 0));
	rk_list_add(&x->by_age, &t->age);
	rk_list_init(&t->at);
	if (t->before != NULL)
		t->before->behind = t;
	else
		make_due(t);
}

/* Nobody waits for it any more. */
static struct coord_share_ask *
disown(struct node_trip *t)
{
	struct coord_share_ask *a = t->ask;

	if (a != NULL)
		a->carried = NULL;
	t->ask = NULL;
	rk_list_del(&t->age);
	return a;
}

static void
end(struct node_trip *t)
{
	rk_assert(t->ask == NULL && !t->sent);
	if (t->job.waits)
		coord_share_job_fail(&t->job, RK_COORDINATOR_NOT_AVAILABLE);
	rk_timer_stop(&t->share->node->timers, &t->pause);
	rk_list_del(&t->at);
	rk_map_del(&t->share->trips, &t->node);
	if (t->before != NULL)
		t->before->behind = t->behind;
	if (t->behind != NULL)
		t->behind->before = t->before;
	if (t->behind != NULL && t->before == NULL)
		make_due(t->behind);
	rk_arena_free(&t->arena);
	rk_mem_put(t);
}

void
node_trip_forget(struct coord_share_ask *a)
{
	struct node_trip *t = a->carried;

	rk_assert(t->ask == a);
	(void)disown(t);
	if (!t->sent)
		end(t);
}

/* Another try may do better. A topic that this node knows and the coordinator does not is new there, or soon gone
 * here. */
static bool
passing(const struct node_trip *t, enum rk_err err)
{
	const struct core_topic *topic;

	switch (err) {
	case RK_NOT_COORDINATOR:
	case RK_COORDINATOR_NOT_AVAILABLE:
	case RK_COORDINATOR_LOAD_IN_PROGRESS:
	case RK_NETWORK_EXCEPTION:
	case RK_REQUEST_TIMED_OUT:
		return true;
	case RK_UNKNOWN_TOPIC_OR_PARTITION:
		topic = core_topic_of(t->share->node->core, t->key.topic);
		return topic != NULL && (uint32_t)t->key.partition < topic->partitions;
	default:
		return false;
	}
}

void
node_trip_heard(struct node_trip *t, enum rk_err err, struct rk_str message, const struct coord_share_state *got)
{
	struct node *n = t->share->node;

	rk_list_del(&t->at);
	t->letter = NULL;
	t->sent = t->decided = false;
	if (t->ask != NULL && passing(t, err)) {
		rk_timer_set(&n->timers, &t->pause, node_share_again(n, &t->pause_ms));
		return;
	}
	struct coord_share_ask *a = disown(t);
	if (a != NULL)
		a->done(a, err, message, got);
	end(t);
}

static void
set_off(struct node_trip *t)
{
	struct node *n = t->share->node;
	struct core_topic *topic = core_topic_named(n->core, rk_lit(COORD_SHARE_TOPIC));
	enum rk_err err = RK_COORDINATOR_NOT_AVAILABLE;
	struct coord_shard *s;
	int32_t id = -1;

	if (topic == NULL)
		node_wishes_make(n, rk_lit(COORD_SHARE_TOPIC), false);
	else if (topic->partitions > 0)
		id = node_share_leader(n, topic, coord_slot(t->name, (int32_t)topic->partitions));
	if (id >= 0 && id != n->conf->node_id) {
		rk_map_del(&t->share->trips, &t->node);
		rk_map_add(&t->share->trips, &t->node, hash(&t->key));
		node_letter_put(node_share_dest(t->share, id), t);
		return;
	}
	if (id < 0 || (err = coord_find(n->shared.shares, t->name, &s)) != RK_OK) {
		node_trip_heard(t, err, RK_STR_NULL, NULL);
		return;
	}
	t->decided = true;
	if (!coord_share_do(s, &t->job, t->ask->what, &t->key, &t->ask->state, &t->arena))
		make_due(t);
}

/* What falls due meanwhile waits for the next turn. */
void
node_trips_turn(struct node_share *x)
{
	struct rk_list now;

	rk_list_add(&x->due, &now); /* it takes the head's place in the ring */
	rk_list_del(&x->due);
	while (!rk_list_empty(&now)) {
		struct node_trip *t = rk_of(now.next, struct node_trip, at);
		rk_list_del(&t->at);
		if (t->decided)
			node_trip_heard(t, t->job.err, t->job.message, &t->job.got);
		else
			set_off(t);
	}
}

void
node_trips_expire(struct node_share *x, int64_t now_ms)
{
	while (!rk_list_empty(&x->by_age) && rk_of(x->by_age.next, struct node_trip, age)->until_ms <= now_ms) {
		struct node_trip *t = rk_of(x->by_age.next, struct node_trip, age);
		struct coord_share_ask *a = t->ask;
		bool there = core_topic_named(x->node->core, rk_lit(COORD_SHARE_TOPIC)) != NULL;
		rk_say_limited(&x->lost, now_ms, RK_WARN, "The share coordinator of %.*s has not answered for %d s: %s.",
		    (int)rk_min(t->name.len, 300), t->name.at, NODE_SHARE_PATIENCE_MS / 1000,
		    there ? "look at the leaders and in-sync replicas of " COORD_SHARE_TOPIC
			  : COORD_SHARE_TOPIC " cannot be made; are there as many brokers as "
					      "share.coordinator.state.topic.replication.factor says");
		node_trip_forget(a);
		a->done(a, RK_COORDINATOR_NOT_AVAILABLE, RK_STR_NULL, &(struct coord_share_state){ .start = -1, .complete = -1 });
	}
}

void
node_trips_free(struct node_share *x)
{
	while (!rk_list_empty(&x->by_age))
		node_trip_forget(rk_of(x->by_age.next, struct node_trip, age)->ask);
	rk_assert(x->trips.count == 0);
	rk_map_free(&x->trips);
}
