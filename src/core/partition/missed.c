/* missed.c - batches of idempotent producers that were refused, and may come again.
 *
 * A partition that does not know a producer takes any sequence for its first, for its past may have been deleted. Were
 * it to take a batch that was sent behind a refused one, that one would never find its place: Java's producer gives it
 * up, and librdkafka reports it as delivered (KAFKA-15591). So the lowest refused sequence is kept, also for
 * partitions that this node has not heard of yet.
 *
 * A batch that was refused for good comes again too if that response is lost, and the cause may be gone by then.
 * Only a new producer's later batches wait for it; a known producer's are out of order, as in Kafka.
 *
 * A throttle can keep the later batches unread for days, so time alone never ends that. It ends when the batch is
 * stored here. If it went to another leader or was given up, the client shows that by retrying the later ones.
 * A full table evicts from the owner that holds the most. */
#include "src/core/partition/missed.h"
#include "base/mem.h"
#include "protocol/batch.h"
#include "src/core/inside.h"

/* A batch is given up after LATER_MAX refusals of later ones, and a retriable one not before KEPT_MS. A connection has
 * at most four of those in flight, and a client may have abandoned several connections. */
enum { KEPT_MS = 30000, LATER_MAX = 20, KEPT_MAX = 1 << 16 };

struct core_missed {
	struct rk_map batches, holders;
	struct rk_timers largest; /* only a heap: the holders, by their negated counts */
};
struct holder {
	struct rk_node node; /* its hash is the owner */
	struct rk_list batches; /* oldest first */
	struct rk_timer rank;
	int64_t count;
};
struct missed {
	struct rk_node node; /* its hash is its name: place, producer, epoch */
	struct rk_list link; /* in its holder's batches */
	struct holder *holder;
	int64_t at_ms;
	int32_t sequence;
	bool retriable; /* its refusal, or that of a later batch */
	int32_t later_count, later_sequence; /* the refusals of later batches, and the lowest of those */
};

static void
never(struct rk_timer *t, int64_t now_ms)
{
	(void)t;
	(void)now_ms;
	rk_assert(false);
}

static void
drop(struct core_missed *all, struct missed *m)
{
	struct holder *h = m->holder;

	rk_assert(h->count > 0 && all->batches.count >= h->count);
	rk_map_del(&all->batches, &m->node);
	rk_list_del(&m->link);
	rk_mem_put(m);
	if (--h->count > 0) {
		rk_timer_set(&all->largest, &h->rank, -h->count);
		return;
	}
	rk_timer_stop(&all->largest, &h->rank);
	rk_map_del(&all->holders, &h->node);
	rk_mem_put(h);
}

static void
evict(struct core_missed *all)
{
	drop(all, rk_of(rk_of(all->largest.heap[0], struct holder, rank)->batches.next, struct missed, link));
}

static void
add(struct core_missed *all, uint64_t owner, uint64_t name, int32_t sequence, bool retriable, int64_t now_ms)
{
	struct rk_node *n = rk_map_first(&all->holders, owner);
	struct holder *h = n != NULL ? rk_of(n, struct holder, node) : rk_new(struct holder);
	struct missed *m = rk_new(struct missed);

	if (n == NULL) {
		*h = (struct holder){ .rank = { .at_ms = INT64_MAX, .fire = never } };
		rk_list_init(&h->batches);
		rk_map_add(&all->holders, &h->node, owner);
	}
	*m = (struct missed){ .holder = h, .at_ms = now_ms, .sequence = sequence, .retriable = retriable };
	rk_map_add(&all->batches, &m->node, name);
	rk_list_add(&h->batches, &m->link);
	rk_timer_set(&all->largest, &h->rank, -++h->count);
	if (all->batches.count > KEPT_MAX)
		evict(all);
	rk_assert(all->batches.count <= KEPT_MAX);
}

static struct missed *
find(const struct core *c, uint64_t name)
{
	struct rk_node *n = c->missed == NULL ? NULL : rk_map_first(&c->missed->batches, name);

	return n == NULL ? NULL : rk_of(n, struct missed, node);
}

/* False: nobody numbers it. The batch is not checked yet. */
static bool
name_of(const struct core_append *a, uint64_t *name)
{
	if (a->len < KP_BATCH_HEAD || kp_batch_producer(a->at) < 0 || kp_batch_sequence(a->at) < 0)
		return false;
	int64_t who[2] = { kp_batch_producer(a->at), kp_batch_producer_epoch(a->at) };
	*name = rk_hash(who, sizeof who, a->place);
	return true;
}

void
core_missed(struct core *c, const struct core_append *a, uint64_t owner, enum rk_err err)
{
	bool retriable = rk_err_retriable(err) || err == RK_POLICY_VIOLATION; /* a limit may allow the next batch */
	uint64_t name;

	rk_assert(c->magic == CORE_MAGIC && !a->own);
	if (!name_of(a, &name))
		return;
	struct missed *m = find(c, name);
	int32_t sequence = kp_batch_sequence(a->at);
	if (m != NULL && sequence < m->sequence && err == RK_OUT_OF_ORDER_SEQUENCE_NUMBER)
		return; /* a delayed duplicate */
	if (m != NULL && m->sequence < sequence) {
		m->retriable |= retriable && err != RK_NOT_LEADER_OR_FOLLOWER; /* this entry may have caused that error */
		m->later_sequence = m->later_count == 0 ? sequence : (int32_t)rk_min(m->later_sequence, sequence);
		m->later_count += m->later_count < LATER_MAX;
		if (m->later_count < LATER_MAX || (m->retriable && rk_now(c->env) < m->at_ms + KEPT_MS))
			return;
		retriable |= m->retriable;
		sequence = m->later_sequence; /* it was refused too, so it must not be overtaken either */
	}
	if (m != NULL)
		drop(c->missed, m);
	if (c->missed == NULL)
		c->missed = rk_new(struct core_missed);
	add(c->missed, owner, name, sequence, retriable, rk_now(c->env));
}

bool
core_behind_missed(struct core *c, const struct core_append *a, bool new_producer)
{
	uint64_t name;

	rk_assert(c->magic == CORE_MAGIC);
	const struct missed *m = !a->own && name_of(a, &name) ? find(c, name) : NULL;
	return m != NULL && m->sequence < kp_batch_sequence(a->at) && (m->retriable || new_producer);
}

void
core_missed_stored(struct core *c, const struct core_append *a)
{
	uint64_t name;
	struct missed *m = !a->own && name_of(a, &name) ? find(c, name) : NULL;

	if (m == NULL || m->sequence > kp_batch_sequence(a->at))
		return;
	drop(c->missed, m);
	if (c->missed->batches.count == 0)
		core_missed_free(c);
}

void
core_missed_free(struct core *c)
{
	struct core_missed *all = c->missed;

	if (all == NULL)
		return;
	while (all->batches.count > 0)
		evict(all);
	rk_assert(all->holders.count == 0);
	rk_map_free(&all->batches);
	rk_map_free(&all->holders);
	rk_timers_free(&all->largest);
	rk_mem_put(all);
	c->missed = NULL;
}
