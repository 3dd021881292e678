/* blocks.c - the cached blocks: their downloads, failures and eviction. See cache.h.
 *
 * A failure concerns one section. It has its own backoff and is retried alone, so its readers cost the readers of the
 * other sections neither their blocks nor their downloads. A damaged batch becomes a section of its own. */
#include "base/direct/buffer.h"
#include "base/logging/rare.h"
#include "src/tier/cache.h"

enum { ABANDONED_MS = 60000 }; /* until read-ahead may evict an unread block, and a consumed one is freed */
enum { PAUSED_MS = 250 };      /* until a reader may evict a partly read block */
enum { CONSUMED_FRACTION = 4 }; /* of the cache keeps consumed blocks for other readers; beyond it they are reused */
enum { SCAN_BLOCKS = 4 };       /* a longer section is scanned and divided first, because its index is sparse */
enum { DOUBLINGS_MAX = 6, DAMAGED_BACKOFF_MAX_MS = 30000 };

static int64_t
size_of(const struct tier_block *b)
{
	return b->buffer == NULL ? 0 : b->buffer->size;
}

static bool
has_failed(const struct tier_block *b)
{
	return b->op == NULL && b->batch == NULL;
}

static void
point_sections(const struct tier_block *b, struct tier_block *to)
{
	struct tier_section *x = &b->cached->section[tier_section_at(b->cached, b->range.pos)];

	for (; x->pos < b->range.pos + b->range.len; x++) {
		rk_assert(x->block == (to == NULL ? b : NULL));
		x->block = to;
	}
}

static struct st_remote_range
range_of(const struct tier_cached *s, uint32_t first, uint32_t end)
{
	const struct tier_section *x = &s->section[first];

	rk_assert(first < end && end <= s->sections);
	return (struct st_remote_range){ x->pos, s->section[end].pos - x->pos, s->segment->start + x->indexed, x->is_base };
}

static struct tier_block *
add_block(struct tier_cached *s, struct st_remote_range range, uint32_t failures)
{
	struct tier_block *b = rk_new(struct tier_block);

	*b = (struct tier_block){ .cached = s, .range = range, .failures = failures };
	rk_list_init(&b->lru);
	point_sections(b, b);
	tier_cache_charge(s->cache, sizeof *b);
	return b;
}

/* --- Eviction. Responses that are being sent keep their buffers, which the memory budget counts. */

void
tier_block_drop(struct tier_block *b)
{
	struct tier_cache *c = b->cached->cache;

	point_sections(b, NULL);
	if (c->current == b)
		c->current = NULL;
	c->tier->stats.downloads -= b->op != NULL;
	c->tier->stats.cache_bytes -= size_of(b);
	c->consumed_bytes -= b->consumed ? size_of(b) : 0;
	tier_cache_charge(c, -(int64_t)(sizeof *b + b->batches * sizeof *b->batch));
	st_remote_cancel(&b->op);
	if (b->buffer != NULL)
		rk_buffer_drop(b->buffer);
	rk_list_del(&b->lru);
	rk_mem_put(b->batch);
	rk_mem_put(b);
}

static struct tier_block *
oldest(const struct rk_list *blocks)
{
	return rk_list_empty(blocks) ? NULL : rk_of(blocks->next, struct tier_block, lru);
}

/* A block that a reader still wants stays for a while, or a small cache would serve nothing. */
static bool
drop_oldest_block(struct tier_cache *c, int64_t protected_ms)
{
	struct tier_block *unread = oldest(&c->unread), *b = oldest(&c->consumed);

	if (unread != NULL && unread->hit && protected_ms == TIER_PROTECTED_MS)
		protected_ms = PAUSED_MS;
	if (unread != NULL && rk_now(c->tier->env) - unread->used_ms >= (b != NULL ? ABANDONED_MS : protected_ms))
		b = unread;
	if (b == NULL || b == c->current)
		return false;
	RK_RARE("tier: a cached block is evicted");
	tier_block_drop(b);
	return true;
}

static bool
shrink_to(struct tier_cache *c, int64_t bytes, int64_t protected_ms)
{
	while (c->tier->stats.cache_bytes > rk_max(bytes, 0))
		if (!drop_oldest_block(c, protected_ms))
			return false;
	while (tier_cache_memory_full(c) && drop_oldest_block(c, protected_ms))
		;
	return !tier_cache_memory_full(c) || c->tier->stats.cache_bytes == 0;
}

