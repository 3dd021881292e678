/* queue_session.c - share sessions and their seats.
 *
 * A session's number is what runs know their owner by. So whoever holds a record has a seat at its queue, even one
 * that it has asked to forget, and a session that ends finds all that it holds. */
#include "base/mem.h"
#include "src/coord/share/queue_in.h"
#include "src/core/replication/truncation.h"

enum { SESSIONS_MAX = UINT16_MAX, SEATS_MAX = 1 << 20, STRANGERS_MAX = 1024 };

#define SEAT_BYTES (rk_heap_bytes(sizeof(struct coord_seat)) + RK_SLOT_BYTES)
#define SESSION_BYTES (rk_heap_bytes(sizeof(struct coord_session)) + 3 * RK_SLOT_BYTES)

static bool
admit(const struct coord_queues *h, struct rk_str group, int64_t bytes, enum rk_growth growth)
{
	return rk_ledger_admit(h->all->env->ledger, RK_STATE_SHARE_SESSIONS, group, bytes, growth);
}

/* --- seats */
static uint64_t
seat_hash(const struct coord_session *s, struct rk_uuid topic, int32_t partition)
{
	return rk_hash(topic.id, sizeof topic.id, (uint64_t)s->number << 32 | (uint32_t)partition);
}

static struct coord_seat *
seat_of(const struct coord_session *s, struct rk_uuid topic, int32_t partition)
{
	rk_assert(s->magic == COORD_SESSION_MAGIC);
	for (struct rk_node *n = rk_map_first(&s->home->seats, seat_hash(s, topic, partition)); n != NULL;
	     n = rk_map_next(n)) {
		struct coord_seat *t = rk_of(n, struct coord_seat, node);
		if (t->session == s && t->partition == partition && rk_uuid_eq(t->topic, topic))
			return t;
	}
	return NULL;
}

void
coord_seat_leave(struct coord_seat *t)
{
	struct coord_queue *q = t->queue;

	rk_assert(q != NULL && q->magic == COORD_QUEUE_MAGIC);
	rk_list_del(&t->at);
	rk_list_del(&t->line);
	t->queue = NULL;
	t->failed = q->phase == COORD_OVER ? q->seat_err : RK_OK;
	if (q->phase != COORD_OVER && rk_list_empty(&q->seats))
		coord_queue_stir(q);
}

static bool
holds(const struct coord_seat *t)
{
	return t->queue != NULL && t->queue->phase != COORD_OVER && coord_runs_owned(&t->queue->runs, t->session->number);
}

static void
free_seat(struct coord_seat *t)
{
	struct coord_session *s = t->session;

	rk_assert(t->forgotten && s->strangers >= t->strange);
	if (t->queue != NULL)
		coord_seat_leave(t);
	s->strangers -= t->strange;
	rk_list_del(&t->order);
	rk_map_del(&s->home->seats, &t->node);
	rk_charge_add(&s->name->charge, -SEAT_BYTES, 0);
	rk_mem_put(t);
}

static void
forget(struct coord_seat *t)
{
	struct coord_session *s = t->session;

	rk_assert(!t->forgotten && s->count > 0 && rk_list_empty(&t->line));
	t->forgotten = true;
	s->count--;
	rk_list_del(&t->order);
	rk_list_add(&s->kept, &t->order);
	if (t->queue == NULL)
		free_seat(t);
}

/* A seat that is forgotten stays until the next request: one that is taken again at once keeps its queue in memory. */
static void
prune(struct coord_session *s)
{
	rk_list_each_safe(&s->kept, m, next)
		if (!holds(rk_of(m, struct coord_seat, order)))
			free_seat(rk_of(m, struct coord_seat, order));
}

void
coord_session_forget(struct coord_session *s, struct rk_uuid topic, int32_t partition)
{
	struct coord_seat *t = seat_of(s, topic, partition);

	if (t != NULL && !t->forgotten)
		forget(t);
}

