/* ring_read.c - finds the frames of a journal (storage/commit/ring.h) after a crash.
 *
 * The first frames of the zones lead to the last frame, which says which are needed. Only those are read. If anything
 * contradicts that picture, or the file has no zones, every block is searched instead: a copy is right whatever its
 * age, so damage hides nothing but itself. */
#include "storage/log/log_in.h"
#include "base/device.h"
#include "base/logging/rare.h"
#include "base/mem.h"

struct reader {
	struct st_redo *redo;
	const char *path;
	uint64_t size;
	uint64_t *number; /* of the frames whose entries were taken */
	uint32_t count, cap;
	uint64_t last_pos;
	uint32_t last_len;
	enum rk_err err; /* of the first read that failed */
};

void
st_redo_forget(struct st_dir *d)
{
	struct st_redo *r = d->redo;

	if (r == NULL)
		return;
	if (r->file != NULL)
		rk_file_drop(r->file);
	rk_mem_put(r->bytes);
	rk_mem_put(r->copy);
	rk_mem_put(r->ring.zone);
	rk_mem_put(r);
	d->redo = NULL;
}

static bool
read_bytes(struct reader *x, uint64_t pos, uint32_t len)
{
	return x->err == RK_OK && pos + len <= x->size
	    && (x->err = rk_file_read(x->redo->file, pos, x->redo->bytes, len)) == RK_OK;
}

/* Returns the length of the intact frame at pos, or 0. */
static uint32_t
read_frame(struct reader *x, uint64_t pos, bool any_secret)
{
	const uint8_t *p = x->redo->bytes;

	if (!read_bytes(x, pos, ST_WRITE_HEAD) || (!any_secret && rk_get64(p) != x->redo->ring.secret))
		return 0;
	uint32_t len = rk_get32(p + 12);
	if (len < ST_WRITE_HEAD || len > ST_WRITE_MAX || !read_bytes(x, pos, len))
		return 0;
	if (rk_get32(p + 8) == st_journal_crc(p, len))
		return len;
	RK_RARE("journal: a write is torn or partly overwritten");
	return 0;
}

static void
take_entries(struct st_redo *r, uint64_t pos, uint32_t len)
{
	for (uint32_t in = ST_WRITE_HEAD; len - in >= ST_COPY_HEAD;) {
		const uint8_t *p = r->bytes + in;
		struct st_redo_copy c = { rk_get64(p), pos + in + ST_COPY_HEAD, rk_get32(p + 8), rk_get32(p + 12) };
		if (c.len > len - in - ST_COPY_HEAD || c.pos > INT32_MAX - c.len)
			return;
		*(struct st_redo_copy *)rk_mem_room((void **)&r->copy, r->copies++, &r->copy_cap, sizeof c) = c;
		in += ST_COPY_HEAD + c.len;
	}
}

/* Notes the last frame, and takes the entries of the frames from that number on. */
static void
search(struct reader *x, uint64_t pos, uint64_t end, uint64_t from)
{
	struct st_redo *r = x->redo;

	for (; pos < end && x->err == RK_OK; pos += RK_BLOCK) {
		uint32_t len = read_frame(x, pos, false);
		if (len == 0)
			continue;
		uint64_t number = rk_get64(r->bytes + 16);
		if (number > r->ring.last) {
			r->ring.last = number;
			r->ring.oldest = rk_get64(r->bytes + 24);
			x->last_pos = pos;
			x->last_len = len;
		}
		if (number >= from) {
			*(uint64_t *)rk_mem_room((void **)&x->number, x->count++, &x->cap, sizeof number) = number;
			take_entries(r, pos, len);
		}
		pos += (len - 1) / RK_BLOCK * RK_BLOCK;
	}
}

static bool
has_needed_frames(const struct reader *x)
{
	const struct st_ring_position *ring = &x->redo->ring;
	uint64_t found = 0;

	for (uint32_t i = 0; i < x->count; i++)
		found += x->number[i] >= ring->oldest;
	return ring->last == 0 || found == ring->last - ring->oldest + 1;
}

/* --- zones */

static uint64_t
zone_pos(const struct st_ring_position *ring, uint32_t zone)
{
	return ST_ZONES_AT + (uint64_t)zone * ring->zone_bytes;
}

/* A zone without an intact first frame may be the newest one, damaged. */
static void
find_last_frame(struct reader *x)
{
	struct st_ring_position *ring = &x->redo->ring;

	for (uint32_t i = 0; i < ring->zones; i++) {
		if (read_frame(x, zone_pos(ring, i), true) == 0)
			search(x, zone_pos(ring, i), zone_pos(ring, i + 1), UINT64_MAX);
		else if (rk_get64(x->redo->bytes) == ring->secret)
			ring->zone[i].first = rk_get64(x->redo->bytes + 16);
		if (ring->zone[i].first > ring->zone[ring->current].first)
			ring->current = i;
	}
	search(x, zone_pos(ring, ring->current), zone_pos(ring, ring->current + 1), UINT64_MAX);
}

