/* plan.c - records planned together, applied to a transaction that nobody else sees until they are committed. */
#include "src/meta/image.h"
#include "src/meta/mirror.h"
#include "base/formats/clock.h"
#include "base/mem.h"
#include "base/say.h"
#include "protocol/batch.h"
#include "protocol/desc.h"
#include "src/config/topic.h"
#include "src/meta/acl/index.h"
#include "src/meta/configs.h"
#include "src/meta/snapshot/periods.h"
#include "src/meta/policy/cache.h"

enum { SCRATCH_MAX = 64 << 20, BATCH_BYTES = 4 << 20, GROUP_BYTES = 3 << 20 };

static void
learn_version(struct meta_plan *p)
{
	int16_t v = meta_feature(&p->view, rk_lit("metadata.version"));

	p->version = v > 0 ? v : meta_supported[0].min;
}

void
meta_plan_begin(struct meta_plan *p, struct meta_image *im, struct rk_env *env, const struct conf *conf,
    struct rk_arena *arena, int64_t base_offset)
{
	rk_assert(im->magic == META_IMAGE_MAGIC && !im->planning && base_offset >= 0);
	*p = (struct meta_plan){ .env = env, .conf = conf, .image = im, .arena = arena, .base_offset = base_offset };
	im->planning = true;
	im->plan_view = &p->view;
	meta_previous_clear(&im->previous);
	p->top = st_write_begin(im->tables, NULL);
	p->view.txn = p->top;
	p->scratch = rk_new(struct rk_arena);
	rk_arena_init(p->scratch, SCRATCH_MAX);
	p->defaults = rk_new(struct conf_defaults_cache);
	p->work = rk_new(struct rk_arena);
	rk_arena_init(p->work, SCRATCH_MAX);
	learn_version(p);
}

void
meta_plan_enter(struct meta_plan *p)
{
	rk_assert(p->view.txn == p->top && p->top != NULL);
	p->mark = p->count;
	p->resumable = false;
	p->piece_changes = p->admitted = 0;
	meta_policy_on_request(p->image);
	p->view.txn = st_write_begin(p->image->tables, p->top);
}

void
meta_plan_leave(struct meta_plan *p, bool keep)
{
	rk_assert(p->count >= p->mark);
	rk_assert(p->view.txn != p->top);
	if (st_failed(p->view.txn) || (p->count > p->mark && (!keep || p->arena->over))) {
		meta_policy_forget(p->image);
		meta_acl_index_drop(p->image);
	}
	/* A child that cannot be written breaks its parent: the commit of the whole answers it. */
	if (keep && !p->arena->over) {
		enum rk_err err = st_write_commit(p->view.txn);
		if (err != RK_OK)
			rk_event("plan not written", err, p->base_offset);
	} else {
		st_write_abort(p->view.txn);
		for (uint32_t i = p->mark; i < p->count; i++)
			p->bytes -= (uint64_t)(p->value[i].len > 0 ? p->value[i].len : 0);
		p->count = p->mark;
		p->divisible_end = (uint32_t)rk_min(p->divisible_end, p->mark);
	}
	p->view.txn = p->top;
	learn_version(p);
}

