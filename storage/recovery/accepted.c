/* accepted.c - ends the recovery of an incomplete log (check.h) that continues with the records that are left.
 *
 * Aborted transactions are rebuilt from the markers, which needs the operator's consent if one is damaged. The manifest
 * changes last, so a start after a crash repeats every step. */
#include "storage/log/log_in.h"
#include "base/mem.h"
#include "protocol/batch.h"

enum { MARKER_MAX = 128 };

/* A marker is a short control batch without a sequence number. The damage may have changed one of the two. What
 * cannot be read may have a marker too. */
static bool
has_damaged_marker(struct st_dir *d, const struct st_entry *e, const st_listed *x)
{
	struct st_segment s;
	struct st_scan scan;
	char path[PATH_MAX];
	uint8_t batch[MARKER_MAX];
	uint64_t size = 0;
	bool found = false;

	st_segment_init(&s, x->base);
	if (!st_entry_segment_path(d, e, s.base, ST_FILE_SEGMENT, path)
	    || rk_file_open(d->env, path, RK_OPEN_READ, &s.log) != RK_OK)
		return true;
	if (rk_file_size(s.log, &size) == RK_OK)
		s.bytes = (uint32_t)rk_min(size, INT32_MAX);
	st_scan_begin(&scan, &s, 0, s.base, false);
	enum rk_err err = RK_OK;
	while (!found && (err = st_scan_next(&scan)) == RK_OK && scan.next <= e->recovery) /* recovery checks the rest */
		found = scan.len <= sizeof batch && scan.next > e->start
		    && ((kp_batch_attr(scan.batch) & KP_ATTR_CONTROL) != 0
			|| (kp_batch_producer(scan.batch) >= 0 && kp_batch_sequence(scan.batch) < 0))
		    && rk_file_read(s.log, scan.at, batch, scan.len) == RK_OK && kp_batch_check(batch, scan.len) != RK_OK;
	found |= err != RK_OK && err != RK_NOT_FOUND && scan.next < rk_min(x->end, e->recovery);
	st_scan_end(&scan);
	st_segment_close(&s);
	return found;
}

/* All .txnindex files are rebuilt from the first one that is lost. */
void
st_accepted_check_markers(struct st_dir *d, struct st_entry *e)
{
	struct st_listing *x = &e->listed;
	bool rebuilds = false;

	for (uint32_t i = 0; x->incomplete && i < x->count && !x->lacks_outcome; i++)
		x->lacks_outcome = (rebuilds |= x->at[i].lacks_aborts) && has_damaged_marker(d, e, &x->at[i]);
}

static enum rk_err
rebuild_aborts(struct st_log *l, const st_listed *first)
{
	st_account_list(l->dir, l->entry, first->base)->aborts_len = UINT32_MAX; /* no partly rebuilt file can match */
	enum rk_err err = st_manifest_commit(l->dir);

	st_log_unsettle(l);
	for (uint32_t i = st_log_floor(l, first->base); err == RK_OK && i < l->hot->count; i++)
		err = st_segment_cut_aborted(l, &l->hot->seg[i], 0);
	if (err == RK_OK)
		err = st_log_load_producers(l, first->base, first->base);
	return err == RK_OK ? st_log_load_producers(l, l->end, INT64_MAX) : err;
}

enum rk_err
st_accepted_finish(struct st_log *l)
{
	struct st_listing *x = &l->entry->listed;
	uint32_t i = 0;

	while (i < x->count && !(x->at[i].lacks_aborts && l->hot->seg[st_log_floor(l, x->at[i].base)].base == x->at[i].base))
		i++;
	enum rk_err err = i < x->count ? rebuild_aborts(l, &x->at[i]) : RK_OK;
	if (err == RK_OK)
		/* Sync kept: no recovery rewrites a rebuilt .txnindex, and the crash tests have no transactions. */
		err = st_log_sync_wait(l);
	if (err != RK_OK)
		return err;
	rk_mem_put(x->at);
	*x = (struct st_listing){0};
	l->hot->listed_below = 0;
	st_manifest_retract(l->dir, l->entry);
	st_account_record(l);
	return st_manifest_settle(l->dir);
}
