/* scrub.c - verifies one segment on a worker: see scrub.h.
 *
 * After a damaged batch the job searches for the next sound one: first where the damaged length points, then byte by
 * byte. The bytes in between are one damaged range. */
#include "storage/integrity/scrub.h"
#include "base/direct/tail.h"
#include "base/mem.h"
#include "storage/log/log_in.h"

/* Each read delays the syncs that meet it on the device, so a few long reads disturb fewer requests than many short
 * ones. */
enum { STEP_BYTES = 1 << 20, SEARCH_BYTES = 128 << 10, LANE = 0x736372 };

struct st_scrub {
	struct st_scrubbed head;
	struct rk_env *env;
	struct st_epochs epochs; /* a copy, for the job */
	struct st_scan scan;     /* its file is held and pinned */
	int64_t stop_offset;
	uint32_t step_pos;       /* the step began here, or with a damaged range that begins here */
	struct st_damage damage; /* fault ST_SOUND: none; len 0: its end is not found yet */
	bool at_end;
	rk_done *done;
	void *arg;
};

bool
st_log_is_cold(const struct st_log *l)
{
	return l->hot == NULL;
}

bool
st_log_has_producers(const struct st_log *l)
{
	return l->hot != NULL && l->hot->producers != NULL;
}

/* --- the job */
static void
begin_damage(struct st_scrub *s, enum rk_err err)
{
	struct st_scan *scan = &s->scan;
	bool unreadable = err != RK_CORRUPT_MESSAGE && err != RK_TRUNCATED;

	s->damage = (struct st_damage){ .segment = s->head.segment, .pos = scan->at, .first_offset = scan->order.next,
		.fault = unreadable ? ST_UNREADABLE : scan->fault, .scrubbed = true };
	rk_assert(s->damage.fault != ST_SOUND);
	scan->pos = scan->at;
}

static void
end_damage(struct st_scrub *s, uint32_t pos, int64_t offset)
{
	rk_assert(pos > s->damage.pos);
	s->damage.len = pos - s->damage.pos;
	s->damage.end_offset = rk_max(offset, s->damage.first_offset);
	s->scan.pos = pos;
	s->scan.order.next = s->damage.end_offset;
}

/* RK_OK: a sound batch at pos ends the damaged range. */
static enum rk_err
try_resume(struct st_scrub *s, uint32_t pos)
{
	s->scan.pos = pos;
	enum rk_err err = st_scan_next(&s->scan);
	if (err == RK_OK)
		end_damage(s, pos, kp_batch_base(s->scan.batch));
	return err;
}

static void
search(struct st_scrub *s)
{
	struct st_scan *scan = &s->scan;
	uint32_t pos = scan->pos;

	if (pos == s->damage.pos && scan->len > 0 && try_resume(s, pos + scan->len) == RK_OK)
		return;
	for (uint32_t tried = 0; tried < SEARCH_BYTES && scan->size - pos > KP_BATCH_HEAD; tried++) {
		enum rk_err err = try_resume(s, ++pos);
		if (err == RK_OK)
			return;
		if (err != RK_CORRUPT_MESSAGE && err != RK_TRUNCATED && err != RK_UNSUPPORTED_FOR_MESSAGE_FORMAT) {
			pos = (uint32_t)rk_min((int64_t)pos + SEARCH_BYTES, scan->size);
			break;
		}
	}
	scan->pos = pos;
	if (scan->size - pos <= KP_BATCH_HEAD)
		end_damage(s, scan->size, scan->order.end);
}

static void
verify(void *arg)
{
	struct st_scrub *s = arg;
	struct st_scan *scan = &s->scan;

	/* A step ends after one read, unless that read has reached the end of the segment. */
	while (s->damage.fault == ST_SOUND && !s->at_end && (scan->bytes_read == 0 || scan->from + scan->have == scan->size)) {
		enum rk_err err = st_scan_next(scan);
		if (err == RK_KAFKA_STORAGE_ERROR) /* a read error may be temporary */
			err = st_scan_next(scan);
		/* Bytes after the last offset of the segment are preallocated space. */
		s->at_end = err == RK_NOT_FOUND || err == RK_UNSUPPORTED_FOR_MESSAGE_FORMAT
			    || scan->order.next >= scan->order.end;
		if (err != RK_OK && !s->at_end)
			begin_damage(s, err);
	}
	if (s->damage.fault != ST_SOUND)
		search(s);
}

/* --- the loop */
/* The index entry before the offset, if its batch is there. Otherwise the start of the segment. */
static uint32_t
start_pos(struct st_log *l, struct st_segment *g, int64_t offset, int64_t *next)
{
	uint8_t entry[ST_OFFSETS], head[KP_BATCH_HEAD];
	uint32_t index;

	*next = g->base;
	if (offset <= g->base || st_segment_indexed(l, g) != RK_OK || st_segment_open(l, g, false) != RK_OK
	    || st_index_floor(&g->offsets, offset - g->base - 1, entry, &index) != RK_OK)
		return 0;
	uint32_t pos = rk_get32(entry + 4);
	if ((int64_t)pos + KP_BATCH_HEAD > g->bytes || rk_file_read(g->log, pos, head, sizeof head) != RK_OK
	    || kp_batch_base(head) < g->base || kp_batch_last_delta(head) < 0
	    || kp_batch_base(head) != g->base + (int32_t)rk_get32(entry) - kp_batch_last_delta(head))
		return 0;
	*next = kp_batch_base(head);
	return pos;
}

