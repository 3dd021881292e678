/* copy.c - verifies the batches of a fetch response, and appends them. */
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "protocol/gen/fetch.h"
#include "protocol/old_message.h"
#include "src/config/topic.h"
#include "src/mirror/inside.h"
#include "src/mirror/redpanda.h"
#include "storage/log/order.h"

/* A partition is held until its records are committed once it is this far ahead. That bounds the unsynced bytes, and
 * lets the followers catch up often enough to stay in the ISR. */
enum { AHEAD_MS = 2000, HELD_MAX_MS = 300000 };
enum { APPEND_COST = 8 << 10, VISIT_COST = 256, SLICE_NS = 20000000 };

typedef struct kp_fetch_res_responses_partitions part_res;

static bool
lacks_offsets(const struct st_order *order, const uint8_t *b)
{
	return kp_batch_base(b) != order->next || kp_batch_count(b) <= kp_batch_last_delta(b);
}

/* Checks the batch at b, with `left` bytes from there to the end of the partition's records. */
static enum mirror_problem
check_batch(const struct mirror_partition *p, const struct st_order *order, const uint8_t *b, int32_t left,
    int64_t source_offset)
{
	if (kp_batch_check(b, (size_t)left) != RK_OK)
		return kp_old_message(b, (uint32_t)left) ? MIRROR_OLD_FORMAT : MIRROR_CORRUPT_BATCH;
	int32_t epoch = kp_batch_epoch(b);
	bool hole = kp_batch_base(b) != order->next;
	const uint8_t *after = left - kp_batch_bytes(b) >= KP_BATCH_HEAD ? b + kp_batch_bytes(b) : NULL;
	if (epoch < order->epoch || epoch > p->source_epoch)
		return MIRROR_INVALID_EPOCH;
	/* The CRC does not cover the base offset and the epoch. */
	if (!st_order_continues(order, b) && st_order_check(order, b, after) != ST_SOUND)
		return MIRROR_CORRUPT_BATCH;
	if (kp_batch_last(b) >= (hole ? source_offset : MIRROR_OFFSET_MAX))
		return MIRROR_CORRUPT_BATCH;
	if (lacks_offsets(order, b) && mirror_tombstones_missed(p))
		return MIRROR_COMPACTION_PASSED;
	return MIRROR_NO_PROBLEM;
}

static void
reject(struct mirror_partition *p, enum mirror_problem problem, const uint8_t *batch)
{
	int64_t end = core_end(p->at);

	if (problem == MIRROR_OLD_FORMAT) {
		mirror_fail(p, problem, "From offset %" PRId64 " on, the source has messages in a format from before Kafka 0.11, "
		    "which rookery cannot store. Raise the topic's message.format.version there, wait until the old messages are "
		    "deleted, and use --recover --accept-loss.", end);
	} else if (problem == MIRROR_INVALID_EPOCH) {
		mirror_fail(p, problem, "The source's batch at offset %" PRId64 " has the leader epoch %" PRId32 ", which is below "
		    "the previous batch's or above the leader's (%" PRId32 "). Check the source's log, and use --recover to try "
		    "again.", end, kp_batch_epoch(batch), p->source_epoch);
	} else if (problem == MIRROR_COMPACTION_PASSED) {
		mirror_fail(p, problem, "The mirror was behind for longer than delete.retention.ms is or was at the source, "
		    "which has compacted records after offset %" PRId64 ", so tombstones or transaction markers may be lost. "
		    "The records here are kept. Delete the topic here to copy it again, or continue with --recover --accept-loss.",
		    end);
	} else {
		mirror_fail_corrupt(p, end);
	}
}

/* Handles a first batch that begins before the log's end. False: nothing of this response can be used. */
static bool
handle_overlap(struct mirror_partition *p, const uint8_t *b, int32_t len)
{
	int64_t end = core_end(p->at);

	if (len < KP_BATCH_HEAD || kp_batch_base(b) >= end || kp_batch_base(b) < 0 || kp_batch_check(b, (size_t)len) != RK_OK)
		return true;
	bool has_records = core_start(p->at) < end;
	if (kp_batch_last(b) < end || (has_records && p->source_start < end))
		return true;
	if (has_records) {
		mirror_on_incomparable(p, "they differ at this log's end, and the source has deleted the offsets below it");
		return false;
	}
	RK_RARE("mirror: the source's log starts inside a batch");
	/* The source's log starts inside this batch. The start here follows when the batch is committed. */
	enum rk_err err = core_mirror_restart_at_batch(p->at, kp_batch_base(b));
	if (err != RK_OK)
		mirror_fail_storage(p, err);
	return err == RK_OK;
}

