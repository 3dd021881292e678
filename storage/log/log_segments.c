/* log_segments.c - adds, rolls and drops segments. */
#include "storage/log/log_in.h"
#include "storage/text.h"
#include "base/mem.h"

/* Until that is written, the size of the file shows it, unless segment.bytes changes too. */
static void
mark_preallocated(struct st_log *l, bool preallocated)
{
	if (l->entry->preallocated == preallocated)
		return;
	l->entry->preallocated = preallocated;
	st_manifest_note(l->dir, l->entry);
}

/* A log that has lost all its segments to a restart does without, because it would otherwise fail its directory. */
static enum rk_err
preallocate(const struct st_log *l, struct rk_file *segment)
{
	enum rk_err err = rk_file_reserve(segment, (uint64_t)l->rules->segment_bytes);

	return err == RK_NO_SPACE && l->hot->count == 0 && l->hot->cutting ? rk_file_truncate(segment, 0) : err;
}

static enum rk_err
add_segment(struct st_log *l, int64_t base)
{
	struct st_hot *h = l->hot;
	struct st_segment s;
	uint64_t size = 0;
	char path[PATH_MAX];

	rk_assert(h->count == 0 || h->seg[h->count - 1].base < base);
	st_segment_init(&s, base);
	s.ms_known = s.ms_confirmed = s.offsets.known = s.times.known = true;
	s.made_ms = rk_now(st_log_env(l));
	enum rk_err err = st_segment_open(l, &s, true);
	if (err == RK_OK)
		err = rk_file_size(s.log, &size);
	if (err == RK_OK && size > 0)
		err = rk_file_truncate(s.log, 0);
	/* A crash while an earlier segment of this name was dropped may have left its indexes. */
	if (err == RK_OK)
		err = st_segment_cut_aborted(l, &s, base);
	if (err == RK_OK)
		err = st_segment_remove_indexes(l, &s);
	if (err == RK_OK)
		mark_preallocated(l, l->rules->preallocate);
	if (err == RK_OK && l->rules->preallocate)
		err = preallocate(l, s.log);
	if (err != RK_OK) {
		/* A name without a segment would be taken for one by the next start. */
		if (s.log != NULL && st_segment_path(l, base, ST_FILE_SEGMENT, path))
			(void)!st_dir_unlink(l->dir, path);
		st_durable_segment_added(l);
		st_segment_close(&s);
		return err;
	}
	st_durable_written(&s, ST_FILE_RECORDS);
	struct st_segment *to = rk_mem_room((void **)&h->seg, h->count, &h->cap, sizeof *to);
	*to = s;
	h->count++;
	st_log_count_roll(l);
	st_durable_segment_added(l);
	int64_t jitter = rk_min(l->rules->segment_jitter_ms, l->rules->segment_ms);
	h->jitter_ms = jitter > 0 ? (int64_t)(rk_chance(st_log_env(l)) % (uint64_t)jitter) : 0;
	rk_assert(h->count <= h->cap && h->jitter_ms >= 0);
	return RK_OK;
}

enum rk_err
st_log_grow(struct st_log *l, int64_t base)
{
	if (l->hot->count == 0)
		return add_segment(l, base);
	enum rk_err err = st_tail_end(l, true);
	if (err == RK_OK)
		err = st_segment_trim(l, st_log_active(l));
	if (err == RK_OK)
		err = st_gaps_before_roll(l, base);
	if (err == RK_OK)
		err = add_segment(l, base);
	return err;
}

/* Gives back what only a growing segment needs; an index that could not be completed is read anew.
 */
static void
stop_growing(struct st_index *x)
{
	if (x->waiting > 0) {
		st_index_close(x);
		return;
	}
	rk_mem_put(x->pending);
	x->pending = NULL;
	rk_assert(x->waiting == 0 && x->pending == NULL);
}

enum rk_err
st_log_roll(struct st_log *l, int64_t base)
{
	struct st_segment *s = st_log_active(l);
	char path[PATH_MAX];

	rk_assert(s->bytes > 0 && base >= l->end);
	st_log_retry_cut(l);
	if (l->hot->excess)
		return RK_NO_SPACE;
	/* Kafka and earlier releases take every hole in a compacted log for the cleaner's: no end may be lost there. */
	enum rk_err err = l->rules->compact ? st_log_sync_wait(l) : RK_OK;
	if (err != RK_OK)
		return err;
	err = st_segment_finish(l, s);
	if (err != RK_OK)
		rk_say(RK_WARN,
		    "%s: the indexes of segment %020" PRId64
		    " could not be completed (%s); reads of it will be slower",
		    st_log_path(l, path), s->base, rk_err_text(err));
	err = st_log_snapshot(l);
	if (err != RK_OK)
		return err;
	st_durable_written(s, ST_FILE_RECORDS | ST_FILE_INDEXES);
	err = st_log_grow(l, base);
	if (err != RK_OK)
		return err;
	s = &l->hot->seg[l->hot->count - 2];
	stop_growing(&s->offsets);
	stop_growing(&s->times);
	rk_assert(st_log_active(l)->base == base && st_log_active(l)->bytes == 0);
	return RK_OK;
}

enum rk_err
st_log_drop_segment(struct st_log *l, uint32_t at)
{
	struct st_segment *s = &l->hot->seg[at];
	char from[PATH_MAX], to[PATH_MAX], gone[32];

	rk_assert(at < l->hot->count);
	st_damage_forget(l, s->base, s->base);
	/* Local retention does not wait for the manifest. Until then, the .deleted file explains the oldest segment. */
	bool explained = at == 0 && l->rules->tiered && s->base >= l->entry->cleaned;
	if (st_account_drop(l, s->base) && !explained && st_manifest_settle(l->dir) == RK_KAFKA_STORAGE_ERROR)
		return RK_KAFKA_STORAGE_ERROR; /* a full disk does not prevent it: a crash then raises a false alarm */
	for (uint32_t i = 0; i < ST_SEGMENT_FILES; i++) {
		snprintf(gone, sizeof gone, "%s" ST_FILE_DELETED, st_segment_files[i]);
		if (!st_segment_path(l, s->base, st_segment_files[i], from)
		    || !st_segment_path(l, s->base, gone, to))
			return RK_KAFKA_STORAGE_ERROR;
		enum rk_err err = st_durable_rename(l, i == 0 ? s->log : NULL, from, to);
		if (err == RK_OK)
			st_dir_remove_records_later(l->dir, to, false, l->rules->file_delete_delay_ms, l->entry->topic,
			    i == 0 ? s->bytes : 0);
		else if (err == RK_NO_SPACE && st_manifest_settle(l->dir) != RK_KAFKA_STORAGE_ERROR) /* no room for the longer name */
			err = st_durable_remove(l, from);
		/* An index that outlives its segment is emptied when that name is used again. */
		if (err != RK_OK && err != RK_NOT_FOUND && (i == 0 || err != RK_NO_SPACE))
			return err;
	}
	st_log_remove_snapshot(l, s->base);
	st_segment_close(s);
	l->hot->count--;
	st_log_count_segments(l);
	memmove(s, s + 1, (l->hot->count - at) * sizeof *s);
	return RK_OK;
}

void
st_log_cut_begins(struct st_log *l)
{
	l->hot->cutting = true;
	if (!l->entry->truncating)
		st_manifest_retract(l->dir, l->entry);
	l->entry->truncating = true;
}

/* If a crash comes first, one more start takes the log for truncated. */
void
st_log_cut_ends(struct st_log *l)
{
	if (l->entry->truncating)
		st_manifest_note(l->dir, l->entry);
	l->entry->truncating = l->hot->cutting = false;
}
