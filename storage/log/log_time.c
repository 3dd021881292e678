/* log_time.c - offsets by timestamp.
 *
 * Indexes and headers lead to one batch, and its records are looked at. The timestamp in a header that is skipped is
 * confirmed by the CRC, or else by the records. Looking at a batch may mean to inflate tens of megabytes, so a search
 * that may not hold up its thread (struct st_search) leaves it to its caller: it says what is to be opened, and begins
 * anew when that is done. */
#include "base/limits/limit.h"
#include "storage/log/log_in.h"
#include "protocol/batch.h"

/* A batch that inflates to more than PLAIN_MAX is not opened to find a time in it. A search that may not wait
 * walks over TIME_LOOKUP_BYTES bytes of records itself, and opens SEGMENTS anew before it lets others go on. */
enum { BATCH_MAX = 256 << 20, PLAIN_MAX = 64 << 20, SEGMENTS = 32 };

/* What the caller hears: an odd batch is not the disk's fault. */
static enum rk_err
judged(enum rk_err err)
{
	if (err == RK_UNKNOWN_SERVER_ERROR || err == RK_INVALID_RECORD || err == RK_NOT_AT_HAND || err == RK_REQUEST_TIMED_OUT)
		return err;
	return err == RK_OK || err == RK_NOT_FOUND ? RK_OK : RK_KAFKA_STORAGE_ERROR;
}

/* The first record of the batch at or after ms, with an offset of at least from; what is inside goes into the arena. */
static enum rk_err
walk(struct st_opened *o, const uint8_t *b, struct rk_arena *a)
{
	struct rk_str plain = RK_STR_NULL;
	struct kp_records_iter it;
	struct kp_record r;
	enum kp_codec codec = (enum kp_codec)(kp_batch_attr(b) & KP_ATTR_CODEC);

	if (kp_batch_bytes(b) != o->len)
		return RK_CORRUPT_MESSAGE; /* another one stands there now */
	if (codec != KP_NONE
	    && kp_inflate_all(codec, b + KP_BATCH_HEAD, o->len - KP_BATCH_HEAD, PLAIN_MAX, a, &plain) != RK_OK)
		return RK_UNKNOWN_SERVER_ERROR; /* the disk is sound, the producer was not */
	kp_records_start(&it, b, codec == KP_NONE ? NULL : (const uint8_t *)plain.at, plain.len < 0 ? 0 : (size_t)plain.len);
	it.max = codec == KP_NONE ? 0 : o->record_max;
	while (kp_records_next(&it, &r))
		if (r.ms >= o->ms && r.offset >= o->from) {
			o->found = (struct st_stamp){r.offset, r.ms, kp_batch_epoch(b)};
			return RK_OK;
		}
	if (it.bad)
		return it.large ? RK_INVALID_RECORD : codec != KP_NONE ? RK_UNKNOWN_SERVER_ERROR : RK_CORRUPT_MESSAGE;
	return RK_NOT_FOUND;
}

/* If the header's timestamp is the damaged part, the records still have theirs, except with LogAppendTime. */
static bool
may_skip_damaged(struct st_opened *o, const uint8_t *b, struct rk_arena *a)
{
	return kp_batch_max_ms(b) < o->ms && (kp_batch_attr(b) & KP_ATTR_APPEND_TIME) == 0 && walk(o, b, a) != RK_OK;
}

static void
close_batch(struct st_opened *o, struct rk_arena *a)
{
	if (a->refused)
		o->err = RK_REQUEST_TIMED_OUT;
	rk_arena_free(a);
}