/* A hole may be a damaged base offset. If no batch after it proves otherwise, it must be fetched twice. */
static bool
hole_confirmed(struct mirror_partition *p, int64_t from, const uint8_t *b, int32_t left)
{
	if (left - kp_batch_bytes(b) < KP_BATCH_HEAD && kp_batch_base(b) != p->hole_end) {
		RK_RARE("mirror: a hole is fetched again for confirmation");
		p->hole_end = kp_batch_base(b);
		return false;
	}
	bool usual = mirror_is_redpanda(p->mirror->conf.source_cluster_id)
	    && kp_batch_base(b) - from <= MIRROR_REDPANDA_GAP_MAX;
	if (!p->at->topic->rules.compact && !usual)
		rk_say_limited(&p->mirror->hole_lines, rk_now(p->mirror->set->env), RK_WARN, "Mirror %s: the source has no records "
		    "at offsets %" PRId64 " to %" PRId64 " of %s-%d. Unless the topic was compacted there, check the source's log.",
		    p->mirror->name, from, kp_batch_base(b) - 1, p->at->topic->name.at, p->at->index);
	return true;
}

static void
follow_log_start(struct mirror_partition *p)
{
	if (mirror_follows_start(p))
		core_mirror_raise_start(p->at, p->source_start);
}

/* Appends about a slice from *pos on, and moves *pos. A batch that is incomplete or in doubt counts only if it is the
 * first; otherwise it is the first of the next fetch. False: the partition has left FETCH. */
static bool
append_some(struct mirror_partition *p, const part_res *o, int32_t *pos)
{
	struct core_partition *at = p->at;
	struct st_order order = { .next = core_end(at), .end = INT64_MAX, .end_epoch = -1,
		.epoch = at->log == NULL ? -1 : st_log_record_epoch(at->log) };
	const uint8_t *first = o->records.at + *pos, *last = NULL;
	int32_t len = 0, left = o->records.len - *pos;
	enum mirror_problem problem = MIRROR_NO_PROBLEM;
	bool usable = true;

	while (len < rk_limit_clamp(MIRROR_SLICE_BYTES, left)) {
		problem = check_batch(p, &order, first + len, left - len, o->high_watermark);
		usable = problem == MIRROR_NO_PROBLEM && (!lacks_offsets(&order, first + len) || mirror_tombstones_checked(p))
		    && (kp_batch_base(first + len) == order.next || hole_confirmed(p, order.next, first + len, left - len));
		if (!usable)
			break;
		last = first + len;
		st_order_advance(&order, last);
		len += (int32_t)kp_batch_bytes(last);
	}
	/* Only the first batch of the whole response is sure to be complete. */
	if (*pos + len == 0 && problem != MIRROR_NO_PROBLEM
	    && !(p->fetcher->response_has_records && kp_batch_shape(first, (size_t)left) == RK_TRUNCATED)) {
		reject(p, problem, first);
		return false;
	}
	*pos = usable ? *pos + len : o->records.len;
	enum rk_err err = len == 0 ? RK_OK : core_mirror_append(at, first, (uint32_t)len);
	if (err == RK_NO_SPACE) /* nothing else frees a full disk */
		follow_log_start(p);
	if (err != RK_OK) {
		mirror_fail_storage(p, err);
	} else if (last != NULL) {
		mirror_verify_remember(p, last);
		p->bytes += (uint64_t)len;
		mirror_clear_problem(p);
	}
	return err == RK_OK;
}

/* Runs inside the core, so the log is left alone until the timer. */
void
mirror_on_committed(struct core_wait *wait, enum rk_err err)
{
	struct mirror_partition *p = rk_of(wait, struct mirror_partition, committed);

	rk_assert(p->phase == PHASE_HELD);
	if (err == RK_OK) {
		rk_timer_set(p->mirror->set->timers, &p->timer, rk_now(p->mirror->set->env));
	} else {
		RK_RARE("mirror: a held partition's records are not committed");
		mirror_retry(p);
	}
}

void
mirror_release(struct mirror_partition *p)
{
	follow_log_start(p);
	if (p->at->high < core_end(p->at)) /* the wait has timed out: even an idle source must respond, to renew it */
		p->answered = false;
	mirror_enter(p, p->fetcher, PHASE_FETCH);
}

/* The source has deleted exactly the copied offsets, so these records may be of another history. No crash may bring
 * them back in front of the next ones. True: their deletion is not durable yet, and the partition retries. */
static bool
deletes_uncompared(struct mirror_partition *p)
{
	int64_t end = core_end(p->at);

	if (!mirror_follows_start(p) || p->source_start != end || p->at->log == NULL || st_log_start_kept(p->at->log) >= end)
		return false;
	core_mirror_raise_start(p->at, end);
	st_log_keep_start(p->at->log);
	p->followed = false;
	mirror_retry(p);
	return true;
}

