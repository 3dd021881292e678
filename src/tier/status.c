/* status.c - counters, failure reports, quotas and status.h. */
#include "src/tier/inside.h"

enum { QUIET_MS = 30000, PROBLEM_MS = 10000, TEXT_MAX = 2048 };

static void
add(struct tier_counts *counts, bool ok, uint64_t bytes)
{
	counts->requests++;
	counts->errors += !ok;
	counts->bytes += ok ? bytes : 0;
}

void
tier_count(struct tier *t, struct tier_replica *r, enum tier_activity activity, bool ok, uint64_t bytes)
{
	add(&t->stats.counts[activity], ok, bytes);
	if (r != NULL)
		add(&r->counts[activity], ok, bytes);
}

static void
remember(struct tier_problem *problem, const char *text, int64_t now_ms)
{
	rk_mem_put(problem->text);
	*problem = (struct tier_problem){ rk_mem_str(text, strlen(text)), now_ms };
}

/* A lasting failure recurs with every task interval. */
static const char *
recent(const struct tier *t, const struct tier_problem *problem)
{
	return (rk_now(t->env) - problem->at_ms - PROBLEM_MS) / 2 < t->conf->remote_log_manager_task_interval_ms
	    ? problem->text : NULL;
}

void
tier_report(struct tier *t, struct tier_replica *r, enum rk_object_cause cause, const char *fmt, ...)
{
	int64_t now = rk_now(t->env);
	char text[TEXT_MAX];
	va_list args;
	int len = r == NULL ? 0 : snprintf(text, sizeof text, "%s-%d: ", r->at->topic->name.at, r->at->index);

	va_start(args, fmt);
	vsnprintf(text + len, sizeof text - (size_t)len, fmt, args);
	va_end(args);
	t->stats.failures[cause] += cause != RK_OBJECT_OK;
	remember(&t->problem, text, now);
	if (r != NULL)
		remember(&r->problem, text, now);
	bool quiet = now < t->quiet_until_ms[cause];
	if (!quiet)
		t->quiet_until_ms[cause] = now + QUIET_MS;
	rk_say(quiet ? RK_DEBUG : RK_WARN, "%s", text);
}

/* A leaky bucket that holds as much as Kafka's quota window. The verdict lasts for a millisecond, so the steps of one
 * read agree. */
bool
tier_quota_exceeded(struct tier *t, enum tier_activity activity)
{
	const struct conf *c = t->conf;
	bool copy = activity == TIER_COPY;
	struct tier_quota *q = copy ? &t->copy_quota : &t->fetch_quota;
	double rate = (double)(copy ? c->remote_log_manager_copy_max_bytes_per_second
				    : c->remote_log_manager_fetch_max_bytes_per_second);
	double window = copy
	    ? (c->remote_log_manager_copy_quota_window_num - 1.0) * c->remote_log_manager_copy_quota_window_size_seconds
	    : (c->remote_log_manager_fetch_quota_window_num - 1.0) * c->remote_log_manager_fetch_quota_window_size_seconds;
	int64_t now = rk_now(t->env);

	if (now != q->at_ms || copy) {
		double left = q->bytes - rate * (double)(now - q->at_ms) / 1000;
		*q = (struct tier_quota){ left > 0 ? left : 0, now, left > rate * window };
	}
	return q->exceeded;
}

/* The pause after a failed copy can be much longer than a failure counts as recent. */
static const char *
pausing_problem(const struct tier_replica *r)
{
	return r->at->leads && r->tier->probes < r->copy_after ? r->problem.text : NULL;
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
	const struct st_remote_segment *unfinished = tier_restore_unfinished(r);
	s->restored_end = unfinished != NULL ? unfinished->end : r->resume.replaced ? r->resume.replaced_end : -1;
	s->restoring = p->restoring || tier_restore_unsaved(r)
	    || (r->resume.replaced && core_electable_end(p) < s->restored_end);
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
	s->remote_bytes = chain->bytes;
	s->remote_segments = chain->count;
	s->delete_lag_bytes = chain->garbage_bytes;
	s->delete_lag_segments = chain->garbage;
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
