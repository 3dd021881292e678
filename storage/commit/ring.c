/* ring.c - see ring.h. */
#include "storage/log/log_in.h"
#include "base/direct/tail.h"
#include "base/logging/rare.h"
#include "base/mem.h"

enum {
	ZONE_BYTES = 4 << 20, /* or a quarter of a smaller journal */
	ZONES_MIN = 2,
	ERASE_BYTES = 128 << 10, /* of one write, which a commit may have to wait for */
	TIDY_MS = 2000,
};

bool
st_journal_path(const struct st_dir *d, char to[PATH_MAX])
{
	int n = snprintf(to, PATH_MAX, "%s/" ST_FILE_JOURNAL, d->path);

	rk_assert(d->magic == ST_DIR_MAGIC);
	return n > 0 && n < PATH_MAX;
}

bool
st_journal_remove(struct st_dir *d)
{
	char path[PATH_MAX];
	enum rk_err err = st_journal_path(d, path) ? rk_path_remove(d->env, path) : RK_KAFKA_STORAGE_ERROR;

	if (err == RK_OK)
		(void)st_replay_reserve_release(d);
	return err == RK_OK || err == RK_NOT_FOUND;
}

/* --- sizes */

static uint32_t
zone_bytes_of(const struct st_dir *d)
{
	return (uint32_t)rk_max(rk_min(d->journal_bytes / 4, ZONE_BYTES) / RK_BLOCK, 2) * RK_BLOCK;
}

static uint32_t
configured_zones(const struct st_dir *d)
{
	return (uint32_t)rk_max(d->journal_bytes / zone_bytes_of(d), ZONES_MIN);
}

static uint32_t
affordable_zones(const struct st_dir *d)
{
	struct rk_space space;

	if (rk_space_of(d->env, d->path, &space) != RK_OK)
		return 0;
	return (uint32_t)rk_min(configured_zones(d), space.free_bytes / RK_SPARE_DISK / zone_bytes_of(d));
}

static uint64_t
zone_pos(const struct st_ring *r, uint32_t zone)
{
	return ST_ZONES_AT + (uint64_t)zone * zone_bytes_of(r->dir);
}

bool
st_ring_hold_reserve(struct st_ring *r)
{
	return r->file == NULL || st_replay_reserve_hold(r->dir, zone_pos(r, r->at.zones));
}

uint64_t
st_ring_capacity(const struct st_ring *r)
{
	return r->state == ST_RING_OPEN ? (uint64_t)r->zones_max * r->at.zone_bytes : 0;
}

uint32_t
st_ring_payload_max(const struct st_ring *r)
{
	return (uint32_t)rk_min(zone_bytes_of(r->dir) - RK_BLOCK, ST_WRITE_MAX) - ST_WRITE_HEAD;
}

/* --- writes */

static uint32_t
start_write(struct st_ring *r, uint64_t pos, uint32_t len, rk_job *fill, rk_done *done, void *arg)
{
	uint32_t padded = (len + RK_BLOCK - 1) / RK_BLOCK * RK_BLOCK;

	rk_assert(!r->writing && padded <= ST_WRITE_HEAD + st_ring_payload_max(r));
	rk_assert(pos + padded <= zone_pos(r, r->at.zones));
	memset(r->frame.bytes + len, 0, padded - len);
	r->writing = true;
	r->tidying = false;
	r->len = ST_WRITE_HEAD;
	rk_file_keep(r->file, pos, r->frame.bytes, padded, fill, done, arg);
	return padded;
}

static void
write_header(struct st_ring *r, uint64_t pos, rk_done *done, void *arg)
{
	uint8_t *p = r->frame.bytes;

	rk_put32(p + 4, ST_JOURNAL_VERSION);
	memcpy(p + 8, r->dir->id.id, sizeof r->dir->id.id);
	rk_put64(p + 24, r->at.secret);
	rk_put64(p + 32, zone_pos(r, r->at.zones));
	rk_put32(p, rk_crc32c(0, p + 4, ST_JOURNAL_HEAD - 4));
	rk_put32(p + ST_JOURNAL_HEAD, r->at.zone_bytes);
	rk_put32(p + ST_ZONED_HEAD - 4, rk_crc32c(0, p, ST_ZONED_HEAD - 4));
	r->zones_noted = r->at.zones;
	(void)start_write(r, pos, ST_ZONED_HEAD, NULL, done, arg);
}

