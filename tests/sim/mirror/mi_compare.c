/* mi_compare.c - compares a batch with its original, allowing for compaction at either site. See mirror.h. */
#include "tests/sim/mirror/mirror.h"

static int64_t
key_of(const struct kp_record *r)
{
	int64_t key;

	rk_assert(rk_str_int((struct rk_str){ r->key.at + 1, r->key.len - 1 }, &key) && key < MI_KEYS);
	return key;
}

void
mi_note_keys(const struct mi_batch *b)
{
	struct kp_records_iter it;
	struct kp_record r;

	if (!b->origin->part->topic->compacted)
		return;
	for (kp_records_start(&it, b->bytes, NULL, 0); kp_records_next(&it, &r);)
		b->origin->latest[key_of(&r)] = rk_max(b->origin->latest[key_of(&r)], r.offset);
}

/* Markers stay, because no run lasts for delete.retention.ms. */
static bool
obsolete(const struct mi_batch *b, const struct kp_record *r)
{
	return b->write != NULL
	    && (b->aborted || r->offset < rk_max(b->origin->latest[key_of(r)], b->origin->peer->latest[key_of(r)]));
}

bool
mi_compactable(const struct mi_batch *b)
{
	struct kp_records_iter it;
	struct kp_record r;

	if (!b->origin->part->topic->compacted)
		return false;
	for (kp_records_start(&it, b->bytes, NULL, 0); kp_records_next(&it, &r);)
		if (!obsolete(b, &r))
			return false;
	return true;
}

bool
mi_rewritable(const struct mi_batch *b)
{
	struct kp_records_iter it;
	struct kp_record r;

	if (!b->origin->part->topic->compacted)
		return false;
	for (kp_records_start(&it, b->bytes, NULL, 0); kp_records_next(&it, &r);)
		if (b->write == NULL || r.value.len < 0 || obsolete(b, &r)) /* markers and tombstones get a delete horizon */
			return true;
	return false;
}

static bool
is_compacted_form(const struct mi_batch *b, const uint8_t *copy)
{
	struct kp_records_iter all, rest;
	struct kp_record r, kept;

	if (kp_batch_count(copy) == 0 && kp_batch_producer(copy) < 0) /* it only marks the start of a leader epoch */
		return kp_batch_last(copy) < b->end && mi_compactable(b);
	if (kp_batch_last(copy) + 1 != b->end || kp_batch_producer(copy) != kp_batch_producer(b->bytes)
	    || kp_batch_producer_epoch(copy) != kp_batch_producer_epoch(b->bytes)
	    || kp_batch_sequence(copy) != kp_batch_sequence(b->bytes)
	    || ((kp_batch_attr(copy) ^ kp_batch_attr(b->bytes)) & ~KP_ATTR_HORIZON) != 0)
		return false;
	kp_records_start(&rest, copy, NULL, 0);
	bool more = kp_records_next(&rest, &kept);
	for (kp_records_start(&all, b->bytes, NULL, 0); kp_records_next(&all, &r);)
		if (more && kept.offset == r.offset && kept.ms == r.ms && rk_str_eq(kept.key, r.key)
		    && rk_str_eq(kept.value, r.value))
			more = kp_records_next(&rest, &kept);
		else if (!obsolete(b, &r))
			return false;
	return !more && !rest.bad;
}

void
mi_compare(const struct mi_log *l, const struct mi_batch *b, const uint8_t *copy)
{
	if (kp_batch_bytes(copy) == kp_batch_bytes(b->bytes) && memcmp(copy, b->bytes, (size_t)kp_batch_bytes(copy)) == 0)
		return;
	if (!l->part->topic->compacted || !is_compacted_form(b, copy))
		mi_fail(l, "the batch at offset %" PRId64 " differs from its original", b->base);
}
