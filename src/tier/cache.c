/* cache.c - see cache.h. */
#include "src/tier/cache.h"
#include "base/logging/rare.h"

/* Kafka refuses other folders in a log directory, and deletes the .tmp files in this one. */
#define FOLDER "remote-log-index-cache"
enum { SEGMENTS_MAX = 4096, DISK_RESERVE_MAX = 1 << 30, CHUNKS_PER_BLOCK = 4 };
enum { PROTECTED_MS = 2000, ABANDONED_MS = 60000 }; /* until a reader, and read-ahead, may evict an unread block */
enum { PAUSED_MS = 250 };                           /* until a reader may evict a partly read one */
enum { INDEX_ENTRY = 8, INDEX_READS_PER_READER = 4 };

uint32_t tier_block_bytes = 4 << 20;

struct tier_cache {
	struct tier *tier;
	struct rk_map by_id;
	struct rk_list segments, consumed, unread; /* least recently used first */
	const struct tier_block *current;          /* of the latest reader; its own read-ahead must not evict it */
	int64_t memory;
	uint32_t index_reads;
	uint64_t serial;
	int64_t download_ms; /* of the latest start */
};

static void
charge(struct tier_cache *c, int64_t bytes)
{
	c->memory += bytes;
	rk_assert(c->memory >= 0);
	rk_budget_add(&c->tier->env->budget, bytes);
}

static bool
memory_full(const struct tier_cache *c)
{
	return c->memory > tier_index_bytes_max(c->tier);
}

bool
tier_cache_full(const struct tier_cache *c)
{
	return c->by_id.count > SEGMENTS_MAX || memory_full(c);
}

static bool
block_path(const struct tier_block *b, char to[PATH_MAX])
{
	char name[sizeof FOLDER + 32];

	snprintf(name, sizeof name, FOLDER "/%" PRIu64 ".tmp", b->serial);
	return tier_path(b->cached->cache->tier, name, to);
}

/* --- Eviction. Responses that are being sent keep their files open. */

static void
drop_block(struct tier_block *b)
{
	struct tier_cache *c = b->cached->cache;
	char path[PATH_MAX];

	if (b->file == NULL)
		return;
	c->tier->stats.downloads -= b->op != NULL;
	c->tier->stats.cache_bytes -= b->range.len;
	charge(c, -(int64_t)(b->batches * sizeof *b->batch));
	st_remote_cancel(&b->op);
	rk_file_drop(b->file);
	if (c->tier->started && block_path(b, path))
		(void)!rk_path_remove(c->tier->env, path);
	rk_list_del(&b->lru);
	rk_mem_put(b->batch);
	b->file = NULL;
	b->batch = NULL;
	b->batches = 0;
}

static void
clear_segment(struct tier_cached *s)
{
	for (uint32_t i = 0; i < s->blocks; i++)
		drop_block(&s->block[i]);
	s->cache->index_reads -= s->op != NULL;
	charge(s->cache, -(int64_t)(s->blocks * sizeof *s->block) - (int64_t)s->aborted_count * ST_ABORTED_BYTES);
	if (s->manifest != NULL)
		charge(s->cache, -(int64_t)s->manifest->size);
	st_remote_cancel(&s->op);
	rk_mem_put(s->block);
	rk_mem_put(s->manifest);
	rk_mem_put(s->aborted);
	s->block = NULL;
	s->manifest = NULL;
	s->aborted = NULL;
	s->blocks = s->aborted_count = 0;
}

static void
drop_segment(struct tier_cached *s)
{
	clear_segment(s);
	rk_map_del(&s->cache->by_id, &s->node);
	rk_list_del(&s->lru);
	rk_mem_put(s->segment);
	rk_mem_put(s);
}

static bool
drop_oldest_segment(struct tier_cache *c, int64_t idle_ms)
{
	if (rk_list_empty(&c->segments))
		return false;
	struct tier_cached *s = rk_of(c->segments.next, struct tier_cached, lru);
	if (rk_now(c->tier->env) - s->used_ms < idle_ms)
		return false;
	drop_segment(s);
	return true;
}

/* The segments that readers are using stay, even above the limit. */
static void
trim_segments(struct tier_cache *c)
{
	while (tier_cache_full(c) && drop_oldest_segment(c, PROTECTED_MS))
		;
}

