/* replay.c - see replay.h. */
#include "storage/remote/replay.h"
#include "base/mem.h"
#include "storage/log/log_in.h"
#include "storage/remote/op.h"

struct st_replay {
	struct st_replay_range range;
	struct st_producers *table; /* NULL: the snapshot is not read yet */
	bool damaged;               /* the snapshot */
	char snapshot[];
};

struct st_replay *
st_replay_new(const struct st_replay_range *range)
{
	rk_assert(range->from < range->to && range->producers.len >= 0);
	struct st_replay *r = rk_mem_get(sizeof *r + (size_t)range->producers.len);

	r->range = *range;
	if (range->producers.len > 0)
		r->range.producers.at = memcpy(r->snapshot, range->producers.at, (size_t)range->producers.len);
	return r;
}

void
st_replay_free(struct st_replay *r)
{
	if (r != NULL)
		st_producers_free(r->table);
	rk_mem_put(r);
}

static void
read_snapshot(struct st_replay *r)
{
	if (r->table != NULL)
		return;
	r->table = st_producers_new();
	r->damaged = r->range.producers.len > 0 && st_producers_read(r->table, r->range.producers, RK_STR_NULL) != RK_OK;
}

bool
st_replay_batch(struct st_replay *r, const uint8_t *batch, uint32_t len)
{
	struct st_replay_range *range = &r->range;
	int64_t end = kp_batch_last(batch) + 1;

	read_snapshot(r);
	if (end > range->to) {
		range->to = rk_min(range->to, kp_batch_base(batch));
	} else if (end > range->from) {
		if (range->epoch >= 0 && kp_history_promoted(range->epoch, kp_batch_epoch(batch))) {
			st_producers_forget_idle(r->table);
			st_forget_deleted_transactions(r->table, range->log_start, batch);
		}
		range->epoch = kp_batch_epoch(batch);
		(void)st_producers_note(r->table, batch, len, NULL);
		st_producers_replicated(r->table, end);
	}
	return end < range->to && !r->damaged;
}

void
st_replay_finish(struct st_remote_op *op)
{
	struct st_replay *r = op->replay;
	struct rk_str more;

	read_snapshot(r); /* the segment may have no sound batch */
	op->result.replayed_end = r->range.to;
	st_producers_write(r->table, &op->arena, &op->result.bytes, &more);
	if (r->damaged)
		st_op_fail(op, RK_OBJECT_CORRUPT, "the producer snapshot of the preceding segment is damaged");
	else if (op->arena.over)
		st_op_fail(op, RK_OBJECT_LOCAL, "the producer state does not fit in memory");
}