static struct st_segment *
choose_segment(struct st_log *l, int64_t offset, bool suspicion)
{
	if (st_log_broken(l) || offset >= l->end || st_log_warm(l) != RK_OK)
		return NULL;
	struct st_segment *g = &l->hot->seg[st_log_floor(l, offset)];
	while (g != st_log_active(l) && g->bytes == 0)
		g++;
	return g->bytes > 0 && (g != st_log_active(l) || suspicion || l->synced == l->end) ? g : NULL;
}

static struct st_scrub *
begin(struct st_log *l, int64_t offset, bool suspicion)
{
	char path[PATH_MAX];
	struct rk_file *file;
	int64_t next;

	rk_assert(l->scrubbed == NULL);
	struct st_segment *g = choose_segment(l, offset, suspicion);
	if (g != NULL && g->log != NULL && rk_tail_end(g->log, false) != RK_OK) /* the scrub reads the file itself */
		return NULL;
	if (g == NULL || !st_segment_path(l, g->base, ST_FILE_SEGMENT, path)
	    || rk_file_open(st_log_env(l), path, RK_OPEN_READ, &file) != RK_OK)
		return NULL;
	if (rk_file_pin(file) != RK_OK) {
		rk_file_drop(file);
		return NULL;
	}
	uint32_t pos = start_pos(l, g, offset, &next);
	struct st_scrub *s = rk_new(struct st_scrub);
	s->head = (struct st_scrubbed){ l, g->base };
	s->env = st_log_env(l);
	s->stop_offset = suspicion ? offset + 1 : INT64_MAX;
	s->step_pos = pos;
	st_epochs_copy(&s->epochs, &l->hot->epochs);
	st_scan_begin_job(&s->scan, file, g, pos, STEP_BYTES);
	s->scan.order = st_segment_order(l, g, next);
	s->scan.order.epochs = &s->epochs;
	l->scrubbed = &s->head;
	return s;
}

struct st_scrub *
st_scrub_begin(struct st_log *l, int64_t offset, bool suspicion)
{
	return begin(l, rk_max(offset, st_log_local_start(l)), suspicion);
}

struct st_scrub *
st_scrub_begin_segment(struct st_log *l, int64_t base)
{
	return st_log_warm(l) == RK_OK && base >= l->hot->seg[0].base ? begin(l, base, false) : NULL;
}

static void
verified(void *arg, enum rk_err err)
{
	const struct st_scrub *s = arg;

	s->done(s->arg, err);
}

void
st_scrub_step(struct st_scrub *s, rk_done *done, void *arg)
{
	rk_assert(s->damage.len == 0 && !s->at_end);
	s->scan.bytes_read = 0;
	s->done = done;
	s->arg = arg;
	rk_work(s->env, LANE, verify, verified, s);
}

static void
report(const struct st_log *l, const struct st_damage *d)
{
	char path[PATH_MAX];

	rk_say(RK_ERROR,
	    "%s/%020" PRId64 ".log is corrupt at position %" PRIu32 " (%" PRIu32 " bytes, offsets "
	    "%" PRId64 " to %" PRId64 "): %s. The broker repairs the range if another replica has it, and serves all other "
	    "offsets. Check the disk; see doc/recovery.md.",
	    st_log_path(l, path), d->segment, d->pos, d->len, d->first_offset, d->end_offset - 1, st_fault_text(d->fault));
}

struct st_scrub_result
st_scrub_collect(struct st_scrub *s)
{
	struct st_log *l = s->head.log;
	struct st_scrub_result result = { .bytes = s->scan.bytes_read, .offset = -1, .over = true };

	if (l == NULL)
		return result;
	uint32_t sound_end = s->damage.fault != ST_SOUND ? s->damage.pos : s->scan.pos;
	st_damage_clear(l, s->head.segment, s->step_pos, sound_end);
	s->step_pos = sound_end;
	if (s->damage.len > 0) {
		report(l, &s->damage);
		result.damaged = true;
		result.new_damage = st_damage_add(l, &s->damage);
		s->step_pos = s->scan.pos;
		s->damage = (struct st_damage){ .fault = ST_SOUND };
	}
	result.offset = s->at_end ? s->scan.order.end : s->scan.order.next;
	result.over = s->at_end || (s->damage.fault == ST_SOUND && s->scan.order.next > s->stop_offset);
	return result;
}

void
st_scrub_free(struct st_scrub *s)
{
	if (s->head.log != NULL)
		s->head.log->scrubbed = NULL;
	rk_file_unpin(s->scan.file);
	rk_file_drop(s->scan.file);
	st_scan_end(&s->scan);
	st_epochs_free(&s->epochs);
	rk_mem_put(s);
}
