/* coord_random.h - random coordinator requests and records that follow their schemas. Most values come from small sets,
 * so that messages refer to the same groups, members and topics. */
#ifndef COORD_RANDOM_H
#define COORD_RANDOM_H
#include "protocol/desc.h"
#include "tests/sim/world/sim.h"

struct coord_random {
	struct sim dice;
	struct rk_arena *arena;
	int odd_percent; /* of the values are extreme */
	/* The usual values of the next message. */
	struct rk_str member;
	int32_t epoch;
	int64_t producer_id, wall_ms;
	int16_t producer_epoch;
	struct rk_uuid topic[2]; /* of t and u */
};

void *random_message(struct coord_random *, const struct kp_desc *, int16_t version);
#endif
