/* evidence.c - collects the inputs of verdict.h. These functions only read. */
#include "storage/recovery/steps.h"
#include "base/mem.h"
#include "protocol/batch.h"

enum { LOOK_BEHIND = 16 << 20, CHUNK = 65536, PAGE = 4096, BLANK = 4 };
enum { OFFSET_BYTES = 8, MAGIC_AT = 16, CRC_AT = 17, CRC_FROM = 21 };

struct tear {
	struct st_log *log;  /* its end is the offset after the last valid batch */
	struct st_segment *segment;
	uint32_t pos;        /* of the first invalid byte, or the size of a segment that is too short */
	uint32_t intact_pos; /* of the next intact batch in the segment; 0: there is none */
};

/* The first position from pos on where a batch can begin, as far as the window shows. */
static uint32_t
next_magic(const struct st_scan *s, uint32_t pos)
{
	if (pos < s->from || pos - s->from + MAGIC_AT >= s->have)
		return pos;
	const uint8_t *from = s->window + (pos - s->from) + MAGIC_AT, *end = s->window + s->have;
	const uint8_t *magic = memchr(from, 2, (size_t)(end - from));
	return pos + (uint32_t)((magic != NULL ? magic : end) - from);
}

static uint32_t
next_intact(const struct tear *t)
{
	struct st_scan scan;
	uint32_t end = (uint32_t)rk_min(t->segment->bytes, (int64_t)t->pos + LOOK_BEHIND), found = 0;

	st_scan_begin(&scan, t->segment, t->pos, t->log->end, true);
	for (uint32_t p = t->pos + 1; found == 0 && p + KP_BATCH_HEAD <= end; p = next_magic(&scan, p + 1)) {
		scan.pos = p;
		if (st_scan_next(&scan) == RK_OK)
			found = p;
	}
	st_scan_end(&scan);
	return found;
}

static bool
read_header(const struct tear *t, uint8_t head[KP_BATCH_HEAD])
{
	return t->segment->bytes - t->pos >= KP_BATCH_HEAD
	    && rk_file_read(t->segment->log, t->pos, head, KP_BATCH_HEAD) == RK_OK;
}

/* False after a read error too. */
static bool
zeros_at(struct st_segment *s, int64_t pos, uint32_t len)
{
	static const uint8_t blank[KP_BATCH_HEAD];
	uint8_t bytes[KP_BATCH_HEAD];

	rk_assert(len <= sizeof bytes);
	return rk_file_read(s->log, (uint64_t)pos, bytes, len) == RK_OK && memcmp(bytes, blank, len) == 0;
}

/* Where the invalid batch ends by its own header; without a usable one, where the header ends. */
static int64_t
batch_end(const struct tear *t)
{
	uint8_t head[KP_BATCH_HEAD];
	bool usable = read_header(t, head) && kp_batch_magic(head) == 2 && kp_batch_bytes(head) > KP_BATCH_HEAD;

	return rk_min(t->pos + (usable ? kp_batch_bytes(head) : KP_BATCH_HEAD), (int64_t)t->segment->bytes);
}

/* The CRC does not cover the length. If it matches the rest of the file, the batch is whole and its length is wrong. */
static bool
only_length_is_wrong(const struct tear *t)
{
	uint8_t head[KP_BATCH_HEAD];
	uint32_t crc = 0, size = t->segment->bytes;
	enum rk_err err = RK_OK;

	if (!read_header(t, head) || size - t->pos > LOOK_BEHIND)
		return false;
	uint8_t *chunk = rk_mem_grow(NULL, CHUNK);
	for (uint32_t pos = t->pos + CRC_FROM, len; err == RK_OK && pos < size; pos += len) {
		len = (uint32_t)rk_min(CHUNK, size - pos);
		if ((err = rk_file_read(t->segment->log, pos, chunk, len)) == RK_OK)
			crc = rk_crc32c(crc, chunk, len);
	}
	rk_mem_put(chunk);
	return err == RK_OK && crc == rk_get32(head + CRC_AT);
}

/* Whether a page of the batch ends in zeros, as one does whose last contents never reached the disk. No intact batch
 * can follow in such a page, except for the leading zeros of its base offset. */
