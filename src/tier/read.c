/* read.c - serves a log's remote range from the cache (struct st_remote_reader). */
#include "base/logging/rare.h"
#include "src/tier/cache.h"

enum { POLL_MS = 100, AHEAD_BLOCKS = 12, AHEAD_SEGMENTS = 24 };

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

/* Consumers reset their position after OFFSET_OUT_OF_RANGE, so only a leader with current metadata says that. */
enum rk_err
tier_hole_error(struct tier_replica *r, int64_t offset)
{
	RK_RARE("tier: a read finds a hole in the remote range");
	tier_schedule_later(r);
	if (!r->at->leads || !tier_synced(r) || tier_needs_recovery(r) || offset < tier_readable_start(r))
		return RK_REPLICA_NOT_AVAILABLE;
	tier_report(r->tier, r, RK_OBJECT_MISSING,
	    "no remote segment in " ST_REMOTE_TOPIC " has offset %" PRId64 ". Consumers "
	    "must seek past the missing records.", offset);
	return RK_OFFSET_OUT_OF_RANGE;
}

/* Reads one block ahead at first, and the whole window once a reader has arrived at a prefetched block. */
static void
prefetch(struct tier_replica *r, uint32_t link, const struct tier_block *current)
{
	const struct tier_chain *c = &r->chain;
	int64_t window = current->prefetched ? (int64_t)AHEAD_BLOCKS * tier_block_bytes : 1;
	uint32_t first = (uint32_t)(current - current->cached->block) + 1;
	bool room = true;

	for (uint32_t i = link; i < c->count && i < link + AHEAD_SEGMENTS && c->link[i].from < c->key.local_start; i++) {
		if (i > link && tier_cache_full(r->tier->cache))
			return;
		struct tier_cached *s = tier_cache_segment(r->tier->cache, c->link[i].segment);
		enum rk_err err = tier_cache_blocks(s);
		if (r->read_committed)
			(void)tier_cache_aborted(s);
		if (window <= 0) /* the segment after the window has been opened */
			return;
		if (err != RK_OK)
			window -= s->segment->bytes;
		for (uint32_t k = i == link ? first : 0; k < s->blocks && window > 0; k++) {
			if (k + 1 < s->blocks && s->block[k + 1].range.indexed <= c->link[i].from)
				continue;
			room = room && tier_cache_prefetch(&s->block[k]);
			window -= s->block[k].range.len;
		}
		if (window <= 0 && !current->prefetched)
			return;
	}
}

/* NULL: the segment has no batch from the offset on. */
static struct tier_block *
block_of(const struct tier_cached *s, int64_t offset)
{
	uint32_t i = 0;

	while (i + 1 < s->blocks && s->block[i + 1].range.indexed <= offset)
		i++;
	while (i < s->blocks && s->block[i].end != 0 && s->block[i].end <= offset)
		i++;
	return i < s->blocks ? &s->block[i] : NULL;
}

enum rk_err
tier_locate(struct tier_replica *r, int64_t offset, bool read_ahead, struct st_remote_run *run)
{
	const struct tier_chain *c = tier_chain(r);

	*run = (struct st_remote_run){ 0 };
	if (c == NULL)
		return RK_KAFKA_STORAGE_ERROR;
	for (uint32_t i = tier_chain_find(c, offset); run->count == 0
	    && offset < c->key.local_start; offset = c->link[i++].to) {
		if (i == c->count || c->link[i].from > offset)
			return tier_hole_error(r, offset);
		struct tier_cached *s = tier_cache_segment(r->tier->cache, c->link[i].segment);
		enum rk_err err = tier_cache_blocks(s);
		struct tier_block *b = block_of(s, offset);
		if (b != NULL)
			err = tier_cache_load(b);
		if (b != NULL && read_ahead && err != RK_KAFKA_STORAGE_ERROR)
			prefetch(r, i, b);
		if (err != RK_OK)
			return err;
		if (b == NULL)
			continue;
		int64_t base = s->segment->start;
		uint32_t first = st_batches_up_to(b->batch, b->batches, offset - base);
		*run = (struct st_remote_run){ b->file, first == 0 ? 0 : b->batch[first - 1].pos, base, b->batch + first,
			st_batches_up_to(b->batch, b->batches, c->link[i].to - base) - first };
		r->tier->located = b;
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
	    ? RK_NOT_AT_HAND : tier_locate(r, offset, true, run));
}

static void
served(void *partition, uint32_t pos, uint32_t len)
{
	struct tier_replica *r = ((struct core_partition *)partition)->tier;

	tier_count(r->tier, r, TIER_FETCH, true, len);
	r->tier->fetch_quota.bytes += len;
	if (pos + len == r->tier->located->range.len)
		tier_cache_consumed(r->tier->located);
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
	for (uint32_t i = tier_chain_find(c, offset); offset < c->key.local_start; offset = c->link[i - 1].to) {
		if (i == c->count || c->link[i].from > offset) { /* the hole may have had markers */
			RK_RARE("tier: a hole may hide transaction markers");
			enum rk_err err = tier_hole_error(r, offset);
			return err == RK_OFFSET_OUT_OF_RANGE ? RK_KAFKA_STORAGE_ERROR : err;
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
	t->hooks.reader = (struct st_remote_reader){ locate, served, aborted, tier_seek, tier_seek_cancel };
}
