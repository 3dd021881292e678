/* recover.c - from a folder of files to a log.
 *
 * After a clean stop the files are believed: the active segment is read from its last index entry
 * on, to find the end. After a crash everything from the recovery point on is read and checked
 * (length, magic, offsets, CRC), indexes, epochs and aborted transactions are made anew from it,
 * and the log ends before the first batch that is not whole: what follows it, later segments too,
 * goes away, as in Kafka, and a line says how much. The check begins at the log's resume point (resume.h). Without one,
 * only as much of the index is believed as ascends; when even that is not there, the whole segment is read. A file that
 * cannot be read (EIO) is never cut: the log is then not opened. Before a segment is checked it gets what the
 * journal has for it (redo.h). What was checked may be in the page cache only, and is compared with the
 * device before it counts as stable (device.c). What stays is decided by the files, never by the topic's
 * config, which may have changed since they were written. */
#include "storage/recovery/steps.h"
#include "base/direct/tail.h"
#include "base/mem.h"

/* The first count segments are taken as they are, but for zeros between their last batch and the next segment. */
static enum rk_err
unpad_closed(struct st_log *l, uint32_t count)
{
	enum rk_err err = RK_OK;

	rk_assert(count < l->hot->count);
	for (uint32_t i = 0; err == RK_OK && i < count; i++) {
		struct st_segment *s = &l->hot->seg[i];
		if (!s->padded)
			continue;
		err = st_segment_unpad(l, s, s[1].base);
		st_segment_close(s);
	}
	return err;
}

static enum rk_err
refuse_old_format(struct st_log *l)
{
	char path[PATH_MAX];

	rk_say(RK_ERROR, "%s holds messages in a format from before Kafka 0.11, which rookery cannot read. They are not "
	    "damaged, and are left as they are. Run rookery-storage give-back, and convert or copy them with Apache Kafka "
	    "(doc/reference/migration.md).", st_log_path(l, path));
	return RK_UNSUPPORTED_FOR_MESSAGE_FORMAT;
}

/* The file has the size and the end offset that the manifest gives it, so its bytes were damaged where they are. */
static bool
is_as_listed(const struct st_log *l, const struct st_segment *s, int64_t end)
{
	const struct st_listing *x = &l->entry->listed;
	const st_listed *last = x->count == 0 ? NULL : &x->at[x->count - 1];

	return last != NULL && !st_entry_is_incomplete(l->entry) && last->base == s->base && last->bytes == s->bytes
	    && last->end == end;
}

/* The log keeps its end, and the scrub repairs the damaged batch as any other. Until then it takes no records, because
 * crash recovery would truncate them with that batch. */
static void
keep_damaged_end(struct st_log *l, struct st_segment *s, int64_t end)
{
	char path[PATH_MAX];

	if (st_index_count(&s->times) > 0 && st_index_key(&s->times, s->times.last) > s->max_ms) {
		s->max_ms = st_index_key(&s->times, s->times.last);
		s->max_last = s->base + (int32_t)rk_get32(s->times.last + 8);
	}
	s->max_last = rk_min(s->max_last, end - 1);
	st_damage_suspect(l, s->base, s->bytes - s->since_entry, rk_min(l->end, end - 1), ST_BAD_HEADER);
	l->hot->resume.last.len = 0; /* it may be the damaged one */
	l->hot->damaged_end = true;
	l->end = end;
	rk_say(RK_ERROR, "%s takes no new records until the damaged batch near its end is repaired. If no other replica has "
	    "that batch, or the scrub is disabled, stop the node, delete .kafka_cleanshutdown in %s and start it again: it "
	    "then keeps the records before the damage (doc/reference/scrub.md).", st_log_path(l, path), l->dir->path);
}

/* Reads the last headers again, because a repair, a truncation and retention can all remove the damage. */
enum rk_err
st_log_check_end(struct st_log *l)
{
	struct st_segment *s = st_log_active(l);
	struct st_scan scan;

	if (!l->hot->damaged_end)
		return RK_OK;
	enum rk_err err = st_segment_indexed(l, s);
	if (err != RK_OK || (err = st_segment_open(l, s, false)) != RK_OK)
		return err;
	uint32_t from = st_index_count(&s->offsets) > 0 ? rk_get32(s->offsets.last + 4) : 0;
	st_scan_begin(&scan, s, from < s->bytes ? from : 0, 0, false);
	while ((err = st_scan_next(&scan)) == RK_OK)
		;
	st_scan_end(&scan);
	l->hot->damaged_end = err != RK_NOT_FOUND || (s->bytes > 0 && scan.next != l->end);
	return l->hot->damaged_end ? RK_KAFKA_STORAGE_ERROR : RK_OK;
}

static enum rk_err
believe(struct st_log *l, int64_t end)
{
	struct st_segment *s = st_log_active(l);
	char path[PATH_MAX];

	l->end = s->base;
	enum rk_err err = unpad_closed(l, l->hot->count - 1);
	if (err == RK_OK)
		err = st_segment_indexed(l, s);
	if (err == RK_OK)
		err = st_segment_tail(l, s, &l->end);
	if ((err == RK_CORRUPT_MESSAGE || err == RK_TRUNCATED) && st_segment_unpad(l, s, end) == RK_OK)
		err = st_segment_tail(l, s, &l->end);
	bool damaged = err == RK_CORRUPT_MESSAGE || err == RK_TRUNCATED || (err == RK_OK && l->end != end);
	if (damaged && s->ms_known && is_as_listed(l, s, end)) {
		keep_damaged_end(l, s, end);
		return RK_OK;
	}
	if (err == RK_OK)
		return RK_OK;
	if (err == RK_UNSUPPORTED_FOR_MESSAGE_FORMAT)
		return refuse_old_format(l);
	rk_say(RK_ERROR,
	    "%s/%020" PRId64 ".log was modified after a clean shutdown: %s. Stop the node, delete .kafka_cleanshutdown in %s "
	    "and start it again: it then validates every record, and keeps those before the corruption.",
	    st_log_path(l, path), s->base, st_recovery_err_text(err), l->dir->path);
	return RK_KAFKA_STORAGE_ERROR;
}

