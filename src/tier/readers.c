/* readers.c - decides how much is downloaded for each sequential reader.
 *
 * A reader is a position in a partition: a read that continues an earlier one belongs to the same reader. Its speed is
 * measured without the time in which it waits for the store. A fast reader gets large blocks and a second's worth of
 * read-ahead. A slow one gets blocks of an eighth of what it has read, so little is wasted if it stops. If all readers
 * together want more than half of the cache, each gets proportionally less, and none evicts another's unread blocks. */
#include "base/limits/limit.h"
#include "src/tier/cache.h"

enum { EXPIRE_MS = 1000, FORGET_MS = 60000 };
enum { AHEAD_MS = 1000, AHEAD_BLOCKS = 12 };
enum { AHEAD_FACTOR = 16 }; /* read-ahead is at most so many times what was read */
enum { WASTE_FRACTION = 8 };
enum { CHUNKS_PER_BLOCK = 4 };

struct tier_reader {
	struct rk_node node; /* partitions with the same hash share their readers, which only affects the sizes */
	struct rk_list lru;
	int64_t from, to;    /* its next read begins between these offsets, inclusive */
	int64_t used_ms, served_ms;
	int64_t pending_bytes;           /* served, and it has not returned yet */
	int64_t read_bytes;              /* in all */
	int64_t recent_bytes, recent_ms; /* what it has read, and the time until it returned; both decay */
	int64_t least_block_bytes;       /* of its latest segment */
	int64_t wanted_bytes;
};

int64_t
tier_least_block_bytes(const struct tier_cached *s)
{
	return s->manifest->transformed ? (int64_t)s->manifest->chunk_bytes * CHUNKS_PER_BLOCK : 0;
}

static struct tier_demand
demand_of(const struct tier_reader *r, int64_t now_ms)
{
	int64_t window = r->recent_bytes * AHEAD_MS / rk_max(r->recent_ms + now_ms - r->used_ms, 1);
	int64_t earned = r->read_bytes / WASTE_FRACTION;

	window = rk_min(window, rk_min(r->read_bytes * AHEAD_FACTOR, (int64_t)AHEAD_BLOCKS * tier_block_bytes));
	int64_t block = rk_min(rk_max(window / 2, earned), tier_block_bytes);
	block = rk_max(block, rk_max(r->least_block_bytes, tier_section_bytes()));
	return (struct tier_demand){ block, rk_max(window, earned) >= block ? window : 0 };
}

static struct tier_demand
update(struct tier_readers *all, struct tier_reader *r, int64_t now_ms)
{
	struct tier_demand demand = demand_of(r, now_ms);

	all->wanted_bytes -= r->wanted_bytes;
	r->wanted_bytes = demand.block_bytes + demand.window_bytes;
	all->wanted_bytes += r->wanted_bytes;
	return demand;
}

static void
forget(struct tier_readers *all, struct tier_reader *r)
{
	if (all->current == r)
		all->current = NULL;
	all->wanted_bytes -= r->wanted_bytes;
	rk_assert(all->wanted_bytes >= 0);
	rk_map_del(&all->by_partition, &r->node);
	rk_list_del(&r->lru);
	rk_mem_put(r);
}

/* The demand of a reader falls while it stays away. */
void
tier_readers_expire(struct tier_cache *c)
{
	int64_t now_ms = c->readers.expired_ms = rk_now(c->tier->env);

	rk_list_each_safe(&c->readers.all, m, next) {
		struct tier_reader *r = rk_of(m, struct tier_reader, lru);
		if (now_ms - r->used_ms >= FORGET_MS)
			forget(&c->readers, r);
		else
			(void)update(&c->readers, r, now_ms);
	}
}

static struct tier_reader *
find_or_add(struct tier_readers *all, uint64_t hash, int64_t offset, struct rk_ledger *ledger)
{
	struct tier_reader *nearest = NULL, *oldest = NULL;
	uint32_t count = 0;

	for (struct rk_node *n = rk_map_first(&all->by_partition, hash); n != NULL; n = rk_map_next(n), count++) {
		struct tier_reader *r = rk_of(n, struct tier_reader, node);
		if (r->from <= offset && offset <= r->to && (nearest == NULL || r->from > nearest->from))
			nearest = r;
		if (oldest == NULL || r->used_ms < oldest->used_ms)
			oldest = r;
	}
	if (nearest != NULL)
		return nearest;
	if (rk_limit_reached(TIER_PARTITION_READERS, count)) {
		forget(all, oldest);
	} else if (rk_limit_reached(TIER_READERS, all->by_partition.count)) {
		rk_ledger_count_overflow(ledger, RK_STATE_REMOTE_READERS);
		forget(all, rk_of(all->all.next, struct tier_reader, lru));
	}
	struct tier_reader *r = rk_new(struct tier_reader);
	r->from = r->to = offset;
	rk_list_init(&r->lru);
	rk_map_add(&all->by_partition, &r->node, hash);
	return r;
}

/* One response may take several reads, so only a read at a later time shows that the reader has returned. */
static void
measure(struct tier_reader *r, int64_t offset, int64_t now_ms)
{
	if (r->pending_bytes == 0 || now_ms == r->served_ms)
		return;
	if (offset > r->from) {
		r->read_bytes += r->pending_bytes;
		r->recent_bytes += r->pending_bytes - r->recent_bytes / 4;
		r->recent_ms += now_ms - r->served_ms - r->recent_ms / 4;
	}
	r->pending_bytes = 0;
}

int64_t
tier_readers_share(const struct tier_cache *c, int64_t bytes)
{
	int64_t available = tier_cache_bytes_max(c->tier) / 2, wanted = rk_max(c->readers.wanted_bytes, bytes);

	return wanted <= available ? bytes : (int64_t)((double)bytes * (double)available / (double)wanted);
}

struct tier_demand
tier_reader_arrives(struct tier_replica *replica, int64_t offset)
{
	struct tier_cache *c = replica->tier->cache;
	const struct rk_uuid *topic = &replica->at->topic->id;
	int64_t now_ms = rk_now(c->tier->env);

	if (now_ms - c->readers.expired_ms >= EXPIRE_MS)
		tier_readers_expire(c);
	struct tier_reader *r = find_or_add(&c->readers, rk_hash(topic, sizeof *topic, (uint64_t)replica->at->index), offset,
	    c->tier->env->ledger);
	measure(r, offset, now_ms);
	r->from = offset;
	r->used_ms = now_ms;
	rk_list_del(&r->lru);
	rk_list_add(&c->readers.all, &r->lru);
	c->readers.current = r;
	struct tier_demand demand = update(&c->readers, r, now_ms);
	int64_t share = tier_readers_share(c, r->wanted_bytes), block = rk_min(demand.block_bytes, share);
	return (struct tier_demand){ block, share - block }; /* many readers keep the store busy without read-ahead */
}

void
tier_reader_served(struct tier_cache *c, const struct tier_block *b, uint32_t bytes)
{
	struct tier_reader *r = c->readers.current;

	r->pending_bytes += bytes;
	r->served_ms = rk_now(c->tier->env);
	r->to = b->cached->segment->start + b->batch[b->batches - 1].offset;
	r->least_block_bytes = tier_least_block_bytes(b->cached);
	rk_assert(r->from < r->to);
}

void
tier_readers_free(struct tier_cache *c)
{
	rk_list_each_safe(&c->readers.all, m, next)
		forget(&c->readers, rk_of(m, struct tier_reader, lru));
	rk_assert(c->readers.wanted_bytes == 0);
	rk_map_free(&c->readers.by_partition);
}
