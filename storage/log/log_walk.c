/* log_walk.c - batch after batch, by their headers: see walk.h.
 *
 * A long batch costs a read of its header; short ones are read a window at a time, which grows with the walk. An offset
 * that is not in the next few batches is looked up as for any reader. */
#include "storage/log/walk.h"
#include "base/direct/buffer.h"
#include "base/mem.h"
#include "protocol/batch.h"
#include "storage/log/log_in.h"

enum { SHORT = 2048, NEAR = 16, CHECK_BYTES = 1 << 20 };

void
st_walk_begin(struct st_walk *w, struct st_log *l, int64_t limit, bool patient)
{
	rk_assert(l->magic == ST_LOG_MAGIC && limit >= 0);
	w->head = NULL;
	w->log = l;
	w->cached = NULL;
	w->limit = rk_min(limit, st_log_broken(l) ? l->stable : l->end);
	w->patient = patient;
	w->len = w->seg = w->pos = w->steps = w->from = w->have = w->intact_seg = w->intact_end = 0;
}

/* From where the walk stands. */
static enum rk_err
get(struct st_walk *w, void *to, uint32_t len)
{
	struct st_log *l = w->log;
	struct st_segment *s = &l->hot->seg[w->seg];
	struct rk_lack lack = { 0 };
	enum rk_err err = st_segment_open(l, s, false);

	rk_assert(w->pos <= s->bytes && len <= s->bytes - w->pos);
	if (err != RK_OK)
		return RK_KAFKA_STORAGE_ERROR;
	st_log_env(l)->haste = w->patient ? NULL : &lack;
	err = rk_file_read(s->log, w->pos, to, len);
	st_log_env(l)->haste = NULL;
	if (err == RK_NOT_AT_HAND)
		st_bring_lack(l, lack);
	return err == RK_OK || err == RK_NOT_AT_HAND ? err : RK_KAFKA_STORAGE_ERROR;
}

/* Checks the batch where the walk stands against the previous one, which has w->len bytes. */
static enum rk_err
check(struct st_walk *w, const uint8_t *head)
{
	struct st_log *l = w->log;
	struct st_segment *s = &l->hot->seg[w->seg];
	struct st_order order = st_segment_order(l, s, rk_max(s->base, w->next < 0 ? kp_batch_base(head) : w->next));
	struct rk_lack lack = { 0 };
	enum st_fault fault = ST_SOUND;

	if (l->damage_count > 0 && st_damage_limit(l, s->base, w->pos, w->pos + 1) == w->pos)
		return RK_KAFKA_STORAGE_ERROR;
	order.epoch = w->next < 0 ? -1 : w->epoch;
	st_log_env(l)->haste = w->patient ? NULL : &lack;
	enum rk_err err = st_segment_look_back(l, s, &order, w->pos, head);
	if (err == RK_OK)
		err = st_segment_check(s, &order, w->pos, head, w->from + w->have - w->pos, &fault);
	bool follows_intact = w->seg == w->intact_seg && w->pos <= w->intact_end;
	if (err == RK_OK && fault == ST_SOUND && w->pos > 0 && kp_batch_base(head) > order.next && !follows_intact)
		err = st_segment_check_hole(s, w->pos - w->len, w->pos);
	st_log_env(l)->haste = NULL;
	if (err == RK_NOT_AT_HAND) {
		st_bring_lack(l, lack);
		return err;
	}
	if (fault != ST_SOUND || err == RK_CORRUPT_MESSAGE)
		st_damage_suspect(l, s->base, w->pos, order.next, fault != ST_SOUND ? fault : ST_BAD_CRC);
	if (err != RK_OK || fault != ST_SOUND)
		return RK_KAFKA_STORAGE_ERROR;
	w->next = kp_batch_last(head) + 1;
	w->epoch = kp_batch_epoch(head);
	return RK_OK;
}

/* The batch that begins where the walk stands, or in the next segment that has one. */
static enum rk_err
look(struct st_walk *w)
{
	const struct st_hot *h = w->log->hot;

	w->head = NULL;
	for (; w->pos >= h->seg[w->seg].bytes; w->seg++, w->pos = w->have = 0)
		if (w->seg + 1 == h->count)
			return RK_NOT_FOUND;
	uint32_t left = h->seg[w->seg].bytes - w->pos;
	if (left < KP_BATCH_HEAD)
		return RK_KAFKA_STORAGE_ERROR;
	if (w->pos < w->from || w->pos + KP_BATCH_HEAD > w->from + w->have) {
		int64_t ahead = w->len > SHORT ? 0 : (int64_t)w->len * (w->steps + 1);
		uint32_t len = (uint32_t)rk_min(rk_min(ahead + KP_BATCH_HEAD, ST_WALK_WINDOW), left);
		w->have = 0;
		enum rk_err err = get(w, w->window, len);
		if (err != RK_OK)
			return err;
		w->from = w->pos;
		w->have = len;
	}
	const uint8_t *head = w->window + (w->pos - w->from);
	enum rk_err checked = check(w, head);
	if (checked != RK_OK || kp_batch_base(head) >= w->log->end)
		return checked != RK_OK ? checked : RK_KAFKA_STORAGE_ERROR;
	w->head = head;
	w->len = (uint32_t)kp_batch_bytes(head);
	w->steps++;
	return RK_OK;
}

