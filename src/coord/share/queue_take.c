/* queue_take.c - which records a fetch gets.
 *
 * The log is walked from the first available offset on, batch by batch; only batches with something available are
 * sent. Offsets that compaction has left without a batch, and batches of aborted transactions, are archived on the way.
 *
 * Records that came back too often may be poison. From half the limit on they travel without others, fewer with each
 * delivery, and the last time alone: so a bad one takes few good ones with it.
 *
 * If nobody has chosen a limit, the default one still sets that pace, and a record that has reached it is retried
 * without end. A retry is a fetch of that record alone, and is made only if nothing else can be taken. The record with
 * the fewest deliveries goes first, so a bad one starves none of the others. */
#include "base/limits/limit.h"
#include "src/coord/share/queue_in.h"
#include "storage/log/walk.h"

enum { ABORTS_AHEAD = 4096 }; /* offsets */
enum { FEW_RUNS = 16 };
enum { MISSES_MAX = 20, COLD_MS = 100, ARENA_MAX = 256 << 20 };

/* How far the group may read; -1: it cannot be told. */
static int64_t
limit_of(struct coord_queue *q, const struct coord_share_conf *c)
{
	return c->committed ? core_stable(q->at) : q->at->high;
}

int64_t
coord_queue_ready(struct coord_queue *q, bool weigh)
{
	struct coord_share_conf c = coord_queue_conf(q);
	struct coord_runs *r = &q->runs;
	struct st_log *log;

	rk_assert(q->phase == COORD_OPEN && q->at != NULL);
	if (!coord_queue_warm(q))
		return 0;
	if (core_open(q->at, &log) != RK_OK)
		return -1;
	if (log == NULL || q->blocked)
		return 0;
	(void)coord_queue_rules(q, &c);
	if (st_log_start(log) > r->start) {
		coord_runs_cut(r, st_log_start(log));
		coord_queue_resized(q);
		if (r->moved)
			coord_queue_stir(q);
	}
	int64_t from = coord_runs_available(r), limit = limit_of(q, &c);
	if (limit < 0)
		return -1;
	if (from >= limit || r->start < st_log_start(log) || (from == r->end && r->end - r->start >= c.locks))
		return 0;
	/* Without room, a fragmented queue takes no new records until those that it has are finished. */
	if (from == r->end && r->count > FEW_RUNS && !rk_ledger_admit(q->name->charge.ledger, RK_STATE_SHARE_SESSIONS,
	    q->name->text, sizeof *r->at, RK_GROWTH_RUNNING))
		return 0;
	if (!weigh)
		return 1;
	if (q->weighed.from != from || q->weighed.limit != limit) {
		if (!coord_queue_patient(q) && !st_log_at_hand(log, from)) {
			coord_queue_walked(q, RK_NOT_AT_HAND);
			return 0;
		}
		q->weighed.from = from;
		q->weighed.limit = limit;
		q->weighed.bytes = rk_min(rk_max(st_log_bytes_between(log, from, limit), 1), INT32_MAX);
	}
	rk_assert(q->weighed.bytes > 0);
	return q->weighed.bytes;
}

void
coord_queue_walked(struct coord_queue *q, enum rk_err err)
{
	rk_assert(q->magic == COORD_QUEUE_MAGIC);
	q->misses = err == RK_NOT_AT_HAND ? q->misses + 1 : 0;
	if (err != RK_NOT_AT_HAND)
		return;
	q->blocked = true;
	coord_queue_due(q, rk_now(q->home->all->env) + COLD_MS); /* the log that would say so may be moved meanwhile */
}

bool
coord_queue_patient(const struct coord_queue *q)
{
	return q->misses >= MISSES_MAX;
}

