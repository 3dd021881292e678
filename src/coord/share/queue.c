/* queue.c - the life of a queue: its state is read, its changes are written, its waiters are woken, it ends.
 *
 * One ask of a queue is under way at a time, and all that has changed meanwhile goes into the next. A new group's start
 * is written before anything is delivered: "latest" asked of another leader would be later, and what was acquired here
 * would be lost.
 *
 * A queue keeps the leader epoch that it was read with for as long as this node leads: only a later reader fences it,
 * and then it ends. */
#include "base/mem.h"
#include "base/wary.h"
#include "src/coord/share/queue_in.h"
#include "src/core/partition/cold.h"

enum { REST_MS = 1000, LINE_MIN = 8, WARM_PAUSE_MS = 2, TURN_NS = 5000000, UNTIMED_QUEUES = 64 };

static int64_t
now_of(const struct coord_queues *h)
{
	rk_assert(h->magic == COORD_QUEUES_MAGIC);
	return rk_now(h->all->env);
}

/* --- names of groups */
int64_t
coord_name_bytes(struct rk_str text)
{
	return rk_heap_bytes(sizeof(struct coord_name)) + rk_heap_bytes(text.len + 1) + RK_SLOT_BYTES;
}

struct coord_name *
coord_name_find(const struct coord_queues *h, struct rk_str text)
{
	rk_assert(h->magic == COORD_QUEUES_MAGIC && text.len >= 0);
	for (struct rk_node *n = rk_map_first(&h->names, rk_hash(text.at, (size_t)text.len, 78)); n != NULL;
	     n = rk_map_next(n))
		if (rk_str_eq(rk_of(n, struct coord_name, node)->text, text))
			return rk_of(n, struct coord_name, node);
	return NULL;
}

struct coord_name *
coord_name_hold(struct coord_queues *h, struct rk_str text)
{
	struct coord_name *n = coord_name_find(h, text);

	if (n == NULL) {
		n = rk_new(struct coord_name);
		n->text = (struct rk_str){ rk_mem_str(text.at, (size_t)text.len), text.len };
		rk_map_add(&h->names, &n->node, rk_hash(text.at, (size_t)text.len, 78));
		rk_charge_open(&n->charge, h->all->env->ledger, RK_STATE_SHARE_SESSIONS, n->text);
		rk_charge_set(&n->charge, coord_name_bytes(text));
	}
	n->holds++;
	return n;
}

void
coord_name_drop(struct coord_queues *h, struct coord_name *n)
{
	rk_assert(n->holds > 0);
	if (--n->holds > 0)
		return;
	rk_assert(n->charge.bytes == coord_name_bytes(n->text) && n->charge.slots == 0);
	rk_charge_close(&n->charge);
	rk_map_del(&h->names, &n->node);
	rk_mem_put((char *)(uintptr_t)n->text.at);
	rk_mem_put(n);
}

/* --- memory */
static int64_t
queue_bytes(const struct coord_queue *q)
{
	return rk_heap_bytes(sizeof *q) + 2 * RK_SLOT_BYTES + rk_heap_bytes(q->runs.cap * (int64_t)sizeof *q->runs.at);
}

void
coord_queue_resized(struct coord_queue *q)
{
	rk_charge_add(&q->name->charge, queue_bytes(q) - q->bytes, 0);
	q->bytes = queue_bytes(q);
}

/* The charge of a queue that waits for its turn is updated then. */
void
coord_queues_recount(const struct coord_queues *h, struct rk_usage *u)
{
	int64_t *bytes = &u->bytes[RK_STATE_SHARE_SESSIONS];

	for (const struct rk_node *n = NULL; (n = rk_map_walk(&h->names, n)) != NULL;)
		*bytes += coord_name_bytes(rk_of(n, struct coord_name, node)->text);
	for (const struct rk_node *n = NULL; (n = rk_map_walk(&h->queues, n)) != NULL;)
		if (rk_list_empty(&rk_of(n, struct coord_queue, node)->stirred))
			*bytes += queue_bytes(rk_of(n, struct coord_queue, node));
	rk_list_each(&h->stirred, m)
		*bytes += rk_of(m, struct coord_queue, stirred)->bytes;
	coord_sessions_recount(h, u);
}