static bool
begin_partition(struct mirror_partition *p, const part_res *o, int32_t *pos, int64_t now_ms)
{
	if (o->error_code != 0) {
		RK_RARE("mirror: the source refuses a fetch");
		mirror_fail_source(p, o->error_code);
		return false;
	}
	if (o->high_watermark < 0 || o->high_watermark > MIRROR_OFFSET_MAX || o->preferred_read_replica >= 0) {
		mirror_fail(p, MIRROR_SOURCE_ERROR, "The source's leader sent no valid high watermark, or redirects the mirror to a "
		    "follower. Check replica.selector.class there.");
		return false;
	}
	/* A start after the log's end is a gap, which must not delete what this log has. */
	if (o->log_start_offset <= core_end(p->at))
		p->source_start = rk_max(p->source_start, o->log_start_offset);
	if (p->probe >= 0 ? !mirror_verify(p, o, pos) : !handle_overlap(p, o->records.at, o->records.len))
		return false;
	if (!p->answered && deletes_uncompared(p))
		return false;
	mirror_lag_refresh(p);
	mirror_lag_update(p, o->high_watermark, now_ms);
	if (p->at->high == core_end(p->at)) {
		p->committed_ms = now_ms;
		p->committed_bytes = p->bytes;
	}
	return true;
}

static void
end_partition(struct mirror_partition *p, const part_res *o, int64_t now_ms)
{
	int64_t end = core_end(p->at);
	int64_t ahead_ms = rk_min(AHEAD_MS, core_settings(p->mirror->set->core)->replica_lag_time_max_ms / 4);

	p->answered = p->fetched = true;
	mirror_history_compared(p);
	mirror_lag_update(p, o->high_watermark, now_ms);
	mirror_hanging_update(p, o, now_ms);
	if (end >= o->high_watermark)
		mirror_clear_problem(p);
	follow_log_start(p);
	if (p->at->high < end && (rk_limit_exceeded(MIRROR_UNCOMMITTED_BYTES, p->bytes - p->committed_bytes)
	    || now_ms - p->committed_ms > ahead_ms
	    || p->source_start > p->at->high)) {
		RK_RARE("mirror: copying waits for the followers");
		p->fetcher->held_ms = now_ms;
		mirror_enter(p, p->fetcher, PHASE_HELD);
		p->committed.need = end;
		/* A follower with a full disk frees it only if this leader still learns of the source's deletions. */
		rk_timer_set(p->mirror->set->timers, &p->timer, now_ms + HELD_MAX_MS);
		core_wait_acks(p->at, &p->committed);
	} else if (o->records.len > 0) {
		mirror_session_update(p);
	}
}

/* True: the partition has more records in this response. */
static bool
copy_partition(struct mirror_partition *p, const part_res *o, int32_t *pos)
{
	int64_t now_ms = rk_now(p->mirror->set->env);

	if (!p->in_session || !mirror_writable(p) || (*pos == 0 && !begin_partition(p, o, pos, now_ms)))
		return false;
	if (*pos < o->records.len && !append_some(p, o, pos))
		return false;
	if (*pos < o->records.len)
		return true;
	end_partition(p, o, now_ms);
	return false;
}

bool
mirror_copy_slice(struct mirror_fetcher *f)
{
	int64_t cost = 0, began_ns = rk_now_ns(f->mirror->set->env);

	for (; f->topic < f->response->responses.len; f->topic++, f->part = 0) {
		const struct kp_fetch_res_responses *t = &f->response->responses.at[f->topic];
		for (; f->part < t->partitions.len; f->part++, f->pos = 0) {
			const part_res *o = &t->partitions.at[f->part];
			struct mirror_partition *p = f->response_by_id ? mirror_find_by_id(f, PHASE_FETCH, t->topic_id, o->partition_index)
			    : mirror_find_by_name(f, PHASE_FETCH, t->topic, o->partition_index);
			int32_t left = o->records.len - f->pos;
			if (cost > 0 && p != NULL && p->probe >= 0 && rk_now_ns(f->mirror->set->env) - began_ns > SLICE_NS)
				return true; /* a comparison may wait for the disk */
			if (rk_limit_reached(MIRROR_SLICE_BYTES, cost) || (p != NULL && copy_partition(p, o, &f->pos)))
				return true;
			cost += left > 0 ? (int64_t)left + APPEND_COST : VISIT_COST;
			f->response_has_records |= left > 0;
		}
	}
	return false;
}
