/* abandoned.c - remote records that the log has replaced with newer ones, or lacks at its end.
 *
 * An unclean election leaves such a history, and so does a leader that started at offset 0 although the store had its
 * segments. The leader reports it. rookery tiered-storage --restore --partition gives the partition a new leader epoch,
 * and then asks for one of these segments, with a record in __remote_log_metadata. */
#include "base/logging/rare.h"
#include "src/tier/inside.h"

/* The first offset from which the segment is abandoned, or else its end. An epoch jump drops records on purpose. */
static int64_t
abandoned_from(struct core_partition *p, const struct st_epochs *epochs, const struct st_remote_segment *s)
{
	int32_t last = st_epochs_last(&s->epochs);

	if (s->state != ST_COPY_FINISHED || last >= p->leader_epoch)
		return s->end;
	int64_t from = rk_max(st_remote_shared_end(s, epochs, core_end(p)), core_start(p));
	int32_t successor = from < core_end(p) ? st_epochs_at(epochs, from) : p->leader_epoch;
	return from < s->end && successor > last && !st_epoch_jumps(last, successor) ? from : s->end;
}

/* The log may also differ from the history at lower offsets, where it has the earlier epoch, as after a restore. */
static int64_t
fork_offset(struct core_partition *p, const struct st_epochs *epochs, const struct st_history *h,
    struct tier_abandoned all)
{
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state != ST_COPY_FINISHED || st_epochs_last(&s->epochs) > all.epoch)
			continue;
		int64_t from = rk_max(st_remote_shared_end(s, epochs, core_end(p)), core_start(p));
		if (from < s->end && st_epochs_at(epochs, from) >= 0 && st_epochs_at(epochs, from) < st_epochs_at(&s->epochs, from))
			all.start = rk_min(all.start, from);
	}
	return all.start;
}

/* NULL: they cannot be read, or a mirror decides what the log has. */
static const struct st_epochs *
epochs_of(const struct core_partition *p)
{
	static const struct st_epochs none;

	return core_read_only(p) ? NULL : p->log == NULL ? &none : st_log_epochs(p->log);
}

struct tier_abandoned
tier_abandoned(struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);
	const struct st_epochs *epochs = r->at->leads && h != NULL ? epochs_of(r->at) : NULL;
	struct tier_abandoned all = { .start = -1, .end = -1, .epoch = -1 };

	if (epochs == NULL)
		return all;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		int64_t from = abandoned_from(r->at, epochs, s);
		if (from == s->end)
			continue;
		all.start = all.start < 0 ? from : rk_min(all.start, from);
		all.end = rk_max(all.end, s->end);
		all.epoch = (int32_t)rk_max(all.epoch, st_epochs_last(&s->epochs));
	}
	if (all.start >= 0)
		all.start = fork_offset(r->at, epochs, h, all);
	return all;
}

void
tier_on_restore_request(struct tier_replica *r, const struct st_remote_record *record)
{
	struct st_restore_request q;

	if (r != NULL && st_restore_request_read(record, &q) && q.leader_epoch >= r->at->leader_epoch)
		r->resume.request = q;
}

const struct st_remote_segment *
tier_restore_unfinished(const struct tier_replica *r)
{
	struct rk_uuid id = r->resume.unfinished.segment;
	const struct st_catalog_entry *e = rk_uuid_zero(id) ? NULL : st_catalog_entry(&r->tier->catalog, id);

	return e != NULL && e->segment.state == ST_COPY_FINISHED && core_start(r->at) < e->segment.end ? &e->segment : NULL;
}

/* Returns NULL, or why the request is refused. A record in this epoch would get a second value at its offset. */
static const char *
refusal(struct tier_replica *r, const struct st_catalog_entry *e)
{
	struct core_partition *p = r->at;
	const struct st_epochs *epochs = epochs_of(p);

	if (epochs == NULL)
		return "the log is read-only or unreadable";
	if (tier_restore_unfinished(r) != NULL)
		return "an earlier restore is not finished";
	if (core_end(p) != r->resume.request.log_end || st_epochs_last(epochs) >= p->leader_epoch)
		return "records were appended meanwhile; stop the producers";
	if (e == NULL || e->segment.partition.index != p->index || !rk_uuid_eq(e->segment.partition.topic_id, p->topic->id)
	    || abandoned_from(p, epochs, &e->segment) == e->segment.end || r->resume.request.log_start > e->segment.end)
		return "the requested segment is not abandoned";
	if (r->resume.request.log_start == e->segment.end && core_start(p) < core_end(p))
		return "the log has records";
	return NULL;
}

