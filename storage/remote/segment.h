/* segment.h - the description of a remote segment, and its records in __remote_log_metadata. */
#ifndef ST_REMOTE_SEGMENT_H
#define ST_REMOTE_SEGMENT_H
#include "protocol/batch.h"
#include "storage/log/epochs.h"

#define ST_REMOTE_TOPIC "__remote_log_metadata"
/* Brokers register this feature, which is never finalized. Its version rises whenever a checkpoint has more state. */
#define ST_REMOTE_FEATURE "rookery.tiering.version"
#define ST_REMOTE_FEATURE_VERSION 1
/* Only a producer whose client ID begins with this may write to the topic. Kafka's brokers use it too. */
#define ST_REMOTE_CLIENT_ID "__remote_log_metadata_client"

enum { ST_REMOTE_NAME_MAX = 249 };
enum st_remote_state { ST_COPY_STARTED, ST_COPY_FINISHED, ST_DELETE_STARTED, ST_DELETE_FINISHED };

struct st_remote_partition {
	struct rk_str topic;
	struct rk_uuid topic_id;
	int32_t index;
};

struct st_remote_segment {
	struct st_remote_partition partition;
	struct rk_uuid id;
	int64_t start, end; /* end is exclusive, unlike in records and manifests */
	int64_t log_start;  /* the committed log start when it was copied; 0 if unknown */
	int64_t max_ms, event_ms;
	struct st_epochs epochs; /* at least one, and none without offsets; borrowed */
	struct rk_str custom;    /* the plug-in's custom metadata, or null */
	int32_t broker;
	uint32_t bytes;
	enum st_remote_state state;
	bool txn_empty; /* it is known to have no abort marker */
};

/* A deep copy in one allocation, for rk_mem_put. */
struct st_remote_segment *st_remote_segment_copy(const struct st_remote_segment *);
bool st_remote_name_valid(struct rk_str topic);
bool st_remote_segment_valid(const struct st_remote_segment *);
/* The order in which a segment is chosen to continue a log: by last epoch, by end, and then by the time of the copy.
 * Every segment is newer than NULL. */
bool st_remote_is_newer(const struct st_remote_segment *, const struct st_remote_segment *than);
/* The offset up to which the segment has the records of a log with these epochs and this end; its start if none. */
int64_t st_remote_shared_end(const struct st_remote_segment *, const struct st_epochs *, int64_t log_end);

/* What a record says that changes no segment. */
enum st_remote_mark {
	ST_MARK_NONE,
	ST_MARK_CLAIM,    /* the segment ID is the token of a claim (claims.h) that this cluster makes */
	ST_MARK_REVOKE,   /* that claim no longer counts as this cluster's */
	ST_MARK_DELETED,  /* the writer has seen the RemoveTopicRecord of the partition's topic */
	ST_MARK_RESTORED, /* the topic is being restored after its deletion */
	ST_MARK_REWOUND,  /* the cluster metadata may have been rolled back, so the partition's fence starts again */
	ST_MARKS
};

/* rookery's record header, which Kafka ignores (doc/internals/tiering.md). All zero: there is none. */
struct st_remote_stamp {
	int64_t metadata_offset; /* how much of the cluster metadata the writer had applied */
	uint64_t token;          /* lets the writer recognize its record */
	int64_t restore_start;   /* the log start offset of a partition that is being restored */
	bool untiered;           /* the writer saw the topic deleted, or its tiering disabled */
	enum st_remote_mark mark;
	int64_t generation; /* of a claim */
	bool restated;      /* the record is part of a checkpoint (restate.h) */
	enum st_remote_state state; /* that a restated segment has reached */
};

/* Except in the state ST_COPY_STARTED, only partition, id, event_ms, custom and broker are stored. A barrier changes
 * no segment: it has the state ST_DELETE_FINISHED and the ID zero. */
struct st_remote_record {
	struct st_remote_segment segment;
	struct st_remote_stamp stamp;
};

void st_remote_record_add(struct kp_build *, const struct st_remote_record *);
/* The result borrows from the record and the arena. RK_NOT_FOUND: a type that describes no segment.
 * RK_CORRUPT_MESSAGE. */
rk_must_use enum rk_err st_remote_record_read(struct kp_record *, struct rk_arena *, struct st_remote_record *);

/* The operator's request that a partition's leader continue from a segment. It is a barrier with custom metadata, and
 * holds only for that leader epoch and log end. */
struct st_restore_request {
	struct rk_uuid segment;
	int32_t leader_epoch;
	int64_t log_end;
	int64_t log_start; /* of the restored log, unless the current one starts later */
};
enum { ST_RESTORE_REQUEST_BYTES = 44 };
struct rk_str st_restore_request_write(const struct st_restore_request *, char to[ST_RESTORE_REQUEST_BYTES]);
void st_restore_request_add(struct kp_build *, const struct st_remote_partition *, const struct st_restore_request *);
bool st_restore_request_read(const struct st_remote_record *, struct st_restore_request *); /* false: it is none */

/* The partition of __remote_log_metadata that has this partition's records. */
uint32_t st_remote_shard(const struct st_remote_partition *, uint32_t shards);
#endif
