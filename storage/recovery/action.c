/* action.c - carries out the verdicts: declares a loss, truncates the log, and makes the rest durable.
 *
 * A loss breaks the directory's pledge before the log is truncated. The journal's records beyond the loss are saved in
 * a file of their own, because the segments may lack them. */
#include "storage/recovery/steps.h"
#include "storage/dir/pledge.h"
#include "storage/integrity/aside.h"
#include "base/logging/rare.h"

/* Sets aside what was not torn but damaged: the segment's tail, and the segments behind it. */
static enum rk_err
keep(struct st_check *c, uint32_t at, uint32_t pos, uint32_t intact_pos)
{
	struct st_log *l = c->log;
	struct st_segment *damaged = &l->hot->seg[at];
	char from[PATH_MAX];
	enum rk_err err = pos < damaged->bytes ? st_aside_copy(l, damaged, pos, damaged->bytes, from) : RK_OK;

	RK_RARE("recovery: intact batches behind the cut are set aside");
	rk_assert(at < l->hot->count && pos <= l->hot->seg[at].bytes);
	for (uint32_t i = at + 1; err == RK_OK && i < l->hot->count; i++) {
		struct st_segment *s = &l->hot->seg[i];
		if (s->log != NULL) /* by its name, which changes */
			rk_file_drop(s->log);
		s->log = NULL;
		err = st_aside_segment(l, s);
	}
	if (err == RK_OK)
		err = rk_dir_sync(st_log_env(l), st_log_path(l, from));
	if (err == RK_OK)
		rk_say(RK_WARN,
		    "%s: the truncated data contains complete batches, so it is not just a partial write. It is saved in .cut files "
		    "in the same folder; `rookery-dump-log --files` shows their records. No intact batch was found in the first "
		    "%" PRIu32 " bytes. Check the disk.", st_log_path(l, from), (intact_pos > 0 ? intact_pos : damaged->bytes) - pos);
	else if (err != RK_NO_SPACE)
		rk_say(RK_ERROR,
		    "%s: failed to save the data after the corruption to .cut files (%s). Nothing was changed. Check the disk and "
		    "restart this node.", st_log_path(l, from), rk_err_text(err));
	return err;
}

/* If nothing is left, an earlier tag counts too: a log that has lost all segments begins anew at its start offset. */
static enum rk_err
save_journaled(struct st_check *c, const struct st_segment *s, uint32_t pos)
{
	if (c->saved)
		return RK_OK;
	c->saved = true;
	return st_redo_save(c->log, s == c->log->hot->seg && pos == 0 ? -1 : s->base, pos);
}

static void
declare_loss(struct st_log *l, enum st_loss cause)
{
	if (cause == ST_LOSS_BATCH_LENGTH)
		RK_RARE("recovery: a batch has a damaged length");
	else if (cause == ST_LOSS_BEFORE_INTACT)
		RK_RARE("recovery: damage before intact data, without a reboot");
	else if (cause == ST_LOSS_LAST_BATCH)
		RK_RARE("recovery: damage in the last batch, without a reboot");
	else if (cause == ST_LOSS_UNEXPLAINED)
		RK_RARE("recovery: damage that no power failure explains");
	else if (cause == ST_LOSS_RECOVERY_POINT)
		RK_RARE("recovery: a log ends before its recovery point");
	else if (cause == ST_LOSS_JOURNAL_MARK)
		RK_RARE("recovery: a log ends before its mark in the journal");
	else if (cause == ST_LOSS_HIGH_WATERMARK)
		RK_RARE("recovery: a log ends before its high watermark");
	else if (cause == ST_LOSS_LAST_SEGMENT)
		RK_RARE("recovery: the last segment is missing");
	st_pledge_break(l->dir, st_loss_text(cause));
}

