/* buffers.h - the broker's pool of write buffers (base/direct/tail.h). */
#ifndef CORE_BUFFERS_H
#define CORE_BUFFERS_H
#include "base/direct/tail.h"

struct core;

extern const struct rk_tail_limits *core_tail_limits; /* simulators, whose logs are short, scale them down */

void core_buffers_open(struct core *);
void core_buffers_flush(struct core *); /* at the end of each event loop iteration: sets the pool's timer */
void core_buffers_free(struct core *);  /* discards what the buffers hold, as a crash does */
#endif
