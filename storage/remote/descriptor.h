/* descriptor.h - the objects that describe a partition, besides its segments (doc/internals/tiering.md). No I/O. */
#ifndef ST_REMOTE_DESCRIPTOR_H
#define ST_REMOTE_DESCRIPTOR_H
#include "base/formats/json.h"
#include "storage/remote/segment.h"

enum { ST_REMOTE_PARTITIONS_MAX = 1000000 };

struct st_descriptor {
	struct rk_str topic;
	int64_t partitions, replication_factor, leader_epoch, log_start, written_ms;
	const struct rk_json *configs; /* an object of strings */
	const struct rk_json *history; /* for st_branch_read; or NULL */
	/* Records of lower epochs that the history lacks were dropped on purpose. -1: an earlier release, or no history. */
	int64_t dropped_below;
	bool deleted; /* the topic was, and its objects stay for the configured delay */
};
uint32_t st_numbers_crc(uint32_t crc, const int64_t *, size_t count); /* continues a CRC-32C, in big-endian order */
/* The value of the descriptor's "crc32c", for the two numbers that can delete records. Earlier releases lack it. */
uint32_t st_descriptor_crc(int64_t leader_epoch, int64_t log_start);
/* The result lives in the arena. Returns NULL, or a literal that says what is wrong. */
const char *st_descriptor_parse(struct rk_str text, struct rk_arena *, struct st_descriptor *);
int64_t st_descriptor_log_start(struct rk_str text); /* 0 if the descriptor is damaged */
/* The same descriptor for a deleted topic. Null: it is damaged, or says so already. */
struct rk_str st_descriptor_mark_deleted(struct rk_str text, struct rk_arena *);

/* What the latest --restore --partition has made of a log. The history that it has removed has higher leader epochs, so
 * it would otherwise count as the newest until the restored log has copied a segment. All zero: there was none. */
struct st_restore_point {
	int64_t leader_epoch;    /* in which the log was replaced */
	int64_t last_epoch, end; /* of the segment that it continues from */
	int64_t copied_ms;       /* no removed segment was copied later; a backup of the cluster may reuse their epochs */
};
struct rk_str st_restore_point_write(const struct st_restore_point *, struct rk_arena *);
/* Returns NULL, or a literal that says what is wrong; the point is then zero. */
const char *st_restore_point_parse(struct rk_str text, struct rk_arena *, struct st_restore_point *);
bool st_restore_point_removes(const struct st_restore_point *, const struct st_remote_segment *);

/* The segments whose deletion a broker has begun because tiering was disabled. It outlasts the records of that in
 * __remote_log_metadata, and tells such a segment from one that the store has lost. All zero: there are none. */
struct st_discard {
	int64_t end, copied_ms; /* none of them ends or was copied later */
};
struct rk_str st_discard_write(struct st_discard, struct rk_arena *);
struct st_discard st_discard_parse(struct rk_str text); /* zero if it is damaged */
bool st_discard_covers(struct st_discard, const struct st_remote_segment *);
#endif