/* --- a pick */
struct picker {
	struct coord_runs *runs;
	struct coord_pick *pick;
	struct coord_span *suspects;
	struct coord_share_conf conf;
	int32_t limit, cap; /* of deliveries; of pick->range */
	int64_t next;       /* the first available offset that is not picked, and below the limit or to be retried */
	bool full, passed;  /* no more is taken; something was archived */
	struct {            /* records that came back often */
		int32_t deliveries; /* 0: those picked are not such */
		int64_t count, last; /* so many at most, and none behind that */
	} few;
	struct {
		struct rk_arena arena;
		struct st_aborted *at;
		uint32_t count;
		int64_t end; /* all that have records below it are there */
	} aborts;
	struct st_walk walk;
};

static void
go_to(struct picker *p, int64_t offset)
{
	const struct coord_runs *r = p->runs;

	p->next = rk_max(offset, r->start);
	if (p->next >= r->end)
		return;
	int32_t i = coord_runs_find(r, p->next);
	while (i < r->count && (r->at[i].state != COORD_AVAILABLE || r->at[i].deliveries >= p->limit))
		i++;
	p->next = rk_max(p->next, coord_runs_first(r, i));
	rk_assert(p->next <= r->end);
}

/* Nothing from next to last is ever delivered. What does not fit into the window waits until that is empty. */
static void
pass(struct picker *p, int64_t last)
{
	struct coord_runs *r = p->runs;

	rk_assert(last >= p->next);
	if (r->count == 0 && p->next == r->start) {
		coord_runs_cut(r, last + 1);
	} else {
		last = rk_min(last, r->start + COORD_WINDOW_MAX - 1);
		p->full = last < p->next;
		if (p->full)
			return;
		coord_runs_archive(r, &(struct coord_share_run){ .first = p->next, .last = last }, 1, COORD_AVAILABLE);
	}
	p->passed = true;
	go_to(p, last + 1);
}

static bool
among_aborted(const struct picker *p, const uint8_t *head)
{
	for (uint32_t i = 0; i < p->aborts.count; i++) {
		const struct st_aborted *a = &p->aborts.at[i];
		if (a->producer_id == kp_batch_producer(head) && a->first <= kp_batch_last(head) && kp_batch_base(head) <= a->last)
			return true;
	}
	return false;
}

static enum rk_err
is_aborted(struct picker *p, const uint8_t *head, bool *is)
{
	*is = false;
	if (!p->conf.committed || (kp_batch_attr(head) & (KP_ATTR_TXN | KP_ATTR_CONTROL)) != KP_ATTR_TXN)
		return RK_OK;
	*is = among_aborted(p, head);
	if (*is || kp_batch_last(head) < p->aborts.end)
		return RK_OK;
	rk_arena_reset(&p->aborts.arena);
	p->aborts.end = kp_batch_last(head) + ABORTS_AHEAD;
	if (st_log_aborted(p->walk.log, p->next, p->aborts.end, &p->aborts.arena, &p->aborts.at, &p->aborts.count) != RK_OK)
		return p->walk.cached != NULL ? RK_NOT_AT_HAND : RK_KAFKA_STORAGE_ERROR;
	*is = among_aborted(p, head);
	return RK_OK;
}

static void
add(struct picker *p, int64_t last, int32_t deliveries, bool border)
{
	struct coord_pick *k = p->pick;
	struct coord_share_run *to = k->ranges == 0 ? NULL : &k->range[k->ranges - 1];

	rk_assert(last >= p->next && deliveries <= COORD_DELIVERIES_MAX);
	k->count += last - p->next + 1;
	if (to != NULL && to->last + 1 == p->next && to->deliveries == deliveries
	    && (!border || k->exact || p->next - to->first < k->batch_size)) {
		to->last = last;
		return;
	}
	if (k->ranges == p->cap) {
		p->cap = 2 * p->cap + 4;
		to = rk_arena_raw(k->records->arena, (size_t)p->cap * sizeof *to);
		p->full = to == NULL;
		if (to == NULL)
			return;
		if (k->ranges > 0)
			memcpy(to, k->range, (size_t)k->ranges * sizeof *to);
		k->range = to;
	}
	k->range[k->ranges++] = (struct coord_share_run){ p->next, last, (int16_t)deliveries, COORD_ACQUIRED };
}

