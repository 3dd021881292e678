/* pace.c - spreads a tenant's work on the event loop and the disk over time, so that others are served in between.
 *
 * A quota allows a burst of several seconds, and throttles one connection at a time. Pacing applies to each piece of
 * work, for all connections. */
#include "src/tenant/tenant.h"

enum {
	MS_NS = 1000000,
	PERCENT_MIN = 25,   /* a tenant with a lower quota keeps this much of its burst */
	PIECE_MAX_MS = 50,  /* the rest of a longer piece is probably a stall of the machine */
	BYTE_RATE_TIMES = 4, BYTE_RATE_MIN = 32 << 20,
	SLACK_MS = 20,      /* a tenant may be this far ahead of its pace: 5 ms of work at 25% */
	PAUSE_MAX_MS = 1000,
};

static bool
applies(const struct tenant_set *s, const struct tenant *t, int64_t now_ms)
{
	return tenant_is_paced(t) && (now_ms < t->pace.throttled_until_ms || now_ms < s->other_until_ms);
}

static void
add_cost(struct tenant_pace *p, int64_t *paid_ns, int64_t cost_ns, int64_t now_ms)
{
	*paid_ns = rk_min(rk_max(*paid_ns, now_ms * MS_NS) + cost_ns, (now_ms + SLACK_MS + PAUSE_MAX_MS) * MS_NS);
	p->resume_ms = rk_max(p->paid_ns, p->written_ns) / MS_NS - SLACK_MS;
	rk_assert(p->resume_ms <= now_ms + PAUSE_MAX_MS);
}

void
tenant_pace_charge(const struct tenant_set *s, struct tenant *t, int64_t took_ns, int64_t now_ms)
{
	if (!applies(s, t, now_ms))
		return;
	int64_t percent = rk_max(t->max[TENANT_REQUEST], now_ms < t->pace.throttled_until_ms ? 1 : PERCENT_MIN);
	add_cost(&t->pace, &t->pace.paid_ns, rk_min(rk_max(took_ns, 0), PIECE_MAX_MS * MS_NS) * 100 / percent, now_ms);
}

void
tenant_pace_bytes(const struct tenant_set *s, struct tenant *t, int64_t bytes, int64_t now_ms)
{
	rk_assert(bytes >= 0 && bytes <= INT32_MAX);
	if (!applies(s, t, now_ms) || t->max[TENANT_PRODUCE] < 0)
		return;
	int64_t rate = rk_max(t->max[TENANT_PRODUCE], BYTE_RATE_MIN / BYTE_RATE_TIMES);
	add_cost(&t->pace, &t->pace.written_ns, bytes * 1000 * MS_NS / rate / BYTE_RATE_TIMES, now_ms);
}
