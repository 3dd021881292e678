/* verify.c - compares the last copied batch with the source's, after the leader epochs have shown no divergence.
 *
 * A source that was restored from a backup, or a new topic without an ID, uses the same epochs for other records. So
 * the first fetch begins at the last copied offset. If compaction has removed that at the source, further fetches go
 * back in growing steps, and then forward to the source's last batch below this log's end. If compaction on either side
 * has left too little of that batch to compare, the search is repeated for the one before it. */
#include "protocol/batch.h"
#include "protocol/gen/fetch.h"
#include "src/mirror/inside.h"
#include "storage/tiered/tiered.h"

enum { STEP_FACTOR = 16, SEARCHES_MAX = 64 };

enum verdict { DIFFERENT, INCONCLUSIVE, ACCEPTED };

void
mirror_verify_skip(struct mirror_partition *p, const char *why)
{
	rk_say_limited(&p->mirror->probe_lines, rk_now(p->mirror->set->env), RK_WARN, "Mirror %s: the source does not return "
	    "offset %" PRId64 " of %s-%d. Only the leader epochs are compared, %s.", p->mirror->name, p->probe,
	    p->at->topic->name.at, p->at->index, why);
	p->probe = -1;
}

void
mirror_verify_begin(struct mirror_partition *p)
{
	int64_t end = core_end(p->at);

	p->probe = rk_max(core_start(p->at), p->source_start) < end ? end - 1 : -1;
	if (p->probe >= 0 && p->probe_failed && p->accept_holes && !p->differed)
		mirror_verify_skip(p, "as --accept-loss allows");
	p->probe_due = p->probe_failed = p->probe_matched = false;
	p->probe_end = end;
	p->searches = 0;
	p->stalled_checks = 0;
}

void
mirror_verify_remember(struct mirror_partition *p, const uint8_t *batch)
{
	p->known_end = kp_batch_last(batch) + 1;
	p->known_crc = kp_batch_crc(batch);
}

static bool
is_compacted(const uint8_t *batch)
{
	return kp_batch_count(batch) <= kp_batch_last_delta(batch) || (kp_batch_attr(batch) & KP_ATTR_HORIZON) != 0;
}

/* The cleaner leaves such a batch to mark the start of a leader epoch. */
static bool
is_placeholder(const uint8_t *batch)
{
	return kp_batch_count(batch) == 0 && kp_batch_producer(batch) < 0;
}

static enum verdict
compare_headers(const uint8_t *a, const uint8_t *b)
{
	if (kp_batch_base(a) != kp_batch_base(b) || kp_batch_last(a) != kp_batch_last(b))
		return DIFFERENT;
	if (kp_batch_crc(a) == kp_batch_crc(b))
		return ACCEPTED;
	if (!(is_compacted(a) || is_compacted(b)) || kp_batch_producer(a) != kp_batch_producer(b)
	    || kp_batch_sequence(a) != kp_batch_sequence(b))
		return DIFFERENT;
	return kp_batch_max_ms(a) == kp_batch_max_ms(b) ? ACCEPTED : INCONCLUSIVE;
}

static enum rk_err
load_batch(struct st_log *log, int64_t offset, struct rk_arena *a, struct rk_str *batch)
{
	struct rk_out out;

	if (!st_log_is_remote(log, offset))
		return st_log_load(log, offset, st_log_end(log), 1, a, batch);
	rk_out_init(&out, a);
	enum rk_err err = st_log_read(log, offset, st_log_local_start(log), 1, true, &out);
	*batch = rk_out_flat(&out, a);
	rk_out_drop(&out);
	return err == RK_OK && batch->len < 0 ? RK_NO_MEMORY : err;
}

/* Without an intact copy of the source's batch b, only its offsets and its epoch can be checked. */
static enum rk_err
compare_batch(struct mirror_partition *p, const uint8_t *b, enum verdict *verdict)
{
	struct core_partition *at = p->at;
	int64_t last = kp_batch_last(b), end = core_end(at);
	struct rk_str loaded;
	struct rk_arena a;

	*verdict = last < end && kp_batch_epoch(b) <= st_log_record_epoch(at->log) ? INCONCLUSIVE : DIFFERENT;
	if (last >= end || last < core_start(at) || is_placeholder(b))
		return RK_OK;
	if (*verdict != DIFFERENT && last + 1 == p->known_end && kp_batch_crc(b) == p->known_crc) {
		*verdict = ACCEPTED;
		return RK_OK;
	}
	rk_arena_init(&a, MIRROR_ARENA_MAX);
	enum rk_err err = load_batch(at->log, last, &a, &loaded);
	const uint8_t *own = (const uint8_t *)loaded.at;
	if (err == RK_OK && loaded.len >= KP_BATCH_HEAD && kp_batch_base(own) <= last && !is_placeholder(own)) {
		enum verdict found = compare_headers(own, b);
		if (found != DIFFERENT || kp_batch_check(own, (size_t)loaded.len) == RK_OK)
			*verdict = found;
	}
	rk_arena_free(&a);
	bool waived = err == RK_KAFKA_STORAGE_ERROR && p->accept_holes && (p->searches > 0 || st_log_is_remote(at->log, last));
	if (waived && *verdict == INCONCLUSIVE)
		*verdict = ACCEPTED;
	return err == RK_CORRUPT_MESSAGE || err == RK_OFFSET_OUT_OF_RANGE || waived ? RK_OK : err;
}

