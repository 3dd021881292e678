/* manifest.h - the JSON object that describes how a remote segment is stored. */
#ifndef ST_REMOTE_MANIFEST_H
#define ST_REMOTE_MANIFEST_H
#include "base/formats/envelope.h"
#include "storage/remote/segment.h"

enum st_remote_index { ST_INDEX_OFFSET, ST_INDEX_TIME, ST_INDEX_PRODUCERS, ST_INDEX_EPOCHS, ST_INDEX_TXN, ST_INDEXES };
enum { ST_MANIFEST_MAX = 1 << 20, ST_REMOTE_INDEX_MAX = 256 << 20 };
enum { ST_CHUNK_MAX = 128 << 20, ST_CHUNKS_MAX = 1 << 21 }; /* of a transformed segment */

/* Bytes that were already damaged on the only replica. They are stored as they are, and never served. */
enum { ST_DAMAGED_RANGES_MAX = 32 };
struct st_damaged_ranges {
	uint32_t count;
	struct st_damaged_range {
		uint32_t pos, len;
		uint32_t first, end; /* the offsets that it may have held, relative to the segment's start */
		uint32_t crc32c;
	} at[ST_DAMAGED_RANGES_MAX]; /* ascending */
};

struct st_manifest { /* one allocation without pointers */
	uint32_t size;   /* of the allocation */
	uint32_t log_bytes, chunk_bytes;
	bool transformed; /* compressed or encrypted, so only whole chunks can be read */
	bool compressed, encrypted;
	bool described; /* it has the segment's description */
	struct rk_envelope envelope;
	struct {
		uint32_t pos, len, crc32c; /* of the stored bytes */
	} index[ST_INDEXES];
	/* rookery's additions, in a place where the plug-in ignores them. */
	bool has_crcs;
	uint32_t log_version; /* the version of the records' object that its uploader has verified; 0: none */
	bool contiguous; /* no offset is missing, and each entry of the offset index names its batch's last offset */
	struct st_damaged_ranges damaged;

	uint32_t chunks;      /* if it is transformed (chunks.h) */
	uint32_t chunk_end[]; /* positions in the object */
};

struct rk_str st_manifest_write(const struct st_manifest *, const struct st_remote_segment *, struct rk_arena *);
/* The result is for rk_mem_put. NULL: *why is a literal. segment, unless it is NULL, receives the description that the
 * manifest must then have, in the arena and in the state ST_COPY_STARTED. */
struct st_manifest *st_manifest_read(struct rk_str text, struct rk_arena *, struct st_remote_segment *segment,
    const char **why);
#endif
