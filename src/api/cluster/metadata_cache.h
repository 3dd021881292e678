/* metadata_cache.h - encoded topics that Metadata responses share, so that a crowd of clients costs one encoding.
 *
 * An entry is one topic as one version shows it, given one state of the brokers on the client's listener. It holds
 * nothing that depends on the principal: the handler authorizes each topic first. The cache is emptied when the image
 * changes, and after a second. Responses hold their buffers until they are sent. The memory budget counts both. */
#ifndef API_METADATA_CACHE_H
#define API_METADATA_CACHE_H
#include "src/api/cluster.h"
#include "src/api/slices.h"

/* Call it in each slice, before the next two. Returns the variant of the entries that fit this response. */
uint64_t api_metadata_cache_begin(struct api_call *, const struct api_brokers *);
/* The slice's list has one topic, without its partitions. Replaces it by its entry. False: it is not cached. */
bool api_metadata_cache_get(struct api_slices *, uint64_t variant);
/* Moves the topic in the slice's list, if there is one, to the encoded response. Caches it unless it is an error. */
void api_metadata_cache_put(struct api_slices *, uint64_t variant);
void api_metadata_cache_free(struct api_shared *);
#endif