bool
coord_session_add(struct coord_session *s, struct rk_uuid topic, int32_t partition)
{
	struct coord_seat *t = seat_of(s, topic, partition);
	struct core_partition *p;

	if (t != NULL && !t->forgotten)
		return true;
	if (t == NULL) {
		enum rk_err err = core_find(s->home->all->core, true, topic, RK_STR_NULL, partition, &p);
		bool strange = err != RK_OK && err != RK_NOT_LEADER_OR_FOLLOWER;
		if (s->home->seats.count >= SEATS_MAX || (strange && s->strangers >= STRANGERS_MAX)
		    || !admit(s->home, s->name->text, SEAT_BYTES, RK_GROWTH_RUNNING)) {
			s->home->counts.refused_sessions++;
			return false;
		}
		t = rk_new(struct coord_seat);
		*t = (struct coord_seat){ .topic = topic, .partition = partition, .strange = strange, .session = s };
		s->strangers += strange;
		rk_charge_add(&s->name->charge, SEAT_BYTES, 0);
		rk_list_init(&t->order);
		rk_list_init(&t->at);
		rk_list_init(&t->line);
		rk_map_add(&s->home->seats, &t->node, seat_hash(s, topic, partition));
	}
	t->forgotten = false;
	t->fresh = true;
	rk_list_del(&t->order);
	rk_list_add(&s->seats, &t->order);
	s->count++;
	rk_assert(s->count <= s->home->seats.count);
	return true;
}

struct rk_list *
coord_session_seats(struct coord_session *s, uint32_t *count)
{
	rk_assert(s->magic == COORD_SESSION_MAGIC);
	*count = s->count;
	return &s->seats;
}

static enum rk_err
sit(struct coord_seat *t)
{
	struct coord_session *s = t->session;
	struct core *core = s->home->all->core;
	struct core_partition *p;
	enum rk_err err = core_find(core, true, t->topic, RK_STR_NULL, t->partition, &p);

	rk_assert(t->queue == NULL);
	if (err == RK_OK)
		err = core_stopping(core) ? RK_NOT_LEADER_OR_FOLLOWER : core_check_leader(p, -1);
	if (err != RK_OK || t->failed != RK_OK || core_offline(p))
		return err != RK_OK ? err : core_offline(p) ? RK_KAFKA_STORAGE_ERROR : t->failed;
	if (coord_queue_find(s->home, s->name, t->topic, t->partition) == NULL
	    && !admit(s->home, s->name->text, sizeof(struct coord_queue), RK_GROWTH_RUNNING))
		return RK_REPLICA_NOT_AVAILABLE; /* which share consumers retry */
	s->strangers -= t->strange;
	t->strange = false;
	t->queue = coord_queue_get(s->home, s->name, p);
	rk_list_add(&t->queue->seats, &t->at);
	if (t->queue->phase != COORD_OPEN)
		coord_queue_stir(t->queue);
	return RK_OK;
}

void
coord_seat_look(struct coord_seat *t, bool weigh)
{
	rk_assert(t->session->magic == COORD_SESSION_MAGIC && !t->forgotten);
	if (t->queue != NULL && t->queue->phase == COORD_OVER)
		coord_seat_leave(t);
	t->err = t->queue == NULL ? sit(t) : core_check_leader(t->queue->at, -1);
	if (t->err == RK_OK && core_truncation_hides(t->queue->at))
		t->err = RK_NOT_LEADER_OR_FOLLOWER;
	t->bytes = t->err == RK_OK && t->queue->phase == COORD_OPEN ? coord_queue_ready(t->queue, weigh) : 0;
	if (t->bytes < 0) {
		t->err = RK_KAFKA_STORAGE_ERROR;
		t->bytes = 0;
	}
	rk_assert(t->err != RK_OK || t->queue != NULL);
}

bool
coord_seat_loading(const struct coord_seat *t)
{
	return t->queue != NULL && t->queue->phase != COORD_OPEN;
}

void
coord_seat_told(struct coord_seat *t)
{
	t->told = t->err;
	t->fresh = false;
	t->failed = RK_OK;
}

