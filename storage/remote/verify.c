/* verify.c - see verify.h. The CRC covers neither a batch's base offset nor its epoch, so those are compared with the
 * segment's description. */
#include "storage/remote/verify.h"

enum { CRC_FROM = 21 };

static const char *
check_header(const struct st_verifier *v)
{
	const struct st_remote_segment *s = v->segment;
	int64_t base = kp_batch_base(v->head);

	if (kp_batch_magic(v->head) != 2 || kp_batch_bytes(v->head) < KP_BATCH_HEAD || kp_batch_bytes(v->head) > s->bytes)
		return "an invalid header";
	if (base < rk_max(v->next, s->start) || base >= s->end || kp_batch_last_delta(v->head) < 0
	    || kp_batch_last(v->head) >= rk_min(s->end, s->start + UINT32_MAX))
		return "an offset that is out of order";
	int32_t epoch = st_epochs_at(&s->epochs, kp_batch_last(v->head));
	return epoch >= 0 && kp_batch_epoch(v->head) != -1 && kp_batch_epoch(v->head) != epoch ? "a wrong leader epoch" : NULL;
}

static void
end_batch(struct st_verifier *v)
{
	if (v->crc != kp_batch_crc(v->head)) {
		v->fault = "a wrong CRC";
		return;
	}
	if (v->pos == 0)
		v->first = v->next = kp_batch_base(v->head);
	v->gaps |= kp_batch_base(v->head) != v->next;
	v->next = kp_batch_last(v->head) + 1;
	v->on_batch(v->arg, v->head, v->pos);
	v->pos += v->have;
	v->have = 0;
}

void
st_verifier_feed(struct st_verifier *v, const void *bytes, uint32_t len)
{
	for (const uint8_t *at = bytes; len > 0 && v->fault == NULL;) {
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
	if (v->fault == NULL && v->have > 0)
		v->fault = "a wrong length";
}
