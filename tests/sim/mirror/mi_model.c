/* mi_model.c - the committed log of each partition at each site, and the changes that are legal. See mirror.h.
 *
 * Each batch points to the batch that preceded it where it was written. A copy must extend the mirror's path in that
 * tree, so a gap or an unnoticed divergence fails at the first batch after it. */
#include "storage/log/producers.h"
#include "storage/tiered/tiered.h"
#include "storage/log/log_in.h"
#include "tests/sim/mirror/mirror.h"

/* --- lookups */

static void
remember(uint64_t key, void *object)
{
	sim_known_add(&mi.index, key, mi.object_count);
	*(void **)rk_mem_room((void **)&mi.objects, mi.object_count++, &mi.object_cap, sizeof object) = object;
}

static void *
recall(uint64_t key)
{
	uint32_t i;

	return sim_known_find(&mi.index, key, &i) ? mi.objects[i] : NULL;
}

static uint64_t
batch_key(const struct mi_log *origin, const uint8_t *bytes)
{
	int64_t key[] = { origin->site->index, origin->part->number, kp_batch_base(bytes), kp_batch_epoch(bytes) };

	return rk_hash(key, sizeof key, 2);
}

void
mi_register(struct mi_write *w)
{
	remember(sim_batch_hash((const uint8_t *)w->bytes.at), w);
}

/* Markers and compacted batches are not known by their content. */
struct mi_batch *
mi_identify(const struct mi_log *l, const uint8_t *bytes)
{
	const struct mi_write *w = recall(sim_batch_hash(bytes));
	struct mi_batch *own = recall(batch_key(l, bytes)), *copied = recall(batch_key(l->peer, bytes));

	if (w != NULL)
		return w->log == l ? own : copied;
	return own != NULL || !mi_is_mirrored(l->topic) || l->site->era == 0 ? own : copied;
}

bool
mi_has(const struct mi_log *l, const struct mi_batch *b)
{
	return b->depth < l->count && l->path[b->depth] == b;
}

int64_t
mi_end(const struct mi_log *l)
{
	return l->count == 0 ? 0 : l->path[l->count - 1]->end;
}

/* --- transactions */

enum mi_outcome
mi_marker_type(const uint8_t *marker)
{
	struct kp_records_iter it;
	struct kp_record r;

	kp_records_start(&it, marker, NULL, 0);
	rk_assert(kp_records_next(&it, &r) && r.key.len == 4);
	return rk_get16(r.key.at + 2) == 1 ? MI_COMMITTED : MI_ABORTED;
}

static bool
same_producer(const struct mi_batch *a, const struct mi_batch *b)
{
	return kp_batch_producer(a->bytes) == kp_batch_producer(b->bytes);
}

const struct mi_batch *
mi_marker_of(const struct mi_log *l, const struct mi_batch *b)
{
	for (uint32_t i = b->depth + 1; i < l->count; i++)
		if (l->path[i]->write == NULL && same_producer(l->path[i], b))
			return l->path[i];
	return NULL;
}

enum mi_outcome
mi_outcome(const struct mi_log *l, const struct mi_batch *b)
{
	if (b->write == NULL || b->write->txn == NULL)
		return MI_COMMITTED;
	const struct mi_batch *marker = mi_marker_of(l, b);
	return marker == NULL ? MI_OPEN : mi_marker_type(marker->bytes);
}

const struct mi_batch *
mi_first_open(const struct mi_log *l)
{
	for (uint32_t i = 0; i < l->count; i++) {
		const struct mi_batch *b = l->path[i];
		if (b->held[l->site->index] && !b->emptied[l->site->index] && b->end > l->part->deleted
		    && mi_outcome(l, b) == MI_OPEN)
			return b;
	}
	return NULL;
}

/* The last batch up to b whose transaction the marker would end; or NULL. */
static struct mi_batch *
ended_by(const struct mi_batch *marker, struct mi_batch *b)
{
	while (b != NULL && !same_producer(b, marker))
		b = b->parent;
	return b != NULL && b->write != NULL && b->write->txn != NULL ? b : NULL;
}

static void
note_abort(const struct mi_batch *marker, struct mi_batch *last)
{
	bool mirrored = false;

	for (struct mi_batch *b = ended_by(marker, last); b != NULL; b = ended_by(marker, b->parent)) {
		b->aborted = true;
		mirrored |= b->origin != marker->origin;
	}
	mi.covered[MI_STOP_ABORT] += mirrored;
}

/* --- records that may be gone */