/* Always the first frame of a zone, so the zones that begin below it are not needed. */
static uint64_t
oldest_needed(const struct st_ring_position *at)
{
	uint64_t oldest = at->zone[at->current].first;

	for (uint32_t i = 0; i < at->zones; i++)
		if (at->zone[i].pins > 0 && at->zone[i].first < oldest)
			oldest = at->zone[i].first;
	rk_assert(oldest >= at->oldest);
	return oldest;
}

static void
head_frame(uint8_t *p, uint32_t len, uint64_t secret, uint64_t number, uint64_t oldest)
{
	rk_put64(p, secret);
	rk_put32(p + 12, len);
	rk_put64(p + 16, number);
	rk_put64(p + 24, oldest);
}

void
st_ring_seal(struct st_ring *r)
{
	rk_put32(r->frame.bytes + 8, st_journal_crc(r->frame.bytes, rk_get32(r->frame.bytes + 12)));
}

/* Returns the bytes of its padding. */
static uint32_t
write_frame(struct st_ring *r, rk_job *fill, rk_done *done, void *arg)
{
	struct st_ring_position *at = &r->at;
	struct st_zone *z = &at->zone[at->current];
	int64_t now_ms = rk_now(r->dir->env);
	uint32_t len = r->len;

	r->full = false;
	r->declaring = oldest_needed(at);
	head_frame(r->frame.bytes, len, at->secret, ++at->last, r->declaring);
	if (fill == NULL)
		st_ring_seal(r);
	uint32_t padded = start_write(r, zone_pos(r, at->current) + at->used, len, fill, done, arg);
	z->used = at->used += padded;
	rk_assert(at->used <= at->zone_bytes);
	if (len > ST_WRITE_HEAD) {
		z->since_ms = rk_min(z->since_ms, now_ms);
		r->tidy_ms = rk_min(r->tidy_ms, now_ms + TIDY_MS);
	}
	return padded - len;
}

uint32_t
st_ring_write(struct st_ring *r, rk_job *fill, rk_done *done, void *arg)
{
	if (r->state != ST_RING_OPEN || (r->len == ST_WRITE_HEAD && (!r->full || oldest_needed(&r->at) == r->at.oldest)))
		return 0;
	if (r->len == ST_WRITE_HEAD)
		RK_RARE("journal: an empty frame frees a zone");
	return write_frame(r, fill, done, arg);
}

/* The frames of the zones that are no longer needed become stale. */
static void
free_zones(struct st_ring_position *at)
{
	for (struct st_zone *z = at->zone; z < at->zone + at->zones; z++) {
		if (z->first >= at->oldest)
			continue;
		if (z->since_ms != INT64_MAX) {
			z->erase_ms = z->stale > z->used ? z->erase_ms : z->since_ms + ST_ERASE_MS;
			z->stale = (uint32_t)rk_max(z->stale, z->used);
		} else if (z->stale <= z->used) {
			z->stale = 0;
		}
		z->used = 0;
		z->since_ms = INT64_MAX;
	}
}

/* A new size is noted after a frame has made it durable. Otherwise a power failure would look like a truncation. */
void
st_ring_written(struct st_ring *r, enum rk_err err, rk_done *done, void *arg)
{
	rk_assert(r->writing);
	r->writing = false;
	r->state = err == RK_OK && r->state != ST_RING_HALTED ? ST_RING_OPEN : ST_RING_HALTED;
	if (r->state != ST_RING_OPEN)
		return;
	if (r->at.oldest != r->declaring) {
		r->at.oldest = r->declaring;
		free_zones(&r->at);
	}
	if (r->zones_noted < r->at.zones)
		write_header(r, RK_BLOCK, done, arg);
	else if (!r->tidying) /* under load, commits and these writes take turns */
		st_ring_tidy(r, done, arg);
}

/* --- zones */

static bool
grow(struct st_ring *r)
{
	uint64_t size = zone_pos(r, r->at.zones + 1);

	r->zones_max = (uint32_t)rk_max(affordable_zones(r->dir), r->at.zones);
	if (r->at.zones == r->zones_max)
		return false;
	if (st_replay_reserve_hold(r->dir, size) && rk_file_reserve(r->file, size) == RK_OK) {
		RK_RARE("journal: the file grows");
		r->at.zones++;
		return true;
	}
	r->zones_max = r->at.zones;
	(void)st_replay_reserve_hold(r->dir, zone_pos(r, r->at.zones));
	return false;
}

