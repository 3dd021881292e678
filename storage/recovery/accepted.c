/* accepted.c - ends the recovery of an incomplete log (check.h) that continues with the records that are left.
 *
 * Aborted transactions are rebuilt from the records. The manifest changes last, so a start after a crash repeats
 * every step. */
#include "storage/log/log_in.h"
#include "base/mem.h"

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