/* False: the zones do not form a ring that a writer could have left. */
static bool
read_zones(struct reader *x)
{
	struct st_ring_position *ring = &x->redo->ring;
	const struct rk_world *world = x->redo->file->env->world;
	bool has_oldest = false, has_free = false;

	ring->zones = (uint32_t)((x->size - ST_ZONES_AT) / ring->zone_bytes);
	ring->zone = rk_mem_get(ring->zones * sizeof *ring->zone);
	find_last_frame(x);
	if (ring->last == 0)
		return true;
	for (uint32_t i = 0; i < ring->zones; i++) {
		has_oldest |= ring->zone[i].first == ring->oldest;
		has_free |= ring->zone[i].first < ring->oldest;
		if (ring->zone[i].first >= ring->oldest && world->job_prefetch != NULL)
			world->job_prefetch(x->path, zone_pos(ring, i), ring->zone_bytes);
	}
	uint64_t last = ring->last, start = zone_pos(ring, ring->current);
	for (uint32_t i = 0; i < ring->zones; i++)
		if (ring->zone[i].first >= ring->oldest)
			search(x, zone_pos(ring, i), zone_pos(ring, i + 1), ring->oldest);
	uint64_t end = (x->last_pos + x->last_len + RK_BLOCK - 1) / RK_BLOCK * RK_BLOCK;
	ring->used = (uint32_t)(end - start);
	return ring->last == last && ring->oldest > 0 && has_oldest && has_needed_frames(x) && x->last_pos >= start
	    && end - start + (has_free ? 0 : RK_BLOCK) <= ring->zone_bytes;
}

/* The last write may have been interrupted, or may have failed. Every earlier one is durable. */
static bool
last_frame_is_durable(struct reader *x)
{
	struct rk_file *f = x->redo->file;

	if (rk_file_sync_wait(f) != RK_OK || rk_file_pin(f) != RK_OK)
		return false;
	enum rk_err err = rk_job_verify(f, x->last_pos, x->last_len);
	rk_file_unpin(f);
	return err == RK_OK;
}

/* --- the file */

static bool
has_zones(const uint8_t *header)
{
	return rk_get32(header + ST_ZONED_HEAD - 4) == rk_crc32c(0, header, ST_ZONED_HEAD - 4);
}

static const char *
read_file(struct reader *x, const struct st_dir *d)
{
	struct st_redo *r = x->redo;
	const uint8_t *h = r->bytes;

	if (!read_bytes(x, 0, ST_ZONED_HEAD))
		return "is missing or empty";
	if (rk_get32(h) != rk_crc32c(0, h + 4, ST_JOURNAL_HEAD - 4))
		return "has a corrupt header";
	if (rk_get32(h + 4) != ST_JOURNAL_VERSION)
		return "was written by a later release";
	if (memcmp(h + 8, d->id.id, sizeof d->id.id) != 0)
		return "belongs to another directory";
	r->ring.secret = rk_get64(h + 24);
	r->ring.zone_bytes = has_zones(h) ? rk_get32(h + ST_JOURNAL_HEAD) / RK_BLOCK * RK_BLOCK : 0;
	bool truncated = x->size < rk_get64(h + 32);
	if (read_bytes(x, RK_BLOCK, ST_ZONED_HEAD) && has_zones(h) && rk_get64(h + 24) == r->ring.secret)
		truncated |= x->size < rk_get64(h + 32);
	if (!truncated && r->ring.zone_bytes > 0 && x->size >= zone_pos(&r->ring, 1) && x->size <= UINT32_MAX
	    && read_zones(x)) {
		r->continuable = r->ring.last > 0 && last_frame_is_durable(x);
		return NULL;
	}
	r->copies = x->count = 0;
	search(x, RK_BLOCK, x->size, 0);
	return truncated ? "is truncated" : has_needed_frames(x) ? NULL : "has a corrupt entry";
}

static int
by_place(const void *a, const void *b)
{
	const struct st_redo_copy *x = a, *y = b;

	return x->tag != y->tag ? (x->tag > y->tag) - (x->tag < y->tag) : (x->pos > y->pos) - (x->pos < y->pos);
}

enum rk_err
st_ring_read(struct st_dir *d, const char *path, const char **wrong)
{
	rk_assert(d->magic == ST_DIR_MAGIC && d->redo == NULL);
	struct st_redo *r = d->redo = rk_new(struct st_redo);
	struct reader x = { .redo = r, .path = path };
	enum rk_err err = rk_file_open(d->env, path, RK_OPEN_READ, &r->file);

	r->bytes = rk_mem_grow(NULL, ST_WRITE_MAX);
	x.err = err == RK_OK ? rk_file_size(r->file, &x.size) : err == RK_NOT_FOUND ? RK_OK : err;
	*wrong = read_file(&x, d);
	rk_mem_put(x.number);
	if (x.err != RK_OK)
		st_redo_forget(d);
	else if (r->copies > 1)
		qsort(r->copy, r->copies, sizeof r->copy[0], by_place);
	return x.err == RK_NOT_FOUND ? RK_KAFKA_STORAGE_ERROR : x.err;
}