/* --- what is to be done, and when */
void
coord_queue_stir(struct coord_queue *q)
{
	struct coord_queues *h = q->home;

	rk_assert(q->magic == COORD_QUEUE_MAGIC);
	if (rk_list_empty(&q->stirred))
		rk_list_add(&h->stirred, &q->stirred);
	if (h->soon.place == 0) /* what a turn leaves over comes after everybody else's turn */
		rk_timer_set(h->all->timers, &h->soon, now_of(h) + h->turning);
}

void
coord_queue_due(struct coord_queue *q, int64_t at_ms)
{
	rk_assert(q->magic == COORD_QUEUE_MAGIC && q->phase != COORD_OVER);
	if (at_ms < q->timer.at_ms)
		rk_timer_set(q->home->all->timers, &q->timer, at_ms);
}

/* The time stands still during a turn of the loop, so the count holds however often the queues are served in it. */
bool
coord_queue_warm(struct coord_queue *q)
{
	struct coord_queues *h = q->home;

	if (!core_is_cold(q->at))
		return true;
	if (now_of(h) >= h->opened_until_ms)
		h->opened = 0;
	if (h->opened >= CORE_COLD_AT_ONCE) {
		coord_queue_due(q, h->opened_until_ms);
		return false;
	}
	h->opened += core_stable(q->at) >= 0;
	h->opened_until_ms = now_of(h) + WARM_PAUSE_MS;
	return true;
}

struct coord_share_conf
coord_queue_conf(const struct coord_queue *q)
{
	rk_assert(q->magic == COORD_QUEUE_MAGIC);
	return coord_share_conf(q->home->all, q->name->text);
}

static void
expire(struct coord_queue *q, const struct coord_rules *k)
{
	int64_t next_ms;

	q->limit = k->deliveries;
	q->home->counts.timeouts += (uint64_t)coord_runs_expire(&q->runs, k, &next_ms);
	coord_queue_resized(q);
	coord_queue_due(q, next_ms);
}

struct coord_rules
coord_queue_rules(struct coord_queue *q, const struct coord_share_conf *c)
{
	bool letters = c->dead.len > 0 && core_share_version(q->home->all->core) >= 2;
	bool limited = letters || c->has_limit || q->home->has_limit; /* only the operator can choose to give records up */
	struct coord_rules k = { .now_ms = now_of(q->home), .renew = c->renew, .letters = letters,
		.deliveries = limited ? (int32_t)rk_min(c->deliveries, COORD_DELIVERIES_MAX) : COORD_UNLIMITED,
		.lock_ms = (int32_t)rk_min(c->lock_ms, COORD_DUE_MAX_MS),
		.delay_ms = (int32_t)rk_min(c->delay_ms, COORD_DUE_MAX_MS) };

	rk_assert(k.deliveries > 0 && k.lock_ms > 0);
	q->lettered |= k.letters;
	if (q->limit != k.deliveries) {
		expire(q, &k);
		if (q->runs.dirty)
			coord_queue_stir(q);
	}
	return k;
}

static struct coord_rules
rules(struct coord_queue *q)
{
	struct coord_share_conf c = coord_queue_conf(q);

	return coord_queue_rules(q, &c);
}

static void
rung(struct rk_timer *t, int64_t now_ms)
{
	struct coord_queue *q = rk_of(t, struct coord_queue, timer);
	struct coord_rules k = rules(q);

	k.now_ms = rk_max(k.now_ms, now_ms);
	expire(q, &k);
	coord_queue_stir(q);
}

/* --- the line */
static void
join(struct rk_list *to, struct rk_list *from)
{
	if (rk_list_empty(from))
		return;
	from->next->prev = to->prev;
	to->prev->next = from->next;
	from->prev->next = to;
	to->prev = from->prev;
	rk_list_init(from);
}

