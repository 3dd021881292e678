/* order.c - continuity of offsets and leader epochs: see order.h. */
#include "storage/log/order.h"

/* A batch after a hole may have had its base offset raised. If it overlaps its successor although there is room for it
 * before the successor, it is the damaged one. Without that room, the successor is. */
static bool
offset_in_order(const struct st_order *o, const uint8_t *head, const uint8_t *after)
{
	int64_t base = kp_batch_base(head), count = (int64_t)kp_batch_last_delta(head) + 1;

	if (base <= o->next)
		return base == o->next;
	if (base > INT64_MAX - count || (!o->cautious && base + count > o->end))
		return false;
	int64_t successor = after != NULL ? kp_batch_base(after) : o->end;
	if (base + count <= successor)
		return true;
	return o->cautious ? successor != o->next + count : successor < o->next + count;
}

/* An epoch that a neighbour shares is accepted even if another one is listed. A list cannot describe epochs that go
 * back, as they do in a folder that Kafka has used in two clusters. */
static bool
epoch_in_order(const struct st_order *o, const uint8_t *head, const uint8_t *after)
{
	int32_t epoch = kp_batch_epoch(head), successor = after != NULL ? kp_batch_epoch(after) : o->end_epoch;

	if (o->epochs != NULL && st_epochs_refute(o->epochs, head))
		return false;
	if (epoch == -1 || epoch == o->epoch || epoch == successor)
		return true;
	int32_t listed = o->epochs == NULL ? -1 : st_epochs_at(o->epochs, kp_batch_last(head));
	if (listed >= 0)
		return epoch == listed;
	if (o->epochs != NULL && o->epochs->count > 0 && successor == o->epochs->at[0].epoch) /* they may go back here */
		return true;
	if (epoch < 0 || (o->ascending && epoch < o->epoch))
		return false;
	if (successor < rk_max(o->epoch, 0))
		return true;
	return epoch > o->epoch && epoch < successor;
}

enum st_fault
st_order_check(const struct st_order *o, const uint8_t *head, const uint8_t *after)
{
	rk_assert(o->next >= 0 && kp_batch_last_delta(head) >= 0);
	if (after != NULL && !st_order_is_header(after, INT64_MAX))
		after = NULL;
	if (!offset_in_order(o, head, after))
		return ST_BAD_OFFSET;
	return epoch_in_order(o, head, after) ? ST_SOUND : ST_BAD_EPOCH;
}

const char *
st_fault_text(enum st_fault fault)
{
	static const char *const text[] = {
		[ST_SOUND] = "no damage",
		[ST_BAD_HEADER] = "there is no valid batch header",
		[ST_BAD_OFFSET] = "the base offset is inconsistent with the adjacent batches",
		[ST_BAD_EPOCH] = "the leader epoch is inconsistent with the adjacent batches",
		[ST_BAD_CRC] = "the CRC does not match",
		[ST_UNREADABLE] = "the disk returns a read error",
	};

	rk_assert((size_t)fault < rk_countof(text));
	return text[fault];
}
