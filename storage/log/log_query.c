/* log_query.c - the broker's access to a log's leader epochs and producers, which are loaded on demand. */
#include "storage/log/log_in.h"

void
st_log_begin_epoch(struct st_log *l, int32_t epoch)
{
	rk_assert(l->magic == ST_LOG_MAGIC && epoch >= 0);
	if (epoch > l->begun && (l->last_epoch < 0 || epoch > l->last_epoch))
		l->begun = epoch;
}

void
st_log_abandon_epoch(struct st_log *l)
{
	l->begun = -1;
}

int32_t
st_log_last_epoch(struct st_log *l)
{
	return l->begun >= 0 ? l->begun : st_log_record_epoch(l);
}

int32_t
st_log_record_epoch(struct st_log *l)
{
	struct st_epochs e = {0};

	rk_assert(l->magic == ST_LOG_MAGIC);
	if (l->last_epoch != ST_EPOCH_UNREAD)
		return l->last_epoch;
	if (l->hot != NULL) {
		l->last_epoch = st_epochs_last(&l->hot->epochs);
		return l->last_epoch;
	}
	/* A cold log stays cold: its one small file says it. That may be wrong, so a follower confirms it before any
	 * truncation, and before it fetches with records that may have diverged. */
	enum rk_err err = st_log_load_epochs(l, &e);
	if (err == RK_OK || err == RK_NOT_FOUND) {
		st_epochs_cut_end(&e, l->end);
		if (e.count > 0 || l->start == l->end)
			l->last_epoch = st_epochs_last(&e);
	}
	st_epochs_free(&e);
	if (l->last_epoch == ST_EPOCH_UNREAD && st_log_warm(l) == RK_OK)
		l->last_epoch = st_epochs_last(&l->hot->epochs);
	return l->last_epoch;
}

int32_t
st_log_epoch_at(struct st_log *l, int64_t offset)
{
	rk_assert(l->magic == ST_LOG_MAGIC);
	if (offset >= l->end && l->begun >= 0)
		return l->begun;
	return st_log_warm(l) == RK_OK ? st_epochs_at(&l->hot->epochs, offset) : -1;
}

enum rk_err
st_log_epoch_end(struct st_log *l, int32_t asked, int32_t *epoch, int64_t *end)
{
	enum rk_err err = RK_OK;
	int32_t last = st_log_last_epoch(l);

	*epoch = -1;
	*end = -1;
	/* A later epoch than the checkpoint's last may mean that the checkpoint is outdated. */
	if (last >= 0 && (asked == last || (asked > last && l->begun >= 0))) {
		*epoch = last;
		*end = l->end;
	} else if ((err = st_log_warm(l)) == RK_OK) {
		st_epochs_end(&l->hot->epochs, asked, l->end, epoch, end);
		err = st_log_check_epochs(l, *end < 0 ? l->end : *end, NULL);
		st_epochs_end(&l->hot->epochs, asked, l->end, epoch, end); /* they may have been rebuilt */
	}
	rk_assert(*end <= l->end);
	return err;
}

enum rk_err
st_log_confirm_epoch(struct st_log *l, int64_t end, int32_t min, int32_t max)
{
	if (end <= l->start || end > l->end)
		return RK_OK;
	enum rk_err err = st_log_warm(l);
	return err == RK_OK ? st_log_check_epochs(l, end, &(struct st_epoch_claim){ min, max }) : err;
}

struct st_producers *
st_log_producers(struct st_log *l)
{
	if (st_log_warm(l) != RK_OK)
		return NULL;
	if (l->hot->producers != NULL)
		return l->hot->producers;
	if (st_log_load_producers(l, l->end, INT64_MAX) != RK_OK)
		return NULL;
	if (l->counted->expired_end == l->end) /* the snapshot still has them */
		st_producers_expire(l->hot->producers, l->counted->expired_ms, 0);
	return l->hot->producers;
}

void
st_log_expire_producers(struct st_log *l, int64_t now_ms, int64_t expire_ms)
{
	int64_t last_ms = now_ms - expire_ms;

	if (l->end == 0)
		return;
	st_log_open_charges(l);
	if (l->hot != NULL && l->hot->producers != NULL)
		st_producers_expire(l->hot->producers, now_ms, expire_ms);
	else if (l->counted->last_ms <= last_ms)
		rk_charge_set(&l->counted->charge, 0);
	/* A longer expire_ms does not bring back the producers of a snapshot that have expired before. */
	l->counted->expired_ms = l->counted->expired_end == l->end ? rk_max(l->counted->expired_ms, last_ms) : last_ms;
	l->counted->expired_end = l->end;
}

int64_t
st_log_producer_bytes(const struct st_log *l)
{
	if (l->hot != NULL && l->hot->producers != NULL)
		return st_producers_bytes(l->hot->producers);
	return l->counted == NULL ? 0 : l->counted->charge.bytes;
}

int64_t
st_log_first_open(struct st_log *l)
{
	struct st_producers *p = st_log_producers(l);

	return p == NULL ? -1 : st_producers_first_open(p);
}

int64_t
st_log_first_unstable(struct st_log *l, int64_t high)
{
	struct st_producers *p = st_log_producers(l);

	return p == NULL ? -1 : st_producers_first_unstable(p, high);
}

void
st_log_replicated(struct st_log *l, int64_t high)
{
	if (l->hot != NULL && l->hot->producers != NULL)
		st_producers_replicated(l->hot->producers, high);
}
