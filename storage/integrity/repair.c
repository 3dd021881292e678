/* repair.c - replaces a damaged range of a segment with another replica's batches: see repair.h.
 *
 * Replicas normally have the same bytes, and the range is overwritten in place. If the other replica has compacted the
 * range further, the segment is rewritten around the shorter patch. Records that the cleaner has removed here are never
 * taken back, because their tombstones or abort markers may be gone. */
#include "storage/integrity/repair.h"
#include "base/mem.h"
#include "storage/integrity/aside.h"
#include "storage/log/log_in.h"

enum { BATCH_READ_MAX = 128 << 20 };

static bool
is_compacted(const struct st_log *l)
{
	return l->rules->compact || l->entry->cleaned >= 0;
}

/* A leader epoch and an offset identify a record, so equal epochs prove that both replicas mean the same records. */
static bool
same_epochs(const struct st_log *l, const struct st_patch *patch)
{
	for (uint32_t at = 0; at < patch->len; at += (uint32_t)kp_batch_bytes(patch->batches + at)) {
		int32_t listed = st_epochs_at(&l->hot->epochs, kp_batch_last(patch->batches + at));
		if (listed >= 0 && listed != kp_batch_epoch(patch->batches + at))
			return false;
	}
	return true;
}

/* The offset after the patch if it has no holes; otherwise -1. */
static int64_t
dense_end(const struct st_damage *d, const struct st_patch *patch)
{
	int64_t next = d->first_offset;

	for (uint32_t at = 0; at < patch->len; at += (uint32_t)kp_batch_bytes(patch->batches + at)) {
		if (kp_batch_base(patch->batches + at) != next)
			return -1;
		next = kp_batch_last(patch->batches + at) + 1;
	}
	return next;
}

/* Narrows the patch of a less compacted replica to the one batch that the damaged header describes, if there is one. */
static void
select_batch(struct st_segment *s, const struct st_damage *d, struct st_patch *patch)
{
	uint8_t head[KP_BATCH_HEAD];

	if (d->len < sizeof head || rk_file_read(s->log, d->pos, head, sizeof head) != RK_OK)
		return;
	for (uint32_t at = 0; at < patch->len; at += (uint32_t)kp_batch_bytes(patch->batches + at)) {
		const uint8_t *b = patch->batches + at;
		if (kp_batch_bytes(b) == d->len && kp_batch_crc(b) == kp_batch_crc(head)) {
			patch->batches = b;
			patch->len = d->len;
			return;
		}
	}
}

/* A shorter patch may lack a tombstone or marker that has expired on the other replica. That is harmless if the cleaner
 * has passed the range here too, and impossible while the segment is younger than delete.retention.ms. */
static bool
may_shrink(struct st_log *l, struct st_segment *s, const struct st_damage *d, const struct st_patch *patch)
{
	if (s == st_log_active(l) || l->compact != NULL)
		return false;
	if (!is_compacted(l))
		return d->first_offset < l->start;
	return d->end_offset <= l->entry->cleaned || (st_segment_first(l, s) == RK_OK && s->first_ms > patch->expired_ms);
}

static enum rk_err
overwrite(struct st_log *l, struct st_segment *s, uint32_t pos, const struct st_patch *patch)
{
	enum rk_err err = rk_file_write(s->log, pos, patch->batches, patch->len);

	if (err != RK_OK)
		return err;
	s->ms_confirmed = false;
	err = rk_file_sync_wait(s->log);
	if (err != RK_OK)
		st_log_break(l, "fsync of a repaired segment failed", err);
	return err;
}

static enum rk_err
write_replacement(struct st_segment *s, const struct st_damage *d, const struct st_patch *patch, struct rk_file *to)
{
	uint32_t rest = d->pos + d->len;
	enum rk_err err = rk_file_truncate(to, 0);

	if (err == RK_OK)
		err = st_copy_bytes(s->log, 0, to, 0, d->pos);
	if (err == RK_OK && patch->len > 0)
		err = rk_file_write(to, d->pos, patch->batches, patch->len);
	if (err == RK_OK)
		err = st_copy_bytes(s->log, rest, to, d->pos + patch->len, s->bytes - rest);
	return err == RK_OK ? rk_file_sync_wait(to) : err;
}

/* The indexes go first, durably, because their positions would be wrong. The next reader rebuilds them. */
static enum rk_err
remove_indexes(struct st_log *l, struct st_segment *s)
{
	static const char *const suffix[] = { ST_FILE_OFFSET_INDEX, ST_FILE_TIME_INDEX };
	char path[PATH_MAX];

	st_index_close(&s->offsets);
	st_index_close(&s->times);
	s->rebuilt = s->ms_known = s->ms_confirmed = false;
	for (size_t i = 0; i < rk_countof(suffix); i++) {
		enum rk_err err = st_segment_path(l, s->base, suffix[i], path) ? rk_path_remove(st_log_env(l), path)
									       : RK_KAFKA_STORAGE_ERROR;
		if (err != RK_OK && err != RK_NOT_FOUND)
			return err;
	}
	/* Sync kept: our readers rebuild a stale index that a reordered rename leaves, but Kafka would trust it. */
	return rk_dir_sync(st_log_env(l), st_log_path(l, path));
}

