/* compact_copy.c - a round's work on a worker: batches go by, keys are noted, what stays is written.
 *
 * One segment at a time, from pos on, until its end or until the slice's budget is used up. A batch is
 * looked at whole. Two questions decide what becomes of it: may it go as a whole (its transaction was aborted, its
 * marker is no longer needed), and which of its records stay. A batch of which all stays is written as it is; else a
 * new one is built with the same offsets, producer, sequence and codec. One of which nothing stays leaves
 * its header when it is its producer's last.
 *
 * A new batch can be larger than the old one: timestamps become relative to the delete horizon, and the producer may
 * have compressed better. If it or its segment would exceed a limit, the round fails with RK_RECORD_LIST_TOO_LARGE.
 * Keeping the old batch instead would let its obsolete records outlive their tombstones. */
#include "storage/log/compact_in.h"
#include "base/limits/limit.h"
#include "base/mem.h"
#include "protocol/recompress.h"

enum { INFLATED_MAX = 128 << 20, GROWTH_FREE = 1024, GROWTH_MAX = 16 << 20 };
enum { GROUP_ABORTED_BYTES = 4 << 20 };

static bool
room(struct st_compact *c, struct st_buffer *b, uint64_t want)
{
	if (want <= b->cap)
		return true;
	if (want > INT32_MAX)
		return false;
	uint64_t cap = rk_max(want, rk_min(rk_arena_next_size(b->cap), INT32_MAX));
	if (!rk_budget_take(&c->env->budget, cap - b->cap, cap)) {
		c->arena.over = c->arena.refused = true;
		return false;
	}
	c->buffer_bytes += cap - b->cap;
	uint8_t *more = rk_mem_try_grow(b->at, cap);
	if (more == NULL)
		return false;
	b->at = more;
	b->cap = (uint32_t)cap;
	return true;
}

static bool
push(struct st_compact *c, struct st_buffer *b, const void *bytes, uint32_t len)
{
	if (!room(c, b, (uint64_t)b->len + len))
		return false;
	memcpy(b->at + b->len, bytes, len);
	b->len += len;
	rk_assert(b->len <= b->cap);
	return true;
}

/* --- reading */
static enum rk_err
fill(struct st_compact *c, uint32_t need)
{
	uint32_t skip = c->pos - c->window_pos;

	if (c->window.len > 0 && c->pos >= c->window_pos && skip + (uint64_t)need <= c->window.len)
		return RK_OK;
	uint32_t n = (uint32_t)rk_min(rk_max(need, rk_limit_clamp(CLEANER_READ_BYTES, c->from_size - c->pos)),
	    c->from_size - c->pos);
	c->window.len = 0;
	if (need > n)
		return RK_CORRUPT_MESSAGE;
	if (!room(c, &c->window, n))
		return RK_NO_MEMORY;
	enum rk_err err = rk_job_read(c->from, c->pos, c->window.at, n);
	if (err != RK_OK)
		return RK_KAFKA_STORAGE_ERROR;
	c->window_pos = c->pos;
	c->window.len = n;
	c->told.read_bytes += n;
	rk_assert(c->window.len >= need);
	return RK_OK;
}

/* The base offset decides which records stay, so it must be right. A damaged epoch is copied, and stays detectable. */
static enum rk_err
check_offset(struct st_compact *c, const uint8_t *batch, uint32_t len)
{
	struct st_order order = { .next = c->next_offset, .end = c->source[c->at].end, .epoch = kp_batch_epoch(batch),
		.end_epoch = -1 };
	uint8_t copy[KP_BATCH_HEAD];
	const uint8_t *after = NULL;
	uint32_t next = c->pos + len;

	if (kp_batch_last(batch) >= order.end) {
		c->fault = ST_BAD_OFFSET;
		return RK_CORRUPT_MESSAGE;
	}
	if (st_order_continues(&order, batch))
		return RK_OK;
	if (next + KP_BATCH_HEAD <= c->window_pos + c->window.len)
		after = batch + len;
	else if (c->from_size - next >= KP_BATCH_HEAD)
		after = copy;
	if (after == copy && rk_job_read(c->from, next, copy, sizeof copy) != RK_OK)
		return RK_KAFKA_STORAGE_ERROR;
	c->fault = st_order_check(&order, batch, after);
	return c->fault == ST_SOUND ? RK_OK : RK_CORRUPT_MESSAGE;
}

