/* order.h - continuity of offsets and leader epochs from one batch to the next.
 *
 * The CRC of a batch does not cover its base offset, length and leader epoch, so these are checked against the
 * neighbouring batches. The checks do not depend on cleanup.policy, because any log may have holes: its topic may have
 * been compacted earlier. In a log without holes, a changed base offset always overlaps a neighbour. A change that
 * moves a batch within a hole cannot be detected.
 *
 * The next header is needed only for a batch that does not continue its predecessor.
 * These functions do no I/O, so jobs may call them. */
#ifndef ST_ORDER_H
#define ST_ORDER_H
#include "protocol/batch.h"
#include "storage/log/epochs.h"

enum st_fault { ST_SOUND, ST_BAD_HEADER, ST_BAD_OFFSET, ST_BAD_EPOCH, ST_BAD_CRC, ST_UNREADABLE };

/* The state before the next batch. */
struct st_order {
	int64_t next;                   /* the offset after the previous batch */
	int64_t end;                    /* the offset after the segment; INT64_MAX: unknown */
	int32_t epoch;                  /* of the previous batch; -1: unknown */
	int32_t end_epoch;              /* of the first batch after the segment; -1: unknown */
	const struct st_epochs *epochs; /* the log's; NULL: unknown */
	/* For recovery, where the next header may be torn: an overlap is blamed on the earlier batch only if that
	 * batch fits exactly between its neighbours. */
	bool cautious;
	/* For scans that collect the epochs: an epoch below the previous one is damage, unless the next batch shares it. */
	bool ascending;
};

/* True if the header has a plausible length, magic and offsets. left: the bytes from the header to the file's end. */
static inline bool
st_order_is_header(const uint8_t *head, int64_t left)
{
	return kp_batch_bytes(head) >= KP_BATCH_HEAD && kp_batch_bytes(head) <= left && kp_batch_magic(head) == 2
	       && kp_batch_last_delta(head) >= 0;
}

/* For a batch that is whole in memory. */
static inline bool
st_order_has_crc(const uint8_t *batch)
{
	enum { CRC_FROM = 21 };

	return rk_crc32c(0, batch + CRC_FROM, (size_t)kp_batch_bytes(batch) - CRC_FROM) == kp_batch_crc(batch);
}

/* True if the batch is in order whatever follows it. Otherwise st_order_check decides. */
static inline bool
st_order_continues(const struct st_order *o, const uint8_t *head)
{
	return kp_batch_base(head) == o->next
	       && kp_batch_epoch(head) == (o->epochs != NULL ? st_epochs_at(o->epochs, o->next) : o->epoch);
}

/* Returns ST_SOUND, ST_BAD_OFFSET or ST_BAD_EPOCH. after is the next header of the segment; NULL: there is none. */
enum st_fault st_order_check(const struct st_order *, const uint8_t *head, const uint8_t *after);

/* Moves past a batch that is in order. */
static inline void
st_order_advance(struct st_order *o, const uint8_t *head)
{
	o->next = kp_batch_last(head) + 1;
	o->epoch = kp_batch_epoch(head);
}

const char *st_fault_text(enum st_fault); /* the cause, for a log line */
#endif
