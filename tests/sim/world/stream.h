/* stream.h - named random streams. New choices draw from their own, so that they shift no other draws of a seed. */
#ifndef SIM_STREAM_H
#define SIM_STREAM_H
#include "tests/sim/world/sim.h"

/* For sim_random, sim_below and sim_chance. */
static inline struct sim
sim_stream(uint64_t seed, const char *name)
{
	return (struct sim){ .rng = rk_hash(name, strlen(name), rk_hash(&seed, sizeof seed, 0)) };
}
#endif
