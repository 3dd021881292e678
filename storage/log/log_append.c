/* log_append.c - records into the active segment.
 *
 * One write per segment touched, straight from the caller's bytes, into the page cache or the write buffers; then the
 * batches are noted: in the index when the interval is over, among the recent places, for the
 * epochs, for the producers. No stat, and no other system call. What is appended is on
 * stable storage when st_log_stable says so, not before. */
#include "base/formats/clock.h"
#include "storage/log/log_in.h"
#include "storage/log/retired.h"
#include "protocol/batch.h"

enum { SNAPSHOT_EVERY = 64 << 20 };

static void
recent(struct st_log *l, const struct st_segment *s, const uint8_t *b, uint32_t pos, uint32_t len)
{
	rk_assert(len >= KP_BATCH_HEAD && pos <= s->bytes);
	l->hot->recent[l->hot->recent_count++ % ST_RECENT] =
	    (struct st_recent){.base = kp_batch_base(b),
		.last_delta = kp_batch_last_delta(b),
		.epoch = kp_batch_epoch(b),
		.segment = s->base,
		.pos = pos,
		.len = len};
}

/* A failed write leaves nothing behind, or excess, or the log is broken. */
static enum rk_err
write_out(struct st_log *l, struct st_segment *s, const uint8_t *p, uint32_t len)
{
	rk_assert(len > 0 && p != NULL);
	enum rk_err err = st_tail_append(l, p, len);
	if (err != RK_NOT_FOUND)
		return err;
	err = rk_file_write(s->log, s->bytes, p, len);
	if (err == RK_OK)
		return RK_OK;
	enum rk_err cut = st_log_cut_excess(l);
	if (err != RK_NO_SPACE || cut != RK_OK)
		st_log_break(l, "records could not be written", err != RK_NO_SPACE ? err : cut);
	return err;
}

/* Tells everybody of the whole batches at p, which stand at the active segment's end now. */
static enum rk_err
note_all(struct st_log *l, const uint8_t *p, uint32_t len)
{
	struct st_segment *s = st_log_active(l);
	enum rk_err err = RK_OK;

	int64_t oldest_ms = l->rules->producer_age_max_ms == 0 ? INT64_MIN
	    : rk_expiry_date(l->dir->env) - l->rules->producer_age_max_ms;
	st_check_note_append(l);
	for (uint32_t at = 0; at < len;) {
		const uint8_t *b = p + at;
		uint32_t n = (uint32_t)kp_batch_bytes(b);
		rk_assert(n <= len - at && kp_batch_base(b) >= l->end);
		recent(l, s, b, s->bytes, n);
		st_segment_note(l, s, b, s->bytes, n);
		if (kp_history_promoted(st_epochs_last(&l->hot->epochs), kp_batch_epoch(b)))
			st_producers_forget_idle(l->hot->producers);
		bool begins_epoch = st_log_note_epoch(l, b);
		s->bytes += n;
		l->end = kp_batch_last(b) + 1;
		if (begins_epoch)
			st_account_epochs(l, false);
		enum rk_err e = st_log_note_producer(l, l->hot->count - 1, b, n, true);
		err = err == RK_OK ? e : err;
		if (kp_batch_producer(b) >= 0 && kp_batch_max_ms(b) < oldest_ms)
			st_producers_wrote_since(l->hot->producers, kp_batch_producer(b), oldest_ms);
		at += n;
	}
	rk_assert(l->end > s->base && s->bytes >= len);
	st_durable_written(s, ST_FILE_RECORDS);
	/* A missing line of the aborted transactions would serve aborted records: no further. On a full
	 * disk the marker is taken back. */
	if (err != RK_OK && err != RK_NO_SPACE)
		st_log_break(l, "the transaction index could not be written", err);
	return err;
}

/* Kafka's reasons to begin a new segment before len bytes more, the last of which has offset last.
 */