static void
look_into(struct st_opened *o, bool job)
{
	struct rk_arena a;

	rk_assert(o->len >= KP_BATCH_HEAD);
	rk_arena_init(&a, BATCH_MAX);
	a.budget = o->budget;
	uint8_t *b = rk_arena_raw(&a, o->len);
	if (b == NULL)
		o->err = RK_NO_MEMORY;
	else
		o->err = job ? rk_job_read(o->file, o->pos, b, o->len) : rk_file_read(o->file, o->pos, b, o->len);
	if (o->err == RK_OK && kp_batch_bytes(b) == o->len && !st_order_has_crc(b))
		o->err = may_skip_damaged(o, b, &a) ? RK_NOT_FOUND : RK_CORRUPT_MESSAGE;
	else if (o->err == RK_OK)
		o->err = kp_batch_max_ms(b) < o->ms ? RK_NOT_FOUND : walk(o, b, &a);
	else if (o->err == RK_NOT_FOUND) /* the file is too short */
		o->err = RK_KAFKA_STORAGE_ERROR;
	close_batch(o, &a);
}

void
st_opened_search(struct st_opened *o, const uint8_t *batch)
{
	struct rk_arena a;

	rk_arena_init(&a, BATCH_MAX);
	a.budget = o->budget;
	o->err = walk(o, batch, &a);
	close_batch(o, &a);
}

void
st_opened_look(void *opened)
{
	look_into(opened, true);
}

static bool
same_place(const struct st_opened *a, const struct st_opened *b)
{
	return a->segment == b->segment && a->pos == b->pos && a->len == b->len && a->ms == b->ms && a->from == b->from;
}

static enum rk_err
have_opened(struct st_search *k, const struct st_opened *o)
{
	enum rk_err err = rk_file_pin(o->file);

	if (err != RK_OK)
		return err == RK_REQUEST_TIMED_OUT || err == RK_NO_SPACE ? RK_KAFKA_STORAGE_ERROR : err;
	rk_file_hold(o->file);
	k->look = *o;
	k->opened = false;
	k->opens = true;
	return RK_NOT_AT_HAND;
}

/* Looks into the batch, or has it read and opened elsewhere: k then says so, or has the answer. */
static enum rk_err
in_batch(struct st_log *l, struct st_segment *s, uint32_t pos, uint32_t len, int64_t ms, int64_t from,
    struct st_search *k, struct st_stamp *to)
{
	struct st_opened o = {.segment = s->base, .pos = pos, .len = len, .ms = ms, .from = from,
	    .record_max = l->rules->record_max, .budget = &st_log_env(l)->budget, .found = {-1, -1, -1}};
	uint8_t head[KP_BATCH_HEAD];

	if (k != NULL && k->opened && same_place(&k->look, &o)) {
		*to = k->look.found;
		return k->look.err;
	}
	enum rk_err err = st_segment_open(l, s, false);
	if (err == RK_OK && k != NULL)
		err = rk_file_read(s->log, pos, head, sizeof head);
	if (err != RK_OK)
		return err == RK_NOT_FOUND ? RK_KAFKA_STORAGE_ERROR : err;
	o.file = s->log;
	if (k != NULL && (rk_limit_exceeded(TIME_LOOKUP_BYTES, len) || (kp_batch_attr(head) & KP_ATTR_CODEC) != KP_NONE))
		return have_opened(k, &o);
	look_into(&o, false);
	if (o.err == RK_OK)
		*to = o.found;
	return o.err;
}

/* A place at or before the first batch with a timestamp of ms or more: behind the last time entry
 * below it. */
static enum rk_err
near(struct st_log *l, struct st_segment *s, int64_t ms, int64_t from, uint32_t *pos)
{
	uint8_t entry[ST_TIMES];
	uint32_t i, len;
	int64_t offset = s->base;

	enum rk_err err = st_segment_indexed(l, s);
	if (err == RK_OK)
		err = st_index_floor(&s->times, ms - 1, entry, &i);
	if (err == RK_OK) {
		bool rebuilt = s->rebuilt;
		offset += (int32_t)rk_get32(entry + 8);
		err = st_segment_check_time(l, s, offset, st_index_key(&s->times, entry));
		if (s->rebuilt != rebuilt || offset < s->base || offset > s->max_last)
			offset = s->base; /* the entry may be damaged */
	}
	if (err == RK_OK || err == RK_NOT_FOUND)
		err = st_segment_find(l, s, rk_max(offset, from), pos, &len);
	return err;
}

