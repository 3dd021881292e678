/* batches.c - validates a segment's batches, and rebuilds indexes and producers from them. */
#include "storage/recovery/steps.h"
#include "storage/dir/pledge.h"
#include "base/logging/rare.h"
#include "protocol/batch.h"

enum { PROGRESS_MS = 3000, ASK_EVERY = 256 };

/* A short segment that was closed below the recovery point: one time entry at most, which is still right. */
static bool
has_closing_entry_only(const struct st_segment *s, int64_t recovery_point)
{
	return s->offsets.file != NULL && s->times.file != NULL && s->offsets.written == 0 && s->times.written <= 1
	       && (s->times.written == 0 || s->base + (int32_t)rk_get32(s->times.last + 8) < recovery_point);
}

static void
from_scratch(struct st_segment *s)
{
	st_index_close(&s->offsets);
	st_index_close(&s->times);
	s->offsets.known = s->times.known = true;
	s->since_entry = 0;
	s->max_ms = s->max_last = -1;
	rk_assert(st_index_count(&s->offsets) == 0 && st_index_count(&s->times) == 0);
}

static void
progress(struct st_check *c, uint32_t *asked)
{
	struct st_log *l = c->log;
	char path[PATH_MAX];

	if (++*asked % ASK_EVERY != 0)
		return;
	int64_t now = rk_now(st_log_env(l));
	if (now - c->said_ms < PROGRESS_MS)
		return;
	c->said_ms = now;
	rk_say(RK_INFO,
	    "%s: recovering the log, %" PRId64 "%% of %" PRId64 " MiB, at offset %" PRId64,
	    st_log_path(l, path), c->done * 100 / rk_max(1, c->total), c->total >> 20, l->end);
}

static enum rk_err
check_batches(struct st_check *c, uint32_t at, uint32_t pos, int64_t next)
{
	struct st_log *l = c->log;
	struct st_segment *s = &l->hot->seg[at];
	struct st_scan scan;
	uint32_t asked = 0;
	enum rk_err err = RK_OK, replayed = RK_OK;

	rk_assert(at < l->hot->count && next >= s->base);
	if (next <= l->start) /* no batch confirms the epochs of deleted records */
		c->epoch = -1;
	st_scan_begin(&scan, s, pos, next, true);
	scan.order.end = at + 1 < l->hot->count ? s[1].base : c->recovery_point;
	st_recovery_adjacent_epochs(l, at, c->epoch, &scan);
	while (replayed == RK_OK && (err = st_scan_next(&scan)) == RK_OK) {
		st_segment_note(l, s, scan.batch, scan.at, scan.len);
		if (scan.fault == ST_BAD_EPOCH || st_epochs_refute(&l->hot->epochs, scan.batch)) /* its records are intact */
			st_damage_suspect(l, s->base, scan.at, kp_batch_base(scan.batch), ST_BAD_EPOCH);
		else
			st_recovery_take_epoch(c, scan.batch);
		c->producers |= kp_batch_producer(scan.batch) >= 0;
		c->done += scan.len;
		l->end = scan.next;
		progress(c, &asked);
		st_verify_batch(l, &scan);
		if (c->replays)
			replayed = st_log_replay_batch(l, at, &scan, &c->replayed_epoch, c->recovery_point);
	}
	pos = scan.at;
	c->epoch = scan.order.epoch;
	st_scan_end(&scan);
	if (replayed != RK_OK)
		return replayed;
	if (err != RK_TRUNCATED && err != RK_CORRUPT_MESSAGE)
		return err == RK_NOT_FOUND ? RK_OK : err;
	if (at + 1 == l->hot->count || s[1].base != l->end || !st_segment_only_zeros(s, pos))
		return st_recovery_truncate(c, at, pos, err);
	/* No record is missing: the segment was preallocated, and not trimmed when it was rolled. */
	RK_RARE("recovery: a rolled segment still has its preallocated zeros");
	c->cut = true;
	s->bytes = pos;
	return st_segment_trim(l, s);
}

enum rk_err
st_recovery_check_segment(struct st_check *c, uint32_t at)
{
	struct st_log *l = c->log;
	struct st_segment *s = &l->hot->seg[at];
	int64_t next = rk_max(s->base, l->end);
	uint32_t pos = 0;

	rk_assert(at < l->hot->count);
	enum rk_err err = st_segment_open(l, s, false);
	if (err == RK_OK)
		err = st_segment_first(l, s);
	if (err != RK_OK)
		return err;
	err = c->from < 0 ? st_resume_segment(l, s, &pos, &next) : RK_NOT_FOUND;
	if (err == RK_OK)
		c->replays = st_resume_producers(l);
	else if (err == RK_NOT_FOUND)
		err = st_recovery_seek(l, s, c->recovery_point, &pos, &next);
	bool anew = err == RK_NOT_FOUND || err == RK_CORRUPT_MESSAGE || err == RK_TRUNCATED;
	bool harmless = anew && has_closing_entry_only(s, c->recovery_point);
	if (anew && err != RK_NOT_FOUND)
		RK_RARE("recovery: an index below the recovery point is invalid");
	if (anew) {
		from_scratch(s);
		pos = 0;
		next = rk_max(s->base, l->end);
	} else if (err != RK_OK) {
		return err;
	}
	s->ms_known = true;
	l->end = next;
	if (c->from < 0) {
		c->from = next;
		c->epoch = c->replayed_epoch = st_epochs_at(&l->hot->epochs, next - 1);
		st_recovery_take_last_epoch(c);
	}
	st_verify_segment(l, s, c->recovery_point);
	err = st_segment_cut_aborted(l, s, rk_max(next, c->recovery_point));
	if (st_verify_take_errors(l, s))
		st_pledge_break(l->dir, "a write failed before the last shutdown");
	if (err == RK_OK && l->entry->tag.number != 0 && l->entry->tag.segment == s->base)
		err = st_redo_segment(l, s, l->entry->tag.number, pos, &c->redone);
	if (err == RK_OK)
		err = check_batches(c, at, pos, next);
	s = &l->hot->seg[at];
	st_durable_written(s, ST_FILE_RECORDS | ST_FILE_INDEXES);
	if (err == RK_OK && anew && (!harmless || l->end < c->recovery_point))
		err = st_segment_remove_indexes(l, s);
	if (err != RK_OK || at + 1 == l->hot->count)
		return err;
	err = st_segment_finish(l, s);
	if (err == RK_NO_SPACE) {
		/* Without an index it is read more slowly, and the index made when there is room.
		 */
		st_index_close(&s->offsets);
		st_index_close(&s->times);
		err = RK_OK;
	}
	return err;
}
