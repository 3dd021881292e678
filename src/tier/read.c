/* read.c - serves a log's remote range from the cache (struct st_remote_reader). */
#include "base/logging/rare.h"
#include "src/tier/cache.h"

enum { POLL_MS = 100, AHEAD_SEGMENTS = 24 };

/* The poll covers what ends without an event: a backoff, a quota, or a full cache. */
static enum rk_err
wait_unless_ok(struct tier_replica *r, enum rk_err err)
{
	if (err != RK_OK && rk_list_empty(&r->reading)) {
		rk_list_add(&r->tier->reading, &r->reading);
		tier_arm(r->tier, &r->tier->read_timer, POLL_MS);
	}
	return err;
}

static void
wake_readers(struct rk_timer *timer, int64_t now_ms)
{
	struct tier *t = rk_of(timer, struct tier, read_timer);

	(void)now_ms;
	if (!tier_running(t))
		return;
	rk_list_each_safe(&t->reading, m, next) {
		rk_list_del(m);
		core_wake_readers(rk_of(m, struct tier_replica, reading)->at);
	}
	tier_seeks_resume(t);
	if (!rk_list_empty(&t->seeks))
		tier_arm(t, timer, POLL_MS);
}

/* Never OFFSET_OUT_OF_RANGE: consumers would reset their position, and skip intact records too. The task reports it. */
enum rk_err
tier_hole_error(struct tier_replica *r, int64_t offset)
{
	RK_RARE("tier: a read finds a hole in the remote range");
	tier_schedule_later(r);
	return !r->at->leads || !tier_synced(r) || tier_needs_recovery(r) || offset < tier_readable_start(r)
	    ? RK_REPLICA_NOT_AVAILABLE : RK_KAFKA_STORAGE_ERROR;
}

/* Starts the missing blocks that begin within window bytes from pos on. False: the next one cannot be started now. */
static bool
prefetch_blocks(struct tier_cached *s, uint32_t pos, int64_t window, int64_t block_bytes)
{
	for (int64_t end = rk_min(pos + window, s->segment->bytes); pos < end;) {
		const struct tier_block *b = tier_block_prefetch(s, tier_section_at(s, pos), block_bytes);
		if (b == NULL)
			return false;
		pos = b->range.pos + b->range.len;
	}
	return true;
}

/* The reader is at pos in the link's segment. Indexes are read twice as far ahead as records. */
static void
prefetch(struct tier_replica *r, uint32_t link, uint32_t pos, struct tier_demand demand)
{
	const struct tier_chain *c = &r->chain;
	int64_t ahead = 0;
	bool room = true;

	for (uint32_t i = link; i < c->count && i < link + AHEAD_SEGMENTS && c->link[i].from < c->key.local_start; i++) {
		if (i > link && (ahead >= 2 * demand.window_bytes || tier_cache_full(r->tier->cache)))
			return;
		struct tier_cached *s = tier_cache_segment(r->tier->cache, c->link[i].segment);
		bool divided = tier_cache_sections(s) == RK_OK;
		if (r->read_committed)
			(void)tier_cache_aborted(s);
		if (i > link)
			pos = divided ? s->section[tier_section_of(s, c->link[i].from)].pos : 0;
		if (divided && room)
			room = prefetch_blocks(s, pos, demand.window_bytes - ahead, demand.block_bytes);
		ahead += s->segment->bytes - pos;
	}
}

/* Finds the run in a link, which is empty if the segment has no batch from the offset on. */
static enum rk_err
locate_in(struct tier_replica *r, uint32_t link, int64_t offset, struct tier_demand demand, struct st_remote_run *run)
{
	struct tier_cached *s = tier_cache_segment(r->tier->cache, r->chain.link[link].segment);
	enum rk_err err = tier_cache_sections(s);

	if (err != RK_OK)
		return err;
	uint32_t section = tier_section_of(s, offset), pos = s->section[section].pos;
	if (section == s->sections)
		return RK_OK;
	if ((err = tier_block_load(s, section, demand.block_bytes)) == RK_OK) {
		const struct tier_block *b = s->section[section].block;
		int64_t base = s->segment->start;
		uint32_t first = st_batches_up_to(b->batch, b->batches, offset - base);
		rk_assert(first < b->batches);
		*run = (struct st_remote_run){ b->buffer, first == 0 ? 0 : b->batch[first - 1].pos, base, b->batch + first,
			st_batches_up_to(b->batch, b->batches, r->chain.link[link].to - base) - first };
		pos = b->range.pos + run->pos;
	}
	if (err != RK_KAFKA_STORAGE_ERROR)
		prefetch(r, link, pos, demand);
	return err;
}