static bool
must_roll(const struct st_log *l, const struct st_segment *s, uint32_t len, int64_t last,
    int64_t max_ms, int64_t now_ms)
{
	const struct st_rules *r = l->rules;

	rk_assert(len > 0 && last >= l->end);
	if (s->bytes == 0)
		return last - s->base > INT32_MAX;
	if (s->bytes + (int64_t)len > rk_min(r->segment_bytes, INT32_MAX)
	    || last - s->base > INT32_MAX)
		return true;
	int64_t waited = s->first_ms >= 0 ? max_ms - s->first_ms : now_ms - s->made_ms;
	if (waited > r->segment_ms - l->hot->jitter_ms)
		return true;
	/* The last slot of the time index is for the entry that closes it. An idle log writes such entries early, without
	 * an offset entry, and they must not shorten the segment while that slot is free. */
	int64_t offsets = st_index_count(&s->offsets), times = st_index_count(&s->times);
	int64_t times_max = r->segment_index_bytes / ST_TIMES;
	return offsets >= r->segment_index_bytes / ST_OFFSETS || times >= times_max
	       || rk_min(times, offsets) >= times_max - 1;
}

/* The number of batches whose entries surely fit into the active segment's indexes, and into those of a new one. */
static int64_t
index_room(const struct st_log *l)
{
	const struct st_segment *s = st_log_active(l);

	return rk_min(l->rules->segment_index_bytes / ST_OFFSETS - st_index_count(&s->offsets),
	    l->rules->segment_index_bytes / ST_TIMES - 1 - st_index_count(&s->times));
}

/* How many bytes of whole batches go into one segment: all, or when that is too much as many as
 * fit, or one. */
static uint32_t
portion(const struct st_log *l, const uint8_t *p, uint32_t len, int64_t *last, int64_t *max_ms)
{
	uint32_t n = 0;

	*last = *max_ms = -1;
	for (int64_t room = index_room(l); n < len && (n == 0 || room > 0); room--) {
		uint32_t one = (uint32_t)kp_batch_bytes(p + n);
		if (n > 0
		    && ((int64_t)n + one > l->rules->segment_bytes
			|| kp_batch_last(p + n) - kp_batch_base(p) > INT32_MAX))
			break;
		*last = kp_batch_last(p + n);
		*max_ms = rk_max(*max_ms, kp_batch_max_ms(p + n));
		n += one;
	}
	rk_assert(n > 0 && n <= len);
	return n;
}

/* A segment behind a gap needs its own producer snapshot, for the time when retention has made it the first. */
static enum rk_err
begin_segment(struct st_log *l, int64_t base)
{
	bool gap = base > l->end;
	enum rk_err err = gap ? st_log_write_snapshot(l, base) : RK_OK, undo;

	if (err == RK_OK)
		err = st_log_active(l)->bytes > 0 ? st_log_roll(l, base) : st_log_grow(l, base);
	if (gap && err == RK_OK) /* the round that closes a segment syncs the snapshot behind it */
		st_durable_written(st_log_active(l) - 1, ST_FILE_RECORDS | ST_FILE_INDEXES);
	else if (gap && !st_log_broken(l) && (undo = st_log_prune_snapshots(l)) != RK_OK)
		st_log_break(l, "a producer snapshot past the log end could not be removed", undo);
	return err;
}

/* The next segment begins where this one ends, even when records begin later: a hole between two
 * segments says after a crash that the end of one is lost. Only a leap that no segment can hold is
 * left out. */
static enum rk_err
roll_for(struct st_log *l, int64_t first, int64_t last)
{
	int64_t base = last - l->end <= INT32_MAX ? l->end : first;

	rk_assert(first >= l->end && base > st_log_active(l)->base);
	enum rk_err err = st_tail_end(l, false);
	if (err != RK_OK)
		return err;
	st_log_retry_cut(l);
	return begin_segment(l, base);
}

static enum rk_err
write_all(struct st_log *l, const uint8_t *p, uint32_t len, int64_t now_ms)
{
	enum rk_err err = RK_OK;
	int64_t last, max_ms;

	rk_assert(len > 0 && st_log_active(l)->log != NULL);
	while (err == RK_OK && len > 0) {
		uint32_t n = portion(l, p, len, &last, &max_ms);
		if (must_roll(l, st_log_active(l), n, last, max_ms, now_ms))
			err = roll_for(l, kp_batch_base(p), last);
		if (err == RK_OK)
			err = write_out(l, st_log_active(l), p, n);
		int64_t first = l->end;
		if (err == RK_OK)
			err = note_all(l, p, n);
		if (err == RK_OK)
			st_commit_appended(l, n, first);
		p += n;
		len -= n;
	}
	return err;
}

