/* log_cut.c - forgetting: the end (truncation), the beginning (retention), or everything (restart).
 *
 * A crash may come between any two steps. So first the manifest retracts all that it claims from where
 * the log is going to end (what is written there later is not what it vouches for); then segments
 * go, the newest first, so that the row never has a hole; and nothing is answered before it all is
 * on stable storage. */
#include "storage/log/log_in.h"
#include "storage/log/retention.h"
#include "storage/integrity/aside.h"
#include "storage/integrity/rebuild.h"

/* Snapshots past the end tell of batches that are no more. */
static enum rk_err
reload_producers(struct st_log *l)
{
	enum rk_err err = st_log_load_producers(l, l->end, INT64_MAX);

	rk_assert(l->hot != NULL && l->hot->count > 0);
	st_durable_names_changed(l);
	return err;
}

/* Changes the manifest before anything else, so that a full disk refuses the cut and leaves the log whole. What is
 * retracted then returns with the next round of sync. */
static enum rk_err
prepare(struct st_log *l, int64_t offset)
{
	/* That retracts the journal's tag, and empties the write buffers. */
	enum rk_err err = l->copies != NULL || st_tail_in_use(l) ? st_log_sync_wait(l) : RK_OK;

	if (err != RK_OK)
		return err;
	if (l->entry->recovery > offset)
		st_log_unsettle(l);
	st_dir_lower(l->dir, l->entry, offset);
	st_account_cut(l, offset);
	st_log_cut_begins(l);
	err = st_manifest_settle(l->dir);
	st_import_finish(l->dir); /* or a crash would repeat the import, and undo the retractions */
	if (err == RK_OK && l->dir->manifest->state.importing)
		err = RK_NO_SPACE;
	if (err != RK_OK)
		st_log_cut_ends(l);
	return err;
}

/* The epochs from offset on are retracted before the next append. */
static void
cut_epochs(struct st_log *l, int64_t offset)
{
	st_epochs_cut_end(&l->hot->epochs, offset);
	l->hot->epochs_dirty = true;
	l->last_epoch = st_epochs_last(&l->hot->epochs);
	st_account_epochs(l, true);
	l->retracts = l->dir->manifest->retracts;
}

/* The log ends at offset from now on, as far as anybody can see. */
static enum rk_err
lower(struct st_log *l, int64_t offset)
{
	enum rk_err err = st_compact_cut(l);

	if (err == RK_OK)
		err = st_verify_now(l);
	st_log_retry_cut(l);
	l->hot->aborted_end = INT64_MAX; /* until the producers are reloaded, the lines that go leave no open transaction */
	st_durable_truncate(l, offset);
	l->end = rk_min(l->end, offset);
	l->cached_end = rk_min(l->cached_end, offset);
	l->start = rk_min(l->start, offset);
	st_account_cut(l, offset);
	st_log_lower_points(l);
	l->begun = -1;
	st_log_unsettle(l);
	st_log_forget_recent(l);
	rk_assert(l->start <= l->end && l->stable <= l->end);
	return err == RK_OK ? st_manifest_settle(l->dir) : err;
}

/* Durably, if it could come back after a crash behind a hole that would pass for compaction's. */
static enum rk_err
drop_last(struct st_log *l)
{
	char path[PATH_MAX];

	rk_assert(l->magic == ST_LOG_MAGIC && l->hot->count > 0);
	bool durably = l->entry->gaps_end < 0 || l->rules->compact || st_gaps_allowed(l, st_log_active(l)->base);
	enum rk_err err = st_log_drop_segment(l, l->hot->count - 1);
	return err == RK_OK && durably ? rk_dir_sync(st_log_env(l), st_log_path(l, path)) : err;
}

