/* scan.c - batch after batch through a segment file, in big reads.
 *
 * With check every byte is read, a MiB at a time, and each CRC is compared; a batch larger than the
 * window passes through it in pieces. Without, only headers matter: batches larger than the window
 * are stepped over. */
#include "storage/log/segment.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "protocol/batch.h"
#include "protocol/old_message.h"

enum {
	HEADERS = 1 << 16,
	LEAST = KP_BATCH_HEAD - KP_BATCH_LOG_OVERHEAD,
	CRC_AT = 17,
	CRC_FROM = 21
};

static uint32_t
width(const struct st_scan *s)
{
	return s->width;
}

void
st_scan_begin(struct st_scan *s, struct st_segment *g, uint32_t pos, int64_t next, bool check)
{
	rk_assert(g->log != NULL && pos <= g->bytes);
	*s = (struct st_scan){.file = g->log,
	    .size = g->bytes,
	    .pos = pos,
	    .check = check,
	    .next = rk_max(next, g->base),
	    .base = g->base,
	    .width = check ? (uint32_t)rk_limit(RECOVERY_WINDOW_BYTES) : HEADERS};
	s->order = (struct st_order){.next = s->next, .end = INT64_MAX, .epoch = -1, .end_epoch = -1, .cautious = check};
	s->window = rk_mem_grow(NULL, width(s));
}

void
st_scan_begin_job(struct st_scan *s, struct rk_file *file, const struct st_segment *g, uint32_t pos, uint32_t bytes)
{
	rk_assert(pos <= g->bytes && bytes >= HEADERS);
	*s = (struct st_scan){.file = file, .size = g->bytes, .pos = pos, .check = true, .next = g->base,
	    .base = g->base, .width = bytes, .in_job = true};
	s->order = (struct st_order){.next = s->next, .end = INT64_MAX, .epoch = -1, .end_epoch = -1};
	s->window = rk_mem_grow(NULL, width(s));
}

static enum rk_err
read_bytes(struct st_scan *s, uint32_t pos, void *to, uint32_t len)
{
	const struct rk_world *world = s->file->env->world;

	s->bytes_read += len;
	if (!s->in_job)
		return rk_file_read(s->file, pos, to, len);
	return (world->job_read_device != NULL ? world->job_read_device : world->job_read)(s->file, pos, to, len);
}

void
st_scan_end(struct st_scan *s)
{
	rk_mem_put(s->window);
	s->window = NULL;
}

/* Has need bytes from pos on in the window, reading as much as fits. */
static enum rk_err
fill(struct st_scan *s, uint32_t pos, uint32_t need)
{
	rk_assert(need <= width(s) && need <= s->size - pos);
	if (pos >= s->from && pos - s->from <= s->have && s->have - (pos - s->from) >= need)
		return RK_OK;
	uint32_t n = (uint32_t)rk_min(width(s), s->size - pos);
	s->have = 0;
	enum rk_err err = read_bytes(s, pos, s->window, n);
	if (err != RK_OK)
		return err == RK_NOT_FOUND ? RK_TRUNCATED : err;
	s->from = pos;
	s->have = n;
	return RK_OK;
}

/* The CRC of a batch that does not fit: its header is in h, the rest goes by. */
static enum rk_err
crc_in_pieces(struct st_scan *s, const uint8_t *h, uint32_t len, uint32_t *crc)
{
	uint32_t pos = s->pos + KP_BATCH_HEAD, end = s->pos + len;

	rk_assert(len > width(s) && end <= s->size);
	rk_limit_count(RECOVERY_WINDOW_BYTES, !s->in_job);
	*crc = rk_crc32c(0, h + CRC_FROM, KP_BATCH_HEAD - CRC_FROM);
	while (pos < end) {
		uint32_t n = (uint32_t)rk_min(width(s), end - pos);
		enum rk_err err = fill(s, pos, n);
		if (err != RK_OK)
			return err;
		*crc = rk_crc32c(*crc, s->window + (pos - s->from), n);
		pos += n;
	}
	return RK_OK;
}

static enum rk_err
check_crc(struct st_scan *s, uint32_t len)
{
	uint8_t head[KP_BATCH_HEAD];
	uint32_t crc;

	rk_assert(s->check && len >= KP_BATCH_HEAD);
	memcpy(head, s->window + (s->pos - s->from), sizeof head);
	if (len <= width(s)) {
		enum rk_err err = fill(s, s->pos, len);
		if (err != RK_OK)
			return err;
		crc = rk_crc32c(0, s->window + (s->pos - s->from) + CRC_FROM, len - CRC_FROM);
	} else {
		enum rk_err err = crc_in_pieces(s, head, len, &crc);
		if (err == RK_OK)
			err = fill(s, s->pos, KP_BATCH_HEAD);
		if (err != RK_OK)
			return err;
	}
	return crc == rk_get32(head + CRC_AT) ? RK_OK : RK_CORRUPT_MESSAGE;
}