void
mi_allow_deletion(struct mi_log *l, int64_t offset)
{
	struct cl_part *p = l->part;
	uint32_t gone = 0;

	if (offset <= p->deleted)
		return;
	p->deleted = offset;
	while (gone < p->count && p->seen[gone].base < offset)
		gone++;
	if (gone > 0)
		memmove(p->seen, p->seen + gone, (p->count -= gone) * sizeof *p->seen);
	if ((mi.plan.follows_start && !l->peer->keeps_history) || l->peer->may_skip || !l->peer->filled)
		mi_allow_deletion(l->peer, offset);
}

void
mi_accept_loss(struct mi_log *l)
{
	l->may_truncate = l->may_skip = l->accepted_loss = true;
	l->skips_once = false;
	mi_allow_deletion(l, l->peer->part->deleted);
}

static void
drop_last(struct mi_log *l)
{
	struct mi_batch *b = l->path[--l->count];
	struct cl_part *p = l->part;

	mi_check_announced(l, b);
	while (p->count > 0 && p->seen[p->count - 1].base >= b->base)
		p->count--;
	const struct cl_damage *damage = &l->site->cl->damage;
	if (damage->part == p && damage->base == b->base && damage->hash == cl_batch_hash(b->bytes) && !mi_has(l->peer, b))
		l->site->dropped_damage = damage->hash;
	p->acked_end = mi_end(l);
	l->lowest_cut = l->cut_epoch < 0 ? mi_end(l) : rk_min(l->lowest_cut, mi_end(l));
	l->cut_epoch = l->epoch;
	l->cut_us = mi.sim->now_us;
}

static bool
has_consent(const struct mi_log *l, const struct mi_batch *b)
{
	bool recopies = l->part->topic->compacted && l->accepted_loss && !l->filled;

	return l->may_truncate && (recopies || !mi_has(l->peer, b) || b->base < l->peer->part->deleted || mi_compactable(b));
}

static void
check_truncation(const struct mi_log *l, int64_t offset)
{
	for (uint32_t i = l->count; i > 0 && l->path[i - 1]->end > offset; i--) {
		const struct mi_batch *b = l->path[i - 1];
		bool skips = l->may_skip && b->origin != l && b->end <= rk_min(l->part->deleted, l->peer->part->deleted);
		if (b->held[l->site->index] && !skips && !has_consent(l, b) && !(l->unclean_leaders >> l->leader & 1))
			mi_fail(l, "leader %d has lost the committed batch at offset %" PRId64, l->leader, b->base);
	}
}

void
mi_truncate(struct mi_log *l, int64_t offset)
{
	cl_tell(l->site->cl, "%s: truncated from %" PRId64 " to %" PRId64, l->name, l->high, offset);
	check_truncation(l, offset);
	for (; mi_end(l) > offset; drop_last(l)) {
		struct mi_batch *b = l->path[l->count - 1];
		b->dropped[l->site->index] = l->may_truncate && !mi_has(l->peer, b);
		if (has_consent(l, b))
			mi.covered[MI_DROPPED]++;
		else if (l->unclean_leaders >> l->leader & 1)
			mi.covered[MI_UNCLEAN]++;
	}
	/* A replica that missed a restart after a gap can have the batches that the model has passed over. */
	while ((l->may_skip || !l->filled) && l->count > 0 && !l->path[l->count - 1]->held[l->site->index])
		drop_last(l);
	l->high = mi_end(l);
}

/* --- the log grows */

static void
push(struct mi_log *l, struct mi_batch *b)
{
	rk_assert(b->depth == l->count);
	*(struct mi_batch **)rk_mem_room((void **)&l->path, l->count++, &l->cap, sizeof b) = b;
}

/* Makes b, which may be NULL, the end of the path. The log has none of the batches that this adds. */
static void
skip_through(struct mi_log *l, struct mi_batch *b)
{
	if (b == NULL || mi_has(l, b)) {
		for (; l->count > (b == NULL ? 0 : b->depth + 1); drop_last(l)) {
			const struct mi_batch *last = l->path[l->count - 1];
			if (last->held[l->site->index] && !(l->may_skip && last->end <= l->part->deleted))
				mi_fail(l, "copying continues after offset %" PRId64 ", where the source has diverged", last->base);
		}
		return;
	}
	skip_through(l, b->parent);
	if (mi_compactable(b))
		mi.covered[MI_COMPACTED]++;
	else if (b->base >= l->part->deleted || (l->filled && !l->may_skip && !b->held[l->site->index]))
		mi_fail(l, "silent gap: the batch at offset %" PRId64 " was skipped", b->base);
	b->emptied[l->site->index] |= mi_compactable(b); /* a new copy lacks what the former log had */
	push(l, b);
}