/* Leaves the first pos bytes of a segment, which end at offset, and nothing behind it. */
static enum rk_err
cut_row(struct st_log *l, uint32_t at, uint32_t pos, int64_t offset)
{
	enum rk_err err = RK_OK;

	rk_assert(at < l->hot->count && l->end <= offset);
	while (err == RK_OK && l->hot->count > at + 1)
		err = drop_last(l);
	struct st_segment *s = st_log_active(l);
	if (err == RK_OK)
		err = st_with_reserve(l->dir, st_segment_cut(l, s, pos, offset));
	st_durable_written(s, ST_FILE_RECORDS | ST_FILE_INDEXES);
	return err;
}

static enum rk_err
finish(struct st_log *l, enum rk_err err)
{
	st_gaps_lower(l);
	if (err == RK_OK)
		err = reload_producers(l);
	if (err == RK_OK)
		err = st_log_sync_wait(l);
	if (err != RK_OK) {
		st_log_break(l, "the log could not be truncated", err);
		return err;
	}
	l->hot->aborted_end = rk_min(l->hot->aborted_end, l->end);
	st_log_cut_ends(l);
	st_checkpoint_count(l, 0);
	st_log_check(l);
	return RK_OK;
}

/* Ends the log at offset, which is at pos in that segment. After an earlier error the log is broken instead. */
static enum rk_err
cut_at(struct st_log *l, uint32_t at, uint32_t pos, int64_t offset, enum rk_err err)
{
	enum rk_err lowered = lower(l, offset);
	if (err == RK_OK)
		err = lowered;
	if (err == RK_OK)
		err = cut_row(l, at, pos, offset);
	cut_epochs(l, offset);
	rk_assert(l->end == offset);
	return finish(l, err);
}

/* Renames the segments from first on to .cut files, newest first; the cut then finds them gone. If a rename fails, on
 * a full disk for example, the log stays usable and ends before the segments that were renamed. */
static enum rk_err
rename_aside(struct st_log *l, uint32_t first)
{
	uint32_t kept = l->hot->count, pos = 0;
	char path[PATH_MAX];
	enum rk_err err = st_compact_cut(l), synced = RK_OK;

	if (err == RK_OK)
		err = st_verify_now(l);
	if (err != RK_OK)
		return finish(l, err);
	st_log_retry_cut(l);
	for (; kept > first && synced == RK_OK; kept--) {
		struct st_segment *s = &l->hot->seg[kept - 1];
		if (s->bytes == 0)
			continue;
		if ((err = st_aside_segment(l, s)) != RK_OK)
			break;
		st_segment_close(s);
		synced = rk_dir_sync(st_log_env(l), st_log_path(l, path));
	}
	if (synced != RK_OK)
		return finish(l, synced);
	if (err != RK_OK && kept == l->hot->count)
		st_log_cut_ends(l);
	if (err == RK_OK || kept == l->hot->count)
		return err;
	int64_t end = rk_min(l->hot->seg[kept].base, l->end);
	enum rk_err found = st_segment_below(l, &l->hot->seg[kept - 1], end, &pos, &end);
	enum rk_err cut = cut_at(l, kept - 1, pos, end, found);
	return cut == RK_OK ? err : cut;
}

enum rk_err
st_log_truncate(struct st_log *l, int64_t offset)
{
	rk_assert(l->magic == ST_LOG_MAGIC && offset >= 0);
	if (st_log_broken(l))
		return RK_KAFKA_STORAGE_ERROR;
	if (offset >= l->end && (l->hot == NULL || st_log_active(l)->base <= l->end)) {
		l->begun = -1;
		return RK_OK;
	}
	offset = rk_min(offset, l->end);
	enum rk_err err = st_log_warm(l);
	if (err != RK_OK)
		return err;
	if (offset < l->hot->seg[0].base)
		return st_log_restart(l, rk_min(offset, l->start));
	uint32_t at = st_log_floor(l, offset), pos = 0;
	err = st_segment_below(l, &l->hot->seg[at], offset, &pos, &offset);
	if (err == RK_OK)
		err = prepare(l, offset);
	if (err == RK_NO_DESCRIPTOR || err == RK_NO_SPACE)
		return err; /* nothing has changed yet */
	if (err == RK_OK && l->sets_aside && (err = rename_aside(l, at + 1)) != RK_OK)
		return err;
	return cut_at(l, at, pos, offset, err);
}

