/* freeing_pace.c - how much to free in the next step, and when: see freeing.h.
 *
 * Steps are as small as possible, and the pause after each is a multiple of its duration. A disk that becomes slower
 * therefore gets fewer steps from the next one on. If that pace would miss the horizon, the pauses shrink, and then the
 * steps grow. The horizon comes closer as the disk fills. */
#include "src/host/disk/freeing.h"

enum {
	PAUSE_FACTOR = 9, /* steps take a tenth of the disk's time */
	PAUSE_MIN_US = 10000,
	PAUSE_MAX_US = 1000000,
	SHORT_PERCENT = 5, /* with less free space nothing is paced, and storage/dir ignores file.delete.delay.ms */
	SHORT_BYTES = 1 << 30,
	AMPLE_PERCENT = 20, /* with so much more than that, the whole horizon applies */
};

static int64_t
spare_bytes(struct rk_space s)
{
	return s.free_bytes - rk_max(s.total_bytes / 100 * SHORT_PERCENT, SHORT_BYTES);
}

bool
host_freeing_has_room(struct rk_space s)
{
	return spare_bytes(s) > 0;
}

/* In bytes per microsecond; never 0. The square makes a steady backlog settle before the disk is short of space. */
static double
required_rate(const struct host_freeing_state *s)
{
	double share = (double)spare_bytes(s->space) / (double)rk_max(s->space.total_bytes / 100 * AMPLE_PERCENT, 1);
	int64_t left_ms = share >= 1 ? s->left_ms : rk_min(s->left_ms, (int64_t)(share * share * HOST_FREEING_HORIZON_MS));

	return (double)rk_max(s->backlog_bytes, 1) / (double)rk_max(left_ms * 1000, PAUSE_MIN_US);
}

struct host_freeing_step
host_freeing_next_step(const struct host_freeing_state *s)
{
	rk_assert(host_freeing_has_room(s->space));
	rk_assert(s->unit_bytes > 0 && s->freed_bytes >= 0 && s->took_us >= 0);
	double rate = required_rate(s), allowed_us = (double)s->freed_bytes / rate - (double)s->took_us;
	int64_t gentle_us = rk_min(rk_max(PAUSE_FACTOR * s->took_us, PAUSE_MIN_US), PAUSE_MAX_US);

	return (struct host_freeing_step){
		.pause_us = allowed_us >= (double)gentle_us ? gentle_us : allowed_us > 0 ? (int64_t)allowed_us : 0,
		.bytes = ((int64_t)(rate * (double)rk_max(s->took_us, PAUSE_MIN_US)) / s->unit_bytes + 1) * s->unit_bytes,
	};
}
