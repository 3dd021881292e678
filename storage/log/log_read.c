/* log_read.c - from offsets to places in files.
 *
 * A consumer at the tail asks for one of the last batches, and where those are is remembered: no
 * file is looked at. Others cost a search in an index (about ten small reads, mostly of cached
 * pages) and a look at the headers behind the place it names. */
#include "storage/log/log_in.h"
#include "protocol/batch.h"

/* The batch that holds offset, or the first behind it, among the recent ones. */
bool
st_log_recent(const struct st_log *l, int64_t offset, struct st_place *to)
{
	const struct st_hot *h = l->hot;
	uint32_t n = h->recent_count < ST_RECENT ? h->recent_count : ST_RECENT;
	const struct st_recent *best = NULL;

	for (uint32_t i = 0; i < n; i++) {
		const struct st_recent *r = &h->recent[(h->recent_count - 1 - i) % ST_RECENT];
		if (r->base + r->last_delta >= offset)
			best = r;
		if (r->base > offset)
			continue;
		if (best == NULL)
			return false;
		uint32_t seg = st_log_floor(l, best->base);
		if (h->seg[seg].base != best->segment)
			return false;
		rk_assert(best->base + best->last_delta >= offset && best->len > 0);
		*to = (struct st_place){seg, best->pos, best->len, best->epoch, best->base};
		return true;
	}
	return false;
}

enum rk_err
st_log_place(struct st_log *l, int64_t offset, struct st_place *to)
{
	rk_assert(l->hot != NULL && offset >= 0);
	if (l->incomplete || st_log_is_remote(l, offset))
		return RK_KAFKA_STORAGE_ERROR;
	if (offset >= l->end) {
		*to = (struct st_place){.seg = l->hot->count - 1, .pos = st_log_active(l)->bytes};
		return RK_OK;
	}
	if (st_log_recent(l, offset, to) || st_log_brought_place(l, offset, to))
		return RK_OK;
	for (uint32_t i = st_log_floor(l, offset); i < l->hot->count; i++) {
		struct st_spot spot;
		enum rk_err err = st_segment_find_spot(l, &l->hot->seg[i], offset, &spot);
		if (err == RK_OK)
			*to = (struct st_place){i, spot.pos, spot.len, spot.epoch, spot.base};
		if (err != RK_NOT_FOUND)
			return err;
	}
	/* Every record from offset on was compacted away. */
	*to = (struct st_place){.seg = l->hot->count - 1, .pos = st_log_active(l)->bytes};
	return RK_OK;
}

/* Where in the segment of from what is below limit ends. */
static enum rk_err
end_in(struct st_log *l, const struct st_place *from, int64_t limit, uint32_t *end)
{
	const struct st_hot *h = l->hot;
	struct st_place to;

	rk_assert(from->seg < h->count && from->pos <= h->seg[from->seg].bytes);
	*end = h->seg[from->seg].bytes;
	if (limit >= l->end || (from->seg + 1 < h->count && limit >= h->seg[from->seg + 1].base))
		return RK_OK;
	enum rk_err err = st_log_place(l, limit, &to);
	if (err == RK_OK && to.seg == from->seg)
		*end = to.pos;
	return err;
}

static enum rk_err
judge(struct st_log *l, int64_t offset, int64_t limit)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	if (offset < l->start || offset > limit || offset > l->end)
		return RK_OFFSET_OUT_OF_RANGE;
	/* After a failed sync the page cache may hold what the disk never will. */
	if (st_log_broken(l) && offset > l->stable)
		return RK_KAFKA_STORAGE_ERROR;
	return st_check_lacks(l, offset, offset) ? RK_KAFKA_STORAGE_ERROR : RK_OK;
}

/* Remote storage may have the offsets that a tiered log lacks between two segments. */
static bool
skips_remote_records(struct st_log *l, int64_t offset, int64_t base)
{
	return offset < base && l->rules->tiered && l->reader != NULL
	    && !l->reader->may_skip(l->reader_arg, offset, base, l->entry->gaps_end < 0 || st_gaps_allowed(l, base));
}

static enum rk_err
slice(struct st_log *l, int64_t offset, int64_t limit, struct st_place *p, uint32_t *len)
{
	uint32_t end = 0;

	*len = 0;
	limit = rk_min(limit, st_log_broken(l) ? l->stable : l->end);
	if (offset >= limit)
		return RK_OK;
	if (l->damage_count > 0 && st_damage_covers(l, offset))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_log_warm(l);
	if (err == RK_OK)
		err = st_log_place(l, offset, p);
	if (err == RK_OK && st_check_lacks(l, offset, l->hot->seg[p->seg].base))
		return RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK && skips_remote_records(l, offset, l->hot->seg[p->seg].base))
		return RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK)
		err = end_in(l, p, limit, &end);
	if (err == RK_OK && l->damage_count > 0)
		end = st_damage_limit(l, l->hot->seg[p->seg].base, p->pos, end);
	if (err == RK_OK && p->len > 0 && end > p->pos)
		*len = end - p->pos;
	if (err == RK_OK && *len > 0)
		err = st_segment_open(l, &l->hot->seg[p->seg], false);
	rk_assert(err != RK_OK || *len <= l->hot->seg[p->seg].bytes - p->pos);
	return err == RK_OK ? RK_OK : RK_KAFKA_STORAGE_ERROR;
}