static void
on_read_error(struct mirror_partition *p, int64_t offset, enum rk_err err)
{
	if (!st_log_is_remote(p->at->log, offset))
		mirror_fail_storage(p, err);
	else if (err == RK_NOT_AT_HAND || err == RK_REPLICA_NOT_AVAILABLE)
		mirror_retry(p);
	else
		mirror_fail(p, MIRROR_STORAGE, "The leader cannot read offset %" PRId64 " from remote storage (%s), to compare it "
		    "with the source's. Check the store, or use --recover --accept-loss to continue without that comparison.", offset,
		    rk_err_name(err));
}

/* No CRC covers a batch's base offset and epoch, so a difference must be seen twice. False: the partition retries. */
static bool
is_confirmed(struct mirror_partition *p)
{
	p->differed = !p->differed;
	if (p->differed)
		mirror_retry(p);
	return !p->differed;
}

static bool
on_batch(struct mirror_partition *p, const uint8_t *b)
{
	enum verdict verdict;
	enum rk_err err = compare_batch(p, b, &verdict);

	p->inconclusive = -1;
	if (err != RK_OK)
		on_read_error(p, kp_batch_last(b), err);
	else if (verdict == ACCEPTED)
		mirror_verify_remember(p, b);
	else if (verdict == INCONCLUSIVE)
		p->inconclusive = kp_batch_base(b);
	else if (kp_batch_check(b, (size_t)kp_batch_bytes(b)) != RK_OK)
		mirror_fail_corrupt(p, p->probe);
	else if (is_confirmed(p))
		mirror_fail_replaced(p, "it has another batch at an offset that was copied");
	return err == RK_OK && verdict != DIFFERENT;
}

static void
move_probe(struct mirror_partition *p, int64_t offset, bool matched)
{
	p->probe = offset;
	p->probe_matched = matched;
	p->checked_end = -1; /* this is progress */
	p->stalled_checks = 0;
	mirror_session_update(p);
}

/* The source has no record from the probe to probe_end. If it has no earlier one either, the comparison of epochs
 * counts only if the source knows one of this log's. A replica that was copied after a compaction does not, and reports
 * that every earlier epoch ends at its first batch. */
static bool
on_hole(struct mirror_partition *p, const uint8_t *next)
{
	int64_t end = p->probe_end, distance = end - p->probe;

	if (p->probe_matched)
		return true;
	if (p->probe > p->source_start) {
		bool last_step = distance > (end - p->source_start) / STEP_FACTOR;
		move_probe(p, last_step ? p->source_start : end - distance * STEP_FACTOR, false);
		return false;
	}
	p->inconclusive = -1;
	if (p->searches > 0 || (p->start_epoch >= 0 ? p->start_epoch : kp_batch_epoch(next)) <= st_log_record_epoch(p->at->log)
	    || mirror_history_same(p))
		return true;
	if (is_confirmed(p))
		mirror_on_incomparable(p, "compaction has removed all records that the source could share with this log");
	return false;
}

/* False: the last batch was conclusive, or no earlier one can be compared. */
static bool
search_earlier(struct mirror_partition *p)
{
	if (p->inconclusive <= rk_max(core_start(p->at), p->source_start))
		return false;
	if (++p->searches == SEARCHES_MAX) {
		rk_say_limited(&p->mirror->probe_lines, rk_now(p->mirror->set->env), RK_WARN, "Mirror %s: compaction has changed the "
		    "last %d batches of %s-%d, so only their offsets and leader epochs are compared with the source's.",
		    p->mirror->name, SEARCHES_MAX, p->at->topic->name.at, p->at->index);
		return false;
	}
	p->probe_end = p->inconclusive;
	move_probe(p, p->probe_end - 1, false);
	return true;
}

bool
mirror_verify(struct mirror_partition *p, const struct kp_fetch_res_responses_partitions *o, int32_t *pos)
{
	const uint8_t *last = NULL;
	enum rk_err shape = RK_TRUNCATED;
	int32_t at = 0;

	rk_assert(p->probe >= 0 && *pos == 0);
	p->probe_due = o->high_watermark > p->probe;
	if (o->records.len <= 0)
		return false;
	while (at < o->records.len && (shape = kp_batch_shape(o->records.at + at, (size_t)(o->records.len - at))) == RK_OK
	    && (uint64_t)kp_batch_base(o->records.at + at) < (uint64_t)p->probe_end) {
		last = o->records.at + at;
		at += (int32_t)kp_batch_bytes(last);
	}
	if (last == NULL && shape != RK_OK) { /* only the first batch of the whole response is sure to be complete */
		if (shape == RK_TRUNCATED && p->fetcher->response_has_records)
			mirror_session_update(p);
		else
			mirror_fail_corrupt(p, p->probe);
		return false;
	}
	if (!(last != NULL ? on_batch(p, last) : on_hole(p, o->records.at)))
		return false;
	if (last != NULL && (shape != RK_OK || at == o->records.len) && kp_batch_last(last) >= p->probe
	    && kp_batch_last(last) + 1 < p->probe_end) {
		move_probe(p, kp_batch_last(last) + 1, true);
		return false;
	}
	if (search_earlier(p))
		return false;
	p->probe = -1;
	p->differed = false;
	if (p->searches > 0) { /* this response may end before the new records */
		mirror_enter(p, p->fetcher, PHASE_FETCH);
		return false;
	}
	*pos = at;
	return true;
}
