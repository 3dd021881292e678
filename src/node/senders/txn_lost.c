/* txn_lost.c - ends transactions whose markers were lost (doc/internals/broker.md#lost-markers).
 *
 * A leader watches the partitions that may have lost a marker, and those for which a mirror has requested
 * one. A log has no transactional IDs, so one round asks every partition of __transaction_state. Time decides only
 * when to ask. Nothing is retried: a later round asks again. */
#include "base/mem.h"
#include "base/logging/rare.h"
#include "protocol/gen/check_transactions.h"
#include "protocol/gen/keys.h"
#include "src/core/observers.h"
#include "src/core/partition/cold.h"
#include "src/core/partition/mark.h"
#include "src/core/replication/epoch_jump.h"
#include "src/node/senders/txn.h"

enum { ROUND_TRANSACTIONS = 1000, TIMEOUT_MS = 5000, REPORT_MS = 60000 };
enum { PAUSE_MIN_MS = 1000, PAUSE_MAX_MS = 300000, PAUSE_FRACTION = 4 }; /* of the time since the election */
#define STATE_TOPIC rk_lit("__transaction_state")

struct watch {
	struct rk_node node;
	struct rk_list link; /* while it is due */
	struct rk_timer timer;
	struct node_lost_markers *all;
	struct core_partition *at;
	int64_t since_ms;
	int64_t closed_end; /* a log end at which no transaction was open, so that a cold log can stay cold; or -1 */
	int64_t requested;  /* the producer that a mirror has named; or -1 */
	uint32_t passed;    /* open transactions that earlier, full rounds have asked about */
};

struct suspect {
	struct rk_uuid topic_id;
	int32_t leader_epoch;
	int64_t first, last; /* the offsets of its records; -1: it is open only in a mirror */
	int32_t unknown_to;  /* how many coordinators */
};

struct node_lost_markers {
	struct node_sender sender;
	struct rk_map watches;
	struct rk_list due;
	struct rk_timer timer; /* begins a round */
	bool unsupported;      /* a coordinator of the last round lacks the API */
	int64_t report_ms;     /* when to warn if every round fails until then; 0: the last one succeeded */
	int64_t forgotten_ms;  /* when a forgotten outcome may be reported again */
	/* The current round. */
	bool failed;
	struct rk_arena arena;
	struct kp_check_transactions_req_transactions *asked;
	struct suspect *suspect;
	int32_t count, coordinators, waiting, without_api;
};

struct query {
	struct node_item item;
	int32_t state_partition;
};

struct local_check {
	struct coord_txn_asker asker;
	struct rk_timer timer; /* the timeout, or the response */
	bool waiting;
	struct node_batch *batch;
	struct kp_check_transactions_res response;
};

/* NULL: this broker cannot append to it now, or it has no log. */
static const struct st_producers *
producers_of(struct core_partition *p)
{
	struct st_log *log;

	if (core_check_leader(p, -1) != RK_OK || core_read_only(p) || core_jump_prepare(p) != RK_OK
	    || core_open(p, &log) != RK_OK || log == NULL)
		return NULL;
	return st_log_producers(log);
}

static struct suspect
suspect_of(const struct core_partition *p, const struct st_producer *s)
{
	bool is_open = s != NULL && s->txn_first >= 0;

	return (struct suspect){ .topic_id = p->topic->id, .leader_epoch = p->leader_epoch,
		.first = is_open ? s->txn_first : -1, .last = is_open && s->count > 0 ? s->batch[s->count - 1].last_offset : -1 };
}

static void
report_forgotten(struct node_lost_markers *all, const struct core_partition *p, int64_t producer_id, int64_t first)
{
	const char *topic = p->topic->name.at;
	int64_t now_ms = rk_now(all->sender.node->env);

	if (now_ms < all->forgotten_ms)
		return;
	all->forgotten_ms = now_ms + REPORT_MS;
	rk_say(RK_WARN, "%s-%d: the transaction of producer %" PRId64 " has lost its marker, and no coordinator knows whether "
	    "it was committed. It blocks read_committed consumers, that producer and any uploads to remote storage. To give "
	    "up its records, run rookery transactions abort --topic=%s --partition %d --start-offset %" PRId64 ". rookery "
	    "doctor lists any others.", topic, p->index, producer_id, topic, p->index, first);
}

