/* recover.c - from a folder of files to a log.
 *
 * After a clean stop the files are believed: the active segment is read from its last index entry
 * on, to find the end. After a crash everything from the recovery point on is read and checked
 * (length, magic, offsets, CRC), indexes, epochs and aborted transactions are made anew from it,
 * and the log ends before the first batch that is not whole: what follows it, later segments too,
 * goes away, as in Kafka, and a line says how much. The check begins at the log's resume point (resume.h). Without one,
 * only as much of the index is believed as ascends; when even that is not there, the whole segment is read. A file that
 * cannot be read (EIO) is never cut: the log is then not opened. Before a segment is checked it gets what the
 * journal has for it (journal.h). What was checked may be in the page cache only, and is compared with the
 * device before it counts as stable (log_verify.c). What stays is decided by the files, never by the topic's
 * config, which may have changed since they were written.
 *
 * A cut is a loss, and breaks the directory's pledge, if the bytes cannot be an unfinished append (tear.h), or if the
 * log then ends below an offset that is known to have been durable (report_loss). The journal's records beyond a loss
 * are saved in a file of their own, because the segments may lack them.
 *
 * Leftovers, as Kafka treats them: .deleted and .cleaned files go away; .swap files are a finished
 * compaction that was not put in place yet: that is done first (unless a .cleaned file shows that
 * it was not finished, and the original segment is still there). */
#include "storage/log/tear.h"
#include "storage/integrity/aside.h"
#include "storage/dir/pledge.h"
#include "storage/text.h"
#include "base/direct/tail.h"
#include "base/mem.h"
#include "base/logging/rare.h"
#include "protocol/batch.h"

enum { PROGRESS_MS = 3000, ASK_EVERY = 256, BLOCK = 65536, NEWEST = 16, TXN_EACH = 34 };

struct listing {
	struct st_log *log;
	int64_t *base; /* of .log files, then sorted */
	uint32_t count, cap;
	int64_t *swap; /* of .log.swap files */
	uint32_t swaps, swap_cap;
	int64_t cleaned; /* least base of a .cleaned file, INT64_MAX: none */
	int64_t *index_swap; /* of the other .swap files; a base may repeat */
	uint32_t index_swaps, index_swap_cap;
	int64_t companion; /* highest base of an index or a tag; -1: none */
	struct st_tags *tags;
};

/* What one check of a log keeps in mind. */
struct check {
	struct st_log *log;
	int64_t recovery_point, total, done, said_ms;
	int64_t from;   /* offset from which on batches were read */
	int32_t epoch;  /* of the last sound batch before the segment being checked */
	bool producers; /* a batch of a producer was among them */
	bool replays;   /* the producers are those of the resume point, and get each batch */
	int32_t replayed_epoch;
	bool cut, needs_sync;
	bool redone;      /* the journal's copies reach the end of the last segment that was checked */
	bool saved;       /* the journal's records beyond the log's end */
	bool interrupted; /* the last process ended during a truncation */
	int64_t orphan;   /* base of a last segment that is known to be missing; -1: none */
	struct st_tags tags;
};

static void
push(int64_t **at, uint32_t *count, uint32_t *cap, int64_t v)
{
	*(int64_t *)rk_mem_room((void **)at, *count, cap, sizeof v) = v;
	(*count)++;
}

static bool
ends(const char *name, const char *tail)
{
	size_t n = strlen(name), t = strlen(tail);

	return n > t && strcmp(name + n - t, tail) == 0;
}

static void
listed(void *arg, const char *name, bool is_dir)
{
	struct listing *x = arg;
	char path[PATH_MAX];
	int64_t base;
	const char *kind = st_text_offset_name(name, &base);

	if (is_dir || kind == NULL)
		return;
	if (ends(name, ".deleted") || ends(name, ".cleaned")) {
		if (ends(name, ".cleaned"))
			x->cleaned = rk_min(x->cleaned, base);
		if (st_log_file(x->log, name, path))
			st_dir_remove_later(x->log->dir, path, false, 0);
	} else if (strcmp(kind, ".log.swap") == 0) {
		push(&x->swap, &x->swaps, &x->swap_cap, base);
	} else if (ends(name, ".swap")) {
		push(&x->index_swap, &x->index_swaps, &x->index_swap_cap, base);
	} else if (strcmp(kind, ".log") == 0) {
		push(&x->base, &x->count, &x->cap, base);
	} else if (strcmp(kind, ST_CUTTING_SUFFIX) == 0) {
		x->log->hot->cutting = true;
	} else if (strcmp(kind, ST_PREALLOCATED_SUFFIX) == 0) {
		x->log->hot->preallocated = true;
	} else {
		if (ends(name, "index") || ends(name, ST_TAG_SUFFIX))
			x->companion = rk_max(x->companion, base);
		st_tags_listed(x->tags, base, kind);
		st_gaps_listed(x->log, base, kind);
	}
}

static void
forget(struct listing *x)
{
	rk_mem_put(x->base);
	rk_mem_put(x->swap);
	rk_mem_put(x->index_swap);
	*x = (struct listing){.log = x->log, .cleaned = INT64_MAX, .companion = -1, .tags = x->tags};
}

static enum rk_err
list(struct listing *x)
{
	char path[PATH_MAX];

	forget(x);
	x->tags->count = 0;
	enum rk_err err = rk_dir_list(st_log_env(x->log), st_log_path(x->log, path), listed, x);
	if (x->count > 1)
		qsort(x->base, x->count, sizeof x->base[0], rk_by_i64);
	return err;
}

/* --- .swap files */
static const char *const suffix[] = {".log", ".index", ".timeindex", ".txnindex"};

