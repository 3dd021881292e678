/* metadata_cache.c - see metadata_cache.h. */
#include "src/api/cluster/metadata_cache.h"
#include "base/direct/buffer.h"
#include "base/mem.h"
#include "base/wary.h"
#include "protocol/gen/metadata.h"

enum { KEEP_MS = 1000, BUFFER_BYTES = 64 << 10, BYTES_MAX = 128 << 20, BUDGET_PARTS = 4 };

static const enum rk_err errors[] = { RK_OK, RK_LEADER_NOT_AVAILABLE, RK_LISTENER_NOT_FOUND, RK_REPLICA_NOT_AVAILABLE };

struct entry {
	struct rk_node node;
	uint64_t variant;
	struct rk_uuid topic;
	struct rk_buffer *buffer; /* held */
	uint32_t pos, len;
	uint32_t codes[rk_countof(errors)]; /* how many partitions have each, for the metrics */
};

struct api_metadata_cache {
	struct api_shared *shared;
	int64_t offset; /* of the image */
	int32_t epoch;
	struct rk_map entries;
	struct rk_arena arena;
	const struct entry *last; /* the next one follows it in its buffer */
	int64_t buffer_bytes;
	struct rk_timer expiry;
};

void
api_metadata_cache_free(struct api_shared *shared)
{
	struct api_metadata_cache *m = shared->metadata_cache;

	if (m == NULL)
		return;
	for (struct rk_node *n = rk_map_walk(&m->entries, NULL); n != NULL; n = rk_map_walk(&m->entries, n))
		rk_buffer_drop(rk_of(n, struct entry, node)->buffer);
	rk_map_free(&m->entries);
	rk_arena_free(&m->arena);
	rk_timer_stop(shared->timers, &m->expiry);
	rk_mem_put(m);
	shared->metadata_cache = NULL;
}

static void
expire(struct rk_timer *t, int64_t now_ms)
{
	(void)now_ms;
	api_metadata_cache_free(rk_of(t, struct api_metadata_cache, expiry)->shared);
}

/* Covers everything that api_part_of reads of the brokers. */
static uint64_t
variant_of(int16_t version, const struct api_brokers *all)
{
	uint64_t hash = rk_hash(&version, sizeof version, 0);

	for (const struct api_broker *b = all->at; b < all->at + all->count; b++) {
		const int32_t state[] = { b->id, b->alive, b->reached, b->dir_count };
		hash = rk_hash(b->dirs, (size_t)b->dir_count * sizeof *b->dirs, rk_hash(state, sizeof state, hash));
	}
	return hash;
}

uint64_t
api_metadata_cache_begin(struct api_call *c, const struct api_brokers *brokers)
{
	struct api_shared *shared = c->shared;
	struct api_metadata_cache *m = shared->metadata_cache;
	int32_t epoch;
	int64_t offset = meta_applied(&c->view, &epoch);

	if (m == NULL || m->offset != offset || m->epoch != epoch) {
		api_metadata_cache_free(shared);
		m = shared->metadata_cache = rk_new(struct api_metadata_cache);
		*m = (struct api_metadata_cache){ .shared = shared, .offset = offset, .epoch = epoch, .expiry.fire = expire };
		rk_arena_init(&m->arena, BYTES_MAX);
		m->arena.budget = &shared->env->budget;
		rk_timer_set(shared->timers, &m->expiry, rk_now(shared->env) + KEEP_MS);
	}
	return variant_of(c->head.version, brokers);
}

static const struct entry *
find(const struct api_metadata_cache *m, uint64_t variant, struct rk_uuid topic)
{
	struct rk_node *n = rk_map_first(&m->entries, rk_hash(&topic, sizeof topic, variant));

	for (; n != NULL; n = rk_map_next(n)) {
		const struct entry *e = rk_of(n, struct entry, node);
		if (e->variant == variant && rk_uuid_eq(e->topic, topic))
			return e;
	}
	return NULL;
}

