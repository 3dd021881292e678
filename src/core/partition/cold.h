/* cold.h - partitions whose next use opens files, which takes a hundred times as long as using an open log.
 *
 * A request that names many partitions handles only a few cold ones in each turn of the event loop. */
#ifndef CORE_COLD_H
#define CORE_COLD_H
#include "src/core/core.h"
#include "storage/integrity/scrub.h"

enum { CORE_COLD_AT_ONCE = 16 };

/* It has a log that is not open, or lacks its segments or producers in memory. core_stable loads all of that. */
static inline bool
core_is_cold(const struct core_partition *p)
{
	return !core_broken(p) && (p->log == NULL ? p->found : !st_log_has_producers(p->log));
}

/* The next retention check leaves its log open, as if it had been written to. */
static inline void
core_keep_open(struct core_partition *p)
{
	p->end_seen = -1;
}
#endif