void
tier_blocks_expire(struct tier_cache *c)
{
	c->current = NULL;
	for (struct tier_block *b; (b = oldest(&c->consumed)) != NULL && rk_now(c->tier->env) - b->used_ms >= ABANDONED_MS;)
		tier_block_drop(b);
	(void)shrink_to(c, tier_cache_bytes_max(c->tier), TIER_PROTECTED_MS);
}

/* Rounds up by at most an eighth, so that a buffer fits a later block of about the same length. */
static uint32_t
buffer_size(uint32_t len)
{
	uint32_t step = 1;

	while (step <= len / 16)
		step *= 2;
	return (len + step - 1) / step * step;
}

/* New memory would cost a page fault for every 4 KiB. Evicts consumed blocks down to their part of the cache, or to
 * make the cache fit in limit, and returns the first suitable buffer among them, or NULL. */
static struct rk_buffer *
reuse_buffer(struct tier_cache *c, uint32_t size, int64_t limit)
{
	struct rk_buffer *buffer = NULL;
	struct tier_block *b;

	while (buffer == NULL && (b = oldest(&c->consumed)) != NULL && b != c->current
	    && (c->consumed_bytes > tier_cache_bytes_max(c->tier) / CONSUMED_FRACTION || c->tier->stats.cache_bytes > limit)) {
		if (b->buffer->refs == 1 && size_of(b) >= size && size_of(b) <= (int64_t)size + size / 4)
			rk_buffer_hold(buffer = b->buffer);
		tier_block_drop(b);
	}
	return buffer;
}

/* Clients that do not read their responses fill the budget with evicted blocks, until the node closes their
 * connections. Meanwhile, only readers that wait get memory, and only from the room below the budget's ceiling. */
static bool
budget_allows(const struct rk_budget *budget, uint32_t size, bool prefetch)
{
	return !rk_budget_full(budget)
	    || (!prefetch && rk_budget_used(budget) + size <= budget->ceiling - budget->limit / 2);
}

/* Read-ahead leaves a fifth of the space to readers that wait. NULL: there is no room now. */
static struct rk_buffer *
take_buffer(struct tier_cache *c, uint32_t len, bool prefetch)
{
	int64_t capacity = prefetch ? tier_cache_bytes_max(c->tier) / 5 * 4 : tier_cache_bytes_max(c->tier);
	uint32_t size = buffer_size(len);

	if ((prefetch && size > capacity) || !budget_allows(&c->tier->env->budget, size, prefetch))
		return NULL;
	struct rk_buffer *reused = reuse_buffer(c, size, capacity - size);
	if (reused != NULL)
		size = reused->size;
	if (shrink_to(c, capacity - size, prefetch ? ABANDONED_MS : TIER_PROTECTED_MS))
		return reused != NULL ? reused : rk_buffer_new(c->tier->env, size);
	if (reused != NULL)
		rk_buffer_drop(reused);
	return NULL;
}

static void
touch(struct tier_block *b)
{
	b->used_ms = rk_now(b->cached->cache->tier->env);
	rk_list_del(&b->lru);
	rk_list_add(b->consumed ? &b->cached->cache->consumed : &b->cached->cache->unread, &b->lru);
}

void
tier_block_served(struct tier_block *b, uint32_t end)
{
	bool consumed = end == b->range.len;

	rk_assert(b->batch != NULL && end <= b->range.len);
	b->cached->cache->consumed_bytes += (consumed - b->consumed) * size_of(b);
	b->consumed = consumed;
	touch(b);
}

/* --- Downloads */

/* Drops the block, and makes sections begin and end with the damage, as far as the download has shown its extent. */
static void
isolate_damage(struct tier_block *b, const struct st_remote_result *r)
{
	struct tier_cached *s = b->cached;
	const struct tier_section *x = &s->section[tier_section_at(s, r->resumed_pos)];
	bool has_prefix = r->batches > 0 && b->range.pos + r->batch[r->batches - 1].pos == r->damaged_pos;
	int64_t base = r->resumed_pos == 0 ? 0
	    : kp_batch_base(b->buffer->bytes + (r->resumed_pos - b->range.pos)) - s->segment->start;

	tier_block_drop(b);
	if (x->pos < r->resumed_pos && x->from < base && base < x[1].from)
		tier_section_cut(s, r->resumed_pos, (uint32_t)base);
	if (has_prefix)
		tier_section_cut(s, r->damaged_pos, r->batch[r->batches - 1].offset);
}

