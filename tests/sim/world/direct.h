/* direct.h - direct writes in the simulator (struct rk_direct), and write buffers scaled down to its short logs.
 *
 * A direct write reaches the file in two steps, so a crash finds none, a part or all of it. Its bytes are no more
 * durable than cached ones until the next sync. It may fail after a part, be refused, or be too slow to wait for. */
#ifndef SIM_DIRECT_H
#define SIM_DIRECT_H
#include "base/direct/tail.h"

enum { SIM_DIRECT_TROUBLE = 20000 }; /* the usual sim_world.direct_trouble */

struct sim_buffers {
	uint32_t block;     /* for sim_world.direct_block; 0: this seed uses only the page cache */
	int64_t pool_bytes; /* for rookery.write.buffer.bytes */
	struct rk_tail_limits limits;
};

/* Three seeds in four have direct writes. This draws nothing from the seed's history. */
struct sim_buffers sim_buffers_of(uint64_t seed);

extern const struct rk_direct sim_direct_calls;
#endif
