/* check.c - compares the files of a log with its account in the manifest. See check.h.
 *
 * Only a file that is absent, too short or different counts. An I/O error is left to the code that uses the file. */
#include "storage/log/log_in.h"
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
	d->manifest->alarm |= !e->listed.incomplete;
	e->listed.incomplete = true;
}

static bool
mark_missing(struct st_dir *d, const struct st_entry *e, st_listed *s, bool read_aborts)
{
	if (s->end <= e->start) /* its records are deleted */
		return false;
	s->lacks_records |= differs(d, e, s->base, ST_FILE_SEGMENT, s->bytes, NULL);
	s->lacks_aborts |=
	    s->aborts_len > 0 && differs(d, e, s->base, ST_FILE_TXN_INDEX, s->aborts_len, read_aborts ? &s->aborts_crc : NULL);
	return s->lacks_records || s->lacks_aborts;
}

static void
check_segment(struct st_dir *d, struct st_entry *e, st_listed *s)
{
	if (mark_missing(d, e, s, false))
		raise_alarm(d, e);
}

/* --- at startup */

/* True if the file may differ because the last process was replacing or deleting it. */
static bool
was_changing(struct st_dir *d, const struct st_entry *e, uint32_t at)
{
	const st_listed *s = &e->listed.at[at];

	if (s->bytes == ST_UNKNOWN_SEGMENTS)
		return st_entry_bases(d, e).first <= s->base; /* they were put back */
	/* Recovery completes a compaction or rolls it back. For the other case, see st_log_drop_segment. */
	return st_entry_has_file(d, e, s->base, ST_FILE_SEGMENT ST_FILE_SWAP)
	    || (at == 0 && !d->was_clean && s->lacks_records && s->base >= e->cleaned
		&& st_entry_has_file(d, e, s->base, ST_FILE_SEGMENT ST_FILE_DELETED)
		&& differs(d, e, s->base, ST_FILE_SEGMENT, 0, NULL));
}

/* Recovery rewrites the entries from the recovery point on. Those before it must have been checked. */
static void
forget_aborts(struct st_dir *d, struct st_entry *e, st_listed *s)
{
	if (s->aborts_len == 0)
		return;
	s = st_account_list(d, e, s->base);
	s->aborts_end = s->aborts_seen = s->aborts_len = s->aborts_crc = 0;
	st_manifest_retract(d, e);
}

void
st_check_log(struct st_dir *d, struct st_entry *e)
{
	struct st_listing *x = &e->listed;

	for (uint32_t i = 0; i < x->count;) {
		st_listed *s = &x->at[i];
		s->lacks_records = s->lacks_aborts = false;
		if (s->base >= e->recovery)
			forget_aborts(d, e, s);
		bool missing = mark_missing(d, e, s, true);
		/* A segment below the log start stays listed until retention has deleted it. */
		bool deleted = s->end <= e->start && (!d->was_clean || differs(d, e, s->base, ST_FILE_SEGMENT, s->bytes, NULL));
		if (deleted || ((missing || !d->was_clean) && was_changing(d, e, i))) {
			st_account_unlist(d, e, i);
			continue;
		}
		if (missing)
			raise_alarm(d, e);
		if (s->aborts_end > e->recovery && !s->lacks_aborts)
			forget_aborts(d, e, s);
		i++;
	}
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
	const struct st_listing *x = &p->entry->listed;
	char path[PATH_MAX];

	if (x->count == 0) { /* the lookup reads the folder, whether or not it has this file */
		if (st_entry_segment_path(p->dir, p->entry, 0, ST_FILE_SEGMENT, path))
			p->dir->env->world->job_prefetch(path, 0, 0);
		return;
	}
	for (const st_listed *s = x->at; s < x->at + x->count; s++) {
		if (st_entry_segment_path(p->dir, p->entry, s->base, ST_FILE_SEGMENT, path))
			p->dir->env->world->job_prefetch(path, 0, 0); /* only the inode */
		if (s->aborts_len > 0 && st_entry_segment_path(p->dir, p->entry, s->base, ST_FILE_TXN_INDEX, path))
			p->dir->env->world->job_prefetch(path, 0, s->aborts_len);
	}
}