enum rk_err
st_log_end_below(struct st_log *l, int64_t *offset)
{
	enum rk_err err = st_log_warm(l);
	uint32_t pos = 0;

	rk_assert(*offset <= l->end);
	while (err == RK_OK && pos == 0 && *offset > rk_max(l->start, l->hot->seg[0].base))
		err = st_segment_below(l, &l->hot->seg[st_log_floor(l, *offset - 1)], *offset, &pos, offset);
	return err;
}

/* Advances *offset over the segment's consecutive data batches. RK_NOT_FOUND: it has nothing else. */
static enum rk_err
skip_data(struct st_log *l, struct st_segment *s, int64_t *offset)
{
	struct st_scan scan;
	uint32_t pos, len;
	enum rk_err err = st_segment_find(l, s, *offset, &pos, &len);

	if (err == RK_OK)
		err = st_segment_open(l, s, false);
	if (err != RK_OK)
		return err;
	st_scan_begin(&scan, s, pos, 0, false);
	while ((err = st_scan_next(&scan)) == RK_OK) {
		const uint8_t *b = scan.batch;
		/* The header that compaction keeps at the start of a leader epoch has lost its control flag. */
		bool unknown = kp_batch_count(b) == 0 && kp_batch_last_delta(b) == 0 && kp_batch_producer(b) < 0;
		if (kp_batch_base(b) > *offset || unknown || (kp_batch_attr(b) & KP_ATTR_CONTROL) != 0)
			break;
		*offset = kp_batch_last(b) + 1;
	}
	st_scan_end(&scan);
	return err;
}

enum rk_err
st_log_may_have_marker(struct st_log *l, int64_t offset, bool *found)
{
	enum rk_err err = st_log_warm(l);

	if (err != RK_OK)
		return err;
	for (uint32_t i = st_log_floor(l, offset); i < l->hot->count; i++)
		if ((err = skip_data(l, &l->hot->seg[i], &offset)) != RK_NOT_FOUND)
			break;
	*found = offset < l->end;
	return err == RK_NOT_FOUND ? RK_OK : err;
}

/* The first segment does not tell where a tiered log starts. If a crash kept the new segment and the old start, the
 * offsets between them would pass for a remote range. So the start is saved while the log has no segment. */
static enum rk_err
save_new_start(struct st_log *l)
{
	bool tiered = l->rules->tiered || l->rules->maybe_tiered;

	return tiered && st_log_start_kept(l) != l->start ? st_log_save(l) : RK_OK;
}

/* Gives a log without segments its first one. */
static enum rk_err
begin_anew(struct st_log *l, int64_t offset, enum rk_err err)
{
	l->end = offset;
	st_durable_open(l, offset, offset);
	if (err == RK_OK)
		err = st_with_reserve(l->dir, st_log_grow(l, offset));
	if (err != RK_OK && l->hot->count == 0) {
		/* Readers of a broken log still expect an active segment. This one is empty, and has no file. */
		st_segment_init(&l->hot->seg[l->hot->count++], offset);
		st_log_break(l, "a new segment could not be created", err);
		return err;
	}
	rk_assert(err != RK_OK || (l->hot->count == 1 && st_log_active(l)->base == offset));
	return finish(l, err);
}