static void
report_truncation(const struct st_log *l, uint32_t at, uint32_t pos, enum rk_err why, enum st_remnant remnant)
{
	const struct st_segment *s = &l->hot->seg[at];
	uint32_t later = l->hot->count - at - 1;
	int64_t lost = (int64_t)s->bytes - pos;
	char path[PATH_MAX];

	for (uint32_t i = at + 1; i < l->hot->count; i++)
		lost += l->hot->seg[i].bytes;
	st_log_path(l, path);
	if (remnant == ST_REMNANT_ZEROS)
		rk_say(RK_INFO,
		    "%s/%020" PRId64 ".log: truncating %" PRId64 " bytes of zeros after the last batch (position "
		    "%" PRIu32 ", offset %" PRId64 ")", path, s->base, lost, pos, l->end);
	else if (remnant == ST_REMNANT_UNFINISHED)
		rk_say(RK_INFO,
		    "%s/%020" PRId64 ".log: truncating %" PRId64 " bytes of a batch whose append did not finish (position "
		    "%" PRIu32 ", offset %" PRId64 ")", path, s->base, lost, pos, l->end);
	else
		rk_say(RK_WARN,
		    "%s/%020" PRId64 ".log: at position %" PRIu32 " (offset %" PRId64 ") %s. Truncating the log there: "
		    "%" PRId64 " bytes (including %" PRIu32 " later segments) are lost on this replica.",
		    path, s->base, pos, l->end, st_recovery_err_text(why), lost, later);
}

enum rk_err
st_recovery_truncate(struct st_check *c, uint32_t at, uint32_t pos, enum rk_err why)
{
	struct st_log *l = c->log;
	struct st_segment *s = &l->hot->seg[at];
	uint32_t intact_pos;
	/* Later segments may have marks in the journal. Once the truncation has begun, another start would ignore them. */
	enum rk_err err = l->entry->tag.number != 0 ? st_redo_load(l) : RK_OK;
	struct st_evidence e = st_evidence_of_end(c);

	e.has_invalid = true;
	e.invalid = st_evidence_of_bytes(l, at, pos, why, &intact_pos);
	struct st_verdict v = st_verdict(&e);
	if (pos == s->bytes)
		RK_RARE("recovery: a gap between two segments");
	if (v.outcome == ST_TORN && e.power_failed)
		RK_RARE("recovery: a power failure tore a log");
	report_truncation(l, at, pos, why, v.remnant);
	if (v.outcome == ST_LOST)
		declare_loss(l, v.cause);
	if (err == RK_OK && v.outcome == ST_LOST)
		err = save_journaled(c, s, pos);
	if (err != RK_OK)
		return err;
	/* Thousands of logs can be torn, so the state of the directory stands for a truncation within the last segment. */
	l->hot->cutting = true;
	if (at + 1 < l->hot->count || !l->dir->manifest->state.recovering)
		st_log_cut_begins(l);
	st_account_cut(l, l->end);
	if ((err = st_manifest_settle(l->dir)) != RK_OK)
		return err;
	if (v.set_aside)
		err = keep(c, at, pos, intact_pos);
	if (err != RK_OK)
		return err;
	c->cut = true;
	err = rk_file_truncate(s->log, pos);
	s->bytes = pos;
	while (err == RK_OK && l->hot->count > at + 1)
		err = st_log_drop_segment(l, l->hot->count - 1);
	rk_assert(err != RK_OK || l->hot->count == at + 1);
	return err;
}

