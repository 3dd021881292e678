/* remote.h - segments in an object store, in the format of Aiven's plug-in for Kafka.
 *
 *	PREFIX TOPIC-ID/PARTITION/START-SEGMENT.log, .indexes, .rsm-manifest   a segment; the manifest is written last
 *	PREFIX rookery/owner                                                   the ID of the cluster that may write
 *	PREFIX rookery/ID/PARTITION.json                                       what a restore needs besides the segments
 *	PREFIX rookery/ID/PARTITION.restored.json                              its restore point, if any (descriptor.h)
 *	PREFIX rookery/ID/PARTITION.discarded.json                             its st_discard, if any
 *
 * Every operation copies its arguments, handles bytes on workers, and calls done once, from the loop. */
#ifndef ST_REMOTE_H
#define ST_REMOTE_H
#include "base/objects.h"
#include "storage/tiered/tiered.h"
#include "storage/remote/manifest.h"

#define ST_REMOTE_OWNER "rookery/owner"
#define ST_REMOTE_DISCARD_SUFFIX ".discarded.json"
enum { ST_REMOTE_PREFIX_MAX = 512, ST_REMOTE_KEY = RK_OBJECT_KEY_MAX + 1 };
enum { ST_OP_BUFFER = 6 << 20 }; /* what an upload or a download holds, besides indexes and decoded chunks */

struct st_remote;
struct st_remote_op;

enum st_custom_field { ST_CUSTOM_SIZE, ST_CUSTOM_PREFIX, ST_CUSTOM_KEY, ST_CUSTOM_FIELDS };
struct st_remote_options {
	const char *prefix;
	uint32_t chunk_bytes;
	bool compress;
	bool skip_compressed;           /* except segments whose first batch is compressed */
	bool custom[ST_CUSTOM_FIELDS];  /* the custom metadata of new segments */
	struct rk_keyring *keys;        /* st_remote_free frees it */
	char key_id[RK_KEY_ID_MAX + 1]; /* of the pair for new segments; "": they are not encrypted */
};
struct st_remote *st_remote_new(struct rk_env *, struct rk_objects *, const struct st_remote_options *);
void st_remote_free(struct st_remote *); /* after the store and the workers have stopped; calls nobody back */
void st_remote_trim(struct st_remote *); /* frees the buffers that are kept for reuse */
/* The memory of the running operations. It is charged to the budget, and so are the kept buffers. */
int64_t st_remote_held_bytes(const struct st_remote *);

enum st_remote_object { ST_OBJECT_LOG, ST_OBJECT_INDEXES, ST_OBJECT_MANIFEST, ST_OBJECTS };
void st_remote_key(const struct st_remote *, const struct st_remote_segment *, enum st_remote_object,
    char to[ST_REMOTE_KEY]);
void st_remote_descriptor_name(const struct st_remote_partition *, char to[ST_REMOTE_KEY]); /* without the prefix */
void st_remote_restore_point_name(const struct st_remote_partition *, char to[ST_REMOTE_KEY]);
void st_remote_discard_name(const struct st_remote_partition *, char to[ST_REMOTE_KEY]);

struct st_listed_segment { /* its manifest is in the store */
	int64_t start;
	struct rk_uuid id;
	int64_t bytes[ST_OBJECTS]; /* -1: missing */
};
struct st_list_cursor { /* all zero: the beginning */
	char after[ST_REMOTE_KEY];
	struct st_listed_segment current; /* its keys may continue on the next page */
};

/* Valid during done. To keep manifest or batch, set the field to NULL, and later call rk_mem_put. */
struct st_remote_result {
	enum rk_object_cause cause;
	const char *why;              /* names the object */
	struct rk_str bytes;          /* get, read_index, read_manifest; upload: the custom metadata */
	struct st_manifest *manifest; /* read_manifest */
	struct st_batch_end *batch;   /* download: relative to the segment's start offset and to the range */
	uint32_t batches;
	uint64_t downloaded_bytes;    /* download, also a failed one: as they are stored */
	int64_t replayed_end;         /* replay.h */
	int64_t damaged_offset;       /* upload: the local segment is damaged there; otherwise -1 */
	uint32_t damaged_pos;         /* also of a download with RK_OBJECT_CORRUPT: within its range */
	/* Such a download: batch has the sound batches before damaged_pos, and the next sound one is here; 0: unknown. */
	uint32_t resumed_pos;
	const struct st_listed_segment *listed; /* list: ascending by start offset */
	uint32_t listed_count;
	const struct st_list_cursor *next;       /* list; NULL: this page is the last */
	const struct st_remote_segment *segment; /* describe; NULL: the objects are damaged or incomplete */
	const struct st_outline *outline;        /* prove: see storage/tiered/compare.h */
};
typedef void st_remote_done(void *arg, struct st_remote_result *);