/* One after the other while there is something; who takes nothing keeps its place. */
static void
serve(struct coord_queue *q)
{
	struct rk_list rest;

	rk_assert(q->phase == COORD_OPEN);
	rk_list_init(&rest);
	join(&rest, &q->line);
	while (!rk_list_empty(&rest) && q->phase == COORD_OPEN && coord_queue_ready(q, false) != 0) {
		struct coord_seat *s = rk_of(rest.next, struct coord_seat, line);
		rk_list_del(&s->line);
		rk_list_add(&q->line, &s->line);
		s->session->taker->wake(s->session->taker, s);
	}
	join(&q->line, &rest);
}

/* --- the end */
/* Nobody is told yet: this may be in the middle of anything. */
static void
end(struct coord_queue *q, enum rk_err ack_err, enum rk_err seat_err)
{
	struct coord_queues *h = q->home;

	rk_assert(q->phase != COORD_OVER && ack_err != RK_OK);
	rk_map_del(&h->queues, &q->node);
	core_unwait(&q->wait);
	rk_timer_stop(h->all->timers, &q->timer);
	coord_share_forget(h->all, &q->ask);
	if (q->seek != NULL)
		st_seek_forget(q->seek);
	coord_letter_forget(q);
	q->phase = COORD_OVER;
	q->at = NULL;
	q->ack_err = ack_err;
	q->seat_err = seat_err;
	coord_queue_stir(q);
}

static void
answer(struct rk_list *ackers, enum rk_err err)
{
	while (!rk_list_empty(ackers)) {
		struct coord_acker *a = rk_of(ackers->next, struct coord_acker, link);
		rk_list_del(&a->link);
		a->done(a, err);
	}
}

static void
release(struct coord_queue *q)
{
	rk_assert(q->phase == COORD_OVER && rk_list_empty(&q->seats));
	rk_list_del(&q->stirred);
	coord_runs_free(&q->runs);
	rk_mem_put(q->sending);
	rk_charge_add(&q->name->charge, -q->bytes, 0);
	coord_name_drop(q->home, q->name);
	q->magic = 0;
	rk_mem_put(q);
}

static void
bury(struct coord_queue *q)
{
	rk_assert(q->phase == COORD_OVER);
	answer(&q->sent_for, q->ack_err);
	answer(&q->ackers, q->ack_err);
	while (!rk_list_empty(&q->seats)) {
		struct coord_seat *s = rk_of(q->seats.next, struct coord_seat, at);
		bool waits = !rk_list_empty(&s->line);
		coord_seat_leave(s);
		if (waits)
			s->session->taker->wake(s->session->taker, s);
	}
	release(q);
}

/* --- the share coordinator */
/* What a client hears of its error. */
static enum rk_err
meaning(struct coord_queue *q, enum rk_err err, struct rk_str message)
{
	switch (err) {
	case RK_NOT_COORDINATOR:
	case RK_COORDINATOR_NOT_AVAILABLE:
	case RK_COORDINATOR_LOAD_IN_PROGRESS:
	case RK_POLICY_VIOLATION: /* no room for a larger state: the queue keeps its locks, and writes again later */
		return RK_COORDINATOR_NOT_AVAILABLE;
	case RK_FENCED_LEADER_EPOCH:
	case RK_FENCED_STATE_EPOCH:
		return RK_NOT_LEADER_OR_FOLLOWER;
	case RK_GROUP_ID_NOT_FOUND:
	case RK_UNKNOWN_TOPIC_OR_PARTITION:
		return err;
	default:
		rk_say_limited(&q->home->odd_state, now_of(q->home), RK_WARN,
		    "The share coordinator rejected the state request of group %.200s for %s-%d (%s: %.*s). Its consumers get an "
		    "error. A group has state only for partitions that it has assigned to a member.", q->name->text.at,
		    q->at->topic->name.at, q->at->index, rk_err_name(err), (int)rk_max(message.len, 0),
		    message.len < 0 ? "" : message.at);
		return RK_UNKNOWN_SERVER_ERROR;
	}
}

static void
ask(struct coord_queue *q, enum coord_share_what what)
{
	rk_assert(!q->asking && q->phase != COORD_OVER);
	q->asking = true;
	q->ask.what = what;
	coord_share_ask(q->home->all, &q->ask);
}