/* How many may be taken of records that were delivered so often, and lie from next to last in the batch. The count
 * is a fraction of the records that first came back together, however the producer has batched them. */
static int64_t
allowed(struct picker *p, int32_t deliveries, int64_t last)
{
	const uint8_t *head = p->walk.head;
	int32_t often = (int32_t)rk_max(2, (p->limit + 1) / 2);
	int64_t count = p->pick->count;

	rk_assert(deliveries < p->limit || count == 0);
	if (deliveries >= often && count == 0) {
		int64_t span = rk_max(last - p->next, kp_batch_last_delta(head)) + 1;
		if (p->next < p->suspects->first || p->next >= p->suspects->first + p->suspects->count)
			*p->suspects = (struct coord_span){ p->next, last - p->next + 1 };
		span = rk_max(span, p->suspects->count);
		p->few.deliveries = deliveries;
		p->few.last = rk_max(last, kp_batch_last(head));
		p->few.count = deliveries >= p->limit - 1 ? 1 : rk_max(1, span >> rk_min(deliveries - often + 1, 32));
	}
	if (p->few.deliveries > 0)
		return deliveries == p->few.deliveries && p->next <= p->few.last ? p->few.count - count : 0;
	return deliveries < often ? INT32_MAX : 0;
}

/* What is available of the batch that the walk stands at. */
static void
take_batch(struct picker *p)
{
	const struct coord_runs *r = p->runs;
	struct coord_pick *k = p->pick;
	int64_t last = rk_min(kp_batch_last(p->walk.head), r->start + COORD_WINDOW_MAX - 1), before = k->count;

	p->full = last < p->next;
	while (!p->full && p->next <= last) {
		int32_t i = p->next < r->end ? coord_runs_find(r, p->next) : -1, deliveries = i < 0 ? 0 : r->at[i].deliveries;
		int64_t to = i < 0 ? last : coord_runs_last(r, i), most = allowed(p, deliveries, to);
		if (k->exact)
			most = rk_min(rk_min(most, k->max_records - k->count), i < 0 ? r->start + p->conf.locks - p->next : most);
		to = rk_min(rk_min(to, last), p->next + most - 1);
		p->full = most <= 0;
		if (p->full)
			break;
		add(p, to, (int32_t)rk_min(deliveries + 1, COORD_DELIVERIES_MAX), k->count == before);
		go_to(p, to + 1);
	}
	if (k->count == before)
		return;
	st_walk_take(&p->walk, k->records);
	k->end = last + 1;
	p->full |= k->count >= k->max_records;
}

static enum rk_err
step(struct picker *p)
{
	const struct coord_runs *r = p->runs;
	const struct coord_pick *k = p->pick;
	bool aborted;

	p->full = p->next >= r->end && p->next - r->start >= p->conf.locks;
	if (p->full)
		return RK_OK;
	enum rk_err err = st_walk_to(&p->walk, p->next);
	if (err == RK_OK && kp_batch_base(p->walk.head) > p->next) {
		pass(p, kp_batch_base(p->walk.head) - 1);
		return RK_OK;
	}
	if (err != RK_OK || (err = is_aborted(p, p->walk.head, &aborted)) != RK_OK)
		return err;
	if (aborted)
		pass(p, kp_batch_last(p->walk.head));
	else if ((int64_t)k->records->bytes + p->walk.len > k->max_bytes && (k->count > 0 || !k->at_least_one))
		p->full = true;
	else
		take_batch(p);
	return RK_OK;
}