static bool
page_is_unwritten(const struct tear *t)
{
	int64_t end = batch_end(t);

	for (int64_t page = t->pos / PAGE * PAGE; page < end; page += PAGE) {
		int64_t last = rk_min(page + PAGE, (int64_t)t->segment->bytes);
		if (t->intact_pos > 0 && last > (int64_t)t->intact_pos + OFFSET_BYTES)
			break;
		if (last - BLANK >= t->pos && zeros_at(t->segment, last - BLANK, BLANK))
			return true;
	}
	return false;
}

/* A truncation clears the rest of its last page. If that write is torn, zeros begin exactly at the batch. */
static bool
truncation_is_torn(const struct tear *t)
{
	uint32_t len = t->log->end > 0 ? OFFSET_BYTES : OFFSET_BYTES + sizeof(int32_t); /* offset 0 proves nothing */

	return t->log->hot->cutting && zeros_at(t->segment, t->pos, len);
}

/* Earlier releases left no marker, but the size that they preallocated is usually still the configured one. */
static bool
ends_in_preallocation(const struct tear *t)
{
	return (t->log->entry->preallocated || t->segment->bytes == t->log->rules->segment_bytes)
	    && st_segment_only_zeros(t->segment, (uint32_t)batch_end(t) - BLANK);
}

struct st_invalid_bytes
st_evidence_of_bytes(struct st_log *l, uint32_t at, uint32_t pos, enum rk_err why, uint32_t *intact_pos)
{
	struct st_segment *s = &l->hot->seg[at];
	struct tear t = {.log = l, .segment = s, .pos = pos};
	struct st_invalid_bytes b = {.short_file = why == RK_TRUNCATED, .last_segment = at + 1 == l->hot->count,
	    .block_aligned = s->bytes % RK_BLOCK == 0, .segment_follows = st_log_active(l)->base > l->end};

	rk_assert(at < l->hot->count && pos <= s->bytes);
	rk_assert(why == RK_TRUNCATED || why == RK_CORRUPT_MESSAGE);
	if (s->bytes - pos > KP_BATCH_HEAD) {
		t.intact_pos = next_intact(&t);
		b.intact_follows = t.intact_pos > 0;
		b.headless = b.last_segment && !b.intact_follows && zeros_at(s, pos, KP_BATCH_HEAD);
		b.body_written = b.headless && !zeros_at(s, (int64_t)pos + KP_BATCH_HEAD, 1);
	}
	if (b.short_file)
		b.crc_matches = only_length_is_wrong(&t);
	else if (l->dir->torn)
		b.page_unwritten = page_is_unwritten(&t) || truncation_is_torn(&t);
	else
		b.in_preallocation = ends_in_preallocation(&t);
	b.only_zeros = b.last_segment && st_segment_only_zeros(s, pos);
	*intact_pos = t.intact_pos;
	return b;
}

struct st_evidence
st_evidence_of_end(const struct st_check *c)
{
	const struct st_log *l = c->log;

	return (struct st_evidence){.end = l->end, .recovery_point = c->recovery_point, .high_watermark = l->entry->high,
	    .journal_mark = st_redo_durable(l), .segment_missing = c->orphan >= 0, .truncating = c->interrupted,
	    .power_failed = l->dir->torn};
}

struct st_gap_evidence
st_evidence_of_gap(const struct st_check *c, uint32_t at)
{
	const struct st_log *l = c->log;
	const struct st_segment *s = &l->hot->seg[at];

	rk_assert(at > 0 && at < l->hot->count);
	return (struct st_gap_evidence){.previous_base = s[-1].base, .end = l->end, .base = s->base,
	    .recovery_point = c->recovery_point, .gap_allowed = st_gaps_allowed(l, s->base)};
}

struct st_sync_evidence
st_evidence_for_sync(const struct st_check *c)
{
	struct st_log *l = c->log;
	const struct st_dir *d = l->dir;
	const struct st_tag *tag = &l->entry->tag;
	struct st_sync_evidence e = {.end = l->end, .recovery_point = c->recovery_point, .tagged = tag->number != 0,
	    .truncated = c->cut, .write_caching = l->rules->cached, .verify_can_wait = true,
	    .ends_with_copy = c->redone && tag->segment == st_log_active(l)->base,
	    .journal_usable = l->entry->origin == NULL && d->losses == 0 && d->redo != NULL && d->redo->continuable};

	/* This costs a read for each segment, so it is skipped where it cannot change the verdict. */
	e.verify_can_wait = st_verdict_sync(&e) != ST_SYNC_NOW && st_verify_can_wait(l);
	return e;
}
