/* pace.c - spreads a tenant's work on the event loop over time, so that other clients are served in between.
 *
 * The request quota allows a burst of several seconds, and throttles one connection at a time. Pacing applies the same
 * percentage to each piece of work, for all connections. It never allows less than the quota does in the long run. */
#include "src/tenant/tenant.h"

enum {
	MS_NS = 1000000,
	SHARED_MS = 60000,  /* the loop counts as shared for this long after two different callers have used it */
	PERCENT_MIN = 25,   /* a tenant with a lower quota keeps this much of its burst */
	PIECE_MAX_MS = 50,  /* the rest of a longer piece is probably a stall of the machine */
	SLACK_MS = 20,      /* a tenant may be this far ahead of its pace: 5 ms of work at 25% */
	PAUSE_MAX_MS = 1000,
};

void
tenant_pace_charge(const struct tenant_set *s, struct tenant *t, int64_t took_ns, int64_t now_ms)
{
	struct tenant_pace *p = &t->pace;
	bool throttled = now_ms < p->throttled_until_ms;

	if (!tenant_is_paced(t) || (!throttled && (!s->is_shared || now_ms - s->caller_changed_ms >= SHARED_MS)))
		return;
	int64_t percent = rk_max(t->max[TENANT_REQUEST], throttled ? 1 : PERCENT_MIN);
	int64_t cost_ns = rk_min(rk_max(took_ns, 0), PIECE_MAX_MS * MS_NS) * 100 / percent;
	p->paid_ns = rk_min(rk_max(p->paid_ns, now_ms * MS_NS) + cost_ns, (now_ms + SLACK_MS + PAUSE_MAX_MS) * MS_NS);
	p->resume_ms = p->paid_ns / MS_NS - SLACK_MS;
	rk_assert(p->resume_ms <= now_ms + PAUSE_MAX_MS);
}
