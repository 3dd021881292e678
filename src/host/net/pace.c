/* pace.c - see pace.h. */
#include "src/host/net/pace.h"

struct quota_span
host_windows_of(int32_t num, int32_t seconds)
{
	return (struct quota_span){ .count = (uint32_t)rk_max(1, rk_min(num, HOST_WINDOWS_MAX)),
		.window_ms = rk_max(1, rk_min(seconds, 1000000)) * INT64_C(1000) };
}

size_t
host_pace_size(struct quota_span s)
{
	rk_assert(s.count >= 1 && s.count <= HOST_WINDOWS_MAX);
	return sizeof(struct host_pace) + s.count * sizeof(struct quota_window);
}

int64_t
host_pace_come(struct host_pace *p, struct quota_span s, double most, bool refuse, int64_t now_ms)
{
	int64_t wait = s.window_ms;

	access_quota_spent_add(p->window, &p->held, s, 1, now_ms);
	if (most >= INT32_MAX)
		return 0;
	if (most > 0) {
		access_quota_credit_earn(&p->credit, s, most, now_ms);
		wait = rk_min(wait, rk_max(access_quota_spent_silence(p->window, &p->held, s, most, now_ms),
		    access_quota_credit_silence(&p->credit, most)));
		p->credit.silent_ms = rk_max(p->credit.silent_ms, now_ms + wait);
	}
	if (wait > 0 && refuse)
		access_quota_spent_add(p->window, &p->held, s, -1, now_ms);
	else if (most > 0)
		access_quota_credit_spend(&p->credit, most, 1, s.count * s.window_ms);
	return wait;
}
