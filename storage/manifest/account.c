/* account.c - adds and retracts what the manifest claims about a log. See manifest.h. */
#include "storage/log/log_in.h"
#include "base/mem.h"

bool
st_account_is_empty(const struct st_entry *e)
{
	return rk_uuid_zero(e->topic_id) && e->recovery < 0 && e->high < 0 && e->start < 0 && e->cleaned < 0 && e->gaps_end < 0
	    && !e->truncating && !e->preallocated && !e->elsewhere && !e->tiered && e->tag.number == 0 && e->listed.count == 0
	    && !e->has_epochs;
}

void
st_account_clear(struct st_dir *d, struct st_entry *e)
{
	if (!st_account_is_empty(e))
		st_manifest_retract(d, e);
	for (enum st_point kind = ST_RECOVERY_POINT; kind < ST_POINTS; kind++)
		st_account_set(d, e, kind, -1);
	e->topic_id = (struct rk_uuid){{0}};
	e->gaps_end = -1;
	e->truncating = e->preallocated = e->elsewhere = e->tiered = false;
	e->tag.number = 0;
	rk_mem_put(e->listed.at);
	e->listed = (struct st_listing){0};
	st_epochs_free(&e->epochs);
	e->has_epochs = false;
	e->epochs_changed = true;
}

/* --- offsets */

int64_t
st_account_durable_start(const struct st_dir *d, const struct st_entry *e)
{
	return e->start_edit <= d->manifest->durable ? e->start : e->former_start;
}

void
st_account_set(struct st_dir *d, struct st_entry *e, enum st_point kind, int64_t offset)
{
	if (offset == e->point[kind])
		return;
	if (kind == ST_LOG_START) {
		e->former_start = rk_min(st_account_durable_start(d, e), offset);
		e->start_edit = d->manifest->edits + 1;
	}
	if (offset < e->point[kind])
		st_manifest_retract(d, e);
	else
		st_manifest_note(d, e);
	e->point[kind] = offset;
	d->manifest->export.outdated |= 1u << kind;
}

/* --- leader epochs */

/* When all records are deleted, their last epoch begins at the log's end. It is listed with the last deleted record, so
 * that a load can tell it from an epoch whose first record was lost. */
bool
st_account_epochs(struct st_log *l, bool retracts)
{
	struct st_entry *e = l->entry;
	const struct st_epochs *now = &l->hot->epochs;
	int64_t last = rk_max(l->end - 1, 0);
	bool same = e->has_epochs && e->epochs.count == now->count;

	for (uint32_t i = 0; same && i < now->count; i++)
		same = e->epochs.at[i].epoch == now->at[i].epoch && e->epochs.at[i].start == rk_min(now->at[i].start, last)
		    && e->epochs.at[i].id == now->at[i].id;
	if (same || st_entry_is_incomplete(e)) /* the missing records may return */
		return false;
	st_epochs_copy(&e->epochs, now);
	if (now->count == 1)
		e->epochs.at[0].start = rk_min(now->at[0].start, last);
	e->has_epochs = e->epochs_changed = true;
	if (retracts)
		st_manifest_retract(l->dir, e);
	else
		st_manifest_note(l->dir, e);
	return true;
}

/* --- the list of segments */

uint32_t
st_listing_find(const struct st_listing *x, int64_t base)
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

st_listed *
st_account_list(struct st_dir *d, struct st_entry *e, int64_t base)
{
	struct st_listing *x = &e->listed;
	uint32_t i = st_listing_find(x, base);
	bool exists = i < x->count && x->at[i].base == base;

	x->changed_base = rk_min(x->changed_base, base);
	x->kept_last = (uint32_t)rk_min(x->kept_last, x->count - i - exists);
	st_manifest_note(d, e);
	if (exists)
		return &x->at[i];
	if (x->count == x->cap) { /* most logs have one segment */
		x->cap += x->cap / 2 + 1;
		x->at = rk_mem_grow(x->at, x->cap * sizeof *x->at);
	}
	memmove(&x->at[i + 1], &x->at[i], (x->count++ - i) * sizeof *x->at);
	x->at[i] = (st_listed){.base = base};
	return &x->at[i];
}

/* Nothing is claimed about the records below the log start. */
bool
st_account_unlist(struct st_dir *d, struct st_entry *e, uint32_t at)
{
	struct st_listing *x = &e->listed;
	bool retracts = x->at[at].end > st_account_durable_start(d, e);

	if (retracts)
		st_manifest_retract(d, e);
	else
		st_manifest_note(d, e);
	if (at > 0)
		x->changed_base = rk_min(x->changed_base, x->at[at].base);
	memmove(&x->at[at], &x->at[at + 1], (--x->count - at) * sizeof *x->at);
	x->kept_last = (uint32_t)rk_min(x->kept_last, x->count - at);
	return retracts;
}

bool
st_account_drop(struct st_log *l, int64_t base)
{
	const st_listed *x = st_entry_listed(l->entry, base);

	if (x == NULL || x->lacks_records || x->lacks_aborts)
		return false;
	l->hot->listed_below = rk_min(l->hot->listed_below, base); /* the segment may stay after all */
	return st_account_unlist(l->dir, l->entry, (uint32_t)(x - l->entry->listed.at));
}

void
st_account_cut(struct st_log *l, int64_t offset)
{
	const struct st_listing *x = &l->entry->listed;

	for (uint32_t i = x->count; i > 0 && x->at[i - 1].end > offset; i--)
		st_account_drop(l, x->at[i - 1].base);
	l->hot->listed_below = rk_min(l->hot->listed_below, rk_max(offset - 1, 0));
}
