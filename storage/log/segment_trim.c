/* segment_trim.c - removes what preallocation or an unfinished append leaves behind a segment's last batch.
 *
 * The file tells whether it was preallocated: the topic's config may have changed after it was made. */
#include "storage/log/log_in.h"
#include "base/mem.h"

enum { BLOCK = 65536, PROBE = 8 };

enum rk_err
st_segment_trim(struct st_log *l, struct st_segment *s)
{
	uint64_t size = 0;
	enum rk_err err = st_segment_open(l, s, false);

	if (err == RK_OK)
		err = rk_file_size(s->log, &size);
	if (err != RK_OK || size <= s->bytes)
		return err;
	st_durable_written(s, ST_FILE_RECORDS);
	return rk_file_truncate(s->log, s->bytes);
}

bool
st_segment_only_zeros(struct st_segment *s, uint32_t pos)
{
	rk_assert(s->log != NULL && pos <= s->bytes);
	uint8_t *block = rk_mem_grow(NULL, (size_t)rk_min(BLOCK, s->bytes - pos) + 1);
	bool zero = true;

	for (; zero && pos < s->bytes; pos += BLOCK) {
		uint32_t n = (uint32_t)rk_min(BLOCK, s->bytes - pos);
		zero = rk_file_read(s->log, pos, block, n) == RK_OK && block[0] == 0 && memcmp(block, block + 1, n - 1) == 0;
	}
	rk_mem_put(block);
	return zero;
}

bool
st_segment_ends_in_zeros(struct st_segment *s)
{
	return s->bytes >= PROBE && st_segment_only_zeros(s, s->bytes - PROBE);
}

enum rk_err
st_segment_unpad(struct st_log *l, struct st_segment *s, int64_t end)
{
	struct st_scan scan;
	enum rk_err err = st_segment_indexed(l, s);

	if (err == RK_OK)
		err = st_segment_open(l, s, false);
	if (err != RK_OK)
		return err;
	st_scan_begin(&scan, s, st_index_count(&s->offsets) > 0 ? rk_get32(s->offsets.last + 4) : 0, s->base, false);
	while ((err = st_scan_next(&scan)) == RK_OK)
		;
	uint32_t pos = scan.at;
	bool padded = (err == RK_CORRUPT_MESSAGE || err == RK_TRUNCATED) && scan.next == end;
	st_scan_end(&scan);
	if (!padded || !st_segment_only_zeros(s, pos))
		return RK_OK;
	const st_listed *x = st_entry_listed(l->entry, s->base);
	if (x != NULL && x->bytes > pos) { /* the import has counted the zeros */
		st_account_list(l->dir, l->entry, s->base)->bytes = pos;
		st_manifest_retract(l->dir, l->entry);
	}
	if ((err = st_manifest_settle(l->dir)) != RK_OK)
		return err;
	/* Not synced: if the zeros come back, they are removed again. */
	s->bytes = pos;
	return rk_file_truncate(s->log, pos);
}

/* Cuts off what lies behind the last batch. On btrfs that needs a free block; without one it is put off. */
enum rk_err
st_log_cut_excess(struct st_log *l)
{
	struct st_segment *s = st_log_active(l);
	enum rk_err err = st_segment_open(l, s, false);

	if (err == RK_OK)
		err = rk_file_truncate(s->log, s->bytes);
	st_durable_tail_removed(l);
	l->hot->excess = err == RK_NO_SPACE;
	return l->hot->excess ? RK_OK : err;
}

void
st_log_retry_cut(struct st_log *l)
{
	if (!l->hot->excess || st_log_broken(l))
		return;
	enum rk_err err = st_log_cut_excess(l);
	if (err != RK_OK)
		st_log_break(l, "a partially written batch could not be rolled back", err);
}