/* Writes the segment anew and renames it into place. Recovery removes a .cleaned file that a crash leaves. */
static enum rk_err
rewrite(struct st_log *l, struct st_segment *s, const struct st_damage *d, const struct st_patch *patch)
{
	char draft[PATH_MAX], path[PATH_MAX];
	struct rk_file *file;

	if (!st_segment_path(l, s->base, ST_FILE_SEGMENT ST_FILE_CLEANED, draft)
	    || !st_segment_path(l, s->base, ST_FILE_SEGMENT, path))
		return RK_KAFKA_STORAGE_ERROR;
	/* New holes must lie below the recovery point on disk, and the journal must not refer to the old positions. */
	enum rk_err err = st_log_sync_wait(l);
	if (err == RK_OK && (err = st_log_note_points(l)) == RK_OK) {
		st_gaps_allow(l, s[1].base);
		st_account_drop(l, s->base);
		err = st_manifest_commit(l->dir);
	}
	if (err == RK_OK)
		err = rk_file_open(st_log_env(l), draft, RK_OPEN_CREATE, &file);
	if (err != RK_OK)
		return err;
	err = write_replacement(s, d, patch, file);
	rk_file_drop(file);
	if (err == RK_OK)
		err = remove_indexes(l, s);
	if (err == RK_OK)
		err = rk_path_rename(st_log_env(l), draft, path);
	if (err != RK_OK) {
		(void)!rk_path_remove(st_log_env(l), draft);
		return err;
	}
	st_segment_close(s);
	s->bytes -= d->len - patch->len;
	for (uint32_t i = 0; i < l->damage_count; i++)
		if (l->damage[i].segment == s->base && l->damage[i].pos > d->pos)
			l->damage[i].pos -= d->len - patch->len;
	err = rk_dir_sync(st_log_env(l), st_log_path(l, path));
	if (err != RK_OK)
		st_log_break(l, "fsync of a repaired segment failed", err);
	st_account_segment(l, s);
	return err;
}

static struct st_damage *
find_range(struct st_log *l, const struct st_damage *wanted)
{
	for (uint32_t i = 0; i < l->damage_count; i++) {
		struct st_damage *d = &l->damage[i];
		if (d->segment == wanted->segment && d->pos == wanted->pos && d->len == wanted->len
		    && d->first_offset == wanted->first_offset && d->end_offset == wanted->end_offset)
			return d;
	}
	return NULL;
}

static bool
fits(struct st_log *l, struct st_segment *s, const struct st_damage *d, const struct st_patch *patch)
{
	if (patch->len > d->len || !same_epochs(l, patch))
		return false;
	if (!patch->complete)
		return patch->len > 0 && patch->len < d->len && !is_compacted(l) && dense_end(d, patch) >= 0;
	return patch->len == d->len || may_shrink(l, s, d, patch);
}

/* Finds the range again, and opens its segment. */
static enum rk_err
open_range(struct st_log *l, const struct st_damage *wanted, struct st_damage **d, struct st_segment **s)
{
	if (find_range(l, wanted) == NULL || st_log_broken(l))
		return RK_NOT_FOUND;
	enum rk_err err = st_log_warm(l);
	if (err != RK_OK)
		return err;
	*d = find_range(l, wanted);
	*s = &l->hot->seg[st_log_floor(l, wanted->segment)];
	if (*d == NULL || (*s)->base != wanted->segment || (*d)->pos + (*d)->len > (*s)->bytes)
		return RK_NOT_FOUND;
	return st_segment_open(l, *s, false);
}

enum rk_err
st_log_repair(struct st_log *l, const struct st_damage *wanted, struct st_patch patch)
{
	struct st_damage *d;
	struct st_segment *s;
	char path[PATH_MAX];
	enum rk_err err = open_range(l, wanted, &d, &s);

	if (err != RK_OK)
		return err;
	if (patch.complete && patch.len > d->len)
		select_batch(s, d, &patch);
	if (!fits(l, s, d, &patch))
		return RK_INVALID_RECORD;
	if (!d->set_aside && d->fault != ST_UNREADABLE && (err = st_aside_copy(l, s, d->pos, d->pos + d->len, path)) != RK_OK)
		return err;
	d->set_aside = true;
	st_damage_cancel_scrub(l, s->base, s->base);
	st_log_forget_recent(l);
	if (patch.complete && patch.len < d->len) {
		struct st_damage old = *d;
		st_damage_clear(l, old.segment, old.pos, old.pos + old.len);
		if ((err = rewrite(l, s, &old, &patch)) != RK_OK && !st_log_broken(l))
			(void)st_damage_add(l, &old);
		return err;
	}
	if ((err = overwrite(l, s, d->pos, &patch)) != RK_OK)
		return err;
	s->rebuilt = false; /* an index that was rebuilt from the damaged file may be rebuilt again */
	if (patch.complete) {
		st_damage_clear(l, d->segment, d->pos, d->pos + d->len);
		return RK_OK;
	}
	d->first_offset = dense_end(d, &patch);
	d->pos += patch.len;
	d->len -= patch.len;
	return RK_OK;
}

enum rk_err
st_log_repair_epoch(struct st_log *l, const struct st_damage *wanted)
{
	struct st_damage *d;
	struct st_segment *s;
	enum rk_err err = wanted->fault != ST_BAD_EPOCH || wanted->len > BATCH_READ_MAX ? RK_NOT_FOUND
	    : open_range(l, wanted, &d, &s);

	if (err != RK_OK)
		return err;
	uint8_t *batch = rk_mem_get(d->len);
	int32_t epoch = st_epochs_at(&l->hot->epochs, d->end_offset - 1);
	err = rk_file_read(s->log, d->pos, batch, d->len);
	if (err == RK_OK && (epoch < 0 || kp_batch_check(batch, d->len) != RK_OK || kp_batch_bytes(batch) != d->len
	    || kp_batch_base(batch) < d->first_offset || kp_batch_last(batch) != d->end_offset - 1))
		err = RK_NOT_FOUND;
	if (err == RK_OK) {
		kp_batch_set_epoch(batch, epoch);
		err = st_log_repair(l, wanted, (struct st_patch){ .batches = batch, .len = d->len, .complete = true });
	}
	rk_mem_put(batch);
	return err;
}
