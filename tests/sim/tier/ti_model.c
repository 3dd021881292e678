/* ti_model.c - each partition's committed log, and which of its records may be gone. See tier.h. */
#include "tests/sim/tier/tier.h"

static uint64_t
batch_key(const struct ti_log *l, int32_t epoch, int64_t offset)
{
	int64_t key[] = { l->part->number, epoch, offset };

	return rk_hash(key, sizeof key, 0);
}

static bool
is_marker(const struct ti_batch *b)
{
	return (kp_batch_attr(b->bytes) & KP_ATTR_CONTROL) != 0;
}

/* The markers of all histories agree on a transaction. */
static void
note_marker(const struct ti_batch *marker)
{
	for (struct ti_batch *b = marker->parent; b != NULL; b = b->parent) {
		if (kp_batch_producer(b->bytes) != kp_batch_producer(marker->bytes))
			continue;
		if (is_marker(b))
			return;
		if (b->marker == NULL)
			b->marker = marker;
		else if (ti_marker_outcome(b->marker) != ti_marker_outcome(marker) && !ti_expendable(b))
			ti_fail(b->log, "the transaction at offset %" PRId64 " is both committed and aborted", b->base);
	}
}

/* A record expires once one history has retention.bytes of newer records at higher offsets: its descendants, or
 * those of later epochs. */
static void
expire_by_size(const struct ti_batch *last)
{
	const struct ti_batch *first = last;

	for (int64_t bytes = 0; (bytes += kp_batch_bytes(first->bytes)) < ti.plan.retention_bytes;)
		if ((first = first->parent) == NULL)
			return;
	for (struct ti_batch *b = first->parent; b != NULL && !b->oversize; b = b->parent)
		b->oversize = true;
	for (struct ti_batch *b = last->earlier; b != NULL; b = b->earlier)
		b->displaced |= b->base < first->base && kp_batch_epoch(b->bytes) < kp_batch_epoch(first->bytes);
}

void
ti_append(struct ti_log *l, struct ti_batch *parent, const uint8_t *bytes)
{
	struct ti_batch *b = rk_arena_get(&ti.arena, 1, sizeof *b);
	size_t len = (size_t)kp_batch_bytes(bytes);

	*b = (struct ti_batch){ .parent = parent, .depth = parent != NULL ? parent->depth + 1 : 0, .log = l,
		.base = kp_batch_base(bytes), .end = kp_batch_last(bytes) + 1, .evicted_offset = INT64_MAX,
		.bytes = memcpy(rk_arena_raw(&ti.arena, len), bytes, len) };
	b->appended_us = ti.cl->sim->now_us;
	b->earlier = l->newest;
	l->newest = b;
	if (is_marker(b))
		note_marker(b);
	l->written_epoch = (int32_t)rk_max(l->written_epoch, kp_batch_epoch(bytes));
	if (parent == NULL && b->base > 0)
		ti_fail(l, "offset %" PRId64 " follows a batch that no leader has appended", b->base);
	for (int64_t offset = b->base; offset < b->end; offset++)
		ti_table_add(&ti.batches, batch_key(l, kp_batch_epoch(bytes), offset), b);
	if (ti.plan.retention_bytes >= 0)
		expire_by_size(b);
}

static int
plausibility(const struct ti_batch *b, int64_t offset)
{
	return b == NULL ? -1 : 8 * b->committed + 4 * ti_expendable(b) + 2 * (b->end == offset + 1) + ti_on_path(b);
}

struct ti_batch *
ti_find(const struct ti_log *l, int32_t epoch, int64_t offset)
{
	struct ti_batch *best = ti_table_find(&ti.batches, batch_key(l, epoch, offset));

	for (int32_t e = 0; epoch < 0 && e <= l->written_epoch; e++) {
		struct ti_batch *b = ti_table_find(&ti.batches, batch_key(l, e, offset));
		bool replaces = b != NULL && ti_on_path(b); /* of two that overlap there, the later has replaced a tail */
		best = plausibility(b, offset) + replaces > plausibility(best, offset) ? b : best;
	}
	return best;
}