static void
was_read(struct coord_queue *q, const struct coord_share_state *got)
{
	rk_assert(q->phase == COORD_UNREAD || q->phase == COORD_DOUBTED);
	if (q->phase == COORD_DOUBTED && (got->state_epoch != q->ask.state.state_epoch || got->start != q->kept_start)) {
		end(q, RK_NOT_LEADER_OR_FOLLOWER, RK_OK);
		return;
	}
	if (q->phase == COORD_UNREAD && got->start >= 0) {
		struct coord_rules k = rules(q);
		coord_runs_load(&q->runs, got, &k);
	}
	q->ask.state.state_epoch = got->state_epoch;
	q->kept_start = got->start;
	q->phase = got->start < 0 ? COORD_UNPLACED : COORD_OPEN;
}

static void
was_written(struct coord_queue *q, enum rk_err err)
{
	struct coord_rules k = q->sent_with;

	rk_assert(q->phase >= COORD_UNSAID && q->phase != COORD_OVER);
	rk_mem_put(q->sending);
	q->sending = NULL;
	k.now_ms = now_of(q->home);
	coord_runs_sent(&q->runs, err == RK_OK, &k);
	if (k.deliveries != q->limit)
		q->limit = 0;
	if (err == RK_OK) {
		q->kept_start = q->ask.state.start;
		q->phase = q->phase == COORD_UNSAID ? COORD_OPEN : q->phase;
		if (k.delay_ms > 0)
			coord_queue_due(q, k.now_ms + k.delay_ms);
		coord_queue_report_retries(q);
	} else {
		k = rules(q);
		expire(q, &k);
		q->rest_ms = k.now_ms + REST_MS;
	}
	if (q->phase == COORD_OPEN) /* what has come free is theirs who waited before */
		serve(q);
	answer(&q->sent_for, err);
}

static void
answered(struct coord_share_ask *a, enum rk_err err, struct rk_str message, const struct coord_share_state *got)
{
	struct coord_queue *q = rk_of(a, struct coord_queue, ask);
	bool wrote = a->what == COORD_SHARE_WRITE;

	rk_assert(q->magic == COORD_QUEUE_MAGIC && q->asking);
	q->asking = false;
	q->home->counts.failed_writes += wrote && err != RK_OK;
	err = err == RK_OK ? RK_OK : meaning(q, err, message);
	coord_queue_stir(q);
	if (wrote && (err == RK_OK || (err == RK_COORDINATOR_NOT_AVAILABLE && q->phase == COORD_OPEN)))
		was_written(q, err);
	else if (err == RK_OK)
		was_read(q, got);
	else /* who only waits for records of a state that is outdated gets those of the new one */
		end(q, err, wrote && q->phase != COORD_UNSAID ? RK_OK : err);
}

/* Members that acknowledge in a fetch and would then stand at the end of a long line lose nothing by waiting for more
 * to share the write: as long as most of the idle ones are in line, and there is room for new records. */
static bool
lingers(struct coord_queue *q)
{
	const struct rk_list *m = q->line.next;

	rk_assert(!rk_list_empty(&q->ackers));
	if (q->phase != COORD_OPEN || q->linger_ms <= now_of(q->home))
		return false;
	for (uint32_t n = LINE_MIN + rk_list_count(&q->ackers); n > 1 && m != &q->line; n--)
		m = m->next;
	return m != &q->line && q->runs.end - q->runs.start < coord_queue_conf(q).locks / 2
	    && coord_queue_ready(q, false) == 0;
}

static void
write_news(struct coord_queue *q)
{
	bool wanted = !rk_list_empty(&q->ackers);

	rk_assert(!q->asking && q->sending == NULL && rk_list_empty(&q->sent_for));
	if (wanted ? lingers(q) : q->rest_ms > now_of(q->home)) {
		coord_queue_due(q, wanted ? q->linger_ms : q->rest_ms);
		return;
	}
	q->sent_with = rules(q);
	q->sending = rk_mem_grow(NULL, ((size_t)q->runs.count + 1) * sizeof *q->sending);
	if (!coord_runs_send(&q->runs, &q->sent_with, q->sending, &q->ask.state) && !wanted) {
		rk_mem_put(q->sending);
		q->sending = NULL;
		return;
	}
	join(&q->sent_for, &q->ackers);
	q->home->counts.writes++;
	ask(q, COORD_SHARE_WRITE);
}