/* The steps after the commit. If one fails, the log is broken, and recovery completes them. */
static enum rk_err
replace_segments(struct st_log *l, const struct st_rebuild *b, int64_t lowest)
{
	enum rk_err err = lower(l, lowest);

	if (err == RK_OK)
		err = st_log_drop_snapshots(l);
	while (err == RK_OK && l->hot->count > 0) {
		struct st_segment *s = st_log_active(l);
		if (l->sets_aside && s->bytes > 0 && (err = st_aside_segment(l, s)) == RK_OK)
			st_segment_close(s);
		if (err == RK_OK)
			err = st_log_drop_segment(l, l->hot->count - 1);
	}
	if (err == RK_OK)
		err = st_rebuild_install(l, b->end);
	l->start = b->start;
	st_epochs_copy(&l->hot->epochs, b->epochs);
	cut_epochs(l, INT64_MAX);
	l->incomplete |= err != RK_OK && l->hot->count > 0; /* the old segments do not have these offsets */
	if ((err = begin_anew(l, b->end, err)) == RK_OK && (err = st_rebuild_finish(l)) != RK_OK)
		st_log_break(l, "the log could not be rebuilt", err);
	return err;
}

enum rk_err
st_log_replace(struct st_log *l, const struct st_rebuild *b)
{
	enum rk_err err = st_log_broken(l) ? RK_KAFKA_STORAGE_ERROR : st_log_warm(l);

	if (err != RK_OK)
		return err;
	if ((err = st_compact_cut(l)) != RK_OK)
		return finish(l, err);
	int64_t lowest = rk_min(b->start, l->hot->seg[0].base);
	err = prepare(l, lowest);
	if (err == RK_OK && (err = st_rebuild_commit(l, b)) != RK_OK && !st_log_broken(l))
		st_log_cut_ends(l);
	return err == RK_OK ? replace_segments(l, b, lowest) : err;
}

enum rk_err
st_log_restart(struct st_log *l, int64_t offset)
{
	rk_assert(l->magic == ST_LOG_MAGIC && offset >= 0);
	if (st_log_broken(l))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_log_warm(l);
	if (err == RK_OK) /* a start that finds no segment begins the log at the durable log start */
		err = prepare(l, rk_min(rk_min(offset, l->hot->seg[0].base), st_log_start_kept(l)));
	if (err == RK_OK && l->sets_aside && (err = rename_aside(l, 0)) != RK_OK && !st_log_broken(l))
		st_log_cut_ends(l);
	if (err != RK_OK)
		return err;
	err = lower(l, rk_min(offset, l->hot->seg[0].base));
	if (err == RK_OK)
		err = st_log_drop_snapshots(l);
	while (err == RK_OK && l->hot->count > 0)
		err = drop_last(l);
	l->start = offset;
	cut_epochs(l, 0);
	return begin_anew(l, offset, err == RK_OK ? save_new_start(l) : err);
}

enum rk_err
st_log_set_start(struct st_log *l, int64_t offset)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	if (offset > l->end)
		return RK_OFFSET_OUT_OF_RANGE;
	if (offset <= l->start)
		return RK_OK;
	l->start = offset;
	if (l->hot != NULL) /* otherwise its load does that */
		st_epochs_cut_start(&l->hot->epochs, offset);
	rk_assert(l->start <= l->end);
	return RK_OK;
}

/* --- retention */
static int64_t
upper(const struct st_log *l, uint32_t i)
{
	rk_assert(i < l->hot->count);
	return i + 1 < l->hot->count ? l->hot->seg[i + 1].base : l->end;
}

/* Whether a segment has outlived the rules, and which one; over: bytes that the log holds past retention.bytes. */
static bool
expired(struct st_log *l, const struct st_rules *r, struct st_segment *s, int64_t over, int64_t now_ms,
    enum st_retention_rule *rule)
{
	if (!r->delete_old || r->uploads)
		return false;
	if (r->tiered && l->start < s->base) /* the remote range would go too, which only its leader may decide */
		return false;
	*rule = ST_RETENTION_BYTES;
	if (r->retention_bytes >= 0 && over >= s->bytes && s->bytes > 0)
		return true;
	*rule = ST_RETENTION_MS;
	if (r->retention_ms < 0 || now_ms - st_segment_written_ms(l, s) <= r->retention_ms)
		return false;
	return st_segment_confirm_times(l, s) == RK_OK && now_ms - st_segment_written_ms(l, s) > r->retention_ms;
}

