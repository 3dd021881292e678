/* inherit.h - adds producer state to a response, for a follower or a mirror (storage/log/retired.h). */
#ifndef API_INHERIT_H
#define API_INHERIT_H
#include "src/api/api.h"

struct st_log;

/* *total_bytes counts the state in this response. RK_OFFSET_NOT_AVAILABLE: that is enough, so the peer must ask again.
 * The log may be NULL. */
rk_must_use enum rk_err api_export_producers(struct api_call *, struct st_log *, int64_t below, int64_t *total_bytes,
    struct rk_str *);
#endif
