/* verify.c - see verify.h. The CRC covers neither a batch's base offset nor its epoch, so those are compared with the
 * segment's description. */
#include "storage/remote/verify.h"

enum { CRC_FROM = 21, CANDIDATES_MAX = 64 };

static const char *
check_header(struct st_verifier *v)
{
	const struct st_remote_segment *s = v->segment;
	int64_t base = kp_batch_base(v->head);

	if (kp_batch_magic(v->head) != 2 || kp_batch_bytes(v->head) < KP_BATCH_HEAD || kp_batch_bytes(v->head) > s->bytes)
		return "an invalid header";
	v->unordered = base < rk_max(v->next, s->start) || base >= s->end || kp_batch_last_delta(v->head) < 0
	    || kp_batch_last(v->head) >= rk_min(s->end, s->start + UINT32_MAX);
	if (v->unordered)
		return "an offset that is out of order";
	int32_t epoch = st_epochs_at(&s->epochs, kp_batch_last(v->head));
	return epoch >= 0 && kp_batch_epoch(v->head) != -1 && kp_batch_epoch(v->head) != epoch ? "a wrong leader epoch" : NULL;
}

static void
report_gap(const struct st_verifier *v, int64_t to)
{
	int64_t from = rk_max(v->next, v->segment->start);

	if (v->on_gap != NULL && from < to)
		v->on_gap(v->arg, from, to);
}

/* Over a batch or a damaged range with these offsets. */
static void
advance(struct st_verifier *v, int64_t first, int64_t end)
{
	report_gap(v, first);
	if (v->pos == 0)
		v->first = v->next = first;
	v->gaps |= first != v->next;
	v->next = end;
}

static void
end_batch(struct st_verifier *v)
{
	if (v->crc != kp_batch_crc(v->head)) {
		v->fault = "a wrong CRC";
		return;
	}
	advance(v, kp_batch_base(v->head), kp_batch_last(v->head) + 1);
	v->on_batch(v->arg, v->head, v->pos);
	v->pos += v->have;
	v->have = 0;
}

/* Returns how many of the bytes belong to a range that is known to be damaged. */
static uint32_t
pass_damage(struct st_verifier *v, const uint8_t *bytes, uint32_t len)
{
	if (v->damaged == NULL || v->passed == v->damaged->count || v->damaged->at[v->passed].pos != v->pos)
		return 0;
	struct st_damaged_range *d = &v->damaged->at[v->passed];
	uint32_t n = (uint32_t)rk_min(len, d->len - v->have);
	v->crc = rk_crc32c(v->have == 0 ? 0 : v->crc, bytes, n);
	if ((v->have += n) < d->len)
		return n;
	if (v->sums_damage)
		d->crc32c = v->crc;
	if (d->crc32c != v->crc || d->end > v->segment->end - v->segment->start) {
		v->fault = "other damage than at its upload";
		return n;
	}
	advance(v, v->segment->start + d->first, v->segment->start + d->end);
	v->pos += d->len;
	v->have = 0;
	v->passed++;
	return n;
}

void
st_verifier_feed(struct st_verifier *v, const void *bytes, uint32_t len)
{
	for (const uint8_t *at = bytes; len > 0 && v->fault == NULL;) {
		uint32_t damaged = pass_damage(v, at, len);
		at += damaged;
		len -= damaged;
		if (damaged > 0)
			continue;
		bool in_header = v->have < KP_BATCH_HEAD;
		uint32_t n = (uint32_t)rk_min(len, (in_header ? KP_BATCH_HEAD : kp_batch_bytes(v->head)) - v->have);
		if (in_header)
			memcpy(v->head + v->have, at, n);
		else
			v->crc = rk_crc32c(v->crc, at, n);
		if (!in_header && v->have < sizeof v->head && (kp_batch_attr(v->head) & KP_ATTR_CONTROL) != 0)
			memcpy(v->head + v->have, at, (size_t)rk_min(n, sizeof v->head - v->have));
		v->have += n;
		at += n;
		len -= n;
		if (v->have == KP_BATCH_HEAD) {
			v->fault = check_header(v);
			v->crc = rk_crc32c(0, v->head + CRC_FROM, KP_BATCH_HEAD - CRC_FROM);
		}
		if (v->fault == NULL && v->have >= KP_BATCH_HEAD && v->have == kp_batch_bytes(v->head))
			end_batch(v);
	}
}

void
st_verifier_end(struct st_verifier *v)
{
	if (v->fault == NULL && (v->have > 0 || (v->damaged != NULL && v->passed < v->damaged->count)))
		v->fault = "a wrong length";
	if (v->fault == NULL)
		report_gap(v, v->segment->end);
}

static bool
has_header(const struct st_remote_segment *s, int64_t next, const uint8_t *bytes, int64_t len)
{
	if (len < KP_BATCH_HEAD || kp_batch_magic(bytes) != 2 || kp_batch_bytes(bytes) > len)
		return false;
	struct st_verifier v = { .segment = s, .next = next };
	memcpy(v.head, bytes, KP_BATCH_HEAD);
	return check_header(&v) == NULL;
}

static bool
has_crc(const uint8_t *batch)
{
	return rk_crc32c(0, batch + CRC_FROM, (size_t)kp_batch_bytes(batch) - CRC_FROM) == kp_batch_crc(batch);
}

/* A record's value may look like batches, but those do not lead to the end of the range. */
static bool
leads_to_end(const struct st_remote_segment *s, int64_t next, const uint8_t *bytes, int64_t len)
{
	for (; has_header(s, next, bytes, len); bytes += kp_batch_bytes(bytes)) {
		next = kp_batch_last(bytes) + 1;
		len -= kp_batch_bytes(bytes);
	}
	return len == 0;
}

uint32_t
st_verifier_resume(const struct st_remote_segment *s, int64_t next, const uint8_t *bytes, uint32_t len)
{
	int64_t claimed = len < KP_BATCH_HEAD ? len : kp_batch_bytes(bytes);

	if (claimed == len)
		return 0;
	if (claimed >= KP_BATCH_HEAD && claimed < len && has_header(s, next, bytes + claimed, len - claimed)
	    && has_crc(bytes + claimed))
		return (uint32_t)claimed;
	for (uint32_t pos = KP_BATCH_HEAD, candidates = 0; pos < len && candidates < CANDIDATES_MAX; pos++) {
		if (!has_header(s, next, bytes + pos, len - pos))
			continue;
		if (leads_to_end(s, next, bytes + pos, len - pos) && has_crc(bytes + pos))
			return pos;
		candidates++;
	}
	return 0;
}