/* Replaces the block with the failure of the damaged section. If the store has failed, that is the first one. */
static void
record_failure(struct tier_block *b, const struct st_remote_result *result)
{
	struct tier_cached *s = b->cached;
	struct tier *t = s->cache->tier;
	bool corrupt = result->cause == RK_OBJECT_CORRUPT;
	uint32_t pos = corrupt ? result->damaged_pos : b->range.pos, earlier = b->failures;
	int64_t backoff_ms = t->conf->remote_log_manager_task_retry_backoff_ms;

	rk_assert(s->section[tier_section_at(s, pos)].block == b);
	tier_cache_report(s, result);
	if (corrupt) {
		isolate_damage(b, result);
		tier_cache_doubt(s->cache, s->segment->id);
	} else {
		tier_block_drop(b);
	}
	uint32_t section = tier_section_at(s, pos);
	if (corrupt && backoff_ms < DAMAGED_BACKOFF_MAX_MS)
		backoff_ms = rk_min(backoff_ms << earlier, DAMAGED_BACKOFF_MAX_MS);
	b = add_block(s, range_of(s, section, section + 1), corrupt ? (uint32_t)rk_min(earlier + 1, DOUBLINGS_MAX) : 1);
	b->corrupt = corrupt;
	b->retry_ms = rk_after(rk_now(t->env), backoff_ms);
}

/* The batches tell exactly where each later section of the block, and the one after it, begins. */
static void
learn_offsets(struct tier_block *b, const struct st_batch_end *batch, uint32_t batches)
{
	struct tier_section *x = &b->cached->section[tier_section_at(b->cached, b->range.pos)];

	rk_assert(batches > 0 && batch[batches - 1].pos == b->range.len);
	for (uint32_t i = 0; x->pos < b->range.pos + b->range.len;) {
		x++;
		while (b->range.pos + batch[i].pos < x->pos)
			i++;
		x->from = batch[i].offset;
	}
}

static void
on_block(void *arg, struct st_remote_result *result)
{
	struct tier_block *b = arg;
	struct tier_cached *s = b->cached;
	struct tier *t = s->cache->tier;

	b->op = NULL;
	t->stats.downloads--;
	t->stats.downloaded_bytes += result->downloaded_bytes;
	tier_arm(t, &t->read_timer, 0);
	if (result->cause != RK_OBJECT_OK) {
		record_failure(b, result);
		return;
	}
	learn_offsets(b, result->batch, result->batches);
	if (b->buffer == NULL) {
		uint32_t section = tier_section_at(s, b->range.pos);
		tier_block_drop(b);
		tier_section_split(s, section, result->batch, result->batches);
		return;
	}
	b->failures = 0;
	b->batch = result->batch;
	b->batches = result->batches;
	result->batch = NULL;
	tier_cache_charge(s->cache, (int64_t)(b->batches * sizeof *b->batch));
	touch(b);
}

/* A block ends before the next one, and a failed section is retried alone. */
static struct st_remote_range
plan(const struct tier_cached *s, uint32_t first, int64_t bytes)
{
	uint32_t end = first + 1;

	bytes = rk_max(bytes, tier_readers_share(s->cache, tier_least_block_bytes(s)));
	while (s->section[first].block == NULL && end < s->sections && s->section[end].block == NULL
	    && !s->section[end].damaged && s->section[end + 1].pos - s->section[first].pos <= bytes)
		end++;
	return range_of(s, first, end);
}

/* The section has no block, or a failure whose backoff has ended. */
static void
download(struct tier_cached *s, uint32_t section, int64_t bytes, bool prefetch)
{
	struct tier *t = s->cache->tier;
	struct st_remote_range range = plan(s, section, bytes);
	struct tier_block *failed = s->section[section].block;
	uint32_t failures = failed != NULL ? failed->failures : 0;
	struct rk_buffer *buffer = NULL;

	if (!s->section[section].scanned && range_of(s, section, section + 1).len > (int64_t)SCAN_BLOCKS * tier_block_bytes)
		range = range_of(s, section, section + 1);
	else if ((buffer = take_buffer(s->cache, range.len, prefetch)) == NULL)
		return;
	if (failed != NULL && failed->corrupt)
		RK_RARE("tier: a damaged block is downloaded again");
	if (failed != NULL)
		tier_block_drop(failed);
	struct tier_block *b = add_block(s, range, failures);
	b->buffer = buffer;
	t->stats.cache_bytes += size_of(b);
	t->stats.downloads++;
	s->cache->download_ms = rk_now(t->env);
	b->op = st_remote_download(t->remote, s->segment, s->manifest, range, buffer, on_block, b);
}

