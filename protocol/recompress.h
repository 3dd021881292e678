/* recompress.h - compression of records that a producer had compressed with unknown settings. */
#ifndef KP_RECOMPRESS_H
#define KP_RECOMPRESS_H
#include "protocol/batch.h"

/* Compresses with the codec's defaults if that gives at most wanted bytes. Otherwise it uses the largest blocks (lz4)
 * or window (zstd) that Kafka reads. RK_MESSAGE_TOO_LARGE: the output exceeds max. RK_NO_MEMORY: the arena is over. */
rk_must_use enum rk_err kp_recompress(enum kp_codec, struct rk_str plain, int32_t wanted, int32_t max,
    struct rk_arena *, struct rk_str *out);
#endif