/* --- who takes */
void
coord_taker_end(struct coord_taker *k)
{
	struct coord_session *s = k->session;

	if (s == NULL)
		return;
	rk_assert(s->magic == COORD_SESSION_MAGIC && s->taker == k);
	rk_list_each(&s->seats, m)
		rk_list_del(&rk_of(m, struct coord_seat, order)->line);
	s->taker = NULL;
	k->session = NULL;
}

static void
oust(struct coord_session *s)
{
	struct coord_taker *k = s->taker;

	if (k == NULL)
		return;
	coord_taker_end(k);
	k->wake(k, NULL);
	rk_assert(s->taker == NULL);
}

void
coord_taker_begin(struct coord_taker *k, struct coord_session *s)
{
	rk_assert(s->magic == COORD_SESSION_MAGIC && k->wake != NULL && k->session == NULL);
	oust(s);
	s->taker = k;
	k->session = s;
	if (s->count > 1) {
		struct rk_list *first = s->seats.next;
		rk_list_del(first);
		rk_list_add(&s->seats, first);
	}
}

void
coord_taker_wait(struct coord_taker *k)
{
	rk_assert(k->session != NULL && k->session->taker == k);
	rk_list_each(&k->session->seats, m) {
		struct coord_seat *t = rk_of(m, struct coord_seat, order);
		if (t->queue != NULL && t->err == RK_OK && rk_list_empty(&t->line))
			rk_list_add(&t->queue->line, &t->line);
	}
}

/* --- sessions */
static uint64_t
member_hash(const struct coord_name *name, struct rk_str member)
{
	return rk_hash(member.at, (size_t)member.len, name->node.hash);
}

static uint64_t
conn_hash(const void *conn)
{
	return rk_hash(&conn, sizeof conn, 79);
}

static struct coord_session *
session_of(const struct coord_queues *h, struct rk_str group, struct rk_str member)
{
	const struct coord_name *name = coord_name_find(h, group);

	rk_assert(member.len > 0);
	for (struct rk_node *n = name == NULL ? NULL : rk_map_first(&h->sessions, member_hash(name, member)); n != NULL;
	     n = rk_map_next(n)) {
		struct coord_session *s = rk_of(n, struct coord_session, node);
		if (s->name == name && rk_str_eq((struct rk_str){ s->member, s->member_len }, member))
			return s;
	}
	return NULL;
}

bool
coord_session_exists(const struct coord_queues *h, struct rk_str group, struct rk_str member)
{
	return session_of(h, group, member) != NULL;
}

static void
count_session(const struct coord_session *s, int change)
{
	if (s != NULL && s->home->observer != NULL)
		s->home->observer(s->home->observer_arg, s->name->text, change);
}

void
coord_sessions_observe(struct coord_queues *h, coord_observer *observer, void *arg)
{
	h->observer = observer;
	h->observer_arg = arg;
	for (uint32_t i = 0; i < h->numbers; i++)
		count_session(h->numbered[i], 1);
}

static struct coord_session *
make(struct coord_queues *h, struct rk_str group, struct rk_str member)
{
	struct coord_session *s = rk_new(struct coord_session);

	rk_assert(member.len <= (int32_t)sizeof s->member && h->sessions.count < SESSIONS_MAX);
	while (h->number_from < h->numbers && h->numbered[h->number_from] != NULL)
		h->number_from++;
	if (h->number_from == h->numbers)
		(void)rk_mem_room((void **)&h->numbered, h->numbers++, &h->numbers_cap, sizeof *h->numbered);
	h->numbered[h->number_from++] = s;
	*s = (struct coord_session){ .magic = COORD_SESSION_MAGIC, .number = (uint16_t)h->number_from, .home = h,
		.name = coord_name_hold(h, group), .member_len = member.len };
	memcpy(s->member, member.at, (size_t)member.len);
	rk_list_init(&s->seats);
	rk_list_init(&s->kept);
	rk_map_add(&h->sessions, &s->node, member_hash(s->name, member));
	count_session(s, 1);
	rk_charge_add(&s->name->charge, SESSION_BYTES, 1);
	return s;
}

