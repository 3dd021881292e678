/* read_check.c - checks batches before they are served: see read_check.h. */
#include "storage/integrity/read_check.h"
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "protocol/batch.h"

enum { PREFETCH_BYTES = 1 << 20 };

static bool
is_prefetching(struct st_log *l, int64_t offset)
{
	rk_list_each(&l->brings, m)
		if (rk_of(m, struct st_bring, in)->offset == offset)
			return true;
	return false;
}

/* Takes over the reference to the file. */
static void
prefetch(struct st_log *l, int64_t offset, struct rk_lack lack, void (*done)(struct st_bring *))
{
	if (is_prefetching(l, offset)) {
		rk_file_drop(lack.file);
		return;
	}
	struct st_bring *b = rk_new(struct st_bring);
	*b = (struct st_bring){ .log = l, .offset = offset, .lack = lack, .again = done, .drop = st_bring_free };
	rk_list_init(&b->in);
	st_bring_wait(b);
}

/* Also if the prefetch has failed, so that the reader gets the error. */
static void
mark_ready(struct st_bring *b)
{
	if (b->log != NULL && b->log->hot != NULL)
		b->log->hot->ready_after = b->offset + 1;
	st_bring_tell(b);
}

bool
st_log_ready_to_check(struct st_log *l, int64_t offset)
{
	struct rk_lack lack = { 0 };
	struct st_place p;
	uint8_t byte;

	if (!st_log_at_hand(l, offset))
		return false;
	if (l->hot == NULL || st_log_broken(l) || offset < l->start || l->hot->ready_after == offset + 1
	    || !(st_log_recent(l, offset, &p) || st_log_brought_place(l, offset, &p)) || l->hot->seg[p.seg].log == NULL)
		return true;
	if (is_prefetching(l, offset))
		return false;
	const struct st_segment *s = &l->hot->seg[p.seg];
	st_log_env(l)->haste = &lack;
	if (rk_file_read(s->log, p.pos, &byte, 1) == RK_OK)
		(void)!rk_file_read(s->log, p.pos + p.len - 1, &byte, 1);
	st_log_env(l)->haste = NULL;
	if (lack.file == NULL) {
		l->hot->ready_after = offset + 1;
		return true;
	}
	lack.pos = p.pos;
	lack.len = (uint32_t)rk_min((int64_t)p.len + PREFETCH_BYTES, s->bytes - p.pos);
	prefetch(l, offset, lack, mark_ready);
	return false;
}

/* The position may be a remembered one, and the base offset may have changed since. Unless the successor confirms it,
 * a lookup compares it with the predecessor. */
static enum rk_err
confirm_offset(struct st_log *l, struct st_segment *s, int64_t offset, const struct st_scan *scan)
{
	uint8_t next[8];
	uint32_t pos, len;

	rk_put64(next, (uint64_t)scan->order.end);
	if (scan->pos < s->bytes && rk_file_read(s->log, scan->pos, next, sizeof next) != RK_OK)
		rk_put64(next, 0);
	if (scan->next > offset && scan->next == (int64_t)rk_get64(next))
		return RK_OK;
	enum rk_err err = st_segment_find(l, s, rk_max(offset, s->base), &pos, &len);
	return err == RK_NOT_FOUND || (err == RK_OK && pos != scan->at) ? RK_CORRUPT_MESSAGE : err;
}

/* Checks the batches that begin within bytes of that place. *intact is the length of those before the first error.
 * Only the first batch may wait for the disk. */
static enum rk_err
check(struct st_log *l, int64_t offset, struct st_place from, uint32_t bytes, uint32_t *intact)
{
	struct st_segment *s = &l->hot->seg[from.seg];
	struct rk_lack lack = { 0 };
	struct st_scan scan;
	uint8_t head[KP_BATCH_HEAD] = { 0 };
	enum rk_err err = rk_file_read(s->log, from.pos, head, sizeof head);

	st_scan_begin(&scan, s, from.pos, rk_min(offset, kp_batch_base(head)), true);
	scan.order = st_segment_order(l, s, scan.next);
	if (err == RK_OK)
		err = st_segment_look_back(l, s, &scan.order, from.pos, head);
	uint32_t width = (uint32_t)rk_min(scan.width, bytes + KP_BATCH_HEAD);
	scan.width = (uint32_t)rk_min(width, from.len + KP_BATCH_HEAD);
	if (err == RK_OK && (err = st_scan_next(&scan)) == RK_OK && (err = confirm_offset(l, s, offset, &scan)) != RK_OK) {
		scan.fault = ST_BAD_OFFSET;
		scan.next = offset;
	}
	scan.width = width;
	st_log_env(l)->haste = &lack;
	while (err == RK_OK && (*intact = scan.pos - from.pos) < bytes)
		err = st_scan_next(&scan);
	st_log_env(l)->haste = NULL;
	st_scan_end(&scan);
	if (err == RK_NOT_AT_HAND)
		prefetch(l, scan.next, lack, st_bring_tell);
	else if (err == RK_CORRUPT_MESSAGE || err == RK_TRUNCATED)
		st_damage_suspect(l, s->base, scan.at, rk_max(scan.next, offset), scan.fault);
	return err;
}

enum rk_err
st_log_read_checked(struct st_log *l, int64_t offset, int64_t limit, uint32_t max_bytes, bool at_least_one,
    struct rk_out *out)
{
	struct st_place from;
	uint32_t intact = 0;

	rk_assert(out->bytes == 0);
	enum rk_err err = st_log_read(l, offset, limit, max_bytes, at_least_one, out);
	if (err != RK_OK || out->bytes == 0 || st_log_is_remote(l, offset))
		return err;
	if (!st_log_ready_to_check(l, offset))
		err = RK_NOT_AT_HAND;
	else if ((err = st_log_place(l, offset, &from)) == RK_OK)
		err = check(l, offset, from, (uint32_t)out->bytes, &intact);
	if (l->hot->ready_after == offset + 1)
		l->hot->ready_after = 0;
	if (err == RK_OK)
		return RK_OK;
	rk_out_drop(out);
	if (intact == 0)
		return err == RK_NOT_AT_HAND ? err : RK_KAFKA_STORAGE_ERROR;
	rk_out_file(out, l->hot->seg[from.seg].log, from.pos, intact);
	return RK_OK;
}
