/* tear.c - see tear.h. */
#include "storage/log/tear.h"
#include "base/mem.h"
#include "base/logging/rare.h"
#include "protocol/batch.h"

enum { LOOK_BEHIND = 16 << 20, CHUNK = 65536, PAGE = 4096, BLANK = 4 };
enum { OFFSET_BYTES = 8, MAGIC_AT = 16, CRC_AT = 17, CRC_FROM = 21 };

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
next_intact(const struct st_tear *t)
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
read_header(const struct st_tear *t, uint8_t head[KP_BATCH_HEAD])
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

struct st_tear
st_tear_examine(struct st_log *l, uint32_t segment, uint32_t pos, enum rk_err why)
{
	struct st_tear t = {.log = l, .segment = &l->hot->seg[segment], .pos = pos, .why = why};

	rk_assert(segment < l->hot->count && pos <= t.segment->bytes);
	rk_assert(why == RK_TRUNCATED || why == RK_CORRUPT_MESSAGE);
	if (t.segment->bytes - pos <= KP_BATCH_HEAD)
		return t;
	t.intact_pos = next_intact(&t);
	t.headless = segment + 1 == l->hot->count && t.intact_pos == 0 && zeros_at(t.segment, pos, KP_BATCH_HEAD);
	return t;
}

/* Where the invalid batch ends by its own header; without a usable one, where the header ends. */
static int64_t
batch_end(const struct st_tear *t)
{
	uint8_t head[KP_BATCH_HEAD];
	bool usable = read_header(t, head) && kp_batch_magic(head) == 2 && kp_batch_bytes(head) > KP_BATCH_HEAD;

	return rk_min(t->pos + (usable ? kp_batch_bytes(head) : KP_BATCH_HEAD), (int64_t)t->segment->bytes);
}

/* The CRC does not cover the length. If it matches the rest of the file, the batch is whole and its length is wrong. */
static bool
only_length_is_wrong(const struct st_tear *t)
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
page_is_unwritten(const struct st_tear *t)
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
truncation_is_torn(const struct st_tear *t)
{
	uint32_t len = t->log->end > 0 ? OFFSET_BYTES : OFFSET_BYTES + sizeof(int32_t); /* offset 0 proves nothing */

	return t->log->hot->cutting && zeros_at(t->segment, t->pos, len);
}

/* Earlier releases left no marker, but the size that they preallocated is usually still the configured one. */
static bool
ends_in_preallocation(const struct st_tear *t)
{
	return (t->log->hot->preallocated || t->segment->bytes == t->log->rules->segment_bytes)
	    && st_segment_only_zeros(t->segment, (uint32_t)batch_end(t) - BLANK);
}

static const char *
damage_after_kill(const struct st_tear *t)
{
	if (t->intact_pos > 0 || st_log_active(t->log)->base > t->log->end) {
		RK_RARE("recovery: damage before intact data, without a reboot");
		return "a log is corrupt before its end, and there was no power failure";
	}
	if (t->why == RK_TRUNCATED)
		return NULL;
	/* The records of a long batch are written first, and never begin with a zero. */
	if ((t->headless && !zeros_at(t->segment, (int64_t)t->pos + KP_BATCH_HEAD, 1)) || ends_in_preallocation(t))
		return NULL;
	RK_RARE("recovery: damage in the last batch, without a reboot");
	return "the end of a log is corrupt, and there was no power failure";
}

const char *
st_tear_damage(const struct st_tear *t)
{
	if (t->why == RK_TRUNCATED && (t->intact_pos > 0 || only_length_is_wrong(t))) {
		RK_RARE("recovery: a batch has a damaged length");
		return "a batch has a corrupt length";
	}
	if (!t->log->dir->torn)
		return damage_after_kill(t);
	if (t->why == RK_TRUNCATED || t->headless || page_is_unwritten(t) || truncation_is_torn(t)) {
		RK_RARE("recovery: a power failure tore a log");
		return NULL;
	}
	RK_RARE("recovery: damage that no power failure explains");
	return "a log is corrupt in a way that a power failure does not explain";
}