const struct ti_batch *
ti_committed_at(const struct ti_log *l, int64_t offset)
{
	for (uint32_t i = 0; i < l->count; i++)
		if (offset < l->path[i]->end)
			return l->path[i];
	return NULL;
}

bool
ti_on_path(const struct ti_batch *b)
{
	return b->depth < b->log->count && b->log->path[b->depth] == b;
}

int64_t
ti_end(const struct ti_log *l)
{
	return l->count == 0 ? 0 : l->path[l->count - 1]->end;
}

enum ti_outcome
ti_marker_outcome(const struct ti_batch *marker)
{
	struct kp_records_iter it;
	struct kp_record r;

	kp_records_start(&it, marker->bytes, NULL, 0);
	rk_assert(kp_records_next(&it, &r) && r.key.len == 4);
	return rk_get16(r.key.at + 2) == 1 ? TI_COMMITTED : TI_ABORTED;
}

enum ti_outcome
ti_outcome(const struct ti_batch *b)
{
	if (is_marker(b) || (kp_batch_attr(b->bytes) & KP_ATTR_TXN) == 0)
		return TI_COMMITTED;
	for (uint32_t i = b->depth + 1; i < b->log->count; i++) {
		const struct ti_batch *m = b->log->path[i];
		if (is_marker(m) && kp_batch_producer(m->bytes) == kp_batch_producer(b->bytes))
			return ti_marker_outcome(m);
	}
	return TI_OPEN;
}

/* --- records that may be gone */

bool
ti_expendable(const struct ti_batch *b)
{
	const struct ti_log *l = b->log;
	const struct ti_topic *t = &ti.topic[l->topic];
	int64_t expired_ms = t->expiring != 0 ? ti_wall_ms() : t->expired_ms;

	return ti.dropping || b->oversize || b->base < l->deleted || b->evicted_offset < t->untiered_offset
	    || b->displaced || b->uncopied
	    || (ti.plan.retention_ms >= 0 && kp_batch_max_ms(b->bytes) < expired_ms + TI_CLOCK_SKEW_MS - ti.plan.retention_ms);
}

int64_t
ti_required_start(struct ti_log *l)
{
	while (l->expendable < l->count && ti_expendable(l->path[l->expendable]))
		l->expendable++;
	return l->expendable < l->count ? l->path[l->expendable]->base : ti_end(l);
}

/* --- records that are only in the store */

bool
ti_in_store(const struct ti_batch *b)
{
	for (const struct ti_segment *s = b->log->segments; s != NULL; s = s->next) {
		const struct ti_batch *held = s->last;
		bool whole = s->start <= b->base && b->end <= held->end;
		for (int i = 0; whole && i < ST_OBJECTS; i++)
			whole = s->object[i]->exists && !s->object[i]->damaged;
		while (whole && held->depth > b->depth)
			held = held->parent;
		if (whole && held == b)
			return true;
	}
	return false;
}

/* The store also keeps what an unclean election has abandoned, so that the operator can restore it. */
bool
ti_only_in_store(const struct ti_batch *b)
{
	bool kept = ti_on_path(b) || (b->orphaned && b->appended_us > b->log->restored_us);

	return b->evicted_by != 0 && kept && !ti_expendable(b);
}

static bool
is_lost(const struct ti_batch *b)
{
	return ti_only_in_store(b) && !ti_in_store(b);
}

void
ti_evict(struct ti_batch *b, int32_t node, int64_t metadata_offset)
{
	for (; b != NULL && (b->evicted_by >> node & 1) == 0; b = b->parent) {
		b->evicted_by |= 1u << node;
		b->evicted_offset = rk_min(b->evicted_offset, metadata_offset);
		if (is_lost(b))
			ti_fail(b->log, "node %d gives up its copy of offset %" PRId64 ", which is not in the store", node, b->base);
	}
}

