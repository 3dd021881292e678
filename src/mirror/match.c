/* match.c - decides whether two batches are copies of the same one, although each cluster compacts on its own.
 *
 * A cleaner keeps a batch's range of offsets and its producer. It removes records, and corrects wrong offset deltas.
 * Redpanda's also clears the transactional flag of committed batches. */
#include "protocol/batch.h"
#include "src/mirror/inside.h"

enum { PLAIN_MAX = 16 << 20 }; /* the event loop decompresses no more of one batch */

enum readability { READABLE, UNREADABLE, MISNUMBERED };

static bool
is_compacted(const uint8_t *batch)
{
	return kp_batch_count(batch) <= kp_batch_last_delta(batch) || (kp_batch_attr(batch) & KP_ATTR_HORIZON) != 0;
}

static enum readability
open_records(const uint8_t *batch, struct rk_arena *a, struct kp_records_iter *it)
{
	enum kp_codec codec = (enum kp_codec)(kp_batch_attr(batch) & KP_ATTR_CODEC);
	size_t len = (size_t)kp_batch_bytes(batch);
	struct rk_str plain = { 0 };
	int64_t next = kp_batch_base(batch);

	if (kp_batch_count(batch) <= 0 || codec >= KP_CODECS || kp_batch_check(batch, len) != RK_OK)
		return UNREADABLE;
	if (codec != KP_NONE
	    && kp_inflate_all(codec, batch + KP_BATCH_HEAD, len - KP_BATCH_HEAD, PLAIN_MAX, a, &plain) != RK_OK)
		return UNREADABLE;
	kp_records_start(it, batch, (const uint8_t *)plain.at, (size_t)plain.len);
	struct kp_records_iter walk = *it;
	for (struct kp_record r; kp_records_next(&walk, &r); next = r.offset + 1)
		if (r.offset < next || r.offset > kp_batch_last(batch))
			return MISNUMBERED;
	return walk.bad ? UNREADABLE : READABLE;
}

/* Only the offsets that both batches still have count. A cleaner may encode the keys of headers again. */
static enum mirror_match
match_records(struct kp_records_iter *a, struct kp_records_iter *b)
{
	enum mirror_match found = MATCH_UNKNOWN;
	struct kp_record x, y = { .offset = -1 };

	while (kp_records_next(a, &x)) {
		while (y.offset < x.offset)
			if (!kp_records_next(b, &y))
				return found;
		if (y.offset > x.offset)
			continue;
		if (x.ms != y.ms || !rk_str_eq(x.key, y.key) || !rk_str_eq(x.value, y.value) || x.headers != y.headers)
			return MATCH_DIFFERENT;
		found = MATCH_SAME;
	}
	return found;
}

enum mirror_match
mirror_match_batches(const uint8_t *a, const uint8_t *b, bool clears_flag, struct rk_arena *arena)
{
	struct kp_records_iter of_a, of_b;

	if (kp_batch_base(a) != kp_batch_base(b) || kp_batch_last(a) != kp_batch_last(b))
		return MATCH_DIFFERENT;
	if (kp_batch_crc(a) == kp_batch_crc(b))
		return MATCH_SAME;
	if (kp_batch_producer(a) != kp_batch_producer(b) || kp_batch_sequence(a) != kp_batch_sequence(b))
		return MATCH_DIFFERENT;
	enum readability in_a = open_records(a, arena, &of_a), in_b = open_records(b, arena, &of_b);
	bool renumbered = (in_a == MISNUMBERED && in_b == READABLE) || (in_a == READABLE && in_b == MISNUMBERED);
	bool flag_cleared = clears_flag && ((kp_batch_attr(a) ^ kp_batch_attr(b)) & KP_ATTR_TXN) != 0;
	if (!is_compacted(a) && !is_compacted(b) && !renumbered && !flag_cleared)
		return MATCH_DIFFERENT;
	enum mirror_match found = in_a == READABLE && in_b == READABLE ? match_records(&of_a, &of_b) : MATCH_UNKNOWN;
	return found == MATCH_UNKNOWN && kp_batch_max_ms(a) == kp_batch_max_ms(b) ? MATCH_SAME : found;
}