static enum rk_err
ready(struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	if (st_log_broken(l))
		return RK_KAFKA_STORAGE_ERROR;
	if (!st_dir_refill(l->dir)) {
		st_dir_refused(l->dir);
		return RK_NO_SPACE;
	}
	enum rk_err err = l->retracts > l->dir->manifest->durable ? st_manifest_settle(l->dir) : RK_OK;
	if (err != RK_OK)
		return err;
	return st_log_producers(l) == NULL ? RK_KAFKA_STORAGE_ERROR : st_log_check_end(l);
}

static enum rk_err
append(struct st_log *l, const uint8_t *p, uint32_t len, int64_t now_ms)
{
	struct st_hot *h = l->hot;
	int64_t end = l->end;

	rk_assert(p != NULL && len > 0 && l->hot != NULL);
	st_log_retry_cut(l);
	if (h->excess) {
		st_dir_refused(l->dir);
		return RK_NO_SPACE;
	}
	st_log_unsettle(l);
	if (h->unsynced_ms < 0) {
		h->unsynced_ms = now_ms;
		h->unsynced_from = end;
	}
	enum rk_err err = write_all(l, p, len, now_ms);
	if (err != RK_OK && !st_log_broken(l) && (l->end > end || st_log_active(l)->base > end)) {
		/* All or nothing: what went into an earlier segment goes out again, and so does a segment for
		 * records that lie further than the last one reaches. */
		enum rk_err cut = st_with_reserve(l->dir, st_log_truncate(l, end));
		if (cut != RK_OK)
			st_log_break(l, "a failed append could not be rolled back", cut);
	}
	if (err == RK_NO_SPACE)
		st_dir_refused(l->dir);
	if (err != RK_OK)
		return err;
	st_checkpoint_count(l, len);
	h->since_snapshot += len;
	/* Bounds the replay after a truncation or without a resume point; a failure only makes that longer. */
	if (h->since_snapshot > SNAPSHOT_EVERY && st_log_snapshot(l) != RK_OK)
		h->since_snapshot = 0;
	if (l->end - h->unsynced_from >= l->rules->flush_messages)
		st_log_sync(l);
	rk_assert(l->end > end);
	st_log_check(l);
	return RK_OK;
}

enum rk_err
st_log_append(struct st_log *l, uint8_t *batches, uint32_t len, int32_t leader_epoch,
    int64_t now_ms, struct st_appended *out)
{
	enum rk_err err = ready(l);

	rk_assert(len >= KP_BATCH_HEAD);
	if (err != RK_OK)
		return err;
	*out = (struct st_appended){
	    .first = l->end, .last = l->end - 1, .max_ms = -1, .max_ms_offset = -1};
	for (uint32_t at = 0; at < len; out->batches++) {
		uint8_t *b = batches + at;
		int64_t n = kp_batch_bytes(b);
		rk_assert(n >= KP_BATCH_HEAD && n <= len - at && kp_batch_last_delta(b) >= 0);
		kp_batch_set_base(b, out->last + 1);
		kp_batch_set_epoch(b, leader_epoch);
		out->last = kp_batch_last(b);
		if (kp_batch_max_ms(b) > out->max_ms) {
			out->max_ms = kp_batch_max_ms(b);
			out->max_ms_offset = out->last;
		}
		at += (uint32_t)n;
	}
	if (leader_epoch < l->last_epoch) /* a Kafka controller has not raised it after a rollback */
		l->begun = leader_epoch;
	err = append(l, batches, len, now_ms);
	rk_assert(err != RK_OK || l->end == out->last + 1);
	return err;
}

