/* read_check.c - checks batches before they are served: see read_check.h. */
#include "storage/integrity/read_check.h"
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "protocol/batch.h"

/* Takes over the reference to the file. */
static void
prefetch(struct st_log *l, int64_t offset, struct rk_lack lack)
{
	rk_list_each(&l->brings, m)
		if (rk_of(m, struct st_bring, in)->offset == offset) {
			rk_file_drop(lack.file);
			return;
		}
	struct st_bring *b = rk_new(struct st_bring);
	*b = (struct st_bring){ .log = l, .offset = offset, .lack = lack, .again = st_bring_tell, .drop = st_bring_free };
	rk_list_init(&b->in);
	st_bring_wait(b);
}

/* Checks the batches that begin within bytes of that place. *intact is the length of those before the first error. */
static enum rk_err
check(struct st_log *l, int64_t offset, struct st_place from, uint32_t bytes, uint32_t *intact)
{
	struct st_segment *s = &l->hot->seg[from.seg];
	struct rk_lack lack = { 0 };
	struct st_scan scan;
	uint8_t head[KP_BATCH_HEAD] = { 0 };

	st_log_env(l)->haste = &lack;
	enum rk_err err = rk_file_read(s->log, from.pos, head, sizeof head);
	st_scan_begin(&scan, s, from.pos, rk_min(offset, kp_batch_base(head)), true);
	scan.order = st_segment_order(l, s, scan.next);
	scan.width = (uint32_t)rk_min(scan.width, bytes + KP_BATCH_HEAD);
	while (err == RK_OK && scan.pos - from.pos < bytes && (err = st_scan_next(&scan)) == RK_OK) {
		if (scan.next <= offset) { /* the place was remembered, and the batch's offset has changed since */
			scan.fault = ST_BAD_OFFSET;
			err = RK_CORRUPT_MESSAGE;
			break;
		}
		*intact = scan.pos - from.pos;
	}
	st_log_env(l)->haste = NULL;
	st_scan_end(&scan);
	if (err == RK_NOT_AT_HAND)
		prefetch(l, offset, lack);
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
	if ((err = st_log_place(l, offset, &from)) == RK_OK)
		err = check(l, offset, from, (uint32_t)out->bytes, &intact);
	if (err == RK_OK)
		return RK_OK;
	rk_out_drop(out);
	if (intact == 0)
		return err == RK_NOT_AT_HAND ? err : RK_KAFKA_STORAGE_ERROR;
	rk_out_file(out, l->hot->seg[from.seg].log, from.pos, intact);
	return RK_OK;
}