/* A block that a reader still wants stays for a while, or a small cache would serve nothing. */
static bool
drop_oldest_block(struct tier_cache *c, int64_t protected_ms)
{
	struct tier_block *unread = rk_list_empty(&c->unread) ? NULL : rk_of(c->unread.next, struct tier_block, lru);
	struct tier_block *b = rk_list_empty(&c->consumed) ? NULL : rk_of(c->consumed.next, struct tier_block, lru);

	if (unread != NULL && unread->hit && protected_ms == PROTECTED_MS)
		protected_ms = PAUSED_MS;
	if (unread != NULL && rk_now(c->tier->env) - unread->used_ms >= (b != NULL ? ABANDONED_MS : protected_ms))
		b = unread;
	if (b == NULL || b == c->current)
		return false;
	RK_RARE("tier: a cached block is evicted");
	drop_block(b);
	return true;
}

/* The cache shrinks before it would take the disk's last space from the logs. */
static int64_t
capacity(const struct tier_cache *c)
{
	const struct tier *t = c->tier;
	char path[PATH_MAX];
	struct rk_space space;

	if (!tier_path(t, FOLDER, path) || rk_space_of(t->env, path, &space) != RK_OK)
		return t->conf->rookery_remote_cache_bytes;
	return rk_min(t->conf->rookery_remote_cache_bytes,
	    t->stats.cache_bytes + space.free_bytes - rk_min(space.total_bytes / 20, DISK_RESERVE_MAX));
}

static bool
shrink_to(struct tier_cache *c, int64_t bytes, int64_t protected_ms)
{
	while (c->tier->stats.cache_bytes > rk_max(bytes, 0))
		if (!drop_oldest_block(c, protected_ms))
			return false;
	while (memory_full(c) && drop_oldest_block(c, protected_ms))
		;
	return !memory_full(c) || c->tier->stats.cache_bytes == 0;
}

void
tier_cache_expire(struct tier_cache *c)
{
	int64_t ttl_ms = c->tier->conf->remote_log_index_file_cache_ttl_ms;

	while (ttl_ms >= 0 && drop_oldest_segment(c, rk_max(ttl_ms, PROTECTED_MS)))
		;
	trim_segments(c);
	c->current = NULL;
	if (c->tier->stats.cache_bytes > 0)
		(void)shrink_to(c, capacity(c), PROTECTED_MS);
	if (rk_now(c->tier->env) - c->download_ms >= PROTECTED_MS)
		st_remote_trim(c->tier->remote);
}

/* --- Segments */

static struct tier_cached *
find(const struct tier_cache *c, struct rk_uuid id)
{
	for (struct rk_node *n = rk_map_first(&c->by_id, rk_hash(id.id, sizeof id, 0)); n != NULL; n = rk_map_next(n))
		if (rk_uuid_eq(rk_of(n, struct tier_cached, node)->segment->id, id))
			return rk_of(n, struct tier_cached, node);
	return NULL;
}

void
tier_cache_forget(struct tier_cache *c, struct rk_uuid id)
{
	struct tier_cached *s = find(c, id);

	if (s != NULL)
		drop_segment(s);
}

struct tier_cached *
tier_cache_segment(struct tier_cache *c, const struct st_remote_segment *segment)
{
	struct tier_cached *s = find(c, segment->id);

	if (s == NULL) {
		s = rk_new(struct tier_cached);
		*s = (struct tier_cached){ .cache = c, .segment = st_remote_segment_copy(segment) };
		rk_map_add(&c->by_id, &s->node, rk_hash(segment->id.id, sizeof segment->id, 0));
		rk_list_init(&s->lru);
	}
	s->used_ms = rk_now(c->tier->env);
	rk_list_del(&s->lru);
	rk_list_add(&c->segments, &s->lru);
	trim_segments(c);
	return s;
}

static enum rk_err
unavailable(const struct tier_cached *s)
{
	return s->failing ? RK_KAFKA_STORAGE_ERROR : RK_NOT_AT_HAND;
}

static bool
may_start(const struct tier_cached *s)
{
	return tier_running(s->cache->tier) && rk_now(s->cache->tier->env) >= s->retry_ms;
}

static bool
succeeded(struct tier_cached *s, const struct st_remote_result *result)
{
	struct tier *t = s->cache->tier;
	struct tier_replica *r = tier_replica_of(t, &s->segment->partition);
	const struct st_catalog_entry *e = st_catalog_entry(&t->catalog, s->segment->id);

	tier_arm(t, &t->read_timer, 0);
	if (result->cause == RK_OBJECT_OK)
		return true;
	RK_RARE("tier: a download for a reader fails");
	s->failing = true;
	s->retry_ms = rk_after(rk_now(t->env), t->conf->remote_log_manager_task_retry_backoff_ms);
	tier_count(t, r, TIER_FETCH, false, 0);
	if (r != NULL && e != NULL && e->segment.state == ST_COPY_FINISHED)
		tier_report(t, r, result->cause, "failed to read from remote storage (%s). Clients get a retriable error.",
		    result->why);
	return false;
}

