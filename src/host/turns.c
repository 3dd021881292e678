/* turns.c - how long the loop is busy at a time: nobody is served sooner than the turn under way ends.
 *
 * A turn is what one look at the sockets leads to: finished jobs, a few passes over all connections, chores. It has a
 * histogram on /metrics; one that takes TRACE_MS says so at debug level, with what it had to do. */
#include "base/logging/logger.h"
#include "src/config/config.h"
#include "src/host/world.h"

enum { TRACE_MS = 20 };

const uint32_t host_turn_bound_ms[HOST_TURN_BOUNDS] = { 1, 4, 16, 64, 256, 1024 };

void
host_turn_begin(struct host_world *w)
{
	struct host_turns *t = &w->turns;

	if (t->since_us > 0)
		return;
	t->since_us = host_clock_us();
	t->heavy_bytes = 0;
	t->frames = w->frames;
	t->bytes = w->bytes_in + w->bytes_out;
}

int64_t
host_turn_us(const struct host_world *w)
{
	rk_assert(w->turns.since_us > 0);
	return host_clock_us() - w->turns.since_us;
}

bool
host_turn_over(const struct host_world *w)
{
	return w->turns.heavy_bytes >= HOST_TURN || host_turn_us(w) >= HOST_TURN_US;
}

/* The slow-request log can miss a request that starts and ends in this turn, because the node's clock is cached. */
static void
log_long_turn(const struct host_world *w, int64_t took_ms)
{
	static struct rk_say_limit limit;
	int64_t threshold_ms = w->opt.conf == NULL ? 0 : w->opt.conf->rookery_logging_slow_request_ms;
	uint64_t requests = w->frames - w->turns.frames, bytes = w->bytes_in + w->bytes_out - w->turns.bytes;
	bool slow = threshold_ms > 0 && took_ms >= threshold_ms;

	rk_log_limited(slow ? &limit : NULL, w->now_ms + took_ms, slow ? RK_LOGGER_SLOW_REQUEST : RK_LOGGER_ROOT,
	    slow ? RK_INFO : RK_DEBUG, RK_FIELDS(rk_field_int("busy_ms", took_ms)),
	    "The event loop was busy for %" PRId64 " ms: %" PRIu64 " requests, %" PRIu64 " bytes in and out.", took_ms,
	    requests, bytes);
}

void
host_turn_end(struct host_world *w)
{
	struct host_turns *t = &w->turns;
	uint32_t i = 0;

	rk_assert(t->since_us > 0);
	int64_t took = rk_max(host_clock_us() - t->since_us, 0);
	while (i < HOST_TURN_BOUNDS && took > (int64_t)host_turn_bound_ms[i] * 1000)
		i++;
	t->count[i]++;
	t->sum_us += (uint64_t)took;
	t->since_us = 0;
	if (took >= TRACE_MS * 1000 && w->serving)
		log_long_turn(w, took / 1000);
}