/* Renames the files of a base from one kind to another; those that are not there stay so. */
static enum rk_err
rename_all(struct st_log *l, int64_t base, const char *from_tail, const char *to_tail, bool remove)
{
	char from[PATH_MAX], to[PATH_MAX], a[40], b[40];
	enum rk_err err = RK_OK;

	/* The log is renamed last: while it has its old name, this is done again after a crash. It is removed first, or a
	 * later start could install it without its aborted transactions. */
	for (uint32_t n = 0; n < rk_countof(suffix) && (err == RK_OK || err == RK_NOT_FOUND); n++) {
		size_t i = remove ? n : rk_countof(suffix) - 1 - n;
		snprintf(a, sizeof a, "%s%s", suffix[i], from_tail);
		snprintf(b, sizeof b, "%s%s", suffix[i], to_tail);
		if (!st_segment_path(l, base, a, from) || !st_segment_path(l, base, b, to))
			return RK_KAFKA_STORAGE_ERROR;
		err = remove ? rk_path_remove(st_log_env(l), from)
			     : rk_path_rename(st_log_env(l), from, to);
	}
	return err == RK_NOT_FOUND ? RK_OK : err;
}

/* The offset behind the last record of a .log or .log.swap file. */
static enum rk_err
file_end(struct st_log *l, int64_t base, const char *kind, int64_t *end)
{
	struct st_segment s;
	struct st_scan scan;
	char path[PATH_MAX];
	uint64_t size = 0;

	st_segment_init(&s, base);
	if (!st_segment_path(l, base, kind, path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(st_log_env(l), path, RK_OPEN_READ, &s.log);
	if (err == RK_OK)
		err = rk_file_size(s.log, &size);
	if (err != RK_OK) {
		st_segment_close(&s);
		return err;
	}
	s.bytes = (uint32_t)rk_min((int64_t)size, INT32_MAX);
	st_scan_begin(&scan, &s, 0, base, false);
	while ((err = st_scan_next(&scan)) == RK_OK)
		;
	*end = scan.next;
	st_scan_end(&scan);
	st_segment_close(&s);
	rk_assert(*end >= base);
	return err == RK_NOT_FOUND ? RK_OK : err;
}

/* A .cleaned file may be left from an earlier round. Once the original is gone, the swap file is the only copy. */
static enum rk_err
swap_is_unfinished(struct st_log *l, const struct listing *x, int64_t base, bool *unfinished)
{
	uint32_t n = x->count;
	int64_t end = INT64_MAX;

	*unfinished = false;
	while (n > 0 && x->base[n - 1] > base)
		n--;
	if (base < x->cleaned || n == 0)
		return RK_OK;
	enum rk_err err = x->base[n - 1] == base ? RK_OK : file_end(l, x->base[n - 1], ".log", &end);
	*unfinished = end > base;
	return err == RK_CORRUPT_MESSAGE ? RK_OK : err; /* the damage is found again when that segment is read */
}

static enum rk_err
put_swap_in_place(struct st_log *l, const struct listing *x, int64_t base)
{
	int64_t end;
	enum rk_err err = file_end(l, base, ".log.swap", &end);

	for (uint32_t i = 0; err == RK_OK && i < x->count; i++)
		if (x->base[i] >= base && x->base[i] < end)
			err = rename_all(l, x->base[i], "", ".deleted", false);
	return err == RK_OK ? rename_all(l, base, ".swap", "", false) : err;
}

/* The offset of the last marker that a transaction index lists, or -1. */
static enum rk_err
last_abort(struct st_log *l, const char *path, int64_t *offset)
{
	char entry[TXN_EACH];
	struct rk_file *f;
	uint64_t size = 0;
	enum rk_err err = rk_file_open(st_log_env(l), path, RK_OPEN_READ, &f);

	*offset = -1;
	if (err != RK_OK)
		return err;
	err = rk_file_size(f, &size);
	if (err == RK_OK && size >= TXN_EACH
	    && (err = rk_file_read(f, (size / TXN_EACH - 1) * TXN_EACH, entry, sizeof entry)) == RK_OK)
		*offset = st_aborted_read(entry).last;
	rk_file_drop(f);
	return err;
}

/* Index .swap files without a .log.swap. They describe an unfinished copy if there is a .cleaned file, or if they reach
 * into the next segment. Otherwise Kafka, which renames the log first, was interrupted: the aborted transactions are
 * needed, and the other indexes are rebuilt. */
static enum rk_err
settle_index_swaps(struct st_log *l, const struct listing *x, int64_t base)
{
	char from[PATH_MAX], to[PATH_MAX];
	struct rk_file *f;

	if (!st_segment_path(l, base, ".txnindex.swap", from) || !st_segment_path(l, base, ".txnindex", to))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(st_log_env(l), to, RK_OPEN_READ, &f);
	if (err == RK_OK)
		rk_file_drop(f);
	const int64_t *segment = x->count > 0 ? bsearch(&base, x->base, x->count, sizeof base, rk_by_i64) : NULL;
	int64_t last;
	if (err == RK_NOT_FOUND && base < x->cleaned && segment != NULL && (err = last_abort(l, from, &last)) == RK_OK
	    && (segment + 1 == x->base + x->count || last < segment[1]))
		err = rk_path_rename(st_log_env(l), from, to);
	return err == RK_OK || err == RK_NOT_FOUND ? rename_all(l, base, ".swap", "", true) : err;
}

static enum rk_err
put_swaps_in_place(struct st_log *l, struct listing *x)
{
	enum rk_err err = RK_OK;
	char path[PATH_MAX];
	bool unfinished;

	for (uint32_t i = 0; err == RK_OK && i < x->swaps; i++)
		if ((err = swap_is_unfinished(l, x, x->swap[i], &unfinished)) == RK_OK && unfinished) {
			err = rename_all(l, x->swap[i], ".swap", "", true);
			x->swap[i] = -1;
		}
	for (uint32_t i = 0; err == RK_OK && i < x->swaps; i++)
		if (x->swap[i] >= 0)
			err = put_swap_in_place(l, x, x->swap[i]);
	for (uint32_t i = 0; err == RK_OK && i < x->index_swaps; i++)
		err = settle_index_swaps(l, x, x->index_swap[i]);
	rk_say(RK_INFO, "%s: an interrupted compaction was %s", st_log_path(l, path),
	    err == RK_OK ? "completed" : "left unfinished, because a file cannot be read");
	RK_RARE("recovery: a compaction was interrupted");
	l->hot->folder_dirty = true;
	return err == RK_OK ? list(x) : err;
}

/* --- the row */
/* Earlier releases left the zeros in a segment if preallocate was switched off while it was active. To spare a long log
 * a read from each segment, older ones are examined only if their size looks like a value of segment.bytes. */
static bool
may_be_padded(uint64_t size, uint32_t newer_segments)
{
	return newer_segments < NEWEST || size % 1000 == 0 || size % 1024 == 0 || size == INT32_MAX;
}

static enum rk_err
add_segment(struct st_log *l, int64_t base, uint32_t newer_segments)
{
	struct st_segment s;
	uint64_t size = 0;
	char path[PATH_MAX];

	st_segment_init(&s, base);
	enum rk_err err = st_segment_open(l, &s, false);
	if (err == RK_OK)
		err = rk_file_size(s.log, &size);
	if (err == RK_OK && size > INT32_MAX) {
		rk_say(RK_ERROR,
		    "%s/%020" PRId64 ".log has %" PRIu64 " bytes, but a segment must be smaller than 2 GiB. To continue without its "
		    "records, move the file out of the log directory.", st_log_path(l, path), base, size);
		err = RK_CORRUPT_MESSAGE;
	}
	s.bytes = (uint32_t)size;
	s.padded = err == RK_OK && newer_segments > 0 && may_be_padded(size, newer_segments) && st_segment_ends_in_zeros(&s);
	s.made_ms = rk_now(st_log_env(l));
	if (err == RK_OK && newer_segments <= 1)
		rk_tail_trim(s.log);
	if (s.log != NULL)
		rk_file_drop(s.log);
	s.log = NULL;
	struct st_segment *to =
	    rk_mem_room((void **)&l->hot->seg, l->hot->count, &l->hot->cap, sizeof *to);
	*to = s;
	l->hot->count++;
	st_log_count_segments(l);
	return err;
}

static enum rk_err
build_row(struct check *c)
{
	struct st_log *l = c->log;
	struct listing x = {.log = l, .tags = &c->tags};
	enum rk_err err = list(&x);

	if (err == RK_OK && (x.swaps > 0 || x.index_swaps > 0))
		err = put_swaps_in_place(l, &x);
	for (uint32_t i = 0; err == RK_OK && i < x.count; i++)
		err = add_segment(l, x.base[i], x.count - i - 1);
	c->orphan = x.count == 0 || x.companion > x.base[x.count - 1] ? x.companion : -1;
	if (x.count == 0 && !l->dir->torn && l->entry->tail == NULL) /* a move may have been creating its future log */
		c->orphan = rk_max(c->orphan, l->start);
	forget(&x);
	if (err == RK_OK && l->hot->count == 0)
		err = st_log_grow(l, l->start);
	rk_assert(err != RK_OK || l->hot->count > 0);
	return err;
}

/* --- believing */
/* The first count segments are taken as they are, but for zeros between their last batch and the next segment. */
static enum rk_err
unpad_closed(struct st_log *l, uint32_t count)
{
	enum rk_err err = RK_OK;

	rk_assert(count < l->hot->count);
	for (uint32_t i = 0; err == RK_OK && i < count; i++) {
		struct st_segment *s = &l->hot->seg[i];
		if (!s->padded)
			continue;
		err = st_segment_unpad(l, s, s[1].base);
		st_segment_close(s);
	}
	return err;
}

static const char *
what(enum rk_err err)
{
	return err == RK_TRUNCATED         ? "the file ends inside a batch"
	       : err == RK_CORRUPT_MESSAGE ? "the batch is corrupt"
					   : rk_err_text(err);
}

static enum rk_err
refuse_old_format(struct st_log *l)
{
	char path[PATH_MAX];

	rk_say(RK_ERROR, "%s holds messages in a format from before Kafka 0.11, which rookery cannot read. They are not "
	    "damaged, and are left as they are. Run rookery-storage give-back, and convert or copy them with Apache Kafka "
	    "(doc/reference/migration.md).", st_log_path(l, path));
	return RK_UNSUPPORTED_FOR_MESSAGE_FORMAT;
}

static enum rk_err
believe(struct st_log *l, int64_t end)
{
	struct st_segment *s = st_log_active(l);
	char path[PATH_MAX];

	l->end = s->base;
	enum rk_err err = unpad_closed(l, l->hot->count - 1);
	if (err == RK_OK)
		err = st_segment_indexed(l, s);
	if (err == RK_OK)
		err = st_segment_tail(l, s, &l->end);
	if ((err == RK_CORRUPT_MESSAGE || err == RK_TRUNCATED) && st_segment_unpad(l, s, end) == RK_OK)
		err = st_segment_tail(l, s, &l->end);
	if (err == RK_OK)
		return RK_OK;
	if (err == RK_UNSUPPORTED_FOR_MESSAGE_FORMAT)
		return refuse_old_format(l);
	rk_say(RK_ERROR,
	    "%s/%020" PRId64 ".log was modified after a clean shutdown: %s. Stop the node, delete .kafka_cleanshutdown in %s "
	    "and start it again: it then validates every record, and keeps those before the corruption.",
	    st_log_path(l, path), s->base, what(err), l->dir->path);
	return RK_KAFKA_STORAGE_ERROR;
}

/* --- checking: how much of the indexes below the recovery point can be believed */
/* The first entries that ascend, in offset (below relative) and, for .index, in position. torn:
 * what follows them is not just larger. */
static enum rk_err
ascending_part(
    struct st_index *x, const struct st_segment *s, int64_t relative, uint32_t *count, bool *torn)
{
	uint8_t *block = rk_mem_get(BLOCK);
	uint32_t each = x->width, n = 0, have = 0;
	int64_t key = -1, second = -1;
	enum rk_err err = RK_OK;

	*torn = false;
	for (; n < x->written; n++) {
		uint32_t in = n % (BLOCK / each);
		if (in == 0) {
			have = (uint32_t)rk_min(BLOCK / each, x->written - n);
			err = rk_file_read(x->file, (uint64_t)n * each, block, have * each);
			if (err != RK_OK)
				break;
		}
		const uint8_t *e = block + (size_t)in * each;
		int64_t k = st_index_key(x, e), v = (int32_t)rk_get32(e + each - 4);
		int64_t offset = each == ST_OFFSETS ? k : v;
		*torn = k <= key || v < 0
			|| (each == ST_OFFSETS ? v <= second || v + KP_BATCH_HEAD > s->bytes
					       : v < second);
		if (*torn || offset >= relative)
			break;
		key = k;
		second = v;
	}
	rk_mem_put(block);
	*count = n;
	rk_assert(n <= x->written);
	return err;
}

static enum rk_err
open_raw(struct st_log *l, struct st_segment *s)
{
	char path[PATH_MAX];

	if (!st_segment_path(l, s->base, ".index", path))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = st_index_open(&s->offsets, st_log_env(l), path, false);
	if (err != RK_OK || !st_segment_path(l, s->base, ".timeindex", path))
		return err;
	return st_index_open(&s->times, st_log_env(l), path, false);
}

/* The batch that the last entry names must be there; the check begins behind it. */
static enum rk_err
behind_last(struct st_log *l, struct st_segment *s, uint32_t *pos, int64_t *next)
{
	uint8_t h[KP_BATCH_HEAD];
	int64_t last = s->base + (int32_t)rk_get32(s->offsets.last);

	rk_assert(st_index_count(&s->offsets) > 0 && s->log != NULL);
	*pos = rk_get32(s->offsets.last + 4);
	enum rk_err err = rk_file_read(s->log, *pos, h, sizeof h);
	if (err != RK_OK)
		return err;
	int64_t len = kp_batch_bytes(h);
	if (kp_batch_magic(h) != 2 || len < KP_BATCH_HEAD || len > s->bytes - *pos
	    || kp_batch_last(h) != last)
		return RK_CORRUPT_MESSAGE;
	*pos += (uint32_t)len;
	*next = last + 1;
	s->since_entry = (uint32_t)len;
	st_resume_note(l, s, h, *pos - (uint32_t)len);
	return RK_OK;
}

/* The two indexes are written at different times, so the time index may lack entries for batches that the offset index
 * has. Their timestamps are known only up to its last entry: the check begins no later. */
static enum rk_err
cut_to_times(struct st_segment *s)
{
	uint8_t entry[ST_OFFSETS];
	uint32_t i;

	if (st_index_count(&s->times) == 0)
		return RK_NOT_FOUND;
	enum rk_err err = st_index_floor(&s->offsets, (int32_t)rk_get32(s->times.last + 8), entry, &i);
	return err == RK_OK ? st_index_cut(&s->offsets, i + 1) : err;
}

/* Where to begin in a segment; its indexes are cut to what is below. */
static enum rk_err
believed(
    struct st_log *l, struct st_segment *s, int64_t recovery_point, uint32_t *pos, int64_t *next)
{
	uint32_t n = 0, m = 0;
	bool torn = false, torn_times = false;

	if (recovery_point <= s->base)
		return RK_NOT_FOUND;
	enum rk_err err = open_raw(l, s);
	if (err == RK_OK)
		err = ascending_part(&s->offsets, s, recovery_point - s->base, &n, &torn);
	if (err == RK_OK)
		err = n == 0 ? RK_NOT_FOUND : st_index_cut(&s->offsets, n);
	if (err == RK_OK)
		err = ascending_part(
		    &s->times, s, (int64_t)(int32_t)rk_get32(s->offsets.last) + 1, &m, &torn_times);
	if (err == RK_OK && torn_times)
		err = RK_CORRUPT_MESSAGE;
	if (err == RK_OK)
		err = st_index_cut(&s->times, m);
	if (err == RK_OK && m > 0 && s->times.last[ST_TIMES - 1] == 0) /* its end may lie in a page that was lost */
		err = st_index_cut(&s->times, --m);
	if (err == RK_OK)
		err = cut_to_times(s);
	if (err == RK_OK)
		err = behind_last(l, s, pos, next);
	if (err == RK_OK && m > 0) {
		s->max_ms = st_index_key(&s->times, s->times.last);
		s->max_last = s->base + (int32_t)rk_get32(s->times.last + 8);
	}
	return err;
}

/* A short segment that was closed below the recovery point: one time entry at most, which is still right. */
static bool
has_closing_entry_only(const struct st_segment *s, int64_t recovery_point)
{
	return s->offsets.file != NULL && s->times.file != NULL && s->offsets.written == 0 && s->times.written <= 1
	       && (s->times.written == 0 || s->base + (int32_t)rk_get32(s->times.last + 8) < recovery_point);
}

static void
from_scratch(struct st_segment *s)
{
	st_index_close(&s->offsets);
	st_index_close(&s->times);
	s->offsets.known = s->times.known = true;
	s->since_entry = 0;
	s->max_ms = s->max_last = -1;
	rk_assert(st_index_count(&s->offsets) == 0 && st_index_count(&s->times) == 0);
}

/* --- checking: the batches */
static void
progress(struct check *c, uint32_t *asked)
{
	struct st_log *l = c->log;
	char path[PATH_MAX];

	if (++*asked % ASK_EVERY != 0)
		return;
	int64_t now = rk_now(st_log_env(l));
	if (now - c->said_ms < PROGRESS_MS)
		return;
	c->said_ms = now;
	rk_say(RK_INFO,
	    "%s: recovering the log, %" PRId64 "%% of %" PRId64 " MiB, at offset %" PRId64,
	    st_log_path(l, path), c->done * 100 / rk_max(1, c->total), c->total >> 20, l->end);
}

/* Sets aside what was not torn but damaged: the segment's tail, and the segments behind it. */
static enum rk_err
keep(struct check *c, uint32_t at, uint32_t pos, uint32_t intact_pos)
{
	struct st_log *l = c->log;
	struct st_segment *damaged = &l->hot->seg[at];
	char from[PATH_MAX];
	enum rk_err err = pos < damaged->bytes ? st_aside_copy(l, damaged, pos, damaged->bytes, from) : RK_OK;

	RK_RARE("recovery: intact batches behind the cut are set aside");
	rk_assert(at < l->hot->count && pos <= l->hot->seg[at].bytes);
	for (uint32_t i = at + 1; err == RK_OK && i < l->hot->count; i++) {
		struct st_segment *s = &l->hot->seg[i];
		if (s->log != NULL) /* by its name, which changes */
			rk_file_drop(s->log);
		s->log = NULL;
		err = st_aside_segment(l, s);
	}
	if (err == RK_OK)
		err = rk_dir_sync(st_log_env(l), st_log_path(l, from));
	if (err == RK_OK)
		rk_say(RK_WARN,
		    "%s: the truncated data contains complete batches, so it is not just a partial write. It is saved in .cut files "
		    "in the same folder; `rookery-dump-log --files` shows their records. No intact batch was found in the first "
		    "%" PRIu32 " bytes. Check the disk.", st_log_path(l, from), (intact_pos > 0 ? intact_pos : damaged->bytes) - pos);
	else if (err != RK_NO_SPACE)
		rk_say(RK_ERROR,
		    "%s: failed to save the data after the corruption to .cut files (%s). Nothing was changed. Check the disk and "
		    "restart this node.", st_log_path(l, from), rk_err_text(err));
	return err;
}

/* If nothing is left, earlier tags count too: a log that has lost all segments begins anew at its start offset. */
static enum rk_err
save_journaled(struct check *c, const struct st_segment *s, uint32_t pos)
{
	if (c->saved)
		return RK_OK;
	c->saved = true;
	return st_redo_save(c->log, &c->tags, s == c->log->hot->seg && pos == 0 ? -1 : s->base, pos);
}

static enum rk_err
cut_here(struct check *c, uint32_t at, uint32_t pos, enum rk_err why)
{
	struct st_log *l = c->log;
	struct st_segment *s = &l->hot->seg[at];
	uint32_t later = l->hot->count - at - 1;
	int64_t lost = (int64_t)s->bytes - pos;
	enum rk_err err = RK_OK;
	char path[PATH_MAX];
	struct st_tear tear = st_tear_examine(l, at, pos, why);
	const char *damage = l->end < c->recovery_point ? "a log is corrupt in a range that had been fsynced"
							: st_tear_damage(&tear);
	/* Direct writes end with a block, and the rest of that batch was in a write buffer. */
	bool buffered = later == 0 && why == RK_TRUNCATED && s->bytes % RK_BLOCK == 0;

	rk_assert(pos <= s->bytes);
	if (pos == s->bytes)
		RK_RARE("recovery: a gap between two segments");
	for (uint32_t i = at + 1; i < l->hot->count; i++)
		lost += l->hot->seg[i].bytes;
	st_log_path(l, path);
	if (damage == NULL && later == 0 && st_segment_only_zeros(s, pos))
		rk_say(RK_INFO,
		    "%s/%020" PRId64 ".log: truncating %" PRId64 " bytes of zeros after the last batch (position "
		    "%" PRIu32 ", offset %" PRId64 ")", path, s->base, lost, pos, l->end);
	else if (damage == NULL && (tear.headless || buffered))
		rk_say(RK_INFO,
		    "%s/%020" PRId64 ".log: truncating %" PRId64 " bytes of a batch whose append did not finish (position "
		    "%" PRIu32 ", offset %" PRId64 ")", path, s->base, lost, pos, l->end);
	else
		rk_say(RK_WARN,
		    "%s/%020" PRId64 ".log: at position %" PRIu32 " (offset %" PRId64 ") %s. Truncating the log there: "
		    "%" PRId64 " bytes (including %" PRIu32 " later segments) are lost on this replica.",
		    path, s->base, pos, l->end, what(why), lost, later);
	/* Before the marker, which makes a later attempt ignore this evidence. The marks may be of later segments. */
	if (c->tags.count > 0)
		err = st_redo_load(l);
	if (err == RK_OK && damage == NULL && !c->interrupted && (c->orphan >= 0 || l->end < st_redo_durable(l, &c->tags)))
		damage = "a log ends before records that had been durable";
	if (damage != NULL)
		st_pledge_break(l->dir, damage);
	if (err == RK_OK && damage != NULL)
		err = save_journaled(c, s, pos);
	if (err != RK_OK)
		return err;
	st_log_cut_begins(l);
	if (later > 0 || tear.intact_pos > 0)
		err = keep(c, at, pos, tear.intact_pos);
	if (err != RK_OK)
		return err;
	c->cut = true;
	err = rk_file_truncate(s->log, pos);
	s->bytes = pos;
	while (err == RK_OK && l->hot->count > at + 1)
		err = st_log_drop_segment(l, l->hot->count - 1);
	rk_assert(err != RK_OK || l->hot->count == at + 1);
	return err;
}

/* Gives the scan of a segment the epochs on both sides of it, so that its first and last batch are checked like the
 * others. If the next segment cannot be read, its own scan reports that. */
static void
set_adjacent_epochs(struct st_log *l, uint32_t at, int32_t previous, struct st_scan *scan)
{
	uint8_t head[KP_BATCH_HEAD];

	scan->order.ascending = true;
	scan->order.epoch = previous;
	for (uint32_t i = at + 1; i < l->hot->count; i++) {
		struct st_segment *s = &l->hot->seg[i];
		if (s->bytes < sizeof head)
			continue;
		if (st_segment_open(l, s, false) == RK_OK && rk_file_read(s->log, 0, head, sizeof head) == RK_OK
		    && st_order_is_header(head, s->bytes))
			scan->order.end_epoch = kp_batch_epoch(head);
		return;
	}
}

static enum rk_err
check_batches(struct check *c, uint32_t at, uint32_t pos, int64_t next)
{
	struct st_log *l = c->log;
	struct st_segment *s = &l->hot->seg[at];
	struct st_scan scan;
	uint32_t asked = 0;
	enum rk_err err = RK_OK, replayed = RK_OK;

	rk_assert(at < l->hot->count && next >= s->base);
	st_scan_begin(&scan, s, pos, next, true);
	scan.order.end = at + 1 < l->hot->count ? s[1].base : c->recovery_point;
	set_adjacent_epochs(l, at, c->epoch, &scan);
	while (replayed == RK_OK && (err = st_scan_next(&scan)) == RK_OK) {
		st_segment_note(l, s, scan.batch, scan.at, scan.len);
		if (scan.fault == ST_BAD_EPOCH) /* its records are intact, so the log is not cut */
			st_damage_suspect(l, s->base, scan.at, kp_batch_base(scan.batch), scan.fault);
		else if (kp_batch_epoch(scan.batch) > st_epochs_last(&l->hot->epochs))
			st_log_note_epoch(l, kp_batch_epoch(scan.batch), kp_batch_base(scan.batch));
		c->producers |= kp_batch_producer(scan.batch) >= 0;
		c->done += scan.len;
		l->end = scan.next;
		progress(c, &asked);
		st_verify_batch(l, &scan);
		if (c->replays)
			replayed = st_log_replay_batch(l, at, &scan, &c->replayed_epoch, c->recovery_point);
	}
	pos = scan.at;
	c->epoch = scan.order.epoch;
	st_scan_end(&scan);
	if (replayed != RK_OK)
		return replayed;
	if (err != RK_TRUNCATED && err != RK_CORRUPT_MESSAGE)
		return err == RK_NOT_FOUND ? RK_OK : err;
	if (at + 1 == l->hot->count || s[1].base != l->end || !st_segment_only_zeros(s, pos))
		return cut_here(c, at, pos, err);
	/* No record is missing: the segment was preallocated, and not trimmed when it was rolled. */
	RK_RARE("recovery: a rolled segment still has its preallocated zeros");
	c->cut = true;
	s->bytes = pos;
	return st_segment_trim(l, s);
}

static enum rk_err
check_segment(struct check *c, uint32_t at)
{
	struct st_log *l = c->log;
	struct st_segment *s = &l->hot->seg[at];
	int64_t next = rk_max(s->base, l->end);
	uint32_t pos = 0;

	rk_assert(at < l->hot->count);
	enum rk_err err = st_segment_open(l, s, false);
	if (err == RK_OK)
		err = st_segment_first(l, s);
	if (err != RK_OK)
		return err;
	err = c->from < 0 ? st_resume_segment(l, s, &pos, &next) : RK_NOT_FOUND;
	if (err == RK_OK)
		c->replays = st_resume_producers(l);
	else if (err == RK_NOT_FOUND)
		err = believed(l, s, c->recovery_point, &pos, &next);
	bool anew = err == RK_NOT_FOUND || err == RK_CORRUPT_MESSAGE || err == RK_TRUNCATED;
	bool harmless = anew && has_closing_entry_only(s, c->recovery_point);
	if (anew && err != RK_NOT_FOUND)
		RK_RARE("recovery: an index below the recovery point is invalid");
	if (anew) {
		from_scratch(s);
		pos = 0;
		next = rk_max(s->base, l->end);
	} else if (err != RK_OK) {
		return err;
	}
	s->ms_known = true;
	l->end = next;
	if (c->from < 0) {
		c->from = next;
		st_epochs_cut_end(&l->hot->epochs, next);
		c->epoch = c->replayed_epoch = st_epochs_last(&l->hot->epochs);
	}
	st_verify_segment(l, s, c->recovery_point);
	err = st_segment_cut_aborted(l, s, rk_max(next, c->recovery_point));
	if (st_verify_take_errors(l, s))
		st_pledge_break(l->dir, "a write failed before the last shutdown");
	for (uint32_t i = 0; err == RK_OK && i < c->tags.count; i++)
		if (c->tags.at[i].segment == s->base)
			err = st_redo_segment(l, s, c->tags.at[i].number, pos, &c->redone);
	if (err == RK_OK)
		err = check_batches(c, at, pos, next);
	s = &l->hot->seg[at];
	s->dirty = s->closing = true;
	if (err == RK_OK && anew && (!harmless || l->end < c->recovery_point))
		err = st_segment_remove_indexes(l, s);
	if (err != RK_OK || at + 1 == l->hot->count)
		return err;
	err = st_segment_finish(l, s);
	if (err == RK_NO_SPACE) {
		/* Without an index it is read more slowly, and the index made when there is room.
		 */
		st_index_close(&s->offsets);
		st_index_close(&s->times);
		err = RK_OK;
	}
	return err;
}

/* --- epochs */
/* From the headers of all batches, when the checkpoint is not there or is no checkpoint. */
static enum rk_err
epochs_of_batches(struct st_log *l)
{
	struct st_scan scan;
	char path[PATH_MAX];

	rk_say(RK_INFO,
	    "%s/leader-epoch-checkpoint is missing or corrupt. Rebuilding it from the records.",
	    st_log_path(l, path));
	RK_RARE("recovery: leader epochs are rebuilt from the batches");
	l->hot->epochs.count = 0;
	for (uint32_t i = 0; i < l->hot->count; i++) {
		struct st_segment *s = &l->hot->seg[i];
		enum rk_err err = st_segment_open(l, s, false);
		if (err != RK_OK)
			return err;
		st_scan_begin(&scan, s, 0, s->base, false);
		set_adjacent_epochs(l, i, st_epochs_last(&l->hot->epochs), &scan);
		while ((err = st_scan_next(&scan)) == RK_OK || (err == RK_CORRUPT_MESSAGE && st_scan_skip(&scan)))
			if (scan.fault == ST_SOUND)
				st_log_note_epoch(l, kp_batch_epoch(scan.batch), kp_batch_base(scan.batch));
		st_scan_end(&scan);
		if (err == RK_KAFKA_STORAGE_ERROR || err == RK_NO_DESCRIPTOR)
			return err;
	}
	return RK_OK;
}

static bool
same_epochs(const struct st_epochs *a, const struct st_epochs *b)
{
	bool same = a->count == b->count;

	for (uint32_t i = 0; same && i < a->count; i++)
		same = a->at[i].epoch == b->at[i].epoch && a->at[i].start == b->at[i].start;
	return same;
}

static enum rk_err
load_epochs(struct st_log *l)
{
	bool empty = true;
	enum rk_err err = st_log_load_epochs(l, &l->hot->epochs);

	for (uint32_t i = 0; i < l->hot->count; i++)
		empty &= l->hot->seg[i].bytes == 0;
	if (err == RK_NOT_FOUND && empty)
		return RK_OK;
	return err == RK_NOT_FOUND || err == RK_CORRUPT_MESSAGE ? epochs_of_batches(l) : err;
}

/* --- all of it */
/* Whether a segment begins where the one before it ends. When it does not, the end of that one
 * never reached the disk, and nothing behind it was stable; unless records were compacted away, or
 * the offsets made a leap that no segment holds. */
static bool
follows(const struct check *c, uint32_t at)
{
	const struct st_log *l = c->log;
	int64_t base = l->hot->seg[at].base;

	rk_assert(at > 0);
	return base <= l->end || base <= c->recovery_point || st_gaps_allowed(l, base)
	       || base - l->hot->seg[at - 1].base > INT32_MAX;
}

/* Compares the recovered log with everything else on disk that tells how far it reached. A truncation lowers both
 * checkpoints before it begins, but removes tags and indexes only as it goes. Returns whether records are missing. */
static bool
report_loss(struct check *c)
{
	struct st_log *l = c->log;
	int64_t durable = rk_max(c->recovery_point, c->interrupted ? 0 : st_redo_durable(l, &c->tags));
	char path[PATH_MAX];

	if (l->end < durable) {
		if (l->end < c->recovery_point)
			RK_RARE("recovery: a log ends before its recovery point");
		else
			RK_RARE("recovery: a log ends before its mark in the journal");
		st_pledge_break(l->dir, l->end < c->recovery_point ? "a log ends before its recovery point"
								   : "a log ends before an offset that the journal has as durable");
		rk_say(RK_ERROR,
		    "%s ends at offset %" PRId64 ", but had been fsynced up to offset %" PRId64 ". The disk lost data, or files were "
		    "removed. This replica no longer has the records in between.", st_log_path(l, path), l->end, durable);
	} else if (l->end < l->entry->high) {
		RK_RARE("recovery: a log ends before its high watermark");
		st_pledge_break(l->dir, "a log ends before its high watermark");
		rk_say(RK_WARN, "%s ends at offset %" PRId64 ", but its records were committed up to offset %" PRId64 ". This "
		    "replica no longer has the records in between.", st_log_path(l, path), l->end, l->entry->high);
	} else if (c->orphan >= 0 && !c->interrupted) {
		RK_RARE("recovery: the last segment is missing");
		st_pledge_break(l->dir, "the last segment of a log is missing");
		rk_say(RK_ERROR, "%s/%020" PRId64 ".log is missing. The disk lost data, or the file was removed. This replica now "
		    "ends at offset %" PRId64 ".", st_log_path(l, path), c->orphan, l->end);
	} else {
		return false;
	}
	return true;
}

struct orphans {
	int64_t above, *base;
	uint32_t count, cap;
};

static void
note_orphan(void *arg, const char *name, bool is_dir)
{
	struct orphans *o = arg;
	int64_t base;

	if (!is_dir && st_text_offset_name(name, &base) != NULL && base > o->above && ends(name, "index"))
		push(&o->base, &o->count, &o->cap, base);
}

/* Removes the indexes of all segments after the last one that exists. */
static enum rk_err
remove_orphans(struct st_log *l)
{
	struct orphans o = {.above = st_log_active(l)->base};
	char path[PATH_MAX];
	enum rk_err err = rk_dir_list(st_log_env(l), st_log_path(l, path), note_orphan, &o);

	for (uint32_t i = 0; i < o.count; i++)
		for (uint32_t k = 1; k < rk_countof(suffix) && (err == RK_OK || err == RK_NOT_FOUND); k++)
			if (st_segment_path(l, o.base[i], suffix[k], path))
				err = st_dir_unlink(l->dir, path);
	rk_mem_put(o.base);
	return err == RK_NOT_FOUND ? RK_OK : err;
}

static enum rk_err
check_all(struct check *c)
{
	struct st_log *l = c->log;
	/* The segment of the last stable record: its end (that it was rolled) need not be stable.
	 */
	uint32_t first = st_log_floor(l, rk_max(0, c->recovery_point - 1));
	while (first > 0 && l->hot->seg[first].bytes == 0)
		first--;
	enum rk_err err = unpad_closed(l, first);
	char path[PATH_MAX];

	for (uint32_t i = first; i < l->hot->count; i++)
		c->total += l->hot->seg[i].bytes;
	c->said_ms = rk_now(st_log_env(l));
	l->end = l->hot->seg[first].base;
	for (uint32_t i = first; err == RK_OK && i < l->hot->count; i++)
		err = i == first || follows(c, i)
			  ? check_segment(c, i)
			  : cut_here(c, i - 1, l->hot->seg[i - 1].bytes, RK_TRUNCATED);
	/* Begun, and given up for want of space: the one before it went on. */
	for (uint32_t i = l->hot->count; err == RK_OK && i-- > 1;)
		if (l->hot->seg[i].bytes == 0 && l->hot->seg[i].base < l->end)
			err = st_log_drop_segment(l, i);
	if (err == RK_OK && report_loss(c))
		err = save_journaled(c, st_log_active(l), st_log_active(l)->bytes);
	if (err == RK_OK && c->orphan > st_log_active(l)->base) /* so that only one start reports it */
		err = remove_orphans(l);
	if (err == RK_UNSUPPORTED_FOR_MESSAGE_FORMAT)
		return refuse_old_format(l);
	if (err != RK_OK && err != RK_NO_SPACE) /* st_log_open reports a full disk, and retries */
		rk_say(RK_ERROR,
		    "%s cannot be opened: segment %020" PRId64
		    ": %s. Repair the disk and restart the node. Keep the folder: "
		    "it may hold the only copy of its records.",
		    st_log_path(l, path), st_log_active(l)->base, what(err));
	return err;
}

/* Other records will take the offsets of those that are gone, so nothing may describe them any more. Below the recovery
 * point the check has believed the indexes and the aborted transactions. */
static enum rk_err
drop_derived(struct check *c)
{
	struct st_log *l = c->log;
	struct st_segment *s = st_log_active(l);

	rk_assert(l->end < c->recovery_point);
	c->cut = true;
	return st_segment_cut(l, s, s->bytes, l->end);
}

/* A cut clears the rest of the file's last block. If that write failed, the device still has old batches there. */
static enum rk_err
rewrite_last_block(struct st_segment *s)
{
	uint8_t last;

	rk_assert(s->log != NULL && s->dirty);
	if (s->bytes % RK_BLOCK == 0)
		return RK_OK;
	enum rk_err err = rk_file_read(s->log, s->bytes - 1, &last, 1);
	return err == RK_OK ? rk_file_write(s->log, s->bytes - 1, &last, 1) : err;
}

/* A log that ends with a copy is durable as it is: all records before a copy were durable when it was written. It is
 * served without a sync, and the journal keeps its copies until the checkpoint has synced it. */
static bool
stays_in_journal(struct check *c)
{
	struct st_log *l = c->log;

	if (!c->redone || c->cut || c->tags.count != 1 || c->tags.at->segment != st_log_active(l)->base
	    || l->end <= c->recovery_point || l->entry->origin != NULL || l->dir->losses > 0 || !l->dir->redo->continuable
	    || !st_verify_can_wait(l) || !st_journal_adopt(l, c->tags.at[0], &l->dir->redo->ring))
		return false;
	RK_RARE("recovery: a log is served without a sync");
	c->tags.count = 0;
	return true;
}

/* Checked is not yet stable: what a killed process left may be in the page cache only. Where that is all
 * that was promised (write.caching) the start does not wait for it. */
static enum rk_err
make_stable(struct check *c, const struct st_epochs *had)
{
	struct st_log *l = c->log;
	int64_t known =
	    rk_max(c->from, c->recovery_point); /* aborted transactions below it are listed */
	enum rk_err err = RK_OK;

	rk_assert(l->start <= l->end);
	if (l->end != c->recovery_point || (uint64_t)c->done >= st_cycle_bytes / ST_CYCLE_LOGS)
		st_checkpoint_count(l, 0);
	if (c->tags.count > 0 && st_log_active(l)->log != NULL) /* XFS has allocated ahead of the journal's replay */
		rk_tail_trim(st_log_active(l)->log);
	/* Once from below what was checked, for the aborted transactions; and, when that was from a
	 * snapshot without its companion, from the newest good one. Then their state as of now goes
	 * to stable storage, unless a resume point in the active segment has it. */
	if (c->replays)
		err = st_log_prune_snapshots(l);
	else if (c->producers)
		err = st_log_load_producers(l, rk_min(known, l->end), known);
	if (err == RK_OK && c->producers && !c->replays && !l->hot->all_known)
		err = st_log_load_producers(l, l->end, INT64_MAX);
	bool journaled = err == RK_OK && stays_in_journal(c);
	if (err == RK_OK && c->producers && !journaled && !(c->replays && c->from > st_log_active(l)->base)) {
		err = st_log_settle(l);
		if (err == RK_NO_SPACE)
			err = RK_OK; /* its files can be written later, or made anew again */
	}
	l->hot->epochs_dirty = false;
	l->hot->epochs_safe = INT64_MAX;
	bool async = journaled
	    || (l->rules->cached && !c->cut && c->tags.count == 0 && (l->end == c->recovery_point || st_verify_can_wait(l)));
	if (err == RK_OK && !same_epochs(had, &l->hot->epochs)) {
		l->hot->epochs_dirty = async; /* with the next round */
		if (async)
			l->hot->epochs_safe = rk_max(0, c->from);
		else
			err = st_log_save_epochs(l, rk_max(0, c->from));
	}
	bool lags = c->cut || c->producers || l->end != c->recovery_point || l->hot->folder_dirty
		    || l->hot->epochs_dirty;
	/* Nor are names: a process that was killed may have made them without coming to their sync. */
	l->hot->folder_dirty = true;
	if (journaled) {
		st_durable_open(l, c->recovery_point, l->end);
		return RK_OK;
	}
	l->hot->root_dirty = l->hot->commit.must_sync = true;
	if (err == RK_OK && lags && async) {
		RK_RARE("recovery: the start does not wait for cached records");
		st_durable_synced(l, rk_min(c->recovery_point, l->end));
		st_log_sync_files(l); /* the stable end follows when the disk has it */
		return RK_OK;
	}
	c->needs_sync = err == RK_OK && lags;
	if (c->needs_sync)
		return RK_OK;
	/* What was checked stays dirty: the round that moves the recovery point carries its other files. */
	st_durable_open(l, l->end, l->end);
	return err;
}

static enum rk_err
scan_folder(struct check *c, bool verify)
{
	struct st_log *l = c->log;
	struct st_epochs had = {0};
	enum rk_err err = build_row(c);

	c->cut = c->interrupted = l->hot->cutting;
	if (err == RK_OK) {
		l->start = rk_max(l->start, l->rules->tiered ? 0 : l->hot->seg[0].base);
		err = load_epochs(l);
	}
	if (err == RK_OK && verify && st_log_load_epochs(l, &had) != RK_OK)
		had.count = 0;
	if (err == RK_OK)
		err = verify ? check_all(c) : believe(l, c->recovery_point);
	if (err == RK_OK && verify && l->end < c->recovery_point)
		err = drop_derived(c);
	if (err == RK_OK && verify && l->hot->cutting)
		err = rewrite_last_block(st_log_active(l));
	if (err == RK_OK)
		err = st_gaps_lower(l);
	if (err == RK_OK) {
		l->start = rk_min(l->start, l->end);
		st_epochs_cut_end(&l->hot->epochs, l->end);
		st_epochs_cut_start(&l->hot->epochs, l->start);
		l->last_epoch = st_epochs_last(&l->hot->epochs);
		if (verify)
			err = make_stable(c, &had);
		else
			st_durable_open(l, l->end, l->end);
	}
	st_epochs_free(&had);
	rk_assert(err != RK_OK || (l->start <= l->end && l->hot->count > 0));
	return err;
}

enum rk_err
st_log_scan(struct st_log *l, int64_t end)
{
	struct check c = {.log = l, .recovery_point = end, .from = -1};
	enum rk_err err = scan_folder(&c, false);

	if (err == RK_OK)
		err = st_tags_remove(l, &c.tags);
	if (err == RK_OK)
		st_log_cut_ends(l);
	rk_mem_put(c.tags.at);
	return err;
}

void
st_log_recover(struct st_recovery *r, int64_t recovery_point)
{
	struct check c = {.log = r->log, .recovery_point = recovery_point, .from = -1};

	r->err = scan_folder(&c, true);
	r->tags = c.tags;
	r->needs_sync = c.needs_sync;
}