enum rk_err
st_log_append_as_is(struct st_log *l, const uint8_t *batches, uint32_t len, int64_t now_ms)
{
	enum rk_err err = ready(l);
	int64_t next = l->end;

	if (err != RK_OK)
		return err;
	for (uint32_t at = 0; at < len;) {
		const uint8_t *b = batches + at;
		int64_t n = len - at >= KP_BATCH_HEAD ? kp_batch_bytes(b) : 0;
		if (n < KP_BATCH_HEAD || n > len - at || kp_batch_last_delta(b) < 0
		    || kp_batch_base(b) < next)
			return RK_CORRUPT_MESSAGE;
		next = kp_batch_last(b) + 1;
		at += (uint32_t)n;
	}
	return len == 0 ? RK_OK : append(l, batches, len, now_ms);
}

/* A hole between two segments says after a crash that the end of one is lost, unless it lies below the recovery point:
 * that is on the disk before anything is written behind it. */
enum rk_err
st_log_leap(struct st_log *l, int64_t offset)
{
	enum rk_err err = ready(l);

	rk_assert(offset > l->end);
	if (err != RK_OK)
		return err;
	st_log_retry_cut(l);
	if (l->hot->excess)
		return RK_NO_SPACE;
	err = begin_segment(l, offset);
	if (err != RK_OK)
		return err;
	st_log_unsettle(l);
	l->end = offset;
	err = st_log_sync_wait(l);
	if (err == RK_OK)
		err = st_log_save(l);
	if (err != RK_OK)
		st_log_break(l, "the log end offset could not be made durable", err);
	st_log_check(l);
	return err;
}

int64_t
st_log_written_ms(struct st_log *l)
{
	if (st_log_warm(l) != RK_OK)
		return -1;
	const struct st_segment *s = st_log_active(l);
	while (s > l->hot->seg && s->bytes == 0)
		s--;
	int64_t ms = st_segment_modified_ms(l, s);
	return ms == INT64_MAX ? -1 : ms;
}

/* --- retries from before an epoch jump */
enum { FIRST_MS_POS = 27, PRODUCER_POS = 43 };

/* LogAppendTime changes the largest timestamp and the CRC of each attempt. */
static bool
has_same_records(const uint8_t *a, const uint8_t *b)
{
	return kp_batch_bytes(a) == kp_batch_bytes(b) && rk_get64(a + FIRST_MS_POS) == rk_get64(b + FIRST_MS_POS)
	    && memcmp(a + PRODUCER_POS, b + PRODUCER_POS, (size_t)kp_batch_bytes(a) - PRODUCER_POS) == 0;
}

/* Another producer may have the same ID and sequences. If the records are deleted, compacted or only in remote storage,
 * the timestamp must tell them apart. */
static bool
is_retry(struct st_log *l, const struct st_producer_batch *old, const uint8_t *batch)
{
	int64_t base = old->last_offset - old->offset_delta;
	bool same = old->ms > 0 && old->ms == kp_batch_max_ms(batch);
	struct rk_arena arena;
	struct rk_str stored;

	if (old->last_offset >= st_log_end(l))
		return false;
	if (base < rk_max(st_log_start(l), st_log_local_start(l)))
		return same;
	rk_arena_init(&arena, SIZE_MAX);
	if (st_log_load(l, base, st_log_end(l), 1, &arena, &stored) != RK_OK)
		same = false;
	else if (stored.len > 0 && kp_batch_base(stored.at) == base && kp_batch_count(stored.at) == kp_batch_count(batch))
		same = has_same_records((const uint8_t *)stored.at, batch);
	rk_arena_free(&arena);
	return same;
}

enum rk_err
st_log_check_retired(struct st_log *l, const uint8_t *batch, int64_t *base, int64_t *ms)
{
	const struct st_producers *all = st_log_producers(l);

	for (int generation = 0; all != NULL && generation < ST_RETIRED_GENERATIONS; generation++) {
		const struct st_producer_batch *old = st_producers_retired(all, batch, generation);
		if (old == NULL || !is_retry(l, old, batch))
			continue;
		*base = old->last_offset - old->offset_delta;
		*ms = old->ms;
		return (kp_batch_attr(batch) & KP_ATTR_TXN) != 0 ? RK_INVALID_TXN_STATE : RK_DUPLICATE_SEQUENCE_NUMBER;
	}
	return RK_OK;
}