static enum rk_err
check_shape(const struct st_scan *s, const uint8_t *h)
{
	int64_t base = kp_batch_base(h), len = kp_batch_len(h),
		left = (int64_t)s->size - s->pos - KP_BATCH_LOG_OVERHEAD;

	rk_assert(s->pos <= s->size && s->size - s->pos >= KP_BATCH_HEAD);
	if (len < LEAST || kp_batch_magic(h) != 2 || base < s->order.next || kp_batch_last_delta(h) < 0
	    || kp_batch_count(h) < 0)
		return RK_CORRUPT_MESSAGE;
	if (base > INT64_MAX - INT32_MAX || kp_batch_last(h) - s->base > INT32_MAX)
		return RK_CORRUPT_MESSAGE;
	return len > left ? RK_TRUNCATED : RK_OK;
}

/* The batch at pos has a plausible header h, in the window. */
static enum rk_err
check_order(struct st_scan *s, const uint8_t *h)
{
	uint8_t copy[KP_BATCH_HEAD];
	const uint8_t *after = NULL;
	uint32_t next = s->pos + s->len;

	s->fault = ST_SOUND;
	if (st_order_continues(&s->order, h))
		return RK_OK;
	if (next + KP_BATCH_HEAD <= s->from + s->have) {
		after = h + s->len;
	} else if (s->size - next >= KP_BATCH_HEAD) {
		enum rk_err err = read_bytes(s, next, copy, sizeof copy);
		if (err != RK_OK && err != RK_NOT_FOUND)
			return err;
		after = err == RK_OK ? copy : NULL;
	}
	s->fault = st_order_check(&s->order, h, after);
	return s->fault == ST_SOUND || (s->fault == ST_BAD_EPOCH && s->order.epochs == NULL) ? RK_OK : RK_CORRUPT_MESSAGE;
}

bool
st_scan_skip(struct st_scan *s)
{
	if (s->len == 0 || (s->fault != ST_BAD_OFFSET && s->fault != ST_BAD_EPOCH))
		return false;
	s->pos = s->at + s->len;
	rk_assert(s->pos <= s->size);
	return true;
}

/* No batch is at pos. Returns RK_UNSUPPORTED_FOR_MESSAGE_FORMAT if a message from before Kafka 0.11 is, else fault. */
static enum rk_err
old_message_or(struct st_scan *s, enum rk_err fault)
{
	uint32_t left = s->size - s->pos;
	uint8_t value_length[4];

	if (left < KP_OLD_MESSAGE_MIN)
		return fault;
	enum rk_err err = fill(s, s->pos, (uint32_t)rk_min(left, KP_OLD_MESSAGE_HEAD));
	if (err != RK_OK)
		return err;
	const uint8_t *h = s->window + (s->pos - s->from);
	uint32_t at = kp_old_message_value_at(h, left);
	if (at == 0)
		return fault;
	if (s->pos + at + sizeof value_length <= s->from + s->have)
		memcpy(value_length, h + at, sizeof value_length);
	else if ((err = read_bytes(s, s->pos + at, value_length, sizeof value_length)) != RK_OK)
		return err == RK_NOT_FOUND ? fault : err;
	return kp_old_message_ends(h, at, value_length) ? RK_UNSUPPORTED_FOR_MESSAGE_FORMAT : fault;
}

enum rk_err
st_scan_next(struct st_scan *s)
{
	rk_assert(s->window != NULL && s->pos <= s->size);
	s->at = s->pos;
	s->len = 0;
	s->fault = ST_BAD_HEADER;
	if (s->pos == s->size)
		return RK_NOT_FOUND;
	if (s->size - s->pos < KP_BATCH_HEAD)
		return old_message_or(s, RK_TRUNCATED);
	enum rk_err err = fill(s, s->pos, KP_BATCH_HEAD);
	if (err != RK_OK)
		return err;
	const uint8_t *h = s->window + (s->pos - s->from);
	err = check_shape(s, h);
	if (kp_batch_magic(h) != 2)
		return old_message_or(s, err);
	if (st_order_is_header(h, s->size - s->pos) && kp_batch_count(h) >= 0) {
		s->len = (uint32_t)kp_batch_bytes(h);
		s->fault = ST_BAD_OFFSET; /* the only part of the shape that is left */
	}
	if (err == RK_OK)
		err = check_order(s, h);
	if (err != RK_OK)
		return err;
	uint32_t len = s->len;
	bool whole = (kp_batch_attr(h) & KP_ATTR_CONTROL) != 0 && len <= rk_min(HEADERS, width(s));
	err = s->check ? check_crc(s, len) : whole ? fill(s, s->pos, len) : RK_OK;
	if (err != RK_OK) {
		s->fault = ST_BAD_CRC;
		return err;
	}
	s->batch = s->window + (s->pos - s->from);
	s->got = (uint32_t)rk_min(len, s->have - (s->pos - s->from));
	s->next = s->order.next = kp_batch_last(s->batch) + 1;
	if (s->fault == ST_SOUND)
		s->order.epoch = kp_batch_epoch(s->batch);
	s->pos += len;
	rk_assert(s->got >= KP_BATCH_HEAD && s->pos <= s->size);
	return RK_OK;
}