static enum rk_err
leap(struct st_walk *w, int64_t offset)
{
	struct st_place p;

	w->head = NULL;
	if (!w->patient && !st_log_at_hand(w->log, offset))
		return RK_NOT_AT_HAND;
	if (st_log_warm(w->log) != RK_OK || st_log_place(w->log, offset, &p) != RK_OK)
		return RK_KAFKA_STORAGE_ERROR;
	w->have = p.seg == w->seg ? w->have : 0;
	w->seg = p.seg;
	w->pos = p.pos;
	w->len = p.len;
	w->steps = 0;
	w->next = -1;
	enum rk_err err = look(w);
	if (err == RK_OK && p.len > 0 && kp_batch_base(w->head) != p.base) {
		st_damage_suspect(w->log, w->log->hot->seg[p.seg].base, p.pos, p.base, ST_BAD_OFFSET);
		w->head = NULL;
		return RK_KAFKA_STORAGE_ERROR;
	}
	return err == RK_OK && kp_batch_last(w->head) < offset ? RK_KAFKA_STORAGE_ERROR : err;
}

/* The batch where the walk stands is about to be used. */
static enum rk_err
check_contents(struct st_walk *w)
{
	if (w->seg == w->intact_seg && w->pos + w->len <= w->intact_end)
		return RK_OK;
	struct st_place p = { w->seg, w->pos, w->len, kp_batch_epoch(w->head), kp_batch_base(w->head) };
	uint32_t left = w->log->hot->seg[w->seg].bytes - w->pos;
	struct st_check_request q = { (uint32_t)rk_max(rk_min(left, CHECK_BYTES), w->len), .partial = true,
		.patient = w->patient };
	enum rk_err err = st_check_read(w->log, &p, &q);
	w->intact_seg = w->seg;
	w->intact_end = err == RK_OK ? w->pos + q.bytes : 0;
	return err;
}

/* Leaves w->head NULL if the next batch is local. The store's failures pass, so the caller tries again. */
static enum rk_err
walk_remote(struct st_walk *w, int64_t offset)
{
	struct st_remote_run run;
	enum rk_err err = st_log_locate(w->log, offset, &run);

	if (err != RK_OK)
		return err == RK_OFFSET_OUT_OF_RANGE || w->log->reader == NULL ? RK_KAFKA_STORAGE_ERROR : RK_NOT_AT_HAND;
	if (run.count == 0)
		return RK_OK;
	memcpy(w->window, run.buffer->bytes + run.pos, KP_BATCH_HEAD);
	w->cached = run.buffer;
	w->head = w->window;
	w->pos = run.pos;
	w->len = run.batch[0].pos - run.pos;
	return kp_batch_last(w->head) < w->limit ? RK_OK : RK_NOT_FOUND;
}

enum rk_err
st_walk_to(struct st_walk *w, int64_t offset)
{
	enum rk_err err = RK_OK;

	rk_assert(offset >= w->log->start);
	if (offset >= w->limit)
		return RK_NOT_FOUND;
	if (w->cached != NULL) {
		w->cached = NULL;
		w->head = NULL;
	}
	if (w->head == NULL && st_log_is_remote(w->log, offset)
	    && ((err = walk_remote(w, offset)) != RK_OK || w->head != NULL))
		return err;
	offset = rk_max(offset, st_log_local_start(w->log));
	for (uint32_t n = 0; err == RK_OK && w->head != NULL && kp_batch_last(w->head) < offset && n < NEAR; n++) {
		w->pos += w->len;
		err = look(w);
	}
	if (err == RK_OK && (w->head == NULL || kp_batch_last(w->head) < offset))
		err = leap(w, offset);
	rk_assert(err != RK_OK || kp_batch_last(w->head) >= offset);
	if (err != RK_OK)
		return err;
	return kp_batch_last(w->head) >= w->limit ? RK_NOT_FOUND : check_contents(w);
}

void
st_walk_take(const struct st_walk *w, struct rk_out *out)
{
	if (w->cached != NULL) {
		rk_out_buffer(out, w->cached, w->pos, w->len);
		w->log->reader->served(w->log->reader_arg, w->pos, w->len);
		return;
	}
	struct rk_file *file = w->log->hot->seg[w->seg].log;
	rk_assert(w->head != NULL && file != NULL);
	st_log_consumed(w->log, w->len);
	st_tail_note_read(w->log, w->seg, w->pos);
	rk_out_file(out, file, w->pos, w->len);
}

enum rk_err
st_walk_load(struct st_walk *w, void *to)
{
	rk_assert(w->head != NULL && w->len >= KP_BATCH_HEAD);
	if (w->cached != NULL) {
		memcpy(to, w->cached->bytes + w->pos, w->len);
		return RK_OK;
	}
	if (w->pos + w->len > w->from + w->have)
		return get(w, to, w->len);
	memcpy(to, w->head, w->len);
	return RK_OK;
}

void
st_walk_end(struct st_walk *w, int64_t offset)
{
	struct st_log *l = w->log;
	struct st_place p;

	if (w->head == NULL || offset < kp_batch_base(w->head) || offset > kp_batch_last(w->head) + 1 || offset >= l->end
	    || w->cached != NULL || st_log_recent(l, offset, &p) || st_log_brought_place(l, offset, &p))
		return;
	if (offset > kp_batch_last(w->head)) {
		w->pos += w->len;
		w->patient = false;
		if (look(w) != RK_OK)
			return;
	}
	rk_assert(w->seg < l->hot->count);
	l->hot->brought[l->hot->brought_count++ % ST_BROUGHT] =
	    (struct st_brought){ offset, l->hot->seg[w->seg].base, w->pos, w->len, kp_batch_base(w->head),
		    kp_batch_epoch(w->head) };
}