/* --- where a new group begins */
static void
begin_at(struct coord_queue *q, int64_t offset)
{
	struct coord_share_state s = { .start = offset };
	struct coord_rules k = rules(q);

	rk_assert(q->phase == COORD_UNPLACED && offset >= 0);
	coord_runs_load(&q->runs, &s, &k);
	q->runs.dirty = q->runs.moved = true;
	q->phase = COORD_UNSAID;
}

static void
found(void *arg, enum rk_err err, const struct st_stamp *at)
{
	struct coord_queue *q = arg;

	rk_assert(q->magic == COORD_QUEUE_MAGIC && q->phase == COORD_UNPLACED);
	q->seek = NULL;
	if (err != RK_OK)
		end(q, err, err == RK_NOT_LEADER_OR_FOLLOWER ? err : RK_KAFKA_STORAGE_ERROR);
	else /* none is so late: the next one will be */
		begin_at(q, at->offset >= 0 ? at->offset : q->weighed.limit);
	coord_queue_stir(q);
}

static void
place(struct coord_queue *q)
{
	struct coord_share_conf c = coord_queue_conf(q);
	struct st_stamp at = { .offset = -1 };
	struct st_log *log;
	enum rk_err err = core_open(q->at, &log);

	rk_assert(q->phase == COORD_UNPLACED && q->seek == NULL);
	if (err == RK_OK && c.reset != COORD_FROM_EARLIEST && core_end_unknown(q->at))
		return; /* it is woken when the high watermark moves */
	q->weighed.limit = q->at->high;
	if (err == RK_OK && c.reset == COORD_FROM_EARLIEST)
		at.offset = core_start(q->at);
	if (err == RK_OK && c.reset == COORD_FROM_DURATION && log != NULL)
		err = st_log_seek(log, rk_max(rk_wall(q->home->all->env) - c.reset_ms, 0), q->at->high, NULL, &at, found, q,
		    &q->seek);
	if (err != RK_NOT_AT_HAND)
		found(q, err, &at);
}

/* --- a turn */
/* Without it something would be lost. */
static bool
needed(const struct coord_queue *q)
{
	if (q->phase < COORD_UNSAID)
		return false;
	if ((q->asking && q->ask.what == COORD_SHARE_WRITE) || q->runs.dirty || q->letter != NULL)
		return true;
	for (int32_t i = 0; i < q->runs.count; i++)
		if (q->runs.at[i].state == COORD_DELAYED || q->runs.at[i].state == COORD_ARCHIVING)
			return true;
	return false;
}

static void
look_after(struct coord_queue *q)
{
	rk_assert(q->magic == COORD_QUEUE_MAGIC);
	q->blocked = false;
	if (q->phase == COORD_UNPLACED && q->seek == NULL && coord_queue_warm(q))
		place(q);
	if (q->phase == COORD_OPEN)
		serve(q);
	if (q->phase == COORD_OVER)
		return;
	if (q->lettered)
		coord_letters_send(q);
	if (!q->asking && (q->runs.dirty || !rk_list_empty(&q->ackers)))
		write_news(q);
	bool deserted = rk_list_empty(&q->seats);
	if (deserted && !needed(q))
		end(q, RK_NOT_LEADER_OR_FOLLOWER, RK_OK);
	else if (deserted && q->phase == COORD_OPEN)
		q->phase = COORD_DOUBTED;
	else if (!deserted && !q->asking && (q->phase == COORD_UNREAD || q->phase == COORD_DOUBTED))
		ask(q, COORD_SHARE_READ);
	if (rk_wary)
		coord_runs_check(&q->runs);
}

