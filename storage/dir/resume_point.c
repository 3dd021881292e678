/* resume_point.c - makes a resume point from a log, and continues a log's recovery from one. See resume.h. */
#include "storage/log/log_in.h"
#include "base/limits/limit.h"
#include "base/logging/rare.h"
#include "base/mem.h"
#include "protocol/batch.h"

/* Positions in a point. */
enum { END = 0, SEGMENT = 8, POS = 16, CRC = 20, EPOCH = 24, SINCE_ENTRY = 28, MAX_MS = 32, MAX_LAST = 40,
	COUNTS = 48, SNAPSHOT = 64, COMPANION = 68, HEAD = 72 };
enum { STATE_MAX = 256 << 20, READ_BYTES = 4096 };

static const struct {
	const char *suffix;
	uint32_t width;
} kind[2] = {{ST_FILE_OFFSET_INDEX, ST_OFFSETS}, {ST_FILE_TIME_INDEX, ST_TIMES}};

/* What a point has of an index. */
struct tail {
	uint32_t durable, further;
	uint32_t count; /* of its entries: the last durable one, and the further ones */
	uint64_t at;    /* their position in the point */
	uint64_t end;
};

static struct tail
tail_of(const uint8_t *point, uint32_t index)
{
	struct tail t = {.end = HEAD};

	for (uint32_t i = 0; i <= index; i++) {
		t.durable = rk_get32(point + COUNTS + 8 * i);
		t.further = rk_get32(point + COUNTS + 8 * i + 4);
		t.count = (t.durable > 0) + t.further;
		t.at = t.end;
		t.end += (uint64_t)t.count * kind[i].width;
	}
	return t;
}

struct st_resume_place
st_resume_place(const struct st_resume_point *p)
{
	struct st_resume_place place = {.end = (int64_t)rk_get64(p->bytes + END),
	    .segment = (int64_t)rk_get64(p->bytes + SEGMENT), .pos = rk_get32(p->bytes + POS)};

	for (uint32_t i = 0; i < rk_countof(kind); i++)
		place.index_pos[i] = (uint64_t)rk_max(0, (int64_t)rk_get32(p->bytes + COUNTS + 8 * i) - 1) * kind[i].width;
	return place;
}

static struct st_resume_point *
new_point(struct st_dir *d, uint32_t len)
{
	struct st_resume_point *p = rk_mem_grow(NULL, sizeof *p + len);

	p->len = len;
	d->resume.point_bytes += len;
	return p;
}

void
st_resume_free(struct st_dir *d, struct st_resume_point **p)
{
	if (*p == NULL)
		return;
	rk_assert(d->resume.point_bytes >= (*p)->len);
	d->resume.point_bytes -= (*p)->len;
	rk_mem_put(*p);
	*p = NULL;
}

/* --- making */

void
st_resume_note(struct st_log *l, const struct st_segment *s, const uint8_t *head, uint32_t pos)
{
	l->hot->resume.last = (struct st_last_batch){.segment = s->base, .end = kp_batch_last(head) + 1, .pos = pos,
	    .len = (uint32_t)kp_batch_bytes(head), .crc = kp_batch_crc(head), .epoch = kp_batch_epoch(head)};
}

struct st_segment *
st_resume_last_segment(const struct st_log *l)
{
	const struct st_last_batch *last = &l->hot->resume.last;
	struct st_segment *s = st_log_active(l);

	if (s->bytes == 0 && l->hot->count > 1)
		s--;
	bool known = s->ms_known && s->offsets.known && s->times.known;
	return known && last->len > 0 && last->segment == s->base && last->pos + last->len == s->bytes ? s : NULL;
}

/* If more entries are buffered than a point holds, it takes them at even distances, up to the last one. */
static void
copy_tail(const struct st_index *x, struct tail t, uint8_t *point)
{
	uint8_t *to = point + t.end;

	for (uint32_t k = t.further; k > 0; k--) {
		to -= x->width;
		memcpy(to, st_index_cached(x, t.durable + k * x->waiting / t.further - 1), x->width);
	}
	if (t.durable > 0)
		memcpy(point + t.at, st_index_cached(x, t.durable - 1), x->width);
}

