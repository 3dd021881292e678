/* lookup.c - finds the batch of an offset in a segment, and checks the headers on the way.
 *
 * A lookup begins at an index entry and reads headers until it reaches the offset. It steps over a batch whose offset
 * or epoch is damaged, so that only the offsets of that batch fail. */
#include "storage/integrity/damage.h"
#include "storage/log/log_in.h"

enum { WINDOW = 4096, CRC_FROM = 21 };

struct lookup {
	struct st_log *log;
	struct st_segment *segment;
	struct st_order order;
	uint32_t pos;                /* of the current batch */
	int64_t indexed;             /* its last offset according to the index; -1: it has no entry */
	uint32_t previous;           /* position of the previous batch; pos: none was read */
	enum st_fault skipped;       /* the damage of the previous batch */
	uint32_t from, have;         /* the part of the file that is in the window */
	uint8_t window[WINDOW];
};

struct st_order
st_segment_order(const struct st_log *l, const struct st_segment *s, int64_t next)
{
	rk_assert(s >= l->hot->seg && s <= st_log_active(l));
	return (struct st_order){ .next = next, .end = s == st_log_active(l) ? l->end : s[1].base, .epoch = -1,
		.end_epoch = -1, .epochs = &l->hot->epochs };
}

enum rk_err
st_segment_look_back(struct st_log *l, struct st_segment *s, struct st_order *o, uint32_t pos, const uint8_t *head)
{
	uint8_t entry[ST_TIMES] = { 0 }, before[KP_BATCH_HEAD];
	int64_t base = kp_batch_base(head), at;
	uint32_t index;

	if (o->epoch != -1 || pos == 0 || base <= s->base || base >= o->end || kp_batch_epoch(head) < 0)
		return RK_OK;
	if (kp_batch_last(head) < l->start || kp_batch_epoch(head) == st_epochs_at(o->epochs, kp_batch_last(head)))
		return RK_OK;
	enum rk_err err = st_segment_indexed(l, s);
	if (err == RK_OK)
		err = st_index_floor(&s->offsets, base - 1 - s->base, entry, &index);
	at = err == RK_OK ? rk_get32(entry + 4) : 0;
	err = err == RK_NOT_FOUND ? RK_OK : err;
	while (err == RK_OK && at < pos && (err = rk_file_read(s->log, (uint32_t)at, before, sizeof before)) == RK_OK
	    && st_order_is_header(before, pos - at))
		if ((at += kp_batch_bytes(before)) == pos && kp_batch_epoch(before) == kp_batch_epoch(head))
			o->epoch = kp_batch_epoch(before);
	return err == RK_NOT_AT_HAND ? err : RK_OK;
}

enum rk_err
st_segment_check(struct st_segment *s, const struct st_order *o, uint32_t pos, const uint8_t *head, uint32_t have,
    enum st_fault *fault)
{
	uint8_t after[KP_BATCH_HEAD];

	*fault = st_order_is_header(head, s->bytes - pos) ? ST_SOUND : ST_BAD_HEADER;
	if (*fault != ST_SOUND || st_order_continues(o, head))
		return RK_OK;
	uint32_t len = (uint32_t)kp_batch_bytes(head);
	if (s->bytes - pos - len < KP_BATCH_HEAD) {
		*fault = st_order_check(o, head, NULL);
		return RK_OK;
	}
	bool loaded = have >= len + KP_BATCH_HEAD;
	enum rk_err err = loaded ? RK_OK : rk_file_read(s->log, pos + len, after, sizeof after);
	if (err == RK_OK)
		*fault = st_order_check(o, head, loaded ? head + len : after);
	return err;
}

/* A damaged length can lead exactly to a later batch, and a damaged record count can end a batch early. Either looks
 * like a hole, and the CRC of the batch before it tells the difference. */
enum rk_err
st_segment_check_hole(struct st_segment *s, uint32_t previous, uint32_t pos)
{
	uint8_t block[WINDOW];
	uint32_t crc = 0, stored = 0;

	for (uint32_t at = previous; at < pos; at += WINDOW) {
		uint32_t len = (uint32_t)rk_min(WINDOW, pos - at), skip = at == previous ? CRC_FROM : 0;
		enum rk_err err = rk_file_read(s->log, at, block, len);
		if (err != RK_OK)
			return err;
		stored = at == previous ? kp_batch_crc(block) : stored;
		crc = rk_crc32c(crc, block + skip, len - skip);
	}
	return crc == stored ? RK_OK : RK_CORRUPT_MESSAGE;
}