static enum rk_err
check_all(struct st_check *c)
{
	struct st_log *l = c->log;
	/* The segment of the last stable record: its end (that it was rolled) need not be stable.
	 */
	uint32_t first = st_log_floor(l, rk_max(0, c->recovery_point - 1));
	while (first > 0 && l->hot->seg[first].bytes == 0)
		first--;
	enum rk_err err = unpad_closed(l, first);
	char path[PATH_MAX];

	for (uint32_t i = first; i < l->hot->count; i++)
		c->total += l->hot->seg[i].bytes;
	c->said_ms = rk_now(st_log_env(l));
	l->end = l->hot->seg[first].base;
	if (err == RK_OK)
		err = st_recovery_check_segment(c, first);
	for (uint32_t i = first + 1; err == RK_OK && i < l->hot->count; i++) {
		struct st_gap_evidence gap = st_evidence_of_gap(c, i);
		err = st_verdict_follows(&gap) ? st_recovery_check_segment(c, i)
					       : st_recovery_truncate(c, i - 1, l->hot->seg[i - 1].bytes, RK_TRUNCATED);
	}
	/* Begun, and given up for want of space: the one before it went on. */
	for (uint32_t i = l->hot->count; err == RK_OK && i-- > 1;)
		if (l->hot->seg[i].bytes == 0 && l->hot->seg[i].base < l->end
		    && !st_check_lacks(l, l->hot->seg[i].base, l->hot->seg[i].base))
			err = st_log_drop_segment(l, i);
	if (err == RK_OK)
		err = st_recovery_check_end(c);
	if (err == RK_OK && c->orphan > st_log_active(l)->base) /* so that only one start reports it */
		err = st_recovery_remove_orphans(l);
	if (err == RK_UNSUPPORTED_FOR_MESSAGE_FORMAT)
		return refuse_old_format(l);
	if (err != RK_OK && err != RK_NO_SPACE) /* st_log_open reports a full disk, and retries */
		rk_say(RK_ERROR,
		    "%s cannot be opened: segment %020" PRId64
		    ": %s. Repair the disk and restart the node. Keep the folder: "
		    "it may hold the only copy of its records.",
		    st_log_path(l, path), st_log_active(l)->base, st_recovery_err_text(err));
	return err;
}

/* Other records will take the offsets of those that are gone, so nothing may describe them any more. Below the recovery
 * point the check has believed the indexes and the aborted transactions. */
static enum rk_err
drop_derived(struct st_check *c)
{
	struct st_log *l = c->log;
	struct st_segment *s = st_log_active(l);

	rk_assert(l->end < c->recovery_point);
	c->cut = true;
	return st_segment_cut(l, s, s->bytes, l->end);
}

/* A cut clears the rest of the file's last block. If that write failed, the device still has old batches there. */
static enum rk_err
rewrite_last_block(struct st_segment *s)
{
	uint8_t last;

	rk_assert(s->log != NULL && s->dirty);
	if (s->bytes % RK_BLOCK == 0)
		return RK_OK;
	enum rk_err err = rk_file_read(s->log, s->bytes - 1, &last, 1);
	return err == RK_OK ? rk_file_write(s->log, s->bytes - 1, &last, 1) : err;
}

static enum rk_err
scan_folder(struct st_check *c, bool verify)
{
	struct st_log *l = c->log;
	enum rk_err err = st_recovery_list(c);

	c->interrupted = l->entry->truncating;
	c->cut = l->hot->cutting = c->interrupted || (verify && l->dir->interrupted);
	if (err == RK_OK) {
		int64_t first = l->hot->seg[0].base;
		if (st_entry_is_incomplete(l->entry))
			first = st_entry_first_base(l->entry, first);
		l->start = rk_max(l->start, l->rules->tiered ? 0 : first);
		err = st_recovery_load_epochs(l);
	}
	if (err == RK_OK)
		err = verify ? check_all(c) : believe(l, c->recovery_point);
	if (err == RK_OK && verify)
		st_account_cut(l, l->end);
	else if (err == RK_OK)
		st_recovery_take_last_epoch(c);
	if (err == RK_OK && verify && l->end < c->recovery_point)
		err = drop_derived(c);
	if (err == RK_OK && verify && l->hot->cutting)
		err = rewrite_last_block(st_log_active(l));
	if (err == RK_OK) {
		st_gaps_lower(l);
		st_account_take_times(l);
		l->start = rk_min(l->start, l->end);
		err = st_recovery_finish_epochs(c);
	}
	if (err == RK_OK && verify)
		err = st_recovery_make_durable(c);
	else if (err == RK_OK)
		st_durable_open(l, l->end, l->end);
	rk_assert(err != RK_OK || (l->start <= l->end && l->hot->count > 0));
	return err;
}

enum rk_err
st_log_scan(struct st_log *l, int64_t end)
{
	struct st_check c = {.log = l, .recovery_point = end, .from = -1};
	enum rk_err err = scan_folder(&c, false);

	rk_assert(l->entry->tag.number == 0); /* since the log was opened or closed */
	if (err == RK_OK)
		st_log_cut_ends(l);
	return err;
}

void
st_log_recover(struct st_recovery *r, int64_t recovery_point)
{
	struct st_check c = {.log = r->log, .recovery_point = recovery_point, .from = -1, .recovers = true};

	r->err = scan_folder(&c, true);
	r->needs_sync = c.needs_sync;
}