/* The manifest has no checksum, so it is read again if an index does not match it. */
static bool
index_read_ended(struct tier_cached *s, const struct st_remote_result *result)
{
	s->op = NULL;
	s->cache->index_reads--;
	if (result->cause == RK_OBJECT_CORRUPT) {
		RK_RARE("tier: an index or manifest is damaged");
		clear_segment(s);
	}
	return succeeded(s, result);
}

static int64_t
block_bytes(const struct st_manifest *m)
{
	return rk_max(tier_block_bytes, m->transformed ? (int64_t)m->chunk_bytes * CHUNKS_PER_BLOCK : 0);
}

/* The first entry of the offset index with at least this position. */
static uint32_t
entry_from(struct rk_str index, int64_t pos)
{
	uint32_t low = 0, high = (uint32_t)index.len / INDEX_ENTRY;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (rk_get32(index.at + (size_t)middle * INDEX_ENTRY + 4) < pos)
			low = middle + 1;
		else
			high = middle;
	}
	return low * INDEX_ENTRY;
}

static void
divide(struct tier_cached *s, struct rk_str index)
{
	int64_t step = block_bytes(s->manifest), indexed = s->segment->start;
	uint32_t size = s->segment->bytes;

	s->block = rk_mem_get((size_t)(size / step + 1) * sizeof *s->block);
	for (uint32_t pos = 0; pos < size;) {
		uint32_t at = entry_from(index, pos + step);
		bool found = at + INDEX_ENTRY <= (uint32_t)index.len;
		uint32_t end = found ? (uint32_t)rk_min(rk_get32(index.at + at + 4), size) : size;
		struct tier_block *b = &s->block[s->blocks++];
		*b = (struct tier_block){ .cached = s, .range = { pos, end - pos, indexed } };
		rk_list_init(&b->lru);
		indexed = found ? s->segment->start + rk_get32(index.at + at) : 0;
		pos = end;
	}
	charge(s->cache, (int64_t)(s->blocks * sizeof *s->block));
}

static void
on_offset_index(void *arg, struct st_remote_result *result)
{
	if (index_read_ended(arg, result))
		divide(arg, result->bytes);
}

static void
on_txn_index(void *arg, struct st_remote_result *result)
{
	struct tier_cached *s = arg;

	if (!index_read_ended(s, result))
		return;
	s->aborted = rk_mem_str(result->bytes.at, (size_t)result->bytes.len);
	s->aborted_count = (uint32_t)result->bytes.len / ST_ABORTED_BYTES;
	charge(s->cache, (int64_t)s->aborted_count * ST_ABORTED_BYTES);
}

static void
on_manifest(void *arg, struct st_remote_result *result)
{
	struct tier_cached *s = arg;

	if (!index_read_ended(s, result))
		return;
	s->manifest = result->manifest;
	result->manifest = NULL;
	charge(s->cache, s->manifest->size);
	if (s->segment->bytes <= block_bytes(s->manifest))
		divide(s, rk_lit(""));
}

static enum rk_err
read_index(struct tier_cached *s, enum st_remote_index which, st_remote_done *done)
{
	struct tier *t = s->cache->tier;
	int64_t max = memory_full(s->cache) ? 1 : (int64_t)t->conf->remote_log_reader_threads * INDEX_READS_PER_READER;

	if (s->op == NULL && may_start(s) && tier_may_start(t, s->cache->index_reads, max)) {
		s->cache->index_reads++;
		s->op = s->manifest == NULL ? st_remote_read_manifest(t->remote, s->segment, on_manifest, s)
					    : st_remote_read_index(t->remote, s->segment, s->manifest, which, done, s);
	}
	return unavailable(s);
}

enum rk_err
tier_cache_blocks(struct tier_cached *s)
{
	return s->block != NULL ? RK_OK : read_index(s, ST_INDEX_OFFSET, on_offset_index);
}

enum rk_err
tier_cache_aborted(struct tier_cached *s)
{
	return s->aborted != NULL || s->segment->txn_empty ? RK_OK : read_index(s, ST_INDEX_TXN, on_txn_index);
}

/* --- Blocks */

static void
touch(struct tier_block *b)
{
	b->used_ms = rk_now(b->cached->cache->tier->env);
	rk_list_del(&b->lru);
	rk_list_add(b->consumed ? &b->cached->cache->consumed : &b->cached->cache->unread, &b->lru);
}

void
tier_cache_consumed(struct tier_block *b)
{
	b->consumed = true;
	touch(b);
}