/* The whole batch at pos. RK_NOT_FOUND: the segment's end. */
static enum rk_err
next(struct st_compact *c, const uint8_t **batch, uint32_t *len)
{
	if (c->pos >= c->from_size)
		return RK_NOT_FOUND;
	c->fault = ST_BAD_HEADER;
	enum rk_err err = fill(c, KP_BATCH_HEAD);
	if (err != RK_OK)
		return err;
	int64_t bytes = kp_batch_bytes(c->window.at + (c->pos - c->window_pos));
	if (bytes < KP_BATCH_HEAD || bytes > c->from_size - c->pos)
		return RK_CORRUPT_MESSAGE;
	err = fill(c, (uint32_t)bytes);
	if (err != RK_OK)
		return err;
	rk_assert(c->pos + bytes <= c->from_size);
	*batch = c->window.at + (c->pos - c->window_pos);
	*len = (uint32_t)bytes;
	c->fault = kp_batch_check(*batch, *len) == RK_OK ? ST_SOUND : ST_BAD_CRC;
	return c->fault == ST_SOUND ? check_offset(c, *batch, *len) : RK_CORRUPT_MESSAGE;
}

/* Its records, inflated where they must be: into the arena, until the next batch's. it stands before the first. */
static enum rk_err
records(struct st_compact *c, const uint8_t *batch, uint32_t len, struct kp_records_iter *it)
{
	struct rk_str plain = { (const char *)batch + KP_BATCH_HEAD, (int32_t)(len - KP_BATCH_HEAD) };
	enum kp_codec codec = (enum kp_codec)(kp_batch_attr(batch) & KP_ATTR_CODEC);

	rk_arena_reset(&c->arena);
	if (codec != KP_NONE) {
		enum rk_err err = kp_inflate_all(codec, plain.at, (size_t)plain.len, INFLATED_MAX, &c->arena, &plain);
		if (err != RK_OK)
			return err;
		if (rk_limit_exceeded(CLEANER_READ_BYTES, plain.len)) /* its compressed size says too little about the work */
			c->budget -= rk_min(c->budget, (uint64_t)plain.len);
	}
	kp_records_start(it, batch, codec == KP_NONE ? NULL : (const uint8_t *)plain.at, (size_t)plain.len);
	it->max = codec == KP_NONE ? 0 : c->record_max;
	return RK_OK;
}

/* As kp_records_next, but offsets ascend within the batch's range. Produce does not check offset deltas, so a wrong
 * one becomes the nearest that leaves room for the other records. In a batch as it was produced, that is the record's
 * index. *r is the previous record, or has offset -1. *renumbered, unless NULL, is set if the offset was corrected. */
static bool
next_record(const uint8_t *batch, struct kp_records_iter *it, struct kp_record *r, bool *renumbered)
{
	int64_t base = kp_batch_base(batch), least = rk_max(r->offset + 1, base);

	if (!kp_records_next(it, r))
		return false;
	int64_t most = kp_batch_last(batch) - it->left, offset = rk_min(rk_max(r->offset, least), most);
	if (renumbered != NULL && offset != r->offset)
		*renumbered = true;
	r->offset = offset;
	it->bad = least > most || offset - base >= INT32_MAX;
	return !it->bad;
}

/* What a walk over records ended with. */
static enum rk_err
walked(const struct kp_records_iter *it)
{
	return it->large ? RK_INVALID_RECORD : it->bad ? RK_CORRUPT_MESSAGE : RK_OK;
}

static bool
spend(struct st_compact *c, uint32_t len)
{
	rk_assert(len > 0 && c->pos + (uint64_t)len <= c->from_size);
	c->next_offset = kp_batch_last(c->window.at + (c->pos - c->window_pos)) + 1;
	c->pos += len;
	c->budget -= rk_min(c->budget, len);
	return !rk_limit_count(CLEANER_JOB_BYTES, c->budget == 0);
}

/* Frees the last batch's memory, and tells a lack of memory that may pass from one that will not. */
static void
end_slice(struct st_compact *c)
{
	if (c->err == RK_NO_MEMORY && c->arena.over)
		c->err = c->arena.refused ? RK_REQUEST_TIMED_OUT : RK_MESSAGE_TOO_LARGE;
	rk_arena_reset(&c->arena);
}

