/* preferred.h - the log directories that AlterReplicaLogDirs has named for replicas that this broker does not have yet.
 *
 * A reassignment can name a directory before the new replica exists. The replica is then created there, and need not be
 * moved. As in Kafka, this is kept only in memory; the tools repeat the request until it succeeds. */
#ifndef CORE_PREFERRED_H
#define CORE_PREFERRED_H
#include "base/list.h"
#include "base/str.h"

enum { CORE_PREFERRED_MAX = 10000 }; /* beyond that, the oldest entry is dropped */

struct core_preferred {
	struct rk_map by_partition;
	struct rk_list by_age;
	uint32_t count;
};

void core_preferred_init(struct core_preferred *);
void core_preferred_free(struct core_preferred *);
void core_preferred_set(struct core_preferred *, struct rk_str topic, int32_t index, uint8_t dir);
/* Removes the partition's entry and returns its directory, or returns the fallback. */
uint8_t core_preferred_take(struct core_preferred *, struct rk_str topic, int32_t index, uint8_t fallback);
#endif
