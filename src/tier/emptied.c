/* emptied.c - a mirror's follower whose log was emptied by a truncation, and that leads before it has fetched it again.
 *
 * A log cannot end inside a remote segment. So a follower that has the leader's new end only in remote storage empties
 * its log, although it stays in the ISR. As a leader it goes back to the segment that has the last record before the
 * truncation. That loses nothing, and the mirror finds the divergence again. */
#include "base/logging/rare.h"
#include "src/tier/inside.h"

void
tier_emptied_before_rewind(struct tier_replica *r, int64_t offset)
{
	struct core_partition *p = r->at;

	if (p->leads || !core_read_only(p) || offset <= core_start(p) || !st_log_is_remote(p->log, offset))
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

/* The one that brings back the fewest truncated records; or NULL. */
static const struct st_remote_segment *
shortest_segment(const struct tier_replica *r, const struct st_history *h)
{
	const struct tier_emptied *e = &r->resume.emptied;
	const struct st_remote_segment *best = NULL;

	rk_list_each(&h->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->state == ST_COPY_FINISHED && s->start < e->end && e->end <= s->end
		    && st_epochs_at(&s->epochs, e->end - 1) == e->epoch && st_epochs_last(&s->epochs) < r->at->leader_epoch
		    && (best == NULL || s->end < best->end || (s->end == best->end && st_remote_is_newer(s, best))))
			best = s;
	}
	return best;
}

void
tier_emptied_restore(struct tier_replica *r)
{
	rk_assert(r->at->leads && r->at->restoring && tier_is_emptied(r));
	if (!tier_sync(r))
		return;
	const struct st_history *h = tier_history(r);
	const struct st_remote_segment *s = h == NULL ? NULL : shortest_segment(r, h);
	if (s != NULL) {
		RK_RARE("tier: an emptied follower of a mirror leads");
		tier_rebuild_leader(r, s, core_start(r->at));
	} else { /* retention has deleted it */
		r->resume.emptied.end = 0;
		tier_schedule(r);
	}
}