static struct st_last *
producer_of(const struct st_compact *c, const uint8_t *batch)
{
	int64_t id = kp_batch_producer(batch);

	return bsearch(&id, c->last, c->lasts, sizeof *c->last, rk_by_i64); /* the ID is the first member */
}

/* --- noting keys */
static enum rk_err
note(struct st_compact *c, const uint8_t *batch, uint32_t len)
{
	struct kp_records_iter it;
	struct kp_record r = { .offset = -1 };
	struct st_aborted kept;
	enum rk_err err = RK_OK;

	if (kp_batch_attr(batch) & KP_ATTR_CONTROL) {
		(void)!st_txns_marker(&c->txns, batch, &kept);
		return RK_OK;
	}
	struct st_last *producer = producer_of(c, batch);
	if (producer != NULL)
		producer->committed = rk_max(producer->committed, kp_batch_last(batch));
	if (st_txns_data(&c->txns, batch) || kp_batch_last(batch) < c->first || c->full)
		return RK_OK;
	err = records(c, batch, len, &it);
	while (err == RK_OK && next_record(batch, &it, &r, NULL))
		if (!c->full && r.key.len >= 0 && r.offset >= c->first && !st_keys_put(&c->keys, r.key, r.offset)) {
			c->full = true;
			c->noted_end = r.offset; /* inside the batch, which may have more keys than the whole table */
		}
	return err == RK_OK ? walked(&it) : err;
}

void
st_compact_note_job(void *round)
{
	struct st_compact *c = round;
	const uint8_t *batch;
	uint32_t len;

	rk_assert(c->busy && c->phase == ST_NOTING);
	while ((c->err = next(c, &batch, &len)) == RK_OK) {
		/* With a full table, the rest of the segment is read only for the markers of open transactions. */
		if (kp_batch_last(batch) >= c->limit || (c->full && c->txns.under.count == 0)) {
			c->pos = c->from_size;
			break;
		}
		c->err = note(c, batch, len);
		if (c->err != RK_OK)
			break;
		if (!c->full)
			c->noted_end = rk_max(c->noted_end, kp_batch_last(batch) + 1);
		if (!spend(c, len))
			break;
	}
	if (c->err == RK_NOT_FOUND)
		c->err = RK_OK;
	end_slice(c);
}

/* --- writing */
static enum rk_err
flush(struct st_compact *c)
{
	rk_assert(c->out.len <= c->to_bytes);
	if (c->out.len == 0)
		return RK_OK;
	enum rk_err err = rk_job_write(c->to, c->to_bytes - c->out.len, c->out.at, c->out.len);
	c->told.written_bytes += c->out.len;
	c->out.len = 0;
	return err;
}

static bool
put_time(struct st_compact *c)
{
	uint8_t entry[ST_TIMES];

	rk_assert(c->group < c->sources);
	if (c->max_ms < 0 || c->max_ms <= c->time_noted)
		return true;
	rk_put64(entry, (uint64_t)c->max_ms);
	rk_put32(entry + 8, (uint32_t)(c->max_last - c->source[c->group].base));
	c->time_noted = c->max_ms;
	return push(c, &c->times, entry, sizeof entry);
}

/* A finished batch goes to the new segment, and into its indexes as st_segment_note does it. */
static enum rk_err
put(struct st_compact *c, const uint8_t *batch, uint32_t len)
{
	int64_t base = c->source[c->group].base, ms = kp_batch_max_ms(batch), last = kp_batch_last(batch);
	uint8_t entry[ST_OFFSETS];
	bool fits = true;

	rk_assert(last >= base);
	if (last - base > INT32_MAX || len > c->segment_max - c->to_bytes)
		return RK_RECORD_LIST_TOO_LARGE;
	if (ms > c->max_ms) {
		c->max_ms = ms;
		c->max_last = last;
	}
	if (c->since_entry > c->index_interval && c->offsets.len / ST_OFFSETS < c->index_entries_max) {
		rk_put32(entry, (uint32_t)(last - base));
		rk_put32(entry + 4, c->to_bytes);
		fits = push(c, &c->offsets, entry, sizeof entry) && put_time(c);
		c->since_entry = 0;
	}
	c->since_entry += len;
	if (!fits || !push(c, &c->out, batch, len))
		return RK_NO_MEMORY;
	c->to_bytes += len;
	return rk_limit_reached(CLEANER_WRITE_BYTES, c->out.len) ? flush(c) : RK_OK;
}

