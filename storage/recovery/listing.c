/* listing.c - lists a log's segments, and resolves the files of an interrupted compaction or deletion.
 *
 * Leftovers, as Kafka treats them: .deleted and .cleaned files go away; .swap files are a finished
 * compaction that was not put in place yet: that is done first (unless a .cleaned file shows that
 * it was not finished, and the original segment is still there). */
#include "storage/recovery/steps.h"
#include "storage/file.tbl"
#include "storage/text.h"
#include "base/mem.h"
#include "base/logging/rare.h"
#include "storage/integrity/aside.h"
#include "storage/integrity/rebuild.h"

enum { NEWEST = 16, TXN_EACH = 34 };

struct listing {
	struct st_log *log;
	int64_t *base; /* of .log files, then sorted */
	uint32_t count, cap;
	int64_t *swap; /* of .log.swap files */
	uint32_t swaps, swap_cap;
	int64_t cleaned; /* least base of a .cleaned file, INT64_MAX: none */
	int64_t *index_swap; /* of the other .swap files; a base may repeat */
	uint32_t index_swaps, index_swap_cap;
	int64_t companion; /* highest base of an index; -1: none */
	struct st_rebuild rebuild; /* its end is 0: none was interrupted */
};

static void
push(int64_t **at, uint32_t *count, uint32_t *cap, int64_t v)
{
	*(int64_t *)rk_mem_room((void **)at, *count, cap, sizeof v) = v;
	(*count)++;
}

static void
listed(void *arg, const char *name, bool is_dir)
{
	struct listing *x = arg;
	char path[PATH_MAX];
	int64_t base;
	const char *kind = st_text_offset_name(name, &base);

	if (is_dir || kind == NULL || st_rebuild_marker(name, &x->rebuild))
		return;
	if (st_text_ends(name, ST_FILE_DELETED) || st_text_ends(name, ST_FILE_CLEANED)) {
		if (st_text_ends(name, ST_FILE_CLEANED))
			x->cleaned = rk_min(x->cleaned, base);
		if (st_log_file(x->log, name, path))
			st_dir_remove_later(x->log->dir, path, false, 0);
	} else if (strcmp(kind, ST_FILE_SEGMENT ST_FILE_SWAP) == 0) {
		push(&x->swap, &x->swaps, &x->swap_cap, base);
	} else if (st_text_ends(name, ST_FILE_SWAP)) {
		push(&x->index_swap, &x->index_swaps, &x->index_swap_cap, base);
	} else if (strcmp(kind, ST_FILE_SEGMENT) == 0) {
		push(&x->base, &x->count, &x->cap, base);
	} else if (st_text_ends(name, "index")) {
		x->companion = rk_max(x->companion, base);
	}
}

static void
forget(struct listing *x)
{
	rk_mem_put(x->base);
	rk_mem_put(x->swap);
	rk_mem_put(x->index_swap);
	*x = (struct listing){.log = x->log, .cleaned = INT64_MAX, .companion = -1};
}

static enum rk_err
list(struct listing *x)
{
	char path[PATH_MAX];

	forget(x);
	enum rk_err err = rk_dir_list(st_log_env(x->log), st_log_path(x->log, path), listed, x);
	if (x->count > 1)
		qsort(x->base, x->count, sizeof x->base[0], rk_by_i64);
	return err;
}

