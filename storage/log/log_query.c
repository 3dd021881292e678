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
	rk_assert(l->magic == ST_LOG_MAGIC);
	if (l->last_epoch != ST_EPOCH_UNREAD)
		return l->last_epoch;
	/* A cold log stays cold, unless Kafka's file would decide about records that may have diverged. */
	int32_t epoch = st_entry_epoch_at(l->dir, l->entry, l->end - 1);
	if (l->hot == NULL && (l->start == l->end || (epoch >= 0 && (l->entry->has_epochs || l->entry->high >= l->end))))
		l->last_epoch = epoch;
	else if (st_log_warm(l) == RK_OK)
		l->last_epoch = st_epochs_last(&l->hot->epochs);
	return l->last_epoch;
}

int32_t
st_log_checked_epoch(struct st_log *l)
{
	return l->entry->has_epochs || st_log_warm(l) == RK_OK ? st_log_last_epoch(l) : ST_EPOCH_UNREAD;
}

uint32_t
st_log_epoch_id(const struct st_log *l, int32_t epoch)
{
	struct kp_tip tip = kp_history_epoch_end(st_epochs_history(&l->entry->epochs, 0, l->end), epoch);

	return l->entry->has_epochs && tip.epoch == epoch ? tip.id : 0;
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
	if (last >= 0 && (asked == last || (asked > last && (l->begun >= 0 || l->entry->has_epochs)))) {
		*epoch = last;
		*end = l->end;
	} else if ((err = st_log_warm(l)) == RK_OK) {
		st_epochs_end(&l->hot->epochs, asked, l->end, epoch, end);
	}
	rk_assert(*end <= l->end);
	return err;
}

bool
st_log_batch_has_epoch(struct st_log *l, int64_t offset, int32_t epoch)
{
	uint8_t head[KP_BATCH_HEAD];
	uint32_t pos, len;

	if (epoch < 0 || st_log_warm(l) != RK_OK)
		return false;
	struct st_segment *s = &l->hot->seg[st_log_floor(l, offset)];
	return st_segment_find(l, s, offset, &pos, &len) == RK_OK && st_segment_open(l, s, false) == RK_OK
	    && rk_file_read(s->log, pos, head, sizeof head) == RK_OK && kp_batch_base(head) <= offset
	    && kp_batch_epoch(head) == epoch;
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
