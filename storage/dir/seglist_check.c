/* seglist_check.c - compares the files of a log with the segment list. See seglist.h.
 *
 * Only a file that is absent, too short or different counts. An I/O error is left to the code that uses the file. */
#include "storage/dir/seglist_in.h"
#include "base/mem.h"

enum { CHUNK = 16384, PROBES = 16 };

/* True if the file is absent or shorter than len, or if those bytes have another CRC. crc NULL: nothing is read. */
static bool
differs(struct st_dir *d, const struct st_entry *e, int64_t base, const char *suffix, uint32_t len, const uint32_t *crc)
{
	char path[PATH_MAX], chunk[CHUNK];
	struct rk_file *f;
	uint64_t size = 0;
	uint32_t sum = 0;

	if (!st_entry_segment_path(d, e, base, suffix, path))
		return false;
	enum rk_err err = rk_file_open(d->env, path, RK_OPEN_READ, &f);
	if (err != RK_OK)
		return err == RK_NOT_FOUND;
	err = rk_file_size(f, &size);
	for (uint32_t pos = 0, n; err == RK_OK && crc != NULL && size >= len && pos < len; pos += n) {
		n = (uint32_t)rk_min(CHUNK, len - pos);
		if ((err = rk_file_read(f, pos, chunk, n)) == RK_OK)
			sum = rk_crc32c(sum, chunk, n);
	}
	rk_file_drop(f);
	return err == RK_OK && (size < len || (crc != NULL && sum != *crc));
}

static void
raise_alarm(struct st_dir *d, struct st_entry *e)
{
	d->seglist->alarm |= !e->expected->incomplete;
	e->expected->incomplete = true;
}

static bool
mark_missing(struct st_dir *d, const struct st_entry *e, struct st_expected_segment *s, bool read_aborts)
{
	if (s->end <= e->start) /* its records are deleted */
		return false;
	s->lacks_records |= differs(d, e, s->base, ".log", s->bytes, NULL);
	s->lacks_aborts |=
	    s->aborts_len > 0 && differs(d, e, s->base, ".txnindex", s->aborts_len, read_aborts ? &s->aborts_crc : NULL);
	return s->lacks_records || s->lacks_aborts;
}

static void
check_segment(struct st_dir *d, struct st_entry *e, struct st_expected_segment *s)
{
	if (mark_missing(d, e, s, false))
		raise_alarm(d, e);
}

/* --- at startup */

/* True if the last process may have deleted or compacted the segment after it had written the segment list. */
static bool
may_be_replaced(struct st_dir *d, const struct st_entry *e, const struct st_expected_segment *s)
{
	if (!differs(d, e, s->base, ".log.swap", 0, NULL))
		return true;
	if (differs(d, e, s->base, ".log.deleted", 0, NULL))
		return false;
	bool is_original = s->original_bytes > 0 && !differs(d, e, s->base, ".log.deleted", s->original_bytes, NULL)
	    && differs(d, e, s->base, ".log.deleted", s->original_bytes + 1, NULL);
	return !is_original;
}

/* Recovery rewrites the entries from the recovery point on. Those before it must have been checked. */
static void
forget_aborts(struct st_dir *d, struct st_expected_segment *s)
{
	if (s->aborts_len == 0)
		return;
	s->aborts_end = s->aborts_seen = s->aborts_len = s->aborts_crc = 0;
	st_seglist_removed(d);
}

static void
check_log(struct st_dir *d, struct st_entry *e, bool clean)
{
	struct st_expected *x = e->expected;
	uint32_t kept = 0;

	x->start_added = rk_max(e->start, x->start) - e->start; /* the checkpoint may be lost, or an older copy */
	e->start += x->start_added;
	for (uint32_t i = 0; i < x->count; i++) {
		struct st_expected_segment s = x->at[i];
		if (s.bytes == ST_UNKNOWN_SEGMENTS ? st_entry_bases(d, e).first <= s.base /* they were put back */
						   : !clean && may_be_replaced(d, e, &s)) {
			st_seglist_removed(d);
			continue;
		}
		if (s.base >= e->recovery)
			forget_aborts(d, &s);
		if (mark_missing(d, e, &s, true)) {
			if (!differs(d, e, s.base, ".log.swap", 0, NULL)) { /* a clean shutdown does not sync a compaction's renames */
				st_seglist_removed(d);
				continue;
			}
			raise_alarm(d, e);
		}
		if (s.aborts_end > e->recovery && !s.lacks_aborts)
			forget_aborts(d, &s);
		x->at[kept++] = s;
	}
	x->count = kept;
	if (!x->incomplete)
		x->accepted = ST_ACCEPT_NONE;
}

struct prefetch {
	const struct st_dir *dir;
	const struct st_entry *entry;
};

