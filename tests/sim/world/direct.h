/* direct.h - the writes of write buffers in the simulator (struct rk_direct), scaled down to its short logs.
 *
 * Such a write reaches the file in two steps, so a crash finds none, a part or all of it. Its bytes are no more
 * durable than cached ones until the next sync. It may fail after a part, be refused, or be too slow to wait for. */
#ifndef SIM_DIRECT_H
#define SIM_DIRECT_H
#include "base/direct/tail.h"

struct sim_world;

enum { SIM_DIRECT_TROUBLE = 20000 }; /* the usual sim_world.direct_trouble */

struct sim_buffers {
	int64_t pool_bytes; /* for rookery.write.buffer.bytes; 0: this seed has no write buffers */
	uint32_t job_files; /* for rk_env */
	struct rk_tail_limits limits;
};

/* Three seeds in four have write buffers. This draws nothing from the seed's history. */
struct sim_buffers sim_buffers_of(uint64_t seed);
void sim_buffers_apply(struct sim_world *, const struct sim_buffers *);

extern const struct rk_direct sim_direct_calls;
#endif
