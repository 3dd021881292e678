/* aside_cut.c - truncations and restarts that keep the removed records. See aside.h. */
#include "storage/integrity/aside.h"
#include "storage/log/log_in.h"

/* Runs the truncation or restart so that it renames the segments from first on instead of deleting them. */
static enum rk_err
cut_keeping(struct st_log *l, uint32_t first, enum rk_err (*cut)(struct st_log *, int64_t), int64_t offset,
    int64_t *bytes)
{
	enum rk_err err = first < l->hot->count ? st_log_sync_wait(l) : RK_OK;

	rk_assert(!l->sets_aside);
	if (err != RK_OK)
		return err;
	for (uint32_t i = first; i < l->hot->count; i++)
		*bytes += l->hot->seg[i].bytes;
	l->sets_aside = true;
	err = cut(l, offset);
	l->sets_aside = false;
	return err;
}

enum rk_err
st_log_restart_aside(struct st_log *l, int64_t offset, int64_t *bytes)
{
	enum rk_err err = st_log_broken(l) ? RK_KAFKA_STORAGE_ERROR : st_log_warm(l);

	*bytes = 0;
	return err == RK_OK ? cut_keeping(l, 0, st_log_restart, offset, bytes) : err;
}

enum rk_err
st_log_truncate_aside(struct st_log *l, int64_t offset, int64_t *bytes)
{
	enum rk_err err = st_log_broken(l) ? RK_KAFKA_STORAGE_ERROR : st_log_warm(l);
	char copy[PATH_MAX] = "";
	int64_t end;
	uint32_t pos;

	rk_assert(offset >= 0 && offset < l->end);
	*bytes = 0;
	if (err != RK_OK)
		return err;
	if (offset < l->hot->seg[0].base || (offset == l->hot->seg[0].base && offset <= l->start))
		return st_log_restart_aside(l, rk_min(offset, l->start), bytes);
	uint32_t at = st_log_floor(l, offset);
	struct st_segment *s = &l->hot->seg[at];
	err = st_segment_below(l, s, offset, &pos, &end);
	if (err == RK_OK && pos < s->bytes)
		err = st_aside_copy(l, s, pos, s->bytes, copy);
	if (err != RK_OK)
		return err;
	*bytes = s->bytes - pos;
	err = cut_keeping(l, at + 1, st_log_truncate, offset, bytes);
	if (err != RK_OK && !st_log_broken(l) && copy[0] != '\0' && l->hot->seg[at].bytes > pos)
		(void)!rk_path_remove(st_log_env(l), copy); /* the log still has the records, and a retry copies them */
	return err;
}

bool
st_log_was_trimmed(struct st_log *l)
{
	return st_log_warm(l) == RK_OK && l->start > l->hot->seg[st_log_floor(l, l->start)].base;
}

bool
st_log_expired(struct st_log *l, int64_t retention_ms, int64_t wall_ms)
{
	if (retention_ms < 0 || st_log_warm(l) != RK_OK)
		return false;
	for (uint32_t i = l->hot->count; i-- > 0;) {
		struct st_segment *s = &l->hot->seg[i];
		if (s->bytes > 0 && st_segment_written_ms(l, s) >= wall_ms - retention_ms)
			return false;
	}
	return true;
}