/* Direct writes from a huge page cost less CPU time. A directory that never fills a zone does without that memory. */
static void
use_huge_page(struct st_ring *r)
{
	struct rk_env *env = r->dir->env;

	if (r->frame.heap == NULL || r->at.zone_bytes < ZONE_BYTES || env->world->direct == NULL
	    || env->world->direct->page_new == NULL)
		return;
	struct rk_io_memory page = rk_io_memory_new(env, RK_HUGE_PAGE);
	if (page.bytes != NULL) {
		rk_io_memory_free(env, r->frame);
		r->frame = page;
	}
}

/* The first free zone, so that a light load keeps to a few. The number of zones: there is none. */
static uint32_t
free_zone(const struct st_ring_position *at)
{
	uint32_t i = 0;

	while (i < at->zones && at->zone[i].first >= at->oldest)
		i++;
	return i;
}

static void
enter_zone(struct st_ring_position *at, uint32_t i)
{
	rk_assert(i < at->zones && i != at->current && at->zone[i].pins == 0);
	at->zone[i].first = at->last + 1;
	at->current = i;
	at->used = 0;
}

static bool
next_zone(struct st_ring *r)
{
	uint32_t i = free_zone(&r->at);

	r->full = i == r->at.zones && (r->full || !grow(r));
	if (r->full)
		return false;
	enter_zone(&r->at, i);
	use_huge_page(r);
	return true;
}

bool
st_ring_make_room(struct st_ring *r, uint32_t bytes)
{
	rk_assert(r->state == ST_RING_OPEN && !r->writing && bytes <= st_ring_payload_max(r));
	if (r->len + bytes <= ST_WRITE_MAX && r->at.used + r->len + bytes + RK_BLOCK <= r->at.zone_bytes)
		return true;
	return r->len == ST_WRITE_HEAD && next_zone(r);
}

int32_t
st_ring_pin_current(struct st_ring *r)
{
	r->at.zone[r->at.current].pins++;
	return (int32_t)r->at.current;
}

int32_t
st_ring_pin_oldest(struct st_ring *r)
{
	uint32_t i = 0;

	while (i < r->at.zones && r->at.zone[i].first != r->at.oldest)
		i++;
	rk_assert(i < r->at.zones);
	r->at.zone[i].pins++;
	return (int32_t)i;
}

void
st_ring_unpin(struct st_ring *r, int32_t *zone)
{
	if (*zone == ST_NO_ZONE)
		return;
	rk_assert(r->at.zone[*zone].pins > 0);
	r->at.zone[*zone].pins--;
	*zone = ST_NO_ZONE;
}

/* --- erasing */

/* From the end, so that frames which are being written meet the zeros halfway. */
static void
erase(struct st_ring *r, uint32_t zone, rk_done *done, void *arg)
{
	struct st_zone *z = &r->at.zone[zone];
	uint32_t len = (uint32_t)rk_min(z->stale - z->used, rk_min(ERASE_BYTES, ST_WRITE_HEAD + st_ring_payload_max(r)));

	z->stale -= len;
	memset(r->frame.bytes, 0, len);
	if (z->stale == 0) {
		head_frame(r->frame.bytes, ST_WRITE_HEAD, 0, 0, 0);
		st_ring_seal(r);
	}
	(void)start_write(r, zone_pos(r, zone) + z->stale, len, NULL, done, arg);
}

void
st_ring_tidy(struct st_ring *r, rk_done *done, void *arg)
{
	struct st_ring_position *at = &r->at;
	int64_t now_ms = rk_now(r->dir->env);
	bool has_records = false;

	if (r->state != ST_RING_OPEN || now_ms < r->tidy_ms || r->dir->failed)
		return;
	rk_assert(!r->writing && r->len == ST_WRITE_HEAD);
	bool frees = oldest_needed(at) > at->oldest, has_block = at->used < at->zone_bytes;
	bool retires = now_ms - ST_RETIRE_MS >= at->zone[at->current].since_ms || (frees && !has_block);
	if ((retires &= free_zone(at) < at->zones))
		enter_zone(at, free_zone(at));
	if (retires || (frees && has_block))
		(void)write_frame(r, NULL, done, arg);
	for (uint32_t i = 0; i < at->zones && !r->writing; i++) {
		const struct st_zone *z = &at->zone[i];
		has_records |= z->since_ms != INT64_MAX || z->stale > z->used;
		if (z->stale > z->used && now_ms >= z->erase_ms)
			erase(r, i, done, arg);
	}
	r->tidying = r->writing;
	if (!r->writing)
		r->tidy_ms = has_records ? now_ms + TIDY_MS : INT64_MAX;
}

