/* clock.h - conversions between dates, which are stored, and instants of the monotonic clock, which measure time.
 *
 * Convert a stored date once, when it is read. A later jump of the wall clock then shortens no timeout. */
#ifndef RK_CLOCK_H
#define RK_CLOCK_H
#include "base/env.h"

/* An instant before all others. Subtracting it from another does not overflow. */
#define RK_LONG_AGO (INT64_MIN / 4)

/* The instant of a past event; it may be negative. A future date counts as now, and 0 or less as RK_LONG_AGO. */
static inline int64_t
rk_instant_of(struct rk_env *e, int64_t date_ms)
{
	return date_ms <= 0 ? RK_LONG_AGO : rk_now(e) - rk_max(rk_wall(e) - date_ms, 0);
}

/* The date of an instant by the wall clock as it is now; -1 for RK_LONG_AGO. */
static inline int64_t
rk_date_of(struct rk_env *e, int64_t instant_ms)
{
	return rk_max(rk_wall(e) - (rk_now(e) - instant_ms), -1);
}

enum { RK_CLOCK_SKEW_MAX_MS = 300000 };

/* How far this node's date is ahead of the median of its own clock and its peers' clocks; negative if it is behind. */
static inline int64_t
rk_clock_skew_ms(struct rk_env *e, int64_t date_ms)
{
	if (e->peer_clocks.state != RK_PEER_CLOCKS_KNOWN)
		return 0;
	int64_t own_ms = date_ms - rk_now(e), at_least_ms = rk_max(own_ms, e->peer_clocks.low_ms);
	return own_ms - rk_min(at_least_ms, e->peer_clocks.high_ms);
}

/* The date for decisions to delete: this node's clock and at least half of its peers' clocks have reached it.
 * 0: expiry is paused, because most peers disagree with this node or none has responded yet. */
static inline int64_t
rk_expiry_date(struct rk_env *e)
{
	int64_t date_ms = rk_wall(e), skew_ms = rk_clock_skew_ms(e, date_ms);

	if (e->peer_clocks.state == RK_PEER_CLOCKS_AWAITED || rk_max(skew_ms, -skew_ms) > RK_CLOCK_SKEW_MAX_MS)
		return 0;
	return date_ms - rk_max(skew_ms, 0);
}

/* The time since a date that another node has stored. A clock that is ahead of its peers does not lengthen it. */
static inline int64_t
rk_least_age_ms(struct rk_env *e, int64_t date_ms)
{
	int64_t now_ms = rk_wall(e);

	return now_ms - rk_max(rk_clock_skew_ms(e, now_ms), 0) - date_ms;
}

/* How far this node's clock is behind most of its peers, or 0 if they agree. Add it to a stored date from which other
 * nodes compute an expiry. */
static inline int64_t
rk_clock_behind_ms(struct rk_env *e)
{
	int64_t behind_ms = -rk_clock_skew_ms(e, rk_wall(e));

	return behind_ms > RK_CLOCK_SKEW_MAX_MS ? behind_ms : 0;
}

/* The wall clock may have been ahead when date_ms was converted to instant_ms. Use this before deleting anything: an
 * event counts as older than loaded_ms only as far as rk_expiry_date still agrees. */
static inline int64_t
rk_confirmed_instant(struct rk_env *e, int64_t instant_ms, int64_t date_ms, int64_t loaded_ms)
{
	int64_t by_date_ms = date_ms <= 0 ? RK_LONG_AGO : rk_now(e) - rk_max(rk_expiry_date(e) - date_ms, 0);
	int64_t confirmed_ms = rk_min(by_date_ms, loaded_ms);

	return rk_max(instant_ms, confirmed_ms);
}

/* For a date that is loaded by code without a clock: it is converted at its first use. Starts zeroed. */
struct rk_age {
	int64_t date_ms, instant_ms, loaded_ms;
};

static inline int64_t
rk_age_ms(struct rk_env *e, struct rk_age *age, int64_t date_ms)
{
	if (date_ms != age->date_ms || date_ms == 0)
		*age = (struct rk_age){ date_ms, rk_instant_of(e, date_ms), rk_now(e) };
	return rk_now(e) - rk_confirmed_instant(e, age->instant_ms, date_ms, age->loaded_ms);
}
#endif