static void
end_all(struct coord_queues *h)
{
	coord_sessions_close(h);
	for (struct rk_node *n = rk_map_walk(&h->queues, NULL); n != NULL; n = rk_map_walk(&h->queues, n))
		coord_queue_stir(rk_of(n, struct coord_queue, node));
	rk_list_each(&h->stirred, m)
		if (rk_of(m, struct coord_queue, stirred)->phase != COORD_OVER)
			end(rk_of(m, struct coord_queue, stirred), RK_NOT_LEADER_OR_FOLLOWER, RK_OK);
	rk_assert(h->queues.count == 0 && h->sessions.count == 0);
}

void
coord_queues_turn(struct coord_queues *h)
{
	struct rk_list todo;

	rk_assert(h->magic == COORD_QUEUES_MAGIC);
	if (h->sessions.count + h->queues.count > 0 && core_share_version(h->all->core) < 1)
		end_all(h);
	if (h->turning || rk_list_empty(&h->stirred))
		return;
	h->turning = true;
	rk_timer_stop(h->all->timers, &h->soon);
	rk_list_init(&todo);
	join(&todo, &h->stirred);
	int64_t until_ns = 0;
	for (uint32_t done = 1; !rk_list_empty(&todo); done++) {
		if (done == UNTIMED_QUEUES)
			until_ns = rk_now_ns(h->all->env) + TURN_NS;
		else if (done % UNTIMED_QUEUES == 0 && rk_now_ns(h->all->env) > until_ns)
			break;
		struct coord_queue *q = rk_of(todo.next, struct coord_queue, stirred);
		rk_list_del(&q->stirred);
		look_after(q);
		coord_queue_resized(q);
		if (q->phase == COORD_OVER)
			bury(q);
	}
	join(&todo, &h->stirred);
	join(&h->stirred, &todo); /* what is left comes first in the next turn */
	if (rk_list_empty(&h->stirred))
		rk_timer_stop(h->all->timers, &h->soon);
	else if (h->soon.place == 0)
		rk_timer_set(h->all->timers, &h->soon, now_of(h) + 1);
	h->turning = false;
}

static void
soon(struct rk_timer *t, int64_t now_ms)
{
	(void)now_ms;
	coord_queues_turn(rk_of(t, struct coord_queues, soon));
}

/* The partition has more, or is lost. Without an error this is the end of a round, and records leave in it. */
static void
moved(struct core_wait *w, enum rk_err err)
{
	struct coord_queue *q = rk_of(w, struct coord_queue, wait);

	rk_assert(q->magic == COORD_QUEUE_MAGIC && q->at != NULL);
	if (err != RK_OK || core_check_leader(q->at, -1) != RK_OK || core_stopping(q->home->all->core)) {
		end(q, err == RK_UNKNOWN_TOPIC_OR_PARTITION ? err : RK_NOT_LEADER_OR_FOLLOWER, RK_OK);
		return;
	}
	core_wait_fetch(q->at, w);
	q->blocked = false;
	if (rk_list_empty(&q->line) && rk_list_empty(&q->ackers) && q->phase == COORD_OPEN && !q->lettered)
		return;
	coord_queue_stir(q);
	coord_queues_turn(q->home);
}

/* --- finding and making */
static uint64_t
hash_of(const struct coord_name *name, struct rk_uuid topic, int32_t partition)
{
	return rk_hash(topic.id, sizeof topic.id, name->node.hash + (uint32_t)partition);
}

struct coord_queue *
coord_queue_find(const struct coord_queues *h, const struct coord_name *name, struct rk_uuid topic, int32_t partition)
{
	rk_assert(h->magic == COORD_QUEUES_MAGIC && name->holds > 0);
	for (struct rk_node *n = rk_map_first(&h->queues, hash_of(name, topic, partition)); n != NULL; n = rk_map_next(n)) {
		struct coord_queue *q = rk_of(n, struct coord_queue, node);
		if (q->name == name && q->ask.key.partition == partition && rk_uuid_eq(q->ask.key.topic, topic))
			return q;
	}
	return NULL;
}