/* Renames the files of a base from one kind to another; those that are not there stay so. */
static enum rk_err
rename_all(struct st_log *l, int64_t base, const char *from_tail, const char *to_tail, bool remove)
{
	char from[PATH_MAX], to[PATH_MAX], a[40], b[40];
	enum rk_err err = RK_OK;

	/* The log is renamed last: while it has its old name, this is done again after a crash. It is removed first, or a
	 * later start could install it without its aborted transactions. */
	for (uint32_t n = 0; n < ST_SEGMENT_FILES && (err == RK_OK || err == RK_NOT_FOUND); n++) {
		size_t i = remove ? n : ST_SEGMENT_FILES - 1 - n;
		snprintf(a, sizeof a, "%s%s", st_segment_files[i], from_tail);
		snprintf(b, sizeof b, "%s%s", st_segment_files[i], to_tail);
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
	enum rk_err err = x->base[n - 1] == base ? RK_OK : file_end(l, x->base[n - 1], ST_FILE_SEGMENT, &end);
	*unfinished = end > base;
	return err == RK_CORRUPT_MESSAGE ? RK_OK : err; /* the damage is found again when that segment is read */
}

struct orphans {
	int64_t above, below, *base;
	uint32_t count, cap;
};

static void
note_orphan(void *arg, const char *name, bool is_dir)
{
	struct orphans *o = arg;
	int64_t base;

	if (!is_dir && st_text_offset_name(name, &base) != NULL && base > o->above && base < o->below
	    && st_text_ends(name, "index"))
		push(&o->base, &o->count, &o->cap, base);
}

static enum rk_err
remove_indexes_between(struct st_log *l, int64_t above, int64_t below)
{
	struct orphans o = {.above = above, .below = below};
	char path[PATH_MAX];
	enum rk_err err = rk_dir_list(st_log_env(l), st_log_path(l, path), note_orphan, &o);

	for (uint32_t i = 0; i < o.count; i++)
		for (uint32_t k = 1; k < ST_SEGMENT_FILES && (err == RK_OK || err == RK_NOT_FOUND); k++)
			if (st_segment_path(l, o.base[i], st_segment_files[k], path))
				err = st_dir_unlink(l->dir, path);
	rk_mem_put(o.base);
	return err == RK_NOT_FOUND ? RK_OK : err;
}

/* The first base of a segment or swap file from this offset on, or else the offset. */
static int64_t
next_base(const struct listing *x, int64_t from)
{
	int64_t next = INT64_MAX;

	for (uint32_t i = 0; i < x->count + x->swaps; i++) {
		int64_t base = i < x->count ? x->base[i] : x->swap[i - x->count];
		if (base >= from)
			next = rk_min(next, base);
	}
	return next == INT64_MAX ? from : next;
}

static enum rk_err
put_swap_in_place(struct st_log *l, const struct listing *x, int64_t base)
{
	int64_t end;
	enum rk_err err = file_end(l, base, ST_FILE_SEGMENT ST_FILE_SWAP, &end);

	for (uint32_t i = 0; err == RK_OK && i < x->count; i++)
		if (x->base[i] > base && x->base[i] < end)
			st_account_drop(l, x->base[i]);
	st_account_drop(l, base);
	if (err == RK_OK && l->entry->tag.segment < rk_max(end, base + 1)) /* the crash has undone its retraction */
		st_journal_untag(l);
	if (err == RK_OK)
		err = st_manifest_settle(l->dir);
	for (uint32_t i = 0; err == RK_OK && i < x->count; i++)
		if (x->base[i] == base || (x->base[i] > base && x->base[i] < end))
			err = rename_all(l, x->base[i], "", ST_FILE_DELETED, false);
	if (err == RK_OK) /* of a source whose .log was renamed just before the crash: they would look like a lost segment */
		err = remove_indexes_between(l, base, st_entry_is_incomplete(l->entry) ? end : next_base(x, rk_max(end, base + 1)));
	return err == RK_OK ? rename_all(l, base, ST_FILE_SWAP, "", false) : err;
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

	if (!st_segment_path(l, base, ST_FILE_TXN_INDEX ST_FILE_SWAP, from)
	    || !st_segment_path(l, base, ST_FILE_TXN_INDEX, to))
		return RK_KAFKA_STORAGE_ERROR;
	enum rk_err err = rk_file_open(st_log_env(l), to, RK_OPEN_READ, &f);
	if (err == RK_OK)
		rk_file_drop(f);
	const int64_t *segment = x->count > 0 ? bsearch(&base, x->base, x->count, sizeof base, rk_by_i64) : NULL;
	int64_t last;
	if (err == RK_NOT_FOUND && base < x->cleaned && segment != NULL && (err = last_abort(l, from, &last)) == RK_OK
	    && (segment + 1 == x->base + x->count || last < segment[1]))
		err = rk_path_rename(st_log_env(l), from, to);
	return err == RK_OK || err == RK_NOT_FOUND ? rename_all(l, base, ST_FILE_SWAP, "", true) : err;
}

static enum rk_err
put_swaps_in_place(struct st_log *l, struct listing *x)
{
	char path[PATH_MAX];
	bool unfinished;
	/* Sync kept: after a kill, the .swap names must be durable before the sources go. The simulated disk keeps the
	 * changes of a folder in order, so it cannot show that. */
	enum rk_err err = rk_dir_sync(st_log_env(l), st_log_path(l, path));

	for (uint32_t i = 0; err == RK_OK && i < x->swaps; i++)
		if ((err = swap_is_unfinished(l, x, x->swap[i], &unfinished)) == RK_OK && unfinished) {
			err = rename_all(l, x->swap[i], ST_FILE_SWAP, "", true);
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
	st_durable_names_changed(l);
	return err == RK_OK ? list(x) : err;
}

/* Earlier releases left the zeros in a segment if preallocate was switched off while it was active. To spare a long log
 * a read from each segment, older ones are examined only if their size looks like a value of segment.bytes. */
static bool
may_be_padded(uint64_t size, uint32_t newer_segments)
{
	return newer_segments < NEWEST || size % 1000 == 0 || size % 1024 == 0 || size == INT32_MAX;
}

static enum rk_err
measure(struct st_log *l, struct st_segment *s, uint32_t newer_segments)
{
	uint64_t size = 0;
	char path[PATH_MAX];
	enum rk_err err = st_segment_open(l, s, false);

	if (err == RK_OK)
		err = rk_file_size(s->log, &size);
	if (err == RK_OK && size > INT32_MAX) {
		rk_say(RK_ERROR,
		    "%s/%020" PRId64 ".log has %" PRIu64 " bytes, but a segment must be smaller than 2 GiB. To continue without its "
		    "records, move the file out of the log directory.", st_log_path(l, path), s->base, size);
		err = RK_CORRUPT_MESSAGE;
	}
	s->bytes = (uint32_t)size;
	s->padded = err == RK_OK && newer_segments > 0 && may_be_padded(size, newer_segments) && st_segment_ends_in_zeros(s);
	if (s->log != NULL)
		rk_file_drop(s->log);
	s->log = NULL;
	return err;
}

/* The manifest has the size of a closed segment, and st_check_may_load has just compared it with the file. */
static enum rk_err
add_segment(struct st_check *c, const struct listing *x, uint32_t at)
{
	struct st_log *l = c->log;
	const st_listed *listed = st_entry_listed(l->entry, x->base[at]);
	struct st_segment *s = rk_mem_room((void **)&l->hot->seg, l->hot->count++, &l->hot->cap, sizeof *s);

	st_segment_init(s, x->base[at]);
	s->made_ms = rk_now(st_log_env(l));
	st_log_count_segments(l);
	if (c->recovers || l->entry->listed.incomplete || at + 2 >= x->count || listed == NULL || !listed->timed
	    || listed->end != x->base[at + 1] || listed->end <= l->entry->start)
		return measure(l, s, x->count - at - 1);
	s->bytes = listed->bytes;
	return RK_OK;
}

/* Removes the part of a batch in which a shortened segment ends. */
static enum rk_err
trim(struct st_log *l, struct st_segment *s)
{
	struct st_scan scan;
	char copy[PATH_MAX];
	enum rk_err err = st_segment_open(l, s, false);

	if (err != RK_OK)
		return err;
	st_scan_begin(&scan, s, 0, s->base, false);
	while ((err = st_scan_next(&scan)) == RK_OK)
		;
	uint32_t pos = scan.at;
	st_scan_end(&scan);
	if (err == RK_CORRUPT_MESSAGE) /* a power failure has torn this truncation, or there is other damage */
		err = st_aside_copy(l, s, pos, s->bytes, copy);
	if (err != RK_OK && err != RK_TRUNCATED)
		return err == RK_NOT_FOUND ? RK_OK : err;
	s->bytes = pos;
	return rk_file_truncate(s->log, pos);
}

/* After an accepted loss, the missing offsets become gaps, as after compaction. */
static enum rk_err
allow_missing(struct st_log *l)
{
	const struct st_listing *x = &l->entry->listed;
	enum rk_err err = RK_OK;

	st_resume_cut(l->dir, l->entry, 0);
	for (const st_listed *lost = x->at; err == RK_OK && lost < x->at + x->count; lost++) {
		struct st_segment *s = &l->hot->seg[st_log_floor(l, lost->base)], gone;
		if (!lost->lacks_records || lost->base >= st_log_active(l)->base) /* recovery handles the log's end */
			continue;
		st_segment_init(&gone, lost->base);
		err = st_segment_remove_indexes(l, s->base == lost->base ? s : &gone);
		if (err == RK_OK && s->base == lost->base && (err = trim(l, s)) == RK_OK)
			err = rk_file_sync_wait(s->log);
		if (err == RK_OK && s->base <= lost->base)
			st_gaps_allow(l, s[1].base);
	}
	return err;
}

/* A tiered log's first file decides which reads are local. If a deleted segment was put back, and a hole follows it,
 * readers would skip the records that only remote storage has. */
static enum rk_err
set_aside_restored(struct st_log *l, struct listing *x)
{
	char path[PATH_MAX];
	uint32_t count = 0;
	enum rk_err err = RK_OK;

	for (uint32_t i = 0; i + 1 < x->count && st_log_listed_after(l, x->base[i]); i++) {
		int64_t end, next = st_entry_first_base(l->entry, x->base[i + 1]); /* a missing listed file is no such hole */
		if (st_gaps_allowed(l, next) || st_entry_is_incomplete(l->entry))
			continue;
		enum rk_err found = file_end(l, x->base[i], ST_FILE_SEGMENT, &end);
		if (found == RK_KAFKA_STORAGE_ERROR || found == RK_NO_DESCRIPTOR)
			return found;
		if ((found == RK_OK || found == RK_TRUNCATED) && end < next)
			count = i + 1;
	}
	for (; err == RK_OK && count > 0; count--) {
		struct st_segment s;
		st_segment_init(&s, x->base[0]);
		rk_say(RK_WARN, "%s/%020" PRId64 ".log was deleted earlier, and the records after it are not local. Renaming it "
		    "to a .cut file. Keep that unless remote storage has its offsets.", st_log_path(l, path), s.base);
		if ((err = st_segment_remove_indexes(l, &s)) == RK_OK)
			err = st_aside_segment(l, &s);
		memmove(x->base, x->base + 1, --x->count * sizeof *x->base);
	}
	return err;
}

/* No clean shutdown follows an interrupted rebuild, so the marker in such a folder is not this log's. */
static enum rk_err
complete_rebuild(struct st_check *c, struct listing *x)
{
	struct st_log *l = c->log;

	if (!c->recovers)
		return st_rebuild_remove_marker(l, x->rebuild.start, x->rebuild.end);
	l->start = l->hot->rebuilt_start = x->rebuild.start;
	l->hot->rebuilt = true;
	st_log_cut_begins(l);
	st_account_cut(l, 0);
	st_journal_untag(l);
	enum rk_err err = st_manifest_settle(l->dir);
	if (err == RK_OK)
		err = st_rebuild_recover(l, x->rebuild.end);
	return err == RK_OK ? list(x) : err;
}

enum rk_err
st_recovery_list(struct st_check *c)
{
	struct st_log *l = c->log;
	struct listing x = {.log = l};
	enum rk_err err = list(&x);

	if (err == RK_OK && x.rebuild.end > 0)
		err = complete_rebuild(c, &x);
	int64_t base = l->hot->rebuilt ? x.rebuild.end : l->start;
	if (err == RK_OK && (x.swaps > 0 || x.index_swaps > 0))
		err = put_swaps_in_place(l, &x);
	if (err == RK_OK)
		err = set_aside_restored(l, &x);
	for (uint32_t i = 0; err == RK_OK && i < x.count; i++)
		err = add_segment(c, &x, i);
	if (l->entry->tag.number != 0)
		x.companion = rk_max(x.companion, l->entry->tag.segment);
	c->orphan = x.count == 0 || x.companion > x.base[x.count - 1] ? x.companion : -1;
	if (x.count == 0 && !l->dir->torn && l->entry->tail == NULL) /* a move may have been creating its future log */
		c->orphan = rk_max(c->orphan, l->start);
	forget(&x);
	if (err == RK_OK && l->hot->count == 0)
		err = st_log_grow(l, base);
	if (err == RK_OK && l->entry->listed.giving_up)
		err = allow_missing(l);
	rk_assert(err != RK_OK || l->hot->count > 0);
	return err;
}

/* Removes the indexes of all segments after the last one that exists. */
enum rk_err
st_recovery_remove_orphans(struct st_log *l)
{
	return remove_indexes_between(l, st_log_active(l)->base, INT64_MAX);
}
