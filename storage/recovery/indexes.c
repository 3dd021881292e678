/* indexes.c - finds how much of a segment's indexes below the recovery point is still valid. */
#include "storage/recovery/steps.h"
#include "base/mem.h"
#include "protocol/batch.h"
#include "storage/file.tbl"

enum { BLOCK = 65536 };

/* The first entries that ascend, in offset (below relative) and, for .index, in position. torn:
 * what follows them is not just larger. */
static enum rk_err
ascending_part(
    struct st_index *x, const struct st_segment *s, int64_t relative, uint32_t *count, bool *torn)
{
	uint8_t *block = rk_mem_get(BLOCK);
	uint32_t each = x->width, n = 0, have = 0;
	int64_t key = -1, second = -1;
	enum rk_err err = RK_OK;

	*torn = false;
	for (; n < x->written; n++) {
		uint32_t in = n % (BLOCK / each);
		if (in == 0) {
			have = (uint32_t)rk_min(BLOCK / each, x->written - n);
			err = rk_file_read(x->file, (uint64_t)n * each, block, have * each);
			if (err != RK_OK)
				break;
		}
		const uint8_t *e = block + (size_t)in * each;
		int64_t k = st_index_key(x, e), v = (int32_t)rk_get32(e + each - 4);
		int64_t offset = each == ST_OFFSETS ? k : v;
		*torn = k <= key || v < 0
			|| (each == ST_OFFSETS ? v <= second || v + KP_BATCH_HEAD > s->bytes
					       : v < second);
		if (*torn || offset >= relative)
			break;
		key = k;
		second = v;
	}
	rk_mem_put(block);
	*count = n;
	rk_assert(n <= x->written);
	return err;
}

static enum rk_err
open_raw(struct st_log *l, struct st_segment *s)
{
	char path[PATH_MAX];

	if (!st_segment_path(l, s->base, ST_FILE_OFFSET_INDEX, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_index_open(&s->offsets, st_log_env(l), path, false);
	if (err != RK_OK || !st_segment_path(l, s->base, ST_FILE_TIME_INDEX, path))
		return err;
	return st_index_open(&s->times, st_log_env(l), path, false);
}

/* The batch that the last entry names must be there; the check begins behind it. */
static enum rk_err
behind_last(struct st_log *l, struct st_segment *s, uint32_t *pos, int64_t *next)
{
	uint8_t h[KP_BATCH_HEAD];
	int64_t last = s->base + (int32_t)rk_get32(s->offsets.last);

	rk_assert(st_index_count(&s->offsets) > 0 && s->log != NULL);
	*pos = rk_get32(s->offsets.last + 4);
	enum rk_err err = rk_file_read(s->log, *pos, h, sizeof h);
	if (err != RK_OK)
		return err;
	int64_t len = kp_batch_bytes(h);
	if (kp_batch_magic(h) != 2 || len < KP_BATCH_HEAD || len > s->bytes - *pos
	    || kp_batch_last(h) != last)
		return RK_CORRUPT_MESSAGE;
	*pos += (uint32_t)len;
	*next = last + 1;
	s->since_entry = (uint32_t)len;
	st_resume_note(l, s, h, *pos - (uint32_t)len);
	return RK_OK;
}

/* The two indexes are written at different times, so the time index may lack entries for batches that the offset index
 * has. Their timestamps are known only up to its last entry: the check begins no later. */
static enum rk_err
cut_to_times(struct st_segment *s)
{
	uint8_t entry[ST_OFFSETS];
	uint32_t i;

	if (st_index_count(&s->times) == 0)
		return RK_NOT_FOUND;
	enum rk_err err = st_index_floor(&s->offsets, (int32_t)rk_get32(s->times.last + 8), entry, &i);
	return err == RK_OK ? st_index_cut(&s->offsets, i + 1) : err;
}

/* Where to begin in a segment; its indexes are cut to what is below. */
enum rk_err
st_recovery_seek(
    struct st_log *l, struct st_segment *s, int64_t recovery_point, uint32_t *pos, int64_t *next)
{
	uint32_t n = 0, m = 0;
	bool torn = false, torn_times = false;

	if (recovery_point <= s->base)
		return RK_NOT_FOUND;
	enum rk_err err = open_raw(l, s);
	if (err == RK_OK)
		err = ascending_part(&s->offsets, s, recovery_point - s->base, &n, &torn);
	if (err == RK_OK)
		err = n == 0 ? RK_NOT_FOUND : st_index_cut(&s->offsets, n);
	if (err == RK_OK)
		err = ascending_part(
		    &s->times, s, (int64_t)(int32_t)rk_get32(s->offsets.last) + 1, &m, &torn_times);
	if (err == RK_OK && torn_times)
		err = RK_CORRUPT_MESSAGE;
	if (err == RK_OK)
		err = st_index_cut(&s->times, m);
	if (err == RK_OK && m > 0 && s->times.last[ST_TIMES - 1] == 0) /* its end may lie in a page that was lost */
		err = st_index_cut(&s->times, --m);
	if (err == RK_OK)
		err = cut_to_times(s);
	if (err == RK_OK)
		err = behind_last(l, s, pos, next);
	if (err == RK_OK) {
		s->max_ms = st_index_key(&s->times, s->times.last);
		s->max_last = s->base + (int32_t)rk_get32(s->times.last + 8);
	}
	return err;
}
