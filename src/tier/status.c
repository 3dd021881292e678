/* status.c - see status.h. */
#include "src/core/replication/replica.h"
#include "src/tier/inside.h"

enum { PROBLEM_MS = 10000 };

/* A lasting failure recurs with every task interval. */
static const char *
recent(const struct tier *t, const struct tier_problem *problem)
{
	return (rk_now(t->env) - problem->at_ms - PROBLEM_MS) / 2 < t->conf->remote_log_manager_task_interval_ms
	    ? problem->text : NULL;
}

/* The pause after a failed copy can be much longer than a failure counts as recent. */
static const char *
pausing_problem(const struct tier_replica *r)
{
	return r->at->leads && r->tier->probes < r->copy_after ? r->problem.text : NULL;
}

static void
omit_unexpired(const struct tier_replica *r, struct tier_status *status)
{
	rk_list_each(&tier_history(r)->entries, m) {
		const struct st_remote_segment *s = &rk_of(m, struct st_catalog_entry, link)->segment;
		if (s->start >= status->log_start)
			break;
		if (s->end <= status->log_start && tier_outlives_log_start(r, s)) {
			status->delete_lag_bytes -= s->bytes;
			status->delete_lag_segments--;
		}
	}
}

bool
tier_status(struct core_partition *p, struct tier_status *s)
{
	struct tier_replica *r = p->tier;
	struct st_log *log;

	if (r == NULL || core_stopping(r->tier->core) || core_open(p, &log) != RK_OK)
		return false;
	struct st_remote_partition id = tier_partition(r);
	bool idle = tier_is_idle(r);
	*s = idle ? r->idle.status : (struct tier_status){ .highest_tiered = -1, .retained_start = -1, .counts = r->counts };
	s->loaded = tier_loaded(r->tier, &id);
	s->undecided = r->resume.state == TIER_UNDECIDED;
	s->restored_end = r->resume.restored_end > 0 && !r->resume.unusable && !s->undecided ? r->resume.restored_end : -1;
	s->restoring = p->restoring
	    || (s->restored_end > 0 && (tier_restore_unsaved(r) || core_electable_end(p) < s->restored_end));
	s->problem = recent(r->tier, &r->problem) ?: pausing_problem(r);
	if (idle)
		return true;
	const struct tier_chain *chain = tier_chain(r);
	const struct st_history *h = tier_history(r);
	bool in_chain = chain != NULL && (h == NULL || (h->count == chain->count && !chain->partial));
	s->abandoned = in_chain ? (struct tier_abandoned){ -1, -1, -1 } : tier_abandoned(r);
	if (chain == NULL)
		return log == NULL;
	s->log_start = st_log_start(log);
	s->local_start = st_log_local_start(log);
	s->local_bytes = st_log_bytes(log);
	s->active_bytes = st_log_segment_at(log, INT64_MAX).bytes;
	if (chain->copied_end > s->log_start)
		s->highest_tiered = chain->copied_end - 1;
	else if (h != NULL && h->end <= s->log_start)
		s->highest_tiered = h->end - 1;
	if (r->tier->stats.owner != TIER_OWNER_SELF && p->leads)
		s->retained_start = tier_retained_start(r);
	if (s->retained_start >= 0 && !p->topic->conf->remote_storage_enable && p->topic->conf->remote_log_delete_on_disable)
		s->retained_start = s->local_start; /* an owner would release the held topic */
	s->remote_bytes = chain->bytes;
	s->remote_segments = chain->count;
	s->delete_lag_bytes = chain->garbage_bytes;
	s->delete_lag_segments = chain->garbage;
	if (chain->garbage > 0)
		omit_unexpired(r, s);
	s->copy_lag_bytes = st_log_bytes_from(log, st_log_segment_at(log, chain->copied_end).start, &s->copy_lag_segments)
	    - s->active_bytes;
	s->copy_lag_segments--;
	return true;
}

struct tier_stats
tier_stats(const struct tier *t)
{
	struct tier_stats s = t->stats;

	s.copies = t->slot[SLOT_COPY].used;
	s.waiting_partitions = rk_list_count(&t->reading);
	s.segments = t->catalog.entries.count;
	s.loaded = tier_loaded(t, NULL);
	s.problem = recent(t, &t->problem);
	for (const struct rk_list *m = t->replicas.next; s.problem == NULL && m != &t->replicas; m = m->next)
		s.problem = pausing_problem(rk_of(m, struct tier_replica, link));
	return s;
}