/* Reads and checks the header at k->pos. */
static enum rk_err
read_header(struct lookup *k, const uint8_t **head, enum st_fault *fault)
{
	struct st_segment *s = k->segment;

	if (k->pos < k->from || k->pos + KP_BATCH_HEAD > k->from + k->have) {
		k->from = k->pos;
		k->have = (uint32_t)rk_min(WINDOW, s->bytes - k->pos);
		enum rk_err err = rk_file_read(s->log, k->from, k->window, k->have);
		if (err != RK_OK)
			return err;
	}
	const uint8_t *h = *head = k->window + (k->pos - k->from);
	if (k->indexed >= 0)
		k->order.next = rk_max(s->base, k->indexed - rk_max(kp_batch_last_delta(h), 0));
	if (k->indexed >= 0 && kp_batch_base(h) != k->order.next) {
		*fault = ST_BAD_OFFSET;
		return RK_OK;
	}
	enum rk_err err = st_segment_look_back(k->log, s, &k->order, k->pos, h);
	return err != RK_OK ? err : st_segment_check(s, &k->order, k->pos, h, k->from + k->have - k->pos, fault);
}

static enum rk_err
damaged(const struct lookup *k, uint32_t pos, enum st_fault fault, struct st_spot *to)
{
	to->pos = pos;
	to->fault = fault;
	to->below = k->order.next;
	return RK_CORRUPT_MESSAGE;
}

/* The offset lies before k->pos but after the last sound batch: in a hole, or in a damaged batch. */
static enum rk_err
check_gap(const struct lookup *k, struct st_spot *to)
{
	if (k->skipped != ST_SOUND)
		return damaged(k, k->previous, k->skipped, to);
	enum rk_err err = st_segment_check_hole(k->segment, k->previous, k->pos);
	return err == RK_CORRUPT_MESSAGE ? damaged(k, k->previous, ST_BAD_CRC, to) : err;
}

static enum rk_err
search(struct lookup *k, int64_t offset, struct st_spot *to)
{
	struct st_segment *s = k->segment;

	while (s->bytes - k->pos >= KP_BATCH_HEAD) {
		const uint8_t *head;
		enum st_fault fault;
		enum rk_err err = read_header(k, &head, &fault);
		if (err != RK_OK)
			return err;
		int64_t len = kp_batch_bytes(head);
		bool index_suspect = k->indexed >= 0 && !s->rebuilt;
		if (fault != ST_SOUND && (index_suspect || len < KP_BATCH_HEAD || len > s->bytes - k->pos))
			return damaged(k, k->pos, fault, to);
		if (fault == ST_SOUND && kp_batch_last(head) >= offset) {
			to->pos = k->pos;
			to->len = (uint32_t)len;
			to->base = kp_batch_base(head);
			to->epoch = kp_batch_epoch(head);
			return offset < kp_batch_base(head) ? check_gap(k, to) : RK_OK;
		}
		if (fault == ST_SOUND) {
			st_order_advance(&k->order, head);
			to->below = k->order.next;
		}
		k->skipped = fault;
		k->indexed = -1;
		k->previous = k->pos;
		k->pos += (uint32_t)len;
	}
	return offset < k->order.end ? check_gap(k, to) : RK_OK;
}

enum rk_err
st_segment_lookup(struct st_log *l, struct st_segment *s, uint32_t pos, int64_t indexed, int64_t offset,
    struct st_spot *to)
{
	struct lookup k;

	*to = (struct st_spot){ .pos = s->bytes, .below = s->base };
	/* A damaged index entry may point past the end, or have a negative offset. */
	if (indexed >= 0 ? (int64_t)pos + KP_BATCH_HEAD > s->bytes : pos > 0) {
		*to = (struct st_spot){ .pos = pos, .below = s->base, .fault = ST_BAD_HEADER };
		return RK_CORRUPT_MESSAGE;
	}
	k.log = l;
	k.segment = s;
	k.order = st_segment_order(l, s, s->base);
	k.skipped = ST_SOUND;
	k.from = k.have = 0;
	const struct st_damage *known = st_damage_before(l, s->base, offset);
	if (known != NULL && known->pos + known->len > pos) {
		pos = known->pos + known->len;
		indexed = -1;
		to->below = k.order.next = known->end_offset;
	}
	k.pos = k.previous = pos;
	k.indexed = indexed;
	rk_assert(pos <= s->bytes && s->log != NULL);
	return search(&k, offset, to);
}

bool
st_segment_headers_sound(struct st_log *l, struct st_segment *s)
{
	struct rk_env *env = st_log_env(l);
	struct rk_lack *haste = env->haste;
	struct st_scan scan;
	enum rk_err err;

	env->haste = NULL;
	st_scan_begin(&scan, s, 0, s->base, false);
	scan.order.end = s == st_log_active(l) ? INT64_MAX : s[1].base;
	while ((err = st_scan_next(&scan)) == RK_OK)
		continue;
	st_scan_end(&scan);
	env->haste = haste;
	return err != RK_CORRUPT_MESSAGE && err != RK_TRUNCATED;
}