/* The verdict holds only for the records that were in the log before the request. A mirror's producer may be another
 * cluster's, so a commit here proves nothing about it. */
static void
end_transaction(struct node_lost_markers *all, int32_t i, enum coord_txn_verdict verdict)
{
	bool committed = verdict == COORD_TXN_COMMITTED;
	const struct suspect *then = &all->suspect[i];
	int64_t producer_id = all->asked[i].producer_id;
	struct core_topic *topic = core_topic_of(all->sender.node->core, then->topic_id);
	struct core_partition *p = core_partition(topic, all->asked[i].partition);
	const struct st_producers *producers = p == NULL || p->leader_epoch != then->leader_epoch ? NULL : producers_of(p);

	if (producers == NULL)
		return;
	struct suspect now = suspect_of(p, st_producers_get(producers, producer_id));
	if (now.first != then->first || now.last != then->last)
		return;
	if (now.first >= 0 && !committed && verdict != COORD_TXN_ABORTED) {
		report_forgotten(all, p, producer_id, now.first);
		return;
	}
	if (!core_admit_producer(p, producer_id, false)
	    || core_replace_marker(p, producer_id, committed && now.first >= 0) != RK_OK)
		return;
	if (now.first < 0)
		RK_RARE("mirror: the source appends a requested marker");
	else if (committed)
		RK_RARE("txn: a leader replaces a lost commit marker");
	else
		RK_RARE("txn: a leader replaces a lost abort marker");
}

/* --- Requests */

static void
schedule_round(struct node_lost_markers *all)
{
	struct node *n = all->sender.node;

	if (all->waiting == 0 && !rk_list_empty(&all->due))
		rk_timer_set(core_timers(n->core), &all->timer, rk_now(n->env));
}

static void
note_failure(struct node_lost_markers *all, int32_t state_partition, enum rk_err err)
{
	int64_t now_ms = rk_now(all->sender.node->env);

	all->failed = true;
	if (now_ms < all->report_ms)
		return;
	if (all->report_ms != 0)
		rk_say(RK_WARN, "Cannot ask the leader of __transaction_state-%d about open transactions (%s), so some may stay "
		    "open. Check that broker, its advertised address, and this broker's login and ClusterAction permission.",
		    state_partition, rk_err_name(err));
	all->report_ms = now_ms + REPORT_MS;
}

static void
end_query(struct node_item *item)
{
	struct node_lost_markers *all = rk_of(item->sender, struct node_lost_markers, sender);

	rk_assert(all->waiting > 0);
	node_item_remove(item);
	rk_mem_put(rk_of(item, struct query, item));
	if (--all->waiting == 0)
		all->unsupported = all->without_api > 0;
	schedule_round(all);
}

static void
build(struct node_batch *b)
{
	const struct node_lost_markers *all = rk_of(b->sender, struct node_lost_markers, sender);
	struct kp_check_transactions_req *q = rk_arena_get(&b->arena, 1, sizeof *q);

	if (q == NULL)
		return;
	*q = (struct kp_check_transactions_req){ .transactions = { all->asked, all->count },
		.state_partition = rk_of(b->items.next, struct query, item.link)->state_partition };
	b->request = (struct node_request){ KP_CHECK_TRANSACTIONS, 0, 0, TIMEOUT_MS, q };
}

static void
on_response(struct node_batch *b, const void *response)
{
	struct node_lost_markers *all = rk_of(b->sender, struct node_lost_markers, sender);
	const struct kp_check_transactions_res *res = response;

	if (res->error_code != 0)
		note_failure(all, rk_of(b->items.next, struct query, item.link)->state_partition, rk_err_of_wire(res->error_code));
	for (int32_t i = 0; res->error_code == 0 && res->verdicts.len == all->count && i < all->count; i++) {
		int8_t verdict = res->verdicts.at[i];
		if (verdict == COORD_TXN_COMMITTED || verdict == COORD_TXN_ABORTED || verdict == COORD_TXN_FORGOTTEN
		    || (verdict == COORD_TXN_UNKNOWN && ++all->suspect[i].unknown_to == all->coordinators))
			end_transaction(all, i, (enum coord_txn_verdict)verdict);
	}
	end_query(node_batch_take(b));
}