static enum rk_err
in_segment(struct st_log *l, struct st_segment *s, int64_t ms, int64_t from, struct st_search *k, struct st_stamp *to)
{
	struct st_scan scan;
	uint32_t pos;
	int64_t next = k == NULL ? from : rk_max(from, k->next);

	enum rk_err err = near(l, s, ms, next, &pos);
	if (err == RK_OK)
		err = st_segment_open(l, s, false);
	if (err != RK_OK)
		return err;
	st_scan_begin(&scan, s, pos, 0, false);
	scan.order = st_segment_order(l, s, s->base);
	while ((err = st_scan_next(&scan)) == RK_OK || err == RK_CORRUPT_MESSAGE) {
		if (err != RK_OK && scan.fault == ST_BAD_EPOCH && scan.order.epoch == -1) {
			if (st_segment_look_back(l, s, &scan.order, scan.at, scan.window + (scan.at - scan.from)) != RK_OK) {
				err = RK_NOT_AT_HAND;
				break;
			}
			if (scan.order.epoch != -1)
				continue;
		}
		if (err != RK_OK) {
			st_damage_suspect(l, s->base, scan.at, scan.order.next, scan.fault);
			/* The timestamp of a batch with a damaged offset or epoch is still right. */
			if (scan.len > 0 && kp_batch_max_ms(scan.window + (scan.at - scan.from)) < ms && st_scan_skip(&scan))
				continue;
			break;
		}
		if (kp_batch_last(scan.batch) < next
		    || (kp_batch_max_ms(scan.batch) < ms && scan.got == scan.len && st_order_has_crc(scan.batch)))
			continue;
		err = in_batch(l, s, scan.at, scan.len, ms, from, k, to);
		if (err == RK_CORRUPT_MESSAGE)
			st_damage_suspect(l, s->base, scan.at, kp_batch_base(scan.batch), ST_BAD_CRC);
		if (err != RK_NOT_FOUND)
			break;
		if (k != NULL)
			k->next = kp_batch_last(scan.batch) + 1;
	}
	st_scan_end(&scan);
	return err;
}

/* Knows the segment's largest timestamp. Of a long log that nobody has asked yet, some at a time. */
static enum rk_err
times(struct st_log *l, struct st_segment *s, struct st_search *k)
{
	if (k != NULL && !s->ms_confirmed && s->bytes > 0 && k->segments++ == SEGMENTS)
		return RK_NOT_AT_HAND;
	return st_segment_confirm_times(l, s);
}

static enum rk_err
find_time(struct st_log *l, int64_t ms, int64_t limit, struct st_search *k, struct st_stamp *to)
{
	for (uint32_t i = 0; i < l->hot->count; i++) {
		struct st_segment *s = &l->hot->seg[i];
		if (s->base >= limit)
			break;
		if (i + 1 < l->hot->count && l->hot->seg[i + 1].base <= l->start)
			continue;
		enum rk_err err = times(l, s, k);
		if (err == RK_OK && s->max_ms < ms)
			continue;
		if (err == RK_OK)
			err = in_segment(l, s, ms, l->start, k, to);
		if (err != RK_NOT_FOUND)
			return err;
	}
	return RK_OK;
}

/* The timestamp of the last time entry whose offset is below limit; -1: there is none. */
static enum rk_err
indexed_max_below(struct st_log *l, struct st_segment *s, int64_t limit, int64_t *ms)
{
	uint8_t entry[ST_TIMES];
	enum rk_err err = st_segment_indexed(l, s);
	uint32_t low = 0, high = st_index_count(&s->times);

	*ms = -1;
	while (err == RK_OK && low < high) {
		uint32_t middle = low + (high - low) / 2;
		err = st_index_get(&s->times, middle, entry);
		if (err == RK_OK && s->base + (int32_t)rk_get32(entry + 8) < limit) {
			*ms = rk_min(st_index_key(&s->times, entry), s->max_ms);
			low = middle + 1;
		} else {
			high = middle;
		}
	}
	return err;
}

