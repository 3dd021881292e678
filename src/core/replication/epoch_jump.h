/* epoch_jump.h - how a leader ends the mirrored part of its log (doc/internals/mirroring.md#stopping).
 *
 * If a promotion (protocol/history.h) follows its last record, the producers in the log are another cluster's.
 * The leader aborts their open transactions, and forgets them. That depends only on the log and the epoch, so whichever
 * replica leads after a crash repeats what is missing. */
#ifndef CORE_EPOCH_JUMP_H
#define CORE_EPOCH_JUMP_H
#include "src/core/core.h"

/* Must succeed before the leader of a writable partition looks up a producer or appends. Does nothing if there is no
 * jump. RK_KAFKA_STORAGE_ERROR: the log cannot be read or written now. */
rk_must_use enum rk_err core_jump_prepare(struct core_partition *);
/* Has core_jump_prepare called soon, so that consumers need not wait for a producer. */
void core_jump_schedule(struct core_partition *);
void core_jump_cancel(struct core_partition *);
bool core_jump_scheduled(const struct core_partition *);
void core_jump_init(struct core *);
void core_jump_free(struct core *);
#endif
