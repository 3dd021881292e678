/* cache.c - the cached segments: their manifests, sections and transaction indexes. See cache.h. */
#include "src/tier/cache.h"
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "base/wary.h"

#define OLD_FOLDER "remote-log-index-cache" /* in which earlier releases kept blocks as files */
enum { SECTIONS_PER_BLOCK = 16, INDEX_ENTRY = 8, INDEX_READS_PER_READER = 4 };

uint32_t tier_block_bytes = 4 << 20;

uint32_t
tier_section_bytes(void)
{
	return (uint32_t)rk_max(tier_block_bytes / SECTIONS_PER_BLOCK, 1);
}

void
tier_cache_charge(struct tier_cache *c, int64_t bytes)
{
	c->memory += bytes;
	rk_assert(c->memory >= 0);
	rk_budget_add(&c->tier->env->budget, bytes);
}

bool
tier_cache_memory_full(const struct tier_cache *c)
{
	return c->memory > tier_index_bytes_max(c->tier);
}

bool
tier_cache_full(const struct tier_cache *c)
{
	return rk_limit_exceeded(TIER_CACHED_SEGMENTS, c->by_id.count) || tier_cache_memory_full(c);
}

/* --- Eviction */

static void
clear_segment(struct tier_cached *s)
{
	for (uint32_t i = 0; i < s->sections; i++)
		if (s->section[i].block != NULL)
			tier_block_drop(s->section[i].block);
	s->cache->index_reads -= s->op != NULL;
	tier_cache_charge(s->cache,
	    -(int64_t)(s->sections * sizeof *s->section) - (int64_t)s->aborted_count * ST_ABORTED_BYTES);
	if (s->manifest != NULL)
		tier_cache_charge(s->cache, -(int64_t)s->manifest->size);
	st_remote_cancel(&s->op);
	rk_mem_put(s->section);
	rk_mem_put(s->manifest);
	rk_mem_put(s->aborted);
	s->section = NULL;
	s->manifest = NULL;
	s->aborted = NULL;
	s->sections = s->aborted_count = 0;
	s->doubt = TIER_DOUBT_NONE;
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
	while (tier_cache_full(c) && drop_oldest_segment(c, TIER_PROTECTED_MS))
		;
}

