/* local.c - the local part of a tiered log: exporting and deleting segments, and starting above a remote range. */
#include "base/direct/tail.h"
#include "storage/log/log_in.h"
#include "storage/integrity/rebuild.h"

enum { STATE_MAX = 512 << 20 };

int64_t
st_log_local_start(const struct st_log *l)
{
	int64_t base = l->hot != NULL && l->hot->count > 0 ? l->hot->seg[0].base : l->first_base;

	return l->rules->tiered ? rk_max(l->start, rk_min(base, l->end)) : l->start;
}

bool
st_log_is_closed(const struct st_log *l)
{
	return l->hot == NULL;
}

const struct st_epochs *
st_log_epochs(struct st_log *l)
{
	return st_log_warm(l) == RK_OK ? &l->hot->epochs : NULL;
}

struct st_local_segment
st_log_segment_at(const struct st_log *l, int64_t offset)
{
	const struct st_segment *s = &l->hot->seg[st_log_floor(l, offset)];
	bool active = s == st_log_active(l);

	return (struct st_local_segment){ s->base, active ? l->end : s[1].base, s->bytes, active };
}

int64_t
st_log_segment_ms(struct st_log *l, int64_t offset)
{
	struct st_segment *s = &l->hot->seg[st_log_floor(l, offset)];

	return st_segment_confirm_times(l, s) == RK_OK ? st_segment_written_ms(l, s) : INT64_MAX;
}

bool
st_log_lost_end(struct st_log *l, int64_t offset)
{
	struct st_segment *s = &l->hot->seg[st_log_floor(l, offset)];
	uint32_t pos, len;
	enum rk_err err;

	rk_assert(s != st_log_active(l));
	return l->entry->gaps_end >= 0 && !st_gaps_allowed(l, s[1].base) && s[1].base - s->base <= INT32_MAX
	    && (err = st_segment_find(l, s, s[1].base - 1, &pos, &len)) != RK_OK && err != RK_CORRUPT_MESSAGE;
}

int64_t
st_log_bytes_from(const struct st_log *l, int64_t offset, uint32_t *count)
{
	uint32_t i = l->hot->count;
	int64_t bytes = 0;

	while (i > 0 && l->hot->seg[i - 1].base >= offset)
		bytes += l->hot->seg[--i].bytes;
	if (count != NULL)
		*count = l->hot->count - i;
	return bytes;
}

/* Recovery cannot derive leader epochs or producer state from a deleted segment, so both must be durable first. */
bool
st_log_delete_first(struct st_log *l)
{
	const struct st_hot *h = l->hot;
	struct rk_str snapshot;
	struct rk_arena a;

	rk_assert(l->rules->tiered && h->count > 1);
	if (l->compact != NULL || st_log_broken(l))
		return false;
	int64_t end = h->seg[1].base;
	if (st_log_recovery_point(l) < end || (l->synced == end && (h->seg[0].dirty || h->folder_dirty || l->sync != NULL))) {
		st_log_sync_files(l);
		return false;
	}
	rk_arena_init(&a, STATE_MAX);
	enum rk_err err = st_log_snapshot_at(l, end, &a, &snapshot);
	rk_arena_free(&a);
	l->looked = false;
	return err == RK_OK && st_log_drop_segment(l, 0) == RK_OK;
}

void
st_log_roll_active(struct st_log *l)
{
	if (st_log_broken(l) || st_log_active(l)->bytes == 0 || st_log_check_end(l) != RK_OK
	    || st_tail_end(l, false) != RK_OK)
		return;
	st_log_unsettle(l);
	if (st_log_roll(l, l->end) == RK_OK)
		st_log_sync_files(l);
}

static enum rk_err
export_aborted(struct st_log *l, struct st_segment *s, struct rk_arena *a, struct rk_str *to)
{
	struct st_aborted *all;
	uint32_t count;
	enum rk_err err = st_segment_aborted(l, s, a, &all, &count);
	char *bytes = rk_arena_get(a, count, ST_ABORTED_BYTES);

	*to = (struct rk_str){ bytes, (int32_t)count * ST_ABORTED_BYTES };
	for (uint32_t i = 0; bytes != NULL && i < count; i++, bytes += ST_ABORTED_BYTES) {
		rk_put64(bytes + 2, (uint64_t)all[i].producer_id);
		rk_put64(bytes + 10, (uint64_t)all[i].first);
		rk_put64(bytes + 18, (uint64_t)all[i].last);
		rk_put64(bytes + 26, (uint64_t)all[i].stable);
	}
	return a->over ? RK_NO_MEMORY : err;
}

enum rk_err
st_log_export(struct st_log *l, int64_t offset, struct rk_arena *a, struct st_export *to)
{
	struct st_segment *s = &l->hot->seg[st_log_floor(l, offset)];
	struct st_epochs epochs = l->hot->epochs;
	char path[PATH_MAX];

	rk_assert(s != st_log_active(l));
	st_epochs_cut_end(&epochs, s[1].base);
	*to = (struct st_export){ .epochs = st_epochs_write(&epochs, a),
	    .index_interval_bytes = l->rules->index_interval_bytes };
	if (l->compact != NULL || !st_segment_path(l, s->base, ST_FILE_SEGMENT, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_log_snapshot_at(l, s[1].base, a, &to->producers);
	if (err == RK_OK)
		err = export_aborted(l, s, a, &to->aborted);
	if (err == RK_OK && s->log != NULL)
		err = rk_tail_end(s->log, false);
	return err == RK_OK ? rk_file_open(st_log_env(l), path, RK_OPEN_READ, &to->file) : err;
}

enum rk_err
st_log_rebuild(struct st_log *l, int64_t start, int64_t end, const struct st_epochs *given, struct rk_str producers)
{
	struct st_producers *table = st_producers_new();
	struct st_epochs epochs = { 0 };
	enum rk_err err = st_producers_read(table, producers, RK_STR_NULL);

	rk_assert(l->rules->tiered && start >= 0 && start < end);
	st_producers_free(table);
	for (uint32_t i = 0; i < given->count && given->at[i].start < end; i++)
		st_epochs_begin(&epochs, given->at[i].epoch, given->at[i].start);
	st_epochs_cut_start(&epochs, start);
	if (err == RK_OK)
		err = st_log_replace(l, &(struct st_rebuild){ start, end, &epochs, producers });
	st_epochs_free(&epochs);
	return err;
}

enum rk_err
st_log_rebuild_aside(struct st_log *l, const struct st_rebuild *b, int64_t *bytes)
{
	*bytes = st_log_bytes(l);
	l->sets_aside = true;
	enum rk_err err = st_log_rebuild(l, b->start, b->end, b->epochs, b->producers);
	l->sets_aside = false;
	return err;
}

enum rk_err
st_log_restart_like(struct st_log *l, struct st_log *other)
{
	int64_t local = st_log_local_start(other);
	struct rk_str producers;
	struct rk_arena a;

	if (!st_log_is_remote(other, other->start))
		return st_log_restart(l, other->start);
	rk_arena_init(&a, STATE_MAX);
	enum rk_err err = st_log_warm(other);
	if (err == RK_OK)
		err = st_log_snapshot_at(other, local, &a, &producers);
	if (err == RK_OK)
		err = st_log_rebuild(l, other->start, local, &other->hot->epochs, producers);
	rk_arena_free(&a);
	return err;
}