enum rk_err
st_log_read_within(struct st_log *l, int64_t offset, int64_t limit, uint32_t max_bytes, bool at_least_one,
    int64_t *budget, struct rk_out *out)
{
	struct st_place p = {0};
	uint32_t len;
	enum rk_err err = judge(l, offset, limit);

	if (err != RK_OK || offset >= limit)
		return err;
	if (st_log_is_remote(l, offset))
		return out == NULL ? st_log_remote_ready(l, offset, NULL)
				   : st_log_read_remote(l, offset, limit, max_bytes, at_least_one, out);
	if (!st_log_at_hand(l, offset))
		return RK_NOT_AT_HAND;
	if (out == NULL && st_check_is_fresh(l, offset))
		return RK_OK;
	err = slice(l, offset, limit, &p, &len);
	if (err != RK_OK || len == 0 || (p.len > max_bytes && !at_least_one))
		return err;
	if (len < p.len) /* a damaged length reaches into a range that is known to be damaged */
		return RK_KAFKA_STORAGE_ERROR;
	struct st_check_request q = { (uint32_t)rk_min(len, rk_max(max_bytes, p.len)), .preparing = out == NULL,
		.budget = budget };
	st_tail_note_read(l, p.seg, p.pos);
	if ((err = st_check_read(l, &p, &q)) == RK_OK && out != NULL)
		rk_out_file(out, l->hot->seg[p.seg].log, p.pos, q.bytes);
	return err;
}

enum rk_err
st_log_read(struct st_log *l, int64_t offset, int64_t limit, uint32_t max_bytes, bool at_least_one,
    struct rk_out *out)
{
	return st_log_read_within(l, offset, limit, max_bytes, at_least_one, NULL, out);
}

void
st_log_soon(struct st_log *l, int64_t offset, uint32_t bytes)
{
	struct st_place p;

	rk_assert(l->magic == ST_LOG_MAGIC);
	if (l->hot == NULL || offset < l->start || offset >= l->end || st_log_broken(l)
	    || st_log_place(l, offset, &p) != RK_OK || l->hot->seg[p.seg].log == NULL)
		return;
	rk_file_warm(l->hot->seg[p.seg].log, p.pos, (uint32_t)rk_min(bytes, l->hot->seg[p.seg].bytes - p.pos));
}

int64_t
st_log_bytes_between(struct st_log *l, int64_t offset, int64_t limit)
{
	struct st_place from, to;

	limit = rk_min(limit, l->end);
	offset = rk_max(offset, l->start);
	if (offset < limit && st_log_is_remote(l, offset))
		return INT32_MAX; /* as in Kafka, a remote read does not wait for more */
	if (offset >= limit || st_log_warm(l) != RK_OK || st_log_place(l, offset, &from) != RK_OK
	    || st_log_place(l, limit, &to) != RK_OK)
		return 0;
	int64_t sum = (int64_t)to.pos - from.pos;
	for (uint32_t i = from.seg; i < to.seg; i++)
		sum += l->hot->seg[i].bytes;
	rk_assert(sum >= 0);
	return sum;
}

/* How many of the len bytes, which were read from the place of offset, are whole and intact batches in order. */
static uint32_t
whole(struct st_log *l, const struct st_place *from, int64_t offset, const uint8_t *p, uint32_t len)
{
	struct st_segment *s = &l->hot->seg[from->seg];
	struct st_order order = st_segment_order(l, s, rk_max(s->base, rk_min(offset, kp_batch_base(p))));
	uint32_t n = 0;

	if (kp_batch_base(p) != from->base) {
		st_damage_suspect(l, s->base, from->pos, from->base, ST_BAD_OFFSET);
		return 0;
	}
	if (st_segment_look_back(l, s, &order, from->pos, p) != RK_OK)
		return 0;
	while (len - n >= KP_BATCH_HEAD) {
		enum st_fault fault;
		if (st_segment_check(s, &order, from->pos + n, p + n, len - n, &fault) != RK_OK)
			break;
		if (fault == ST_SOUND && kp_batch_bytes(p + n) > len - n)
			break;
		if (fault == ST_SOUND && !st_order_has_crc(p + n))
			fault = ST_BAD_CRC;
		if (fault != ST_SOUND) {
			st_damage_suspect(l, s->base, from->pos + n, order.next, fault);
			break;
		}
		st_order_advance(&order, p + n);
		n += (uint32_t)kp_batch_bytes(p + n);
	}
	rk_assert(n <= len);
	return n;
}

enum rk_err
st_log_load(struct st_log *l, int64_t offset, int64_t limit, uint32_t max_bytes, struct rk_arena *a,
    struct rk_str *batches)
{
	struct st_place p = {0};
	uint32_t len;
	enum rk_err err = judge(l, offset, limit);

