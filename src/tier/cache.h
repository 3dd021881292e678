/* cache.h - downloaded parts of remote segments, in memory.
 *
 * A segment is divided into sections of about 256 KiB at entries of its offset index, so each section has whole
 * batches and can be downloaded and verified alone. A block is one download of consecutive sections, in a buffer from
 * which responses are sent. Its size depends on the reader. No download belongs to a request: readers ask again when
 * the tier's read timer fires. */
#ifndef TIER_CACHE_H
#define TIER_CACHE_H
#include "src/tier/inside.h"

enum { TIER_PROTECTED_MS = 2000 }; /* what was used this recently is normally not evicted */

/* It is being downloaded (op), is readable (batch), or records that its one section has failed (neither). */
struct tier_block {
	struct rk_list lru; /* while it is readable */
	struct tier_cached *cached;
	struct st_remote_range range;
	struct rk_buffer *buffer; /* NULL: it has failed, or is only scanned for its batches' positions */
	struct st_remote_op *op;
	struct st_batch_end *batch;
	uint32_t batches;
	uint32_t failures; /* of its section, in a row */
	int64_t used_ms, retry_ms;
	bool corrupt;      /* the cause of the latest failure */
	bool consumed;     /* the latest response reached its end */
	bool hit;          /* a reader has found it since its download */
};

struct tier_section { /* offsets are relative to the segment's start */
	uint32_t pos;
	uint32_t indexed; /* the offset that the index has for pos */
	uint32_t from;    /* no earlier section has this offset; exact once the previous section has been read */
	bool scanned;     /* its batches are known, so it cannot be divided further */
	bool is_base;     /* it begins at or after damage, so indexed is a base offset */
	bool damaged;     /* already at its upload, so it is never downloaded */
	struct tier_block *block;
};

enum tier_doubt { TIER_DOUBT_NONE, TIER_DOUBT_MANIFEST, TIER_DOUBT_INDEX }; /* what is read again next */

struct tier_cached {
	struct rk_node node;
	struct rk_list lru;
	struct tier_cache *cache;
	struct st_remote_segment *segment;
	struct st_remote_op *op; /* reads the manifest or an index */
	struct st_manifest *manifest;
	struct tier_section *section; /* NULL: not divided yet. One more entry stands for the segment's end */
	uint32_t sections;
	char *aborted; /* the transaction index; NULL: not downloaded */
	uint32_t aborted_count;
	uint32_t manifest_crc, index_crc;
	enum tier_doubt doubt;
	int64_t used_ms, retry_ms;
	bool failing; /* the latest op has failed; this and retry_ms do not concern blocks */
};

struct tier_readers {
	struct rk_map by_partition;
	struct rk_list all;          /* least recently used first */
	struct tier_reader *current; /* of the latest tier_reader_arrives */
	int64_t wanted_bytes;        /* the sum of their demands */
	int64_t expired_ms;
};

struct tier_cache {
	struct tier *tier;
	struct rk_map by_id;
	struct rk_list segments, consumed, unread; /* least recently used first */
	struct tier_block *current;                /* of the latest tier_block_load; read-ahead must not evict it */
	struct tier_readers readers;
	int64_t memory; /* without the blocks' buffers, which are in the tier's stats */
	int64_t consumed_bytes;
	uint32_t index_reads;
	int64_t download_ms; /* of the latest start */
};

/* Functions that return an error start what is missing. They return RK_NOT_AT_HAND, or RK_KAFKA_STORAGE_ERROR while
 * its downloads fail. */

/* --- cache.c */
struct tier_cache *tier_cache_new(struct tier *);
void tier_cache_clear_files(struct tier_cache *); /* of an earlier release */
void tier_cache_expire(struct tier_cache *);
void tier_cache_forget(struct tier_cache *, struct rk_uuid segment);
/* Damage was found, which may have been in the manifest or the offset index. Both are read again and compared. */
void tier_cache_doubt(struct tier_cache *, struct rk_uuid segment);
void tier_cache_charge(struct tier_cache *, int64_t bytes);
bool tier_cache_memory_full(const struct tier_cache *);
bool tier_cache_full(const struct tier_cache *); /* read-ahead must not open further segments */
void tier_cache_free(struct tier_cache *);

struct tier_cached *tier_cache_segment(struct tier_cache *, const struct st_remote_segment *);
enum rk_err tier_cache_sections(struct tier_cached *);
enum rk_err tier_cache_aborted(struct tier_cached *);
void tier_cache_report(struct tier_cached *, const struct st_remote_result *); /* a failed download */

uint32_t tier_section_bytes(void);
uint32_t tier_section_at(const struct tier_cached *, uint32_t pos);
/* The number of sections: the segment has no batch from the offset on. */
uint32_t tier_section_of(const struct tier_cached *, int64_t offset);
void tier_section_split(struct tier_cached *, uint32_t section, const struct st_batch_end *, uint32_t batches);
/* Makes a section begin at pos, with that base offset. The section that has pos must have no block. */
void tier_section_cut(struct tier_cached *, uint32_t pos, uint32_t base);

/* --- blocks.c. A missing block begins at the section, and has about that many bytes. */
enum rk_err tier_block_load(struct tier_cached *, uint32_t section, int64_t bytes);
/* The section's block. NULL: it has failed, or there is no capacity for read-ahead. */
const struct tier_block *tier_block_prefetch(struct tier_cached *, uint32_t section, int64_t bytes);
void tier_block_served(struct tier_block *, uint32_t end); /* a response has its bytes up to that position */
void tier_block_drop(struct tier_block *);
void tier_blocks_expire(struct tier_cache *);
void tier_blocks_check(const struct tier_cache *); /* asserts the invariants of all blocks */

/* --- readers.c */
struct tier_demand {
	int64_t block_bytes;  /* of one download */
	int64_t window_bytes; /* of read-ahead */
};
/* Compressed or encrypted chunks are downloaded whole, so a shorter block would waste much of its download. */
int64_t tier_least_block_bytes(const struct tier_cached *);
struct tier_demand tier_reader_arrives(struct tier_replica *, int64_t offset);
void tier_reader_served(struct tier_cache *, const struct tier_block *, uint32_t bytes); /* the latest to arrive */
int64_t tier_readers_share(const struct tier_cache *, int64_t bytes); /* less, if they want more than the cache has */
void tier_readers_expire(struct tier_cache *);
void tier_readers_free(struct tier_cache *);

/* --- read.c */
enum rk_err tier_locate(struct tier_replica *, int64_t offset, struct tier_demand, struct st_remote_run *);
#endif
