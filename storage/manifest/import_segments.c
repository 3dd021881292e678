/* import_segments.c - lists an imported log's segments from the names of its files. See check.h.
 *
 * The last size follows when the log is loaded, which compares its end with the recovery point.
 * These signs show that a segment was already missing:
 *
 *	before the first one   a lower log start offset that is current, or an orphaned index at or above the log start
 *	between two            an orphaned index exactly where the records end, in a log that was never compacted */
#include "storage/log/log_in.h"
#include "storage/text.h"
#include "base/mem.h"

enum kind { SEGMENT, DELETED, ORPHAN }; /* of the files with one base offset, the lowest kind counts */

struct file {
	int64_t base;
	enum kind kind;
};

struct folder {
	struct file *at;
	uint32_t count, cap;
	bool unfinished; /* a compaction */
};

static void
note_file(void *arg, const char *name, bool is_dir)
{
	struct folder *all = arg;
	struct file f;
	const char *suffix = st_text_offset_name(name, &f.base);

	if (is_dir || suffix == NULL)
		return;
	all->unfinished |= strstr(suffix, ST_FILE_SWAP) != NULL;
	if (strcmp(suffix, ST_FILE_SEGMENT) == 0)
		f.kind = SEGMENT;
	else if (strstr(suffix, ST_FILE_DELETED) != NULL)
		f.kind = DELETED;
	else if (strcmp(suffix, ST_FILE_OFFSET_INDEX) == 0) /* a deletion takes it right after the segment */
		f.kind = ORPHAN;
	else
		return;
	*(struct file *)rk_mem_room((void **)&all->at, all->count, &all->cap, sizeof f) = f;
	all->count++;
}

static int
by_base(const void *a, const void *b)
{
	const struct file *x = a, *y = b;

	return x->base != y->base ? rk_by_i64(&x->base, &y->base) : (int)x->kind - (int)y->kind;
}

/* Leaves one file for each base offset, in ascending order, up to the last segment. */
static void
sort_files(struct folder *all)
{
	uint32_t kept = 0;

	if (all->count > 1)
		qsort(all->at, all->count, sizeof *all->at, by_base);
	for (uint32_t i = 0; i < all->count; i++)
		if (kept == 0 || all->at[kept - 1].base != all->at[i].base)
			all->at[kept++] = all->at[i];
	while (kept > 0 && all->at[kept - 1].kind != SEGMENT)
		kept--;
	all->count = kept;
}

/* Reads the segment's batch headers. False after an error. */
static bool
ends_at(struct st_dir *d, const struct st_entry *e, int64_t base, int64_t end)
{
	struct st_segment s;
	struct st_scan scan;
	char path[PATH_MAX];
	uint64_t size = 0;

	st_segment_init(&s, base);
	if (!st_entry_segment_path(d, e, base, ST_FILE_SEGMENT, path)
	    || rk_file_open(d->env, path, RK_OPEN_READ, &s.log) != RK_OK)
		return false;
	enum rk_err err = rk_file_size(s.log, &size);
	s.bytes = (uint32_t)rk_min(size, INT32_MAX);
	st_scan_begin(&scan, &s, 0, base, false);
	while (err == RK_OK)
		err = st_scan_next(&scan);
	bool ends = err == RK_NOT_FOUND && scan.next == end;
	st_scan_end(&scan);
	st_segment_close(&s);
	return ends;
}

/* Drops the files before the first segment. Returns the offset at which the log should begin. */
static int64_t
take_oldest(const struct st_dir *d, const struct st_entry *e, const struct st_rules *rules, struct folder *all)
{
	uint32_t first = 0, lost;

	while (all->at[first].kind != SEGMENT)
		first++;
	for (lost = first; lost > 0 && all->at[lost - 1].kind == ORPHAN && all->at[lost - 1].base >= e->start; lost--)
		;
	int64_t start = all->at[lost].base;
	if (e->start >= 0 && e->start < start && !rules->maybe_tiered && d->was_clean) /* after a crash it lags */
		start = e->start;
	memmove(all->at, all->at + first, (all->count -= first) * sizeof *all->at);
	return rules->tiered ? all->at[0].base : start;
}

/* Keeps the segments, and the orphans that show a missing one. True if there is such an orphan. */
static bool
find_gaps(struct st_dir *d, const struct st_entry *e, const struct st_rules *rules, struct folder *all)
{
	bool contiguous = !rules->compact && e->cleaned <= 0, found = false;
	uint32_t kept = 1;

	for (uint32_t i = 1; i < all->count; i++) {
		struct file f = all->at[i], before = all->at[kept - 1];
		bool missing = contiguous && f.kind == ORPHAN && f.base >= e->start && f.base < e->recovery
		    && (before.kind == ORPHAN || ends_at(d, e, before.base, f.base));
		if (missing || f.kind == SEGMENT)
			all->at[kept++] = f;
		found |= missing;
	}
	all->count = kept;
	return found;
}

static void
add(struct st_dir *d, struct st_entry *e, int64_t base, int64_t end, uint32_t missing_bytes)
{
	*st_account_list(d, e, base) =
	    (st_listed){.base = base, .end = end, .bytes = missing_bytes, .lacks_records = missing_bytes > 0};
	e->listed.incomplete |= missing_bytes > 0;
	d->manifest->alarm |= missing_bytes > 0;
}

/* 0 after an error. */
static uint32_t
size_of(struct st_dir *d, const struct st_entry *e, int64_t base)
{
	char path[PATH_MAX];
	struct rk_file *f;
	uint64_t size = 0;

	if (!st_entry_segment_path(d, e, base, ST_FILE_SEGMENT, path) || rk_file_open(d->env, path, RK_OPEN_READ, &f) != RK_OK)
		return 0;
	enum rk_err err = rk_file_size(f, &size);
	rk_file_drop(f);
	return err == RK_OK && size <= INT32_MAX ? (uint32_t)size : 0;
}

static void
adopt(struct st_dir *d, struct st_entry *e, const struct st_rules *rules, struct folder *all)
{
	int64_t start = take_oldest(d, e, rules, all);
	bool has_gaps = find_gaps(d, e, rules, all);

	if (start < all->at[0].base)
		add(d, e, start, all->at[0].base, ST_UNKNOWN_SEGMENTS);
	else if (!has_gaps && !d->was_clean) /* it is listed after its recovery */
		return;
	for (uint32_t i = 0; i < all->count && all->at[i].base < e->recovery; i++)
		add(d, e, all->at[i].base, i + 1 < all->count ? rk_min(all->at[i + 1].base, e->recovery) : e->recovery,
		    all->at[i].kind == ORPHAN);
	for (st_listed *s = e->listed.at; d->was_clean && s + 1 < e->listed.at + e->listed.count; s++)
		if (!s->lacks_records)
			s->bytes = size_of(d, e, s->base);
}

void
st_import_segments(struct st_dir *d, struct rk_str topic, int32_t partition, const struct st_rules *rules)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);
	struct folder all = {0};

	if (d->failed || e == NULL || !e->found || e->tail != NULL || e->log != NULL || !rk_uuid_zero(e->topic_id)
	    || e->listed.count > 0 || e->truncating || e->recovery <= rk_max(e->start, 0))
		return;
	if (st_entry_list(d, e, note_file, &all) == RK_OK && !all.unfinished) {
		sort_files(&all);
		if (all.count > 0) /* recovery reports a missing end */
			adopt(d, e, rules, &all);
	}
	rk_mem_put(all.at);
}
