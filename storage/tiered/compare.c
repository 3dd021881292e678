/* compare.c - see compare.h. */
#include "storage/tiered/compare.h"
#include "storage/log/log_in.h"

enum { INDEX_MAX = 512 << 20, LOST_FILES_MAX = 16, SAMPLE_BATCHES = 256 };

/* Each replica compacts on its own, and a less compacted copy could bring back records without their tombstones or
 * aborts. A lost file leaves one gap, at the end of the segment unless that was replicated afterwards. */
static bool
is_compacted(const struct st_log *l, const struct st_outline *o)
{
	int64_t cleaned = l->entry->cleaned;

	if (o->gaps > 1)
		return cleaned >= 0 || o->gaps > LOST_FILES_MAX;
	return o->gaps == 1 && cleaned >= 0 && (o->from < cleaned || !o->ends_with_gap);
}

/* The header of the first batch with an offset in the range. RK_NOT_FOUND. */
static enum rk_err
first_header(struct st_log *l, int64_t from, int64_t to, uint8_t head[KP_BATCH_HEAD])
{
	enum rk_err err = RK_NOT_FOUND;
	uint32_t pos, len;

	for (uint32_t i = st_log_floor(l, from); err == RK_NOT_FOUND && i < l->hot->count && l->hot->seg[i].base < to; i++) {
		struct st_segment *s = &l->hot->seg[i];
		if ((err = st_segment_find(l, s, from, &pos, &len)) == RK_OK && (err = st_segment_open(l, s, false)) == RK_OK)
			err = rk_file_read(s->log, pos, head, KP_BATCH_HEAD);
	}
	return err == RK_OK && kp_batch_base(head) >= to ? RK_NOT_FOUND : err;
}

/* RK_NOT_FOUND: the first batches of the range lack an offset. Compaction removes the oldest records most often. */
static enum rk_err
check_dense(struct st_log *l, int64_t from, int64_t to)
{
	uint8_t head[KP_BATCH_HEAD];

	for (uint32_t i = 0; i < SAMPLE_BATCHES && from < to; i++, from = kp_batch_last(head) + 1) {
		enum rk_err err = first_header(l, from, from + 1, head);
		if (err != RK_OK)
			return err;
		if (kp_batch_count(head) <= kp_batch_last_delta(head))
			return RK_NOT_FOUND;
	}
	return RK_OK;
}

/* A replica that was added or moved after the last compaction has no checkpoint, but usually has gaps too. Without
 * either, the copy must not be trusted, nor replaced: the uploader's cleaner may have been the only one to run. */
static enum st_comparison
compare_several_gaps(struct st_log *l, const struct st_outline *o, int64_t from, int64_t to)
{
	uint8_t head[KP_BATCH_HEAD];

	if (from >= rk_min(o->to, to))
		return ST_COPY_COMPLETE;
	enum rk_err err = o->from < l->end ? first_header(l, rk_max(o->from, from), o->to, head) : RK_OK;
	if (err == RK_OK)
		err = check_dense(l, from, to);
	return err == RK_OK ? ST_GAPS_UNEXPLAINED : err == RK_NOT_FOUND ? ST_COPY_COMPLETE : ST_LOCAL_UNREADABLE;
}

/* The local index may be the damaged one. Compaction keeps an entry's first offset when it removes that batch. */
static bool
batches_refute(struct st_log *l, struct st_aborted a)
{
	uint8_t head[KP_BATCH_HEAD];

	if (first_header(l, a.last, a.last + 1, head) == RK_OK
	    && (kp_batch_producer(head) != a.producer_id || (kp_batch_attr(head) & KP_ATTR_CONTROL) == 0))
		return true;
	return first_header(l, a.first, a.first + 1, head) == RK_OK
	    && (kp_batch_producer(head) != a.producer_id || (kp_batch_attr(head) & KP_ATTR_CONTROL) != 0);
}

/* Consumes the index up to that entry. Replicas differ in what they know of offsets below the log start, and a lower
 * last stable offset only makes readers look further. */
static bool
has_abort(struct rk_str *index, struct st_aborted own, int64_t start)
{
	struct st_aborted a = { .last = -1 };

	for (; a.last < own.last && index->len >= ST_ABORTED_BYTES; index->len -= ST_ABORTED_BYTES) {
		a = st_aborted_read(index->at);
		index->at += ST_ABORTED_BYTES;
	}
	return a.last == own.last && a.producer_id == own.producer_id && (a.first == own.first || a.first < start)
	    && (a.stable <= own.stable || own.stable < start);
}

static enum st_comparison
compare_aborts(struct st_log *l, struct st_segment *s, struct rk_str index, int64_t from, int64_t to, int64_t *at)
{
	struct st_aborted *own;
	struct rk_arena a;
	uint32_t count, i = 0;

	rk_arena_init(&a, INDEX_MAX);
	enum rk_err err = st_segment_aborted(l, s, &a, &own, &count);
	while (i < count && (own[i].last < from || own[i].first < l->start || has_abort(&index, own[i], l->start)))
		i++;
	bool lacks = i < count && own[i].last < to && !batches_refute(l, own[i]);
	*at = lacks ? own[i].last : s->base;
	rk_arena_free(&a);
	return err != RK_OK ? ST_LOCAL_UNREADABLE : lacks ? ST_COPY_LACKS_ABORT : ST_COPY_COMPLETE;
}

enum st_comparison
st_log_compare_copy(struct st_log *l, const struct st_outline *o, int64_t from, int64_t to, int64_t *at)
{
	uint8_t head[KP_BATCH_HEAD];

	*at = from;
	if (is_compacted(l, o))
		return ST_COPY_COMPLETE;
	if (st_log_warm(l) != RK_OK)
		return ST_LOCAL_UNREADABLE;
	from = rk_max(from, st_log_local_start(l));
	to = rk_min(to, l->end);
	*at = rk_max(o->from, from);
	if (o->gaps > 1)
		return compare_several_gaps(l, o, from, to);
	enum rk_err err = *at < rk_min(o->to, to) ? first_header(l, *at, rk_min(o->to, to), head) : RK_NOT_FOUND;
	if (err != RK_NOT_FOUND)
		return err == RK_OK ? ST_COPY_LACKS_RECORDS : ST_LOCAL_UNREADABLE;
	for (uint32_t i = st_log_floor(l, from); i < l->hot->count && l->hot->seg[i].base < to; i++) {
		enum st_comparison c = compare_aborts(l, &l->hot->seg[i], o->aborted, from, to, at);
		if (c != ST_COPY_COMPLETE)
			return c;
	}
	return ST_COPY_COMPLETE;
}
