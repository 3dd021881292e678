/* scan.c - see scan.h. A record that lies within a chunk is parsed at once. One that crosses the end of a chunk goes
 * through a state machine, field by field. */
#include "protocol/scan.h"

enum { BUFFER_BYTES_MAX = 192 << 20 }; /* above the largest zstd window */
enum field { LENGTH, TIMESTAMP, OFFSET, KEY, VALUE, HEADER_COUNT, HEADER_KEY, HEADER_VALUE, END };

/* r->ms is a delta on entry. */
static inline bool
add_record(struct kp_scan *s, struct kp_scanned_record *r)
{
	struct kp_summary *sum = &s->summary;

	if (r->index >= kp_batch_count(s->batch))
		return false;
	r->ms = (kp_batch_attr(s->batch) & KP_ATTR_APPEND_TIME) != 0 ? kp_batch_max_ms(s->batch)
	    : (int64_t)((uint64_t)kp_batch_base_ms(s->batch) + (uint64_t)r->ms);
	if (r->ms < sum->min_ms && r->ms != -1)
		sum->min_ms = r->ms;
	if (r->ms > sum->max_ms)
		sum->max_ms = r->ms;
	if (r->len > sum->record_bytes_max)
		sum->record_bytes_max = r->len;
	sum->has_null_key |= r->key_len < 0;
	sum->misnumbered |= r->offset_delta != r->index;
	if (s->visit != NULL)
		s->visit(s, r);
	r->index++;
	return true;
}

/* --- a record within a chunk */

static inline bool
read_varint(const uint8_t **p, const uint8_t *end, int32_t *v)
{
	const uint8_t *at = *p;
	uint32_t u;

	if (at < end && at[0] < 0x80) {
		u = at[0];
		*p += 1;
	} else if (end - at >= 2 && at[1] < 0x80) {
		u = (at[0] & 0x7fu) | (uint32_t)at[1] << 7;
		*p += 2;
	} else {
		const uint8_t *next = at; /* a copy, so that the caller's cursor can stay in a register */
		bool ok = kp_varint(&next, end, v);
		*p = next;
		return ok;
	}
	*v = (int32_t)(u >> 1) ^ -(int32_t)(u & 1);
	return true;
}

static inline bool
skip_bytes(const uint8_t **p, const uint8_t *end, int32_t len_min, int32_t *len)
{
	if (!read_varint(p, end, len) || *len < len_min || *len > end - *p)
		return false;
	if (*len > 0)
		*p += *len;
	return true;
}

/* Returns the end of the record; NULL: it is incomplete or malformed. */
static inline const uint8_t *
parse_record(const uint8_t *p, const uint8_t *end, struct kp_scanned_record *r)
{
	int32_t headers, len;

	if (!read_varint(&p, end, &r->len) || r->len < 2 || r->len > end - p)
		return NULL;
	end = p + r->len;
	p++; /* attributes: none are defined */
	if (*p < 0x80) {
		r->ms = (int64_t)(*p >> 1) ^ -(int64_t)(*p & 1);
		p++;
	} else {
		const uint8_t *next = p;
		if (!kp_varlong(&next, end, &r->ms))
			return NULL;
		p = next;
	}
	if (!read_varint(&p, end, &r->offset_delta) || !skip_bytes(&p, end, -1, &r->key_len)
	    || !skip_bytes(&p, end, -1, &r->value_len) || !read_varint(&p, end, &headers) || headers < 0)
		return NULL;
	for (int32_t i = 0; i < headers; i++)
		if (!skip_bytes(&p, end, 0, &len) || !skip_bytes(&p, end, -1, &len))
			return NULL;
	return p == end ? p : NULL;
}

/* --- a record across chunks */

static bool
begin_skip(struct kp_scan *s, int32_t len, int32_t len_min)
{
	if (len < len_min || len > s->record_left)
		return false;
	s->skip_left = (int32_t)rk_max(len, 0);
	s->record_left -= s->skip_left;
	return true;
}

