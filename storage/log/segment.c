/* segment.c - a segment's files, and finding a batch in it. */
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "base/direct/tail.h"
#include "base/limits/limit.h"
#include "protocol/batch.h"

enum { TXN_EACH = 34, TXN_MAX = 64 << 20, MODIFIED_SLACK_MS = 1000 };

void
st_segment_init(struct st_segment *s, int64_t base)
{
	rk_assert(base >= 0);
	*s = (struct st_segment){.base = base, .max_ms = -1, .max_last = -1, .first_ms = -1};
	st_index_init(&s->offsets, ST_OFFSETS);
	st_index_init(&s->times, ST_TIMES);
}

void
st_segment_close(struct st_segment *s)
{
	if (s->log != NULL) {
		rk_tail_close(s->log); /* an error breaks the log */
		rk_file_drop(s->log);
	}
	s->log = NULL;
	st_index_close(&s->offsets);
	st_index_close(&s->times);
}

/* To the callers, RK_NOT_FOUND would mean that the segment has no such record, and they would go on to the next one. */
static enum rk_err
unless_lost(struct st_log *l, const struct st_segment *s, enum rk_err err)
{
	char path[PATH_MAX];

	if (err != RK_NOT_FOUND)
		return err;
	if (!st_log_broken(l)) /* that was logged, and the journal has what a failed write left out */
		rk_say_limited(&l->dir->damage_lines, rk_now(st_log_env(l)), RK_ERROR, "%s/%020" PRId64 ".log is missing or too "
		    "short, so some of its records cannot be served. Check the disk; see doc/recovery.md.", st_log_path(l, path),
		    s->base);
	return RK_KAFKA_STORAGE_ERROR;
}

