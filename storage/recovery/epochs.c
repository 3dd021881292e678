/* epochs.c - gives a log its leader epochs when it is loaded.
 *
 * Below the recovery point the manifest has them, and a batch with another epoch is damaged. Above it, the batches
 * decide. A log that the manifest does not know yet takes them from leader-epoch-checkpoint, which has no checksum, so
 * they are rebuilt from all batches if one that the load reads disagrees. */
#include "storage/recovery/steps.h"
#include "base/logging/rare.h"

/* Gives the scan of a segment the epochs on both sides of it, so that its first and last batch are checked like the
 * others. If the next segment cannot be read, its own scan reports that. */
void
st_recovery_adjacent_epochs(struct st_log *l, uint32_t at, int32_t previous, struct st_scan *scan)
{
	uint8_t head[KP_BATCH_HEAD];

	scan->order.ascending = true;
	scan->order.epoch = previous;
	for (uint32_t i = at + 1; i < l->hot->count; i++) {
		struct st_segment *s = &l->hot->seg[i];
		if (s->bytes < sizeof head)
			continue;
		if (st_segment_open(l, s, false) == RK_OK && rk_file_read(s->log, 0, head, sizeof head) == RK_OK
		    && st_order_is_header(head, s->bytes))
			scan->order.end_epoch = kp_batch_epoch(head);
		return;
	}
}

static enum rk_err
collect_epochs(struct st_log *l, uint32_t at, struct st_epochs *epochs)
{
	struct st_segment *s = &l->hot->seg[at];
	struct st_scan scan;
	enum rk_err err = st_segment_open(l, s, false);

	if (err != RK_OK)
		return err;
	st_scan_begin(&scan, s, 0, s->base, false);
	st_recovery_adjacent_epochs(l, at, st_epochs_last(epochs), &scan);
	while ((err = st_scan_next(&scan)) == RK_OK || (err == RK_CORRUPT_MESSAGE && st_scan_skip(&scan)))
		if (scan.fault == ST_SOUND && kp_batch_epoch(scan.batch) >= 0)
			st_epochs_begin(epochs, kp_batch_epoch(scan.batch), kp_batch_base(scan.batch));
	st_scan_end(&scan);
	return err == RK_KAFKA_STORAGE_ERROR || err == RK_NO_DESCRIPTOR ? err : RK_OK;
}

static enum rk_err
rebuild(struct st_log *l, const char *fault)
{
	char path[PATH_MAX];
	enum rk_err err = RK_OK;

	rk_say(RK_INFO, "%s: %s. Rebuilding the leader epochs from the records.", st_log_path(l, path), fault);
	RK_RARE("recovery: leader epochs are rebuilt from the batches");
	l->hot->epochs.count = 0;
	for (uint32_t i = 0; err == RK_OK && i < l->hot->count; i++)
		err = collect_epochs(l, i, &l->hot->epochs);
	l->hot->epochs_dirty = true;
	return err;
}

/* A rebuild from remote storage has installed its epochs as the file. */
enum rk_err
st_recovery_load_epochs(struct st_log *l)
{
	if (l->entry->has_epochs && !l->hot->rebuilt) {
		st_epochs_copy(&l->hot->epochs, &l->entry->epochs);
		return RK_OK;
	}
	enum rk_err err = st_import_epochs(l->dir, l->entry, &l->hot->epochs);
	if (err != RK_OK && err != RK_NOT_FOUND && err != RK_CORRUPT_MESSAGE)
		return err;
	bool lacks = l->hot->epochs.count == 0 && st_log_bytes_known(l) > 0;
	return lacks ? rebuild(l, "leader-epoch-checkpoint is missing or corrupt") : RK_OK;
}

/* False if the list disagrees with these records, and may change. */
static bool
is_settled(struct st_check *c, int64_t base, int64_t end, int32_t epoch)
{
	const struct st_log *l = c->log;
	const struct st_epochs *e = &l->hot->epochs;

	if (epoch < 0 || end <= l->start
	    || (epoch == st_epochs_at(e, rk_max(base, l->start)) && epoch == st_epochs_at(e, end - 1)))
		return true;
	if (base < c->recovery_point)
		c->contradiction = (struct kp_tip){ epoch, end, 0 };
	return base < c->recovery_point;
}

void
st_recovery_take_epoch(struct st_check *c, const uint8_t *batch)
{
	struct st_log *l = c->log;
	struct st_epochs *e = &l->hot->epochs;
	int64_t base = kp_batch_base(batch);

	if (is_settled(c, base, kp_batch_last(batch) + 1, kp_batch_epoch(batch)))
		return;
	st_epochs_cut_end(e, base <= l->start ? 0 : base);
	uint32_t id = l->entry->has_epochs ? st_log_id_of_epoch(l, batch) : 0;
	if (kp_batch_epoch(batch) > st_epochs_last(e) && st_epochs_begin(e, kp_batch_epoch(batch), base))
		e->at[e->count - 1].id = id;
}

void
st_recovery_take_last_epoch(struct st_check *c)
{
	const struct st_resume_log *r = &c->log->hot->resume;

	if (r->last.len > 0 && r->last.end <= c->recovery_point)
		(void)is_settled(c, r->last.end - 1, r->last.end, r->last.epoch);
}

/* If the folder's own file agrees with the batch, somebody has replaced the folder. */
enum rk_err
st_recovery_finish_epochs(struct st_check *c)
{
	struct st_log *l = c->log;
	struct st_epochs *e = &l->hot->epochs;
	struct kp_tip batch = c->contradiction;

	if (batch.end > 0 && (!l->entry->has_epochs || st_import_epoch_at(l->dir, l->entry, batch.end - 1) == batch.epoch)) {
		enum rk_err err = rebuild(l, "the stored leader epochs are not those of the records");
		if (err != RK_OK)
			return err;
	}
	st_epochs_cut_end(e, l->end);
	st_epochs_cut_start(e, l->start);
	l->last_epoch = st_epochs_last(e);
	if (l->begun <= l->last_epoch) /* an outdated file made the leader's epoch look like one without records */
		l->begun = -1;
	if (!c->recovers && l->end != c->recovery_point) /* the load fails, and the files may be restored */
		return RK_OK;
	bool had = l->entry->has_epochs, changed = st_account_epochs(l, c->recovers);
	bool recent = e->count > 0 && e->at[e->count - 1].start >= c->recovery_point; /* so the file may lack it */
	l->hot->epochs_dirty |= c->recovers && (recent || (had && changed));
	return RK_OK;
}