static enum rk_err
walk(struct picker *p, struct coord_queue *q)
{
	enum rk_err err = RK_OK;

	p->full = false;
	st_walk_begin(&p->walk, q->at->log, rk_max(limit_of(q, &p->conf), 0), coord_queue_patient(q));
	for (uint32_t n = 0; err == RK_OK && !p->full && !rk_limit_reached(SHARE_FETCH_BATCHES, n); n++)
		err = step(p);
	st_walk_end(&p->walk, p->next);
	return err;
}

/* The record to retry; -1: none. Records with equal counts take turns, because counts stop at their maximum. */
static int64_t
next_retry(const struct coord_queue *q, int32_t limit)
{
	const struct coord_runs *r = &q->runs;
	int32_t best = INT32_MAX;
	int64_t offset = -1;

	for (int32_t i = 0; i < r->count; i++) {
		bool had_turn = coord_runs_last(r, i) <= q->last_retried;
		int32_t rank = 2 * r->at[i].deliveries + had_turn;
		if (r->at[i].state != COORD_AVAILABLE || r->at[i].deliveries < limit || rank >= best)
			continue;
		best = rank;
		offset = had_turn ? coord_runs_first(r, i) : rk_max(coord_runs_first(r, i), q->last_retried + 1);
	}
	return offset;
}

enum rk_err
coord_seat_pick(struct coord_seat *s, struct coord_pick *k)
{
	struct coord_queue *q = s->queue;
	struct picker p; /* not cleared: most of it is the walk's window */

	rk_assert(s->bytes > 0 && q->phase == COORD_OPEN && k->max_records > 0 && k->records->bytes == 0);
	memset(&p, 0, offsetof(struct picker, walk));
	p.runs = &q->runs;
	p.pick = k;
	p.suspects = &q->suspects;
	p.conf = coord_queue_conf(q);
	p.limit = (int32_t)rk_min(coord_queue_rules(q, &p.conf).deliveries, p.conf.deliveries);
	go_to(&p, coord_runs_available(p.runs));
	k->count = k->ranges = 0;
	rk_arena_init(&p.aborts.arena, ARENA_MAX);
	enum rk_err err = walk(&p, q);
	int64_t retry = k->count == 0 && (err == RK_OK || err == RK_NOT_FOUND) ? next_retry(q, p.limit) : -1;
	if (retry >= 0) {
		p.next = retry;
		p.aborts.end = 0;
		err = walk(&p, q);
		q->last_retried = k->count > 0 ? retry : q->last_retried;
	}
	rk_arena_free(&p.aborts.arena);
	coord_queue_walked(q, k->count > 0 ? RK_OK : err);
	if (p.passed)
		coord_queue_stir(q);
	if (k->records->arena->over) {
		rk_out_drop(k->records);
		k->count = k->ranges = 0;
		return RK_NO_MEMORY;
	}
	q->blocked |= k->count == 0 && (err == RK_NOT_FOUND || (p.passed && !p.full));
	rk_assert((k->count > 0) == (k->records->bytes > 0));
	if (k->count > 0 || err != RK_KAFKA_STORAGE_ERROR)
		return RK_OK;
	rk_say_limited(&q->home->odd_log, rk_now(q->home->all->env), RK_ERROR,
	    "Failed to read %s-%d at offset %" PRId64 ", so share group %.200s is stuck at that offset. Check the disk. To "
	    "skip the records, reset the group's offset.", q->at->topic->name.at, q->at->index, p.next, q->name->text.at);
	return err;
}

void
coord_seat_take(struct coord_seat *s, const struct coord_pick *k)
{
	struct coord_queue *q = s->queue;
	struct coord_share_conf c = coord_queue_conf(q);
	struct coord_rules rules = coord_queue_rules(q, &c);

	rk_assert(q->phase == COORD_OPEN && k->ranges > 0 && k->count > 0);
	coord_runs_lock(&q->runs, k->range, k->ranges, k->end, s->session->number, &rules);
	coord_queue_resized(q);
	coord_queue_due(q, rules.now_ms + rules.lock_ms);
	q->home->counts.delivered += (uint64_t)k->count;
}