struct coord_queue *
coord_queue_get(struct coord_queues *h, struct coord_name *name, struct core_partition *p)
{
	struct coord_queue *q = coord_queue_find(h, name, p->topic->id, p->index);

	rk_assert(p->leads && (q == NULL || q->at == p));
	if (q != NULL)
		return q;
	q = rk_new(struct coord_queue);
	*q = (struct coord_queue){ .magic = COORD_QUEUE_MAGIC, .home = h, .name = name, .at = p, .wait.wake = moved,
		.timer = { .at_ms = INT64_MAX, .fire = rung }, .weighed.from = -1, .last_retried = -1,
		.ask = { .key = { name->text, p->topic->id, p->index }, .done = answered,
		    .state = { .state_epoch = -1, .leader_epoch = p->leader_epoch, .start = -1, .complete = -1 } } };
	name->holds++;
	coord_queue_resized(q);
	rk_list_init(&q->stirred);
	rk_list_init(&q->seats);
	rk_list_init(&q->line);
	rk_list_init(&q->ackers);
	rk_list_init(&q->sent_for);
	rk_map_add(&h->queues, &q->node, hash_of(name, p->topic->id, p->index));
	core_wait_fetch(p, &q->wait);
	return q;
}

struct coord_queues *
coord_queues_new(struct core *c)
{
	struct coord_queues *h = rk_new(struct coord_queues);

	h->magic = COORD_QUEUES_MAGIC;
	h->all = coord_all(c);
	h->has_limit = conf_is_set(h->all->conf, "group.share.delivery.count.limit");
	h->soon = (struct rk_timer){ .at_ms = INT64_MAX, .fire = soon };
	rk_list_init(&h->stirred);
	rk_list_init(&h->letters);
	rk_assert(h->all->queues == NULL);
	h->all->queues = h;
	return h;
}

void
coord_queues_free(struct coord_queues *h)
{
	if (h == NULL)
		return;
	rk_assert(h->magic == COORD_QUEUES_MAGIC && !h->turning);
	end_all(h);
	while (!rk_list_empty(&h->stirred))
		release(rk_of(h->stirred.next, struct coord_queue, stirred));
	rk_assert(h->names.count == 0 && h->seats.count == 0);
	coord_letters_free(h);
	rk_timer_stop(h->all->timers, &h->soon);
	rk_map_free(&h->queues);
	rk_map_free(&h->names);
	rk_map_free(&h->sessions);
	rk_map_free(&h->conns);
	rk_map_free(&h->seats);
	rk_mem_put(h->numbered);
	h->all->queues = NULL;
	h->magic = 0;
	rk_mem_put(h);
}

void
coord_queues_check(const struct coord_queues *h)
{
	rk_assert(h->magic == COORD_QUEUES_MAGIC && !h->turning);
	rk_assert(rk_list_empty(&h->stirred) || h->soon.place != 0);
	for (struct rk_node *n = rk_map_walk(&h->queues, NULL); n != NULL; n = rk_map_walk(&h->queues, n)) {
		const struct coord_queue *q = rk_of(n, struct coord_queue, node);
		bool busy = q->asking || !rk_list_empty(&q->stirred);
		rk_assert(q->magic == COORD_QUEUE_MAGIC && q->phase != COORD_OVER && q->at->leads);
		rk_assert(!rk_list_empty(&q->wait.link));
		rk_assert(rk_list_empty(&q->sent_for) || q->asking);
		busy |= q->timer.at_ms <= rk_max(q->rest_ms, q->linger_ms);
		rk_assert(busy || (rk_list_empty(&q->ackers) && !q->runs.dirty)); /* nothing is left unwritten */
		coord_runs_check(&q->runs);
		for (int32_t i = 0; i < q->runs.count; i++) {
			const struct coord_run *x = &q->runs.at[i];
			bool locked = x->state == COORD_ACQUIRED && x->next == COORD_STAYS;
			rk_assert(!locked || (x->owner > 0 && h->numbered[x->owner - 1] != NULL));
			if (locked || x->state == COORD_DELAYED) /* nothing is stuck */
				rk_assert(q->timer.place != 0 && coord_run_left_ms(x, q->timer.at_ms) >= 0);
		}
	}
	coord_sessions_check(h);
}
