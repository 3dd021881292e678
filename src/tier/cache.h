/* cache.h - downloaded parts of remote segments.
 *
 * A segment is divided into blocks at entries of its offset index, so each block has whole batches and can be
 * downloaded and verified alone. A block is one file, which responses send like a segment. No download belongs to a
 * request: readers ask again when the tier's read timer fires. The cache is empty after a restart. */
#ifndef TIER_CACHE_H
#define TIER_CACHE_H
#include "src/tier/inside.h"

struct tier_block {
	struct rk_list lru; /* while it has batches */
	struct tier_cached *cached;
	struct st_remote_range range;
	int64_t end; /* the offset after it; 0: not known yet */
	struct rk_file *file;
	uint64_t serial; /* names the file */
	struct st_remote_op *op;
	struct st_batch_end *batch; /* NULL: not downloaded */
	uint32_t batches;
	int64_t used_ms;
	bool prefetched, consumed, corrupt;
	bool hit; /* a reader has found it since its download */
};

struct tier_cached {
	struct rk_node node;
	struct rk_list lru;
	struct tier_cache *cache;
	struct st_remote_segment *segment;
	struct st_remote_op *op;
	struct st_manifest *manifest;
	struct tier_block *block; /* NULL: not divided yet */
	uint32_t blocks;
	char *aborted;            /* the transaction index; NULL: not downloaded */
	uint32_t aborted_count;
	int64_t used_ms, retry_ms;
	bool failing;             /* its latest download failed */
};

struct tier_cache *tier_cache_new(struct tier *);
void tier_cache_clear_files(struct tier_cache *); /* of an earlier process */
void tier_cache_expire(struct tier_cache *);
void tier_cache_forget(struct tier_cache *, struct rk_uuid segment);
bool tier_cache_full(const struct tier_cache *); /* read-ahead must not open further segments */
void tier_cache_free(struct tier_cache *);

struct tier_cached *tier_cache_segment(struct tier_cache *, const struct st_remote_segment *);
/* These start what is missing. RK_NOT_AT_HAND, or RK_KAFKA_STORAGE_ERROR while downloads fail. */
enum rk_err tier_cache_blocks(struct tier_cached *);
enum rk_err tier_cache_aborted(struct tier_cached *);
enum rk_err tier_cache_load(struct tier_block *); /* after an error, the segment's blocks may be gone */
bool tier_cache_prefetch(struct tier_block *);    /* false: there is no capacity for read-ahead */
void tier_cache_consumed(struct tier_block *);    /* a reader has reached its end */
#endif
