/* replay.h - the producer state at an offset inside a remote segment, from a snapshot and the batches after it. */
#ifndef ST_REMOTE_REPLAY_H
#define ST_REMOTE_REPLAY_H
#include "storage/remote/remote.h"

struct st_replay_range {
	int64_t from, to;
	int64_t log_start;
	int32_t epoch;           /* of the offset before from; -1: unknown */
	struct rk_str producers; /* the snapshot at from; empty: there are none */
};

/* Downloads the segment up to the range's end, and keeps no records. The result's bytes are the snapshot at its
 * replayed_end, which is lower than the range's end only if that lies inside a batch. */
struct st_remote_op *st_remote_replay(struct st_remote *, const struct st_remote_segment *, const struct st_manifest *,
    const struct st_replay_range *, st_remote_done *, void *arg);

/* --- for download.c. The last two run in jobs. */
struct st_replay *st_replay_new(const struct st_replay_range *);
void st_replay_free(struct st_replay *);                                      /* NULL is allowed */
bool st_replay_batch(struct st_replay *, const uint8_t *batch, uint32_t len); /* false: it needs no further batch */
void st_replay_finish(struct st_remote_op *);
#endif
