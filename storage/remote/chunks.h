/* chunks.h - a transformed segment: it is cut into chunks, and each is compressed, encrypted, or both. */
#ifndef ST_REMOTE_CHUNKS_H
#define ST_REMOTE_CHUNKS_H
#include "storage/remote/manifest.h"

uint32_t st_chunk_start(const struct st_manifest *, uint32_t chunk); /* in the object; chunk may be the count */
uint32_t st_chunk_stored(const struct st_manifest *, uint32_t chunk);
uint32_t st_chunk_plain(const struct st_manifest *, uint32_t chunk);
uint32_t st_chunk_stored_max(const struct st_manifest *);

/* Returns the stored size, or 0 without memory. Equal input gives equal bytes. */
uint32_t st_chunk_encode(const struct st_manifest *, uint32_t chunk, const uint8_t *plain, uint8_t *to);
/* Returns the original bytes: in scratch if they were compressed, otherwise within stored. NULL: it is damaged. */
const uint8_t *st_chunk_decode(const struct st_manifest *, uint32_t chunk, uint8_t *stored, uint8_t *scratch);

/* Sets the stored size of the next chunk. False: it is impossible. */
rk_must_use bool st_chunk_place(struct st_manifest *, uint32_t chunk, int64_t stored);
/* The manifest's member transformedChunks. */
struct rk_str st_chunk_sizes_write(const struct st_manifest *, struct rk_arena *);
rk_must_use bool st_chunk_sizes_read(struct st_manifest *, struct rk_str, struct rk_arena *);
#endif
