/* restate.h - writes a checkpoint: the state of one shard of the catalog, as records of __remote_log_metadata.
 *
 * The records change nothing for a reader that has the earlier ones. Other records may lie between two steps. */
#ifndef ST_REMOTE_RESTATE_H
#define ST_REMOTE_RESTATE_H
#include "storage/remote/catalog.h"

struct st_restatement;

/* The checkpoint begins at the catalog's position. Free the result with rk_mem_put. */
struct st_restatement *st_restate_begin(const struct st_catalog *, uint32_t shard);

struct st_restate_sink {
	bool (*append)(struct st_restate_sink *, struct rk_str batch);
	struct rk_arena *arena;
	int64_t wall_ms;
	size_t batch_bytes; /* a batch ends with the segment that reaches this size */
};
enum st_restate_result { ST_RESTATE_MORE, ST_RESTATE_DONE, ST_RESTATE_FAILED /* the step can be repeated */ };
/* Writes about count segments and partitions. The catalog must have applied every record before the first batch. */
enum st_restate_result st_restate_step(struct st_restatement *, uint32_t count, struct st_restate_sink *);
#endif