static void
on_failure(struct node_item *item, enum rk_err err)
{
	struct node_lost_markers *all = rk_of(item->sender, struct node_lost_markers, sender);

	if (err == RK_UNSUPPORTED_VERSION)
		all->without_api++;
	else
		note_failure(all, rk_of(item, struct query, item)->state_partition, err);
	for (int32_t i = 0; err == RK_UNSUPPORTED_VERSION && i < all->count; i++)
		if (all->asked[i].ended && ++all->suspect[i].unknown_to == all->coordinators)
			end_transaction(all, i, COORD_TXN_UNKNOWN); /* only reports it */
	end_query(item);
}

static void
cancel_local(struct node_batch *b)
{
	struct local_check *c = b->local;

	rk_timer_stop(core_timers(b->sender->node->core), &c->timer);
	if (c->waiting)
		coord_txn_forget(&c->asker);
}

static void
end_local(struct rk_timer *timer, int64_t now_ms)
{
	struct local_check *c = rk_of(timer, struct local_check, timer);
	const struct node *n = c->batch->sender->node;

	(void)now_ms;
	if (n->stopping || n->failed)
		return; /* node_sender_close frees the batch */
	cancel_local(c->batch);
	node_batch_complete(c->batch, c->waiting ? RK_REQUEST_TIMED_OUT : RK_OK, &c->response);
}

/* The verdicts cause appends, which must not happen inside the coordinator's commit. */
static void
on_checked(struct coord_txn_asker *asker)
{
	struct local_check *c = rk_of(asker, struct local_check, asker);
	struct node *n = c->batch->sender->node;

	c->waiting = false;
	rk_timer_set(core_timers(n->core), &c->timer, rk_now(n->env));
}

static void
send_local(struct node_batch *b)
{
	const struct kp_check_transactions_req *q = b->request.body;
	struct node *n = b->sender->node;
	struct coord_shard *s = coord_from(n->shared.txns, q->state_partition);
	const struct core_partition *p = s == NULL ? NULL : coord_shard_partition(s);
	struct local_check *c = b->local = rk_arena_get(&b->arena, 1, sizeof *c);

	if (c == NULL || p == NULL || p->index != q->state_partition) {
		node_batch_complete(b, c == NULL ? RK_NO_MEMORY : RK_NOT_COORDINATOR, NULL);
		return;
	}
	*c = (struct local_check){ .asker = { .done = on_checked, .arena = &b->arena }, .batch = b, .waiting = true,
		.timer = { .at_ms = INT64_MAX, .fire = end_local } };
	rk_timer_set(core_timers(n->core), &c->timer, rk_now(n->env) + TIMEOUT_MS);
	if (!coord_txn_check(s, &c->asker, q, &c->response))
		on_checked(&c->asker);
}

static const struct node_sender_kind kind = {
	.purpose = "txn-check", .batch_max = 1, .in_flight_max = 8,
	.check_ms = NODE_TXN_CHECK_MS, .abandon_at = NODE_BROKER_FENCED, .abandon_fails_queue = true,
	.build = build, .on_response = on_response, .on_failure = on_failure, .on_close = end_query,
	.send_local = send_local, .cancel_local = cancel_local,
};

static void
ask_coordinators(struct node_lost_markers *all)
{
	int32_t leader;

	if (!all->failed)
		all->report_ms = 0;
	all->failed = false;
	for (all->coordinators = 0; node_partition_leader(all->sender.node, STATE_TOPIC, all->coordinators, &leader);
	     all->coordinators++) {
		if (leader < 0) {
			note_failure(all, all->coordinators, RK_LEADER_NOT_AVAILABLE);
			continue;
		}
		struct query *q = rk_new(struct query);
		q->state_partition = all->coordinators;
		all->waiting++;
		node_item_add(&all->sender, &q->item);
		node_item_enqueue(&q->item, leader);
	}
	for (int32_t i = 0; all->coordinators == 0 && i < all->count; i++)
		end_transaction(all, i, COORD_TXN_UNKNOWN); /* this cluster has never had a transaction */
}