struct st_resume_point *
st_resume_make(struct st_log *l, struct st_segment *s, bool with_producers)
{
	const struct st_last_batch *last = &l->hot->resume.last;
	struct st_index *index[] = {&s->offsets, &s->times};
	struct rk_str snapshot = RK_STR_NULL, companion = RK_STR_NULL;
	uint8_t head[HEAD];
	struct rk_arena a;

	rk_assert(s == st_resume_last_segment(l) && last->end <= l->end);
	rk_arena_init(&a, STATE_MAX);
	if (with_producers)
		st_producers_write(l->hot->producers, &a, &snapshot, &companion);
	uint32_t snapshot_len = (uint32_t)rk_max(snapshot.len, 0), companion_len = (uint32_t)rk_max(companion.len, 0);
	rk_put64(head + END, (uint64_t)last->end);
	rk_put64(head + SEGMENT, (uint64_t)s->base);
	rk_put32(head + POS, last->pos);
	rk_put32(head + CRC, last->crc);
	rk_put32(head + EPOCH, (uint32_t)last->epoch);
	rk_put32(head + SINCE_ENTRY, s->since_entry);
	rk_put64(head + MAX_MS, (uint64_t)s->max_ms);
	rk_put64(head + MAX_LAST, (uint64_t)s->max_last);
	for (uint32_t i = 0; i < rk_countof(index); i++) {
		rk_put32(head + COUNTS + 8 * i, index[i]->written);
		rk_put32(head + COUNTS + 8 * i + 4, (uint32_t)rk_limit_clamp(RESUME_INDEX_ENTRIES, index[i]->waiting));
	}
	rk_put32(head + SNAPSHOT, snapshot_len);
	rk_put32(head + COMPANION, companion_len);
	uint32_t producers_at = (uint32_t)tail_of(head, 1).end;
	struct st_resume_point *p = new_point(l->dir, producers_at + snapshot_len + companion_len);
	memcpy(p->bytes, head, sizeof head);
	for (uint32_t i = 0; i < rk_countof(index); i++)
		copy_tail(index[i], tail_of(head, i), p->bytes);
	if (snapshot_len > 0)
		memcpy(p->bytes + producers_at, snapshot.at, snapshot_len);
	if (companion_len > 0)
		memcpy(p->bytes + producers_at + snapshot_len, companion.at, companion_len);
	rk_arena_free(&a);
	return p;
}

/* --- reading */

/* Whether the entries ascend, and name offsets below the point. */
static bool
tail_is_sound(const uint8_t *point, uint32_t index, int64_t offsets)
{
	const struct st_index x = {.width = (uint8_t)kind[index].width};
	struct tail t = tail_of(point, index);
	int64_t previous = -1;

	for (const uint8_t *entry = point + t.at; entry < point + t.end; entry += x.width) {
		if (st_index_key(&x, entry) <= previous || rk_get32(entry + (x.width == ST_TIMES ? 8 : 0)) >= offsets)
			return false;
		previous = st_index_key(&x, entry);
	}
	return true;
}

struct st_resume_point *
st_resume_copy(struct st_dir *d, const uint8_t *bytes, uint32_t len)
{
	if (len < HEAD || rk_max(tail_of(bytes, 0).further, tail_of(bytes, 1).further) > RK_DEFAULT_RESUME_INDEX_ENTRIES
	    || tail_of(bytes, 1).end + rk_get32(bytes + SNAPSHOT) + rk_get32(bytes + COMPANION) != len)
		return NULL;
	int64_t end = (int64_t)rk_get64(bytes + END), segment = (int64_t)rk_get64(bytes + SEGMENT);
	if (segment < 0 || end <= segment || end - 1 - segment > INT32_MAX || !tail_is_sound(bytes, 0, end - segment)
	    || !tail_is_sound(bytes, 1, end - segment))
		return NULL;
	struct st_resume_point *p = new_point(d, len);
	memcpy(p->bytes, bytes, len);
	return p;
}

/* --- continuing */

/* RK_NOT_FOUND: the batch is not there. */
static enum rk_err
find_last_batch(struct st_log *l, struct st_segment *s, const uint8_t *point)
{
	const struct st_last_batch *last = &l->hot->resume.last;
	uint32_t pos = rk_get32(point + POS);
	uint8_t head[KP_BATCH_HEAD];
	enum rk_err err = s->base == (int64_t)rk_get64(point + SEGMENT) ? rk_file_read(s->log, pos, head, sizeof head)
									: RK_NOT_FOUND;

	if (err != RK_OK)
		return err;
	if (pos >= s->bytes || !st_order_is_header(head, s->bytes - pos))
		return RK_NOT_FOUND;
	st_resume_note(l, s, head, pos);
	return last->end == (int64_t)rk_get64(point + END) && last->crc == rk_get32(point + CRC)
		&& last->epoch == (int32_t)rk_get32(point + EPOCH) ? RK_OK : RK_NOT_FOUND;
}

/* Recovery truncates a log at the first damage that it meets. RK_NOT_FOUND: there is some between the point and the
 * recovery point, and an index entry may let recovery begin after it. */