static void
forget_all(struct coord_session *s)
{
	oust(s);
	while (!rk_list_empty(&s->seats))
		forget(rk_of(s->seats.next, struct coord_seat, order));
	rk_assert(s->count == 0);
}

enum rk_err
coord_session_open(struct coord_queues *h, struct rk_str group, struct rk_str member, const void *conn,
    struct coord_session **out)
{
	struct coord_session *s = session_of(h, group, member);

	if (s != NULL) {
		prune(s);
		forget_all(s);
		rk_map_del(&h->conns, &s->by_conn);
	} else if (h->sessions.count < rk_min(h->all->conf->group_share_max_share_sessions, SESSIONS_MAX)
	    && admit(h, group, SESSION_BYTES + coord_name_bytes(group), RK_GROWTH_NEW)) {
		s = make(h, group, member);
	} else {
		h->counts.refused_sessions++;
		return RK_SHARE_SESSION_LIMIT_REACHED;
	}
	s->conn = conn;
	s->epoch = 1;
	rk_map_add(&h->conns, &s->by_conn, conn_hash(conn));
	rk_assert(h->conns.count == h->sessions.count);
	*out = s;
	return RK_OK;
}

enum rk_err
coord_session_next(struct coord_queues *h, struct rk_str group, struct rk_str member, int32_t epoch,
    struct coord_session **out)
{
	struct coord_session *s = session_of(h, group, member);

	rk_assert(epoch != COORD_SESSION_OPEN);
	if (s == NULL)
		return RK_SHARE_SESSION_NOT_FOUND;
	if (epoch != COORD_SESSION_CLOSE && epoch != s->epoch)
		return RK_INVALID_SHARE_SESSION_EPOCH;
	s->epoch = s->epoch == INT32_MAX ? 1 : s->epoch + 1;
	prune(s);
	*out = s;
	return RK_OK;
}

void
coord_session_close(struct coord_session *s)
{
	struct coord_queues *h = s->home;

	rk_assert(s->magic == COORD_SESSION_MAGIC && h->numbered[s->number - 1] == s);
	forget_all(s);
	while (!rk_list_empty(&s->kept)) {
		struct coord_seat *t = rk_of(s->kept.next, struct coord_seat, order);
		if (holds(t)) {
			struct coord_share_conf c = coord_queue_conf(t->queue);
			struct coord_rules k = coord_queue_rules(t->queue, &c);
			coord_runs_disown(&t->queue->runs, s->number, &k);
			coord_queue_stir(t->queue);
		}
		free_seat(t);
	}
	h->numbered[s->number - 1] = NULL;
	h->number_from = (uint32_t)rk_min(h->number_from, s->number - 1);
	rk_map_del(&h->sessions, &s->node);
	rk_map_del(&h->conns, &s->by_conn);
	count_session(s, -1);
	rk_charge_add(&s->name->charge, -SESSION_BYTES, -1);
	coord_name_drop(h, s->name);
	s->magic = 0;
	rk_mem_put(s);
}

void
coord_sessions_close(struct coord_queues *h)
{
	for (uint32_t i = 0; i < h->numbers; i++)
		if (h->numbered[i] != NULL)
			coord_session_close(h->numbered[i]);
	rk_assert(h->sessions.count == 0);
}

void
coord_queues_gone(struct coord_queues *h, const void *conn)
{
	rk_assert(h->magic == COORD_QUEUES_MAGIC);
	for (struct rk_node *n = rk_map_first(&h->conns, conn_hash(conn)), *next; n != NULL; n = next) {
		next = rk_map_next(n);
		if (rk_of(n, struct coord_session, by_conn)->conn == conn)
			coord_session_close(rk_of(n, struct coord_session, by_conn));
	}
}