/* Verifies the segment, builds its offset and time index, and stores and verifies the three objects. */
struct st_remote_op *st_remote_upload(struct st_remote *, const struct st_remote_segment *, const struct st_export *,
    const struct st_damaged_ranges *, st_remote_done *, void *arg);
bool st_remote_may_be_stored(const struct st_remote_op *upload); /* the PUT of its manifest has begun */
struct st_remote_op *st_remote_read_manifest(struct st_remote *, const struct st_remote_segment *, st_remote_done *,
    void *arg);
struct st_remote_op *st_remote_read_index(struct st_remote *, const struct st_remote_segment *,
    const struct st_manifest *, enum st_remote_index, st_remote_done *, void *arg);
/* Whole batches of the original segment. */
struct st_remote_range {
	uint32_t pos, len;
	int64_t indexed; /* the offset that the index has for pos; unused if pos is 0 */
	bool is_base;    /* indexed is the first batch's base offset instead, or below it if the segment has gaps */
};
/* Verifies the batches, and writes them to the start of a buffer from rk_buffer_new, or nowhere if that is NULL. The
 * operation holds the buffer until no other thread uses it. */
struct st_remote_op *st_remote_download(struct st_remote *, const struct st_remote_segment *,
    const struct st_manifest *, struct st_remote_range, struct rk_buffer *, st_remote_done *, void *arg);
struct st_remote_op *st_remote_delete(struct st_remote *, const struct st_remote_segment *, st_remote_done *,
    void *arg);
/* Succeeds only if all three objects have the right size and checksum now, whichever broker has uploaded them. */
struct st_remote_op *st_remote_prove(struct st_remote *, const struct st_remote_segment *, st_remote_done *, void *arg);
struct st_remote_op *st_remote_exists(struct st_remote *, const struct st_remote_segment *, st_remote_done *,
    void *arg);
/* One page of a partition's segments. */
struct st_remote_op *st_remote_list(struct st_remote *, const struct st_remote_partition *,
    const struct st_list_cursor *, st_remote_done *, void *arg);
/* The next few objects of a partition's segments, complete or not. Each entry of listed has one object. */
enum { ST_PURGED_MAX = 48 };
struct st_remote_op *st_remote_list_objects(struct st_remote *, const struct st_remote_partition *,
    const struct st_list_cursor *, st_remote_done *, void *arg);
/* Deletes the objects of such a result, which must not be empty. */
struct st_remote_op *st_remote_purge(struct st_remote *, const struct st_remote_partition *,
    const struct st_listed_segment *, uint32_t count, st_remote_done *, void *arg);
/* Reads a segment's description from its manifest. */
struct st_remote_op *st_remote_describe(struct st_remote *, const struct st_remote_partition *,
    const struct st_listed_segment *, st_remote_done *, void *arg);

/* rookery's own objects, of up to 1 MiB. name is without the prefix. Putting the null string deletes the object. */
struct st_remote_op *st_remote_get(struct st_remote *, const char *name, st_remote_done *, void *arg);
struct st_remote_op *st_remote_put(struct st_remote *, const char *name, struct rk_str, st_remote_done *, void *arg);
/* Also reads the object back, so it fails if another writer replaces the object at once. */
struct st_remote_op *st_remote_put_verified(struct st_remote *, const char *name, struct rk_str, st_remote_done *,
    void *arg);

/* done is not called, and *op becomes NULL. It may be NULL already. Not from the operation's own done. */
void st_remote_cancel(struct st_remote_op **op);
#endif