/* --- opening */

static void
set_position(struct st_ring *r, struct st_ring_position at)
{
	r->at = at;
	r->at.zone = rk_mem_get(configured_zones(r->dir) * sizeof *at.zone);
	for (uint32_t i = 0; i < configured_zones(r->dir); i++)
		r->at.zone[i].since_ms = INT64_MAX;
	r->declaring = at.oldest;
	r->len = ST_WRITE_HEAD;
}

/* Any block of an earlier process may have records, of any age. */
static void
inherit_zones(struct st_ring *r, const struct st_ring_position *at)
{
	int64_t since_ms = rk_now(r->dir->env) - ST_RETIRE_MS;

	for (uint32_t i = 0; i < at->zones; i++)
		r->at.zone[i] = (struct st_zone){ .first = at->zone[i].first, .used = i == at->current ? at->used : at->zone_bytes,
			.stale = at->zone_bytes, .since_ms = since_ms, .erase_ms = since_ms + ST_ERASE_MS };
	free_zones(&r->at);
}

bool
st_ring_continue(struct st_ring *r, const struct st_ring_position *at)
{
	if (r->state != ST_RING_CLOSED || at->zone_bytes != zone_bytes_of(r->dir) || at->zones < ZONES_MIN
	    || at->zones > configured_zones(r->dir))
		return false;
	if (r->at.zone == NULL) {
		set_position(r, *at);
		inherit_zones(r, at);
	}
	return r->at.secret == at->secret && r->at.last == at->last;
}

void
st_ring_open(struct st_ring *r, rk_done *done, void *arg)
{
	struct st_dir *d = r->dir;
	bool continues = r->at.zone != NULL;
	char path[PATH_MAX];

	rk_assert(r->state == ST_RING_CLOSED && r->file == NULL);
	r->zones_max = affordable_zones(d);
	if (r->zones_max < (zone_bytes_of(d) == ZONE_BYTES ? 2 : 1) * ZONES_MIN) /* a tiny disk has no megabytes to spare */
		return;
	if (r->frame.bytes == NULL)
		r->frame = rk_io_memory_new(d->env, ST_WRITE_HEAD + st_ring_payload_max(r));
	if (r->frame.bytes == NULL || !st_journal_path(d, path) || (!continues && !st_journal_remove(d))
	    || rk_file_open(d->env, path, RK_OPEN_BLOCKS, &r->file) != RK_OK)
		return;
	uint32_t zones = continues ? r->at.zones : rk_file_reserve(r->file, zone_pos(r, ZONES_MIN)) == RK_OK ? ZONES_MIN : 0;
	r->zones_max = (uint32_t)rk_max(r->zones_max, zones);
	if (zones == 0 || !st_replay_reserve_hold(d, zone_pos(r, zones))) {
		rk_file_drop(r->file);
		r->file = NULL;
	} else if (continues) {
		RK_RARE("journal: the ring continues after a crash");
		r->state = ST_RING_OPEN;
	} else if (rk_dir_sync(d->env, d->path) != RK_OK) { /* a tag without the journal's name would count as a loss */
		r->state = ST_RING_HALTED;
	} else {
		set_position(r, (struct st_ring_position){ .secret = rk_chance(d->env) | 1, .oldest = 1, .zones = zones,
		    .zone_bytes = zone_bytes_of(d) });
		r->at.zone[0].first = 1;
		r->state = ST_RING_OPENING;
		write_header(r, 0, done, arg);
	}
}

void
st_ring_free(struct st_ring *r)
{
	rk_io_memory_free(r->file == NULL ? r->dir->env : r->file->env, r->frame);
	if (r->file != NULL)
		rk_file_drop(r->file);
	rk_mem_put(r->at.zone);
	*r = (struct st_ring){ .dir = r->dir, .state = r->state == ST_RING_CLOSED ? ST_RING_CLOSED : ST_RING_HALTED };
}
