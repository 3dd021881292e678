/* apply.h - applies an event to a partition's replica (status.h). The caller carries the decision out. */
#ifndef CORE_APPLY_H
#define CORE_APPLY_H
#include "src/core/core.h"

/* Opens no log, and calls nothing that could change the partition. May block on I/O. */
struct core_decision core_apply(struct core_partition *, const struct core_event *);

static inline void
core_fail(struct core_partition *p, enum core_health health)
{
	(void)core_apply(p, &(struct core_event){ .kind = CORE_ON_FAILURE, .health = health });
}
#endif