void
st_check_prefetch(struct st_dir *d)
{
	struct prefetch *jobs = rk_mem_get((d->parts.count + 1) * sizeof *jobs);
	uint32_t count = 0;

	for (struct st_entry *e = st_entry_after(d, NULL); e != NULL; e = st_entry_after(d, e))
		if (e->found && (e->listed.count > 0 || d->manifest->state.importing))
			jobs[count++] = (struct prefetch){d, e};
	if (count > 1 && d->env->world->job_prefetch != NULL)
		rk_work_wait(d->env, prefetch_log, jobs, sizeof *jobs, count);
	rk_mem_put(jobs);
}

/* --- what is missing */

/* The last listed segment may have grown since. */
static int64_t
end_of(const struct st_listing *x, uint32_t i)
{
	return i + 1 < x->count ? x->at[i].end : INT64_MAX;
}

/* Recovery truncates at the first gap that it meets, and begins in the segment before the recovery point. */
bool
st_check_may_open(const struct st_entry *e)
{
	for (uint32_t i = 0; st_entry_is_incomplete(e) && i < e->listed.count; i++)
		if (e->listed.at[i].lacks_records && end_of(&e->listed, i) >= e->recovery)
			return false;
	return true;
}

struct st_missing
st_check_describe(const struct st_entry *e)
{
	const struct st_listing *x = &e->listed;
	struct st_missing m = {.accepted = x->accepted, .readable = st_check_may_open(e)};
	int64_t first = INT64_MAX, end = 0, first_index = INT64_MAX;
	uint32_t count = 0;

	for (const st_listed *s = x->at; s < x->at + x->count; s++) {
		if (s->lacks_aborts)
			first_index = rk_min(first_index, s->base);
		if (!s->lacks_records)
			continue;
		first = rk_min(first, s->base);
		end = s->end;
		count++;
	}
	m.records = count > 0 || x->lacks_outcome;
	const char *later = count > 0 && x->at[x->count - 1].lacks_records ? ", and possibly later ones" : "";
	if (count == 0)
		snprintf(m.text, sizeof m.text, "%020" PRId64 ".txnindex is missing or corrupt%s", first_index,
		    x->lacks_outcome ? ", and a damaged marker hides whether some records were committed" : "");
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
st_dir_missing(struct st_dir *d, struct rk_str topic, int32_t partition, struct st_missing *m)
{
	const struct st_entry *e = st_dir_entry(d, topic, partition, false);

	if (e == NULL || !st_entry_is_incomplete(e))
		return false;
	*m = st_check_describe(e);
	return true;
}

bool
st_check_lacks(const struct st_log *l, int64_t first, int64_t last)
{
	const struct st_listing *x = &l->entry->listed;

	for (uint32_t i = 0; st_entry_is_incomplete(l->entry) && i < x->count && x->at[i].base <= last; i++)
		if (x->at[i].lacks_records && first < end_of(x, i))
			return true;
	return false;
}

bool
st_check_lacks_aborts(const struct st_log *l, int64_t from)
{
	const struct st_listing *x = &l->entry->listed;

	for (uint32_t i = 0; st_entry_is_incomplete(l->entry) && i < x->count; i++)
		if ((x->at[i].lacks_records || x->at[i].lacks_aborts) && from < x->at[i].aborts_end)
			return true;
	return false;
}

/* --- while the node runs */

bool
st_dir_take_alarm(struct st_dir *d)
{
	bool alarm = d->manifest->alarm;

	d->manifest->alarm = false;
	return alarm;
}

static void
check_all(struct st_log *l)
{
	for (uint32_t i = 0; i < l->entry->listed.count; i++)
		check_segment(l->dir, l->entry, &l->entry->listed.at[i]);
}

bool
st_check_may_load(struct st_log *l)
{
	if (st_entry_is_incomplete(l->entry))
		return !l->dir->manifest->alarm && st_check_may_open(l->entry); /* its owner stops all writes first */
	check_all(l);
	return !st_entry_is_incomplete(l->entry);
}

uint32_t
st_log_probe(struct st_log *l)
{
	struct st_listing *x = &l->entry->listed;

	st_manifest_probe(l->dir);
	if (l->hot == NULL || l->broken || l->dir->failed || x->count == 0 || x->incomplete)
		return 0;
	uint32_t others = (uint32_t)rk_min(x->count - 1, PROBES);
	check_segment(l->dir, l->entry, &x->at[x->count - 1]);
	for (uint32_t i = 0; i < others; i++)
		check_segment(l->dir, l->entry, &x->at[x->next_probe++ % (x->count - 1)]);
	if (x->incomplete)
		check_all(l);
	return others + 1;
}

void
st_check_written(struct st_log *l)
{
	bool (*has_name)(struct rk_file *) = st_log_env(l)->world->file_has_name;
	char path[PATH_MAX];

	if (l->stable == l->end || st_log_broken(l) || l->entry->listed.incomplete)
		return;
	for (uint32_t i = st_log_floor(l, l->stable); i < l->hot->count; i++) {
		int64_t base = l->hot->seg[i].base;
		if (has_name != NULL && l->hot->seg[i].log != NULL && has_name(l->hot->seg[i].log)) /* a path costs much more */
			continue;
		if (!st_segment_path(l, base, ST_FILE_SEGMENT, path) || rk_path_writable(st_log_env(l), path) != RK_NOT_FOUND)
			continue;
		if (st_entry_listed(l->entry, base) == NULL && l->hot->seg[i].bytes > 0) /* a blocking sync lists it later */
			(void)st_account_synced(l, l->end);
		check_all(l);
	}
}

/* No file matches that claim, so the next start rebuilds it. Recovery does that for a segment that is not listed. */
static bool
lose_aborts(struct st_log *l, const struct st_segment *s)
{
	if (st_entry_listed(l->entry, s->base) == NULL) {
		st_log_break(l, "a .txnindex file was removed or shortened", RK_NOT_FOUND);
		return false;
	}
	st_listed *x = st_account_list(l->dir, l->entry, s->base);
	x->aborts_len = UINT32_MAX;
	x->aborts_end = rk_max(x->aborts_end, s == st_log_active(l) ? l->end + 1 : s[1].base);
	x->lacks_aborts = true;
	raise_alarm(l->dir, l->entry);
	return false;
}

bool
st_check_aborts_size(struct st_log *l, const struct st_segment *s, uint64_t size)
{
	return size >= s->aborts_bytes || lose_aborts(l, s);
}

bool
st_check_aborts_file(struct st_log *l, const struct st_segment *s)
{
	return !differs(l->dir, l->entry, s->base, ST_FILE_TXN_INDEX, s->aborts_bytes, NULL) || lose_aborts(l, s);
}

bool
st_check_aborts_match(struct st_log *l, const struct st_segment *s, struct rk_str txnindex)
{
	st_listed *x = st_entry_listed(l->entry, s->base);

	if (x == NULL || l->entry->listed.giving_up || x->aborts_len == 0
	    || (txnindex.len >= (int64_t)x->aborts_len && rk_crc32c(0, txnindex.at, x->aborts_len) == x->aborts_crc))
		return st_check_aborts_size(l, s, (uint64_t)rk_max(txnindex.len, 0));
	x->lacks_aborts = true;
	raise_alarm(l->dir, l->entry);
	return false;
}

/* --- accepting a loss */

void
st_dir_give_up(struct st_dir *d, struct rk_str topic, int32_t partition)
{
	struct st_entry *e = st_dir_entry(d, topic, partition, false);

	rk_assert(e != NULL && e->log == NULL && st_entry_is_incomplete(e));
	e->listed.giving_up = true;
}
