/* report.c - counters, failure reports and quotas. */
#include "src/tier/inside.h"

enum { QUIET_MS = 30000, TEXT_MAX = 2048 };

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
