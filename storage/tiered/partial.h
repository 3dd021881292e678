/* partial.h - marks a tiered log that was the copy of an unfinished move, so that the store may have later records. */
#ifndef ST_PARTIAL_H
#define ST_PARTIAL_H
#include "storage/log/log.h"

/* These block on I/O. Setting the mark is durable at once; a crash may undo its removal. */
rk_must_use enum rk_err st_log_set_partial(struct st_log *, bool partial);
rk_must_use enum rk_err st_log_is_partial(struct st_log *, bool *partial);
#endif