void
mi_advance(struct mi_log *l, int64_t offset)
{
	uint32_t i = l->peer->count;
	/* After a truncation, a hole that compaction left may lie on either branch. The next copy shows which. */
	bool ambiguous = l->part->topic->compacted && rk_max(l->cut_epoch, l->peer->cut_epoch) >= 0
	    && offset > l->part->deleted;

	if (!ambiguous && offset > rk_max(mi_end(l), l->high)) {
		while (i > 0 && l->peer->path[i - 1]->end > offset)
			i--;
		if (i > 0 && l->peer->path[i - 1]->end > mi_end(l))
			skip_through(l, l->peer->path[i - 1]);
		if (offset > rk_max(mi_end(l), l->part->deleted))
			mi_fail(l, "offsets %" PRId64 " to %" PRId64 " are committed, but not on the leader's disk", mi_end(l), offset);
	}
	l->high = offset;
	l->highest = rk_max(l->highest, offset);
}

static bool
before_the_stop(const struct mi_log *l, const struct mi_batch *b)
{
	return b->origin != l || b->era < l->site->era;
}

/* An unclean election drops the batches that its winner lacks. The model learns which when that node leads and has
 * synced what it inherited. */
static bool
is_unsettled_winner(const struct mi_log *l, const struct cl_node *n)
{
	return (l->unclean_leaders >> n->id & 1) && (l->epoch < l->unclean_epoch || (l->unsynced && l->leader == n->id));
}

/* A cleaner may rewrite a batch. A leader that does not know of its successor yet can be the first to carry out an
 * allowed truncation. */
bool
mi_may_drop(const struct cl_node *n, const struct cl_part *p, int64_t base)
{
	mi_each_log(l, &mi.site[mi.site[0].cl != n->cl])
		for (uint32_t i = 0; l->part == p && i < l->count; i++) {
			const struct mi_batch *b = l->path[i];
			if (b->base == base)
				return mi_rewritable(b) || is_unsettled_winner(l, n)
				    || (l->may_truncate && before_the_stop(l, b) && (!mi_has(l->peer, b)
				    || (p->topic->compacted && l->accepted_loss)));
		}
	return false;
}

/* For records and commit markers. */
static void
check_after_stop(const struct mi_log *l, const struct mi_batch *b)
{
	const struct mi_batch *open = mi_first_open(l), *earlier = b->parent;

	if (open != NULL && before_the_stop(l, open))
		mi_fail(l, "offset %" PRId64 " is written while the mirrored transaction at %" PRId64 " is open", b->base,
		    open->base);
	if (b->parent != NULL && b->parent->origin != l && !kp_history_promoted(1, kp_batch_epoch(b->bytes)))
		mi_fail(l, "offset %" PRId64 " is written in leader epoch %d after a stop", b->base, kp_batch_epoch(b->bytes));
	while (earlier != NULL && !same_producer(earlier, b))
		earlier = earlier->parent;
	mi.covered[MI_ID_COLLISION] += earlier != NULL && earlier->origin != l;
	mi.covered[MI_WRITTEN]++;
}

/* A leader may still commit what it appended before a fail-back or an undone stop. The topic was writable then,
 * and mi_check_announced counts them if they are dropped. */
static void
check_before_stop(const struct mi_log *l, const struct mi_batch *b)
{
	bool adopting = mi.plan.races && l->topic == 0 && l->site->index == 1 && !l->site->confirmed[0];

	if (l->still_stopped && (b->write == NULL || !b->write->too_early))
		return;
	if (adopting && (b->parent == NULL || b->parent->origin == l))
		mi.not_adopted = true;
	else if (l->site->index == 1 || (b->parent != NULL && b->parent->origin != l)
	    || (b->write != NULL && b->write->too_early))
		mi_fail(l, "offset %" PRId64 " is written before the stop", b->base);
}

static void
check_once(const struct mi_log *l, const struct mi_batch *b)
{
	const struct mi_batch *first = b->write->batch;

	if (first != NULL && mi_has(l, first))
		mi_fail(l, "a batch is stored twice, at offsets %" PRId64 " and %" PRId64, first->base, b->base);
}