static bool
may_download(const struct tier *t, const struct tier_block *b, int64_t max)
{
	return (b == NULL || (has_failed(b) && rk_now(t->env) >= b->retry_ms)) && tier_running(t) && max > 0
	    && tier_may_start(t, t->stats.downloads, max);
}

/* The index has only the last offset of the next section's first batch, so its other offsets seem to be damaged too. */
static void
learn_end_of_damage(struct tier_cached *s, uint32_t section)
{
	struct tier_section *next = &s->section[section + 1];

	if (section + 1 == s->sections || next->is_base)
		return;
	const struct tier_block *b = tier_block_prefetch(s, section + 1, 0);
	if (b == NULL || b->batch == NULL)
		return;
	next->from = next->indexed = (uint32_t)rk_max(kp_batch_base(b->buffer->bytes) - s->segment->start, next[-1].from);
	next->is_base = true;
}

static enum rk_err
refuse_damaged(struct tier_cached *s, const struct tier_section *x)
{
	char why[160];

	snprintf(why, sizeof why, "the offsets %" PRId64 " to %" PRId64 " were damaged before they were copied, so consumers "
	    "must seek past them", s->segment->start + x->from, s->segment->start + x[1].from - 1);
	tier_cache_report(s, &(struct st_remote_result){ .cause = RK_OBJECT_LOCAL, .why = why });
	return RK_KAFKA_STORAGE_ERROR;
}

enum rk_err
tier_block_load(struct tier_cached *s, uint32_t section, int64_t bytes)
{
	struct tier *t = s->cache->tier;

	s->cache->current = NULL;
	if (s->section[section].damaged)
		return refuse_damaged(s, &s->section[section]);
	if (s->section[section].block != NULL && s->section[section].block->corrupt)
		learn_end_of_damage(s, section);
	if (may_download(t, s->section[section].block, tier_downloads_max(t)))
		download(s, section, bytes, false);
	struct tier_block *b = s->cache->current = s->section[section].block;
	if (b == NULL || b->batch == NULL)
		return b != NULL && b->failures > 0 ? RK_KAFKA_STORAGE_ERROR : RK_NOT_AT_HAND;
	b->hit = true;
	touch(b);
	return RK_OK;
}

/* Read-ahead leaves a fifth of the downloads to readers that wait, and never retries a damaged section. */
const struct tier_block *
tier_block_prefetch(struct tier_cached *s, uint32_t section, int64_t bytes)
{
	struct tier *t = s->cache->tier;
	const struct tier_block *b = s->section[section].block;

	if ((b == NULL || !b->corrupt) && !s->section[section].damaged && may_download(t, b, tier_downloads_max(t) * 4 / 5))
		download(s, section, bytes, true);
	b = s->section[section].block;
	return b != NULL && b->failures == 0 ? b : NULL;
}

/* --- Invariants */

static void
check_block(const struct tier_block *b, const struct tier_section *first)
{
	rk_assert(rk_list_empty(&b->lru) == (b->batch == NULL));
	rk_assert(b->batch == NULL || (b->op == NULL && b->failures == 0 && size_of(b) >= b->range.len));
	rk_assert(!has_failed(b) || (b->failures > 0 && b->buffer == NULL));
	rk_assert(b->failures == 0 || first[1].pos == b->range.pos + b->range.len);
}

void
tier_blocks_check(const struct tier_cache *c)
{
	int64_t bytes = 0, consumed_bytes = 0;
	uint32_t buffers = 0, downloads = 0;

	rk_list_each(&c->segments, m) {
		const struct tier_cached *s = rk_of(m, struct tier_cached, lru);
		for (uint32_t i = 0; i < s->sections; i++) {
			const struct tier_section *x = &s->section[i];
			const struct tier_block *b = x->block;
			rk_assert(x->pos < x[1].pos);
			rk_assert(b == NULL || (b->range.pos <= x->pos && x[1].pos <= b->range.pos + b->range.len));
			if (b == NULL || b->range.pos != x->pos)
				continue;
			check_block(b, x);
			bytes += size_of(b);
			consumed_bytes += b->consumed ? size_of(b) : 0;
			buffers += b->buffer != NULL;
			downloads += b->op != NULL;
		}
	}
	rk_assert(bytes == c->tier->stats.cache_bytes && consumed_bytes == c->consumed_bytes);
	rk_assert(downloads == c->tier->stats.downloads);
	rk_assert(bytes <= tier_cache_bytes_max(c->tier) || buffers == 1);
}