/* --- Watched partitions */

static void
unwatch(struct watch *w)
{
	rk_timer_stop(core_timers(w->all->sender.node->core), &w->timer);
	rk_list_del(&w->link);
	rk_map_del(&w->all->watches, &w->node);
	rk_mem_put(w);
}

static void
add_suspect(struct watch *w, int64_t producer_id, const struct st_producer *s)
{
	struct node_lost_markers *all = w->all;

	rk_assert(all->count < ROUND_TRANSACTIONS);
	all->suspect[all->count] = suspect_of(w->at, s);
	all->asked[all->count++] = (struct kp_check_transactions_req_transactions){ .producer_id = producer_id,
		.producer_epoch = s == NULL ? INT16_MAX : s->epoch, .topic = rk_arena_str(&all->arena, w->at->topic->name),
		.partition = w->at->index, .ended = s != NULL && core_transaction_has_ended(w->at, s->txn_first) };
}

/* False: the round is full, and the partition has more. */
static bool
add_suspects(struct watch *w)
{
	const struct st_producers *producers = producers_of(w->at);
	uint32_t seen = 0;

	if (producers != NULL && w->requested >= 0)
		add_suspect(w, w->requested, NULL);
	w->requested = -1;
	if (producers == NULL || !core_may_lack_markers(w->at))
		return true;
	w->closed_end = st_producers_first_open(producers) < 0 ? core_end(w->at) : -1;
	w->at->missed_marker &= w->closed_end < 0;
	for (const struct st_producer *s = NULL; w->closed_end < 0 && (s = st_producers_walk(producers, s)) != NULL;) {
		if (s->txn_first < 0 || seen++ < w->passed)
			continue;
		if (w->all->count == ROUND_TRANSACTIONS)
			return false;
		add_suspect(w, s->id, s);
		w->passed++;
	}
	w->passed = 0;
	return true;
}

/* A deposed leader can acknowledge a marker long after the election, so the watch lasts. Its times are aligned, so that
 * partitions share their rounds. */
static void
watch_later(struct watch *w, int64_t now_ms)
{
	int64_t pause_ms = PAUSE_MIN_MS;

	while (2 * pause_ms <= rk_min((now_ms - w->since_ms) / PAUSE_FRACTION, PAUSE_MAX_MS))
		pause_ms *= 2;
	rk_list_del(&w->link);
	rk_timer_set(core_timers(w->all->sender.node->core), &w->timer, now_ms - now_ms % pause_ms + pause_ms);
}

static void
begin_round(struct rk_timer *timer, int64_t now_ms)
{
	struct node_lost_markers *all = rk_of(timer, struct node_lost_markers, timer);
	const struct node *n = all->sender.node;
	uint32_t opened = 0;

	if (n->stopping || n->failed || all->waiting > 0)
		return;
	rk_arena_reset(&all->arena);
	all->count = all->without_api = 0;
	all->asked = rk_arena_raw(&all->arena, ROUND_TRANSACTIONS * sizeof *all->asked);
	all->suspect = rk_arena_raw(&all->arena, ROUND_TRANSACTIONS * sizeof *all->suspect);
	while (!rk_list_empty(&all->due) && opened < CORE_COLD_AT_ONCE && all->count < ROUND_TRANSACTIONS) {
		struct watch *w = rk_of(all->due.next, struct watch, link);
		bool idle = w->requested < 0 && w->at->log != NULL && st_log_end(w->at->log) == w->closed_end;
		opened += !idle && core_is_cold(w->at);
		if (!idle && n->logs_loaded && !all->arena.over && !add_suspects(w))
			break;
		if (core_may_lack_markers(w->at))
			watch_later(w, now_ms);
		else
			unwatch(w);
	}
	if (all->count > 0 && !all->arena.over)
		ask_coordinators(all);
	schedule_round(all);
}

