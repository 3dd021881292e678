/* missed.c - batches of idempotent producers that were refused for now, and so will come again.
 *
 * A partition that does not know a producer takes any sequence for its first, for its past may have been deleted. Were
 * it to take a batch that was sent behind a refused one, that one would never find its place: Java's producer gives it
 * up, and librdkafka reports it as delivered (KAFKA-15591). So the lowest refused sequence is kept for a while, also
 * for partitions that this node has not heard of yet. */
#include "base/mem.h"
#include "protocol/batch.h"
#include "src/core/inside.h"

enum { KEPT_MS = 30000, KEPT_MAX = 1 << 16 };

struct missed {
	struct rk_node node; /* its hash is its name: place, producer, epoch */
	struct rk_list link; /* oldest first */
	int64_t until_ms;
	int32_t sequence;
};

static void
drop(struct core *c, struct missed *m)
{
	rk_assert(c->missed.count > 0);
	rk_map_del(&c->missed, &m->node);
	rk_list_del(&m->link);
	rk_mem_put(m);
	if (c->missed.count == 0)
		rk_map_free(&c->missed);
}

static void
expire(struct core *c, int64_t now_ms)
{
	while (!rk_list_empty(&c->missed_order)) {
		struct missed *m = rk_of(c->missed_order.next, struct missed, link);
		if (m->until_ms > now_ms && c->missed.count < KEPT_MAX)
			return;
		drop(c, m);
	}
	rk_assert(c->missed.count == 0);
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
core_missed(struct core *c, const struct core_append *a)
{
	int64_t now_ms = rk_now(c->env);
	uint64_t name;

	rk_assert(c->magic == CORE_MAGIC && !a->own);
	if (!name_of(a, &name))
		return;
	expire(c, now_ms);
	struct rk_node *n = rk_map_first(&c->missed, name);
	struct missed *m = n != NULL ? rk_of(n, struct missed, node) : rk_new(struct missed);
	if (n == NULL)
		rk_map_add(&c->missed, &m->node, name);
	else if (m->sequence < kp_batch_sequence(a->at))
		return;
	else
		rk_list_del(&m->link);
	m->sequence = kp_batch_sequence(a->at);
	m->until_ms = now_ms + KEPT_MS;
	rk_list_add(&c->missed_order, &m->link);
	rk_assert(c->missed.count <= KEPT_MAX);
}

bool
core_behind_missed(struct core *c, const struct core_append *a)
{
	uint64_t name;

	rk_assert(c->magic == CORE_MAGIC && !a->own);
	expire(c, rk_now(c->env));
	struct rk_node *n = name_of(a, &name) ? rk_map_first(&c->missed, name) : NULL;
	return n != NULL && rk_of(n, struct missed, node)->sequence < kp_batch_sequence(a->at);
}

void
core_missed_free(struct core *c)
{
	expire(c, INT64_MAX);
	rk_assert(c->missed.slot == NULL);
}
