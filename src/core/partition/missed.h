/* missed.h - the end of what core_missed (core.h) remembers. */
#ifndef CORE_MISSED_H
#define CORE_MISSED_H
#include "src/core/core.h"

/* The batch is in the log, so the producer's state keeps its later batches in order from now on. */
void core_missed_stored(struct core *, const struct core_append *);
#endif