static void
on_due(struct rk_timer *timer, int64_t now_ms)
{
	struct watch *w = rk_of(timer, struct watch, timer);

	(void)now_ms;
	if (rk_list_empty(&w->link))
		rk_list_add(&w->all->due, &w->link);
	schedule_round(w->all);
}

static uint64_t
hash_of(const struct core_partition *p)
{
	return rk_hash(&p->topic->id, sizeof p->topic->id, (uint64_t)p->index);
}

static struct watch *
find_watch(const struct node_lost_markers *all, const struct core_partition *p)
{
	for (struct rk_node *n = all->watches.count == 0 ? NULL : rk_map_first(&all->watches, hash_of(p)); n != NULL;
	     n = rk_map_next(n))
		if (rk_of(n, struct watch, node)->at == p)
			return rk_of(n, struct watch, node);
	return NULL;
}

static struct watch *
watch(struct node_lost_markers *all, struct core_partition *p)
{
	struct watch *w = find_watch(all, p);

	if (w != NULL)
		return w;
	w = rk_new(struct watch);
	*w = (struct watch){ .timer = { .at_ms = INT64_MAX, .fire = on_due }, .all = all, .at = p,
		.since_ms = rk_now(all->sender.node->env), .closed_end = -1, .requested = -1 };
	rk_list_init(&w->link);
	rk_map_add(&all->watches, &w->node, hash_of(p));
	return w;
}

static void
forget(void *all, struct core_partition *p)
{
	struct watch *w = find_watch(all, p);

	if (w != NULL)
		unwatch(w);
}

static void
watch_anew(void *arg, struct core_partition *p)
{
	struct node_lost_markers *all = arg;

	forget(all, p);
	if (!p->leads || !core_may_lack_markers(p))
		return;
	all->unsupported = false; /* it may have been upgraded */
	on_due(&watch(all, p)->timer, 0);
}

static void
on_config(void *all, struct core_partition *p, enum core_config_change change)
{
	if (change == CORE_MIRROR_STATE)
		watch_anew(all, p);
}

/* Requests cause one round in PAUSE_MIN_MS at most. */
static struct watch *
watch_soon(struct node *n, struct core_partition *p)
{
	struct watch *w = watch(n->txn->lost, p);
	int64_t now_ms = rk_now(n->env);

	rk_timer_set(core_timers(n->core), &w->timer, rk_min(w->timer.at_ms, now_ms - now_ms % PAUSE_MIN_MS + PAUSE_MIN_MS));
	return w;
}

void
node_txn_request_marker(void *node, struct core_partition *p, int64_t producer_id)
{
	struct node *n = node;

	if (n->txn != NULL)
		watch_soon(n, p)->requested = producer_id;
}

bool
node_txn_replace_markers(void *node, struct core_partition *p)
{
	struct node *n = node;

	if (n->txn == NULL || !core_may_lack_markers(p))
		return false;
	watch_soon(n, p);
	return !n->txn->lost->unsupported;
}

struct node_lost_markers *
node_txn_lost_new(struct node *n)
{
	static const struct core_observer observer = { .on_leader = watch_anew, .on_rewind = watch_anew,
		.on_config = on_config, .on_follower = forget, .on_remove = forget };
	struct node_lost_markers *all = rk_new(struct node_lost_markers);

	all->timer = (struct rk_timer){ .at_ms = INT64_MAX, .fire = begin_round };
	rk_list_init(&all->due);
	rk_arena_init(&all->arena, NODE_BATCH_BYTES_MAX);
	node_sender_open(&all->sender, n, &kind);
	core_observe(n->core, CORE_OBSERVER_LOST_MARKERS, &observer, all);
	return all;
}

void
node_txn_lost_free(struct node_lost_markers *all)
{
	struct core *core = all->sender.node->core;

	core_observe(core, CORE_OBSERVER_LOST_MARKERS, NULL, NULL);
	while (all->watches.count > 0)
		unwatch(rk_of(rk_map_walk(&all->watches, NULL), struct watch, node));
	node_sender_close(&all->sender);
	rk_timer_stop(core_timers(core), &all->timer);
	rk_map_free(&all->watches);
	rk_arena_free(&all->arena);
	rk_mem_put(all);
}
