/* emptied.c - a mirror's follower whose log was emptied by a truncation, and that leads before it has fetched it again.
 *
 * A log cannot end inside a remote segment. So a follower that has the leader's new end only in remote storage empties
 * its log, although it stays in the ISR. As a leader it goes back to the segment that has the last record before the
 * truncation. That loses nothing, and the mirror finds the divergence again. */
#include "base/logging/rare.h"
#include "src/tier/inside.h"

/* A slow follower can learn of a stop before it learns of the truncation. */
static bool
has_only_mirrored_records(const struct core_partition *p)
{
	return core_read_only(p) || (p->topic->mirror != NULL && st_epoch_jumps(st_log_last_epoch(p->log), p->leader_epoch));
}

void
tier_emptied_before_rewind(struct tier_replica *r, int64_t offset)
{
	struct core_partition *p = r->at;

	if (p->leads || offset <= core_start(p) || !has_only_mirrored_records(p)
	    || !(st_log_is_remote(p->log, offset) || tier_is_emptied(r)))
		return;
	const struct st_epochs *epochs = st_log_epochs(p->log);
	if (epochs != NULL)
		r->resume.emptied = (struct tier_emptied){ .end = offset, .epoch = st_epochs_at(epochs, offset - 1) };
}

/* Records of a later epoch follow another truncation, at a lower offset. */
bool
tier_is_emptied(const struct tier_replica *r)
{
	const struct tier_emptied *e = &r->resume.emptied;
	struct st_log *log = r->at->log;

	return e->end > 0 && log != NULL && st_log_end(log) < e->end && st_log_record_epoch(log) <= e->epoch;
}

/* Of those that end above an offset, the one that brings back the fewest truncated records; or NULL. */
static const struct st_remote_segment *
shortest_segment(const struct tier_replica *r, int64_t above)
{
	const struct tier_emptied *e = &r->resume.emptied;
	const struct st_history *h = tier_history(r);
	const struct st_remote_segment *best = NULL;

	if (h == NULL)
		return NULL;
	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED && s->start < e->end && e->end <= s->end && above < s->end
		    && st_epochs_at(&s->epochs, e->end - 1) == e->epoch && st_epochs_last(&s->epochs) < r->at->leader_epoch
		    && (best == NULL || s->end < best->end || (s->end == best->end && st_remote_is_newer(s, best))))
			best = s;
	}
	return best;
}

void
tier_emptied_restore(struct tier_replica *r)
{
	struct core_partition *p = r->at;
	struct tier_emptied *e = &r->resume.emptied;

	rk_assert(p->leads && p->restoring && tier_is_emptied(r));
	if (!tier_sync(r))
		return;
	/* A longer segment may have replaced a damaged one. */
	const struct st_remote_segment *s = shortest_segment(r, e->damaged_end) ?: shortest_segment(r, 0);
	if (s != NULL) {
		RK_RARE("tier: an emptied follower of a mirror leads");
		tier_rebuild_leader(r, s, core_start(p));
	} else if (tier_recover_everything(r)) {
		rk_say(RK_WARN, "%s-%d: this leader had not fetched offsets %" PRId64 " to %" PRId64 " again after the mirror's "
		    "truncation, and remote storage no longer has them. It continues without them.", p->topic->name.at, p->index,
		    core_end(p), e->end - 1);
		e->end = 0;
		tier_schedule(r);
	}
}