/* The same for the oldest segment, which may also lie below the log start. */
static bool
outlived(struct st_log *l, const struct st_rules *r, int64_t over, int64_t now_ms, enum st_retention_rule *rule)
{
	bool below = upper(l, 0) <= l->start && (l->hot->count > 1 || l->hot->seg[0].bytes > 0);

	if (expired(l, r, &l->hot->seg[0], over, now_ms, rule))
		return true;
	*rule = ST_BELOW_LOG_START;
	return below;
}

static void
look_in_manifest(struct st_log *l)
{
	const st_listed *oldest = l->entry->listed.at;
	int64_t bytes = st_account_bytes(l);

	if (bytes < 0 || !oldest->timed || oldest->max_ms < 0)
		return;
	l->looked = true;
	l->oldest_ms = oldest->max_ms;
	l->oldest_end = l->entry->listed.count > 1 ? oldest[1].base : l->end;
	l->bytes = bytes;
	l->oldest_bytes = oldest->bytes;
}

/* A cold log does not grow, so what was seen when it was last looked at still tells whether to look
 * again. */
static bool
worth_a_look(const struct st_log *l, const struct st_rules *r, int64_t now_ms)
{
	if (l->hot != NULL || !l->looked)
		return l->hot != NULL || r->delete_old;
	if (l->start >= l->oldest_end)
		return true;
	return r->delete_old
	       && ((r->retention_bytes >= 0 && l->bytes - rk_max(l->oldest_bytes, 1) >= r->retention_bytes)
		   || (r->retention_ms >= 0 && l->oldest_ms >= 0
		       && now_ms - l->oldest_ms > r->retention_ms));
}

static void
look(struct st_log *l)
{
	rk_assert(l->hot != NULL && l->hot->count > 0);
	l->looked = st_segment_times(l, &l->hot->seg[0]) == RK_OK;
	l->oldest_ms = l->hot->seg[0].bytes > 0 || l->hot->count > 1 ? st_segment_written_ms(l, &l->hot->seg[0]) : -1;
	l->oldest_end = l->hot->seg[0].bytes > 0 || l->hot->count > 1 ? upper(l, 0) : INT64_MAX;
	l->bytes = st_log_bytes(l);
	l->oldest_bytes = l->hot->seg[0].bytes;
}

int64_t
st_log_oldest_ms(const struct st_log *l, int64_t *end_offset)
{
	*end_offset = rk_min(l->oldest_end, l->end);
	return l->looked && l->oldest_ms != INT64_MAX ? l->oldest_ms : -1;
}

/* The only segment goes: another must be there first, also after a loss of power, or the log would begin anew at 0.
 * False: not yet. */
static bool
succeeded(struct st_log *l)
{
	struct st_hot *h = l->hot;

	rk_assert(h->count > 0);
	if (h->count == 1) {
		st_log_unsettle(l);
		if (l->stable < l->end || st_tail_end(l, false) != RK_OK)
			return false;
		if (st_with_reserve(l->dir, st_log_roll(l, l->end)) != RK_OK)
			return false;
	}
	if (h->count > 2 || st_log_active(l)->bytes > 0 || (!h->folder_dirty && l->sync == NULL))
		return true;
	l->more = true;
	st_log_sync_files(l);
	return false;
}

bool
st_log_cleans(const struct st_log *l)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return l->more && l->sync == NULL && !st_log_start_waits(l);
}

int64_t
st_log_clean(struct st_log *l, int64_t limit, int64_t now_ms)
{
	struct st_deleted deleted[ST_RETENTION_RULES] = { { 0 } };

	return st_log_apply_retention(l, l->rules, limit, now_ms, deleted);
}