void
tier_cache_expire(struct tier_cache *c)
{
	int64_t ttl_ms = c->tier->conf->remote_log_index_file_cache_ttl_ms;

	while (ttl_ms >= 0 && drop_oldest_segment(c, rk_max(ttl_ms, TIER_PROTECTED_MS)))
		;
	trim_segments(c);
	tier_blocks_expire(c);
	tier_readers_expire(c);
	if (rk_now(c->tier->env) - c->download_ms >= TIER_PROTECTED_MS)
		st_remote_trim(c->tier->remote);
	if (rk_wary)
		tier_blocks_check(c);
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

void
tier_cache_doubt(struct tier_cache *c, struct rk_uuid id)
{
	struct tier_cached *s = find(c, id);

	if (s != NULL && s->section != NULL && s->doubt == TIER_DOUBT_NONE)
		s->doubt = TIER_DOUBT_MANIFEST;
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

void
tier_cache_report(struct tier_cached *s, const struct st_remote_result *result)
{
	struct tier *t = s->cache->tier;
	struct tier_replica *r = tier_replica_of(t, &s->segment->partition);
	const struct st_catalog_entry *e = st_catalog_entry(&t->catalog, s->segment->id);

	RK_RARE("tier: a download for a reader fails");
	tier_count(t, r, TIER_FETCH, false, 0);
	if (r != NULL && (result->cause == RK_OBJECT_CORRUPT || result->cause == RK_OBJECT_MISSING))
		(void)tier_suspect(r, s->segment->id);
	if (r != NULL && e != NULL && e->segment.state == ST_COPY_FINISHED)
		tier_report(t, r, result->cause, "failed to read from remote storage (%s). Clients get a retriable error.",
		    result->why);
}

/* --- Sections */

struct section_list {
	struct tier_section *at;
	uint32_t count, cap;
};

static void
append(struct section_list *l, struct tier_section section)
{
	*(struct tier_section *)rk_mem_room((void **)&l->at, l->count++, &l->cap, sizeof section) = section;
}

/* The list ends with the segment's end. */
static void
set_sections(struct tier_cached *s, struct section_list l)
{
	rk_assert(l.count > 0 && l.at[0].pos == 0 && l.at[l.count - 1].pos == s->segment->bytes);
	tier_cache_charge(s->cache, ((int64_t)l.count - 1 - s->sections) * (int64_t)sizeof *l.at);
	rk_mem_put(s->section);
	s->section = rk_mem_grow(l.at, l.count * sizeof *l.at);
	s->sections = l.count - 1;
}

/* Where the section that begins at pos may end at the earliest. */
static int64_t
next_boundary(uint32_t pos)
{
	return (int64_t)pos - pos % tier_section_bytes() + tier_section_bytes();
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

void
tier_section_cut(struct tier_cached *s, uint32_t pos, uint32_t base)
{
	uint32_t at = tier_section_at(s, pos);
	struct section_list l = { 0 };

	rk_assert(s->section[at].block == NULL);
	if (s->section[at].pos == pos) {
		s->section[at].from = pos == 0 ? 0 : base;
		return;
	}
	for (uint32_t i = 0; i <= s->sections; i++) {
		append(&l, s->section[i]);
		if (i == at)
			append(&l, (struct tier_section){ .pos = pos, .indexed = base, .from = base, .is_base = true });
	}
	set_sections(s, l);
}

static void
isolate_damage(struct tier_cached *s, const struct st_damaged_range *d)
{
	tier_section_cut(s, d->pos, d->first);
	tier_section_cut(s, d->pos + d->len, d->end);
	s->section[tier_section_at(s, d->pos)].damaged = true;
}

static void
divide(struct tier_cached *s, struct rk_str index)
{
	struct section_list l = { 0 };
	uint32_t size = s->segment->bytes;

	for (uint32_t pos = 0, indexed = 0; pos < size;) {
		uint32_t at = entry_from(index, next_boundary(pos));
		bool found = at + INDEX_ENTRY <= (uint32_t)index.len;
		append(&l, (struct tier_section){ .pos = pos, .indexed = indexed, .from = indexed });
		pos = found ? rk_get32(index.at + at + 4) : size;
		indexed = found ? rk_get32(index.at + at) : 0;
	}
	append(&l, (struct tier_section){ .pos = size, .from = UINT32_MAX });
	set_sections(s, l);
	for (uint32_t i = 0; i < s->manifest->damaged.count; i++)
		isolate_damage(s, &s->manifest->damaged.at[i]);
}

void
tier_section_split(struct tier_cached *s, uint32_t section, const struct st_batch_end *batch, uint32_t batches)
{
	struct section_list l = { 0 };

	rk_assert(section < s->sections && s->section[section].block == NULL);
	s->section[section].scanned = true;
	for (uint32_t i = 0; i <= section; i++)
		append(&l, s->section[i]);
	for (uint32_t i = 1; i < batches; i++) {
		uint32_t pos = s->section[section].pos + batch[i - 1].pos;
		if (pos >= next_boundary(l.at[l.count - 1].pos))
			append(&l, (struct tier_section){ .pos = pos, .indexed = batch[i].offset - 1,
				.from = batch[i - 1].offset, .scanned = true });
	}
	for (uint32_t i = section + 1; i <= s->sections; i++)
		append(&l, s->section[i]);
	set_sections(s, l);
}

/* The last section, or the segment's end, whose position or first offset is not above the value. */
static uint32_t
search(const struct tier_cached *s, bool by_pos, int64_t value)
{
	uint32_t low = 0, high = s->sections;

	while (low < high) {
		uint32_t middle = high - (high - low) / 2;
		if ((by_pos ? s->section[middle].pos : s->section[middle].from) <= value)
			low = middle;
		else
			high = middle - 1;
	}
	return low;
}

uint32_t
tier_section_at(const struct tier_cached *s, uint32_t pos)
{
	return search(s, true, pos);
}

uint32_t
tier_section_of(const struct tier_cached *s, int64_t offset)
{
	return search(s, false, offset - s->segment->start);
}

/* --- Manifests and indexes */

static void
end_index_read(struct tier_cached *s)
{
	s->op = NULL;
	s->cache->index_reads--;
	tier_arm(s->cache->tier, &s->cache->tier->read_timer, 0);
}

/* The manifest has no checksum, so it is read again if an index does not match it. */
static bool
index_read_succeeded(struct tier_cached *s, const struct st_remote_result *result)
{
	struct tier *t = s->cache->tier;

	end_index_read(s);
	s->failing = result->cause != RK_OBJECT_OK;
	if (!s->failing)
		return true;
	s->retry_ms = rk_after(rk_now(t->env), t->conf->remote_log_manager_task_retry_backoff_ms);
	tier_cache_report(s, result);
	if (result->cause == RK_OBJECT_CORRUPT) {
		RK_RARE("tier: an index or manifest is damaged");
		if (s->section == NULL)
			clear_segment(s);
		tier_cache_doubt(s->cache, s->segment->id);
	}
	return false;
}

static uint32_t
crc_of(const struct st_remote_result *result)
{
	return rk_crc32c(0, result->bytes.at, (size_t)result->bytes.len);
}

static void
on_offset_index(void *arg, struct st_remote_result *result)
{
	struct tier_cached *s = arg;

	if (!index_read_succeeded(s, result))
		return;
	s->index_crc = crc_of(result);
	divide(s, result->bytes);
}

static void
on_txn_index(void *arg, struct st_remote_result *result)
{
	struct tier_cached *s = arg;

	if (!index_read_succeeded(s, result))
		return;
	s->aborted = rk_mem_str(result->bytes.at, (size_t)result->bytes.len);
	s->aborted_count = (uint32_t)result->bytes.len / ST_ABORTED_BYTES;
	tier_cache_charge(s->cache, (int64_t)s->aborted_count * ST_ABORTED_BYTES);
}

static bool
needs_offset_index(const struct tier_cached *s)
{
	return s->segment->bytes > tier_section_bytes();
}

static void
on_manifest(void *arg, struct st_remote_result *result)
{
	struct tier_cached *s = arg;

	if (!index_read_succeeded(s, result))
		return;
	s->manifest_crc = crc_of(result);
	s->manifest = result->manifest;
	result->manifest = NULL;
	tier_cache_charge(s->cache, s->manifest->size);
	if (!needs_offset_index(s))
		divide(s, rk_lit(""));
}

/* Only a different manifest or index costs the other readers their blocks. A failure leaves the first one in use. */
static void
on_read_again(void *arg, struct st_remote_result *result)
{
	struct tier_cached *s = arg;
	bool manifest = s->doubt == TIER_DOUBT_MANIFEST;

	end_index_read(s);
	s->doubt = TIER_DOUBT_NONE;
	if (result->cause != RK_OBJECT_OK)
		return;
	if (crc_of(result) != (manifest ? s->manifest_crc : s->index_crc))
		clear_segment(s);
	else if (manifest && needs_offset_index(s))
		s->doubt = TIER_DOUBT_INDEX;
}

/* Counts the read that the caller must then start. */
static bool
begin_index_read(struct tier_cached *s)
{
	struct tier_cache *c = s->cache;
	int64_t max = (int64_t)c->tier->conf->remote_log_reader_threads * INDEX_READS_PER_READER;

	if (s->op != NULL || !tier_running(c->tier) || rk_now(c->tier->env) < s->retry_ms
	    || !tier_may_start(c->tier, c->index_reads, tier_cache_memory_full(c) ? 1 : max))
		return false;
	c->index_reads++;
	return true;
}

static enum rk_err
read_index(struct tier_cached *s, enum st_remote_index which, st_remote_done *done)
{
	struct st_remote *remote = s->cache->tier->remote;

	if (begin_index_read(s))
		s->op = s->manifest == NULL ? st_remote_read_manifest(remote, s->segment, on_manifest, s)
					    : st_remote_read_index(remote, s->segment, s->manifest, which, done, s);
	return s->failing ? RK_KAFKA_STORAGE_ERROR : RK_NOT_AT_HAND;
}

static void
read_again_if_doubted(struct tier_cached *s)
{
	struct st_remote *remote = s->cache->tier->remote;

	if (s->doubt != TIER_DOUBT_NONE && begin_index_read(s))
		s->op = s->doubt == TIER_DOUBT_MANIFEST
		    ? st_remote_read_manifest(remote, s->segment, on_read_again, s)
		    : st_remote_read_index(remote, s->segment, s->manifest, ST_INDEX_OFFSET, on_read_again, s);
}

enum rk_err
tier_cache_sections(struct tier_cached *s)
{
	read_again_if_doubted(s);
	return s->section != NULL ? RK_OK : read_index(s, ST_INDEX_OFFSET, on_offset_index);
}

enum rk_err
tier_cache_aborted(struct tier_cached *s)
{
	read_again_if_doubted(s);
	return s->aborted != NULL || s->segment->txn_empty ? RK_OK : read_index(s, ST_INDEX_TXN, on_txn_index);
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
	rk_list_init(&c->readers.all);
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

	for (uint32_t i = 0; i < core_dirs(c->tier->core); i++) {
		in.dir = core_dir(c->tier->core, i);
		if (!st_dir_failed(in.dir) && snprintf(in.folder, PATH_MAX, "%s/" OLD_FOLDER, st_dir_path(in.dir)) < PATH_MAX)
			(void)!rk_dir_list(c->tier->env, in.folder, remove_leftover, &in);
	}
	core_dirs_tick(c->tier->core);
}

void
tier_cache_free(struct tier_cache *c)
{
	while (drop_oldest_segment(c, INT64_MIN))
		;
	tier_readers_free(c);
	rk_assert(c->memory == 0 && c->consumed_bytes == 0 && c->tier->stats.cache_bytes == 0);
	rk_map_free(&c->by_id);
	rk_mem_put(c);
}