void
meta_plan_add(struct meta_plan *p, int16_t type, const void *record)
{
	int16_t version = meta_record_version(type, p->version);
	struct rk_str value = meta_frame(type, version, record, p->scratch, p->arena);

	rk_arena_reset(p->scratch);
	if (p->count == p->cap && value.len > 0) {
		uint32_t cap = p->cap == 0 ? 64 : p->cap * 2;
		struct rk_str *more = rk_arena_get(p->arena, cap, sizeof *more);
		bool *joined = rk_arena_get(p->arena, cap, sizeof *joined);
		if (more == NULL || joined == NULL)
			return;
		if (p->count > 0) {
			memcpy(more, p->value, p->count * sizeof *more);
			memcpy(joined, p->joined, p->count * sizeof *joined);
		}
		p->value = more;
		p->joined = joined;
		p->cap = cap;
	}
	if (value.len < 0)
		return; /* the arena is over: the request is dropped as a whole when it leaves */
	struct meta_apply ap = { .image = p->image, .txn = p->view.txn, .scratch = p->scratch,
		.offset = p->base_offset + p->count };
	struct meta_record r = { .type = type, .version = version, .desc = meta_record_desc(type),
		.msg = (void *)(uintptr_t)record };
	p->joined[p->count] = p->group > 0 && p->count >= p->group;
	p->value[p->count++] = value;
	p->bytes += (uint64_t)value.len;
	meta_policy_on_record(p, type, record);
	if (type == KP_CONFIG_RECORD && p->env != NULL) { /* the other nodes use the batch's date */
		int64_t date_ms = rk_wall(p->env) + rk_clock_behind_ms(p->env);
		meta_periods_note(ap.txn, record, date_ms);
		meta_delete_retention_note(ap.txn, &r, date_ms);
	}
	enum rk_err err = meta_apply_record(&ap, &r, value);
	/* A record that we planned speaks of what exists, unless a write has failed. */
	rk_assert(err == RK_OK || err == RK_NO_MEMORY || st_failed(p->view.txn));
	if (err != RK_OK || st_failed(p->view.txn))
		p->arena->over = true;
	if (type == KP_FEATURE_LEVEL_RECORD || type == KP_END_TRANSACTION_RECORD)
		learn_version(p);
}

/* Each piece looks at all remaining topics. Larger pieces for a long list keep the total time linear. */
void
meta_plan_in_pieces(struct meta_plan *p, uint32_t topics)
{
	if (p->resumable && p->piece_changes == 0)
		p->piece_changes = (uint32_t)rk_max(topics, META_PIECE_CHANGES);
}

bool
meta_plan_admit(struct meta_plan *p, uint32_t changes, struct rk_str *why)
{
	if (p->piece_changes > 0 && p->admitted > 0 && (uint64_t)p->admitted + changes > p->piece_changes) {
		p->admitted = p->piece_changes + 1;
		*why = RK_STR_NULL;
		return false;
	}
	p->admitted += changes;
	return true;
}

void
meta_plan_group_begin(struct meta_plan *p)
{
	rk_assert(p->group == 0);
	p->group = p->count + 1;
}

void
meta_plan_group_end(struct meta_plan *p)
{
	rk_assert(p->group > 0);
	p->group = 0;
}

enum { DIVISIBLE_RECORDS = 1000 }; /* every node applies a batch in one turn */

static bool
fits(const struct meta_plan *p, uint32_t from, uint32_t next, int64_t bytes)
{
	if (p->joined[next])
		return bytes < BATCH_BYTES + GROUP_BYTES;
	if (next > p->divisible_from && next < p->divisible_end && next - from >= DIVISIBLE_RECORDS)
		return false;
	return next - from < META_RECORDS_MAX && bytes < BATCH_BYTES;
}

/* One record batch from the records [from, *to): as many as fit. */
static struct rk_str
one_batch(struct meta_plan *p, uint32_t from, uint32_t *to, int32_t leader_epoch, int64_t now_ms)
{
	struct kp_build b;

	kp_build_start(&b, p->arena, p->base_offset + from, 0, now_ms);
	for (*to = from; *to < p->count && fits(p, from, *to, b.len); ++*to)
		kp_build_add(&b, now_ms, RK_STR_NULL, p->value[*to]);
	struct rk_str batch = kp_build_end(&b, leader_epoch, -1, -1, -1);
	rk_assert(batch.len < 0 || kp_batch_last(batch.at) == p->base_offset + *to - 1);
	return batch;
}

struct rk_str
meta_plan_batch(struct meta_plan *p, int32_t leader_epoch, int64_t now_ms)
{
	struct rk_str all = RK_STR_NULL;
	uint32_t to = 0;

	rk_assert(p->view.txn == p->top);
	if (st_failed(p->top)) /* its reads found nothing, so its records and responses are wrong */
		p->arena->over = true;
	while (to < p->count && !p->arena->over) {
		struct rk_str next = one_batch(p, to, &to, leader_epoch, now_ms);
		if (all.len < 0 || next.len < 0) {
			all = next;
			continue;
		}
		char *joined = rk_arena_raw(p->arena, (size_t)all.len + (size_t)next.len);
		if (joined == NULL || all.len > INT32_MAX - next.len)
			break;
		memcpy(joined, all.at, (size_t)all.len);
		memcpy(joined + all.len, next.at, (size_t)next.len);
		all = (struct rk_str){ joined, all.len + next.len };
	}
	return p->arena->over ? RK_STR_NULL : all;
}