static bool
is_last_of_producer(const struct st_compact *c, const uint8_t *batch)
{
	const struct st_last *p = producer_of(c, batch);

	if (p == NULL)
		return false;
	if (kp_batch_attr(batch) & KP_ATTR_CONTROL)
		return p->last < 0 && kp_batch_producer_epoch(batch) == p->epoch;
	return p->last >= 0 && kp_batch_last(batch) >= p->committed;
}

/* A log that is copied from this one must recognize its retry too. */
static bool
is_last_of_retired(const struct st_compact *c, const uint8_t *batch)
{
	int64_t last = kp_batch_last(batch);

	return (kp_batch_attr(batch) & KP_ATTR_TXN) == 0
	    && bsearch(&last, c->retired_end, c->retired, sizeof last, rk_by_i64) != NULL;
}

static bool
header_stays(const struct st_compact *c, const uint8_t *batch)
{
	return is_last_of_producer(c, batch) || is_last_of_retired(c, batch) || kp_batch_last(batch) + 1 == c->rules.high;
}

/* The batch without a record: its offsets, producer and sequence are still told. */
static enum rk_err
put_empty(struct st_compact *c, const uint8_t *batch)
{
	uint8_t head[KP_BATCH_HEAD];

	memcpy(head, batch, sizeof head);
	rk_put16(head + 21, (uint16_t)(kp_batch_attr(batch) & ~(KP_ATTR_CODEC | KP_ATTR_HORIZON)));
	rk_put64(head + 27, UINT64_MAX); /* no time */
	rk_put32(head + 57, 0);
	kp_batch_seal(head, sizeof head);
	c->changed |= kp_batch_count(batch) > 0;
	return put(c, head, sizeof head);
}

/* Replicas learn where a leader epoch begins from its first batch. Without that batch they would place the beginning
 * too late, and a former leader would keep records that it never replicated. The header stays, but without its
 * producer, because the marker of its transaction may go, and without a timestamp, which no record has any more. */
static enum rk_err
put_epoch_start(struct st_compact *c, const uint8_t *batch)
{
	uint8_t head[KP_BATCH_HEAD];

	memcpy(head, batch, sizeof head);
	rk_put16(head + 21, (uint16_t)(kp_batch_attr(batch) & ~(KP_ATTR_TXN | KP_ATTR_CONTROL)));
	memset(head + 43, 0xff, 14); /* producer ID, producer epoch, base sequence */
	rk_put64(head + 35, UINT64_MAX); /* largest timestamp */
	c->changed |= kp_batch_producer(batch) >= 0 || kp_batch_max_ms(batch) >= 0;
	return put_empty(c, head);
}

/* No record of the batch stays. */
static enum rk_err
drop(struct st_compact *c, const uint8_t *batch)
{
	if (header_stays(c, batch))
		return put_empty(c, batch);
	if (kp_batch_epoch(batch) >= c->first_kept_epoch && kp_batch_epoch(batch) != c->last_epoch)
		return put_epoch_start(c, batch);
	c->changed = true;
	return RK_OK;
}

/* --- which records stay */
/* A dirty batch can have the horizon of another replica's cleaner. If one round removed both a record and its
 * tombstone, a follower that began to copy during that round could get only the record. */
static bool
horizon_over(const struct st_compact *c, const uint8_t *batch)
{
	if (c->rules.replicated && kp_batch_last(batch) >= rk_min(c->first, c->rules.needed_from))
		return false;
	return (kp_batch_attr(batch) & KP_ATTR_HORIZON) != 0 && c->now_ms >= kp_batch_base_ms(batch);
}

static bool
stays(struct st_compact *c, const struct kp_record *r, bool tombstones_go)
{
	if (r->offset >= c->noted_end)
		return true; /* keys of that part are not known */
	if (r->key.len < 0) {
		c->told.keyless++;
		return false;
	}
	if (r->offset < st_keys_get(&c->keys, r->key))
		return false;
	return r->value.len >= 0 || !tombstones_go;
}

/* What stays of a data batch. */
struct rest {
	int32_t count;
	bool tombstone;              /* there is one among them */
	bool renumbered;             /* a stored offset is wrong, so consumers may skip records */
	int64_t first_ms;            /* timestamp of the first */
};