static void
prefetch_log(void *arg)
{
	const struct prefetch *p = arg;
	const struct st_expected *x = p->entry->expected;
	char path[PATH_MAX];

	if (x == NULL) { /* the lookup reads the folder, whether or not it has this file */
		if (st_entry_segment_path(p->dir, p->entry, 0, ".log", path))
			p->dir->env->world->job_prefetch(path, 0, 0);
		return;
	}
	for (const struct st_expected_segment *s = x->at; s < x->at + x->count; s++) {
		if (st_entry_segment_path(p->dir, p->entry, s->base, ".log", path))
			p->dir->env->world->job_prefetch(path, 0, 0); /* only the inode */
		if (s->aborts_len > 0 && st_entry_segment_path(p->dir, p->entry, s->base, ".txnindex", path))
			p->dir->env->world->job_prefetch(path, 0, s->aborts_len);
	}
}

static void
prefetch(struct st_dir *d, bool clean)
{
	struct prefetch *jobs = rk_mem_get((d->parts.count + 1) * sizeof *jobs);
	uint32_t count = 0;

	for (struct st_entry *e = st_entry_after(d, NULL); e != NULL; e = st_entry_after(d, e))
		if (e->expected != NULL || st_seglist_adopts(d, e, clean))
			jobs[count++] = (struct prefetch){d, e};
	if (count > 1 && d->env->world->job_prefetch != NULL)
		rk_work_wait(d->env, prefetch_log, jobs, sizeof *jobs, count);
	rk_mem_put(jobs);
}

enum rk_err
st_seglist_open(struct st_dir *d, const struct st_dir_opened *marker)
{
	struct st_seglist *m = d->seglist;
	enum rk_err err = st_seglist_read(d, marker, st_dir_entry);

	if (err == RK_OK)
		prefetch(d, marker->clean);
	if (err != RK_OK || !m->exists)
		return err;
	for (struct st_entry *e = st_entry_after(d, NULL); e != NULL; e = st_entry_after(d, e))
		if (!e->found || e->tail != NULL) /* the inventory shows a missing folder */
			st_seglist_forget(d, e);
		else if (e->expected != NULL)
			check_log(d, e, marker->clean);
	/* The file must not name a marker that is gone. After kill -9, its last rename may not be durable. */
	bool was_clean = m->clean;
	m->clean = false;
	if (m->removals == 0 && st_seglist_write(d) == RK_OK)
		return RK_OK;
	bool urgent = !m->lost && (m->removals > 0 || was_clean); /* a corrupt file is evidence until the logs are adopted */
	st_seglist_removed(d);
	m->lists_deleted = true;
	err = urgent ? st_seglist_settle(d) : RK_OK;
	return err == RK_NO_SPACE ? RK_OK : err; /* every change to a log tries again first */
}

/* --- what is missing */

/* The last listed segment may have grown since. */
static int64_t
end_of(const struct st_expected *x, uint32_t i)
{
	return i + 1 < x->count ? x->at[i].end : INT64_MAX;
}

/* Recovery truncates at the first gap that it meets, and begins in the segment before the recovery point. */
bool
st_seglist_may_open(const struct st_entry *e)
{
	for (uint32_t i = 0; st_entry_is_incomplete(e) && i < e->expected->count; i++)
		if (e->expected->at[i].lacks_records && end_of(e->expected, i) >= e->recovery)
			return false;
	return true;
}

static struct st_missing
describe(const struct st_entry *e)
{
	const struct st_expected *x = e->expected;
	struct st_missing m = {.accepted = x->accepted, .readable = st_seglist_may_open(e)};
	int64_t first = INT64_MAX, end = 0, first_index = INT64_MAX;
	uint32_t count = 0;

	for (const struct st_expected_segment *s = x->at; s < x->at + x->count; s++) {
		if (s->lacks_aborts)
			first_index = rk_min(first_index, s->base);
		if (!s->lacks_records)
			continue;
		first = rk_min(first, s->base);
		end = s->end;
		count++;
	}
	m.records = count > 0;
	const char *later = count > 0 && x->at[x->count - 1].lacks_records ? ", and possibly later ones" : "";
	if (count == 0)
		snprintf(m.text, sizeof m.text, "%020" PRId64 ".txnindex is missing or corrupt", first_index);
	else if (x->at[0].lacks_records && x->at[0].bytes == ST_UNKNOWN_SEGMENTS)
		snprintf(m.text, sizeof m.text, "the segments before %020" PRId64 ".log%s are missing (between offsets %" PRId64
		    " and %" PRId64 ")", x->at[0].end, count > 1 ? " and some later ones" : "", first, end - 1);
	else if (count == 1)
		snprintf(m.text, sizeof m.text, "%020" PRId64 ".log is missing or too short (offsets %" PRId64 " to %" PRId64 "%s)",
		    first, first, end - 1, later);
	else
		snprintf(m.text, sizeof m.text, "%" PRIu32 " segments from %020" PRId64 ".log on are missing or too short (between "
		    "offsets %" PRId64 " and %" PRId64 "%s)", count, first, first, end - 1, later);
	return m;
}

