/* read.c - reads in a tiered log's remote range: see tiered.h. */
#include "base/direct/buffer.h"
#include "protocol/batch.h"
#include "storage/log/log_in.h"

void
st_log_set_reader(struct st_log *l, const struct st_remote_reader *reader, void *arg)
{
	l->reader = reader;
	l->reader_arg = arg;
}

bool
st_log_is_remote(const struct st_log *l, int64_t offset)
{
	return offset >= l->start && offset < st_log_local_start(l);
}

uint32_t
st_batches_up_to(const struct st_batch_end *batch, uint32_t count, int64_t offset)
{
	uint32_t low = 0;

	while (low < count) {
		uint32_t middle = low + (count - low) / 2;
		if (batch[middle].offset <= offset)
			low = middle + 1;
		else
			count = middle;
	}
	return low;
}

enum rk_err
st_log_locate(struct st_log *l, int64_t offset, struct st_remote_run *run)
{
	*run = (struct st_remote_run){ 0 };
	return l->reader == NULL ? RK_KAFKA_STORAGE_ERROR : l->reader->locate(l->reader_arg, offset, run);
}

enum rk_err
st_log_remote_ready(struct st_log *l, int64_t offset, struct rk_arena *a)
{
	struct st_remote_run run;
	struct st_aborted *aborted;
	uint32_t count;
	enum rk_err err = st_log_locate(l, offset, &run);

	if (err != RK_OK || a == NULL || run.count == 0)
		return err;
	return l->reader->aborted(l->reader_arg, offset, run.base + run.batch[run.count - 1].offset, a, &aborted, &count);
}

enum rk_err
st_log_read_remote(struct st_log *l, int64_t offset, int64_t limit, uint32_t max_bytes, bool at_least_one,
    struct rk_out *out)
{
	struct st_remote_run run;
	enum rk_err err = st_log_locate(l, offset, &run);

	if (err != RK_OK)
		return err;
	if (run.count == 0)
		return limit <= st_log_local_start(l) ? RK_OK
						      : st_log_read(l, st_log_local_start(l), limit, max_bytes, at_least_one, out);
	uint32_t count = st_batches_up_to(run.batch, run.count, limit - run.base), first = run.batch[0].pos - run.pos;
	if (count == 0 || (first > max_bytes && !at_least_one))
		return RK_OK;
	uint32_t len = (uint32_t)rk_min(run.batch[count - 1].pos - run.pos, rk_max(max_bytes, first));
	rk_out_buffer(out, run.buffer, run.pos, len);
	l->reader->served(l->reader_arg, run.pos, len);
	return RK_OK;
}

int64_t
st_log_remote_read_end(struct st_log *l, int64_t offset, uint64_t bytes)
{
	struct st_remote_run run;
	uint32_t last = 0;

	if (st_log_locate(l, offset, &run) != RK_OK || run.count == 0)
		return l->end;
	while (last + 1 < run.count && run.batch[last].pos < run.pos + bytes)
		last++;
	return run.base + run.batch[last].offset;
}

enum rk_err
st_run_find_time(const struct st_remote_run *run, int64_t ms, int64_t from, int32_t record_max,
    struct rk_budget *budget, struct st_stamp *to)
{
	for (uint32_t i = 0, pos = run->pos; i < run->count; pos = run->batch[i++].pos) {
		const uint8_t *batch = run->buffer->bytes + pos;
		if (kp_batch_max_ms(batch) < ms)
			continue;
		struct st_opened o = { .ms = ms, .from = from, .len = run->batch[i].pos - pos, .record_max = record_max,
			.budget = budget };
		st_opened_search(&o, batch);
		*to = o.found;
		if (o.err != RK_NOT_FOUND)
			return o.err;
	}
	return RK_NOT_FOUND;
}