static struct mi_batch *
add_original(struct mi_log *l, const uint8_t *bytes)
{
	struct mi_write *w = recall(sim_batch_hash(bytes));
	size_t len = (size_t)kp_batch_bytes(bytes);

	if ((kp_batch_attr(bytes) & KP_ATTR_CONTROL) == 0 && (w == NULL || w->log != l)) {
		mi_fail(l, "the batch at offset %" PRId64 " in epoch %d was neither produced here nor committed at the source",
		    kp_batch_base(bytes), kp_batch_epoch(bytes));
		return NULL;
	}
	mi_advance(l, kp_batch_base(bytes));
	struct mi_batch *b = rk_arena_get(&mi.arena, 1, sizeof *b);
	*b = (struct mi_batch){ .parent = l->count > 0 ? l->path[l->count - 1] : NULL, .depth = l->count,
		.base = kp_batch_base(bytes), .end = kp_batch_last(bytes) + 1, .origin = l, .era = l->site->era, .write = w,
		.bytes = memcpy(rk_arena_raw(&mi.arena, len), bytes, len) };
	remember(batch_key(l, bytes), b);
	if (w != NULL && w->txn == NULL)
		mi_note_keys(b);
	if (mi_is_mirrored(l->topic) && l->site->mirrors)
		check_before_stop(l, b);
	else if (mi_is_mirrored(l->topic) && l->site->era > 0 && kp_batch_epoch(bytes) < l->mirror_epoch)
		b->era--; /* appended before the fail-back, and committed only now */
	else if (mi_is_mirrored(l->topic) && l->site->era > 0 && (w != NULL || mi_marker_type(bytes) == MI_COMMITTED))
		check_after_stop(l, b);
	if (w != NULL) {
		check_once(l, b);
		w->batch = b;
	} else if (mi_marker_type(bytes) == MI_ABORTED) {
		note_abort(b, b->parent);
	} else {
		for (struct mi_batch *each = ended_by(b, b->parent); each != NULL; each = ended_by(b, each->parent))
			mi_note_keys(each);
	}
	return b;
}

/* cl_check.c then expects the batch on the disk of every ISR and ELR member. */
static void
expect_durable(const struct mi_log *l, const struct mi_batch *b)
{
	struct cl_part *p = l->part;

	p->acked_end = b->end;
	if (mi_rewritable(b) || b->base < p->deleted || (l->site->mirrors && !mi_has(l->peer, b)))
		return;
	*(struct cl_seen *)rk_mem_room((void **)&p->seen, p->count++, &p->cap, sizeof *p->seen) =
	    (struct cl_seen){ b->base, (int32_t)(b->end - b->base), kp_batch_epoch(b->bytes), cl_batch_hash(b->bytes),
		    b->write == NULL };
}

void
mi_commit(struct mi_log *l, const uint8_t *bytes, int32_t leader_epoch)
{
	struct mi_batch *b = mi_identify(l, bytes);

	if (kp_batch_base(bytes) < mi_end(l) && l->may_skip && mi_end(l) <= l->part->deleted)
		mi_truncate(l, kp_batch_base(bytes)); /* it has started over, and appended in the same round */
	if (kp_batch_base(bytes) < mi_end(l))
		mi_fail(l, "the batch at offset %" PRId64 " overlaps committed records", kp_batch_base(bytes));
	if (b == NULL && (b = add_original(l, bytes)) == NULL)
		return;
	if (cl_say_all)
		cl_tell(l->site->cl, "%s: commits %" PRId64 "-%" PRId64 " of %s, epoch %d, producer %" PRId64 ", attributes %d",
		    l->name, b->base, b->end - 1, b->origin->name, kp_batch_epoch(bytes), kp_batch_producer(bytes),
		    kp_batch_attr(bytes));
	mi_compare(l, b, bytes);
	if (b->dropped[l->site->index] && !mi_has(l->peer, b) && !l->unclean)
		mi_fail(l, "the dropped batch at offset %" PRId64 " has returned", b->base);
	skip_through(l, b->parent);
	if (l->skips_once && b->origin != l)
		l->may_skip = l->skips_once = false;
	if (b->origin != l && kp_batch_epoch(bytes) >= leader_epoch)
		mi_fail(l, "leader epoch %d is not above epoch %d of a mirrored batch", leader_epoch, kp_batch_epoch(bytes));
	if (b->parent != NULL && b->parent->held[l->site->index] && kp_batch_epoch(bytes) < kp_batch_epoch(b->parent->bytes))
		mi_fail(l, "the leader epoch decreases at offset %" PRId64, b->base);
	mi.covered[MI_COPIED] += b->origin != l;
	mi.covered[MI_NEW_PARTITION] += b->origin != l && !l->filled && l->part->index >= (int32_t)l->site->cl->plan.parts;
	push(l, b);
	expect_durable(l, b);
	b->held[l->site->index] = l->filled = true;
	b->emptied[l->site->index] = kp_batch_producer(bytes) < 0;
}