static bool
has_room(const struct api_metadata_cache *m, uint32_t len)
{
	const struct rk_budget *b = &m->shared->env->budget;
	int64_t bytes = m->buffer_bytes + (int64_t)m->arena.used + len;

	return bytes <= BYTES_MAX && !rk_budget_full(b) && (b->limit == 0 || bytes <= b->limit / BUDGET_PARTS);
}

/* NULL: there is no room. */
static const struct entry *
insert(struct api_metadata_cache *m, const struct entry *fresh, const char *bytes)
{
	struct entry *e = has_room(m, fresh->len) ? rk_arena_raw(&m->arena, sizeof *e) : NULL;
	const struct entry *last = m->last;

	if (e == NULL)
		return NULL;
	*e = *fresh;
	if (last != NULL && last->pos + last->len + e->len <= last->buffer->size) {
		e->buffer = last->buffer;
		e->pos = last->pos + last->len;
		rk_buffer_hold(e->buffer);
	} else {
		e->buffer = rk_buffer_new(m->shared->env, (uint32_t)rk_max(e->len, BUFFER_BYTES));
		if (e->buffer == NULL)
			return NULL;
		m->buffer_bytes += e->buffer->size;
	}
	memcpy(e->buffer->bytes + e->pos, bytes, e->len);
	rk_map_add(&m->entries, &e->node, rk_hash(&e->topic, sizeof e->topic, e->variant));
	m->last = e;
	return e;
}

/* The node sees the slice's list as it sees that of any response, for its metrics and its clients' problems. */
static void
count_list(struct api_slices *s)
{
	const struct api_node *node = s->call->shared->node;

	if (node->count_errors != NULL)
		node->count_errors(s->call, s->encoded.list);
}

/* With expensive checks, every topic is encoded again and compared with its entry. */
bool
api_metadata_cache_get(struct api_slices *s, uint64_t variant)
{
	const struct api_shared *shared = s->call->shared;
	struct kp_metadata_res *res = s->call->res;
	const struct entry *e = rk_wary ? NULL : find(shared->metadata_cache, variant, res->topics.at[0].topic_id);

	if (e == NULL)
		return false;
	count_list(s);
	for (size_t i = 0; i < rk_countof(errors) && shared->node->count_code != NULL; i++)
		if (e->codes[i] > 0)
			shared->node->count_code(s->call, rk_err_wire(errors[i]), e->codes[i]);
	res->topics.len = 0;
	api_slices_add_encoded(s, e->buffer, e->buffer->bytes + e->pos, e->len);
	return true;
}

static void
count_code(struct entry *e, int16_t code)
{
	size_t i = 0;

	while (rk_err_wire(errors[i]) != code) {
		i++;
		rk_assert(i < rk_countof(errors));
	}
	e->codes[i]++;
}

/* NULL: there is no room. */
static const struct entry *
share(struct api_metadata_cache *m, uint64_t variant, const struct kp_metadata_res_topics *t, struct rk_str bytes)
{
	const struct entry *e = find(m, variant, t->topic_id);
	struct entry fresh = { .variant = variant, .topic = t->topic_id, .len = (uint32_t)bytes.len };

	rk_assert(e == NULL || (e->len == fresh.len && memcmp(e->buffer->bytes + e->pos, bytes.at, e->len) == 0));
	for (int32_t i = 0; i < t->partitions.len; i++)
		count_code(&fresh, t->partitions.at[i].error_code);
	return e != NULL ? e : insert(m, &fresh, bytes.at);
}

void
api_metadata_cache_put(struct api_slices *s, uint64_t variant)
{
	const struct kp_metadata_res *res = s->call->res;
	const struct kp_metadata_res_topics *t = res->topics.at;

	if (res->topics.len == 0)
		return;
	if (!s->call->arena.over)
		count_list(s);
	struct rk_str bytes = api_slices_take_entry(s);
	if (bytes.len < 0)
		return;
	const struct entry *e = t->error_code == 0 ? share(s->call->shared->metadata_cache, variant, t, bytes) : NULL;
	if (e != NULL)
		api_slices_add_encoded(s, e->buffer, e->buffer->bytes + e->pos, e->len);
	else
		api_slices_add_encoded(s, NULL, (const uint8_t *)bytes.at, (uint32_t)bytes.len);
}