int32_t
coord_session_lock_ms(const struct coord_session *s)
{
	rk_assert(s->magic == COORD_SESSION_MAGIC);
	return coord_share_conf(s->home->all, s->name->text).lock_ms;
}

/* --- acknowledgements */
static void
count_acks(struct coord_queues *h, const struct coord_ack *ack, int32_t count, int64_t start)
{
	for (const struct coord_ack *a = ack; a < ack + count; a++) {
		int64_t first = rk_max(a->first, start);
		if (a->types == 1 && first <= a->last)
			h->counts.acks[a->type[0]] += (uint64_t)(a->last - first + 1);
		for (int64_t at = first; a->types > 1 && at <= a->last; at++)
			h->counts.acks[a->type[at - a->first]]++;
	}
}

enum rk_err
coord_session_ack(struct coord_session *s, struct core_partition *p, const struct coord_ack *ack, int32_t count,
    struct coord_acker *w, struct rk_str *why)
{
	struct coord_queue *q = coord_queue_find(s->home, s->name, p->topic->id, p->index);
	bool writes;

	rk_assert(s->magic == COORD_SESSION_MAGIC && count > 0 && w->done != NULL);
	rk_list_init(&w->link);
	*why = RK_STR_NULL;
	if (q == NULL)
		return RK_UNKNOWN_TOPIC_OR_PARTITION;
	struct coord_share_conf c = coord_queue_conf(q);
	struct coord_rules k = coord_queue_rules(q, &c);
	int64_t start = q->runs.start;
	enum rk_err err = coord_runs_ack(&q->runs, ack, count, s->number, &k, &writes, why);
	coord_queue_resized(q);
	if (err != RK_OK)
		return err;
	/* Offsets below the start are ignored, but they are finished for good only once the coordinator has that start. */
	for (int32_t i = 0; i < count && ack[i].first < start && q->kept_start >= 0; i++)
		writes |= rk_min(ack[i].last, start - 1) >= q->kept_start;
	uint64_t released = s->home->counts.acks[COORD_RELEASE];
	count_acks(s->home, ack, count, start);
	coord_queue_due(q, k.now_ms + k.lock_ms); /* a renewed one may be shorter than it was */
	if (writes) {
		if (!w->idle || s->home->counts.acks[COORD_RELEASE] > released)
			q->linger_ms = 0;
		else if (rk_list_empty(&q->ackers))
			q->linger_ms = k.now_ms + COORD_LINGER_MS;
		rk_list_add(&q->ackers, &w->link);
		coord_queue_stir(q);
	}
	return RK_OK;
}

void
coord_sessions_recount(const struct coord_queues *h, struct rk_usage *u)
{
	u->bytes[RK_STATE_SHARE_SESSIONS] += h->sessions.count * SESSION_BYTES + h->seats.count * SEAT_BYTES;
	u->slots[RK_STATE_SHARE_SESSIONS] += h->sessions.count;
}

void
coord_sessions_check(const struct coord_queues *h)
{
	uint32_t sessions = 0, seats = 0;

	for (uint32_t i = 0; i < h->numbers; i++) {
		const struct coord_session *s = h->numbered[i];
		rk_assert(s != NULL || i >= h->number_from);
		if (s == NULL)
			continue;
		rk_assert(s->magic == COORD_SESSION_MAGIC && s->number == i + 1 && s->epoch > 0);
		rk_assert(rk_list_count(&s->seats) == s->count && (s->taker == NULL || s->taker->session == s));
		rk_list_each(&s->seats, m) {
			const struct coord_seat *t = rk_of(m, struct coord_seat, order);
			rk_assert(!t->forgotten && (t->queue == NULL) == rk_list_empty(&t->at));
			rk_assert(rk_list_empty(&t->line) || (t->queue != NULL && s->taker != NULL));
		}
		sessions++;
		seats += s->count + rk_list_count(&s->kept);
	}
	rk_assert(sessions == h->sessions.count && sessions == h->conns.count && seats == h->seats.count);
}