enum rk_err
st_recovery_check_end(struct st_check *c)
{
	struct st_log *l = c->log;
	struct st_evidence e = st_evidence_of_end(c);
	struct st_verdict v = st_verdict(&e);
	char path[PATH_MAX];

	if (v.outcome == ST_INTACT)
		return RK_OK;
	declare_loss(l, v.cause);
	if (v.cause == ST_LOSS_HIGH_WATERMARK)
		rk_say(RK_WARN, "%s ends at offset %" PRId64 ", but its records were committed up to offset %" PRId64 ". This "
		    "replica no longer has the records in between.", st_log_path(l, path), l->end, v.offset);
	else if (v.cause == ST_LOSS_LAST_SEGMENT)
		rk_say(RK_ERROR, "%s/%020" PRId64 ".log is missing. The disk lost data, or the file was removed. This replica now "
		    "ends at offset %" PRId64 ".", st_log_path(l, path), c->orphan, l->end);
	else
		rk_say(RK_ERROR,
		    "%s ends at offset %" PRId64 ", but had been fsynced up to offset %" PRId64 ". The disk lost data, or files were "
		    "removed. This replica no longer has the records in between.", st_log_path(l, path), l->end, v.offset);
	return save_journaled(c, st_log_active(l), st_log_active(l)->bytes);
}

/* If the log is to be served from the journal, the journal keeps its copies until the checkpoint has synced it. */
static enum st_sync_verdict
choose_sync(struct st_check *c)
{
	struct st_sync_evidence e = st_evidence_for_sync(c);
	enum st_sync_verdict v = st_verdict_sync(&e);

	if (v != ST_SERVE_FROM_JOURNAL)
		return v;
	if (!st_journal_adopt(c->log, &c->log->dir->redo->ring))
		return ST_SYNC_NOW;
	RK_RARE("recovery: a log is served without a sync");
	return v;
}

enum rk_err
st_recovery_make_durable(struct st_check *c)
{
	struct st_log *l = c->log;
	int64_t known =
	    rk_max(c->from, c->recovery_point); /* aborted transactions below it are listed */
	enum rk_err err = RK_OK;

	rk_assert(l->start <= l->end);
	if (l->end != c->recovery_point || (uint64_t)c->done >= st_cycle_bytes / ST_CYCLE_LOGS)
		st_checkpoint_count(l, (uint64_t)c->done); /* or each start of a crash loop would read more */
	/* Once from below what was checked, for the aborted transactions; and, when that was from a
	 * snapshot without its companion, from the newest good one. Then their state as of now goes
	 * to stable storage, unless a resume point in the active segment has it. */
	if (c->replays)
		err = st_log_prune_snapshots(l);
	else if (c->producers)
		err = st_log_load_producers(l, rk_min(known, l->end), known);
	if (err == RK_OK && c->producers && !c->replays && !l->hot->all_known)
		err = st_log_load_producers(l, l->end, INT64_MAX);
	enum st_sync_verdict v = err == RK_OK ? choose_sync(c) : ST_SYNC_NOW;
	bool journaled = v == ST_SERVE_FROM_JOURNAL, async = v != ST_SYNC_NOW;
	if (err == RK_OK && c->producers && !journaled && !(c->replays && c->from > st_log_active(l)->base)) {
		err = st_log_settle(l);
		if (err == RK_NO_SPACE)
			err = RK_OK; /* its files can be written later, or made anew again */
	}
	bool lags = c->cut || c->producers || l->end != c->recovery_point || l->hot->folder_dirty
		    || l->hot->epochs_dirty;
	/* Nor are names: a process that was killed may have made them without coming to their sync. */
	st_durable_names_changed(l);
	if (journaled) {
		st_durable_open(l, c->recovery_point, l->end);
		if (!l->dir->rebooted) /* a killed process may have shortened the file in the page cache only */
			st_durable_tail_removed(l);
		return RK_OK;
	}
	st_durable_folder_added(l);
	if (err == RK_OK && lags && async) {
		RK_RARE("recovery: the start does not wait for cached records");
		st_durable_synced(l, rk_min(c->recovery_point, l->end));
		st_log_sync_files(l); /* the stable end follows when the disk has it */
		return RK_OK;
	}
	c->needs_sync = err == RK_OK && lags;
	if (c->needs_sync)
		return RK_OK;
	/* What was checked stays dirty: the round that moves the recovery point carries its other files. */
	st_durable_open(l, l->end, l->end);
	return err;
}
