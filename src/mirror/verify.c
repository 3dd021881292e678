/* verify.c - compares the last copied batch with the source's, after the leader epochs have shown no divergence.
 *
 * A source that was restored from a backup, or a new topic without an ID, uses the same epochs for other records. So
 * the first fetch begins at the last copied offset. If compaction has removed that at the source, further fetches go
 * back in growing steps, and then forward to the source's last batch below this log's end. If compaction on either side
 * has left too little of that batch to compare, the search is repeated from this log's batch before it. */
#include "protocol/batch.h"
#include "protocol/gen/fetch.h"
#include "src/mirror/inside.h"
#include "src/mirror/redpanda.h"
#include "storage/tiered/tiered.h"

enum { STEP_FACTOR = 16 };

static void
skip_probe(struct mirror_partition *p, const char *why)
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
		skip_probe(p, "as --accept-loss allows");
	p->probe_due = p->probe_failed = p->probe_matched = p->earlier = false;
	p->probe_end = end;
	p->stalled_checks = 0;
}

void
mirror_verify_remember(struct mirror_partition *p, const uint8_t *batch)
{
	p->known_end = kp_batch_last(batch) + 1;
	p->known_crc = kp_batch_crc(batch);
}

/* The cleaner leaves such a batch to mark the start of a leader epoch. */
static bool
is_placeholder(const uint8_t *batch)
{
	return kp_batch_count(batch) == 0 && kp_batch_producer(batch) < 0;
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

static bool
may_waive(const struct mirror_partition *p, int64_t offset, enum rk_err err)
{
	return err == RK_KAFKA_STORAGE_ERROR && (p->earlier || st_log_is_remote(p->at->log, offset));
}

/* Without an intact copy of the source's batch b, only its offsets and its epoch can be checked. */
static enum rk_err
compare_batch(struct mirror_partition *p, const uint8_t *b, enum mirror_match *verdict)
{
	struct core_partition *at = p->at;
	int64_t last = kp_batch_last(b), end = core_end(at);
	struct rk_str loaded;
	struct rk_arena a;

	*verdict = last < end && kp_batch_epoch(b) <= st_log_record_epoch(at->log) ? MATCH_UNKNOWN : MATCH_DIFFERENT;
	if (last >= end || last < core_start(at) || is_placeholder(b))
		return RK_OK;
	if (*verdict != MATCH_DIFFERENT && last + 1 == p->known_end && kp_batch_crc(b) == p->known_crc) {
		*verdict = MATCH_SAME;
		return RK_OK;
	}
	rk_arena_init(&a, MIRROR_ARENA_MAX);
	enum rk_err err = load_batch(at->log, last, &a, &loaded);
	const uint8_t *own = (const uint8_t *)loaded.at;
	if (err == RK_OK && loaded.len >= KP_BATCH_HEAD && kp_batch_shape(own, (size_t)loaded.len) == RK_OK
	    && kp_batch_base(own) <= last && !is_placeholder(own)) {
		bool clears_flag = mirror_is_redpanda(p->mirror->conf.source_cluster_id);
		enum mirror_match found = mirror_match_batches(own, b, clears_flag, &a);
		if (found != MATCH_DIFFERENT || kp_batch_check(own, (size_t)loaded.len) == RK_OK)
			*verdict = found;
	}
	rk_arena_free(&a);
	bool waived = p->accept_holes && may_waive(p, last, err);
	if (waived && *verdict == MATCH_UNKNOWN)
		*verdict = MATCH_SAME;
	return err == RK_CORRUPT_MESSAGE || err == RK_OFFSET_OUT_OF_RANGE || waived ? RK_OK : err;
}

static void
on_read_error(struct mirror_partition *p, int64_t offset, enum rk_err err)
{
	bool remote = st_log_is_remote(p->at->log, offset);

	if (!remote && !may_waive(p, offset, err))
		mirror_fail_storage(p, err);
	else if (err == RK_NOT_AT_HAND || err == RK_REPLICA_NOT_AVAILABLE)
		mirror_retry(p);
	else
		mirror_fail(p, MIRROR_STORAGE, "The leader cannot read offset %" PRId64 " from %s (%s), to compare it with the "
		    "source's. Check the %s, or use --recover --accept-loss to continue without that comparison.", offset,
		    remote ? "remote storage" : "its log", rk_err_name(err), remote ? "store" : "disk");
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
	enum mirror_match verdict;
	enum rk_err err = compare_batch(p, b, &verdict);

	p->inconclusive = -1;
	if (err != RK_OK)
		on_read_error(p, kp_batch_last(b), err);
	else if (verdict == MATCH_SAME)
		mirror_verify_remember(p, b);
	else if (verdict == MATCH_UNKNOWN)
		p->inconclusive = kp_batch_base(b);
	else if (kp_batch_check(b, (size_t)kp_batch_bytes(b)) != RK_OK)
		mirror_fail_corrupt(p, p->probe);
	else if (is_confirmed(p))
		mirror_fail_replaced(p, "it has another batch at an offset that was copied");
	return err == RK_OK && verdict != MATCH_DIFFERENT;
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

/* False: the probe is at the source's start. */
static bool
step_back(struct mirror_partition *p)
{
	int64_t end = p->probe_end, distance = end - p->probe;

	if (p->probe <= p->source_start)
		return false;
	bool last_step = distance > (end - p->source_start) / STEP_FACTOR;
	move_probe(p, last_step ? p->source_start : end - distance * STEP_FACTOR, false);
	return true;
}

/* The source has no record from the probe to probe_end. If it has no earlier one either, the comparison of epochs
 * counts only if the source knows one of this log's. A replica that was copied after a compaction does not, and reports
 * that every earlier epoch ends at its first batch. */
static bool
on_hole(struct mirror_partition *p, const uint8_t *next)
{
	if (p->probe_matched)
		return true;
	if (step_back(p))
		return false;
	p->inconclusive = -1;
	if (p->earlier || (p->start_epoch >= 0 ? p->start_epoch : kp_batch_epoch(next)) <= st_log_record_epoch(p->at->log)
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
	int64_t start = rk_max(core_start(p->at), p->source_start), end = p->inconclusive;

	if (end > start && !st_log_is_remote(p->at->log, end - 1) && st_log_end_below(p->at->log, &end) != RK_OK)
		end = p->inconclusive; /* the comparison reports the error */
	if (end <= start)
		return false;
	p->earlier = true;
	p->probe_end = end;
	move_probe(p, p->probe_end - 1, false);
	return true;
}

void
mirror_verify_gap(struct mirror_partition *p)
{
	p->slowness = 0;
	if (p->probe_matched ? search_earlier(p) : step_back(p))
		return;
	if (!p->probe_matched)
		skip_probe(p, "because its compacted log ends in a gap");
	p->probe = -1;
	p->differed = false;
	mirror_enter(p, p->fetcher, PHASE_FETCH);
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
	if (p->earlier) { /* this response may end before the new records */
		mirror_enter(p, p->fetcher, PHASE_FETCH);
		return false;
	}
	*pos = at;
	return true;
}