/* Handles the varint that begins the current field, and moves to the next field. */
static bool
parse_field(struct kp_scan *s, const uint8_t *p, const uint8_t *end)
{
	struct kp_scanned_record *r = &s->record;
	int32_t field = s->field++, v;

	if (field == TIMESTAMP)
		return kp_varlong(&p, end, &r->ms);
	if (!kp_varint(&p, end, &v))
		return false;
	switch (field) {
	case LENGTH:
		r->len = s->record_left = v;
		return begin_skip(s, 1, 1); /* the attributes */
	case OFFSET:
		r->offset_delta = v;
		return true;
	case KEY:
		return begin_skip(s, r->key_len = v, -1);
	case VALUE:
		return begin_skip(s, r->value_len = v, -1);
	case HEADER_COUNT:
		s->headers_left = v;
		s->field = v > 0 ? HEADER_KEY : END;
		return v >= 0;
	case HEADER_KEY:
		return begin_skip(s, v, 0);
	default:
		rk_assert(field == HEADER_VALUE);
		s->field = --s->headers_left > 0 ? HEADER_KEY : END;
		return begin_skip(s, v, -1);
	}
}

static bool
add_varint_byte(struct kp_scan *s, uint8_t byte)
{
	if (s->varint_len == sizeof s->varint || (s->field != LENGTH && s->record_left-- == 0))
		return false;
	s->varint[s->varint_len++] = byte;
	if (byte >= 0x80)
		return true;
	const uint8_t *end = s->varint + s->varint_len;
	s->varint_len = 0;
	return parse_field(s, s->varint, end);
}

/* Returns the end of the record or of the chunk, whichever comes first; NULL: the record is invalid. */
static const uint8_t *
continue_record(struct kp_scan *s, const uint8_t *p, const uint8_t *end)
{
	while (p < end) {
		int32_t skipped = (int32_t)rk_min(s->skip_left, end - p);
		p += skipped;
		s->skip_left -= skipped;
		if (skipped == 0 && !add_varint_byte(s, *p++))
			return NULL;
		if (s->field == END && s->skip_left == 0) {
			s->field = LENGTH;
			return s->record_left == 0 && add_record(s, &s->record) ? p : NULL;
		}
	}
	return p;
}

static bool
is_between_records(const struct kp_scan *s)
{
	return s->field == LENGTH && s->varint_len == 0;
}

/* --- the scan */

void
kp_scan_begin(struct kp_scan *s)
{
	s->summary = (struct kp_summary){ .min_ms = INT64_MAX, .max_ms = -1 };
	s->record.index = s->skip_left = s->varint_len = 0;
	s->field = LENGTH;
}

bool
kp_scan_chunk(struct kp_scan *s, const uint8_t *p, size_t len)
{
	const uint8_t *end = p + len;

	rk_assert(len <= (size_t)(INT32_MAX - s->summary.bytes));
	s->summary.bytes += (int32_t)len;
	while (p != NULL && p < end) {
		const uint8_t *next = is_between_records(s) ? parse_record(p, end, &s->record) : NULL;
		if (next != NULL && !add_record(s, &s->record))
			return false;
		p = next != NULL ? next : continue_record(s, p, end);
	}
	return p != NULL;
}

bool
kp_scan_end(const struct kp_scan *s)
{
	return is_between_records(s) && s->record.index == kp_batch_count(s->batch);
}

static bool
consume(void *scan, const uint8_t *p, size_t len)
{
	return kp_scan_chunk(scan, p, len);
}

static enum rk_err
scan_compressed(struct kp_scan *s, enum kp_codec codec, const uint8_t *p, size_t len)
{
	struct kp_sink sink = { .consume = consume, .arg = s, .stop = s->stop };
	struct rk_arena arena;

	rk_arena_init(&arena, BUFFER_BYTES_MAX);
	arena.budget = s->budget;
	enum rk_err err = kp_inflate_stream(codec, p, len, s->max_bytes, &arena, &sink);
	if (err == RK_NO_MEMORY && !arena.refused)
		err = RK_MESSAGE_TOO_LARGE;
	rk_arena_free(&arena);
	return err;
}

enum rk_err
kp_scan_batch(struct kp_scan *s)
{
	enum kp_codec codec = kp_batch_attr(s->batch) & KP_ATTR_CODEC;
	const uint8_t *p = s->batch + KP_BATCH_HEAD;
	size_t len = (size_t)kp_batch_bytes(s->batch) - KP_BATCH_HEAD;

	kp_scan_begin(s);
	enum rk_err err = codec != KP_NONE ? scan_compressed(s, codec, p, len)
	    : kp_scan_chunk(s, p, len) ? RK_OK : RK_INVALID_RECORD;
	return err == RK_OK && !kp_scan_end(s) ? RK_INVALID_RECORD : err;
}
