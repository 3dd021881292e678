/* ti_abandoned.c - the operator restores a history that an unclean election has abandoned. See tier.h.
 *
 * The request reaches the leader's handler directly, and not through __remote_log_metadata. The model takes the restore
 * for an unclean election, and ignores the leader until it has happened. The followers need the history only when the
 * leader confirms the restore, which is what the command waits for. */
#include "protocol/gen/restore_topic.h"
#include "src/tier/inside.h"
#include "tests/sim/tier/tier.h"

static struct ti_log *restored;
static struct kp_restore_topic_req raise_epoch;

static void
ignore(struct cl_ask *a, const void *res)
{
	(void)a;
	(void)res;
}

static const struct st_remote_segment *
newest_abandoned(const struct tier_replica *r, struct tier_abandoned all)
{
	const struct st_remote_segment *best = NULL;

	rk_list_each(&tier_history(r)->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED && st_epochs_last(&s->epochs) == all.epoch && (best == NULL || s->end > best->end))
			best = s;
	}
	return best;
}

static void
request(struct core_partition *p, const struct st_remote_segment *s, int64_t start)
{
	struct kp_records_iter it;
	struct st_remote_record read;
	struct kp_record record;
	struct kp_build batch;

	kp_build_start(&batch, &ti.arena, 0, 0, ti_wall_ms());
	st_restore_request_add(&batch, &s->partition,
	    &(struct st_restore_request){ s->id, p->leader_epoch + 1, core_end(p), start });
	kp_records_start(&it, kp_build_end(&batch, -1, -1, -1, -1).at, NULL, 0);
	rk_assert(kp_records_next(&it, &record) && st_remote_record_read(&record, &ti.arena, &read) == RK_OK);
	tier_on_restore_request(p->tier, &read);
	raise_epoch = (struct kp_restore_topic_req){ .name = rk_str_of(restored->part->topic->name), .topic_id = p->topic->id,
		.source_epoch = p->leader_epoch, .partition_index = p->index };
}

/* The log has a record of an older epoch at the first retained offset where the segment differs from it. A restore
 * leaves the same state. */
static bool
looks_restored(struct core_partition *p, const struct st_remote_segment *s, const struct ti_batch *first)
{
	while (first->base > s->start && first->parent != NULL && !ti_on_path(first->parent))
		first = first->parent;
	const struct ti_batch *own = ti_committed_at(first->log, rk_max(first->base, core_start(p)));
	return own != NULL && kp_batch_epoch(own->bytes) < st_epochs_last(&s->epochs);
}

/* True if the batch is in recorded segments, and all of them look restored. */
static bool
is_hidden(struct core_partition *p, const struct ti_batch *b)
{
	const struct st_history *h = tier_history(p->tier);
	bool found = false;

	if (h != NULL)
		rk_list_each(&h->entries, m) {
			const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
			if (s->state != ST_COPY_FINISHED || b->base < s->start || b->base >= s->end
			    || st_epochs_at(&s->epochs, b->base) != kp_batch_epoch(b->bytes))
				continue;
			if (!looks_restored(p, s, b))
				return false;
			found = true;
		}
	return found;
}

/* After a loss of metadata, brokers record only the segments again that their logs need. */
static void
check_nothing_abandoned(const struct ti_log *l, struct core_partition *p)
{
	for (const struct ti_batch *b = l->newest; b != NULL && ti.lost_until_ms == 0; b = b->earlier)
		if (!ti_on_path(b) && ti_only_in_store(b) && !is_hidden(p, b))
			ti_fail(l, "leader %d does not report that offset %" PRId64 " of epoch %d is abandoned", l->leader, b->base,
			    kp_batch_epoch(b->bytes));
}

bool
ti_restore_abandoned(struct ti_log *l)
{
	struct core_partition *p = ti_replica(l, l->leader);
	struct tier_status status;

	if (p == NULL || !tier_status(p, &status))
		return false;
	if (status.abandoned.start < 0) {
		check_nothing_abandoned(l, p);
		return false;
	}
	const struct st_remote_segment *s = newest_abandoned(p->tier, status.abandoned);
	l->survivor = ti_find(l, st_epochs_last(&s->epochs), s->end - 1);
	if (l->unclean_epoch == 0 || ti_on_path(l->survivor))
		ti_fail(l, "leader %d calls offset %" PRId64 " abandoned, which is in the committed log", l->leader, s->end - 1);
	cl_tell(ti.cl, "%s: the operator restores the abandoned offsets below %" PRId64, l->name, s->end);
	l->unclean_epoch = p->leader_epoch + 1;
	l->unclean_leaders |= 1u << l->leader;
	restored = l;
	l->replacing = l->unconfirmed = true;
	l->restored_us = ti.cl->sim->now_us;
	const struct ti_batch *first = l->survivor;
	while (first->parent != NULL && ti_in_store(first->parent))
		first = first->parent;
	l->deleted = rk_max(l->deleted, first->base); /* the command announces the loss of earlier offsets */
	request(p, s, first->base);
	return true;
}

bool
ti_restore_done(void)
{
	struct core_partition *p = ti_replica(restored, restored->leader);
	struct tier_status status;

	if (restored->replacing) /* it is repeated, because the operator's connection may be stale */
		cl_ask(&ti.operator, cl_some_broker(ti.cl), KP_RESTORE_TOPIC, 0, &raise_epoch, TI_TIMEOUT, ignore, NULL);
	if (p == NULL || !tier_status(p, &status) || status.restored_end < 0 || status.restoring)
		return ti_waiting("%s is not restored", restored->name);
	restored->unconfirmed = false;
	restored->restored_last = restored->survivor;
	restored->restored_epoch = p->leader_epoch;
	ti.covered[TI_RESTORED]++;
	return true;
}

void
ti_restore_observe(struct ti_log *l, const struct core_partition *p)
{
	if (p->tier == NULL || !p->tier->resume.replaced || p->restoring)
		return;
	l->replacing = false;
}