void
ti_segment_deleted(const struct ti_segment *s)
{
	bool dropping = ti.dropping;

	/* A topic's deletion excuses nothing until the delay has passed on some broker's clock. */
	ti.dropping &= ti.cl->sim->now_us - ti.dropped_us >= (ti.plan.delete_delay_ms - 2 * TI_CLOCK_SKEW_MS) * MS;
	for (const struct ti_batch *b = s->last; b != NULL && b->base >= s->start; b = b->parent)
		if (is_lost(b))
			ti_fail(b->log, "offset %" PRId64 " is deleted from the store, but a replica relies on it", b->base);
	ti.dropping = dropping;
}

/* --- the committed log changes */

static void
check_once(const struct ti_batch *b, uint64_t hash)
{
	const struct ti_batch *first = ti_table_find(&ti.batches, hash);

	if (first == NULL || first == b || !ti_on_path(first))
		return;
	/* The winner of an unclean election never had the deleted batch, or its producer's state. */
	if (first->end > b->log->skipped_end || !ti_expendable(first))
		ti_fail(b->log, "a batch is stored twice, at offsets %" PRId64 " and %" PRId64, first->base, b->base);
}

/* cl_check.c then expects the batch on every ISR and ELR member. */
static void
extend_path(struct ti_log *l, struct ti_batch *b)
{
	if (b == NULL || ti_on_path(b))
		return;
	extend_path(l, b->parent);
	if (b->depth != l->count) {
		ti_fail(l, "offset %" PRId64 " is committed with a second value", b->base);
		return;
	}
	*(struct ti_batch **)rk_mem_room((void **)&l->path, l->count++, &l->cap, sizeof b) = b;
	b->committed = true;
	b->displaced = b->displaced && (b->base < l->highest_start || !ti_in_store(b));
	const struct cl_seen seen = { b->base, (int32_t)(b->end - b->base), kp_batch_epoch(b->bytes), cl_batch_hash(b->bytes),
		is_marker(b) };
	if (!seen.control) {
		check_once(b, seen.hash);
		ti_table_add(&ti.batches, seen.hash, b);
	}
	/* An unclean election can choose an empty log that DeleteRecords has made start inside a batch. */
	if (b->parent != NULL && b->base < b->parent->end && b->base <= l->deleted && l->branch_epoch > 0)
		l->part->seen[b->depth - 1].count = (int32_t)(b->base - b->parent->base);
	cl_see(ti.cl, l->part, &seen, "a leader");
	ti.covered[TI_AFTER_UNCLEAN] += l->branch_epoch > 0;
	l->part->acked_end = b->end;
}

/* A leader that an unclean election has deposed may still commit records on its own. */
void
ti_commit(struct ti_batch *b, int32_t leader_epoch)
{
	if (leader_epoch >= b->log->branch_epoch)
		extend_path(b->log, b);
	for (; b != NULL && !b->committed; b = b->parent)
		b->committed = b->orphaned = true;
}

void
ti_elect(struct ti_log *l, struct ti_batch *last)
{
	while (last != NULL && !ti_on_path(last))
		last = last->parent;
	uint32_t kept = last == NULL ? 0 : last->depth + 1;
	bool unclean = (l->unclean_leaders >> l->leader & 1) != 0;

	if (unclean) {
		l->branch_epoch = l->epoch;
		l->branch_leader = l->leader;
	}
	if (l->epoch >= l->unclean_epoch)
		l->unclean_leaders = 0;
	if (kept == l->count)
		return;
	if (!unclean || (l->unconfirmed && rk_max(l->path[kept]->base, ti_required_start(l)) < l->shared_end))
		ti_fail(l, "leader %d has lost the committed batch at offset %" PRId64, l->leader, l->path[kept]->base);
	cl_tell(ti.cl, "%s: the election loses offsets %" PRId64 " to %" PRId64, l->name, l->path[kept]->base, ti_end(l) - 1);
	ti.covered[TI_UNCLEAN]++;
	ti.covered[TI_UNCLEAN_REMOTE] += ti_in_store(l->path[kept]);
	while (l->count > kept)
		l->path[--l->count]->orphaned = true;
	l->expendable = rk_min(l->expendable, kept);
	l->part->count = rk_min(l->part->count, kept);
	l->part->acked_end = ti_end(l);
}