static enum rk_err
judge(struct st_compact *c, const uint8_t *batch, struct kp_records_iter it, struct rest *rest)
{
	struct kp_record r = { .offset = -1 };
	bool go = horizon_over(c, batch);

	*rest = (struct rest){ .first_ms = -1 };
	while (next_record(batch, &it, &r, &rest->renumbered)) {
		c->told.records_read++;
		if (!stays(c, &r, go))
			continue;
		if (rest->count++ == 0)
			rest->first_ms = r.ms;
		rest->tombstone |= r.value.len < 0;
	}
	c->told.records_kept += (uint64_t)rest->count;
	return walked(&it);
}

/* Compresses the uncompressed batch *made with the codec of the batch that it replaces. */
static enum rk_err
compress(struct st_compact *c, const uint8_t *old, struct rk_str *made)
{
	enum kp_codec codec = (enum kp_codec)(kp_batch_attr(old) & KP_ATTR_CODEC);
	struct rk_str plain = { made->at + KP_BATCH_HEAD, made->len - KP_BATCH_HEAD }, packed;
	int32_t had = (int32_t)rk_min(kp_batch_bytes(old), INFLATED_MAX);

	if (codec == KP_NONE)
		return RK_OK;
	if (plain.len > INFLATED_MAX) /* the next round could not read it */
		return RK_RECORD_LIST_TOO_LARGE;
	enum rk_err err = kp_recompress(codec, plain, had + had / 2 + GROWTH_FREE, had + GROWTH_MAX, &c->arena, &packed);
	if (err != RK_OK)
		return err == RK_MESSAGE_TOO_LARGE ? RK_RECORD_LIST_TOO_LARGE : err;
	size_t len = KP_BATCH_HEAD + (size_t)packed.len;
	uint8_t *to = packed.len <= plain.len ? (uint8_t *)(uintptr_t)made->at : rk_arena_raw(&c->arena, len);
	if (to == NULL)
		return RK_NO_MEMORY;
	memmove(to, made->at, KP_BATCH_HEAD);
	memcpy(to + KP_BATCH_HEAD, packed.at, (size_t)packed.len);
	rk_put16(to + 21, (uint16_t)(kp_batch_attr(to) | codec));
	kp_batch_seal(to, len);
	*made = (struct rk_str){ (const char *)to, (int32_t)len };
	return RK_OK;
}

/* Whether the rest of the source still fits into the new segment if the batch at pos grows by so much. */
static bool
may_grow(const struct st_compact *c, int64_t bytes)
{
	return (int64_t)c->to_bytes + (c->from_size - c->pos) + bytes <= c->segment_max;
}

/* The batch anew, of the records that stay. Its base timestamp is its horizon, or else that of the first of them. */
static enum rk_err
rebuild(struct st_compact *c, const uint8_t *batch, struct kp_records_iter start, int64_t horizon, int64_t first_ms)
{
	struct kp_records_iter it = start;
	struct kp_record r = { .offset = -1 };
	struct kp_build b;
	bool had = (kp_batch_attr(batch) & KP_ATTR_HORIZON) != 0, go = horizon_over(c, batch);
	bool marker = (kp_batch_attr(batch) & KP_ATTR_CONTROL) != 0;
	int16_t attr = (int16_t)((kp_batch_attr(batch) & ~KP_ATTR_CODEC) | (horizon >= 0 ? KP_ATTR_HORIZON : 0));

	rk_assert(!had || horizon < 0);
	kp_build_start(&b, &c->arena, kp_batch_base(batch), attr,
	    horizon >= 0 ? horizon : had ? kp_batch_base_ms(batch) : first_ms);
	b.last_delta = kp_batch_last_delta(batch);
	while (next_record(batch, &it, &r, NULL))
		if (marker || stays(c, &r, go))
			kp_build_keep(&b, &r);
	if (it.bad)
		return walked(&it);
	if ((kp_batch_attr(batch) & KP_ATTR_APPEND_TIME) != 0 || b.count == kp_batch_count(batch)) /* see st_epoch_id */
		b.max_ms = kp_batch_max_ms(batch);
	struct rk_str made = kp_build_end(&b, kp_batch_epoch(batch), kp_batch_producer(batch),
	    kp_batch_producer_epoch(batch), kp_batch_sequence(batch));
	enum rk_err err = made.len < 0 ? RK_NO_MEMORY : compress(c, batch, &made);
	if (err == RK_RECORD_LIST_TOO_LARGE || (err == RK_OK && !may_grow(c, made.len - kp_batch_bytes(batch)))) {
		/* Only the removal of records cannot wait for a later round. */
		if (b.count == kp_batch_count(batch))
			return put(c, batch, (uint32_t)kp_batch_bytes(batch));
		if (horizon >= 0)
			return rebuild(c, batch, start, -1, first_ms);
	}
	if (err != RK_OK)
		return err;
	c->changed = true;
	return put(c, (const uint8_t *)made.at, (uint32_t)made.len);
}