static enum rk_err
check_up_to_recovery_point(struct st_log *l, struct st_segment *s)
{
	const struct st_last_batch *last = &l->hot->resume.last;
	struct st_scan scan;
	enum rk_err err = RK_OK;

	st_scan_begin(&scan, s, last->pos + last->len, last->end, true);
	scan.width = (uint32_t)rk_min(scan.width, READ_BYTES); /* the recovery point is usually near */
	scan.order.end = s == st_log_active(l) ? l->entry->recovery : s[1].base;
	while (err == RK_OK && scan.next < l->entry->recovery)
		err = st_scan_next(&scan);
	st_scan_end(&scan);
	return err == RK_CORRUPT_MESSAGE || err == RK_TRUNCATED ? RK_NOT_FOUND : err == RK_NOT_FOUND ? RK_OK : err;
}

/* Cuts the file to its durable entries, whatever follows them. RK_NOT_FOUND: it does not have them. */
static enum rk_err
resume_index(struct st_log *l, struct st_segment *s, const uint8_t *point, uint32_t index)
{
	struct st_index *x = index == 0 ? &s->offsets : &s->times;
	struct tail t = tail_of(point, index);
	uint64_t size = 0, durable_bytes = (uint64_t)t.durable * x->width;
	char path[PATH_MAX];

	rk_assert(x->file == NULL && st_index_count(x) == 0);
	x->known = true;
	enum rk_err err = st_segment_path(l, s->base, kind[index].suffix, path) ? st_index_open(x, st_log_env(l), path, false)
										: RK_KAFKA_STORAGE_ERROR;
	if (err == RK_OK)
		err = rk_file_size(x->file, &size);
	else if (err == RK_NOT_FOUND && t.durable == 0)
		err = RK_OK;
	if (err == RK_OK && t.durable > 0)
		err = rk_file_read(x->file, durable_bytes - x->width, x->last, x->width);
	if (err == RK_OK && t.durable > 0 && memcmp(x->last, point + t.at, x->width) != 0)
		err = RK_NOT_FOUND;
	if (err == RK_OK && size > durable_bytes)
		err = rk_file_truncate(x->file, durable_bytes);
	if (err != RK_OK)
		return err;
	x->written = x->synced = t.durable;
	for (uint32_t k = t.count - t.further; k < t.count; k++)
		st_index_put(x, point + t.at + k * x->width);
	return RK_OK;
}

enum rk_err
st_resume_segment(struct st_log *l, struct st_segment *s, uint32_t *pos, int64_t *next)
{
	const struct st_resume_point *p = l->entry->resume;

	if (p == NULL || st_resume_place(p).segment < s->base)
		return RK_NOT_FOUND;
	enum rk_err err = st_resume_place(p).end <= l->entry->recovery ? find_last_batch(l, s, p->bytes) : RK_NOT_FOUND;
	if (err == RK_OK)
		err = check_up_to_recovery_point(l, s);
	for (uint32_t i = 0; err == RK_OK && i < rk_countof(kind); i++)
		err = resume_index(l, s, p->bytes, i);
	if (err == RK_NOT_FOUND) {
		RK_RARE("resume: the files contradict a point");
		st_index_close(&s->offsets);
		st_index_close(&s->times);
		l->hot->resume.last.len = 0;
		st_resume_distrust(l, s);
	}
	if (err != RK_OK)
		return err;
	RK_RARE("resume: recovery continues from a point");
	s->since_entry = rk_get32(p->bytes + SINCE_ENTRY);
	s->max_ms = (int64_t)rk_get64(p->bytes + MAX_MS);
	s->max_last = (int64_t)rk_get64(p->bytes + MAX_LAST);
	*pos = l->hot->resume.last.pos + l->hot->resume.last.len;
	*next = l->hot->resume.last.end;
	return RK_OK;
}

bool
st_resume_producers(struct st_log *l)
{
	const uint8_t *point = l->entry->resume->bytes;
	struct rk_str snapshot = {(const char *)point + tail_of(point, 1).end, (int32_t)rk_get32(point + SNAPSHOT)};
	struct rk_str companion = {snapshot.at + snapshot.len, (int32_t)rk_get32(point + COMPANION)};

	rk_assert(l->hot->producers == NULL);
	if (snapshot.len == 0)
		return false;
	st_log_new_producers(l);
	if (st_producers_read(l->hot->producers, snapshot, companion) != RK_OK) {
		st_producers_free(l->hot->producers);
		l->hot->producers = NULL;
		return false;
	}
	st_producers_track_from(l->hot->producers, (int64_t)rk_get64(point + END));
	return true;
}
