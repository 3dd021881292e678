/* missed.c - batches of idempotent producers that were refused for now, and so will come again.
 *
 * A partition that does not know a producer takes any sequence for its first, for its past may have been deleted. Were
 * it to take a batch that was sent behind a refused one, that one would never find its place: Java's producer gives it
 * up, and librdkafka reports it as delivered (KAFKA-15591). So the lowest refused sequence is kept for a while, also
 * for partitions that this node has not heard of yet.
 *
 * The later batches may wait in this node, behind other requests of their connection. So the time starts again when a
 * request of the same owner has waited long, up to a limit. A full table evicts from the owner that holds the most. */
#include "base/mem.h"
#include "protocol/batch.h"
#include "src/core/inside.h"

/* LONGEST_MS allows for five requests in flight that each wait 30 s for a worker. */
enum { KEPT_MS = 30000, LONGEST_MS = 6 * KEPT_MS, KEPT_MAX = 1 << 16 };

struct core_missed {
	struct rk_map batches, holders;
	struct rk_list order;    /* of all batches, oldest first */
	struct rk_timers largest; /* only a heap: the holders, by their negated counts */
};
struct holder {
	struct rk_node node; /* its hash is the owner */
	struct rk_list batches; /* oldest first */
	struct rk_timer rank;
	int64_t count, extended_ms;
};
struct missed {
	struct rk_node node; /* its hash is its name: place, producer, epoch */
	struct rk_list link, of_holder;
	struct holder *holder;
	int64_t at_ms;
	int32_t sequence;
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
	rk_list_del(&m->of_holder);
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
add(struct core_missed *all, uint64_t owner, uint64_t name, int32_t sequence, int64_t now_ms)
{
	struct rk_node *n = rk_map_first(&all->holders, owner);
	struct holder *h = n != NULL ? rk_of(n, struct holder, node) : rk_new(struct holder);
	struct missed *m = rk_new(struct missed);

	if (n == NULL) {
		*h = (struct holder){ .rank = { .at_ms = INT64_MAX, .fire = never }, .extended_ms = now_ms };
		rk_list_init(&h->batches);
		rk_map_add(&all->holders, &h->node, owner);
	}
	*m = (struct missed){ .holder = h, .at_ms = now_ms, .sequence = sequence };
	rk_map_add(&all->batches, &m->node, name);
	rk_list_add(&all->order, &m->link);
	rk_list_add(&h->batches, &m->of_holder);
	rk_timer_set(&all->largest, &h->rank, -++h->count);
	if (all->batches.count > KEPT_MAX)
		drop(all, rk_of(rk_of(all->largest.heap[0], struct holder, rank)->batches.next, struct missed, of_holder));
	rk_assert(all->batches.count <= KEPT_MAX);
}

static void
expire(struct core *c, int64_t now_ms)
{
	struct core_missed *all = c->missed;

	if (all == NULL)
		return;
	while (!rk_list_empty(&all->order)) {
		struct missed *m = rk_of(all->order.next, struct missed, link);
		if (m->at_ms + LONGEST_MS > now_ms)
			return;
		drop(all, m);
	}
	rk_assert(all->batches.count == 0 && all->holders.count == 0);
	rk_map_free(&all->batches);
	rk_map_free(&all->holders);
	rk_timers_free(&all->largest);
	rk_mem_put(all);
	c->missed = NULL;
}

static struct missed *
find(struct core *c, uint64_t name)
{
	expire(c, rk_now(c->env));
	struct rk_node *n = c->missed == NULL ? NULL : rk_map_first(&c->missed->batches, name);
	return n == NULL ? NULL : rk_of(n, struct missed, node);
}

static bool
precedes(const struct core *c, const struct missed *m, const struct core_append *a)
{
	return m != NULL && m->sequence < kp_batch_sequence(a->at)
	    && rk_now(c->env) < rk_max(m->at_ms, m->holder->extended_ms) + KEPT_MS;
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
core_missed(struct core *c, const struct core_append *a, uint64_t owner)
{
	uint64_t name;

	rk_assert(c->magic == CORE_MAGIC && !a->own);
	if (!name_of(a, &name))
		return;
	struct missed *m = find(c, name);
	if (precedes(c, m, a))
		return;
	if (m != NULL)
		drop(c->missed, m);
	if (c->missed == NULL) {
		c->missed = rk_new(struct core_missed);
		rk_list_init(&c->missed->order);
	}
	add(c->missed, owner, name, kp_batch_sequence(a->at), rk_now(c->env));
}

void
core_missed_extend(struct core *c, uint64_t owner)
{
	struct rk_node *n = c->missed == NULL ? NULL : rk_map_first(&c->missed->holders, owner);

	if (n != NULL)
		rk_of(n, struct holder, node)->extended_ms = rk_now(c->env);
}

bool
core_behind_missed(struct core *c, const struct core_append *a)
{
	uint64_t name;

	rk_assert(c->magic == CORE_MAGIC && !a->own);
	return name_of(a, &name) && precedes(c, find(c, name), a);
}

void
core_missed_free(struct core *c)
{
	expire(c, INT64_MAX);
	rk_assert(c->missed == NULL);
}