/* False: it waits for a slot. */
static bool
begin_restore(struct tier_replica *r, const struct st_remote_segment *s, int64_t log_start)
{
	tier_rebuild_leader(r, s, rk_max(log_start, core_start(r->at)), s->end);
	if (r->rebuild == NULL)
		return false;
	r->at->restoring = true;
	r->resume.replaced_end = s->end;
	r->resume.point = (struct st_restore_point){ r->at->leader_epoch, st_epochs_last(&s->epochs), s->end, 0 };
	return true;
}

/* True if a later leader has accepted records. No plan has named those. */
static bool
is_overtaken(const struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);
	int32_t epoch = r->resume.unfinished.leader_epoch;

	if (st_log_record_epoch(r->at->log) > epoch)
		return true;
	if (h != NULL)
		rk_list_each(&h->entries, m)
			if (st_epochs_last(&rk_of(m, struct st_catalog_entry, link)->segment.epochs) > epoch)
				return true;
	return false;
}

void
tier_restore_finish(struct tier_replica *r)
{
	if (!tier_sync(r))
		return;
	const struct st_remote_segment *s = tier_restore_unfinished(r);
	if (is_overtaken(r)) {
		r->resume.unfinished = (struct st_restore_request){ 0 };
		tier_schedule(r);
	} else if (s != NULL) {
		(void)begin_restore(r, s, r->resume.unfinished.log_start);
	} else {
		tier_report(r->tier, r, RK_OBJECT_MISSING, "the segment of an unfinished restore is gone, so the partition is "
		    "offline. Elect another leader, or restart this broker.");
	}
}

/* A request gets one attempt, because a failed one may leave the log serving again. */
void
tier_restore_requested(struct tier_replica *r)
{
	struct core_partition *p = r->at;
	struct st_restore_request *q = &r->resume.request;

	if (rk_uuid_zero(q->segment) || q->leader_epoch > p->leader_epoch)
		return;
	if (p->leads && q->leader_epoch == p->leader_epoch) {
		if (r->rebuild != NULL || !tier_sync(r))
			return;
		const struct st_catalog_entry *e = st_catalog_entry(&r->tier->catalog, q->segment);
		const char *why = refusal(r, e);
		if (why != NULL) {
			tier_report(r->tier, r, RK_OBJECT_OK, "the request to restore this partition is refused: %s.", why);
		} else if (q->log_start == e->segment.end) { /* no segment is usable */
			enum rk_err err = tier_resume_empty(r, e->segment.end);
			if (err != RK_OK)
				tier_report(r->tier, r, RK_OBJECT_LOCAL, "failed to start an empty log (%s). Check the disk.",
				    rk_err_name(err));
		} else if (!begin_restore(r, &e->segment, q->log_start)) {
			return;
		}
	}
	*q = (struct st_restore_request){ 0 };
}

/* --- The restore point */

bool
tier_restore_unsaved(const struct tier_replica *r)
{
	return r->resume.replaced && r->resume.point.leader_epoch > 0 && r->tier->stats.owner != TIER_OWNER_OTHER;
}

static void
on_saved(void *arg, struct st_remote_result *result)
{
	struct tier_replica *r = arg;

	r->resume.saving = NULL;
	if (result->cause == RK_OBJECT_OK)
		r->resume.point = (struct st_restore_point){ 0 };
	else
		tier_report(r->tier, r, result->cause, "failed to record the restore in remote storage (%s). Retrying.", result->why);
}

/* A failover undoes the restore until the ISR and the ELR have followed, so the store must not learn of it earlier. */
void
tier_restore_save(struct tier_replica *r)
{
	const struct st_history *h = tier_history(r);
	struct st_restore_point *point = &r->resume.point;
	char name[ST_REMOTE_KEY];
	struct rk_arena a;

	if (!tier_restore_unsaved(r) || r->resume.saving != NULL || !r->tier->writable || h == NULL)
		return;
	rk_assert(r->at->leads && point->leader_epoch == r->at->leader_epoch);
	if (core_electable_end(r->at) < point->end) {
		tier_schedule_later(r);
		return;
	}
	point->copied_ms = rk_wall(r->tier->env);
	rk_list_each(&h->entries, m) /* other brokers' clocks may be ahead */
		point->copied_ms = rk_max(point->copied_ms, rk_of(m, struct st_catalog_entry, link)->segment.event_ms);
	st_remote_restore_point_name(&h->partition, name);
	rk_arena_init(&a, TIER_ARENA_MAX);
	struct rk_str text = st_restore_point_write(point, &a);
	if (text.len > 0)
		r->resume.saving = st_remote_put_verified(r->tier->remote, name, text, on_saved, r);
	rk_arena_free(&a);
}
