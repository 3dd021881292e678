/* log_warm.c - loads a log's state when it is used, and releases it when the log is idle. */
#include "storage/log/log_in.h"
#include "base/mem.h"

void
st_log_make_hot(struct st_log *l)
{
	struct st_hot *h = l->hot = rk_new(struct st_hot);

	st_commit_enter(l);
	rk_list_init(&h->checkpoint.in);
	h->unsynced_ms = -1;
	for (uint32_t i = 0; i < ST_STRAYS; i++)
		h->stray[i] = -1;
}

void
st_log_free_hot(struct st_log *l)
{
	struct st_hot *h = l->hot;

	if (h == NULL)
		return;
	rk_assert(h->count <= h->cap);
	for (uint32_t i = 0; i < h->count; i++)
		st_segment_close(&h->seg[i]);
	rk_mem_put(h->seg);
	st_commit_leave(l);
	st_checkpoint_leave(l);
	st_verify_forget(l);
	st_log_forget_checks(l);
	st_epochs_free(&h->epochs);
	st_producers_free(h->producers);
	st_resume_free(l->dir, &h->resume.next);
	rk_mem_put(h);
	l->hot = NULL;
}

enum rk_err
st_log_warm(struct st_log *l)
{
	char path[PATH_MAX];
	int64_t end = l->end, start = l->start;

	rk_assert(l->magic == ST_LOG_MAGIC);
	if (l->hot != NULL)
		return RK_OK;
	if (l->broken || !st_check_may_load(l))
		return RK_KAFKA_STORAGE_ERROR;
	st_log_make_hot(l);
	l->hot->settled = true;
	enum rk_err err = st_log_scan(l, l->stable);
	if (err == RK_OK && l->end == end) {
		l->start = rk_max(start, l->start);
		return RK_OK;
	}
	if (err == RK_OK)
		rk_say(RK_ERROR,
		    "%s: the log ended at offset %" PRId64 " when it was closed, but its files now end at %" PRId64 ", so they were "
		    "modified. Restart the node: it then validates every record and continues with the records that exist.",
		    st_log_path(l, path), end, l->end);
	st_log_free_hot(l);
	l->end = end;
	l->start = start;
	st_durable_open(l, end, end);
	l->broken = err != RK_NO_DESCRIPTOR && err != RK_NO_SPACE; /* those pass: the next who asks tries again */
	return RK_KAFKA_STORAGE_ERROR;
}

bool
st_log_cool(struct st_log *l)
{
	struct st_hot *h = l->hot;

	if (h == NULL)
		return true;
	if (l->broken || l->sync != NULL || h->commit.wanted || l->compact != NULL || l->dir->failed)
		return false;
	if (!h->settled && !h->settling && st_log_settle(l) != RK_OK)
		return false;
	if (!h->settled || h->epochs_dirty)
		st_log_sync_files(l);
	if (!h->settled || l->synced != l->end || h->epochs_dirty || l->sync != NULL)
		return false;
	rk_assert(l->compact == NULL && l->copies == NULL);
	st_resume_settled(l);
	st_account_record(l);
	l->bytes = st_log_bytes(l);
	l->cooled = true;
	if (h->producers != NULL)
		l->counted->last_ms = st_producers_last_ms(h->producers);
	l->first_base = h->seg[0].base;
	st_log_free_hot(l);
	return true;
}

int64_t
st_log_bytes(struct st_log *l)
{
	return st_log_warm(l) == RK_OK ? st_log_bytes_known(l) : 0;
}