/* A horizon is never changed. A retention of a century or more means "for now, never", so it sets none. */
static int64_t
new_horizon(const struct st_compact *c, const uint8_t *batch, bool wanted)
{
	const int64_t century_ms = INT64_C(36500) * 86400000;

	if (!wanted || (kp_batch_attr(batch) & KP_ATTR_HORIZON) != 0 || c->rules.delete_retention_ms >= century_ms)
		return -1;
	return c->now_ms + c->rules.delete_retention_ms;
}

static enum rk_err
copy_data(struct st_compact *c, const uint8_t *batch, uint32_t len)
{
	struct kp_records_iter it;
	struct rest rest = { .count = 0 };
	bool aborted = st_txns_data(&c->txns, batch) && kp_batch_last(batch) < c->noted_end;
	enum rk_err err = aborted ? RK_OK : records(c, batch, len, &it);

	if (err == RK_OK && !aborted)
		err = judge(c, batch, it, &rest);
	if (err != RK_OK)
		return err;
	if (rest.count == 0)
		return drop(c, batch);
	int64_t horizon = new_horizon(c, batch, rest.tombstone && kp_batch_last(batch) < c->noted_end);
	if (rest.count == kp_batch_count(batch) && horizon < 0 && !rest.renumbered)
		return put(c, batch, len);
	return rebuild(c, batch, it, horizon, rest.first_ms);
}

static enum rk_err
copy_marker(struct st_compact *c, const uint8_t *batch, uint32_t len)
{
	struct st_aborted kept;
	bool useless = st_txns_marker(&c->txns, batch, &kept);

	c->changed |= kept.first >= 0 && c->txns.count > c->indexed_txns; /* the old index may lack this entry */
	if (kept.first >= 0 && !push(c, &c->aborted, &kept, sizeof kept))
		return RK_NO_MEMORY;
	if (kp_batch_last(batch) >= c->noted_end)
		return put(c, batch, len);
	if (useless && horizon_over(c, batch))
		return drop(c, batch);
	int64_t horizon = new_horizon(c, batch, useless);
	if (horizon < 0 || kp_batch_count(batch) == 0)
		return put(c, batch, len);
	struct kp_records_iter it;
	enum rk_err err = records(c, batch, len, &it);
	return err == RK_OK ? rebuild(c, batch, it, horizon, -1) : err;
}

/* The group ends earlier than planned if its output has grown, or its transaction index is large. */
static enum rk_err
end_source(struct st_compact *c)
{
	if (c->at + 1 < c->group_end
	    && (c->to_bytes + c->source[c->at + 1].bytes > c->group_bytes || c->aborted.len > GROUP_ABORTED_BYTES))
		c->group_end = c->at + 1;
	return c->at + 1 < c->group_end || put_time(c) ? flush(c) : RK_NO_MEMORY;
}

void
st_compact_copy_job(void *round)
{
	struct st_compact *c = round;
	const uint8_t *batch;
	uint32_t len;

	rk_assert(c->busy && c->phase == ST_COPYING);
	while ((c->err = next(c, &batch, &len)) == RK_OK) {
		c->err = (kp_batch_attr(batch) & KP_ATTR_CONTROL) ? copy_marker(c, batch, len) : copy_data(c, batch, len);
		c->last_epoch = kp_batch_epoch(batch);
		if (c->err != RK_OK || !spend(c, len))
			break;
	}
	if ((c->err == RK_OK || c->err == RK_NOT_FOUND) && c->pos >= c->from_size)
		c->err = end_source(c);
	end_slice(c);
}