static void
on_block(void *arg, struct st_remote_result *result)
{
	struct tier_block *b = arg;
	struct tier_cache *c = b->cached->cache;

	b->op = NULL;
	b->corrupt = result->cause == RK_OBJECT_CORRUPT;
	c->tier->stats.downloads--;
	if (!succeeded(b->cached, result)) {
		drop_block(b);
		return;
	}
	b->cached->failing = false;
	b->batch = result->batch;
	b->batches = result->batches;
	b->end = b->cached->segment->start + b->batch[b->batches - 1].offset;
	result->batch = NULL;
	charge(c, (int64_t)(b->batches * sizeof *b->batch));
	c->tier->stats.downloaded_bytes += b->range.len;
	b->consumed = b->hit = false;
	touch(b);
}

static void
download(struct tier_block *b, bool prefetch)
{
	struct tier_cached *s = b->cached;
	struct tier *t = s->cache->tier;
	char folder[PATH_MAX], path[PATH_MAX];

	b->serial = ++s->cache->serial;
	b->prefetched = prefetch;
	if (!tier_path(t, FOLDER, folder) || !block_path(b, path) || rk_dir_make(t->env, folder) != RK_OK
	    || rk_file_open(t->env, path, RK_OPEN_CREATE, &b->file) != RK_OK) {
		b->file = NULL;
		(void)succeeded(s, &(struct st_remote_result){ .cause = RK_OBJECT_LOCAL,
			.why = "no file can be created in " FOLDER "; check the log directory's free space" });
		return;
	}
	t->stats.cache_bytes += b->range.len;
	t->stats.downloads++;
	s->cache->download_ms = rk_now(t->env);
	b->op = st_remote_download(t->remote, s->segment, s->manifest, b->range, b->file, on_block, b);
}

enum rk_err
tier_cache_load(struct tier_block *b)
{
	struct tier_cached *s = b->cached;
	struct tier_cache *c = s->cache;

	c->current = b;
	if (b->batch != NULL) {
		b->hit = true;
		touch(b);
		return RK_OK;
	}
	if (b->op != NULL || !may_start(s))
		return unavailable(s);
	if (b->corrupt) { /* the damage may have been in the manifest or the index */
		RK_RARE("tier: a damaged block is downloaded again");
		clear_segment(s);
		s->failing = true;
		return tier_cache_blocks(s);
	}
	if (tier_may_start(c->tier, c->tier->stats.downloads, tier_downloads_max(c->tier))
	    && shrink_to(c, capacity(c) - b->range.len, PROTECTED_MS))
		download(b, false);
	return unavailable(s);
}

/* Read-ahead leaves a fifth of the downloads and of the space to readers that wait. */
bool
tier_cache_prefetch(struct tier_block *b)
{
	struct tier_cache *c = b->cached->cache;
	int64_t max = tier_downloads_max(c->tier) * 4 / 5;

	if (b->file != NULL)
		return true;
	if (b->corrupt || !may_start(b->cached) || max == 0 || !tier_may_start(c->tier, c->tier->stats.downloads, max))
		return false;
	int64_t room = capacity(c) / 5 * 4 - b->range.len;
	if (room >= 0 && shrink_to(c, room, ABANDONED_MS))
		download(b, true);
	return b->file != NULL;
}

/* --- Life cycle */

struct tier_cache *
tier_cache_new(struct tier *t)
{
	struct tier_cache *c = rk_new(struct tier_cache);

	c->tier = t;
	rk_list_init(&c->segments);
	rk_list_init(&c->consumed);
	rk_list_init(&c->unread);
	return c;
}

struct leftovers {
	struct st_dir *dir;
	char folder[PATH_MAX];
};

static void
remove_leftover(void *arg, const char *name, bool is_dir)
{
	const struct leftovers *in = arg;
	char path[PATH_MAX];

	if (!is_dir && snprintf(path, sizeof path, "%s/%s", in->folder, name) < PATH_MAX)
		st_dir_remove_later(in->dir, path, false, 0);
}

void
tier_cache_clear_files(struct tier_cache *c)
{
	struct leftovers in;

	c->serial = rk_chance(c->tier->env) >> 1;
	for (uint32_t i = 0; i < core_dirs(c->tier->core); i++) {
		in.dir = core_dir(c->tier->core, i);
		if (!st_dir_failed(in.dir) && snprintf(in.folder, PATH_MAX, "%s/" FOLDER, st_dir_path(in.dir)) < PATH_MAX)
			(void)!rk_dir_list(c->tier->env, in.folder, remove_leftover, &in);
	}
	core_dirs_tick(c->tier->core);
}

void
tier_cache_free(struct tier_cache *c)
{
	while (drop_oldest_segment(c, INT64_MIN))
		;
	rk_assert(c->memory == 0);
	rk_map_free(&c->by_id);
	rk_mem_put(c);
}