bool
st_seglist_missing(struct st_dir *d, struct rk_str topic, int32_t partition, struct st_missing *m)
{
	const struct st_entry *e = st_dir_entry(d, topic, partition, false);

	if (e == NULL || !st_entry_is_incomplete(e))
		return false;
	*m = describe(e);
	return true;
}

bool
st_seglist_lacks(const struct st_log *l, int64_t first, int64_t last)
{
	const struct st_expected *x = l->entry->expected;

	for (uint32_t i = 0; st_entry_is_incomplete(l->entry) && i < x->count && x->at[i].base <= last; i++)
		if (x->at[i].lacks_records && first < end_of(x, i))
			return true;
	return false;
}

bool
st_seglist_lacks_aborts(const struct st_log *l, int64_t from)
{
	const struct st_expected *x = l->entry->expected;

	for (uint32_t i = 0; st_entry_is_incomplete(l->entry) && i < x->count; i++)
		if ((x->at[i].lacks_records || x->at[i].lacks_aborts) && from < x->at[i].aborts_end)
			return true;
	return false;
}

/* --- while the node runs */

bool
st_seglist_take_alarm(struct st_dir *d)
{
	bool alarm = d->seglist->alarm;

	d->seglist->alarm = false;
	return alarm;
}

static void
check_all(struct st_log *l)
{
	for (uint32_t i = 0; l->entry->expected != NULL && i < l->entry->expected->count; i++)
		check_segment(l->dir, l->entry, &l->entry->expected->at[i]);
}

bool
st_seglist_may_load(struct st_log *l)
{
	if (st_entry_is_incomplete(l->entry))
		return !l->dir->seglist->alarm && st_seglist_may_open(l->entry); /* its owner stops all writes first */
	check_all(l);
	return !st_entry_is_incomplete(l->entry);
}

uint32_t
st_seglist_probe(struct st_log *l)
{
	struct st_expected *x = l->entry->expected;

	st_seglist_probe_file(l->dir);
	if (l->hot == NULL || l->broken || l->dir->failed || x == NULL || x->count == 0 || x->incomplete)
		return 0;
	uint32_t others = (uint32_t)rk_min(x->count - 1, PROBES);
	check_segment(l->dir, l->entry, &x->at[x->count - 1]);
	for (uint32_t i = 0; i < others; i++)
		check_segment(l->dir, l->entry, &x->at[x->next_probe++ % (x->count - 1)]);
	if (x->incomplete)
		check_all(l);
	return others + 1;
}

bool
st_seglist_aborts_match(struct st_log *l, int64_t base, struct rk_str txnindex)
{
	struct st_expected *x = l->entry->expected;
	uint32_t i = x == NULL ? 0 : st_expected_find(x, base);

	if (x == NULL || x->giving_up || i == x->count || x->at[i].base != base || x->at[i].aborts_len == 0)
		return true;
	if (txnindex.len >= (int64_t)x->at[i].aborts_len
	    && rk_crc32c(0, txnindex.at, x->at[i].aborts_len) == x->at[i].aborts_crc)
		return true;
	x->at[i].lacks_aborts = true;
	raise_alarm(l->dir, l->entry);
	return false;
}

/* --- accepting a loss */

void
st_seglist_give_up(struct st_dir *d, struct rk_str topic, int32_t partition)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);

	rk_assert(e != NULL && e->log == NULL && st_entry_is_incomplete(e));
	e->expected->giving_up = true;
}

enum rk_err
st_seglist_accept(struct st_dir *d, const struct st_dir_opened *marker, enum st_accept accept, st_accepted_fn *fn,
    void *arg)
{
	enum rk_err err = st_seglist_read(d, marker, st_dir_entry);

	for (struct st_entry *e = st_entry_after(d, NULL); err == RK_OK && e != NULL; e = st_entry_after(d, e)) {
		if (e->expected == NULL)
			continue;
		e->recovery = INT64_MAX; /* no recovery follows, so all aborted transactions stay listed */
		check_log(d, e, marker->clean);
		/* A folder may have been deleted or moved on purpose. */
		if (!e->expected->incomplete || (d->seglist->read_only && st_entry_bases(d, e).err == RK_NOT_FOUND))
			continue;
		e->expected->accepted = accept;
		struct st_missing missing = describe(e);
		fn(arg, e->topic, e->partition, &missing);
	}
	return err == RK_OK && d->seglist->alarm && !d->seglist->read_only ? st_seglist_write(d) : err;
}