int64_t
meta_plan_end(const struct meta_plan *p)
{
	rk_assert(p->base_offset >= 0);
	return p->base_offset + p->count;
}

static void
end(struct meta_plan *p)
{
	rk_assert(p->image->planning && p->scratch != NULL);
	p->image->planning = false;
	p->top = p->view.txn = NULL;
	rk_arena_free(p->scratch);
	rk_mem_put(p->scratch);
	rk_arena_free(p->work);
	rk_mem_put(p->work);
	p->scratch = p->work = NULL;
	rk_mem_put(p->defaults);
	p->defaults = NULL;
}

enum rk_err
meta_plan_commit(struct meta_plan *p, int64_t applied, int32_t epoch)
{
	rk_assert(p->top != NULL && p->view.txn == p->top);
	meta_set_applied(p->top, applied, epoch);
	meta_check_image(p->image, p->top, true);
	enum rk_err err = st_write_commit(p->top);
	if (err != RK_OK)
		meta_policy_forget(p->image);
	end(p);
	return err;
}

void
meta_plan_abort(struct meta_plan *p)
{
	rk_assert(p->top != NULL);
	if (p->count > 0)
		meta_policy_forget(p->image);
	if (p->view.txn != p->top)
		st_write_abort(p->view.txn);
	st_write_abort(p->top);
	end(p);
}

int16_t
meta_plan_feature(const struct meta_plan *p, const char *name)
{
	return meta_feature(&p->view, rk_str_of(name));
}

/* --- Java's order of a HashSet of strings: by bucket, and in a bucket by insertion */

void
meta_java_order(const struct rk_str *names, uint32_t count, uint32_t *order, struct rk_arena *a)
{
	uint32_t cap = 16, *first, *next, n = 0;

	while (count > cap / 4 * 3)
		cap *= 2;
	first = rk_arena_get(a, cap, sizeof *first);
	next = rk_arena_get(a, count + 1, sizeof *next);
	if (first == NULL || next == NULL) {
		for (uint32_t i = 0; i < count; i++)
			order[i] = i;
		return;
	}
	for (uint32_t i = count; i-- > 0;) { /* backwards, so that chains run forwards */
		uint32_t h = rk_java_hash(names[i]), slot = (h ^ h >> 16) & (cap - 1);
		next[i] = first[slot];
		first[slot] = i + 1;
	}
	for (uint32_t slot = 0; slot < cap; slot++)
		for (uint32_t i = first[slot]; i != 0; i = next[i - 1])
			order[n++] = i - 1;
	rk_assert(n == count);
}

void
meta_java_pairs(struct conf_pair *pair, uint32_t count, struct rk_arena *a)
{
	struct conf_pair *was = rk_arena_get(a, count, sizeof *was);
	struct rk_str *name = rk_arena_get(a, count, sizeof *name);
	uint32_t *order = rk_arena_get(a, count, sizeof *order);

	if (was == NULL || name == NULL || order == NULL || count < 2)
		return;
	memcpy(was, pair, count * sizeof *was);
	for (uint32_t i = 0; i < count; i++)
		name[i] = pair[i].name;
	meta_java_order(name, count, order, a);
	for (uint32_t i = 0; i < count; i++)
		pair[i] = was[order[i]];
}

void
meta_skip_producer_ids(struct meta_plan *p)
{
	int64_t next = meta_next_producer_id(&p->view);
	int64_t gap = META_MIRROR_PRODUCER_ID_GAP + (int64_t)(rk_chance(p->env) % (15 * META_MIRROR_PRODUCER_ID_GAP));

	if (next > INT64_MAX / 2) /* after some 500,000 gaps; the rest is left for producers */
		return;
	struct kp_producer_ids_record r = { .broker_id = -1, .broker_epoch = -1, .next_producer_id = next + gap };
	meta_plan_add(p, KP_PRODUCER_IDS_RECORD, &r);
}