/* The largest timestamp of the segment's batches below limit, and the last offset of the first one that has it. */
static enum rk_err
max_below(struct st_log *l, struct st_segment *s, int64_t limit, struct st_stamp *max)
{
	struct st_scan scan;
	int64_t indexed_ms;
	uint32_t pos;

	*max = (struct st_stamp){s->max_last, s->max_ms, -1};
	if (s->max_last < limit)
		return RK_OK;
	*max = (struct st_stamp){-1, -1, -1};
	enum rk_err err = indexed_max_below(l, s, limit, &indexed_ms);
	if (err == RK_OK)
		err = near(l, s, rk_max(rk_min(indexed_ms, INT64_MAX - 1), -1) + 1, s->base, &pos);
	if (err == RK_OK)
		err = st_segment_open(l, s, false);
	if (err != RK_OK)
		return err;
	st_scan_begin(&scan, s, pos, s->base, true);
	while (scan.next < limit && (err = st_scan_next(&scan)) == RK_OK)
		if (kp_batch_last(scan.batch) < limit && kp_batch_max_ms(scan.batch) > max->ms)
			*max = (struct st_stamp){kp_batch_last(scan.batch), kp_batch_max_ms(scan.batch), -1};
	if (err == RK_CORRUPT_MESSAGE)
		st_damage_suspect(l, s->base, scan.at, scan.order.next, scan.fault);
	st_scan_end(&scan);
	return err == RK_NOT_FOUND ? RK_OK : err;
}

static enum rk_err
find_max(struct st_log *l, int64_t limit, struct st_search *k, struct st_stamp *to)
{
	struct st_segment *best = NULL;
	struct st_stamp largest = {-1, -1, -1}, max;
	uint32_t pos, len;

	for (uint32_t i = 0; i < l->hot->count && l->hot->seg[i].base < limit; i++) {
		struct st_segment *s = &l->hot->seg[i];
		enum rk_err err = times(l, s, k);
		if (err == RK_OK)
			err = max_below(l, s, limit, &max);
		if (err != RK_OK)
			return err;
		if (max.ms > largest.ms) {
			best = s;
			largest = max;
		}
	}
	if (best == NULL)
		return RK_OK;
	enum rk_err err = st_segment_find(l, best, largest.offset, &pos, &len);
	return err == RK_OK ? in_batch(l, best, pos, len, largest.ms, 0, k, to) : err;
}

enum rk_err
st_log_search(struct st_log *l, int64_t ms, int64_t limit, struct st_search *k, struct st_stamp *to)
{
	struct rk_env *e = st_log_env(l);
	enum rk_err err = l->incomplete ? RK_KAFKA_STORAGE_ERROR : st_log_warm(l);

	rk_assert(k == NULL || (k->lack->file == NULL && !k->opens));
	*to = (struct st_stamp){-1, -1, -1};
	e->haste = k == NULL || k->patient ? NULL : k->lack;
	if (err == RK_OK)
		err = ms < 0 ? find_max(l, limit, k, to) : find_time(l, ms, limit, k, to);
	e->haste = NULL;
	if (err != RK_OK || to->offset >= limit)
		*to = (struct st_stamp){-1, -1, -1};
	return judged(err);
}

enum rk_err
st_log_find_time(struct st_log *l, int64_t ms, int64_t limit, struct st_stamp *to)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return st_log_search(l, rk_max(ms, 0), limit, NULL, to);
}

enum rk_err
st_log_find_max_time(struct st_log *l, struct st_stamp *to)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	return st_log_search(l, -1, INT64_MAX, NULL, to);
}