/* The end of the oldest segment, and of the closed segments after it that have expired. */
static int64_t
expired_end(struct st_log *l, const struct st_rules *r, int64_t limit, int64_t over, int64_t now_ms)
{
	struct st_segment *seg = l->hot->seg;
	enum st_retention_rule rule;
	uint32_t kept = 1;

	over -= seg[0].bytes;
	while (kept + 1 < l->hot->count && upper(l, kept) <= limit && expired(l, r, &seg[kept], over, now_ms, &rule))
		over -= seg[kept++].bytes;
	return seg[kept].base;
}

/* A segment is deleted only below the durable log start, where the manifest expects nothing. So the start first passes
 * all expired segments, and one edit in the background saves it for many logs. False: that has failed, the disk cannot
 * wait for it, or nobody would continue afterwards. */
static bool
awaits_start(struct st_log *l, int64_t offset)
{
	if (l->on_stable == NULL || l->dir->tight || (l->keeps_start >= upper(l, 0) && !st_log_start_waits(l)))
		return false;
	if (st_log_set_start(l, offset) != RK_OK)
		return false;
	st_log_keep_start(l);
	l->more = true;
	return true;
}

/* The same at once. A full disk does not prevent the deletion if no remote records would return before the hole. */
static enum rk_err
checkpoint_start(struct st_log *l, int64_t offset, bool has_remote)
{
	enum rk_err err = st_log_set_start(l, offset);

	if (err == RK_OK && (err = st_log_save(l)) != RK_OK)
		st_log_keep_start(l);
	return err == RK_NO_SPACE && !has_remote ? RK_OK : err;
}

int64_t
st_log_apply_retention(struct st_log *l, const struct st_rules *r, int64_t limit, int64_t now_ms,
    struct st_deleted deleted[ST_RETENTION_RULES])
{
	enum st_retention_rule rule;
	char path[PATH_MAX];
	int64_t freed = 0, checkpointed = 0; /* the latter also if the disk was too full */
	bool cold = l->hot == NULL;

	l->more = false;
	if (l->compact != NULL) /* it owns the row; there is a next time */
		return 0;
	if (cold && !l->looked && r->delete_old)
		look_in_manifest(l);
	if (st_log_broken(l) || !worth_a_look(l, r, now_ms) || st_log_warm(l) != RK_OK)
		return 0;
	int64_t over = r->retention_bytes < 0 ? -1 : st_log_bytes(l) - r->retention_bytes;
	bool has_remote = l->rules->tiered && st_log_start_kept(l) < l->hot->seg[0].base;
	while (upper(l, 0) <= limit && st_log_active(l)->bytes + (int64_t)l->hot->count > 1
	       && outlived(l, r, over, now_ms, &rule)) {
		int64_t bytes = l->hot->seg[0].bytes, base = l->hot->seg[0].base, next = upper(l, 0);
		enum rk_err err = RK_OK;
		if (!succeeded(l))
			break;
		if (rk_max(st_log_start_kept(l), checkpointed) < next) {
			int64_t end = expired_end(l, r, limit, over, now_ms);
			if (awaits_start(l, end))
				break;
			err = checkpoint_start(l, end, has_remote);
			checkpointed = l->start;
		}
		if (err == RK_OK)
			err = st_log_drop_segment(l, 0);
		if (err != RK_OK) {
			rk_say(RK_WARN,
			    "%s: failed to delete an old segment (%s). Retrying later.",
			    st_log_path(l, path), rk_err_text(err));
			break;
		}
		over -= bytes;
		freed += bytes;
		if (deleted[rule].segments++ == 0)
			deleted[rule].first_offset = base;
		deleted[rule].end_offset = next;
		deleted[rule].bytes += bytes;
	}
	st_log_check(l);
	look(l);
	if (cold)
		st_log_cool(l);
	return freed;
}