enum rk_err
st_segment_open(struct st_log *l, struct st_segment *s, bool make)
{
	char path[PATH_MAX];

	rk_assert(s->base >= 0);
	if (s->log != NULL)
		return RK_OK;
	if (!st_segment_path(l, s->base, ST_FILE_SEGMENT, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err =
	    rk_file_open(st_log_env(l), path, make ? RK_OPEN_CREATE : RK_OPEN_WRITE, &s->log);
	if (err != RK_OK)
		s->log = NULL;
	return unless_lost(l, s, err);
}

/* --- indexes */
static const char *
suffix_of(const struct st_index *x)
{
	return x->width == ST_OFFSETS ? ST_FILE_OFFSET_INDEX : ST_FILE_TIME_INDEX;
}

/* Makes sure that there is a file to write entries to. A file that should be empty is made so: it
 * may be a leftover of a segment of the same name. */
static enum rk_err
index_file(struct st_log *l, struct st_segment *s, struct st_index *x)
{
	char path[PATH_MAX];
	uint64_t size;

	rk_assert(x == &s->offsets || x == &s->times);
	if (x->file != NULL)
		return RK_OK;
	if (!st_segment_path(l, s->base, suffix_of(x), path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_index_open(x, st_log_env(l), path, true);
	st_durable_names_changed(l);
	if (err == RK_OK && x->written == 0)
		err = rk_file_size(x->file, &size);
	if (err == RK_OK && x->written == 0 && size > 0)
		err = rk_file_truncate(x->file, 0);
	if (err != RK_OK && x->file != NULL) { /* the next call empties it */
		rk_file_drop(x->file);
		x->file = NULL;
	}
	return err;
}

enum rk_err
st_segment_remove_indexes(struct st_log *l, struct st_segment *s)
{
	struct st_index *both[] = {&s->offsets, &s->times};
	char path[PATH_MAX];
	enum rk_err err = RK_OK;

	for (uint32_t i = 0; (err == RK_OK || err == RK_NOT_FOUND) && i < rk_countof(both); i++) {
		rk_assert(both[i]->file != NULL || both[i]->written == 0);
		if (both[i]->file == NULL && st_segment_path(l, s->base, suffix_of(both[i]), path))
			err = st_dir_unlink(l->dir, path);
	}
	return err == RK_NOT_FOUND ? RK_OK : err;
}

/* The first write of an index comes early, by an amount that differs between logs. Otherwise logs with equal rates
 * would all have indexes to sync in the same cycle of the checkpoint. */
static bool
buffer_is_full(const struct st_log *l, const struct st_index *x)
{
	const struct st_entry *e = l->entry;
	uint32_t early = x->written > 0 ? 0 : rk_crc32c((uint32_t)e->partition, e->topic, strlen(e->topic));

	return rk_limit_reached(INDEX_BUFFER_ENTRIES, x->waiting + early % (uint32_t)rk_limit(INDEX_BUFFER_ENTRIES));
}

/* A failed write loses entries, which only makes searches read more. */
static void
put(struct st_log *l, struct st_segment *s, struct st_index *x, const uint8_t *entry)
{
	if (!buffer_is_full(l, x) || (index_file(l, s, x) == RK_OK && st_index_flush(x) == RK_OK))
		st_index_put(x, entry);
}

/* A time entry is added only when the largest timestamp grew since the last one. */
static bool
next_time_entry(const struct st_segment *s, uint8_t entry[ST_TIMES])
{
	if (s->max_ms < 0
	    || (st_index_count(&s->times) > 0
		&& s->max_ms <= st_index_key(&s->times, s->times.last)))
		return false;
	rk_put64(entry, (uint64_t)s->max_ms);
	rk_put32(entry + 8, (uint32_t)(s->max_last - s->base));
	return true;
}

void
st_segment_note(
    struct st_log *l, struct st_segment *s, const uint8_t *batch, uint32_t pos, uint32_t len)
{
	int64_t ms = kp_batch_max_ms(batch), last = kp_batch_last(batch);
	uint8_t entry[ST_TIMES];

	rk_assert(len > 0 && pos <= INT32_MAX);
	rk_assert(last >= s->base && last - s->base <= INT32_MAX && s->ms_known);
	if (pos == 0)
		s->first_ms = ms;
	if (ms > s->max_ms) {
		s->max_ms = ms;
		s->max_last = last;
	}
	if (s->since_entry > l->rules->index_interval_bytes) {
		rk_put32(entry, (uint32_t)(last - s->base));
		rk_put32(entry + 4, pos);
		put(l, s, &s->offsets, entry);
		if (next_time_entry(s, entry))
			put(l, s, &s->times, entry);
		s->since_entry = 0;
	}
	s->since_entry += len;
	st_resume_note(l, s, batch, pos);
}

/* The last entry of a time index stands for the segment's largest timestamp, so a file that lacks it would let
 * retention delete the segment early. Without the file the index is rebuilt when the segment is next opened. */
static void
drop_times(struct st_log *l, struct st_segment *s)
{
	char path[PATH_MAX];

	st_index_close(&s->times);
	s->times.known = true;
	if (st_segment_path(l, s->base, ST_FILE_TIME_INDEX, path))
		(void)!st_durable_remove(l, path);
}

enum rk_err
st_segment_finish(struct st_log *l, struct st_segment *s)
{
	uint8_t entry[ST_TIMES];

	rk_assert(s->ms_known);
	if (next_time_entry(s, entry))
		st_index_put(&s->times, entry);
	enum rk_err err = index_file(l, s, &s->offsets);
	if (err == RK_OK)
		err = index_file(l, s, &s->times);
	if (err == RK_OK)
		err = st_index_flush(&s->offsets);
	if (err == RK_OK)
		err = st_index_flush(&s->times);
	if (err != RK_OK)
		drop_times(l, s);
	return err;
}

/* A start trusts the time index of a closed segment, so a rebuilt one gets its name only when it is complete and
 * durable. Until then it has a name that every start removes. */
static void
begin_times_draft(struct st_log *l, struct st_segment *s)
{
	char path[PATH_MAX];

	drop_times(l, s);
	if (!st_segment_path(l, s->base, ST_FILE_TIME_INDEX ".draft" ST_FILE_DELETED, path))
		return;
	if (st_index_open(&s->times, st_log_env(l), path, true) != RK_OK || rk_file_truncate(s->times.file, 0) != RK_OK)
		drop_times(l, s);
}

static void
install_times_draft(struct st_log *l, struct st_segment *s)
{
	char path[PATH_MAX];

	if (rk_file_sync_wait(s->times.file) != RK_OK || !st_segment_path(l, s->base, ST_FILE_TIME_INDEX, path)
	    || rk_file_rename(s->times.file, path) != RK_OK)
		drop_times(l, s);
}

/* Reads the whole segment's headers and makes both indexes from them. */
static enum rk_err
make_indexes(struct st_log *l, struct st_segment *s)
{
	struct st_scan scan;
	enum rk_err err = st_segment_open(l, s, false);

	if (err != RK_OK)
		return err;
	rk_say(RK_INFO,
	    "%s/%s-%" PRId32 ": the indexes of segment %020" PRId64 " are missing or corrupt. Rebuilding them from "
	    "%" PRIu32 " bytes of records.", l->dir->path, l->entry->topic, l->entry->partition, s->base, s->bytes);
	s->rebuilt = true;
	l->hot->listed_below = rk_min(l->hot->listed_below, s->base);
	st_resume_distrust(l, s);
	st_index_close(&s->offsets);
	st_index_close(&s->times);
	s->offsets.known = s->times.known = s->ms_known = true;
	s->max_ms = s->max_last = s->first_ms = -1;
	s->since_entry = 0;
	rk_assert(st_index_count(&s->offsets) == 0 && st_index_count(&s->times) == 0);
	if (s != st_log_active(l))
		begin_times_draft(l, s);
	st_scan_begin(&scan, s, 0, s->base, false);
	scan.order.end = s == st_log_active(l) ? INT64_MAX : s[1].base;
	while ((err = st_scan_next(&scan)) == RK_OK || (err == RK_CORRUPT_MESSAGE && st_scan_skip(&scan)))
		if (err == RK_OK)
			st_segment_note(l, s, scan.batch, scan.at, scan.len);
	if (err != RK_NOT_FOUND)
		rk_say(RK_ERROR,
		    "%s/%s-%" PRId32 ": segment %020" PRId64 " has no valid batch at position %" PRIu32 ", so its later records "
		    "cannot be served. Check the disk; see doc/recovery.md, \"Damaged records\".",
		    l->dir->path, l->entry->topic, l->entry->partition, s->base, scan.at);
	st_scan_end(&scan);
	err = st_segment_finish(l, s);
	if (err == RK_OK && s != st_log_active(l))
		install_times_draft(l, s);
	return err == RK_NO_SPACE ? RK_OK : err; /* without indexes it is only read more slowly */
}

/* Seldom, and nothing to stop in the middle of: whoever is in haste waits, too. */
static enum rk_err
rebuild(struct st_log *l, struct st_segment *s)
{
	struct rk_lack *haste = st_log_env(l)->haste;

	st_log_env(l)->haste = NULL;
	enum rk_err err = make_indexes(l, s);
	st_log_env(l)->haste = haste;
	return err;
}

static enum rk_err
open_index(struct st_log *l, struct st_segment *s, struct st_index *x)
{
	char path[PATH_MAX];
	uint8_t entry[ST_TIMES];

	rk_assert(x == &s->offsets || x == &s->times);
	if (x->file != NULL || (x->known && x->written == 0))
		return RK_OK;
	if (!st_segment_path(l, s->base, suffix_of(x), path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_index_open(x, st_log_env(l), path, false);
	if (err == RK_OK && st_index_count(x) > 0) {
		memcpy(entry, x->last, x->width);
		if (x->width == ST_OFFSETS
		    && ((int32_t)rk_get32(entry) < 0 || rk_get32(entry + 4) >= s->bytes))
			err = RK_CORRUPT_MESSAGE;
		if (x->width == ST_TIMES
		    && ((int32_t)rk_get32(entry + 8) < 0 || (int64_t)rk_get64(entry) < 0))
			err = RK_CORRUPT_MESSAGE;
		/* An entry of zeros at the end: preallocated by a Kafka that was killed. */
		if (st_index_count(x) > 1 && st_index_key(x, entry) == 0)
			err = RK_CORRUPT_MESSAGE;
	}
	return err;
}

enum rk_err
st_segment_indexed(struct st_log *l, struct st_segment *s)
{
	enum rk_err err = open_index(l, s, &s->offsets);

	if (err == RK_OK)
		err = open_index(l, s, &s->times);
	return err == RK_NOT_FOUND || err == RK_CORRUPT_MESSAGE ? rebuild(l, s) : err;
}

enum rk_err
st_segment_times(struct st_log *l, struct st_segment *s)
{
	if (s->ms_known)
		return RK_OK;
	enum rk_err err = st_segment_indexed(l, s);
	if (err != RK_OK || s->ms_known)
		return err;
	if (st_index_count(&s->times) > 0) {
		s->max_ms = st_index_key(&s->times, s->times.last);
		s->max_last = s->base + (int32_t)rk_get32(s->times.last + 8);
	}
	s->ms_known = true;
	return RK_OK;
}

int64_t
st_segment_modified_ms(struct st_log *l, const struct st_segment *s)
{
	struct rk_env *e = st_log_env(l);
	char path[PATH_MAX];

	if (e->world->path_changed_ms == NULL || !st_segment_path(l, s->base, ST_FILE_SEGMENT, path))
		return -1;
	return s->log != NULL && s->log->tail != NULL ? rk_wall(e) : e->world->path_changed_ms(e, path);
}

/* An unreadable batch contradicts nothing, and must not stop retention. */
static enum rk_err
ignore_unreadable(enum rk_err err)
{
	return err == RK_NOT_FOUND || err == RK_CORRUPT_MESSAGE || err == RK_KAFKA_STORAGE_ERROR ? RK_OK : err;
}

enum rk_err
st_segment_check_time(struct st_log *l, struct st_segment *s, int64_t offset, int64_t ms)
{
	uint8_t head[KP_BATCH_HEAD];
	uint32_t pos, len;
	enum rk_err err = st_segment_find(l, s, rk_max(offset, s->base), &pos, &len);

	if (err == RK_OK)
		err = rk_file_read(s->log, pos, head, sizeof head);
	if (err == RK_OK && kp_batch_max_ms(head) > ms && !s->rebuilt)
		return rebuild(l, s);
	return ignore_unreadable(err);
}

/* After compaction, the last batch can end before the next segment begins. */
static enum rk_err
check_last_time(struct st_log *l, struct st_segment *s)
{
	int64_t end = s == st_log_active(l) ? l->end : s[1].base;
	uint32_t pos;
	enum rk_err err = st_segment_below(l, s, rk_max(end, s->base), &pos, &end);

	return err == RK_OK ? st_segment_check_time(l, s, end - 1, s->max_ms) : ignore_unreadable(err);
}

/* Usually the file's modification time agrees, and nothing is read. Otherwise the batch of the last entry shows a
 * changed entry, and the segment's last batch shows missing entries. */
enum rk_err
st_segment_confirm_times(struct st_log *l, struct st_segment *s)
{
	enum rk_err err = st_segment_times(l, s);

	if (err != RK_OK || s->ms_confirmed || s->bytes == 0)
		return err;
	int64_t modified = st_segment_modified_ms(l, s);
	if ((modified < 0 || modified - MODIFIED_SLACK_MS > s->max_ms)
	    && (err = st_segment_check_time(l, s, s->max_last, s->max_ms)) == RK_OK)
		err = check_last_time(l, s);
	s->ms_confirmed = err == RK_OK;
	if (err == RK_OK && st_log_env(l)->haste == NULL)
		st_account_segment(l, s);
	else
		l->hot->listed_below = rk_min(l->hot->listed_below, s->base);
	return err;
}

int64_t
st_segment_written_ms(struct st_log *l, struct st_segment *s)
{
	if (st_segment_times(l, s) != RK_OK)
		return INT64_MAX;
	int64_t ms = s->max_ms >= 0 ? s->max_ms : st_segment_modified_ms(l, s);
	return ms < 0 ? INT64_MAX : ms;
}

/* --- finding */
/* Where to begin to look for offset: at the last entry not above it; *last is the offset that it
 * gives for the batch there, -1: the segment's beginning. */
static enum rk_err
near(struct st_log *l, struct st_segment *s, int64_t offset, uint32_t *pos, int64_t *last)
{
	uint8_t entry[ST_OFFSETS];
	uint32_t i;

	*pos = 0;
	*last = -1;
	enum rk_err err = st_segment_indexed(l, s);
	if (err == RK_OK)
		err = st_index_floor(&s->offsets, offset - s->base, entry, &i);
	if (err == RK_OK) {
		*pos = rk_get32(entry + 4);
		*last = s->base + (int32_t)rk_get32(entry);
	}
	return err == RK_NOT_FOUND ? RK_OK : err;
}

static enum rk_err
walk(struct st_log *l, struct st_segment *s, int64_t from_offset, int64_t offset, struct st_spot *to)
{
	uint32_t pos;
	int64_t last;
	enum rk_err err = near(l, s, from_offset, &pos, &last);

	*to = (struct st_spot){.fault = ST_SOUND};
	if (err == RK_OK)
		err = st_segment_open(l, s, false);
	return err == RK_OK ? unless_lost(l, s, st_segment_lookup(l, s, pos, last, offset, to)) : err;
}

static enum rk_err
find(struct st_log *l, struct st_segment *s, int64_t from_offset, int64_t offset, struct st_spot *to)
{
	enum rk_err err = walk(l, s, from_offset, offset, to);

	rk_assert(from_offset <= offset);
	/* The index may be wrong. If the log itself is damaged, the index is kept: it leads past the damage. */
	if (err == RK_CORRUPT_MESSAGE && !s->rebuilt) {
		s->rebuilt = true;
		err = st_segment_headers_sound(l, s) ? rebuild(l, s) : RK_OK;
		if (err == RK_OK)
			err = walk(l, s, from_offset, offset, to);
	}
	if (err == RK_CORRUPT_MESSAGE && to->fault != ST_SOUND)
		st_damage_suspect(l, s->base, to->pos, rk_min(to->below, offset), to->fault);
	return err;
}

enum rk_err
st_segment_find_spot(struct st_log *l, struct st_segment *s, int64_t offset, struct st_spot *to)
{
	enum rk_err err = find(l, s, offset, offset, to);

	return err == RK_OK && to->len == 0 ? RK_NOT_FOUND : err;
}

enum rk_err
st_segment_find(
    struct st_log *l, struct st_segment *s, int64_t offset, uint32_t *pos, uint32_t *len)
{
	struct st_spot to;
	enum rk_err err = st_segment_find_spot(l, s, offset, &to);

	if (err != RK_OK)
		return err;
	*pos = to.pos;
	*len = to.len;
	return RK_OK;
}

/* A cut does not need the epoch of the first batch that it drops, and no replica can repair a divergent batch. */
static bool
only_next_epoch_is_damaged(struct st_segment *s, const struct st_spot *to, int64_t offset)
{
	uint8_t head[KP_BATCH_HEAD];

	return to->fault == ST_BAD_EPOCH && to->below == offset && rk_file_read(s->log, to->pos, head, sizeof head) == RK_OK
	    && kp_batch_base(head) == offset;
}

enum rk_err
st_segment_below(struct st_log *l, struct st_segment *s, int64_t offset, uint32_t *pos, int64_t *end)
{
	struct st_spot to;
	enum rk_err err = find(l, s, offset - 1, offset, &to);

	rk_assert(offset >= s->base);
	if (err != RK_OK && !(err == RK_CORRUPT_MESSAGE && only_next_epoch_is_damaged(s, &to, offset)))
		return err;
	*pos = to.pos;
	*end = to.below;
	rk_assert(*end >= s->base && *end <= offset);
	return RK_OK;
}

/* --- cutting */
/* How many entries of an index lie below: by the second field of a time entry, the first of an
 * offset entry. */
static enum rk_err
entries_below(struct st_index *x, int64_t relative, uint32_t *count)
{
	uint32_t lo = 0, hi = st_index_count(x);
	uint8_t entry[ST_TIMES];

	while (lo < hi) {
		uint32_t mid = lo + (hi - lo) / 2;
		enum rk_err err = st_index_get(x, mid, entry);
		if (err != RK_OK)
			return err;
		if ((int32_t)rk_get32(entry + (x->width == ST_TIMES ? 8 : 0)) < relative)
			lo = mid + 1;
		else
			hi = mid;
	}
	*count = lo;
	return RK_OK;
}

static enum rk_err
cut_index(struct st_index *x, int64_t relative)
{
	uint32_t count;
	enum rk_err err = entries_below(x, relative, &count);

	return err == RK_OK ? st_index_cut(x, count) : err;
}

enum rk_err
st_segment_first(struct st_log *l, struct st_segment *s)
{
	uint8_t head[KP_BATCH_HEAD];

	s->first_ms = -1;
	if (s->bytes < sizeof head)
		return RK_OK;
	enum rk_err err = st_segment_open(l, s, false);
	if (err == RK_OK)
		err = rk_file_read(s->log, 0, head, sizeof head);
	if (err == RK_OK)
		s->first_ms = kp_batch_max_ms(head);
	return err;
}

/* Whether the last offset entry names the batch that ends with its offset; *base is where that batch begins. */
static bool
last_entry_holds(struct st_segment *s, int64_t *base)
{
	uint8_t head[KP_BATCH_HEAD];
	uint32_t pos = rk_get32(s->offsets.last + 4);

	*base = s->base;
	if (st_index_count(&s->offsets) == 0)
		return true;
	if ((int64_t)pos + KP_BATCH_HEAD > s->bytes || rk_file_read(s->log, pos, head, sizeof head) != RK_OK
	    || kp_batch_last(head) != s->base + (int32_t)rk_get32(s->offsets.last))
		return false;
	*base = kp_batch_base(head);
	return true;
}

/* As st_scan_next, but a batch with a damaged base offset is recorded and stepped over if a sound one follows it. */
static enum rk_err
next_sound(struct st_log *l, struct st_scan *scan)
{
	enum rk_err err = st_scan_next(scan);
	struct st_damage d = {.segment = scan->base, .pos = scan->at, .len = scan->len, .first_offset = scan->next,
	    .fault = scan->fault};

	if (err != RK_CORRUPT_MESSAGE || !st_scan_skip(scan) || st_scan_next(scan) != RK_OK)
		return err;
	d.end_offset = kp_batch_base(scan->batch);
	if (st_damage_add(l, &d))
		st_damage_suspect(l, d.segment, d.pos, d.first_offset, d.fault);
	return RK_OK;
}

enum rk_err
st_segment_tail(struct st_log *l, struct st_segment *s, int64_t *end)
{
	struct st_scan scan;
	uint32_t from = 0;
	int64_t next = s->base;
	enum rk_err err = st_segment_first(l, s);

	if (err == RK_OK)
		err = st_segment_open(l, s, false);
	if (err == RK_OK && !last_entry_holds(s, &next) && (err = rebuild(l, s)) == RK_OK)
		(void)last_entry_holds(s, &next);
	if (err != RK_OK)
		return err;
	s->ms_known = true;
	s->max_ms = s->max_last = -1;
	if (st_index_count(&s->offsets) > 0 && st_index_count(&s->times) > 0) {
		from = rk_get32(s->offsets.last + 4);
		s->max_ms = st_index_key(&s->times, s->times.last);
		s->max_last = s->base + (int32_t)rk_get32(s->times.last + 8);
	}
	st_scan_begin(&scan, s, from, from > 0 ? next : 0, false);
	while ((err = next_sound(l, &scan)) == RK_OK) {
		st_resume_note(l, s, scan.batch, scan.at);
		if (kp_batch_max_ms(scan.batch) > s->max_ms) {
			s->max_ms = kp_batch_max_ms(scan.batch);
			s->max_last = kp_batch_last(scan.batch);
		}
	}
	s->since_entry = s->bytes - from;
	*end = scan.next;
	rk_assert(scan.next >= s->base && from <= s->bytes);
	st_scan_end(&scan);
	return err == RK_NOT_FOUND ? RK_OK : err;
}

/* After a resume point or a full disk, the time index lacks entries. Any batch after its last one can then have the
 * largest timestamp. Damaged batches are left to their readers. */
static enum rk_err
find_max_time(struct st_log *l, struct st_segment *s)
{
	struct st_scan scan;
	uint8_t head[KP_BATCH_HEAD];
	uint32_t pos;
	int64_t last;

	if (st_index_count(&s->times) == 0) /* st_segment_tail has read all batches */
		return RK_OK;
	enum rk_err err = near(l, s, s->base + (int32_t)rk_get32(s->times.last + 8), &pos, &last);
	if (err != RK_OK)
		return err;
	if ((int64_t)pos + KP_BATCH_HEAD > s->bytes || rk_file_read(s->log, pos, head, sizeof head) != RK_OK
	    || !st_order_is_header(head, s->bytes - pos) || kp_batch_base(head) > last)
		pos = 0; /* there is no index entry, or it is damaged */
	st_scan_begin(&scan, s, pos, s->base, false);
	while ((err = st_scan_next(&scan)) == RK_OK || (err == RK_CORRUPT_MESSAGE && st_scan_skip(&scan))) {
		int64_t ms = err == RK_OK ? kp_batch_max_ms(scan.batch) : INT64_MIN;
		if (ms > s->max_ms || (ms == s->max_ms && kp_batch_last(scan.batch) < s->max_last)) {
			s->max_ms = ms;
			s->max_last = kp_batch_last(scan.batch);
		}
	}
	st_scan_end(&scan);
	return err == RK_KAFKA_STORAGE_ERROR ? err : RK_OK;
}

enum rk_err
st_segment_cut(struct st_log *l, struct st_segment *s, uint32_t pos, int64_t offset)
{
	int64_t end, max_ms = s->max_ms, max_last = s->ms_known ? s->max_last : offset;

	rk_assert(pos <= s->bytes && offset >= s->base);
	st_damage_cancel_scrub(l, s->base, s->base);
	st_log_forget_checks(l);
	s->ms_confirmed = false;
	st_damage_clear(l, s->base, pos, UINT32_MAX);
	enum rk_err err = st_segment_indexed(l, s);
	if (err == RK_OK)
		err = st_segment_open(l, s, false);
	if (err == RK_OK)
		err = cut_index(&s->offsets, offset - s->base);
	if (err == RK_OK)
		err = cut_index(&s->times, offset - s->base);
	if (err == RK_OK)
		err = rk_file_truncate(s->log, pos);
	if (err != RK_OK)
		return err;
	s->bytes = pos;
	err = st_segment_tail(l, s, &end);
	rk_assert(s->bytes == pos);
	if (max_last < offset && max_ms >= s->max_ms) {
		s->max_ms = max_ms;
		s->max_last = max_last;
	} else if (err == RK_OK) {
		err = find_max_time(l, s);
	}
	return err == RK_OK ? st_segment_cut_aborted(l, s, offset) : err;
}

/* --- aborted transactions */
enum rk_err
st_segment_abort(struct st_log *l, struct st_segment *s, const struct st_aborted *a)
{
	char path[PATH_MAX];
	uint8_t entry[TXN_EACH];
	struct rk_file *f;
	uint64_t size;

	rk_assert(a->producer_id >= 0 && a->last >= s->base);
	rk_assert(a->first >= 0 && a->last >= a->first);
	if (!st_segment_path(l, s->base, ST_FILE_TXN_INDEX, path))
		return RK_KAFKA_STORAGE_ERROR;
	rk_put16(entry, 0);
	rk_put64(entry + 2, (uint64_t)a->producer_id);
	rk_put64(entry + 10, (uint64_t)a->first);
	rk_put64(entry + 18, (uint64_t)a->last);
	rk_put64(entry + 26, (uint64_t)a->stable);
	s->txn_none = false;
	l->hot->aborted_end = rk_max(l->hot->aborted_end, a->last + 1);
	enum rk_err err = rk_file_open(st_log_env(l), path, RK_OPEN_CREATE, &f);
	if (err != RK_OK)
		return err;
	err = rk_file_size(f, &size);
	if (err == RK_OK && st_check_aborts_size(l, s, size)
	    && (err = rk_file_write(f, size - size % TXN_EACH, entry, sizeof entry)) == RK_OK)
		s->aborts_bytes = (uint32_t)(size - size % TXN_EACH + TXN_EACH);
	rk_file_drop(f);
	st_durable_written(s, ST_FILE_ABORTS);
	if (err == RK_OK && size == 0)
		st_durable_names_changed(l);
	return err;
}

enum rk_err
st_segment_aborted(struct st_log *l, struct st_segment *s, struct rk_arena *a,
    struct st_aborted **out, uint32_t *count)
{
	char path[PATH_MAX];
	struct rk_str text;

	*count = 0;
	*out = NULL;
	if (s->txn_none)
		return RK_OK;
	if (!st_segment_path(l, s->base, ST_FILE_TXN_INDEX, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_env_slurp(st_log_env(l), path, a, &text);
	if ((err == RK_OK || err == RK_NOT_FOUND) && !st_check_aborts_match(l, s, err == RK_OK ? text : RK_STR_NULL))
		return RK_KAFKA_STORAGE_ERROR;
	s->txn_none = err == RK_NOT_FOUND;
	if (err != RK_OK)
		return s->txn_none ? RK_OK : err;
	uint32_t n = (uint32_t)text.len / TXN_EACH;
	struct st_aborted *to = rk_arena_get(a, n, sizeof *to);
	if (to == NULL)
		return RK_NO_MEMORY;
	/* Lines that do not ascend never reached the disk; a start cuts them off. */
	for (uint32_t i = 0; i < n; i++) {
		const char *at = text.at + (size_t)i * TXN_EACH;
		struct st_aborted x = st_aborted_read(at);
		if (rk_get16(at) != 0 || x.first < 0 || x.last <= x.first || x.last < s->base
		    || (i > 0 && x.last <= to[i - 1].last))
			break;
		to[(*count)++] = x;
	}
	*out = to;
	rk_assert(*count <= n);
	return RK_OK;
}

enum rk_err
st_segment_cut_aborted(struct st_log *l, struct st_segment *s, int64_t offset)
{
	char path[PATH_MAX];
	struct st_aborted *all;
	uint32_t count, keep = 0;
	uint64_t size = 0;
	struct rk_arena a;
	struct rk_file *f;

	rk_assert(offset >= 0);
	rk_arena_init(&a, TXN_MAX);
	enum rk_err err = st_segment_aborted(l, s, &a, &all, &count);
	while (err == RK_OK && keep < count && all[keep].last < offset)
		keep++;
	rk_arena_free(&a);
	if (err != RK_OK)
		return err;
	s->aborts_bytes = (uint32_t)rk_min(s->aborts_bytes, keep * TXN_EACH);
	if (!st_segment_path(l, s->base, ST_FILE_TXN_INDEX, path))
		return RK_KAFKA_STORAGE_ERROR;
	err = rk_file_open(st_log_env(l), path, RK_OPEN_WRITE, &f);
	if (err != RK_OK)
		return err == RK_NOT_FOUND ? RK_OK : err;
	err = rk_file_size(f, &size);
	if (err == RK_OK && size != (uint64_t)keep * TXN_EACH)
		err = rk_file_truncate(f, (uint64_t)keep * TXN_EACH);
	st_durable_written(s, ST_FILE_ABORTS); /* a killed process may have cut it in the page cache alone */
	rk_file_drop(f);
	return err;
}

struct st_aborted
st_aborted_read(const char *entry)
{
	return (struct st_aborted){ (int64_t)rk_get64(entry + 2), (int64_t)rk_get64(entry + 10),
		(int64_t)rk_get64(entry + 18), (int64_t)rk_get64(entry + 26) };
}
