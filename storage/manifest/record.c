/* record.c - lists the segments of an open log, as far as they are durable. See manifest.h. */
#include "storage/log/log_in.h"
#include "protocol/batch.h"

enum { ABORTS_AT_ONCE = 256 };

/* Reads only the new entries, so that damage to the others cannot get a fresh CRC. */
static enum rk_err
add_aborts(st_listed *x, struct rk_file *f, int64_t limit)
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
record_aborts(struct st_log *l, struct st_segment *s, st_listed *x, int64_t limit)
{
	char path[PATH_MAX];
	struct rk_file *f;
	uint32_t had = x->aborts_len;

	if (limit <= rk_max(x->aborts_seen, s->base) || !st_segment_path(l, s->base, ST_FILE_TXN_INDEX, path))
		return;
	enum rk_err err = s->txn_none ? RK_NOT_FOUND : rk_file_open(st_log_env(l), path, RK_OPEN_READ, &f);
	s->txn_none = err == RK_NOT_FOUND && had == 0;
	if (err == RK_OK) {
		err = add_aborts(x, f, limit);
		rk_file_drop(f);
	}
	if (err == RK_OK || s->txn_none)
		x->aborts_seen = limit;
}

static bool
may_record(const struct st_log *l)
{
	return l->hot != NULL && !rk_uuid_zero(l->entry->topic_id) && !st_log_broken(l) && !l->entry->listed.incomplete;
}

/* True if there will be no more to claim about the segment. Damage can hide its largest timestamp, which therefore only
 * rises. */
static bool
record(struct st_log *l, struct st_segment *s, int64_t synced)
{
	int64_t end = s == st_log_active(l) ? l->end : s[1].base;
	const st_listed *had = st_entry_listed(l->entry, s->base);
	st_listed x = had != NULL ? *had : (st_listed){.base = s->base, .bytes = 1};

	if (s->bytes == 0 || s->base >= synced)
		return s->base < synced;
	if (s->aborts_bytes > x.aborts_len && !st_check_aborts_file(l, s))
		return false;
	if (end <= synced && (x.bytes != s->bytes || !x.timed || (s->ms_confirmed && s->max_ms > x.max_ms))) {
		x.bytes = s->bytes;
		x.timed = s->ms_known && s->ms_confirmed;
		x.max_ms = x.timed ? s->max_ms : 0;
		x.max_last = x.timed ? s->max_last : 0;
	}
	x.end = rk_max(x.end, rk_min(end, synced));
	/* Recovery rewrites the aborted transactions from the recovery point on. */
	record_aborts(l, s, &x, rk_min(rk_min(end, synced), l->hot->settled ? synced : l->entry->recovery));
	if (had == NULL || x.end != had->end || x.bytes != had->bytes || x.timed != had->timed || x.max_ms != had->max_ms
	    || x.aborts_seen != had->aborts_seen || x.aborts_len != had->aborts_len)
		*st_account_list(l->dir, l->entry, s->base) = x;
	return s != st_log_active(l) && x.aborts_seen >= end;
}

static void
record_all(struct st_log *l, int64_t synced)
{
	struct st_hot *h = l->hot;
	bool complete = true;

	for (uint32_t i = h->count == 0 ? 0 : st_log_floor(l, h->listed_below); i < h->count; i++)
		if ((complete &= record(l, &h->seg[i], synced)) && i + 1 < h->count)
			h->listed_below = h->seg[i + 1].base;
}

void
st_account_segment(struct st_log *l, struct st_segment *s)
{
	if (may_record(l) && !record(l, s, l->synced))
		l->hot->listed_below = rk_min(l->hot->listed_below, s->base);
}

void
st_account_record(struct st_log *l)
{
	if (l->hot != NULL)
		st_account_epochs(l, false);
	if (may_record(l))
		record_all(l, l->synced);
}

bool
st_account_synced(struct st_log *l, int64_t offset)
{
	bool added = l->claimed && rk_uuid_zero(l->entry->topic_id) && !st_log_broken(l);

	if (added) {
		l->entry->topic_id = l->topic_id;
		st_manifest_note(l->dir, l->entry);
	}
	if (!may_record(l) || offset <= l->hot->seg[0].base)
		return added;
	const struct st_segment *last = &l->hot->seg[st_log_floor(l, offset - 1)];
	if (last->bytes == 0 || st_entry_listed(l->entry, last->base) != NULL)
		return added;
	record_all(l, offset);
	return true;
}

int64_t
st_account_bytes(const struct st_log *l)
{
	const struct st_listing *x = &l->entry->listed;
	int64_t sum = 0;

	for (uint32_t i = 0; i < x->count; sum += x->at[i++].bytes)
		if (x->at[i].bytes < KP_BATCH_HEAD)
			return -1;
	return x->count > 0 && !x->incomplete && x->at[x->count - 1].end == l->end ? sum : -1;
}

void
st_account_take_times(struct st_log *l)
{
	for (struct st_segment *s = l->hot->seg; s < l->hot->seg + l->hot->count; s++) {
		const st_listed *x = st_entry_listed(l->entry, s->base);
		if (x == NULL || !x->timed || x->bytes != s->bytes)
			continue;
		s->max_ms = x->max_ms;
		s->max_last = x->max_last;
		s->ms_known = s->ms_confirmed = true;
	}
}
