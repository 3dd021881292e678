/* seglist.c - keeps the segment list in step with the logs. See seglist.h. */
#include "storage/dir/seglist_in.h"
#include "base/mem.h"

enum { ABORTS_AT_ONCE = 256, OVERTAKEN_MAX = 3 };

void
st_seglist_enable(struct st_dir *d)
{
	d->seglist->enabled = true;
	if (d->seglist->inferred) /* the evidence does not survive a crash, and accept-log-loss reads only the list */
		(void)!st_with_reserve(d, st_seglist_write(d));
	if (d->seglist->changed || (!d->was_clean && d->parts.count > 0))
		st_seglist_soon(d);
}

uint32_t
st_expected_find(const struct st_expected *x, int64_t base)
{
	uint32_t low = 0, high = x->count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		if (x->at[middle].base < base)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* --- additions */

struct st_expected_segment *
st_expected_add(struct st_entry *e, int64_t base)
{
	if (e->expected == NULL)
		e->expected = rk_new(struct st_expected);
	struct st_expected *x = e->expected;
	uint32_t i = st_expected_find(x, base);
	if (i < x->count && x->at[i].base == base)
		return &x->at[i];
	if (x->count == x->cap) { /* most logs have one segment */
		x->cap += x->cap / 2 + 1;
		x->at = rk_mem_grow(x->at, x->cap * sizeof *x->at);
	}
	memmove(&x->at[i + 1], &x->at[i], (x->count++ - i) * sizeof *x->at);
	x->at[i] = (struct st_expected_segment){.base = base, .bytes = 1};
	return &x->at[i];
}

/* Reads only the new entries, so that damage to the others cannot get a fresh CRC. */
static enum rk_err
add_aborts(struct st_expected_segment *x, struct rk_file *f, int64_t limit)
{
	char entries[ABORTS_AT_ONCE * ST_ABORTED_BYTES];
	uint64_t size = 0;
	enum rk_err err = rk_file_size(f, &size);

	while (err == RK_OK && (uint64_t)x->aborts_len + ST_ABORTED_BYTES <= size) {
		uint32_t len = (uint32_t)rk_min(size - x->aborts_len, sizeof entries);
		err = rk_file_read(f, x->aborts_len, entries, len);
		for (uint32_t pos = 0; err == RK_OK && pos + ST_ABORTED_BYTES <= len; pos += ST_ABORTED_BYTES) {
			int64_t marker = st_aborted_read(entries + pos).last;
			if (marker >= limit || marker < rk_max(x->aborts_end, rk_max(x->base, 1)))
				return RK_OK;
			x->aborts_crc = rk_crc32c(x->aborts_crc, entries + pos, ST_ABORTED_BYTES);
			x->aborts_len += ST_ABORTED_BYTES;
			x->aborts_end = marker + 1;
		}
	}
	return err;
}

static void
record_aborts(struct st_log *l, struct st_segment *s, struct st_expected_segment *x, int64_t limit)
{
	char path[PATH_MAX];
	struct rk_file *f;
	uint32_t had = x->aborts_len;

	if (limit <= rk_max(x->aborts_seen, s->base) || !st_segment_path(l, s->base, ".txnindex", path))
		return;
	enum rk_err err = s->txn_none ? RK_NOT_FOUND : rk_file_open(st_log_env(l), path, RK_OPEN_READ, &f);
	s->txn_none = err == RK_NOT_FOUND && had == 0;
	if (err == RK_OK) {
		err = add_aborts(x, f, limit);
		rk_file_drop(f);
	}
	if (err == RK_OK || s->txn_none)
		x->aborts_seen = limit;
	l->dir->seglist->changed |= x->aborts_len != had;
}

static uint32_t
original_bytes(struct st_log *l, const struct st_segment *s)
{
	char path[PATH_MAX];
	struct rk_file *f;
	uint64_t size = 0;

	if (!st_segment_path(l, s->base, ".log.deleted", path) || rk_file_open(st_log_env(l), path, RK_OPEN_READ, &f) != RK_OK)
		return 0;
	enum rk_err err = rk_file_size(f, &size);
	rk_file_drop(f);
	return err == RK_OK && size != s->bytes ? (uint32_t)size : 0;
}

void
st_seglist_record(struct st_log *l)
{
	struct st_seglist *m = l->dir->seglist;
	struct st_hot *h = l->hot;

	if (!m->enabled || h == NULL || l->broken || l->dir->failed || l->entry->tail != NULL
	    || st_entry_is_incomplete(l->entry))
		return;
	/* Recovery rewrites the aborted transactions from the checkpointed recovery point on. */
	int64_t aborts_limit = h->settled ? l->synced : l->entry->recovery;
	for (uint32_t i = 0; i < h->count && h->seg[i].base < l->synced; i++) {
		struct st_segment *s = &h->seg[i];
		int64_t end = i + 1 < h->count ? s[1].base : l->end;
		if (s->bytes == 0)
			continue;
		struct st_expected_segment *x = st_expected_add(l->entry, s->base);
		uint32_t bytes = end <= l->synced ? s->bytes : (uint32_t)rk_max(x->bytes, 1);
		if (x->bytes != bytes)
			x->original_bytes = l->rules->compact && end < l->synced ? original_bytes(l, s) : 0;
		end = rk_max(x->end, rk_min(end, l->synced));
		m->changed |= x->end != end || x->bytes != bytes;
		x->end = end;
		x->bytes = bytes;
		record_aborts(l, s, x, rk_min(rk_min(end, l->synced), aborts_limit));
	}
	if (m->changed)
		st_seglist_soon(l->dir);
}

int64_t
st_seglist_flush(struct st_dir *d)
{
	struct st_seglist *m = d->seglist;

	if (m->due_ms == INT64_MAX || m->saving != NULL || d->failed)
		return INT64_MAX;
	if (rk_now(d->env) < m->due_ms)
		return m->due_ms;
	for (struct st_entry *e = st_entry_after(d, NULL); e != NULL; e = st_entry_after(d, e))
		if (e->log != NULL)
			st_seglist_record(e->log);
	m->due_ms = INT64_MAX;
	if (m->changed && !d->tight) /* the released reserve is for deletions */
		st_seglist_write_later(d);
	return INT64_MAX;
}

/* After a failure the file does not match the marker, and the next start ignores it. */
void
st_seglist_stop(struct st_dir *d, int64_t broker_epoch)
{
	struct st_seglist *m = d->seglist;

	m->clean = true;
	m->broker_epoch = broker_epoch;
	m->enabled = false;
	m->due_ms = INT64_MAX;
	if (m->exists || m->changed)
		(void)!st_with_reserve(d, st_seglist_write(d));
}

/* --- removals */

void
st_seglist_drop(struct st_log *l, int64_t base)
{
	struct st_expected *x = l->entry->expected;
	uint32_t i = x == NULL ? 0 : st_expected_find(x, base);

	if (x == NULL || i == x->count || x->at[i].base != base || x->at[i].lacks_records || x->at[i].lacks_aborts)
		return;
	memmove(&x->at[i], &x->at[i + 1], (--x->count - i) * sizeof *x->at);
	st_seglist_removed(l->dir);
	x->dropped_base = x->dropped_at > l->dir->seglist->saved_removals ? rk_max(x->dropped_base, base) : base;
	x->dropped_at = l->dir->seglist->removals;
}

/* After an error, a crash can cause a false alarm only if the new .deleted file has exactly original_bytes. */
void
st_seglist_before_drop(struct st_log *l, int64_t base)
{
	const struct st_expected *x = l->entry->expected;

	if (x != NULL && x->dropped_at > l->dir->seglist->saved_removals && base <= x->dropped_base)
		(void)!st_seglist_settle(l->dir);
}

enum rk_err
st_seglist_retract(struct st_log *l, int64_t base)
{
	st_seglist_drop(l, base);
	return st_seglist_settle(l->dir);
}

enum rk_err
st_seglist_cut(struct st_log *l, int64_t offset)
{
	struct st_expected *x = l->entry->expected;

	if (x == NULL || (offset >= l->end && (x->count == 0 || x->at[x->count - 1].end <= offset) && !x->cut_failed))
		return RK_OK;
	for (uint32_t i = x->count; i > 0 && x->at[i - 1].end > offset; i--)
		st_seglist_drop(l, x->at[i - 1].base);
	enum rk_err err = st_seglist_settle(l->dir);
	x->cut_failed = err != RK_OK;
	return err;
}

/* True if the segment list on disk is known to have lost every dropped segment of the log that has this file. */
static bool
drops_are_saved(struct st_dir *d, const char *path)
{
	const char *folder = path + strlen(d->path) + 1, *end = strrchr(path, '/'), *dash = strrchr(path, '-');
	int64_t partition;

	if (dash == NULL || dash <= folder || dash > end || dash - folder > ST_NAME_MAX
	    || !rk_str_int((struct rk_str){dash + 1, (int32_t)(end - dash - 1)}, &partition))
		return false;
	struct rk_str topic = {folder, (int32_t)(dash - folder)};
	const struct st_entry *e = st_dir_entry(d, topic, (int32_t)partition, false);
	return e != NULL && e->expected != NULL && e->expected->dropped_at > 0
	    && e->expected->dropped_at <= d->seglist->saved_removals;
}

/* Blocks only if the disk is full, or if segments are deleted faster than the background writes end. */
bool
st_seglist_needs(struct st_dir *d, const char *deleted_path)
{
	static const char suffix[] = ".log.deleted";
	const struct st_seglist *m = d->seglist;
	size_t len = strlen(deleted_path);

	if (!m->exists || m->saved_removals == m->removals || len < sizeof suffix
	    || strcmp(deleted_path + len - (sizeof suffix - 1), suffix) != 0 || drops_are_saved(d, deleted_path))
		return false;
	if (d->failed || d->tight || m->write_failed || m->overtaken >= OVERTAKEN_MAX)
		return st_seglist_settle(d) != RK_OK;
	if (m->saving == NULL)
		st_seglist_write_later(d);
	return !m->write_failed || st_seglist_settle(d) != RK_OK;
}