	*batches = (struct rk_str){"", 0};
	if (err == RK_OK)
		err = slice(l, offset, limit, &p, &len);
	if (err != RK_OK || len == 0)
		return err;
	len = (uint32_t)rk_min(len, rk_max(max_bytes, p.len));
	uint8_t *to = rk_arena_raw(a, len);
	if (to == NULL)
		return RK_NO_MEMORY;
	err = rk_file_read(l->hot->seg[p.seg].log, p.pos, to, len);
	if (err != RK_OK)
		return RK_KAFKA_STORAGE_ERROR;
	*batches = (struct rk_str){(char *)to, len < KP_BATCH_HEAD ? 0 : (int32_t)whole(l, &p, offset, to, len)};
	return batches->len > 0 ? RK_OK : RK_CORRUPT_MESSAGE;
}

/* The first entry of the segment's index for a batch at pos or behind it. RK_NOT_FOUND: none. */
static enum rk_err
entry_from(struct st_log *l, struct st_segment *s, uint64_t pos, uint8_t entry[ST_OFFSETS])
{
	enum rk_err err = st_segment_indexed(l, s);
	uint32_t lo = 0, hi = err == RK_OK ? st_index_count(&s->offsets) : 0, count = hi;

	while (err == RK_OK && lo < hi) {
		uint32_t mid = lo + (hi - lo) / 2;
		err = st_index_get(&s->offsets, mid, entry);
		if (rk_get32(entry + 4) < pos)
			lo = mid + 1;
		else
			hi = mid;
	}
	if (err != RK_OK)
		return err;
	return lo == count ? RK_NOT_FOUND : st_index_get(&s->offsets, lo, entry);
}

int64_t
st_log_read_end(struct st_log *l, int64_t offset, uint64_t bytes)
{
	struct st_place p;
	uint8_t entry[ST_OFFSETS];

	rk_assert(l->magic == ST_LOG_MAGIC && bytes > 0);
	if (st_log_is_remote(l, offset))
		return st_log_remote_read_end(l, offset, bytes);
	if (st_log_warm(l) != RK_OK || st_log_place(l, offset, &p) != RK_OK)
		return l->end;
	struct st_segment *s = &l->hot->seg[p.seg];
	int64_t end = p.seg + 1 < l->hot->count ? s[1].base : l->end;
	if (p.pos + bytes >= s->bytes || entry_from(l, s, p.pos + bytes, entry) != RK_OK)
		return end;
	return rk_min(end, s->base + (int32_t)rk_get32(entry));
}

static enum rk_err
add_aborted(struct st_log *l, uint32_t seg, int64_t offset, int64_t limit, struct rk_arena *a,
    struct st_aborted **to, uint32_t *count, uint32_t *cap)
{
	struct st_aborted *all;
	uint32_t n;
	enum rk_err err = st_segment_aborted(l, &l->hot->seg[seg], a, &all, &n);

	rk_assert(seg < l->hot->count && *count <= *cap);
	for (uint32_t i = 0; err == RK_OK && i < n; i++) {
		if (all[i].last < offset || all[i].first >= limit)
			continue;
		if (*count == *cap) {
			uint32_t more = *cap == 0 ? 16 : *cap * 2;
			struct st_aborted *grown = rk_arena_raw(a, more * sizeof *grown);
			if (grown == NULL)
				return RK_NO_MEMORY;
			if (*count > 0)
				memcpy(grown, *to, *count * sizeof *grown);
			*to = grown;
			*cap = more;
		}
		(*to)[(*count)++] = all[i];
	}
	return err;
}

/* A transaction is listed in the segment of its marker, which may lie far behind limit; a line
 * whose stable offset is at or past limit says that no later marker ends a transaction with records
 * below it. */
enum rk_err
st_log_aborted(struct st_log *l, int64_t offset, int64_t limit, struct rk_arena *a,
    struct st_aborted **out, uint32_t *count)
{
	uint32_t cap = 0;
	enum rk_err err = st_log_warm(l);

	*out = NULL;
	*count = 0;
	if (st_check_lacks_aborts(l, offset))
		return RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK && st_log_is_remote(l, offset))
		return l->reader == NULL ? RK_KAFKA_STORAGE_ERROR : l->reader->aborted(l->reader_arg, offset, limit, a, out, count);
	/* A failed write or sync may have lost lines, and their transactions would pass for committed. */
	bool failed = st_log_broken(l) || (l->sync != NULL && l->sync->err != RK_OK);
	if (err == RK_OK && failed && l->hot->aborted_end > l->synced)
		return RK_KAFKA_STORAGE_ERROR;
	for (uint32_t i = err == RK_OK ? st_log_floor(l, offset) : 0;
	     err == RK_OK && i < l->hot->count; i++) {
		struct st_aborted *all;
		uint32_t n;
		err = add_aborted(l, i, offset, limit, a, out, count, &cap);
		if (err == RK_OK && i + 1 < l->hot->count)
			err = st_segment_aborted(l, &l->hot->seg[i], a, &all, &n);
		if (err == RK_OK && i + 1 < l->hot->count && n > 0 && all[n - 1].stable >= limit)
			break;
	}
	return err;
}