enum rk_err
tier_locate(struct tier_replica *r, int64_t offset, struct tier_demand demand, struct st_remote_run *run)
{
	const struct tier_chain *c = tier_chain(r);

	*run = (struct st_remote_run){ 0 };
	if (c == NULL)
		return RK_KAFKA_STORAGE_ERROR;
	for (uint32_t i = tier_chain_find(c, offset); run->count == 0
	    && offset < c->key.local_start; offset = c->link[i++].to) {
		if (i == c->count || c->link[i].from > offset)
			return tier_hole_error(r, offset);
		enum rk_err err = locate_in(r, i, offset, demand, run);
		if (err != RK_OK)
			return err;
	}
	return RK_OK;
}

static enum rk_err
locate(void *partition, int64_t offset, struct st_remote_run *run)
{
	struct tier_replica *r = ((struct core_partition *)partition)->tier;

	if (r == NULL)
		return RK_REPLICA_NOT_AVAILABLE;
	return wait_unless_ok(r, tier_quota_exceeded(r->tier, TIER_FETCH)
	    ? RK_NOT_AT_HAND : tier_locate(r, offset, tier_reader_arrives(r, offset), run));
}

static void
served(void *partition, uint32_t pos, uint32_t len)
{
	struct tier_replica *r = ((struct core_partition *)partition)->tier;
	struct tier_block *b = r->tier->cache->current;

	tier_count(r->tier, r, TIER_FETCH, true, len);
	r->tier->fetch_quota.bytes += len;
	tier_block_served(b, pos + len);
	tier_reader_served(r->tier->cache, b, len);
}

/* --- Aborted transactions. Each is listed in the segment of its marker, which may lie far after its records. */

/* Adds those with a marker between from and to. True: no later marker can concern a record below the limit. */
static bool
collect(const struct tier_cached *s, int64_t from, int64_t to, int64_t limit, struct rk_out *found)
{
	uint32_t low = 0, high = s->aborted_count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (st_aborted_read(s->aborted + (size_t)middle * ST_ABORTED_BYTES).last < from)
			low = middle + 1;
		else
			high = middle;
	}
	for (; low < s->aborted_count; low++) {
		struct st_aborted x = st_aborted_read(s->aborted + (size_t)low * ST_ABORTED_BYTES);
		if (x.last >= to)
			break;
		if (x.first < limit)
			rk_out_put(found, &x, sizeof x);
		if (x.stable >= limit)
			return true;
	}
	return false;
}

static enum rk_err
collect_all(struct tier_replica *r, int64_t offset, int64_t limit, struct rk_out *found)
{
	const struct tier_chain *c = tier_chain(r);
	struct st_aborted *local;
	uint32_t count;

	if (c == NULL)
		return RK_KAFKA_STORAGE_ERROR;
	if (offset < c->uploaders_start) /* until the leader has raised the log start */
		return RK_REPLICA_NOT_AVAILABLE;
	for (uint32_t i = tier_chain_find(c, offset); offset < c->key.local_start; offset = c->link[i - 1].to) {
		if (i == c->count || c->link[i].from > offset) { /* the hole may have had markers */
			RK_RARE("tier: a hole may hide transaction markers");
			return tier_hole_error(r, offset);
		}
		struct tier_cached *s = tier_cache_segment(r->tier->cache, c->link[i].segment);
		enum rk_err err = tier_cache_aborted(s);
		if (err != RK_OK || collect(s, offset, rk_min(c->link[i].to, c->key.local_start), limit, found))
			return err;
		i = c->link[i].next_aborts;
	}
	enum rk_err err = st_log_aborted(r->at->log, c->key.local_start, limit, found->arena, &local, &count);
	if (err == RK_OK && count > 0)
		rk_out_mem(found, local, count * (uint32_t)sizeof *local);
	return err;
}

static enum rk_err
aborted(void *partition, int64_t offset, int64_t limit, struct rk_arena *a, struct st_aborted **to, uint32_t *count)
{
	struct tier_replica *r = ((struct core_partition *)partition)->tier;
	struct rk_out found;

	if (r == NULL)
		return RK_REPLICA_NOT_AVAILABLE;
	r->read_committed = true;
	rk_out_init(&found, a);
	enum rk_err err = wait_unless_ok(r, collect_all(r, offset, limit, &found));
	struct rk_str all = rk_out_flat(&found, a);
	*to = (void *)(uintptr_t)all.at;
	*count = (uint32_t)rk_max(all.len, 0) / (uint32_t)sizeof **to;
	return a->over ? RK_NO_MEMORY : err;
}

void
tier_reads_init(struct tier *t)
{
	t->read_timer = TIER_TIMER(wake_readers);
	t->hooks.reader = (struct st_remote_reader){ locate, served, aborted, tier_seek, tier_seek_cancel, tier_may_skip };
}
